/*
 * Topics: the frames of two linked members, among the calls of the program, time, and the ends of links.
 *
 * The input is steps: a byte that says what to do, a size, and that many bytes. Whatever the neighbours say, a reader
 * gets the numbers of each feed in rising order, and no memory may be left.
 */
#include "fuzz.h"

#include "base/check.h"
#include "engine/engine.h"
#include "module/topic/wire.h"
#include "support/memory.h"

#include <bruit/topic.h>

#define STEPS_MAX 200
#define FEEDS 4

enum step { FRAME, HAVE, PIECE, PUBLISH, CHECK, JUDGE, TIME, RELINK, NO_MEMORY, LEAVE, STEPS };

static const char *const names[] = {"a", "b"};
static const uint8_t zeros[300000];

struct target {
    struct test_memory memory;
    struct bruit_engine *engine;
    bruit_time now;
    uint32_t streams[2];
    uint64_t cursor;
    uint64_t numbers[FEEDS]; /* of the last message that was read, by the feed's ID */
    bool may_forget;
};

static void read_messages(struct target *t)
{
    struct bruit_topic_message m;
    struct bruit_topic_info info;
    while (bruit_topic_next(t->engine, &t->cursor, br_bytes(NULL, 0), &m)) {
        if (m.gap != BRUIT_GAP_NONE || m.feed >= FEEDS)
            continue;
        BR_ASSERT(m.number > t->numbers[m.feed] || t->may_forget);
        t->numbers[m.feed] = m.number;
    }
    for (size_t i = 0; bruit_topic_get(t->engine, i, &info); i++)
        BR_ASSERT(info.feeds > 0);
}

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
        continue;
    read_messages(t);
}

static void receive(struct target *t, unsigned peer, enum br_link_frame_type type, struct bruit_bytes payload)
{
    static uint8_t record[2 * BR_LINK_HEAD_SIZE + BR_TOPIC_FRAME_MAX];
    struct br_writer w;
    br_writer_init(&w, record, sizeof record);
    br_write_u32(&w, (uint32_t)(BR_LINK_HEAD_SIZE + payload.size));
    br_link_frame_write(&w, &(struct br_link_frame){.type = (uint8_t)type, .payload = payload});
    (void)bruit_recv_stream(t->engine, t->streams[peer], br_writer_bytes(&w), t->now);
}

static struct bruit_addr addr_of(unsigned peer)
{
    return (struct bruit_addr){.ip = {10, 0, 0, (uint8_t)(2 + peer)}, .size = 4, .port = 7946};
}

static void accept_link(struct target *t, unsigned peer)
{
    uint8_t buffer[BR_LINK_HELLO_SIZE_MAX];
    struct bruit_addr addr = addr_of(peer);
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_link_hello_encode(&w, &(struct br_link_hello){.from = br_bytes_string(names[peer]),
                                                     .to = br_bytes_text("m"),
                                                     .nonce = br_bytes(zeros, BR_LINK_NONCE_SIZE),
                                                     .channels = br_bytes_text("\0\5topic"),
                                                     .life = BR_TRAIT_LINKS,
                                                     .purpose = BR_LINK_DATA,
                                                     .receipts = 1});
    (void)bruit_stream_accepted(t->engine, &addr, &t->streams[peer], t->now);
    (void)bruit_recv_stream(t->engine, t->streams[peer], br_writer_bytes(&w), t->now);
    pull(t);
    receive(t, peer, BR_LINK_WANT, br_bytes_text("\1"));
    receive(t, peer, BR_LINK_LAST, br_bytes_text("\0\3"));
}

static void start(struct target *t)
{
    static const struct bruit_module *const modules[] = {&bruit_topic_module};
    static const uint8_t versions[] = {1, 5, 2, 2, 5, 5};
    struct bruit_topic_stats stats;
    struct bruit_config config;
    bruit_config_lan(&config);
    config.name = br_bytes_text("m");
    config.advertise = addr_of(9);
    config.probe_interval = config.push_pull_interval = 0; /* the two members answer nothing */
    config.modules = modules;
    config.module_count = 1;
    *t = (struct target){.now = 10000 * BRUIT_SECOND};
    test_memory_init(&t->memory);
    struct bruit_env env = test_memory_env(&t->memory);
    env.on_misuse = BRUIT_MISUSE_CONTINUE;
    struct bruit_topic_options options = {sizeof options, 3 * BRUIT_SECOND, 65536, FEEDS - 1};
    BR_ASSERT(bruit_engine_new(&t->engine, &config, &env, t->now) == 0);
    BR_ASSERT(bruit_topic_configure(t->engine, &options) == 0);
    for (unsigned peer = 0; peer < 2; peer++) {
        struct bruit_addr addr = addr_of(peer);
        struct br_alive alive = {.incarnation = 1,
                                 .port = addr.port,
                                 .node = br_bytes_string(names[peer]),
                                 .addr = br_bytes(addr.ip, 4),
                                 .vsn = br_bytes(versions, sizeof versions),
                                 .life = BR_TRAIT_LINKS};
        (void)br_claim_alive_of(t->engine, 0, &alive);
        accept_link(t, peer);
    }
    BR_ASSERT(bruit_topic_stats_get(t->engine, &stats) == 0 && stats.neighbours == 2);
}

