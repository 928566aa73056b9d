/* Key-value state with more writes than gossip carries: how soon stores are equal, and for how many bytes. */
#include "module/kv/core.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static uint64_t wire_bytes(const struct world *w)
{
    return w->datagram_bytes + w->stream_bytes;
}

/* Returns the bytes on the wire for each receiver, in percent of the keys and values. */
static uint64_t expect_burst(struct world *w, uint32_t count, size_t size, bruit_time within)
{
    uint64_t before = wire_bytes(w);
    bruit_time start = w->now;
    kv_put_many(w, 0, 0, count, size);
    assert_true(world_wait(w, kv_all_equal, within));
    unsigned took = (unsigned)((w->now - start) / MS);
    world_run(w, 5 * S);
    uint64_t percent = 100 * (wire_bytes(w) - before) / (w->count - 1) / (count * (11 + size));
    print_message("%u values of %zu bytes, %u members: %u ms, %u %% on the wire\n", count, size, w->count, took,
                  (unsigned)percent);
    return percent;
}

static void test_small_writes_are_sent_once(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(1, 3, NULL, false);
    assert_in_range(expect_burst(w, 10000, 100, 300 * MS), 100, 147); /* 17 of these name the writer */
    world_free(w);
}

static void test_large_values_are_sent_once(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(2, 3, NULL, true);
    assert_in_range(expect_burst(w, 500, 8000, 300 * MS), 100, 130);
    world_free(w);
}

/* Among 50 members the receivers do most of the sending. */
static void test_receivers_pass_a_burst_on(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(3, 50, NULL, false);
    assert_in_range(expect_burst(w, 2000, 100, 1 * S), 100, 167);
    assert_in_range(kv_bytes_sent(w, 0), 1, wire_bytes(w) / 4);
    world_free(w);
}

static void test_all_members_write_bursts_under_loss(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(4, 16, NULL, false);
    w->loss = 50;
    for (uint32_t i = 0; i < w->count; i++)
        kv_put_many(w, i, 200 * i, 200, 100);
    assert_true(world_wait(w, kv_all_equal, 5 * S));
    assert_int_equal(kv_stat(w, 0).keys, 200 * w->count);
    world_free(w);
}

/* One receiver is stopped for longer than the log lasts. The other one never waits for it. */
static void test_a_stopped_receiver_delays_nobody(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(5, 3, NULL, false);
    for (uint32_t i = 0; i < 600; i++) {
        if (i == 50)
            world_pause(w, 2);
        kv_put_many(w, 0, 20 * i, 20, 100);
        world_run(w, 10 * MS);
        assert_in_range(kv_stat(w, 0).keys - kv_stat(w, 1).keys, 0, 20 * 30);
    }
    world_resume(w, 2);
    assert_true(world_wait(w, kv_all_equal, 5 * S));
    world_free(w);
}

/* 24 MB are more than the queue of a disk holds. The newcomer waits for its disk, and refuses nothing. */
static void test_a_slow_disk_slows_the_transfer(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(6, 1, NULL, true);
    for (uint32_t i = 0; i < 4; i++) {
        kv_put_many(w, 0, 100 * i, 100, 60000);
        world_run(w, 1 * S);
    }
    w->disk_delay = 2 * S;
    kv_start(w, world_add(w));
    assert_true(world_wait(w, kv_all_equal, 90 * S));
    assert_int_equal(kv_drops(w, 1, BRUIT_DROP_KV_FULL), 0);
    world_free(w);
}

/* A restore fills the store within the time for which the log keeps writes. */
static void test_the_log_shrinks_as_the_store_fills(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(7, 2, NULL, false);
    const struct br_kv *kv = br_kv_of(w->nodes[0].engine);
    assert_int_equal(bruit_kv_set_limits(w->nodes[0].engine, 1000, 300 * 60020), 0);
    for (uint32_t i = 0; i < 30; i++) {
        kv_put_many(w, 0, 10 * i, 10, 60000);
        world_run(w, 50 * MS);
        if (i == 17)
            assert_true(kv->log.size > 7 << 20);
    }
    assert_in_range(kv->log.size, 2 << 20, 7 << 19);
    assert_true(world_wait(w, kv_all_equal, S));
    world_free(w);
}

/* The budget stretches a burst of large values to many seconds. A small write does not wait behind it. */
static void test_a_budget_holds_and_small_writes_overtake(void **state)
{
    (void)state;
    struct bruit_kv_options options;
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2};
    uint32_t request;
    bruit_kv_options_default(&options);
    options.sync_budget = 100000;
    struct world *w = kv_cluster_with(7, 2, &options, false);
    kv_put_many(w, 0, 0, 250, 8000);
    world_run(w, 1 * S);
    kv_put(w, 0, "small", "v");
    assert_int_equal(kv_put_how(w, 0, "held", "v", &how, &request), 0);
    world_run(w, 20 * MS);
    assert_non_null(kv_done(0, request));
    world_run(w, 200 * MS);
    assert_true(kv_has(w, 1, "small", "v"));
    for (uint64_t second = 2; second < 12; second++) {
        world_run(w, 1 * S);
        assert_in_range(kv_bytes_sent(w, 0), 1, (second + 2) * options.sync_budget);
        assert_int_equal(kv_stat(w, 1).sync, BRUIT_KV_BEHIND);
    }
    assert_true(world_wait(w, kv_all_equal, 20 * S));
    world_free(w);
}

