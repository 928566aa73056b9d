/*
 * The checks of services, values, topics and TLS blame no engine that follows the manual in an unusual scenario.
 */
#include "sim/scenario/swarm.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define THREE "nodes 3\nlike agent\n"

static void expect_pass(const char *text)
{
    struct br_judgement verdict;
    br_swarm_judge((struct bruit_bytes){(const uint8_t *)text, strlen(text)}, &verdict);
    assert_string_equal(verdict.text, "");
    assert_int_equal(verdict.outcome, BR_OUTCOME_GOOD);
}

/* n2 never hears of the force-leave, but gets the delete that n3 makes a minute later. */
static void test_a_neighbour_that_has_pruned_a_member_may_delete_its_services(void **state)
{
    (void)state;
    expect_pass("nodes 4\nlike agent\nseed 1183\nnode n3 watch off\nfor 215s\nat 73s partition n3 for 70s\n"
                "at 138s partition n1,n0 for 130s\nat 138100ms leave n2\nat 140600ms force-leave n1 by n3 prune\n"
                "at 140605ms partition n0 for 70s\nat 149605ms restart n2\n");
}

static void test_a_newcomer_goes_by_its_own_grace(void **state)
{
    (void)state;
    expect_pass("nodes 4\nlike agent\nnode n0..n2 suspicion_mult 10\nat 10s stop n1\nat 24s restart n3\nfor 30s\n");
    expect_pass("nodes 4\nlike agent\nnode n3 like 0.2\nat 15s stop n1\nat 19s restart n3 without state\nfor 25s\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_neighbour_that_has_pruned_a_member_may_delete_its_services),
        cmocka_unit_test(test_a_newcomer_goes_by_its_own_grace),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
