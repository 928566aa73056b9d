/*
 * bruit wait: waits until the cluster has a given state, or until a timeout.
 *
 * It reads the agent's list of members, and reads it again when data arrives on one of two more connections: a
 * stream of member events, and the log. The log is needed because events are delayed for seconds to be combined, and
 * log lines are not (docs/spec/wire/serf-agent.md section 5). The data of both is ignored, so the wording of the
 * log does not matter. Changes without a log line, such as a member that begins to leave, are found by one check a
 * second.
 *
 * If the agent is not running yet or disappears, the command waits for it too, because scripts start agents and
 * continue at once.
 */
#include "cli/command.h"

#include "agent/common/text.h"
#include "agent/doctor/diagnosis.h"
#include "cli/member.h"
#include "cli/query.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

/* The time between two checks if no stream wakes us, and between two attempts to connect. */
#define CHECK_INTERVAL BRUIT_SECOND
#define CONNECT_INTERVAL (200 * BRUIT_MILLISECOND)

/* No stream tells of other members' services or of the sync, so -service and -synced ask more often. */
#define SERVICE_INTERVAL (200 * BRUIT_MILLISECOND)

/* Changes come in bursts. After this pause, one check covers the whole burst. */
#define BURST_TIME (30 * BRUIT_MILLISECOND)

/* For -converged, the list must stay the same for one probe interval of the LAN profile. */
#define STABLE_TIME BRUIT_SECOND

/* The agent's time to answer the last check, which is the only one with -timeout=0s. */
#define GRACE_TIME (500 * BRUIT_MILLISECOND)

/* The agent's time to close a stream. */
#define CLOSE_TIMEOUT_MS 200

/* The maximum number of members listed by name. */
#define NAMES_MAX 10

#define STREAM_COUNT 2
#define STILL_FETCHING "; the agent is still fetching the keys of its cluster"

struct options {
    bool converged, synced;
    const char *node, *status;
    struct br_values services;
    int64_t members, passing; /* -1: not given */
    bruit_time timeout;
};

static const struct br_flag flags[] = {
    {"converged", BR_FLAG_SWITCH, offsetof(struct options, converged), NULL, NULL,
     "Wait until every alive member answers a ping query, nobody else does, and the list of members stays the same "
     "for a second."},
    {"members", BR_FLAG_INT, offsetof(struct options, members), "count", "-1",
     "Wait until exactly this many members have the status."},
    {"node", BR_FLAG_TEXT, offsetof(struct options, node), "member", NULL, "Wait until this member has the status."},
    {"passing", BR_FLAG_INT, offsetof(struct options, passing), "count", "-1",
     "For -service: at least this many instances pass all their checks; with 0, none does. Default: 1."},
    {"service", BR_FLAG_LIST, offsetof(struct options, services), "name", NULL,
     "Wait until this service has passing instances, on any members; may be repeated."},
    {"status", BR_FLAG_TEXT, offsetof(struct options, status), "alive|leaving|left|failed|absent", "alive",
     "The status that -members and -node wait for; absent means not in the list. Default: alive."},
    {"synced", BR_FLAG_SWITCH, offsetof(struct options, synced), NULL, NULL,
     "Wait until the agent has the services and keys of its cluster, or knows that there is none."},
    {"timeout", BR_FLAG_DURATION, offsetof(struct options, timeout), "30s", "30s",
     "Give up after this time; 0s checks only once. Default: 30s."},
};

struct waiter {
    struct br_cli *cli;
    const struct options *options;
    bruit_time start, deadline;
    struct br_session streams[STREAM_COUNT];
    bool has_scopes; /* the token may open no stream, so only CHECK_INTERVAL wakes us */
    struct br_members members;
    struct br_blob seen; /* what the last check found, as clauses that each begin with "; " */
};

/* ------------------------------------------------------------------ connections */

static int open_session(const struct waiter *w, struct br_session *session)
{
    return br_login_open(&w->cli->login, session, w->cli->rpc_addr, w->deadline + GRACE_TIME);
}

/* Opens the main session and both streams. This precedes the first check, so that every later change wakes us. */
static int connect_all(struct waiter *w)
{
    static const char *const requests[STREAM_COUNT][3] = {
        {"stream", "Type", "member-join,member-leave,member-failed,member-update,member-reap"},
        {"monitor", "LogLevel", "INFO"},
    };
    BR_ASSERT(w->cli->session.state == BR_SESSION_CLOSED);
    int error = open_session(w, &w->cli->session);
    for (size_t i = 0; i < STREAM_COUNT && error == 0; i++) {
        error = open_session(w, &w->streams[i]);
        if (error == 0 && !w->has_scopes)
            error = br_session_call_text(&w->streams[i], requests[i][0], requests[i][1], requests[i][2]);
        if (br_login_lacks_scope(&w->streams[i], error)) {
            w->has_scopes = true;
            error = 0;
        }
        if (error != 0)
            return br_session_fail(&w->cli->session, error, w->streams[i].why);
    }
    return error;
}

