/*
 * Joining, and repairing early what gossip lost: docs/spec/wire/memberlist.md sections 6.8 and 6.9;
 * docs/spec/differences.md on early syncs.
 */
#include "support/peer.h"

#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static const struct world_event *join_done(const struct world *w, uint32_t node)
{
    return world_last_event(w, node, BRUIT_EVENT_JOIN_DONE);
}

/* Three seeds, of which the first refuses, the second is cut off, and the third lives: one is enough, and the event
 * comes when all are decided. */
static void test_one_seed_of_three_is_enough(void **state)
{
    struct world *w = world_new(141);
    struct bruit_join_target targets[3] = {{{{0}, 0, 0, 0}, {0}}};
    uint32_t request;
    (void)state;
    for (int i = 0; i < 4; i++)
        (void)world_add(w);
    assert_int_equal(world_start(w, 0), 0); /* n1 is not running: it refuses */
    assert_int_equal(world_start(w, 2), 0);
    assert_int_equal(world_start(w, 3), 0);
    world_cut(w, 0, 2, true);
    for (uint32_t i = 0; i < 3; i++)
        targets[i].addr = w->nodes[i + 1].addr;
    assert_int_equal(bruit_join(w->nodes[0].engine, targets, 3, 0, &request, w->now), 0);
    world_settle(w, 0);
    bruit_time asked = w->now;
    world_run(w, S);
    assert_int_equal(world_state(w, 0, 3), BRUIT_ALIVE);
    assert_int_equal(world_state(w, 3, 0), BRUIT_ALIVE);
    assert_null(join_done(w, 0));
    world_run_until(w, asked + 11 * S);
    assert_non_null(join_done(w, 0));
    assert_int_equal(join_done(w, 0)->contacted, 1);
    assert_int_equal(join_done(w, 0)->request, request);
    world_free(w);
}

/* Each target's result stands in the order of the request, with its address, name and reason. */
static void test_results_stand_in_the_order_asked(void **state)
{
    struct world *w = world_new(142);
    uint32_t request;
    struct bruit_event event;
    (void)state;
    for (int i = 0; i < 3; i++)
        (void)world_add(w);
    assert_int_equal(world_start(w, 0), 0);
    assert_int_equal(world_start(w, 2), 0);
    struct bruit_join_target targets[2] = {{w->nodes[1].addr, world_bytes("one")},
                                           {w->nodes[2].addr, world_bytes("two")}};
    struct bruit_engine *engine = w->nodes[0].engine;
    assert_int_equal(bruit_join(engine, targets, 2, 0, &request, w->now), 0);
    struct bruit_stream_op op;
    uint32_t streams[2];
    for (int i = 0; i < 2; i++) {
        assert_true(bruit_next_stream_op(engine, &op));
        assert_int_equal(op.type, BRUIT_STREAM_OPEN);
        streams[op.to.ip[3] - 2] = op.stream;
    }
    /* The second is decided first. */
    assert_int_equal(bruit_stream_closed(engine, streams[1], BRUIT_EUNREACHABLE, w->now), 0);
    assert_int_equal(bruit_stream_closed(engine, streams[0], BRUIT_EREFUSED, w->now), 0);
    while (bruit_next_event(engine, &event) && event.type != BRUIT_EVENT_JOIN_DONE)
        ;
    assert_int_equal(event.type, BRUIT_EVENT_JOIN_DONE);
    assert_int_equal(event.join.contacted, 0);
    assert_int_equal(event.join.count, 2);
    assert_true(br_bytes_equal(event.join.results[0].name, world_bytes("one")));
    assert_int_equal(event.join.results[0].error, BRUIT_EREFUSED);
    assert_true(br_bytes_equal(event.join.results[1].name, world_bytes("two")));
    assert_int_equal(event.join.results[1].error, BRUIT_EUNREACHABLE);
    assert_int_equal(event.join.results[1].addr.ip[3], 3);
    world_free(w);
}

/* A program asks again until its seed has started: nothing of the failed attempts stands in the way. */
static void test_joins_can_be_repeated(void **state)
{
    struct world *w = world_new(143);
    (void)state;
    (void)world_add(w);
    (void)world_add(w);
    assert_int_equal(world_start(w, 0), 0);
    for (int i = 0; i < 40; i++) {
        assert_int_equal(world_join(w, 0, 1), 0);
        world_run(w, 100 * MS);
        assert_int_equal(join_done(w, 0)->error, BRUIT_EREFUSED);
    }
    assert_int_equal(world_start(w, 1), 0);
    assert_int_equal(world_join(w, 0, 1), 0);
    world_run(w, 100 * MS);
    assert_int_equal(join_done(w, 0)->contacted, 1);
    assert_int_equal(world_state(w, 1, 0), BRUIT_ALIVE);
    world_free(w);
}

