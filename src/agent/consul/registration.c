/*
 * Plans a change of an external node; see registration.h.
 *
 * Clients send back what they have read, with indexes and other fields of answers. So unknown fields are ignored.
 */
#include "agent/consul/registration.h"

#include "agent/catalog/credentials.h"
#include "agent/access/rights.h"
#include "agent/common/scope.h"
#include "agent/common/text.h"
#include "agent/service/local.h"
#include "base/check.h"

#include <stdlib.h>
#include <strings.h>

/* Of one service or node. Their definitions and 64 tagged addresses must fit into one list of a record. */
#define EXTERNAL_CHECKS_MAX 128

/* ------------------------------------------------------------------ fields */

/* As in Go, case does not matter, and null is absent. */
static json_t *field_of(json_t *object, const char *name)
{
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value) {
        if (strcasecmp(key, name) == 0 && !json_is_null(value))
            return value;
    }
    return NULL;
}

static const char *text_of(struct br_registration *plan, json_t *object, const char *name, size_t size_max)
{
    const json_t *value = field_of(object, name);
    const char *text = json_string_value(value);
    if (text != NULL && strlen(text) == json_string_length(value) && strlen(text) <= size_max)
        return text;
    if (value != NULL)
        br_schema_fail(&plan->reader, "Request decode failed: for '%s', write a text of at most %zu bytes", name,
                       size_max);
    return "";
}

/* Reads `value` as the field `name` of a definition. Returns an object with its canonical form, or NULL. */
static json_t *read_as(struct br_registration *plan, enum br_schema schema, const char *name, json_t *value)
{
    if (value == NULL)
        return NULL;
    json_t *typed = json_object();
    br_schema_set(&plan->reader, typed, name, json_incref(value));
    json_t *canonical = br_schema_read(&plan->reader, schema, typed);
    json_decref(typed);
    return canonical;
}

/* Moves the field of such an object to `out`, under its canonical name if `name` is NULL. */
static void move_field(struct br_registration *plan, json_t *out, const char *name, json_t *canonical)
{
    void *field = json_object_iter(canonical);
    if (field != NULL)
        br_schema_set(&plan->reader, out, name != NULL ? name : json_object_iter_key(field),
                      json_incref(json_object_iter_value(field)));
    json_decref(canonical);
}

/* ------------------------------------------------------------------ records */

static void plan_record(struct br_registration *plan, const char *service, const char *check,
                        const struct bruit_service *record)
{
    const char *key = BR_EXTERNAL_KEY(plan->node, service, check);
    struct br_blob value = BR_BLOB_EMPTY;
    br_external_encode(&value, record);
    if (strlen(key) > BRUIT_KV_KEY_MAX)
        br_schema_fail(&plan->reader, "Node, ServiceID and CheckID are too long: together they have at most %zu bytes",
                       BRUIT_KV_KEY_MAX - strlen(BR_KV_EXTERNAL "//"));
    if (value.size > BR_EXTERNAL_RECORD_MAX)
        br_schema_fail(&plan->reader, "A node, service or check has at most %d bytes", BR_EXTERNAL_RECORD_MAX);
    br_schema_set(&plan->reader, plan->changes, key,
                  value.failed ? NULL : json_stringn_nocheck((const char *)value.data, value.size));
    br_blob_release(&value);
}

static bool allows_node(const struct br_token *token, struct bruit_bytes maker, char *why);

/* Has the stored node each field that `given` has, with the same value? The case of the name may differ. */
static bool is_part_of_node(const struct bruit_service *given, const struct bruit_service *stored)
{
    bool is_part = strcmp(given->address, stored->address) == 0;
    for (size_t i = 0; is_part && i < given->address_count; i++) {
        const struct bruit_service_address *one = &given->addresses[i];
        is_part = one->address[0] == 0 || strcmp(one->tag, BR_TAG_NODE_NAME) == 0 ||
                  strcmp(one->address, br_tagged_address(stored->addresses, stored->address_count, one->tag)) == 0;
    }
    for (size_t i = 0; is_part && i < given->meta_count; i++) {
        const struct bruit_service_pair *pair =
            bsearch(&given->meta[i], stored->meta, stored->meta_count, sizeof *pair, br_compare_strings);
        is_part = pair != NULL && strcmp(pair->value, given->meta[i].value) == 0;
    }
    return is_part;
}

