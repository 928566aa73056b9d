/* When a certificate is due for renewal, and how often a log says so (rules C26 and C27). */
#include "base/expiry.h"

#include <bruit/trace.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define HOUR INT64_C(3600)
#define DAY (24 * HOUR)
#define START INT64_C(1800000000)

static struct br_expiry lasting(int64_t lifetime)
{
    struct br_expiry expiry = BR_EXPIRY_NONE;
    br_expiry_add(&expiry, START, START + lifetime);
    return expiry;
}

static void test_the_last_quarter_is_due_but_at_most_30_days(void **state)
{
    static const int64_t cases[][2] = {
        {HOUR, HOUR / 4}, {DAY, 6 * HOUR}, {80 * DAY, 20 * DAY}, {365 * DAY, 30 * DAY}, {3650 * DAY, 30 * DAY}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct br_expiry expiry = lasting(cases[i][0]);
        int64_t due = START + cases[i][0] - cases[i][1];
        assert_false(br_expiry_is_due(&expiry, due - 1));
        assert_true(br_expiry_is_due(&expiry, due));
        assert_int_equal(br_expiry_notice(&expiry), (bruit_time)cases[i][1] * BRUIT_SECOND);
    }
}

/* Daily certificates always end first, and must not hide that their root ends in 20 days. */
static void test_each_certificate_of_a_chain_is_judged_by_its_own_lifetime(void **state)
{
    char line[BR_EXPIRY_LINE_MAX];
    struct br_expiry expiry = lasting(DAY);
    (void)state;
    br_expiry_add(&expiry, START - 3000 * DAY, START + 20 * DAY);
    assert_int_equal(br_expiry_seconds_left(&expiry, START), DAY);
    assert_true(br_expiry_notice(&expiry) > (bruit_time)DAY * BRUIT_SECOND);
    assert_int_equal(br_expiry_tell(&(struct br_expiry_log){0}, &expiry, START, "it", line), BRUIT_TRACE_WARN);
    assert_string_equal(line, "it expires within 20 days: renew the files");
}

static void test_the_log_repeats_its_warning_and_tells_the_end_at_once(void **state)
{
    static const int64_t cases[][2] = {{DAY, 4}, {365 * DAY, 30}};
    char line[BR_EXPIRY_LINE_MAX];
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct br_expiry expiry = lasting(cases[i][0]);
        struct br_expiry_log log = {0};
        int64_t warnings = 0;
        for (int64_t now = START; now < expiry.expires; now += 60)
            warnings += br_expiry_tell(&log, &expiry, now, "it", line) == BRUIT_TRACE_WARN;
        assert_int_equal(warnings, cases[i][1]);
        assert_int_equal(br_expiry_tell(&log, &expiry, expiry.expires, "it", line), BRUIT_TRACE_ERROR);
        assert_string_equal(line, "it has expired: renew the files");
        assert_int_equal(br_expiry_tell(&log, &expiry, expiry.expires + HOUR - 1, "it", line), -1);
        assert_int_equal(br_expiry_tell(&log, &expiry, expiry.expires + HOUR, "it", line), BRUIT_TRACE_ERROR);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_last_quarter_is_due_but_at_most_30_days),
        cmocka_unit_test(test_each_certificate_of_a_chain_is_judged_by_its_own_lifetime),
        cmocka_unit_test(test_the_log_repeats_its_warning_and_tells_the_end_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
