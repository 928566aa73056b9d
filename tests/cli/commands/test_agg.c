/*
 * bruit agg, against a mock agent: what is printed, and what is said of words that are wrong.
 */
#include "cli/mock_agent.h"

#define RUN(...) run_with_agent(&br_command_agg, WORDS(__VA_ARGS__))
#define RUN_OFFLINE(...) run_captured(&br_command_agg, WORDS(__VA_ARGS__))

/* ------------------------------------------------------------------ answers */

static void real(const char *key, double value)
{
    br_pack_text(&server.replies, NULL, br_bytes_string(key));
    struct br_writer w = br_blob_writer(&server.replies, 9);
    br_mp_write_float(&w, value);
    br_blob_written(&server.replies, &w);
}

static void flag(const char *key, bool value)
{
    br_pack_text(&server.replies, NULL, br_bytes_string(key));
    struct br_writer w = br_blob_writer(&server.replies, 1);
    br_mp_write_bool(&w, value);
    br_blob_written(&server.replies, &w);
}

static void answer(size_t pairs)
{
    reply("");
    br_pack_map(&server.replies, NULL, pairs);
    number("Age", 1500000000);
    real("Error", 0.25);
    flag("Exact", false);
    number("Members", 7);
    number("Nodes", 5);
    real("Value", 0.1);
}

static void item(const char *value, double count, double error)
{
    br_pack_map(&server.replies, NULL, 5);
    real("Count", count);
    real("Error", error);
    pair("Node", "");
    real("Number", 0);
    pair("Text", value);
}

/* ------------------------------------------------------------------ tests */

static void test_an_aggregate_is_one_line(void **state)
{
    (void)state;
    answer(6);
    assert_int_equal(RUN("mean", "load"), 0);
    assert_string_equal(output, "0.1  error=0.25  nodes=5  members=7  age=1.5s  estimate\n");
    assert_non_null(memmem(server.got.data, server.got.size, "agg-ask", 7));
    assert_non_null(memmem(server.got.data, server.got.size, "mean", 4));
}

static void test_json_keeps_all_digits(void **state)
{
    (void)state;
    answer(6);
    assert_int_equal(RUN("quantile", "-format=json", "load", "0.9"), 0);
    assert_string_equal(output,
                        "{\n  \"value\": 0.1,\n  \"error\": 0.25,\n  \"nodes\": 5,\n  \"members\": 7,\n"
                        "  \"age_seconds\": 1.5,\n  \"exact\": false\n}\n");
}

/* Flags before the first word count as much as those behind it. */
static void test_flags_may_surround_the_subcommand(void **state)
{
    (void)state;
    answer(6);
    assert_int_equal(RUN("-format=json", "mean", "load"), 0);
    assert_int_equal(output[0], '{');
}

static void test_a_top_list_is_a_line_each(void **state)
{
    (void)state;
    answer(7);
    br_pack_text(&server.replies, NULL, br_bytes_text("Items"));
    br_pack_array(&server.replies, NULL, 2);
    item("1.2.3", 4, 0.5);
    item("1.2", 1, 0);
    assert_int_equal(RUN("top", "-n=5", "version"), 0);
    assert_string_equal(output, "1.2.3  4  error=0.5\n1.2    1\n");
}

static void views(uint32_t agreeing)
{
    reply("");
    br_pack_map(&server.replies, NULL, 6);
    number("Agreeing", agreeing);
    number("Answered", 2);
    number("Asked", 3);
    number("Different", 1);
    br_pack_text(&server.replies, NULL, br_bytes_text("Others"));
    br_pack_array(&server.replies, NULL, 1);
    br_pack_map(&server.replies, NULL, 3);
    number("Alive", 0);
    pair("Node", "c");
    pair("View", "");
    pair("View", "0123456789abcdef");
}

/* One of three does not answer: that is no agreement, and the exit code says so. */
static void test_checksum_fails_when_not_all_agree(void **state)
{
    (void)state;
    views(2);
    assert_int_equal(RUN("checksum"), 1);
    assert_string_equal(output, "0123456789abcdef  agreeing=2  answered=2  asked=3  views=1\n"
                                "c                 no answer\n");
}

