/*
 * The table of feeds, with their topics and publishers. A feed is the stream of one publisher on one topic.
 *
 * Up to feeds_max feeds are *admitted*: we take their messages. The table also lists feeds that have ended, are idle
 * or were refused, because their heads prevent duplicates and tell neighbours exactly what they have missed. A feed is
 * *forgotten* after an hour of silence, or sooner if the table is full. The time of its last message then moves the
 * *horizon*, behind which we take no message, as it might be a duplicate.
 *
 * A pause of this process does not count towards that hour, because the others may still lack the feed's last
 * message, or its gap. Nor does an hour of silence prove that a feed has ended: we may have been in a partition.
 * So such a feed leaves a *bookmark*, and goes on from there if it comes back.
 *
 * When room is short, the publisher with the most feeds bears it: its feeds give way to those of others, and are the
 * first to be refused and forgotten. So a program that makes a topic for each request harms only its own topics.
 */
#include "base/check.h"
#include "base/text.h"
#include "module/topic/parts.h"

#include <bruit/trace.h>

#define FEED_IDLE_MAX (3600 * BR_TOPIC_SECOND)
#define FEED_FORGET_INTERVAL (60 * BR_TOPIC_SECOND)
#define FEED_BOOKMARKS_MAX 1024 /* 32 kB, which each new feed searches */
/*
 * After a search for room has failed, we wait so long before the next. Each walks the whole table, and every
 * refused message would start one.
 */
#define FEED_SWEEP_PAUSE (100 * BR_TOPIC_MS)
#define FEED_TRACE_PAUSE (10 * BR_TOPIC_SECOND)

/*
 * Places in the table. A publisher with many feeds refuses its own new ones this far below the limit, because a
 * refusal by other members would be a gap for all readers. Publishers with few feeds may exceed the limit by twice
 * as much.
 */
#define FEED_TABLE_MARGIN 512

static uint32_t feed_table_max(const struct br_topic *t)
{
    return 2 * t->stats.feeds_max + 2 * FEED_TABLE_MARGIN;
}

const struct br_topic_publisher *br_topic_busiest(const struct br_topic *t, bool by_admitted)
{
    const struct br_topic_publisher *busiest = NULL;
    for (uint32_t i = 0; i < t->publishers.count; i++) {
        const struct br_topic_publisher *publisher = (const struct br_topic_publisher *)t->publishers.items[i];
        if (busiest == NULL ||
            (by_admitted ? publisher->admitted > busiest->admitted : publisher->feeds > busiest->feeds))
            busiest = publisher;
    }
    return busiest;
}

struct br_topic_feed *br_topic_feed_find(const struct br_topic *t, uint64_t id)
{
    uint8_t key[8];
    br_store_u64(key, id);
    return br_set_find(&t->feeds, br_bytes(key, sizeof key));
}

void br_topic_feed_touch(struct br_topic_feed *feed, int64_t born)
{
    struct br_topic_publisher *publisher = feed->publisher;
    feed->born = br_topic_later(feed->born, born);
    feed->latest_born = br_topic_later(feed->latest_born, born);
    if (born >= publisher->born) {
        publisher->born = born;
        publisher->life = feed->life;
    }
}

bool br_topic_feed_is_ended(const struct br_topic *t, const struct br_topic_feed *feed)
{
    if (feed->is_own)
        return false;
    bruit_node publisher = bruit_member_find(bruit_host_engine(t->host), feed->publisher->item.key);
    return feed->life != feed->publisher->life || publisher == 0 || !bruit_host_is_staying(t->host, publisher);
}

/* ---- forgetting ---- */

/* The place for another bookmark, at the cost of the oldest; NULL without memory. */
static struct br_topic_bookmark *push_bookmark(struct br_topic *t)
{
    if (t->bookmarks == NULL) {
        if ((t->bookmarks = br_alloc_array(&t->alloc, 1, sizeof *t->bookmarks)) == NULL)
            return NULL;
        br_ring_init(t->bookmarks, &t->alloc, sizeof(struct br_topic_bookmark), FEED_BOOKMARKS_MAX);
    }
    if (br_ring_is_full(t->bookmarks))
        br_ring_pop(t->bookmarks);
    return br_ring_push(t->bookmarks);
}

