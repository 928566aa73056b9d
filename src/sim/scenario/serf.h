/*
 * Members that act as Serf: `node NODES like serf`.
 *
 * They are our engine with only Serf's modules. So they pass alive messages on without the life, and neither watch nor
 * accept links. They do not have Serf's bugs: tests/interop runs the real program.
 */
#ifndef BR_SIM_SCENARIO_SERF_H
#define BR_SIM_SCENARIO_SERF_H

#include "sim/scenario/run.h"

/* Before the engine of a node is made. It does nothing to a node that is not like Serf. */
void br_run_configure_serf(struct br_run *run, uint32_t node, struct bruit_config *config);

#endif
