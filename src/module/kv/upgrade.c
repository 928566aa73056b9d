/*
 * Releases 0.1 and 0.2 forgot actors two horizons after their last value. Those actors are in no archive. So a disk of
 * these releases that has not been compared for a horizon may hold deleted values that nobody can recognise.
 *
 * Such a store is *stale* until its one check, and *doubts* the actors of that disk. The check is its first comparison
 * with a peer that is neither stale nor new. If that peer descends from a store that has forgotten actors, values of
 * doubted actors that it does not know are dropped, except our own writes that nobody had seen. To drop is not to
 * delete: if the actor is only new to the peer, another member brings the values back. Until then the store hides from
 * peers that have forgotten actors, and merges normally with all others. No time ends that state.
 *
 * Members of 0.7 set and heed the same flags.
 */
#include "base/array.h"
#include "module/kv/core.h"
#include "module/kv/store/edit.h"

static void free_doubts(struct br_kv *kv)
{
    struct br_kv_upgrade *u = &kv->upgrade;
    br_alloc_free(kv->alloc, u->doubts, u->doubt_capacity * sizeof *u->doubts);
    u->doubts = NULL;
    u->doubt_count = u->doubt_capacity = 0;
}

static bool reserve_doubts(struct br_kv *kv, size_t count)
{
    free_doubts(kv);
    kv->upgrade.doubts = count > UINT32_MAX ? NULL : br_alloc_array(kv->alloc, count, sizeof *kv->upgrade.doubts);
    kv->upgrade.doubt_capacity = kv->upgrade.doubts == NULL ? 0 : (uint32_t)count;
    return kv->upgrade.doubts != NULL;
}

void br_kv_upgrade_fini(struct br_kv *kv)
{
    free_doubts(kv);
    br_buf_drop(kv->alloc, kv->upgrade.old_record);
}

static struct br_kv_dot *find_doubt(const struct br_kv *kv, uint64_t actor)
{
    const struct br_kv_upgrade *u = &kv->upgrade;
    uint32_t low = 0;
    for (uint32_t high = u->doubt_count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (u->doubts[middle].actor < actor)
            low = middle + 1;
        else
            high = middle;
    }
    return low < u->doubt_count && u->doubts[low].actor == actor ? &u->doubts[low] : NULL;
}

bool br_kv_upgrade_doubts(const struct br_kv *kv, uint64_t actor)
{
    return find_doubt(kv, actor) != NULL;
}

bool br_kv_is_stale(const struct br_kv *kv)
{
    return kv->upgrade.doubt_count > 0;
}

/* ------------------------------------------------------------------ records */

static int load_doubts(struct br_kv *kv, struct br_reader *r)
{
    struct br_kv_upgrade *u = &kv->upgrade;
    if (!reserve_doubts(kv, br_reader_left(r) / 9 + 1))
        return BRUIT_ENOMEM;
    for (uint64_t last = 0; br_reader_left(r) > 0; u->doubt_count++) {
        br_kv_read_name(r, &u->doubts[u->doubt_count]);
        if (r->failed || u->doubts[u->doubt_count].actor <= last) {
            free_doubts(kv);
            return BRUIT_EFORMAT;
        }
        last = u->doubts[u->doubt_count].actor;
    }
    return 0;
}

static int load_old_record(struct br_kv *kv, struct bruit_bytes value)
{
    struct br_kv_actor_record record;
    struct br_reader r;
    br_reader_init(&r, value);
    br_kv_read_actor_record(&r, &record);
    for (struct br_kv_dot seen; !r.failed && br_reader_left(&r) > 0;)
        br_kv_read_name(&r, &seen);
    if (r.failed)
        return BRUIT_EFORMAT;
    br_buf_drop(kv->alloc, kv->upgrade.old_record);
    kv->upgrade.old_record = br_buf_new(kv->alloc, value);
    return kv->upgrade.old_record == NULL ? BRUIT_ENOMEM : 0;
}

int br_kv_upgrade_load(struct br_kv *kv, uint8_t name, struct bruit_bytes value)
{
    struct br_reader r;
    br_reader_init(&r, value);
    if (name == 'a')
        return load_old_record(kv, value);
    if (br_read_u8(&r) != BR_KV_VERSION || (name == 'f' && br_reader_left(&r) != 0))
        return BRUIT_EFORMAT;
    kv->upgrade.has_forgotten |= name == 'f';
    return name == 'f' ? 0 : load_doubts(kv, &r);
}

