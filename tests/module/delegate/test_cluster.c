/* Members of a memberlist cluster exchange broadcasts and state as bare bytes. */
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static char states[3][2][16]; /* the last that each member got: from another sync, and from a join */

static void hear(struct world *w, uint32_t node, const struct bruit_event *event)
{
    (void)w;
    if (event->type == BRUIT_EVENT_DELEGATE_STATE)
        (void)snprintf(states[node][event->changes], sizeof states[0][0], "%.*s", (int)event->data.size,
                       (const char *)event->data.data);
}

static struct world *strangers(void)
{
    static const struct bruit_module *const modules[] = {&bruit_delegate_module, &bruit_direct_module};
    struct world *w = world_new(7);
    w->hears = hear;
    bruit_config_memberlist(&w->config);
    for (uint32_t i = 0; i < 3; i++) {
        world_add(w);
        w->nodes[i].config.modules = modules;
        w->nodes[i].config.module_count = 2;
        assert_int_equal(world_start(w, i), 0);
    }
    memset(states, 0, sizeof states);
    return w;
}

static void test_syncs_carry_the_newest_state_to_members_that_have_one(void **state)
{
    struct world *w = strangers();
    (void)state;
    assert_int_equal(bruit_delegate_set_state(w->nodes[0].engine, bruit_text("old")), 0);
    assert_int_equal(bruit_delegate_set_state(w->nodes[1].engine, bruit_text("")), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, BRUIT_SECOND);
    assert_string_equal(states[1][1], "old");
    assert_int_equal(bruit_delegate_set_state(w->nodes[0].engine, bruit_text("newer")), 0);
    world_run(w, 600 * BRUIT_SECOND);
    assert_string_equal(states[0][0], "");
    assert_string_equal(states[1][0], "newer");
    assert_string_equal(states[2][0], "");
    world_free(w);
}

static int broadcast(struct world *w, const char *name, const char *message)
{
    return bruit_delegate_broadcast(w->nodes[0].engine, bruit_text(name), bruit_text(message), w->now);
}

static void test_a_broadcast_arrives_unchanged_or_is_refused(void **state)
{
    char large[1500] = "";
    struct world *w = strangers();
    struct bruit_direct_message message;
    (void)state;
    memset(large, 'x', sizeof large - 1);
    assert_int_equal(bruit_direct_listen(w->nodes[1].engine, true, w->now), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    assert_int_equal(broadcast(w, "", "news"), 0);
    world_settle(w, 0);
    world_run(w, 2 * BRUIT_SECOND);
    assert_true(bruit_direct_next(w->nodes[1].engine, &message, w->now));
    assert_int_equal(message.payload.size, 4);
    assert_memory_equal(message.payload.data, "news", 4);
    assert_int_equal(broadcast(w, "", ""), BRUIT_EINVAL);
    assert_int_equal(broadcast(w, "", large), BRUIT_ETOOBIG);
    for (int i = 0; i < BRUIT_QUEUE_MAX; i++)
        assert_int_equal(broadcast(w, "", "more"), 0);
    assert_int_equal(broadcast(w, "", "more"), BRUIT_EFULL);
    world_free(w);
}

/* In a Serf cluster the first byte would select a module. */
static void test_a_broadcast_may_begin_with_any_byte(void **state)
{
    struct world *w = strangers();
    struct bruit_direct_message message;
    (void)state;
    assert_int_equal(bruit_direct_listen(w->nodes[1].engine, true, w->now), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    for (unsigned first = 0; first < 256; first++) {
        const uint8_t bytes[] = {(uint8_t)first, 1, 2};
        unsigned copies = 0;
        assert_int_equal(bruit_delegate_broadcast(w->nodes[0].engine, bruit_text(""),
                                                  (struct bruit_bytes){bytes, sizeof bytes}, w->now),
                         0);
        world_settle(w, 0);
        world_run(w, 2 * BRUIT_SECOND);
        for (; bruit_direct_next(w->nodes[1].engine, &message, w->now); copies++)
            assert_memory_equal(message.payload.data, bytes, sizeof bytes);
        if (copies == 0)
            fail_msg("a broadcast that begins with %u is lost", first);
    }
    world_free(w);
}

/* A member that is still alone changes one value more often than the queue has places. */
static void test_a_broadcast_replaces_the_waiting_one_of_its_name(void **state)
{
    struct world *w = strangers();
    struct bruit_direct_message message;
    bool has_arrived[256] = {false};
    (void)state;
    assert_int_equal(broadcast(w, "other", "o"), 0);
    for (int i = 0; i < 70000; i++) {
        assert_int_equal(broadcast(w, "color", "r"), 0);
        if (i % 1000 == 0)
            world_settle(w, 0);
    }
    for (int i = 2; i < BRUIT_QUEUE_MAX; i++)
        assert_int_equal(broadcast(w, "", "-"), 0);
    assert_int_equal(broadcast(w, "third", "t"), BRUIT_EFULL);
    assert_int_equal(broadcast(w, "color", "b"), 0);
    assert_int_equal(bruit_direct_listen(w->nodes[1].engine, true, w->now), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    for (int i = 0; i < 300; i++) {
        world_run(w, 100 * BRUIT_MILLISECOND);
        while (bruit_direct_next(w->nodes[1].engine, &message, w->now))
            has_arrived[message.payload.data[0]] = true;
    }
    assert_true(has_arrived['o'] && has_arrived['b']);
    assert_false(has_arrived['r'] || has_arrived['t']);
    assert_int_equal(broadcast(w, "color", "g"), 0); /* still waits when the engine is freed */
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_syncs_carry_the_newest_state_to_members_that_have_one),
        cmocka_unit_test(test_a_broadcast_arrives_unchanged_or_is_refused),
        cmocka_unit_test(test_a_broadcast_may_begin_with_any_byte),
        cmocka_unit_test(test_a_broadcast_replaces_the_waiting_one_of_its_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