/* What is no request is refused: no target, 65, one without a port; sixteen wait at once, the seventeenth does not. */
static void test_bounds_of_requests(void **state)
{
    struct world *w = world_new(144);
    struct bruit_join_target targets[65] = {{{{0}, 0, 0, 0}, {0}}};
    uint32_t request;
    (void)state;
    (void)world_add(w);
    assert_int_equal(world_start(w, 0), 0);
    struct bruit_engine *engine = w->nodes[0].engine;
    for (int i = 0; i < 65; i++)
        targets[i].addr = world_addr(9, (uint8_t)i, 7946);
    assert_int_equal(bruit_join(engine, targets, 0, 0, &request, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_join(engine, targets, 65, 0, &request, w->now), BRUIT_EINVAL);
    targets[1].addr.port = 0;
    assert_int_equal(bruit_join(engine, targets, 2, 0, &request, w->now), BRUIT_EINVAL);
    targets[1].addr.port = 1;
    for (int i = 0; i < 16; i++)
        assert_int_equal(bruit_join(engine, targets, 64, 0, &request, w->now), 0);
    assert_int_equal(bruit_join(engine, targets, 1, 0, &request, w->now), BRUIT_EFULL);
    world_settle(w, 0);
    world_run(w, 11 * S);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_JOIN_DONE, NULL, 0), 16);
    assert_int_equal(bruit_join(engine, targets, 1, 0, &request, w->now), 0);
    world_free(w);
}

/* Sixteen joins fail at one moment, and the program asks for each again as it hears of it, with the name it is told. */
static void test_results_can_be_asked_for_again(void **state)
{
    struct world *w = world_new(152);
    struct bruit_join_target target = {.addr = world_addr(9, 1, 7946)};
    struct bruit_event event;
    struct bruit_stream_op op;
    uint32_t request;
    int failed = 0;
    (void)state;
    (void)world_add(w);
    assert_int_equal(world_start(w, 0), 0);
    struct bruit_engine *engine = w->nodes[0].engine;
    target.name = world_bytes("a seed with a name that is longer than what the heap writes over");
    for (int i = 0; i < 16; i++)
        assert_int_equal(bruit_join(engine, &target, 1, 0, &request, w->now), 0);
    while (failed < 64) {
        while (bruit_next_stream_op(engine, &op))
            assert_int_equal(bruit_stream_closed(engine, op.stream, BRUIT_EREFUSED, w->now), 0);
        while (bruit_next_event(engine, &event)) {
            if (event.type != BRUIT_EVENT_JOIN_DONE)
                continue;
            struct bruit_join_target again = {event.join.results[0].addr, event.join.results[0].name};
            assert_int_equal(again.name.size, target.name.size);
            assert_memory_equal(again.name.data, target.name.data, target.name.size);
            assert_int_equal(bruit_join(engine, &again, 1, 0, &request, w->now), 0);
            failed++;
        }
    }
    world_free(w);
}

/* ---- early syncs ---- */

/* Lets only datagrams pass that tell nothing of anybody: bare pings and acks, with or without a checksum. */
static bool no_news(const struct world *w, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)w;
    (void)from;
    (void)to;
    uint8_t type = packet.data[0] == BR_HAS_CRC && packet.size > 5 ? packet.data[5] : packet.data[0];
    return type == BR_PING || type == BR_ACK || type == BR_INDIRECT_PING || type == BR_NACK;
}

/* Ten members in full view. Then all gossip is lost, and one more joins through n0. */
static struct world *lossy_world(uint64_t seed, uint32_t budget)
{
    struct world *w = world_new(seed);
    w->config.early_sync_budget = budget;
    world_cluster(w, 10);
    assert_true(world_wait_all_alive(w, 120 * S));
    world_run(w, 60 * S); /* savings are full again, no sync is owed, and nobody joins a stranger for its ping */
    w->passes = no_news;
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(world_join(w, node, 0), 0);
    return w;
}

/* Gossip loses a join entirely: syncs that whoever heard of it makes early bring it to everybody within 4 s, in each
 * of twenty runs; in half of them within 2.5 s. */
static void test_early_syncs_repair_a_lost_join(void **state)
{
    uint32_t quick = 0;
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct world *w = lossy_world(1000 + seed, 16384);
        bruit_time joined = w->now;
        assert_true(world_wait_all_alive(w, 4 * S));
        quick += w->now - joined <= 2500 * MS;
        world_free(w);
    }
    assert_true(quick >= 10);
}

/* Without a budget the same join waits for the periodic syncs, half a minute and more. */
static void test_without_early_syncs_a_lost_join_waits(void **state)
{
    uint64_t slow = 0;
    (void)state;
    for (uint64_t seed = 0; seed < 5; seed++) {
        struct world *w = lossy_world(1000 + seed, 0);
        slow += !world_wait(w, world_all_alive, 10 * S);
        world_free(w);
    }
    assert_int_equal(slow, 5);
}

