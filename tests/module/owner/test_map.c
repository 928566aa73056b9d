/*
 * Placing keys on members: how evenly, in what proportion to weights, over which zones, and what moves when a member
 * comes, goes or changes. Members are made up; how the module finds them is tests/module/owner/test_cluster.c's.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "module/owner/map.h"
#include "support/planted.h"

#include <stdio.h>
#include <stdlib.h>

#define MEMBERS_MAX 1024

/* A map of members whose numbers are `first`, `first` + 1, ...: n0, n1, ... */
struct cluster {
    struct br_owner_entry entries[MEMBERS_MAX];
    struct br_owner_map map;
};

static struct br_owner_entry entry(uint32_t member, uint32_t weight, const char *zone)
{
    char name[16];
    snprintf(name, sizeof name, "n%u", member);
    return br_owner_entry(br_bytes_string(name), member + 1, weight, br_bytes_string(zone));
}

static void begin(struct cluster *c)
{
    c->map = (struct br_owner_map){.entries = c->entries};
}

static void add(struct cluster *c, uint32_t member, uint32_t weight, const char *zone)
{
    c->entries[c->map.count++] = entry(member, weight, zone);
    br_owner_map_finish(&c->map);
}

/* n0 to n(count - 1), all alike. */
static void make(struct cluster *c, uint32_t count)
{
    begin(c);
    for (uint32_t i = 0; i < count; i++)
        c->entries[c->map.count++] = entry(i, 1, "");
    br_owner_map_finish(&c->map);
}

static void drop(struct cluster *c, bruit_node node)
{
    for (uint32_t i = 0; i < c->map.count; i++)
        if (c->entries[i].node == node) {
            c->entries[i] = c->entries[--c->map.count];
            br_owner_map_finish(&c->map);
            return;
        }
    fail_msg("member %u is not there", node);
}

static size_t find(const struct cluster *c, uint32_t key, bruit_node *owners, size_t count)
{
    char text[16];
    int size = snprintf(text, sizeof text, "key-%u", key);
    return br_owner_map_find(&c->map, br_bytes(text, (size_t)size), NULL, owners, count);
}

static bruit_node first_owner(const struct cluster *c, uint32_t key)
{
    bruit_node owner = 0;
    (void)find(c, key, &owner, 1);
    return owner;
}

static bool is_among(bruit_node node, const bruit_node *owners, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (owners[i] == node)
            return true;
    return false;
}

/* ------------------------------------------------------------------ shares */

/* The target: the heaviest of 100 members within 15 % of the mean over a million keys, in 64 KB. */
static void test_heaviest_of_100_is_within_15_percent_of_the_mean(void **state)
{
    static struct cluster c;
    static uint32_t keys_of[101];
    uint32_t most = 0, least = UINT32_MAX;
    (void)state;
    make(&c, 100);
    for (uint32_t key = 0; key < 1000000; key++)
        keys_of[first_owner(&c, key)]++;
    for (uint32_t node = 1; node <= 100; node++) {
        most = keys_of[node] > most ? keys_of[node] : most;
        least = keys_of[node] < least ? keys_of[node] : least;
    }
    assert_int_equal(keys_of[0], 0);
    /* Chance alone allows some 3 standard deviations, of 1 % each. */
    assert_in_range(most, 10000, 10500);
    assert_in_range(least, 9500, 10000);
    assert_true(100 * sizeof c.entries[0] + sizeof c.map <= 65536);
}

/* Ten members of weights 1 to 10, and one of 1,000: each gets its part of all keys, within 4 standard deviations. */
static void test_shares_are_in_proportion_to_weights(void **state)
{
    static struct cluster c;
    uint32_t keys_of[12] = {0}, weights[12] = {0}, total = 0;
    const uint32_t keys = 400000;
    (void)state;
    begin(&c);
    for (uint32_t i = 0; i < 11; i++) {
        weights[i + 1] = i < 10 ? i + 1 : 1000;
        total += weights[i + 1];
        add(&c, i, weights[i + 1], "");
    }
    assert_int_equal(c.map.total_weight, total);
    for (uint32_t key = 0; key < keys; key++)
        keys_of[first_owner(&c, key)]++;
    for (uint32_t node = 1; node <= 11; node++) {
        double wanted = (double)keys * weights[node] / total, off = keys_of[node] - wanted;
        if (off * off > 16 * wanted)
            fail_msg("weight %u: %u keys instead of %.0f", weights[node], keys_of[node], wanted);
    }
}

