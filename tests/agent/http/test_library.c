/* The agent declares libmicrohttpd's ABI itself. This compares it with the installed header and library. */
#include "agent/http/library.h"

#include "agent/http/gnutls.h"

#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <microhttpd.h>
#include <setjmp.h>

#include <cmocka.h>

static void test_constants_are_those_of_the_header(void **state)
{
    (void)state;
#define COMPARE(name, value) assert_int_equal((long)BR_MHD_##name, (long)MHD_##name);
    BR_MHD_CONSTANTS(COMPARE)
#define COMPARE_TLS(name, value) assert_int_equal(value, GNUTLS_##name);
    BR_GNUTLS_CONSTANTS(COMPARE_TLS)
}

static void test_the_library_has_all_functions(void **state)
{
    char why[BR_WHY_MAX];
    (void)state;
    assert_int_equal(br_mhd_load(why), 0);
    assert_int_equal(br_gnutls_load(why), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_constants_are_those_of_the_header),
                                       cmocka_unit_test(test_the_library_has_all_functions)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