static void leave_bookmark(struct br_topic *t, const struct br_topic_feed *feed)
{
    BR_ASSERT(feed->kept.count == 0);
    struct br_topic_bookmark *bookmark = feed->head > 0 ? push_bookmark(t) : NULL;
    if (bookmark != NULL) /* without memory for one, the feed begins at its first message again */
        *bookmark = (struct br_topic_bookmark){.id = feed->id,
                                               .head = feed->head,
                                               .lost_born = feed->lost_born,
                                               .has_readers = feed->has_readers,
                                               .ends_in_gap = feed->skipped == feed->head,
                                               .skipped_as_refused = feed->skipped_as_refused};
}

/* Restores more than the head. Our announcements also say when and why the messages before it were lost, and
 * neighbours decide by that which gap to report. */
static void resume_at_bookmark(struct br_topic *t, struct br_topic_feed *feed)
{
    BR_ASSERT(feed->head == 0);
    for (uint32_t i = 0; t->bookmarks != NULL && i < t->bookmarks->count; i++) {
        struct br_topic_bookmark *bookmark = br_ring_at(t->bookmarks, i);
        if (bookmark->id != feed->id || bookmark->head == 0)
            continue;
        feed->head = bookmark->head;
        feed->lost_born = bookmark->lost_born;
        feed->has_readers = bookmark->has_readers;
        feed->skipped = bookmark->ends_in_gap ? bookmark->head : 0;
        feed->skipped_as_refused = bookmark->skipped_as_refused;
        bookmark->head = 0;
        return;
    }
}

static bool is_feed_at_rest(const struct br_topic_feed *feed)
{
    return feed->partial == NULL && feed->waiting.count == 0 && feed->goal == 0 && feed->newest <= feed->head;
}

/* Publishers with at most `spared` feeds keep them. */
static void forget_idle_feeds(struct br_topic *t, int64_t idle, uint32_t spared)
{
    for (uint32_t i = t->feeds.count; i > 0; i--) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i - 1);
        int64_t born = br_topic_later(feed->born, feed->lost_born); /* `lost_born` omits our stalls */
        if (feed->entries > 0 || !is_feed_at_rest(feed) || br_topic_now(t) - born < idle ||
            feed->publisher->feeds <= spared)
            continue;
        br_topic_note_forgotten(t, feed->id, feed->head, born);
        if (br_topic_now(t) - born >= FEED_IDLE_MAX)
            leave_bookmark(t, feed);
        br_topic_feed_free(t, feed);
    }
}

void br_topic_feeds_forget(struct br_topic *t)
{
    forget_idle_feeds(t, FEED_IDLE_MAX, 0);
    if (t->feeds.count > 0)
        br_topic_set_timer(t, BR_TOPIC_TIMER_FORGET, br_topic_now(t) + FEED_FORGET_INTERVAL);
    else
        br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, 0);
}

/* ---- admitting ---- */

static void retire_feed(struct br_topic *t, struct br_topic_feed *feed)
{
    BR_ASSERT(feed->is_admitted);
    feed->is_admitted = false;
    feed->publisher->admitted--;
    t->stats.feeds_in_use--;
}

/* Makes room for `publisher` by retiring the quietest feed of the busiest publisher, if that still has at least as
 * many afterwards. */
static void displace_feed(struct br_topic *t, const struct br_topic_publisher *publisher)
{
    const struct br_topic_publisher *busiest = br_topic_busiest(t, true);
    struct br_topic_feed *quietest = NULL;
    if (busiest->admitted < publisher->admitted + 2)
        return;
    for (uint32_t i = 0; i < t->feeds.count; i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        if (feed->publisher == busiest && feed->is_admitted && (quietest == NULL || feed->born < quietest->born))
            quietest = feed;
    }
    BR_ASSERT(quietest != NULL);
    retire_feed(t, quietest);
}

static void retire_feeds(struct br_topic *t, bool only_ended)
{
    for (uint32_t i = 0; i < t->feeds.count; i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        if (!feed->is_admitted)
            continue;
        if (only_ended ? br_topic_feed_is_ended(t, feed) : feed->kept.count == 0 && is_feed_at_rest(feed))
            retire_feed(t, feed);
    }
}

