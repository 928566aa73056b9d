/*
 * A new process holds the records of its predecessor. If they were critical they stay so. Otherwise they pass, also at
 * a reader that starts meanwhile. n2 has the only service.
 */
#include "module/service/scene.h"

#include <bruit/kv.h>
#include <bruit/service.h>
#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static struct world *w;

static void put(void)
{
    struct bruit_service service = {.struct_size = sizeof service, .id = "web", .name = "web"};
    assert_int_equal(bruit_service_put(w->nodes[2].engine, &service, w->now), 0);
    world_settle(w, 2);
}

static int set_up(void **state)
{
    (void)state;
    w = service_world();
    world_cluster(w, 5);
    assert_true(world_wait_all_alive(w, 10 * S));
    world_run(w, 10 * S);
    put();
    world_run(w, S);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static int count_passing(uint32_t node)
{
    return bruit_service_count(w->nodes[node].engine, "web", BRUIT_HEALTH_PASSING);
}

/* Until `node` is synced its reads wait. Then they give `count`. */
static void assert_count_stays(uint32_t node, int count, bruit_time duration)
{
    for (bruit_time end = w->now + duration; w->now < end; world_run(w, 10 * MS))
        if (bruit_service_is_synced(w->nodes[node].engine))
            assert_int_equal(count_passing(node), count);
    assert_int_equal(count_passing(node), count);
}

static void stop_n2_for_a_restart(void)
{
    assert_int_equal(bruit_announce_restart(w->nodes[2].engine, w->now), 0);
    world_settle(w, 2);
    world_run(w, BRUIT_RESTART_LEAD);
    world_kill(w, 2);
}

static bool is_critical_at_n0(const struct world *world)
{
    (void)world;
    return count_passing(0) == 0;
}

static void await_outage(void)
{
    assert_true(world_wait(w, is_critical_at_n0, 60 * S));
    world_run(w, 5 * S);
}

static void start_n2_with_a_hold(uint32_t seed)
{
    assert_int_equal(world_start(w, 2), 0);
    assert_int_equal(bruit_service_hold(w->nodes[2].engine, 600 * S, w->now), 0);
    assert_int_equal(world_join(w, 2, seed), 0);
    assert_true(world_wait_state(w, 0, 2, BRUIT_ALIVE, 5 * S));
}

static uint32_t start_reader(uint32_t seed)
{
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
    assert_int_equal(world_join(w, node, seed), 0);
    return node;
}

static void expect_all_to_pass_after_a_put(void)
{
    put();
    world_run(w, S);
    for (uint32_t node = 0; node < w->count; node++)
        assert_true(node == 2 || count_passing(node) == 1);
}

/* The first reader joins a witness, the second the first, and the third the holder itself. */
static void expect_to_pass_at_new_readers(void)
{
    world_run(w, S);
    assert_int_equal(count_passing(0), 1);
    assert_count_stays(start_reader(0), 1, 2 * S);
    assert_count_stays(start_reader(w->count - 1), 1, 2 * S);
    assert_count_stays(start_reader(2), 1, 2 * S);
    expect_all_to_pass_after_a_put();
}

static void test_what_was_critical_after_a_crash_stays_so_during_the_hold(void **state)
{
    (void)state;
    world_kill(w, 2);
    await_outage();
    start_n2_with_a_hold(0);
    assert_count_stays(0, 0, 5 * S);
    expect_all_to_pass_after_a_put();
}

static void test_what_was_critical_after_a_slow_restart_stays_so_during_the_hold(void **state)
{
    (void)state;
    stop_n2_for_a_restart();
    await_outage();
    start_n2_with_a_hold(0);
    assert_count_stays(0, 0, 5 * S);
    expect_all_to_pass_after_a_put();
}

static void test_a_quick_restart_after_a_crash_takes_nothing_out_at_new_readers(void **state)
{
    (void)state;
    world_kill(w, 2);
    start_n2_with_a_hold(0);
    expect_to_pass_at_new_readers();
}

static void test_an_announced_restart_takes_nothing_out_at_new_readers(void **state)
{
    (void)state;
    stop_n2_for_a_restart();
    start_n2_with_a_hold(0);
    expect_to_pass_at_new_readers();
}

/* The largest service that fits has no room for the life. */
static void put_without_a_life(void)
{
    static char notes[BRUIT_SERVICE_SIZE_MAX];
    struct bruit_check check = {.notes = notes};
    struct bruit_service service = {
        .struct_size = sizeof service, .id = "big", .name = "big", .checks = &check, .check_count = 1};
    memset(notes, 'x', sizeof notes - 1);
    while (bruit_service_put(w->nodes[2].engine, &service, w->now) == BRUIT_ETOOBIG)
        check.notes++;
    world_settle(w, 2);
}

/* n0 fails n2 behind a cut, where n2 then renews the record that it has held. Its other record was new all along. */
static void test_a_failure_during_a_hold_does_not_make_new_records_old(void **state)
{
    (void)state;
    world_kill(w, 2);
    await_outage();
    start_n2_with_a_hold(0);
    world_run(w, S); /* Its stamps follow the old ones only when it has fetched those. */
    put_without_a_life();
    world_run(w, 3 * S);
    assert_int_equal(bruit_service_count(w->nodes[0].engine, "big", BRUIT_HEALTH_CRITICAL), 1);
    assert_int_equal(count_passing(0), 0);
    world_partition(w, 1, true);
    assert_true(world_wait_state(w, 0, 2, BRUIT_DEAD, 60 * S));
    put();
    world_partition(w, 1, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    assert_true(world_wait_state(w, 0, 2, BRUIT_ALIVE, 15 * S));
    world_run(w, 3 * S);
    assert_int_equal(count_passing(0), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* n0 has seen the crash, so the cut has hidden nothing of n2. */
static void test_held_records_stay_critical_if_their_member_returns_into_a_minority(void **state)
{
    static const uint32_t majority[] = {1, 3, 4};
    (void)state;
    world_kill(w, 2);
    await_outage();
    for (size_t i = 0; i < 3; i++) {
        world_cut(w, 0, majority[i], true);
        world_cut(w, 2, majority[i], true);
    }
    world_run(w, 20 * S);
    assert_true(bruit_is_cut_off(w->nodes[0].engine));
    start_n2_with_a_hold(0);
    assert_count_stays(0, 0, 10 * S);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_what_was_critical_after_a_crash_stays_so_during_the_hold),
        TEST(test_what_was_critical_after_a_slow_restart_stays_so_during_the_hold),
        TEST(test_a_quick_restart_after_a_crash_takes_nothing_out_at_new_readers),
        TEST(test_an_announced_restart_takes_nothing_out_at_new_readers),
        TEST(test_a_failure_during_a_hold_does_not_make_new_records_old),
        TEST(test_held_records_stay_critical_if_their_member_returns_into_a_minority),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
