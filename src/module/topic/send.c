/*
 * What we send to neighbours. The edges that may owe a frame wait in their neighbour's list, and take turns frame by
 * frame, so a large message delays another feed by one piece. An edge changes only after the link has taken its frame.
 */
#include "base/check.h"
#include "module/host.h"
#include "module/topic/route.h"

/* To a neighbour without a parent, we send a message up to this size instead of announcing it. That saves a round
 * trip. */
#define SEND_UNASKED_MAX 1024
/*
 * Quiet neighbours hear of our position within this time. A member may have to wait twice for it and for the patience
 * with a silent parent (tree.c), and that must stay below a second.
 *
 * Waking a process costs more than a small message does, so members announce in *rounds*: the one that draws
 * the shortest delay begins, and a neighbour whose own turn is near joins in. So one wake-up takes several
 * announcements, and the first of two neighbours spares the other its own.
 */
#define SEND_ANNOUNCE_DELAY (250 * BR_TOPIC_MS)
#define SEND_ANNOUNCE_SPREAD (30 * BR_TOPIC_MS)
#define SEND_ROUND_NEAR (120 * BR_TOPIC_MS)
/* A member joins a round within this time, in which the announcements of further neighbours may come. */
#define SEND_ROUND_STEP (4 * BR_TOPIC_MS)
/*
 * Each child costs the whole message on our uplink, while each level of the tree costs only a piece. So for a large
 * message a member first takes few children, and the others find their parent further down. The limit rises by one in
 * each step, or slow children would hold up the rest. A run of large messages keeps the tree that the first has made.
 * A child in another zone is exempt, because several members of that zone might take its place.
 */
#define SEND_BULK_SIZE 262144
#define SEND_BULK_CHILDREN 2
#define SEND_BULK_STEP (700 * BR_TOPIC_MS)
#define SEND_BULK_RUN (2 * BR_TOPIC_SECOND)
/* We queue so many bytes of pieces until the line has proved wide: they still cross it after the child has left. */
#define SEND_THIN_QUEUE 32000

void br_topic_wake(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer)
{
    BR_ASSERT(peer < t->peer_end);
    struct br_list *turn = &feed->edges[peer].turn;
    if (br_topic_is_open(&t->peers[peer]) && br_list_is_empty(turn))
        br_list_push_back(&t->peers[peer].turns, turn);
}

static void plan_announcement(struct br_topic *t, struct br_topic_feed *feed)
{
    if (br_list_is_empty(&feed->in_changed))
        br_list_push_back(&t->changed, &feed->in_changed);
    if (t->timers[BR_TOPIC_TIMER_ANNOUNCE] == BR_TOPIC_NEVER)
        br_topic_set_timer(t, BR_TOPIC_TIMER_ANNOUNCE,
                           br_topic_now(t) + SEND_ANNOUNCE_DELAY -
                               (int64_t)bruit_host_random_below(t->host, SEND_ANNOUNCE_SPREAD));
}

void br_topic_spread(struct br_topic *t, struct br_topic_feed *feed)
{
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (feed->edges[i].mode != BR_TOPIC_QUIET)
            br_topic_wake(t, feed, i);
    plan_announcement(t, feed);
}

/* ---- large messages ---- */

bool br_topic_is_crowded(const struct br_topic *t, const struct br_topic_feed *feed)
{
    unsigned busy = 0;
    int64_t limit = SEND_BULK_CHILDREN + (br_topic_now(t) - feed->bulk_since) / SEND_BULK_STEP;
    if (t->stop.children_max > 0)
        return br_topic_stop_is_crowded(t, feed);
    if (limit > t->peer_end)
        return false;
    for (uint8_t i = 0; i < t->peer_end; i++)
        busy +=
            feed->edges[i].mode == BR_TOPIC_PUSH && feed->edges[i].from < feed->bulk_end && !br_topic_is_across(t, i);
    return busy >= limit;
}

void br_topic_dismiss(struct br_topic *t, struct br_topic_feed *feed, unsigned keep)
{
    unsigned children = 0;
    for (uint8_t i = 0; i < t->peer_end; i++) {
        struct br_topic_edge *edge = &feed->edges[i];
        if (edge->mode != BR_TOPIC_PUSH || br_topic_is_across(t, i) || ++children <= keep)
            continue;
        edge->mode = BR_TOPIC_NEXT;
        edge->owes_have = edge->owes_decline = true;
        br_topic_wake(t, feed, i);
    }
}

