/*
 * The commands `maintenance-set`, `maintenance-end` and `maintenance-list`, and /v1/bruit/maintenance: marks, which
 * take any node, instance or tag out of rotation (docs/reference/maintenance.md).
 *
 * A mark is a key, and is written as `kv-put` writes one. Each reader applies it; this feature only decides whether it
 * may be set or ended. The maintenance that an agent keeps for itself is in agent/service.
 */
#include "agent/features/kv.h"

#include "agent/api/command.h"
#include "agent/common/host.h"
#include "agent/core/gate.h"
#include "agent/http/feature.h"
#include "agent/maintenance/report.h"
#include "base/encoding/utf8.h"
#include "module/kv_hidden.h"
#include "text/reply.h"

/* As for any key. */
#define MARK_TTL_MAX (UINT64_C(10) * 365 * 24 * 3600 * BRUIT_SECOND)

/* The web page gives a request up after 15 s, and should hear of a stuck disk before that. */
#define MARK_TIMEOUT (5 * BRUIT_SECOND)

/* Their list is built in one piece. */
#define MARKS_MAX 500
/* Tokens with scopes get a part of that, and each a part of the part. Else one team could block the others' marks. */
#define SCOPED_MARKS_MAX 400
#define OWN_MARKS_MAX 100

struct mark_args {
    struct bruit_bytes node, id, name, tag, reason;
    bruit_time duration, timeout;
    bool is_forced, is_self;
};

static const struct br_mp_field mark_fields[] = {
    BR_RPC_FIELD(mark_args, duration, "For", U64, 0),
    BR_RPC_FIELD(mark_args, is_forced, "Force", FLAG, 1),
    BR_RPC_FIELD(mark_args, id, "ID", BYTES, 2),
    BR_RPC_FIELD(mark_args, node, "Node", BYTES, 3),
    BR_RPC_FIELD(mark_args, reason, "Reason", BYTES, 4),
    BR_RPC_FIELD(mark_args, is_self, "Self", FLAG, 5),
    BR_RPC_FIELD(mark_args, tag, "Tag", BYTES, 6),
    BR_RPC_FIELD(mark_args, timeout, "Timeout", U64, 7),
    BR_RPC_FIELD(mark_args, name, "Name", BYTES, BR_MP_NO_PLACE),
};

/* The mark that a request names, with room for its texts. */
struct asked_mark {
    struct br_mark mark;
    char node[BRUIT_NAME_MAX + 1], id[BRUIT_SERVICE_ID_MAX + 1], tag[BR_KV_KEY_MAX + 1], reason[BR_MARK_REASON_MAX + 1];
    char name[BRUIT_SERVICE_ID_MAX + 1], key[BR_KV_KEY_MAX + 2];
};

/* Returns false for a text that is too long, or has a zero byte. */
static bool copy_mark_text(char *out, size_t size, struct bruit_bytes text)
{
    (void)snprintf(out, size, "%.*s", BR_PRINT_BYTES(text));
    return strlen(out) == text.size;
}

static const char *refuse_invalid(struct br_request *request, const char *rule)
{
    return br_request_error(request, "%s%s", br_rpc_error_text(BR_RPC_INVALID_MARK), rule);
}

/* Returns NULL or the error. */
static const char *read_asked_mark(struct br_request *request, struct asked_mark *out)
{
    const struct mark_args *args = request->args;
    struct bruit_bytes node = args->is_self ? br_agent_self(request->agent).name : args->node, key, value;
    out->mark = (struct br_mark){out->node, out->id, "", out->tag, request->agent->options.name, out->reason, 0, 0};
    if (!copy_mark_text(out->reason, sizeof out->reason, args->reason) || !br_is_utf8(args->reason))
        return refuse_invalid(request, "a reason has at most 1024 bytes of UTF-8, and no zero byte");
    if (!copy_mark_text(out->node, sizeof out->node, node) || !copy_mark_text(out->id, sizeof out->id, args->id) ||
        !copy_mark_text(out->tag, sizeof out->tag, args->tag) ||
        !copy_mark_text(out->name, sizeof out->name, args->name))
        return refuse_invalid(request, "its names are too long, or have a zero byte");
    if (node.size > 0 ? args->tag.size > 0 : args->tag.size == 0 || args->id.size > 0)
        return refuse_invalid(request, "name a node, a node and one of its services, or only a tag");
    /* An empty value is most likely a variable that a script has not set. */
    if (args->tag.size > 0 && (!br_pair_split(out->tag, &key, &value) || key.size == 0 || value.size == 0))
        return refuse_invalid(request, "write the tag as key=value, such as zone=a");
    if (args->duration > MARK_TTL_MAX || (args->duration != 0 && args->duration < BRUIT_MILLISECOND))
        return refuse_invalid(request, "it lasts from 1ms to 10 years, or until it is ended");
    return NULL;
}

