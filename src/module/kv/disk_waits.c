/* Holds back our writes and acknowledgements until their records are durable. */
#include "base/check.h"
#include "module/kv/core.h"

/* With more waits than this, a search for each path of a comparison would cost too much. */
#define LOOKED_AT_MAX 256

bool br_kv_is_exposed(const struct br_kv *kv, struct br_kv_dot dot)
{
    if (kv->disk.state != BR_KV_DISK_WORKING)
        return true;
    if (dot.actor == kv->store.actor)
        return dot.counter <= kv->waits.durable;
    return dot.actor != kv->waits.former.actor || dot.counter <= kv->waits.former.counter;
}

bool br_kv_waits_end_actor(struct br_kv *kv)
{
    struct br_kv_waits *waits = &kv->waits;
    if (kv->disk.state == BR_KV_DISK_WORKING && waits->durable < kv->store.counter) {
        if (waits->former.actor != 0)
            return false;
        waits->former = (struct br_kv_dot){kv->store.actor, waits->durable};
        waits->former_token = kv->disk.token;
    }
    waits->durable = 0;
    return true;
}

bool br_kv_key_is_exposed(const struct br_kv *kv, uint32_t key)
{
    const struct br_kv_store *s = &kv->store;
    for (uint32_t i = br_kv_store_first(s, key); i != BR_KV_NONE; i = br_kv_store_next(s, i))
        if (!br_kv_is_exposed(kv, br_kv_store_dot(s, i)))
            return false;
    return true;
}

bool br_kv_has_pending_delete(const struct br_kv *kv, struct br_kv_path path)
{
    const struct br_kv_waits *waits = &kv->waits;
    uint32_t count = br_ring_count(&waits->ring);
    if (waits->deletes == 0 || count > LOOKED_AT_MAX)
        return waits->deletes > 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct br_kv_wait *wait = br_ring_at(&waits->ring, i);
        if (wait->is_delete && br_kv_path_has(path, wait->hash))
            return true;
    }
    return false;
}

void br_kv_waits_init(struct br_kv *kv)
{
    br_ring_init(&kv->waits.ring, kv->alloc, sizeof(struct br_kv_wait), BR_KV_WAITS_MAX);
}

void br_kv_waits_fini(struct br_kv *kv)
{
    for (struct br_kv_wait *wait; (wait = br_ring_front(&kv->waits.ring)) != NULL;) {
        br_buf_drop(kv->alloc, wait->item);
        (void)br_ring_pop(&kv->waits.ring);
    }
    br_ring_fini(&kv->waits.ring);
}

/* After an error of the disk we send our write all the same. That is safe, because the next process has another
 * actor, and cannot use the dot again. */
static void finish_wait(struct br_kv *kv, const struct br_kv_wait *wait, int error)
{
    if (wait->kind == BR_KV_WAIT_ACK) {
        br_kv_send_ack(kv, &wait->to, wait->ack, wait->dot, error == 0 ? 0 : 1);
        return;
    }
    if (wait->dot.actor == kv->store.actor && wait->dot.counter > kv->waits.durable)
        kv->waits.durable = wait->dot.counter;
    if (wait->dot.actor == kv->waits.former.actor && wait->dot.counter > kv->waits.former.counter)
        kv->waits.former.counter = wait->dot.counter;
    br_kv_publish(kv, wait->dot, wait->item);
    br_kv_request_durable(kv, wait->request, wait->dot, wait->item, error);
    br_buf_drop(kv->alloc, wait->item);
}

void br_kv_wait(struct br_kv *kv, const struct br_kv_wait *wait)
{
    BR_ASSERT((wait->item == NULL) == (wait->kind == BR_KV_WAIT_ACK));
    struct br_kv_disk *disk = &kv->disk;
    if (disk->state != BR_KV_DISK_WORKING || (disk->stored >= disk->token && !disk->has_dropped_op)) {
        finish_wait(kv, wait, br_kv_disk_is_failed(disk) ? BRUIT_EIO : 0);
        return;
    }
    struct br_kv_wait *place = br_ring_push(&kv->waits.ring);
    if (place != NULL) {
        *place = *wait;
        place->token = disk->token;
        kv->waits.deletes += wait->is_delete;
        return;
    }
    disk->has_dropped_op = true; /* no memory for the wait: a comparison spreads the write */
    br_kv_request_durable(kv, wait->request, wait->dot, NULL, BRUIT_ENOMEM);
    br_buf_drop(kv->alloc, wait->item);
}

void br_kv_waits_settle(struct br_kv *kv, int error)
{
    BR_ASSERT(error == 0 || br_kv_disk_is_failed(&kv->disk));
    struct br_kv_waits *waits = &kv->waits;
    for (struct br_kv_wait *front;
         (front = br_ring_front(&waits->ring)) != NULL && (error != 0 || front->token <= kv->disk.stored);) {
        struct br_kv_wait wait = *front;
        (void)br_ring_pop(&waits->ring);
        waits->deletes -= wait.is_delete;
        finish_wait(kv, &wait, error);
    }
    if (kv->disk.state != BR_KV_DISK_WORKING)
        waits->durable = kv->store.counter;
    if (kv->disk.state != BR_KV_DISK_WORKING || waits->former_token <= kv->disk.stored)
        waits->former = (struct br_kv_dot){0};
    br_kv_actor_renew_if_impersonated(kv); /* the renewal may have waited for these writes */
}
