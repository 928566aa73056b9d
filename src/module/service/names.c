/*
 * The records of services by their name, and which names have changed. The first lookup by name builds this index, so
 * a member that looks nothing up has none.
 *
 * The store reports a change while it cannot be read. So a change only marks its record as stale, and the next lookup
 * reads the stale ones. Without memory for the index, lookups visit all records, and any name may have changed.
 */
#include "base/array.h"
#include "base/list.h"
#include "module/set/set.h"
#include "module/service/core.h"

/* We hold at most so many more stale records than fresh ones, and names than records. Otherwise a program that has
 * stopped asking would keep a trace of every service that ever existed. */
#define NAMES_SURPLUS_MAX 1024

/*
 * A record by its key or stem. One with an empty ID has no name, and exists only while all records of its member, and
 * of the external node of that name, are stale.
 */
struct named_record {
    struct br_set_head item;
    struct service_name *name; /* as last read; NULL before that */
    struct br_list stale_link;
};

struct service_name {
    struct br_set_head item;
    struct named_record **records; /* owned; sorted by key */
    uint32_t count, capacity;
    struct br_list changed_link; /* keeps a name without records until the program has heard of it */
};

struct br_service_names {
    struct br_set records, names;
    struct br_list stale, changed;
    uint32_t stale_count;
    uint8_t taken[BRUIT_SERVICE_ID_MAX]; /* the name that the program holds */
};

/* ------------------------------------------------------------------ names */

