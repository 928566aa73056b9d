/* Topics among whole engines. Every reader checks the promise: each message once and in order, or a gap. */
#include "module/topic/parts.h"
#include "support/planted.h"
#include "support/world.h"

#include <bruit/direct.h>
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
#define MESSAGES_MAX 2048
#define KIB ((size_t)1024)
#define MIB (1024 * KIB)

struct reader {
    uint64_t cursor;
    uint64_t messages, bytes, lost, gaps[BRUIT_GAP_UNKNOWN + 1];
    uint32_t writables, feed_count;
    bool is_asleep; /* it reads only when the test says so */
    struct {
        uint64_t id, next;
        uint64_t overruns; /* that the reader had had when it last read this feed */
    } feeds[FEEDS];
};

static struct reader readers[NODES];
/* Each message is another part of these random bytes, so that no two messages or pieces are alike. */
static uint8_t noise[BRUIT_TOPIC_MESSAGE_MAX + 1 + MESSAGES_MAX];
static struct {
    uint64_t feed, number;
    size_t size;
} published[MESSAGES_MAX]; /* by the place in `noise` at which the payload begins */
static uint32_t published_count;
static const struct bruit_module *const modules[] = {&bruit_topic_module};
static struct bruit_topic_options options;

static void check_order(struct reader *r, const struct bruit_topic_message *m)
{
    uint32_t i = 0;
    while (i < r->feed_count && r->feeds[i].id != m->feed)
        i++;
    assert_true(i < FEEDS);
    if (i < r->feed_count && r->gaps[BRUIT_GAP_OVERRUN] == r->feeds[i].overruns)
        assert_int_equal(m->number, r->feeds[i].next);
    else if (i < r->feed_count) /* an overrun allows one jump in each feed, and only forwards */
        assert_true(m->number >= r->feeds[i].next);
    r->feeds[i].overruns = r->gaps[BRUIT_GAP_OVERRUN];
    r->feed_count += i == r->feed_count;
    r->feeds[i].id = m->feed;
    r->feeds[i].next = m->number + (m->gap == BRUIT_GAP_NONE ? 1 : m->lost);
}

