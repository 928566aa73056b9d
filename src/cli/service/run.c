/*
 * bruit service run: the *wrapper* of a command, which keeps its registration true.
 *
 *     from        to          when
 *     STARTING    SERVING     the port accepts; at once if the service has a check, which the agent then awaits
 *     STARTING    STOPPING    a stop signal: SIGTERM, SIGINT, or one of -stop-signal
 *     SERVING     DRAINING    the same: the instance is removed, and from then on -drain counts
 *     DRAINING    STOPPING    -drain is over, or a second signal comes: the command gets the signal
 *
 * The agent is told each step, and takes the end of the connection for the end of the command. Without an agent the
 * command runs all the same, and the wrapper dials until one answers. Its token keeps it from undoing what others
 * have done to the service meanwhile (agent/service/wrapper.c).
 */
#include "cli/service/child.h"
#include "agent/common/host.h"
#include "cli/service/definition.h"
#include "cli/service/loopback.h"
#include "cli/service/notes.h"
#include "cli/service/signals.h"
#include "cli/service/systemd.h"
#include "cli/service/terminal.h"

#include "agent/check/pid.h"
#include "cli/dial.h"
#include "driver/uv/sock.h"

#include <bruit/cipher.h>

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

/* How long the agent may take for an answer. The first stop signal waits meanwhile. */
#define AGENT_PATIENCE (2 * BRUIT_SECOND)

/* The same, once a stop has used up its time. */
#define LAST_PATIENCE (300 * BRUIT_MILLISECOND)

/* Bounds of the pause between two attempts to dial. A restarted agent waits 2 s for its wrappers. */
#define PAUSE_MIN (10 * BRUIT_MILLISECOND)
#define PAUSE_MAX (500 * BRUIT_MILLISECOND)

/* After this time the user hears why the service is not registered yet. */
#define START_PATIENCE (10 * BRUIT_SECOND)

/*
 * How much longer a drain lasts if no agent confirms that the instance is out. It is the default grace of a small
 * cluster, after which the others drop the instance themselves. With the default drain it fits into `docker stop`.
 */
#define REMOVAL_PATIENCE (4 * BRUIT_SECOND)

#define RESERVED_PAUSE_MS 50
#define TOKEN_PAUSE_MS 250 /* longer, because the seeds of a new host may be away for hours */

struct options {
    struct br_service_flags service;
    bruit_time drain;
    const char *file;
    bool skips_port;
    struct br_values stop_signals;
};

static const struct br_flag flags[] = {
    BR_SERVICE_FLAGS,
    {"drain", BR_FLAG_DURATION, offsetof(struct options, drain), "5s", "5s",
     "How long the command keeps serving after the instance was taken out."},
    {"file", BR_FLAG_TEXT, offsetof(struct options, file), "path", NULL,
     "Read the service from this definition file instead of from flags."},
    {"no-wait", BR_FLAG_SWITCH, offsetof(struct options, skips_port), NULL, NULL,
     "Do not wait until the port accepts: for UDP, or a port that is mapped."},
    {"stop-signal", BR_FLAG_LIST, offsetof(struct options, stop_signals), "name", NULL,
     "A further signal that drains first, such as QUIT if your supervisor sends that; may be repeated."},
};

enum phase { STARTING, SERVING, DRAINING, STOPPING };

struct wrapper {
    struct br_cli *cli;
    struct br_child child;
    struct br_loopback loopback;
    struct br_blob definitions;
    const char *id;
    char token[33]; /* the time of our start, so that a successor's sorts behind it, and 64 random bits */
    char port[300]; /* "host:port" to wait for, or "" */
    enum phase phase;
    bruit_time started_at, drained_at;
    bruit_time complain_at;        /* about a slow start, or BRUIT_NEVER */
    bruit_time lost_at, redial_at; /* of the agent; BRUIT_NEVER while we have it */
    bool holds_signal;             /* the command runs, and the first stop has not been passed on */
    bool was_accepted;             /* by this agent or an earlier one */
    bool is_settled;               /* so any other registration of our ID is a later one */
    bool agent_knows;              /* that the command serves, or is suspended */
    bool was_suspended;            /* at the last report */
    bool was_known;                /* an agent was told so, if only without an answer */
    bool may_be_listed; /* an agent has said so, or was away: the others may then name a predecessor with our ID */
    bool is_removed;    /* by us or by somebody else; we do not register again */
    char last_trouble[BR_WHY_MAX]; /* so that each is said once */
};