/* ------------------------------------------------------------------ what moves */

/* One member more: the keys that move go to it, and they are its share and no more. */
static void test_keys_move_only_to_a_member_that_joins(void **state)
{
    static const uint32_t sizes[] = {1, 2, 3, 10, 100};
    static struct cluster before, after;
    const uint32_t keys = 50000;
    (void)state;
    for (size_t s = 0; s < sizeof sizes / sizeof sizes[0]; s++) {
        uint32_t n = sizes[s], moved = 0;
        make(&before, n);
        make(&after, n + 1);
        for (uint32_t key = 0; key < keys; key++) {
            bruit_node was = first_owner(&before, key), is = first_owner(&after, key);
            if (was == is)
                continue;
            assert_int_equal(is, n + 1);
            moved++;
        }
        double wanted = (double)keys / (n + 1);
        assert_true(moved > wanted * 0.85 && moved < wanted * 1.15);
        assert_true(moved <= wanted + 0.05 * keys); /* 1/N + 5 % */
    }
}

/* The other way round, with three owners: who stays an owner stays it, and each key of the leaver gets one new one. */
static void test_keys_move_only_from_a_member_that_leaves(void **state)
{
    static struct cluster before, after;
    (void)state;
    make(&before, 50);
    make(&after, 50);
    drop(&after, 20);
    for (uint32_t key = 0; key < 20000; key++) {
        bruit_node was[3], is[3];
        size_t added = 0;
        assert_int_equal(find(&before, key, was, 3), 3);
        assert_int_equal(find(&after, key, is, 3), 3);
        assert_false(is_among(20, is, 3));
        for (size_t i = 0; i < 3; i++)
            added += !is_among(is[i], was, 3);
        assert_int_equal(added, is_among(20, was, 3));
    }
}

/* A member's weight doubles: keys come to it and none moves between others; halved again, all is as it was. */
static void test_a_new_weight_moves_keys_to_or_from_its_member_alone(void **state)
{
    static struct cluster before, after;
    uint32_t moved = 0;
    (void)state;
    begin(&before);
    begin(&after);
    for (uint32_t i = 0; i < 20; i++) {
        add(&before, i, 4, "");
        add(&after, i, i == 7 ? 8 : 4, "");
    }
    for (uint32_t key = 0; key < 50000; key++) {
        bruit_node was = first_owner(&before, key), is = first_owner(&after, key);
        if (was != is) {
            assert_int_equal(is, 8);
            moved++;
        }
    }
    /* From 1/20 to 2/21. */
    assert_in_range(moved, 2262 - 250, 2262 + 250);
}

/* Whatever the zones and weights: a member that comes takes one place among the owners of a key, or none. */
static void test_one_owner_at_most_makes_room_for_a_newcomer(void **state)
{
    static struct cluster c;
    struct br_rng rng;
    char zone[2] = "a";
    (void)state;
    br_rng_init(&rng, 7, "newcomers");
    for (uint32_t round = 0; round < 300; round++) {
        uint32_t zones = 1 + (uint32_t)br_rng_below(&rng, 5), members = 1 + (uint32_t)br_rng_below(&rng, 20);
        size_t count = 1 + (size_t)br_rng_below(&rng, 8);
        begin(&c);
        for (uint32_t i = 0; i <= members; i++) {
            bruit_node was[8], is[8];
            size_t had = find(&c, round, was, count), gone = 0;
            zone[0] = (char)('a' + br_rng_below(&rng, zones));
            add(&c, i, 1 + (uint32_t)br_rng_below(&rng, 9), zone);
            size_t has = find(&c, round, is, count);
            for (size_t j = 0; j < has; j++)
                assert_true(is[j] == i + 1 || is_among(is[j], was, had));
            for (size_t j = 0; j < had; j++)
                gone += !is_among(was[j], is, has);
            assert_true(gone <= 1 && (gone == 0 || is_among(i + 1, is, has)));
        }
    }
}

/* ------------------------------------------------------------------ several owners */

