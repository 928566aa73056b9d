/* The configurations that the processes of a scenario have, with their `node` lines and after each `restart with`. */
#include "base/time.h"
#include "sim/scenario/parts.h"

/*
 * `line` has changed it last; 0 if none has, or if only the run can tell which restarts have come by then.
 * Returns false to end the walk.
 */
typedef bool visitor(void *context, const struct bruit_config *config, uint32_t line);

struct restart {
    const struct br_statement *statement;
    uint32_t first; /* of its settings */
};

static bruit_time start_of(const struct restart *restart)
{
    return restart->statement->at + restart->statement->after;
}

/* The restarts that have settings, in the order of their times. */
static uint32_t list_restarts(const struct br_scenario *scenario,
                              struct restart restarts[BR_SCENARIO_NODE_SETTINGS_MAX])
{
    uint32_t count = 0, first = 0;
    for (uint32_t i = 0; i < scenario->statement_count; i++) {
        struct restart restart = {.statement = &scenario->statements[i]};
        while (first < scenario->node_setting_count && scenario->node_settings[first].line < restart.statement->line)
            first++;
        if (first == scenario->node_setting_count || scenario->node_settings[first].line != restart.statement->line)
            continue;
        restart.first = first;
        uint32_t place = count++;
        for (; place > 0 && start_of(&restarts[place - 1]) > start_of(&restart); place--)
            restarts[place] = restarts[place - 1];
        restarts[place] = restart;
    }
    return count;
}

static bool walk_node(const struct br_scenario *scenario, uint32_t node, const struct restart *restarts, uint32_t count,
                      visitor *visit, void *context)
{
    const struct br_node_setting *settings = scenario->node_settings;
    struct bruit_config config = scenario->config.engine;
    uint32_t line = 0;
    for (uint32_t i = 0; i < scenario->node_setting_count; i++)
        if (!settings[i].is_of_restart && br_scenario_has(scenario, &settings[i].who, scenario->config.seed, node)) {
            br_scenario_key_copy(&config, &settings[i].value, settings[i].key);
            line = settings[i].line;
        }
    bool goes_on = visit(context, &config, line);
    bool is_sure = node < scenario->config.nodes; /* an added one may not exist yet at a restart */
    for (uint32_t r = 0; r < count && goes_on; r++) {
        if (!br_scenario_has(scenario, &restarts[r].statement->who, scenario->config.seed, node))
            continue;
        line = restarts[r].statement->line;
        for (uint32_t i = restarts[r].first; i < scenario->node_setting_count && settings[i].line == line; i++)
            br_scenario_key_copy(&config, &settings[i].value, settings[i].key);
        is_sure &= count == 1 || restarts[r].statement->over == 0; /* the node's turn may come after a later line */
        goes_on = visit(context, &config, is_sure ? line : 0);
    }
    return goes_on;
}

static void walk(const struct br_scenario *scenario, visitor *visit, void *context)
{
    struct restart restarts[BR_SCENARIO_NODE_SETTINGS_MAX];
    uint32_t count = list_restarts(scenario, restarts);
    uint32_t nodes = scenario->node_setting_count == 0 ? 1 : scenario->config.nodes + scenario->clones;
    for (uint32_t node = 0; node < nodes && walk_node(scenario, node, restarts, count, visit, context); node++)
        ;
}

/* ------------------------------------------------------------------ their range */

struct survey {
    struct br_config_range range;
    bool has_begun;
};

static bool take_in(void *context, const struct bruit_config *config, uint32_t line)
{
    struct survey *survey = context;
    struct br_config_range *range = &survey->range;
    (void)line;
    if (!survey->has_begun)
        range->limits = range->weakest = *config;
    survey->has_begun = true;
    br_scenario_widen(&range->limits, &range->weakest, config);
    if (config->probe_interval != 0 && (range->shortest_probe == 0 || config->probe_interval < range->shortest_probe))
        range->shortest_probe = config->probe_interval;
    return true;
}

struct br_config_range br_scenario_config_range(const struct br_scenario *scenario)
{
    struct survey survey = {0};
    walk(scenario, take_in, &survey);
    if (scenario->serf_count > 0)
        survey.range.weakest.watch_window = 0; /* Serf knows none. */
    return survey.range;
}

/* ------------------------------------------------------------------ whether they are valid */

struct trial {
    struct bruit_sim_config config;
    const char *why;
    uint32_t line;
};

static bool try_config(void *context, const struct bruit_config *config, uint32_t line)
{
    struct trial *trial = context;
    trial->config.engine = *config;
    trial->why = line == 0 ? NULL : bruit_sim_config_check(&trial->config);
    trial->line = line;
    return trial->why == NULL;
}

const char *br_scenario_check_node_configs(const struct br_scenario *scenario, uint32_t *line)
{
    struct trial trial = {.config = scenario->config};
    walk(scenario, try_config, &trial);
    if (trial.why != NULL)
        *line = trial.line;
    return trial.why;
}
