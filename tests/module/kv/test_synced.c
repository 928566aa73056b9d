/* A member that has just started must not take its empty store for the state of the cluster. */
#include "module/partition/remembered.h"
#include "support/kv.h"

#include <bruit/gate.h>
#include <bruit/owner.h>
#include <bruit/seeds.h>
#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static bool is_synced(const struct world *w, uint32_t node)
{
    return bruit_kv_is_synced(w->nodes[node].engine);
}

static size_t synced_events(const struct world *w, uint32_t node)
{
    return world_events(w, node, BRUIT_EVENT_KV_SYNCED, NULL, 0);
}

static uint32_t start_expecting(struct world *w)
{
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node), 0);
    assert_true(is_synced(w, node));
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
    assert_false(is_synced(w, node));
    world_settle(w, node);
    return node;
}

/* Runs for `duration`. None of the members from `first` on may be synced without the key. */
static void run_without_empty_answer(struct world *w, uint32_t first, bruit_time duration)
{
    for (bruit_time end = w->now + duration; w->now < end;) {
        world_run(w, 5 * MS);
        for (uint32_t i = first; i < w->count; i++)
            assert_true(!is_synced(w, i) || kv_has(w, i, "db", "up"));
    }
}

/* 27 of 30 members have died and still count as alive. Six replacements join through a survivor. */
static void test_newcomers_sync_among_dead_members(void **state)
{
    (void)state;
    struct world *w = kv_cluster(1, 30);
    kv_put(w, 0, "db", "up");
    world_run(w, S);
    for (uint32_t i = 3; i < 30; i++)
        world_kill(w, i);
    for (uint32_t i = 0; i < 6; i++)
        assert_int_equal(world_join(w, start_expecting(w), 0), 0);
    run_without_empty_answer(w, 30, 500 * MS);
    for (uint32_t i = 30; i < 36; i++) {
        assert_true(is_synced(w, i));
        assert_int_equal(synced_events(w, i), 1);
    }
    world_free(w);
}

static void test_store_says_that_it_gave_up_until_a_member_syncs_it(void **state)
{
    (void)state;
    struct world *w = kv_cluster(1, 2);
    uint32_t node = start_expecting(w);
    world_run(w, 29 * S);
    assert_false(kv_stat(w, node).has_given_up);
    world_run(w, 2 * S);
    assert_true(is_synced(w, node));
    assert_true(kv_stat(w, node).has_given_up);
    assert_int_equal(world_join(w, 0, node), 0);
    world_run(w, 5 * S);
    assert_false(kv_stat(w, node).has_given_up);
    world_free(w);
}

static void keep_seed_n0_and(struct world *w, uint32_t node, uint32_t other)
{
    struct bruit_seed seeds[] = {{w->nodes[0].addr, true}, {w->nodes[other].addr, true}};
    assert_int_equal(bruit_seeds_set(w->nodes[node].engine, seeds, 2, 0, w->now), 0);
    world_settle(w, node);
}

static void assert_all_wait_and_give_up(struct world *w, uint32_t first, bruit_time wait, bruit_time rest)
{
    world_run(w, wait);
    for (uint32_t i = first; i < w->count; i++)
        assert_false(is_synced(w, i));
    world_run(w, rest);
    for (uint32_t i = first; i < w->count; i++)
        assert_true(is_synced(w, i) && kv_stat(w, i).has_given_up);
}

/* Two newcomers meet while the seed with the keys is silent. A third knows only them. */
static void test_newcomers_stay_incomplete_while_a_seed_is_silent(void **state)
{
    (void)state;
    struct world *w = kv_cluster(1, 1);
    kv_put(w, 0, "db", "up");
    world_pause(w, 0);
    uint32_t a = start_expecting(w), b = start_expecting(w);
    keep_seed_n0_and(w, a, b);
    keep_seed_n0_and(w, b, a);
    assert_all_wait_and_give_up(w, a, 29 * S, 200 * S); /* one of two seeds is not most of them */
    kv_put(w, a, "cart", "full");
    uint32_t third = start_expecting(w);
    assert_int_equal(world_join(w, third, a), 0);
    assert_all_wait_and_give_up(w, third, 0, S); /* it has copied the store of a member that serves */
    assert_true(kv_has(w, third, "cart", "full"));
    world_resume(w, 0);
    world_run(w, 60 * S);
    for (uint32_t i = a; i < w->count; i++)
        assert_true(kv_has(w, i, "db", "up") && !kv_stat(w, i).has_given_up);
    world_free(w);
}

/* Without kept seeds nobody asks the silent one again, which proves nothing about it. */
static void test_a_silent_seed_counts_also_if_it_is_asked_only_once(void **state)
{
    (void)state;
    struct world *w = kv_cluster(1, 1);
    world_pause(w, 0);
    uint32_t a = start_expecting(w), b = start_expecting(w);
    assert_int_equal(world_join(w, a, 0), 0);
    assert_int_equal(world_join(w, b, a), 0);
    assert_all_wait_and_give_up(w, a, 29 * S, 400 * S);
    world_free(w);
}

static bool is_complete(const struct world *w, uint32_t node)
{
    return is_synced(w, node) && !kv_stat(w, node).has_given_up && !kv_stat(w, node).is_incomplete;
}

/* A seed with only this module has tried the other seed once, and goes on alone. */
static void test_a_first_member_starts_without_the_status_module(void **state)
{
    (void)state;
    static const struct bruit_module *const only_kv[] = {&bruit_kv_module};
    struct world *w = kv_cluster(1, 2);
    world_kill(w, 0);
    world_pause(w, 1);
    w->config.modules = only_kv;
    w->config.module_count = 1;
    uint32_t refused = start_expecting(w), unanswered = start_expecting(w);
    assert_int_equal(world_join(w, refused, 0), 0);
    assert_int_equal(world_join(w, unanswered, 1), 0);
    assert_int_equal(world_join(w, refused, refused), 0);
    assert_int_equal(world_join(w, unanswered, unanswered), 0);
    world_run(w, 15 * S);
    for (uint32_t i = refused; i <= unanswered; i++) {
        assert_int_equal(bruit_kv_expect_join(w->nodes[i].engine, false, w->now), 0);
        world_settle(w, i);
    }
    assert_true(is_complete(w, refused));
    assert_all_wait_and_give_up(w, unanswered, 14 * S, 2 * S);
    world_free(w);
}

static void force_leave(struct world *w, uint32_t node, const char *name)
{
    uint32_t request;
    assert_int_equal(bruit_force_leave(w->nodes[node].engine, world_bytes(name), false, &request, w->now), 0);
    world_settle(w, node);
}

/* n1 and n2 are empty, and have each other and n0 as seeds. n0 is down. */
static struct world *start_without_n0(bool start_empty)
{
    struct world *w = kv_cluster(1, 1);
    world_kill(w, 0);
    w->config.start_empty = start_empty;
    uint32_t a = start_expecting(w), b = start_expecting(w);
    keep_seed_n0_and(w, a, b);
    keep_seed_n0_and(w, b, a);
    return w;
}

/* They cannot tell a first start from a cluster that is down, until the last seed is there and is empty too. */
static void test_newcomers_found_a_cluster_when_the_last_seed_is_up(void **state)
{
    (void)state;
    struct world *w = start_without_n0(false);
    world_run(w, 20 * S);
    assert_false(is_synced(w, 1) || is_synced(w, 2));
    assert_int_equal(world_start(w, 0), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[0].engine, true, w->now), 0);
    assert_int_equal(world_join(w, 0, 1), 0);
    world_run(w, 2 * S);
    assert_true(is_complete(w, 0) && is_complete(w, 1) && is_complete(w, 2));
    world_free(w);
}

static void test_start_empty_founds_a_cluster_while_a_seed_is_down(void **state)
{
    (void)state;
    struct world *w = start_without_n0(true);
    world_run(w, 2 * S);
    assert_true(is_complete(w, 1) && is_complete(w, 2));
    world_free(w);
}