/* Whoever has just joined syncs early, too, so that it learns of those who joined at the same time elsewhere: twenty
 * join through n0 at once, and all see all within 2 s, in each of ten runs, although a tenth of datagrams is lost. */
static void test_a_crowd_that_joins_at_once(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct world *w = world_new(2000 + seed);
        w->loss = 100;
        for (uint32_t i = 0; i < 20; i++)
            assert_int_equal(world_start(w, world_add(w)), 0);
        for (uint32_t i = 1; i < 20; i++)
            assert_int_equal(world_join(w, i, 0), 0);
        assert_true(world_wait_all_alive(w, 2 * S));
        world_free(w);
    }
}

/* n0 has no probes and no periodic syncs, and hears of so many members at once. */
static struct peer *tell_of_members(struct world *w, unsigned members)
{
    w->config.probe_interval = 0;
    w->config.push_pull_interval = 0;
    (void)world_add(w);
    assert_int_equal(world_start(w, 0), 0);
    struct peer *p = peer_new(w, 0, "p", 1);
    for (unsigned i = 0; i < members; i++) {
        char name[16];
        snprintf(name, sizeof name, "m%u", i);
        struct br_alive alive = peer_other(p, name, (uint8_t)i, 1);
        peer_add_alive(p, &alive);
        if (p->count == 20 || i == members - 1)
            assert_int_equal(peer_send(p), 0);
    }
    return p;
}

/* A view of 1,000 members costs some 200 kB a sync, more than four seconds of the budget can ever save: no early sync
 * is made for the join of one more. Among ten members one is. */
static void test_early_syncs_keep_to_their_budget(void **state)
{
    (void)state;
    for (unsigned members = 10; members <= 1000; members *= 100) {
        struct world *w = world_new(150);
        struct peer *p = tell_of_members(w, members);
        world_run(w, 30 * S);
        uint64_t before = w->connections;
        struct br_alive alive = peer_other(p, "one more", 200, 1);
        peer_add_alive(p, &alive);
        assert_int_equal(peer_send(p), 0);
        world_run(w, S);
        assert_int_equal(w->connections - before, members == 10 ? 1 : 0);
        peer_free(p);
        world_free(w);
    }
}

/* Gossip carries 2,000 joins. Of 4,000 it drops half, and their 2.2 MB pay for two syncs of 768 kB. */
static void test_dropped_joins_pay_for_early_syncs(void **state)
{
    (void)state;
    for (unsigned members = 2000; members <= 4000; members *= 2) {
        struct world *w = world_new(150);
        struct peer *p = tell_of_members(w, members);
        world_run(w, 3 * S);
        assert_int_equal(w->connections, members == 2000 ? 0 : 2);
        peer_free(p);
        world_free(w);
    }
}

/* Joins without end: what early syncs cost in a minute stays below the budget and what was saved up before. */
static void test_early_syncs_cost_no_more_than_allowed(void **state)
{
    struct world *w = world_new(151);
    (void)state;
    w->config.probe_interval = 0;
    w->config.push_pull_interval = 0;
    w->config.early_sync_budget = 16384;
    (void)world_add(w);
    assert_int_equal(world_start(w, 0), 0);
    struct peer *p = peer_new(w, 0, "p", 1);
    uint64_t bytes = 0;
    for (unsigned i = 0; i < 60; i++) {
        char name[16];
        snprintf(name, sizeof name, "m%u", i);
        struct br_alive alive = peer_other(p, name, (uint8_t)i, 1);
        peer_add_alive(p, &alive);
        assert_int_equal(peer_send(p), 0);
        uint64_t before = w->connections;
        world_run(w, S);
        bytes += (w->connections - before) * 2 * 96 * (i + 2);
        for (size_t k = 0; k < w->line_count; k++)
            if (w->lines[k].is_open[0])
                world_line_close(w, &w->lines[k], BRUIT_EREFUSED);
    }
    assert_true(bytes > 0);
    assert_true(bytes <= (60 + 4) * 16384);
    peer_free(p);
    world_free(w);
}

/*
 * One sync brings more members than other events may wait: each of them is told all the same, and so is the end of the
 * join, for which somebody waits.
 */
