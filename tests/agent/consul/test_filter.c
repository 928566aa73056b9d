/* Filter expressions and other values of parameters. */
#include "agent/consul/filter.h"

#include "agent/consul/sample.h"

#include <setjmp.h>

#include <cmocka.h>

static bool holds(const char *text)
{
    struct br_filter *filter;
    char why[BR_WHY_MAX];
    if (br_filter_new(&filter, text, br_schema_health_entry, why) != 0)
        fail_msg("%s: %s", text, why);
    bool result = br_filter_matches(filter, &sample_row);
    br_filter_free(filter);
    return result;
}

static void assert_refused(const char *text, const char *words)
{
    struct br_filter *filter;
    char why[BR_WHY_MAX];
    if (br_filter_new(&filter, text, br_schema_health_entry, why) == 0 || strstr(why, words) == NULL)
        fail_msg("%.100s: '%s' lacks '%s'", text, why, words);
}

/* conformance: http 61 */
static void test_selectors_reach_maps_and_lists(void **state)
{
    (void)state;
    assert_true(holds("Service.Meta[\"a.b\"] == `c` and team in Service.Meta"));
    assert_true(holds("Service.TaggedAddresses.wan.Port==80 and lan_ipv6 in Service.TaggedAddresses"));
    assert_true(holds("Checks.Status == passing and Checks.Status != passing"));
    assert_true(holds("v1 in Checks.ServiceTags and Checks.Output contains \"\\\"slow\\\"\""));
    assert_true(holds(" Node.Address == 192.0.2.2 and Service.EnableTagOverride == false\n"));
    assert_true(holds("Service.Meta.nope != x and Node.Meta is empty and Service.Kind == \"\""));
    assert_false(holds("Service.Meta.nope == \"\" or Service.Meta.nope matches `.*`"));
    assert_false(holds("v in Service.Tags or V1 in Service.Tags or notv1 in Service.Tags"));
}

static void test_not_binds_before_and_before_or(void **state)
{
    (void)state;
    assert_true(holds("Node.Node == beta or Node.Node == x and Node.Node == y"));
    assert_true(holds("Node.Node == x and Node.Node == y or Node.Node == beta"));
    assert_false(holds("(Node.Node == beta or Node.Node == x) and Node.Node == y"));
    assert_false(holds("not Node.Node == x and Node.Node == y"));
    assert_true(holds("not(Node.Node == x and Node.Node == y)"));
}

/* conformance: http 62 */
static void test_mistakes_are_explained(void **state)
{
    (void)state;
    assert_refused("Service.Prot == 1", "the nearest field is Port");
    assert_refused("Service.Port > 1", "(at column 14)");
    assert_refused("Service.Port == web", "whole number");
    assert_refused("Service.Tags == v1", "a list or map takes");
    assert_refused("Service.Tags.x == v1", "is not valid");
    assert_refused("x in Checks", "select one of its fields");
    assert_refused("Node.Node == \"beta", "both its quotes");
    assert_refused("Node.Node matches \"\\d\"", "backticks");
    assert_refused("Node.Node matches `(`", "regular expression is invalid");
    assert_refused("Node.Node == a b", "or the end");
    assert_refused("Node.Node == a and", "name of a field");
}

static void test_size_and_work_are_bounded(void **state)
{
    static const char *const cases[][2] = {{"(", "nested"},
                                           {"not ", "nested"},
                                           {"Node.Node == a or ", "512 operators"},
                                           {"Node.Node matches a or ", "16 regular"}};
    struct br_filter *filter;
    char why[BR_WHY_MAX];
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct br_blob text = BR_BLOB_EMPTY;
        for (int k = 0; k < 1000; k++)
            br_blob_text(&text, cases[i][0]);
        assert_refused(br_blob_string(&text), cases[i][1]);
        br_blob_release(&text);
    }
    assert_int_equal(br_filter_new(&filter, "Name matches `x{900}`", br_schema_check, why), 0);
    for (int i = 0; i < 2000; i++)
        assert_false(br_filter_matches(filter, &sample_row));
    assert_true(br_filter_is_exhausted(filter));
    br_filter_free(filter);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_selectors_reach_maps_and_lists),
        cmocka_unit_test(test_not_binds_before_and_before_or),
        cmocka_unit_test(test_mistakes_are_explained),
        cmocka_unit_test(test_size_and_work_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
