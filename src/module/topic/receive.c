/* The frames about feeds that come from neighbours. We take a piece from any neighbour, if it is the next one. */
#include "base/check.h"
#include "module/topic/route.h"

/*
 * Takes an estimate of when a message was born. An age omits the transit time, so the earliest estimate is the
 * best. It often comes from a have that has overtaken the pieces on a slow link. But a neighbour whose clock has
 * jumped gives one that is too early. So we use the earliest only to find a topic's newest message, never to
 * decide that a message is too old for a reader.
 */
static void estimate_birth(struct br_topic_feed *feed, uint64_t number, int64_t born, int64_t stalled)
{
    br_topic_feed_touch(feed, born + stalled);
    if (number > feed->newest || (number == feed->newest && born < feed->newest_born)) {
        feed->newest = number;
        feed->newest_born = born;
        feed->newest_stalled = stalled;
    }
}

/* ---- have ---- */

static void note_offered_birth(const struct br_topic *t, struct br_topic_feed *feed, const struct br_topic_have *have)
{
    uint64_t last_begun = br_topic_messages_at(have->offer + BR_TOPIC_POSITION_STEP - 1);
    if (have->offer > br_topic_got(feed) && !feed->is_own)
        estimate_birth(feed, last_begun, br_topic_now(t) - have->age, have->stalled);
}

static void take_topic_ask(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer,
                           const struct br_topic_have *have)
{
    struct br_topic_edge *edge = &feed->edges[peer];
    bool is_new_child = have->mode == BR_TOPIC_PUSH && edge->mode != BR_TOPIC_PUSH;
    /* We send a child pieces, but no announcements. If it leaves us before it has all pieces, we must announce the
     * rest. */
    if (edge->mode == BR_TOPIC_PUSH && have->mode == BR_TOPIC_QUIET && edge->told < br_topic_offer(feed))
        br_topic_spread(t, feed);
    edge->from = have->from;
    if (is_new_child && br_topic_is_crowded(t, feed)) {
        edge->mode = BR_TOPIC_NEXT;
        edge->owes_have = edge->owes_decline = true;
    } else {
        edge->mode = (uint8_t)have->mode;
        edge->owes_have |= is_new_child && br_topic_cost(t, feed) > 0;
    }
    br_topic_wake(t, feed, peer);
}

static void take_topic_have(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer,
                            const struct br_topic_have *have)
{
    struct br_topic_edge *edge = &feed->edges[peer];
    int64_t now = br_topic_now(t);
    note_offered_birth(t, feed, have);
    /* A neighbour that keeps nothing has only skipped messages, which is no sign that it will get our next one. */
    if (edge->offer != 0 && edge->offer < have->offer && have->offer <= br_topic_got(feed) &&
        edge->mode != BR_TOPIC_PUSH && (have->kept > 0 || have->offer % BR_TOPIC_POSITION_STEP != 0))
        feed->hope_at = now;
    edge->offer = have->offer;
    edge->floor = br_topic_position(br_topic_messages_at(have->offer) - have->kept, 0);
    edge->lost_born = now - have->lost_age;
    edge->cost = have->cost;
    edge->has_failed = have->declines;
    edge->is_refused = have->is_refused;
    edge->has_missed = have->has_missed;
    if (have->asks)
        take_topic_ask(t, feed, peer, have);
    else if (edge->from < have->offer)
        edge->from = have->offer;
    if (have->declines && feed->parent == peer) {
        br_topic_orphan(t, feed);
        /* We release our children, which may well get the large message elsewhere before we do. */
        if (feed->partial == NULL)
            br_topic_dismiss(t, feed, 0);
    }
    br_topic_note_held(t, feed, peer);
    /*
     * We heed `is_last` only after the neighbour's hello has said that it stops. An older have could otherwise
     * withdraw a count whose datagram has overtaken it.
     */
    if (t->peers[peer].is_stopping)
        br_topic_note_last(t, feed, t->peers[peer].node, have);
    if (br_topic_has_cheaper_route(t, feed, peer))
        br_topic_adopt(t, feed, peer);
    br_topic_join_round(t);
    br_topic_review(t, feed);
}

/* ---- piece ---- */

