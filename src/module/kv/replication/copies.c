/*
 * The second copy of a safe write (docs/internals/decisions/0170-safe-writes.md). Gossip and floods spread the write as
 * always, but confirm nothing. So we also send it to one peer, the *holder*, which answers as soon as it has merged it.
 * The writes that come while an answer is awaited share a batch.
 *
 * If the oldest copy stays unconfirmed for a round, we also send it to other peers, four times as many in each round.
 * The first that confirms becomes the holder. So a paused or dead member delays writes once, by some 30 ms.
 *
 * The writes of a series, such as an import, have no request that waits. They travel in larger batches, and an entry
 * without a write marks the end of the series.
 *
 * A copy that times out is *lost*: its writer has got an error, and the write goes on spreading. A writer that tries
 * again may find nothing left to change. It must not hear of success until a comparison shows that a peer has
 * the write.
 *
 *     copies   u8 is_gossiped, writes with keys     of one actor, by ascending counter
 *     held     actor, (first last)...               the runs of counters that the peer has merged
 *
 * A peer without the trait for these messages gets each write as one with an `ack`, and answers when its disk has it.
 *
 * Timers: the next batch; the next round.
 */
#include "base/array.h"
#include "base/check.h"
#include "module/kv/core.h"

/* Writers wait above these. A line of 4 Mbit/s carries so many bytes within the default timeout. */
#define COPIES_BEHIND 4096
#define COPIES_BEHIND_BYTES 2097152
#define COPIES_MAX (2 * COPIES_BEHIND)

/* The bytes that may be unconfirmed. Without a link they must fit into the buffer of the holder's socket. */
#define COPY_WINDOW 32768
#define COPY_LINK_WINDOW 524288
#define COPY_LINK_BATCH 65536
/* So many copies may be under way as messages of their own, and so many on streams of their own. */
#define COPY_MESSAGES_MAX 128
#define COPY_STREAMS_MAX 4

/* A copy waits for company until so many have gathered, or for one of these times. */
#define COPY_GATHERED 256
#define COPY_DELAY BRUIT_MILLISECOND /* and only until the holder has answered the batch before */
#define COPY_SERIES_DELAY (10 * BRUIT_MILLISECOND)

/* The first round lasts the least time plus three usual answer times. Later rounds double it. */
#define COPY_ROUND_MIN (30 * BRUIT_MILLISECOND)
#define COPY_ROUND_MAX (500 * BRUIT_MILLISECOND)
#define COPY_ASKED_FIRST 3u
#define COPY_ASKED_MAX 32u
/* We repeat copies to the holder only when a line of 1 Mbit/s would have carried them. */
#define COPY_BYTE_TIME (8 * BRUIT_MICROSECOND)
#define COPY_THIN_BYTE_TIME (128 * BRUIT_MICROSECOND) /* 64 kbit/s, if the line has proved thin */
/* A holder that a round has found may be a poor one, so we look for the best one again after this time. */
#define COPY_HOLDER_KEPT (10 * BRUIT_SECOND)

struct br_kv_copy {
    struct br_buf *item;  /* held; NULL: the end of a series */
    struct br_kv_dot dot; /* of the write */
    uint64_t deleted;     /* of a delete: the hash of its key; else 0 */
    uint64_t token;       /* of an end: the operation of our disk that it waits for */
    bruit_time added_at;  /* of an end: when its series began */
    bruit_time until;
    uint32_t request;
    bool is_sent; /* to the present holder */
    bool is_over; /* the next tick removes it */
};

void br_kv_copies_init(struct br_kv *kv)
{
    kv->copies = (struct br_kv_copies){.due_at = BRUIT_NEVER, .round_at = BRUIT_NEVER};
}

void br_kv_copies_fini(struct br_kv *kv)
{
    struct br_kv_copies *c = &kv->copies;
    for (uint32_t i = 0; i < c->count; i++)
        br_buf_drop(kv->alloc, c->items[i].item);
    br_alloc_free(kv->alloc, c->items, c->capacity * sizeof *c->items);
}

static size_t size_of_copy(const struct br_kv_copy *copy)
{
    return copy->item == NULL ? 0 : br_kv_item_bytes(copy->item).size;
}

