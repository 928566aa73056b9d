/*
 * Key-value state on the disk of the host: ordered records, of which a crash keeps a prefix.
 *
 *     k KEY     all siblings of a key; deleted when there are none
 *     d NN      dots in the context that no record of a key shows any more (NN counts from one c to the next)
 *     c         the listed actors of the context; all earlier d are deleted
 *     w NN      a bucket of the archive; it is written before a c that no longer lists its actors
 *     f, o, r   notes of the module (module/kv/upgrade.c and restart_record.c)
 *
 * If the context contains a write that no record shows, the write was replaced or deleted. So the context must never
 * be written before the keys: first the key is written, then a context that contains it. If the new record of a key
 * no longer shows a write, that write was in the context before, so its dot is written before the record. If a change
 * brought a write that is not shown (a delete that left nothing), its dot is written after the record. When loading,
 * all writes in records of keys are added to the context. So a new write needs only the record of its key.
 *
 * A record d without dots is the *mark* of an incomplete store. The next c deletes it.
 * The mark of a store that lacked room has one dot, of the actor of attributes, whose counter is the limit.
 * Old disks have lives as such dots in the record d BR_KV_LIVES_RECORD.
 * A complete store whose member is the last of its cluster has such a mark with the counter BR_KV_MARK_LAST.
 *
 * module/kv/load.c reads the records, and outage.c handles disk errors.
 */
#include "base/array.h"
#include "base/bytes.h"
#include "base/check.h"
#include "module/kv/disk.h"

/* Dirty keys that are written with each change. They fit into QUEUE_MARGIN. */
#define DIRTY_AT_ONCE 128
/* Bytes of the host's queue that are kept free for contexts and dirty keys. */
#define QUEUE_MARGIN 2097152
/* Acknowledgements wait behind the backlog, so it is kept to a few transactions. */
#define BACKLOG_MAX 1048576
#define REMOVALS_MAX 65536
/*
 * A delete may have made room on a full disk, so the next test comes so many times sooner: at first after 1 s. More
 * deletes usually follow meanwhile.
 */
#define SOONER_AFTER_DELETE 10

void br_kv_disk_init(struct br_kv_disk *disk, struct bruit_host *host, struct br_kv_store *store,
                     const struct br_kv_clock *clock)
{
    *disk = (struct br_kv_disk){.host = host,
                                .alloc = br_host_alloc(host),
                                .store = store,
                                .clock = clock,
                                .state = bruit_host_config(host)->has_store ? BR_KV_DISK_WORKING : BR_KV_DISK_NONE,
                                .restart_due_at = BRUIT_NEVER,
                                .try_at = BRUIT_NEVER};
    br_ring_init(&disk->removals, disk->alloc, sizeof(struct br_kv_removal), REMOVALS_MAX);
}

static void free_dirty(struct br_kv_disk *disk)
{
    while (disk->dirty_count > 0)
        br_buf_drop(disk->alloc, disk->dirty[--disk->dirty_count].key);
    br_alloc_free(disk->alloc, disk->dirty, disk->dirty_capacity * sizeof *disk->dirty);
    disk->dirty = NULL;
    disk->dirty_capacity = 0;
}

void br_kv_disk_fini(struct br_kv_disk *disk)
{
    for (struct br_kv_removal *removal; (removal = br_ring_front(&disk->removals)) != NULL;) {
        br_buf_drop(disk->alloc, removal->key);
        (void)br_ring_pop(&disk->removals);
    }
    br_ring_fini(&disk->removals);
    free_dirty(disk);
}

bool br_kv_disk_is_busy(const struct br_kv_disk *disk)
{
    return disk->state == BR_KV_DISK_WORKING && disk->bytes > BACKLOG_MAX;
}

/* The key is looked up only where its siblings could make the difference. */
bool br_kv_disk_has_room(const struct br_kv_disk *disk, struct bruit_bytes key, size_t size)
{
    size_t siblings = BR_KV_KEY_BYTES_MAX + BR_KV_SIBLINGS_MAX * (size_t)8192;
    if (disk->has_dropped_op || disk->state != BR_KV_DISK_WORKING)
        return !disk->has_dropped_op;
    size_t taken = disk->bytes + size + QUEUE_MARGIN;
    uint32_t slot = taken + siblings < BRUIT_STORE_QUEUE_MAX ? BR_KV_NONE : br_kv_store_find(disk->store, key);
    if (slot != BR_KV_NONE)
        taken += br_kv_store_key_size(disk->store, slot);
    return taken < BRUIT_STORE_QUEUE_MAX && !br_ring_is_full(&disk->removals);
}

