/* What only a minority or a sleeper believes writes no record of a service, nor does a process without its name. */
#include "module/service/core.h"
#include "module/service/scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static struct world *w;

static void put(uint32_t node, const char *id, enum bruit_health health)
{
    struct bruit_service service = {.struct_size = sizeof service,
                                    .id = id,
                                    .name = id[0] == 0 ? NULL : "web",
                                    .checks = &(struct bruit_check){.health = health},
                                    .check_count = 1};
    assert_int_equal(bruit_service_put(w->nodes[node].engine, &service, w->now), 0);
    world_settle(w, node);
}

/* Of five members, n4 has the service "a". */
static void begin_cluster(void **state)
{
    w->has_disks = w->config.has_store = *state != NULL;
    world_cluster(w, 5);
    assert_true(world_wait_all_alive(w, 10 * S));
    put(4, "a", BRUIT_HEALTH_PASSING);
    world_run(w, 10 * S);
}

static int set_up(void **state)
{
    w = service_world();
    begin_cluster(state);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static struct br_services *services_of(uint32_t node)
{
    return bruit_engine_module(w->nodes[node].engine, &bruit_service_module);
}

static int count_passing(uint32_t node)
{
    return bruit_service_count(w->nodes[node].engine, "web", BRUIT_HEALTH_PASSING);
}

/* Another process with the name n4, at an address of its own. It is not started. */
static uint32_t add_namesake(void)
{
    uint32_t node = world_add(w);
    w->nodes[node].config.name = world_bytes("n4");
    return node;
}

/* ---- the records of others ---- */

static void force_n4_out(void)
{
    assert_int_equal(bruit_force_leave(w->nodes[0].engine, bruit_text("n4"), false, &(uint32_t){0}, w->now), 0);
    world_settle(w, 0);
}

static void force_n4_out_in_a_minority(void)
{
    world_partition(w, 2, true);
    world_run(w, 30 * S);
    force_n4_out();
}

static void test_a_minority_sweeps_no_member_that_it_lists_as_left(void **state)
{
    (void)state;
    force_n4_out_in_a_minority();
    world_run(w, 1200 * S); /* beyond cut_off_timeout */
    assert_int_equal(services_of(0)->write_count + services_of(1)->write_count, 0);
}

static void test_without_a_cut_off_timeout_no_read_is_held_back(void **state)
{
    struct bruit_status_options options;
    world_free(w);
    w = service_world();
    w->config.watch = BRUIT_WATCH_OFF; /* the members beyond a cut then fail one by one */
    begin_cluster(state);
    put(2, "b", BRUIT_HEALTH_PASSING);
    put(3, "c", BRUIT_HEALTH_PASSING);
    world_run(w, S);
    bruit_status_options_default(&options);
    options.cut_off_timeout = 0;
    assert_int_equal(bruit_status_configure(w->nodes[0].engine, &options), 0);
    world_partition(w, 2, true);
    for (int i = 0; i < 900; i++) {
        world_run(w, 100 * MS);
        assert_true(bruit_service_cut_since(w->nodes[0].engine) == BRUIT_NEVER);
    }
    assert_int_equal(bruit_service_presence(w->nodes[0].engine, bruit_text("n4")), BRUIT_ABSENT);
}

static void set_cut_off_timeout(bruit_time timeout)
{
    struct bruit_status_options options;
    bruit_status_options_default(&options);
    options.cut_off_timeout = timeout;
    assert_int_equal(bruit_status_configure(w->nodes[0].engine, &options), 0);
}

static void test_reads_are_answered_as_soon_as_the_timeout_has_ended_the_cut(void **state)
{
    world_free(w);
    w = service_world();
    w->config.watch = BRUIT_WATCH_OFF; /* the members are then lost, and written off, at different times */
    begin_cluster(state);
    set_cut_off_timeout(120 * S);
    world_partition(w, 2, true);
    world_run(w, 100 * S);
    assert_true(bruit_is_cut_off(w->nodes[0].engine));
    for (int i = 0; i < 1000 && bruit_is_cut_off(w->nodes[0].engine); i++)
        world_run(w, 100 * MS);
    world_run(w, MS);
    assert_true(bruit_service_cut_since(w->nodes[0].engine) == BRUIT_NEVER);
    assert_int_equal(count_passing(0), 0);
}

static void test_without_a_cut_off_timeout_a_short_cut_fails_no_read(void **state)
{
    (void)state;
    set_cut_off_timeout(0);
    world_partition(w, 2, true);
    world_run(w, 6 * S);
    world_partition(w, 2, false);
    for (int i = 0; i < 5000; i++) {
        world_run(w, MS);
        assert_int_not_equal(count_passing(0), BRUIT_EUNREACHABLE);
    }
}

static void test_a_cut_lasts_for_readers_until_the_records_have_come(void **state)
{
    (void)state;
    const struct bruit_engine *engine = w->nodes[0].engine;
    world_partition(w, 2, true);
    world_run(w, 20 * S);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 0, 4), 0);
    for (int i = 0; bruit_service_presence(engine, bruit_text("n4")) != BRUIT_PRESENT; i++) {
        assert_true(bruit_service_cut_since(engine) != BRUIT_NEVER && i < 1000);
        world_run(w, 10 * MS);
    }
    world_run(w, S);
    assert_true(bruit_service_cut_since(engine) == BRUIT_NEVER);
}

