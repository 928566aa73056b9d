/* Runs one command: its flags, its words, its help and its connection; see command.h. */
#include "cli/command.h"

#include "agent/config/arguments.h"
#include "agent/config/options.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* Returned instead of an exit code when the command can go on. */
#define CONTINUE (-1)

/* ------------------------------------------------------------------ flags and help */

static const struct br_flag shared_flags[] = {
    {"format", BR_FLAG_TEXT, offsetof(struct br_cli, format), "text|json", NULL, "The output format. Default: text."},
    {"rpc-addr", BR_FLAG_TEXT, offsetof(struct br_cli, rpc_addr), "127.0.0.1:7373", NULL,
     "The agent's RPC address. Default: $SERF_RPC_ADDR, $BRUIT_RPC_ADDR, or 127.0.0.1:7373."},
    {"rpc-auth", BR_FLAG_TEXT, offsetof(struct br_cli, login.token), "token", NULL,
     "The agent's RPC token. Default: $SERF_RPC_AUTH."},
    {"token-file", BR_FLAG_TEXT, offsetof(struct br_cli, login.path), "path", NULL,
     "A file with the token. Default: $" BR_TOKEN_FILE_VARIABLE ", or without any token " BR_LOCAL_TOKEN_FILE
     " for an agent on loopback."},
};

_Static_assert(BR_OPTIONS_MAX <= BR_COMMAND_FLAGS_MAX, "raise BR_COMMAND_FLAGS_MAX");

/* The options of a command lie directly behind its struct br_cli, so that one table of offsets can fill both. */
size_t br_command_flags(const struct br_command *command, struct br_flag out[BR_COMMAND_FLAGS_MAX])
{
    if (command == &br_command_agent)
        return br_options_flags(out, BR_COMMAND_FLAGS_MAX);
    size_t count = command->traits & BR_COMMAND_RPC ? 4 : command->traits & BR_COMMAND_FORMAT ? 1 : 0;
    BR_ASSERT(count + command->flag_count <= BR_COMMAND_FLAGS_MAX);
    size_t first = command->traits & BR_COMMAND_NO_FORMAT ? 1 : 0;
    BR_ASSERT(first <= count);
    count -= first;
    memcpy(out, shared_flags + first, count * sizeof out[0]);
    for (size_t i = 0; i < command->flag_count; i++) {
        BR_ASSERT(command->flags[i].offset < command->options_size);
        out[count] = command->flags[i];
        out[count++].offset += sizeof(struct br_cli);
    }
    qsort(out, count, sizeof out[0], br_compare_strings);
    return count;
}

void br_command_help(const struct br_command *command, struct br_blob *out)
{
    struct br_flag flags[BR_COMMAND_FLAGS_MAX];
    if (command == &br_command_agent) {
        br_options_help(out);
        return;
    }
    size_t count = br_command_flags(command, flags);
    br_blob_text(out, command->usage);
    if (command->example != NULL)
        br_blob_printf(out, "\nExample:\n\n    %s\n", command->example);
    br_blob_text(out, count > 0 ? "\nOptions:\n\n" : "");
    br_flags_help(flags, count, out);
    if (br_command_is_group(command)) {
        br_blob_text(out, "\n  Available commands are:\n\n");
        br_command_list(command, out);
        br_blob_printf(out, "\n  \"bruit %s <command> -help\" explains a command.\n", command->name);
    }
}

void br_command_print_help(const struct br_command *command, FILE *file)
{
    struct br_blob help = BR_BLOB_EMPTY;
    br_command_help(command, &help);
    br_spell(&help);
    br_blob_flush(&help, file);
}

/* ------------------------------------------------------------------ the command line */

/* Looks for -format=json in words that could not be parsed, so that the error has the format that was meant. */
static bool mentions_json(int argc, char **argv)
{
    for (int i = 0; i < argc && strcmp(argv[i], "--") != 0; i++)
        if (br_word_is_one_of(argv[i], "-format=json|--format=json") ||
            (i > 0 && strcmp(argv[i], "json") == 0 && br_word_is_one_of(argv[i - 1], "-format|--format")))
            return true;
    return false;
}