static bool is_open_copy(const struct br_kv_copy *copy)
{
    return copy->item != NULL && !copy->is_over;
}

static void set_copy_holder(struct br_kv *kv, bruit_node node);
static bruit_node choose_copy_holder(struct br_kv *kv);

static void plan_copies(struct br_kv *kv, bruit_time delay)
{
    kv->copies.due_at = br_time_min(kv->copies.due_at, br_time_add(br_kv_now(kv), delay));
}

/* ------------------------------------------------------------------ adding */

bool br_kv_copies_are_behind(const struct br_kv *kv)
{
    return kv->copies.count >= COPIES_BEHIND || kv->copies.bytes >= COPIES_BEHIND_BYTES;
}

bool br_kv_copies_fill_line(const struct br_kv *kv)
{
    return kv->copies.count > 0 && br_host_is_line_thin(kv->host, kv->copies.holder, BR_LINE_OUT);
}

bool br_kv_copies_carry_alone(const struct br_kv *kv, struct br_kv_dot dot)
{
    for (uint32_t i = br_kv_copies_fill_line(kv) ? kv->copies.count : 0; i-- > 0;)
        if (br_kv_dot_equal(kv->copies.items[i].dot, dot))
            return true;
    return false;
}

int br_kv_copies_reserve(struct br_kv *kv)
{
    struct br_kv_copies *c = &kv->copies;
    if (c->count == COPIES_MAX || c->bytes >= 2 * COPIES_BEHIND_BYTES)
        return BRUIT_EFULL;
    struct br_kv_copy *items = br_array_reserve(kv->alloc, c->items, &c->capacity, c->count + 1, sizeof *items);
    if (items == NULL)
        return BRUIT_ENOMEM;
    c->items = items;
    return 0;
}

void br_kv_copies_add(struct br_kv *kv, const struct br_kv_wait *write, uint32_t request, bruit_time timeout)
{
    struct br_kv_copies *c = &kv->copies;
    bruit_time now = br_kv_now(kv);
    BR_ASSERT(c->count < c->capacity);
    if (c->count == 0 && br_host_is_line_thin(kv->host, c->holder, BR_LINE_OUT))
        set_copy_holder(kv, choose_copy_holder(kv));
    else if (c->count == 0 && br_time_since(c->chosen_at, now) >= COPY_HOLDER_KEPT)
        c->holder = 0;
    c->items[c->count++] = (struct br_kv_copy){.item = br_buf_hold(write->item),
                                               .dot = write->dot,
                                               .deleted = write->hash,
                                               .added_at = now,
                                               .until = br_time_add(now, timeout),
                                               .request = request};
    c->bytes += br_kv_item_bytes(write->item).size;
    if (c->count % COPY_GATHERED == 0 || br_kv_copies_are_behind(kv))
        plan_copies(kv, 0);
    else
        plan_copies(kv, request == 0 ? COPY_SERIES_DELAY : c->is_under_way ? COPY_DELAY : 0);
}

void br_kv_copies_add_end(struct br_kv *kv, bruit_time since, uint32_t request, bruit_time timeout)
{
    struct br_kv_copies *c = &kv->copies;
    BR_ASSERT(c->count < c->capacity);
    BR_ASSERT(request != 0);
    c->items[c->count++] = (struct br_kv_copy){
        .token = kv->disk.token, .added_at = since, .until = br_time_add(br_kv_now(kv), timeout), .request = request};
    plan_copies(kv, 0);
}

void br_kv_copies_review(struct br_kv *kv)
{
    if (kv->copies.count > 0)
        plan_copies(kv, 0);
}

/* ------------------------------------------------------------------ ending */

void br_kv_copies_on_context(struct br_kv *kv, const struct br_kv_context *theirs)
{
    struct br_kv_copies *c = &kv->copies;
    bool was_in_ours = c->lost.actor != kv->store.actor || c->lost.counter <= kv->handover.asked_counter;
    if (c->lost_at == 0 ||
        !(theirs == NULL ? was_in_ours : br_kv_context_base(theirs, c->lost.actor) >= c->lost.counter))
        return;
    c->lost_at = 0;
    br_kv_copies_review(kv);
}