/* ------------------------------------------------------------------ writing records */

static bool takes_ops(const struct br_kv_disk *disk)
{
    return (disk->state == BR_KV_DISK_WORKING || disk->state == BR_KV_DISK_RECOVERING) && !disk->has_dropped_op;
}

/* An operation that the host refuses counts as a disk failure. */
static void count_op(struct br_kv_disk *disk, int status, size_t size)
{
    if (status != 0) {
        disk->has_dropped_op = true;
        return;
    }
    disk->bytes += size;
    if (disk->mark <= disk->stored) {
        disk->mark = disk->token;
        disk->mark_bytes = disk->bytes;
    }
}

static void queue_op(struct br_kv_disk *disk, struct bruit_bytes key, struct bruit_bytes value)
{
    BR_ASSERT(key.size > 0);
    if (takes_ops(disk))
        count_op(disk, bruit_host_store(disk->host, key, value, &disk->token), key.size + value.size);
}

void br_kv_disk_save_note(struct br_kv_disk *disk, char name, struct bruit_bytes value)
{
    if (disk->state == BR_KV_DISK_WORKING)
        queue_op(disk, br_bytes(&name, 1), value);
}

/* A record that is written into the buffer that the disk reads, so that it is copied only once. */
struct record {
    struct br_buf *buffer; /* NULL without memory */
    struct br_writer w;
};

static struct record begin_record(struct br_kv_disk *disk, size_t size)
{
    struct record record = {.buffer = br_buf_space(disk->alloc, size)};
    br_writer_init(&record.w, record.buffer == NULL ? NULL : record.buffer->data, br_buf_bytes(record.buffer).size);
    return record;
}

static void queue_record(struct br_kv_disk *disk, struct bruit_bytes key, struct record *record)
{
    size_t size = br_writer_size(&record->w);
    if (takes_ops(disk))
        count_op(disk,
                 record->w.failed ? BRUIT_ENOMEM
                                  : br_host_store_buf(disk->host, key, record->buffer, size, &disk->token),
                 key.size + size);
    br_buf_drop(disk->alloc, record->buffer);
}

bool br_kv_disk_save_bucket(struct br_kv_disk *disk)
{
    struct br_kv_archive *archive = &disk->store->context.archive;
    uint32_t bucket = br_kv_archive_take_unsaved(archive);
    if (bucket == BR_KV_NONE)
        return false;
    uint8_t key[3] = {'w'};
    br_store_u16(key + 1, (uint16_t)bucket);
    struct record record = begin_record(disk, 1 + br_kv_archive_sum(archive, br_kv_bucket_path(bucket)).size);
    br_write_u8(&record.w, BR_KV_VERSION);
    br_kv_archive_write(archive, br_kv_bucket_path(bucket), &record.w);
    queue_record(disk, br_bytes(key, sizeof key), &record);
    return true;
}

void br_kv_disk_save_archive(struct br_kv_disk *disk)
{
    bool has_more = disk->state == BR_KV_DISK_WORKING;
    while (has_more && takes_ops(disk) && !br_kv_disk_is_busy(disk))
        has_more = br_kv_disk_save_bucket(disk);
}

static struct bruit_bytes delta_key(uint8_t key[3], uint32_t index)
{
    BR_ASSERT(index <= UINT16_MAX);
    key[0] = 'd';
    br_store_u16(key + 1, (uint16_t)index);
    return br_bytes(key, 3);
}

/* The numbers pass BR_KV_DELTAS_MAX while the context finds no memory. Above UINT16_MAX they are used up. */
static uint32_t next_delta(const struct br_kv_disk *disk)
{
    return disk->deltas + (disk->deltas == BR_KV_LIVES_RECORD);
}

/* A process that has announced its restart ends long before the next test of its disk. */
#define RESTART_RETRY (10 * BRUIT_MILLISECOND)

