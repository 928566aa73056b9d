/*
 * The log: the kept messages and gaps of all feeds, in the order in which readers get them. An entry's cursor is its
 * place in that order. The oldest entries leave when the log is too large or they are too old, whether or not readers
 * and neighbours have had them. So a slow reader costs nothing, and learns of its loss from its cursor.
 */
#include "base/check.h"
#include "module/topic/parts.h"

/* We keep a message at least so long after its arrival, or a late one would expire before our readers got it. */
#define TOPIC_STAY_MIN (10 * BR_TOPIC_SECOND)
/*
 * We hold our publisher back at most so long while no neighbour takes anything, or stuck neighbours would block it
 * for ever.
 */
#define TOPIC_BACKLOG_PATIENCE (900 * BR_TOPIC_MS)

/* ---- pending entries ---- */

struct br_topic_entry *br_topic_entry_new(struct br_topic *t, struct br_topic_feed *feed, uint32_t size)
{
    BR_ASSERT(size <= BRUIT_TOPIC_MESSAGE_MAX);
    if (br_ring_reserve(&t->log, t->pending + 1) != 0 ||
        (feed != NULL && br_ring_reserve(&feed->kept, feed->waiting.count + 1) != 0))
        return NULL;
    struct br_topic_entry *entry = br_alloc_resize(&t->alloc, NULL, 0, sizeof *entry + size);
    if (entry == NULL)
        return NULL;
    int64_t now = br_topic_now(t);
    *entry = (struct br_topic_entry){.feed = feed, .size = size, .born = now, .arrived = now, .stalled = t->stalled};
    if (feed != NULL)
        entry->number = feed->head + feed->waiting.count + 1;
    t->pending++;
    t->pending_bytes += br_topic_entry_cost(size);
    return entry;
}

static void end_pending(struct br_topic *t, const struct br_topic_entry *entry)
{
    BR_ASSERT(t->pending > 0);
    t->pending--;
    t->pending_bytes -= br_topic_entry_cost(entry->size);
}

void br_topic_entry_free(struct br_topic *t, struct br_topic_entry *entry)
{
    end_pending(t, entry);
    br_alloc_free(&t->alloc, entry, sizeof *entry + entry->size);
}

struct br_topic_entry *br_topic_entry_ignore(struct br_topic *t, struct br_topic_entry *entry)
{
    entry->gap = BRUIT_GAP_IGNORED;
    entry->lost = 1;
    struct br_topic_entry *small = br_alloc_resize(&t->alloc, entry, sizeof *entry + entry->size, sizeof *entry);
    if (small == NULL)
        return entry;
    t->pending_bytes -= small->size;
    small->size = 0;
    return small;
}

bool br_topic_has_room(const struct br_topic *t, uint32_t size)
{
    return t->pending == 0 || t->pending_bytes + br_topic_entry_cost(size) <= t->keep_bytes;
}

/* ---- back-pressure ---- */

static size_t backlog_limit(const struct br_topic *t)
{
    return t->keep_bytes / 2 < BRUIT_TOPIC_BACKLOG_MAX ? t->keep_bytes / 2 : BRUIT_TOPIC_BACKLOG_MAX;
}

static void leave_backlog(struct br_topic *t, struct br_topic_entry *entry)
{
    if (!entry->is_untaken || entry->cursor <= t->written_off)
        return;
    entry->is_untaken = false;
    t->stats.backlog_bytes -= br_topic_entry_cost(entry->size);
    if (t->stats.backlog_bytes <= backlog_limit(t) / 2)
        br_topic_emit(t, BRUIT_EVENT_TOPIC_WRITABLE);
}

void br_topic_taken(struct br_topic *t, struct br_topic_entry *entry, bool is_last)
{
    if (entry->is_untaken)
        t->backlog_moved_at = br_topic_now(t);
    if (is_last)
        leave_backlog(t, entry);
}

static bool has_any_peer(const struct br_topic *t)
{
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (t->peers[i].node != 0)
            return true;
    return false;
}

bool br_topic_holds_back(struct br_topic *t)
{
    int64_t patience_ends = t->backlog_moved_at + TOPIC_BACKLOG_PATIENCE;
    if (t->stats.backlog_bytes >= backlog_limit(t) && has_any_peer(t) && br_topic_now(t) < patience_ends) {
        br_topic_arm(t, BRUIT_EVENT_TOPIC_WRITABLE);
        br_topic_set_timer(t, BR_TOPIC_TIMER_BACKLOG, patience_ends);
        return true;
    }
    if (t->stats.backlog_bytes >= backlog_limit(t)) {
        t->written_off = t->evicted + t->log.count;
        t->stats.backlog_bytes = 0;
    }
    br_topic_emit(t, BRUIT_EVENT_TOPIC_WRITABLE);
    return false;
}

