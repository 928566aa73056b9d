/* Firewalls, suspended hosts and wall clocks of the simulated world. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <bruit/sim.h>

#define MS BRUIT_MILLISECOND
#define S BRUIT_SECOND

/* The inputs of node 0. */
struct seen {
    struct bruit_sim *sim;
    uint32_t datagrams;
    uint32_t accepted;
    uint32_t closed;
    int error; /* of the last stream that was closed */
};

static void on_input(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_sim_input *input)
{
    struct seen *seen = context;
    (void)sim;
    if (node != 0)
        return;
    seen->datagrams += input->type == BRUIT_SIM_IN_DATAGRAM;
    seen->accepted += input->type == BRUIT_SIM_IN_ACCEPTED;
    seen->closed += input->type == BRUIT_SIM_IN_CLOSED;
    if (input->type == BRUIT_SIM_IN_CLOSED)
        seen->error = input->error;
}

static struct bruit_sim *make_pair(struct seen *seen, enum bruit_watch watch)
{
    struct bruit_sim_config config;
    bruit_sim_config_default(&config);
    config.nodes = 2;
    config.engine.watch = watch;
    config.engine.push_pull_interval = 0;
    config.on_input = on_input;
    config.context = seen;
    assert_int_equal(bruit_sim_new(&seen->sim, &config, NULL, 0), 0);
    return seen->sim;
}

static void join(struct bruit_sim *sim, uint32_t node, uint32_t target)
{
    assert_int_equal(bruit_sim_join(sim, node, &target, 1, NULL), 0);
    bruit_sim_run(sim, 20 * S);
}

static void test_a_node_behind_a_firewall_can_dial_but_not_be_dialled(void **state)
{
    struct seen seen = {0};
    struct bruit_sim *sim = make_pair(&seen, BRUIT_WATCH_OFF);
    (void)state;
    bruit_sim_set_firewall(sim, 0, true);
    assert_int_equal(bruit_sim_start(sim, 0), 0);
    assert_int_equal(bruit_sim_start(sim, 1), 0);
    join(sim, 1, 0);
    assert_int_equal(bruit_sim_belief(sim, 1, 0), -1);
    join(sim, 0, 1);
    assert_true(bruit_sim_all_agree(sim, NULL));
    assert_true(seen.datagrams > 20);
    assert_int_equal(seen.accepted, 0);
    assert_int_equal(bruit_sim_path(sim, 1, 0, BRUIT_SIM_DATAGRAMS), BRUIT_SIM_PATH_IMPAIRED);
    assert_int_equal(bruit_sim_path(sim, 0, 1, BRUIT_SIM_DATAGRAMS), BRUIT_SIM_PATH_CLEAR);
    bruit_sim_free(sim);
}

/* Node 0 is paused, so it opens no flow. What node 1 sends meanwhile never reaches its socket. */
static void test_a_firewall_drops_datagrams_that_nobody_asked_for(void **state)
{
    struct seen seen = {0};
    struct bruit_sim *sim = make_pair(&seen, BRUIT_WATCH_OFF);
    (void)state;
    assert_int_equal(bruit_sim_preload(sim), 0);
    bruit_sim_set_firewall(sim, 0, true);
    bruit_sim_pause(sim, 0);
    bruit_sim_run(sim, 3 * S);
    bruit_sim_resume(sim, 0);
    bruit_sim_run(sim, 100 * BRUIT_MICROSECOND);
    assert_int_equal(seen.datagrams, 0);
    bruit_sim_run(sim, 2 * S);
    assert_true(seen.datagrams > 0);
    bruit_sim_free(sim);
}

static void forget_watched_connections(bool resets, int error)
{
    struct seen seen = {0};
    struct bruit_sim *sim = make_pair(&seen, BRUIT_WATCH_ON);
    assert_int_equal(bruit_sim_preload(sim), 0);
    bruit_sim_run(sim, 20 * S);
    seen.closed = 0;
    bruit_sim_forget_connections(sim, 1, resets);
    assert_int_equal(bruit_sim_path(sim, 0, 1, BRUIT_SIM_ALL), BRUIT_SIM_PATH_CLEAR);
    for (bruit_time end = bruit_sim_now(sim) + 3 * S; seen.closed == 0;)
        assert_true(bruit_sim_step(sim, end));
    assert_int_equal(seen.error, error);
    bruit_sim_run(sim, 20 * S);
    assert_true(bruit_sim_all_agree(sim, NULL));
    bruit_sim_free(sim);
}

static void test_keepalive_finds_forgotten_connections(void **state)
{
    (void)state;
    forget_watched_connections(false, BRUIT_ETIMEOUT);
    forget_watched_connections(true, BRUIT_ERESET);
}

static void test_only_the_clocks_of_a_suspended_host_go_on(void **state)
{
    struct seen seen = {0};
    struct bruit_sim *sim = make_pair(&seen, BRUIT_WATCH_ON);
    (void)state;
    assert_int_equal(bruit_sim_preload(sim), 0);
    bruit_sim_run(sim, 20 * S);
    bruit_time clock = bruit_sim_clock(sim, 0);
    uint64_t wall = bruit_sim_wall_clock(sim, 0);
    seen = (struct seen){.sim = sim};
    bruit_sim_suspend(sim, 0, true);
    bruit_sim_run(sim, 20 * S);
    assert_int_equal(bruit_sim_condition(sim, 0), BRUIT_SIM_PAUSED);
    assert_int_equal(bruit_sim_path(sim, 1, 0, BRUIT_SIM_ALL), BRUIT_SIM_PATH_BLOCKED);
    assert_int_equal(bruit_sim_belief(sim, 1, 0), BRUIT_DEAD);
    bruit_sim_suspend(sim, 0, false);
    assert_int_equal(bruit_sim_clock(sim, 0), clock + 20 * S);
    assert_int_equal(bruit_sim_wall_clock(sim, 0), wall + 20 * S);
    bruit_sim_run(sim, 100 * BRUIT_MICROSECOND);
    assert_int_equal(seen.datagrams, 0); /* Nothing has waited in its sockets. */
    bruit_sim_run(sim, 20 * S);
    assert_true(seen.closed > 0);
    assert_true(bruit_sim_all_agree(sim, NULL));
    bruit_sim_free(sim);
}

static void test_a_wall_clock_is_as_wrong_as_it_is_set(void **state)
{
    struct seen seen = {0};
    struct bruit_sim *sim = make_pair(&seen, BRUIT_WATCH_OFF);
    (void)state;
    bruit_sim_set_wall_clock(sim, 0, 5 * (int64_t)S);
    assert_int_equal(bruit_sim_wall_clock(sim, 0), bruit_sim_wall_clock(sim, 1) + 5 * S);
    bruit_sim_set_wall_clock(sim, 0, -5 * (int64_t)MS);
    assert_int_equal(bruit_sim_wall_clock(sim, 0), bruit_sim_wall_clock(sim, 1) - 5 * MS);
    bruit_sim_set_wall_clock(sim, 0, INT64_MIN);
    assert_int_equal(bruit_sim_wall_clock(sim, 0), 0);
    bruit_sim_free(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_node_behind_a_firewall_can_dial_but_not_be_dialled),
        cmocka_unit_test(test_a_firewall_drops_datagrams_that_nobody_asked_for),
        cmocka_unit_test(test_keepalive_finds_forgotten_connections),
        cmocka_unit_test(test_only_the_clocks_of_a_suspended_host_go_on),
        cmocka_unit_test(test_a_wall_clock_is_as_wrong_as_it_is_set),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
