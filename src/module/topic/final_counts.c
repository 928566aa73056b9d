/*
 * A member that shuts down tells its neighbours how many messages each feed has, so that they can report a gap for
 * those that never arrive. These are its final *counts* (docs/spec/wire/topics.md#graceful-shutdown).
 *
 * On a link they wait behind the data, and a second signal may end the process before that is through. So they also go
 * ahead as datagrams, which hold the same haves. Nobody confirms these, so there are several *passes*. Each tells one
 * neighbour after the other, because one that has all counts passes the gaps on to the rest.
 *
 * If the first burst cannot hold the counts, a *warning* goes ahead of them: a have of the feed 0. A neighbour for
 * which it still stands when the sender is gone reports a gap without a count.
 */
#include "base/check.h"
#include "base/plain.h"
#include "module/topic/parts.h"

/*
 * We send so many datagrams at once, and then one with each call, so that a thin uplink does not drop them. That is
 * 1 Mbit/s for up to a second.
 */
#define COUNTS_BURST 16
#define COUNTS_DATAGRAMS_MAX 128
/* The pause before the second pass. It doubles, so that one full queue does not drop all copies. */
#define COUNTS_PAUSE (20 * BR_TOPIC_MS)
#define COUNTS_PASSES 6

_Static_assert(BR_TOPIC_PEERS_MAX <= 32, "br_topic_feed.counted has one bit for each peer");

/*
 * Can this neighbour read counts? A hello shows that. If none has come, it is enough that it runs bruit: a member
 * without this module drops them. We do not risk that in a plain memberlist cluster, where its program would get
 * them as a user message.
 */
static bool takes_counts(const struct br_topic *t, const struct br_topic_peer *peer)
{
    if (peer->node == 0 || peer->is_stopping)
        return false;
    return peer->was_heard || (!br_topic_is_open(peer) && !br_is_plain_cluster(bruit_host_config(t->host)) &&
                               bruit_member_has_trait(bruit_host_engine(t->host), peer->node, BRUIT_TRAIT_MORE_TRAITS));
}

/*
 * With `stands`: must the neighbour hear how far the feed goes? Without: must we withdraw an earlier count,
 * because the feed is flushed? If a neighbour has stopped lately, we also send the counts of publishers that seem
 * to run: the member of that name may be a new process that knows nothing of the feed.
 */
static bool is_count_due(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer, bool stands)
{
    if (!stands)
        return feed->owed == 0 && feed->counted >> peer & 1;
    return br_topic_has_only_heard(t, feed) ||
           (br_topic_may_lack_heir(t, feed) &&
            (br_topic_is_last_holder(t, feed) || t->stop.began_at < t->relied_until));
}

void br_topic_write_counts_head(const struct br_topic *t, struct br_writer *w)
{
    const struct bruit_engine *engine = bruit_host_engine(t->host);
    struct bruit_bytes name = bruit_member_name(engine, bruit_member_self(engine));
    br_write_u8(w, BR_TOPIC_COUNTS);
    br_write_short(w, name);
}

void br_topic_write_count_frame(struct br_writer *w, const struct br_topic_frame *frame)
{
    uint8_t buffer[BR_TOPIC_COUNT_SIZE_MAX];
    struct br_writer count;
    br_writer_init(&count, buffer, sizeof buffer);
    br_topic_frame_encode(&count, frame);
    br_write_u16(w, (uint16_t)br_writer_size(&count));
    br_write_bytes(w, br_writer_bytes(&count));
}

/* We set `is_last` only for messages that we hold, not for those that we have only heard of. */
bool br_topic_write_count(const struct br_topic *t, struct br_writer *w, const struct br_topic_feed *feed, bool stands)
{
    bool is_hearsay = t->stop.is_on && br_topic_has_only_heard(t, feed);
    bool is_last = stands && !is_hearsay && br_topic_is_last_holder(t, feed);
    struct br_topic_have have = {.offer = br_topic_position(is_hearsay ? feed->newest : feed->head, 0),
                                 .is_last = is_last};
    br_topic_date_have(t, feed, &have);
    br_topic_write_count_frame(w, &(struct br_topic_frame){.type = BR_TOPIC_HAVE,
                                                           .feed = feed->id,
                                                           .has_names = stands,
                                                           .life = feed->life,
                                                           .publisher = feed->publisher->item.key,
                                                           .topic = feed->subject->item.key,
                                                           .have = have});
    return is_last;
}

bool br_topic_counts_fit(const struct br_topic *t, const struct br_writer *w)
{
    return br_writer_size(w) <= bruit_host_message_room(t->host) && br_writer_size(w) <= BR_TOPIC_COUNTS_SIZE_MAX;
}

/* Sends one datagram with the due counts from the feed *next on, and moves that on. Returns false if none is due. */
static bool send_counts(struct br_topic *t, uint8_t peer, uint32_t *next, bool stands)
{
    BR_ASSERT(peer < t->peer_end);
    const struct bruit_engine *engine = bruit_host_engine(t->host);
    uint8_t buffer[BR_TOPIC_COUNTS_BUFFER_SIZE];
    struct bruit_member member;
    struct br_writer w;
    if (!takes_counts(t, &t->peers[peer]) || bruit_member_get(engine, t->peers[peer].node, &member) != 0)
        return false;
    br_writer_init(&w, buffer, sizeof buffer);
    br_topic_write_counts_head(t, &w);
    size_t head = br_writer_size(&w), size = head;
    for (; *next < t->feeds.count; ++*next) {
        struct br_topic_feed *feed = br_topic_feed_at(t, *next);
        if (!is_count_due(t, feed, peer, stands))
            continue;
        bool is_last = br_topic_write_count(t, &w, feed, stands);
        if (size > head && !br_topic_counts_fit(t, &w))
            break;
        size = br_writer_size(&w);
        feed->counted = (feed->counted & ~(UINT32_C(1) << peer)) | (uint32_t)is_last << peer;
    }
    BR_ASSERT(!w.failed);
    if (size > head) /* if this send fails, the later passes and the link bring the counts */
        (void)bruit_host_send(t->host, &member.addr, br_bytes(buffer, size));
    return size > head;
}

