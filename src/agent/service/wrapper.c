/*
 * The services of wrappers ("bruit service run"); see state.h.
 *
 * A registration has one owner. A wrapper has a random *token*, which the process check of its service carries, also in
 * -data-dir. Any other registration of that ID, or its deregistration, *dismisses* the wrapper for good. So a wrapper
 * resumes or removes only what carries its token. It registers anew only where nothing has the ID: the agent has
 * restarted without a disk, or has removed the service after a long absence.
 *
 * A dismissal may be missing, so its absence proves nothing. A wrapper therefore displaces nothing any more once it has
 * heard that its claim is *settled*: it is saved, so no restart brings back what had the ID before. A disk may
 * lose even that, which must be shown by what it has instead: an older token.
 */
#include "agent/service/state.h"

#include "agent/rpc/caller.h"
#include "agent/service/feature.h"
#include "codec/addr.h"
#include "codec/service.h"

/* A crashed instance stays listed this long, so that people and alerts see it. Then nobody else would remove it. */
#define WRAPPER_DEREGISTER_AFTER "10m0s"

/* Crashed wrappers never return, so dismissals are forgotten in the end. Nothing is special about this number. */
#define DISMISSED_MAX 1024

/* How long a service stays as it is while its wrapper fetches a new access token. As long as after a restart. */
#define EXPELLED_PATIENCE (2 * BRUIT_SECOND)

#define COMMAND_STARTS "The command is starting"

bool br_local_is_wrapped(const struct br_local_check *check)
{
    return br_schema_has(check->definition, "wrapper");
}

static struct br_local_check *find_wrapper_check(struct br_local *local, const struct br_local_service *service)
{
    for (size_t i = 0; service != NULL && i < service->view.check_count; i++) {
        struct br_local_check *check = br_local_check(local, service->checks[i].id);
        if (br_local_is_wrapped(check))
            return check;
    }
    return NULL;
}

const struct br_caller *br_local_wrapper_of(struct br_local *local, const char *service_id)
{
    const struct br_local_check *check = find_wrapper_check(local, br_local_service(local, service_id));
    return check != NULL && check->wrapper != NULL ? check->wrapper->client : NULL;
}

static bool carries_token(const struct br_local_check *check, const char *token)
{
    return check != NULL && token[0] != 0 && strcmp(br_schema_text(check->definition, "wrapper_token"), token) == 0;
}

/* Where clients are sent. The result may be `buffer`. */
static const char *registered_address(const struct br_local_check *check, char buffer[BRUIT_ADDR_TEXT_MAX])
{
    const char *own = br_schema_text(check->service->definition, "address");
    struct bruit_addr node = br_agent_self(check->local->agent).addr;
    (void)br_addr_format_ip(&node, buffer);
    return own[0] != 0 ? own : buffer;
}

static bool is_on_loopback(const struct br_local_check *check)
{
    return check->wrapper != NULL && strcmp(br_local_check_view(check)->output, BR_DEFINITION_ON_LOOPBACK) == 0;
}

void br_local_write_stats(const struct br_local *local, struct br_blob *out)
{
    char address[BRUIT_ADDR_TEXT_MAX];
    size_t count = 0;
    for (size_t i = 0; i < local->check_count; i++)
        count += is_on_loopback(local->checks[i]);
    if (count > 0)
        br_pack_map(out, "loopback_only", count);
    for (size_t i = 0; i < local->check_count; i++)
        if (is_on_loopback(local->checks[i]))
            br_pack_string(out, local->checks[i]->service->view.id, registered_address(local->checks[i], address));
}

static void tell_wrapper(const struct br_local_check *check, const char *state)
{
    struct br_blob record = BR_BLOB_EMPTY;
    bool has_address = strcmp(state, "settled") == 0;
    br_pack_map(&record, NULL, 1 + (size_t)has_address);
    if (has_address)
        br_pack_string(&record, "Address", registered_address(check, (char[BRUIT_ADDR_TEXT_MAX]){0}));
    br_pack_string(&record, "State", state);
    br_call_send(check->wrapper, &record);
    br_blob_release(&record);
}

