/* consul services register, consul services deregister and consul maint. */
#include "cli/consul/invocation.h"

#include "agent/catalog/catalog.h"
#include "agent/definition/set.h"
#include "agent/dropin/settings.h"
#include "agent/rpc/error.h"
#include "cli/print.h"

#include <stdlib.h>

static void print_file_warning(void *context, const char *sentence)
{
    (void)context;
    (void)br_invocation_fail("%s", sentence);
}

/* Returns the set of definitions in the files that the words name (definition.h), or NULL after an error. */
static json_t *read_service_files(struct br_invocation *call)
{
    struct br_config_files files = {.warn = print_file_warning};
    struct br_settings_reader reader = {
        .settings = json_object(), .files = &files, .why = call->why, .read_paths = json_object()};
    int error = 0;
    for (int i = 0; error == 0 && i < call->word_count; i++)
        error = br_dropin_read_path(&reader, call->words[i]);
    if (error == 0 && json_object_size(json_object_get(files.definitions, "services")) == 0)
        error = br_why(call->why, BRUIT_EINVAL, "the files define no service: put it inside \"service\"");
    json_t *set = error == 0 ? json_incref(files.definitions) : NULL;
    br_definitions_warn(set, print_file_warning, NULL);
    if (error != 0)
        (void)br_invocation_fail("Error: %s", call->why);
    json_decref(reader.settings);
    json_decref(reader.read_paths);
    br_config_release(&files);
    return set;
}

/* ------------------------------------------------------------------ register and deregister */

static bool send_service(struct br_invocation *call, const json_t *service)
{
    const char *name = br_schema_text(service, "name");
    br_invocation_begin(call, "agent/service/register", "");
    br_definitions_print(&call->body, service);
    if (!br_invocation_send(call, "PUT", "Error registering service \"%s\"", name))
        return false;
    br_print("Registered service: %s\n", name);
    return true;
}

static bool register_with_checks(struct br_invocation *call, const json_t *set, json_t *service)
{
    json_t *checks = json_array(), *check;
    const char *id;
    bool has_memory = true;
    json_object_foreach(json_object_get(set, "checks"), id, check) {
        if (strcmp(br_schema_text(check, "service_id"), br_schema_text(service, "id")) == 0)
            has_memory &= json_array_append(checks, check) == 0;
    }
    has_memory &= json_object_set_new(service, "checks", checks) == 0;
    return has_memory ? send_service(call, service) : br_invocation_fail("out of memory") == 0;
}

static json_t *describe_address(const char *text)
{
    char host[256], why[BR_WHY_MAX];
    uint16_t port = 0;
    return br_endpoint_parse(text, host, &port, why) != 0 ? NULL : json_pack("{sssi}", "address", host, "port", port);
}

/* Returns an object of the flags' name=value pairs, or NULL. */
static json_t *describe_pairs(const struct br_values *pairs, json_t *(*describe)(const char *value))
{
    json_t *object = json_object();
    for (size_t i = 0; i < pairs->count; i++) {
        const char *pair = pairs->items[i], *equals = strchr(pair, '=');
        json_t *one = equals == NULL ? NULL : json_pack("{s#o}", pair, (int)(equals - pair), describe(equals + 1));
        bool is_added = json_object_update(object, one) == 0;
        json_decref(one);
        if (!is_added) {
            json_decref(object);
            return NULL;
        }
    }
    return object;
}

static int register_from_flags(struct br_invocation *call)
{
    json_t *service =
        json_pack("{sssssssssIsosos[]}", "name", call->name, "id", call->id, "address", call->address, "kind",
                  call->kind, "port", (json_int_t)call->port, "meta", describe_pairs(&call->meta, json_string),
                  "tagged_addresses", describe_pairs(&call->tagged_address, describe_address), "tags");
    bool is_valid = service != NULL && (call->socket[0] == 0 ||
                                        json_object_set_new(service, "socket_path", json_string(call->socket)) == 0);
    for (size_t i = 0; is_valid && i < call->tag.count; i++)
        is_valid = json_array_append_new(json_object_get(service, "tags"), json_string(call->tag.items[i])) == 0;
    int code = !is_valid ? br_invocation_fail("Invalid flag: write -meta and -tagged-address as name=value, in UTF-8")
                         : !send_service(call, service);
    json_decref(service);
    return code;
}

/* An unknown service is gone already, which Consul 1.7.3 reports as a success. */
static bool deregister_service(struct br_invocation *call, const json_t *set, json_t *service)
{
    const char *id = set == NULL ? call->id : br_schema_text(service, "id");
    br_invocation_begin(call, "agent/service/deregister/", id);
    call->allows_404 = true;
    if (!br_invocation_send(call, "PUT", "Error deregistering service \"%s\"", id))
        return false;
    if (strstr(br_blob_string(&call->text), BR_RPC_REGISTERED_AT) != NULL)
        (void)br_invocation_fail("Warning: nothing was removed: %s", br_blob_string(&call->text));
    br_print("Deregistered service: %s\n", id);
    return true;
}

