/* The names of services without an instance are kept for a day, and their number is bounded. */
#include "agent/catalog/vanished.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static void test_a_name_is_kept_for_a_day_after_its_latest_end(void **state)
{
    struct br_vanished vanished = {.now = BRUIT_SECOND};
    (void)state;
    br_vanished_add(&vanished, "pay");
    br_vanished_add(&vanished, "web");
    vanished.now = 2 * BRUIT_SECOND;
    br_vanished_add(&vanished, "Pay");
    vanished.now = BRUIT_SECOND + BR_VANISHED_FOR - 1;
    br_vanished_expire(&vanished);
    assert_int_equal(vanished.count, 2);
    vanished.now++;
    br_vanished_expire(&vanished);
    assert_int_equal(vanished.count, 1);
    assert_string_equal(vanished.services[0].name, "Pay");
    br_vanished_fini(&vanished);
}

static void test_the_oldest_name_gives_way(void **state)
{
    struct br_vanished vanished = {.now = 0};
    char name[16];
    (void)state;
    for (int i = 0; i <= BR_VANISHED_MAX; i++) {
        (void)snprintf(name, sizeof name, "s%d", i);
        br_vanished_add(&vanished, name);
    }
    assert_int_equal(vanished.count, BR_VANISHED_MAX);
    assert_string_equal(vanished.services[0].name, "s1");
    br_vanished_fini(&vanished);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_name_is_kept_for_a_day_after_its_latest_end),
        cmocka_unit_test(test_the_oldest_name_gives_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
