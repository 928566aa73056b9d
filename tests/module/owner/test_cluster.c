/*
 * Ownership among whole members: who counts, what moves keys and what does not, and above all that engines with equal
 * view checksums give equal answers, whatever way each came to its view.
 */
#include "codec/serf.h"
#include "engine/engine.h"
#include "module/owner/map.h"
#include "support/peer.h"
#include "support/planted.h"

#include <bruit/owner.h>
#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define KEYS 200

static const struct bruit_module *const modules[] = {&bruit_owner_module, &bruit_status_module};

/* Metadata with the tags `zone` and `weight`; NULL: without that one. */
static struct bruit_bytes meta_of(const char *zone, const char *weight)
{
    static uint8_t bytes[BRUIT_META_MAX];
    struct br_serf_tag tags[2];
    struct br_writer w;
    size_t count = 0;
    if (weight != NULL)
        tags[count++] = (struct br_serf_tag){br_bytes_text("weight"), br_bytes_string(weight)};
    if (zone != NULL)
        tags[count++] = (struct br_serf_tag){br_bytes_text("zone"), br_bytes_string(zone)};
    br_writer_init(&w, bytes, sizeof bytes);
    assert_int_equal(br_serf_tags_encode(&w, tags, count), 0);
    return br_writer_bytes(&w);
}

static struct world *owner_world(uint64_t seed)
{
    struct world *w = world_new(seed);
    w->config.modules = modules;
    w->config.module_count = 1;
    return w;
}

static void start(struct world *w, uint32_t node)
{
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(bruit_owner_configure(w->nodes[node].engine, bruit_owner_site_of_tags, NULL), 0);
}

/* `count` members that know each other. */
static struct world *owner_cluster(uint64_t seed, uint32_t count)
{
    struct world *w = owner_world(seed);
    for (uint32_t i = 0; i < count; i++) {
        start(w, world_add(w));
        if (i > 0)
            assert_int_equal(world_join(w, i, 0), 0);
        world_run(w, S);
    }
    assert_true(world_wait_all_alive(w, 10 * S));
    return w;
}

static struct bruit_bytes key_of(uint32_t key)
{
    static char text[16];
    int size = snprintf(text, sizeof text, "key-%u", key);
    return br_bytes(text, (size_t)size);
}

static int find(const struct world *w, uint32_t node, uint32_t key, bruit_node *owners, size_t count)
{
    return bruit_owner_find(w->nodes[node].engine, key_of(key), owners, count);
}

/* The name of the first owner as `node` sees it. */
static struct bruit_bytes first_owner(const struct world *w, uint32_t node, uint32_t key)
{
    bruit_node owner = 0;
    return find(w, node, key, &owner, 1) == 1 ? bruit_member_name(w->nodes[node].engine, owner)
                                              : br_bytes(NULL, 0);
}

static void set_meta(struct world *w, uint32_t node, struct bruit_bytes meta)
{
    assert_int_equal(bruit_set_meta(w->nodes[node].engine, meta, w->now), 0);
    world_settle(w, node);
}

static void test_the_zone_of_a_member_follows_its_tag(void **state)
{
    (void)state;
    struct world *w = owner_cluster(1, 2);
    const struct bruit_engine *engine = w->nodes[0].engine;
    bruit_node other = bruit_member_find(engine, world_bytes(w->nodes[1].name));
    assert_int_equal(bruit_member_zone(engine, other).size, 0);
    set_meta(w, 1, meta_of("eu", "2"));
    world_run(w, S);
    assert_true(br_bytes_equal(bruit_member_zone(engine, other), br_bytes_text("eu")));
    assert_int_equal(bruit_member_zone(engine, 1000).size, 0);
    world_free(w);
}

/* The first owners of all keys as `node` sees them, as numbers of the world's nodes. */
static void snapshot(const struct world *w, uint32_t node, uint32_t owners[KEYS])
{
    for (uint32_t key = 0; key < KEYS; key++) {
        struct bruit_bytes name = first_owner(w, node, key);
        owners[key] = WORLD_OUTSIDE;
        for (uint32_t i = 0; i < w->count; i++)
            if (br_bytes_equal(name, world_bytes(w->nodes[i].name)))
                owners[key] = i;
    }
}

