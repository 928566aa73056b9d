/*
 * The horizon: how long a store may be away and still be merged, and what can be forgotten because of it.
 *
 * An actor is *retired* when there are many actors, and it has had neither new writes nor values in the store for a
 * horizon. After another horizon it is forgotten (module/kv/store/context.h). A store that has forgotten an actor
 * would take an old value of it for a new one. So a store that has forgotten any, or has learnt from one that did,
 * says so. A store that was not equal with any other for a horizon is *stale*. It does not answer stores that have
 * forgotten actors. When it compares itself with one of them, it drops the values of actors that the other does not
 * know, because these were dropped and forgotten there. It keeps only its own writes that nobody is known to have
 * seen, and those that it has confirmed while it was stale, because nobody can have dropped and forgotten those.
 *
 * Each store measures its own absence: with its monotonic clock while it runs, and with the wall clock over a
 * restart. Clocks of different members are never compared. If a store meets only stale or new stores in several
 * comparisons, for example after a whole cluster was down, it is merged normally, because no store knows better. Until
 * then it exchanges nothing with a new one: what was deleted and forgotten would come back through that. Only peers
 * that were drawn at random count for this. Members that have just joined are no fair sample: they are the stale and
 * new ones.
 *
 * A known gap: two groups each work alone for longer than two horizons, while more actors come and go than there is
 * space for. Neither is stale, and each may have forgotten actors whose values the other still has.
 */
#include "base/check.h"
#include "base/siphash.h"
#include "module/kv/core.h"

/* After so many stale or new peers in a row, we assume that there are no others. */
#define MEETINGS 6
#define STALE_SKIPS_MAX 3
/* A stale store searches at least so long. Meanwhile a few current members reset a crowd of stale ones. */
#define SEARCH_TIME (60 * BRUIT_SECOND)
/* Many members ask one that has just returned. One comparison answers all of them. */
#define CURRENT_DELAY (100 * BRUIT_MILLISECOND)

/* A stale store confirms the writes of so many actors at most. Each one makes the record "a" longer. */
#define HELD_ACTORS_MAX 256

/* Actors are retired above this fraction of actors_max, or above actors_kept. */
#define RETIRE_FRACTION 4

/* The saved time of the last comparison is late by at most this fraction of the horizon. */
#define PRECISION 16

/* Twice the time that BR_KV_CONFIRMATIONS comparisons take by default. */
#define CONFIRMATION_WAIT (60 * BRUIT_SECOND)

/* The last write of an actor that others may have seen, and so may have deleted. */
static uint64_t last_seen(const struct br_kv *kv, uint64_t actor)
{
    for (uint32_t i = 0; i < kv->actors.former_count; i++)
        if (kv->actors.former[i].actor == actor)
            return kv->actors.former[i].counter;
    return actor == kv->store.actor ? kv->actors.synced_counter : BR_KV_COUNTER_MAX;
}

/* Do we hold a value that others may have deleted? A store that was always alone holds none. */
static bool has_shared_values(const struct br_kv *kv)
{
    const struct br_kv_context *c = &kv->store.context;
    uint32_t i = 0;
    while (i < c->slot_count &&
           (!c->actors[i].is_used || c->actors[i].sibling_count == 0 || last_seen(kv, c->actors[i].id) == 0))
        i++;
    return i < c->slot_count;
}

/* Was our last comparison before this start more than a horizon ago? */
static bool is_disk_old(const struct br_kv *kv)
{
    uint64_t wall = br_kv_clock_wall(&kv->clock, br_kv_now(kv)) / BRUIT_MILLISECOND,
             synced = kv->actors.synced_ms;
    uint64_t apart = wall > synced ? wall - synced : synced - wall; /* the clock was wrong then, or is now */
    return synced != 0 && wall != 0 && apart > kv->options.horizon / BRUIT_MILLISECOND;
}

static bool was_away(const struct br_kv *kv)
{
    if (kv->sync.equal_at != 0)
        return br_time_since(kv->sync.equal_at, br_kv_now(kv)) > kv->options.horizon;
    return is_disk_old(kv) && has_shared_values(kv);
}

/* A disk without the record "f" may be that of a new store. Like an empty one, it cannot tell what was forgotten. */
static bool is_new_store(const struct br_kv *kv)
{
    return kv->actors.new_meetings < MEETINGS &&
           (!kv->is_loaded || (!kv->actors.has_forgotten && !was_away(kv)));
}