/* Each key was written twice in a row, so no two dots are adjacent, and the newcomer needs a run for each. */
static void test_a_newcomer_gets_many_rewritten_keys(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(8, 1, NULL, false);
    for (uint32_t i = 0; i < 2 * 70000; i++)
        kv_put_many(w, 0, i / 2, 1, 10);
    kv_start(w, world_add(w));
    assert_true(world_wait(w, kv_all_equal, 3 * S));
    world_free(w);
}

/* All members compare with a newcomer, but it receives the data only once. */
static void test_a_newcomer_is_not_flooded(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(9, 10, NULL, false);
    kv_put_many(w, 0, 0, 3000, 300);
    world_run(w, 10 * S);
    kv_start(w, world_add(w));
    assert_true(world_wait(w, kv_all_equal, 2 * S));
    world_run(w, 5 * S);
    assert_in_range(kv_stat(w, 10).bytes_in, 1, kv_stat(w, 10).bytes * 13 / 10);
    world_free(w);
}

static void test_a_newcomer_fetches_from_several_holders(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(10, 4, NULL, false);
    uint64_t before[4];
    kv_put_many(w, 0, 0, 3000, 1000);
    world_run(w, 10 * S);
    for (uint32_t i = 0; i < 4; i++)
        before[i] = kv_stat(w, i).bytes_out;
    kv_start(w, world_add(w));
    assert_true(world_wait(w, kv_all_equal, 2 * S));
    for (uint32_t i = 0; i < 4; i++)
        assert_in_range(100 * (kv_stat(w, i).bytes_out - before[i]) / kv_stat(w, 4).bytes, 10, 50);
    world_free(w);
}

/* Node 1 missed a rewrite of all keys, and node 2 is stopped. One comparison with node 0 must still bring all. */
static void test_outdated_and_silent_mirrors_do_no_harm(void **state)
{
    (void)state;
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.sync_interval = 0;
    struct world *w = kv_cluster_with(11, 3, &options, false);
    kv_put_many(w, 0, 0, 1000, 50);
    assert_true(world_wait(w, kv_all_equal, 2 * S));
    assert_int_equal(bruit_kv_set_limits(w->nodes[1].engine, 1000000, (size_t)kv_stat(w, 1).bytes), 0);
    kv_put_many(w, 0, 0, 1000, 100);
    world_run(w, 10 * S);
    kv_start(w, world_add(w));
    struct br_kv *newcomer = br_kv_of(w->nodes[3].engine);
    for (uint32_t step = 0; step < 8; step++) { /* a mirror is asked only once its line has proved wide */
        bruit_node mirror = br_kv_peer(newcomer, world_bytes(w->nodes[1 + step % 2].name));
        bruit_host_input(newcomer->host, w->now);
        br_kv_expect_large(newcomer, mirror, SIZE_MAX);
        (void)br_host_try_line(newcomer->host, mirror, BR_LINE_IN);
        world_settle(w, 3);
        world_run(w, S / 4);
    }
    world_pause(w, 2);
    uint64_t before = kv_stat(w, 1).bytes_out;
    br_kv_sync_turn(newcomer, br_kv_peer(newcomer, br_kv_own_name(br_kv_of(w->nodes[0].engine))));
    world_run(w, 3 * S);
    assert_true(kv_stat(w, 1).bytes_out > before + 1000);
    assert_int_equal(kv_stat(w, 3).syncs, 1);
    assert_int_equal(kv_stat(w, 3).root, kv_stat(w, 0).root);
    assert_int_equal(kv_stat(w, 3).merged, 1000);
    world_free(w);
}

/* Each write fills a datagram, and comes just too slowly to count as a burst. A missing trait rules floods out. */
static void test_a_backlog_of_gossip_ends_within_ten_seconds(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(12, 12, NULL, false);
    const struct bruit_host *host = br_kv_of(w->nodes[0].engine)->host;
    kv_start(w, world_add(w));
    assert_int_equal(br_host_set_trait(br_kv_of(w->nodes[w->count - 1].engine)->host, BRUIT_TRAIT_FLOODS, false), 0);
    world_run(w, 2 * S);
    for (uint32_t i = 0; i < 500; i++) {
        kv_put_many(w, 0, i, 1, 1000);
        world_run(w, 6 * MS);
    }
    world_run(w, 5 * S);
    assert_true(bruit_host_queued(host, 0) > 100);
    world_run(w, 5 * S);
    assert_int_equal(bruit_host_queued(host, 0), 0);
    assert_true(world_wait(w, kv_all_equal, 15 * S));
    world_free(w);
}

