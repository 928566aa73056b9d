/* The routes of /v1/bruit and of the page (docs/reference/http.md). live.c has the stream. */
#include "agent/api/feature.h"

#include "agent/api/cluster.h"
#include "agent/api/files.h"
#include "agent/api/keys.h"
#include "agent/catalog/feature.h"
#include "agent/core/gate.h"
#include "agent/http/feature.h"
#include "text/reply.h"
#include "text/spelling.h"

#define DATAGRAM_SIZE_MAX 65536

enum variant {
    WHY,
    EVENT,
    QUERY,
    OWNERS,
    SHARES,
    VALUES,
    AGGREGATE,
    PUBLISH,
    WITHDRAW,
    TOP,
    KEYS,
    KEY,
    STORE,
    CERTIFICATES,
    LOCAL,
    VARIANTS
};

/* Takes only the dates from `stats`. The rest has the command lines of handlers, which may hold secrets. */
static void write_certificates(struct br_http_request *request, const char *error, struct bruit_bytes body)
{
    static const char *const maps[][2] = {{"tls", "TLS"}, {"https", "HTTPS"}};
    struct br_decoder decoder = {.lists = NULL};
    struct br_reply stats = {.decoder = &decoder, .encoded = body};
    BR_ASSERT(error == NULL);
    br_json_object(&request->json, NULL);
    for (size_t i = 0; i < sizeof maps / sizeof maps[0]; i++) {
        if (br_reply_type(stats, maps[i][0]) != BR_MP_MAP)
            continue;
        struct br_reply dates = br_reply_field(stats, maps[i][0]);
        struct bruit_bytes seconds = br_reply_text(dates, "expires_in_seconds");
        br_json_object(&request->json, maps[i][1]);
        br_json_printf(&request->json, "SecondsLeft", "%.*s", BR_PRINT_BYTES(seconds));
        br_json_bool(&request->json, "Due", br_reply_is(dates, "renewal", "due"));
        br_json_close(&request->json);
    }
}

/* clang-format off */
#define FIELDS(...) .fields = (const struct br_api_field[]){__VA_ARGS__, {0}}
#define NAME {"name", "Name", BR_API_NAME, NULL}
#define ANY_NAME {"name", "Name", BR_API_NAME, ""}
#define PAYLOAD {NULL, "Payload", BR_API_BODY, NULL}

static const struct br_api_command commands[VARIANTS] = {
    [WHY] = {"why", 400, FIELDS(ANY_NAME,
        {"earlier", "Earlier", BR_API_FLAG, "true"})},
    [EVENT] = {"event", 400, FIELDS(NAME, PAYLOAD,
        {"coalesce", "Coalesce", BR_API_FLAG, "false"})},
    [QUERY] = {"query", 400, FIELDS(NAME, PAYLOAD,
        {"ack", "RequestAck", BR_API_FLAG, "true"},
        {"node", "FilterNodes", BR_API_LIST, NULL},
        {"tag", "FilterTags", BR_API_PAIRS, NULL},
        {"relay-factor", "RelayFactor", BR_API_COUNT, "0"},
        {"timeout", "Timeout", BR_API_DURATION, "0"},
        {"until", "Until", BR_API_TEXT, "responded"}), .records = BR_API_COLLECTED},
    [OWNERS] = {"owner", 400, FIELDS(
        {"key", "Keys", BR_API_LIST, NULL},
        {"tag", "Tags", BR_API_PAIRS, NULL},
        {"shares", "Shares", BR_API_FLAG, "false"},
        {"count", "Count", BR_API_COUNT, "1"})},
    [SHARES] = {"owner-shares", 503, FIELDS({0})},
    [VALUES] = {"agg-list", 400, FIELDS(ANY_NAME)},
    [AGGREGATE] = {"agg-ask", 400, FIELDS(NAME,
        {"what", "What", BR_API_TEXT, "mean"},
        {"quantile", "Argument", BR_API_NUMBER, "0.5"})},
    [PUBLISH] = {"agg-publish", 400, FIELDS(NAME,
        {"number", "Number", BR_API_NUMBER, "nan"},
        {"text", "Text", BR_API_TEXT, ""})},
    [WITHDRAW] = {"agg-withdraw", 404, FIELDS(NAME)},
    [TOP] = {"agg-top", 400, FIELDS(NAME,
        {"count", "Count", BR_API_COUNT, "10"})},
    [KEYS] = {"kv-list", 400, FIELDS(
        {"prefix", "Prefix", BR_API_TEXT, ""},
        {"after", "After", BR_API_TEXT, ""},
        {"limit", "Limit", BR_API_COUNT, "0"},
        {"values", "Values", BR_API_FLAG, "false"})},
    [KEY] = {"kv-get", 404, FIELDS(
        {"key", "Key", BR_API_NAME, NULL},
        {"all", "All", BR_API_FLAG, "true"})},
    [STORE] = {"kv-stat", 503, FIELDS({0})},
    [CERTIFICATES] = {"stats", 503, FIELDS({0}), .write_answer = write_certificates},
    [LOCAL] = {"service-local", 503, FIELDS({0})},
};
/* clang-format on */

