/* Scenario statements for hosts and members like Serf: each takes effect, is recorded as a fault, and replays. */
#include "sim/scenario/record.h"
#include "sim/scenario/run.h"

#include <bruit/kv.h>
#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define S BRUIT_SECOND

static struct bruit_bytes text_of(const char *text)
{
    return (struct bruit_bytes){(const uint8_t *)text, strlen(text)};
}

static struct br_scenario *scenario;

static struct br_run *play_into(const char *text, struct br_recorder *recorder)
{
    struct br_scenario_error error;
    struct br_run *run;
    char why[300];
    if (br_scenario_parse(&scenario, text_of(text), &error) != 0)
        fail_msg("line %u: %s", (unsigned)error.line, error.text);
    if (br_run_new(&run, scenario, &(struct br_run_options){.recorder = recorder}, why, sizeof why) != 0)
        fail_msg("%s", why);
    assert_true(br_run_all(run));
    return run;
}

static struct br_run *play(const char *text)
{
    struct br_run *run = play_into(text, NULL);
    if (run->finding_count > 0)
        fail_msg("line %u: %s", (unsigned)run->findings[0].line, run->findings[0].text);
    return run;
}

static void finish(struct br_run *run)
{
    br_run_free(run);
    br_scenario_free(scenario);
}

static void test_each_fault_is_on_record_until_it_ends(void **state)
{
    static const struct {
        const char *text;
        bruit_time calm_since;
    } cases[] = {
        {"nodes 3\nfor 9s\nat 1s firewall n1", BRUIT_NEVER},
        {"nodes 3\nfor 9s\nat 1s firewall n1 for 2s", 3 * S},
        {"nodes 3\nfor 9s\nat 1s firewall n1\nat 4s calm", 4 * S},
        {"nodes 3\nfor 9s\nat 2s firewall n1 forgets", 2 * S},
        {"nodes 3\nfor 9s\nat 1s suspend n1\nat 2s resume n1", 2 * S},
        {"nodes 3\nfor 9s\nat 1s wall n1 ahead 1h", 0},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct br_run *run = play(cases[i].text);
        assert_int_equal(br_run_calm_since(run), cases[i].calm_since);
        assert_int_equal(bruit_sim_path(run->sim, 0, 1, BRUIT_SIM_ALL) == BRUIT_SIM_PATH_CLEAR,
                         cases[i].calm_since != BRUIT_NEVER);
        finish(run);
    }
}

/* Two members write at once. The value of the one whose wall clock is ahead comes first. */
static void test_the_kv_module_reads_the_wall_clock(void **state)
{
    static const char *const texts[] = {
        "nodes 2\nmodules status kv\nat 0s wall n0 ahead 5s\nat 1s put n0 k 0\nat 1s put n1 k 1",
        "nodes 2\nmodules status kv\nat 1s wall n0 behind 5s\nat 1s wall n1 ahead 5s\n"
        "at 1s put n0 k 0\nat 1s put n1 k 1",
    };
    (void)state;
    for (int winner = 0; winner < 2; winner++) {
        struct br_run *run = play(texts[winner]);
        struct bruit_kv_entry entry;
        assert_int_equal(bruit_kv_get(bruit_sim_engine(run->sim, 0), text_of("k"), 0, &entry), 0);
        assert_int_equal(entry.value.data[0], '0' + winner);
        finish(run);
    }
}

static void test_a_replaced_host_never_returns(void **state)
{
    struct br_run *run = play("nodes 3\nat 1s replace n1\nat 20s replace n3\nat 21s start all\n"
                              "at 21s expect n4 alive within 5s\nat 21s expect n1,n3 gone within 30s");
    (void)state;
    assert_int_equal(run->count, 5);
    assert_null(bruit_sim_engine(run->sim, 1));
    assert_null(bruit_sim_engine(run->sim, 3));
    finish(run);
}

static void test_a_rule_about_all_holds_for_a_later_node(void **state)
{
    struct br_run *run = play("nodes 3\nfor 3s\nat 1s cut of n2\nat 2s replace n1");
    (void)state;
    assert_int_equal(bruit_sim_path(run->sim, 3, 2, BRUIT_SIM_ALL), BRUIT_SIM_PATH_BLOCKED);
    finish(run);
}

