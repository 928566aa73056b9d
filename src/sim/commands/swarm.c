/* bruit-sim swarm: runs thousands of random scenarios with the checks that apply to all. */
#include "sim/commands/campaign.h"
#include "sim/scenario/report.h"
#include "sim/tool/machine.h"

#include <inttypes.h>

#define COMMAND "bruit-sim swarm"

/* A check has fallen idle if it applies in fewer than one of so many runs, or of so many simulated seconds. */
#define IDLE_RUNS 100
#define IDLE_SECONDS 200
/*
 * Fewer runs cannot show that. The rarest check applies in one of 18, so chance leaves it idle in 0.3 % of all swarms
 * of 100 seeds, and in 0.01 % of those of 200.
 */
#define RUNS_TO_JUDGE 200
/* The share of the time of a rare fault rests on a few long runs, and says little in a smaller swarm. */
#define RUNS_FOR_RARE_FAULTS 2000

struct options {
    uint64_t seeds;
    uint64_t from;
    uint64_t jobs;
    bruit_time time_max;
    uint64_t show;
    const char *without;
    const char *into;
    bool keep_going;
    struct br_tool_output output;
};

#define NONE UINT64_MAX

static const struct br_flag flags[] = {
    {.name = "What to run", .kind = BR_FLAG_HEADING},
    {"seeds", BR_FLAG_POSITIVE, offsetof(struct options, seeds), "N", NULL, "How many. Default: 1000."},
    {"from", BR_FLAG_COUNT, offsetof(struct options, from), "SEED", NULL, "The first of them. Default: 1."},
    {"without", BR_FLAG_TEXT, offsetof(struct options, without), "CHECK,...", NULL,
     "Count the findings of these checks, but let no seed fail by them."},
    {"minutes", BR_FLAG_MINUTES, offsetof(struct options, time_max), "M", NULL,
     "Begin no run after this long, whatever is left."},
    {"jobs", BR_FLAG_POSITIVE, offsetof(struct options, jobs), "J", NULL,
     "Processes at once, up to 64. Default: one for each core."},
    {"keep-going", BR_FLAG_SWITCH, offsetof(struct options, keep_going), NULL, NULL,
     "Do not end at the first failure."},
    {.name = "What to show", .kind = BR_FLAG_HEADING},
    {"show", BR_FLAG_COUNT, offsetof(struct options, show), "SEED", NULL, "Print the scenario of a seed, and stop."},
    {"into", BR_FLAG_FOLDER, offsetof(struct options, into), "DIR", NULL,
     "The directory for failing scenarios. Default: the current one."},
    BR_TOOL_OUTPUT_FLAGS(struct options, output),
};

static const struct br_tool_usage usage = {
    .command = COMMAND,
    .synopsis = "[FLAGS]",
    .about = "  Each seed is a random cluster with a random network and random faults. When the faults have ended,\n"
             "  the cluster must recover; the rules are checked all the time (\"bruit sim run --language\" lists\n"
             "  them). The scenario of a failing seed is written to a file. The exit codes are those of bruit-sim\n"
             "  run. Half of the seeds run like agents, and all from 2000M on do. Every tenth is about topics, and\n"
             "  so are all from 1000M up to there. From 3000M on, the agents have TLS, and some are revoked.\n"
             "  From 5000M on, they stand in distant zones instead, and write with ack-zones. From 6000M on, they\n"
             "  reach each other only through a hub, to the end, and from 7000M on along a random connected graph.\n",
    .flags = flags,
    .flag_count = sizeof flags / sizeof flags[0],
    .tables = "checks|failures",
    .examples = "  bruit sim swarm --seeds 20k\n"
                "  bruit sim swarm --from 20001 --minutes 5 --keep-going\n"
                "  bruit sim swarm --from 1000M --seeds 20k\n"
                "  bruit sim swarm --show 17 > seed-17.scn\n",
};

static void show_progress(double share, uint64_t done)
{
    char what[64];
    (void)snprintf(what, sizeof what, "%" PRIu64 " seeds", done);
    br_tool_progress(what, share);
}

static int show(uint64_t seed)
{
    char text[BR_SWARM_TEXT_MAX];
    (void)br_swarm_text(seed, text);
    (void)fputs(text, stdout);
    return 0;
}

