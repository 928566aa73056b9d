/*
 * Sends the log to one target of a flood. The target is only a position in the log and a window, so a slow one costs
 * no memory and delays no other. The longer its round trip, the more batches are under way.
 *
 * With zones, floods also carry the single writes of a calm cluster. A batch that fits then travels as a datagram: a
 * link would take round trips to open, and one more to repair each loss. The spare of a contact gets a second copy,
 * so that neither a loss nor a dead contact costs any time.
 */
#include "base/array.h"
#include "base/check.h"
#include "module/kv/replication/targets.h"

/* We wait so long for a receipt, beyond the round trips to the target, before we send to its stand-ins too. */
#define FLOOD_PATIENCE (200 * BRUIT_MILLISECOND)
/*
 * We keep the stand-ins of a slow target so long. A bad line stalls again and again, and each stall would otherwise
 * delay the members behind the target.
 */
#define FLOOD_SLOW_TIME (2 * BRUIT_SECOND)
/*
 * After this long we stop waiting for a receipt, and send the batches again: the target may have had no memory to
 * answer.
 */
#define FLOOD_RESEND_TIME (10 * BRUIT_SECOND)
/*
 * Until the first receipt from another zone, we assume the round trip to another continent. With less, we would
 * take a distant contact for late.
 */
#define FLOOD_FAR_ROUND_TRIP (300 * BRUIT_MILLISECOND)
#define FLOOD_FLIGHTS_MAX 64
/* On a long line, the bytes of so many full batches may be under way: at most the credit of a link. */
#define FLOOD_WINDOW_BATCHES 4
/* A batch gets so many datagrams before we also try a link. */
#define FLOOD_DATAGRAM_TRIES 2
/* The head of a batch without its two names. */
#define FLOOD_HEAD_MAX 32

uint64_t br_kv_target_confirmed(const struct br_kv_target *target)
{
    return target->flight_count > 0 ? target->flights[0].begin : target->position;
}

void br_kv_target_rewind(struct br_kv_target *target, uint64_t position)
{
    uint64_t confirmed = br_kv_target_confirmed(target);
    target->position = position < confirmed ? position : confirmed;
    target->flight_count = 0;
}

static void remove_flight(struct br_kv_target *target, uint32_t index)
{
    BR_ASSERT(index < target->flight_count);
    target->flight_count--;
    memmove(&target->flights[index], &target->flights[index + 1],
            (target->flight_count - index) * sizeof *target->flights);
}

/* ------------------------------------------------------------------ judging */

static bruit_time round_trip_to(const struct br_kv_target *target)
{
    return target->round_trip == 0 && target->source != 0 ? FLOOD_FAR_ROUND_TRIP : target->round_trip;
}

static bruit_time patience_with(const struct br_kv_target *target)
{
    return FLOOD_PATIENCE + 2 * br_time_max(target->answer_time, round_trip_to(target));
}

bool br_kv_target_is_silent(const struct br_kv *kv, const struct br_kv_target *target, bruit_time grace)
{
    bool needs_link = target->flight_count == 0 || target->flights[0].datagrams == 0;
    bruit_time opening = needs_link && target->source != 0 ? 2 * round_trip_to(target) : 0;
    return br_time_since(target->owed_since, br_kv_now(kv)) > patience_with(target) + opening + grace;
}

/* Does the oldest batch queue for longer than it would on the way to the stand-ins? */
static bool is_target_slow(const struct br_kv *kv, const struct br_kv_target *target)
{
    if (target->flight_count == 0 || target->flights[0].datagrams != 0 || target->stands_for != 0)
        return false;
    /*
     * We allow a contact the round trips of TCP's slow start. A copy for its stand-in would share the line to that
     * zone, and only slow the first copy down.
     */
    bruit_time line = round_trip_to(target) * (target->source != 0 ? 4 : 1);
    return br_time_since(target->flights[0].sent_at, br_kv_now(kv)) > FLOOD_PATIENCE + line + 2 * target->allowance;
}

