/*
 * Bursts where no flood is possible, as among members with heartbeats (docs/internals/decisions/0012-bursts.md). A
 * fast writer gossips only an *offer*. Members that hear it pull batches from the writer's log (log.c),
 * append them to their own logs, and offer them in turn. A member asks for the next batch when it has merged the last
 * one and its disk keeps up: that is the back-pressure.
 *
 * A *feed* is our state for the burst of one actor:
 *
 *     state     event                                         next state
 *     IDLE      an offer of writes that we lack               WAITING
 *     WAITING   its time has come, and the disk keeps up      PULLING
 *     PULLING   a batch, or a timeout                         WAITING
 *     PULLING   the source's log lacks what it has offered    IDLE, and we compare with the source
 *     PULLING   only empty batches for LINGER                 IDLE
 *     WAITING   the source is gone, or ATTEMPTS_MAX timeouts  IDLE
 *     IDLE      nothing happens for IDLE_TIME                 (removed)
 *
 * Offers also spread what a newcomer has brought (sync.c), which is in no log.
 *
 * Our own feed stays IDLE and only offers. The writes of a batch are merged exactly like gossiped ones, and whatever a
 * feed misses is repaired by a comparison. So no guarantee depends on this file.
 */
#include "base/array.h"
#include "base/check.h"
#include "module/kv/core.h"

#define MS BRUIT_MILLISECOND

/*
 * We ask a source that had no more writes again after this time, which each hop adds to a steady flow. Without a
 * link, each batch costs us a connection.
 */
#define POLL_INTERVAL (20 * MS)
/* Followers poll an idle source so long. A source that was idle for half of it offers its next write at once. */
#define LINGER (400 * MS)
/* We repeat our offer this often, for members that missed the first one or have a slow source. */
#define OFFER_INTERVAL BRUIT_SECOND
#define IDLE_TIME (2 * OFFER_INTERVAL)
/* We leave a source that still lacks what another peer offered this long ago. */
#define SOURCE_LAG_MAX (250 * MS)
/* Between comparisons that offers cause. In a rolling restart, each join would otherwise cost every member one. */
#define FETCH_PAUSE (250 * MS)

#define TIMEOUT_MIN (150 * MS)
#define ATTEMPTS_MAX 5
#define BATCH_SIZE_MIN 16384

#define FEEDS_MAX 256
/*
 * We pull at most so many batches at once. More might not fit into the queue of our disk, or into the streams that
 * one peer may open.
 */
#define PULLS_MAX 6

enum feed_state { IDLE, WAITING, PULLING };

struct br_kv_feed {
    uint64_t actor;
    enum feed_state state;
    bruit_time due_at; /* the end of the state */

    bruit_node source;
    uint64_t after;         /* the counter of the last write that we pulled */
    uint64_t newest;        /* the greatest counter that a peer has announced */
    bool has_answer;        /* from this source */
    uint32_t batch_size;    /* bytes that we ask for */
    uint32_t attempts;      /* pulls since the last answer */
    bruit_time pulled_at;   /* the first of these */
    bruit_time answer_time; /* how long the last batch with writes took */
    bruit_time active_at;   /* when the source last had writes for us */

    bruit_node spare; /* another peer that has offered writes; or 0 */
    uint64_t spare_counter;
    bruit_time spare_at;

    uint64_t logged; /* the newest counter in our log */
    bruit_time logged_at;
    bruit_time offered_at;
    bruit_time offer_at;      /* BRUIT_NEVER: we have offered all */
    struct br_buf *last_item; /* held; in our own feed, the write `logged` if it was not offered yet */
};

/* ------------------------------------------------------------------ the table */

static struct br_kv_feed *find_feed(const struct br_kv *kv, uint64_t actor)
{
    for (uint32_t i = 0; i < kv->feeds.count; i++)
        if (kv->feeds.items[i].actor == actor)
            return &kv->feeds.items[i];
    return NULL;
}