/* ---- programs that end without a flush ---- */

bruit_time bruit_topic_backlog_deadline(const struct bruit_engine *engine)
{
    const struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    if (t == NULL || t->stats.backlog_bytes == 0 || !has_any_peer(t))
        return 0;
    return t->started + (bruit_time)(t->backlog_moved_at + TOPIC_BACKLOG_PATIENCE);
}

static bool has_any_child(const struct br_topic *t, const struct br_topic_feed *feed)
{
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (feed->edges[i].mode == BR_TOPIC_PUSH)
            return true;
    return false;
}

bool bruit_topic_awaits_neighbour(struct bruit_engine *engine, struct bruit_bytes topic, bruit_time now)
{
    struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    if (t == NULL || t->stats.backlog_bytes == 0)
        return false;
    bruit_host_input(t->host, now);
    const struct br_topic_subject *subject = br_set_find(&t->subjects, topic);
    const struct br_topic_feed *feed = subject == NULL ? NULL : subject->own;
    if (feed == NULL || feed->kept.count == 0 || has_any_child(t, feed) || !has_any_peer(t) ||
        !br_topic_entry_at(&feed->kept, feed->kept.count - 1)->is_untaken)
        return false;
    /* We count from the feed's oldest message. If the neighbours refuse this feed and take others, the backlog keeps
     * moving, and each publish would wait. */
    int64_t since = br_topic_earlier(br_topic_entry_at(&feed->kept, 0)->arrived, t->backlog_moved_at);
    if (br_topic_now(t) >= since + TOPIC_BACKLOG_PATIENCE)
        return false;
    br_topic_arm(t, BRUIT_EVENT_TOPIC_WRITABLE);
    br_topic_set_timer(t, BR_TOPIC_TIMER_BACKLOG, since + TOPIC_BACKLOG_PATIENCE);
    return true;
}

/* ---- the log ---- */

static void evict_oldest(struct br_topic *t)
{
    BR_ASSERT(t->log.count > 0);
    struct br_topic_entry *entry = br_topic_entry_at(&t->log, 0);
    struct br_topic_feed *feed = entry->feed;
    br_ring_pop(&t->log);
    t->evicted = entry->cursor;
    t->stats.kept_bytes -= br_topic_entry_cost(entry->size);
    leave_backlog(t, entry);
    if (feed == NULL) {
        t->evicted_blind = entry->cursor;
    } else {
        feed->evicted = entry->cursor;
        feed->entries--;
    }
    if (feed != NULL && br_topic_entry_at(&feed->kept, 0) == entry) {
        br_ring_pop(&feed->kept);
        feed->lost_born = br_topic_later(feed->lost_born, br_topic_latest_birth(t, entry));
        if (feed->partial == NULL && feed->waiting.count == 0) /* else a pending message needs the reserved room */
            br_ring_trim(&feed->kept, 0);
    }
    br_alloc_free(&t->alloc, entry, sizeof *entry + entry->size);
}

/* Rounded up to a quarter of a second, so that a busy log does not need a timer for each message. */
static int64_t expiry_of(const struct br_topic *t, const struct br_topic_entry *entry)
{
    int64_t stay = t->keep_time < TOPIC_STAY_MIN ? t->keep_time : TOPIC_STAY_MIN, step = 250 * BR_TOPIC_MS;
    bool is_own = entry->feed != NULL && entry->feed->is_own;
    int64_t since = is_own ? br_topic_latest_birth(t, entry) : br_topic_entry_time(entry);
    return (br_topic_later(since + t->keep_time, entry->arrived + stay) / step + 1) * step;
}

static void append_entry(struct br_topic *t, struct br_topic_entry *entry)
{
    end_pending(t, entry);
    *(struct br_topic_entry **)br_ring_push(&t->log) = entry;
    entry->cursor = t->evicted + t->log.count;
    entry->arrived = br_topic_now(t);
    t->stats.kept_bytes += br_topic_entry_cost(entry->size);
    t->stats.gaps += entry->gap != BRUIT_GAP_NONE;
    t->stats.lost += entry->lost;
    if (entry->feed != NULL) {
        /* Estimates of births vary with the transit time. We keep them ascending within a feed, or a reader could
         * get one message as new and miss the next as older than its subscription. */
        entry->born = entry->feed->logged_born = br_topic_later(entry->born, entry->feed->logged_born);
        entry->followed = entry->feed->followed;
        entry->feed->entries++;
        entry->feed->has_readers = true;
        entry->feed->subject->lost += entry->lost;
    }
    if (t->log.count == 1)
        br_topic_set_timer(t, BR_TOPIC_TIMER_EXPIRE, expiry_of(t, entry));
    while (t->log.count > 1 && t->stats.kept_bytes > t->keep_bytes)
        evict_oldest(t);
    br_topic_emit(t, BRUIT_EVENT_TOPIC);
}

