/*
 * The sorted lists of the catalogue; see catalog.h and edit.h. A change compares the new record with the one here, and
 * moves only the indexes of the results that differ.
 */
#include "agent/catalog/edit.h"

#include "agent/catalog/addresses.h"
#include "agent/catalog/distances.h"
#include "agent/catalog/external.h"
#include "agent/catalog/snapshot.h"
#include "agent/catalog/sorted.h"
#include "base/check.h"
#include "base/siphash.h"
#include "codec/addr.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* ------------------------------------------------------------------ finding */

static int order_service(const void *name, const void *service)
{
    return strcasecmp(name, ((const struct br_catalog_service *)service)->name);
}

int br_catalog_order_node_in_any_case(const void *name, const void *node)
{
    return strcasecmp(name, ((const struct br_catalog_node *)node)->name);
}

/* Gossip tells "a" from "A", so both may be nodes. */
int br_catalog_order_node(const void *name, const void *node)
{
    int sign = br_catalog_order_node_in_any_case(name, node);
    return sign != 0 ? sign : strcmp(name, ((const struct br_catalog_node *)node)->name);
}

static int order_instance(const void *key, const void *item)
{
    const struct br_catalog_instance *a = key, *b = item;
    return a->node == b->node ? strcmp(br_instance_id(a), br_instance_id(b))
                              : br_catalog_order_node(a->node->name, b->node);
}

static struct br_catalog_service *locate_service(const struct br_catalog *catalog, const char *name, size_t *index)
{
    return br_sorted_find(catalog->services, catalog->service_count, order_service, name, index);
}

const struct br_catalog_service *br_catalog_find_service(const struct br_catalog *catalog, const char *name)
{
    return locate_service(catalog, name, NULL);
}

size_t br_catalog_service_after(const struct br_catalog *catalog, const char *name)
{
    size_t index;
    return locate_service(catalog, name, &index) != NULL ? index + 1 : index;
}

size_t br_catalog_node_after(const struct br_catalog *catalog, const char *name)
{
    size_t index;
    const void *found = br_sorted_find(catalog->nodes, catalog->node_count, br_catalog_order_node, name, &index);
    return found != NULL ? index + 1 : index;
}

const struct br_catalog_node *br_catalog_find_node(const struct br_catalog *catalog, const char *name)
{
    const struct br_catalog_node *node =
        br_sorted_find(catalog->nodes, catalog->node_count, br_catalog_order_node, name, NULL);
    return node != NULL
               ? node
               : br_sorted_find(catalog->nodes, catalog->node_count, br_catalog_order_node_in_any_case, name, NULL);
}

const struct bruit_check br_catalog_alive_check = {.id = BR_CHECK_SERF,
                                                   .name = "Serf Health Status",
                                                   .type = "",
                                                   .interval = "",
                                                   .timeout = "",
                                                   .notes = "",
                                                   .output = "Agent alive and reachable"};

bool br_catalog_is_cut_from(const struct br_catalog_service *service)
{
    bool was_healthy = false;
    for (size_t i = 0; i < service->instance_count; i++) {
        if (service->instances[i]->health != BRUIT_HEALTH_CRITICAL)
            return false;
        was_healthy |= service->instances[i]->last_health != BRUIT_HEALTH_CRITICAL;
    }
    return was_healthy;
}

const struct br_catalog_node *br_catalog_find_node_by_id(const struct br_catalog *catalog, const char *id)
{
    for (size_t i = 0; strlen(id) == sizeof catalog->self->id - 1 && i < catalog->node_count; i++)
        if (strcasecmp(catalog->nodes[i]->id, id) == 0)
            return catalog->nodes[i];
    return NULL;
}

/* ------------------------------------------------------------------ instances */

/* NULL is fine. */
static void discard_instance(struct br_catalog *catalog, struct br_catalog_instance *instance)
{
    if (instance == NULL)
        return;
    br_addresses_remove(catalog, instance);
    br_catalog_retire(catalog, instance, NULL);
}

static void derive_instance_health(struct br_catalog_instance *instance)
{
    enum bruit_health own = instance->own_health;
    instance->health = (own > instance->node->health ? own : instance->node->health) & 3;
    instance->last_health = (own > instance->node->last_health ? own : instance->node->last_health) & 3;
}

