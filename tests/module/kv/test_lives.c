/* An owned value lasts exactly as long as the life that it was written for, even if clocks differ. */
#include "module/kv/core.h"
#include "module/kv_hidden.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

#define NODES 3
#define STEPS 30

static uint32_t draw(struct world *w, uint32_t bound)
{
    return br_rng_below(&w->rng, bound);
}

static struct world *start_cluster(uint64_t seed, bool watches, bool has_disks)
{
    struct world *w = kv_world(seed);
    w->config.watch = watches ? BRUIT_WATCH_ON : BRUIT_WATCH_OFF;
    w->has_disks = w->config.has_store = has_disks;
    for (uint32_t i = 0; i < NODES; i++)
        kv_start(w, world_add(w));
    assert_true(world_wait_all_alive(w, 5 * S));
    world_run(w, 5 * S);
    return w;
}

static void put_for(struct world *w, uint32_t writer, uint32_t owner, const char *key)
{
    struct bruit_kv_write how = {
        .struct_size = sizeof how, .lifetime = BRUIT_KV_OWNED, .owner = world_bytes(w->nodes[owner].name)};
    assert_int_equal(kv_put_how(w, writer, key, "x", &how, NULL), 0);
}

static uint32_t count_shown(struct world *w, uint32_t node)
{
    struct bruit_kv_entry entry = {0};
    uint32_t count = 0;
    while (bruit_kv_list(w->nodes[node].engine, bruit_text(""), entry.key, &entry))
        count++;
    return count;
}

/* The new process has the time of today; the others may be ahead of it. */
static void restart(struct world *w, uint32_t node, bool is_announced)
{
    if (is_announced) {
        assert_int_equal(bruit_announce_restart(w->nodes[node].engine, w->now), 0);
        world_settle(w, node);
        world_run(w, BRUIT_RESTART_LEAD);
    }
    world_kill(w, node);
    kv_restart(w, node, (node + 1) % NODES);
}

static void test_a_full_successor_ends_the_values_of_its_predecessor(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, false);
    char key[16];
    kv_put_many(w, 0, 0, 1000, 10);
    for (unsigned i = 0; i < 20; i++) {
        (void)snprintf(key, sizeof key, "owned%u", i);
        put_for(w, 2, 2, key);
    }
    world_run(w, 5 * S);
    assert_int_equal(kv_stat(w, 0).keys, 1020);
    restart(w, 2, false);
    assert_int_equal(bruit_kv_set_limits(w->nodes[2].engine, 100, 1000000), 0);
    world_run(w, 20 * S);
    assert_int_equal(kv_stat(w, 2).limit, BRUIT_KV_LIMIT_KEYS);
    assert_int_equal(count_shown(w, 0), 1000);
    world_free(w);
}

static void run_lives(uint64_t seed, bool watches, bool has_disks)
{
    static const uint64_t leads[] = {0, 20 * S, 7200 * S};
    struct world *w = start_cluster(seed, watches, has_disks);
    struct {
        char key[12];
        uint32_t owner;
        bool has_ended;
    } values[STEPS];
    for (uint32_t step = 0; step < STEPS; step++) {
        uint32_t node = draw(w, NODES), writer = draw(w, NODES);
        bool restarts = draw(w, 3) == 0, is_announced = draw(w, 2) == 0;
        if (restarts)
            restart(w, node, is_announced);
        for (uint32_t i = 0; i < step; i++)
            values[i].has_ended |= restarts && values[i].owner == node && !(is_announced && has_disks);
        world_run(w, 2 * S);
        (void)snprintf(values[step].key, sizeof values[step].key, "k%u", (unsigned)step);
        values[step].owner = node;
        values[step].has_ended = false;
        kv_tell_time(w, writer, leads[draw(w, 3)]);
        put_for(w, writer, node, values[step].key);
        world_run(w, 12 * S);
        for (uint32_t i = 0; i <= step; i++)
            if (kv_has(w, draw(w, NODES), values[i].key, "x") == values[i].has_ended)
                fail_msg("seed %llu, step %u: %s %s", (unsigned long long)seed, step, values[i].key,
                         values[i].has_ended ? "has outlived its owner" : "is gone while its owner lives");
    }
    world_free(w);
}