bool br_kv_is_stale(const struct br_kv *kv)
{
    return kv->actors.stale_meetings < MEETINGS && was_away(kv);
}

uint8_t br_kv_horizon_flags(const struct br_kv *kv)
{
    return (uint8_t)((br_kv_is_stale(kv) ? BR_KV_STALE : 0) | (kv->actors.has_forgotten ? BR_KV_FORGOT : 0) |
                     (is_new_store(kv) ? BR_KV_NEW : 0));
}

void br_kv_horizon_mark_forgotten(struct br_kv *kv)
{
    if (kv->actors.has_forgotten)
        return;
    kv->actors.has_forgotten = true;
    br_kv_disk_save_forgotten(kv);
}

/* ------------------------------------------------------------------ our actor ID */

/* Mixes in all that differs between starts, because a program may start each engine with the same seed. */
uint64_t br_kv_actor_draw(struct br_kv *kv)
{
    uint64_t parts[4] = {bruit_host_random(kv->host), br_kv_now(kv), kv->options.entropy, kv->clock.wall};
    uint8_t key[16] = {0}, bytes[32];
    struct bruit_bytes name = bruit_host_config(kv->host)->name;
    for (size_t i = 0; i < 4; i++)
        br_store_u64(bytes + 8 * i, parts[i]);
    br_store_u64(key, bruit_host_random(kv->host));
    br_store_u64(key + 8, br_siphash24(key, name));
    uint64_t actor = br_siphash24(key, br_bytes(bytes, sizeof bytes));
    return actor == 0 ? 1 : actor;
}

/* Returns false while a write is not durable: under a former actor it would count as exposed. */
static bool renew_actor(struct br_kv *kv)
{
    if (kv->disk.state == BR_KV_DISK_WORKING && kv->disk.durable < kv->store.counter)
        return false;
    br_kv_actor_end(kv);
    br_kv_store_set_actor(&kv->store, br_kv_actor_draw(kv), 0);
    kv->disk.has_actor = false;
    kv->actors.confirmations_due = 0;
    kv->disk.durable = 0;
    return true;
}

void br_kv_actor_renew_if_impersonated(struct br_kv *kv)
{
    uint64_t actor = kv->store.actor;
    if (!kv->store.is_impersonated || !renew_actor(kv))
        return;
    BR_TRACE(kv->tracer, kv_impersonated, .actor = actor);
    br_host_drop(kv->host, BRUIT_DROP_KV_IMPERSONATED);
}

/* Without this wait, a member that crashes all the time would use up actors_max for everybody. */
bool br_kv_actor_awaits_confirmation(const struct br_kv *kv)
{
    const struct br_kv_context *c = &kv->store.context;
    return kv->actors.confirmations_due > 0 && c->actor_count >= c->actors_max / 2 &&
           br_time_since(kv->actors.started_at, br_kv_now(kv)) < CONFIRMATION_WAIT;
}

/* A loaded disk may be a restored backup, whose next dots belong to writes that others know. */
bool br_kv_actor_prepare_write(struct br_kv *kv)
{
    br_kv_actor_renew_if_impersonated(kv);
    if (kv->actors.confirmations_due == 0)
        return !kv->store.is_impersonated;
    return !br_kv_actor_awaits_confirmation(kv) && renew_actor(kv);
}

void br_kv_actors_fini(struct br_kv *kv)
{
    br_alloc_free(kv->alloc, kv->actors.former, kv->actors.former_capacity * sizeof *kv->actors.former);
}

int br_kv_actor_add_former(struct br_kv *kv, struct br_kv_dot seen)
{
    BR_ASSERT(seen.actor != 0);
    if (kv->actors.former_count == kv->actors.former_capacity) {
        uint32_t capacity = kv->actors.former_capacity == 0 ? 4 : 2 * kv->actors.former_capacity;
        void *more = br_alloc_resize(kv->alloc, kv->actors.former, kv->actors.former_capacity * sizeof seen,
                                     capacity * sizeof seen);
        if (more == NULL)
            return BRUIT_ENOMEM;
        kv->actors.former = more;
        kv->actors.former_capacity = capacity;
    }
    kv->actors.former[kv->actors.former_count++] = seen;
    return 0;
}

