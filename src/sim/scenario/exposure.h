/* What the files that keep the truth need of each other. Checks ask through truth.h. */
#ifndef BR_SIM_SCENARIO_EXPOSURE_H
#define BR_SIM_SCENARIO_EXPOSURE_H

#include "sim/scenario/truth.h"

/* truth.c */
bool br_truth_is_machine_in_reach(const struct br_run *run, uint32_t observer, uint32_t subject);

/* checks/silence.c. Follow the silences when the machines and paths are up to date. */
void br_truth_follow_silences(const struct br_run *run);
/* Sound, but for a pause that is too short to be reported. */
bool br_truth_is_awake(const struct br_run *run, uint32_t node);

/* checks/exposure.c. Update a node when the standings of all are up to date. */
void br_truth_update_exposure(const struct br_run *run, uint32_t node);
void br_truth_expose(const struct br_run *run, uint32_t node);
bool br_truth_do_refutations_arrive(const struct br_run *run);
bool br_truth_has_missed_refutation(const struct br_run *run, uint32_t accuser, uint32_t subject);
bool br_truth_is_in_quiet_restart(const struct br_run *run, uint32_t node);

#endif
