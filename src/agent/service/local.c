/* Registrations in the local registry, its start and its reloads; see local.h and state.h. */
#include "agent/service/change.h"

#include "agent/core/place.h"

#include <stdlib.h>

#define FALSE_WRAPPER "Invalid check: only \"bruit service run\" registers a wrapper"

#define WOULD_BE_LOST                                                                                              \
    "Nothing was registered, because a restart of this agent would lose it. Start the agent with -data-dir=PATH, " \
    "or use a configuration file or \"bruit service run\". " BR_PLACE_OR_IN_MEMORY

#define SHOWN(text) BR_ESCAPED(br_bytes_string(text))

const struct bruit_service *br_local_service_at(const struct br_local *local, size_t index)
{
    return index < local->service_count ? &local->services[index]->view : NULL;
}

const struct bruit_service *br_local_find_service(const struct br_local *local, const char *id)
{
    const struct br_local_service *service = br_local_service(local, id);
    return service == NULL ? NULL : &service->view;
}

/* ------------------------------------------------------------------ validating */

static struct br_change make_change(const json_t *set, enum br_origin origin, bool replaces_checks)
{
    return (struct br_change){json_object_get(set, "services"), json_object_get(set, "checks"),
                              json_object_get(set, "places"), origin, replaces_checks};
}

static bool is_maintenance(const struct br_local_check *check)
{
    return strcmp(br_check_definition_type(check->definition), "maintenance") == 0;
}

bool br_change_drops_check(const struct br_change *change, const struct br_local_check *check)
{
    if (br_local_is_wrapped(check) && br_schema_has(change->services, check->service->view.id))
        return true;
    if (change->origin == BR_FROM_FILE)
        return check->origin == BR_FROM_FILE;
    return change->replaces_checks && br_schema_has(change->services, check->service->view.id) &&
           !is_maintenance(check);
}

bool br_change_drops_service(const struct br_change *change, const struct br_local_service *service)
{
    return change->origin == BR_FROM_FILE && service->origin == BR_FROM_FILE && service->view.id[0] != 0;
}

static int refuse_taken_check(const char *id, const char *owner, char *why)
{
    return br_why(why, BRUIT_EINVAL, "The check ID \"%s\" belongs to %s%s: choose another ID, or deregister that check",
                  SHOWN(id), owner[0] == 0 ? "the node" : "the service ", SHOWN(owner));
}

/* A service that lost a check to another one would pass unchecked. */
static int validate_check_owner(const struct br_local *local, const struct br_change *change, const json_t *check,
                                char *why)
{
    const struct br_local_check *old = br_local_check(local, br_schema_text(check, "id"));
    const char *owner = old == NULL ? NULL : old->service->view.id;
    if (old != NULL && br_local_is_wrapped(old) && !br_change_drops_check(change, old))
        return br_local_refuse_untying(old, why);
    if (old == NULL || strcmp(owner, br_schema_text(check, "service_id")) == 0 || br_change_drops_check(change, old) ||
        (br_change_drops_service(change, old->service) && !br_schema_has(change->services, owner)))
        return 0;
    return refuse_taken_check(old->id, owner, why);
}

/* The agent adds these keys itself. A check that only claims to have a wrapper could never be deregistered. */
static bool has_wrapper_keys(const json_t *check)
{
    return br_schema_has(check, "wrapper") || br_schema_has(check, "wrapper_token");
}

/* Consul starts with a file whose check has a malformed target. br_local_start_check() makes that check critical. */
static int validate_changed_check(const struct br_local *local, const struct br_change *change, json_t *check,
                                  const struct br_options *options, char *why)
{
    const struct br_local_check *old = br_local_check(local, br_schema_text(check, "id"));
    if (old != NULL && old->definition == check && !br_schema_has(check, "args")) /* scripts may be forbidden now */
        return 0;
    if (change->origin == BR_FROM_FILE && has_wrapper_keys(check))
        return br_why(why, BRUIT_EINVAL, FALSE_WRAPPER);
    int error = br_local_validate_check(check, change->origin, options, why);
    if (error != BRUIT_EINVAL || options->consul == NULL || change->origin != BR_FROM_FILE ||
        br_schema_has(check, "args"))
        return error;
    if (local->agent == NULL) { /* `consul validate`; an agent logs the mistake at the start of the check */
        BR_CONFIG_WARN(options->files, "Warning: the check in %s will stay critical: %s",
                       br_schema_text(change->places, br_schema_text(check, "id")), why);
    }
    return 0;
}

