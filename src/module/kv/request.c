/*
 * Our writes that the program waits for: until they are durable here, and until k members hold them.
 *
 * A member that should hold a write receives it directly, with a number, and confirms it when it is durable there. At
 * first as many members are asked as are missing, preferably those that confirmed earlier writes. If they are late,
 * each further round asks four times as many. So a member in a small partition soon finds the few that it can reach,
 * and then keeps to them. At the timeout the program is told how many hold the write.
 *
 * A copy in memory does not survive a power cut. So members without a disk, the writer among them, count only as far
 * as fewer than k live members have one. Each round counts anew, because members come and go while a write waits.
 *
 * A write may also want holders in several zones. The same rounds then spread over the zones that lack one.
 *
 *     state       event                                       next state
 *     STORING     the write is durable, and needs holders     ASKING
 *     STORING     it is durable, and needs a second copy      COPYING
 *     STORING     any other result, or the timeout            REPORTING
 *     ASKING      enough members hold it, or the timeout      REPORTING
 *     COPYING     the result of copies.c, or the timeout      REPORTING
 *     REPORTING   the queue of events takes the result        (the slot is free)
 */
#include "base/array.h"
#include "base/bytes.h"
#include "base/check.h"
#include "module/kv/core.h"

/* A round trip and a write to disk fit in it twice on a bad day; nothing special about the number. */
#define ASK_AGAIN (500 * BRUIT_MILLISECOND)
#define SLOW_BYTES_A_SECOND 125000
#define EMIT_AGAIN (100 * BRUIT_MILLISECOND)
#define ASKED_MAX 128
#define REQUEST_SLOTS_MAX (BRUIT_KV_REQUESTS_MAX + BR_KV_COPY_REQUESTS_MAX)
/* A very short timeout means "do not wait for others". It must not fail on a healthy disk. */
#define DISK_TIMEOUT_MIN BRUIT_SECOND
/* The first round lasts this long plus three usual answer times. Later rounds double it, up to ASK_AGAIN. */
#define ROUND_MIN (30 * BRUIT_MILLISECOND)
/* With more open requests, late answers probably mean overload, which wider rounds would make worse. */
#define WIDENING_MAX 16

enum request_state { STORING, ASKING, COPYING, REPORTING };
enum holder_answer { SILENT, HOLDS, REFUSES };

struct br_kv_holder {
    bruit_node node;
    enum holder_answer answer;
    bruit_time asked_at; /* the last time; BRUIT_NEVER: not yet */
    bruit_time again_at; /* it is not asked again before this */
};

struct br_kv_request {
    uint32_t number; /* 0: a free slot */
    enum request_state state;
    uint32_t wanted;
    uint32_t held;
    uint32_t zones_wanted, zones_held;
    uint32_t memory_places; /* how many members without a disk may count in `held` */
    uint32_t in_memory;     /* how many do */
    uint32_t round;
    bool needs_copy;
    int error; /* REPORTING */
    struct br_kv_dot dot;
    bruit_time deadline;
    bruit_time disk_deadline; /* applies in STORING instead */
    bruit_time retry_at;
    struct br_buf *item;        /* held from ASKING on */
    struct br_kv_holder *asked; /* owned */
    uint32_t asked_count;
    uint32_t asked_capacity;
};

/* A number combines the slot with a serial number, so that a late answer matches no later request. */
static struct br_kv_request *find_request(const struct br_kv *kv, uint64_t number)
{
    uint64_t slot = number % REQUEST_SLOTS_MAX;
    if (number == 0 || slot >= kv->requests.capacity || kv->requests.slots[slot].number != number)
        return NULL;
    return &kv->requests.slots[slot];
}

/* The table grows on demand and never shrinks. Most members have few requests open at once. */
static bool grow_slots(struct br_kv *kv)
{
    uint32_t *capacity = &kv->requests.capacity;
    struct br_kv_request *more = br_array_reserve(kv->alloc, kv->requests.slots, capacity, *capacity + 1, sizeof *more);
    if (more == NULL)
        return false;
    kv->requests.slots = more;
    return true;
}

