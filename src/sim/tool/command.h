/*
 * The program bruit-sim: its commands, and the functions that they share.
 *
 * Each command is a file in sim/commands with one function. Results go to stdout; progress, warnings and errors go to
 * stderr. An error is one sentence that says what to do. Exit codes: 0 for a result, 1 for no result or an invalid
 * request, 130 for Ctrl-C (the results so far are printed). No command needs to check its writes to stdout: main()
 * does that at the end.
 */
#ifndef BR_SIM_TOOL_COMMAND_H
#define BR_SIM_TOOL_COMMAND_H

#include "sim/report/document.h"
#include "text/flags.h"

#define BR_TOOL_INTERRUPTED 130

struct br_tool_command {
    const char *name;
    const char *synopsis;
    int (*run)(int argc, char **argv); /* of what follows the name; returns the exit code */
    int unwritten_code; /* the exit code if stdout fails, for a command whose 1 means a finding; 0: it is 1 */
};

extern const struct br_tool_command br_tool_page;
extern const struct br_tool_command br_tool_spread;
extern const struct br_tool_command br_tool_detect;
extern const struct br_tool_command br_tool_tune;
extern const struct br_tool_command br_tool_aggregate;
extern const struct br_tool_command br_tool_topic;
extern const struct br_tool_command br_tool_watch;
extern const struct br_tool_command br_tool_run;
extern const struct br_tool_command br_tool_replay;
extern const struct br_tool_command br_tool_stories;
extern const struct br_tool_command br_tool_swarm;
extern const struct br_tool_command br_tool_shrink;
extern const struct br_tool_command br_tool_state;

/* ------------------------------------------------------------------ flags (command.c) */

struct br_tool_usage {
    const char *command;  /* "bruit-sim spread" */
    const char *synopsis; /* what follows it in the first line of the help */
    const char *about;    /* paragraphs, each line indented by two */
    const struct br_flag *flags;
    size_t flag_count;
    const char *examples; /* lines, likewise */
    const char *tables;   /* for --table: "summary|curves" */
};

/*
 * Sets in `target`, which holds the defaults, what the words say. Flags may stand before and
 * behind the other words, up to "--"; the words are put in order, flags first. Returns the number of words that
 * are flags and their values: what follows is the caller's. -1: help was asked for and given: exit with 0. -2: a
 * word was wrong and a sentence said so: exit with 1.
 */
int br_tool_parse(const struct br_tool_usage *usage, void *target, int argc, char **argv);

/* "bruit-sim spread: SENTENCE" on stderr; returns 1, the exit code. */
int br_tool_fail(const char *command, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Reads a list of names with commas as a bit for each. Returns 0, with a sentence, if a name is unknown. */
uint64_t br_tool_choose(const char *command, const char *flag, const char *text, const char *const *names,
                        size_t count);

/* Gives an empty list one value. */
void br_tool_default(struct br_numbers *list, double value);
/* For combinations of lists: takes the lowest digit off `*number`, and returns the item that it selects. */
double br_tool_pick(const struct br_numbers *list, size_t *number);
/* A count as 32 bits. A larger one becomes UINT32_MAX, which the checks of ranges refuse. */
uint32_t br_tool_narrow(double count);

/* ------------------------------------------------------------------ reports (output.c) */

/* Every experiment has these flags; the macro goes into its table. */
struct br_tool_output {
    bool json;
    bool csv;
    const char *table;
    const char *html;
};

/* clang-format off */
#define BR_TOOL_OUTPUT_FLAGS(type, member)                                                              \
    {.name = "Output", .kind = BR_FLAG_HEADING},                                                        \
        {"json", BR_FLAG_SWITCH, offsetof(type, member.json), NULL, NULL, "Print everything as JSON."}, \
        {"csv", BR_FLAG_SWITCH, offsetof(type, member.csv),                                             \
         NULL,  NULL,           "Print all tables and curves as CSV, one after the other."},            \
        {"table", BR_FLAG_TEXT, offsetof(type, member.table),                                           \
         "NAME",  NULL,         "Print one table as plain CSV, for pandas, R or a spreadsheet."},       \
    {                                                                                                   \
        "html", BR_FLAG_FILE, offsetof(type, member.html), "FILE", NULL,                                \
            "Also write a page with charts. It needs no network."                                       \
    }
/* clang-format on */

/* Where results come from: main() sets the commit, and br_tool_parse() the command line. */
void br_tool_set_commit(const char *commit);
const char *br_tool_commit(void);
void br_tool_set_command_line(const char *command, int argc, char **argv);

/* Whether --table is absent or one of `tables` ("summary|curves"); prints a sentence if not. */
bool br_tool_check_table(const char *command, const struct br_tool_output *output, const char *tables);
/* Adds a list to the configuration, each number times `unit` and with `suffix`. */
void br_tool_set_list(struct br_report *report, const char *key, const struct br_numbers *list, double unit,
                      const char *suffix);

/* Before the run: adds commit and command line, and prints title and configuration unless a machine reads. */
void br_tool_begin(struct br_report *report, const struct br_tool_output *output);
/* After it: the rest in the form asked for. Returns the exit code: 0, or 1 when it could not be made or saved. */
int br_tool_end(const char *command, struct br_report *report, const struct br_tool_output *output);

/* ------------------------------------------------------------------ long runs (progress.c) */

/*
 * From here on Ctrl-C asks to stop: br_tool_stopped() says so, and the command ends with what it has. A second
 * Ctrl-C ends the program at once. A signal handler may be told too: `on_stop` runs in signal context; NULL: none.
 */
void br_tool_catch_stop(void (*on_stop)(void));
bool br_tool_stopped(void);

/*
 * Before a run: says on stderr how long it will take, if that is over ten seconds. `seconds` is a guess for a
 * 2 GHz Xeon, and `flags` are those that shorten the run. Without such a line,
 * br_tool_progress() prints one from the speed of the first seconds.
 */
void br_tool_expect(double seconds, const char *flags);
/* The run may end long before all its work is done, so its estimates are upper bounds and say so. */
void br_tool_may_end_early(void);

/*
 * A bar on stderr, of work of which `share` (0 to 1) is done. Shows nothing in the first second, and nothing at
 * all when stderr is not a terminal. `what` is a few words; call it as often as you like.
 */
void br_tool_progress(const char *what, double share);
/* The same for one of `count` equal parts of the work, as the callback of an experiment; false after Ctrl-C. */
struct br_tool_part {
    size_t index;
    size_t count;
};
bool br_tool_watch_trials(void *part, uint32_t done, uint32_t trials);
/* Wipes the bar. */
void br_tool_progress_end(void);

/* Whether --table names this one. A table that was asked for is printed even without rows. */
bool br_tool_wants_table(const struct br_tool_output *output, const char *name);

#endif
