/* The graceful shutdown (docs/spec/shutdown.md): what a member holds reaches one that stays, or its log says so. */
#include "codec/catalog/result.h"
#include "module/direct/state.h"
#include "module/kv/core.h"
#include "module/partition/remembered.h"
#include "module/serf/unseen_events.h"
#include "support/kv.h"
#include "support/planted.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_topic_module,
                                                     &bruit_direct_module, &bruit_event_module};
static uint8_t payload[4 << 20];

#define ENGINE(node) (w->nodes[node].engine)

static int setup(void **state)
{
    struct world *w = *state = world_new(11);
    w->config.modules = modules;
    w->config.module_count = sizeof modules / sizeof modules[0];
    w->latency = MS;
    world_cluster(w, 3);
    assert_true(world_wait_all_alive(w, 60 * S));
    world_run(w, 5 * S);
    return 0;
}

static int teardown(void **state)
{
    world_free(*state);
    return 0;
}

static void begin(struct world *w, uint32_t node, enum bruit_stop_kind kind, bruit_time limit)
{
    assert_int_equal(bruit_stop(ENGINE(node), kind, limit, 5 * S, w->now), 0);
    world_settle(w, node);
}

/* Returns the error of the stop, which must end within `most`. */
static int await_end(struct world *w, uint32_t node, bruit_time most)
{
    for (bruit_time end = w->now + most; world_last_event(w, node, BRUIT_EVENT_STOP_DONE) == NULL; world_run(w, MS))
        assert_true(w->now < end);
    return world_last_event(w, node, BRUIT_EVENT_STOP_DONE)->error;
}

static int put(struct world *w, uint32_t node, const char *key, size_t size)
{
    return bruit_kv_put(ENGINE(node), bruit_text(key), (struct bruit_bytes){payload, size}, NULL, NULL, w->now);
}

static int publish(struct world *w, uint32_t node, size_t size)
{
    return bruit_topic_publish(ENGINE(node), bruit_text("t"), (struct bruit_bytes){payload, size}, w->now);
}

static struct bruit_topic_stats topics_of(const struct world *w, uint32_t node)
{
    struct bruit_topic_stats stats;
    assert_int_equal(bruit_topic_stats_get(ENGINE(node), &stats), 0);
    return stats;
}

static void add_members(struct world *w, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t node = world_add(w);
        assert_int_equal(world_start(w, node), 0);
        assert_int_equal(world_join(w, node, 0), 0);
    }
    assert_true(world_wait_all_alive(w, 60 * S));
}

static int leave(struct world *w, uint32_t node)
{
    begin(w, node, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT);
    int error = await_end(w, node, 45 * S);
    world_kill(w, node);
    return error == BRUIT_ETIMEOUT ? 0 : error;
}

#define HOLDS "no member that stays has confirmed what it holds: "

static void accept_one_of_each(struct world *w, uint32_t node)
{
    assert_int_equal(put(w, node, "k", 1) + publish(w, node, 1), 0);
    assert_int_equal(bruit_user_event(ENGINE(node), bruit_text("e"), bruit_text(""), false, w->now), 0);
    world_settle(w, node);
}

static bool has_logged_one_of_each(const struct world *w, uint32_t node)
{
    return world_traced(w, node, ": 1; messages on topics: 1; user events: 1") > 0 && world_traced(w, node, HOLDS) == 1;
}

static void test_idle_member_stops_at_once_and_accepts_nothing(void **state)
{
    struct world *w = *state;
    uint32_t request;
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 2, BRUIT_RESTART_LEAD + MS), 0);
    assert_int_equal(put(w, 2, "k", 1), BRUIT_ECLOSED);
    assert_int_equal(publish(w, 2, 1), BRUIT_ECLOSED);
    assert_int_equal(bruit_user_event(ENGINE(2), bruit_text("e"), bruit_text(""), false, w->now), BRUIT_ECLOSED);
    assert_int_equal(bruit_direct_send(ENGINE(2), bruit_text("n0"), bruit_text("x"), S, &request, w->now),
                     BRUIT_ECLOSED);
}

/* While n0 stands still, n2 hands over to n1, which then stops at once itself. */
static void test_heir_hands_over_in_its_turn(void **state)
{
    struct world *w = *state;
    struct bruit_kv_entry entry;
    world_pause(w, 0);
    assert_int_equal(put(w, 2, "k", 60000), 0);
    assert_int_equal(publish(w, 2, 100000), 0);
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 2, 2 * S), 0);
    world_kill(w, 2);
    begin(w, 1, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    world_run(w, 2 * S);
    assert_null(world_last_event(w, 1, BRUIT_EVENT_STOP_DONE));
    world_resume(w, 0);
    assert_int_equal(await_end(w, 1, 8 * S), 0);
    world_kill(w, 1);
    assert_int_equal(bruit_kv_get(ENGINE(0), bruit_text("k"), 0, &entry), 0);
    assert_int_equal(topics_of(w, 0).received, 1);
}

/* n0 and n1 know only of each other that they have the messages. The newcomer n3 has them too, but must be asked. */
static void test_two_that_stop_together_ask_the_newcomer(void **state)
{
    struct world *w = *state;
    assert_int_equal(leave(w, 2), 0);
    assert_int_equal(publish(w, 0, 20000), 0);
    assert_int_equal(publish(w, 1, 20000), 0);
    world_run(w, S);
    add_members(w, 1);
    world_run(w, 3 * S);
    assert_int_equal(topics_of(w, 3).received, 2);
    begin(w, 0, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    begin(w, 1, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 0, 2 * S), 0);
    assert_int_equal(await_end(w, 1, 2 * S), 0);
}

static void test_heir_that_is_cut_off_says_what_stays_behind(void **state)
{
    struct world *w = *state;
    world_pause(w, 0);
    assert_int_equal(put(w, 2, "k", 60000), 0);
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 2, 2 * S), 0);
    world_kill(w, 2);
    world_partition(w, 1, true);
    begin(w, 1, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 1, 10 * S), BRUIT_EUNSENT);
}

/* n0 answers first and is full, though it takes the small writes of n3. n1 has room, and answers a little later. */
static void test_heir_that_takes_nothing_gives_way(void **state)
{
    struct world *w = *state;
    struct bruit_kv_entry entry;
    uint32_t writer = 3;
    add_members(w, 1);
    world_run(w, 5 * S);
    assert_int_equal(bruit_kv_set_limits(ENGINE(0), 100, 1000), 0);
    assert_int_equal(bruit_kv_set_limits(ENGINE(writer), 100, 1000), 0);
    world_cut(w, 1, 2, true);
    assert_int_equal(put(w, 2, "k", 60000), 0);
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    world_run(w, 2 * S);
    world_cut(w, 1, 2, false);
    for (int i = 0; i < 150 && world_last_event(w, 2, BRUIT_EVENT_STOP_DONE) == NULL; i++) {
        assert_int_equal(put(w, writer, "busy", 1), 0);
        world_settle(w, writer);
        world_run(w, 100 * MS);
    }
    assert_int_equal(await_end(w, 2, 0), 0);
    assert_int_equal(bruit_kv_get(ENGINE(1), bruit_text("k"), 0, &entry), 0);
}