/* The scenario of a seed that failed, as a file: its path, or false and a sentence was said. */
static bool write_scenario(const char *into, uint64_t seed, const struct br_judgement *verdict, char *path, size_t size)
{
    char text[BR_SWARM_TEXT_MAX], title[64];
    (void)br_swarm_text(seed, text);
    (void)snprintf(path, size, "%s/swarm-%" PRIu64 ".scn", into, seed);
    (void)snprintf(title, sizeof title, "Seed %" PRIu64 " of the swarm", seed);
    return br_campaign_save(COMMAND, path, title, verdict, text);
}

static void list_failures(struct br_report *report, const struct br_swarm_result *result, const char *into)
{
    struct br_sheet *sheet = br_report_sheet(report, "failures", "Seeds that failed");
    char path[4096];
    br_sheet_column(sheet, "seed", "seed", 0);
    br_sheet_column(sheet, "kind", "kind", 0);
    br_sheet_column(sheet, "check", "check", 0);
    br_sheet_column(sheet, "time", "time (s)", 3);
    br_sheet_column(sheet, "text", "what", 0);
    br_sheet_column(sheet, "reproduce", "reproduce", 0);
    for (uint32_t i = 0; i < result->failure_count; i++) {
        const struct br_swarm_failure *failure = &result->failures[i];
        const struct br_judgement *verdict = &failure->verdict;
        bool is_written = write_scenario(into, failure->seed, verdict, path, sizeof path);
        br_sheet_text(sheet, "%" PRIu64, failure->seed);
        br_sheet_text(sheet, "%s", br_outcome_name(verdict->outcome));
        br_sheet_text(sheet, "%s", verdict->check);
        br_sheet_number(sheet, (double)verdict->time / 1e9);
        br_sheet_text(sheet, "%s", verdict->text);
        br_sheet_text(sheet, "bruit-sim run %s", is_written ? path : "(not written)");
    }
}

/* These judge an instant, such as a verdict, a stop or a deadline, so their share of the time says nothing. */
static bool judges_instants(size_t check)
{
    return check == br_check_id_departure || check == br_check_id_crashes || check == br_check_id_restarts ||
           check == br_check_id_handover || check == br_check_id_synced || check == br_check_id_evidence ||
           check == br_check_id_resurrection || check == br_check_id_replication || check == br_check_id_lifetimes ||
           check == br_check_id_convergence || check == br_check_id_reunion || check == br_check_id_readmission ||
           check == br_check_id_acknowledged;
}

/* Fewer than one seed in six draws what these need. */
static bool judges_rare_faults(size_t check)
{
    return check == br_check_id_completeness || check == br_check_id_isolation || check == br_check_id_minority ||
           check == br_check_id_separation || check == br_check_id_complete;
}

static bool has_fallen_idle(const struct br_coverage *coverage, size_t check)
{
    uint64_t runs_min = judges_rare_faults(check) ? RUNS_FOR_RARE_FAULTS : IDLE_RUNS;
    bool does_time_count = !judges_instants(check) && coverage->runs >= runs_min;
    return coverage->checks[check].runs == 0 || coverage->checks[check].runs * IDLE_RUNS < coverage->runs ||
           (does_time_count && coverage->checks[check].seconds * IDLE_SECONDS < coverage->seconds);
}

/*
 * The seeds about topics draw no services and no values, and few faults of members. Those that all run like agents
 * draw no second cluster. Those about TLS draw few other incidents, and no others draw TLS. Only those about
 * zones wait for acknowledgements. Those about hubs are never calm, which most checks wait for.
 */
static bool does_seed_aim_at(uint64_t seed, size_t check)
{
    if (seed >= BR_SWARM_HUB_SEEDS)
        return check == br_check_id_evidence || check == br_check_id_topics;
    if (seed >= BR_SWARM_ZONE_SEEDS)
        return check == br_check_id_acknowledged || check == br_check_id_replication || check == br_check_id_topics;
    if (check == br_check_id_acknowledged)
        return false;
    if (seed >= BR_SWARM_TLS_SEEDS || br_checks[check]->needs_tls)
        return seed >= BR_SWARM_TLS_SEEDS && (br_checks[check]->needs_tls || check == br_check_id_accuracy);
    if (seed >= BR_SWARM_AGENT_SEEDS)
        return check != br_check_id_separation;
    return seed < BR_SWARM_TOPIC_SEEDS || check == br_check_id_topics;
}

