/* The rules of module/service for shortages, holds, cuts and sweeps, which the stories of real life seldom meet. */
#include "engine/engine.h"
#include "member/cause.h"
#include "module/service/core.h"
#include "support/kv.h"
#include "support/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static struct world *w;
static struct bruit_engine *engine;
static struct br_services *services;

static void begin(uint32_t count, enum bruit_watch watch)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_service_module};
    w = world_new(9);
    w->config.modules = modules;
    w->config.module_count = 3;
    w->config.watch = watch;
    world_cluster(w, count);
    assert_true(world_wait_all_alive(w, 10 * S));
    world_run(w, 10 * S);
    engine = w->nodes[0].engine;
    services = bruit_engine_module(engine, &bruit_service_module);
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static int try_to_put(uint32_t node, const char *id, enum bruit_health health)
{
    struct bruit_service service = {.struct_size = sizeof service,
                                    .id = id,
                                    .name = id[0] == 0 ? NULL : "web",
                                    .checks = &(struct bruit_check){.health = health},
                                    .check_count = 1};
    int status = bruit_service_put(w->nodes[node].engine, &service, w->now);
    world_settle(w, node);
    return status;
}

static void put(uint32_t node, const char *id)
{
    assert_int_equal(try_to_put(node, id, BRUIT_HEALTH_PASSING), 0);
}

static void put_everywhere(void)
{
    for (uint32_t node = 0; node < w->count; node++)
        put(node, "a");
    world_run(w, S);
}

static bool lists(uint32_t node, const char *member, const char *id)
{
    return bruit_service_find(w->nodes[node].engine, bruit_text(member), id) != NULL;
}

static int count_passing(void)
{
    return bruit_service_count(engine, "web", BRUIT_HEALTH_PASSING);
}

static enum bruit_presence presence(uint32_t node)
{
    return bruit_service_presence(engine, bruit_text(w->nodes[node].name));
}

/* ---- shortages ---- */

static void test_a_count_without_memory_is_an_error_and_never_too_low(void **state)
{
    (void)state;
    begin(2, BRUIT_WATCH_ON);
    put(1, "a");
    world_run(w, S);
    for (int i = 0; i < 2; i++) { /* the reader fails, and then the lists of a service */
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + 1;
        assert_int_equal(count_passing(), BRUIT_ENOMEM);
        assert_int_equal(bruit_service_count(engine, "other", BRUIT_HEALTH_PASSING), 0); /* builds the index */
    }
    assert_int_equal(count_passing(), 1);
}

static void test_a_service_does_not_pass_if_the_checks_of_its_member_cannot_be_read(void **state)
{
    (void)state;
    begin(2, BRUIT_WATCH_ON);
    put(1, "a");
    assert_int_equal(try_to_put(1, "", BRUIT_HEALTH_CRITICAL), 0);
    world_run(w, S);
    assert_false(lists(0, "n0", "a"));
    w->nodes[0].memory.fail_at = w->nodes[0].memory.count + 1;
    const struct bruit_instance *instance = bruit_service_find(engine, bruit_text("n1"), "a");
    assert_true(instance->health == BRUIT_HEALTH_CRITICAL && instance->last_health == BRUIT_HEALTH_CRITICAL);
}

static void test_a_store_that_lacks_room_denies_no_service_and_tells_when_that_changes(void **state)
{
    struct bruit_bytes member;
    (void)state;
    begin(2, BRUIT_WATCH_ON);
    put_everywhere();
    assert_int_equal(bruit_kv_set_limits(engine, 2, 1000000), 0);
    assert_int_equal(try_to_put(0, "b", BRUIT_HEALTH_PASSING), BRUIT_EFULL);
    for (int has_room = 0; has_room <= 1; has_room++) {
        while (bruit_service_next_change(engine, &member))
            continue;
        size_t events = world_events(w, 0, BRUIT_EVENT_SERVICE_CHANGED, NULL, 0);
        if (has_room)
            assert_int_equal(bruit_kv_set_limits(engine, 100, 1000000), 0);
        else
            kv_put(w, 1, "key", "value");
        world_run(w, 30 * S);
        assert_int_equal(count_passing(), 2);
        assert_int_equal(bruit_service_count(engine, "other", BRUIT_HEALTH_PASSING), has_room ? 0 : BRUIT_EFULL);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_SERVICE_CHANGED, NULL, 0), events + 1);
        assert_true(bruit_service_next_change(engine, &member) && member.size == 0);
    }
}