static void enter_state(struct br_kv *kv, struct br_kv_feed *feed, enum feed_state state, bruit_time duration)
{
    BR_ASSERT(state != PULLING || feed->state != IDLE);
    feed->state = state;
    feed->due_at = br_time_add(br_kv_now(kv), duration);
    kv->feeds.due_at = br_time_min(kv->feeds.due_at, feed->due_at);
}

/* Finds or adds a feed. Returns NULL at the limit or without memory. */
static struct br_kv_feed *open_feed(struct br_kv *kv, uint64_t actor)
{
    struct br_kv_feeds *feeds = &kv->feeds;
    struct br_kv_feed *feed = find_feed(kv, actor);
    if (feed != NULL || feeds->count == FEEDS_MAX)
        return feed;
    void *items = br_array_reserve(kv->alloc, feeds->items, &feeds->capacity, feeds->count + 1, sizeof *feed);
    if (items == NULL)
        return NULL;
    feeds->items = items;
    feed = &feeds->items[feeds->count++];
    *feed = (struct br_kv_feed){.actor = actor, .batch_size = BATCH_SIZE_MIN, .offer_at = BRUIT_NEVER};
    enter_state(kv, feed, IDLE, IDLE_TIME);
    return feed;
}

void br_kv_feeds_fini(struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->feeds.count; i++)
        br_buf_drop(kv->alloc, kv->feeds.items[i].last_item);
    br_alloc_free(kv->alloc, kv->feeds.items, kv->feeds.capacity * sizeof *kv->feeds.items);
}

bool br_kv_is_following(const struct br_kv *kv, uint64_t actor)
{
    const struct br_kv_feed *feed = find_feed(kv, actor);
    return feed != NULL && feed->state != IDLE;
}

uint64_t br_kv_feed_newest(const struct br_kv *kv, uint64_t actor)
{
    const struct br_kv_feed *feed = find_feed(kv, actor);
    return feed == NULL ? 0 : feed->newest;
}

static bool has_writes_up_to(const struct br_kv *kv, const struct br_kv_feed *feed, uint64_t counter)
{
    return br_kv_context_base(&kv->store.context, feed->actor) >= counter;
}

/* A feed without an answer counts as behind, because only the first batch tells how long the burst is. */
bool br_kv_feeds_are_behind(const struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->feeds.count; i++) {
        const struct br_kv_feed *feed = &kv->feeds.items[i];
        if (!has_writes_up_to(kv, feed, feed->newest) || (feed->state != IDLE && !feed->has_answer))
            return true;
    }
    return false;
}

/* ------------------------------------------------------------------ offering */

void br_kv_broadcast_offer(struct br_kv *kv, struct br_kv_dot dot)
{
    uint8_t bytes[BR_KV_BEGIN_MAX + 32];
    struct br_writer w;
    BR_ASSERT(dot.counter > 0);
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_extension(&w, BR_KV_OFFER, br_kv_own_name(kv));
    br_kv_write_dot(&w, dot);
    (void)br_kv_broadcast(kv, br_writer_bytes(&w)); /* lost: a comparison spreads the writes */
}

/* The writer also gossips its newest write. A member that misses the offer then sees the gap, and compares. */
static void send_offer(struct br_kv *kv, struct br_kv_feed *feed)
{
    struct br_kv_dot dot = {feed->actor, feed->logged};
    br_kv_broadcast_offer(kv, dot);
    if (feed->last_item != NULL && br_time_since(feed->logged_at, br_kv_now(kv)) < IDLE_TIME)
        br_kv_gossip_write(kv, dot, feed->last_item);
    br_buf_drop(kv->alloc, feed->last_item);
    feed->last_item = NULL;
    feed->offered_at = br_kv_now(kv);
    feed->offer_at = BRUIT_NEVER;
}

/* Our log has grown up to `counter`. */
static void plan_offer(struct br_kv *kv, struct br_kv_feed *feed, uint64_t counter)
{
    bool is_start = feed->logged == 0 || br_time_since(feed->logged_at, br_kv_now(kv)) > LINGER / 2;
    feed->logged = counter;
    feed->logged_at = br_kv_now(kv);
    feed->offer_at = br_time_add(feed->offered_at, OFFER_INTERVAL);
    if (is_start)
        send_offer(kv, feed);
    kv->feeds.due_at = br_time_min(kv->feeds.due_at, feed->offer_at);
}