static uint32_t keys_of(const uint32_t owners[KEYS], uint32_t node)
{
    uint32_t count = 0;
    for (uint32_t key = 0; key < KEYS; key++)
        count += owners[key] == node;
    return count;
}

/* ------------------------------------------------------------------ the same everywhere */

/* Whether the two agree, owner by owner. */
static bool agree(const struct world *w, uint32_t a, uint32_t b, size_t count)
{
    bruit_node one[BRUIT_OWNERS_MAX], other[BRUIT_OWNERS_MAX];
    for (uint32_t key = 0; key < KEYS; key++) {
        int found = find(w, a, key, one, count);
        if (found != find(w, b, key, other, count))
            return false;
        for (int i = 0; i < found; i++)
            if (!br_bytes_equal(bruit_member_name(w->nodes[a].engine, one[i]),
                                bruit_member_name(w->nodes[b].engine, other[i])))
                return false;
    }
    return true;
}

/* Whether the two number somebody differently. */
static bool is_numbered_differently(const struct world *w, uint32_t a, uint32_t b)
{
    for (uint32_t i = 0; i < w->count; i++) {
        struct bruit_bytes name = world_bytes(w->nodes[i].name);
        if (bruit_member_find(w->nodes[a].engine, name) != bruit_member_find(w->nodes[b].engine, name))
            return true;
    }
    return false;
}

/* Something happens to somebody: he goes and comes back, leaves, or changes his tags. */
static void disturb(struct world *w, struct br_rng *rng)
{
    static const char *const zones[] = {NULL, "a", "b", "c"}, *const weights[] = {NULL, "0", "1", "5", "x"};
    uint32_t node = br_rng_below(rng, w->count), act = br_rng_below(rng, 4);
    if (w->nodes[node].engine == NULL) {
        start(w, node);
        for (uint32_t other = 0; other < w->count; other++)
            if (other != node && w->nodes[other].engine != NULL)
                assert_int_equal(world_join(w, node, other), 0);
    } else if (act == 0) {
        world_kill(w, node);
    } else {
        set_meta(w, node, meta_of(zones[br_rng_below(rng, 4)], weights[br_rng_below(rng, 5)]));
    }
}

/*
 * Eight members come, go and change, and learn of it in different orders: whenever two have equal checksums they give
 * the same three owners for all keys, though they number the members differently. And it says something: most of the
 * time somebody's checksum is equal, now and then one is not.
 */
static void test_equal_checksums_mean_equal_owners(void **state)
{
    uint32_t equal = 0, unequal = 0, renumbered = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct br_rng rng;
        br_rng_init(&rng, seed, "disturbances");
        struct world *w = owner_cluster(seed, 8);
        for (uint32_t step = 0; step < 60; step++) {
            disturb(w, &rng);
            world_run(w, (1 + br_rng_below(&rng, 12)) * S / 4);
            for (uint32_t a = 0; a < w->count; a++)
                for (uint32_t b = 0; b < a; b++) {
                    if (w->nodes[a].engine == NULL || w->nodes[b].engine == NULL)
                        continue;
                    if (bruit_view_checksum(w->nodes[a].engine) != bruit_view_checksum(w->nodes[b].engine)) {
                        unequal++;
                        continue;
                    }
                    equal++;
                    renumbered += is_numbered_differently(w, a, b);
                    if (!agree(w, a, b, 3))
                        fail_msg("seed %u, step %u: n%u and n%u disagree", (unsigned)seed, step, a, b);
                }
        }
        world_free(w);
    }
    assert_true(equal > 500 && unequal > 100 && renumbered > 100);
}

/* What the checksum does not cover decides nothing: two engines that heard the same at different times. */
static void test_time_decides_nothing(void **state)
{
    (void)state;
    struct world *w = owner_cluster(4, 4);
    uint32_t before[KEYS], after[KEYS];
    snapshot(w, 1, before);
    world_run(w, 600 * S);
    snapshot(w, 1, after);
    assert_memory_equal(before, after, sizeof before);
    world_free(w);
}

