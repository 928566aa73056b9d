/* The kv commands against a mock agent. Real agents are in tests/interop. */
#include "cli/mock_agent.h"

#include "cli/kv/entry.h"

/* Keys stand without quotes where that is safe. U+009B begins an escape sequence, too. */
static void test_keys_with_control_characters_are_quoted(void **state)
{
    struct br_blob out = BR_BLOB_EMPTY;
    (void)state;
    br_kv_quote_key(&out, br_bytes_text("caf\xc3\xa9 "));
    br_kv_quote_key(&out, br_bytes_text("caf\xc3\xa9"));
    br_kv_quote_key(&out, br_bytes_text("\xc2\x9b"
                                        "2J"));
    assert_string_equal(br_blob_string(&out), "\"caf\xc3\xa9 \"caf\xc3\xa9\"\\u009b2J\"");
    br_blob_release(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_keys_with_control_characters_are_quoted, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
