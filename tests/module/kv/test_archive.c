/* No writer is forgotten: long absences, old disks of earlier releases, and machines that are rolled back. */
#include "module/kv/core.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define MONTH (30 * 86400 * S)

static struct world *archiving_cluster(uint64_t seed, uint32_t count)
{
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.actors_kept = 0;
    return kv_cluster_with(seed, count, &options, true);
}

static void add_past_writers(struct world *w, uint32_t node, uint64_t first, uint32_t count)
{
    struct br_kv *kv = br_kv_of(w->nodes[node].engine);
    for (uint64_t actor = first; actor < first + count; actor++)
        assert_int_equal(br_kv_archive_add(&kv->store.context.archive, actor, (struct br_kv_run){1, 3}),
                         BR_KV_ACCEPTED);
    br_kv_actors_archive(kv);
    world_settle(w, node);
}

/* Two members miss a delete, return with a wrong clock, and meet only each other for minutes. */
static void test_a_returning_pair_revives_nothing(void **state)
{
    (void)state;
    struct world *w = archiving_cluster(1, 5);
    kv_put(w, 4, "feature", "on");
    world_run(w, 15 * S);
    for (uint32_t i = 2; i < 5; i++)
        world_kill(w, i);
    kv_delete(w, 0, "feature");
    world_run(w, 90 * S);
    assert_int_equal(kv_stat(w, 0).archived, 2); /* the writer, and the member that deleted */
    world_kill(w, 0);                            /* the archive must come from the disks */
    world_kill(w, 1);
    kv_restart(w, 0, 0);
    kv_restart(w, 1, 0);
    world_partition(w, 2, true);
    kv_restart(w, 2, 2);
    kv_restart(w, 3, 2);
    kv_tell_time(w, 2, MONTH);
    kv_put(w, 2, "new", "yes");
    world_run(w, 300 * S);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    for (uint32_t i = 0; i < 600; i++) {
        world_run(w, 100 * MS);
        assert_null(kv_get(w, 0, "feature"));
    }
    assert_true(kv_all_equal(w));
    assert_true(kv_has(w, 0, "new", "yes"));
    world_free(w);
}

static void test_a_comparison_of_archives_costs_their_difference(void **state)
{
    (void)state;
    struct world *w = archiving_cluster(2, 1);
    kv_put(w, 0, "k", "v");
    add_past_writers(w, 0, 1, 100000);
    kv_start(w, world_add(w));
    world_run(w, 2 * S);
    assert_int_equal(kv_stat(w, 1).archived, 100000);
    assert_true(kv_has(w, 1, "k", "v"));
    uint64_t before = kv_bytes_sent(w, 0) + kv_bytes_sent(w, 1);
    add_past_writers(w, 1, 200000, 10);
    world_run(w, 30 * S);
    assert_int_equal(kv_stat(w, 0).archived, 100010);
    assert_in_range(kv_bytes_sent(w, 0) + kv_bytes_sent(w, 1) - before, 1, 20000);
    world_kill(w, 1);
    kv_restart(w, 1, 1);
    assert_int_equal(kv_stat(w, 1).archived, 100010);
    world_free(w);
}

static void test_malformed_ranges_add_nothing(void **state)
{
    (void)state;
    static const struct bruit_bytes bad[] = {
        {(const uint8_t *)"\0\0\0\0\0\0\0\1", 8},                      /* cut off */
        {(const uint8_t *)"\0\0\0\0\0\0\0\1\0", 9},                    /* no write */
        {(const uint8_t *)"\0\0\0\0\0\0\0\1\5\3", 10},                 /* ends before it begins */
        {(const uint8_t *)"\0\0\0\0\0\0\0\2\2\0\0\0\0\0\0\0\1\2", 18}, /* descends */
        {(const uint8_t *)"\377\0\0\0\0\0\0\1\2", 9},                  /* another bucket */
    };
    struct world *w = archiving_cluster(3, 1);
    struct br_kv_archive *archive = &br_kv_of(w->nodes[0].engine)->store.context.archive;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_int_equal(br_kv_archive_merge(archive, br_kv_bucket_path(0), bad[i]), BR_KV_MALFORMED);
    assert_int_equal(archive->count, 0);
    world_free(w);
}

/* n1 and n2 go on as one writer, like two copies of a running machine. n2 and n3 are cut off from the others. */
static struct world *forked_cluster(uint64_t seed)
{
    struct world *w = archiving_cluster(seed, 4);
    kv_put(w, 1, "first", "1");
    world_run(w, 15 * S);
    struct br_kv *copy = br_kv_of(w->nodes[2].engine);
    br_kv_store_set_actor(&copy->store, kv_stat(w, 1).actor);
    copy->waits.durable = copy->store.counter;
    copy->actors.is_drawn = true;
    world_partition(w, 2, true);
    return w;
}