/* A client may repeat some fields of another's node with its service. That neither fails nor erases the rest. */
static bool only_repeats_foreign_node(const struct br_registration *plan, const struct bruit_service *given)
{
    struct br_external_space space;
    struct bruit_kv_entry maker;
    const char *key = BR_EXTERNAL_KEY(plan->node, "", BR_EXTERNAL_MAKER);
    const struct bruit_service *stored = br_external_read(plan->engine, plan->node, "", &space);
    return stored != NULL && is_part_of_node(given, stored) &&
           bruit_kv_get(plan->engine, br_bytes_string(key), 0, &maker) == 0 &&
           !allows_node(plan->token, maker.value, (char[BR_WHY_MAX]){0});
}

/* Takes over `definition`. The maps are sorted, or a client that orders them differently would change the node. */
static void plan_definition(struct br_registration *plan, json_t *definition)
{
    struct bruit_service record;
    void *lists = br_local_describe_service(definition, &record);
    if (lists == NULL) {
        plan->reader.error = br_why(plan->reader.why, BRUIT_ENOMEM, "out of memory");
    } else {
        if (record.weight_passing == 0) /* Go's client sends zeros for absent weights */
            record.weight_passing = record.weight_warning = 1;
        qsort((void *)record.meta, record.meta_count, sizeof *record.meta, br_compare_strings);
        qsort((void *)record.addresses, record.address_count, sizeof *record.addresses, br_compare_strings);
        if (record.id[0] != 0 || !only_repeats_foreign_node(plan, &record))
            plan_record(plan, record.id, "", &record);
    }
    free(lists);
    json_decref(definition);
}

static bool is_uuid(const char *text)
{
    size_t i = 0;
    while (text[i] != 0 && strchr(i == 8 || i == 13 || i == 18 || i == 23 ? "-" : "0123456789abcdefABCDEF", text[i]))
        i++;
    return i == 36 && text[i] == 0;
}

static void plan_node(struct br_registration *plan, json_t *body)
{
    struct br_external_space space;
    const char *address = text_of(plan, body, "Address", BR_NODE_ADDRESS_MAX), *id = plan->node_id;
    const char *tag;
    json_t *skips = field_of(body, "SkipNodeUpdate"), *value;
    if (skips != NULL && !json_is_boolean(skips))
        br_schema_fail(&plan->reader, "Request decode failed: for 'SkipNodeUpdate', write true or false");
    if (json_is_true(skips) && br_external_read(plan->engine, plan->node, "", &space) != NULL)
        return;
    if (address[0] == 0)
        br_schema_fail(&plan->reader, "Must provide address if SkipNodeUpdate is not set, or the node is new");
    if (id[0] != 0 && !is_uuid(id))
        br_schema_fail(&plan->reader, "Bad node ID: write a UUID, or leave it out");
    json_t *definition = json_object(), *addresses = json_object();
    json_t *given = read_as(plan, BR_SCHEMA_SERVICE, "Meta", field_of(body, "TaggedAddresses"));
    json_object_foreach(json_object_get(given, "meta"), tag, value) {
        br_schema_set(&plan->reader, addresses, tag, json_pack("{sO}", "address", value));
    }
    json_decref(given);
    br_schema_set(&plan->reader, addresses, BR_TAG_NODE_NAME, json_pack("{ss}", "address", plan->node));
    br_schema_set(&plan->reader, addresses, BR_TAG_NODE_ID, json_pack("{ss}", "address", id));
    br_schema_set(&plan->reader, definition, "tagged_addresses", addresses);
    br_schema_set(&plan->reader, definition, "address", json_string(address));
    move_field(plan, definition, NULL, read_as(plan, BR_SCHEMA_SERVICE, "Meta", field_of(body, "NodeMeta")));
    plan_definition(plan, definition);
}

