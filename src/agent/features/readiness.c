/*
 * Whether the agent is synced (<bruit/kv.h>), and the requests that wait for that (agent/core/gate.h).
 *
 *     readiness               -> {Caveat: text, CutOff: bool, Synced: bool}; Why: text if a seed holds the sync back;
 *                                ShutOut: text while the agent is expired or revoked; NoRoom: text while it has
 *                                never had room for the cluster's keys
 *     GET /v1/bruit/ready     the same without Caveat; status 503 until the agent is synced, and while it is shut out
 *                             or has never had room for the cluster's keys, or its address is gone, or it is
 *                             expired or revoked; each 503 has Why
 */
#include "agent/features/list.h"

#include "agent/consul/servers.h"
#include "agent/core/caveat.h"
#include "agent/core/gate.h"
#include "agent/disk/file.h"
#include "agent/disk/snapshot.h"
#include "agent/dns/feature.h"
#include "agent/dropin/settings.h"
#include "agent/http/feature.h"
#include "agent/http/server.h"
#include "member/reach.h"
#include "module/kv_hidden.h"
#include "module/search.h"

#include <bruit/status.h>

#include <unistd.h>

/* Postponed requests are executed again this often, so that they can give up. */
#define RETRY_INTERVAL (100 * BRUIT_MILLISECOND)

/* A lone client says why it waits at the time when another agent would begin to answer. */
#define LONE_RETRIES_TO_WARNING (30 * BRUIT_SECOND / RETRY_INTERVAL)

/* Agents that -discover can find answer within a second. */
#define DISCOVERY_TIME (3 * BRUIT_SECOND)

#define TOO_SMALL "this agent has no room for all keys and services of its cluster: raise kv_memory, or delete keys"
#define ADDRESS_GONE "this host no longer has the address that the agent advertises, so no member can reach it"
#define NAME_HELD "this agent's name was listed at another address: it waits until the members say that this has failed"

struct readiness {
    uv_timer_t retry_timer, discovery_timer, server_timer;
    unsigned leads; /* enum br_lead: those that may still find a member */
    uint64_t lone_retries;
    bool was_ready;
};

/* A lookup that still runs counts too. It may fail, or find a seed that refuses us, and readiness is not taken back. */
static bool has_obstacle_for(struct br_agent *agent, bruit_time duration)
{
    return br_search_obstacle(agent->engine).until > br_agent_now(agent) + duration;
}

/*
 * Any company is too little: two agents with the same wrong key find each other. After a leave they remember no other
 * members, but the seeds that refuse them show that there are some.
 */
static bool is_in_majority(const struct br_agent *agent)
{
    struct bruit_reach reach;
    bruit_reach_get(agent->engine, &reach);
    return reach.reached > 1 && br_is_majority(reach.reached, reach.total) &&
           br_is_majority(reach.reached, reach.reached + br_search_refusal_count(agent->engine));
}

/*
 * Whether a rolling update may go on. An agent with a disk is synced after 30 s even if it is shut out: in a minority,
 * with a seed that refuses it or cannot be looked up. The update would then shut out one agent after the other. That
 * does not count once the agent has been ready, or a newcomer with a wrong key would take a right one out of service.
 */
bool br_readiness_is_shut_out(struct br_agent *agent)
{
    const struct readiness *readiness = br_feature_state(agent, &br_feature_readiness);
    return !readiness->was_ready && !agent->options.start_empty && has_obstacle_for(agent, 0) && !is_in_majority(agent);
}

/* An update would go on to replace the agents that have all keys. A store that fills up later stays in service. */
static bool is_too_small_to_begin(struct br_agent *agent)
{
    const struct readiness *readiness = br_feature_state(agent, &br_feature_readiness);
    return !readiness->was_ready && (br_kv_is_too_small(agent->engine) || br_kv_is_overfull(agent->engine));
}

