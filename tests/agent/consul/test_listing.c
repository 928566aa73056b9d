/* Clients write between the steps of a copy. The copy must still end, and then equal the store. */
#include "agent/consul/listing.h"
#include "agent/consul/consul.h"
#include "agent/http/connection.h"
#include "agent/http/target.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEY_COUNT 2000
#define CHANGES_KEPT 128

/* After each step one key goes, and `appended` keys come. Returns the number of steps. */
static uint32_t copy_beside_writes(const char *target, uint32_t appended, size_t *row_count)
{
    static struct br_agent agent;
    static struct br_consul consul;
    static struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.changes_max = CHANGES_KEPT;
    struct world *w = kv_cluster_with(1, 1, &options, false);
    struct br_http_connection connection = {
        .request = {.agent = &agent, .state = &consul, .rest = "key-", .status = 200}};
    struct br_listing *listing = calloc(1, sizeof *listing);
    uint32_t steps = 0;
    agent.engine = w->nodes[0].engine;
    assert_true(listing != NULL && br_http_target_parse(&connection.target, target));
    kv_put_many(w, 0, 0, KEY_COUNT, 1);
    for (; br_listing_copy(listing, &connection.request) && !listing->is_copied; steps++) {
        char key[16];
        assert_true(steps < 100);
        (void)snprintf(key, sizeof key, "key-%07u", steps);
        kv_delete(w, 0, key);
        kv_put_many(w, 0, KEY_COUNT + steps * appended, appended, 1);
    }
    assert_true(listing->is_copied);
    *row_count = listing->count;
    br_listing_free(listing);
    br_blob_release(&connection.target);
    world_free(w);
    return steps + 1;
}

static void test_a_writer_that_appends_does_not_outrun_the_walk(void **state)
{
    (void)state;
    size_t count;
    uint32_t steps = copy_beside_writes("/?recurse", 100, &count);
    assert_in_range(steps, 20, 40);
    assert_int_equal(count, KEY_COUNT + (steps - 1) * 99);
}

static void test_a_copy_ends_although_each_step_misses_changes(void **state)
{
    (void)state;
    size_t count;
    assert_int_equal(copy_beside_writes("/?recurse", CHANGES_KEPT + 1, &count), 3);
    assert_int_equal(count, KEY_COUNT + 2 * CHANGES_KEPT);
}

static void test_a_folder_costs_one_visit(void **state)
{
    (void)state;
    size_t count;
    assert_int_equal(copy_beside_writes("/?keys&separator=00", 0, &count), 1);
    assert_int_equal(count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_writer_that_appends_does_not_outrun_the_walk),
        cmocka_unit_test(test_a_copy_ends_although_each_step_misses_changes),
        cmocka_unit_test(test_a_folder_costs_one_visit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
