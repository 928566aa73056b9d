/*
 * Joining: the options -join and -retry-join, the command `join`, and Serf's messages for all joins.
 *
 * Servers often share one list of seeds, which includes each of them. Serf counts a join that reached only the agent
 * itself as a success. Answers and exit codes here do the same, but the agent warns and goes on trying.
 *
 * Once the agent has company, the driver keeps the seeds of -retry-join (<bruit/seeds.h>).
 */
#include "agent/features/list.h"

#include "agent/dropin/feature.h"
#include "agent/dropin/settings.h"
#include "base/time.h"
#include "codec/addr.h"
#include "driver/uv/last_join.h"
#include "driver/uv/sock.h"

#include <stdio.h>
#include <stdlib.h>

#define TOO_LATE "Serf can't Join after Leave or Shutdown"

#define ONLY_ITSELF "reached only this agent itself"

/* The addresses of an option, which are tried until another member answers. */
struct retry {
    uv_timer_t timer; /* first, so that its callback finds the struct */
    const struct br_values *names;
    bruit_time waited;
    int64_t failures;        /* those that count for -retry-max */
    bool has_reached_itself; /* Serf would have stopped to try, so -retry-max no longer applies */
};

enum { JOIN_OPTION, RETRY_JOIN_OPTION, OPTION_COUNT };

struct joins {
    struct br_calls calls;
    uint64_t last_call_id;
    struct retry retries[OPTION_COUNT];

    /* For `stats`: the failed joins since another member last joined, and the latest of them. */
    uint64_t failure_count;
    bool is_retried;
    char targets[256], reason[256];
};

/* A join that the driver is working on. */
struct attempt {
    struct br_agent *agent;
    struct br_join join;
    char targets[256];
};

struct join_args {
    struct br_mp_list names;
    bool replay, is_probe;
};

static const struct br_mp_field join_fields[] = {
    BR_RPC_FIELD(join_args, names, "Existing", LIST, 0),
    BR_RPC_FIELD(join_args, is_probe, "Probe", FLAG, BR_MP_NO_PLACE),
    BR_RPC_FIELD(join_args, replay, "Replay", FLAG, 1),
};

/* The detail that follows the error's name in the driver's message, or else that name. */
static const char *failure_detail(const struct bruit_uv_join_result *result)
{
    const char *name = bruit_strerror(result->error), *at = strstr(result->text, name);
    if (at == NULL && result->error == BRUIT_EKEY && (at = strstr(result->text, "TLS has failed: ")) != NULL)
        return strchr(at, ':') + 2;
    return at != NULL && strncmp(at + strlen(name), ": ", 2) == 0 ? at + strlen(name) + 2 : name;
}

