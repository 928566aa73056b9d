/* The checks of `bruit consul preflight` that look at what the cluster holds; see preflight.h. */
#include "cli/consul/preflight.h"

#include "agent/consul/flags.h"
#include "agent/definition/check_kinds.h"
#include "agent/dropin/takeover.h"
#include "agent/http/request.h"

#include <bruit/kv.h>

#include <inttypes.h>
#include <strings.h>

/* kv_memory allows one key for so many bytes. */
#define BYTES_PER_KEY 64

/* A record has this much beside its names and its JSON, and a check beside its texts. */
#define RECORD_HEAD_SIZE 32
#define CHECK_ROOM (256 + 64) /* its output, type and times */

/* The limit of an answer to ?recurse, and what an entry takes there beside its key and its value in base64. */
#define LISTING_SIZE_MAX ((uint64_t)16 << 20)
#define LISTED_ENTRY_SIZE 100

/* The start of a value, in which a program's mark must stand. It is a whole number of groups of base64. */
#define HEAD_TEXT_SIZE 400

/* Consul's client marks the keys of its locks and semaphores with these flags. */
#define LOCK_FLAGS "3304740253564472344|16210313421097356768"

/* ------------------------------------------------------------------ sessions and keys */

/* The first key that each session holds, by its ID. */
static json_t *map_held_keys(const json_t *entries)
{
    json_t *held = json_object();
    for (size_t i = json_array_size(entries); i-- > 0;) {
        const json_t *entry = json_array_get(entries, i);
        if (br_schema_text(entry, "Session")[0] != 0) /* without memory, the line lacks the key */
            (void)json_object_set(held, br_schema_text(entry, "Session"), json_object_get(entry, "Key"));
    }
    return held;
}

static void check_sessions(struct br_preflight *preflight, const json_t *entries, const json_t *sessions)
{
    json_t *held = map_held_keys(entries);
    for (size_t i = 0; i < json_array_size(sessions); i++) {
        const json_t *session = json_array_get(sessions, i);
        const char *name = br_schema_text(session, "Name"), *key = br_schema_text(held, br_schema_text(session, "ID"));
        br_preflight_block(preflight, "\"%s\" on the node %s holds %s", name[0] != 0 ? name : "(no name)",
                           br_schema_text(session, "Node"), key[0] != 0 ? key : "no key");
    }
    json_decref(held);
    br_preflight_report(preflight, "sessions", "none",
                        "bruit has no sessions or locks. Give these programs etcd or their database for them.");
}

/* An `end` that begins with a word must be at the start of the key, or behind a slash. */
static bool ends_with(const char *key, const char *end)
{
    size_t key_size = strlen(key), end_size = strlen(end);
    if (key_size < end_size || strcmp(key + key_size - end_size, end) != 0)
        return false;
    return end[0] == 0 || end[0] == '/' || key_size == end_size || key[key_size - end_size - 1] == '/';
}

static bool has_value_mark(const json_t *entry, const char *mark)
{
    char text[HEAD_TEXT_SIZE + 1], why[BR_WHY_MAX];
    uint8_t head[HEAD_TEXT_SIZE];
    size_t size = sizeof head;
    (void)snprintf(text, sizeof text, "%.*s", HEAD_TEXT_SIZE, br_schema_text(entry, "Value"));
    return mark[0] == 0 ||
           (br_base64_decode(text, head, &size, why) == 0 && memmem(head, size, mark, strlen(mark)) != NULL);
}