int br_kv_upgrade_reserve(struct br_kv *kv)
{
    struct br_kv_upgrade *u = &kv->upgrade;
    if (u->old_record == NULL)
        return 0;
    struct br_kv_dot *doubts =
        br_array_reserve(kv->alloc, u->doubts, &u->doubt_capacity, kv->store.context.actor_count + 1, sizeof *doubts);
    if (doubts == NULL)
        return BRUIT_ENOMEM;
    u->doubts = doubts;
    return 0;
}

void br_kv_upgrade_save(struct br_kv *kv)
{
    const struct br_kv_upgrade *u = &kv->upgrade;
    struct br_writer w = br_kv_scratch_writer(kv, 1 + 18 * (size_t)u->doubt_count);
    br_write_u8(&w, BR_KV_VERSION);
    if (u->has_forgotten && !w.failed)
        br_kv_disk_save_note(&kv->disk, 'f', br_writer_bytes(&w));
    for (uint32_t i = 0; i < u->doubt_count; i++)
        br_kv_write_name(&w, u->doubts[i]);
    if (w.failed)
        return; /* no memory: the old release's record "a" stays on disk, so the next start converts it again */
    br_kv_disk_save_note(&kv->disk, 'o', u->doubt_count > 0 ? br_writer_bytes(&w) : br_bytes(NULL, 0));
    br_kv_disk_save_note(&kv->disk, 'a', br_bytes(NULL, 0));
}

/* A difference in either direction counts, because the clock may have been wrong at the last comparison, or be
 * wrong now. */
static bool is_beyond_horizon(const struct br_kv *kv, uint64_t synced_ms)
{
    uint64_t wall = br_kv_wall_ms(kv), apart = wall > synced_ms ? wall - synced_ms : synced_ms - wall;
    return synced_ms != 0 && wall != 0 && apart > kv->options.horizon / BRUIT_MILLISECOND;
}

/* `r` has the earlier actors of the store. A store that was always alone has no value that others could delete. */
static void doubt_actors(struct br_kv *kv, struct br_kv_dot own, struct br_reader *r)
{
    const struct br_kv_context *c = &kv->store.context;
    struct br_kv_upgrade *u = &kv->upgrade;
    bool has_shared_value = false;
    if (br_kv_upgrade_reserve(kv) != 0) /* the program has ignored a failed load */
        return;
    for (uint32_t i = 0; i < c->actor_count; i++)
        u->doubts[u->doubt_count++] = (struct br_kv_dot){c->actors[c->order[i]].id, BR_KV_COUNTER_MAX};
    for (struct br_kv_dot seen = own;; br_kv_read_name(r, &seen)) {
        struct br_kv_dot *doubt = find_doubt(kv, seen.actor);
        if (doubt != NULL)
            *doubt = seen;
        if (br_reader_left(r) == 0)
            break;
    }
    for (uint32_t i = 0; i < c->actor_count; i++)
        has_shared_value |= c->actors[c->order[i]].sibling_count > 0 && u->doubts[i].counter > 0;
    if (!has_shared_value)
        free_doubts(kv);
}

void br_kv_upgrade_start(struct br_kv *kv)
{
    struct br_kv_actor_record record;
    struct br_reader r;
    if (kv->upgrade.old_record == NULL)
        return;
    br_reader_init(&r, br_buf_bytes(kv->upgrade.old_record));
    br_kv_read_actor_record(&r, &record);
    if (!br_kv_is_stale(kv) && is_beyond_horizon(kv, record.synced_ms))
        doubt_actors(kv, (struct br_kv_dot){record.actor, record.counter}, &r);
    if (!br_kv_is_stale(kv))
        free_doubts(kv);
    br_buf_drop(kv->alloc, kv->upgrade.old_record);
    kv->upgrade.old_record = NULL;
    br_kv_upgrade_save(kv);
}

/* ------------------------------------------------------------------ peers */

uint8_t br_kv_upgrade_flags(const struct br_kv *kv)
{
    bool is_new = !br_kv_catchup_has_met_current(kv) && !kv->upgrade.has_forgotten && !br_kv_is_stale(kv);
    return (uint8_t)((br_kv_is_stale(kv) ? BR_KV_STALE : 0) | (kv->upgrade.has_forgotten ? BR_KV_FORGOT : 0) |
                     (is_new ? BR_KV_NEW : 0));
}

