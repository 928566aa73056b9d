/*
 * Key-value state on the disk of the host: ordered records, of which a crash keeps a prefix.
 *
 *     k KEY     all siblings of a key; deleted when there are none
 *     d NN      dots in the context that no record of a key shows any more (NN counts from one c to the next)
 *     c         the whole context; all earlier d are deleted
 *     a         the number of this store as an actor; when it was last equal with another one, and how
 *               many of its writes were seen by then
 *     f         exists if actors were forgotten (actors.c)
 *
 * If the context contains a write that no record shows, the write was replaced or deleted. So the context must never
 * be written before the keys: first the key is written, then a context that contains it. If the new record of a key
 * no longer shows a write, that write was in the context before, so its dot is written before the record. If a change
 * brought a write that is not shown (a delete that left nothing), its dot is written after the record. When loading,
 * all writes in records of keys are added to the context. So a new write needs only the record of its key.
 *
 * load.c reads the records, and outage.c handles disk errors.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "module/kv/core.h"

/* Debts paid with each change: 600 bytes each at most, of the 2 MB that are kept free for such things. */
#define PAID_AT_ONCE 128
/* What other writes may add before we notice that the disk is behind. */
#define QUEUE_MARGIN 2097152
#define MS BRUIT_MILLISECOND
/* More writes that wait than this are not looked at one by one for each path that somebody asks for. */
#define LOOKED_AT_MAX 256

void br_kv_disk_init(struct br_kv *kv)
{
    kv->disk.is_on = bruit_host_config(kv->host)->has_store;
    kv->disk.try_at = BRUIT_NEVER;
    br_ring_init(&kv->disk.waits, kv->alloc, sizeof(struct br_kv_wait), BR_KV_WAITS_MAX);
}

void br_kv_disk_forget_wait(struct br_kv *kv, struct br_kv_wait *wait)
{
    br_buf_drop(kv->alloc, wait->item);
    wait->item = NULL;
}

static void forget_owed(struct br_kv *kv)
{
    struct br_kv_disk *disk = &kv->disk;
    while (disk->owed_count > 0)
        br_buf_drop(kv->alloc, disk->owed[--disk->owed_count].key);
    br_alloc_free(kv->alloc, disk->owed, disk->owed_capacity * sizeof *disk->owed);
    disk->owed = NULL;
    disk->owed_capacity = 0;
}

void br_kv_disk_fini(struct br_kv *kv)
{
    for (struct br_kv_wait *wait; (wait = br_ring_front(&kv->disk.waits)) != NULL;) {
        br_kv_disk_forget_wait(kv, wait);
        (void)br_ring_pop(&kv->disk.waits);
    }
    br_ring_fini(&kv->disk.waits);
    br_alloc_free(kv->alloc, kv->disk.names, kv->disk.name_capacity * sizeof *kv->disk.names);
    forget_owed(kv);
}

/* The key is looked up only where its siblings could make the difference. */
bool br_kv_disk_has_room(const struct br_kv *kv, struct bruit_bytes key, size_t size)
{
    const struct br_kv_disk *disk = &kv->disk;
    size_t siblings = BR_KV_SIBLINGS_MAX * (size_t)(BR_KV_VALUE_MAX + 8192);
    if (disk->is_broken || !disk->is_on)
        return !disk->is_broken;
    size_t taken = disk->bytes + size + QUEUE_MARGIN;
    uint32_t slot = taken + siblings < BRUIT_STORE_QUEUE_MAX ? BR_KV_NONE : br_kv_store_find(&kv->store, key);
    if (slot != BR_KV_NONE)
        taken += br_kv_store_key_size(&kv->store, slot);
    return taken < BRUIT_STORE_QUEUE_MAX && !br_ring_is_full(&disk->waits);
}

/* ------------------------------------------------------------------ writing records */

/* What the host does not take now is lost to the disk: as if it had failed. */
static void store(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value)
{
    struct br_kv_disk *disk = &kv->disk;
    if ((!disk->is_on && !disk->is_returning) || disk->is_broken)
        return;
    if (bruit_host_store(kv->host, key, value, &disk->token) != 0) {
        disk->is_broken = true;
        return;
    }
    disk->bytes += key.size + value.size;
    if (disk->mark <= disk->stored) {
        disk->mark = disk->token;
        disk->mark_bytes = disk->bytes;
    }
}

uint64_t br_kv_disk_wall_ms(const struct br_kv *kv)
{
    return br_kv_clock_wall(&kv->clock, br_kv_now(kv)) / MS;
}

