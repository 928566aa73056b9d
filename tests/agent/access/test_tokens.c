/* Token files as people write them, and what their tokens may do. test_rules.c asks a running agent. */
#include "agent/access/rights.h"

#include <setjmp.h>

#include <cmocka.h>

#define TEAM "write s3cret name=shop service:web key:app/web/ topic:orders.\nread s3cret key:config/\n"

static struct br_tokens tokens;
static char why[BR_WHY_MAX];

static const struct br_token *find_secret(const char *secret)
{
    struct br_sha256 hash = br_sha256_of(br_bytes_string(secret));
    return br_tokens_find_hash(&tokens, &hash);
}

static int release_tokens(void **state)
{
    (void)state;
    br_tokens_release(&tokens);
    return 0;
}

static int parse(struct bruit_bytes text, bool is_strict)
{
    br_tokens_release(&tokens);
    return br_tokens_parse(&tokens, text, is_strict, why);
}

static bool allows(const char *secret, enum br_right right, const char *name)
{
    const struct br_token *token = find_secret(secret);
    assert_non_null(token);
    return br_token_allows(token, right, br_bytes_string(name), why);
}

static void expect_team(void)
{
    assert_int_equal(tokens.count, 1);
    assert_string_equal(tokens.items[0].label, "the token 'shop'");
    assert_true(allows("s3cret", BR_WRITE_SERVICE, "web"));
    assert_true(allows("s3cret", BR_WRITE_KEY, "app/web/a"));
    assert_true(allows("s3cret", BR_WRITE_TOPIC, "orders.new"));
    assert_true(allows("s3cret", BR_READ_KEY, "config/"));
    assert_false(allows("s3cret", BR_WRITE_KEY, "config/a"));
    assert_false(allows("s3cret", BR_READ_ALL, ""));
}

static void test_a_request_must_lie_within_one_scope(void **state)
{
    (void)state;
    assert_int_equal(parse(br_bytes_text(TEAM), true), 0);
    expect_team();
    assert_true(allows("s3cret", BR_READ_KEY, "app/web/"));
    assert_true(allows("s3cret", BR_READ_SERVICES, ""));
    assert_false(allows("s3cret", BR_READ_KEY, "app/web"));
    assert_string_equal(why, "Permission denied: the token 'shop' lacks the scope 'read key:app/web'");
    assert_false(allows("s3cret", BR_READ_KEY, ""));
    assert_false(allows("s3cret", BR_WRITE_KEY, "orders.new"));
    assert_false(allows("s3cret", BR_READ_TOPIC, "app/web/a"));
    assert_false(allows("s3cret", BR_WRITE_SERVICE, "web2"));
    assert_string_equal(why, "Permission denied: the token 'shop' lacks the scope 'write service:web2'");
    assert_false(allows("s3cret", BR_WRITE_SERVICE, "we"));
    assert_false(allows("s3cret", BR_WRITE_ALL, "app/web/a"));
}

static void test_a_star_means_all_of_one_kind_but_no_reserved_key(void **state)
{
    (void)state;
    assert_int_equal(parse(br_bytes_text("write a key:*\nread b service:*\nread c\nwrite c topic:t"), true), 0);
    assert_true(allows("a", BR_WRITE_KEY, ""));
    assert_false(allows("a", BR_WRITE_KEY, BR_RESERVED_KEY_PREFIX "x"));
    assert_false(allows("a", BR_READ_SERVICES, ""));
    assert_true(allows("b", BR_READ_SERVICES, ""));
    assert_false(allows("b", BR_WRITE_SOME_SERVICE, ""));
    assert_true(allows("c", BR_READ_ALL, ""));
    assert_true(allows("c", BR_WRITE_TOPIC, "t"));
    assert_false(allows("c", BR_WRITE_KEY, "t"));
    assert_string_equal(why, "Permission denied: the token of line 3 lacks the scope 'write key:t'");
}

static void test_only_the_whole_token_counts(void **state)
{
    static const char *const wrong[] = {"", "ab", "ababab", "abaB", "write"};
    (void)state;
    assert_int_equal(parse(br_bytes_text("write abab"), true), 0);
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_null(find_secret(wrong[i]));
}

static void test_files_are_read_as_editors_save_them(void **state)
{
    static const char *const files[] = {
        "\xef\xbb\xbfwrite s3cret name=shop service:web key:app/web/ topic:orders.\r\nread s3cret key:config/\r\n\x1a",
        "# caf\xe9\r\r\twrite\ts3cret  service:web key:app/web/ topic:orders. # a\rread s3cret key:config/ name=shop",
        ("write\xc2\xa0s3cret name=shop service:web\xc2\xa0key:app/web/\xe2\x80\x8b topic:orders.\n"
         "\xef\xbb\xbfread s3cret key:config/ \n\n"),
    };
    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        assert_int_equal(parse(br_bytes_string(files[i]), true), 0);
        expect_team();
    }
}

