/*
 * Chooses between datagrams and the courier for the messages of modules, and finds streams for the courier and for the
 * greetings of spread/path.
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"

/* The courier leaves the other streams of modules to the modules. */
#define COURIER_STREAMS_MAX (BRUIT_MODULE_STREAMS_MAX * 3 / 4)
/*
 * A message that stands in for a datagram may be lost like one. If the streams to its address time out, they take less
 * than one message a second, and without a limit the rest would fill the courier. Nothing special about a minute.
 */
#define DATAGRAM_WAIT_MAX (60 * BRUIT_SECOND)
/* Only a few lanes can have all streams of their address in use. If so many wait in a row, no stream is free. */
#define WAITING_LANES_MAX 32
/* When datagrams arrive again, the courier's backlog leaves at this pace, or the receivers' sockets would overflow. */
#define RESENDS_AT_ONCE 64
#define RESEND_GAP (10 * BRUIT_MILLISECOND)

size_t br_carry_room(const struct bruit_engine *engine)
{
    size_t budget = br_packet_budget(&engine->wire, engine->path.size);
    if (budget > engine->broadcast.room_whole) /* just before TLS begins to wrap datagrams */
        budget = engine->broadcast.room_whole;
    BR_ASSERT_SLOW(budget > BR_BROADCAST_OVERHEAD);
    return budget - BR_BROADCAST_OVERHEAD;
}

int br_carry_broadcast(struct bruit_engine *engine, struct bruit_bytes message, uint32_t order, uint8_t capability,
                       bruit_handle *handle)
{
    bool fits = message.size <= br_carry_room(engine);
    if (message.size > UINT16_MAX)
        return BRUIT_ETOOBIG;
    if (!fits || br_path_is_cut_off(&engine->path)) {
        *handle = br_broadcast_new_handle(&engine->broadcast);
        int status = br_courier_broadcast(&engine->courier, message, capability, NULL, *handle);
        engine->has_courier_news = true;
        if (status != BRUIT_ENOENT || !fits)
            return status;
    }
    int status = br_broadcast_add(&engine->broadcast, message, order, handle);
    if (status == 0 && br_path_has_silent(&engine->path)) {
        (void)br_courier_broadcast(&engine->courier, message, capability, &engine->path, 0); /* syncs repair */
        engine->has_courier_news = true;
    }
    return status;
}

static int queue_send(struct bruit_engine *engine, struct br_ring *sends, const struct bruit_addr *to,
                      struct bruit_bytes message)
{
    int status = br_ring_reserve(sends, 1);
    if (status != 0)
        return status;
    struct br_buf *copy = br_buf_new(&engine->core.alloc, message);
    if (copy == NULL)
        return BRUIT_ENOMEM;
    *(struct br_user_send *)br_ring_push(sends) = (struct br_user_send){.to = *to, .message = copy};
    return 0;
}

int br_carry_datagram(struct bruit_engine *engine, const struct bruit_addr *to, struct bruit_bytes message)
{
    if (message.size > br_carry_room(engine))
        return br_carry_send(engine, to, message);
    return queue_send(engine, &engine->user_sends, to, message);
}

int br_carry_send(struct bruit_engine *engine, const struct bruit_addr *to, struct bruit_bytes message)
{
    struct bruit_addr plain = br_addr_unmapped(to);
    bool fits = message.size <= br_carry_room(engine);
    if (fits && !br_path_is_silent(&engine->path, &plain))
        return queue_send(engine, &engine->user_sends, to, message);
    if (message.size > BRUIT_STREAM_MESSAGE_MAX)
        return BRUIT_ETOOBIG;
    struct bruit_addr home = br_core_addr(&engine->core, engine->core.self);
    if (br_addr_equal(&plain, &home))
        return queue_send(engine, &engine->own_sends, &home, message);
    engine->has_courier_news = true;
    bruit_time until = fits ? br_time_add(engine->core.now, DATAGRAM_WAIT_MAX) : BRUIT_NEVER;
    return br_courier_send(&engine->courier, &plain, message, until);
}

/* ---- suspects that no datagram reaches ---- */

/* The end of a cut can bring hundreds of suspicions at once, and each sync carries the whole state. */
#define STREAMS_WHILE_ACCUSING_MAX 32

static bool is_listed_as_suspect(const struct br_view *view, uint32_t slot)
{
    return br_view_is_known(view, slot) && view->state[slot] == BRUIT_SUSPECT;
}

void br_carry_suspicion(struct bruit_engine *engine, uint32_t slot)
{
    const struct br_core *core = &engine->core;
    if (!is_listed_as_suspect(&core->view, slot))
        return;
    struct bruit_addr addr = br_core_addr(core, slot);
    if (br_core_keeps_lives(core) && br_path_is_silent(&engine->path, &addr) &&
        engine->streams.count < STREAMS_WHILE_ACCUSING_MAX)
        (void)br_stream_sync_for(engine, slot, BR_SYNC_SUSPECT); /* without memory, a later ping tries again */
}

