/* bruit reload: makes an agent read its configuration again, and says whether that worked. */
#include "cli/command.h"

#include "agent/config/arguments.h"
#include "agent/config/options.h"
#include "agent/syntax/json.h"
#include "cli/clock.h"
#include "text/why.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>

/* How long an agent may take to read its files after SIGHUP, and the pause between two attempts to log in. */
#define SIGNAL_PATIENCE (10 * BRUIT_SECOND)
#define SIGNAL_PAUSE (50 * BRUIT_MILLISECOND)

struct options {
    int64_t pid;
};

static const struct br_flag flags[] = {
    {"pid", BR_FLAG_INT, offsetof(struct options, pid), "number", NULL,
     "Take the RPC address and token from the flags and files of the agent with this process ID, as the "
     "systemd unit does. This also works after all tokens were replaced. Needs Linux,"
     " and the agent's working directory."},
};

/* Reads the flags of a running agent. `options` borrows from `file` and `words`. */
static int read_flags_of(pid_t pid, struct br_json_file *file, struct br_values *words, struct br_options *options,
                         char why[BR_WHY_MAX])
{
    char path[BR_ARGUMENTS_PATH_MAX];
    br_arguments_path_of(pid, path);
    int error = br_read_raw_file(&file->text, path, why);
    const char *text = br_blob_string(&file->text);
    for (size_t at = 0; error == 0 && at < file->text.size; at += strlen(text + at) + 1)
        error = br_values_add(words, text + at) ? 0 : br_why(why, BRUIT_ENOMEM, "out of memory");
    size_t first = words->count > 1 && strcmp(words->items[1], "bruit") == 0 ? 3 : 2; /* "consul bruit agent" */
    if (error == 0 && (words->count < first || strcmp(words->items[first - 1], "agent") != 0))
        error = br_why(why, BRUIT_EINVAL, "process %ld is not \"bruit agent\"", (long)pid);
    if (error == 0 &&
        br_options_parse(options, (int)(words->count - first), (char **)words->items + first, why) != BR_FLAGS_OK)
        error = BRUIT_EINVAL;
    return error;
}

static int call_reload(struct br_cli *cli)
{
    struct br_reply reply;
    if (!br_cli_call(cli, "reload", &reply))
        return 1;
    br_json_array(&cli->json, "warnings");
    struct br_replies warnings = br_reply_list(reply, "Warnings");
    for (size_t i = 0; i < warnings.count; i++) {
        struct bruit_bytes text = br_reply_text(warnings.items[i], NULL);
        br_json_text(&cli->json, NULL, text);
        if (!cli->is_json)
            br_cli_warn(cli, "%.*s", BR_PRINT_BYTES(text));
    }
    br_json_close(&cli->json);
    br_cli_line(cli, "Configuration reloaded");
    br_json_bool(&cli->json, "reloaded", true);
    return 0;
}

static bool has_token_for_reload(const struct br_login *login, char why[BR_WHY_MAX])
{
    if (login->path == NULL || br_login_next_token(&login->tokens, NULL)->writes_all)
        return true;
    (void)snprintf(why, BR_WHY_MAX,
                   "the agent got SIGHUP, but only its log has the result: %.300s has no write token without scopes",
                   login->path);
    return false;
}

static bool is_login_refused(const struct br_cli *cli)
{
    struct br_session session;
    struct br_reply reply;
    int error = br_login_open(&cli->login, &session, cli->rpc_addr, BRUIT_NEVER);
    if (error == 0 && cli->login.token != NULL && cli->login.token[0] == 0)
        error = br_session_request(&session, "readiness", NULL, &reply);
    bool is_refused = br_login_is_refused(&session, error);
    br_session_close(&session);
    return is_refused;
}

/*
 * After a theft, the files have only tokens that the agent does not know yet. SIGHUP makes it read them, and the
 * reload that follows over RPC gives us the result.
 */
static int reload_with_tokens_of(struct br_cli *cli, pid_t pid, const struct br_options *agent)
{
    char why[BR_WHY_MAX];
    br_login_release(&cli->login);
    cli->login = (struct br_login){.token = agent->rpc_auth != NULL ? agent->rpc_auth : "",
                                   .path = agent->rpc_auth != NULL ? NULL : agent->token_file};
    cli->rpc_addr = agent->rpc_addr;
    if (br_login_prepare(&cli->login, why) != 0 || !has_token_for_reload(&cli->login, why)) {
        (void)kill(pid, SIGHUP); /* the agent applies what it can, and logs the rest */
        return br_cli_error(cli, "%s: %s", cli->failure, why);
    }
    if (is_login_refused(cli)) {
        if (kill(pid, SIGHUP) != 0)
            return br_cli_error(cli, "%s: the agent does not know the token of its files yet, and SIGHUP failed: %s",
                                cli->failure, strerror(errno));
        /* Without a token there is nothing to wait for: only a restart makes the agent stop asking. */
        bruit_time until = br_clock_now() + (br_options_guards_rpc(agent) ? SIGNAL_PATIENCE : 0);
        while (br_clock_now() < until && is_login_refused(cli))
            br_clock_sleep(SIGNAL_PAUSE);
    }
    return call_reload(cli);
}

static int reload_process(struct br_cli *cli, pid_t pid)
{
    struct br_json_file file = {.root = NULL};
    struct br_options agent = {.node = NULL};
    char why[BR_WHY_MAX];
    struct br_values words = {.items = NULL};
    int code;
    if (read_flags_of(pid, &file, &words, &agent, why) != 0) {
        code = br_cli_error(cli, "%s: %s", cli->failure, why);
    } else if (br_options_read(&agent, br_ignore_warning, NULL, why) != 0) {
        (void)kill(pid, SIGHUP); /* the agent logs the same mistake, and reopens its log file */
        code = br_cli_error(cli, "%s: %s", cli->failure, why);
    } else {
        code = reload_with_tokens_of(cli, pid, &agent);
        cli->rpc_addr = "";
        cli->login.token = cli->login.path = NULL;
    }
    br_options_release(&agent);
    free(words.items);
    br_json_file_release(&file);
    return code;
}

static int reload_agent(struct br_cli *cli)
{
    const struct options *options = cli->options;
    if (options->pid < 0 || options->pid > INT32_MAX)
        return br_cli_usage_error(cli, "-pid must be the ID of a process.");
    return options->pid == 0 ? call_reload(cli) : reload_process(cli, (pid_t)options->pid);
}

const struct br_command br_command_reload = {
    .name = "reload",
    .synopsis = "Makes an agent read its configuration again",
    .usage = "Usage: bruit reload [options]\n\n"
             "  Does what SIGHUP does, and waits for the result. Exits with 1 if the agent\n"
             "  refuses the configuration or a part of it, such as a key or a certificate.\n"
             "  Warns about changes that need a restart.\n",
    .example = "bruit reload",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(flags),
    .arity = {.max = 0, .too_many = "This command takes no arguments."},
    .failure = "Error reloading",
    .run = reload_agent,
};
