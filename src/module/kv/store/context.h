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
 * A context never loses a dot. But the dots of an actor without values may move to its archive (archive.h), which the
 * functions that ask for dots consult too. The other actors are *listed*: each has a fixed number here, their count is
 * limited, and only they are encoded and digested.
 */
#ifndef BR_MODULE_KV_STORE_CONTEXT_H
#define BR_MODULE_KV_STORE_CONTEXT_H

#include "module/kv/store/archive.h"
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
    uint32_t next_changed;  /* 0: the sums include this actor. Otherwise the next entry of the list `changed` */
    uint32_t writer;        /* the store's: what its siblings with `has_writer` name */
    bool is_used;           /* else the slot is free */
    bool is_in_archive;     /* the archive has some of its dots, */
    bool is_archived;       /* or all of them; it then does not count for the digest */
    uint64_t heard;         /* the counter of its newest write that a peer has sent, */
    uint64_t heard_hlc;     /* and the timestamp of that write */
    uint64_t compared;      /* the base at the last comparison with somebody, */
    uint64_t shared;        /* and at the one before */
    uint64_t saved;         /* the base in the last context that went to the disk */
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
    uint64_t own;       /* our actor: it always has a place; 0: none */
    uint32_t run_count; /* of all actors */
    uint32_t runs_max;
    uint64_t secret; /* of the table */
    struct br_kv_archive archive;
    uint64_t reviewed_sum;          /* of the archive, when the flags of the actors were last brought up to date */
    uint64_t digest, actors_digest; /* running sums over the actors that are not in the list `changed` */
    uint32_t changed;               /* the first of that list: its number plus 1, or BR_KV_ACTOR_NONE */
};

void br_kv_context_init(struct br_kv_context *c, struct br_alloc *alloc, uint32_t actors_max, uint32_t runs_max,
                        uint64_t secret);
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
enum br_kv_refusal br_kv_context_reserve(struct br_kv_context *c, const struct br_kv_dot *dots, uint32_t count);

/* Adds a dot for which room was reserved; returns the actor's number. */
uint32_t br_kv_context_add(struct br_kv_context *c, struct br_kv_dot dot);

/*
 * Adds the dots of the listed actors of `other`, but none of `except` (0: nobody). Returns BR_KV_ACCEPTED, or why
 * nothing was added.
 */
enum br_kv_refusal br_kv_context_join(struct br_kv_context *c, const struct br_kv_context *other, uint64_t except);

/*
 * Equal for equal listed actors, archived ones aside; and of their IDs alone. Cost: the actors that have changed since
 * the last call, and their runs.
 */
uint64_t br_kv_context_digest(struct br_kv_context *c);
uint64_t br_kv_context_actors_digest(struct br_kv_context *c);

/* Bytes br_kv_context_encode() may need at most. */
size_t br_kv_context_size_max(const struct br_kv_context *c);

/* Encodes the context. Without names, only a store with the same digest of actors can decode it. */
void br_kv_context_encode(const struct br_kv_context *c, struct br_writer *w, bool has_names);

/*
 * Reads one, to the end of the input, into `c`, which is empty and bounded. `names`: whose actors to take when the
 * bytes are without names (NULL: such bytes are refused). 0, BRUIT_EFORMAT, BRUIT_EFULL, BRUIT_ENOMEM; on error `c` is
 * empty.
 */
int br_kv_context_decode(struct br_kv_context *c, struct bruit_bytes input, const struct br_kv_context *names);

/* Does the context have any dot of this actor? */
bool br_kv_context_knows(const struct br_kv_context *c, uint64_t actor);

/* Copies the dots of the actor with this number, which has no siblings, to the archive. BR_KV_ACCEPTED, or why not. */
enum br_kv_refusal br_kv_context_archive(struct br_kv_context *c, uint32_t actor);
/* Brings the listed actors up to date after the archive has grown. */
void br_kv_context_review(struct br_kv_context *c);
/* Removes the actor with this number, which has no siblings, from the list. What the archive lacks of it is lost. */
void br_kv_context_unlist(struct br_kv_context *c, uint32_t actor);

/* ---- only for the files of this folder ---- */

/* Call this before the dots of an actor change, or its `is_archived`. Otherwise the digests would be wrong for good. */
void br_kv_context_touch(struct br_kv_context *c, struct br_kv_actor *actor);
/* What an actor adds to br_kv_context_digest(). */
uint64_t br_kv_actor_digest(const struct br_kv_actor *actor);
/* Reserves room for `extra` more actors. One place is kept free for our own. */
enum br_kv_refusal br_kv_context_reserve_actors(struct br_kv_context *c, uint32_t extra);
/* Lists an actor in reserved room, with the base that the archive has of it. Returns its number. */
uint32_t br_kv_context_add_actor(struct br_kv_context *c, uint64_t id);
/* Does the archive have all dots of an actor, which may belong to another context? */
bool br_kv_context_has_archived(const struct br_kv_context *c, const struct br_kv_actor *actor);
/* The greatest covered counter, or 0. */
uint64_t br_kv_actor_last(const struct br_kv_actor *actor);

#endif
