/*
 * The topics' part of a graceful shutdown (docs/spec/wire/topics.md#graceful-shutdown).
 *
 * A member that stops *owes* every feed of which it keeps messages, also those of others: their publisher may have
 * relied on it. It takes no further message, and says in a hello that it stops. A neighbour that answers that it
 * stays is a receiving peer, an *heir* in identifiers. A feed is flushed, or *handed over*, when an heir has all
 * of it. Neighbours that stop too are stepped over like members without the module, so the rings lead on to
 * somebody who stays.
 *
 * In bruit_flush() we owe only our own feeds, and send no hello. Any neighbour that does not stop is then an heir, but
 * we prefer one that is no worker of our pool, which may be killed with us. That preference fails no flush.
 *
 * stopped_peers.c has the neighbours' side.
 */
#include "base/check.h"
#include "module/topic/parts.h"

/* All children share our bandwidth. After this time we know the fastest child of each feed, and send only to that
 * child. */
#define STOP_TRIAL_TIME (250 * BR_TOPIC_MS)
/* After so long without progress, each feed may have one child more. */
#define STOP_WIDEN_AFTER (1500 * BR_TOPIC_MS)
/* After we have met so many members that stop too, we assume that all do, and look for no further heir. */
#define STOP_ASKED_MAX 256
/* We assume that a message has arrived if its link is still up so long after we sent it. The engine would have
 * replaced a stuck link by then. */
#define STOP_SETTLED (30 * BR_TOPIC_SECOND)

/* ---- who has a feed ---- */

/* The time of sending counts too: an old message may have been sent just now, after a partition or at the end of a
 * long transfer. */
static bool is_feed_settled(const struct br_topic *t, const struct br_topic_feed *feed)
{
    return br_topic_now(t) - br_topic_later(feed->born, feed->sent_at) >= STOP_SETTLED;
}

/* A child does not confirm what we push, so for a settled feed we go by what we have sent. */
static uint64_t messages_at_peer(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer)
{
    BR_ASSERT(peer < t->peer_end);
    const struct br_topic_edge *edge = &feed->edges[peer];
    bool is_settled = edge->mode == BR_TOPIC_PUSH && is_feed_settled(t, feed);
    return edge->has_missed ? 0
                            : br_topic_messages_at(is_settled && edge->from > edge->offer ? edge->from : edge->offer);
}

void br_topic_note_held(const struct br_topic *t, struct br_topic_feed *feed, uint8_t peer)
{
    uint64_t held = messages_at_peer(t, feed, peer);
    if (held > feed->held)
        feed->held = held;
}

static bool has_neighbour_outside_pool(const struct br_topic *t)
{
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (!t->peers[i].is_stopping && bruit_host_is_staying(t->host, t->peers[i].node) &&
            !bruit_host_is_coworker(t->host, t->peers[i].node))
            return true;
    return false;
}

static bool is_heir(const struct br_topic *t, const struct br_topic_peer *peer)
{
    if (!br_topic_is_open(peer) || peer->is_stopping || !bruit_host_is_staying(t->host, peer->node))
        return false;
    if (!t->stop.is_on)
        return !bruit_host_is_coworker(t->host, peer->node) || !has_neighbour_outside_pool(t);
    return peer->says_heir;
}

/* The most messages that one neighbour has which does not stop; with `must_confirm`, it must be an heir. A
 * neighbour with a gap at the end counts only if we no longer keep the messages either. */
static uint64_t messages_at_heirs(const struct br_topic *t, const struct br_topic_feed *feed, bool must_confirm)
{
    uint64_t most = 0;
    for (uint8_t i = 0; i < t->peer_end; i++) {
        const struct br_topic_peer *peer = &t->peers[i];
        uint64_t messages = br_topic_messages_at(feed->edges[i].offer);
        bool counts = must_confirm ? is_heir(t, peer) : br_topic_is_open(peer) && !peer->is_stopping;
        if (counts && messages > most && (!feed->edges[i].has_missed || feed->kept.count == 0))
            most = messages;
    }
    return most;
}

/* ---- the member that stops ---- */

/*
 * We are not the last holder while the publisher runs, because neighbours can fetch from it. But the member of
 * that name may be a new process that knows nothing of the feed. So if we keep no message any more, we make sure
 * ourselves that neighbours learn of the gap.
 */
