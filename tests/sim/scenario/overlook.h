/* For tests that need wrong verdicts from a sound engine. */
#ifndef BR_TESTS_SIM_SCENARIO_OVERLOOK_H
#define BR_TESTS_SIM_SCENARIO_OVERLOOK_H

#include "sim/scenario/truth.h"

#include <stdlib.h>

/* The checks of a new run then believe that the timers suit its slow links, and blame the engines for what follows. */
static inline void overlook_slow_links(struct br_run *run)
{
    run->weakest.stream_timeout = BRUIT_NEVER;
    run->weakest.suspicion_mult = 100000;
    run->has_fair_network = br_run_has_fair_links(run);
    br_truth_end(run); /* it has already taken all paths for impaired */
    if (br_truth_begin(run) != 0)
        abort();
    for (uint32_t node = 0; node < run->count; node++)
        br_truth_started(run, node);
    br_truth_preloaded(run);
}

#endif