/* Discards what a stream has received. Returns false if the agent has closed it. */
static bool drain_stream(const struct br_session *stream)
{
    char discarded[4096];
    ssize_t size;
    BR_ASSERT(stream->state == BR_SESSION_OPEN);
    do
        size = recv(stream->fd, discarded, sizeof discarded, MSG_DONTWAIT);
    while (size > 0 || (size < 0 && errno == EINTR));
    return size < 0 && errno == EAGAIN;
}

/* Reads each stream to its end first: closing with unread data resets the connection, which the agent would log. */
static void disconnect_all(struct waiter *w)
{
    br_session_close(&w->cli->session);
    for (struct br_session *stream = w->streams; stream < w->streams + STREAM_COUNT; stream++) {
        struct pollfd ready = {.fd = stream->fd, .events = POLLIN};
        if (stream->state == BR_SESSION_OPEN && shutdown(stream->fd, SHUT_WR) == 0)
            while (poll(&ready, 1, CLOSE_TIMEOUT_MS) == 1 && drain_stream(stream))
                continue;
        br_session_close(stream);
    }
}

/* Sleeps until a stream has data, or until the next check or attempt to connect is due. */
static void await_change(struct waiter *w)
{
    bool is_connected = w->cli->session.state != BR_SESSION_CLOSED;
    struct pollfd ready[] = {{.fd = is_connected ? w->streams[0].fd : -1, .events = POLLIN},
                             {.fd = is_connected ? w->streams[1].fd : -1, .events = POLLIN}};
    bruit_time interval = w->options->services.count > 0 || w->options->synced ? SERVICE_INTERVAL : CHECK_INTERVAL;
    bruit_time due = br_time_min(w->deadline, br_clock_now() + (is_connected ? interval : CONNECT_INTERVAL));
    if (poll(ready, STREAM_COUNT, br_clock_poll_timeout(due)) <= 0)
        return;
    br_clock_sleep(BURST_TIME);
    if (!drain_stream(&w->streams[0]) || !drain_stream(&w->streams[1]))
        disconnect_all(w);
}

/* ------------------------------------------------------------------ conditions */

/* Adds to `seen` the names of the members with this status, except those that have acknowledged a ping. */
static void write_names(struct waiter *w, const char *status)
{
    size_t count = 0;
    for (size_t i = 0; i < w->members.count; i++) {
        const struct br_member *member = &w->members.items[i];
        if (br_member_is(member, status) && !member->has_acked && count++ < NAMES_MAX)
            br_blob_printf(&w->seen, "%s%.*s", count == 1 ? "" : ", ", BR_PRINT_BYTES(member->name));
    }
    if (count > NAMES_MAX)
        br_blob_printf(&w->seen, " and %zu more", count - NAMES_MAX);
}

/* The condition of -members: exactly so many members have the status. */
static bool check_member_count(struct waiter *w)
{
    const char *status = w->options->status;
    size_t count = br_members_count(&w->members, status);
    BR_ASSERT(w->options->members >= 0);
    br_blob_printf(&w->seen, "; %zu %s %s", count, count == 1 ? "member is" : "members are", status);
    if (count == (size_t)w->options->members)
        return true;
    br_blob_printf(&w->seen, ", not %" PRId64 "%s", w->options->members, count == 0 ? "" : ": ");
    write_names(w, status);
    return false;
}

/* The condition of -node: this member has the status. */
static bool check_node_status(struct waiter *w)
{
    const struct br_member *member = br_members_find(&w->members, br_bytes_string(w->options->node), NULL);
    struct bruit_bytes status = member == NULL ? br_bytes_text("absent") : member->status;
    br_blob_printf(&w->seen, "; %s is %.*s", w->options->node, BR_PRINT_BYTES(status));
    if (br_bytes_equal(status, br_bytes_string(w->options->status)))
        return true;
    br_blob_printf(&w->seen, ", not %s", w->options->status);
    return false;
}

