/* How long the engine waits in a stop, and what it reports. The test decides what n0's one module says. */
#include "codec/life.h"
#include "engine/stream.h"
#include "member/cause.h"
#include "support/peer.h"
#include "support/puppet.h"

#include <bruit/module.h>
#include <bruit/seeds.h>
#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static struct world *w;
static struct bruit_engine *engine;
static struct bruit_host *host;
static struct peer *peer;
static struct bruit_handover said, asked;
static bool has_hook, makes_progress, delays_leave;
static bruit_time began, left_at;
static uint8_t filler[2000];

static void hand_over(void *self, struct bruit_handover *out)
{
    (void)self;
    asked = *out;
    out->count = said.count;
    out->is_waiting = said.is_waiting;
    out->progress = said.progress += makes_progress;
    out->what = said.what;
}

static bool on_leave(void *self)
{
    (void)self;
    left_at = w->now;
    return delays_leave;
}

static int init(void *self, struct bruit_host *given)
{
    (void)self;
    host = given;
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .hand_over = has_hook ? hand_over : NULL});
}

static void meet(const char *name, uint8_t place)
{
    struct br_alive alive = peer_other(peer, name, place, 1);
    peer_add_alive(peer, &alive);
    assert_int_equal(peer_send(peer), 0);
}

static void lose(const char *name, const char *accuser)
{
    peer_dead(peer, name, 1, accuser);
    assert_int_equal(peer_send(peer), 0);
}

static void start(void)
{
    if (w->nodes[0].engine != NULL)
        world_kill(w, 0);
    assert_int_equal(world_start(w, 0), 0);
    engine = w->nodes[0].engine;
    if (peer == NULL)
        peer = peer_new(w, 0, "p", 1);
}

static int set_up(void **state)
{
    static const struct bruit_module module = {
        .struct_size = sizeof module, .name = "mine", .state_size = 1, .init = init, .on_leave = on_leave};
    static const struct bruit_module *const modules[] = {&module};
    (void)state;
    w = world_new(2);
    w->config.modules = modules;
    w->config.module_count = 1;
    w->config.probe_interval = w->config.push_pull_interval = w->config.early_sync_budget = 0;
    w->config.gossip_interval = 0; /* so a goodbye is never told */
    w->config.retry_interval = 30 * S;
    (void)world_add(w);
    peer = NULL;
    said = (struct bruit_handover){.count = 3, .is_waiting = true, .what = "things"};
    has_hook = true;
    makes_progress = delays_leave = false;
    start();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    peer_free(peer);
    world_free(w);
    return 0;
}

static void stop(enum bruit_stop_kind kind, bruit_time limit)
{
    began = w->now;
    w->nodes[0].event_count = 0;
    assert_int_equal(bruit_stop(engine, kind, limit, 3 * S, w->now), 0);
    world_settle(w, 0);
}

static void expect_end(bruit_time after, int error)
{
    if (began + after > w->now) {
        world_run_until(w, began + after - 1);
        assert_null(world_last_event(w, 0, BRUIT_EVENT_STOP_DONE));
        world_run(w, 1);
    }
    world_settle(w, 0);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_STOP_DONE, NULL, 0), 1);
    assert_int_equal(world_last_event(w, 0, BRUIT_EVENT_STOP_DONE)->error, error);
}

static void expect_remains(uint64_t count, const char *expected)
{
    char text[100];
    assert_int_equal(bruit_stop_remains(engine, text, sizeof text), count);
    assert_string_equal(text, expected);
}

static void test_without_progress_a_stop_gives_up_after_eight_seconds_or_one(void **state)
{
    (void)state;
    meet("a", 1);
    stop(BRUIT_STOP_RESTART, 30 * S);
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_LEAVE, S, S, w->now), BRUIT_EBUSY);
    world_run(w, 5 * S - 1);
    said.progress++;
    expect_end(13 * S, BRUIT_EUNSENT);
    expect_remains(3, "things: 3");
    assert_int_equal(world_traced(w, 0, "things: 3"), 8); /* every two seconds, and twice at the end */
    assert_int_equal(world_traced(w, 0, "no member that stays has taken it"), 1);
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_LEAVE, S, S, w->now), BRUIT_ECLOSED);
    start();
    meet("a", 1);
    said.count = 0;
    stop(BRUIT_STOP_RESTART, 30 * S);
    expect_end(S, 0);
    expect_remains(0, "");
}