static void plan_service(struct br_registration *plan, json_t *service)
{
    static const char *const fields[] = {"Address", "Port",       "Tags",      "Meta",     "TaggedAddresses",
                                         "Weights", "SocketPath", "Locality",  "Kind",     "EnableTagOverride",
                                         "Proxy",   "Connect",    "Namespace", "Partition"};
    const char *name = text_of(plan, service, "Service", BRUIT_SERVICE_ID_MAX);
    const char *id = text_of(plan, service, "ID", BRUIT_SERVICE_ID_MAX);
    json_t *definition = json_object();
    if (name[0] == 0)
        br_schema_fail(&plan->reader, "Must provide service name: write \"Service\": {\"Service\": \"NAME\"}");
    br_schema_set(&plan->reader, definition, "name", json_string(name));
    br_schema_set(&plan->reader, definition, "id", json_string(id[0] != 0 ? id : name));
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        move_field(plan, definition, NULL, read_as(plan, BR_SCHEMA_SERVICE, fields[i], field_of(service, fields[i])));
    plan_definition(plan, definition);
}

/* Terraform compares it with its own, so it gets no defaults. agent/external runs it. */
static void print_check_definition(struct br_registration *plan, json_t *given, struct br_blob *out)
{
    /* clang-format off */
    static const char *const fields[] = {"HTTP",     "Header",    "Method", "Body",       "TLSServerName",
                                         "TCP",      "TCPUseTLS", "GRPC",   "GRPCUseTLS", "TLSSkipVerify",
                                         "Interval", "Timeout",   "DeregisterCriticalServiceAfter"};
    /* clang-format on */
    json_t *definition = json_object();
    if (json_is_true(field_of(given, BR_CREDENTIALS_HIDDEN)))
        br_schema_fail(&plan->reader, "This copy of a check has lost its credentials: read it again with a token that "
                                      "may write its service, or leave " BR_CREDENTIALS_HIDDEN " out");
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        move_field(plan, definition, fields[i], read_as(plan, BR_SCHEMA_CHECK, fields[i], field_of(given, fields[i])));
    br_definitions_print(out, definition);
    json_decref(definition);
}

/* For the names, the notes and the definition of a check. */
#define ROOM_BESIDE_OUTPUT 4000

/* If a failure were refused for its text, the broken service would go on passing. The result lives in `out`. */
static const char *clean_output(json_t *check, struct br_blob *out)
{
    const json_t *value = field_of(check, "Output");
    struct bruit_bytes text = br_bytes(json_string_value(value), json_string_length(value));
    br_blob_add(out, br_bytes(text.data, br_cut_size(text, BR_EXTERNAL_RECORD_MAX - ROOM_BESIDE_OUTPUT)));
    for (size_t i = 0; i < out->size; i++)
        out->data[i] = out->data[i] == 0 ? ' ' : out->data[i];
    return br_blob_string(out);
}

/* A tool that registers what it has read would store the check of a mark for ever. Some drop its output on the way. */
static bool is_copy_of_mark(const struct br_registration *plan, const char *service, const struct bruit_check *check)
{
    struct br_external_space space;
    if (br_is_check_of_mark(check) || check->id[0] != '_')
        return br_is_check_of_mark(check);
    const struct bruit_service *shown = br_external_show(plan->engine, plan->node, service, &space);
    for (size_t i = 0; shown != NULL && i < shown->check_count; i++)
        if (br_is_check_of_mark(&shown->checks[i]) && strcmp(shown->checks[i].id, check->id) == 0)
            return strcmp(shown->checks[i].notes, check->notes) == 0;
    return false;
}

