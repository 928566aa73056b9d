/* Topics among sites with long and thin lines between them. The member n is at the site n % net.sites, and n0
 * publishes. Every reader checks that it gets each message once and in order, without a gap. */
#include "codec/serf.h"
#include "module/topic/state.h"
#include "support/world.h"

#include <bruit/topic.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define THIN 500000 /* bytes a second */
#define SLOW 30000
#define NOBODY UINT32_MAX

static struct world *w;
static enum bruit_detector detector = BRUIT_DETECTOR_SWIM;
static struct {
    uint32_t sites;
    uint64_t rate;    /* of each line between two sites; 0: any */
    uint32_t slow[2]; /* the member whose links send only SLOW, and the member whose links take only SLOW */
    bruit_time slow_until[WORLD_NODES_MAX], busy_until[3][3];
    uint64_t crossed; /* bytes between sites */
    uint64_t published, read[WORLD_NODES_MAX], cursors[WORLD_NODES_MAX];
    bruit_time longest; /* that a message took to a member that is not slow */
} net;

static bruit_time travels(const struct world *world, uint32_t from, uint32_t to, size_t size)
{
    static const bruit_time one_way[3][3] = {{0, 40, 125}, {40, 0, 75}, {125, 75, 0}};
    (void)world;
    (void)size;
    return one_way[from % net.sites % 3][to % net.sites % 3] * MS;
}

static bruit_time occupy(bruit_time *until, size_t size, uint64_t rate)
{
    *until = (*until > w->now ? *until : w->now) + size * S / rate;
    return *until - w->now;
}

static bruit_time queues(uint32_t from, uint32_t to, size_t size)
{
    uint32_t a = from % net.sites, b = to % net.sites;
    net.crossed += a == b ? 0 : size + (size + 1447) / 1448 * 104; /* TCP's header and acknowledgement */
    if (from == net.slow[0] || to == net.slow[1])
        return occupy(&net.slow_until[from == net.slow[0] ? to : from], size, SLOW);
    return a == b || net.rate == 0 ? 0 : occupy(&net.busy_until[a][b], size, net.rate);
}

static void hear(struct world *world, uint32_t node, const struct bruit_event *event)
{
    struct bruit_topic_message m;
    bruit_time born;
    while (event->type == BRUIT_EVENT_TOPIC &&
           bruit_topic_next(world->nodes[node].engine, &net.cursors[node], bruit_text(""), &m)) {
        assert_int_equal(m.gap, BRUIT_GAP_NONE);
        assert_int_equal(m.number, ++net.read[node]);
        memcpy(&born, m.payload.data, sizeof born);
        if (node != net.slow[0] && node != net.slow[1] && world->now - born > net.longest)
            net.longest = world->now - born;
    }
}

static void tag_zones(void)
{
    for (uint32_t node = 0; node < w->count; node++) {
        uint8_t meta[32];
        char zone[16];
        struct br_writer writer;
        (void)snprintf(zone, sizeof zone, "z%u", (unsigned)(node % net.sites));
        br_writer_init(&writer, meta, sizeof meta);
        struct br_serf_tag tag = {bruit_text("zone"), bruit_text(zone)};
        assert_int_equal(br_serf_tags_encode(&writer, &tag, 1), 0);
        assert_int_equal(bruit_set_meta(w->nodes[node].engine, br_writer_bytes(&writer), w->now), 0);
        world_settle(w, node);
    }
}

static int end(void **state)
{
    (void)state;
    if (w != NULL)
        world_free(w);
    w = NULL;
    return 0;
}

static void begin(uint32_t members, uint32_t sites, bool has_tags)
{
    static const struct bruit_module *const module = &bruit_topic_module;
    end(NULL);
    memset(&net, 0, sizeof net);
    net.sites = sites;
    net.slow[0] = net.slow[1] = NOBODY;
    w = world_new(1);
    w->config.modules = &module;
    w->config.module_count = 1;
    w->config.detector = detector;
    w->trace_level = BRUIT_TRACE_WARN;
    w->hears = hear;
    w->travels = travels;
    w->queues = queues;
    for (uint32_t i = 0; i < members; i++) {
        struct world_node *node = &w->nodes[world_add(w)];
        node->addr = node->config.advertise = world_addr((uint8_t)(i % sites), (uint8_t)(i + 1), 7946);
        assert_int_equal(world_start(w, i), 0);
    }
    if (has_tags)
        tag_zones();
    for (uint32_t i = 0; i < 2 * members; i++) { /* the second join tells of those that came later */
        assert_true(i % members == 0 || world_join(w, i % members, 0) == 0);
        world_run(w, i % members == 0 ? S : 10 * MS);
    }
    world_run(w, sites < members ? 15 * S : S); /* the syncs after a join would count as crossed bytes */
    assert_true(world_wait_all_alive(w, 60 * S));
}