static void test_the_loopback_address_of_a_seed_makes_nobody_wait(void **state)
{
    (void)state;
    struct world *w = kv_world(1);
    uint32_t a = start_expecting(w), b = start_expecting(w), nobody = world_add(w);
    w->nodes[nobody].addr = (struct bruit_addr){.ip = {127, 0, 1, 1}, .size = 4, .port = 7946};
    struct bruit_seed seeds[] = {{w->nodes[a].addr, true}, {w->nodes[nobody].addr, true}};
    assert_int_equal(bruit_seeds_set(w->nodes[b].engine, seeds, 2, 0, w->now), 0);
    world_settle(w, b);
    world_run(w, 2 * S);
    assert_true(is_complete(w, a) && is_complete(w, b));
    world_free(w);
}

/* ---- most of the seeds ---- */

/* Joins n0 up to the node before `count`, and keeps them as seeds unless `is_once`. */
static void ask_seeds(struct world *w, uint32_t node, uint32_t count, bool is_once)
{
    struct bruit_join_target targets[5];
    struct bruit_seed seeds[5];
    for (uint32_t i = 0; i < count; i++) {
        targets[i] = (struct bruit_join_target){.addr = w->nodes[i].addr};
        seeds[i] = (struct bruit_seed){w->nodes[i].addr, true};
    }
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
    assert_int_equal(bruit_join(w->nodes[node].engine, targets, count, 0, &(uint32_t){0}, w->now), 0);
    if (!is_once)
        assert_int_equal(bruit_seeds_set(w->nodes[node].engine, seeds, count, 0, w->now), 0);
    world_settle(w, node);
}

/* Of `count` seeds, the first `absent` have a closed port or a dead host. The others start one after the other. */
static struct world *start_some_seeds(uint32_t count, uint32_t absent, int dial_error, bool is_once)
{
    struct world *w = kv_world(1);
    for (uint32_t i = 0; i < count; i++)
        w->nodes[world_add(w)].dial_error = i < absent ? dial_error : 0;
    for (uint32_t i = absent; i < count; i++) {
        assert_int_equal(world_start(w, i), 0);
        ask_seeds(w, i, count, is_once);
        world_run(w, 20 * MS);
    }
    return w;
}

static void test_most_of_the_seeds_serve_once_the_others_are_closed_or_silent_for_two_seconds(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < 8; variant++) {
        uint32_t absent = variant & 1 ? 1 : 2;
        bool is_silent = variant & 2;
        struct world *w =
            start_some_seeds(2 * absent + 1, absent, is_silent ? BRUIT_ETIMEOUT : BRUIT_EREFUSED, variant & 4);
        if (is_silent)
            assert_all_wait_and_give_up(w, absent, 1900 * MS, 600 * MS);
        world_run(w, 500 * MS);
        for (uint32_t i = absent; i < w->count; i++)
            assert_true(is_synced(w, i));
        world_run(w, 300 * S);
        assert_true(kv_stat(w, absent).has_given_up);
        world_free(w);
    }
}

static void test_half_of_the_seeds_or_fewer_wait_as_a_lone_member_does(void **state)
{
    (void)state;
    for (uint32_t absent = 2; absent <= 3; absent++) {
        struct world *w = start_some_seeds(absent + 2, absent, BRUIT_EREFUSED, false);
        assert_all_wait_and_give_up(w, absent, 29 * S, 2 * S);
        world_free(w);
    }
}

/* Hosts never start at the same moment, and a script may take a backup as soon as all are there. */
static void test_all_are_complete_a_moment_after_the_last_seed_has_come(void **state)
{
    (void)state;
    for (bruit_time delay = 500 * MS; delay < 60 * S; delay *= 3) {
        struct world *w = start_some_seeds(3, 1, BRUIT_EREFUSED, false);
        world_run(w, delay);
        w->nodes[0].dial_error = 0;
        assert_int_equal(world_start(w, 0), 0);
        ask_seeds(w, 0, 3, false);
        world_run(w, 800 * MS);
        assert_true(is_complete(w, 0) && is_complete(w, 1) && is_complete(w, 2));
        world_free(w);
    }
}

static void test_a_deploy_without_one_seed_waits_for_nobody_and_keeps_the_keys(void **state)
{
    (void)state;
    struct world *w = start_some_seeds(3, 1, BRUIT_EREFUSED, false);
    world_run(w, S);
    kv_put(w, 1, "db", "up");
    for (uint32_t i = 1; i <= 2; i++) {
        world_leave(w, i, 5 * S);
        world_run(w, 5 * S);
        world_kill(w, i);
        assert_int_equal(world_start(w, i), 0);
        ask_seeds(w, i, 3, false);
        run_without_empty_answer(w, 1, S);
        assert_true(is_synced(w, i) && kv_stat(w, i).has_given_up);
    }
    world_free(w);
}

static void test_a_join_waits_two_seconds_for_a_dead_host_once_another_seed_has_answered(void **state)
{
    (void)state;
    struct world *w = start_some_seeds(3, 1, BRUIT_ETIMEOUT, true);
    world_run(w, 1900 * MS);
    assert_null(world_last_event(w, 2, BRUIT_EVENT_JOIN_DONE));
    world_run(w, 200 * MS);
    assert_int_equal(world_last_event(w, 2, BRUIT_EVENT_JOIN_DONE)->contacted, 2);
    world_free(w);
}

/* A join in the background ends only after 10 s if one of its seeds hangs. */
static void test_the_late_end_of_its_join_does_not_interrupt_a_member_that_serves(void **state)
{
    (void)state;
    struct world *w = start_some_seeds(3, 1, BRUIT_ETIMEOUT, true);
    world_run(w, 10 * S);
    bruit_kv_join_ended(w->nodes[1].engine, w->now);
    assert_true(is_synced(w, 1));
    world_free(w);
}

/* A rollout with a wrong label has replaced two of three seeds, or their resolver is down. */
static void test_most_of_the_seeds_stay_unsynced_while_they_cannot_ask_another(void **state)
{
    (void)state;
    for (int is_refused = 0; is_refused < 2; is_refused++) {
        struct world *w = kv_cluster(1, 1);
        if (!is_refused)
            world_kill(w, 0);
        w->config.label = world_bytes("other");
        uint32_t a = start_expecting(w), b = start_expecting(w);
        if (!is_refused)
            bruit_seeds_note_lookup(w->nodes[a].engine, world_bytes("seeds"), BRUIT_LOOKUP_UNANSWERED, w->now);
        ask_seeds(w, a, 3, false);
        ask_seeds(w, b, 3, false);
        world_run(w, 100 * S);
        assert_false(is_synced(w, a) || is_synced(w, b));
        world_free(w);
    }
}

/* ---- the last member ---- */

enum departure { LEAVES, IS_FORCED_OUT, STAYS };

/* n2 has a disk, and its seeds are n0, n1 and itself. It restarts after all others have ended. */
static struct world *restart_as_last(enum departure departure, bool has_key, int dial_error)
{
    struct world *w = kv_cluster_with(1, 3, NULL, true);
    if (has_key)
        kv_put(w, 0, "db", "up");
    world_run(w, S);
    for (uint32_t i = 0; i < 2; i++) {
        if (i == 0 || departure == LEAVES)
            world_leave(w, i, 5 * S);
        world_run(w, 5 * S);
        if (i == 0 || departure != STAYS)
            world_kill(w, i);
    }
    world_run(w, 100 * S);
    if (departure == IS_FORCED_OUT)
        force_leave(w, 2, "n1");
    world_run(w, S);
    world_kill(w, 2);
    if (departure == STAYS)
        world_kill(w, 1);
    w->nodes[0].dial_error = w->nodes[1].dial_error = dial_error;
    kv_restart(w, 2, 2);
    ask_seeds(w, 2, 3, false);
    return w;
}

static void test_the_last_member_is_complete_after_a_restart(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < 8; variant++) {
        bool is_silent = variant & 4;
        struct world *w = restart_as_last(variant & 1 ? IS_FORCED_OUT : LEAVES, variant & 2,
                                          is_silent ? BRUIT_ETIMEOUT : BRUIT_EREFUSED);
        for (int start = 0; start < 2; start++) {
            world_run(w, is_silent ? 1900 * MS : 0);
            assert_false(is_synced(w, 2));
            world_run(w, 500 * MS);
            assert_true(is_complete(w, 2));
            world_kill(w, 2);
            kv_restart(w, 2, 2);
            ask_seeds(w, 2, 3, false);
        }
        world_free(w);
    }
}

