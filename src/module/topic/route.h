/*
 * Lets a feed cross a long line once (docs/internals/decisions/0136-topics-across-zones.md).
 *
 * A neighbour is *far* if it is in another zone, is behind a thin line or, among members without zones, has a long
 * round trip. A member with a far parent is an *entry* for the members near it. The *cost* of a route is the sum of
 * the *tolls* of its entries, and each have tells it.
 * A member moves to a near neighbour with a cheaper route, so only one entry remains.
 */
#ifndef BR_MODULE_TOPIC_ROUTE_H
#define BR_MODULE_TOPIC_ROUTE_H

#include "module/topic/parts.h"

/* False for BR_TOPIC_NO_PARENT. */
bool br_topic_is_far(const struct br_topic *t, uint8_t peer);
/* Is the peer in another zone, while some other peer is in ours? */
bool br_topic_is_across(const struct br_topic *t, uint8_t peer);
/* The round trip that we allow for; 0 unless the peer is far. */
int64_t br_topic_far_trip(const struct br_topic *t, uint8_t peer);
/*
 * How long we leave it to the members near us to become the entry, before we take this peer as parent. Each link into
 * a zone is on another side of a ring, so the zone's members take turns without any agreement.
 */
int64_t br_topic_entry_delay(const struct br_topic *t, uint8_t peer);

uint32_t br_topic_cost(const struct br_topic *t, const struct br_topic_feed *feed);
/* Sets the toll for the parent that we have just taken. */
void br_topic_set_toll(const struct br_topic *t, struct br_topic_feed *feed);
/* Makes our new route cheaper than the slow one that we have left, or the slow entry would win us back. */
void br_topic_undercut(const struct br_topic *t, struct br_topic_feed *feed, uint32_t slow_cost);
/* Tells our children of a new cost, ahead of the piece that has just come. Returns whether the cost is new. */
bool br_topic_pass_cost_on(struct br_topic *t, struct br_topic_feed *feed);
/* Sets the peer's `piece_at`, and notices a former parent that sends slowly. */
void br_topic_note_piece(struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer);
/* Should the peer, whose have has just come, become our parent? And might the peer want us as its parent? */
bool br_topic_has_cheaper_route(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer);
bool br_topic_has_dearer_route(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer);

#endif