/* A program that is stopped, or that locks only for a moment, holds no session. Its keys still give it away. */
static bool find_program(struct br_preflight *preflight, const json_t *entry)
{
    static const struct {
        enum br_preflight_program program;
        const char *key_end, *value_marks[2], *what; /* the value has both; "" is in each */
    } marks[] = {
        {BR_USES_VAULT, "core/seal-config", {"", ""}, "the storage of Vault"},
        {BR_USES_VAULT, "core/lock", {"", ""}, "the lock of Vault"},
        {BR_USES_PATRONI, "", {"\"conn_url\":\"postgres", ""}, "a member of Patroni"},
        {BR_USES_PATRONI, "/config", {"\"loop_wait\"", ""}, "the settings of Patroni"},
        {BR_USES_PATRONI, "/status", {"{\"optime\":", ""}, "the status of Patroni"},
        {BR_USES_PATRONI, "/optime/leader", {"", ""}, "the status of Patroni"},
        {BR_USES_PATRONI, "/history", {"[[", "\"no recovery target specified\""}, "the history of Patroni"},
        {BR_USES_TERRAFORM, "", {"\"terraform_version\"", "\"serial\""}, "a state of Terraform"},
        {BR_USES_TERRAFORM, "", {"\"current-hash\"", "\"chunks\""}, "a state of Terraform"},
        {BR_USES_TERRAFORM, "/.lockinfo", {"", ""}, "a lock of Terraform"},
        {BR_USES_RABBITMQ, "/startup_lock", {"", ""}, "the lock of RabbitMQ"},
    };
    const char *key = br_schema_text(entry, "Key");
    for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++) {
        if (!ends_with(key, marks[i].key_end) || !has_value_mark(entry, marks[i].value_marks[0]) ||
            !has_value_mark(entry, marks[i].value_marks[1]))
            continue;
        preflight->uses[marks[i].program] = true;
        br_preflight_block(preflight, "%s is %s", key, marks[i].what);
        return true;
    }
    return false;
}

static void check_locks(struct br_preflight *preflight, const json_t *entries)
{
    char number[24];
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        bool was_locked = json_integer_value(json_object_get(entry, "LockIndex")) > 0 ||
                          br_word_is_one_of(br_invocation_number(entry, "Flags", number), LOCK_FLAGS);
        if (!find_program(preflight, entry) && was_locked)
            br_preflight_block(preflight, "%s %s", br_schema_text(entry, "Key"),
                               br_schema_text(entry, "Session")[0] != 0 ? "is locked" : "has served as a lock");
    }
    br_preflight_report(preflight, "locks", "no key has served as one",
                        "Move these programs to another store. Then delete their keys, so that this check passes.");
}

static void check_key_name(struct br_preflight *preflight, const json_t *entry, bool has_flags)
{
    const char *key = br_schema_text(entry, "Key");
    if (strstr(key, "\xef\xbf\xbd") != NULL) /* JSON has this in the place of a byte that is no UTF-8 */
        br_preflight_block(preflight, "the key %.60s is not UTF-8, so Consul's export would change it", key);
    if (strlen(key) != json_string_length(json_object_get(entry, "Key")))
        br_preflight_block(preflight, "the key %.60s... has a zero byte", key);
    if (br_kv_is_flags_key(br_bytes_string(key)))
        br_preflight_block(preflight, "the key %.60s begins with " BR_KV_FLAGS_PREFIX ", which bruit reserves", key);
    if (strlen(key) > BRUIT_KV_KEY_MAX - (has_flags ? BR_KV_FLAGS_PREFIX_SIZE : 0))
        br_preflight_block(preflight, "the key %.60s... has %zu bytes", key, strlen(key));
}

