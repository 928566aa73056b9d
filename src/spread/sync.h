/*
 * Full state exchange (push/pull): when it takes place, with whom, and what is sent. This is the anti-entropy of Demers
 * et al. (1987); docs/spec/wire/memberlist.md sections 5.2, 6.7, 9.1, 9.2 and 11.2.
 *
 * There are two schedules. The *periodic* exchange is memberlist's: with one random live member every
 * push_pull_interval, which grows with the logarithm of the number of members. The *early* ones are ours: each join
 * that we hear of is followed by one exchange, up to BR_SYNC_EARLY_MAX of them, at intervals of about early_sync_delay
 * and within a budget of bytes a second. The reason: each join is missed by about 1 in 25 of 50 members when there is
 * gossip only (docs/spec/differences.md). The periodic exchange repairs that after 30 s or more, the early one in
 * a fraction of a second.
 *
 * The engine handles streams, framing and merging.
 */
#ifndef BR_SPREAD_SYNC_H
#define BR_SPREAD_SYNC_H

#include "base/rng.h"
#include "base/token_bucket.h"
#include "codec/pushpull.h"
#include "member/core.h"
#include "spread/partial.h"

/*
 * The most early exchanges after a burst of joins. If 25 of 50 members make 16 each, all with different members, then
 * one that makes none itself is left out by all of them with a probability of (1 - 16/49)^25 = 0.005 %. With 8 it is 1
 * %: of 35 starts of 25 Go agents among 25 of ours, 3 had to wait for a periodic exchange.
 */
#define BR_SYNC_EARLY_MAX 16

struct br_sync {
    struct br_core *core;
    struct br_rng rng;
    bruit_time periodic_at;
    bruit_time early_at;                 /* BRUIT_NEVER: no early exchange is due */
    struct br_token_bucket early_budget; /* bytes that early exchanges may cost */
    uint64_t granted;                    /* further bytes, from br_sync_grant() */
    uint32_t early_owed;                 /* how many early exchanges are still to come */
    bool owes_document;                  /* for more than the joins of new members */
    uint32_t walk;     /* the place in view.order of the next partner of an early exchange */
    uint32_t doubted;  /* the partner of the next early exchange, whoever would be next; or 0 */
    uint32_t doc_size; /* of the modules' document when it was last written, to estimate the cost */
};

void br_sync_init(struct br_sync *sync, struct br_core *core, bruit_time now);

/*
 * We have just heard that a member joined. `late`: from a periodic or early exchange, and not by gossip or from the
 * member itself. Then gossip has probably lost the news for others as well, and we make as many early exchanges as
 * there may be. In a network where gossip loses everything, eleven members know of a join after 3.2 s at most (40 runs)
 * instead of 32 s with one exchange each; where little is lost this hardly ever happens.
 */
void br_sync_heard_join(struct br_sync *sync, bool late, bruit_time now);

/* That member was here before, so one of us may have missed events and intents meanwhile. */
static inline void br_sync_want_document(struct br_sync *sync)
{
    sync->owes_document = sync->early_owed > 0;
}

/* Partial syncs (partial.h) repair the joins from now on: drops the early exchanges that were owed only for those. */
static inline void br_sync_hand_over(struct br_sync *sync)
{
    if (sync->owes_document)
        return;
    sync->early_owed = 0;
    sync->early_at = BRUIT_NEVER;
}

/*
 * Gossip has dropped joins that would have cost so many bytes. Early exchanges may spend them beyond their budget,
 * which covers no exchange of a large cluster.
 */
static inline void br_sync_grant(struct br_sync *sync, uint64_t bytes)
{
    sync->granted += bytes;
}

/*
 * The network loses packets, so `slot`, which relies on us to hear news, may have missed something that we told it.
 * Makes one early exchange with that member after a short while.
 */
void br_sync_doubt(struct br_sync *sync, uint32_t slot, bruit_time now);

bruit_time br_sync_deadline(const struct br_sync *sync);

/* The member with whom an exchange is due, or 0; ask until 0. */
uint32_t br_sync_tick(struct br_sync *sync, bruit_time now);

/* ---- the message ---- */

/* The size of a push/pull message, type byte included, with `user_size` bytes of modules' state; or a little more. */
size_t br_sync_size(const struct br_core *core, const struct br_part *part, size_t user_size);

/* Writes the local state: all known members, or only those of `part`, live or not, in the order of their slots. */
void br_sync_write(struct br_writer *w, const struct br_core *core, const struct br_part *part, bool join,
                   struct bruit_bytes datacenter, struct bruit_bytes user_state);

/* ---- may it be merged? ---- */

/*
 * The versions of all members on both sides of an exchange (section 11.2). They may be merged when every version that
 * some member speaks is understood by every live member. Collected entry by entry.
 */
struct br_versions {
    uint8_t protocol_min_max; /* the largest of the minima */
    uint8_t protocol_max_min; /* the smallest of the maxima */
    uint8_t protocol_low;     /* the lowest and the highest spoken */
    uint8_t protocol_high;
    uint8_t delegate_min_max;
    uint8_t delegate_max_min;
    uint8_t delegate_low;
    uint8_t delegate_high;
    uint8_t last[BR_VSN_SIZE]; /* what was added last: nearly always the next one is the same */
    bool last_is_whole;        /* it was a live member's, with all six bytes */
    bool has_last;
};

void br_versions_init(struct br_versions *versions);
/* `vsn` shorter than six bytes counts as speaking 0, and fits nobody. */
void br_versions_add(struct br_versions *versions, struct bruit_bytes vsn, bool alive);
/* Adds everybody we know, then says whether all fit. */
bool br_versions_fit(struct br_versions *versions, const struct br_core *core);
/* Writes for people which member of the push/pull `body` does not fit with us, and the versions of both. */
void br_versions_explain(const struct br_core *core, struct bruit_bytes body, char *buffer, size_t size);

#endif