/* Parses the flags at the start of `cli->words` and removes them. Returns CONTINUE or the exit code. */
static int take_flags(struct br_cli *cli, const struct br_flags_syntax *syntax)
{
    char why[BR_WHY_MAX];
    int used;
    enum br_flags_result result = br_flags_parse(syntax, cli, cli->word_count, cli->words, &used, why);
    if (result == BR_FLAGS_HELP) {
        br_command_print_help(cli->command, stdout);
        return 0;
    }
    cli->is_json = strcmp(cli->format, "json") == 0;
    if (result != BR_FLAGS_OK) {
        cli->is_json |= mentions_json(cli->word_count, cli->words);
        if (cli->is_json)
            return br_cli_error(cli, "%s: %s", syntax->command, why);
        (void)fprintf(stderr, "%s: %s\n", syntax->command, why);
        return 1;
    }
    cli->words += used;
    cli->word_count -= used;
    return CONTINUE;
}

/* Parses the flags between and behind the words, up to "--", and closes the gaps. Returns CONTINUE or the exit code. */
static int take_late_flags(struct br_cli *cli, const struct br_flags_syntax *syntax)
{
    char **words = cli->words;
    int count = 0, code = CONTINUE;
    for (bool flags_ended = false; cli->word_count > 0 && code == CONTINUE;) {
        words[count++] = *cli->words++;
        cli->word_count--;
        char **start = cli->words;
        code = flags_ended ? CONTINUE : take_flags(cli, syntax);
        flags_ended |= cli->words > start && strcmp(cli->words[-1], "--") == 0;
    }
    cli->words = words;
    cli->word_count = count;
    return code;
}

/* Moves the agent's flags from the start of `cli->words` to `cli->agent_flags`. Returns false without memory. */
static bool take_agent_flags(struct br_cli *cli)
{
    char **words = cli->words = cli->own_words = br_arguments_hide_secrets(cli->word_count, cli->words), name[64];
    int kept = 0, at = 0;
    if (words == NULL)
        return false;
    while (at < cli->word_count && words[at][0] == '-' && words[at][strspn(words[at], "-")] != 0) {
        const char *word = words[at] + strspn(words[at], "-");
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
        const struct br_option *option = br_option_of_flag(name);
        bool has_value = option != NULL ? option->flag.kind != BR_FLAG_SWITCH : strcmp(name, "format") == 0;
        for (int end = at + 1 + (has_value && strchr(word, '=') == NULL); at < end && at < cli->word_count; at++)
            if (option == NULL || strcmp(name, "node") == 0)
                words[kept++] = words[at];
            else if (!br_values_add(&cli->agent_flags, words[at]))
                return false;
    }
    memmove(words + kept, words + at, (size_t)(cli->word_count - at) * sizeof *words);
    cli->word_count -= at - kept;
    return true;
}

/* Removes the first word and returns the subcommand that it names. Otherwise prints the error and returns NULL. */
static const struct br_subcommand *take_subcommand(struct br_cli *cli)
{
    const char *name = cli->command->name, *nearest = NULL;
    BR_ASSERT(cli->word_count > 0);
    cli->subcommand = *cli->words++;
    cli->word_count--;
    unsigned best = br_word_reach(cli->subcommand);
    for (const struct br_subcommand *known = cli->command->subcommands; known->name != NULL; known++) {
        if (strcmp(known->name, cli->subcommand) == 0)
            return known;
        if (br_word_is_nearer(cli->subcommand, known->name, &best))
            nearest = known->name;
    }
    /* Only one mistake counts, because "median" is no misspelling of "mean". */
    if (nearest != NULL && best == 1)
        (void)br_cli_error(cli, "There is no \"bruit %s %s\": did you mean \"%s\"?", name, cli->subcommand, nearest);
    else
        (void)br_cli_error(cli, "There is no \"bruit %s %s\": \"bruit %s -help\" lists what there is", name,
                           cli->subcommand, name);
    return NULL;
}

/* Checks the format and the number of words, and then calls the function of the command or subcommand. */
static int check_and_run(struct br_cli *cli, const struct br_subcommand *subcommand)
{
    struct br_arity arity = cli->command->arity;
    if (subcommand != NULL)
        arity = (struct br_arity){subcommand->words_min, subcommand->words_max, "Too few command line arguments.",
                                  "Too many command line arguments."};
    if (!(cli->command->traits & BR_COMMAND_CHECKS_FORMAT) && !br_word_is_one_of(cli->format, "text|json"))
        return br_cli_error(cli, "Invalid output format \"%s\": write text or json", cli->format);
    if (arity.too_few != NULL && cli->word_count < arity.min)
        return br_cli_usage_error(cli, arity.too_few);
    if (cli->word_count > arity.max && (arity.too_many != NULL || arity.min == 0))
        return br_cli_usage_error(
            cli, arity.too_many != NULL ? arity.too_many : "Too many command line arguments: it takes only flags.");
    char why[BR_WHY_MAX];
    if (cli->command->traits & BR_COMMAND_RPC && br_login_prepare(&cli->login, why) != 0)
        return br_cli_error(cli, "Error reading the token: %s", why);
    return subcommand != NULL ? subcommand->run(cli) : cli->command->run(cli);
}