/* `owners` gets the ID of the check with that of its service. */
static void plan_check(struct br_registration *plan, json_t *given, json_t *owners)
{
    char tag[sizeof BR_TAG_DEFINITION + BRUIT_SERVICE_ID_MAX];
    struct br_blob definition = BR_BLOB_EMPTY, output = BR_BLOB_EMPTY;
    const char *service = text_of(plan, given, "ServiceID", BRUIT_SERVICE_ID_MAX);
    const char *node = text_of(plan, given, "Node", BRUIT_NAME_MAX);
    json_t *report = read_as(plan, BR_SCHEMA_REPORT, "Status", field_of(given, "Status"));
    struct bruit_check check = {.id = text_of(plan, given, "CheckID", BRUIT_SERVICE_ID_MAX),
                                .name = text_of(plan, given, "Name", BR_EXTERNAL_RECORD_MAX),
                                .type = text_of(plan, given, "Type", BR_EXTERNAL_RECORD_MAX),
                                .notes = text_of(plan, given, "Notes", BR_EXTERNAL_RECORD_MAX),
                                .output = clean_output(given, &output),
                                .health = br_check_definition_health(report)};
    json_decref(report);
    check.id = check.id[0] != 0 ? check.id : text_of(plan, given, "Name", BRUIT_SERVICE_ID_MAX);
    if (is_copy_of_mark(plan, service, &check)) {
        br_blob_release(&output);
        return;
    }
    if (check.id[0] == 0)
        br_schema_fail(&plan->reader, "Invalid check: give it a CheckID or a Name");
    if (strcmp(check.id, BR_EXTERNAL_MAKER) == 0)
        br_schema_fail(&plan->reader, "The CheckID \"%s\" is reserved: choose another", check.id);
    if (node[0] != 0 && strcasecmp(node, plan->node) != 0)
        br_schema_fail(&plan->reader, "The check \"%s\" names another node: leave its Node out", check.id);
    if (br_schema_has(owners, check.id) && strcmp(br_schema_text(owners, check.id), service) != 0)
        br_schema_fail(&plan->reader, "Two checks have the ID \"%s\": give each its own", check.id);
    br_schema_set(&plan->reader, owners, check.id, json_string(service));
    print_check_definition(plan, field_of(given, "Definition"), &definition);
    (void)snprintf(tag, sizeof tag, BR_TAG_DEFINITION "%s", check.id);
    struct bruit_service_address address = {tag, br_blob_string(&definition), 0};
    if (definition.failed || output.failed)
        plan->reader.error = br_why(plan->reader.why, BRUIT_ENOMEM, "out of memory");
    plan_record(plan, service, check.id,
                &(struct bruit_service){.checks = &check, .check_count = 1, .addresses = &address, .address_count = 1});
    br_blob_release(&definition);
    br_blob_release(&output);
}

/* ------------------------------------------------------------------ requests */

static void plan_delete(struct br_registration *plan, const char *service, const char *check)
{
    br_schema_set(&plan->reader, plan->changes, BR_EXTERNAL_KEY(plan->node, service, check), json_null());
}

/* The ID of a check is unique on its node, so it goes from every service but `keeper`, which may be NULL. */
static void plan_delete_of_check(struct br_registration *plan, const char *check, const char *keeper)
{
    struct br_external_path space;
    const char *service;
    for (size_t n = 0; (service = br_external_find_check(plan->catalog, plan->node, check, n, &space)) != NULL; n++)
        if (keeper == NULL || strcmp(service, keeper) != 0)
            plan_delete(plan, service, check);
}

