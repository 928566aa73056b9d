/* GET /metrics, for Prometheus. Without -http-addr this feature counts nothing. */
#include "agent/metrics/feature.h"

#include "agent/catalog/feature.h"
#include "agent/http/feature.h"
#include "agent/metrics/outages.h"
#include "agent/metrics/readings.h"
#include "agent/metrics/traffic.h"

#include <stdlib.h>
#include <strings.h>

/* A burst of writes is sampled, because each change costs a look-up. */
#define KV_SAMPLES_MAX 64

/* Any member can invent names, and each name is three series on every agent. */
#define TOPIC_LABELS_MAX 100

/* So many services take less than a millisecond to write. */
#define STEP_SERVICE_COUNT 64

/* An answer whose services are being written. */
struct scrape {
    struct br_prom prom;
    char last_name[BRUIT_SERVICE_ID_MAX + 1];
    size_t gap_offset;   /* where the services begin in the answer */
    struct br_blob rest; /* of the answer, behind the services */
    struct br_outages outages;
};

struct prometheus {
    struct br_totals *totals; /* NULL without HTTP */
    uint64_t started_ms;      /* since 1970 */
    uint64_t kv_cursor, kv_merged;
    struct br_traffic traffic;
    struct scrape *scrape; /* borrowed during write_table() */
};

struct br_totals *br_agent_totals(const struct br_agent *agent)
{
    return ((const struct prometheus *)br_feature_state(agent, &br_feature_prometheus))->totals;
}

/* Records the age of other members' new values. Values from before our start say nothing about gossip. */
static void measure_kv_latency(struct br_agent *agent, struct prometheus *state)
{
    struct bruit_kv_change change = {.cursor = state->kv_cursor};
    struct bruit_kv_entry entry;
    struct bruit_kv_stat own;
    uint64_t now = br_wall_ms() * BRUIT_MILLISECOND, start = state->started_ms * BRUIT_MILLISECOND;
    if (bruit_kv_stat(agent->engine, &own) != 0)
        return;
    if (own.merged == state->kv_merged) /* all changes are our own, so we look at none */
        change.cursor = own.change;
    state->kv_merged = own.merged;
    for (size_t i = 0; bruit_kv_next_change(agent->engine, change.cursor, br_bytes(NULL, 0), &change); i++) {
        if (i >= KV_SAMPLES_MAX || change.is_gap || bruit_kv_get(agent->engine, change.key, 0, &entry) != 0)
            continue;
        if (entry.actor != own.actor && entry.stamp >= start)
            br_totals_add(state->totals, BR_COUNTED_KV_LATENCY, br_bytes(NULL, 0),
                          now > entry.stamp ? now - entry.stamp : 0);
    }
    state->kv_cursor = change.cursor;
}

static void on_counted_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_status_member member;
    if (bruit_status_event(event, &member) == 0 && br_agent_totals(agent) != NULL) {
        struct prometheus *state = br_feature_state(agent, &br_feature_prometheus);
        br_traffic_update(&state->traffic, agent->engine, &member);
    }
    if (event->type == BRUIT_EVENT_KV_CHANGED && br_agent_http(agent) != NULL)
        measure_kv_latency(agent, br_feature_state(agent, &br_feature_prometheus));
}

static void write_service(struct br_prom *prom, const struct br_catalog_service *service)
{
    for (enum bruit_health health = BRUIT_HEALTH_PASSING; health <= BRUIT_HEALTH_CRITICAL; health++) {
        br_prom_label(prom, "service", br_bytes_string(service->name));
        br_prom_sample(prom, "health", bruit_health_text(health), service->health_counts[health]);
    }
}

/* Only marks the place for write_next_services(). */
static void write_service_instances(struct br_prom *prom, const struct br_readings *r)
{
    const struct prometheus *state = br_feature_state(r->agent, &br_feature_prometheus);
    state->scrape->prom = *prom;
    state->scrape->gap_offset = prom->out->size;
}