/* Short at first, so that a quick start or restart is followed closely. */
static bruit_time next_attempt(bruit_time since)
{
    bruit_time now = br_clock_now();
    return now + br_time_min(br_time_max(br_time_since(since, now) / 8, PAUSE_MIN), PAUSE_MAX);
}

/* ------------------------------------------------------------------ the agent */

/* The command gets the first signal by this time. The limit counts from the signal's arrival at the wrapper. */
static bruit_time stop_deadline(const struct wrapper *w)
{
    const struct options *options = w->cli->options;
    return br_time_add(br_child_stopped_at(),
                       options->drain > 0 ? br_time_add(REMOVAL_PATIENCE, options->drain) : AGENT_PATIENCE);
}

/* `how` is a clause about the service. A late start shortens the drain, or `docker stop` would kill the command. */
static void start_drain(struct wrapper *w, const char *how)
{
    const struct options *options = w->cli->options;
    bruit_time now = br_clock_now(), left = br_time_since(now, stop_deadline(w));
    bruit_time length = br_time_min(options->drain, left - left % BRUIT_MILLISECOND);
    char drain[32];
    br_duration_format(length, drain);
    if (br_child_stop_count() > 1)
        br_note("%s %s; the command has got the second signal", w->id, how);
    else
        br_note("%s %s; the command gets the signal in %s, or at the next one", w->id, how, drain);
    w->drained_at = br_time_add(now, length);
}

static void accept_removal(struct wrapper *w)
{
    if (w->phase >= DRAINING) /* the answer to service-unwrap says whose doing it was */
        return;
    br_note("%s was deregistered or replaced at the agent, whose log says why; the command keeps running", w->id);
    w->is_removed = true;
}

static void on_agent_record(void *context, struct br_reply record)
{
    struct wrapper *w = context;
    if (br_reply_is(record, "State", "registered")) {
        br_note("%s is registered", w->id);
        w->complain_at = BRUIT_NEVER;
        w->may_be_listed = true;
    } else if (br_reply_is(record, "State", "queued")) {
        w->may_be_listed = true;
    } else if (br_reply_is(record, "State", "settled")) {
        w->is_settled = true;
        br_loopback_set_address(&w->loopback, br_reply_text(record, "Address"));
    } else if (br_reply_is(record, "State", "removed")) {
        accept_removal(w);
    }
}

/* A silent agent must not delay the signal for the command, and hardly our own end, for which `docker stop` waits. */
static bruit_time answer_deadline(const struct wrapper *w)
{
    bruit_time now = br_clock_now(), limit = BRUIT_NEVER;
    if (w->holds_signal)
        limit = stop_deadline(w);
    else if (w->phase == STOPPING)
        limit = br_time_max(stop_deadline(w), now + LAST_PATIENCE);
    return br_time_min(now + AGENT_PATIENCE, limit);
}

static int call_agent(struct wrapper *w, const char *command)
{
    w->cli->session.deadline = answer_deadline(w);
    return br_session_request(&w->cli->session, command, &w->cli->request, NULL);
}

static bool is_refused_with(const struct wrapper *w, int error, enum br_rpc_error refusal)
{
    return br_session_refusal(&w->cli->session, error) == refusal;
}

/* False if the command does not run, or if this system cannot tell one process from another. */
static bool identify_command(const struct wrapper *w, struct br_pid *pid)
{
    if (w->child.pid == 0 || w->child.has_ended || br_pid_open(pid, w->child.pid, (char[BR_WHY_MAX]){0}) != 0)
        return false;
    (void)close(pid->fd);
    return true;
}

