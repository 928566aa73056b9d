/*
 * Local health: the bounds of the score, and what it stretches. Which event moves it by how much is the prober's:
 * test_probe.c, and the last test here.
 */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "detect/swim/awareness.h"
#include "detect/swim/probe.h"
#include "support/core.h"

/* Nine refutations, then a long run of successes: the score ends at 7, and at 0, and never leaves them. */
/* conformance: memberlist 55 */
static void test_stays_between_0_and_7(void **state)
{
    (void)state;
    struct test_core t;
    test_core_init(&t, 1, 1);
    struct br_awareness a;
    br_awareness_init(&a, &t.core);
    br_awareness_apply(&a, -1);
    assert_int_equal(a.score, 0);
    for (uint32_t i = 1; i <= 7; i++) {
        br_awareness_apply(&a, BR_AWARENESS_REFUTED);
        assert_int_equal(a.score, i);
    }
    br_awareness_apply(&a, BR_AWARENESS_REFUTED);
    assert_int_equal(a.score, 7);
    br_awareness_apply(&a, -3);
    assert_int_equal(a.score, 4);
    br_awareness_apply(&a, INT32_MIN);
    assert_int_equal(a.score, 0);
    br_awareness_apply(&a, INT32_MAX);
    assert_int_equal(a.score, 7);
    test_core_fini(&t);
}

/* A score of 3 makes the interval four times as long; without an interval there is nothing to stretch. */
static void test_stretches_the_interval(void **state)
{
    (void)state;
    struct test_core t;
    test_core_init(&t, 1, 1);
    struct br_awareness a;
    br_awareness_init(&a, &t.core);
    assert_true(br_awareness_scale(&a, BRUIT_SECOND) == BRUIT_SECOND);
    br_awareness_apply(&a, 3);
    assert_true(br_awareness_scale(&a, BRUIT_SECOND) == 4 * BRUIT_SECOND);
    assert_true(br_awareness_scale(&a, 0) == 0);
    assert_true(br_awareness_scale(&a, BRUIT_NEVER) == BRUIT_NEVER);
    test_core_fini(&t);
}

/* With a maximum of 1 (or none at all) Lifeguard's local health is switched off. */
static void test_can_be_switched_off(void **state)
{
    (void)state;
    for (uint32_t max = 0; max <= 1; max++) {
        struct test_core t;
        test_core_init(&t, 1, 1);
        t.core.config.awareness_max = max;
        struct br_awareness a;
        br_awareness_init(&a, &t.core);
        br_awareness_apply(&a, 5);
        assert_int_equal(a.score, 0);
        test_core_fini(&t);
    }
}

/* Each relay that sends no nack worsens our health. One that we have forgotten before we could ask it must not. */
static void test_a_relay_that_was_never_asked_does_not_count_against_us(void **state)
{
    static struct test_core t;
    struct br_awareness health;
    struct br_probe probe;
    struct br_send ping, request;
    (void)state;
    test_core_init(&t, 4, 1);
    br_awareness_init(&health, &t.core);
    br_probe_init(&probe, &t.core, &health, 0);
    do {
        t.core.now = br_probe_deadline(&probe);
        while (br_probe_tick(&probe, t.core.now) == BR_PROBE_ROUND_ENDED)
            br_probe_round_begin(&probe);
    } while (!br_probe_next(&probe, &ping));
    br_probe_sent(&probe, ping.seq, t.core.now);
    assert_int_equal(br_probe_tick(&probe, t.core.now = br_probe_deadline(&probe)), BR_PROBE_NOTHING);
    assert_int_equal(probe.relay_count, 2);
    uint32_t gone = probe.relays[0];
    test_core_believe(&t, gone, BRUIT_DEAD, 1);
    test_core_forget(&t, gone);
    assert_true(br_probe_next(&probe, &request) && request.slot != gone);
    assert_false(br_probe_next(&probe, &request));
    assert_true(br_probe_nack(&probe, ping.seq));
    assert_int_equal(br_probe_tick(&probe, t.core.now = br_probe_deadline(&probe)), BR_PROBE_FAILED);
    assert_int_equal(health.score, 0);
    br_probe_fini(&probe);
    test_core_fini(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_stays_between_0_and_7),
        cmocka_unit_test(test_stretches_the_interval),
        cmocka_unit_test(test_can_be_switched_off),
        cmocka_unit_test(test_a_relay_that_was_never_asked_does_not_count_against_us),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
