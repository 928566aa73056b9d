/* The contents of the messages of modules: Serf's events and intents, replicated keys, and topics. */
#include "codec/kv.h"
#include "module/kv/core.h"
#include "module/kv/replication.h"
#include "module/topic/wire.h"
#include "sim/scenario/contents/reading.h"

#include <bruit/wire.h>

#include <inttypes.h>

uint32_t br_contents_writer(const struct bruit_sim *sim, uint64_t actor)
{
    for (uint32_t node = 0; node < bruit_sim_count(sim); node++) {
        const struct bruit_engine *engine = bruit_sim_engine(sim, node);
        if (engine != NULL && bruit_engine_module(engine, &bruit_kv_module) != NULL &&
            br_kv_of(engine)->store.context.own == actor)
            return node;
    }
    return BRUIT_SIM_NOBODY;
}

static struct br_shown writer_name(const struct br_reading *reading, uint64_t actor)
{
    uint32_t node = br_contents_writer(reading->sim, actor);
    return br_shown(node == BRUIT_SIM_NOBODY ? br_bytes_text("a former member") : bruit_sim_name(reading->sim, node));
}

/* Without `key`, the bytes have it. */
static void read_write(const struct br_reading *reading, struct br_reader *r, struct bruit_bytes key)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    br_kv_read_item(r, key, &write, past);
    if (r->failed)
        return;
    br_reading_part(reading, write.is_delete ? "delete" : "write", "%s%s%s, write %" PRIu64 " of %s",
                    br_shown(write.key).text, write.is_delete ? "" : " = ", br_shown(write.value).text,
                    write.dot.counter, writer_name(reading, write.dot.actor).text);
    for (uint32_t i = 0; i < write.past_count; i++)
        if (!br_kv_is_attribute(&past[i]))
            br_reading_part(reading, "replaces", "%s %" PRIu64 " of %s", past[i].is_prefix ? "up to write" : "write",
                            past[i].dot.counter, writer_name(reading, past[i].dot.actor).text);
    br_reading_news(reading, (struct br_news){.kind = BR_NEWS_WRITE,
                                              .about = br_contents_writer(reading->sim, write.dot.actor),
                                              .number = write.dot.counter,
                                              .source = write.dot.actor,
                                              .is_delete = write.is_delete,
                                              .name = write.key,
                                              .value = write.value});
}

static void read_keys(const struct br_reading *reading, struct br_reader *r)
{
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX];
    struct br_kv_key_head head;
    br_reading_part(reading, "anti-entropy", "here are the keys in which we differ");
    while (!r->failed && br_reader_left(r) > 0) {
        br_kv_read_key_head(r, &head, gone);
        for (uint32_t i = 0; !r->failed && i < head.sibling_count; i++)
            read_write(reading, r, head.key);
    }
}

static void read_extension(const struct br_reading *reading, struct br_reader *r)
{
    struct br_kv_position position;
    uint8_t extension = br_read_u8(r);
    if (extension == BR_KV_BATCH) {
        br_kv_read_position(r, &position);
    } else if (extension == BR_KV_FLOOD || extension == BR_KV_FLOOD_DETOUR) {
        (void)br_read_bytes(r, extension == BR_KV_FLOOD_DETOUR ? sizeof(uint64_t) : 0); /* all these only route it */
        (void)br_kv_read_number(r, UINT64_MAX);
        (void)br_read_u8(r);
        (void)br_read_short(r);
    } else if (extension == BR_KV_COPIES) {
        (void)br_read_u8(r);
    } else {
        bool is_receipt = extension == BR_KV_FLOOD_RECEIPT || extension == BR_KV_COPIES_HELD;
        br_reading_part(reading, "keys", "%s", is_receipt ? "a receipt" : "upkeep, and no write");
        return;
    }
    br_reading_part(reading, "keys", "a batch of writes");
    while (!r->failed && br_reader_left(r) > 0)
        read_write(reading, r, br_bytes(NULL, 0));
}

