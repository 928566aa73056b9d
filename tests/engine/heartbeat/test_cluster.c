/*
 * Clusters whose members hear each other's hearts (docs/spec/heartbeats.md): they gather, find out who crashed,
 * believe who comes back, say goodbye, and keep the other detector out. Members of ours alone, on a network that delays
 * and loses.
 */
#include "codec/addr.h"
#include "engine/heartbeat/core.h"
#include "support/planted.h"
#include "support/world.h"

#include "codec/heartbeat.h"
#include "engine/engine.h"

#include <bruit/conflict.h>
#include <bruit/event.h>
#include <bruit/heartbeat.h>
#include <bruit/query.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static struct world *beating_world(uint64_t seed)
{
    struct world *w = world_new(seed);
    w->config.detector = BRUIT_DETECTOR_HEARTBEAT;
    return w;
}

static uint64_t dropped(const struct world *w, uint32_t node, enum bruit_drop reason)
{
    return world_stats(w, node).drops[reason];
}

/* Twelve members come one after the other. Everybody knows everybody soon, nobody is called dead while nothing
 * happens for ten minutes, and all views are equal. */
static void test_a_cluster_gathers_and_rests(void **state)
{
    struct world *w = beating_world(1);
    (void)state;
    world_cluster(w, 12);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 600 * S);
    assert_true(world_all_alive(w));
    for (uint32_t i = 0; i < 12; i++) {
        assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, NULL, BRUIT_CHANGE_FAILED), 0);
        assert_int_equal(world_drops(w, i), 0);
        assert_true(bruit_view_checksum(w->nodes[i].engine) == bruit_view_checksum(w->nodes[0].engine));
    }
    world_free(w);
}

/* A member is killed: everybody finds out by himself, nobody brings it back, and in the end it is forgotten. */
static void test_a_crash_is_found_by_everybody(void **state)
{
    struct world *w = beating_world(2);
    (void)state;
    world_cluster(w, 10);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 60 * S);
    world_kill(w, 3);
    world_run(w, 30 * S);
    for (uint32_t i = 0; i < 10; i++)
        if (i != 3)
            assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, "n3", BRUIT_CHANGE_FAILED), 1);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 10; i++)
        if (i != 3) {
            assert_int_equal(world_state(w, i, 3), WORLD_UNKNOWN);
            assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, "n3", BRUIT_CHANGE_JOINED), 1);
        }
    world_free(w);
}

static bool is_no_event_for_n3(const struct world *w, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)w, (void)from;
    assert_false(to == 3 && memmem(packet.data, packet.size, "the news", 8) != NULL);
    return true;
}

/* Two of four members are dead. Rounds still go to them, but none of the few copies of an event. */
static void test_the_dead_get_no_events(void **state)
{
    static const struct bruit_module *const modules[] = {&bruit_event_module};
    struct world *w = beating_world(33);
    (void)state;
    w->config.modules = modules;
    w->config.module_count = 1;
    w->config.gossip_to_the_dead = 600 * S;
    world_cluster(w, 4);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_kill(w, 2);
    world_kill(w, 3);
    world_run(w, 30 * S);
    assert_int_equal(world_state(w, 0, 3), BRUIT_DEAD);
    w->passes = is_no_event_for_n3;
    for (uint32_t i = 0; i < 100; i++) {
        assert_int_equal(
            bruit_user_event(w->nodes[0].engine, world_bytes("the news"), world_bytes(""), false, w->now), 0);
        world_run(w, 300 * MS);
    }
    world_free(w);
}

/* It starts again with its counter raised: the new life wins at once, before the old one was even missed. */
static void test_a_new_generation_wins_at_once(void **state)
{
    struct world *w = beating_world(3);
    (void)state;
    world_cluster(w, 8);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 60 * S);
    world_kill(w, 5);
    w->nodes[5].config.heartbeat.generation = 2;
    assert_int_equal(world_start(w, 5), 0);
    assert_int_equal(world_join(w, 5, 0), 0);
    world_run(w, 6 * S);
    for (uint32_t i = 0; i < 8; i++) {
        assert_int_equal(world_state(w, i, 5), BRUIT_ALIVE);
        assert_int_equal(world_incarnation_of(w, i, "n5"), 2);
        assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, "n5", BRUIT_CHANGE_FAILED), 0);
    }
    world_free(w);
}

/* The file with the counter is lost: the member begins with 1 again, hears that it was at 7, and takes 8. */
static void test_a_lost_counter_heals(void **state)
{
    struct world *w = beating_world(4);
    (void)state;
    world_add(w);
    w->nodes[0].config.heartbeat.generation = 7;
    assert_int_equal(world_start(w, 0), 0);
    for (uint32_t i = 1; i < 6; i++) {
        world_add(w);
        assert_int_equal(world_start(w, i), 0);
        assert_int_equal(world_join(w, i, 0), 0);
    }
    assert_true(world_wait_all_alive(w, 20 * S));
    world_kill(w, 0);
    w->nodes[0].config.heartbeat.generation = 0;
    assert_int_equal(world_start(w, 0), 0);
    assert_int_equal(world_join(w, 0, 1), 0);
    world_run(w, 8 * S);
    for (uint32_t i = 0; i < 6; i++)
        assert_int_equal(world_incarnation_of(w, i, "n0"), 8);
    assert_int_equal(bruit_heartbeat_generation(w->nodes[0].engine), 8);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_GENERATION, NULL, 0), 1);
    assert_true(world_expect_trace(w, 0, "answered with generation 8"));
    world_free(w);
}

/* Somebody writes the time of day into the file. That is no number of starts, and is not believed while the former life
 * is known; the others say so, once, and half a minute later the member is there. */
static void test_a_counter_that_leapt_is_told_of(void **state)
{
    struct world *w = beating_world(32);
    (void)state;
    world_cluster(w, 3);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_kill(w, 2);
    w->nodes[2].config.heartbeat.generation = 1700000000;
    assert_int_equal(world_start(w, 2), 0);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, 20 * S);
    assert_int_equal(world_state(w, 0, 2), BRUIT_DEAD);
    assert_int_equal(world_traced(w, 0, "n2 says it is of generation 1700000000, but was of 1: not believed"),
                     1);
    assert_true(world_wait_all_alive(w, 60 * S));
    world_free(w);
}

