/* The report of a run; see report.h. */
#include "sim/scenario/report.h"

#include "base/text.h"
#include "sim/scenario/truth.h"

#include <bruit/status.h>

#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#ifndef BRUIT_REVISION
#define BRUIT_REVISION BRUIT_VERSION
#endif

#define WARNINGS_MAX BR_SCENARIO_PARTIAL_MAX

static void set_time(struct br_report *report, const char *key, bruit_time time)
{
    char buffer[40];
    struct br_text text;
    br_text_init(&text, buffer, sizeof buffer);
    br_text_duration(&text, time);
    (void)br_text_end(&text);
    br_report_set(report, key, "%s", buffer);
}

static void set_share(struct br_report *report, const char *key, uint32_t fraction)
{
    br_report_set(report, key, "%g %%", (double)fraction / 10000);
}

static void describe_link(struct br_report *report, const char *prefix, const struct bruit_sim_link *link)
{
    char key[40];
#define KEY(name) ((void)snprintf(key, sizeof key, "%s%s", prefix, name), key)
    set_time(report, KEY("latency"), link->latency);
    set_time(report, KEY("spread"), link->spread);
    set_time(report, KEY("jitter"), link->jitter);
    if (link->shape == BRUIT_SIM_LOGNORMAL)
        br_report_set(report, KEY("jitter shape"), "lognormal");
    set_share(report, KEY("loss"), link->loss);
    if (link->burst_every > 0) {
        set_share(report, KEY("burst loss"), link->burst_loss);
        set_time(report, KEY("burst every"), link->burst_every);
        set_time(report, KEY("burst length"), link->burst_length);
    }
    set_share(report, KEY("duplicate"), link->duplicate);
    set_share(report, KEY("reorder"), link->reorder);
    if (link->reorder > 0)
        set_time(report, KEY("reorder delay"), link->reorder_delay);
    set_share(report, KEY("corrupt"), link->corrupt);
    br_report_set_number(report, KEY("mtu"), link->mtu);
#undef KEY
}

static void describe_engine(struct br_report *report, const struct br_scenario *scenario)
{
    const char *name;
    char value[300];
    for (size_t i = 0; br_scenario_key(&scenario->config.engine, i, &name, value, sizeof value); i++)
        br_report_set(report, name, "%s", value);
    for (size_t i = 0; i < br_scenario_module_count; i++)
        if (scenario->modules >> i & 1u)
            br_report_set(report,
                          strcmp(br_scenario_modules[i].name, "keys") == 0 ? "module keys" /* not the setting */
                                                                           : br_scenario_modules[i].name,
                          "loaded");
    if (scenario->status_timeout_line != 0) {
        set_time(report, "cut_off_timeout", scenario->timeouts.cut_off);
        set_time(report, "reconnect_timeout", scenario->timeouts.reconnect);
        set_time(report, "tombstone_timeout", scenario->timeouts.tombstone);
    }
    if (scenario->grace_line != 0)
        set_time(report, "service_grace", scenario->timeouts.service_grace);
}

/* JSON wants each key once. */
static void set_own(struct br_report *report, unsigned *count, uint32_t line, const char *name, const char *value)
{
    char key[64] = "line of a node's own setting";
    if (++*count > 1)
        (void)snprintf(key + strlen(key), sizeof key - strlen(key), " (%u)", *count);
    br_report_set(report, key, "%u: %s %s", (unsigned)line, name, value);
}

static void describe_own_settings(struct br_report *report, const struct br_scenario *scenario)
{
    const char *name;
    char value[300];
    unsigned count = 0;
    for (uint32_t i = 0; i < scenario->node_setting_count; i++) {
        const struct br_node_setting *setting = &scenario->node_settings[i];
        (void)br_scenario_key(&setting->value, setting->key, &name, value, sizeof value);
        set_own(report, &count, setting->line, name, value);
    }
    for (uint32_t i = 0; i < scenario->serf_count; i++)
        set_own(report, &count, scenario->serf[i].line, "like", "serf");
    if (scenario->tied_line != 0)
        set_own(report, &count, scenario->tied_line, "tied", "service");
    if (scenario->tagged_line != 0)
        set_own(report, &count, scenario->tagged_line, "tagged", "zone");
}

static void describe_checks(struct br_report *report, const struct br_scenario *scenario)
{
    char names[BR_CHECK_COUNT * 16] = "";
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (scenario->checks_off >> i & 1u)
            (void)snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", names[0] ? ", " : "",
                           br_checks[i]->name);
    if (names[0] != 0)
        br_report_set(report, "without", "%s", names);
}

