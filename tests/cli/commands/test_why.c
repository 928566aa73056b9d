/* bruit why, against a mock agent: what is printed, and answers that are none. */
#include "cli/mock_agent.h"

#define RUN(...) run_with_agent(&br_command_why, WORDS(__VA_ARGS__))
#define RUN_OFFLINE(...) run_captured(&br_command_why, WORDS(__VA_ARGS__))

/* `count` lines, of which `told` follow. */
static void answer(const char *status, size_t count, size_t told)
{
    reply("");
    br_pack_map(&server.replies, NULL, 3);
    number("Forgotten", 0);
    br_pack_text(&server.replies, NULL, br_bytes_text("Lines"));
    br_pack_array(&server.replies, NULL, count);
    for (size_t i = 0; i < told; i++) {
        br_pack_map(&server.replies, NULL, 3);
        pair("About", "b");
        pair("Text", "b is suspected by c (incarnation 1)");
        number("Time", 1000000000007 + i);
    }
    for (size_t i = told; i < count; i++)
        br_pack_text(&server.replies, NULL, br_bytes_text("no line"));
    pair("Status", status);
}

static void test_status_comes_before_the_history(void **state)
{
    (void)state;
    answer("suspect", 2, 2);
    assert_int_equal(RUN("b"), 0);
    assert_memory_equal(output, "b is suspect.\n2001/09/", 22);
    assert_non_null(strstr(output, ".007  b is suspected by c (incarnation 1)\n"));
    assert_non_null(strstr(output, ".008  b is suspected by c (incarnation 1)\n"));
}

static void test_empty_history_is_no_error(void **state)
{
    (void)state;
    answer("", 0, 0);
    assert_int_equal(run_with_agent(&br_command_why, WORDS(NULL)), 0);
    assert_string_equal(output, "");
}

static void test_unknown_member_is_an_error(void **state)
{
    (void)state;
    answer("", 0, 0);
    assert_int_equal(RUN("x"), 1);
    assert_string_equal(errors, "The agent knows of no member \"x\": `bruit members` lists them\n");
}

/* A variable in a script that is not set: not the story of everybody under nobody's name. */
static void test_an_empty_name_is_refused(void **state)
{
    (void)state;
    assert_int_equal(RUN_OFFLINE(""), 1);
    assert_string_equal(output, "");
    assert_non_null(strstr(errors, "The node's name is empty."));
}

static void test_invalid_lines_are_an_error(void **state)
{
    (void)state;
    answer("alive", 2, 1);
    assert_int_equal(RUN("b"), 1);
    assert_string_equal(output, "");
    assert_string_equal(errors, "Error asking why: the agent sent an invalid answer\n");
    (void)teardown(state);
    (void)setup(state);
    answer("alive", 2, 1);
    assert_int_equal(RUN("-format=json", "b"), 1);
    assert_memory_equal(output, "{\"error\":", 9);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_status_comes_before_the_history, setup, teardown),
        cmocka_unit_test_setup_teardown(test_empty_history_is_no_error, setup, teardown),
        cmocka_unit_test_setup_teardown(test_unknown_member_is_an_error, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_empty_name_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(test_invalid_lines_are_an_error, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