/* Parses "FLAGS [SUBCOMMAND FLAGS] WORDS" and runs the command. Returns the exit code. */
static int parse_and_run(struct br_cli *cli, const struct br_flags_syntax *syntax)
{
    const struct br_subcommand *subcommand = NULL;
    if (cli->command->traits & BR_COMMAND_AGENT_FLAGS && !take_agent_flags(cli))
        return br_cli_error(cli, "out of memory");
    char **start = cli->words, why[BR_WHY_MAX];
    int code = take_flags(cli, syntax);
    bool flags_ended = cli->words > start && strcmp(cli->words[-1], "--") == 0;
    if (code == CONTINUE && cli->command->subcommands != NULL && cli->word_count > 0) {
        subcommand = take_subcommand(cli);
        code = subcommand == NULL ? 1 : flags_ended ? CONTINUE : take_flags(cli, syntax);
        flags_ended |= strcmp(cli->words[-1], "--") == 0;
    }
    bool has_late_flags = cli->command->traits & BR_COMMAND_LATE_FLAGS;
    if (code == CONTINUE && has_late_flags && !flags_ended)
        code = take_late_flags(cli, syntax);
    if (code != CONTINUE)
        return code;
    /* Serf silently ignores the flag in "leave now -rpc-addr=X", and stops the wrong agent. */
    bool may_look_like_flags = flags_ended || has_late_flags || cli->command->traits & BR_COMMAND_RUNS_WORDS;
    if (!may_look_like_flags && br_flags_find_late(syntax, cli->word_count, cli->words, why))
        return br_cli_usage_error(cli, why);
    return check_and_run(cli, subcommand);
}

/* Serf's statistics have their numbers as text. */
static long stats_number(struct br_reply stats, const char *key)
{
    char digits[10];
    struct bruit_bytes text = br_reply_text(br_reply_field(stats, "serf"), key);
    (void)snprintf(digits, sizeof digits, "%.*s", BR_PRINT_BYTES(text));
    return strtol(digits, NULL, 10);
}

/* Warns if a success reached no other member, or if failed members miss a key change. */
static void warn_of_absent_members(struct br_cli *cli)
{
    struct br_reply stats;
    cli->session.deadline = br_clock_now() + BRUIT_SECOND;
    if (cli->session.state != BR_SESSION_OPEN || br_session_request(&cli->session, "stats", NULL, &stats) != 0)
        return;
    long failed = stats_number(stats, "failed");
    if (stats_number(stats, "members") - stats_number(stats, "left") - failed == 1)
        br_cli_warn(cli, "this agent is alone: no other member took part. If that is wrong, run \"bruit doctor\".");
    else if (failed > 0 && cli->command == &br_command_keys)
        br_cli_warn(cli, "failed members (%ld) did not take part. After a key change they need the new keys to return.",
                    failed);
}

/*
 * A socket or pipe must not get the number of a closed stdin, stdout or stderr. The placeholder is open in the wrong
 * direction and is not inherited, so the descriptor still acts as a closed one.
 */
static bool reserve_standard_descriptors(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", (fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) | O_CLOEXEC) != fd)
            return false;
    return true;
}