static void test_a_long_burst_and_a_newcomer_take_few_connections(void **state)
{
    (void)state;
    struct world *w = kv_cluster(40, 2);
    uint64_t before = w->connections;
    for (uint32_t i = 0; i < 40; i++) {
        kv_put_many(w, 0, i * 100, 100, 1000);
        world_run(w, 50 * MS);
    }
    assert_true(kv_all_equal(w));
    assert_in_range(w->connections - before, 1, 5);
    world_kill(w, 1);
    world_run(w, 60 * S);
    before = w->connections;
    kv_start(w, world_add(w));
    world_run(w, 2 * S);
    assert_true(kv_all_equal(w));
    assert_in_range(w->connections - before, 1, 8); /* the join takes some */
    world_free(w);
}

/* ------------------------------------------------------------------ values above 64 KiB */

static const uint8_t largest[BRUIT_KV_LARGE_VALUE_MAX + 1] = {1, 2, 3};

static int put_large(struct world *w, uint32_t node, const char *key, size_t size, const struct bruit_kv_write *how)
{
    int status = bruit_kv_put(w->nodes[node].engine, world_bytes(key), br_bytes(largest, size), how, NULL, w->now);
    world_settle(w, node);
    return status;
}

static struct world *large_cluster(uint64_t seed)
{
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.value_max = BRUIT_KV_LARGE_VALUE_MAX;
    return kv_cluster_with(seed, 3, &options, true);
}

static void test_the_largest_values_reach_all_and_their_disks(void **state)
{
    (void)state;
    struct bruit_kv_write beside = {.struct_size = sizeof beside, .mode = BRUIT_KV_SEEN};
    struct bruit_kv_entry entry;
    struct world *w = large_cluster(41);
    assert_int_equal(put_large(w, 1, "k", sizeof largest, NULL), BRUIT_ETOOBIG);
    for (uint32_t i = 0; i < 9; i++) {
        assert_int_equal(put_large(w, 1, "k", BRUIT_KV_LARGE_VALUE_MAX, &beside), i < 8 ? 0 : BRUIT_EFULL);
        world_run(w, 20 * MS);
    }
    world_run(w, 2 * S);
    kv_start(w, world_add(w));
    world_run(w, 2 * S);
    assert_true(kv_all_equal(w));
    world_kill(w, 3);
    kv_restart(w, 3, 3);
    assert_int_equal(bruit_kv_get(w->nodes[3].engine, world_bytes("k"), 7, &entry), 0);
    assert_int_equal(entry.value.size, BRUIT_KV_LARGE_VALUE_MAX);
    assert_memory_equal(entry.value.data, largest, BRUIT_KV_LARGE_VALUE_MAX);
    world_free(w);
}

/* It gets the other keys, takes nothing for deleted, and blocks large writes until it has opted in. */
static void test_a_member_without_large_values_is_named(void **state)
{
    (void)state;
    char why[200];
    struct world *w = large_cluster(42);
    const struct bruit_kv_options *large = kv_options;
    assert_int_equal(put_large(w, 1, "large", BRUIT_KV_VALUE_MAX + 1, NULL), 0);
    kv_put(w, 1, "small", "x");
    kv_options = NULL;
    kv_start(w, world_add(w));
    world_run(w, 60 * S);
    assert_int_equal(kv_stat(w, 3).keys, 1);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(kv_stat(w, i).keys, 2);
        assert_int_equal(put_large(w, i, "next", BRUIT_KV_VALUE_MAX + 1, NULL), BRUIT_ETOOBIG);
    }
    assert_true(world_traced(w, 0, "n3 refuses writes") > 0);
    assert_int_equal(
        bruit_kv_check(w->nodes[0].engine, world_bytes("next"), br_bytes(largest, 100000), why, sizeof why),
        BRUIT_ETOOBIG);
    assert_non_null(strstr(why, "member n3"));
    kv_options = large;
    world_kill(w, 3);
    kv_restart(w, 3, 0);
    world_run(w, 2 * S);
    assert_int_equal(put_large(w, 2, "next", 100000, NULL), 0);
    world_run(w, 2 * S);
    assert_int_equal(kv_stat(w, 3).keys, 3);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_small_writes_are_sent_once),
        cmocka_unit_test(test_large_values_are_sent_once),
        cmocka_unit_test(test_receivers_pass_a_burst_on),
        cmocka_unit_test(test_all_members_write_bursts_under_loss),
        cmocka_unit_test(test_a_stopped_receiver_delays_nobody),
        cmocka_unit_test(test_a_slow_disk_slows_the_transfer),
        cmocka_unit_test(test_the_log_shrinks_as_the_store_fills),
        cmocka_unit_test(test_a_budget_holds_and_small_writes_overtake),
        cmocka_unit_test(test_a_newcomer_gets_many_rewritten_keys),
        cmocka_unit_test(test_a_backlog_of_gossip_ends_within_ten_seconds),
        cmocka_unit_test(test_a_newcomer_is_not_flooded),
        cmocka_unit_test(test_a_newcomer_fetches_from_several_holders),
        cmocka_unit_test(test_outdated_and_silent_mirrors_do_no_harm),
        cmocka_unit_test(test_a_long_burst_and_a_newcomer_take_few_connections),
        cmocka_unit_test(test_the_largest_values_reach_all_and_their_disks),
        cmocka_unit_test(test_a_member_without_large_values_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