void br_run_describe(struct br_report *report, const struct br_scenario *scenario)
{
    static const char *const begins[] = {"known", "alone", "stopped"};
    const struct bruit_sim_config *config = &scenario->config;
    br_report_set(report, "seed", "%" PRIu64, config->seed);
    br_report_set(report, "revision", "%s", BRUIT_REVISION);
    br_report_set_number(report, "nodes", config->nodes);
    br_report_set(report, "begin", "%s", begins[scenario->begin]);
    br_report_set_number(report, "zones", config->zones);
    describe_link(report, "", &config->link);
    if (scenario->has_across)
        describe_link(report, "across ", &scenario->across);
    br_report_set_number(report, "bandwidth", (double)config->bandwidth_up);
    br_report_set_number(report, "queue", config->queue_max);
    br_report_set_number(report, "socket", config->socket_max);
    br_report_set(report, "in_step", "%s", config->in_step ? "yes" : "no");
    if (scenario->in_rounds)
        br_report_set(report, "in_rounds", "yes");
    set_time(report, "retry_join", scenario->retry_join);
    describe_engine(report, scenario);
    describe_own_settings(report, scenario);
    br_report_set_number(report, "keys", scenario->key_count);
    if (scenario->has_tls) {
        br_report_set(report, "tls", "%s", br_scenario_tls_modes[scenario->tls_mode]);
        set_time(report, "key lifetime", scenario->key_lifetime);
    }
    br_report_set_number(report, "statements", scenario->statement_count);
    describe_checks(report, scenario);
}

/* ------------------------------------------------------------------ afterwards */

const char *br_outcome_name(enum br_outcome outcome)
{
    static const char *const names[] = {"nothing wrong", "correctness", "liveness", "crash", "refused"};
    return names[outcome];
}

void br_run_list_findings(struct br_report *report, const struct br_run *run)
{
    uint64_t unlisted = run->finding_total - run->finding_count;
    struct br_sheet *sheet = br_report_sheet(report, "findings", "What was found");
    br_sheet_column(sheet, "time", "time (s)", 3);
    br_sheet_column(sheet, "kind", "kind", 0);
    br_sheet_column(sheet, "source", "line or check", 0);
    br_sheet_column(sheet, "text", "what", 0);
    for (uint32_t i = 0; i < run->finding_count; i++) {
        const struct br_finding *finding = &run->findings[i];
        br_sheet_number(sheet, (double)finding->time / 1e9);
        br_sheet_text(sheet, "%s", br_outcome_name(finding->kind));
        if (finding->check != NULL)
            br_sheet_text(sheet, "%s", finding->check);
        else
            br_sheet_text(sheet, "line %u", (unsigned)finding->line);
        br_sheet_text(sheet, "%s", finding->text);
        if (finding->repeats > 0)
            br_report_note(report, "Finding %u was made %" PRIu64 " times, last at %.3f s.", (unsigned)i + 1,
                           finding->repeats + 1, (double)finding->last_time / 1e9);
        unlisted -= finding->repeats;
    }
    if (unlisted > 0)
        br_report_note(report, "%" PRIu64 " more were found and are not listed.", unlisted);
}

static void add_total(struct br_sheet *sheet, const char *what, uint64_t value)
{
    br_sheet_text(sheet, "%s", what);
    br_sheet_number(sheet, (double)value);
}

static void list_totals(struct br_report *report, const struct br_run *run)
{
    struct br_sheet *sheet = br_report_sheet(report, "totals", "What happened");
    struct bruit_sim_stats stats;
    uint64_t lost = 0;
    bruit_sim_stats_get(run->sim, &stats);
    for (size_t i = 0; i < BRUIT_SIM_LOST_COUNT; i++)
        lost += stats.lost[i];
    br_sheet_column(sheet, "what", "what", 0);
    br_sheet_column(sheet, "count", "count", 0);
    add_total(sheet, "virtual milliseconds", bruit_sim_now(run->sim) / BRUIT_MILLISECOND);
    add_total(sheet, "engine events", stats.events);
    add_total(sheet, "datagrams sent", stats.datagrams_sent);
    add_total(sheet, "datagrams lost", lost);
    add_total(sheet, "bytes of datagrams", stats.bytes_sent);
    add_total(sheet, "streams", stats.streams_opened);
    add_total(sheet, "processes started", stats.starts);
    add_total(sheet, "processes ended", stats.kills);
    add_total(sheet, "processes running", stats.running);
    add_total(sheet, "bytes of memory at most", stats.memory_held_peak);
}

