/* What a member that starts from its disk answers about those that it finds missing. Each member has one service. */
#include "base/bytes.h"
#include "engine/engine.h"
#include "module/service/scene.h"
#include "member/cause.h"

#include <bruit/kv.h>
#include <bruit/service.h>
#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define WALL (1700000000 * S)

static struct world *w;

static void start(uint32_t index)
{
    struct world_node *node = &w->nodes[index];
    struct bruit_service service = {.struct_size = sizeof service, .id = node->name, .name = node->name};
    assert_int_equal(world_start(w, index), 0);
    for (int is_of_kv = 1; is_of_kv >= 0; is_of_kv--) {
        if (!is_of_kv)
            assert_int_equal(bruit_status_keep(node->engine, WALL + w->now, w->now), 0);
        for (size_t i = 0; i < node->record_count; i++) {
            const struct world_record *r = &node->records[i];
            struct bruit_bytes key = br_bytes(r->bytes, r->key_size);
            struct bruit_bytes value = br_bytes(r->bytes + r->key_size, r->value_size);
            if (r->is_of_kv == is_of_kv)
                assert_int_equal((is_of_kv ? bruit_kv_load : bruit_status_load)(node->engine, key, value), 0);
        }
    }
    assert_int_equal(bruit_service_put(node->engine, &service, w->now), 0);
    world_settle(w, index);
}

/* The members from `first` to `last` announce a restart together, and end. */
static void stop(uint32_t first, uint32_t last)
{
    for (uint32_t i = first; i <= last; i++) {
        assert_int_equal(bruit_announce_restart(w->nodes[i].engine, w->now), 0);
        world_settle(w, i);
    }
    world_run(w, BRUIT_RESTART_LEAD);
    for (uint32_t i = first; i <= last; i++)
        world_kill(w, i);
}

static int set_up(void **state)
{
    (void)state;
    w = service_world();
    w->has_disks = w->config.has_store = true;
    for (uint32_t i = 0; i < 3; i++) {
        start(world_add(w));
        assert_true(i == 0 || world_join(w, i, 0) == 0);
    }
    world_run(w, 10 * S);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static int count_passing(uint32_t node, const char *name)
{
    return bruit_service_count(w->nodes[node].engine, name, BRUIT_HEALTH_PASSING);
}

/* Until `node` is synced its reads wait. Then they give `count`. */
static void assert_count_stays(uint32_t node, const char *name, int count, bruit_time duration)
{
    for (bruit_time end = w->now + duration; w->now < end; world_run(w, 10 * MS))
        if (bruit_service_is_synced(w->nodes[node].engine))
            assert_int_equal(count_passing(node, name), count);
    assert_int_equal(count_passing(node, name), count);
}

static void test_the_first_back_from_an_announced_restart_of_all_deny_no_service_for_5_s(void **state)
{
    (void)state;
    stop(0, 2);
    start(0);
    start(1);
    assert_count_stays(0, "n2", BRUIT_EUNREACHABLE, 4900 * MS);
    assert_int_equal(count_passing(1, "n2"), BRUIT_EUNREACHABLE);
    assert_int_equal(count_passing(0, "n1"), 1);
    world_run(w, S);
    assert_int_equal(count_passing(0, "n2"), 0);
    assert_int_equal(count_passing(1, "n2"), 0);
}

/* n1 starts while n2 is away already, and has heard its announcement. */
static void test_a_rolling_restart_fails_no_read(void **state)
{
    (void)state;
    stop(1, 2);
    start(1);
    assert_count_stays(1, "n2", 1, S);
    assert_int_equal(bruit_service_cut_since(w->nodes[1].engine), BRUIT_NEVER);
    start(2);
    assert_count_stays(1, "n2", 1, S);
    assert_int_equal(bruit_service_cut_since(w->nodes[2].engine), BRUIT_NEVER);
}

static void test_a_restart_beside_a_member_that_has_long_been_away_fails_no_read(void **state)
{
    (void)state;
    stop(2, 2);
    world_run(w, 60 * S);
    stop(1, 1);
    start(1);
    assert_count_stays(1, "n2", 0, S);
    assert_int_equal(bruit_service_cut_since(w->nodes[1].engine), BRUIT_NEVER);
}

static void test_the_doubt_after_a_restart_ends_when_the_last_member_is_back(void **state)
{
    (void)state;
    stop(0, 2);
    start(0);
    start(1);
    world_run(w, S);
    assert_int_not_equal(bruit_service_cut_since(w->nodes[0].engine), BRUIT_NEVER);
    start(2);
    world_run(w, S);
    assert_int_equal(bruit_service_cut_since(w->nodes[0].engine), BRUIT_NEVER);
}

/* ---- a crash whose cause comes late ---- */

static void tell_n0_of_the_end_of_n2(uint8_t cause)
{
    struct br_dead dead = {.incarnation = world_incarnation_of(w, 0, "n2"),
                           .node = bruit_text("n2"),
                           .from = bruit_text("n1"),
                           .cause = cause};
    assert_int_equal(br_claim_dead(w->nodes[0].engine, &dead), 0);
    world_settle(w, 0);
}

static void test_a_crash_after_a_hang_brings_no_service_back(void **state)
{
    (void)state;
    world_pause(w, 2);
    world_run(w, MS);
    tell_n0_of_the_end_of_n2(br_cause_make(BRUIT_CAUSE_STALLED, 0));
    world_run(w, S);
    tell_n0_of_the_end_of_n2(br_cause_make(BRUIT_CAUSE_CRASHED, BRUIT_EVIDENCE_REFUSED));
    assert_count_stays(0, "n2", 0, 2 * S);
}

/* ---- a restart that a cut hides ---- */

static void await_suspicion_of_n2(void)
{
    assert_true(world_wait_state(w, 0, 2, BRUIT_SUSPECT, 30 * S));
}

static void cut_n0_off(void)
{
    world_cut(w, 0, 1, true);
    world_cut(w, 0, 2, true);
}

/* n2 announces a restart, and comes back on the other side of a cut that begins as n0 suspects it. */
static void lose_n2_in_its_restart(void)
{
    stop(2, 2);
    await_suspicion_of_n2();
    cut_n0_off();
    start(2);
    world_run(w, 15 * S);
    assert_true(bruit_is_cut_off(w->nodes[0].engine));
    assert_int_equal(count_passing(1, "n2"), 1);
}

static void test_a_restart_that_fails_just_before_a_cut_is_known_may_have_ended_beyond_it(void **state)
{
    (void)state;
    lose_n2_in_its_restart();
    assert_int_equal(count_passing(0, "n2"), BRUIT_EUNREACHABLE);
}

static void test_a_restart_that_had_long_failed_stays_critical_in_a_cut(void **state)
{
    (void)state;
    stop(2, 2);
    world_run(w, 60 * S);
    cut_n0_off();
    world_run(w, 15 * S);
    assert_true(bruit_is_cut_off(w->nodes[0].engine));
    assert_int_equal(count_passing(0, "n2"), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_first_back_from_an_announced_restart_of_all_deny_no_service_for_5_s),
        TEST(test_a_rolling_restart_fails_no_read),
        TEST(test_a_restart_beside_a_member_that_has_long_been_away_fails_no_read),
        TEST(test_the_doubt_after_a_restart_ends_when_the_last_member_is_back),
        TEST(test_a_crash_after_a_hang_brings_no_service_back),
        TEST(test_a_restart_that_fails_just_before_a_cut_is_known_may_have_ended_beyond_it),
        TEST(test_a_restart_that_had_long_failed_stays_critical_in_a_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