static struct br_kv_request *find_free(struct br_kv *kv, uint32_t *number)
{
    if (kv->requests.count == kv->requests.capacity && !grow_slots(kv))
        return NULL;
    uint32_t slot = kv->requests.last % kv->requests.capacity; /* requests mostly end in order */
    while (kv->requests.slots[slot].number != 0)
        slot = (slot + 1) % kv->requests.capacity;
    if (++kv->requests.last > UINT32_MAX / REQUEST_SLOTS_MAX - 1)
        kv->requests.last = 1;
    *number = kv->requests.last * REQUEST_SLOTS_MAX + slot;
    return &kv->requests.slots[slot];
}

static uint32_t open_request(struct br_kv *kv, uint32_t wanted, uint32_t zones_wanted, bruit_time timeout)
{
    BR_ASSERT(zones_wanted <= BRUIT_KV_ACK_MAX);
    BR_ASSERT(wanted <= BRUIT_KV_ACK_MAX);
    uint32_t number = 0;
    struct br_kv_request *r = find_free(kv, &number);
    if (r == NULL)
        return 0;
    *r = (struct br_kv_request){
        .number = number,
        .wanted = wanted == 0 ? 1 : wanted,
        .zones_wanted = zones_wanted,
        .deadline = br_time_add(br_kv_now(kv), timeout != 0 ? timeout : kv->options.ack_timeout),
        .disk_deadline =
            timeout == 0 ? BRUIT_NEVER : br_time_add(br_kv_now(kv), br_time_max(timeout, DISK_TIMEOUT_MIN)),
        .retry_at = BRUIT_NEVER};
    kv->requests.count++;
    kv->requests.due_at = br_time_min(kv->requests.due_at, r->deadline);
    return number;
}

uint32_t br_kv_request_new(struct br_kv *kv, uint32_t wanted, uint32_t zones_wanted, bruit_time timeout)
{
    bool is_full = kv->requests.count - kv->requests.copy_count >= BRUIT_KV_REQUESTS_MAX;
    return is_full ? 0 : open_request(kv, wanted, zones_wanted, timeout);
}

uint32_t br_kv_request_new_for_copy(struct br_kv *kv, bruit_time timeout)
{
    uint32_t number = kv->requests.copy_count >= BR_KV_COPY_REQUESTS_MAX ? 0 : open_request(kv, 2, 0, timeout);
    if (number == 0)
        return 0;
    find_request(kv, number)->needs_copy = true;
    kv->requests.copy_count++;
    return number;
}

static void free_request(struct br_kv *kv, struct br_kv_request *r)
{
    BR_ASSERT(r->number != 0);
    BR_ASSERT(kv->requests.count > 0);
    br_buf_drop(kv->alloc, r->item);
    br_alloc_free(kv->alloc, r->asked, r->asked_capacity * sizeof *r->asked);
    kv->requests.copy_count -= r->needs_copy;
    *r = (struct br_kv_request){0};
    kv->requests.count--;
}

void br_kv_requests_fini(struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->requests.capacity; i++)
        if (kv->requests.slots[i].number != 0)
            free_request(kv, &kv->requests.slots[i]);
    br_alloc_free(kv->alloc, kv->requests.slots, kv->requests.capacity * sizeof *kv->requests.slots);
}

void br_kv_request_drop(struct br_kv *kv, uint32_t number)
{
    struct br_kv_request *r = find_request(kv, number);
    if (r != NULL)
        free_request(kv, r);
}

/* ------------------------------------------------------------------ the end */

