/*
 * The whole-structure check of replicated state: the counters agree with what they count, each state has what it needs
 * and nothing more, and each duty has a timer. It holds between any two calls of the engine.
 */
#include "base/check.h"
#include "module/kv/core.h"

static bool is_kv_woken_by(const struct br_kv *kv, bruit_time time)
{
    return bruit_kv_module.deadline(kv) <= time;
}

static void verify_kv_timers(const struct br_kv *kv)
{
    const bruit_time timers[] = {br_kv_sync_deadline(kv),      br_kv_serve_deadline(kv),       kv->requests.due_at,
                                 br_kv_expiry_deadline(kv),    br_kv_log_deadline(kv),         kv->gossip.expire_at,
                                 br_kv_catchup_deadline(kv),   br_kv_health_deadline(kv),      kv->feeds.due_at,
                                 br_kv_ephemeral_deadline(kv), br_kv_disk_deadline(&kv->disk), kv->notify_at};
    for (size_t i = 0; i < sizeof timers / sizeof timers[0]; i++)
        BR_ASSERT(is_kv_woken_by(kv, timers[i]));
    BR_ASSERT(kv->gossip.expiring == kv->gossip.newest || kv->gossip.expire_at != BRUIT_NEVER);
}

static void verify_kv_disk(const struct br_kv_disk *disk)
{
    bool is_working = disk->state == BR_KV_DISK_WORKING;
    BR_ASSERT(disk->mark_bytes <= disk->bytes);
    BR_ASSERT(!is_working || disk->stored < disk->token || disk->bytes == 0);
    BR_ASSERT(!is_working || disk->awaited == 0);
    BR_ASSERT(!is_working || disk->mark <= disk->token);
    BR_ASSERT(!is_working || disk->stored >= disk->token || (disk->mark > disk->stored && disk->mark_bytes > 0));
    BR_ASSERT((disk->dirty == NULL) == (disk->dirty_capacity == 0));
    BR_ASSERT(disk->state != BR_KV_DISK_NONE || disk->token == 0);
    BR_ASSERT(disk->state != BR_KV_DISK_NONE || !disk->is_marked);
    BR_ASSERT(disk->state != BR_KV_DISK_RECOVERING || disk->awaited != 0 || disk->has_dropped_op);
    BR_ASSERT(disk->state != BR_KV_DISK_FAILED || disk->needs_restart ||
              (disk->awaited == 0) == (disk->try_at != BRUIT_NEVER));
    BR_ASSERT(is_working || br_ring_count(&disk->removals) == 0);
    for (uint32_t i = 0; i < br_ring_count(&disk->removals); i++) {
        const struct br_kv_removal *removal = br_ring_at(&disk->removals, i);
        BR_ASSERT(removal->token > disk->stored || disk->has_dropped_op);
    }
}

/* A former actor is remembered only while its writes wait for the disk. Otherwise br_kv_waits_end_actor() could
 * refuse the next change of actor. */
static void verify_kv_former_actor(const struct br_kv *kv)
{
    const struct br_kv_waits *waits = &kv->waits;
    if (waits->former.actor == 0)
        return;
    BR_ASSERT(kv->disk.state == BR_KV_DISK_WORKING);
    BR_ASSERT(waits->former.actor != kv->store.actor);
    BR_ASSERT(waits->former_token > kv->disk.stored || kv->disk.has_dropped_op);
    BR_ASSERT(waits->former_token <= kv->disk.token);
}

static void verify_kv_waits(const struct br_kv *kv)
{
    const struct br_kv_waits *waits = &kv->waits;
    uint64_t token = kv->disk.stored;
    uint32_t deletes = 0, own_writes = 0;
    BR_ASSERT(kv->disk.state == BR_KV_DISK_WORKING || br_ring_count(&waits->ring) == 0);
    for (uint32_t i = 0; i < br_ring_count(&waits->ring); i++) {
        const struct br_kv_wait *wait = br_ring_at(&waits->ring, i);
        BR_ASSERT(wait->token > kv->disk.stored || kv->disk.has_dropped_op);
        BR_ASSERT(wait->token >= token);
        BR_ASSERT(wait->kind != BR_KV_WAIT_WRITE || !br_kv_is_exposed(kv, wait->dot));
        token = wait->token;
        deletes += wait->is_delete;
        own_writes += wait->kind == BR_KV_WAIT_WRITE;
    }
    BR_ASSERT(deletes == waits->deletes);
    BR_ASSERT(waits->durable <= kv->store.counter);
    BR_ASSERT(kv->disk.state != BR_KV_DISK_WORKING || kv->disk.has_dropped_op || own_writes > 0 ||
              waits->durable == kv->store.counter);
}

