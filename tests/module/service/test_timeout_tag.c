/* A member with the tag rc_tm is forgotten sooner. Its ephemeral keys go sooner only if it has crashed. */
#include "codec/serf.h"
#include "module/kv/core.h"
#include "module/service/scene.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define SPOT 4 /* the last of five members; it has the tag, a service and an ephemeral key */

static struct world *w;

static void set_tag(const char *timeout)
{
    uint8_t bytes[BRUIT_META_MAX];
    struct br_writer meta;
    br_writer_init(&meta, bytes, sizeof bytes);
    assert_int_equal(br_serf_tags_encode(&meta, &(struct br_serf_tag){bruit_text("rc_tm"), bruit_text(timeout)}, 1), 0);
    assert_int_equal(bruit_set_meta(w->nodes[SPOT].engine, br_writer_bytes(&meta), w->now), 0);
    world_settle(w, SPOT);
    world_run(w, 5 * S);
}

static int set_up(void **state)
{
    (void)state;
    struct bruit_service service = {.struct_size = sizeof service, .id = "web", .name = "web"};
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_OWNED};
    w = service_world();
    world_cluster(w, 5);
    assert_true(world_wait_all_alive(w, 10 * S));
    world_run(w, 5 * S);
    assert_int_equal(bruit_service_put(w->nodes[SPOT].engine, &service, w->now), 0);
    assert_int_equal(kv_put_how(w, SPOT, "online", "yes", &how, NULL), 0);
    set_tag("0.5m10s");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

/* world_kill() alone resets the links, as a firewall might. A kernel closes them. */
static void crash(void)
{
    world_kill(w, SPOT);
    for (size_t i = 0, count = w->line_count; i < count; i++)
        for (int side = 0; side < 2; side++) {
            struct world_line *line = &w->lines[i];
            if (line->node[1 - side] != SPOT || !line->is_open[side])
                continue;
            line->is_open[side] = false;
            assert_int_equal(bruit_stream_closed(w->nodes[line->node[side]].engine, line->stream[side], 0, w->now), 0);
            world_settle(w, line->node[side]);
        }
}

static bool is_listed(uint32_t node)
{
    struct bruit_status_member member;
    return bruit_status_find(w->nodes[node].engine, bruit_text("n4"), &member) == 0;
}

static bool holds_key(uint32_t node)
{
    return br_kv_of(w->nodes[node].engine)->store.owned_count > 0;
}

static bool holds_service(uint32_t node)
{
    return br_kv_reserved_exists(br_kv_of(w->nodes[node].engine));
}

static void test_a_crashed_member_goes_with_all_that_it_had(void **state)
{
    (void)state;
    crash();
    world_run(w, 39 * S);
    assert_true(is_listed(0));
    assert_int_equal(bruit_service_count(w->nodes[0].engine, "web", BRUIT_HEALTH_CRITICAL), 1);
    world_run(w, 30 * S);
    assert_false(is_listed(0));
    assert_int_equal(bruit_service_count(w->nodes[0].engine, "web", BRUIT_HEALTH_CRITICAL), 0);
    assert_true(holds_key(0));
    world_run(w, 5 * S);
    assert_false(holds_key(0));
    world_run(w, 200 * S);
    assert_false(holds_service(0));
}

static void test_the_keys_go_although_their_owner_is_forgotten_before_they_are_hidden(void **state)
{
    (void)state;
    set_tag("1ms");
    crash();
    world_run(w, 20 * S);
    assert_false(is_listed(0));
    assert_true(kv_has(w, 0, "online", "yes"));
    world_run(w, 80 * S);
    assert_false(holds_key(0));
}

static void test_a_partitioned_member_is_forgotten_and_returns_with_its_keys(void **state)
{
    (void)state;
    world_partition(w, SPOT, true);
    world_run(w, 400 * S);
    assert_false(is_listed(0));
    world_partition(w, SPOT, false);
    assert_true(world_wait_all_alive(w, 120 * S));
    world_run(w, 60 * S);
    assert_true(kv_has(w, 0, "online", "yes"));
    assert_int_equal(bruit_service_count(w->nodes[0].engine, "web", BRUIT_HEALTH_PASSING), 1);
}