static bool allows_mark(struct br_request *request, const struct br_mark *mark)
{
    const struct br_token *token = br_request_token(request);
    return mark->id[0] == 0 ? br_token_allows_part(token, "the mark of a whole node or a tag", request->why)
                            : br_token_allows(token, BR_WRITE_SERVICE, br_bytes_string(mark->service), request->why);
}

/*
 * An ID has a mark for each service that was marked under it. Moves `key`, which is empty at first, to the next mark of
 * the target. The caller may write in between.
 */
static bool next_mark_of_target(const struct br_request *request, const struct asked_mark *asked,
                                char key[BR_KV_KEY_MAX + 2], struct br_mark *out)
{
    const char *prefix = BR_MARK_KEY(&(struct br_mark){.node = asked->node, .id = asked->id, .tag = asked->tag});
    struct bruit_kv_entry entry = {.key = br_bytes_string(key)};
    if (!br_marks_next(request->agent->engine, prefix, &entry, out) || strcmp(out->tag, asked->tag) != 0)
        return false;
    (void)br_mark_key(out, key);
    return true;
}

static bool is_stored_mark(const struct br_request *request, const char *key)
{
    return bruit_kv_get(request->agent->engine, br_bytes_string(key), 0, &(struct bruit_kv_entry){0}) == 0;
}

/*
 * Completes the mark from the catalogue, or from a stored mark that the token may change: that can be changed and ended
 * also when its member has been pruned or its service is gone. Returns NULL or the refusal.
 */
static const char *admit_mark(struct br_request *request, struct asked_mark *asked, bool is_end)
{
    struct br_mark stored, *mark = &asked->mark;
    char key[BR_KV_KEY_MAX + 2] = "";
    const char *refusal = br_gate_command(request, BR_GATE_PATIENCE);
    if (refusal != NULL || !br_catalog_gate_command(request))
        return refusal != NULL ? refusal : BR_GATE_UNSYNCED;
    bool is_named = is_end && asked->name[0] != 0;
    mark->service = is_named ? asked->name : "";
    refusal = is_named ? NULL : br_target_resolve(request, mark);
    bool is_gone = refusal != NULL;
    bool is_chosen =
        !is_gone && (!is_end || is_named || (is_stored_mark(request, BR_MARK_KEY(mark)) && allows_mark(request, mark)));
    while (!is_chosen && next_mark_of_target(request, asked, key, &stored)) {
        is_chosen = allows_mark(request, &stored);
        mark->service = is_chosen || is_gone ? stored.service : mark->service;
        refusal = NULL;
    }
    if (refusal != NULL)
        return refusal;
    if (!allows_mark(request, mark))
        return br_request_deny(request, &request->agent->access);
    if (strlen(br_mark_key(mark, asked->key)) > BR_KV_KEY_MAX)
        return refuse_invalid(request, "its names are too long together");
    return NULL;
}

/* An empty `value` ends the mark. */
static const char *write_mark(struct br_request *request, const struct asked_mark *asked, struct bruit_bytes value)
{
    const struct mark_args *args = request->args;
    char flags[BR_WHY_MAX];
    (void)br_target_flags(&asked->mark, flags); /* the write ends the life of the mark's texts */
    const char *error = br_request_write_live(request, br_bytes_string(asked->key), value,
                                              value.size > 0 ? args->duration : 0, args->timeout);
    if (error == NULL)
        BR_LOG(request->agent, INFO, "The mark of maintenance %s is %s, by %s", flags, value.size > 0 ? "set" : "ended",
               BR_REQUEST_WHO(request));
    return error;
}

