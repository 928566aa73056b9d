/* Consul's HTTP API: its routes, and the events that end its waiting requests. The handlers are in agent/consul. */
#include "agent/consul/feature.h"

#include "agent/catalog/feature.h"
#include "agent/consul/consul.h"
#include "agent/consul/servers.h"
#include "agent/core/gate.h"
#include "agent/http/feature.h"
#include "agent/service/feature.h"
#include "agent/syntax/json.h"
#include "base/time.h"

#include <stdlib.h>

/* A sweep may have taken long only because the process was paused. Readers must not wait for as long again. */
#define SWEEP_REST_MAX (100 * BRUIT_MILLISECOND)

struct consul_feature {
    struct br_consul consul; /* first, because the handlers take the feature's state for it */
    struct br_catalog_watch watch;
    uv_timer_t sweep_timer, delete_timer, expiry_timer;
    bruit_time next_expiry; /* of a result with waiters, or BRUIT_NEVER */
    bruit_time rest_until;  /* so that sweeps take at most half of the time while data keeps changing */
};

static void on_sweep_timer(uv_timer_t *timer)
{
    struct consul_feature *feature = br_feature_state(timer->data, &br_feature_consul);
    bruit_time start = uv_hrtime();
    bool has_more = br_consul_sweep(&feature->consul);
    bruit_time spent = uv_hrtime() - start, period = spent + br_time_min(spent, SWEEP_REST_MAX);
    feature->rest_until = start + period;
    if (has_more)
        br_agent_start_timer(timer->data, timer, on_sweep_timer, period);
}

static void on_delete_timer(uv_timer_t *timer)
{
    br_consul_resume_deletes(br_feature_state(timer->data, &br_feature_consul));
    br_agent_kick(timer->data);
}

static void sweep_after_rest(struct br_agent *agent)
{
    struct consul_feature *feature = br_feature_state(agent, &br_feature_consul);
    br_agent_ensure_timer(agent, &feature->sweep_timer, on_sweep_timer,
                          br_time_since(uv_hrtime(), feature->rest_until));
}

/* A request has just had its first slice, which is the longest. DNS must get its turn before the second. */
static void sweep_after_slice(struct br_agent *agent)
{
    struct consul_feature *feature = br_feature_state(agent, &br_feature_consul);
    uv_update_time(&agent->loop);
    feature->rest_until = br_time_max(feature->rest_until, uv_hrtime() + 2 * BRUIT_MILLISECOND);
    sweep_after_rest(agent);
}

static void schedule_sweep(struct br_agent *agent, struct consul_feature *feature)
{
    /* An agent that lacks room or is shut out may no longer deny a key or service, whichever name has changed. */
    if (br_agent_is_synced(agent) && br_gate_why_missing(agent) != NULL) {
        br_interests_wake_all(&feature->consul.key_results);
        br_interests_wake_all(&feature->consul.catalog_results);
    }
    br_interests_follow_keys(&feature->consul.key_results, agent->engine, br_bytes_text(BR_RESERVED_KEY_PREFIX));
    if (br_consul_must_sweep(&feature->consul))
        sweep_after_rest(agent);
}

static void on_expiry_timer(uv_timer_t *timer)
{
    struct consul_feature *feature = br_feature_state(timer->data, &br_feature_consul);
    feature->next_expiry = BRUIT_NEVER; /* the sweep reports the later expiries again */
    br_interests_wake_all(&feature->consul.catalog_results);
    schedule_sweep(timer->data, feature);
}

static void schedule_expiry(struct br_agent *agent, bruit_time time)
{
    struct consul_feature *feature = br_feature_state(agent, &br_feature_consul);
    if (time >= feature->next_expiry)
        return;
    feature->next_expiry = time;
    br_agent_start_timer(agent, &feature->expiry_timer, on_expiry_timer,
                         br_time_since(br_agent_now(agent), time) + BRUIT_MILLISECOND);
}

static void on_catalog_touched(struct br_catalog_watch *watch, const char *name)
{
    struct br_consul *consul = &BR_LIST_OF(watch, struct consul_feature, watch)->consul;
    br_interests_wake(&consul->catalog_results, br_bytes_string(name));
    br_interests_wake(&consul->hash_readers, br_bytes_string(name));
}