bool br_topic_is_last_holder(const struct br_topic *t, const struct br_topic_feed *feed)
{
    return t->stop.is_on && feed->owed > 0 &&
           (feed->is_own || feed->kept.count == 0 || br_topic_feed_is_ended(t, feed));
}

bool br_topic_may_lack_heir(const struct br_topic *t, const struct br_topic_feed *feed)
{
    return feed->owed > messages_at_heirs(t, feed, false);
}

/* Messages that we dropped after a rejection do not count: they may be forged, and would cause a false gap. */
bool br_topic_has_only_heard(const struct br_topic *t, const struct br_topic_feed *feed)
{
    return feed->newest > feed->head && feed->dropped <= feed->head && feed->newest > messages_at_heirs(t, feed, false);
}

/*
 * Asks all neighbours to tell us when they have the whole feed, which they do not do unasked. We do not ask while
 * one is known to have it, but that neighbour may still stop or fail. Asking once is enough, because each new
 * session asks anyway.
 */
static void seek_heir(struct br_topic *t, struct br_topic_feed *feed)
{
    if (feed->has_sought_heir || !br_topic_may_lack_heir(t, feed))
        return;
    feed->has_sought_heir = true;
    br_topic_ask_all(t, feed);
}

static void begin_feed_flush(struct br_topic *t, struct br_topic_feed *feed)
{
    for (uint8_t peer = 0; peer < t->peer_end; peer++)
        br_topic_note_held(t, feed, peer);
    feed->owed = 0;
    feed->is_handed_over = feed->has_sought_heir = false;
}

void br_topic_on_flush(void *self)
{
    struct br_topic *t = self;
    for (uint32_t i = 0; i < t->feeds.count; i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        begin_feed_flush(t, feed);
        bool is_unconfirmed = feed->is_own && !is_feed_settled(t, feed) && has_neighbour_outside_pool(t) &&
                              messages_at_heirs(t, feed, true) < feed->head;
        if (is_unconfirmed || (feed->is_own && feed->held < feed->head)) {
            feed->owed = feed->head;
            feed->has_sought_heir = true;
            br_topic_ask_all(t, feed);
        }
    }
}

void br_topic_on_stop(void *self, enum bruit_stop_kind kind)
{
    struct br_topic *t = self;
    BR_ASSERT(!t->stop.is_on);
    (void)kind;
    t->stop = (struct br_topic_stop){.is_on = true, .began_at = br_topic_now(t), .moved_at = br_topic_now(t)};
    br_topic_emit(t, BRUIT_EVENT_TOPIC_WRITABLE); /* a publisher that waits learns of the end */
    for (uint8_t i = 0; i < t->peer_end; i++)
        t->peers[i].owes_hello |= br_topic_is_open(&t->peers[i]);
    for (uint32_t i = 0; i < t->feeds.count; i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        begin_feed_flush(t, feed);
        bool is_recent = feed->kept.count > 0 && (!is_feed_settled(t, feed) || br_topic_now(t) < t->relied_until);
        if (is_recent || (feed->held < feed->head && (feed->is_own || feed->kept.count > 0)))
            feed->owed = feed->head;
        seek_heir(t, feed);
        if (feed->parent != BR_TOPIC_NO_PARENT)
            br_topic_adopt(t, feed, BR_TOPIC_NO_PARENT);
    }
    t->are_rings_stale = true; /* while we stop, the rings omit members that restart */
    br_topic_choose_neighbours(t);
    br_topic_flush(t);
}

static bool is_served(const struct br_topic_feed *feed, const struct br_topic_edge *edge)
{
    return edge->mode == BR_TOPIC_PUSH && edge->offer < br_topic_offer(feed);
}

bool br_topic_stop_is_crowded(const struct br_topic *t, const struct br_topic_feed *feed)
{
    BR_ASSERT(t->stop.children_max > 0);
    unsigned children = 0;
    for (uint8_t i = 0; i < t->peer_end; i++)
        children += is_served(feed, &feed->edges[i]);
    return feed->owed > 0 && children >= t->stop.children_max;
}

/*
 * We decline all children but the one that is most ahead, which then has our whole uplink. The others get the feed
 * through that child.
 */