static bool have_all_read(const struct world *world)
{
    for (uint32_t node = 0; node < world->count; node++)
        if (world->nodes[node].engine != NULL && !world->nodes[node].is_paused && node != net.slow[1] &&
            net.read[node] < net.published)
            return false;
    return true;
}

/* Waits until all have the messages. Returns the bytes between sites, in percent of one copy for each other site. */
static uint64_t publish(unsigned count, size_t size, bruit_time pause)
{
    static uint8_t payload[BRUIT_TOPIC_MESSAGE_MAX];
    net.crossed = net.longest = 0;
    for (unsigned i = 0; i < count; i++, net.published++) {
        memcpy(payload, &w->now, sizeof w->now);
        assert_int_equal(bruit_topic_publish(w->nodes[0].engine, bruit_text("t"), br_bytes(payload, size), w->now), 0);
        world_settle(w, 0);
        world_run(w, pause);
    }
    assert_true(world_wait(w, have_all_read, 100 * S));
    uint64_t percent = 100 * net.crossed / (count * size * (net.sites - 1));
    print_message("%u x %zu B: %u %% crossed, at most %u ms\n", count, size, (unsigned)percent,
                  (unsigned)(net.longest / MS));
    return percent;
}

static bool is_parent(uint32_t parent, uint32_t child)
{
    const struct bruit_engine *engine = w->nodes[child].engine;
    struct bruit_topic_feed feed;
    return engine != NULL && !w->nodes[child].is_paused && bruit_topic_feed_get(engine, 0, &feed) &&
           br_bytes_equal(bruit_member_name(engine, feed.parent), bruit_text(w->nodes[parent].name));
}

/* The one member of the site whose parent is at another site. */
static uint32_t entry_of(uint32_t site)
{
    uint32_t entry = NOBODY;
    for (uint32_t node = site; node < w->count; node += net.sites)
        for (uint32_t other = 0; other < w->count; other++)
            if (other % net.sites != site && is_parent(other, node)) {
                assert_int_equal(entry, NOBODY);
                entry = node;
            }
    assert_int_not_equal(entry, NOBODY);
    return entry;
}

static void test_the_bytes_between_zones_do_not_grow_with_the_members(void **state)
{
    (void)state;
    begin(9, 3, true);
    uint64_t few = publish(100, 1000, 100 * MS);
    begin(18, 3, true);
    uint64_t many = publish(100, 1000, 100 * MS);
    assert_true(many <= 250 && many <= few * 5 / 4);
    publish(20, 1000, 100 * MS);
    assert_true(net.longest < 140 * MS);
}

static void test_a_thin_line_carries_a_stream_with_and_without_zones(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        begin(i < 2 ? 8 : 16, 2, i % 2 == 0);
        net.rate = THIN;
        assert_true(publish(100, 60000, 200 * MS) <= (i % 2 == 0 ? 160u : 250u));
        assert_true(net.longest < (i % 2 == 0 ? 4 : 12) * S);
    }
}

static void test_a_thin_line_carries_large_messages_with_and_without_zones(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        begin(12, 2, i == 0);
        net.rate = THIN;
        assert_true(publish(1, 6000000, S) <= 200);
        assert_true(publish(4, 1000000, 4 * S) <= 200);
    }
}

static void test_zones_may_be_set_while_messages_flow(void **state)
{
    (void)state;
    begin(18, 3, false);
    uint64_t before = publish(30, 1000, 100 * MS);
    tag_zones();
    publish(60, 1000, 100 * MS);
    assert_true(publish(30, 1000, 100 * MS) <= 200 && before > 200);
}

