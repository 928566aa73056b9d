/*
 * GET /v1/bruit/stream: what happens in the cluster, as server-sent events (docs/reference/http.md).
 *
 * Nothing is coalesced. A `member` event has the whole member, so a client can open the stream, then list the members,
 * and apply all events to that list. Without a client this feature does no work.
 */
#include "agent/api/feature.h"

#include "agent/api/cluster.h"
#include "agent/catalog/feature.h"

/* Writes may come by the thousand, so one `kv` event reports all of this time, and names this many keys. */
#define KV_PERIOD (50 * BRUIT_MILLISECOND)
#define KV_KEYS_MAX 16
/* Each stream gets a comment this often. The page gives a silent stream up (SILENCE_MS in page/agent.js). */
#define BEAT_PERIOD (2 * BRUIT_SECOND)

struct live {
    struct br_list streams;
    struct br_catalog_watch watch;
    uv_timer_t kv_timer, beat_timer;
    uint64_t catalog_index, kv_cursor; /* how far the streams have been told */
};

/* The state, or NULL while no stream is open. */
static struct live *watched_state(const struct br_agent *agent)
{
    struct live *live = br_feature_state(agent, &br_feature_live);
    return live->streams.next == NULL || br_list_is_empty(&live->streams) ? NULL : live;
}

static struct br_json begin_event(uint64_t time_ms)
{
    struct br_json json = {.layout = BR_JSON_COMPACT};
    br_json_object(&json, NULL);
    br_json_uint(&json, "Time", time_ms);
    return json;
}

/* Sends and releases an event. Without memory the streams end, because their clients would miss a change. */
static void publish_event(struct live *live, const char *name, struct br_json *json)
{
    BR_ASSERT(json->layout == BR_JSON_COMPACT);
    br_json_close_all(json);
    BR_LIST_EACH_SAFE(link, &live->streams) {
        struct br_http_request *stream = BR_LIST_OF(link, struct br_http_request, link);
        if (json->out.failed)
            br_http_finish(stream);
        else
            br_http_send_event(stream, name, br_blob_bytes(&json->out));
    }
    br_blob_release(&json->out);
}

static void publish_member(struct br_agent *agent, struct live *live, struct bruit_bytes name)
{
    struct br_json json = {.layout = BR_JSON_COMPACT};
    br_api_write_member(&json, agent, br_agent_catalog(agent), name);
    publish_event(live, "member", &json);
}

static void publish_message(struct live *live, const char *type, struct bruit_bytes name, struct bruit_bytes payload,
                            uint64_t ltime)
{
    struct br_json json = begin_event(br_wall_ms());
    br_json_uint(&json, "LTime", ltime);
    br_json_text(&json, "Name", name);
    br_json_bytes(&json, "Payload", payload);
    publish_event(live, type, &json);
}

static void publish_changed_services(struct br_agent *agent)
{
    struct live *live = watched_state(agent);
    if (live == NULL)
        return;
    const struct br_catalog *catalog = br_agent_catalog(agent);
    for (size_t i = 0; i < catalog->node_count; i++) {
        const struct br_catalog_node *node = catalog->nodes[i];
        char name[BRUIT_NAME_MAX + 1]; /* publish_member() may update the catalogue */
        if (node->is_external ||
            (node->health_index <= live->catalog_index && node->catalog_index <= live->catalog_index))
            continue;
        (void)snprintf(name, sizeof name, "%s", node->name);
        publish_member(agent, live, br_bytes_string(name));
    }
    if (catalog->external_index > live->catalog_index) {
        struct br_json json = begin_event(br_wall_ms());
        publish_event(live, "external", &json);
    }
    live->catalog_index = catalog->index;
}

void br_api_publish_why(struct br_agent *agent, uint64_t time_ms, struct bruit_bytes member, const char *kind,
                        struct bruit_bytes text)
{
    struct live *live = watched_state(agent);
    if (live == NULL)
        return;
    struct br_json json = begin_event(time_ms);
    br_json_string(&json, "About", BR_ESCAPED(member));
    br_json_string(&json, "Kind", kind);
    br_json_text(&json, "Text", text);
    publish_event(live, "why", &json);
}

