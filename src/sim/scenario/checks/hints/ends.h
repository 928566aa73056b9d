/* Whose word about the end of a process the checks in status.c, causes.c, crashes.c and departure.c judge. */
#ifndef BR_SIM_SCENARIO_CHECKS_ENDS_H
#define BR_SIM_SCENARIO_CHECKS_ENDS_H

#include "sim/scenario/truth.h"

static inline bool is_judged(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return run->truth != NULL && observer != subject && !run->nodes[subject].is_odd &&
           !run->nodes[observer].is_odd && !run->is_forgeable;
}

static inline bool is_witness_of_end(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return is_judged(run, observer, subject) && !br_truth_runs(run, subject) &&
           br_truth_pair(run, observer, subject)->is_witness;
}

/* 0 if the observer knows none. */
static inline uint32_t life_in_view(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    struct bruit_member member;
    bruit_node node = bruit_member_find(engine, bruit_sim_name(run->sim, subject));
    return bruit_member_get(engine, node, &member) == 0 ? member.life : 0;
}

/* Whether a rule of the scenario rejects traffic. */
static inline bool has_firewall(const struct br_run *run)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        if (run->scenario->statements[i].rule.refuse)
            return true;
    return false;
}

#endif
