/* What the observer of a store hears, and which writer a value or a delete names (store/observer.c, codec/kv.h). */
#include "module/kv/store/map.h"
#include "support/memory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define ANN 0xa11
#define BOB 0xb0b

/* A write with the room for its past, so that it outlasts later calls. */
struct sent {
    struct br_kv_write write;
    struct br_kv_past past[BR_KV_PAST_MAX];
};

static struct test_memory memory;
static struct br_alloc alloc;
static struct br_kv_store ann, bob, watcher;
static struct br_kv_merged merged;
static uint64_t hlc;
static char heard[256];

static void hear(void *context, const struct br_kv_observed *change)
{
    static const char *const causes[] = {"own", "write", "comparison", "expiry"};
    size_t size = strlen(heard);
    assert_true(br_kv_store_is_consistent(context));
    assert_true(change->before.exists == (change->before.value.size > 0));
    assert_true(change->after.exists == (change->after.value.size > 0));
    (void)snprintf(heard + size, sizeof heard - size, "[%s %c>%c by %x at %u, %s]",
                   change->is_delete ? "delete" : "put", change->before.exists ? change->before.value.data[0] : '-',
                   change->after.exists ? change->after.value.data[0] : '-', change->writer, (unsigned)change->stamp,
                   causes[change->cause]);
}

static void assert_heard(const char *expected)
{
    assert_string_equal(heard, expected);
    heard[0] = 0;
}

static int set_up(void **state)
{
    static struct bruit_env env;
    struct br_kv_limits limits = br_kv_limits_default();
    (void)state;
    test_memory_init(&memory);
    env = test_memory_env(&memory);
    br_alloc_init(&alloc, &env, 0);
    br_kv_store_init(&ann, &alloc, &limits, ANN, (uint64_t[2]){1, 2});
    br_kv_store_init(&bob, &alloc, &limits, BOB, (uint64_t[2]){1, 2});
    br_kv_store_init(&watcher, &alloc, &limits, 0xccc, (uint64_t[2]){1, 2});
    watcher.observer = (struct br_kv_observer){hear, &watcher};
    hlc = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_heard("");
    br_kv_store_fini(&ann);
    br_kv_store_fini(&bob);
    br_kv_store_fini(&watcher);
    assert_int_equal(memory.in_use, 0);
    return 0;
}

static struct bruit_bytes key(void)
{
    return br_bytes_text("key");
}

/* Each store names its actor as the writer. A NULL `value` deletes. */
static void write_with_ttl(struct br_kv_store *s, const char *value, uint64_t ttl_ms, struct sent *out)
{
    struct br_kv_put put = {.key = key(),
                            .value = value == NULL ? br_bytes(NULL, 0) : br_bytes_string(value),
                            .is_delete = value == NULL,
                            .life = ttl_ms > 0 ? BR_KV_EXPIRES : BR_KV_FOREVER,
                            .ttl_ms = ttl_ms,
                            .writer = (uint32_t)s->actor,
                            .hlc = ++hlc,
                            .replaces_all = true};
    assert_int_equal(br_kv_store_put(s, &put, 0, &out->write, out->past, &merged), 0);
    out->write.key = put.key;
    out->write.value = put.value;
}

static void write_key(struct br_kv_store *s, const char *value, struct sent *out)
{
    write_with_ttl(s, value, 0, out);
}

static void take(struct br_kv_store *s, const struct sent *sent)
{
    assert_int_equal(br_kv_store_merge(s, &sent->write, 0, &merged), 0);
}

static uint32_t first_sibling(const struct br_kv_store *s)
{
    return br_kv_store_first(s, br_kv_store_find(s, key()));
}

/* The watcher takes the key as `s` holds it, which is at most one sibling. */
static void compare_with(const struct br_kv_store *s, bool sends_sibling)
{
    struct sent sent;
    struct br_kv_state whole = {.key = key(), .writes = &sent.write, .write_count = sends_sibling};
    whole.context = &s->context;
    br_kv_store_export(s, first_sibling(s), 0, &sent.write, sent.past);
    assert_int_equal(br_kv_store_merge_key(&watcher, &whole, 0, &merged), 0);
}

static void test_each_write_is_told_once_with_the_old_value_the_new_one_and_its_writer(void **state)
{
    struct sent first, second, third;
    (void)state;
    write_key(&ann, "a", &first);
    take(&bob, &first);
    write_key(&bob, "b", &second);
    take(&watcher, &first);
    take(&watcher, &second);
    take(&watcher, &second);
    take(&watcher, &first);
    assert_heard("[put ->a by a11 at 1, write][put a>b by b0b at 2, write]");
    write_key(&watcher, NULL, &third);
    assert_heard("[delete b>- by ccc at 3, own]");
}

static void test_a_concurrent_write_that_loses_changes_no_winner(void **state)
{
    struct sent weaker, stronger, delete;
    (void)state;
    write_key(&ann, "a", &weaker);
    write_key(&bob, "b", &stronger);
    write_key(&bob, NULL, &delete);
    take(&watcher, &stronger);
    take(&watcher, &weaker);
    take(&watcher, &delete);
    assert_heard("[put ->b by b0b at 2, write][put b>b by a11 at 1, write][delete b>a by b0b at 3, write]");
}