void br_kv_disk_actor(struct br_kv *kv)
{
    size_t size = 64 + 20 * (size_t)kv->disk.name_count;
    uint8_t *bytes = br_kv_scratch(kv, size);
    struct br_writer w;
    br_writer_init(&w, bytes, bytes == NULL ? 0 : size);
    bruit_time ago = br_time_since(kv->sync.equal_at, br_kv_now(kv)) / MS;
    if (kv->sync.equal_at == 0 && kv->disk.synced_ms == 0)
        kv->disk.synced_ms =
            br_kv_disk_wall_ms(kv); /* never yet: what others tell meanwhile is no older than this */
    struct br_kv_actor_record record = {.actor = kv->store.actor, .counter = kv->disk.synced_counter};
    if (kv->sync.equal_at == 0)
        record.synced_ms = kv->disk.synced_ms; /* not since we were started: as it was */
    else if (br_kv_disk_wall_ms(kv) > ago)
        record.synced_ms = br_kv_disk_wall_ms(kv) - ago;
    br_kv_write_actor_record(&w, &record);
    for (uint32_t i = 0; i < kv->disk.name_count; i++)
        br_kv_write_name(&w, kv->disk.names[i]);
    if (w.failed)
        kv->disk.is_broken = true; /* no memory: as if the disk had failed */
    else
        store(kv, br_bytes_text("a"), br_writer_bytes(&w));
    if (!kv->disk.has_actor)
        kv->disk.actor_token = kv->disk.token;
    kv->disk.has_actor = true;
}

void br_kv_disk_forgot(struct br_kv *kv)
{
    uint8_t version = BR_KV_VERSION;
    if (kv->disk.is_on)
        store(kv, br_bytes_text("f"), br_bytes(&version, 1));
}

static struct bruit_bytes delta_key(uint8_t key[3], uint32_t index)
{
    key[0] = 'd';
    br_store_u16(key + 1, (uint16_t)index);
    return br_bytes(key, 3);
}

void br_kv_disk_context(struct br_kv *kv)
{
    uint8_t key[3];
    if (!kv->disk.is_on)
        return;
    size_t size = br_kv_context_size_max(&kv->store.context);
    uint8_t *bytes = br_kv_scratch(kv, size);
    struct br_writer w;
    br_writer_init(&w, bytes, bytes == NULL ? 0 : size);
    br_kv_context_encode(&kv->store.context, &w, true);
    if (w.failed)
        return; /* no memory: the records d still say it */
    store(kv, br_bytes_text("c"), br_writer_bytes(&w));
    /* They may speak of actors that are forgotten, and a restart would know those again, by a part of their writes. */
    while (kv->disk.deltas > 0)
        store(kv, delta_key(key, --kv->disk.deltas), br_bytes(NULL, 0));
}

void br_kv_dots(const struct br_kv *kv, struct bruit_bytes key, struct br_kv_before *out)
{
    const struct br_kv_store *s = &kv->store;
    uint32_t slot = br_kv_store_find(s, key);
    out->count = 0;
    if (slot == BR_KV_NONE)
        return;
    for (uint32_t i = br_kv_store_first(s, slot); i != BR_KV_NONE; i = br_kv_store_next(s, i))
        out->dots[out->count++] = br_kv_store_dot(s, i);
}

/* Those of the dots that the context covers and the key does not hold. */
static void store_gone(struct br_kv *kv, uint32_t slot, const struct br_kv_dot *dots, uint32_t count)
{
    uint8_t key[3], bytes[1 + 20 * BR_KV_SIBLINGS_MAX];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_write_u8(&w, BR_KV_VERSION);
    for (uint32_t i = 0; i < count; i++)
        if ((slot == BR_KV_NONE || br_kv_store_find_dot(&kv->store, slot, dots[i]) == BR_KV_NONE) &&
            br_kv_context_covers(&kv->store.context, dots[i]))
            br_kv_write_dot(&w, dots[i]);
    BR_ASSERT(!w.failed);
    if (br_writer_size(&w) == 1)
        return;
    store(kv, delta_key(key, kv->disk.deltas++), br_writer_bytes(&w));
}

/* Room for all siblings of a key as items. */
static size_t siblings_size(const struct br_kv *kv, uint32_t slot)
{
    const struct br_kv_store *s = &kv->store;
    size_t size = 64;
    for (uint32_t i = br_kv_store_first(s, slot); i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        struct br_kv_past past[BR_KV_PAST_MAX];
        struct br_kv_write write;
        br_kv_store_tell(s, i, br_kv_now(kv), &write, past);
        size += br_kv_item_size_max(&write);
    }
    return size;
}