/* ------------------------------------------------------------------ what moves keys */

/* A member falls silent. While it is suspected nothing moves; when it is dead its keys do, and no others. */
static void test_suspicion_moves_nothing_and_death_the_dead_ones_keys(void **state)
{
    (void)state;
    struct world *w = owner_cluster(5, 5);
    uint32_t before[KEYS], now[KEYS];
    snapshot(w, 0, before);
    assert_true(keys_of(before, 3) > 0);
    world_kill(w, 3);
    assert_true(world_wait_state(w, 0, 3, BRUIT_SUSPECT, 60 * S));
    snapshot(w, 0, now);
    assert_memory_equal(now, before, sizeof now);
    assert_true(world_wait_state(w, 0, 3, BRUIT_DEAD, 60 * S));
    snapshot(w, 0, now);
    assert_int_equal(keys_of(now, 3), 0);
    for (uint32_t key = 0; key < KEYS; key++)
        assert_true(now[key] == before[key] || before[key] == 3);
    world_free(w);
}

static void test_who_leaves_owns_nothing_any_more(void **state)
{
    (void)state;
    struct world *w = owner_cluster(6, 4);
    uint32_t before[KEYS], now[KEYS];
    snapshot(w, 1, before);
    assert_true(keys_of(before, 2) > 0);
    world_leave(w, 2, S);
    assert_true(world_wait_state(w, 1, 2, BRUIT_LEFT, 10 * S));
    snapshot(w, 1, now);
    assert_int_equal(keys_of(now, 2), 0);
    for (uint32_t key = 0; key < KEYS; key++)
        assert_true(now[key] == before[key] || before[key] == 2);
    world_free(w);
}

/* Runs until n0 lists `node` as leaving, which is before it has left. */
static bruit_node begin_leave(struct world *w, uint32_t node)
{
    struct bruit_status_info info = {.status = BRUIT_STATUS_ALIVE};
    bruit_node listed = bruit_member_find(w->nodes[0].engine, world_bytes(w->nodes[node].name));
    world_leave(w, node, 5 * S);
    while (bruit_status_get(w->nodes[0].engine, listed, &info) == 0 && info.status == BRUIT_STATUS_ALIVE)
        world_run(w, BRUIT_MILLISECOND);
    assert_int_equal(info.status, BRUIT_STATUS_LEAVING);
    return listed;
}

static double share_of(const struct world *w, bruit_node node)
{
    struct bruit_owner_info info;
    assert_int_equal(bruit_owner_get(w->nodes[0].engine, node, &info), 0);
    return info.share;
}

static struct world *status_cluster(uint32_t count)
{
    struct world *w = owner_world(10);
    w->config.module_count = 2;
    for (uint32_t i = 0; i < count; i++) {
        start(w, world_add(w));
        assert_true(i == 0 || world_join(w, i, 0) == 0);
    }
    world_run(w, 30 * S);
    return w;
}

/* Its keys move as soon as it is listed as leaving, and to those who keep them after it has left. */
static void test_who_is_leaving_is_passed_over(void **state)
{
    (void)state;
    struct world *w = status_cluster(3);
    uint32_t before[KEYS], leaving[KEYS], after[KEYS];
    bruit_node owners[3];
    snapshot(w, 0, before);
    assert_true(keys_of(before, 2) > 0);
    bruit_node leaver = begin_leave(w, 2);
    snapshot(w, 0, leaving);
    assert_int_equal(keys_of(leaving, 2), 0);
    assert_true(agree(w, 0, 2, 3));
    assert_int_equal(find(w, 0, 1, owners, 3), 2);
    assert_true(share_of(w, leaver) == 0.0 && share_of(w, owners[0]) == 0.5);
    assert_true(world_wait_state(w, 0, 2, BRUIT_LEFT, 10 * S));
    snapshot(w, 0, after);
    assert_memory_equal(leaving, after, sizeof after);
    world_free(w);
}

