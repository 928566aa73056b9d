/*
 * Successors: the members that rely on us to tell them news (docs/internals/decisions/0005-ring.md).
 *
 * Gossip to random members alone misses somebody now and then. So all live members are put on a ring, in the order of
 * their identity hashes, which are the same on every machine, and everybody tells news to the next one on it. A member
 * that cannot be counted on to do so leaves its successor to us as well: one that is suspect, and may be dead, or one
 * that does not run bruit, and knows nothing of the ring.
 *
 * A member that has announced a restart is listed as live, but no process is there to listen. It is off the ring until
 * its next process has spoken.
 */
#ifndef BR_SPREAD_SUCCESSORS_H
#define BR_SPREAD_SUCCESSORS_H

#include "member/core.h"

/*
 * How many successors we tell at most. Among 50 members a message has eight transmissions, so more would not help: a
 * member behind six or more that do not run bruit can still be missed.
 */
#define BR_SUCCESSORS_MAX 8

struct br_successors {
    struct br_core *core;
    uint32_t nearest[BR_SUCCESSORS_MAX]; /* slots of the next members on the ring; 0: no more */
    uint32_t peers[BR_SUCCESSORS_MAX];   /* the same among the members that have some of `capabilities` */
    uint64_t checksum;                   /* of the view from which `nearest` was taken */
    uint32_t restart_changes;            /* of the same view */
    uint8_t capabilities;                /* 0: `peers` has to be found anew */
};

/* How far a member is ahead of us on the ring, which has 2^64 places. */
uint64_t br_successors_distance(const struct br_core *core, uint32_t slot);

/* Does the cache still hold for the view? */
bool br_successors_are_current(const struct br_successors *s);

/* The next members on the ring, nearest first: BR_SUCCESSORS_MAX slots, 0 from the last one on. */
const uint32_t *br_successors_find(struct br_successors *s);
/* The same among the members that have some of `capabilities`. */
const uint32_t *br_successors_find_peers(struct br_successors *s, uint8_t capabilities);
/* The very next one, or 0 when we are alone on the ring. */
uint32_t br_successors_first(struct br_successors *s);

/* How many of `nearest` are ours to tell: `least`, and then on to the first one behind a member that tells it. */
unsigned br_successors_count(const struct br_core *core, const uint32_t *nearest, unsigned least);

/*
 * The state of `slot` has changed; before that the view's checksum was `checksum_before`. This keeps the successors up
 * to date. Without it the next search goes through all members, which a large cluster that is just forming would do in
 * every round.
 */
void br_successors_follow(struct br_successors *s, uint32_t slot, uint64_t checksum_before);
/* The capabilities of some member have changed. */
static inline void br_successors_forget_peers(struct br_successors *s)
{
    s->capabilities = 0;
}

#endif
