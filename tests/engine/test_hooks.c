/* A program decides about single members through the hooks of its environment. n0 has the hooks. */
#include "base/bytes.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND

static bool is_marked(const struct bruit_member *member)
{
    return br_bytes_equal(member->meta, bruit_text("marked"));
}

/* Three members, of which n2 is marked and has joined n1. n0 is still alone. */
static struct world *start_three(struct bruit_env hooks, int detector)
{
    struct world *w = world_new(1);
    w->config.detector = (enum bruit_detector)detector;
    bruit_config_standard_modules(&w->config);
    w->nodes[world_add(w)].env = hooks;
    world_add(w);
    w->nodes[world_add(w)].config.meta = bruit_text("marked");
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(world_start(w, i), 0);
    assert_int_equal(world_join(w, 2, 1), 0);
    world_run(w, 5 * S);
    return w;
}

static const char *refuse_marked(void *context, const struct bruit_member *member)
{
    assert_string_equal(((struct world_node *)context)->name, "n0");
    assert_int_equal(member->addr.port, 7946);
    return is_marked(member) ? "another datacenter" : NULL;
}

static const char *refuse_merge_of_marked(void *context, const struct bruit_member *member, size_t index)
{
    if (is_marked(member))
        assert_int_equal(index, 1); /* n1 lists itself first */
    return refuse_marked(context, member);
}

static void test_a_refused_member_stays_out_and_a_refused_update_is_ignored(void **state)
{
    (void)state;
    for (int detector = 0; detector < 2; detector++) {
        struct world *w = start_three((struct bruit_env){.check_member = refuse_marked}, detector);
        struct bruit_engine *engine = w->nodes[0].engine;
        struct bruit_member n1;
        world_join(w, 0, 1);
        world_run(w, 90 * S);
        assert_int_equal(world_state(w, 0, 1), BRUIT_ALIVE);
        assert_int_equal(world_state(w, 0, 2), WORLD_UNKNOWN);
        assert_true(world_stats(w, 0).drops[BRUIT_DROP_VETOED] > 0);
        assert_true(world_expect_trace(w, 0, "another datacenter"));

        assert_int_equal(bruit_set_meta(w->nodes[1].engine, bruit_text("marked"), w->now), 0);
        world_settle(w, 1);
        world_run(w, 5 * S);
        assert_int_equal(bruit_member_get(engine, bruit_member_find(engine, bruit_text("n1")), &n1), 0);
        assert_false(is_marked(&n1));
        world_free(w);
    }
}

static void test_one_refusal_cancels_the_whole_merge_in_either_direction(void **state)
{
    (void)state;
    for (int run = 0; run < 4; run++) {
        struct world *w = start_three((struct bruit_env){.check_merge = refuse_merge_of_marked}, run / 2);
        bool is_inbound = run % 2;
        w->loss = 1000; /* gossip is no merge */
        world_join(w, is_inbound, !is_inbound);
        world_run(w, 20 * BRUIT_MILLISECOND);
        assert_int_equal(bruit_member_count(w->nodes[0].engine), 1);
        assert_true(world_expect_trace(w, 0, "was not merged: another datacenter"));
        if (!is_inbound) {
            const struct world_event *done = world_last_event(w, 0, BRUIT_EVENT_JOIN_DONE);
            assert_int_equal(done->error, BRUIT_EREFUSED);
            assert_string_equal(done->text, "another datacenter");
        }
        world_free(w);
    }
}

static void test_the_name_rule_applies_to_ourselves_too(void **state)
{
    struct world *w = world_new(1);
    struct world_node *node = &w->nodes[world_add(w)];
    char letters[129];
    (void)state;
    memset(letters, 'z', sizeof letters);
    assert_null(bruit_member_check_name(NULL, &(struct bruit_member){.name = br_bytes(letters, 128)}));
    assert_non_null(bruit_member_check_name(NULL, &(struct bruit_member){.name = br_bytes(letters, 129)}));
    node->env.check_member = bruit_member_check_name;
    node->config.name = bruit_text("web_1");
    assert_int_equal(world_start(w, 0), BRUIT_EINVAL);
    assert_true(world_expect_trace(w, 0, "only ASCII letters"));
    node->config.name = bruit_text("Web-1.example");
    assert_int_equal(world_start(w, 0), 0);
    world_free(w);
}

static bool ping_unmarked(void *context, const struct bruit_member *member)
{
    (void)context;
    return !is_marked(member);
}

/* All datagrams are lost, so only a ping over a stream keeps a member from suspicion. */
static void test_one_member_gets_no_stream_pings(void **state)
{
    struct world *w = start_three((struct bruit_env){.wants_stream_ping = ping_unmarked}, BRUIT_DETECTOR_SWIM);
    (void)state;
    world_join(w, 0, 1);
    assert_true(world_wait_all_alive(w, 10 * S));
    w->loss = 1000;
    world_run(w, 20 * S);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_MEMBER, "n1", BRUIT_CHANGE_SUSPECTED), 0);
    assert_true(world_events(w, 0, BRUIT_EVENT_MEMBER, "n2", BRUIT_CHANGE_SUSPECTED) > 0);
    world_free(w);
}

static bruit_time forget_marked_early(void *context, const struct bruit_member *member, bruit_time usual)
{
    (void)context;
    assert_int_equal(member->state, BRUIT_DEAD);
    return is_marked(member) ? 300 * S : usual;
}

static void test_one_failed_member_is_reaped_early(void **state)
{
    struct world *w = start_three((struct bruit_env){.reconnect_timeout = forget_marked_early}, BRUIT_DETECTOR_SWIM);
    struct bruit_status_member member;
    (void)state;
    world_join(w, 0, 1);
    assert_true(world_wait_all_alive(w, 10 * S));
    world_kill(w, 1);
    world_kill(w, 2);
    assert_true(world_wait_state(w, 0, 2, BRUIT_DEAD, 120 * S));
    world_run(w, 298 * S);
    assert_int_equal(bruit_status_count(w->nodes[0].engine), 3);
    world_run(w, 120 * S);
    assert_int_equal(bruit_status_find(w->nodes[0].engine, bruit_text("n1"), &member), 0);
    assert_int_equal(bruit_status_find(w->nodes[0].engine, bruit_text("n2"), &member), BRUIT_ENOENT);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_refused_member_stays_out_and_a_refused_update_is_ignored),
        cmocka_unit_test(test_one_refusal_cancels_the_whole_merge_in_either_direction),
        cmocka_unit_test(test_the_name_rule_applies_to_ourselves_too),
        cmocka_unit_test(test_one_member_gets_no_stream_pings),
        cmocka_unit_test(test_one_failed_member_is_reaped_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
