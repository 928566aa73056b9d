/*
 * The entries of kind `request`: one for each command or route that needs the right to write, unless it is refused.
 *
 * A request may carry a value or a secret anywhere, so an entry gets only the parts that its row below names. A request
 * without a row gets none. If a request changes the store, its entry is written just before the first change, and takes
 * its subject from there.
 */
#include "agent/history/sources/state.h"

#include "agent/http/input.h"
#include "agent/rpc/caller.h"
#include "agent/service/feature.h"
#include "agent/service/state.h"

/* A registration that has changed no record is parsed again for its subject, unless it is larger. */
#define REPARSED_SIZE_MAX 16384

enum {
    IS_SILENT = 1,     /* it reads, reports or publishes */
    IS_OF_KEYS = 2,    /* it counts only if it changes a key that the journal tells of */
    IS_LOCAL = 4,      /* it is about this member */
    IS_DEFINITION = 8, /* its body defines a service */
    IS_SILENT_WITH_FLAG = 16,
    IS_OF_ALL_KEYS = 32,
};

/* A part is a field of a command. For a route it is REST, or for `flag` a parameter. */
#define REST "*"

struct br_request_kind {
    const char *name; /* of a command, or the path of a route */
    unsigned traits;
    const char *member, *instance, *detail;
    const char *flag, *if_set, *if_unset; /* the detail that a switch gives */
};

/* clang-format off */
static const struct br_request_kind commands[] = {
    {"kv-put", .traits = IS_OF_KEYS},
    {"topic-publish", .traits = IS_SILENT},
    {"kv-delete", .traits = IS_OF_KEYS},
    {"counter-add", .traits = IS_SILENT},
    {"counter-reset", .traits = IS_SILENT},
    {"check-update", .traits = IS_SILENT},
    {"direct-send", .traits = IS_SILENT},
    {"direct-respond", .traits = IS_SILENT},
    {"direct-receive", .traits = IS_SILENT},
    {"agg-publish", .traits = IS_SILENT},
    {"agg-withdraw", .traits = IS_SILENT},
    {"heartbeat-set", .traits = IS_SILENT},
    {"heartbeat-delete", .traits = IS_SILENT},
    {"query", .traits = IS_SILENT},
    {"respond", .traits = IS_SILENT},
    {"handshake", .traits = IS_SILENT},
    {"auth", .traits = IS_SILENT},
    {"list-keys", .traits = IS_SILENT},
    {"compare-keys", .traits = IS_SILENT},
    {"token-list", .traits = IS_SILENT},
    {"service-process", .traits = IS_SILENT},
    {"service-register", .traits = IS_LOCAL | IS_DEFINITION},
    {"service-wrap", .traits = IS_LOCAL | IS_DEFINITION},
    {"service-deregister", IS_LOCAL, .instance = "ID"},
    {"service-unwrap", IS_LOCAL, .instance = "ID"},
    {"maintenance", IS_LOCAL, .instance = "ID", .flag = "Enable", .if_set = "enable", .if_unset = "disable"},
    {"maintenance-set", .member = "Node", .instance = "ID", .detail = "Tag"},
    {"maintenance-end", .member = "Node", .instance = "ID", .detail = "Tag"},
    {"force-leave", .member = "Node", .flag = "Prune", .if_set = "prune"},
    {"join", IS_SILENT_WITH_FLAG, .flag = "Probe"}, /* `doctor` only asks who is there */
    {"event", .detail = "Name"},
    {"tags", .traits = IS_LOCAL},
    {"leave", .traits = IS_LOCAL},
    {"reload", .traits = IS_LOCAL},
    {0},
};

static const struct br_request_kind routes[] = {
    {"/v1/kv/*", IS_OF_KEYS, .flag = "recurse"},
    {"/v1/agent/check/pass/*", .traits = IS_SILENT},
    {"/v1/agent/check/warn/*", .traits = IS_SILENT},
    {"/v1/agent/check/fail/*", .traits = IS_SILENT},
    {"/v1/agent/check/update/*", .traits = IS_SILENT},
    {"/v1/agent/service/register", .traits = IS_LOCAL | IS_DEFINITION},
    {"/v1/agent/service/deregister/*", IS_LOCAL, .instance = REST},
    {"/v1/agent/service/maintenance/*", IS_LOCAL, .instance = REST, .flag = "enable", .if_set = "enable",
     .if_unset = "disable"},
    {"/v1/agent/maintenance", IS_LOCAL, .flag = "enable", .if_set = "enable", .if_unset = "disable"},
    {"/v1/agent/check/register", .traits = IS_LOCAL},
    {"/v1/agent/check/deregister/*", IS_LOCAL, .detail = REST},
    {"/v1/agent/force-leave/*", .member = REST, .flag = "prune", .if_set = "prune"},
    {"/v1/agent/leave", .traits = IS_LOCAL},
    {"/v1/snapshot", .traits = IS_OF_ALL_KEYS}, /* a child process writes them, with a token of its own */
    {"/v1/event/fire/*", .detail = REST},
    {0},
};
/* clang-format on */

