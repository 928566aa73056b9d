/*
 * A write replaces the values that its member holds, and before the first sync that may be none. The cluster's value
 * then stays as a weaker sibling. Below a permanent value this does no harm, but it would show again when a value with
 * a lifetime ends. So we note such *early* writes, and after the first sync delete the siblings that are older.
 *
 * That never changes the winner. If our value has ended or was replaced by then, we delete nothing: a member that syncs
 * days later must not remove what others have been reading all along.
 */
#include "base/check.h"
#include "module/kv/core.h"

/* Keys that one tick handles. */
#define EARLY_AT_ONCE 256

struct early_write {
    struct br_buf *key; /* held */
    uint64_t hlc;
};

void br_kv_early_init(struct br_kv *kv)
{
    br_ring_init(&kv->early.writes, kv->alloc, sizeof(struct early_write), br_kv_limits_default().keys_max);
}

static void drop_early_write(struct br_kv *kv)
{
    const struct early_write *write = br_ring_front(&kv->early.writes);
    BR_ASSERT(write != NULL);
    br_buf_drop(kv->alloc, write->key);
    (void)br_ring_pop(&kv->early.writes);
    br_ring_trim(&kv->early.writes, 0);
}

void br_kv_early_fini(struct br_kv *kv)
{
    while (br_ring_count(&kv->early.writes) > 0)
        drop_early_write(kv);
    br_ring_fini(&kv->early.writes);
}

/* Does the key (or BR_KV_NONE) show a value with a lifetime that this process has written? */
static bool shows_own_mortal(const struct br_kv *kv, uint32_t key)
{
    const struct br_kv_store *s = &kv->store;
    if (key == BR_KV_NONE)
        return false;
    for (uint32_t i = br_kv_store_first(s, key); i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(s, i);
        if (!sibling->is_delete && sibling->life != BR_KV_FOREVER &&
            br_kv_store_dot(s, i).actor == s->actor && br_kv_sibling_expires(sibling) > br_kv_now(kv))
            return true;
    }
    return false;
}

/* The renewal of a value needs no second note. */
int br_kv_early_put(struct br_kv *kv, const struct br_kv_put *put, uint32_t request)
{
    if (!kv->catchup.is_active || put->life == BR_KV_FOREVER || !put->replaces_all ||
        shows_own_mortal(kv, br_kv_store_find(&kv->store, put->key)))
        return br_kv_put_local(kv, put, request);
    struct br_buf *key = br_buf_new(kv->alloc, put->key);
    int status = key == NULL ? BRUIT_ENOMEM : br_ring_reserve(&kv->early.writes, 1);
    if (status == 0)
        status = br_kv_put_local(kv, put, request);
    if (status == 0)
        *(struct early_write *)br_ring_push(&kv->early.writes) = (struct early_write){key, put->hlc};
    else
        br_buf_drop(kv->alloc, key);
    return status;
}

/* Returns 0, or the error of the store. */
static int delete_older_siblings(struct br_kv *kv, const struct early_write *write)
{
    const struct br_kv_store *s = &kv->store;
    struct br_kv_dot older[BR_KV_SIBLINGS_MAX];
    struct br_kv_put put = {.key = br_buf_bytes(write->key), .is_delete = true, .replaces = older};
    uint32_t key = br_kv_store_find(s, put.key);
    if (!shows_own_mortal(kv, key))
        return 0;
    for (uint32_t i = br_kv_store_first(s, key); i != BR_KV_NONE; i = br_kv_store_next(s, i))
        if (!br_kv_store_sibling(s, i)->is_delete && br_kv_store_sibling(s, i)->hlc < write->hlc)
            older[put.replaces_count++] = br_kv_store_dot(s, i);
    if (put.replaces_count == 0)
        return 0;
    put.hlc = br_kv_clock_tick(&kv->clock, br_kv_now(kv));
    return br_kv_put_local(kv, &put, 0);
}

bruit_time br_kv_early_deadline(const struct br_kv *kv)
{
    bool has_work = br_ring_count(&kv->early.writes) > 0 && kv->catchup.is_done && !kv->is_leaving;
    return has_work ? kv->early.retry_at : BRUIT_NEVER;
}

void br_kv_early_tick(struct br_kv *kv)
{
    for (uint32_t i = 0; i < EARLY_AT_ONCE && br_kv_early_deadline(kv) <= br_kv_now(kv); i++) {
        if (delete_older_siblings(kv, br_ring_front(&kv->early.writes)) == 0)
            drop_early_write(kv);
        else
            kv->early.retry_at = br_time_add(br_kv_now(kv), BRUIT_SECOND);
    }
}
