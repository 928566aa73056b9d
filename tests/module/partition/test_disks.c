/* A member without a disk asks whether another has one. A failed member counts for as long as it is listed. */
#include "module/partition/others.h"

static uint32_t hint;

static bool lists_disk(void)
{
    return br_status_lists_disk(engine, &hint);
}

/* n0 and n1 have no disk. Then n2 joins with one. */
static void meet_member_with_disk(void)
{
    w->config.has_store = false;
    w->config.watch = BRUIT_WATCH_ON;
    w->config.probe_interval = S;
    world_cluster(w, 2);
    assert_true(world_wait_all_alive(w, 10 * S));
    engine = w->nodes[0].engine;
    peer = peer_new(w, 0, "p", 1); /* it says nothing, but tear_down() frees it */
    assert_false(lists_disk());
    w->nodes[world_add(w)].config.has_store = true;
    assert_int_equal(world_start(w, 2), 0);
    assert_int_equal(world_join(w, 2, 0), 0);
    assert_true(world_wait_all_alive(w, 10 * S));
    assert_true(lists_disk());
}

static void test_a_failed_disk_counts_after_the_view_has_forgotten_it(void **state)
{
    (void)state;
    meet_member_with_disk();
    world_kill(w, 2);
    assert_true(world_wait_state(w, 0, 2, BRUIT_DEAD, 60 * S));
    assert_true(lists_disk());
    assert_true(world_wait_state(w, 0, 2, WORLD_UNKNOWN, 600 * S));
    assert_true(status_of("n2") == BRUIT_STATUS_FAILED && lists_disk());
    force_leave("n2", false);
    assert_false(lists_disk());
}

static void test_a_failed_member_without_a_disk_never_counts(void **state)
{
    (void)state;
    meet_member_with_disk();
    world_leave(w, 2, 5 * S);
    assert_true(world_wait_state(w, 0, 2, WORLD_UNKNOWN, 600 * S));
    world_kill(w, 1);
    assert_true(world_wait_state(w, 0, 1, WORLD_UNKNOWN, 3600 * S));
    assert_true(status_of("n1") == BRUIT_STATUS_FAILED && status_of("n2") == BRUIT_STATUS_LEFT);
    assert_false(lists_disk());
}

static void test_a_member_that_returns_without_its_disk_no_longer_counts(void **state)
{
    (void)state;
    meet_member_with_disk();
    world_kill(w, 2);
    assert_true(world_wait_state(w, 0, 2, WORLD_UNKNOWN, 600 * S));
    w->nodes[2].config.has_store = false;
    w->nodes[2].loads_other_records = true;
    w->has_disks = false;
    assert_int_equal(world_start(w, 2), 0);
    assert_int_equal(world_join(w, 2, 0), 0);
    assert_true(world_wait_all_alive(w, 10 * S));
    assert_false(lists_disk());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_failed_disk_counts_after_the_view_has_forgotten_it),
        TEST(test_a_failed_member_without_a_disk_never_counts),
        TEST(test_a_member_that_returns_without_its_disk_no_longer_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
