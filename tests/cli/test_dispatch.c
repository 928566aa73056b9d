/* The program as a new user meets it: help, unknown commands, and a simulator that is not built. */
#include "cli/capture.h"

#define BRUIT(...) run_captured(NULL, WORDS("bruit", __VA_ARGS__))

static void expect_help(int code, const char *usage)
{
    assert_int_equal(code, 0);
    assert_contains(output, usage);
    assert_string_equal(errors, "");
}

static void test_requested_help_goes_to_stdout(void **state)
{
    (void)state;
    expect_help(BRUIT("help"), "Available commands");
    expect_help(BRUIT("--help"), "Available commands");
    expect_help(BRUIT("help", "members"), "Usage: bruit members");
    expect_help(BRUIT("agent", "-h"), "-retry-join");
    expect_help(BRUIT("kv", "help"), "kv watch");
    expect_help(BRUIT("kv", "get", "-help"), "Usage: bruit kv get");
    expect_help(BRUIT("help", "kv", "put", "key"), "Usage: bruit kv put");
}

static void expect_unknown(int code, const char *message)
{
    assert_int_equal(code, 127);
    assert_contains(errors, message);
    assert_string_equal(output, "");
}

static void test_unknown_commands_get_a_suggestion(void **state)
{
    (void)state;
    expect_unknown(BRUIT("quit"), "did you mean 'leave'?");
    expect_unknown(BRUIT("get", "key"), "did you mean 'kv get'?");
    expect_unknown(BRUIT("kv", "ls"), "did you mean 'kv list'?");
    expect_unknown(BRUIT("kv", "del"), "did you mean 'kv delete'?");
    expect_unknown(BRUIT("kv", "set"), "did you mean 'kv put'?");
    expect_unknown(BRUIT("kv", "export"), "did you mean 'consul kv export'?");
    expect_unknown(BRUIT("kv", "wacth"), "did you mean 'kv watch'?");
    expect_unknown(BRUIT("help", "membrs"), "did you mean 'members'?");
    expect_unknown(BRUIT("xyzzy"), "there is no command 'xyzzy'.\n");
    assert_int_equal(BRUIT("agg", "pubish"), 1);
    assert_contains(errors, "did you mean \"publish\"?");
}

static void test_missing_simulator_names_the_build_command(void **state)
{
    (void)state;
    assert_int_equal(setenv("PATH", "/nonexistent", 1), 0);
    assert_int_equal(BRUIT("sim", "spread"), 127);
    assert_contains(output, "--target bruit-sim-program");
}

static void test_completion_knows_every_subcommand(void **state)
{
    (void)state;
    for (size_t i = 0; i < br_command_count; i++) {
        const char *kv_name = br_command_name_in(br_commands[i], &br_command_kv);
        assert_true(kv_name == NULL || br_word_is_one_of(kv_name, br_command_kv.completes));
        for (const struct br_subcommand *sub = br_commands[i]->subcommands; sub != NULL && sub->name != NULL;
             sub++)
            assert_true(br_word_is_one_of(sub->name, br_commands[i]->completes));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requested_help_goes_to_stdout),
        cmocka_unit_test(test_unknown_commands_get_a_suggestion),
        cmocka_unit_test(test_missing_simulator_names_the_build_command),
        cmocka_unit_test(test_completion_knows_every_subcommand),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