static void test_a_full_successor_removes_the_services_of_its_predecessor(void **state)
{
    (void)state;
    static const char *const ids[] = {"a", "b", "c", "d", "e", "f"};
    begin(3, BRUIT_WATCH_ON);
    kv_put_many(w, 0, 0, 1000, 10);
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++)
        put(1, ids[i]);
    world_run(w, 5 * S);
    world_kill(w, 1);
    assert_int_equal(world_start(w, 1), 0);
    assert_int_equal(bruit_kv_set_limits(w->nodes[1].engine, 100, 1000000), 0);
    put(1, "a");
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 30 * S);
    assert_int_equal(count_passing(), 1);
}

/* ---- holds ---- */

static void restart_with_hold(uint32_t node)
{
    world_kill(w, node);
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(bruit_service_hold(w->nodes[node].engine, 600 * S, w->now), 0);
    assert_int_equal(world_join(w, node, 0), 0);
    world_run(w, 5 * S);
}

static void test_a_removal_or_a_leave_does_not_wait_for_the_end_of_a_hold(void **state)
{
    (void)state;
    begin(3, BRUIT_WATCH_ON);
    put(1, "a");
    put(1, "b");
    world_run(w, S);
    restart_with_hold(1);
    assert_int_equal(bruit_service_remove(w->nodes[1].engine, "a", w->now), BRUIT_ENOENT);
    world_settle(w, 1);
    world_run(w, S);
    assert_true(!lists(0, "n1", "a") && lists(0, "n1", "b"));
    assert_int_equal(bruit_stop(w->nodes[1].engine, BRUIT_STOP_LEAVE, 5 * S, S, w->now), 0);
    assert_false(lists(1, "n1", "b"));
}

static void test_a_full_store_takes_a_service_again_after_a_restart(void **state)
{
    (void)state;
    begin(3, BRUIT_WATCH_ON);
    put(1, "a");
    world_run(w, S);
    restart_with_hold(1);
    assert_int_equal(bruit_kv_set_limits(w->nodes[1].engine, 1, 1), 0);
    put(1, "a");
    assert_int_equal(try_to_put(1, "b", BRUIT_HEALTH_PASSING), BRUIT_EFULL);
    assert_int_equal(bruit_service_hold(w->nodes[1].engine, 0, w->now), 0);
    world_run(w, 5 * S);
    assert_int_equal(count_passing(), 1);
}

static void test_each_call_is_an_input(void **state)
{
    struct bruit_service service = {.struct_size = sizeof service, .id = "a", .name = "web"};
    (void)state;
    begin(1, BRUIT_WATCH_ON);
    assert_true(bruit_service_put(engine, &service, ++w->now) == 0 && bruit_host_now(services->host) == w->now);
    assert_true(bruit_service_remove(engine, "a", ++w->now) == 0 && bruit_host_now(services->host) == w->now);
    assert_true(bruit_service_hold(engine, S, ++w->now) == 0 && bruit_host_now(services->host) == w->now);
    assert_true(bruit_kv_expect_join(engine, false, ++w->now) == 0 && bruit_host_now(services->host) == w->now);
    bruit_kv_wall_time(engine, 1000 * S, ++w->now);
    assert_true(bruit_host_now(services->host) == w->now);
}

/* ---- cuts ---- */

static void test_a_minority_that_fails_is_absent_and_no_cut_is_assumed(void **state)
{
    (void)state;
    begin(5, BRUIT_WATCH_OFF);
    put_everywhere();
    world_partition(w, 3, true);
    for (bruit_time end = w->now + 40 * S; w->now < end; world_run(w, 50 * MS))
        assert_true(bruit_service_cut_since(engine) == BRUIT_NEVER);
    assert_true(presence(3) == BRUIT_ABSENT && presence(4) == BRUIT_ABSENT && count_passing() == 3);
}