static void check_bytes(const struct bruit_topic_message *m)
{
    uint32_t i = 0;
    while (i < published_count && (published[i].feed != m->feed || published[i].number != m->number))
        i++;
    assert_true(i < published_count);
    assert_int_equal(m->payload.size, published[i].size);
    assert_true(m->payload.size == 0 || memcmp(m->payload.data, noise + i, m->payload.size) == 0);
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
        check_bytes(&m);
        r->messages++;
        r->bytes += m.payload.size;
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
    struct bruit_topic_message none; /* the reader replays: this call only moves its cursor from 0 to the log */
    assert_false(bruit_topic_next(w->nodes[node].engine, &readers[node].cursor, bruit_text(""), &none));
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
    published_count = 0;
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
    struct bruit_engine *engine = w->nodes[node].engine;
    struct bruit_topic_message m;
    uint64_t cursor = bruit_topic_newest(engine);
    assert_true(published_count < MESSAGES_MAX);
    int status =
        bruit_topic_publish(engine, bruit_text(topic), (struct bruit_bytes){noise + published_count, size}, w->now);
    if (status == 0) {
        assert_true(bruit_topic_next(engine, &cursor, bruit_text(topic), &m));
        published[published_count].feed = m.feed;
        published[published_count].number = m.number;
        published[published_count++].size = size;
    }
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

/* Returns the records on all links for 100 deliveries. Each one wakes a process, which is most of the CPU. */
static uint64_t records_for_100_deliveries(struct world *w, bruit_time pause)
{
    uint64_t before = w->stream_sends;
    for (int i = 0; i < 100; i++) {
        publish(w, 3, "a", 200);
        world_run(w, pause);
    }
    return (w->stream_sends - before) / (NODES - 1);
}

static void test_small_messages_cause_few_announcements_and_receipts(void **state)
{
    struct world *w = *state;
    w->latency = MS / 10;
    grow(w, NODES);
    publish(w, 3, "a", 200);
    world_run(w, 20 * S);
    assert_in_range(records_for_100_deliveries(w, 50 * MS), 100, 160);
    assert_in_range(records_for_100_deliveries(w, 2 * S), 100, 600);
    expect_all(w, 201);
}

static void test_members_with_heartbeats_carry_topics(void **state)
{
    struct world *w = *state;
    w->config.detector = BRUIT_DETECTOR_HEARTBEAT;
    grow(w, 4);
    publish(w, 1, "a", 100);
    world_run(w, 10 * S);
    expect_all(w, 1);
}

static size_t data_links_of(const struct world *w, uint32_t node)
{
    struct bruit_link link;
    size_t count = 0;
    for (size_t i = 0; bruit_link_get(w->nodes[node].engine, i, &link); i++)
        count += !link.is_watch;
    return count;
}

static void test_links_exist_only_while_there_are_feeds(void **state)
{
    struct world *w = *state;
    w->config.probe_interval = 20 * S;
    grow(w, 3);
    assert_int_equal(data_links_of(w, 0), 0);
    publish(w, 1, "a", 1);
    world_run(w, 3500 * S);
    assert_int_equal(data_links_of(w, 0), 2);
    world_run(w, 200 * S);
    assert_int_equal(data_links_of(w, 0), 0);
    assert_int_equal(stats_of(w, 0).feeds, 0);
    publish(w, 1, "a", 1);
    world_run(w, S);
    expect_all(w, 2);
}

static void test_members_without_the_module_are_stepped_over(void **state)
{
    static const struct bruit_module *const linking[] = {&bruit_direct_module};
    struct world *w = *state;
    for (uint32_t i = 0; i < NODES; i++) {
        struct bruit_config *config = &w->nodes[world_add(w)].config;
        config->modules = i % 11 == 0 ? modules : linking;
        config->module_count = i % 11 == 0 || i % 2 == 0;
        start(w, i);
    }
    grow(w, NODES);
    publish(w, 11, "a", 100);
    world_run(w, S);
    expect_all(w, 1);
    assert_int_equal(stats_of(w, 0).neighbours, 2);
    assert_int_equal(world_drops(w, 1), 0);
}

static void test_stopped_member_delays_nobody_for_a_second(void **state)
{
    struct world *w = *state;
    struct bruit_topic_feed feed;
    uint32_t parent = 1;
    grow(w, NODES);
    publish(w, 0, "a", 1);
    world_run(w, S);
    while (bruit_topic_feed_get(w->nodes[parent].engine, 0, &feed) && feed.children == 0)
        parent++;
    world_pause(w, parent);
    publish(w, 0, "a", 100 * KIB);
    world_run(w, 100 * MS);
    uint64_t served = 0;
    for (uint32_t i = 0; i < NODES; i++)
        served += readers[i].messages == 2;
    assert_true(served < NODES - 1);
    world_run(w, 800 * MS);
    expect_all(w, 2);
}

static void test_member_that_stops_during_a_run_of_messages_delays_none_for_a_second(void **state)
{
    struct world *w = *state;
    uint64_t sent = 0;
    grow(w, NODES);
    for (uint32_t stopped = 1; stopped < NODES; stopped++)
        for (uint32_t step = 0; step < 60 + stopped % 7; step++) {
            if (step == 10)
                world_pause(w, stopped);
            if (step == 35)
                world_resume(w, stopped);
            publish(w, 0, "a", 200);
            sent++;
            world_run(w, 50 * MS);
            for (uint32_t i = 0; i < NODES; i++)
                assert_true(i == stopped || sent - readers[i].messages < S / (50 * MS) - 1);
        }
}

static void test_publisher_is_held_back_for_less_than_a_second(void **state)
{
    struct world *w = *state;
    uint64_t sent = 0;
    grow(w, 2);
    publish(w, 0, "a", 1);
    world_run(w, S);
    world_pause(w, 1);
    for (; try_publish(w, 0, "a", MIB) == 0; sent++)
        world_run(w, 10 * MS);
    assert_in_range(sent, 4, 6);
    assert_int_equal(try_publish(w, 0, "b", 1), BRUIT_EFULL);
    assert_int_equal(readers[0].writables, 0);
    world_run(w, S);
    assert_int_equal(readers[0].writables, 1);
    publish(w, 0, "a", 1);
    world_resume(w, 1);
    world_run(w, S);
    expect_all(w, sent + 2);
}

static void test_newcomer_gets_what_is_kept_and_no_gap_for_the_rest(void **state)
{
    struct world *w = *state;
    options.keep_time = 20 * S;
    grow(w, 3);
    publish(w, 0, "a", 1);
    world_run(w, 30 * S);
    publish(w, 0, "a", 2);
    grow(w, 4);
    assert_int_equal(readers[3].bytes, 2);
    assert_int_equal(stats_of(w, 3).gaps, 0);
}

/* Returns the sizes of the messages that the reader has now, a decimal digit each. */
static uint64_t read_sizes(struct world *w, uint32_t node, struct bruit_topic_reader *reader)
{
    struct bruit_topic_message m;
    uint64_t sizes = 0;
    while (bruit_topic_read(w->nodes[node].engine, reader, &m, w->now))
        sizes = 10 * sizes + (m.gap == BRUIT_GAP_NONE ? m.payload.size : 9);
    return sizes;
}

static void test_reader_on_a_new_member_gets_what_it_has_asked_for(void **state)
{
    static const struct {
        uint32_t flags;
        uint64_t before, after;
    } cases[] = {{0, 0, 56}, {BRUIT_TOPIC_EXACT, 0, 5}, {BRUIT_TOPIC_EXACT | BRUIT_TOPIC_NEWEST, 3, 5}};
    struct bruit_topic_reader subscriptions[3], replay;
    struct world *w = *state;
    grow(w, 3);
    for (size_t size = 1; size <= 4; size++) {
        publish(w, size == 1, size < 4 ? "rules" : "rules-staging", size);
        world_run(w, 100 * MS);
    }
    start(w, world_add(w));
    struct bruit_engine *engine = w->nodes[3].engine;
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(bruit_topic_subscribe(engine, &subscriptions[i], bruit_text("rules"), cases[i].flags, w->now),
                         0);
    assert_int_equal(bruit_topic_subscribe(engine, &replay, bruit_text("rules-"), BRUIT_TOPIC_REPLAY, w->now), 0);
    world_run(w, 2 * S);
    assert_int_equal(read_sizes(w, 3, &replay), 4);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(read_sizes(w, 3, &subscriptions[i]), cases[i].before);
    publish(w, 0, "rules", 5);
    world_run(w, S);
    publish(w, 0, "rules-staging", 6);
    world_run(w, S);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(read_sizes(w, 3, &subscriptions[i]), cases[i].after);
    assert_int_equal(bruit_topic_subscribe(engine, &replay, bruit_text(""), BRUIT_TOPIC_EXACT, w->now), BRUIT_EINVAL);
}

/* A program takes a bare cursor on a member that has just started, and later reads from the cursor 0 too. */
static void test_bare_cursor_on_a_new_member_gets_no_old_message(void **state)
{
    struct world *w = *state;
    struct bruit_topic_message m;
    grow(w, 2);
    publish(w, 0, "a", 1);
    world_run(w, S);
    uint32_t node = world_add(w);
    readers[node].is_asleep = true;
    assert_int_equal(world_start(w, node), 0);
    struct bruit_engine *engine = w->nodes[node].engine;
    uint64_t cursor = bruit_topic_newest(engine), replay = 0;
    publish(w, 0, "a", 2);
    world_run(w, 10 * S);
    assert_int_equal(world_join(w, node, 0), 0);
    world_run(w, 2 * S);
    (void)bruit_topic_newest(engine); /* a second reader takes nothing from the first */
    assert_true(bruit_topic_next(engine, &cursor, bruit_text("a"), &m));
    assert_int_equal(m.payload.size, 2);
    assert_int_equal(cursor, bruit_topic_newest(engine));
    for (size_t size = 1; size <= 2; size++) {
        assert_true(bruit_topic_next(engine, &replay, bruit_text("a"), &m));
        assert_int_equal(m.payload.size, size);
    }
}

/* The reader's member gets all messages late, because its connections deliver nothing while it subscribes. */
static void test_reader_gets_all_that_is_published_after_it_subscribed_and_nothing_older(void **state)
{
    struct world *w = *state;
    struct bruit_topic_reader reader;
    struct br_rng rng;
    br_rng_init(&rng, test_seed(), "reader");
    grow(w, 3);
    publish(w, 0, "a", 1);
    for (int round = 0; round < 20; round++) {
        uint32_t before = br_rng_below(&rng, 4), after = br_rng_below(&rng, 4);
        uint64_t expected = 0;
        world_run(w, 6 * S);
        world_forget_lines(w, 2, true, true);
        for (uint32_t i = 0; i < before; i++) {
            publish(w, br_rng_below(&rng, 2), "a", 1);
            world_run(w, (30 + br_rng_below(&rng, 300)) * MS);
        }
        assert_int_equal(bruit_topic_subscribe(w->nodes[2].engine, &reader, bruit_text("a"), 0, w->now), 0);
        for (uint32_t i = 0; i < after; i++, expected = 10 * expected + 2) {
            publish(w, br_rng_below(&rng, 2), "a", 2);
            world_run(w, br_rng_below(&rng, 300) * MS);
        }
        world_run(w, 5 * S);
        assert_int_equal(read_sizes(w, 2, &reader), expected);
    }
}

static void test_cursor_is_overrun_only_by_its_own_topics_or_a_restart(void **state)
{
    struct world *w = *state;
    struct bruit_topic_message m;
    options.keep_bytes = 64 * KIB;
    grow(w, 1);
    uint64_t quiet = bruit_topic_newest(w->nodes[0].engine), busy = quiet, oldest = 0;
    for (int i = 0; i < 10; i++)
        publish(w, 0, "busy", 20 * KIB);
    assert_false(bruit_topic_next(w->nodes[0].engine, &quiet, bruit_text("quiet"), &m));
    assert_true(bruit_topic_next(w->nodes[0].engine, &busy, bruit_text("bu"), &m));
    assert_int_equal(m.gap, BRUIT_GAP_OVERRUN);
    assert_true(bruit_topic_next(w->nodes[0].engine, &oldest, bruit_text("bu"), &m));
    assert_int_equal(m.number, 8);
    world_kill(w, 0);
    world_run(w, S);
    start(w, 0);
    assert_true(bruit_topic_next(w->nodes[0].engine, &quiet, bruit_text("quiet"), &m));
    assert_int_equal(m.gap, BRUIT_GAP_OVERRUN);
}

static void test_reader_goes_on_in_order_after_each_overrun(void **state)
{
    struct world *w = *state;
    options.keep_bytes = 256 * KIB;
    grow(w, 3);
    readers[2].is_asleep = true;
    for (uint64_t round = 1; round <= 3; round++) {
        for (uint32_t i = 0; i < 20; i++) {
            publish(w, i % 2, "a", 40 * KIB);
            world_run(w, 300 * MS);
        }
        read_all(w, 2);
        assert_int_equal(readers[2].gaps[BRUIT_GAP_OVERRUN], round);
        assert_int_equal(readers[2].messages, 6 * round);
    }
    assert_int_equal(readers[1].messages, 60);
}

static void test_message_behind_half_a_message_has_its_own_bytes(void **state)
{
    struct world *w = *state;
    options.keep_time = 3 * S;
    grow(w, 2);
    publish(w, 0, "a", 1);
    world_run(w, S);
    w->latency = 100 * MS;
    uint64_t before = stats_of(w, 1).bytes_in;
    publish(w, 0, "a", 4 * MIB);
    while (stats_of(w, 1).bytes_in < before + 100 * KIB)
        world_run(w, MS);
    world_partition(w, 1, true);
    world_run(w, 20 * S);
    world_partition(w, 1, false);
    assert_int_equal(readers[1].gaps[BRUIT_GAP_EXPIRED], 1);
    w->latency = MS;
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 40 * S);
    publish(w, 0, "a", 4 * MIB);
    world_run(w, 2 * S);
    assert_int_equal(readers[1].bytes, 4 * MIB + 1);
}

