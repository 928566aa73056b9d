/* The keys that a source has withheld in each comparison; see withheld_keys.h. */
#include "module/kv/initial_sync/withheld_keys.h"

#include "base/check.h"

/* Has a value of this key lately come from another member? A value from our disk does not count, because it may be
 * of any age. Nor does our own write, which has not seen the source's value. */
static bool has_fresh_value(const struct br_kv_store *s, uint64_t hash)
{
    uint32_t key;
    if (br_kv_store_below(s, (struct br_kv_path){.prefix = hash, .depth = 16}, &key, 1) != 1 ||
        br_kv_store_key(s, key)->change_count == 0)
        return false;
    BR_ASSERT_SLOW(br_kv_store_key(s, key)->hash == hash);
    for (uint32_t i = br_kv_store_first(s, key); i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(s, i);
        if (!sibling->is_delete && !sibling->is_expired && br_kv_store_dot(s, i).actor != s->actor)
            return true;
    }
    return false;
}

void br_kv_withheld_note(struct br_kv_withheld *withheld, const struct br_kv_store *s, uint64_t hash)
{
    if (has_fresh_value(s, hash))
        return;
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
