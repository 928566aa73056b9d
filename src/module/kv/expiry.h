/* Removes expired values, values of members that are gone, and old tombstones. */
#ifndef BR_MODULE_KV_EXPIRY_H
#define BR_MODULE_KV_EXPIRY_H

#include "base/buf.h"

struct br_kv;

struct br_kv_expiry {
    struct br_buf **orphans; /* owned; names of members that are gone and whose values have no alarm yet */
    uint32_t orphan_count;
    uint32_t orphan_capacity;
    uint32_t orphan_cursor; /* the next sibling slot to check for the first of these names */
};

void br_kv_expiry_fini(struct br_kv *kv);
/* A value that we own belongs to an earlier life. The next tick removes it. */
void br_kv_expiry_end_own(struct br_kv *kv, uint32_t sibling);
void br_kv_expiry_on_member(struct br_kv *kv, bruit_node node, uint32_t changes);
/* The key has a new sibling. Sets an alarm if its owner is gone already. */
void br_kv_expiry_on_key(struct br_kv *kv, struct bruit_bytes key);
/* Before a change of `key`. If that is new and the store is at a limit, collects tombstones before their time. */
void br_kv_expiry_make_room(struct br_kv *kv, struct bruit_bytes key);
bruit_time br_kv_expiry_deadline(const struct br_kv *kv);
void br_kv_expiry_tick(struct br_kv *kv);

#endif
