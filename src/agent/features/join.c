/* Joining: the options -join and -retry-join, the command `join`, and Serf's messages for all joins. */
#include "agent/features/list.h"

#include "codec/addr.h"

#include <stdlib.h>

#define TOO_LATE "Serf can't Join after Leave or Shutdown"

struct joins {
    struct br_calls calls;
    uint64_t last_call_id;
    uv_timer_t retry_timer;
    int64_t retry_failures;
};

/* A join that the driver is working on. */
struct attempt {
    struct br_agent *agent;
    struct br_join join;
};

struct join_args {
    struct br_mp_list names;
    bool replay;
};

static const struct br_mp_field join_fields[] = {
    BR_RPC_FIELD(join_args, names, "Existing", LIST, 0),
    BR_RPC_FIELD(join_args, replay, "Replay", FLAG, 1),
};

/* The detail that follows the error's name in the driver's message, or else that name. */
static const char *failure_detail(const struct bruit_uv_join_result *result)
{
    const char *name = bruit_strerror(result->error), *at = strstr(result->text, name);
    return at != NULL && strncmp(at + strlen(name), ": ", 2) == 0 ? at + strlen(name) + 2 : name;
}

/* Describes why one address failed, in Go's words, because people search for them. */
static void describe_failure(struct br_blob *out, const struct bruit_uv_join_result *result)
{
    char ip[BRUIT_ADDR_TEXT_MAX], addr[BRUIT_ADDR_TEXT_MAX];
    if (result->addr.size == 0) {
        br_blob_text(out, result->text);
        return;
    }
    struct bruit_addr unmapped = br_addr_unmapped(&result->addr);
    br_addr_format_ip(&unmapped, ip);
    br_addr_format(&unmapped, addr);
    br_blob_printf(out, "Failed to join %s: ", ip);
    switch (result->error) {
    case BRUIT_EREFUSED: br_blob_printf(out, "dial tcp %s: connect: connection refused", addr); break;
    case BRUIT_EUNREACHABLE: br_blob_printf(out, "dial tcp %s: connect: no route to host", addr); break;
    case BRUIT_ETIMEOUT: br_blob_printf(out, "dial tcp %s: i/o timeout", addr); break;
    case BRUIT_ERESET: br_blob_printf(out, "read tcp %s: read: connection reset by peer", addr); break;
    case BRUIT_EREMOTE: br_blob_printf(out, "remote error: %s", failure_detail(result)); break;
    default: br_blob_text(out, failure_detail(result)); break;
    }
}

/* Writes Serf's message for a join that reached nobody, with a line for each address. */
static const char *describe_failures(struct br_blob *out, const struct bruit_uv_joined *joined)
{
    BR_ASSERT(joined->contacted == 0);
    br_blob_printf(out, "%u error%s occurred:", joined->count, joined->count == 1 ? "" : "s");
    for (uint32_t i = 0; i < joined->count; i++) {
        br_blob_text(out, "\n\t* ");
        describe_failure(out, &joined->results[i]);
    }
    br_blob_text(out, "\n\n");
    return br_blob_string(out);
}

/* Logs the result of a join, and passes it to the caller of br_join_start(). */
static void on_attempt_done(struct bruit_uv *uv, void *context, const struct bruit_uv_joined *joined)
{
    struct attempt attempt = *(struct attempt *)context;
    struct br_agent *agent = attempt.agent;
    struct br_join_result result = {.id = attempt.join.id, .contacted = joined->contacted};
    struct br_blob message = BR_BLOB_EMPTY;
    free(context);
    if (agent->state == BR_AGENT_STOPPED)
        return;
    BR_ASSERT(uv == agent->uv);
    if (joined->contacted > 0) {
        BR_LOG(agent, INFO, "joined: %u nodes", joined->contacted);
    } else {
        result.error = agent->state >= BR_AGENT_LEAVING ? TOO_LATE : describe_failures(&message, joined);
        BR_LOG(agent, WARN, "error joining: %s", result.error);
    }
    attempt.join.done(agent, &result);
    br_blob_release(&message);
}

void br_join_start(struct br_agent *agent, const struct br_join *join)
{
    struct br_blob list = BR_BLOB_EMPTY;
    struct attempt *attempt = malloc(sizeof *attempt);
    int error = agent->state >= BR_AGENT_LEAVING ? BRUIT_ECLOSED : attempt == NULL ? BRUIT_ENOMEM : 0;
    BR_ASSERT(join->count > 0);
    for (size_t i = 0; i < join->count; i++)
        br_blob_printf(&list, "%s%s", i == 0 ? "" : " ", BR_ESCAPED(br_bytes_string(join->names[i])));
    BR_LOG(agent, INFO, "joining: [%s] replay: %s", br_blob_string(&list), join->replay ? "true" : "false");
    br_blob_release(&list);
    if (error == 0) {
        *attempt = (struct attempt){agent, *join};
        error = bruit_uv_join_names(agent->uv, join->names, join->count,
                                    join->replay ? 0 : BRUIT_JOIN_IGNORE_OLD, on_attempt_done, attempt);
    }
    if (error != 0) {
        const char *message = error == BRUIT_ECLOSED ? TOO_LATE : bruit_strerror(error);
        free(attempt);
        join->done(agent, &(struct br_join_result){.id = join->id, .error = message});
    }
}

/* ------------------------------------------------------------------ -retry-join */

static void on_retry_join_done(struct br_agent *agent, const struct br_join_result *result);

