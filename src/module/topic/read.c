/*
 * Readers of the log. The engine keeps nothing about a reader: it is a cursor, a name, and the time at which it
 * subscribed. Messages can arrive long after they were published, at a start or after a partition, so the place in
 * the log does not tell what is new to a reader. Their time of birth does.
 *
 * A reader that has had one entry of a feed gets all later ones. Births never fall within a feed, which settles that
 * for new messages. For a reader that began with the newest old one, the feed remembers when it subscribed.
 *
 * A bare cursor has no room for a time. So all bare cursors of an engine share the time of
 * the first one, until one of them asks for a replay.
 */
#include "base/check.h"
#include "module/topic/parts.h"

#define READ_FLAGS (BRUIT_TOPIC_EXACT | BRUIT_TOPIC_REPLAY | BRUIT_TOPIC_NEWEST)
/* An age is summed up by the members that pass the message on. Their clocks may run faster than ours by one part
 * in this many. */
#define READ_DRIFT 256
/* A bare cursor also gets messages that were born this long before it. Its programs publish at one member,
 * subscribe at another right afterwards, and expect the message. */
#define READ_BARE_LEAD (250 * BR_TOPIC_MS)

void br_topic_describe(const struct br_topic *t, const struct br_topic_entry *entry, struct bruit_topic_message *out)
{
    BR_ASSERT(entry != NULL);
    *out = (struct bruit_topic_message){.cursor = entry->cursor,
                                        .number = entry->number,
                                        .lost = entry->lost,
                                        .age = (bruit_time)(br_topic_now(t) - br_topic_entry_time(entry)),
                                        .gap = (enum bruit_gap)entry->gap};
    if (entry->gap == BRUIT_GAP_NONE)
        out->payload = br_bytes(entry->data, entry->size);
    if (entry->feed != NULL) {
        out->topic = entry->feed->subject->item.key;
        out->publisher = entry->feed->publisher->item.key;
        out->feed = entry->feed->id;
    }
}

static bool is_selected(const struct br_topic_feed *feed, struct bruit_bytes name, uint32_t flags)
{
    struct bruit_bytes topic = feed->subject->item.key;
    return (!(flags & BRUIT_TOPIC_EXACT) || topic.size == name.size) && br_bytes_has_prefix(topic, name);
}

/* The reader of a quiet topic has missed nothing if only other topics have pushed its cursor out of the log. */
static bool has_overrun(const struct br_topic *t, uint64_t cursor, struct bruit_bytes name, uint32_t flags)
{
    if (cursor == 0)
        return false;
    if (cursor < t->origin || cursor > t->evicted + t->log.count || cursor < t->evicted_blind)
        return true;
    for (uint32_t i = 0; i < t->feeds.count; i++) {
        const struct br_topic_feed *feed = br_topic_feed_at(t, i);
        if (feed->evicted > cursor && is_selected(feed, name, flags))
            return true;
    }
    return false;
}

/*
 * Moves a cursor that lies outside the log to its beginning. Returns whether `out` has a gap for that. The cursor
 * 0 asks for whatever is kept, so it gets a gap only if entries behind `subscribed` were evicted.
 */
static bool catch_up_cursor(struct br_topic *t, uint64_t *cursor, uint64_t subscribed, struct bruit_bytes name,
                            uint32_t flags, struct bruit_topic_message *out)
{
    br_topic_arm(t, BRUIT_EVENT_TOPIC);
    if (*cursor >= t->evicted && *cursor <= t->evicted + t->log.count)
        return false;
    bool has_missed = has_overrun(t, *cursor != 0 ? *cursor : subscribed, name, flags);
    *cursor = t->evicted;
    if (has_missed) {
        t->stats.overruns++;
        *out = (struct bruit_topic_message){.cursor = *cursor, .gap = BRUIT_GAP_OVERRUN};
    }
    return has_missed;
}

static const struct br_topic_entry *next_selected(const struct br_topic *t, uint64_t *cursor, struct bruit_bytes name,
                                                  uint32_t flags)
{
    const struct br_topic_entry *entry;
    BR_ASSERT(*cursor >= t->evicted);
    BR_ASSERT(*cursor <= t->evicted + t->log.count);
    while ((entry = br_topic_entry_at(&t->log, (uint32_t)(*cursor - t->evicted))) != NULL) {
        ++*cursor;
        if (entry->feed == NULL || is_selected(entry->feed, name, flags))
            break;
    }
    return entry;
}

/* Allows for the drift of clocks, the only error that makes a message seem older. Transit time makes it seem
 * younger. */
static bool is_born_before(const struct br_topic_entry *entry, int64_t since)
{
    return entry->born + br_topic_later(entry->arrived - since, 0) / READ_DRIFT < since;
}

/* ---- bare cursors ---- */

uint64_t bruit_topic_newest(struct bruit_engine *engine)
{
    struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    if (t == NULL)
        return 0;
    br_topic_arm(t, BRUIT_EVENT_TOPIC);
    if (t->bare.first == 0) {
        t->bare.first = t->evicted + t->log.count;
        t->bare.since = br_topic_now(t) - READ_BARE_LEAD;
    }
    return t->evicted + t->log.count;
}

