/*
 * The state of the key-value module. Each part has a header in this folder with its own state and functions:
 *
 *     store/           the causal map, a CRDT: no time, network or disk
 *     disk/            keeps the store on the disk, and reports what is durable
 *     replication/     messages to and from other members (replication.h)
 *     initial_sync/    catches up after a start, and says when the store is synced (initial_sync.h)
 *     counter/         the functions of <bruit/counter.h>, which keep their entries in keys
 *     commit.c         every change of a key, ours or a peer's
 *     disk_waits.c     writes and acknowledgements that wait for the disk
 *     request.c        our writes that the program waits for: durable here, held by k members
 *     disk_members.c   how many members have a disk
 *     actors.c         our actor ID, and the archiving of idle actors
 *     actor_forks.c    actors that have given a dot twice
 *     load.c           reads the records after a restart
 *     upgrade.c        the one check of an old disk of release 0.1 or 0.2
 *     expiry.c         deletes expired values and tombstones
 *     ephemeral.c      ephemeral keys: hides the values of owners that are gone, and deletes them later
 *     restart_record.c passes our run ID, and so our ephemeral keys, on to the next process
 *     health.c         whether we are behind or full, and which peer is full
 *     clock_skew.c     which peer has a wrong clock
 *     module.c         options and hooks
 *     reserved.c       the keys of module/service, which includes only reserved.h
 *     verify.c         the whole-structure check
 *     limits.c         whether a write of the program fits
 *     api.c            the functions of <bruit/kv.h>
 *
 * One rule applies everywhere: no other member sees our write before it is durable here. A crash would otherwise
 * leave gaps in the writes of our actor that nothing ever fills. br_kv_is_exposed() is false for such a write.
 * Comparisons leave its key out, and then count as incomplete.
 *
 * Some words recur in these files. A *comparison* is one session of anti-entropy with one peer. A *life* is a run
 * ID. An *owned* value is that of an ephemeral key. A store is *synced* when the program no longer waits for the
 * initial sync, and *complete* when it has all keys; *catching up* is that initial sync.
 */
#ifndef BR_MODULE_KV_CORE_H
#define BR_MODULE_KV_CORE_H

#include "base/list.h"
#include "module/host.h"
#include "module/kv/actor_forks.h"
#include "module/kv/actors.h"
#include "module/kv/budget.h"
#include "module/kv/commit.h"
#include "module/kv/disk.h"
#include "module/kv/disk_members.h"
#include "module/kv/disk_waits.h"
#include "module/kv/ephemeral.h"
#include "module/kv/expiry.h"
#include "module/kv/flood.h"
#include "module/kv/flush.h"
#include "module/kv/gossip_loss.h"
#include "module/kv/health.h"
#include "module/kv/initial_sync.h"
#include "module/kv/publish.h"
#include "module/kv/replication.h"
#include "module/kv/request.h"
#include "module/kv/reserved.h"
#include "module/kv/sync.h"
#include "module/kv/upgrade.h"
#include "module/set/set.h"

#include <bruit/kv.h>

struct br_kv_counters {
    struct br_set known; /* of struct br_counter */
    uint32_t sweep_place;
    struct br_list unsent;
    struct br_kv_usage unstored; /* of our entries that the store has not had yet */
    bruit_time batch_at;         /* no batch leaves earlier */
    bruit_time sync_due_at;      /* until then, batches wait for the initial sync */
    uint64_t owed;               /* entries that the latest flush or stop has not got into the store */
    int error;                   /* of the last call, */
    const char *why;             /* and its sentence or NULL */
};

struct br_kv {
    struct bruit_host *host;
    const struct br_tracer *tracer;
    struct br_alloc *alloc;
    struct bruit_kv_options options;

