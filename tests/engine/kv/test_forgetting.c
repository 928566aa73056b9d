/* When an actor is forgotten, and what a reset keeps of actors that only seem to be. See also test_horizon.c. */
#include "module/kv/core.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MINUTE (60 * BRUIT_SECOND)
#define HORIZON (20 * MINUTE)

enum { WRITER = 2, AWAY = 3 };

static struct br_kv *kv_at(const struct world *w, uint32_t node)
{
    return br_kv_of(w->nodes[node].engine);
}

/* Only the stopped members from AWAY on hold the last value of `*writer`. It stood for `age` and was just deleted. */
static struct world *delete_last_value_of(uint32_t members, bruit_time age, uint64_t *writer)
{
    static struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.horizon = HORIZON;
    options.actors_kept = 0;
    struct world *w = kv_cluster_with(1, members, &options, true);
    kv_options = &options;
    kv_put(w, WRITER, "k", "old");
    *writer = kv_stat(w, WRITER).actor;
    world_run(w, age);
    world_kill(w, WRITER);
    for (uint32_t i = AWAY; i < members; i++)
        world_kill(w, i);
    kv_delete(w, 0, "k");
    return w;
}

static struct world *delete_last_value(bruit_time age, uint64_t *writer)
{
    return delete_last_value_of(AWAY + 1, age, writer);
}

/* A store is merged for a horizon after its last comparison, and the peer of that one may have lagged. */
static void test_two_horizons_count_from_the_last_value(void **state)
{
    (void)state;
    uint64_t writer;
    struct world *w = delete_last_value(2 * HORIZON, &writer);
    world_run(w, 2 * HORIZON - HORIZON / 8);
    assert_int_equal(br_kv_context_base(&kv_at(w, 0)->store.context, writer), 1);
    world_run(w, HORIZON / 2);
    assert_int_equal(br_kv_context_base(&kv_at(w, 0)->store.context, writer), 0);
    world_free(w);
}

static void forget_after_sending_the_context(bool is_reset)
{
    uint64_t writer;
    struct world *w = delete_last_value(MINUTE, &writer);
    world_run(w, HORIZON + HORIZON / 2);
    world_kill(w, 1);
    kv_put(w, 0, "k", "new");
    world_run(w, MINUTE);
    struct br_kv *peer = kv_at(w, 0);
    peer->options.sync_interval = 0; /* its own comparison would remove the value first */
    peer->sync.at = BRUIT_NEVER;
    peer->actors.has_forgotten = is_reset;
    kv_restart(w, AWAY, 0);
    for (unsigned i = 0; i < 100000 && kv_at(w, AWAY)->sync.state != BR_KV_SYNC_BRANCHES; i++)
        world_run(w, BRUIT_MILLISECOND / 10);
    assert_true(br_kv_context_is_retired(&kv_at(w, AWAY)->sync.theirs, writer));
    assert_int_equal(kv_stat(w, AWAY).resets, is_reset);
    assert_int_equal(br_kv_context_forget(&peer->store.context, BRUIT_NEVER), 1);
    br_kv_horizon_mark_forgotten(peer);
    world_run(w, MINUTE);
    assert_int_equal(kv_siblings(w, 0, "k"), 1);
    assert_true(kv_all_equal(w));
    world_free(w);
}

static void test_the_peer_forgets_during_a_reset(void **state)
{
    (void)state;
    forget_after_sending_the_context(true);
}

static void test_the_peer_forgets_its_first_actor_during_a_comparison(void **state)
{
    (void)state;
    forget_after_sending_the_context(false);
}

/* AWAY runs again and is stale, but has met nobody yet. */
static struct world *return_too_late(void)
{
    uint64_t writer;
    struct world *w = delete_last_value(MINUTE, &writer);
    world_run(w, 3 * HORIZON);
    world_partition(w, AWAY, true);
    kv_restart(w, AWAY, AWAY);
    return w;
}

static void reset(struct world *w)
{
    world_partition(w, AWAY, false);
    assert_int_equal(world_join(w, AWAY, 0), 0);
    for (unsigned i = 0; i < 600 && kv_stat(w, AWAY).syncs == 0; i++)
        world_run(w, BRUIT_SECOND / 10);
    assert_int_equal(kv_stat(w, AWAY).resets, 1);
}

/* A write of the key "x" reaches this member alone. `replaced` may be zero. */
static void receive(struct world *w, uint32_t node, struct br_kv_dot dot, struct br_kv_dot replaced)
{
    struct br_kv_merged merged;
    struct br_kv_write write = {.key = br_bytes_text("x"),
                                .value = br_bytes_text("v"),
                                .dot = dot,
                                .hlc = dot.actor,
                                .past = &(struct br_kv_past){.dot = replaced},
                                .past_count = replaced.actor != 0};
    assert_int_equal(br_kv_apply_write(kv_at(w, node), &write, &merged), 0);
}

/* The winner is dropped, while its deleted sibling needs an heir for its past. A tombstone would delete the winner. */
static void test_a_dropped_value_inherits_nothing(void **state)
{
    (void)state;
    struct br_kv_dot none = {0}, forgotten = {1, 1}, deleted = {2, 1}, winner = {3, 1};
    struct world *w = return_too_late();
    receive(w, 0, deleted, none);
    kv_delete(w, 0, "x");
    world_run(w, MINUTE);
    receive(w, AWAY, deleted, forgotten);
    receive(w, AWAY, winner, none);
    reset(w);
    assert_null(kv_get(w, AWAY, "x"));
    receive(w, AWAY, winner, none);
    assert_true(kv_has(w, AWAY, "x", "v"));
    world_free(w);
}