/* The cut ends for n0 and n1 when n2 is back. n2 has been alone, and knows no better. */
static void test_a_sweep_waits_anew_after_a_cut(void **state)
{
    (void)state;
    world_cut(w, 2, 3, true);
    world_cut(w, 2, 4, true);
    force_n4_out_in_a_minority();
    world_run_until(w, services_of(0)->sweep_at - 10 * S);
    world_cut(w, 0, 2, false);
    world_cut(w, 1, 2, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, 50 * S);
    assert_false(bruit_is_cut_off(w->nodes[0].engine));
    assert_int_equal(services_of(0)->write_count + services_of(1)->write_count, 0);
}

/* n4 refutes its force-leave while n0 sleeps. */
static void test_a_sweep_waits_anew_after_a_sleep(void **state)
{
    (void)state;
    world_partition(w, 4, true);
    world_run(w, 15 * S);
    force_n4_out();
    world_run(w, 2 * S);
    world_pause(w, 0);
    world_partition(w, 4, false);
    for (uint32_t node = 1; node < 5; node++)
        world_cut(w, 0, node, true);
    world_run(w, 200 * S);
    assert_int_equal(count_passing(1), 1);
    world_resume(w, 0);
    world_run(w, S);
    assert_int_equal(services_of(0)->write_count, 0);
}

/* Only its own sync could tell the namesake of the holder, and that is rarer here than the 30 s that it waits. */
static void test_a_namesake_asks_the_holder_before_it_removes_a_value(void **state)
{
    struct bruit_kv_write owned = {.struct_size = sizeof owned, .lifetime = BRUIT_KV_OWNED};
    struct bruit_kv_entry entry;
    (void)state;
    assert_int_equal(bruit_kv_put(w->nodes[4].engine, bruit_text("k"), bruit_text("v"), &owned, NULL, w->now), 0);
    world_settle(w, 4);
    world_run(w, 5 * S);
    world_partition(w, 2, true);
    world_run(w, 15 * S);
    uint32_t node = add_namesake();
    w->nodes[node].config.push_pull_interval = 3600 * S;
    for (uint32_t other = 0; other < 5; other++)
        world_cut(w, node, other, other >= 2);
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(world_join(w, node, 0), 0);
    world_run(w, 8 * S);
    world_partition(w, 2, false);
    for (uint32_t other = 0; other < 5; other++)
        world_cut(w, node, other, false);
    world_run(w, 120 * S);
    assert_int_equal(bruit_kv_get(w->nodes[4].engine, bruit_text("k"), 0, &entry), 0);
}

/* ---- our own records ---- */

static uint32_t start_namesake(void)
{
    uint32_t node = add_namesake();
    assert_int_equal(world_start(w, node), 0);
    put(node, "b", BRUIT_HEALTH_PASSING);
    assert_int_equal(world_join(w, node, 0), 0);
    return node;
}

/* The holder would write if it saw a foreign record under its name. */
static void test_a_process_that_waits_for_a_held_name_spreads_no_record(void **state)
{
    (void)state;
    uint32_t write_count = services_of(4)->write_count;
    uint32_t node = start_namesake();
    world_run(w, 2 * S);
    put(node, "", BRUIT_HEALTH_CRITICAL);
    put(node, "a", BRUIT_HEALTH_CRITICAL);
    world_run(w, 60 * S);
    world_leave(w, node, 5 * S);
    world_run(w, 10 * S);
    assert_int_equal(services_of(4)->write_count, write_count);
    assert_int_equal(count_passing(0), 1);
}

/* A record is sent when it is durable, and by then the process has peers. `node` has not started yet. */
static void assert_start_from_disk_changes_nothing(uint32_t node, const struct world_node *disk, bool has_service)
{
    uint32_t write_count = services_of(4)->write_count;
    w->disk_delay = 20 * MS;
    w->nodes[node].loads_other_records = true;
    assert_int_equal(world_start(w, node), 0);
    struct bruit_engine *engine = w->nodes[node].engine;
    for (size_t i = 0; i < disk->record_count; i++) {
        const struct world_record *r = &disk->records[i];
        assert_int_equal(
            bruit_kv_load(engine, br_bytes(r->bytes, r->key_size), br_bytes(r->bytes + r->key_size, r->value_size)), 0);
    }
    assert_int_equal(bruit_kv_expect_join(engine, true, w->now), 0);
    if (has_service)
        put(node, "a", BRUIT_HEALTH_CRITICAL);
    world_settle(w, node);
    assert_int_equal(world_join(w, node, 0), 0);
    world_run(w, 10 * S);
    assert_int_equal(services_of(4)->write_count, write_count);
    assert_int_equal(count_passing(0), 1);
}

static void test_a_namesake_with_a_copy_of_the_disk_publishes_nothing(void **state)
{
    (void)state;
    assert_start_from_disk_changes_nothing(add_namesake(), &w->nodes[4], true);
}

