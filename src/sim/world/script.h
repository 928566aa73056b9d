/* What the runner of scenarios needs of a world beyond <bruit/sim.h>. */
#ifndef BR_SIM_WORLD_SCRIPT_H
#define BR_SIM_WORLD_SCRIPT_H

#include <bruit/sim.h>

/*
 * Calls the act that is running again at `time`. Among the acts of that moment it keeps its place, whereas
 * bruit_sim_at() would put it last. Returns 0, or BRUIT_ENOMEM.
 */
int br_sim_repeat_act(struct bruit_sim *sim, bruit_time time);

/* Whether the rule `id` applies between two of the nodes that exist now. Its share of the pairs may be empty. */
bool br_sim_rule_hits_link(const struct bruit_sim *sim, uint32_t id);

#endif