/* Counts an instance in (`by` 1) or out (-1) of its service. */
static void count_instance(const struct br_catalog_instance *instance, int by)
{
    br_instance_service(instance)->health_counts[instance->health] += (uint32_t)by;
    br_addresses_count(instance, by);
}

static void report_touch(struct br_catalog *catalog, const struct br_catalog_node *node, const char *service)
{
    if (catalog->touched == NULL)
        return;
    catalog->touched(catalog, node->name);
    if (service != NULL)
        catalog->touched(catalog, service);
}

static uint64_t advance_index(struct br_catalog *catalog)
{
    return catalog->index = ++*catalog->counter;
}

/* Gives the newest index to the results that show an instance of this service on this node. */
static void touch_results(struct br_catalog *catalog, struct br_catalog_node *node, struct br_catalog_service *service,
                          unsigned changes)
{
    BR_ASSERT(changes != 0);
    report_touch(catalog, node, service->name);
    service->health_index = node->health_index = catalog->checks_index = catalog->index;
    if (node->is_external)
        catalog->external_index = catalog->index;
    if (changes & BR_CHANGED_DEFINITION)
        service->catalog_index = node->catalog_index = catalog->services_index = catalog->index;
}

/* The caller has advanced the index. */
static void unlist_instance(struct br_catalog *catalog, struct br_catalog_node *node, size_t index)
{
    struct br_catalog_instance *instance = node->instances[index];
    size_t service_index, place;
    struct br_catalog_service *service = locate_service(catalog, br_instance_name(instance), &service_index);
    const void *found = br_sorted_find(service->instances, service->instance_count, order_instance, instance, &place);
    BR_ASSERT(found == instance);
    count_instance(instance, -1);
    br_sorted_remove(service->instances, &service->instance_count, place);
    br_sorted_remove(node->instances, &node->instance_count, index);
    touch_results(catalog, node, service, BR_CHANGED_ALL);
    if (service->instance_count == 0 && catalog->vanished != NULL)
        br_vanished_add(catalog->vanished, br_instance_name(instance));
    discard_instance(catalog, instance);
    if (service->instance_count > 0) {
        service->name = br_instance_name(service->instances[0]);
        return;
    }
    br_sorted_remove(catalog->services, &catalog->service_count, service_index);
    catalog->absent_index = catalog->index;
    free(service->instances);
    free(service);
}

void br_catalog_remove_instance(struct br_catalog *catalog, struct br_catalog_node *node, size_t index)
{
    advance_index(catalog);
    unlist_instance(catalog, node, index);
}

/* Puts the instance into its service, in place of an earlier version. Returns NULL without memory. */
static struct br_catalog_service *list_instance(struct br_catalog *catalog, struct br_catalog_instance *instance)
{
    size_t index, place;
    struct br_catalog_service *service = locate_service(catalog, br_instance_name(instance), &index);
    if (service != NULL) {
        if (br_sorted_find(service->instances, service->instance_count, order_instance, instance, &place) == NULL)
            return br_sorted_insert(&service->instances, &service->instance_count, place, instance) ? service : NULL;
        service->instances[place] = instance;
        return service;
    }
    service = calloc(1, sizeof *service);
    if (service == NULL || (br_sorted_insert(&service->instances, &service->instance_count, 0, instance) &&
                            br_sorted_insert(&catalog->services, &catalog->service_count, index, service)))
        return service;
    free(service->instances);
    free(service);
    return NULL;
}

/* Removes the instances from `index` on that `record` has passed or renamed. Returns its earlier version, or NULL. */
static struct br_catalog_instance *advance_to_record(struct br_catalog *catalog, struct br_catalog_node *node,
                                                     size_t index, const struct bruit_service *record)
{
    while (index < node->instance_count) {
        struct br_catalog_instance *old = node->instances[index];
        int sign = strcmp(br_instance_id(old), record->id);
        if (sign > 0)
            break;
        if (sign == 0 && strcasecmp(br_instance_name(old), record->name) == 0)
            return old;
        br_catalog_remove_instance(catalog, node, index);
    }
    return NULL;
}

