/*
 * An office of three members, and shops behind thin lines. A line must carry keys and messages about once
 * (docs/internals/decisions/0187-slow-lines.md). All bytes count, with the headers of IP.
 */
#include "base/bytes.h"
#include "support/kv.h"

#include <bruit/topic.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define OFFICES 3
#define SHOP OFFICES /* the first one */
#define TOTAL 1000000
#define RATE 32000 /* bytes a second */
#define SEGMENT 1448

enum way { DOWN, UP };

static struct world *w;
static uint8_t payload[TOTAL];
static struct {
    uint64_t rate;
    struct line {
        bruit_time free_at[OFFICES], datagrams_until;
        uint64_t bytes;
    } lines[WORLD_NODES_MAX][2];
    uint32_t sent; /* keys or messages */
    uint64_t read[WORLD_NODES_MAX], cursors[WORLD_NODES_MAX];
    bruit_time began_at;
} net;

/* The members that use a line share it evenly, as TCP does. Returns how long the bytes take. */
static bruit_time carry(uint32_t from, uint32_t to, size_t size)
{
    if ((from < SHOP) == (to < SHOP))
        return 0;
    uint32_t shop = to >= SHOP ? to : from, office = from + to - shop, users = 1;
    struct line *line = &net.lines[shop][shop == from];
    for (uint32_t other = 0; other < OFFICES; other++)
        users += other != office && line->free_at[other] > w->now;
    size += size > 0 ? 52 : 0;
    line->bytes += size;
    bruit_time *free_at = &line->free_at[office];
    *free_at = (*free_at > w->now ? *free_at : w->now) + users * size * S / net.rate;
    return *free_at - w->now;
}

/* Datagrams at up to the line's rate pass the queue, or each test would also be one of the failure detector. */
static bool passes(const struct world *world, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    if (world->cut[from][to] || (from < SHOP && to < SHOP))
        return true;
    bruit_time *until = &net.lines[to >= SHOP ? to : from][to < SHOP].datagrams_until;
    if (*until > world->now + S)
        return false;
    *until = (*until > world->now ? *until : world->now) + packet.size * S / net.rate;
    (void)carry(from, to, packet.size);
    return true;
}

static int end(void **state)
{
    (void)state;
    if (w != NULL)
        world_free(w);
    w = NULL;
    return 0;
}

static void begin_count(void)
{
    for (uint32_t shop = SHOP; shop < w->count; shop++)
        net.lines[shop][DOWN].bytes = net.lines[shop][UP].bytes = 0;
    net.began_at = w->now;
}

/* Several shops reach only the office. A single one is thus a member of a full mesh. */
static void begin(uint32_t shops, uint64_t rate)
{
    static const struct bruit_module *const modules[] = {&bruit_kv_module, &bruit_status_module, &bruit_topic_module};
    static struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.value_max = BRUIT_KV_LARGE_VALUE_MAX;
    kv_options = &options;
    end(NULL);
    memset(&net, 0, sizeof net);
    net.rate = rate;
    w = kv_world(1);
    w->config.modules = modules;
    w->config.module_count = 3;
    w->trace_level = BRUIT_TRACE_WARN;
    w->queues = carry;
    w->passes = passes;
    w->segment = SEGMENT;
    for (uint32_t i = 0; i < OFFICES + shops; i++) {
        (void)world_add(w);
        for (uint32_t other = SHOP; other < i; other++)
            world_cut(w, i, other, true);
        kv_start(w, i);
    }
    world_run(w, 40 * S);
    assert_true(world_all_alive(w));
    begin_count();
}

static bool have_all_keys(const struct world *world)
{
    for (uint32_t node = 0; node < world->count; node++)
        if (world->nodes[node].engine != NULL && kv_stat(world, node).keys != net.sent)
            return false;
    return true;
}

static bool have_all_messages(const struct world *world)
{
    struct bruit_topic_message m;
    bool have_all = true;
    for (uint32_t node = 0; node < world->count; node++) {
        if (world->nodes[node].is_paused)
            continue;
        for (; bruit_topic_next(world->nodes[node].engine, &net.cursors[node], bruit_text(""), &m); net.read[node]++)
            assert_int_equal(m.gap, BRUIT_GAP_NONE);
        have_all &= net.read[node] == net.sent;
    }
    return have_all;
}

/* As an agent does: each write waits for its second copy. */
static void write_keys(uint32_t writer, uint32_t count)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .policy = BRUIT_KV_SAFE};
    for (uint32_t i = 0, request; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%u", net.sent++);
        struct bruit_bytes value = br_bytes(payload, TOTAL / count);
        assert_int_equal(bruit_kv_put(w->nodes[writer].engine, world_bytes(key), value, &how, &request, w->now), 0);
        world_settle(w, writer);
        while (kv_done(writer, request) == NULL)
            world_run(w, MS);
    }
}

