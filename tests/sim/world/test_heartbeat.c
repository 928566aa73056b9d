/*
 * The cost of heartbeats at rest: members that know each other stay below the configured bytes a second, however many
 * they are, and no datagram is longer than packet_size_max.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <bruit/bruit.h>
#include <bruit/sim.h>

#define PACKET_SIZE_MAX 1152

struct seen {
    uint64_t bytes;
    size_t longest;
};

static bool look(void *context, struct bruit_sim *sim, const struct bruit_sim_packet *packet)
{
    struct seen *seen = context;
    (void)sim;
    seen->bytes += packet->bytes.size;
    if (packet->bytes.size > seen->longest)
        seen->longest = packet->bytes.size;
    return true;
}

static struct bruit_sim *world_of(uint32_t nodes, uint32_t rate, struct seen *seen)
{
    struct bruit_sim_config config;
    struct bruit_sim *sim;
    char why[200];
    bruit_sim_config_default(&config);
    config.nodes = nodes;
    config.on_packet = look;
    config.context = seen;
    config.engine.detector = BRUIT_DETECTOR_HEARTBEAT;
    config.engine.packet_size_max = PACKET_SIZE_MAX;
    config.engine.heartbeat.rate = rate;
    assert_int_equal(bruit_sim_new(&sim, &config, why, sizeof why), 0);
    assert_int_equal(bruit_sim_preload(sim), 0);
    return sim;
}

/* Ten seconds, after five in which they settle. Nobody is missed, and nothing was too long to be sent. */
static struct seen watch(uint32_t nodes, uint32_t rate)
{
    struct seen seen = {.bytes = 0};
    struct bruit_stats stats;
    struct bruit_sim *sim = world_of(nodes, rate, &seen);
    bruit_sim_run(sim, 5 * BRUIT_SECOND);
    seen.bytes = 0;
    bruit_sim_run(sim, 10 * BRUIT_SECOND);
    bruit_stats_get(bruit_sim_engine(sim, 0), &stats);
    assert_int_equal(stats.drops[BRUIT_DROP_TOO_LONG_TO_SEND], 0);
    assert_int_equal(bruit_member_alive_count(bruit_sim_engine(sim, 0)), nodes);
    bruit_sim_free(sim);
    return seen;
}

/* Neither 100 members nor 1,000 send more than 2,000 bytes a second each. */
static void test_rest_costs_what_it_may(void **state)
{
    (void)state;
    assert_in_range(watch(100, 2000).bytes / 100 / 10, 300, 2000);
    assert_in_range(watch(1000, 2000).bytes / 1000 / 10, 1000, 2000);
}

/* With ten times the rate, members fill their datagrams and still make none too long. */
static void test_no_datagram_is_too_long(void **state)
{
    (void)state;
    assert_in_range(watch(400, 20000).longest, PACKET_SIZE_MAX / 2, PACKET_SIZE_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rest_costs_what_it_may),
        cmocka_unit_test(test_no_datagram_is_too_long),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
