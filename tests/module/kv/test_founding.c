/* Who founds a cluster (J108): a member that meets nobody leaves that to its seeds. */
#include "support/kv.h"

#include <bruit/seeds.h>

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND

enum { SEED, NEWCOMER };

static struct world *w;

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static struct bruit_engine *newcomer(void)
{
    return w->nodes[NEWCOMER].engine;
}

static void start_newcomer(bool starts_empty)
{
    w = kv_cluster(1, 1);
    kv_put(w, SEED, "db", "up");
    w->config.start_empty = starts_empty;
    assert_int_equal(world_start(w, world_add(w)), 0);
    assert_int_equal(bruit_kv_expect_join(newcomer(), true, w->now), 0);
}

static void try_seed(uint32_t seed, bruit_time duration)
{
    assert_int_equal(world_join(w, NEWCOMER, seed), 0);
    world_run(w, duration);
}

static void find_no_address(bruit_time duration)
{
    bruit_seeds_note_lookup(newcomer(), bruit_text(""), BRUIT_LOOKUP_NO_ADDRESS, w->now);
    world_settle(w, NEWCOMER);
    world_run(w, duration);
}

static void assert_held_back(void)
{
    char why[BRUIT_KV_WHY_MAX];
    assert_false(bruit_kv_is_synced(newcomer()));
    assert_true(bruit_kv_is_held_back(newcomer(), why, sizeof why));
    assert_non_null(strstr(why, "is no seed itself"));
    assert_non_null(strstr(why, "founding one")); /* the sentence is not cut */
}

static void test_a_newcomer_waits_for_a_silent_seed_and_then_has_its_keys(void **state)
{
    (void)state;
    start_newcomer(false);
    world_partition(w, 1, true);
    try_seed(SEED, 3600 * S);
    assert_held_back();
    world_partition(w, 1, false);
    assert_int_equal(world_join(w, NEWCOMER, SEED), 0);
    while (!bruit_kv_is_synced(newcomer()))
        world_run(w, BRUIT_MILLISECOND);
    assert_true(kv_has(w, NEWCOMER, "db", "up"));
    assert_true(bruit_kv_is_complete(newcomer()));
}

static void test_a_program_whose_only_join_has_failed_founds_nothing(void **state)
{
    (void)state;
    start_newcomer(false);
    world_kill(w, SEED);
    try_seed(SEED, S);
    assert_int_equal(bruit_kv_expect_join(newcomer(), false, w->now), 0);
    world_run(w, 3600 * S);
    assert_held_back();
}

static void test_start_empty_founds_without_the_seed(void **state)
{
    (void)state;
    start_newcomer(true);
    world_kill(w, SEED);
    try_seed(SEED, 31 * S);
    assert_true(bruit_kv_is_synced(newcomer()));
}

/* DNS gives the address of the pod that this one has replaced, and its own only later. */
static void test_a_later_lookup_that_leads_to_the_member_lets_it_found(void **state)
{
    (void)state;
    start_newcomer(false);
    world_pause(w, SEED);
    try_seed(SEED, 60 * S);
    assert_held_back();
    try_seed(NEWCOMER, S);
    assert_true(bruit_kv_is_synced(newcomer()));
    assert_false(bruit_kv_is_complete(newcomer()));
}

static void test_seeds_that_have_lost_their_addresses_get_the_usual_time_for_new_ones(void **state)
{
    (void)state;
    start_newcomer(false);
    world_pause(w, SEED);
    try_seed(SEED, 60 * S);
    find_no_address(20 * S);
    try_seed(SEED, 60 * S);
    assert_held_back();
    find_no_address(20 * S);
    assert_false(bruit_kv_is_synced(newcomer()));
    find_no_address(11 * S);
    assert_true(bruit_kv_is_synced(newcomer()));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
        TEST(test_a_newcomer_waits_for_a_silent_seed_and_then_has_its_keys),
        TEST(test_a_program_whose_only_join_has_failed_founds_nothing),
        TEST(test_start_empty_founds_without_the_seed),
        TEST(test_a_later_lookup_that_leads_to_the_member_lets_it_found),
        TEST(test_seeds_that_have_lost_their_addresses_get_the_usual_time_for_new_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