/* Its disk names no members, as after a leave. n1 may have newer keys. */
static void test_a_member_that_was_not_the_last_stays_incomplete(void **state)
{
    (void)state;
    struct world *w = restart_as_last(STAYS, true, BRUIT_EREFUSED);
    assert_all_wait_and_give_up(w, 2, 29 * S, 2 * S);
    world_free(w);
}

static void test_a_member_is_no_longer_the_last_once_another_has_joined(void **state)
{
    (void)state;
    struct world *w = restart_as_last(LEAVES, true, BRUIT_EREFUSED);
    world_run(w, S);
    kv_restart(w, 1, 2);
    world_run(w, 5 * S);
    world_kill(w, 2);
    world_kill(w, 1);
    kv_restart(w, 2, 2);
    ask_seeds(w, 2, 3, false);
    assert_all_wait_and_give_up(w, 2, 29 * S, 2 * S);
    world_free(w);
}

/* A program may load records and store none. Its member has no disk from which to remove the mark. */
static void test_the_records_of_the_last_member_load_without_a_disk(void **state)
{
    (void)state;
    struct world *w = restart_as_last(LEAVES, true, BRUIT_EREFUSED);
    world_kill(w, 2);
    w->has_disks = w->nodes[2].config.has_store = false;
    kv_restart(w, 2, 2);
    world_run(w, S);
    assert_true(kv_has(w, 2, "db", "up"));
    world_free(w);
}

/* ---- a seed that comes back ---- */

/* n0 is the only seed of all, and has no disk. */
static struct world *start_with_one_seed(uint64_t seed, uint32_t count)
{
    struct world *w = kv_cluster(seed, count);
    for (uint32_t i = 0; i < count; i++) {
        struct bruit_seed first = {w->nodes[0].addr, true};
        assert_int_equal(bruit_seeds_set(w->nodes[i].engine, &first, 1, 0, w->now), 0);
        world_settle(w, i);
    }
    kv_put(w, 1, "db", "up");
    world_run(w, 5 * S);
    return w;
}

static size_t count_seed_rounds(struct world *w, bruit_time duration)
{
    size_t count = 0;
    for (uint32_t i = 1; i < w->count; i++)
        count -= world_events(w, i, BRUIT_EVENT_SEEDS_DUE, NULL, 0);
    world_run(w, duration);
    for (uint32_t i = 1; i < w->count; i++)
        count += world_events(w, i, BRUIT_EVENT_SEEDS_DUE, NULL, 0);
    return count;
}

static void test_the_cluster_calls_a_seed_that_is_gone_once_a_second(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < 9; variant++) {
        uint32_t others = (uint32_t[]){1, 2, 9}[variant % 3];
        struct world *w = start_with_one_seed(1 + variant, 1 + others);
        assert_in_range(count_seed_rounds(w, 90 * S), 3 * others, 6 * others); /* one in 15 to 30 s for each */
        if (variant / 3 == 0)
            world_leave(w, 0, 5 * S);
        world_run(w, 5 * S);
        world_kill(w, 0);
        w->nodes[0].dial_error = variant / 3 == 1 ? BRUIT_ETIMEOUT : BRUIT_EREFUSED;
        world_run(w, 60 * S);
        assert_in_range(count_seed_rounds(w, 100 * S), 85, 115);
        w->nodes[0].dial_error = 0;
        assert_int_equal(world_start(w, 0), 0);
        world_run(w, 5 * S);
        assert_true(kv_has(w, 0, "db", "up"));
        world_run(w, 20 * S);
        assert_in_range(count_seed_rounds(w, 90 * S), 3 * others, 6 * others);
        world_free(w);
    }
}

/* Its process still answers for a moment, with a list that lacks itself. */
static void test_a_seed_that_leaves_is_not_taken_for_another_member(void **state)
{
    (void)state;
    struct world *w = start_with_one_seed(1, 2);
    world_leave(w, 0, 5 * S);
    world_run(w, 10 * S);
    assert_int_equal(world_traced(w, 1, "is not joined"), 0);
    world_free(w);
}

/* As in Kubernetes: the name of the seed has no address while its pod is replaced. */
static void test_the_cluster_looks_up_a_name_that_has_lost_its_address_once_a_second(void **state)
{
    (void)state;
    struct world *w = start_with_one_seed(1, 2);
    world_leave(w, 0, 5 * S);
    world_run(w, 5 * S);
    world_kill(w, 0);
    assert_int_equal(bruit_seeds_set(w->nodes[1].engine, NULL, 0, 0, w->now), 0);
    assert_in_range(count_seed_rounds(w, 100 * S), 85, 115);
    world_free(w);
}

/* ---- owners ---- */

static int find_owner(struct world *w, uint32_t node)
{
    return bruit_owner_find(w->nodes[node].engine, world_bytes("job"), &(bruit_node){0}, 1);
}

static void test_owners_are_unknown_until_the_expected_join_has_succeeded(void **state)
{
    (void)state;
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_owner_module};
    struct world *w = kv_world(1);
    w->config.modules = modules;
    w->config.module_count = 3;
    uint32_t seed = world_add(w), node = start_expecting(w), lost = start_expecting(w), restarted = world_add(w);
    assert_int_equal(world_start(w, seed), 0);
    assert_int_equal(find_owner(w, seed), 1);
    world_run(w, 5 * S);
    assert_int_equal(find_owner(w, node), BRUIT_EBUSY);
    assert_int_equal(world_join(w, node, seed), 0);
    world_run(w, S);
    assert_int_equal(find_owner(w, node), 1);
    assert_int_equal(find_owner(w, lost), BRUIT_EBUSY);
    world_run(w, 25 * S); /* then it answers every read from what it has */
    assert_int_equal(find_owner(w, lost), 1);

    /* A program without seeds announces no join, although its member looks for those on its disk. */
    struct br_remembered former = {.name = world_bytes("gone"), .addr = world_addr(9, 9, 7946)};
    assert_int_equal(world_start(w, restarted), 0);
    assert_int_equal(br_remembered_add(w->nodes[restarted].engine, &former), 0);
    assert_false(is_synced(w, restarted));
    assert_int_equal(find_owner(w, restarted), BRUIT_EBUSY);
    world_run(w, 31 * S);
    assert_int_equal(find_owner(w, restarted), 1);
    world_free(w);
}

/* ---- other signs of a store ---- */

static void remember(struct world *w, uint32_t node, const char *name, uint32_t other)
{
    struct br_remembered member = {.name = world_bytes(name), .addr = w->nodes[other].addr};
    assert_int_equal(br_remembered_begin(w->nodes[node].engine, 0, w->now), 0);
    assert_int_equal(br_remembered_add(w->nodes[node].engine, &member), 0);
}

/* n1 and n2 start from disks without members, as after a leave. At their next start they remember only each other. */
static void test_an_incomplete_group_that_restarts_keeps_the_keys_of_strangers(void **state)
{
    (void)state;
    struct bruit_kv_write owned = {.struct_size = sizeof owned, .lifetime = BRUIT_KV_OWNED};
    struct world *w = kv_cluster_with(1, 3, NULL, true);
    assert_int_equal(kv_put_how(w, 0, "lease", "x", &owned, NULL), 0);
    world_run(w, S);
    world_cut(w, 0, 1, true);
    world_cut(w, 0, 2, true);
    for (int start = 0; start < 2; start++) {
        world_kill(w, 1);
        world_kill(w, 2);
        for (uint32_t i = 1; i <= 2; i++) {
            kv_restart(w, i, 3 - i);
            if (start > 0)
                remember(w, i, i == 1 ? "n2" : "n1", 3 - i);
            assert_int_equal(bruit_kv_expect_join(w->nodes[i].engine, true, w->now), 0);
            keep_seed_n0_and(w, i, 3 - i);
        }
        world_run(w, 200 * S);
        assert_true(kv_stat(w, 1).keys == 1 && kv_stat(w, 2).keys == 1);
    }
    world_free(w);
}

