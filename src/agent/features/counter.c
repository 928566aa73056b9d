/*
 * The commands `counter-add`, `counter-get`, `counter-list` and `counter-reset`, and their routes below /v1/bruit.
 *
 * An add and a reset are one write each, and wait as `kv-put` does. A token needs the scope of a key of that name.
 */
#include "agent/features/kv.h"

#include "agent/api/command.h"
#include "agent/core/gate.h"
#include "agent/http/feature.h"
#include "module/kv_hidden.h"
#include "text/reply.h"

#include <bruit/counter.h>

/* One page of a list takes a few milliseconds. */
#define PAGE_COUNTERS 1024

/* The default of a write's timeout, and the time for which an HTTP request waits before its command runs. */
#define WRITE_PATIENCE (5 * BRUIT_SECOND)

struct counter_args {
    struct bruit_bytes name, prefix, after;
    int64_t amount;
    struct bruit_kv_write how;
    uint32_t limit;
    bool allows_stale;
};

static const struct br_mp_field add_fields[] = {
    BR_RPC_FIELD(counter_args, how.ack, "Ack", U32, 0),
    BR_RPC_FIELD(counter_args, how.ack_zones, "AckZones", U32, 1),
    BR_RPC_FIELD(counter_args, amount, "Amount", I64, 2),
    BR_RPC_FIELD(counter_args, name, "Name", BYTES, 3),
    BR_RPC_FIELD(counter_args, how.ttl, "TTL", U64, 4),
    BR_RPC_FIELD(counter_args, how.ack_timeout, "Timeout", U64, 5),
};
static const struct br_mp_field reset_fields[] = {
    BR_RPC_FIELD(counter_args, how.ack, "Ack", U32, 0),
    BR_RPC_FIELD(counter_args, how.ack_zones, "AckZones", U32, 1),
    BR_RPC_FIELD(counter_args, name, "Name", BYTES, 2),
    BR_RPC_FIELD(counter_args, how.ack_timeout, "Timeout", U64, 3),
};
static const struct br_mp_field get_fields[] = {
    BR_RPC_FIELD(counter_args, name, "Name", BYTES, 0),
    BR_RPC_FIELD(counter_args, allows_stale, "Stale", FLAG, 1),
};
static const struct br_mp_field list_fields[] = {
    BR_RPC_FIELD(counter_args, after, "After", BYTES, 0),
    BR_RPC_FIELD(counter_args, limit, "Limit", U32, 1),
    BR_RPC_FIELD(counter_args, prefix, "Prefix", BYTES, 2),
    BR_RPC_FIELD(counter_args, allows_stale, "Stale", FLAG, 3),
};

/* ------------------------------------------------------------------ commands */

static const char *execute_counter_add(struct br_request *request)
{
    const struct counter_args *args = request->args;
    return br_request_write_counter(request, args->name, &args->amount, &args->how);
}

static const char *execute_counter_reset(struct br_request *request)
{
    const struct counter_args *args = request->args;
    return br_request_write_counter(request, args->name, NULL, &args->how);
}

static void write_counter(struct br_blob *out, struct bruit_bytes name, const struct bruit_counter *counter)
{
    br_pack_map(out, NULL, 4);
    br_pack_int(out, "Count", counter->count);
    br_pack_uint(out, "Entries", counter->entries);
    br_rpc_write_bytes(out, "Name", name);
    br_pack_uint(out, "TTL", counter->ttl);
}

/* A count is a sum over keys that the agent may lack, so it passes the gate as a list of keys does. */
static const char *gate_counters(struct br_request *request, bool is_empty)
{
    const struct counter_args *args = request->args;
    uint32_t flags = (is_empty ? BRUIT_READ_EMPTY : 0) | (args->allows_stale ? BRUIT_READ_STALE : 0);
    return br_gate_read(request, BRUIT_READ_KEYS, BR_GATE_NO_NAME, flags);
}

static const char *execute_counter_get(struct br_request *request)
{
    const struct counter_args *args = request->args;
    struct bruit_counter counter;
    int error = bruit_counter_get(request->agent->engine, args->name, &counter, br_agent_now(request->agent));
    if (error != 0) {
        const char *why = br_request_explain_counter(request, error);
        return why != NULL ? why : br_agent_strerror(error);
    }
    write_counter(request->out, args->name, &counter);
    return gate_counters(request, counter.entries == 0);
}

static const char *execute_counter_list(struct br_request *request)
{
    const struct counter_args *args = request->args;
    struct bruit_bytes name = args->after;
    struct bruit_counter counter;
    bruit_time now = br_agent_now(request->agent);
    size_t limit = args->limit == 0 || args->limit > PAGE_COUNTERS ? PAGE_COUNTERS : args->limit, count = 0;
    int error = 0;
    br_pack_map(request->out, NULL, 2);
    size_t list = br_rpc_begin(request->out, "Counters");
    while (count < limit &&
           (error = bruit_counter_next(request->agent->engine, args->prefix, &name, &counter, now)) == 0) {
        write_counter(request->out, name, &counter);
        count++;
    }
    br_rpc_end_counted_array(request->out, list, count);
    br_pack_bool(request->out, "Last", error == BRUIT_ENOENT);
    if (error != 0 && error != BRUIT_ENOENT)
        return br_agent_strerror(error);
    return gate_counters(request, count == 0 && args->after.size == 0);
}

