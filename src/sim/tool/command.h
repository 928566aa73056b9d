/*
 * The program bruit-sim: its commands, and the functions that they share.
 *
 * Each command is a file in sim/commands with one function. Results go to stdout; progress, warnings and errors go to
 * stderr. An error is one sentence that says what to do. Exit codes: 0 for a result, 1 for no result or an invalid
 * request, 130 for Ctrl-C (the results so far are printed).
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
};

extern const struct br_tool_command br_tool_spread;
extern const struct br_tool_command br_tool_detect;
extern const struct br_tool_command br_tool_tune;
extern const struct br_tool_command br_tool_aggregate;
extern const struct br_tool_command br_tool_watch;
extern const struct br_tool_command br_tool_run;
extern const struct br_tool_command br_tool_replay;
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

/* ------------------------------------------------------------------ how it is shown */

/* Every experiment has these flags; the macro goes into its table. */
struct br_tool_output {
    bool json;
    bool csv;
    const char *html;
};

#define BR_TOOL_OUTPUT_FLAGS(type, member)                                                                  \
    {.name = "Output", .kind = BR_FLAG_HEADING},                                                            \
        {"json", BR_FLAG_SWITCH, offsetof(type, member.json), NULL, NULL, "Print everything as JSON."},     \
        {"csv", BR_FLAG_SWITCH, offsetof(type, member.csv), NULL, NULL, "Print tables and curves as CSV."}, \
    {                                                                                                       \
        "html", BR_FLAG_FILE, offsetof(type, member.html), "FILE", NULL,                                    \
            "Also write a page with charts. It needs no network."                                           \
    }

/* Before the run: the title and the configuration, unless a machine reads. */
void br_tool_begin(const struct br_report *report, const struct br_tool_output *output);
/* After it: the rest in the form asked for. Returns the exit code: 0, or 1 when it could not be written. */
int br_tool_end(const char *command, const struct br_report *report, const struct br_tool_output *output);

/* ------------------------------------------------------------------ long runs (progress.c) */

/*
 * From here on Ctrl-C asks to stop: br_tool_stopped() says so, and the command ends with what it has. A second
 * Ctrl-C ends the program at once. A signal handler may be told too: `on_stop` runs in signal context; NULL: none.
 */
void br_tool_catch_stop(void (*on_stop)(void));
bool br_tool_stopped(void);

/*
 * A bar on stderr, of work of which `share` (0 to 1) is done. Shows nothing in the first second, and nothing at
 * all when stderr is not a terminal. `what` is a few words; call it as often as you like.
 */
void br_tool_progress(const char *what, double share);
/* Wipes the bar. */
void br_tool_progress_end(void);

#endif
