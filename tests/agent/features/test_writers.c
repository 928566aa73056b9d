/* Which writes name their member, and how an agent finds the name again (agent/core/writers.h). */
#include "agent/core/writers.h"
#include "codec/catalog/mark.h"
#include "module/kv_observer.h"
#include "support/kv.h"

#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct world *w;
static struct br_writer_names names;

static int set_up(void **state)
{
    (void)state;
    w = kv_cluster_with(1, 2, NULL, true);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    br_writer_names_release(&names);
    world_free(w);
    return 0;
}

/* The writer of a key, as n0 names it. */
static const char *writer_of(const char *key)
{
    static char text[BRUIT_NAME_MAX + 1];
    const struct bruit_engine *engine = w->nodes[0].engine;
    struct bruit_kv_entry entry;
    assert_int_equal(bruit_kv_get(engine, bruit_text(key), 0, &entry), 0);
    struct bruit_bytes name = br_writer_names_find(&names, engine, br_kv_writer_of(engine, &entry));
    (void)snprintf(text, sizeof text, "%.*s", (int)name.size, name.size == 0 ? "" : (const char *)name.data);
    return text;
}

static void note(const char *name)
{
    br_writer_names_note(&names, w->nodes[0].engine, bruit_text(name));
}

static size_t size_of_name_with_hash_of(const char *name)
{
    return br_writer_names_find(&names, w->nodes[0].engine, br_kv_hash_writer(bruit_text(name))).size;
}

static void keep_writer(void *context, const struct br_kv_observed *change)
{
    *(uint32_t *)context = change->writer;
}

static void test_only_writes_that_a_user_may_ask_about_carry_their_writer(void **state)
{
    static const struct {
        const char *key, *owner;
        bool has_attribute, has_name;
    } cases[] = {{"plain", NULL, true, true},
                 {"owned by another", "n0", true, true},
                 {"owned by its writer", "n1", false, true},
                 {BR_KV_EXTERNAL "node", NULL, true, true},
                 {BR_MARK_NODES "n0", NULL, true, true},
                 {BR_KV_LIVE "results/node", NULL, false, false},
                 {BR_KV_OF_AGENTS "plain", NULL, false, false}};
    uint32_t writer = 1, n1 = br_kv_hash_writer(bruit_text("n1"));
    (void)state;
    note("n1");
    br_kv_observe(w->nodes[0].engine, keep_writer, &writer);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct bruit_kv_write how = {.struct_size = sizeof how};
        if (cases[i].owner != NULL) {
            how.lifetime = BRUIT_KV_OWNED;
            how.owner = bruit_text(cases[i].owner);
        }
        assert_int_equal(kv_put_how(w, 1, cases[i].key, "value", &how, NULL), 0);
        world_run(w, BRUIT_SECOND);
        assert_int_equal(writer, cases[i].has_attribute ? n1 : 0);
        assert_string_equal(writer_of(cases[i].key), cases[i].has_name ? "n1" : "");
    }
    kv_delete(w, 1, "plain");
    world_run(w, BRUIT_SECOND);
    assert_int_equal(writer, n1);
    br_kv_observe(w->nodes[0].engine, NULL, NULL);
}

static void test_a_writer_keeps_its_name_while_thousands_of_other_members_come_and_go(void **state)
{
    char name[32];
    (void)state;
    note("n1");
    kv_put(w, 1, "key", "value");
    world_run(w, BRUIT_SECOND);
    world_kill(w, 1);
    world_kill(w, 0);
    kv_restart(w, 0, 0);
    for (unsigned i = 0; i < 5000; i++) {
        (void)snprintf(name, sizeof name, "host%u", i);
        note(name);
    }
    assert_string_equal(writer_of("key"), "n1");
    assert_int_not_equal(bruit_status_find(w->nodes[0].engine, bruit_text("n1"), &(struct bruit_status_member){0}), 0);
    assert_in_range(names.capacity, 1, 1024);
}

static void test_an_unknown_writer_is_named_once_it_has_been_seen(void **state)
{
    (void)state;
    assert_int_equal(size_of_name_with_hash_of("late"), 0);
    note("late");
    assert_int_equal(size_of_name_with_hash_of("late"), 4);
}

static void test_two_names_with_one_hash_name_nobody(void **state)
{
    (void)state;
    assert_int_equal(br_kv_hash_writer(bruit_text("web88197")), br_kv_hash_writer(bruit_text("web75486")));
    note("web88197");
    note("web88197");
    assert_int_not_equal(size_of_name_with_hash_of("web88197"), 0);
    note("web75486");
    assert_int_equal(size_of_name_with_hash_of("web88197"), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_only_writes_that_a_user_may_ask_about_carry_their_writer),
        TEST(test_a_writer_keeps_its_name_while_thousands_of_other_members_come_and_go),
        TEST(test_an_unknown_writer_is_named_once_it_has_been_seen),
        TEST(test_two_names_with_one_hash_name_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
