/*
 * The index of addresses; see addresses.h. The hash of an address selects one of a fixed number of sorted arrays, so no
 * insertion has to rehash the catalogue, and an address that thousands share costs a binary search like any other.
 */
#include "agent/catalog/addresses.h"

#include "agent/catalog/external.h"
#include "agent/catalog/sorted.h"
#include "base/check.h"
#include "base/siphash.h"
#include "codec/addr.h"

#include <stdlib.h>
#include <strings.h>

/* With a million instances, an insertion moves 8 kB. */
#define SHARD_COUNT 512

struct br_address_shard {
    struct br_catalog_instance **instances;
    size_t count;
};

static struct bruit_addr parse_ip(const char *text)
{
    struct bruit_addr addr;
    return br_addr_parse_ip(&addr, text) == 0 ? br_addr_unmapped(&addr) : (struct bruit_addr){0};
}

struct bruit_addr br_instance_ip(const struct br_catalog_instance *instance)
{
    const char *address = br_instance_address(instance);
    return address[0] == 0 ? instance->node->addr : parse_ip(address);
}

struct bruit_addr br_instance_second_ip(const struct br_catalog_instance *instance, const struct bruit_addr *own)
{
    struct br_decoded_service space;
    if (own->size == 0 || !br_service_has_encoded_addresses(br_instance_bytes(instance).data))
        return (struct bruit_addr){0};
    const struct bruit_service *service = br_instance_decode(instance, &space);
    const char *tag = own->size == 4 ? "lan_ipv6" : "lan_ipv4";
    return parse_ip(br_tagged_address(service->addresses, service->address_count, tag));
}

void br_addresses_count(const struct br_catalog_instance *instance, int by)
{
    struct br_catalog_service *service = br_instance_service(instance);
    struct bruit_addr own = br_instance_ip(instance), second = br_instance_second_ip(instance, &own);
    service->ipv4_count += own.size == 4 || second.size == 4 ? (uint32_t)by : 0;
    service->ipv6_count += own.size == 16 || second.size == 16 ? (uint32_t)by : 0;
    service->host_count += own.size == 0 ? (uint32_t)by : 0;
}

/* Never 0, which marks an instance that is not listed. */
static uint32_t hash_address(const struct bruit_addr *addr)
{
    struct bruit_addr plain = br_addr_unmapped(addr);
    return (uint32_t)br_siphash13((const uint8_t[16]){0}, br_addr_ip(&plain)) | UINT32_C(1) << 31;
}

static int order_hash(const void *hash, const void *instance)
{
    uint32_t a = *(const uint32_t *)hash, b = ((const struct br_catalog_instance *)instance)->address_hash;
    return (a > b) - (a < b);
}

static int order_holder(const void *key, const void *item)
{
    const struct br_catalog_instance *a = key, *b = item;
    int sign = order_hash(&a->address_hash, b);
    if (sign == 0)
        sign = strcasecmp(br_instance_name(a), br_instance_name(b));
    if (sign == 0)
        sign = strcasecmp(a->node->name, b->node->name);
    if (sign == 0)
        sign = strcmp(a->node->name, b->node->name);
    return sign != 0 ? sign : ((uintptr_t)a > (uintptr_t)b) - ((uintptr_t)a < (uintptr_t)b);
}

static bool holds_address(const struct br_catalog_instance *instance, const struct bruit_addr *addr)
{
    struct bruit_addr own = instance->node->addr;
    return (br_instance_id(instance)[0] == 0 || br_addr_parse_ip(&own, br_instance_address(instance)) == 0) &&
           br_addr_same_host(&own, addr);
}

const struct br_catalog_instance *br_addresses_next(const struct br_catalog *catalog, const struct bruit_addr *addr,
                                                    size_t *position)
{
    if (catalog->addresses == NULL)
        return NULL;
    uint32_t hash = hash_address(addr);
    const struct br_address_shard *shard = &catalog->addresses[hash % SHARD_COUNT];
    if (*position == 0 && br_sorted_find(shard->instances, shard->count, order_hash, &hash, position) == NULL)
        return NULL;
    while (*position < shard->count && shard->instances[*position]->address_hash == hash) {
        const struct br_catalog_instance *instance = shard->instances[(*position)++];
        if (holds_address(instance, addr))
            return instance;
    }
    return NULL;
}

static bool add_holder(struct br_catalog *catalog, struct br_catalog_instance *instance, const struct bruit_addr *addr)
{
    size_t place;
    BR_ASSERT(instance->address_hash == 0);
    if (catalog->addresses == NULL)
        catalog->addresses = calloc(SHARD_COUNT, sizeof *catalog->addresses);
    if (catalog->addresses == NULL)
        return false;
    instance->address_hash = hash_address(addr);
    struct br_address_shard *shard = &catalog->addresses[instance->address_hash % SHARD_COUNT];
    (void)br_sorted_find(shard->instances, shard->count, order_holder, instance, &place); /* it is new */
    if (!br_sorted_insert(&shard->instances, &shard->count, place, instance))
        instance->address_hash = 0;
    return instance->address_hash != 0;
}

bool br_addresses_add(struct br_catalog *catalog, struct br_catalog_instance *instance)
{
    struct bruit_addr addr;
    BR_ASSERT(br_instance_id(instance)[0] != 0);
    return br_addr_parse_ip(&addr, br_instance_address(instance)) != 0 || add_holder(catalog, instance, &addr);
}

bool br_addresses_add_node(struct br_catalog *catalog, struct br_catalog_instance *own, const struct bruit_addr *addr)
{
    BR_ASSERT(br_instance_id(own)[0] == 0);
    return add_holder(catalog, own, addr);
}

void br_addresses_remove(struct br_catalog *catalog, const struct br_catalog_instance *instance)
{
    size_t place;
    if (instance->address_hash == 0)
        return;
    struct br_address_shard *shard = &catalog->addresses[instance->address_hash % SHARD_COUNT];
    const void *found = br_sorted_find(shard->instances, shard->count, order_holder, instance, &place);
    BR_ASSERT(found == instance);
    br_sorted_remove(shard->instances, &shard->count, place);
}

void br_addresses_fini(struct br_catalog *catalog)
{
    for (size_t i = 0; catalog->addresses != NULL && i < SHARD_COUNT; i++) {
        BR_ASSERT(catalog->addresses[i].count == 0);
        free(catalog->addresses[i].instances);
    }
    free(catalog->addresses);
}