static bool has_feed_room(const struct br_topic *t)
{
    return t->stats.feeds_in_use < t->stats.feeds_max;
}

/* May we search the table for room? After a failed search, only when FEED_SWEEP_PAUSE is over, or for a new feed
 * in a small table. */
static bool may_sweep(const struct br_topic *t, bool is_new)
{
    return br_topic_now(t) >= t->swept_at + FEED_SWEEP_PAUSE || (is_new && t->feeds.count <= 256);
}

bool br_topic_feed_admit(struct br_topic *t, struct br_topic_feed *feed)
{
    if (feed->is_admitted)
        return true;
    if (!has_feed_room(t) && may_sweep(t, !feed->is_refused)) {
        retire_feeds(t, true);
        if (!has_feed_room(t))
            retire_feeds(t, false);
        if (!has_feed_room(t))
            t->swept_at = br_topic_now(t);
    }
    if (!has_feed_room(t))
        displace_feed(t, feed->publisher);
    bool was_refused = feed->is_refused;
    feed->is_admitted = has_feed_room(t);
    feed->is_refused = !feed->is_admitted;
    t->stats.feeds_in_use += feed->is_admitted;
    feed->publisher->admitted += feed->is_admitted;
    if (feed->is_refused && !was_refused)
        br_topic_note_refusal(t, feed->subject->item.key, feed->publisher->item.key);
    return feed->is_admitted;
}

void br_topic_note_refusal(struct br_topic *t, struct bruit_bytes topic, struct bruit_bytes publisher)
{
    char line[512];
    struct br_text text;
    t->refused_at = br_topic_now(t);
    if (t->stats.feeds_refused++ > 0 && br_topic_now(t) < t->refusal_traced_at + FEED_TRACE_PAUSE)
        return;
    t->refusal_traced_at = br_topic_now(t);
    br_text_init(&text, line, sizeof line);
    br_text_string(&text, "No room for another feed: feeds_max is ");
    br_text_u64(&text, t->stats.feeds_max);
    br_text_string(&text, ". Raise it, or use fewer topics. Refused: topic ");
    br_text_escaped(&text, topic);
    br_text_string(&text, " of ");
    br_text_escaped(&text, publisher);
    (void)br_text_end(&text); /* long names are cut */
    bruit_host_trace(t->host, BRUIT_TRACE_WARN, line);
}

/* ---- making and freeing ---- */

static struct br_topic_subject *obtain_subject(struct br_topic *t, struct bruit_bytes name)
{
    struct br_topic_subject *subject = br_set_find(&t->subjects, name);
    if (subject == NULL && (subject = br_set_add(&t->subjects, name, sizeof *subject)) != NULL) {
        br_list_init(&subject->feeds);
        subject->is_checked = br_topic_is_checked(t, name);
    }
    return subject;
}

static struct br_topic_publisher *obtain_publisher(struct br_topic *t, struct bruit_bytes name)
{
    struct br_topic_publisher *publisher = br_set_find(&t->publishers, name);
    if (publisher == NULL && (publisher = br_set_add(&t->publishers, name, sizeof *publisher)) != NULL)
        publisher->born = INT64_MIN;
    return publisher;
}

static void free_unused_names(struct br_topic *t, struct br_topic_subject *subject,
                              struct br_topic_publisher *publisher)
{
    if (subject != NULL && br_list_is_empty(&subject->feeds))
        br_set_remove(&t->subjects, &subject->item, sizeof *subject);
    if (publisher != NULL && publisher->feeds == 0)
        br_set_remove(&t->publishers, &publisher->item, sizeof *publisher);
}

static void init_feed(struct br_topic *t, struct br_topic_feed *feed, int64_t born)
{
    feed->born = feed->latest_born = feed->newest_born = born;
    feed->logged_born = feed->followed = INT64_MIN;
    feed->lost_born = feed->bulk_at = feed->hope_at = -BR_TOPIC_AGE_MAX;
    feed->parent = BR_TOPIC_NO_PARENT;
    br_ring_init(&feed->kept, &t->alloc, sizeof(struct br_topic_entry *), UINT32_MAX / 2);
    br_ring_init(&feed->waiting, &t->alloc, sizeof(struct br_topic_entry *), UINT32_MAX / 2);
    br_list_init(&feed->in_changed);
    br_list_init(&feed->in_watched);
    for (size_t i = 0; i < BR_TOPIC_PEERS_MAX; i++)
        br_list_init(&feed->edges[i].turn);
    br_list_push_back(&feed->subject->feeds, &feed->in_subject);
    feed->publisher->feeds++;
    br_topic_feed_touch(feed, born);
}