static const struct br_rpc_command commands[] = {
    {"counter-add", execute_counter_add, BR_RPC_BODY(add_fields), .rule = {BR_WRITE_KEY, "Name"},
     .cancel = br_agent_cancel_write, .is_batched = true},
    {"counter-get", execute_counter_get, BR_RPC_BODY(get_fields), .rule = {BR_READ_KEY, "Name"}, .is_batched = true},
    {"counter-list", execute_counter_list, BR_RPC_BODY(list_fields), .rule = {BR_READ_KEY, "Prefix"}},
    {"counter-reset", execute_counter_reset, BR_RPC_BODY(reset_fields), .rule = {BR_WRITE_KEY, "Name"},
     .cancel = br_agent_cancel_write},
    {0},
};

/* ------------------------------------------------------------------ HTTP */

/* 503 promises that nothing has changed. A client that repeats an add after 500 may count it twice. */
static void write_change_answer(struct br_http_request *request, const char *error, struct bruit_bytes body)
{
    struct br_decoder decoder = {.lists = NULL};
    struct br_reader r;
    BR_ASSERT(error == NULL);
    struct bruit_bytes shortfall = br_reply_text((struct br_reply){.decoder = &decoder, .encoded = body}, "Error");
    br_reader_init(&r, body);
    if (shortfall.size > 0)
        br_http_fail(request, 500, "The counter has changed, but %.*s", BR_PRINT_BYTES(shortfall));
    else
        br_api_write_json(&request->json, NULL, &r);
}

enum { GET, LIST, ADD, RESET };

/* clang-format off */
#define NAME_FIELD {"name", "Name", BR_API_NAME, NULL}
#define STALE_FIELD {"stale", "Stale", BR_API_FLAG, "false"}
#define WRITE_FIELDS NAME_FIELD, {"ack", "Ack", BR_API_COUNT, "0"}, {"ack-zones", "AckZones", BR_API_COUNT, "0"}, \
    {"timeout", "Timeout", BR_API_DURATION, "5s"}

static const struct br_api_command http_commands[] = {
    [GET] = {"counter-get", 500, .fields = (const struct br_api_field[]){NAME_FIELD, STALE_FIELD, {0}}},
    [LIST] = {"counter-list", 500, .fields = (const struct br_api_field[]){
        {"prefix", "Prefix", BR_API_TEXT, ""},
        {"after", "After", BR_API_TEXT, ""},
        {"limit", "Limit", BR_API_COUNT, "0"}, STALE_FIELD, {0}}},
    [ADD] = {"counter-add", 503, .write_answer = write_change_answer, .fields = (const struct br_api_field[]){
        WRITE_FIELDS, {"amount", "Amount", BR_API_INTEGER, "1"}, {"ttl", "TTL", BR_API_DURATION, "0"}, {0}}},
    [RESET] = {"counter-reset", 503, .write_answer = write_change_answer, .fields = (const struct br_api_field[]){
        WRITE_FIELDS, {0}}},
};
/* clang-format on */

static void serve_counter_read(struct br_http_request *request)
{
    if (br_gate_http_read(request, BRUIT_READ_KEYS, BR_GATE_NO_NAME))
        br_api_serve_command(request, &http_commands[request->route->variant]);
}

/* Only an RPC client's command can be postponed. So we hold the HTTP request back for the sync and earlier writes. */
static void serve_counter_change(struct br_http_request *request)
{
    char why[BR_WHY_MAX];
    struct bruit_engine *engine = request->agent->engine;
    const char *timeout = br_http_param(request, "timeout");
    bruit_time patience = WRITE_PATIENCE;
    if (timeout != NULL && br_duration_parse(&patience, timeout, why) != 0)
        patience = 0; /* the command refuses it */
    bool is_plain = br_http_param(request, "ack") == NULL && br_kv_default_ack(engine) == 0;
    if (!br_agent_is_synced(request->agent) && patience > 0 &&
        br_http_postpone(request, is_plain ? patience : br_time_min(patience, BR_GATE_PATIENCE)))
        return;
    if (!br_kv_would_wait(engine, BR_GATE_NO_NAME, is_plain) || !br_http_retry_within(request, patience))
        br_api_serve_command(request, &http_commands[request->route->variant]);
}

/* An add is no PUT, which clients and proxies repeat by themselves. */
static const struct br_http_route routes[] = {
    {"/v1/bruit/counter/*", serve_counter_read, BR_HTTP_GET, .variant = GET, .rule = {BR_READ_KEY, "name"},
     .params = "name|stale"},
    {"/v1/bruit/counter/*", serve_counter_change, BR_HTTP_POST, .variant = ADD, .takes_any_type = true,
     .rule = {BR_WRITE_KEY, "name"}, .params = "name|amount|ttl|ack|ack-zones|timeout"},
    {"/v1/bruit/counter/*", serve_counter_change, BR_HTTP_DELETE, .variant = RESET, .rule = {BR_WRITE_KEY, "name"},
     .params = "name|ack|ack-zones|timeout"},
    {"/v1/bruit/counters", serve_counter_read, BR_HTTP_GET, .variant = LIST, .rule = {BR_READ_KEY, "prefix"},
     .params = "prefix|after|limit|stale"},
    {0},
};

const struct br_feature br_feature_counters = {.commands = commands, .routes = routes};
