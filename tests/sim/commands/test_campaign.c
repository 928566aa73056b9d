/*
 * What the commands swarm and stories make of their runs. The runs are made up, because real ones do not fail.
 */
#include "sim/scenario/swarm.h"
#include "sim/tool/command.h"
#include "support/planted.h"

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

PLANT(int, br_swarm, const struct br_swarm_options *options, struct br_swarm_result *result)
{
    struct br_swarm_options changed = *options;
    changed.judge = judge;
    return __real_br_swarm(&changed, result);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_swarm_fails_for_a_check_that_all_its_kinds_of_seeds_should_use),
        cmocka_unit_test(test_a_failure_hides_neither_the_code_nor_the_file_of_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
