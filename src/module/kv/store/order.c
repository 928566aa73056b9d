/*
 * Keys in the order of their names; see order.h. The priority of a parent is never lower than that of its
 * children.
 */
#include "module/kv/store/order.h"

#include "base/check.h"
#include "base/rng.h"

void br_kv_order_init(struct br_kv_order *order, uint64_t secret)
{
    *order = (struct br_kv_order){.root = BR_KV_NONE, .secret = secret};
}

/* The finaliser of splitmix64: any change of its input changes half of its bits. */
static uint64_t priority(const struct br_kv_order *order, const struct br_kv_key *key)
{
    return br_mix64(key->hash ^ order->secret);
}

/* Whether `a` sorts before `b`. An insertion asks some twenty times, and memcmp() is slow to start on short names. */
static inline bool is_name_before(struct bruit_bytes a, struct bruit_bytes b)
{
    size_t common = a.size < b.size ? a.size : b.size;
    if (common < 8)
        return br_bytes_compare(a, b) < 0;
    for (size_t at = 0;; at = at + 16 <= common ? at + 8 : common - 8) { /* the last word may overlap */
        uint64_t left = br_load_u64(a.data + at), right = br_load_u64(b.data + at);
        if (left != right)
            return left < right;
        if (at == common - 8)
            return a.size < b.size;
    }
}

/* Parts the tree at `at` into names below and above `name`, which is in neither. */
static void split(const struct br_kv_slots *keys, uint32_t at, struct bruit_bytes name, uint32_t *below,
                  uint32_t *above)
{
    while (at != BR_KV_NONE) {
        struct br_kv_key *key = br_kv_key_at(keys, at);
        if (is_name_before(br_kv_key_name(key), name)) {
            *below = at;
            below = &key->right;
            at = key->right;
        } else {
            *above = at;
            above = &key->left;
            at = key->left;
        }
    }
    *below = BR_KV_NONE;
    *above = BR_KV_NONE;
}

void br_kv_order_insert(struct br_kv_order *order, const struct br_kv_slots *keys, uint32_t key)
{
    struct br_kv_key *added = br_kv_key_at(keys, key);
    struct bruit_bytes name = br_kv_key_name(added);
    uint64_t own = priority(order, added);
    uint32_t *link = &order->root;
    while (*link != BR_KV_NONE) {
        struct br_kv_key *here = br_kv_key_at(keys, *link);
        if (priority(order, here) < own)
            break;
        link = is_name_before(name, br_kv_key_name(here)) ? &here->left : &here->right;
    }
    uint32_t rest = *link;
    *link = key;
    split(keys, rest, name, &added->left, &added->right);
}

void br_kv_order_remove(struct br_kv_order *order, const struct br_kv_slots *keys, uint32_t key)
{
    struct br_kv_key *removed = br_kv_key_at(keys, key);
    uint32_t *link = &order->root;
    while (*link != key) {
        BR_ASSERT(*link != BR_KV_NONE);
        struct br_kv_key *here = br_kv_key_at(keys, *link);
        link = is_name_before(br_kv_key_name(removed), br_kv_key_name(here)) ? &here->left : &here->right;
    }
    uint32_t below = removed->left;
    uint32_t above = removed->right;
    while (below != BR_KV_NONE && above != BR_KV_NONE) {
        struct br_kv_key *low = br_kv_key_at(keys, below);
        struct br_kv_key *high = br_kv_key_at(keys, above);
        if (priority(order, low) >= priority(order, high)) {
            *link = below;
            link = &low->right;
            below = low->right;
        } else {
            *link = above;
            link = &high->left;
            above = high->left;
        }
    }
    *link = below != BR_KV_NONE ? below : above;
}

uint32_t br_kv_order_after(const struct br_kv_order *order, const struct br_kv_slots *keys,
                           struct bruit_bytes name, bool or_equal)
{
    uint32_t best = BR_KV_NONE;
    for (uint32_t at = order->root; at != BR_KV_NONE;) {
        const struct br_kv_key *key = br_kv_key_at(keys, at);
        int compared = br_bytes_compare(br_kv_key_name(key), name);
        if (compared > 0 || (compared == 0 && or_equal)) {
            best = at;
            at = key->left;
        } else {
            at = key->right;
        }
    }
    return best;
}
