/* One run of a scenario; see run.h. */
#include "sim/scenario/run.h"

#include "base/check.h"
#include "base/num.h"
#include "base/time.h"
#include "sim/tool/machine.h"
#include "sim/scenario/record.h"
#include "sim/scenario/truth.h"

#include <bruit/cipher.h>

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

/* How often checkers look. */
#define CHECK_EVERY BRUIT_SECOND
/* What a run without `for` goes on after its last statement. */
#define AFTERWARDS (10 * BRUIT_SECOND)
#define SETTLE_MAX (3600 * BRUIT_SECOND)

const struct br_check *const br_checks[BR_CHECK_COUNT] = {
#define CHECK_ADDRESS(name) &br_check_##name,
    BR_CHECKS(CHECK_ADDRESS)
#undef CHECK_ADDRESS
};

/* ------------------------------------------------------------------ findings */

static struct br_finding *find_listed(struct br_run *run, const struct br_finding *finding)
{
    for (uint32_t i = 0; i < run->finding_count; i++)
        if (run->findings[i].line == finding->line && strcmp(run->findings[i].text, finding->text) == 0)
            return &run->findings[i];
    return NULL;
}

static void add_finding(struct br_run *run, struct br_finding finding, const char *format, va_list arguments)
{
    finding.time = finding.last_time = br_run_now(run);
    (void)vsnprintf(finding.text, sizeof finding.text, format, arguments);
    struct br_finding *listed = find_listed(run, &finding);
    /* A check may see one fault by two ways, such as a change of a member and its event. */
    if (listed != NULL && listed->last_time == finding.time)
        return;
    run->finding_total++;
    bool is_first_wrong = finding.kind == BR_OUTCOME_WRONG && !run->has_wrong;
    run->has_wrong |= is_first_wrong;
    bool is_first_refusal = finding.kind == BR_OUTCOME_REFUSED && !run->has_refusal;
    run->has_refusal |= is_first_refusal;
    bool goes_on = !run->wants_stop || (run->outlasts_liveness && finding.kind == BR_OUTCOME_STUCK);
    run->is_stopping = run->is_stopping || run->has_refusal || !goes_on;
    if (listed != NULL) {
        listed->repeats++;
        listed->last_time = finding.time;
    } else if (run->finding_count < BR_FINDINGS_MAX) {
        run->findings[run->finding_count++] = finding;
    } else if (is_first_refusal || (is_first_wrong && !run->has_refusal)) {
        run->findings[BR_FINDINGS_MAX - 1] = finding; /* it decides the verdict, so the list must show it */
    }
    if (run->is_stopping)
        bruit_sim_interrupt(run->sim);
}

bool br_run_is_checking(const struct br_run *run, size_t check)
{
    return (run->checks_on >> check & 1u) != 0;
}

static size_t id_of(const struct br_check *check)
{
    size_t id = 0;
    while (id < BR_CHECK_COUNT && br_checks[id] != check)
        id++;
    BR_ASSERT(id < BR_CHECK_COUNT);
    return id;
}

void br_run_applies(struct br_run *run, const struct br_check *check)
{
    run->checks_applying |= UINT64_C(1) << id_of(check);
}

/* Notes that the check has found something, and returns whether that is to be reported. */
static bool note_found(struct br_run *run, const struct br_check *check)
{
    size_t id = id_of(check);
    run->coverage.checks[id].found = br_run_is_checking(run, id);
    return br_run_is_checking(run, id) && !(run->checks_muted >> id & 1u);
}

void br_run_find(struct br_run *run, const struct br_check *check, const char *format, ...)
{
    va_list arguments;
    if (!note_found(run, check))
        return;
    va_start(arguments, format);
    struct br_finding finding = {.kind = check->is_liveness ? BR_OUTCOME_STUCK : BR_OUTCOME_WRONG,
                                 .check = check->name};
    add_finding(run, finding, format, arguments);
    va_end(arguments);
}

void br_run_find_as(struct br_run *run, const struct br_check *check, enum br_outcome kind, const char *format, ...)
{
    va_list arguments;
    if (!note_found(run, check))
        return;
    va_start(arguments, format);
    add_finding(run, (struct br_finding){.kind = kind, .check = check->name}, format, arguments);
    va_end(arguments);
}

