/* The rules of spread/gossip.h and broadcast.h for storms, bursts, and messages that are only for peers. */
#include "spread/broadcast.h"
#include "spread/gossip.h"
#include "spread/ring.h"

#define GRID (200 * MS)
#define BIT(place) (UINT32_C(1) << (place))
#define ROOM 1000

static struct br_gossip gossip;
static struct br_broadcast broadcast;
static struct br_scratch scratch;
static struct br_wire wire;
static struct br_packet_builder builder;
static uint8_t buffer[65536];

static void begin(uint32_t members)
{
    begin_ring(members);
    br_scratch_init(&scratch, &core->alloc);
    br_gossip_init(&gossip, core, core->now);
    br_broadcast_init(&broadcast, core);
    br_broadcast_set_room(&broadcast, ROOM);
    core->now = gossip.phase + 1; /* the grid is far */
}

/* Members whose bit is in `peers` have the capability 2. */
static void begin_mixed(uint32_t members, uint32_t peers)
{
    begin(members);
    core->capabilities = 3;
    for (uint32_t place = 0; place < members; place++)
        br_view_set_capabilities(&core->view, ring[place], peers & BIT(place) ? 3 : 1);
}

static int end(void **state)
{
    (void)state;
    br_gossip_verify(&gossip);
    (void)br_broadcast_verify(&broadcast);
    br_broadcast_fini(&broadcast);
    br_gossip_fini(&gossip);
    br_scratch_fini(&scratch);
    test_core_fini(&t);
    return 0;
}

static struct br_packet_builder *new_packet(void)
{
    br_packet_begin(&builder, &wire, &scratch, buffer, sizeof buffer, false);
    return &builder;
}

static void tell_alive(uint32_t place)
{
    assert_int_equal(br_gossip_alive(&gossip, test_core_record(&t, ring[place]), 1, core->now), 0);
}

static void tell_storm_join(uint32_t place)
{
    assert_int_equal(br_gossip_join_once(&gossip, test_core_record(&t, ring[place]), 1, core->now), 0);
}

static uint32_t first_target;

/* The places that the next round goes to. */
static uint32_t next_round(void)
{
    struct br_send send;
    uint32_t places = 0;
    core->now = br_gossip_deadline(&gossip);
    br_gossip_tick(&gossip, core->now);
    while (br_gossip_next(&gossip, &send)) {
        first_target = places == 0 ? place_of(send.slot) : first_target;
        places |= BIT(place_of(send.slot) % 32);
    }
    return places;
}

/* ---- storms and bursts ---- */

static void test_joins_are_a_storm_beyond_sixteen_until_they_have_paused_for_at_most_two_seconds(void **state)
{
    (void)state;
    begin(2);
    for (int round = 0; round < 2; round++, core->now += 60 * S) {
        for (int joins = 1; joins <= 100; joins++)
            assert_int_equal(br_gossip_count_join(&gossip, core->now), joins > 16);
        assert_true(br_gossip_is_storm(&gossip, core->now + 1500 * MS));
        assert_false(br_gossip_is_storm(&gossip, core->now + 2 * S));
    }
}

static void test_a_storm_widens_the_grid_for_two_seconds_but_not_for_other_news(void **state)
{
    (void)state;
    begin(300);
    br_gossip_slow_down(&gossip, core->now);
    assert_int_equal(br_gossip_slowness(&gossip, core->now + 2 * S - 1), 3);
    assert_int_equal(br_gossip_slowness(&gossip, core->now + 2 * S), 1);
    tell_storm_join(5);
    assert_int_equal(br_gossip_deadline(&gossip), gossip.phase + 3 * GRID);
    (void)next_round();
    assert_int_equal(br_gossip_deadline(&gossip), gossip.phase + 6 * GRID);
    br_gossip_wake_peers(&gossip, 2, false, core->now);
    br_gossip_wake_peers(&gossip, 2, false, core->now);
    (void)next_round();
    (void)next_round();
    assert_int_equal(br_gossip_deadline(&gossip), gossip.phase + 7 * GRID);

    core->now = gossip.phase + 8 * GRID - 1;
    br_gossip_wake_peers(&gossip, 0, false, core->now);
    tell_alive(5);
    br_gossip_tick(&gossip, core->now);
    assert_int_equal(br_gossip_deadline(&gossip), core->now + 1);
}

static void test_in_a_small_cluster_the_joins_of_a_storm_are_eager(void **state)
{
    (void)state;
    begin(99);
    br_gossip_slow_down(&gossip, core->now);
    assert_int_equal(br_gossip_slowness(&gossip, core->now), 1);
    tell_storm_join(5);
    assert_true(br_gossip_deadline(&gossip) < core->now + BR_GOSSIP_JITTER);
}

