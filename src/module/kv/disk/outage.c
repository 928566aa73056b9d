/*
 * Disk errors, and the return to a disk that works again.
 *
 * Meanwhile the module continues in memory. No other member has seen our writes that were not durable (core.h).
 * After a restart from the old disk, their dots could be used again. So these writes are made again under a new
 * actor.
 *
 * From time to time a small operation tests the disk. When it succeeds, nobody knows which of our last records it
 * has, and it lacks all later changes. So the whole state is written again: first the keys in portions, then the
 * context that covers them, and our current actor. Only then are writes durable again. A crash before that finds the
 * context and the actor from before the error, and some newer keys. That is the same as a store that was away for a
 * while.
 *
 * Keys that were deleted meanwhile must also be deleted on the disk. Their names are remembered for this; there are
 * at most as many as the disk had keys.
 */
#include "base/check.h"
#include "module/kv/core.h"

/* The interval of test operations. A host that retries failed operations queues each of them, so keep it long. */
#define TRY_EVERY (10 * BRUIT_SECOND)

/* Bytes that recovery writes at a time. The rest of the queue is for new changes. */
#define PORTION_SIZE (BRUIT_STORE_QUEUE_MAX / 4)

/* ------------------------------------------------------------------ changes during an outage */

void br_kv_outage_before_change(const struct br_kv *kv, struct bruit_bytes key, struct br_kv_before *before)
{
    uint32_t slot = br_kv_disk_is_failed(&kv->disk) ? br_kv_store_find(&kv->store, key) : BR_KV_NONE;
    before->is_recorded = slot != BR_KV_NONE && br_kv_store_key(&kv->store, slot)->is_recorded;
}

void br_kv_outage_after_change(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_before *before)
{
    BR_ASSERT(kv->disk.state != BR_KV_DISK_WORKING);
    struct br_kv_disk *disk = &kv->disk;
    uint32_t slot = br_kv_disk_is_failed(&kv->disk) ? br_kv_store_find(&kv->store, key) : BR_KV_NONE;
    if (br_kv_store_has(&kv->store, slot)) {
        if (disk->state == BR_KV_DISK_RECOVERING)
            br_kv_disk_save_key(kv, key, slot);
        return;
    }
    if (!before->is_recorded)
        return;
    if (slot != BR_KV_NONE)
        br_kv_store_set_recorded(&kv->store, slot, false);
    br_kv_disk_mark_deleted(kv, key);
}

/* ------------------------------------------------------------------ failure */

/* Removes our writes that never became durable from a past. A restart gives their dots to other writes. */
static uint32_t keep_durable(struct br_kv_past *past, uint32_t count, uint64_t actor, uint64_t durable)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool is_lost = past[i].dot.actor == actor && past[i].dot.counter > durable;
        if (is_lost && (!past[i].is_prefix || durable == 0))
            continue;
        past[kept] = past[i];
        if (is_lost)
            past[kept].dot.counter = durable; /* of a prefix, what is left */
        kept++;
    }
    return kept;
}

static struct br_kv_put in_place_of(const struct br_kv_write *old)
{
    return (struct br_kv_put){.key = old->key,
                              .value = old->value,
                              .is_delete = old->is_delete,
                              .life = old->life,
                              .ttl_ms = old->ttl_ms,
                              .owner = old->owner,
                              .hlc = old->hlc,
                              .replaces = &old->dot,
                              .replaces_count = 1};
}

/*
 * Repeats a write under our new actor. Neither the message nor the store may keep the old dot in its past: a restart
 * uses that dot again. Returns false if the write was replaced meanwhile.
 */
