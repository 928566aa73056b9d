/*
 * Direct messages: the frames of a linked member, among the calls of the program and the ends of the link.
 *
 * The input is steps: a byte that says what to do, a size, and that many bytes. Each send must end exactly once, and no
 * memory may be left.
 */
#include "fuzz.h"

#include "base/check.h"
#include "engine/engine.h"
#include "support/memory.h"

#include <bruit/direct.h>

#define STEPS_MAX 200

enum step { FRAME, SEND, REQUEST, TAKE, CANCEL, LISTEN, TIME, RELINK, IDLE_BYE, NO_MEMORY, STEPS };

static const struct bruit_addr peer_addr = {.ip = {10, 0, 0, 2}, .size = 4, .port = 7946};
static const uint8_t zeros[40000];

struct target {
    struct test_memory memory;
    struct bruit_engine *engine;
    bruit_time now;
    uint32_t stream;
    bool is_pending[STEPS_MAX + 1];
};

static void pull(struct target *t)
{
    uint8_t buffer[1500];
    struct bruit_datagram datagram;
    struct bruit_stream_op op;
    struct bruit_event event;
    while (bruit_next_datagram(t->engine, buffer, sizeof buffer, &datagram, t->now))
        continue;
    while (bruit_next_stream_op(t->engine, &op))
        if (op.type == BRUIT_STREAM_SEND)
            (void)bruit_stream_sent(t->engine, op.stream, t->now);
    while (bruit_next_event(t->engine, &event))
        if (event.type == BRUIT_EVENT_DIRECT_DONE) {
            BR_ASSERT(event.request <= STEPS_MAX && t->is_pending[event.request]);
            t->is_pending[event.request] = false;
        }
    br_links_verify(&t->engine->links);
}

static void receive_frame(struct target *t, enum br_link_frame_type type, struct bruit_bytes payload)
{
    uint8_t record[2 * BR_LINK_HEAD_SIZE + 255];
    struct br_writer w;
    br_writer_init(&w, record, sizeof record);
    br_write_u32(&w, (uint32_t)(BR_LINK_HEAD_SIZE + payload.size));
    br_link_frame_write(&w, &(struct br_link_frame){.type = (uint8_t)type, .payload = payload});
    (void)bruit_recv_stream(t->engine, t->stream, br_writer_bytes(&w), t->now);
}

static void accept_link(struct target *t)
{
    uint8_t buffer[BR_LINK_HELLO_SIZE_MAX];
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_link_hello_encode(&w, &(struct br_link_hello){.from = br_bytes_text("a"),
                                                     .to = br_bytes_text("m"),
                                                     .nonce = br_bytes(zeros, BR_LINK_NONCE_SIZE),
                                                     .channels = br_bytes_text("\0\6direct"),
                                                     .life = BR_TRAIT_LINKS,
                                                     .purpose = BR_LINK_DATA,
                                                     .receipts = 1});
    (void)bruit_stream_accepted(t->engine, &peer_addr, &t->stream, t->now);
    (void)bruit_recv_stream(t->engine, t->stream, br_writer_bytes(&w), t->now);
    pull(t);
    receive_frame(t, BR_LINK_WANT, br_bytes_text("\1"));
}

static void start(struct target *t)
{
    static const struct bruit_module *const modules[] = {&bruit_direct_module};
    static const uint8_t versions[] = {1, 5, 2, 2, 5, 5};
    struct bruit_config config;
    bruit_config_lan(&config);
    config.name = br_bytes_text("m");
    config.advertise = (struct bruit_addr){.ip = {10, 0, 0, 1}, .size = 4, .port = 7946};
    config.modules = modules;
    config.module_count = 1;
    *t = (struct target){.now = 10000 * BRUIT_SECOND};
    test_memory_init(&t->memory);
    struct bruit_env env = test_memory_env(&t->memory);
    env.on_misuse = BRUIT_MISUSE_CONTINUE;
    int status = bruit_engine_new(&t->engine, &config, &env, t->now);
    BR_ASSERT(status == 0);
    struct br_alive alive = {.incarnation = 1,
                             .port = 7946,
                             .node = br_bytes_text("a"),
                             .addr = br_bytes(peer_addr.ip, 4),
                             .vsn = br_bytes(versions, sizeof versions),
                             .life = BR_TRAIT_LINKS};
    (void)br_claim_alive_of(t->engine, 0, &alive);
    (void)bruit_direct_listen(t->engine, true, t->now);
    accept_link(t);
    struct bruit_link link;
    BR_ASSERT(bruit_link_get(t->engine, 0, &link) && link.is_up);
}

static void pass_time(struct target *t, unsigned tenths)
{
    for (unsigned i = 0; i < tenths; i++) {
        t->now += 100 * BRUIT_MILLISECOND;
        (void)bruit_tick(t->engine, t->now);
        pull(t);
    }
}

static void step(struct target *t, uint8_t what, struct bruit_bytes bytes)
{
    struct bruit_direct_message message;
    struct bruit_bytes to = br_bytes_string(what >= 128 ? "m" : "a");
    uint8_t first = bytes.size == 0 ? 0 : bytes.data[0];
    struct bruit_bytes payload = first == 255 ? br_bytes(zeros, sizeof zeros) : bytes;
    uint32_t request = 0;
    switch ((enum step)(what % STEPS)) {
    case FRAME: receive_frame(t, BR_LINK_LAST, bytes); break;
    case SEND: (void)bruit_direct_send(t->engine, to, payload, BRUIT_SECOND, &request, t->now); break;
    case REQUEST: (void)bruit_direct_request(t->engine, to, payload, BRUIT_SECOND, &request, t->now); break;
    case TAKE:
        if (bruit_direct_next(t->engine, &message, t->now))
            (void)bruit_direct_respond(t->engine, message.handle, message.payload, t->now);
        break;
    case CANCEL: (void)bruit_direct_cancel(t->engine, first, t->now); break;
    case LISTEN: (void)bruit_direct_listen(t->engine, first % 2, t->now); break;
    case TIME: pass_time(t, first % 32); break;
    case RELINK: accept_link(t); break;
    case IDLE_BYE: receive_frame(t, BR_LINK_BYE, br_bytes_text("\2")); break;
    default: t->memory.fail_at = t->memory.count + 1 + first % 8;
    }
    t->is_pending[request] = request != 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct target t;
    struct br_reader r;
    br_reader_init(&r, br_bytes(data, size));
    start(&t);
    for (unsigned i = 0; i < STEPS_MAX && br_reader_left(&r) > 0 && !r.failed; i++) {
        uint8_t what = br_read_u8(&r);
        step(&t, what, br_read_bytes(&r, br_read_u8(&r)));
        pull(&t);
    }
    t.memory.fail_at = 0;
    pass_time(&t, 12);
    for (unsigned i = 0; i <= STEPS_MAX; i++)
        BR_ASSERT(!t.is_pending[i]);
    bruit_engine_free(t.engine);
    BR_ASSERT(t.memory.in_use == 0);
    return 0;
}