static void set_starting(struct br_local *local, struct br_local_service *service, bool is_starting)
{
    if (service->is_starting != is_starting)
        br_local_note_state(local, true);
    service->is_starting = is_starting;
}

/* ------------------------------------------------------------------ registering */

/* Adds the check of a wrapper to a set with one service. Returns its ID, or NULL with a sentence in `why`. */
static const char *define_wrapper_check(json_t *set, const char *token, char *why)
{
    json_t *services = json_object_get(set, "services"), *checks = json_object_get(set, "checks");
    json_t *check = br_process_check_new(json_object_iter_value(json_object_iter(services)));
    const char *id = br_schema_text(check, "id");
    if (br_schema_has(checks, id)) {
        (void)br_why(why, BRUIT_EINVAL,
                     "The service is tied to its command already: leave out pid, pid_file and the check \"%s\"",
                     BR_ESCAPED(br_bytes_string(id)));
        json_decref(check);
        return NULL;
    }
    int error = json_object_set_new(check, "wrapper", json_true());
    error |= json_object_set_new(check, "wrapper_token", json_string(token));
    error |= json_object_set_new(check, "deregister_critical_service_after", json_string(WRAPPER_DEREGISTER_AFTER));
    if (json_object_set_new(checks, id, check) == 0 && error == 0)
        return id;
    (void)br_why(why, BRUIT_ENOMEM, "out of memory");
    return NULL;
}

/* The "status" of a definition says nothing about this command. */
static void forget_first_states(json_t *set)
{
    const char *id;
    json_t *check;
    json_object_foreach(json_object_get(set, "checks"), id, check) {
        (void)json_object_del(check, "status"); /* most have none */
    }
}

/* Only the service ends with the wrapper, so nothing else may come with it. */
static int validate_wrapped_set(json_t *set, const char *token, char *why)
{
    const char *id;
    json_t *check, *services = json_object_get(set, "services");
    size_t size = strlen(token);
    if (size == 0 || size > BR_LOCAL_TOKEN_MAX || strspn(token, "0123456789abcdef") != size)
        return br_why(why, BRUIT_EINVAL, "Invalid Token: give up to %d hexadecimal digits in lower case",
                      BR_LOCAL_TOKEN_MAX);
    if (json_object_size(services) != 1)
        return br_why(why, BRUIT_EINVAL, "A process has one service: define exactly one");
    json_object_foreach(json_object_get(set, "checks"), id, check) {
        if (!br_schema_has(services, br_schema_text(check, "service_id")))
            return br_why(why, BRUIT_EINVAL, "The check \"%s\" is not one of the service: register it apart",
                          BR_ESCAPED(br_bytes_string(id)));
    }
    return 0;
}

/* Whether a wrapper may take an ID that does not carry its token. */
static int validate_claim(struct br_local *local, const char *id, const struct br_local_claim *claim, char *why)
{
    const struct br_local_service *old = br_local_service(local, id);
    const struct br_local_check *rival = find_wrapper_check(local, old);
    /* The disk is an older copy, with the save of a predecessor. A token begins with the start of its wrapper. */
    bool is_outdated = rival != NULL && !rival->has_met_wrapper &&
                       strcmp(br_schema_text(rival->definition, "wrapper_token"), claim->token) < 0;
    if (br_schema_has(local->dismissed, claim->token) || (claim->returns && old != NULL && !is_outdated))
        return br_why(why, BRUIT_ENOENT, "%s", br_rpc_error_text(BR_RPC_SERVICE_DISMISSED));
    if (rival != NULL && rival->wrapper != NULL)
        return br_why(why, BRUIT_EBUSY,
                      "Another \"bruit service run\" has the ID \"%s\" on this agent: give each instance its own -id. "
                      "If that wrapper's host is gone, the ID is free after 5 s",
                      BR_ESCAPED(br_bytes_string(id)));
    if (rival != NULL && !claim->returns && rival->is_awaited)
        return br_why(why, BRUIT_EBUSY, "%s", br_rpc_error_text(BR_RPC_SERVICE_RESERVED));
    if (br_schema_has(json_object_get(local->filed, "services"), id)) /* the next reload would take it back */
        return br_why(why, BRUIT_EBUSY,
                      "The agent's configuration defines the service \"%s\": remove it there, or give another -id",
                      BR_ESCAPED(br_bytes_string(id)));
    return 0;
}

