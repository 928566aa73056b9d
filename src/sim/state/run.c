/*
 * One run of the campaign: a cluster with epochs of writes under faults, and quiet times between them.
 *
 * All random decisions come from one stream of the seed, in the order of events. So the same seed gives the same run.
 */
#include "base/bytes.h"
#include "base/num.h"
#include "base/time.h"
#include "sim/world/clock.h"
#include "sim/state/campaign.h"

#include <bruit/status.h>

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define EPOCHS 2
#define MANY_WRITERS 10000
/* How long an epoch of faults is: 50 writes a second at most, of which gossip carries all. */
#define EPOCH_MIN (40 * BRUIT_SECOND)
#define WRITES_A_SECOND 25
/* More writes in an epoch than this come several at a time, as from a deployment: datagrams carry them together. */
#define MOMENTS 1000
#define FAULT_EVERY (3 * BRUIT_SECOND)
/* Equal stores are to be expected within this time; then they have to stay so. */
#define PATIENCE (15 * 60 * BRUIT_SECOND)
#define QUIET (15 * BRUIT_SECOND)
#define WALL_EVERY (60 * BRUIT_SECOND)
/* With churn, so many years pass between the epochs, while the absent nodes are off. */
#define YEARS_AWAY 3
#define YEAR INT64_C(31557600)
/* Time for the others to collect tombstones and archive the writers of those nodes. */
#define ARCHIVING (90 * BRUIT_SECOND)
/* A cut in which the others fail an owner and hide its values; and the time after it until they must show again. */
#define OWNER_AWAY (70 * BRUIT_SECOND)
#define OWNER_BACK (100 * BRUIT_SECOND)
#define OWNER_AWAY_PERCENT 30
#define OWNER_AWAY_NODES_MAX 100 /* larger clusters cost too much at rest */
/* Adds come up to so far apart, and in every third seed no node crashes meanwhile. */
#define ADD_GAP (200 * BRUIT_MILLISECOND)
#define NO_CRASH_PERCENT 33
/* 2026, as a wall clock shows it at true time 0. */
#define WALL_START (UINT64_C(1767225600) * BRUIT_SECOND)

/* ------------------------------------------------------------------ small things */

uint32_t br_state_below(struct br_state *state, uint32_t bound)
{
    return br_rng_below(&state->rng, bound);
}

bruit_time br_state_between(struct br_state *state, bruit_time least, bruit_time most)
{
    return least + br_rng_time_below(&state->rng, most - least);
}

bool br_state_chance(struct br_state *state, uint32_t percent)
{
    return br_state_below(state, 100) < percent;
}

_Static_assert(BR_STATE_FIGURES <= BR_FIGURES_MAX, "a verdict has room for them");

void br_state_count(struct br_state *state, enum br_state_figure figure, uint64_t count)
{
    state->verdict->figures[figure] += count;
}

void br_state_log(const struct br_state *state, const char *format, ...)
{
    FILE *log = state->config->log;
    va_list arguments;
    if (log == NULL)
        return;
    bruit_time now = bruit_sim_now(state->sim);
    (void)fprintf(log, "%6" PRIu64 ".%03u s  ", now / BRUIT_SECOND, (unsigned)(now % BRUIT_SECOND / BRUIT_MILLISECOND));
    va_start(arguments, format);
    (void)vfprintf(log, format, arguments);
    va_end(arguments);
    (void)fputc('\n', log);
}

void br_state_fail(struct br_state *state, const char *check, const char *format, ...)
{
    struct br_judgement *verdict = state->verdict;
    va_list arguments;
    if (verdict->outcome != BR_OUTCOME_GOOD)
        return;
    verdict->outcome = BR_OUTCOME_WRONG;
    verdict->time = bruit_sim_now(state->sim);
    (void)snprintf(verdict->check, sizeof verdict->check, "%s", check);
    va_start(arguments, format);
    (void)vsnprintf(verdict->text, sizeof verdict->text, format, arguments);
    va_end(arguments);
    br_state_log(state, "WRONG: %s: %s", check, verdict->text);
    bruit_sim_interrupt(state->sim);
}

