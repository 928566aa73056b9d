/* The services and checks of this agent for RPC clients: docs/reference/rpc.md has the commands. */
#include "agent/service/feature.h"

#include "agent/catalog/feature.h"
#include "agent/rpc/caller.h"
#include "agent/service/scopes.h"
#include "agent/service/state.h"

/* Longer than any ID, so a longer one is still unknown after the cut. */
#define ID_ROOM 600

struct services {
    struct br_local local;
    struct br_catalog_watch watch;
    struct br_calls calls; /* wait for the disk; the `id` of each is the version of the store that it needs */
    struct br_local_waiter waiter;
    struct br_calls wrappers; /* each is the `wrapper` of a check */
};

struct services_args {
    struct bruit_bytes id, text, status, token, identity;
    uint64_t pid, age;
    bool is_enabled, returns, resumes, runs;
};

static const struct br_mp_field register_fields[] = {BR_RPC_FIELD(services_args, text, "Definitions", BYTES, 0)};
static const struct br_mp_field wrap_fields[] = {
    BR_RPC_FIELD(services_args, age, "Age", U64, 4),
    BR_RPC_FIELD(services_args, text, "Definitions", BYTES, 0),
    BR_RPC_FIELD(services_args, identity, "PidIdentity", BYTES, 5),
    BR_RPC_FIELD(services_args, resumes, "Resume", FLAG, 1),
    BR_RPC_FIELD(services_args, returns, "Return", FLAG, 2),
    BR_RPC_FIELD(services_args, token, "Token", BYTES, 3),
};
static const struct br_mp_field unwrap_fields[] = {
    BR_RPC_FIELD(services_args, id, "ID", BYTES, 0),
    BR_RPC_FIELD(services_args, token, "Token", BYTES, 1),
};
static const struct br_mp_field process_fields[] = {
    BR_RPC_FIELD(services_args, text, "Output", BYTES, 0),
    BR_RPC_FIELD(services_args, pid, "Pid", U64, 1),
    BR_RPC_FIELD(services_args, identity, "PidIdentity", BYTES, 2),
    BR_RPC_FIELD(services_args, runs, "Runs", FLAG, 3),
};
static const struct br_mp_field deregister_fields[] = {BR_RPC_FIELD(services_args, id, "ID", BYTES, 0)};
static const struct br_mp_field update_fields[] = {
    BR_RPC_FIELD(services_args, id, "ID", BYTES, 0),
    BR_RPC_FIELD(services_args, text, "Output", BYTES, 1),
    BR_RPC_FIELD(services_args, status, "Status", BYTES, 2),
};
static const struct br_mp_field maintenance_fields[] = {
    BR_RPC_FIELD(services_args, is_enabled, "Enable", FLAG, 0),
    BR_RPC_FIELD(services_args, id, "ID", BYTES, 1),
    BR_RPC_FIELD(services_args, text, "Reason", BYTES, 2),
};

struct br_local *br_agent_local(struct br_agent *agent)
{
    return &((struct services *)br_feature_state(agent, &br_feature_services))->local;
}

/* A zero byte becomes a blank, so that "\0" cannot mean the node. */
static const char *copy_argument(struct bruit_bytes bytes, char *out, size_t room)
{
    size_t i = 0;
    for (; i < bytes.size && i + 1 < room; i++)
        out[i] = (char)(bytes.data[i] == 0 ? ' ' : bytes.data[i]);
    out[i] = 0;
    return out;
}
#define ARGUMENT(bytes, room) copy_argument(bytes, (char[room]){0}, room)

static void on_services_saved(struct br_local_waiter *waiter, const char *error)
{
    struct services *services = BR_LIST_OF(waiter, struct services, waiter);
    while (services->calls.first != NULL &&
           (error != NULL || services->calls.first->id <= services->local.store->saved_version))
        br_call_finish(services->calls.first, error, NULL);
    bool is_served = services->calls.count == 0 || br_local_await_save(&services->local, waiter);
    BR_ASSERT(is_served);
}

/* One waiter serves all calls. */
static const char *answer_when_saved(struct br_request *request, int error)
{
    struct services *services = request->state;
    if (error != 0)
        return request->why;
    if (services->calls.count == 0) {
        br_local_cancel_wait(&services->local, &services->waiter); /* its clients may have gone */
        if (!br_local_await_save(&services->local, &services->waiter))
            return NULL;
    }
    BR_ASSERT(services->local.store != NULL);
    br_call_open(request, &services->calls, BR_CALL_BLOCKING, services->local.store->version);
    return NULL;
}