static void report_result(struct br_kv *kv, struct br_kv_request *r, int error)
{
    r->error = error;
    r->state = REPORTING;
    struct bruit_kv_done done;
    memset(&done, 0, sizeof done); /* the event copies the padding too */
    done.request = r->number;
    done.wanted = r->wanted;
    done.held = r->held == 0 && r->item != NULL ? 1 : r->held; /* our copy is reported even without a disk */
    if (r->held >= r->wanted && r->held < r->zones_held)       /* `held` leaves out spare copies in memory */
        done.held = r->zones_held;
    done.zones_wanted = r->zones_wanted;
    done.zones_held = r->zones_held;
    done.is_plain = r->needs_copy;
    done.error = r->error;
    done.full_member = br_kv_health_full_peer(kv);
    struct bruit_event event = {
        .type = BRUIT_EVENT_KV_DONE, .request = r->number, .error = r->error, .data = br_bytes(&done, sizeof done)};
    /* One answer may end more plain writes than the queue of events takes. */
    if ((r->needs_copy ? br_host_conclude(kv->host, &event) : bruit_host_emit(kv->host, &event)) == 0) {
        free_request(kv, r);
        return;
    }
    r->retry_at = br_time_add(br_kv_now(kv), EMIT_AGAIN);
    kv->requests.due_at = br_time_min(kv->requests.due_at, r->retry_at);
}

/* ------------------------------------------------------------------ asking */

static bool would_count(const struct br_kv *kv, const struct br_kv_request *r, bruit_node node)
{
    return r->in_memory < r->memory_places || br_kv_counts_as_disk(kv, node);
}

static void count_holder(const struct br_kv *kv, struct br_kv_request *r, bruit_node node)
{
    if (!would_count(kv, r, node))
        return;
    r->held++;
    r->in_memory += !br_kv_counts_as_disk(kv, node);
}

/* Forgets the members that are gone, and counts those that hold the write against the disks that are live now. */
static void recount_holders(const struct br_kv *kv, struct br_kv_request *r)
{
    uint32_t kept = 0;
    r->held = r->in_memory = 0;
    r->memory_places = r->wanted == 1 ? 1 : r->wanted - br_kv_disks_count(kv, r->wanted);
    count_holder(kv, r, br_kv_self(kv));
    for (uint32_t i = 0; i < r->asked_count; i++) {
        if (!bruit_host_is_peer(kv->host, r->asked[i].node))
            continue;
        if (r->asked[i].answer == HOLDS)
            count_holder(kv, r, r->asked[i].node);
        r->asked[kept++] = r->asked[i];
    }
    r->asked_count = kept;
}

/* Finds the zones that hold the write, by the tags and disks that the live members have now. */
static void recount_zones(const struct br_kv *kv, struct br_kv_request *r, struct br_kv_zone_set *held)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    held->count = 0;
    if (r->zones_wanted > 0 && br_kv_counts_for_zone(kv, bruit_member_self(engine)))
        br_kv_zone_set_add(held, bruit_member_zone(engine, bruit_member_self(engine)));
    for (uint32_t i = 0; i < r->asked_count && held->count < r->zones_wanted; i++) {
        bruit_node node = r->asked[i].node;
        if (r->asked[i].answer == HOLDS && bruit_host_is_peer(kv->host, node) && br_kv_counts_for_zone(kv, node))
            br_kv_zone_set_add(held, bruit_member_zone(engine, node));
    }
    r->zones_held = held->count;
}

static bool has_enough_holders(const struct br_kv_request *r)
{
    return r->held >= r->wanted && r->zones_held >= r->zones_wanted;
}

static struct br_kv_responders *responders_for(struct br_kv *kv, const struct br_kv_request *r)
{
    return &kv->requests.responders[r->zones_wanted > 0];
}

static bool was_asked(const struct br_kv_request *r, bruit_node node)
{
    for (uint32_t i = 0; i < r->asked_count; i++)
        if (r->asked[i].node == node)
            return true;
    return false;
}

