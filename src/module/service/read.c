/* Reads the records of all members, and tells the program whose have changed. core.h has the format. */
#include "module/service/core.h"

#include <bruit/gate.h>
#include <bruit/tls.h>

_Static_assert(BR_KV_RESERVED_SIZE + 1 + BRUIT_NAME_MAX + BRUIT_SERVICE_ID_MAX <= BR_KV_KEY_MAX, "a key fits");

const char *bruit_health_text(enum bruit_health health)
{
    return health == BRUIT_HEALTH_PASSING ? "passing" : health == BRUIT_HEALTH_WARNING ? "warning" : "critical";
}

/* ------------------------------------------------------------------ records */

void br_service_key_make(struct br_service_key *key, struct bruit_bytes member, const char *id)
{
    BR_ASSERT(member.size <= BRUIT_NAME_MAX);
    struct br_writer w;
    br_writer_init(&w, key->bytes, sizeof key->bytes);
    br_write_bytes(&w, br_bytes_text(BR_KV_RESERVED));
    if (member.size > 0)
        br_write_u8(&w, (uint8_t)member.size);
    br_write_bytes(&w, member);
    br_write_bytes(&w, br_bytes_string(id));
    BR_ASSERT(!w.failed);
    key->size = br_writer_size(&w);
}

struct bruit_bytes br_service_key_split(struct bruit_bytes key, struct bruit_bytes *id)
{
    struct br_reader r;
    BR_ASSERT(br_kv_is_reserved(key));
    br_reader_init(&r, key);
    (void)br_read_bytes(&r, BR_KV_RESERVED_SIZE);
    struct bruit_bytes member = br_read_bytes(&r, br_read_u8(&r));
    *id = br_reader_rest(&r);
    return member;
}

bool br_service_key_next(const struct br_services *services, struct bruit_bytes member, struct br_service_key *key)
{
    struct bruit_bytes id;
    bool is_first = key->size == 0;
    if (!br_kv_reserved_exists(services->kv) || member.size > BRUIT_NAME_MAX)
        return false;
    if (is_first)
        br_service_key_make(key, member, "");
    struct bruit_bytes found = br_kv_reserved_next(services->kv, br_service_key_bytes(key), is_first);
    if (found.size == 0 || (member.size > 0 && !br_bytes_equal(br_service_key_split(found, &id), member)))
        return false;
    memcpy(key->bytes, found.data, found.size);
    key->size = found.size;
    return true;
}

bool br_service_key_or_stem_next(struct br_services *services, struct bruit_bytes node, struct br_service_key *key)
{
    if (!br_kv_is_reserved(br_service_key_bytes(key))) {
        if (br_service_stem_next(services, node, key))
            return true;
        key->size = 0;
    }
    return br_service_key_next(services, node, key);
}

static bool names_present_life(const struct br_services *services, struct bruit_bytes key, struct bruit_bytes record)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct bruit_bytes id;
    bruit_node node = bruit_member_find(engine, br_service_key_split(key, &id));
    return bruit_member_succession(engine, node, br_service_decode_life(record)) == BRUIT_PROCESS_SAME;
}

/*
 * A process that has started empty writes beside the records of its predecessor, and its clock may be behind theirs.
 * So the life decides between concurrent records, and the stamp only where that does not.
 */
struct bruit_bytes br_service_record(const struct br_services *services, struct bruit_bytes key)
{
    struct br_kv_reserved_value value;
    struct bruit_bytes best = br_bytes(NULL, 0);
    for (uint32_t rank = 0; br_kv_reserved_get(services->kv, key, rank, &value); rank++) {
        struct br_reader r;
        br_reader_init(&r, value.bytes);
        if (br_read_u8(&r) != BR_SERVICE_VERSION || br_read_u64(&r) != value.seal)
            continue;
        struct bruit_bytes record = br_reader_rest(&r);
        if (best.size == 0 || (names_present_life(services, key, record) && !names_present_life(services, key, best)))
            best = record;
    }
    return best;
}

