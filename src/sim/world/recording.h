/* What a recording has to know of a node besides its inputs, so that an engine can be driven the same way again. */
#ifndef BR_SIM_WORLD_RECORDING_H
#define BR_SIM_WORLD_RECORDING_H

#include <bruit/sim.h>

/* How many outputs the node's driver has taken in the pull that is under way; 0 between two pulls. */
uint32_t br_sim_outputs_pulled(const struct bruit_sim *sim, uint32_t node);

/* All entropy of a node follows from one counter. */
uint64_t br_sim_entropy_counter(const struct bruit_sim *sim, uint32_t node);
void br_sim_draw_entropy(uint64_t *counter, uint8_t *out, size_t size);

#endif
