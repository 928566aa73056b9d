/*
 * The results of the disk: what is durable, errors, and the return to a disk that works again.
 *
 * During an outage the module continues in memory. From time to time a small operation tests the disk. When it
 * succeeds, nobody knows which of our last records it has, and it lacks all later changes. So the whole store is
 * written again, in portions: first the keys, then the archive and the context that cover them. Only then are writes
 * durable again. A crash before that finds the context from before the error, and some newer keys. That is the same as
 * a store that was away for a while.
 *
 * Keys that were deleted meanwhile must also be deleted on the disk. Their names are remembered for this; there are
 * at most as many as the disk had keys.
 */
#include "base/check.h"
#include "module/kv/disk.h"

/* The interval of test operations. A host that retries failed operations queues each of them, so keep it long. */
#define TRY_EVERY (10 * BRUIT_SECOND)

/*
 * A disk may take the test operation and refuse the whole store. The interval then doubles up to so many times, to
 * 80 s. With more, an operator who has made room would wait too long.
 */
#define RECOVERY_DOUBLINGS_MAX 3

/* Bytes that recovery writes at a time. The rest of the queue is for new changes. */
#define PORTION_SIZE (BRUIT_STORE_QUEUE_MAX / 4)

/* The key of no record begins so. */
#define NO_RECORD "?"

/* Room that an idle disk keeps after a burst of deletes. */
#define REMOVALS_KEPT 64

/* Forgets the removals up to `token`. Those that have failed are repeated by the recovery. */
static void end_removals(struct br_kv_disk *disk, uint64_t token, bool have_failed)
{
    for (struct br_kv_removal *removal;
         (removal = br_ring_front(&disk->removals)) != NULL && removal->token <= token;) {
        if (have_failed)
            br_kv_disk_mark_deleted(disk, br_buf_bytes(removal->key));
        br_buf_drop(disk->alloc, removal->key);
        (void)br_ring_pop(&disk->removals);
    }
}

static void settle_ops(struct br_kv_disk *disk, uint64_t token)
{
    BR_ASSERT(disk->state == BR_KV_DISK_WORKING);
    BR_ASSERT(token <= disk->token);
    BR_ASSERT(disk->mark_bytes <= disk->bytes);
    disk->stored = token > disk->stored ? token : disk->stored;
    if (disk->mark <= disk->stored) {
        /* After the last operation no further result would take the rest away. */
        disk->bytes = disk->stored == disk->token ? 0 : disk->bytes - disk->mark_bytes;
        disk->mark = disk->token;
        disk->mark_bytes = disk->bytes;
    }
    end_removals(disk, disk->stored, false);
}

/* ------------------------------------------------------------------ failure */

bruit_time br_kv_disk_test_interval(const struct br_kv_disk *disk)
{
    BR_ASSERT(disk->failed_recoveries <= RECOVERY_DOUBLINGS_MAX + 1);
    return TRY_EVERY << (disk->failed_recoveries > 0 ? disk->failed_recoveries - 1 : 0);
}

/* Call it when the disk reports an error. A recovery lasts until its last operation is durable. */
static void count_failed_recovery(struct br_kv_disk *disk)
{
    if (disk->state == BR_KV_DISK_WORKING && disk->stored >= disk->recovery_end)
        disk->failed_recoveries = 0;
    else if (disk->state != BR_KV_DISK_FAILED && disk->failed_recoveries <= RECOVERY_DOUBLINGS_MAX)
        disk->failed_recoveries++;
}

/* A context that reached the disk without the keys before it would say that they were deleted. */
static void enter_failed(struct br_kv_disk *disk)
{
    BR_ASSERT(disk->state != BR_KV_DISK_NONE);
    br_host_void_stores(disk->host, (uint8_t)NO_RECORD[0]);
    disk->state = BR_KV_DISK_FAILED;
    disk->has_dropped_op = false;
    disk->awaited = 0;
    disk->try_at =
        disk->needs_restart ? BRUIT_NEVER : br_time_add(bruit_host_now(disk->host), br_kv_disk_test_interval(disk));
}

static const char *why_it_failed(int error)
{
    return error == BRUIT_EFULL ? "it is full: make room" : bruit_strerror(error);
}

static struct br_kv_disk_news begin_outage(struct br_kv_disk *disk, int error)
{
    BR_ASSERT(disk->state == BR_KV_DISK_WORKING);
    BR_ASSERT(error != 0);
    BR_TRACE(br_host_tracer(disk->host), kv_disk_failed, .why = why_it_failed(error));
    end_removals(disk, UINT64_MAX, true);
    enter_failed(disk);
    return (struct br_kv_disk_news){.error = error, .is_down = true};
}

uint64_t br_kv_disk_test(struct br_kv_disk *disk)
{
    br_kv_disk_save_note(disk, NO_RECORD[0], br_bytes(NULL, 0));
    return disk->token;
}

/* ------------------------------------------------------------------ recovery */