static void test_force_leave_prunes_only_if_told_to(void **state)
{
    struct br_run *run = play("nodes 5\nat 1s kill n1..n2\nat 20s force-leave n1 by n0\n"
                              "at 20s force-leave n2 by n0 prune");
    struct bruit_status_member member;
    (void)state;
    assert_int_equal(bruit_status_find(bruit_sim_engine(run->sim, 3), text_of("n1"), &member), 0);
    assert_int_equal(member.status, BRUIT_STATUS_LEFT);
    assert_int_equal(bruit_status_find(bruit_sim_engine(run->sim, 3), text_of("n2"), &member), BRUIT_ENOENT);
    finish(run);
}

static uint32_t life_at(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct bruit_member member;
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    assert_int_equal(bruit_member_get(engine, bruit_sim_find(run->sim, observer, subject), &member), 0);
    return member.life;
}

static void test_serf_and_members_that_do_not_watch_know_no_lives(void **state)
{
    struct br_run *run = play("nodes 4\nwatch on\nmodules status kv\nnode n1 like serf\nnode n2 watch off\n"
                              "begin stopped\nat 0s start all over 1s\nat 5s put n0 k v");
    struct bruit_kv_entry entry;
    (void)state;
    assert_int_not_equal(life_at(run, 3, 0), 0);
    assert_int_equal(life_at(run, 1, 0), 0);
    assert_int_equal(life_at(run, 2, 0), 0);
    assert_null(bruit_engine_module(bruit_sim_engine(run->sim, 1), &bruit_kv_module));
    assert_int_equal(bruit_kv_get(bruit_sim_engine(run->sim, 2), text_of("k"), 0, &entry), 0);
    finish(run);
}

static void test_every_node_can_be_replayed(void **state)
{
    static const char text[] = "nodes 6\nwatch on\nmodules status kv service\nhas_store yes\nfor 130s\n"
                               "node n1 like serf\nnode n2,n3 watch off\n"
                               "zones 2\ntagged all\nat 1s put n0 z v ack 2 ack-zones 2\n"
                               "at 0s wall n0 behind 1h\nat 2s put n0 k v\nat 3s firewall n4 for 20s\n"
                               "at 5s firewall n0 forgets\nat 9s suspend n3 for 20s\nat 30s replace n5\n"
                               "at 50s force-leave n5 by n0\nat 51s restart n2\nat 55s wall n3 ahead 1m";
    char path[] = "/tmp/bruit-hosts-XXXXXX", why[300];
    int file = mkstemp(path);
    (void)state;
    assert_true(file >= 0);
    for (uint32_t node = 0; node < 5; node++) {
        struct br_recorder *recorder;
        struct br_replay_result result;
        assert_int_equal(br_recorder_new(&recorder, node, path, why, sizeof why), 0);
        finish(play_into(text, recorder));
        assert_int_equal(br_recorder_close(recorder), 0);
        if (br_replay(path, NULL, NULL, &result, why, sizeof why) != 0)
            fail_msg("n%u: %s", (unsigned)node, why);
        assert_true(result.inputs > 100);
        assert_int_equal(result.hash, result.recorded_hash);
    }
    (void)close(file);
    (void)unlink(path);
}

static void test_mistakes_get_advice(void **state)
{
    static const char *const cases[][2] = {
        {"at 1s firewall n1 forgts", "\"forgets\""}, {"at 1s wall n1 ahaed 1s", "\"ahead\""},
        {"at 1s replace n1..n2", "a line for each"}, {"node n1 like 0.7", "NODES watch off"},
        {"node n10 like serf", "there is no n10"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct br_scenario_error error;
        assert_int_equal(br_scenario_parse(&scenario, text_of(cases[i][0]), &error), BRUIT_EFORMAT);
        if (strstr(error.text, cases[i][1]) == NULL)
            fail_msg("\"%s\" got \"%s\"", cases[i][0], error.text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_fault_is_on_record_until_it_ends),
        cmocka_unit_test(test_the_kv_module_reads_the_wall_clock),
        cmocka_unit_test(test_a_replaced_host_never_returns),
        cmocka_unit_test(test_a_rule_about_all_holds_for_a_later_node),
        cmocka_unit_test(test_force_leave_prunes_only_if_told_to),
        cmocka_unit_test(test_serf_and_members_that_do_not_watch_know_no_lives),
        cmocka_unit_test(test_every_node_can_be_replayed),
        cmocka_unit_test(test_mistakes_get_advice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
