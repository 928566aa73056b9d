/*
 * Members that we list as live, although their process has ended. The verdict on one that nobody watched takes seconds,
 * in which a stop would wait for it. So a hand-over that stands still dials the live members, a few at a time. One
 * whose port refuses counts as ended, for this stop alone.
 *
 * A firewall may refuse for a member that runs and takes over by connections of its own. So each dial comes with a
 * ping, and a member that answers it, or has a link with us, has not ended.
 */
#include "base/array.h"
#include "base/check.h"
#include "base/time.h"
#include "engine/engine.h"

#include <string.h>

/* A member that runs answers a dial with its whole list, so a stop that stands still for another reason asks few. */
#define PORTS_AT_ONCE 4
#define PORTS_PAUSE (500 * BRUIT_MILLISECOND)
/* A stop that is about to fail waits so long for a refusal. */
#define PORTS_REFUSAL_TIME (300 * BRUIT_MILLISECOND)
/* The ping has left before the dial, so its ack comes about when the refusal does. */
#define PORTS_ACK_TIME (100 * BRUIT_MILLISECOND)

enum port_state { PORT_UNKNOWN, PORT_DIALLED, PORT_REFUSED, PORT_CLOSED };

void br_ports_fini(struct bruit_engine *engine)
{
    br_alloc_free(&engine->core.alloc, engine->stop.ports.states, engine->stop.ports.capacity);
}

bool br_ports_is_closed(const struct bruit_engine *engine, uint32_t slot)
{
    const struct br_ports *ports = &engine->stop.ports;
    return slot < ports->capacity && ports->states[slot] == PORT_CLOSED;
}

void br_ports_forget(struct bruit_engine *engine, uint32_t slot)
{
    if (slot < engine->stop.ports.capacity)
        engine->stop.ports.states[slot] = PORT_UNKNOWN;
}

static bool has_link_with(const struct bruit_engine *engine, uint32_t slot)
{
    for (uint32_t i = 0; i < engine->links.count; i++)
        if (engine->links.items[i]->slot == slot && engine->links.items[i]->stage == BR_LINK_UP)
            return true;
    return false;
}

/* A dial to a silent host hangs until it times out. A new one in each round would pile up sockets and memory. */
static bool is_dial_open(const struct bruit_engine *engine, uint32_t slot)
{
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        const struct br_stream *stream = engine->streams.items[i];
        if (stream->purpose == BR_STREAM_LOOK && stream->stage != BR_STREAM_CLOSED &&
            stream->look.reason == BR_LOOK_PORT && stream->look.index == slot)
            return true;
    }
    return false;
}

static bool dial_port(struct bruit_engine *engine, uint32_t slot)
{
    const struct br_core *core = &engine->core;
    struct br_ports *ports = &engine->stop.ports;
    if (!bruit_host_is_staying(&(struct bruit_host){.engine = engine}, slot) || has_link_with(engine, slot) ||
        is_dial_open(engine, slot))
        return false;
    struct bruit_addr addr = br_core_addr(core, slot);
    struct br_look look = {
        .expected = br_identity_of(br_core_name(core, slot), &addr), .index = slot, .reason = BR_LOOK_PORT};
    if (br_stream_look(engine, &addr, &look) != 0)
        return false;
    ports->states[slot] = PORT_DIALLED;
    if (core->config.detector == BRUIT_DETECTOR_SWIM) /* heartbeats have no pings */
        br_watch_ping(&engine->watch, slot);
    return true;
}

static void begin_port_round(struct bruit_engine *engine)
{
    struct br_ports *ports = &engine->stop.ports;
    uint32_t used = engine->core.view.used, dialled = 0;
    uint8_t *states = br_array_reserve(&engine->core.alloc, ports->states, &ports->capacity, used, 1);
    if (states == NULL) /* the next look tries again */
        return;
    ports->states = states;
    for (uint32_t slot = 1; slot < used; slot++)
        if (states[slot] == PORT_REFUSED)
            states[slot] = PORT_CLOSED;
    for (uint32_t tried = 1; tried < used && dialled < PORTS_AT_ONCE; tried++)
        dialled += dial_port(engine, 1 + ports->next++ % (used - 1));
    if (dialled > 0) /* otherwise a link may end at any moment */
        ports->round_at = br_time_add(engine->core.now, PORTS_PAUSE);
}

bool br_ports_go_on(struct bruit_engine *engine)
{
    BR_ASSERT(bruit_is_flushing(engine));
    const struct br_ports *ports = &engine->stop.ports;
    bool has_refusal = ports->capacity > 0 && memchr(ports->states, PORT_REFUSED, ports->capacity) != NULL;
    if (engine->core.now >= ports->round_at)
        begin_port_round(engine);
    return has_refusal || br_time_since(engine->core.now, ports->round_at) > PORTS_PAUSE - PORTS_REFUSAL_TIME;
}

void br_ports_looked(struct bruit_engine *engine, const struct br_look *look, int error)
{
    struct br_ports *ports = &engine->stop.ports;
    BR_ASSERT(look->index < ports->capacity);
    if (error != BRUIT_EREFUSED || ports->states[look->index] != PORT_DIALLED)
        return;
    ports->states[look->index] = PORT_REFUSED;
    ports->round_at = br_time_add(engine->core.now, PORTS_ACK_TIME);
}