static void keep_best_child(struct br_topic *t, struct br_topic_feed *feed)
{
    BR_ASSERT(feed->owed > 0);
    const struct br_topic_edge *best = NULL;
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (is_served(feed, &feed->edges[i]) && (best == NULL || feed->edges[i].from > best->from))
            best = &feed->edges[i];
    for (uint8_t i = 0; i < t->peer_end; i++) {
        struct br_topic_edge *edge = &feed->edges[i];
        if (edge == best || !is_served(feed, edge) || edge->from >= br_topic_offer(feed))
            continue;
        edge->mode = BR_TOPIC_NEXT;
        edge->owes_have = edge->owes_decline = true;
        br_topic_wake(t, feed, i);
    }
}

static void share_uplink(struct br_topic *t, uint64_t progress)
{
    struct br_topic_stop *stop = &t->stop;
    int64_t now = br_topic_now(t);
    bool is_trial_over = stop->children_max == 0 && now - stop->began_at >= STOP_TRIAL_TIME;
    bool is_stuck = now - stop->moved_at >= STOP_WIDEN_AFTER;
    if (progress != stop->progress || is_stuck)
        stop->moved_at = now;
    stop->progress = progress;
    stop->children_max += is_trial_over || is_stuck;
    for (uint32_t i = 0; i < t->feeds.count && (is_trial_over || is_stuck); i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        if (feed->owed > 0 && is_trial_over)
            keep_best_child(t, feed);
        else if (feed->owed > 0)
            br_topic_spread(t, feed);
    }
}

/* Takes members that have announced a restart off the rings. We cannot wait for their hello to say so: it may
 * never come. */
static void step_over_restarts(struct br_topic *t)
{
    for (size_t side = 0; side < BR_TOPIC_SIDES; side++) {
        bruit_node node = t->near[side][0].node;
        if (node != 0 && !bruit_host_is_staying(t->host, node))
            br_topic_set_lacks(t, node, true);
    }
}

/* Is there a member left that may become an heir? Those that stop have left the rings. */
static bool may_find_heir(const struct br_topic *t)
{
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (br_topic_is_open(&t->peers[i]) && !t->peers[i].is_stopping &&
            bruit_host_is_staying(t->host, t->peers[i].node))
            return true;
    for (size_t side = 0; side < BR_TOPIC_SIDES && t->stop.passed_over < STOP_ASKED_MAX; side++)
        if (t->near[side][0].node != 0)
            return true;
    return false;
}

static uint64_t sent_position(const struct br_topic *t, const struct br_topic_feed *feed)
{
    uint64_t most = 0;
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (feed->edges[i].mode == BR_TOPIC_PUSH && feed->edges[i].from > most)
            most = feed->edges[i].from;
    return most;
}

static bool has_heir(const struct br_topic *t)
{
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (is_heir(t, &t->peers[i]))
            return true;
    return false;
}

/*
 * Updates whether we still owe the feed. One that had spread before our stop is not owed at first. But its holders
 * may have ended since, or stop too, and the heirs may be new or back from a partition. So we owe it as soon as
 * they turn out to lack it.
 */
static void review_debt(struct br_topic *t, struct br_topic_feed *feed)
{
    if (feed->owed > 0 && messages_at_heirs(t, feed, true) >= feed->owed) {
        feed->owed = 0;
        feed->is_handed_over = true;
        if (feed->is_last_told)
            br_topic_ask_all(t, feed);
    }
    if (feed->owed > 0 || feed->is_handed_over || !has_heir(t))
        return;
    for (uint8_t i = 0; i < t->peer_end; i++)
        feed->is_handed_over |= is_heir(t, &t->peers[i]) && messages_at_peer(t, feed, i) >= feed->head;
    feed->owed = feed->is_handed_over ? 0 : feed->head;
}

/* May a member that stays lack a message that was born then? If we no longer keep it, we owe its gap. */
static bool may_be_unspread(const struct br_topic *t, int64_t born, const struct bruit_handover *out)
{
    return t->started + (bruit_time)br_topic_later(born, 0) >= out->spread_until;
}

/* How many messages of the feed may be lost with us. If a neighbour has stopped lately, we do not trust `held` for
 * the messages that we keep: that neighbour may have been their only other holder. */
