/*
 * The context: the set of writes that a store has seen. For each actor it has all dots up to a base, and runs of dots
 * above it.
 *
 * It follows "Concise server-wide causality management for eventually consistent data stores" (Gonçalves, Almeida,
 * Baquero and Fonte, 2015): one context for all keys of a store. If a dot is in the context but not in the store, its
 * write was replaced or deleted. So a dot may be added only if the write was merged, or if the whole state of a store
 * with this dot in its context was merged. Gossip arrives out of order, which causes the runs; comparisons with peers
 * close the gaps.
 *
 * Each known actor has a fixed number here. The numbers of actors and of runs are limited. An actor that is gone for
 * long is *retired*: its dots stay in the context, but no longer count for the digest, and others are told to retire
 * it too. Later it is forgotten.
 */
#ifndef BR_MODULE_KV_STORE_CONTEXT_H
#define BR_MODULE_KV_STORE_CONTEXT_H

#include "module/kv/store/runs.h"
#include "base/alloc.h"
#include "base/table.h"
#include "codec/kv.h"
#include "module/kv/store/item.h"

#define BR_KV_ACTOR_NONE UINT32_MAX

struct br_kv_actor {
    uint64_t id;
    uint64_t base;
    struct br_kv_runs runs; /* ascending, apart from each other and from base */
    uint32_t sibling_count; /* the store's: siblings of that actor, tombstones included */
    bool is_retired;
    bool is_used;       /* else the slot is free */
    bruit_time changed; /* when it last had a new dot or was found with siblings, or when it was retired */
    uint64_t compared;  /* the base at the last comparison with somebody, */
    uint64_t shared;    /* and at the one before */
    uint64_t saved;     /* the base in the last context that went to the disk */
};

struct br_kv_context {
    struct br_alloc *alloc;
    struct br_table by_id;
    struct br_kv_actor *actors; /* slots; owned */
    uint32_t slot_count;        /* ever used: walk 0 .. slot_count - 1, skipping those that are not is_used */
    uint32_t slot_capacity;
    uint32_t free;   /* the first free slot, linked by their `base`, or BR_KV_ACTOR_NONE */
    uint32_t *order; /* the slots in use, by id; owned, slot_capacity of them */
    uint32_t actor_count;
    uint32_t actors_max;
    uint64_t own;       /* our actor: it always has a place and is never forgotten; 0: none */
    uint32_t run_count; /* of all actors */
    uint32_t runs_max;
    uint64_t secret; /* of the table */
};

void br_kv_context_init(struct br_kv_context *c, struct br_alloc *alloc, uint32_t actors_max,
                        uint32_t runs_max, uint64_t secret);
void br_kv_context_fini(struct br_kv_context *c);

/* The number of an actor, or BR_KV_ACTOR_NONE. */
uint32_t br_kv_context_find(const struct br_kv_context *c, uint64_t actor);

bool br_kv_context_covers(const struct br_kv_context *c, struct br_kv_dot dot);

/* Does it cover all dots of that actor up to the counter? */
bool br_kv_context_covers_all(const struct br_kv_context *c, struct br_kv_dot last);

/*
 * Was the dot covered two comparisons ago? Then others know what its write replaces. Call br_kv_context_compared()
 * after each complete comparison.
 */
bool br_kv_context_is_shared(const struct br_kv_context *c, struct br_kv_dot dot);
void br_kv_context_compared(struct br_kv_context *c);

/* Does the base of the last saved context cover the dot? Call br_kv_context_saved() after each saving. */
bool br_kv_context_is_saved(const struct br_kv_context *c, struct br_kv_dot dot);
void br_kv_context_saved(struct br_kv_context *c);

/* The greatest counter covered of an actor, 0 when there is none; and up to which all are covered. */
uint64_t br_kv_context_last(const struct br_kv_context *c, uint64_t actor);
uint64_t br_kv_context_base(const struct br_kv_context *c, uint64_t actor);