/* Has a write since that time lost its copy? If so, we plan the comparison that can tell whether a peer has it now. */
static bool seek_lost_copies(struct br_kv *kv, bruit_time since)
{
    if (kv->copies.lost_at < since || br_kv_safe_standing(kv) == BR_KV_SAFE_ALONE)
        return false;
    br_kv_sync_soon(kv, 0, COPY_ROUND_MIN);
    return true;
}

bool br_kv_copies_may_lack_delete(struct br_kv *kv, struct bruit_bytes key)
{
    const struct br_kv_copies *c = &kv->copies;
    uint64_t hash = br_kv_hash(key);
    for (uint32_t i = 0; i < c->count; i++)
        if (c->items[i].deleted == hash && is_open_copy(&c->items[i]))
            return true;
    return seek_lost_copies(kv, 1);
}

/* `newest_open` is when the last unconfirmed write before this end was made; 0: there is none. */
static void review_series_end(struct br_kv *kv, struct br_kv_copy *end, bruit_time newest_open)
{
    bruit_time since = br_time_max(end->added_at, 1);
    bool is_failed = br_kv_disk_is_failed(&kv->disk);
    if (kv->disk.state == BR_KV_DISK_WORKING && kv->disk.stored < end->token)
        return;
    br_kv_request_durable(kv, end->request, end->dot, NULL, is_failed ? BRUIT_EIO : 0);
    end->is_over = is_failed || (newest_open < since && !seek_lost_copies(kv, since));
    if (end->is_over)
        br_kv_request_copied(kv, end->request, br_kv_next_peer(kv, 0) != 0);
}

/*
 * Removes the copies that are confirmed or have timed out. If all other stores have gone meanwhile, and a new write
 * would succeed without them, the waiting ones do too.
 */
static void remove_ended_copies(struct br_kv *kv)
{
    struct br_kv_copies *c = &kv->copies;
    bool is_last_store = !bruit_host_is_peer(kv->host, c->holder) && br_kv_safe_standing(kv) == BR_KV_SAFE_ALONE;
    bruit_time newest_open = 0;
    uint32_t kept = 0;
    for (struct br_kv_copy *copy = c->items; copy < c->items + c->count; copy++) {
        if (copy->item == NULL) {
            review_series_end(kv, copy, newest_open);
        } else if (is_last_store && !copy->is_over && br_kv_is_exposed(kv, copy->dot)) {
            br_kv_request_copied(kv, copy->request, false);
            copy->is_over = true;
        }
        bool is_late = copy->until <= br_kv_now(kv); /* its request has a timer of its own */
        bruit_time made_at = br_time_max(copy->added_at, 1);
        if (is_open_copy(copy) && !is_late) {
            newest_open = made_at;
        } else if (is_open_copy(copy) && made_at >= c->lost_at) {
            c->lost_at = made_at;
            c->lost = copy->dot;
        }
        if (!copy->is_over && !is_late) {
            c->items[kept++] = *copy;
            continue;
        }
        c->bytes -= size_of_copy(copy);
        br_buf_drop(kv->alloc, copy->item);
    }
    c->count = kept;
}

static void mark_copies_unsent(struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->copies.count; i++)
        kv->copies.items[i].is_sent = false;
}

/* The oldest copy has moved, or has a new holder, so the wait for it begins anew. */
static void restart_copy_rounds(struct br_kv *kv)
{
    kv->copies.round = 0;
    kv->copies.round_at = BRUIT_NEVER;
    kv->copies.moved_at = br_kv_now(kv);
}

static void set_copy_holder(struct br_kv *kv, bruit_node node)
{
    if (node == kv->copies.holder)
        return;
    kv->copies.holder = node;
    kv->copies.chosen_at = br_kv_now(kv);
    mark_copies_unsent(kv);
    restart_copy_rounds(kv);
}

