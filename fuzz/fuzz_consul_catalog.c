/*
 * External nodes from hostile clients and members. Each line of the input is "+" and a registration, "-" and a
 * deregistration, or "=" and a record as KEY=VALUE. The catalogue that follows the changes must equal a new one.
 */
#include "fuzz.h"

#include "agent/access/rights.h"
#include "agent/consul/registration.h"
#include "agent/consul/schema.h"
#include "base/check.h"

#include <bruit/bruit.h>

static struct bruit_bytes read_until(struct br_reader *r, uint8_t end)
{
    struct bruit_bytes part = br_bytes(br_reader_rest(r).data, 0);
    while (br_reader_left(r) > 0 && br_read_u8(r) != end)
        part.size++;
    return part;
}

/* Results are ignored, because the store may refuse any write. */
static void apply_line(struct bruit_engine *engine, const struct br_catalog *catalog, uint8_t kind, struct br_reader *r)
{
    char why[BR_WHY_MAX];
    struct br_registration plan;
    const char *key;
    json_t *change;
    if (kind == '=') {
        struct br_blob name = BR_BLOB_EMPTY;
        br_blob_text(&name, BR_KV_EXTERNAL);
        br_blob_add(&name, read_until(r, '='));
        (void)bruit_kv_put(engine, br_blob_bytes(&name), read_until(r, '\n'), NULL, NULL, 1);
        br_blob_release(&name);
        return;
    }
    if (br_registration_plan(&plan, engine, catalog, &br_token_unasked, read_until(r, '\n'), kind == '-', why) == 0) {
        BR_ASSERT(br_registration_is_allowed(&plan, &(struct br_token){.writes_all = true}, why));
        json_object_foreach(plan.changes, key, change) {
            if (json_is_null(change))
                (void)bruit_kv_delete(engine, br_bytes_string(key), NULL, NULL, 1);
            else
                (void)bruit_kv_put(engine, br_bytes_string(key), br_registration_value(change), NULL, NULL, 1);
        }
    }
    br_registration_release(&plan);
}

static void compare_nodes(const struct br_catalog_node *a, const struct br_catalog_node *b)
{
    struct br_decoded_service space;
    BR_ASSERT(br_instance_compare(a->own, b->own) == 0);
    BR_ASSERT(a->instance_count == b->instance_count);
    for (size_t i = 0; i < a->instance_count; i++) {
        struct br_json json = {.layout = BR_JSON_COMPACT};
        struct br_row row = {.datacenter = "dc1", .node = a, .instance = a->instances[i]};
        BR_ASSERT(br_instance_compare(row.instance, b->instances[i]) == 0);
        row.service = br_instance_decode(row.instance, &space);
        br_row_write(&json, NULL, br_schema_health_entry, &row);
        json_t *answer = json_loads(br_blob_string(&json.out), 0, NULL);
        BR_ASSERT(answer != NULL);
        json_decref(answer);
        br_blob_release(&json.out);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_service_module};
    struct bruit_env env = {.struct_size = sizeof env};
    struct bruit_engine *engine;
    struct bruit_config config;
    struct br_catalog followed, fresh;
    struct br_reader r;
    bruit_config_lan(&config);
    config.name = br_bytes_text("a");
    config.advertise = (struct bruit_addr){.ip = {127, 0, 0, 1}, .size = 4, .port = 1};
    config.seed = 1;
    config.modules = modules;
    config.module_count = 3;
    BR_ASSERT(bruit_engine_new(&engine, &config, &env, 1) == 0);
    br_catalog_init(&followed, "dc1", 1);
    br_catalog_init(&fresh, "dc1", 1);
    for (br_reader_init(&r, br_bytes(data, size)); br_reader_left(&r) > 0;) {
        apply_line(engine, &followed, br_read_u8(&r), &r);
        BR_ASSERT(br_catalog_update_external(&followed, engine));
    }
    BR_ASSERT(br_catalog_update(&followed, engine, config.name));
    BR_ASSERT(br_catalog_update(&fresh, engine, br_bytes(NULL, 0)));
    BR_ASSERT(followed.check_key_count == fresh.check_key_count);
    for (size_t i = 0; i < fresh.check_key_count; i++)
        BR_ASSERT(strcmp(followed.check_keys[i], fresh.check_keys[i]) == 0);
    BR_ASSERT(followed.node_count == fresh.node_count);
    for (size_t i = 0; i < fresh.node_count; i++)
        compare_nodes(followed.nodes[i], fresh.nodes[i]);
    br_catalog_fini(&followed);
    br_catalog_fini(&fresh);
    bruit_engine_free(engine);
    return 0;
}
