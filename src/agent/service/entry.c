/* The services and checks of the local registry, and their way into the engine; see state.h. */
#include "agent/service/state.h"

#include "agent/catalog/sorted.h"
#include "codec/service.h"

#include <stdlib.h>

/* The delay before a service that the engine refused is offered again. */
#define PUBLISH_RETRY (2 * BRUIT_SECOND)

/* A write may be put off for a moment, so a service counts as unpublished only after a second attempt. */
#define MISSES_MAX 2

static int order_local_service(const void *id, const void *service)
{
    return strcmp(id, ((const struct br_local_service *)service)->view.id);
}

static int order_local_check(const void *id, const void *check)
{
    return strcmp(id, ((const struct br_local_check *)check)->id);
}

struct br_local_service *br_local_service(const struct br_local *local, const char *id)
{
    return br_sorted_find(local->services, local->service_count, order_local_service, id, NULL);
}

struct br_local_check *br_local_check(const struct br_local *local, const char *id)
{
    return br_sorted_find(local->checks, local->check_count, order_local_check, id, NULL);
}

/* The index that a check has, or would have, in its service. */
static size_t find_view_index(const struct br_local_service *service, const char *id)
{
    size_t i = 0;
    while (i < service->view.check_count && strcmp(service->checks[i].id, id) < 0)
        i++;
    return i;
}

struct bruit_check *br_local_check_view(const struct br_local_check *check)
{
    size_t index = find_view_index(check->service, check->id);
    BR_ASSERT(index < check->service->view.check_count);
    return &check->service->checks[index];
}

static void note_unsaved(struct br_local *local, enum br_origin origin)
{
    if (origin == BR_FROM_CLIENT && local->store != NULL && local->agent->state != BR_AGENT_STOPPED)
        local->store->version++;
}

/* ------------------------------------------------------------------ services */

void *br_local_describe_service(json_t *definition, struct bruit_service *view)
{
    json_t *tags = json_object_get(definition, "tags"), *meta = json_object_get(definition, "meta"), *value;
    json_t *addresses = json_object_get(definition, "tagged_addresses"),
           *weights = json_object_get(definition, "weights");
    const json_t *locality = json_object_get(definition, "locality");
    const struct bruit_service_address reserved[] = {{BR_TAG_SOCKET_PATH, br_schema_text(definition, "socket_path"), 0},
                                                     {BR_TAG_REGION, br_schema_text(locality, "region"), 0},
                                                     {BR_TAG_ZONE, br_schema_text(locality, "zone"), 0}};
    const char *key;
    *view = (struct bruit_service){
        .struct_size = sizeof *view,
        .id = br_schema_text(definition, "id"),
        .name = br_schema_text(definition, "name"),
        .address = br_schema_text(definition, "address"),
        .tag_count = (uint16_t)json_array_size(tags),
        .meta_count = (uint16_t)json_object_size(meta),
        .address_count = (uint16_t)json_object_size(addresses),
        .port = br_schema_number(definition, "port"),
        .weight_passing = br_schema_has(weights, "passing") ? br_schema_number(weights, "passing") : 1,
        .weight_warning = br_schema_has(weights, "warning") ? br_schema_number(weights, "warning") : 1,
        .enable_tag_override = br_schema_has(definition, "enable_tag_override"),
    };
    void *lists = malloc(br_service_lists_size(view) + sizeof reserved);
    if (lists == NULL)
        return NULL;
    const char **tag = lists;
    struct bruit_service_pair *pair = (void *)(tag + view->tag_count);
    struct bruit_service_address *address = (void *)(pair + view->meta_count);
    view->tags = tag;
    view->meta = pair;
    view->addresses = address;
    for (size_t i = 0; i < view->tag_count; i++)
        tag[i] = json_string_value(json_array_get(tags, i));
    json_object_foreach(meta, key, value) {
        *pair++ = (struct bruit_service_pair){key, json_string_value(value)};
    }
    json_object_foreach(addresses, key, value) {
        *address++ =
            (struct bruit_service_address){key, br_schema_text(value, "address"), br_schema_number(value, "port")};
    }
    for (size_t i = 0; i < sizeof reserved / sizeof reserved[0]; i++) {
        if (reserved[i].address[0] == 0)
            continue;
        *address++ = reserved[i];
        view->address_count++;
    }
    return lists;
}