/* These two return false with the refusal in request->why. */
static bool allows_definitions(struct br_request *request)
{
    const struct services_args *args = request->args;
    return br_local_allows_definitions(br_agent_local(request->agent), br_request_token(request), NULL, args->text,
                                       request->why);
}

static bool allows_service(struct br_request *request)
{
    const struct services_args *args = request->args;
    return br_local_allows_service(br_agent_local(request->agent), br_request_token(request),
                                   ARGUMENT(args->id, ID_ROOM), request->why);
}

static const char *deny(struct br_request *request)
{
    return br_request_deny(request, &request->agent->access);
}

static const char *execute_service_register(struct br_request *request)
{
    const struct services_args *args = request->args;
    if (!allows_definitions(request))
        return deny(request);
    return answer_when_saved(request,
                             br_local_register(br_agent_local(request->agent), NULL, args->text, true, request->why));
}

static struct br_local_check *find_wrapped_check(const struct br_local *local, const struct br_caller *client)
{
    for (size_t i = 0; i < local->check_count; i++)
        if (local->checks[i]->wrapper != NULL && local->checks[i]->wrapper->client == client)
            return local->checks[i];
    return NULL;
}

/* The answer does not wait for the disk, because the client registers again after a restart. */
static const char *execute_service_wrap(struct br_request *request)
{
    struct services *services = request->state;
    const struct services_args *args = request->args;
    struct br_local_check *check = NULL;
    bruit_time now = uv_hrtime();
    struct br_local_claim claim = {ARGUMENT(args->token, BR_LOCAL_TOKEN_MAX + 2), args->returns, args->resumes,
                                   args->age > 0 && args->age < now ? now - args->age : BRUIT_NEVER,
                                   ARGUMENT(args->identity, BR_PID_IDENTITY_MAX)};
    json_t *set;
    if (find_wrapped_check(&services->local, request->client) != NULL)
        return "A connection holds one service: open another";
    if (!allows_definitions(request))
        return deny(request);
    int error = br_local_read(&set, NULL, args->text, request->why);
    if (error == 0)
        error = br_local_wrap(&services->local, set, &claim, &check, request->why);
    json_decref(set);
    if (error == 0) {
        br_caller_watch_closely(request->client);
        check->wrapper =
            br_call_open_filtered(request, &services->wrappers, br_bytes_string(check->service->view.name));
    }
    br_local_wake(&services->local, 0); /* the timer publishes, so that no record precedes the answer */
    return error == 0 ? NULL : request->why;
}

static void cancel_service_wrap(struct br_agent *agent, struct br_call *call)
{
    br_local_lose_wrapper(find_wrapped_check(br_agent_local(agent), call->client), call->client->is_expelled);
}

static const char *execute_service_process(struct br_request *request)
{
    const struct services_args *args = request->args;
    struct br_local *local = br_agent_local(request->agent);
    struct br_local_check *check = find_wrapped_check(local, request->client);
    if (check == NULL)
        return "This connection holds no service: call service-wrap first";
    if (args->pid <= INT32_MAX)
        br_local_meet_command(check, (int)args->pid, ARGUMENT(args->identity, BR_PID_IDENTITY_MAX));
    br_local_report_process(check, args->runs, ARGUMENT(args->text, BR_WHY_MAX));
    check->service->publish_at = 0;
    br_local_publish(local);
    return NULL;
}

static const char *execute_service_unwrap(struct br_request *request)
{
    const struct services_args *args = request->args;
    if (br_request_token(request) == &br_token_retired) {
        const struct br_local_check *own = find_wrapped_check(br_agent_local(request->agent), request->client);
        if (own == NULL || !br_bytes_equal(args->id, br_bytes_string(own->service->view.id)))
            return br_rpc_error_text(BR_RPC_SERVICE_DISMISSED);
    } else if (!allows_service(request)) {
        return deny(request);
    }
    int error = br_local_unwrap(br_agent_local(request->agent), ARGUMENT(args->id, ID_ROOM),
                                ARGUMENT(args->token, BR_LOCAL_TOKEN_MAX + 2), request->why);
    return answer_when_saved(request, error);
}