static int register_wrapped(struct br_local *local, json_t *set, const char *service_id,
                            const struct br_local_claim *claim, struct br_local_check **out, char *why)
{
    const struct br_local_service *old = br_local_service(local, service_id);
    bool is_new = old == NULL, is_unlisted = is_new || old->is_starting;
    const char *id = define_wrapper_check(set, claim->token, why);
    if (id == NULL)
        return BRUIT_EINVAL;
    forget_first_states(set);
    int error = validate_claim(local, service_id, claim, why);
    if (error == 0)
        error = br_local_validate(local, set, true, why);
    if (error != 0)
        return error;
    struct br_local_check *rival = find_wrapper_check(local, old);
    /* A crash between our two saves leaves the new command beside the old token. It is not its own predecessor. */
    if (rival != NULL && strcmp(rival->process_identity, claim->command) == 0)
        rival->process_number = 0;
    /* A command that we cannot see counts as ended with its wrapper, so it casts no doubt on later reports. */
    if (rival != NULL && rival->process_number == 0)
        rival->process[0] = 0;
    error = br_local_apply(local, set, true, why);
    if (error != 0)
        return error;
    *out = br_local_check(local, id);
    (*out)->settles_at = local->store == NULL ? 0 : local->store->version;
    set_starting(local, (*out)->service, is_unlisted);
    br_local_succeed_process(*out, 0, "");
    if (!is_new)
        br_local_void_results(local, (*out)->service, claim->started_at);
    return 0;
}

/* The wrapper has given its last connection up before we noticed. If that was its newer one, it dials again. */
static void close_old_connection(struct br_local_check *check)
{
    struct br_caller *client = check->wrapper->client;
    br_call_close(check->wrapper);
    check->wrapper = NULL;
    check->is_confirmed = false;
    br_caller_reject(client, BR_REJECT_INVALID, "its \"bruit service run\" has connected anew");
}

int br_local_wrap(struct br_local *local, json_t *set, const struct br_local_claim *claim, struct br_local_check **out,
                  char why[BR_WHY_MAX])
{
    int error = validate_wrapped_set(set, claim->token, why);
    if (error != 0)
        return error;
    if (local->agent->state >= BR_AGENT_LEAVING)
        return br_why(why, BRUIT_ECLOSED, "%s", br_rpc_error_text(BR_RPC_AGENT_STOPS));
    const char *id = json_object_iter_key(json_object_iter(json_object_get(set, "services")));
    struct br_local_check *check = find_wrapper_check(local, br_local_service(local, id));
    /* Its own registration stays as it is, with its deadlines and with what others have done to its checks. */
    if (!carries_token(check, claim->token))
        error = register_wrapped(local, set, id, claim, &check, why);
    if (error != 0)
        return error;
    if (check->wrapper != NULL)
        close_old_connection(check);
    check->has_met_wrapper = true;
    check->is_settled = false;
    check->is_awaited = false;
    check->expires_at = BRUIT_NEVER;
    br_local_note_state(local, true); /* the connection is saved */
    check->service->publish_at = 0;
    br_local_report_process(check, claim->resumes, claim->resumes ? "The command runs" : COMMAND_STARTS);
    *out = check;
    return 0;
}

