/*
 * consul catalog export and import, which carry external nodes from Consul to bruit and back. They use only routes that
 * both have. An export is a list of bodies for catalog/register: one for each node, and one for each of its services.
 */
#include "cli/consul/invocation.h"

#include "agent/catalog/credentials.h"
#include "agent/definition/set.h"
#include "agent/log/console.h"
#include "cli/consul/entries.h"
#include "cli/print.h"
#include "codec/catalog/mark.h"

#define MEMBER_LEFT 3 /* as agent/members numbers it */
#define SERVICE_FIELDS \
    "ID|Service|Kind|Tags|Meta|Address|TaggedAddresses|Port|SocketPath|Locality|Weights|EnableTagOverride|Connect"

static json_t *ask_catalog(struct br_invocation *call, const char *path, const char *name)
{
    br_invocation_begin(call, path, name);
    return br_invocation_try(call, "GET") ? json_incref(call->reply) : NULL;
}

json_t *br_invocation_external_nodes(struct br_invocation *call)
{
    json_t *members = ask_catalog(call, "agent/members", ""), *external = json_object(), *item;
    json_t *nodes = members == NULL ? NULL : ask_catalog(call, "catalog/nodes", "");
    bool is_whole = nodes != NULL;
    size_t i;
    json_array_foreach(nodes, i, item) {
        is_whole &= json_object_set(external, br_schema_text(item, "Node"), item) == 0;
    }
    json_array_foreach(members, i, item) {
        if (json_integer_value(json_object_get(item, "Status")) != MEMBER_LEFT)
            (void)json_object_del(external, br_schema_text(item, "Name")); /* the catalogue may lack it */
    }
    json_decref(members);
    json_decref(nodes);
    if (!is_whole)
        json_decref(external);
    return is_whole ? external : NULL;
}

/* Consul refuses a field that it does not know, even an empty one. So this copies only those that say something. */
static json_t *pick_fields(json_t *object, const char *names, struct br_blob *out)
{
    json_t *picked = json_object(), *value;
    const char *name;
    json_object_foreach(object, name, value) {
        bool is_empty = json_is_false(value) || (json_is_string(value) && json_string_length(value) == 0);
        if (!is_empty && (names == NULL || br_word_is_one_of(name, names)))
            out->failed |= json_object_set(picked, name, value) != 0;
    }
    return picked;
}

/* Appends the body for one service with its checks, or for the node's own checks if `service` is NULL. */
static void add_registration(struct br_blob *out, json_t *node, json_t *service, json_t *checks)
{
    json_t *body = pick_fields(node, "Node|ID|Address|TaggedAddresses", out), *own = json_array(), *check;
    size_t i;
    json_array_foreach(checks, i, check) {
        /* Consul would import the check of a mark of maintenance, and nothing would end it there. */
        struct bruit_check kind = {.id = br_schema_text(check, "CheckID"), .output = br_schema_text(check, "Output")};
        if (br_is_check_of_mark(&kind))
            continue;
        if (strcmp(br_schema_text(check, "ServiceID"), br_schema_text(service, "ID")) != 0)
            continue;
        json_t *copy = pick_fields(check, "CheckID|Name|Status|Notes|Output|ServiceID|Type", out);
        out->failed |=
            json_object_set_new(copy, "Definition", pick_fields(json_object_get(check, "Definition"), NULL, out)) != 0;
        out->failed |= json_array_append_new(own, copy) != 0;
    }
    out->failed |= json_object_set_new(body, "Checks", own) != 0 ||
                   (br_schema_has(node, "Meta") && json_object_set(body, "NodeMeta", json_object_get(node, "Meta"))) ||
                   (service != NULL && json_object_set_new(body, "Service", pick_fields(service, SERVICE_FIELDS, out)));
    br_blob_text(out, out->size == 0 ? "[\n" : ",\n");
    if (body != NULL)
        br_definitions_print(out, body);
    json_decref(body);
}

/* Returns false, with a sentence in call->why, if an import would lose the credentials of a check. */
static bool has_all_credentials(struct br_invocation *call, const char *name, json_t *checks)
{
    json_t *check;
    size_t i;
    json_array_foreach(checks, i, check) {
        const char *service = br_schema_text(check, "ServiceName");
        if (!br_schema_has(json_object_get(check, "Definition"), BR_CREDENTIALS_HIDDEN))
            continue;
        (void)br_why(call->why, BRUIT_EINVAL,
                     "a check of the node %s has credentials: set CONSUL_HTTP_TOKEN to a token that may write "
                     "service:%s",
                     BR_ESCAPED(br_bytes_string(name)), service[0] != 0 ? BR_ESCAPED(br_bytes_string(service)) : "*");
        return false;
    }
    return true;
}

static bool export_node(struct br_invocation *call, const char *name, json_t *node, struct br_blob *out)
{
    json_t *checks = ask_catalog(call, "health/node/", name), *service;
    json_t *about = checks == NULL ? NULL : ask_catalog(call, "catalog/node/", name);
    bool is_read = about != NULL && has_all_credentials(call, name, checks);
    const char *id;
    add_registration(out, node, NULL, checks);
    json_object_foreach(json_object_get(about, "Services"), id, service) {
        add_registration(out, node, service, checks);
    }
    json_decref(checks);
    json_decref(about);
    return is_read;
}

/* After an error it prints nothing, so that no import takes a part for the whole. */
int br_invoke_catalog_export(struct br_invocation *call)
{
    struct br_blob out = BR_BLOB_EMPTY;
    const char *name;
    call->waits_at_429 = true;
    json_t *nodes = br_invocation_external_nodes(call), *node;
    bool is_read = nodes != NULL;
    json_object_foreach(nodes, name, node) {
        is_read = is_read && export_node(call, name, node, &out);
    }
    json_decref(nodes);
    br_blob_text(&out, out.size == 0 ? "[]\n" : "\n]\n");
    if (!is_read || out.failed) {
        br_blob_release(&out);
        return br_invocation_fail("Error reading the catalog: %s", is_read ? "out of memory" : call->why);
    }
    br_print_blob(&out, stdout);
    return 0;
}

static bool is_registration(struct br_invocation *call, const json_t *entry)
{
    return br_schema_has(entry, "Node") ||
           br_why(call->why, BRUIT_EINVAL,
                  "it has no \"Node\": write a list, as \"consul catalog export\" prints it") == 0;
}

int br_invoke_catalog_import(struct br_invocation *call)
{
    struct br_entries entries;
    size_t done = 0;
    call->waits_at_429 = true;
    br_entries_open(&entries, call, is_registration);
    for (json_t *entry; (entry = br_entries_next(&entries)) != NULL;) {
        br_invocation_begin(call, "catalog/register", "");
        br_definitions_print(&call->body, entry);
        if (br_invocation_send(call, "PUT", "Error registering entry %zu", entries.number))
            done++;
        else if (call->http_status != 400 && call->http_status != 500) /* the others would fail too */
            break;
    }
    if (entries.number > 0 || !entries.failed)
        (void)printf("Imported %zu of %zu nodes and services\n", done, entries.count);
    return br_entries_close(&entries) && done == entries.count ? 0 : 1;
}
