/* Failure detection by evidence among engines: how fast each fault is known, and that no live member is "crashed". */
#include <bruit/bruit.h>
#include <bruit/sim.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MS BRUIT_MILLISECOND
#define S BRUIT_SECOND
#define NODES_MAX 160u

static struct bruit_sim *sim;
static uint32_t nodes;
static uint32_t failures[NODES_MAX][BRUIT_CAUSE_RESTARTED + 1]; /* by observer and cause */
static uint32_t numbers[NODES_MAX];

static int configure(void *context, struct bruit_sim *world, uint32_t node, struct bruit_config *engine)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module};
    (void)context;
    (void)world;
    (void)node;
    engine->modules = modules;
    engine->module_count = 1;
    return 0;
}

static void on_event(void *context, struct bruit_sim *world, uint32_t node, const struct bruit_event *event)
{
    struct bruit_status_member member;
    (void)context;
    (void)world;
    if (event->changes == BRUIT_MEMBER_FAILED && bruit_status_event(event, &member) == 0)
        failures[node][member.cause]++;
}

static void begin_with(uint32_t count, uint64_t seed, enum bruit_watch watch)
{
    struct bruit_sim_config config;
    char why[200] = "";
    bruit_sim_free(sim);
    nodes = count;
    for (uint32_t node = 0; node < NODES_MAX; node++) {
        numbers[node] = node;
        for (unsigned cause = 0; cause <= BRUIT_CAUSE_RESTARTED; cause++)
            failures[node][cause] = 0;
    }
    bruit_sim_config_default(&config);
    config.nodes = count;
    config.seed = seed;
    config.engine.watch = watch;
    config.configure = configure;
    config.on_event = on_event;
    if (bruit_sim_new(&sim, &config, why, sizeof why) != 0)
        fail_msg("%s", why);
    assert_int_equal(bruit_sim_preload(sim), 0);
    bruit_sim_run(sim, 2 * S + seed * 137 * MS);
}

static void begin(uint32_t count)
{
    begin_with(count, 1, BRUIT_WATCH_ON);
}

static int end(void **state)
{
    (void)state;
    bruit_sim_free(sim);
    sim = NULL;
    return 0;
}

/* A rule between the first `count` nodes and the others. */
static struct bruit_sim_rule around(uint32_t count)
{
    struct bruit_sim_rule rule;
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){.nodes = numbers, .count = count};
    rule.to = (struct bruit_sim_set){.nodes = numbers, .count = count, .complement = true};
    rule.both_ways = true;
    return rule;
}

static void cut(uint32_t count, bool refuses)
{
    struct bruit_sim_rule rule = around(count);
    uint32_t id;
    rule.block = true;
    rule.refuse = refuses;
    assert_int_equal(bruit_sim_rule_add(sim, &rule, &id), 0);
}

/* Failures of one cause that the nodes from `first` to before `last` were told. */
static uint32_t told(uint32_t first, uint32_t last, enum bruit_cause cause)
{
    uint32_t count = 0;
    for (uint32_t node = first; node < last; node++)
        count += failures[node][cause];
    return count;
}

static uint32_t told_any(uint32_t first, uint32_t last)
{
    uint32_t count = 0;
    for (unsigned cause = 0; cause <= BRUIT_CAUSE_RESTARTED; cause++)
        count += told(first, last, (enum bruit_cause)cause);
    return count;
}

static uint32_t cut_off_count(uint32_t first, uint32_t last)
{
    uint32_t count = 0;
    for (uint32_t node = first; node < last; node++)
        count += bruit_is_cut_off(bruit_sim_engine(sim, node));
    return count;
}

static void test_each_member_has_four_watchers(void **state)
{
    struct bruit_link link;
    (void)state;
    begin(20);
    for (uint32_t node = 0; node < nodes; node++) {
        size_t count = 0;
        while (bruit_link_get(bruit_sim_engine(sim, node), count, &link) && link.is_up && link.is_watch)
            count++;
        assert_int_equal(count, 4);
    }
}

static void test_a_crash_is_known_in_milliseconds(void **state)
{
    static const uint32_t sizes[] = {2, 3, 5, 50, NODES_MAX};
    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        begin(sizes[i]);
        bruit_sim_kill(sim, 0);
        bruit_sim_run(sim, 50 * MS);
        assert_int_equal(told(1, nodes, BRUIT_CAUSE_CRASHED), nodes - 1);
    }
}