static int connect_to_agent(struct wrapper *w)
{
    struct br_cli *cli = w->cli;
    struct br_pid pid;
    int error = br_login_open(&cli->login, &cli->session, cli->rpc_addr, answer_deadline(w));
    if (error != 0)
        return error;
    br_socket_watch_closely(cli->session.fd); /* as the agent does, so that both give up together */
    cli->session.on_record = on_agent_record;
    cli->session.context = w;
    if (w->phase >= DRAINING)
        return 0;
    if (w->child.pid == 0 && br_child_early_stop() != 0) /* no registration is replaced for nothing */
        return BRUIT_ECLOSED;
    w->agent_knows = w->was_known && w->phase == SERVING && !w->child.is_suspended && br_child_runs(&w->child);
    br_pack_map(&cli->request, NULL, 6);
    br_pack_uint(&cli->request, "Age", w->child.pid == 0 ? 0 : br_time_since(w->started_at, br_clock_now()));
    br_pack_text(&cli->request, "Definitions", br_blob_bytes(&w->definitions));
    br_pack_string(&cli->request, "PidIdentity", identify_command(w, &pid) ? pid.identity : "");
    br_pack_bool(&cli->request, "Resume", w->agent_knows);
    br_pack_bool(&cli->request, "Return", w->is_settled);
    br_pack_string(&cli->request, "Token", w->token);
    error = call_agent(w, "service-wrap");
    w->was_accepted |= error == 0;
    return error;
}

static int remove_service(struct wrapper *w)
{
    br_pack_map(&w->cli->request, NULL, 2);
    br_pack_string(&w->cli->request, "ID", w->id);
    br_pack_string(&w->cli->request, "Token", w->token);
    int error = call_agent(w, "service-unwrap");
    bool is_replaced = is_refused_with(w, error, BR_RPC_SERVICE_DISMISSED);
    if (error != 0 && !is_replaced)
        return error;
    w->is_removed = true;
    if (w->phase == DRAINING && !is_replaced && !w->may_be_listed) /* its record would precede this answer */
        w->drained_at = br_clock_now();
    else if (w->phase == DRAINING && !is_replaced)
        start_drain(w, "is taken out");
    else if (w->phase == DRAINING)
        start_drain(w, w->was_accepted ? "was replaced at the agent, and stays"
                                       : "has another registration at the agent, which stays");
    return 0;
}

static void lose_agent(struct wrapper *w)
{
    struct br_session *session = &w->cli->session;
    const char *why = session->is_lost ? "the connection was lost" : session->why;
    if (!w->is_removed && w->phase < DRAINING && strcmp(why, w->last_trouble) != 0)
        br_note("cannot tell the agent at %s of %s (%s); trying again", w->cli->rpc_addr, w->id, why);
    (void)snprintf(w->last_trouble, sizeof w->last_trouble, "%s", why);
    br_session_close(session);
    w->may_be_listed = true;
    w->lost_at = br_time_min(w->lost_at, br_clock_now());
    w->redial_at = next_attempt(w->lost_at);
}

static int report_process(struct wrapper *w, bool runs, const char *output)
{
    struct br_pid pid;
    bool is_seen = runs && identify_command(w, &pid);
    br_pack_map(&w->cli->request, NULL, 4);
    br_pack_string(&w->cli->request, "Output", output);
    br_pack_uint(&w->cli->request, "Pid", is_seen ? (uint64_t)w->child.pid : 0);
    br_pack_string(&w->cli->request, "PidIdentity", is_seen ? pid.identity : "");
    br_pack_bool(&w->cli->request, "Runs", runs);
    return call_agent(w, "service-process");
}

/* Connects if that is due, and tells the agent what it does not know yet. */
static void update_agent(struct wrapper *w)
{
    bool is_connected = w->cli->session.state == BR_SESSION_OPEN;
    if (w->is_removed || (!is_connected && br_clock_now() < w->redial_at))
        return;
    int error = is_connected ? 0 : connect_to_agent(w);
    if (is_refused_with(w, error, BR_RPC_SERVICE_DISMISSED))
        accept_removal(w);
    if (error == 0 && w->phase >= DRAINING) {
        error = remove_service(w);
    } else if (error == 0 && w->phase == SERVING &&
               (!w->agent_knows || !is_connected || w->was_suspended != w->child.is_suspended) &&
               br_child_runs(&w->child)) {
        const char *output = w->loopback.is_found ? BR_DEFINITION_ON_LOOPBACK : "The command runs";
        w->was_known = true;
        w->was_suspended = w->child.is_suspended;
        error = report_process(w, !w->was_suspended, w->was_suspended ? BR_DEFINITION_SUSPENDED : output);
        w->agent_knows = error == 0;
    }
    if (error != 0) {
        lose_agent(w);
        return;
    }
    w->lost_at = w->redial_at = BRUIT_NEVER;
    w->last_trouble[0] = 0;
}