void br_run_find_hint(struct br_run *run, const struct br_check *check, enum br_outcome kind, const char *format, ...)
{
    va_list arguments;
    if (!br_run_are_hints_strict(run)) {
        run->checks_wrong |= UINT64_C(1) << id_of(check);
        return;
    }
    if (!note_found(run, check))
        return;
    va_start(arguments, format);
    add_finding(run, (struct br_finding){.kind = kind, .check = check->name}, format, arguments);
    va_end(arguments);
}

void br_run_find_line(struct br_run *run, const struct br_statement *s, enum br_outcome kind,
                      const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct br_finding finding = {.kind = kind, .line = s->line};
    add_finding(run, finding, format, arguments);
    va_end(arguments);
}

void br_run_stop_for_memory(struct br_run *run)
{
    if (run->is_stopping)
        return;
    run->is_stopping = true;
    bruit_sim_interrupt(run->sim);
    run->finding_total++;
    if (run->finding_count < BR_FINDINGS_MAX)
        run->findings[run->finding_count++] =
            (struct br_finding){.time = br_run_now(run),
                                .kind = BR_OUTCOME_REFUSED,
                                .check = "memory",
                                .text = "the machine has no more memory: take fewer nodes"};
}

enum br_outcome br_run_outcome(const struct br_run *run)
{
    if (run->finding_count == 0)
        return BR_OUTCOME_GOOD;
    if (run->has_refusal)
        return BR_OUTCOME_REFUSED;
    return run->findings[0].kind == BR_OUTCOME_STUCK && run->has_wrong ? BR_OUTCOME_WRONG : run->findings[0].kind;
}

/* ------------------------------------------------------------------ the ledger, read */

bruit_time br_run_now(const struct br_run *run)
{
    return bruit_sim_time(run->sim, 0);
}

bruit_time br_run_calm_since(const struct br_run *run)
{
    bruit_time since = run->network_well_since;
    for (uint32_t i = 0; i < run->count && since != BRUIT_NEVER; i++)
        since = br_time_max(since, br_time_max(run->nodes[i].well_since, run->nodes[i].proxy_dead_until));
    return since;
}

bruit_time br_run_still_since(const struct br_run *run)
{
    bruit_time since = br_run_calm_since(run);
    return since < run->changed ? run->changed : since;
}

bool br_run_begins_to_settle(const struct br_run *run)
{
    bruit_time start = br_time_since(run->scenario->settle, run->end), now = br_run_now(run);
    return run->scenario->settle > 0 && now > start && now - start <= CHECK_EVERY;
}

bool br_run_is_member(const struct br_run *run, uint32_t node)
{
    return run->nodes[node].stopped == BRUIT_NEVER && !run->nodes[node].has_left &&
           !run->nodes[node].has_announced;
}

bool br_run_has_module(const struct br_run *run, uint32_t node, const struct bruit_module *module)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    return engine != NULL && bruit_engine_module(engine, module) != NULL;
}

uint32_t br_run_incarnation(struct br_run *run, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_member self;
    if (engine != NULL && bruit_member_get(engine, bruit_member_self(engine), &self) == 0 &&
        self.incarnation > run->nodes[node].incarnation)
        run->nodes[node].incarnation = self.incarnation;
    return run->nodes[node].incarnation;
}

bruit_time br_run_suspicion_max(const struct br_run *run)
{
    const struct bruit_config *config = &run->limits;
    bruit_time interval = config->probe_interval > 0 ? config->probe_interval : BRUIT_SECOND;
    bruit_time for_window =
        config->watch_window == 0 ? 0 : config->watch_window + interval + 5 * config->gossip_interval;
    return br_time_max(for_window, br_num_suspicion_timeout(config->suspicion_mult, run->capacity, interval) *
                                       (config->suspicion_max_mult > 0 ? config->suspicion_max_mult : 1));
}

/* Whatever the threshold is, so many missed beats are enough at the sizes of scenarios. */
#define HEARTBEATS 90

/*
 * Each member probes everybody once in n rounds, twice n in the worst order; Lifeguard stretches rounds while it
 * distrusts itself, which wears off in a round each.
 */
