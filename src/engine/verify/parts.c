/*
 * The whole-structure checks of the parts that have too little state for a file of their own: each cache and counter
 * equals what it stands for, and whatever is awaited is under way. They hold between any two calls of the engine.
 */
#include "base/check.h"
#include "engine/engine.h"
#include "engine/tls/state.h"

#include <string.h>

/* A stream without a seed draws only zeros, and all members would act in step. */
static void verify_random_streams(const struct bruit_engine *e)
{
    const struct br_rng *const all[] = {&e->rng,       &e->sync.rng,  &e->partial.rng, &e->courier.rng,
                                        &e->seeds.rng, &e->links.rng, &e->gossip.rng,  &e->gossip.queue.rng};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        BR_ASSERT((all[i]->state[0] | all[i]->state[1]) != 0);
    for (size_t i = 0; i < e->host_count; i++)
        BR_ASSERT((e->hosts[i].rng.state[0] | e->hosts[i].rng.state[1]) != 0);
}

static void verify_successors(const struct br_successors *cached)
{
    struct br_successors fresh = {.core = cached->core, .checksum = ~cached->checksum};
    if (!br_successors_are_current(cached))
        return;
    BR_ASSERT(memcmp(br_successors_find(&fresh), cached->nearest, sizeof fresh.nearest) == 0);
    if (cached->capabilities != 0)
        BR_ASSERT(memcmp(br_successors_find_peers(&fresh, cached->capabilities), cached->peers, sizeof fresh.peers) ==
                  0);
}

static void verify_syncs(const struct bruit_engine *engine)
{
    const struct br_sync *sync = &engine->sync;
    const struct br_partial *partial = &engine->partial;
    BR_ASSERT((sync->early_owed == 0) == (sync->early_at == BRUIT_NEVER));
    BR_ASSERT(sync->early_owed <= BR_SYNC_EARLY_MAX);
    BR_ASSERT(sync->early_owed > 0 || !sync->owes_document);
    BR_ASSERT((partial->due_at == BRUIT_NEVER) == (partial->latest == BRUIT_NEVER));
    BR_ASSERT(partial->due_at != BRUIT_NEVER || !partial->owes_random);
    BR_ASSERT(partial->due_at != BRUIT_NEVER || partial->serf_served == 0);
}

static void verify_path(const struct br_path *path)
{
    BR_ASSERT(path->size <= path->size_confirmed);
    BR_ASSERT(path->size_confirmed <= path->core->config.packet_size_max);
    BR_ASSERT((path->size_confirmed == path->core->config.packet_size_max) == (path->widen_at == BRUIT_NEVER));
    BR_ASSERT(path->check != BR_PATH_IDLE || path->owed == 0);
    BR_ASSERT(path->check != BR_PATH_IDLE || path->size == path->size_confirmed);
}

static void verify_probe(const struct bruit_engine *engine)
{
    const struct br_probe *probe = &engine->probe;
    BR_ASSERT((probe->stage == BR_PROBE_IDLE) == (probe->name == 0));
    /* A ping stays unsent only if it could not be sealed. Its probe then ends without a verdict. */
    BR_ASSERT(probe->stage != BR_PROBE_TAKEN || br_wire_has_keys(&engine->wire) || engine->wire.wrapping != 0);
    BR_ASSERT(probe->stage == BR_PROBE_ASKED || !probe->stream_ping_wanted);
    BR_ASSERT(probe->stage == BR_PROBE_IDLE || probe->stage == BR_PROBE_ASKED || probe->relay_count == 0);
    BR_ASSERT(probe->relays_taken <= probe->relay_count);
    BR_ASSERT((probe->relays_failed | probe->relays_nack) >> probe->relay_count == 0);
}

