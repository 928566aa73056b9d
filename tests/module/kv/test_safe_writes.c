/* The rule of plain writes (K39 to K45): which writes wait, which fail, and who holds those that succeed. */
#include "base/bytes.h"
#include "module/kv/core.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define SAFE(...) \
    (&(struct bruit_kv_write){.struct_size = sizeof(struct bruit_kv_write), .policy = BRUIT_KV_SAFE, __VA_ARGS__})
#define PLAIN SAFE(.ack = 0)

static struct world *w;
static uint32_t request;

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    kv_options = NULL;
    return 0;
}

static struct bruit_engine *writer(void)
{
    return w->nodes[0].engine;
}

static int put(const char *key, const struct bruit_kv_write *how)
{
    return kv_put_how(w, 0, key, "v", how, &request);
}

static const char *name_of_key(uint32_t number)
{
    static char name[32];
    (void)snprintf(name, sizeof name, "key-%u", number);
    return name;
}

static struct bruit_kv_done await_request(uint32_t number, bruit_time most)
{
    assert_true(number != 0);
    for (bruit_time end = w->now + most; kv_done(0, number) == NULL && w->now < end;)
        world_run(w, MS);
    assert_non_null(kv_done(0, number));
    return *kv_done(0, number);
}

static uint32_t count_other_holders(const char *key)
{
    uint32_t count = 0;
    for (uint32_t i = 1; i < w->count; i++)
        count += w->nodes[i].engine != NULL && kv_has(w, i, key, "v");
    return count;
}

static size_t count_wakes(void)
{
    return world_events(w, 0, BRUIT_EVENT_KV_AGAIN, NULL, 0);
}

static void await_wake(bruit_time most)
{
    size_t before = count_wakes();
    for (bruit_time end = w->now + most; count_wakes() == before && w->now < end;)
        world_run(w, MS);
    assert_true(count_wakes() > before);
}

static bool is_writer_cut_off(const struct world *world)
{
    return bruit_is_cut_off(world->nodes[0].engine) && kv_stat(world, 0).peers == 0;
}

static void cut_writer_off(void)
{
    world_partition(w, 1, true);
    assert_true(world_wait(w, is_writer_cut_off, 120 * S));
}

static uint32_t holder_of_writer(void)
{
    struct bruit_bytes name = bruit_member_name(writer(), br_kv_of(writer())->copies.holder);
    assert_true(name.size == 2);
    return (uint32_t)(name.data[1] - '0');
}

/* As members of 0.7, or members with heartbeats, which announce no traits. */
static void take_no_batches(uint32_t node)
{
    assert_int_equal(br_host_set_trait(br_kv_of(w->nodes[node].engine)->host, BRUIT_TRAIT_COPIES, false), 0);
    world_kill(w, 0); /* a known trait is kept for as long as its process runs */
    kv_restart(w, 0, node);
    assert_true(world_wait_all_alive(w, 60 * S));
    world_run(w, 5 * S);
    bruit_node peer = bruit_member_find(writer(), bruit_text(w->nodes[node].name));
    assert_false(bruit_member_has_trait(writer(), peer, BRUIT_TRAIT_COPIES));
}

/* ------------------------------------------------------------------ the rows */

static void test_an_unsynced_member_waits_and_then_replaces_the_value(void **state)
{
    (void)state;
    w = kv_world(1);
    kv_start(w, world_add(w));
    assert_int_equal(world_start(w, world_add(w)), 0);
    kv_put(w, 1, "k", "old");
    assert_int_equal(bruit_kv_expect_join(writer(), true, w->now), 0);
    assert_int_equal(put("k", PLAIN), BRUIT_KV_AGAIN);
    assert_null(kv_get(w, 0, "k"));
    assert_int_equal(world_join(w, 0, 1), 0);
    await_wake(S);
    assert_int_equal(put("k", SAFE(.waited = S)), 0);
    assert_int_equal(await_request(request, S).error, 0);
    assert_true(kv_has(w, 1, "k", "v"));
    assert_int_equal(kv_siblings(w, 1, "k"), 1);
}

