/* The stories of <bruit/sim.h>: their order, and that a played story and its scenario say the same. */
#include <bruit/bruit.h>
#include <bruit/sim.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static unsigned count_stories(uint32_t nodes, uint32_t steps)
{
    struct bruit_sim_story story = {.nodes = nodes};
    unsigned count = 0;
    for (uint32_t length = 1; bruit_sim_story_next(&story, steps); length = story.count, count++)
        assert_in_range(story.count, length, steps);
    return count;
}

static struct bruit_sim_story find_story(uint32_t nodes, const char *wanted)
{
    struct bruit_sim_story story = {.nodes = nodes};
    char text[BRUIT_SIM_STORY_TEXT_MAX] = "";
    while (strcmp(text, wanted) != 0) {
        assert_true(bruit_sim_story_next(&story, 3));
        size_t size = bruit_sim_story_text(&story, text);
        assert_int_equal(size, strlen(text));
    }
    return story;
}

/* Four ways to end, and three faults of three lengths. A third node adds a line, a fourth a split. */
static void test_nodes_that_are_alike_make_one_story(void **state)
{
    (void)state;
    assert_int_equal(count_stories(2, 1), 4 + 3 * 3);
    assert_int_equal(count_stories(3, 1), 4 + 4 * 3);
    assert_int_equal(count_stories(4, 1), 4 + 5 * 3);
    assert_int_equal(count_stories(6, 1), 4 + 6 * 3);
}

static void test_there_are_as_many_stories_as_the_manual_says(void **state)
{
    (void)state;
    assert_int_equal(count_stories(2, 2), 571);
    assert_int_equal(count_stories(3, 2), 811);
    assert_int_equal(count_stories(5, 2), 1078);
    assert_int_equal(count_stories(2, 3), 19714);
    assert_int_equal(count_stories(3, 3), 43138);
    assert_int_equal(count_stories(5, 3), 71575);
}

static void test_a_split_puts_members_that_were_hit_on_any_side(void **state)
{
    (void)state;
    const char *const sides[] = {"n0,n1", "n0,n2", "n1,n2", "n2,n3"};
    for (size_t i = 0; i < 4; i++) {
        char text[200];
        (void)snprintf(text, sizeof text,
                       "nodes 5\nat 12000ms kill n0\nat 12050ms kill n1\nat 12100ms partition %s for 50ms\n", sides[i]);
        (void)find_story(5, text);
    }
}

