/* The rules of docs/spec/counters.md, among whole engines. */
#include "codec/counter/record.h"
#include "module/kv/core.h"
#include "module/kv_hidden.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define HOUR (3600 * S)

static int try_add(struct world *w, uint32_t node, const char *name, int64_t amount, bruit_time ttl,
                   struct bruit_counter *out)
{
    int error = bruit_counter_add(w->nodes[node].engine, bruit_text(name), amount, ttl, out, w->now);
    if (error == 0 && out->starts_batch)
        world_settle(w, node);
    return error;
}

static int64_t add(struct world *w, uint32_t node, const char *name, int64_t amount, bruit_time ttl)
{
    struct bruit_counter counter;
    assert_int_equal(try_add(w, node, name, amount, ttl, &counter), 0);
    return counter.count;
}

static struct bruit_counter get(struct world *w, uint32_t node, const char *name)
{
    struct bruit_counter counter;
    assert_int_equal(bruit_counter_get(w->nodes[node].engine, bruit_text(name), &counter, w->now), 0);
    return counter;
}

static void expect_everywhere(struct world *w, const char *name, int64_t count)
{
    for (uint32_t node = 0; node < w->count; node++)
        if (w->nodes[node].engine != NULL)
            assert_int_equal(get(w, node, name).count, count);
}

static void reset(struct world *w, uint32_t node, const char *name)
{
    assert_int_equal(bruit_counter_reset(w->nodes[node].engine, bruit_text(name), NULL, NULL, w->now), 0);
    world_settle(w, node);
}

/* Writes any key below the prefix of counters, as a client of a member of 0.7 can. A `ttl` of 0 is for ever. */
static void plant(struct world *w, uint32_t node, struct bruit_bytes key, struct bruit_bytes value, bruit_time ttl)
{
    struct br_kv *kv = br_kv_of(w->nodes[node].engine);
    struct bruit_kv_write how = {
        .struct_size = sizeof how, .lifetime = ttl == 0 ? BRUIT_KV_PERMANENT : BRUIT_KV_EXPIRES, .ttl = ttl};
    bruit_host_input(kv->host, w->now);
    assert_int_equal(br_kv_write_key(kv, key, value, false, &how, NULL), 0);
}

static void plant_entry(struct world *w, uint32_t node, const char *name, uint64_t id, struct br_counter_tally tally)
{
    uint8_t key[BR_KV_KEY_MAX], value[BR_COUNTER_ENTRY_SIZE];
    struct br_counter_entry entry = {.tally = tally, .slack = S};
    br_counter_make_id(entry.id, id);
    plant(w, node, br_counter_key(key, bruit_text(name), entry.id), br_counter_write_entry(value, &entry), HOUR);
}

static struct world *small_cluster(uint32_t count, size_t bytes_max, uint32_t actors_max)
{
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.bytes_max = bytes_max;
    options.actors_max = actors_max;
    return kv_cluster_with(1, count, &options, false);
}

/* ---- sums ---- */

static void test_a_partition_and_its_end_neither_lose_nor_double_an_add(void **state)
{
    struct world *w = kv_cluster(1, 4);
    (void)state;
    assert_int_equal(add(w, 0, "views", 5, HOUR), 5);
    assert_int_equal(add(w, 0, "views", -2, HOUR), 3);
    world_run(w, S);
    world_partition(w, 1, true);
    for (int i = 0; i < 100; i++, world_run(w, 300 * MS))
        add(w, (uint32_t)i % 4, "views", 1, HOUR);
    world_run(w, S);
    assert_int_equal(get(w, 0, "views").count, 28);
    assert_int_equal(get(w, 1, "views").count, 78);
    world_partition(w, 1, false);
    world_run(w, 90 * S);
    expect_everywhere(w, "views", 103);
    assert_int_equal(get(w, 2, "views").entries, 4);
    world_free(w);
}

