/*
 * An exception of a check covers only the nodes and the time that it is about.
 */
#include "sim/scenario/swarm.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

/* `check` is "" if the scenario must pass. */
static void expect_finding(const char *check, const char *text)
{
    struct br_judgement verdict;
    br_swarm_judge((struct bruit_bytes){(const uint8_t *)text, strlen(text)}, &verdict);
    assert_string_equal(verdict.check, check);
    assert_int_equal(verdict.outcome == BR_OUTCOME_GOOD, check[0] == 0);
}

/* The timers are too short for the latency, so healthy nodes fail each other. */
static void test_a_slow_node_excuses_no_verdict_of_others(void **state)
{
    (void)state;
    expect_finding("accuracy", "nodes 5\nlike agent\nwatch off\nprobe_interval 100ms\nprobe_timeout 50ms\n"
                               "gossip_interval 20ms\nsuspicion_mult 1\nlatency 200ms\nfor 30s\n"
                               "at 0s cpu n4 1us\n");
}

/* A wrong key parts n4 from the others for good. */
#define PARTED                                                     \
    "nodes 5\nkeys 000102030405060708090a0b0c0d0e0f\nfor 1500s\n"  \
    "at 10s key add n4 ff0102030405060708090a0b0c0d0e0f\n"         \
    "at 11s key use n4 ff0102030405060708090a0b0c0d0e0f\n"         \
    "at 12s key remove n4 000102030405060708090a0b0c0d0e0f\n"

static void test_a_lost_node_excuses_no_dissent_of_others(void **state)
{
    (void)state;
    expect_finding("convergence", PARTED "at 2s restart n1 at new address\n");
    expect_finding("convergence", PARTED "at 2s restart n1 without state at new address alone\n");
    expect_finding("convergence", PARTED "at 2s move n1\n");
}

static void test_members_that_were_forced_out_make_no_minority(void **state)
{
    (void)state;
    expect_finding("", "nodes 5\nlike agent\nat 20s partition n0 for 200s\nat 21s force-leave n1..n4 by n0\n");
}

#define AGENTS "nodes 3\nlike agent\nfor 50s\n"

static void test_a_clock_that_gains_may_end_a_value_early(void **state)
{
    (void)state;
    expect_finding("", AGENTS "at 1s put n0 k v ttl 1m\nat 5s clock n1 forward 50s\n");
    expect_finding("", AGENTS "at 1s put n0 k v ttl 1m\nat 0s clock n1 drift 50%\n");
    expect_finding("", AGENTS "at 1s put n0 k v ttl 1m\nat 5s wall n1 ahead 50s\nat 6s restart n1\n");
    expect_finding("", AGENTS "at 1s put n0 k v owned\nat 10200ms kill n0\nat 10500ms clock n1 forward 28s\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_slow_node_excuses_no_verdict_of_others),
        cmocka_unit_test(test_a_lost_node_excuses_no_dissent_of_others),
        cmocka_unit_test(test_members_that_were_forced_out_make_no_minority),
        cmocka_unit_test(test_a_clock_that_gains_may_end_a_value_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
