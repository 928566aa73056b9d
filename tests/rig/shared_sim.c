/*
 * libbruit-sim.so has its own copy of the engine, and must still know the modules that a program takes from
 * libbruit.so. Otherwise a node that restarts has forgotten its members.
 */
#include <bruit/bruit.h>
#include <bruit/sim.h>

#include <stdio.h>

int main(void)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module};
    struct bruit_sim_config config;
    struct bruit_sim *sim;
    struct bruit_reach reach;
    bruit_sim_config_default(&config);
    config.nodes = 3;
    config.engine.modules = modules;
    config.engine.module_count = 1;
    if (bruit_sim_new(&sim, &config, NULL, 0) != 0 || bruit_sim_preload(sim) != 0)
        return 1;
    bruit_sim_run(sim, 10 * BRUIT_SECOND);
    for (uint32_t node = 0; node < config.nodes; node++)
        bruit_sim_kill(sim, node);
    if (bruit_sim_restart(sim, 0, true) != 0)
        return 1;
    bruit_sim_run(sim, 20 * BRUIT_SECOND);
    bruit_reach_get(bruit_sim_engine(sim, 0), &reach);
    bruit_sim_free(sim);
    printf("The restarted node counts %u of %u members.\n", (unsigned)reach.total, (unsigned)config.nodes);
    return reach.total == config.nodes ? 0 : 1;
}