static void test_publisher_that_restarts_every_five_seconds_harms_nobody(void **state)
{
    struct world *w = *state;
    options.feeds_max = 3;
    grow(w, 4);
    for (int life = 0; life < 8; life++) {
        publish(w, 0, "steady", 1);
        publish(w, 3, "restless", 1);
        world_run(w, 3 * S);
        world_kill(w, 3);
        start(w, 3);
        world_run(w, 2 * S);
    }
    world_kill(w, 3);
    expect_all(w, 16);
    assert_in_range(stats_of(w, 1).feeds_in_use, 2, 3);
}

static void test_refused_feed_is_a_gap_for_that_member_alone(void **state)
{
    struct world *w = *state;
    grow(w, 4);
    options.feeds_max = 1;
    assert_int_equal(bruit_topic_configure(w->nodes[2].engine, &options), 0);
    for (int i = 0; i < 6; i++) {
        publish(w, 0, i % 2 == 0 ? "first" : "sec\nond", 1);
        world_run(w, S);
    }
    assert_int_equal(readers[2].messages, 3);
    assert_int_equal(readers[2].lost, 3);
    assert_int_equal(readers[2].gaps[BRUIT_GAP_REFUSED], 3);
    assert_true(world_expect_trace(w, 2, "feeds_max is 1"));
    assert_int_equal(try_publish(w, 2, "own", 1), BRUIT_EBUSY);
    world_kill(w, 2);
    expect_all(w, 6);
}