/* Makes one attempt with the addresses of -retry-join. */
static void on_retry_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    const struct br_values *names = &agent->options.retry_join;
    bool replay = agent->options.replay;
    if (agent->state != BR_AGENT_RUNNING)
        return;
    BR_LOG(agent, INFO, "Joining cluster...(replay: %s)", replay ? "true" : "false");
    br_join_start(agent, &(struct br_join){names->items, names->count, replay, .done = on_retry_join_done});
}

/* Schedules the next attempt after a failure. The agent stops when the first and -retry-max more have failed. */
static void on_retry_join_done(struct br_agent *agent, const struct br_join_result *result)
{
    struct joins *joins = br_feature_state(agent, &br_feature_join);
    char interval[32];
    if (agent->state != BR_AGENT_RUNNING)
        return;
    if (result->error == NULL) {
        BR_LOG(agent, INFO, "Join completed. Synced with %u initial agents", result->contacted);
    } else if (++joins->retry_failures > agent->options.retry_max && agent->options.retry_max > 0) {
        BR_LOG(agent, ERROR, "maximum retry join attempts made, exiting");
        br_agent_stop(agent, 1);
    } else {
        br_duration_format(agent->options.retry_interval, interval);
        BR_LOG(agent, WARN, "Join failed: %s, retrying in %s", result->error, interval);
        br_agent_start_timer(agent, &joins->retry_timer, on_retry_timer, agent->options.retry_interval);
    }
}

/* ------------------------------------------------------------------ -join */

/* Ends the start of the agent: releases the held log lines, and begins -retry-join. */
static void finish_startup(struct br_agent *agent)
{
    struct joins *joins = br_feature_state(agent, &br_feature_join);
    br_agent_set_state(agent, BR_AGENT_RUNNING);
    br_log_blank(&agent->log);
    br_log_note(&agent->log, "Log data will now stream in as it occurs:");
    br_log_blank(&agent->log);
    br_log_release(&agent->log);
    if (agent->options.retry_join.count > 0)
        br_agent_start_timer(agent, &joins->retry_timer, on_retry_timer, 0);
}

/* Continues the start after -join, or stops the agent if no address answered. */
static void on_startup_join_done(struct br_agent *agent, const struct br_join_result *result)
{
    if (agent->state != BR_AGENT_STARTING)
        return;
    if (result->error != NULL) {
        br_log_note(&agent->log, "%s", result->error);
        br_agent_stop(agent, 1);
        return;
    }
    br_log_detail(&agent->log, "Join completed. Synced with %u initial agents", result->contacted);
    finish_startup(agent);
}

/* Joins the addresses of -join, if there are any, as the last step of the start. */
static void join_at_startup(struct br_agent *agent)
{
    const struct br_values *names = &agent->options.join;
    bool replay = agent->options.replay;
    if (names->count == 0) {
        finish_startup(agent);
        return;
    }
    br_log_note(&agent->log, "Joining cluster...(replay: %s)", replay ? "true" : "false");
    br_join_start(agent, &(struct br_join){names->items, names->count, replay, .done = on_startup_join_done});
}

/* ------------------------------------------------------------------ the command */

static void write_join_body(struct br_blob *out, uint32_t contacted)
{
    br_pack_map(out, NULL, 1);
    br_pack_uint(out, "Num", contacted);
}

/* The body for a join that contacted nobody. Serf's clients wait for it even after an error. */
static void write_empty_join_body(struct br_blob *out)
{
    write_join_body(out, 0);
}

/* Answers the client that asked for a join, if it is still connected. */
static void on_client_join_done(struct br_agent *agent, const struct br_join_result *result)
{
    struct joins *joins = br_feature_state(agent, &br_feature_join);
    struct br_blob body = BR_BLOB_EMPTY;
    write_join_body(&body, result->contacted);
    br_call_finish(br_calls_find(&joins->calls, NULL, result->id), result->error, &body);
}

/* `join`: contacts addresses, and answers with the number of those that replied. */
static const char *execute_join(struct br_request *request)
{
    struct join_args *args = request->args;
    struct joins *joins = request->state;
    const char *names[BR_JOIN_NAMES_MAX];
    struct br_join join = {names, 0, args->replay, on_client_join_done, ++joins->last_call_id};
    struct br_writer w;
    if (args->names.count > BR_JOIN_NAMES_MAX)
        return "Too many addresses to join: give at most 1024";
    if (args->names.count == 0)
        return NULL;
    /* Each encoded name has a head of at least one byte, which leaves room for its final zero. */
    uint8_t *strings = malloc(args->names.items.size);
    if (strings == NULL)
        return bruit_strerror(BRUIT_ENOMEM);
    br_writer_init(&w, strings, args->names.items.size);
    for (struct bruit_bytes name; br_rpc_next_text(&args->names, &name); br_write_u8(&w, 0)) {
        names[join.count++] = (const char *)w.at;
        br_write_bytes(&w, name);
    }
    BR_ASSERT(!w.failed);
    br_call_open(request, &joins->calls, BR_CALL_BLOCKING, join.id);
    br_join_start(request->agent, &join);
    free(strings);
    return NULL;
}

static const struct br_rpc_command commands[] = {
    {"join", execute_join, BR_RPC_BODY(join_fields), .write_error_body = write_empty_join_body}, {0}};

const struct br_feature br_feature_join = {
    .state_size = sizeof(struct joins), .commands = commands, .start = join_at_startup};