/* `from` holds the writes of `actor` from `first` to `last`. Returns the place at which later ones may stand. */
static uint32_t confirm_copies(struct br_kv *kv, bruit_node from, uint32_t place, uint64_t actor, uint64_t first,
                               uint64_t last)
{
    struct br_kv_copies *c = &kv->copies;
    for (; place < c->count; place++) {
        struct br_kv_copy *copy = &c->items[place];
        if (copy->dot.actor == actor && copy->dot.counter > last)
            break;
        if (!is_open_copy(copy) || copy->dot.actor != actor || copy->dot.counter < first ||
            !br_kv_is_exposed(kv, copy->dot))
            continue;
        copy->is_over = true;
        set_copy_holder(kv, from);
        if (place == 0) {
            bruit_time took = br_time_min(br_time_since(copy->added_at, br_kv_now(kv)), COPY_ROUND_MAX);
            c->answer_time = (3 * c->answer_time + took) / 4;
            restart_copy_rounds(kv);
        }
        br_kv_flush_on_ack(kv, copy->dot);
        br_kv_request_copied(kv, copy->request, true);
        plan_copies(kv, 0);
    }
    return place;
}

void br_kv_on_copies_held(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    uint64_t actor = br_read_u64(r);
    for (uint32_t place = 0; !r->failed && br_reader_left(r) > 0;) {
        uint64_t first = br_kv_read_number(r, BR_KV_COUNTER_MAX), last = br_kv_read_number(r, BR_KV_COUNTER_MAX);
        if (!r->failed)
            place = confirm_copies(kv, from, place, actor, first, last);
    }
}

void br_kv_on_copy_held(struct br_kv *kv, bruit_node from, struct br_kv_dot dot)
{
    (void)confirm_copies(kv, from, 0, dot.actor, dot.counter, dot.counter);
}

/* ------------------------------------------------------------------ sending */

static bool takes_copy_batches(const struct br_kv *kv, bruit_node peer)
{
    return bruit_member_has_trait(bruit_host_engine(kv->host), peer, BRUIT_TRAIT_COPIES);
}

/*
 * A peer that stays comes first. Then the uplink, one that outlives our host, one whose line is not thin, one in our
 * zone, one with a disk, and the present holder or one whose line has proved wide.
 */
static unsigned rate_copy_holder(const struct br_kv *kv, bruit_node peer, struct bruit_bytes own_zone)
{
    bool is_near = br_bytes_equal(bruit_member_zone(bruit_host_engine(kv->host), peer), own_zone);
    bruit_time line = br_host_line_time(kv->host, peer, BR_LINE_OUT);
    return 64u * bruit_host_is_staying(kv->host, peer) + 32u * (peer == bruit_host_uplink(kv->host)) +
           16u * !bruit_host_is_coworker(kv->host, peer) + 8u * (line == 0 || line == BRUIT_NEVER) + 4u * is_near +
           2u * br_kv_counts_as_disk(kv, peer) + (line == 0 || peer == kv->copies.holder);
}

/* Among equals each is as likely, so that the writers of a cluster do not all choose one. */
static bruit_node choose_copy_holder(struct br_kv *kv)
{
    struct bruit_bytes own_zone = bruit_member_zone(bruit_host_engine(kv->host), br_kv_self(kv));
    bruit_node best = 0;
    unsigned best_rating = 0, equals = 0;
    for (bruit_node peer = 0; (peer = br_kv_next_peer(kv, peer)) != 0;) {
        unsigned rating = rate_copy_holder(kv, peer, own_zone);
        if (rating < best_rating)
            continue;
        equals = rating == best_rating ? equals + 1 : 1;
        best_rating = rating;
        if (bruit_host_random_below(kv->host, equals) == 0)
            best = peer;
    }
    return best;
}

static bool may_send_copy(const struct br_kv *kv, const struct br_kv_copy *copy, bruit_node to)
{
    return is_open_copy(copy) && !(copy->is_sent && to == kv->copies.holder) && br_kv_is_exposed(kv, copy->dot) &&
           br_kv_item_suits(kv, br_kv_item_bytes(copy->item), to);
}

static bool send_copy_message(struct br_kv *kv, bruit_node to, struct br_writer w)
{
    if (w.failed || br_writer_size(&w) <= bruit_host_message_room(kv->host) || !bruit_host_link_is_up(kv->host, to))
        return !w.failed && br_kv_send(kv, to, br_writer_bytes(&w)) == 0;
    if (br_host_link_send_within(kv->host, to, br_writer_bytes(&w), BR_KV_WINDOW_MAX) != 0)
        return false;
    kv->bytes_out += br_writer_size(&w);
    return true;
}