/* Its former members are also its seeds. With a key on its disk it does not count them; without one it does. */
static void test_force_leave_makes_a_lone_member_complete(void **state)
{
    (void)state;
    for (int has_key = 0; has_key <= 1; has_key++) {
        struct world *w = kv_cluster_with(1, 3, NULL, true);
        if (has_key)
            kv_put(w, 0, "db", "up");
        world_run(w, S);
        for (uint32_t i = 0; i < 3; i++)
            world_kill(w, i);
        kv_restart(w, 0, 1);
        struct bruit_engine *engine = w->nodes[0].engine;
        struct bruit_seed seeds[] = {{w->nodes[0].addr, true}, {w->nodes[1].addr, true}, {w->nodes[2].addr, true}};
        remember(w, 0, "n1", 1);
        remember(w, 0, "n2", 2);
        assert_int_equal(bruit_kv_expect_join(engine, true, w->now), 0);
        assert_int_equal(bruit_seeds_set(engine, seeds, 3, 0, w->now), 0);
        world_settle(w, 0);
        world_run(w, 40 * S);
        force_leave(w, 0, "n1");
        world_run(w, 20 * S);
        assert_true(kv_stat(w, 0).has_given_up);
        force_leave(w, 0, "n2");
        world_run(w, 2 * S);
        assert_true(is_complete(w, 0));
        world_free(w);
    }
}

/* n1 has room for half of the keys of n0, which then dies. */
static struct world *lose_the_complete_member(void)
{
    struct world *w = kv_cluster(1, 2);
    assert_int_equal(bruit_kv_set_limits(w->nodes[1].engine, 10, 1 << 20), 0);
    kv_put_many(w, 0, 0, 20, 10);
    world_run(w, 5 * S);
    world_kill(w, 0);
    world_run(w, 60 * S);
    return w;
}

static void test_a_full_store_and_a_newcomer_stay_incomplete_until_a_force_leave(void **state)
{
    (void)state;
    struct world *w = lose_the_complete_member();
    assert_int_equal(world_join(w, start_expecting(w), 1), 0);
    assert_all_wait_and_give_up(w, 2, 29 * S, 200 * S);
    assert_true(kv_stat(w, 1).is_incomplete && kv_all_equal(w));
    force_leave(w, 1, "n0");
    world_run(w, 30 * S);
    assert_true(is_complete(w, 1) && is_complete(w, 2));
    world_free(w);
}

/* An empty member that has waited for nobody calls itself complete. */
static void test_a_complete_peer_without_the_refused_keys_proves_nothing(void **state)
{
    (void)state;
    struct world *w = lose_the_complete_member();
    uint32_t empty = world_add(w);
    assert_int_equal(world_start(w, empty), 0);
    assert_int_equal(world_join(w, 1, empty), 0);
    world_run(w, 200 * S);
    assert_true(kv_stat(w, 1).is_incomplete && kv_all_equal(w));
    world_free(w);
}

static void test_a_cluster_of_full_stores_is_complete_after_deletes(void **state)
{
    (void)state;
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.keys_max = 30;
    struct world *w = kv_cluster_with(1, 8, &options, true);
    for (uint32_t i = 0; i < 8; i++)
        kv_put_many(w, i, 10 * i, 10, 10);
    world_run(w, 100 * S);
    for (uint32_t i = 0; i < 8; i++)
        assert_true(kv_stat(w, i).is_incomplete);
    for (uint32_t i = 0; i < 60; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "key-%07u", i);
        kv_delete(w, i / 10, key);
    }
    world_run(w, 300 * S);
    for (uint32_t i = 0; i < 8; i++)
        assert_true(is_complete(w, i) && kv_stat(w, i).keys == 20);
    world_free(w);
}

/* Both have a part of the keys when their source is cut off. They are complete once an operator gives it up. */
static void test_newcomers_that_lose_their_source_stay_incomplete(void **state)
{
    (void)state;
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.sync_budget = 20000;
    struct world *w = kv_cluster_with(10, 1, &options, false);
    kv_put_many(w, 0, 0, 1200, 1000);
    for (uint32_t i = 1; i <= 2; i++)
        assert_int_equal(world_join(w, start_expecting(w), 0), 0);
    world_run(w, 4 * S);
    world_cut(w, 0, 1, true);
    world_cut(w, 0, 2, true);
    assert_all_wait_and_give_up(w, 1, 25 * S, 200 * S);
    force_leave(w, 1, "n0");
    world_run(w, 20 * S);
    assert_false(kv_stat(w, 1).has_given_up || kv_stat(w, 2).has_given_up);
    world_free(w);
}

/* Two sources die in turn during the sync. The one that the operator has not given up still has the other keys. */
static void test_each_lost_source_keeps_newcomers_incomplete(void **state)
{
    (void)state;
    static const char *const sources[] = {"n0", "n1"};
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.sync_budget = 20000;
    for (int variant = 0; variant < 4; variant++) {
        int first = variant % 2, has_own_key = variant / 2;
        struct world *w = kv_cluster_with(10, 2, &options, false);
        kv_put_many(w, 0, 0, 1200, 1000);
        world_run(w, 100 * S);
        for (uint32_t i = 2; i <= 3; i++) {
            assert_int_equal(world_start(w, world_add(w)), 0);
            if (has_own_key)
                kv_put(w, i, "own", "x");
            assert_int_equal(bruit_kv_expect_join(w->nodes[i].engine, true, w->now), 0);
            assert_int_equal(world_join(w, i, 0), 0);
        }
        for (uint32_t i = 0; i <= 1; i++) {
            world_run(w, 2 * S);
            world_kill(w, i);
        }
        assert_all_wait_and_give_up(w, 2, 25 * S, 100 * S);
        force_leave(w, 2, sources[first]);
        world_run(w, 20 * S);
        assert_true(kv_stat(w, 2).keys < 1200);
        assert_true(kv_stat(w, 2).has_given_up && kv_stat(w, 3).has_given_up);
        force_leave(w, 2, sources[!first]);
        world_run(w, 20 * S);
        assert_true(is_complete(w, 2) && is_complete(w, 3));
        world_free(w);
    }
}

/* n0 has the keys on its disk, but has restarted and is not synced yet. It dies while two newcomers fetch from it. */
static void test_a_lost_peer_counts_also_if_it_was_catching_up_itself(void **state)
{
    (void)state;
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.sync_budget = 20000;
    struct world *w = kv_cluster_with(10, 1, &options, true);
    kv_put_many(w, 0, 0, 600, 1000);
    world_run(w, S);
    world_kill(w, 0);
    kv_restart(w, 0, 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[0].engine, true, w->now), 0);
    for (uint32_t i = 1; i <= 2; i++)
        assert_int_equal(world_join(w, start_expecting(w), 0), 0);
    world_run(w, 2 * S);
    assert_false(is_synced(w, 0));
    world_kill(w, 0);
    world_run(w, 100 * S);
    assert_true(kv_stat(w, 1).keys < 600);
    assert_true(kv_stat(w, 1).has_given_up && kv_stat(w, 2).has_given_up);
    force_leave(w, 1, "n0");
    world_run(w, 20 * S);
    assert_true(is_complete(w, 1) && is_complete(w, 2));
    world_free(w);
}

/* The seed hangs right after the joins. The newcomers reach each other, but that proves nothing. */
static void test_newcomers_wait_for_a_slow_seed(void **state)
{
    (void)state;
    struct world *w = kv_cluster(2, 1);
    w->latency = 20 * MS;
    kv_put(w, 0, "db", "up");
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(world_join(w, start_expecting(w), 0), 0);
    while (world_state(w, 3, 0) != BRUIT_ALIVE)
        world_run(w, MS);
    world_pause(w, 0);
    run_without_empty_answer(w, 1, 2500 * MS);
    assert_false(is_synced(w, 3));
    world_resume(w, 0);
    run_without_empty_answer(w, 1, 2 * S);
    for (uint32_t i = 1; i < 4; i++)
        assert_true(is_synced(w, i));
    world_free(w);
}

