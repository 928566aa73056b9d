/*
 * A command of the program, and what all commands share (docs/internals/decisions/0015-commands-as-tables.md).
 *
 * br_command_run() parses the flags, counts the other words and calls the command's function. That function writes a
 * request, calls the agent, and writes its result as text and as JSON. br_command_run() prints the form that the user
 * chose and frees everything, so the function may return at any point. commands/event.c is a short example.
 *
 * Texts and exit codes are those of Serf (docs/spec/wire/serf-agent.md section 7), because scripts read them.
 */
#ifndef BR_CLI_COMMAND_H
#define BR_CLI_COMMAND_H

#include "base/check.h"
#include "cli/clock.h"
#include "cli/ending.h"
#include "cli/login.h"
#include "text/flags.h"
#include "text/json.h"
#include "text/pack.h"
#include "text/quote.h"
#include "text/spelling.h"
#include "text/table.h"

#include <inttypes.h>

/* One run of a command. */
struct br_cli {
    const struct br_command *command;
    const char *subcommand; /* its name, or NULL */

    /* The command line. The flags of the command itself are in `options`. */
    const char *format, *rpc_addr;
    struct br_login login;
    bool is_json;
    const void *options;
    char **words; /* the arguments behind the flags */
    int word_count;
    struct br_values agent_flags; /* with BR_COMMAND_AGENT_FLAGS: those flags and their values, as words */
    char **own_words;             /* then a copy of the command line, because `ps` must not show its secrets */

    struct br_session session;
    bruit_time deadline;    /* for connecting and for all replies; at first BRUIT_NEVER */
    struct br_blob request; /* the body of the next request */
    const char *failure;    /* the prefix for errors of the session; at first that of the command */

    /* The result. The outermost JSON object is open already. The table is printed below the text. */
    struct br_json json;
    struct br_blob text;
    struct br_columns table;
};

enum br_command_trait {
    BR_COMMAND_FORMAT = 1, /* has -format */
    BR_COMMAND_RPC = 2,    /* has -format, -rpc-addr, -rpc-auth and -token-file */
    /* Handles the user's data: a word like -v is a value, and errors go to stderr. Serf prints errors on stdout. */
    BR_COMMAND_DATA = 4,
    BR_COMMAND_CHECKS_FORMAT = 8,  /* refuses a wrong -format itself, when and how Serf does */
    BR_COMMAND_CLUSTER = 16,       /* its success suggests that other members took part */
    BR_COMMAND_LATE_FLAGS = 32,    /* flags may also follow its words */
    BR_COMMAND_NO_FORMAT = 64,     /* with BR_COMMAND_RPC: has no -format, since it prints no result of its own */
    BR_COMMAND_RUNS_WORDS = 128,   /* its words are the command line of another program, with that one's flags */
    BR_COMMAND_ADVISES = 256,      /* its result names commands and has no data of the user, so br_spell() sees it */
    BR_COMMAND_MAY_MISS = 512,     /* exits with 1 only if `run` returns BR_EXIT_MISSING; any other failure gives 2 */
    BR_COMMAND_AGENT_FLAGS = 1024, /* also takes the flags of `bruit agent`, which it gets unparsed */
};

/* What the user has asked for does not exist. A script may act on that, but not on "cannot say". */
#define BR_EXIT_MISSING (-2)

/*
 * The allowed number of words, with the message for each limit. A command that sets nothing takes no word. One that
 * needs words has no maximum unless it sets `too_many`.
 */
struct br_arity {
    int min, max;
    const char *too_few, *too_many;
};

/* For a command that counts its words itself, or uses any number of them. */
#define BR_ANY_WORDS {.max = INT32_MAX}

/* A first word that selects what a command does. The command's flags may stand before and behind it. */
struct br_subcommand {
    const char *name;
    int words_min, words_max;
    int (*run)(struct br_cli *cli);
};