/* Room for adding all of these dots: BR_KV_ACCEPTED, or why not. Covered ones need none. */
enum br_kv_refusal br_kv_context_reserve(struct br_kv_context *c, const struct br_kv_dot *dots,
                                         uint32_t count);

/* Adds a dot for which room was reserved; returns the actor's number. A retired actor is in service again by it. */
uint32_t br_kv_context_add(struct br_kv_context *c, struct br_kv_dot dot, bruit_time now);

/*
 * Unites: afterwards `c` covers what either covered. Actors that `other` tells as retired are retired in `c` when
 * they have no siblings here, and not made known. `except` (0: nobody) is left as it is. BR_KV_ACCEPTED, or why not.
 */
enum br_kv_refusal br_kv_context_join(struct br_kv_context *c, const struct br_kv_context *other,
                                      uint64_t except, bruit_time now);

/* Does `other` tell of retired actors that `c` does not know? Then `c` is like one that has forgotten them. */
bool br_kv_context_lacks_retired(const struct br_kv_context *c, const struct br_kv_context *other);

/*
 * Joins our own saved context. Retired actors are added too, and start a new horizon, because an absent store may
 * still hold their values.
 */
enum br_kv_refusal br_kv_context_restore(struct br_kv_context *c, const struct br_kv_context *saved,
                                         bruit_time now);

/* Equal for equal contexts (retired actors aside); of the names of the actors alone. O(actors + runs). */
uint64_t br_kv_context_digest(const struct br_kv_context *c);
uint64_t br_kv_context_actors_digest(const struct br_kv_context *c);

/* Dots below the greatest seen that are missing, over all actors (saturating); 0: no gaps. */
uint64_t br_kv_context_gaps(const struct br_kv_context *c);

/* Bytes br_kv_context_encode() may need at most. */
size_t br_kv_context_size_max(const struct br_kv_context *c);

/* Encodes the context. Without names, only a store with the same digest of actors can decode it. */
void br_kv_context_encode(const struct br_kv_context *c, struct br_writer *w, bool has_names);

/*
 * Reads one, to the end of the input, into `c`, which is empty and bounded. `names`: whose actors to take when the
 * bytes are without names (NULL: such bytes are refused). 0, BRUIT_EFORMAT, BRUIT_EFULL, BRUIT_ENOMEM; on error `c` is
 * empty.
 */
int br_kv_context_decode(struct br_kv_context *c, struct bruit_bytes input,
                         const struct br_kv_context *names);

/* Is the actor known and retired? */
bool br_kv_context_is_retired(const struct br_kv_context *c, uint64_t actor);

/* Retires an actor; false: it is unknown, retired already, or has siblings. */
bool br_kv_context_retire(struct br_kv_context *c, uint64_t actor, bruit_time now);

/* Forgets the actors that were retired before `horizon`, but never our own: how many. And is this one of them? */
uint32_t br_kv_context_forget(struct br_kv_context *c, bruit_time horizon);
bool br_kv_context_is_forgettable(const struct br_kv_context *c, uint64_t actor, bruit_time horizon);

/*
 * Uncovers the dots of an actor after `last`. An actor without dots is removed, because peers would conclude from it
 * that they have forgotten actors.
 */
void br_kv_context_take_back(struct br_kv_context *c, struct br_kv_dot last);

/*
 * Uncovers the dots up to `last` of the actor with this number, though it may have siblings of them. Those that `other`
 * covers stay. Without room it returns false, and nothing changes.
 */
bool br_kv_context_unlearn(struct br_kv_context *c, uint32_t actor, uint64_t last,
                           const struct br_kv_context *other);

/* ---- only for the files of this folder ---- */

/* Reserves room for `extra` more actors. One place is kept free for our own. */
enum br_kv_refusal br_kv_context_reserve_actors(struct br_kv_context *c, uint32_t extra);
/* Adds an actor without dots into reserved room, and returns its number. */
uint32_t br_kv_context_add_actor(struct br_kv_context *c, uint64_t id);
/* The greatest covered counter, or 0. */
uint64_t br_kv_actor_last(const struct br_kv_actor *actor);

#endif
