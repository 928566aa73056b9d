/* Values that exist and yet do not show at some member: they are too large for it, or their owner is away. */
#include "module/kv_hidden.h"
#include "module/kv_version.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND

static uint8_t large[BRUIT_KV_VALUE_MAX + 1];

/* The newcomer would reject a whole message with the large value, and the small ones with it. */
static void test_a_newcomer_that_holds_only_small_values_gets_those_and_is_reported(void **state)
{
    struct bruit_kv_options options;
    struct bruit_kv_entry entry;
    struct bruit_bytes key = bruit_text("large"), largest_small = {large, BRUIT_KV_VALUE_MAX};
    char why[300];
    (void)state;
    bruit_kv_options_default(&options);
    options.value_max = BRUIT_KV_LARGE_VALUE_MAX;
    struct world *w = kv_cluster_with(1, 1, &options, false);
    struct bruit_engine *engine = w->nodes[0].engine;
    assert_int_equal(bruit_kv_put(engine, key, (struct bruit_bytes){large, sizeof large}, NULL, NULL, w->now), 0);
    assert_int_equal(bruit_kv_put(engine, bruit_text("small"), largest_small, NULL, NULL, w->now), 0);
    world_run(w, 10 * S);
    kv_options = NULL;
    kv_start(w, world_add(w));
    world_run(w, 20 * S);

    assert_int_equal(bruit_kv_get(w->nodes[1].engine, bruit_text("small"), 0, &entry), 0);
    assert_int_equal(bruit_kv_get(w->nodes[1].engine, key, 0, &entry), BRUIT_ENOENT);
    assert_int_equal(bruit_kv_get(engine, key, 0, &entry), 0);
    assert_int_equal(kv_drops(w, 1, BRUIT_DROP_MALFORMED) + kv_drops(w, 1, BRUIT_DROP_KV_FULL), 0);
    assert_int_equal(kv_stat(w, 0).full_member, bruit_member_find(engine, bruit_text("n1")));
    assert_int_equal(kv_stat(w, 0).full_limit, BRUIT_KV_LIMIT_MEMORY);
    assert_int_equal(world_traced(w, 0, "it cannot hold values above 64 KiB"), 1);

    assert_int_equal(bruit_kv_check(engine, key, largest_small, why, sizeof why), 0);
    assert_int_equal(bruit_kv_check(engine, key, (struct bruit_bytes){large, sizeof large}, why, sizeof why),
                     BRUIT_ETOOBIG);
    assert_non_null(strstr(why, "the value is too large for the member n1, which holds 65536 bytes at most"));
    world_free(w);
}

static const char *deletable_keys(const struct bruit_engine *engine, const char *prefix)
{
    static char text[64];
    struct bruit_bytes key = bruit_text("");
    text[0] = 0;
    while ((key = br_kv_next_deletable(engine, bruit_text(prefix), key)).size > 0) {
        assert_true(br_kv_is_deletable(engine, key));
        strncat(text, (const char *)key.data, key.size);
    }
    return text;
}

static void test_the_values_of_an_absent_owner_are_counted_and_can_be_deleted(void **state)
{
    struct bruit_kv_write owned = {.struct_size = sizeof owned, .lifetime = BRUIT_KV_OWNED};
    struct bruit_kv_entry entry;
    (void)state;
    struct world *w = kv_cluster(1, 3);
    const struct bruit_engine *engine = w->nodes[0].engine;
    assert_int_equal(kv_put_how(w, 2, "a1", "theirs", &owned, NULL), 0);
    assert_int_equal(kv_put_how(w, 2, "a2", "theirs", &owned, NULL), 0);
    assert_int_equal(kv_put_how(w, 0, "a3", "ours", &owned, NULL), 0);
    assert_int_equal(kv_put_how(w, 1, "a4", "present", &owned, NULL), 0);
    kv_put(w, 1, "a5", "deleted");
    kv_put(w, 1, "b1", "plain");
    kv_delete(w, 1, "a5");
    world_run(w, 2 * S);
    assert_int_equal(br_kv_count_hidden(engine), 0);
    assert_int_equal(bruit_kv_get(engine, bruit_text("a1"), 0, &entry), 0);
    assert_int_equal(br_kv_shown_version(engine, bruit_text("a1")), entry.version);

    world_kill(w, 2);
    for (unsigned second = 0; second < 120 && kv_get(w, 0, "a2") != NULL; second++)
        world_run(w, S);
    assert_int_equal(br_kv_count_hidden(engine), 2);
    assert_int_equal(br_kv_shown_version(engine, bruit_text("a1")) + br_kv_shown_version(engine, bruit_text("c")), 0);
    assert_string_equal(deletable_keys(engine, "a"), "a1a2a3a4");
    assert_false(br_kv_is_deletable(engine, bruit_text("a5")) || br_kv_is_deletable(engine, bruit_text("c")));
    kv_delete(w, 0, "a1");
    assert_int_equal(br_kv_count_hidden(engine), 1);
    assert_string_equal(deletable_keys(engine, ""), "a2a3a4b1");
    assert_false(br_kv_is_too_small(engine));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_newcomer_that_holds_only_small_values_gets_those_and_is_reported),
        cmocka_unit_test(test_the_values_of_an_absent_owner_are_counted_and_can_be_deleted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