/* An old copy of the file is put back, and the member has other metadata now. Whether it is missed already or
 * forgotten, it hears of its former lives and is there again within seconds. */
static void test_a_counter_that_went_back_heals(void **state)
{
    static const bruit_time pauses[] = {1 * S, 15 * S, 120 * S};
    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        struct world *w = beating_world(27 + i);
        world_cluster(w, 6);
        assert_true(world_wait_all_alive(w, 20 * S));
        world_kill(w, 4);
        w->nodes[4].config.heartbeat.generation = 9;
        assert_int_equal(world_start(w, 4), 0);
        assert_int_equal(world_join(w, 4, 0), 0);
        world_run(w, 60 * S);
        world_kill(w, 4);
        world_run(w, pauses[i]);
        w->nodes[4].config.heartbeat.generation = 5;
        w->nodes[4].config.meta = world_bytes("role=other");
        assert_int_equal(world_start(w, 4), 0);
        assert_int_equal(world_join(w, 4, 0), 0);
        world_run(w, 8 * S);
        assert_true(world_all_alive(w));
        for (uint32_t j = 0; j < 6; j++)
            assert_int_equal(world_incarnation_of(w, j, "n4"), 10);
        world_free(w);
    }
}

/* A member says goodbye: everybody knows it left, nobody calls it dead, and its leaving ends well. */
static void test_a_goodbye_is_heard(void **state)
{
    struct world *w = beating_world(5);
    (void)state;
    world_cluster(w, 10);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 30 * S);
    world_leave(w, 4, 5 * S);
    world_run(w, 8 * S);
    assert_int_equal(world_events(w, 4, BRUIT_EVENT_LEAVE_DONE, NULL, 0), 1);
    assert_int_equal(world_last_event(w, 4, BRUIT_EVENT_LEAVE_DONE)->error, 0);
    for (uint32_t i = 0; i < 10; i++) {
        if (i == 4)
            continue;
        assert_int_equal(world_state(w, i, 4), BRUIT_LEFT);
        assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, "n4", BRUIT_CHANGE_FAILED), 0);
    }
    world_kill(w, 4);
    world_run(w, 120 * S);
    for (uint32_t i = 0; i < 10; i++)
        if (i != 4)
            assert_int_equal(world_state(w, i, 4), WORLD_UNKNOWN);
    world_free(w);
}

/* A process is stopped for a minute. The others call it dead; when it goes on it accuses nobody, and is alive again
 * for everybody within seconds, since its heart counts the time it was stopped. */
static void test_who_was_stopped_accuses_nobody(void **state)
{
    struct world *w = beating_world(6);
    (void)state;
    world_cluster(w, 10);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 30 * S);
    world_pause(w, 2);
    world_run(w, 25 * S);
    assert_int_equal(world_state(w, 0, 2), BRUIT_DEAD);
    world_resume(w, 2);
    world_run(w, 10 * S);
    assert_true(world_all_alive(w));
    for (uint32_t i = 0; i < 10; i++)
        if (i != 2) {
            char name[16];
            snprintf(name, sizeof name, "n%u", i);
            assert_int_equal(world_events(w, 2, BRUIT_EVENT_MEMBER, name, BRUIT_CHANGE_FAILED), 0);
        }
    assert_int_equal(world_stats(w, 2).stalls, 1);
    world_free(w);
}

/* A virtual machine is paused, and its clock with it: going on, the member knows of no gap, and its heart stands where
 * it stood. The others called it dead, or have forgotten it; all the same it is alive for everybody within seconds. */
static void test_whose_clock_stood_still_is_back_soon(void **state)
{
    static const bruit_time pauses[] = {30 * S, 3600 * S};
    (void)state;
    /* Not the sixth: who only pulls says nothing of itself, and must join once it was forgotten. */
    for (unsigned i = 0; i < 5; i++) {
        struct world *w = beating_world(18 + i);
        w->config.heartbeat.mode = (enum bruit_heartbeat_mode)(BRUIT_HEARTBEAT_PUSH_PULL + i / 2);
        world_cluster(w, 10);
        assert_true(world_wait_all_alive(w, 30 * S));
        world_run(w, 30 * S);
        struct br_core *core = &w->nodes[2].engine->core;
        uint32_t heartbeat = core->pulse.heartbeat[core->self];
        world_pause(w, 2);
        world_run(w, pauses[i % 2]);
        assert_int_equal(world_state(w, 0, 2), i % 2 == 0 ? BRUIT_DEAD : WORLD_UNKNOWN);
        world_resume(w, 2);
        core->pulse.heartbeat[core->self] = heartbeat;
        assert_true(world_wait_all_alive(w, 20 * S));
        world_free(w);
    }
}

/* New metadata arrives everywhere, and its author hears that it was told. */
static void test_metadata_travels(void **state)
{
    struct world *w = beating_world(7);
    (void)state;
    world_cluster(w, 10);
    assert_true(world_wait_all_alive(w, 20 * S));
    assert_int_equal(bruit_set_meta(w->nodes[1].engine, world_bytes("role=db"), w->now), 0);
    world_settle(w, 1);
    world_run(w, 8 * S);
    assert_int_equal(world_events(w, 1, BRUIT_EVENT_META_DONE, NULL, 0), 1);
    for (uint32_t i = 0; i < 10; i++) {
        struct bruit_member member;
        const struct bruit_engine *engine = w->nodes[i].engine;
        assert_int_equal(bruit_member_get(engine, bruit_member_find(engine, world_bytes("n1")), &member), 0);
        assert_true(br_bytes_equal(member.meta, world_bytes("role=db")));
    }
    world_free(w);
}

/* New metadata again and again: who still tells the old one is behind, and claims nothing. The life goes on, and
 * with it what the member had said. */