/* n0 has missed the delete of n1, which has crashed since. Its archive has other writers, and n2's may have n1. */
static void test_heir_with_another_archive_gets_the_deletes_of_others(void **state)
{
    for (unsigned is_archived = 0; is_archived < 2; is_archived++) {
        if (is_archived)
            assert_int_equal(teardown(state) + setup(state), 0);
        struct world *w = *state;
        struct br_kv *kv = br_kv_of(ENGINE(2));
        struct bruit_kv_entry entry;
        assert_int_equal(put(w, 0, "k", 1), 0);
        world_settle(w, 0);
        world_run(w, S);
        world_partition(w, 1, true);
        assert_int_equal(bruit_kv_delete(ENGINE(1), bruit_text("k"), NULL, NULL, w->now), 0);
        world_settle(w, 1);
        world_run(w, 2 * S);
        world_kill(w, 1);
        assert_int_equal(bruit_kv_get(ENGINE(2), bruit_text("k"), 0, &entry), BRUIT_ENOENT);
        assert_int_equal(bruit_kv_get(ENGINE(0), bruit_text("k"), 0, &entry), 0);
        assert_int_equal(br_kv_archive_add(&br_kv_of(ENGINE(0))->store.context.archive, 7, (struct br_kv_run){1, 1}),
                         BR_KV_ACCEPTED);
        kv->options.actors_kept = is_archived ? 0 : 100;
        br_kv_actors_archive(kv);
        assert_int_equal(kv->store.context.archive.count > 0, is_archived);
        world_partition(w, 1, false);
        begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_int_equal(await_end(w, 2, 8 * S), 0);
        assert_int_equal(bruit_kv_get(ENGINE(0), bruit_text("k"), 0, &entry), BRUIT_ENOENT);
    }
}

/* n2 has handed over and is saying goodbye, so its copy of a new write is about to go. */
static void test_member_that_stops_is_no_holder_of_a_new_write(void **state)
{
    struct world *w = *state;
    struct bruit_kv_write options = {.struct_size = sizeof options, .ack = 3, .ack_timeout = S};
    uint32_t request;
    begin(w, 2, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT);
    assert_int_equal(bruit_kv_put(ENGINE(0), bruit_text("k"), bruit_text("v"), &options, &request, w->now), 0);
    world_settle(w, 0);
    world_run(w, 2 * S);
    assert_int_equal(world_last_event(w, 0, BRUIT_EVENT_KV_DONE)->error, BRUIT_ETIMEOUT);
}

/* The others fetch the value again and again, and refuse it. Their stores may change, but not by our writes. */
static void test_stop_gives_up_soon_if_every_heir_is_full(void **state)
{
    for (unsigned round = 0; round < 4; round++) {
        if (round > 0)
            assert_int_equal(teardown(state) + setup(state), 0);
        struct world *w = *state;
        bool is_busy = round & 1, lacks_keys = round & 2;
        add_members(w, 2);
        assert_int_equal(put(w, 0, "busy", 1), 0);
        world_settle(w, 0);
        world_run(w, 5 * S);
        for (uint32_t node = 0; node < w->count; node += node == 1 ? 2 : 1)
            assert_int_equal(bruit_kv_set_limits(ENGINE(node), lacks_keys ? 1 : 100, lacks_keys ? 1 << 20 : 1000), 0);
        assert_int_equal(put(w, 2, "k", 60000), 0);
        world_settle(w, 2);
        world_run(w, S);
        begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        for (int i = 0; i < 100 && world_last_event(w, 2, BRUIT_EVENT_STOP_DONE) == NULL; i++) {
            assert_int_equal(is_busy ? put(w, 0, "busy", 1) : 0, 0);
            world_settle(w, 0);
            world_run(w, 100 * MS);
        }
        assert_int_equal(await_end(w, 2, 0), BRUIT_EUNSENT);
    }
}

/* Only the last of 10,000 writes of a crashed member has spread, so every context has a hole that never closes. */
static void test_write_that_nobody_has_does_not_hold_up_a_stop(void **state)
{
    struct world *w = *state;
    struct br_kv_write write = {.key = bruit_text("k"), .dot = {.actor = 7, .counter = 10000}, .hlc = 1};
    struct br_kv_merged merged;
    for (uint32_t node = 0; node < 3; node++)
        assert_int_equal(br_kv_commit_write(br_kv_of(ENGINE(node)), &write, &merged), 0);
    write.dot.actor = 8; /* equal stores would not show their contexts */
    for (uint32_t node = 0; node < 2; node++)
        assert_int_equal(br_kv_commit_write(br_kv_of(ENGINE(node)), &write, &merged), 0);
    assert_int_equal(put(w, 2, "mine", 1), 0);
    begin(w, 2, BRUIT_STOP_RESTART, 150 * MS); /* too short for a comparison that would make them equal */
    assert_int_equal(await_end(w, 2, S), 0);
}

static void test_member_that_was_long_cut_off_says_what_stays_behind(void **state)
{
    struct world *w = *state;
    char text[100];
    world_partition(w, 2, true);
    world_run(w, 120 * S);
    assert_int_equal(put(w, 2, "a", 1), 0);
    assert_int_equal(put(w, 2, "b", 1), 0);
    assert_int_equal(publish(w, 2, 1), 0);
    begin(w, 2, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 2, S), BRUIT_EUNSENT);
    assert_int_equal(bruit_stop_remains(ENGINE(2), text, sizeof text), 3);
    assert_string_equal(text, "writes: 2; messages on topics: 1");
}

/* The only other holder has crashed, and the newcomer stands still for longer than an idle member would wait. */
static void test_last_holder_waits_for_a_silent_newcomer(void **state)
{
    struct world *w = *state;
    struct bruit_kv_stat stat;
    for (int key = '0'; key < '0' + 60; key++)
        assert_int_equal(put(w, 1, (char[]){(char)key, 0}, 60000), 0);
    world_settle(w, 1);
    world_run(w, 100 * S);
    world_kill(w, 1);
    world_kill(w, 2);
    world_run(w, 100 * S);
    w->latency = 50 * MS;
    add_members(w, 1);
    world_pause(w, 3);
    begin(w, 0, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT);
    world_run(w, 1500 * MS);
    world_resume(w, 3);
    assert_int_equal(await_end(w, 0, 45 * S), 0);
    assert_int_equal(bruit_kv_stat(ENGINE(3), &stat), 0);
    assert_int_equal(stat.keys, 60);
}

/* The keys are old and everywhere. A newcomer is still fetching them when all their holders leave. */
static void test_last_holder_waits_for_a_newcomer(void **state)
{
    struct world *w = *state;
    struct bruit_kv_stat stat;
    for (int key = '0'; key < '0' + 60; key++)
        assert_int_equal(put(w, 0, (char[]){(char)key, 0}, 60000), 0);
    world_settle(w, 0);
    world_run(w, 200 * S);
    assert_int_equal(leave(w, 1) + leave(w, 2), 0);
    world_run(w, 200 * S);
    w->latency = 50 * MS;
    add_members(w, 1);
    assert_int_equal(leave(w, 0), 0);
    assert_int_equal(bruit_kv_stat(ENGINE(3), &stat), 0);
    assert_int_equal(stat.keys, 60);
}

