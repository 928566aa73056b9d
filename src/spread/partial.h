/*
 * Partial syncs: push/pulls that carry only the members on which two views differ
 * (docs/internals/decisions/0042-forming.md). They take the place of early syncs (sync.h) after the joins of new
 * members, in a large cluster of members that nearly all understand them.
 *
 * The members are spread over buckets by their identity, and a bucket's *sum* is a hash of its live members and their
 * incarnations. Each message has the sums of its sender, and the members of the buckets whose sums differ from the last
 * ones that it heard:
 *
 *     request    sums                    ->
 *                                        <-    sums, members
 *     request    sums, members           ->                          a second stream, if the sums still differ
 *                                        <-    sums, members
 *
 * Timer: one sync with our successor on the ring when joins have paused, or after BR_PARTIAL_PATIENCE if they go on.
 * Whoever learns of a join does the same, so all that one member knows goes around the ring. If gossip has not brought
 * the news, a sync with a random member follows, so that this takes log n steps.
 */
#ifndef BR_SPREAD_PARTIAL_H
#define BR_SPREAD_PARTIAL_H

#include "base/rng.h"
#include "member/core.h"
#include "spread/successors.h"

/* In a smaller cluster a full sync takes a packet or two. */
#define BR_PARTIAL_MEMBERS_MIN 32
/* We send full syncs to at most so many Serf agents in a row on the ring. One place stays for a bruit member. */
#define BR_PARTIAL_SERF_MAX (BR_SUCCESSORS_MAX - 1)
/* In units of early_sync_delay: 10 s in a LAN. While joins go on, views differ by those that are under way. */
#define BR_PARTIAL_PATIENCE 40

#define BR_SUM_SIZE 4
#define BR_SUMS_MAX 16384

struct br_partial {
    struct br_core *core;
    struct br_successors *successors;
    struct br_rng rng;
    bruit_time due_at; /* BRUIT_NEVER: none is owed */
    bruit_time latest; /* the bound of `due_at` */
    bruit_time rest_until;
    uint32_t late_joins; /* learnt from syncs since our last one */
    uint8_t serf_served; /* successors that have had their sync of this turn */
    bool owes_random;
    bool expects_gaps; /* so the buckets are small */
};

/* Which members a message carries. */
struct br_part {
    struct bruit_bytes ours;
    struct bruit_bytes theirs; /* as long as ours, or empty: then no bucket differs */
    uint32_t addressee;        /* is always carried, so that another member at its address can refuse; or 0 */
};

void br_partial_init(struct br_partial *partial, struct br_core *core, struct br_successors *successors);

/* How gossip passes on the join of a member. */
enum br_join_kind {
    BR_JOIN_PLAIN,     /* as any rumour, and early syncs follow instead of partial ones */
    BR_JOIN_CALM,      /* as any rumour */
    BR_JOIN_STORM,     /* for one round */
    BR_JOIN_DROPPED,   /* not at all, since too many are waiting */
    BR_JOIN_CAUGHT_UP, /* not at all, since it came with a whole cluster, which knows it */
};

/* `late` as in br_sync_heard_join(). */
void br_partial_heard_join(struct br_partial *partial, enum br_join_kind kind, bool late);

static inline bruit_time br_partial_deadline(const struct br_partial *partial)
{
    return partial->due_at;
}

/* The member with whom a sync is due, or 0; ask until 0. `*sum_count` is the number of buckets for it. */
uint32_t br_partial_tick(struct br_partial *partial, uint32_t *sum_count);

/* How many sums a sync begins with: more if the views probably differ. */
uint32_t br_sums_count(const struct br_view *view, bool expects_gaps);
/* A power of two of sums, up to BR_SUMS_MAX? */
bool br_sums_are_valid(struct bruit_bytes sums);
/* Writes `count` sums of BR_SUM_SIZE bytes. */
void br_sums_write(const struct br_view *view, uint8_t *sums, uint32_t count);

bool br_part_has(const struct br_part *part, const struct br_view *view, uint32_t slot);

#endif