/* ------------------------------------------------------------------ what nodes tell */

static void read_changes(struct br_state *state, uint32_t node)
{
    struct bruit_engine *engine = bruit_sim_engine(state->sim, node);
    struct br_state_node *of = &state->nodes[node];
    struct bruit_kv_change change;
    while (bruit_kv_next_change(engine, of->cursor, br_bytes(NULL, 0), &change)) {
        of->cursor = change.cursor;
        if (change.is_gap) {
            for (uint32_t key = 0; key < state->config->keys; key++)
                br_state_check_change(state, node, key);
            continue;
        }
        uint32_t key = br_state_key_number(change.key);
        if (key < state->config->keys)
            br_state_check_change(state, node, key);
        else
            br_state_fail(state, "siblings", "n%u has a key that nobody wrote", (unsigned)node);
    }
    of->cursor = change.cursor;
    br_state_guard_forked(state, node);
}

static void hear_done(struct br_state *state, uint32_t node, const struct bruit_kv_done *done)
{
    struct br_state_node *of = &state->nodes[node];
    br_state_hear_of_counter(state, node, done);
    for (uint32_t i = 0; i < of->request_count; i++) {
        if (of->requests[i].request != done->request)
            continue;
        uint32_t number = of->requests[i].write;
        struct br_write *write = &state->history.writes[number];
        of->requests[i] = of->requests[--of->request_count];
        bool is_good = done->error == 0 || done->error == BRUIT_ETIMEOUT;
        write->outcome = is_good ? BR_WRITE_DONE : BR_WRITE_FAILED;
        write->done = bruit_sim_now(state->sim);
        write->held = (uint8_t)(done->held < UINT8_MAX ? done->held : UINT8_MAX);
        br_state_log(state, "n%u: w%u is %s, held by %u of %u", (unsigned)node, (unsigned)number,
                     is_good ? "acknowledged" : "not on its disk", (unsigned)done->held, (unsigned)done->wanted);
        if (is_good)
            br_state_check_done(state, number);
        return;
    }
}

static void on_event(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_event *event)
{
    struct br_state *state = context;
    struct bruit_kv_done done;
    (void)sim;
    if (br_state_is_over(state))
        return;
    if (event->type == BRUIT_EVENT_KV_CHANGED)
        read_changes(state, node);
    else if (event->type == BRUIT_EVENT_KV_DONE && bruit_kv_done_read(event, &done) == 0)
        hear_done(state, node, &done);
    else if (event->type == BRUIT_EVENT_JOIN_DONE && event->join.contacted == 0)
        br_state_undo_later(state, br_state_between(state, BRUIT_SECOND, 5 * BRUIT_SECOND), BR_UNDO_JOIN, node);
}

/* ------------------------------------------------------------------ lives */

void br_state_tell_wall(struct br_state *state, uint32_t node)
{
    int64_t offset = (state->nodes[node].wall_offset + state->years_passed * YEAR) * (int64_t)BRUIT_SECOND;
    uint64_t wall = WALL_START + bruit_sim_now(state->sim) + (uint64_t)offset;
    state->has_wrong_walls |= offset != 0;
    if (bruit_sim_engine(state->sim, node) != NULL)
        bruit_kv_wall_time(bruit_sim_engine(state->sim, node), wall, bruit_sim_clock(state->sim, node));
}

static void on_start(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine)
{
    struct br_state *state = context;
    struct br_state_node *of = &state->nodes[node];
    struct bruit_kv_options options;
    struct bruit_kv_stat stat;
    bruit_kv_options_default(&options);
    if (state->world.has_churn)
        options.actors_kept = 0;
    options.value_max = BRUIT_KV_LARGE_VALUE_MAX;
    options.entropy = br_sim_mix(state->config->seed ^ (uint64_t)node << 32 ^ bruit_sim_starts(sim, node));
    (void)bruit_kv_configure(engine, &options); /* what is sane, right after birth */
    br_state_tell_wall(state, node);
    if (state->has_wrong_walls)
        state->misled_start = bruit_sim_now(sim);
    (void)bruit_kv_stat(engine, &stat);
    of->cursor = stat.change;
    of->request_count = 0;
    of->is_crashing = false;
    of->down_since = BRUIT_NEVER;
    memset(of->shown, 0, of->words * sizeof *of->shown);
    memset(of->gone, 0, of->words * sizeof *of->gone);
    memset(of->guarded, 0, of->words * sizeof *of->guarded);
}

