/*
 * The keys that a source has withheld from a store in each comparison.
 *
 * A source withholds a key, even an old one, while its newest write waits for the disk. A busy source always has such
 * keys, so a store that catches up cannot wait until there are none. It waits for those of its first comparison: any
 * other key has come since, or is newer than the catch-up.
 */
#ifndef BR_MODULE_KV_INITIAL_SYNC_WITHHELD_KEYS_H
#define BR_MODULE_KV_INITIAL_SYNC_WITHHELD_KEYS_H

#include "module/kv/store/map.h"

/*
 * The hashes of the keys are mapped to 2,048 bits. If different keys keep one bit set, the store only waits
 * longer: by some eight comparisons if the source always has 1,000 new keys waiting.
 */
#define BR_KV_WITHHELD_WORDS 32

struct br_kv_withheld {
    uint64_t now[BR_KV_WITHHELD_WORDS];     /* the bits of the keys that the current comparison has not got */
    uint64_t cleared[BR_KV_WITHHELD_WORDS]; /* the bits that were unset in at least one earlier comparison */
};

/* The source has withheld the key with this hash. We ignore that if gossip has lately brought a value of the key,
 * or a key that the source rewrites all the time would keep us waiting. */
void br_kv_withheld_note(struct br_kv_withheld *withheld, const struct br_kv_store *s, uint64_t hash);
/* A comparison has asked for all that differs. Returns whether a key may have been withheld in each one so far. */
bool br_kv_withheld_review(struct br_kv_withheld *withheld);

#endif
