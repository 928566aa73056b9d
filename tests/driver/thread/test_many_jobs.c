/* The long form of test_jobs.c. */
#include "jobs.h"

static void test_200_jobs_in_a_row_lose_nothing(void **state)
{
    (void)state;
    run_jobs(200);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_200_jobs_in_a_row_lose_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