static int validate_change(const struct br_local *local, const struct br_change *change,
                           const struct br_options *options, char *why)
{
    const char *id;
    json_t *check;
    json_object_foreach(change->checks, id, check) {
        const char *service = br_schema_text(check, "service_id");
        bool has_service = service[0] == 0 || br_schema_has(change->services, service) ||
                           (change->origin == BR_FROM_CLIENT && br_local_service(local, service) != NULL);
        int error = has_service ? validate_changed_check(local, change, check, options, why)
                                : br_why(why, BRUIT_ENOENT, "ServiceID \"%s\" does not exist%s", SHOWN(service),
                                         change->origin == BR_FROM_FILE ? " in the configuration" : "");
        if (error == 0)
            error = validate_check_owner(local, change, check, why);
        if (error != 0 && br_schema_has(change->places, id))
            return br_why(why, error, "%s: see the check in %s", why, br_schema_text(change->places, id));
        if (error != 0)
            return error;
    }
    return change->services == NULL ? 0 : br_change_validate_limits(local, change, why);
}

/* Makes the definition of the node from -node-meta. Without any, it stays NULL. */
static int define_node(const struct br_options *options, json_t **node, char *why)
{
    for (size_t i = 0; i < options->node_meta.count; i++) {
        const char *pair = options->node_meta.items[i];
        bool is_flag = br_config_origin(&options->files, options, pair) == NULL;
        size_t size = strcspn(pair, is_flag ? "=:" : "=");
        char key[129];
        (void)snprintf(key, sizeof key, "%.*s", (int)size, pair);
        if (*node == NULL)
            *node = json_pack("{s{}}", "meta");
        json_t *meta = json_object_get(*node, "meta");
        if (size > 0 && size < sizeof key && pair[size] != 0 && strlen(pair + size + 1) <= 512 &&
            json_object_set_new(meta, key, json_string(pair + size + 1)) == 0 && json_object_size(meta) <= 64)
            continue;
        int error = br_why(
            why, BRUIT_EINVAL,
            "Invalid node metadata '%.60s': write key=value, with at most 64 pairs, 128 bytes a key and 512 a value",
            pair);
        return br_options_cite(options, pair, error, why);
    }
    return 0;
}

int br_local_validate_options(const struct br_local *local, const struct br_options *options, char why[BR_WHY_MAX])
{
    struct br_change change = make_change(options->files.definitions, BR_FROM_FILE, false);
    json_t *node = NULL;
    int error = define_node(options, &node, why);
    json_decref(node);
    return error != 0 ? error : validate_change(local, &change, options, why);
}

/* ------------------------------------------------------------------ applying */

static void drop_unnamed_check(const struct br_change *change, struct br_local_check *check)
{
    if (!br_change_drops_check(change, check))
        return;
    br_local_dismiss_wrapper(check);
    if (!br_schema_has(change->checks, check->id))
        br_local_drop_check(check);
}

static void drop_unnamed_entries(struct br_local *local, const struct br_change *change)
{
    const char *id;
    json_t *value;
    if (change->origin == BR_FROM_CLIENT) {
        json_object_foreach(change->services, id, value) {
            const struct br_local_service *service = br_local_service(local, id);
            for (size_t i = service == NULL ? 0 : service->view.check_count; i-- > 0;)
                drop_unnamed_check(change, br_local_check(local, service->checks[i].id));
        }
        return;
    }
    for (size_t i = local->check_count; i-- > 0;)
        drop_unnamed_check(change, local->checks[i]);
    for (size_t i = local->service_count; i-- > 0;)
        if (br_change_drops_service(change, local->services[i]) &&
            !br_schema_has(change->services, local->services[i]->view.id))
            br_local_drop_service(local, local->services[i]);
}

static bool put_checks(struct br_local *local, const struct br_change *change, bool are_ties)
{
    const char *id;
    json_t *check;
    json_object_foreach(change->checks, id, check) {
        bool is_tie = strcmp(br_check_definition_type(check), "process") == 0;
        if (is_tie == are_ties && !br_local_put_check(local, check, change->origin))
            return false;
    }
    return true;
}

/* The caller publishes afterwards, so no member sees a service without its checks. */
static int apply_change(struct br_local *local, const struct br_change *change, char *why)
{
    const char *id;
    json_t *value;
    bool is_complete = true;
    drop_unnamed_entries(local, change);
    json_object_foreach(change->services, id, value) {
        is_complete = is_complete && br_local_put_service(local, value, change->origin);
    }
    /* Ties come last, because a new process judges the results of all other checks. */
    if (is_complete && put_checks(local, change, false) && put_checks(local, change, true))
        return 0;
    for (size_t i = local->service_count; i-- > 0;) /* without its checks a service would pass */
        if (br_schema_has(change->services, local->services[i]->view.id))
            br_local_drop_service(local, local->services[i]);
    return br_why(why, BRUIT_ENOMEM, "out of memory");
}

