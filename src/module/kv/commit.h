/* The one way by which a key changes after the start. */
#ifndef BR_MODULE_KV_COMMIT_H
#define BR_MODULE_KV_COMMIT_H

#include "module/kv/store/map.h"

struct br_kv;

/* Bytes of a record besides the value, as an estimate. */
#define BR_KV_RECORD_MORE 2048

/* Do the queues of the disk have room for a change of `key` by `size` bytes? */
bool br_kv_has_room(const struct br_kv *kv, struct bruit_bytes key, size_t size);

/* Makes a write of our own, and sends it to the others when it is durable. */
int br_kv_put_local(struct br_kv *kv, const struct br_kv_put *put);

struct br_kv_waiter {
    uint32_t request;     /* 0: none */
    bruit_time copy_time; /* how long we try to get a second copy, for which copies.c must have room; 0: not at all */
    bool awaits_copy;     /* `request` does; else the write is one of a series */
};
/* The same for a write that the program waits for. */
int br_kv_put_awaited(struct br_kv *kv, const struct br_kv_put *put, struct br_kv_waiter waiter);

/* These merge what a peer has sent. They return 0, or the error of the store. */
int br_kv_apply_write(struct br_kv *kv, const struct br_kv_write *write, struct br_kv_merged *merged);
/* With `forward`, new siblings are announced to all. */
int br_kv_apply_key(struct br_kv *kv, const struct br_kv_state *state, bool forward);
/* As br_kv_apply_write(), without looking for a fork. The write may point into the store. */
int br_kv_commit_write(struct br_kv *kv, const struct br_kv_write *write, struct br_kv_merged *merged);

#endif