bool br_service_has_concurrent(const struct br_services *services, struct bruit_bytes name)
{
    struct br_service_key key;
    key.size = 0;
    while (name.size > 0 && br_service_key_next(services, name, &key))
        if (br_kv_reserved_count_values(services->kv, br_service_key_bytes(&key)) > 1)
            return true;
    return false;
}

/* ------------------------------------------------------------------ instances */

static struct br_service_reader *open_service_reader(struct br_services *services)
{
    if (services->reader == NULL)
        services->reader = br_alloc_new(services->alloc, sizeof *services->reader);
    return services->reader;
}

/* The lists of a service are followed by room for the checks that we add, and by the texts of a mark's check. */
static bool reserve_service_lists(struct br_services *services, bool is_marked)
{
    struct br_service_reader *reader = services->reader;
    size_t size = br_service_lists_size(&reader->service) +
                  (reader->service.flags & BRUIT_SERVICE_TIED ? sizeof(struct bruit_check) : 0) +
                  (is_marked ? sizeof(struct bruit_check) + sizeof(struct br_mark_texts) : 0);
    if (size <= reader->lists_size)
        return true;
    void *more = bruit_host_resize(services->host, reader->lists, reader->lists_size, size);
    if (more == NULL)
        return false;
    reader->lists = more;
    reader->lists_size = size;
    return true;
}

static bool find_record_mark(struct br_services *services, const struct bruit_status_member *member, const char *id,
                             const char *name, struct br_mark *out)
{
    if (BR_LIKELY(!(services->catalog_keys & (BR_KEYS_NODE_MARKS | BR_KEYS_TAG_MARKS | BR_KEYS_CHANGED))))
        return false;
    return br_service_find_mark(services, member->name, member->meta, &(struct bruit_service){.id = id, .name = name},
                                out);
}

/* Returns 0, BRUIT_ENOENT for a void record, or BRUIT_ENOMEM. */
static int decode_current_record(struct br_services *services, const struct bruit_status_member *member,
                                 struct bruit_bytes id)
{
    static const uint8_t empty_service[14]; /* carries the mark of a member that has no record of its own */
    struct br_service_reader *reader = services->reader;
    struct bruit_service *service = &reader->service;
    struct br_mark mark;
    struct bruit_bytes bytes = br_service_record(services, br_service_key_bytes(&reader->key));
    bool is_valid = br_service_decode(bytes, service, NULL) && br_bytes_equal(br_bytes_string(service->id), id);
    bool is_marked = id.size == 0 ? find_record_mark(services, member, "", "", &mark)
                                  : is_valid && find_record_mark(services, member, service->id, service->name, &mark);
    if (!is_valid && is_marked)
        is_valid = br_service_decode(bytes = br_bytes(empty_service, sizeof empty_service), service, NULL);
    if (!is_valid)
        return BRUIT_ENOENT;
    if (!reserve_service_lists(services, is_marked))
        return BRUIT_ENOMEM;
    (void)br_service_decode(bytes, service, reader->lists); /* it was valid above */
    reader->encoded = is_marked ? NULL : bytes.data;
    if (is_marked)
        br_mark_apply(&mark, (void *)((uint8_t *)reader->lists + reader->lists_size - sizeof(struct br_mark_texts)),
                      (struct bruit_check *)service->checks, &service->check_count);
    return 0;
}

/* An iteration meets the member's own record first, but only if it has one. So its mark counts here too. */
static void begin_member(struct br_services *services, const struct bruit_status_member *member, bool is_own_record)
{
    struct br_service_reader *reader = services->reader;
    enum bruit_presence presence = br_service_presence(services, member);
    if (!is_own_record && find_record_mark(services, member, "", "", &(struct br_mark){0}))
        presence = BRUIT_ABSENT;
    reader->instance.member = member->name;
    reader->member_health = presence == BRUIT_PRESENT ? BRUIT_HEALTH_PASSING : BRUIT_HEALTH_CRITICAL;
    reader->member_last_health = presence == BRUIT_ABSENT ? BRUIT_HEALTH_CRITICAL : BRUIT_HEALTH_PASSING;
}

