/* A running machine that is rolled back sees its time jump, and takes a new actor before it gives a dot again. */
#include "module/kv/core.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

/* What the machine sees when it resumes. */
enum jump { BOTH_CLOCKS, WALL_CLOCK };

struct rollback {
    enum jump jump;
    uint32_t lost_writes;  /* of "x" after the snapshot */
    bool is_deleted;       /* n0 then deletes "x" instead of replacing it */
    uint32_t later_writes; /* of the restored machine after its own "x" */
};

static uint64_t read_true_time(void *context)
{
    const struct world *w = context;
    return UINT64_C(1700000000) * S + w->now;
}

/* n2 is the snapshot of n1. It is cut off with n3, which gets its write and is the third member. */
static struct world *cluster_with_a_snapshot(uint64_t seed)
{
    struct world *w = kv_cluster_with(seed, 4, NULL, true);
    kv_put(w, 1, "first", "1");
    world_run(w, 15 * S);
    struct br_kv *copy = br_kv_of(w->nodes[2].engine);
    br_kv_store_set_actor(&copy->store, kv_stat(w, 1).actor);
    copy->waits.durable = copy->store.counter;
    copy->actors.is_drawn = true;
    world_partition(w, 2, true);
    return w;
}

static bool keeps_rolled_back_write(uint64_t seed, struct rollback story)
{
    struct world *w = cluster_with_a_snapshot(seed);
    if (story.jump == BOTH_CLOCKS)
        world_pause(w, 2);
    for (uint32_t i = 0; i < story.lost_writes; i++)
        kv_put(w, 1, "x", "left");
    world_run(w, S);
    if (story.is_deleted)
        kv_delete(w, 0, "x");
    else
        kv_put(w, 0, "x", "later");
    world_run(w, 4 * S);
    world_kill(w, 1);
    if (story.jump == BOTH_CLOCKS)
        world_resume(w, 2);
    if (story.jump == WALL_CLOCK) { /* the engine has missed 5 s, and nobody tells it the time */
        br_kv_of(w->nodes[2].engine)->clock.wall -= 5 * S;
        assert_int_equal(bruit_kv_set_wall_clock(w->nodes[2].engine, read_true_time, w), 0);
    }
    kv_put(w, 2, "x", "right");
    for (uint32_t i = 0; i < story.later_writes; i++)
        kv_put(w, 2, i % 2 == 0 ? "a" : "b", "more");
    world_run(w, 60 * S);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 2 + seed / 16 % 2, 0), 0);
    world_run(w, 60 * S);
    bool is_kept = kv_all_equal(w) && kv_has(w, 0, "x", "right");
    bool has_forked = kv_stat(w, 0).forks > 0;
    world_free(w);
    return is_kept && !has_forked;
}

static void expect_no_loss(enum jump jump)
{
    for (uint32_t seed = 0; seed < 32; seed++) {
        struct rollback story = {jump, 1 + seed % 2, seed / 2 % 2 == 1, seed / 4 % 4};
        if (!keeps_rolled_back_write(seed, story))
            fail_msg("seed %u has lost the write, or given a dot twice", seed);
    }
}

static void test_a_write_after_a_stall_stays(void **state)
{
    (void)state;
    expect_no_loss(BOTH_CLOCKS);
}

static void test_a_write_after_a_jump_of_the_wall_clock_stays(void **state)
{
    (void)state;
    expect_no_loss(WALL_CLOCK);
}

/* Returns whether the next write of n0 has a new actor, after its wall clock was set so far ahead. */
static bool renews_at(struct world *w, uint64_t ahead)
{
    uint64_t before = kv_stat(w, 0).actor;
    kv_tell_time(w, 0, ahead);
    kv_put(w, 0, "k", "v");
    return kv_stat(w, 0).actor != before;
}

/* A busy machine has writes that wait for the disk. They stay hidden, and do not delay the new actor. */
static void test_a_waiting_write_does_not_keep_the_actor(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(1, 2, NULL, true);
    w->disk_delay = 40 * S;
    kv_put(w, 0, "waits", "1");
    uint64_t former = kv_stat(w, 0).actor;
    assert_true(renews_at(w, 10 * S));
    kv_tell_time(w, 0, 20 * S);
    assert_int_equal(kv_put_how(w, 0, "third", "3", NULL, NULL), BRUIT_EFULL);
    kv_put(w, 1, "other", "2");
    world_run(w, 39 * S);
    assert_null(kv_get(w, 1, "waits"));
    assert_int_equal(br_kv_context_last(&br_kv_of(w->nodes[1].engine)->store.context, former), 0);
    w->disk_delay = 5 * MS;
    world_run(w, 60 * S);
    assert_true(renews_at(w, 20 * S));
    world_run(w, 30 * S);
    assert_true(kv_has(w, 1, "waits", "1"));
    assert_true(kv_all_equal(w));
    world_free(w);
}

