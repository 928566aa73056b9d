/*
 * Reads external nodes, and makes instances of their services; see module/service_external.h.
 *
 * The reader and the index of names know an external node or service by its *stem*: its key without the last slash.
 * Stems sort by node and then by ID, as the keys of members' records do.
 */
#include "codec/addr.h"
#include "codec/catalog/result.h"
#include "module/service/core.h"

/* ------------------------------------------------------------------ records */

static bool is_valid_external_node(const struct bruit_service *record, const char *node)
{
    const char *name = br_tagged_address(record->addresses, record->address_count, BR_TAG_NODE_NAME);
    return strlen(record->address) <= BR_NODE_ADDRESS_MAX &&
           br_is_same_node(br_bytes_string(name), br_bytes_string(node));
}

static void apply_external_result(const struct br_kv *kv, const struct br_external_path *path,
                                  struct br_external_check *check)
{
    char key[BR_KV_KEY_MAX + 2];
    (void)br_external_key_below(BR_RESULT_PREFIX, path->node, path->service, path->check, key);
    br_result_apply(br_kv_shown_value(kv, br_bytes_string(key)), check);
}

static struct bruit_service *read_external_record(const struct br_kv *kv, const char *node, const char *id,
                                                  bool with_results, struct br_external_space *space)
{
    struct bruit_bytes prefix = br_bytes_string(BR_EXTERNAL_KEY(node, id, "")), key = prefix;
    struct bruit_service *out = &space->decoded.service;
    struct br_external_check check;
    struct br_external_path path;
    if (!br_external_decode(br_kv_shown_value(kv, key), id, out, space->decoded.lists) ||
        (id[0] == 0 && !is_valid_external_node(out, node)))
        return NULL;
    out->addresses = memcpy(space->addresses, out->addresses, out->address_count * sizeof *out->addresses);
    out->checks = space->checks;
    while (out->check_count < BRUIT_SERVICE_ITEMS_MAX && (key = br_kv_next_shown(kv, prefix, key)).size > 0) {
        if (!br_external_parse_key(key, &path) || !br_external_decode_check(br_kv_shown_value(kv, key), &check) ||
            strcmp(check.check.id, path.check) != 0)
            continue;
        if (with_results)
            apply_external_result(kv, &path, &check);
        space->checks[out->check_count++] = check.check;
        if (check.definition.tag[0] != 0 && out->address_count < BRUIT_SERVICE_ITEMS_MAX)
            space->addresses[out->address_count++] = check.definition;
    }
    return out;
}

const struct bruit_service *br_external_read(const struct bruit_engine *engine, const char *node, const char *id,
                                             struct br_external_space *space)
{
    const struct br_kv *kv = br_kv_of(engine);
    return kv == NULL ? NULL : read_external_record(kv, node, id, false, space);
}

static struct bruit_service *show_external_record(struct br_services *services, const char *node, const char *id,
                                                  struct br_external_space *space)
{
    struct br_mark mark;
    struct bruit_service *out = read_external_record(services->kv, node, id, true, space);
    if (out != NULL && br_service_find_mark(services, br_bytes_string(node), br_bytes(NULL, 0), out, &mark))
        br_mark_apply(&mark, &space->mark, space->checks, &out->check_count);
    return out;
}

const struct bruit_service *br_external_show(const struct bruit_engine *engine, const char *node, const char *id,
                                             struct br_external_space *space)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    return services == NULL ? NULL : show_external_record(services, node, id, space);
}

bool br_external_find_subject(struct bruit_bytes key, struct br_external_path *out)
{
    struct br_mark_target target;
    if (!br_mark_parse_key(key, &target))
        return br_external_parse_key(key, out) || br_external_parse_key_below(BR_RESULT_PREFIX, key, out);
    *out = target.path;
    out->check[0] = 0;
    return out->node[0] != 0;
}

/* ------------------------------------------------------------------ stems */

bool br_service_stem_make(struct br_service_key *stem, const char *node, const char *id)
{
    struct bruit_bytes key = br_bytes_string(BR_EXTERNAL_KEY(node, id, ""));
    if (key.size > BR_KV_KEY_MAX)
        return false;
    stem->size = key.size - 1;
    memcpy(stem->bytes, key.data, stem->size);
    return true;
}

static struct bruit_bytes key_of_stem(struct bruit_bytes stem, uint8_t space[BR_KV_KEY_MAX])
{
    BR_ASSERT(stem.size < BR_KV_KEY_MAX);
    space[stem.size] = '/';
    return br_bytes(memcpy(space, stem.data, stem.size), stem.size + 1);
}

/* The key "db-1/" precedes "db/", but the ID "db" must precede "db-1". So an ID that begins `stem` may be due first. */
static struct bruit_bytes first_stem_up_to(const struct br_kv *kv, struct bruit_bytes stem, struct bruit_bytes after)
{
    uint8_t space[BR_KV_KEY_MAX];
    size_t size = stem.size;
    while (stem.data[size - 1] != '/')
        size--;
    for (; size < stem.size; size++)
        if (stem.data[size] < '/' && br_bytes_compare(br_bytes(stem.data, size), after) > 0 &&
            br_kv_shown_value(kv, key_of_stem(br_bytes(stem.data, size), space)).size > 0)
            break;
    return br_bytes(stem.data, size);
}