/* What looks like a number is one, unless it is to be a text; what is published needs no answer but the header. */
static void test_values_are_numbers_or_texts(void **state)
{
    (void)state;
    reply("");
    assert_int_equal(RUN("publish", "load", "-0.5"), 0);
    assert_string_equal(output, "");
    assert_non_null(memmem(server.got.data, server.got.size, "Number", 6));
    teardown(state);
    setup(state);
    reply("");
    assert_int_equal(RUN("publish", "-format=json", "load", "1"), 0);
    assert_string_equal(output, "{\n  \"name\": \"load\"\n}\n");
    teardown(state);
    setup(state);
    reply("");
    assert_int_equal(RUN("publish", "-text", "version", "12"), 0);
    assert_non_null(memmem(server.got.data, server.got.size, "Text", 4));
    assert_null(memmem(server.got.data, server.got.size, "Number", 6));
}

/* A script's division by nothing: as a text it would leave the mean without a word. */
static void test_nan_and_inf_need_the_text_flag(void **state)
{
    static char *const words[] = {"nan", "-inf", "1e999"};
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(RUN_OFFLINE("publish", "--", "load", words[i]), 1);
        assert_non_null(strstr(errors, "is not a finite number: -text publishes it as text"));
    }
}

static void test_serf_agent_is_recognised(void **state)
{
    (void)state;
    reply("Unsupported command");
    assert_int_equal(RUN("count", "load"), 1);
    assert_non_null(strstr(errors, "this is a Serf agent or an older bruit"));
}

static void test_invalid_arguments_are_explained(void **state)
{
    (void)state;
    assert_int_equal(run_captured(&br_command_agg, WORDS(NULL)), 1);
    assert_non_null(strstr(errors, "A subcommand must be specified"));
    assert_int_equal(RUN_OFFLINE("median", "load"), 1);
    assert_string_equal(errors,
                        "There is no \"bruit agg median\": \"bruit agg -help\" lists what there is\n");
    assert_int_equal(RUN_OFFLINE("mean"), 1);
    assert_non_null(strstr(errors, "Too few command line arguments."));
    assert_int_equal(RUN_OFFLINE("mean", "load", "-format=json"), 1);
    assert_non_null(strstr(errors, "-format=json stands too late: flags come before all other words"));
    assert_int_equal(RUN_OFFLINE("size", "load"), 1);
    assert_non_null(strstr(errors, "Too many command line arguments."));
    assert_int_equal(RUN_OFFLINE("quantile", "load", "1.5"), 1);
    assert_string_equal(errors, "Invalid quantile: write a number from 0 to 1, such as 0.99\n");
    assert_int_equal(RUN_OFFLINE("top", "-n=0", "load"), 1);
    assert_string_equal(errors, "Invalid number of lines: write -n=1 to -n=1000\n");
}

static void test_invalid_replies_are_errors(void **state)
{
    static char *const words[][3] = {
        {"mean", "x"}, {"top", "x"}, {"list"}, {"size"}, {"checksum"},
    };
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        reply("");
        br_pack_uint(&server.replies, NULL, 5);
        assert_int_equal(run_with_agent(&br_command_agg, (char **)(uintptr_t)words[i]), 1);
        assert_string_equal(errors, "Error asking for aggregates: the agent sent an invalid answer\n");
        teardown(state);
        setup(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_aggregate_is_one_line, setup, teardown),
        cmocka_unit_test_setup_teardown(test_json_keeps_all_digits, setup, teardown),
        cmocka_unit_test_setup_teardown(test_flags_may_surround_the_subcommand, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_top_list_is_a_line_each, setup, teardown),
        cmocka_unit_test_setup_teardown(test_checksum_fails_when_not_all_agree, setup, teardown),
        cmocka_unit_test_setup_teardown(test_values_are_numbers_or_texts, setup, teardown),
        cmocka_unit_test_setup_teardown(test_nan_and_inf_need_the_text_flag, setup, teardown),
        cmocka_unit_test_setup_teardown(test_serf_agent_is_recognised, setup, teardown),
        cmocka_unit_test_setup_teardown(test_invalid_arguments_are_explained, setup, teardown),
        cmocka_unit_test_setup_teardown(test_invalid_replies_are_errors, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