void br_kv_disk_save_restart(struct br_kv_disk *disk, struct bruit_bytes value)
{
    struct bruit_bytes key = br_bytes_text("r");
    if (disk->state != BR_KV_DISK_FAILED)
        queue_op(disk, key, value);
    else if (bruit_host_store(disk->host, key, value, &disk->token) != 0)
        disk->restart_due_at = br_time_add(bruit_host_now(disk->host), RESTART_RETRY);
}

#define MARK_SIZE_MAX 11

static struct bruit_bytes write_mark(uint8_t counter, uint8_t bytes[MARK_SIZE_MAX])
{
    struct br_writer w;
    br_writer_init(&w, bytes, MARK_SIZE_MAX);
    br_write_u8(&w, BR_KV_VERSION);
    if (counter != 0)
        br_kv_write_dot(&w, (struct br_kv_dot){BR_KV_ATTRIBUTE_ACTOR, counter});
    BR_ASSERT(!w.failed);
    return br_writer_bytes(&w);
}

void br_kv_disk_save_context(struct br_kv_disk *disk)
{
    uint8_t key[3], mark[MARK_SIZE_MAX];
    if (disk->state != BR_KV_DISK_WORKING)
        return;
    struct record record = begin_record(disk, br_kv_context_size_max(&disk->store->context));
    if (record.buffer == NULL)
        return; /* no memory: the records d still say it */
    br_kv_context_encode(&disk->store->context, &record.w, true);
    queue_record(disk, br_bytes_text("c"), &record);
    br_kv_context_saved(&disk->store->context);
    uint32_t kept = disk->is_marked || disk->is_last ? 1 : 0;
    if (kept > 0) /* before the old mark goes */
        queue_op(disk, delta_key(key, 0), write_mark(disk->is_marked ? disk->marked_limit : BR_KV_MARK_LAST, mark));
    while (disk->deltas > kept)
        queue_op(disk, delta_key(key, --disk->deltas), br_bytes(NULL, 0));
    disk->deltas = kept;
}

/*
 * Stores the mark that the store lacks keys. Lack of memory is a usual reason for that, and may refuse this write too.
 * We then leave the disk unmarked, but do not count it as failed.
 */
void br_kv_disk_mark_incomplete(struct br_kv_disk *disk)
{
    uint8_t key[3], bytes[MARK_SIZE_MAX];
    struct bruit_bytes mark = write_mark(disk->marked_limit, bytes);
    if (disk->is_marked || disk->state == BR_KV_DISK_NONE)
        return;
    if (disk->state == BR_KV_DISK_WORKING && takes_ops(disk)) { /* else the recovery writes it */
        uint32_t number = next_delta(disk);
        if (number > UINT16_MAX || bruit_host_store(disk->host, delta_key(key, number), mark, &disk->token) != 0)
            return;
        count_op(disk, 0, sizeof key + mark.size);
        disk->deltas = number + 1;
    }
    disk->is_marked = true;
}

void br_kv_disk_mark_complete(struct br_kv_disk *disk)
{
    if (!disk->is_marked)
        return;
    disk->is_marked = disk->is_last = false;
    disk->marked_limit = 0;
    br_kv_disk_save_context(disk);
    disk->is_marked = disk->state == BR_KV_DISK_WORKING && disk->deltas > 0; /* no memory for the context */
}

void br_kv_disk_mark_last(struct br_kv_disk *disk, bool is_last)
{
    BR_ASSERT(disk->state != BR_KV_DISK_NONE);
    disk->is_last = is_last;
    br_kv_disk_save_context(disk); /* during an outage, the recovery does */
}

/* Writes a record "d" with those covered dots that neither the key nor the record "c" has. */
static void save_gone_dots(struct br_kv_disk *disk, uint32_t slot, const struct br_kv_dot *dots, uint32_t count)
{
    BR_ASSERT(count <= BR_KV_SIBLINGS_MAX);
    uint8_t key[3], bytes[1 + 20 * BR_KV_SIBLINGS_MAX];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_write_u8(&w, BR_KV_VERSION);
    for (uint32_t i = 0; i < count; i++)
        if ((slot == BR_KV_NONE || br_kv_store_find_dot(disk->store, slot, dots[i]) == BR_KV_NONE) &&
            br_kv_context_covers(&disk->store->context, dots[i]) &&
            !br_kv_context_is_saved(&disk->store->context, dots[i]))
            br_kv_write_dot(&w, dots[i]);
    BR_ASSERT(!w.failed);
    if (br_writer_size(&w) == 1)
        return;
    uint32_t number = next_delta(disk);
    if (number > UINT16_MAX) {
        disk->has_dropped_op = true;
        return;
    }
    queue_op(disk, delta_key(key, number), br_writer_bytes(&w));
    disk->deltas = number + 1;
}