static bool has_unread_record(const struct br_session *session)
{
    return session->state == BR_SESSION_OPEN && session->input_used < session->input.size;
}

static void read_agent_record(struct wrapper *w)
{
    struct br_reply record;
    uint64_t seq;
    w->cli->session.deadline = w->is_removed ? br_clock_now() + AGENT_PATIENCE : answer_deadline(w);
    if (br_session_read_record(&w->cli->session, &seq, &record) == 0)
        on_agent_record(w, record);
    else
        lose_agent(w);
}

/* ------------------------------------------------------------------ the command */

static bool does_port_accept(const struct wrapper *w)
{
    char why[BR_WHY_MAX];
    int fd = br_dial(w->port, br_clock_now() + PAUSE_MAX, why);
    if (fd >= 0)
        (void)close(fd);
    return fd >= 0;
}

static void complain_of_slow_start(struct wrapper *w)
{
    w->complain_at = BRUIT_NEVER;
    if (w->phase == STARTING)
        br_note("%s is not registered yet, because %s does not accept. If the command listens elsewhere, "
                "give -address, a check, or -no-wait",
                w->id, w->port);
    else if (w->phase == SERVING && w->agent_knows && !w->is_removed && !w->was_suspended)
        br_note("%s is not registered yet. If a check fails or it is in maintenance, \"bruit check list\" "
                "says so; otherwise the agent's log has the cause, such as a full store",
                w->id);
}

static void take_instance_out(struct wrapper *w)
{
    char patience[32];
    w->phase = DRAINING;
    if (w->is_removed) {
        start_drain(w, "was deregistered or replaced before");
        return;
    }
    w->drained_at = stop_deadline(w);
    w->redial_at = 0;
    update_agent(w);
    if (w->is_removed || br_child_stop_count() > 1)
        return;
    br_duration_format(br_time_since(br_child_stopped_at(), w->drained_at), patience);
    br_note("the agent at %s has not confirmed yet that %s is out (%s); the drain begins when it does. "
            "In any case the command gets the signal within %s, or at the next one",
            w->cli->rpc_addr, w->id, w->last_trouble, patience);
}

static void follow_stop_signals(struct wrapper *w)
{
    const struct options *options = w->cli->options;
    if (br_child_stop_count() == 0 || w->phase == STOPPING)
        return;
    bool may_get_requests = w->phase == SERVING || (w->phase == STARTING && w->is_removed); /* for a replacement */
    if (may_get_requests && options->drain > 0)
        take_instance_out(w);
    if (w->phase == DRAINING && br_child_stop_count() == 1 && br_clock_now() < w->drained_at)
        return;
    bool needs_removal = may_get_requests || w->phase == DRAINING;
    w->phase = STOPPING;
    w->drained_at = BRUIT_NEVER;
    if (w->was_accepted) { /* the agent may have come back since our last attempt */
        w->redial_at = 0;
        update_agent(w);
    }
    if (needs_removal && !w->is_removed)
        br_note("no agent has confirmed that %s is out; the command gets the signal now", w->id);
    br_child_pass_first_stop(&w->child);
    w->holds_signal = false;
}

/* The agent must hear of it first, because the wrapper is suspended with its command. */
static void follow_ctrl_z(struct wrapper *w)
{
    if (!br_child_take_ctrl_z())
        return;
    w->child.is_suspended = true;
    update_agent(w);
    br_terminal_suspend(w->child.pid);
    w->child.is_suspended = false;
}

static void supervise(struct wrapper *w)
{
    const struct br_session *session = &w->cli->session;
    w->holds_signal = true;
    while (!w->child.has_ended) {
        follow_ctrl_z(w);
        if (w->phase == STARTING && (w->port[0] == 0 || does_port_accept(w)))
            w->phase = SERVING;
        follow_stop_signals(w);
        if (w->phase >= DRAINING || w->is_removed)
            w->loopback.look_at = BRUIT_NEVER;
        if (br_loopback_look(&w->loopback, w->id, w->started_at))
            w->agent_knows = false;
        update_agent(w);
        while (has_unread_record(session))
            read_agent_record(w);
        if (w->complain_at <= br_clock_now())
            complain_of_slow_start(w);
        bruit_time deadline = br_time_min(br_time_min(w->drained_at, w->complain_at), w->loopback.look_at);
        if (!w->is_removed) /* after that we need no agent */
            deadline = br_time_min(deadline, w->redial_at);
        if (w->phase == STARTING)
            deadline = br_time_min(deadline, next_attempt(w->started_at));
        if (br_child_wait(&w->child, session->state == BR_SESSION_OPEN ? session->fd : -1, deadline))
            read_agent_record(w);
    }
    w->holds_signal = false;
}

