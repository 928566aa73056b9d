/*
 * Ephemeral keys, called *owned* values in identifiers: which of them readers see, and when they are deleted.
 * ephemeral.c has the rules, and restart_record.c passes our run ID on to the next process.
 */
#ifndef BR_MODULE_KV_EPHEMERAL_H
#define BR_MODULE_KV_EPHEMERAL_H

#include "codec/kv.h"

struct br_kv;

/* The state of the record "r" on our disk, which passes our run ID on to the next process. */
enum br_kv_restart_record {
    BR_KV_RESTART_NONE,
    BR_KV_RESTART_FOUND,   /* the previous process wrote it, and we have not served yet */
    BR_KV_RESTART_WRITTEN, /* we have announced a restart */
    BR_KV_RESTART_DELETED,
};

struct br_kv_ephemeral {
    bruit_time awake_since;    /* our start, or the end of our last stall */
    bruit_time sure_since;     /* we have been synced and in a majority since then; BRUIT_NEVER: we are not */
    bruit_time migrates_until; /* 0: no migration; BRUIT_NEVER: some values have yet to be written again */
    bruit_time walk_at;        /* the next walk over all owned values */
    uint32_t cursor;           /* the next sibling slot of the present walk; BR_KV_NONE: there is none */
    enum br_kv_restart_record record;
    bool is_continued;      /* the previous process announced its restart, so its values on the disk are ours */
    bool awaits_first_sync; /* no initial sync has ended since the last unannounced start */
    bool has_compared;      /* a comparison has gone through all keys */
    bool has_unsaved;       /* a value was hidden or shown, but the disk's queue had no room to record that */
};

void br_kv_ephemeral_init(struct br_kv *kv);
/* Loads the record "r". Returns 0, or BRUIT_EFORMAT. */
int br_kv_ephemeral_load(struct br_kv *kv, struct bruit_bytes value);
/* Our values may carry earlier run IDs. We *migrate* them: we write them again under the present one. */
void br_kv_ephemeral_set_migrating(struct br_kv *kv, bool is_migrating);
/* All records are loaded. */
void br_kv_ephemeral_start(struct br_kv *kv);
void br_kv_ephemeral_verify(const struct br_kv *kv);

/* The run ID of this process; 0 if it has none. */
uint32_t br_kv_run_id(const struct br_kv *kv);
/* The run ID to put into a value that we write for the member `owner`. */
struct br_kv_owner_life br_kv_life_of_owner(const struct br_kv *kv, struct bruit_bytes owner);
/* Is the owner of this value live, and known to be another process than the one that the value was written for? */
bool br_kv_ephemeral_is_outlived(const struct br_kv *kv, uint32_t sibling);

/* The store has got this owned value, by a write of ours or of a peer. */
void br_kv_ephemeral_on_value(struct br_kv *kv, uint32_t sibling);
/* Call this afterwards for a peer's write. `is_fresh`: it came as a new write, and not by a comparison. */
void br_kv_ephemeral_on_write(struct br_kv *kv, const struct br_kv_write *write, bool is_fresh);
void br_kv_ephemeral_on_alarm(struct br_kv *kv, uint32_t sibling);
/* The state, the life or the traits of some member may have changed. */
void br_kv_ephemeral_on_members(struct br_kv *kv);
void br_kv_ephemeral_on_force_leave(void *self, struct bruit_bytes name);
void br_kv_ephemeral_on_stall(struct br_kv *kv, bruit_time gap);
/* A comparison has gone through all keys. */
void br_kv_ephemeral_on_compared(struct br_kv *kv);
/* Clears `awaits_first_sync` if the initial sync is over. */
void br_kv_ephemeral_review_first_sync(struct br_kv *kv);
/* A peer is suspect or has failed, or this process was paused while it had peers. */
void br_kv_ephemeral_on_separation(struct br_kv *kv);

/* This process is synced, or is about to write an ephemeral key of its own. From now on, the process after a crash
 * gets a new run ID. */
void br_kv_ephemeral_on_serving(struct br_kv *kv);
/* We announce a restart. */
void br_kv_ephemeral_on_restart(struct br_kv *kv);
/* We leave. That deletes the record "r", whichever process wrote it, so that the next process gets a new run ID. */
void br_kv_ephemeral_on_leave(struct br_kv *kv);
/* Repeats our last change of the record "r", which a failing disk may have lost. */
void br_kv_ephemeral_save(struct br_kv *kv);
/* Have we hidden a value of an earlier process that the disk may still record as visible? After a restart, the
 * next process would show it. */
bool br_kv_ephemeral_is_disk_behind(const struct br_kv *kv);

bruit_time br_kv_ephemeral_deadline(const struct br_kv *kv);
void br_kv_ephemeral_tick(struct br_kv *kv);

#endif