static bool is_ready(struct br_agent *agent)
{
    struct readiness *readiness = br_feature_state(agent, &br_feature_readiness);
    if (!br_agent_is_synced(agent) || br_reception_of(agent->engine) == BR_RECEPTION_ADDRESS_GONE ||
        br_gate_why_shut_out(agent) != NULL)
        return false;
    readiness->was_ready = !br_readiness_is_shut_out(agent) && !is_too_small_to_begin(agent);
    return readiness->was_ready;
}

static bool lists_other_member(const struct br_agent *agent)
{
    struct bruit_status_member member;
    for (size_t at = 0; bruit_status_next(agent->engine, &at, &member);)
        if (!member.is_self)
            return true;
    return false;
}

/*
 * A client of `consul agent` founds no cluster, even if its seeds have no address. If it named a leader without having
 * met anybody, start scripts would go on, and their programs would read that no key and no service exists.
 */
static void hold_lone_client(struct br_agent *agent)
{
    struct readiness *readiness = br_feature_state(agent, &br_feature_readiness);
    const struct br_options *options = &agent->options;
    if (options->consul == NULL || options->is_server || options->start_empty || readiness->leads == 0 ||
        lists_other_member(agent) || !br_kv_prolong_wait(agent->engine, br_agent_now(agent)))
        return;
    if (++readiness->lone_retries == LONE_RETRIES_TO_WARNING)
        BR_LOG(agent, WARN,
               "This client has reached no other agent, so it names no leader and its reads fail: check the seeds. To "
               "found a cluster, set server or start_empty");
    br_agent_kick(agent);
}

static bool expects_servers(const struct br_options *options)
{
    return options->is_server && !options->start_empty && br_setting_number(options->consul, "bootstrap_expect") > 1;
}

/* The caller releases the path, which is empty without a data directory. */
static struct br_blob path_of_wait(const struct br_options *options)
{
    struct br_blob file = BR_BLOB_EMPTY;
    if (br_options_has_data(options))
        br_blob_printf(&file, "%s/awaits-server", options->data_dir);
    return file;
}

static void note_wait(const struct br_agent *agent, bool is_waiting)
{
    struct br_blob file = path_of_wait(&agent->options);
    if (file.size > 0 && is_waiting) /* a disk that takes no file keeps no store either */
        (void)br_file_commit(br_blob_string(&file), br_bytes_text(""), 0644);
    else if (file.size > 0)
        (void)unlink(br_blob_string(&file));
    br_blob_release(&file);
}

/*
 * A server that expects others founds no cluster alone: it may replace a server of a cluster that has keys. The file
 * `awaits-server` carries that wait over a restart. The store's mark cannot: it says "incomplete" while any seed is
 * down, also for a server that has met others.
 */
static void hold_new_server(struct br_agent *agent)
{
    if (!expects_servers(&agent->options))
        return;
    struct br_blob file = path_of_wait(&agent->options);
    bool is_waiting = br_kv_await_server(agent->engine, br_file_is_absent(br_blob_string(&file)), br_agent_now(agent));
    br_blob_release(&file);
    note_wait(agent, is_waiting);
    if (is_waiting)
        BR_LOG(agent, INFO, "bootstrap_expect is above 1: no leader until this new server has met another server");
}

static void on_server_met(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    br_kv_note_server(agent->engine, br_agent_now(agent));
    note_wait(agent, false);
    br_agent_kick(agent);
}

bool br_readiness_has_met_nobody(const struct br_agent *agent)
{
    struct bruit_kv_stat stat;
    return !lists_other_member(agent) && bruit_kv_stat(agent->engine, &stat) == 0 && stat.has_given_up;
}

static void on_retry_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    br_rpc_resume_postponed(agent->rpc);
    if (br_agent_http(agent) != NULL && br_agent_is_synced(agent))
        br_http_resume_postponed(br_agent_http(agent));
    br_agent_resume_dns(agent);
    if (br_agent_is_synced(agent))
        return;
    br_agent_start_timer(agent, timer, on_retry_timer, RETRY_INTERVAL);
    hold_lone_client(agent);
}

