/* The scene of the rule tests of topics: n0 has the module, and the test plays its neighbours. */
#ifndef BR_TEST_ENGINE_TOPIC_NEIGHBOURS_H
#define BR_TEST_ENGINE_TOPIC_NEIGHBOURS_H

#include "module/topic/wire.h"
#include "support/puppet.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define AT(messages) br_topic_position(messages, 0)
#define THEIRS 77 /* a feed that n1 publishes */
#define LARGE 300000

/* What a neighbour has got since the last look, with the last frame of each type. */
struct heard {
    unsigned hellos, whats, haves, pieces, named, asks;
    unsigned marks; /* in the last frame of that type */
    struct br_topic_forgotten last_mark;
    struct br_topic_hello hello;
    struct br_topic_have have, ask;
    struct br_topic_piece first_piece, piece;
};

static struct world *w;
static enum bruit_detector detector = BRUIT_DETECTOR_SWIM;
static struct bruit_engine *engine;
static struct bruit_topic_reader reader;
static uint64_t feed; /* that the frames are about */
static const char *publisher, *topic;
static uint64_t life;
static bruit_time said_at; /* when n0 got the last frame */
static uint64_t bytes_said, bytes_heard;
static uint8_t payload[LARGE];

static inline void say(uint32_t node, struct br_topic_frame frame)
{
    static uint8_t buffer[BR_TOPIC_FRAME_MAX];
    struct br_writer writer;
    br_writer_init(&writer, buffer, sizeof buffer);
    frame.feed = frame.feed == 0 ? feed : frame.feed;
    frame.life = life;
    frame.publisher = bruit_text(publisher);
    frame.topic = bruit_text(topic);
    br_topic_frame_encode(&writer, &frame);
    bytes_said += br_writer_size(&writer);
    said_at = w->now + w->latency;
    puppet_say(w, node, br_writer_bytes(&writer));
}

#define HELLO(node, ...) say(node, (struct br_topic_frame){.type = BR_TOPIC_HELLO, .hello = {__VA_ARGS__}})
#define HAVE(node, ...) \
    say(node, (struct br_topic_frame){.type = BR_TOPIC_HAVE, .has_names = true, .have = {__VA_ARGS__}})
#define ASK(node, mode_, from_) HAVE(node, .offer = (from_), .asks = true, .mode = (mode_), .from = (from_))

#define PIECE(node, ...) \
    say(node, (struct br_topic_frame){.type = BR_TOPIC_PIECE, .has_names = true, .piece = {__VA_ARGS__}})

static inline void send_piece(uint32_t node, uint64_t number, uint32_t size, uint32_t index)
{
    struct br_topic_piece piece = {
        .number = number, .size = size, .index = index, .bytes = {payload, br_topic_piece_size(size, index)}};
    say(node, (struct br_topic_frame){.type = BR_TOPIC_PIECE, .has_names = true, .piece = piece});
}

static inline void hear_marks(struct heard *heard, struct bruit_bytes marks)
{
    struct br_reader r;
    br_reader_init(&r, marks);
    for (heard->marks = 0; br_reader_left(&r) > 0; heard->marks++)
        heard->last_mark = br_topic_read_forgotten(&r);
}

static inline struct heard hear(uint32_t node)
{
    struct heard heard = {0};
    struct br_topic_frame frame;
    for (struct bruit_bytes message; puppet_hear(w, node, &message); bytes_heard += message.size) {
        assert_true(br_topic_frame_decode(&frame, message));
        heard.named += frame.has_names;
        heard.whats += frame.type == BR_TOPIC_WHAT;
        if (frame.type == BR_TOPIC_HELLO && ++heard.hellos > 0)
            heard.hello = frame.hello;
        if (frame.type == BR_TOPIC_HAVE && ++heard.haves > 0)
            heard.have = frame.have;
        if (frame.type == BR_TOPIC_HAVE && frame.have.asks && ++heard.asks > 0)
            heard.ask = frame.have;
        if (frame.type == BR_TOPIC_PIECE && ++heard.pieces == 1)
            heard.first_piece = frame.piece;
        if (frame.type == BR_TOPIC_PIECE)
            heard.piece = frame.piece;
        if (frame.type == BR_TOPIC_MARKS)
            hear_marks(&heard, frame.marks);
    }
    return heard;
}

static inline void forget_heard(void)
{
    for (uint32_t node = 1; node < w->count; node++)
        if (w->nodes[node].engine != NULL)
            (void)hear(node);
}

static inline void expect_silence(uint32_t node)
{
    struct heard heard = hear(node);
    assert_int_equal(heard.hellos + heard.whats + heard.haves + heard.pieces, 0);
}

#define assert_asked(node, mode_, from_)            \
    do {                                            \
        struct heard heard_ = hear(node);           \
        assert_true(heard_.asks > 0);               \
        assert_int_equal(heard_.ask.mode, (mode_)); \
        assert_int_equal(heard_.ask.from, (from_)); \
    } while (0)

