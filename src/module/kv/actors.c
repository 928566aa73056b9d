/*
 * Actors (docs/internals/decisions/0034-archive.md).
 *
 * Each process draws a new actor at its first write. So no disk, whether it is a backup, a copy or the original,
 * can give a dot twice.
 *
 * A running machine that is copied or rolled back keeps its actor in memory. But it resumes later than its memory
 * says, so its time *jumps*: the engine was stalled, or the wall clock moves against the engine's. The next write
 * then draws a new actor too. A machine whose clocks are rolled back with it sees nothing; actor_forks.c repairs
 * what it can of that.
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
#define ACTORS_MANY 4096

/* The smallest jump that counts. A busy machine is late by less, and NTP corrects less than this in a minute. */
#define JUMP_MIN (2 * BRUIT_SECOND)
/*
 * Each new actor stays in the context while it has a value, so a process that is often paused would fill the
 * context. The smallest jump that counts therefore doubles after this many new actors. Pauses of a minute then
 * cost a process 40 actors however often they come, and a rollback by more is still noticed.
 */
#define JUMPS_PER_DOUBLING 8

/* ------------------------------------------------------------------ jumps of the time */

/* The engine's time or the wall clock has moved by `size` more than expected. */
static void note_time_jump(struct br_kv *kv, bruit_time size)
{
    uint32_t doublings = kv->actors.jumps / JUMPS_PER_DOUBLING;
    BR_ASSERT(doublings < 64); /* no size passes the test below from 34 on */
    if (size >> doublings <= JUMP_MIN || !kv->actors.is_drawn || kv->actors.is_outdated)
        return;
    kv->actors.is_outdated = true;
    kv->actors.jumps++;
}

void br_kv_actor_on_wall_time(struct br_kv *kv, uint64_t unix_ns, bruit_time now)
{
    uint64_t expected = br_kv_clock_wall(&kv->clock, now);
    if (expected != 0)
        note_time_jump(kv, unix_ns > expected ? unix_ns - expected : expected - unix_ns);
    br_kv_clock_set(&kv->clock, unix_ns, now);
}

/* Reads the clock only once for each time of the engine. A second reading could show a jump, and change the actor
 * between br_kv_reserved_next_seal() and the write that relies on that seal. */
static void read_wall_clock(struct br_kv *kv)
{
    struct br_kv_actors *actors = &kv->actors;
    bruit_time now = br_kv_now(kv);
    if (actors->wall_clock == NULL || kv->clock.told_at == now)
        return;
    uint64_t unix_ns = actors->wall_clock(actors->wall_context);
    br_kv_actor_on_wall_time(kv, unix_ns != 0 ? unix_ns : br_kv_clock_wall(&kv->clock, now), now);
}

/* We read the wall clock at once, because records on the disk are dated by it. After a jump of the engine's time,
 * our estimate of it would be wrong until the host sets it again. */
void br_kv_actor_on_stall(struct br_kv *kv, bruit_time gap)
{
    note_time_jump(kv, gap);
    read_wall_clock(kv);
}

uint64_t br_kv_actor_stamp(struct br_kv *kv)
{
    read_wall_clock(kv);
    return br_kv_clock_tick(&kv->clock, br_kv_now(kv));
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

/* Returns false while writes of two actors wait for the disk. */
static bool renew_actor(struct br_kv *kv)
{
    if (!br_kv_waits_end_actor(kv))
        return false;
    /* Without entropy and a clock, each start draws the same number. Only the loaded state differs between them. */
    struct br_kv_context *c = &kv->store.context;
    uint64_t state = br_kv_context_digest(c) ^ c->archive.sum, actor = 0;
    while (actor == 0 || br_kv_context_knows(c, actor))
        actor = br_kv_actor_draw(kv) ^ state;
    br_kv_store_set_actor(&kv->store, actor);
    kv->handover.asked_counter = 0; /* it counted for the former actor */
    kv->actors.is_drawn = true;
    kv->actors.is_outdated = false;
    return true;
}

void br_kv_actor_renew_if_impersonated(struct br_kv *kv)
{
    if (!kv->store.is_impersonated)
        return;
    (void)br_kv_fork_mark(kv, kv->store.actor); /* if our context is full, a peer finds the fork */
    /* While writes of ours wait for the disk, we keep the actor: a peer's context would cover their dots.
     * br_kv_waits_settle() calls us again when they are durable. */
    if (kv->disk.state != BR_KV_DISK_WORKING || kv->waits.durable >= kv->store.counter)
        (void)renew_actor(kv); /* no write waits, so it succeeds */
}

bool br_kv_actor_prepare_write(struct br_kv *kv)
{
    read_wall_clock(kv);
    br_kv_actor_renew_if_impersonated(kv);
    if (kv->store.is_impersonated)
        return false;
    return (kv->actors.is_drawn && !kv->actors.is_outdated) || renew_actor(kv);
}

/* ------------------------------------------------------------------ archiving */

static bool is_idle_actor(const struct br_kv *kv, const struct br_kv_actor *actor)
{
    return actor->is_used && actor->sibling_count == 0 && !actor->is_archived && actor->id != kv->store.actor &&
           actor->id != kv->waits.former.actor && !br_kv_actor_is_forked(actor) && !br_kv_upgrade_doubts(kv, actor->id);
}

/* Idle actors must not take the places of those with values. A comparison sends all listed actors, so
 * beside many others even a few idle ones go. */
static bool has_many_idle_actors(const struct br_kv *kv)
{
    const struct br_kv_context *c = &kv->store.context;
    uint32_t idle = 0;
    for (uint32_t i = 0; i < c->actor_count; i++)
        idle += is_idle_actor(kv, &c->actors[c->order[i]]);
    return idle > kv->options.actors_kept || idle > c->actors_max / 4 ||
           (idle > 0 && c->actor_count + LOOK_EVERY > ACTORS_MANY) || (idle > 0 && c->actor_count > c->actors_max / 2);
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
    kv->actors.look_at = c->actor_count + (c->actors_max / 4 < LOOK_EVERY ? c->actors_max / 4 + 1 : LOOK_EVERY);
}

bool br_kv_actors_have_grown(const struct br_kv *kv)
{
    return kv->is_started && kv->store.context.actor_count > kv->actors.look_at;
}
