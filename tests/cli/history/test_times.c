/* Times as people type them. It is 07:00 on Wednesday, January 6, 2027, in Berlin, unless a test says otherwise. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/history/times.h"
#include "text/date.h"

#include <stdio.h>
#include <stdlib.h>

#define MORNING_MS 1799215200000
#define AFTER_SPRING_FORWARD_MS 1806228000000 /* noon of March 28, 2027, a day of 23 hours */

/* The period in local time, or the error. */
static const char *period_at(uint64_t now_ms, const char *since, const char *until)
{
    static char text[BR_WHY_MAX];
    struct br_period period;
    if (!br_period_parse(&period, since, until, now_ms, text))
        return text;
    int size =
        snprintf(text, sizeof text, "%s", since == NULL ? "" : BR_LOCAL_TEXT("%m-%d %T", period.since_ms / 1000));
    if (until != NULL)
        (void)snprintf(text + size, sizeof text - (size_t)size, " to %s.%03u",
                       BR_LOCAL_TEXT("%m-%d %T", period.until_ms / 1000), (unsigned)(period.until_ms % 1000));
    return text;
}

#define PERIOD(since, until) period_at(MORNING_MS, since, until)

static void test_each_form_of_since(void **state)
{
    static const char *const rows[][2] = {
        {"now", "01-06 07:00:00"},
        {"3h", "01-06 04:00:00"},
        {"-3h", "01-06 04:00:00"},
        {"1.5h ago", "01-06 05:30:00"},
        {"2d", "01-04 07:00:00"},
        {"1w1d12h30m", "12-28 18:30:00"},
        {"03:00", "01-06 03:00:00"},
        {"3:00:15", "01-06 03:00:15"},
        {"07:00", "01-06 07:00:00"},
        {"07:01", "01-05 07:01:00"},
        {"3 hours ago", "01-06 04:00:00"},
        {"1 day ago", "01-05 07:00:00"},
        {"10min", "01-06 06:50:00"},
        {"midnight", "01-06 00:00:00"},
        {"23:30", "01-05 23:30:00"},
        {"today", "01-06 00:00:00"},
        {"yesterday 3:00", "01-05 03:00:00"},
        {"2027-01-05", "01-05 00:00:00"},
        {"2027/01/05 03:04:05", "01-05 03:04:05"},
        {"2027-01-05T03:00:00.123456Z", "01-05 04:00:00"},
        {"2027-01-05T03:00:00.123456789+02:00", "01-05 02:00:00"},
        {"2027-01-05 03:00 -0530", "01-05 09:30:00"},
        {"03:00 UTC", "01-06 04:00:00"},
        {"21:00-08:00", "01-06 06:00:00"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_string_equal(PERIOD(rows[i][0], NULL), rows[i][1]);
}

static void test_until_includes_what_it_names(void **state)
{
    (void)state;
    assert_string_equal(PERIOD("03:00", "03:00"), "01-06 03:00:00 to 01-06 03:00:59.999");
    assert_string_equal(PERIOD(NULL, "03:00:15"), " to 01-06 03:00:15.999");
    assert_string_equal(PERIOD(NULL, "03:00:15.25"), " to 01-06 03:00:15.999");
    assert_string_equal(PERIOD("yesterday", "yesterday"), "01-05 00:00:00 to 01-05 23:59:59.999");
    assert_string_equal(PERIOD("3h", "1h"), "01-06 04:00:00 to 01-06 06:00:00.000");
}

static void test_a_time_of_day_in_until_follows_since(void **state)
{
    (void)state;
    assert_string_equal(PERIOD("23:00", "01:00"), "01-05 23:00:00 to 01-06 01:00:59.999");
    assert_string_equal(PERIOD("06:30", "08:00"), "01-06 06:30:00 to 01-06 08:00:59.999");
    assert_string_equal(PERIOD("2027-01-02 03:00", "04:00"), "01-02 03:00:00 to 01-02 04:00:59.999");
    assert_string_equal(PERIOD("3d", "04:00"), "01-03 07:00:00 to 01-06 04:00:59.999");
}

static void test_days_follow_the_calendar_when_the_clocks_change(void **state)
{
    (void)state;
    assert_string_equal(period_at(AFTER_SPRING_FORWARD_MS, "23:00", "today"), "03-27 23:00:00 to 03-28 23:59:59.999");
}

static void test_mistakes_are_refused_with_advice(void **state)
{
    static const char *const mistakes[] = {
        "",           "-",          "3",          "300",          " ago",   "3h later", "2 months",
        "24:00",      "3:60",       "3:5",        "3:00pm",       "3am",    "3h2d",     "todayx",
        "2027-02-30", "2027-13-01", "05.01.2027", "2027-01-05 3", "3:00+2", "3:00 CET", "1799215200"};
    (void)state;
    for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++)
        assert_non_null(strstr(PERIOD("1h", mistakes[i]), "for -until: write how long ago"));
    assert_string_equal(PERIOD("1h", "3h"), "-since (2027-01-06 06:00:00) is later than -until (2027-01-06 04:00:00)");
    assert_string_equal(PERIOD("today 9:00", NULL),
                        "-since (2027-01-06 09:00:00) is later than now (2027-01-06 07:00:00)");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_form_of_since),
        cmocka_unit_test(test_until_includes_what_it_names),
        cmocka_unit_test(test_a_time_of_day_in_until_follows_since),
        cmocka_unit_test(test_days_follow_the_calendar_when_the_clocks_change),
        cmocka_unit_test(test_mistakes_are_refused_with_advice),
    };
    (void)setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