static void require_place_for_checks(struct br_registration *plan, const char *service, json_t *owners)
{
    struct br_external_space space;
    const struct bruit_service *stored = br_external_read(plan->engine, plan->node, service, &space);
    const char *id;
    json_t *owner;
    size_t count = 0;
    if (stored == NULL && !br_schema_has(plan->changes, BR_EXTERNAL_KEY(plan->node, service, "")))
        br_schema_fail(&plan->reader, "Missing service registration: the node has no service \"%s\"", service);
    for (size_t i = 0; stored != NULL && i < stored->check_count; i++)
        count += !br_schema_has(owners, stored->checks[i].id);
    json_object_foreach(owners, id, owner) {
        count += strcmp(json_string_value(owner), service) == 0;
    }
    if (count > EXTERNAL_CHECKS_MAX)
        br_schema_fail(&plan->reader, "A service or node has at most %d checks", EXTERNAL_CHECKS_MAX);
}

/* It is written before the node, which would otherwise be open to every team for a moment. */
static void plan_maker(struct br_registration *plan, const struct br_token *token, json_t *body)
{
    struct br_blob value = BR_BLOB_EMPTY;
    const struct bruit_bytes end = br_bytes("", 1);
    br_blob_add(&value, end);
    br_blob_text(&value, text_of(plan, field_of(body, "Service"), "Service", BRUIT_SERVICE_ID_MAX));
    br_blob_add(&value, end);
    if (token->writes_all)
        br_blob_add(&value, br_bytes("*", 2));
    for (size_t i = 0; !token->writes_all && i < token->grant_count; i++) {
        const struct br_grant *grant = &token->grants[i];
        if (grant->kind != BR_SCOPE_SERVICE || !grant->may_write)
            continue;
        br_blob_add(&value, grant->scope.size > 0 ? grant->scope : br_bytes_text("*"));
        br_blob_add(&value, end);
    }
    br_schema_set(&plan->reader, plan->changes, BR_EXTERNAL_KEY(plan->node, "", BR_EXTERNAL_MAKER),
                  value.failed ? NULL : json_stringn_nocheck((const char *)value.data, value.size));
    br_blob_release(&value);
}

/* The checks are written first, or other agents would show a critical service as passing for a moment. */
static void plan_addition(struct br_registration *plan, json_t *body)
{
    json_t *checks = field_of(body, "Checks"), *owners = json_object(), *owner;
    const char *id;
    if (checks != NULL && (!json_is_array(checks) || json_array_size(checks) > EXTERNAL_CHECKS_MAX))
        br_schema_fail(&plan->reader, "Request decode failed: for 'Checks', write a list of at most %d",
                       EXTERNAL_CHECKS_MAX);
    for (size_t i = 0; i < json_array_size(checks) && plan->reader.error == 0; i++)
        plan_check(plan, json_array_get(checks, i), owners);
    if (field_of(body, "Check") != NULL)
        plan_check(plan, field_of(body, "Check"), owners);
    if (field_of(body, "Service") != NULL)
        plan_service(plan, field_of(body, "Service"));
    plan_node(plan, body);
    json_object_foreach(owners, id, owner) {
        require_place_for_checks(plan, json_string_value(owner), owners);
        plan_delete_of_check(plan, id, json_string_value(owner));
    }
    json_decref(owners);
}

/* A misspelt ServiceID would remove the whole node. With an Address, the client repeats its registration's body. */
static void refuse_stray_fields(struct br_registration *plan, json_t *body)
{
    static const char *const known[] = {"Node",      "Address",   "Datacenter", "ServiceID",    "CheckID",
                                        "Namespace", "Partition", "PeerName",   "WriteRequest", "Token"};
    const char *key;
    json_t *value;
    json_object_foreach(body, key, value) {
        bool is_harmless = json_is_null(value);
        for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
            is_harmless |= strcasecmp(key, known[i]) == 0;
        if (is_harmless)
            continue;
        if (text_of(plan, body, "Address", BR_NODE_ADDRESS_MAX)[0] == 0)
            br_schema_fail(&plan->reader, "This would remove the whole node: write ServiceID or CheckID, or only Node");
        return;
    }
}

/* As in Consul, a ServiceID overrides a CheckID. */
static bool has_node(const struct br_registration *plan)
{
    struct br_external_space space;
    return br_external_read(plan->engine, plan->node, "", &space) != NULL;
}

