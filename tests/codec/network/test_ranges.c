/* Ranges of addresses: which are private, and how settings write others. */
#include "codec/network/ranges.h"

#include "base/bytes.h"
#include "codec/addr.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

static struct bruit_addr addr_of(const char *prefix, const char *ip)
{
    char text[BRUIT_ADDR_TEXT_MAX];
    struct bruit_addr addr;
    snprintf(text, sizeof text, "%s%s", prefix, ip);
    assert_int_equal(br_addr_parse_ip(&addr, text), 0);
    return addr;
}

/* An IPv4 address is judged in both of its forms. */
static void assert_private(const char *ip, bool wanted)
{
    struct bruit_addr plain = addr_of("", ip), other = plain.size == 4 ? addr_of("::ffff:", ip) : plain;
    if (br_ranges_is_private(&plain) != wanted || br_ranges_is_private(&other) != wanted)
        fail_msg("%s should be %s", ip, wanted ? "private" : "public");
}

static void test_each_private_range_ends_where_it_should(void **state)
{
    (void)state;
    static const char *const edges[][4] = {
        /* before, first, last, after */
        {"9.255.255.255", "10.0.0.0", "10.255.255.255", "11.0.0.0"},
        {"100.63.255.255", "100.64.0.0", "100.127.255.255", "100.128.0.0"},
        {"126.255.255.255", "127.0.0.0", "127.255.255.255", "128.0.0.0"},
        {"169.253.255.255", "169.254.0.0", "169.254.255.255", "169.255.0.0"},
        {"172.15.255.255", "172.16.0.0", "172.31.255.255", "172.32.0.0"},
        {"192.167.255.255", "192.168.0.0", "192.168.255.255", "192.169.0.0"},
        {"198.17.255.255", "198.18.0.0", "198.19.255.255", "198.20.0.0"},
        {"239.255.255.255", "240.0.0.0", "255.255.255.255", "0.0.0.1"},
        {"fbff:ffff::", "fc00::", "fdff:ffff::", "fe00::"},
        {"fe7f:ffff::", "fe80::", "febf:ffff::", "fec0::"},
        {"::100", "::", "::1", "::2"},
    };
    for (size_t i = 0; i < COUNT(edges); i++)
        for (size_t k = 0; k < 4; k++)
            assert_private(edges[i][k], k == 1 || k == 2);
    assert_false(br_ranges_is_private(&(struct bruit_addr){.size = 0}));
}

/* go-sockaddr calls the first five private. The last three only contain a private IPv4 address. */
static void test_the_internet_routes_special_ranges_too(void **state)
{
    (void)state;
    static const char *const routed[] = {"2001:470::1", "2002:a00:1::1",     "192.88.99.1", "64:ff9b::808:808",
                                         "100::1",      "64:ff9b::10.0.0.1", "::10.0.0.1",  "1::ffff:10.0.0.1"};
    for (size_t i = 0; i < COUNT(routed); i++)
        assert_private(routed[i], false);
}

static bool opens(const char *open_to, const char *variable, const char *ip)
{
    struct bruit_cidr ranges[BRUIT_OPEN_TO_MAX];
    struct bruit_addr addr = addr_of("", ip);
    int count = br_ranges_read(ranges, &(struct bruit_sources){.open_to = open_to, .variable = variable}, NULL, 0);
    assert_true(count >= 0);
    return br_ranges_have(ranges, (size_t)count, &addr);
}

static void test_the_setting_and_the_variable_both_add_ranges(void **state)
{
    (void)state;
    const char *setting = " 203.0.113.130/25,, 2001:db8::7", *variable = "::ffff:198.51.100.0/120\r\n";
    assert_true(opens(setting, variable, "203.0.113.128"));
    assert_true(opens(setting, variable, "::ffff:203.0.113.255"));
    assert_false(opens(setting, variable, "203.0.113.127"));
    assert_true(opens(setting, variable, "2001:db8::7"));
    assert_false(opens(setting, variable, "2001:db8::6"));
    assert_true(opens(setting, variable, "198.51.100.9"));
    assert_false(opens("", NULL, "198.51.100.9"));
}

/* The chart opens all of IPv6 for DNS, which must not open IPv4 with it. */
static void test_a_range_of_one_family_opens_nothing_of_the_other(void **state)
{
    (void)state;
    assert_false(opens("::/0", NULL, "::ffff:198.51.100.9"));
    assert_false(opens("0.0.0.0/0", NULL, "2001:db8::1"));
    assert_true(opens("0.0.0.0/0", NULL, "::ffff:198.51.100.9"));
}

static void test_a_mistake_is_named_with_its_setting(void **state)
{
    (void)state;
    static const char *const wrong[] = {"all",           "10.0.0.0/",          "10.0.0.0/33", "::/129",
                                        "10.0.0.0/-0",   "10.0.0.0/8x",        "10.0.0/8",    "/0",
                                        "10.0.0.1:7946", "1.2.3.4/4294967296", "10.0.0.0/8/8"};
    char why[200], wanted[200];
    for (size_t i = 0; i < COUNT(wrong); i++) {
        const struct bruit_sources sources = {.open_to = "10.0.0.0/8", .variable = wrong[i]};
        assert_int_equal(br_ranges_read(NULL, &sources, why, sizeof why), BRUIT_EINVAL);
        snprintf(wanted, sizeof wanted, "BRUIT_OPEN_TO has '%s'", wrong[i]);
        assert_non_null(strstr(why, wanted));
    }
}

static void test_the_number_of_ranges_has_a_limit(void **state)
{
    (void)state;
    char list[4 * BRUIT_OPEN_TO_MAX + 1] = "", why[200];
    struct bruit_cidr ranges[BRUIT_OPEN_TO_MAX];
    for (size_t i = 0; i < BRUIT_OPEN_TO_MAX; i++)
        memcpy(list + 4 * i, "::9,", sizeof "::9,");
    assert_int_equal(br_ranges_read(ranges, &(struct bruit_sources){.open_to = list}, why, sizeof why), COUNT(ranges));
    assert_int_equal(
        br_ranges_read(ranges, &(struct bruit_sources){.open_to = list, .variable = "::8"}, why, sizeof why),
        BRUIT_EINVAL);
    assert_non_null(strstr(why, "256 ranges"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_private_range_ends_where_it_should),
        cmocka_unit_test(test_the_internet_routes_special_ranges_too),
        cmocka_unit_test(test_the_setting_and_the_variable_both_add_ranges),
        cmocka_unit_test(test_a_range_of_one_family_opens_nothing_of_the_other),
        cmocka_unit_test(test_a_mistake_is_named_with_its_setting),
        cmocka_unit_test(test_the_number_of_ranges_has_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