static int change_services_of_files(struct br_invocation *call,
                                    bool (*change)(struct br_invocation *call, const json_t *set, json_t *service))
{
    json_t *set = read_service_files(call), *service;
    const char *id;
    bool is_done = set != NULL;
    json_object_foreach(json_object_get(set, "services"), id, service) {
        is_done = is_done && change(call, set, service);
    }
    json_decref(set);
    return is_done ? 0 : 1;
}

int br_invoke_register(struct br_invocation *call)
{
    if (call->word_count == 0 && call->name[0] == 0)
        return br_invocation_fail("Service registration requires at least one argument or flags.");
    if (call->word_count > 0 && call->name[0] != 0)
        return br_invocation_fail("Service registration requires arguments or -name, not both.");
    return call->word_count == 0 ? register_from_flags(call) : change_services_of_files(call, register_with_checks);
}

int br_invoke_deregister(struct br_invocation *call)
{
    if (call->word_count == 0 && call->id[0] == 0)
        return br_invocation_fail("Service deregistration requires at least one argument or -id.");
    if (call->word_count > 0 && call->id[0] != 0)
        return br_invocation_fail("Service deregistration requires arguments or -id, not both.");
    return call->word_count == 0 ? !deregister_service(call, NULL, NULL)
                                 : change_services_of_files(call, deregister_service);
}

/* ------------------------------------------------------------------ maint */

static int list_maintenance(struct br_invocation *call)
{
    br_invocation_begin(call, "agent/checks", "");
    if (!br_invocation_send(call, "GET", "Error querying Consul agent"))
        return 1;
    struct br_values ids = br_invocation_sorted(call->reply);
    for (size_t i = 0; i < ids.count; i++) {
        const json_t *check = json_object_get(call->reply, ids.items[i]);
        if (strcmp(ids.items[i], BR_CHECK_NODE_MAINTENANCE) == 0)
            br_print("Node:\n  Name:   %s\n", br_schema_text(check, "Node"));
        else if (strncmp(ids.items[i], BR_CHECK_SERVICE_MAINTENANCE, strlen(BR_CHECK_SERVICE_MAINTENANCE)) == 0)
            br_print("Service:\n  ID:     %s\n", br_schema_text(check, "ServiceID"));
        else
            continue;
        br_print("  Reason: %s\n\n", br_schema_text(check, "Notes"));
    }
    free(ids.items);
    return 0;
}

/* Names only marks, so that a script without any gets Consul's output. Consul lacks the route: a failure is silent. */
static void warn_of_marks(struct br_invocation *call)
{
    json_t *hold;
    size_t i;
    br_invocation_begin(call, "bruit/maintenance", "");
    br_invocation_param(call, "self", "true");
    br_invocation_param(call, "id", call->service);
    if (!br_invocation_try(call, "GET"))
        return;
    json_array_foreach(json_object_get(call->reply, "Holds"), i, hold) {
        if (json_is_string(hold) && (json_int_t)i < json_integer_value(json_object_get(call->reply, "MarkCount")))
            (void)br_invocation_fail("Warning: still out: %s", BR_SPELLED(json_string_value(hold)));
    }
}

int br_invoke_maint(struct br_invocation *call)
{
    bool is_of_service = call->service[0] != 0;
    if (call->enable && call->disable)
        return br_invocation_fail("Only one of -enable or -disable may be provided");
    if (!call->enable && call->reason[0] != 0)
        return br_invocation_fail("Reason may only be provided with -enable");
    if (!call->enable && !call->disable)
        return is_of_service ? br_invocation_fail("Service requires either -enable or -disable")
                             : list_maintenance(call);
    br_invocation_begin(call, is_of_service ? "agent/service/maintenance/" : "agent/maintenance", call->service);
    br_invocation_param(call, "enable", call->enable ? "true" : "false");
    br_invocation_param(call, "reason", call->reason);
    if (!br_invocation_send(call, "PUT", "Error %s %s maintenance", call->enable ? "enabling" : "disabling",
                            is_of_service ? "service" : "node"))
        return 1;
    if (is_of_service)
        br_print("Service maintenance is now %s for \"%s\"\n", call->enable ? "enabled" : "disabled", call->service);
    else
        br_print("Node maintenance is now %s\n", call->enable ? "enabled" : "disabled");
    if (call->disable)
        warn_of_marks(call);
    return 0;
}
