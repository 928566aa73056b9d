/* The scene of the rule tests of links: n0 has a module that talks, and the test plays the other end. */
#ifndef BR_TEST_ENGINE_LINK_END_H
#define BR_TEST_ENGINE_LINK_END_H

#include "engine/engine.h"
#include "link/parts.h"
#include "support/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define LIFE (7u << 8 | BR_TRAIT_LINKS)
#define MESSAGE_MAX 100000
#define CREDIT 1048576
#define PIECE 16380 /* with its head, a 64th of the credit */
#define THEIR_CHANNEL 5
#define FRAME_TYPES (BR_LINK_TRIAL + 1)

/* What n0's module was told. */
static struct told {
    struct bruit_host *host;
    unsigned ups, downs, writables, messages;
    size_t size;
    int error;
} told;

/* Our end of one connection. */
struct end {
    size_t line;
    size_t read;
    uint32_t records_read, records_sent, id;
    struct br_link_hello hello; /* of n0, without its bytes */
    unsigned counts[FRAME_TYPES];
    uint8_t payloads[FRAME_TYPES][16];
    size_t cost; /* of the pieces that came */
};

static struct world *w;
static struct bruit_engine *engine;
static struct peer *peer;
static struct br_link_hello hello;
static uint8_t filler[MESSAGE_MAX + 1], buffer[BR_LINK_RECORD_MAX + 1], nonce[BR_LINK_NONCE_SIZE];

/* ---- n0 ---- */

static inline void on_message(void *self, bruit_node from, struct bruit_bytes message)
{
    (void)self, (void)from;
    told.messages++;
    told.size = message.size;
}

static inline void on_up(void *self, bruit_node node)
{
    (void)self, (void)node;
    told.ups++;
}

static inline void on_down(void *self, bruit_node node, int error)
{
    (void)self, (void)node;
    told.downs++;
    told.error = error;
}

static inline void on_writable(void *self, bruit_node node)
{
    (void)self, (void)node;
    told.writables++;
}

static inline int init(void *self, struct bruit_host *host)
{
    (void)self;
    told = (struct told){.host = host};
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .link_message_max = MESSAGE_MAX,
                                                        .on_link_message = on_message,
                                                        .on_link_up = on_up,
                                                        .on_link_down = on_down,
                                                        .on_link_writable = on_writable,
                                                        .link_resumes = true});
}

static inline void pass(bruit_time duration)
{
    world_settle(w, 0);
    world_run(w, duration);
}

static inline struct bruit_host *host_now(void)
{
    bruit_host_input(told.host, w->now);
    return told.host;
}

static inline bruit_node them(void)
{
    return bruit_member_find(engine, hello.from);
}

static inline int send_message(size_t size)
{
    int status = bruit_host_link_send(host_now(), them(), br_bytes(filler, size));
    pass(0);
    return status;
}

static inline void want_link(void)
{
    assert_int_equal(bruit_host_link_open(host_now(), them()), 0);
    pass(0);
}

static inline uint64_t drops(enum bruit_drop reason)
{
    return world_stats(w, 0).drops[reason];
}

/* From now on the test speaks as this live member. */
static inline void become(const char *name)
{
    struct br_alive alive = peer_other(peer, name, 1, 1);
    alive.addr = br_bytes(peer->addr.ip, 4);
    alive.life = LIFE;
    peer_add_alive(peer, &alive);
    assert_int_equal(peer_send(peer), 0);
    hello.from = bruit_text(name);
}

static inline int set_up(void **state)
{
    static const struct bruit_module module = {
        .struct_size = sizeof module, .name = "talk", .state_size = 1, .init = init};
    static const struct bruit_module *const modules[] = {&module};
    (void)state;
    w = world_new(8);
    w->latency = 0;
    w->config.modules = modules;
    w->config.module_count = 1;
    w->config.probe_interval = w->config.push_pull_interval = w->config.gossip_interval = 0;
    w->config.early_sync_delay = 3600 * S;
    assert_int_equal(world_start(w, world_add(w)), 0);
    engine = w->nodes[0].engine;
    peer = peer_new(w, 0, "z", 1);
    hello = (struct br_link_hello){.to = bruit_text("n0"),
                                   .nonce = {nonce, sizeof nonce},
                                   .channels = bruit_text("\5\4talk"),
                                   .life = LIFE,
                                   .purpose = BR_LINK_DATA,
                                   .receipts = 1};
    become("z");
    return 0;
}

static inline int tear_down(void **state)
{
    (void)state;
    peer_free(peer);
    world_free(w);
    return 0;
}

/* ---- our end ---- */

static inline bool is_open(const struct end *e)
{
    const struct world_line *line = &w->lines[e->line];
    return line->is_open[line->node[0] == WORLD_OUTSIDE];
}

static inline void write_bytes(const struct end *e, const uint8_t *bytes, size_t size)
{
    world_line_write(w, &w->lines[e->line], br_bytes(bytes, size));
}

static inline size_t encode_hello(void)
{
    struct br_writer out;
    nonce[0]++;
    br_writer_init(&out, buffer, sizeof buffer);
    br_link_hello_encode(&out, &hello);
    return br_writer_size(&out);
}

static inline void read_hello(struct end *e)
{
    const struct world_line *line = &w->lines[e->line];
    assert_true(line->size > 0 && line->bytes[0] == BR_LINK);
    assert_int_equal(br_link_hello_decode(&e->hello, br_bytes(line->bytes + 1, line->size - 1)), 0);
    e->read = line->size;
    e->id = br_load_u32(e->hello.nonce.data);
}

