/* A program finds the services of external nodes as it finds those of members. */
#include "codec/addr.h"
#include "codec/catalog/result.h"
#include "module/service/core.h"
#include "module/service/records.h"

#define DEFINITION "{\"TCP\":\"db.example:5432\"}"

static void put_record(const char *node, const char *id, const char *check, struct bruit_service record)
{
    uint8_t value[1024] = {BR_EXTERNAL_VERSION};
    put_key(BR_EXTERNAL_KEY(node, id, check), br_bytes(value, 1 + br_service_encode(&record, value + 1)), 0);
}

static void put_node(const char *name, const char *address)
{
    struct bruit_service_address spelling = {BR_TAG_NODE_NAME, name, 0};
    put_record(name, "", "", (struct bruit_service){.address = address, .addresses = &spelling, .address_count = 1});
}

static void put_service(const char *node, const char *id, const char *name)
{
    put_record(node, id, "", (struct bruit_service){.id = id, .name = name, .port = 5432});
}

static void put_check(const char *id, const char *definition, enum bruit_health health)
{
    struct bruit_check check = {.id = "c", .health = health};
    struct bruit_service_address address = {BR_TAG_DEFINITION "c", definition, 0};
    put_record("RDS", id, "c",
               (struct bruit_service){.checks = &check, .check_count = 1, .addresses = &address, .address_count = 1});
}

static int start_with_database(void **state)
{
    (void)start_three(state);
    offer(2, (struct bruit_service){.id = "db", .name = "db"});
    put_node("RDS", "db.example");
    put_service("RDS", "db", "db");
    expect_changes("*", "*");
    return 0;
}

/* Older programs know no external nodes: they dial `address` or else `member_addr`, and may ask about `member`. */
static void test_an_external_instance_has_all_that_a_members_has(void **state)
{
    (void)state;
    char text[BRUIT_ADDR_TEXT_MAX];
    put_check("db", DEFINITION, BRUIT_HEALTH_PASSING);
    expect_instances("db", "RDS/db n2/db");
    assert_int_equal(bruit_service_count(reader, "db", BRUIT_HEALTH_PASSING), 2);
    assert_int_equal(bruit_service_presence(reader, bruit_text("RDS")), BRUIT_PRESENT);
    assert_int_equal(bruit_service_presence(reader, bruit_text("other")), BRUIT_ABSENT);
    const struct bruit_instance *found = bruit_service_find(reader, bruit_text("rds"), "db");
    assert_true(found->is_external);
    assert_string_equal(found->service->address, "db.example");
    assert_true(found->service->port == 5432 && found->service->check_count == 1 && found->service->address_count == 0);
    (void)br_addr_format(&found->member_addr, text);
    assert_string_equal(text, "0.0.0.0:0");
    put_node("RDS", "10.1.2.3");
    (void)br_addr_format_ip(&bruit_service_find(reader, bruit_text("RDS"), "db")->member_addr, text);
    assert_string_equal(text, "10.1.2.3");
    assert_false(bruit_service_find(reader, bruit_text("n2"), "db")->is_external);
}

/* The keys are in another order, because "-" and "." precede the slash that ends an ID. */
static void test_the_services_of_a_node_come_in_the_order_of_their_ids(void **state)
{
    (void)state;
    static const char *const ids[] = {"db-1.a", "-", "db-1", "db0", "db-2", "d"};
    char all[512] = "";
    put_node("RDS-2", "");
    put_service("RDS-2", "db", "db");
    put_check("db", DEFINITION, BRUIT_HEALTH_PASSING);
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++)
        put_service("RDS", ids[i], "db");
    expect_instances("db", "RDS-2/db RDS/- RDS/d RDS/db RDS/db-1 RDS/db-1.a RDS/db-2 RDS/db0 n2/db");
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next(reader, bruit_text("RDS"), i)) != NULL;)
        describe(all, i);
    assert_string_equal(all, "RDS/ RDS/- RDS/d RDS/db RDS/db-1 RDS/db-1.a RDS/db-2 RDS/db0");
}

static void test_each_record_that_comes_or_goes_is_a_change_of_its_services(void **state)
{
    (void)state;
    size_t event_count = world_events(w, 1, BRUIT_EVENT_SERVICE_CHANGED, NULL, 0);
    put_service("RDS", "a/b%", "cache");
    assert_int_equal(world_events(w, 1, BRUIT_EVENT_SERVICE_CHANGED, NULL, 0), event_count + 1);
    expect_changes("cache", "*");
    expect_instances("cache", "RDS/a/b%");
    put_check("db", DEFINITION, BRUIT_HEALTH_CRITICAL);
    expect_changes("db", "*");
    expect_instances("db", "RDS/db! n2/db");
    put_check("", "", BRUIT_HEALTH_CRITICAL);
    expect_changes("cache db", "*");
    expect_instances("cache", "RDS/a/b%!");
    delete_key(BR_EXTERNAL_KEY("RDS", "a/b%", ""));
    expect_changes("cache", "*");
    expect_instances("cache", "");
    delete_key(BR_EXTERNAL_KEY("RDS", "", ""));
    expect_changes("db", "*");
    expect_instances("db", "n2/db");
}

