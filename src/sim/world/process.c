/* What an agent does around its engine; see process.h. */
#include "sim/world/process.h"

#include "base/time.h"
#include "sim/world/core.h"

/* After a leave, agents linger for Serf's leave_propagate_delay. */
#define LINGER BRUIT_SECOND

bool br_sim_is_member(const struct bruit_sim *sim, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(sim, node);
    return engine != NULL && !bruit_is_stopping(engine);
}

/* The first from `start` on whom `node` could join; BRUIT_SIM_NOBODY if there is none. */
static uint32_t next_contact(const struct bruit_sim *sim, uint32_t node, uint32_t start)
{
    for (uint32_t i = 0; i < sim->count; i++) {
        uint32_t other = (start + i) % sim->count;
        if (other != node && br_sim_is_member(sim, other) && bruit_sim_addr(sim, other).size != 0)
            return other;
    }
    return BRUIT_SIM_NOBODY;
}

size_t br_sim_pick_contacts(struct bruit_sim *sim, uint32_t node, uint32_t targets[2])
{
    targets[0] = next_contact(sim, node, 0);
    targets[1] = next_contact(sim, node, (uint32_t)bruit_sim_random(sim, sim->count));
    if (targets[0] == BRUIT_SIM_NOBODY)
        return 0;
    return targets[1] == targets[0] ? 1 : 2;
}

bruit_time br_sim_time_to_exit(const struct bruit_sim *sim, enum bruit_stop_kind kind)
{
    const struct bruit_sim_config *config = &sim->config;
    if (kind == BRUIT_STOP_LEAVE)
        return LINGER;
    /* A driver finishes the transaction that is under way, and writes what waits, before it ends. */
    return config->engine.has_store ? 2 * (config->disk_latency + config->disk_jitter) : 0;
}

struct bruit_addr br_sim_spare_address(uint32_t number)
{
    return (struct bruit_addr){
        .ip = {172, (uint8_t)(16 + (number >> 16 & 15)), (uint8_t)(number >> 8), (uint8_t)number},
        .port = 7946,
        .size = 4};
}

bruit_time br_sim_line_drained_at(struct bruit_sim *sim, uint32_t node)
{
    return br_time_max(br_sim_node(sim, node)->up_free, br_sim_node(sim, node)->down_free);
}