/* Two of five are cut off. One accepts a write and a message, and both leave, with pauses of any length. */
static void test_last_member_of_a_minority_reports_what_was_left_to_it(void **state)
{
    char text[100];
    for (unsigned round = 0; round < 4; round++) {
        if (round > 0)
            assert_int_equal(teardown(state) + setup(state), 0);
        struct world *w = *state;
        uint32_t first = round % 2, last = 1 - first;
        add_members(w, 2);
        world_run(w, 5 * S);
        world_partition(w, 2, true);
        world_run(w, 40 * S);
        assert_int_equal(put(w, 0, "k", 1) + publish(w, 0, 1), 0);
        world_settle(w, 0);
        world_run(w, round < 2 ? S : 70 * S);
        assert_int_equal(leave(w, first), 0);
        world_run(w, round < 2 ? 80 * S : S);
        begin(w, last, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT);
        assert_int_equal(await_end(w, last, 20 * S), BRUIT_EUNSENT);
        (void)bruit_stop_remains(ENGINE(last), text, sizeof text);
        assert_string_equal(text, "writes: 1; messages on topics: 1");
    }
}

static void test_member_that_is_cut_off_reports_its_events_and_nothing_else(void **state)
{
    struct world *w = *state;
    char text[100];
    assert_int_equal(put(w, 2, "spread", 1), 0);
    world_settle(w, 2);
    world_run(w, 90 * S);
    world_partition(w, 2, true);
    world_run(w, 120 * S);
    assert_int_equal(bruit_user_event(ENGINE(2), bruit_text("deploy"), bruit_text(""), false, w->now), 0);
    begin(w, 2, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 2, S), BRUIT_EUNSENT);
    (void)bruit_stop_remains(ENGINE(2), text, sizeof text);
    assert_string_equal(text, "user events: 1");
}

/* No datagram arrives, so only the sync of the stop can bring the event to n0. n1 stops too, and is no heir. */
static void test_event_reaches_a_member_that_stays_with_either_detector(void **state)
{
    for (unsigned round = 0; round < 4; round++) {
        struct world *w = world_new(12);
        bool is_cut = round & 1;
        w->config = ((struct world *)*state)->config;
        w->config.detector = round & 2 ? BRUIT_DETECTOR_HEARTBEAT : BRUIT_DETECTOR_SWIM;
        w->latency = MS;
        world_cluster(w, 3);
        world_run(w, 5 * S);
        w->loss = 1000;
        world_partition(w, 1, is_cut);
        assert_int_equal(bruit_user_event(ENGINE(2), bruit_text("deploy"), bruit_text(""), false, w->now), 0);
        begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        begin(w, 1, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_int_equal(await_end(w, 2, is_cut ? 20 * S : 2 * S), is_cut ? BRUIT_EUNSENT : 0);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_USER, NULL, 0), !is_cut);
        world_free(w);
    }
}

/* No datagram arrives. The others have clocks that are ahead, and refuse n2's event: after a restart, or as too old. */
static void test_event_that_every_heir_refuses_is_reported(void **state)
{
    enum { BOTH_RESTARTED, FAR_AHEAD, ONE_RESTARTED, ROUNDS };
    for (unsigned round = 0; round < ROUNDS; round++) {
        struct world *w = world_new(12);
        char text[100];
        w->config = ((struct world *)*state)->config;
        w->latency = MS;
        world_cluster(w, 3);
        world_run(w, 5 * S);
        w->loss = 1000;
        for (uint32_t node = 0; node < 2; node++)
            bruit_event_witness(ENGINE(node), round == FAR_AHEAD ? 600 : 3);
        for (uint32_t node = round == ONE_RESTARTED; node < 2 && round != FAR_AHEAD; node++)
            bruit_event_ignore_before(ENGINE(node), 4);
        assert_int_equal(bruit_user_event(ENGINE(2), bruit_text("deploy"), bruit_text(""), false, w->now), 0);
        begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_int_equal(await_end(w, 2, 2 * S), round == ONE_RESTARTED ? 0 : BRUIT_EUNSENT);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_USER, NULL, 0), round == ONE_RESTARTED);
        (void)bruit_stop_remains(ENGINE(2), text, sizeof text);
        assert_string_equal(text, round == ONE_RESTARTED ? "" : "user events: 1");
        world_free(w);
    }
}

/*
 * No datagram arrives. n2 has inherited the event of n7, and most others refuse it, as after a restart. n0 would take
 * it: it is within reach, or cut off. If n0 refuses too, nobody would get the event even if n2 stayed.
 */
static void test_event_of_another_member_reaches_an_heir_that_takes_it(void **state)
{
    enum { TAKES, IS_CUT_OFF, REFUSES, ROUNDS };
    for (unsigned round = 0; round < ROUNDS; round++) {
        struct world *w = world_new(12);
        w->config = ((struct world *)*state)->config;
        w->latency = MS;
        world_cluster(w, 8);
        world_run(w, 5 * S);
        w->loss = 1000;
        for (uint32_t node = 0; node < 7; node++) {
            bruit_event_witness(ENGINE(node), 3);
            bruit_event_ignore_before(ENGINE(node), node == 2 || (node == 0 && round != REFUSES) ? 0 : 4);
        }
        assert_int_equal(bruit_user_event(ENGINE(7), bruit_text("deploy"), bruit_text(""), false, w->now), 0);
        assert_int_equal(world_join(w, 7, 2), 0);
        world_run(w, 20 * MS);
        assert_int_equal(world_events(w, 2, BRUIT_EVENT_USER, NULL, 0), 1);
        world_kill(w, 7);
        assert_int_equal(world_start(w, 7) + world_join(w, 7, 1), 0);
        bruit_event_ignore_before(ENGINE(7), 4);
        world_partition(w, 1, round == IS_CUT_OFF);
        begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_int_equal(await_end(w, 2, BRUIT_STOP_LIMIT), round == IS_CUT_OFF ? BRUIT_EUNSENT : 0);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_USER, NULL, 0), round == TAKES);
        world_free(w);
    }
}

/* The first events of the burst are too old for any sync to list them. */
static void test_stop_after_a_long_burst_of_events_reports_nothing(void **state)
{
    struct world *w = *state;
    for (unsigned i = 0; i < 2 * 700; i++) {
        assert_int_equal(
            bruit_user_event(ENGINE(1 + i % 2), bruit_text("e"), (struct bruit_bytes){payload, i % 2}, false, w->now),
            0);
        world_settle(w, 1 + i % 2);
        world_run(w, 2 * MS);
    }
    assert_int_equal(leave(w, 2), 0);
}

/* The first 88 of 600 events are too old when the cut ends. It has lasted too long for their age to excuse them. */
static void test_events_that_have_grown_old_in_a_cut_are_reported(void **state)
{
    struct world *w = *state;
    char text[100];
    world_partition(w, 2, true);
    world_run(w, 40 * S);
    for (unsigned i = 0; i < 600; i++)
        assert_int_equal(bruit_user_event(ENGINE(2), bruit_text("e"), bruit_text(""), false, w->now), 0);
    world_settle(w, 2);
    world_run(w, 100 * S);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, 5 * S);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_USER, NULL, 0), 512);
    assert_true(world_expect_trace(w, 2, "before another member confirmed them: 88"));
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 2, 2 * S), BRUIT_EUNSENT);
    (void)bruit_stop_remains(ENGINE(2), text, sizeof text);
    assert_string_equal(text, "user events: 88");
}