void br_topic_begin_message(struct br_topic *t, struct br_topic_feed *feed, uint32_t size)
{
    int64_t now = br_topic_now(t);
    if (size < SEND_BULK_SIZE)
        return;
    bool is_in_run = now < feed->bulk_at + SEND_BULK_RUN;
    feed->bulk_at = now;
    if (is_in_run)
        return;
    feed->bulk_since = now;
    feed->bulk_end = br_topic_position(feed->head + 1, 0);
    br_topic_dismiss(t, feed, SEND_BULK_CHILDREN);
}

/* ---- announcements ---- */

void br_topic_join_round(struct br_topic *t)
{
    int64_t now = br_topic_now(t), due = t->timers[BR_TOPIC_TIMER_ANNOUNCE];
    if (due > now + SEND_ROUND_STEP && due <= now + SEND_ROUND_NEAR)
        br_topic_set_timer(t, BR_TOPIC_TIMER_ANNOUNCE,
                           now + 1 + (int64_t)bruit_host_random_below(t->host, SEND_ROUND_STEP));
}

void br_topic_announce(struct br_topic *t)
{
    br_topic_ask_uplink(t, 0);
    BR_LIST_EACH_SAFE(link, &t->changed) {
        struct br_topic_feed *feed = BR_LIST_OF(link, struct br_topic_feed, in_changed);
        uint64_t offer = br_topic_offer(feed);
        if (br_topic_is_crowded(t, feed)) {
            plan_announcement(t, feed);
            continue;
        }
        br_list_remove(link);
        for (uint8_t i = 0; i < t->peer_end; i++) {
            struct br_topic_edge *edge = &feed->edges[i];
            if (!br_topic_is_open(&t->peers[i]) || edge->mode == BR_TOPIC_PUSH ||
                (edge->offer >= offer && !br_topic_has_dearer_route(t, feed, i)))
                continue;
            edge->owes_have |= edge->told < offer;
            br_topic_wake(t, feed, i);
        }
    }
}

/* ---- frames ---- */

static int send_topic_frame(struct br_topic *t, bruit_node node, const struct br_topic_frame *frame, bool is_unhurried)
{
    /* A publish runs on its caller's stack, and a small thread or a coroutine has no room for a whole piece. */
    uint8_t small[BR_TOPIC_HEAD_MAX + BR_TOPIC_MARKS_MAX * BR_TOPIC_MARK_SIZE_MAX];
    size_t size = frame->type == BR_TOPIC_PIECE ? BR_TOPIC_HEAD_MAX + frame->piece.bytes.size : sizeof small;
    uint8_t *buffer = size <= sizeof small ? small : bruit_host_resize(t->host, NULL, 0, size);
    struct br_writer w;
    if (buffer == NULL)
        return BRUIT_ENOMEM;
    br_writer_init(&w, buffer, size);
    br_topic_frame_encode(&w, frame);
    bool may_be_thin = frame->type == BR_TOPIC_PIECE && br_host_line_time(t->host, node, BR_LINE_OUT) != 0;
    size_t queue_max = may_be_thin ? SEND_THIN_QUEUE : BRUIT_LINK_QUEUE_MAX;
    int status = is_unhurried ? bruit_host_link_send_unhurried(t->host, node, br_writer_bytes(&w))
                              : br_host_link_send_within(t->host, node, br_writer_bytes(&w), queue_max);
    if (status == BRUIT_EFULL && may_be_thin)
        (void)br_host_try_line(t->host, node, BR_LINE_OUT);
    if (status == 0)
        t->stats.bytes_out += br_writer_size(&w);
    if (buffer != small)
        (void)bruit_host_resize(t->host, buffer, size, 0);
    return status;
}

int br_topic_send(struct br_topic *t, bruit_node node, const struct br_topic_frame *frame)
{
    return send_topic_frame(t, node, frame, false);
}

/* Such a frame is sent unhurried: a quiet neighbour needs our position only if its parent fails, so the engine may
 * take longer to notice a dead link. */
static bool is_mere_announcement(const struct br_topic *t, const struct br_topic_edge *edge,
                                 const struct br_topic_frame *frame)
{
    return frame->type == BR_TOPIC_HAVE && edge->mode == BR_TOPIC_QUIET && !frame->have.asks && !frame->have.declines &&
           !t->stop.is_on;
}