static void test_old_metadata_is_no_claim(void **state)
{
    struct world *w = beating_world(17);
    char role[16];
    (void)state;
    world_cluster(w, 10);
    assert_true(world_wait_all_alive(w, 20 * S));
    for (unsigned i = 0; i < 10; i++) {
        snprintf(role, sizeof role, "role=%u", i);
        assert_int_equal(bruit_set_meta(w->nodes[1].engine, world_bytes(role), w->now), 0);
        world_settle(w, 1);
        world_run(w, 8 * S);
    }
    for (uint32_t i = 0; i < 10; i++)
        assert_int_equal(world_incarnation_of(w, i, "n1"), 1);
    assert_int_equal(world_events(w, 1, BRUIT_EVENT_GENERATION, NULL, 0), 0);
    world_free(w);
}

/* Cut in two for 20 seconds: each half buries the other; healed, they find together by themselves. */
static void test_a_cut_cluster_grows_together(void **state)
{
    struct world *w = beating_world(8);
    (void)state;
    world_cluster(w, 10);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 30 * S);
    world_partition(w, 5, true);
    world_run(w, 25 * S);
    assert_int_equal(world_state(w, 0, 9), BRUIT_DEAD);
    world_partition(w, 5, false);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_free(w);
}

/* A member with SWIM wants to join members with heartbeats, and the other way round: refused in both directions, the
 * one who asked is told why, and each side says once what to do. */
static void test_the_other_detector_is_refused(void **state)
{
    (void)state;
    for (unsigned swims = 0; swims < 2; swims++) {
        struct world *w = beating_world(9);
        world_cluster(w, 3);
        assert_true(world_wait_all_alive(w, 20 * S));
        uint32_t odd = world_add(w);
        w->nodes[odd].config.detector = BRUIT_DETECTOR_SWIM;
        assert_int_equal(world_start(w, odd), 0);
        if (swims == 0)
            assert_int_equal(world_join(w, odd, 0), 0);
        else
            assert_int_equal(world_join(w, 0, odd), 0);
        world_run(w, 10 * S);
        uint32_t asker = swims == 0 ? odd : 0;
        const struct world_event *done = world_last_event(w, asker, BRUIT_EVENT_JOIN_DONE);
        assert_non_null(done);
        assert_int_equal(done->contacted, 0);
        assert_int_equal(done->error, BRUIT_EREMOTE);
        assert_non_null(strstr(done->text, "the other failure detector"));
        uint32_t asked = swims == 0 ? 0 : odd;
        assert_int_equal(dropped(w, asked, BRUIT_DROP_OTHER_DETECTOR), 1);
        assert_true(world_expect_trace(w, asked, swims == 0 ? "-detector=heartbeat" : "-detector=swim"));
        assert_int_equal(world_state(w, 0, odd), WORLD_UNKNOWN);
        assert_int_equal(world_state(w, odd, 0), WORLD_UNKNOWN);
        world_free(w);
    }
}

/* Somebody forges digests: of a member with a heartbeat far in the future, of itself with the highest generation.
 * The one is answered with a new generation and is over within seconds; the other is refused and counted. */
static void test_forgery_is_bounded(void **state)
{
    struct world *w = beating_world(10);
    uint8_t packet[128];
    struct br_writer writer;
    struct bruit_addr from = world_addr(9, 9, 7946);
    (void)state;
    world_cluster(w, 8);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 30 * S);
    struct br_heartbeat_entry stranger = {.id = 1, .generation = 1, .heartbeat = 1, .version = 1};
    struct br_heartbeat_entry lie = {
        .id = br_heartbeat_id(world_bytes("n3")), .generation = 1, .heartbeat = 100000, .version = 1};
    struct br_heartbeat_entry worse = {
        .id = br_heartbeat_id(world_bytes("n4")), .generation = UINT32_MAX, .heartbeat = 1, .version = 1};
    br_writer_init(&writer, packet, sizeof packet);
    br_heartbeat_header_encode(&writer, BR_HEARTBEAT_DELTA, &stranger);
    br_heartbeat_entry_encode(&writer, &lie);
    br_heartbeat_entry_encode(&writer, &worse);
    assert_int_equal(bruit_recv_datagram(w->nodes[0].engine, &from, br_writer_bytes(&writer), w->now), 0);
    world_settle(w, 0);
    assert_int_equal(dropped(w, 0, BRUIT_DROP_HEARTBEAT_FORGED), 1);
    world_run(w, 30 * S);
    assert_true(world_all_alive(w));
    for (uint32_t i = 0; i < 8; i++) {
        assert_int_equal(world_incarnation_of(w, i, "n3"), 2);
        assert_int_equal(world_incarnation_of(w, i, "n4"), 1);
        assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, "n3", BRUIT_CHANGE_FAILED), 0);
    }
    world_free(w);
}

/* A member that was forgotten is not brought back by an old digest. */
static void test_the_forgotten_stay_forgotten(void **state)
{
    struct world *w = beating_world(11);
    uint8_t packet[512];
    struct br_writer writer;
    struct bruit_addr from = world_addr(9, 9, 7946);
    (void)state;
    world_cluster(w, 6);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 30 * S);
    const struct br_core *core = &w->nodes[0].engine->core;
    uint32_t slot = bruit_member_find(w->nodes[0].engine, world_bytes("n5"));
    struct br_alive identity = br_fragment_alive(br_core_fragment(core, slot), 1);
    struct br_heartbeat_entry stranger = {.id = 1, .generation = 1, .heartbeat = 1, .version = 1};
    struct br_heartbeat_entry old = {.id = br_heartbeat_id(world_bytes("n5")),
                                     .generation = 1,
                                     .heartbeat = core->pulse.heartbeat[slot],
                                     .version = 1,
                                     .flags = BR_HEARTBEAT_IDENTITY,
                                     .identity = identity};
    br_writer_init(&writer, packet, sizeof packet);
    br_heartbeat_header_encode(&writer, BR_HEARTBEAT_DELTA, &stranger);
    br_heartbeat_entry_encode(&writer, &old);
    assert_false(writer.failed);
    world_kill(w, 5);
    world_run(w, 120 * S);
    assert_int_equal(world_state(w, 0, 5), WORLD_UNKNOWN);
    uint64_t before = dropped(w, 0, BRUIT_DROP_HEARTBEAT_BURIED); /* of others who forgot it a little later */
    assert_int_equal(bruit_recv_datagram(w->nodes[0].engine, &from, br_writer_bytes(&writer), w->now), 0);
    world_settle(w, 0);
    assert_int_equal(world_state(w, 0, 5), WORLD_UNKNOWN);
    assert_int_equal(dropped(w, 0, BRUIT_DROP_HEARTBEAT_BURIED), before + 1);
    world_free(w);
}

