/* The scene of the rule tests of direct messages: n0 has the module, and the test plays n1. */
#ifndef BR_TEST_ENGINE_CALLER_H
#define BR_TEST_ENGINE_CALLER_H

#include "base/bytes.h"
#include "support/puppet.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define FRAME_MAX 16368
#define HEAD_SIZE 13

enum { MESSAGE, REQUEST, MORE, REPLY, REPLY_MORE, ABANDON, MARK, ECHO, NOTHING = 255 };
enum { TAKEN, NOT_LISTENING, FULL, FAILED };

struct frame {
    uint8_t type;
    uint32_t id, value, size; /* of a head; `id` is also the number of a mark or an echo */
    size_t length;
};

static struct world *w;
static struct bruit_engine *engine;
static uint8_t payload[BRUIT_DIRECT_SIZE_MAX + 1];
static char answer[16];

static inline void say_head(uint8_t type, uint32_t id, uint32_t value, uint32_t size, const char *first)
{
    uint8_t frame[64];
    struct br_writer writer;
    br_writer_init(&writer, frame, sizeof frame);
    br_write_u8(&writer, type);
    br_write_u32(&writer, id);
    br_write_u32(&writer, value);
    br_write_u32(&writer, size);
    br_write_bytes(&writer, bruit_text(first));
    puppet_say(w, 1, br_writer_bytes(&writer));
}

static inline void say(const char *frame)
{
    puppet_say(w, 1, bruit_text(frame));
}

static inline void say_number(uint8_t type, uint32_t number)
{
    uint8_t frame[5] = {type};
    br_store_u32(frame + 1, number);
    puppet_say(w, 1, br_bytes(frame, sizeof frame));
}

static inline struct frame hear(void)
{
    struct bruit_bytes message;
    struct br_reader r;
    world_settle(w, 0);
    world_run(w, 2 * MS);
    if (!puppet_hear(w, 1, &message))
        return (struct frame){.type = NOTHING};
    br_reader_init(&r, message);
    struct frame frame = {.type = br_read_u8(&r), .length = message.size};
    frame.id = br_read_u32(&r);
    frame.value = br_read_u32(&r);
    frame.size = br_read_u32(&r);
    return frame;
}

static inline void expect_reply(uint32_t id, uint32_t status)
{
    struct frame frame = hear();
    assert_int_equal(frame.type, REPLY);
    assert_int_equal(frame.id, id);
    assert_int_equal(frame.value, status);
}

static inline bool takes(const char *text, struct bruit_direct_message *message)
{
    return bruit_direct_next(engine, message, w->now) && br_bytes_equal(message->payload, bruit_text(text));
}

static inline int try_request(const char *to, size_t size, bruit_time timeout, uint32_t *number)
{
    return bruit_direct_request(engine, bruit_text(to), br_bytes(payload, size), timeout, number, w->now);
}

static inline uint32_t request(size_t size, bruit_time timeout)
{
    uint32_t number;
    assert_int_equal(try_request("n1", size, timeout, &number), 0);
    return number;
}

/* The error of a call, or 1 while it runs. */
static inline int result_of(uint32_t number)
{
    world_settle(w, 0);
    const struct world_event *event = world_last_event(w, 0, BRUIT_EVENT_DIRECT_DONE);
    return event != NULL && event->request == number ? event->error : 1;
}

static inline void note_answer(struct world *world, uint32_t node, const struct bruit_event *event)
{
    (void)world;
    (void)node;
    if (event->type != BRUIT_EVENT_DIRECT_DONE)
        return;
    memset(answer, 0, sizeof answer);
    if (event->data.size > 0)
        memcpy(answer, event->data.data, event->data.size);
}

static inline uint64_t malformed(void)
{
    return world_stats(w, 0).drops[BRUIT_DROP_MALFORMED];
}

static inline int begin(void **state)
{
    (void)state;
    w = world_new(3);
    w->trace_level = BRUIT_TRACE_WARN;
    w->hears = note_answer;
    puppets_start(w, &bruit_direct_module, 1);
    engine = w->nodes[0].engine;
    return bruit_direct_listen(engine, true, w->now);
}

static inline int end(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, begin, end)

#endif
