/*
 * Weighted rendezvous hashing over a list of members: the arithmetic of ownership. module.c provides the members.
 *
 * For each key, every member draws a time from the exponential distribution whose rate is its weight. The random
 * input is a hash of key and member. The earliest time wins. The probability of each member to be the earliest is
 * proportional to its rate, whoever else takes part. So shares are proportional to weights, and keys move only to a
 * new member or from one that leaves. (Thaler and Ravishankar 1998 for rendezvous hashing; Schindelhauer and
 * Schomaker 2005 for weights by the logarithm.)
 *
 * Several owners are chosen in rounds. In each round every zone provides its earliest remaining member, and within a
 * round the earliest come first. This is the order of (rank within the zone, time). A new member can replace at most
 * one owner of a key.
 */
#ifndef BR_MODULE_OWNER_MAP_H
#define BR_MODULE_OWNER_MAP_H

#include "base/bytes.h"

#include <bruit/owner.h>

struct br_owner_entry {
    uint64_t id;   /* hash of the name */
    uint64_t tie;  /* another one: two names with the same first hash can be made */
    double scale;  /* 1 / weight */
    uint64_t zone; /* hash of its name */
    bruit_node node;
    uint16_t weight;
    uint16_t round; /* how many of its zone stand before it; BRUIT_OWNERS_MAX for all that are more */
};

_Static_assert(BRUIT_OWNER_WEIGHT_MAX <= UINT16_MAX, "a weight has 16 bits");

/* The members that own something. Answers do not depend on their order, their cost does. */
struct br_owner_map {
    struct br_owner_entry *entries; /* the caller's memory */
    uint32_t count;
    uint32_t in_rounds[BRUIT_OWNERS_MAX +
                       1]; /* [r]: how many a zone's first r members are, of all zones together */
    uint64_t total_weight; /* of all */
    uint32_t weight_max;
};

/* 0 < weight <= BRUIT_OWNER_WEIGHT_MAX. */
struct br_owner_entry br_owner_entry(struct bruit_bytes name, bruit_node node, uint32_t weight,
                                     struct bruit_bytes zone);

/* After `entries` and `count` were set: counts, and brings the entries into an order. Cost: two sorts in place. */
void br_owner_map_finish(struct br_owner_map *map);

/* The members among which owners are chosen. */
struct br_owner_subset {
    bool (*contains)(const void *context, bruit_node node);
    const void *context;
};

/* The owners of a key: see bruit_owner_find(). `subset` NULL stands for all members. Returns how many. */
size_t br_owner_map_find(const struct br_owner_map *map, struct bruit_bytes key, const struct br_owner_subset *subset,
                         bruit_node *owners, size_t count);

#endif
