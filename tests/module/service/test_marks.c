/* Each reader applies the marks of maintenance that any member has written. */
#include "codec/serf.h"
#include "module/service/records.h"

static int start_with_services(void **state)
{
    (void)start_three(state);
    offer(0, (struct bruit_service){.id = "web", .name = "web"});
    offer(2, (struct bruit_service){.id = "web", .name = "web"});
    offer(2, (struct bruit_service){.id = "db", .name = "db"});
    expect_changes("*", "*");
    return 0;
}

static const struct bruit_check *last_check(const char *member, const char *id, size_t count)
{
    const struct bruit_instance *instance = bruit_service_find(reader, bruit_text(member), id);
    assert_non_null(instance);
    assert_int_equal(instance->service->check_count, count);
    return &instance->service->checks[count - 1];
}

static void set_zone(uint32_t node, const char *zone)
{
    uint8_t meta[64];
    struct br_writer writer;
    br_writer_init(&writer, meta, sizeof meta);
    assert_int_equal(br_serf_tags_encode(&writer, &(struct br_serf_tag){bruit_text("zone"), bruit_text(zone)}, 1), 0);
    assert_int_equal(bruit_set_meta(w->nodes[node].engine, br_writer_bytes(&writer), w->now), 0);
    spread();
}

static void test_a_mark_takes_one_instance_out_until_it_is_deleted(void **state)
{
    (void)state;
    struct br_mark mark = {.node = "n2", .id = "web", .service = "web", .reason = "slow"};
    size_t event_count = world_events(w, 1, BRUIT_EVENT_SERVICE_CHANGED, NULL, 0);
    set_mark(mark, 0);
    assert_int_equal(world_events(w, 1, BRUIT_EVENT_SERVICE_CHANGED, NULL, 0), event_count + 1);
    expect_changes("web", "n2");
    expect_instances("web", "n0/web n2/web!");
    expect_instances("db", "n2/db");
    const struct bruit_check *check = last_check("n2", "web", 1);
    assert_string_equal(check->id, "_service_maintenance:web");
    assert_string_equal(check->notes, "slow");
    assert_string_equal(check->output, "Marked by n0");
    assert_true(br_is_check_of_mark(check));
    end_mark(mark);
    expect_changes("web", "n2");
    expect_instances("web", "n0/web n2/web");
}

static void test_a_mark_spares_another_service_that_takes_the_id(void **state)
{
    (void)state;
    set_mark((struct br_mark){.node = "n2", .id = "web", .service = "web"}, 0);
    offer(2, (struct bruit_service){.id = "web", .name = "shop"});
    expect_instances("shop", "n2/web");
    offer(2, (struct bruit_service){.id = "web", .name = "web"});
    expect_instances("web", "n0/web n2/web!");
}

static void test_a_mark_of_a_node_counts_with_and_without_its_own_record(void **state)
{
    (void)state;
    assert_null(bruit_service_find(reader, bruit_text("n2"), ""));
    set_mark((struct br_mark){.node = "N2"}, 0);
    expect_changes("db web", "n2");
    expect_instances("web", "n0/web n2/web!");
    assert_string_equal(last_check("n2", "", 1)->id, "_node_maintenance");
    offer(2, (struct bruit_service){.checks = &(struct bruit_check){.id = "disk"}, .check_count = 1});
    expect_instances("web", "n0/web n2/web!");
    assert_string_equal(last_check("n2", "", 2)->notes, "No reason was given");
    assert_int_equal(bruit_service_count(reader, "db", BRUIT_HEALTH_WARNING), 0);
}

static void test_the_end_of_its_time_is_a_change(void **state)
{
    (void)state;
    bruit_time end = w->now + 10 * BRUIT_SECOND;
    set_mark((struct br_mark){.node = "n2", .id = "db", .service = "db"}, 10 * BRUIT_SECOND);
    expect_changes("db", "n2");
    world_kill(w, 0); /* so nobody deletes the key */
    world_run_until(w, end - 100 * BRUIT_MILLISECOND);
    expect_changes("web", "n0");
    expect_instances("db", "n2/db!");
    world_run_until(w, end + 100 * BRUIT_MILLISECOND);
    expect_changes("db", "n2");
    expect_instances("db", "n2/db");
}

static void test_a_mark_of_a_tag_follows_the_tags_of_members(void **state)
{
    (void)state;
    set_zone(0, "a");
    set_zone(2, "ab");
    expect_changes("", "");
    set_mark((struct br_mark){.tag = "zone=a"}, 0);
    expect_changes("web", "n0");
    expect_instances("web", "n0/web! n2/web");
    assert_string_equal(last_check("n0", "", 1)->output, "Marked by n0 for the tag zone=a");
    set_zone(2, "a");
    expect_changes("db web", "n2");
    expect_instances("web", "n0/web! n2/web!");
    set_zone(0, "b");
    expect_changes("web", "n0");
    expect_instances("web", "n0/web n2/web!");
}