static void test_progress_lasts_until_the_limit_or_a_hurry(void **state)
{
    (void)state;
    makes_progress = true;
    said.what = NULL;
    meet("a", 1);
    bruit_stop_hurry(engine, w->now);
    assert_false(bruit_is_stopping(engine));
    stop(BRUIT_STOP_RESTART, 20 * S + 3 * MS);
    expect_end(20 * S + 3 * MS, BRUIT_EUNSENT);
    assert_int_equal(world_traced(w, 0, "the time for the stop is up"), 1);
    start();
    meet("a", 1);
    stop(BRUIT_STOP_RESTART, 20 * S);
    said.count = 2;
    bruit_stop_hurry(engine, w->now);
    bruit_stop_hurry(engine, w->now);
    expect_end(0, BRUIT_EUNSENT);
    expect_remains(2, "mine: 2");
}

static void test_nothing_stays_behind_if_nobody_can_stay(void **state)
{
    (void)state;
    meet("a", 1);
    meet("b", 2);
    lose("a", "a");
    world_run(w, S);
    stop(BRUIT_STOP_RESTART, S);
    lose("b", "b");
    expect_end(S, 0);
    expect_remains(0, "");
    assert_int_equal(world_traced(w, 0, "what it holds: things: 3"), 1);
    assert_true(!asked.has_unreached && asked.spread_until == began - 60 * S);
}

static void test_a_member_that_falls_silent_during_the_stop_may_stay(void **state)
{
    (void)state;
    meet("a", 1);
    stop(BRUIT_STOP_RESTART, S);
    lose("a", "b");
    expect_end(S, BRUIT_EUNSENT);
    assert_true(asked.has_unreached);
}

/* One more fails than the engine keeps names of. That one still counts when all others have returned and left. */
static void test_members_that_fell_silent_before_the_stop_may_stay(void **state)
{
    char names[65][4];
    (void)state;
    for (uint8_t i = 0; i < 65; i++) {
        (void)snprintf(names[i], sizeof names[i], "m%u", i % 100u);
        meet(names[i], i + 1);
        lose(names[i], "b");
    }
    for (uint8_t i = 0; i < 64; i++) {
        struct br_alive alive = peer_other(peer, names[i], i + 1, 2);
        peer_add_alive(peer, &alive);
        peer_dead(peer, names[i], 2, names[i]);
        assert_int_equal(peer_send(peer), 0);
    }
    world_run(w, S);
    stop(BRUIT_STOP_RESTART, S);
    expect_end(S, BRUIT_EUNSENT);
}

/* One seed is ourselves, and there may be a silent one. */
static void test_a_lone_member_waits_half_a_second_for_its_seeds(void **state)
{
    (void)state;
    said.is_waiting = false;
    for (unsigned is_silent = 0; is_silent <= 1; is_silent++) {
        start();
        struct bruit_seed seeds[] = {{w->nodes[0].addr, true}, {world_addr(9, 9, 7946), true}};
        assert_int_equal(bruit_seeds_set(engine, seeds, 1 + is_silent, 0, w->now), 0);
        stop(BRUIT_STOP_RESTART, 30 * S);
        expect_end(is_silent * 500 * MS, 0);
    }
}

/* The lookup of the seeds never ends (H28). */
static void test_an_unjoined_member_waits_only_with_something_to_deliver(void **state)
{
    (void)state;
    said.is_waiting = false;
    for (said.count = 0; said.count <= 1; said.count++) {
        start();
        bruit_seeds_expect(engine);
        stop(BRUIT_STOP_RESTART, 30 * S);
        expect_end(said.count * 8 * S, said.count > 0 ? BRUIT_EUNSENT : 0);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_SEEDS_DUE, NULL, 0), said.count);
    }
}

static void test_a_stop_with_something_at_stake_waits_for_its_join(void **state)
{
    uint32_t request;
    (void)state;
    said.is_waiting = false;
    for (said.count = 0; said.count <= 1; said.count++) {
        start();
        struct bruit_join_target target = {.addr = world_addr(9, 9, 7946)};
        assert_int_equal(bruit_join(engine, &target, 1, 0, &request, w->now), 0);
        stop(BRUIT_STOP_RESTART, 2 * S);
        expect_end(said.count * 500 * MS, 0);
    }
}

static void test_the_engine_answers_for_the_streams_of_a_module_without_the_hook(void **state)
{
    (void)state;
    has_hook = false;
    for (unsigned opens = 0; opens <= 1; opens++) {
        start();
        meet("a", 1);
        bruit_host_input(host, w->now);
        assert_int_equal(bruit_host_send_stream(host, &peer->addr, br_bytes(filler, sizeof filler)), 0);
        stop(BRUIT_STOP_RESTART, 30 * S);
        expect_remains(1, "connections with messages of the program's modules: 1");
        world_run(w, S - 1);
        if (opens)
            world_line_opened(w, world_line_to(w, &peer->addr));
        expect_end(opens ? S : 8 * S, opens ? 0 : BRUIT_EUNSENT);
    }
}

