/* Many writers together exceed what gossip carries. Anti-entropy is off, so only the flood can bring their writes. */
#include "module/kv/core.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define MEMBERS 10
#define VALUE_SIZE 200
#define NOBODY UINT32_MAX

static uint32_t written, gossiped; /* the writes before a flood begins may be lost in the congestion */

static struct br_kv *kv_of(const struct world *w, uint32_t node)
{
    return br_kv_of(w->nodes[node].engine);
}

/* 500 writes a second, of all members in turn but `idle`. */
static void write_for(struct world *w, bruit_time duration, uint32_t idle)
{
    for (bruit_time end = w->now + duration; w->now < end; world_run(w, 2 * MS), written++)
        kv_put_many(w, (written + (written % MEMBERS == idle)) % MEMBERS, written, 1, VALUE_SIZE);
}

static struct world *calm_cluster(uint64_t seed)
{
    static struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.sync_interval = 0;
    written = gossiped = 0;
    return kv_cluster_with(seed, MEMBERS, &options, false);
}

static struct world *loaded_cluster(uint64_t seed)
{
    struct world *w = calm_cluster(seed);
    write_for(w, S, NOBODY);
    gossiped = written;
    return w;
}

/* A member with so many neighbours, and its parent. */
static uint32_t member_of_degree(const struct world *w, unsigned degree, uint32_t *parent)
{
    for (uint32_t i = 0; i < MEMBERS; i++) {
        bruit_node next[BR_KV_TREE_DEGREE];
        assert_true(br_kv_tree_neighbours(kv_of(w, i), bruit_member_self(w->nodes[i].engine), next));
        if (next[0] == 0 || 1u + (next[1] != 0) + (next[2] != 0) != degree)
            continue;
        *parent = bruit_member_name(w->nodes[i].engine, next[0]).data[1] - (uint32_t)'0';
        return i;
    }
    fail_msg("no member has %u neighbours", degree);
    return 0;
}

static void expect_all_writes(struct world *w, uint32_t absent)
{
    world_run(w, 300 * MS);
    for (uint32_t i = 0; i < MEMBERS; i++)
        for (uint32_t number = gossiped; number < written && i != absent; number++) {
            char key[16];
            (void)snprintf(key, sizeof key, "key-%07u", number);
            if (kv_siblings(w, i, key) != 1)
                fail_msg("n%u lacks %s", i, key);
        }
}

static void test_each_write_reaches_each_member_once(void **state)
{
    (void)state;
    struct world *w = loaded_cluster(1);
    uint64_t before = w->datagram_bytes + w->stream_bytes;
    write_for(w, S, NOBODY);
    uint64_t bytes = w->datagram_bytes + w->stream_bytes - before;
    assert_in_range(bytes / 500 / (MEMBERS - 1), VALUE_SIZE, VALUE_SIZE * 3 / 2);
    expect_all_writes(w, NOBODY);
    world_run(w, 5 * S);
    kv_put(w, 0, "calm", "again");
    for (uint32_t i = 0; i < MEMBERS; i++)
        assert_null(kv_of(w, i)->flood.targets);
    world_free(w);
}

static void test_writes_go_round_a_paused_member(void **state)
{
    (void)state;
    struct world *w = loaded_cluster(2);
    uint32_t parent, inner = member_of_degree(w, 3, &parent);
    write_for(w, 100 * MS, inner);
    world_pause(w, inner);
    write_for(w, 500 * MS, inner);
    expect_all_writes(w, inner);
    world_resume(w, inner);
    expect_all_writes(w, NOBODY);
    world_free(w);
}

static void test_a_crash_takes_no_writes_of_others_along(void **state)
{
    (void)state;
    struct world *w = loaded_cluster(3);
    uint32_t parent, inner = member_of_degree(w, 3, &parent);
    write_for(w, 100 * MS, inner);
    world_kill(w, inner);
    write_for(w, 500 * MS, inner);
    expect_all_writes(w, inner);
    world_free(w);
}

static void test_others_serve_a_leaf_that_its_parent_cannot_reach(void **state)
{
    (void)state;
    struct world *w = calm_cluster(4);
    uint32_t parent = 0, leaf = member_of_degree(w, 1, &parent);
    world_cut(w, parent, leaf, true);
    write_for(w, S, NOBODY);
    gossiped = written;
    write_for(w, 100 * MS, NOBODY);
    expect_all_writes(w, NOBODY);
    world_kill(w, parent);
    for (int second = 0; second < 20; second++, written += 40) {
        kv_put_many(w, leaf, written, 40, 1); /* keeps the flood going until the parent has failed */
        world_run(w, S);
    }
    for (uint32_t i = 0; i < MEMBERS; i++)
        assert_true(i == parent || kv_of(w, i)->flood.stranded == 0);
    world_free(w);
}