static void test_a_dead_host_is_known_after_the_window(void **state)
{
    (void)state;
    for (uint32_t count = 2; count < 60; count = count * 2 + 1) {
        begin(count);
        cut(1, false);
        bruit_sim_run(sim, 2900 * MS);
        assert_int_equal(told_any(1, nodes), 0);
        bruit_sim_run(sim, 1600 * MS);
        assert_int_equal(told(1, nodes, BRUIT_CAUSE_UNREACHABLE), nodes - 1);
    }
}

/* Leaves `count` members, whose links have opened at unrelated times. */
static void begin_after_deploy(uint32_t count, uint64_t seed)
{
    begin_with(count + 1, seed, BRUIT_WATCH_ON);
    for (uint32_t node = 0; node < count; node++) {
        assert_int_equal(bruit_sim_restart(sim, node, true), 0);
        bruit_sim_run(sim, 3 * S + (seed + node) * 211 * MS % S);
    }
    bruit_sim_kill(sim, count);
    bruit_sim_run(sim, 5 * S + seed * 379 * MS % S);
}

static void test_a_dead_host_is_known_in_time_whenever_its_links_opened(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        uint32_t count = 4 + (uint32_t)seed % 2;
        begin_after_deploy(count, seed);
        cut(1, false);
        bruit_sim_run(sim, 3700 * MS);
        assert_int_equal(told(1, count, BRUIT_CAUSE_UNREACHABLE), count - 1);
    }
}

static uint64_t bytes_on_links(uint32_t count)
{
    struct bruit_link link;
    uint64_t bytes = 0;
    for (uint32_t node = 0; node < count; node++)
        for (size_t i = 0; bruit_link_get(bruit_sim_engine(sim, node), i, &link); i++)
            bytes += link.bytes_out;
    return bytes;
}

static void test_staggered_links_come_to_rest(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 25; seed++) {
        uint32_t count = 2 + (uint32_t)seed % 5;
        begin_after_deploy(count, seed);
        uint64_t before = bytes_on_links(count);
        bruit_sim_run(sim, 10 * S);
        assert_int_equal(bytes_on_links(count), before);
    }
}

static void test_fast_knows_a_dead_host_within_a_second(void **state)
{
    (void)state;
    begin_with(20, 1, BRUIT_WATCH_FAST);
    cut(1, false);
    bruit_sim_run(sim, 800 * MS);
    assert_int_equal(told(1, nodes, BRUIT_CAUSE_UNREACHABLE), nodes - 1);
}

static void test_a_host_that_is_frozen_for_2500_ms_is_forgiven(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 7; seed++) {
        begin_with(10, seed, BRUIT_WATCH_ON);
        cut(1, false);
        bruit_sim_pause(sim, 0);
        bruit_sim_run(sim, 2500 * MS);
        bruit_sim_heal(sim);
        bruit_sim_resume(sim, 0);
        bruit_sim_run(sim, 10 * S);
        assert_int_equal(told_any(0, nodes), 0);
    }
}

static void test_a_stalled_process_is_left_to_swim(void **state)
{
    (void)state;
    begin(10);
    bruit_sim_pause(sim, 0);
    bruit_sim_run(sim, 4500 * MS);
    assert_int_equal(told_any(1, nodes), 0);
    bruit_sim_run(sim, 30 * S);
    assert_int_equal(told(1, nodes, BRUIT_CAUSE_STALLED), nodes - 1);
}

static void test_a_member_behind_reject_rules_is_not_crashed(void **state)
{
    (void)state;
    begin(10);
    cut(1, true);
    bruit_sim_run(sim, 5 * S);
    assert_int_equal(told(1, nodes, BRUIT_CAUSE_UNREACHABLE), nodes - 1);
    assert_int_equal(cut_off_count(0, 1), 1);
    assert_int_equal(told_any(0, 1), 0);
    bruit_sim_heal(sim);
    assert_true(bruit_sim_wait(sim, bruit_sim_all_agree, NULL, 20 * S, 100 * MS));
    assert_int_equal(told(0, nodes, BRUIT_CAUSE_CRASHED), 0);
}