/* Takes over the switches for scripts, and starts or stops the scripts of clients accordingly. */
static void apply_script_switches(struct br_local *local, const struct br_options *fresh)
{
    struct br_options *options = &local->agent->options;
    bool has_changed = options->enable_script_checks != fresh->enable_script_checks;
    options->enable_script_checks = fresh->enable_script_checks;
    options->enable_local_script_checks = fresh->enable_local_script_checks;
    for (size_t i = 0; has_changed && i < local->check_count; i++)
        if (local->checks[i]->origin == BR_FROM_CLIENT && br_schema_has(local->checks[i]->definition, "args"))
            br_local_start_check(local->checks[i]);
}

/* The options have passed br_local_validate_options(). */
static int apply_options(struct br_local *local, const struct br_options *options, char *why)
{
    struct br_change change = make_change(options->files.definitions, BR_FROM_FILE, false);
    json_t *node = NULL;
    int error = define_node(options, &node, why);
    if (error == 0 && !br_local_put_service(local, node, BR_FROM_FILE))
        error = br_why(why, BRUIT_ENOMEM, "out of memory");
    json_decref(node);
    if (error != 0)
        return error;
    apply_script_switches(local, options);
    json_decref(local->filed);
    local->filed = json_incref(options->files.definitions);
    return apply_change(local, &change, why);
}

int br_local_open(struct br_local *local, char why[BR_WHY_MAX])
{
    BR_ASSERT(local->service_count == 0);
    local->timer_at = local->awake_by = local->aliases_at = local->hold_until = BRUIT_NEVER;
    int error = br_local_validate_options(local, &local->agent->options, why);
    if (error == 0)
        error = apply_options(local, &local->agent->options, why);
    if (error == 0 && br_options_has_data(&local->agent->options))
        error = br_local_restore(local, why);
    if (error == 0 && local->store != NULL)
        error = br_local_resume(local, why);
    if (error == 0)
        br_local_publish(local);
    return error;
}

#ifndef JANSSON_THREAD_SAFE_REFCOUNT
#error "A reload shares definitions between two threads, which needs Jansson 2.11 with atomic counts"
#endif

void br_local_share_unchanged(json_t *fresh, const json_t *filed)
{
    for (const char *const *name = (const char *const[]){"services", "checks", NULL}; *name != NULL; name++) {
        json_t *group = json_object_get(fresh, *name);
        for (void *at = json_object_iter(group); at != NULL; at = json_object_iter_next(group, at)) {
            json_t *old = json_object_get(json_object_get(filed, *name), json_object_iter_key(at));
            if (json_equal(old, json_object_iter_value(at)))
                (void)json_object_iter_set(group, at, old); /* it needs no memory */
        }
    }
}

int br_local_reload(struct br_local *local, const struct br_options *fresh, char why[BR_WHY_MAX])
{
    BR_ASSERT(local->service_count > 0);
    br_runners_reload(local->runners);
    br_local_set_discarding(local, fresh->discard_check_output);
    int error = apply_options(local, fresh, why);
    br_local_publish(local);
    return error;
}

void br_local_stop(struct br_local *local)
{
    br_local_save_last_states(local);
    br_runners_close(local->runners);
    local->runners = NULL;
    for (size_t i = 0; i < local->check_count; i++) {
        local->checks[i]->runner = NULL;
        br_tie_stop(local->checks[i]->tie);
        local->checks[i]->tie = NULL;
    }
    br_local_forget_predecessors(local);
    if (local->store != NULL)
        br_local_save_last_changes(local);
}

void br_local_fini(struct br_local *local)
{
    BR_ASSERT(local->runners == NULL);
    br_local_free_states(local->states);
    local->states = NULL; /* what follows is no change to save */
    while (local->service_count > 0)
        br_local_drop_service(local, local->services[local->service_count - 1]);
    BR_ASSERT(local->check_count == 0);
    free(local->services);
    free(local->checks);
    json_decref(local->filed);
    json_decref(local->dismissed);
    if (local->store != NULL)
        br_patches_release(&local->store->patches);
    free(local->store);
    local->store = NULL;
}

/* ------------------------------------------------------------------ requests */

static void refuse_wrapper_keys(json_t *set, struct br_schema_reader *reader)
{
    const char *id;
    json_t *check;
    json_object_foreach(json_object_get(set, "checks"), id, check) {
        if (has_wrapper_keys(check))
            br_schema_fail(reader, FALSE_WRAPPER);
    }
}