/* The last row has no name, and serves all others. */
static const struct br_request_kind *find_kind(const struct br_request_kind *kind, const char *name)
{
    while (kind->name != NULL && strcmp(kind->name, name) != 0)
        kind++;
    return kind;
}

/* ------------------------------------------------------------------ the parts of a request */

static struct bruit_bytes read_field(const struct br_request *request, const char *key)
{
    const struct bruit_bytes *text = key != NULL ? br_request_field(request, key) : NULL;
    return text != NULL ? *text : br_bytes(NULL, 0);
}

static bool is_field_set(const struct br_request *request, const char *key)
{
    const bool *flag = key != NULL ? br_request_field(request, key) : NULL;
    return flag != NULL && *flag;
}

static struct bruit_bytes read_rest(const struct br_http_request *request, const char *part)
{
    return br_bytes_string(part != NULL ? request->rest : "");
}

static bool is_param_set(const struct br_http_request *request, const char *name)
{
    const char *text = name != NULL ? br_http_param(request, name) : NULL;
    bool is_set;
    return text != NULL && (text[0] == 0 || (br_switch_parse(text, &is_set) && is_set));
}

/* The route's pattern, and not the request's path, which is the client's text. */
static struct bruit_bytes describe_route(const struct br_http_request *request, struct br_served *served)
{
    const char *method = request->method == BR_HTTP_PUT    ? "PUT "
                         : request->method == BR_HTTP_POST ? "POST "
                                                           : "DELETE ";
    struct br_writer w;
    br_writer_init(&w, (uint8_t *)served->action, sizeof served->action);
    br_write_bytes(&w, br_bytes_string(method));
    br_write_bytes(&w, br_bytes(request->route->path, strcspn(request->route->path, "*")));
    return br_writer_bytes(&w);
}

/* ------------------------------------------------------------------ before a request */

static void begin_request(struct br_sources *sources, const struct br_request_kind *kind, bool is_flag_set)
{
    struct br_served *served = &sources->served;
    const char *word = is_flag_set ? kind->if_set : kind->if_unset;
    served->kind = kind;
    served->is_noted = false;
    if (word != NULL)
        served->entry.detail = br_bytes_string(word);
    if (kind->traits & IS_LOCAL)
        served->entry.member = br_bytes_string(sources->agent->options.name);
}

/* The fields are read now, because a command may change its arguments. It replaces the route that executes it. */
static void begin_command(const struct br_request *request)
{
    struct br_sources *sources = br_sources_of(request->agent);
    struct br_served *served = &sources->served;
    const struct br_request_kind *kind = find_kind(commands, request->command->name);
    served->kind = NULL;
    if (kind->traits & IS_SILENT || (kind->traits & IS_SILENT_WITH_FLAG && is_field_set(request, kind->flag)))
        return;
    served->is_route = false;
    served->definitions = read_field(request, kind->traits & IS_DEFINITION ? "Definitions" : NULL);
    served->entry = (struct br_history_entry){.kind = BR_HISTORY_REQUEST,
                                              .action = br_bytes_string(request->command->name),
                                              .member = read_field(request, kind->member),
                                              .instance = read_field(request, kind->instance),
                                              .detail = read_field(request, kind->detail),
                                              .token = br_bytes_string(br_request_token(request)->name),
                                              .client = br_bytes_string(request->client->peer)};
    begin_request(sources, kind, is_field_set(request, kind->flag));
}