/* The place of the first record whose key is greater than `key`. */
static uint32_t place_behind_key(const struct service_name *name, struct bruit_bytes key)
{
    uint32_t low = 0, high = name->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (br_bytes_compare(name->records[middle]->item.key, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void free_service_name(struct br_services *services, struct service_name *name)
{
    br_alloc_free(services->alloc, (void *)name->records, name->capacity * sizeof(struct named_record *));
    br_set_remove(&services->names->names, &name->item, sizeof *name);
}

static void free_name_if_unused(struct br_services *services, struct service_name *name)
{
    if (name->count == 0 && br_list_is_empty(&name->changed_link))
        free_service_name(services, name);
}

static void note_changed_name(struct br_services *services, struct service_name *name)
{
    if (services->is_tracking_names && br_list_is_empty(&name->changed_link))
        br_list_push_back(&services->names->changed, &name->changed_link);
}

static void remove_from_name(struct br_services *services, struct named_record *record)
{
    struct service_name *name = record->name;
    uint32_t behind = place_behind_key(name, record->item.key);
    BR_ASSERT(behind > 0 && name->records[behind - 1] == record);
    memmove((void *)&name->records[behind - 1], (void *)&name->records[behind],
            (name->count-- - behind) * sizeof(struct named_record *));
    record->name = NULL;
    free_name_if_unused(services, name);
}

static bool add_to_name(struct br_services *services, struct named_record *record, struct bruit_bytes text)
{
    struct br_set *names = &services->names->names;
    struct service_name *name = br_set_find(names, text);
    if (name == NULL && (name = br_set_add(names, text, sizeof *name)) != NULL)
        br_list_init(&name->changed_link);
    void *records = name == NULL ? NULL
                                 : br_array_reserve(services->alloc, (void *)name->records, &name->capacity,
                                                    name->count + 1, sizeof(struct named_record *));
    if (records == NULL)
        return false;
    name->records = (struct named_record **)records;
    uint32_t place = place_behind_key(name, record->item.key);
    memmove((void *)&name->records[place + 1], (void *)&name->records[place],
            (name->count++ - place) * sizeof(struct named_record *));
    name->records[place] = record;
    record->name = name;
    note_changed_name(services, name);
    return true;
}

/* ------------------------------------------------------------------ records */

void br_service_names_drop(struct br_services *services)
{
    struct br_service_names *index = services->names;
    services->is_tracking_names = false;
    if (index == NULL)
        return;
    while (index->records.count > 0)
        br_set_remove(&index->records, index->records.items[index->records.count - 1], sizeof(struct named_record));
    while (index->names.count > 0)
        free_service_name(services, (struct service_name *)index->names.items[index->names.count - 1]);
    br_set_fini(&index->records);
    br_set_fini(&index->names);
    br_alloc_free(services->alloc, index, sizeof *index);
    services->names = NULL;
}

/* Returns false without memory. The index leaves the last quarter of the engine's memory to the protocols. */
static bool mark_record_stale(struct br_services *services, struct bruit_bytes key)
{
    struct br_service_names *index = services->names;
    struct named_record *record = br_set_find(&index->records, key);
    if (record == NULL && br_alloc_has_room(services->alloc, services->alloc->max / 4) &&
        (record = br_set_add(&index->records, key, sizeof *record)) != NULL)
        br_list_init(&record->stale_link);
    if (record != NULL && br_list_is_empty(&record->stale_link)) {
        br_list_push_back(&index->stale, &record->stale_link);
        index->stale_count++;
    }
    return record != NULL;
}

/* A stem ends with a slash only if it is that of a node. */
static bool is_key_of_service(struct bruit_bytes key)
{
    struct bruit_bytes id;
    return br_kv_is_reserved(key) ? br_service_key_split(key, &id).size > 0 && id.size > 0
                                  : key.data[key.size - 1] != '/';
}

/* An empty name stands for all nodes. Returns false without memory. */
static bool mark_services_stale(struct br_services *services, struct bruit_bytes node)
{
    struct br_service_key key;
    for (key.size = 0; br_service_key_or_stem_next(services, node, &key);)
        if (is_key_of_service(br_service_key_bytes(&key)) && !mark_record_stale(services, br_service_key_bytes(&key)))
            return false;
    return true;
}

static void note_stale_key(struct br_services *services, const struct br_service_key *key)
{
    const struct br_service_names *index = services->names;
    if (index->stale_count > index->records.count - index->stale_count + NAMES_SURPLUS_MAX ||
        !mark_record_stale(services, br_service_key_bytes(key)))
        br_service_names_drop(services);
}

void br_service_names_note(struct br_services *services, struct bruit_bytes member, struct bruit_bytes id)
{
    struct br_service_key key;
    if (services->names == NULL || member.size == 0) {
        services->is_tracking_names = false;
        return;
    }
    br_service_key_make(&key, member, "");
    BR_ASSERT(key.size + id.size <= sizeof key.bytes);
    if (id.size > 0)
        memcpy(key.bytes + key.size, id.data, id.size);
    key.size += id.size;
    note_stale_key(services, &key);
}

void br_service_names_note_external(struct br_services *services, const struct br_external_path *path)
{
    struct br_service_key stem;
    if (services->names == NULL || path->service[0] == 0)
        br_service_names_note(services, br_bytes_string(path->node), br_bytes(NULL, 0));
    else if (br_service_stem_make(&stem, path->node, path->service))
        note_stale_key(services, &stem);
}

/* Empty if the record is void or gone, or has a name that no program can put. */
static struct bruit_bytes read_service_name(const struct br_services *services, struct bruit_bytes key)
{
    struct bruit_service service;
    if (!br_kv_is_reserved(key))
        return br_service_external_name(services, key);
    bool is_valid = br_service_decode(br_service_record(services, key), &service, NULL);
    return br_bytes_string(is_valid && strlen(service.name) <= BRUIT_SERVICE_ID_MAX ? service.name : "");
}

/* May free the record. Returns false without memory. */
static bool read_stale_record(struct br_services *services, struct named_record *record)
{
    struct bruit_bytes id, key = record->item.key;
    bool is_service = is_key_of_service(key);
    struct bruit_bytes name = is_service ? read_service_name(services, key) : br_bytes(NULL, 0);
    if (record->name != NULL)
        note_changed_name(services, record->name);
    if (record->name != NULL && !br_bytes_equal(record->name->item.key, name))
        remove_from_name(services, record);
    if (name.size > 0)
        return record->name != NULL || add_to_name(services, record, name);
    bool has_memory = is_service || mark_services_stale(services, br_service_key_split(key, &id));
    br_set_remove(&services->names->records, &record->item, sizeof *record);
    return has_memory;
}

static bool open_service_names(struct br_services *services)
{
    struct br_service_names *index = services->names = br_alloc_new(services->alloc, sizeof *index);
    if (index == NULL)
        return false;
    /* A number from the engine's generator would make the member's later decisions depend on its program's lookups. */
    br_set_init(&index->records, services->alloc, (uintptr_t)index);
    br_set_init(&index->names, services->alloc, (uintptr_t)index);
    br_list_init(&index->stale);
    br_list_init(&index->changed);
    return mark_services_stale(services, br_bytes(NULL, 0));
}

void br_service_names_update(struct br_services *services)
{
    bool is_usable = services->names != NULL || open_service_names(services);
    struct br_service_names *index = services->names;
    while (is_usable && !br_list_is_empty(&index->stale)) {
        index->stale_count--;
        is_usable =
            read_stale_record(services, BR_LIST_OF(br_list_pop_front(&index->stale), struct named_record, stale_link));
    }
    if (!is_usable || index->names.count > index->records.count + NAMES_SURPLUS_MAX)
        br_service_names_drop(services);
}

/* ------------------------------------------------------------------ reading */

bool br_service_key_next_named(struct br_services *services, struct bruit_bytes name, struct br_service_key *key)
{
    if (services->names == NULL)
        return br_service_key_or_stem_next(services, br_bytes(NULL, 0), key);
    const struct service_name *found = br_set_find(&services->names->names, name);
    uint32_t place = found == NULL ? 0 : place_behind_key(found, br_service_key_bytes(key));
    if (found == NULL || place == found->count)
        return false;
    key->size = found->records[place]->item.key.size;
    memcpy(key->bytes, found->records[place]->item.key.data, key->size);
    return true;
}

static bool take_changed_name(struct br_services *services, struct bruit_bytes *out)
{
    struct br_service_names *index = services->names;
    if (index == NULL || br_list_is_empty(&index->changed))
        return false;
    struct service_name *name = BR_LIST_OF(br_list_pop_front(&index->changed), struct service_name, changed_link);
    *out = br_bytes(memcpy(index->taken, name->item.key.data, name->item.key.size), name->item.key.size);
    free_name_if_unused(services, name);
    return true;
}

bool bruit_service_next_changed_name(struct bruit_engine *engine, struct bruit_bytes *name)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    *name = br_bytes(NULL, 0);
    if (services == NULL)
        return false;
    if (services->names != NULL || !services->is_tracking_names)
        br_service_names_update(services);
    if (!services->is_tracking_names) {
        while (take_changed_name(services, &(struct bruit_bytes){0}))
            continue; /* the empty name covers them */
        services->is_tracking_names = true;
        return true;
    }
    bool has_change = take_changed_name(services, name);
    services->must_notify |= !has_change;
    return has_change;
}

void br_service_note_status(struct bruit_engine *engine, struct bruit_bytes member)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    if (services != NULL)
        br_service_names_note(services, member, br_bytes(NULL, 0));
}

size_t br_service_names_verify(const struct br_services *services)
{
    const struct br_service_names *index = services->names;
    struct br_service_key key;
    struct bruit_bytes id;
    if (index == NULL || index->stale_count > 0)
        return 0;
    for (key.size = 0; br_service_key_next(services, br_bytes(NULL, 0), &key);) {
        const struct named_record *record = br_set_find(&index->records, br_service_key_bytes(&key));
        if (br_service_key_split(br_service_key_bytes(&key), &id).size > 0 && id.size > 0)
            BR_ASSERT(br_bytes_equal(read_service_name(services, br_service_key_bytes(&key)),
                                     record == NULL ? br_bytes(NULL, 0) : record->name->item.key));
    }
    return 4 * (size_t)index->records.count;
}