static void verify_kv_sync(const struct br_kv *kv)
{
    const struct br_kv_sync *sync = &kv->sync;
    bool is_idle = sync->state == BR_KV_SYNC_IDLE, has_context = !is_idle && sync->state != BR_KV_SYNC_DIGEST;
    BR_ASSERT(has_context || (sync->questions == NULL) == is_idle);
    BR_ASSERT(is_idle || sync->questions != NULL || sync->resume_at != BRUIT_NEVER);
    BR_ASSERT(is_idle || kv->is_started);
    BR_ASSERT(has_context || sync->path_capacity + sync->wanted_capacity == 0);
    BR_ASSERT(has_context || sync->push_capacity + sync->mirror_count == 0);
    BR_ASSERT(sync->state != BR_KV_SYNC_DIGEST || !(sync->is_in_archive || sync->lacks_archive));
    BR_ASSERT(sync->state != BR_KV_SYNC_DIGEST || !sync->has_brought_keys);
    BR_ASSERT(sync->state != BR_KV_SYNC_DIGEST || sync->pushed + sync->peer_flags == 0);
    BR_ASSERT(!has_context || sync->differed_at >= sync->began_at);
    BR_ASSERT(sync->next != 0 || !sync->next_is_turn);
    BR_ASSERT(sync->is_in_use || kv->writes + kv->merged == 0);
    BR_ASSERT(sync->fresh_since <= sync->equal_at);
    BR_ASSERT(sync->count == 0 || sync->equal_at != 0);
    BR_ASSERT((sync->result == BRUIT_KV_EQUAL) == (sync->count > 0 && sync->failures == 0));
    for (const struct br_kv_question *question = sync->questions; question != NULL; question = question->next) {
        BR_ASSERT(question->repeat_at != BRUIT_NEVER);
        BR_ASSERT(question->asked_at >= sync->began_at);
        BR_ASSERT(question->supplier->node != 0);
        BR_ASSERT((question->kind != BR_KV_DIGEST) == has_context);
    }
    /* Anti-entropy repairs whatever else fails, so a comparison must always be running or planned. */
    BR_ASSERT(!is_idle || sync->at != BRUIT_NEVER || kv->options.sync_interval == 0 || br_kv_next_peer(kv, 0) == 0);
}

static void verify_kv_server(const struct br_kv_server *server)
{
    for (uint32_t i = 1; i < server->parked_count; i++) {
        BR_ASSERT(server->parked[i - 1].round <= server->parked[i].round);
        for (uint32_t j = 0; j < i; j++)
            BR_ASSERT(server->parked[j].node != server->parked[i].node ||
                      server->parked[j].round < server->parked[i].round);
    }
}

static void verify_kv_health(const struct br_kv *kv)
{
    const struct br_kv_health *health = &kv->health;
    bool has_limit = health->limit != BRUIT_KV_LIMIT_NONE;
    BR_ASSERT(health->lacks_room == br_kv_lacks_room(kv));
    BR_ASSERT(has_limit || !health->has_refused_more);
    for (size_t i = 0; i < BR_KV_REFUSED_MAX; i++) {
        BR_ASSERT(has_limit || health->refused[i].actor == 0);
        for (size_t j = 0; j < i; j++)
            BR_ASSERT(health->refused[i].actor == 0 || health->refused[i].actor != health->refused[j].actor);
    }
}

/* What the options say is what the store enforces. */
static void verify_kv_limits(const struct br_kv *kv)
{
    const struct br_kv_store *s = &kv->store;
    BR_ASSERT(s->limits.keys_max == kv->options.keys_max);
    BR_ASSERT(s->context.actors_max == kv->options.actors_max);
    BR_ASSERT(s->context.runs_max == s->limits.runs_max);
}

static void verify_kv_handover(const struct br_kv *kv)
{
    const struct br_kv_flush *h = &kv->handover;
    BR_ASSERT(h->unconfirmed == 0 || h->unsettled_at != 0);
}

size_t br_kv_verify(const struct br_kv *kv)
{
    BR_ASSERT(br_kv_store_is_consistent(&kv->store));
    BR_ASSERT(kv->is_started || kv->is_loaded || kv->store.context.actor_count == 0);
    BR_ASSERT(!kv->is_loaded || kv->is_started || is_kv_woken_by(kv, 0));
    verify_kv_timers(kv);
    verify_kv_disk(&kv->disk);
    verify_kv_waits(kv);
    verify_kv_former_actor(kv);
    verify_kv_sync(kv);
    verify_kv_server(&kv->server);
    br_kv_catchup_verify(kv);
    verify_kv_health(kv);
    verify_kv_limits(kv);
    verify_kv_handover(kv);
    br_kv_ephemeral_verify(kv);
    br_kv_requests_verify(kv);
    br_kv_copies_verify(kv);
    br_kv_flood_verify(kv);
    br_kv_feeds_verify(kv);
    br_kv_log_verify(kv);
    return (size_t)kv->store.keys.used + kv->store.context.actor_count + br_ring_count(&kv->waits.ring) +
           kv->requests.count;
}