/* Who asks for three owners and who asks for two agree on the first two; more than there are is all of them. */
static void test_fewer_owners_are_the_first_of_more(void **state)
{
    static struct cluster c;
    bruit_node all[BRUIT_OWNERS_MAX], some[BRUIT_OWNERS_MAX];
    char zone[2] = "a";
    (void)state;
    begin(&c);
    for (uint32_t i = 0; i < 25; i++) {
        zone[0] = (char)('a' + i % 4);
        add(&c, i, 1 + i % 3, zone);
    }
    for (uint32_t key = 0; key < 500; key++) {
        assert_int_equal(find(&c, key, all, BRUIT_OWNERS_MAX), 25);
        for (size_t i = 0; i < 25; i++)
            assert_false(is_among(all[i], all, i));
        for (size_t count = 1; count <= 25; count++) {
            assert_int_equal(find(&c, key, some, count), count);
            assert_memory_equal(some, all, count * sizeof some[0]);
        }
    }
}

/* The same by hand: in the order of their times, each zone gives its next in turn. */
static size_t by_hand(const struct cluster *c, uint32_t key, bruit_node *owners, size_t wanted)
{
    static struct cluster left;
    static uint32_t rank[MEMBERS_MAX + 1];
    static bruit_node order[MEMBERS_MAX];
    uint32_t zone_count[64] = {0};
    size_t found = 0, count = c->map.count;
    /* Without zones, and one taken away after the other, the first owner is the next in the order of times. */
    left = *c;
    left.map.entries = left.entries;
    for (size_t i = 0; i < count; i++) {
        order[i] = first_owner(&left, key);
        drop(&left, order[i]);
    }
    for (size_t i = 0; i < count; i++)
        for (uint32_t j = 0; j < c->map.count; j++)
            if (c->entries[j].node == order[i])
                rank[order[i]] = ++zone_count[c->entries[j].zone % 64];
    for (uint32_t round = 1; found < wanted && round <= count; round++)
        for (size_t i = 0; i < count && found < wanted; i++)
            if (rank[order[i]] == round)
                owners[found++] = order[i];
    return found;
}

/*
 * 60 members in zones of all sizes, some of one member: the owners lie in as many zones as there are, no zone gets a
 * second before all have one, and it is what the rule says when it is followed step by step.
 */
static void test_owners_are_spread_over_zones(void **state)
{
    static const uint32_t zone_counts[] = {1, 2, 3, 5, 9};
    static struct cluster c;
    bruit_node owners[BRUIT_OWNERS_MAX], wanted[BRUIT_OWNERS_MAX];
    struct br_rng rng;
    (void)state;
    br_rng_init(&rng, 11, "zones");
    for (size_t z = 0; z < sizeof zone_counts / sizeof zone_counts[0]; z++) {
        begin(&c);
        for (uint32_t i = 0; i < 60; i++) {
            struct br_owner_entry new = entry(i, 1 + (uint32_t)br_rng_below(&rng, 4), "");
            /* Each zone is half as large as the one before. */
            for (new.zone = 0; new.zone + 1 < zone_counts[z] && br_rng_below(&rng, 2) == 0;)
                new.zone++;
            c.entries[c.map.count++] = new;
        }
        br_owner_map_finish(&c.map);
        for (uint32_t key = 0; key < 60; key++) {
            size_t count = 1 + (size_t)br_rng_below(&rng, 12);
            assert_int_equal(find(&c, key, owners, count), by_hand(&c, key, wanted, count));
            assert_memory_equal(owners, wanted, count * sizeof owners[0]);
        }
    }
}

/* ------------------------------------------------------------------ the same everywhere */

/* 300 members listed in another order: the same owners. */
static void test_answers_do_not_depend_on_the_order_of_members(void **state)
{
    static struct cluster a, b;
    bruit_node one[5], other[5];
    struct br_rng rng;
    char zone[2] = "a";
    (void)state;
    br_rng_init(&rng, 3, "order");
    begin(&a);
    for (uint32_t i = 0; i < 300; i++) {
        zone[0] = (char)('a' + i % 4);
        a.entries[a.map.count++] = entry(i, 1 + i % 7, zone);
    }
    br_owner_map_finish(&a.map);
    for (uint32_t round = 0; round < 20; round++) {
        b = a;
        b.map.entries = b.entries;
        for (uint32_t i = b.map.count; i-- > 1;) {
            uint32_t j = (uint32_t)br_rng_below(&rng, i + 1);
            struct br_owner_entry moved = b.entries[i];
            b.entries[i] = b.entries[j];
            b.entries[j] = moved;
        }
        for (uint32_t key = 0; key < 200; key++) {
            assert_int_equal(find(&a, key, one, 5), 5);
            assert_int_equal(find(&b, key, other, 5), 5);
            assert_memory_equal(one, other, sizeof one);
        }
    }
}

