/*
 * Anti-entropy behind the rings, for networks that are no full mesh
 * (docs/internals/decisions/0153-topics-behind-a-hub.md).
 *
 * A member sends a *digest* of its feeds in a datagram: each second to its uplink, and during an alarm (rings.c) to all
 * members in turn. If the digests differ, both sides send haves. These only say who is ahead. The messages come in an
 * ordinary session, a *visit*, so order, validation and gaps work as they do between neighbours.
 *
 * A member visits its uplink after any difference, in either direction, because a hub cannot dial all its sites. It
 * visits another member only if it still lacks a second later what that member has announced: a message that is on its
 * way through the rings would otherwise open a session across zones for nothing. A datagram does not prove that a link
 * can open, so from then on it tries each member that answers with another digest.
 */
#include "base/check.h"
#include "base/plain.h"
#include "base/rng.h"
#include "module/topic/parts.h"

#define COMPARE_INTERVAL BR_TOPIC_SECOND
/* During an alarm we ask all members within so many intervals, unless that takes more than the limit in each. */
#define COMPARE_ROUND 16
#define COMPARE_ASKS_MAX 4 /* each may cost a dial that hangs */

/* In a plain memberlist cluster, a member without this module would hand the datagram to its program. */
static bool compares_with(const struct br_topic *t, bruit_node node)
{
    const struct br_topic_peer *peer = br_topic_peer_find(t, node);
    return !t->stop.is_on && br_topic_stands_on_rings(t, node) && (peer == NULL || !br_topic_is_open(peer)) &&
           !br_topic_has_heartbeats(t) && !br_is_plain_cluster(bruit_host_config(t->host));
}

static uint64_t sum_of_heads(const struct br_topic *t)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < t->feeds.count; i++)
        if (br_topic_feed_at(t, i)->head > 0)
            sum += br_mix64(br_topic_feed_at(t, i)->id + br_topic_feed_at(t, i)->head);
    return sum;
}

/* One difference is enough, because a visit compares all feeds. The feed with the newest message is the likeliest.
 * The others begin at a random place, so each gets its turn if the datagram cannot hold them all. */
static void write_heads(struct br_topic *t, struct br_writer *w)
{
    uint32_t count = t->feeds.count, newest = 0, first = (uint32_t)bruit_host_random_below(t->host, count);
    for (uint32_t i = 1; i < count; i++)
        if (br_topic_feed_at(t, i)->born > br_topic_feed_at(t, newest)->born)
            newest = i;
    size_t size = br_writer_size(w);
    for (uint32_t i = 0; i <= count && br_topic_counts_fit(t, w); i++) {
        uint32_t place = i == 0 ? newest : (first + i) % count;
        size = br_writer_size(w);
        if (br_topic_feed_at(t, place)->head > 0 && (i == 0 || place != newest))
            (void)br_topic_write_count(t, w, br_topic_feed_at(t, place), true);
    }
    if (!br_topic_counts_fit(t, w))
        br_writer_rewind(w, size);
}

static void send_digest(struct br_topic *t, bruit_node node, enum br_topic_step step, bool with_heads)
{
    uint8_t buffer[BR_TOPIC_COUNTS_BUFFER_SIZE];
    struct bruit_member member;
    struct br_writer w;
    if (!compares_with(t, node) || bruit_member_get(bruit_host_engine(t->host), node, &member) != 0)
        return;
    br_writer_init(&w, buffer, sizeof buffer);
    br_topic_write_counts_head(t, &w);
    struct br_topic_frame frame = {
        .type = BR_TOPIC_DIGEST, .sum = sum_of_heads(t), .step = (uint8_t)step, .hello = br_topic_news(t)};
    br_topic_write_count_frame(&w, &frame);
    if (with_heads && t->feeds.count > 0)
        write_heads(t, &w);
    BR_ASSERT(!w.failed);
    (void)bruit_host_send(t->host, &member.addr, br_writer_bytes(&w)); /* the next comparison repairs a loss */
}