static void heal_after_a_minute(struct world *w)
{
    world_run(w, 60 * S);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, 60 * S);
    assert_true(kv_all_equal(w));
}

/* `other_key` may be the same key. */
static void expect_both_twins(uint64_t seed, const char *other_key, uint32_t values)
{
    struct world *w = forked_cluster(seed);
    kv_put(w, 1, "x", "left");
    world_run(w, S);
    kv_put(w, 2, other_key, "right");
    heal_after_a_minute(w);
    uint64_t forks = 0;
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(kv_stat(w, i).values, 3);
        assert_int_equal(kv_siblings(w, i, "x"), values);
        assert_true(kv_has(w, i, other_key, "right"));
        forks += kv_stat(w, i).forks;
    }
    assert_true(forks > 0);
    kv_delete(w, 0, "x");
    world_run(w, 60 * S);
    assert_null(kv_get(w, 3, "x"));
    world_free(w);
}

static void test_two_writes_with_one_dot_both_stay(void **state)
{
    (void)state;
    expect_both_twins(4, "y", 1);
    expect_both_twins(5, "x", 2);
}

/* No two values with one dot are left: each copy has replaced the twin of the other's value. */
static void test_a_value_stays_although_its_twin_was_replaced(void **state)
{
    (void)state;
    for (uint64_t seed = 10; seed < 14; seed++) {
        struct world *w = forked_cluster(seed);
        kv_put(w, 2, "y", "right");
        kv_put(w, 2, "z", "1");
        kv_put(w, 1, "x", "1");
        kv_put(w, 1, "x", "left");
        world_run(w, S);
        kv_delete(w, 3, "z");
        heal_after_a_minute(w);
        assert_true(kv_has(w, 0, "x", "left"));
        assert_true(kv_has(w, 0, "y", "right"));
        world_free(w);
    }
}

/* n1 has written "x" under the dot that n2 will give next, and n0 has replaced that value. */
static struct world *cluster_with_a_replaced_twin(uint64_t seed)
{
    struct world *w = forked_cluster(seed);
    kv_put(w, 1, "x", "left");
    world_run(w, S);
    kv_put(w, 0, "x", "later");
    world_run(w, S);
    return w;
}

/* Gossip brings the write of n2 to members that name its dot as replaced. It is the latest, so it must win. */
static void test_a_write_under_a_replaced_dot_stays(void **state)
{
    (void)state;
    struct world *w = cluster_with_a_replaced_twin(20);
    world_partition(w, 2, false);
    kv_put(w, 2, "x", "right");
    world_run(w, 500 * MS);
    assert_true(kv_has(w, 0, "x", "right"));
    world_free(w);
}

struct rollback {
    uint32_t lost_writes;  /* of "x" by n1, which n2 does not know */
    bool is_deleted;       /* n0 then deletes "x" instead of replacing it */
    uint32_t later_writes; /* of n2 after its own "x" */
};

static bool keeps_rolled_back_write(uint64_t seed, struct rollback story)
{
    struct world *w = forked_cluster(seed);
    for (uint32_t i = 0; i < story.lost_writes; i++)
        kv_put(w, 1, "x", "left");
    world_run(w, S);
    if (story.is_deleted)
        kv_delete(w, 0, "x");
    else
        kv_put(w, 0, "x", "later");
    world_run(w, S);
    world_kill(w, 1);
    world_kill(w, 3);
    kv_put(w, 2, "x", "right");
    for (uint32_t i = 0; i < story.later_writes; i++)
        kv_put(w, 2, i % 2 == 0 ? "a" : "b", "more");
    world_run(w, 60 * S);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, 60 * S);
    bool is_kept = kv_all_equal(w) && kv_has(w, 0, "x", "right");
    world_free(w);
    return is_kept;
}

/*
 * Only n2 holds its write. Mostly n2 has made as many writes as n0 has seen, or more, so only the timestamp that n0 has
 * heard shows the fork. The seed decides who begins the first comparison; each of the 16 stories has 8 seeds.
 */
static void test_a_rolled_back_writer_keeps_its_write(void **state)
{
    (void)state;
    for (uint32_t seed = 0; seed < 128; seed++) {
        struct rollback story = {
            .lost_writes = 1 + seed % 2, .is_deleted = seed / 2 % 2 == 1, .later_writes = seed / 4 % 4};
        if (!keeps_rolled_back_write(seed, story))
            fail_msg("seed %u has lost the write", seed);
    }
}

