/* A member that cannot know an answer says so. */
#include "support/world.h"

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_record_without_memory_is_not_counted_as_absent),
        cmocka_unit_test(test_a_member_that_restarts_on_an_island_is_cut_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
