/*
 * When a wrong hint fails a run; see "Three kinds of checks" in docs/spec/contract.md.
 *
 * The run counts its faults since the cluster was last calm. A start and a stop are faults here too. The end of a fault
 * is none, so a partition with its heal is one fault, and so is a process that ends and starts again.
 */
#include "base/time.h"
#include "sim/scenario/truth.h"

#include <bruit/status.h>

#include <string.h>

#define CALM (60 * BRUIT_SECOND)
#define FAST_ROUND_TRIP (50 * BRUIT_MILLISECOND)

static bool is_fault(enum br_verb verb)
{
    bool is_request = verb == BR_ACT_SEED || verb == BR_ACT_META || (verb >= BR_ACT_EVENT && verb <= BR_ACT_JUDGE);
    return !is_request && verb != BR_ACT_RESUME;
}

static bool is_untouched(const struct br_run *run)
{
    return run->faults.count == 0 && run->scenario->begin == BR_BEGIN_KNOWN;
}

/* A cluster that has lost half of its members stays in doubt for longer than a minute, and is not calm meanwhile. */
static bool is_calm(const struct br_run *run)
{
    if (is_untouched(run))
        return br_run_now(run) >= BR_TRUTH_STEADY;
    if (!br_truth_has_lasted(run, br_time_max(br_run_still_since(run), run->faults.last_at), CALM))
        return false;
    for (uint32_t node = 0; node < run->count; node++)
        if (run->nodes[node].is_odd || (br_truth_runs(run, node) && bruit_is_cut_off(bruit_sim_engine(run->sim, node))))
            return false;
    return br_run_agrees(run);
}

/* A host that loses power loses its network and its process in one instant. */
static bool belongs_to_last_fault(const struct br_run *run, const struct br_statement *action, uint32_t node)
{
    bool is_return = (action->verb == BR_ACT_START || action->verb == BR_ACT_RESTART) && run->rules == 0;
    return node != BRUIT_SIM_NOBODY && node == run->faults.node &&
           (br_run_now(run) == run->faults.last_at || (is_return && !br_truth_runs(run, node)));
}

static uint32_t only_node_of(const struct br_run *run, const struct br_node_set *set)
{
    uint32_t first = br_run_first(run, set, BRUIT_SIM_NOBODY);
    return br_run_first(run, set, first) == BRUIT_SIM_NOBODY ? first : BRUIT_SIM_NOBODY;
}

/* A broken line between two hosts is no part of the fault of either. */
static bool is_between_two(const struct br_run *run, const struct br_statement *rule)
{
    return rule->has_whom && run->count > 2 && only_node_of(run, &rule->whom) != BRUIT_SIM_NOBODY;
}

void br_run_count_fault(struct br_run *run, const struct br_statement *action, uint32_t node)
{
    if (!is_fault(action->verb) || br_statement_is_void(action))
        return;
    if (action->verb == BR_ACT_RULE)
        node = is_between_two(run, action) ? BRUIT_SIM_NOBODY : only_node_of(run, &action->who);
    if (is_calm(run))
        run->faults.count = 1;
    else if (run->faults.count == 0 || !belongs_to_last_fault(run, action, node))
        run->faults.count += 2;
    run->faults.node = node;
    run->faults.last_at = br_run_now(run);
}

static bool has_default_timers(const struct bruit_config *config)
{
    struct bruit_config defaults;
    char value[64], expected[64];
    const char *name;
    bruit_config_lan(&defaults);
    defaults.watch = config->watch;
    defaults.has_store = config->has_store;
    defaults.compression = config->compression;
    for (size_t key = 0; br_scenario_key(config, key, &name, value, sizeof value); key++)
        if (br_scenario_key(&defaults, key, &name, expected, sizeof expected) && strcmp(value, expected) != 0)
            return false;
    return true;
}

bool br_run_is_ordinary(const struct br_run *run)
{
    return br_truth_is_fair(run) && br_scenario_loss(run->scenario) == 0 &&
           br_truth_round_trip_max(run) <= FAST_ROUND_TRIP && run->scenario->status_timeout_line == 0 &&
           has_default_timers(&run->limits) && has_default_timers(&run->weakest);
}

bool br_run_are_hints_strict(const struct br_run *run)
{
    bruit_time still_since = br_time_max(br_run_still_since(run), run->faults.last_at);
    return is_untouched(run) || (run->faults.count == 1 && br_run_is_ordinary(run)) ||
           br_truth_has_lasted(run, still_since, br_run_time_to_agree(run));
}