static void test_an_unsynced_member_gives_up_without_writing(void **state)
{
    char text[BRUIT_KV_SAFE_TEXT_MAX];
    (void)state;
    w = kv_world(1);
    kv_start(w, world_add(w));
    assert_int_equal(bruit_kv_expect_join(writer(), true, w->now), 0);
    assert_int_equal(put("k", SAFE(.ack_timeout = 2 * S, .waited = S)), BRUIT_KV_AGAIN);
    world_run(w, S - MS);
    assert_int_equal(count_wakes(), 0);
    world_run(w, MS);
    assert_int_equal(count_wakes(), 1);
    assert_int_equal(put("k", SAFE(.ack_timeout = 2 * S, .waited = 2 * S)), BRUIT_EBUSY);
    assert_null(kv_get(w, 0, "k"));
    assert_true(bruit_kv_safe_text(writer(), BRUIT_EBUSY, text, sizeof text));
    assert_non_null(strstr(text, "nothing was written"));
    assert_non_null(strstr(text, " ack=1"));
    assert_non_null(strstr(text, "kv_ack=1"));

    /* A write with `ack` goes ahead: at once with 1, and else after half of its timeout. */
    assert_int_equal(put("k", SAFE(.ack = 1)), 0);
    assert_int_equal(put("k", SAFE(.ack = 2, .ack_timeout = 2 * S, .waited = S - 1)), BRUIT_KV_AGAIN);
    assert_int_equal(put("k", SAFE(.ack = 2, .ack_timeout = 2 * S, .waited = S)), 0);
}

static void test_a_confirmed_write_is_on_a_second_member(void **state)
{
    (void)state;
    w = kv_cluster_with(1, 3, NULL, true);
    w->loss = 200;
    for (uint32_t i = 0; i < 100; i++) {
        assert_int_equal(put(name_of_key(i), PLAIN), 0);
        struct bruit_kv_done done = await_request(request, 5 * S);
        assert_int_equal(done.error, 0);
        assert_int_equal(done.held, 2);
        assert_true(count_other_holders(name_of_key(i)) > 0);
    }
    assert_int_equal(bruit_kv_delete(writer(), bruit_text(name_of_key(0)), PLAIN, &request, w->now), 0);
    world_settle(w, 0);
    assert_int_equal(await_request(request, 5 * S).error, 0);
    assert_true(count_other_holders(name_of_key(0)) < 2);
}

static void test_a_silent_peer_times_the_write_out(void **state)
{
    char text[BRUIT_KV_SAFE_TEXT_MAX];
    (void)state;
    w = kv_cluster(1, 2);
    world_pause(w, 1);
    assert_int_equal(put("k", SAFE(.ack_timeout = S)), 0);
    struct bruit_kv_done done = await_request(request, S + MS);
    assert_int_equal(done.error, BRUIT_ETIMEOUT);
    assert_int_equal(done.held, 1);
    assert_true(bruit_kv_safe_text(writer(), done.error, text, sizeof text));
    assert_non_null(strstr(text, "may still take effect"));
}

static void test_a_member_that_is_cut_off_refuses_until_the_timeout(void **state)
{
    (void)state;
    w = kv_cluster_with(1, 3, NULL, true);
    kv_put(w, 0, "old", "v");
    assert_int_equal(put("owned", SAFE(.lifetime = BRUIT_KV_OWNED)), 0);
    cut_writer_off();
    assert_int_equal(put("k", PLAIN), BRUIT_EUNREACHABLE);
    assert_int_equal(put("k", SAFE(.lifetime = BRUIT_KV_EXPIRES, .ttl = S)), BRUIT_EUNREACHABLE);
    assert_int_equal(bruit_kv_delete(writer(), bruit_text("old"), PLAIN, &request, w->now), BRUIT_EUNREACHABLE);
    assert_null(kv_get(w, 0, "k"));
    assert_true(kv_has(w, 0, "old", "v"));

    assert_int_equal(put("one", SAFE(.ack = 1)), 0);
    assert_int_equal(put("engine", NULL), 0);
    assert_int_equal(put("owned", SAFE(.lifetime = BRUIT_KV_OWNED)), 0);
    assert_int_equal(bruit_kv_delete(writer(), bruit_text("owned"), PLAIN, &request, w->now), 0);
    world_settle(w, 0);

    world_run(w, 15 * 60 * S);
    assert_int_equal(put("k", PLAIN), 0);
    assert_int_equal(await_request(request, S).error, 0);
}

