/*
 * bruit owner, against a mock agent: what is printed, that many keys are asked for in several requests,
 * what is said of an agent of Serf's, and of answers that are none.
 */
#include "cli/mock_agent.h"

#define RUN(...) run_with_agent(&br_command_owner, WORDS(__VA_ARGS__))
#define RUN_OFFLINE(...) run_captured(&br_command_owner, WORDS(__VA_ARGS__))

/* ------------------------------------------------------------------ answers */

static void text(const char *value)
{
    br_pack_text(&server.replies, NULL, br_bytes_string(value));
}

static void begin(const char *list, size_t count)
{
    reply("");
    br_pack_map(&server.replies, NULL, 2);
    text(list);
    br_pack_array(&server.replies, NULL, count);
}

static void owner(const char *name, const char *zone)
{
    br_pack_map(&server.replies, NULL, 3);
    pair("Addr", "127.0.0.1:7946");
    pair("Name", name);
    pair("Zone", zone);
}

/* `a` in one zone and `b` in another. */
static void two_owners(void)
{
    br_pack_array(&server.replies, NULL, 2);
    owner("a", "z1");
    owner("b", "");
}

static void share(const char *name, double part, uint32_t weight)
{
    br_pack_map(&server.replies, NULL, 5);
    pair("Addr", "127.0.0.1:7946");
    pair("Name", name);
    text("Share");
    struct br_writer w = br_blob_writer(&server.replies, 9);
    br_mp_write_float(&w, part);
    br_blob_written(&server.replies, &w);
    text("Weight");
    br_pack_uint(&server.replies, NULL, weight);
    pair("Zone", "z1");
}

static void end(void)
{
    pair("View", "0123456789abcdef");
}

static void answer_keys(size_t count)
{
    begin("Owners", count);
    for (size_t i = 0; i < count; i++)
        two_owners();
    end();
}

/* ------------------------------------------------------------------ tests */

static void test_owners_are_printed_a_line_each(void **state)
{
    (void)state;
    answer_keys(2);
    assert_int_equal(RUN("-n=2", "user:1", "user:17"), 0);
    assert_string_equal(output, "user:1   a  127.0.0.1:7946  zone=z1\n"
                                "user:1   b  127.0.0.1:7946  zone=\n"
                                "user:17  a  127.0.0.1:7946  zone=z1\n"
                                "user:17  b  127.0.0.1:7946  zone=\n");
}

/* What is printed for a key is read by scripts, which look for the owner in the second column. */
static void test_a_bar_in_a_key_is_no_column(void **state)
{
    (void)state;
    answer_keys(1);
    assert_int_equal(RUN("-n=2", "tenant|user"), 0);
    assert_string_equal(output, "tenant|user  a  127.0.0.1:7946  zone=z1\n"
                                "tenant|user  b  127.0.0.1:7946  zone=\n");
}

static void test_owners_in_json_come_with_the_view(void **state)
{
    (void)state;
    answer_keys(1);
    assert_int_equal(RUN("-format=json", "-n", "2", "k"), 0);
    assert_string_equal(output,
                        "{\n  \"keys\": [\n    {\n      \"key\": \"k\",\n"
                        "      \"view\": \"0123456789abcdef\",\n      \"owners\": [\n"
                        "        {\n          \"name\": \"a\",\n          \"addr\": \"127.0.0.1:7946\",\n"
                        "          \"zone\": \"z1\"\n        },\n"
                        "        {\n          \"name\": \"b\",\n          \"addr\": \"127.0.0.1:7946\",\n"
                        "          \"zone\": \"\"\n        }\n      ]\n    }\n  ]\n}\n");
}

/* Nobody owns anything: all weights are 0. */
static void test_no_owner_is_no_error(void **state)
{
    (void)state;
    begin("Owners", 1);
    br_pack_array(&server.replies, NULL, 0);
    end();
    assert_int_equal(RUN("k"), 0);
    assert_string_equal(output, "");
}

/* 600 keys go out as 256, 256 and 88, and come back as one list. */
static void test_many_keys_are_asked_for_in_several_requests(void **state)
{
    static char names[600][16];
    char *words[601] = {NULL};
    size_t lines = 0, requests = 0;
    (void)state;
    for (int i = 0; i < 600; i++) {
        snprintf(names[i], sizeof names[i], "%d", i);
        words[i] = names[i];
    }
    answer_keys(256);
    answer_keys(256);
    answer_keys(88);
    assert_int_equal(run_with_agent(&br_command_owner, words), 0);
    for (const char *at = output; (at = strchr(at, '\n')) != NULL; at++)
        lines++;
    for (size_t i = 0; i + 5 < server.got.size; i++)
        requests += memcmp(server.got.data + i, "owner", 5) == 0;
    assert_int_equal(lines, 1200);
    assert_int_equal(requests, 3);
    assert_non_null(strstr(output, "\n599  b  127.0.0.1:7946  zone=\n"));
}

