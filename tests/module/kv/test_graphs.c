/* The initial sync and anti-entropy where members do not all reach each other (J110, K50). */
#include "module/kv/core.h"
#include "module/kv_hidden.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define HUB 3

static struct world *w;

/* Is there a path between a and b? a < b. */
typedef bool (*shape)(uint32_t a, uint32_t b);

static bool one_hub(uint32_t a, uint32_t b)
{
    (void)b;
    return a < HUB;
}

/* n0 and n1 are one hub, n2 and n3 the other. A third of the sites belongs to the second. */
static bool two_hubs(uint32_t a, uint32_t b)
{
    return b < 4 || (a < 4 && (a >= 2) == (b % 3 == 0));
}

static bool tree(uint32_t a, uint32_t b)
{
    return a == (b - 1) / 3;
}

static bool chain(uint32_t a, uint32_t b)
{
    return a + 1 == b;
}

/* The single hub has more sites than a store has places for meetings. */
static const struct {
    shape has_path;
    uint32_t count;
} graphs[] = {{one_hub, HUB + BR_KV_MEETINGS_MAX + 8}, {two_hubs, 16}, {tree, 13}, {chain, 8}};

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static struct bruit_engine *engine_of(uint32_t node)
{
    return w->nodes[node].engine;
}

static void lay_out(uint32_t count, shape has_path)
{
    for (uint32_t b = 1; b < count; b++)
        for (uint32_t a = 0; a < b; a++)
            world_cut(w, a, b, !has_path(a, b));
}

/* All members know each other, and no store has begun to catch up. Nobody probes, so the lists stay as they are. */
static void lay_out_strangers(uint32_t count, shape has_path)
{
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.sync_interval = 0;
    w = kv_world(1);
    w->config.probe_interval = 0;
    kv_options = &options;
    for (uint32_t i = 0; i < count; i++)
        kv_start(w, world_add(w));
    kv_options = NULL;
    assert_true(world_wait_all_alive(w, 120 * S));
    world_run(w, 20 * S);
    lay_out(count, has_path);
    w->latency = 20 * MS;
}

static void catch_up_from(uint32_t first)
{
    for (uint32_t i = first; i < w->count; i++) {
        br_kv_of(engine_of(i))->options.sync_interval = 10 * S;
        br_kv_sync_soon(br_kv_of(engine_of(i)), 0, 10 * S);
        assert_int_equal(bruit_kv_expect_join(engine_of(i), true, w->now), 0);
        world_settle(w, i);
    }
}

static uint32_t count_complete(void)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->count; i++)
        count += engine_of(i) != NULL && bruit_kv_is_complete(engine_of(i));
    return count;
}

/* Runs until all stores are complete. None may be synced with fewer keys. */
static void await_all_complete(uint64_t keys, bruit_time most)
{
    for (bruit_time end = w->now + most; count_complete() < w->count; world_run(w, 10 * MS)) {
        assert_true(w->now < end);
        for (uint32_t i = 0; i < w->count; i++)
            assert_true(!bruit_kv_is_synced(engine_of(i)) || kv_stat(w, i).keys == keys);
    }
}

/* ---- founding ---- */

static void test_empty_stores_found_a_cluster_on_any_connected_graph(void **state)
{
    for (size_t i = 0; i < sizeof graphs / sizeof *graphs; i++) {
        if (i > 0)
            tear_down(state);
        lay_out_strangers(graphs[i].count, graphs[i].has_path);
        catch_up_from(0);
        await_all_complete(0, 6 * S);
    }
}

/* Each end of the chain writes before its sync, and no gossip carries that. */
static void test_a_founder_has_the_keys_of_the_stores_that_it_cannot_reach(void **state)
{
    (void)state;
    lay_out_strangers(8, chain);
    catch_up_from(0);
    world_cut(w, 0, 1, true);
    world_cut(w, 6, 7, true);
    kv_put_many(w, 0, 0, 200, 1000);
    kv_put_many(w, 7, 200, 200, 1000);
    world_run(w, 8 * S);
    assert_int_equal(count_complete(), 0);
    lay_out(8, chain);
    await_all_complete(400, 20 * S);
}

/* n0 has the key. Only its answers to pings get through, so its neighbour has a source, and nothing else. */
static bool is_no_comparison_with_n0(const struct world *world, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)world;
    (void)to;
    return from != 0 || packet.size < 40;
}

static void test_nobody_founds_a_cluster_far_from_a_complete_store(void **state)
{
    (void)state;
    lay_out_strangers(6, chain);
    w->passes = is_no_comparison_with_n0;
    kv_put(w, 0, "db", "up");
    catch_up_from(1);
    world_run(w, 100 * S);
    assert_int_equal(count_complete(), 1);
    w->passes = NULL;
    world_run(w, 60 * S);
    assert_true(count_complete() == w->count && kv_has(w, 5, "db", "up"));
}