static void warn(struct br_report *report, uint32_t line, bool is_partial, const char *why)
{
    br_report_note(report, "Warning: line %u %s: %s.", (unsigned)line,
                   is_partial ? "counts only in part" : "proves nothing", why);
}

static void list_warnings(struct br_report *report, const struct br_run *run)
{
    uint32_t count = run->scenario->partial_count;
    if (run->scenario->statement_count == 0)
        br_report_note(report, "Warning: the scenario has no action and no expectation.");
    for (uint32_t i = 0; i < count && i < BR_SCENARIO_PARTIAL_MAX; i++) {
        const struct br_partial_setting *setting = &run->scenario->partial_settings[i];
        warn(report, setting->line, true, setting->why);
    }
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        const char *warning = br_run_warning(&run->statements[i]);
        const char *why = warning != NULL ? warning : br_run_shortfall(&run->statements[i]);
        if (why != NULL && count++ < WARNINGS_MAX)
            warn(report, run->statements[i].statement->line, warning == NULL, why);
    }
    if (count > WARNINGS_MAX)
        br_report_note(report, "Warnings that are not listed: %u.", (unsigned)(count - WARNINGS_MAX));
}

/* ------------------------------------------------------------------ what was not checked */

/* A note with the names of these checks, if there are any. */
static void name_checks(struct br_report *report, const char *before, uint64_t checks)
{
    char names[BR_CHECK_COUNT * BR_SCENARIO_NAME_MAX];
    size_t used = 0;
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (checks >> i & 1u)
            used +=
                (size_t)snprintf(names + used, sizeof names - used, "%s%s", used > 0 ? ", " : "", br_checks[i]->name);
    if (used > 0)
        br_report_note(report, "%s: %s.", before, names);
}

static uint64_t idle_checks(const struct br_run *run)
{
    uint64_t idle = 0;
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if ((run->scenario->has_tls || !br_checks[i]->needs_tls) && run->coverage.checks[i].runs == 0 &&
            run->coverage.checks[i].found == 0)
            idle |= UINT64_C(1) << i;
    return idle & ~run->scenario->checks_off;
}

static void list_wrong_seconds(struct br_report *report, const struct br_run *run)
{
    char sums[BR_CHECK_COUNT * (BR_SCENARIO_NAME_MAX + 24)];
    size_t used = 0;
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (run->coverage.checks[i].wrong_seconds > 0)
            used += (size_t)snprintf(sums + used, sizeof sums - used, "%s%s %" PRIu64 " s", used > 0 ? ", " : "",
                                     br_checks[i]->name, run->coverage.checks[i].wrong_seconds);
    if (used > 0)
        br_report_note(report,
                       "Wrong hints, which fail a run only for one fault in a calm cluster with the default "
                       "timers and fast links: %s.",
                       sums);
}

/* Why the checks that rest on the truth were kept from judging, or NULL. */
static const char *limit_of_truth(const struct br_run *run)
{
    if (run->is_forgeable && run->scenario->has_tls)
        return ", because the checks do not rely on TLS against \"corrupt\" and \"throw\"; add \"keys\"";
    if (run->is_forgeable)
        return ", because messages can be forged; \"keys\" prevents that";
    if (!br_run_has_fair_links(run))
        return ", nor completeness, readmission, convergence and reunion, because the links of the settings lose "
               "more than 10 %, or have bursts, corruption, a bandwidth, or an mtu below packet_size_max";
    if (br_run_obstacle(run) != NULL || br_run_flaw_of_timers(run) != NULL)
        return NULL; /* list_settings() tells it */
    if (!br_truth_is_fair(run))
        return ", because the links lose more than 1 %, or lose some while gossip has no time to refute";
    if (run->truth == NULL ? run->has_short_window : br_truth_is_window_too_short(run))
        return ", because a round trip takes the whole window, so that healthy nodes may fail; raise \"watch_window\"";
    if (run->truth == NULL && run->misunderstood > 0)
        return ", except between faults, because the run has more than 64 nodes; other keys or labels are a fault";
    if (run->truth == NULL)
        return ", except between faults, because the run has more than 64 nodes";
    return run->had_odd_network ? ", while \"network\" made the links worse" : NULL;
}

