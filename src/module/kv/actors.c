/*
 * Actors (docs/internals/decisions/0034-archive.md).
 *
 * Each life of a store draws a new actor at its first write. So no disk, whether it is a backup, a copy or the
 * original, can give a dot twice.
 *
 * No actor is ever forgotten. One without siblings is *idle*. When many are, their dots move to the archive. It costs
 * nine bytes for each and travels only where it differs. That changes nothing about what the context covers, so any
 * member may do it at any time, even to an actor that writes again.
 */
#include "base/check.h"
#include "base/siphash.h"
#include "module/kv/core.h"

/* New actors between two looks for idle ones. A quarter of a small actors_max takes its place. */
#define LOOK_EVERY 64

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
    if (kv->disk.state == BR_KV_DISK_WORKING && kv->waits.durable < kv->store.counter)
        return false;
    /* Without entropy and a clock, only the loaded state tells this life from the last. */
    const struct br_kv_context *c = &kv->store.context;
    uint64_t state = br_kv_context_digest(c) ^ c->archive.sum, actor = 0;
    while (actor == 0 || br_kv_context_knows(c, actor))
        actor = br_kv_actor_draw(kv) ^ state;
    br_kv_store_set_actor(&kv->store, actor, 0);
    kv->waits.durable = 0;
    kv->actors.is_drawn = true;
    kv->actors.is_outdated = false;
    return true;
}

void br_kv_actor_renew_if_impersonated(struct br_kv *kv)
{
    if (!kv->store.is_impersonated)
        return;
    (void)br_kv_fork_mark(kv, kv->store.actor); /* without room, a peer finds the fork */
    (void)renew_actor(kv);                      /* the disk repeats it when our writes are durable */
}

bool br_kv_actor_prepare_write(struct br_kv *kv)
{
    br_kv_actor_renew_if_impersonated(kv);
    if (!kv->actors.is_drawn || kv->actors.is_outdated)
        (void)renew_actor(kv); /* the first always succeeds, and the next write repeats another */
    return !kv->store.is_impersonated;
}

/* ------------------------------------------------------------------ archiving */

static bool is_idle_actor(const struct br_kv *kv, const struct br_kv_actor *actor)
{
    return actor->is_used && actor->sibling_count == 0 && !actor->is_archived &&
           actor->id != kv->store.actor && !br_kv_actor_is_forked(actor) &&
           !br_kv_upgrade_doubts(kv, actor->id);
}

/* Idle actors must not take the places of those with values, here or at a member of 0.1. */
static bool has_many_idle_actors(const struct br_kv *kv)
{
    const struct br_kv_context *c = &kv->store.context;
    uint32_t idle = 0;
    for (uint32_t i = 0; i < c->actor_count; i++)
        idle += is_idle_actor(kv, &c->actors[c->order[i]]);
    return idle > kv->options.actors_kept || idle > c->actors_max / 4 ||
           (idle > 0 && c->actor_count + LOOK_EVERY > BR_KV_ACTORS_OF_0_1) ||
           (idle > 0 && c->actor_count > c->actors_max / 2);
}

static void archive_idle_actors(struct br_kv *kv)
{
    struct br_kv_context *c = &kv->store.context;
    for (uint32_t i = 0; i < c->slot_count; i++)
        if (is_idle_actor(kv, &c->actors[i]))
            (void)br_kv_context_archive(c, i); /* refused: it stays listed */
    br_kv_context_review(c);
}

/* The next record of the context omits an unlisted actor, so the record of its bucket must come first. */
static void unlist_archived_actors(struct br_kv *kv)
{
    struct br_kv_context *c = &kv->store.context;
    uint32_t before = c->actor_count;
    kv->actors.has_leftovers = false;
    for (uint32_t i = c->actor_count; i-- > 0;) { /* from the end, where the order has least to move */
        const struct br_kv_actor *actor = &c->actors[c->order[i]];
        if (!actor->is_archived || actor->sibling_count > 0)
            continue;
        if (kv->disk.state == BR_KV_DISK_WORKING && br_kv_archive_is_unsaved(&c->archive, actor->id))
            kv->actors.has_leftovers = true;
        else
            br_kv_context_unlist(c, c->order[i]);
    }
    if (c->actor_count < before)
        br_kv_disk_save_context(&kv->disk);
}

void br_kv_actors_archive(struct br_kv *kv)
{
    BR_ASSERT(kv->is_started);
    struct br_kv_context *c = &kv->store.context;
    br_kv_context_review(c);
    if (has_many_idle_actors(kv))
        archive_idle_actors(kv);
    br_kv_disk_save_archive(&kv->disk);
    unlist_archived_actors(kv);
    kv->actors.look_at =
        c->actor_count + (c->actors_max / 4 < LOOK_EVERY ? c->actors_max / 4 + 1 : LOOK_EVERY);
}

bool br_kv_actors_have_grown(const struct br_kv *kv)
{
    return kv->is_started && kv->store.context.actor_count > kv->actors.look_at;
}