/* Up to `count` peers more, each as likely as any other. */
static void choose_random(struct br_kv *kv, struct br_kv_request *r, uint32_t count)
{
    uint32_t first = r->asked_count, room = r->asked_capacity - first;
    uint64_t seen = 0;
    count = count < room ? count : room;
    for (bruit_node node = 0; count > 0 && (node = br_kv_next_peer(kv, node)) != 0;) {
        if ((first > 0 && was_asked(r, node)) || !would_count(kv, r, node))
            continue;
        uint64_t place = seen < count ? seen : bruit_host_random_below(kv->host, seen + 1);
        seen++;
        if (place >= count)
            continue;
        r->asked[first + place] = (struct br_kv_holder){.node = node, .asked_at = BRUIT_NEVER};
        if (first + place >= r->asked_count)
            r->asked_count = first + (uint32_t)place + 1;
    }
}

static bruit_time request_deadline(const struct br_kv_request *r)
{
    if (r->state == STORING)
        return r->disk_deadline;
    return r->state == REPORTING ? r->retry_at : br_time_min(r->deadline, r->retry_at);
}

static void set_responder(struct br_kv *kv, const struct br_kv_request *r, bruit_node node, bool responds)
{
    bruit_node *place = NULL;
    for (uint32_t i = BR_KV_RESPONDERS_MAX; i-- > 0;) {
        bruit_node *entry = &responders_for(kv, r)->nodes[i];
        if (*entry == node || (*entry != 0 && !bruit_host_is_peer(kv->host, *entry)))
            *entry = 0;
        if (*entry == 0)
            place = entry;
    }
    if (responds && place != NULL)
        *place = node;
}

/* Adds up to `count` peers: first the uplink, then responders, then random ones. */
static void choose_holders(struct br_kv *kv, struct br_kv_request *r, uint32_t count)
{
    for (uint32_t i = 0; i <= BR_KV_RESPONDERS_MAX && count > 0 && r->asked_count < r->asked_capacity; i++) {
        bruit_node node = i == 0 ? bruit_host_uplink(kv->host) : responders_for(kv, r)->nodes[i - 1];
        if (node == 0 || !bruit_host_is_peer(kv->host, node) || was_asked(r, node) || !would_count(kv, r, node))
            continue;
        r->asked[r->asked_count++] = (struct br_kv_holder){.node = node, .asked_at = BRUIT_NEVER};
        count--;
    }
    choose_random(kv, r, count);
}

/*
 * How well a peer suits as the next one to ask for a zone; 0: not at all. The zones in which we have asked the fewest
 * come first, or a large zone that is cut off would use up the rounds. Then come disks, and then responders.
 */
static uint32_t rate_for_zone(struct br_kv *kv, const struct br_kv_request *r, bruit_node node,
                              const struct br_kv_zone_set *held, const struct bruit_bytes *asked_zones)
{
    struct bruit_bytes zone = bruit_member_zone(bruit_host_engine(kv->host), node);
    if (zone.size == 0 || br_kv_zone_set_has(held, zone))
        return 0;
    enum br_kv_safety safety = br_kv_safety_of(kv, node);
    uint32_t asked_there = 0, place = 0;
    for (uint32_t i = 0; i < r->asked_count; i++) {
        if (!br_bytes_equal(asked_zones[i], zone))
            continue;
        if (r->asked[i].node == node || br_kv_safety_of(kv, r->asked[i].node) > safety)
            return 0;
        asked_there++;
    }
    while (place < BR_KV_RESPONDERS_MAX && responders_for(kv, r)->nodes[place] != node)
        place++;
    return (ASKED_MAX - asked_there) << 16 | (uint32_t)safety << 8 | (BR_KV_RESPONDERS_MAX - place);
}

