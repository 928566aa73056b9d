/*
 * Some keys of a store in the order of their names: a treap (Seidel and Aragon, 1989) whose links are in the keys.
 *
 * Priorities are hashes with a secret. So the shape depends only on the keys, not on their history, and nobody can
 * choose keys that make the tree deep. The expected cost of each call is O(log keys) comparisons of names.
 */
#ifndef BR_MODULE_KV_STORE_ORDER_H
#define BR_MODULE_KV_STORE_ORDER_H

#include "module/kv/store/slots.h"

struct br_kv_order {
    uint32_t root;
    uint64_t secret;
};

void br_kv_order_init(struct br_kv_order *order, uint64_t secret);

/* `key` is in no order, because it has one pair of links; and no other of its name is in this one. */
void br_kv_order_insert(struct br_kv_order *order, const struct br_kv_slots *keys, uint32_t key);
void br_kv_order_remove(struct br_kv_order *order, const struct br_kv_slots *keys, uint32_t key);

/* The first key whose name is > `name`, or >= with `or_equal`; or BR_KV_NONE. */
uint32_t br_kv_order_after(const struct br_kv_order *order, const struct br_kv_slots *keys,
                           struct bruit_bytes name, bool or_equal);

#endif