static void test_feeds_beyond_the_table_are_a_gap_of_unknown_size(void **state)
{
    struct world *w = *state;
    char topic[16];
    grow(w, 2);
    options.feeds_max = 1;
    assert_int_equal(bruit_topic_configure(w->nodes[1].engine, &options), 0);
    for (int i = 0; i < 1100; i++) {
        (void)snprintf(topic, sizeof topic, "t%d", i);
        publish(w, 0, topic, 1);
    }
    world_run(w, 3 * S);
    assert_int_equal(stats_of(w, 1).feeds, 1026);
    assert_int_equal(readers[1].messages + readers[1].lost, 1026);
    assert_int_equal(readers[1].gaps[BRUIT_GAP_UNKNOWN], 1);
}

/* The busy publisher is stopped by feeds_max if its messages stay, and by the size of the table if they do not. */
static void test_publisher_with_a_topic_for_each_request_harms_no_other(void **state)
{
    struct world *w = *state;
    char topic[16];
    options.feeds_max = 40;
    options.keep_bytes = 64 * KIB;
    grow(w, 3);
    for (uint32_t round = 0, made = 0; round < 2; round++) {
        int status = 0;
        while (status == 0 && made < 2000) {
            (void)snprintf(topic, sizeof topic, "reply/%u", (unsigned)made++);
            status = try_publish(w, 0, topic, round == 0 ? 1 : 8 * KIB);
            world_run(w, 20 * MS);
            if (round == 1 && made < 100) /* Its large messages first have to push out the small ones. */
                (void)try_publish(w, 0, "reply/39", 8 * KIB);
            if (round == 1 && stats_of(w, 0).feeds < 2 * options.feeds_max + 512)
                status = 0;
        }
        assert_int_equal(status, BRUIT_EBUSY);
        assert_true(stats_of(w, 0).since_refusal < S);
        world_run(w, S);
        uint64_t before = readers[2].messages;
        publish(w, 1, round == 0 ? "quiet" : "another", 1);
        world_run(w, S);
        assert_int_equal(readers[2].messages, before + 1);
        assert_int_equal(readers[2].gaps[BRUIT_GAP_UNKNOWN], 0);
        assert_memory_equal(stats_of(w, 2).busiest.data, "n0", 2);
    }
}

