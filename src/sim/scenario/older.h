/*
 * Members that act as Serf or as release 0.2: `node NODES like serf`, `node NODES like 0.2`.
 *
 * They are today's engine without what the older program lacks. So they pass alive messages on without the life, and
 * neither watch nor accept links. They do not have the older program's bugs: tests/interop and tests/release run the
 * real ones.
 */
#ifndef BR_SIM_SCENARIO_OLDER_H
#define BR_SIM_SCENARIO_OLDER_H

#include "sim/scenario/run.h"

/* Before and just after the engine of a node is made. They do nothing to a node of the current release. */
void br_run_configure_older(struct br_run *run, uint32_t node, struct bruit_config *config);
void br_run_begin_older(struct br_run *run, uint32_t node);

/* Takes the life from a new engine, in a run and in a replay. */
void br_scenario_make_older(struct bruit_engine *engine);

#endif