bool br_kv_feed_write(struct br_kv *kv, struct br_kv_dot dot, struct br_buf *item)
{
    struct br_kv_feed *feed = open_feed(kv, dot.actor);
    if (feed == NULL)
        return false;
    br_buf_drop(kv->alloc, feed->last_item);
    feed->last_item = br_kv_item_is_huge(br_kv_item_bytes(item)) ? NULL : br_buf_hold(item);
    enter_state(kv, feed, IDLE, IDLE_TIME);
    plan_offer(kv, feed, dot.counter);
    return true;
}

/* ------------------------------------------------------------------ pulling */

static void set_source(struct br_kv *kv, struct br_kv_feed *feed, bruit_node source)
{
    BR_ASSERT(source != 0);
    feed->source = source;
    feed->spare = 0;
    feed->has_answer = false;
    feed->attempts = 0;
    feed->active_at = br_kv_now(kv);
}

static bool has_spare(const struct br_kv_feed *feed)
{
    return feed->spare != 0 && feed->spare_counter > feed->after;
}

static void stop_following(struct br_kv *kv, struct br_kv_feed *feed)
{
    if (!has_writes_up_to(kv, feed, feed->newest))
        br_kv_sync_gap(kv, 0, (struct br_kv_dot){feed->actor, feed->newest});
    enter_state(kv, feed, IDLE, IDLE_TIME);
}

static uint32_t count_pulls(const struct br_kv *kv)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < kv->feeds.count; i++)
        count += kv->feeds.items[i].state == PULLING;
    return count;
}

static void send_pull(struct br_kv *kv, struct br_kv_feed *feed)
{
    uint8_t bytes[BR_KV_BEGIN_MAX + 32];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_extension(&w, BR_KV_PULL, br_kv_own_name(kv));
    br_kv_write_position(&w, &(struct br_kv_position){{feed->actor, feed->after}, feed->batch_size});
    BR_ASSERT(!w.failed);
    (void)br_kv_send(kv, feed->source, br_writer_bytes(&w)); /* lost: repeated after the timeout */
    if (feed->attempts == 0)
        feed->pulled_at = br_kv_now(kv);
    enter_state(kv, feed, PULLING, (TIMEOUT_MIN + 2 * feed->answer_time) << feed->attempts++);
}

/* Changes to another source if ours has stopped answering in the middle of a burst. Every peer logs the burst, so
 * any will do. */
static void leave_silent_source(struct br_kv *kv, struct br_kv_feed *feed)
{
    bruit_node peers[2];
    size_t count = bruit_host_pick(kv->host, peers, 2, NULL);
    if (has_spare(feed))
        set_source(kv, feed, feed->spare);
    else if (count == 2 || (count == 1 && peers[0] != feed->source))
        set_source(kv, feed, peers[peers[0] == feed->source]);
}

/* Pulls now if possible. */
static void continue_feed(struct br_kv *kv, struct br_kv_feed *feed)
{
    if (br_kv_holds_question(kv, feed->source, feed->active_at)) {
        enter_state(kv, feed, feed->state == PULLING ? PULLING : WAITING, BR_KV_HOLD);
        return;
    }
    feed->state = WAITING;
    if (feed->attempts > 0 && feed->has_answer)
        leave_silent_source(kv, feed);
    bool is_gone = !bruit_host_is_peer(kv->host, feed->source);
    if ((is_gone || feed->attempts >= 3) && has_spare(feed)) {
        set_source(kv, feed, feed->spare);
        is_gone = !bruit_host_is_peer(kv->host, feed->source);
    }
    if (is_gone || feed->attempts == ATTEMPTS_MAX)
        stop_following(kv, feed);
    else if (br_kv_disk_is_busy(&kv->disk) || count_pulls(kv) >= PULLS_MAX) /* at random, so that no feed starves */
        enter_state(kv, feed, WAITING, MS + bruit_host_random_below(kv->host, POLL_INTERVAL));
    else
        send_pull(kv, feed);
}

