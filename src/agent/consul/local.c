/* The endpoints for the services and checks of this agent, below /v1/agent. */
#include "agent/consul/consul.h"

#include "agent/catalog/external.h"
#include "agent/catalog/feature.h"
#include "agent/service/scopes.h"
#include "base/siphash.h"
#include "module/service_marks.h"
#include "text/why.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#define HASH_TEXT_SIZE 17

/* The state of an instance is an enum bruit_health, or this worst one. */
#define MAINTENANCE (BRUIT_HEALTH_CRITICAL + 1)

struct local_write {
    struct br_local_waiter waiter;
    struct br_http_request *request;
};

static struct br_local *local_of(const struct br_http_request *request)
{
    return ((const struct br_consul *)request->state)->get_local(request->agent);
}

/* ------------------------------------------------------------------ reading */

static struct br_row service_row(const struct br_http_request *request, const struct bruit_service *service)
{
    return (struct br_row){.datacenter = request->agent->options.datacenter, .service = service};
}

static void write_checks(struct br_http_request *request, const struct bruit_service *service, struct br_filter *filter,
                         bool is_map)
{
    struct br_catalog_node node = {.name = request->agent->options.name};
    for (size_t i = 0; i < service->check_count; i++) {
        struct br_row row = {.node = &node, .service = service, .check = &service->checks[i]};
        if (br_filter_matches(filter, &row))
            br_row_write(&request->json, is_map ? row.check->id : NULL, br_schema_check, &row);
    }
}

void br_consul_get_local_services(struct br_http_request *request)
{
    struct br_filter *filter;
    struct br_row row = service_row(request, NULL);
    if (!br_consul_check_scope(request) || !br_consul_begin_filter(request, br_schema_local_service, &filter))
        return;
    const char *hidden = request->agent->options.hidden_service;
    br_json_object(&request->json, NULL);
    for (size_t i = 1; (row.service = br_local_service_at(local_of(request), i)) != NULL; i++)
        if ((hidden == NULL || strcmp(row.service->id, hidden) != 0) && br_filter_matches(filter, &row))
            br_row_write(&request->json, row.service->id, br_schema_local_service, &row);
    br_consul_end_filter(request, filter);
}

void br_consul_get_local_checks(struct br_http_request *request)
{
    struct br_filter *filter;
    const struct bruit_service *service;
    if (!br_consul_check_scope(request) || !br_consul_begin_filter(request, br_schema_check, &filter))
        return;
    br_json_object(&request->json, NULL);
    for (size_t i = 0; (service = br_local_service_at(local_of(request), i)) != NULL; i++)
        write_checks(request, service, filter, true);
    br_consul_end_filter(request, filter);
}

/* Answers agent/service/ID, unless the service has the hash `known`, which may be NULL. Returns whether it did. */
static bool answer_with_service(struct br_http_request *request, const char *known)
{
    struct br_row row = service_row(request, br_local_find_service(local_of(request), request->rest));
    struct br_json json = {.layout = BR_JSON_COMPACT};
    char hash[HASH_TEXT_SIZE];
    BR_ASSERT(request->json.out.data == NULL);
    if (row.service == NULL || request->rest[0] == 0) {
        br_http_fail(request, 404, "unknown service ID: %s", request->rest);
        return true;
    }
    br_json_object(&json, NULL);
    br_row_write_fields(&json, br_schema_local_service, &row);
    (void)snprintf(hash, sizeof hash, "%016" PRIx64, br_siphash24((uint8_t[16]){0}, br_blob_bytes(&json.out)));
    if (known != NULL && strcmp(known, hash) == 0) {
        br_blob_release(&json.out);
        return false;
    }
    br_json_string(&json, "ContentHash", hash);
    br_http_add_header(request, "X-Consul-ContentHash", "%s", hash);
    request->json = json;
    return true;
}

static void on_hash_timeout(struct br_http_request *request)
{
    answer_with_service(request, NULL);
}

struct hash_reader {
    struct br_interest interest;
    struct br_http_request *request;
    uint64_t cursor; /* stays 0, because the catalogue has no log */
    char name[];
};