/* It was forgotten, has no file with its counter, and comes back: nobody takes it for old news. */
static void test_who_was_forgotten_may_come_back(void **state)
{
    struct world *w = beating_world(21);
    (void)state;
    world_cluster(w, 5);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 300 * S);
    world_kill(w, 4);
    world_run(w, 600 * S);
    assert_int_equal(world_state(w, 0, 4), WORLD_UNKNOWN);
    assert_int_equal(world_start(w, 4), 0);
    assert_int_equal(world_join(w, 4, 0), 0);
    assert_true(world_wait_all_alive(w, 30 * S));
    world_free(w);
}

/* Somebody invents a member with the highest generation, and then the real one of that name comes. */
static void test_a_name_cannot_be_taken_in_advance(void **state)
{
    struct world *w = beating_world(22);
    uint8_t packet[512];
    struct br_writer writer;
    struct bruit_addr from = world_addr(9, 9, 7946);
    static const uint8_t vsn[] = {1, 5, 2, 2, 5, 5};
    (void)state;
    world_cluster(w, 30);
    assert_true(world_wait_all_alive(w, 20 * S));
    uint32_t late = world_add(w);
    struct br_heartbeat_entry stranger = {.id = 1, .generation = 1, .heartbeat = 1, .version = 1};
    struct br_heartbeat_entry lie = {.id = br_heartbeat_id(world_bytes("n30")),
                                     .generation = BR_HEARTBEAT_GENERATION_MAX,
                                     .heartbeat = 1,
                                     .version = 1,
                                     .flags = BR_HEARTBEAT_IDENTITY,
                                     .identity = {.incarnation = 1,
                                                  .port = 7946,
                                                  .node = world_bytes("n30"),
                                                  .addr = br_bytes(from.ip, 4),
                                                  .vsn = br_bytes(vsn, sizeof vsn)}};
    br_writer_init(&writer, packet, sizeof packet);
    br_heartbeat_header_encode(&writer, BR_HEARTBEAT_DELTA, &stranger);
    br_heartbeat_entry_encode(&writer, &lie);
    assert_false(writer.failed);
    assert_int_equal(bruit_recv_datagram(w->nodes[0].engine, &from, br_writer_bytes(&writer), w->now), 0);
    world_run(w, 10 * S);
    assert_int_equal(world_start(w, late), 0);
    assert_int_equal(world_join(w, late, 0), 0);
    assert_true(world_wait_all_alive(w, 180 * S));
    world_run(w, 300 * S);
    assert_true(world_all_alive(w));
    world_free(w);
}

/* Somebody says once that a member is of the next generation and lives elsewhere, and everybody believes it. The member
 * still speaks to them, hears of it, and has its name back before it is missed. */
static void test_a_name_cannot_be_taken_away(void **state)
{
    struct world *w = beating_world(23);
    uint8_t packet[512];
    struct br_writer writer;
    struct bruit_addr from = world_addr(9, 9, 7946);
    static const uint8_t vsn[] = {1, 5, 2, 2, 5, 5};
    (void)state;
    world_cluster(w, 8);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 30 * S);
    struct br_heartbeat_entry stranger = {.id = 1, .generation = 1, .heartbeat = 1, .version = 1};
    struct br_heartbeat_entry lie = {.id = br_heartbeat_id(world_bytes("n3")),
                                     .generation = 2,
                                     .heartbeat = 1,
                                     .version = 1,
                                     .flags = BR_HEARTBEAT_IDENTITY,
                                     .identity = {.incarnation = 1,
                                                  .port = 7946,
                                                  .node = world_bytes("n3"),
                                                  .addr = br_bytes(from.ip, 4),
                                                  .vsn = br_bytes(vsn, sizeof vsn)}};
    br_writer_init(&writer, packet, sizeof packet);
    br_heartbeat_header_encode(&writer, BR_HEARTBEAT_DELTA, &stranger);
    br_heartbeat_entry_encode(&writer, &lie);
    for (uint32_t i = 0; i < 8; i++)
        if (i != 3)
            assert_int_equal(bruit_recv_datagram(w->nodes[i].engine, &from, br_writer_bytes(&writer), w->now),
                             0);
    world_run(w, 30 * S);
    assert_true(world_all_alive(w));
    for (uint32_t i = 0; i < 8; i++) {
        struct bruit_member member;
        const struct bruit_engine *engine = w->nodes[i].engine;
        assert_int_equal(bruit_member_get(engine, bruit_member_find(engine, world_bytes("n3")), &member), 0);
        assert_memory_equal(&member.addr, &w->nodes[3].addr, sizeof member.addr);
        assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, NULL, BRUIT_CHANGE_FAILED), 0);
    }
    world_free(w);
}

static const struct bruit_module *const name_keepers[] = {&bruit_query_module, &bruit_conflict_module};

/* Eight members who quit when their name turns out to be another's, and one more, which is called n5, too. */
static struct world *world_with_two_n5(uint64_t seed, uint64_t generation)
{
    struct world *w = beating_world(seed);
    w->config.modules = name_keepers;
    w->config.module_count = 2;
    world_cluster(w, 8);
    assert_true(world_wait_all_alive(w, 20 * S));
    world_run(w, 120 * S);
    uint32_t second = world_add(w);
    w->nodes[second].config.name = world_bytes("n5");
    w->nodes[second].config.heartbeat.generation = generation;
    return w;
}

static bool lives_at(const struct world *w, uint32_t node, const char *name, uint32_t home)
{
    struct bruit_member member;
    const struct bruit_engine *engine = w->nodes[node].engine;
    return bruit_member_get(engine, bruit_member_find(engine, world_bytes(name)), &member) == 0 &&
           member.state == BRUIT_ALIVE && br_addr_equal(&member.addr, &w->nodes[home].addr);
}

