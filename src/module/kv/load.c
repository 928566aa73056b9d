/*
 * Loading key-value state after a restart: bruit_kv_load() takes the records (disk/records.c) in any order. Writes in
 * the context that no record shows were deleted. Writes in records are added to the context.
 */
#include "base/check.h"
#include "base/bytes.h"
#include "module/kv/core.h"

static void shorten_ttl(const struct br_kv *kv, struct br_kv_write *write, uint64_t saved_ms)
{
    uint64_t now = br_kv_wall_ms(kv), gone = now > saved_ms && saved_ms != 0 ? now - saved_ms : 0;
    if (write->life == BR_KV_EXPIRES)
        write->ttl_ms = write->ttl_ms > gone ? write->ttl_ms - gone : 1;
}

/*
 * The wall clock may be wrong, so the downtime only hides a value. We delete it for all members after its whole saved
 * ttl. A random delay keeps members that restart together from all deleting it at once.
 */
static void defer_removal(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_write *write,
                          uint64_t ttl_ms)
{
    uint32_t slot = write->life == BR_KV_EXPIRES ? br_kv_store_find(&kv->store, key) : BR_KV_NONE;
    uint32_t at = slot == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(&kv->store, slot, write->dot);
    if (at == BR_KV_NONE || br_kv_store_sibling(&kv->store, at)->life != BR_KV_EXPIRES)
        return;
    bruit_time delay = br_time_add(br_time_mul(BRUIT_MILLISECOND, ttl_ms),
                                   bruit_host_random_below(kv->host, kv->options.ttl_grace + 1));
    br_kv_store_defer_removal(&kv->store, at, br_time_add(br_kv_now(kv), delay));
}

/* The store does not load tombstones that wait for nothing. Their records are rewritten later. */
static int mark_unloaded_dirty(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_write *writes,
                               uint32_t count)
{
    uint32_t slot = br_kv_store_find(&kv->store, key);
    int status = 0;
    for (uint32_t i = 0; i < count && status == 0; i++)
        if (slot == BR_KV_NONE || br_kv_store_find_dot(&kv->store, slot, writes[i].dot) == BR_KV_NONE)
            status = br_kv_disk_mark_dirty(&kv->disk, key, writes[i].dot);
    return status;
}

static void note_record(struct br_kv *kv, struct bruit_bytes key)
{
    uint32_t slot = br_kv_store_find(&kv->store, key);
    if (slot != BR_KV_NONE)
        br_kv_store_set_recorded(&kv->store, slot, true);
}

static int load_siblings(struct br_kv *kv, struct bruit_bytes key, struct br_reader *r,
                         struct br_kv_past *past, const struct br_kv_key_record *record)
{
    BR_ASSERT(record->sibling_count <= BR_KV_SIBLINGS_MAX);
    struct br_kv_write writes[BR_KV_SIBLINGS_MAX];
    uint64_t ttls[BR_KV_SIBLINGS_MAX];
    for (uint32_t i = 0; i < record->sibling_count; i++) {
        br_kv_read_item(r, key, &writes[i], past + (size_t)i * BR_KV_PAST_MAX);
        ttls[i] = writes[i].ttl_ms + UINT64_C(1000) * br_kv_read_reprieve(&writes[i]);
        shorten_ttl(kv, &writes[i], record->saved_ms);
    }
    if (r->failed || br_reader_left(r) != 0)
        return BRUIT_EFORMAT;
    int status = br_kv_store_load(&kv->store, key, writes, record->sibling_count, br_kv_now(kv));
    if (status != 0)
        return status == BRUIT_EINVAL ? BRUIT_EFORMAT : status;
    note_record(kv, key);
    for (uint32_t i = 0; i < record->sibling_count; i++) {
        (void)br_kv_clock_see(&kv->clock, writes[i].hlc, br_kv_now(kv));
        defer_removal(kv, key, &writes[i], ttls[i]);
    }
    return mark_unloaded_dirty(kv, key, writes, record->sibling_count);
}

static int load_key(struct br_kv *kv, struct bruit_bytes key, struct br_reader *r)
{
    struct br_kv_key_record record;
    br_kv_read_key_record(r, &record);
    if (r->failed || record.sibling_count == 0 || record.sibling_count > BR_KV_SIBLINGS_MAX)
        return BRUIT_EFORMAT;
    size_t size = record.sibling_count * BR_KV_PAST_MAX * sizeof(struct br_kv_past);
    struct br_kv_past *past = bruit_host_resize(kv->host, NULL, 0, size);
    if (past == NULL)
        return BRUIT_ENOMEM;
    int status = load_siblings(kv, key, r, past, &record);
    (void)bruit_host_resize(kv->host, past, size, 0);
    return status;
}