static void test_a_minority_of_two_writes(void **state)
{
    (void)state;
    w = kv_cluster(1, 5);
    world_partition(w, 2, true);
    for (uint32_t i = 0; i < 600; i++) {
        assert_int_equal(put(name_of_key(i), PLAIN), 0);
        assert_int_equal(await_request(request, 500 * MS).error, 0);
        world_run(w, 100 * MS);
    }
    assert_true(bruit_is_cut_off(writer()));
}

static void test_the_option_makes_one_copy_the_default(void **state)
{
    struct bruit_kv_options options;
    (void)state;
    bruit_kv_options_default(&options);
    options.ack = 1;
    w = kv_cluster_with(1, 3, &options, false);
    cut_writer_off();
    assert_int_equal(put("k", PLAIN), 0);
    assert_int_equal(request, 0);
}

/* n0 has the seeds given, and its only peer has left. */
static void start_left_alone(bool is_in_program, bool has_disk, uint32_t seed_count)
{
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.is_in_program = is_in_program;
    w = kv_cluster_with(1, 2, &options, has_disk);
    const struct bruit_seed seeds[] = {{w->nodes[1].addr, true}, {w->nodes[0].addr, true}};
    if (seed_count > 0)
        assert_int_equal(bruit_seeds_set(writer(), seeds, seed_count, 0, w->now), 0);
    world_settle(w, 0);
    world_leave(w, 1, 5 * S);
    world_run(w, 10 * S);
    world_kill(w, 1);
}

static int flush(bruit_time limit)
{
    size_t before = world_events(w, 0, BRUIT_EVENT_FLUSH_DONE, NULL, 0);
    assert_int_equal(bruit_flush(writer(), limit, &request, w->now), 0);
    world_settle(w, 0);
    while (world_events(w, 0, BRUIT_EVENT_FLUSH_DONE, NULL, 0) == before)
        world_run(w, 10 * MS);
    return world_last_event(w, 0, BRUIT_EVENT_FLUSH_DONE)->error;
}