static void write_unsynced(struct waiter *w, struct br_reply readiness)
{
    struct bruit_bytes why = br_reply_text(readiness, "Why");
    br_blob_printf(&w->seen, "; the agent is not synced yet%s%.*s", why.size > 0 ? ": " : "", BR_PRINT_BYTES(why));
    br_spell(&w->seen);
}

/* The condition of -service. Names of services match in any case, as they do in DNS. */
static bool check_service(struct waiter *w, const char *name)
{
    uint64_t wanted = w->options->passing == -1 ? 1 : (uint64_t)w->options->passing, passing = 0, failing = 0;
    struct br_reply reply;
    /* An agent holds the list back until it is synced, and our deadline would pass without a reason. */
    int error = br_session_request(&w->cli->session, "readiness", NULL, &reply);
    if (error == 0 && !br_reply_bool(reply, "Synced")) {
        write_unsynced(w, reply);
        return false;
    }
    error = error != 0 ? error : br_session_request(&w->cli->session, "service-list", NULL, &reply);
    if (br_login_lacks_scope(&w->cli->session, error)) /* that does not heal with time */
        w->deadline = 0;
    if (error != 0) {
        br_blob_printf(&w->seen, "; the agent does not list its services: %s", w->cli->session.why);
        return false;
    }
    struct br_replies services = br_reply_list(reply, "Services");
    for (size_t i = 0; i < services.count; i++) {
        struct bruit_bytes listed = br_reply_text(services.items[i], "Name");
        if (listed.size != strlen(name) || strncasecmp((const char *)listed.data, name, listed.size) != 0)
            continue;
        passing += br_reply_uint(services.items[i], "Passing");
        failing += br_reply_uint(services.items[i], "Warning") + br_reply_uint(services.items[i], "Critical");
    }
    if (passing + failing == 0)
        br_blob_printf(&w->seen, "; no instance of '%s' is listed", name);
    else
        br_blob_printf(&w->seen, "; %s has %" PRIu64 " of %" PRIu64 " instances passing", name, passing,
                       passing + failing);
    if (wanted > 0 && passing >= wanted)
        return true;
    if (passing != wanted && passing + failing > 0)
        br_blob_printf(&w->seen, ", not %" PRIu64, wanted);
    bool may_lack_some = br_reply_bool(reply, "CutOff") || br_reply_text(reply, "Warning").size > 0;
    if (may_lack_some)
        br_blob_text(&w->seen, BR_SPELLED("; this agent may not see all instances: \"bruit doctor\" says why"));
    return passing == wanted && !may_lack_some;
}

/*
 * An agent that has given up on its seeds calls itself synced, also while it fetches from members that it met later.
 * So does one that has started without seeds, and has never finished a comparison.
 */
static bool check_first_fetch(struct waiter *w, bool has_caught_up)
{
    struct br_session *session = &w->cli->session;
    struct br_reply stat;
    if (w->has_scopes) { /* this token may not ask for `kv-stat`, so `Fetching` in `readiness` must do */
        br_blob_text(&w->seen, "; the agent is synced");
        return true;
    }
    if (br_session_request(session, "kv-stat", NULL, &stat) != 0) {
        br_blob_printf(&w->seen, "; the agent did not answer: %s", session->why);
        return false;
    }
    bool is_first = br_reply_is(stat, "seeds", "silent") || br_reply_type(stat, "synced_seconds_ago") == BR_MP_INVALID;
    bool is_fetching = is_first && !has_caught_up && br_store_is_fetching(stat);
    br_blob_text(&w->seen, is_fetching ? STILL_FETCHING : "; the agent is synced");
    return !is_fetching;
}

/* Adds the sentence in this field of `readiness` to `seen`. Returns false if there is none. */
static bool write_obstacle(struct waiter *w, struct br_reply readiness, const char *field)
{
    struct bruit_bytes sentence = br_reply_text(readiness, field);
    if (sentence.size > 0)
        br_blob_printf(&w->seen, "; %.*s", BR_PRINT_BYTES(sentence));
    return sentence.size > 0;
}

/* The condition of -synced. Serf ends the connection after a command that it does not know. */
static bool check_synced(struct waiter *w)
{
    struct br_session *session = &w->cli->session;
    struct br_reply reply;
    int error = br_session_request(session, "readiness", NULL, &reply);
    bool is_synced = error == 0 && br_reply_bool(reply, "Synced");
    if (error == 0 && (write_obstacle(w, reply, "ShutOut") || write_obstacle(w, reply, "NoRoom")))
        return false;
    if (is_synced && !br_reply_bool(reply, "Fetching"))
        return check_first_fetch(w, br_reply_bool(reply, "CaughtUp"));
    if (is_synced) {
        br_blob_text(&w->seen, STILL_FETCHING);
    } else if (error == BRUIT_EREMOTE) {
        br_blob_text(&w->seen, "; the agent cannot tell whether it is synced: ask an agent of bruit with -rpc-addr");
        w->deadline = 0;
    } else if (error != 0) {
        br_blob_printf(&w->seen, "; the agent did not answer: %s", session->why);
    } else {
        write_unsynced(w, reply);
    }
    return false;
}