static void test_a_comparison_names_the_deleter_only_while_the_tombstone_exists(void **state)
{
    struct sent sent;
    (void)state;
    for (int has_tombstone = 0; has_tombstone <= 1; has_tombstone++) {
        write_key(&ann, "a", &sent);
        take(&bob, &sent);
        compare_with(&bob, true);
        write_key(&bob, NULL, &sent);
        take(&ann, &sent);
        compare_with(&bob, has_tombstone);
    }
    assert_heard("[put ->a by a11 at 1, comparison][delete a>- by 0 at 0, comparison]"
                 "[put ->a by a11 at 3, comparison][delete a>- by b0b at 4, comparison]");
}

static void compare_twice(struct br_kv_store *s)
{
    br_kv_context_compared(&s->context);
    br_kv_context_compared(&s->context);
}

static void test_a_tombstone_names_its_writer_also_after_further_comparisons(void **state)
{
    struct sent sent;
    (void)state;
    write_key(&ann, "a", &sent);
    take(&bob, &sent);
    take(&watcher, &sent);
    write_key(&bob, NULL, &sent);
    compare_twice(&bob);
    compare_with(&bob, true);
    assert_heard("[put ->a by a11 at 1, write][delete a>- by b0b at 2, comparison]");
}

/* Ann deletes her value, and that tombstone ends. Bob's is later, but he has only deleted a value of his own. */
static void test_the_writer_of_a_concurrent_delete_is_not_taken_for_the_deleter(void **state)
{
    struct sent value, delete, sent;
    (void)state;
    write_key(&ann, "a", &value);
    take(&watcher, &value);
    write_key(&ann, NULL, &delete);
    write_key(&bob, "b", &sent);
    write_key(&bob, NULL, &sent);
    take(&bob, &value);
    take(&bob, &delete);
    compare_twice(&bob);
    struct br_kv_state whole = {.key = key(), .writes = &sent.write, .write_count = 1, .context = &bob.context};
    uint32_t tombstone = br_kv_store_find_dot(&bob, br_kv_store_find(&bob, key()), sent.write.dot);
    br_kv_store_export(&bob, tombstone, 0, &sent.write, sent.past);
    assert_int_equal(br_kv_store_merge_key(&watcher, &whole, 0, &merged), 0);
    assert_heard("[put ->a by a11 at 1, write][delete a>- by 0 at 0, comparison]");
}

/* A member of 0.7 that turns Bob's replaced value into a tombstone leaves his attribute on it. */
static void test_the_writer_of_a_replaced_value_is_not_taken_for_its_deleter(void **state)
{
    struct sent first, second;
    (void)state;
    write_key(&ann, "a", &first);
    take(&bob, &first);
    write_key(&bob, "b", &second);
    second.write.is_delete = true;
    second.write.value = br_bytes(NULL, 0);
    take(&watcher, &first);
    take(&watcher, &second);
    assert_heard("[put ->a by a11 at 1, write][delete a>- by 0 at 2, write]");
}

static void test_an_expiry_is_told_and_the_later_removal_is_not(void **state)
{
    struct sent lasting, expiring, removal;
    (void)state;
    write_key(&ann, "a", &lasting);
    write_with_ttl(&bob, "b", 1000, &expiring);
    write_key(&bob, NULL, &removal);
    take(&watcher, &lasting);
    take(&watcher, &expiring);
    heard[0] = 0;
    assert_int_equal(br_kv_store_expire(&watcher, first_sibling(&watcher)), 0);
    take(&watcher, &removal);
    assert_heard("[delete b>a by 0 at 0, expiry]");
}

static void test_a_loaded_value_keeps_its_writer_without_memory_and_is_not_told(void **state)
{
    struct sent sent, again;
    (void)state;
    write_key(&ann, "a", &sent);
    assert_int_equal(br_kv_store_load(&watcher, key(), &sent.write, 1, 0), 0);
    assert_null(br_kv_sibling_pending(br_kv_store_sibling(&watcher, first_sibling(&watcher))));
    br_kv_store_export(&watcher, first_sibling(&watcher), 0, &again.write, again.past);
    assert_int_equal(br_kv_read_writer(&again.write), ANN);
    assert_int_equal(br_kv_read_owner_life(again.past, again.write.past_count, again.write.dot).number, 0);
}

static void test_a_write_without_a_writer_gets_none_from_its_actor_or_the_replaced_value(void **state)
{
    struct sent sent;
    struct br_kv_put put = {.key = key(), .hlc = 9, .replaces_all = true};
    (void)state;
    write_key(&ann, "a", &sent);
    assert_int_equal(br_kv_store_put(&ann, &put, 0, &sent.write, sent.past, &merged), 0);
    assert_int_equal(br_kv_read_writer(&sent.write), 0);
    assert_int_equal(br_kv_store_writer(&ann, first_sibling(&ann)), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_each_write_is_told_once_with_the_old_value_the_new_one_and_its_writer),
        TEST(test_a_concurrent_write_that_loses_changes_no_winner),
        TEST(test_a_comparison_names_the_deleter_only_while_the_tombstone_exists),
        TEST(test_a_tombstone_names_its_writer_also_after_further_comparisons),
        TEST(test_the_writer_of_a_concurrent_delete_is_not_taken_for_the_deleter),
        TEST(test_the_writer_of_a_replaced_value_is_not_taken_for_its_deleter),
        TEST(test_an_expiry_is_told_and_the_later_removal_is_not),
        TEST(test_a_loaded_value_keeps_its_writer_without_memory_and_is_not_told),
        TEST(test_a_write_without_a_writer_gets_none_from_its_actor_or_the_replaced_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
