/* A member that cannot know an answer says so. */
#include "support/world.h"

#include <bruit/kv.h>
#include <bruit/service.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND

static struct world *lone_member(void)
{
    struct world *w = world_new(1);
    bruit_config_standard_modules(&w->config);
    assert_int_equal(world_start(w, world_add(w)), 0);
    world_run(w, 40 * S);
    return w;
}

static void put(struct world *w, struct bruit_service service)
{
    service.struct_size = sizeof service;
    assert_int_equal(bruit_service_put(w->nodes[0].engine, &service, w->now), 0);
    world_run(w, S);
}

static void refuse_memory(struct world *w, bool refuses)
{
    w->nodes[0].memory.fail_at = refuses ? w->nodes[0].memory.count + 1 : 0;
    w->nodes[0].memory.fail_after = refuses;
}

static void test_a_record_without_memory_is_not_counted_as_absent(void **state)
{
    (void)state;
    struct world *w = lone_member();
    struct bruit_engine *engine = w->nodes[0].engine;
    assert_int_equal(bruit_service_count(engine, "web", BRUIT_HEALTH_PASSING), 0);
    put(w, (struct bruit_service){.id = "web", .name = "web", .tags = (const char *[]){"v1"}, .tag_count = 1});
    refuse_memory(w, true);
    assert_int_equal(bruit_service_count(engine, "web", BRUIT_HEALTH_PASSING), BRUIT_ENOMEM);
    refuse_memory(w, false);
    assert_int_equal(bruit_service_count(engine, "web", BRUIT_HEALTH_PASSING), 1);

    struct bruit_check maintenance = {.id = "maintenance", .health = BRUIT_HEALTH_CRITICAL};
    put(w, (struct bruit_service){.checks = &maintenance, .check_count = 1});
    refuse_memory(w, true);
    assert_int_equal(bruit_service_find(engine, world_bytes("n0"), "web")->health, BRUIT_HEALTH_CRITICAL);
    refuse_memory(w, false);
    world_free(w);
}

static void test_a_member_that_restarts_on_an_island_is_cut_off(void **state)
{
    (void)state;
    struct world *w = lone_member();
    for (uint8_t i = 1; i <= 2; i++) {
        struct bruit_addr addr = {.ip = {10, 9, 9, i}, .size = 4, .port = 7946};
        assert_int_equal(bruit_status_remember(w->nodes[0].engine, world_bytes(i == 1 ? "b" : "c"), &addr, 0, w->now),
                         0);
    }
    world_settle(w, 0);
    world_run(w, S);
    assert_true(bruit_is_cut_off(w->nodes[0].engine));
    world_free(w);
}

static void test_a_store_that_is_too_small_denies_no_service(void **state)
{
    (void)state;
    static const uint8_t zeros[8192];
    const struct bruit_bytes large = {zeros, sizeof zeros};
    struct bruit_kv_options options;
    struct bruit_bytes changed;
    struct world *w = lone_member();
    struct bruit_engine *small = w->nodes[0].engine;
    bruit_kv_options_default(&options);
    options.bytes_max = large.size / 2;
    assert_int_equal(bruit_kv_configure(small, &options), 0);
    put(w, (struct bruit_service){.id = "web", .name = "web"});
    assert_int_equal(world_start(w, world_add(w)), 0);
    world_join(w, 1, 0);
    world_run(w, 5 * S);
    for (int turn = 0; turn < 2; turn++) {
        struct bruit_engine *other = w->nodes[1].engine;
        while (bruit_service_next_change(small, &changed))
            continue;
        assert_int_equal(turn == 0 ? bruit_kv_put(other, bruit_text("k"), large, NULL, NULL, w->now)
                                   : bruit_kv_delete(other, bruit_text("k"), NULL, NULL, w->now),
                         0);
        world_settle(w, 1);
        world_run(w, 120 * S);
        assert_int_equal(bruit_service_count(small, "web", BRUIT_HEALTH_PASSING), 1);
        assert_int_equal(bruit_service_count(small, "db", BRUIT_HEALTH_PASSING), turn == 0 ? BRUIT_EFULL : 0);
        assert_true(bruit_service_next_change(small, &changed) && changed.size == 0);
    }
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_record_without_memory_is_not_counted_as_absent),
        cmocka_unit_test(test_a_member_that_restarts_on_an_island_is_cut_off),
        cmocka_unit_test(test_a_store_that_is_too_small_denies_no_service),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