static void test_a_new_run_counts_beside_the_old_one_and_a_crash_loses_at_most_a_second(void **state)
{
    char name[16];
    (void)state;
    for (int has_disks = 0; has_disks < 2; has_disks++) {
        struct world *w = kv_cluster_with(1, 2, NULL, has_disks);
        for (int round = 0; round < 50; round++, world_run(w, 100 * MS))
            for (int i = 0; i < 300; i++) {
                (void)snprintf(name, sizeof name, "c%d", i);
                add(w, 1, name, 1, HOUR);
            }
        world_kill(w, 1);
        world_run(w, S);
        int64_t kept = get(w, 0, "c299").count;
        assert_in_range(kept, 40, 50);
        kv_restart(w, 1, 0);
        add(w, 1, "c299", 100, HOUR);
        world_run(w, 30 * S);
        expect_everywhere(w, "c299", kept + 100);
        world_free(w);
    }
}

static void test_a_flush_and_a_stop_include_the_unsent_adds(void **state)
{
    uint32_t request;
    (void)state;
    for (int way = 0; way < 3; way++) {
        struct world *w = kv_cluster(1, 2);
        struct bruit_engine *engine = w->nodes[1].engine;
        uint32_t end = way == 0 ? BRUIT_EVENT_FLUSH_DONE : BRUIT_EVENT_LEAVE_DONE;
        add(w, 1, "n", 1, HOUR);
        world_run(w, S);
        br_kv_of(engine)->counters.batch_at = w->now + HOUR; /* so that no timer sends it */
        add(w, 1, "n", 1, HOUR);
        if (way == 0)
            assert_int_equal(bruit_flush(engine, 5 * S, &request, w->now), 0);
        else
            assert_int_equal(bruit_stop(engine, way == 1 ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART, 5 * S, S, w->now), 0);
        for (world_settle(w, 1); world_last_event(w, 1, end) == NULL;)
            world_run(w, MS);
        assert_int_equal(world_last_event(w, 1, end)->error, 0);
        assert_int_equal(get(w, 0, "n").count, 2);
        assert_int_equal(try_add(w, 1, "n", 1, HOUR, &(struct bruit_counter){0}), way == 0 ? 0 : BRUIT_ECLOSED);
        world_free(w);
    }
}

static uint64_t writes_for(int adds_each_ms)
{
    struct world *w = kv_cluster(1, 2);
    for (int ms = 0; ms < 2000; ms++, world_run(w, MS))
        for (int i = 0; i < adds_each_ms; i++)
            add(w, 0, "n", 1, HOUR);
    uint64_t writes = kv_stat(w, 0).writes;
    world_free(w);
    return writes;
}

static void test_the_writes_do_not_grow_with_the_rate_of_adds(void **state)
{
    (void)state;
    assert_in_range(writes_for(1), 190, 201);
    assert_in_range(writes_for(50), 190, 201);
}

static void test_counts_stop_at_the_limits_and_come_back(void **state)
{
    struct world *w = kv_cluster(1, 2);
    struct bruit_counter counter;
    (void)state;
    add(w, 0, "n", INT64_MAX, HOUR);
    add(w, 1, "n", INT64_MAX, HOUR);
    assert_int_equal(try_add(w, 0, "n", 1, HOUR, &counter), BRUIT_ETOOBIG);
    assert_non_null(bruit_counter_why(w->nodes[0].engine, BRUIT_ETOOBIG));
    world_run(w, S);
    expect_everywhere(w, "n", INT64_MAX);
    assert_int_equal(add(w, 0, "n", -5, HOUR), INT64_MAX);
    assert_int_equal(add(w, 0, "n", -INT64_MAX, HOUR), INT64_MAX - 5);
    assert_int_equal(try_add(w, 0, "n", 6, HOUR, &counter), BRUIT_ETOOBIG);
    assert_int_equal(add(w, 0, "low", INT64_MIN, HOUR), INT64_MIN);
    world_run(w, S);
    reset(w, 1, "low");
    assert_int_equal(add(w, 1, "low", 1, HOUR), 1);
    world_free(w);
}

/* ---- ends ---- */

static void test_the_first_add_sets_the_end_and_the_next_window_begins_at_zero(void **state)
{
    struct world *w = kv_cluster(1, 2);
    (void)state;
    kv_tell_time(w, 1, 400 * HOUR); /* wall clocks play no part */
    add(w, 0, "n", 1, 60 * S);
    world_run(w, 20 * S);
    assert_int_equal(add(w, 1, "n", 1, HOUR), 2);
    assert_in_range(get(w, 1, "n").ttl, 39 * S, 41 * S);
    reset(w, 1, "n");
    add(w, 1, "n", 7, HOUR);
    world_run(w, 41 * S);
    assert_int_equal(get(w, 0, "n").ttl, 0);
    expect_everywhere(w, "n", 0);
    assert_int_equal(add(w, 1, "n", 1, 60 * S), 1); /* the reset record is still there */
    assert_int_equal(get(w, 1, "n").ttl, 60 * S);
    world_run(w, 120 * S);
    assert_int_equal(kv_stat(w, 0).bytes, 0);
    world_free(w);
}