/* Has the line to some target proved thin, and none wide? */
static bool has_only_thin_lines(const struct br_kv *kv)
{
    bruit_time least = BRUIT_NEVER;
    for (uint32_t i = 0; i < kv->flood.target_count; i++)
        least = br_time_min(least, br_host_line_time(kv->host, kv->flood.targets[i].node, BR_LINE_OUT));
    return least != 0 && least != BRUIT_NEVER;
}

static void judge_target(struct br_kv *kv, struct br_kv_target *target)
{
    if (is_target_slow(kv, target))
        target->slow_until = br_time_add(br_kv_now(kv), FLOOD_SLOW_TIME);
    bool is_late = br_kv_now(kv) < target->slow_until || br_kv_target_is_silent(kv, target, 0);
    if (is_late != target->is_late)
        br_kv_flood_on_members(kv);
    target->is_late = is_late;
}

/* ------------------------------------------------------------------ messages */

/* The name of a late neighbour to which we have no link, or nothing. */
static struct bruit_bytes name_of_stranded(const struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->flood.target_count; i++) {
        const struct br_kv_target *t = &kv->flood.targets[i];
        if (t->is_late && t->source == 0 && t->node != kv->flood.stranded && !bruit_host_link_is_up(kv->host, t->node))
            return bruit_member_name(bruit_host_engine(kv->host), t->node);
    }
    return br_bytes_text("");
}

static size_t flood_datagram_room(const struct br_kv *kv)
{
    size_t head = FLOOD_HEAD_MAX + br_kv_own_name(kv).size + name_of_stranded(kv).size;
    size_t room = bruit_host_message_room(kv->host);
    return room > head ? room - head : 0;
}

/* Writes into the scratch. A batch with the number 0 gets no receipt. */
static struct br_writer write_flood_batch(struct br_kv *kv, const struct br_kv_target *target,
                                          const struct br_kv_flight *flight, uint64_t number, bool has_more)
{
    struct br_writer w = br_kv_scratch_writer(kv, 2 * BR_KV_BEGIN_MAX + flight->size);
    bool is_detour = target->node == kv->flood.detour && number != 0;
    br_kv_begin_extension(&w, is_detour ? BR_KV_FLOOD_DETOUR : BR_KV_FLOOD, br_kv_own_name(kv));
    if (is_detour)
        br_write_u64(&w, kv->store.actor);
    br_kv_write_number(&w, number);
    br_write_u8(&w, has_more);
    br_write_short(&w, target->source == 0 ? name_of_stranded(kv) : br_bytes_text(""));
    br_kv_log_copy(kv, target, flight->begin, flight->end, &w);
    return w;
}

static bool send_in_flood(struct br_kv *kv, bruit_node to, struct br_writer w, bool is_on_link)
{
    if (w.failed || !is_on_link)
        return !w.failed && br_kv_send(kv, to, br_writer_bytes(&w)) == 0;
    if (bruit_host_link_send(kv->host, to, br_writer_bytes(&w)) != 0)
        return false;
    kv->bytes_out += br_writer_size(&w);
    return true;
}

static void announce_flood(struct br_kv *kv, const struct br_kv_target *target, bool has_more)
{
    struct br_writer w = write_flood_batch(kv, target, &(struct br_kv_flight){0}, 0, has_more);
    (void)send_in_flood(kv, target->node, w, false); /* if this is lost, our next batch says the same */
}

void br_kv_flood_report_stranded(struct br_kv *kv)
{
    const struct br_kv_flood *f = &kv->flood;
    /* Not while our own line is busy: they would fetch across it what is under way, or what they have sent us. */
    for (const struct br_kv_target *t = f->targets; t < f->targets + f->target_count; t++)
        if (t->is_late && t->flight_count == 0 && br_host_is_line_thin(kv->host, t->node, BR_LINE_OUT) &&
            !br_kv_copies_fill_line(kv) && !br_host_is_receiving_slowly(kv->host, 0))
            announce_flood(kv, t, true);
    for (uint32_t i = 0; i < f->target_count && f->contact_count > 0 && name_of_stranded(kv).size > 0; i++)
        if (f->targets[i].source == 0 && f->targets[i].owed_since == BRUIT_NEVER)
            announce_flood(kv, &f->targets[i], false);
}