/* Both ends learn at once that their connection is gone, and what was on its way is lost. */
static void reset_connections(struct world *w, uint32_t a, uint32_t b)
{
    for (struct world_line *line = w->lines; line < w->lines + w->line_count; line++) {
        bool is_theirs = (line->node[0] == a && line->node[1] == b) || (line->node[0] == b && line->node[1] == a);
        for (int side = 0; side < 2 && is_theirs; side++) {
            if (line->is_open[side])
                (void)bruit_stream_closed(w->nodes[line->node[side]].engine, line->stream[side], BRUIT_ERESET, w->now);
            line->is_open[side] = false;
        }
    }
    world_settle(w, a);
    world_settle(w, b);
}

/* No receipt can come for that batch. A parent that waited for one would hold up all later writes for 10 s. */
static void test_a_batch_that_a_broken_link_has_lost_is_sent_again_at_once(void **state)
{
    (void)state;
    struct world *w = loaded_cluster(7);
    uint32_t parent, leaf = member_of_degree(w, 1, &parent);
    write_for(w, 100 * MS, leaf);
    world_forget_lines(w, leaf, true, false);
    write_for(w, 100 * MS, leaf);
    reset_connections(w, parent, leaf);
    write_for(w, 2 * S, leaf);
    expect_all_writes(w, NOBODY);
    world_free(w);
}

static void test_a_full_store_passes_writes_on(void **state)
{
    (void)state;
    struct world *w = loaded_cluster(5);
    uint32_t parent, inner = member_of_degree(w, 3, &parent);
    assert_int_equal(bruit_kv_set_limits(w->nodes[inner].engine, 1, 64 << 20), 0);
    write_for(w, 200 * MS, inner);
    expect_all_writes(w, inner);
    world_free(w);
}

/* These members hear of far fewer than 250 writes a second, because gossip is full long before. */
static void test_fewer_but_larger_writes_begin_a_flood_too(void **state)
{
    (void)state;
    struct world *w = calm_cluster(7);
    for (gossiped = 200; written < 300; world_run(w, 6 * MS), written++)
        kv_put_many(w, written % MEMBERS, written, 1, 1000);
    expect_all_writes(w, NOBODY);
    world_free(w);
}

/* Near the load at which a flood begins, gossip already loses writes. Offers must bring nearly all of those. */
static void expect_few_losses(struct world *w, uint32_t rate, uint32_t size)
{
    for (uint32_t end = written + 6 * rate; written < end; world_run(w, S / rate), written++)
        kv_put_many(w, (written * 2654435761u >> 16) % MEMBERS, written, 1, size);
    world_run(w, S);
    uint64_t missing = 0;
    for (uint32_t i = 0; i < MEMBERS; i++)
        missing += written - kv_stat(w, i).keys;
    assert_in_range(missing, 0, 6 * rate * MEMBERS / 1000);
}

static void test_no_load_is_too_high_for_gossip_and_too_low_for_a_flood(void **state)
{
    static const uint32_t loads[][2] = {{220, 200}, {250, 200}, {150, 400}, {60, 1000}};
    (void)state;
    for (size_t i = 0; i < sizeof loads / sizeof *loads; i++) {
        struct world *w = calm_cluster(8);
        expect_few_losses(w, loads[i][0], loads[i][1]);
        world_free(w);
    }
}

static void test_writes_go_round_a_member_with_a_limit_of_bytes(void **state)
{
    (void)state;
    struct world *w = loaded_cluster(9);
    uint32_t parent, inner = member_of_degree(w, 3, &parent);
    br_kv_budget_init(&kv_of(w, inner)->budget, 16384, br_kv_now(kv_of(w, inner)));
    write_for(w, S, inner);
    world_run(w, 300 * MS);
    expect_all_writes(w, inner);
    world_free(w);
}

static void test_as_with_heartbeats_feeds_carry_the_load(void **state)
{
    (void)state;
    struct world *w = calm_cluster(6);
    kv_start(w, world_add(w));
    assert_int_equal(br_host_set_trait(br_kv_of(w->nodes[w->count - 1].engine)->host, BRUIT_TRAIT_FLOODS, false), 0);
    world_run(w, 2 * S);
    kv_put_many(w, 0, 0, written = 300, VALUE_SIZE);
    world_run(w, S);
    expect_all_writes(w, NOBODY);
    assert_int_equal(kv_of(w, MEMBERS)->feeds.count, 1);
    world_run(w, 5 * S);
    expect_few_losses(w, 400, VALUE_SIZE);
    for (uint32_t i = 0; i < MEMBERS; i++)
        assert_null(kv_of(w, i)->flood.targets);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_write_reaches_each_member_once),
        cmocka_unit_test(test_writes_go_round_a_paused_member),
        cmocka_unit_test(test_a_crash_takes_no_writes_of_others_along),
        cmocka_unit_test(test_others_serve_a_leaf_that_its_parent_cannot_reach),
        cmocka_unit_test(test_a_batch_that_a_broken_link_has_lost_is_sent_again_at_once),
        cmocka_unit_test(test_a_full_store_passes_writes_on),
        cmocka_unit_test(test_fewer_but_larger_writes_begin_a_flood_too),
        cmocka_unit_test(test_no_load_is_too_high_for_gossip_and_too_low_for_a_flood),
        cmocka_unit_test(test_writes_go_round_a_member_with_a_limit_of_bytes),
        cmocka_unit_test(test_as_with_heartbeats_feeds_carry_the_load),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