static void on_catalog_changed(struct br_agent *agent)
{
    struct consul_feature *feature = br_feature_state(agent, &br_feature_consul);
    /* The catalogue does not hear of changes to a service that the store has refused. */
    if (feature->consul.hash_readers.asleep_count > 0 && br_local_first_unpublished(br_agent_local(agent)) != NULL)
        br_interests_wake_all(&feature->consul.hash_readers);
    br_consul_wake_hash_queries(&feature->consul);
    schedule_sweep(agent, feature);
}

static void on_consul_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct consul_feature *feature = br_feature_state(agent, &br_feature_consul);
    struct bruit_user_event user;
    if (feature->watch.changed == NULL)
        return; /* not open yet */
    if (event->type == BRUIT_EVENT_KV_CHANGED) {
        if (br_agent_http(agent) != NULL)
            br_indexes_follow(&feature->consul.indexes, agent);
        schedule_sweep(agent, feature);
    } else if (event->type == BRUIT_EVENT_KV_SYNCED) {
        br_indexes_settle(&feature->consul.indexes, agent);
    } else if (bruit_event_read(event, &user) == 0) {
        br_consul_on_user_event(&feature->consul, agent, &user);
    }
}

static void on_consul_write_done(struct br_agent *agent, const struct bruit_kv_done *done)
{
    struct consul_feature *feature = br_feature_state(agent, &br_feature_consul);
    if (feature->watch.changed != NULL && br_consul_on_kv_done(&feature->consul, done))
        br_agent_ensure_timer(agent, &feature->delete_timer, on_delete_timer, BRUIT_MILLISECOND);
}

static int open_consul(struct br_agent *agent)
{
    struct consul_feature *feature = br_feature_state(agent, &br_feature_consul);
    BR_ASSERT(agent->options.datacenter != NULL);
    feature->consul.get_local = br_agent_local;
    feature->consul.sweep_at = schedule_expiry;
    feature->consul.sweep_soon = sweep_after_slice;
    feature->next_expiry = BRUIT_NEVER;
    br_list_init(&feature->consul.hash_queries);
    br_list_init(&feature->consul.local_writes);
    br_list_init(&feature->consul.kv_writes);
    br_list_init(&feature->consul.event_queries);
    br_list_init(&feature->consul.event_fires);
    br_list_init(&feature->consul.snapshots);
    br_list_init(&feature->consul.snapshot_requests);
    feature->consul.catalog_results.ignores_case = feature->consul.hash_readers.ignores_case = true;
    feature->watch.touched = on_catalog_touched;
    feature->watch.changed = on_catalog_changed;
    br_agent_watch_catalog(agent, &feature->watch);
    br_indexes_open(&feature->consul.indexes, agent);
    return 0;
}

static void start_consul(struct br_agent *agent)
{
    struct br_consul *consul = br_feature_state(agent, &br_feature_consul);
    br_indexes_settle(&consul->indexes, agent);
}

uint64_t br_consul_next_index(struct br_agent *agent)
{
    struct br_consul *consul = br_feature_state(agent, &br_feature_consul);
    agent->consul_index++;
    br_indexes_reserve(&consul->indexes, agent);
    return agent->consul_index;
}

static void stop_consul(struct br_agent *agent)
{
    struct consul_feature *feature = br_feature_state(agent, &br_feature_consul);
    br_consul_free_results(&feature->consul);
    if (feature->watch.changed != NULL) /* it was opened */
        br_consul_stop_snapshots(&feature->consul);
}

static void fini_consul(struct br_agent *agent)
{
    struct br_consul *consul = br_feature_state(agent, &br_feature_consul);
    br_consul_free_events(consul);
    br_indexes_fini(&consul->indexes);
    free(consul->refusals);
}

void br_consul_write_stats(struct br_agent *agent, struct br_blob *out)
{
    br_consul_write_refusals(br_feature_state(agent, &br_feature_consul), br_agent_now(agent), out);
}

#define WRITES (BR_HTTP_PUT | BR_HTTP_POST | BR_HTTP_DELETE)

/* clang-format off */
#define RULED(needed, allowed, name, handler, which, names) \
    {.path = "/v1/" name, .handle = (handler), .methods = (allowed), .variant = (which), .names_stored = (names), \
     .rule.right = (needed)}