/* Whether exactly the alive members acknowledge the ping. After the last of them, it listens until `stable_at`. */
static bool check_acks(struct waiter *w, struct br_session *ping, bruit_time stable_at)
{
    size_t alive = br_members_count(&w->members, "alive"), acked = 0;
    char unexpected[BRUIT_NAME_MAX + 1] = "";
    struct br_cli_answer answer;
    while (br_cli_query_next(ping, &answer)) {
        struct br_member *member = br_members_find(&w->members, answer.from, "alive");
        if (answer.is_ack && member != NULL) {
            acked += !member->has_acked;
            member->has_acked = true;
        } else if (answer.is_ack && unexpected[0] == 0) {
            (void)snprintf(unexpected, sizeof unexpected, "%.*s", BR_PRINT_BYTES(answer.from));
        }
        if (acked == alive)
            ping->deadline = br_time_min(ping->deadline, stable_at);
    }
    BR_ASSERT(acked <= alive);
    if (acked < alive) {
        br_blob_text(&w->seen, "; no answer from ");
        write_names(w, "alive");
        br_blob_printf(&w->seen, " (%zu of %zu alive members answered)", acked, alive);
    } else if (unexpected[0] != 0) {
        br_blob_printf(&w->seen, "; %s answers, and is not alive as this agent sees it", unexpected);
    }
    return acked == alive && unexpected[0] == 0;
}

/* Reads the member list again, and returns whether all names and statuses are as before. */
static bool check_list_unchanged(struct waiter *w)
{
    struct br_members before = w->members;
    w->members = (struct br_members){.count = 0};
    int error = br_members_fetch(&w->cli->session, &w->members);
    bool is_same = error == 0 && before.count == w->members.count;
    for (size_t i = 0; i < before.count && is_same; i++)
        is_same = br_bytes_equal(before.items[i].name, w->members.items[i].name) &&
                  br_bytes_equal(before.items[i].status, w->members.items[i].status);
    if (error != 0)
        br_blob_printf(&w->seen, "; the agent did not answer: %s", w->cli->session.why);
    else if (!is_same)
        br_blob_text(&w->seen, "; the list of members still changes");
    br_members_release(&before);
    return is_same;
}

/* The condition of -converged. The ping has its own session, because we stop listening before the query ends. */
static bool check_converged(struct waiter *w)
{
    struct br_cli_query query = {.name = BR_QUERY_PING, .wants_acks = true};
    struct br_session ping;
    bruit_time stable_at = br_clock_now() + STABLE_TIME;
    int error = open_session(w, &ping);
    error = error != 0 ? error : br_cli_query_send(&ping, &query);
    if (br_login_lacks_scope(&ping, error)) /* that does not heal with time */
        w->deadline = 0;
    bool is_sent = error == 0;
    bool all_acked = is_sent && check_acks(w, &ping, stable_at);
    br_session_close(&ping);
    if (is_sent)
        br_clock_sleep(br_time_since(br_clock_now(), stable_at));
    else
        br_blob_printf(&w->seen, "; no ping could be sent: %s", ping.why);
    if (!all_acked || !check_list_unchanged(w))
        return false;
    size_t alive = br_members_count(&w->members, "alive");
    br_blob_printf(&w->seen, "; %s%zu alive member%s, and nothing changed for a second", alive == 1 ? "" : "all ",
                   alive, alive == 1 ? " answers" : "s answer");
    return true;
}

/* Stops at the first condition that is not met: a ping is useful only when the right members are there. */
static bool check_conditions(struct waiter *w)
{
    bool is_met = (w->options->members == -1 || check_member_count(w)) &&
                  (w->options->node == NULL || check_node_status(w)) && (!w->options->synced || check_synced(w));
    for (size_t i = 0; i < w->options->services.count && is_met; i++)
        is_met = check_service(w, w->options->services.items[i]);
    return is_met && (!w->options->converged || check_converged(w));
}

/* ------------------------------------------------------------------ the command */