static void test_a_minority_learns_that_it_is_cut_off_and_accuses_nobody(void **state)
{
    static const uint32_t cases[][2] = {{10, 80}, {39, 80}, {60, NODES_MAX}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint32_t few = cases[i][0];
        begin(cases[i][1]);
        cut(few, false);
        bruit_sim_run(sim, 5 * S);
        assert_int_equal(told(few, nodes, BRUIT_CAUSE_UNREACHABLE), few * (nodes - few));
        assert_int_equal(cut_off_count(0, few), few);
        assert_int_equal(cut_off_count(few, nodes), 0);
        assert_int_equal(told_any(0, few), 0);
    }
}

static void test_a_cut_heals_without_failures_in_the_minority(void **state)
{
    (void)state;
    begin(20);
    cut(4, false);
    bruit_sim_run(sim, 15 * S);
    bruit_sim_heal(sim);
    assert_true(bruit_sim_wait(sim, bruit_sim_all_agree, NULL, 10 * S, 100 * MS));
    bruit_sim_run(sim, 2 * S);
    assert_int_equal(cut_off_count(0, nodes), 0);
    assert_int_equal(told_any(0, 4), 0);
}

static void test_the_absent_fail_together_and_the_cut_ends_after_its_time(void **state)
{
    (void)state;
    begin(5);
    cut(1, false);
    bruit_sim_run(sim, 35 * S);
    assert_int_equal(told(0, 1, BRUIT_CAUSE_UNREACHABLE), 4);
    assert_int_equal(cut_off_count(0, 1), 1);
    bruit_sim_run(sim, 880 * S);
    assert_int_equal(cut_off_count(0, 1), 0);
}

static void test_a_mass_crash_is_no_cut(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        begin_with(60, seed, BRUIT_WATCH_ON);
        for (uint32_t node = 3; node < nodes; node++) {
            bruit_sim_kill(sim, node);
            bruit_sim_run(sim, (seed - 1) * MS / 10); /* early verdicts go to members that die next */
        }
        bruit_sim_run(sim, 5 * S);
        assert_int_equal(told_any(0, 3), 3 * 57);
        assert_int_equal(cut_off_count(0, 3), 0);
    }
}

/* Above 128 members a roll call begins with a sample, which cannot tell the living from the dead. */
/* The newcomers are the only witnesses, and they find no refusal: each address accepts connections again. */
static void test_a_crash_stays_one_if_other_members_take_the_addresses(void **state)
{
    struct bruit_sim_node options;
    (void)state;
    begin(3);
    bruit_sim_kill(sim, 1);
    bruit_sim_kill(sim, 2);
    bruit_sim_run(sim, 20 * MS);
    for (uint32_t old = 1, node; old <= 2; old++) {
        bruit_sim_node_default(sim, &options);
        options.addr = bruit_sim_addr(sim, old);
        assert_int_equal(bruit_sim_add(sim, &options, &node), 0);
        assert_int_equal(bruit_sim_start(sim, node), 0);
        assert_int_equal(bruit_sim_join(sim, node, &numbers[0], 1, NULL), 0);
    }
    bruit_sim_run(sim, 1200 * MS);
    assert_int_equal(told(0, 1, BRUIT_CAUSE_CRASHED), 2);
}

static void test_the_survivors_of_a_large_crash_find_each_other(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        begin_with(NODES_MAX, seed, BRUIT_WATCH_FAST);
        for (uint32_t node = 8; node < nodes; node++)
            bruit_sim_kill(sim, node);
        bruit_sim_run(sim, 5 * S);
        assert_int_equal(told_any(0, 8), 8 * (nodes - 8));
        assert_int_equal(cut_off_count(0, 8), 0);
    }
}

static bool does_anybody_know(struct bruit_sim *world, void *context)
{
    (void)world;
    (void)context;
    return told_any(1, nodes) > 0;
}

static void test_a_lost_verdict_is_repaired_within_a_second(void **state)
{
    uint32_t id;
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        begin_with(50, seed, BRUIT_WATCH_ON);
        struct bruit_sim_rule rule = around(0);
        rule.from.complement = true;
        rule.traffic = BRUIT_SIM_DATAGRAMS;
        rule.both_ways = false;
        rule.loss = BRUIT_SIM_MILLION / 10 * 3;
        assert_int_equal(bruit_sim_rule_add(sim, &rule, &id), 0);
        bruit_sim_kill(sim, 0);
        assert_true(bruit_sim_wait(sim, does_anybody_know, NULL, 2 * S, 10 * MS));
        bruit_sim_run(sim, S);
        assert_int_equal(told(1, nodes, BRUIT_CAUSE_CRASHED), nodes - 1);
    }
}