static void test_values_end_with_their_life_under_any_clocks(void **state)
{
    (void)state;
    const char *given = getenv("BRUIT_TEST_SEED");
    uint64_t first = given == NULL ? 1 : strtoull(given, NULL, 10);
    for (uint64_t seed = first; seed < first + 8; seed++)
        run_lives(seed, seed % 4 != 0, seed / 4 % 2 == 0);
}

/* A writer is cut off. Its value for n1 arrives long after n1 has restarted and synced, and still ends. */
static void test_a_late_value_of_an_earlier_life_ends(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, false);
    world_partition(w, 1, true);
    kv_tell_time(w, 0, 600 * S);
    put_for(w, 0, 1, "late");
    restart(w, 1, false);
    world_run(w, 2 * S);
    world_partition(w, 1, false);
    assert_true(kv_has(w, 0, "late", "x"));
    world_run(w, 5 * S);
    assert_true(world_wait_all_alive(w, 120 * S));
    world_run(w, 25 * S);
    assert_null(kv_get(w, 0, "late"));
    world_free(w);
}

static uint32_t life_seen_by(struct world *w, uint32_t observer, uint32_t node)
{
    const struct bruit_engine *engine = w->nodes[observer].engine;
    return br_kv_life_of_owner(br_kv_of(engine), world_bytes(w->nodes[node].name)).number;
}

/* n0 knows the new process of n1, and writes for it. The rumour is lost, so the first sync brings the value. */
static void test_a_value_for_the_new_life_stays_if_the_first_sync_brings_it(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, false);
    put_for(w, 0, 1, "old");
    world_run(w, S);
    world_kill(w, 1);
    kv_restart(w, 1, 0);
    while (life_seen_by(w, 0, 1) != life_seen_by(w, 1, 1))
        world_run(w, MS / 10);
    world_cut(w, 1, 0, true);
    world_cut(w, 1, 2, true);
    put_for(w, 0, 1, "new");
    world_run(w, 2 * S);
    world_cut(w, 1, 0, false);
    world_cut(w, 1, 2, false);
    world_run(w, 30 * S);
    for (uint32_t node = 0; node < NODES; node++)
        assert_true(kv_has(w, node, "new", "x") && kv_get(w, node, "old") == NULL);
    world_free(w);
}

/* A second process starts from a copy of the disk of n1, which lives on, and tries to join under its name. */
static void test_a_twin_ends_no_value_of_the_holder_of_its_name(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, true);
    put_for(w, 1, 1, "held");
    world_run(w, S);
    uint32_t twin = world_add(w);
    const struct world_node *holder = &w->nodes[1];
    w->nodes[twin].config.name = world_bytes(holder->name);
    w->nodes[twin].loads_other_records = true;
    assert_int_equal(world_start(w, twin), 0);
    struct bruit_engine *engine = w->nodes[twin].engine;
    for (size_t i = 0; i < holder->record_count; i++) {
        const struct world_record *record = &holder->records[i];
        struct bruit_bytes key = {record->bytes, record->key_size};
        struct bruit_bytes value = {record->bytes + record->key_size, record->value_size};
        assert_int_equal(bruit_kv_load(engine, key, value), 0);
    }
    assert_int_equal(bruit_kv_expect_join(engine, true, w->now), 0);
    world_settle(w, twin);
    assert_int_equal(world_join(w, twin, 0), 0);
    world_run(w, 60 * S);
    assert_null(kv_get(w, twin, "held"));
    assert_int_equal(kv_stat(w, twin).tombstones, 0);
    for (uint32_t node = 0; node < NODES; node++)
        assert_true(kv_has(w, node, "held", "x"));
    world_free(w);
}

/* n1 crashes, and announces a restart while its new process still waits for the cluster. */
static void test_a_restart_before_the_first_sync_continues_no_earlier_life(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, true);
    put_for(w, 1, 1, "old");
    world_run(w, S);
    world_cut(w, 1, 0, true);
    world_cut(w, 1, 2, true);
    restart(w, 1, false);
    world_run(w, S);
    world_cut(w, 1, 0, false);
    world_cut(w, 1, 2, false);
    restart(w, 1, true);
    world_run(w, 15 * S);
    for (uint32_t node = 0; node < NODES; node++)
        assert_null(kv_get(w, node, "old"));
    world_free(w);
}

