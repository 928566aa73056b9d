/* The rules of spread/path.h and spread/courier.h, each at its exact time and limit. */
#include "codec/addr.h"
#include "spread/courier.h"
#include "spread/path.h"
#include "spread/ring.h"

#define ROUND (500 * MS)
#define NOTHING_ARRIVES (-1)

static struct br_path path;
static const struct bruit_addr elsewhere; /* only a late ack is told by its address */
static struct br_courier courier;

static void begin(uint32_t members)
{
    begin_ring(members);
    br_path_init(&path, core, &successors);
    br_courier_init(&courier, core);
}

static int end(void **state)
{
    (void)state;
    br_courier_fini(&courier);
    br_path_fini(&path);
    test_core_fini(&t);
    return 0;
}

struct pings {
    unsigned count;
    struct br_send first;
};

/* Ticks, and answers the pings that are padded to at most `passes` bytes, the smallest first. */
static struct pings play_round(int passes)
{
    struct br_send sends[9] = {{.seq = 0}};
    unsigned count = 0;
    br_path_tick(&path);
    while (br_path_next(&path, &sends[count]))
        assert_true(++count < 9);
    for (unsigned i = count; i-- > 0;)
        if ((int)sends[i].token <= passes)
            assert_true(br_path_ack(&path, sends[i].seq, &elsewhere));
    return (struct pings){count, sends[0]};
}

/* Plays rounds as long as one is due. */
static struct pings play_check(int passes)
{
    struct pings all = play_round(passes);
    for (int rounds = 0; br_path_deadline(&path) != BRUIT_NEVER; rounds++) {
        assert_true(rounds < 30);
        assert_int_equal(br_path_deadline(&path), core->now + ROUND);
        core->now += ROUND;
        all.count += play_round(passes).count;
    }
    return all;
}

static bool is_silent(uint32_t place)
{
    struct bruit_addr addr = br_core_addr(core, ring[place]);
    return br_path_is_silent(&path, &addr);
}

/* Another member has just answered. */
static void silence(uint32_t place)
{
    br_path_doubt(&path, ring[place]);
    br_path_acked(&path, ring[0]);
    assert_int_equal(play_check(NOTHING_ARRIVES).count, 17);
}

/* ---- size ---- */

static void test_the_first_join_checks_the_path_to_the_successor_with_one_ping(void **state)
{
    (void)state;
    begin(4);
    br_path_joined(&path);
    assert_int_equal(br_path_deadline(&path), core->now);
    struct pings pings = play_check(1400);
    assert_true(pings.count == 1 && pings.first.slot == ring[1] && pings.first.token == 1400);
    assert_true(path.size == 1400 && !path.has_lost && logged_count == 0);
    br_path_joined(&path);
    assert_int_equal(play_check(1400).count, 0);
}

static void test_large_datagrams_cause_a_check_every_five_seconds_of_their_target_and_the_successor_in_turn(
    void **state)
{
    (void)state;
    begin(4);
    for (int turn = 0; turn < 4; turn++) {
        br_path_sent(&path, ring[3], 500);
        br_path_sent(&path, 0, 501);
        assert_int_equal(play_check(1400).count, 0);
        br_path_sent(&path, ring[3], 501);
        assert_int_equal(play_check(1400).first.slot, ring[turn % 2 == 0 ? 3 : 1]);
        core->now += 5 * S - 1;
        br_path_sent(&path, ring[3], 501);
        assert_int_equal(play_check(1400).count, 0);
        core->now++;
    }
}

static void test_the_limit_falls_at_the_first_sign_and_is_confirmed_by_six_answers_in_ten_rounds(void **state)
{
    (void)state;
    for (int answers = 5; answers <= 6; answers++) {
        begin(4);
        br_path_joined(&path);
        assert_int_equal(play_round(NOTHING_ARRIVES).count, 1);
        for (int round = 1; round <= 10; round++) {
            core->now += ROUND;
            /* Rungs below the best one are left out, and so is a second one of 1,400. */
            assert_int_equal(play_round(round <= answers ? 1250 : NOTHING_ARRIVES).count, round == 1 ? 7 : 3);
            assert_int_equal(path.size, round == 1 ? 1400 : 1220);
            assert_int_equal(path.has_lost, round == 2);
            path.has_lost = false;
        }
        core->now += ROUND;
        assert_int_equal(play_round(1250).count, 0);
        assert_int_equal(path.size, answers == 6 ? 1220 : 1400);
        assert_int_equal(logged_count, answers == 6);
        if (answers == 5)
            end(NULL);
    }
    assert_non_null(strstr(logged, "Datagrams of 1400 bytes do not reach"));
}

