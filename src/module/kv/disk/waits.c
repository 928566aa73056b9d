/* Holds back our writes and acknowledgements until their records are durable. */
#include "base/check.h"
#include "module/kv/core.h"

/* With more waits than this, a search for each path of a comparison would cost too much. */
#define LOOKED_AT_MAX 256

bool br_kv_is_exposed(const struct br_kv *kv, struct br_kv_dot dot)
{
    return kv->disk.state != BR_KV_DISK_WORKING || dot.actor != kv->store.actor ||
           dot.counter <= kv->disk.durable;
}

bool br_kv_key_is_exposed(const struct br_kv *kv, uint32_t key)
{
    const struct br_kv_store *s = &kv->store;
    for (uint32_t i = br_kv_store_first(s, key); i != BR_KV_NONE; i = br_kv_store_next(s, i))
        if (!br_kv_is_exposed(kv, br_kv_store_dot(s, i)))
            return false;
    return true;
}

void br_kv_wait_release(struct br_kv *kv, struct br_kv_wait *wait)
{
    br_buf_drop(kv->alloc, wait->item);
    wait->item = NULL;
}

void br_kv_wait_finish(struct br_kv *kv, struct br_kv_wait *wait, int error)
{
    if (wait->kind == BR_KV_WAIT_REMOVAL) {
        if (error != 0)
            br_kv_disk_mark_deleted(kv, br_buf_bytes(wait->item));
    } else if (wait->kind == BR_KV_WAIT_ACK) {
        br_kv_send_ack(kv, &wait->to, wait->ack, wait->dot, error == 0 ? 0 : 1);
    } else {
        if (kv->disk.state == BR_KV_DISK_WORKING && error == 0 && wait->dot.actor == kv->store.actor)
            kv->disk.durable = wait->dot.counter;
        br_kv_publish(kv, wait->dot, wait->item);
        br_kv_request_durable(kv, wait->request, wait->dot, wait->item, error);
    }
    br_kv_wait_release(kv, wait);
}

void br_kv_disk_wait(struct br_kv *kv, const struct br_kv_wait *wait)
{
    BR_ASSERT((wait->item == NULL) == (wait->kind == BR_KV_WAIT_ACK));
    struct br_kv_disk *disk = &kv->disk;
    struct br_kv_wait mine = *wait;
    mine.token = disk->token;
    if (disk->state != BR_KV_DISK_WORKING || (disk->stored >= disk->token && !disk->has_dropped_op)) {
        br_kv_wait_finish(kv, &mine, br_kv_disk_is_failed(&kv->disk) ? BRUIT_EIO : 0);
        return;
    }
    struct br_kv_wait *place = br_ring_push(&disk->waits);
    if (place != NULL) {
        *place = mine;
        disk->deletes += mine.is_delete;
        return;
    }
    disk->has_dropped_op = true; /* no memory for the wait: a comparison spreads the write */
    br_kv_request_durable(kv, mine.request, mine.dot, NULL, BRUIT_ENOMEM);
    br_kv_wait_release(kv, &mine);
}

struct br_kv_wait br_kv_wait_pop(struct br_kv_disk *disk)
{
    BR_ASSERT(br_ring_count(&disk->waits) > 0);
    struct br_kv_wait wait = *(struct br_kv_wait *)br_ring_front(&disk->waits);
    (void)br_ring_pop(&disk->waits);
    disk->deletes -= wait.is_delete;
    return wait;
}

bool br_kv_disk_has_pending_delete(const struct br_kv *kv, struct br_kv_path path)
{
    const struct br_kv_disk *disk = &kv->disk;
    uint32_t count = br_ring_count(&disk->waits);
    if (disk->deletes == 0 || count > LOOKED_AT_MAX)
        return disk->deletes > 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct br_kv_wait *wait = br_ring_at(&disk->waits, i);
        if (wait->is_delete && br_kv_path_has(path, wait->hash))
            return true;
    }
    return false;
}

void br_kv_disk_settle(struct br_kv *kv, uint64_t token)
{
    BR_ASSERT(kv->disk.state == BR_KV_DISK_WORKING);
    BR_ASSERT(token <= kv->disk.token);
    BR_ASSERT(kv->disk.mark_bytes <= kv->disk.bytes);
    struct br_kv_disk *disk = &kv->disk;
    disk->stored = token > disk->stored ? token : disk->stored;
    if (disk->mark <= disk->stored) {
        disk->bytes -= disk->mark_bytes;
        disk->mark = disk->token;
        disk->mark_bytes = disk->bytes;
    }
    for (struct br_kv_wait *front;
         (front = br_ring_front(&disk->waits)) != NULL && front->token <= disk->stored;) {
        struct br_kv_wait wait = br_kv_wait_pop(disk);
        br_kv_wait_finish(kv, &wait, 0);
    }
    br_kv_actor_renew_if_impersonated(kv); /* the renewal may have waited for these writes */
}