static void check_sizes(struct br_preflight *preflight, const json_t *entries)
{
    char number[24], content[80];
    uint64_t total = 0, listed = 0;
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        const char *key = br_schema_text(entry, "Key");
        bool has_flags = strcmp(br_invocation_number(entry, "Flags", number), "0") != 0;
        size_t size = strcspn(br_schema_text(entry, "Value"), "=") * 3 / 4;
        total += strlen(key) + size + (has_flags ? BR_KV_FLAGS_PREFIX_SIZE + strlen(key) + BR_KV_FLAGS_TEXT_MAX : 0);
        preflight->stored_count += has_flags ? 2 : 1; /* flags are a key of their own */
        listed += strlen(key) + strlen(br_schema_text(entry, "Value")) + LISTED_ENTRY_SIZE;
        check_key_name(preflight, entry, has_flags);
        if (size > BR_HTTP_BODY_MAX)
            br_preflight_block(preflight, "the value of %s has %zu bytes", key, size);
    }
    (void)snprintf(content, sizeof content, "%zu, with %" PRIu64 " KiB", json_array_size(entries),
                   (total + 1023) / 1024);
    preflight->stored_size += total;
    if (listed > LISTING_SIZE_MAX)
        br_preflight_note(preflight,
                          "a listing of all keys has %" PRIu64 " MiB, and bruit refuses one above 16 MiB: "
                          "clients that use ?recurse must ask for smaller prefixes",
                          (listed >> 20) + 1);
    br_preflight_report(preflight, "keys", content,
                        "A key has at most 512 bytes, or 498 with flags, and a value 512 KiB: shorten or split "
                        "larger ones, and rename the other keys that are named.");
}

static void check_store(struct br_preflight *preflight)
{
    json_t *entries = br_preflight_ask(preflight, "kv/?recurse", "", JSON_ARRAY);
    if (preflight->is_unknown) {
        br_preflight_report(preflight, "keys", "", "");
    } else {
        check_sizes(preflight, entries);
        check_locks(preflight, entries);
    }
    json_t *sessions = br_preflight_ask(preflight, "session/list", "", JSON_ARRAY);
    check_sessions(preflight, entries, sessions);
    json_decref(sessions);
    json_decref(entries);
}

/* ------------------------------------------------------------------ the catalogue */

/* bruit answers NAME.query.consul and query/NAME/execute for each service, but knows no filter of a stored query. */
static bool is_built_in(const json_t *query)
{
    const json_t *service = json_object_get(query, "Service"), *template = json_object_get(query, "Template");
    const char *name = br_schema_text(query, "Name"), *target = br_schema_text(service, "Service");
    bool is_named = br_schema_text(template, "Type")[0] == 0
                        ? strcasecmp(name, target) == 0
                        : br_word_is_one_of(target, name[0] == 0 ? "${name.full}|${name.suffix}" : "${name.full}");
    return is_named && json_array_size(json_object_get(service, "Tags")) == 0 &&
           json_array_size(json_object_get(service, "IgnoreCheckIDs")) == 0 &&
           json_object_size(json_object_get(service, "NodeMeta")) == 0 &&
           json_object_size(json_object_get(service, "ServiceMeta")) == 0 &&
           !json_is_true(json_object_get(service, "OnlyPassing")) && !json_is_true(json_object_get(service, "Connect"));
}

static void check_queries(struct br_preflight *preflight)
{
    json_t *queries = br_preflight_ask(preflight, "query", "", JSON_ARRAY);
    for (size_t i = 0; i < json_array_size(queries); i++) {
        const json_t *query = json_array_get(queries, i);
        const char *name = br_schema_text(query, "Name");
        (is_built_in(query) ? br_preflight_note : br_preflight_block)(
            preflight, "the prepared query \"%s\", for the service %s%s", name[0] != 0 ? name : "(no name)",
            br_schema_text(json_object_get(query, "Service"), "Service"),
            is_built_in(query) ? ": bruit answers it by name, but not by ID, with the nearest zone's instances" : "");
    }
    json_decref(queries);
    br_preflight_report(preflight, "queries", "no prepared queries",
                        "Let their clients ask for NAME.service.consul, or for health/service/NAME with ?near and "
                        "?filter. Then delete the queries.");
}

