/* The keys that a source has withheld in each comparison; see withheld.h. */
#include "module/kv/withheld.h"

void br_kv_withheld_note(struct br_kv_withheld *withheld, uint64_t hash)
{
    withheld->now[hash / 64 % BR_KV_WITHHELD_WORDS] |= UINT64_C(1) << hash % 64;
}

bool br_kv_withheld_review(struct br_kv_withheld *withheld)
{
    bool is_any_left = false;
    for (unsigned i = 0; i < BR_KV_WITHHELD_WORDS; i++) {
        withheld->cleared[i] |= ~withheld->now[i];
        withheld->now[i] = 0;
        is_any_left |= withheld->cleared[i] != UINT64_MAX;
    }
    return is_any_left;
}