static bool read_current_instance(struct br_services *services)
{
    struct br_service_reader *reader = services->reader;
    struct bruit_status_member member;
    if (!br_kv_is_reserved(br_service_key_bytes(&reader->key)))
        return br_service_read_external(services);
    struct bruit_bytes id, name = br_service_key_split(br_service_key_bytes(&reader->key), &id);
    if (bruit_status_find(bruit_host_engine(services->host), name, &member) != 0 || member.status == BRUIT_STATUS_LEFT)
        return false;
    if (!br_bytes_equal(reader->instance.member, member.name))
        begin_member(services, &member, id.size == 0);
    int status = decode_current_record(services, &member, id);
    reader->has_skipped |= status == BRUIT_ENOMEM;
    if (status == BRUIT_ENOMEM && id.size == 0) /* the member's own checks may be critical */
        reader->member_health = reader->member_last_health = BRUIT_HEALTH_CRITICAL;
    if (status != 0)
        return false;
    const struct bruit_service *service = &reader->service;
    if (service->flags & BRUIT_SERVICE_TIED && br_service_presence(services, &member) == BRUIT_PRESENT)
        br_service_judge_tie(services, name);
    reader->instance =
        (struct bruit_instance){member.name,
                                member.addr,
                                service,
                                br_checks_health(service->checks, service->check_count, reader->member_health),
                                br_checks_health(service->checks, service->check_count, reader->member_last_health),
                                false};
    if (id.size == 0) { /* the member's own record precedes its services */
        reader->member_health = reader->instance.health;
        reader->member_last_health = reader->instance.last_health;
    }
    return true;
}

const struct bruit_instance *bruit_service_next(struct bruit_engine *engine, struct bruit_bytes member,
                                                const struct bruit_instance *previous)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    struct br_service_reader *reader = services == NULL ? NULL : open_service_reader(services);
    if (reader == NULL)
        return NULL;
    BR_ASSERT(previous == NULL || previous == &reader->instance);
    if (previous == NULL)
        reader->key.size = reader->instance.member.size = 0;
    while (br_service_key_or_stem_next(services, member, &reader->key))
        if (read_current_instance(services))
            return &reader->instance;
    return NULL;
}

/* As read_current_instance(), for any record. */
static bool read_instance_at(struct br_services *services, const struct br_service_key *key)
{
    struct br_service_reader *reader = services->reader;
    struct bruit_bytes id;
    reader->instance.member.size = 0;
    if (br_kv_is_reserved(br_service_key_bytes(key))) {
        br_service_key_make(&reader->key, br_service_key_split(br_service_key_bytes(key), &id), "");
        (void)read_current_instance(services); /* the member's own checks count, if it has any */
    }
    memcpy(reader->key.bytes, key->bytes, key->size);
    reader->key.size = key->size;
    return read_current_instance(services);
}

const struct bruit_instance *bruit_service_next_named(struct bruit_engine *engine, const char *name,
                                                      const struct bruit_instance *previous)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    struct br_service_reader *reader = services == NULL ? NULL : open_service_reader(services);
    struct br_service_key key;
    if (reader == NULL)
        return NULL;
    BR_ASSERT(previous == NULL || previous == &reader->instance);
    if (previous == NULL)
        br_service_names_update(services);
    key.size = previous == NULL ? 0 : reader->key.size;
    memcpy(key.bytes, reader->key.bytes, key.size);
    while (br_service_key_next_named(services, br_bytes_string(name), &key))
        if (read_instance_at(services, &key) && name[0] != 0 && strcmp(reader->instance.service->name, name) == 0)
            return &reader->instance;
    return NULL;
}

bool bruit_service_is_synced(const struct bruit_engine *engine)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    return bruit_kv_is_synced(engine) && (services == NULL || (services->hold_until <= bruit_host_now(services->host) &&
                                                               !br_host_has_lost_name(services->host)));
}