static void plan_removal(struct br_registration *plan, json_t *body)
{
    const char *service = text_of(plan, body, "ServiceID", BRUIT_SERVICE_ID_MAX);
    const char *check = service[0] != 0 ? "" : text_of(plan, body, "CheckID", BRUIT_SERVICE_ID_MAX);
    const char *prefix = BR_EXTERNAL_KEY(plan->node, service[0] != 0 ? service : NULL, "");
    struct br_external_path path;
    plan->service_id = service;
    plan->check_id = check;
    if (service[0] == 0 && check[0] == 0)
        refuse_stray_fields(plan, body);
    if (check[0] != 0 && strcmp(check, BR_EXTERNAL_MAKER) != 0)
        plan_delete_of_check(plan, check, NULL);
    /* The node's own record goes first, so that readers and the journal see all its services go in one change. */
    if (service[0] == 0 && check[0] == 0 && has_node(plan))
        plan_delete(plan, "", "");
    for (struct bruit_kv_entry entry = {0}; check[0] == 0 && br_external_next(plan->engine, prefix, &entry, &path);)
        plan_delete(plan, path.service, path.check);
}

/* A body that is meant for another namespace, partition or peer must not change the node of the same name here. */
static void refuse_other_scope(struct br_registration *plan, json_t *object)
{
    if (!br_is_default_scope(text_of(plan, object, "Namespace", BRUIT_NAME_MAX)) ||
        !br_is_default_scope(text_of(plan, object, "Partition", BRUIT_NAME_MAX)))
        br_schema_fail(&plan->reader, "bruit has no namespaces or partitions: leave Namespace and Partition out");
    if (text_of(plan, object, "PeerName", BRUIT_NAME_MAX)[0] != 0)
        br_schema_fail(&plan->reader, "bruit has no peers: leave PeerName out");
}

static void refuse_other_scopes(struct br_registration *plan, json_t *body)
{
    json_t *checks = field_of(body, "Checks");
    refuse_other_scope(plan, body);
    refuse_other_scope(plan, field_of(body, "Service"));
    refuse_other_scope(plan, field_of(body, "Check"));
    for (size_t i = 0; i < json_array_size(checks); i++)
        refuse_other_scope(plan, json_array_get(checks, i));
}

int br_registration_plan(struct br_registration *plan, const struct bruit_engine *engine,
                         const struct br_catalog *catalog, const struct br_token *token, struct bruit_bytes body,
                         bool is_removal, char why[BR_WHY_MAX])
{
    *plan = (struct br_registration){.engine = engine, .catalog = catalog, .token = token, .changes = json_object()};
    plan->reader = (struct br_schema_reader){.file = &plan->file, .why = why};
    plan->reader.error = br_definitions_parse_body(&plan->file, body, why);
    plan->node = text_of(plan, plan->file.root, "Node", BRUIT_NAME_MAX);
    plan->node_id = is_removal ? "" : text_of(plan, plan->file.root, "ID", 36);
    plan->datacenter = text_of(plan, plan->file.root, "Datacenter", BRUIT_NAME_MAX);
    if (plan->node[0] == 0)
        br_schema_fail(&plan->reader, "Must provide node");
    refuse_other_scopes(plan, plan->file.root);
    bool has_room_for_maker = strlen(BR_EXTERNAL_KEY(plan->node, "", BR_EXTERNAL_MAKER)) <= BRUIT_KV_KEY_MAX;
    if (plan->reader.error == 0 && !is_removal && !has_node(plan) && has_room_for_maker)
        plan_maker(plan, token, plan->file.root);
    if (plan->reader.error == 0)
        (is_removal ? plan_removal : plan_addition)(plan, plan->file.root);
    return plan->reader.error;
}

void br_registration_release(struct br_registration *plan)
{
    json_decref(plan->changes);
    br_json_file_release(&plan->file);
}