/* Passes `frame` in a datagram with final counts. It is the only one unless `is_framed` is false. */
static void receive_counts(struct target *t, unsigned peer, struct bruit_bytes frame, bool is_framed)
{
    uint8_t packet[300] = {BR_USER, BR_TOPIC_COUNTS, 1, (uint8_t)names[peer][0], 0, (uint8_t)frame.size};
    struct bruit_addr from = addr_of(peer);
    size_t head = is_framed ? 6 : 4;
    BR_ASSERT(frame.size <= UINT8_MAX);
    if (frame.size > 0)
        memcpy(packet + head, frame.data, frame.size);
    (void)bruit_recv_datagram(t->engine, &from, br_bytes(packet, head + frame.size), t->now);
}

/* Valid frames with small numbers, which random bytes would seldom make. */
static void receive_likely(struct target *t, unsigned peer, enum step step, struct br_reader *r)
{
    static const uint32_t sizes[] = {0, 100, 2000, 20000, 40000, sizeof zeros};
    static uint8_t buffer[BR_TOPIC_FRAME_MAX];
    uint8_t feed = br_read_u8(r), number = br_read_u8(r) % 8, a = br_read_u8(r), b = br_read_u8(r);
    struct br_topic_frame frame = {.type = step == HAVE ? BR_TOPIC_HAVE : BR_TOPIC_PIECE,
                                   .feed = feed % FEEDS,
                                   .has_names = feed < 224,
                                   .life = feed % 2,
                                   .publisher = br_bytes_text("a"),
                                   .topic = br_bytes_text("t")};
    struct br_writer w;
    if (step == HAVE) {
        frame.have = (struct br_topic_have){.offer = br_topic_position(number, a % 3),
                                            .kept = a / 3 % (number + 1u),
                                            .declines = b >= 224,
                                            .is_last = a >= 224,
                                            .asks = b % 4 < 3,
                                            .mode = (enum br_topic_mode)(b % 4 % 3),
                                            .from = br_topic_position(b / 4 % 4, b / 16 % 4)};
    } else {
        uint32_t size = sizes[a % 6], index = b % br_topic_piece_count(size);
        frame.piece = (struct br_topic_piece){.number = number + 1u,
                                              .size = size,
                                              .index = index,
                                              .is_ignored = size == 0 && b % 2,
                                              .bytes = br_bytes(zeros, br_topic_piece_size(size, index))};
    }
    br_writer_init(&w, buffer, sizeof buffer);
    br_topic_frame_encode(&w, &frame);
    if (step == HAVE && br_reader_left(r) > 0)
        receive_counts(t, peer, br_writer_bytes(&w), true);
    else
        receive(t, peer, BR_LINK_LAST, br_writer_bytes(&w));
}

static void pass_time(struct target *t, uint8_t amount)
{
    t->may_forget |= amount == 255;
    for (unsigned i = 0; i <= amount % 8u; i++) {
        t->now += amount == 255 ? 500 * BRUIT_SECOND : 300 * BRUIT_MILLISECOND;
        (void)bruit_tick(t->engine, t->now);
        pull(t);
    }
}

static void step(struct target *t, uint8_t what, struct bruit_bytes bytes)
{
    struct bruit_topic_message m;
    struct br_reader r;
    unsigned peer = what / 128;
    uint8_t first = bytes.size == 0 ? 0 : bytes.data[0];
    br_reader_init(&r, bytes);
    switch ((enum step)(what % STEPS)) {
    case FRAME:
        receive(t, peer, BR_LINK_LAST, bytes);
        receive_counts(t, peer, bytes, false);
        break;
    case HAVE: receive_likely(t, peer, HAVE, &r); break;
    case PIECE: receive_likely(t, peer, PIECE, &r); break;
    case PUBLISH:
        (void)bruit_topic_publish(t->engine, br_bytes_string(names[peer]),
                                  first == 255 ? br_bytes(zeros, sizeof zeros) : bytes, t->now);
        break;
    case CHECK: (void)bruit_topic_check(t->engine, br_bytes_text("t"), first % 2, t->now); break;
    case JUDGE:
        if (bruit_topic_next_unchecked(t->engine, &m))
            (void)bruit_topic_judge(t->engine, m.cursor + first / 128, (enum bruit_topic_verdict)(first % 3), t->now);
        break;
    case TIME: pass_time(t, first); break;
    case RELINK: accept_link(t, peer); break;
    case NO_MEMORY: t->memory.fail_at = t->memory.count + 1 + first % 8; break;
    default:
        if (first == 255)
            (void)bruit_leave(t->engine, BRUIT_SECOND, t->now);
    }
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
    bruit_engine_free(t.engine);
    BR_ASSERT(t.memory.in_use == 0);
    return 0;
}