/*
 * Sends one message with the copy at `first`, and with later ones up to `room` bytes. Returns the place behind them. A
 * message that cannot be sent counts as lost, and a round repeats it.
 */
static uint32_t send_copy_batch(struct br_kv *kv, bruit_node to, uint32_t first, size_t room)
{
    struct br_kv_copies *c = &kv->copies;
    BR_ASSERT(may_send_copy(kv, &c->items[first], to));
    if (!takes_copy_batches(kv, to)) {
        (void)br_kv_send_write(kv, to, c->items[first].item, BR_KV_COPY_ACK);
        c->items[first].is_sent |= to == c->holder;
        return first + 1;
    }
    size_t size = size_of_copy(&c->items[first]);
    struct br_writer w = br_kv_scratch_writer(kv, BR_KV_BEGIN_MAX + (size > room ? size : room));
    br_kv_begin_extension(&w, BR_KV_COPIES, br_kv_own_name(kv));
    br_write_u8(&w, kv->paces.was_gossiped);
    uint32_t place = first;
    for (; place < c->count; place++) {
        struct br_kv_copy *copy = &c->items[place];
        if (!may_send_copy(kv, copy, to))
            continue;
        if (place > first &&
            (copy->dot.actor != c->items[first].dot.actor || br_writer_size(&w) + size_of_copy(copy) > room))
            break;
        br_write_bytes(&w, br_kv_item_bytes(copy->item));
        copy->is_sent |= to == c->holder;
    }
    (void)send_copy_message(kv, to, w);
    return place;
}

/* What a copy takes of the window while it is under way. */
static size_t copy_charge(const struct br_kv *kv, const struct br_kv_copy *copy, size_t window, bool is_batched)
{
    size_t size = size_of_copy(copy), least = is_batched ? 0 : window / COPY_MESSAGES_MAX;
    if (window == COPY_WINDOW && !br_kv_fits_datagram(kv, br_kv_item_bytes(copy->item)))
        least = window / COPY_STREAMS_MAX;
    return size > least ? size : least;
}

static void send_copies_to_holder(struct br_kv *kv)
{
    struct br_kv_copies *c = &kv->copies;
    bool has_link = bruit_host_link_is_up(kv->host, c->holder), is_batched = takes_copy_batches(kv, c->holder);
    size_t window = has_link ? COPY_LINK_WINDOW : COPY_WINDOW, taken = 0;
    size_t room = has_link ? COPY_LINK_BATCH : bruit_host_message_room(kv->host);
    for (uint32_t place = 0; place < c->count && taken < window; place++) {
        if (may_send_copy(kv, &c->items[place], c->holder))
            (void)send_copy_batch(kv, c->holder, place, room);
        if (is_open_copy(&c->items[place]) && c->items[place].is_sent)
            taken += copy_charge(kv, &c->items[place], window, is_batched);
    }
    if (taken >= COPY_WINDOW / COPY_STREAMS_MAX)
        br_kv_expect_large(kv, c->holder, SIZE_MAX);
    if (taken > BR_KV_UNASKED_MAX)
        (void)br_host_try_line(kv->host, c->holder, BR_LINE_OUT);
}

struct copy_survey {
    uint32_t oldest;    /* the place of the oldest durable copy, or the count of all */
    size_t sent_bytes;  /* under way to the holder */
    bruit_time send_at; /* when the holder should get the others; BRUIT_NEVER: there are none */
};

static struct copy_survey survey_copies(const struct br_kv *kv)
{
    const struct br_kv_copies *c = &kv->copies;
    struct copy_survey survey = {.oldest = c->count, .send_at = BRUIT_NEVER};
    uint32_t unsent = 0;
    for (uint32_t place = 0; place < c->count; place++) {
        const struct br_kv_copy *copy = &c->items[place];
        if (copy->item == NULL && copy->added_at != BRUIT_NEVER && unsent > 0)
            survey.send_at = 0;
        if (copy->item == NULL || !br_kv_is_exposed(kv, copy->dot))
            continue;
        survey.oldest = place < survey.oldest ? place : survey.oldest;
        if (copy->is_sent) {
            survey.sent_bytes += size_of_copy(copy);
            continue;
        }
        bruit_time delay = copy->request == 0 ? COPY_SERIES_DELAY : survey.sent_bytes > 0 ? COPY_DELAY : 0;
        bool is_due = ++unsent >= COPY_GATHERED || br_kv_copies_are_behind(kv);
        survey.send_at = br_time_min(survey.send_at, is_due ? 0 : br_time_add(copy->added_at, delay));
    }
    return survey;
}

