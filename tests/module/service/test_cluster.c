/* What <bruit/service.h> promises to a program that reads: changes, presence and health, at their exact times. */
#include "module/service/core.h"
#include "module/service/scene.h"
#include "support/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define PASSING BRUIT_HEALTH_PASSING
#define WARNING BRUIT_HEALTH_WARNING
#define CRITICAL BRUIT_HEALTH_CRITICAL

static struct world *w;
static struct bruit_engine *engine;

static int set_up(void **state)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_service_module};
    (void)state;
    w = world_new(9);
    w->config.modules = modules;
    w->config.module_count = 3;
    w->config.watch = BRUIT_WATCH_ON;
    world_cluster(w, 4);
    assert_true(world_wait_all_alive(w, 10 * S));
    world_run(w, 20 * S);
    engine = w->nodes[0].engine;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static void put_service(uint32_t node, struct bruit_service service)
{
    service.struct_size = sizeof service;
    service.name = service.id[0] == 0 ? NULL : "web";
    assert_int_equal(bruit_service_put(w->nodes[node].engine, &service, w->now), 0);
    world_settle(w, node);
}

static void put(uint32_t node, const char *id, enum bruit_health health)
{
    put_service(node,
                (struct bruit_service){.id = id, .checks = &(struct bruit_check){.health = health}, .check_count = 1});
}

/* All changes, as "member:ID,ID, ". */
static const char *changes(void)
{
    static char text[4096];
    size_t size = 0;
    for (struct bruit_bytes member; bruit_service_next_change(engine, &member); text[size++] = ' ') {
        struct bruit_bytes ids = bruit_service_changed_ids(engine);
        for (size_t i = 0; i < member.size; i++)
            text[size++] = (char)member.data[i];
        text[size++] = ':';
        for (size_t i = 0; i < ids.size; i++)
            text[size++] = (char)(ids.data[i] == 0 ? ',' : ids.data[i]);
    }
    assert_int_equal(bruit_service_changed_ids(engine).size, 0);
    text[size] = 0;
    return text;
}

static size_t notices(void)
{
    world_settle(w, 0);
    return world_events(w, 0, BRUIT_EVENT_SERVICE_CHANGED, NULL, 0);
}

static enum bruit_presence presence(const char *member)
{
    return bruit_service_presence(engine, bruit_text(member));
}

static const struct bruit_instance *find(const char *member, const char *id)
{
    return bruit_service_find(engine, bruit_text(member), id);
}

/* n0 hears the verdict at once. */
static void crash(uint32_t node)
{
    crash_at(w, node, 0, "n3");
}

static void restart(uint32_t node)
{
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(bruit_service_hold(w->nodes[node].engine, 60 * S, w->now), 0);
    assert_int_equal(world_join(w, node, 0), 0);
    assert_true(world_wait_state(w, 0, node, BRUIT_ALIVE, 5 * S));
    world_run(w, 2 * S);
}

static void test_changes_name_their_members_and_ids_with_one_event(void **state)
{
    (void)state;
    put(1, "a", PASSING);
    world_run(w, S);
    assert_string_equal(changes(), ": ");
    size_t before = notices();
    put(0, "a", PASSING);
    put(0, "bc", PASSING);
    assert_int_equal(bruit_service_remove(w->nodes[1].engine, "a", w->now), 0);
    world_settle(w, 1);
    world_run(w, S);
    assert_int_equal(notices(), before + 1);
    assert_string_equal(changes(), "n1:a, n0:a,bc, ");
    put(0, "a", PASSING);
    assert_string_equal(changes(), "");
    put(0, "a", WARNING);
    put(0, "", PASSING);
    put(0, "d", PASSING);
    assert_string_equal(changes(), "n0: ");
    assert_int_equal(notices(), before + 2);
    world_leave(w, 2, S);
    world_run(w, 3 * S);
    assert_string_equal(changes(), "n2: ");
}

static void test_too_many_ids_stand_for_all_of_the_member(void **state)
{
    char id[BRUIT_SERVICE_ID_MAX + 1] = {0};
    (void)state;
    (void)changes();
    for (size_t more = 0; more <= 1; more++) {
        for (size_t i = 0; i < 9; i++) {
            memset(id, 0, sizeof id);
            memset(id, (int)('a' + i), i < 8 ? BRUIT_SERVICE_ID_MAX : 119 + more);
            put(0, id, more == 0 ? PASSING : WARNING);
        }
        assert_int_equal(strlen(changes()), more == 0 ? 4 + 2048 : 4);
    }
}