static int send_about_feed(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer, struct br_topic_frame *frame)
{
    BR_ASSERT(br_topic_is_open(&t->peers[peer]));
    frame->feed = feed->id;
    frame->has_names = !feed->edges[peer].is_named;
    frame->life = feed->life;
    frame->publisher = feed->publisher->item.key;
    frame->topic = feed->subject->item.key;
    bool is_unhurried = is_mere_announcement(t, &feed->edges[peer], frame);
    int status = send_topic_frame(t, t->peers[peer].node, frame, is_unhurried);
    feed->edges[peer].is_named |= status == 0;
    return status;
}

/* While we flush a feed, we claim the position just before its end. A neighbour is then ahead of us as soon as it
 * has all, and says so at once. */
static void choose_ask(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer,
                       struct br_topic_have *have)
{
    bool seeks = feed->parent == BR_TOPIC_NO_PARENT && !feed->is_own && !feed->is_refused && feed->held_until == 0 &&
                 !t->stop.is_on;
    have->mode = feed->parent == peer ? BR_TOPIC_PUSH : seeks || feed->owed > 0 ? BR_TOPIC_NEXT : BR_TOPIC_QUIET;
    have->from = feed->owed > 0 ? br_topic_position(feed->owed, 0) - 1 : br_topic_got(feed);
}

/*
 * The age that we announce for a stream's newest message includes the time for which upstream members were paused while
 * they held it. Otherwise downstream members would date it too late, and could take an old message for the newest of
 * its topic.
 */
void br_topic_date_have(const struct br_topic *t, const struct br_topic_feed *feed, struct br_topic_have *have)
{
    BR_ASSERT(feed->latest_born >= feed->born);
    have->age = br_topic_now(t) - feed->born + feed->newest_stalled;
    have->stalled = feed->latest_born - feed->born + feed->newest_stalled;
}

static int send_topic_have(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer)
{
    struct br_topic_edge *edge = &feed->edges[peer];
    int64_t now = br_topic_now(t);
    struct br_topic_frame frame = {
        .type = BR_TOPIC_HAVE,
        .have = {.offer = br_topic_offer(feed),
                 .kept = feed->kept.count,
                 .lost_age = now - feed->lost_born,
                 .cost = br_topic_cost(t, feed),
                 .declines = edge->mode != BR_TOPIC_PUSH && (edge->owes_decline || br_topic_is_crowded(t, feed)),
                 .is_refused = feed->skipped_as_refused && feed->skipped == feed->head - feed->kept.count,
                 .has_missed = feed->skipped == feed->head && feed->head > 0,
                 .is_last = br_topic_is_last_holder(t, feed),
                 .asks = edge->owes_ask || !edge->is_named}};
    br_topic_date_have(t, feed, &frame.have);
    choose_ask(t, feed, peer, &frame.have);
    int status = send_about_feed(t, feed, peer, &frame);
    if (status != 0)
        return status;
    edge->owes_have = edge->owes_ask = edge->owes_decline = false;
    feed->is_last_told |= frame.have.is_last;
    edge->told = frame.have.declines ? 0 : frame.have.offer;
    if (frame.have.declines)
        plan_announcement(t, feed);
    else if (edge->mode == BR_TOPIC_NEXT && frame.have.offer > edge->from)
        edge->mode = BR_TOPIC_QUIET;
    return 0;
}

