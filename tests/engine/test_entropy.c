/* With keys, nonces come from the host's entropy and from nowhere else, and that source may fail. */
#include "engine/engine.h"
#include "link/parts.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND

static const struct br_link *link_of(const struct world *w, uint32_t node)
{
    struct bruit_engine *engine = w->nodes[node].engine;
    bruit_node other = bruit_member_find(engine, bruit_text(w->nodes[!node].name));
    return other == 0 ? NULL : br_links_find_up(&engine->links, other, BR_LINK_WATCH);
}

static bool are_linked(const struct world *w)
{
    return world_all_alive(w) && link_of(w, 0) != NULL && link_of(w, 1) != NULL;
}

static struct world *start_two(uint8_t entropy)
{
    static const struct bruit_bytes key = {(const uint8_t *)"0123456789abcdef", 16};
    struct world *w = world_new(1);
    w->config.keys = &key;
    w->config.key_count = 1;
    w->config.watch = BRUIT_WATCH_ON;
    for (uint32_t node = 0; node < 2; node++) {
        w->nodes[world_add(w)].nonce[11] = entropy;
        assert_int_equal(world_start(w, node), 0);
    }
    return w;
}

/* Otherwise a process with the seed of an earlier one would take the records of that one's links. */
static void test_the_same_seed_does_not_give_a_link_the_same_nonces(void **state)
{
    uint8_t nonces[2][2][BR_LINK_NONCE_SIZE];
    (void)state;
    for (uint8_t run = 0; run < 2; run++) {
        struct world *w = start_two(run);
        assert_int_equal(world_join(w, 1, 0), 0);
        assert_true(world_wait(w, are_linked, 10 * S));
        for (uint32_t node = 0; node < 2; node++)
            memcpy(nonces[node][run], link_of(w, node)->sending.nonces, BR_LINK_NONCE_SIZE);
        world_free(w);
    }
    for (uint32_t node = 0; node < 2; node++)
        assert_memory_not_equal(nonces[node][0], nonces[node][1], BR_LINK_NONCE_SIZE);
}

/* The world gives zeros with its error. */
static void expect_no_nonce_of_zeros(const struct world *w, uint32_t node)
{
    static const uint8_t zeros[BR_LINK_NONCE_SIZE];
    assert_memory_not_equal(link_of(w, node)->sending.nonces, zeros, sizeof zeros);
}

static void test_two_members_link_whichever_call_for_entropy_fails(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < 2; node++) {
        bool has_failed = true;
        for (uint64_t nth = 1; has_failed; nth++) {
            struct world *w = start_two(1);
            w->nodes[node].entropy_fails_in = nth;
            for (int joins = 0; joins < 2 && !world_all_alive(w); joins++) {
                assert_int_equal(world_join(w, 1, 0), 0);
                world_run(w, S);
            }
            assert_true(world_wait(w, are_linked, 10 * S));
            expect_no_nonce_of_zeros(w, node);
            assert_int_equal(world_stats(w, !node).drops[BRUIT_DROP_UNDECRYPTABLE], 0);
            assert_int_equal(world_events(w, !node, BRUIT_EVENT_MEMBER, NULL, BRUIT_CHANGE_FAILED), 0);
            has_failed = w->nodes[node].entropy_fails_in == 0;
            world_free(w);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_same_seed_does_not_give_a_link_the_same_nonces),
        cmocka_unit_test(test_two_members_link_whichever_call_for_entropy_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