/* Returns whether the settings of the engines have kept a check from judging. */
static bool list_settings(struct br_report *report, const struct br_run *run)
{
    const char *obstacle = br_run_obstacle(run), *why = obstacle != NULL ? obstacle : br_run_flaw_of_timers(run);
    bool do_rumours_stay = br_run_rumour_life(run) == BRUIT_NEVER;
    if (why != NULL)
        br_report_note(report,
                       "Not checked: accuracy and the other checks of what nodes in touch must know%s, because %s.",
                       obstacle != NULL ? ", nor completeness, readmission, convergence and reunion" : "", why);
    if (do_rumours_stay)
        br_report_note(report, "Not checked: whether rumours end, because neither gossip nor probes carry them.");
    bool is_blind = run->weakest.probe_interval == 0 && run->weakest.detector == BRUIT_DETECTOR_SWIM;
    if (is_blind)
        br_report_note(report, "Not checked: completeness and minority, at all nodes, because one does not probe.");
    bool is_retry_off = run->weakest.retry_interval == 0;
    if (is_retry_off)
        br_report_note(report, "Not checked: reunion, because a node does not ask its seeds again.");
    return why != NULL || do_rumours_stay || is_blind || is_retry_off;
}

/* Returns whether there was a node or a path of which the checks could demand nothing. */
static bool list_doubt(struct br_report *report, const struct br_run *run)
{
    char what[64];
    if (run->truth == NULL || run->truth->first_doubt.time == BRUIT_NEVER)
        return false;
    const struct br_doubt *doubt = &run->truth->first_doubt;
    if (doubt->node == doubt->peer)
        (void)snprintf(what, sizeof what, "n%u", (unsigned)doubt->node);
    else
        (void)snprintf(what, sizeof what, "the link between n%u and n%u", (unsigned)doubt->node, (unsigned)doubt->peer);
    br_report_note(report,
                   "Not checked: accuracy and the other checks of what nodes in touch must know, for nodes and links "
                   "while they were neither sound nor down, however small the fault. The first was %s, at %.3f s.",
                   what, (double)doubt->time / 1e9);
    return true;
}

/* Why the nodes may disagree at the end without a finding; NULL if they agree. */
static const char *limit_of_convergence(const struct br_run *run)
{
    if (!br_run_is_checking(run, br_check_id_convergence) || run->coverage.checks[br_check_id_convergence].found ||
        bruit_sim_all_agree(run->sim, NULL) || br_run_agrees(run))
        return NULL;
    if (br_run_calm_since(run) == BRUIT_NEVER)
        return "a fault is still in force; \"calm\" ends all but those of keys and certificates, and a clock "
               "that stands";
    if (br_run_obstacle(run) != NULL)
        return br_run_obstacle(run);
    if (!run->has_fair_network || !br_scenario_carries(run->scenario, &bruit_status_module))
        return "the check needs good links and the module status";
    return br_run_why_dissent_is_spared(run);
}

/* Returns whether a message is missing at the end without a finding. */
static bool list_unserved(struct br_report *report, const struct br_run *run)
{
    uint32_t node = run->coverage.checks[br_check_id_topics].found ? BRUIT_SIM_NOBODY : br_run_unserved_reader(run);
    if (node != BRUIT_SIM_NOBODY && br_run_do_streams_time_out(run))
        br_report_note(report, "Not checked: the delivery of topics, because \"stream_timeout\" is too short.");
    else if (node != BRUIT_SIM_NOBODY && run->nodes[node].is_odd)
        br_report_note(report,
                       "Not checked: the delivery of topics. n%u lacks a message at the end, but nothing is owed to "
                       "a node that a \"move\", a \"clone\" or a revocation has touched.",
                       (unsigned)node);
    else if (node != BRUIT_SIM_NOBODY)
        br_report_note(report,
                       "Not checked: the delivery of topics. n%u lacks a message at the end, but that is due only "
                       "after 50 s in which the running nodes agree and have no fault. While a fault lasts, it needs "
                       "a path to a holder, and 20 s more for each hop. It is due later if slow links "
                       "have much to carry. \"calm\" and \"settle 1m\" give it that time, unless a node is in "
                       "another cluster or at its memory_max.%s",
                       (unsigned)node,
                       run->slow_verdict_at == 0 ? "" : " Each verdict of a slow \"judge\" begins those 50 s anew.");
    return node != BRUIT_SIM_NOBODY;
}