/* An agent that has just restarted would keep the service in until it gives us up, so this dials once more. */
static void report_end(struct wrapper *w)
{
    char how[BR_WHY_MAX];
    if (br_child_stop_count() > 0) /* a second signal may have ended the command before we saw the first */
        w->phase = STOPPING;
    else if (w->child.status == 0 && w->loopback.port != 0)
        br_note("the command has ended. A server must stay in the foreground, as nginx -g 'daemon off;' does");
    bool is_connected = w->cli->session.state == BR_SESSION_OPEN;
    if (w->is_removed || (!is_connected && (!w->was_accepted || connect_to_agent(w) != 0)))
        return;
    br_child_describe_end(&w->child, how);
    /* After a failure, the end of the connection makes the service critical. */
    (void)(w->phase == STOPPING ? remove_service(w) : report_process(w, false, how));
}

/* A restarted agent keeps the ID for 2 s. A command that started meanwhile would report to its predecessor's checks. */
static int claim_id(struct wrapper *w)
{
    for (bool has_told = false;;) {
        int error = connect_to_agent(w);
        bool is_early = br_login_is_early(&w->cli->session, error);
        if ((!is_early && !is_refused_with(w, error, BR_RPC_SERVICE_RESERVED)) || br_child_early_stop() != 0)
            return error;
        if (is_early && !has_told)
            br_note("the command waits until the agent has the tokens of its cluster");
        has_told |= is_early;
        br_session_close(&w->cli->session);
        (void)poll(NULL, 0, is_early ? TOKEN_PAUSE_MS : RESERVED_PAUSE_MS);
    }
}

/*
 * A mistake in the command ends the run before a registration is replaced, and one that the agent finds before the
 * command has started. An absent or stopping agent does not.
 */
static int run_command(struct wrapper *w, const sigset_t *stops)
{
    struct br_cli *cli = w->cli;
    char why[BR_WHY_MAX];
    br_child_catch_signals(stops);
    int code = br_child_find(cli->words[0], why);
    if (code != 0) {
        (void)br_cli_error(cli, "%s", why);
        return code;
    }
    int error = claim_id(w), stop_signal = br_child_early_stop();
    if (stop_signal != 0 && error == 0) {
        w->phase = STOPPING;
        (void)remove_service(w); /* or it stays, critical */
    }
    if (stop_signal != 0)
        return br_end_by_signal(stop_signal);
    if (error == BRUIT_EINVAL || (error == BRUIT_EREMOTE && !is_refused_with(w, error, BR_RPC_AGENT_STOPS)))
        return br_cli_session_error(cli);
    (void)unsetenv(BR_TOKEN_FILE_VARIABLE); /* the token is ours, and not the command's; the name is valid */
    br_unit_open_relay(cli->words);
    w->started_at = br_clock_now();
    code = br_child_start(&w->child, cli->words, why); /* the words are the end of argv */
    if (code != 0) {
        br_unit_unlink_relay();
        if (error == 0)
            (void)report_process(w, false, why); /* the service is critical in any case */
        (void)br_cli_error(cli, "%s", why);
        return code;
    }
    br_notes_open();
    br_unit_close_sockets();
    br_unit_start_relay(w->child.pid);
    if (error != 0)
        lose_agent(w);
    w->complain_at = w->started_at + START_PATIENCE;
    supervise(w);
    report_end(w);
    br_session_close(&cli->session);
    br_child_finish(&w->child);
    br_unit_close_relay();
    br_notes_close();
    return br_child_imitate_end(&w->child);
}

/* ------------------------------------------------------------------ the command line */