/* The spare of our uplink. If the uplink has none, this is a random member, which we probably do not reach. */
static bruit_node spare_uplink(struct br_topic *t)
{
    bruit_node picked[2];
    return bruit_host_uplink(t->host) != 0 && bruit_host_pick(t->host, picked, 2, NULL) == 2 ? picked[1] : 0;
}

void br_topic_ask_spare(struct br_topic *t)
{
    send_digest(t, spare_uplink(t), BR_TOPIC_ASK, false);
}

void br_topic_take_digest(struct br_topic *t, bruit_node sender, const struct br_topic_frame *digest)
{
    if (t->stop.is_on)
        return;
    bool differs = digest->sum != sum_of_heads(t);
    br_topic_take_news(t, &digest->hello);
    if (digest->step == BR_TOPIC_ASK && (differs || t->has_horizon || t->has_notice))
        send_digest(t, sender, BR_TOPIC_ANSWER, differs);
    else if (digest->step == BR_TOPIC_ANSWER && differs)
        send_digest(t, sender, BR_TOPIC_REPLY, true);
    if (differs && (sender == bruit_host_uplink(t->host) || sender == spare_uplink(t)))
        br_topic_visit(t, sender);
    else if (differs && digest->step == BR_TOPIC_ANSWER)
        br_topic_visit_if_stranded(t, sender);
}

/* Do we lack this message, while no neighbour is ahead or has lately sent a piece? */
static bool is_stranded(const struct br_topic *t, const struct br_topic_feed *feed, uint64_t number)
{
    return feed != NULL && number > br_topic_messages_at(br_topic_got(feed)) && feed->goal == 0 &&
           br_topic_now(t) - feed->progress_at >= COMPARE_INTERVAL;
}

/* A digest lists the newest feed first, which may only be in flight. So we keep the last stranded feed of a datagram,
 * and ignore later datagrams until it is settled. */
void br_topic_note_lead(struct br_topic *t, const struct br_topic_feed *feed, bruit_node sender, uint64_t number)
{
    int64_t now = br_topic_now(t);
    if (!is_stranded(t, feed, number) || (t->lead.node != 0 && t->lead.heard_at != now))
        return;
    t->lead = (struct br_topic_lead){.feed = feed->id, .number = number, .heard_at = now, .node = sender};
    br_topic_set_timer(t, BR_TOPIC_TIMER_COMPARE, now + COMPARE_INTERVAL);
}

void br_topic_visit_if_stranded(struct br_topic *t, bruit_node node)
{
    if (t->lead.node == 0 || br_topic_now(t) - t->lead.heard_at < COMPARE_INTERVAL)
        return;
    if (is_stranded(t, br_topic_feed_find(t, t->lead.feed), t->lead.number))
        br_topic_visit(t, node);
    else
        t->lead.node = 0;
}

/* Each member begins at a random place, or all would ask the same one at once. */
static void ask_members_in_turn(struct br_topic *t)
{
    const struct bruit_engine *engine = bruit_host_engine(t->host);
    if (t->compared == 0)
        (void)bruit_host_pick(t->host, &t->compared, 1, NULL);
    for (size_t i = 0; i <= bruit_member_count(engine) / COMPARE_ROUND && i < COMPARE_ASKS_MAX; i++) {
        bruit_node next = bruit_member_next(engine, t->compared);
        t->compared = next != 0 ? next : bruit_member_next(engine, 0);
        send_digest(t, t->compared, BR_TOPIC_ASK, false);
    }
}

void br_topic_ask_uplink(void *self, bruit_node node)
{
    struct br_topic *t = self;
    (void)node;
    send_digest(t, bruit_host_uplink(t->host), BR_TOPIC_ASK, false);
}

void br_topic_plan_comparison(struct br_topic *t)
{
    if (t->alarm_until != 0 || t->lead.node != 0)
        br_topic_set_timer(t, BR_TOPIC_TIMER_COMPARE, br_topic_now(t) + COMPARE_INTERVAL);
}

void br_topic_compare(struct br_topic *t)
{
    br_topic_visit_if_stranded(t, t->lead.node);
    if (t->alarm_until != 0)
        ask_members_in_turn(t);
    br_topic_plan_comparison(t);
}