/* Returns whether a key was written twice. Larger runs judge no values, and say so. */
static bool list_overwrites(struct br_report *report, const struct br_run *run)
{
    const struct br_statement *put = run->truth == NULL ? NULL : run->first_overwrite;
    if (put != NULL)
        br_report_note(report,
                       "Not checked: the values of keys from their second write on. The first such write is that of "
                       "line %u; \"bruit sim state\" judges overwrites.",
                       (unsigned)put->line);
    return put != NULL;
}

/* Returns whether the scenario itself has kept a check from judging. */
static bool list_limits(struct br_report *report, const struct br_run *run)
{
    const char *of_truth = limit_of_truth(run), *of_convergence = limit_of_convergence(run);
    name_checks(report, "Nothing to judge for", idle_checks(run));
    name_checks(report, "Not checked, because of \"without\"", run->scenario->checks_off);
    if (of_truth != NULL)
        br_report_note(report, "Not checked: accuracy and the other checks of what nodes in touch must know%s.",
                       of_truth);
    bool has_bad_settings = list_settings(report, run);
    bool has_doubt = list_doubt(report, run);
    if (of_convergence != NULL)
        br_report_note(report, "Not checked: convergence. The nodes do not agree at the end, but %s.", of_convergence);
    bool is_unserved = list_unserved(report, run);
    bool has_overwrites = list_overwrites(report, run);
    return of_truth != NULL || has_bad_settings || has_doubt || is_unserved || has_overwrites ||
           of_convergence != NULL || run->scenario->checks_off != 0;
}

/* The checks know only some of the ways in which a setting takes a promise away. */
static void name_own_settings(struct br_report *report, const struct br_run *run)
{
    const struct br_scenario *scenario = run->scenario;
    char names[256] = "", value[64];
    const char *name;
    uint64_t keys = scenario->keys_set;
    bool has_check_failed = false;
    for (uint32_t i = 0; i < run->finding_count && i < BR_FINDINGS_MAX; i++)
        has_check_failed |= run->findings[i].check != NULL;
    for (uint32_t i = 0; i < scenario->node_setting_count; i++)
        keys |= UINT64_C(1) << scenario->node_settings[i].key;
    for (size_t i = 0; br_scenario_key(&scenario->config.engine, i, &name, value, sizeof value); i++)
        if (keys >> i & 1 && strcmp(name, "watch") != 0 && strcmp(name, "has_store") != 0)
            (void)snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", names[0] ? ", " : "", name);
    if (scenario->status_timeout_line != 0 || scenario->grace_line != 0)
        (void)snprintf(names + strlen(names), sizeof names - strlen(names), "%stimeouts of the modules",
                       names[0] ? ", " : "");
    if (has_check_failed && names[0] != 0)
        br_report_note(report,
                       "The scenario sets %s. The manual's promises are for the defaults, so see whether "
                       "\"bruit-sim shrink\" keeps such a line.",
                       names);
}

void br_run_summarize(struct br_report *report, const struct br_run *run, bool is_whole)
{
    is_whole &= !run->has_refusal;
    if (run->finding_count > 0)
        br_run_list_findings(report, run);
    list_totals(report, run);
    br_report_note(report, "Trace hash %016" PRIx64 ".", bruit_sim_hash(run->sim));
    name_own_settings(report, run);
    list_wrong_seconds(report, run);
    bool is_limited = (!is_whole || list_limits(report, run)) && run->finding_count == 0;
    if (is_whole)
        list_warnings(report, run);
    else
        br_report_note(report, "Ended early, at %.3f s: this is what was found so far.",
                       (double)bruit_sim_now(run->sim) / 1e9);
    br_report_note(report, "Verdict: %s%s.", br_outcome_name(br_run_outcome(run)),
                   is_limited ? ", but not all was checked" : "");
    br_report_mark_verdict(report);
}

/* ------------------------------------------------------------------ crashes */

static const char *crash_line;

static void on_crash(int number)
{
    (void)number;
    if (crash_line != NULL)
        (void)!write(STDERR_FILENO, crash_line, strlen(crash_line));
    _exit(BR_OUTCOME_CRASH);
}

void br_catch_crashes(const char *line)
{
    static const int signals[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL};
    crash_line = line;
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
        struct sigaction action = {.sa_handler = on_crash};
        (void)sigaction(signals[i], &action, NULL);
    }
}