bruit_time br_run_detection_max(const struct br_run *run)
{
    const struct bruit_config *config = &run->limits;
    bruit_time beats = HEARTBEATS + (config->heartbeat.rule == BRUIT_HEARTBEAT_ROUNDS ? config->heartbeat.rounds : 0);
    bruit_time by_beats = config->detector == BRUIT_DETECTOR_HEARTBEAT ? beats * config->heartbeat.interval : 0;
    bruit_time by_probes = (2 * (bruit_time)run->capacity + config->awareness_max + 2) * config->probe_interval +
                           2 * br_run_suspicion_max(run);
    return br_time_max(by_beats, run->weakest.detector == BRUIT_DETECTOR_SWIM ? by_probes : 0) +
           2 * config->push_pull_interval + 30 * BRUIT_SECOND;
}

uint32_t *br_run_nodes_of(const struct br_run *run, const struct br_node_set *set, uint32_t *count)
{
    uint32_t *nodes = malloc((run->capacity + 1) * sizeof *nodes);
    *count = 0;
    for (uint32_t i = 0; i < run->capacity && nodes != NULL; i++)
        if (br_scenario_has(run->scenario, set, run->scenario->config.seed, i))
            nodes[(*count)++] = i;
    return nodes;
}

uint32_t br_run_first(const struct br_run *run, const struct br_node_set *set, uint32_t but)
{
    for (uint32_t i = 0; i < run->count; i++)
        if (i != but && br_scenario_has(run->scenario, set, run->scenario->config.seed, i))
            return i;
    return BRUIT_SIM_NOBODY;
}

/* ------------------------------------------------------------------ birth */

static int fail(char *why, size_t why_size, int status, const char *text)
{
    (void)snprintf(why, why_size, "%s", text);
    return status;
}

/* What the runner and the checkers hold themselves: some bytes for each pair of nodes. */
#define BYTES_A_PAIR 14

static int check_memory(const struct bruit_sim_config *config, const struct br_run_options *options,
                        uint32_t capacity, char *why, size_t why_size)
{
    uint64_t have = options->memory_max > 0 ? options->memory_max : br_machine_memory();
    uint64_t need = bruit_sim_memory_needed(config) + (uint64_t)capacity * capacity * BYTES_A_PAIR;
    if (have == 0 || need <= have)
        return 0;
    int power = have >> 30 > 0 ? 3 : have >> 20 > 0 ? 2 : 1;
    char prefix = " KMG"[power];
    double unit = (double)(UINT64_C(1) << 10 * power);
    (void)snprintf(why, why_size,
                   "%u nodes that all know each other need some %.1f %ciB, and %.1f %ciB are %s: take fewer nodes",
                   (unsigned)config->nodes, (double)need / unit, prefix, (double)have / unit, prefix,
                   options->memory_max > 0 ? "allowed" : "free");
    return BRUIT_ETOOBIG;
}

/* Whether somebody might be told what nobody said. */
static bool is_forgeable(const struct br_run *run)
{
    const struct br_scenario *scenario = run->scenario;
    bool is = scenario->config.link.corrupt > 0 || (scenario->has_across && scenario->across.corrupt > 0);
    for (uint32_t i = 0; i < scenario->statement_count; i++) {
        const struct br_statement *s = &scenario->statements[i];
        is = is || s->verb == BR_ACT_THROW || (s->verb == BR_ACT_NETWORK && s->link.corrupt > 0) ||
             (s->verb == BR_ACT_RULE && s->rule.corrupt > 0 && s->rule.traffic != BRUIT_SIM_STREAMS);
    }
    return is && (scenario->key_count == 0 || !run->weakest.verify_incoming);
}

/* The scenario's configuration, and the runner's ears. Module pointers and keys live in the run's frame. */
static void fill_config(struct br_run *run, struct bruit_sim_config *config,
                        const struct bruit_module **modules)
{
    const struct br_scenario *scenario = run->scenario;
    *config = scenario->config;
    br_run_listen(run, config);
    config->shards = 1;
    config->trace_level = BRUIT_TRACE_TRACE;
    config->engine.modules = modules;
    config->engine.module_count = 0;
    for (size_t i = 0; i < br_scenario_module_count; i++)
        if (scenario->modules >> i & 1u)
            modules[config->engine.module_count++] = br_scenario_modules[i].module;
    config->engine.keys = scenario->key_bytes;
    config->engine.key_count = scenario->key_count;
    if (run->has_cipher)
        config->cipher = &run->cipher;
}