/* Describes why one address failed, in Go's words, because people search for them. */
static void describe_failure(struct br_blob *out, const struct bruit_uv_join_result *result)
{
    if (result->addr.size == 0) {
        br_blob_text(out, result->text);
        return;
    }
    const char *addr = BR_ADDR_TEXT(result->addr);
    br_blob_printf(out, "Failed to join %s: ", BR_IP_TEXT(result->addr));
    switch (result->error) {
    case BRUIT_EREFUSED: br_blob_printf(out, "dial tcp %s: connect: connection refused", addr); break;
    case BRUIT_EUNREACHABLE:
        if (strcmp(failure_detail(result), bruit_strerror(result->error)) == 0)
            br_blob_printf(out, "dial tcp %s: connect: no route to host", addr);
        else /* the engine has not dialled, and says why */
            br_blob_text(out, failure_detail(result));
        break;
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

/* Whether an unmapped address belongs to this host. */
static bool is_local_ip(const struct bruit_addr *addr)
{
    uv_interface_address_t *interfaces = NULL;
    struct bruit_addr local;
    int count = 0;
    bool is_local = addr->size == 4 && addr->ip[0] == 127;
    (void)uv_interface_addresses(&interfaces, &count); /* the list is empty after an error */
    for (int i = 0; i < count && !is_local; i++) {
        union br_sockaddr name;
        memcpy(&name, &interfaces[i].address, sizeof interfaces[i].address);
        is_local = br_sockaddr_read(&local, &name) && br_bytes_equal(br_addr_ip(&local), br_addr_ip(addr));
    }
    uv_free_interface_addresses(interfaces, count);
    return is_local;
}

/* Whether an address leads to this agent: the advertised one, the bound one, or a local one under a wildcard. */
static bool is_own_address(const struct br_agent *agent, struct bruit_addr addr)
{
    struct bruit_addr advertised = br_agent_self(agent).addr, bound = bruit_uv_bound(agent->uv);
    addr = br_addr_unmapped(&addr);
    advertised = br_addr_unmapped(&advertised);
    bound = br_addr_unmapped(&bound);
    if (br_addr_equal(&addr, &advertised) || br_addr_equal(&addr, &bound))
        return true;
    return addr.port == bound.port && memcmp(bound.ip, (uint8_t[16]){0}, bound.size) == 0 && is_local_ip(&addr);
}

/* Whether a join has reached another member. If we are still alone, even a foreign address has led back to us. */
static bool has_reached_another(const struct br_agent *agent, const struct bruit_uv_joined *joined)
{
    for (uint32_t i = 0; i < joined->count && bruit_member_alive_count(agent->engine) > 1; i++)
        if (joined->results[i].error == 0 && !is_own_address(agent, joined->results[i].addr))
            return true;
    return false;
}

/* Roles put all servers into retry_join, so the only server of a cluster lists just itself. */
static bool is_whole_cluster(const struct br_agent *agent, bool has_failures)
{
    const struct br_options *options = &agent->options;
    return !has_failures && options->is_server && br_setting_number(options->consul, "bootstrap_expect") == 1;
}

/*
 * Whether the seeds are this agent's own addresses, as on the first host after `bruit init`. A name or a command does
 * not count, because its answer may lack the others. Nor does `consul agent`, whose settings say if it expects company.
 */
static bool is_its_only_seed(const struct br_agent *agent)
{
    const struct br_values *lists[] = {&agent->options.join, &agent->options.retry_join};
    struct bruit_addr addr;
    for (size_t i = 0; i < OPTION_COUNT; i++)
        for (size_t j = 0; j < lists[i]->count; j++)
            if (br_addr_parse(&addr, lists[i]->items[j], bruit_uv_bound(agent->uv).port) != 0 ||
                !is_own_address(agent, addr))
                return false;
    return agent->options.consul == NULL;
}

/* Remembers a join that reached no other member, for `stats`. Returns the reason, with the first failed address. */
static const char *remember_failure(const struct attempt *attempt, const struct bruit_uv_joined *joined)
{
    struct joins *joins = br_feature_state(attempt->agent, &br_feature_join);
    struct br_blob first = BR_BLOB_EMPTY;
    if (attempt->join.is_probe)
        return "reached no other member";
    for (uint32_t i = 0; i < joined->count && first.size == 0; i++)
        if (joined->results[i].error != 0)
            describe_failure(&first, &joined->results[i]);
    const char *prefix = joined->contacted == 0 ? "" : first.size == 0 ? ONLY_ITSELF : ONLY_ITSELF "; ";
    (void)snprintf(joins->reason, sizeof joins->reason, "%s%s", prefix, br_blob_string(&first));
    br_blob_release(&first);
    memcpy(joins->targets, attempt->targets, sizeof joins->targets);
    joins->is_retried = attempt->join.is_retried;
    bool has_failures = joined->contacted < joined->count;
    bool is_first_host = joins->is_retried && !has_failures && is_its_only_seed(attempt->agent);
    joins->failure_count += !is_first_host && !is_whole_cluster(attempt->agent, has_failures);
    return joins->reason;
}

/* Forgets the failed joins once there is another member, whichever side made the contact. */
static void forget_failures(struct br_agent *agent, const struct bruit_event *event)
{
    struct joins *joins = br_feature_state(agent, &br_feature_join);
    if (event->type == BRUIT_EVENT_STATUS && bruit_member_alive_count(agent->engine) > 1)
        joins->failure_count = 0;
}

static void on_join_event(struct br_agent *agent, const struct bruit_event *event)
{
    forget_failures(agent, event);
    if (event->type != BRUIT_EVENT_ADDRESS_LOST)
        return;
    br_log_note(&agent->log, "This host no longer has the advertised address: start the agent with the new one, or "
                             "without -bind and -advertise, and it follows such changes");
    br_agent_give_up(agent);
}

void br_join_write_stats(const struct br_agent *agent, struct br_blob *out)
{
    const struct joins *joins = br_feature_state(agent, &br_feature_join);
    if (joins->failure_count == 0 || bruit_member_alive_count(agent->engine) > 1)
        return;
    br_pack_map(out, "join", 4);
    br_rpc_write_decimal(out, "attempts", joins->failure_count);
    br_pack_string(out, "last_error", joins->reason);
    br_pack_string(out, "state", joins->is_retried ? "retrying" : "failed");
    br_pack_string(out, "targets", joins->targets);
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
    result.has_joined = has_reached_another(agent, joined);
    result.has_failures = joined->contacted < joined->count;
    result.reason = result.has_joined ? NULL : remember_failure(&attempt, joined);
    if (joined->contacted > 0) {
        BR_LOG(agent, INFO, "joined: %u nodes", joined->contacted);
        if (!result.has_joined)
            br_log(&agent->log, result.has_failures ? BRUIT_TRACE_WARN : BRUIT_TRACE_INFO, "agent", "The join %s",
                   result.reason);
    } else {
        result.error = agent->state >= BR_AGENT_LEAVING ? TOO_LATE : describe_failures(&message, joined);
        BR_LOG(agent, WARN, "error joining: %s", result.error);
    }
    attempt.join.done(agent, &result);
    br_blob_release(&message);
}

static uint32_t driver_flags(const struct br_join *join)
{
    return (join->replay ? 0 : BRUIT_JOIN_IGNORE_OLD) | (join->is_trusted ? BRUIT_UV_TRUSTED : 0) |
           (join->expects_names ? BRUIT_JOIN_EXPECT_NAMES : 0);
}

void br_join_start(struct br_agent *agent, const struct br_join *join)
{
    struct br_blob list = BR_BLOB_EMPTY;
    struct attempt *attempt = malloc(sizeof *attempt);
    int error = agent->state >= BR_AGENT_LEAVING ? BRUIT_ECLOSED : attempt == NULL ? BRUIT_ENOMEM : 0;
    BR_ASSERT(join->count > 0);
    for (size_t i = 0; i < join->count; i++)
        br_blob_printf(&list, "%s%s", i == 0 ? "" : " ", BR_ESCAPED(br_uv_seed_shown(join->names[i])));
    BR_LOG(agent, INFO, "joining: [%s] replay: %s", br_blob_string(&list), join->replay ? "true" : "false");
    if (error == 0) {
        *attempt = (struct attempt){.agent = agent, .join = *join};
        (void)snprintf(attempt->targets, sizeof attempt->targets, "%s", br_blob_string(&list));
        error = bruit_uv_join_names(agent->uv, join->names, join->count, driver_flags(join), on_attempt_done, attempt);
    }
    br_blob_release(&list);
    if (error != 0) {
        const char *message = error == BRUIT_ECLOSED ? TOO_LATE : br_agent_strerror(error);
        free(attempt);
        join->done(agent,
                   &(struct br_join_result){.id = join->id, .error = message, .has_failures = true, .reason = message});
    }
}

/* ------------------------------------------------------------------ -retry-join */

static void on_retry_join_done(struct br_agent *agent, const struct br_join_result *result);

bruit_time br_join_retry_delay(const struct br_agent *agent, bruit_time *waited)
{
    bruit_time interval = agent->options.retry_interval, delay = interval;
    if (*waited < interval)
        delay = br_time_min(*waited == 0 ? BRUIT_SECOND : *waited, interval - *waited);
    *waited = br_time_add(*waited, delay);
    return delay;
}

static struct br_join join_of_option(const struct br_agent *agent, const struct br_values *names)
{
    return (struct br_join){names->items, names->count, agent->options.replay, .is_retried = true, .is_trusted = true};
}

/* Makes one attempt with the addresses of an option. */
static void on_retry_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    struct joins *joins = br_feature_state(agent, &br_feature_join);
    struct retry *retry = (struct retry *)timer;
    struct br_join join = join_of_option(agent, retry->names);
    join.done = on_retry_join_done;
    join.id = (uint64_t)(retry - joins->retries);
    if (agent->state != BR_AGENT_RUNNING)
        return;
    BR_LOG(agent, INFO, "Joining cluster...(replay: %s)", join.replay ? "true" : "false");
    br_join_start(agent, &join);
}

/* Schedules the next attempt, or stops the agent after -retry-max intervals in which no address answered. */
static void retry_later(struct br_agent *agent, struct retry *retry, const struct br_join_result *result)
{
    retry->has_reached_itself |= result->error == NULL;
    retry->failures += retry->waited == 0 || retry->waited >= agent->options.retry_interval;
    if (!retry->has_reached_itself && agent->options.retry_max > 0 && retry->failures > agent->options.retry_max) {
        BR_LOG(agent, ERROR, "maximum retry join attempts made, exiting");
        br_agent_give_up(agent);
        return;
    }
    bruit_time delay = br_join_retry_delay(agent, &retry->waited);
    if (result->error != NULL)
        BR_LOG(agent, WARN, "Join failed: %s, retrying in %s", result->error, BR_DURATION_TEXT(delay));
    else
        BR_LOG(agent, INFO, "No other member has answered yet, retrying in %s", BR_DURATION_TEXT(delay));
    br_agent_start_timer(agent, &retry->timer, on_retry_timer, delay);
}

/*
 * Whether a list of addresses needs no further attempt. A list that names only this agent is tried as long as the
 * agent is alone, because a host name may get more addresses. Other newcomers do not end the attempts while a seed
 * holds the sync back.
 */
static bool is_join_complete(const struct br_agent *agent, const struct br_join_result *result)
{
    if (bruit_kv_is_held_back(agent->engine, NULL, 0))
        return false;
    return result->has_joined || is_whole_cluster(agent, result->has_failures) ||
           (!result->has_failures && bruit_member_alive_count(agent->engine) > 1);
}

/* Hands the seeds of -retry-join to the driver, if the agent has company. Then it needs no further attempt. */
static bool keep_seeds(struct br_agent *agent, const struct retry *retry)
{
    struct br_join join = join_of_option(agent, retry->names);
    return retry->names == &agent->options.retry_join && !agent->options.retry_join_once &&
           bruit_member_alive_count(agent->engine) > 1 &&
           bruit_uv_keep_seeds(agent->uv, join.names, join.count, driver_flags(&join)) == 0;
}

/* Ends or continues the attempts. A sole seed also logs Serf's line, once, because start scripts wait for it. */
static void on_retry_join_done(struct br_agent *agent, const struct br_join_result *result)
{
    struct joins *joins = br_feature_state(agent, &br_feature_join);
    BR_ASSERT(result->id < OPTION_COUNT);
    struct retry *retry = &joins->retries[result->id];
    if (agent->state != BR_AGENT_RUNNING)
        return;
    if (result->has_joined || (!result->has_failures && !retry->has_reached_itself))
        BR_LOG(agent, INFO, "Join completed. Synced with %u initial agents", result->contacted);
    br_systemd_ready(agent, result->reason);
    if (!result->has_joined && !result->has_failures)
        br_readiness_drop_lead(agent, result->id == JOIN_OPTION ? BR_LEAD_JOIN : BR_LEAD_RETRY_JOIN);
    if (!keep_seeds(agent, retry) && !is_join_complete(agent, result))
        retry_later(agent, retry, result);
}

/* ------------------------------------------------------------------ -join */

/* Ends the start of the agent: releases the held log lines, and begins -retry-join. */
static void finish_startup(struct br_agent *agent)
{
    struct joins *joins = br_feature_state(agent, &br_feature_join);
    br_agent_set_state(agent, BR_AGENT_RUNNING);
    br_dropin_note_start(agent);
    br_log_blank(&agent->log);
    br_log_step(&agent->log, "Log data will now stream in as it occurs:");
    br_log_blank(&agent->log);
    br_log_release(&agent->log);
    joins->retries[JOIN_OPTION].names = &agent->options.join;
    joins->retries[RETRY_JOIN_OPTION].names = &agent->options.retry_join;
    if (agent->options.retry_join.count > 0)
        br_agent_start_timer(agent, &joins->retries[RETRY_JOIN_OPTION].timer, on_retry_timer, 0);
    else
        br_systemd_ready(agent, NULL);
}

/* Continues the start after -join, or stops the agent if no address answered. */
static void on_startup_join_done(struct br_agent *agent, const struct br_join_result *result)
{
    struct joins *joins = br_feature_state(agent, &br_feature_join);
    if (agent->state != BR_AGENT_STARTING)
        return;
    if (result->error != NULL) {
        br_log_note(&agent->log, "%s", result->error);
        br_agent_give_up(agent);
        return;
    }
    br_log_detail(&agent->log, "Join completed. Synced with %u initial agents", result->contacted);
    finish_startup(agent);
    if (!result->has_joined && !result->has_failures)
        br_readiness_drop_lead(agent, BR_LEAD_JOIN);
    if (!is_join_complete(agent, result))
        retry_later(agent, &joins->retries[JOIN_OPTION], result);
}

/* Joins the addresses of -join, if there are any, as the last step of the start. */
static void join_at_startup(struct br_agent *agent)
{
    struct br_join join = join_of_option(agent, &agent->options.join);
    const struct br_values *retried = &agent->options.retry_join;
    br_uv_last_join_add(agent->uv, join.names, join.count, driver_flags(&join));
    br_uv_last_join_add(agent->uv, retried->items, retried->count, driver_flags(&join));
    if (join.count == 0) {
        finish_startup(agent);
        return;
    }
    br_log_step(&agent->log, "Joining cluster...(replay: %s)", join.replay ? "true" : "false");
    join.done = on_startup_join_done;
    br_join_start(agent, &join);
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
    struct br_join join = {
        names, 0, args->replay, on_client_join_done, .id = ++joins->last_call_id, .is_probe = args->is_probe};
    struct br_writer w;
    if (args->names.count > BR_JOIN_NAMES_MAX)
        return "Too many addresses to join: give at most 1024";
    if (args->names.count == 0) {
        BR_LOG(request->agent, INFO, "joining: [] replay: %s", args->replay ? "true" : "false");
        return NULL;
    }
    /* Each encoded name has a head of at least one byte, which leaves room for its final zero. */
    uint8_t *strings = malloc(args->names.items.size);
    if (strings == NULL)
        return br_agent_strerror(BRUIT_ENOMEM);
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
    .state_size = sizeof(struct joins),
    .commands = commands,
    .start = join_at_startup,
    .engine_event = on_join_event,
};