static bool is_other_holder(void *self, bruit_node peer)
{
    const struct br_kv *kv = self;
    return peer != kv->copies.holder && bruit_host_is_staying(kv->host, peer);
}

static bool is_wide_holder(void *self, bruit_node peer)
{
    return is_other_holder(self, peer) && br_host_line_time(((struct br_kv *)self)->host, peer, BR_LINE_OUT) == 0;
}

/*
 * A large write goes to one other peer at a time, and as seldom as to the holder, or its copies would fill our line.
 * A holder behind a thin line gives way at once to a peer behind a wide one, and to others only if it seems lost.
 */
static void begin_copy_round(struct br_kv *kv, struct copy_survey survey)
{
    struct br_kv_copies *c = &kv->copies;
    const struct br_kv_copy *oldest = &c->items[survey.oldest];
    struct bruit_bytes item = br_kv_item_bytes(oldest->item);
    bool is_large = !br_kv_fits_datagram(kv, item);
    /* The flood of a huge value tries several lines, so we soon know a wide one, if we have any. */
    bool is_untried = br_kv_item_is_huge(item) && br_kv_can_flood(kv) &&
                      br_host_try_line(kv->host, c->holder, BR_LINE_OUT) == BRUIT_NEVER;
    bool is_thin = is_large && (is_untried || br_kv_copies_fill_line(kv));
    bruit_time byte_time = is_thin ? COPY_THIN_BYTE_TIME : COPY_BYTE_TIME;
    bool is_lost = br_time_since(c->moved_at, br_kv_now(kv)) >= survey.sent_bytes * byte_time;
    size_t width = c->round < 2 ? COPY_ASKED_FIRST << 2 * c->round : COPY_ASKED_MAX;
    if (is_large)
        width = is_lost || c->round == 0 || is_thin;
    bruit_node peers[COPY_ASKED_MAX];
    bool (*suits)(void *, bruit_node) = is_thin && !is_lost ? is_wide_holder : is_other_holder;
    size_t count = width == 0 ? 0 : bruit_host_pick(kv->host, peers, width, suits);
    for (size_t i = 0; i < count; i++)
        if (may_send_copy(kv, oldest, peers[i]))
            (void)send_copy_batch(kv, peers[i], survey.oldest, bruit_host_message_room(kv->host));
    if (is_lost) {
        mark_copies_unsent(kv);
        c->moved_at = br_kv_now(kv);
    }
    c->round += (COPY_ROUND_MIN << c->round) < COPY_ROUND_MAX;
    c->round_at = BRUIT_NEVER;
}

static void serve_copy_holder(struct br_kv *kv)
{
    struct br_kv_copies *c = &kv->copies;
    bruit_time now = br_kv_now(kv);
    struct copy_survey survey = survey_copies(kv);
    if (survey.oldest == c->count) {
        restart_copy_rounds(kv);
        return;
    }
    if (c->round_at <= now) {
        begin_copy_round(kv, survey);
        survey.send_at = now;
    }
    if (survey.send_at <= now)
        send_copies_to_holder(kv); /* what the window has no room for follows the next answer */
    else
        c->due_at = br_time_min(c->due_at, survey.send_at);
    c->is_under_way = survey.sent_bytes > 0 || survey.send_at <= now;
    if (c->is_under_way && c->round_at == BRUIT_NEVER) {
        c->moved_at = c->round == 0 ? now : c->moved_at;
        c->round_at = br_time_add(now, br_time_min((COPY_ROUND_MIN + 3 * c->answer_time) << c->round, COPY_ROUND_MAX));
    }
    c->due_at = br_time_min(c->due_at, c->round_at);
}