static void isolate(struct world *w, uint32_t node, bool is_cut)
{
    for (uint32_t other = 0; other < NODES; other++)
        if (other != node)
            world_cut(w, node, other, is_cut);
}

/* n1 starts where it reaches nobody, and waits for its seed. */
static void start_in_vain(struct world *w)
{
    isolate(w, 1, true);
    kv_restart(w, 1, 1);
    assert_int_equal(bruit_kv_expect_join(w->nodes[1].engine, true, w->now), 0);
    world_settle(w, 1);
    world_run(w, 2 * S);
}

static void stop(struct world *w, uint32_t node)
{
    assert_int_equal(bruit_announce_restart(w->nodes[node].engine, w->now), 0);
    world_settle(w, node);
    world_run(w, BRUIT_RESTART_LEAD);
    world_kill(w, node);
}

static void expect_after_start(struct world *w, const char *key, bool is_kept)
{
    isolate(w, 1, false);
    kv_restart(w, 1, 0);
    world_run(w, 15 * S);
    for (uint32_t node = 0; node < NODES; node++)
        assert_int_equal(kv_has(w, node, key, "x"), is_kept);
}

/* The next process knows an ended value by a mark in its record. These records fill the disk's queue twice. */
static void test_an_orderly_restart_brings_no_large_ended_values_back(void **state)
{
    (void)state;
    static char large[60000];
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_OWNED};
    struct world *w = start_cluster(1, true, true);
    memset(large, 'x', sizeof large - 1);
    isolate(w, 1, true);
    for (unsigned i = 0; i < 2 * BRUIT_STORE_QUEUE_MAX / sizeof large; i++) {
        char key[8];
        (void)snprintf(key, sizeof key, "k%u", i);
        assert_int_equal(kv_put_how(w, 1, key, large, &how, NULL), 0);
        world_run(w, 2 * w->disk_delay);
    }
    restart(w, 1, false);
    put_for(w, 1, 1, "new");
    w->disk_delay = 400 * MS;
    struct bruit_engine *engine = w->nodes[1].engine;
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    world_settle(w, 1);
    while (br_kv_of(engine)->owned.record != BR_KV_RESTART_WRITTEN)
        world_run(w, MS);
    world_run(w, w->disk_delay);
    world_kill(w, 1);
    expect_after_start(w, "new", true);
    assert_int_equal(count_shown(w, 0), 1);
    world_free(w);
}

static void test_a_leave_takes_back_the_announcement_of_its_own_process(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, false, true);
    put_for(w, 1, 1, "job");
    world_run(w, S);
    assert_int_equal(bruit_announce_restart(w->nodes[1].engine, w->now), 0);
    assert_int_equal(bruit_leave(w->nodes[1].engine, 5 * S, w->now), 0);
    world_run(w, 5 * S);
    world_kill(w, 1);
    expect_after_start(w, "job", false);
    world_free(w);
}

static void test_only_a_process_that_has_served_uses_an_announcement_up(void **state)
{
    (void)state;
    enum { FAILS, GIVES_UP, WRITES };
    for (int course = FAILS; course <= WRITES; course++) {
        struct world *w = start_cluster(1, true, true);
        put_for(w, 1, 1, "job");
        world_run(w, S);
        stop(w, 1);
        start_in_vain(w);
        if (course == WRITES)
            put_for(w, 1, 1, "other");
        world_run(w, course == GIVES_UP ? 35 * S : S);
        world_kill(w, 1);
        expect_after_start(w, "job", course == FAILS);
        world_free(w);
    }
}

/* The disk of n1 has the value, or lacks it. */
static void test_a_process_that_never_met_its_cluster_passes_no_crashed_life_on(void **state)
{
    (void)state;
    for (int is_on_disk = 0; is_on_disk <= 1; is_on_disk++) {
        struct world *w = start_cluster(1, is_on_disk, true);
        put_for(w, 0, is_on_disk ? 1 : 0, "first");
        world_run(w, S);
        world_kill(w, 1);
        put_for(w, 0, 1, "job");
        world_run(w, S);
        start_in_vain(w);
        stop(w, 1);
        expect_after_start(w, "job", false);
        world_free(w);
    }
}