static bool reissue_write(struct br_kv *kv, struct br_kv_wait *wait)
{
    BR_ASSERT(wait->kind == BR_KV_WAIT_WRITE);
    struct br_kv_past past[BR_KV_PAST_MAX], ignored[BR_KV_PAST_MAX];
    struct br_kv_write old, write;
    struct br_reader r;
    struct br_kv_merged merged;
    struct br_kv_before before;
    br_reader_init(&r, br_kv_item_bytes(wait->item));
    br_kv_read_item(&r, br_bytes(NULL, 0), &old, past);
    uint32_t slot = r.failed ? BR_KV_NONE : br_kv_store_find(&kv->store, old.key);
    if (slot == BR_KV_NONE || br_kv_store_find_dot(&kv->store, slot, old.dot) == BR_KV_NONE)
        return false;
    struct br_kv_put put = in_place_of(&old);
    br_kv_outage_before_change(kv, old.key, &before);
    struct br_buf *item = br_kv_item_space(kv, &put);
    if (item == NULL || br_kv_store_put(&kv->store, &put, br_kv_now(kv), &write, ignored, &merged) != 0) {
        br_buf_drop(kv->alloc, item);
        return false;
    }
    br_kv_outage_after_change(kv, old.key, &before); /* of a delete nothing may be left */
    write.past = past;
    write.past_count = keep_durable(past, old.past_count, old.dot.actor, kv->disk.durable);
    br_kv_item_fill(item, &write);
    uint32_t sibling = br_kv_store_find_dot(&kv->store, slot, write.dot);
    if (sibling != BR_KV_NONE) /* comparisons must send the same past as the message */
        br_kv_store_set_past(&kv->store, sibling, past, write.past_count);
    br_kv_wait_release(kv, wait);
    wait->item = item;
    wait->dot = write.dot;
    return true;
}

static void end_waits(struct br_kv *kv, int error)
{
    struct br_kv_disk *disk = &kv->disk;
    while (br_ring_front(&disk->waits) != NULL) {
        struct br_kv_wait wait = br_kv_wait_pop(disk);
        if (wait.kind != BR_KV_WAIT_WRITE || reissue_write(kv, &wait)) {
            br_kv_wait_finish(kv, &wait, error);
            continue;
        }
        br_kv_request_durable(kv, wait.request, wait.dot, NULL, error);
        br_kv_wait_release(kv, &wait);
    }
}

static void enter_failed(struct br_kv *kv)
{
    BR_ASSERT(kv->disk.state != BR_KV_DISK_NONE);
    struct br_kv_disk *disk = &kv->disk;
    disk->state = BR_KV_DISK_FAILED;
    disk->has_dropped_op = false;
    disk->awaited = 0;
    disk->try_at = disk->needs_restart ? BRUIT_NEVER : br_time_add(br_kv_now(kv), TRY_EVERY);
}

static const char *why_it_failed(int error)
{
    return error == BRUIT_EFULL ? "it is full: make room" : bruit_strerror(error);
}

static void begin_outage(struct br_kv *kv, int error)
{
    BR_ASSERT(kv->disk.state == BR_KV_DISK_WORKING);
    BR_ASSERT(error != 0);
    struct br_kv_disk *disk = &kv->disk;
    uint64_t old = kv->store.actor, durable = disk->durable;
    BR_TRACE(kv->tracer, kv_disk_failed, .why = why_it_failed(error));
    enter_failed(kv);
    if (disk->stored >= disk->actor_token) /* else the disk still names the actor before */
        disk->failed_actor = old;
    disk->has_actor = false;
    br_kv_actor_end(kv);
    br_kv_store_set_actor(&kv->store, br_kv_actor_draw(kv), 0);
    end_waits(kv, error);
    /* A restart uses these dots again, so our context must not cover them. */
    br_kv_context_take_back(&kv->store.context, (struct br_kv_dot){.actor = old, .counter = durable});
    br_kv_notify_watchers(kv);
}

/* ------------------------------------------------------------------ recovery */

/* Deletes a record that does not exist. */
static void test_disk(struct br_kv *kv)
{
    BR_ASSERT(kv->disk.state == BR_KV_DISK_FAILED);
    struct br_kv_disk *disk = &kv->disk;
    if (disk->needs_restart ||
        bruit_host_store(kv->host, br_bytes_text("?"), br_bytes(NULL, 0), &disk->awaited) != 0)
        enter_failed(kv);
    else
        disk->try_at = BRUIT_NEVER;
}