static void on_stop(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine)
{
    struct br_state *state = context;
    struct bruit_kv_stat stat;
    (void)bruit_kv_stat(engine, &stat);
    state->nodes[node].down_since = bruit_sim_now(sim);
    if (stat.is_failed) /* its disk has not got what was in memory */
        state->nodes[node].is_stale = true;
}

static int on_load(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine,
                   struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    struct br_state *state = context;
    (void)sim;
    (void)space;
    int status = bruit_kv_load(engine, key, value);
    if (status != 0)
        br_state_fail(state, "load", "n%u cannot take back a record of its disk (%zu bytes of key): %s", (unsigned)node,
                      key.size, bruit_strerror(status));
    return status;
}

void br_state_join(struct br_state *state, uint32_t node)
{
    uint32_t targets[3], count = 0;
    for (uint32_t tries = 0; tries < 20 && count < 3; tries++) {
        uint32_t other = br_state_below(state, state->config->nodes);
        if (other != node && bruit_sim_condition(state->sim, other) == BRUIT_SIM_RUNNING)
            targets[count++] = other;
    }
    if (count > 0 && bruit_sim_engine(state->sim, node) != NULL)
        (void)bruit_sim_join(state->sim, node, targets, count, NULL); /* told if it reaches nobody */
}

/* ------------------------------------------------------------------ epochs */

static void pass_time(struct br_state *state, bruit_time until)
{
    bruit_time undo;
    while ((undo = br_state_undo_time(state)) <= until && !br_state_is_over(state)) {
        bruit_sim_run_until(state->sim, undo);
        if (!br_state_is_over(state))
            br_state_undo_one(state);
    }
    if (!br_state_is_over(state))
        bruit_sim_run_until(state->sim, until);
}

static void tell_walls(struct bruit_sim *sim, void *context)
{
    struct br_state *state = context;
    for (uint32_t i = 0; i < state->config->nodes; i++)
        if (bruit_sim_condition(sim, i) == BRUIT_SIM_RUNNING)
            br_state_tell_wall(state, i);
    (void)bruit_sim_at(sim, bruit_sim_now(sim) + WALL_EVERY, tell_walls, state); /* without memory: no more */
}

/* Writes `count` times, the first `fresh` of them to keys from `first` on, under faults. */
static void write_under_faults(struct br_state *state, uint32_t first, uint32_t fresh, uint32_t count)
{
    bruit_time start = bruit_sim_now(state->sim);
    bruit_time length = br_time_max(EPOCH_MIN, (bruit_time)count * BRUIT_SECOND / WRITES_A_SECOND);
    uint32_t at_once = count / MOMENTS + 1, done = 0;
    bruit_time gap = 2 * length * at_once / (count + 1), next_fault = start + FAULT_EVERY;
    state->is_calm = false;
    br_state_recall(state);
    while (done < count && !br_state_is_over(state)) {
        bruit_time next = bruit_sim_now(state->sim) + br_state_between(state, 0, gap);
        if (next_fault <= next) {
            pass_time(state, next_fault);
            if (!br_state_is_over(state))
                br_state_fault(state);
            next_fault += br_state_between(state, FAULT_EVERY / 4, 2 * FAULT_EVERY);
            continue;
        }
        pass_time(state, next);
        for (uint32_t i = 0; i < at_once && done < count; i++)
            done += br_state_write_some(state, done < fresh ? first + done : br_state_draw_key(state));
    }
}

