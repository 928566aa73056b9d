/* Values with a lifetime that we wrote before our first sync, and the older values that they were meant to replace. */
#ifndef BR_MODULE_KV_EARLY_H
#define BR_MODULE_KV_EARLY_H

#include "base/buf.h"
#include "base/ring.h"
#include "module/kv/store/map.h"

struct br_kv;

struct br_kv_early {
    struct br_ring writes; /* one for each key, until the first sync has ended */
    bruit_time retry_at;   /* the store has refused a delete, and gets it again then */
};

void br_kv_early_init(struct br_kv *kv);
void br_kv_early_fini(struct br_kv *kv);

/* As br_kv_put_local(), for a write of the program. */
int br_kv_early_put(struct br_kv *kv, const struct br_kv_put *put, uint32_t request);

bruit_time br_kv_early_deadline(const struct br_kv *kv);
void br_kv_early_tick(struct br_kv *kv);

#endif