/* Each member sees the others' entries end later than they do. */
static void test_windows_keep_their_length_under_continuous_adds_on_slow_lines(void **state)
{
    (void)state;
    for (bruit_time latency = MS; latency <= 256 * MS; latency *= 4) {
        struct world *w = kv_cluster(latency, 3);
        int64_t last = 0, windows = 0;
        w->latency = latency;
        for (int step = 0; step < 3000; step++, world_run(w, 20 * MS)) {
            int64_t count = add(w, 0, "n", 1, 5 * S);
            add(w, 1, "n", 1, 5 * S);
            add(w, 2, "n", 1, 5 * S);
            if (count < last) {
                assert_in_range(last, 600, 830);
                assert_in_range(count, 1, 60);
                windows++;
            }
            last = count;
        }
        assert_in_range(windows, 11, 12);
        world_free(w);
    }
}

static void test_sides_that_began_apart_come_to_share_their_windows(void **state)
{
    struct world *w = kv_cluster(1, 2);
    (void)state;
    world_partition(w, 1, true);
    add(w, 0, "n", 1, 200 * S);
    world_run(w, 50 * S);
    add(w, 1, "n", 10, 200 * S);
    world_partition(w, 1, false);
    world_run(w, 149 * S);
    expect_everywhere(w, "n", 11);
    world_run(w, 2 * S);
    assert_int_equal(add(w, 0, "n", 1, 200 * S), 11);
    assert_in_range(get(w, 0, "n").ttl, 48 * S, 50 * S);
    world_free(w);
}

static void test_an_add_before_the_initial_sync_joins_the_window_of_the_cluster(void **state)
{
    struct world *w = kv_cluster(1, 2);
    (void)state;
    add(w, 0, "n", 5, 60 * S);
    world_run(w, 30 * S);
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
    assert_int_equal(add(w, node, "n", 1, 60 * S), 1);
    assert_int_equal(bruit_counter_reset(w->nodes[node].engine, bruit_text("n"), NULL, NULL, w->now), BRUIT_EBUSY);
    assert_int_equal(world_join(w, node, 0), 0);
    world_run(w, S);
    expect_everywhere(w, "n", 6);
    world_run(w, 30 * S);
    expect_everywhere(w, "n", 0);
    world_free(w);
}

static int error_at_end(struct world *w, uint32_t node, uint32_t event)
{
    for (world_settle(w, node); world_last_event(w, node, event) == NULL;)
        world_run(w, MS);
    return world_last_event(w, node, event)->error;
}

/* Way 0 is a flush, 1 a leave, and 2 a restart. */
static int hand_over(struct world *w, uint32_t node, int way, bruit_time limit)
{
    struct bruit_engine *engine = w->nodes[node].engine;
    uint32_t request;
    if (way == 0)
        assert_int_equal(bruit_flush(engine, limit, &request, w->now), 0);
    else
        assert_int_equal(bruit_stop(engine, way == 1 ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART, limit, S, w->now), 0);
    return error_at_end(w, node, way == 0 ? BRUIT_EVENT_FLUSH_DONE : BRUIT_EVENT_LEAVE_DONE);
}

static void test_a_job_that_ends_before_its_sync_counts_in_the_window_of_the_cluster(void **state)
{
    (void)state;
    for (int way = 0; way < 3; way++) {
        struct world *w = kv_cluster(1, 2);
        w->latency = 20 * MS;
        add(w, 0, "n", 5, 60 * S);
        world_run(w, 30 * S);
        uint32_t job = world_add(w);
        assert_int_equal(world_start(w, job), 0);
        assert_int_equal(bruit_kv_expect_join(w->nodes[job].engine, true, w->now), 0);
        assert_int_equal(world_join(w, job, 0), 0);
        assert_int_equal(add(w, job, "n", 1, 60 * S), 1);
        assert_int_equal(hand_over(w, job, way, 5 * S), 0);
        assert_true(get(w, 0, "n").count == 6 || get(w, 1, "n").count == 6);
        world_run(w, 33 * S);
        assert_int_equal(get(w, 0, "n").count, 0);
        assert_int_equal(get(w, 1, "n").count, 0);
        world_free(w);
    }
}

