/*
 * Loading key-value state after a restart: bruit_kv_load() accepts the records of disk.c in any order. Writes in
 * the context that no record shows were deleted. Writes in records are added to the context.
 */
#include "base/bytes.h"
#include "module/kv/core.h"

#define MS BRUIT_MILLISECOND

static void age(const struct br_kv *kv, struct br_kv_write *write, uint64_t saved_ms)
{
    uint64_t now = br_kv_disk_wall_ms(kv), gone = now > saved_ms && saved_ms != 0 ? now - saved_ms : 0;
    if (write->life == BR_KV_EXPIRES)
        write->ttl_ms = write->ttl_ms > gone ? write->ttl_ms - gone : 1;
}

/*
 * How long we were away is known from a wall clock that may be wrong. It hides what expired meanwhile; to be removed
 * for everybody, by us, a value must have lived as long as it was to, without the time that we were away. When all are
 * started anew at once, they would all remove it at once: so each does at some moment within a grace (expiry.c).
 */
static int put_off(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_write *write, uint64_t ttl_ms)
{
    uint32_t slot = write->life == BR_KV_EXPIRES ? br_kv_store_find(&kv->store, key) : BR_KV_NONE;
    uint32_t at = slot == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(&kv->store, slot, write->dot);
    if (at == BR_KV_NONE)
        return 0;
    bruit_time delay =
        br_time_add(br_time_mul(MS, ttl_ms), bruit_host_random_below(kv->host, kv->options.ttl_grace + 1));
    return br_kv_store_set_alarm(&kv->store, at, br_time_add(br_kv_now(kv), delay));
}

/* What the record shows and the store did not take: it is cleared away later. */
static int owe_what_is_gone(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_write *writes,
                            uint32_t count)
{
    uint32_t slot = br_kv_store_find(&kv->store, key);
    int status = 0;
    for (uint32_t i = 0; i < count && status == 0; i++)
        if (slot == BR_KV_NONE || br_kv_store_find_dot(&kv->store, slot, writes[i].dot) == BR_KV_NONE)
            status = br_kv_disk_owe(kv, key, writes[i].dot);
    return status;
}

static void note_record(struct br_kv *kv, struct bruit_bytes key)
{
    uint32_t slot = br_kv_store_find(&kv->store, key);
    if (slot != BR_KV_NONE)
        br_kv_store_recorded(&kv->store, slot, true);
}

static int load_siblings(struct br_kv *kv, struct bruit_bytes key, struct br_reader *r,
                         struct br_kv_past *past, const struct br_kv_key_record *record)
{
    struct br_kv_write writes[BR_KV_SIBLINGS_MAX];
    uint64_t ttls[BR_KV_SIBLINGS_MAX];
    for (uint32_t i = 0; i < record->sibling_count; i++) {
        br_kv_read_item(r, key, &writes[i], past + (size_t)i * BR_KV_PAST_MAX);
        ttls[i] = writes[i].ttl_ms;
        age(kv, &writes[i], record->saved_ms);
    }
    if (r->failed || br_reader_left(r) != 0)
        return BRUIT_EFORMAT;
    int status = br_kv_store_load(&kv->store, key, writes, record->sibling_count, br_kv_now(kv));
    if (status != 0)
        return status == BRUIT_EINVAL ? BRUIT_EFORMAT : status;
    note_record(kv, key);
    for (uint32_t i = 0; i < record->sibling_count && status == 0; i++) {
        (void)br_kv_clock_see(&kv->clock, writes[i].hlc, br_kv_now(kv));
        status = put_off(kv, key, &writes[i], ttls[i]);
    }
    if (status != 0)
        return status;
    br_kv_life_added(kv, key);
    return owe_what_is_gone(kv, key, writes, record->sibling_count);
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

static void raise_counter(struct br_kv *kv, uint64_t counter)
{
    if (counter > kv->store.counter)
        br_kv_store_be(&kv->store, kv->store.actor, counter);
}

static int load_context(struct br_kv *kv, struct br_reader *r)
{
    struct br_kv_store *s = &kv->store;
    struct br_kv_context c;
    br_kv_context_init(&c, kv->alloc, s->context.actors_max, s->limits.runs_max, s->context.secret);
    int status = br_kv_context_decode(&c, br_reader_rest(r), NULL);
    if (status == 0) {
        raise_counter(kv, br_kv_context_last(&c, s->actor));
        enum br_kv_refusal refusal = br_kv_context_restore(&s->context, &c, br_kv_now(kv));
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
    enum br_kv_refusal refusal = br_kv_context_reserve(&kv->store.context, dots, count);
    if (refusal != BR_KV_ACCEPTED)
        return refusal == BR_KV_NO_MEMORY ? BRUIT_ENOMEM : BRUIT_EFULL;
    for (uint32_t i = 0; i < count; i++) {
        (void)br_kv_context_add(&kv->store.context, dots[i], br_kv_now(kv));
        if (dots[i].actor == kv->store.actor)
            raise_counter(kv, dots[i].counter);
    }
    if (kv->disk.deltas <= index)
        kv->disk.deltas = index + 1; /* what is there must not be written over before the next context */
    return 0;
}

static int load_actor(struct br_kv *kv, struct br_reader *r)
{
    struct br_kv_actor_record record;
    br_kv_read_actor_record(r, &record);
    kv->disk.name_count = 0;
    while (!r->failed && br_reader_left(r) > 0) {
        struct br_kv_dot name;
        br_kv_read_name(r, &name);
        if (!r->failed && br_kv_add_name(kv, name) != 0)
            return BRUIT_ENOMEM;
    }
    if (r->failed)
        return BRUIT_EFORMAT;
    uint64_t seen = br_kv_context_last(&kv->store.context, record.actor);
    br_kv_store_be(&kv->store, record.actor, record.counter > seen ? record.counter : seen);
    kv->disk.has_actor = true;
    kv->disk.synced_ms = record.synced_ms;
    kv->disk.synced_counter = record.counter;
    return 0;
}

static int load_forgot(struct br_kv *kv, struct br_reader *r)
{
    if (br_read_u8(r) != BR_KV_VERSION || br_reader_left(r) != 0)
        return BRUIT_EFORMAT;
    kv->has_forgotten = true;
    return 0;
}

static int load(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value)
{
    struct br_reader r;
    int status = BRUIT_EFORMAT;
    br_reader_init(&r, value);
    if (key.size >= 2 && key.size <= 1 + BR_KV_KEY_MAX && key.data[0] == 'k')
        status = load_key(kv, br_bytes(key.data + 1, key.size - 1), &r);
    else if (br_bytes_equal(key, br_bytes_text("c")))
        status = load_context(kv, &r);
    else if (key.size == 3 && key.data[0] == 'd')
        status = load_gone(kv, br_load_u16(key.data + 1), &r);
    else if (br_bytes_equal(key, br_bytes_text("a")))
        status = load_actor(kv, &r);
    else if (br_bytes_equal(key, br_bytes_text("f")))
        status = load_forgot(kv, &r);
    return status;
}

/*
 * Actors are loaded beyond actors_max. A store that knows so many takes one more each time that it needs a new name,
 * and must be able to start again.
 */
int bruit_kv_load(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return BRUIT_ENOENT;
    if (kv->is_started)
        return BRUIT_EBUSY;
    kv->is_loaded = true;
    kv->store.context.actors_max = UINT32_MAX;
    int status = load(kv, key, value);
    kv->store.context.actors_max = kv->options.actors_max;
    kv->disk.durable = kv->store.counter;
    kv->disk.doubts = BR_KV_DOUBTS;
    return status;
}