/* The member that stays lacks the tag, and then has the weight 0. */
static void test_who_is_leaving_owns_what_nobody_else_can(void **state)
{
    (void)state;
    const struct bruit_owner_tag tag = {bruit_text("zone"), bruit_text("a")};
    struct world *w = status_cluster(2);
    bruit_node owner;
    set_meta(w, 1, meta_of("a", NULL));
    world_run(w, 5 * S);
    bruit_node leaver = begin_leave(w, 1);
    assert_int_equal(bruit_owner_find_among(w->nodes[0].engine, key_of(1), &tag, 1, &owner, 1), 1);
    assert_int_equal(owner, leaver);
    set_meta(w, 0, meta_of(NULL, "0"));
    assert_int_equal(find(w, 0, 1, &owner, 1), 1);
    assert_true(share_of(w, leaver) == 1.0);
    world_free(w);
}

/* Tags change: everybody follows as soon as they hear it, the member itself at once. */
static void test_tags_decide_weight_and_zone(void **state)
{
    (void)state;
    struct world *w = owner_cluster(7, 4);
    struct bruit_owner_info info;
    uint32_t now[KEYS];
    bruit_node owners[4];
    set_meta(w, 1, meta_of("left", "0"));
    assert_int_equal(bruit_owner_get(w->nodes[1].engine, bruit_member_self(w->nodes[1].engine), &info), 0);
    assert_int_equal(info.site.weight, 0);
    assert_true(info.share == 0.0);
    set_meta(w, 2, meta_of("right", "3"));
    world_run(w, 3 * S);
    snapshot(w, 0, now);
    assert_int_equal(keys_of(now, 1), 0);
    assert_true(keys_of(now, 2) > KEYS / 2 - 30); /* 3 of 5 */
    for (uint32_t key = 0; key < KEYS; key++) {
        assert_int_equal(find(w, 0, key, owners, 4), 3);
        /* Two zones: right, and none. n2 alone is in one of them. */
        bruit_node n2 = bruit_member_find(w->nodes[0].engine, world_bytes("n2"));
        assert_true(owners[0] == n2 || owners[1] == n2);
    }
    bruit_node n2 = bruit_member_find(w->nodes[0].engine, world_bytes("n2"));
    assert_int_equal(bruit_owner_get(w->nodes[0].engine, n2, &info), 0);
    assert_int_equal(info.site.weight, 3);
    assert_true(br_bytes_equal(info.site.zone, br_bytes_text("right")));
    assert_true(info.share > 0.599 && info.share < 0.601);
    world_free(w);
}

/* ------------------------------------------------------------------ what a tag may hold */

static struct bruit_owner_site site_of(struct bruit_bytes meta)
{
    struct bruit_member member = {.meta = meta};
    struct bruit_owner_site site = {.weight = 1};
    bruit_owner_site_of_tags(NULL, &member, &site);
    return site;
}