/* Adds up to `count` peers of zones that lack the write. Among peers that suit equally well, each is as likely. */
static void choose_zone_holders(struct br_kv *kv, struct br_kv_request *r, const struct br_kv_zone_set *held,
                                uint32_t count)
{
    struct bruit_bytes asked_zones[ASKED_MAX];
    for (uint32_t known = 0; count > 0 && r->asked_count < r->asked_capacity; count--) {
        for (; known < r->asked_count; known++)
            asked_zones[known] = bruit_member_zone(bruit_host_engine(kv->host), r->asked[known].node);
        bruit_node best = 0;
        uint32_t best_rating = 1, equals = 0;
        for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
            uint32_t rating = rate_for_zone(kv, r, node, held, asked_zones);
            if (rating < best_rating)
                continue;
            equals = rating == best_rating ? equals + 1 : 1;
            best_rating = rating;
            if (bruit_host_random_below(kv->host, equals) == 0)
                best = node;
        }
        if (best == 0)
            return;
        r->asked[r->asked_count++] = (struct br_kv_holder){.node = best, .asked_at = BRUIT_NEVER};
    }
}

/* How many peers this round asks for each missing holder. A large write needs a stream for each, and those are few. */
static uint32_t round_width(const struct br_kv *kv, const struct br_kv_request *r)
{
    if (r->round == 0 || kv->requests.count - kv->requests.copy_count > WIDENING_MAX)
        return 1;
    return br_kv_fits_datagram(kv, br_kv_item_bytes(r->item)) ? 1u << 2 * r->round : 2;
}

/* The extra time before we send a large value again. TCP does not lose the first copy, and a second would slow it
 * down. */
static bruit_time transfer_time(const struct br_kv_request *r)
{
    return br_kv_item_bytes(r->item).size / SLOW_BYTES_A_SECOND * BRUIT_SECOND;
}

static void ask_holders(struct br_kv *kv, struct br_kv_request *r)
{
    BR_ASSERT(r->state == ASKING);
    struct br_kv_zone_set zones;
    recount_holders(kv, r);
    recount_zones(kv, r, &zones);
    if (has_enough_holders(r)) {
        report_result(kv, r, 0);
        return;
    }
    bruit_time now = br_kv_now(kv);
    bruit_time duration = br_time_min((ROUND_MIN + 3 * responders_for(kv, r)->answer_time) << r->round, ASK_AGAIN);
    r->retry_at = br_time_add(now, duration);
    bool is_first_choice = r->asked_count == 0;
    choose_zone_holders(kv, r, &zones, (r->zones_wanted - r->zones_held) * round_width(kv, r));
    uint32_t expected = r->held + (is_first_choice ? r->asked_count : 0); /* a zone's holder is a member too */
    if (expected < r->wanted)
        choose_holders(kv, r, (r->wanted - expected) * round_width(kv, r));
    for (uint32_t i = 0; i < r->asked_count; i++) {
        struct br_kv_holder *holder = &r->asked[i];
        bool is_late = holder->asked_at != BRUIT_NEVER;
        if (holder->answer != SILENT)
            continue;
        if (is_late)
            set_responder(kv, r, holder->node, false);
        if (is_late && now < holder->again_at) {
            r->retry_at = br_time_min(r->retry_at, holder->again_at);
            continue;
        }
        holder->asked_at = now;
        bool is_sent = br_kv_send_write(kv, holder->node, r->item, r->number) == 0;
        holder->again_at = br_time_add(now, ASK_AGAIN + (is_sent ? transfer_time(r) : 0));
    }
    r->round += duration < ASK_AGAIN;

    kv->requests.due_at = br_time_min(kv->requests.due_at, request_deadline(r));
}

void br_kv_request_durable(struct br_kv *kv, uint32_t number, struct br_kv_dot dot, struct br_buf *item, int error)
{
    struct br_kv_request *r = find_request(kv, number);
    if (r == NULL || r->state != STORING)
        return;
    r->dot = dot;
    r->held = error == 0;
    if (error == 0 && r->needs_copy) {
        r->state = COPYING;
        kv->requests.due_at = br_time_min(kv->requests.due_at, r->deadline);
        return;
    }
    if (error != 0 || (r->wanted <= 1 && r->zones_wanted == 0) || item == NULL) {
        report_result(kv, r, error);
        return;
    }
    r->asked = br_alloc_array(kv->alloc, ASKED_MAX, sizeof *r->asked);
    r->asked_capacity = r->asked == NULL ? 0 : ASKED_MAX;
    r->item = br_buf_hold(item);
    r->state = ASKING;
    ask_holders(kv, r);
}