bool br_catalog_set_instance(struct br_catalog *catalog, const struct bruit_engine *engine,
                             struct br_catalog_node *node, size_t index, const struct bruit_service *record)
{
    struct br_catalog_instance *old = advance_to_record(catalog, node, index, record);
    struct br_buf *stored = node->is_external ? NULL : br_service_last_record(engine);
    node->follows_process |= !node->is_external && br_service_last_follows_process(engine);
    if (old != NULL && old->record == stored)
        return true;
    struct br_catalog_instance *fresh = br_instance_new(catalog->alloc, node, record, stored, 0);
    if (fresh == NULL || !br_addresses_add(catalog, fresh)) {
        br_instance_free(catalog->alloc, fresh);
        return false;
    }
    if (old == NULL && !br_sorted_insert(&node->instances, &node->instance_count, index, fresh)) {
        discard_instance(catalog, fresh);
        return false;
    }
    struct br_catalog_service *service = list_instance(catalog, fresh);
    if (service == NULL) {
        BR_ASSERT(old == NULL); /* replacing needs no memory */
        br_sorted_remove(node->instances, &node->instance_count, index);
        discard_instance(catalog, fresh);
        return false;
    }
    node->instances[index] = fresh;
    fresh->link.service = service;
    service->name = br_instance_name(service->instances[0]);
    derive_instance_health(fresh);
    count_instance(fresh, 1);
    if (old != NULL)
        count_instance(old, -1);
    unsigned changes = br_instance_compare(old, fresh);
    fresh->checks_index = old == NULL || changes != 0 ? advance_index(catalog) : old->checks_index;
    fresh->create_index = old == NULL ? catalog->index : old->create_index;
    fresh->modify_index = old == NULL || changes & BR_CHANGED_DEFINITION ? catalog->index : old->modify_index;
    if (changes != 0)
        touch_results(catalog, node, service, changes);
    discard_instance(catalog, old);
    return true;
}

/* ------------------------------------------------------------------ nodes */

static void derive_node_id(struct br_catalog_node *node)
{
    struct bruit_bytes name = br_bytes_string(node->name);
    unsigned long long high = br_siphash24((const uint8_t[16]){1}, name),
                       low = br_siphash24((const uint8_t[16]){2}, name);
    /* Version 8 of RFC 9562: a UUID with contents of our own choice. */
    (void)snprintf(node->id, sizeof node->id, "%08llx-%04llx-8%03llx-8%03llx-%012llx", high >> 32, high >> 16 & 0xffff,
                   high & 0xfff, low >> 52, low & 0xffffffffffff);
}

struct br_catalog_node *br_catalog_add_node(struct br_catalog *catalog, size_t index, struct bruit_bytes name)
{
    struct br_catalog_node *node = calloc(1, sizeof *node + name.size + 1);
    if (node == NULL || !br_sorted_insert(&catalog->nodes, &catalog->node_count, index, node)) {
        free(node);
        return NULL;
    }
    node->name = memcpy(node + 1, name.data, name.size);
    derive_node_id(node);
    node->create_index = *catalog->counter + 1;
    return node;
}

void br_catalog_remove_node(struct br_catalog *catalog, size_t index)
{
    struct br_catalog_node *node = catalog->nodes[index];
    advance_index(catalog); /* once: no write of the cluster stands behind each instance; see consul/indexes.c */
    while (node->instance_count > 0)
        unlist_instance(catalog, node, node->instance_count - 1);
    br_sorted_remove(catalog->nodes, &catalog->node_count, index);
    report_touch(catalog, node, NULL);
    catalog->nodes_index = catalog->checks_index = catalog->absent_index = catalog->index;
    if (node->is_external)
        catalog->external_index = catalog->index;
    if (catalog->self == node)
        catalog->self = NULL;
    free(node->instances);
    discard_instance(catalog, node->own);
    br_catalog_retire(catalog, NULL, node);
}

