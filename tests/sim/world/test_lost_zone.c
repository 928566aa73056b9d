/* A large cluster loses a zone: both sides know it within 5 s, for few datagrams, on hosts with a limit of packets. */
#include <bruit/bruit.h>
#include <bruit/sim.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NODES 210u

static struct bruit_sim *sim;

static void begin(uint32_t packet_rate)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module};
    struct bruit_sim_config config;
    char why[200] = "";
    bruit_sim_config_default(&config);
    config.nodes = NODES;
    config.engine.watch = BRUIT_WATCH_ON;
    config.engine.modules = modules;
    config.engine.module_count = 1;
    if (bruit_sim_new(&sim, &config, why, sizeof why) != 0)
        fail_msg("%s", why);
    assert_int_equal(bruit_sim_preload(sim), 0);
    for (uint32_t node = 0; node < NODES; node++)
        bruit_sim_set_packet_rate(sim, node, packet_rate);
    bruit_sim_run(sim, 2 * BRUIT_SECOND);
}

static int end(void **state)
{
    (void)state;
    bruit_sim_free(sim);
    return 0;
}

/* Returns the datagrams that the average member has sent by 5 s later. */
static uint64_t cut_off_every(uint32_t stride)
{
    uint32_t zone[NODES];
    struct bruit_sim_stats stats;
    for (uint32_t i = 0; i < NODES / stride; i++)
        zone[i] = i * stride;
    assert_int_equal(bruit_sim_partition(sim, zone, NODES / stride, NULL), 0);
    bruit_sim_run(sim, 5 * BRUIT_SECOND);
    bruit_sim_stats_get(sim, &stats);
    return stats.datagrams_sent / NODES;
}

static void test_a_lost_third_is_known_for_few_datagrams(void **state)
{
    (void)state;
    begin(2000);
    assert_in_range(cut_off_every(3), 0, 800);
    for (uint32_t node = 0; node < NODES; node++) {
        struct bruit_reach reach;
        bruit_reach_get(bruit_sim_engine(sim, node), &reach);
        assert_int_equal(bruit_is_cut_off(bruit_sim_engine(sim, node)), node % 3 == 0);
        assert_int_equal(reach.reached, node % 3 == 0 ? NODES / 3 : NODES - NODES / 3);
    }
}

static void test_both_halves_know_that_they_are_cut_off(void **state)
{
    (void)state;
    begin(2000);
    assert_in_range(cut_off_every(2), 0, 1200);
    for (uint32_t node = 0; node < NODES; node++)
        assert_true(bruit_is_cut_off(bruit_sim_engine(sim, node)));
}

/* At rest a member sends two datagrams a second. */
static void test_a_host_loses_the_datagrams_above_its_rate(void **state)
{
    struct bruit_sim_stats stats;
    (void)state;
    begin(1);
    bruit_sim_stats_get(sim, &stats);
    assert_in_range(stats.datagrams_delivered, NODES / 2, 3 * NODES);
    assert_true(stats.lost[BRUIT_SIM_LOST_QUEUE] > NODES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_a_lost_third_is_known_for_few_datagrams, end),
        cmocka_unit_test_teardown(test_both_halves_know_that_they_are_cut_off, end),
        cmocka_unit_test_teardown(test_a_host_loses_the_datagrams_above_its_rate, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
