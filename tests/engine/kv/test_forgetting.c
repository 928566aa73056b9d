/* The moment at which an actor is forgotten. test_horizon.c has the returns long after it. */
#include "module/kv/core.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MINUTE (60 * BRUIT_SECOND)
#define HORIZON (20 * MINUTE)

enum { WRITER = 2, AWAY = 3 };

static struct br_kv *kv_at(const struct world *w, uint32_t node)
{
    return br_kv_of(w->nodes[node].engine);
}

/* Only the stopped member AWAY still holds the last value of `*writer`, which stood for `age` and was just deleted. */
static struct world *delete_last_value(bruit_time age, uint64_t *writer)
{
    static struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.horizon = HORIZON;
    options.actors_kept = 0;
    struct world *w = kv_cluster_with(1, AWAY + 1, &options, true);
    kv_options = &options;
    kv_put(w, WRITER, "k", "old");
    *writer = kv_stat(w, WRITER).actor;
    world_run(w, age);
    world_kill(w, WRITER);
    world_kill(w, AWAY);
    kv_delete(w, 0, "k");
    return w;
}

/* A store is merged for a horizon after its last comparison, and the peer of that one may have lagged. */
static void test_two_horizons_count_from_the_last_value(void **state)
{
    (void)state;
    uint64_t writer;
    struct world *w = delete_last_value(2 * HORIZON, &writer);
    world_run(w, 2 * HORIZON - HORIZON / 8);
    assert_int_equal(br_kv_context_base(&kv_at(w, 0)->store.context, writer), 1);
    world_run(w, HORIZON / 2);
    assert_int_equal(br_kv_context_base(&kv_at(w, 0)->store.context, writer), 0);
    world_free(w);
}

static void forget_after_sending_the_context(bool is_reset)
{
    uint64_t writer;
    struct world *w = delete_last_value(MINUTE, &writer);
    world_run(w, HORIZON + HORIZON / 2);
    world_kill(w, 1);
    kv_put(w, 0, "k", "new");
    world_run(w, MINUTE);
    struct br_kv *peer = kv_at(w, 0);
    peer->options.sync_interval = 0; /* its own comparison would remove the value first */
    peer->sync.at = BRUIT_NEVER;
    peer->actors.has_forgotten = is_reset;
    kv_restart(w, AWAY, 0);
    for (unsigned i = 0; i < 100000 && kv_at(w, AWAY)->sync.state != BR_KV_SYNC_BRANCHES; i++)
        world_run(w, BRUIT_MILLISECOND / 10);
    assert_true(br_kv_context_is_retired(&kv_at(w, AWAY)->sync.theirs, writer));
    assert_int_equal(kv_stat(w, AWAY).resets, is_reset);
    assert_int_equal(br_kv_context_forget(&peer->store.context, BRUIT_NEVER), 1);
    br_kv_horizon_mark_forgotten(peer);
    world_run(w, MINUTE);
    assert_int_equal(kv_siblings(w, 0, "k"), 1);
    assert_true(kv_all_equal(w));
    world_free(w);
}

static void test_the_peer_forgets_during_a_reset(void **state)
{
    (void)state;
    forget_after_sending_the_context(true);
}

static void test_the_peer_forgets_its_first_actor_during_a_comparison(void **state)
{
    (void)state;
    forget_after_sending_the_context(false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_two_horizons_count_from_the_last_value),
        cmocka_unit_test(test_the_peer_forgets_during_a_reset),
        cmocka_unit_test(test_the_peer_forgets_its_first_actor_during_a_comparison),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