/* Deletes a record that does not exist. */
static void test_disk(struct br_kv_disk *disk)
{
    BR_ASSERT(disk->state == BR_KV_DISK_FAILED);
    if (disk->needs_restart ||
        bruit_host_store(disk->host, br_bytes_text(NO_RECORD), br_bytes(NULL, 0), &disk->awaited) != 0)
        enter_failed(disk);
    else
        disk->try_at = BRUIT_NEVER;
}

/* All keys and the archive are queued, so the context may follow. */
static void end_outage(struct br_kv_disk *disk)
{
    BR_ASSERT(disk->state == BR_KV_DISK_RECOVERING);
    uint64_t last = disk->token;
    disk->state = BR_KV_DISK_WORKING;
    disk->awaited = 0;
    if (disk->deltas < BR_KV_DELTAS_MAX)
        disk->deltas = BR_KV_DELTAS_MAX; /* the disk may have any of them */
    br_kv_disk_save_context(disk);
    disk->recovery_end = disk->token;
    if (disk->token == last)
        disk->has_dropped_op = true; /* no memory for the context */
    BR_TRACE(br_host_tracer(disk->host), kv_disk_back, .count = disk->store->live_keys);
}

/*
 * Returns false after the last key and bucket. The deletes come first, because a full disk needs their room; their
 * tombstones follow with the other keys. Dirty keys stay dirty, because the recovery may fail.
 */
static bool recover_record(struct br_kv_disk *disk)
{
    if (disk->dirty_next < disk->dirty_count) {
        struct bruit_bytes name = br_buf_bytes(disk->dirty[disk->dirty_next++].key);
        uint32_t slot = br_kv_store_find(disk->store, name);
        bool is_written_later = slot != BR_KV_NONE && slot >= disk->cursor;
        if (!br_kv_disk_has_value(disk, slot))
            br_kv_disk_save_key(disk, name, is_written_later ? BR_KV_NONE : slot);
        return true;
    }
    uint32_t slot = br_kv_store_next_slot(disk->store, disk->cursor);
    if (slot == BR_KV_NONE)
        return br_kv_disk_save_bucket(disk);
    br_kv_disk_save_key(disk, br_kv_store_name(disk->store, slot), slot);
    disk->cursor = slot + 1;
    return true;
}

static void recover_portion(struct br_kv_disk *disk)
{
    disk->bytes = disk->mark_bytes = 0;
    while (disk->bytes < PORTION_SIZE && !disk->has_dropped_op)
        if (!recover_record(disk)) {
            end_outage(disk);
            return;
        }
    disk->awaited = disk->token;
}

static void on_outage_result(struct br_kv_disk *disk, uint64_t token, int status)
{
    bool is_answer = disk->awaited != 0 && token >= disk->awaited;
    if (disk->needs_restart || (status != 0 && (is_answer || disk->state == BR_KV_DISK_RECOVERING))) {
        enter_failed(disk);
        return;
    }
    if (!is_answer)
        return;
    if (disk->state != BR_KV_DISK_RECOVERING) {
        disk->cursor = disk->dirty_next = 0;
        for (uint32_t i = 0; i < BR_KV_BUCKETS; i++)
            br_kv_archive_set_unsaved(&disk->store->context.archive, i, true);
    }
    disk->state = BR_KV_DISK_RECOVERING;
    disk->stored = token;
    recover_portion(disk);
}

/* ------------------------------------------------------------------ results and time */

/* A disk that stays FAILED is no news, or a note that it refuses would be repeated without a pause. */
static struct br_kv_disk_news news_of_outage(enum br_kv_disk_state before, enum br_kv_disk_state after)
{
    return (struct br_kv_disk_news){.is_back = before != after && after == BR_KV_DISK_WORKING,
                                    .is_down = before != after && after == BR_KV_DISK_FAILED};
}

struct br_kv_disk_news br_kv_disk_stored(struct br_kv_disk *disk, uint64_t token, int status)
{
    enum br_kv_disk_state before = disk->state;
    if (status != 0)
        count_failed_recovery(disk);
    if (br_kv_disk_is_failed(disk)) {
        on_outage_result(disk, token, status);
        return news_of_outage(before, disk->state);
    }
    if (status != 0 || disk->has_dropped_op) /* after a dropped operation, success makes nothing durable */
        return begin_outage(disk, status != 0 ? status : BRUIT_ENOMEM);
    settle_ops(disk, token < disk->token ? token : disk->token);
    return (struct br_kv_disk_news){0};
}

bruit_time br_kv_disk_deadline(const struct br_kv_disk *disk)
{
    return disk->has_dropped_op ? 0 : disk->state == BR_KV_DISK_WORKING ? BRUIT_NEVER : disk->try_at;
}

struct br_kv_disk_news br_kv_disk_tick(struct br_kv_disk *disk)
{
    enum br_kv_disk_state before = disk->state;
    if (disk->state == BR_KV_DISK_WORKING && disk->has_dropped_op)
        return begin_outage(disk, BRUIT_ENOMEM);
    if (disk->has_dropped_op)
        enter_failed(disk);
    else if (disk->state != BR_KV_DISK_WORKING && disk->try_at <= bruit_host_now(disk->host))
        test_disk(disk);
    br_ring_trim(&disk->removals, REMOVALS_KEPT);
    return news_of_outage(before, disk->state);
}