/* Makes the partial message. If that is not possible now, the feed is held, or the message is given up. */
static bool begin_partial(struct br_topic *t, struct br_topic_feed *feed, const struct br_topic_piece *piece)
{
    BR_ASSERT(feed->partial == NULL);
    BR_ASSERT(!feed->is_own);
    int64_t born = br_topic_now(t) - piece->age;
    estimate_birth(feed, piece->number, born, 0);
    bool needs_verdict = feed->subject->is_checked && !piece->is_ignored;
    bool waits = needs_verdict || feed->waiting.count > 0;
    if (br_topic_is_beyond_horizon(t, born)) {
        if (!br_topic_skip(t, feed, piece->number, born, BRUIT_GAP_EXPIRED))
            br_topic_hold(t, feed, 0);
        return false;
    }
    if (!br_topic_feed_admit(t, feed))
        return false;
    if (((waits || piece->size > BR_TOPIC_PIECE_SIZE) && !br_topic_has_room(t, piece->size)) ||
        (waits && !br_topic_reserve_validation(t, feed)) ||
        (feed->partial = br_topic_entry_new(t, feed, piece->size)) == NULL) {
        br_topic_hold(t, feed, piece->size);
        return false;
    }
    feed->partial->born = born;
    feed->partial->needs_verdict = needs_verdict;
    if (!waits)
        br_topic_begin_message(t, feed, piece->size);
    return true;
}

static bool is_next_piece(const struct br_topic_feed *feed, const struct br_topic_edge *edge,
                          const struct br_topic_piece *piece)
{
    if (feed->is_own || piece->number != feed->head + feed->waiting.count + 1)
        return false;
    if (piece->is_ignored) /* an ignored message also replaces the pieces that an earlier parent has sent */
        return true;
    return piece->index == feed->pieces && (feed->partial == NULL || feed->partial->size == piece->size) &&
           !(edge->is_spoiled && feed->rejected == piece->number);
}

static void add_topic_piece(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer,
                            const struct br_topic_piece *piece)
{
    BR_ASSERT(feed->partial != NULL);
    BR_ASSERT(feed->partial->number == piece->number);
    struct br_topic_entry *entry = feed->partial;
    feed->progress_at = br_topic_now(t);
    if (piece->bytes.size > 0)
        memcpy(entry->data + (size_t)piece->index * BR_TOPIC_PIECE_SIZE, piece->bytes.data, piece->bytes.size);
    if (!piece->is_ignored && ++feed->pieces < br_topic_piece_count(entry->size)) {
        br_topic_spread(t, feed);
        return;
    }
    feed->partial = NULL;
    feed->pieces = 0;
    entry->source = t->peers[peer].node;
    entry->needs_verdict &= !piece->is_ignored;
    br_topic_complete(t, piece->is_ignored ? br_topic_entry_ignore(t, entry) : entry);
}

static void take_topic_piece(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer,
                             const struct br_topic_piece *piece)
{
    struct br_topic_edge *edge = &feed->edges[peer];
    uint64_t start = br_topic_position(piece->number - 1, 0), end = br_topic_piece_end(piece);
    br_topic_note_piece(t, feed, peer);
    if (edge->offer == 0 || edge->floor > start) {
        edge->floor = start;
        edge->is_refused = false;
        edge->lost_born = br_topic_now(t) - piece->age;
    }
    edge->offer = end > edge->offer ? end : edge->offer;
    edge->from = end > edge->from ? end : edge->from;
    edge->has_failed = false;
    if (edge->mode == BR_TOPIC_NEXT) /* the neighbour has found a parent */
        edge->mode = BR_TOPIC_QUIET;
    edge->has_missed = false;
    br_topic_note_held(t, feed, peer);

    bool is_next = !t->stop.is_on && is_next_piece(feed, edge, piece);
    t->stats.duplicates += !is_next;
    if (is_next && (feed->partial != NULL || begin_partial(t, feed, piece))) {
        if (feed->parent == BR_TOPIC_NO_PARENT)
            br_topic_adopt(t, feed, peer);
        if (br_topic_pass_cost_on(t, feed))
            br_topic_note_new_route(t, feed);
        add_topic_piece(t, feed, peer, piece);
    }
    br_topic_review(t, feed);
}

