/*
 * A story has two players: bruit_sim_story_play(), and the runner of the scenario that it prints. Every packet and
 * every trace record must be the same in both, at the same time.
 */
#include "base/bytes.h"
#include "sim/scenario/swarm/swarm.h"

#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

/* Long enough for a stop to end, and for a join to be repeated. */
#define AFTERWARDS (25 * BRUIT_SECOND)

static bool is_before(struct bruit_sim *sim, void *context)
{
    return bruit_sim_now(sim) < *(const bruit_time *)context;
}

/* bruit_sim_hash() also has the time, in which the players end a nanosecond apart. */
static uint64_t hash_of_nodes(const struct bruit_sim *sim)
{
    uint64_t hash = 0;
    for (uint32_t node = 0; node < bruit_sim_count(sim); node++)
        hash = 31 * hash + bruit_sim_node_hash(sim, node);
    return hash;
}

static uint64_t hash_of_play(const struct bruit_sim_story *story, struct bruit_sim_config config, bruit_time end)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module};
    struct bruit_sim *sim;
    config.trace_level = BRUIT_TRACE_DEBUG;
    config.engine.modules = modules;
    config.engine.module_count = 1;
    assert_int_equal(bruit_sim_new(&sim, &config, NULL, 0), 0);
    assert_int_equal(bruit_sim_preload(sim), 0);
    assert_int_equal(bruit_sim_story_play(sim, story, is_before, &end), BRUIT_ECHANGED);
    uint64_t hash = hash_of_nodes(sim);
    bruit_sim_free(sim);
    return hash;
}

static uint64_t hash_of_run(struct br_scenario *scenario, bruit_time end)
{
    struct br_run *run;
    char why[200];
    scenario->length = end - 1; /* the other player ends before that moment */
    scenario->checks_off = UINT64_MAX;
    assert_int_equal(br_run_new(&run, scenario, &(struct br_run_options){0}, why, sizeof why), 0);
    assert_true(br_run_all(run));
    uint64_t hash = hash_of_nodes(run->sim);
    br_run_free(run);
    return hash;
}

static void compare(const struct bruit_sim_story *story, bool has_store)
{
    char text[BRUIT_SIM_STORY_TEXT_MAX];
    struct br_scenario *scenario;
    struct br_scenario_error error;
    struct bruit_bytes bytes = {(const uint8_t *)text, bruit_sim_story_text(story, text)};
    bruit_time end = story->end / BRUIT_SECOND * BRUIT_SECOND + AFTERWARDS;
    assert_int_equal(br_scenario_parse(&scenario, bytes, &error), 0);
    scenario->config.engine.has_store = has_store;
    if (hash_of_play(story, scenario->config, end) != hash_of_run(scenario, end))
        fail_msg("the players differ, %s a store, in\n%s", has_store ? "with" : "without", text);
    br_scenario_free(scenario);
}

/* All stories of one step, and one of each `every` others. */
static void compare_sample(uint32_t nodes, uint32_t steps, unsigned every)
{
    struct bruit_sim_story story = {.nodes = nodes};
    for (unsigned number = 0; bruit_sim_story_next(&story, steps); number++)
        if (story.count == 1 || number % every == 0)
            compare(&story, number % 2 == 1);
}

static void test_a_story_and_its_scenario_are_the_same_run(void **state)
{
    (void)state;
    compare_sample(2, 3, 401);
    compare_sample(3, 2, 7);
    compare_sample(5, 3, 1201);
}

/* Such a line would get a warning that it proves nothing. */
static void test_a_paused_process_is_not_asked_for_a_last_write(void **state)
{
    (void)state;
    char text[BR_SWARM_TEXT_MAX];
    struct bruit_sim_story story = {.nodes = 3, .count = 2, .steps = {{.action = BRUIT_SIM_PAUSE}}};
    (void)br_swarm_story_text(&story, 1, true, false, text);
    assert_null(strstr(text, "put n0 last"));
    story.steps[0].node = story.steps[0].other = 1;
    (void)br_swarm_story_text(&story, 1, true, false, text);
    assert_non_null(strstr(text, "put n0 last"));
}

static void assert_each_line_acts(const char *text)
{
    struct br_scenario *scenario;
    struct br_scenario_error error;
    struct br_run *run;
    char why[300];
    assert_int_equal(br_scenario_parse(&scenario, br_bytes(text, strlen(text)), &error), 0);
    assert_int_equal(br_run_new(&run, scenario, &(struct br_run_options){0}, why, sizeof why), 0);
    assert_true(br_run_all(run));
    for (uint32_t i = 0; i < scenario->statement_count; i++)
        if (scenario->statements[i].verb < BR_EXPECT_ONE_VIEW && br_run_warning(&run->statements[i]) != NULL)
            fail_msg("line %u: %s\n%s", (unsigned)scenario->statements[i].line, br_run_warning(&run->statements[i]),
                     text);
    br_run_free(run);
    br_scenario_free(scenario);
}

static void test_somebody_takes_the_revocation_of_a_story(void **state)
{
    (void)state;
    char text[BR_SWARM_TEXT_MAX];
    struct bruit_sim_story story = {.nodes = 2};
    for (unsigned number = 0; bruit_sim_story_next(&story, 2); number++) {
        if (number % 11 != 0)
            continue;
        (void)br_swarm_story_text(&story, number, true, true, text);
        assert_each_line_acts(text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_story_and_its_scenario_are_the_same_run),
        cmocka_unit_test(test_a_paused_process_is_not_asked_for_a_last_write),
        cmocka_unit_test(test_somebody_takes_the_revocation_of_a_story),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