static void test_nobody_founds_a_cluster_beside_a_member_that_nobody_reaches(void **state)
{
    (void)state;
    lay_out_strangers(13, tree);
    world_kill(w, 12);
    w->count--;
    catch_up_from(0);
    w->count++;
    world_run(w, 100 * S);
    assert_int_equal(count_complete(), 0);
}

/* ---- uplinks ---- */

/* As the engine does each second: each member compares with the next one in its reach. */
static void name_uplinks(uint32_t turn)
{
    for (uint32_t i = 0; i < w->count; i++) {
        uint32_t uplink = turn % HUB;
        while (uplink == i || w->cut[i][uplink])
            uplink = (uplink + 1) % w->count;
        struct br_kv *kv = br_kv_of(engine_of(i));
        bruit_host_input(kv->host, w->now);
        br_kv_sync_on_uplink(kv, bruit_member_find(engine_of(i), bruit_text(w->nodes[uplink].name)));
        world_settle(w, i);
    }
}

/* Asks as `bruit wait -synced` and `bruit backup` do. */
static bool do_all_vouch(void)
{
    bool do_all = true;
    for (uint32_t i = 0; i < w->count; i++) {
        br_kv_compare_with_rest(engine_of(i), w->now);
        world_settle(w, i);
        do_all &= !br_kv_may_lack_all(engine_of(i)) && !br_kv_is_catching_up(engine_of(i));
    }
    return do_all;
}

/* The stores have founded their cluster empty, so each may lack all keys of the peers that it has met meanwhile. */
static void test_an_uplink_stands_for_the_peers_that_a_store_cannot_meet(void **state)
{
    for (size_t g = 0; g < sizeof graphs / sizeof *graphs; g++) {
        if (g > 0)
            tear_down(state);
        lay_out_strangers(graphs[g].count, graphs[g].has_path);
        catch_up_from(0);
        for (uint32_t i = 0; i < w->count; i++)
            for (bruit_node peer = 0; (peer = br_kv_next_peer(br_kv_of(engine_of(i)), peer)) != 0;)
                br_kv_sync_member(br_kv_of(engine_of(i)), peer, BRUIT_CHANGE_JOINED);
        await_all_complete(0, 6 * S);
        assert_false(do_all_vouch());
        for (uint32_t step = 0; !do_all_vouch(); step++) {
            assert_true(step < 80);
            if (step % 10 == 0)
                name_uplinks(step / 10);
            world_run(w, 100 * MS);
        }
    }
}

static void write_large_value_behind_cut(uint32_t office)
{
    static const uint8_t value[BRUIT_KV_VALUE_MAX];
    const char key[] = {(char)('a' + office), 0};
    uint32_t site = 3 * office + 1;
    world_cut(w, 0, office, true);
    assert_int_equal(bruit_kv_put(engine_of(site), bruit_text(key), br_bytes(value, sizeof value), NULL, NULL, w->now),
                     0);
    world_settle(w, site);
    world_run(w, 1800 * MS); /* too short for a failure, after which members compare anyway */
    world_cut(w, 0, office, false);
}

/* Only the uplink's turn fetches it. The seeds vary the moment in each second at which a member compares. */
static void test_a_large_value_whose_announcement_was_lost_goes_up_the_tree(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        if (seed > 1)
            world_free(w);
        w = kv_world(seed);
        w->config.watch = BRUIT_WATCH_ON;
        for (uint32_t i = 0; i < 13; i++)
            kv_start(w, world_add(w));
        assert_true(world_wait_all_alive(w, 60 * S));
        lay_out(w->count, tree);
        world_run(w, 30 * S);
        for (uint32_t office = 1; office <= 3; office++) {
            write_large_value_behind_cut(office);
            world_run(w, 15 * S);
            for (uint32_t i = 0; i < w->count; i++)
                assert_int_equal(kv_stat(w, i).keys, office);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_empty_stores_found_a_cluster_on_any_connected_graph, tear_down),
        cmocka_unit_test_teardown(test_a_founder_has_the_keys_of_the_stores_that_it_cannot_reach, tear_down),
        cmocka_unit_test_teardown(test_nobody_founds_a_cluster_far_from_a_complete_store, tear_down),
        cmocka_unit_test_teardown(test_nobody_founds_a_cluster_beside_a_member_that_nobody_reaches, tear_down),
        cmocka_unit_test_teardown(test_an_uplink_stands_for_the_peers_that_a_store_cannot_meet, tear_down),
        cmocka_unit_test_teardown(test_a_large_value_whose_announcement_was_lost_goes_up_the_tree, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