static void test_a_short_stop_does_not_spend_its_time_on_the_sync(void **state)
{
    struct world *w = kv_cluster_with(1, 1, NULL, true);
    (void)state;
    uint32_t job = world_add(w);
    assert_int_equal(world_start(w, job), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[job].engine, true, w->now), 0);
    add(w, job, "n", 1, HOUR);
    assert_int_equal(hand_over(w, job, 1, 100 * MS), 0);
    assert_int_equal(kv_stat(w, job).writes, 1);
    assert_false(bruit_kv_is_synced(w->nodes[job].engine));
    world_free(w);
}

/* While a seed is down, workers may be unsynced for 30 s, and a rate limit needs their counts all the same. */
static void test_batches_wait_for_the_initial_sync_only_at_the_start(void **state)
{
    struct world *w = kv_cluster(1, 1);
    (void)state;
    world_run(w, S);
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node), 0);
    struct br_kv *kv = br_kv_of(w->nodes[node].engine);
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
    add(w, node, "n", 1, HOUR);
    world_run(w, 450 * MS);
    assert_false(br_list_is_empty(&kv->counters.unsent));
    world_run(w, S);
    add(w, node, "n", 1, HOUR);
    world_run(w, 10 * MS);
    assert_true(br_list_is_empty(&kv->counters.unsent));
    assert_false(bruit_kv_is_synced(w->nodes[node].engine));
    world_free(w);
}

static void test_the_first_add_of_a_worker_that_has_waited_for_its_sync_leaves_at_once(void **state)
{
    struct world *w = kv_cluster(1, 1);
    (void)state;
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
    world_run(w, S);
    add(w, node, "n", 1, HOUR);
    world_run(w, 10 * MS);
    assert_int_equal(kv_stat(w, node).writes, 1);
    assert_false(bruit_kv_is_synced(w->nodes[node].engine));
    world_free(w);
}

/* ---- resets ---- */

static void test_a_reset_beside_continuous_adds_takes_back_exactly_what_it_has_seen(void **state)
{
    struct world *w = kv_cluster(1, 3);
    int64_t expected = 0;
    (void)state;
    w->latency = 30 * MS;
    for (uint32_t step = 0; step < 900; step++, world_run(w, 3 * MS)) {
        add(w, step % 3, "n", step % 7 == 0 ? -1 : 2, HOUR);
        expected += step % 7 == 0 ? -1 : 2;
        if (step % 200 == 100) {
            expected -= get(w, step % 3, "n").count;
            reset(w, step % 3, "n");
            assert_int_equal(get(w, step % 3, "n").count, 0);
        }
    }
    world_run(w, 5 * S);
    expect_everywhere(w, "n", expected);
    world_free(w);
}

static void test_two_resets_at_once_take_nothing_twice_and_bring_nothing_back(void **state)
{
    struct world *w = kv_cluster(1, 2);
    (void)state;
    add(w, 0, "n", 10, HOUR);
    add(w, 1, "n", 20, HOUR);
    world_run(w, S);
    world_partition(w, 1, true);
    for (uint32_t node = 0; node < 2; node++) {
        add(w, node, "n", 100, HOUR);
        reset(w, node, "n");
        add(w, node, "n", 1, HOUR);
    }
    world_run(w, S);
    world_partition(w, 1, false);
    world_run(w, 60 * S);
    expect_everywhere(w, "n", 2);
    world_free(w);
}

static void test_a_reset_that_arrives_before_its_adds_makes_no_count_negative(void **state)
{
    struct world *w = kv_cluster(1, 1);
    (void)state;
    plant_entry(w, 0, "n", 1, (struct br_counter_tally){10, 10});
    reset(w, 0, "n");
    plant_entry(w, 0, "n", 1, (struct br_counter_tally){7, 7});
    assert_int_equal(get(w, 0, "n").count, 0);
    reset(w, 0, "n");
    plant_entry(w, 0, "n", 1, (struct br_counter_tally){11, 11});
    assert_int_equal(get(w, 0, "n").count, 1);
    world_free(w);
}