static uint64_t count_at_stake(const struct br_topic *t, const struct br_topic_feed *feed)
{
    uint64_t staying = messages_at_heirs(t, feed, false);
    bool is_in_doubt = t->stop.began_at < t->relied_until && feed->kept.count > 0;
    uint64_t safe = is_in_doubt ? br_topic_messages_at(br_topic_floor(feed)) : feed->held;
    safe = safe > feed->held ? feed->held : safe;
    safe = safe < staying ? staying : safe;
    return safe < feed->owed ? feed->owed - safe : 0;
}

/* Messages that wait for validation may be lost with us too. Their sender assumes that we hold them, but we cannot
 * pass them on yet. */
static uint64_t count_unjudged(const struct br_topic *t, const struct br_topic_feed *feed)
{
    return messages_at_heirs(t, feed, false) < feed->head + feed->waiting.count ? feed->waiting.count : 0;
}

void br_topic_hand_over(void *self, struct bruit_handover *out)
{
    struct br_topic *t = self;
    if (t->stop.is_on)
        step_over_restarts(t);
    bool has_hope = may_find_heir(t), may_anybody_stay = has_hope || out->has_unreached;
    bool has_taken_over = t->relied_until != 0 && may_be_unspread(t, t->relied_until, out);
    bool owes_others = has_hope || (out->has_unreached && (has_taken_over || bruit_host_owes_others(t->host)));
    uint64_t held = 0;
    t->stop.had_heir |= has_heir(t);
    out->what = "messages on topics";
    for (uint32_t i = 0; i < t->feeds.count; i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        if (!t->stop.is_on && feed->owed == 0)
            continue;
        out->count += owes_others ? count_unjudged(t, feed) : 0;
        held += count_unjudged(t, feed);
        review_debt(t, feed);
        seek_heir(t, feed);
        if (feed->head == 0 || feed->is_handed_over)
            continue;
        uint64_t count = owes_others || (may_anybody_stay && feed->is_own) ? count_at_stake(t, feed) : 0;
        out->count += count > 0 ? count : t->stop.is_on && owes_others && may_be_unspread(t, feed->born, out);
        held += count > feed->kept.count ? count : feed->kept.count;
        out->progress += sent_position(t, feed) + messages_at_heirs(t, feed, false);
        out->is_waiting |= has_hope;
    }
    bruit_host_note_held(t->host, held, out->what);
    if (!t->stop.is_on) {
        br_topic_flush(t);
        return;
    }
    if (t->has_horizon && !t->stop.had_heir && may_anybody_stay && may_be_unspread(t, t->horizon.born, out)) {
        out->count++; /* we do not know the messages of forgotten feeds, so all of them count as one */
        out->is_waiting |= has_hope;
    }
    br_topic_send_counts(t);
    share_uplink(t, out->progress);
    out->progress += t->stop.passed_over + t->stop.refusals;
    br_topic_flush(t);
}

void br_topic_take_stop_flags(struct br_topic *t, struct br_topic_peer *peer, const struct br_topic_hello *hello)
{
    uint8_t index = (uint8_t)(peer - t->peers);
    BR_ASSERT(index < t->peer_end);
    bool is_news = hello->is_stopping && !peer->is_stopping;
    peer->was_heard = true;
    peer->is_stopping = hello->is_stopping;
    peer->says_heir = hello->is_heir;
    peer->owes_hello |= is_news && !t->stop.is_on;
    t->stop.refusals += t->stop.is_on && hello->is_full && !hello->is_stopping;
    if (is_news)
        t->relied_until = br_topic_now(t) + (int64_t)BRUIT_STOP_LIMIT + br_topic_later(STOP_SETTLED, t->keep_time);
    if (is_news && t->stop.is_on) {
        t->stop.passed_over++;
        br_topic_set_lacks(t, peer->node, true);
    }
    for (uint32_t i = 0; i < t->feeds.count && (is_news || hello->is_first); i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        if (is_news && feed->edges[index].mode == BR_TOPIC_PUSH) {
            br_topic_note_held(t, feed, index);
            feed->edges[index].mode = BR_TOPIC_QUIET;
        }
        if (!hello->is_stopping && feed->last.number > 0 && feed->last.sender == peer->node)
            feed->last.sender = 0; /* a new process greets us, so the sender has ended */
    }
    for (size_t i = 0; i < BR_TOPIC_WARNINGS_MAX && hello->is_first && !hello->is_stopping; i++)
        if (t->warnings[i].sender == peer->node)
            t->warnings[i].sender = 0;
}
