/*
 * The transmit-limited queue: decides which messages go into the next packet, and when a message has been sent often
 * enough (SWIM section 4.1; docs/spec/wire/memberlist.md 8.3).
 *
 * Items are small numbers of the caller's, from 1. Those with the fewest transmissions come first, then the longest,
 * then the newest. Items with equally many transmissions are a *tier*. br_queue_take() goes through the tiers and picks
 * from each the longest item that still fits. It counts the transmissions at its end, so that nothing is taken twice.
 *
 * With `group` above 1, that many transmissions share a tier. Then all targets of a gossip round are told the same,
 * even when more is waiting than fits into a packet.
 *
 * The queue is a treap in one array: 32 bytes an item, and logarithmic time for everything.
 */
#ifndef BR_SPREAD_QUEUE_H
#define BR_SPREAD_QUEUE_H

#include "base/alloc.h"
#include "base/rng.h"

struct br_queue_node {
    uint64_t id;       /* grows with each item, so the newest has the highest; 0: not in the queue */
    uint32_t left;     /* items that come before; 0: none */
    uint32_t right;    /* and after */
    uint32_t priority; /* of the treap: parents have more */
    uint32_t next;     /* in a list: of what the present take has taken, or of what is done */
    uint16_t length;
    uint16_t transmits;
    uint16_t tier; /* transmits / group */
};

struct br_queue {
    struct br_alloc *alloc;
    struct br_rng rng; /* for the shape of the tree, which decides nothing */
    struct br_queue_node *nodes;
    uint64_t id;
    uint32_t root;
    uint32_t count;
    uint32_t capacity; /* nodes, the unused 0 included */
    uint32_t done_first;
    uint32_t done_last;
    uint32_t untold; /* items that were never transmitted */
    uint16_t group;  /* transmissions that share a tier: 1, unless set before the first item */
};

void br_queue_init(struct br_queue *q, struct br_alloc *alloc, uint64_t seed);
void br_queue_fini(struct br_queue *q);

/* Room for items up to and including `item`: 0, or BRUIT_ENOMEM. */
int br_queue_reserve(struct br_queue *q, uint32_t item);

/* Adds an item of `length` bytes that counts as sent `transmits` times. It must be new, and have its room reserved. */
void br_queue_insert_sent(struct br_queue *q, uint32_t item, uint16_t length, uint16_t transmits);

/* False: it was not in the queue. */
bool br_queue_remove(struct br_queue *q, uint32_t item);
bool br_queue_has(const struct br_queue *q, uint32_t item);

/* The bytes that a queued item would still take until it has been sent `limit` times. */
uint64_t br_queue_unsent_bytes(const struct br_queue *q, uint32_t item, uint32_t limit);

/*
 * Takes at most `count_max` items that fit into `room` bytes together, with `overhead` bytes for each, and calls
 * `visit` for one after the other; it must not touch the queue. Items that have been sent `limit` times now have left
 * the queue and wait for br_queue_next_done(). Returns how many bytes were used, overheads included.
 */
size_t br_queue_take(struct br_queue *q, size_t overhead, size_t room, uint32_t count_max, uint32_t limit,
                     void (*visit)(void *context, uint32_t item), void *context);

/*
 * Counts one more transmission of an item without taking it, if it was sent `least` times or more. At `limit` it leaves
 * the queue and waits for br_queue_next_done().
 */
void br_queue_count_one(struct br_queue *q, uint32_t item, uint32_t least, uint32_t limit);

/*
 * The next item that has reached its limit, or 0. Call it after each take until it returns 0: then the numbers are
 * free.
 */
uint32_t br_queue_next_done(struct br_queue *q);

/* Takes out the last item in the order, and returns its number, or 0 when the queue is empty. For making room. */
uint32_t br_queue_drop_worst(struct br_queue *q);

/* The first item in the order, or 0 when the queue is empty. */
uint32_t br_queue_first(const struct br_queue *q);

/* The `transmits` of an item that is to go to the targets of one round only. */
static inline uint16_t br_queue_all_but_a_round(uint32_t limit, uint32_t fan_out)
{
    return limit <= fan_out || limit > UINT16_MAX ? 0 : (uint16_t)(limit - fan_out);
}

static inline uint32_t br_queue_count(const struct br_queue *q)
{
    return q->count;
}

/* Walks everything and checks the order. */
bool br_queue_is_consistent(const struct br_queue *q);

#endif