void br_local_settle_wrappers(struct br_local *local)
{
    for (size_t i = 0; i < local->check_count; i++) {
        struct br_local_check *check = local->checks[i];
        if (check->wrapper == NULL || check->is_settled ||
            (local->store != NULL && local->store->saved_version < check->settles_at))
            continue;
        check->is_settled = true;
        tell_wrapper(check, "settled");
    }
}

bool br_local_is_starting(struct br_local *local, struct br_local_service *service)
{
    if (br_checks_health(service->checks, service->view.check_count, BRUIT_HEALTH_PASSING) != BRUIT_HEALTH_CRITICAL)
        set_starting(local, service, false);
    return service->is_starting;
}

static bool is_in_maintenance(const struct br_local_service *service)
{
    for (size_t i = 0; i < service->view.check_count; i++)
        if (strcmp(service->checks[i].type, "maintenance") == 0)
            return true;
    return false;
}

bool br_local_wrapper_keeps(struct br_local *local, const struct br_local_service *service)
{
    const struct br_local_check *check = find_wrapper_check(local, service);
    return check != NULL && ((check->wrapper != NULL && !check->is_confirmed) || is_in_maintenance(service));
}

/* The engine writes a record that `is_missing` in a full store as soon as there is room, without telling us. */
void br_local_confirm_to_wrapper(struct br_local *local, const struct br_local_service *service, bool is_missing)
{
    struct br_local_check *check = find_wrapper_check(local, service);
    if (check == NULL || check->wrapper == NULL || check->is_confirmed ||
        br_checks_health(service->checks, service->view.check_count, BRUIT_HEALTH_PASSING) == BRUIT_HEALTH_CRITICAL)
        return;
    check->is_confirmed = !is_missing;
    tell_wrapper(check, is_missing ? "queued" : "registered");
}

/* ------------------------------------------------------------------ ending */

int br_local_unwrap(struct br_local *local, const char *id, const char *token, char why[BR_WHY_MAX])
{
    struct br_local_service *service = br_local_service(local, id);
    if (local->agent->state >= BR_AGENT_LEAVING) /* the others might not hear of it any more */
        return br_why(why, BRUIT_ECLOSED, "%s", br_rpc_error_text(BR_RPC_AGENT_STOPS));
    if (service != NULL && !carries_token(find_wrapper_check(local, service), token))
        return br_why(why, BRUIT_ENOENT, "%s", br_rpc_error_text(BR_RPC_SERVICE_DISMISSED));
    if (service != NULL)
        br_local_drop_service(local, service);
    else /* a sync may have brought a record of our earlier life since the last request */
        (void)bruit_service_remove(local->agent->engine, id, br_agent_now(local->agent));
    br_local_publish(local);
    if (!bruit_kv_is_synced(local->agent->engine)) /* the others may still name it from our earlier life */
        return br_why(why, BRUIT_EBUSY, "This agent has not reached its cluster yet");
    return 0;
}

bool br_local_tells_end(enum bruit_health health, const char *output)
{
    return health == BRUIT_HEALTH_CRITICAL && strcmp(output, COMMAND_STARTS) != 0 &&
           strcmp(output, BR_DEFINITION_SUSPENDED) != 0;
}

static bool has_told_end(const struct br_local_check *check)
{
    const struct bruit_check *view = br_local_check_view(check);
    return br_local_tells_end(view->health, view->output);
}

bool br_local_wrapper_would_return(const struct br_local_check *check)
{
    return check->wrapper != NULL ? !has_told_end(check) : check->is_awaited;
}

void br_local_lose_wrapper(struct br_local_check *check, bool is_expelled)
{
    struct br_local *local = check->local;
    bool has_waited = !check->is_confirmed;
    BR_ASSERT(check->wrapper != NULL);
    bool is_stopped = local->agent->state == BR_AGENT_STOPPED;
    check->is_awaited = (is_stopped || is_expelled) && br_local_wrapper_would_return(check);
    check->wrapper = NULL;
    check->is_confirmed = false;
    if (is_stopped)
        return;
    if (has_waited) /* the time of a slow start does not count */
        br_local_delay_deregistration(local, check->service);
    if (check->is_awaited) {
        br_local_forgive_pause(local);
        check->expires_at = br_agent_now(local->agent) + EXPELLED_PATIENCE;
        br_local_wake(local, check->expires_at);
        return;
    }
    br_local_give_up_wrapper(check);
    br_local_publish(local);
}

