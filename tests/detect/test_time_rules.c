/* The limits in time of a suspicion that is extended, and of phi accrual. */
#include "detect/heartbeat/accrual.h"
#include "detect/swim/suspicion.h"
#include "support/core.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND

static void test_a_suspicion_is_extended_up_to_its_longest_timeout(void **state)
{
    (void)state;
    static struct test_core t;
    struct br_suspicion suspicion;
    test_core_init(&t, 10, 1);
    br_suspicion_init(&suspicion, &t.core);
    assert_int_equal(br_suspicion_reserve(&suspicion), 0);
    uint64_t allocations = t.memory.count;
    assert_int_equal(br_suspicion_reserve(&suspicion), 0);
    assert_int_equal(t.memory.count, allocations);

    test_core_believe(&t, 2, BRUIT_SUSPECT, 1);
    br_suspicion_start(&suspicion, 2, br_bytes_text("m0"), 0);
    assert_true(br_suspicion_confirm(&suspicion, 2, br_bytes_text("m3"), 0));
    assert_true(br_suspicion_deadline(&suspicion) < 24 * S);
    assert_true(br_suspicion_adjourn(&suspicion, 2, 24 * S));
    assert_int_equal(br_suspicion_first_due(&suspicion, 24 * S - 1), 0);
    assert_int_equal(br_suspicion_first_due(&suspicion, 24 * S), 2);
    br_suspicion_fini(&suspicion);
    test_core_fini(&t);
}

static const struct bruit_heartbeat_config phi = {
    .interval = S, .threshold = 8000, .deviation_min = S, .first_interval = 2 * S, .window = 10};

static void test_the_first_mean_is_at_least_two_cycles(void **state)
{
    (void)state;
    struct br_accrual_rule rule;
    struct br_accrual pair;
    br_accrual_rule_init(&rule, &phi);
    br_accrual_rule_set_cycle(&rule, 3 * S);
    br_accrual_begin(&pair, &rule, 0);
    assert_float_equal(pair.mean, 6, 1e-6);
}

static void test_a_long_interruption_counts_as_twice_the_limit(void **state)
{
    (void)state;
    struct br_accrual_rule rule;
    struct br_accrual after_a_day, after_twice;
    br_accrual_rule_init(&rule, &phi);
    br_accrual_begin(&after_a_day, &rule, 0);
    after_twice = after_a_day;
    br_accrual_beat(&after_twice, &rule, 2 * br_accrual_limit(&after_twice, &rule));
    br_accrual_beat(&after_a_day, &rule, 86400 * S);
    assert_int_equal(br_accrual_limit(&after_a_day, &rule), br_accrual_limit(&after_twice, &rule));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_suspicion_is_extended_up_to_its_longest_timeout),
        cmocka_unit_test(test_the_first_mean_is_at_least_two_cycles),
        cmocka_unit_test(test_a_long_interruption_counts_as_twice_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