/* A whole cluster starts at once. Nobody is synced, and each member has a part of the state. */
static void test_members_that_start_together_compare_with_each_other(void **state)
{
    (void)state;
    struct world *w = kv_world(3);
    for (uint32_t i = 0; i < 5; i++)
        (void)start_expecting(w);
    kv_put(w, 0, "db", "up");
    for (uint32_t i = 1; i < 5; i++)
        assert_int_equal(world_join(w, i, 0), 0);
    run_without_empty_answer(w, 0, 2 * S);
    for (uint32_t i = 0; i < 5; i++) {
        assert_true(is_synced(w, i));
        assert_int_equal(world_traced(w, i, "Check the seeds"), 0);
    }
    world_free(w);
}

static void test_silent_seeds_end_the_wait_with_a_warning(void **state)
{
    (void)state;
    struct world *w = kv_cluster(4, 1);
    kv_put(w, 0, "db", "up");
    uint32_t node = start_expecting(w);
    world_run(w, 30 * S - MS);
    assert_false(is_synced(w, node));
    world_run(w, MS);
    assert_true(is_synced(w, node));
    assert_int_equal(synced_events(w, node), 1);
    assert_int_equal(world_traced(w, node, "Check the seeds"), 1);
    assert_int_equal(world_join(w, node, 0), 0); /* late, but just as quick */
    world_run(w, 200 * MS);
    assert_true(kv_has(w, node, "db", "up"));
    assert_int_equal(synced_events(w, node), 1);
    world_free(w);
}

static void test_nothing_to_wait_for_among_members_without_state(void **state)
{
    (void)state;
    static const struct bruit_module *const plain[] = {&bruit_status_module};
    struct world *w = kv_world(5);
    uint32_t seed = world_add(w);
    w->nodes[seed].config.modules = plain;
    w->nodes[seed].config.module_count = 1;
    assert_int_equal(world_start(w, seed), 0);
    uint32_t node = start_expecting(w), lonely = start_expecting(w);
    assert_int_equal(world_join(w, node, seed), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[lonely].engine, false, w->now), 0);
    world_run(w, 100 * MS);
    assert_true(is_synced(w, node));
    assert_true(is_synced(w, lonely));
    world_free(w);
}

static void test_a_member_that_has_caught_up_stays_synced(void **state)
{
    (void)state;
    struct world *w = kv_cluster(6, 3);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(bruit_kv_expect_join(w->nodes[i].engine, true, w->now), 0);
        assert_true(is_synced(w, i));
    }
    world_free(w);
}

/* Gossip goes to dead members and is lost, and so do the comparisons that should repair that. */
static void test_writes_reach_the_survivors_of_a_mass_failure(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 4; seed++) {
        struct world *w = kv_cluster(seed, 30);
        kv_put(w, 0, "db", "up");
        world_run(w, 12 * S);
        for (uint32_t i = 0; i < 30; i++)
            if (i % 3 != 0)
                world_kill(w, i);
        bruit_time killed_at = w->now;
        for (uint32_t i = 0; i < 30; i += 3) {
            char key[] = {'k', (char)('a' + i / 3), 0};
            kv_put(w, i, key, "new");
            /* SWIM needs 20 s for so many failures. Until then, some comparisons go to the dead. */
            assert_true(world_wait(w, kv_all_equal, (w->now < killed_at + 20 * S ? 20 : 5) * S));
            world_run(w, S);
        }
        world_free(w);
    }
}

/* The member is back before anybody has noticed. What it owned ends; what it owns now, or is given, stays. */
static void test_a_new_life_ends_what_the_old_one_owned(void **state)
{
    (void)state;
    struct world *w = kv_cluster(7, 3);
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_OWNED};
    assert_int_equal(kv_put_how(w, 1, "old", "x", &how, NULL), 0);
    world_run(w, S);
    world_kill(w, 1);
    kv_start(w, 1);
    assert_int_equal(kv_put_how(w, 1, "new", "x", &how, NULL), 0);
    how.owner = world_bytes("n1");
    world_run(w, 100 * MS); /* n0 hears of the new life */
    assert_int_equal(kv_put_how(w, 0, "given", "x", &how, NULL), 0);
    world_run(w, 2 * S);
    assert_null(kv_get(w, 2, "old"));
    world_run(w, 120 * S);
    assert_true(kv_has(w, 2, "new", "x"));
    assert_true(kv_has(w, 2, "given", "x"));
    world_free(w);
}

static void put_owned(struct world *w, uint32_t node, const char *key)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_OWNED};
    assert_int_equal(kv_put_how(w, node, key, "x", &how, NULL), 0);
    world_run(w, S);
}

static void restart_with_disk(struct world *w, uint32_t node, bool is_announced)
{
    if (is_announced)
        assert_int_equal(bruit_announce_restart(w->nodes[node].engine, w->now), 0);
    world_settle(w, node);
    world_run(w, BRUIT_RESTART_LEAD);
    world_kill(w, node);
    kv_restart(w, node, 0);
    world_run(w, 20 * S);
}

/* An announcement holds for one restart. */
static void test_only_an_announced_restart_keeps_owned_values(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(8, 3, NULL, true);
    put_owned(w, 1, "first");
    restart_with_disk(w, 1, true);
    put_owned(w, 1, "second");
    restart_with_disk(w, 1, true);
    assert_int_equal(kv_stat(w, 2).keys, 2);
    restart_with_disk(w, 1, false);
    assert_int_equal(kv_stat(w, 1).keys + kv_stat(w, 2).keys, 0);
    put_owned(w, 1, "third");
    restart_with_disk(w, 1, true);
    assert_true(kv_has(w, 2, "third", "x"));
    world_free(w);
}

static void test_a_conditional_write_does_not_decide_before_the_sync(void **state)
{
    (void)state;
    struct bruit_kv_write if_absent = {.struct_size = sizeof if_absent, .mode = BRUIT_KV_COMPARE};
    struct world *w = kv_cluster(9, 1);
    kv_put(w, 0, "leader", "n0");
    uint32_t node = start_expecting(w);
    assert_int_equal(kv_put_how(w, node, "leader", "n1", &if_absent, NULL), BRUIT_EBUSY);
    assert_int_equal(world_join(w, node, 0), 0);
    world_run(w, S);
    assert_int_equal(kv_put_how(w, node, "leader", "n1", &if_absent, NULL), BRUIT_ECHANGED);
    world_free(w);
}

/* n1 needs a minute to fetch the store of n0, which sends slowly. n2 reaches only n1. */
static void test_a_seed_that_is_still_fetching_is_not_silent(void **state)
{
    (void)state;
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.sync_budget = 20000;
    struct world *w = kv_cluster_with(10, 1, &options, false);
    kv_put_many(w, 0, 0, 1200, 1000);
    assert_int_equal(world_join(w, start_expecting(w), 0), 0);
    world_run(w, S);
    uint32_t last = start_expecting(w);
    world_cut(w, 0, last, true);
    assert_int_equal(world_join(w, last, 1), 0);
    for (bruit_time end = w->now + 120 * S; !is_synced(w, last) && w->now < end;)
        world_run(w, 100 * MS);
    assert_int_equal(kv_stat(w, last).keys, 1200);
    assert_true(is_synced(w, last));
    assert_int_equal(world_traced(w, last, "Check the seeds"), 0);
    world_free(w);
}

static bool are_all_synced(const struct world *w)
{
    bool are_synced = true;
    for (uint32_t i = 0; i < w->count; i++)
        are_synced &= is_synced(w, i);
    return are_synced;
}