static void test_a_reset_has_a_limit_of_entries_and_writes_nothing_without_any(void **state)
{
    struct world *w = kv_cluster(1, 1);
    (void)state;
    reset(w, 0, "n");
    assert_int_equal(kv_stat(w, 0).writes, 0);
    for (uint64_t id = 0; id < BRUIT_COUNTER_RESET_MAX; id++)
        plant_entry(w, 0, "n", id, (struct br_counter_tally){1, 1});
    world_run(w, S);
    assert_int_equal(get(w, 0, "n").count, BRUIT_COUNTER_RESET_MAX);
    reset(w, 0, "n");
    assert_int_equal(add(w, 0, "n", 1, HOUR), 1);
    assert_int_equal(bruit_counter_reset(w->nodes[0].engine, bruit_text("n"), NULL, NULL, w->now), BRUIT_ETOOBIG);
    world_free(w);
}

/* ---- beside keys ---- */

static void test_counters_are_no_keys_and_are_listed_by_name(void **state)
{
    static const char *const names[] = {"a", "a\001", "a/b", "b"};
    struct world *w = kv_cluster(1, 2);
    struct bruit_engine *engine = w->nodes[1].engine;
    struct bruit_bytes name = {0};
    struct bruit_counter counter;
    uint64_t cursor = kv_stat(w, 1).change;
    (void)state;
    for (int i = 0; i < 8; i++)
        add(w, (uint32_t)i / 4, names[i % 4], i % 4, HOUR);
    add(w, 0, "a0", 1, 100 * MS);
    world_run(w, S);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(bruit_counter_next(engine, bruit_text("a"), &name, &counter, w->now), 0);
        assert_true(br_bytes_equal(name, bruit_text(names[i])));
        assert_int_equal(counter.count, 2 * i);
    }
    assert_int_equal(bruit_counter_next(engine, bruit_text("a"), &name, &counter, w->now), BRUIT_ENOENT);
    assert_false(bruit_kv_list(engine, bruit_text(BR_KV_CATALOG), bruit_text(""), &(struct bruit_kv_entry){0}));
    assert_int_equal(kv_stat(w, 1).keys + kv_stat(w, 1).values, 0);
    assert_int_equal(kv_stat(w, 1).change, cursor);
    assert_int_equal(kv_put_how(w, 1, BR_KV_COUNTERS "a", "1", NULL, NULL), BRUIT_EINVAL);
    assert_true(br_kv_catchup_is_store_empty(br_kv_of(engine))); /* or it would stop waiting for its seeds */
    world_free(w);
}

static void test_mistakes_are_refused_with_a_reason(void **state)
{
    struct world *w = kv_cluster(1, 1);
    struct bruit_engine *engine = w->nodes[0].engine;
    struct bruit_counter counter;
    char name[BRUIT_COUNTER_NAME_MAX + 2] = {0};
    (void)state;
    memset(name, 'x', sizeof name - 1);
    assert_int_equal(try_add(w, 0, name, 1, S, &counter), BRUIT_EINVAL);
    assert_int_equal(try_add(w, 0, "", 1, S, &counter), BRUIT_EINVAL);
    assert_int_equal(bruit_counter_get(engine, br_bytes_text("a\0b"), &counter, w->now), BRUIT_EINVAL);
    assert_non_null(strstr(bruit_counter_why(engine, BRUIT_EINVAL), "name"));
    assert_int_equal(try_add(w, 0, "n", 1, 0, &counter), BRUIT_EINVAL);
    assert_int_equal(try_add(w, 0, "n", 1, BRUIT_COUNTER_TTL_MAX + 1, &counter), BRUIT_EINVAL);
    assert_non_null(strstr(bruit_counter_why(engine, BRUIT_EINVAL), "TTL"));
    assert_int_equal(add(w, 0, name + 1, 1, BRUIT_COUNTER_TTL_MAX), 1);
    reset(w, 0, name + 1);
    assert_int_equal(get(w, 0, name + 1).count, 0);
    world_free(w);
}