static void free_hash_reader(struct br_http_request *request)
{
    br_interest_remove(&((struct hash_reader *)request->context)->interest);
    free(request->context);
}

/* The service must exist. Returns false without memory. */
static bool follow_local_service(struct br_http_request *request)
{
    const char *name = br_local_find_service(local_of(request), request->rest)->name;
    size_t size = strlen(name);
    struct hash_reader *reader = request->context = malloc(sizeof *reader + size + 1);
    if (reader == NULL)
        return false;
    *reader = (struct hash_reader){.interest.cursor = &reader->cursor, .request = request};
    reader->interest.name = br_bytes(memcpy(reader->name, name, size + 1), size);
    request->on_close = free_hash_reader;
    if (!br_interests_add(&((struct br_consul *)request->state)->hash_readers, &reader->interest))
        return false;
    br_interest_sleep(&reader->interest);
    return true;
}

void br_consul_get_local_service(struct br_http_request *request)
{
    struct br_consul *consul = request->state;
    bruit_time wait;
    if (!br_consul_check_scope(request) || !br_consul_read_wait(request, &wait) ||
        answer_with_service(request, br_http_param(request, "hash")))
        return;
    (void)br_agent_catalog(request->agent); /* it reports changes only once it is built */
    if (follow_local_service(request))
        br_http_suspend(request, &consul->hash_queries, wait, on_hash_timeout);
    else
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
}

void br_consul_wake_hash_queries(struct br_consul *consul)
{
    for (struct br_interest *interest; (interest = br_interests_next(&consul->hash_readers)) != NULL;) {
        struct br_http_request *request = BR_LIST_OF(interest, struct hash_reader, interest)->request;
        if (br_list_is_empty(&request->link)) /* the request has ended */
            continue;
        if (answer_with_service(request, br_http_param(request, "hash")))
            br_http_finish(request);
        else
            br_interest_sleep(interest);
    }
}

/* ------------------------------------------------------------------ health for load balancers */

/* The worst of `state` and the states of the service's checks. */
static int worst_state(int state, const struct bruit_service *service)
{
    for (size_t i = 0; i < service->check_count; i++) {
        int own = strcmp(service->checks[i].type, "maintenance") == 0 ? MAINTENANCE : (int)service->checks[i].health;
        state = own > state ? own : state;
    }
    return state;
}

static const char *state_text(int state)
{
    BR_ASSERT(state >= 0 && state <= MAINTENANCE);
    return state == MAINTENANCE ? "maintenance" : bruit_health_text((enum bruit_health)state);
}

struct marked_service {
    struct bruit_service service;
    struct bruit_check checks[BRUIT_SERVICE_ITEMS_MAX];
    struct br_mark_texts texts;
};

/* A load balancer that asks this agent must drain a marked instance too. `service` may be the node's own record. */
static const struct bruit_service *with_mark(const struct br_agent *agent, const struct bruit_service *service,
                                             struct marked_service *space)
{
    struct br_mark mark;
    struct bruit_member self = br_agent_self(agent);
    struct br_services *services = bruit_engine_module(agent->engine, &bruit_service_module);
    if (services == NULL || !br_service_find_mark(services, self.name, self.meta, service, &mark))
        return service;
    space->service = *service;
    space->service.checks = space->checks;
    for (size_t i = 0; i < service->check_count && i < BRUIT_SERVICE_ITEMS_MAX; i++) /* the mark cuts a longer list */
        space->checks[i] = service->checks[i];
    br_mark_apply(&mark, &space->texts, space->checks, &space->service.check_count);
    return &space->service;
}

/* Writes one instance and returns its state. */
static int write_local_health(struct br_http_request *request, const struct bruit_service *service)
{
    struct marked_service spaces[2];
    const struct bruit_service *node = with_mark(request->agent, br_local_service_at(local_of(request), 0), &spaces[0]);
    struct br_row row = service_row(request, service);
    service = with_mark(request->agent, service, &spaces[1]);
    int state = worst_state(worst_state(BRUIT_HEALTH_PASSING, node), service);
    br_json_object(&request->json, NULL);
    br_json_string(&request->json, "AggregatedStatus", state_text(state));
    br_row_write(&request->json, "Service", br_schema_local_service, &row);
    br_json_array(&request->json, "Checks");
    write_checks(request, node, NULL, false);
    write_checks(request, service, NULL, false);
    br_json_close(&request->json);
    br_json_close(&request->json);
    return state;
}

