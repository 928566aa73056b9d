/*
 * How keys and services divide the limits of a store. Services have a sixteenth on top of each limit, which keys
 * cannot take. What services need beyond that counts like keys.
 *
 * Otherwise one team's keys could fill the store, and another team's service would drop out when the output of its
 * check grows. The rule looks only at what a store holds, so a peer or a restore can take the same in any order.
 */
#ifndef BR_MODULE_KV_STORE_CAPACITY_H
#define BR_MODULE_KV_STORE_CAPACITY_H

#include "module/kv/store/map.h"

/* What services use of their sixteenth. */
struct br_kv_usage br_kv_store_extra(const struct br_kv_store *s);

/* The totals, of keys and services together, up to which a write of `key` may fill the store. */
struct br_kv_usage br_kv_store_capacity(const struct br_kv_store *s, struct bruit_bytes key);

/* The totals that no write may pass: a quarter above the limits. A disk with more does not load. */
struct br_kv_usage br_kv_store_ceiling(const struct br_kv_store *s);

#endif