static void read_kv(const struct br_reading *reading, struct bruit_bytes body)
{
    static const char *const texts[BR_KV_KIND_END] = {
        [BR_KV_ANNOUNCE] = "I have a large write; ask for it",
        [BR_KV_ACK] = "I hold your write",
        [BR_KV_WANT] = "send me these keys",
        [BR_KV_DIGEST] = "a hash of all my keys; is yours the same?",
        [BR_KV_CONTEXT] = "my version vector",
        [BR_KV_BRANCHES] = "branches of my hash tree",
        [BR_KV_LEAVES] = "leaves of my hash tree",
    };
    struct br_reader r;
    struct br_kv_session session;
    br_reader_init(&r, body);
    enum br_kv_kind kind = br_kv_read_head(&r);
    if (kind == BR_KV_WRITE) {
        br_kv_read_tell(&r, &(struct br_kv_tell){0});
        read_write(reading, &r, br_bytes(NULL, 0));
        return;
    }
    br_kv_read_session(&r, &session);
    (void)br_read_short(&r); /* the sender */
    if (kind == BR_KV_KEYS)
        read_keys(reading, &r);
    else if (kind == BR_KV_EXTENSION)
        read_extension(reading, &r);
    else if (kind < BR_KV_KIND_END && texts[kind] != NULL)
        br_reading_part(reading, kind >= BR_KV_WANT ? "anti-entropy" : "keys", "%s", texts[kind]);
    else
        br_reading_opaque(reading, "keys", body);
}

void br_reading_module(const struct br_reading *reading, struct bruit_bytes message)
{
    struct bruit_wire_serf serf;
    if (message.size > 0 && message.data[0] == BR_KV_MESSAGE) {
        read_kv(reading, br_bytes(message.data + 1, message.size - 1));
    } else if (bruit_wire_serf_decode(&serf, message) != 0) {
        br_reading_opaque(reading, "message of a module", message);
    } else {
        br_reading_part(reading, bruit_wire_serf_type_name(serf.type), "%s, Lamport time %" PRIu64,
                        br_shown(serf.name.size > 0 ? serf.name : serf.node).text, serf.ltime);
        if (serf.type == BRUIT_WIRE_SERF_USER_EVENT)
            br_reading_news(reading, (struct br_news){.kind = BR_NEWS_EVENT, .name = serf.name, .number = serf.ltime});
    }
}

static void read_topic(const struct br_reading *reading, const struct br_topic_frame *frame)
{
    static const char *const modes[] = {
        [BR_TOPIC_NEXT] = "; tell me when you have more",
        [BR_TOPIC_QUIET] = "; you are not my parent, so only announce",
        [BR_TOPIC_PUSH] = "; be my parent, and send me all",
    };
    if (frame->type == BR_TOPIC_PIECE) {
        br_reading_part(reading, "topic message", "#%" PRIu64 ", %u bytes", frame->piece.number,
                        (unsigned)frame->piece.size);
        br_reading_news(reading,
                        (struct br_news){.kind = BR_NEWS_TOPIC, .number = frame->piece.number, .source = frame->feed});
    } else if (frame->type == BR_TOPIC_HAVE) {
        br_reading_part(reading, "announcement", "I have up to #%" PRIu64 "%s", br_topic_messages_at(frame->have.offer),
                        frame->have.asks ? modes[frame->have.mode] : "");
    } else {
        br_reading_part(reading, "topic", "%s", frame->type == BR_TOPIC_HELLO ? "hello, neighbour" : "upkeep");
    }
}

/* Only the hellos of the link name its channels, so the first byte must tell the module. */
void br_reading_link_message(const struct br_reading *reading, struct bruit_bytes message)
{
    struct br_topic_frame frame;
    if (message.size > 0 && message.data[0] == BR_KV_MESSAGE)
        br_reading_module(reading, message);
    else if (bruit_engine_module(reading->engine, &bruit_topic_module) != NULL &&
             br_topic_frame_decode(&frame, message) && frame.type != BR_TOPIC_OTHER)
        read_topic(reading, &frame);
    else
        br_reading_opaque(reading, "message of a module", message);
}