static void log_new_service(struct br_local *local, const struct bruit_service *view)
{
    static const char label[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-";
    if (view->id[0] != 0)
        BR_LOG(local->agent, INFO, "Registered service %s", BR_ESCAPED(br_bytes_string(view->id)));
    if (view->name[strspn(view->name, label)] != 0 || strlen(view->name) > 63)
        BR_LOG(local->agent, WARN,
               "DNS clients may not find the service %s: a name should have at most 63 letters, digits and dashes",
               BR_ESCAPED(br_bytes_string(view->name)));
}

bool br_local_put_service(struct br_local *local, json_t *definition, enum br_origin origin)
{
    struct bruit_service view;
    size_t index;
    struct br_local_service *service = br_sorted_find(local->services, local->service_count, order_local_service,
                                                      br_schema_text(definition, "id"), &index);
    if (service != NULL && definition != NULL && service->definition == definition && service->origin == origin)
        return true; /* br_local_share_unchanged() */
    void *lists = br_local_describe_service(definition, &view);
    if (lists == NULL)
        return false;
    if (service == NULL) {
        service = calloc(1, sizeof *service);
        if (service == NULL || !br_sorted_insert(&local->services, &local->service_count, index, service)) {
            free(service);
            free(lists);
            return false;
        }
        log_new_service(local, &view);
    }
    if (view.enable_tag_override && !service->view.enable_tag_override)
        BR_LOG(local->agent, WARN,
               "enable_tag_override of the service %s has no effect: catalog/register cannot change the tags of an "
               "agent's service. Register the service again at this agent, with the new tags",
               BR_ESCAPED(br_bytes_string(view.id)));
    if (origin != service->origin || !json_equal(definition, service->definition)) {
        note_unsaved(local, service->origin);
        note_unsaved(local, origin);
        service->publish_at = 0;
    }
    view.checks = service->checks;
    view.check_count = service->view.check_count;
    free(service->lists);
    json_decref(service->definition);
    br_blob_release(&service->saved_text);
    service->view = view;
    service->lists = lists;
    service->definition = json_incref(definition);
    local->definitions_size -= service->size;
    service->size = json_dumpb(definition, NULL, 0, JSON_COMPACT);
    local->definitions_size += service->size;
    service->origin = origin;
    return true;
}

void br_local_drop_service(struct br_local *local, struct br_local_service *service)
{
    struct br_agent *agent = local->agent;
    size_t index;
    while (service->view.check_count > 0)
        br_local_drop_check(br_local_check(local, service->checks[0].id));
    const void *found =
        br_sorted_find(local->services, local->service_count, order_local_service, service->view.id, &index);
    BR_ASSERT(found == service);
    br_sorted_remove(local->services, &local->service_count, index);
    if (agent->state != BR_AGENT_STOPPED) {
        BR_LOG(agent, INFO, "Deregistered service %s", BR_ESCAPED(br_bytes_string(service->view.id)));
        (void)bruit_service_remove(agent->engine, service->view.id, br_agent_now(agent)); /* it may be unpublished */
        br_local_wake(local, 0);
    }
    note_unsaved(local, service->origin);
    br_blob_release(&service->saved_text);
    local->definitions_size -= service->size;
    json_decref(service->definition);
    free(service->lists);
    free(service->checks);
    free(service);
}

/* ------------------------------------------------------------------ checks */

static struct br_local_check *add_local_check(struct br_local *local, struct br_local_service *service,
                                              json_t *definition)
{
    const char *id = br_schema_text(definition, "id");
    size_t index, place = find_view_index(service, id), count = service->view.check_count;
    struct bruit_check *views = realloc(service->checks, (count + 1) * sizeof *views);
    if (views == NULL)
        return NULL;
    service->view.checks = service->checks = views;
    const void *found = br_sorted_find(local->checks, local->check_count, order_local_check, id, &index);
    BR_ASSERT(found == NULL);
    struct br_local_check *check = malloc(sizeof *check);
    if (check == NULL || !br_sorted_insert(&local->checks, &local->check_count, index, check)) {
        free(check);
        return NULL;
    }
    *check = (struct br_local_check){.id = id, .local = local, .service = service};
    memmove(views + place + 1, views + place, (count - place) * sizeof *views);
    views[place] = (struct bruit_check){.id = id, .output = "", .health = br_check_definition_health(definition)};
    service->view.check_count++;
    return check;
}

static void redefine_check(struct br_local_check *check, json_t *definition)
{
    struct bruit_check *view = br_local_check_view(check);
    json_decref(check->definition);
    check->definition = json_incref(definition);
    br_blob_release(&check->saved_text);
    check->local->definitions_size -= check->size;
    check->size = json_dumpb(definition, NULL, 0, JSON_COMPACT);
    check->local->definitions_size += check->size;
    check->id = view->id = br_schema_text(definition, "id");
    view->name = br_schema_text(definition, "name");
    view->type = br_check_definition_type(definition);
    view->interval = br_schema_text(definition, "interval");
    view->timeout = br_schema_text(definition, "timeout");
    view->notes = br_schema_text(definition, "notes");
    check->local->alias_count -= check->is_alias;
    check->is_alias = strcmp(view->type, "alias") == 0;
    check->local->alias_count += check->is_alias;
    check->service->publish_at = 0;
}

bool br_local_put_check(struct br_local *local, json_t *definition, enum br_origin origin)
{
    struct br_local_service *service = br_local_service(local, br_schema_text(definition, "service_id"));
    struct br_local_check *check = br_local_check(local, br_schema_text(definition, "id"));
    BR_ASSERT(service != NULL);
    if (check != NULL && check->service != service) {
        br_local_drop_check(check);
        check = NULL;
    }
    if (check == NULL && (check = add_local_check(local, service, definition)) == NULL)
        return false;
    if (origin != check->origin || !json_equal(definition, check->definition)) {
        note_unsaved(local, check->origin);
        note_unsaved(local, origin);
        check->origin = origin;
        redefine_check(check, definition);
        if (!br_local_is_process(check)) /* it may have been one */
            br_local_untie(check);
        br_local_start_check(check);
    } else if (origin == BR_FROM_CLIENT && check->runner == NULL && check->tie == NULL) {
        br_local_start_check(check); /* registering again renews a TTL */
    }
    return true;
}

void br_local_drop_check(struct br_local_check *check)
{
    struct br_local *local = check->local;
    struct br_local_service *service = check->service;
    size_t index, place = find_view_index(service, check->id);
    const void *found = br_sorted_find(local->checks, local->check_count, order_local_check, check->id, &index);
    BR_ASSERT(found == check);
    br_sorted_remove(local->checks, &local->check_count, index);
    memmove(service->checks + place, service->checks + place + 1,
            (--service->view.check_count - place) * sizeof *service->checks);
    service->publish_at = 0;
    local->alias_count -= check->is_alias;
    local->definitions_size -= check->size;
    note_unsaved(local, check->origin);
    br_local_note_state(local, true); /* or a later check with this ID would get its state */
    br_runner_stop(check->runner);
    br_local_end_process(check);
    br_local_untie(check);
    json_decref(check->definition);
    br_blob_release(&check->saved_text);
    free(check->output);
    free(check);
}

/* ------------------------------------------------------------------ publishing */

/* Gives the engine the service with shortened outputs. A node without metadata and checks needs no record. */
static int publish_service(struct br_agent *agent, struct bruit_service view)
{
    if (view.id[0] == 0 && view.meta_count + view.check_count == 0) {
        (void)bruit_service_remove(agent->engine, "", br_agent_now(agent)); /* usually there is none */
        return 0;
    }
    struct bruit_check *checks = calloc(view.check_count + 1u, sizeof *checks + BR_LOCAL_GOSSIPED_OUTPUT_MAX + 1);
    if (checks == NULL)
        return BRUIT_ENOMEM;
    char *text = (char *)(checks + view.check_count);
    for (size_t i = 0; i < view.check_count; i++, text += BR_LOCAL_GOSSIPED_OUTPUT_MAX + 1) {
        struct bruit_bytes output = br_bytes_string(agent->options.discard_check_output ? "" : view.checks[i].output);
        checks[i] = view.checks[i];
        checks[i].output = memcpy(text, output.data, br_cut_size(output, BR_LOCAL_GOSSIPED_OUTPUT_MAX));
    }
    view.checks = checks;
    int error = bruit_service_put(agent->engine, &view, br_agent_now(agent));
    free(checks);
    return error == BRUIT_ECLOSED ? 0 : error;
}

/* The engine accepts a change that does not fit into the store, and withdraws the outdated record. */
static bool is_missing_in_store(struct br_agent *agent, const struct br_local_service *service)
{
    return service->view.id[0] != 0 && agent->state < BR_AGENT_LEAVING && bruit_kv_is_synced(agent->engine) &&
           bruit_service_find(agent->engine, br_bytes_string(agent->options.name), service->view.id) == NULL;
}

static void count_miss(struct br_agent *agent, struct br_local_service *service, bool is_missing)
{
    if (is_missing && service->miss_count == MISSES_MAX - 1)
        BR_LOG(agent, ERROR,
               "The service %s is not in the catalogue, because the store does not take its record: see "
               "\"bruit doctor\"",
               BR_ESCAPED(br_bytes_string(service->view.id)));
    if (!is_missing && service->miss_count == MISSES_MAX)
        BR_LOG(agent, INFO, "The service %s is in the catalogue now", BR_ESCAPED(br_bytes_string(service->view.id)));
    if (!is_missing)
        service->miss_count = 0;
    else if (service->miss_count < MISSES_MAX)
        service->miss_count++;
}

const char *br_local_first_unpublished(const struct br_local *local)
{
    for (size_t i = 0; i < local->service_count; i++)
        if (local->services[i]->miss_count == MISSES_MAX)
            return local->services[i]->view.id;
    return NULL;
}

void br_local_publish(struct br_local *local)
{
    struct br_agent *agent = local->agent;
    BR_ASSERT(agent->state != BR_AGENT_STOPPED);
    bruit_time now = br_agent_now(agent);
    bool has_put_node = false; /* it comes first; if its record does not fit, all services are withdrawn */
    br_local_review_hold(local);
    for (size_t i = 0; i < local->service_count; i++) {
        struct br_local_service *service = local->services[i];
        if (service->publish_at > now && !(has_put_node && is_missing_in_store(agent, service)))
            continue;
        if (br_local_is_starting(local, service)) {
            service->publish_at = BRUIT_NEVER;
            continue;
        }
        if (br_local_is_held(local, service)) {
            service->publish_at = local->hold_until;
            continue;
        }
        int error = publish_service(agent, service->view);
        if (error != 0 && !local->is_refused)
            BR_LOG(agent, ERROR, "Cannot publish the service %s: %s", BR_ESCAPED(br_bytes_string(service->view.id)),
                   error == BRUIT_EFULL ? "replicated state is full: delete keys, or raise -kv-memory"
                                        : br_agent_strerror(error));
        bool is_missing = is_missing_in_store(agent, service);
        count_miss(agent, service, is_missing);
        has_put_node |= service->view.id[0] == 0;
        if (error == 0)
            br_local_confirm_to_wrapper(local, service, is_missing);
        local->is_refused = error != 0;
        service->publish_at = error == 0 && !is_missing ? BRUIT_NEVER : now + PUBLISH_RETRY;
        br_local_wake(local, 0); /* the timer sends the output, so no event interrupts our caller */
    }
    br_local_save(local);
}
