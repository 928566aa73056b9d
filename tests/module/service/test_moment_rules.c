/* What the service module answers and writes at the edges: its first moment, a shortage, and the end of a wait. */
#include "engine/engine.h"
#include "module/service/scene.h"
#include "module/service/core.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static struct world *w;

static int set_up(void **state)
{
    (void)state;
    w = service_world();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static void begin(void)
{
    world_cluster(w, 2);
    assert_true(world_wait_all_alive(w, 10 * S));
    world_run(w, 10 * S);
}

/* At n1. The empty ID is that of the member's own checks. All checks pass. */
static void put(const char *id, uint16_t check_count)
{
    static const struct bruit_check checks[4];
    struct bruit_service service = {.struct_size = sizeof service,
                                    .id = id,
                                    .name = id[0] == 0 ? NULL : "web",
                                    .checks = checks,
                                    .check_count = check_count};
    assert_int_equal(bruit_service_put(w->nodes[1].engine, &service, w->now), 0);
    world_settle(w, 1);
}

static void test_a_new_member_is_not_cut_off_and_has_nothing_to_do_before_its_first_tick(void **state)
{
    struct bruit_engine *engine;
    (void)state;
    uint32_t node = world_add(w);
    struct bruit_env env = test_memory_env(&w->nodes[node].memory);
    assert_int_equal(bruit_engine_new(&engine, &w->nodes[node].config, &env, w->now), 0);
    assert_int_equal(bruit_service_cut_since(engine), BRUIT_NEVER);
    assert_int_equal(bruit_service_module.deadline(bruit_engine_module(engine, &bruit_service_module)), BRUIT_NEVER);
    bruit_engine_free(engine);
}

/* Each record has more checks than the one before, so the reader needs more memory for each. */
static void test_a_service_without_memory_is_skipped_and_only_the_members_checks_affect_others(void **state)
{
    static const char *const ids[] = {"", "a", "b", "c"};
    for (size_t skipped = 0; skipped < 4; skipped++) {
        begin();
        for (size_t i = 0; i < 4; i++)
            put(ids[i], (uint16_t)(i + 1));
        world_run(w, S);
        struct bruit_engine *engine = w->nodes[0].engine;
        const struct bruit_instance *instance = NULL;
        enum bruit_health health = skipped == 0 ? BRUIT_HEALTH_CRITICAL : BRUIT_HEALTH_PASSING;
        assert_null(bruit_service_next(engine, bruit_text("n0"), NULL)); /* allocates the reader */
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + 1 + skipped;
        for (size_t i = 0; i < 4; i++) {
            if (i == skipped)
                continue;
            instance = bruit_service_next(engine, bruit_text("n1"), instance);
            assert_non_null(instance);
            assert_string_equal(instance->service->id, ids[i]);
            assert_true(instance->health == health && instance->last_health == health);
        }
        assert_null(bruit_service_next(engine, bruit_text("n1"), instance));
        (void)tear_down(state);
        (void)set_up(state);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_new_member_is_not_cut_off_and_has_nothing_to_do_before_its_first_tick),
        TEST(test_a_service_without_memory_is_skipped_and_only_the_members_checks_affect_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