static const char *require_room_for_mark(struct br_request *request)
{
    struct br_mark mark;
    struct bruit_kv_entry entry = {0};
    bool is_scoped = !br_request_token(request)->writes_all;
    size_t count = 0, own_count = 0, limit = is_scoped ? SCOPED_MARKS_MAX : MARKS_MAX;
    for (; count < limit && br_marks_next(request->agent->engine, BR_MARK_PREFIX, &entry, &mark); count++)
        own_count += is_scoped && allows_mark(request, &mark);
    if (own_count >= OWN_MARKS_MAX)
        return br_request_error(request,
                                "%sthe limit of %d marks within this token's scopes is reached: end some first",
                                br_rpc_error_text(BR_RPC_INVALID_MARK), OWN_MARKS_MAX);
    if (count < limit)
        return NULL;
    return br_request_error(request,
                            "%sthe limit of %zu marks%s is reached: end some first. One -tag covers many nodes",
                            br_rpc_error_text(BR_RPC_INVALID_MARK), limit, is_scoped ? " for tokens with scopes" : "");
}

static const char *execute_maintenance_set(struct br_request *request)
{
    const struct mark_args *args = request->args;
    struct asked_mark asked;
    uint8_t value[BR_MARK_SIZE_MAX];
    struct br_writer w;
    const char *refusal = read_asked_mark(request, &asked);
    if (refusal == NULL)
        refusal = admit_mark(request, &asked, false);
    if (refusal == NULL && !is_stored_mark(request, asked.key))
        refusal = require_room_for_mark(request);
    if (refusal == NULL && !args->is_forced)
        refusal = br_target_spare_last(request, &asked.mark);
    if (refusal != NULL)
        return refusal;
    asked.mark.set_ms = br_wall_ms();
    asked.mark.until_ms = args->duration == 0 ? 0 : asked.mark.set_ms + args->duration / BRUIT_MILLISECOND;
    br_writer_init(&w, value, sizeof value);
    br_mark_encode(&w, &asked.mark);
    return write_mark(request, &asked, br_writer_bytes(&w));
}

/* The marks of earlier services with this ID hold nothing out, so the answer does not wait for their end. */
static void end_other_marks(struct br_request *request, const struct asked_mark *asked)
{
    struct br_mark stored;
    for (char key[BR_KV_KEY_MAX + 2] = ""; asked->name[0] == 0 && next_mark_of_target(request, asked, key, &stored);)
        if (strcmp(key, asked->key) != 0 && allows_mark(request, &stored)) /* one that stays is still listed */
            (void)bruit_kv_delete(request->agent->engine, br_bytes_string(key), NULL, NULL,
                                  br_agent_now(request->agent));
}

static const char *execute_maintenance_end(struct br_request *request)
{
    struct asked_mark asked;
    const char *refusal = read_asked_mark(request, &asked);
    if (refusal == NULL)
        refusal = admit_mark(request, &asked, true);
    if (refusal == NULL)
        refusal = write_mark(request, &asked, br_bytes(NULL, 0));
    if (refusal == NULL)
        end_other_marks(request, &asked);
    if (refusal == NULL || br_rpc_error_parse(br_bytes_string(refusal)) != BR_RPC_NO_SUCH_KEY)
        return refusal;
    br_pack_map(request->out, NULL, 2);
    br_pack_string(request->out, "Error", "");
    br_pack_bool(request->out, "Missing", true);
    return NULL;
}

static const char *execute_maintenance_list(struct br_request *request)
{
    const struct mark_args *args = request->args;
    struct asked_mark asked;
    bool has_target = args->is_self || args->node.size + args->id.size + args->tag.size > 0;
    const char *refusal = has_target ? read_asked_mark(request, &asked) : NULL;
    /* An agent's own maintenance does not wait for the cluster, so neither does the remark that follows it. */
    if (refusal == NULL)
        refusal = br_gate_command(request, args->is_self ? 0 : BR_GATE_PATIENCE);
    if (refusal == NULL && has_target && !br_catalog_gate_command(request))
        refusal = BR_GATE_UNSYNCED;
    if (refusal != NULL)
        return refusal;
    if (has_target)
        br_marks_write_holds(request->agent, &asked.mark, request->out);
    else
        br_marks_write_list(request->agent, request->out);
    br_marks_write_lagging(request->agent, request->out);
    br_rpc_end_map(request->out, 0);
    return NULL;
}

static const struct br_rpc_command commands[] = {
    {"maintenance-end", execute_maintenance_end, BR_RPC_BODY(mark_fields), .rule = {.right = BR_WRITE_SOME_SERVICE},
     .cancel = br_agent_cancel_write},
    {"maintenance-list", execute_maintenance_list, BR_RPC_BODY(mark_fields), .rule = {.right = BR_READ_SERVICES}},
    {"maintenance-set", execute_maintenance_set, BR_RPC_BODY(mark_fields), .rule = {.right = BR_WRITE_SOME_SERVICE},
     .cancel = br_agent_cancel_write},
    {0},
};