static bool has_unseen_writes(const struct br_kv *kv, struct br_kv_dot seen)
{
    const struct br_kv_context *c = &kv->store.context;
    uint32_t actor = br_kv_context_find(c, seen.actor);
    return actor != BR_KV_ACTOR_NONE && c->actors[actor].sibling_count > 0 &&
           br_kv_context_last(c, seen.actor) > seen.counter;
}

void br_kv_actor_end(struct br_kv *kv)
{
    struct br_kv_dot seen = {.actor = kv->store.actor, .counter = kv->actors.synced_counter};
    if (has_unseen_writes(kv, seen))
        (void)br_kv_actor_add_former(kv, seen); /* without memory its writes are taken for seen */
    kv->actors.synced_counter = kv->sync.ours_counter = 0;
}

/* Notes which writes of our former actors the peer has seen. Returns whether the list changed. */
static bool update_former(struct br_kv *kv, const struct br_kv_context *theirs)
{
    uint32_t kept = 0;
    bool has_changed = false;
    for (uint32_t i = 0; i < kv->actors.former_count; i++) {
        struct br_kv_dot name = kv->actors.former[i];
        uint64_t seen = 0;
        if (theirs != NULL)
            seen = br_kv_context_base(theirs, name.actor);
        else if (i < kv->sync.ours_former)
            seen = br_kv_context_last(&kv->store.context, name.actor);
        has_changed = has_changed || seen > name.counter;
        name.counter = seen > name.counter ? seen : name.counter;
        if (has_unseen_writes(kv, name))
            kv->actors.former[kept++] = name;
    }
    has_changed = has_changed || kept < kv->actors.former_count;
    kv->actors.former_count = kept;
    return has_changed;
}

bool br_kv_horizon_hold(struct br_kv *kv, struct br_kv_dot dot)
{
    if (!br_kv_is_stale(kv))
        return true;
    uint64_t last = last_seen(kv, dot.actor);
    if (last < dot.counter)
        return true;
    if (last != BR_KV_COUNTER_MAX || kv->actors.former_count >= HELD_ACTORS_MAX ||
        br_kv_actor_add_former(kv, (struct br_kv_dot){dot.actor, dot.counter - 1}) != 0)
        return false;
    if (kv->disk.state == BR_KV_DISK_WORKING)
        br_kv_disk_save_actor(kv);
    return true;
}

bool br_kv_horizon_reset(struct br_kv *kv, const struct br_kv_context *theirs)
{
    BR_ASSERT(kv->sync.is_reset);
    struct br_kv_context *c = &kv->store.context;
    uint32_t own = br_kv_context_find(c, kv->store.actor);
    if (own != BR_KV_ACTOR_NONE && c->actors[own].sibling_count > 0 && kv->actors.synced_counter > 0 &&
        br_kv_context_base(theirs, kv->store.actor) == 0 && !renew_actor(kv))
        return false;
    for (uint32_t i = 0; i < c->slot_count; i++) {
        const struct br_kv_actor *actor = &c->actors[i];
        if (!actor->is_used || br_kv_context_base(theirs, actor->id) != 0)
            continue;
        /* Of another member's actor we may know only the early writes. With these, its later ones would look new. */
        uint64_t last = last_seen(kv, actor->id);
        if ((actor->sibling_count > 0 || last == BR_KV_COUNTER_MAX) &&
            !br_kv_context_unlearn(c, i, last, theirs))
            return false;
    }
    br_kv_disk_save_context(kv); /* before the records of the keys that lose something by it */
    return true;
}

/*
 * One of two stale stores may be current, with a clock that was set. It would show the other's deleted values until its
 * reset. They must merge in the end, though: after a whole cluster was down, a reset could drop what only they hold.
 */
bool br_kv_horizon_skip_peer(struct br_kv *kv, uint8_t flags)
{
    uint8_t ours = br_kv_horizon_flags(kv);
    bool skips = (ours & flags & BR_KV_STALE) && ((ours | flags) & BR_KV_FORGOT) &&
                 kv->actors.stale_skips < STALE_SKIPS_MAX;
    kv->actors.stale_skips += skips;
    return skips;
}

void br_kv_horizon_on_question(struct br_kv *kv, bruit_node from, uint8_t flags)
{
    if ((flags & (BR_KV_STALE | BR_KV_NEW)) || !br_kv_is_stale(kv))
        return;
    kv->actors.stale_meetings = kv->actors.stale_skips = 0;
    kv->actors.current_peer = from;
    br_kv_sync_soon(kv, 0, CURRENT_DELAY);
}