/* All keys are queued, so the context that covers them may follow. */
static void end_outage(struct br_kv *kv)
{
    BR_ASSERT(kv->disk.state == BR_KV_DISK_RECOVERING);
    BR_ASSERT(br_ring_count(&kv->disk.waits) == 0);
    struct br_kv_disk *disk = &kv->disk;
    uint64_t last = disk->token;
    disk->state = BR_KV_DISK_WORKING;
    kv->actors.confirmations_due = 0;
    disk->awaited = 0;
    disk->durable = kv->store.counter;
    disk->deltas = BR_KV_DELTAS_MAX; /* the disk may have any of them */
    br_kv_disk_save_context(kv);
    if (disk->token == last)
        disk->has_dropped_op = true; /* no memory for the context */
    br_kv_disk_save_actor(kv);
    if (kv->actors.has_forgotten)
        br_kv_disk_save_forgotten(kv);
    BR_TRACE(kv->tracer, kv_disk_back, .count = kv->store.live_keys);
}

/* Returns false after the last key. Dirty keys stay dirty, because the recovery may fail. */
static bool recover_key(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    if (disk->dirty_next < disk->dirty_count) {
        struct bruit_bytes name = br_buf_bytes(disk->dirty[disk->dirty_next++].key);
        br_kv_disk_save_key(kv, name, br_kv_store_find(&kv->store, name));
        return true;
    }
    uint32_t slot = br_kv_store_next_slot(&kv->store, disk->cursor);
    if (slot == BR_KV_NONE)
        return false;
    br_kv_disk_save_key(kv, br_kv_store_name(&kv->store, slot), slot);
    disk->cursor = slot + 1;
    return true;
}

static void recover_portion(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    disk->bytes = disk->mark_bytes = 0;
    while (disk->bytes < PORTION_SIZE && !disk->has_dropped_op)
        if (!recover_key(kv)) {
            end_outage(kv);
            return;
        }
    disk->awaited = disk->token;
}

static void on_outage_result(struct br_kv *kv, uint64_t token, int status)
{
    struct br_kv_disk *disk = &kv->disk;
    bool is_answer = disk->awaited != 0 && token >= disk->awaited;
    if (disk->needs_restart || (status != 0 && (is_answer || disk->state == BR_KV_DISK_RECOVERING))) {
        enter_failed(kv);
        return;
    }
    if (!is_answer)
        return;
    if (disk->state != BR_KV_DISK_RECOVERING)
        disk->cursor = disk->dirty_next = 0;
    disk->state = BR_KV_DISK_RECOVERING;
    disk->stored = token;
    recover_portion(kv);
}

/* ------------------------------------------------------------------ results and time */

void br_kv_disk_stored(struct br_kv *kv, uint64_t token, int status)
{
    struct br_kv_disk *disk = &kv->disk;
    if (disk->state != BR_KV_DISK_WORKING)
        on_outage_result(kv, token, status);
    else if (status == 0 && !disk->has_dropped_op)
        br_kv_disk_settle(kv, token < disk->token ? token : disk->token);
    else /* after a dropped operation, success does not make the waiting writes durable */
        begin_outage(kv, status != 0 ? status : BRUIT_ENOMEM);
}

bruit_time br_kv_disk_deadline(const struct br_kv *kv)
{
    const struct br_kv_disk *disk = &kv->disk;
    return disk->has_dropped_op ? 0 : disk->state == BR_KV_DISK_WORKING ? BRUIT_NEVER : disk->try_at;
}

void br_kv_disk_tick(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    if (disk->state == BR_KV_DISK_WORKING && disk->has_dropped_op)
        begin_outage(kv, BRUIT_ENOMEM);
    else if (disk->has_dropped_op)
        enter_failed(kv);
    else if (disk->state != BR_KV_DISK_WORKING && disk->try_at <= br_kv_now(kv))
        test_disk(kv);
}
