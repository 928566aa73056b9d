/* Compatibility with disks of releases 0.1 and 0.2, which forgot actors. upgrade.c explains the rules. */
#ifndef BR_MODULE_KV_UPGRADE_H
#define BR_MODULE_KV_UPGRADE_H

#include "base/buf.h"
#include "module/kv/store/context.h"

struct br_kv;

struct br_kv_upgrade {
    bool has_forgotten; /* our state descends from a store of 0.1 or 0.2 that has forgotten actors */
    /* Owned; the record "o", or NULL. For each doubted actor, ascending, the last write that others may have seen. */
    struct br_kv_dot *doubts;
    uint32_t doubt_count;
    uint32_t doubt_capacity;
    struct br_buf *old_record; /* held; the record "a" of an older release, until the start */
};

void br_kv_upgrade_fini(struct br_kv *kv);
/*
 * Loads a record that only a disk from release 0.1 or 0.2 has ("a", "f" or "o") into the fields above.
 * Returns 0, BRUIT_EFORMAT or BRUIT_ENOMEM.
 */
int br_kv_upgrade_load(struct br_kv *kv, uint8_t name, struct bruit_bytes value);
/* Call this after each record: the start needs memory for an old disk, and cannot fail. Returns 0 or BRUIT_ENOMEM. */
int br_kv_upgrade_reserve(struct br_kv *kv);
/* Call this when all records are loaded. Converts a disk of release 0.1 or 0.2, and notes if it is outdated. */
void br_kv_upgrade_start(struct br_kv *kv);
/* Writes our records. */
void br_kv_upgrade_save(struct br_kv *kv);

/* Does our old disk still wait for its check against a peer? And does that check concern the values of this actor? */
bool br_kv_is_stale(const struct br_kv *kv);
bool br_kv_upgrade_doubts(const struct br_kv *kv, uint64_t actor);
/* Those of BR_KV_STALE, BR_KV_FORGOT and BR_KV_NEW that apply to us. */
uint8_t br_kv_upgrade_flags(const struct br_kv *kv);
/* Must we hide our state from a peer with these flags? And ignore what it pushes? */
bool br_kv_upgrade_hides_from(const struct br_kv *kv, uint8_t flags);
bool br_kv_upgrade_ignores_push(const struct br_kv *kv, uint8_t flags);

/*
 * Call this before anti-entropy with a peer. An outdated disk of release 0.1 or 0.2 may hold values that the cluster
 * has deleted and forgotten. If we have loaded one, and the peer's `flags` say that it has forgotten writers, this
 * drops our values of the writers that `theirs` lacks. Returns false if that fails; the caller must then end the
 * exchange, or the deleted values would spread again.
 */
bool br_kv_upgrade_check(struct br_kv *kv, uint8_t flags, const struct br_kv_context *theirs);
/*
 * Call this after complete anti-entropy with a peer. By its `flags`, we stop doubting our old disk, or note that the
 * cluster has forgotten writers.
 */
void br_kv_upgrade_on_compared(struct br_kv *kv, uint8_t flags);

#endif