void br_kv_request_copied(struct br_kv *kv, uint32_t number, bool has_peer)
{
    struct br_kv_request *r = find_request(kv, number);
    if (r == NULL || r->state != COPYING)
        return;
    r->wanted = r->held = has_peer ? 2 : 1;
    report_result(kv, r, 0);
}

void br_kv_request_acked(struct br_kv *kv, uint64_t ack, struct br_kv_dot dot, bruit_node node, uint8_t status)
{
    struct br_kv_request *r = find_request(kv, ack);
    if (r == NULL || r->state != ASKING || !br_kv_dot_equal(r->dot, dot))
        return;
    for (uint32_t i = 0; i < r->asked_count; i++) {
        struct br_kv_holder *asked = &r->asked[i];
        if (asked->node != node || asked->answer == HOLDS)
            continue;
        asked->answer = status == 0 ? HOLDS : REFUSES;
        if (status == 0) {
            struct br_kv_zone_set zones;
            count_holder(kv, r, node);
            recount_zones(kv, r, &zones);
        }
        set_responder(kv, r, node, status == 0);
        bruit_time took = br_time_min(br_time_since(asked->asked_at, br_kv_now(kv)), ASK_AGAIN);
        responders_for(kv, r)->answer_time = (3 * responders_for(kv, r)->answer_time + took) / 4;
    }
    if (!has_enough_holders(r))
        return;
    br_kv_flush_on_ack(kv, dot);
    report_result(kv, r, 0);
}

/* ------------------------------------------------------------------ time */

static void tick_request(struct br_kv *kv, struct br_kv_request *r, bruit_time now)
{
    if (request_deadline(r) > now)
        return;
    if (r->state == REPORTING)
        report_result(kv, r, r->error);
    else if (r->deadline <= now)
        report_result(kv, r, r->state == STORING ? BRUIT_EBUSY : BRUIT_ETIMEOUT);
    else
        ask_holders(kv, r);
}

void br_kv_requests_tick(struct br_kv *kv)
{
    bruit_time now = br_kv_now(kv), next = BRUIT_NEVER;
    for (uint32_t i = 0; i < kv->requests.capacity; i++) {
        struct br_kv_request *r = &kv->requests.slots[i];
        if (r->number != 0)
            tick_request(kv, r, now);
        if (r->number != 0)
            next = br_time_min(next, request_deadline(r));
    }
    kv->requests.due_at = next;
}

void br_kv_requests_verify(const struct br_kv *kv)
{
    const struct br_kv_requests *requests = &kv->requests;
    uint32_t count = 0;
    for (uint32_t i = 0; i < requests->capacity; i++) {
        const struct br_kv_request *r = &requests->slots[i];
        if (r->number == 0)
            continue;
        count++;
        BR_ASSERT(find_request(kv, r->number) == r);
        BR_ASSERT(requests->due_at <= request_deadline(r));
        BR_ASSERT((r->state == STORING || r->state == COPYING) == (r->retry_at == BRUIT_NEVER));
        BR_ASSERT(r->state != ASKING || !has_enough_holders(r));
        for (uint32_t j = 0; j < r->asked_count; j++) {
            BR_ASSERT(r->asked[j].asked_at != BRUIT_NEVER); /* so only peers were chosen */
            for (uint32_t k = 0; k < j; k++)
                BR_ASSERT(r->asked[k].node != r->asked[j].node);
        }
    }
    BR_ASSERT(count == requests->count);
    for (const struct br_kv_responders *list = requests->responders; list < requests->responders + 2; list++)
        for (uint32_t i = 0; i < BR_KV_RESPONDERS_MAX; i++)
            for (uint32_t j = 0; j < i && list->nodes[i] != 0; j++)
                BR_ASSERT(list->nodes[j] != list->nodes[i]);
}