/* ------------------------------------------------------------------ scopes */

/* Asks for the scope of each stored service below `prefix`. */
static bool allows_stored(const struct bruit_engine *engine, const struct br_token *token, const char *prefix,
                          char *why)
{
    struct br_external_space space;
    struct br_external_path path;
    for (struct bruit_kv_entry entry = {0}; br_external_next(engine, prefix, &entry, &path);) {
        if (path.service[0] == 0 || path.check[0] != 0)
            continue;
        const struct bruit_service *stored = br_external_read(engine, path.node, path.service, &space);
        if (stored != NULL && !br_token_allows(token, BR_WRITE_SERVICE, br_bytes_string(stored->name), why))
            return false;
    }
    return true;
}

/* A scope such as shop-* is asked for like a name, which only that scope or a wider one covers. */
static bool allows_node(const struct br_token *token, struct bruit_bytes maker, char *why)
{
    bool is_valid = maker.size > 3 && maker.data[0] == 0 && maker.data[maker.size - 1] == 0;
    const char *service = is_valid ? (const char *)maker.data + 1 : "", *end = (const char *)maker.data + maker.size;
    if (service[0] != 0 && br_token_allows(token, BR_WRITE_SERVICE, br_bytes_string(service), why))
        return true;
    const char *scope = is_valid && br_service_next_text(service) < end ? br_service_next_text(service) : NULL;
    bool is_covered = br_token_allows(token, BR_WRITE_SERVICE, br_bytes_string(scope != NULL ? scope : "*"), why);
    for (; is_covered && scope != NULL && scope < end; scope = br_service_next_text(scope))
        is_covered = br_token_allows(token, BR_WRITE_SERVICE, br_bytes_string(scope), why);
    if (!is_covered)
        (void)br_why(why, BRUIT_EINVAL,
                     "%s, which the maker of this node had. To add only a service, set SkipNodeUpdate", why);
    return is_covered;
}

bool br_registration_is_allowed(const struct br_registration *plan, const struct br_token *token, char why[BR_WHY_MAX])
{
    const char *key, *name = json_string_value(field_of(field_of(plan->file.root, "Service"), "Service"));
    json_t *change;
    char allowed[BRUIT_SERVICE_ID_MAX + 1] = ""; /* the keys of one service follow each other */
    bool changes_node = false;
    struct bruit_kv_entry maker;
    /* A node that was stored without a maker, and a new one, needs the scope of each service that is stored on it. */
    key = BR_EXTERNAL_KEY(plan->node, "", BR_EXTERNAL_MAKER);
    bool has_maker = has_node(plan) && bruit_kv_get(plan->engine, br_bytes_string(key), 0, &maker) == 0;
    if (has_maker && json_is_null(json_object_get(plan->changes, key))) /* the whole node goes, with others' services */
        return allows_node(token, maker.value, why);
    if (name != NULL && !br_token_allows(token, BR_WRITE_SERVICE, br_bytes_string(name), why))
        return false;
    json_object_foreach(plan->changes, key, change) {
        struct br_external_path path;
        struct bruit_kv_entry old;
        bool is_valid = br_external_parse_key(br_bytes_string(key), &path);
        BR_ASSERT(is_valid);
        if (path.service[0] == 0)
            changes_node |= bruit_kv_get(plan->engine, br_bytes_string(key), 0, &old) != 0 ||
                            !br_bytes_equal(old.value, br_registration_value(change));
        else if (strcmp(path.service, allowed) != 0 &&
                 !allows_stored(plan->engine, token, BR_EXTERNAL_KEY(plan->node, path.service, ""), why))
            return false;
        memcpy(allowed, path.service, strlen(path.service) + 1);
    }
    if (changes_node && has_maker)
        return allows_node(token, maker.value, why);
    return !changes_node || allows_stored(plan->engine, token, BR_EXTERNAL_KEY(plan->node, NULL, NULL), why);
}
