/* Floods between sites that are 250 ms apart. Anti-entropy is off unless a test counts its bytes. */
#include "codec/serf.h"
#include "module/kv/core.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define ONE_WAY (125 * MS)
#define SITES_MAX 3
/* IP, UDP and the encryption, which the world leaves out. */
#define PACKET_OVERHEAD 57
#define NOBODY UINT32_MAX

static struct network {
    uint32_t site[WORLD_NODES_MAX];
    uint64_t rate; /* of each line, in bytes a second */
    bruit_time busy_until[SITES_MAX][SITES_MAX];
    uint64_t crossed;
} net;
static uint32_t written;

static bruit_time travels(const struct world *w, uint32_t from, uint32_t to, size_t size)
{
    if (net.site[from] == net.site[to])
        return 0;
    bruit_time *busy_until = &net.busy_until[net.site[from]][net.site[to]];
    net.crossed += size + PACKET_OVERHEAD;
    *busy_until = br_time_max(*busy_until, w->now) + size * S / net.rate;
    return *busy_until - w->now + ONE_WAY;
}

static void set_zone(struct world *w, uint32_t node, uint32_t zone)
{
    uint8_t meta[32];
    char name[16];
    struct br_writer out;
    (void)snprintf(name, sizeof name, "z%u", zone);
    br_writer_init(&out, meta, sizeof meta);
    struct br_serf_tag tag = {br_bytes_text("zone"), br_bytes_string(name)};
    assert_int_equal(br_serf_tags_encode(&out, &tag, 1), 0);
    assert_int_equal(bruit_set_meta(w->nodes[node].engine, br_writer_bytes(&out), w->now), 0);
    world_settle(w, node);
}

/* Member i is at the site i % sites, and names the zone i % zones, or none. */
static struct world *cluster_of(uint32_t members, uint32_t sites, uint32_t zones, bruit_time sync_interval)
{
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.sync_interval = sync_interval;
    struct world *w = kv_cluster_with(1, members, &options, false);
    net = (struct network){.rate = 10000000};
    written = 0;
    for (uint32_t i = 0; i < members; i++) {
        net.site[i] = i % sites;
        if (zones > 0)
            set_zone(w, i, i % zones);
    }
    world_run(w, 3 * S);
    w->travels = travels;
    return w;
}

static void put(struct world *w, uint32_t node, uint32_t count, size_t size)
{
    kv_put_many(w, node, written, count, size);
    written += count;
}

static void expect_keys(const struct world *w, uint32_t count, uint32_t absent)
{
    for (uint32_t i = 0; i < w->count; i++)
        if (i != absent && kv_stat(w, i).keys < count)
            fail_msg("n%u has %u of %u keys", i, (unsigned)kv_stat(w, i).keys, count);
}

static void expect_all_within(struct world *w, bruit_time time, uint32_t absent)
{
    world_run(w, time);
    expect_keys(w, written, absent);
}

/* Ten times a second the members below `writers` in turn write `count` values, of which none may lag by more. */
static void write_steadily(struct world *w, uint32_t writers, uint32_t count, size_t size, bruit_time lag,
                           uint32_t absent)
{
    uint32_t under_way = count * (uint32_t)(lag / (100 * MS));
    for (uint32_t step = 0; step < 100; step++) {
        expect_keys(w, written > under_way ? written - under_way : 0, absent);
        put(w, step % writers + (step % writers == absent), count, size);
        world_run(w, 100 * MS);
    }
    expect_all_within(w, lag, absent);
}

static uint64_t bytes_across_for_a_write(uint32_t members)
{
    struct world *w = cluster_of(members, 3, 3, 10 * S);
    put(w, 0, 1, 100);
    world_run(w, 20 * S);
    net.crossed = 0;
    world_run(w, 20 * S);
    uint64_t at_rest = net.crossed;
    write_steadily(w, members, 1, 100, 200 * MS, NOBODY);
    write_steadily(w, members, 1, 100, 200 * MS, NOBODY);
    world_free(w);
    return (net.crossed - 2 * at_rest) / 200;
}

static void test_the_bytes_between_zones_do_not_grow_with_the_members(void **state)
{
    (void)state;
    uint64_t few = bytes_across_for_a_write(9), many = bytes_across_for_a_write(18);
    print_message("bytes between zones for a write: %u among 9, %u among 18\n", (unsigned)few, (unsigned)many);
    assert_in_range(many, 2 * 111, 7 * 2 * 111);
    assert_in_range(many, 0, few * 5 / 4);
}

