/* What a member finds out about its paths: the largest datagram that arrives, and whether any does. */
#include "codec/addr.h"
#include "engine/engine.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static struct world *w;
static struct br_path *path;
static size_t mtu;        /* of all that n0 sends */
static unsigned large;    /* datagrams of n0 above 400 bytes */
static uint64_t deaf_set; /* by bit: the members that get no datagram of n0 */

static bool passes(const struct world *world, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)world;
    large += from == 0 && packet.size > 400;
    return from != 0 || (packet.size <= mtu && (to >= 64 || !(deaf_set >> to & 1)));
}

static void begin(uint32_t count)
{
    w = world_new(7);
    bruit_config_standard_modules(&w->config);
    world_cluster(w, count);
    assert_true(world_wait_all_alive(w, 30 * S));
    world_run(w, 20 * S);
    path = &w->nodes[0].engine->path;
    w->passes = passes;
    mtu = SIZE_MAX;
    deaf_set = large = 0;
}

static int end(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static uint32_t slot_of(uint32_t node)
{
    return bruit_member_find(w->nodes[0].engine, bruit_text(w->nodes[node].name));
}

static void note_datagram(size_t size)
{
    assert_int_equal(bruit_tick(w->nodes[0].engine, w->now), 0);
    br_path_sent(path, slot_of(1), size);
    assert_int_equal(bruit_tick(w->nodes[0].engine, w->now), 0);
    world_settle(w, 0);
}

static void test_a_good_path_costs_one_large_ping_in_five_seconds(void **state)
{
    (void)state;
    begin(2);
    note_datagram(500);
    world_run(w, S);
    assert_int_equal(large, 0);
    for (unsigned i = 0; i < 11; i++) {
        note_datagram(501);
        world_run(w, S);
        assert_int_equal(large, 1 + i / 5);
    }
    assert_int_equal(world_drops(w, 0) + world_drops(w, 1), 0);
}

static void test_the_limit_falls_at_the_first_sign_and_is_tried_again_after_ten_minutes(void **state)
{
    static const size_t mtus[] = {1399, 1339, 1219, 999, 749, 499};
    static const uint32_t limits[] = {1340, 1220, 1000, 750, 500, 500};
    (void)state;
    begin(2);
    uint32_t top = path->size;
    for (size_t i = 0; i < 6; i++) {
        mtu = mtus[i];
        note_datagram(501);
        world_run(w, 1100 * MS);
        assert_true(path->size == limits[i] && path->size_confirmed == (i == 0 ? top : limits[i - 1]));
        world_run(w, 4500 * MS);
        assert_int_equal(path->size_confirmed, limits[i]);
    }
    mtu = SIZE_MAX;
    world_run(w, 590 * S);
    assert_int_equal(path->size, 500);
    world_run(w, 10 * S);
    assert_int_equal(path->size, top);
    large = 0;
    world_run(w, 700 * S);
    assert_int_equal(large, 0);
}

static void test_a_short_loss_of_large_datagrams_lowers_nothing_for_good(void **state)
{
    (void)state;
    begin(2);
    uint32_t top = path->size;
    mtu = 1000;
    note_datagram(501);
    world_run(w, 2 * S);
    assert_true(path->size < top);
    mtu = SIZE_MAX;
    world_run(w, S);
    assert_int_equal(path->size, top);
}

static bool is_silent(uint32_t node)
{
    return br_path_is_silent(path, &w->nodes[node].addr);
}

static void test_a_path_without_datagrams_is_silent_until_its_first_ack(void **state)
{
    (void)state;
    begin(6);
    deaf_set = 1 << 1 | 1 << 2;
    world_run(w, 30 * S);
    assert_true(is_silent(1) && is_silent(2) && !is_silent(3) && !br_path_is_cut_off(path));
    deaf_set = 1 << 1;
    world_run(w, 15 * S);
    assert_true(is_silent(1) && !is_silent(2));
    deaf_set = 0;
    world_run(w, 15 * S);
    assert_false(br_path_has_silent(path));
}

/* n1 comes back at another address, and pings n0 over a stream. That says nothing about its old address. */
static void test_a_ping_from_another_address_blames_no_firewall(void **state)
{
    (void)state;
    begin(3);
    struct bruit_addr moved = world_addr(9, 9, 7946);
    uint8_t buffer[128];
    struct br_writer writer;
    br_writer_init(&writer, buffer, sizeof buffer);
    br_ping_encode(&writer, &(struct br_ping){.seq = 1,
                                              .node = world_bytes("n0"),
                                              .source_addr = br_addr_ip(&moved),
                                              .source_port = moved.port,
                                              .source_node = world_bytes("n1")});
    world_pause(w, 1);
    int line = world_dial(w, 0, &moved);
    assert_true(line >= 0);
    world_line_write(w, &w->lines[line], br_writer_bytes(&writer));
    world_run(w, 2500 * MS);
    assert_int_equal(world_traced(w, 0, "answers over TCP"), 0);
    assert_false(is_silent(1));
}

static void test_a_member_without_datagrams_greets_many_at_first_and_then_two(void **state)
{
    uint64_t connections = 0;
    (void)state;
    begin(12);
    mtu = 0;
    for (bruit_time until = w->now + 60 * S; !br_path_is_cut_off(path); world_run(w, 10 * MS)) {
        assert_true(w->now < until);
        connections = world_stats(w, 0).streams_out;
    }
    world_run(w, 10 * MS);
    assert_in_range(world_stats(w, 0).streams_out - connections, 11, 12);
    world_run(w, 4970 * MS);
    connections = world_stats(w, 0).streams_out;
    world_run(w, 1020 * MS); /* until the next probe, which may add a stream of its own */
    assert_in_range(world_stats(w, 0).streams_out - connections, 2, 3);
    mtu = SIZE_MAX;
    world_run(w, 10 * S);
    assert_false(br_path_is_cut_off(path));
}

#define TEST(name) cmocka_unit_test_teardown(name, end)

/* Else it would stay in the queue for ever, and wake the member for each round. */
static void test_news_that_is_longer_than_the_path_allows_uses_up_its_transmissions(void **state)
{
    static const uint8_t meta[BRUIT_META_MAX];
    (void)state;
    begin(2);
    mtu = 500;
    note_datagram(501);
    world_run(w, 10 * S);
    assert_int_equal(path->size_confirmed, 500);
    assert_int_equal(bruit_set_meta(w->nodes[0].engine, br_bytes(meta, sizeof meta), w->now), 0);
    world_settle(w, 0);
    world_run(w, 10 * S);
    assert_int_equal(br_gossip_count(&w->nodes[0].engine->gossip), 0);
}

/* The streams to n1 hang, and its next probe is many seconds away. */
static void test_messages_that_wait_for_streams_leave_as_datagrams_once_these_arrive_again(void **state)
{
    static const uint8_t message[450] = {200};
    (void)state;
    begin(20);
    struct bruit_engine *engine = w->nodes[0].engine;
    deaf_set = 1 << 1;
    br_path_doubt(path, slot_of(1));
    world_run(w, 3 * S);
    assert_true(is_silent(1));
    w->nodes[1].dial_error = BRUIT_ETIMEOUT;
    for (unsigned i = 0; i < 2000 + BRUIT_PEER_STREAMS_MAX; i++)
        assert_int_equal(br_carry_send(engine, &w->nodes[1].addr, br_bytes(message, sizeof message)), 0);
    world_settle(w, 0);
    world_run(w, 2 * S);
    assert_int_equal(engine->courier.count, 2000);
    assert_int_equal(br_ring_count(&path->silent), 1);
    deaf_set = large = 0;
    world_run(w, 1500 * MS);
    assert_int_equal(engine->courier.count, 0);
    assert_in_range(large, 2000, 2010);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_good_path_costs_one_large_ping_in_five_seconds),
        TEST(test_the_limit_falls_at_the_first_sign_and_is_tried_again_after_ten_minutes),
        TEST(test_a_short_loss_of_large_datagrams_lowers_nothing_for_good),
        TEST(test_a_path_without_datagrams_is_silent_until_its_first_ack),
        TEST(test_messages_that_wait_for_streams_leave_as_datagrams_once_these_arrive_again),
        TEST(test_a_ping_from_another_address_blames_no_firewall),
        TEST(test_a_member_without_datagrams_greets_many_at_first_and_then_two),
        TEST(test_news_that_is_longer_than_the_path_allows_uses_up_its_transmissions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
