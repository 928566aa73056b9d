/*
 * The replicated store of one member: a causal map, without time, network or disk.
 *
 * A key has siblings: writes that have not seen each other. Each write names the writes that it replaces and removes
 * exactly those. It has a permanent identity, its dot (codec/kv.h). The context of the store (context.h) contains
 * all dots that it has seen. Two stores that have merged the same writes, in any order and in any parts, have the
 * same contents:
 *
 *   a write      is merged unless its dot is in the context: it is added, and what it replaces is removed.
 *   a whole key  of another store: writes that our context lacks are added; writes that the other store lacks, but
 *                has in its context, are removed.
 *   contexts     are merged when all keys of the other store were merged or found equal, never earlier.
 *
 * A write may arrive before a write that it replaces. Until our context contains the older one, that dot is
 * *pending*: it is stored with the sibling, so that the older write is dropped when it arrives, and it passes to
 * whatever replaces the sibling. A delete is a sibling without a value, a tombstone. It is not shown and not in the
 * hash tree. It is kept for a while (`tombstone_ns`), and as long as it has pending dots. Tombstones are needed only
 * for this, because a dot that is in the context but in no key cannot come back.
 *
 * The hash tree (tree.h) is over br_kv_hash(key). Its branches are sums over live siblings, so they do not depend
 * on the history of the tree or on tombstones. Root hashes are equal if and only if the stores show the same values.
 *
 * Functions validate, then reserve memory, then change the store: a call that fails has changed nothing. Pointers
 * into the store are valid until the next call that changes it.
 */
#ifndef BR_MODULE_KV_STORE_MAP_H
#define BR_MODULE_KV_STORE_MAP_H

#include "base/alloc.h"
#include "base/heap.h"
#include "base/ring.h"
#include "base/table.h"
#include "codec/kv.h"
#include "module/kv/store/context.h"
#include "module/kv/store/item.h"
#include "module/kv/store/order.h"
#include "module/kv/store/slots.h"
#include "module/kv/store/tree.h"

struct br_kv_limits {
    uint32_t keys_max;     /* keys with a value; those with only tombstones may be as many again */
    size_t bytes_max;      /* of br_kv_store_live_bytes(); a key costs some 95 bytes besides */
    uint32_t value_max;    /* at most BR_KV_VALUE_MAX */
    uint32_t siblings_max; /* of a key, tombstones included; at most BR_KV_SIBLINGS_MAX */
    uint32_t actors_max;
    uint32_t runs_max;       /* exceptions of the context */
    uint32_t changes_max;    /* that a cursor may be behind */
    bruit_time tombstone_ns; /* minimum lifetime of a tombstone that removed a value */
};

/* The defaults: 1,048,576 keys, 64 MiB, 64 KiB, 64, 65,536, 65,536, 4,096, 30 s. */
struct br_kv_limits br_kv_limits_default(void);

struct br_kv_stats {
    uint64_t refused[BR_KV_REFUSAL_END];
    uint64_t merged;    /* remote writes that went in */
    uint64_t dead;      /* remote writes that had been replaced before they came */
    uint64_t known;     /* remote writes that were covered */
};

/* A change, for cursors. Ours and others' alike. */
enum br_kv_change_kind {
    BR_KV_CHANGE_WRITE, /* a live sibling was added */
    BR_KV_CHANGE_REMOVE, /* siblings went, and nothing live was added: deleted, expired, or removed by a comparison */
};
struct br_kv_change {
    uint32_t key; /* the slot: it stays that key's as long as the change is in the ring */
    uint8_t kind;
    struct br_kv_dot dot; /* of the write; {0, 0} when a comparison removed it */
};

/* The reserved keys (codec/kv.h). Their changes go to `on_change` instead of the ring of changes. */
struct br_kv_reserved {
    uint32_t live_keys, live_siblings; /* part of the store's counts */
    /* Optional. A value comes or goes, also from the disk. The store is in mid-change: do not use it. */
    void (*on_change)(void *context, struct bruit_bytes key);
    void *context;
};

/* Hears of each change of any key, except for those from the disk; see module/kv_observer.h. */
struct br_kv_observer {
    br_kv_observer_fn on_change; /* optional */
    void *context;
};

/* Keys with a value, and their bytes as br_kv_store_live_bytes() counts them. */
struct br_kv_usage {
    uint64_t keys, bytes;
};