static void test_answers_to_a_smaller_size_do_not_confirm_a_larger_one(void **state)
{
    (void)state;
    begin(4);
    br_path_joined(&path);
    for (int round = 0; round <= 11; round++, core->now += ROUND)
        (void)play_round(round < 9 ? 1000 : round == 9 ? 1220 : NOTHING_ARRIVES);
    assert_int_equal(path.size, 1400);
}

static void test_a_narrow_path_is_tried_at_full_size_every_ten_minutes(void **state)
{
    (void)state;
    begin(4);
    br_path_sent(&path, ring[2], 1400);
    (void)play_check(0);
    assert_int_equal(path.size, 500);
    bruit_time due = core->now + 600 * S;
    for (int turn = 0; turn < 3; turn++, due += 600 * S) {
        core->now = due - 1;
        assert_int_equal(play_check(1400).count, 0);
        core->now = due;
        if (turn == 1)
            believe(2, BRUIT_DEAD);
        struct pings pings = play_check(turn < 2 ? 500 : 1400);
        assert_true(pings.first.token == 1400 && pings.first.slot == ring[turn == 0 ? 2 : 1]);
    }
    assert_int_equal(path.size, 1400);
    assert_non_null(strstr(logged, "Datagrams of 1400 bytes reach"));
    core->now = due + S;
    assert_int_equal(play_check(1400).count, 0);
}

static void test_an_ack_of_an_earlier_check_is_no_fault_and_proves_nothing(void **state)
{
    (void)state;
    begin(4);
    assert_false(br_path_ack(&path, BR_SEQ_PATH_FIRST + 8, &elsewhere));
    br_path_joined(&path);
    uint32_t earlier = play_check(NOTHING_ARRIVES).first.seq;
    assert_false(is_silent(1)); /* it may have failed */
    br_path_doubt(&path, ring[1]);
    (void)play_round(NOTHING_ARRIVES);
    assert_true(br_path_ack(&path, earlier, &elsewhere));
    assert_false(br_path_ack(&path, BR_SEQ_PATH_FIRST - 1, &elsewhere));
    assert_int_equal(play_check(NOTHING_ARRIVES).count, 16);
}

static void test_only_live_members_are_checked_and_only_by_a_member_that_probes(void **state)
{
    (void)state;
    begin(4);
    br_path_joined(&path);
    (void)play_round(NOTHING_ARRIVES);
    believe(1, BRUIT_DEAD);
    br_path_tick(&path);
    assert_int_equal(br_path_deadline(&path), BRUIT_NEVER);

    br_path_doubt(&path, ring[2]);
    believe(2, BRUIT_LEFT);
    br_path_tick(&path);
    assert_int_equal(br_path_deadline(&path), BRUIT_NEVER);
    core->config.probe_interval = 0;
    br_path_doubt(&path, ring[3]);
    assert_int_equal(br_path_deadline(&path), BRUIT_NEVER);
}

/* ---- silence ---- */

static void test_a_member_is_silent_after_17_pings_without_an_answer_until_it_acks(void **state)
{
    (void)state;
    begin(5);
    for (uint32_t place = 1; place <= 3; place++)
        silence(place);
    assert_true(path.has_lost && !br_path_is_cut_off(&path) && !is_silent(4));
    br_path_acked(&path, ring[2]);
    assert_true(is_silent(1) && !is_silent(2) && is_silent(3));
}

static void test_one_answer_ends_a_check_of_silence_and_a_doubt_during_it_begins_no_second(void **state)
{
    (void)state;
    struct br_send send;
    begin(4);
    br_path_doubt(&path, ring[1]);
    struct pings pings = play_round(NOTHING_ARRIVES);
    assert_int_equal(pings.first.token, 0);
    br_path_doubt(&path, ring[1]);
    core->now += ROUND;
    br_path_tick(&path);
    assert_true(br_path_ack(&path, pings.first.seq, &elsewhere));
    assert_false(br_path_next(&path, &send));
    assert_int_equal(br_path_deadline(&path), BRUIT_NEVER);

    silence(2); /* the ack has shown that we are not cut off */
    assert_false(is_silent(1));
}

static void test_a_check_of_size_without_any_answer_settles_a_doubt(void **state)
{
    (void)state;
    begin(4);
    br_path_joined(&path);
    (void)play_round(NOTHING_ARRIVES);
    br_path_doubt(&path, ring[1]);
    br_path_acked(&path, ring[2]);
    assert_int_equal(play_check(NOTHING_ARRIVES).count, 14);
    assert_true(is_silent(1));
}

static void test_the_65th_silent_member_replaces_the_oldest(void **state)
{
    (void)state;
    begin(70);
    for (uint32_t place = 1; place <= BR_PATH_SILENT_MAX; place++)
        silence(place);
    assert_true(is_silent(1));
    silence(65);
    assert_true(!is_silent(1) && is_silent(2) && is_silent(65));
}