/* The second write of n1 names all lower counters of its actor on that key. Only n2 knows of the fork in time. */
static void test_a_known_fork_survives_restarts_and_guards_values(void **state)
{
    (void)state;
    struct world *w = forked_cluster(14);
    uint64_t actor = kv_stat(w, 1).actor;
    kv_put(w, 2, "x", "right");
    for (uint32_t i = 0; i < 3; i++)
        kv_put(w, 1, "x", "left");
    world_run(w, S);
    assert_int_equal(br_kv_fork_mark(br_kv_of(w->nodes[2].engine), actor), 0);
    world_settle(w, 2);
    world_run(w, 100 * MS);
    world_kill(w, 2);
    kv_restart(w, 2, 3);
    heal_after_a_minute(w);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(kv_siblings(w, i, "x"), 2);
        assert_true(br_kv_is_forked(br_kv_of(w->nodes[i].engine), actor));
    }
    struct bruit_kv_entry entry; /* a write of what was read frees the bytes that it is given */
    assert_int_equal(bruit_kv_get(w->nodes[0].engine, world_bytes("first"), 0, &entry), 0);
    assert_int_equal(bruit_kv_put(w->nodes[0].engine, entry.key, entry.value, NULL, NULL, w->now), 0);
    kv_delete(w, 0, "x");
    world_run(w, 60 * S);
    assert_true(kv_all_equal(w));
    assert_true(kv_has(w, 3, "first", "1"));
    assert_int_equal(kv_stat(w, 3).values, 1);
    world_free(w);
}

/* Restarts a member with its records, and the record "a" that release 0.2 wrote a month ago. */
static void restart_as_old_disk(struct world *w, uint32_t node, struct br_kv_dot seen)
{
    uint8_t bytes[64];
    struct br_writer record;
    br_writer_init(&record, bytes, sizeof bytes);
    uint64_t synced_ms = (UINT64_C(1700000000) * S - MONTH) / MS;
    br_kv_write_actor_record(&record, &(struct br_kv_actor_record){seen.actor, seen.counter, synced_ms});
    kv_restart(w, node, node);
    assert_int_equal(bruit_kv_load(w->nodes[node].engine, world_bytes("a"), br_writer_bytes(&record)), 0);
    world_settle(w, node);
}

/* The cluster forgot a writer before its upgrade. Two old disks with its value meet each other first, and restart. */
static void test_old_disks_are_checked_once(void **state)
{
    (void)state;
    struct world *w = kv_cluster_with(6, 3, NULL, true);
    kv_put(w, 0, "forgotten", "x");
    world_run(w, 15 * S);
    world_kill(w, 0);
    world_kill(w, 2);
    kv_put(w, 1, "unseen", "y");
    world_run(w, S);
    struct br_kv_dot unseen = {kv_stat(w, 1).actor, 0};
    world_kill(w, 1);
    world_run(w, 60 * S);
    restart_as_old_disk(w, 1, unseen);
    restart_as_old_disk(w, 2, (struct br_kv_dot){7, 0});
    assert_int_equal(world_join(w, 2, 1), 0);
    world_run(w, 300 * S);
    world_kill(w, 1);
    kv_restart(w, 1, 2);
    uint32_t current = world_add(w);
    assert_int_equal(world_start(w, current), 0);
    assert_int_equal(bruit_kv_load(w->nodes[current].engine, world_bytes("f"), world_bytes("\1")), 0);
    assert_int_equal(world_join(w, current, 1), 0);
    for (uint32_t i = 0; i < 600; i++) {
        world_run(w, 100 * MS);
        assert_null(kv_get(w, current, "forgotten"));
    }
    assert_true(kv_all_equal(w));
    assert_int_equal(kv_stat(w, 1).resets, 1);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_returning_pair_revives_nothing),
        cmocka_unit_test(test_a_comparison_of_archives_costs_their_difference),
        cmocka_unit_test(test_malformed_ranges_add_nothing),
        cmocka_unit_test(test_two_writes_with_one_dot_both_stay),
        cmocka_unit_test(test_a_value_stays_although_its_twin_was_replaced),
        cmocka_unit_test(test_a_write_under_a_replaced_dot_stays),
        cmocka_unit_test(test_a_rolled_back_writer_keeps_its_write),
        cmocka_unit_test(test_a_known_fork_survives_restarts_and_guards_values),
        cmocka_unit_test(test_old_disks_are_checked_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
