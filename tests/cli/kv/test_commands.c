/* The kv commands against a mock agent. Real agents are in tests/interop. */
#include "cli/mock_agent.h"

#include "cli/kv/entry.h"

#include <poll.h>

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

static int reads_until_hang = -1;

int __real_poll(struct pollfd *fds, nfds_t count, int timeout);
int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout);

/* The mock agent has all the time it needs, and a wait for a hanging agent ends at once. */
int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout)
{
    if (fds[0].events != POLLIN || reads_until_hang-- != 0)
        return __real_poll(fds, count, -1);
    assert_in_range(timeout, 0, 3000);
    return 0;
}

/* The agent's disk hangs before the handshake, or during the write. */
static void test_timeout_holds_when_the_agent_hangs(void **state)
{
    (void)state;
    record_header(1, "");
    reads_until_hang = 0;
    assert_int_equal(run_with_agent(&br_command_kv_delete, WORDS("-timeout=1s", "k")), 1);
    assert_string_equal(errors, "Error connecting to Serf agent: i/o timeout\n");
    reads_until_hang = 1;
    assert_int_equal(run_with_agent(&br_command_kv_put, WORDS("-timeout=1s", "k", "v")), 1);
    assert_contains(errors, "The write may still take effect");
}

static void test_warning_of_a_write_does_not_change_its_result(void **state)
{
    (void)state;
    reply("");
    br_pack_map(&server.replies, NULL, 2);
    number("Version", 1);
    pair("Warning", "b\x1b is full");
    assert_int_equal(run_with_agent(&br_command_kv_put, WORDS("k", "v")), 0);
    assert_string_equal(output, "k has version 0000000000000001\n");
    assert_string_equal(errors, "bruit kv put: b  is full\n");
    assert_int_equal(run_with_agent(&br_command_kv_put, WORDS("-format=json", "k", "v")), 0);
    assert_contains(output, "\"warning\": ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_keys_with_control_characters_are_quoted, setup, teardown),
        cmocka_unit_test_setup_teardown(test_timeout_holds_when_the_agent_hangs, setup, teardown),
        cmocka_unit_test_setup_teardown(test_warning_of_a_write_does_not_change_its_result, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
