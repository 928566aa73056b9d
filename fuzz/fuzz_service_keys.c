/*
 * External records, results and marks from a hostile member. The input is a series of writes: a byte that chooses the
 * prefix, and the rest of the key and the value, each behind a byte with its size. An empty value deletes. After each,
 * the agent's catalogue and the libraries' reader must show the same, though both have only followed the changes.
 */
#include "fuzz.h"

#include "agent/catalog/changes.h"
#include "codec/catalog/result.h"

#include <bruit/bruit.h>

static void write_key(struct bruit_engine *engine, uint8_t kind, struct bruit_bytes rest, struct bruit_bytes value)
{
    static const char *const prefixes[] = {BR_KV_EXTERNAL, BR_RESULT_PREFIX, BR_MARK_NODES, BR_MARK_TAGS};
    uint8_t key[BR_KV_KEY_MAX];
    struct br_writer w;
    br_writer_init(&w, key, sizeof key);
    br_write_bytes(&w, br_bytes_string(prefixes[kind % 4]));
    br_write_bytes(&w, rest);
    int status = value.size > 0 ? bruit_kv_put(engine, br_writer_bytes(&w), value, NULL, NULL, 1)
                                : bruit_kv_delete(engine, br_writer_bytes(&w), NULL, NULL, 1);
    BR_ASSERT(status == 0 || status == BRUIT_ENOENT);
}

static const struct br_catalog_instance *find_in_catalog(const struct br_catalog *catalog,
                                                         const struct bruit_instance *wanted)
{
    const struct br_catalog_service *service = br_catalog_find_service(catalog, wanted->service->name);
    for (size_t i = 0; service != NULL && i < service->instance_count; i++)
        if (br_bytes_equal(br_bytes_string(service->instances[i]->node->name), wanted->member) &&
            strcmp(br_instance_id(service->instances[i]), wanted->service->id) == 0)
            return service->instances[i];
    return NULL;
}

static bool is_found_by_name(struct bruit_engine *engine, const struct br_catalog_instance *wanted)
{
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next_named(engine, br_instance_name(wanted), i));)
        if (br_bytes_equal(br_bytes_string(wanted->node->name), i->member) &&
            strcmp(br_instance_id(wanted), i->service->id) == 0)
            return i->health == wanted->health;
    return false;
}

static void compare_readers(struct bruit_engine *engine, const struct br_catalog *catalog)
{
    size_t count = 0;
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next(engine, br_bytes(NULL, 0), i)) != NULL;) {
        const struct br_catalog_instance *same = find_in_catalog(catalog, i);
        BR_ASSERT(i->service->id[0] == 0 || (same != NULL && same->health == i->health));
        count += i->service->id[0] != 0;
    }
    for (size_t node = 0; node < catalog->node_count; node++)
        for (size_t i = 0; i < catalog->nodes[node]->instance_count; i++, count--)
            BR_ASSERT(is_found_by_name(engine, catalog->nodes[node]->instances[i]));
    BR_ASSERT(count == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_service_module};
    const struct bruit_service web = {.struct_size = sizeof web, .id = "web", .name = "web"};
    struct bruit_engine *engine;
    struct bruit_config config;
    struct br_catalog catalog;
    struct br_catalog_changes changes;
    struct br_reader r;
    bruit_config_lan(&config);
    config.name = br_bytes_text("A");
    config.meta = br_bytes_text("lb"); /* the tag role=lb */
    config.advertise = (struct bruit_addr){.ip = {127, 0, 0, 1}, .size = 4, .port = 1};
    config.seed = 1;
    config.modules = modules;
    config.module_count = 3;
    BR_ASSERT(bruit_engine_new(&engine, &config, &(struct bruit_env){.struct_size = sizeof(struct bruit_env)}, 1) == 0);
    BR_ASSERT(bruit_service_put(engine, &web, 1) == 0);
    br_catalog_init(&catalog, "dc1", 1);
    br_catalog_changes_init(&changes, &catalog, engine);
    for (br_reader_init(&r, br_bytes(data, size)); br_reader_left(&r) > 0;) {
        uint8_t kind = br_read_u8(&r);
        struct bruit_bytes rest = br_read_short(&r);
        write_key(engine, kind, rest, br_read_short(&r));
        BR_ASSERT(br_catalog_apply_changes(&changes) && br_catalog_update_external(&catalog, engine));
        compare_readers(engine, &catalog);
    }
    br_catalog_changes_fini(&changes);
    br_catalog_fini(&catalog);
    bruit_engine_free(engine);
    return 0;
}
