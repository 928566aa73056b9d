/*
 * Keeps a store on the disk of the host. It reports what is durable, and calls nothing of the module.
 *
 *     disk/records.c   writes records in an order that is safe at a crash
 *     disk/outage.c    results of the disk, errors and recovery
 *
 *     state        event                                  next state
 *     NONE         (config.has_store is false)
 *     WORKING      an operation fails or is dropped       FAILED
 *     FAILED       a test operation succeeds              RECOVERING
 *     RECOVERING   the whole store is written again       WORKING
 *     RECOVERING   an operation fails or is dropped       FAILED
 */
#ifndef BR_MODULE_KV_DISK_H
#define BR_MODULE_KV_DISK_H

#include "base/buf.h"
#include "base/ring.h"
#include "module/host.h"
#include "module/kv/store/clock.h"
#include "module/kv/store/map.h"

/* After so many records "d" the whole context is written instead. */
#define BR_KV_DELTAS_MAX 256
/* The number of the record "d" in which an old disk lists earlier lives. Writing the whole context deletes it. */
#define BR_KV_LIVES_RECORD 511
/* The counter that marks a disk as that of the cluster's last member. It is no enum bruit_kv_limit. */
#define BR_KV_MARK_LAST 255

enum br_kv_disk_state { BR_KV_DISK_NONE, BR_KV_DISK_WORKING, BR_KV_DISK_FAILED, BR_KV_DISK_RECOVERING };

/* A key whose record is outdated. */
struct br_kv_dirty {
    struct br_kv_dot dot; /* a tombstone that the record has and the store did not load; or {0, 0} */
    struct br_buf *key;   /* held */
};

/* The deletion of a record that is not durable yet. */
struct br_kv_removal {
    uint64_t token;
    struct br_buf *key; /* held */
};

struct br_kv_disk {
    struct bruit_host *host;
    struct br_alloc *alloc;
    struct br_kv_store *store;
    const struct br_kv_clock *clock;

    enum br_kv_disk_state state;
    bool has_dropped_op;  /* the host did not take an operation: the next tick treats that as a failure */
    bool needs_restart;   /* a pending deletion was lost for lack of memory, so recovery would be unsafe */
    bool is_marked;       /* the records say that the store is incomplete */
    uint8_t marked_limit; /* the enum bruit_kv_limit at which they say that it refused keys; or 0 */
    bool is_last;         /* the records say that the store is complete, and that no other member is left */

    uint64_t token;    /* the last operation */
    uint64_t stored;   /* the last durable operation */
    size_t bytes;      /* an upper bound of the bytes that are not durable yet */
    uint64_t mark;     /* when this operation is durable, */
    size_t mark_bytes; /* `bytes` shrinks by so much */
    uint32_t deltas;   /* records "d" since the last "c" */

    struct br_kv_dirty *dirty; /* owned */
    uint32_t dirty_count;
    uint32_t dirty_capacity;
    struct br_ring removals; /* struct br_kv_removal, by token */

    bruit_time try_at;         /* FAILED: time of the next test operation */
    bruit_time restart_due_at; /* FAILED: the host has refused the record "r", which is saved again then */
    uint64_t awaited;          /* FAILED, RECOVERING: the operation whose result decides the next step; 0: none */
    uint32_t cursor;           /* RECOVERING: the slot of the next key to write */
    uint32_t dirty_next;       /* RECOVERING: the next index into `dirty` */
    uint64_t recovery_end;     /* the last operation of the last recovery */
    uint8_t failed_recoveries; /* in a row; it stops growing when the interval of tests does */
};

/* Carries what the disk must know from before a change of a key to after it. */
struct br_kv_before {
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX]; /* the siblings before the change */
    uint32_t count;
    struct br_kv_dot incoming[BR_KV_SIBLINGS_MAX]; /* the writes that it brings; the caller adds them */
    uint32_t incoming_count;
    bool is_recorded; /* during an outage: the disk may have a record of the key */
};

/* ---- records.c ---- */

