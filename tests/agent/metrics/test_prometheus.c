/* Prometheus' text format, whose whole numbers and plain labels take a short way. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/metrics/prometheus.h"

#include <math.h>

static void test_each_value_is_written_as_printf_would(void **state)
{
    static const double values[] = {0, 7, 0.25, -3, 999999999999999, 1e15, 1e30, INFINITY, NAN};
    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        struct br_blob out = BR_BLOB_EMPTY;
        struct br_prom prom = {.out = &out};
        char wanted[200];
        br_prom_family(&prom, "a_total", "Help.");
        br_prom_label(&prom, "l", br_bytes_text("plain\"\\x\n"));
        br_prom_value(&prom, values[i]);
        (void)snprintf(wanted, sizeof wanted,
                       "# HELP a_total Help.\n# TYPE a_total counter\na_total{l=\"plain\\\"\\\\x5cx\\\\x0a\"} %.15g\n",
                       values[i]);
        assert_string_equal(br_blob_string(&out), wanted);
        br_blob_release(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_value_is_written_as_printf_would)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