static void test_a_result_counts_for_the_target_that_it_names(void **state)
{
    (void)state;
    uint8_t value[BR_RESULT_SIZE_MAX];
    struct br_writer writer;
    put_check("db", DEFINITION, BRUIT_HEALTH_PASSING);
    expect_changes("db", "*");
    br_writer_init(&writer, value, sizeof value);
    br_result_encode(&writer, &(struct br_result){.target = br_result_hash_target(DEFINITION),
                                                  .verdict = BR_RESULT_CRITICAL,
                                                  .output = "refused"});
    put_key(BR_RESULT_PREFIX "rds/db/c", br_writer_bytes(&writer), 0);
    expect_changes("db", "*");
    expect_instances("db", "RDS/db! n2/db");
    assert_string_equal(bruit_service_find(reader, bruit_text("RDS"), "db")->service->checks[0].output, "refused");
    put_check("db", "{\"TCP\":\"db.example:5433\"}", BRUIT_HEALTH_PASSING);
    expect_instances("db", "RDS/db n2/db");
}

static void test_marks_take_an_external_node_and_its_services_out(void **state)
{
    (void)state;
    const struct br_mark marks[] = {{.node = "RDS", .id = "db", .service = "db"}, {.node = "RDS"}};
    for (size_t i = 0; i < 2; i++) {
        set_mark(marks[i], 5 * BRUIT_SECOND);
        expect_changes("db", "*");
        expect_instances("db", "RDS/db! n2/db");
        world_run(w, 5 * BRUIT_SECOND);
        expect_changes("db", "*");
        expect_instances("db", "RDS/db n2/db");
    }
}

static void test_a_member_hides_the_external_node_of_its_name_in_any_case(void **state)
{
    (void)state;
    put_node("N2", "10.1.2.3");
    put_service("N2", "cache", "cache");
    expect_instances("cache", "");
    world_leave(w, 2, BRUIT_SECOND);
    world_run(w, 5 * BRUIT_SECOND);
    expect_instances("cache", "N2/cache");
    uint32_t node = world_add(w);
    w->nodes[node].config.name = bruit_text(strcpy(w->nodes[node].name, "Rds"));
    assert_int_equal(world_start(w, node), 0);
    assert_int_equal(world_join(w, node, 0), 0);
    expect_changes("cache db", "*");
    world_run(w, 5 * BRUIT_SECOND);
    expect_changes("db", "Rds");
    expect_instances("db", "");
}

static void test_a_program_neither_lists_nor_watches_these_records_as_keys(void **state)
{
    (void)state;
    struct bruit_kv_change change;
    struct bruit_kv_entry entry;
    assert_true(bruit_kv_next_change(reader, 0, bruit_text(""), &change));
    set_mark((struct br_mark){.node = "n2"}, 0);
    put_service("RDS", "cache", "cache");
    assert_false(bruit_kv_list(reader, bruit_text(""), bruit_text(""), &entry));
    put_key("color", bruit_text("red"), 0);
    assert_true(bruit_kv_list(reader, bruit_text(""), bruit_text(""), &entry));
    assert_true(br_bytes_equal(entry.key, bruit_text("color")));
    assert_true(bruit_kv_next_change(reader, change.cursor, bruit_text(""), &change));
    assert_true(br_bytes_equal(change.key, bruit_text("color")));
    assert_true(bruit_kv_list(reader, bruit_text(BR_KV_EXTERNAL), bruit_text(""), &entry));
}

static void test_a_lookup_without_memory_for_an_external_instance_fails(void **state)
{
    (void)state;
    struct br_services *services = bruit_engine_module(reader, &bruit_service_module);
    size_t max = services->alloc->max;
    assert_non_null(bruit_service_find(reader, bruit_text("n2"), "db"));
    assert_null(services->reader->external); /* only who meets an external instance pays for it */
    services->alloc->max = services->alloc->in_use + sizeof(struct br_external_space) - 1;
    assert_int_equal(bruit_service_count(reader, "db", BRUIT_HEALTH_PASSING), BRUIT_ENOMEM);
    services->alloc->max = max;
    br_service_names_drop(services);
    assert_int_equal(bruit_service_count(reader, "db", BRUIT_HEALTH_PASSING), 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start_with_database, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_an_external_instance_has_all_that_a_members_has),
        TEST(test_the_services_of_a_node_come_in_the_order_of_their_ids),
        TEST(test_each_record_that_comes_or_goes_is_a_change_of_its_services),
        TEST(test_a_result_counts_for_the_target_that_it_names),
        TEST(test_marks_take_an_external_node_and_its_services_out),
        TEST(test_a_member_hides_the_external_node_of_its_name_in_any_case),
        TEST(test_a_program_neither_lists_nor_watches_these_records_as_keys),
        TEST(test_a_lookup_without_memory_for_an_external_instance_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
