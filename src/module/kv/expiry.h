/* Deletes expired values and old tombstones. */
#ifndef BR_MODULE_KV_EXPIRY_H
#define BR_MODULE_KV_EXPIRY_H

#include "base/buf.h"

struct br_kv;

/* Deletes the value now, or sets its alarm for another try if the store cannot write. */
void br_kv_expiry_remove(struct br_kv *kv, uint32_t sibling);
/* Are we the first of all live stores to delete this value? */
bool br_kv_expiry_is_first_in_turn(const struct br_kv *kv, uint32_t sibling);
/* Call this before a change of `key`. If the key is new and the store is at a limit, it collects tombstones early. */
void br_kv_expiry_make_room(struct br_kv *kv, struct bruit_bytes key);
bruit_time br_kv_expiry_deadline(const struct br_kv *kv);
void br_kv_expiry_tick(struct br_kv *kv);

#endif