/* ------------------------------------------------------------------ sending */

/* Like gossip, the datagrams of a calm cluster neither wait for kv_rate nor count against it. */
static bool is_budgeted(const struct br_kv *kv, bool is_on_link)
{
    return is_on_link || br_kv_flood_is_loaded(kv);
}

static bool is_out_of_budget(struct br_kv *kv, bool is_on_link)
{
    return is_budgeted(kv, is_on_link) && !br_kv_budget_has(&kv->budget, br_kv_now(kv));
}

/* The next batch, of at most `most` bytes. It ends with the segment that reaches `wanted` bytes. */
static struct br_kv_flight next_flight(struct br_kv *kv, const struct br_kv_target *target, size_t wanted, size_t most)
{
    size_t size;
    uint64_t end = br_kv_log_measure(kv, target, wanted, most, &size);
    return (struct br_kv_flight){target->position, end, br_kv_now(kv), (uint32_t)size, 0};
}

static bool launch_flight(struct br_kv *kv, struct br_kv_target *t, struct br_kv_flight flight, bool has_more)
{
    void *flights = br_array_reserve(kv->alloc, t->flights, &t->flight_capacity, t->flight_count + 1, sizeof flight);
    if (flights == NULL)
        return false;
    t->flights = flights;
    if (!send_in_flood(kv, t->node, write_flood_batch(kv, t, &flight, flight.end, has_more), flight.datagrams == 0))
        return false;
    t->flights[t->flight_count++] = flight;
    t->position = flight.end;
    t->has_backlog = flight.size > 0 && flight.end < br_kv_log_end(kv);
    if (is_budgeted(kv, flight.datagrams == 0))
        br_kv_budget_take(&kv->budget, flight.size);
    return true;
}

/* A datagram must not overtake a batch on the link, or the target would see a gap. */
static bool send_batch_as_datagram(struct br_kv *kv, struct br_kv_target *t)
{
    bool is_link_busy = t->flight_count > 0 && t->flights[t->flight_count - 1].datagrams == 0;
    if (kv->flood.contact_count == 0 || is_link_busy || t->batch_size == 0 || is_out_of_budget(kv, false))
        return false;
    struct br_kv_flight flight = next_flight(kv, t, SIZE_MAX, flood_datagram_room(kv));
    flight.datagrams = 1;
    bool is_better_on_link = flight.end < br_kv_log_end(kv) && bruit_host_link_is_up(kv->host, t->node);
    if (flight.size == 0 || is_better_on_link || !launch_flight(kv, t, flight, false))
        return false;
    if (t->spare != 0)
        (void)send_in_flood(kv, t->spare, write_flood_batch(kv, t, &flight, 0, false), false); /* best effort */
    return true;
}

/*
 * We keep one batch under way to a near target. A far one gets a batch in each round, or each write would also wait
 * for the previous receipt.
 */
static uint32_t flights_allowed(const struct br_kv_target *target)
{
    return 1 + (uint32_t)(round_trip_to(target) / BR_KV_FLOOD_INTERVAL);
}

/* We divide the window into several batches. With only one, a long line would be idle until the receipt came. */
static uint32_t batches_in_window(const struct br_kv_target *target)
{
    return flights_allowed(target) < FLOOD_WINDOW_BATCHES ? flights_allowed(target) : FLOOD_WINDOW_BATCHES;
}

/*
 * Several members flood to one target, so a thin line would carry several copies. But a contact has only us, and so do
 * our neighbours if we write and reach nobody by a wide line.
 */
static bool has_only_us(const struct br_kv *kv, const struct br_kv_target *target)
{
    bool is_sole = br_host_is_line_thin(kv->host, target->node, BR_LINE_OUT) && has_only_thin_lines(kv) &&
                   br_kv_flood_has_actor(kv, kv->store.actor) && !br_kv_copies_fill_line(kv);
    return target->stands_for == 0 && (target->source != 0 || is_sole);
}