/* Room for all siblings of a key as items. */
static size_t siblings_size(const struct br_kv_disk *disk, uint32_t slot)
{
    const struct br_kv_store *s = disk->store;
    size_t size = 64;
    for (uint32_t i = br_kv_store_first(s, slot); i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        struct br_kv_past past[BR_KV_PAST_MAX];
        struct br_kv_write write;
        br_kv_store_export(s, i, bruit_host_now(disk->host), &write, past);
        size += br_kv_item_size_max(&write);
    }
    return size;
}

static void write_siblings(const struct br_kv_disk *disk, struct br_writer *w, uint32_t slot)
{
    BR_ASSERT(br_kv_store_has(disk->store, slot));
    const struct br_kv_store *s = disk->store;
    struct br_kv_key_record record = {.saved_ms =
                                          br_kv_clock_wall(disk->clock, bruit_host_now(disk->host)) / BRUIT_MILLISECOND,
                                      .sibling_count = br_kv_store_sibling_count(s, slot)};
    br_kv_write_key_record(w, &record);
    for (uint32_t i = br_kv_store_first(s, slot); i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        struct br_kv_past past[BR_KV_PAST_MAX];
        struct br_kv_write write;
        br_kv_store_export(s, i, bruit_host_now(disk->host), &write, past);
        br_kv_write_item(w, &write, false);
    }
}

int br_kv_disk_mark_dirty(struct br_kv_disk *disk, struct bruit_bytes key, struct br_kv_dot dot)
{
    void *more =
        br_array_reserve(disk->alloc, disk->dirty, &disk->dirty_capacity, disk->dirty_count + 1, sizeof *disk->dirty);
    if (more == NULL)
        return BRUIT_ENOMEM;
    disk->dirty = more;
    struct br_buf *copy = br_buf_new(disk->alloc, key);
    if (copy == NULL)
        return BRUIT_ENOMEM;
    disk->dirty[disk->dirty_count++] = (struct br_kv_dirty){.dot = dot, .key = copy};
    return 0;
}

void br_kv_disk_mark_deleted(struct br_kv_disk *disk, struct bruit_bytes key)
{
    if (br_kv_disk_mark_dirty(disk, key, (struct br_kv_dot){0}) != 0)
        disk->needs_restart = true;
}

/* Remembers a deleted key until the deletion is durable. After a disk failure the key would come back otherwise. */
static void track_removal(struct br_kv_disk *disk, struct bruit_bytes key)
{
    if (disk->state != BR_KV_DISK_WORKING || (disk->stored >= disk->token && !disk->has_dropped_op))
        return;
    struct br_buf *name = br_buf_new(disk->alloc, key);
    struct br_kv_removal *place = name == NULL ? NULL : br_ring_push(&disk->removals);
    if (place != NULL) {
        *place = (struct br_kv_removal){.token = disk->token, .key = name};
        return;
    }
    br_buf_drop(disk->alloc, name);
    br_kv_disk_mark_deleted(disk, key);
}

void br_kv_disk_save_key(struct br_kv_disk *disk, struct bruit_bytes key, uint32_t slot)
{
    BR_ASSERT(key.size <= BR_KV_KEY_MAX);
    BR_ASSERT(disk->state != BR_KV_DISK_NONE);
    uint8_t name[1 + BR_KV_KEY_MAX] = {'k'};
    _Static_assert(sizeof name <= BRUIT_STORE_KEY_MAX, "a key that is refused would pass for a failed disk");
    memcpy(name + 1, key.data, key.size);
    struct bruit_bytes under = br_bytes(name, 1 + key.size);
    bool is_there = br_kv_store_has(disk->store, slot);
    if (slot != BR_KV_NONE)
        br_kv_store_set_recorded(disk->store, slot, is_there);
    if (!is_there) {
        queue_op(disk, under, br_bytes(NULL, 0));
        track_removal(disk, key);
        return;
    }
    if (!takes_ops(disk))
        return;
    struct record record = begin_record(disk, siblings_size(disk, slot));
    write_siblings(disk, &record.w, slot);
    queue_record(disk, under, &record);
}