void br_local_give_up_wrapper(struct br_local_check *check)
{
    BR_ASSERT(check->wrapper == NULL);
    check->is_awaited = false;
    check->expires_at = BRUIT_NEVER;
    br_local_note_state(check->local, true);
    /* The command may still run, so the results of its checks stay until another registration takes the ID. */
    if (!has_told_end(check))
        br_local_set_health(check, BRUIT_HEALTH_CRITICAL,
                            br_bytes_text("\"bruit service run\" has ended, or has lost its connection"));
    check->service->publish_at = 0;
}

int br_local_refuse_untying(const struct br_local_check *check, char why[BR_WHY_MAX])
{
    return br_why(why, BRUIT_EINVAL,
                  "The check \"%s\" ties its service to \"bruit service run\", and ends only with it: deregister "
                  "or replace the service",
                  BR_ESCAPED(br_bytes_string(check->id)));
}

/* Forgets the oldest dismissal of the service that has the most, so that a crash loop pushes out only its own. */
static void forget_dismissal(json_t *dismissed)
{
    const char *token, *oldest = NULL;
    json_t *id, *counts = json_object();
    json_int_t most = -1;
    json_object_foreach(dismissed, token, id) {
        json_int_t count = json_integer_value(json_object_get(counts, json_string_value(id)));
        (void)json_object_set_new(counts, json_string_value(id), json_integer(count + 1)); /* or it counts less */
    }
    json_object_foreach(dismissed, token, id) {
        json_int_t count = json_integer_value(json_object_get(counts, json_string_value(id)));
        oldest = count > most ? token : oldest;
        most = count > most ? count : most;
    }
    (void)json_object_del(dismissed, oldest); /* it is there */
    json_decref(counts);
}

void br_local_dismiss_token(struct br_local *local, const char *token, const char *service_id)
{
    if (token == NULL || token[0] == 0 || strlen(token) > BR_LOCAL_TOKEN_MAX)
        return;
    if (local->dismissed == NULL)
        local->dismissed = json_object();
    /* Without memory, the wrapper registers again if its ID is free. */
    (void)json_object_set_new(local->dismissed, token, json_string(service_id));
    if (json_object_size(local->dismissed) > DISMISSED_MAX)
        forget_dismissal(local->dismissed);
}

/* A connected wrapper is noted too, because its connection may break before it has heard. */
void br_local_dismiss_wrapper(struct br_local_check *check)
{
    br_local_dismiss_token(check->local, br_schema_text(check->definition, "wrapper_token"), check->service->view.id);
    if (br_local_is_wrapped(check) && check->wrapper == NULL && check->process[0] != 0)
        br_local_report_process(check, false, "\"bruit service run\" has not come back");
    else if (br_local_is_wrapped(check) && check->process[0] != 0 && check->process_number != 0)
        memcpy(check->process, check->process_identity, sizeof check->process); /* the next tie may name it */
    if (br_local_is_wrapped(check) && check->expires_at != BRUIT_NEVER) {       /* its expelled wrapper is too late */
        check->is_awaited = false;
        check->expires_at = BRUIT_NEVER;
    }
    if (br_local_is_wrapped(check)) /* also while the wrapper is away */
        set_starting(check->local, check->service, false);
    br_local_release_wrapper(check);
}

void br_local_release_wrapper(struct br_local_check *check)
{
    if (check->wrapper == NULL)
        return;
    tell_wrapper(check, "removed");
    br_call_close(check->wrapper);
    check->wrapper = NULL;
    check->is_confirmed = false;
    check->service->is_starting = false;
}