static void test_member_that_was_apart_until_all_forgot_is_told(void **state)
{
    struct world *w = *state;
    w->config.probe_interval = 20 * S;
    grow(w, 3);
    world_partition(w, 2, true);
    publish(w, 0, "a", 1);
    world_run(w, 3800 * S);
    assert_int_equal(stats_of(w, 0).feeds, 0);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, 30 * S);
    assert_int_equal(readers[2].messages, 0);
    assert_int_equal(readers[2].gaps[BRUIT_GAP_UNKNOWN], 1);
    grow(w, 4);
    assert_int_equal(stats_of(w, 3).gaps, 0);
}

static void judge(struct world *w, uint32_t node, uint64_t ticket, enum bruit_topic_verdict verdict)
{
    assert_int_equal(bruit_topic_judge(w->nodes[node].engine, ticket, verdict, w->now), 0);
    world_settle(w, node);
    world_run(w, S);
}

/* n2 hears only through n1, which checks. */
static void test_checked_messages_wait_for_their_verdicts_in_order(void **state)
{
    struct world *w = *state;
    struct bruit_topic_message m[3];
    grow(w, 3);
    world_cut(w, 0, 2, true);
    assert_int_equal(bruit_topic_check(w->nodes[1].engine, bruit_text("tx"), true, w->now), 0);
    for (size_t i = 0; i < 3; i++)
        publish(w, 0, "tx/new", (i + 1) * 20000);
    publish(w, 0, "other", 1);
    world_run(w, S);
    for (size_t i = 0; i < 3; i++)
        assert_true(bruit_topic_next_unchecked(w->nodes[1].engine, &m[i]));
    judge(w, 1, m[2].cursor, BRUIT_TOPIC_ACCEPT);
    judge(w, 1, m[1].cursor, BRUIT_TOPIC_REJECT);
    assert_int_equal(readers[1].bytes + readers[2].bytes, 2);
    judge(w, 1, m[0].cursor, BRUIT_TOPIC_ACCEPT);
    for (size_t i = 1; i < 3; i++) {
        assert_int_equal(readers[i].bytes, 80001);
        assert_int_equal(readers[i].gaps[BRUIT_GAP_IGNORED], 1);
    }
    assert_int_equal(bruit_topic_judge(w->nodes[1].engine, m[0].cursor, BRUIT_TOPIC_ACCEPT, w->now), BRUIT_ENOENT);
}