static void test_a_namesake_with_a_copy_of_the_disk_deletes_nothing(void **state)
{
    (void)state;
    assert_start_from_disk_changes_nothing(add_namesake(), &w->nodes[4], false);
}

static void test_a_member_in_maintenance_that_leaves_lets_none_of_its_services_pass(void **state)
{
    char id[8];
    (void)state;
    put(4, "", BRUIT_HEALTH_CRITICAL);
    for (unsigned i = 0; i < 600; i++) {
        (void)snprintf(id, sizeof id, "s%u", i);
        put(4, id, BRUIT_HEALTH_PASSING);
    }
    world_run(w, 10 * S);
    world_leave(w, 4, 5 * S);
    assert_int_equal(count_passing(0), 0);
    struct br_service_key key;
    br_service_key_make(&key, bruit_text("n4"), "");
    assert_true(br_service_record(services_of(4), br_service_key_bytes(&key)).size > 0);
    for (bruit_time end = w->now + 500 * MS; w->now < end; world_run(w, MS))
        assert_int_equal(count_passing(0), 0);
}

static void test_a_namesake_with_an_empty_disk_publishes_nothing(void **state)
{
    (void)state;
    uint32_t node = add_namesake();
    assert_start_from_disk_changes_nothing(node, &w->nodes[node], true);
}

/* No answer will ever say that the name is free. */
static void test_a_process_that_is_left_alone_in_its_wait_has_its_services(void **state)
{
    (void)state;
    world_pause(w, 4);
    uint32_t node = start_namesake();
    world_run(w, 500 * MS);
    for (uint32_t other = 0; other < 5; other++)
        world_kill(w, other);
    put(node, "c", BRUIT_HEALTH_PASSING);
    world_run(w, 120 * S);
    assert_non_null(bruit_service_find(w->nodes[node].engine, bruit_text("n4"), "c"));
}

static bool has_name_moved(const struct world *world)
{
    const struct bruit_engine *engine = world->nodes[0].engine;
    struct bruit_member member;
    return bruit_member_get(engine, bruit_member_find(engine, bruit_text("n4")), &member) == 0 &&
           memcmp(member.addr.ip, world->nodes[world->count - 1].addr.ip, 4) == 0;
}

static bool do_new_services_pass(const struct world *world)
{
    const struct bruit_instance *found = bruit_service_find(world->nodes[0].engine, bruit_text("n4"), "c");
    return found != NULL && count_passing(0) == 2;
}

/* The service "b" is put before the join, and "c" during the wait for the name. */
static void assert_services_come_with_the_name(void)
{
    uint32_t node = start_namesake();
    world_run(w, 10 * MS);
    put(node, "c", BRUIT_HEALTH_PASSING);
    assert_true(world_wait(w, has_name_moved, 60 * S));
    assert_true(world_wait(w, do_new_services_pass, 300 * MS));
}

static void test_services_come_with_the_name_of_a_hung_process(void **state)
{
    (void)state;
    world_pause(w, 4);
    assert_services_come_with_the_name();
}

static void test_services_come_with_the_name_after_a_crash(void **state)
{
    (void)state;
    world_kill(w, 4);
    assert_services_come_with_the_name();
}

static void test_services_come_with_the_name_after_an_announced_restart(void **state)
{
    (void)state;
    assert_int_equal(bruit_announce_restart(w->nodes[4].engine, w->now), 0);
    world_settle(w, 4);
    world_run(w, BRUIT_RESTART_LEAD);
    world_kill(w, 4);
    assert_services_come_with_the_name();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
#define TEST_WITH_DISKS(name) cmocka_unit_test_prestate_setup_teardown(name, set_up, tear_down, &w)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_minority_sweeps_no_member_that_it_lists_as_left),
        TEST(test_a_sweep_waits_anew_after_a_cut),
        TEST(test_a_sweep_waits_anew_after_a_sleep),
        TEST(test_a_namesake_asks_the_holder_before_it_removes_a_value),
        TEST(test_a_process_that_waits_for_a_held_name_spreads_no_record),
        TEST_WITH_DISKS(test_a_namesake_with_a_copy_of_the_disk_publishes_nothing),
        TEST_WITH_DISKS(test_a_namesake_with_a_copy_of_the_disk_deletes_nothing),
        TEST_WITH_DISKS(test_a_namesake_with_an_empty_disk_publishes_nothing),
        TEST(test_a_member_in_maintenance_that_leaves_lets_none_of_its_services_pass),
        TEST(test_a_process_that_is_left_alone_in_its_wait_has_its_services),
        TEST(test_services_come_with_the_name_of_a_hung_process),
        TEST(test_without_a_cut_off_timeout_no_read_is_held_back),
        TEST(test_reads_are_answered_as_soon_as_the_timeout_has_ended_the_cut),
        TEST(test_without_a_cut_off_timeout_a_short_cut_fails_no_read),
        TEST(test_a_cut_lasts_for_readers_until_the_records_have_come),
        TEST(test_services_come_with_the_name_after_a_crash),
        TEST(test_services_come_with_the_name_after_an_announced_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