/* Each step covers one range of names. So a service that vanishes or returns meanwhile still has its series once. */
static bool write_next_services(struct br_http_request *request)
{
    struct scrape *scrape = request->context;
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    const struct br_vanished *vanished = br_agent_vanished_services(request->agent);
    size_t first = br_catalog_service_after(catalog, scrape->last_name), end = first + STEP_SERVICE_COUNT;
    const char *last_name = end < catalog->service_count ? catalog->services[end - 1]->name : NULL;
    for (size_t i = first; i < end && i < catalog->service_count; i++) {
        write_service(&scrape->prom, catalog->services[i]);
        br_outages_add_service(&scrape->outages, catalog->services[i]);
    }
    for (size_t i = 0; i < vanished->count; i++) {
        const char *name = vanished->services[i].name;
        if (strcasecmp(name, scrape->last_name) > 0 && (last_name == NULL || strcasecmp(name, last_name) < 0) &&
            br_catalog_find_service(catalog, name) == NULL)
            write_service(&scrape->prom, &(struct br_catalog_service){.name = name});
    }
    if (last_name != NULL) {
        (void)snprintf(scrape->last_name, sizeof scrape->last_name, "%s", last_name);
        return false;
    }
    br_outages_write(&scrape->outages, catalog, &request->json.out);
    br_blob_add(&request->json.out, br_blob_bytes(&scrape->rest));
    return true;
}

static void write_agent_info(struct br_prom *prom, const struct br_readings *r)
{
    br_prom_label(prom, "node", br_agent_self(r->agent).name);
    br_prom_sample(prom, "version", BRUIT_VERSION, 1);
}

static void write_members_by_status(struct br_prom *prom, const struct br_readings *r)
{
    const struct bruit_engine *engine = r->agent->engine;
    uint64_t counts[BRUIT_STATUS_FAILED + 1] = {0}, suspects = 0;
    struct bruit_status_member entry;
    struct bruit_member member;
    for (size_t at = 0; bruit_status_next(engine, &at, &entry);)
        counts[entry.status]++;
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        suspects += bruit_member_get(engine, node, &member) == 0 && member.state == BRUIT_SUSPECT &&
                    bruit_status_find(engine, member.name, &entry) == 0 && entry.status == BRUIT_STATUS_ALIVE;
    BR_ASSERT(suspects <= counts[BRUIT_STATUS_ALIVE]);
    counts[BRUIT_STATUS_ALIVE] -= suspects;
    br_prom_sample(prom, "state", "suspect", suspects);
    for (enum bruit_status status = BRUIT_STATUS_ALIVE; status <= BRUIT_STATUS_FAILED; status++)
        br_prom_sample(prom, "state", bruit_status_text(status), counts[status]);
}

static void write_members_by_state(struct br_prom *prom, const struct br_readings *r)
{
    static const char states[][8] = {"alive", "suspect", "dead", "left"};
    uint64_t counts[BRUIT_LEFT + 1] = {0};
    struct bruit_member member;
    for (bruit_node node = 0; (node = bruit_member_next(r->agent->engine, node)) != 0;)
        if (bruit_member_get(r->agent->engine, node, &member) == 0)
            counts[member.state]++;
    for (enum bruit_state state = BRUIT_ALIVE; state <= BRUIT_LEFT; state++)
        br_prom_sample(prom, "state", states[state], counts[state]);
}

static void write_failure_evidence(struct br_prom *prom, const struct br_readings *r)
{
    static const char *const names[] = {"closed", "refused", "no_port", "witnessed", "absent"}; /* by bit */
    uint64_t counts[sizeof names / sizeof names[0]] = {0};
    struct bruit_status_member member;
    for (size_t at = 0; bruit_status_next(r->agent->engine, &at, &member);)
        for (size_t bit = 0; bit < sizeof names / sizeof names[0]; bit++)
            counts[bit] += member.status == BRUIT_STATUS_FAILED && member.evidence >> bit & 1;
    for (size_t bit = 0; bit < sizeof names / sizeof names[0]; bit++)
        br_prom_sample(prom, "evidence", names[bit], counts[bit]);
}

static void write_zoneless_bytes(struct br_prom *prom, const struct br_readings *r)
{
    const struct prometheus *state = br_feature_state(r->agent, &br_feature_prometheus);
    br_prom_sample(prom, "zone", "", state->traffic.zoneless_bytes);
}

static void write_links(struct br_prom *prom, const struct br_readings *r)
{
    uint64_t counts[2][2] = {{0}};
    struct bruit_link link;
    for (size_t i = 0; bruit_link_get(r->agent->engine, i, &link); i++)
        counts[link.is_watch][link.is_up]++;
    for (unsigned i = 0; i < 4; i++) {
        br_prom_label(prom, "purpose", br_bytes_string(i / 2 ? "watch" : "data"));
        br_prom_sample(prom, "state", i % 2 ? "up" : "down", counts[i / 2][i % 2]);
    }
}

/* A zero for each reason would add half as many series again. A wrong key is the one to alert on. */
static void write_drops(struct br_prom *prom, const struct br_readings *r)
{
    for (enum bruit_drop drop = 0; drop < BRUIT_DROP_COUNT; drop++)
        if (r->engine.drops[drop] > 0 || drop == BRUIT_DROP_UNDECRYPTABLE)
            br_prom_sample(prom, "reason", bruit_drop_name(drop), r->engine.drops[drop]);
}

