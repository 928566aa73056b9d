/*
 * Many runs on several processes: what was cut short does not count, neither as good nor as bad.
 */
#include "sim/state/campaign.h"
#include "sim/scenario/swarm/swarm.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <unistd.h>

#include <cmocka.h>

/* Seed 1 ends at once; all others would run for ever. */
static void judge_of_long_runs(void *context, uint64_t seed, struct br_judgement *verdict)
{
    (void)context;
    *verdict = (struct br_judgement){.outcome = BR_OUTCOME_GOOD, .events = 1};
    while (seed > 1 && !br_swarm_is_over())
        (void)usleep(1000);
    verdict->is_cut = seed > 1;
}

static void test_what_the_clock_cuts_does_not_count(void **state)
{
    (void)state;
    struct br_swarm_options options = {
        .first = 1, .count = 10, .jobs = 2, .most = 2 * BRUIT_SECOND, .judge = judge_of_long_runs};
    static struct br_swarm_result result;
    assert_int_equal(br_swarm(&options, &result), 0);
    assert_int_equal(result.done, 1);
    assert_int_equal(result.events, 1);
    assert_int_equal(result.failed, 0);
    assert_false(result.is_whole);
}

static int patience;

static bool is_out_of_patience(void)
{
    return patience-- <= 0;
}

static void test_replicated_state_says_that_it_was_cut(void **state)
{
    (void)state;
    struct br_state_config config = {
        .seed = 1, .nodes = 5, .keys = 10, .writes = 10, .is_stopped = is_out_of_patience};
    struct br_judgement verdict;
    patience = 20;
    br_state_judge(&config, &verdict);
    assert_int_equal(verdict.outcome, BR_OUTCOME_GOOD);
    assert_true(verdict.is_cut);
    patience = 1000000;
    br_state_judge(&config, &verdict);
    assert_int_equal(verdict.outcome, BR_OUTCOME_GOOD);
    assert_false(verdict.is_cut);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_the_clock_cuts_does_not_count),
        cmocka_unit_test(test_replicated_state_says_that_it_was_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