static void test_an_unsynced_process_passes_on_what_it_has_written(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, true);
    put_for(w, 0, 1, "old");
    world_run(w, S);
    world_kill(w, 1);
    start_in_vain(w);
    put_for(w, 1, 1, "new");
    stop(w, 1);
    expect_after_start(w, "new", true);
    assert_null(kv_get(w, 0, "old"));
    world_free(w);
}

/* Returns when the others have forgotten n1, so that only its disk knows its life. */
static void restart_slowly(struct world *w)
{
    stop(w, 1);
    world_run(w, 50 * S);
    kv_restart(w, 1, 2);
    world_run(w, 5 * S);
}

/* n0 is cut off with a value for n1, which restarts again and again. Only a crash before that ends the value. */
static void test_a_late_value_outlasts_any_number_of_announced_restarts(void **state)
{
    (void)state;
    static const struct {
        uint32_t restarts;
        bool has_crashed;
    } courses[] = {{2, false}, {4, true}, {34, false}};
    for (size_t i = 0; i < sizeof courses / sizeof courses[0]; i++) {
        struct world *w = start_cluster(1, true, true);
        isolate(w, 0, true);
        put_for(w, 0, 1, "late");
        if (courses[i].has_crashed)
            restart(w, 1, false);
        for (uint32_t round = 0; round < courses[i].restarts; round++)
            restart_slowly(w);
        isolate(w, 0, false);
        assert_true(world_wait_all_alive(w, 120 * S));
        world_run(w, 25 * S);
        for (uint32_t node = 0; node < NODES; node++)
            assert_int_equal(kv_has(w, node, "late", "x"), !courses[i].has_crashed);
        world_free(w);
    }
}

/* n0 writes for n1, which has just ended. The process in the middle reaches nobody. */
static void test_a_process_that_never_synced_passes_the_life_of_its_predecessor_on(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, true);
    stop(w, 1);
    put_for(w, 0, 1, "job");
    start_in_vain(w);
    stop(w, 1);
    world_run(w, 50 * S);
    isolate(w, 1, false);
    kv_restart(w, 1, 0);
    world_run(w, 45 * S);
    for (uint32_t node = 0; node < NODES; node++)
        assert_true(kv_has(w, node, "job", "x"));
    world_free(w);
}

/* The disk of n1 fails before SIGTERM. The values stay only if it still takes the announcement. */
static void test_a_failed_disk_keeps_the_values_if_it_takes_the_announcement(void **state)
{
    (void)state;
    static const char *const keys[] = {"own", "given", "unsaved"};
    for (int takes_announcement = 0; takes_announcement <= 1; takes_announcement++) {
        struct world *w = start_cluster(1, true, true);
        put_for(w, 1, 1, "own");
        put_for(w, 0, 1, "given");
        world_run(w, S);
        w->nodes[1].disk_error = BRUIT_EFULL;
        put_for(w, 1, 1, "unsaved");
        world_run(w, 2 * S);
        w->nodes[1].disk_error = takes_announcement ? 0 : BRUIT_EFULL;
        stop(w, 1);
        world_run(w, takes_announcement ? 100 * S : S);
        w->nodes[1].disk_error = 0;
        kv_restart(w, 1, 1);
        assert_int_equal(bruit_kv_expect_join(w->nodes[1].engine, true, w->now), 0);
        assert_int_equal(world_join(w, 1, 0), 0);
        world_run(w, 60 * S);
        for (uint32_t i = 0; i < 3 * NODES; i++)
            assert_int_equal(kv_has(w, i / 3, keys[i % 3], "x"), takes_announcement);
        world_free(w);
    }
}

static void restart_expecting(struct world *w, uint32_t node)
{
    kv_restart(w, node, node);
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
}