static void test_a_node_stays_out_until_its_last_mark_ends(void **state)
{
    (void)state;
    set_zone(2, "a");
    set_mark((struct br_mark){.tag = "zone=a"}, 0);
    set_mark((struct br_mark){.node = "n2"}, 0);
    assert_string_equal(last_check("n2", "", 1)->output, "Marked by n0");
    end_mark((struct br_mark){.node = "n2"});
    expect_instances("db", "n2/db!");
    end_mark((struct br_mark){.tag = "zone=a"});
    expect_instances("db", "n2/db");
}

static void test_a_mark_outlasts_a_restart_without_a_disk(void **state)
{
    (void)state;
    set_mark((struct br_mark){.node = "n2", .id = "db", .service = "db"}, 0);
    world_kill(w, 2);
    world_run(w, 30 * BRUIT_SECOND);
    assert_int_equal(world_start(w, 2), 0);
    assert_int_equal(world_join(w, 2, 0), 0);
    offer(2, (struct bruit_service){.id = "db", .name = "db"});
    offer(2, (struct bruit_service){.id = "web", .name = "web"});
    world_run(w, 10 * BRUIT_SECOND);
    expect_instances("web", "n0/web n2/web");
    expect_instances("db", "n2/db!");
    reader = w->nodes[2].engine;
    expect_instances("db", "n2/db!");
}

/* Consul's clients keep checks by their ID. */
static void test_local_maintenance_keeps_its_check_beside_a_mark(void **state)
{
    (void)state;
    struct bruit_check local = {.id = "_service_maintenance:db", .notes = "local", .health = BRUIT_HEALTH_CRITICAL};
    offer(2, (struct bruit_service){.id = "db", .name = "db", .checks = &local, .check_count = 1});
    set_mark((struct br_mark){.node = "n2", .id = "db", .service = "db", .reason = "mark"}, 0);
    assert_string_equal(last_check("n2", "db", 1)->notes, "local");
    local.health = BRUIT_HEALTH_PASSING;
    offer(2, (struct bruit_service){.id = "db", .name = "db", .checks = &local, .check_count = 1});
    assert_string_equal(last_check("n2", "db", 1)->notes, "mark");
}

static void test_the_longest_list_of_checks_has_room_for_a_mark_and_an_ended_process(void **state)
{
    (void)state;
    static struct bruit_check checks[BRUIT_SERVICE_ITEMS_MAX];
    offer(2, (struct bruit_service){
                 .id = "db", .name = "db", .checks = checks, .check_count = 255, .flags = BRUIT_SERVICE_TIED});
    set_mark((struct br_mark){.node = "n2", .id = "db", .service = "db"}, 0);
    assert_string_equal(last_check("n2", "db", 254)->type, "maintenance");
    crash_at(w, 2, 1, "n0");
    const struct bruit_check *last = last_check("n2", "db", 255);
    assert_string_equal(last->type, "process");
    assert_string_equal(last[-1].output, "Marked by n0");
}

static void test_a_malformed_mark_takes_nothing_out(void **state)
{
    (void)state;
    put_key(BR_MARK_NODES "n2//", bruit_text("\1 not a mark"), 0);
    put_key(BR_MARK_PREFIX "later/n2/", bruit_text("x"), 0);
    expect_instances("web", "n0/web n2/web");
}

/* A program reads a key, looks a service up, and then writes with what it has seen. */
static void test_a_lookup_leaves_the_last_read_of_a_key_valid(void **state)
{
    (void)state;
    struct bruit_kv_entry entry;
    uint8_t seen[16];
    put_key("color", bruit_text("red"), 0);
    set_mark((struct br_mark){.node = "n2"}, 0);
    assert_int_equal(bruit_kv_get(reader, bruit_text("color"), 0, &entry), 0);
    memcpy(seen, entry.seen.data, sizeof seen);
    expect_instances("db", "n2/db!");
    assert_memory_equal(entry.seen.data, seen, sizeof seen);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start_with_services, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_mark_takes_one_instance_out_until_it_is_deleted),
        TEST(test_a_mark_spares_another_service_that_takes_the_id),
        TEST(test_a_mark_of_a_node_counts_with_and_without_its_own_record),
        TEST(test_the_end_of_its_time_is_a_change),
        TEST(test_a_mark_of_a_tag_follows_the_tags_of_members),
        TEST(test_a_node_stays_out_until_its_last_mark_ends),
        TEST(test_a_mark_outlasts_a_restart_without_a_disk),
        TEST(test_local_maintenance_keeps_its_check_beside_a_mark),
        TEST(test_the_longest_list_of_checks_has_room_for_a_mark_and_an_ended_process),
        TEST(test_a_malformed_mark_takes_nothing_out),
        TEST(test_a_lookup_leaves_the_last_read_of_a_key_valid),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