int br_command_run(const struct br_command *command, int argc, char **argv)
{
    struct br_flag flags[BR_COMMAND_FLAGS_MAX];
    char name[64];
    BR_ASSERT(!br_command_is_group(command));
    if (command->run_unparsed != NULL)
        return command->run_unparsed(argc, argv);
    struct br_cli *cli = reserve_standard_descriptors() ? calloc(1, sizeof *cli + command->options_size) : NULL;
    if (cli == NULL) {
        perror("bruit");
        return 1;
    }
    *cli = (struct br_cli){
        .command = command,
        .format = "text",
        .rpc_addr = br_getenv_or("SERF_RPC_ADDR", br_getenv_or("BRUIT_RPC_ADDR", "127.0.0.1:7373")),
        .options = cli + 1,
        .words = argv,
        .word_count = argc,
        .deadline = BRUIT_NEVER,
        .failure = command->failure,
    };
    (void)snprintf(name, sizeof name, BR_SPELLED("bruit %s"), command->name);
    struct br_flags_syntax syntax = {flags, br_command_flags(command, flags), name, BR_FLAGS_GO};
    br_flags_defaults(flags, syntax.count, cli);
    br_json_object(&cli->json, NULL);
    int code = parse_and_run(cli, &syntax);
    if (!br_cli_print_result(cli) && code == 0)
        code = 1;
    if (command->traits & BR_COMMAND_MAY_MISS)
        code = code == BR_EXIT_MISSING ? 1 : code == 1 ? 2 : code;
    /* Only for a person: scripts get exactly the output and the requests of Serf. */
    if (code == 0 && command->traits & BR_COMMAND_CLUSTER && isatty(STDERR_FILENO))
        warn_of_absent_members(cli);
    br_session_close(&cli->session);
    br_login_release(&cli->login);
    br_blob_release(&cli->request);
    br_blob_release(&cli->json.out);
    br_flags_release(flags, syntax.count, cli);
    free(cli->agent_flags.items);
    free(cli->own_words);
    free(cli);
    return code;
}

/* ------------------------------------------------------------------ the agent */

bool br_cli_connect(struct br_cli *cli)
{
    BR_ASSERT(cli->command->traits & BR_COMMAND_RPC);
    if (cli->session.state != BR_SESSION_CLOSED)
        return true;
    int error = br_login_open(&cli->login, &cli->session, cli->rpc_addr, cli->deadline);
    if (error == 0)
        return true;
    cli->failure = "Error connecting to Serf agent";
    (void)br_cli_session_error(cli);
    /* Scripts get only Serf's sentence. A person at a terminal may not know it. */
    if (error != BRUIT_EREMOTE && isatty(STDERR_FILENO))
        br_spell_print(stderr,
                       "Is an agent running there? \"bruit agent\" starts one, and -rpc-addr or "
                       "SERF_RPC_ADDR says where another is. \"consul agent\" with tokens needs the key rpc_auth or "
                       "rpc_addr.\n");
    return false;
}

bool br_cli_call(struct br_cli *cli, const char *command, struct br_reply *reply)
{
    if (!br_cli_connect(cli))
        return false;
    br_cli_print_progress(cli);
    if (br_session_request(&cli->session, command, &cli->request, reply) == 0)
        return true;
    (void)br_cli_session_error(cli);
    return false;
}

bool br_cli_begin_stream(struct br_cli *cli)
{
    if (!br_cli_connect(cli))
        return false;
    br_exit_at_signal(SIGINT, 0);
    cli->session.watches_stdout = true;
    cli->json.layout = BR_JSON_COMPACT;
    return true;
}

/* A script may remove the old token just before it replaces the client's file. */
#define TOKEN_FILE_PATIENCE (3 * BRUIT_SECOND)
#define TOKEN_FILE_PAUSE (500 * BRUIT_MILLISECOND)

bool br_cli_resume_stream(struct br_cli *cli, const char *ended)
{
    struct br_session *session = &cli->session;
    struct br_sha256 old = session->login;
    bool has_file = memcmp(&old, &(struct br_sha256){{0}}, sizeof old) != 0;
    if (ferror(stdout) != 0)
        return false;
    if (!session->is_lost || (!has_file && cli->login.token == NULL))
        return !br_cli_error(cli, "%s", ended);
    for (bruit_time until = br_clock_now() + TOKEN_FILE_PATIENCE;; br_clock_sleep(TOKEN_FILE_PAUSE)) {
        br_session_close(session);
        int error = br_login_open(&cli->login, session, cli->rpc_addr, br_clock_now() + TOKEN_FILE_PATIENCE);
        session->deadline = cli->deadline;
        if (error == 0 && memcmp(&old, &session->login, sizeof old) != 0)
            return br_cli_begin_stream(cli);
        if (!br_login_is_refused(session, error) || br_login_is_early(session, error))
            return !br_cli_error(cli, "%s", ended);
        if (!has_file || br_clock_now() >= until)
            return !br_cli_error(cli, "The agent no longer takes this command's token: %s", session->why);
    }
}