/* A container is killed and started again on another machine, with its counter or without. The others still take its
 * former life for alive, at its former address. That is no conflict, and it keeps its name. */
static void test_a_restart_elsewhere_keeps_its_name(void **state)
{
    (void)state;
    for (uint64_t seed = 30; seed < 34; seed++) {
        struct world *w = world_with_two_n5(seed, seed % 2 == 0 ? 2 : 0);
        world_kill(w, 5);
        assert_int_equal(world_start(w, 8), 0);
        assert_int_equal(world_join(w, 8, 0), 0);
        world_run(w, 30 * S);
        assert_int_equal(world_events(w, 8, BRUIT_EVENT_NAME_LOST, NULL, 0), 0);
        for (uint32_t i = 0; i < 9; i++) {
            if (i == 5)
                continue;
            assert_true(lives_at(w, i, "n5", 8));
            assert_int_equal(world_events(w, i, BRUIT_EVENT_CONFLICT, NULL, 0), 0);
            assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, "n5", BRUIT_CHANGE_UPDATED), i != 8);
            assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, NULL, BRUIT_CHANGE_FAILED), 0);
        }
        world_free(w);
    }
}

/* Somebody starts a second member of one name by mistake, with a counter of its own, and a supervisor starts it
 * again and again. Each time it is told to give up. The one that was there is not, and it is not cut off either. */
static void test_a_second_of_one_name_gives_way(void **state)
{
    (void)state;
    for (uint64_t seed = 40; seed < 46; seed++) {
        struct world *w = world_with_two_n5(seed, seed % 2 == 0 ? 100 : 0);
        for (size_t life = 1; life <= 4; life++) {
            assert_int_equal(world_start(w, 8), 0);
            assert_int_equal(world_join(w, 8, 0), 0);
            for (unsigned i = 0; i < 200 && world_events(w, 8, BRUIT_EVENT_NAME_LOST, NULL, 0) < life; i++)
                world_run(w, 100 * MS);
            assert_int_equal(world_events(w, 8, BRUIT_EVENT_NAME_LOST, NULL, 0), life);
            world_kill(w, 8);
            w->nodes[8].config.heartbeat.generation += seed % 2 == 0 ? 1 : 0;
        }
        world_run(w, 20 * S);
        assert_int_equal(world_events(w, 5, BRUIT_EVENT_NAME_LOST, NULL, 0), 0);
        assert_int_equal(world_events(w, 5, BRUIT_EVENT_CONFLICT, NULL, 0), 0);
        for (uint32_t i = 0; i < 8; i++) {
            assert_true(lives_at(w, i, "n5", 5));
            assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, NULL, BRUIT_CHANGE_FAILED), 0);
        }
        world_free(w);
    }
}

/* With a third of all datagrams lost nobody is called dead for five minutes, and a crash is still found. */
static void test_loss_convicts_nobody(void **state)
{
    struct world *w = beating_world(12);
    (void)state;
    world_cluster(w, 20);
    assert_true(world_wait_all_alive(w, 20 * S));
    w->loss = 200;
    world_run(w, 300 * S);
    for (uint32_t i = 0; i < 20; i++)
        assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, NULL, BRUIT_CHANGE_FAILED), 0);
    world_kill(w, 7);
    assert_true(world_wait_state(w, 0, 7, BRUIT_DEAD, 30 * S));
    world_free(w);
}

/* Pushing alone and pulling alone gather a cluster as well, and find a crash; so does the plain rule. */
static void test_each_mode_works(void **state)
{
    (void)state;
    for (unsigned mode = BRUIT_HEARTBEAT_PUSH; mode <= BRUIT_HEARTBEAT_PULL; mode++) {
        struct world *w = beating_world(13);
        w->config.heartbeat.mode = (enum bruit_heartbeat_mode)mode;
        w->config.heartbeat.rule = BRUIT_HEARTBEAT_ROUNDS;
        world_cluster(w, 10);
        assert_true(world_wait_all_alive(w, 30 * S));
        world_run(w, 100 * S);
        assert_true(world_all_alive(w));
        world_kill(w, 7);
        world_run(w, 30 * S);
        for (uint32_t i = 0; i < 10; i++)
            if (i != 7)
                assert_int_equal(world_state(w, i, 7), BRUIT_DEAD);
        world_free(w);
    }
}

/* What n1 says of itself under `key`, as `node` knows it; NULL: nothing. */
static bool knows(const struct world *w, uint32_t node, const char *key, const char *value)
{
    const struct bruit_engine *engine = w->nodes[node].engine;
    struct bruit_heartbeat_item item;
    int status =
        bruit_heartbeat_value(engine, bruit_member_find(engine, world_bytes("n1")), world_bytes(key), &item);
    if (value == NULL)
        return status == BRUIT_ENOENT;
    return status == 0 && br_bytes_equal(item.value, world_bytes(value));
}

static void set(struct world *w, const char *key, const char *value, uint32_t ttl)
{
    struct bruit_engine *engine = w->nodes[1].engine;
    if (value == NULL)
        assert_int_equal(bruit_heartbeat_delete(engine, world_bytes(key), w->now), 0);
    else
        assert_int_equal(bruit_heartbeat_set(engine, world_bytes(key), world_bytes(value), ttl, w->now), 0);
    world_settle(w, 1);
}

/* A member sets, changes and deletes keys of its own; everybody has them within seconds, and so has who joins later.
 * One of them ends by itself. When the member starts again, what it had said is gone. */