/* The key of a peer's record may end in any bytes. */
static void test_an_id_that_no_service_can_have_stands_for_all_of_the_member(void **state)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    char id[BRUIT_SERVICE_ID_MAX + 1];
    (void)state;
    memset(id, 'a', sizeof id);
    (void)changes();
    br_service_note_record(services, bruit_text("n1"), br_bytes(id, BRUIT_SERVICE_ID_MAX));
    assert_int_equal(strlen(changes()), strlen("n1:, ") + BRUIT_SERVICE_ID_MAX);
    const struct bruit_bytes odd[] = {br_bytes(id, sizeof id), br_bytes(id, 0), br_bytes_text("a\0b")};
    for (size_t i = 0; i < sizeof odd / sizeof odd[0]; i++) {
        br_service_note_record(services, bruit_text("n1"), bruit_text("before"));
        br_service_note_record(services, bruit_text("n1"), odd[i]);
        br_service_note_record(services, bruit_text("n1"), bruit_text("after"));
        assert_string_equal(changes(), "n1: ");
    }
}

static void test_too_many_members_stand_for_all(void **state)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    (void)state;
    (void)changes();
    for (unsigned more = 0; more <= 1; more++) {
        for (unsigned i = 0; i < BR_SERVICE_CHANGES_MAX + more; i++)
            br_service_note_record(services, br_bytes(&(uint8_t){(uint8_t)('0' + i)}, 1), bruit_text("a"));
        assert_int_equal(strlen(changes()), more == 0 ? 5 * BR_SERVICE_CHANGES_MAX : 2);
    }
}

static void test_the_checks_of_a_member_count_for_its_services_alone(void **state)
{
    (void)state;
    put(1, "", WARNING);
    put(1, "a", PASSING);
    put(1, "b", CRITICAL);
    put(2, "a", PASSING);
    world_run(w, S);
    for (unsigned worst = PASSING; worst <= CRITICAL; worst++)
        assert_int_equal(bruit_service_count(engine, "web", (enum bruit_health)worst), 1 + worst);
    assert_int_equal(bruit_service_count(engine, "", CRITICAL), 0);
    assert_true(find("n1", "a")->health == WARNING && find("n1", "a")->last_health == WARNING);
    assert_true(find("n2", "a")->health == PASSING && find("n2", "b") == NULL && find("", "a") == NULL);
    assert_int_equal(bruit_service_remove(w->nodes[1].engine, NULL, w->now), 0);
    world_settle(w, 1);
    world_run(w, S);
    assert_int_equal(find("n1", "a")->health, PASSING);
    assert_string_equal(bruit_health_text(WARNING), "warning");
}

static void test_services_of_a_crashed_member_keep_their_state_for_the_grace(void **state)
{
    (void)state;
    assert_int_equal(bruit_service_set_grace(engine, 10 * S), 0);
    put(1, "a", PASSING);
    world_run(w, S);
    crash(1);
    (void)changes();
    world_run(w, 9900 * MS);
    assert_true(presence("n1") == BRUIT_PRESENT && find("n1", "a")->health == PASSING);
    assert_string_equal(changes(), "");
    world_run(w, 100 * MS);
    assert_true(presence("n1") == BRUIT_ABSENT && find("n1", "a")->last_health == CRITICAL);
    assert_string_equal(changes(), "n1: ");
    restart(1);
    assert_int_equal(presence("n1"), BRUIT_ABSENT);
    crash(1); /* no second grace for what was critical */
    assert_int_equal(presence("n1"), BRUIT_ABSENT);
    restart(1);
    world_run(w, 40 * S);
    assert_int_equal(bruit_service_count(w->nodes[1].engine, "web", CRITICAL), BRUIT_EBUSY);
    assert_int_equal(presence("n1"), BRUIT_ABSENT);
    (void)changes();
    put(1, "a", PASSING);
    world_run(w, S);
    assert_int_equal(presence("n1"), BRUIT_PRESENT);
    assert_string_equal(changes(), "n1: ");
    assert_int_equal(bruit_service_set_grace(engine, 0), 0);
    crash(1);
    assert_true(presence("n1") == BRUIT_ABSENT && presence("nobody") == BRUIT_ABSENT);
}

static bool passes_at(uint32_t node)
{
    const struct bruit_instance *instance = bruit_service_find(w->nodes[node].engine, bruit_text("n1"), "a");
    return instance != NULL && instance->health == PASSING;
}

static void start_through(uint32_t node, uint32_t seed)
{
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(bruit_service_set_grace(w->nodes[node].engine, 100 * S), 0);
    assert_int_equal(world_join(w, node, seed), 0);
    world_run(w, S);
    assert_true(bruit_service_is_synced(w->nodes[node].engine));
}

