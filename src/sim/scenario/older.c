/* See older.h. */
#include "sim/scenario/older.h"

#include "base/check.h"
#include "engine/engine.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/record.h"

#include <bruit/bruit.h>

void br_read_older(struct br_words *w, const struct br_node_set *who)
{
    static const char *const names[] = {"serf", "0.2"};
    struct br_scenario *scenario = w->scenario;
    bool is_serf = br_words_choice(w, "serf or 0.2", names, 2) == 0;
    if (scenario->older_count == BR_SCENARIO_OLDER_MAX)
        br_words_fail(w, "a scenario has at most %d lines with \"node ... like\"", BR_SCENARIO_OLDER_MAX);
    if (!w->failed)
        scenario->older[scenario->older_count++] =
            (struct br_older_nodes){w->line, *who, is_serf ? BR_RELEASE_SERF : BR_RELEASE_0_2};
}

enum br_release br_scenario_release(const struct br_scenario *scenario, uint32_t node)
{
    for (uint32_t i = scenario->older_count; i-- > 0;)
        if (br_scenario_has(scenario, &scenario->older[i].who, scenario->config.seed, node))
            return scenario->older[i].release;
    return BR_RELEASE_CURRENT;
}

static bool release_has(enum br_release release, const struct bruit_module *module)
{
    if (module == &bruit_kv_module || module == &bruit_service_module || module == &bruit_owner_module ||
        module == &bruit_aggregate_module)
        return release == BR_RELEASE_0_2;
    return module == &bruit_status_module || module == &bruit_event_module || module == &bruit_query_module ||
           module == &bruit_coord_module || module == &bruit_conflict_module || module == &bruit_keys_module;
}

void br_run_configure_older(struct br_run *run, uint32_t node, struct bruit_config *config)
{
    enum br_release release = br_scenario_release(run->scenario, node);
    size_t count = 0;
    if (release == BR_RELEASE_CURRENT)
        return;
    BR_ASSERT(config->module_count <= sizeof run->older_modules / sizeof run->older_modules[0]);
    for (size_t i = 0; i < config->module_count; i++)
        if (release_has(release, config->modules[i]))
            run->older_modules[count++] = config->modules[i];
    config->modules = run->older_modules;
    config->module_count = count;
    config->watch = BRUIT_WATCH_OFF;
    config->watch_window = 0;
    config->wall_clock = 0;
    if (release == BR_RELEASE_SERF)
        config->detector = BRUIT_DETECTOR_SWIM;
}

/* No setting does this: today, any engine with a module of bruit's own announces a life. */
void br_scenario_make_older(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    struct br_alive self = br_fragment_alive(br_core_fragment(core, core->self), 0);
    uint8_t versions[BR_VSN_SIZE];
    core->life = 0;
    if (self.vsn.data[BR_VSN_PMAX] == BR_PROTOCOL_MAX)
        return;
    memcpy(versions, self.vsn.data, sizeof versions);
    versions[BR_VSN_PMAX] = BR_PROTOCOL_MAX;
    self.vsn = br_bytes(versions, sizeof versions);
    (void)br_claim_self(engine, &self); /* without memory it keeps the version of today */
}

void br_run_begin_older(struct br_run *run, uint32_t node)
{
    if (br_scenario_release(run->scenario, node) == BR_RELEASE_CURRENT)
        return;
    if (run->recorder != NULL)
        br_recorder_older(run->recorder, node, bruit_sim_clock(run->sim, node));
    br_scenario_make_older(bruit_sim_engine(run->sim, node));
}
