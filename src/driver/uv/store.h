/*
 * The disk: passes the engine's writes to the program in batches, on another thread (work.h).
 *
 * There is one batch at a time. Later writes wait in the engine and form the next batch. So under load many writes
 * share one wait for the disk (group commit), and a single write does not wait for others.
 *
 * The disk must always hold a prefix of the writes, because modules first write their data and then a record which
 * says that it is there. So a failed batch is reported to the engine at once, but kept and repeated together with
 * later writes. Nothing newer is written without it, unless the program answers BRUIT_UV_STORE_DROP.
 */
#ifndef BR_UV_STORE_H
#define BR_UV_STORE_H

#include "driver/uv/work.h"

#include <bruit/uv.h>

struct br_uv_store {
    bruit_uv_store_fn write; /* NULL: there is no store */
    void *context;
    struct bruit_store_op *ops; /* the batch; its bytes are the engine's until their result is reported */
    size_t count, room;
    size_t copied; /* the first ops, which have failed, own a block each; it begins at their `space` */
    size_t bytes;
    uint64_t told;       /* up to this token the engine has its answer */
    bruit_time retry_at; /* of a batch that failed; 0: none has */
    struct br_uv_worker worker; /* all zero before the first batch */
    bool is_busy; /* the batch is another thread's */
    int status;   /* what the other thread's attempt gave */
};

/* Takes what the engine wants stored, unless a batch is under way. At the end of a turn. */
void br_uv_store_run(struct bruit_uv *uv);

/* When a batch that failed is tried again; BRUIT_NEVER when none has. */
bruit_time br_uv_store_deadline(const struct br_uv_store *store);

/* Writes what is left, and counts as a handle until that is done. */
void br_uv_store_close(struct bruit_uv *uv);

void br_uv_store_fini(struct br_uv_store *store);

#endif