#define TOPIC_SAMPLES(function, field)                                                                  \
    static void function(struct br_prom *prom, const struct br_readings *r)                             \
    {                                                                                                   \
        struct bruit_topic_info topic;                                                                  \
        for (size_t i = 0; i < TOPIC_LABELS_MAX && bruit_topic_get(r->agent->engine, i, &topic); i++) { \
            br_prom_label(prom, "topic", topic.name);                                                   \
            br_prom_value(prom, (double)topic.field);                                                   \
        }                                                                                               \
    }

TOPIC_SAMPLES(write_topic_messages, messages)
TOPIC_SAMPLES(write_topic_losses, lost)
TOPIC_SAMPLES(write_topic_lags, behind)

static void begin_family(struct br_prom *prom, const char *name, const char *help)
{
    (br_prom_is_histogram(name) ? br_prom_histogram : br_prom_family)(prom, name, help);
}

/* The rows whose condition is false go to `skipped`. */
static void write_table(struct br_prom *wanted, const struct br_readings *r, const struct br_totals *totals)
{
    struct br_blob unused = BR_BLOB_EMPTY;
    struct br_prom skipped = {.out = &unused}, *prom = wanted;
#define WHEN(condition) prom = (condition) ? wanted : &skipped;
#define FAMILY(name, help) begin_family(prom, name, help);
#define VALUE(label, text, value) br_prom_sample(prom, label, text, value);
#define COUNTED(id, label, text, key) br_totals_write(totals, BR_COUNTED_##id, label, text, prom);
#define LIST(function) function(prom, r);
#include "agent/metrics/table.def"
    br_blob_release(&unused);
}

static void free_scrape(struct br_http_request *request)
{
    struct scrape *scrape = request->context;
    br_blob_release(&scrape->rest);
    br_outages_release(&scrape->outages);
    free(scrape);
}

void br_serve_prometheus(struct br_http_request *request)
{
    struct prometheus *state = br_feature_state(request->agent, &br_feature_prometheus);
    struct br_readings readings;
    BR_ASSERT(state->totals != NULL);
    if (!br_agent_prepare_catalog(request->agent) && br_http_retry_soon(request))
        return;
    struct scrape *scrape = request->context = state->scrape = calloc(1, sizeof *scrape);
    if (scrape == NULL) {
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
        return;
    }
    struct br_prom prom = {.out = &scrape->rest};
    request->on_close = free_scrape;
    request->content_type = BR_PROM_CONTENT_TYPE;
    br_outages_begin(&scrape->outages);
    br_readings_take(&readings, request->agent);
    write_table(&prom, &readings, state->totals);
    br_prom_write_process(&prom);
    br_prom_single(&prom, "process_start_time_seconds", state->started_ms / 1000, "Start of the agent, since 1970.");
    scrape->prom.out = &request->json.out;
    br_blob_add(&request->json.out, br_bytes(scrape->rest.data, scrape->gap_offset));
    br_blob_consume(&scrape->rest, scrape->gap_offset);
    request->json.out.failed |= scrape->rest.failed;
    br_http_write_in_slices(request, write_next_services);
}

static int open_prometheus(struct br_agent *agent)
{
    struct prometheus *state = br_feature_state(agent, &br_feature_prometheus);
    BR_ASSERT(state->totals == NULL);
    if (br_agent_http(agent) == NULL)
        return 0;
    state->started_ms = br_wall_ms();
    state->totals = br_totals_new();
    if (state->totals != NULL)
        br_traffic_open(&state->traffic, agent->engine, state->totals);
    measure_kv_latency(agent, state); /* takes the first cursor */
    return state->totals == NULL ? BRUIT_ENOMEM : 0;
}

static void fini_prometheus(struct br_agent *agent)
{
    struct prometheus *state = br_feature_state(agent, &br_feature_prometheus);
    br_traffic_clear(&state->traffic);
    br_totals_free(state->totals);
}

static const struct br_http_route routes[] = {{.path = "/metrics",
                                               .handle = br_serve_prometheus,
                                               .methods = BR_HTTP_GET | BR_HTTP_HEAD,
                                               .rule = {.right = BR_READ_METRICS}},
                                              {0}};

const struct br_feature br_feature_prometheus = {
    .state_size = sizeof(struct prometheus),
    .routes = routes,
    .open = open_prometheus,
    .engine_event = on_counted_event,
    .fini = fini_prometheus,
};
