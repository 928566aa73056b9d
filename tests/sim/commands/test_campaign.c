/*
 * What the commands swarm and stories make of their runs. The runs are made up, because real ones do not fail.
 */
#include "sim/commands/campaign.h"
#include "support/planted.h"

#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static enum br_outcome outcomes[4]; /* of the first runs; the others are good */

/* Only the check of topics ever applies. */
static void judge(void *context, uint64_t seed, struct br_judgement *verdict)
{
    (void)context;
    *verdict = (struct br_judgement){.outcome = seed < 4 ? outcomes[seed] : BR_OUTCOME_GOOD, .coverage.runs = 1};
    verdict->coverage.checks[br_check_id_topics].runs = 1;
}

#define LAST "campaign-last-run" /* a file, because the runs are in another process */

static bool is_watching_worse, ends_early;
static uint64_t runs_done, last_run;

/* Each run has one false verdict, which alone would make either detector the worse one. The time ends in the last. */
static void judge_until_the_time_is_up(void *context, uint64_t seed, struct br_judgement *verdict)
{
    enum { WRONG_WATCHING = 0, WRONG_PROBES = 3 }; /* the figures of stories.c */
    (void)context;
    *verdict = (struct br_judgement){0};
    verdict->figures[seed % 2 == 0 ? WRONG_WATCHING : WRONG_PROBES] = seed == 0 && is_watching_worse ? 2 : 1;
    if (seed == last_run)
        assert_int_equal(close(open(LAST, O_CREAT | O_WRONLY, 0600)), 0);
    while (seed == last_run && !br_swarm_is_over())
        (void)poll(NULL, 0, 1);
}

static bool is_time_up(void)
{
    return unlink(LAST) == 0;
}

PLANT(int, br_swarm, const struct br_swarm_options *options, struct br_swarm_result *result)
{
    struct br_swarm_options changed = *options;
    changed.judge = judge;
    if (ends_early) {
        changed.judge = judge_until_the_time_is_up;
        changed.is_stopped = is_time_up;
    }
    int status = __real_br_swarm(&changed, result);
    runs_done = result->done;
    return status;
}

#define RUN(command, ...) \
    (command).run(sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *), (char *[]){__VA_ARGS__, NULL})

static void test_a_swarm_fails_for_a_check_that_all_its_kinds_of_seeds_should_use(void **state)
{
    (void)state;
    assert_int_equal(RUN(br_tool_swarm, "--from", "100", "--seeds", "200"), BR_OUTCOME_STUCK);
    assert_int_equal(RUN(br_tool_swarm, "--from", "999999800", "--seeds", "200"), BR_OUTCOME_STUCK);
    assert_int_equal(RUN(br_tool_swarm, "--from", "999999999", "--seeds", "200"), BR_OUTCOME_GOOD);
    assert_int_equal(RUN(br_tool_swarm, "--from", "2000M", "--seeds", "200"), BR_OUTCOME_STUCK);
    assert_int_equal(RUN(br_tool_swarm, "--from", "100", "--seeds", "199"), BR_OUTCOME_GOOD);
}

static void test_a_failure_hides_neither_the_code_nor_the_file_of_another(void **state)
{
    (void)state;
    char folder[] = "campaign-XXXXXX";
    assert_non_null(mkdtemp(folder));
    assert_int_equal(chdir(folder), 0);
    outcomes[0] = BR_OUTCOME_STUCK;
    outcomes[2] = BR_OUTCOME_WRONG;
    int of_swarm = RUN(br_tool_swarm, "--from", "0", "--seeds", "4", "--keep-going");
    int of_stories = RUN(br_tool_stories, "--steps", "1", "--seeds", "2", "--keep-going");
    assert_int_equal(of_swarm, BR_OUTCOME_WRONG);
    assert_int_equal(of_stories, BR_OUTCOME_WRONG);
    const char *const files[] = {"swarm-0.scn", "swarm-2.scn", "story-3-1-seed-1.scn", "story-3-1-seed-2.scn"};
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(unlink(files[i]), 0);
    assert_int_equal(chdir(".."), 0);
    assert_int_equal(rmdir(folder), 0);
}

static void test_stories_that_end_early_still_compare_whole_pairs_of_runs(void **state)
{
    (void)state;
    ends_early = true;
    last_run = 198;
    assert_int_equal(RUN(br_tool_stories, "--jobs", "1", "--minutes", "1.5"), BR_OUTCOME_GOOD);
    assert_int_equal(runs_done, 200);
    is_watching_worse = true;
    assert_int_equal(RUN(br_tool_stories, "--jobs", "1", "--minutes", "1"), BR_OUTCOME_WRONG);
    last_run = 196; /* too few to compare */
    assert_int_equal(RUN(br_tool_stories, "--jobs", "1", "--minutes", "1"), BR_OUTCOME_GOOD);
    ends_early = false;
}

/* The first run gets no CPU, as under Ctrl-Z, for longer than it may take. The second never ends. */
static void judge_slowly(void *context, uint64_t seed, struct br_judgement *verdict)
{
    (void)context;
    *verdict = (struct br_judgement){0};
    if (seed == 0)
        (void)poll(NULL, 0, 1100);
    for (volatile bool goes_on = seed == 1; goes_on;)
        ;
}

static void test_only_the_time_that_a_run_computes_counts_against_it(void **state)
{
    static struct br_swarm_result result;
    struct br_swarm_options options = {
        .count = 2, .jobs = 2, .keep_going = true, .judge = judge_slowly, .seconds_max = 1};
    (void)state;
    assert_int_equal(__real_br_swarm(&options, &result), 0);
    assert_int_equal(result.failure_count, 1);
    assert_int_equal(result.failures[0].seed, 1);
    assert_string_equal(result.failures[0].verdict.text, "it did not come to an end");
}

static void test_an_early_end_marks_the_report_as_partial(void **state)
{
    static struct br_swarm_result result = {.is_whole = true};
    struct br_report *report = br_report_new("swarm", "test");
    (void)state;
    br_campaign_note_rest(report, &result, 0, "seeds");
    assert_false(br_report_is_partial(report));
    result.is_whole = false;
    br_campaign_note_rest(report, &result, 1, "seeds");
    assert_true(br_report_is_partial(report));
    br_report_free(report);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_swarm_fails_for_a_check_that_all_its_kinds_of_seeds_should_use),
        cmocka_unit_test(test_a_failure_hides_neither_the_code_nor_the_file_of_another),
        cmocka_unit_test(test_stories_that_end_early_still_compare_whole_pairs_of_runs),
        cmocka_unit_test(test_only_the_time_that_a_run_computes_counts_against_it),
        cmocka_unit_test(test_an_early_end_marks_the_report_as_partial),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