static bool has_left(const struct world *w)
{
    return world_last_event(w, 1, BRUIT_EVENT_LEAVE_DONE) != NULL;
}

static void test_leave_waits_until_a_neighbour_has_the_last_message(void **state)
{
    struct world *w = *state;
    grow(w, 4);
    w->latency = 100 * MS;
    publish(w, 1, "a", 3 * MIB);
    world_leave(w, 1, 30 * S);
    assert_int_equal(try_publish(w, 1, "a", 1), BRUIT_ECLOSED);
    assert_true(world_wait(w, has_left, 20 * S));
    world_kill(w, 1);
    world_run(w, 10 * S);
    expect_all(w, 1);
}

static void test_mistakes_name_their_limit(void **state)
{
    struct world *w = *state;
    grow(w, 1);
    assert_int_equal(try_publish(w, 0, "", 1), BRUIT_EINVAL);
    assert_int_equal(try_publish(w, 0, "a", BRUIT_TOPIC_MESSAGE_MAX + 1), BRUIT_ETOOBIG);
    assert_non_null(strstr(bruit_topic_strerror(BRUIT_ETOOBIG), "8388608"));
    options.keep_time = S - 1;
    assert_int_equal(bruit_topic_configure(w->nodes[0].engine, &options), BRUIT_EINVAL);
    assert_int_equal(stats_of(w, 0).feeds, 0);
}

static uint64_t frame_bytes_for(struct world *w, const char *prefix, int topics)
{
    char topic[16];
    uint64_t before = stats_of(w, 1).bytes_in;
    for (int i = 0; i < topics; i++) {
        (void)snprintf(topic, sizeof topic, "%s%03d", prefix, i);
        publish(w, 0, topic, 10);
    }
    world_run(w, S);
    return stats_of(w, 1).bytes_in - before;
}

static void test_cost_is_linear_in_topics_and_nothing_at_rest(void **state)
{
    struct world *w = *state;
    struct bruit_topic_info info;
    grow(w, 4);
    publish(w, 0, "first", 10);
    world_run(w, S);
    uint64_t few = frame_bytes_for(w, "a", 30);
    assert_in_range(frame_bytes_for(w, "b", 300), few, 10 * few);
    assert_int_equal(frame_bytes_for(w, "c", 0), 0);
    assert_true(bruit_topic_get(w->nodes[1].engine, 330, &info));
    assert_true(info.messages == 1 && info.bytes == 10 && info.publishers == 1 && info.rate > 0 && info.lag == 0);
}

static void test_a_leave_right_after_the_join_hands_the_messages_over(void **state)
{
    struct world *w = *state;
    grow(w, 4);
    uint32_t job = world_add(w);
    start(w, job);
    publish(w, job, "a", 10);
    while (world_events(w, job, BRUIT_EVENT_JOIN_DONE, NULL, 0) == 0)
        world_run(w, MS);
    publish(w, job, "a", 10);
    world_leave(w, job, 5 * S);
    world_run(w, 6 * S);
    assert_int_equal(readers[0].messages, 2);
}