static void test_faults_meet_at_one_member(void **state)
{
    (void)state;
    const char *const texts[] = {
        "nodes 3\nat 12000ms kill n0\nat 17000ms partition n0 for 10000ms\nat 22000ms restart n0\n",
        "nodes 3\nat 12000ms kill n0\nat 12050ms cut refusing of n0 for 5000ms\n",
        "nodes 3\nat 12000ms kill n0\nat 12050ms cut between n0 and n1 for 5000ms\n",
        "nodes 3\nat 12000ms cut between n0 and n1 for 10000ms\nat 17000ms cut between n0 and n2 for 5000ms\n",
        "nodes 3\nat 12000ms partition n0 for 10000ms\nat 17000ms pause n0 for 5000ms\n",
        "nodes 3\nat 12000ms pause n0 for 5000ms\nat 17000ms partition n0\nat 17000ms kill n0\n",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        (void)find_story(3, texts[i]);
}

static void test_only_a_node_that_is_down_starts(void **state)
{
    (void)state;
    struct bruit_sim_story story = {.nodes = 3};
    while (bruit_sim_story_next(&story, 3)) {
        bool is_down[3] = {false};
        for (uint32_t i = 0; i < story.count; i++) {
            const struct bruit_sim_step *step = &story.steps[i];
            bool is_start = step->action >= BRUIT_SIM_START && step->action <= BRUIT_SIM_START_ELSEWHERE;
            if (!is_start && step->action > BRUIT_SIM_POWER_OFF)
                continue;
            assert_int_equal(is_down[step->node], is_start);
            is_down[step->node] = !is_start;
        }
    }
}

struct seconds {
    unsigned dark, stopped, paused, limit;
};

static bool count_seconds(struct bruit_sim *sim, void *context)
{
    struct seconds *seconds = context;
    seconds->dark += bruit_sim_path(sim, 0, 2, BRUIT_SIM_ALL) == BRUIT_SIM_PATH_BLOCKED;
    seconds->stopped += bruit_sim_condition(sim, 0) == BRUIT_SIM_STOPPED;
    seconds->paused += bruit_sim_condition(sim, 1) == BRUIT_SIM_PAUSED;
    return bruit_sim_now(sim) < seconds->limit * BRUIT_SECOND;
}

static int play(const struct bruit_sim_story *story, uint32_t nodes, struct seconds *seconds)
{
    struct bruit_sim_config config;
    struct bruit_sim *sim;
    bruit_sim_config_default(&config);
    config.nodes = nodes;
    assert_int_equal(bruit_sim_new(&sim, &config, NULL, 0), 0);
    assert_int_equal(bruit_sim_preload(sim), 0);
    int error = bruit_sim_story_play(sim, story, count_seconds, seconds);
    assert_true(error != 0 || bruit_sim_all_agree(sim, NULL));
    bruit_sim_free(sim);
    return error;
}

static void test_a_played_story_does_what_its_text_says(void **state)
{
    (void)state;
    struct bruit_sim_story story = find_story(3, "nodes 3\n"
                                                 "at 12000ms partition n0 for 70000ms\n"
                                                 "at 12000ms kill n0\n"
                                                 "at 82000ms restart n0 without state\n"
                                                 "at 87000ms pause n1 for 5000ms\n");
    struct seconds seconds = {.limit = 10000};
    assert_int_equal(play(&story, 3, &seconds), 0);
    assert_int_equal(seconds.dark, 70);
    assert_int_equal(seconds.stopped, 70);
    assert_int_equal(seconds.paused, 5);
    seconds = (struct seconds){.limit = 20};
    assert_int_equal(play(&story, 3, &seconds), BRUIT_ECHANGED);
    assert_int_equal(seconds.dark, 8);
    assert_int_equal(play(&story, 4, &seconds), BRUIT_EINVAL);
}

/* A module whose hand-over takes longer than an operator usually waits. */
#define HANDOVER (4 * BRUIT_SECOND)

struct slow {
    struct bruit_host *host;
    bruit_time stopped;
};

static bool has_handed_over;

static void slow_stop(void *state, enum bruit_stop_kind kind)
{
    struct slow *slow = state;
    (void)kind;
    slow->stopped = bruit_host_now(slow->host);
}

static void slow_hand_over(void *state, struct bruit_handover *handover)
{
    struct slow *slow = state;
    handover->progress = bruit_host_now(slow->host) - slow->stopped;
    has_handed_over = handover->progress >= HANDOVER;
    handover->count = handover->is_waiting = !has_handed_over;
}

static int slow_init(void *state, struct bruit_host *host)
{
    struct bruit_hooks hooks = {.struct_size = sizeof hooks, .on_stop = slow_stop, .hand_over = slow_hand_over};
    ((struct slow *)state)->host = host;
    return bruit_host_hooks(host, &hooks);
}

static struct bruit_sim *new_slow_world(uint32_t shards)
{
    static const struct bruit_module slow = {
        .struct_size = sizeof slow, .name = "slow", .state_size = sizeof(struct slow), .init = slow_init};
    static const struct bruit_module *const modules[] = {&bruit_status_module, &slow};
    struct bruit_sim_config config;
    struct bruit_sim *sim;
    bruit_sim_config_default(&config);
    config.nodes = 3;
    config.shards = shards;
    config.engine.modules = modules;
    config.engine.module_count = 2;
    assert_int_equal(bruit_sim_new(&sim, &config, NULL, 0), 0);
    assert_int_equal(bruit_sim_preload(sim), 0);
    return sim;
}

static void test_a_stop_in_a_story_lasts_until_all_is_handed_over(void **state)
{
    (void)state;
    const char *const texts[] = {"nodes 3\nat 12000ms stop n0\n", "nodes 3\nat 12000ms leave n0\n"};
    for (uint32_t i = 0; i < 4; i++) {
        struct bruit_sim_story story = find_story(3, texts[i % 2]);
        struct bruit_sim *sim = new_slow_world(1 + i / 2);
        has_handed_over = false;
        assert_int_equal(bruit_sim_story_play(sim, &story, NULL, NULL), 0);
        assert_true(has_handed_over);
        assert_int_equal(bruit_sim_condition(sim, 0), BRUIT_SIM_STOPPED);
        bruit_sim_free(sim);
    }
}

static bool interrupt(struct bruit_sim *sim, void *context)
{
    (void)context;
    bruit_sim_interrupt(sim);
    return true;
}

static void test_an_interrupt_ends_a_story(void **state)
{
    (void)state;
    struct bruit_sim_story story = find_story(3, "nodes 3\nat 12000ms kill n0\n");
    struct bruit_sim *sim = new_slow_world(1);
    assert_int_equal(bruit_sim_story_play(sim, &story, interrupt, NULL), BRUIT_ETIMEOUT);
    assert_true(bruit_sim_interrupted(sim));
    bruit_sim_free(sim);
}

/* `context` counts the calls down. */
static bool interrupt_at_zero(struct bruit_sim *sim, void *context)
{
    return --*(uint32_t *)context != 0 || interrupt(sim, NULL);
}

static void test_an_interrupt_in_the_last_look_is_reported(void **state)
{
    (void)state;
    struct bruit_sim_story story = find_story(3, "nodes 3\nat 12000ms kill n0\n");
    uint32_t left = UINT32_MAX;
    struct bruit_sim *sim = new_slow_world(1);
    assert_int_equal(bruit_sim_story_play(sim, &story, interrupt_at_zero, &left), 0);
    bruit_sim_free(sim);
    left = UINT32_MAX - left;
    sim = new_slow_world(1);
    assert_int_equal(bruit_sim_story_play(sim, &story, interrupt_at_zero, &left), BRUIT_ETIMEOUT);
    bruit_sim_free(sim);
}

static void test_a_node_whose_work_never_ends_fails(void **state)
{
    (void)state;
    struct bruit_sim *sim = new_slow_world(1);
    bruit_sim_run_until(sim, 10 * BRUIT_SECOND);
    assert_int_equal(bruit_sim_belief(sim, 0, 1), BRUIT_ALIVE);
    bruit_sim_set_cpu(sim, 1, BRUIT_NEVER);
    bruit_sim_run_until(sim, 35 * BRUIT_SECOND);
    assert_int_equal(bruit_sim_belief(sim, 0, 1), BRUIT_DEAD);
    bruit_sim_free(sim);
}

static void test_a_loop_that_could_test_nothing_fails(void **state)
{
    static const uint32_t wrong[][2] = {
        {1, 1}, {BRUIT_SIM_STORY_NODES_MAX + 1, 1}, {3, 0}, {3, BRUIT_SIM_STORY_STEPS_MAX + 1}};
    struct bruit_sim_config config;
    struct bruit_sim *sim;
    (void)state;
    bruit_sim_config_default(&config);
    config.nodes = 3;
    assert_int_equal(bruit_sim_new(&sim, &config, NULL, 0), 0);
    struct bruit_sim_story story = find_story(3, "nodes 3\nat 12000ms kill n0\n");
    assert_int_equal(bruit_sim_story_play(sim, &story, NULL, NULL), BRUIT_EINVAL);
    assert_int_equal(bruit_sim_preload(sim), 0);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        story = (struct bruit_sim_story){.nodes = wrong[i][0]};
        assert_true(bruit_sim_story_next(&story, wrong[i][1]));
        assert_int_equal(bruit_sim_story_play(sim, &story, NULL, NULL), BRUIT_EINVAL);
        assert_false(bruit_sim_story_next(&story, wrong[i][1]));
    }
    bruit_sim_free(sim);
}