static void publish_changed_keys(struct br_agent *agent, struct live *live)
{
    struct br_json json = begin_event(br_wall_ms());
    struct bruit_kv_change change = {.cursor = live->kv_cursor};
    size_t count = 0;
    br_json_array(&json, "Keys");
    while (bruit_kv_next_change(agent->engine, change.cursor, br_bytes(NULL, 0), &change)) {
        count += change.is_gap ? KV_KEYS_MAX + 1 : 1;
        if (count <= KV_KEYS_MAX)
            br_json_text(&json, NULL, change.key);
    }
    live->kv_cursor = change.cursor;
    br_json_close(&json);
    br_json_bool(&json, "More", count > KV_KEYS_MAX);
    if (count > 0)
        publish_event(live, "kv", &json);
    br_blob_release(&json.out);
}

static void on_kv_timer(uv_timer_t *timer)
{
    publish_changed_keys(timer->data, br_feature_state(timer->data, &br_feature_live));
}

static bool flush_live_streams(struct br_agent *agent, bool is_late)
{
    (void)is_late;
    if (watched_state(agent) != NULL)
        publish_changed_keys(agent, watched_state(agent));
    return false; /* the HTTP server has the rest */
}

static void publish_engine_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct live *live = watched_state(agent);
    struct bruit_status_member member;
    struct bruit_user_event user;
    struct bruit_query query;
    if (live == NULL)
        return;
    if (bruit_status_event(event, &member) == 0)
        publish_member(agent, live, member.name);
    else if (event->type == BRUIT_EVENT_MEMBER && event->changes & (BRUIT_CHANGE_SUSPECTED | BRUIT_CHANGE_CLEARED))
        publish_member(agent, live, bruit_member_name(agent->engine, event->node));
    else if (bruit_event_read(event, &user) == 0)
        publish_message(live, "user", user.name, user.payload, user.ltime);
    else if (bruit_query_read(event, &query) == 0 && !query.is_internal)
        publish_message(live, "query", query.name, query.payload, query.ltime);
    else if (event->type == BRUIT_EVENT_KV_CHANGED)
        br_agent_ensure_timer(agent, &live->kv_timer, on_kv_timer, KV_PERIOD);
}

static void on_beat_timer(uv_timer_t *timer)
{
    struct live *live = watched_state(timer->data);
    if (live == NULL)
        return;
    BR_LIST_EACH_SAFE(link, &live->streams)
        br_http_send_text(BR_LIST_OF(link, struct br_http_request, link), br_bytes_text(":\n\n"));
    br_agent_start_timer(timer->data, timer, on_beat_timer, BEAT_PERIOD);
}

/* Prepares for the first stream, and skips what happened while none was open. */
static void start_watching(struct br_agent *agent, struct live *live)
{
    BR_ASSERT(watched_state(agent) == NULL);
    if (live->streams.next == NULL) {
        br_list_init(&live->streams);
        live->watch.changed = publish_changed_services;
        br_agent_watch_catalog(agent, &live->watch);
    }
    br_agent_start_timer(agent, &live->beat_timer, on_beat_timer, BEAT_PERIOD);
    live->catalog_index = br_agent_catalog(agent)->index;
    publish_changed_keys(agent, live);
}

static void serve_stream(struct br_http_request *request)
{
    struct live *live = request->state;
    if (!br_agent_prepare_catalog(request->agent) && br_http_retry_soon(request))
        return;
    if (watched_state(request->agent) == NULL)
        start_watching(request->agent, live);
    br_http_stream(request, &live->streams);
    br_http_send_event(request, "ready", br_bytes_text("{}"));
}

static const struct br_http_route routes[] = {
    {.path = "/v1/bruit/stream", .handle = serve_stream, .methods = BR_HTTP_GET}, {0}};

const struct br_feature br_feature_live = {.state_size = sizeof(struct live),
                                           .routes = routes,
                                           .engine_event = publish_engine_event,
                                           .flush_readers = flush_live_streams};
