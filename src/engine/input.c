/*
 * Inputs: datagrams and time.
 *
 * The codec splits a datagram, and each message goes to the responsible part. A message that cannot be decoded is
 * counted and has no other effect. Without memory, the rest of the packet is dropped.
 */
#include "base/check.h"
#include "base/time.h"
#include "engine/engine.h"
#include "engine/progress.h"
#include "member/traits.h"

/* A member with another key or detector sends us something unreadable all the time. The log is told once in this. */
#define WARNING_INTERVAL (60 * BRUIT_SECOND)

/* ---- time passes ---- */

/*
 * While we were stalled we could not hear whether others answered. So all pending deadlines are put off by the gap, and
 * nobody is accused for it. That is Lifeguard's idea of local health, applied to our own timers.
 */
static void give_back_stall(struct bruit_engine *engine, bruit_time gap)
{
    BR_TRACE(&engine->core.tracer, stalled, .gap = gap);
    engine->core.stats.stalls++;
    engine->stalled_until = engine->core.now;
    engine->stalled_for = br_time_add(engine->stalled_for, gap);
    engine->detector->stall(engine, gap);
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].hooks.on_stall != NULL)
            engine->hosts[i].hooks.on_stall(engine->hosts[i].state, gap);
}

/*
 * Did we miss our earliest deadline by so much that we must have been stalled? Time before the last stall was noticed
 * does not count again: deadlines outside of detect/ are not put off, and stay in the past until the next tick.
 */
static void notice_stall(struct bruit_engine *engine)
{
    const struct br_core *core = &engine->core;
    bruit_time missed = br_time_max(bruit_deadline(engine), engine->stalled_until);
    bruit_time gap = br_time_since(missed, core->now);
    if (gap > engine->stall_threshold && core->config.stall_guard)
        give_back_stall(engine, gap);
}

/* Not inlined, so that the usual case below needs no stack frame. */
__attribute__((noinline)) static void pass_time_with_checks(struct bruit_engine *engine, bruit_time now)
{
    struct br_core *core = &engine->core;
    if (BR_UNLIKELY(now == BRUIT_NEVER)) /* a tick at the deadline of an idle engine, at which nothing is due */
        now = core->now;
    br_misuse_check(engine, now);
    bruit_time silence = br_time_since(core->now, now);
    if (now > core->now)
        core->now = now;
    core->tracer.now = core->now;
    /*
     * Not only in the tick: a driver first reads its sockets, and what it finds there, such as an ack, may end the very
     * deadline that shows the stall.
     */
    if (BR_UNLIKELY(silence > engine->stall_threshold))
        notice_stall(engine);
}

void br_engine_pass_time(struct bruit_engine *engine, bruit_time now)
{
    struct br_core *core = &engine->core;
    /* A step back wraps around and counts as long. BRUIT_NEVER is never before `check_at`. */
    bool is_long_step = now - core->now > engine->stall_threshold;
    if (BR_UNLIKELY(is_long_step || now >= engine->misuse.check_at || engine->misuse.is_busy))
        pass_time_with_checks(engine, now);
    else
        core->tracer.now = core->now = now;
}

void br_engine_input(struct bruit_engine *engine, bruit_time now)
{
    br_engine_pass_time(engine, now);
    br_event_release(engine);
}

/* Begins a tick or a received datagram. The caller clears `is_busy` at its end. */
static inline void begin_driver_input(struct bruit_engine *engine, bruit_time now)
{
    if (BR_UNLIKELY(now - engine->misuse.started_at < BR_MISUSE_YOUTH))
        br_misuse_check_unit(engine, now);
    br_engine_input(engine, now);
    engine->misuse.is_busy = true;
}

/* ---- leaf messages ---- */

static int take_packet_part(void *context, enum br_message_type type, struct bruit_bytes body)
{
    struct bruit_engine *engine = context;
    engine->core.stats.messages_in++;
    if (type != BR_USER && type != BR_LINK)
        return engine->detector->take(engine, type, body);
    if (type == BR_USER)
        br_hosts_user_message(engine, body, engine->packet_from);
    else
        br_links_take_invitation(&engine->links, body);
    return 0;
}

void br_engine_drop(struct bruit_engine *engine, const struct bruit_addr *from, bool is_stream, enum bruit_drop reason)
{
    const struct br_tracer *tracer = &engine->core.tracer;
    const char *text = bruit_drop_text(reason);
    bool is_foreign = reason == BRUIT_DROP_FOREIGN_HTTP || reason == BRUIT_DROP_FOREIGN_TLS;
    br_core_drop(&engine->core, reason);
    if (is_foreign && is_stream)
        BR_TRACE(tracer, foreign_stream, .from = *from, .reason = text);
    else if (is_foreign)
        BR_TRACE(tracer, foreign_packet, .from = *from, .reason = text);
    else if (is_stream)
        BR_TRACE(tracer, stream_dropped, .from = *from, .reason = text);
    else
        BR_TRACE(tracer, packet_dropped, .from = *from, .reason = text);
    if (reason == BRUIT_DROP_UNDECRYPTABLE && engine->core.now >= engine->quiet_until) {
        engine->quiet_until = br_time_add(engine->core.now, WARNING_INTERVAL);
        BR_TRACE(tracer, key_missing, .from = *from, .reason = text);
    }
}