static inline struct bruit_topic_stats stats(void)
{
    struct bruit_topic_stats out;
    assert_int_equal(bruit_topic_stats_get(engine, &out), 0);
    return out;
}

static inline struct bruit_topic_feed first_feed(void)
{
    struct bruit_topic_feed out;
    assert_true(bruit_topic_feed_get(engine, 0, &out));
    return out;
}

static inline uint32_t parent(void)
{
    return first_feed().parent == 0 ? 0 : (uint32_t)(bruit_member_name(engine, first_feed().parent).data[1] - '0');
}

static inline struct bruit_topic_message next_read(void)
{
    struct bruit_topic_message message;
    assert_true(bruit_topic_read(engine, &reader, &message, w->now));
    return message;
}

static inline bool is_all_read(void)
{
    struct bruit_topic_message message;
    return !bruit_topic_read(engine, &reader, &message, w->now);
}

static inline void publish(size_t size)
{
    assert_int_equal(bruit_topic_publish(engine, bruit_text(topic), (struct bruit_bytes){payload, size}, w->now), 0);
    feed = first_feed().id;
    world_settle(w, 0);
    world_run(w, 5 * MS);
}

static inline void configure(bruit_time keep_time, size_t keep_bytes)
{
    struct bruit_topic_options options;
    bruit_topic_options_default(&options);
    options.keep_time = keep_time;
    options.keep_bytes = keep_bytes;
    assert_int_equal(bruit_topic_configure(engine, &options), 0);
}

static inline void begin_without_sessions(uint32_t neighbours)
{
    w = world_new(3);
    w->trace_level = BRUIT_TRACE_WARN;
    w->config.detector = detector;
    puppets_start(w, &bruit_topic_module, neighbours);
    engine = w->nodes[0].engine;
    feed = THEIRS;
    publisher = "n1";
    topic = "news";
    life = 7;
    bytes_said = bytes_heard = 0;
    assert_int_equal(bruit_topic_subscribe(engine, &reader, bruit_text(""), BRUIT_TOPIC_REPLAY, w->now), 0);
}

static inline void begin(uint32_t neighbours)
{
    begin_without_sessions(neighbours);
    for (uint32_t node = 1; node <= neighbours; node++)
        HELLO(node, .is_first = true, .wants = true);
    forget_heard();
}

/* n1 is the parent, and has brought the first message. The others are quiet. */
static inline void begin_with_a_parent(uint32_t neighbours)
{
    begin(neighbours);
    send_piece(1, 1, 10, 0);
    for (uint32_t node = 2; node <= neighbours; node++)
        ASK(node, BR_TOPIC_QUIET, AT(1));
    world_run(w, S);
    assert_int_equal(next_read().number, 1);
    assert_int_equal(parent(), 1);
    forget_heard();
}

static inline int end(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static inline void expect_gap(enum bruit_gap gap, uint64_t number, uint64_t lost)
{
    struct bruit_topic_message message = next_read();
    assert_int_equal(message.gap, gap);
    assert_int_equal(message.number, number);
    assert_int_equal(message.lost, lost);
}

static inline void judge(uint64_t number, enum bruit_topic_verdict verdict)
{
    struct bruit_topic_message message;
    assert_true(bruit_topic_next_unchecked(engine, &message));
    assert_int_equal(message.number, number);
    assert_int_equal(bruit_topic_judge(engine, message.cursor, 3, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_topic_judge(engine, message.cursor, verdict, w->now), 0);
    assert_int_equal(bruit_topic_judge(engine, message.cursor, verdict, w->now), BRUIT_ENOENT);
    world_settle(w, 0);
    world_run(w, 5 * MS);
}

static inline bool has_stopped(void)
{
    world_run(w, 300 * MS);
    return world_last_event(w, 0, BRUIT_EVENT_STOP_DONE) != NULL;
}

static inline void limit_feeds(uint32_t feeds_max, bruit_time keep_time)
{
    struct bruit_topic_options options;
    bruit_topic_options_default(&options);
    options.feeds_max = feeds_max;
    options.keep_time = keep_time;
    assert_int_equal(bruit_topic_configure(engine, &options), 0);
}

static inline size_t events(uint32_t type)
{
    world_settle(w, 0);
    return world_events(w, 0, type, NULL, 0);
}

/* Runs until the last nanosecond before `time`, at which `condition` must not hold yet, and then until `time`. */
#define assert_begins_at(time, condition) \
    do {                                  \
        bruit_time time_ = (time);        \
        assert_true(w->now < time_);      \
        world_run_until(w, time_ - 1);    \
        assert_false(condition);          \
        world_run_until(w, time_);        \
        assert_true(condition);           \
    } while (0)

/* n0 sends its next frame exactly at `time`. It has arrived afterwards. */
static inline void expect_frame_at(bruit_time time)
{
    uint64_t sent = stats().bytes_out;
    assert_begins_at(time, stats().bytes_out > sent);
    world_run(w, 5 * MS);
}

#define TEST(function) cmocka_unit_test_teardown(function, end)

#endif