/* The cluster hears the announcement of n1, but not of the successors that crash. The first of them has served. */
static void test_a_crash_that_the_cluster_has_missed_uses_an_announcement_up(void **state)
{
    (void)state;
    for (unsigned crashes = 1; crashes <= 2; crashes++) {
        struct world *w = start_cluster(1, true, true);
        put_for(w, 1, 1, "first");
        world_run(w, S);
        stop(w, 1);
        world_partition(w, 1, true);
        for (unsigned i = 0; i < crashes; i++) {
            restart_expecting(w, 1);
            if (i == 0)
                put_for(w, 1, 1, "second");
            world_run(w, S);
            world_kill(w, 1);
        }
        world_partition(w, 1, false);
        restart_expecting(w, 1);
        assert_int_equal(world_join(w, 1, 0), 0);
        world_run(w, 20 * S);
        for (uint32_t i = 0; i < NODES; i++)
            assert_true(kv_get(w, i, "first") == NULL && kv_get(w, i, "second") == NULL);
        world_free(w);
    }
}

/* The holder of a write that the disk of n1 has missed is away during several restarts and their first syncs. */
static void test_a_write_from_an_outage_outlasts_a_row_of_restarts(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, true);
    stop(w, 0);
    w->nodes[1].disk_error = BRUIT_EFULL;
    put_for(w, 1, 1, "unsaved");
    world_run(w, 2 * S);
    w->nodes[1].disk_error = 0;
    stop(w, 1);
    stop(w, 2);
    kv_restart(w, 0, 0);
    kv_restart(w, 1, 0);
    for (int round = 0; round < 2; round++) {
        world_run(w, 60 * S);
        assert_null(kv_get(w, 1, "unsaved"));
        restart(w, 1, true);
        assert_int_equal(world_join(w, 1, 0), 0);
    }
    kv_restart(w, 2, 0);
    world_run(w, 60 * S);
    for (uint32_t node = 0; node < NODES; node++)
        assert_true(kv_has(w, node, "unsaved", "x"));
    world_free(w);
}

/* n1 has announced a restart. Its next process is not synced, and has not noticed yet that its disk is full. */
static struct world *continue_on_a_full_disk(void)
{
    struct world *w = start_cluster(1, true, true);
    put_for(w, 1, 1, "job");
    world_run(w, S);
    stop(w, 1);
    start_in_vain(w);
    w->nodes[1].disk_error = BRUIT_EFULL;
    return w;
}

/* The disk takes the small writes from now on. n1 ends long before the next test of its disk would end the outage. */
static void expect_used_up(struct world *w)
{
    w->nodes[1].disk_error = 0;
    world_run(w, S);
    assert_true(br_kv_disk_is_failed(&br_kv_of(w->nodes[1].engine)->disk));
    world_kill(w, 1);
    for (size_t i = 0; i < w->nodes[1].record_count; i++)
        assert_int_not_equal(w->nodes[1].records[i].bytes[0], 'r');
    expect_after_start(w, "job", false);
    world_free(w);
}

static void test_a_write_or_a_leave_during_an_outage_uses_an_announcement_up(void **state)
{
    (void)state;
    for (int leaves = 0; leaves <= 1; leaves++) {
        struct world *w = continue_on_a_full_disk();
        kv_put(w, 1, "plain", "x");
        world_run(w, S);
        w->nodes[1].disk_error = 0;
        if (leaves)
            assert_int_equal(bruit_leave(w->nodes[1].engine, 5 * S, w->now), 0);
        else
            put_for(w, 1, 1, "other");
        world_settle(w, 1);
        expect_used_up(w);
    }
}

/* The delete of "r" shares its batch with the write that does not fit. */
static void test_an_announcement_is_used_up_by_the_write_that_begins_an_outage(void **state)
{
    (void)state;
    struct world *w = continue_on_a_full_disk();
    put_for(w, 1, 1, "other");
    world_settle(w, 1);
    expect_used_up(w);
}

/* The disk refuses the delete of "r". Later it passes a test, but has no room for the whole store. */
static void test_an_announcement_is_used_up_after_a_recovery_that_fails(void **state)
{
    (void)state;
    struct world *w = continue_on_a_full_disk();
    const struct br_kv_disk *disk = &br_kv_of(w->nodes[1].engine)->disk;
    put_for(w, 1, 1, "other");
    world_run(w, S);
    w->nodes[1].disk_error = 0;
    world_run(w, disk->try_at - w->now);
    assert_true(disk->state == BR_KV_DISK_FAILED && disk->awaited != 0);
    w->nodes[1].disk_error = BRUIT_EFULL;
    world_run(w, w->disk_delay);
    expect_used_up(w);
}