/* A stale store also hides from a new peer, which would pass our deleted values on to the others. Such a peer gets
 * them only after our initial sync has ended without a check. */
bool br_kv_upgrade_hides_from(const struct br_kv *kv, uint8_t flags)
{
    return br_kv_is_stale(kv) && (((flags & BR_KV_NEW) && !br_kv_catchup_is_done(kv)) ||
                                  (flags & (BR_KV_STALE | BR_KV_FORGOT)) == BR_KV_FORGOT);
}

bool br_kv_upgrade_ignores_push(const struct br_kv *kv, uint8_t flags)
{
    return (flags & BR_KV_STALE) && kv->upgrade.has_forgotten && !br_kv_is_stale(kv);
}

/* ------------------------------------------------------------------ the check */

static bool is_forgotten(const struct br_kv *kv, const struct br_kv_context *theirs, struct br_kv_dot dot)
{
    const struct br_kv_dot *doubt = find_doubt(kv, dot.actor);
    return doubt != NULL && dot.counter <= doubt->counter && !br_kv_context_knows(theirs, dot.actor) &&
           br_kv_archive_base(&kv->store.context.archive, dot.actor) == 0;
}

/* Clears the pending dots of the sibling first. They would keep it as a tombstone, which would delete the value on
 * all members. */
static bool drop_sibling(struct br_kv *kv, uint32_t sibling)
{
    uint8_t name[BR_KV_KEY_MAX]; /* the store may free its copy */
    struct bruit_bytes key = br_kv_store_name(&kv->store, br_kv_store_sibling(&kv->store, sibling)->key);
    struct br_kv_dot dot = br_kv_store_dot(&kv->store, sibling);
    memcpy(name, key.data, key.size);
    br_kv_sibling_set_pending(&kv->store, sibling, NULL);
    struct br_kv_state state = {.key = br_bytes(name, key.size), .gone = &dot, .gone_count = 1};
    return br_kv_apply_key(kv, &state, false) == 0;
}

static bool drop_forgotten(struct br_kv *kv, const struct br_kv_context *theirs)
{
    struct br_kv_store *s = &kv->store;
    for (uint32_t i = 0; i < s->siblings.used; i++)
        if (br_kv_store_sibling(s, i)->key != BR_KV_NONE && is_forgotten(kv, theirs, br_kv_store_dot(s, i)) &&
            !drop_sibling(kv, i))
            return false;
    for (uint32_t i = s->context.actor_count; i-- > 0;) {
        const struct br_kv_actor *actor = &s->context.actors[s->context.order[i]];
        if (actor->sibling_count == 0 &&
            is_forgotten(kv, theirs, (struct br_kv_dot){actor->id, br_kv_actor_last(actor)}))
            br_kv_context_unlist(&s->context, s->context.order[i]);
    }
    br_kv_disk_save_context(&kv->disk);
    return true;
}

bool br_kv_upgrade_check(struct br_kv *kv, uint8_t flags, const struct br_kv_context *theirs)
{
    if (!br_kv_is_stale(kv) || (flags & (BR_KV_STALE | BR_KV_FORGOT)) != BR_KV_FORGOT)
        return true;
    if (!drop_forgotten(kv, theirs))
        return false;
    BR_TRACE(kv->tracer, kv_reset, .name = bruit_member_name(bruit_host_engine(kv->host), kv->sync.node));
    kv->resets++;
    kv->upgrade.has_forgotten = true;
    free_doubts(kv);
    br_kv_upgrade_save(kv);
    return true;
}

void br_kv_upgrade_on_compared(struct br_kv *kv, uint8_t flags)
{
    bool is_checked = br_kv_is_stale(kv) && !(flags & (BR_KV_STALE | BR_KV_NEW | BR_KV_FORGOT));
    bool learns =
        !kv->upgrade.has_forgotten && !br_kv_is_stale(kv) && (flags & (BR_KV_STALE | BR_KV_FORGOT)) == BR_KV_FORGOT;
    if (is_checked)
        free_doubts(kv);
    kv->upgrade.has_forgotten |= learns;
    if (is_checked || learns)
        br_kv_upgrade_save(kv);
}
