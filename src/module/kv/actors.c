/*
 * The horizon: how long a store may be away and still be merged, and what can be forgotten because of it.
 *
 * An actor is *retired* when there are many actors, it has no values in the store, and it wrote nothing for a
 * horizon. After another horizon it is forgotten (module/kv/store/context.h). A store that has forgotten an actor
 * would take an old value of it for a new one. So a store that has forgotten any, or has learnt from one that did,
 * says so. A store that was not equal with any other for a horizon is *stale*. It does not answer stores that have
 * forgotten actors. When it compares itself with one of them, it drops the values of actors that the other does not
 * know, because these were dropped and forgotten there. It keeps only its own writes that nobody is known to have
 * seen, because nobody can have dropped those.
 *
 * Each store measures its own absence: with its monotonic clock while it runs, and with the wall clock over a
 * restart. Clocks of different members are never compared. If a store meets only stale or new stores in several
 * comparisons, for example after a whole cluster was down, it is merged normally, because no store knows better. Until
 * then it exchanges nothing with a new one: what was deleted and forgotten would come back through that.
 *
 * A known gap: two groups each work alone for longer than two horizons, while more actors come and go than there is
 * space for. Neither is stale, and each may have forgotten actors whose values the other still has.
 */
#include "module/kv/core.h"

#define MS BRUIT_MILLISECOND

/* So many stale peers in a row, chosen at random, are taken for all there are. */
#define MEETINGS 6

/* Nothing is retired while this fraction of actors_max is not reached. */
#define ROOMY 4

/* How much of a horizon the record of the last comparison may be late: we seem to be away that much longer. */
#define PRECISION 16

/* Up to which write of an actor others may have seen and dropped it: of our own only those that were seen. */
static uint64_t last_seen(const struct br_kv *kv, uint64_t actor)
{
    for (uint32_t i = 0; i < kv->disk.name_count; i++)
        if (kv->disk.names[i].actor == actor)
            return kv->disk.names[i].counter;
    return actor == kv->store.actor ? kv->disk.synced_counter : BR_KV_COUNTER_MAX;
}

/* Is there a value that others may have deleted? Who was always alone has none, however long that was. */
static bool has_anything_seen(const struct br_kv *kv)
{
    const struct br_kv_context *c = &kv->store.context;
    uint32_t i = 0;
    while (i < c->slot_count &&
           (!c->actors[i].is_used || c->actors[i].sibling_count == 0 || last_seen(kv, c->actors[i].id) == 0))
        i++;
    return i < c->slot_count;
}

static bool was_away(const struct br_kv *kv)
{
    bruit_time now = br_kv_now(kv);
    if (kv->sync.equal_at != 0)
        return br_time_since(kv->sync.equal_at, now) > kv->options.horizon;
    uint64_t wall = br_kv_clock_wall(&kv->clock, now) / MS, synced = kv->disk.synced_ms;
    uint64_t apart = wall > synced ? wall - synced : synced - wall; /* the clock was wrong then, or is now */
    return synced != 0 && wall != 0 && apart > kv->options.horizon / MS && has_anything_seen(kv);
}

bool br_kv_is_stale(const struct br_kv *kv)
{
    return kv->stale_meetings < MEETINGS && was_away(kv);
}

uint8_t br_kv_age_flags(const struct br_kv *kv)
{
    bool is_new = !kv->is_loaded && kv->new_meetings < MEETINGS;
    return (uint8_t)((br_kv_is_stale(kv) ? BR_KV_STALE : 0) | (kv->has_forgotten ? BR_KV_FORGOT : 0) |
                     (is_new ? BR_KV_NEW : 0));
}

void br_kv_forgot(struct br_kv *kv)
{
    if (kv->has_forgotten)
        return;
    kv->has_forgotten = true;
    br_kv_disk_forgot(kv);
}

/* ------------------------------------------------------------------ names that we had */

int br_kv_add_name(struct br_kv *kv, struct br_kv_dot seen)
{
    struct br_kv_disk *disk = &kv->disk;
    if (disk->name_count == disk->name_capacity) {
        uint32_t capacity = disk->name_capacity == 0 ? 4 : 2 * disk->name_capacity;
        void *more = br_alloc_resize(kv->alloc, disk->names, disk->name_capacity * sizeof seen,
                                     capacity * sizeof seen);
        if (more == NULL)
            return BRUIT_ENOMEM;
        disk->names = more;
        disk->name_capacity = capacity;
    }
    disk->names[disk->name_count++] = seen;
    return 0;
}

/* Is there something of that name that nobody has seen? */
static bool is_name_needed(const struct br_kv *kv, struct br_kv_dot seen)
{
    const struct br_kv_context *c = &kv->store.context;
    uint32_t actor = br_kv_context_find(c, seen.actor);
    return actor != BR_KV_ACTOR_NONE && c->actors[actor].sibling_count > 0 &&
           br_kv_context_last(c, seen.actor) > seen.counter;
}

void br_kv_end_name(struct br_kv *kv)
{
    struct br_kv_dot seen = {.actor = kv->store.actor, .counter = kv->disk.synced_counter};
    if (is_name_needed(kv, seen))
        (void)br_kv_add_name(kv, seen); /* without memory its writes are taken for seen */
    kv->disk.synced_counter = kv->sync.ours_counter = 0;
}

