/* consul watch: prints a result once, or runs a program at each of its changes. */
#include "cli/consul/invocation.h"

#include "agent/dropin/watch_config.h"
#include "agent/dropin/watch_input.h"
#include "cli/print.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

/* While the agent restarts. */
#define WATCH_RETRY_SECONDS 1

/* Returns the flags as a definition of the agent's files, or NULL if a word is not UTF-8. */
static json_t *describe_watch(const struct br_invocation *call)
{
    const char *const texts[][2] = {{"type", call->type},       {"key", call->key},   {"prefix", call->prefix},
                                    {"service", call->service}, {"name", call->name}, {"state", call->state},
                                    {"filter", call->filter}};
    json_t *watch = json_pack("{ss}", "handler", "unused");
    int error = 0;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (texts[i][1][0] != 0)
            error |= json_object_set_new(watch, texts[i][0], json_string(texts[i][1]));
    if (call->passingonly)
        error |= json_object_set_new(watch, "passingonly", json_true());
    if (call->tag.count > 0)
        error |= json_object_set_new(watch, "tag", json_array());
    for (size_t i = 0; i < call->tag.count; i++)
        error |= json_array_append_new(json_object_get(watch, "tag"), json_string(call->tag.items[i]));
    if (error == 0)
        return watch;
    json_decref(watch);
    return NULL;
}

/*
 * Consul takes any $SHELL. But systemd sets that from User=, often to nologin, and fish or csh would misread a command
 * that was written for sh. So only a shell that understands sh's language takes its place.
 */
static const char *choose_shell(void)
{
    const char *shell = br_getenv_or("SHELL", ""), *slash = strrchr(shell, '/');
    return slash != NULL && br_word_is_one_of(slash + 1, "bash|ksh|zsh") && access(shell, X_OK) == 0 ? shell
                                                                                                     : "/bin/sh";
}

/* In the child. With -shell, the words are one command, as in Consul. */
static _Noreturn void exec_watch_handler(const struct br_invocation *call, const int ends[2])
{
    struct br_blob command = BR_BLOB_EMPTY;
    for (int i = 0; i < call->word_count; i++)
        br_blob_printf(&command, "%s%s", i == 0 ? "" : " ", call->words[i]);
    const char *shell = choose_shell();
    (void)signal(SIGPIPE, SIG_DFL);
    if (dup2(ends[0], STDIN_FILENO) >= 0 && close(ends[0]) == 0 && close(ends[1]) == 0 &&
        setenv("CONSUL_INDEX", call->index, 1) == 0) {
        if (call->shell)
            (void)execl(shell, shell, "-c", br_blob_string(&command), (char *)NULL);
        else
            (void)execvp(call->words[0], call->words);
    }
    perror(call->shell ? shell : call->words[0]);
    _exit(127);
}

/* Returns whether the handler has succeeded. It need not read its input. */
static bool run_watch_handler(const struct br_invocation *call, struct br_blob *input)
{
    int ends[2], status = 0;
    pid_t child = pipe(ends) != 0 ? -1 : fork();
    if (child < 0)
        return br_invocation_fail("Error executing handler: %s", strerror(errno)) == 0;
    if (child == 0)
        exec_watch_handler(call, ends);
    (void)close(ends[0]);
    for (ssize_t size; input->size > 0 && (size = write(ends[1], input->data, input->size)) > 0;)
        br_blob_consume(input, (size_t)size);
    (void)close(ends[1]);
    if (waitpid(child, &status, 0) == child && WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return true;
    return br_invocation_fail(WIFEXITED(status) ? "Error executing handler: exit status %d"
                                                : "Error executing handler: signal %d",
                              WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status)) == 0;
}

static void print_indented(const struct br_blob *input)
{
    json_t *value = json_loadb((const char *)input->data, input->size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    char *text = value == NULL ? NULL : json_dumps(value, JSON_INDENT(4) | JSON_ENCODE_ANY);
    if (text == NULL) /* jansson refuses the largest flags of a key */
        br_print_bytes(stdout, br_blob_bytes(input));
    else
        br_print("%s\n", text);
    free(text);
    json_decref(value);
}

/* As in Consul, the first failure of the handler ends the watch, and so does an agent that never answered. */
static int follow_watch(struct br_invocation *call, const json_t *watch)
{
    struct br_watch_memory memory = {.hash = 0};
    call->allows_404 = true;
    for (bool goes_on = true; goes_on;) {
        struct br_blob input = BR_BLOB_EMPTY;
        call->target.size = 0;
        br_blob_text(&call->target, br_schema_text(watch, "target"));
        br_invocation_param(call, "dc", call->datacenter);
        br_invocation_param(call, "stale", call->stale ? "true" : "");
        br_invocation_param(call, "index", call->index);
        if (!br_invocation_send(call, "GET", "Error querying Consul agent")) {
            goes_on = memory.hash != 0 && sleep(WATCH_RETRY_SECONDS) == 0;
            continue;
        }
        struct bruit_bytes body = call->http_status == 404 ? br_bytes(NULL, 0) : br_blob_bytes(&call->text);
        bool is_news = br_watch_take_answer(watch, &memory, body, &input);
        if (call->word_count == 0)
            print_indented(&input);
        else if (is_news)
            goes_on = !input.failed && run_watch_handler(call, &input);
        br_blob_release(&input);
        if (call->word_count == 0)
            return 0;
        if (call->index[0] == 0)
            return br_invocation_fail("Error querying Consul agent: the answer lacks X-Consul-Index");
    }
    return 1;
}

int br_invoke_watch(struct br_invocation *call)
{
    struct br_schema_reader reader = {.why = call->why};
    json_t *source = describe_watch(call), *watches = json_array();
    if (source == NULL)
        br_schema_fail(&reader, "write the flags in UTF-8");
    br_watches_add(watches, &reader, source);
    (void)signal(SIGPIPE, SIG_IGN);
    int code = reader.error != 0 ? br_invocation_fail("Invalid watch: %s", call->why)
                                 : follow_watch(call, json_array_get(watches, 0));
    json_decref(source);
    json_decref(watches);
    return code;
}