/* The keys of counters. Their changes go to `on_change`. In the ring of changes they would crowd out those of keys. */
struct br_kv_counter_keys {
    struct br_kv_usage usage; /* part of the store's counts, */
    uint32_t live_siblings;   /* as is this */
    /* They go into the ring too. The initial sync looks there for values that its source withholds as too new. */
    bool uses_ring;
    /* Optional. A value comes or goes, also from the disk. The store is in mid-change: do not use it. */
    void (*on_change)(void *context, struct bruit_bytes key);
    void *context;
};

/* The owned values that are hidden. */
struct br_kv_hidden {
    uint32_t count;
    uint32_t own_count; /* those whose owner is `own_name` */
    uint64_t bytes;     /* with their keys and owners */
};

struct br_kv_store {
    struct br_alloc *alloc;
    struct br_kv_limits limits;
    struct bruit_bytes own_name; /* borrowed, and optional; what concerns this member may exceed the limits */
    struct br_kv_context context;
    struct br_kv_tree tree;
    struct br_kv_order shown;  /* the keys with a value that is not marked as expired or hidden */
    struct br_kv_order absent; /* the other keys with an owned value. Deleted and expired keys are in neither order */
    struct br_table by_name;
    struct br_table by_dot; /* live siblings, while has_index (dots.c) */
    bool has_index;
    struct br_kv_slots keys;     /* struct br_kv_key */
    struct br_kv_slots siblings; /* struct br_kv_sibling */
    struct br_heap alarms;       /* siblings by the time the module set or their expiry */
    struct br_heap tombstones;   /* tombstones by the time of collection */
    struct br_ring changes;      /* struct br_kv_change */
    uint64_t change_next;        /* number of the next change; the ring holds the ones before */
    uint64_t actor;              /* ours */
    uint64_t counter;            /* of our last write */
    uint64_t bytes;              /* keys, values and owners held */
    uint64_t deleted_bytes;      /* of those: the names of keys that have no value */
    uint32_t live_keys;          /* keys with something to show */
    uint32_t live_siblings;
    uint32_t empty_keys;  /* without siblings, of which changes are remembered */
    uint32_t last_merged; /* a slot of `keys`, perhaps freed since: lookups try it first */
    uint32_t tombstone_count;
    uint32_t owned_count; /* siblings that die with a member */
    bool is_impersonated; /* somebody has seen writes of our actor that we have not made: take a new actor */
    bool has_new_attributes; /* since the last br_kv_store_cover_attributes() */
    uint8_t secret[16];
    struct br_kv_stats stats;
    struct br_kv_reserved reserved;
    struct br_kv_observer observer;
    struct br_kv_usage services; /* of the keys with br_kv_is_service(); part of the counts above */
    struct br_kv_counter_keys counters;
    struct br_kv_hidden hidden;
};

/* ---- life ---------------------------------------------------------------------------------------------- */

/*
 * `actor` is not 0 and has never been used for a store before; `secret` is known to nobody else (it keys the tables).
 * Holds no memory yet.
 */
void br_kv_store_init(struct br_kv_store *s, struct br_alloc *alloc, const struct br_kv_limits *limits,
                      uint64_t actor, const uint64_t secret[2]);
void br_kv_store_fini(struct br_kv_store *s);

/* Checks all counts, links and hashes against each other. O(keys log keys). */
bool br_kv_store_is_consistent(const struct br_kv_store *s);

/* Goes on as another actor, from the last dot that we have of it. What the old one wrote stays. */
void br_kv_store_set_actor(struct br_kv_store *s, uint64_t actor);

/* ---- reading ------------------------------------------------------------------------------------------- */

/* The hash of a key that all members share. */
uint64_t br_kv_hash(struct bruit_bytes key);

/* The slot of a key, or BR_KV_NONE; keys with tombstones alone are found, too. */
uint32_t br_kv_store_find(const struct br_kv_store *s, struct bruit_bytes key);
const struct br_kv_key *br_kv_store_key(const struct br_kv_store *s, uint32_t key);
struct bruit_bytes br_kv_store_name(const struct br_kv_store *s, uint32_t key);
/* Does the key (or BR_KV_NONE) have siblings, be they tombstones? Names are held a while longer. */
bool br_kv_store_has(const struct br_kv_store *s, uint32_t key);
/* The first slot >= `from` whose key has siblings, or BR_KV_NONE. Slots stay a key's as long as it has. */
uint32_t br_kv_store_next_slot(const struct br_kv_store *s, uint32_t from);
/* The disk has a record of the key from now on, or none. */
void br_kv_store_set_recorded(struct br_kv_store *s, uint32_t key, bool is_recorded);