/* Two names made so that their hashes are equal draw alike for all keys: which is first is settled all the same. */
static void test_equal_hashes_are_told_apart(void **state)
{
    struct br_owner_entry entries[2] = {entry(0, 1, ""), entry(1, 1, "")}, swapped[2];
    struct br_owner_map map = {.entries = entries, .count = 2};
    bruit_node one[2], other[2];
    (void)state;
    br_owner_map_finish(&map);
    entries[1].id = entries[0].id;
    memcpy(swapped, (struct br_owner_entry[2]){entries[1], entries[0]}, sizeof swapped);
    assert_int_equal(br_owner_map_find(&map, br_bytes_text("k"), NULL, one, 2), 2);
    map.entries = swapped;
    assert_int_equal(br_owner_map_find(&map, br_bytes_text("k"), NULL, other, 2), 2);
    assert_memory_equal(one, other, sizeof one);
}

/*
 * Members of one cluster may run different versions, built by different compilers: what each key's owners are is part
 * of the interface. These were noted when the first version was written.
 */
static void test_placement_never_changes(void **state)
{
    static const struct {
        const char *key;
        bruit_node owners[4];
    } rows[] = {
        {"", {4, 8, 9, 7}},
        {"a", {2, 3, 7, 9}},
        {"key-1", {9, 4, 5, 6}},
        {"a longer key, of 32 bytes or more", {3, 4, 2, 1}},
    };
    static struct cluster c;
    bruit_node owners[4];
    char zone[2] = "a";
    (void)state;
    begin(&c);
    for (uint32_t i = 0; i < 9; i++) {
        zone[0] = (char)('a' + i % 3);
        add(&c, i, 1 + i % 2, zone);
    }
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(br_owner_map_find(&c.map, br_bytes_string(rows[i].key), NULL, owners, 4), 4);
        if (memcmp(owners, rows[i].owners, sizeof owners) != 0)
            fail_msg("%s: {%u, %u, %u, %u}", rows[i].key, owners[0], owners[1], owners[2], owners[3]);
    }
}

static void test_nobody_owns_anything_in_an_empty_cluster(void **state)
{
    static struct cluster c;
    bruit_node owner = 99;
    (void)state;
    begin(&c);
    br_owner_map_finish(&c.map);
    assert_int_equal(c.map.in_rounds[1], 0);
    assert_int_equal(find(&c, 1, &owner, 1), 0);
    assert_int_equal(owner, 99);
}

/* ---- these tests can fail: docs/spec/promises.md ---- */

enum bug {
    NO_BUG,
    HASHES_THE_COUNT, /* the number of members enters the hash, as with a modulo */
};

PLANT(void, br_owner_map_finish, struct br_owner_map *map)
{
    for (uint32_t i = 0; planted_bug == HASHES_THE_COUNT && i < map->count; i++)
        map->entries[i].id += map->count;
    __real_br_owner_map_finish(map);
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    expect_test_finds(HASHES_THE_COUNT, test_keys_move_only_to_a_member_that_joins, " != ");
    expect_test_finds(HASHES_THE_COUNT, test_one_owner_at_most_makes_room_for_a_newcomer, "is_among");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_heaviest_of_100_is_within_15_percent_of_the_mean),
        cmocka_unit_test(test_shares_are_in_proportion_to_weights),
        cmocka_unit_test(test_keys_move_only_to_a_member_that_joins),
        cmocka_unit_test(test_keys_move_only_from_a_member_that_leaves),
        cmocka_unit_test(test_a_new_weight_moves_keys_to_or_from_its_member_alone),
        cmocka_unit_test(test_one_owner_at_most_makes_room_for_a_newcomer),
        cmocka_unit_test(test_fewer_owners_are_the_first_of_more),
        cmocka_unit_test(test_owners_are_spread_over_zones),
        cmocka_unit_test(test_answers_do_not_depend_on_the_order_of_members),
        cmocka_unit_test(test_equal_hashes_are_told_apart),
        cmocka_unit_test(test_placement_never_changes),
        cmocka_unit_test(test_nobody_owns_anything_in_an_empty_cluster),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