/* Each newcomer tells the other that it has a source, and the source waits for both. */
static void test_a_seed_may_restart_while_newcomers_fetch(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(1, 1, NULL, true);
    w->latency = 20 * MS;
    kv_put_many(w, 0, 0, 3000, 200);
    world_run(w, 2 * S);
    for (uint32_t i = 0; i < 2; i++)
        assert_int_equal(world_join(w, start_expecting(w), 0), 0);
    while (kv_stat(w, 1).keys == 0)
        world_run(w, MS);
    world_kill(w, 0);
    world_run(w, 500 * MS);
    kv_restart(w, 0, 1);
    assert_int_equal(bruit_kv_expect_join(w->nodes[0].engine, true, w->now), 0);
    world_settle(w, 0);
    assert_true(world_wait(w, are_all_synced, 60 * S));
    assert_int_equal(kv_stat(w, 1).keys + kv_stat(w, 2).keys, 6000);
    world_free(w);
}

/* The source stays alive for the others, so nothing but the comparison's own repeats ends the wait for it. */
static void test_a_newcomer_asks_another_peer_if_its_source_falls_silent(void **state)
{
    (void)state;
    for (bruit_time after = 180 * MS; after <= 260 * MS; after += 40 * MS) {
        struct world *w = kv_cluster(1, 5);
        kv_put_many(w, 0, 0, 3000, 50);
        world_run(w, 30 * S);
        w->latency = 20 * MS;
        uint32_t node = start_expecting(w);
        assert_int_equal(world_join(w, node, 0), 0);
        world_run(w, after);
        world_cut(w, node, 0, true);
        for (bruit_time end = w->now + 60 * S; !is_synced(w, node) && w->now < end;)
            world_run(w, 5 * MS);
        assert_true(is_synced(w, node));
        assert_int_equal(kv_stat(w, node).keys, 3000);
        world_free(w);
    }
}

/* The members from here on have another label than n0, which therefore refuses them. */
static uint32_t start_refused(struct world *w)
{
    w->config.label = world_bytes("other");
    uint32_t node = start_expecting(w);
    assert_int_equal(world_join(w, node, 0), 0);
    return node;
}

static void retry_joins(struct world *w, uint32_t first, bruit_time duration)
{
    for (bruit_time end = w->now + duration; w->now < end; world_run(w, 20 * S))
        for (uint32_t i = first; i < w->count; i++)
            assert_int_equal(world_join(w, i, 0), 0);
}

/* Two refused newcomers reach each other, which proves nothing. A seed that has the state ends their wait. */
static void test_an_empty_store_waits_while_a_seed_refuses_it(void **state)
{
    (void)state;
    char why[BRUIT_KV_WHY_MAX];
    struct world *w = kv_cluster(11, 1);
    uint32_t a = start_refused(w), b = start_refused(w);
    world_run(w, S);
    assert_int_equal(world_join(w, b, a), 0);
    retry_joins(w, a, 200 * S);
    assert_false(is_synced(w, a) || is_synced(w, b));
    assert_false(bruit_kv_can_answer(w->nodes[a].engine, world_bytes("db"), false));
    assert_true(bruit_kv_is_held_back(w->nodes[a].engine, why, sizeof why));
    assert_non_null(strstr(why, "refuses it"));
    assert_true(world_traced(w, a, "-start-empty") > 0);
    uint32_t seed = world_add(w);
    assert_int_equal(world_start(w, seed), 0);
    kv_put(w, seed, "db", "up");
    assert_int_equal(world_join(w, a, seed), 0);
    run_without_empty_answer(w, a, 5 * S);
    assert_true(is_synced(w, a) && is_synced(w, b));
    world_free(w);
}

/* n1 has given up and serves. The lookup of another seed of n2 gets no answer, and n2 joins n1. */
static struct world *join_an_incomplete_member(void)
{
    struct world *w = kv_cluster(11, 1);
    uint32_t a = start_expecting(w);
    world_run(w, 31 * S);
    kv_put(w, a, "db", "up");
    uint32_t b = start_expecting(w);
    bruit_seeds_note_lookup(w->nodes[b].engine, world_bytes("seeds"), BRUIT_LOOKUP_UNANSWERED, w->now);
    assert_int_equal(world_join(w, b, a), 0);
    return w;
}

static void test_an_incomplete_member_that_serves_leaves_a_newcomer_only_the_usual_wait(void **state)
{
    (void)state;
    struct world *w = join_an_incomplete_member();
    assert_all_wait_and_give_up(w, 2, 29 * S, 4 * S);
    assert_true(kv_has(w, 2, "db", "up"));
    world_free(w);
}

static void test_an_incomplete_member_with_an_obstacle_takes_its_acceptance_back(void **state)
{
    (void)state;
    struct world *w = join_an_incomplete_member();
    world_run(w, 25 * S);
    assert_false(bruit_kv_is_held_back(w->nodes[2].engine, NULL, 0));
    bruit_seeds_note_lookup(w->nodes[1].engine, world_bytes("seeds"), BRUIT_LOOKUP_UNANSWERED, w->now);
    world_run(w, 100 * S);
    assert_true(bruit_kv_is_held_back(w->nodes[2].engine, NULL, 0));
    assert_false(is_synced(w, 2));
    world_free(w);
}

/* Its only seed is a newcomer that is refused. If it became synced, it would also end the wait of that one. */
static void test_an_empty_store_waits_while_its_peer_is_refused(void **state)
{
    (void)state;
    char why[BRUIT_KV_WHY_MAX];
    struct world *w = kv_cluster(11, 1);
    uint32_t refused = start_refused(w), second = start_expecting(w);
    assert_int_equal(world_join(w, second, refused), 0);
    for (unsigned round = 0; round < 10; round++) {
        assert_int_equal(world_join(w, refused, 0), 0);
        world_run(w, 20 * S);
    }
    assert_false(is_synced(w, refused) || is_synced(w, second));
    assert_true(bruit_kv_is_held_back(w->nodes[second].engine, why, sizeof why));
    assert_non_null(strstr(why, "cannot ask its own seeds"));
    world_kill(w, 0);
    w->nodes[0].config.label = w->config.label;
    assert_int_equal(world_start(w, 0), 0);
    assert_int_equal(world_join(w, refused, 0), 0);
    world_run(w, 5 * S);
    assert_true(is_synced(w, refused) && is_synced(w, second));
    world_free(w);
}

/* The seed has shown that a cluster exists. It may be down for a restart, and return with the keys. */
static void test_an_empty_store_waits_while_a_seed_that_refused_it_is_down(void **state)
{
    (void)state;
    char why[BRUIT_KV_WHY_MAX];
    struct world *w = kv_cluster(11, 1);
    uint32_t node = start_refused(w);
    world_run(w, S);
    world_kill(w, 0);
    retry_joins(w, node, 300 * S);
    assert_false(is_synced(w, node));
    assert_true(bruit_kv_is_held_back(w->nodes[node].engine, why, sizeof why));
    assert_non_null(strstr(why, "refuses it"));
    world_free(w);
}

/* The seed is no peer, because it has the same name, and nobody else could vote on that. */
static void wait_beside_lone_namesake(bool has_key, const char *reason)
{
    char why[BRUIT_KV_WHY_MAX];
    struct world *w = kv_cluster(11, 1);
    if (has_key)
        kv_put(w, 0, "db", "up");
    uint32_t twin = world_add(w);
    w->nodes[twin].config.name = w->nodes[0].config.name;
    assert_int_equal(world_start(w, twin), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[twin].engine, true, w->now), 0);
    assert_int_equal(world_join(w, twin, 0), 0);
    world_run(w, S);
    bruit_kv_join_ended(w->nodes[twin].engine, w->now);
    assert_int_equal(bruit_kv_expect_join(w->nodes[twin].engine, false, w->now), 0);
    world_run(w, 100 * S);
    assert_false(is_synced(w, twin));
    assert_true(bruit_kv_is_held_back(w->nodes[twin].engine, why, sizeof why));
    assert_non_null(strstr(why, reason));
    world_free(w);
}

static void test_an_empty_store_waits_while_a_lone_seed_has_its_name(void **state)
{
    (void)state;
    wait_beside_lone_namesake(false, "had its name");
    wait_beside_lone_namesake(true, "two members have one name");
}