/* The siblings of a key, the winner first, tombstones among them: slots, or BR_KV_NONE after the last. */
uint32_t br_kv_store_first(const struct br_kv_store *s, uint32_t key);
uint32_t br_kv_store_next(const struct br_kv_store *s, uint32_t sibling);
/* These two walk the siblings of a key. Tombstones are not live. */
uint32_t br_kv_store_sibling_count(const struct br_kv_store *s, uint32_t key);
uint32_t br_kv_store_live_count(const struct br_kv_store *s, uint32_t key);
const struct br_kv_sibling *br_kv_store_sibling(const struct br_kv_store *s, uint32_t sibling);
/* Sets `is_outdated` of all siblings of a key, which may be BR_KV_NONE. */
void br_kv_store_set_outdated(struct br_kv_store *s, uint32_t key, bool is_outdated);
struct br_kv_dot br_kv_store_dot(const struct br_kv_store *s, uint32_t sibling);
struct bruit_bytes br_kv_store_value(const struct br_kv_store *s, uint32_t sibling);
struct bruit_bytes br_kv_store_owner(const struct br_kv_store *s, uint32_t sibling);
uint32_t br_kv_store_writer(const struct br_kv_store *s, uint32_t sibling); /* 0: its write does not say */

/* Writes the dots of all siblings of a key to `dots`, and returns their number. */
uint32_t br_kv_store_dots(const struct br_kv_store *s, struct bruit_bytes key,
                          struct br_kv_dot dots[BR_KV_SIBLINGS_MAX]);

/* The sibling of that dot at that key, or BR_KV_NONE. */
uint32_t br_kv_store_find_dot(const struct br_kv_store *s, uint32_t key, struct br_kv_dot dot);

/* The live sibling of that dot at any key, or BR_KV_NONE. The first call builds an index: O(siblings). */
uint32_t br_kv_store_find_value(struct br_kv_store *s, struct br_kv_dot dot);
void br_kv_store_drop_index(struct br_kv_store *s);
/* Has the write of that dot made one of the last 4,096 changes, at another key than `key` (or BR_KV_NONE)? */
bool br_kv_store_changed_other_key(const struct br_kv_store *s, uint32_t key, struct br_kv_dot dot);

/*
 * Describes a sibling for a message or a record: its remaining ttl (at least 1 ms), and its pending dots in `past`
 * (room for BR_KV_PAST_MAX).
 */
void br_kv_store_export(const struct br_kv_store *s, uint32_t sibling, bruit_time now,
                        struct br_kv_write *write, struct br_kv_past *past);

/* The version of a key for compare-and-set: on all nodes equal for the same live siblings; 0: nothing live. */
uint64_t br_kv_store_version(const struct br_kv_store *s, uint32_t key);

/* The index of a value: above that of each value that it has replaced, and of each weaker sibling (index.c). */
uint64_t br_kv_store_index(const struct br_kv_store *s, uint32_t sibling);
/* The index that our next write of the key (or BR_KV_NONE) must name, or 0 if its plain one is high enough. */
uint64_t br_kv_store_choose_index(const struct br_kv_store *s, uint32_t key, const struct br_kv_write *write);

/* Bytes of the values, of their owners, and of the keys that have one. */
static inline uint64_t br_kv_store_live_bytes(const struct br_kv_store *s)
{
    return s->bytes - s->deleted_bytes;
}

/* Keys that have siblings, be they tombstones. These count against keys_max. */
static inline uint32_t br_kv_store_key_count(const struct br_kv_store *s)
{
    return br_kv_slots_count(&s->keys) - s->empty_keys;
}

/* Bytes of one key in all: names, values, slots. */
size_t br_kv_store_key_size(const struct br_kv_store *s, uint32_t key);

/*
 * The first key in the order of names that is > `after`, or >= with `or_equal`; or BR_KV_NONE. A prefix is walked from
 * itself until a name does not begin with it. Both leave out deleted keys and those that are marked as expired, and the
 * second also the keys whose values are hidden with their owners. O(log keys), however many are left out.
 */