/* Writes what the last check saw. Returns the exit code. */
static int write_outcome(struct waiter *w, bool is_reached)
{
    static const char *const statuses[] = {"alive", "failed", "leaving", "left"};
    struct br_cli *cli = w->cli;
    if (!is_reached)
        br_blob_printf(&cli->text, "Not within %s: ", BR_DURATION_TEXT(w->options->timeout));
    const char *clauses = br_blob_string(&w->seen);
    br_blob_printf(&cli->text, "%s.", clauses[0] == 0 ? clauses : clauses + strlen("; "));
    br_json_bool(&cli->json, "reached", is_reached);
    br_json_text(&cli->json, is_reached ? "seen" : "error", br_blob_bytes(&cli->text));
    br_blob_text(&cli->text, "\n");
    br_json_printf(&cli->json, "seconds", "%.3f", br_clock_seconds(br_clock_now() - w->start));
    br_json_object(&cli->json, "members");
    for (size_t i = 0; i < sizeof statuses / sizeof statuses[0]; i++)
        br_json_uint(&cli->json, statuses[i], br_members_count(&w->members, statuses[i]));
    return is_reached ? 0 : 1;
}

/* Checks the conditions after each change, until they are met or the time is up. Returns the exit code. */
static int check_until_deadline(struct waiter *w)
{
    struct br_session *session = &w->cli->session;
    for (;;) {
        int error = session->state == BR_SESSION_CLOSED ? connect_all(w) : 0;
        /* A wrong token, address or protocol does not heal with time. */
        bool is_early = br_login_is_early(session, error);
        if ((error == BRUIT_EREMOTE && !is_early) || error == BRUIT_EINVAL || error == BRUIT_EFORMAT)
            return br_cli_session_error(w->cli);
        br_blob_release(&w->seen);
        if (error != 0 || br_members_fetch(session, &w->members) != 0) {
            br_blob_printf(&w->seen, "; %s%s", is_early ? "" : "no agent answers: ", session->why);
            disconnect_all(w);
        } else if (check_conditions(w)) {
            return write_outcome(w, true);
        }
        if (br_clock_now() >= w->deadline)
            return write_outcome(w, false);
        await_change(w);
    }
}

static int wait_for_cluster(struct br_cli *cli)
{
    const struct options *options = cli->options;
    bool lacks_name = options->services.count == 0 && options->passing != -1;
    for (size_t i = 0; i < options->services.count; i++)
        lacks_name |= options->services.items[i][0] == 0;
    if (lacks_name)
        return br_cli_error(cli, "The name of the service is missing: write -service=NAME");
    if (options->passing < -1)
        return br_cli_error(cli, "Invalid number of instances: write -passing=0 or more");
    if (options->members == -1 && options->node == NULL && options->services.count == 0 && !options->converged &&
        !options->synced)
        return br_cli_usage_error(
            cli, "What to wait for must be specified: -members, -node, -service, -synced or -converged.");
    if (options->members < -1)
        return br_cli_error(cli, "Invalid number of members: write -members=0 or more");
    if (!br_word_is_one_of(options->status, "alive|leaving|left|failed|absent"))
        return br_cli_error(cli, "Invalid status \"%s\": write alive, leaving, left, failed or absent",
                            options->status);
    if (strcmp(options->status, "absent") == 0 && options->members != -1)
        return br_cli_error(cli, "Nobody can count absent members: write -status=absent with -node");
    BR_ASSERT(options->timeout <= INT64_MAX); /* so the deadline cannot overflow */
    struct waiter w = {.cli = cli, .options = options, .start = br_clock_now()};
    w.deadline = w.start + options->timeout;
    int code = check_until_deadline(&w);
    disconnect_all(&w);
    br_members_release(&w.members);
    br_blob_release(&w.seen);
    return code;
}

const struct br_command br_command_wait = {
    .name = "wait",
    .synopsis = "Waits until the cluster is in the given state",
    .usage = "Usage: bruit wait [options]\n\n"
             "  Waits until a running agent sees the cluster as -members, -node, -service,\n"
             "  -synced or -converged describes it; if several are given, all must be true at\n"
             "  once. It also waits for an agent that does not answer yet. Exit code 0: it is\n"
             "  so; 1: the time is up, and a sentence says what was seen instead.\n",
    .example = "bruit wait -members=2 -synced -timeout=1m",
    .traits = BR_COMMAND_RPC,
    BR_COMMAND_FLAGS(flags),
    .arity = {.too_many = "Too many command line arguments: wait takes flags only."},
    .failure = "Error connecting to Serf agent",
    .run = wait_for_cluster,
};