/* Copies the node's own record, which may be NULL, with serfHealth in front of its checks, and space for its lists. */
static struct br_catalog_instance *copy_node_record(struct br_alloc *alloc, const struct br_catalog_node *node,
                                                    const struct bruit_service *record, bool is_failed)
{
    struct bruit_service own = record != NULL ? *record : (struct bruit_service){.id = ""};
    own.check_count = own.check_count < BRUIT_SERVICE_ITEMS_MAX ? (uint16_t)(own.check_count + 1) : own.check_count;
    struct bruit_check *checks = malloc(own.check_count * sizeof *checks);
    if (checks == NULL)
        return NULL;
    checks[0] = br_catalog_alive_check;
    if (is_failed) {
        checks[0].output = "Agent not live or unreachable";
        checks[0].health = BRUIT_HEALTH_CRITICAL;
    }
    for (size_t i = 1; i < own.check_count; i++)
        checks[i] = own.checks[i - 1];
    own.checks = checks;
    struct br_catalog_instance *copy = br_instance_new(alloc, node, &own, NULL, br_service_lists_size(&own));
    free(checks);
    return copy;
}

static void touch_node(struct br_catalog *catalog, struct br_catalog_node *node, unsigned changes)
{
    report_touch(catalog, node, NULL);
    node->health_index = catalog->checks_index = advance_index(catalog);
    if (changes & BR_CHANGED_CHECKS)
        node->checks_index = catalog->index;
    if (changes & BR_CHANGED_DEFINITION)
        node->modify_index = node->catalog_index = catalog->nodes_index = catalog->index;
    for (size_t i = 0; i < node->instance_count; i++) {
        struct br_catalog_service *service = br_instance_service(node->instances[i]);
        service->health_counts[node->instances[i]->health]--;
        derive_instance_health(node->instances[i]);
        service->health_counts[node->instances[i]->health]++;
        touch_results(catalog, node, service, changes);
    }
}

/* Instances without an address of their own have the node's, so another family changes the counts of their services. */
static void set_node_address(struct br_catalog_node *node, struct bruit_addr addr)
{
    size_t count = addr.size != node->addr.size ? node->instance_count : 0;
    for (size_t i = 0; i < count; i++)
        br_addresses_count(node->instances[i], -1);
    node->addr = addr;
    for (size_t i = 0; i < count; i++)
        br_addresses_count(node->instances[i], 1);
}

static void replace_node_record(struct br_catalog *catalog, struct br_catalog_node *node,
                                struct br_catalog_instance *own)
{
    struct bruit_service decoded;
    bool is_valid = br_service_decode(br_instance_bytes(own), &decoded, own + 1);
    BR_ASSERT(is_valid);
    br_catalog_preserve_node(catalog, node);
    discard_instance(catalog, node->own);
    node->own = own;
    node->meta = decoded.meta;
    node->meta_count = decoded.meta_count;
    node->addresses = decoded.addresses;
    node->address_count = decoded.address_count;
    node->checks = decoded.checks;
    node->check_count = decoded.check_count;
    node->health = node->last_health = br_checks_health(node->checks, node->check_count, BRUIT_HEALTH_PASSING);
}

bool br_catalog_set_member(struct br_catalog *catalog, struct br_catalog_node *node,
                           const struct bruit_status_member *member, enum bruit_presence presence,
                           const struct bruit_service *record)
{
    char address[BRUIT_ADDR_TEXT_MAX];
    bool is_out_of_reach = presence == BRUIT_OUT_OF_REACH;
    struct br_catalog_instance *own = copy_node_record(catalog->alloc, node, record, presence != BRUIT_PRESENT);
    if (own == NULL)
        return false;
    struct bruit_addr addr = br_addr_unmapped(&member->addr);
    node->addr.port = addr.port; /* no result shows it */
    node->zone = br_zone_id(member->meta);
    br_addr_format_ip(&addr, address);
    unsigned changes =
        br_instance_compare(node->own, own) | (strcmp(address, node->address) != 0 ? BR_CHANGED_DEFINITION : 0);
    changes |= is_out_of_reach != node->is_out_of_reach ? BR_CHANGED_CHECKS : 0;
    if (changes == 0 || !br_addresses_add_node(catalog, own, &addr)) {
        br_instance_free(catalog->alloc, own);
        return changes == 0;
    }
    replace_node_record(catalog, node, own);
    set_node_address(node, addr);
    (void)snprintf(node->address, sizeof node->address, "%.45s", address);
    node->is_failed = presence != BRUIT_PRESENT;
    node->is_out_of_reach = is_out_of_reach;
    node->last_health =
        br_checks_health(node->checks + is_out_of_reach, node->check_count - is_out_of_reach, BRUIT_HEALTH_PASSING);
    if (member->is_self)
        catalog->self = node;
    touch_node(catalog, node, changes);
    return true;
}

