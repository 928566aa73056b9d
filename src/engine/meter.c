/* Feeds the agent's meter; see meter.h. */
#include "engine/meter.h"

#include "base/check.h"
#include "codec/heartbeat.h"
#include "engine/engine.h"
#include "member/ping.h"

struct br_meter *br_engine_meter(struct bruit_engine *engine)
{
    return &engine->meter;
}

/* The ping names no source, so the peer learns nothing from it and spends no gossip on the ack. */
void br_meter_ping(struct bruit_engine *engine, bruit_node node, uint16_t number)
{
    uint8_t space[BRUIT_NAME_MAX + 64];
    struct br_writer w;
    BR_ASSERT(br_view_is_known(&engine->core.view, node));
    struct br_ping ping = {.seq = BR_SEQ_METER_FIRST + number, .node = br_core_name(&engine->core, node)};
    struct bruit_addr to = br_core_addr(&engine->core, node);
    br_writer_init(&w, space, sizeof space);
    br_ping_encode(&w, &ping);
    if (engine->core.config.detector == BRUIT_DETECTOR_SWIM)
        br_engine_send_raw(engine, &to, br_heartbeat_id(ping.node), br_bytes(NULL, 0), br_writer_bytes(&w));
}

bool br_meter_take_ack(struct bruit_engine *engine, uint32_t seq)
{
    uint32_t module = (seq - BR_SEQ_MODULE_FIRST) >> 16;
    if (module < engine->host_count && engine->hosts[module].hooks.on_pong != NULL) {
        engine->hosts[module].hooks.on_pong(engine->hosts[module].state, (uint16_t)seq);
        return true;
    }
    if (engine->meter.on_pong == NULL || seq - BR_SEQ_METER_FIRST > UINT16_MAX)
        return false;
    engine->meter.on_pong(engine->meter.distances, (uint16_t)(seq - BR_SEQ_METER_FIRST), engine->core.now);
    return true;
}

/* A link knows its member, which may have dialled from another address than it advertises. */
void br_meter_note_stream_op(struct bruit_engine *engine, const struct bruit_stream_op *op)
{
    if (engine->meter.on_sent == NULL || op->type != BRUIT_STREAM_SEND)
        return;
    const struct br_link *link = op->is_link ? br_links_find_stream(&engine->links, op->stream) : NULL;
    struct bruit_addr to = link != NULL && link->slot != 0 ? br_core_addr(&engine->core, link->slot) : op->to;
    engine->meter.on_sent(engine->meter.traffic, &to, op->bytes.size);
}