static void test_an_announced_restart_is_no_crash(void **state)
{
    (void)state;
    assert_int_equal(bruit_announce_restart(w->nodes[SPOT].engine, w->now), 0);
    world_settle(w, SPOT);
    world_run(w, BRUIT_RESTART_LEAD);
    crash();
    world_run(w, 300 * S);
    assert_false(is_listed(0));
    assert_true(holds_key(0));
}

/* M94 */
static void test_a_minority_forgets_nothing(void **state)
{
    (void)state;
    world_partition(w, 2, true);
    world_run(w, 1200 * S);
    assert_true(is_listed(0) && holds_key(0) && holds_service(0));
}

/* E16 */
static void test_the_delete_after_a_crash_waits_for_a_majority(void **state)
{
    (void)state;
    crash();
    world_run(w, 5 * S);
    world_partition(w, 2, true);
    world_run(w, 300 * S);
    world_partition(w, 2, false);
    world_run(w, 59 * S);
    assert_true(holds_key(0) && holds_key(2));
    world_run(w, 180 * S);
    assert_false(holds_key(0));
}

static void test_a_newcomer_learns_the_timeout_with_the_failure(void **state)
{
    (void)state;
    world_partition(w, SPOT, true);
    world_run(w, 20 * S);
    world_kill(w, SPOT);
    uint32_t newcomer = world_add(w);
    kv_start(w, newcomer);
    world_run(w, 5 * S);
    assert_true(is_listed(newcomer));
    world_run(w, 40 * S);
    assert_false(is_listed(newcomer));
}

static void test_the_tag_cannot_lengthen_the_timeout(void **state)
{
    (void)state;
    struct bruit_status_options options;
    bruit_status_options_default(&options);
    options.reconnect_timeout = 20 * S;
    assert_int_equal(bruit_status_configure(w->nodes[0].engine, &options), 0);
    set_tag("2000000h");
    crash();
    world_run(w, 120 * S);
    assert_false(is_listed(0) || holds_key(0));
    assert_true(is_listed(1));
}

static void test_a_tag_that_is_no_duration_only_warns(void **state)
{
    (void)state;
    static const char *const texts[] = {"", "-5s", "1d", "99999999999999999999h", "60"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        set_tag(texts[i]);
        assert_int_equal(world_traced(w, SPOT, "rc_tm has no effect"), i + 1);
    }
    crash();
    world_run(w, 300 * S);
    assert_true(is_listed(0) && holds_key(0));
}

static void test_a_full_store_names_a_forgotten_member_whose_force_leave_makes_room(void **state)
{
    (void)state;
    struct bruit_engine *engine = w->nodes[0].engine;
    char why[BRUIT_KV_WHY_MAX];
    uint32_t request;
    world_partition(w, SPOT, true);
    world_run(w, 400 * S);
    assert_int_equal(bruit_kv_set_limits(engine, 1, 1000), 0);
    assert_int_equal(bruit_kv_check(engine, bruit_text("k"), bruit_text("v"), why, sizeof why), BRUIT_EFULL);
    assert_string_equal(why, "the store is full: keys_max is 1 keys: delete some. Hidden keys of failed members take "
                             "11 bytes in 1 keys: free them with a force-leave of each member, such as n4");
    assert_int_equal(bruit_force_leave(engine, bruit_text("n4"), false, &request, w->now), 0);
    kv_put(w, 0, "k", "v");
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_crashed_member_goes_with_all_that_it_had),
        TEST(test_the_keys_go_although_their_owner_is_forgotten_before_they_are_hidden),
        TEST(test_a_partitioned_member_is_forgotten_and_returns_with_its_keys),
        TEST(test_an_announced_restart_is_no_crash),
        TEST(test_a_minority_forgets_nothing),
        TEST(test_the_delete_after_a_crash_waits_for_a_majority),
        TEST(test_a_newcomer_learns_the_timeout_with_the_failure),
        TEST(test_the_tag_cannot_lengthen_the_timeout),
        TEST(test_a_tag_that_is_no_duration_only_warns),
        TEST(test_a_full_store_names_a_forgotten_member_whose_force_leave_makes_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
