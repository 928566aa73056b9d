/* The standard modules. They have their own file, so that a static link takes them only if the program asks. */
#include <bruit/bruit.h>

void bruit_config_standard_modules(struct bruit_config *config)
{
    static const struct bruit_module *const modules[] = {
        &bruit_status_module, &bruit_event_module,   &bruit_query_module,  &bruit_conflict_module,
        &bruit_coord_module,  &bruit_keys_module,    &bruit_owner_module,  &bruit_aggregate_module,
        &bruit_kv_module,     &bruit_service_module, &bruit_direct_module, &bruit_topic_module,
    };
    config->modules = modules;
    config->module_count = sizeof modules / sizeof modules[0];
}
