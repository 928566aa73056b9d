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

static void test_a_broadcast_arrives_unchanged_or_is_refused(void **state)
{
    static const uint8_t large[1500];
    struct world *w = strangers();
    struct bruit_engine *sender = w->nodes[0].engine;
    struct bruit_direct_message message;
    (void)state;
    assert_int_equal(bruit_direct_listen(w->nodes[1].engine, true, w->now), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    assert_int_equal(bruit_delegate_broadcast(sender, bruit_text("news"), w->now), 0);
    world_settle(w, 0);
    world_run(w, 2 * BRUIT_SECOND);
    assert_true(bruit_direct_next(w->nodes[1].engine, &message, w->now));
    assert_int_equal(message.payload.size, 4);
    assert_memory_equal(message.payload.data, "news", 4);
    assert_int_equal(bruit_delegate_broadcast(sender, bruit_text(""), w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_delegate_broadcast(sender, (struct bruit_bytes){large, sizeof large}, w->now),
                     BRUIT_ETOOBIG);
    for (int i = 0; i < BRUIT_QUEUE_MAX; i++)
        assert_int_equal(bruit_delegate_broadcast(sender, bruit_text("more"), w->now), 0);
    assert_int_equal(bruit_delegate_broadcast(sender, bruit_text("more"), w->now), BRUIT_EFULL);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_syncs_carry_the_newest_state_to_members_that_have_one),
        cmocka_unit_test(test_a_broadcast_arrives_unchanged_or_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
