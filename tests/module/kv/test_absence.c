/* When a store counts as current for a reader who demands that, as Consul's ?consistent does. */
#include "module/kv_hidden.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND

static bool is_current(struct world *w)
{
    bool answer = br_kv_make_up_for_absence(w->nodes[0].engine, w->now);
    world_settle(w, 0);
    return answer;
}

static bool is_cut_off(const struct world *w)
{
    return bruit_is_cut_off(w->nodes[0].engine);
}

/* Returns as n0 learns that it is in a minority, together with the members below `side`. */
static struct world *begin_minority(uint32_t side)
{
    struct world *w = kv_world(1);
    w->config.watch = BRUIT_WATCH_ON;
    for (uint32_t i = 0; i < 5; i++)
        kv_start(w, world_add(w));
    assert_true(world_wait_all_alive(w, 30 * S));
    world_run(w, 5 * S);
    assert_true(is_current(w));
    for (uint32_t ours = 0; ours < side; ours++)
        for (uint32_t theirs = side; theirs < w->count; theirs++)
            world_cut(w, ours, theirs, true);
    assert_true(world_wait(w, is_cut_off, 30 * S));
    return w;
}

/* The agent counts the servers itself, and may find their majority while the engine is still cut off. */
static void test_being_cut_off_does_not_make_a_store_current(void **state)
{
    (void)state;
    struct world *w = begin_minority(1);
    assert_true(kv_stat(w, 0).peers > 0);
    assert_false(is_current(w));
    world_free(w);
}

/* Most servers may be in a minority of the members, and then answer there. */
static void test_a_minority_is_current_after_a_comparison_within_it(void **state)
{
    (void)state;
    struct world *w = begin_minority(2);
    for (bruit_time end = w->now + 30 * S; !is_current(w); world_run(w, S / 10))
        assert_true(w->now < end);
    assert_true(is_cut_off(w));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_being_cut_off_does_not_make_a_store_current),
        cmocka_unit_test(test_a_minority_is_current_after_a_comparison_within_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