#define NAMED(allowed, path, handler, which, names) RULED(BR_WRITE_ALL, allowed, path, handler, which, names)
#define ROUTE(allowed, path, handler, which) NAMED(allowed, path, handler, which, NULL)
#define GET(path, handler) ROUTE(BR_HTTP_GET, path, handler, 0)
#define PUT(path, handler) ROUTE(BR_HTTP_PUT, path, handler, 0)
#define GET_FOR(needed, path, handler) RULED(needed, BR_HTTP_GET, path, handler, 0, NULL)
#define VIEW(path, view) RULED(BR_READ_SERVICES, BR_HTTP_GET, path, br_consul_get_view, view, NULL)
#define VIEW_OF(path, view) \
    RULED(BR_READ_SERVICES, BR_HTTP_GET, path, br_consul_get_view, view, br_consul_names_catalogued)
#define LOCAL(path, handler, which) RULED(BR_READ_SERVICES, BR_HTTP_GET, path, handler, which, br_consul_names_local)
#define UPDATE(path, handler, which) \
    RULED(BR_WRITE_SOME_SERVICE, BR_HTTP_PUT, path, handler, which, br_consul_names_local)
#define CHANGE(path, change) UPDATE(path, br_consul_change_local, change)
#define EXTERNAL(path, change) RULED(BR_WRITE_SOME_SERVICE, BR_HTTP_PUT, path, br_consul_change_external, change, NULL)
#define KEYRING(method, operation) \
    {"/v1/operator/keyring", br_consul_operate_keyring, method, .variant = (operation), .takes_any_type = true}
#define REFUSE(path, lack) ROUTE(BR_HTTP_GET | WRITES, path, br_consul_refuse_route, lack)