uint32_t br_kv_store_walk(const struct br_kv_store *s, struct bruit_bytes after, bool or_equal);
uint32_t br_kv_store_walk_shown(const struct br_kv_store *s, struct bruit_bytes after, bool or_equal);

/* The first sibling with this owner in a slot >= *cursor, which moves behind it. BR_KV_NONE: no more. */
uint32_t br_kv_store_walk_owned(const struct br_kv_store *s, uint32_t *cursor, struct bruit_bytes owner);

/* ---- the hash tree; see tree.h for short hashes ----------------------------------------------------- */

uint64_t br_kv_store_root(const struct br_kv_store *s);

/* The sum and the number of live keys below a path. O(1) down to the depth of the tree, below that O(leaf). */
struct br_kv_sum br_kv_store_sum(const struct br_kv_store *s, struct br_kv_path path);

/*
 * The live keys below a path in ascending order of (hash, name), at most `capacity` (BR_KV_LEAVES_MAX or fewer) into
 * `keys`; returns how many there are in all: when more, look at the children instead.
 */
uint32_t br_kv_store_below(const struct br_kv_store *s, struct br_kv_path path, uint32_t *keys,
                           uint32_t capacity);

/* ---- local writes -------------------------------------------------------------------------------------- */

/* What a write or a merge did. */
struct br_kv_merged {
    uint32_t added;   /* live siblings that went in */
    uint32_t removed; /* live siblings that went out */
    bool is_more;     /* the key lost a sibling or gained pending dots: save it */
    bool is_news;     /* the merge brought a new dot or a removal: save and forward it */
    bool has_gap;     /* a dot came before others of its actor: compare with somebody soon */
    uint32_t key;     /* its slot, or BR_KV_NONE when it is not (or no longer) here */
    enum br_kv_refusal refusal;
};

struct br_kv_put {
    struct bruit_bytes key;
    struct bruit_bytes value;
    bool is_delete;
    enum br_kv_life life;
    uint64_t ttl_ms; /* > 0 with BR_KV_EXPIRES */
    struct bruit_bytes owner;
    struct br_kv_owner_life owner_life;
    uint32_t writer; /* br_kv_hash_writer() of our name; 0: the write does not say */
    uint64_t hlc;
    /* What it replaces: all that we hold of the key; or these dots (of a read, perhaps elsewhere) and nothing else. */
    bool replaces_all;
    const struct br_kv_dot *replaces;
    uint32_t replaces_count;
};

/*
 * Writes. The bytes of `put` may be the store's own, as they were read; they may be gone afterwards. Fills `write` for
 * telling others, its key and value being the store's, and `write->past` in `past` (room for BR_KV_PAST_MAX). *merged
 * says what it did here; merged->key is BR_KV_NONE after a delete that left nothing to remember, and then write->key is
 * that of `put`. A delete that would replace nothing (no sibling here, no dots given) is BRUIT_ENOENT.
 * BRUIT_EINVAL: an empty or too long key, a lifetime without what it needs. BRUIT_ETOOBIG: the value.
 * BRUIT_EFULL, BRUIT_ENOMEM: merged->refusal says which bound.
 */
int br_kv_store_put(struct br_kv_store *s, const struct br_kv_put *put, bruit_time now,
                    struct br_kv_write *write, struct br_kv_past *past, struct br_kv_merged *merged);

/* ---- merging ------------------------------------------------------------------------------------------- */

/*
 * Merges one write of somebody else. 0 (with nothing new: is_news is false), or, and then nothing changed and the
 * context does not cover it: BRUIT_EFULL, BRUIT_ENOMEM, BRUIT_EINVAL (malformed; or a dot of ours that we have not
 * given).
 */
int br_kv_store_merge(struct br_kv_store *s, const struct br_kv_write *write, bruit_time now,
                      struct br_kv_merged *merged);

/*
 * Merges one key as somebody else holds it: `writes` are all its siblings there (tombstones may be left out), each
 * with the same key and with what is pending there as its past. What we hold and they lack goes when it is in
 * `gone`, or covered by `context` (theirs at that moment or before; NULL: only `gone` counts). Errors as above.
 */