static bool write_siblings(const struct br_kv *kv, struct br_writer *w, uint32_t slot)
{
    const struct br_kv_store *s = &kv->store;
    struct br_kv_key_record record = {.saved_ms = br_kv_disk_wall_ms(kv),
                                      .sibling_count = br_kv_store_key(s, slot)->sibling_count};
    br_kv_write_key_record(w, &record);
    for (uint32_t i = br_kv_store_first(s, slot); i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        struct br_kv_past past[BR_KV_PAST_MAX];
        struct br_kv_write write;
        br_kv_store_tell(s, i, br_kv_now(kv), &write, past);
        br_kv_write_item(w, &write, false);
    }
    return !w->failed;
}

int br_kv_disk_owe(struct br_kv *kv, struct bruit_bytes key, struct br_kv_dot dot)
{
    struct br_kv_disk *disk = &kv->disk;
    if (disk->owed_count == disk->owed_capacity) {
        uint32_t capacity = disk->owed_capacity == 0 ? 64 : 2 * disk->owed_capacity;
        void *more = br_alloc_resize(kv->alloc, disk->owed, disk->owed_capacity * sizeof *disk->owed,
                                     capacity * sizeof *disk->owed);
        if (more == NULL)
            return BRUIT_ENOMEM;
        disk->owed = more;
        disk->owed_capacity = capacity;
    }
    struct br_buf *copy = br_buf_new(kv->alloc, key);
    if (copy == NULL)
        return BRUIT_ENOMEM;
    disk->owed[disk->owed_count++] = (struct br_kv_owed){.dot = dot, .key = copy};
    return 0;
}

void br_kv_disk_owe_name(struct br_kv *kv, struct bruit_bytes key)
{
    if (br_kv_disk_owe(kv, key, (struct br_kv_dot){0}) != 0)
        kv->disk.is_lost = true;
}

/* The record of a key goes; should the disk fail now, it may still be there when the disk works again. */
static void remember_name(struct br_kv *kv, struct bruit_bytes key)
{
    struct br_kv_disk *disk = &kv->disk;
    if (!disk->is_on || (disk->stored >= disk->token && !disk->is_broken))
        return;
    struct br_buf *name = br_buf_new(kv->alloc, key);
    struct br_kv_wait *place = name == NULL ? NULL : br_ring_push(&disk->waits);
    if (place != NULL) {
        *place = (struct br_kv_wait){.token = disk->token, .item = name, .is_gone = true};
        return;
    }
    br_buf_drop(kv->alloc, name);
    br_kv_disk_owe_name(kv, key);
}

void br_kv_disk_record(struct br_kv *kv, struct bruit_bytes key, uint32_t slot)
{
    uint8_t name[1 + BR_KV_KEY_MAX] = {'k'};
    _Static_assert(sizeof name <= BRUIT_STORE_KEY_MAX, "a key that is refused would pass for a failed disk");
    memcpy(name + 1, key.data, key.size);
    struct bruit_bytes under = br_bytes(name, 1 + key.size);
    bool is_there = br_kv_store_has(&kv->store, slot);
    if (slot != BR_KV_NONE)
        br_kv_store_recorded(&kv->store, slot, is_there);
    if (!is_there) {
        store(kv, under, br_bytes(NULL, 0));
        remember_name(kv, key);
        return;
    }
    size_t size = siblings_size(kv, slot);
    uint8_t *bytes = br_kv_scratch(kv, size);
    struct br_writer w;
    br_writer_init(&w, bytes, bytes == NULL ? 0 : size);
    if (write_siblings(kv, &w, slot))
        store(kv, under, br_writer_bytes(&w));
    else
        kv->disk.is_broken = true; /* no memory: as if the disk had failed */
}

/* First that it is covered, then the key without it. */
static void pay_one(struct br_kv *kv, uint32_t index)
{
    struct br_kv_disk *disk = &kv->disk;
    struct br_kv_owed owed = disk->owed[index];
    struct bruit_bytes key = br_buf_bytes(owed.key);
    disk->owed[index] = disk->owed[--disk->owed_count];
    uint32_t slot = br_kv_store_find(&kv->store, key);
    store_gone(kv, slot, &owed.dot, 1);
    br_kv_disk_record(kv, key, slot);
    if (disk->deltas >= BR_KV_DELTAS_MAX)
        br_kv_disk_context(kv);
    br_buf_drop(kv->alloc, owed.key);
}

