/* Near and far neighbours, and the costs of routes; see route.h. */
#include "module/topic/route.h"

#include "base/check.h"
#include "module/host.h"

/* Without zones, we call a neighbour far from this round trip on. Within a site even busy hosts are quicker. */
#define ROUTE_FAR_TRIP (20 * BR_TOPIC_MS)
/* A longer measurement probably includes a pause or a retransmission, and would make us too patient. */
#define ROUTE_TRIP_MAX (500 * BR_TOPIC_MS)
/* A toll is the round trip plus this time, so that one crossing is cheaper than two quick ones. */
#define ROUTE_CROSSING (10 * BR_TOPIC_MS)
#define ROUTE_COST_UNIT 100 /* nanoseconds */
/* A near neighbour is slow if its pieces still come so long after we have left it. */
#define ROUTE_DRAIN_TIME (100 * BR_TOPIC_MS)
/*
 * We avoid a slow neighbour so long. Each return to it would delay us by about a second, while staying away costs
 * at most a second copy.
 */
#define ROUTE_SLOW_TIME (300 * BR_TOPIC_SECOND)
/*
 * We believe that a neighbour keeps up if its have comes within this time after our last piece; see
 * SEND_ANNOUNCE_DELAY.
 */
#define ROUTE_LAG_MAX (400 * BR_TOPIC_MS)

static bool is_behind_thin_line(const struct br_topic *t, uint8_t peer)
{
    return br_host_is_line_thin(t->host, t->peers[peer].node, BR_LINE_IN);
}

bool br_topic_is_far(const struct br_topic *t, uint8_t peer)
{
    if (peer == BR_TOPIC_NO_PARENT)
        return false;
    BR_ASSERT(peer < t->peer_end);
    return t->peers[peer].zone != t->zone || (t->zone == 0 && t->peers[peer].round_trip >= ROUTE_FAR_TRIP) ||
           is_behind_thin_line(t, peer);
}

static bool has_near_peer(const struct br_topic *t)
{
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (t->peers[i].node != 0 && !t->peers[i].has_failed && !br_topic_is_far(t, i))
            return true;
    return false;
}

bool br_topic_is_across(const struct br_topic *t, uint8_t peer)
{
    return !br_topic_has_heartbeats(t) && t->peers[peer].zone != t->zone && has_near_peer(t);
}

int64_t br_topic_far_trip(const struct br_topic *t, uint8_t peer)
{
    return br_topic_is_far(t, peer) ? br_topic_earlier(t->peers[peer].round_trip, ROUTE_TRIP_MAX) : 0;
}

int64_t br_topic_entry_delay(const struct br_topic *t, uint8_t peer)
{
    int64_t side = 0;
    if (!br_topic_is_far(t, peer) || !has_near_peer(t))
        return 0;
    while (side < BR_TOPIC_SIDES && t->nearest[side] != t->peers[peer].node)
        side++;
    /* Each member before us gets a round trip for its ask, and one for TCP's slow start of the first piece. */
    return side * 2 * br_topic_far_trip(t, peer);
}

/* ---- costs ---- */

uint32_t br_topic_cost(const struct br_topic *t, const struct br_topic_feed *feed)
{
    if (feed->parent == BR_TOPIC_NO_PARENT)
        return feed->cost;
    int64_t cost = feed->edges[feed->parent].cost;
    /* A far route never costs 0, or a member of the publisher's own zone would keep its far parent. */
    if (br_topic_is_far(t, feed->parent))
        cost = br_topic_later(cost + feed->toll, 1);
    return (uint32_t)br_topic_earlier(cost, UINT32_MAX);
}

/*
 * Each member adds a small amount of its own to the toll. Two entries with equal costs would both remain, and the
 * feed would cross the line twice.
 */
static int64_t toll_tie_break(const struct br_topic *t, const struct br_topic_feed *feed)
{
    return (int64_t)((t->own_keys[1].member ^ feed->id) % 1021);
}

void br_topic_set_toll(const struct br_topic *t, struct br_topic_feed *feed)
{
    feed->toll = (ROUTE_CROSSING + br_topic_far_trip(t, feed->parent)) / ROUTE_COST_UNIT + toll_tie_break(t, feed);
}

void br_topic_undercut(const struct br_topic *t, struct br_topic_feed *feed, uint32_t slow_cost)
{
    BR_ASSERT(feed->parent != BR_TOPIC_NO_PARENT);
    int64_t cost = (int64_t)slow_cost - 1 - toll_tie_break(t, feed);
    if (cost > 0)
        feed->toll = br_topic_earlier(feed->toll, cost - feed->edges[feed->parent].cost);
}

/*
 * We pass a new cost on only with a piece. Otherwise two costs could chase each other round a cycle of parents for
 * ever.
 */
bool br_topic_pass_cost_on(struct br_topic *t, struct br_topic_feed *feed)
{
    uint32_t cost = br_topic_cost(t, feed);
    if (cost == feed->cost)
        return false;
    if (cost > feed->cost)
        feed->dearer_from = br_topic_got(feed);
    feed->cost = cost;
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (feed->edges[i].mode == BR_TOPIC_PUSH) {
            feed->edges[i].owes_have = true;
            br_topic_wake(t, feed, i);
        }
    return true;
}

void br_topic_note_piece(struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer)
{
    struct br_topic_peer *sender = &t->peers[peer];
    int64_t now = br_topic_now(t);
    /* We blame a neighbour only from its second piece on, because a single one may answer our BR_TOPIC_NEXT. */
    bool drains = feed->parent != BR_TOPIC_NO_PARENT && feed->parent != peer && sender->piece_at > feed->adopted_at;
    if (drains && now - feed->adopted_at > ROUTE_DRAIN_TIME)
        sender->slow_until = now + ROUTE_SLOW_TIME;
    sender->piece_at = now;
}

static bool keeps_up_with_us(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer)
{
    const struct br_topic_edge *edge = &feed->edges[peer];
    int64_t now = br_topic_now(t);
    if (now < t->peers[peer].slow_until || edge->floor > br_topic_got(feed))
        return false;
    return edge->offer > br_topic_got(feed) || (edge->offer >= edge->told && now - feed->progress_at <= ROUTE_LAG_MAX);
}

static bool compares_costs(const struct br_topic *t, uint8_t peer)
{
    return !br_topic_has_heartbeats(t) && !br_topic_is_far(t, peer) && !t->peers[peer].is_stopping;
}

bool br_topic_has_cheaper_route(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer)
{
    const struct br_topic_edge *edge = &feed->edges[peer];
    if (feed->parent == BR_TOPIC_NO_PARENT || edge->cost >= br_topic_cost(t, feed) || !compares_costs(t, peer))
        return false;
    /*
     * We must not adopt a member below us in the tree, because no piece would enter that cycle. Such a member has
     * our cost, but hears of a rise only with the next piece, and seems cheaper until then.
     */
    bool may_be_below = edge->mode == BR_TOPIC_PUSH || edge->cost >= feed->cost || edge->offer <= feed->dearer_from;
    if (may_be_below || edge->has_failed || edge->has_missed || edge->is_spoiled || !keeps_up_with_us(t, feed, peer))
        return false;
    /* If the thin line is our own, all neighbours seem cheaper. Those without a cost are left to tree.c. */
    return !is_behind_thin_line(t, feed->parent) ||
           (edge->cost > 0 && br_host_try_line(t->host, t->peers[peer].node, BR_LINE_IN) == 0);
}

bool br_topic_has_dearer_route(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer)
{
    return feed->edges[peer].cost > br_topic_cost(t, feed) && compares_costs(t, peer);
}
