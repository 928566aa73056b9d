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

/*
 * Keys share 2,048 bits, by their hashes. A bit that different keys keep set only prolongs the wait: by some eight
 * comparisons if the source always has 1,000 new keys waiting.
 */
#define BR_KV_WITHHELD_WORDS 32

struct br_kv_withheld {
    uint64_t now[BR_KV_WITHHELD_WORDS];     /* the bits of the keys that the current comparison has not got */
    uint64_t cleared[BR_KV_WITHHELD_WORDS]; /* those that an earlier comparison has left unset */
};

/* The source has withheld a key of which we have no value. */
void br_kv_withheld_note(struct br_kv_withheld *withheld, uint64_t hash);
/* A comparison has asked for all that differs. Returns whether a key may have been withheld in each one so far. */
bool br_kv_withheld_review(struct br_kv_withheld *withheld);

#endif