/* n2 is cut off, and its failure is settled. n1 restarts from its disk, and later is the last member of its side. */
static void test_member_that_fell_silent_before_a_restart_may_stay(void **state)
{
    struct world *w = *state;
    struct br_remembered silent;
    world_partition(w, 2, true);
    world_run(w, 60 * S);
    assert_true(br_remembered_find(ENGINE(1), bruit_text("n2"), &silent) && silent.fate.is_discounted);
    silent.name = bruit_text("n2");
    world_kill(w, 1);
    assert_int_equal(world_start(w, 1), 0);
    assert_int_equal(br_remembered_begin(ENGINE(1), 0, w->now), 0);
    assert_int_equal(br_remembered_add(ENGINE(1), &silent), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 60 * S);
    assert_int_equal(put(w, 1, "k", 1), 0);
    world_settle(w, 1);
    world_run(w, S);
    assert_int_equal(leave(w, 0), 0);
    assert_int_equal(leave(w, 1), BRUIT_EUNSENT);
}

static void test_member_that_is_cut_off_with_old_data_reports_nothing(void **state)
{
    struct world *w = *state;
    assert_int_equal(put(w, 2, "old", 1) + publish(w, 2, 1), 0);
    assert_int_equal(bruit_user_event(ENGINE(2), bruit_text("old"), bruit_text(""), false, w->now), 0);
    world_settle(w, 2);
    world_run(w, 90 * S);
    world_partition(w, 2, true);
    world_run(w, 40 * S);
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 2, 600 * MS), 0);
    assert_int_equal(world_traced(w, 2, HOLDS "keys, which it has only in memory: 1"), 1);
}

/* Another agent finds the same result again, so a stop that named it would only frighten the operator. */
static void test_member_that_is_cut_off_reports_no_result_of_an_external_check(void **state)
{
    struct world *w = *state;
    world_run(w, 90 * S);
    world_partition(w, 2, true);
    struct bruit_bytes key = bruit_text(BR_RESULT_PREFIX "rds//up");
    assert_int_equal(bruit_kv_put(ENGINE(2), key, bruit_text(""), NULL, NULL, w->now), 0);
    world_run(w, 40 * S);
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    assert_int_equal(await_end(w, 2, 600 * MS), 0);
}

/* The newcomer no longer counts as alive once it has left. Its catch-up must not take that for being alone. */
static void test_newcomer_leaves_while_its_only_peer_is_paused(void **state)
{
    struct world *w = world_new(12);
    w->config = ((struct world *)*state)->config;
    w->latency = MS;
    world_cluster(w, 1);
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node) + world_join(w, node, 0), 0);
    while (bruit_member_alive_count(ENGINE(node)) < 2)
        world_run(w, MS / 2);
    world_pause(w, 0);
    assert_int_equal(leave(w, node), 0);
    world_free(w);
}

static void test_subscribers_get_the_count_of_what_the_limit_has_cut_off(void **state)
{
    struct world *w = *state;
    assert_int_equal(publish(w, 2, 1), 0);
    world_settle(w, 2);
    world_run(w, S);
    w->latency = 200 * MS;
    for (int i = 0; i < 30; i++)
        assert_int_equal(publish(w, 2, 130000), 0);
    begin(w, 2, BRUIT_STOP_RESTART, 600 * MS);
    assert_int_equal(await_end(w, 2, S), BRUIT_EUNSENT);
    world_kill(w, 2);
    w->latency = MS;
    assert_true(world_wait_state(w, 0, 2, BRUIT_DEAD, 30 * S));
    world_run(w, 6 * S);
    for (uint32_t node = 0; node < 2; node++) {
        assert_true(topics_of(w, node).lost > 0);
        assert_int_equal(topics_of(w, node).received + topics_of(w, node).lost, 31);
    }
}

/* No link of n2 moves, and the first datagrams are lost. Readers do not even know most of the topics. */
static void test_subscribers_get_the_counts_that_a_second_signal_leaves_on_the_link(void **state)
{
    struct world *w = *state;
    assert_int_equal(publish(w, 2, 1), 0);
    world_settle(w, 2);
    world_run(w, S);
    world_forget_lines(w, 2, false, true);
    assert_int_equal(publish(w, 2, 1000), 0);
    for (int i = 0; i < 2 * 99; i++)
        assert_int_equal(bruit_topic_publish(ENGINE(2), (struct bruit_bytes){(uint8_t[]){(uint8_t)(i / 2)}, 1},
                                             bruit_text("m"), w->now),
                         0);
    w->loss = 1000;
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    w->loss = 0;
    world_run(w, 100 * MS);
    bruit_stop_hurry(ENGINE(2), w->now);
    world_kill(w, 2);
    assert_true(world_wait_state(w, 0, 2, BRUIT_DEAD, 30 * S));
    world_run(w, 6 * S);
    for (uint32_t node = 0; node < 2; node++) {
        assert_int_equal(topics_of(w, node).received, 1);
        assert_int_equal(topics_of(w, node).lost, 1 + 2 * 99);
    }
}

/* Only datagrams pass, so no hello has told n2 what its neighbours understand. */
static void test_subscribers_get_the_count_if_no_link_has_ever_opened(void **state)
{
    struct world *w = *state;
    for (uint32_t node = 0; node < 3; node++)
        w->nodes[node].dial_error = BRUIT_ETIMEOUT;
    world_forget_lines(w, 2, true, true);
    for (int i = 0; i < 3; i++)
        assert_int_equal(publish(w, 2, 1), 0);
    assert_int_equal(leave(w, 2), BRUIT_EUNSENT);
    world_run(w, 3 * S);
    for (uint32_t node = 0; node < 2; node++)
        assert_int_equal(topics_of(w, node).lost, 3);
}

static unsigned count_unknown_gaps(const struct world *w, uint32_t node)
{
    struct bruit_topic_message message;
    unsigned count = 0;
    for (uint64_t cursor = 0; bruit_topic_next(ENGINE(node), &cursor, bruit_text(""), &message);)
        count += message.gap == BRUIT_GAP_UNKNOWN;
    return count;
}

/* The counts of 900 feeds do not fit the first datagrams. A second signal comes at once, or the stop succeeds. */
static void test_subscribers_get_a_gap_if_the_counts_are_too_many(void **state)
{
    for (unsigned is_hurried = 0; is_hurried < 2; is_hurried++) {
        if (is_hurried)
            assert_int_equal(teardown(state) + setup(state), 0);
        struct world *w = *state;
        assert_int_equal(publish(w, 2, 1), 0);
        world_settle(w, 2);
        world_run(w, S);
        if (is_hurried)
            world_forget_lines(w, 2, false, true);
        for (uint16_t i = 0; i < 900; i++)
            assert_int_equal(
                bruit_topic_publish(ENGINE(2), (struct bruit_bytes){(uint8_t *)&i, sizeof i}, bruit_text("m"), w->now),
                0);
        begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        world_run(w, 2 * MS);
        w->loss = 1000; /* only the link can take the warning back */
        if (is_hurried)
            bruit_stop_hurry(ENGINE(2), w->now);
        world_settle(w, 2);
        assert_int_equal(await_end(w, 2, 2 * S), is_hurried ? BRUIT_EUNSENT : 0);
        world_run(w, 2 * MS);
        world_kill(w, 2);
        w->loss = 0;
        assert_true(world_wait_state(w, 0, 2, BRUIT_DEAD, 30 * S));
        world_run(w, 6 * S);
        for (uint32_t node = 0; node < 2; node++) {
            assert_int_equal(topics_of(w, node).received + topics_of(w, node).lost < 901, is_hurried);
            assert_int_equal(count_unknown_gaps(w, node), is_hurried);
        }
    }
}