/* ---- these tests can fail: docs/spec/promises.md ---- */

enum bug {
    NO_BUG,
    ALWAYS_REPLAYS_TOPICS, /* each reader gets a replay */
    SKIPS_THE_CHECK,       /* no message waits for a verdict */
    KEEPS_ITS_PARENT,      /* the timer that ends the patience with a parent does nothing */
};

PLANT(int, bruit_topic_subscribe, struct bruit_engine *engine, struct bruit_topic_reader *reader,
      struct bruit_bytes name, uint32_t flags, bruit_time now)
{
    return __real_bruit_topic_subscribe(engine, reader, name,
                                        planted_bug == ALWAYS_REPLAYS_TOPICS ? BRUIT_TOPIC_REPLAY : flags, now);
}

PLANT(int, bruit_topic_check, struct bruit_engine *engine, struct bruit_bytes prefix, bool is_checked, bruit_time now)
{
    return planted_bug == SKIPS_THE_CHECK ? 0 : __real_bruit_topic_check(engine, prefix, is_checked, now);
}

PLANT(void, br_topic_review_due, struct br_topic *t)
{
    if (planted_bug != KEEPS_ITS_PARENT)
        __real_br_topic_review_due(t);
    else
        br_topic_set_timer(t, BR_TOPIC_TIMER_REVIEW, br_topic_now(t) + BR_TOPIC_SECOND);
}

static void test_planted_bugs_are_found(void **state)
{
    planted_state = *state;
    expect_test_finds(ALWAYS_REPLAYS_TOPICS,
                      test_reader_gets_all_that_is_published_after_it_subscribed_and_nothing_older, " != ");
    expect_test_finds(SKIPS_THE_CHECK, test_checked_messages_wait_for_their_verdicts_in_order,
                      "bruit_topic_next_unchecked");
    expect_test_finds(KEEPS_ITS_PARENT, test_stopped_member_delays_nobody_for_a_second, " != ");
}

int main(void)
{
    uint32_t word = 1;
    for (size_t i = 0; i < sizeof noise; i++) {
        word = word * 1664525 + 1013904223;
        noise[i] = (uint8_t)(word >> 24);
    }
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_all_get_messages_of_every_size_once),
        TEST(test_settled_feed_sends_each_byte_once),
        TEST(test_small_messages_cause_few_announcements_and_receipts),
        TEST(test_members_with_heartbeats_carry_topics),
        TEST(test_links_exist_only_while_there_are_feeds),
        TEST(test_members_without_the_module_are_stepped_over),
        TEST(test_stopped_member_delays_nobody_for_a_second),
        TEST(test_member_that_stops_during_a_run_of_messages_delays_none_for_a_second),
        TEST(test_publisher_is_held_back_for_less_than_a_second),
        TEST(test_newcomer_gets_what_is_kept_and_no_gap_for_the_rest),
        TEST(test_reader_on_a_new_member_gets_what_it_has_asked_for),
        TEST(test_bare_cursor_on_a_new_member_gets_no_old_message),
        TEST(test_reader_gets_all_that_is_published_after_it_subscribed_and_nothing_older),
        TEST(test_cursor_is_overrun_only_by_its_own_topics_or_a_restart),
        TEST(test_reader_goes_on_in_order_after_each_overrun),
        TEST(test_message_behind_half_a_message_has_its_own_bytes),
        TEST(test_publisher_that_restarts_every_five_seconds_harms_nobody),
        TEST(test_refused_feed_is_a_gap_for_that_member_alone),
        TEST(test_feeds_beyond_the_table_are_a_gap_of_unknown_size),
        TEST(test_publisher_with_a_topic_for_each_request_harms_no_other),
        TEST(test_member_that_was_apart_until_all_forgot_is_told),
        TEST(test_checked_messages_wait_for_their_verdicts_in_order),
        TEST(test_leave_waits_until_a_neighbour_has_the_last_message),
        TEST(test_mistakes_name_their_limit),
        TEST(test_cost_is_linear_in_topics_and_nothing_at_rest),
        TEST(test_a_leave_right_after_the_join_hands_the_messages_over),
        TEST(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