static void test_modules_and_the_goodbye_each_get_the_timeout(void **state)
{
    (void)state;
    said.count = 0;
    meet("a", 1);
    delays_leave = true;
    stop(BRUIT_STOP_LEAVE, 30 * S);
    expect_end(7 * S, BRUIT_ETIMEOUT);
    assert_int_equal(left_at - began, S);
    start();
    meet("a", 1);
    stop(BRUIT_STOP_LEAVE, 0);
    world_run(w, S);
    bruit_host_input(host, w->now);
    bruit_host_leave_ready(host);
    world_settle(w, 0);
    expect_end(4 * S, BRUIT_ETIMEOUT);
    start();
    meet("a", 1);
    delays_leave = false;
    stop(BRUIT_STOP_LEAVE, 0);
    world_run(w, S);
    lose("a", "a");
    expect_end(S, 0);
}

static void test_bruit_leave_ends_within_twice_its_timeout(void **state)
{
    (void)state;
    meet("a", 1);
    delays_leave = true;
    began = w->now;
    assert_int_equal(bruit_leave(engine, 2 * S, w->now), 0);
    world_settle(w, 0);
    world_run(w, 3 * S - 1);
    assert_int_equal(world_state(w, 0, 0), BRUIT_ALIVE);
    world_run(w, 1);
    assert_int_equal(world_state(w, 0, 0), BRUIT_LEFT);
    expect_end(4 * S, BRUIT_ETIMEOUT);
    assert_int_equal(left_at - began, 2 * S);
}

/* Its kernel accepts the connection. */
static void test_a_lone_member_waits_a_second_for_a_seed_that_hangs(void **state)
{
    (void)state;
    said.is_waiting = false;
    struct bruit_seed seeds[] = {{w->nodes[0].addr, true}, {peer->addr, true}};
    assert_int_equal(bruit_seeds_set(engine, seeds, 2, 0, w->now), 0);
    stop(BRUIT_STOP_RESTART, 30 * S);
    world_line_opened(w, world_line_to(w, &peer->addr));
    expect_end(S, 0);
}

/* ---- members that have failed ---- */

static void crash(const char *name)
{
    uint8_t bytes[128];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    br_dead_encode(&out, &(struct br_dead){.incarnation = 1,
                                           .node = bruit_text(name),
                                           .from = bruit_text("b"),
                                           .cause = br_cause_make(BRUIT_CAUSE_CRASHED, BRUIT_EVIDENCE_WITNESSED)});
    peer_raw(peer, br_writer_bytes(&out));
    assert_int_equal(peer_send(peer), 0);
}

static void start_after_failures(uint8_t count)
{
    char name[8];
    start();
    said.is_waiting = false;
    for (uint8_t i = 1; i <= count; i++) {
        (void)snprintf(name, sizeof name, "m%u", i);
        meet(name, i);
        lose(name, "b");
    }
    world_run(w, S);
}

/* Returns how many there were. */
static unsigned refuse_open_dials(void)
{
    unsigned count = 0;
    for (size_t i = 0, end = w->line_count; i < end; i++)
        if (w->lines[i].is_open[0]) {
            world_line_close(w, &w->lines[i], BRUIT_EREFUSED);
            count++;
        }
    return count;
}

static void test_a_member_that_crashes_during_the_stop_does_not_stay(void **state)
{
    (void)state;
    meet("a", 1);
    stop(BRUIT_STOP_RESTART, S);
    crash("a");
    expect_end(S, 0);
}

static void test_a_member_that_crashed_before_the_stop_has_ended_although_its_host_is_silent(void **state)
{
    (void)state;
    said.is_waiting = false;
    meet("a", 1);
    crash("a");
    world_run(w, S);
    stop(BRUIT_STOP_RESTART, 30 * S);
    expect_end(500 * MS, 0);
}

static void test_a_live_member_whose_port_refuses_has_ended(void **state)
{
    (void)state;
    said.is_waiting = false;
    meet("a", 1);
    stop(BRUIT_STOP_RESTART, 30 * S);
    assert_int_equal(refuse_open_dials(), 1);
    expect_end(110 * MS, 0);
    assert_int_equal(bruit_member_alive_count(engine), 2); /* the refusal is no verdict */
}