static void test_a_member_is_cut_off_when_nobody_has_answered_for_three_probe_intervals(void **state)
{
    (void)state;
    begin(4);
    silence(1);
    br_path_doubt(&path, ring[2]);
    (void)play_check(0);
    core->now += 3 * S - 1;
    br_path_doubt(&path, ring[1]);
    assert_false(is_silent(3));
    core->now++;
    path.has_lost = false;
    br_path_doubt(&path, ring[1]);
    assert_true(is_silent(3) && path.has_lost);

    br_path_sent(&path, ring[3], 1400);
    br_path_doubt(&path, ring[3]);
    assert_int_equal(play_check(1400).count, 0);
    br_path_acked(&path, ring[3]);
    assert_true(is_silent(1) && !is_silent(3) && br_path_next_greeting(&path) == 0);
}

static void test_a_member_that_is_cut_off_greets_32_before_it_on_the_ring_and_then_two_every_five_seconds(void **state)
{
    (void)state;
    begin(40);
    make_serf(38);
    believe(37, BRUIT_DEAD);
    for (int outage = 0; outage < 2; outage++) {
        br_path_doubt(&path, ring[1]);
        (void)play_round(NOTHING_ARRIVES);
        br_path_doubt(&path, ring[2]); /* needs no check any more */
        assert_int_equal(play_check(NOTHING_ARRIVES).count, 16);
        assert_int_equal(br_path_next_greeting(&path), ring[39]);
        for (uint32_t place = 36; place > 5; place--)
            assert_int_equal(br_path_next_greeting(&path), ring[place]);
        for (int turn = 0; turn < 2; turn++) {
            core->now += 5 * S - 1;
            br_path_tick(&path);
            assert_int_equal(br_path_next_greeting(&path), 0);
            core->now++;
            br_path_tick(&path);
            assert_int_equal(br_path_next_greeting(&path), ring[39]);
            assert_int_equal(br_path_next_greeting(&path), ring[36]);
        }
        br_path_acked(&path, ring[1]);
        core->now += 10 * S;
    }
}

/* ---- the courier ---- */

#define BIT(place) (UINT32_C(1) << (place))

static const struct br_delivery *first_delivery(void)
{
    return br_courier_first(&courier);
}

/* The places on the ring that a broadcast goes to. */
static uint32_t receivers(uint8_t capability, const struct br_path *only_silent)
{
    uint32_t set = 0;
    int status = br_courier_broadcast(&courier, br_bytes_text("news"), capability, only_silent, 7);
    assert_int_equal(status, first_delivery() == NULL ? BRUIT_ENOENT : 0);
    while (first_delivery() != NULL) {
        struct bruit_addr addr = br_core_addr(core, first_delivery()->slot);
        uint32_t bit = BIT(place_of(first_delivery()->slot));
        assert_true(br_addr_equal(&addr, &first_delivery()->to) && !(set & bit));
        set |= bit;
        uint64_t handle = br_courier_pop(&courier);
        assert_int_equal(handle, first_delivery() == NULL ? 7 : 0);
    }
    return set;
}

static void test_a_broadcast_goes_up_to_the_second_courier_on_the_ring_and_to_two_random_ones(void **state)
{
    (void)state;
    uint32_t on_ring = BIT(1) | BIT(2) | BIT(4) | BIT(5), further = 0;
    begin(12);
    make_serf(1);
    believe(3, BRUIT_DEAD);
    believe(4, BRUIT_SUSPECT);
    make_serf(7);
    believe(8, BRUIT_SUSPECT);
    for (int turn = 0; turn < 20; turn++) {
        uint32_t set = receivers(0, NULL);
        assert_true((set & on_ring) == on_ring && __builtin_popcount(set) == 6);
        further |= set & ~on_ring;
        br_view_swap(&core->view, 0, (uint32_t)turn % 12);
    }
    assert_int_equal(further, BIT(6) | BIT(9) | BIT(10) | BIT(11));
}

static void test_a_broadcast_may_be_only_for_peers_or_for_the_silent(void **state)
{
    (void)state;
    begin(12);
    assert_int_equal(receivers(2, NULL) | receivers(0, &path), 0);
    br_view_set_capabilities(&core->view, ring[4], 1);
    br_view_set_capabilities(&core->view, ring[9], 3);
    assert_int_equal(receivers(2, NULL), BIT(9));
    silence(2);
    silence(3);
    assert_int_equal(receivers(0, &path), BIT(2));
}

