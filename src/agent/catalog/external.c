/* Reads and writes the records of external nodes; see external.h. */
#include "agent/catalog/external.h"

#include "agent/catalog/sorted.h"
#include "base/check.h"

#include <stdlib.h>

bool br_external_next(const struct bruit_engine *engine, const char *prefix, struct bruit_kv_entry *entry,
                      struct br_external_path *path)
{
    while (bruit_kv_list(engine, br_bytes_string(prefix), entry->key, entry))
        if (br_external_parse_key(entry->key, path))
            return true;
    return false;
}

static int order_check_key(const void *key, const void *entry)
{
    return strcmp(key, entry);
}

/* Adds a copy of `key` to a sorted array, or removes it. Returns false without memory. */
static bool index_check_key(char ***keys, size_t *count, const char *key, bool is_wanted)
{
    size_t index;
    char *entry = br_sorted_find(*keys, *count, order_check_key, key, &index);
    if (is_wanted && (entry != NULL || ((entry = strdup(key)) != NULL && br_sorted_insert(keys, count, index, entry))))
        return true;
    if (!is_wanted && entry != NULL)
        br_sorted_remove(*keys, count, index);
    free(entry);
    return !is_wanted;
}

/* `check_keys` has the keys with service and check swapped. */
bool br_external_index_check(struct br_catalog *catalog, const struct bruit_engine *engine,
                             const struct br_external_path *path)
{
    struct bruit_kv_entry entry;
    if (path->check[0] == 0)
        return true;
    const char *key = BR_EXTERNAL_KEY(path->node, path->service, path->check);
    const char *swapped = BR_EXTERNAL_KEY(path->node, path->check, path->service);
    bool exists = bruit_kv_get(engine, br_bytes_string(key), 0, &entry) == 0;
    return index_check_key(&catalog->check_keys, &catalog->check_key_count, swapped, exists);
}

void br_external_clear_checks(struct br_catalog *catalog)
{
    while (catalog->check_key_count > 0)
        free(catalog->check_keys[--catalog->check_key_count]);
}

const char *br_external_find_check(const struct br_catalog *catalog, const char *node, const char *check, size_t n,
                                   struct br_external_path *space)
{
    const char *prefix = BR_EXTERNAL_KEY(node, check, "");
    size_t index;
    (void)br_sorted_find(catalog->check_keys, catalog->check_key_count, order_check_key, prefix, &index);
    const char *entry = index + n < catalog->check_key_count ? catalog->check_keys[index + n] : "";
    bool is_found = strncmp(entry, prefix, strlen(prefix)) == 0 && br_external_parse_key(br_bytes_string(entry), space);
    return is_found ? space->check : NULL;
}

void br_external_encode(struct br_blob *out, const struct bruit_service *record)
{
    uint8_t *place = br_blob_reserve(out, 1 + br_service_encode(record, NULL));
    if (place == NULL)
        return;
    place[0] = BR_EXTERNAL_VERSION;
    out->size += 1 + br_service_encode(record, place + 1);
}

void br_external_redefine(struct br_blob *out, struct bruit_bytes value, const char *definition)
{
    struct br_external_check record;
    bool has_one = br_external_decode_check(value, &record);
    BR_ASSERT(has_one);
    record.definition.address = definition;
    struct bruit_service fresh = {
        .checks = &record.check, .check_count = 1, .addresses = &record.definition, .address_count = 1};
    br_external_encode(out, &fresh);
}