/* A member answers a sync before it merges it, so only the next one has its refutation. */
void br_carry_fetch_refutation(struct bruit_engine *engine, uint32_t slot)
{
    if (is_listed_as_suspect(&engine->core.view, slot))
        (void)br_stream_sync_with(engine, slot); /* without memory it fails, and returns with a later sync */
}

/* ---- the courier's way out ---- */

/* Returns false if the delivery must wait. `resends` counts down the datagrams that may still be sent. */
static bool try_delivery(struct bruit_engine *engine, const struct br_delivery *delivery, uint32_t *resends)
{
    struct bruit_bytes message = br_buf_bytes(delivery->message);
    if (message.size <= br_carry_room(engine) && !br_path_is_silent(&engine->path, &delivery->to)) {
        if (engine->courier.resend_at == BRUIT_NEVER)
            engine->courier.resend_at = br_time_add(engine->core.now, RESEND_GAP);
        if (*resends == 0)
            return false;
        --*resends;
        return queue_send(engine, &engine->user_sends, &delivery->to, message) == 0;
    }
    return br_reuse_send(engine, delivery->slot, &delivery->to, message) ||
           (engine->streams.users < COURIER_STREAMS_MAX &&
            br_stream_user(engine, &delivery->to, message) != BRUIT_EFULL);
}

static void serve_lanes(struct bruit_engine *engine, uint32_t resends)
{
    struct br_courier *courier = &engine->courier;
    engine->has_courier_news = false;
    for (uint32_t waiting = 0; waiting < br_ring_count(&courier->lanes) && waiting < WAITING_LANES_MAX;) {
        const struct br_delivery *delivery = br_courier_first(courier);
        if (br_courier_is_wanted(courier, delivery) && !try_delivery(engine, delivery, &resends)) {
            br_courier_postpone(courier);
            waiting++;
            continue;
        }
        waiting = 0;
        bruit_handle handle = br_courier_pop(courier);
        if (handle != 0)
            br_hosts_tell_done(engine, handle);
    }
    engine->courier_streams = engine->streams.users;
}

/* A probe would end the silence of a receiver too, but among n members its turn comes only every n seconds. */
static void review_backlog(struct bruit_engine *engine)
{
    struct br_courier *courier = &engine->courier;
    if (courier->resend_at != BRUIT_NEVER && courier->resend_at > engine->core.now)
        return;
    courier->resend_at = BRUIT_NEVER;
    serve_lanes(engine, RESENDS_AT_ONCE);
    const struct br_delivery *first = br_courier_first(courier);
    if (first == NULL || engine->path.check != BR_PATH_IDLE || br_path_is_cut_off(&engine->path))
        return;
    if (br_path_is_silent(&engine->path, &first->to))
        br_path_recheck(&engine->path, br_engine_member_at(engine, &first->to));
    br_courier_postpone(courier);
}

/* ---- life and time ---- */

void br_carry_init(struct bruit_engine *engine)
{
    br_path_init(&engine->path, &engine->core, &engine->gossip.successors);
    br_courier_init(&engine->courier, &engine->core);
    br_ring_init(&engine->own_sends, &engine->core.alloc, sizeof(struct br_user_send), BR_USER_SENDS_MAX);
}

void br_carry_fini(struct bruit_engine *engine)
{
    for (struct br_user_send *s; (s = br_ring_front(&engine->own_sends)) != NULL; br_ring_pop(&engine->own_sends))
        br_buf_drop(&engine->core.alloc, s->message);
    br_ring_fini(&engine->own_sends);
    br_courier_fini(&engine->courier);
    br_path_fini(&engine->path);
}

bruit_time br_carry_deadline(const struct bruit_engine *engine)
{
    bruit_time next = br_time_min(br_path_deadline(&engine->path), engine->courier.resend_at);
    return br_ring_count(&engine->own_sends) > 0 ? engine->core.now : next;
}

/* What the modules send meanwhile waits for the next tick. */
static void take_own_sends(struct bruit_engine *engine)
{
    for (uint32_t count = br_ring_count(&engine->own_sends); count > 0; count--) {
        struct br_user_send send = *(struct br_user_send *)br_ring_front(&engine->own_sends);
        br_ring_pop(&engine->own_sends);
        br_hosts_user_message(engine, br_buf_bytes(send.message), &send.to);
        br_buf_drop(&engine->core.alloc, send.message);
    }
}

void br_carry_tick(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    take_own_sends(engine);
    br_path_tick(&engine->path);
    review_backlog(engine);
    if (engine->path.has_lost) {
        engine->path.has_lost = false;
        br_engine_lossy(engine);
        br_sync_doubt(&engine->sync, br_successors_first(&engine->gossip.successors), core->now);
    }
    for (uint32_t slot; (slot = br_path_next_greeting(&engine->path)) != 0;) /* without memory: in the next round */
        if (!br_reuse_send(engine, slot, NULL, br_bytes(NULL, 0)))
            (void)br_stream_ping(engine, slot, BR_SEQ_GREETING, br_time_add(core->now, core->config.stream_timeout));
    br_reuse_serve_probe(engine);
}

void br_carry_open_streams(struct bruit_engine *engine)
{
    if (engine->has_courier_news || engine->streams.users < engine->courier_streams)
        serve_lanes(engine, 0);
}