static const char *execute_service_deregister(struct br_request *request)
{
    const struct services_args *args = request->args;
    if (!allows_service(request))
        return deny(request);
    return answer_when_saved(request, br_local_deregister_service(br_agent_local(request->agent),
                                                                  ARGUMENT(args->id, ID_ROOM), request->why));
}

static const char *execute_check_update(struct br_request *request)
{
    static const char *const states[] = {"passing", "warning", "critical", NULL};
    const struct services_args *args = request->args;
    struct br_local *local = br_agent_local(request->agent);
    const char *id = ARGUMENT(args->id, ID_ROOM);
    int health = br_rpc_find_word(states, args->status);
    if (!br_local_allows_check(local, br_request_token(request), id, request->why))
        return deny(request);
    if (health < 0)
        return "Invalid check status: write passing, warning or critical";
    int error = br_local_report_bytes(local, id, (enum bruit_health)health, args->text, request->why);
    const struct bruit_service *service = br_local_find_service(local, id);
    if (error == BRUIT_ENOENT && service != NULL && service->check_count > 0)
        return br_request_error(request, "'%s' is a service: did you mean its check '%s'?", BR_ESCAPED(args->id),
                                BR_ESCAPED(br_bytes_string(service->checks[service->check_count - 1].id)));
    return error == 0 ? NULL : request->why;
}

static const char *execute_maintenance(struct br_request *request)
{
    const struct services_args *args = request->args;
    if (!allows_service(request))
        return deny(request);
    int error = br_local_set_maintenance(br_agent_local(request->agent), ARGUMENT(args->id, ID_ROOM), args->is_enabled,
                                         ARGUMENT(args->text, BR_WHY_MAX), request->why);
    return answer_when_saved(request, error);
}

static void on_catalog_changed(struct br_agent *agent)
{
    br_local_review_aliases(br_agent_local(agent));
}

static int open_services(struct br_agent *agent)
{
    struct services *services = br_feature_state(agent, &br_feature_services);
    services->local.agent = agent;
    services->local.catalog = br_agent_catalog;
    services->waiter.saved = on_services_saved;
    services->watch.changed = on_catalog_changed;
    br_agent_watch_catalog(agent, &services->watch);
    return br_local_open(&services->local, agent->why);
}

/* Aliases wait until we know their targets. */
static void on_services_event(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_KV_SYNCED)
        br_local_review_aliases(br_agent_local(agent));
}

static void reload_services(struct br_agent *agent, struct br_options *fresh)
{
    char why[BR_WHY_MAX];
    if (br_local_reload(br_agent_local(agent), fresh, why) != 0)
        br_reload_fail(agent, "Failed to reload services: %s", why);
}

static void stop_services(struct br_agent *agent)
{
    br_local_stop(br_agent_local(agent));
}

static void free_services(struct br_agent *agent)
{
    br_local_fini(br_agent_local(agent));
}

static const struct br_rpc_command commands[] = {
    {"service-register", execute_service_register, BR_RPC_BODY(register_fields),
     .rule = {.right = BR_WRITE_SOME_SERVICE}},
    {"service-deregister", execute_service_deregister, BR_RPC_BODY(deregister_fields),
     .rule = {.right = BR_WRITE_SOME_SERVICE}},
    {"service-wrap", execute_service_wrap, BR_RPC_BODY(wrap_fields), .rule = {.right = BR_WRITE_SOME_SERVICE},
     .cancel = cancel_service_wrap, .is_for_wrapper = true},
    {"service-unwrap", execute_service_unwrap, BR_RPC_BODY(unwrap_fields), .rule = {.right = BR_WRITE_SOME_SERVICE},
     .is_for_wrapper = true},
    {"service-process", execute_service_process, BR_RPC_BODY(process_fields), .rule = {.right = BR_WRITE_SOME_SERVICE},
     .is_for_wrapper = true},
    {"check-update", execute_check_update, BR_RPC_BODY(update_fields), .rule = {.right = BR_WRITE_SOME_SERVICE}},
    {"maintenance", execute_maintenance, BR_RPC_BODY(maintenance_fields), .rule = {.right = BR_WRITE_SOME_SERVICE}},
    {0},
};

const struct br_feature br_feature_services = {
    .state_size = sizeof(struct services),
    .commands = commands,
    .open = open_services,
    .error_prefix = "Failed to load services: ",
    .engine_event = on_services_event,
    .reload = reload_services,
    .stop = stop_services,
    .fini = free_services,
};