static void test_weights_that_are_none_count_as_one(void **state)
{
    static const struct {
        const char *text;
        uint32_t weight;
    } rows[] = {{"0", 0},   {"1", 1},  {"007", 7}, {"65535", 65535}, {"65536", 65536}, {"-1", 1},  {"", 1},
                {"1.5", 1}, {"+2", 1}, {" 3", 1},  {"3 ", 1},        {"ten", 1},       {"0x10", 1}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_int_equal(site_of(meta_of("z", rows[i].text)).weight, rows[i].weight);
    /* However long: it counts as the greatest, which the module makes of all that is above. */
    assert_true(site_of(meta_of(NULL, "99999999999999999999999")).weight >= BRUIT_OWNER_WEIGHT_MAX);
    assert_int_equal(site_of(meta_of(NULL, NULL)).weight, 1);
    assert_int_equal(site_of(meta_of(NULL, NULL)).zone.size, 0);
    /* No map of tags, and half a map. */
    assert_int_equal(site_of(br_bytes_text("weight=3")).weight, 1);
    assert_int_equal(site_of(br_bytes_text("\xff\x82\xa6weight")).weight, 1);
    assert_int_equal(site_of(br_bytes(NULL, 0)).weight, 1);
}

/* ------------------------------------------------------------------ being asked wrongly */

static void test_errors_say_what_is_missing(void **state)
{
    (void)state;
    struct world *w = owner_world(8);
    struct bruit_owner_info info;
    bruit_node owners[BRUIT_OWNERS_MAX];
    start(w, world_add(w));
    struct bruit_engine *engine = w->nodes[0].engine;
    assert_int_equal(bruit_owner_find(engine, key_of(1), owners, 0), BRUIT_EINVAL);
    assert_int_equal(bruit_owner_find(engine, key_of(1), owners, BRUIT_OWNERS_MAX + 1), BRUIT_EINVAL);
    assert_int_equal(bruit_owner_find(engine, key_of(1), owners, BRUIT_OWNERS_MAX), 1);
    assert_int_equal(owners[0], bruit_member_self(engine));
    assert_int_equal(bruit_owner_get(engine, 77, &info), BRUIT_ENOENT);
    /* All weights are 0: nobody. */
    set_meta(w, 0, meta_of(NULL, "0"));
    assert_int_equal(bruit_owner_find(engine, key_of(1), owners, 1), 0);
    w->config.module_count = 0;
    uint32_t plain = world_add(w);
    assert_int_equal(world_start(w, plain), 0);
    engine = w->nodes[plain].engine;
    assert_int_equal(bruit_owner_configure(engine, NULL, NULL), BRUIT_ENOENT);
    assert_int_equal(bruit_owner_find(engine, key_of(1), owners, 1), BRUIT_ENOENT);
    assert_int_equal(bruit_owner_get(engine, bruit_member_self(engine), &info), BRUIT_ENOENT);
    world_free(w);
}

/* No memory for the table: the answer is an error, not a wrong owner, and right once there is memory again. */
static void test_without_memory_nobody_is_named(void **state)
{
    (void)state;
    struct world *w = owner_cluster(9, 3);
    bruit_node owners[3];
    w->nodes[0].memory.fail_at = w->nodes[0].memory.count + 1;
    assert_int_equal(find(w, 0, 1, owners, 3), BRUIT_ENOMEM);
    assert_int_equal(find(w, 0, 1, owners, 3), 3);
    world_free(w);
}

/* ---- these tests can fail: docs/spec/promises.md ---- */

enum bug {
    NO_BUG,
    HASHES_THE_NUMBER, /* a member's own numbering of the others enters the hash */
    KEEPS_THE_DEAD,    /* modules are not told of a failure */
    DROPS_SUSPECTS,    /* a suspect owns nothing */
    IGNORES_WEIGHTS,   /* each member weighs 1 */
    IGNORES_ZONES,     /* all members are in one zone */
};

PLANT(struct br_owner_entry, br_owner_entry, struct bruit_bytes name, bruit_node node, uint32_t weight,
      struct bruit_bytes zone)
{
    struct br_owner_entry entry = __real_br_owner_entry(name, node, planted_bug == IGNORES_WEIGHTS ? 1 : weight,
                                                        planted_bug == IGNORES_ZONES ? br_bytes(NULL, 0) : zone);
    entry.id += planted_bug == HASHES_THE_NUMBER ? node : 0;
    return entry;
}

PLANT(void, br_hosts_changed, struct bruit_engine *engine, uint32_t slot, uint32_t changes)
{
    if (planted_bug == KEEPS_THE_DEAD && changes == BRUIT_CHANGE_FAILED) { /* the mirror must not find it first */
        const struct bruit_host *mirror = &engine->hosts[engine->host_count - 1];
        mirror->module->on_member(mirror->state, slot, changes);
        return;
    }
    __real_br_hosts_changed(engine, slot, changes | (planted_bug == DROPS_SUSPECTS ? BRUIT_CHANGE_UPDATED : 0));
}

PLANT(bruit_node, bruit_member_next, const struct bruit_engine *engine, bruit_node node)
{
    do
        node = __real_bruit_member_next(engine, node);
    while (planted_bug == DROPS_SUSPECTS && node != 0 && engine->core.view.state[node] == BRUIT_SUSPECT);
    return node;
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    expect_test_finds(HASHES_THE_NUMBER, test_equal_checksums_mean_equal_owners, "disagree");
    expect_test_finds(KEEPS_THE_DEAD, test_suspicion_moves_nothing_and_death_the_dead_ones_keys, " != 0");
    expect_test_finds(DROPS_SUSPECTS, test_suspicion_moves_nothing_and_death_the_dead_ones_keys,
                      "difference at offset");
    expect_test_finds(IGNORES_WEIGHTS, test_tags_decide_weight_and_zone, "info.share");
    expect_test_finds(IGNORES_ZONES, test_tags_decide_weight_and_zone, "owners[0] == n2");
}

/* There are more sets of tags than the module keeps tables for, and each member then takes the next one's tag. */
static void test_owners_among_some_follow_the_tags(void **state)
{
    (void)state;
    struct world *w = owner_cluster(1, 4);
    struct bruit_engine *engine = w->nodes[0].engine;
    for (uint32_t shift = 0; shift < 3; shift++) {
        for (uint32_t node = 0; node < w->count; node++)
            set_meta(w, node, meta_of((char[]){(char)('a' + node + shift), 0}, NULL));
        world_run(w, 10 * S);
        for (uint32_t round = 0; round < 60; round++) {
            uint32_t letter = round < 40 ? round % 20 : round % 6;
            const struct bruit_owner_tag tag = {bruit_text("zone"), br_bytes(&(char){(char)('a' + letter)}, 1)};
            bruit_node owners[2];
            bool has_owner = letter - shift < w->count;
            assert_int_equal(bruit_owner_find_among(engine, key_of(round), &tag, 1, owners, 2), has_owner);
            if (has_owner)
                assert_int_equal(owners[0], bruit_member_find(engine, bruit_text(w->nodes[letter - shift].name)));
        }
    }
    world_free(w);
}

static void test_owners_among_some_are_those_of_a_cluster_without_the_others(void **state)
{
    (void)state;
    static const char *const zones[] = {"a", "b", "c", "a", "a"};
    const struct bruit_owner_tag tags[] = {{bruit_text("weight"), bruit_text("2")}, {bruit_text("x"), bruit_text("")}};
    bruit_node among[KEYS][5] = {{0}}, alone[KEYS][5] = {{0}};
    struct world *w = owner_cluster(1, 14);
    struct bruit_engine *engine = w->nodes[0].engine;
    for (uint32_t node = 0; node < w->count; node++)
        set_meta(w, node, meta_of(zones[node % 5], node % 2 == 0 ? "2" : "20"));
    world_run(w, 60 * S);
    assert_int_equal(bruit_owner_find_among(engine, key_of(0), tags, 2, among[0], 1), 0);
    for (uint32_t key = 0; key < KEYS; key++)
        assert_int_equal(bruit_owner_find_among(engine, key_of(key), tags, 1, among[key], 1 + key % 5), 1 + key % 5);
    for (uint32_t node = 1; node < w->count; node += 2)
        set_meta(w, node, meta_of(NULL, "0"));
    world_run(w, 60 * S);
    for (uint32_t key = 0; key < KEYS; key++)
        assert_int_equal(find(w, 0, key, alone[key], 1 + key % 5), 1 + key % 5);
    assert_memory_equal(among, alone, sizeof alone);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_owners_among_some_follow_the_tags),
        cmocka_unit_test(test_owners_among_some_are_those_of_a_cluster_without_the_others),
        cmocka_unit_test(test_equal_checksums_mean_equal_owners),
        cmocka_unit_test(test_the_zone_of_a_member_follows_its_tag),
        cmocka_unit_test(test_time_decides_nothing),
        cmocka_unit_test(test_suspicion_moves_nothing_and_death_the_dead_ones_keys),
        cmocka_unit_test(test_who_leaves_owns_nothing_any_more),
        cmocka_unit_test(test_who_is_leaving_is_passed_over),
        cmocka_unit_test(test_who_is_leaving_owns_what_nobody_else_can),
        cmocka_unit_test(test_tags_decide_weight_and_zone),
        cmocka_unit_test(test_weights_that_are_none_count_as_one),
        cmocka_unit_test(test_errors_say_what_is_missing),
        cmocka_unit_test(test_without_memory_nobody_is_named),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
