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
#include "module/kv/core.h"

/* As often as an administrator may look whether there is room again. A host that keeps what it could not write, to try
 * it again in order, keeps one more tiny operation each time. */
#define TRY_EVERY (10 * BRUIT_SECOND)

/* Of the store at a time: what changes meanwhile finds room in the queue, too. */
#define ANEW_AT_ONCE (BRUIT_STORE_QUEUE_MAX / 4)

/* ------------------------------------------------------------------ meanwhile */

void br_kv_outage_before(const struct br_kv *kv, struct bruit_bytes key, struct br_kv_before *before)
{
    uint32_t slot = kv->disk.is_failed ? br_kv_store_find(&kv->store, key) : BR_KV_NONE;
    before->is_recorded = slot != BR_KV_NONE && br_kv_store_key(&kv->store, slot)->is_recorded;
}

void br_kv_outage_key(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_before *before)
{
    struct br_kv_disk *disk = &kv->disk;
    uint32_t slot = disk->is_failed ? br_kv_store_find(&kv->store, key) : BR_KV_NONE;
    if (br_kv_store_has(&kv->store, slot)) {
        if (disk->is_returning)
            br_kv_disk_record(kv, key, slot);
        return;
    }
    if (!before->is_recorded)
        return;
    if (slot != BR_KV_NONE)
        br_kv_store_recorded(&kv->store, slot, false);
    br_kv_disk_owe_name(kv, key);
}

/* ------------------------------------------------------------------ it fails */

/*
 * What a write replaced, without those of ours that were never durable: a restart gives their dots to other writes,
 * which nobody has replaced.
 */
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

/* The write once more as another actor's: what it replaced, but not the dot that it had. False: it is gone by now. */
static bool write_anew(struct br_kv *kv, struct br_kv_wait *wait)
{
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
    br_kv_outage_before(kv, old.key, &before);
    struct br_buf *item = br_kv_item_space(kv, &put);
    if (item == NULL || br_kv_store_put(&kv->store, &put, br_kv_now(kv), &write, ignored, &merged) != 0) {
        br_buf_drop(kv->alloc, item);
        return false;
    }
    br_kv_outage_key(kv, old.key, &before); /* of a delete nothing may be left */
    write.past = past;
    write.past_count = keep_durable(past, old.past_count, old.dot.actor, kv->disk.durable);
    br_kv_item_fill(item, &write);
    uint32_t sibling = br_kv_store_find_dot(&kv->store, slot, write.dot);
    if (sibling != BR_KV_NONE) /* a comparison tells as much as the message */
        br_kv_store_set_past(&kv->store, sibling, past, write.past_count);
    br_kv_disk_forget_wait(kv, wait);
    wait->item = item;
    wait->dot = write.dot;
    return true;
}

static void end_waits(struct br_kv *kv, int error)
{
    struct br_kv_disk *disk = &kv->disk;
    while (br_ring_front(&disk->waits) != NULL) {
        struct br_kv_wait wait = br_kv_disk_pop_wait(disk);
        if (wait.is_promise || wait.is_gone || write_anew(kv, &wait)) {
            br_kv_disk_come_true(kv, &wait, error);
            continue;
        }
        br_kv_request_durable(kv, wait.request, wait.dot, NULL, error);
        br_kv_disk_forget_wait(kv, &wait);
    }
}

static void try_later(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    disk->is_returning = disk->is_broken = false;
    disk->awaited = 0;
    disk->try_at = disk->is_lost ? BRUIT_NEVER : br_time_add(br_kv_now(kv), TRY_EVERY);
}

static const char *why_it_failed(int error)
{
    return error == BRUIT_EFULL ? "it is full: make room" : bruit_strerror(error);
}