static bool wants_text(const struct br_http_request *request)
{
    const char *format = br_http_param(request, "format"), *accept = br_http_header(request, "Accept");
    return (format != NULL && strcmp(format, "text") == 0) ||
           (accept != NULL && strncmp(accept, "text/plain", 10) == 0);
}

void br_consul_get_local_health(struct br_http_request *request)
{
    static const unsigned statuses[MAINTENANCE + 1] = {200, 429, 503, 503};
    const struct bruit_service *service;
    bool is_by_name = request->route->variant == BR_LOOKUP_BY_NAME;
    int worst = -1;
    if (!br_consul_check_scope(request))
        return;
    if (is_by_name)
        br_json_array(&request->json, NULL);
    for (size_t i = 1; (service = br_local_service_at(local_of(request), i)) != NULL; i++) {
        if ((is_by_name ? strcasecmp(service->name, request->rest) : strcmp(service->id, request->rest)) != 0)
            continue;
        int state = write_local_health(request, service);
        worst = state > worst ? state : worst;
    }
    const char *reason = worst < 0 ? "this agent has no such service" : state_text(worst);
    request->status = worst < 0 ? 404 : statuses[worst];
    br_http_add_header(request, "X-Consul-Reason", "%s", reason);
    if (wants_text(request))
        br_http_static(request, "text/plain", br_bytes_string(reason));
    else if (worst < 0 && !is_by_name)
        br_blob_text(&request->json.out, "{\"AggregatedStatus\":\"critical\",\"Service\":null,\"Checks\":null}");
}

/* ------------------------------------------------------------------ writing */

static void answer_with_error(struct br_http_request *request, int error, const char *why)
{
    if (error != 0)
        br_http_fail(request, error == BRUIT_EINVAL ? 400 : error == BRUIT_ENOENT ? 404 : 500, "%s", why);
}

static void on_change_saved(struct br_local_waiter *waiter, const char *error)
{
    struct br_http_request *request = BR_LIST_OF(waiter, struct local_write, waiter)->request;
    if (error != NULL)
        br_http_fail(request, 500, "%s", error);
    br_http_finish(request);
}

static void on_save_timeout(struct br_http_request *request)
{
    br_http_fail(request, 500, "The change is in effect, but not saved yet: check the disk of -data-dir");
}

static void free_local_write(struct br_http_request *request)
{
    struct local_write *write = request->context;
    BR_ASSERT(write->request == request);
    br_local_cancel_wait(local_of(request), &write->waiter);
    free(write);
}

static int set_maintenance(struct br_http_request *request, char why[BR_WHY_MAX])
{
    const char *enable = br_http_param(request, "enable");
    bool is_enabled;
    if (request->route->variant == BR_MAINTAIN_SERVICE && request->rest[0] == 0)
        return br_why(why, BRUIT_EINVAL, "Missing service ID");
    if (enable == NULL)
        return br_why(why, BRUIT_EINVAL, "Missing value for enable");
    if (!br_switch_parse(enable, &is_enabled))
        return br_why(why, BRUIT_EINVAL, "Invalid value for enable: write true or false");
    return br_local_set_maintenance(local_of(request), request->rest, is_enabled, br_http_param(request, "reason"),
                                    why);
}

static int deregister_local_service(struct br_http_request *request, char why[BR_WHY_MAX])
{
    struct br_external_path path;
    struct bruit_kv_entry entry = {0};
    int error = br_local_deregister_service(local_of(request), request->rest, why);
    if (error != BRUIT_ENOENT || request->rest[0] == 0 || strstr(why, BR_RPC_REGISTERED_AT) != NULL)
        return error;
    while (br_external_next(request->agent->engine, BR_KV_EXTERNAL, &entry, &path))
        if (strcmp(path.service, request->rest) == 0)
            return br_why(why, error,
                          "%s\"%s\". " BR_RPC_REGISTERED_AT " external node \"%s\": use /v1/catalog/deregister.",
                          br_rpc_error_text(BR_RPC_UNKNOWN_SERVICE), BR_ESCAPED(br_bytes_string(path.service)),
                          BR_ESCAPED(br_bytes_string(path.node)));
    return error;
}