static void test_a_member_that_had_failed_before_a_cut_stays_absent(void **state)
{
    (void)state;
    begin(5, BRUIT_WATCH_ON);
    put_everywhere();
    world_pause(w, 4);
    world_run(w, 40 * S);
    world_partition(w, 1, true);
    world_run(w, 40 * S);
    assert_true(presence(4) == BRUIT_ABSENT && presence(3) == BRUIT_OUT_OF_REACH);
}

static bool has_changed(const char *name)
{
    bool has = false;
    for (struct bruit_bytes member; bruit_service_next_change(engine, &member);)
        has |= member.size == 0 || br_bytes_equal(member, bruit_text(name));
    return has;
}

static bool is_n1_out_of_reach(const struct world *world)
{
    (void)world;
    return presence(1) == BRUIT_OUT_OF_REACH;
}

static void test_a_suspect_that_refutes_during_a_cut_is_a_change(void **state)
{
    (void)state;
    begin(5, BRUIT_WATCH_ON);
    put_everywhere();
    world_partition(w, 1, true);
    assert_true(world_wait(w, is_n1_out_of_reach, 30 * S));
    struct peer *peer = peer_new(w, 0, "peer", 1);
    uint32_t incarnation = world_incarnation_of(w, 0, "n1");
    peer_suspect(peer, "n1", incarnation, "n2");
    assert_int_equal(peer_send(peer), 0);
    assert_true(world_state(w, 0, 1) == BRUIT_SUSPECT && is_n1_out_of_reach(w) && has_changed("n1"));
    struct br_alive alive = peer_other(peer, "n1", 1, incarnation + 1);
    alive.addr = br_bytes(w->nodes[1].addr.ip, 4);
    peer_add_alive(peer, &alive);
    assert_int_equal(peer_send(peer), 0);
    assert_true(has_changed("n1") && presence(1) == BRUIT_PRESENT);
    peer_free(peer);
}

/* ---- returns ---- */

static bool keeps_claims_from_n0(const struct world *world, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)world, (void)from;
    return to != 0 || memmem(packet.data, packet.size, "Incarnation", strlen("Incarnation")) == NULL;
}

/* n0 misses the join of n2, so the records of the new life are there first. No comparison need confirm them. */
static void test_records_of_the_new_life_count_in_the_moment_of_the_return(void **state)
{
    (void)state;
    begin(3, BRUIT_WATCH_ON);
    put_everywhere();
    world_kill(w, 2);
    world_run(w, 15 * S);
    world_cut(w, 0, 2, true);
    w->passes = keeps_claims_from_n0;
    assert_int_equal(world_start(w, 2), 0);
    assert_int_equal(world_join(w, 2, 1), 0);
    put(2, "a");
    world_run(w, 100 * MS);
    assert_true(world_state(w, 0, 2) == BRUIT_DEAD && count_passing() == 2);
    assert_true(world_wait_state(w, 0, 2, BRUIT_ALIVE, 60 * S));
    assert_int_equal(count_passing(), 3);
}

static void start_reader(void)
{
    assert_int_equal(world_start(w, 0), 0);
    engine = w->nodes[0].engine;
    assert_int_equal(bruit_kv_expect_join(engine, true, w->now), 0);
    assert_int_equal(world_join(w, 0, 1), 0);
    for (bruit_time began = w->now; count_passing() == BRUIT_EBUSY; world_run(w, MS))
        assert_true(w->now < began + S);
}

static bool passes(const char *member, const char *id)
{
    const struct bruit_instance *instance = bruit_service_find(engine, bruit_text(member), id);
    return instance != NULL && instance->health == BRUIT_HEALTH_PASSING;
}

/* n3 is cut off, and removes one of its two services. n0 starts anew, and at once has that of n1. */
static void start_reader_during_cut(enum bruit_watch watch)
{
    begin(4, watch);
    put(1, "runs");
    put(3, "runs");
    put(3, "ended");
    world_run(w, S);
    world_partition(w, 3, true);
    world_run(w, 60 * S);
    assert_int_equal(bruit_service_remove(w->nodes[3].engine, "ended", w->now), 0);
    world_settle(w, 3);
    world_run(w, 10 * S);
    world_kill(w, 0);
    start_reader();
    assert_int_equal(count_passing(), 1);
    world_run(w, 10 * S);
}

