/*
 * bruit-sim run: runs a scenario from a file.
 *
 * It prints the seed, the version and the whole configuration, then runs the scenario and prints the findings. The
 * exit code is 0 for no finding, 1 for correctness, 2 for liveness, 3 for a crash, 4 for a refused scenario, and 130
 * for Ctrl-C.
 */
#include "sim/commands/campaign.h"
#include "sim/scenario/record.h"
#include "sim/scenario/report.h"
#include "sim/tool/command.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define COMMAND "bruit-sim run"

struct options {
    uint64_t seed;
    bool trace;
    bool language;
    struct br_values records; /* the last one counts */
    uint64_t memory;
    struct br_tool_output output;
};

#define NO_SEED UINT64_MAX

static const struct br_flag flags[] = {
    {.name = "What to run", .kind = BR_FLAG_HEADING},
    {"seed", BR_FLAG_COUNT, offsetof(struct options, seed), "N", NULL,
     "Use this seed instead of the file's."},
    {"memory", BR_FLAG_COUNT, offsetof(struct options, memory), "BYTES", NULL,
     "How much memory it may use. Default: what the machine has free."},
    {.name = "What to show", .kind = BR_FLAG_HEADING},
    {"trace", BR_FLAG_SWITCH, offsetof(struct options, trace), NULL, NULL,
     "Print all trace records of all engines, as text, also before JSON or CSV."},
    {"record", BR_FLAG_LIST, offsetof(struct options, records), "nX=FILE", NULL,
     "Record the inputs of node X in a file, for bruit-sim replay."},
    {"language", BR_FLAG_SWITCH, offsetof(struct options, language), NULL, NULL,
     "Print all statements of the language, and stop."},
    BR_TOOL_OUTPUT_FLAGS(struct options, output),
};

static const struct br_tool_usage usage = {
    .command = COMMAND,
    .synopsis = "[FLAGS] FILE.scn",
    .about =
        "  Runs a scenario: a cluster, its faults, and what you expect of it. FILE may be \"-\" for standard input.\n\n"
        "  The exit code is 0 if nothing is wrong, 1 if something happened that must not (correctness), 2 if\n"
        "  something did not happen that must (liveness), 3 if the program crashed, 4 if the scenario was refused,\n"
        "  and 130 after Ctrl-C if nothing was found.\n",
    .flags = flags,
    .flag_count = sizeof flags / sizeof flags[0],
    .tables = "totals|findings",
    .examples = "  bruit sim run tests/scenarios/partitions/split-for-two-minutes.scn\n"
                "  bruit sim run --seed 7 --trace FILE.scn\n"
                "  bruit sim run --record n5=n5.rec FILE.scn\n"
                "  bruit sim run --language\n",
};

static int print_language(void)
{
    const char *line, *meaning;
    for (size_t i = 0; (line = br_scenario_usage(i, &meaning)) != NULL; i++)
        (void)printf("%s\n      %s\n", line, meaning);
    (void)printf("\nChecked in every run, unless \"without\" switches it off:\n");
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        (void)printf("%s\n      %s\n", br_checks[i]->name, br_checks[i]->sentence);
    return 0;
}

static int refuse(const char *path, const struct br_scenario_error *error)
{
    if (error->line > 0)
        (void)fprintf(stderr, "%s:%u: %s.\n", path, (unsigned)error->line, error->text);
    else
        (void)fprintf(stderr, "%s: %s.\n", path, error->text);
    return BR_OUTCOME_REFUSED;
}

static const char *record_of(const struct options *options)
{
    return options->records.count == 0 ? NULL : options->records.items[options->records.count - 1];
}

/* Also under another name. `output` may be NULL. */
static bool is_the_scenario(const char *output, const char *path)
{
    struct stat written, read;
    if (output == NULL || stat(output, &written) != 0 || !S_ISREG(written.st_mode))
        return false;
    int status = strcmp(path, "-") == 0 ? fstat(STDIN_FILENO, &read) : stat(path, &read);
    return status == 0 && read.st_dev == written.st_dev && read.st_ino == written.st_ino;
}

/* The flag that would overwrite the scenario, or NULL. */
static const char *find_overwriter(const struct options *options, const char *path)
{
    const char *equals = record_of(options) == NULL ? NULL : strchr(record_of(options), '=');
    if (equals != NULL && is_the_scenario(equals + 1, path))
        return "--record";
    return is_the_scenario(options->output.html, path) ? "--html" : NULL;
}

/* nX=FILE */
static int open_record(const char *text, const struct br_scenario *scenario, struct br_recorder **recorder)
{
    char why[300], *end = NULL;
    unsigned long long node = text[0] == 'n' ? strtoull(text + 1, &end, 10) : 0;
    if (end == NULL || end == text + 1 || *end != '=' || end[1] == 0)
        return br_tool_fail(COMMAND, "--record takes a node and a file, such as n5=n5.rec; found \"%s\".",
                            text);
    if (node >= scenario->config.nodes)
        return br_tool_fail(COMMAND, "--record: there is no n%llu: the nodes are n0 to n%u.", node,
                            (unsigned)(scenario->config.nodes - 1));
    if (scenario->config.in_step || scenario->in_rounds)
        return br_tool_fail(COMMAND, "--record does not go with \"in_step yes\" or \"in_rounds yes\".");
    if (scenario->has_tls)
        return br_tool_fail(COMMAND, "--record does not go with \"tls\": a recording lacks the keys. Use --trace.");
    if (br_recorder_new(recorder, (uint32_t)node, end + 1, why, sizeof why) != 0)
        return br_tool_fail(COMMAND, "%s.", why);
    return 0;
}