/* A look or a join that nobody counts would be repeated, and one that is counted for ever would block all others. */
static void verify_looks(const struct bruit_engine *engine)
{
    const struct br_seeds *seeds = &engine->seeds;
    uint32_t looks[BR_LOOK_REASON_COUNT] = {0}, joins = 0, pending = 0;
    bool has_request_of_seeds = false;
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        const struct br_stream *stream = engine->streams.items[i];
        bool is_open = stream->stage != BR_STREAM_CLOSED;
        looks[stream->look.reason] += is_open && stream->purpose == BR_STREAM_LOOK;
        joins += is_open && stream->purpose == BR_STREAM_JOIN;
    }
    for (size_t i = 0; i < BR_JOIN_PLACES; i++) {
        const struct br_join_request *request = &engine->join.requests[i];
        pending += request->pending;
        has_request_of_seeds |= request->pending > 0 && request->number == seeds->request;
    }
    BR_ASSERT(pending == joins + looks[BR_LOOK_JOIN]);
    BR_ASSERT(has_request_of_seeds == (seeds->request != 0));
    BR_ASSERT(looks[BR_LOOK_SEED] == seeds->looks);
    BR_ASSERT(looks[BR_LOOK_ATTEMPT] == engine->search.attempt_looks);
    BR_ASSERT(looks[BR_LOOK_RIVAL] == engine->name_wait.is_looking);
    for (uint32_t i = 0; i < seeds->count && engine->leave_stage == BR_LEAVE_NOT; i++)
        BR_ASSERT(!seeds->items[i].is_looking || seeds->looks > 0);
}

static void verify_items(const struct br_items *items)
{
    BR_ASSERT(br_table_count(&items->by_slot) == items->count);
    for (uint32_t index = 0; index < items->count; index++) {
        const struct br_items_owner *owner = &items->owners[index];
        uint32_t live = 0, bytes = 0;
        for (uint32_t i = 0; i < owner->count; i++) {
            const struct br_item *item = &owner->items[i];
            BR_ASSERT(i == 0 || item[-1].version < item->version);
            live += !item->is_deleted;
            bytes += item->is_deleted ? 0 : item->data->size;
        }
        BR_ASSERT(live == owner->live);
        BR_ASSERT(bytes == owner->bytes);
    }
}

static void verify_heartbeats(const struct bruit_engine *engine)
{
    const struct br_digest *digest = &engine->digest;
    const struct br_view *view = &engine->core.view;
    BR_ASSERT(br_table_count(&engine->heartbeat.grave_by_id) == engine->heartbeat.grave_count);
    BR_ASSERT(digest->count == view->count);
    for (uint32_t i = 0; i < digest->count; i++)
        BR_ASSERT(br_view_is_listed(view, digest->order[i]));
    for (uint32_t i = 0; i < digest->news_count; i++) {
        BR_ASSERT(br_view_is_listed(view, digest->news[i].slot));
        for (uint32_t j = 0; j < i; j++)
            BR_ASSERT(digest->news[j].slot != digest->news[i].slot);
    }
    for (uint32_t i = 0; i < engine->core.items.count; i++)
        BR_ASSERT(br_view_is_listed(view, engine->core.items.owners[i].slot));
    verify_items(&engine->core.items);
}

static void verify_tls_keys(const struct br_tls *tls)
{
    BR_ASSERT((tls->newest == NULL) == (tls->in_use == NULL));
    BR_ASSERT((tls->newest == NULL) == (tls->replace_at == BRUIT_NEVER));
    BR_ASSERT(tls->newest == NULL || tls->mode != BRUIT_TLS_OFF);
    BR_ASSERT(tls->newest != NULL || (!tls->awaits_urgent && tls->spread_at == BRUIT_NEVER));
    for (const struct br_datagram_key *key = tls->keys; key < tls->keys + BR_TLS_KEYS_MAX; key++) {
        bool is_held = key == tls->newest || key == tls->in_use;
        BR_ASSERT((key->prepared == NULL) == (key->ledger == NULL));
        BR_ASSERT(key->prepared == NULL ? !is_held && key->read_until == 0 : tls->newest != NULL);
        BR_ASSERT(is_held == (key->read_until == BRUIT_NEVER));
        BR_ASSERT(key->prepared == NULL || key->generation <= tls->newest->generation);
    }
}