    struct br_kv_store store;
    struct br_kv_clock clock;
    struct br_kv_disk disk;
    struct br_kv_waits waits;
    struct br_kv_actors actors;
    struct br_kv_upgrade upgrade;
    struct br_kv_ephemeral owned;
    struct br_kv_requests requests;
    struct br_kv_writers writers;
    struct br_kv_copies copies;
    struct br_kv_gossip gossip;
    struct br_kv_log log;
    struct br_kv_paces paces;
    struct br_kv_flood flood;
    struct br_kv_feeds feeds;
    struct br_kv_sync sync;
    struct br_kv_loss silence;
    struct br_kv_catchup *catchup; /* owned */
    struct br_kv_server server;
    struct br_kv_budget budget;
    struct br_kv_health health;
    struct br_kv_flush handover;
    struct br_kv_counters counters;

    uint32_t writer; /* br_kv_hash_writer() of our name */
    uint32_t life;   /* random; lets a peer notice that this process has restarted */
    bool is_started; /* there was a write or a message: too late to configure or load */
    bool is_loaded;  /* at least one record came from the disk */
    bool has_joined; /* a join of ours has reached another member */
    bool is_leaving; /* a graceful shutdown has begun, for a leave or for a restart */

    uint64_t change_base;     /* added to the store's cursors, so that those of an earlier process are invalid */
    uint64_t change_notified; /* the store's cursor when the program last read changes */
    bool lists_catalog;       /* br_kv_list_catalog_keys() */
    bool is_change_notified;  /* BRUIT_EVENT_KV_CHANGED was emitted since then */
    bruit_time notify_at;     /* when we try again, if that event has found no memory; else BRUIT_NEVER */

    uint8_t *scratch; /* owned; for messages and records, which the engine copies */
    size_t scratch_size;
    uint8_t *seen; /* owned; bruit_kv_entry.seen of the last read */

    uint64_t writes, merged, resets, forks, clock_ahead, bytes_out, bytes_in;
};

/* A writer of `size` bytes, valid until the next call, which keeps their contents. Without memory it has no room. */
struct br_writer br_kv_scratch_writer(struct br_kv *kv, size_t size);
/* Frees the scratch, so no writer over it may be used afterwards. */
void br_kv_scratch_release(struct br_kv *kv);

/* Call this before the first change or message. Afterwards nothing can be configured or loaded. */
void br_kv_start(struct br_kv *kv);
/* Call this after each change of the store. */
void br_kv_notify_watchers(struct br_kv *kv);

/* Asserts that all parts agree. Returns how many items it has visited. */
size_t br_kv_verify(const struct br_kv *kv);

static inline bruit_time br_kv_now(const struct br_kv *kv)
{
    return bruit_host_now(kv->host);
}

/* Milliseconds after 1970, or 0 if the program has not set the wall clock. */
static inline uint64_t br_kv_wall_ms(const struct br_kv *kv)
{
    return br_kv_clock_wall(&kv->clock, br_kv_now(kv)) / BRUIT_MILLISECOND;
}

/* counter/ */
void br_kv_counters_init(struct br_kv *kv);
void br_kv_counters_fini(struct br_kv *kv);
/* The store's listener. `context` is the module. */
void br_kv_counters_on_change(void *context, struct bruit_bytes key);
bruit_time br_kv_counters_deadline(const struct br_kv *kv);
/* Writes all unsent entries. Returns how many the store has refused; those stay unsent. */
uint64_t br_kv_counters_send(struct br_kv *kv);
/* The same for a flush or a stop, unless the batch still waits for the initial sync. Sets `owed`. */
void br_kv_counters_send_owed(struct br_kv *kv);
/* Do the owed entries wait for the sync or the disk? Otherwise the store is full. */
bool br_kv_counters_are_delayed(const struct br_kv *kv);

#define BR_KV_TTL_MAX (10 * UINT64_C(366) * 24 * 3600 * BRUIT_SECOND)
/* api.c: bruit_kv_put() or bruit_kv_delete() within an input, and also for the keys of counters. */
int br_kv_write_key(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value, bool is_delete,
                    const struct bruit_kv_write *how, uint32_t *request);

/* limits.c: bruit_kv_check(), except for the queue of the disk. */
int br_kv_check_limits(const struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value, char *text,
                       size_t size);

#endif
