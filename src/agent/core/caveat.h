/*
 * Can an agent that is synced vouch that its store is the cluster's? Commands that copy the whole store, or compare it
 * with a copy, ask this before and after their work: `backup`, `restore` and `consul kv export`.
 */
#ifndef BR_AGENT_CORE_CAVEAT_H
#define BR_AGENT_CORE_CAVEAT_H

#include "base/bytes.h"

#include <bruit/kv.h>

/* Why it cannot. If several apply, the last one counts. */
enum br_caveat {
    BR_CAVEAT_NONE,
    BR_CAVEAT_CATCHING_UP,
    BR_CAVEAT_CUT_OFF,
    BR_CAVEAT_SHUT_OUT,
    BR_CAVEAT_SEEDS_SILENT,
    BR_CAVEAT_FULL,
};

/*
 * A command waits so long for an agent that is catching up, and asks again after each pause. A healthy agent needs up
 * to a second after a member has joined, and moments in a busy cluster.
 */
#define BR_CAVEAT_PATIENCE (5 * BRUIT_SECOND)
/* The same for BR_CAVEAT_SEEDS_SILENT, which ends a few rounds after the last seed has started. */
#define BR_CAVEAT_SEED_PATIENCE (2 * BRUIT_SECOND)
#define BR_CAVEAT_PAUSE (50 * BRUIT_MILLISECOND)

/* Whether a command that has waited so long should ask again. */
static inline bool br_caveat_may_end(enum br_caveat caveat, bruit_time waited)
{
    return (caveat == BR_CAVEAT_CATCHING_UP && waited < BR_CAVEAT_PATIENCE) ||
           (caveat == BR_CAVEAT_SEEDS_SILENT && waited < BR_CAVEAT_SEED_PATIENCE);
}

/* Also begins the comparisons that the store has put off. Afterwards pull outputs; the deadline may have changed. */
enum br_caveat br_caveat_of(struct bruit_engine *engine, bruit_time now);

/* The word in RPC and HTTP; "" for none. One that only a later release knows is read as BR_CAVEAT_CATCHING_UP. */
const char *br_caveat_word(enum br_caveat caveat);
enum br_caveat br_caveat_parse(struct bruit_bytes word);

/* A clause that follows "the agent". */
const char *br_caveat_clause(enum br_caveat caveat);

/*
 * What to do instead of taking a copy at this agent; NULL if the copy may be taken. Most keys may be missing in the one
 * case, and only the newest writes in the other.
 */
const char *br_caveat_refuse_copy(enum br_caveat caveat, bool allows_stale);

#endif
