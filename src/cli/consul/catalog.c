/* consul members, consul operator raft list-peers and consul catalog. */
#include "cli/consul/invocation.h"

#include "base/pattern.h"
#include "cli/print.h"

#include <stdlib.h>

#define EXIT_NO_MEMBERS 2
#define FIELD(object, key) br_bytes_string(br_schema_text(object, key))

static void print_table(struct br_columns *table)
{
    struct br_blob out = BR_BLOB_EMPTY;
    br_columns_format(table, &out);
    br_print_blob(&out, stdout);
}

/* Adds an object as sorted pairs of key=value, or a list as its sorted texts without repeats. */
static void add_sorted(struct br_columns *table, json_t *value, const char *separator)
{
    struct br_values keys = br_invocation_sorted(value);
    for (size_t i = 0; i < keys.count; i++) {
        if (i > 0 && strcmp(keys.items[i], keys.items[i - 1]) == 0)
            continue;
        br_blob_text(&table->rows, i == 0 ? "" : separator);
        br_columns_add(table, br_bytes_string(keys.items[i]), "%s", json_is_object(value) ? "=" : "");
        br_columns_add(table, FIELD(value, keys.items[i]), "%s", "");
    }
    free(keys.items);
}

/* ------------------------------------------------------------------ members */

static const char *status_of_member(const json_t *member)
{
    static const char *const names[] = {"none", "alive", "leaving", "left", "failed"};
    json_int_t status = json_integer_value(json_object_get(member, "Status"));
    return names[status > 0 && status <= 4 ? status : 0];
}

static bool is_server_member(const json_t *member)
{
    return strcmp(br_schema_text(json_object_get(member, "Tags"), "role"), "consul") == 0;
}

static int compare_members(const void *left, const void *right)
{
    const json_t *a = *(json_t *const *)left, *b = *(json_t *const *)right;
    int order = is_server_member(b) - is_server_member(a);
    return order != 0 ? order : strcmp(br_schema_text(a, "Name"), br_schema_text(b, "Name"));
}

static void add_member_row(struct br_columns *table, const json_t *member, bool is_detailed)
{
    json_t *tags = json_object_get(member, "Tags");
    const char *build = br_schema_text(tags, "build");
    bool is_ipv6 = strchr(br_schema_text(member, "Addr"), ':') != NULL, is_server = is_server_member(member);
    const char *segment = is_server ? "<all>" : "<default>";
    br_columns_add(table, FIELD(member, "Name"), is_ipv6 ? "|[" : "|");
    br_columns_add(table, FIELD(member, "Addr"), "%s:%u|%s|", is_ipv6 ? "]" : "", br_schema_number(member, "Port"),
                   status_of_member(member));
    if (is_detailed) {
        (void)json_object_set_new(tags, "segment", json_string(segment));
        add_sorted(table, tags, ",");
    } else if (is_server || strcmp(br_schema_text(tags, "role"), "node") == 0) {
        br_blob_text(&table->rows, is_server ? "server|" : "client|");
        br_columns_add(table, br_bytes(build, strcspn(build, ":")), "|");
        br_columns_add(table, FIELD(tags, "vsn"), "|");
        br_columns_add(table, FIELD(tags, "dc"), "|%s", segment);
    } else {
        br_blob_text(&table->rows, "unknown||||");
    }
    br_blob_text(&table->rows, "\n");
}

static int print_members(const struct br_invocation *call, struct br_pattern *status)
{
    struct br_columns table = {.indent = 0};
    json_t **members = calloc(json_array_size(call->reply) + 1, sizeof(json_t *));
    size_t count = 0;
    if (members == NULL)
        return br_invocation_fail("out of memory");
    for (size_t i = 0; i < json_array_size(call->reply); i++)
        if (br_pattern_matches(status, br_bytes_string(status_of_member(json_array_get(call->reply, i)))))
            members[count++] = json_array_get(call->reply, i);
    qsort(members, count, sizeof(json_t *), compare_members);
    for (size_t i = 0; i < count; i++) {
        if (i == 0)
            br_blob_printf(&table.rows, "Node|Address|Status|%s\n",
                           call->detailed ? "Tags" : "Type|Build|Protocol|DC|Segment");
        add_member_row(&table, members[i], call->detailed);
    }
    free(members);
    if (count > 0)
        print_table(&table);
    return count > 0 ? 0 : EXIT_NO_MEMBERS;
}

int br_invoke_peers(struct br_invocation *call)
{
    struct br_columns table = {.indent = 0};
    br_invocation_begin(call, "operator/raft/configuration", "");
    if (!br_invocation_send(call, "GET", "Error getting peers: Failed to retrieve raft configuration"))
        return 1;
    const json_t *servers = json_object_get(call->reply, "Servers");
    br_blob_text(&table.rows, "Node|ID|Address|State|Voter|RaftProtocol\n");
    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);
        br_columns_add(&table, FIELD(server, "Node"), "|");
        br_columns_add(&table, FIELD(server, "ID"), "|");
        br_columns_add(&table, FIELD(server, "Address"), "|%s|%s|",
                       json_is_true(json_object_get(server, "Leader")) ? "leader" : "follower",
                       json_is_true(json_object_get(server, "Voter")) ? "true" : "false");
        br_columns_add(&table, FIELD(server, "ProtocolVersion"), "\n");
    }
    print_table(&table);
    return 0;
}