static void test_powershell_writes_utf16(void **state)
{
    static const uint16_t text[] = u"\ufeff" TEAM u"write s3cret key:z\u00fcrich/\U0001f600";
    uint8_t file[sizeof text - 2];
    (void)state;
    for (size_t is_big = 0; is_big < 2; is_big++) {
        for (size_t i = 0; i < sizeof file; i++)
            file[i] = (uint8_t)(text[i / 2] >> (i % 2 == is_big ? 0 : 8));
        assert_int_equal(parse(br_bytes(file, sizeof file), true), 0);
        expect_team();
        assert_true(allows("s3cret", BR_WRITE_KEY, "z\xc3\xbcrich/\xf0\x9f\x98\x80"));
        assert_int_equal(parse(br_bytes(file, sizeof file - 2), true), BRUIT_EINVAL); /* half a character */
        assert_int_equal(parse(br_bytes(file + 2, sizeof file - 2), true), BRUIT_EINVAL);
        assert_non_null(strstr(why, "save the file as UTF-8"));
    }
}

static void test_a_mistyped_file_grants_nothing_and_is_not_quoted(void **state)
{
    static const char *const files[][2] = {
        {"", "no token"},
        {"# none", "no token"},
        {"read", "line 1"},
        {"write # later", "line 1"},
        {"raed secret", "line 1"},
        {"read secret more", "line 1"},
        {"read=secret", "line 1"},
        {"read:secret", "line 1"},
        {"secret key:a/", "line 1"},
        {"\xff\xfer", "UTF-16"},
        {"write secret keys:a/", "key:PREFIX"},
        {"write secret key: a/", "empty scope"},
        {"write secret key:a/*", "a * inside"},
        {"write secret service:w*b", "a * inside"},
        {"write secret key:a/,key:b/", "comma"},
        {"write secret service:web,api", "comma"},
        {"write secret key:\"a/\"", "quote"},
        {"write secret key:\xe2\x80\x9cx/\xe2\x80\x9d", "quote"},
        {"write secret key:.", "reserved"},
        {"write secret key:.consul-flags/a", "reserved"},
        {"write-hash secret", "64 hexadecimal digits"},
        {"write secret name=", "invalid name"},
        {"write secret name=a name=b", "two names"},
        {"write secret name=secret", "its token as its name"},
        {"write secret name=a\r\nread secret name=b", "line 2 gives the token of line 1"},
        {"write service:web key:a/", "in the place of its token"},
        {"write secret service:web\n  key:a/", "line 2 has a scope"},
        {"write secret name=admin\nnew", "line 2 has a single word"},
        {"writesecret\nread other service:web", "line 1 has a single word"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        assert_int_equal(parse(br_bytes_string(files[i][0]), false), BRUIT_EINVAL);
        assert_non_null(strstr(why, files[i][1]));
        assert_null(strstr(why, "secret"));
        assert_int_equal(tokens.count, 0);
    }
}

static void test_a_file_from_before_scopes_keeps_its_meaning(void **state)
{
    struct bruit_bytes file = br_bytes_text("write key:abc\nread a#b\n\"quoted\"\nread twice\nwrite twice\nread-hash");
    (void)state;
    assert_int_equal(parse(file, false), 0);
    assert_true(allows("key:abc", BR_WRITE_ALL, ""));
    assert_true(allows("\"quoted\"", BR_WRITE_ALL, ""));
    assert_true(allows("read-hash", BR_WRITE_ALL, ""));
    assert_true(allows("twice", BR_WRITE_ALL, ""));
    assert_true(allows("a#b", BR_READ_KEY, BR_RESERVED_KEY_PREFIX "x"));
    assert_false(allows("a#b", BR_WRITE_KEY, "x"));
    assert_int_equal(parse(file, true), BRUIT_EINVAL);
}

static void test_a_token_alone_on_its_line_is_for_clients_and_older_files(void **state)
{
    struct bruit_bytes file = br_bytes_text("read other\nsecret # of the shop\n");
    (void)state;
    assert_int_equal(parse(file, false), 0);
    assert_true(allows("secret", BR_WRITE_ALL, ""));
    assert_int_equal(parse(file, true), BRUIT_EINVAL);
    assert_non_null(strstr(why, "line 2 has a single word"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_request_must_lie_within_one_scope),
        cmocka_unit_test(test_a_star_means_all_of_one_kind_but_no_reserved_key),
        cmocka_unit_test(test_only_the_whole_token_counts),
        cmocka_unit_test(test_files_are_read_as_editors_save_them),
        cmocka_unit_test(test_powershell_writes_utf16),
        cmocka_unit_test(test_a_mistyped_file_grants_nothing_and_is_not_quoted),
        cmocka_unit_test(test_a_file_from_before_scopes_keeps_its_meaning),
        cmocka_unit_test(test_a_token_alone_on_its_line_is_for_clients_and_older_files),
    };
    return cmocka_run_group_tests(tests, NULL, release_tokens);
}
