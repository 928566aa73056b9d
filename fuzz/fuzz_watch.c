/*
 * Links and watching: hellos, records, asks, reports, verdict lists and beacons, at an engine that watches five
 * members.
 *
 * The input is steps: a byte that says what to do, a size, and that many bytes.
 */
#include "fuzz.h"

#include "base/check.h"
#include "engine/engine.h"

#define PEERS 5

static void on_link_message(void *self, bruit_node from, struct bruit_bytes message)
{
    (void)bruit_host_link_send(*(struct bruit_host **)self, from, message);
}

static int init_echo(void *self, struct bruit_host *host)
{
    *(struct bruit_host **)self = host;
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .link_message_max = 300,
                                                        .on_link_message = on_link_message});
}

static const struct bruit_module echo_module = {
    .struct_size = sizeof echo_module, .name = "e", .state_size = sizeof(void *), .init = init_echo};
static const struct bruit_addr peer_addr = {.ip = {10, 0, 0, 2}, .size = 4, .port = 7946};

struct target {
    struct bruit_engine *engine;
    bruit_time now;
    uint32_t streams[8]; /* the latest that were opened or accepted */
    unsigned stream_count;
};

static void start(struct target *t)
{
    static const struct bruit_module *const modules[] = {&echo_module};
    static const uint8_t versions[] = {1, 5, 2, 2, 5, 5};
    struct bruit_config config;
    bruit_config_lan(&config);
    config.name = br_bytes_text("m");
    config.advertise = (struct bruit_addr){.ip = {10, 0, 0, 1}, .size = 4, .port = 7946};
    config.watch = BRUIT_WATCH_ON;
    config.modules = modules;
    config.module_count = 1;
    *t = (struct target){.now = 10000 * BRUIT_SECOND};
    struct bruit_env env = {.struct_size = sizeof env, .on_misuse = BRUIT_MISUSE_CONTINUE};
    int status = bruit_engine_new(&t->engine, &config, &env, t->now);
    BR_ASSERT(status == 0);
    for (uint8_t i = 0; i < PEERS; i++) {
        uint8_t name = (uint8_t)('a' + 5 * i);
        struct br_alive alive = {.incarnation = 1,
                                 .port = (uint16_t)(7946 + i),
                                 .node = br_bytes(&name, 1),
                                 .addr = br_bytes(peer_addr.ip, 4),
                                 .vsn = br_bytes(versions, sizeof versions),
                                 .life = 256 | BR_TRAIT_LINKS | BR_TRAIT_WATCH,
                                 .more = BR_MORE_BRUIT | BR_MORE_TREE};
        (void)br_claim_alive_of(t->engine, 0, &alive);
    }
}

static void pull(struct target *t)
{
    uint8_t buffer[1500];
    struct bruit_datagram datagram;
    struct bruit_stream_op op;
    struct bruit_event event;
    while (bruit_next_datagram(t->engine, buffer, sizeof buffer, &datagram, t->now))
        if (datagram.wants_refusal)
            (void)bruit_send_failed(t->engine, datagram.token, BRUIT_EREFUSED, t->now);
    while (bruit_next_stream_op(t->engine, &op)) {
        if (op.type == BRUIT_STREAM_OPEN)
            t->streams[t->stream_count++ % 8] = op.stream;
        if (op.type == BRUIT_STREAM_SEND)
            (void)bruit_stream_sent(t->engine, op.stream, t->now);
    }
    while (bruit_next_event(t->engine, &event))
        continue;
    br_links_verify(&t->engine->links);
    BR_ASSERT(t->engine->watch.dials <= BR_WATCH_DIALS_MAX);
}

/* A valid hello and first record, so that the fuzzer gets behind them. */
static void greet(struct target *t, uint32_t stream, uint8_t choice)
{
    static const uint8_t nonce[BR_LINK_NONCE_SIZE];
    uint8_t buffer[BR_LINK_HELLO_SIZE_MAX];
    uint8_t name = (uint8_t)('a' + 5 * (choice / 2 % PEERS));
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_link_hello_encode(&w, &(struct br_link_hello){.from = br_bytes(&name, 1),
                                                     .to = br_bytes_text("m"),
                                                     .nonce = br_bytes(nonce, sizeof nonce),
                                                     .channels = br_bytes_text("\0\1e"),
                                                     .purpose = choice % 2,
                                                     .receipts = 1});
    (void)bruit_recv_stream(t->engine, stream, br_writer_bytes(&w), t->now);
    pull(t);
    (void)bruit_recv_stream(t->engine, stream, br_bytes_text("\0\0\0\5\3\0\0\1\1"), t->now);
}

static void step(struct target *t, uint8_t what, struct bruit_bytes bytes)
{
    static const int errors[] = {0, BRUIT_EREFUSED, BRUIT_ERESET, BRUIT_ETIMEOUT};
    uint32_t stream = t->streams[what / 8 % 8];
    uint8_t packet[256] = {BR_WATCH};
    uint8_t first = bytes.size == 0 ? 0 : bytes.data[0];
    switch (what % 8) {
    case 0: (void)bruit_stream_accepted(t->engine, &peer_addr, &t->streams[what / 8 % 8], t->now); break;
    case 1: (void)bruit_stream_opened(t->engine, stream, t->now); break;
    case 2: (void)bruit_recv_stream(t->engine, stream, bytes, t->now); break;
    case 3: (void)bruit_stream_closed(t->engine, stream, errors[what / 64], t->now); break;
    case 4: greet(t, stream, first); break;
    case 5:
        if (bytes.size > 0)
            memcpy(packet + 1, bytes.data, bytes.size);
        (void)bruit_recv_datagram(t->engine, &peer_addr, br_bytes(packet, 1 + bytes.size), t->now);
        break;
    default:
        for (unsigned i = 0; i <= what / 8; i++) {
            t->now += 100 * BRUIT_MILLISECOND;
            (void)bruit_tick(t->engine, t->now);
            pull(t);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct target t;
    struct br_reader r;
    br_reader_init(&r, br_bytes(data, size));
    start(&t);
    while (br_reader_left(&r) > 0) {
        uint8_t what = br_read_u8(&r);
        step(&t, what, br_read_bytes(&r, br_read_u8(&r)));
        pull(&t);
        if (r.failed)
            break;
    }
    bruit_engine_free(t.engine);
    return 0;
}