/* `external` gets the names of the nodes without an agent. */
static void check_nodes(struct br_preflight *preflight, json_t *external)
{
    char content[60];
    json_t *nodes = br_preflight_ask(preflight, "catalog/nodes", "", JSON_ARRAY);
    json_t *members = br_preflight_ask(preflight, "agent/members", "", JSON_ARRAY), *names = json_object();
    for (size_t i = 0; i < json_array_size(members); i++) /* without memory, a node counts as external */
        (void)json_object_set_new(names, br_schema_text(json_array_get(members, i), "Name"), json_true());
    preflight->stored_count += json_array_size(nodes); /* each has a record for its metadata and its checks */
    preflight->stored_size += json_dumpb(nodes, NULL, 0, JSON_COMPACT);
    for (size_t i = 0; members != NULL && i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (br_schema_has(names, br_schema_text(node, "Node")))
            continue;
        (void)json_object_set_new(external, br_schema_text(node, "Node"), json_true()); /* or its checks may block */
        br_preflight_note(preflight, "the external node %s at %s: move it with \"bruit consul catalog export\"",
                          br_schema_text(node, "Node"), br_schema_text(node, "Address"));
    }
    (void)snprintf(content, sizeof content, "%zu, each with an agent", json_array_size(nodes));
    json_decref(nodes);
    json_decref(members);
    json_decref(names);
    br_preflight_report(preflight, "nodes", content, "");
}

static bool is_of_mesh(const json_t *service)
{
    return br_schema_text(service, "Kind")[0] != 0 ||
           json_is_true(json_object_get(json_object_get(service, "Connect"), "Native"));
}

/* Returns all instances as a list of {"Node", "Service"}. Consul lists them only by service. */
static json_t *ask_for_instances(struct br_preflight *preflight)
{
    json_t *services = br_preflight_ask(preflight, "catalog/services", "", JSON_OBJECT), *all = json_array(), *tags;
    const char *name;
    json_object_foreach(services, name, tags) {
        json_t *instances =
            preflight->is_unknown ? NULL : br_preflight_ask(preflight, "health/service/", name, JSON_ARRAY);
        preflight->is_unknown |= json_array_extend(all, instances) != 0;
        json_decref(instances);
    }
    json_decref(services);
    return all;
}

static const char *node_of_instance(const json_t *instance)
{
    return br_schema_text(json_object_get(instance, "Node"), "Node");
}

static void check_mesh(struct br_preflight *preflight, const json_t *instances)
{
    const char *last_name = "";
    for (size_t i = 0; i < json_array_size(instances); i++) {
        const json_t *instance = json_array_get(instances, i), *service = json_object_get(instance, "Service");
        const char *name = br_schema_text(service, "Service"), *kind = br_schema_text(service, "Kind");
        if (!is_of_mesh(service) || strcmp(name, last_name) == 0)
            continue;
        last_name = name;
        br_preflight_block(preflight, "%s on the node %s is a %s", name, node_of_instance(instance),
                           kind[0] != 0 ? kind : "native member of the mesh");
    }
    br_preflight_report(preflight, "mesh", "no service is a part of one",
                        "bruit has no service mesh. Let these services connect directly, and remove their proxies.");
}

static void check_instances(struct br_preflight *preflight, const json_t *instances)
{
    char why[BR_WHY_MAX];
    for (size_t i = 0; i < json_array_size(instances); i++) {
        const json_t *instance = json_array_get(instances, i), *service = json_object_get(instance, "Service");
        preflight->stored_count++;
        preflight->stored_size += RECORD_HEAD_SIZE + strlen(node_of_instance(instance)) +
                                  strlen(br_schema_text(service, "ID")) + json_dumpb(service, NULL, 0, JSON_COMPACT);
        if (!is_of_mesh(service) && !br_takeover_accepts(service, why))
            br_preflight_block(preflight, "%.100s on the node %s: %s", br_schema_text(service, "ID"),
                               node_of_instance(instance), why);
        else if (json_is_true(json_object_get(service, "EnableTagOverride")))
            br_preflight_note(preflight,
                              "%.100s on the node %s lets others set its tags. bruit cannot do that, and serves "
                              "those that its agent has",
                              br_schema_text(service, "ID"), node_of_instance(instance));
    }
    br_preflight_report(preflight, "services", "bruit accepts all instances",
                        "Change these services where they are defined or registered.");
}