static void test_state_of_its_own_travels(void **state)
{
    struct world *w = beating_world(14);
    (void)state;
    world_cluster(w, 10);
    assert_true(world_wait_all_alive(w, 20 * S));
    set(w, "load", "0.3", 0);
    set(w, "disk", "70 %", 0);
    set(w, "lease", "mine", 15);
    set(w, "load", "0.4", 0);
    set(w, "disk", NULL, 0);
    world_run(w, 8 * S);
    uint32_t late = world_add(w);
    assert_int_equal(world_start(w, late), 0);
    assert_int_equal(world_join(w, late, 0), 0);
    world_run(w, 2 * S);
    for (uint32_t i = 0; i <= late; i++) {
        assert_true(knows(w, i, "load", "0.4"));
        assert_true(knows(w, i, "disk", NULL));
        assert_true(knows(w, i, "lease", "mine"));
    }
    world_run(w, 10 * S);
    for (uint32_t i = 0; i <= late; i++)
        assert_true(knows(w, i, "lease", NULL));
    world_kill(w, 1);
    w->nodes[1].config.heartbeat.generation = 2;
    assert_int_equal(world_start(w, 1), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 8 * S);
    for (uint32_t i = 0; i <= late; i++)
        assert_true(knows(w, i, "load", NULL));
    world_free(w);
}

/* Datagrams of an earlier time, for whoever replays them. */
static struct {
    uint32_t to;
    struct bruit_addr from;
    size_t size;
    uint8_t bytes[1500];
} kept[1000];
static size_t kept_count;

static bool keep(const struct world *w, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    if (kept_count < sizeof kept / sizeof kept[0] && packet.size <= sizeof kept[0].bytes) {
        kept[kept_count].to = to;
        kept[kept_count].from = w->nodes[from].addr;
        kept[kept_count].size = packet.size;
        memcpy(kept[kept_count++].bytes, packet.data, packet.size);
    }
    return true;
}

static void replay_to_the_living(struct world *w)
{
    for (size_t i = 0; i < kept_count; i++) {
        struct bruit_engine *engine = w->nodes[kept[i].to].engine;
        if (engine == NULL)
            continue;
        (void)bruit_recv_datagram(engine, &kept[i].from, br_bytes(kept[i].bytes, kept[i].size), w->now);
        world_settle(w, kept[i].to);
        if (i % 20 == 0)
            world_run(w, 20 * MS);
    }
    world_run(w, 20 * S);
}

/* Every datagram of an earlier time comes once more, digests, states and joins among them. Since then one member has
 * died, one has started again, and one has changed its state. The dead one stays dead, also when it is forgotten; the
 * others stay as they are, and nobody is called failed. */
static void test_old_digests_change_nothing(void **state)
{
    struct world *w = beating_world(41);
    (void)state;
    kept_count = 0;
    w->passes = keep;
    world_cluster(w, 6);
    assert_true(world_wait_all_alive(w, 20 * S));
    set(w, "load", "0.3", 0);
    world_run(w, 20 * S);
    w->passes = NULL;
    assert_true(kept_count > 300);
    set(w, "load", "0.4", 0);
    world_kill(w, 4);
    world_kill(w, 5);
    w->nodes[4].config.heartbeat.generation = 2;
    assert_int_equal(world_start(w, 4), 0);
    assert_int_equal(world_join(w, 4, 0), 0);
    world_run(w, 25 * S);
    assert_int_equal(world_state(w, 0, 5), BRUIT_DEAD);
    for (int round = 0; round < 2; round++) {
        replay_to_the_living(w);
        for (uint32_t i = 0; i < 5; i++) {
            assert_int_not_equal(world_state(w, i, 5), BRUIT_ALIVE);
            assert_int_equal(world_incarnation_of(w, i, "n4"), 2);
            assert_true(knows(w, i, "load", "0.4"));
            for (uint32_t j = 0; j < 5; j++)
                assert_int_equal(world_state(w, i, j), BRUIT_ALIVE);
            assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, "n1", BRUIT_CHANGE_FAILED), 0);
        }
        world_run(w, 150 * S);
    }
    assert_true(dropped(w, 0, BRUIT_DROP_HEARTBEAT_BURIED) > 0);
    world_free(w);
}

/* One member is stopped while another deletes a key, and sets and deletes so many others that it no longer remembers
 * the deletion. Let go on, the first is reset: the deleted key is gone there, too, and the live ones are there. */
static void test_who_is_older_than_the_floor_is_reset(void **state)
{
    struct world *w = beating_world(15);
    char key[16];
    (void)state;
    w->config.gossip_to_the_dead = 3600 * S;
    world_cluster(w, 5);
    assert_true(world_wait_all_alive(w, 20 * S));
    set(w, "gone", "still here", 0);
    set(w, "kept", "yes", 0);
    world_run(w, 8 * S);
    assert_true(knows(w, 3, "gone", "still here"));
    world_pause(w, 3);
    set(w, "gone", NULL, 0);
    for (unsigned i = 0; i < 200; i++) {
        snprintf(key, sizeof key, "k%u", i);
        set(w, key, "v", 0);
        set(w, key, NULL, 0);
    }
    world_run(w, 8 * S);
    world_resume(w, 3);
    world_run(w, 30 * S);
    for (uint32_t i = 0; i < 5; i++) {
        assert_true(knows(w, i, "gone", NULL));
        assert_true(knows(w, i, "kept", "yes"));
        assert_true(knows(w, i, "k199", NULL));
        struct bruit_heartbeat_info info;
        const struct bruit_engine *engine = w->nodes[i].engine;
        assert_int_equal(bruit_heartbeat_get(engine, bruit_member_find(engine, world_bytes("n1")), &info), 0);
        assert_int_equal(info.version, 1 + 2 + 1 + 400);
    }
    world_free(w);
}

/* 64 keys of 100 bytes are more than a datagram: they arrive in pieces, in order, and are all there in the end. */
static void test_more_state_than_a_datagram_arrives(void **state)
{
    struct world *w = beating_world(16);
    char key[16];
    (void)state;
    world_cluster(w, 5);
    assert_true(world_wait_all_alive(w, 20 * S));
    for (unsigned i = 0; i < 64; i++) {
        snprintf(key, sizeof key, "k%u", i);
        set(w, key,
            "0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567", 0);
    }
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 5; i++) {
        const struct bruit_engine *engine = w->nodes[i].engine;
        struct bruit_heartbeat_item item;
        uint32_t at = 0;
        unsigned count = 0;
        while (bruit_heartbeat_next(engine, bruit_member_find(engine, world_bytes("n1")), &at, &item))
            count++;
        assert_int_equal(count, 64);
    }
    assert_int_equal(
        bruit_heartbeat_set(w->nodes[1].engine, world_bytes("one more"), world_bytes(""), 0, w->now),
        BRUIT_EFULL);
    world_free(w);
}

