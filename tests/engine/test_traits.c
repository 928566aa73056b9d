/* Traits beyond the first eight reach all members on every path. */
#include "engine/engine.h"
#include "member/traits.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MEMBERS 6

static struct world *start_members(enum bruit_detector detector, enum bruit_watch watch)
{
    struct world *w = world_new(1);
    w->config.detector = detector;
    w->config.watch = watch;
    bruit_config_standard_modules(&w->config);
    world_cluster(w, MEMBERS);
    assert_true(world_wait_all_alive(w, 10 * BRUIT_SECOND));
    return w;
}

/* No probe round has passed, so syncs and gossip have carried the trait. */
static void assert_all_know_the_trait(struct world *w)
{
    for (uint32_t a = 0; a < MEMBERS; a++)
        for (uint32_t b = 0; b < MEMBERS; b++) {
            const struct bruit_engine *engine = w->nodes[a].engine;
            bruit_node node = bruit_member_find(engine, world_bytes(w->nodes[b].name));
            assert_true(bruit_member_has_trait(engine, node, BRUIT_TRAIT_MORE_TRAITS));
        }
    assert_false(bruit_member_has_trait(w->nodes[0].engine, 1000, BRUIT_TRAIT_MORE_TRAITS));
    world_free(w);
}

static void test_further_traits_reach_everybody(void **state)
{
    (void)state;
    assert_all_know_the_trait(start_members(BRUIT_DETECTOR_SWIM, BRUIT_WATCH_ON));
    assert_all_know_the_trait(start_members(BRUIT_DETECTOR_SWIM, BRUIT_WATCH_OFF));
    assert_all_know_the_trait(start_members(BRUIT_DETECTOR_HEARTBEAT, BRUIT_WATCH_OFF));
}

/* n0 is of a later release. n2 cannot reach it, and hears of it only in the sync with n1. */
static void test_unknown_traits_are_passed_on(void **state)
{
    struct world *w = world_new(1);
    (void)state;
    bruit_config_standard_modules(&w->config);
    for (uint32_t node = 0; node < 3; node++)
        assert_int_equal(world_start(w, world_add(w)), 0);
    struct br_core *later = &w->nodes[0].engine->core;
    later->more |= 0x4040;
    world_cut(w, 0, 2, true);
    for (uint32_t node = 1; node < 3; node++) {
        assert_int_equal(world_join(w, node, node - 1), 0);
        world_run(w, 50 * BRUIT_MILLISECOND);
        const struct bruit_engine *engine = w->nodes[node].engine;
        assert_int_equal(br_core_life(&engine->core, bruit_member_find(engine, world_bytes("n0"))).more, later->more);
    }
    world_free(w);
}

/* A program may have been compiled with a later header. */
static void test_nobody_has_a_trait_that_the_library_does_not_know(void **state)
{
    (void)state;
    for (unsigned trait = 0; trait < 64; trait++)
        assert_int_equal(br_life_has_trait((struct br_life){UINT32_MAX, UINT32_MAX}, (enum bruit_trait)trait),
                         trait <= BRUIT_TRAIT_UPLINK_TREE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_further_traits_reach_everybody),
        cmocka_unit_test(test_unknown_traits_are_passed_on),
        cmocka_unit_test(test_nobody_has_a_trait_that_the_library_does_not_know),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