int bruit_service_count(struct bruit_engine *engine, const char *name, enum bruit_health worst)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    bool was_healthy = false;
    int count = 0;
    if (services == NULL)
        return br_module_missing(engine, &bruit_service_module);
    if (open_service_reader(services) == NULL)
        return BRUIT_ENOMEM;
    services->reader->has_skipped = false;
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next_named(engine, name, i)) != NULL;) {
        count += i->health <= worst;
        was_healthy |= i->last_health <= worst;
    }
    if (services->reader->has_skipped)
        return BRUIT_ENOMEM;
    uint32_t found = count > 0 ? 0 : was_healthy ? BRUIT_READ_OUT_OF_REACH : BRUIT_READ_EMPTY;
    int error = bruit_gate(engine, BRUIT_READ_SERVICES, br_bytes(NULL, 0), found);
    return error != 0 ? error : count;
}

const struct bruit_instance *bruit_service_find(struct bruit_engine *engine, struct bruit_bytes member, const char *id)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    struct br_service_reader *reader = services == NULL ? NULL : open_service_reader(services);
    if (reader == NULL || member.size == 0 || member.size > BRUIT_NAME_MAX || strlen(id) > BRUIT_SERVICE_ID_MAX)
        return NULL;
    struct br_service_key key;
    char node[BRUIT_NAME_MAX + 1];
    if (br_service_catalog_keys(services) & BR_KEYS_EXTERNAL && !br_service_is_listed(services, member) &&
        br_service_name_text(member, node) && br_service_stem_make(&key, node, id) && read_instance_at(services, &key))
        return &reader->instance;
    br_service_key_make(&key, member, id);
    return read_instance_at(services, &key) ? &reader->instance : NULL;
}

const struct bruit_instance *br_service_first_after(struct bruit_engine *engine, struct bruit_bytes member,
                                                    const char *after)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    BR_ASSERT(member.size > 0 && member.size <= BRUIT_NAME_MAX);
    BR_ASSERT(strlen(after) <= BRUIT_SERVICE_ID_MAX);
    (void)bruit_service_find(engine, member, after); /* sets the reader's key, also without a record */
    if (services == NULL || services->reader == NULL)
        return NULL;
    return bruit_service_next(engine, member, &services->reader->instance);
}

/* The store keeps the value of a reserved key in a struct br_buf (br_kv_data_new()). */
struct br_buf *br_service_last_record(const struct bruit_engine *engine)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    if (services->reader->encoded == NULL)
        return NULL;
    return (void *)(services->reader->encoded - BR_SERVICE_HEAD_SIZE - offsetof(struct br_buf, data));
}

struct br_alloc *br_service_alloc(const struct bruit_engine *engine)
{
    return ((const struct br_services *)bruit_engine_module(engine, &bruit_service_module))->alloc;
}

bool br_service_last_follows_process(const struct bruit_engine *engine)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    return services->reader->service.flags & BRUIT_SERVICE_TIED ||
           br_kv_reserved_count_values(services->kv, br_service_key_bytes(&services->reader->key)) > 1;
}

/* ------------------------------------------------------------------ changes */

void br_service_listen(struct bruit_engine *engine, struct br_service_listener listener)
{
    ((struct br_services *)bruit_engine_module(engine, &bruit_service_module))->listener = listener;
}

/* Bytes of the changed IDs of one member. Beyond them, reading all its services is not much dearer. */
#define CHANGED_IDS_SIZE_MAX 2048

static void stop_tracking_changes(struct br_services *services)
{
    for (struct br_service_reader *reader = services->reader; reader != NULL && reader->changed_count > 0;) {
        br_buf_drop(services->alloc, reader->changed[--reader->changed_count]);
        br_buf_drop(services->alloc, reader->changed_ids[reader->changed_count]);
    }
    services->is_tracking = false;
}

/* Returns `ids`, which may be NULL and is dropped, with `id` appended; or NULL for "any". */
static struct br_buf *append_changed_id(struct br_services *services, struct br_buf *ids, struct bruit_bytes id)
{
    size_t size = ids == NULL ? 0 : ids->size;
    bool is_service = id.size > 0 && id.size <= BRUIT_SERVICE_ID_MAX && memchr(id.data, 0, id.size) == NULL;
    struct br_buf *longer =
        is_service && size + id.size < CHANGED_IDS_SIZE_MAX ? br_buf_space(services->alloc, size + id.size + 1) : NULL;
    if (longer != NULL) {
        if (ids != NULL)
            memcpy(longer->data, ids->data, size);
        memcpy(longer->data + size, id.data, id.size);
        longer->data[size + id.size] = 0;
    }
    br_buf_drop(services->alloc, ids);
    return longer;
}

