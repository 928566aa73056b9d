/* GET /metrics, for Prometheus. Without -http-addr this feature counts nothing. */
#include "agent/metrics/feature.h"

#include "agent/catalog/feature.h"
#include "agent/dns/feature.h"
#include "agent/dns/server.h"
#include "agent/http/feature.h"
#include "agent/http/server.h"
#include "agent/metrics/totals.h"

/* A burst of writes is sampled, because each change costs a look-up. */
#define KV_SAMPLES_MAX 64

struct prometheus {
    struct br_totals *totals; /* NULL without HTTP */
    uint64_t started_ms;      /* since 1970 */
    uint64_t kv_cursor;
};

void br_count_total(struct br_agent *agent, const char *key, struct bruit_bytes name, bruit_time duration)
{
    const struct prometheus *state = br_feature_state(agent, &br_feature_prometheus);
    br_totals_add(state->totals, key, name, duration);
}

/* Records the age of other members' new values. Values from before our start say nothing about gossip. */
static void measure_kv_latency(struct br_agent *agent, struct prometheus *state)
{
    struct bruit_kv_change change = {.cursor = state->kv_cursor};
    struct bruit_kv_entry entry;
    struct bruit_kv_stat own;
    uint64_t now = br_recorder_now() * BRUIT_MILLISECOND, start = state->started_ms * BRUIT_MILLISECOND;
    if (bruit_kv_stat(agent->engine, &own) != 0)
        return;
    for (size_t i = 0; bruit_kv_next_change(agent->engine, change.cursor, br_bytes(NULL, 0), &change); i++) {
        if (i >= KV_SAMPLES_MAX || change.is_gap || bruit_kv_get(agent->engine, change.key, 0, &entry) != 0)
            continue;
        if (entry.actor != own.actor && entry.stamp >= start)
            br_totals_add(state->totals, "latency.kv", br_bytes(NULL, 0),
                          now > entry.stamp ? now - entry.stamp : 0);
    }
    state->kv_cursor = change.cursor;
}

static void on_kv_change(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_KV_CHANGED && br_agent_http(agent) != NULL)
        measure_kv_latency(agent, br_feature_state(agent, &br_feature_prometheus));
}

static void write_service_metrics(struct br_prom *prom, const struct br_catalog *catalog)
{
    br_prom_family(prom, "bruit_service_instances", "Instances in the cluster, by service and health.");
    for (size_t i = 0; i < catalog->service_count; i++) {
        const struct br_catalog_service *service = catalog->services[i];
        uint64_t counts[BRUIT_HEALTH_CRITICAL + 1] = {0};
        for (size_t j = 0; j < service->instance_count; j++)
            counts[service->instances[j]->health]++;
        for (enum bruit_health health = BRUIT_HEALTH_PASSING; health <= BRUIT_HEALTH_CRITICAL; health++) {
            br_prom_label(prom, "service", br_bytes_string(service->name));
            br_prom_sample(prom, "health", bruit_health_text(health), counts[health]);
        }
    }
}

static void write_rpc_metrics(struct br_prom *prom, const struct br_rpc *server)
{
    struct br_rpc_stats rpc;
    br_rpc_stats_get(server, &rpc);
    br_prom_single(prom, "bruit_rpc_clients", rpc.clients, "Connected RPC clients.");
    br_prom_single(prom, "bruit_rpc_connections_total", rpc.accepted, "Accepted RPC connections.");
    br_prom_single(prom, "bruit_rpc_commands_total", rpc.commands, "RPC commands.");
    br_prom_single(prom, "bruit_rpc_records_dropped_total", rpc.records_dropped,
                   "Records that slow clients lost.");
}

static void write_http_metrics(struct br_prom *prom, struct br_http_stats http)
{
    br_prom_single(prom, "bruit_http_connections", http.connections, "Open HTTP connections.");
    br_prom_single(prom, "bruit_http_waiting_requests", http.waiting + http.streams,
                   "Blocking queries and streams.");
    br_prom_single(prom, "bruit_http_requests_total", http.requests, "HTTP requests.");
    br_prom_single(prom, "bruit_http_refused_total", http.refused, "HTTP requests that reached no handler.");
}

static void write_dns_metrics(struct br_prom *prom, const struct br_dns_stats *dns)
{
    br_prom_single(prom, "bruit_dns_queries_total", dns->queries, "DNS queries.");
    br_prom_family(prom, "bruit_dns_problems_total",
                   "DNS queries and connections that were not fully served.");
    br_prom_sample(prom, "reason", "malformed", dns->malformed);
    br_prom_sample(prom, "reason", "truncated", dns->truncated);
    br_prom_sample(prom, "reason", "recursion", dns->failed_recursions);
    br_prom_sample(prom, "reason", "evicted", dns->evicted_connections);
}

static void serve_metrics(struct br_http_request *request)
{
    const struct prometheus *state = request->state;
    struct br_agent *agent = request->agent;
    struct br_prom prom = {.out = &request->json.out};
    BR_ASSERT(state->totals != NULL);
    request->content_type = BR_PROM_CONTENT_TYPE;
    br_prom_family(&prom, "bruit_agent_info", "The name and version of this agent.");
    br_prom_label(&prom, "node", br_agent_self(agent).name);
    br_prom_sample(&prom, "version", BRUIT_VERSION, 1);
    br_prom_write_engine(&prom, agent->engine);
    write_service_metrics(&prom, br_agent_catalog(agent));
    br_totals_write(state->totals, &prom);
    write_rpc_metrics(&prom, agent->rpc);
    write_http_metrics(&prom, br_http_stats_get(br_agent_http(agent)));
    if (br_agent_dns_stats(agent) != NULL)
        write_dns_metrics(&prom, br_agent_dns_stats(agent));
    br_prom_write_process(&prom);
    br_prom_single(&prom, "process_start_time_seconds", state->started_ms / 1000,
                   "Start of the agent, since 1970.");
}

static int open_prometheus(struct br_agent *agent)
{
    struct prometheus *state = br_feature_state(agent, &br_feature_prometheus);
    BR_ASSERT(state->totals == NULL);
    if (br_agent_http(agent) == NULL)
        return 0;
    state->started_ms = br_recorder_now();
    state->totals = br_totals_new();
    measure_kv_latency(agent, state); /* takes the first cursor */
    return state->totals == NULL ? BRUIT_ENOMEM : 0;
}

static void fini_prometheus(struct br_agent *agent)
{
    struct prometheus *state = br_feature_state(agent, &br_feature_prometheus);
    br_totals_free(state->totals);
}

static const struct br_http_route routes[] = {
    {.path = "/metrics", .handle = serve_metrics, .methods = BR_HTTP_GET | BR_HTTP_HEAD}, {0}};

const struct br_feature br_feature_prometheus = {
    .state_size = sizeof(struct prometheus),
    .routes = routes,
    .open = open_prometheus,
    .engine_event = on_kv_change,
    .fini = fini_prometheus,
};