static void test_calm_writes_leave_kv_rate_to_the_others(void **state)
{
    (void)state;
    struct world *w = cluster_of(3, 3, 3, 0);
    br_kv_budget_init(&br_kv_of(w->nodes[0].engine)->budget, 10000, w->now);
    write_steadily(w, 1, 1, 1000, 200 * MS, NOBODY);
    put(w, 0, 1, 3000);
    expect_all_within(w, 3 * S, NOBODY);
    world_free(w);
}

static void test_the_holder_of_an_acknowledged_write_does_not_gossip_it(void **state)
{
    (void)state;
    struct world *w = cluster_of(9, 3, 3, 0);
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 9};
    uint32_t request;
    assert_int_equal(kv_put_how(w, 0, "key", "value", &how, &request), 0);
    world_run(w, S);
    expect_keys(w, 1, NOBODY);
    for (uint32_t i = 0; i < w->count; i++)
        assert_int_equal(br_kv_of(w->nodes[i].engine)->gossip.newest, 0);
    world_free(w);
}

static void test_a_few_writes_at_once_wait_for_no_link(void **state)
{
    (void)state;
    struct world *w = cluster_of(9, 3, 3, 0);
    put(w, 0, 25, 200);
    expect_all_within(w, ONE_WAY + 50 * MS, NOBODY);
    world_run(w, 6 * S);
    for (uint32_t i = 0; i < w->count; i++)
        assert_null(br_kv_of(w->nodes[i].engine)->flood.targets);
    world_free(w);
}

static void test_lost_datagrams_are_repeated(void **state)
{
    (void)state;
    struct world *w = cluster_of(9, 3, 3, 0);
    w->loss = 100;
    write_steadily(w, 9, 1, 100, 2 * S, NOBODY);
    world_free(w);
}

static void test_a_long_line_carries_a_flood(void **state)
{
    (void)state;
    for (uint32_t zones = 0; zones <= 2; zones += 2) {
        struct world *w = cluster_of(zones == 0 ? 2 : 6, 2, zones, 0);
        put(w, 0, 10, 2000); /* opens the link */
        expect_all_within(w, 2 * S, NOBODY);
        write_steadily(w, 1, 60, 1000, 1500 * MS, NOBODY);
        assert_in_range(net.crossed / written, 1000, 1200);
        world_free(w);
    }
}

static void test_a_line_becomes_long_during_a_flood(void **state)
{
    (void)state;
    struct world *w = cluster_of(2, 1, 2, 0);
    put(w, 0, 1, 100);
    expect_all_within(w, S, NOBODY);
    net.site[1] = 1;
    w->latency = 50 * MS;
    write_steadily(w, 1, 4, 5000, 3 * S, NOBODY);
    world_free(w);
}

static void test_a_datagram_ends_the_wait_for_more(void **state)
{
    (void)state;
    struct world *w = cluster_of(2, 1, 2, 0);
    put(w, 0, 1, 40000);
    put(w, 0, 1, 100);
    expect_all_within(w, 200 * MS, NOBODY);
    assert_int_equal(br_kv_of(w->nodes[1].engine)->flood.ahead, 0);
    world_free(w);
}

static void test_a_thin_line_is_not_filled_with_copies(void **state)
{
    (void)state;
    struct world *w = cluster_of(8, 2, 2, 0);
    net.rate = 400000;
    write_steadily(w, 1, 30, 1000, 2 * S, NOBODY);
    assert_in_range(net.crossed / written, 1000, 1200);
    world_free(w);
}

/* Its line carries a little less than is written, so its receipts keep coming. */
static void test_a_slow_member_delays_only_itself(void **state)
{
    (void)state;
    for (uint32_t slow = 0; slow < 6; slow++) {
        struct world *w = cluster_of(6, 1, 0, 0);
        net.site[slow] = 1;
        net.rate = 150000;
        write_steadily(w, 2, 8, 2000, S, slow);
        world_free(w);
    }
}

static void test_writes_go_round_a_line_that_is_down(void **state)
{
    (void)state;
    for (size_t size = 100; size <= 10000; size *= 100) {
        struct world *w = cluster_of(9, 3, 3, 0);
        put(w, 0, 1, size);
        expect_all_within(w, 2 * S, NOBODY);
        for (uint32_t i = 0; i < 9; i++)
            world_cut(w, i / 3 * 3, i % 3 * 3 + 2, true);
        write_steadily(w, 9, 1, size, size == 100 ? 1200 * MS : 3500 * MS, NOBODY);
        world_free(w);
    }
}