/* A member whose state is as large as it may be moves bytes from one key to another. Whoever missed the steps between
 * gets the greater key before the smaller one, has more than is allowed for a moment, and everything in the end. */
static void test_full_state_changes_and_arrives(void **state)
{
    struct world *w = beating_world(24);
    char large[513];
    char key[16];
    (void)state;
    memset(large, 'x', 512);
    large[512] = 0;
    world_cluster(w, 5);
    assert_true(world_wait_all_alive(w, 20 * S));
    for (unsigned i = 0; i < 15; i++) { /* 15 large ones, and one that is small for now */
        snprintf(key, sizeof key, "k%02u", i);
        set(w, key, large, 0);
    }
    set(w, "last", "small", 0);
    world_run(w, 30 * S);
    assert_true(knows(w, 3, "last", "small"));
    set(w, "k00", "small", 0);
    set(w, "last", large, 0);
    set(w, "k00", "smaller", 0);
    world_run(w, 30 * S);
    for (uint32_t i = 0; i < 5; i++) {
        assert_true(knows(w, i, "k00", "smaller"));
        assert_true(knows(w, i, "last", large));
        assert_int_equal(dropped(w, i, BRUIT_DROP_HEARTBEAT_STATE), 0);
    }
    world_free(w);
}

/* As many keys as there may be end at the same moment: a second later there is room for others. */
static void test_lives_that_end_make_room(void **state)
{
    struct world *w = beating_world(29);
    char key[16];
    (void)state;
    world_cluster(w, 3);
    assert_true(world_wait_all_alive(w, 20 * S));
    for (unsigned i = 0; i < 64; i++) {
        snprintf(key, sizeof key, "k%u", i);
        set(w, key, "v", 5);
    }
    world_run(w, 6 * S);
    set(w, "one", "v", 0);
    set(w, "two", "v", 0);
    set(w, "three", "v", 0);
    world_run(w, 20 * S);
    assert_true(knows(w, 0, "three", "v"));
    assert_true(knows(w, 0, "k63", NULL));
    world_free(w);
}

/* Somebody tells more of a member than anybody keeps. Not a part of it is kept, but nothing, and all is asked for
 * anew. */
static void test_too_much_state_is_asked_for_anew(void **state)
{
    struct world *w = beating_world(25);
    static uint8_t packet[20000], items[18000];
    static const uint8_t value[512];
    struct br_writer writer;
    struct bruit_addr from = world_addr(9, 9, 7946);
    struct br_heartbeat_entry stranger = {.id = 1, .generation = 1, .heartbeat = 1, .version = 1};
    struct br_heartbeat_entry lie = {.id = br_heartbeat_id(world_bytes("n1")),
                                     .generation = 1,
                                     .heartbeat = 1,
                                     .version = 100,
                                     .flags = BR_HEARTBEAT_ITEMS};
    (void)state;
    world_cluster(w, 5);
    assert_true(world_wait_all_alive(w, 20 * S));
    set(w, "load", "0.3", 0);
    world_run(w, 10 * S);
    br_writer_init(&writer, items, sizeof items);
    for (uint32_t i = 0; i < 33; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        br_heartbeat_item_encode(
            &writer, &(struct br_heartbeat_item){
                         .version = 10 + i, .key = world_bytes(key), .value = br_bytes(value, sizeof value)});
    }
    lie.items = br_writer_bytes(&writer);
    lie.item_count = 33;
    br_writer_init(&writer, packet, sizeof packet);
    br_heartbeat_header_encode(&writer, BR_HEARTBEAT_DELTA, &stranger);
    br_heartbeat_entry_encode(&writer, &lie);
    assert_int_equal(bruit_recv_datagram(w->nodes[0].engine, &from, br_writer_bytes(&writer), w->now), 0);
    assert_int_equal(dropped(w, 0, BRUIT_DROP_HEARTBEAT_STATE), 1);
    assert_true(knows(w, 0, "k0", NULL));
    world_run(w, 10 * S);
    for (uint32_t i = 0; i < 5; i++) {
        assert_true(knows(w, i, "load", "0.3"));
        assert_int_equal(world_incarnation_of(w, i, "n1"), 1);
    }
    world_free(w);
}

/* Somebody says that what we have of a member is too old to be kept, though it is not, and has nothing newer. We
 * must not end with nothing of it and believe that this is all. */
static void test_a_forged_reset_takes_nothing_away(void **state)
{
    (void)state;
    for (uint32_t above = 0; above < 2; above++) {
        struct world *w = beating_world(26);
        uint8_t packet[128];
        struct br_writer writer;
        struct bruit_addr from = world_addr(9, 9, 7946);
        struct br_heartbeat_entry stranger = {.id = 1, .generation = 1, .heartbeat = 1, .version = 1};
        world_cluster(w, 5);
        assert_true(world_wait_all_alive(w, 20 * S));
        set(w, "load", "0.3", 0);
        world_run(w, 10 * S);
        struct br_heartbeat_entry lie = {.id = br_heartbeat_id(world_bytes("n1")),
                                         .generation = 1,
                                         .heartbeat = 1,
                                         .version = 2,
                                         .floor = 2 + above,
                                         .flags = BR_HEARTBEAT_ITEMS | BR_HEARTBEAT_RESET};
        br_writer_init(&writer, packet, sizeof packet);
        br_heartbeat_header_encode(&writer, BR_HEARTBEAT_DELTA, &stranger);
        br_heartbeat_entry_encode(&writer, &lie);
        assert_int_equal(bruit_recv_datagram(w->nodes[0].engine, &from, br_writer_bytes(&writer), w->now), 0);
        world_run(w, 20 * S);
        assert_true(knows(w, 0, "load", "0.3"));
        world_free(w);
    }
}

/* A datagram names the bucket with all members again and again, which costs nine bytes each time, and would cost us a
 * walk over everybody. After a few rounds we have had enough; one that names each bucket once is read to its end. */