void br_kv_disk_init(struct br_kv_disk *disk, struct bruit_host *host, struct br_kv_store *store,
                     const struct br_kv_clock *clock);
void br_kv_disk_fini(struct br_kv_disk *disk);

/* Does the queue of the host have room for the record of `key` with `size` more bytes? */
bool br_kv_disk_has_room(const struct br_kv_disk *disk, struct bruit_bytes key, size_t size);

/* Is the disk so far behind that we should not ask others for more data? */
bool br_kv_disk_is_busy(const struct br_kv_disk *disk);

/* These two enclose every change of a key in the store. */
void br_kv_disk_before_change(struct br_kv_disk *disk, struct bruit_bytes key, struct br_kv_before *before);
void br_kv_disk_after_change(struct br_kv_disk *disk, struct bruit_bytes key, const struct br_kv_before *before);

/* Each writes one kind of record. The record of a key without siblings is deleted. */
void br_kv_disk_save_key(struct br_kv_disk *disk, struct bruit_bytes key, uint32_t slot);
void br_kv_disk_save_context(struct br_kv_disk *disk);
/* Records that the store is incomplete, or that it no longer is. Without memory the next call tries again. */
void br_kv_disk_mark_incomplete(struct br_kv_disk *disk);
void br_kv_disk_mark_complete(struct br_kv_disk *disk);
/* Records that no other member is left, or that there is one again. */
void br_kv_disk_mark_last(struct br_kv_disk *disk, bool is_last);
/* A record of the module, named by one letter. `value.data` NULL deletes it. */
void br_kv_disk_save_note(struct br_kv_disk *disk, char name, struct bruit_bytes value);
/* Writes the record "r", or deletes it if `value.data` is NULL. It tries that during an outage too. */
void br_kv_disk_save_restart(struct br_kv_disk *disk, struct bruit_bytes value);
/* Writes unsaved buckets of the archive until the disk is busy. */
void br_kv_disk_save_archive(struct br_kv_disk *disk);
/* Writes one of them. Returns false if there is none. */
bool br_kv_disk_save_bucket(struct br_kv_disk *disk);

/* Has the record of a key written again with one of the next changes. Returns 0, or BRUIT_ENOMEM. */
int br_kv_disk_mark_dirty(struct br_kv_disk *disk, struct bruit_bytes key, struct br_kv_dot dot);
/* The same for a deleted key. Without memory it sets `needs_restart`. */
void br_kv_disk_mark_deleted(struct br_kv_disk *disk, struct bruit_bytes key);

/* ---- outage.c ---- */

/* Changes of the disk's state that the module must act on. */
struct br_kv_disk_news {
    int error;    /* not 0: an outage begins, and no operation after `stored` is durable */
    bool is_back; /* an outage ends. The keys are written again; the module must write its own records */
    bool is_down; /* an outage begins, or its recovery fails. Pending records of the module may be lost */
};

/* Gives a working disk an operation without effect, and returns its token. The host notices only at a write that
 * its file has been removed. */
uint64_t br_kv_disk_test(struct br_kv_disk *disk);

/* How long a failed disk rests until its next test. */
bruit_time br_kv_disk_test_interval(const struct br_kv_disk *disk);

/* The result of all operations up to `token`. */
struct br_kv_disk_news br_kv_disk_stored(struct br_kv_disk *disk, uint64_t token, int status);
bruit_time br_kv_disk_deadline(const struct br_kv_disk *disk);
struct br_kv_disk_news br_kv_disk_tick(struct br_kv_disk *disk);

/* Whether the key in `slot`, which may be BR_KV_NONE, has more than tombstones. */
static inline bool br_kv_disk_has_value(const struct br_kv_disk *disk, uint32_t slot)
{
    return slot != BR_KV_NONE && br_kv_store_live_count(disk->store, slot) > 0;
}

static inline bool br_kv_disk_is_failed(const struct br_kv_disk *disk)
{
    return disk->state == BR_KV_DISK_FAILED || disk->state == BR_KV_DISK_RECOVERING;
}

#endif