static void publish(uint32_t publisher, uint32_t count, size_t size)
{
    struct bruit_engine *engine = w->nodes[publisher].engine;
    for (uint32_t i = 0; i < count; i++, net.sent++) {
        assert_int_equal(bruit_topic_publish(engine, bruit_text("t"), br_bytes(payload, size), w->now), 0);
        world_settle(w, publisher);
    }
}

/* The limits are in percent of TOTAL, and hold for each line. */
static void expect_copies(world_condition has_arrived, unsigned down, unsigned up)
{
    uint64_t most[2] = {0};
    for (unsigned i = 0; i < 300 && !has_arrived(w); i++)
        world_run(w, S);
    assert_true(has_arrived(w));
    unsigned seconds = (unsigned)((w->now - net.began_at) / S);
    world_run(w, 5 * S);
    for (uint32_t shop = SHOP; shop < w->count; shop++)
        for (enum way way = DOWN; way <= UP; way++)
            most[way] = net.lines[shop][way].bytes > most[way] ? net.lines[shop][way].bytes : most[way];
    print_message("%u members, %u items: %u %% down, %u %% up, %u s\n", w->count, net.sent,
                  (unsigned)(100 * most[DOWN] / TOTAL), (unsigned)(100 * most[UP] / TOTAL), seconds);
    assert_in_range(100 * most[DOWN] / TOTAL, 0, down);
    assert_in_range(100 * most[UP] / TOTAL, 0, up);
}

static void test_keys_of_any_size_cross_a_line_once(void **state)
{
    (void)state;
    static const uint32_t counts[] = {2, 10, 100, 1000};
    for (uint32_t shops = 1; shops <= 6; shops += 5)
        for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
            begin(shops, RATE);
            write_keys(0, counts[i]);
            expect_copies(have_all_keys, 130, 20);
        }
}

static void test_keys_cross_other_rates_once(void **state)
{
    (void)state;
    for (uint64_t rate = RATE / 2; rate <= 4 * RATE; rate *= 8) {
        begin(6, rate);
        write_keys(0, 10);
        expect_copies(have_all_keys, 130, 20);
    }
}

static void test_a_newcomer_copies_the_store_once(void **state)
{
    (void)state;
    for (uint32_t count = 2; count <= 2000; count *= 1000) {
        begin(0, RATE);
        write_keys(0, count);
        world_run(w, 10 * S);
        kv_start(w, world_add(w));
        begin_count();
        expect_copies(have_all_keys, 130, 20);
    }
}

/* Several members of the office may fetch each key, but none again and again. */
static void test_keys_of_a_shop_reach_all(void **state)
{
    (void)state;
    for (uint32_t shops = 1; shops <= 6; shops += 5) {
        begin(shops, RATE);
        write_keys(SHOP, 10);
        expect_copies(have_all_keys, 150, 450);
    }
}

static void test_messages_cross_a_line_once(void **state)
{
    (void)state;
    for (uint32_t shops = 1; shops <= 6; shops += 5)
        for (uint32_t count = 1; count <= 1000; count *= 1000) {
            begin(shops, RATE);
            publish(0, count, TOTAL / count);
            expect_copies(have_all_messages, 130, 20);
        }
}

static void test_a_message_of_a_shop_goes_up_once(void **state)
{
    (void)state;
    for (uint32_t shops = 1; shops <= 6; shops += 5) {
        begin(shops, RATE);
        publish(SHOP, 1, TOTAL);
        expect_copies(have_all_messages, 150, 150);
    }
}

static void test_a_shop_leaves_a_parent_that_is_paused(void **state)
{
    (void)state;
    begin(1, RATE);
    publish(0, 1, TOTAL / 4);
    world_run(w, 3 * S);
    world_pause(w, 0);
    assert_true(world_wait(w, have_all_messages, 20 * S));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_keys_of_any_size_cross_a_line_once, end),
        cmocka_unit_test_teardown(test_keys_cross_other_rates_once, end),
        cmocka_unit_test_teardown(test_a_newcomer_copies_the_store_once, end),
        cmocka_unit_test_teardown(test_keys_of_a_shop_reach_all, end),
        cmocka_unit_test_teardown(test_messages_cross_a_line_once, end),
        cmocka_unit_test_teardown(test_a_message_of_a_shop_goes_up_once, end),
        cmocka_unit_test_teardown(test_a_shop_leaves_a_parent_that_is_paused, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