static int make_links(struct br_run *run, struct bruit_sim_config *config, struct bruit_sim_link **links)
{
    uint32_t zones = config->zones;
    *links = NULL;
    if (!run->scenario->has_across || zones < 2)
        return 0;
    *links = malloc((size_t)zones * zones * sizeof **links);
    if (*links == NULL)
        return BRUIT_ENOMEM;
    for (uint32_t i = 0; i < zones * zones; i++)
        (*links)[i] = i / zones == i % zones ? config->link : run->scenario->across;
    config->links = *links;
    return 0;
}

#define BIT_OF(name) (UINT64_C(1) << br_check_id_##name)
#define SERVED_BY_KEYS (BIT_OF(lifetimes) | BIT_OF(handover) | BIT_OF(replication) | BIT_OF(synced) | BIT_OF(complete))

static int begin_checks(struct br_run *run)
{
    uint64_t off = run->scenario->checks_off;
    if ((off & SERVED_BY_KEYS) != SERVED_BY_KEYS) { /* they need its ledger, but not its findings */
        run->checks_muted |= off & BIT_OF(keys);
        off &= ~BIT_OF(keys);
    }
    for (size_t i = 0; i < BR_CHECK_COUNT; i++) {
        if (off >> i & 1u)
            continue;
        if (br_checks[i]->begin != NULL && br_checks[i]->begin(run, &run->check_state[i]) != 0)
            return BRUIT_ENOMEM;
        run->checks_on |= UINT64_C(1) << i;
    }
    return 0;
}

static int populate(struct br_run *run)
{
    int status = 0;
    if (run->scenario->begin == BR_BEGIN_KNOWN) {
        status = bruit_sim_preload(run->sim);
        if (status == 0 && run->recorder != NULL)
            br_recorder_preloaded(run->recorder, run->sim);
        if (status == 0)
            br_truth_preloaded(run);
        return status;
    }
    for (uint32_t i = 0; i < run->count; i++)
        run->nodes[i].join = BR_JOIN_ALONE; /* until somebody says otherwise */
    for (uint32_t i = 0; i < run->count && run->scenario->begin == BR_BEGIN_ALONE && status == 0; i++)
        status = bruit_sim_start(run->sim, i);
    return status;
}

static int fill(struct br_run *run, const struct br_run_options *options, char *why, size_t why_size)
{
    const struct bruit_module *modules[16];
    struct bruit_sim_config config;
    struct bruit_sim_link *links;
    run->capacity = run->scenario->config.nodes + run->scenario->clones;
    run->count = run->scenario->config.nodes;
    if (run->scenario->key_count > 0) {
        run->has_cipher = bruit_cipher_openssl(&run->cipher) == 0;
        if (!run->has_cipher)
            return fail(why, why_size, BRUIT_ENOSYS, bruit_cipher_openssl_hint());
    }
    fill_config(run, &config, modules);
    config.seed += options->seed_shift;
    int status = check_memory(&config, options, run->capacity, why, why_size);
    if (status != 0)
        return status;
    run->nodes = calloc(run->capacity, sizeof *run->nodes);
    run->statements = calloc(run->scenario->statement_capacity + 1, sizeof *run->statements);
    if (run->nodes == NULL || run->statements == NULL || make_links(run, &config, &links) != 0)
        return fail(why, why_size, BRUIT_ENOMEM, "there is not enough memory for this run");
    for (uint32_t i = 0; i < run->capacity; i++) {
        run->nodes[i].run = run;
        run->nodes[i].target = BRUIT_SIM_NOBODY;
        run->nodes[i].last_stopped = BRUIT_NEVER;
        run->nodes[i].cluster = run->scenario->begin == BR_BEGIN_KNOWN ? 0 : i;
    }
    run->link = config.link;
    run->across = *br_scenario_across(run->scenario);
    run->is_forgeable = is_forgeable(run);
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        run->has_events = run->has_events || run->scenario->statements[i].verb == BR_ACT_EVENT ||
                          run->scenario->statements[i].verb == BR_ACT_QUERY;
    run->has_fair_network = br_run_has_fair_links(run) && br_run_obstacle(run) == NULL;
    /* The world copies its configuration, but not what the engines' points to: it must outlive this frame. */
    const struct bruit_module **kept = malloc(sizeof modules);
    if (kept == NULL) {
        free(links);
        return fail(why, why_size, BRUIT_ENOMEM, "there is not enough memory for this run");
    }
    memcpy(kept, modules, sizeof modules);
    run->modules = kept;
    config.engine.modules = kept;
    status = bruit_sim_new(&run->sim, &config, why, why_size);
    free(links);
    if (status != 0)
        return status;
    status = br_run_tls_begin(run);
    if (status == 0)
        status = br_truth_begin(run);
    if (status == 0)
        status = begin_checks(run);
    if (status == 0)
        status = br_run_schedule(run);
    if (status == 0)
        status = populate(run);
    for (uint32_t i = 0; i < run->count && status == 0; i++)
        br_run_offer(run, i, false);
    return status == 0 ? 0 : fail(why, why_size, status, bruit_strerror(status));
}

