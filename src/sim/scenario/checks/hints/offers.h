/* Reads the service that each node of a scenario offers (services.c), for the checks of services. */
#ifndef BR_SIM_SCENARIO_CHECKS_OFFERS_H
#define BR_SIM_SCENARIO_CHECKS_OFFERS_H

#include "sim/scenario/truth.h"

#include <bruit/service.h>

static inline bool br_offers_are_read_by(const struct br_run *run, uint32_t node)
{
    return br_run_is_member(run, node) && br_run_has_module(run, node, &bruit_service_module);
}

static inline bool br_offer_passes(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct bruit_instance *instance = br_offer_find(run, observer, subject);
    return instance != NULL && instance->health == BRUIT_HEALTH_PASSING;
}

/* The records of an earlier process are listed for a while, and then replaced or deleted. */
static inline bool br_offer_is_established(const struct br_run *run, uint32_t node)
{
    bruit_time started = run->nodes[node].started;
    return br_offers_are_read_by(run, node) && !run->nodes[node].is_odd &&
           (bruit_sim_starts(run->sim, node) == 1 || br_truth_has_lasted(run, started, 10 * BRUIT_SECOND));
}

#endif
