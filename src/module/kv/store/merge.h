/*
 * A merge under way: what comes, the plan, and the memory for it. plan.c decides, merge.c reserves and carries
 * out, put.c makes a write of our own.
 */
#ifndef BR_MODULE_KV_STORE_MERGE_H
#define BR_MODULE_KV_STORE_MERGE_H

#include "module/kv/store/map.h"

/*
 * SKIP: it is known. DEAD: its dot is new, but a write here has replaced it already, or it is the weakest of too many.
 * LEARN: a tombstone that replaces nothing and waits for nothing; only its dot is stored. ADD: it is added.
 */
enum br_kv_fate { BR_KV_SKIP, BR_KV_DEAD, BR_KV_LEARN, BR_KV_ADD };

enum br_kv_origin { BR_KV_FROM_US, BR_KV_FROM_THEM, BR_KV_FROM_DISK };

/* An heir is a write, by its index, or a sibling: this and its place in the key's list. */
#define BR_KV_HEIR_SIBLING BR_KV_SIBLINGS_MAX

/* It has 6 kB, so each step initialises only the entries that it uses. */
struct br_kv_merge {
    struct br_kv_store *s;
    enum br_kv_origin origin;
    bruit_time now;
    struct bruit_bytes name;
    uint32_t key; /* or BR_KV_NONE */
    const struct br_kv_write *writes;
    uint32_t count;
    const struct br_kv_state *state; /* of a whole key; or NULL */
    bool is_tight;                   /* pending is only what `state->joining` does not cover either */
    bool drops_weakest;              /* instead of refusing more siblings than a key holds */

    /* The plan. */
    enum br_kv_fate fates[BR_KV_SIBLINGS_MAX];
    bool is_held[BR_KV_SIBLINGS_MAX]; /* its very dot is here: it can only tell more of what it replaced */
    uint64_t leaving;                 /* bit i: the sibling at place i of the key's list goes */
    uint32_t places;                  /* siblings of the key */
    uint32_t removed;                 /* of those leaving: live ones */
    uint32_t expired;                 /* of those: the ones whose expiry was a change already */
    uint32_t add_count;
    bool has_more;                          /* something is inherited from a write that was here */
    struct br_kv_past past[BR_KV_PAST_MAX]; /* what is inherited */
    uint32_t heirs[BR_KV_PAST_MAX];         /* and by whom */
    uint32_t past_count;
    uint64_t inheriting; /* bit i: the sibling at place i does; if it is leaving it stays as a tombstone */

    /* The memory. */
    uint8_t *new_name;
    uint8_t *data[BR_KV_SIBLINGS_MAX];
    struct br_kv_pending *pending[BR_KV_SIBLINGS_MAX];
    struct br_kv_pending *heir_pending[BR_KV_SIBLINGS_MAX]; /* by place */
};

/*
 * Plans, reserves and carries out a merge: all of it or nothing. `key` is the slot of state->key, or BR_KV_NONE.
 * Returns 0 or an error; merged->refusal says why.
 */
int br_kv_merge_apply(struct br_kv_store *s, enum br_kv_origin origin, uint32_t key,
                      const struct br_kv_state *state, bool is_whole_key, bruit_time now,
                      struct br_kv_merged *merged);

/* The key's first sibling, or BR_KV_NONE. */
uint32_t br_kv_merge_first(const struct br_kv_merge *m);

/* Fills in the plan; the store is as before. */
enum br_kv_refusal br_kv_plan(struct br_kv_merge *m);

/* observer.c: these tell the store's observer, which must be set, what is about to happen. */
void br_kv_observe_merge(const struct br_kv_merge *m);
void br_kv_observe_expiry(const struct br_kv_store *s, uint32_t sibling);

/* Adds what the context does not cover to a list. False: more than may be pending. */
bool br_kv_plan_pending(const struct br_kv_merge *m, struct br_kv_past *list, uint32_t *count,
                        const struct br_kv_past *past, uint32_t past_count);
/* The rest, as far as there is room (br_kv_sibling_is_shared()). */
void br_kv_plan_settled(struct br_kv_past *list, uint32_t *count, const struct br_kv_past *past,
                        uint32_t past_count);

/* Is the write of that dot among what is replaced? */
bool br_kv_past_names(const struct br_kv_past *past, struct br_kv_dot dot);

/* Adds it to a list, which has room for BR_KV_PAST_MAX; a prefix takes in what is below it. False: there is no room. */
bool br_kv_past_add(struct br_kv_past *list, uint32_t *count, const struct br_kv_past *past);

#endif