static void test_shares_are_sorted_by_name(void **state)
{
    (void)state;
    begin("Members", 2);
    share("b", 0.25, 1);
    share("a", 0.75, 3);
    end();
    assert_int_equal(RUN("-share"), 0);
    assert_string_equal(output, "a  127.0.0.1:7946  75.000 %  weight=3  zone=z1\n"
                                "b  127.0.0.1:7946  25.000 %  weight=1  zone=z1\n");
}

static void test_an_agent_that_ignores_tags_is_recognised(void **state)
{
    (void)state;
    answer_keys(1);
    assert_int_equal(RUN("-tag", "role=web", "k"), 1);
    assert_string_equal(output, "");
    assert_non_null(strstr(errors, "the agent is too old for -tag"));
}

/* The words of Serf's own agent, after which it hangs up. */
static void test_serf_agent_is_recognised(void **state)
{
    (void)state;
    reply("Unsupported command");
    assert_int_equal(RUN("k"), 1);
    assert_string_equal(errors,
                        "Error asking for owners: this is a Serf agent or an older bruit, which has no "
                        "\"owner\": ask another agent with -rpc-addr\n");
}

static void test_serf_agent_is_recognised_in_json(void **state)
{
    (void)state;
    reply("Unsupported command");
    assert_int_equal(RUN("-share", "-format=json"), 1);
    assert_non_null(strstr(output, "{\"error\":\"Error asking for owners: this is a Serf agent"));
}

/* An agent that answers what was not asked: a sentence and exit code 1, whatever it is. */
static void test_invalid_replies_are_errors(void **state)
{
    for (int kind = 0; kind < 6; kind++) {
        if (kind > 0)
            setup(state);
        if (kind == 0) { /* another list */
            begin("Members", 1);
            two_owners();
            end();
        } else if (kind == 1) { /* one key too few */
            answer_keys(1);
        } else if (kind == 2) { /* no view */
            reply("");
            br_pack_map(&server.replies, NULL, 1);
            text("Owners");
            br_pack_array(&server.replies, NULL, 2);
            two_owners();
            two_owners();
        } else if (kind == 3) { /* an owner that is none */
            begin("Owners", 2);
            text("a");
            text("b");
            end();
        } else if (kind == 4) { /* not even a map */
            reply("");
            text("hello");
        } else { /* nothing */
            reply("");
        }
        assert_int_equal(RUN("k", "l"), 1);
        assert_memory_equal(errors, "Error asking for owners: ", 25);
        if (kind < 5) {
            assert_non_null(strstr(errors, "the agent sent an invalid answer\n"));
            teardown(state);
        }
    }
}

static void test_arguments_are_checked_before_connecting(void **state)
{
    (void)state;
    assert_int_equal(RUN_OFFLINE("-n=0", "k"), 1);
    assert_string_equal(errors, "Invalid number of owners: write -n=1 to -n=32\n");
    assert_int_equal(RUN_OFFLINE("-n=33", "k"), 1);
    assert_int_equal(RUN_OFFLINE("-share", "k"), 1);
    assert_non_null(strstr(errors, "-share takes no keys.\n\nUsage: bruit owner"));
    assert_int_equal(RUN_OFFLINE("-n=2"), 1);
    assert_non_null(strstr(errors, "At least one key must be specified, or -share.\n\nUsage: bruit owner"));
    assert_int_equal(RUN_OFFLINE("k", "-n=2"), 1); /* or it would be a key, and have an owner */
    assert_non_null(strstr(errors, "-n=2 stands too late: flags come before all other words"));
    assert_int_equal(RUN_OFFLINE("-format=xml", "k"), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_agent_that_ignores_tags_is_recognised, setup, teardown),
        cmocka_unit_test_setup_teardown(test_owners_are_printed_a_line_each, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_bar_in_a_key_is_no_column, setup, teardown),
        cmocka_unit_test_setup_teardown(test_owners_in_json_come_with_the_view, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_owner_is_no_error, setup, teardown),
        cmocka_unit_test_setup_teardown(test_many_keys_are_asked_for_in_several_requests, setup, teardown),
        cmocka_unit_test_setup_teardown(test_shares_are_sorted_by_name, setup, teardown),
        cmocka_unit_test_setup_teardown(test_serf_agent_is_recognised, setup, teardown),
        cmocka_unit_test_setup_teardown(test_serf_agent_is_recognised_in_json, setup, teardown),
        cmocka_unit_test_setup_teardown(test_invalid_replies_are_errors, setup, teardown),
        cmocka_unit_test_setup_teardown(test_arguments_are_checked_before_connecting, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