/* The first write of an actor was lost with its disk, so the peer has no base of it, as if it had forgotten it. */
static void test_a_reset_keeps_the_delete_of_a_value_that_the_peer_has(void **state)
{
    (void)state;
    struct br_kv_dot none = {0}, second = {1, 2};
    struct world *w = return_too_late();
    receive(w, 0, second, none);
    receive(w, AWAY, second, none);
    kv_delete(w, AWAY, "x");
    world_run(w, 10 * MINUTE);
    assert_int_equal(kv_stat(w, AWAY).tombstones, 0);
    reset(w);
    world_run(w, MINUTE);
    assert_null(kv_get(w, 0, "x"));
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* A member with only its own unseen writes is never stale. It must not carry a stale store's values to the others. */
static void test_who_was_always_alone_takes_nothing_from_a_stale_store(void **state)
{
    (void)state;
    struct world *w = return_too_late();
    uint32_t loner = world_add(w);
    world_partition(w, loner, true);
    kv_start(w, loner);
    kv_put(w, loner, "own", "v");
    world_run(w, 2 * HORIZON);
    world_kill(w, loner);
    world_cut(w, loner, AWAY, false);
    kv_restart(w, loner, AWAY);
    world_run(w, MINUTE / 6);
    assert_int_equal(kv_stat(w, loner).peers, 1);
    assert_true(kv_has(w, AWAY, "k", "old"));
    assert_null(kv_get(w, loner, "k"));
    world_run(w, 3 * MINUTE); /* there is nobody else */
    assert_true(kv_has(w, AWAY, "own", "v"));
    world_free(w);
}

/* Stale members return one after another. Each join invites the others to compare with yet another stale store. */
static void return_in_a_crowd(uint32_t members, bruit_time interval)
{
    uint64_t writer;
    struct world *w = delete_last_value_of(members, MINUTE, &writer);
    world_run(w, 3 * HORIZON);
    for (uint32_t i = AWAY; i < members; i++) {
        kv_restart(w, i, 0);
        world_run(w, interval);
    }
    world_run(w, 5 * MINUTE);
    assert_null(kv_get(w, 0, "k"));
    assert_true(kv_all_equal(w));
    world_free(w);
}

static void test_a_crowd_of_stale_stores_brings_nothing_back(void **state)
{
    (void)state;
    return_in_a_crowd(40, 400 * BRUIT_MILLISECOND);
    return_in_a_crowd(40, 2 * BRUIT_SECOND);
}

/* Empty members that meet only each other, because each has just joined, still do not know what was forgotten. */
static void test_a_crowd_of_new_stores_stays_new(void **state)
{
    (void)state;
    struct world *w = return_too_late();
    uint32_t first = world_add(w);
    kv_restart(w, first, first);
    for (unsigned i = 0; i < 10; i++) {
        kv_restart(w, world_add(w), first);
        world_run(w, 2 * BRUIT_SECOND);
    }
    assert_true(kv_stat(w, first).syncs > 6);
    assert_int_equal(world_join(w, AWAY, first), 0);
    world_run(w, 5 * BRUIT_SECOND);
    assert_null(kv_get(w, first, "k"));
    world_free(w);
}

/* A member starts empty, gets a write by gossip, and restarts. Its disk knows no more than an empty one. */
static void test_a_restart_does_not_make_a_new_store_current(void **state)
{
    (void)state;
    struct world *w = return_too_late();
    uint32_t newcomer = world_add(w);
    kv_restart(w, newcomer, newcomer);
    receive(w, newcomer, (struct br_kv_dot){1, 1}, (struct br_kv_dot){0});
    world_run(w, BRUIT_SECOND);
    world_kill(w, newcomer);
    kv_restart(w, newcomer, AWAY);
    world_run(w, 20 * BRUIT_SECOND);
    assert_true(kv_has(w, newcomer, "x", "v"));
    assert_null(kv_get(w, newcomer, "k"));
    world_run(w, 3 * MINUTE); /* there is nobody else */
    assert_true(kv_has(w, AWAY, "x", "v"));
    world_free(w);
}

/* A stale store confirms a write whose writer then loses its disk. The others take that writer for forgotten. */
static void test_a_reset_keeps_what_the_stale_store_has_confirmed(void **state)
{
    (void)state;
    struct world *w = return_too_late();
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2};
    uint32_t writer = world_add(w), request;
    kv_restart(w, writer, AWAY);
    world_run(w, BRUIT_SECOND);
    assert_int_equal(kv_put_how(w, writer, "held", "v", &how, &request), 0);
    world_run(w, BRUIT_SECOND);
    assert_int_equal(kv_done(writer, request)->held, 2);
    world_kill(w, writer);
    world_kill(w, AWAY);
    kv_restart(w, AWAY, AWAY);
    reset(w);
    world_run(w, MINUTE);
    assert_true(kv_has(w, 0, "held", "v"));
    assert_null(kv_get(w, 0, "k"));
    assert_int_equal(kv_at(w, AWAY)->actors.former_count, 0);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_two_horizons_count_from_the_last_value),
        cmocka_unit_test(test_the_peer_forgets_during_a_reset),
        cmocka_unit_test(test_the_peer_forgets_its_first_actor_during_a_comparison),
        cmocka_unit_test(test_a_dropped_value_inherits_nothing),
        cmocka_unit_test(test_a_reset_keeps_the_delete_of_a_value_that_the_peer_has),
        cmocka_unit_test(test_who_was_always_alone_takes_nothing_from_a_stale_store),
        cmocka_unit_test(test_a_crowd_of_stale_stores_brings_nothing_back),
        cmocka_unit_test(test_a_crowd_of_new_stores_stays_new),
        cmocka_unit_test(test_a_restart_does_not_make_a_new_store_current),
        cmocka_unit_test(test_a_reset_keeps_what_the_stale_store_has_confirmed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