static void test_a_malformed_story_is_refused(void **state)
{
    struct bruit_sim_story wrong[11];
    char text[BRUIT_SIM_STORY_TEXT_MAX];
    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        wrong[i] = find_story(3, "nodes 3\nat 12000ms kill n0\n");
    wrong[0].steps[0].node = wrong[0].steps[0].other = 3;
    wrong[1].steps[0].action = (enum bruit_sim_action)(BRUIT_SIM_HEAL + 1);
    wrong[2].count = BRUIT_SIM_STORY_STEPS_MAX + 1;
    wrong[3].end = wrong[3].steps[0].at - 1;
    wrong[4].steps[0].action = wrong[5].steps[0].action = BRUIT_SIM_SPLIT;
    wrong[5].steps[0].side = 7;
    wrong[6].steps[0].action = wrong[7].steps[0].action = BRUIT_SIM_CUT_LINE;
    wrong[7].steps[0].other = 3;
    wrong[8].steps[0].other = 1;
    wrong[9].count = 2; /* the second step is at 0 */
    wrong[10].steps[0].action = BRUIT_SIM_PAUSE;
    wrong[10].end = wrong[10].steps[0].at;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct seconds seconds = {0};
        assert_int_equal(play(&wrong[i], 3, &seconds), BRUIT_EINVAL);
        (void)bruit_sim_story_text(&wrong[i], text);
        assert_string_equal(text, "nodes 3\n");
    }
}