static void give_up(struct br_kv *kv, int error)
{
    struct br_kv_disk *disk = &kv->disk;
    uint64_t old = kv->store.actor, durable = disk->durable;
    BR_TRACE(kv->tracer, kv_disk_failed, .why = why_it_failed(error));
    disk->is_on = false;
    disk->is_failed = true;
    try_later(kv);
    if (disk->stored >= disk->actor_token) /* else a restart finds the one before, once more */
        disk->refused = old;
    disk->has_actor = false;
    br_kv_end_name(kv);
    br_kv_store_be(&kv->store, br_kv_draw_actor(kv), 0);
    end_waits(kv, error);
    /* No write bears these dots any more, and a restart will use them again: nobody may think that they were seen. */
    br_kv_context_take_back(&kv->store.context, (struct br_kv_dot){.actor = old, .counter = durable});
    br_kv_changed(kv);
}

/* ------------------------------------------------------------------ the way back */

/* Deletes a record that never is. */
static void try_disk(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    if (disk->is_lost ||
        bruit_host_store(kv->host, br_bytes_text("?"), br_bytes(NULL, 0), &disk->awaited) != 0)
        try_later(kv);
    else
        disk->try_at = BRUIT_NEVER;
}

/* The disk has all keys. What follows covers them; with that it is what a store that never failed would have. */
static void be_back(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    uint64_t last = disk->token;
    disk->is_returning = disk->is_failed = false;
    disk->doubts = 0;
    disk->is_on = true;
    disk->awaited = 0;
    disk->durable = kv->store.counter;
    disk->deltas = BR_KV_DELTAS_MAX; /* it may have any of them */
    br_kv_disk_context(kv);
    if (disk->token == last)
        disk->is_broken = true; /* no memory for it: we give up once more */
    br_kv_disk_actor(kv);
    if (kv->has_forgotten)
        br_kv_disk_forgot(kv);
    BR_TRACE(kv->tracer, kv_disk_back, .count = kv->store.live_keys);
}

/* False: that was all. What is owed stays so: it may be needed again, and is paid once the disk is on. */
static bool record_next(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    if (disk->owed_next < disk->owed_count) {
        struct bruit_bytes name = br_buf_bytes(disk->owed[disk->owed_next++].key);
        br_kv_disk_record(kv, name, br_kv_store_find(&kv->store, name));
        return true;
    }
    uint32_t slot = br_kv_store_next_slot(&kv->store, disk->cursor);
    if (slot == BR_KV_NONE)
        return false;
    br_kv_disk_record(kv, br_kv_store_name(&kv->store, slot), slot);
    disk->cursor = slot + 1;
    return true;
}

static void record_more(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    disk->bytes = disk->mark_bytes = 0;
    while (disk->bytes < ANEW_AT_ONCE && !disk->is_broken)
        if (!record_next(kv)) {
            be_back(kv);
            return;
        }
    disk->awaited = disk->token;
}

static void hear(struct br_kv *kv, uint64_t token, int status)
{
    struct br_kv_disk *disk = &kv->disk;
    bool is_answer = disk->awaited != 0 && token >= disk->awaited;
    if (disk->is_lost || (status != 0 && (is_answer || disk->is_returning))) {
        try_later(kv);
        return;
    }
    if (!is_answer)
        return;
    if (!disk->is_returning)
        disk->cursor = disk->owed_next = 0;
    disk->is_returning = true;
    disk->stored = token;
    record_more(kv);
}

/* ------------------------------------------------------------------ what the host says, and time */

void br_kv_disk_stored(struct br_kv *kv, uint64_t token, int status)
{
    struct br_kv_disk *disk = &kv->disk;
    if (!disk->is_on)
        hear(kv, token, status);
    else if (status == 0 && !disk->is_broken)
        br_kv_disk_settle(kv, token < disk->token ? token : disk->token);
    else /* what was not even handed over waits with the others, and is not durable with them */
        give_up(kv, status != 0 ? status : BRUIT_ENOMEM);
}

bruit_time br_kv_disk_deadline(const struct br_kv *kv)
{
    const struct br_kv_disk *disk = &kv->disk;
    return disk->is_broken ? 0 : disk->is_on ? BRUIT_NEVER : disk->try_at;
}

void br_kv_disk_tick(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    if (disk->is_on && disk->is_broken)
        give_up(kv, BRUIT_ENOMEM);
    else if (disk->is_broken)
        try_later(kv);
    else if (!disk->is_on && disk->try_at <= br_kv_now(kv))
        try_disk(kv);
}