static void test_a_single_write_goes_round_any_broken_pair(void **state)
{
    (void)state;
    struct world *w = cluster_of(7, 1, 3, 0);
    for (uint32_t a = 0; a < 7; a++)
        for (uint32_t b = 0; b < a; b++) {
            world_cut(w, a, b, true);
            put(w, a, 1, 100);
            expect_all_within(w, S, NOBODY);
            world_cut(w, a, b, false);
            world_run(w, 10 * S);
        }
    world_free(w);
}

static void test_writes_reach_a_zone_whose_contact_is_dead(void **state)
{
    (void)state;
    for (size_t size = 100; size <= 10000; size *= 100) {
        struct world *w = cluster_of(9, 3, 3, 0);
        struct br_kv_zone_contact contacts[BR_KV_CONTACTS_MAX];
        assert_int_equal(br_kv_tree_contacts(br_kv_of(w->nodes[0].engine), contacts), 2);
        uint32_t dead = bruit_member_name(w->nodes[0].engine, contacts[0].node).data[1] - (uint32_t)'0';
        for (uint32_t i = 0; i < 9; i++) /* the host is gone, so no connection tells of it */
            world_cut(w, i, dead, true);
        world_kill(w, dead);
        write_steadily(w, 1, 1, size, size == 100 ? 500 * MS : 3 * S, dead);
        world_free(w);
    }
}

static void test_a_member_changes_its_zone_among_writes(void **state)
{
    (void)state;
    struct world *w = cluster_of(9, 3, 3, 0);
    for (uint32_t step = 0; step < 90; step++) {
        if (step % 10 == 0)
            set_zone(w, step / 10, step < 40 ? 1 : 3);
        put(w, step % 9, 1, 100);
        world_run(w, 100 * MS);
    }
    expect_all_within(w, 2 * S, NOBODY);
    world_free(w);
}

static void expect_one_zone(struct world *w)
{
    put(w, 0, 1, 100);
    assert_null(br_kv_of(w->nodes[0].engine)->flood.targets);
    put(w, 0, 10, 2000);
    expect_all_within(w, S, NOBODY);
    assert_in_range(br_kv_of(w->nodes[0].engine)->flood.target_count, 1, BR_KV_TREE_DEGREE);
    world_free(w);
}

static void test_a_hundred_zones_count_as_one(void **state)
{
    (void)state;
    expect_one_zone(cluster_of(100, 1, 100, 0));
}

static void test_as_with_heartbeats_zones_count_as_one_without_the_trait(void **state)
{
    (void)state;
    struct world *w = cluster_of(9, 1, 3, 0);
    kv_start(w, world_add(w));
    assert_int_equal(br_host_set_trait(br_kv_of(w->nodes[9].engine)->host, BRUIT_TRAIT_ZONES, false), 0);
    world_run(w, 3 * S);
    expect_one_zone(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_bytes_between_zones_do_not_grow_with_the_members),
        cmocka_unit_test(test_the_holder_of_an_acknowledged_write_does_not_gossip_it),
        cmocka_unit_test(test_a_few_writes_at_once_wait_for_no_link),
        cmocka_unit_test(test_lost_datagrams_are_repeated),
        cmocka_unit_test(test_a_long_line_carries_a_flood),
        cmocka_unit_test(test_a_line_becomes_long_during_a_flood),
        cmocka_unit_test(test_a_datagram_ends_the_wait_for_more),
        cmocka_unit_test(test_a_thin_line_is_not_filled_with_copies),
        cmocka_unit_test(test_a_slow_member_delays_only_itself),
        cmocka_unit_test(test_writes_go_round_a_line_that_is_down),
        cmocka_unit_test(test_a_single_write_goes_round_any_broken_pair),
        cmocka_unit_test(test_writes_reach_a_zone_whose_contact_is_dead),
        cmocka_unit_test(test_a_member_changes_its_zone_among_writes),
        cmocka_unit_test(test_calm_writes_leave_kv_rate_to_the_others),
        cmocka_unit_test(test_a_hundred_zones_count_as_one),
        cmocka_unit_test(test_as_with_heartbeats_zones_count_as_one_without_the_trait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