int br_run_new(struct br_run **out, const struct br_scenario *scenario, const struct br_run_options *options,
               char *why, size_t why_size)
{
    struct br_run *run = calloc(1, sizeof *run);
    if (run == NULL)
        return fail(why, why_size, BRUIT_ENOMEM, "there is not enough memory for this run");
    run->scenario = scenario;
    struct br_config_range range = br_scenario_config_range(scenario);
    run->limits = range.limits;
    run->weakest = range.weakest;
    run->shortest_probe = range.shortest_probe;
    run->wants_stop = options->stop_at_first;
    run->outlasts_liveness = options->outlasts_liveness;
    run->checks_muted = options->checks_muted;
    run->trace = options->trace;
    run->observer = options->observer;
    run->recorder = options->recorder;
    run->on_progress = options->on_progress;
    int status = fill(run, options, why, why_size);
    if (status != 0) {
        br_run_free(run);
        return status;
    }
    *out = run;
    return 0;
}

void br_run_free(struct br_run *run)
{
    if (run == NULL)
        return;
    run->recorder = NULL;
    run->checks_on = 0;
    br_truth_end(run);
    bruit_sim_free(run->sim);
    for (uint32_t i = 0; run->statements != NULL && i < run->scenario->statement_count; i++) {
        free(run->statements[i].nodes);
        free(run->statements[i].observers);
        free(run->statements[i].subjects);
    }
    for (size_t i = 0; i < BR_CHECK_COUNT; i++) {
        if (br_checks[i]->end != NULL)
            br_checks[i]->end(run->check_state[i]);
        free(run->check_state[i]);
    }
    free(run->statements);
    for (uint32_t i = 0; run->nodes != NULL && i < run->capacity; i++) {
        free(run->nodes[i].awaited);
        free(run->nodes[i].keyring);
    }
    free(run->nodes);
    free(run->tls);
    free(run->modules);
    if (run->has_cipher)
        bruit_cipher_openssl_close(&run->cipher);
    free(run);
}

/* ------------------------------------------------------------------ time passes */

static bruit_time end_of(const struct br_scenario *scenario)
{
    bruit_time end = 0;
    for (uint32_t i = 0; i < scenario->statement_count; i++) {
        bruit_time over = br_statement_end(&scenario->statements[i]);
        end = over > end ? over : end;
    }
    return end;
}

/* Adds the time since the last look: a second, or 0 for the part of one at the end of the run. */
static void count_coverage(struct br_run *run, unsigned seconds)
{
    run->coverage.runs = 1;
    run->coverage.seconds += seconds;
    for (size_t i = 0; i < BR_CHECK_COUNT; i++) {
        if (!br_run_is_checking(run, i))
            continue;
        run->coverage.checks[i].runs |= run->checks_applying >> i & 1u;
        run->coverage.checks[i].seconds += (run->checks_applying >> i & 1u) * seconds;
        run->coverage.checks[i].wrong_seconds += run->checks_wrong >> i & 1u;
    }
    run->checks_applying = run->checks_wrong = 0;
}