static void heal_and_follow_n3(void)
{
    world_partition(w, 3, false);
    for (bruit_time healed = w->now; world_state(w, 0, 3) != BRUIT_ALIVE; world_run(w, MS))
        assert_true(w->now < healed + 120 * S);
    world_run(w, 2 * S);
    assert_true(passes("n1", "runs") && passes("n3", "runs") && !passes("n3", "ended"));
}

static void test_an_instance_that_ended_behind_a_cut_soon_goes_at_a_reader_that_started_in_it(void **state)
{
    (void)state;
    start_reader_during_cut(BRUIT_WATCH_ON);
    heal_and_follow_n3();
    world_free(w);
    start_reader_during_cut(BRUIT_WATCH_OFF);
    heal_and_follow_n3();
}

/* Serf relays an alive without the life. */
static void test_it_goes_there_too_if_a_serf_agent_tells_of_the_return(void **state)
{
    (void)state;
    start_reader_during_cut(BRUIT_WATCH_ON);
    struct peer *peer = peer_new(w, 0, "peer", 1);
    struct br_alive alive = peer_other(peer, "n3", 1, world_incarnation_of(w, 3, "n3"));
    alive.addr = br_bytes(w->nodes[3].addr.ip, 4);
    peer_add_alive(peer, &alive);
    assert_int_equal(peer_send(peer), 0);
    peer_free(peer);
    assert_int_equal(world_state(w, 0, 3), BRUIT_ALIVE);
    heal_and_follow_n3();
}

/* ---- sweeps ---- */

/* n2 returns just before n0's sweep. n0 cannot reach it, so its records are there before it counts as a member. */
static void test_a_sweep_spares_the_new_records_of_a_member_that_had_left(void **state)
{
    (void)state;
    begin(3, BRUIT_WATCH_OFF);
    put_everywhere();
    world_leave(w, 2, 5 * S);
    world_run(w, 5 * S);
    world_kill(w, 2);
    world_cut(w, 0, 2, true);
    world_run_until(w, services->sweep_at - 10 * S);
    world_kill(w, 1); /* or it would tell n2 of its old incarnation, and n0 would believe the next one */
    assert_int_equal(world_start(w, 1), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 7 * S);
    assert_int_equal(world_start(w, 2), 0);
    assert_int_equal(world_join(w, 2, 1), 0);
    world_run(w, S);
    put(2, "a");
    uint32_t write_count = services->write_count;
    world_run(w, 3 * S);
    assert_int_equal(presence(2), BRUIT_ABSENT);
    world_run(w, 120 * S);
    assert_int_equal(services->write_count, write_count);
    assert_true(lists(0, "n2", "a"));
}

/* The sweep that its failure has scheduled comes just after the force-leave, which n2 may still refute. */
static void test_the_records_of_a_failed_member_stay_for_a_minute_after_its_removal(void **state)
{
    (void)state;
    for (int prune = 0; prune < 2; prune++) {
        if (prune)
            world_free(w);
        begin(3, BRUIT_WATCH_ON);
        put_everywhere();
        put(2, "b");
        world_run(w, S);
        world_kill(w, 2);
        world_run(w, 55 * S);
        const struct br_services *other = bruit_engine_module(w->nodes[1].engine, &bruit_service_module);
        uint32_t write_count = services->write_count + other->write_count;
        assert_int_equal(bruit_force_leave(engine, bruit_text("n2"), prune, &(uint32_t){0}, w->now), 0);
        world_settle(w, 0);
        world_run(w, 60 * S);
        assert_int_equal(services->write_count + other->write_count, write_count);
        world_run(w, 120 * S);
        assert_true(services->write_count + other->write_count >= write_count + 2);
    }
}