static void test_a_large_cluster_is_told_to_the_last(void **state)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module};
    const size_t count = 5000;
    const size_t capacity = count * 128;
    struct world *w = world_new(151);
    struct peer_answer request;
    (void)state;
    w->trace_level = BRUIT_TRACE_WARN;
    w->config.modules = modules;
    w->config.module_count = 1;
    (void)world_add(w);
    assert_int_equal(world_start(w, 0), 0);
    struct peer *p = peer_new(w, 0, "p", 1);
    struct br_entry *entries = calloc(count, sizeof *entries);
    char(*names)[8] = calloc(count, sizeof *names);
    uint8_t *message = malloc(capacity);
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(names[i], sizeof names[i], "m%04u", (unsigned)i);
        entries[i] = peer_entry(p, names[i], 2, 1, BR_ENTRY_ALIVE);
    }
    size_t size = peer_write_state(message, capacity, true, entries, count, br_bytes(NULL, 0));
    struct bruit_join_target target = {.addr = p->addr};
    uint32_t number;
    assert_int_equal(bruit_join(w->nodes[0].engine, &target, 1, 0, &number, w->now), 0);
    world_settle(w, 0);
    assert_true(peer_serve(p, br_bytes(message, size), &request));
    assert_int_equal(bruit_member_count(w->nodes[0].engine), count + 1);
    assert_non_null(join_done(w, 0));
    assert_int_equal(join_done(w, 0)->contacted, 1);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_STATUS, NULL, BRUIT_MEMBER_JOIN), count + 1);
    free(message);
    free(names);
    free(entries);
    peer_free(p);
    world_free(w);
}

/*
 * n2 dies, and comes back through n3, which joined in between and never heard of it. Nobody else believes n3 that n2 is
 * alive, since the incarnation is the one that died. The first of them that n2 pings tells it so.
 */
static void test_who_comes_back_through_a_newcomer_is_soon_alive(void **state)
{
    static const bool leaves[] = {false, true};
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        struct world *w = world_new(158 + i);
        w->config.early_sync_budget = 0; /* as in a large cluster, whose state is too long for it */
        w->config.push_pull_interval = 600 * S;
        world_cluster(w, 3);
        assert_true(world_wait_all_alive(w, 5 * S));
        if (leaves[i])
            world_leave(w, 2, S);
        world_run(w, leaves[i] ? 3 * S : 0);
        world_kill(w, 2);
        assert_true(world_wait_state(w, 0, 2, leaves[i] ? BRUIT_LEFT : BRUIT_DEAD, 60 * S));
        world_run(w, 5 * S); /* its death is no news any more, and not forgotten yet */
        (void)world_add(w);
        assert_int_equal(world_start(w, 3), 0);
        assert_int_equal(world_join(w, 3, 0), 0);
        world_run(w, 2 * S);
        assert_int_equal(world_state(w, 3, 2), WORLD_UNKNOWN);
        assert_int_equal(world_start(w, 2), 0);
        assert_int_equal(world_join(w, 2, 3), 0);
        assert_true(world_wait_all_alive(w, 5 * S));
        world_free(w);
    }
}

static bool is_ack_accusing(struct peer *p)
{
    struct br_suspect suspect;
    peer_hear(p);
    peer_ping(p, ++p->seq, "n0");
    assert_int_equal(peer_send(p), 0);
    world_run(p->world, MS);
    peer_hear(p);
    assert_true(peer_heard_ack(p, p->seq));
    return peer_heard_suspect(p, p->name, &suspect);
}

/*
 * A member that only answers reach, as behind a firewall, is declared dead, and each ack can tell it so. It must not
 * come back at once each time, so the acks wait two probe intervals.
 */
static void test_whom_only_answers_reach_comes_back_rarely(void **state)
{
    (void)state;
    struct world *w = world_new(7);
    (void)world_add(w);
    assert_int_equal(world_start(w, 0), 0);
    struct peer *p = peer_new(w, 0, "p", 1);
    peer_alive(p, 5);
    peer_dead(p, "p", 5, "q");
    assert_int_equal(peer_send(p), 0);
    world_run(w, 1900 * MS);
    assert_false(is_ack_accusing(p));
    world_run(w, 200 * MS);
    assert_true(is_ack_accusing(p));
    peer_free(p);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_seed_of_three_is_enough),
        cmocka_unit_test(test_results_stand_in_the_order_asked),
        cmocka_unit_test(test_joins_can_be_repeated),
        cmocka_unit_test(test_bounds_of_requests),
        cmocka_unit_test(test_results_can_be_asked_for_again),
        cmocka_unit_test(test_early_syncs_repair_a_lost_join),
        cmocka_unit_test(test_without_early_syncs_a_lost_join_waits),
        cmocka_unit_test(test_a_crowd_that_joins_at_once),
        cmocka_unit_test(test_early_syncs_keep_to_their_budget),
        cmocka_unit_test(test_dropped_joins_pay_for_early_syncs),
        cmocka_unit_test(test_early_syncs_cost_no_more_than_allowed),
        cmocka_unit_test(test_a_large_cluster_is_told_to_the_last),
        cmocka_unit_test(test_who_comes_back_through_a_newcomer_is_soon_alive),
        cmocka_unit_test(test_whom_only_answers_reach_comes_back_rarely),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
