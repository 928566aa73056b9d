/* Keys fill the store, and services keep their sixteenth on top: at the writer, at its peers, and on their disks. */
#include "module/kv_hidden.h"
#include "scene.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define KEYS 320
#define KEY_SIZE 100 /* with its value */
#define VALUE_SIZE (KEY_SIZE - (sizeof "key-0000000" - 1))

static struct world *w;
static struct bruit_kv_options options;

/* Each test runs twice: KEYS keys reach only the limit of bytes, or only that of keys. */
static int set_up(void **state)
{
    bruit_kv_options_default(&options);
    if (*state != NULL)
        options.keys_max = KEYS;
    else
        options.bytes_max = (size_t)KEYS * KEY_SIZE;
    w = service_world();
    w->has_disks = w->config.has_store = true;
    kv_options = &options;
    for (uint32_t node = 0; node < 3; node++)
        assert_int_equal(world_add(w), node);
    kv_start(w, 0);
    kv_start(w, 1);
    world_run(w, 10 * BRUIT_SECOND);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

/* Registers instances at n0 until it has `count`, or is refused. Returns how many it lists. */
static int register_up_to(int count)
{
    char id[16];
    struct bruit_service service = {.struct_size = sizeof service, .id = id, .name = "web"};
    for (int i = 0, status = 0; i < count && status == 0; i++) {
        (void)snprintf(id, sizeof id, "%d", i);
        status = bruit_service_put(w->nodes[0].engine, &service, w->now);
        world_settle(w, 0);
    }
    world_run(w, 10 * BRUIT_SECOND);
    return bruit_service_count(w->nodes[0].engine, "web", BRUIT_HEALTH_PASSING);
}

static void expect_full_and_equal(int instances)
{
    world_kill(w, 1);
    kv_restart(w, 1, 0);
    kv_start(w, 2);
    world_run(w, 30 * BRUIT_SECOND);
    assert_true(kv_all_equal(w));
    for (uint32_t node = 0; node < w->count; node++) {
        struct bruit_kv_stat stat = kv_stat(w, node);
        assert_int_equal(bruit_service_count(w->nodes[node].engine, "web", BRUIT_HEALTH_PASSING), instances);
        assert_false(stat.is_incomplete || br_kv_is_overfull(w->nodes[node].engine));
        assert_in_range(stat.percent, 99, 100);
        assert_in_range(stat.bytes, 0, options.bytes_max / 16 * 17);
        assert_in_range(stat.keys + (uint64_t)instances, 0, options.keys_max / 16 * 17);
    }
}

static void test_keys_have_the_whole_limit_and_services_a_sixteenth_more(void **state)
{
    (void)state;
    assert_int_equal(register_up_to(5), 5);
    kv_put_many(w, 1, 0, KEYS, VALUE_SIZE);
    world_run(w, 10 * BRUIT_SECOND);
    assert_int_equal(kv_put_how(w, 0, "k", "", NULL, NULL), BRUIT_EFULL);
    int count = register_up_to(KEYS);
    assert_in_range(count, KEYS / 16, KEYS / 4);
    expect_full_and_equal(count);
}

static void test_services_take_what_keys_leave_free(void **state)
{
    (void)state;
    kv_put_many(w, 1, 0, KEYS / 2, VALUE_SIZE);
    world_run(w, 10 * BRUIT_SECOND);
    int count = register_up_to(2 * KEYS);
    assert_in_range(count, KEYS / 2 + KEYS / 16, 2 * KEYS - 1);
    expect_full_and_equal(count);
}

static void test_services_reach_stores_that_refuse_each_others_keys(void **state)
{
    (void)state;
    kv_put_many(w, 0, 0, KEYS, VALUE_SIZE);
    kv_put_many(w, 1, KEYS, KEYS, VALUE_SIZE);
    world_run(w, 10 * BRUIT_SECOND);
    (void)register_up_to(5); /* an incomplete store gives no count */
    kv_start(w, 2);
    world_run(w, 60 * BRUIT_SECOND);
    assert_true(kv_stat(w, 1).is_incomplete);
    for (uint32_t node = 0; node < w->count; node++)
        assert_int_equal(br_kv_count_reserved(w->nodes[node].engine), 5);
}

static void test_services_keep_their_share_under_a_lowered_limit(void **state)
{
    (void)state;
    kv_put_many(w, 0, 0, KEYS, VALUE_SIZE);
    assert_int_equal(bruit_kv_set_limits(w->nodes[0].engine, options.keys_max / 10 * 9, options.bytes_max / 10 * 9), 0);
    assert_int_equal(register_up_to(5), 5);
}

#define TEST(name)                                            \
    cmocka_unit_test_setup_teardown(name, set_up, tear_down), \
        cmocka_unit_test_prestate_setup_teardown(name, set_up, tear_down, &options)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_keys_have_the_whole_limit_and_services_a_sixteenth_more),
        TEST(test_services_take_what_keys_leave_free),
        TEST(test_services_reach_stores_that_refuse_each_others_keys),
        TEST(test_services_keep_their_share_under_a_lowered_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
