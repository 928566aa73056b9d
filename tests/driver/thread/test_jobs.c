/* What a short program writes and publishes arrives, or its stop fails (H28). */
#include "jobs.h"

#include <string.h>

static void test_jobs_in_a_row_lose_nothing(void **state)
{
    (void)state;
    run_jobs(4);
}

static void test_a_job_fails_if_its_seed_is_down(void **state)
{
    char why[300];
    (void)state;
    struct bruit_thread *job = start_member("job", "127.91.253.2:9");
    assert_int_equal(bruit_thread_put(job, bruit_text("report"), bruit_text("done"), 0, 50 * BRUIT_MILLISECOND),
                     BRUIT_EBUSY);
    assert_int_equal(bruit_thread_put(job, bruit_text("report"), bruit_text("done"), 1, PATIENCE), 0);
    assert_int_equal(bruit_thread_stop(job, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT, why, sizeof why), BRUIT_EUNSENT);
    assert_non_null(strstr(why, "writes: 1; this member could not join"));
    bruit_thread_free(job);
}

static void test_a_plain_write_is_on_the_seed_when_it_returns(void **state)
{
    char value[8];
    (void)state;
    struct bruit_thread *seed = start_member("seed", NULL), *job = start_member("job", bruit_thread_address(seed));
    assert_int_equal(bruit_thread_put(job, bruit_text("report"), bruit_text("done"), 0, PATIENCE), 0);
    assert_int_equal(bruit_thread_get(seed, bruit_text("report"), value, sizeof value), 4);
    assert_int_equal(bruit_thread_delete(job, bruit_text("report"), 0, PATIENCE), 0);
    assert_int_equal(bruit_thread_get(seed, bruit_text("report"), value, sizeof value), BRUIT_ENOENT);
    bruit_thread_free(job);
    bruit_thread_free(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_jobs_in_a_row_lose_nothing),
        cmocka_unit_test(test_a_job_fails_if_its_seed_is_down),
        cmocka_unit_test(test_a_plain_write_is_on_the_seed_when_it_returns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