/* The hold keeps the old record in the store, where it would otherwise be for a moment only. */
static void test_an_ended_instance_does_not_pass_at_a_member_that_has_missed_its_end(void **state)
{
    (void)state;
    put(1, "a", PASSING);
    world_run(w, S);
    crash(1);
    world_run(w, 60 * S);
    uint32_t newcomer = world_add(w);
    start_through(newcomer, 0);
    assert_false(passes_at(newcomer));
    restart(1);
    assert_false(passes_at(newcomer));
    put(1, "a", PASSING);
    world_run(w, S);
    assert_true(passes_at(newcomer));
}

static void test_a_restart_that_is_quicker_than_a_verdict_takes_no_service_out(void **state)
{
    (void)state;
    put(1, "a", PASSING);
    world_run(w, S);
    world_kill(w, 1);
    restart(1);
    assert_true(passes_at(0) && passes_at(2) && passes_at(3));
}

/* A service of n0 may have a check that is an alias of n1. */
static void test_a_member_without_services_has_a_grace_too(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < 4; node++)
        assert_int_equal(bruit_service_set_grace(w->nodes[node].engine, 100 * S), 0);
    put(0, "a", PASSING);
    world_run(w, S);
    assert_int_equal(bruit_announce_restart(w->nodes[1].engine, w->now), 0);
    world_settle(w, 1);
    world_run(w, BRUIT_RESTART_LEAD);
    world_kill(w, 1);
    world_run(w, 60 * S);
    assert_int_equal(presence("n1"), BRUIT_PRESENT);
    (void)changes();
    world_run(w, 80 * S);
    assert_int_equal(presence("n1"), BRUIT_ABSENT);
    assert_non_null(strstr(changes(), "n1: "));
    restart(1);
    assert_int_equal(presence("n1"), BRUIT_PRESENT);
    crash(1);
    assert_int_equal(presence("n1"), BRUIT_PRESENT);
}

static void test_a_hold_keeps_the_records_of_the_earlier_life_until_it_ends(void **state)
{
    (void)state;
    put(1, "a", PASSING);
    world_run(w, S);
    crash(1);
    bruit_time until = w->now + 60 * S;
    restart(1);
    world_run_until(w, until - 1);
    assert_true(find("n1", "a")->health == PASSING && !bruit_service_is_synced(w->nodes[1].engine));
    world_run(w, 500 * MS);
    assert_true(find("n1", "a") == NULL && bruit_service_is_synced(w->nodes[1].engine));
}

static void test_a_tied_service_says_why_it_is_critical(void **state)
{
    static const struct bruit_check checks[BRUIT_SERVICE_ITEMS_MAX];
    (void)state;
    put_service(1, (struct bruit_service){.id = "a", .flags = BRUIT_SERVICE_TIED});
    put_service(1,
                (struct bruit_service){
                    .id = "b", .flags = BRUIT_SERVICE_TIED, .checks = checks, .check_count = BRUIT_SERVICE_ITEMS_MAX});
    world_run(w, S);
    assert_int_equal(find("n1", "a")->service->check_count, 0);
    crash(1);
    const struct bruit_service *service = find("n1", "a")->service;
    assert_true(service->check_count == 1 && service->checks[0].health == CRITICAL);
    assert_string_equal(service->checks[0].id, BR_SERVICE_ENDED_PREFIX "a");
    service = find("n1", "b")->service;
    assert_int_equal(service->check_count, BRUIT_SERVICE_ITEMS_MAX);
    assert_string_equal(service->checks[BRUIT_SERVICE_ITEMS_MAX - 1].type, "process");
}

static void begin_stop(uint32_t node, enum bruit_stop_kind kind)
{
    assert_int_equal(bruit_stop(w->nodes[node].engine, kind, BRUIT_STOP_LIMIT, 5 * S, w->now), 0);
    world_settle(w, node);
}

static int await_stop(uint32_t node)
{
    for (bruit_time end = w->now + 45 * S; !world_last_event(w, node, BRUIT_EVENT_STOP_DONE); world_run(w, MS))
        assert_true(w->now < end);
    return world_last_event(w, node, BRUIT_EVENT_STOP_DONE)->error;
}

/* n2 and n3 stop behind a cut of their own each, and only n3 has an instance that ends with it. */
static void expect_report_of_removal(enum bruit_stop_kind kind)
{
    put_service(2, (struct bruit_service){.id = "a"});
    put_service(3, (struct bruit_service){.id = "a", .flags = BRUIT_SERVICE_TIED});
    world_run(w, S);
    world_partition(w, 2, true);
    world_partition(w, 3, true);
    begin_stop(2, kind);
    begin_stop(3, kind);
    assert_int_not_equal(await_stop(2), BRUIT_EUNSENT);
    assert_int_equal(await_stop(3), BRUIT_EUNSENT);
}

