/* Deletes expired values, values of owners that are given up, and old tombstones. */
#ifndef BR_MODULE_KV_EXPIRY_H
#define BR_MODULE_KV_EXPIRY_H

#include "base/buf.h"

struct br_kv;

/* A value that we own belongs to an earlier life. It is hidden at once, and the next tick removes it. */
void br_kv_expiry_end_own(struct br_kv *kv, uint32_t sibling);
/* Deletes the value now, if the store can write. */
void br_kv_expiry_remove(struct br_kv *kv, uint32_t sibling);
/* The owner of this value has been given up since `since` (owners.h). Sets the alarm for our turn to remove it. */
void br_kv_expiry_plan_removal(struct br_kv *kv, uint32_t sibling, bruit_time since);
/* Before a change of `key`. If that is new and the store is at a limit, collects tombstones before their time. */
void br_kv_expiry_make_room(struct br_kv *kv, struct bruit_bytes key);
bruit_time br_kv_expiry_deadline(const struct br_kv *kv);
void br_kv_expiry_tick(struct br_kv *kv);

#endif