static bool is_equal(const struct br_state *state)
{
    for (uint32_t i = 0; i < state->config->nodes; i++)
        if (state->nodes[i].request_count > 0 && bruit_sim_engine(state->sim, i) != NULL)
            return false;
    return br_state_is_equal(state);
}

/*
 * Equal, and still equal after a while without a word. Member lists may converge later than stores: a node that has
 * missed the return of an owner hides its values until the next push/pull. So we wait for the lists too.
 */
static bool wait_until_equal(struct br_state *state)
{
    bruit_time start = bruit_sim_now(state->sim), equal_since = BRUIT_NEVER, quiet_since = BRUIT_NEVER;
    for (bruit_time now = start; now < start + PATIENCE && !br_state_is_over(state); now = bruit_sim_now(state->sim)) {
        equal_since = is_equal(state) ? br_time_min(equal_since, now) : BRUIT_NEVER;
        bool is_quiet = equal_since != BRUIT_NEVER && br_state_find_missed_owner(state) == BR_STATE_NONE;
        quiet_since = is_quiet ? br_time_min(quiet_since, now) : BRUIT_NEVER;
        if (is_quiet && now >= quiet_since + QUIET) {
            br_state_count(state, BR_STATE_QUIET_MS, (equal_since - start) / BRUIT_MILLISECOND);
            return true;
        }
        pass_time(state, now + BRUIT_SECOND);
    }
    return false;
}

static void epoch(struct br_state *state, uint32_t number)
{
    const struct br_state_config *config = state->config;
    uint32_t writes = config->writes / EPOCHS, first = number * config->keys / EPOCHS;
    uint32_t fresh = (number + 1) * config->keys / EPOCHS - first;
    if (number > 0 && state->world.has_churn) {
        state->years_passed += YEARS_AWAY;
        pass_time(state, bruit_sim_now(state->sim) + ARCHIVING);
    }
    br_state_log(state, "epoch %u begins", (unsigned)number + 1);
    write_under_faults(state, first, fresh, fresh + writes);
    if (br_state_is_over(state))
        return;
    br_state_calm(state, number + 1 == EPOCHS);
    br_state_log(state, "all faults end");
    if (wait_until_equal(state)) {
        br_state_log(state, "all is quiet");
        br_state_check_all(state);
        br_state_count(state, BR_STATE_EPOCHS, 1);
    } else if (!br_state_is_over(state)) {
        br_state_explain_unequal(state);
    }
}

/* The faults of an epoch are too short to hide the values of an owner that runs. */
static void lose_an_owner(struct br_state *state)
{
    struct bruit_sim_rule rule;
    uint32_t owner = br_state_find_owner(state), id;
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){&owner, 1, false};
    rule.to = (struct bruit_sim_set){&owner, 1, true};
    rule.both_ways = rule.block = true;
    if (owner == BR_STATE_NONE || bruit_sim_rule_add(state->sim, &rule, &id) != 0)
        return;
    state->rules++;
    br_state_log(state, "rule %u: the owner n%u is cut off for long", (unsigned)id, (unsigned)owner);
    br_state_count(state, BR_STATE_PARTITIONS, 1);
    br_state_undo_later(state, OWNER_AWAY, BR_UNDO_PARTITION, id);
    pass_time(state, bruit_sim_now(state->sim) + OWNER_AWAY + OWNER_BACK);
    if (!br_state_is_over(state))
        br_state_check_all(state);
}

/* The last epoch, so that the others are the same with and without it. A rollback is outside the contract. */
static void count_under_faults(struct br_state *state)
{
    bruit_time next_fault = bruit_sim_now(state->sim);
    state->is_calm = state->world.has_rollbacks = false;
    state->spares_nodes = br_state_chance(state, NO_CRASH_PERCENT);
    br_state_log(state, "the epoch of counters begins%s", state->spares_nodes ? ", without crashes" : "");
    br_state_begin_counters(state);
    while (!br_state_is_over(state) && br_state_use_counter(state)) {
        pass_time(state, bruit_sim_now(state->sim) + br_state_between(state, 0, ADD_GAP));
        if (bruit_sim_now(state->sim) < next_fault || br_state_is_over(state))
            continue;
        br_state_fault(state);
        next_fault += br_state_between(state, FAULT_EVERY / 4, FAULT_EVERY);
    }
    br_state_calm(state, true);
    br_state_log(state, "all faults end");
    if (wait_until_equal(state)) {
        br_state_check_all(state);
        br_state_check_counters(state);
        br_state_count(state, BR_STATE_EPOCHS, 1);
    } else if (!br_state_is_over(state)) {
        br_state_explain_unequal(state);
    }
}