static void test_a_restart_is_seen_however_quick_unless_it_was_announced(void **state)
{
    (void)state;
    begin(10);
    assert_int_equal(bruit_announce_restart(bruit_sim_engine(sim, 0), bruit_sim_clock(sim, 0)), 0);
    bruit_sim_kick(sim, 0);
    bruit_sim_run(sim, BRUIT_RESTART_LEAD);
    bruit_sim_kill(sim, 0);
    bruit_sim_run(sim, 2 * S);
    assert_int_equal(bruit_sim_restart(sim, 0, true), 0);
    bruit_sim_run(sim, 10 * S);
    assert_int_equal(told_any(1, nodes), 0);
    assert_int_equal(bruit_sim_restart(sim, 0, true), 0);
    bruit_sim_run(sim, 2 * S);
    assert_int_equal(told(1, nodes, BRUIT_CAUSE_RESTARTED) + told(1, nodes, BRUIT_CAUSE_CRASHED), nodes - 1);
    assert_true(bruit_sim_all_agree(sim, NULL));
}

/* Each successor meets the other before either hears of its predecessor. */
static void test_announced_restarts_may_overlap(void **state)
{
    (void)state;
    begin(10);
    for (uint32_t node = 0; node < 2; node++) {
        assert_int_equal(bruit_announce_restart(bruit_sim_engine(sim, node), bruit_sim_clock(sim, node)), 0);
        bruit_sim_kick(sim, node);
    }
    bruit_sim_run(sim, BRUIT_RESTART_LEAD);
    bruit_sim_kill(sim, 0);
    bruit_sim_kill(sim, 1);
    cut(2, false);
    assert_int_equal(bruit_sim_restart(sim, 0, false), 0);
    assert_int_equal(bruit_sim_restart(sim, 1, false), 0);
    assert_int_equal(bruit_sim_join(sim, 1, &numbers[0], 1, NULL), 0);
    bruit_sim_run(sim, 100 * MS);
    bruit_sim_heal(sim);
    assert_int_equal(bruit_sim_join(sim, 0, &numbers[2], 1, NULL), 0);
    assert_true(bruit_sim_wait(sim, bruit_sim_all_agree, NULL, 40 * S, 100 * MS));
    bruit_sim_run(sim, 10 * S);
    assert_int_equal(told_any(0, nodes), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_member_has_four_watchers),
        cmocka_unit_test(test_a_crash_is_known_in_milliseconds),
        cmocka_unit_test(test_a_dead_host_is_known_after_the_window),
        cmocka_unit_test(test_a_dead_host_is_known_in_time_whenever_its_links_opened),
        cmocka_unit_test(test_staggered_links_come_to_rest),
        cmocka_unit_test(test_fast_knows_a_dead_host_within_a_second),
        cmocka_unit_test(test_a_host_that_is_frozen_for_2500_ms_is_forgiven),
        cmocka_unit_test(test_a_stalled_process_is_left_to_swim),
        cmocka_unit_test(test_a_member_behind_reject_rules_is_not_crashed),
        cmocka_unit_test(test_a_minority_learns_that_it_is_cut_off_and_accuses_nobody),
        cmocka_unit_test(test_a_cut_heals_without_failures_in_the_minority),
        cmocka_unit_test(test_the_absent_fail_together_and_the_cut_ends_after_its_time),
        cmocka_unit_test(test_a_mass_crash_is_no_cut),
        cmocka_unit_test(test_a_crash_stays_one_if_other_members_take_the_addresses),
        cmocka_unit_test(test_the_survivors_of_a_large_crash_find_each_other),
        cmocka_unit_test(test_a_lost_verdict_is_repaired_within_a_second),
        cmocka_unit_test(test_a_restart_is_seen_however_quick_unless_it_was_announced),
        cmocka_unit_test(test_announced_restarts_may_overlap),
    };
    return cmocka_run_group_tests(tests, NULL, end);
}
