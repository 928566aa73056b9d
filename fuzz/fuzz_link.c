/*
 * Data links that stall and resume, and the orderly stop: receipts, resumes, invitations, and the frames and datagrams
 * of one member, at an engine with the modules that hand something over.
 *
 * The input is steps: a byte that says what to do, a size, and that many bytes. Whatever the member says, a stop ends
 * within its limit, and no memory is left.
 */
#include "fuzz.h"

#include "base/check.h"
#include "engine/engine.h"
#include "link/parts.h"
#include "support/memory.h"

#include <bruit/bruit.h>

#define STEPS_MAX 100
#define STOP_LIMIT (2 * BRUIT_SECOND)

enum step { FRAME, RECEIPT, ACCEPT, OPENED, CLOSED, INVITATION, DATAGRAM, WORK, TIME, STOP, NO_MEMORY, STEPS };

static const struct bruit_addr peer_addr = {.ip = {10, 0, 0, 2}, .size = 4, .port = 7946};
static const uint8_t zeros[40000];

struct target {
    struct test_memory memory;
    struct bruit_engine *engine;
    bruit_time now;
    uint32_t stream; /* that was greeted last */
    uint32_t dialled;
    uint8_t greetings;
    bool has_stopped;
};

static void pull(struct target *t)
{
    uint8_t buffer[1500];
    struct bruit_datagram datagram;
    struct bruit_stream_op op;
    struct bruit_event event;
    while (bruit_next_datagram(t->engine, buffer, sizeof buffer, &datagram, t->now))
        continue;
    while (bruit_next_stream_op(t->engine, &op)) {
        if (op.type == BRUIT_STREAM_OPEN)
            t->dialled = op.stream;
        if (op.type == BRUIT_STREAM_SEND)
            (void)bruit_stream_sent(t->engine, op.stream, t->now);
    }
    while (bruit_next_event(t->engine, &event))
        t->has_stopped |= event.type == BRUIT_EVENT_STOP_DONE;
    br_links_verify(&t->engine->links);
}

static void receive_frame(struct target *t, struct br_link_frame frame)
{
    uint8_t record[2 * BR_LINK_HEAD_SIZE + 255];
    struct br_writer w;
    br_writer_init(&w, record, sizeof record);
    br_write_u32(&w, (uint32_t)(BR_LINK_HEAD_SIZE + frame.payload.size));
    br_link_frame_write(&w, &frame);
    (void)bruit_recv_stream(t->engine, t->stream, br_writer_bytes(&w), t->now);
}

/* A fuzzer would guess neither the ID of the present link nor its count of records, so it gives only differences. */
static void describe_link(const struct target *t, uint8_t choice, uint32_t *id, uint32_t *records)
{
    const struct br_link *link =
        br_links_find_up(&t->engine->links, bruit_member_find(t->engine, br_bytes_text("a")), BR_LINK_DATA);
    *id = (link == NULL ? 0 : br_link_id(link)) ^ (uint32_t)(choice >> 7) << 1;
    *records = (link == NULL ? 0 : (uint32_t)link->sending.count) + 1 - choice % 8u;
}

/* The member's hello and its first frame on `stream`. With an odd `choice` it resumes the present link. */
static void greet(struct target *t, uint32_t stream, uint8_t choice, uint8_t records_choice)
{
    uint8_t buffer[BR_LINK_HELLO_SIZE_MAX], nonce[BR_LINK_NONCE_SIZE] = {++t->greetings};
    uint8_t first[11] = {1, [10] = choice >> 4};
    uint32_t id, records;
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_link_hello_encode(&w, &(struct br_link_hello){.from = br_bytes_text("a"),
                                                     .to = br_bytes_text("m"),
                                                     .nonce = br_bytes(nonce, sizeof nonce),
                                                     .channels = br_bytes_text("\0\6direct\1\5topic\2\2kv"),
                                                     .life = BR_TRAIT_LINKS,
                                                     .purpose = BR_LINK_DATA,
                                                     .receipts = 1});
    t->stream = stream;
    (void)bruit_recv_stream(t->engine, stream, br_writer_bytes(&w), t->now);
    pull(t);
    describe_link(t, records_choice, &id, &records);
    br_store_u32(first + 1, id);
    br_store_u32(first + 5, records);
    receive_frame(t, (struct br_link_frame){choice & 1 ? BR_LINK_RESUME : BR_LINK_WANT, 0,
                                            br_bytes(first, choice & 1 ? sizeof first : 1)});
}