/* May the table list another feed of this publisher? It forgets idle feeds if that helps. */
static bool make_table_room(struct br_topic *t, const struct br_topic_frame *names)
{
    int64_t now = br_topic_now(t);
    uint32_t limit = feed_table_max(t);
    if (t->feeds.count < limit - FEED_TABLE_MARGIN)
        return true;
    const struct br_topic_publisher *publisher = br_set_find(&t->publishers, names->publisher);
    uint32_t modest = br_topic_busiest(t, false)->feeds / 2;
    bool is_busy = publisher != NULL && publisher->feeds > modest;
    if (!is_busy)
        limit += 2 * FEED_TABLE_MARGIN;
    else if (names->life == t->life)
        limit -= FEED_TABLE_MARGIN;
    if (t->feeds.count >= limit && may_sweep(t, true)) {
        /* Forgetting a feed moves the horizon. We add twice the slack, or we might refuse messages that neighbours
         * still keep. */
        int64_t idle = t->keep_time + 2 * br_topic_slack(t, now - t->keep_time);
        forget_idle_feeds(t, idle, modest);
        if (t->feeds.count >= limit && (!is_busy || modest < FEED_TABLE_MARGIN / 2))
            forget_idle_feeds(t, idle, 0);
        if (t->feeds.count >= limit)
            t->swept_at = now;
    }
    return t->feeds.count < limit;
}

int br_topic_feed_new(struct br_topic *t, const struct br_topic_frame *names, int64_t born, struct br_topic_feed **out)
{
    BR_ASSERT_SLOW(br_topic_feed_find(t, names->feed) == NULL);
    int64_t now = br_topic_now(t);
    uint8_t key[8];
    if (!make_table_room(t, names)) {
        br_topic_note_refusal(t, names->topic, names->publisher);
        return BRUIT_EBUSY;
    }
    br_store_u64(key, names->feed);
    struct br_topic_subject *subject = obtain_subject(t, names->topic);
    struct br_topic_publisher *publisher = obtain_publisher(t, names->publisher);
    struct br_topic_feed *feed = NULL;
    if (subject != NULL && publisher != NULL)
        feed = br_set_add(&t->feeds, br_bytes(key, sizeof key), sizeof *feed);
    if (feed == NULL) {
        free_unused_names(t, subject, publisher);
        return BRUIT_ENOMEM;
    }
    feed->id = names->feed;
    feed->life = names->life;
    feed->subject = subject;
    feed->publisher = publisher;
    init_feed(t, feed, born);
    resume_at_bookmark(t, feed);
    br_topic_set_timer(t, BR_TOPIC_TIMER_FORGET, now + FEED_FORGET_INTERVAL);
    if (t->feeds.count == 1)
        br_topic_choose_neighbours(t);
    *out = feed;
    return 0;
}

void br_topic_feed_free(struct br_topic *t, struct br_topic_feed *feed)
{
    struct br_topic_subject *subject = feed->subject;
    struct br_topic_publisher *publisher = feed->publisher;
    BR_ASSERT(feed->entries == 0);
    br_topic_drop_pending(t, feed);
    br_ring_fini(&feed->kept);
    br_ring_fini(&feed->waiting);
    br_list_remove(&feed->in_changed);
    br_list_remove(&feed->in_watched);
    br_list_remove(&feed->in_subject);
    for (size_t i = 0; i < BR_TOPIC_PEERS_MAX; i++)
        br_list_remove(&feed->edges[i].turn);
    if (subject->own == feed)
        subject->own = NULL;
    if (feed->evicted > t->evicted_blind)
        t->evicted_blind = feed->evicted;
    if (feed->is_admitted)
        retire_feed(t, feed);
    publisher->feeds--;
    br_set_remove(&t->feeds, &feed->item, sizeof *feed);
    free_unused_names(t, subject, publisher);
}