static void test_a_live_member_is_not_dialled_again_while_its_dial_hangs(void **state)
{
    (void)state;
    meet("a", 1);
    stop(BRUIT_STOP_RESTART, 30 * S);
    world_run(w, 3 * S);
    assert_int_equal(refuse_open_dials(), 1);
}

static void test_silent_members_are_dialled_32_at_a_time(void **state)
{
    (void)state;
    start_after_failures(40);
    stop(BRUIT_STOP_RESTART, 30 * S);
    assert_int_equal(refuse_open_dials(), 32);
    world_run(w, 10 * MS);
    assert_int_equal(refuse_open_dials(), 8);
    expect_end(20 * MS, 0);
}

static void test_a_silent_member_that_cannot_be_dialled_for_lack_of_memory_may_stay(void **state)
{
    struct test_memory *memory = &w->nodes[0].memory;
    (void)state;
    for (uint64_t nth = 1; nth == 1 || memory->has_failed; nth++) {
        start_after_failures(2);
        memory->has_failed = false;
        memory->fail_at = memory->count + nth;
        stop(BRUIT_STOP_RESTART, 30 * S);
        memory->fail_at = 0;
        unsigned refusals = 0;
        for (int looks = 0; looks < 5; looks++, world_run(w, 10 * MS))
            refusals += refuse_open_dials();
        const struct world_event *done = world_last_event(w, 0, BRUIT_EVENT_STOP_DONE);
        assert_non_null(done);
        assert_int_equal(done->error, refusals == 2 ? 0 : BRUIT_EUNSENT);
    }
}

/* H36. Without has_unreached, a store would not log the deletes on its disk (invariant 8). */
static void test_a_member_of_which_only_serf_has_told_is_out_of_reach_and_is_waited_for(void **state)
{
    (void)state;
    w->nodes[0].config.watch = BRUIT_WATCH_ON;
    start();
    said.is_waiting = false;
    peer->vsn[BR_VSN_PMAX] = BR_VERSION_BRUIT;
    meet("a", 1);
    stop(BRUIT_STOP_RESTART, 2 * S);
    assert_true(asked.has_unreached);
    world_run(w, 2 * S - 1);
    assert_null(world_last_event(w, 0, BRUIT_EVENT_STOP_DONE));
}

/* The log leaves out user events from before spread_until, so a later time would hide some (invariant 8). */
static void test_a_minority_counts_the_silence_of_the_others_from_when_it_knew_of_the_partition(void **state)
{
    static const struct bruit_module *modules[2] = {&bruit_status_module};
    (void)state;
    modules[1] = w->config.modules[0];
    peer_free(peer);
    world_free(w);
    w = world_new(2); /* with probes and gossip */
    w->config.modules = modules;
    w->config.module_count = 2;
    w->config.watch = BRUIT_WATCH_ON;
    world_cluster(w, 5);
    engine = w->nodes[0].engine;
    peer = peer_new(w, 0, "p", 1); /* for tear_down() */
    world_run(w, 60 * S);
    world_partition(w, 1, true);
    for (bruit_time end = w->now + 10 * S; !bruit_is_cut_off(engine); world_run(w, 10 * MS))
        assert_true(w->now < end);
    bruit_time known_at = w->now;
    assert_int_equal(bruit_member_alive_count(engine), 5);
    world_run(w, 30 * S);
    stop(BRUIT_STOP_RESTART, S);
    assert_in_range(asked.spread_until, known_at - 70 * S, known_at - 60 * S);
}

/* ---- messages that the engine holds ---- */

static void test_a_stop_waits_up_to_a_second_for_a_long_message_that_nobody_confirms(void **state)
{
    (void)state;
    said = (struct bruit_handover){0};
    for (unsigned opens = 0; opens <= 1; opens++) {
        start();
        bruit_host_input(host, w->now);
        assert_int_equal(bruit_host_send(host, &peer->addr, br_bytes(filler, sizeof filler)), 0);
        stop(BRUIT_STOP_RESTART, 30 * S);
        world_run(w, 500 * MS - 1);
        if (opens)
            world_line_opened(w, world_line_to(w, &peer->addr));
        expect_end(opens ? 500 * MS : S, 0);
    }
}

static bruit_time take_a_second(uint32_t from, uint32_t to, size_t size)
{
    (void)to, (void)size;
    return from == 0 ? S : 0;
}

/*
 * The module reports no progress while a thin line carries its message, one chunk a second. Those bytes count as its
 * progress. Bytes that it sends without any progress do not, or a peer that fetches in vain would prolong the stop.
 */
