/*
 * A cluster forms at the cost of its news: many members start within seconds and join one seed. Periodic syncs are off,
 * so that they repair nothing.
 */
#include <bruit/bruit.h>
#include <bruit/sim.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MS BRUIT_MILLISECOND
#define S BRUIT_SECOND
#define NODES 120u

struct cluster {
    struct bruit_sim *sim;
    uint32_t old_from, old_until; /* between these nodes, every eighth is like Serf */
};

static struct cluster cluster;

static bool is_old(uint32_t node)
{
    return node >= cluster.old_from && node < cluster.old_until && node % 8 == 7;
}

static int configure(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_config *engine)
{
    static const struct bruit_module *const serf[] = {&bruit_status_module, &bruit_event_module};
    (void)context;
    (void)sim;
    bruit_config_standard_modules(engine);
    if (is_old(node)) { /* like a Serf agent, it asks for nothing */
        engine->modules = serf;
        engine->module_count = 2;
        engine->early_sync_budget = 0;
    }
    return 0;
}

static void begin(uint32_t old_from)
{
    struct bruit_sim_config config;
    char why[200] = "";
    cluster = (struct cluster){.old_from = old_from, .old_until = NODES};
    bruit_sim_config_default(&config);
    config.nodes = NODES;
    config.seed = 1;
    config.engine.push_pull_interval = 0;
    config.configure = configure;
    if (bruit_sim_new(&cluster.sim, &config, why, sizeof why) != 0)
        fail_msg("%s", why);
}

static int end(void **state)
{
    (void)state;
    bruit_sim_free(cluster.sim);
    return 0;
}

/* Starts the nodes from `first` to `last`, which join `first`. */
static void start(uint32_t first, uint32_t last, bruit_time gap)
{
    uint32_t request;
    for (uint32_t node = first; node <= last; node++) {
        assert_int_equal(bruit_sim_start(cluster.sim, node), 0);
        if (node > first)
            assert_int_equal(bruit_sim_join(cluster.sim, node, &first, 1, &request), 0);
        bruit_sim_run(cluster.sim, gap);
    }
}

static void expect_one_view(bruit_time within)
{
    assert_true(bruit_sim_wait(cluster.sim, bruit_sim_all_agree, NULL, within, 250 * MS));
}

/* With the headers of IP and UDP. */
static uint64_t bytes_each(void)
{
    struct bruit_sim_stats stats;
    bruit_sim_stats_get(cluster.sim, &stats);
    return (stats.bytes_sent + 28 * stats.datagrams_sent + stats.stream_bytes) / NODES;
}

/* A member takes some 110 bytes to tell. Without partial syncs, each sends 4,000 for each. */
static void test_forming_costs_a_few_times_its_news_and_then_ends(void **state)
{
    (void)state;
    begin(NODES);
    start(0, NODES - 1, 50 * MS);
    expect_one_view(3 * S);
    bruit_sim_run(cluster.sim, 5 * S);
    uint64_t formed = bytes_each();
    assert_in_range(formed, 0, 700 * NODES);
    bruit_sim_run(cluster.sim, 5 * S);
    assert_in_range(bytes_each() - formed, 0, 5 * 400); /* a probe a second */
}

static void test_all_start_at_once(void **state)
{
    (void)state;
    begin(NODES);
    start(0, NODES - 1, 0);
    expect_one_view(5 * S);
}

/* If the joins wait for the grid, and the syncs for two of its rounds, the last member needs 1.5 s. */
static void test_a_small_cluster_forms_without_a_tail(void **state)
{
    for (bruit_time gap = 0; gap <= 6 * MS; gap += 6 * MS) {
        begin(NODES);
        start(0, 49, gap);
        bruit_sim_run(cluster.sim, 400 * MS);
        for (uint32_t node = 0; node < 50; node++)
            assert_int_equal(bruit_member_alive_count(bruit_sim_engine(cluster.sim, node)), 50);
        (void)end(state);
    }
}

static void test_syncs_alone_spread_the_joins_if_gossip_loses_all(void **state)
{
    struct bruit_sim_rule rule;
    uint32_t id;
    (void)state;
    begin(NODES);
    bruit_sim_rule_default(&rule);
    rule.from = rule.to = (struct bruit_sim_set){.complement = true};
    rule.block = true;
    rule.traffic = BRUIT_SIM_DATAGRAMS;
    assert_int_equal(bruit_sim_rule_add(cluster.sim, &rule, &id), 0);
    start(0, NODES - 1, 20 * MS);
    expect_one_view(10 * S);
}

/* They come when the others already pass joins on for one round only. */
static void test_serf_agents_hear_of_every_join(void **state)
{
    (void)state;
    begin(60);
    start(0, NODES - 1, 20 * MS);
    expect_one_view(10 * S);
}

static void test_a_few_serf_agents_leave_the_savings(void **state)
{
    (void)state;
    begin(0);
    cluster.old_until = 16;
    start(0, NODES - 1, 50 * MS);
    expect_one_view(3 * S);
    bruit_sim_run(cluster.sim, 5 * S);
    assert_in_range(bytes_each(), 0, 700 * NODES);
}

static void test_one_join_merges_two_large_clusters(void **state)
{
    uint32_t target = 3, request;
    (void)state;
    begin(NODES);
    start(0, 79, 0);
    start(80, NODES - 1, 0);
    bruit_sim_run(cluster.sim, 8 * S);
    assert_int_equal(bruit_sim_join(cluster.sim, 100, &target, 1, &request), 0);
    expect_one_view(5 * S);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_forming_costs_a_few_times_its_news_and_then_ends, end),
        cmocka_unit_test_teardown(test_all_start_at_once, end),
        cmocka_unit_test(test_a_small_cluster_forms_without_a_tail),
        cmocka_unit_test_teardown(test_syncs_alone_spread_the_joins_if_gossip_loses_all, end),
        cmocka_unit_test_teardown(test_serf_agents_hear_of_every_join, end),
        cmocka_unit_test_teardown(test_a_few_serf_agents_leave_the_savings, end),
        cmocka_unit_test_teardown(test_one_join_merges_two_large_clusters, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