void br_kv_copies_tick(struct br_kv *kv)
{
    struct br_kv_copies *c = &kv->copies;
    if (c->due_at > br_kv_now(kv))
        return;
    remove_ended_copies(kv);
    c->is_under_way = false;
    if (c->count == 0) {
        c->due_at = BRUIT_NEVER;
        restart_copy_rounds(kv);
        return;
    }
    c->due_at = br_time_add(br_kv_now(kv), COPY_ROUND_MAX); /* for the timeouts, and the end of cut_off_timeout */
    if (!bruit_host_is_peer(kv->host, c->holder) || !bruit_host_is_staying(kv->host, c->holder))
        set_copy_holder(kv, choose_copy_holder(kv));
    if (c->holder != 0)
        serve_copy_holder(kv);
}

/* ------------------------------------------------------------------ holding the writes of a peer */

/* The runs of counters that we have merged of one batch. */
struct copy_receipt {
    bruit_node to;
    struct br_writer w; /* empty until the first run has ended */
    uint64_t actor, first, last;
    uint8_t bytes[BR_KV_BEGIN_MAX + 512];
};

static void send_copy_receipt(struct br_kv *kv, struct copy_receipt *receipt)
{
    BR_ASSERT(!receipt->w.failed);
    if (br_writer_size(&receipt->w) > 0)
        (void)br_kv_send(kv, receipt->to, br_writer_bytes(&receipt->w)); /* if this is lost, the writer asks again */
    br_writer_init(&receipt->w, receipt->bytes, sizeof receipt->bytes);
}

static void end_held_run(struct br_kv *kv, struct copy_receipt *receipt)
{
    if (receipt->first == 0)
        return;
    if (br_writer_room(&receipt->w) < 20) /* two numbers */
        send_copy_receipt(kv, receipt);
    if (br_writer_size(&receipt->w) == 0) {
        br_kv_begin_extension(&receipt->w, BR_KV_COPIES_HELD, br_kv_own_name(kv));
        br_write_u64(&receipt->w, receipt->actor);
    }
    br_kv_write_number(&receipt->w, receipt->first);
    br_kv_write_number(&receipt->w, receipt->last);
    receipt->first = 0;
}

/* A member that shuts down confirms nothing: its copy is about to go. */
void br_kv_on_copies(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct copy_receipt receipt = {.to = from};
    br_writer_init(&receipt.w, receipt.bytes, sizeof receipt.bytes);
    bool is_gossiped = br_read_u8(r) != 0;
    while (!r->failed && br_reader_left(r) > 0 && !kv->is_leaving) {
        struct br_kv_write write;
        struct br_kv_merged merged;
        struct bruit_bytes item = br_bytes(r->at, br_reader_left(r));
        br_kv_read_item(r, br_bytes(NULL, 0), &write, past);
        if (r->failed || (receipt.actor != 0 && write.dot.actor != receipt.actor)) {
            br_reader_fail(r);
            break;
        }
        item.size -= br_reader_left(r);
        receipt.actor = write.dot.actor;
        if (br_kv_apply_write(kv, &write, &merged) != 0)
            continue;
        if (is_gossiped && merged.has_gap)
            br_kv_sync_gap(kv, 0, write.dot);
        if (is_gossiped &&
            merged.is_news) /* when gossip brings the write, it is no news, and we would not forward it */
            br_kv_forward_write(kv, &write, item);
        if (write.dot.counter != receipt.last + 1)
            end_held_run(kv, &receipt);
        receipt.first = receipt.first != 0 ? receipt.first : write.dot.counter;
        receipt.last = write.dot.counter;
    }
    end_held_run(kv, &receipt);
    send_copy_receipt(kv, &receipt);
}

void br_kv_copies_verify(const struct br_kv *kv)
{
    const struct br_kv_copies *c = &kv->copies;
    size_t bytes = 0;
    for (uint32_t i = 0; i < c->count; i++)
        bytes += size_of_copy(&c->items[i]);
    BR_ASSERT(bytes == c->bytes);
    BR_ASSERT(c->count <= COPIES_MAX);
    BR_ASSERT(c->count == 0 || c->due_at != BRUIT_NEVER);
}