static int load_context(struct br_kv *kv, struct br_reader *r)
{
    struct br_kv_store *s = &kv->store;
    struct br_kv_context c;
    br_kv_context_init(&c, kv->alloc, s->context.actors_max, s->limits.runs_max, s->context.secret);
    int status = br_kv_context_decode(&c, br_reader_rest(r), NULL);
    if (status == 0) {
        enum br_kv_refusal refusal = br_kv_context_join(&s->context, &c, 0);
        if (refusal != BR_KV_ACCEPTED)
            status = refusal == BR_KV_NO_MEMORY ? BRUIT_ENOMEM : BRUIT_EFULL;
    }
    br_kv_context_fini(&c);
    return status;
}

static int load_gone(struct br_kv *kv, uint32_t index, struct br_reader *r)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    uint32_t count = 0;
    int status = br_read_u8(r) == BR_KV_VERSION ? 0 : BRUIT_EFORMAT;
    while (status == 0 && br_reader_left(r) > 0 && count < BR_KV_SIBLINGS_MAX)
        br_kv_read_dot(r, &dots[count++]);
    if (status != 0 || r->failed || br_reader_left(r) > 0)
        return BRUIT_EFORMAT;
    if (kv->disk.deltas <= index)
        kv->disk.deltas = index + 1; /* new records must not overwrite this one */
    if (index == BR_KV_LIVES_RECORD && count > 0 && dots[0].actor == BR_KV_ATTRIBUTE_ACTOR) {
        br_kv_ephemeral_set_migrating(kv, true);
        return 0;
    }
    bool is_mark = count == 1 && dots[0].actor == BR_KV_ATTRIBUTE_ACTOR;
    if (is_mark && dots[0].counter == BR_KV_MARK_LAST) {
        kv->disk.is_last = kv->disk.state != BR_KV_DISK_NONE; /* a program may load records, and store none */
        return 0;
    }
    if (is_mark && dots[0].counter < BRUIT_KV_LIMIT_DISK) {
        kv->disk.marked_limit = (uint8_t)dots[0].counter;
        count = 0;
    }
    enum br_kv_refusal refusal = br_kv_context_reserve(&kv->store.context, dots, count);
    if (refusal != BR_KV_ACCEPTED)
        return refusal == BR_KV_NO_MEMORY ? BRUIT_ENOMEM : BRUIT_EFULL;
    for (uint32_t i = 0; i < count; i++)
        (void)br_kv_context_add(&kv->store.context, dots[i]);
    if (count == 0) {
        kv->disk.is_marked = true;
        br_kv_catchup_on_marked_disk(kv);
    }
    return 0;
}

static int load_bucket(struct br_kv *kv, uint32_t bucket, struct br_reader *r)
{
    struct br_kv_archive *archive = &kv->store.context.archive;
    if (bucket >= BR_KV_BUCKETS || br_read_u8(r) != BR_KV_VERSION)
        return BRUIT_EFORMAT;
    enum br_kv_refusal refusal = br_kv_archive_merge(archive, br_kv_bucket_path(bucket), br_reader_rest(r));
    br_kv_archive_set_unsaved(archive, bucket, false);
    return refusal == BR_KV_ACCEPTED ? 0 : refusal == BR_KV_NO_MEMORY ? BRUIT_ENOMEM : BRUIT_EFORMAT;
}

static int load_record(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value)
{
    BR_ASSERT(!kv->is_started);
    struct br_reader r;
    int status = BRUIT_EFORMAT;
    br_reader_init(&r, value);
    if (key.size >= 2 && key.size <= 1 + BR_KV_KEY_MAX && key.data[0] == 'k')
        status = load_key(kv, br_bytes(key.data + 1, key.size - 1), &r);
    else if (br_bytes_equal(key, br_bytes_text("c")))
        status = load_context(kv, &r);
    else if (key.size == 3 && key.data[0] == 'd')
        status = load_gone(kv, br_load_u16(key.data + 1), &r);
    else if (key.size == 3 && key.data[0] == 'w')
        status = load_bucket(kv, br_load_u16(key.data + 1), &r);
    else if (br_bytes_equal(key, br_bytes_text("r")))
        status = br_kv_ephemeral_load(kv, value);
    else if (key.size == 1 && (key.data[0] == 'a' || key.data[0] == 'f' || key.data[0] == 'o'))
        status = br_kv_upgrade_load(kv, key.data[0], value);
    return status;
}

/* Actors are loaded beyond actors_max: our own new actors may exceed it, and the store must still start. */
int bruit_kv_load(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return BRUIT_ENOENT;
    if (kv->is_started)
        return BRUIT_EBUSY;
    kv->is_loaded = true;
    kv->store.context.actors_max = UINT32_MAX;
    int status = load_record(kv, key, value);
    while (br_kv_context_knows(&kv->store.context, kv->store.actor)) /* the same seed as in an earlier life */
        br_kv_store_set_actor(&kv->store, br_kv_actor_draw(kv));
    kv->store.context.actors_max = kv->options.actors_max;
    return status != 0 ? status : br_kv_upgrade_reserve(kv);
}

void bruit_kv_load_outdated(struct bruit_engine *engine, const char *why)
{
    struct br_kv *kv = br_kv_of(engine);
    BR_ASSERT(why != NULL);
    if (kv != NULL)
        BR_TRACE(kv->tracer, kv_outdated, .why = why);
}