static void test_the_text_of_a_story_has_its_exact_times(void **state)
{
    struct bruit_sim_story story = find_story(3, "nodes 3\nat 12000ms kill n0\n");
    char text[BRUIT_SIM_STORY_TEXT_MAX];
    (void)state;
    story.steps[0].action = BRUIT_SIM_PAUSE;
    story.steps[0].at += 400 * BRUIT_MICROSECOND;
    story.end = story.steps[0].at + 500 * BRUIT_MICROSECOND;
    (void)bruit_sim_story_text(&story, text);
    assert_string_equal(text, "nodes 3\nat 12000400000ns pause n0 for 500000ns\n");
}

static void test_a_story_needs_nodes_that_are_not_paused(void **state)
{
    struct bruit_sim_story story = find_story(3, "nodes 3\nat 12000ms kill n0\n");
    struct bruit_sim *sim = new_slow_world(1);
    (void)state;
    bruit_sim_pause(sim, 1);
    assert_int_equal(bruit_sim_story_play(sim, &story, NULL, NULL), BRUIT_EINVAL);
    bruit_sim_free(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nodes_that_are_alike_make_one_story),
        cmocka_unit_test(test_there_are_as_many_stories_as_the_manual_says),
        cmocka_unit_test(test_a_split_puts_members_that_were_hit_on_any_side),
        cmocka_unit_test(test_faults_meet_at_one_member),
        cmocka_unit_test(test_only_a_node_that_is_down_starts),
        cmocka_unit_test(test_a_played_story_does_what_its_text_says),
        cmocka_unit_test(test_a_stop_in_a_story_lasts_until_all_is_handed_over),
        cmocka_unit_test(test_an_interrupt_ends_a_story),
        cmocka_unit_test(test_an_interrupt_in_the_last_look_is_reported),
        cmocka_unit_test(test_a_node_whose_work_never_ends_fails),
        cmocka_unit_test(test_a_loop_that_could_test_nothing_fails),
        cmocka_unit_test(test_a_malformed_story_is_refused),
        cmocka_unit_test(test_the_text_of_a_story_has_its_exact_times),
        cmocka_unit_test(test_a_story_needs_nodes_that_are_not_paused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