/* A target whose disk is behind gets empty batches, so that its receipts tell when the disk has caught up. */
static bool send_batch_on_link(struct br_kv *kv, struct br_kv_target *t)
{
    const struct br_kv_flood *f = &kv->flood;
    size_t count = 0, size = 0, window = (size_t)t->batch_size * batches_in_window(t);
    for (uint32_t i = 0; i < t->flight_count; i++) {
        count += t->flights[i].datagrams == 0;
        size += t->flights[i].datagrams == 0 ? t->flights[i].size : 0;
    }
    t->has_backlog |= window > 0 && size >= window;
    if (!bruit_host_link_is_up(kv->host, t->node) || count >= flights_allowed(t) || (count > 0 && size >= window) ||
        (kv->is_leaving && !br_kv_flush_lets_fetch(kv, t->node)))
        return false;
    struct br_kv_flight flight = next_flight(kv, t, br_kv_log_allowed_size(kv, t->batch_size), SIZE_MAX);
    if (flight.size > BR_KV_UNASKED_MAX && br_host_try_line(kv->host, t->node, BR_LINE_OUT) != 0 && !has_only_us(kv, t))
        return false;
    bool has_more = flight.end < br_kv_log_end(kv) || (t->source == 0 && f->ahead != 0 && f->ahead != t->node);
    return (flight.size > 0 || t->flight_count == 0) && launch_flight(kv, t, flight, has_more);
}

static void repeat_datagrams(struct br_kv *kv, struct br_kv_target *t)
{
    while (t->flight_count > 0 && t->flights[0].datagrams != 0 && t->flights[0].end <= kv->log.first)
        remove_flight(t, 0);
    for (uint32_t i = 0; i < t->flight_count; i++) {
        struct br_kv_flight *flight = &t->flights[i];
        bruit_time age = br_time_since(flight->sent_at, br_kv_now(kv));
        if (flight->datagrams == 0 || age <= patience_with(t) << (flight->datagrams - 1))
            continue;
        bool is_on_link = flight->datagrams >= FLOOD_DATAGRAM_TRIES && bruit_host_link_open(kv->host, t->node) == 0 &&
                          bruit_host_link_is_up(kv->host, t->node);
        bool is_sent = send_in_flood(kv, t->node, write_flood_batch(kv, t, flight, flight->end, false), is_on_link);
        flight->datagrams = is_sent && is_on_link ? 0 : flight->datagrams + 1;
    }
}

static void send_batches(struct br_kv *kv, struct br_kv_target *t)
{
    bool was_idle = t->owed_since == BRUIT_NEVER;
    while (t->position < br_kv_log_end(kv) && t->flight_count < FLOOD_FLIGHTS_MAX) {
        if (send_batch_as_datagram(kv, t))
            continue;
        (void)bruit_host_link_open(kv->host, t->node); /* without a link, the target turns late and gets stand-ins */
        /*
         * A link takes several round trips to open. So we tell the target at once that more follows, or it would
         * take its store for current, and a backup there would lack our writes.
         */
        if ((was_idle || t->flight_count > 0) && !t->is_late && !bruit_host_link_is_up(kv->host, t->node))
            announce_flood(kv, t, true);
        if (!send_batch_on_link(kv, t))
            return;
    }
}

void br_kv_target_serve(struct br_kv *kv, struct br_kv_target *t)
{
    bruit_time now = br_kv_now(kv);
    /* After a long pause of this process, we would otherwise send writes that were replaced long ago. */
    br_kv_log_expire(kv);
    if (t->flight_count > 0 && br_time_since(t->owed_since, now) > FLOOD_RESEND_TIME) {
        br_kv_target_rewind(t, t->position);
        t->owed_since += FLOOD_RESEND_TIME / 2; /* we do not reset it, so that the target stays late */
    }
    repeat_datagrams(kv, t);
    t->position = next_flight(kv, t, 0, 0).end;
    send_batches(kv, t);
    bool is_owed = t->flight_count > 0 || t->position < br_kv_log_end(kv);
    t->owed_since = is_owed ? br_time_min(t->owed_since, now) : BRUIT_NEVER;
    judge_target(kv, t);
    if (is_owed)
        br_kv_flood_plan_round(kv);
}