static const struct br_http_route routes[] = {
    GET_FOR(BR_ANY_TOKEN, "catalog/datacenters", br_consul_get_datacenters),
    EXTERNAL("catalog/register", BR_REGISTER_SERVICE),
    EXTERNAL("catalog/deregister", BR_DEREGISTER_SERVICE),
    VIEW("catalog/services", BR_VIEW_SERVICES),
    VIEW_OF("catalog/service/*", BR_VIEW_SERVICE),
    VIEW("catalog/nodes", BR_VIEW_NODES),
    VIEW_OF("catalog/node/*", BR_VIEW_NODE),
    VIEW_OF("catalog/node-services/*", BR_VIEW_NODE_SERVICES),
    VIEW_OF("health/service/*", BR_VIEW_HEALTH_SERVICE),
    VIEW_OF("health/checks/*", BR_VIEW_HEALTH_CHECKS),
    VIEW_OF("health/node/*", BR_VIEW_HEALTH_NODE),
    VIEW("health/state/*", BR_VIEW_HEALTH_STATE),
    RULED(BR_READ_SERVICES, BR_HTTP_GET, "query/*", br_consul_execute_query, BR_VIEW_NEAREST, NULL),

    GET_FOR(BR_ANY_TOKEN, "agent/self", br_consul_get_self),
    GET_FOR(BR_ANY_TOKEN, "agent/version", br_consul_get_version),
    GET("agent/host", br_consul_get_host),
    GET_FOR(BR_ANY_TOKEN, "agent/members", br_consul_get_members),
    GET_FOR(BR_READ_SERVICES, "agent/services", br_consul_get_local_services),
    GET_FOR(BR_READ_SERVICES, "agent/checks", br_consul_get_local_checks),
    LOCAL("agent/service/*", br_consul_get_local_service, 0),
    LOCAL("agent/health/service/id/*", br_consul_get_local_health, BR_LOOKUP_BY_ID),
    LOCAL("agent/health/service/name/*", br_consul_get_local_health, BR_LOOKUP_BY_NAME),
    CHANGE("agent/service/register", BR_REGISTER_SERVICE),
    CHANGE("agent/service/deregister/*", BR_DEREGISTER_SERVICE),
    CHANGE("agent/service/maintenance/*", BR_MAINTAIN_SERVICE),
    ROUTE(BR_HTTP_PUT, "agent/maintenance", br_consul_change_local, BR_MAINTAIN_NODE),
    CHANGE("agent/check/register", BR_REGISTER_CHECK),
    CHANGE("agent/check/deregister/*", BR_DEREGISTER_CHECK),
    UPDATE("agent/check/pass/*", br_consul_report_check, BRUIT_HEALTH_PASSING),
    UPDATE("agent/check/warn/*", br_consul_report_check, BRUIT_HEALTH_WARNING),
    UPDATE("agent/check/fail/*", br_consul_report_check, BRUIT_HEALTH_CRITICAL),
    {"/v1/agent/check/update/*", br_consul_update_check, BR_HTTP_PUT, .body_max = BR_JSON_FILE_MAX,
     .names_stored = br_consul_names_local, .rule.right = BR_WRITE_SOME_SERVICE},

    PUT("agent/join/*", br_consul_join),
    NAMED(BR_HTTP_PUT, "agent/force-leave/*", br_consul_force_leave, 0, br_consul_names_member),
    GET_FOR(BR_READ_METRICS, "agent/metrics", br_consul_get_metrics),
    GET("agent/monitor", br_consul_monitor),
    KEYRING(BR_HTTP_GET, BR_LIST_KEYS),
    KEYRING(BR_HTTP_POST, BR_INSTALL_KEY),
    KEYRING(BR_HTTP_PUT, BR_USE_KEY),
    KEYRING(BR_HTTP_DELETE, BR_REMOVE_KEY),

    PUT("event/fire/*", br_consul_fire_event),
    GET("event/list", br_consul_list_events),

    GET_FOR(BR_BROWSE_KEYS, "kv/*", br_consul_get_kv),
    RULED(BR_WRITE_KEY, BR_HTTP_PUT | BR_HTTP_DELETE, "kv/*", br_consul_write_kv, 0, NULL),

    GET("snapshot", br_consul_serve_snapshot),
    {"/v1/snapshot", br_consul_serve_snapshot, BR_HTTP_PUT, .body_max = UINT32_MAX,
     .take_body = br_consul_receive_snapshot},

    GET_FOR(BR_ANY_TOKEN, "status/leader", br_consul_get_leader),
    GET_FOR(BR_ANY_TOKEN, "status/peers", br_consul_get_peers),
    GET("operator/raft/configuration", br_consul_get_raft_configuration),
    GET("operator/autopilot/health", br_consul_get_autopilot_health),
    GET("coordinate/nodes", br_consul_get_coordinates),
    NAMED(BR_HTTP_GET, "coordinate/node/*", br_consul_get_coordinates, BR_COORDINATES_OF_NODE, br_consul_names_member),
    GET("coordinate/datacenters", br_consul_get_datacenter_coordinates),
    VIEW("catalog/connect/*", BR_VIEW_EMPTY),
    VIEW("health/connect/*", BR_VIEW_EMPTY),
    ROUTE(BR_HTTP_GET, "session/list", br_consul_get_view, BR_VIEW_EMPTY),
    ROUTE(BR_HTTP_GET, "query", br_consul_get_view, BR_VIEW_EMPTY),

    REFUSE("session/*", BR_LACKS_LOCKS),
    REFUSE("txn", BR_LACKS_TRANSACTIONS),
    ROUTE(WRITES, "query", br_consul_refuse_route, BR_LACKS_PREPARED_QUERIES),
    ROUTE(WRITES, "query/*", br_consul_refuse_route, BR_LACKS_PREPARED_QUERIES),
    REFUSE("connect/*", BR_LACKS_MESH),
    REFUSE("agent/connect/*", BR_LACKS_MESH),
    REFUSE("config*", BR_LACKS_MESH),
    REFUSE("discovery-chain/*", BR_LACKS_MESH),
    REFUSE("peering*", BR_LACKS_FEDERATION),
    REFUSE("acl/*", BR_LACKS_ACLS),
    REFUSE("agent/token/*", BR_LACKS_ACLS),
    ROUTE(WRITES, "operator/raft/configuration", br_consul_refuse_route, BR_LACKS_SERVERS),
    ROUTE(WRITES, "operator/autopilot/health", br_consul_refuse_route, BR_LACKS_SERVERS),
    REFUSE("operator/*", BR_LACKS_SERVERS),
    {0},
};
/* clang-format on */

const struct br_feature br_feature_consul = {.state_size = sizeof(struct consul_feature),
                                             .routes = routes,
                                             .open = open_consul,
                                             .start = start_consul,
                                             .engine_event = on_consul_event,
                                             .write_done = on_consul_write_done,
                                             .stop = stop_consul,
                                             .fini = fini_consul};