bool br_service_stem_next(struct br_services *services, struct bruit_bytes node, struct br_service_key *stem)
{
    char name[BRUIT_NAME_MAX + 1], below[BR_KV_KEY_MAX + 2] = BR_KV_EXTERNAL;
    struct br_external_path path;
    struct bruit_bytes after = br_service_key_bytes(stem);
    if (!(br_service_catalog_keys(services) & BR_KEYS_EXTERNAL) || !br_service_name_text(node, name))
        return false;
    struct bruit_bytes prefix = br_bytes_string(node.size > 0 ? br_external_key(name, NULL, NULL, below) : below);
    for (struct bruit_bytes key = after; (key = br_kv_next_shown(services->kv, prefix, key)).size > 0;) {
        struct bruit_bytes found = br_bytes(key.data, key.size - 1);
        if (key.data[found.size] != '/' || br_bytes_compare(found, after) <= 0 || !br_external_parse_key(key, &path))
            continue;
        found = first_stem_up_to(services->kv, found, after);
        memcpy(stem->bytes, found.data, found.size);
        stem->size = found.size;
        return true;
    }
    return false;
}

struct bruit_bytes br_service_external_name(const struct br_services *services, struct bruit_bytes stem)
{
    uint8_t space[BR_KV_KEY_MAX];
    struct br_external_path path;
    struct bruit_service service;
    struct bruit_bytes key = key_of_stem(stem, space);
    bool is_valid = br_external_parse_key(key, &path) &&
                    br_external_decode(br_kv_shown_value(services->kv, key), path.service, &service, NULL);
    return br_bytes_string(is_valid ? service.name : "");
}

/* ------------------------------------------------------------------ instances */

bool br_service_is_listed(const struct br_services *services, struct bruit_bytes name)
{
    struct bruit_status_member member;
    return bruit_status_find(bruit_host_engine(services->host), name, &member) == 0 &&
           member.status != BRUIT_STATUS_LEFT;
}

/* A member hides the external node of its name, in any case. `lower` is that name in lower case. */
static bool is_hidden_by_member(const struct br_services *services, struct bruit_bytes lower)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct bruit_status_member member;
    if (br_service_is_listed(services, lower))
        return true;
    for (size_t position = 0; services->has_met_capitals && bruit_status_next(engine, &position, &member);)
        if (member.status != BRUIT_STATUS_LEFT && br_is_same_node(member.name, lower))
            return true;
    return false;
}

bool br_service_has_external_node(const struct bruit_engine *engine, struct bruit_bytes node)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    char name[BRUIT_NAME_MAX + 1];
    return services != NULL && br_service_name_text(node, name) &&
           br_kv_shown_value(services->kv, br_bytes_string(BR_EXTERNAL_KEY(name, "", ""))).size > 0;
}

/* A program may format the address of each instance's member, so a node with a host name gets 0.0.0.0. */
static struct bruit_addr addr_of_external_node(const char *address)
{
    struct bruit_addr addr;
    return br_addr_parse_ip(&addr, address) == 0 ? addr : (struct bruit_addr){.size = 4};
}

/* Definitions may have credentials, and are no addresses to a program. */
static void drop_check_definitions(struct bruit_service *service)
{
    while (service->address_count > 0 &&
           br_bytes_has_prefix(br_bytes_string(service->addresses[service->address_count - 1].tag),
                               br_bytes_text(BR_TAG_DEFINITION)))
        service->address_count--;
}

bool br_service_read_external(struct br_services *services)
{
    struct br_service_reader *reader = services->reader;
    struct br_external_path path;
    uint8_t space[BR_KV_KEY_MAX];
    if (!br_external_parse_key(key_of_stem(br_service_key_bytes(&reader->key), space), &path) ||
        is_hidden_by_member(services, br_bytes_string(path.node)))
        return false;
    if (reader->external == NULL &&
        (reader->external = br_alloc_new(services->alloc, sizeof *reader->external)) == NULL) {
        reader->has_skipped = true;
        return false;
    }
    struct bruit_service *service = show_external_record(services, path.node, "", reader->external);
    if (service == NULL)
        return false;
    /* These texts lie in the store, so they outlast the next use of `external`. */
    const char *name = br_tagged_address(service->addresses, service->address_count, BR_TAG_NODE_NAME);
    const char *address = service->address;
    enum bruit_health health = br_checks_health(service->checks, service->check_count, BRUIT_HEALTH_PASSING);
    if (path.service[0] != 0 &&
        (service = show_external_record(services, path.node, path.service, reader->external)) == NULL)
        return false;
    drop_check_definitions(service);
    service->address = service->address[0] != 0 ? service->address : address;
    service->flags = 0;
    health = br_checks_health(service->checks, service->check_count, health);
    reader->instance =
        (struct bruit_instance){br_bytes_string(name), addr_of_external_node(address), service, health, health, true};
    return true;
}