/* ------------------------------------------------------------------ HTTP */

static void write_mark_answer(struct br_http_request *request, const char *error, struct bruit_bytes body)
{
    struct br_decoder decoder = {.lists = NULL};
    struct br_reader r;
    BR_ASSERT(error == NULL);
    struct bruit_bytes shortfall = br_reply_text((struct br_reply){.decoder = &decoder, .encoded = body}, "Error");
    br_reader_init(&r, body);
    if (shortfall.size > 0)
        br_http_fail(request, 500, "The mark has changed, but %.*s", BR_PRINT_BYTES(shortfall));
    else
        br_api_write_json(&request->json, NULL, &r);
}

/* clang-format off */
#define TARGET_FIELDS {"node", "Node", BR_API_TEXT, ""}, {"id", "ID", BR_API_TEXT, ""}, {"tag", "Tag", BR_API_TEXT, ""}
#define TIMEOUT_FIELD {"timeout", "Timeout", BR_API_DURATION, "5s"}

static const struct br_api_command mark_commands[] = {
    {"maintenance-list", 503, .fields = (const struct br_api_field[]){
        TARGET_FIELDS, {"self", "Self", BR_API_FLAG, "false"}, {0}}},
    {"maintenance-set", 503, .write_answer = write_mark_answer, .fields = (const struct br_api_field[]){
        TARGET_FIELDS, TIMEOUT_FIELD,
        {"reason", "Reason", BR_API_TEXT, ""},
        {"for", "For", BR_API_DURATION, "0"},
        {"force", "Force", BR_API_FLAG, "false"}, {0}}},
    {"maintenance-end", 503, .write_answer = write_mark_answer, .fields = (const struct br_api_field[]){
        TARGET_FIELDS, TIMEOUT_FIELD, {"name", "Name", BR_API_TEXT, ""}, {0}}},
};
/* clang-format on */

/* A command cannot wait for an HTTP client, so the request waits first: for the sync, and for earlier writes. */
static void serve_marks(struct br_http_request *request)
{
    struct br_mark target = {.node = br_http_param(request, "node"),
                             .id = br_http_param(request, "id"),
                             .tag = br_http_param(request, "tag")};
    struct bruit_engine *engine = request->agent->engine;
    if (target.id != NULL && target.id[0] == 0) { /* an unset variable must not take the whole node out */
        br_http_fail(request, 400, "The parameter 'id' is empty: name a service, or leave it out for the whole node");
        return;
    }
    bool is_of_self = br_http_param(request, "self") != NULL; /* see execute_maintenance_list() */
    if ((!is_of_self && !br_gate_http(request)) ||
        (!br_agent_prepare_catalog(request->agent) && br_http_retry_soon(request)))
        return;
    if (target.node != NULL && target.id != NULL) {
        const struct br_catalog_node *node = br_catalog_find_node(br_agent_catalog(request->agent), target.node);
        const struct br_catalog_instance *instance = br_catalog_find_instance(node, target.id);
        target.service = instance != NULL ? br_instance_name(instance) : br_http_param(request, "name");
    }
    const char *key = BR_MARK_KEY(&target);
    bool is_missing = request->method == BR_HTTP_DELETE && !br_kv_is_deletable(engine, br_bytes_string(key));
    if (request->method != BR_HTTP_GET && br_kv_would_wait(engine, br_bytes_string(is_missing ? key : ""), true) &&
        br_http_retry_within(request, MARK_TIMEOUT))
        return;
    br_api_serve_command(request, &mark_commands[request->route->variant]);
}

static const struct br_http_route routes[] = {
    {"/v1/bruit/maintenance", serve_marks, BR_HTTP_GET, .variant = 0, .rule.right = BR_READ_SERVICES,
     .params = "node|id|tag|self"},
    {"/v1/bruit/maintenance", serve_marks, BR_HTTP_PUT, .variant = 1, .rule.right = BR_WRITE_SOME_SERVICE,
     .params = "node|id|tag|reason|for|force|timeout"},
    {"/v1/bruit/maintenance", serve_marks, BR_HTTP_DELETE, .variant = 2, .rule.right = BR_WRITE_SOME_SERVICE,
     .params = "node|id|name|tag|timeout"},
    {0},
};

const struct br_feature br_feature_maintenance = {.commands = commands, .routes = routes};