/* ------------------------------------------------------------------ the whole */

static void configure(const struct br_state_config *config, struct br_state *state, struct bruit_sim_config *world)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module};
    bruit_sim_config_default(world);
    world->seed = config->seed;
    world->nodes = config->nodes;
    world->engine.modules = modules;
    world->engine.module_count = sizeof modules / sizeof modules[0];
    world->engine.has_store = true;
    world->engine.watch = state->world.has_watching ? BRUIT_WATCH_ON : BRUIT_WATCH_OFF;
    world->disk_torn = true;
    world->link.loss = config->loss;
    world->link.duplicate = world->link.reorder = 2000;
    world->link.reorder_delay = 20 * BRUIT_MILLISECOND;
    world->on_start = on_start;
    world->on_stop = on_stop;
    world->on_load = on_load;
    world->on_event = on_event;
    world->context = state;
}

static void begin(struct br_state *state)
{
    uint32_t nodes = state->config->nodes;
    br_rng_init(&state->rng, state->config->seed, "state");
    br_state_draw_world(state);
    br_history_init(&state->history, state->config->keys);
    state->nodes = br_state_room(NULL, nodes, sizeof *state->nodes);
    memset(state->nodes, 0, nodes * sizeof *state->nodes);
    br_state_reserve_write(state);
}

static void end(struct br_state *state)
{
    for (uint32_t i = 0; i < state->config->nodes; i++) {
        free(state->nodes[i].shown);
        free(state->nodes[i].gone);
        free(state->nodes[i].guarded);
        free(state->nodes[i].requests);
    }
    free(state->nodes);
    free(state->undos);
    free(state->forked);
    free(state->counters);
    br_history_fini(&state->history);
}

static void run(struct br_state *state)
{
    struct bruit_sim_stats stats;
    br_state_set_clocks(state);
    if (bruit_sim_preload(state->sim) != 0) {
        state->verdict->outcome = BR_OUTCOME_REFUSED;
        (void)snprintf(state->verdict->text, sizeof state->verdict->text, "no memory for so many nodes");
        return;
    }
    br_state_log_world(state);
    if (state->world.has_many_writers)
        br_state_add_writers(state, 0, MANY_WRITERS);
    tell_walls(state->sim, state);
    for (uint32_t i = 0; i < EPOCHS && !br_state_is_over(state); i++)
        epoch(state, i);
    if (!br_state_is_over(state) && state->config->nodes <= OWNER_AWAY_NODES_MAX &&
        br_state_chance(state, OWNER_AWAY_PERCENT))
        lose_an_owner(state);
    if (!br_state_is_over(state) && state->config->counters > 0)
        count_under_faults(state);
    bruit_sim_stats_get(state->sim, &stats);
    state->verdict->events = stats.events;
    state->verdict->hash = bruit_sim_hash(state->sim);
}

void br_state_judge(const struct br_state_config *config, struct br_judgement *verdict)
{
    struct br_state state = {.config = config, .verdict = verdict};
    struct bruit_sim_config world;
    *verdict = (struct br_judgement){.outcome = BR_OUTCOME_GOOD};
    begin(&state);
    configure(config, &state, &world);
    if (bruit_sim_new(&state.sim, &world, verdict->text, sizeof verdict->text) != 0)
        verdict->outcome = BR_OUTCOME_REFUSED;
    else
        run(&state);
    verdict->is_cut = verdict->outcome == BR_OUTCOME_GOOD && br_state_is_over(&state);
    bruit_sim_free(state.sim);
    end(&state);
}