static void count_delivery(struct br_topic *t, struct br_topic_feed *feed, uint32_t size)
{
    int64_t now = br_topic_now(t);
    feed->subject->messages++;
    feed->subject->bytes += size;
    br_topic_meter_add(&feed->meter, now, size);
    if (!feed->is_own) {
        t->stats.received++;
        t->stats.received_bytes += size;
        return;
    }
    t->stats.published++;
    t->stats.published_bytes += size;
    if (t->stats.backlog_bytes == 0)
        t->backlog_moved_at = now;
    t->stats.backlog_bytes += br_topic_entry_cost(size);
}

void br_topic_deliver(struct br_topic *t, struct br_topic_entry *entry)
{
    struct br_topic_feed *feed = entry->feed;
    BR_ASSERT(entry->number == feed->head + 1);
    feed->head++;
    *(struct br_topic_entry **)br_ring_push(&feed->kept) = entry;
    entry->is_untaken = feed->is_own;
    if (entry->gap == BRUIT_GAP_NONE)
        count_delivery(t, feed, entry->size);
    append_entry(t, entry);
    br_topic_spread(t, feed);
}

bool br_topic_log_gap(struct br_topic *t, struct br_topic_feed *feed, enum bruit_gap gap, uint64_t lost, int64_t born)
{
    BR_ASSERT(gap != BRUIT_GAP_NONE);
    BR_ASSERT((feed == NULL) == (lost == 0));
    struct br_topic_entry *entry = br_topic_entry_new(t, feed, 0);
    if (entry == NULL)
        return false;
    entry->gap = (uint8_t)gap;
    entry->lost = lost;
    entry->born = born;
    append_entry(t, entry);
    return true;
}

void br_topic_log_expire(struct br_topic *t)
{
    const struct br_topic_entry *oldest;
    while ((oldest = br_topic_entry_at(&t->log, 0)) != NULL && expiry_of(t, oldest) <= br_topic_now(t))
        evict_oldest(t);
    if (oldest != NULL)
        br_topic_set_timer(t, BR_TOPIC_TIMER_EXPIRE, expiry_of(t, oldest));
    else if (t->pending == 0)
        br_ring_trim(&t->log, 0);
}

static void postpone(int64_t *time, bruit_time gap, int64_t now)
{
    *time = br_topic_earlier(*time + (int64_t)gap, now);
}

/*
 * We cannot tell a pause of this process from a jump of our clock. After a jump, other members would take our
 * messages for older than their own start, and skip them without a gap. So the ages that decide this omit the
 * pause, and a have says how much of its age were pauses.
 *
 * Messages that have expired in the pause are removed first, so that none is delivered long after its time; only
 * their gap counts as recent. The rest of our own messages stay longer by the pause, because we may have the only
 * copy. The pause does not count as the silence of a neighbour either, because we could not have heard it.
 */
void br_topic_on_stall(void *self, bruit_time gap)
{
    struct br_topic *t = self;
    int64_t now = br_topic_now(t);
    br_topic_log_expire(t);
    t->stalled += (int64_t)gap;
    for (uint32_t i = 0; i < t->feeds.count; i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        postpone(&feed->lost_born, gap, now);
        postpone(&feed->latest_born, gap, now);
        postpone(&feed->progress_at, gap, now);
        postpone(&feed->last.heard_at, gap, now);
        postpone(&feed->last.quiet_since, gap, now);
        for (uint8_t peer = 0; peer < t->peer_end; peer++)
            postpone(&feed->edges[peer].lost_born, gap, now);
    }
    for (size_t i = 0; i < BR_TOPIC_WARNINGS_MAX; i++)
        postpone(&t->warnings[i].heard_at, gap, now);
}

int64_t br_topic_latest_birth(const struct br_topic *t, const struct br_topic_entry *entry)
{
    BR_ASSERT(entry->stalled <= t->stalled);
    return br_topic_earlier(entry->born + (t->stalled - entry->stalled), br_topic_now(t));
}

void br_topic_log_fini(struct br_topic *t)
{
    t->events_armed = 0;
    while (t->log.count > 0)
        evict_oldest(t);
    br_ring_fini(&t->log);
}