/* Only the service ends with the wrapper. A check of the node would stay, and fail all its services. */
static int refuse_foreign_checks(const json_t *set, const char *service_id, char *why)
{
    const char *id;
    json_t *check;
    json_object_foreach(json_object_get(set, "checks"), id, check) {
        if (strcmp(br_schema_text(check, "service_id"), service_id) != 0)
            return br_why(why, BRUIT_EINVAL,
                          "The check in %s would outlive the command: move it into the service, or register "
                          "it with \"bruit service register\"",
                          br_schema_text(json_object_get(set, "places"), id));
    }
    return 0;
}

static int read_service(struct wrapper *w, json_t **set, char *why)
{
    const struct options *options = w->cli->options;
    int error = options->file != NULL ? br_cli_read_service_file(set, options->file, why)
                                      : br_cli_read_service_flags(set, &options->service, why);
    if (error != 0)
        return error;
    json_t *services = json_object_get(*set, "services");
    if (json_object_size(services) != 1)
        return br_why(why, BRUIT_EINVAL, "A command has one service, but '%.300s' defines %zu", options->file,
                      json_object_size(services));
    const json_t *service = json_object_iter_value(json_object_iter(services));
    const char *host = br_schema_has(service, "address") ? br_schema_text(service, "address") : "localhost";
    uint16_t port = br_schema_number(service, "port");
    w->id = br_schema_text(service, "id");
    w->loopback.port = port;
    br_loopback_set_address(&w->loopback, br_bytes_string(br_schema_text(service, "address")));
    if (port != 0 && !options->skips_port && json_object_size(json_object_get(*set, "checks")) == 0)
        (void)snprintf(w->port, sizeof w->port, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
    br_cli_warn_of_definitions(w->cli, *set);
    error = refuse_foreign_checks(*set, w->id, why);
    if (error == 0)
        error = br_cli_identify_processes(*set, why);
    return error != 0 ? error : br_cli_print_definitions(&w->definitions, *set, why);
}

static int run_service(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct wrapper w = {.cli = cli, .drained_at = BRUIT_NEVER, .lost_at = BRUIT_NEVER, .redial_at = BRUIT_NEVER};
    char why[BR_WHY_MAX];
    json_t *set = NULL;
    BR_ASSERT(cli->word_count > 0);
    if (options->file == NULL ? options->service.name == NULL : br_cli_has_service_flags(&options->service))
        return br_cli_usage_error(cli, "Before the command, give either -file, or flags such as -name=web -port=8080.");
    sigset_t stops;
    if (br_signals_read_stops(&stops, &options->stop_signals, why) != 0)
        return br_cli_usage_error(cli, why);
    uint64_t random;
    if (bruit_entropy_os(NULL, (uint8_t *)&random, sizeof random) != 0)
        return br_cli_error(cli, "Error reading random data: the operating system gave none");
    /* The monotonic clock differs between hosts and boots. */
    (void)snprintf(w.token, sizeof w.token, "%016" PRIx64 "%016" PRIx64, br_wall_time(), random);
    int code = read_service(&w, &set, why) != 0 ? br_cli_error(cli, "%s", why) : run_command(&w, &stops);
    br_blob_release(&w.definitions);
    json_decref(set);
    return code;
}

const struct br_command br_command_service_run = {
    .name = "service run",
    .synopsis = "Runs a command as a service that ends with it",
    .usage = "Usage: bruit service run -name=web -port=8080 [options] -- command [args...]\n\n"
             "  Starts the command, and registers the service once no check fails or, without\n"
             "  checks, once its port accepts. The service is critical as soon as the command\n"
             "  ends. At SIGTERM or SIGINT it is removed, and the command gets the signal\n"
             "  after -drain. Other signals are passed on at once. Exits as the command did.\n"
             "  A token from a file is not passed to the command, and is read again when the\n"
             "  agent drops it.\n",
    .example = "bruit service run -name=files -port=8000 -- python3 -m http.server 8000",
    .traits = BR_COMMAND_RPC | BR_COMMAND_NO_FORMAT | BR_COMMAND_DATA | BR_COMMAND_RUNS_WORDS,
    BR_COMMAND_FLAGS(flags),
    .arity = {.min = 1, .too_few = "The command is missing: write it behind --."},
    .completes = "path",
    .failure = "Error registering",
    .run = run_service,
};
