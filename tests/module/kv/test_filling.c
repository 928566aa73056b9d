/* A store says that it is filling up, once for each step, while there is still time to raise its limit. */
#include "support/world.h"

#include <bruit/bruit.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* Gives n0 the keys below `count`, of 100 bytes each, and no others. */
static void hold_keys(struct world *w, int count)
{
    static const uint8_t value[97];
    char key[16];
    for (int i = 0; i < 100; i++) {
        (void)snprintf(key, sizeof key, "k%02d", i);
        if (i < count)
            assert_int_equal(bruit_kv_put(w->nodes[0].engine, bruit_text(key),
                                          (struct bruit_bytes){value, sizeof value}, NULL, NULL, w->now),
                             0);
        else
            (void)bruit_kv_delete(w->nodes[0].engine, bruit_text(key), NULL, NULL, w->now); /* it may not exist */
    }
    world_settle(w, 0);
    world_run(w, 15 * BRUIT_SECOND);
}

static void expect_warnings(uint32_t members, uint32_t keys_max, size_t bytes_max)
{
    static const struct {
        int percent;
        size_t at_80, at_90;
    } steps[] = {{79, 0, 0}, {80, 1, 0}, {75, 1, 0}, {85, 1, 0}, {95, 1, 1}, {60, 1, 1}, {81, 2, 1}};
    struct bruit_kv_stat stat;
    struct world *w = world_new(1);
    uint32_t last = members - 1;
    bruit_config_standard_modules(&w->config);
    world_cluster(w, members);
    assert_true(world_wait_all_alive(w, 20 * BRUIT_SECOND));
    assert_int_equal(bruit_kv_set_limits(w->nodes[last].engine, keys_max, bytes_max), 0);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        hold_keys(w, steps[i].percent);
        assert_int_equal(bruit_kv_stat(w->nodes[last].engine, &stat), 0);
        assert_int_equal(stat.percent, steps[i].percent);
        assert_int_equal(world_traced(w, last, "at least 80 % full"), steps[i].at_80);
        assert_int_equal(world_traced(w, last, "at least 90 % full"), steps[i].at_90);
    }
    assert_true(stat.keys_max == keys_max && stat.bytes_max == bytes_max);
    world_free(w);
}

static void test_a_lone_store_warns_of_its_bytes(void **state)
{
    (void)state;
    expect_warnings(1, 1000, 10000);
}

static void test_a_store_warns_of_the_number_of_keys_that_others_write(void **state)
{
    (void)state;
    expect_warnings(2, 100, 1000000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_lone_store_warns_of_its_bytes),
        cmocka_unit_test(test_a_store_warns_of_the_number_of_keys_that_others_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
