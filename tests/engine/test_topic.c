/* Topics among whole engines. Every reader checks the promise: each message once and in order, or a gap. */
#include "support/world.h"

#include <bruit/topic.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define NODES 24
#define FEEDS 2048
#define KIB 1024u
#define MIB 1048576u

struct reader {
    uint64_t cursor;
    uint64_t messages, bytes, lost, gaps[BRUIT_GAP_UNKNOWN + 1];
    uint32_t writables, feed_count;
    bruit_time last_at;
    bool is_asleep;
    struct {
        uint64_t id, next;
    } feeds[FEEDS];
};

static struct reader readers[NODES];
static uint8_t payload[BRUIT_TOPIC_MESSAGE_MAX + 1];
static const struct bruit_module *const modules[] = {&bruit_topic_module};
static struct bruit_topic_options options;

static void check_order(struct reader *r, const struct bruit_topic_message *m)
{
    uint32_t i = 0;
    while (i < r->feed_count && r->feeds[i].id != m->feed)
        i++;
    assert_true(i < FEEDS);
    if (i < r->feed_count && r->gaps[BRUIT_GAP_OVERRUN] == 0)
        assert_int_equal(m->number, r->feeds[i].next);
    r->feed_count += i == r->feed_count;
    r->feeds[i].id = m->feed;
    r->feeds[i].next = m->number + (m->gap == BRUIT_GAP_NONE ? 1 : m->lost);
}

static void read_all(struct world *w, uint32_t node)
{
    struct reader *r = &readers[node];
    struct bruit_topic_message m;
    while (bruit_topic_next(w->nodes[node].engine, &r->cursor, bruit_text(""), &m)) {
        assert_int_equal(m.cursor, r->cursor);
        if (m.feed != 0)
            check_order(r, &m);
        r->gaps[m.gap]++;
        r->lost += m.lost;
        if (m.gap != BRUIT_GAP_NONE)
            continue;
        assert_true(m.payload.size == 0 || memcmp(m.payload.data, payload, m.payload.size) == 0);
        r->messages++;
        r->bytes += m.payload.size;
        r->last_at = w->now;
    }
}

static void hear(struct world *w, uint32_t node, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_TOPIC && !readers[node].is_asleep)
        read_all(w, node);
    readers[node].writables += event->type == BRUIT_EVENT_TOPIC_WRITABLE;
}

static void start(struct world *w, uint32_t node)
{
    assert_int_equal(world_start(w, node), 0);
    memset(&readers[node], 0, sizeof readers[node]);
    readers[node].cursor = bruit_topic_newest(w->nodes[node].engine);
    if (readers[node].cursor != 0)
        assert_int_equal(bruit_topic_configure(w->nodes[node].engine, &options), 0);
    assert_true(node == 0 || world_join(w, node, 0) == 0);
}

static int setup(void **state)
{
    struct world *w = *state = world_new(7);
    w->config.modules = modules;
    w->config.module_count = 1;
    w->trace_level = BRUIT_TRACE_WARN;
    w->hears = hear;
    w->latency = MS;
    bruit_topic_options_default(&options);
    return 0;
}

static int teardown(void **state)
{
    world_free(*state);
    return 0;
}

static void grow(struct world *w, uint32_t count)
{
    while (w->count < count)
        start(w, world_add(w));
    assert_true(world_wait_all_alive(w, 60 * S));
    world_run(w, 2 * S);
}

static int try_publish(struct world *w, uint32_t node, const char *topic, size_t size)
{
    int status = bruit_topic_publish(w->nodes[node].engine, bruit_text(topic),
                                     (struct bruit_bytes){payload, size}, w->now);
    world_settle(w, node);
    return status;
}

static void publish(struct world *w, uint32_t node, const char *topic, size_t size)
{
    assert_int_equal(try_publish(w, node, topic, size), 0);
}

static struct bruit_topic_stats stats_of(const struct world *w, uint32_t node)
{
    struct bruit_topic_stats stats;
    assert_int_equal(bruit_topic_stats_get(w->nodes[node].engine, &stats), 0);
    return stats;
}

static void expect_all(const struct world *w, uint64_t messages)
{
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i].engine == NULL || w->nodes[i].is_paused || readers[i].cursor == 0)
            continue;
        assert_int_equal(readers[i].messages, messages);
        assert_int_equal(stats_of(w, i).gaps, 0);
    }
}

static void test_all_get_messages_of_every_size_once(void **state)
{
    static const size_t sizes[] = {0, 1, 1024, 1025, 16320, 16321, 32640, MIB, BRUIT_TOPIC_MESSAGE_MAX};
    struct world *w = *state;
    grow(w, 6);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        publish(w, 1, "a", sizes[i]);
        world_run(w, 500 * MS);
        expect_all(w, i + 1);
    }
}

static void test_settled_feed_sends_each_byte_once(void **state)
{
    struct world *w = *state;
    grow(w, NODES);
    publish(w, 3, "a", 200);
    world_run(w, S);
    uint64_t before = w->stream_bytes;
    for (int i = 0; i < 20; i++) {
        publish(w, 3, "a", 10000);
        world_run(w, 20 * MS);
        expect_all(w, 2 + (uint64_t)i);
    }
    world_run(w, S);
    assert_in_range(w->stream_bytes - before, 20 * 10000 * (NODES - 1), 20 * 10000 * (NODES - 1) * 11 / 10);
}

int main(void)
{
    for (size_t i = 0; i < sizeof payload; i++)
        payload[i] = (uint8_t)(i % 251);
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_all_get_messages_of_every_size_once),
        TEST(test_settled_feed_sends_each_byte_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
