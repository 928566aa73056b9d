/* The statements that lessons need: synchronous rounds, and writes to replicated keys. */
#include "sim/scenario/swarm/swarm.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

/* The line of the first expectation that fails; 0: none. */
static uint32_t failing_line(const char *text)
{
    struct br_judgement judgement;
    br_swarm_judge((struct bruit_bytes){(const uint8_t *)text, strlen(text)}, &judgement);
    assert_true(judgement.outcome == BR_OUTCOME_GOOD || judgement.outcome == BR_OUTCOME_STUCK);
    return judgement.line;
}

#define RUMOUR "nodes 3\nmodules event\ngossip_interval 1s\nprobe_interval 0\nat 1200ms event n0 news\n"

static void test_in_rounds_news_waits_for_the_next_round(void **state)
{
    (void)state;
    assert_int_equal(failing_line(RUMOUR "at 1s expect heard news within 1s\n"), 0);
    assert_int_equal(failing_line(RUMOUR "at 1s expect heard news within 1s\nin_rounds yes\n"), 6);
    assert_int_equal(failing_line(RUMOUR "at 1s expect heard news within 1100ms\nin_rounds yes\n"), 0);
}

#define WRITES "nodes 4\nmodules kv\nat 1s put n0,n1 colour red\n"

static void test_concurrent_puts_are_siblings_until_a_later_one(void **state)
{
    (void)state;
    assert_int_equal(failing_line(WRITES "at 5s expect values colour 2\n"), 0);
    assert_int_equal(failing_line(WRITES "at 5s expect values colour 1\n"), 4);
    assert_int_equal(failing_line(WRITES "at 3s put n2 colour blue\nat 5s expect values colour 1\n"), 0);
    assert_int_equal(
        failing_line(WRITES "at 3s put n2 colour blue if absent\nat 5s expect values colour 2\n"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_in_rounds_news_waits_for_the_next_round),
        cmocka_unit_test(test_concurrent_puts_are_siblings_until_a_later_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
