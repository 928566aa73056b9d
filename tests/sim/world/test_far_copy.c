/* A store catches up over long and thin lines, and takes the keys from its own zone if it can. */
#include <bruit/bruit.h>
#include <bruit/sim.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MS BRUIT_MILLISECOND
#define S BRUIT_SECOND
#define MBIT 125000u /* in bytes a second */

static struct bruit_sim *sim;
static const char *zones; /* a letter for each node: a or b */
static bruit_time disk_latency;
static uint32_t newcomer; /* the last node */

static int configure(void *context, struct bruit_sim *world, uint32_t node, struct bruit_config *engine)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module};
    (void)context, (void)world;
    engine->modules = modules;
    engine->module_count = 2;
    engine->compression = false;
    engine->has_store = true;
    engine->meta = bruit_text(zones[node] == 'a' ? "\377\201\244zone\241a" : "\377\201\244zone\241b");
    return 0;
}

/* Starts all nodes but the last. */
static void begin(const char *letters)
{
    struct bruit_sim_config config;
    zones = letters;
    newcomer = (uint32_t)strlen(letters) - 1;
    bruit_sim_config_default(&config);
    config.nodes = newcomer + 1;
    config.disk_latency += disk_latency;
    config.configure = configure;
    assert_int_equal(bruit_sim_new(&sim, &config, NULL, 0), 0);
    assert_int_equal(bruit_sim_preload_some(sim, 0, newcomer), 0);
    bruit_sim_run(sim, 3 * S);
}

static int end(void **state)
{
    (void)state;
    bruit_sim_free(sim);
    sim = NULL;
    disk_latency = 0;
    return 0;
}

static void put(uint32_t node, uint32_t key, size_t size)
{
    static const uint8_t value[BRUIT_KV_VALUE_MAX];
    char name[16];
    (void)snprintf(name, sizeof name, "k/%u", (unsigned)key);
    assert_int_equal(bruit_kv_put(bruit_sim_engine(sim, node), bruit_text(name), (struct bruit_bytes){value, size},
                                  NULL, NULL, bruit_sim_clock(sim, node)),
                     0);
    bruit_sim_kick(sim, node);
}

static void fill(uint32_t count, size_t size)
{
    for (uint32_t key = 0; key < count; key++) {
        put(0, key, size);
        if (key % 100 == 99)
            bruit_sim_run(sim, 10 * MS);
    }
    bruit_sim_run(sim, 30 * S);
}

/* The nodes of zone a come first. */
static void separate_zones(bruit_time round_trip)
{
    static const uint32_t nodes[] = {0, 1, 2, 3, 4, 5};
    struct bruit_sim_rule rule;
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){nodes, strspn(zones, "a"), false};
    rule.to = (struct bruit_sim_set){nodes, strspn(zones, "a"), true};
    rule.both_ways = true;
    rule.delay = round_trip / 2;
    assert_int_equal(bruit_sim_rule_add(sim, &rule, NULL), 0);
}

static struct bruit_kv_stat stat_of(uint32_t node)
{
    struct bruit_kv_stat stat;
    assert_int_equal(bruit_kv_stat(bruit_sim_engine(sim, node), &stat), 0);
    return stat;
}

static uint64_t bytes_from_zone_a(void)
{
    uint64_t bytes = 0;
    for (uint32_t node = 0; zones[node] == 'a'; node++)
        bytes += bruit_sim_engine(sim, node) == NULL ? 0 : stat_of(node).bytes_out;
    return bytes;
}

struct cost {
    uint64_t ms, far_bytes;
};

/* The newcomer joins `seed` and gets all keys, while zone a writes `rate` keys a second. */
static struct cost catch_up(uint32_t seed, uint32_t rate)
{
    uint64_t keys = stat_of(0).keys, before = bytes_from_zone_a(), ms = 0;
    assert_int_equal(bruit_sim_start(sim, newcomer), 0);
    struct bruit_engine *engine = bruit_sim_engine(sim, newcomer);
    assert_int_equal(bruit_kv_expect_join(engine, true, bruit_sim_clock(sim, newcomer)), 0);
    assert_int_equal(bruit_sim_join(sim, newcomer, &seed, 1, NULL), 0);
    for (uint32_t count = 0; !bruit_kv_is_synced(engine); ms++) {
        assert_true(ms < 900000);
        for (; count < ms * rate / 1000; count++)
            put(count % (uint32_t)strspn(zones, "a"), count % 5 < 2 ? count % 240 : 1000000 + count, 200);
        bruit_sim_run(sim, MS);
    }
    assert_true(stat_of(newcomer).keys >= keys);
    return (struct cost){ms, bytes_from_zone_a() - before};
}