void br_service_note_change(struct br_services *services, struct bruit_bytes member)
{
    br_service_note_record(services, member, br_bytes(NULL, 0));
}

static void notify_of_services(struct br_services *services)
{
    if (services->must_notify)
        services->must_notify =
            br_host_conclude(services->host, &(struct bruit_event){.type = BRUIT_EVENT_SERVICE_CHANGED}) != 0;
}

/* Only the node's record has its name as instances spell it, and the store cannot be read now. So the list of changed
 * members says "any". The agent follows these keys by itself, and its listener hears nothing. */
void br_service_note_external(struct br_services *services, const struct br_external_path *path)
{
    br_service_names_note_external(services, path);
    stop_tracking_changes(services);
    notify_of_services(services);
}

void br_service_note_record(struct br_services *services, struct bruit_bytes member, struct bruit_bytes id)
{
    if (services->listener.on_record != NULL)
        services->listener.on_record(services->listener.context, member, id);
    br_service_names_note(services, member, id);
    notify_of_services(services);
    if (!services->is_tracking || member.size == 0)
        return;
    struct br_service_reader *reader = open_service_reader(services);
    for (uint32_t i = 0; reader != NULL && i < reader->changed_count; i++) {
        if (!br_bytes_equal(br_buf_bytes(reader->changed[i]), member))
            continue;
        if (reader->changed_ids[i] != NULL)
            reader->changed_ids[i] = append_changed_id(services, reader->changed_ids[i], id);
        return;
    }
    bool has_room = reader != NULL && reader->changed_count < BR_SERVICE_CHANGES_MAX;
    struct br_buf *name = has_room ? br_buf_new(services->alloc, member) : NULL;
    if (name == NULL) {
        stop_tracking_changes(services);
        return;
    }
    reader->changed_ids[reader->changed_count] = append_changed_id(services, NULL, id);
    reader->changed[reader->changed_count++] = name;
}

void br_service_note_all_changed(struct br_services *services)
{
    stop_tracking_changes(services);
    br_service_note_change(services, br_bytes(NULL, 0));
}

bool bruit_service_next_change(struct bruit_engine *engine, struct bruit_bytes *member)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    *member = br_bytes(NULL, 0);
    if (services == NULL)
        return false;
    if (services->reader != NULL) {
        br_buf_drop(services->alloc, services->reader->taken_ids);
        services->reader->taken_ids = NULL;
    }
    if (!services->is_tracking) {
        services->is_tracking = true;
        return true;
    }
    struct br_service_reader *reader = services->reader;
    if (reader == NULL || reader->changed_count == 0) {
        services->must_notify = true;
        return false;
    }
    br_buf_drop(services->alloc, reader->taken);
    reader->taken = reader->changed[--reader->changed_count];
    reader->taken_ids = reader->changed_ids[reader->changed_count];
    *member = br_buf_bytes(reader->taken);
    return true;
}

struct bruit_bytes bruit_service_changed_ids(const struct bruit_engine *engine)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    bool has_ids = services != NULL && services->reader != NULL && services->reader->taken_ids != NULL;
    return has_ids ? br_buf_bytes(services->reader->taken_ids) : br_bytes(NULL, 0);
}

void br_service_reader_fini(struct br_services *services)
{
    struct br_service_reader *reader = services->reader;
    if (services->listener.on_end != NULL)
        services->listener.on_end(services->listener.context);
    if (reader == NULL)
        return;
    stop_tracking_changes(services);
    br_buf_drop(services->alloc, reader->taken_ids);
    br_buf_drop(services->alloc, reader->taken);
    br_alloc_free(services->alloc, reader->lists, reader->lists_size);
    br_alloc_free(services->alloc, reader->external, sizeof *reader->external);
    br_alloc_free(services->alloc, reader, sizeof *reader);
}