static inline void say_hello(struct end *e)
{
    write_bytes(e, buffer, encode_hello());
}

static inline void say(struct end *e, uint8_t type, uint8_t channel, const void *payload, size_t size)
{
    struct br_writer out;
    br_writer_init(&out, buffer, sizeof buffer);
    br_write_u32(&out, (uint32_t)(BR_LINK_HEAD_SIZE + size));
    br_link_frame_write(&out, &(struct br_link_frame){type, channel, br_bytes(payload, size)});
    e->records_sent++;
    write_bytes(e, buffer, br_writer_size(&out));
}

static inline void say_flag(struct end *e, uint8_t type, uint8_t flag)
{
    say(e, type, 0, &flag, 1);
}

static inline void say_number(struct end *e, uint8_t type, uint32_t number, uint8_t flag)
{
    uint8_t payload[5] = {[4] = flag};
    br_store_u32(payload, number);
    say(e, type, THEIR_CHANNEL, payload, type == BR_LINK_CREDIT ? 4 : 5);
}

static inline void say_resume(struct end *e, uint32_t older, uint32_t read, uint16_t channels)
{
    uint8_t payload[11] = {1};
    br_store_u32(payload + 1, older);
    br_store_u32(payload + 5, read);
    br_store_u16(payload + 9, channels);
    say(e, BR_LINK_RESUME, 0, payload, sizeof payload);
}

static inline void say_message(struct end *e, size_t size)
{
    say(e, BR_LINK_LAST, THEIR_CHANNEL, filler, size);
}

/* How many frames of this type have come since the last call. */
static inline unsigned count_of(struct end *e, enum br_link_frame_type type)
{
    const struct world_line *line = &w->lines[e->line];
    for (size_t size; e->read < line->size; e->read += size, e->records_read++) {
        struct br_link_frame frame;
        struct br_reader r;
        size = br_link_record_size(line->bytes + e->read);
        assert_in_range(size, BR_LINK_HEAD_SIZE + 1, line->size - e->read);
        br_reader_init(&r, br_bytes(line->bytes + e->read + BR_LINK_HEAD_SIZE, size - BR_LINK_HEAD_SIZE));
        while (br_link_frame_read(&r, &frame)) {
            assert_true(frame.type < FRAME_TYPES);
            e->counts[frame.type]++;
            if (frame.type <= BR_LINK_LAST || frame.type == BR_LINK_NOTE)
                e->cost += BR_LINK_HEAD_SIZE + frame.payload.size;
            else
                memcpy(e->payloads[frame.type], frame.payload.data, br_size_min(frame.payload.size, 16));
        }
        assert_false(r.failed);
    }
    unsigned count = e->counts[type];
    e->counts[type] = 0;
    return count;
}

#define EXPECT(e, type, count) assert_int_equal(count_of(e, type), count)
#define EXPECT_FLAG(e, type, flag) (EXPECT(e, type, 1), assert_int_equal((e)->payloads[type][0], flag))
#define EXPECT_NUMBER(e, type, number) (EXPECT(e, type, 1), assert_int_equal(br_load_u32((e)->payloads[type]), number))

static inline struct end connection(void)
{
    int line = world_dial(w, 0, &peer->addr);
    assert_true(line >= 0);
    return (struct end){.line = (size_t)line};
}

static inline struct end greeted(void)
{
    struct end e = connection();
    say_hello(&e);
    read_hello(&e);
    e.id = (e.id ^ br_load_u32(nonce)) | 1;
    return e;
}

static inline struct end linked(void)
{
    struct end e = greeted();
    say_flag(&e, BR_LINK_WANT, 1);
    assert_true(bruit_host_link_is_up(told.host, them()));
    EXPECT(&e, BR_LINK_WANT, 1);
    return e;
}

/* Runs until n0 dials, and returns how long that took; BRUIT_NEVER after `most`. */
static inline bruit_time time_until_dial(bruit_time most)
{
    bruit_time start = w->now;
    for (uint64_t before = w->connections; w->connections == before; pass(10 * MS))
        if (w->now - start >= most)
            return BRUIT_NEVER;
    return w->now - start;
}

/* Accepts n0's newest dial, and reads its hello. */
static inline struct end accepted(void)
{
    struct world_line *line = world_line_to(w, &peer->addr);
    assert_non_null(line);
    struct end e = {.line = (size_t)(line - w->lines)};
    world_line_opened(w, line);
    read_hello(&e);
    return e;
}

static inline struct end answered(void)
{
    struct end e = accepted();
    say_hello(&e);
    e.id = (e.id ^ br_load_u32(nonce)) | 1;
    return e;
}

static inline struct end dialled(void)
{
    want_link();
    struct end e = answered();
    EXPECT_FLAG(&e, BR_LINK_WANT, 1);
    say_flag(&e, BR_LINK_WANT, 0);
    return e;
}

static inline void expect_down(const struct end *e, int error)
{
    assert_int_equal(told.downs, 1);
    assert_int_equal(told.error, error);
    assert_false(is_open(e));
    told.downs = 0;
}

static inline void invite(const char *from, const char *to, uint32_t stalled)
{
    struct br_writer out;
    br_writer_init(&out, buffer, sizeof buffer);
    br_link_invitation_encode(&out, &(struct br_link_invitation){bruit_text(from), bruit_text(to), stalled});
    peer_raw(peer, br_writer_bytes(&out));
    assert_int_equal(peer_send(peer), 0);
    pass(0);
}

static inline size_t invitations_in(bruit_time duration)
{
    pass(duration);
    peer_hear(peer);
    return peer_heard(peer, BR_LINK);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
