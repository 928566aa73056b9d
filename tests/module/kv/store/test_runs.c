/* The array of runs behaves like a plain array. */
#include "base/rng.h"
#include "module/kv/store/runs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define STEPS (16 * BR_KV_RUN_BLOCK)

/* It grows to about four blocks and shrinks again, with insertions and removals at random places all the time. */
static void test_equals_a_plain_array(void **state)
{
    (void)state;
    static uint64_t plain[STEPS];
    struct br_kv_runs runs = {0};
    struct br_alloc alloc;
    struct br_rng rng;
    br_alloc_init(&alloc, NULL, 0);
    br_rng_init(&rng, 1, "runs");
    for (uint32_t step = 0; step < STEPS; step++) {
        uint32_t at = br_rng_below(&rng, runs.count + 1);
        if (at == runs.count || br_rng_below(&rng, 4) < (step < STEPS / 2 ? 3u : 1u)) {
            memmove(plain + at + 1, plain + at, (runs.count - at) * sizeof *plain);
            plain[at] = step;
            assert_true(br_kv_runs_reserve(&runs, &alloc, 1));
            br_kv_runs_insert(&runs, at, (struct br_kv_run){step, step});
        } else {
            br_kv_runs_remove(&runs, at);
            memmove(plain + at, plain + at + 1, (runs.count - at) * sizeof *plain);
        }
        for (uint32_t i = 0; step % 16 == 0 && i < runs.count; i++)
            assert_int_equal(br_kv_runs_at(&runs, i)->from, plain[i]);
    }
    br_kv_runs_fini(&runs, &alloc);
    assert_int_equal(alloc.in_use, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_equals_a_plain_array),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
