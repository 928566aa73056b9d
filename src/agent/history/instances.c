/* The instances of a node; see instances.h. The catalogue is not asked, because that would build it. */
#include "agent/history/instances.h"

#include "agent/catalog/external.h"
#include "module/service/core.h"

static void add_instance(struct br_history_entry *entry, struct br_blob *space, const struct bruit_service *service)
{
    br_history_list_instance(space, br_bytes_string(service->name), br_bytes_string(service->id));
    entry->instance_count++;
}

static void list_own_instances(const struct bruit_engine *engine, struct br_history_entry *entry, struct br_blob *space)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    struct bruit_service service;
    struct br_service_key key;
    key.size = 0;
    while (services != NULL && br_service_key_next(services, entry->member, &key))
        if (br_service_decode(br_service_record(services, br_service_key_bytes(&key)), &service, NULL) &&
            service.id[0] != 0)
            add_instance(entry, space, &service);
}

static void list_external_instances(const struct bruit_engine *engine, struct br_history_entry *entry,
                                    struct br_blob *space)
{
    char node[BRUIT_NAME_MAX + 1];
    struct br_external_path path;
    struct bruit_service service;
    (void)snprintf(node, sizeof node, "%.*s", BR_PRINT_BYTES(entry->member));
    const char *prefix = BR_EXTERNAL_KEY(node, NULL, NULL);
    for (struct bruit_kv_entry record = {0}; br_external_next(engine, prefix, &record, &path);)
        if (path.service[0] != 0 && path.check[0] == 0 &&
            br_external_decode(record.value, path.service, &service, NULL))
            add_instance(entry, space, &service);
}

void br_history_list_instances(const struct bruit_engine *engine, struct br_history_entry *entry, struct br_blob *space)
{
    BR_ASSERT(entry->member.size > 0);
    BR_ASSERT(space->size == 0);
    list_own_instances(engine, entry, space);
    if (entry->instance_count == 0 && bruit_status_find(engine, entry->member, &(struct bruit_status_member){0}) != 0)
        list_external_instances(engine, entry, space);
    entry->instances = br_blob_bytes(space);
}