static void test_an_orderly_restart_keeps_the_values_on_a_disk_that_has_taken_nothing_since_the_last(void **state)
{
    (void)state;
    struct world *w = continue_on_a_full_disk();
    put_for(w, 1, 1, "other");
    world_run(w, 25 * S);
    stop(w, 1);
    w->nodes[1].disk_error = 0;
    expect_after_start(w, "job", true);
    world_free(w);
}

static void test_a_successor_deletes_nothing_and_readers_hide_as_soon_as_they_list_it(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, true);
    put_for(w, 1, 1, "job");
    world_run(w, S);
    restart(w, 1, false);
    while (life_seen_by(w, 0, 1) != life_seen_by(w, 1, 1))
        world_run(w, MS);
    world_run(w, 100 * MS);
    assert_null(kv_get(w, 0, "job"));
    world_run(w, 600 * S);
    for (uint32_t node = 0; node < NODES; node++)
        assert_true(kv_stat(w, node).keys == 1 && count_shown(w, node) == 0);
    assert_true(br_kv_count_hidden(w->nodes[0].engine) == 0);
    assert_true(br_kv_count_returning(w->nodes[0].engine, bruit_text("")) == 0);
    world_free(w);
}

static void test_a_kept_value_shows_as_soon_as_its_owner_is_back(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, true);
    put_for(w, 1, 1, "job");
    world_run(w, S);
    stop(w, 1);
    world_run(w, 90 * S);
    assert_null(kv_get(w, 0, "job"));
    kv_restart(w, 1, 0);
    world_run(w, S);
    assert_true(kv_has(w, 0, "job", "x") && kv_has(w, 2, "job", "x"));
    world_free(w);
}

/* n1 crashes in a loop, and writes new keys each time. */
static void test_an_owner_deletes_its_earlier_lives_when_hidden_values_take_a_quarter_of_a_limit(void **state)
{
    (void)state;
    for (int limits_bytes = 0; limits_bytes <= 1; limits_bytes++) {
        struct world *w = start_cluster(1, true, false);
        for (unsigned crashes = 1; crashes <= 10; crashes++) {
            char key[] = {'k', (char)('a' + crashes), 0}; /* with its value and owner it takes 5 bytes */
            put_for(w, 1, 1, key);
            world_run(w, S);
            restart(w, 1, false);
            struct bruit_engine *engine = w->nodes[1].engine;
            assert_int_equal(bruit_kv_set_limits(engine, limits_bytes ? 999 : 16, limits_bytes ? 80 : 999), 0);
            world_run(w, 15 * S);
            assert_int_equal(kv_stat(w, 0).keys, crashes < 4 ? crashes : 3);
        }
        world_free(w);
    }
}

static void expect_shown_throughout(struct world *w, const char *key, bruit_time duration)
{
    for (bruit_time end = w->now + duration; w->now < end; world_run(w, 10 * MS))
        for (uint32_t node = 0; node < NODES; node++)
            assert_true(kv_has(w, node, key, "x"));
}

static bool has_trait(struct world *w, uint32_t observer, uint32_t node)
{
    const struct bruit_engine *engine = w->nodes[observer].engine;
    return bruit_member_has_trait(engine, bruit_member_find(engine, world_bytes(w->nodes[node].name)),
                                  BRUIT_TRAIT_FILTERING);
}

static void change_restart_record(struct world *w, uint32_t node, uint64_t content)
{
    for (size_t i = 0; i < w->nodes[node].record_count; i++)
        if (w->nodes[node].records[i].key_size == 1 && w->nodes[node].records[i].bytes[0] == 'r')
            br_store_u64(w->nodes[node].records[i].bytes + 2, content);
}

