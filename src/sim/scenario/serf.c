/* See serf.h. */
#include "sim/scenario/serf.h"

#include "base/check.h"
#include "sim/scenario/parts.h"

#include <bruit/bruit.h>

void br_read_like_serf(struct br_words *w, const struct br_node_set *who)
{
    struct br_scenario *scenario = w->scenario;
    if (!br_words_accept(w, "serf"))
        br_words_fail(w, "a node can only be \"like serf\"; for one that has bruit's modules and monitors no links, "
                         "write \"node NODES watch off\"");
    if (scenario->serf_count == BR_SCENARIO_SERF_MAX)
        br_words_fail(w, "a scenario has at most %d lines with \"node ... like\"", BR_SCENARIO_SERF_MAX);
    if (!w->failed)
        scenario->serf[scenario->serf_count++] = (struct br_serf_nodes){w->line, *who};
}

bool br_scenario_is_serf(const struct br_scenario *scenario, uint32_t node)
{
    for (uint32_t i = 0; i < scenario->serf_count; i++)
        if (br_scenario_has(scenario, &scenario->serf[i].who, scenario->config.seed, node))
            return true;
    return false;
}

static bool is_module_of_serf(const struct bruit_module *module)
{
    return module == &bruit_status_module || module == &bruit_event_module || module == &bruit_query_module ||
           module == &bruit_coord_module || module == &bruit_conflict_module || module == &bruit_keys_module;
}

void br_run_configure_serf(struct br_run *run, uint32_t node, struct bruit_config *config)
{
    size_t count = 0;
    if (!br_scenario_is_serf(run->scenario, node))
        return;
    BR_ASSERT(config->module_count <= sizeof run->serf_modules / sizeof run->serf_modules[0]);
    for (size_t i = 0; i < config->module_count; i++)
        if (is_module_of_serf(config->modules[i]))
            run->serf_modules[count++] = config->modules[i];
    config->modules = run->serf_modules;
    config->module_count = count;
    config->watch = BRUIT_WATCH_OFF;
    config->watch_window = 0;
    config->wall_clock = 0;
    config->detector = BRUIT_DETECTOR_SWIM;
}
