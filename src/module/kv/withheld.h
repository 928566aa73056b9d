/*
 * The keys that a store lacks after each comparison with its source.
 *
 * A source withholds a key, even an old one, while its newest write waits for the disk. A busy source always has such
 * keys, so a store that catches up cannot wait until there are none. It waits for those of its first comparison: any
 * other key has come since, or is newer than the catch-up.
 */
#ifndef BR_MODULE_KV_WITHHELD_H
#define BR_MODULE_KV_WITHHELD_H

#include <stdbool.h>
#include <stdint.h>

/* Of more keys, these stand for all, because a disk makes writes durable in order. */
#define BR_KV_WITHHELD_MAX 64

struct br_kv_withheld {
    uint32_t hashes[BR_KV_WITHHELD_MAX]; /* their lower halves */
    uint32_t count;
    bool is_closed; /* the first comparison has ended */
    uint64_t again; /* by bit, the keys that the current comparison has not got either */
};

/* The source has withheld a key of which we have no value. */
void br_kv_withheld_note(struct br_kv_withheld *withheld, uint64_t hash);
/* A comparison has asked for all that differs. Returns whether a key has been withheld in each one so far. */
bool br_kv_withheld_review(struct br_kv_withheld *withheld);

#endif
