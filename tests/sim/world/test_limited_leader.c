/* A quorum check among thousands, whose leader loses pings to a limit of packets. The others must not all ping. */
#include <bruit/bruit.h>
#include <bruit/sim.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NODES 2400u
#define ZONE 400u

static void test_a_leader_slows_down_when_its_host_drops_pings(void **state)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module};
    struct bruit_sim *sim;
    struct bruit_sim_config config;
    struct bruit_sim_stats stats;
    uint32_t zone[ZONE];
    char why[200] = "";
    (void)state;
    bruit_sim_config_default(&config);
    config.nodes = NODES;
    config.engine.watch = BRUIT_WATCH_ON;
    config.engine.modules = modules;
    config.engine.module_count = 1;
    if (bruit_sim_new(&sim, &config, why, sizeof why) != 0)
        fail_msg("%s", why);
    assert_int_equal(bruit_sim_preload(sim), 0);
    bruit_sim_run(sim, 2 * BRUIT_SECOND);
    for (uint32_t node = 0; node < ZONE; node++) {
        zone[node] = node;
        bruit_sim_set_packet_rate(sim, node, 2000);
    }
    assert_int_equal(bruit_sim_partition(sim, zone, ZONE, NULL), 0);
    for (uint32_t node = ZONE; node < NODES; node++)
        bruit_sim_pause(sim, node); /* the majority would only take time to simulate */
    bruit_sim_run(sim, 10 * BRUIT_SECOND);
    bruit_sim_stats_get(sim, &stats);
    assert_in_range(stats.datagrams_sent / ZONE, 0, NODES - ZONE); /* less than one ping to each of the absent */
    for (uint32_t node = 0; node < ZONE; node++)
        assert_true(bruit_is_cut_off(bruit_sim_engine(sim, node)));
    bruit_sim_free(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_leader_slows_down_when_its_host_drops_pings)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