static void look(struct br_run *run)
{
    br_run_tls_reload(run);
    br_run_follow_clocks(run);
    br_truth_update(run);
    for (size_t i = 0; i < BR_CHECK_COUNT && !run->is_stopping; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->look != NULL)
            br_checks[i]->look(run, run->check_state[i]);
    count_coverage(run, 1);
}

/* To `until`, stopping to look; or only until `is_enough`, which may be NULL. False: interrupted. */
static bool run_until(struct br_run *run, bruit_time until, bool (*is_enough)(const struct br_run *run))
{
    bruit_time next_look = (br_run_now(run) / CHECK_EVERY + 1) * CHECK_EVERY;
    while (br_run_now(run) < until && (is_enough == NULL || !is_enough(run))) {
        bruit_time next = br_time_min(br_time_min(next_look, until), br_run_next_judging(run));
        if (run->capacity <= BR_TRUTH_NODES_MAX && br_run_has_pending(run))
            (void)bruit_sim_step(run->sim, next); /* the time tells how far it came */
        else
            bruit_sim_run_until(run->sim, next);
        if (run->is_stopping || bruit_sim_interrupted(run->sim))
            return false;
        if (br_run_now(run) < next) {
            br_run_judge_moment(run);
            continue;
        }
        br_run_judge(run, false);
        if (br_run_now(run) >= next_look) {
            look(run);
            next_look += CHECK_EVERY;
            if (run->on_progress != NULL && run->end > 0)
                run->on_progress((double)br_run_now(run) / (double)run->end);
        }
        if (run->is_stopping)
            return false;
    }
    return true;
}

/* At time 0 no action has happened yet. */
static bool is_settled(const struct br_run *run)
{
    return br_run_now(run) > 0 && br_run_first_departing(run) == BRUIT_SIM_NOBODY && br_run_agrees(run);
}

/*
 * Until all agree, and for a while longer. The convergence check ends this when it takes too long; when that is
 * switched off, or trouble never ends, a while does.
 */
static bool settle(struct br_run *run)
{
    bruit_time start = br_run_now(run), agreed = is_settled(run) ? start : BRUIT_NEVER;
    uint64_t findings = run->finding_total;
    while (agreed == BRUIT_NEVER || br_run_now(run) < agreed + run->scenario->settle) {
        if (run->finding_total > findings || (agreed == BRUIT_NEVER && br_run_now(run) > start + SETTLE_MAX))
            return true;
        bruit_time end = br_time_add(agreed, run->scenario->settle);
        if (!run_until(run, br_time_min(end, br_run_now(run) + BRUIT_SECOND), NULL))
            return false;
        if (agreed == BRUIT_NEVER || run->acted > agreed) /* `for` may have ended before the last action */
            agreed = is_settled(run) ? br_time_min(agreed, br_run_now(run)) : BRUIT_NEVER;
    }
    return true;
}

static bool run_until_decided(struct br_run *run, bruit_time end)
{
    return run_until(run, br_time_min(end, br_run_undecided_until(run)), NULL) &&
           run_until(run, end, br_run_is_decided);
}

bool br_run_all(struct br_run *run)
{
    const struct br_scenario *scenario = run->scenario;
    bruit_time end = end_of(scenario);
    if (scenario->length > 0)
        end = scenario->length;
    else if (scenario->settle == 0)
        end += AFTERWARDS;
    run->end = end + scenario->settle;
    bool is_whole = scenario->ends_when_decided ? run_until_decided(run, end) : run_until(run, end, NULL);
    run->was_decided_early = scenario->ends_when_decided && br_run_now(run) < end;
    run->end = br_run_now(run) + scenario->settle;
    is_whole = is_whole && (scenario->settle == 0 || settle(run));
    bool has_reached_end = is_whole && !run->has_refusal;
    if (has_reached_end)
        br_run_judge(run, true);
    for (size_t i = 0; i < BR_CHECK_COUNT && has_reached_end; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->finish != NULL)
            br_checks[i]->finish(run, run->check_state[i]);
    count_coverage(run, 0);
    (void)bruit_sim_interrupted(run->sim);
    return is_whole || run->is_stopping;
}
