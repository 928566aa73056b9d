/*
 * The timeouts of the status and service modules in a scenario: `cut_off_timeout 1m`, `service_grace 0s`.
 *
 * They are the same at all nodes, and have the names that the agent's configuration gives them.
 */
#ifndef BR_SIM_SCENARIO_TIMEOUTS_H
#define BR_SIM_SCENARIO_TIMEOUTS_H

#include <bruit/bruit.h>

struct br_timeouts {
    bruit_time cut_off, reconnect, tombstone;
    bruit_time service_grace; /* or BRUIT_SERVICE_GRACE_DEFAULT */
};

struct br_timeouts br_timeouts_default(void);

/* Hands them to the modules that a new engine has, in a run and in a replay. */
void br_timeouts_apply(const struct br_timeouts *timeouts, struct bruit_engine *engine);

#endif