/* A change is also sent on the link. If all datagrams that withdraw a warning were lost, every reader would get a
 * false gap. */
static void send_warning(struct br_topic *t, const struct br_topic_peer *peer, bool stands, bool is_new)
{
    const struct br_topic_frame frame = {.type = BR_TOPIC_HAVE, .have = {.is_last = stands}};
    uint8_t buffer[2 * BR_TOPIC_COUNT_SIZE_MAX];
    struct bruit_member member;
    struct br_writer w;
    if (!takes_counts(t, peer) || bruit_member_get(bruit_host_engine(t->host), peer->node, &member) != 0)
        return;
    br_writer_init(&w, buffer, sizeof buffer);
    br_topic_write_counts_head(t, &w);
    br_topic_write_count_frame(&w, &frame);
    BR_ASSERT(!w.failed);
    (void)bruit_host_send(t->host, &member.addr, br_writer_bytes(&w)); /* if this is lost, we repeat it */
    if (is_new && br_topic_is_open(peer))
        (void)br_topic_send(t, peer->node, &frame); /* if the link is full, only the datagrams tell the peer */
}

/* How many datagrams the due counts fill for one neighbour, up to one more than the burst. */
static uint32_t count_datagrams(const struct br_topic *t)
{
    uint8_t buffer[BR_TOPIC_COUNTS_BUFFER_SIZE];
    uint32_t datagrams = 0;
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_topic_write_counts_head(t, &w);
    size_t head = br_writer_size(&w);
    for (uint32_t i = 0; i < t->feeds.count && datagrams <= COUNTS_BURST; i++) {
        const struct br_topic_feed *feed = br_topic_feed_at(t, i);
        if (!is_count_due(t, feed, 0, true))
            continue;
        (void)br_topic_write_count(t, &w, feed, true);
        if (datagrams > 0 && br_topic_counts_fit(t, &w))
            continue;
        datagrams++;
        br_writer_rewind(&w, head);
        (void)br_topic_write_count(t, &w, feed, true);
    }
    return datagrams;
}

/* The warning stands until no count is due. We send it in the calls 1, 2, 4, 8 and so on after each change. */
static void review_warning(struct br_topic *t)
{
    struct br_topic_counts *counts = &t->stop.counts;
    bool stands = count_datagrams(t) > (counts->warns ? 0 : COUNTS_BURST), is_new = stands != counts->warns;
    counts->warns = stands;
    counts->warned_looks = is_new ? 1 : counts->warned_looks + (counts->warned_looks > 0);
    if (counts->warned_looks == 0 || (counts->warned_looks & (counts->warned_looks - 1)) != 0)
        return;
    for (uint8_t peer = 0; peer < t->peer_end; peer++)
        send_warning(t, &t->peers[peer], stands, is_new);
}

void br_topic_send_counts(struct br_topic *t)
{
    BR_ASSERT(t->stop.is_on);
    struct br_topic_counts *counts = &t->stop.counts;
    review_warning(t);
    for (uint8_t peer = 0; peer < t->peer_end; peer++)
        for (uint32_t next = 0; send_counts(t, peer, &next, false);)
            continue;
    if (counts->passes == COUNTS_PASSES || counts->sent == COUNTS_DATAGRAMS_MAX || br_topic_now(t) < counts->due)
        return;
    while (counts->peer < t->peer_end) {
        if (!send_counts(t, counts->peer, &counts->feed, true)) {
            counts->peer++;
            counts->feed = 0;
        } else if (++counts->sent >= COUNTS_BURST) {
            return;
        }
    }
    counts->peer = 0;
    counts->due = br_topic_now(t) + (COUNTS_PAUSE << counts->passes++);
}

void br_topic_take_counts(void *self, struct bruit_bytes message, struct bruit_bytes body,
                          const struct bruit_addr *from)
{
    struct br_topic *t = self;
    const struct bruit_engine *engine = bruit_host_engine(t->host);
    struct br_topic_frame frame;
    struct br_reader r;
    (void)message, (void)from;
    br_reader_init(&r, body);
    bruit_node sender = bruit_member_find(engine, br_read_short(&r));
    bool is_from_other = sender != 0 && sender != bruit_member_self(engine);
    struct br_topic_frame digest = {.type = BR_TOPIC_OTHER};
    while (!r.failed && br_reader_left(&r) > 0) {
        if (!br_topic_frame_decode(&frame, br_read_bytes(&r, br_read_u16(&r))))
            br_reader_fail(&r);
        else if (frame.type == BR_TOPIC_DIGEST)
            digest = frame;
        else if (frame.type == BR_TOPIC_HAVE && is_from_other)
            br_topic_receive_count(t, sender, &frame, digest.type == BR_TOPIC_DIGEST);
    }
    if (digest.type == BR_TOPIC_DIGEST && is_from_other) /* after the haves, because a visit needs a feed */
        br_topic_take_digest(t, sender, &digest);
    if (r.failed)
        bruit_host_drop(t->host, BRUIT_DROP_MALFORMED);
    br_topic_flush(t);
}
