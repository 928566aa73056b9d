/* The instances of a node; see instances.h. The catalogue is not asked, because that would build it. */
#include "agent/history/instances.h"

#include "agent/catalog/external.h"
#include "module/service/core.h"

struct listing {
    struct br_history_entry *entry;
    struct br_blob *space;
    size_t short_size; /* of the longest start of the list that leaves room for the filter */
    bool is_cut;
    uint8_t filter[BR_HISTORY_FILTER_SIZE];
};

static void add_instance(struct listing *listing, const struct bruit_service *service)
{
    struct bruit_bytes name = br_bytes_string(service->name), id = br_bytes_string(service->id);
    listing->is_cut |= !br_history_list_instance(listing->space, name, id);
    if (listing->space->size <= BR_HISTORY_INSTANCES_SIZE_MAX - BR_HISTORY_FILTER_SIZE)
        listing->short_size = listing->space->size;
    br_history_filter_add(listing->filter, name);
    br_history_filter_add(listing->filter, id);
    listing->entry->instance_count++;
}

/* Without the filter, a question about an instance that the list lacks would miss the failure of its host. */
static void end_listing(struct listing *listing)
{
    struct br_blob *space = listing->space;
    if (listing->is_cut) {
        space->size = listing->short_size;
        br_blob_add(space, br_bytes(listing->filter, sizeof listing->filter));
    }
    listing->entry->instances = br_blob_bytes(space);
    if (listing->is_cut && !space->failed) {
        listing->entry->instances.size = listing->short_size;
        listing->entry->name_filter = br_bytes(space->data + listing->short_size, sizeof listing->filter);
    }
}

static void list_own_instances(const struct bruit_engine *engine, struct listing *listing)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    struct bruit_service service;
    struct br_service_key key;
    key.size = 0;
    while (services != NULL && br_service_key_next(services, listing->entry->member, &key))
        if (br_service_decode(br_service_record(services, br_service_key_bytes(&key)), &service, NULL) &&
            service.id[0] != 0)
            add_instance(listing, &service);
}

static void list_external_instances(const struct bruit_engine *engine, struct listing *listing)
{
    char node[BRUIT_NAME_MAX + 1];
    struct br_external_path path;
    struct bruit_service service;
    (void)snprintf(node, sizeof node, "%.*s", BR_PRINT_BYTES(listing->entry->member));
    const char *prefix = BR_EXTERNAL_KEY(node, NULL, NULL);
    for (struct bruit_kv_entry record = {0}; br_external_next(engine, prefix, &record, &path);)
        if (path.service[0] != 0 && path.check[0] == 0 &&
            br_external_decode(record.value, path.service, &service, NULL))
            add_instance(listing, &service);
}

void br_history_list_instances(const struct bruit_engine *engine, struct br_history_entry *entry, struct br_blob *space)
{
    struct listing listing = {.entry = entry, .space = space};
    BR_ASSERT(entry->member.size > 0);
    BR_ASSERT(space->size == 0);
    list_own_instances(engine, &listing);
    if (entry->instance_count == 0 && bruit_status_find(engine, entry->member, &(struct bruit_status_member){0}) != 0)
        list_external_instances(engine, &listing);
    end_listing(&listing);
}

void br_history_list_external_instances(const struct bruit_engine *engine, struct br_history_entry *entry,
                                        struct br_blob *space)
{
    struct listing listing = {.entry = entry, .space = space};
    list_external_instances(engine, &listing);
    end_listing(&listing);
}