static bool is_exposed(const struct world *w, uint64_t actor, uint64_t counter)
{
    return br_kv_is_exposed(br_kv_of(w->nodes[0].engine), (struct br_kv_dot){actor, counter});
}

/* The time jumps again and again, each time while two writes wait. Each may be seen from when it is durable. */
static void test_the_writes_of_each_former_actor_show_one_by_one(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(1, 2, NULL, true);
    w->disk_delay = 400 * MS;
    for (uint64_t round = 1; round <= 3; round++) {
        kv_put(w, 0, "first", "1");
        struct bruit_kv_stat former = kv_stat(w, 0);
        world_run(w, 100 * MS);
        kv_put(w, 0, "second", "2");
        world_run(w, 100 * MS);
        assert_true(renews_at(w, round * 10 * S));
        world_run(w, 150 * MS);
        for (int durable = 0; durable <= 3; durable++) {
            assert_int_equal(is_exposed(w, former.actor, former.counter), durable >= 1);
            assert_int_equal(is_exposed(w, former.actor, former.counter + 1), durable >= 2);
            assert_int_equal(is_exposed(w, kv_stat(w, 0).actor, 1), durable >= 3);
            world_run(w, 100 * MS);
        }
    }
    world_run(w, 5 * S);
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* The writes spread from memory then, so the next jump finds nothing that waits. */
static void test_a_disk_that_fails_ends_the_wait_of_a_former_actor(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(1, 2, NULL, true);
    w->disk_delay = 400 * MS;
    w->nodes[0].disk_error = BRUIT_EIO;
    kv_put(w, 0, "waits", "1");
    assert_true(renews_at(w, 10 * S));
    world_run(w, 2 * S);
    assert_true(kv_has(w, 1, "waits", "1"));
    w->nodes[0].disk_error = 0;
    world_run(w, 30 * S);
    kv_put(w, 0, "waits", "2");
    assert_true(renews_at(w, 20 * S));
    world_run(w, 2 * S);
    assert_true(kv_has(w, 1, "waits", "2"));
    world_free(w);
}

/* The peer holds the last write, and a stop must still hand over the one that the actor before has made. */
static void test_a_new_actor_does_not_confirm_earlier_writes(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(3, 2, NULL, false);
    struct br_kv *kv = br_kv_of(w->nodes[0].engine);
    struct br_kv_context *theirs = &br_kv_of(w->nodes[1].engine)->store.context;
    world_partition(w, 1, true);
    kv_put(w, 0, "earlier", "1");
    assert_true(renews_at(w, 10 * S));
    struct br_kv_dot last = {kv->store.actor, 1};
    assert_int_equal(br_kv_context_reserve(theirs, &last, 1), BR_KV_ACCEPTED);
    (void)br_kv_context_add(theirs, last); /* returns the place of the actor */
    br_kv_flush_on_context(kv, theirs);
    assert_true(kv->handover.unconfirmed > 0);
    world_free(w);
}

/* A clock that is set back and forth by a minute must not fill the context, nor hide a longer jump. */
static void test_repeated_jumps_cost_few_actors(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(2, 1, NULL, false);
    kv_put(w, 0, "k", "v");
    assert_false(renews_at(w, 2 * S));
    assert_true(renews_at(w, 4 * S + 1));
    uint32_t actors = 1;
    for (uint32_t i = 1; i <= 200; i++)
        actors += renews_at(w, i % 2 * 60 * S);
    assert_int_equal(actors, 40);
    assert_true(renews_at(w, 65 * S));
    world_free(w);
}

static uint64_t read_standing_time(void *context)
{
    (void)context;
    return UINT64_C(1700000000) * S;
}

/* The disk dates an expiry by this time. */
static void test_a_jump_of_the_clock_does_not_move_the_wall_time(void **state)
{
    struct world *w = kv_cluster_with(1, 2, NULL, true);
    struct bruit_engine *engine = w->nodes[1].engine;
    (void)state;
    assert_int_equal(bruit_kv_set_wall_clock(engine, read_standing_time, NULL), 0);
    bruit_kv_wall_time(engine, read_standing_time(NULL), w->now);
    w->now += 600 * S;
    (void)bruit_tick(engine, w->now);
    assert_int_equal(br_kv_clock_wall(&br_kv_of(engine)->clock, w->now), read_standing_time(NULL));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write_after_a_stall_stays),
        cmocka_unit_test(test_a_write_after_a_jump_of_the_wall_clock_stays),
        cmocka_unit_test(test_a_waiting_write_does_not_keep_the_actor),
        cmocka_unit_test(test_the_writes_of_each_former_actor_show_one_by_one),
        cmocka_unit_test(test_a_disk_that_fails_ends_the_wait_of_a_former_actor),
        cmocka_unit_test(test_a_new_actor_does_not_confirm_earlier_writes),
        cmocka_unit_test(test_repeated_jumps_cost_few_actors),
        cmocka_unit_test(test_a_jump_of_the_clock_does_not_move_the_wall_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
