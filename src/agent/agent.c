/* The agent as a process: its command line, its resources and its loop; see agent.h. */
#include "agent/agent.h"

#include "agent/config/arguments.h"
#include "agent/dropin/feature.h"
#include "agent/dropin/settings.h"
#include "agent/features/list.h"
#include "agent/invitation/unpack.h"
#include "text/spelling.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#ifdef __GLIBC__
#include <malloc.h>
#endif

/* The limit of open files that the agent asks for: twice the maximum number of RPC clients. */
#define FILES_WANTED ((rlim_t)2 * BR_RPC_CLIENTS_MAX)

/* Opens /dev/null for a closed stdin, stdout or stderr. Otherwise sockets and pipes would get their numbers. */
static bool open_standard_descriptors(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", O_RDWR) != fd)
            return false;
    return true;
}

/*
 * Sizes libuv's thread pool, and raises the soft limit of open files as Go does. Handlers must inherit neither: Node.js
 * reads the same variable, and select() breaks above 1,024 files. So their shell undoes both first.
 */
static void set_process_limits(struct br_agent *agent)
{
    struct rlimit files;
    size_t size = 0;
    if (getenv("UV_THREADPOOL_SIZE") == NULL)
        size = (size_t)snprintf(agent->shell_prelude, sizeof agent->shell_prelude, "unset UV_THREADPOOL_SIZE; ");
    (void)setenv("UV_THREADPOOL_SIZE", "1", 0); /* only the sinks of metrics use the pool, for their names */
    if (getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur >= FILES_WANTED)
        return;
    unsigned inherited = (unsigned)files.rlim_cur;
    files.rlim_cur = files.rlim_max < FILES_WANTED ? files.rlim_max : FILES_WANTED;
    if (setrlimit(RLIMIT_NOFILE, &files) == 0)
        (void)snprintf(agent->shell_prelude + size, sizeof agent->shell_prelude - size, "ulimit -S -n %u; ", inherited);
}

/*
 * Keeps the process small: all threads share one arena, and memory that a burst needed goes back to the system.
 *
 * A busy link takes and frees a few buffers of 64 KiB for each record. The threshold must be above their sum, or each
 * record costs two calls of brk() and fresh pages. features/memory.c returns what is below it.
 */
static void tune_allocator(void)
{
#ifdef __GLIBC__
    (void)mallopt(M_ARENA_MAX, 1);
    (void)mallopt(M_TRIM_THRESHOLD, 256 * 1024);
    (void)mallopt(M_TOP_PAD, 16 * 1024);
    (void)mallopt(M_MMAP_THRESHOLD, 128 * 1024);
#endif
}

/* The options choose the form of the log before they are complete. */
static void print_first_note(void *context, const char *note)
{
    struct br_agent *agent = context;
    agent->log.is_json = agent->options.log_json;
    br_agent_print_note(agent, note);
}

/*
 * Reads flags and configuration files. Returns false, with the exit code set, if the agent is not to start. As in
 * Serf, syntax errors go to stderr and wrong values to stdout.
 */
static bool read_options(struct br_agent *agent)
{
    char why[BR_WHY_MAX] = "";
    enum br_flags_result result = agent->parse_options(&agent->options, agent->argc, agent->argv, why);
    bool is_consul = agent->options.dialect != NULL;
    if (result == BR_FLAGS_HELP) {
        struct br_blob help = BR_BLOB_EMPTY;
        (is_consul ? br_dropin_help : br_options_help)(&help);
        br_spell(&help);
        br_blob_flush(&help, stdout);
        return false;
    }
    if (result == BR_FLAGS_BAD_VALUE)
        br_log_note(&agent->log, "Error: %s", why);
    else if (result != BR_FLAGS_OK)
        (void)fprintf(stderr, "%s: %s\n", is_consul ? "consul agent" : BR_SPELLED("bruit agent"), why);
    else if ((!is_consul && br_invitation_take_join_token(&agent->options, why) != 0) ||
             br_options_check(&agent->options, print_first_note, agent, &agent->syslog, why) != 0)
        br_log_note(&agent->log, "%s", why);
    else
        return true;
    agent->exit_code = 1;
    return false;
}

static void count_handle(uv_handle_t *handle, void *count)
{
    (void)handle;
    ++*(size_t *)count;
}

/*
 * Runs the agent until it has stopped and all handles are closed. Returns false if a DNS lookup still runs. A lookup
 * cannot be cancelled, and takes half a minute when no name server answers.
 */
static bool run_agent(struct br_agent *agent)
{
    size_t handles;
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN); /* a file size limit counts as a full disk */
    set_process_limits(agent);
    agent->log.level = agent->options.level;
    agent->log.sink = agent->syslog.fd < 0 ? NULL : br_syslog_line;
    agent->log.sink_context = &agent->syslog;
    if (agent->options.dialect != NULL) /* rules of syslog select by the name of the program that we replace */
        agent->syslog.name = "consul";
    agent->exit_code = 1;
    agent->log.is_json = agent->options.log_json;
    if (agent->options.dialect != NULL && br_dropin_prepare_folder(agent) != 0) {
        br_log_note(&agent->log, "%s", agent->why);
        return true;
    }
    if (!br_log_open_files(&agent->log, agent->options.log_file, &agent->options.log_rotation) ||
        uv_loop_init(&agent->loop) != 0)
        return true;
    br_agent_start(agent, br_features);
    (void)uv_run(&agent->loop, UV_RUN_DEFAULT);
    BR_ASSERT(agent->state == BR_AGENT_STOPPED);
    do {
        handles = 0;
        uv_walk(&agent->loop, count_handle, &handles);
    } while (handles > 0 && uv_run(&agent->loop, UV_RUN_ONCE) != 0);
    return uv_loop_close(&agent->loop) == 0;
}

static int agent_main(int argc, char **argv, br_options_parse_fn *parse_options)
{
    struct br_agent agent = {.argc = argc, .parse_options = parse_options, .syslog.fd = -1};
    if (!open_standard_descriptors())
        return 1;
    tune_allocator();
    agent.argv = br_arguments_hide_secrets(argc, argv);
    if (agent.argv == NULL) {
        (void)fputs("out of memory\n", stderr);
        return 1;
    }
    br_log_init(&agent.log, STDOUT_FILENO, BRUIT_TRACE_INFO);
    bool is_resolving = read_options(&agent) && !run_agent(&agent);
    br_agent_fini(&agent);
    /* exit() would wait for the lookup, whose thread also still needs the loop. */
    if (is_resolving)
        _exit(agent.exit_code);
    free(agent.argv);
    return agent.exit_code;
}

int br_agent_main(int argc, char **argv)
{
    return agent_main(argc, argv, br_options_parse);
}

int br_agent_consul_main(int argc, char **argv)
{
    return agent_main(argc, argv, br_dropin_parse);
}
