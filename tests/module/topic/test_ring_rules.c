/* Whom a member dials for topics when addresses are IPv6, or others lack the module or cannot dial (wire/topics.md). */
#include "engine/engine.h"
#include "module/topic/parts.h"
#include "support/peer.h"

#include "module/topic/neighbours.h"

#include <stdio.h>

/* The others exist only in what the test says. */
static void begin_alone(void)
{
    static const struct bruit_module *const module = &bruit_topic_module;
    w = world_new(3);
    w->config.modules = &module;
    w->config.module_count = 1;
    w->config.probe_interval = w->config.push_pull_interval = w->config.early_sync_budget = 0;
    assert_int_equal(world_start(w, world_add(w)), 0);
    engine = w->nodes[0].engine;
    topic = "news";
}

static void say_alive(const char *name, struct bruit_addr addr)
{
    struct peer *peer = peer_new(w, 0, "p", 1);
    struct br_alive alive = peer_other(peer, name, 1, 1);
    alive.addr = br_bytes(addr.ip, addr.size);
    alive.port = addr.port;
    alive.life = 7u << 8 | BR_TRAIT_LINKS;
    peer_add_alive(peer, &alive);
    assert_int_equal(peer_send(peer), 0);
    peer_free(peer);
}

static void test_ring_0_takes_bytes_2_to_7_of_an_ipv6_address_and_a_mapped_one_as_ipv4(void **state)
{
    /* n0 is 10.0.0.1:7946, and 7946 is 0x1f0a. */
    const struct bruit_addr next = {.ip = {0x20, 1, 10, 0, 0, 1, 0x1f, 0x0b, [15] = 1}, .size = 16, .port = 1};
    const struct bruit_addr previous = {.ip = {[10] = 0xff, 0xff, 10, 0, 0, 1}, .size = 16, .port = 7945};
    const struct bruit_addr dialled = world_addr(0, 1, 7945);
    char name[8];
    (void)state;
    begin_alone();
    for (uint16_t i = 0; i < 100; i++) { /* these fill the other rings */
        (void)snprintf(name, sizeof name, "m%u", i);
        say_alive(name, world_addr(0, i % 2 * 2, (uint16_t)(1000 + i)));
    }
    say_alive("next", next);
    say_alive("previous", previous);
    publish(10);
    assert_true(world_line_to(w, &next) != NULL && world_line_to(w, &dialled) != NULL);
    assert_int_equal(w->connections, 8);
}

static void test_a_member_without_feeds_wants_no_neighbours(void **state)
{
    (void)state;
    begin_alone();
    say_alive("a", world_addr(8, 1, 7946));
    world_run(w, 20 * S);
    assert_int_equal(w->connections, 0);
    assert_int_equal(stats().neighbours_due, 0);
}

static void test_behind_a_neighbour_that_has_refused_the_feed_the_next_one_is_wanted_too(void **state)
{
    (void)state;
    begin_without_sessions(20);
    publish(10);
    uint64_t due = stats().neighbours_due;
    HELLO(1, .is_first = true, .wants = true);
    feed = THEIRS;
    HAVE(1, .offer = AT(2), .is_refused = true);
    assert_true(stats().neighbours == 1 && stats().neighbours_due >= due); /* which no longer counts n1 */
    world_run(w, 6 * S);
    assert_int_equal(next_read().gap, BRUIT_GAP_NONE);
    expect_gap(BRUIT_GAP_REFUSED, 1, 2);
    forget_heard();
    HELLO(1, .is_first = true, .wants = true);
    say(1, (struct br_topic_frame){.type = BR_TOPIC_WHAT});
    assert_true(hear(1).have.is_refused);
}

static void test_a_member_that_lacks_the_module_stays_stepped_over_while_the_cluster_grows(void **state)
{
    (void)state;
    begin_without_sessions(1);
    br_topic_set_lacks(bruit_engine_module(engine, &bruit_topic_module), bruit_member_find(engine, bruit_text("n1")),
                       true);
    puppets_start(w, &bruit_topic_module, 20);
    publish(10);
    assert_true(hear(1).hellos == 0 && hear(2).hello.wants);
}

static void test_a_neighbour_with_a_cheaper_route_becomes_the_parent_unless_it_may_be_below_us(void **state)
{
    (void)state;
    begin_with_a_parent(3);
    ASK(3, BR_TOPIC_PUSH, AT(1));
    HAVE(1, .offer = AT(1), .kept = 1, .cost = UINT32_MAX);
    send_piece(1, 2, 10, 0);
    assert_int_equal(hear(3).have.cost, UINT32_MAX);
    HAVE(2, .offer = AT(1), .kept = 1); /* from before the rise */
    HAVE(3, .offer = AT(2), .kept = 2); /* our child */
    assert_int_equal(parent(), 1);
    HAVE(2, .offer = AT(2), .kept = 2, .cost = 5);
    assert_int_equal(parent(), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_ring_0_takes_bytes_2_to_7_of_an_ipv6_address_and_a_mapped_one_as_ipv4),
        TEST(test_a_member_without_feeds_wants_no_neighbours),
        TEST(test_behind_a_neighbour_that_has_refused_the_feed_the_next_one_is_wanted_too),
        TEST(test_a_member_that_lacks_the_module_stays_stepped_over_while_the_cluster_grows),
        TEST(test_a_neighbour_with_a_cheaper_route_becomes_the_parent_unless_it_may_be_below_us),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
