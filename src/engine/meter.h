/* Shows the agent where bytes go, and how long round trips take. No rule of the protocols depends on a meter. */
#ifndef BR_ENGINE_METER_H
#define BR_ENGINE_METER_H

#include <bruit/engine.h>

/* Each hook may be NULL. A hook may read the engine, but must not change it. */
struct br_meter {
    void *traffic, *distances; /* the contexts of the hooks */
    /* For a stream that the peer has dialled and that is no link, `to` has the port of the peer's socket. */
    void (*on_sent)(void *traffic, const struct bruit_addr *to, size_t size);
    /* A probe has succeeded. If a relay was needed, `round_trip` includes the wait before the relay was asked. */
    void (*on_probed)(void *distances, bruit_node node, bruit_time round_trip);
    void (*on_pong)(void *distances, uint16_t number, bruit_time now);
};

struct br_meter *br_engine_meter(struct bruit_engine *engine);

/* Pings a known member; the ack calls on_pong(). A lost ping has no effect. Under heartbeats nothing is sent. */
void br_meter_ping(struct bruit_engine *engine, bruit_node node, uint16_t number);

/* ---- for the engine ---- */

/* Returns whether `seq` is that of a br_meter_ping() or bruit_host_ping(). */
bool br_meter_take_ack(struct bruit_engine *engine, uint32_t seq);
void br_meter_note_stream_op(struct bruit_engine *engine, const struct bruit_stream_op *op);

#endif