/* The shares are of all runs. So in a swarm that crosses a border, only the checks of both sides count. */
static bool is_aimed_at(const struct br_swarm_options *wanted, uint64_t runs, size_t check)
{
    uint64_t last = wanted->first + runs - (runs > 0);
    return !(wanted->without >> check & 1u) && does_seed_aim_at(wanted->first, check) && does_seed_aim_at(last, check);
}

/* Names each check that had almost nothing to judge, and returns whether there is one that chance does not explain. */
static bool report_idle_checks(struct br_report *report, const struct br_swarm_options *wanted,
                               const struct br_coverage *coverage)
{
    bool is_idle = false, is_sample = coverage->runs < RUNS_TO_JUDGE;
    for (size_t i = 0; i < BR_CHECK_COUNT; i++) {
        if (!is_aimed_at(wanted, coverage->runs, i) || !has_fallen_idle(coverage, i))
            continue;
        is_idle = true;
        if (!is_sample)
            br_report_note(report, "The check \"%s\" has fallen idle: run more seeds, or name it in --without.",
                           br_checks[i]->name);
    }
    if (is_idle && is_sample)
        br_report_note(report, "Some checks had nothing to judge. That is usual with fewer than %d seeds.",
                       RUNS_TO_JUDGE);
    return is_idle && !is_sample;
}

static int run_swarm(const struct options *options, uint64_t without)
{
    struct br_swarm_options wanted = {.first = options->from,
                                      .count = options->seeds,
                                      .jobs = (uint32_t)options->jobs,
                                      .most = options->time_max,
                                      .keep_going = options->keep_going,
                                      .without = without,
                                      .is_stopped = br_tool_stopped,
                                      .on_progress = show_progress};
    static struct br_swarm_result result;
    struct br_report *report = br_report_new("swarm", "Drawn scenarios");
    br_report_set(report, "from seed", "%" PRIu64, options->from);
    br_report_set_number(report, "seeds", (double)options->seeds);
    br_report_set_number(report, "jobs", (double)options->jobs);
    br_report_set(report, "revision", "%s", BRUIT_VERSION);
    br_tool_begin(report, &options->output);
    br_tool_catch_stop(NULL);
    if (br_swarm(&wanted, &result) != 0) {
        br_report_free(report);
        (void)br_tool_fail(COMMAND, "no process could be started.");
        return BR_OUTCOME_REFUSED;
    }
    br_tool_progress_end();
    br_campaign_list_checks(report, &result.coverage);
    bool is_idle =
        result.failure_count == 0 && !br_tool_stopped() && report_idle_checks(report, &wanted, &result.coverage);
    if (result.failure_count > 0 || br_tool_wants_table(&options->output, "failures"))
        list_failures(report, &result, options->into);
    br_campaign_note_rest(report, &result, options->seeds, "seed");
    br_report_note(report, "%" PRIu64 " seed%s, %" PRIu64 " engine events, %" PRIu64 " failed.", result.done,
                   br_campaign_s(result.done), result.events, result.failed);
    br_report_mark_verdict(report);
    int code = br_campaign_end(COMMAND, report, &options->output);
    br_report_free(report);
    if (result.failure_count > 0)
        return (int)result.outcome;
    if (result.killed_by != 0)
        return BR_OUTCOME_REFUSED;
    return is_idle ? BR_OUTCOME_STUCK : br_tool_stopped() ? BR_TOOL_INTERRUPTED : code;
}

static int run_command(int argc, char **argv)
{
    struct options options = {.seeds = 1000, .from = 1, .jobs = br_machine_processors(), .show = NONE, .into = "."};
    int words = br_tool_parse(&usage, &options, argc, argv);
    if (words < 0)
        return words == -1 ? 0 : BR_OUTCOME_REFUSED;
    options.jobs = options.jobs > BR_SWARM_JOBS_MAX ? BR_SWARM_JOBS_MAX : options.jobs;
    if (argc > words) {
        (void)br_tool_fail(COMMAND, "it takes flags alone: \"%s\" is none.", argv[words]);
        return BR_OUTCOME_REFUSED;
    }
    uint64_t without;
    if (!br_campaign_read_checks(COMMAND, options.without, &without))
        return BR_OUTCOME_REFUSED;
    return options.show != NONE ? show(options.show) : run_swarm(&options, without);
}

const struct br_tool_command br_tool_swarm = {
    .name = "swarm",
    .synopsis = "Search for bugs in thousands of randomised simulations",
    .run = run_command,
    .unwritten_code = BR_OUTCOME_REFUSED,
};
