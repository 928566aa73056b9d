/* Batches for the disk; see store.h. */
#include "driver/uv/store.h"

#include "driver/uv/driver.h"

#include <stdlib.h>
#include <string.h>

/* A batch takes no more once it has so much: some tens of milliseconds of a plain disk, and of the engine's queue
 * (BRUIT_STORE_QUEUE_MAX) a quarter. */
#define BATCH_BYTES (4u << 20)
#define BATCH_OPS 8192

/* A full disk is looked at again after this, and whenever it is, one batch is tried. */
#define RETRY_AFTER BRUIT_SECOND

static uint8_t *put(uint8_t *at, struct bruit_bytes *bytes)
{
    if (bytes->size > 0)
        memcpy(at, bytes->data, bytes->size);
    bytes->data = at;
    return at + bytes->size;
}

/* Copies a failed batch, because the engine frees it when it hears the result. */
static bool copy_batch(struct br_uv_store *store)
{
    for (; store->copied < store->count; store->copied++) {
        struct bruit_store_op *op = &store->ops[store->copied];
        uint8_t *block = malloc(op->space.size + op->key.size + op->value.size + 1); /* never of size 0 */
        if (block == NULL)
            return false;
        (void)put(put(put(block, &op->space), &op->key), &op->value);
    }
    return true;
}

static bool reserve_op(struct br_uv_store *store)
{
    size_t room = store->room == 0 ? 16 : 2 * store->room;
    struct bruit_store_op *ops = store->count < store->room ? NULL : realloc(store->ops, room * sizeof *ops);
    if (ops != NULL) {
        store->ops = ops;
        store->room = room;
    }
    return store->count < store->room;
}

static void drop_batch(struct br_uv_store *store)
{
    for (size_t i = 0; i < store->copied; i++)
        free((void *)store->ops[i].space.data);
    free(store->ops);
    store->ops = NULL;
    store->count = store->copied = store->room = store->bytes = 0;
}

/* Everything up to `token` is durable, or is not. */
static void tell(struct bruit_uv *uv, uint64_t token, int status)
{
    if (token <= uv->store.told)
        return;
    uv->store.told = token;
    if (status != 0)
        uv->stats.store_failed++;
    if (uv->closing)
        return;
    (void)bruit_stored(uv->engine, token, status, bruit_uv_now(uv)); /* The modules see to it. */
    uv->again = true;
}

/* Without memory the batch ends early. All later writes must then be lost too; the modules write them again. */
static void abandon_writes(struct bruit_uv *uv, uint64_t last)
{
    struct bruit_store_op op;
    uv->store.count = uv->store.copied;
    if (uv->store.count == 0) {
        drop_batch(&uv->store);
        uv->store.retry_at = 0;
    }
    while (bruit_next_store_op(uv->engine, &op))
        last = op.token;
    tell(uv, last, BRUIT_ENOMEM);
}

/* Fills the batch. */
static void pull(struct bruit_uv *uv)
{
    struct br_uv_store *store = &uv->store;
    struct bruit_store_op op;
    while (store->bytes < BATCH_BYTES && store->count < BATCH_OPS && bruit_next_store_op(uv->engine, &op)) {
        if (!reserve_op(store)) {
            abandon_writes(uv, op.token);
            return;
        }
        store->ops[store->count++] = op;
        store->bytes += op.space.size + op.key.size + op.value.size;
    }
}

/* On the other thread: the batch is this one's until `done` was called. */
static void work(void *context)
{
    struct bruit_uv *uv = context;
    struct br_uv_store *store = &uv->store;
    store->status = store->write(store->context, store->ops, store->count);
}

static void done(void *context);

static void start(struct bruit_uv *uv)
{
    uv->store.is_busy = true;
    if (uv->store.worker.run == NULL)
        br_uv_worker_init(&uv->store.worker, uv->loop, work, done, uv);
    br_uv_worker_run(&uv->store.worker);
}

static void on_store_closed(void *context)
{
    br_uv_handle_closed(context);
}

static void done(void *context)
{
    struct bruit_uv *uv = context;
    struct br_uv_store *store = &uv->store;
    uint64_t last = store->ops[store->count - 1].token;
    store->is_busy = false;
    int status = store->status == BRUIT_UV_STORE_DROP ? BRUIT_EFULL : store->status;
    uv->stats.wakeups++;
    uv->stats.store_batches++;
    if (status == 0)
        uv->stats.store_ops += store->count;
    if (status == 0 || store->status == BRUIT_UV_STORE_DROP)
        drop_batch(store);
    store->retry_at = store->count == 0 ? 0 : bruit_uv_now(uv) + RETRY_AFTER;
    if (copy_batch(store))
        tell(uv, last, status);
    else
        abandon_writes(uv, last);
    if (!uv->closing) {
        br_uv_turn(uv);
        return;
    }
    if (status == 0)
        pull(uv);
    if (status != 0 || store->count == 0)
        br_uv_worker_close(&store->worker, on_store_closed);
    else
        start(uv);
}

void br_uv_store_run(struct bruit_uv *uv)
{
    struct br_uv_store *store = &uv->store;
    if (store->write == NULL || store->is_busy)
        return;
    if (store->retry_at != 0 && store->retry_at > bruit_uv_now(uv))
        return;
    pull(uv);
    if (store->count > 0)
        start(uv);
}

bruit_time br_uv_store_deadline(const struct br_uv_store *store)
{
    return store->retry_at == 0 || store->is_busy ? BRUIT_NEVER : store->retry_at;
}

void br_uv_store_close(struct bruit_uv *uv)
{
    struct br_uv_store *store = &uv->store;
    if (store->write == NULL || uv->engine == NULL)
        return;
    if (!store->is_busy) {
        pull(uv);
        if (store->count > 0)
            start(uv);
        else if (store->worker.run != NULL)
            br_uv_worker_close(&store->worker, on_store_closed);
        else
            return;
    }
    uv->handle_count++;
}

void br_uv_store_fini(struct br_uv_store *store)
{
    drop_batch(store);
}