static void test_the_bytes_that_a_module_had_sent_at_its_last_progress_count_while_they_leave(void **state)
{
    static const uint8_t message[12 * BR_STREAM_CHUNK];
    (void)state;
    w->config.stream_timeout = w->nodes[0].config.stream_timeout = 60 * S;
    w->queues = take_a_second;
    assert_int_equal(world_start(w, world_add(w)), 0);
    for (unsigned is_late = 0; is_late <= 1; is_late++) {
        start();
        meet("a", 1);
        if (is_late)
            stop(BRUIT_STOP_RESTART, 30 * S);
        world_run(w, 100 * MS);
        bruit_host_input(host, w->now);
        assert_int_equal(bruit_host_send_stream(host, &w->nodes[1].addr, br_bytes(message, sizeof message)), 0);
        world_settle(w, 0);
        if (is_late) {
            expect_end(8 * S, BRUIT_EUNSENT);
            continue;
        }
        stop(BRUIT_STOP_RESTART, 30 * S);
        world_run(w, 18 * S);
        assert_null(world_last_event(w, 0, BRUIT_EVENT_STOP_DONE));
        world_run(w, 5 * S);
        assert_non_null(world_last_event(w, 0, BRUIT_EVENT_STOP_DONE));
    }
}

static void ignore_link_message(void *self, bruit_node from, struct bruit_bytes message)
{
    (void)self, (void)from, (void)message;
}

static int init_with_channel(void *self, struct bruit_host *given)
{
    (void)self;
    host = given;
    return bruit_host_hooks(
        host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks), .on_link_message = ignore_link_message});
}

static void test_the_engine_answers_for_the_links_of_a_module_without_the_hook(void **state)
{
    static const struct bruit_module module = {
        .struct_size = sizeof module, .name = "mine", .state_size = 1, .init = init_with_channel};
    static const struct bruit_module *const modules[] = {&module};
    static const uint8_t message[60000];
    (void)state;
    w->nodes[0].config.modules = modules;
    start();
    puppets_start(w, &module, 1);
    puppet_pause(w, 1, true);
    bruit_node reader = bruit_member_find(engine, bruit_text("n1"));
    for (int status = 0; status == 0; world_run(w, 5 * MS)) {
        bruit_host_input(host, w->now);
        status = bruit_host_link_send(host, reader, br_bytes(message, sizeof message));
        world_settle(w, 0);
    }
    stop(BRUIT_STOP_RESTART, 30 * S);
    world_run(w, 5 * S);
    expect_remains(1, "connections with messages of the program's modules: 1");
    puppet_pause(w, 1, false);
    world_run(w, 4 * S);
    assert_int_equal(world_last_event(w, 0, BRUIT_EVENT_STOP_DONE)->error, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_without_progress_a_stop_gives_up_after_eight_seconds_or_one),
        TEST(test_progress_lasts_until_the_limit_or_a_hurry),
        TEST(test_nothing_stays_behind_if_nobody_can_stay),
        TEST(test_a_member_that_falls_silent_during_the_stop_may_stay),
        TEST(test_members_that_fell_silent_before_the_stop_may_stay),
        TEST(test_a_lone_member_waits_half_a_second_for_its_seeds),
        TEST(test_an_unjoined_member_waits_only_with_something_to_deliver),
        TEST(test_a_stop_with_something_at_stake_waits_for_its_join),
        TEST(test_the_engine_answers_for_the_streams_of_a_module_without_the_hook),
        TEST(test_modules_and_the_goodbye_each_get_the_timeout),
        TEST(test_bruit_leave_ends_within_twice_its_timeout),
        TEST(test_a_lone_member_waits_a_second_for_a_seed_that_hangs),
        TEST(test_a_member_that_crashes_during_the_stop_does_not_stay),
        TEST(test_a_member_that_crashed_before_the_stop_has_ended_although_its_host_is_silent),
        TEST(test_a_live_member_whose_port_refuses_has_ended),
        TEST(test_a_live_member_is_not_dialled_again_while_its_dial_hangs),
        TEST(test_silent_members_are_dialled_32_at_a_time),
        TEST(test_a_silent_member_that_cannot_be_dialled_for_lack_of_memory_may_stay),
        TEST(test_a_stop_waits_up_to_a_second_for_a_long_message_that_nobody_confirms),
        TEST(test_the_bytes_that_a_module_had_sent_at_its_last_progress_count_while_they_leave),
        TEST(test_the_engine_answers_for_the_links_of_a_module_without_the_hook),
        TEST(test_a_member_of_which_only_serf_has_told_is_out_of_reach_and_is_waited_for),
        TEST(test_a_minority_counts_the_silence_of_the_others_from_when_it_knew_of_the_partition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