/* ---- feeds that we do not know ---- */

static struct br_topic_feed *meet_feed(struct br_topic *t, const struct br_topic_frame *frame)
{
    BR_ASSERT(frame->has_names);
    struct br_topic_feed *feed = NULL;
    int64_t now = br_topic_now(t);
    bool is_have = frame->type == BR_TOPIC_HAVE;
    int64_t stalled = is_have ? frame->have.stalled : 0;
    int64_t born = now - (is_have ? frame->have.age : frame->piece.age) + stalled;
    if (br_topic_is_beyond_horizon(t, born)) {
        uint64_t head = is_have ? br_topic_messages_at(frame->have.offer) : frame->piece.number;
        /* The mark gets the time of the horizon. `born` may be later by the slack, and each such feed would move
         * the horizon forward, until we refused current messages. */
        if (!br_topic_has_known(t, frame->feed, head))
            br_topic_note_missed(t, frame->feed, head, born, t->horizon.born);
    } else if (br_topic_feed_new(t, frame, born, &feed) != 0) {
        br_topic_raise_notice(t, born);
    } else {
        /* A feed that resumes at a bookmark may bring no newer message, so we date its newest one now. */
        estimate_birth(feed, 0, born - stalled, stalled);
    }
    return feed;
}

/* The neighbour assumes that we know this feed, but we have forgotten it or had no room. We ask for its names. */
static void ask_for_names(struct br_topic *t, uint8_t peer, uint64_t id)
{
    if (br_topic_send(t, t->peers[peer].node, &(struct br_topic_frame){.type = BR_TOPIC_WHAT, .feed = id}) != 0)
        br_topic_raise_notice(t, br_topic_now(t));
}

/* Returns false if the frame is about a feed. */
static bool take_warning(struct br_topic *t, bruit_node sender, const struct br_topic_frame *frame)
{
    bool is_warning = frame->type == BR_TOPIC_HAVE && frame->feed == 0 && !frame->has_names;
    if (is_warning)
        br_topic_note_warning(t, sender, frame->have.is_last);
    return is_warning;
}

void br_topic_receive_count(struct br_topic *t, bruit_node sender, const struct br_topic_frame *frame,
                            bool follows_digest)
{
    BR_ASSERT(frame->type == BR_TOPIC_HAVE);
    if (take_warning(t, sender, frame))
        return;
    struct br_topic_feed *feed = br_topic_feed_find(t, frame->feed);
    if (feed == NULL && frame->has_names)
        feed = meet_feed(t, frame);
    if (feed == NULL || feed->is_own)
        return;
    note_offered_birth(t, feed, &frame->have);
    if (follows_digest)
        br_topic_note_lead(t, feed, sender, br_topic_messages_at(frame->have.offer));
    else
        br_topic_note_last(t, feed, sender, &frame->have);
    br_topic_review(t, feed);
}

void br_topic_receive(struct br_topic *t, uint8_t peer, const struct br_topic_frame *frame)
{
    BR_ASSERT(br_topic_is_open(&t->peers[peer]));
    if (take_warning(t, t->peers[peer].node, frame))
        return;
    struct br_topic_feed *feed = br_topic_feed_find(t, frame->feed);
    if (feed == NULL && frame->has_names)
        feed = meet_feed(t, frame);
    else if (feed == NULL && frame->type != BR_TOPIC_WHAT)
        ask_for_names(t, peer, frame->feed);
    if (feed == NULL)
        return;
    struct br_topic_edge *edge = &feed->edges[peer];
    edge->is_named = frame->type != BR_TOPIC_WHAT;
    if (frame->type == BR_TOPIC_HAVE) {
        take_topic_have(t, feed, peer, &frame->have);
    } else if (frame->type == BR_TOPIC_PIECE) {
        take_topic_piece(t, feed, peer, &frame->piece);
    } else {
        edge->mode = BR_TOPIC_QUIET;
        edge->offer = edge->floor = edge->from = 0;
        edge->owes_have = true;
        br_topic_wake(t, feed, peer);
        if (feed->parent == peer)
            br_topic_orphan(t, feed);
    }
}
