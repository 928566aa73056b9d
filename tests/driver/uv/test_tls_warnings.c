/* The log says that the table of revocations is filling up, while a change of authority still has time (rule C30). */
#include "cipher/libssl.h"
#include "driver/uv/tls_warnings.h"

#include <bruit/trace.h>

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void count_warning(void *count, int level, const char *line)
{
    assert_int_equal(level, BRUIT_TRACE_WARN);
    assert_non_null(strstr(line, "the table of revocations is"));
    ++*(int *)count;
}

static void test_each_twentieth_from_three_quarters_on_is_told_once(void **state)
{
    static const int steps[][2] = {{0, 0}, {74, 0}, {75, 1}, {75, 1}, {79, 1}, {80, 2}, {100, 3}, {10, 3}, {76, 4}};
    struct br_ssl ssl = {.files.self.expiry = BR_EXPIRY_NONE};
    struct br_tls_warnings said = {.notes_percent = 0};
    int count = 0;
    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        br_tls_warnings_log(&said, &(struct bruit_tls_provider){.context = &ssl}, (uint32_t)steps[i][0], count_warning,
                            &count);
        assert_int_equal(count, steps[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_twentieth_from_three_quarters_on_is_told_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