bool br_catalog_set_external(struct br_catalog *catalog, struct br_catalog_node *node,
                             const struct bruit_service *record)
{
    struct bruit_addr addr;
    struct br_catalog_instance *own =
        br_instance_new(catalog->alloc, node, record, NULL, br_service_lists_size(record));
    if (own == NULL)
        return false;
    addr = br_addr_parse_ip(&addr, record->address) == 0 ? br_addr_unmapped(&addr) : (struct bruit_addr){0};
    unsigned changes = br_instance_compare(node->own, own);
    if (changes == 0 || (addr.size != 0 && !br_addresses_add_node(catalog, own, &addr))) {
        br_instance_free(catalog->alloc, own);
        return changes == 0;
    }
    replace_node_record(catalog, node, own);
    set_node_address(node, addr);
    (void)snprintf(node->address, sizeof node->address, "%s", record->address);
    (void)snprintf(node->id, sizeof node->id, "%s",
                   br_tagged_address(node->addresses, node->address_count, BR_TAG_NODE_ID));
    if (node->id[0] == 0)
        derive_node_id(node);
    touch_node(catalog, node, changes);
    catalog->external_index = catalog->index;
    return true;
}

void br_catalog_init(struct br_catalog *catalog, const char *datacenter, uint64_t first_index)
{
    BR_ASSERT(first_index > 0);
    *catalog = (struct br_catalog){.datacenter = datacenter, .index = first_index, .counter = &catalog->index};
    catalog->nodes_index = catalog->services_index = catalog->checks_index = catalog->absent_index = first_index;
    br_list_init(&catalog->snapshots);
    br_list_init(&catalog->retired);
}

static void raise_index(uint64_t *index, uint64_t floor)
{
    *index = *index > floor ? *index : floor;
}

static void raise_instance(struct br_catalog_instance *instance, uint64_t floor)
{
    raise_index(&instance->create_index, floor);
    raise_index(&instance->modify_index, floor);
    raise_index(&instance->checks_index, floor);
}

static void raise_node(struct br_catalog_node *node, uint64_t floor)
{
    uint64_t *indexes[] = {&node->create_index, &node->modify_index, &node->checks_index, &node->catalog_index,
                           &node->health_index};
    for (size_t i = 0; i < sizeof indexes / sizeof *indexes; i++)
        raise_index(indexes[i], floor);
    for (size_t i = 0; i < node->instance_count; i++)
        raise_instance(node->instances[i], floor);
}

void br_catalog_raise(struct br_catalog *catalog, uint64_t floor)
{
    uint64_t *indexes[] = {&catalog->index, &catalog->nodes_index, &catalog->services_index, &catalog->checks_index,
                           &catalog->absent_index};
    BR_ASSERT(floor <= *catalog->counter);
    if (!br_list_is_empty(&catalog->snapshots)) /* a snapshot would take each node for changed since it began */
        return;
    for (size_t i = 0; i < sizeof indexes / sizeof *indexes; i++)
        raise_index(indexes[i], floor);
    for (size_t i = 0; i < catalog->node_count; i++)
        raise_node(catalog->nodes[i], floor);
    for (size_t i = 0; i < catalog->service_count; i++) {
        raise_index(&catalog->services[i]->catalog_index, floor);
        raise_index(&catalog->services[i]->health_index, floor);
    }
}

void br_catalog_clear(struct br_catalog *catalog)
{
    BR_ASSERT(catalog->index == 0 || br_list_is_empty(&catalog->snapshots));
    catalog->vanished = NULL;
    catalog->touched = NULL;
    while (catalog->node_count > 0)
        br_catalog_remove_node(catalog, catalog->node_count - 1);
    BR_ASSERT(catalog->service_count == 0);
}

void br_catalog_fini(struct br_catalog *catalog)
{
    br_catalog_clear(catalog);
    br_addresses_fini(catalog);
    br_external_clear_checks(catalog);
    free(catalog->check_keys);
    free(catalog->nodes);
    free(catalog->services);
}