int br_invoke_members(struct br_invocation *call)
{
    struct br_alloc alloc;
    struct br_pattern *status;
    br_alloc_init(&alloc, NULL, 0);
    if (br_pattern_new(&status, &alloc, br_bytes_string(call->status)) != 0)
        return br_invocation_fail("Failed to compile status regexp: write one such as alive|failed");
    br_invocation_begin(call, "agent/members", "");
    br_invocation_param(call, "wan", call->wan ? "1" : "");
    int code = br_invocation_send(call, "GET", "Error retrieving members") ? print_members(call, status) : 1;
    br_pattern_free(status);
    return code;
}

/* ------------------------------------------------------------------ catalog */

int br_invoke_datacenters(struct br_invocation *call)
{
    br_invocation_begin(call, "catalog/datacenters", "");
    if (!br_invocation_send(call, "GET", "Error listing datacenters"))
        return 1;
    struct br_values names = br_invocation_sorted(call->reply);
    for (size_t i = 0; i < names.count; i++)
        br_print("%s\n", names.items[i]);
    free(names.items);
    return 0;
}

static void add_node_meta_params(struct br_invocation *call)
{
    for (size_t i = 0; i < call->node_meta.count; i++) {
        struct br_blob pair = BR_BLOB_EMPTY;
        const char *item = call->node_meta.items[i];
        size_t size = strcspn(item, "=");
        br_blob_printf(&pair, "%.*s:%s", (int)size, item, item + size + (item[size] != 0));
        br_invocation_param(call, "node-meta", br_blob_string(&pair));
        br_blob_release(&pair);
    }
}

static int report_no_match(const char *things)
{
    (void)br_invocation_fail("No %s match the given query - try expanding your search.", things);
    return 0;
}

int br_invoke_nodes(struct br_invocation *call)
{
    struct br_columns table = {.indent = 0};
    bool is_of_service = call->service[0] != 0;
    br_invocation_begin(call, is_of_service ? "catalog/service/" : "catalog/nodes", call->service);
    br_invocation_param(call, "near", call->near);
    br_invocation_param(call, "filter", call->filter);
    add_node_meta_params(call);
    if (!br_invocation_send(call, "GET", "Error listing nodes%s", is_of_service ? " for service" : ""))
        return 1;
    if (json_array_size(call->reply) == 0)
        return report_no_match("nodes");
    br_blob_printf(&table.rows, "Node|ID|Address|DC%s\n", call->detailed ? "|TaggedAddresses|Meta" : "");
    for (size_t i = 0; i < json_array_size(call->reply); i++) {
        const json_t *node = json_array_get(call->reply, i);
        const char *id = br_schema_text(node, "ID");
        br_columns_add(&table, FIELD(node, "Node"), "|");
        br_columns_add(&table, br_bytes(id, strcspn(id, call->detailed ? "" : "-")), "|");
        br_columns_add(&table, FIELD(node, "Address"), "|");
        br_columns_add(&table, FIELD(node, "Datacenter"), call->detailed ? "|" : "\n");
        if (!call->detailed)
            continue;
        add_sorted(&table, json_object_get(node, "TaggedAddresses"), ", ");
        br_blob_text(&table.rows, "|");
        add_sorted(&table, json_object_get(node, is_of_service ? "NodeMeta" : "Meta"), ", ");
        br_blob_text(&table.rows, "\n");
    }
    print_table(&table);
    return 0;
}

/* Turns the answer about a node into that about all services: {name: [tags]}. */
static json_t *services_of_node(const json_t *node)
{
    json_t *services = json_object(), *instance;
    const char *id;
    json_object_foreach(json_object_get(node, "Services"), id, instance) {
        const char *name = br_schema_text(instance, "Service");
        if (!br_schema_has(services, name))
            (void)json_object_set_new(services, name, json_array());
        (void)json_array_extend(json_object_get(services, name), json_object_get(instance, "Tags"));
    }
    return services;
}

int br_invoke_services(struct br_invocation *call)
{
    struct br_columns table = {.indent = 0};
    bool is_of_node = call->node[0] != 0;
    size_t width = 0;
    br_invocation_begin(call, is_of_node ? "catalog/node/" : "catalog/services", call->node);
    add_node_meta_params(call);
    if (!br_invocation_send(call, "GET", "Error listing services%s", is_of_node ? " for node" : ""))
        return 1;
    json_t *services = is_of_node ? services_of_node(call->reply) : json_incref(call->reply);
    struct br_values names = br_invocation_sorted(services);
    for (size_t i = 0; i < names.count; i++) {
        size_t own = br_columns_width(br_bytes_string(names.items[i]));
        width = own > width ? own : width;
    }
    for (size_t i = 0; i < names.count; i++) { /* Consul's own layout: six blanks, also without tags */
        struct bruit_bytes name = br_bytes_string(names.items[i]);
        br_columns_add(&table, name, "%*s", call->tags ? (int)(width + 6 - br_columns_width(name)) : 0, "");
        add_sorted(&table, call->tags ? json_object_get(services, names.items[i]) : NULL, ",");
        br_blob_text(&table.rows, "\n");
    }
    br_print_blob(&table.rows, stdout);
    free(names.items);
    json_decref(services);
    return names.count > 0 ? 0 : report_no_match("services");
}