static void test_another_member_replaces_an_entry_that_is_killed_or_paused(void **state)
{
    (void)state;
    begin(18, 3, true);
    publish(30, 2000, 100 * MS);
    for (unsigned i = 0; i < 4; i++) {
        (i < 2 ? world_kill : world_pause)(w, entry_of(1 + i % 2));
        publish(50, 2000, 100 * MS);
        assert_true(net.longest < 3 * S);
    }
}

static void test_a_slow_entry_is_left_for_good(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        begin(12, 3, true);
        publish(30, 10000, 100 * MS);
        net.slow[i % 2] = entry_of(1 + i / 2);
        publish(80, 10000, 100 * MS);
        assert_true(net.longest < 4 * S);
        publish(50, 10000, 100 * MS);
        assert_true(net.longest < S);
    }
}

/* Between two messages a slow member catches up, and its route looks as good as any. */
static void test_a_slow_member_does_not_win_its_zone_back(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 6; i++) {
        begin(9, 3, true);
        net.slow[i % 2] = 1 + i / 2 * 3;
        publish(6, 100000, 5 * S);
        publish(4, 100000, 5 * S);
        assert_true(net.longest < 300 * MS);
    }
}

static void test_messages_go_round_a_line_that_is_down(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        begin(12, 3, true);
        if (i < 2)
            publish(30, 2000, 100 * MS);
        for (uint32_t a = 0; a < w->count; a += 3)
            for (uint32_t b = 1 + i % 2; b < w->count; b += 3)
                world_cut(w, a, b, true);
        publish(80, 2000, 100 * MS);
        assert_true(net.longest < 5 * S);
        assert_true(publish(80, 2000, 100 * MS) <= 250 && net.longest < S);
    }
}

static void test_one_blocked_pair_leaves_the_zones_in_use(void **state)
{
    (void)state;
    begin(18, 3, true);
    const struct br_topic *topic = bruit_engine_module(w->nodes[0].engine, &bruit_topic_module);
    for (unsigned i = 0; i < 2; i++) {
        world_cut(w, 1, 4, i == 0); /* neighbours by address */
        publish(40, 1000, 5 * S);
        assert_true(publish(30, 1000, 100 * MS) <= 200);
        assert_int_equal(topic->alarm_until != 0, i == 0);
    }
}

/* Members of 0.7 do the same, and all must agree on the rings. */
static void test_with_heartbeats_the_rings_ignore_zones(void **state)
{
    (void)state;
    detector = BRUIT_DETECTOR_HEARTBEAT;
    begin(18, 3, true);
    detector = BRUIT_DETECTOR_SWIM;
    publish(40, 1000, S);
    assert_true(publish(30, 1000, 100 * MS) > 200);
}

static void test_the_rings_keep_their_zones_while_a_neighbour_restarts(void **state)
{
    (void)state;
    begin(33, 3, true);
    (void)publish(10, 1000, S);
    assert_int_equal(bruit_stop(w->nodes[1].engine, BRUIT_STOP_RESTART, 30 * S, S, w->now), 0);
    world_settle(w, 1);
    world_run(w, 100 * MS);
    world_kill(w, 1);
    (void)publish(20, 1000, S);
    const struct br_topic *topic = bruit_engine_module(w->nodes[0].engine, &bruit_topic_module);
    assert_int_equal(topic->alarm_until, 0);
}

static void test_messages_reach_100_members_in_100_zones(void **state)
{
    (void)state;
    begin(100, 100, true);
    assert_true(publish(3, 20000, 100 * MS) <= 200);
}

#define TEST(function) cmocka_unit_test_teardown(function, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_bytes_between_zones_do_not_grow_with_the_members),
        TEST(test_a_thin_line_carries_a_stream_with_and_without_zones),
        TEST(test_a_thin_line_carries_large_messages_with_and_without_zones),
        TEST(test_zones_may_be_set_while_messages_flow),
        TEST(test_another_member_replaces_an_entry_that_is_killed_or_paused),
        TEST(test_a_slow_entry_is_left_for_good),
        TEST(test_a_slow_member_does_not_win_its_zone_back),
        TEST(test_messages_go_round_a_line_that_is_down),
        TEST(test_one_blocked_pair_leaves_the_zones_in_use),
        TEST(test_with_heartbeats_the_rings_ignore_zones),
        TEST(test_the_rings_keep_their_zones_while_a_neighbour_restarts),
        TEST(test_messages_reach_100_members_in_100_zones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