struct br_kv_state {
    struct bruit_bytes key;
    const struct br_kv_write *writes;
    uint32_t write_count; /* at most BR_KV_SIBLINGS_MAX */
    const struct br_kv_dot *gone;
    uint32_t gone_count;
    const struct br_kv_context *context;
    /*
     * The peer's context, which is joined if the current comparison completes; or NULL. A key at the limit of pending
     * dots or siblings drops those that this context settles. Refusing the key would block the very comparison that
     * frees its space. If the comparison fails, a late copy of a replaced write shows as a sibling until the next one.
     */
    const struct br_kv_context *joining;
};
int br_kv_store_merge_key(struct br_kv_store *s, const struct br_kv_state *state, bruit_time now,
                          struct br_kv_merged *merged);

/* Which dots that somebody holds of a key we have seen and do not hold alive: into `gone`; returns how many. */
uint32_t br_kv_store_gone(const struct br_kv_store *s, uint32_t key, const struct br_kv_dot *dots,
                          uint32_t count, struct br_kv_dot *gone);

/*
 * Joins the context of somebody all of whose keys have been merged or found equal since it was told. 0, BRUIT_EFULL,
 * BRUIT_ENOMEM. A part about our own actor that we do not know is left out and sets is_impersonated. The archive of
 * `context` is emptied.
 */
int br_kv_store_join(struct br_kv_store *s, struct br_kv_context *context);

/*
 * Adds all dots of the actor of attributes to the context, if a sibling has come with one. A context without them would
 * differ from that of a member of 0.7, which adds them too. True: the context has changed. The attribute of the writer
 * does not count, or every store would list that actor; the next comparison with a member of 0.7 then adds it.
 */
bool br_kv_store_cover_attributes(struct br_kv_store *s);

/*
 * From the disk, before anything else: one key with all its siblings, whether the context covers them or not; all or
 * nothing, no change is noted. The context then covers them. Dots of our own raise our counter.
 */
int br_kv_store_load(struct br_kv_store *s, struct bruit_bytes key, const struct br_kv_write *writes,
                     uint32_t count, bruit_time now);

/* ---- time ---------------------------------------------------------------------------------------------- */

/*
 * Alarms: a sibling that expires has one at that time; the module may set others (owners that died, second attempts).
 * They go with the sibling. BRUIT_NEVER takes one away. 0, BRUIT_ENOMEM.
 */
int br_kv_store_set_alarm(struct br_kv_store *s, uint32_t sibling, bruit_time time);
bool br_kv_store_has_alarm(const struct br_kv_store *s, uint32_t sibling);
/* The sibling whose alarm is due, which has none afterwards; or BR_KV_NONE. */
uint32_t br_kv_store_pop_alarm(struct br_kv_store *s, bruit_time now);
bruit_time br_kv_store_next_alarm(const struct br_kv_store *s);

/*
 * A lifetime is over. Records that as a change, once; its later removal is then no change, because readers
 * have lost the value already. An owned value is then exported with BR_KV_HIDDEN. 0, BRUIT_ENOMEM.
 */
int br_kv_store_expire(struct br_kv_store *s, uint32_t sibling);
/* Shows an owned value again if it is hidden, and records that as a change. 0, BRUIT_ENOMEM. */
int br_kv_store_reveal(struct br_kv_store *s, uint32_t sibling);
/* Sets br_kv_sibling_absence(), except for BR_KV_HIDDEN, which the two functions above change. */
void br_kv_store_note_absence(struct br_kv_store *s, uint32_t sibling, uint32_t absence);
/* Sets br_kv_sibling_removable(), which begins as the time of expiry. */
void br_kv_store_defer_removal(struct br_kv_store *s, uint32_t sibling, bruit_time time);

/* Collects at most `budget` tombstones that are due: how many were. Those with something pending come up later. */
uint32_t br_kv_store_collect(struct br_kv_store *s, bruit_time now, uint32_t budget);
bruit_time br_kv_store_next_collect(const struct br_kv_store *s);
/* Collects the oldest tombstone, due or not. False: it has something pending, and comes up later. */
bool br_kv_store_collect_oldest(struct br_kv_store *s, bruit_time now);

/* ---- changes ------------------------------------------------------------------------------------------- */

/* The number that the next change will have: a new cursor. Numbers begin with 1. */
uint64_t br_kv_store_cursor(const struct br_kv_store *s);

/*
 * The change of number *cursor, which moves on. 0; BRUIT_ENOENT when there is none yet; BRUIT_ERESET when it is no
 * longer known: *cursor was set to the oldest that is, and the difference is what was missed.
 */
int br_kv_store_change(const struct br_kv_store *s, uint64_t *cursor, struct br_kv_change *change);

#endif