void br_kv_on_offer(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    struct br_kv_dot dot;
    br_kv_read_dot(r, &dot);
    uint64_t base = br_kv_context_base(&kv->store.context, dot.actor);
    /*
     * We follow an offer even if gossip has brought the offered write already, or we would miss the rest of the
     * burst.
     */
    if (r->failed || dot.actor == kv->store.actor || dot.counter < base)
        return;
    struct br_kv_feed *feed = open_feed(kv, dot.actor);
    if (feed == NULL && dot.counter > base)
        br_kv_sync_gap(kv, from, dot);
    if (feed == NULL || dot.counter <= feed->after)
        return;
    feed->newest = dot.counter > feed->newest ? dot.counter : feed->newest;
    if (feed->state == IDLE) {
        feed->after = base > feed->after ? base : feed->after;
        set_source(kv, feed, from);
        continue_feed(kv, feed);
    } else if (from != feed->source && !has_spare(feed)) {
        feed->spare = from;
        feed->spare_counter = dot.counter;
        feed->spare_at = br_kv_now(kv);
    }
}

/*
 * Logs all writes for the peers that pull from us, but offers only those that we have merged. Otherwise full
 * stores, which refuse the writes, would offer a burst to each other for ever. Returns the counter to offer, or 0.
 */
static uint64_t merge_batch(struct br_kv *kv, struct br_kv_feed *feed, struct br_reader *r)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    struct br_kv_merged merged;
    uint64_t logged = 0;
    while (br_reader_left(r) > 0) {
        struct bruit_bytes item = br_bytes(r->at, br_reader_left(r));
        br_kv_read_item(r, br_bytes(NULL, 0), &write, past);
        if (r->failed || write.dot.actor != feed->actor || write.dot.counter <= feed->after) {
            br_reader_fail(r);
            break;
        }
        item.size -= br_reader_left(r);
        feed->after = write.dot.counter;
        if (br_kv_apply_write(kv, &write, &merged) != BRUIT_EINVAL && br_kv_log_append(kv, write.dot, item) &&
            merged.is_news)
            logged = write.dot.counter;
    }
    if (!has_writes_up_to(kv, feed, feed->after))
        br_kv_sync_gap(kv, feed->source, (struct br_kv_dot){feed->actor, feed->after});
    return logged;
}

static void adapt_batch_size(struct br_kv_feed *feed, bruit_time took, size_t size)
{
    feed->answer_time = br_time_min(took, BRUIT_SECOND);
    if (took > 2 * BR_KV_QUICK && feed->batch_size > BATCH_SIZE_MIN)
        feed->batch_size /= 2;
    else if (took < BR_KV_QUICK && size > feed->batch_size / 2 && feed->batch_size < BR_KV_BULK_MAX)
        feed->batch_size *= 2;
}

/* The source has no further writes at present. */
static void on_source_drained(struct br_kv *kv, struct br_kv_feed *feed)
{
    bruit_time now = br_kv_now(kv), idle = br_time_since(feed->active_at, now);
    if (has_spare(feed) && (idle >= LINGER || br_time_since(feed->spare_at, now) >= SOURCE_LAG_MAX)) {
        set_source(kv, feed, feed->spare);
        continue_feed(kv, feed);
    } else if (idle >= LINGER || (br_kv_can_flood(kv) && !has_spare(feed))) { /* the source floods the rest */
        stop_following(kv, feed);
    } else {
        enter_state(kv, feed, WAITING, POLL_INTERVAL + idle / 2);
    }
}

