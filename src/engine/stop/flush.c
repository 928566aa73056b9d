/*
 * bruit_flush(): the hand-over of a stop (handover.c), after which the member stays
 * (docs/internals/decisions/0147-flush.md).
 *
 * One flush runs at a time, and owes what the program had given us when it began. A request during that time may be
 * about later data, so it waits for the next flush. A flush keeps its state in `engine->stop`, and uses that timer.
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"

bool bruit_is_flushing(const struct bruit_engine *engine)
{
    return engine->leave_stage == BR_LEAVE_HANDOVER || engine->flushes.begun != engine->flushes.ended;
}

int bruit_flush(struct bruit_engine *engine, bruit_time limit, uint32_t *request, bruit_time now)
{
    BR_ASSERT(request != NULL);
    struct br_flushes *flushes = &engine->flushes;
    br_engine_input(engine, now);
    if (bruit_is_stopping(engine))
        return BRUIT_ECLOSED;
    *request = flushes->begun + 1;
    flushes->next_limit_at = br_time_max(flushes->next_limit_at, br_time_add(engine->core.now, br_time_max(limit, 1)));
    if (!bruit_is_flushing(engine))
        br_flush_go_on(engine);
    return 0;
}

/* A seed at a loopback address is on our host, and may advertise another of its addresses. */
static bool is_seed_of_neighbour(const struct bruit_addr *seed, const struct bruit_addr *neighbour)
{
    return (br_addr_same_host(seed, neighbour) || br_addr_is_loopback(seed)) && seed->port == neighbour->port;
}

/* The targets of joins count too: the driver passes the kept seeds only after a lookup that follows the join. */
bool bruit_host_is_coworker(const struct bruit_host *host, bruit_node node)
{
    const struct bruit_engine *engine = host->engine;
    struct bruit_member self, other;
    if (bruit_member_get(engine, engine->core.self, &self) != 0 || bruit_member_get(engine, node, &other) != 0 ||
        !br_addr_same_host(&self.addr, &other.addr))
        return false;
    for (uint32_t i = 0; i < engine->seeds.count; i++) {
        const struct br_seed *seed = &engine->seeds.items[i];
        if (is_seed_of_neighbour(&seed->addr, &other.addr) || br_addr_equal(&seed->last_seen.addr, &other.addr))
            return false;
    }
    for (uint32_t i = 0; engine->seeds.count == 0 && i < engine->search.asked_count; i++)
        if (is_seed_of_neighbour(&engine->search.asked[i].addr, &other.addr))
            return false;
    return true;
}

/* The next hand-over must find out anew who runs: a port that refused in this one may be open again by then. */
static void forget_dials(struct bruit_engine *engine)
{
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        struct br_stream *stream = engine->streams.items[i];
        bool is_ours = stream->look.reason == BR_LOOK_STOP || stream->look.reason == BR_LOOK_PORT;
        if (stream->purpose == BR_STREAM_LOOK && is_ours)
            br_stream_end(engine, stream, BRUIT_ECLOSED);
    }
    br_dials_fini(engine);
    br_ports_fini(engine);
    engine->stop.dials = (struct br_dials){0};
    engine->stop.ports = (struct br_ports){0};
    engine->stop.deadline = BRUIT_NEVER;
    engine->claimant.is_called = false;
}

void br_flush_go_on(struct bruit_engine *engine)
{
    BR_ASSERT(!bruit_is_stopping(engine));
    struct br_flushes *flushes = &engine->flushes;
    while (bruit_is_flushing(engine) || flushes->next_limit_at != 0) {
        if (!bruit_is_flushing(engine)) {
            engine->stop = (struct br_stop){.kind = BRUIT_STOP_LEAVE, .limit_at = flushes->next_limit_at};
            flushes->begun++;
            flushes->next_limit_at = 0;
            br_handover_begin(engine);
        }
        if (br_handover_look(engine))
            return;
        br_handover_end(engine);
        br_flush_report(engine);
        forget_dials(engine);
    }
}

void br_flush_yield(struct bruit_engine *engine)
{
    forget_dials(engine);
    engine->flushes.begun += engine->flushes.next_limit_at != 0;
    engine->flushes.next_limit_at = 0;
}

void br_flush_report(struct bruit_engine *engine)
{
    char buffer[BR_REMAINS_TEXT_MAX];
    struct bruit_event event = {.type = BRUIT_EVENT_FLUSH_DONE, .request = engine->flushes.begun};
    if (engine->flushes.begun == engine->flushes.ended)
        return;
    engine->flushes.ended = engine->flushes.begun;
    if (engine->stop.remains > 0) {
        event.error = BRUIT_EUNSENT;
        event.data = br_handover_remains(engine, buffer);
    }
    br_event_end(engine, &event);
}
