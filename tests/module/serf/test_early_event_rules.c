/* User events that a member sends before any seed has answered (docs/spec/shutdown.md, H80). */
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define ENGINE(node) (w->nodes[node].engine)

static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_event_module};
static struct world *w;

static int setup(void **state)
{
    (void)state;
    w = world_new(3);
    w->config.modules = modules;
    w->config.module_count = sizeof modules / sizeof modules[0];
    w->latency = MS;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static void send_events(uint32_t node, unsigned count)
{
    char text[16];
    for (unsigned i = 0; i < count; i++) {
        (void)snprintf(text, sizeof text, "%u", i);
        assert_int_equal(bruit_user_event(ENGINE(node), bruit_text("e"), bruit_text(text), false, w->now), 0);
        world_settle(w, node);
    }
}

static size_t count_events(uint32_t node)
{
    return world_events(w, node, BRUIT_EVENT_USER, NULL, 0);
}

static void join(uint32_t node, uint32_t seed, uint32_t flags)
{
    struct bruit_join_target target = {.addr = w->nodes[seed].addr};
    uint32_t request;
    assert_int_equal(bruit_join(ENGINE(node), &target, 1, flags, &request, w->now), 0);
    world_settle(w, node);
}

static uint32_t start_member(void)
{
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node), 0);
    return node;
}

static uint32_t start_with_seeds(void)
{
    uint32_t node = start_member();
    bruit_seeds_expect(ENGINE(node));
    return node;
}

/* n0 has sent events, which n1 and n2 ignore because they joined later. They refuse all that is as old. */
static void start_cluster_with_a_past(void)
{
    send_events(start_member(), 3);
    for (unsigned i = 0; i < 2; i++)
        join(start_member(), 0, BRUIT_JOIN_IGNORE_OLD);
    assert_true(world_wait_all_alive(w, 10 * S));
}

static void expect_in_cluster(size_t count)
{
    world_run(w, 100 * S);
    assert_int_equal(count_events(0), 3 + count);
    assert_int_equal(count_events(1), count);
    assert_int_equal(count_events(2), count);
}

/* The job's events are even equal to the old ones, at the same times. */
static void test_sender_hears_at_once_and_the_cluster_once_after_the_join(void **state)
{
    (void)state;
    start_cluster_with_a_past();
    uint32_t job = start_with_seeds();
    send_events(job, 2);
    assert_int_equal(count_events(job), 2);
    world_run(w, 100 * S);
    send_events(job, 1);
    assert_int_equal(count_events(job), 3);
    join(job, 0, BRUIT_JOIN_IGNORE_OLD);
    expect_in_cluster(3);
    assert_int_equal(count_events(job), 3);
}

static void test_cluster_that_joins_the_sender_gets_the_events_too(void **state)
{
    (void)state;
    start_cluster_with_a_past();
    uint32_t job = start_with_seeds();
    world_run(w, 2 * S);
    send_events(job, 2);
    join(1, job, 0);
    expect_in_cluster(2);
}

static void test_latecomers_get_the_events_of_the_first_member_only_by_a_replay(void **state)
{
    (void)state;
    uint32_t first = start_with_seeds();
    world_run(w, 2 * S);
    send_events(first, 2);
    join(first, first, BRUIT_JOIN_IGNORE_OLD);
    world_run(w, 100 * S);
    join(start_member(), first, BRUIT_JOIN_IGNORE_OLD);
    world_run(w, S);
    join(start_member(), first, 0);
    world_run(w, 20 * MS);
    assert_int_equal(count_events(2), 2);
    assert_int_equal(bruit_stop(ENGINE(first), BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT, S, w->now), 0);
    world_run(w, 100 * S);
    assert_int_equal(world_last_event(w, first, BRUIT_EVENT_STOP_DONE)->error, 0);
    assert_int_equal(count_events(first), 2);
    assert_int_equal(count_events(1), 0);
}

static void test_member_that_starts_with_the_sender_is_no_latecomer(void **state)
{
    (void)state;
    send_events(start_with_seeds(), 2);
    join(start_member(), 0, BRUIT_JOIN_IGNORE_OLD);
    world_run(w, S);
    assert_int_equal(count_events(1), 2);
}

static void test_burst_waits_for_the_first_attempt_to_join(void **state)
{
    (void)state;
    start_cluster_with_a_past();
    uint32_t job = start_with_seeds();
    send_events(job, 24);
    assert_int_equal(bruit_event_held(ENGINE(job)), 0);
    send_events(job, 1010);
    assert_int_equal(bruit_event_held(ENGINE(job)), 1010);
    join(job, 0, BRUIT_JOIN_IGNORE_OLD);
    expect_in_cluster(1034);
    assert_int_equal(count_events(job), 1034);
}

static void test_oldest_events_give_way_while_the_seeds_stay_down(void **state)
{
    (void)state;
    start_cluster_with_a_past();
    uint32_t job = start_with_seeds();
    send_events(job, 1030);
    world_run(w, 2 * S);
    send_events(job, 3000);
    assert_int_equal(count_events(job), 4030);
    assert_int_equal(bruit_event_held(ENGINE(job)), 0);
    join(job, 0, BRUIT_JOIN_IGNORE_OLD);
    expect_in_cluster(1024);
    assert_int_equal(world_traced(w, job, "before another member confirmed them: 3006"), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_sender_hears_at_once_and_the_cluster_once_after_the_join),
        TEST(test_cluster_that_joins_the_sender_gets_the_events_too),
        TEST(test_latecomers_get_the_events_of_the_first_member_only_by_a_replay),
        TEST(test_member_that_starts_with_the_sender_is_no_latecomer),
        TEST(test_burst_waits_for_the_first_attempt_to_join),
        TEST(test_oldest_events_give_way_while_the_seeds_stay_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