/* A flush fails where a plain write does, if a write with `ack` 1 is only here. */
static void test_who_may_write_and_flush_alone(void **state)
{
    static const struct {
        bool is_in_program, has_disk;
        uint32_t seed_count; /* the second seed is the writer */
        int error;
    } cases[] = {{true, false, 1, BRUIT_EUNREACHABLE},
                 {false, false, 1, 0},
                 {true, true, 1, 0},
                 {true, false, 0, 0},
                 {true, false, 2, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        if (i > 0)
            (void)tear_down(state);
        start_left_alone(cases[i].is_in_program, cases[i].has_disk, cases[i].seed_count);
        assert_int_equal(put("k", PLAIN), cases[i].error);
        assert_int_equal(kv_has(w, 0, "k", "v"), cases[i].error == 0);
        assert_int_equal(put("owned", SAFE(.lifetime = BRUIT_KV_OWNED)), 0);
        assert_int_equal(flush(10 * S), 0);
        assert_int_equal(put("k", SAFE(.ack = 1)), 0);
        assert_int_equal(flush(10 * S), cases[i].error == 0 ? 0 : BRUIT_EUNSENT);
        assert_int_equal(flush(10 * S), cases[i].error == 0 ? 0 : BRUIT_EUNSENT);
    }
}

/* A seed that has left answers until its process ends, and the only live member in its answer is the job. */
static void test_a_job_does_not_take_a_seed_that_has_left_for_itself(void **state)
{
    (void)state;
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.is_in_program = true;
    w = kv_cluster_with(1, 2, &options, false);
    world_leave(w, 1, 5 * S);
    world_run(w, 10 * S);
    const struct bruit_seed by_name = {w->nodes[1].addr, false};
    assert_int_equal(bruit_seeds_set(writer(), &by_name, 1, 0, w->now), 0);
    world_settle(w, 0);
    world_run(w, S);
    assert_int_equal(put("k", PLAIN), BRUIT_EUNREACHABLE);
    assert_int_equal(put("k", SAFE(.ack = 1)), 0);
    assert_int_equal(flush(10 * S), BRUIT_EUNSENT);
}

/* The driver keeps the seeds only a moment after the join. Until then a seed must not pass for a worker of the pool. */
static void test_a_flush_right_after_the_join_counts_a_seed_on_the_same_host(void **state)
{
    (void)state;
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.is_in_program = true;
    w = kv_cluster_with(1, 1, &options, false);
    uint32_t seed = world_add(w);
    w->nodes[seed].addr = w->nodes[0].addr;
    w->nodes[seed].addr.port++;
    w->nodes[seed].config.advertise = w->nodes[seed].addr;
    kv_start(w, seed);
    bruit_seeds_expect(writer());
    assert_int_equal(world_join(w, 0, seed), 0);
    world_run(w, S);
    assert_int_equal(put("k", PLAIN), 0);
    assert_int_equal(await_request(request, S).error, 0);
    assert_int_equal(flush(10 * S), 0);
}

static void test_a_flush_fails_while_the_only_peer_restarts(void **state)
{
    (void)state;
    w = kv_world(1);
    w->config.watch = BRUIT_WATCH_ON;
    world_cluster(w, 2);
    world_run(w, 5 * S);
    assert_int_equal(bruit_stop(w->nodes[1].engine, BRUIT_STOP_RESTART, S, S, w->now), 0);
    world_settle(w, 1);
    while (world_last_event(w, 1, BRUIT_EVENT_STOP_DONE) == NULL)
        world_run(w, MS);
    world_kill(w, 1);
    assert_int_equal(put("k", SAFE(.ack = 1)), 0);
    assert_int_equal(flush(500 * MS), BRUIT_EUNSENT);
}

static void test_a_write_succeeds_if_the_last_peer_leaves_meanwhile(void **state)
{
    (void)state;
    w = kv_cluster(1, 2);
    world_leave(w, 1, 5 * S);
    assert_int_equal(put("k", PLAIN), 0);
    struct bruit_kv_done done = await_request(request, 4 * S);
    assert_int_equal(done.error, 0);
    assert_int_equal(done.held, 1); /* a member that stops has confirmed nothing */
}

/* ------------------------------------------------------------------ who confirms, and how soon */

static void test_any_member_stands_in_for_a_paused_holder(void **state)
{
    (void)state;
    w = kv_world(1);
    w->has_disks = true;
    for (uint32_t i = 0; i < 5; i++) {
        w->config.has_store = i < 2;
        kv_start(w, world_add(w));
    }
    assert_true(world_wait_all_alive(w, 60 * S));
    world_run(w, 5 * S);
    assert_int_equal(put("first", PLAIN), 0);
    assert_int_equal(await_request(request, S).error, 0);
    assert_int_equal(holder_of_writer(), 1); /* the only other disk */
    world_pause(w, 1);
    assert_int_equal(put("second", PLAIN), 0);
    assert_int_equal(await_request(request, 100 * MS).error, 0);
    assert_int_equal(put("third", PLAIN), 0);
    assert_int_equal(await_request(request, 20 * MS).error, 0);
}

/* Writes as a program does that has `count` writes at once. Returns the datagrams and messages that this took. */
static uint64_t write_at_once(uint32_t count, size_t size)
{
    static uint32_t requests[6000];
    static const uint8_t value[BRUIT_KV_VALUE_MAX];
    uint64_t before = w->datagrams + w->stream_sends;
    for (uint32_t i = 0; i < count;) {
        int status =
            bruit_kv_put(writer(), bruit_text(name_of_key(i)), br_bytes(value, size), PLAIN, &requests[i], w->now);
        if (status == 0) {
            i++;
            continue;
        }
        assert_int_equal(status, BRUIT_KV_AGAIN);
        world_settle(w, 0);
        await_wake(S);
    }
    world_settle(w, 0);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(await_request(requests[i], S).error, 0);
        assert_non_null(kv_get(w, 1, name_of_key(i)));
    }
    return w->datagrams + w->stream_sends - before;
}