static void test_malformed_entries_do_not_count(void **state)
{
    static const char value[] = "\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\7\0\1";
    struct world *w = kv_cluster(1, 1);
    struct bruit_bytes name = {0};
    struct bruit_counter counter;
    (void)state;
    plant(w, 0, br_bytes_text(BR_KV_COUNTERS "a"), br_bytes_text("no zero"), HOUR);
    plant(w, 0, br_bytes_text(BR_KV_COUNTERS "\0nameless"), br_bytes(value, 18), HOUR);
    plant(w, 0, br_bytes_text(BR_KV_COUNTERS "n\0"), br_bytes_text("a reset record that is cut off"), HOUR);
    plant(w, 0, br_bytes_text(BR_KV_COUNTERS "n\0short"), br_bytes(value, 18), HOUR);
    plant(w, 0, br_bytes_text(BR_KV_COUNTERS "n\0truncated."), br_bytes(value, 17), HOUR);
    plant(w, 0, br_bytes_text(BR_KV_COUNTERS "n\0permanent."), br_bytes(value, 18), 0);
    assert_int_equal(bruit_counter_next(w->nodes[0].engine, bruit_text(""), &name, &counter, w->now), BRUIT_ENOENT);
    plant(w, 0, br_bytes_text(BR_KV_COUNTERS "n\0longer...."), br_bytes(value, 19), HOUR);
    assert_int_equal(add(w, 0, "n", 1, S), 8);
    world_free(w);
}

static int fill_with_counters(struct world *w)
{
    char name[16];
    int count = 0;
    do
        (void)snprintf(name, sizeof name, "%06d", count++);
    while (try_add(w, 0, name, 1, 60 * S, &(struct bruit_counter){0}) == 0);
    assert_non_null(strstr(bruit_counter_why(w->nodes[0].engine, BRUIT_EFULL), "kv_memory"));
    return count - 1;
}

static void test_counters_keep_to_a_quarter_of_the_store_and_out_of_its_last_quarter(void **state)
{
    struct world *w = small_cluster(2, 64 << 10, 100);
    (void)state;
    int count = fill_with_counters(w);
    world_run(w, 2 * S);
    assert_in_range(kv_stat(w, 1).bytes, (16 << 10) - 100, 16 << 10);
    assert_int_equal(try_add(w, 1, "000000", 1, S, &(struct bruit_counter){0}), BRUIT_EFULL);
    assert_int_equal(add(w, 0, "000000", 1, S), 2);
    reset(w, 1, "000000");
    world_run(w, 100 * S);
    kv_put_many(w, 0, 0, 40, 1013);
    assert_in_range(fill_with_counters(w), count / 2 - 1, count / 2 + 1);
    world_free(w);
}

static void test_counters_leave_half_of_the_writers_to_keys(void **state)
{
    struct world *w = small_cluster(5, 1 << 20, 8);
    (void)state;
    for (uint32_t node = 0; node < 4; node++, world_run(w, S))
        add(w, node, "n", 1, 60 * S);
    assert_int_equal(try_add(w, 4, "n", 1, S, &(struct bruit_counter){0}), BRUIT_EFULL);
    assert_non_null(strstr(bruit_counter_why(w->nodes[4].engine, BRUIT_EFULL), "writers"));
    add(w, 3, "other", 1, S);
    world_run(w, 120 * S);
    add(w, 4, "n", 1, S);
    world_free(w);
}

static void test_adds_that_a_full_store_refuses_fail_a_flush_and_leave_later(void **state)
{
    struct world *w = small_cluster(2, 64 << 10, 100);
    struct bruit_counter counter;
    uint32_t request;
    (void)state;
    assert_int_equal(bruit_counter_add(w->nodes[0].engine, bruit_text("n"), 1, HOUR, &counter, w->now), 0);
    kv_put_many(w, 0, 0, 64, 1013);
    assert_int_equal(bruit_flush(w->nodes[0].engine, 5 * S, &request, w->now), 0);
    world_settle(w, 0);
    world_run(w, 6 * S);
    assert_int_equal(world_last_event(w, 0, BRUIT_EVENT_FLUSH_DONE)->error, BRUIT_EUNSENT);
    kv_delete(w, 0, "key-0000000");
    world_run(w, 2 * S);
    expect_everywhere(w, "n", 1);
    world_free(w);
}