static bool is_before_bare_cursors(const struct br_topic *t, const struct br_topic_entry *entry)
{
    return t->bare.first != 0 && !t->bare.replays && entry->cursor > t->bare.first &&
           is_born_before(entry, t->bare.since);
}

bool bruit_topic_next(struct bruit_engine *engine, uint64_t *cursor, struct bruit_bytes prefix,
                      struct bruit_topic_message *out)
{
    struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    const struct br_topic_entry *entry;
    BR_ASSERT(cursor != NULL);
    if (t == NULL)
        return false;
    t->bare.replays |= *cursor < t->origin || *cursor > t->evicted + t->log.count; /* 0, or of an earlier engine */
    if (catch_up_cursor(t, cursor, 0, prefix, 0, out))
        return true;
    do
        entry = next_selected(t, cursor, prefix, 0);
    while (entry != NULL && is_before_bare_cursors(t, entry));
    if (entry != NULL)
        br_topic_describe(t, entry, out);
    return entry != NULL;
}

/* ---- readers with a beginning ---- */

int bruit_topic_subscribe(struct bruit_engine *engine, struct bruit_topic_reader *reader, struct bruit_bytes name,
                          uint32_t flags, bruit_time now)
{
    struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    BR_ASSERT(reader != NULL);
    if (t == NULL)
        return BRUIT_ENOENT;
    if (name.size > BRUIT_TOPIC_NAME_MAX || (flags & ~READ_FLAGS) != 0 ||
        (flags & BRUIT_TOPIC_EXACT && name.size == 0) || (flags & BRUIT_TOPIC_REPLAY && flags & BRUIT_TOPIC_NEWEST))
        return BRUIT_EINVAL;
    uint64_t newest = t->evicted + t->log.count;
    br_topic_arm(t, BRUIT_EVENT_TOPIC);
    *reader = (struct bruit_topic_reader){.cursor = flags & (BRUIT_TOPIC_REPLAY | BRUIT_TOPIC_NEWEST) ? 0 : newest,
                                          .subscribed = newest,
                                          .since = now,
                                          .flags = flags,
                                          .name_size = (uint8_t)name.size};
    if (name.size > 0)
        memcpy(reader->name, name.data, name.size);
    return 0;
}

static bool is_before_reader(const struct br_topic *t, const struct bruit_topic_reader *reader,
                             const struct br_topic_entry *entry)
{
    return entry->cursor <= reader->subscribed || is_born_before(entry, (int64_t)(reader->since - t->started));
}

static int64_t newest_birth(const struct br_topic_feed *feed)
{
    return feed->is_own ? feed->born : feed->newest_born;
}

/* Does the topic have a later message, here or at a neighbour? */
static bool is_outdated(const struct br_topic_entry *entry)
{
    const struct br_topic_feed *feed = entry->feed;
    BR_ASSERT(feed != NULL);
    uint64_t last = entry->number + (entry->lost > 0 ? entry->lost - 1 : 0);
    if (br_topic_got(feed) > br_topic_position(last, 0) || feed->goal > br_topic_position(last, 0))
        return true;
    BR_LIST_EACH(link, &feed->subject->feeds) {
        if (newest_birth(BR_LIST_OF(link, struct br_topic_feed, in_subject)) > newest_birth(feed))
            return true;
    }
    return false;
}

/* Returns whether the reader gets the entry. If it does so as the newest, it follows the feed from there on. */
static bool offer_to_reader(const struct br_topic *t, const struct bruit_topic_reader *reader,
                            const struct br_topic_entry *entry)
{
    if (reader->flags & BRUIT_TOPIC_REPLAY || !is_before_reader(t, reader, entry))
        return true;
    if (!(reader->flags & BRUIT_TOPIC_NEWEST) || entry->feed == NULL)
        return false;
    int64_t since = (int64_t)(reader->since - t->started);
    if (entry->cursor > reader->subscribed && since <= entry->followed)
        return true;
    if (is_outdated(entry))
        return false;
    entry->feed->followed = br_topic_later(entry->feed->followed, since);
    return true;
}

bool bruit_topic_read(struct bruit_engine *engine, struct bruit_topic_reader *reader, struct bruit_topic_message *out,
                      bruit_time now)
{
    BR_ASSERT(reader != NULL);
    struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    struct bruit_bytes name = br_bytes(reader->name, reader->name_size);
    const struct br_topic_entry *entry;
    if (t == NULL)
        return false;
    if (catch_up_cursor(t, &reader->cursor, reader->subscribed, name, reader->flags, out))
        return true;
    do
        entry = next_selected(t, &reader->cursor, name, reader->flags);
    while (entry != NULL && !offer_to_reader(t, reader, entry));
    if (entry == NULL)
        return false;
    br_topic_describe(t, entry, out);
    if (now > bruit_host_now(t->host))
        out->age += now - bruit_host_now(t->host);
    return true;
}

const char *bruit_gap_text(enum bruit_gap gap)
{
    switch (gap) {
    case BRUIT_GAP_NONE: break;
    case BRUIT_GAP_EXPIRED: return "expired";
    case BRUIT_GAP_REFUSED: return "refused";
    case BRUIT_GAP_IGNORED: return "ignored";
    case BRUIT_GAP_OVERRUN: return "overrun";
    case BRUIT_GAP_UNKNOWN: return "unknown";
    }
    return "";
}