static void test_each_absence_is_found_among_many_and_goes_with_the_records(void **state)
{
    static const uint32_t order[] = {8, 5, 7, 6};
    uint32_t request;
    (void)state;
    begin(9, BRUIT_WATCH_ON);
    put_everywhere();
    for (size_t i = 0; i < 4; i++) {
        world_kill(w, order[i]);
        world_run(w, 3 * S);
    }
    assert_true(count_passing() == 5 && services->absence_count == 4);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(bruit_force_leave(engine, bruit_text(w->nodes[order[i]].name), false, &request, w->now), 0);
        world_settle(w, 0);
    }
    world_run(w, 320 * S); /* two sweeps */
    struct br_services *other = bruit_engine_module(w->nodes[1].engine, &bruit_service_module);
    assert_true(other->absence_count == 0 && other->sweep_at == BRUIT_NEVER);
}

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

/* ---- arguments, and what is not written ---- */

static void test_wrong_arguments_change_nothing_and_find_nothing(void **state)
{
    char name[BRUIT_NAME_MAX + BRUIT_SERVICE_ID_MAX + 2] = {0};
    struct bruit_service service = {.struct_size = sizeof service, .id = "b", .name = "web", .flags = 2};
    (void)state;
    begin(1, BRUIT_WATCH_ON);
    put(0, "a");
    assert_int_equal(bruit_service_put(engine, &service, w->now), BRUIT_EINVAL);
    assert_int_equal(try_to_put(0, "b", BRUIT_HEALTH_CRITICAL + 1), BRUIT_EINVAL);
    memset(name, 'x', sizeof name - 1);
    assert_false(lists(0, "", "\2n0a") || lists(0, name, "a") || lists(0, "n0", name) || lists(0, "n0", "b"));
    assert_null(bruit_service_next(engine, bruit_text(name), NULL));
    assert_int_equal(count_passing(), 1);
}

static void test_an_engine_without_the_module_says_so_in_each_call(void **state)
{
    struct bruit_bytes member;
    (void)state;
    w = world_new(9);
    world_cluster(w, 1);
    engine = w->nodes[0].engine;
    assert_true(try_to_put(0, "a", BRUIT_HEALTH_PASSING) == BRUIT_ENOENT && count_passing() == BRUIT_ENOENT);
    assert_int_equal(bruit_service_remove(engine, "a", w->now), BRUIT_ENOENT);
    assert_int_equal(bruit_service_hold(engine, S, w->now), BRUIT_ENOENT);
    assert_int_equal(bruit_service_set_grace(engine, S), BRUIT_ENOENT);
    assert_true(!lists(0, "n0", "a") && bruit_service_next(engine, bruit_text(""), NULL) == NULL);
    assert_true(presence(0) == BRUIT_ABSENT && bruit_service_cut_since(engine) == BRUIT_NEVER);
    assert_true(!bruit_service_next_change(engine, &member) && bruit_service_changed_ids(engine).size == 0);
}

static void test_a_service_that_was_put_alone_is_not_written_again_for_later_peers(void **state)
{
    (void)state;
    begin(1, BRUIT_WATCH_ON);
    put(0, "a");
    for (uint32_t node = 1; node <= 2; node++) {
        assert_true(world_start(w, world_add(w)) == 0 && world_join(w, node, 0) == 0);
        world_run(w, 5 * S);
        assert_true(lists(node, "n0", "a") && services->write_count == 2);
    }
}

static void test_a_member_that_has_lost_the_vote_on_its_name_writes_nothing(void **state)
{
    (void)state;
    begin(2, BRUIT_WATCH_ON);
    services->host->engine->name_wait.is_lost = true;
    put(0, "a");
    world_run(w, 500 * MS);
    assert_false(lists(1, "n0", "a"));
}

/* All news goes to the winner, so "none" would be a guess. */
static void test_a_member_that_has_lost_the_vote_on_its_name_answers_no_read(void **state)
{
    (void)state;
    begin(2, BRUIT_WATCH_ON);
    struct bruit_engine *loser = w->nodes[0].engine;
    assert_true(bruit_service_count(loser, "none", BRUIT_HEALTH_PASSING) == 0);
    assert_true(bruit_kv_can_answer(loser, bruit_text("none"), false));
    services->host->engine->name_wait.is_lost = true;
    assert_int_equal(bruit_service_count(loser, "none", BRUIT_HEALTH_PASSING), BRUIT_EBUSY);
    assert_false(bruit_kv_can_answer(loser, bruit_text("none"), false));
}