/* The disk keeps the keys for the next start, but it has never had these adds. */
static void test_adds_that_a_full_store_refuses_fail_the_stop_of_a_member_that_is_alone(void **state)
{
    struct bruit_kv_options options;
    (void)state;
    bruit_kv_options_default(&options);
    options.bytes_max = 64 << 10;
    for (int is_restart = 0; is_restart < 2; is_restart++) {
        struct world *w = kv_cluster_with(1, 1, &options, true);
        struct bruit_engine *engine = w->nodes[0].engine;
        assert_int_equal(bruit_counter_add(engine, bruit_text("n"), 1, HOUR, &(struct bruit_counter){0}, w->now), 0);
        kv_put_many(w, 0, 0, 64, 1013);
        assert_int_equal(bruit_stop(engine, is_restart ? BRUIT_STOP_RESTART : BRUIT_STOP_LEAVE, 5 * S, S, w->now), 0);
        for (world_settle(w, 0); world_last_event(w, 0, BRUIT_EVENT_LEAVE_DONE) == NULL;)
            world_run(w, MS);
        assert_int_equal(world_last_event(w, 0, BRUIT_EVENT_LEAVE_DONE)->error, BRUIT_EUNSENT);
        world_free(w);
    }
}

/* A flush gets a receipt only for the writes that the store had at its start. */
static void test_a_flush_begins_anew_if_the_store_takes_a_refused_add_meanwhile(void **state)
{
    uint32_t request;
    (void)state;
    for (bruit_time latency = 20 * MS; latency <= 300 * MS; latency += 20 * MS) {
        struct world *w = small_cluster(2, 64 << 10, 100);
        struct bruit_engine *engine = w->nodes[0].engine;
        kv_put_many(w, 0, 0, 40, 1013);
        world_run(w, S);
        w->latency = latency;
        assert_int_equal(bruit_counter_add(engine, bruit_text("n"), 1, HOUR, &(struct bruit_counter){0}, w->now), 0);
        kv_put_many(w, 0, 40, 24, 1013);
        assert_int_equal(bruit_flush(engine, 20 * S, &request, w->now), 0);
        kv_delete(w, 0, "key-0000000");
        assert_int_equal(error_at_end(w, 0, BRUIT_EVENT_FLUSH_DONE), 0);
        assert_int_equal(get(w, 1, "n").count, 1);
        world_free(w);
    }
}

static void test_a_stop_waits_for_a_disk_that_is_behind(void **state)
{
    static const uint8_t value[60000];
    struct world *w = kv_cluster_with(1, 1, NULL, true);
    struct bruit_engine *engine = w->nodes[0].engine;
    char name[24];
    (void)state;
    w->disk_delay = 300 * MS;
    assert_int_equal(bruit_counter_add(engine, bruit_text("n"), 1, HOUR, &(struct bruit_counter){0}, w->now), 0);
    for (size_t size = sizeof value, key = 0; size > 0; key++) {
        (void)snprintf(name, sizeof name, "%zu", key);
        if (bruit_kv_put(engine, bruit_text(name), br_bytes(value, size), NULL, NULL, w->now) != 0)
            size /= 2;
    }
    uint64_t writes = kv_stat(w, 0).writes;
    assert_int_equal(hand_over(w, 0, 2, 5 * S), 0);
    assert_int_equal(kv_stat(w, 0).writes, writes + 1);
    world_free(w);
}

static void test_reads_of_ever_new_names_take_no_memory(void **state)
{
    struct world *w = kv_cluster(1, 1);
    char name[16];
    (void)state;
    for (int i = 0; i < 10000; i++) {
        (void)snprintf(name, sizeof name, "%d", i);
        assert_int_equal(get(w, 0, name).entries, 0);
    }
    assert_in_range(br_kv_of(w->nodes[0].engine)->counters.known.count, 1, 4);
    world_free(w);
}

/* ---- adds that a client waits for ---- */

