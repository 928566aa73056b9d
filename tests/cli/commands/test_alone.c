/* A success at one agent must not pass for a success in the cluster. */
#include "cli/mock_agent.h"

static bool is_terminal;

int __wrap_isatty(int fd);
int __wrap_isatty(int fd)
{
    return fd == STDERR_FILENO && is_terminal;
}

static void stats(const char *members, const char *failed)
{
    reply("");
    br_pack_map(&server.replies, NULL, 1);
    br_pack_map(&server.replies, "serf", 2);
    pair("members", members);
    pair("failed", failed);
}

static void one_member(const char *name, const char *status)
{
    reply("");
    br_pack_map(&server.replies, NULL, 1);
    br_pack_array(&server.replies, "Members", 1);
    br_pack_map(&server.replies, NULL, 2);
    pair("Name", name);
    pair("Status", status);
}

static void test_lonely_success_warns_people_but_not_scripts(void **state)
{
    (void)state;
    reply("");
    stats("3", "2");
    is_terminal = true;
    assert_int_equal(run_with_agent(&br_command_event, WORDS("deploy")), 0);
    assert_contains(errors, "this agent is alone");
    is_terminal = false;
    assert_int_equal(run_with_agent(&br_command_event, WORDS("deploy")), 0);
    assert_string_equal(errors, "");
}

static void test_key_change_warns_of_failed_members(void **state)
{
    (void)state;
    reply("");
    br_pack_map(&server.replies, NULL, 0);
    stats("3", "1");
    is_terminal = true;
    assert_int_equal(run_with_agent(&br_command_keys, WORDS("-use=x")), 0);
    assert_contains(errors, "failed members (1) did not take part");
}

static void test_force_leave_warns_of_an_unknown_name(void **state)
{
    (void)state;
    one_member("web1", "failed");
    reply("");
    is_terminal = false;
    assert_int_equal(run_with_agent(&br_command_force_leave, WORDS("wbe1")), 0);
    assert_contains(errors, "knows no member \"wbe1\"");
    assert_int_equal(run_with_agent(&br_command_force_leave, WORDS("web1")), 0);
    assert_string_equal(errors, "");
}

static void test_force_leave_warns_of_a_live_member(void **state)
{
    (void)state;
    one_member("web1", "alive");
    reply("");
    stats("3", "1");
    is_terminal = true;
    assert_int_equal(run_with_agent(&br_command_force_leave, WORDS("web1")), 0);
    assert_contains(errors, "\"web1\" is alive");
}

static void test_query_warns_when_the_agent_ends_first(void **state)
{
    (void)state;
    reply("");
    assert_int_equal(run_with_agent(&br_command_query, WORDS("uptime")), 0);
    assert_contains(errors, "answers may be missing");
}

static void test_unexpected_ack_does_not_hide_a_missing_one(void **state)
{
    (void)state;
    one_member("a", "alive");
    reply("");
    record_header(server.seq, "");
    br_pack_map(&server.replies, NULL, 2);
    pair("From", "b");
    pair("Type", "ack");
    assert_int_equal(run_with_agent(&br_command_reachability, WORDS(NULL)), 1);
    assert_contains(output, "Missing acks from:\n\ta\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_lonely_success_warns_people_but_not_scripts, setup, teardown),
        cmocka_unit_test_setup_teardown(test_key_change_warns_of_failed_members, setup, teardown),
        cmocka_unit_test_setup_teardown(test_force_leave_warns_of_an_unknown_name, setup, teardown),
        cmocka_unit_test_setup_teardown(test_force_leave_warns_of_a_live_member, setup, teardown),
        cmocka_unit_test_setup_teardown(test_query_warns_when_the_agent_ends_first, setup, teardown),
        cmocka_unit_test_setup_teardown(test_unexpected_ack_does_not_hide_a_missing_one, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
