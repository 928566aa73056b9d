/* A newcomer whose source withholds keys, because their newest writes still wait for its disk. */
#include "module/kv_hidden.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static struct world *source_with_an_old_key(bruit_time disk_delay)
{
    struct world *w = kv_cluster_with(1, 1, NULL, true);
    kv_put(w, 0, "config", "old");
    world_run(w, S);
    w->disk_delay = disk_delay;
    return w;
}

static struct bruit_engine *join_newcomer(struct world *w)
{
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
    assert_int_equal(world_join(w, node, 0), 0);
    return w->nodes[node].engine;
}

static void test_a_newcomer_is_not_synced_without_a_key_whose_rewrite_waits_for_a_stalled_disk(void **state)
{
    (void)state;
    struct world *w = source_with_an_old_key(5 * S);
    kv_put(w, 0, "config", "new");
    struct bruit_engine *newcomer = join_newcomer(w);
    for (bruit_time end = w->now + 7 * S; !bruit_kv_is_synced(newcomer); world_run(w, 5 * MS))
        assert_true(w->now < end);
    assert_true(kv_has(w, 1, "config", "new"));
    world_free(w);
}

/* Keys that come and go need no disk for that, so they do not show that it is at work. */
static void test_short_lived_keys_do_not_hide_a_stalled_disk(void **state)
{
    (void)state;
    char key[16];
    struct world *w = source_with_an_old_key(5 * S);
    struct bruit_engine *newcomer = join_newcomer(w);
    kv_put(w, 0, "config", "new");
    for (unsigned step = 0; !bruit_kv_is_synced(newcomer); step++) {
        assert_true(step < 700);
        (void)snprintf(key, sizeof key, "brief-%u", step);
        kv_put(w, 0, key, "x");
        (void)snprintf(key, sizeof key, "brief-%u", step - 15);
        if (step >= 15)
            kv_delete(w, 0, key);
        world_run(w, 10 * MS);
    }
    assert_true(kv_has(w, 1, "config", "new"));
    world_free(w);
}

/* The disk finishes the commit of many keys, and stalls at the next one. */
static void test_a_newcomer_waits_for_the_last_of_many_withheld_keys(void **state)
{
    (void)state;
    struct world *w = source_with_an_old_key(5 * S);
    kv_put_many(w, 0, 0, 1000, 10);
    world_run(w, 3 * S);
    kv_put(w, 0, "config", "new");
    struct bruit_engine *newcomer = join_newcomer(w);
    for (bruit_time end = w->now + 12 * S; !bruit_kv_is_synced(newcomer); world_run(w, 5 * MS))
        assert_true(w->now < end);
    assert_true(kv_has(w, 1, "config", "new"));
    world_free(w);
}

static void test_an_old_value_on_the_disk_does_not_stand_for_a_withheld_key(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(1, 2, NULL, true);
    kv_put(w, 0, "config", "older");
    world_run(w, S);
    world_kill(w, 1);
    kv_put(w, 0, "config", "old");
    world_run(w, 20 * S);
    w->disk_delay = 5 * S;
    kv_put(w, 0, "config", "new");
    kv_restart(w, 1, 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[1].engine, true, w->now), 0);
    for (bruit_time end = w->now + 12 * S; !bruit_kv_is_synced(w->nodes[1].engine); world_run(w, 5 * MS))
        assert_true(w->now < end);
    assert_true(kv_has(w, 1, "config", "new"));
    world_free(w);
}

/* A source with a delete that waits does not say which keys it lacks. */
static void test_a_member_is_not_synced_with_a_key_whose_delete_is_withheld(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(1, 2, NULL, true);
    kv_put(w, 0, "gone", "1");
    kv_put(w, 0, "goes", "1");
    world_run(w, S);
    world_kill(w, 1);
    kv_delete(w, 0, "gone");
    world_run(w, 20 * S);
    w->disk_delay = 5 * S;
    for (unsigned i = 0; i < 100; i++) /* so that its own comparisons wait for the disk too */
        kv_put_many(w, 0, 0, 1, 60000);
    kv_delete(w, 0, "key-0000000");
    kv_delete(w, 0, "goes");
    kv_restart(w, 1, 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[1].engine, true, w->now), 0);
    for (bruit_time end = w->now + 25 * S; !bruit_kv_is_synced(w->nodes[1].engine); world_run(w, 5 * MS))
        assert_true(w->now < end);
    assert_null(kv_get(w, 1, "gone"));
    world_free(w);
}

static void test_an_own_write_does_not_stand_for_a_withheld_key(void **state)
{
    (void)state;
    struct world *w = source_with_an_old_key(5 * S);
    kv_put(w, 0, "config", "new");
    struct bruit_engine *newcomer = join_newcomer(w);
    kv_put(w, 1, "config", "mine");
    for (bruit_time end = w->now + 12 * S; !bruit_kv_is_synced(newcomer); world_run(w, 5 * MS))
        assert_true(w->now < end);
    assert_int_equal(kv_siblings(w, 1, "config"), 2);
    world_free(w);
}

static void test_a_key_that_is_rewritten_all_the_time_holds_no_newcomer_up(void **state)
{
    (void)state;
    struct world *w = source_with_an_old_key(50 * MS);
    struct bruit_engine *newcomer = join_newcomer(w);
    for (unsigned step = 0; !bruit_kv_is_synced(newcomer); step++) {
        assert_true(step < 400);
        kv_put(w, 0, "config", "new");
        world_run(w, 5 * MS);
    }
    assert_true(kv_has(w, 1, "config", "new"));
    world_free(w);
}

static void test_a_source_that_always_has_a_new_key_waiting_syncs_a_newcomer(void **state)
{
    (void)state;
    struct world *w = source_with_an_old_key(50 * MS);
    struct bruit_engine *newcomer = join_newcomer(w);
    for (uint32_t key = 0; !bruit_kv_is_synced(newcomer); key++) {
        assert_true(key < 400);
        assert_false(br_kv_has_caught_up(newcomer));
        kv_put_many(w, 0, key, 1, 10);
        world_run(w, 5 * MS);
    }
    assert_true(kv_has(w, 1, "config", "old"));
    assert_true(br_kv_has_caught_up(newcomer));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_newcomer_is_not_synced_without_a_key_whose_rewrite_waits_for_a_stalled_disk),
        cmocka_unit_test(test_short_lived_keys_do_not_hide_a_stalled_disk),
        cmocka_unit_test(test_a_newcomer_waits_for_the_last_of_many_withheld_keys),
        cmocka_unit_test(test_an_old_value_on_the_disk_does_not_stand_for_a_withheld_key),
        cmocka_unit_test(test_a_member_is_not_synced_with_a_key_whose_delete_is_withheld),
        cmocka_unit_test(test_an_own_write_does_not_stand_for_a_withheld_key),
        cmocka_unit_test(test_a_key_that_is_rewritten_all_the_time_holds_no_newcomer_up),
        cmocka_unit_test(test_a_source_that_always_has_a_new_key_waiting_syncs_a_newcomer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
