/* Removes expired values, values of members that are gone, and old tombstones. */
#ifndef BR_MODULE_KV_EXPIRY_H
#define BR_MODULE_KV_EXPIRY_H

#include "base/buf.h"

struct br_kv;

struct br_kv_expiry {
    struct br_kv_gone_owner *owners; /* owned; members that are gone, until their values have been removed */
    uint32_t owner_count;
    uint32_t owner_capacity;
    bruit_time review_at; /* of these, if there are any */
    bool has_walk;        /* the values of one of them may need their alarms */

    bruit_time awake_since; /* the end of our last stall */
    bruit_time reach_since; /* the last br_kv_expiry_on_reach() */
};

void br_kv_expiry_fini(struct br_kv *kv);
/* A value that we own belongs to an earlier life. The next tick removes it. */
void br_kv_expiry_end_own(struct br_kv *kv, uint32_t sibling);
/* A cut has begun or ended, or the remembered members have been listed. */
void br_kv_expiry_on_reach(struct br_kv *kv);
void br_kv_expiry_on_stall(struct br_kv *kv, bruit_time gap);
void br_kv_expiry_on_member(struct br_kv *kv, bruit_node node, uint32_t changes);
/* The key has a new sibling. Sets an alarm if its owner is gone already. */
void br_kv_expiry_on_key(struct br_kv *kv, struct bruit_bytes key);
/* Before a change of `key`. If that is new and the store is at a limit, collects tombstones before their time. */
void br_kv_expiry_make_room(struct br_kv *kv, struct bruit_bytes key);
bruit_time br_kv_expiry_deadline(const struct br_kv *kv);
void br_kv_expiry_tick(struct br_kv *kv);

#endif