/* Saves the dot first, because the new record no longer shows it. */
static void flush_dirty_key(struct br_kv_disk *disk, uint32_t index)
{
    BR_ASSERT(index < disk->dirty_count);
    struct br_kv_dirty dirty = disk->dirty[index];
    struct bruit_bytes key = br_buf_bytes(dirty.key);
    disk->dirty[index] = disk->dirty[--disk->dirty_count];
    uint32_t slot = br_kv_store_find(disk->store, key);
    save_gone_dots(disk, slot, &dirty.dot, 1);
    br_kv_disk_save_key(disk, key, slot);
    if (disk->deltas >= BR_KV_DELTAS_MAX)
        br_kv_disk_save_context(disk);
    br_buf_drop(disk->alloc, dirty.key);
}

/* Writes `key` if it is dirty, and some other dirty keys. All of them at once might overflow the queue. */
static void flush_dirty(struct br_kv_disk *disk, struct bruit_bytes key)
{
    for (uint32_t i = disk->dirty_count; i-- > 0;)
        if (br_bytes_equal(br_buf_bytes(disk->dirty[i].key), key))
            flush_dirty_key(disk, i); /* the last entry, already checked, takes its place */
    for (uint32_t i = 0; i < DIRTY_AT_ONCE && disk->dirty_count > 0; i++)
        flush_dirty_key(disk, disk->dirty_count - 1);
    if (disk->dirty_count == 0)
        free_dirty(disk);
}

static void before_change_in_outage(const struct br_kv_disk *disk, struct bruit_bytes key, struct br_kv_before *before)
{
    uint32_t slot = br_kv_disk_is_failed(disk) ? br_kv_store_find(disk->store, key) : BR_KV_NONE;
    before->is_recorded = slot != BR_KV_NONE && br_kv_store_key(disk->store, slot)->is_recorded;
}

static void after_change_in_outage(struct br_kv_disk *disk, struct bruit_bytes key, const struct br_kv_before *before)
{
    BR_ASSERT(disk->state != BR_KV_DISK_WORKING);
    uint32_t slot = br_kv_disk_is_failed(disk) ? br_kv_store_find(disk->store, key) : BR_KV_NONE;
    if (disk->state == BR_KV_DISK_RECOVERING && br_kv_store_has(disk->store, slot)) {
        br_kv_disk_save_key(disk, key, slot);
        return;
    }
    if (!before->is_recorded || br_kv_disk_has_value(disk, slot))
        return;
    if (slot != BR_KV_NONE)
        br_kv_store_set_recorded(disk->store, slot, false);
    br_kv_disk_mark_deleted(disk, key);
    bruit_time pause = br_kv_disk_test_interval(disk) / SOONER_AFTER_DELETE;
    if (disk->try_at != BRUIT_NEVER)
        disk->try_at = br_time_min(disk->try_at, br_time_add(bruit_host_now(disk->host), pause));
}

void br_kv_disk_before_change(struct br_kv_disk *disk, struct bruit_bytes key, struct br_kv_before *before)
{
    before->count = 0;
    before->incoming_count = 0;
    if (disk->state != BR_KV_DISK_WORKING) {
        before_change_in_outage(disk, key, before);
        return;
    }
    if (disk->dirty_count > 0)
        flush_dirty(disk, key);
    before->count = br_kv_store_dots(disk->store, key, before->dots);
}

void br_kv_disk_after_change(struct br_kv_disk *disk, struct bruit_bytes key, const struct br_kv_before *before)
{
    if (disk->state != BR_KV_DISK_WORKING) {
        after_change_in_outage(disk, key, before);
        return;
    }
    uint32_t slot = br_kv_store_find(disk->store, key);
    save_gone_dots(disk, slot, before->dots, before->count);
    br_kv_disk_save_key(disk, key, slot);
    save_gone_dots(disk, slot, before->incoming, before->incoming_count);
    if (disk->deltas >= BR_KV_DELTAS_MAX)
        br_kv_disk_save_context(disk);
}
