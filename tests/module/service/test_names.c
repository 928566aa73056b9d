/* The index of services by name: what it costs, and that lookups stay right without it. */
#include "module/service/core.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct world *w;
static struct bruit_engine *engine;
static struct br_services *services;

static void put_numbered(unsigned id_number, unsigned name_number)
{
    char id[16], name[16];
    (void)snprintf(id, sizeof id, "i%u", id_number);
    (void)snprintf(name, sizeof name, "app%u", name_number);
    struct bruit_service service = {.struct_size = sizeof service, .id = id, .name = name};
    assert_int_equal(bruit_service_put(engine, &service, w->now), 0);
}

static int start_with_300_instances(void **state)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_service_module};
    (void)state;
    w = world_new(1);
    w->config.modules = modules;
    w->config.module_count = 3;
    world_cluster(w, 1);
    engine = w->nodes[0].engine;
    services = bruit_engine_module(engine, &bruit_service_module);
    for (unsigned i = 0; i < 300; i++)
        put_numbered(i, i / 3);
    world_run(w, BRUIT_SECOND);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static unsigned decoded_count;
bool __real_br_service_decode(struct bruit_bytes bytes, struct bruit_service *out, void *lists);
bool __wrap_br_service_decode(struct bruit_bytes bytes, struct bruit_service *out, void *lists);
bool __wrap_br_service_decode(struct bruit_bytes bytes, struct bruit_service *out, void *lists)
{
    decoded_count++;
    return __real_br_service_decode(bytes, out, lists);
}

static int count_named(const char *name)
{
    return bruit_service_count(engine, name, BRUIT_HEALTH_PASSING);
}

static void expect_changed_name(const char *expected)
{
    struct bruit_bytes name;
    assert_true(bruit_service_next_changed_name(engine, &name));
    assert_true(br_bytes_equal(name, bruit_text(expected)));
}

static void expect_no_changed_name(void)
{
    assert_false(bruit_service_next_changed_name(engine, &(struct bruit_bytes){0}));
}

static void test_only_a_lookup_by_name_builds_the_index(void **state)
{
    (void)state;
    assert_non_null(bruit_service_next(engine, bruit_text(""), NULL));
    assert_true(bruit_service_next_change(engine, &(struct bruit_bytes){0}));
    assert_null(services->names);
}

static void test_a_lookup_reads_only_its_own_records_and_the_changed_ones(void **state)
{
    (void)state;
    assert_int_equal(count_named("app7"), 3);
    put_numbered(299, 7);
    decoded_count = 0;
    assert_int_equal(count_named("app7"), 4);
    assert_in_range(decoded_count, 4, 20);
    assert_int_equal(count_named("app99"), 2);
    assert_int_equal(count_named("app"), 0);
    assert_int_equal(count_named(""), 0);
}

static void test_a_change_names_the_old_and_the_new_service(void **state)
{
    (void)state;
    expect_changed_name("");
    expect_no_changed_name();
    put_numbered(0, 1000);
    expect_changed_name("app0");
    expect_changed_name("app1000");
    expect_no_changed_name();
    assert_int_equal(bruit_service_remove(engine, "i0", w->now), 0);
    assert_int_equal(count_named("app1000"), 0); /* a lookup does not use the change up */
    expect_changed_name("app1000");
    expect_no_changed_name();
}

static void test_a_program_that_stops_asking_keeps_no_trace_of_past_services(void **state)
{
    (void)state;
    expect_changed_name("");
    for (unsigned i = 1000; i < 3000; i++) {
        char id[16];
        (void)snprintf(id, sizeof id, "i%u", i);
        put_numbered(i, i);
        assert_int_equal(bruit_service_remove(engine, id, w->now), 0);
    }
    assert_null(services->names);
    expect_changed_name("");
    assert_int_equal(count_named("app7"), 3);
}

static void test_short_of_memory_a_lookup_is_right_and_any_name_may_have_changed(void **state)
{
    (void)state;
    size_t max = services->alloc->max;
    for (size_t room = 0; room < 60000; room += 3000) {
        br_service_names_drop(services);
        services->alloc->max = (services->alloc->in_use + room) / 3 * 4;
        assert_int_equal(count_named("app7"), 3);
        expect_changed_name("");
        expect_no_changed_name();
        put_numbered(299, 1000 + (unsigned)room);
        assert_true(bruit_service_next_changed_name(engine, &(struct bruit_bytes){0}));
        assert_true(room > 0 || services->names == NULL);
    }
    assert_non_null(services->names);
    services->alloc->max = max;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start_with_300_instances, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_only_a_lookup_by_name_builds_the_index),
        TEST(test_a_lookup_reads_only_its_own_records_and_the_changed_ones),
        TEST(test_a_change_names_the_old_and_the_new_service),
        TEST(test_a_program_that_stops_asking_keeps_no_trace_of_past_services),
        TEST(test_short_of_memory_a_lookup_is_right_and_any_name_may_have_changed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