void br_engine_other_detector(struct bruit_engine *engine, const struct bruit_addr *from, bool is_stream)
{
    br_engine_drop(engine, from, is_stream, BRUIT_DROP_OTHER_DETECTOR);
    if (engine->core.now < engine->differs_quiet_until)
        return;
    engine->differs_quiet_until = br_time_add(engine->core.now, WARNING_INTERVAL);
    BR_TRACE(&engine->core.tracer, detector_differs, .from = *from, .ours = engine->detector->name);
}

static void take_drop(void *context, enum bruit_drop reason)
{
    struct bruit_engine *engine = context;
    br_engine_drop(engine, engine->packet_from, false, reason);
}

int bruit_recv_datagram(struct bruit_engine *engine, const struct bruit_addr *from, struct bruit_bytes packet,
                        bruit_time now)
{
    const struct br_packet_sink sink = {engine, take_packet_part, take_drop};
    begin_driver_input(engine, now);
    engine->core.stats.datagrams_in++;
    engine->core.stats.bytes_in += packet.size;
    engine->packet_from = from;
    const struct br_wire *wire = BR_SOURCES_ADMIT(engine, from) ? &engine->wire : NULL;
    if (wire != NULL && engine->tls != NULL)
        wire = br_tls_unwrap(engine->tls, from, &packet);
    if (wire != NULL && br_search_is_shut_out(engine)) {
        br_engine_drop(engine, from, false, BRUIT_DROP_NOT_FOR_US);
        wire = NULL;
    }
    int status = wire == NULL ? 0 : br_packet_open(wire, &engine->scratch, packet, &sink, NULL);
    engine->packet_from = NULL;
    engine->misuse.is_busy = false;
    return status;
}

/* ---- time ---- */

static void tick_sync(struct bruit_engine *engine)
{
    uint32_t slot;
    while ((slot = br_sync_tick(&engine->sync, engine->core.now)) != 0) {
        if (!engine->detector->needs_syncs && !engine->has_document)
            continue;
        struct bruit_addr to = br_core_addr(&engine->core, slot);
        BR_TRACE(&engine->core.tracer, syncing, .name = br_core_name(&engine->core, slot), .addr = to);
        (void)br_stream_sync_with(engine, slot); /* without memory: there is a next time */
    }
}

/* A successor that runs Serf or memberlist understands no sums, and gets all members. */
static void tick_partial(struct bruit_engine *engine)
{
    uint32_t slot, sum_count;
    while ((slot = br_partial_tick(&engine->partial, &sum_count)) != 0) {
        struct bruit_addr to = br_core_addr(&engine->core, slot);
        BR_TRACE(&engine->core.tracer, syncing, .name = br_core_name(&engine->core, slot), .addr = to);
        if (br_has_trait(&engine->core, slot, BRUIT_TRAIT_PARTIAL_SYNCS))
            (void)br_stream_partial(engine, slot, sum_count, br_bytes(NULL, 0)); /* periodic syncs remain */
        else
            (void)br_stream_sync_with(engine, slot);
    }
}

int bruit_tick(struct bruit_engine *engine, bruit_time now)
{
    engine->misuse.duties |= BR_DUTY_TICK;
    begin_driver_input(engine, now);
    notice_stall(engine); /* a driver may have called everything but this function in time */
    engine->detector->tick(engine);
    br_gossip_tick(&engine->gossip, engine->core.now);
    br_carry_tick(engine);
    tick_sync(engine);
    tick_partial(engine);
    br_seeds_tick(engine);
    br_name_tick(engine);
    br_streams_tick(engine);
    br_links_tick(&engine->links);
    if (engine->tls != NULL)
        br_tls_tick(engine->tls);
    br_hosts_tick(engine);
    br_requests_progress(engine);
    engine->misuse.is_busy = false;
#ifdef BRUIT_SLOW_CHECKS
    br_engine_verify_when_due(engine, &engine->ticks_to_verify);
#endif
    return 0;
}

bruit_time bruit_deadline(const struct bruit_engine *engine)
{
    bruit_time next = br_time_min(engine->detector->deadline(engine), br_gossip_deadline(&engine->gossip));
    next = br_time_min(next, br_carry_deadline(engine));
    next = br_time_min(next, br_partial_deadline(&engine->partial));
    next = br_time_min(next, br_sync_deadline(&engine->sync));
    next = br_time_min(next, br_streams_deadline(engine));
    next = br_time_min(next, br_time_min(br_seeds_deadline(&engine->seeds), engine->name_wait.retry_at));
    next = br_time_min(next, engine->links.deadline);
    if (engine->tls != NULL)
        next = br_time_min(next, br_tls_deadline(engine->tls));
    next = br_time_min(next, engine->stop.deadline);
    return br_time_min(next, br_hosts_deadline(engine));
}

bruit_time br_detector_deadline(const struct bruit_engine *engine)
{
    return engine->detector->deadline(engine);
}
