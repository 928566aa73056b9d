/* A library's member without a secret advertises no public address: <bruit/sources.h>. Alone, it sends nothing. */
#include <bruit/thread.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static char why[200];

static int start_at_public_address(const char *open_to, const char *gossip_key)
{
    struct bruit_thread *member;
    struct bruit_config config;
    bruit_config_lan(&config);
    config.advertise = (struct bruit_addr){.size = 4, .ip = {203, 0, 113, 1}};
    const struct bruit_thread_options options = {
        .name = "a", .bind = "127.0.0.1:0", .config = &config, .open_to = open_to, .gossip_key = gossip_key};
    int error = bruit_thread_start(&member, &options, why, sizeof why);
    bruit_thread_free(member);
    return error;
}

static void test_a_public_address_needs_a_key_the_option_or_the_variable(void **state)
{
    (void)state;
    assert_int_equal(unsetenv("BRUIT_OPEN_TO"), 0);
    assert_int_equal(start_at_public_address(NULL, NULL), BRUIT_EINVAL);
    assert_non_null(strstr(why, "BRUIT_OPEN_TO")); /* the whole sentence fits the buffer of the examples */
    assert_int_equal(start_at_public_address(NULL, "MDEyMzQ1Njc4OWFiY2RlZg=="), 0);
    assert_int_equal(start_at_public_address("203.0.113.0/24", NULL), 0);
    assert_int_equal(start_at_public_address("203.0.113/24", NULL), BRUIT_EINVAL);
    assert_non_null(strstr(why, "'203.0.113/24'"));
    assert_int_equal(setenv("BRUIT_OPEN_TO", "203.0.113.0/24", 1), 0);
    assert_int_equal(start_at_public_address("198.51.100.0/24", NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_public_address_needs_a_key_the_option_or_the_variable)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
