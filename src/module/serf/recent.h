/*
 * Recall: the events or queries of the last 512 Lamport times, by which copies are recognised.
 *
 * Serf has such a ring for events and one for queries (docs/spec/wire/serf.md, 7.1 and 7.3). What is older than
 * the ring is refused, since it could be a copy. Ours is bounded in two more ways, because a hostile peer can make up
 * any number of items: in the items of one time, and in bytes. When there are too many bytes the oldest time is
 * dropped, and everything as old as that is refused from then on. So nothing is ever accepted twice.
 *
 * An item is any bytes of the caller's. An empty ring takes no memory.
 */
#ifndef BR_MODULE_SERF_RECENT_H
#define BR_MODULE_SERF_RECENT_H

#include "base/alloc.h"

/* Serf's size of both rings. */
#define BR_RECALL_TIMES 512

/*
 * The most items of one time. Members use the same time when none of them has heard of the others' items yet; 1,024 at
 * once do not happen in a real cluster.
 */
#define BR_RECALL_ITEMS_MAX 1024

struct br_recall_time {
    uint64_t ltime;
    uint64_t mark;  /* the caller's */
    uint32_t count; /* items */
    uint32_t size;  /* bytes */
    uint32_t capacity;
    uint8_t bytes[];
};

struct br_recall {
    struct br_alloc *alloc;
    struct br_recall_time **times; /* by time modulo BR_RECALL_TIMES; NULL before the first item */
    size_t memory;                 /* of all times */
    size_t memory_max;
    uint64_t mark;   /* the caller's; a time gets it with each item */
    uint64_t oldest; /* everything below this time is refused */
};

void br_recall_init(struct br_recall *recall, struct br_alloc *alloc, size_t memory_max);
void br_recall_fini(struct br_recall *recall);

/*
 * Is `ltime` too old to be recognised, with our Lamport clock at `clock`? So is 2^64 - 1, which no clock ever reaches
 * (lamport.h).
 */
bool br_recall_is_old(const struct br_recall *recall, uint64_t clock, uint64_t ltime);

/* The items of exactly this time, or NULL when there are none. */
const struct br_recall_time *br_recall_find(const struct br_recall *recall, uint64_t ltime);

/*
 * Adds an item, and drops the time that was in its place before, and the oldest ones if memory_max demands it. Returns
 * 0, BRUIT_ENOMEM, or BRUIT_EFULL when there can be no more items of this time.
 */
int br_recall_add(struct br_recall *recall, uint64_t ltime, struct bruit_bytes item);

#endif