int br_local_read(json_t **set, const char *key, struct bruit_bytes body, char why[BR_WHY_MAX])
{
    struct br_json_file file;
    struct br_schema_reader reader = {.file = &file, .error = br_definitions_parse_body(&file, body, why), .why = why};
    *set = NULL;
    if (key == NULL)
        br_definitions_add_file(set, &reader);
    else
        br_definitions_add(set, &reader, key, file.root);
    refuse_wrapper_keys(*set, &reader);
    br_json_file_release(&file);
    return reader.error;
}

int br_local_validate(struct br_local *local, json_t *set, bool replaces_checks, char why[BR_WHY_MAX])
{
    struct br_change change = make_change(set, BR_FROM_CLIENT, replaces_checks);
    int error = br_local_identify_processes(set, why);
    if (error == 0)
        error = validate_change(local, &change, &local->agent->options, why);
    return error != 0 ? error : br_change_validate_room(local, &change, why);
}

static void log_warning(void *agent, const char *sentence)
{
    br_log(&((struct br_agent *)agent)->log, BRUIT_TRACE_WARN, "agent", "%s", SHOWN(sentence));
}

int br_local_apply(struct br_local *local, json_t *set, bool replaces_checks, char why[BR_WHY_MAX])
{
    struct br_change change = make_change(set, BR_FROM_CLIENT, replaces_checks);
    br_definitions_warn(set, log_warning, local->agent);
    return apply_change(local, &change, why);
}

int br_local_register(struct br_local *local, const char *key, struct bruit_bytes body, bool replaces_checks,
                      char why[BR_WHY_MAX])
{
    json_t *set;
    int error = br_local_read(&set, key, body, why);
    if (error == 0)
        error = br_local_validate(local, set, replaces_checks, why);
    if (error == 0 && !br_agent_takes_registrations(local->agent))
        error = br_why(why, BRUIT_ENOSYS, WOULD_BE_LOST);
    if (error == 0)
        error = br_local_apply(local, set, replaces_checks, why);
    if (error == 0 || error == BRUIT_ENOMEM)
        br_local_publish(local);
    json_decref(set);
    return error;
}

int br_local_rehearse(json_t *known, struct bruit_bytes body, const struct br_options *options, char why[BR_WHY_MAX])
{
    const char *id;
    json_t *set, *check;
    int error = br_local_read(&set, NULL, body, why);
    struct br_change change = make_change(set, BR_FROM_CLIENT, false), all = make_change(known, BR_FROM_CLIENT, false);
    json_object_foreach(change.checks, id, check) {
        const char *owner = br_schema_text(check, "service_id");
        const json_t *old = json_object_get(all.checks, id);
        if (error == 0 && old != NULL && strcmp(br_schema_text(old, "service_id"), owner) != 0)
            error = refuse_taken_check(id, br_schema_text(old, "service_id"), why);
        if (!br_schema_has(change.services, owner)) /* if that fails, the service counts as unknown */
            (void)json_object_set(change.services, owner, json_object_get(all.services, owner));
    }
    if (error == 0)
        error = validate_change(&(struct br_local){.agent = NULL}, &change, options, why);
    if (error == 0 &&
        (json_object_update(all.services, change.services) != 0 || json_object_update(all.checks, change.checks) != 0))
        error = br_why(why, BRUIT_ENOMEM, "out of memory");
    json_decref(set);
    return error;
}

int br_local_rehearse_limits(const json_t *known, char why[BR_WHY_MAX])
{
    struct br_change change = make_change(known, BR_FROM_CLIENT, false);
    return br_change_validate_limits(&(struct br_local){.agent = NULL}, &change, why);
}

int br_local_register_service(struct br_local *local, struct bruit_bytes body, bool replaces_checks,
                              char why[BR_WHY_MAX])
{
    return br_local_register(local, "service", body, replaces_checks, why);
}

int br_local_register_check(struct br_local *local, struct bruit_bytes body, char why[BR_WHY_MAX])
{
    return br_local_register(local, "check", body, false, why);
}

bool br_local_defines_script(const char *key, struct bruit_bytes body)
{
    char why[BR_WHY_MAX];
    json_t *set, *check;
    const char *id;
    bool has_script = br_local_read(&set, key, body, why) == BRUIT_ENOMEM; /* the registration could read more */
    json_object_foreach(json_object_get(set, "checks"), id, check) {
        has_script |= br_schema_has(check, "args");
    }
    json_decref(set);
    return has_script;
}