static void check_services(struct br_preflight *preflight)
{
    json_t *instances = ask_for_instances(preflight);
    bool is_known = !preflight->is_unknown;
    check_mesh(preflight, instances);
    if (is_known)
        check_instances(preflight, instances);
    json_decref(instances);
}

static void check_health_checks(struct br_preflight *preflight, const json_t *external)
{
    char kinds[BR_CHECK_LIST_MAX], advice[BR_WHY_MAX];
    json_t *checks = br_preflight_ask(preflight, "health/state/any", "", JSON_ARRAY);
    for (size_t i = 0; i < json_array_size(checks); i++) {
        const json_t *check = json_array_get(checks, i);
        const char *id = br_schema_text(check, "CheckID"), *node = br_schema_text(check, "Node");
        preflight->stored_size +=
            CHECK_ROOM + strlen(id) + strlen(br_schema_text(check, "Name")) + strlen(br_schema_text(check, "Notes"));
        if (strncmp(br_schema_text(check, "Notes"), "RabbitMQ Consul-based peer discovery", 36) == 0) {
            preflight->uses[BR_USES_RABBITMQ] = true;
            br_preflight_block(preflight, "%s on the node %s is of RabbitMQ's peer discovery", id, node);
        } else if (br_schema_has(external, node)) {
            br_preflight_note(preflight, "agents will run %s on the external node %s, if it has a target", id, node);
        } else if (br_word_is_one_of(br_schema_text(check, "Type"), BR_CHECK_LACKING_TYPES)) {
            br_preflight_block(preflight, "%s on the node %s has the type %s", id, node, br_schema_text(check, "Type"));
        }
    }
    json_decref(checks);
    (void)snprintf(advice, sizeof advice,
                   "Replace these checks, or the programs that register them. bruit's types are %s. For Docker, write "
                   "args with \"docker exec\".",
                   br_check_list_keys(kinds));
    br_preflight_report(preflight, "checks", "bruit has all their types", advice);
}

static uint64_t needed_so_far(const struct br_preflight *preflight)
{
    uint64_t for_count = preflight->stored_count * BYTES_PER_KEY;
    return preflight->stored_size > for_count ? preflight->stored_size : for_count;
}

/*
 * Services may use a sixteenth of kv_memory beyond that limit, and whatever the keys leave free. We measure their JSON,
 * which is longer than our records, so the sum errs upwards.
 */
static void check_room(struct br_preflight *preflight, uint64_t for_keys, bool has_counted_all)
{
    char content[80];
    uint64_t needed = needed_so_far(preflight), limit = preflight->kv_memory;
    (void)snprintf(content, sizeof content, "keys and services need about %" PRIu64 " KiB", (needed + 1023) / 1024);
    if (needed > preflight->kv_memory / 4 * 3) /* later writes need room too */
        (for_keys > limit || needed > limit + limit / 16 ? br_preflight_block : br_preflight_note)(
            preflight, "%s: each agent holds them all, so raise kv_memory from %" PRIu64 " KiB to %" PRIu64 " MiB",
            content, preflight->kv_memory >> 10, (needed >> 19) + 1);
    if (!has_counted_all)
        br_preflight_doubt(preflight, "not all keys and services were counted");
    br_preflight_report(preflight, "memory", content,
                        "kv_memory goes into a file that only bruit reads, on all hosts; name that file here too.");
}

void br_preflight_check_data(struct br_preflight *preflight)
{
    unsigned unknown_count = preflight->unknown_count;
    json_t *external = json_object();
    check_store(preflight);
    uint64_t for_keys = needed_so_far(preflight);
    check_queries(preflight);
    check_nodes(preflight, external);
    check_services(preflight);
    check_health_checks(preflight, external);
    check_room(preflight, for_keys, preflight->unknown_count == unknown_count);
    json_decref(external);
}