static void accept_link(struct target *t, uint8_t choice, uint8_t records_choice)
{
    uint32_t stream = 0;
    (void)bruit_stream_accepted(t->engine, &peer_addr, &stream, t->now);
    greet(t, stream, choice, records_choice);
}

static void start(struct target *t)
{
    static const struct bruit_module *const modules[] = {&bruit_direct_module, &bruit_topic_module, &bruit_kv_module};
    static const uint8_t versions[] = {1, 5, 2, 2, 5, 5};
    struct bruit_config config;
    struct bruit_link link;
    bruit_config_lan(&config);
    config.name = br_bytes_text("m");
    config.advertise = (struct bruit_addr){.ip = {10, 0, 0, 1}, .size = 4, .port = 7946};
    config.modules = modules;
    config.module_count = sizeof modules / sizeof modules[0];
    config.probe_interval = config.push_pull_interval = 0;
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
    br_claim_own_capabilities(t->engine, bruit_member_find(t->engine, br_bytes_text("a")), UINT8_MAX);
    (void)bruit_direct_listen(t->engine, true, t->now);
    accept_link(t, 0, 0);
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

/* What the program does, so that the link has something to carry and a stop something to hand over. */
static void work(struct target *t, uint8_t kind, uint8_t size)
{
    struct bruit_bytes payload = br_bytes(zeros, size * (sizeof zeros / UINT8_MAX)), name = br_bytes_text("a");
    struct bruit_direct_message message;
    uint32_t request;
    if (kind % 4 == 0)
        (void)bruit_direct_request(t->engine, name, payload, 10 * BRUIT_SECOND, &request, t->now);
    else if (kind % 4 == 1)
        (void)bruit_topic_publish(t->engine, name, payload, t->now);
    else if (kind % 4 == 2)
        (void)bruit_kv_put(t->engine, name, payload, NULL, NULL, t->now);
    else if (bruit_direct_next(t->engine, &message, t->now))
        (void)bruit_direct_respond(t->engine, message.handle, payload, t->now);
}

static void invite(struct target *t, uint8_t choice)
{
    uint8_t packet[32];
    struct br_link_invitation invitation = {.from = br_bytes_text("a"), .to = br_bytes_text("m")};
    uint32_t records;
    struct br_writer w;
    describe_link(t, choice, &invitation.stalled, &records);
    br_writer_init(&w, packet, sizeof packet);
    br_link_invitation_encode(&w, &invitation);
    (void)bruit_recv_datagram(t->engine, &peer_addr, br_writer_bytes(&w), t->now);
}

static void step(struct target *t, uint8_t what, struct bruit_bytes bytes)
{
    struct br_reader r;
    uint32_t id, records;
    br_reader_init(&r, bytes);
    uint8_t a = br_read_u8(&r), b = br_read_u8(&r), receipt[5] = {[4] = b};
    switch ((enum step)(what % STEPS)) {
    case FRAME: receive_frame(t, (struct br_link_frame){a % 8, b % 4, br_reader_rest(&r)}); break;
    case RECEIPT:
        describe_link(t, a, &id, &records);
        br_store_u32(receipt, records);
        receive_frame(t, (struct br_link_frame){BR_LINK_RECEIPT, 0, br_bytes(receipt, sizeof receipt)});
        break;
    case ACCEPT: accept_link(t, a, b); break;
    case OPENED:
        (void)bruit_stream_opened(t->engine, t->dialled, t->now);
        pull(t);
        greet(t, t->dialled, a, b);
        break;
    case CLOSED:
        (void)bruit_stream_closed(t->engine, a & 1 ? t->dialled : t->stream, b & 1 ? BRUIT_ERESET : 0, t->now);
        break;
    case INVITATION: invite(t, a); break;
    case DATAGRAM: (void)bruit_recv_datagram(t->engine, &peer_addr, bytes, t->now); break;
    case WORK: work(t, a, b); break;
    case TIME: pass_time(t, a % 32); break;
    case STOP:
        (void)bruit_stop(t->engine, a & 1 ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART, STOP_LIMIT, BRUIT_SECOND, t->now);
        break;
    default: t->memory.fail_at = t->memory.count + 1 + a % 8;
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
    t.memory.fail_at = 0;
    if (bruit_is_stopping(t.engine)) {
        pass_time(&t, 45); /* the limit, and two stages of a goodbye */
        BR_ASSERT(t.has_stopped);
    }
    bruit_engine_free(t.engine);
    BR_ASSERT(t.memory.in_use == 0);
    return 0;
}