static void test_in_a_burst_the_next_round_comes_at_the_rate_of_bursts_and_goes_to_the_successors_again(void **state)
{
    (void)state;
    begin(30);
    br_gossip_hurry(&gossip, core->now);
    assert_int_equal(gossip.next_round, BRUIT_NEVER);
    br_gossip_wake(&gossip, true, true, core->now);
    for (int round = 0; round < 5; round++) {
        assert_true(next_round() & BIT(1));
        br_gossip_hurry(&gossip, core->now);
        assert_int_equal(br_gossip_deadline(&gossip), core->now + S * 3 * 1400 / BR_GOSSIP_BURST_RATE);
    }
    (void)next_round();
    gossip.eager = false;
    br_gossip_hurry(&gossip, core->now);
    assert_int_equal(br_gossip_deadline(&gossip), gossip.phase + GRID);
}

static void test_only_eager_rounds_are_paid_from_the_budget_of_eager_rounds(void **state)
{
    (void)state;
    begin(30);
    br_gossip_wake(&gossip, true, true, core->now); /* eager, but withdrawn */
    br_gossip_wake(&gossip, false, false, core->now);
    br_gossip_wake(&gossip, true, false, core->now);
    (void)next_round();
    br_gossip_sent(&gossip, BR_GOSSIP_EAGER_BURST, core->now);
    br_gossip_wake(&gossip, true, true, core->now);
    assert_true(br_gossip_deadline(&gossip) < core->now + BR_GOSSIP_JITTER_MODULES);
    (void)next_round();
    br_gossip_sent(&gossip, BR_GOSSIP_EAGER_BURST, core->now);
    br_gossip_wake(&gossip, true, true, core->now);
    assert_int_equal(br_gossip_deadline(&gossip), gossip.phase + 2 * GRID);
}

static void test_forgetting_ends_all_rumours_and_their_round(void **state)
{
    (void)state;
    struct br_send send;
    begin(5);
    tell_alive(1);
    tell_alive(2);
    gossip.watch = UINT32_MAX;
    assert_int_equal(br_gossip_watch(&gossip, test_core_name_number(&t, ring[1])), 1);
    br_gossip_wake(&gossip, true, false, core->now);
    br_gossip_tick(&gossip, br_gossip_deadline(&gossip));
    br_gossip_forget(&gossip);
    assert_true(br_gossip_count(&gossip) == 0 && br_gossip_next_done(&gossip) == 1);
    assert_false(br_gossip_next(&gossip, &send));
    assert_int_equal(br_gossip_deadline(&gossip), gossip.phase + GRID);
}

/* ---- targets ---- */

static void test_those_of_the_last_round_come_last_and_the_nearest_is_told_again_only_with_news(void **state)
{
    (void)state;
    begin(30);
    br_gossip_wake(&gossip, true, true, core->now);
    assert_true(next_round() & BIT(1));
    br_gossip_wake(&gossip, true, true, core->now);
    uint32_t second = next_round();
    assert_int_equal(second & (BIT(1) | BIT(2)), BIT(1) | BIT(2));
    assert_int_equal(next_round() & second, 0);
    assert_true(next_round() & BIT(1));

    br_gossip_wake(&gossip, false, false, core->now); /* after a pause, nobody counts as told */
    br_gossip_wake(&gossip, true, true, core->now);
    (void)next_round();
    assert_int_equal(first_target, 1);
}

static void test_with_one_target_a_round_is_left_to_chance_and_with_two_one_of_them(void **state)
{
    (void)state;
    for (uint32_t fan_out = 1; fan_out <= 2; fan_out++) {
        unsigned to_successors = 0;
        if (fan_out > 1)
            end(NULL);
        begin(30);
        core->config.gossip_nodes = fan_out;
        for (uint32_t place = 1; place <= 2 && fan_out == 1; place++)
            believe(place, BRUIT_SUSPECT);
        for (int round = 0; round < 20; round++) {
            tell_alive(9);
            to_successors += (unsigned)__builtin_popcount(next_round() & (BIT(1) | BIT(2) | BIT(3)));
        }
        assert_in_range(to_successors, 20 * (fan_out - 1), 20 * (fan_out - 1) + 7);
    }
}

static void test_in_a_mixed_cluster_peers_have_rounds_of_their_own(void **state)
{
    (void)state;
    const uint32_t peers = BIT(0) | BIT(4) | BIT(6) | BIT(8) | BIT(9) | BIT(11);
    begin_mixed(12, peers);
    believe(11, BRUIT_DEAD);
    br_gossip_wake_peers(&gossip, 2, false, core->now);
    assert_int_equal(br_gossip_deadline(&gossip), gossip.phase + GRID);
    for (int round = 0; round < 6; round++) {
        assert_int_equal(next_round() & ~(peers - BIT(0) - BIT(11)), 0);
        assert_true(br_gossip_is_for_peers(&gossip) && (round > 0 || first_target == 4));
    }
    tell_alive(3);
    (void)next_round();
    assert_false(br_gossip_is_for_peers(&gossip));
    for (int round = 0; round < 3; round++) {
        (void)next_round();
        assert_true(br_gossip_is_for_peers(&gossip) && br_gossip_deadline(&gossip) == core->now);
        (void)next_round();
        assert_false(br_gossip_is_for_peers(&gossip));
    }
}

