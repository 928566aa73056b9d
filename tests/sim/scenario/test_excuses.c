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

/* With this latency, healthy nodes fail each other, and take themselves for cut off. */
static void test_a_short_pause_or_cut_excuses_nothing(void **state)
{
    (void)state;
    expect_finding("accuracy", "nodes 5\nlatency 2s\nfor 30s\nat 0s pause all for 1ms\n");
    expect_finding("accuracy", "nodes 5\nlatency 2s\nfor 30s\nat 0s partition n0..n1 for 1ms\n");
}

static void test_a_witness_behind_a_new_cut_may_find_a_crash_as_silence(void **state)
{
    (void)state;
    expect_finding("", "seed 687\nnodes 3\nlike agent\nfor 20s\nat 12s cut between n0 and n1 for 5050ms\n"
                       "at 12050ms put n0 k v\nat 12050ms kill n0\n");
}

static void test_pauses_add_up(void **state)
{
    (void)state;
    expect_finding("", "nodes 3\nlike agent\nfor 30s\nat 10s freeze n0 for 2s\nat 12001ms freeze n0 for 2s\n"
                       "at 14002ms freeze n0 for 2s\n");
}

static void test_a_minority_without_watching_may_mislead_when_the_cut_ends(void **state)
{
    (void)state;
    expect_finding("", "seed 3\nnodes 5\nlike agent\nwatch off\nfor 70s\nat 20s partition n0..n1 for 20s\n");
}

static void test_a_minority_excuses_no_verdict_while_the_cut_lasts(void **state)
{
    (void)state;
    expect_finding("accuracy", "nodes 7\nlatency 2s\nfor 60s\nat 0s partition n0\n");
}

static void test_a_crash_is_known_after_round_trips_and_no_fixed_time(void **state)
{
    (void)state;
    expect_finding("", "nodes 12\nlike agent\nprofile wan\nwatch_window 20s\nlatency 1200ms\n"
                       "for 90s\nat 60s kill n1\n");
}

/* Whether the check had something to judge. */
static bool does_apply(enum br_check_id check, const char *text)
{
    struct br_scenario *scenario;
    struct br_scenario_error error;
    struct br_run *run;
    char why[BR_FINDING_TEXT_MAX];
    struct bruit_bytes bytes = {(const uint8_t *)text, strlen(text)};
    assert_int_equal(br_scenario_parse(&scenario, bytes, &error), 0);
    assert_int_equal(br_run_new(&run, scenario, &(struct br_run_options){0}, why, sizeof why), 0);
    assert_true(br_run_all(run));
    uint64_t seconds = run->coverage.checks[check].seconds;
    br_run_free(run);
    br_scenario_free(scenario);
    return seconds > 0;
}

static void test_a_check_applies_only_from_its_deadline_on(void **state)
{
    (void)state;
#define THREE "nodes 3\nlike agent\n"
    assert_false(does_apply(br_check_id_isolation, THREE "at 1s unplug n0\nfor 5s\n"));
    assert_true(does_apply(br_check_id_isolation, THREE "at 1s unplug n0\nfor 120s\n"));
    assert_false(does_apply(br_check_id_replication, THREE "at 1s put n0 k v\nfor 5s\n"));
    assert_true(does_apply(br_check_id_replication, THREE "at 1s put n0 k v\nfor 100s\n"));
    assert_false(does_apply(br_check_id_lifetimes, THREE "at 1s put n0 k v ttl 10s\nfor 5s\n"));
    assert_true(does_apply(br_check_id_lifetimes, THREE "at 1s put n0 k v ttl 10s\nfor 20s\n"));
    assert_false(does_apply(br_check_id_outage, THREE "at 10s kill n0\nfor 12s\n"));
    assert_true(does_apply(br_check_id_outage, THREE "at 10s kill n0\nfor 20s\n"));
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
        cmocka_unit_test(test_a_short_pause_or_cut_excuses_nothing),
        cmocka_unit_test(test_a_witness_behind_a_new_cut_may_find_a_crash_as_silence),
        cmocka_unit_test(test_pauses_add_up),
        cmocka_unit_test(test_a_minority_without_watching_may_mislead_when_the_cut_ends),
        cmocka_unit_test(test_a_minority_excuses_no_verdict_while_the_cut_lasts),
        cmocka_unit_test(test_a_crash_is_known_after_round_trips_and_no_fixed_time),
        cmocka_unit_test(test_a_check_applies_only_from_its_deadline_on),
        cmocka_unit_test(test_a_lost_node_excuses_no_dissent_of_others),
        cmocka_unit_test(test_members_that_were_forced_out_make_no_minority),
        cmocka_unit_test(test_a_clock_that_gains_may_end_a_value_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