/* A replayed engine shares no roster, so it meets a limit of its own at another moment. */
static bool is_short_of_memory(const struct br_run *run, uint32_t node)
{
    const struct br_scenario *scenario = run->scenario;
    if (node < run->count && run->nodes[node].has_low_memory_max)
        return true;
    for (uint32_t i = 0; i < scenario->statement_count; i++) {
        const struct br_statement *s = &scenario->statements[i];
        if (s->verb == BR_ACT_MEMORY && br_scenario_has(scenario, &s->who, scenario->config.seed, node))
            return true;
    }
    return false;
}

/* Ctrl-C is for the world that runs. */
static struct bruit_sim *running;

static void on_stop(void)
{
    if (running != NULL)
        bruit_sim_interrupt(running);
}

static void show_progress(double share)
{
    br_tool_progress("virtual time", share > 1 ? 1 : share);
}

static int run_scenario(const struct options *options, const char *path, const struct br_scenario *scenario)
{
    struct br_run_options run_options = {.memory_max = options->memory,
                                         .trace = options->trace ? stdout : NULL,
                                         .on_progress = options->trace ? NULL : show_progress};
    struct br_run *run;
    char why[400];
    if (record_of(options) != NULL && open_record(record_of(options), scenario, &run_options.recorder) != 0)
        return BR_OUTCOME_REFUSED;
    struct br_report *report = br_report_new("run", path);
    br_run_describe(report, scenario);
    br_tool_begin(report, &options->output);
    (void)fflush(stdout);
    br_catch_crashes("bruit-sim run: it crashed. The seed is above.\n");
    if (br_run_new(&run, scenario, &run_options, why, sizeof why) != 0) {
        (void)fprintf(stderr, "%s: %s.\n", path, why);
        br_report_free(report);
        (void)br_recorder_close(run_options.recorder);
        return BR_OUTCOME_REFUSED;
    }
    running = run->sim;
    br_tool_catch_stop(on_stop);
    if (scenario->ends_when_decided)
        br_tool_may_end_early();
    bool is_whole = br_run_all(run);
    running = NULL;
    br_tool_progress_end();
    if (run_options.recorder != NULL && is_short_of_memory(run, br_recorder_node(run_options.recorder)))
        br_report_note(report, "Warning: a replay may decide otherwise, because a shortage of memory is not recorded.");
    if (options->records.count > 1)
        br_report_note(report, "Warning: only the last --record counts. Run it again for each other node.");
    br_run_summarize(report, run, is_whole);
    if (run->finding_count == 0 && br_tool_wants_table(&options->output, "findings"))
        br_run_list_findings(report, run); /* a script gets the head of the table */
    if (run_options.recorder != NULL)
        br_report_note(report, "Recorded %" PRIu64 " inputs; the node's trace hash is %016" PRIx64 ".",
                       br_recorder_inputs(run_options.recorder), br_recorder_hash(run_options.recorder));
    int code = br_campaign_end(COMMAND, report, &options->output);
    enum br_outcome outcome = br_run_outcome(run);
    br_report_free(report);
    br_run_free(run);
    if (br_recorder_close(run_options.recorder) != 0) {
        (void)br_tool_fail(COMMAND, "the recording could not be written: is the disk full?");
        code = BR_OUTCOME_REFUSED;
    }
    return outcome != BR_OUTCOME_GOOD ? (int)outcome : !is_whole ? BR_TOOL_INTERRUPTED : code;
}

static int run_file(const struct options *options, const char *path)
{
    struct br_scenario *scenario;
    struct br_scenario_error error;
    size_t size;
    const char *flag = find_overwriter(options, path);
    if (flag != NULL) {
        (void)br_tool_fail(COMMAND, "%s would overwrite the scenario: give it another file.", flag);
        return BR_OUTCOME_REFUSED;
    }
    char *text = br_scenario_read(path, &size, &error);
    if (text == NULL)
        return refuse(path, &error);
    int status = br_scenario_parse_seeded(&scenario, (struct bruit_bytes){(const uint8_t *)text, size},
                                          options->seed == NO_SEED ? NULL : &options->seed, &error);
    free(text);
    if (status != 0)
        return refuse(path, &error);
    int code = run_scenario(options, path, scenario);
    br_scenario_free(scenario);
    return code;
}

static int run_command(int argc, char **argv)
{
    struct options options = {.seed = NO_SEED};
    int words = br_tool_parse(&usage, &options, argc, argv), code = BR_OUTCOME_REFUSED;
    if (words < 0)
        code = words == -1 ? 0 : BR_OUTCOME_REFUSED;
    else if (options.language)
        code = print_language();
    else if (argc - words != 1)
        (void)br_tool_fail(COMMAND, "give it one file; see \"bruit-sim run --help\".");
    else
        code = run_file(&options, argv[words]);
    br_flags_release(flags, usage.flag_count, &options);
    return code;
}

const struct br_tool_command br_tool_run = {
    .name = "run",
    .synopsis = "Run a scenario from a file",
    .run = run_command,
    .unwritten_code = BR_OUTCOME_REFUSED,
};