static int apply_change(struct br_http_request *request, bool replaces_checks, char why[BR_WHY_MAX])
{
    struct br_local *local = local_of(request);
    switch (request->route->variant) {
    case BR_REGISTER_SERVICE: return br_local_register_service(local, request->body, replaces_checks, why);
    case BR_DEREGISTER_SERVICE: return deregister_local_service(request, why);
    case BR_REGISTER_CHECK: return br_local_register_check(local, request->body, why);
    case BR_DEREGISTER_CHECK: return br_local_deregister_check(local, request->rest, why);
    default: return set_maintenance(request, why);
    }
}

static bool allows_change(const struct br_http_request *request, char why[BR_WHY_MAX])
{
    const struct br_local *local = local_of(request);
    const struct br_token *token = br_http_token(request);
    switch (request->route->variant) {
    case BR_REGISTER_SERVICE: return br_local_allows_definitions(local, token, "service", request->body, why);
    case BR_REGISTER_CHECK: return br_local_allows_definitions(local, token, "check", request->body, why);
    case BR_DEREGISTER_CHECK: return br_local_allows_check(local, token, request->rest, why);
    default: return br_local_allows_service(local, token, request->rest, why);
    }
}

static bool registers_script(const struct br_http_request *request)
{
    unsigned change = request->route->variant;
    return (change == BR_REGISTER_SERVICE || change == BR_REGISTER_CHECK) &&
           br_local_defines_script(change == BR_REGISTER_CHECK ? "check" : "service", request->body);
}

void br_consul_change_local(struct br_http_request *request)
{
    struct br_consul *consul = request->state;
    char why[BR_WHY_MAX];
    bool replaces_checks;
    BR_ASSERT(request->route->variant <= BR_MAINTAIN_NODE);
    if (!br_consul_check_scope(request) || !br_consul_read_flag(request, "replace-existing-checks", &replaces_checks))
        return;
    if (!allows_change(request, why)) {
        br_http_deny(request, why);
        return;
    }
    if (!br_http_is_trusted(request) && registers_script(request)) {
        br_http_fail(request, 403, BR_HTTP_UNTRUSTED, "a check that runs a program");
        return;
    }
    struct local_write *write = malloc(sizeof *write);
    if (write == NULL) {
        answer_with_error(request, BRUIT_ENOMEM, br_agent_strerror(BRUIT_ENOMEM));
        return;
    }
    *write = (struct local_write){.waiter.saved = on_change_saved, .request = request};
    int error = apply_change(request, replaces_checks, why);
    answer_with_error(request, error, why);
    if (error != 0 || !br_local_await_save(local_of(request), &write->waiter)) {
        free(write);
        return;
    }
    request->context = write;
    request->on_close = free_local_write;
    br_http_suspend(request, &consul->local_writes, BR_CONSUL_DISK_TIMEOUT, on_save_timeout);
}

/* Returns false after it has answered with an error. */
static bool admit_report(struct br_http_request *request)
{
    char why[BR_WHY_MAX];
    if (br_local_allows_check(local_of(request), br_http_token(request), request->rest, why))
        return br_consul_check_scope(request);
    br_http_deny(request, why);
    return false;
}

void br_consul_report_check(struct br_http_request *request)
{
    char why[BR_WHY_MAX];
    enum bruit_health health = (enum bruit_health)request->route->variant;
    const char *note = br_http_param(request, "note");
    if (admit_report(request))
        answer_with_error(request, br_local_report(local_of(request), request->rest, health, note, why), why);
}

void br_consul_update_check(struct br_http_request *request)
{
    char why[BR_WHY_MAX];
    if (admit_report(request))
        answer_with_error(request, br_local_report_body(local_of(request), request->rest, request->body, why), why);
}