static void test_nobody_makes_us_count_for_ever(void **state)
{
    struct world *w = beating_world(28);
    static uint8_t packet[9000];
    struct br_writer writer;
    struct bruit_addr from = world_addr(9, 9, 7946);
    struct br_heartbeat_entry stranger = {.id = 1, .generation = 1, .heartbeat = 1, .version = 1};
    (void)state;
    world_cluster(w, 100);
    assert_true(world_wait_all_alive(w, 60 * S));
    for (uint32_t times = 1; times <= 500; times += 499) {
        uint64_t before = dropped(w, 0, BRUIT_DROP_MALFORMED);
        br_writer_init(&writer, packet, sizeof packet);
        br_heartbeat_header_encode(&writer, BR_HEARTBEAT_SYN, &stranger);
        for (uint32_t i = 0; i < times; i++)
            br_heartbeat_counters_encode(&writer, &(struct br_heartbeat_bucket){.depth = 0});
        assert_false(writer.failed);
        assert_int_equal(bruit_recv_datagram(w->nodes[0].engine, &from, br_writer_bytes(&writer), w->now), 0);
        assert_int_equal(dropped(w, 0, BRUIT_DROP_MALFORMED), before + (times > 1));
    }
    world_free(w);
}

/* ---- these tests can fail: docs/spec/promises.md ---- */

enum bug {
    NO_BUG,
    NOBODY_IS_SILENT,    /* phi never reaches the threshold */
    HAS_NO_PATIENCE,     /* each silence seems five seconds longer */
    IGNORES_GENERATIONS, /* the heartbeats of a new start are old news */
    REFUSES_IN_SILENCE,  /* a member with the other detector is neither counted nor logged */
    DROPS_STATE,         /* the keys of other members are not stored */
    NOBODY_GIVES_WAY,    /* no member takes itself for the second of its name */
};

PLANT(bool, br_accrual_is_over, const struct br_accrual *pair, const struct br_accrual_rule *rule, bruit_time now)
{
    return planted_bug != NOBODY_IS_SILENT &&
           __real_br_accrual_is_over(pair, rule, now + (planted_bug == HAS_NO_PATIENCE ? 5 * S : 0));
}

PLANT(enum br_heartbeat_relation, br_heartbeat_relation, const struct br_heartbeat *hb, uint32_t slot,
      const struct br_heartbeat_entry *claim)
{
    enum br_heartbeat_relation relation = __real_br_heartbeat_relation(hb, slot, claim);
    return planted_bug == IGNORES_GENERATIONS && relation == BR_HEARTBEAT_REBORN ? BR_HEARTBEAT_SAME : relation;
}

PLANT(void, br_engine_other_detector, struct bruit_engine *engine, const struct bruit_addr *from, bool is_stream)
{
    if (planted_bug != REFUSES_IN_SILENCE)
        __real_br_engine_other_detector(engine, from, is_stream);
}

PLANT(int, br_heartbeat_take_items, struct bruit_engine *engine, uint32_t slot, const struct br_heartbeat_entry *entry)
{
    return planted_bug == DROPS_STATE ? 0 : __real_br_heartbeat_take_items(engine, slot, entry);
}

PLANT(bool, br_heartbeat_is_young, const struct br_heartbeat *hb)
{
    return planted_bug != NOBODY_GIVES_WAY && __real_br_heartbeat_is_young(hb);
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    expect_test_finds(NOBODY_IS_SILENT, test_a_crash_is_found_by_everybody, "0 != 0x1");
    expect_test_finds(HAS_NO_PATIENCE, test_loss_convicts_nobody, " != 0");
    expect_test_finds(IGNORES_GENERATIONS, test_a_new_generation_wins_at_once, "0x1 != 0x2");
    expect_test_finds(REFUSES_IN_SILENCE, test_the_other_detector_is_refused, "0 != 0x1");
    expect_test_finds(DROPS_STATE, test_state_of_its_own_travels, "knows(");
    expect_test_finds(NOBODY_GIVES_WAY, test_a_second_of_one_name_gives_way, " != ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_cluster_gathers_and_rests),
        cmocka_unit_test(test_a_crash_is_found_by_everybody),
        cmocka_unit_test(test_the_dead_get_no_events),
        cmocka_unit_test(test_a_new_generation_wins_at_once),
        cmocka_unit_test(test_a_lost_counter_heals),
        cmocka_unit_test(test_a_counter_that_leapt_is_told_of),
        cmocka_unit_test(test_a_counter_that_went_back_heals),
        cmocka_unit_test(test_a_goodbye_is_heard),
        cmocka_unit_test(test_who_was_stopped_accuses_nobody),
        cmocka_unit_test(test_whose_clock_stood_still_is_back_soon),
        cmocka_unit_test(test_metadata_travels),
        cmocka_unit_test(test_old_metadata_is_no_claim),
        cmocka_unit_test(test_a_cut_cluster_grows_together),
        cmocka_unit_test(test_the_other_detector_is_refused),
        cmocka_unit_test(test_forgery_is_bounded),
        cmocka_unit_test(test_the_forgotten_stay_forgotten),
        cmocka_unit_test(test_who_was_forgotten_may_come_back),
        cmocka_unit_test(test_a_name_cannot_be_taken_in_advance),
        cmocka_unit_test(test_a_name_cannot_be_taken_away),
        cmocka_unit_test(test_a_restart_elsewhere_keeps_its_name),
        cmocka_unit_test(test_a_second_of_one_name_gives_way),
        cmocka_unit_test(test_loss_convicts_nobody),
        cmocka_unit_test(test_each_mode_works),
        cmocka_unit_test(test_state_of_its_own_travels),
        cmocka_unit_test(test_old_digests_change_nothing),
        cmocka_unit_test(test_who_is_older_than_the_floor_is_reset),
        cmocka_unit_test(test_more_state_than_a_datagram_arrives),
        cmocka_unit_test(test_full_state_changes_and_arrives),
        cmocka_unit_test(test_lives_that_end_make_room),
        cmocka_unit_test(test_too_much_state_is_asked_for_anew),
        cmocka_unit_test(test_a_forged_reset_takes_nothing_away),
        cmocka_unit_test(test_nobody_makes_us_count_for_ever),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