void br_kv_horizon_met_stale(struct br_kv *kv)
{
    struct br_kv_actors *actors = &kv->actors;
    if (!was_away(kv))
        return;
    if (actors->stale_meetings == 0)
        actors->first_met_at = br_kv_now(kv);
    bool has_searched = br_time_since(actors->first_met_at, br_kv_now(kv)) >= SEARCH_TIME;
    if (has_searched || actors->stale_meetings + 1 < MEETINGS)
        actors->stale_meetings++;
}

/* ------------------------------------------------------------------ forgetting */

/*
 * Removes actors that are about to be forgotten from the pasts of all siblings. Afterwards their dots would look like
 * writes still to come, and a tombstone would wait for them for ever.
 */
static void forget_replaced(struct br_kv *kv, bruit_time horizon)
{
    struct br_kv_store *s = &kv->store;
    for (uint32_t i = 0; i < s->siblings.used; i++) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(s, i);
        struct br_kv_past past[BR_KV_PAST_MAX];
        uint32_t count = 0;
        if (sibling->key == BR_KV_NONE || !sibling->has_pending)
            continue;
        const struct br_kv_pending *pending = br_kv_sibling_pending(sibling);
        for (uint32_t j = 0; j < pending->count; j++)
            if (!br_kv_context_is_forgettable(&s->context, pending->past[j].dot.actor, horizon))
                past[count++] = pending->past[j];
        if (count == pending->count)
            continue;
        br_kv_store_set_past(s, i, past, count);
        if (kv->disk.state ==
            BR_KV_DISK_WORKING) /* without memory the record keeps it, which costs a tombstone at most */
            (void)br_kv_disk_mark_dirty(kv, br_kv_store_name(s, sibling->key), (struct br_kv_dot){0});
    }
}

static void collect_actors(struct br_kv *kv, bruit_time now)
{
    struct br_kv_context *c = &kv->store.context;
    bruit_time horizon = kv->options.horizon, before = now > horizon ? now - horizon : 0;
    uint32_t old = 0;
    for (uint32_t i = 0; i < c->slot_count; i++)
        if (c->actors[i].sibling_count > 0)
            c->actors[i].changed = now;
    if (c->actor_count <= c->actors_max / RETIRE_FRACTION && c->actor_count <= kv->options.actors_kept)
        return; /* remembering is always safe */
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
    (void)br_kv_context_forget(c, before); /* returns `old` */
    br_kv_horizon_mark_forgotten(kv);
}

/* Our last write up to which the peer has seen all. Pushed writes do not count: they may get lost. */
static uint64_t seen_by(const struct br_kv *kv, const struct br_kv_context *theirs)
{
    return theirs == NULL ? kv->sync.ours_counter : br_kv_context_base(theirs, kv->store.actor);
}

void br_kv_horizon_synced(struct br_kv *kv, const struct br_kv_context *theirs)
{
    BR_ASSERT(kv->sync.state != BR_KV_SYNC_IDLE);
    bruit_time now = br_kv_now(kv), step = kv->options.horizon / PRECISION;
    uint64_t seen = seen_by(kv, theirs);
    bool is_more = update_former(kv, theirs) || seen > kv->actors.synced_counter;
    bool is_time = kv->actors.collected_at == 0 || br_time_since(kv->actors.collected_at, now) >= step;
    kv->sync.equal_at = now;
    kv->actors.stale_meetings = kv->actors.stale_skips = 0;
    if (!(kv->sync.peer_flags & (BR_KV_NEW | BR_KV_STALE)))
        kv->actors.new_meetings = MEETINGS;
    else if (kv->sync.cause == BR_KV_SYNC_DRAWN && kv->actors.new_meetings < MEETINGS)
        kv->actors.new_meetings++;
    br_kv_context_compared(&kv->store.context);
    if (kv->actors.confirmations_due > 0 && seen >= kv->actors.synced_counter) /* else the peer is outdated */
        kv->actors.confirmations_due--;
    if (seen > kv->actors.synced_counter)
        kv->actors.synced_counter = seen;
    if (is_time) {
        kv->actors.collected_at = now;
        collect_actors(kv, now);
    }
    if (kv->disk.state == BR_KV_DISK_WORKING &&
        (is_time || is_more)) /* a restart must know what others have seen */
        br_kv_disk_save_actor(kv);
}