/* The newcomer lists the twin, and its vote would end the only member that has the key. */
static void meet_twin_and_newcomer(bool has_had_seeds)
{
    struct world *w = kv_cluster(11, 1);
    assert_int_equal(bruit_kv_expect_join(w->nodes[0].engine, has_had_seeds, w->now), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[0].engine, false, w->now), 0);
    kv_put(w, 0, "db", "up");
    world_run(w, has_had_seeds ? S : 30 * S);
    uint32_t twin = world_add(w), newcomer = world_add(w);
    w->nodes[twin].config.name = w->nodes[0].config.name;
    for (uint32_t node = twin; node <= newcomer; node++) {
        assert_int_equal(world_start(w, node), 0);
        assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
        assert_int_equal(world_join(w, node, node - 1), 0);
        world_run(w, S);
        bruit_kv_join_ended(w->nodes[node].engine, w->now);
        assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, false, w->now), 0);
    }
    assert_int_equal(world_join(w, newcomer, 0), 0);
    assert_int_equal(world_join(w, 0, newcomer), 0);
    world_run(w, 100 * S);
    assert_false(is_synced(w, twin));
    assert_false(is_synced(w, newcomer));
    assert_int_equal(bruit_member_count(w->nodes[0].engine), 1);
    world_free(w);
}

static void test_a_twin_and_a_newcomer_do_not_outvote_a_lone_member_with_keys(void **state)
{
    (void)state;
    meet_twin_and_newcomer(true);
    meet_twin_and_newcomer(false);
}

/* A client writes to a refused newcomer. That key on its disk is not the state of the cluster. */
static void test_a_write_and_a_restart_do_not_end_the_wait_of_a_refused_store(void **state)
{
    (void)state;
    struct world *w = kv_cluster(11, 1);
    w->has_disks = w->config.has_store = true;
    uint32_t node = start_refused(w);
    world_run(w, S);
    kv_put(w, node, "beat", "1");
    world_run(w, S);
    world_kill(w, node);
    kv_restart(w, node, node);
    assert_int_equal(kv_stat(w, node).keys, 1);
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
    retry_joins(w, node, 100 * S);
    assert_false(is_synced(w, node));
    world_free(w);
}

static void restart_expecting(struct world *w, uint32_t node)
{
    world_kill(w, node);
    kv_restart(w, node, node);
    assert_int_equal(kv_stat(w, node).keys, 1);
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
}

/* The same if the seed was silent at the write, and refuses only after the restart, before or after the usual wait. */
static void test_a_write_before_the_first_refusal_does_not_end_the_wait_either(void **state)
{
    (void)state;
    for (bruit_time silence = 0; silence <= 40 * S; silence += 40 * S) {
        struct world *w = kv_cluster(11, 1);
        w->has_disks = w->config.has_store = true;
        world_pause(w, 0);
        uint32_t node = start_refused(w);
        world_run(w, silence);
        kv_put(w, node, "beat", "1");
        world_run(w, 100 * MS);
        restart_expecting(w, node);
        world_resume(w, 0);
        retry_joins(w, node, 100 * S);
        assert_false(is_synced(w, node));
        world_free(w);
    }
}

/* The same with another newcomer, which is then a member on that disk. */
static void test_a_remembered_newcomer_does_not_end_the_wait_of_a_refused_store(void **state)
{
    (void)state;
    struct world *w = kv_cluster(11, 1);
    w->has_disks = w->config.has_store = true;
    uint32_t a = start_refused(w), b = start_refused(w);
    assert_int_equal(world_join(w, b, a), 0);
    world_run(w, S);
    kv_put(w, a, "beat", "1");
    world_run(w, S);
    for (uint32_t node = a; node <= b; node++) {
        uint32_t other = a + b - node;
        struct br_remembered member = {.name = bruit_text(w->nodes[other].name), .addr = w->nodes[other].addr};
        world_kill(w, node);
        kv_restart(w, node, node);
        assert_int_equal(br_remembered_add(w->nodes[node].engine, &member), 0);
        assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
        retry_joins(w, a, 100 * S);
        assert_false(is_synced(w, a) || is_synced(w, b));
    }
    world_free(w);
}

static void test_start_empty_overrides_a_refusal(void **state)
{
    (void)state;
    struct world *w = kv_cluster(12, 1);
    w->config.start_empty = true;
    uint32_t node = start_refused(w);
    retry_joins(w, node, 40 * S);
    assert_true(is_synced(w, node));
    world_free(w);
}

static void note_lookup(struct world *w, uint32_t node, enum bruit_lookup outcome)
{
    bruit_seeds_note_lookup(w->nodes[node].engine, world_bytes("seeds.example"), outcome, w->now);
    world_settle(w, node);
}

/* Its seeds do not exist, or the other is silent. That it has never been complete costs it no time at a restart. */
static void test_a_first_member_restarts_within_the_usual_wait(void **state)
{
    (void)state;
    struct world *w = kv_cluster(13, 1);
    w->has_disks = w->config.has_store = true;
    world_pause(w, 0);
    uint32_t node = start_expecting(w);
    kv_put(w, node, "beat", "1");
    world_run(w, 40 * S);
    for (int exists = 0; exists < 2; exists++) {
        restart_expecting(w, node);
        note_lookup(w, node, BRUIT_LOOKUP_BEGUN);
        world_run(w, S);
        note_lookup(w, node, BRUIT_LOOKUP_ANSWERED);
        if (exists) {
            assert_int_equal(world_join(w, node, 0), 0);
            assert_int_equal(world_join(w, node, node), 0);
        }
        world_run(w, 29 * S + 10 * MS);
        assert_true(is_synced(w, node));
    }
    world_free(w);
}

/* Its only seed is itself. It has the whole state from then on, so a later refusal does not hold it back. */
static void test_a_founder_is_no_newcomer_after_a_restart(void **state)
{
    (void)state;
    struct world *w = kv_cluster(13, 1);
    w->has_disks = w->config.has_store = true;
    w->config.label = world_bytes("other");
    uint32_t node = start_expecting(w);
    kv_put(w, node, "beat", "1");
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, false, w->now), 0);
    world_settle(w, node);
    assert_true(is_complete(w, node));
    world_run(w, S);
    restart_expecting(w, node);
    retry_joins(w, node, 40 * S);
    assert_true(is_synced(w, node));
    world_free(w);
}

/* The first lookup hangs, and then fails. Only the report that there is no such name lets the member start. */
static void test_an_empty_store_waits_for_the_resolver(void **state)
{
    (void)state;
    struct world *w = kv_world(13);
    uint32_t node = start_expecting(w);
    note_lookup(w, node, BRUIT_LOOKUP_BEGUN);
    world_run(w, 60 * S);
    note_lookup(w, node, BRUIT_LOOKUP_UNANSWERED);
    world_run(w, 60 * S);
    assert_false(is_synced(w, node));
    assert_true(world_traced(w, node, "seeds.example gets no answer") > 0);
    note_lookup(w, node, BRUIT_LOOKUP_ANSWERED);
    world_run(w, 29 * S);
    assert_false(is_synced(w, node));
    world_run(w, 2 * S);
    assert_true(is_synced(w, node));
    world_free(w);
}

static void test_a_restarted_member_without_seeds_joins_those_who_ping_it(void **state)
{
    (void)state;
    struct world *w = kv_cluster(14, 2);
    kv_put(w, 1, "db", "up");
    world_run(w, 20 * S);
    world_kill(w, 0);
    assert_int_equal(world_start(w, 0), 0);
    world_run(w, 2 * S);
    assert_int_equal(world_traced(w, 0, "still lists this one"), 1);
    assert_true(is_synced(w, 0) && kv_has(w, 0, "db", "up"));
    world_free(w);
}