static void on_readiness_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct readiness *readiness = br_feature_state(agent, &br_feature_readiness);
    struct bruit_status_member member;
    if (!br_agent_is_synced(agent) && bruit_status_event(event, &member) == 0 && !member.is_self &&
        member.status == BRUIT_STATUS_ALIVE && br_consul_server_port(&member) != 0)
        br_agent_start_timer(agent, &readiness->server_timer, on_server_met, 0); /* an input now would free `event` */
    if (!br_agent_is_synced(agent)) /* also later than the start, if a member that still lists us is joined */
        br_agent_ensure_timer(agent, &readiness->retry_timer, on_retry_timer, RETRY_INTERVAL);
    if (event->type != BRUIT_EVENT_KV_SYNCED)
        return;
    struct bruit_kv_stat stat;
    if (bruit_kv_stat(agent->engine, &stat) != 0 || !stat.has_given_up) /* else the engine has logged a warning */
        BR_LOG(agent, INFO, "Synced: reads are answered now");
    if (is_too_small_to_begin(agent))
        BR_LOG(agent, WARN, "Not ready, because " TOO_SMALL);
    else if (!is_ready(agent) && has_obstacle_for(agent, BRUIT_SECOND)) /* an answered lookup lingers for a moment */
        BR_LOG(agent, WARN, "Not ready, because this agent reaches no majority and %.*s",
               BR_PRINT_BYTES(br_search_obstacle(agent->engine).why));
    br_agent_start_timer(agent, &readiness->retry_timer, on_retry_timer, 0);
}

void br_readiness_drop_lead(struct br_agent *agent, enum br_lead lead)
{
    struct readiness *readiness = br_feature_state(agent, &br_feature_readiness);
    if (!(readiness->leads & lead))
        return;
    readiness->leads &= ~(unsigned)lead;
    if (readiness->leads == 0)
        (void)bruit_kv_expect_join(agent->engine, false, br_agent_now(agent)); /* the agent has the module */
    br_agent_kick(agent);
}

static void on_discovery_timer(uv_timer_t *timer)
{
    br_readiness_drop_lead(timer->data, BR_LEAD_DISCOVER);
}

static unsigned leads_of(const struct br_options *options)
{
    return (options->join.count > 0 ? BR_LEAD_JOIN : 0) | (options->retry_join.count > 0 ? BR_LEAD_RETRY_JOIN : 0) |
           (options->discover != NULL ? BR_LEAD_DISCOVER : 0);
}

/* A snapshot lists its own member too. */
static bool will_join(const struct br_agent *agent)
{
    const struct br_snapshot *file = br_agent_snapshot(agent);
    return leads_of(&agent->options) != 0 || (file != NULL && br_snapshot_count(file) > 1);
}

/* Only a store that expects a join keeps service records back until it has its name. */
static int expect_join_early(struct br_agent *agent)
{
    hold_new_server(agent);
    if (br_options_has_data(&agent->options) && will_join(agent))
        (void)bruit_kv_expect_join(agent->engine, true, br_agent_now(agent)); /* the agent has the module */
    return 0;
}

const struct br_feature br_feature_early_join = {.open = expect_join_early};

static void start_readiness(struct br_agent *agent)
{
    struct readiness *readiness = br_feature_state(agent, &br_feature_readiness);
    const struct br_options *options = &agent->options;
    readiness->leads = leads_of(options);
    /* The engine has the remembered members by now, and expects those joins itself. */
    if (will_join(agent)) /* the agent has the module */
        (void)bruit_kv_expect_join(agent->engine, readiness->leads != 0, br_agent_now(agent));
    if (options->discover != NULL)
        br_agent_start_timer(agent, &readiness->discovery_timer, on_discovery_timer, DISCOVERY_TIME);
    if (!br_agent_is_synced(agent))
        br_agent_start_timer(agent, &readiness->retry_timer, on_retry_timer, RETRY_INTERVAL);
}

