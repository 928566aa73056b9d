/* A list searches the order of names once for each key that it shows, however many others are deleted or hidden. */
#include "module/kv/store/order.h"
#include "module/kv_hidden.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define COUNT 300

static unsigned searches;

__typeof__(br_kv_order_after) __real_br_kv_order_after, __wrap_br_kv_order_after;

uint32_t __wrap_br_kv_order_after(const struct br_kv_order *order, const struct br_kv_slots *keys,
                                  struct bruit_bytes name, bool or_equal)
{
    searches++;
    return __real_br_kv_order_after(order, keys, name, or_equal);
}

static const char *key_of(unsigned number)
{
    static char key[16];
    (void)snprintf(key, sizeof key, "a/%03u", number);
    return key;
}

/* The number of keys that n0 lists. */
static unsigned list_cheaply(const struct world *w)
{
    unsigned count = 0;
    searches = 0;
    for (struct bruit_kv_entry entry = {0}; bruit_kv_list(w->nodes[0].engine, bruit_text("a/"), entry.key, &entry);)
        count++;
    assert_int_equal(searches, count + 1);
    return count;
}

static unsigned count_deletable(const struct world *w)
{
    unsigned count = 0;
    searches = 0;
    for (struct bruit_bytes key = {0};
         (key = br_kv_next_deletable(w->nodes[0].engine, bruit_text("a/"), key)).size > 0;)
        count++;
    assert_true(searches <= 2 * (count + 1));
    return count;
}

static void test_deleted_keys_cost_nothing(void **state)
{
    (void)state;
    struct world *w = kv_cluster(1, 1);
    for (unsigned i = 0; i < COUNT; i++)
        kv_put(w, 0, key_of(i), "value");
    for (unsigned i = 0; i < COUNT; i++)
        if (i != 100)
            kv_delete(w, 0, key_of(i));
    assert_int_equal(kv_stat(w, 0).tombstones, COUNT - 1);
    assert_int_equal(list_cheaply(w), 1);
    assert_int_equal(count_deletable(w), 1);
    kv_put(w, 0, key_of(200), "again");
    assert_int_equal(list_cheaply(w), 2);
    world_free(w);
}

/* The writer has crashed, so nobody deletes its keys yet. */
static void test_hidden_and_expired_keys_cost_nothing(void **state)
{
    struct bruit_kv_write owned = {.struct_size = sizeof owned, .lifetime = BRUIT_KV_OWNED};
    struct bruit_kv_write brief = {.struct_size = sizeof brief, .lifetime = BRUIT_KV_EXPIRES, .ttl = 10 * S};
    (void)state;
    struct world *w = kv_cluster(1, 3);
    for (unsigned i = 0; i < COUNT; i++)
        assert_int_equal(kv_put_how(w, 2, key_of(i), "value", i % 3 == 0 ? &brief : &owned, NULL), 0);
    kv_put(w, 1, key_of(COUNT), "plain");
    world_run(w, 5 * S);
    assert_int_equal(list_cheaply(w), COUNT + 1);
    world_kill(w, 2);
    world_run(w, 6 * S);
    assert_int_equal(count_deletable(w), COUNT / 3 * 2 + 1);
    for (unsigned second = 0; second < 120 && br_kv_count_hidden(w->nodes[0].engine) < COUNT / 3 * 2; second++)
        world_run(w, S);
    assert_int_equal(list_cheaply(w), 1);
    assert_int_equal(count_deletable(w), COUNT / 3 * 2 + 1);
    kv_put(w, 0, key_of(1), "over a hidden value");
    assert_int_equal(list_cheaply(w), 2);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_deleted_keys_cost_nothing),
        cmocka_unit_test(test_hidden_and_expired_keys_cost_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