/*
 * What was loaded and is not held: of the key that is going to change all of it, since its record will no longer tell;
 * of others some with each change, for they may be more than the disk takes at once.
 */
static void pay(struct br_kv *kv, struct bruit_bytes key)
{
    struct br_kv_disk *disk = &kv->disk;
    for (uint32_t i = disk->owed_count; i-- > 0;)
        if (br_bytes_equal(br_buf_bytes(disk->owed[i].key), key))
            pay_one(kv, i); /* the last one takes its place, which was looked at */
    for (uint32_t i = 0; i < PAID_AT_ONCE && disk->owed_count > 0; i++)
        pay_one(kv, disk->owed_count - 1);
    if (disk->owed_count == 0)
        forget_owed(kv);
}

void br_kv_before(struct br_kv *kv, struct bruit_bytes key, struct br_kv_before *before)
{
    before->count = 0;
    before->come_count = 0;
    if (!kv->disk.is_on) {
        br_kv_outage_before(kv, key, before);
        return;
    }
    if (kv->disk.owed_count > 0)
        pay(kv, key);
    br_kv_dots(kv, key, before);
}

void br_kv_disk_key(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_before *before)
{
    if (!kv->disk.is_on) {
        br_kv_outage_key(kv, key, before);
        return;
    }
    if (!kv->disk.has_actor)
        br_kv_disk_actor(kv);
    uint32_t slot = br_kv_store_find(&kv->store, key);
    store_gone(kv, slot, before->dots, before->count);
    br_kv_disk_record(kv, key, slot);
    store_gone(kv, slot, before->come, before->come_count);
    if (kv->disk.deltas >= BR_KV_DELTAS_MAX)
        br_kv_disk_context(kv);
    if (kv->disk.deltas >= UINT16_MAX)
        kv->disk.is_broken = true; /* so long without memory for a context */
}

/* ------------------------------------------------------------------ what waits for it */

void br_kv_disk_come_true(struct br_kv *kv, struct br_kv_wait *wait, int error)
{
    if (wait->is_gone) {
        if (error != 0)
            br_kv_disk_owe_name(kv, br_buf_bytes(wait->item));
    } else if (wait->is_promise) {
        br_kv_send_ack(kv, &wait->to, wait->ack, wait->dot, error == 0 ? 0 : 1);
    } else {
        if (kv->disk.is_on && error == 0 && wait->dot.actor == kv->store.actor)
            kv->disk.durable = wait->dot.counter;
        br_kv_tell(kv, wait->dot, wait->item);
        br_kv_request_durable(kv, wait->request, wait->dot, wait->item, error);
    }
    br_kv_disk_forget_wait(kv, wait);
}

void br_kv_disk_wait(struct br_kv *kv, const struct br_kv_wait *wait)
{
    struct br_kv_disk *disk = &kv->disk;
    struct br_kv_wait mine = *wait;
    mine.token = disk->token;
    if (!disk->is_on || (disk->stored >= disk->token && !disk->is_broken)) {
        br_kv_disk_come_true(kv, &mine, disk->is_failed ? BRUIT_EIO : 0);
        return;
    }
    struct br_kv_wait *place = br_ring_push(&disk->waits);
    if (place != NULL) {
        *place = mine;
        disk->deletes += mine.is_delete;
        return;
    }
    disk->is_broken = true; /* no memory even to remember it: it will be told when the next write is */
    br_kv_request_durable(kv, mine.request, mine.dot, NULL, BRUIT_ENOMEM);
    br_kv_disk_forget_wait(kv, &mine);
}

struct br_kv_wait br_kv_disk_pop_wait(struct br_kv_disk *disk)
{
    struct br_kv_wait wait = *(struct br_kv_wait *)br_ring_front(&disk->waits);
    (void)br_ring_pop(&disk->waits);
    disk->deletes -= wait.is_delete;
    return wait;
}

bool br_kv_disk_hides(const struct br_kv *kv, struct br_kv_path path)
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
    struct br_kv_disk *disk = &kv->disk;
    disk->stored = token > disk->stored ? token : disk->stored;
    if (disk->mark <= disk->stored) {
        disk->bytes -= disk->mark_bytes;
        disk->mark = disk->token;
        disk->mark_bytes = disk->bytes;
    }
    for (struct br_kv_wait *front;
         (front = br_ring_front(&disk->waits)) != NULL && front->token <= disk->stored;) {
        struct br_kv_wait wait = br_kv_disk_pop_wait(disk);
        br_kv_disk_come_true(kv, &wait, 0);
    }
    br_kv_be_unique(kv); /* when that waited for the disk */
}