static void test_if_all_live_members_are_peers_one_round_tells_both_kinds_of_news(void **state)
{
    (void)state;
    begin_mixed(4, BIT(0) | BIT(1) | BIT(2));
    believe(3, BRUIT_DEAD);
    br_gossip_wake_peers(&gossip, 0, true, core->now);
    assert_int_equal(gossip.next_round, BRUIT_NEVER);
    br_gossip_wake_peers(&gossip, 2, true, core->now);
    assert_int_equal(next_round(), BIT(1) | BIT(2));
    assert_false(br_gossip_is_for_peers(&gossip));
}

/* ---- packets ---- */

static int check_alive(void *context, enum br_message_type type, struct bruit_bytes body)
{
    struct br_alive alive;
    *(size_t *)context += BR_PACKET_MESSAGE_OVERHEAD + 1 + body.size;
    if (type == BR_ALIVE)
        assert_true(br_alive_decode(&alive, body) == 0 && alive.capabilities == 255);
    return 0;
}

/* The rumour that waits takes exactly the room that it claims. */
static void expect_exact_size(void)
{
    size_t size, sum = 0, claimed = br_gossip_fill(&gossip, new_packet(), ROOM);
    assert_int_equal(br_packet_finish(&builder, &size), 0);
    struct br_packet_sink sink = {.context = &sum, .leaf = check_alive};
    assert_int_equal(br_packet_open(&wire, &scratch, br_bytes(buffer, size), &sink, NULL), 0);
    assert_int_equal(sum, claimed);
}

static void test_a_rumour_has_room_for_the_largest_values_of_our_own_keys(void **state)
{
    (void)state;
    begin(3);
    core->capabilities = 1;
    core->life = UINT32_MAX;
    core->more = core->view.more[ring[1]] = BR_MORE_KEPT;
    br_view_set_capabilities(&core->view, ring[1], 255);
    br_view_set_life(&core->view, ring[1], UINT32_MAX);
    core->view.cause[ring[1]] = br_cause_make(BRUIT_CAUSE_CRASHED, 15);
    uint32_t name = test_core_name_number(&t, ring[1]);
    tell_alive(1);
    expect_exact_size();
    assert_int_equal(br_gossip_suspect(&gossip, name, 1, br_bytes_text("m0"), core->now), 0);
    expect_exact_size();
    assert_int_equal(br_gossip_dead(&gossip, name, 1, br_bytes_text("m0"), core->now), 0);
    expect_exact_size();
}

static uint64_t add(size_t size, uint32_t order)
{
    uint64_t handle;
    assert_int_equal(br_broadcast_add(&broadcast, br_bytes(buffer, size), order, &handle), 0);
    return handle;
}

static size_t fill(size_t room, uint8_t capabilities)
{
    (void)br_broadcast_fill(&broadcast, new_packet(), room, capabilities, false);
    return builder.count;
}

static void test_a_packet_has_at_most_255_messages_and_only_these_count_as_sent(void **state)
{
    (void)state;
    begin(300);
    for (uint32_t place = 1; place <= 256; place++) {
        tell_alive(place);
        (void)add(1, 0);
    }
    (void)br_gossip_fill(&gossip, new_packet(), sizeof buffer - 1000);
    assert_true(builder.count == 255 && gossip.queue.untold == 1);
    assert_true(fill(sizeof buffer - 1000, 0) == 255 && br_broadcast_has_untold(&broadcast));
    assert_true(core->counters.user_out == 255 && core->counters.user_bytes_out == 255);
}

static void test_a_message_for_peers_is_sent_as_often_as_their_number_requires(void **state)
{
    (void)state;
    begin_mixed(12, BIT(0));
    uint64_t handle = add(10, br_broadcast_order_of(2));
    assert_int_equal(br_broadcast_peers(&broadcast) | br_broadcast_untold_peers(&broadcast), 0);
    br_view_set_capabilities(&core->view, ring[1], 3);
    assert_true(br_broadcast_peers(&broadcast) == 2 && br_broadcast_untold_peers(&broadcast) == 2);
    assert_false(br_broadcast_waits(&broadcast) || br_broadcast_has_untold(&broadcast));
    assert_int_equal(fill(ROOM, 1), 0);
    for (int sent = 0; sent < 4; sent++) { /* and not 8, as among twelve */
        assert_int_equal(br_broadcast_next_done(&broadcast), 0);
        assert_int_equal(fill(ROOM, 3), 1);
        assert_int_equal(br_broadcast_untold_peers(&broadcast), 0);
    }
    assert_int_equal(br_broadcast_next_done(&broadcast), handle);
}