/* The command cannot wait at the gate for an HTTP client, so the request does. Returns false if it must. */
static bool pass_gate(struct br_http_request *request)
{
    const char *prefix = br_http_param(request, "prefix");
    switch (request->route->variant) {
    case KEY: return br_gate_http_read(request, BRUIT_READ_KEY, br_bytes_string(request->rest));
    case KEYS: return br_gate_http_read(request, BRUIT_READ_KEYS, br_bytes_string(prefix == NULL ? "" : prefix));
    case OWNERS:
    case SHARES: return br_gate_http_read(request, BRUIT_READ_MEMBERS, BR_GATE_NO_NAME);
    case VALUES:
    case AGGREGATE:
    case TOP: return br_gate_http_read(request, BRUIT_READ_AGGREGATE, BR_GATE_NO_NAME);
    default: return true;
    }
}

static bool is_gossiped(const struct br_http_request *request)
{
    return request->route->variant == EVENT || request->route->variant == QUERY;
}

static void serve_command(struct br_http_request *request)
{
    BR_ASSERT(request->route->variant < VARIANTS);
    const char *until = request->route->variant == QUERY ? br_http_param(request, "until") : NULL;
    if (until != NULL && !br_word_is_one_of(until, "responded|acked|timeout"))
        br_http_fail(request, 400, "The parameter 'until' must be responded, acked or timeout");
    else if (is_gossiped(request) && request->body.size > DATAGRAM_SIZE_MAX)
        br_http_fail(request, 413, "The %s must fit into one datagram: put large data into a key",
                     commands[request->route->variant].name);
    else if (pass_gate(request))
        br_api_serve_command(request, &commands[request->route->variant]);
}

static bool write_next_member(struct br_http_request *request)
{
    char why[BR_WHY_MAX];
    bool shows_services = br_token_allows(br_http_token(request), BR_READ_SERVICES, br_bytes(NULL, 0), why);
    const struct br_catalog *catalog = shows_services ? br_agent_catalog(request->agent) : NULL;
    struct bruit_status_member member;
    if (!bruit_status_next(request->agent->engine, &request->position, &member))
        return true;
    br_api_write_member(&request->json, request->agent, catalog, member.name);
    return false;
}

/* A member that joins meanwhile may be missing. The page has opened its stream before, and learns of it there. */
static void serve_members(struct br_http_request *request)
{
    if (!br_agent_prepare_catalog(request->agent) && br_http_retry_soon(request))
        return;
    struct br_agent *agent = request->agent;
    struct br_json *json = &request->json;
    const struct br_catalog *catalog = br_agent_catalog(agent);
    br_json_object(json, NULL);
    br_json_text(json, "Self", br_agent_self(agent).name);
    br_json_string(json, "Datacenter", catalog->datacenter);
    br_json_string(json, "Version", BRUIT_VERSION);
    br_json_array(json, "Members");
    br_http_write_in_slices(request, write_next_member);
}

/* The page shows no service while these reads fail, so they must fail whenever a list of services would be short. */
static void serve_catalog(struct br_http_request *request)
{
    if (!br_gate_http(request) || (!br_agent_prepare_catalog(request->agent) && br_http_retry_soon(request)))
        return;
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    uint32_t flags = catalog->service_count > 0 ? 0 : BRUIT_READ_EMPTY;
    const char *doubt = br_gate_why(request->agent, BRUIT_READ_SERVICES, BR_GATE_NO_NAME, flags);
    if (doubt != NULL)
        br_http_fail(request, 503, "%s", BR_SPELLED(doubt));
    else if (request->route->params != NULL)
        br_api_write_found_instances(request);
    else
        br_api_write_external_nodes(request);
}

/* Tells a client what its own token may do, so that the page offers and asks for nothing else. */
static void serve_token(struct br_http_request *request)
{
    static const char *const kinds[] = {[BR_SCOPE_KEY] = "key",
                                        [BR_SCOPE_TOPIC] = "topic",
                                        [BR_SCOPE_SERVICE] = "service",
                                        [BR_SCOPE_METRICS] = "metrics"};
    const struct br_token *token = br_http_token(request);
    struct br_json *json = &request->json;
    br_json_object(json, NULL);
    br_json_bool(json, "ReadsAll", token->reads_all);
    br_json_bool(json, "WritesAll", token->writes_all);
    br_json_array(json, "Scopes");
    for (size_t i = 0; i < token->grant_count; i++) {
        const struct br_grant *grant = &token->grants[i];
        if (grant->kind == BR_SCOPE_NONE)
            continue;
        br_json_object(json, NULL);
        br_json_string(json, "Kind", kinds[grant->kind]);
        br_json_text(json, "Name", grant->scope);
        br_json_bool(json, "Writes", grant->may_write);
        br_json_close(json);
    }
}