/* The routes below /v1/bruit change something only through commands. */
static void begin_route(const struct br_http_request *request)
{
    if (br_http_is_own_route(request->route))
        return;
    const struct br_request_kind *kind = find_kind(routes, request->route->path);
    if (kind->traits & IS_SILENT)
        return;
    struct br_sources *sources = br_sources_of(request->agent);
    struct br_served *served = &sources->served;
    struct bruit_addr peer = br_http_peer(request);
    bool is_flag_set = is_param_set(request, kind->flag);
    bool is_recursive = kind->traits & IS_OF_KEYS && request->method == BR_HTTP_DELETE && is_flag_set;
    served->is_route = true;
    served->definitions = kind->traits & IS_DEFINITION ? request->body : br_bytes(NULL, 0);
    served->entry =
        (struct br_history_entry){.kind = BR_HISTORY_REQUEST,
                                  .action = describe_route(request, served),
                                  .member = read_rest(request, kind->member),
                                  .instance = read_rest(request, kind->instance),
                                  .key = read_rest(request, is_recursive ? REST : NULL),
                                  .is_prefix = is_recursive || kind->traits & IS_OF_ALL_KEYS,
                                  .detail = read_rest(request, kind->detail),
                                  .token = br_bytes_string(br_http_token(request)->name),
                                  .client = br_bytes(served->address, br_addr_format(&peer, served->address))};
    begin_request(sources, kind, is_flag_set);
    served->is_noted = is_recursive && request->context != NULL; /* a later part: the first has made the entry */
}

/* ------------------------------------------------------------------ at its first change, or else at its end */

/* A leave, a reload or the mark of a tag changes many things, and is about none of them in particular. */
static void take_subject(struct br_served *served, const struct br_history_entry *change)
{
    struct br_history_entry *entry = &served->entry;
    bool has_subject =
        entry->is_prefix || entry->detail.size > 0 || (entry->member.size > 0 && served->definitions.size == 0);
    if (entry->instance.size > 0 ? !br_bytes_equal(entry->instance, change->instance) : has_subject)
        return;
    entry->key = change->key;
    entry->member = change->member;
    entry->service = change->service;
    entry->instance = change->instance;
    entry->instances = change->instances;
    entry->instance_count = change->instance_count;
    entry->name_filter = change->name_filter;
    entry->writes_keys = change->kind == BR_HISTORY_KEY && br_history_is(change, "written");
}

/* The service of `bruit service run` is published once it is healthy, but no other client can have defined it. */
static bool credit_wrapper(struct br_agent *agent, struct br_history_entry *change)
{
    char id[BRUIT_SERVICE_ID_MAX + 1];
    if (!br_history_is(change, "registered") || !br_bytes_equal(change->member, br_bytes_string(agent->options.name)))
        return false;
    (void)snprintf(id, sizeof id, "%.*s", BR_PRINT_BYTES(change->instance));
    const struct br_caller *wrapper = br_local_wrapper_of(br_agent_local(agent), id);
    if (wrapper != NULL) {
        change->token = br_bytes_string(wrapper->token->name);
        change->client = br_bytes_string(wrapper->peer);
    }
    return wrapper != NULL;
}

void br_sources_credit(struct br_sources *sources, struct br_history_entry *change)
{
    struct br_served *served = &sources->served;
    if (credit_wrapper(sources->agent, change))
        return;
    /* The registry publishes all that is due, so the result of some check may go out during any request to it. */
    if (served->kind == NULL || (served->kind->traits & IS_LOCAL && br_history_is(change, "health")))
        return;
    change->token = served->entry.token;
    change->client = served->entry.client;
    if (served->is_noted)
        return;
    served->is_noted = true;
    take_subject(served, change);
    br_history_add(sources->agent, &served->entry);
}

/* Sets the first service of a registration as the subject. Returns what the caller must release afterwards. */
static json_t *read_definitions(struct br_served *served)
{
    char why[BR_WHY_MAX];
    json_t *set = NULL;
    if (served->definitions.size == 0 || served->definitions.size > REPARSED_SIZE_MAX ||
        br_local_read(&set, served->is_route ? "service" : NULL, served->definitions, why) != 0)
        return set;
    void *first = json_object_iter(json_object_get(set, "services"));
    if (first != NULL) {
        served->entry.instance = br_bytes_string(json_object_iter_key(first));
        served->entry.service = br_bytes_string(br_schema_text(json_object_iter_value(first), "name"));
    }
    return set;
}

static void end_request(struct br_agent *agent, bool is_taken)
{
    struct br_served *served = &br_sources_of(agent)->served;
    if (served->kind != NULL && is_taken && !served->is_noted &&
        (!(served->kind->traits & IS_OF_KEYS) || served->entry.is_prefix)) {
        json_t *definitions = read_definitions(served);
        br_history_add(agent, &served->entry);
        json_decref(definitions);
    }
    served->kind = NULL;
}

const struct br_audit br_sources_audit = {begin_command, begin_route, end_request};