static void test_all_queues_share_the_room_of_a_packet_to_the_byte(void **state)
{
    (void)state;
    const size_t each = 100 + BR_BROADCAST_OVERHEAD;
    begin_mixed(12, 0xfff);
    (void)add(100, 0);
    (void)add(100, br_broadcast_order_of(1));
    (void)add(100, br_broadcast_order_of(2));
    assert_int_equal(fill(2 * each - 1, 3), 1);
    assert_int_equal(fill(3 * each - 1, 3), 2);
    assert_int_equal(br_broadcast_fill(&broadcast, new_packet(), 3 * each, 3, false), 3 * each);
}

static void test_a_message_for_peers_that_fits_no_packet_causes_no_round_until_something_changes(void **state)
{
    (void)state;
    begin_mixed(3, 7);
    (void)add(ROOM, br_broadcast_order_of(2));
    assert_true(fill(ROOM - 1, 3) == 0 && br_broadcast_peers(&broadcast) == 2);
    assert_true(fill(ROOM, 3) == 0 && br_broadcast_peers(&broadcast) == 0);
    br_broadcast_set_room(&broadcast, ROOM + 1);
    assert_int_equal(br_broadcast_peers(&broadcast), 2);
    assert_true(fill(ROOM + 1, 3) == 0 && br_broadcast_peers(&broadcast) == 0);
    (void)add(1, br_broadcast_order_of(2));
    assert_int_equal(br_broadcast_peers(&broadcast), 2);
}

static void test_sixteen_queries_and_events_are_a_burst_until_the_last_has_gone(void **state)
{
    (void)state;
    uint64_t handles[16];
    begin(3);
    (void)add(1, 0);
    for (uint32_t i = 0; i < 16; i++) {
        assert_false(br_broadcast_is_burst(&broadcast));
        handles[i] = add(1, 1 + i % 2);
    }
    for (uint32_t i = 0; i < 16; i++) {
        assert_true(br_broadcast_is_burst(&broadcast));
        br_broadcast_withdraw(&broadcast, handles[i]);
    }
    assert_false(br_broadcast_is_burst(&broadcast));
}

static void test_the_places_of_messages_that_are_done_are_used_again(void **state)
{
    (void)state;
    size_t memory = 0;
    begin(3);
    for (int round = 0; round < 50; round++) {
        uint64_t handles[3] = {add(1, 0), add(1, 0), add(1, 0)};
        for (int i = 0; i < 3; i++)
            br_broadcast_withdraw(&broadcast, handles[i]);
        for (int i = 0; i < 4; i++)
            assert_int_equal(br_broadcast_next_done(&broadcast), i < 3 ? handles[i] : 0);
        assert_true(round == 0 || t.memory.in_use == memory);
        memory = t.memory.in_use;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_joins_are_a_storm_beyond_sixteen_until_they_have_paused_for_at_most_two_seconds),
        TEST(test_a_storm_widens_the_grid_for_two_seconds_but_not_for_other_news),
        TEST(test_in_a_small_cluster_the_joins_of_a_storm_are_eager),
        TEST(test_in_a_burst_the_next_round_comes_at_the_rate_of_bursts_and_goes_to_the_successors_again),
        TEST(test_only_eager_rounds_are_paid_from_the_budget_of_eager_rounds),
        TEST(test_forgetting_ends_all_rumours_and_their_round),
        TEST(test_those_of_the_last_round_come_last_and_the_nearest_is_told_again_only_with_news),
        TEST(test_with_one_target_a_round_is_left_to_chance_and_with_two_one_of_them),
        TEST(test_in_a_mixed_cluster_peers_have_rounds_of_their_own),
        TEST(test_if_all_live_members_are_peers_one_round_tells_both_kinds_of_news),
        TEST(test_a_rumour_has_room_for_the_largest_values_of_our_own_keys),
        TEST(test_a_packet_has_at_most_255_messages_and_only_these_count_as_sent),
        TEST(test_a_message_for_peers_is_sent_as_often_as_their_number_requires),
        TEST(test_all_queues_share_the_room_of_a_packet_to_the_byte),
        TEST(test_a_message_for_peers_that_fits_no_packet_causes_no_round_until_something_changes),
        TEST(test_sixteen_queries_and_events_are_a_burst_until_the_last_has_gone),
        TEST(test_the_places_of_messages_that_are_done_are_used_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