/* Sends the piece behind edge->from, which lies between our floor and our offer. */
static int send_topic_piece(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer)
{
    BR_ASSERT(feed->edges[peer].from < br_topic_offer(feed));
    BR_ASSERT(feed->edges[peer].from >= br_topic_floor(feed));
    struct br_topic_edge *edge = &feed->edges[peer];
    uint64_t before = br_topic_messages_at(edge->from);
    struct br_topic_entry *entry =
        before == feed->head ? feed->partial
                             : br_topic_entry_at(&feed->kept, feed->kept.count - (uint32_t)(feed->head - before));
    BR_ASSERT(entry != NULL && entry->number == before + 1);
    struct br_topic_piece piece = {.number = entry->number,
                                   .age = br_topic_now(t) - br_topic_latest_birth(t, entry),
                                   .is_ignored = entry->gap != BRUIT_GAP_NONE};
    if (!piece.is_ignored) {
        uint32_t index = (uint32_t)(edge->from % BR_TOPIC_POSITION_STEP);
        piece.size = entry->size;
        piece.index = index < br_topic_piece_count(entry->size) ? index : 0;
        piece.bytes = br_bytes(entry->data + (size_t)piece.index * BR_TOPIC_PIECE_SIZE,
                               br_topic_piece_size(entry->size, piece.index));
    }
    int status = send_about_feed(t, feed, peer, &(struct br_topic_frame){.type = BR_TOPIC_PIECE, .piece = piece});
    if (status != 0)
        return status;
    edge->from = edge->told = br_topic_piece_end(&piece);
    feed->sent_at = br_topic_now(t);
    br_topic_taken(t, entry, edge->from == br_topic_position(entry->number, 0));
    /* A piece from us cancels our BR_TOPIC_NEXT at the neighbour. In a flush we need its answer, so we ask again
     * after the last piece. */
    edge->owes_ask |= feed->owed > 0 && edge->from == br_topic_position(feed->owed, 0);
    if (edge->mode == BR_TOPIC_NEXT)
        edge->mode = BR_TOPIC_QUIET;
    else if (edge->from == feed->bulk_end) /* there is room for another child */
        br_topic_spread(t, feed);
    return 0;
}

static bool is_own_announcement(const struct br_topic_feed *feed, const struct br_topic_edge *edge)
{
    return feed->kept.count > 0 && edge->from == br_topic_position(feed->head - 1, 0) &&
           br_topic_offer(feed) == br_topic_position(feed->head, 0) &&
           br_topic_entry_at(&feed->kept, feed->kept.count - 1)->size <= SEND_UNASKED_MAX;
}

static bool owes_frame(const struct br_topic *t, const struct br_topic_feed *feed, const struct br_topic_edge *edge)
{
    if (edge->owes_have || edge->owes_ask)
        return true;
    return edge->mode != BR_TOPIC_QUIET && edge->from < br_topic_offer(feed) &&
           (edge->mode == BR_TOPIC_PUSH || !br_topic_is_crowded(t, feed));
}

static int send_owed_frame(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer)
{
    struct br_topic_edge *edge = &feed->edges[peer];
    bool is_outrun = edge->mode == BR_TOPIC_PUSH && edge->from < br_topic_floor(feed);
    if (!edge->owes_have && !edge->owes_ask && !is_outrun &&
        (edge->mode == BR_TOPIC_PUSH || is_own_announcement(feed, edge)))
        return send_topic_piece(t, feed, peer);
    int status = send_topic_have(t, feed, peer);
    if (status == 0 && is_outrun)
        edge->from = br_topic_floor(feed);
    if (is_outrun && feed->is_admitted && br_topic_now(t) - feed->lost_born < t->keep_time)
        t->outran_at = br_topic_now(t);
    return status;
}

static int flush_peer(struct br_topic *t, uint8_t index)
{
    struct br_topic_peer *peer = &t->peers[index];
    int status = peer->owes_hello ? br_topic_send_hello(t, peer) : 0;
    for (struct br_list *turn; status == 0 && (turn = br_list_pop_front(&peer->turns)) != NULL;) {
        struct br_topic_edge *edge = BR_LIST_OF(turn, struct br_topic_edge, turn);
        struct br_topic_feed *feed = BR_LIST_OF(edge - index, struct br_topic_feed, edges);
        if (!owes_frame(t, feed, edge))
            continue;
        status = send_owed_frame(t, feed, index);
        br_topic_wake(t, feed, index);
    }
    return status;
}

/* A frame to one neighbour can make one due to another, hence the outer loop. */
void br_topic_flush(struct br_topic *t)
{
    for (bool has_sent = true; has_sent;) {
        has_sent = false;
        for (uint8_t i = 0; i < t->peer_end; i++) {
            struct br_topic_peer *peer = &t->peers[i];
            if (peer->session == BR_TOPIC_SESSION_DOWN || peer->is_blocked ||
                (!peer->owes_hello && br_list_is_empty(&peer->turns)))
                continue;
            int status = flush_peer(t, i);
            has_sent = true;
            peer->is_blocked = status != 0;
            if (status != 0 && status != BRUIT_EFULL)
                br_topic_set_timer(t, BR_TOPIC_TIMER_RETRY, br_topic_now(t) + 100 * BR_TOPIC_MS);
        }
    }
}
