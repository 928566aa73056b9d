/* The writers that avoid printf() must give what it gives, wherever the end of a blob's memory falls. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "text/digits.h"
#include "text/json.h"

#include <inttypes.h>

static void expect_digits_of_printf(uint64_t number)
{
    char text[BR_DIGITS_MAX + 1];
    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    assert_true(br_bytes_equal(BR_DECIMAL(number), br_bytes_string(text)));
    (void)snprintf(text, sizeof text, "%016" PRIx64, number);
    assert_true(br_bytes_equal(BR_HEX64(number), br_bytes_string(text)));
}

static void test_numbers_of_each_length_have_the_digits_of_printf(void **state)
{
    (void)state;
    uint64_t power = 1;
    for (int digits = 1; digits <= BR_DIGITS_MAX; digits++, power *= 10) {
        expect_digits_of_printf(power - 1);
        expect_digits_of_printf(power);
    }
    expect_digits_of_printf(UINT64_MAX);
}

static void test_values_are_whole_across_the_growth_of_the_blob(void **state)
{
    (void)state;
    for (int before = 0; before < 600; before++) {
        struct br_json json = {.layout = BR_JSON_COMPACT};
        br_blob_printf(&json.out, "%*s", before, "");
        br_json_object(&json, NULL);
        br_json_string(&json, "a<", "b\"\xc3\xa9z");
        br_json_uint(&json, "n", 1234567);
        br_json_bool(&json, "t", false);
        br_json_printf(&json, "p", "%s%%%d", "abc", 42);
        br_json_close(&json);
        assert_int_equal(strspn(br_blob_string(&json.out), " "), before);
        assert_string_equal(br_blob_string(&json.out) + before,
                            "{\"a\\u003c\":\"b\\\"\xc3\xa9z\",\"n\":1234567,\"t\":false,\"p\":abc%42}");
        br_blob_release(&json.out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_numbers_of_each_length_have_the_digits_of_printf),
        cmocka_unit_test(test_values_are_whole_across_the_growth_of_the_blob),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