/* What somebody has seen of them; those of which that is all are not needed any more. */
static bool see_names(struct br_kv *kv, const struct br_kv_context *theirs)
{
    struct br_kv_disk *disk = &kv->disk;
    uint32_t kept = 0;
    bool has_changed = false;
    for (uint32_t i = 0; i < disk->name_count; i++) {
        struct br_kv_dot name = disk->names[i];
        uint64_t seen = 0;
        if (theirs != NULL)
            seen = br_kv_context_base(theirs, name.actor);
        else if (i < kv->sync.ours_names)
            seen = br_kv_context_last(&kv->store.context, name.actor);
        has_changed = has_changed || seen > name.counter;
        name.counter = seen > name.counter ? seen : name.counter;
        if (is_name_needed(kv, name))
            disk->names[kept++] = name;
    }
    has_changed = has_changed || kept < disk->name_count;
    disk->name_count = kept;
    return has_changed;
}

bool br_kv_unlearn(struct br_kv *kv, const struct br_kv_context *theirs)
{
    struct br_kv_context *c = &kv->store.context;
    uint32_t own = br_kv_context_find(c, kv->store.actor);
    if (own != BR_KV_ACTOR_NONE && c->actors[own].sibling_count > 0 && kv->disk.synced_counter > 0 &&
        br_kv_context_base(theirs, kv->store.actor) == 0 && !br_kv_be_another(kv))
        return false;
    for (uint32_t i = 0; i < c->slot_count; i++) {
        const struct br_kv_actor *actor = &c->actors[i];
        if (actor->is_used && actor->sibling_count > 0 && br_kv_context_base(theirs, actor->id) == 0)
            br_kv_context_unlearn(c, i, last_seen(kv, actor->id));
    }
    br_kv_disk_context(kv); /* before the records of the keys that lose something by it */
    return true;
}

void br_kv_met_stale(struct br_kv *kv)
{
    if (was_away(kv))
        kv->stale_meetings++;
}

/* ------------------------------------------------------------------ forgetting */

/*
 * What a value replaced of actors that are about to be forgotten is gone everywhere. Afterwards it would look like
 * something that is still to come, and whoever deletes the value would wait for it.
 */
static void forget_replaced(struct br_kv *kv, bruit_time horizon)
{
    struct br_kv_store *s = &kv->store;
    for (uint32_t i = 0; i < s->siblings.used; i++) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(s, i);
        struct br_kv_past past[BR_KV_PAST_MAX];
        uint32_t count = 0;
        if (sibling->key == BR_KV_NONE || sibling->pending == NULL)
            continue;
        for (uint32_t j = 0; j < sibling->pending->count; j++)
            if (!br_kv_context_is_forgettable(&s->context, sibling->pending->past[j].dot.actor, horizon))
                past[count++] = sibling->pending->past[j];
        if (count == sibling->pending->count)
            continue;
        br_kv_store_set_past(s, i, past, count);
        if (kv->disk.is_on) /* without memory the record keeps it, which costs a tombstone at most */
            (void)br_kv_disk_owe(kv, br_kv_store_name(s, sibling->key), (struct br_kv_dot){0});
    }
}

static void retire(struct br_kv *kv, bruit_time now)
{
    struct br_kv_context *c = &kv->store.context;
    bruit_time horizon = kv->options.horizon, before = now > horizon ? now - horizon : 0;
    uint32_t old = 0;
    if (c->actor_count <= c->actors_max / ROOMY)
        return; /* what is remembered can harm nobody */
    for (uint32_t i = 0; i < c->slot_count; i++) {
        const struct br_kv_actor *actor = &c->actors[i];
        if (actor->is_used && !actor->is_retired && actor->sibling_count == 0 &&
            br_time_since(actor->changed, now) > horizon)
            (void)br_kv_context_retire(c, actor->id, now);
        old += br_kv_context_is_forgettable(c, actor->id, before);
    }
    if (old == 0)
        return;
    forget_replaced(kv, before);
    (void)br_kv_context_forget(c, before); /* as many as there were */
    br_kv_forgot(kv);
}

/* How many of our own writes somebody has seen, from the first on: what we push may still get lost. */
static uint64_t seen_by(const struct br_kv *kv, const struct br_kv_context *theirs)
{
    return theirs == NULL ? kv->sync.ours_counter : br_kv_context_base(theirs, kv->store.actor);
}

void br_kv_met(struct br_kv *kv, const struct br_kv_context *theirs)
{
    bruit_time now = br_kv_now(kv), step = kv->options.horizon / PRECISION;
    uint64_t seen = seen_by(kv, theirs);
    bool is_more = see_names(kv, theirs) || seen > kv->disk.synced_counter;
    bool is_time = kv->aged_at == 0 || br_time_since(kv->aged_at, now) >= step;
    kv->sync.equal_at = now;
    kv->stale_meetings = 0;
    if (kv->new_meetings < MEETINGS)
        kv->new_meetings = kv->sync.with_new || kv->sync.with_stale ? kv->new_meetings + 1 : MEETINGS;
    br_kv_context_compared(&kv->store.context);
    if (kv->disk.doubts > 0 && seen >= kv->disk.synced_counter) /* else they know less than others did */
        kv->disk.doubts--;
    if (seen > kv->disk.synced_counter)
        kv->disk.synced_counter = seen;
    if (is_time) {
        kv->aged_at = now;
        retire(kv, now);
    }
    if (kv->disk.is_on &&
        (is_time || is_more)) /* what was seen, after a crash as well, may have been deleted */
        br_kv_disk_actor(kv);
}