static void test_many_writes_wait_for_room_and_share_messages(void **state)
{
    (void)state;
    w = kv_cluster(1, 2);
    assert_in_range(write_at_once(6000, 20), 1, 600);
    assert_true(count_wakes() > 0);
    (void)write_at_once(100, 60000);
}

static void test_a_peer_without_batches_confirms_each_write(void **state)
{
    (void)state;
    w = kv_cluster(1, 2);
    take_no_batches(1);
    assert_true(write_at_once(1500, 20) >= 3000);
    (void)write_at_once(50, 60000);
}

static void test_a_full_peer_confirms_only_what_it_takes(void **state)
{
    uint32_t refused, removal;
    (void)state;
    w = kv_cluster(1, 2);
    kv_put(w, 0, "a", "v");
    kv_put(w, 0, "b", "v");
    world_run(w, S);
    assert_int_equal(bruit_kv_set_limits(w->nodes[1].engine, 1, 1 << 20), 0);
    assert_int_equal(bruit_kv_put(writer(), bruit_text("new"), bruit_text("v"), PLAIN, &refused, w->now), 0);
    assert_int_equal(bruit_kv_delete(writer(), bruit_text("a"), PLAIN, &removal, w->now), 0);
    world_settle(w, 0);
    assert_int_equal(await_request(removal, 100 * MS).error, 0);
    assert_int_equal(await_request(refused, 6 * S).error, BRUIT_ETIMEOUT);
}

/* ------------------------------------------------------------------ series */

static void write_series(uint32_t count, bruit_time timeout)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .policy = BRUIT_KV_SAFE_IN_SERIES, .ack_timeout = timeout};
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(put(name_of_key(i), &how), 0);
        assert_int_equal(request, 0);
    }
}

static struct bruit_kv_done end_series(bruit_time began_at)
{
    assert_int_equal(bruit_kv_end_series(writer(), began_at, S, &request, w->now), 0);
    world_settle(w, 0);
    return await_request(request, S + MS);
}

static void test_the_end_of_a_series_waits_for_all_its_writes(void **state)
{
    (void)state;
    w = kv_cluster(1, 2);
    w->loss = 100;
    bruit_time began_at = w->now;
    write_series(1000, 0);
    assert_int_equal(end_series(began_at).error, 0);
    for (uint32_t i = 0; i < 1000; i++)
        assert_true(kv_has(w, 1, name_of_key(i), "v"));
}

static void test_a_series_fails_for_its_own_unconfirmed_write(void **state)
{
    (void)state;
    w = kv_cluster(1, 2);
    kv_put(w, 0, "a", "v");
    world_run(w, S);
    assert_int_equal(bruit_kv_set_limits(w->nodes[1].engine, 1, 1 << 20), 0);
    bruit_time began_at = w->now;
    write_series(1, S);
    assert_int_equal(end_series(began_at).error, BRUIT_ETIMEOUT);
    world_run(w, 2 * S); /* the write has been given up, and still counts */
    assert_int_equal(end_series(began_at).error, BRUIT_ETIMEOUT);
    assert_int_equal(end_series(w->now).error, 0);
}

static int delete_key(const char *key, const struct bruit_kv_write *how)
{
    return bruit_kv_delete(writer(), bruit_text(key), how, &request, w->now);
}