static void test_an_awaited_add_that_is_refused_has_added_nothing(void **state)
{
    struct world *w = kv_cluster(1, 3);
    struct bruit_kv_write how = {.struct_size = sizeof how, .policy = BRUIT_KV_SAFE};
    struct bruit_engine *engine = w->nodes[0].engine;
    struct bruit_counter counter;
    uint32_t request;
    (void)state;
    assert_int_equal(br_counter_add_awaited(engine, bruit_text("n"), 3, HOUR, &how, &request, &counter, w->now), 0);
    for (world_settle(w, 0); kv_done(0, request) == NULL;)
        world_run(w, MS);
    assert_true(get(w, 1, "n").count == 3 || get(w, 2, "n").count == 3);
    how.ack = BRUIT_KV_ACK_MAX + 1;
    assert_int_equal(br_counter_add_awaited(engine, bruit_text("n"), 1, HOUR, &how, &request, &counter, w->now),
                     BRUIT_EINVAL);
    assert_int_equal(get(w, 0, "n").count, 3);
    world_free(w);
}

/* The source withholds an entry whose newest value waits for its disk. */
static void test_a_counter_that_changes_all_the_time_holds_no_newcomer_up(void **state)
{
    struct world *w = kv_cluster_with(1, 1, NULL, true);
    (void)state;
    w->disk_delay = 50 * MS;
    uint32_t node = world_add(w);
    add(w, 0, "n", 1, HOUR);
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(bruit_kv_expect_join(w->nodes[node].engine, true, w->now), 0);
    assert_int_equal(world_join(w, node, 0), 0);
    for (unsigned step = 0; !bruit_kv_is_synced(w->nodes[node].engine); step++, world_run(w, 5 * MS)) {
        assert_true(step < 400);
        add(w, 0, "n", 1, HOUR);
    }
    assert_true(get(w, node, "n").count > 0);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_partition_and_its_end_neither_lose_nor_double_an_add),
        cmocka_unit_test(test_a_new_run_counts_beside_the_old_one_and_a_crash_loses_at_most_a_second),
        cmocka_unit_test(test_a_flush_and_a_stop_include_the_unsent_adds),
        cmocka_unit_test(test_the_writes_do_not_grow_with_the_rate_of_adds),
        cmocka_unit_test(test_counts_stop_at_the_limits_and_come_back),
        cmocka_unit_test(test_the_first_add_sets_the_end_and_the_next_window_begins_at_zero),
        cmocka_unit_test(test_windows_keep_their_length_under_continuous_adds_on_slow_lines),
        cmocka_unit_test(test_sides_that_began_apart_come_to_share_their_windows),
        cmocka_unit_test(test_an_add_before_the_initial_sync_joins_the_window_of_the_cluster),
        cmocka_unit_test(test_batches_wait_for_the_initial_sync_only_at_the_start),
        cmocka_unit_test(test_a_reset_beside_continuous_adds_takes_back_exactly_what_it_has_seen),
        cmocka_unit_test(test_two_resets_at_once_take_nothing_twice_and_bring_nothing_back),
        cmocka_unit_test(test_a_reset_that_arrives_before_its_adds_makes_no_count_negative),
        cmocka_unit_test(test_a_reset_has_a_limit_of_entries_and_writes_nothing_without_any),
        cmocka_unit_test(test_counters_are_no_keys_and_are_listed_by_name),
        cmocka_unit_test(test_mistakes_are_refused_with_a_reason),
        cmocka_unit_test(test_malformed_entries_do_not_count),
        cmocka_unit_test(test_counters_keep_to_a_quarter_of_the_store_and_out_of_its_last_quarter),
        cmocka_unit_test(test_counters_leave_half_of_the_writers_to_keys),
        cmocka_unit_test(test_adds_that_a_full_store_refuses_fail_a_flush_and_leave_later),
        cmocka_unit_test(test_adds_that_a_full_store_refuses_fail_the_stop_of_a_member_that_is_alone),
        cmocka_unit_test(test_a_flush_begins_anew_if_the_store_takes_a_refused_add_meanwhile),
        cmocka_unit_test(test_a_stop_waits_for_a_disk_that_is_behind),
        cmocka_unit_test(test_a_job_that_ends_before_its_sync_counts_in_the_window_of_the_cluster),
        cmocka_unit_test(test_the_first_add_of_a_worker_that_has_waited_for_its_sync_leaves_at_once),
        cmocka_unit_test(test_a_short_stop_does_not_spend_its_time_on_the_sync),
        cmocka_unit_test(test_reads_of_ever_new_names_take_no_memory),
        cmocka_unit_test(test_an_awaited_add_that_is_refused_has_added_nothing),
        cmocka_unit_test(test_a_counter_that_changes_all_the_time_holds_no_newcomer_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