static void test_waiting_messages_take_at_most_8_mib_and_each_counts_once(void **state)
{
    (void)state;
    static uint8_t half[BR_COURIER_BYTES_MAX / 2];
    begin(3);
    struct bruit_addr to = br_core_addr(core, ring[1]);
    to.port++; /* a lane of its own */
    assert_int_equal(br_courier_broadcast(&courier, br_bytes(half, sizeof half), 0, NULL, 7), 0);
    assert_int_equal(br_courier_send(&courier, &to, br_bytes(half, sizeof half), BRUIT_NEVER), 0);
    assert_int_equal(br_courier_pop(&courier), 0);
    assert_int_equal(br_courier_send(&courier, &to, br_bytes(half, 1), BRUIT_NEVER), BRUIT_EFULL);
    br_courier_postpone(&courier);
    assert_true(first_delivery()->slot == 0 && br_courier_is_wanted(&courier, first_delivery()));
    br_courier_postpone(&courier);
    assert_true(br_courier_is_wanted(&courier, first_delivery()));
    believe(place_of(first_delivery()->slot), BRUIT_DEAD);
    assert_false(br_courier_is_wanted(&courier, first_delivery()));
    assert_int_equal(br_courier_pop(&courier), 7);

    t.memory.fail_at = t.memory.count + 1;
    assert_int_equal(br_courier_send(&courier, &to, br_bytes(half, sizeof half), BRUIT_NEVER), BRUIT_ENOMEM);
    assert_int_equal(br_courier_send(&courier, &to, br_bytes(half, sizeof half), BRUIT_NEVER), 0);
}

static void test_one_turn_passes_over_all_deliveries_for_an_address_and_keeps_their_order(void **state)
{
    (void)state;
    begin(3);
    struct bruit_addr slow = br_core_addr(core, ring[1]), quick = br_core_addr(core, ring[2]);
    for (bruit_time number = 0; number < 1000; number++)
        assert_int_equal(br_courier_send(&courier, &slow, br_bytes_text("x"), number), 0);
    for (bruit_time number = 0; number < 1000; number++) {
        assert_int_equal(br_courier_send(&courier, &quick, br_bytes_text("y"), BRUIT_NEVER), 0);
        br_courier_postpone(&courier);
        assert_true(br_addr_equal(&first_delivery()->to, &quick));
        (void)br_courier_pop(&courier);
        assert_int_equal(first_delivery()->until, number);
        (void)br_courier_pop(&courier);
    }
    assert_null(first_delivery());
}

static void test_a_burst_of_deliveries_gives_its_memory_back(void **state)
{
    (void)state;
    begin(2);
    struct bruit_addr to = br_core_addr(core, ring[1]);
    size_t before = t.memory.in_use;
    for (int i = 0; i < 1000; i++)
        assert_int_equal(br_courier_send(&courier, &to, br_bytes_text("x"), BRUIT_NEVER), 0);
    while (first_delivery() != NULL)
        (void)br_courier_pop(&courier);
    assert_true(t.memory.in_use <= before + 64 * sizeof(struct br_delivery));
}

static void test_a_silent_member_that_finds_no_memory_is_noted_by_the_next_check(void **state)
{
    (void)state;
    begin(4);
    t.memory.fail_one_in = 1;
    silence(1);
    t.memory.fail_one_in = 0;
    assert_false(is_silent(1));
    silence(1);
    assert_true(is_silent(1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_first_join_checks_the_path_to_the_successor_with_one_ping),
        TEST(test_large_datagrams_cause_a_check_every_five_seconds_of_their_target_and_the_successor_in_turn),
        TEST(test_the_limit_falls_at_the_first_sign_and_is_confirmed_by_six_answers_in_ten_rounds),
        TEST(test_answers_to_a_smaller_size_do_not_confirm_a_larger_one),
        TEST(test_a_narrow_path_is_tried_at_full_size_every_ten_minutes),
        TEST(test_an_ack_of_an_earlier_check_is_no_fault_and_proves_nothing),
        TEST(test_only_live_members_are_checked_and_only_by_a_member_that_probes),
        TEST(test_a_member_is_silent_after_17_pings_without_an_answer_until_it_acks),
        TEST(test_one_answer_ends_a_check_of_silence_and_a_doubt_during_it_begins_no_second),
        TEST(test_a_check_of_size_without_any_answer_settles_a_doubt),
        TEST(test_the_65th_silent_member_replaces_the_oldest),
        TEST(test_a_member_is_cut_off_when_nobody_has_answered_for_three_probe_intervals),
        TEST(test_a_member_that_is_cut_off_greets_32_before_it_on_the_ring_and_then_two_every_five_seconds),
        TEST(test_a_broadcast_goes_up_to_the_second_courier_on_the_ring_and_to_two_random_ones),
        TEST(test_a_broadcast_may_be_only_for_peers_or_for_the_silent),
        TEST(test_waiting_messages_take_at_most_8_mib_and_each_counts_once),
        TEST(test_one_turn_passes_over_all_deliveries_for_an_address_and_keeps_their_order),
        TEST(test_a_burst_of_deliveries_gives_its_memory_back),
        TEST(test_a_silent_member_that_finds_no_memory_is_noted_by_the_next_check),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