static void test_a_full_store_that_restarts_alone_still_says_that_it_is_full(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(1, 2, NULL, true);
    assert_int_equal(bruit_kv_set_limits(w->nodes[1].engine, 10, 1 << 20), 0);
    kv_put_many(w, 0, 0, 20, 10);
    world_run(w, 5 * S);
    world_kill(w, 0);
    for (unsigned i = 0; i < 2; i++) {
        world_kill(w, 1);
        kv_restart(w, 1, 1);
        remember(w, 1, "n0", 0);
        world_settle(w, 1);
        world_run(w, 60 * S);
        assert_true(is_synced(w, 1) && kv_stat(w, 1).is_incomplete);
        assert_int_equal(kv_stat(w, 1).limit, BRUIT_KV_LIMIT_KEYS);
        struct bruit_kv_entry held; /* the disk does not say whether we had refused a newer value */
        assert_true(bruit_kv_list(w->nodes[1].engine, world_bytes(""), world_bytes(""), &held));
        assert_int_equal(bruit_gate(w->nodes[1].engine, BRUIT_READ_KEY, held.key, 0), BRUIT_EFULL);
        assert_int_equal(bruit_gate(w->nodes[1].engine, BRUIT_READ_KEY, held.key, BRUIT_READ_STALE), 0);
    }
    force_leave(w, 1, "n0");
    world_run(w, 5 * S);
    assert_true(is_complete(w, 1));
    world_free(w);
}

/* The seed's address has left the seeds, as that of a pod leaves DNS. Other lookups come and go meanwhile. */
static void test_an_empty_store_waits_although_the_seed_that_refused_it_is_asked_no_more(void **state)
{
    (void)state;
    char why[BRUIT_KV_WHY_MAX];
    struct world *w = kv_cluster(11, 1);
    uint32_t refused = start_refused(w), second = start_expecting(w);
    assert_int_equal(world_join(w, second, refused), 0);
    world_run(w, 300 * S);
    for (char name[] = "a"; name[0] <= 'z'; name[0]++) {
        bruit_seeds_note_lookup(w->nodes[refused].engine, world_bytes(name), BRUIT_LOOKUP_UNANSWERED, w->now);
        world_settle(w, refused);
    }
    world_run(w, 600 * S);
    assert_false(is_synced(w, refused) || is_synced(w, second));
    assert_true(bruit_kv_is_held_back(w->nodes[refused].engine, why, sizeof why));
    assert_non_null(strstr(why, "refuses it"));
    uint32_t seed = world_add(w);
    assert_int_equal(world_start(w, seed), 0);
    kv_put(w, seed, "db", "up");
    assert_int_equal(world_join(w, refused, seed), 0);
    run_without_empty_answer(w, refused, 5 * S);
    assert_true(is_synced(w, refused) && is_synced(w, second));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_most_of_the_seeds_serve_once_the_others_are_closed_or_silent_for_two_seconds),
        cmocka_unit_test(test_half_of_the_seeds_or_fewer_wait_as_a_lone_member_does),
        cmocka_unit_test(test_all_are_complete_a_moment_after_the_last_seed_has_come),
        cmocka_unit_test(test_a_deploy_without_one_seed_waits_for_nobody_and_keeps_the_keys),
        cmocka_unit_test(test_a_join_waits_two_seconds_for_a_dead_host_once_another_seed_has_answered),
        cmocka_unit_test(test_the_late_end_of_its_join_does_not_interrupt_a_member_that_serves),
        cmocka_unit_test(test_most_of_the_seeds_stay_unsynced_while_they_cannot_ask_another),
        cmocka_unit_test(test_the_last_member_is_complete_after_a_restart),
        cmocka_unit_test(test_a_member_that_was_not_the_last_stays_incomplete),
        cmocka_unit_test(test_a_member_is_no_longer_the_last_once_another_has_joined),
        cmocka_unit_test(test_the_records_of_the_last_member_load_without_a_disk),
        cmocka_unit_test(test_the_cluster_calls_a_seed_that_is_gone_once_a_second),
        cmocka_unit_test(test_a_seed_that_leaves_is_not_taken_for_another_member),
        cmocka_unit_test(test_the_cluster_looks_up_a_name_that_has_lost_its_address_once_a_second),
        cmocka_unit_test(test_owners_are_unknown_until_the_expected_join_has_succeeded),
        cmocka_unit_test(test_an_empty_store_waits_while_a_seed_refuses_it),
        cmocka_unit_test(test_an_empty_store_waits_while_its_peer_is_refused),
        cmocka_unit_test(test_an_empty_store_waits_while_a_seed_that_refused_it_is_down),
        cmocka_unit_test(test_an_empty_store_waits_while_a_lone_seed_has_its_name),
        cmocka_unit_test(test_a_twin_and_a_newcomer_do_not_outvote_a_lone_member_with_keys),
        cmocka_unit_test(test_a_write_and_a_restart_do_not_end_the_wait_of_a_refused_store),
        cmocka_unit_test(test_a_remembered_newcomer_does_not_end_the_wait_of_a_refused_store),
        cmocka_unit_test(test_a_write_before_the_first_refusal_does_not_end_the_wait_either),
        cmocka_unit_test(test_a_first_member_restarts_within_the_usual_wait),
        cmocka_unit_test(test_a_founder_is_no_newcomer_after_a_restart),
        cmocka_unit_test(test_start_empty_overrides_a_refusal),
        cmocka_unit_test(test_an_empty_store_waits_for_the_resolver),
        cmocka_unit_test(test_a_restarted_member_without_seeds_joins_those_who_ping_it),
        cmocka_unit_test(test_newcomers_sync_among_dead_members),
        cmocka_unit_test(test_store_says_that_it_gave_up_until_a_member_syncs_it),
        cmocka_unit_test(test_newcomers_stay_incomplete_while_a_seed_is_silent),
        cmocka_unit_test(test_a_silent_seed_counts_also_if_it_is_asked_only_once),
        cmocka_unit_test(test_a_first_member_starts_without_the_status_module),
        cmocka_unit_test(test_newcomers_found_a_cluster_when_the_last_seed_is_up),
        cmocka_unit_test(test_start_empty_founds_a_cluster_while_a_seed_is_down),
        cmocka_unit_test(test_the_loopback_address_of_a_seed_makes_nobody_wait),
        cmocka_unit_test(test_an_incomplete_group_that_restarts_keeps_the_keys_of_strangers),
        cmocka_unit_test(test_force_leave_makes_a_lone_member_complete),
        cmocka_unit_test(test_a_full_store_and_a_newcomer_stay_incomplete_until_a_force_leave),
        cmocka_unit_test(test_a_complete_peer_without_the_refused_keys_proves_nothing),
        cmocka_unit_test(test_a_cluster_of_full_stores_is_complete_after_deletes),
        cmocka_unit_test(test_newcomers_that_lose_their_source_stay_incomplete),
        cmocka_unit_test(test_each_lost_source_keeps_newcomers_incomplete),
        cmocka_unit_test(test_a_lost_peer_counts_also_if_it_was_catching_up_itself),
        cmocka_unit_test(test_newcomers_wait_for_a_slow_seed),
        cmocka_unit_test(test_members_that_start_together_compare_with_each_other),
        cmocka_unit_test(test_silent_seeds_end_the_wait_with_a_warning),
        cmocka_unit_test(test_nothing_to_wait_for_among_members_without_state),
        cmocka_unit_test(test_a_member_that_has_caught_up_stays_synced),
        cmocka_unit_test(test_a_new_life_ends_what_the_old_one_owned),
        cmocka_unit_test(test_writes_reach_the_survivors_of_a_mass_failure),
        cmocka_unit_test(test_only_an_announced_restart_keeps_owned_values),
        cmocka_unit_test(test_a_conditional_write_does_not_decide_before_the_sync),
        cmocka_unit_test(test_a_seed_that_is_still_fetching_is_not_silent),
        cmocka_unit_test(test_a_seed_may_restart_while_newcomers_fetch),
        cmocka_unit_test(test_a_newcomer_asks_another_peer_if_its_source_falls_silent),
        cmocka_unit_test(test_a_full_store_that_restarts_alone_still_says_that_it_is_full),
        cmocka_unit_test(test_an_incomplete_member_that_serves_leaves_a_newcomer_only_the_usual_wait),
        cmocka_unit_test(test_an_incomplete_member_with_an_obstacle_takes_its_acceptance_back),
        cmocka_unit_test(test_an_empty_store_waits_although_the_seed_that_refused_it_is_asked_no_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