/* The record "r" has a time of release 0.3, no life, or only the last life of a row of restarts of release 0.4. */
static void test_an_upgrade_keeps_the_values_of_earlier_lives_and_no_reader_misses_them(void **state)
{
    (void)state;
    static const uint64_t contents[] = {1700000000 * S, 0, 12345};
    for (size_t i = 0; i < 2 * sizeof contents / sizeof contents[0]; i++) {
        struct world *w = start_cluster(1, true, true);
        put_for(w, 1, 1, "crashed");
        world_run(w, S);
        restart(w, 1, false);
        world_run(w, 5 * S);
        put_for(w, 1, 1, "own");
        put_for(w, 0, 1, "deleted");
        world_run(w, S);
        stop(w, 1);
        put_for(w, 0, 1, "late");
        kv_delete(w, 0, "deleted");
        world_run(w, 2 * S);
        change_restart_record(w, 1, contents[i / 2]);
        kv_restart(w, 1, 0);
        if (i % 2 == 1) /* before it has written anything again */
            restart(w, 1, true);
        expect_shown_throughout(w, "own", 40 * S);
        for (uint32_t node = 0; node < NODES; node++)
            assert_true(has_trait(w, node, 1) && kv_has(w, node, "late", "x") && count_shown(w, node) == 2);
        restart(w, 1, false);
        world_run(w, 2 * S);
        assert_int_equal(count_shown(w, 0), 0);
        world_free(w);
    }
}

static void test_an_owner_keeps_its_values_when_it_switches_watching_off_and_on(void **state)
{
    (void)state;
    struct world *w = start_cluster(1, true, true);
    put_for(w, 1, 1, "own");
    put_for(w, 0, 1, "given");
    world_run(w, S);
    for (int watches = 0; watches <= 1; watches++) {
        w->nodes[1].config.watch = watches ? BRUIT_WATCH_ON : BRUIT_WATCH_OFF;
        restart(w, 1, true);
        expect_shown_throughout(w, "own", 60 * S);
        assert_true(has_trait(w, 0, 1) && kv_has(w, 0, "given", "x"));
    }
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_end_with_their_life_under_any_clocks),
        cmocka_unit_test(test_a_late_value_of_an_earlier_life_ends),
        cmocka_unit_test(test_a_value_for_the_new_life_stays_if_the_first_sync_brings_it),
        cmocka_unit_test(test_a_twin_ends_no_value_of_the_holder_of_its_name),
        cmocka_unit_test(test_a_restart_before_the_first_sync_continues_no_earlier_life),
        cmocka_unit_test(test_an_orderly_restart_brings_no_large_ended_values_back),
        cmocka_unit_test(test_a_leave_takes_back_the_announcement_of_its_own_process),
        cmocka_unit_test(test_only_a_process_that_has_served_uses_an_announcement_up),
        cmocka_unit_test(test_a_process_that_never_met_its_cluster_passes_no_crashed_life_on),
        cmocka_unit_test(test_an_unsynced_process_passes_on_what_it_has_written),
        cmocka_unit_test(test_a_late_value_outlasts_any_number_of_announced_restarts),
        cmocka_unit_test(test_a_process_that_never_synced_passes_the_life_of_its_predecessor_on),
        cmocka_unit_test(test_a_failed_disk_keeps_the_values_if_it_takes_the_announcement),
        cmocka_unit_test(test_a_crash_that_the_cluster_has_missed_uses_an_announcement_up),
        cmocka_unit_test(test_a_write_from_an_outage_outlasts_a_row_of_restarts),
        cmocka_unit_test(test_a_write_or_a_leave_during_an_outage_uses_an_announcement_up),
        cmocka_unit_test(test_an_announcement_is_used_up_by_the_write_that_begins_an_outage),
        cmocka_unit_test(test_an_announcement_is_used_up_after_a_recovery_that_fails),
        cmocka_unit_test(test_an_orderly_restart_keeps_the_values_on_a_disk_that_has_taken_nothing_since_the_last),
        cmocka_unit_test(test_a_full_successor_ends_the_values_of_its_predecessor),
        cmocka_unit_test(test_a_successor_deletes_nothing_and_readers_hide_as_soon_as_they_list_it),
        cmocka_unit_test(test_a_kept_value_shows_as_soon_as_its_owner_is_back),
        cmocka_unit_test(test_an_owner_deletes_its_earlier_lives_when_hidden_values_take_a_quarter_of_a_limit),
        cmocka_unit_test(test_an_upgrade_keeps_the_values_of_earlier_lives_and_no_reader_misses_them),
        cmocka_unit_test(test_an_owner_keeps_its_values_when_it_switches_watching_off_and_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