static void test_a_repeated_delete_finds_no_key_only_when_a_peer_holds_the_first(void **state)
{
    (void)state;
    w = kv_cluster(1, 2);
    kv_put(w, 0, "k", "v");
    world_run(w, S);
    world_pause(w, 1);
    assert_int_equal(delete_key("k", SAFE(.ack_timeout = 100 * MS)), 0);
    assert_int_equal(delete_key("k", PLAIN), BRUIT_KV_AGAIN);
    assert_int_equal(delete_key("other", PLAIN), BRUIT_ENOENT);
    world_run(w, 700 * MS); /* the first has timed out */
    assert_int_equal(delete_key("k", SAFE(.waited = BRUIT_NEVER)), BRUIT_ETIMEOUT);
    assert_int_equal(delete_key("k", SAFE(.ack = 1)), BRUIT_ENOENT);
    assert_int_equal(end_series(0).error, BRUIT_ETIMEOUT);
    world_resume(w, 1);
    for (bruit_time end = w->now + 4 * S; delete_key("k", PLAIN) == BRUIT_KV_AGAIN && w->now < end;)
        await_wake(S);
    assert_int_equal(delete_key("k", PLAIN), BRUIT_ENOENT);
    assert_false(kv_has(w, 1, "k", "v"));
    assert_int_equal(end_series(0).error, 0);
}

static void test_writes_that_need_no_copy_do_not_wait_for_those_of_others(void **state)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .policy = BRUIT_KV_SAFE_IN_SERIES};
    (void)state;
    w = kv_cluster(1, 2);
    for (uint32_t i = 0; put(name_of_key(i), &how) == 0;)
        i++;
    assert_int_equal(put("plain", PLAIN), BRUIT_KV_AGAIN);
    assert_int_equal(put("at once", SAFE(.ack = 1)), 0);
    assert_int_equal(put("owned", SAFE(.lifetime = BRUIT_KV_OWNED)), 0);
}

static void test_the_end_of_a_series_waits_for_our_disk(void **state)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .policy = BRUIT_KV_SAFE_IN_SERIES};
    (void)state;
    w = kv_cluster_with(1, 1, NULL, true);
    w->disk_delay = 100 * MS;
    bruit_time began_at = w->now;
    assert_int_equal(kv_put_how(w, 0, "k", "v", &how, NULL), 0);
    assert_int_equal(end_series(began_at).error, 0);
    assert_true(w->now >= began_at + 100 * MS);
    w->nodes[0].disk_error = BRUIT_EIO;
    assert_int_equal(kv_put_how(w, 0, "k", "v", &how, NULL), 0);
    assert_int_equal(end_series(w->now).error, BRUIT_EIO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
        TEST(test_an_unsynced_member_waits_and_then_replaces_the_value),
        TEST(test_an_unsynced_member_gives_up_without_writing),
        TEST(test_a_confirmed_write_is_on_a_second_member),
        TEST(test_a_silent_peer_times_the_write_out),
        TEST(test_a_member_that_is_cut_off_refuses_until_the_timeout),
        TEST(test_a_minority_of_two_writes),
        TEST(test_the_option_makes_one_copy_the_default),
        TEST(test_who_may_write_and_flush_alone),
        TEST(test_a_job_does_not_take_a_seed_that_has_left_for_itself),
        TEST(test_a_flush_right_after_the_join_counts_a_seed_on_the_same_host),
        TEST(test_a_flush_fails_while_the_only_peer_restarts),
        TEST(test_a_write_succeeds_if_the_last_peer_leaves_meanwhile),
        TEST(test_any_member_stands_in_for_a_paused_holder),
        TEST(test_many_writes_wait_for_room_and_share_messages),
        TEST(test_a_peer_without_batches_confirms_each_write),
        TEST(test_a_full_peer_confirms_only_what_it_takes),
        TEST(test_the_end_of_a_series_waits_for_all_its_writes),
        TEST(test_a_series_fails_for_its_own_unconfirmed_write),
        TEST(test_a_repeated_delete_finds_no_key_only_when_a_peer_holds_the_first),
        TEST(test_writes_that_need_no_copy_do_not_wait_for_those_of_others),
        TEST(test_the_end_of_a_series_waits_for_our_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