struct br_command {
    const char *name;     /* two words for a command in a group: "kv get" */
    const char *synopsis; /* one line for the list of commands; NULL hides the command */
    const char *usage;    /* the help above the flags */
    const char *example;  /* one command line for the help, which tests/cli/examples.py runs; a group has none */
    unsigned traits;      /* enum br_command_trait */
    const struct br_flag *flags;
    size_t flag_count, options_size;
    struct br_arity arity;
    const char *completes;                   /* what the shell offers for the words; see commands/completion.c */
    const char *failure;                     /* the prefix for errors of the session */
    const struct br_subcommand *subcommands; /* ends with a NULL name */
    /* One of these returns the exit code; the second parses its words itself. A group has neither. */
    int (*run)(struct br_cli *cli);
    int (*run_unparsed)(int argc, char **argv);
};

/* The command's own flags, which fill a `struct options`. */
#define BR_COMMAND_FLAGS(table) \
    .flags = (table), .flag_count = sizeof(table) / sizeof(table)[0], .options_size = sizeof(struct options)

/* ------------------------------------------------------------------ running (command.c) */

/* Runs a command with the words behind its name. Returns the exit code. */
int br_command_run(const struct br_command *command, int argc, char **argv);

/* Copies all flags of the command, the shared ones too, sorted by name. Returns their number. */
#define BR_COMMAND_FLAGS_MAX 128
size_t br_command_flags(const struct br_command *command, struct br_flag out[BR_COMMAND_FLAGS_MAX]);

void br_command_help(const struct br_command *command, struct br_blob *out);
void br_command_print_help(const struct br_command *command, FILE *file);

/* Connects to the agent, unless that is done already. On failure it prints the error and returns false. */
bool br_cli_connect(struct br_cli *cli);

/*
 * Connects, sends `cli->request` as the body of `command`, and reads the body of the reply unless `reply` is NULL.
 * On failure it prints the error and returns false.
 */
bool br_cli_call(struct br_cli *cli, const char *command, struct br_reply *reply);

/* Connects for a command that prints results until Ctrl-C, or until nobody reads them. JSON has one a line. */
bool br_cli_begin_stream(struct br_cli *cli);

/*
 * Call this when such a stream has ended. If the token file now has another token that the agent takes, it connects
 * with that and returns true. Otherwise it prints why the token is refused, or else `ended`.
 */
bool br_cli_resume_stream(struct br_cli *cli, const char *ended);

/* ------------------------------------------------------------------ output (output.c) */

/* Appends a line to the text. */
void br_cli_line(struct br_cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Prints the text so far, so that the user sees progress. JSON is not printed yet. */
void br_cli_print_progress(struct br_cli *cli);

/* Prints the result and starts an empty one. Returns false if the reply was invalid or the output failed. */
bool br_cli_print_result(struct br_cli *cli);

/* Prints a line on stderr, without control characters. The result and the exit code stay as they are. */
void br_cli_warn(const struct br_cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* These print an error instead of the result, as a line or as {"error": ...}. They return 1, the exit code. */
int br_cli_error(struct br_cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));
int br_cli_session_error(struct br_cli *cli);
int br_cli_usage_error(struct br_cli *cli, const char *message);

/* ------------------------------------------------------------------ all commands (dispatch.c) */

/* The whole program: finds the command that `argv` names and runs it. Returns the exit code. */
int br_cli_main(int argc, char **argv);

/* Sorted by name. */
extern const struct br_command *const br_commands[];
extern const size_t br_command_count;

/* Whether "bruit WORD" begins a command line. */
bool br_command_exists(const char *word);
bool br_subcommand_exists(const char *group, const char *word);

/* A group such as "kv" only lists the commands whose names begin with its own. */
bool br_command_is_group(const struct br_command *command);

/* Returns "get" for "kv get" in the group "kv", or NULL for a command outside it. A NULL group is the top level. */
const char *br_command_name_in(const struct br_command *command, const struct br_command *group);

/* Appends name and synopsis of each command in the group. */
void br_command_list(const struct br_command *group, struct br_blob *out);

#define COMMAND(name) extern const struct br_command br_command_##name;
#include "cli/commands.def"
#undef COMMAND

#endif