static void test_a_member_that_crashes_on_our_side_of_a_cut_is_absent(void **state)
{
    uint8_t bytes[64];
    struct br_writer out;
    (void)state;
    begin(7, BRUIT_WATCH_ON);
    put_everywhere();
    world_partition(w, 3, true);
    world_run(w, 30 * S);
    world_kill(w, 2);
    struct peer *peer = peer_new(w, 0, "peer", 1); /* a minority has too few witnesses of its own */
    br_writer_init(&out, bytes, sizeof bytes);
    br_dead_encode(&out, &(struct br_dead){world_incarnation_of(w, 0, "n2"), bruit_text("n2"), bruit_text("n1"),
                                           br_cause_make(BRUIT_CAUSE_CRASHED, BRUIT_EVIDENCE_CLOSED), 0});
    peer_raw(peer, br_writer_bytes(&out));
    assert_int_equal(peer_send(peer), 0);
    peer_free(peer);
    world_run(w, 30 * S);
    assert_true(presence(2) == BRUIT_ABSENT && presence(3) == BRUIT_OUT_OF_REACH);
}

static void test_a_put_that_fails_changes_nothing_whichever_allocation_it_was(void **state)
{
    (void)state;
    begin(1, BRUIT_WATCH_ON);
    int status = BRUIT_ENOMEM;
    for (uint64_t nth = 1; status == BRUIT_ENOMEM; nth++) {
        assert_int_equal(bruit_service_remove(engine, "a", w->now), BRUIT_ENOENT);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth;
        status = try_to_put(0, "a", BRUIT_HEALTH_PASSING);
        w->nodes[0].memory.fail_at = 0;
        world_run(w, 2 * S);
        assert_int_equal(count_passing(), status == 0);
    }
    assert_int_equal(status, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_count_without_memory_is_an_error_and_never_too_low),
        TEST(test_a_service_does_not_pass_if_the_checks_of_its_member_cannot_be_read),
        TEST(test_a_store_that_lacks_room_denies_no_service_and_tells_when_that_changes),
        TEST(test_a_full_successor_removes_the_services_of_its_predecessor),
        TEST(test_a_removal_or_a_leave_does_not_wait_for_the_end_of_a_hold),
        TEST(test_a_full_store_takes_a_service_again_after_a_restart),
        TEST(test_each_call_is_an_input),
        TEST(test_a_minority_that_fails_is_absent_and_no_cut_is_assumed),
        TEST(test_a_member_that_had_failed_before_a_cut_stays_absent),
        TEST(test_a_suspect_that_refutes_during_a_cut_is_a_change),
        TEST(test_records_of_the_new_life_count_in_the_moment_of_the_return),
        TEST(test_an_instance_that_ended_behind_a_cut_soon_goes_at_a_reader_that_started_in_it),
        TEST(test_it_goes_there_too_if_a_serf_agent_tells_of_the_return),
        TEST(test_each_absence_is_found_among_many_and_goes_with_the_records),
        TEST(test_a_sweep_spares_the_new_records_of_a_member_that_had_left),
        TEST(test_the_records_of_a_failed_member_stay_for_a_minute_after_its_removal),
        TEST(test_wrong_arguments_change_nothing_and_find_nothing),
        TEST(test_an_engine_without_the_module_says_so_in_each_call),
        TEST(test_a_service_that_was_put_alone_is_not_written_again_for_later_peers),
        TEST(test_a_member_that_has_lost_the_vote_on_its_name_writes_nothing),
        TEST(test_a_member_that_has_lost_the_vote_on_its_name_answers_no_read),
        TEST(test_a_member_that_crashes_on_our_side_of_a_cut_is_absent),
        TEST(test_a_put_that_fails_changes_nothing_whichever_allocation_it_was),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