static void test_members_that_all_stop_do_not_wait_for_each_other(void **state)
{
    struct world *w = *state;
    for (uint32_t node = 0; node < 3; node++) {
        assert_int_equal(put(w, node, w->nodes[node].name, 10), 0);
        assert_int_equal(publish(w, node, 10), 0);
        assert_int_equal(bruit_user_event(ENGINE(node), bruit_text("e"), bruit_text(""), false, w->now), 0);
        world_settle(w, node);
    }
    world_run(w, S);
    accept_one_of_each(w, 0); /* too late to spread */
    for (uint32_t node = 0; node < 3; node++)
        begin(w, node, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    for (uint32_t node = 0; node < 3; node++) {
        assert_int_equal(await_end(w, node, S), 0);
        assert_int_equal(world_traced(w, node, HOLDS "keys"), 1);
    }
}

/* The others announce their restarts just after n2 has begun to stop, and are gone before they can say more. */
static void test_stop_waits_for_no_neighbour_that_restarts(void **state)
{
    struct world *w = world_new(12);
    w->config = ((struct world *)*state)->config;
    w->config.watch = BRUIT_WATCH_ON;
    w->latency = 10 * MS;
    world_cluster(w, 3);
    world_run(w, 5 * S);
    assert_int_equal(publish(w, 2, 1), 0);
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    for (uint32_t node = 0; node < 2; node++) {
        assert_int_equal(bruit_announce_restart(ENGINE(node), w->now), 0);
        world_settle(w, node);
        world_pause(w, node);
    }
    assert_int_equal(await_end(w, 2, S), 0);
    assert_int_equal(world_traced(w, 2, HOLDS "messages on topics: 1"), 1);
    world_free(w);
}

/* Further worlds of this test lack the status module. */
static void drop_status_module(void **state)
{
    struct world *w = *state;
    w->config.modules = modules + 1;
    w->config.module_count--;
}

static struct world *watching_world(void **state, uint32_t count, bool has_disks)
{
    struct world *w = world_new(12);
    w->config = ((struct world *)*state)->config;
    w->config.watch = BRUIT_WATCH_ON;
    w->config.has_store = w->has_disks = has_disks;
    w->latency = MS;
    world_cluster(w, count);
    world_run(w, 5 * S);
    return w;
}

static int restart(struct world *w, uint32_t node)
{
    begin(w, node, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    int error = await_end(w, node, 300 * MS);
    world_kill(w, node);
    return error;
}

/* A cluster is shut down member by member. The last one holds nothing that the others have not had. */
static void test_last_member_of_a_shutdown_is_alone(void **state)
{
    static const bruit_time pauses[] = {0, 2 * S, 20 * S, 100 * S};
    for (size_t i = 0; i < sizeof pauses / sizeof pauses[0]; i++) {
        struct world *w = watching_world(state, 3, false);
        assert_int_equal(put(w, 0, "k", 1) + publish(w, 0, 1), 0);
        assert_int_equal(bruit_user_event(ENGINE(0), bruit_text("e"), bruit_text(""), false, w->now), 0);
        world_settle(w, 0);
        world_run(w, 2 * S);
        for (uint32_t node = 3; node-- > 0; world_run(w, pauses[i])) {
            assert_int_equal(restart(w, node), 0);
            assert_int_equal(world_traced(w, node, HOLDS "keys"), node == 0);
        }
        world_free(w);
    }
}

/* n2 is away for a restart, and its port refuses or its host is gone. n1 writes and leaves, and then n0 stops. */
static void test_member_that_is_away_counts_as_ended(void **state)
{
    for (unsigned round = 0; round < 16; round++) {
        struct world *w = watching_world(state, 3, round & 1);
        assert_int_equal(restart(w, 2), 0);
        world_partition(w, 2, round & 8);
        world_run(w, round & 4 ? 100 * S : 10 * MS);
        accept_one_of_each(w, 1);
        assert_int_equal(leave(w, 1), 0);
        begin(w, 0, round & 2 ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_int_not_equal(await_end(w, 0, round & 2 ? 45 * S : 700 * MS), BRUIT_EUNSENT);
        assert_true(has_logged_one_of_each(w, 0));
        world_free(w);
    }
}

/* Member i has a disk if bit i of `disks` is set. All have had one key for `age`. */
static struct world *world_with_key(void **state, uint32_t count, unsigned disks, bruit_time age)
{
    struct world *w = watching_world(state, 1, disks & 1);
    w->has_disks = true;
    for (uint32_t node = 1; node < count; node++) {
        w->config.has_store = disks >> node & 1;
        add_members(w, 1);
    }
    world_run(w, 5 * S);
    assert_int_equal(put(w, 0, "k", 1), 0);
    world_settle(w, 0);
    world_run(w, age);
    return w;
}

static void test_members_that_stop_at_once_report_nothing_with_any_disks(void **state)
{
    for (unsigned round = 0; round < 16; round++) {
        struct world *w = world_with_key(state, 2, round & 3, 2 * S);
        for (uint32_t node = 0; node < 2; node++)
            begin(w, node, round >> node & 4 ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        for (uint32_t node = 0; node < 2; node++)
            assert_int_not_equal(await_end(w, node, 45 * S), BRUIT_EUNSENT);
        world_free(w);
    }
}

/* n1 deletes its only key behind a cut and crashes. The delete is then only on its disk. */
static void test_stop_logs_a_disk_that_has_only_deletes(void **state)
{
    for (unsigned round = 0; round < 4; round++) {
        bool has_written = round & 1, leaves = round & 2;
        struct world *w = watching_world(state, 2, true);
        struct world_node *node = &w->nodes[1];
        assert_int_equal(has_written ? put(w, 1, "k", 1) : 0, 0);
        world_settle(w, 1);
        world_run(w, 100 * S);
        world_partition(w, 1, true);
        assert_int_equal(has_written ? bruit_kv_delete(ENGINE(1), bruit_text("k"), NULL, NULL, w->now) : 0, 0);
        world_settle(w, 1);
        world_run(w, S);
        world_kill(w, 1);
        assert_int_equal(world_start(w, 1), 0);
        for (const struct world_record *r = node->records; r < node->records + node->record_count; r++)
            assert_int_equal(bruit_kv_load(ENGINE(1), br_bytes(r->bytes, r->key_size),
                                           br_bytes(r->bytes + r->key_size, r->value_size)),
                             0);
        assert_int_equal(bruit_status_remember(ENGINE(1), bruit_text("n0"), &w->nodes[0].addr, S, w->now), 0);
        world_settle(w, 1);
        world_run(w, S);
        begin(w, 1, leaves ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_int_equal(await_end(w, 1, S), 0); /* this process has accepted nothing */
        assert_int_equal(world_traced(w, 1, HOLDS "deletes, which its disk keeps"), has_written);
        world_free(w);
    }
}

/* n0 has only a delete. n1 returns, perhaps with the key, and is cut off at once. */
static void test_stop_reports_deletes_that_a_returning_member_may_lack(void **state)
{
    struct world *w = watching_world(state, 2, false);
    assert_int_equal(put(w, 0, "k", 1) + bruit_kv_delete(ENGINE(0), bruit_text("k"), NULL, NULL, w->now), 0);
    world_settle(w, 0);
    world_run(w, 100 * S);
    assert_int_equal(leave(w, 1), 0);
    world_run(w, 100 * S);
    assert_int_equal(world_start(w, 1) + world_join(w, 1, 0), 0);
    assert_true(world_wait_state(w, 0, 1, BRUIT_ALIVE, S));
    world_partition(w, 1, true);
    assert_int_equal(leave(w, 0), BRUIT_EUNSENT);
    world_free(w);
}

/* n1 hands a write over and ends. It stays down, runs again behind a cut, or runs again without having joined. */
static void test_stop_asks_whether_an_ended_member_runs_again(void **state)
{
    struct bruit_kv_entry entry;
    for (unsigned round = 0; round < 3; round++) {
        struct world *w = watching_world(state, 2, false);
        assert_int_equal(put(w, 1, "k", 1), 0);
        assert_int_equal(restart(w, 1), 0);
        assert_true(world_wait_state(w, 0, 1, BRUIT_DEAD, 30 * S));
        world_run(w, 40 * S);
        world_partition(w, 1, round == 1);
        assert_int_equal(round > 0 ? world_start(w, 1) : 0, 0);
        begin(w, 0, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_int_equal(await_end(w, 0, round == 0 ? 20 * MS : S), 0);
        assert_int_equal(world_traced(w, 0, HOLDS), round != 2);
        if (round == 2)
            assert_int_equal(bruit_kv_get(ENGINE(1), bruit_text("k"), 0, &entry), 0);
        world_free(w);
    }
}

static void test_the_same_holds_without_the_status_module(void **state)
{
    drop_status_module(state);
    test_last_member_of_a_shutdown_is_alone(state);
    test_member_that_is_away_counts_as_ended(state);
    test_stop_asks_whether_an_ended_member_runs_again(state);
}

/* n1 is lost for longer than the view remembers it. It stays lost, or it returns and leaves. */
static void test_member_without_the_status_module_tells_alone_from_cut_off(void **state)
{
    drop_status_module(state);
    for (unsigned returns = 0; returns < 2; returns++) {
        struct world *w = watching_world(state, 2, false);
        world_partition(w, 1, true);
        world_run(w, 100 * S);
        assert_int_equal(world_state(w, 0, 1), WORLD_UNKNOWN);
        if (returns) {
            world_partition(w, 1, false);
            assert_int_equal(world_join(w, 1, 0), 0);
            assert_true(world_wait_all_alive(w, 10 * S));
            assert_int_equal(leave(w, 1), 0);
        }
        assert_int_equal(put(w, 0, "k", 1), 0);
        assert_int_equal(leave(w, 0), returns ? 0 : BRUIT_EUNSENT);
        world_free(w);
    }
}

/* n0's seed refuses or is silent. n0 keeps it as a seed, or only its single join is under way or has failed. */
static void test_lone_member_fails_only_for_a_seed_that_it_keeps(void **state)
{
    for (unsigned round = 0; round < 32; round++) {
        struct world *w = watching_world(state, 1, round & 1);
        struct bruit_seed seed = {.addr = w->nodes[world_add(w)].addr, .is_literal = true};
        world_partition(w, 1, round & 2);
        assert_int_equal(bruit_kv_expect_join(ENGINE(0), true, w->now), 0);
        assert_int_equal(round & 4 ? bruit_seeds_set(ENGINE(0), &seed, 1, 0, w->now) : world_join(w, 0, 1), 0);
        world_run(w, round & 8 ? 45 * S : MS);
        accept_one_of_each(w, 0);
        begin(w, 0, round & 16 ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        bruit_time silence = round & 4 ? 8 * S : 500 * MS;
        assert_int_equal(await_end(w, 0, (round & 2 ? silence : 0) + 20 * MS), round & 4 ? BRUIT_EUNSENT : 0);
        assert_true(has_logged_one_of_each(w, 0));
        world_free(w);
    }
}

/* n0 has not begun to join. The lookup of its seed n1 ends just in time, which is sooner if n0 is a seed too (H28). */
static void test_unjoined_member_joins_during_its_stop(void **state)
{
    for (unsigned round = 0; round < 8; round++) {
        struct world *w = watching_world(state, 1, round & 1);
        assert_int_equal(world_start(w, world_add(w)), 0);
        bruit_seeds_expect(ENGINE(0));
        accept_one_of_each(w, 0);
        begin(w, 0, round & 2 ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_non_null(world_last_event(w, 0, BRUIT_EVENT_SEEDS_DUE));
        bruit_seeds_offer(ENGINE(0), &w->nodes[0].addr, round / 4, false, w->now);
        world_run(w, round & 4 ? 480 * MS : 7900 * MS);
        bruit_seeds_offer(ENGINE(0), &w->nodes[1].addr, 1, true, w->now);
        assert_int_equal(await_end(w, 0, 5 * S), 0);
        assert_int_equal(bruit_kv_get(ENGINE(1), bruit_text("k"), 0, &(struct bruit_kv_entry){0}), 0);
        assert_int_equal(world_traced(w, 0, HOLDS), 0);
        world_free(w);
    }
}

/* The seed n0 has left or restarts. Its successor knows nobody, and has the same name or another. n1 stops at once. */
static void test_last_holder_asks_its_seeds_once_more(void **state)
{
    struct bruit_kv_entry entry;
    for (unsigned round = 0; round < 4; round++) {
        struct world *w = watching_world(state, 2, false);
        struct bruit_seed seed = {.addr = w->nodes[0].addr, .is_literal = true};
        assert_int_equal(bruit_seeds_set(ENGINE(1), &seed, 1, 0, w->now) + put(w, 0, "k", 1), 0);
        assert_int_equal(round & 1 ? leave(w, 0) : restart(w, 0), 0);
        world_run(w, 100 * S);
        if (round & 2)
            w->nodes[0].config.name = bruit_text("another");
        assert_int_equal(world_start(w, 0), 0);
        assert_int_equal(leave(w, 1), 0);
        assert_int_equal(bruit_kv_get(ENGINE(0), bruit_text("k"), 0, &entry), 0);
        assert_int_equal(world_traced(w, 1, HOLDS), 0);
        world_free(w);
    }
}

/* Nobody watches n1, so n0 still lists it as alive, or it has long failed in silence. Its port refuses. */
static void test_member_whose_port_refuses_has_ended(void **state)
{
    uint32_t request;
    for (unsigned round = 0; round < 4; round++) {
        struct world *w = world_new(12);
        w->config = ((struct world *)*state)->config;
        w->config.detector = round & 2 ? BRUIT_DETECTOR_HEARTBEAT : BRUIT_DETECTOR_SWIM;
        w->latency = MS;
        world_cluster(w, 2);
        world_run(w, 5 * S);
        world_kill(w, 1);
        world_run(w, round & 1 ? 100 * S : MS);
        accept_one_of_each(w, 0);
        if (!(round & 1))
            assert_int_equal(bruit_direct_send(ENGINE(0), bruit_text("n1"), bruit_text("x"), 60 * S, &request, w->now),
                             0);
        begin(w, 0, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_int_equal(await_end(w, 0, 500 * MS), 0);
        assert_int_equal(world_traced(w, 0, HOLDS "keys, which it has only in memory: 1; messages on topics: 1"), 1);
        assert_int_equal(world_traced(w, 0, "direct messages and answers: 1"), !(round & 1));
        world_free(w);
    }
}

/* A firewall refuses all connections of n0, but n1 answers pings. So the message has a taker that does not confirm. */
static void test_member_that_answers_pings_has_not_ended(void **state)
{
    struct world *w = world_new(12);
    w->config = ((struct world *)*state)->config;
    w->latency = MS;
    world_cluster(w, 2);
    world_run(w, 5 * S);
    w->nodes[0].dial_error = w->nodes[1].dial_error = BRUIT_EREFUSED;
    world_forget_lines(w, 0, true, true);
    world_run(w, 60 * S);
    assert_int_equal(publish(w, 0, 1), 0);
    assert_int_equal(leave(w, 0), BRUIT_EUNSENT);
    world_free(w);
}

/* n0 writes behind a partition, before or after the verdict on n1. */
static void test_restart_does_not_fail_for_what_its_disk_keeps(void **state)
{
    for (unsigned round = 0; round < 8; round++) {
        bool has_disk = round & 1, leaves = round & 2;
        struct world *w = watching_world(state, 2, has_disk);
        world_partition(w, 1, true);
        world_run(w, round & 4 ? 20 * S : MS);
        assert_int_equal(put(w, 0, "k", 1), 0);
        begin(w, 0, leaves ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        assert_int_equal(await_end(w, 0, 20 * S), has_disk && !leaves ? 0 : BRUIT_EUNSENT);
        assert_int_equal(world_traced(w, 0, HOLDS "keys"), 1);
        world_free(w);
    }
}

/* The host of n1 dies a moment after n1 has accepted some things, or after it has confirmed a write of n0. */
static void test_what_has_reached_the_silent_member_fails_no_stop(void **state)
{
    struct bruit_kv_write options = {.struct_size = sizeof options, .ack = 2, .ack_timeout = S};
    uint32_t request;
    for (unsigned is_own = 0; is_own <= 1; is_own++) {
        struct world *w = watching_world(state, 2, false);
        if (is_own)
            assert_int_equal(bruit_kv_put(ENGINE(0), bruit_text("k"), bruit_text("v"), &options, &request, w->now), 0);
        else
            accept_one_of_each(w, 1);
        world_settle(w, 0);
        world_run(w, is_own ? 10 * MS : S);
        world_partition(w, 1, true);
        world_run(w, 20 * S);
        assert_int_equal(leave(w, 0), 0);
        assert_int_equal(world_traced(w, 0, HOLDS "keys"), 1);
        assert_true(is_own || has_logged_one_of_each(w, 0));
        world_free(w);
    }
}

/* n0 stops with a request of n1 that its program has taken. Then n1 crashes, or its host dies. */
static void test_answer_fails_a_stop_only_if_its_asker_may_run(void **state)
{
    struct bruit_direct_message taken;
    uint32_t request;
    for (unsigned crashes = 0; crashes <= 1; crashes++) {
        struct world *w = watching_world(state, 2, false);
        assert_int_equal(bruit_direct_listen(ENGINE(0), true, w->now), 0);
        assert_int_equal(bruit_direct_request(ENGINE(1), bruit_text("n0"), bruit_text("?"), 60 * S, &request, w->now),
                         0);
        world_settle(w, 1);
        world_run(w, S);
        assert_true(bruit_direct_next(ENGINE(0), &taken, w->now));
        begin(w, 0, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        if (crashes)
            world_kill(w, 1);
        else
            world_partition(w, 1, true);
        assert_int_equal(await_end(w, 0, crashes ? S : 10 * S), crashes ? 0 : BRUIT_EUNSENT);
        world_free(w);
    }
}

static void test_leave_does_not_end_a_cut(void **state)
{
    struct world *w = *state;
    world_partition(w, 1, true);
    world_run(w, 60 * S);
    assert_true(bruit_is_cut_off(ENGINE(0)));
    begin(w, 0, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT);
    (void)await_end(w, 0, 45 * S);
    world_run(w, S);
    assert_true(bruit_is_cut_off(ENGINE(0)));
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_CUT_OFF, NULL, 0), 1);
}

/* The disk fails after the last write, as when its file is removed. That matters only if nobody else has the key. */
static void test_member_that_is_alone_logs_what_its_disk_has_lost(void **state)
{
    for (unsigned round = 0; round < 4; round++) {
        bool has_failed = round & 1, is_alone = round & 2;
        struct world *w = watching_world(state, is_alone ? 1 : 2, true);
        assert_int_equal(put(w, 0, "k", 1), 0);
        world_settle(w, 0);
        world_run(w, 100 * S);
        w->nodes[0].disk_error = has_failed ? BRUIT_EIO : 0;
        assert_int_equal(restart(w, 0), 0);
        assert_int_equal(world_traced(w, 0, "keys, which may end with it"), has_failed && is_alone);
        world_free(w);
    }
}

/*
 * A member that nobody watches ends at once, unless its disk lacks the announcement of the restart. Here memory is out
 * for the first 50 ms of the stop, and the next process must still take the ephemeral key for its own.
 */
static void test_lone_restart_waits_for_a_disk_that_lacks_the_announcement(void **state)
{
    struct bruit_kv_write owned = {.struct_size = sizeof owned, .lifetime = BRUIT_KV_OWNED};
    struct world *w = world_new(12);
    w->config = ((struct world *)*state)->config;
    w->config.has_store = w->has_disks = true;
    world_cluster(w, 1);
    assert_int_equal(kv_put_how(w, 0, "k", "v", &owned, NULL), 0);
    world_run(w, 5 * S);

    struct test_memory *memory = &w->nodes[0].memory;
    memory->fail_one_in = 1;
    begin(w, 0, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    world_run(w, 50 * MS);
    assert_null(world_last_event(w, 0, BRUIT_EVENT_STOP_DONE));
    memory->fail_one_in = 0;
    assert_int_equal(await_end(w, 0, S), 0);

    world_kill(w, 0);
    kv_restart(w, 0, 0);
    world_run(w, S);
    assert_true(kv_has(w, 0, "k", "v"));
    world_free(w);
}

/* Both disks fail, and both members stop. Each sees the key, or its delete, at the other, which loses it too. */
static void test_failed_disk_relies_on_no_member_that_stops_too(void **state)
{
    for (unsigned deletes = 0; deletes < 2; deletes++) {
        struct world *w = watching_world(state, 2, true);
        assert_int_equal(put(w, 0, "k", 1), 0);
        world_settle(w, 0);
        world_run(w, 100 * S);
        w->nodes[0].disk_error = w->nodes[1].disk_error = BRUIT_EFULL;
        assert_int_equal(deletes ? bruit_kv_delete(ENGINE(0), bruit_text("k"), NULL, NULL, w->now) : put(w, 0, "k", 2),
                         0);
        world_settle(w, 0);
        world_run(w, 2 * S);
        for (uint32_t node = 0; node < 2; node++)
            begin(w, node, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
        for (uint32_t node = 0; node < 2; node++) {
            assert_int_equal(await_end(w, node, S), 0);
            assert_int_equal(world_traced(w, node, "which may end with it, because its disk has failed"), 1);
        }
        world_free(w);
    }
}

static void test_stop_waits_for_the_answer_to_a_request_that_was_taken(void **state)
{
    struct world *w = *state;
    struct bruit_direct_message taken;
    uint32_t request;
    assert_int_equal(bruit_direct_listen(ENGINE(2), true, w->now), 0);
    assert_int_equal(bruit_direct_request(ENGINE(0), bruit_text("n2"), bruit_text("?"), 60 * S, &request, w->now), 0);
    world_settle(w, 0);
    world_run(w, S);
    assert_true(bruit_direct_next(ENGINE(2), &taken, w->now));
    begin(w, 2, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT);
    world_run(w, 3 * S);
    assert_int_equal(bruit_stop_remains(ENGINE(2), NULL, 0), 1);
    w->latency = 50 * MS;
    assert_int_equal(
        bruit_direct_respond(ENGINE(2), taken.handle, (struct bruit_bytes){payload, sizeof payload}, w->now), 0);
    world_settle(w, 2);
    assert_int_equal(await_end(w, 2, 20 * S), 0);
    assert_non_null(world_last_event(w, 0, BRUIT_EVENT_DIRECT_DONE));
    assert_int_equal(world_last_event(w, 0, BRUIT_EVENT_DIRECT_DONE)->error, 0);
}

/* ---- these tests can fail: docs/spec/promises.md ---- */

enum bug {
    NO_BUG,
    GOES_ON_SENDING,    /* a direct message may be sent during a stop */
    FORGETS_REQUESTS,   /* a stop does not know of the requests that the program has taken */
    FORGETS_ITS_EVENTS, /* a stop does not ask who holds its events */
};

PLANT(struct br_direct *, br_direct_enter, struct bruit_engine *engine, bruit_time now)
{
    struct br_direct *d = __real_br_direct_enter(engine, now);
    if (planted_bug == GOES_ON_SENDING)
        d->is_stopping = false;
    return d;
}

PLANT(void, br_direct_note_request, struct br_direct *d, struct br_direct_peer *peer, const struct br_parcel *call)
{
    if (planted_bug != FORGETS_REQUESTS)
        __real_br_direct_note_request(d, peer, call);
}

PLANT(void, br_unseen_add, struct br_unseen *unseen, struct bruit_host *host, uint64_t ltime, bruit_time sent_at)
{
    if (planted_bug != FORGETS_ITS_EVENTS)
        __real_br_unseen_add(unseen, host, ltime, sent_at);
}

static void test_planted_bugs_are_found(void **state)
{
    planted_state = *state;
    expect_test_finds(GOES_ON_SENDING, test_idle_member_stops_at_once_and_accepts_nothing, " != ");
    expect_test_finds(FORGETS_REQUESTS, test_stop_waits_for_the_answer_to_a_request_that_was_taken, "0 != 0x1");
    expect_test_finds(FORGETS_ITS_EVENTS, test_event_that_every_heir_refuses_is_reported, "0 != ");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_idle_member_stops_at_once_and_accepts_nothing),
        TEST(test_heir_hands_over_in_its_turn),
        TEST(test_two_that_stop_together_ask_the_newcomer),
        TEST(test_heir_that_is_cut_off_says_what_stays_behind),
        TEST(test_heir_that_takes_nothing_gives_way),
        TEST(test_write_that_nobody_has_does_not_hold_up_a_stop),
        TEST(test_member_that_was_long_cut_off_says_what_stays_behind),
        TEST(test_last_holder_waits_for_a_newcomer),
        TEST(test_last_holder_waits_for_a_silent_newcomer),
        TEST(test_member_that_is_cut_off_with_old_data_reports_nothing),
        TEST(test_member_that_is_cut_off_reports_no_result_of_an_external_check),
        TEST(test_last_member_of_a_minority_reports_what_was_left_to_it),
        TEST(test_member_that_is_cut_off_reports_its_events_and_nothing_else),
        TEST(test_event_reaches_a_member_that_stays_with_either_detector),
        TEST(test_event_that_every_heir_refuses_is_reported),
        TEST(test_stop_after_a_long_burst_of_events_reports_nothing),
        TEST(test_events_that_have_grown_old_in_a_cut_are_reported),
        TEST(test_last_member_of_a_shutdown_is_alone),
        TEST(test_member_that_is_away_counts_as_ended),
        TEST(test_members_that_stop_at_once_report_nothing_with_any_disks),
        TEST(test_stop_asks_whether_an_ended_member_runs_again),
        TEST(test_the_same_holds_without_the_status_module),
        TEST(test_member_without_the_status_module_tells_alone_from_cut_off),
        TEST(test_lone_member_fails_only_for_a_seed_that_it_keeps),
        TEST(test_unjoined_member_joins_during_its_stop),
        TEST(test_last_holder_asks_its_seeds_once_more),
        TEST(test_member_whose_port_refuses_has_ended),
        TEST(test_member_that_answers_pings_has_not_ended),
        TEST(test_restart_does_not_fail_for_what_its_disk_keeps),
        TEST(test_what_has_reached_the_silent_member_fails_no_stop),
        TEST(test_answer_fails_a_stop_only_if_its_asker_may_run),
        TEST(test_leave_does_not_end_a_cut),
        TEST(test_member_that_is_alone_logs_what_its_disk_has_lost),
        TEST(test_lone_restart_waits_for_a_disk_that_lacks_the_announcement),
        TEST(test_failed_disk_relies_on_no_member_that_stops_too),
        TEST(test_member_that_fell_silent_before_a_restart_may_stay),
        TEST(test_newcomer_leaves_while_its_only_peer_is_paused),
        TEST(test_subscribers_get_the_count_of_what_the_limit_has_cut_off),
        TEST(test_subscribers_get_the_count_if_no_link_has_ever_opened),
        TEST(test_subscribers_get_the_counts_that_a_second_signal_leaves_on_the_link),
        TEST(test_members_that_all_stop_do_not_wait_for_each_other),
        TEST(test_stop_waits_for_no_neighbour_that_restarts),
        TEST(test_stop_waits_for_the_answer_to_a_request_that_was_taken),
        TEST(test_heir_with_another_archive_gets_the_deletes_of_others),
        TEST(test_member_that_stops_is_no_holder_of_a_new_write),
        TEST(test_stop_gives_up_soon_if_every_heir_is_full),
        TEST(test_event_of_another_member_reaches_an_heir_that_takes_it),
        TEST(test_subscribers_get_a_gap_if_the_counts_are_too_many),
        TEST(test_stop_logs_a_disk_that_has_only_deletes),
        TEST(test_stop_reports_deletes_that_a_returning_member_may_lack),
        TEST(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