/* ------------------------------------------------------------------ receipts */

void br_kv_flood_send_receipt(struct br_kv *kv, bruit_node to, uint64_t end, bool is_on_link)
{
    uint8_t bytes[BR_KV_BEGIN_MAX + 16];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_extension(&w, BR_KV_FLOOD_RECEIPT, br_kv_own_name(kv));
    br_kv_write_number(&w, end);
    /* If kv_rate or our line keeps us from passing the writes on, we must turn late, so that the sender goes round. */
    bool is_line_thin = is_on_link && has_only_thin_lines(kv) && br_kv_share_zone(kv, br_kv_self(kv), to) &&
                        br_host_try_line(kv->host, to, BR_LINE_IN) != 0;
    br_write_u8(&w, br_kv_disk_is_busy(&kv->disk) || is_out_of_budget(kv, is_on_link) || is_line_thin);
    (void)send_in_flood(kv, to, w, is_on_link); /* if this is lost, the sender repeats the batch */
}

/*
 * The window doubles in each round trip while batches do not queue, and else halves, so that a thin line does not look
 * like a dead one. TCP itself holds a batch back for a round trip while it starts, or repairs a loss.
 */
static uint32_t next_flood_batch_size(const struct br_kv_target *target, uint32_t confirmed, bruit_time took)
{
    uint32_t size = target->batch_size, step = confirmed / batches_in_window(target);
    step = step < size ? step : size;
    if (took > BR_KV_QUICK + 2 * target->round_trip)
        size -= step / 2;
    else if (target->has_backlog)
        size += step;
    return size < BR_KV_FLOOD_BATCH_MIN ? BR_KV_FLOOD_BATCH_MIN : size > BR_KV_BULK_MAX ? BR_KV_BULK_MAX : size;
}

static void note_answer_time(struct br_kv *kv, struct br_kv_target *target, bruit_time took)
{
    struct br_kv_target *late = br_kv_target_find(kv, target->stands_for);
    target->answer_time = br_time_min(took + 1, BRUIT_SECOND); /* never 0, which means unknown */
    if (target->round_trip == 0 || target->answer_time < target->round_trip)
        target->round_trip = target->answer_time;
    else if (target->source != 0 && target->flight_count == 0) /* the route to that zone may have become longer */
        target->round_trip += (target->answer_time - target->round_trip) / 4;
    if (late != NULL)
        late->allowance = br_time_since(br_time_min(late->round_trip, target->round_trip), target->answer_time);
}

void br_kv_on_flood_receipt(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    struct br_kv_target *target = br_kv_target_find(kv, from);
    uint64_t end = br_kv_read_number(r, UINT64_MAX);
    bool is_busy = br_read_u8(r) != 0;
    uint32_t index = 0;
    while (target != NULL && index < target->flight_count && target->flights[index].end != end)
        index++;
    if (r->failed || target == NULL || index == target->flight_count)
        return;
    struct br_kv_flight flight = target->flights[index];
    remove_flight(target, index);
    /* The link keeps the order, so we need not wait for receipts of earlier batches: the target has sent none. */
    while (flight.datagrams == 0 && index-- > 0)
        if (target->flights[index].datagrams == 0)
            remove_flight(target, index);
    if (is_busy) {
        target->batch_size = 0;
        return;
    }
    bruit_time took = br_time_since(flight.sent_at, br_kv_now(kv));
    if (flight.datagrams <= 1 || target->round_trip == 0) /* else we cannot tell which copy has arrived */
        note_answer_time(kv, target, took);
    target->batch_size = next_flood_batch_size(target, flight.size, took);
    target->owed_since = BRUIT_NEVER;
    if (target->has_backlog)
        br_kv_target_serve(kv, target);
}
