/* A cut is too short to fail anybody, but uses up the gossip of a write. The write must not wait for a comparison. */
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

/* The seed also shifts what follows against the probes. */
static struct world *settled_cluster(uint64_t seed, uint32_t count)
{
    struct world *w = kv_cluster(seed, count);
    kv_put(w, 0, "health", "passing");
    world_run(w, 15 * S + seed * 130 * MS);
    assert_true(kv_all_equal(w));
    return w;
}

/* n0 is cut off for `length`, and `writer` writes early in that time. */
static void expect_spread_after_cut(uint32_t count, uint32_t writer, uint32_t writes, bruit_time length)
{
    for (uint64_t seed = 1; seed <= (count > 10 ? 2 : 8); seed++) {
        struct world *w = settled_cluster(seed, count);
        world_partition(w, 1, true);
        world_run(w, 10 * MS);
        kv_put_many(w, writer, 0, writes, 10);
        world_run(w, length - 10 * MS);
        world_partition(w, 1, false);
        assert_true(world_wait(w, kv_all_equal, 1200 * MS));
        world_free(w);
    }
}

static void test_the_write_of_a_member_that_was_cut_off_reaches_all(void **state)
{
    (void)state;
    expect_spread_after_cut(2, 0, 1, 900 * MS);
    expect_spread_after_cut(3, 0, 1, 500 * MS);
    expect_spread_after_cut(3, 0, 1, 1800 * MS);
    expect_spread_after_cut(20, 0, 1, 1500 * MS);
}

static void test_its_burst_reaches_all(void **state)
{
    (void)state;
    expect_spread_after_cut(5, 0, 100, 1500 * MS);
}

static void test_it_gets_the_writes_of_the_others(void **state)
{
    (void)state;
    expect_spread_after_cut(3, 1, 1, 500 * MS);
    expect_spread_after_cut(3, 1, 1, 1800 * MS);
    expect_spread_after_cut(20, 1, 1, 700 * MS);
}

/* The second write comes back to its writer, which says nothing about the first. */
static void test_a_later_write_does_not_hide_the_lost_one(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct world *w = settled_cluster(seed, 10);
        world_partition(w, 1, true);
        kv_put(w, 0, "health", "critical");
        world_run(w, 700 * MS);
        world_partition(w, 1, false);
        kv_put(w, 0, "other", "value");
        assert_true(world_wait(w, kv_all_equal, S));
        world_free(w);
    }
}

/* Nobody pings or offers, and each member sends one digest. */
static void test_a_write_without_a_cut_costs_little_more_than_its_gossip(void **state)
{
    (void)state;
    struct world *w = settled_cluster(1, 3);
    uint64_t before = w->datagrams;
    world_run(w, 60 * S);
    uint64_t idle = w->datagrams - before;
    for (uint32_t i = 0; i < 20; i++, world_run(w, 3 * S))
        kv_put_many(w, i % 3, i, 1, 10);
    assert_in_range(w->datagrams - before - 2 * idle, 20 * 3, 20 * 16);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_write_of_a_member_that_was_cut_off_reaches_all),
        cmocka_unit_test(test_its_burst_reaches_all),
        cmocka_unit_test(test_it_gets_the_writes_of_the_others),
        cmocka_unit_test(test_a_later_write_does_not_hide_the_lost_one),
        cmocka_unit_test(test_a_write_without_a_cut_costs_little_more_than_its_gossip),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