static void test_a_restart_behind_a_cut_reports_the_removal_of_a_tied_service(void **state)
{
    (void)state;
    expect_report_of_removal(BRUIT_STOP_RESTART);
}

static void test_a_leave_behind_a_cut_reports_the_removal_of_a_tied_service(void **state)
{
    (void)state;
    expect_report_of_removal(BRUIT_STOP_LEAVE);
}

static void test_a_stop_hands_the_removal_of_a_tied_service_over_after_a_short_cut(void **state)
{
    (void)state;
    put_service(3, (struct bruit_service){.id = "a", .flags = BRUIT_SERVICE_TIED});
    world_run(w, S);
    world_partition(w, 3, true);
    begin_stop(3, BRUIT_STOP_RESTART);
    world_run(w, 1200 * MS);
    world_partition(w, 3, false);
    assert_int_equal(await_stop(3), 0);
    world_kill(w, 3);
    uint32_t holders = 0;
    for (uint32_t i = 0; i < 3; i++)
        holders += br_kv_reserved_exists(br_kv_of(w->nodes[i].engine));
    assert_true(holders < 3);
}

static void test_members_with_tied_services_all_stop_without_a_report(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 4; i++)
        put_service(i, (struct bruit_service){.id = "a", .flags = BRUIT_SERVICE_TIED});
    world_run(w, S);
    for (uint32_t i = 0; i < 4; i++)
        begin_stop(i, BRUIT_STOP_RESTART);
    for (uint32_t i = 0; i < 4; i++)
        assert_int_equal(await_stop(i), 0);
}

static bool is_not_cut_off(const struct world *world)
{
    return !bruit_is_cut_off(world->nodes[0].engine);
}

static void test_a_cut_changes_all_and_ends_some_seconds_after_the_healing(void **state)
{
    (void)state;
    put(1, "a", PASSING);
    world_run(w, S);
    (void)changes();
    assert_true(bruit_service_cut_since(engine) == BRUIT_NEVER);
    bruit_time start = w->now;
    world_partition(w, 1, true);
    world_run(w, 60 * S);
    assert_in_range(bruit_service_cut_since(engine), start, start + 20 * S);
    assert_true(presence("n1") == BRUIT_OUT_OF_REACH && presence("n0") == BRUIT_PRESENT);
    assert_true(find("n1", "a")->health == CRITICAL && find("n1", "a")->last_health == PASSING);
    assert_string_equal(changes(), ": ");
    world_kill(w, w->count - 1); /* if nobody were missing, it would end at once */
    world_partition(w, 1, false);
    assert_true(world_wait(w, is_not_cut_off, 60 * S));
    world_run(w, 4900 * MS);
    (void)changes();
    assert_in_range(bruit_service_cut_since(engine), start, start + 20 * S);
    world_run(w, 2 * S);
    assert_true(bruit_service_cut_since(engine) == BRUIT_NEVER && presence("n1") == BRUIT_PRESENT);
    assert_string_equal(changes(), ": ");
}

static void test_a_service_that_ended_behind_a_cut_is_critical_within_2_s_of_the_return(void **state)
{
    (void)state;
    put(3, "ended", PASSING);
    put(3, "runs", PASSING);
    world_run(w, S);
    world_partition(w, 3, true);
    assert_true(world_wait_state(w, 0, 3, BRUIT_DEAD, 60 * S));
    put(3, "ended", CRITICAL);
    world_run(w, 10 * S);
    world_partition(w, 3, false);
    assert_true(world_wait_state(w, 0, 3, BRUIT_ALIVE, 60 * S));
    assert_int_equal(find("n3", "runs")->health, PASSING);
    world_run(w, 2 * S);
    assert_int_equal(find("n3", "ended")->health, CRITICAL);
}

static uint64_t writes_of(uint32_t node)
{
    struct bruit_kv_stat stat;
    assert_int_equal(bruit_kv_stat(w->nodes[node].engine, &stat), 0);
    return stat.counter;
}

static void test_a_service_is_written_once_and_a_settled_module_has_no_timer(void **state)
{
    (void)state;
    put(0, "a", PASSING);
    assert_int_equal(bruit_service_hold(engine, 0, w->now), 0);
    put(1, "a", PASSING);
    uint32_t node = world_add(w);
    assert_true(world_start(w, node) == 0 && world_join(w, node, 0) == 0);
    world_run(w, 200 * S);
    assert_true(writes_of(0) == 1 && writes_of(1) == 1);
    assert_int_equal(bruit_service_module.deadline(bruit_engine_module(engine, &bruit_service_module)), BRUIT_NEVER);
}