/* The source has offered writes that its log lacks, such as those of a newcomer. Further offers of them add nothing. */
static void fetch_from_store(struct br_kv *kv, struct br_kv_feed *feed)
{
    feed->after = feed->newest;
    stop_following(kv, feed);
    if (kv->health.limit == BRUIT_KV_LIMIT_NONE) /* a full store keeps its backoff */
        br_kv_sync_soon(kv, feed->source, br_time_since(br_kv_now(kv), kv->sync.began_at + FETCH_PAUSE));
}

void br_kv_on_batch(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    struct br_kv_position batch;
    br_kv_read_position(r, &batch);
    struct br_kv_feed *feed = r->failed ? NULL : find_feed(kv, batch.after.actor);
    if (feed == NULL || feed->state != PULLING || from != feed->source || batch.after.counter != feed->after)
        return; /* a duplicate, or late */
    size_t size = br_reader_left(r);
    bool is_first = !feed->has_answer;
    feed->state = WAITING;
    feed->has_answer = true;
    feed->attempts = 0;
    feed->newest = batch.extent > feed->newest ? batch.extent : feed->newest;
    if (batch.extent > feed->after)
        feed->active_at = br_kv_now(kv);
    uint64_t logged = 0;
    if (size > 0) {
        adapt_batch_size(feed, br_time_since(feed->pulled_at, br_kv_now(kv)), size);
        logged = merge_batch(kv, feed, r);
        br_kv_expect_large(kv, from, size);
    }
    bool is_log_short =
        is_first && batch.extent <= feed->after && !has_writes_up_to(kv, feed, size > 0 ? feed->after : feed->newest);
    if (logged != 0 && !is_log_short) /* else our followers would compare with us before we have all */
        plan_offer(kv, feed, logged);
    if (r->failed)
        stop_following(kv, feed);
    else if (is_log_short)
        fetch_from_store(kv, feed);
    else if (batch.extent <= feed->after)
        on_source_drained(kv, feed);
    else if (size > 0)
        continue_feed(kv, feed);
    else
        enter_state(kv, feed, WAITING, LINGER / 4); /* the source has used up its budget */
}

/* ------------------------------------------------------------------ time */

void br_kv_feeds_tick(struct br_kv *kv)
{
    struct br_kv_feeds *feeds = &kv->feeds;
    bruit_time now = br_kv_now(kv);
    if (feeds->due_at > now)
        return;
    feeds->due_at = BRUIT_NEVER;
    for (uint32_t i = feeds->count; i-- > 0;) {
        struct br_kv_feed *feed = &feeds->items[i];
        if (feed->offer_at <= now)
            send_offer(kv, feed);
        if (feed->due_at <= now && feed->state == IDLE) {
            BR_ASSERT(feed->last_item == NULL);
            *feed = feeds->items[--feeds->count];
            continue;
        }
        if (feed->due_at <= now)
            continue_feed(kv, feed);
        feeds->due_at = br_time_min(feeds->due_at, br_time_min(feed->due_at, feed->offer_at));
    }
}

void br_kv_feeds_verify(const struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->feeds.count; i++) {
        const struct br_kv_feed *feed = &kv->feeds.items[i];
        BR_ASSERT(find_feed(kv, feed->actor) == feed);
        BR_ASSERT(kv->feeds.due_at <= br_time_min(feed->due_at, feed->offer_at));
        BR_ASSERT(feed->state == IDLE || feed->source != 0);
        BR_ASSERT(feed->state != PULLING || feed->attempts > 0);
        BR_ASSERT(feed->attempts <= ATTEMPTS_MAX);
        BR_ASSERT(feed->spare == 0 || feed->spare != feed->source);
        BR_ASSERT(feed->spare == 0 || feed->spare_counter <= feed->newest);
        BR_ASSERT(feed->batch_size >= BATCH_SIZE_MIN);
        BR_ASSERT(feed->batch_size <= BR_KV_BULK_MAX);
        BR_ASSERT(feed->offer_at != BRUIT_NEVER || feed->last_item == NULL);
        BR_ASSERT(feed->offer_at != BRUIT_NEVER || feed->offered_at >= feed->logged_at);
    }
    BR_ASSERT(count_pulls(kv) <= PULLS_MAX);
}
