/* The keys that a source has withheld in each comparison; see withheld.h. */
#include "module/kv/withheld.h"

#include "base/check.h"

_Static_assert(BR_KV_WITHHELD_MAX <= 64, "br_kv_withheld.again has one bit for each key");

void br_kv_withheld_note(struct br_kv_withheld *withheld, uint64_t hash)
{
    BR_ASSERT(withheld->count <= BR_KV_WITHHELD_MAX);
    if (!withheld->is_closed && withheld->count < BR_KV_WITHHELD_MAX)
        withheld->hashes[withheld->count++] = (uint32_t)hash;
    for (uint32_t i = 0; i < withheld->count; i++)
        withheld->again |= (uint64_t)(withheld->hashes[i] == (uint32_t)hash) << i;
}

bool br_kv_withheld_review(struct br_kv_withheld *withheld)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < withheld->count; i++)
        if (withheld->again >> i & 1)
            withheld->hashes[kept++] = withheld->hashes[i];
    withheld->count = kept;
    withheld->again = 0;
    withheld->is_closed = true;
    return kept > 0;
}
