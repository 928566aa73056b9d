/* Traits beyond the first eight reach all members on every path, and release 0.3 reads the messages that carry them. */
#include "codec/memberlist.h"
#include "codec/msgpack.h"
#include "member/traits.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MEMBERS 6

static struct world *start_members(enum bruit_detector detector, enum bruit_watch watch)
{
    struct world *w = world_new(1);
    w->config.detector = detector;
    w->config.watch = watch;
    bruit_config_standard_modules(&w->config);
    world_cluster(w, MEMBERS);
    assert_true(world_wait_all_alive(w, 10 * BRUIT_SECOND));
    return w;
}

/* No probe round has passed, so syncs and gossip have carried the trait. */
static void assert_all_know_the_trait(struct world *w)
{
    for (uint32_t a = 0; a < MEMBERS; a++)
        for (uint32_t b = 0; b < MEMBERS; b++) {
            const struct bruit_engine *engine = w->nodes[a].engine;
            bruit_node node = bruit_member_find(engine, world_bytes(w->nodes[b].name));
            assert_true(bruit_member_has_trait(engine, node, BRUIT_TRAIT_MORE_TRAITS));
        }
    assert_false(bruit_member_has_trait(w->nodes[0].engine, 1000, BRUIT_TRAIT_MORE_TRAITS));
    world_free(w);
}

static void test_further_traits_reach_everybody(void **state)
{
    (void)state;
    assert_all_know_the_trait(start_members(BRUIT_DETECTOR_SWIM, BRUIT_WATCH_ON));
    assert_all_know_the_trait(start_members(BRUIT_DETECTOR_SWIM, BRUIT_WATCH_OFF));
    assert_all_know_the_trait(start_members(BRUIT_DETECTOR_HEARTBEAT, BRUIT_WATCH_OFF));
}

/* A program may have been compiled with a later header. */
static void test_nobody_has_a_trait_that_the_library_does_not_know(void **state)
{
    (void)state;
    for (unsigned trait = 0; trait < 64; trait++)
        assert_int_equal(br_life_has_trait((struct br_life){UINT32_MAX, UINT32_MAX}, (enum bruit_trait)trait),
                         trait <= BRUIT_TRAIT_COPIES);
}

/* The table is the one with which release 0.3 reads an ack. Its other messages use the same decoder. */
static void test_release_0_3_skips_the_key(void **state)
{
    static const struct br_mp_field fields[] = {
        BR_MP_FIELD(struct br_ack, capabilities, "Bruit", BR_MP_U8, BR_MP_NO_PLACE, true),
        BR_MP_FIELD(struct br_ack, life, "Life", BR_MP_U32, BR_MP_NO_PLACE, true),
        BR_MP_FIELD(struct br_ack, payload, "Payload", BR_MP_BYTES, 1, false),
        BR_MP_FIELD(struct br_ack, seq, "SeqNo", BR_MP_U32, 0, false),
    };
    uint8_t buffer[64];
    struct br_writer w;
    struct br_ack old = {0}, current;
    (void)state;
    br_writer_init(&w, buffer, sizeof buffer);
    br_ack_encode(&w, &(struct br_ack){.seq = 8, .capabilities = 1, .life = 0x703, .more = UINT32_MAX});
    struct bruit_bytes body = br_bytes(buffer + 1, br_writer_size(&w) - 1);
    assert_int_equal(br_mp_decode(body, fields, BR_MP_COUNT(fields), &old), 0);
    assert_int_equal(old.seq, 8);
    assert_int_equal(old.life, 0x703);
    assert_int_equal(br_ack_decode(&current, body), 0);
    assert_int_equal(current.more, UINT32_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_further_traits_reach_everybody),
        cmocka_unit_test(test_nobody_has_a_trait_that_the_library_does_not_know),
        cmocka_unit_test(test_release_0_3_skips_the_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