#define COMMAND(allowed, name, which, ...) \
    {.path = "/v1/bruit/" name, .handle = serve_command, .methods = (allowed), .variant = (which), __VA_ARGS__}

static const struct br_http_route routes[] = {
    {.path = "/", .handle = br_api_serve_file, .methods = BR_HTTP_GET | BR_HTTP_HEAD, .is_public = true},
    {.path = "/ui", .handle = br_api_serve_ui, .methods = BR_HTTP_GET | BR_HTTP_HEAD, .is_public = true},
    {.path = "/ui/*", .handle = br_api_serve_ui, .methods = BR_HTTP_GET | BR_HTTP_HEAD, .is_public = true},
    {.path = "/page/*", .handle = br_api_serve_file, .methods = BR_HTTP_GET | BR_HTTP_HEAD, .is_public = true},
    {.path = "/v1/bruit/members", .handle = serve_members, .methods = BR_HTTP_GET, .rule.right = BR_ANY_TOKEN},
    {"/v1/bruit/releases", br_api_serve_releases, BR_HTTP_GET, .rule.right = BR_ANY_TOKEN},
    {"/v1/bruit/external", serve_catalog, BR_HTTP_GET, .rule.right = BR_READ_SERVICES},
    {"/v1/bruit/instances", serve_catalog, BR_HTTP_GET, .rule.right = BR_READ_SERVICES, .params = "word..."},
    {"/v1/bruit/local", serve_command, BR_HTTP_GET, .variant = LOCAL, .rule.right = BR_READ_SERVICES},
    {"/v1/bruit/token", serve_token, BR_HTTP_GET, .rule.right = BR_ANY_TOKEN},
    {.path = "/v1/bruit/distances", .handle = br_api_serve_distances, .methods = BR_HTTP_GET},
    {.path = "/v1/bruit/doctor", .handle = br_api_serve_doctor, .methods = BR_HTTP_GET},
    COMMAND(BR_HTTP_GET, "why", WHY, .params = "name|earlier"),
    COMMAND(BR_HTTP_GET, "why/*", WHY, .params = "name|earlier"),
    COMMAND(BR_HTTP_PUT | BR_HTTP_POST, "event/*", EVENT, .params = "name|coalesce", .takes_body = true),
    COMMAND(BR_HTTP_PUT | BR_HTTP_POST, "query/*", QUERY,
            .params = "name|ack|node...|tag...|relay-factor|timeout|until", .takes_body = true),
    COMMAND(BR_HTTP_GET, "owners", OWNERS, .params = "key...|tag...|shares|count"),
    COMMAND(BR_HTTP_GET, "shares", SHARES, .params = NULL),
    COMMAND(BR_HTTP_GET, "aggregates", VALUES, .params = "name"),
    COMMAND(BR_HTTP_GET, "aggregate/*", AGGREGATE, .params = "name|what|quantile"),
    COMMAND(BR_HTTP_PUT, "aggregate/*", PUBLISH, .params = "name|number|text"),
    COMMAND(BR_HTTP_DELETE, "aggregate/*", WITHDRAW, .params = "name"),
    COMMAND(BR_HTTP_GET, "top/*", TOP, .params = "name|count"),
    COMMAND(BR_HTTP_GET, "store", STORE, .params = NULL),
    COMMAND(BR_HTTP_GET, "certificates", CERTIFICATES, .params = NULL),
    {"/v1/bruit/keys", serve_command, BR_HTTP_GET, .variant = KEYS, .rule = {BR_READ_KEY, "prefix"},
     .params = "prefix|after|limit|values"},
    {"/v1/bruit/key/*", serve_command, BR_HTTP_GET, .variant = KEY, .rule = {BR_READ_KEY, "key"}, .params = "key|all"},
    {"/v1/bruit/key/*", br_api_serve_edit, BR_HTTP_PUT, .rule = {BR_WRITE_KEY, "key"},
     .params = "key|version|ttl|owner|ack|ack-zones|timeout", .takes_body = true},
    {"/v1/bruit/key/*", br_api_serve_edit, BR_HTTP_DELETE, .rule = {BR_WRITE_KEY, "key"},
     .params = "key|version|ack|ack-zones|timeout"},
    {"/v1/bruit/folder", br_api_serve_folder, BR_HTTP_GET, .rule = {BR_READ_KEY, "prefix"}, .params = "prefix|page"},
    {0},
};

const struct br_feature br_feature_api = {.routes = routes};
