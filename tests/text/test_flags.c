/* Flag values in Go's style. The GNU style is tested with the simulator, in tests/sim/report/test_document.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "text/flags.h"

#include <sys/wait.h>
#include <unistd.h>

static struct target {
    int64_t number;
    bruit_time ttl, retry;
} target;
static char why[BR_WHY_MAX];

static enum br_flags_result parse(char *name, char *value)
{
    static const struct br_flag flags[] = {
        {"n", BR_FLAG_INT, offsetof(struct target, number), "count", NULL, ""},
        {"ttl", BR_FLAG_DURATION, offsetof(struct target, ttl), "1s", NULL, ""},
        {"retry", BR_FLAG_SIGNED_DURATION, offsetof(struct target, retry), "1s", NULL, ""},
    };
    int rest;
    return br_flags_read(flags, 3, &target, "test", 2, (char *[]){name, value}, &rest, why);
}

static void test_integers_have_gos_syntax(void **state)
{
    static const struct {
        char *text;
        int64_t value;
    } valid[] = {{"0", 0},      {"1_000", 1000}, {"+7", 7},
                 {"0x_1F", 31}, {"0b11", 3},     {"0o17", 15},
                 {"017", 15},   {"0_7", 7},      {"-2147483648", INT32_MIN}};
    static char *const invalid[] = {
        "", "-", "_1", "1_", "1__0", "0x", "08", "0b2", "1k", "2147483648", "99999999999999999999999"};
    (void)state;
    for (size_t i = 0; i < sizeof valid / sizeof valid[0]; i++) {
        assert_int_equal(parse("-n", valid[i].text), BR_FLAGS_OK);
        assert_int_equal(target.number, valid[i].value);
    }
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        assert_int_equal(parse("-n", invalid[i]), BR_FLAGS_BAD_USAGE);
}

/* Serf accepts -retry-interval=-5s. A negative lifetime, however, would delete a value at once. */
static void test_only_signed_durations_may_be_negative(void **state)
{
    (void)state;
    assert_int_equal(parse("-retry", "-5s"), BR_FLAGS_OK);
    assert_int_equal(target.retry, BR_DURATION_NEGATIVE);
    assert_int_equal(parse("-retry", "-0"), BR_FLAGS_OK);
    assert_int_equal(target.retry, 0);
    assert_int_equal(parse("-retry", "--5s"), BR_FLAGS_BAD_VALUE);
    assert_int_equal(parse("-ttl", "-5s"), BR_FLAGS_BAD_VALUE);
    assert_non_null(strstr(why, "write -ttl without a minus"));
}

/* The argument and the default have changed places. */
static void test_assertion_names_the_flag(void **state)
{
    static const struct br_flag swapped = {"copies", BR_FLAG_INT, offsetof(struct target, number),
                                           "3",      "count",     "How many."};
    char line[BR_WHY_MAX] = "";
    int ends[2], status;
    (void)state;
    assert_int_equal(pipe(ends), 0);
    pid_t child = fork();
    if (child == 0) {
        (void)dup2(ends[1], STDERR_FILENO);
        br_flags_defaults(&swapped, 1, &target);
        _exit(0);
    }
    (void)close(ends[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_not_equal(status, 0);
    assert_true(read(ends[0], line, sizeof line - 1) > 0);
    assert_non_null(strstr(line, "not a valid default in the row of the flag \"copies\""));
    (void)close(ends[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_assertion_names_the_flag),
        cmocka_unit_test(test_integers_have_gos_syntax),
        cmocka_unit_test(test_only_signed_durations_may_be_negative),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