/* A simulated stream carries 512 KiB in a round trip, so the values alone take 2.4 s. */
static void test_a_long_line_is_kept_busy_even_if_commits_are_slow(void **state)
{
    (void)state;
    struct bruit_stats stats;
    disk_latency = 800 * MS;
    begin("ab");
    fill(1000, 5000);
    separate_zones(250 * MS);
    struct cost cost = catch_up(0, 0);
    assert_in_range(cost.ms, 2400, 5500);
    assert_in_range(cost.far_bytes, 5000000, 5200000);
    bruit_stats_get(bruit_sim_engine(sim, 0), &stats);
    assert_in_range(stats.streams_out, 0, 10); /* the answers stay on the link */
}

static void test_many_small_keys_take_few_round_trips(void **state)
{
    (void)state;
    begin("ab");
    fill(15000, 10);
    separate_zones(320 * MS);
    assert_in_range(catch_up(0, 0).ms, 0, 15 * 320);
}

/* The values alone take 8 s. A member behind a thin line asks no mirror, so the line carries them once. */
static void test_a_thin_line_is_kept_busy_and_carries_few_copies(void **state)
{
    (void)state;
    begin("aaab");
    fill(1000, 1000);
    separate_zones(250 * MS);
    bruit_sim_set_bandwidth(sim, newcomer, MBIT, MBIT);
    struct cost cost = catch_up(0, 0);
    assert_in_range(cost.ms, 8000, 17000);
    assert_in_range(cost.far_bytes, 1000000, 1100000);
}

static void test_a_far_copy_ends_soon_while_the_others_write(void **state)
{
    (void)state;
    begin("aab");
    fill(4000, 200);
    separate_zones(250 * MS);
    assert_in_range(catch_up(0, 350).ms, 0, 7000);
}

static void kill_node(struct bruit_sim *world, void *node)
{
    bruit_sim_kill(world, *(uint32_t *)node);
}

static void test_no_key_is_lost_with_the_open_questions_of_the_peer_or_of_a_mirror(void **state)
{
    for (uint32_t victim = 0; victim < 2; victim++) {
        (void)end(state);
        begin("aab");
        fill(1000, 5000);
        separate_zones(250 * MS);
        assert_int_equal(bruit_sim_at(sim, bruit_sim_now(sim) + 2700 * MS, kill_node, &victim), 0);
        assert_in_range(catch_up(0, 0).ms, 2700, 15000);
    }
}

static void test_a_newcomer_copies_from_its_own_zone_whichever_seed_it_has(void **state)
{
    for (uint32_t seed = 2; seed <= 3; seed++) {
        (void)end(state);
        begin("aaabb");
        fill(1000, 1000);
        separate_zones(2 * MS);
        struct cost cost = catch_up(seed, 0);
        assert_in_range(cost.far_bytes, 0, 10000);
        assert_in_range(cost.ms, 0, 700);
    }
}

static void test_a_few_large_values_come_from_the_own_zone_too(void **state)
{
    (void)state;
    begin("abb");
    fill(30, 60000);
    separate_zones(2 * MS);
    assert_in_range(catch_up(0, 0).far_bytes, 0, 70000);
}

static void test_a_silent_member_of_the_own_zone_delays_the_copy_by_two_seconds(void **state)
{
    (void)state;
    struct bruit_sim_rule rule;
    begin("abb");
    fill(1000, 100);
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){&(uint32_t){1}, 1, false};
    rule.to = (struct bruit_sim_set){&newcomer, 1, false};
    rule.block = true;
    assert_int_equal(bruit_sim_rule_add(sim, &rule, NULL), 0);
    assert_in_range(catch_up(0, 0).ms, 2000, 3300); /* and one as a mirror */
}

#define TEST(name) cmocka_unit_test_teardown(name, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_long_line_is_kept_busy_even_if_commits_are_slow),
        TEST(test_many_small_keys_take_few_round_trips),
        TEST(test_a_thin_line_is_kept_busy_and_carries_few_copies),
        TEST(test_a_far_copy_ends_soon_while_the_others_write),
        TEST(test_no_key_is_lost_with_the_open_questions_of_the_peer_or_of_a_mirror),
        TEST(test_a_newcomer_copies_from_its_own_zone_whichever_seed_it_has),
        TEST(test_a_few_large_values_come_from_the_own_zone_too),
        TEST(test_a_silent_member_of_the_own_zone_delays_the_copy_by_two_seconds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
