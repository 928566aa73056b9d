/* bruit_sim_path(): each fault of the network shows in it, in its direction and for its traffic, and ends there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <bruit/sim.h>

#define S BRUIT_SECOND

static int make_world(void **state)
{
    struct bruit_sim_config config;
    struct bruit_sim *sim;
    bruit_sim_config_default(&config);
    config.nodes = 3;
    config.link.loss = 10000;
    assert_int_equal(bruit_sim_new(&sim, &config, NULL, 0), 0);
    assert_int_equal(bruit_sim_preload(sim), 0);
    *state = sim;
    return 0;
}

static int free_world(void **state)
{
    bruit_sim_free(*state);
    return 0;
}

/* One letter each for datagrams, streams and both: clear, impaired or blocked. */
static const char *path(const struct bruit_sim *sim, uint32_t from, uint32_t to)
{
    static char letters[4];
    for (uint32_t traffic = BRUIT_SIM_DATAGRAMS; traffic <= BRUIT_SIM_ALL; traffic++)
        letters[traffic - 1] = "cib"[bruit_sim_path(sim, from, to, traffic)];
    return letters;
}

static struct bruit_sim_rule from_0_to_1(void)
{
    static const uint32_t nodes[] = {0, 1};
    struct bruit_sim_rule rule;
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){&nodes[0], 1, false};
    rule.to = (struct bruit_sim_set){&nodes[1], 1, false};
    return rule;
}

static void test_a_crash_and_the_loss_of_a_link_are_no_faults_of_a_path(void **state)
{
    bruit_sim_kill(*state, 1);
    assert_string_equal(path(*state, 0, 1), "ccc");
}

static void test_a_rule_blocks_its_direction_and_its_traffic(void **state)
{
    struct bruit_sim_rule rule = from_0_to_1();
    rule.block = true;
    rule.traffic = BRUIT_SIM_DATAGRAMS;
    assert_int_equal(bruit_sim_rule_add(*state, &rule, NULL), 0);
    assert_string_equal(path(*state, 0, 1), "bci");
    rule.traffic = BRUIT_SIM_STREAMS;
    assert_int_equal(bruit_sim_rule_add(*state, &rule, NULL), 0);
    assert_string_equal(path(*state, 0, 1), "bbb");
    assert_string_equal(path(*state, 1, 0), "cii");
    assert_string_equal(path(*state, 0, 2), "ccc");
    bruit_sim_heal(*state);
    assert_string_equal(path(*state, 0, 1), "ccc");
}

static void test_a_clog_impairs_until_it_ends(void **state)
{
    struct bruit_sim_rule rule = from_0_to_1();
    rule.clog = 2 * S;
    assert_int_equal(bruit_sim_rule_add(*state, &rule, NULL), 0);
    bruit_sim_run(*state, 2 * S - 1);
    assert_string_equal(path(*state, 0, 1), "iii");
    bruit_sim_run(*state, 1);
    assert_string_equal(path(*state, 0, 1), "ccc");
}

static void test_failing_sends_block_the_datagrams_of_the_sender(void **state)
{
    bruit_sim_fail_sends(*state, 0, BRUIT_EIO);
    assert_string_equal(path(*state, 0, 1), "bci");
    assert_string_equal(path(*state, 1, 0), "ccc");
}

static void test_dead_proxies_block_streams_only_if_neither_can_dial(void **state)
{
    bruit_sim_set_proxy(*state, 0, BRUIT_SIM_PROXY_DEAD);
    assert_string_equal(path(*state, 1, 0), "cii");
    bruit_sim_set_proxy(*state, 1, BRUIT_SIM_PROXY_DEAD);
    assert_string_equal(path(*state, 1, 0), "cbi");
}

static void test_a_narrow_line_impairs_its_direction(void **state)
{
    bruit_sim_set_bandwidth(*state, 0, 1000, 0);
    assert_string_equal(path(*state, 0, 1), "iii");
    assert_string_equal(path(*state, 1, 0), "ccc");
}

/* Node 0 takes the address of node 1, and advertises its old one until it restarts. */
static void test_addresses_that_change_under_an_engine(void **state)
{
    struct bruit_addr addr = bruit_sim_addr(*state, 1);
    assert_int_equal(bruit_sim_set_addr(*state, 0, &addr), 0);
    assert_string_equal(path(*state, 2, 1), "bbb");
    assert_string_equal(path(*state, 2, 0), "iii");
    assert_int_equal(bruit_sim_restart(*state, 0, false), 0);
    assert_string_equal(path(*state, 2, 0), "ccc");
}

#define IN_A_WORLD(test) cmocka_unit_test_setup_teardown(test, make_world, free_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_A_WORLD(test_a_crash_and_the_loss_of_a_link_are_no_faults_of_a_path),
        IN_A_WORLD(test_a_rule_blocks_its_direction_and_its_traffic),
        IN_A_WORLD(test_a_clog_impairs_until_it_ends),
        IN_A_WORLD(test_failing_sends_block_the_datagrams_of_the_sender),
        IN_A_WORLD(test_dead_proxies_block_streams_only_if_neither_can_dial),
        IN_A_WORLD(test_a_narrow_line_impairs_its_direction),
        IN_A_WORLD(test_addresses_that_change_under_an_engine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