static void test_a_service_that_was_put_alone_is_written_again_for_the_first_peer(void **state)
{
    (void)state;
    uint32_t node = world_add(w);
    assert_int_equal(world_start(w, node), 0);
    put(node, "a", PASSING);
    world_run(w, 10 * S);
    assert_true(writes_of(node) == 1 && world_join(w, node, 0) == 0);
    world_run(w, 10 * S);
    assert_true(writes_of(node) == 2 && find("n4", "a") != NULL);
}

static void test_a_record_that_others_remove_is_restored_at_once_and_then_once_a_second(void **state)
{
    struct br_service_key key;
    (void)state;
    put(1, "a", PASSING);
    world_run(w, 5 * S);
    br_service_key_make(&key, bruit_text("n1"), "a");
    for (uint64_t writes = 2; writes <= 3; writes++) {
        assert_int_equal(bruit_tick(engine, w->now), 0);
        assert_int_equal(br_kv_reserved_write(br_kv_of(engine), br_service_key_bytes(&key), br_bytes(NULL, 0)), 0);
        world_settle(w, 0);
        world_run(w, 400 * MS);
        assert_int_equal(writes_of(1), 2);
    }
    world_run(w, 700 * MS);
    assert_int_equal(writes_of(1), 3);
}

static void test_members_that_left_or_are_unknown_are_absent(void **state)
{
    (void)state;
    world_leave(w, 1, S);
    assert_true(world_wait_state(w, 0, 1, BRUIT_LEFT, 10 * S));
    assert_true(presence("n1") == BRUIT_ABSENT && presence("nobody") == BRUIT_ABSENT);
}

static void start_as_serf(uint32_t node)
{
    w->nodes[node].config.module_count = 1;
    w->nodes[node].config.watch = BRUIT_WATCH_OFF;
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(world_join(w, node, 0), 0);
}

/* Among many Serf agents, the next probe of a member that could remove the records is far away. */
static void test_a_serf_agent_that_takes_a_name_inherits_no_services(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 24; i++)
        start_as_serf(world_add(w));
    world_run(w, 10 * S);
    for (uint32_t node = 1; node <= 3; node++) {
        put(node, "a", PASSING);
        world_run(w, 3 * S);
        assert_non_null(find(w->nodes[node].name, "a"));
        if (node != 2)
            assert_int_equal(bruit_announce_restart(w->nodes[node].engine, w->now), 0);
        world_settle(w, node);
        world_run(w, BRUIT_RESTART_LEAD);
        world_kill(w, node);
        world_run(w, 500 * MS);
        start_as_serf(node);
        world_run(w, S);
        assert_null(find(w->nodes[node].name, "a"));
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_changes_name_their_members_and_ids_with_one_event),
        TEST(test_too_many_ids_stand_for_all_of_the_member),
        TEST(test_an_id_that_no_service_can_have_stands_for_all_of_the_member),
        TEST(test_too_many_members_stand_for_all),
        TEST(test_the_checks_of_a_member_count_for_its_services_alone),
        TEST(test_services_of_a_crashed_member_keep_their_state_for_the_grace),
        TEST(test_an_ended_instance_does_not_pass_at_a_member_that_has_missed_its_end),
        TEST(test_a_restart_that_is_quicker_than_a_verdict_takes_no_service_out),
        TEST(test_a_member_without_services_has_a_grace_too),
        TEST(test_a_hold_keeps_the_records_of_the_earlier_life_until_it_ends),
        TEST(test_a_tied_service_says_why_it_is_critical),
        TEST(test_a_restart_behind_a_cut_reports_the_removal_of_a_tied_service),
        TEST(test_a_leave_behind_a_cut_reports_the_removal_of_a_tied_service),
        TEST(test_a_stop_hands_the_removal_of_a_tied_service_over_after_a_short_cut),
        TEST(test_members_with_tied_services_all_stop_without_a_report),
        TEST(test_a_cut_changes_all_and_ends_some_seconds_after_the_healing),
        TEST(test_a_service_that_ended_behind_a_cut_is_critical_within_2_s_of_the_return),
        TEST(test_a_service_is_written_once_and_a_settled_module_has_no_timer),
        TEST(test_a_service_that_was_put_alone_is_written_again_for_the_first_peer),
        TEST(test_a_record_that_others_remove_is_restored_at_once_and_then_once_a_second),
        TEST(test_members_that_left_or_are_unknown_are_absent),
        TEST(test_a_serf_agent_that_takes_a_name_inherits_no_services),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