static void verify_tls_notes(const struct br_tls *tls)
{
    size_t size = 0;
    for (const struct br_kept_note *note = tls->notes; note != NULL && note < tls->notes + tls->note_count; note++) {
        BR_ASSERT(note == tls->notes || memcmp(note[-1].id, note->id, sizeof note->id) < 0);
        BR_ASSERT(note->arrival <= tls->arrivals);
        BR_ASSERT(note->is_given || !note->is_only_here);
        size += note->bytes->size;
    }
    BR_ASSERT(size == tls->notes_size);
}

static void verify_tls_tunnel(const struct br_tunnel *tunnel)
{
    const struct br_tls *tls = tunnel->tls;
    bool is_open = tunnel->stage == BR_TUNNEL_OPEN, is_ending = tunnel->stage == BR_TUNNEL_ENDING;
    BR_ASSERT(br_tunnel_find(tls, tunnel->number) == tunnel);
    BR_ASSERT(tunnel->has_stream == (tunnel->deadline == BRUIT_NEVER));
    BR_ASSERT(br_tls_deadline(tls) <= (tunnel->is_broken ? tls->core->now : tunnel->deadline));
    BR_ASSERT(!is_ending || !tunnel->has_stream);
    BR_ASSERT(tunnel->stage != BR_TUNNEL_DIALLING || tunnel->is_dialled);
    BR_ASSERT(tunnel->stage != BR_TUNNEL_WAITING || tls->turn_at != BRUIT_NEVER);
    BR_ASSERT(tunnel->frame_left > 0 || tunnel->frame.size == 0);
    BR_ASSERT(is_ending || !tunnel->flying.has_data || tunnel->flying.size > 0);
    BR_ASSERT(is_ending || !tunnel->out.has_data || tunnel->out.size > 0 || tunnel->is_broken);
    if (!is_open)
        return;
    BR_ASSERT(tunnel->has_stream && tunnel->held.size == 0 && tunnel->name != NULL);
    BR_ASSERT(!br_bans_cover_peer(tunnel));
    BR_ASSERT(tunnel->told_version <= tls->version && tunnel->told_arrivals <= tls->arrivals);
    BR_ASSERT(tunnel->told_version != tls->version || tunnel->told_arrivals == tls->arrivals);
    BR_ASSERT(tls->renew_at != BRUIT_NEVER || (tunnel->epoch == tls->epoch && tunnel->expires_at == BRUIT_NEVER));
}

static void verify_tls(const struct br_tls *tls)
{
    const bruit_time timers[] = {tls->replace_at, tls->spread_at, tls->renew_at,
                                 tls->save_at,    tls->wrap_at,   tls->turn_at};
    for (size_t i = 0; i < sizeof timers / sizeof timers[0]; i++)
        BR_ASSERT(br_tls_deadline(tls) <= timers[i]);
    BR_ASSERT((tls->engine->wire.wrapping != 0) == (tls->mode >= BRUIT_TLS_SEND && tls->wrap_at == BRUIT_NEVER));
    BR_ASSERT(tls->wrap_at == BRUIT_NEVER || tls->mode == BRUIT_TLS_SEND);
    BR_ASSERT(tls->wire.keyring == NULL && tls->version > 0);
    BR_ASSERT((tls->rng.state[0] | tls->rng.state[1]) != 0);
    verify_tls_keys(tls);
    verify_tls_notes(tls);
    for (uint32_t i = 0; i < tls->tunnel_count; i++)
        verify_tls_tunnel(tls->tunnels[i]);
}

void br_engine_verify_parts(const struct bruit_engine *engine)
{
    verify_random_streams(engine);
    verify_successors(&engine->gossip.successors);
    verify_syncs(engine);
    verify_path(&engine->path);
    verify_probe(engine);
    verify_looks(engine);
    BR_ASSERT((engine->courier.count == 0) == (engine->courier.bytes == 0));
    if (engine->core.config.detector == BRUIT_DETECTOR_HEARTBEAT)
        verify_heartbeats(engine);
    if (engine->tls != NULL)
        verify_tls(engine->tls);
}