static const char *execute_readiness(struct br_request *request)
{
    char why[BRUIT_KV_WHY_MAX];
    enum br_caveat caveat = br_caveat_of(request->agent->engine, br_agent_now(request->agent));
    bool is_held_back = bruit_kv_is_held_back(request->agent->engine, why, sizeof why);
    bool awaits_name =
        !br_agent_is_synced(request->agent) && br_reception_of(request->agent->engine) == BR_RECEPTION_NAME_HELD;
    const char *shut_out = br_gate_why_shut_out(request->agent);
    bool lacks_room = !is_ready(request->agent) && is_too_small_to_begin(request->agent); /* as a probe would see it */
    br_pack_map(request->out, NULL, 5u + (is_held_back || awaits_name) + (shut_out != NULL) + lacks_room);
    br_pack_bool(request->out, "CaughtUp", br_kv_has_caught_up(request->agent->engine));
    br_pack_string(request->out, "Caveat", br_caveat_word(caveat));
    br_pack_bool(request->out, "CutOff", bruit_is_cut_off(request->agent->engine));
    br_pack_bool(request->out, "Fetching", br_kv_may_lack_all(request->agent->engine));
    if (lacks_room)
        br_pack_string(request->out, "NoRoom", TOO_SMALL);
    if (shut_out != NULL)
        br_pack_string(request->out, "ShutOut", shut_out);
    br_pack_bool(request->out, "Synced", br_agent_is_synced(request->agent));
    if (is_held_back || awaits_name)
        br_pack_string(request->out, "Why", is_held_back ? why : NAME_HELD);
    return NULL;
}

static struct bruit_bytes why_unready(struct br_agent *agent, char why[BR_WHY_MAX])
{
    enum br_reception reception = br_reception_of(agent->engine);
    struct br_obstacle obstacle = br_search_obstacle(agent->engine);
    if (br_gate_why_shut_out(agent) != NULL)
        return br_bytes_string(br_gate_why_shut_out(agent));
    if (reception == BR_RECEPTION_ADDRESS_GONE)
        return br_bytes_text(ADDRESS_GONE);
    if (bruit_kv_is_held_back(agent->engine, why, BRUIT_KV_WHY_MAX))
        return br_bytes_string(why);
    if (is_too_small_to_begin(agent))
        return br_bytes_text(TOO_SMALL);
    if (br_agent_is_synced(agent) || obstacle.is_certain)
        return obstacle.why;
    bool awaits_name = reception == BR_RECEPTION_NAME_HELD || reception == BR_RECEPTION_MOVING;
    return br_bytes_string(awaits_name ? NAME_HELD : br_gate_why_unsynced(agent, why));
}

static void serve_readiness(struct br_http_request *request)
{
    char why[BR_WHY_MAX];
    request->status = is_ready(request->agent) ? 200 : 503;
    br_json_object(&request->json, NULL);
    br_json_bool(&request->json, "CutOff", bruit_is_cut_off(request->agent->engine));
    br_json_bool(&request->json, "Synced", br_agent_is_synced(request->agent));
    if (request->status == 503)
        br_json_text(&request->json, "Why", why_unready(request->agent, why));
}

static const struct br_rpc_command commands[] = {
    {"readiness", execute_readiness, BR_RPC_NO_BODY, .rule = {.right = BR_ANY_TOKEN}}, {0}};

/* Probes have no token. */
static const struct br_http_route routes[] = {
    {.path = "/v1/bruit/ready", .handle = serve_readiness, .methods = BR_HTTP_GET | BR_HTTP_HEAD, .is_public = true},
    {0},
};

const struct br_feature br_feature_readiness = {
    .state_size = sizeof(struct readiness),
    .commands = commands,
    .routes = routes,
    .start = start_readiness,
    .engine_event = on_readiness_event,
};
