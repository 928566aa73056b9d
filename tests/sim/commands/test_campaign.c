/*
 * What the commands swarm and stories make of their runs. The runs are made up, because real ones do not fail.
 */
#include "sim/scenario/swarm.h"
#include "sim/tool/command.h"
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

#define THIRD "campaign-third-run" /* a file, because the runs are in another process */

static bool is_watching_worse, ends_early;
static uint64_t runs_done;

/* Each run has one false verdict, which alone would make either detector the worse one. The time ends in the third. */
static void judge_until_the_time_is_up(void *context, uint64_t seed, struct br_judgement *verdict)
{
    enum { WRONG_WATCHING = 0, WRONG_PROBES = 3 }; /* the figures of stories.c */
    (void)context;
    *verdict = (struct br_judgement){0};
    verdict->figures[seed % 2 == 0 ? WRONG_WATCHING : WRONG_PROBES] = seed == 0 && is_watching_worse ? 2 : 1;
    if (seed == 2)
        assert_int_equal(close(open(THIRD, O_CREAT | O_WRONLY, 0600)), 0);
    while (seed == 2 && !br_swarm_is_over())
        (void)poll(NULL, 0, 1);
}

static bool is_time_up(void)
{
    return unlink(THIRD) == 0;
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
    assert_int_equal(RUN(br_tool_swarm, "--from", "100", "--seeds", "100"), BR_OUTCOME_STUCK);
    assert_int_equal(RUN(br_tool_swarm, "--from", "999999900", "--seeds", "100"), BR_OUTCOME_STUCK);
    assert_int_equal(RUN(br_tool_swarm, "--from", "999999999", "--seeds", "100"), BR_OUTCOME_GOOD);
    assert_int_equal(RUN(br_tool_swarm, "--from", "2000M", "--seeds", "100"), BR_OUTCOME_STUCK);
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
    assert_int_equal(RUN(br_tool_stories, "--jobs", "1", "--minutes", "1"), BR_OUTCOME_GOOD);
    assert_int_equal(runs_done, 4);
    is_watching_worse = true;
    assert_int_equal(RUN(br_tool_stories, "--jobs", "1", "--minutes", "1"), BR_OUTCOME_WRONG);
    ends_early = false;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_swarm_fails_for_a_check_that_all_its_kinds_of_seeds_should_use),
        cmocka_unit_test(test_a_failure_hides_neither_the_code_nor_the_file_of_another),
        cmocka_unit_test(test_stories_that_end_early_still_compare_whole_pairs_of_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
