/*
 * Configuration files and how sources are merged (docs/spec/wire/serf-agent.md sections 3.1 to 3.3). Whole
 * recorded cases are replayed by cases.py; here is what those do not show.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/config/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static char why[BR_WHY_MAX];
static char folder[64];
static struct br_options options;

#define WORDS(...) ((char *[]){__VA_ARGS__, NULL})

static const char *in_folder(const char *name)
{
    static char path[4][128];
    static unsigned turn;
    char *out = path[turn++ % 4];
    (void)snprintf(out, sizeof path[0], "%s/%s", folder, name);
    return out;
}

static char *flag_for(const char *name)
{
    static char flag[4][160];
    static unsigned turn;
    char *out = flag[turn++ % 4];
    (void)snprintf(out, sizeof flag[0], "-config-file=%s", in_folder(name));
    return out;
}

static void write_file(const char *name, const char *text)
{
    FILE *file = fopen(in_folder(name), "w");
    assert_non_null(file);
    assert_int_equal(fwrite(text, 1, strlen(text), file), strlen(text));
    assert_int_equal(fclose(file), 0);
}

static char last_note[BR_WHY_MAX];

static void keep_note(void *context, const char *sentence)
{
    (void)context;
    (void)snprintf(last_note, sizeof last_note, "%s", sentence);
}

static int read_words(char **words)
{
    int count = 0;
    while (words[count] != NULL)
        count++;
    br_options_release(&options);
    why[0] = last_note[0] = 0;
    assert_int_equal(br_options_parse(&options, count, words, why), BR_FLAGS_OK);
    return br_options_read(&options, keep_note, NULL, why);
}

static int setup(void **state)
{
    (void)state;
    (void)snprintf(folder, sizeof folder, "/tmp/bruit-config-XXXXXX");
    return mkdtemp(folder) == NULL;
}

static int teardown(void **state)
{
    char command[128];
    (void)state;
    br_options_release(&options);
    (void)snprintf(command, sizeof command, "rm -rf %s", folder);
    return system(command);
}

static const char *refusal_of(const char *text)
{
    write_file("bad.json", text);
    assert_true(read_words(WORDS(flag_for("bad.json"))) < 0);
    const char *reason = strstr(why, "': ");
    assert_non_null(reason);
    return reason + 3;
}

/* Writes a file in which ` stands for a double quote. Returns the result of all checks. */
static int check_file(const char *json)
{
    char text[256];
    (void)snprintf(text, sizeof text, "%s", json);
    for (char *at = text; (at = strchr(at, '`')) != NULL;)
        *at = '"';
    write_file("a.json", text);
    br_options_release(&options);
    last_note[0] = 0;
    assert_int_equal(br_options_parse(&options, 1, WORDS(flag_for("a.json")), why), BR_FLAGS_OK);
    int error = br_options_check(&options, keep_note, NULL, NULL, why);
    return error != 0 ? error : br_options_check_start(&options, why);
}

static void expect_error(const char *json, const char *part)
{
    if (check_file(json) == 0 || strstr(why, part) == NULL || strstr(why, "/a.json'") == NULL)
        fail_msg("%s: expected \"%s\", got \"%s\"", json, part, why);
}

/* Each kind of setting, from a file, on top of another file, under a flag. */
/* conformance: agent 2 */
static void test_later_sources_win_by_the_rule_of_their_kind(void **state)
{
    (void)state;
    write_file("a.json",
               "{\"node_name\": \"a\", \"profile\": \"wan\", \"protocol\": 4, \"retry_interval\": \"2m\","
               "\"rejoin_after_leave\": true, \"tags\": {\"k\": \"a\", \"x\": \"1\"},"
               "\"start_join\": [\"one\"], \"retry_max_attempts\": 7, \"query_size_limit\": 99}");
    write_file("b.json",
               "{\"node_name\": \"\", \"profile\": \"local\", \"protocol\": 0, \"retry_interval\": \"0\","
               "\"rejoin_after_leave\": false, \"tags\": {\"k\": \"b\"},"
               "\"start_join\": [\"two\"], \"retry_max_attempts\": 0, \"query_size_limit\": -5}");
    assert_int_equal(read_words(WORDS(flag_for("a.json"), flag_for("b.json"), "-join=three", "-tag=k=c",
                                      "-rejoin=false", "-protocol=0")),
                     0);
    assert_string_equal(options.node, "a");
    assert_string_equal(options.profile, "local");
    assert_int_equal(options.protocol, 4);
    assert_int_equal(options.retry_interval, 120 * BRUIT_SECOND);
    assert_true(options.rejoin);
    assert_int_equal(options.retry_max, 7);
    assert_int_equal(options.query_size_limit, -5);
    assert_int_equal(options.join.count, 3);
    assert_string_equal(options.join.items[0], "one");
    assert_string_equal(options.join.items[2], "three");
    assert_int_equal(br_options_encode_tags(&options, why), 0);
    struct br_tag_set set;
    br_tag_set_read(&set, br_bytes(options.meta, options.meta_size));
    assert_int_equal(set.count, 2);
    assert_true(br_bytes_equal(br_tag_set_get(&set, br_bytes_text("k")), br_bytes_text("c")));
}

/* A folder with ten.json, nine.JSON, a subfolder called x.json and others: names ending in .json, by byte order. */
/* conformance: agent 2 */
static void test_a_folder_gives_its_json_files_by_name(void **state)
{
    (void)state;
    assert_int_equal(mkdir(in_folder("d"), 0755), 0);
    assert_int_equal(mkdir(in_folder("d/x.json"), 0755), 0);
    write_file("d/b.json", "{\"start_join\": [\"b\"]}");
    write_file("d/a.json", "{\"start_join\": [\"a\"]}");
    write_file("d/Z.json", "{\"start_join\": [\"Z\"]}");
    write_file("d/c.JSON", "nonsense");
    write_file("d/x.json/deep.json", "nonsense");
    assert_int_equal(read_words(WORDS(flag_for("d"))), 0);
    assert_int_equal(options.join.count, 3);
    assert_string_equal(options.join.items[0], "Z");
    assert_string_equal(options.join.items[1], "a");
    assert_string_equal(options.join.items[2], "b");
}

/* Keys that do nothing in Serf are taken, of the right type only. */
/* conformance: agent 3 */
static void test_keys_without_effect_are_taken(void **state)
{
    (void)state;
    write_file("a.json",
               "{\"enable_compression\": false, \"disable_coordinates\": true, \"validate_node_names\": true,"
               "\"mdns\": {\"disable_ipv4\": true}, \"MsgpackUseNewTimeFormat\": true}");
    assert_int_equal(read_words(WORDS(flag_for("a.json"))), 0);
    assert_false(options.disable_compression);
    assert_string_equal(
        refusal_of("{\"enable_compression\": 1}"),
        "1 error(s) decoding:\n\n* 'enable_compression' expected type 'bool', got unconvertible type "
        "'float64', value: '1': line 1: write true or false, without quotes");
}

/* What a file may not say, each in the words that people search for. */
/* conformance: agent 4 */
static void test_mistakes_of_a_file_are_told_in_gos_words(void **state)
{
    (void)state;
    expect_error("", "': EOF: the file is empty");
    expect_error(" \n", "': EOF");
    expect_error("`text`", "'' expected a map, got 'string'");
    expect_error("{`mdns`: {`x`: 1}}",
                 "1 error(s) decoding:\n\n* 'mdns' has invalid keys: x: line 1: 'x' is not");
    expect_error(
        "{`tags`: [`a`],\n`z`: 0,\n`start_join`: {}}",
        "3 error(s) decoding:\n\n"
        "* '' has invalid keys: z: line 2: 'z' is not among the keys in \"bruit agent -help\".\n"
        "* 'start_join': source data must be an array or slice, got map: line 3: write [\"one\", \"two\"]\n"
        "* 'tags' expected a map, got 'slice': line 1: write {\"name\": \"value\"}");
    expect_error("{`protocol`: 1e300}",
                 "'protocol' expected type 'int', got unconvertible type 'float64', value: '1e+300'");
    expect_error("{`tombstone_timeout`: `1d`}", "time: unknown unit \"d\" in duration \"1d\"");
    assert_memory_equal(refusal_of("{\"node_name\": \"x\""), "unexpected EOF", 14);
    assert_int_equal(read_words(WORDS(flag_for("none.json"))), BRUIT_ENOENT);
    assert_non_null(strstr(why, "/none.json: no such file or directory"));
}

/* Hostile files end in a sentence: thousands of mistakes, deep nesting, no end, a megabyte of name. */
static void test_hostile_files_are_bounded(void **state)
{
    (void)state;
    (void)refusal_of("{\"\\u0000\": 1}");
    (void)refusal_of("\xff\xfe{");
    size_t size = 1 << 20;
    char *big = malloc(size + 16);
    memset(big, '[', size);
    big[size] = 0;
    (void)refusal_of(big);
    memset(big, 'k', size);
    memcpy(big, "{\"", 2);
    memcpy(big + size - 1, "\":1}", 5);
    (void)refusal_of(big);
    free(big);
    write_file("null.json", "null garbage");
    assert_int_equal(read_words(WORDS(flag_for("null.json"))), 0);
    assert_int_equal(mkfifo(in_folder("pipe"), 0600), 0);
    assert_true(read_words(WORDS(flag_for("pipe"))) < 0); /* and without waiting for a writer */
}

/* `-config-file <(command)`: a pipe, whose writer takes a moment. */
static void test_a_pipe_is_read_as_a_file(void **state)
{
    int ends[2];
    char flag[64];
    (void)state;
    assert_int_equal(pipe(ends), 0);
    pid_t writer = fork();
    if (writer == 0) {
        (void)usleep(50000);
        (void)!write(ends[1], "{\"node_name\": \"piped\"}", 22);
        _exit(0);
    }
    (void)close(ends[1]);
    (void)snprintf(flag, sizeof flag, "-config-file=/dev/fd/%d", ends[0]);
    assert_int_equal(read_words(WORDS(flag)), 0);
    assert_string_equal(options.node, "piped");
    (void)close(ends[0]);
    assert_int_equal(waitpid(writer, NULL, 0), writer);
}

/* The grammar of handlers: filters, names with colons, and the first '=' that ends the filters. */
/* conformance: agent 10 */
static void test_handlers_are_written_in_serfs_grammar(void **state)
{
    struct br_scripts scripts = {.items = NULL};
    (void)state;
    assert_int_equal(br_scripts_add(&scripts, "all.sh", why), 0);
    assert_int_equal(br_scripts_add(&scripts, "=also-all.sh", why), 0);
    assert_int_equal(br_scripts_add(&scripts, "*=echo a=b", why), 0);
    assert_int_equal(br_scripts_add(&scripts, "member-join,user:a:b,query:=two.sh", why), 0);
    assert_int_equal(scripts.count, 6);
    assert_string_equal(scripts.items[2].command, "echo a=b");
    assert_true(br_script_wants(&scripts.items[0], br_bytes_text("member-reap"), br_bytes_text("")));
    assert_true(br_script_wants(&scripts.items[1], br_bytes_text("query"), br_bytes_text("x")));
    assert_true(br_script_wants(&scripts.items[3], br_bytes_text("member-join"), br_bytes_text("")));
    assert_false(br_script_wants(&scripts.items[3], br_bytes_text("member-leave"), br_bytes_text("")));
    assert_true(br_script_wants(&scripts.items[4], br_bytes_text("user"), br_bytes_text("a:b")));
    assert_false(br_script_wants(&scripts.items[4], br_bytes_text("user"), br_bytes_text("a")));
    assert_true(br_script_wants(&scripts.items[5], br_bytes_text("query"), br_bytes_text("anything")));
    br_scripts_release(&scripts);
    assert_int_equal(br_scripts_add(&scripts, "echo a=b", why), BRUIT_EINVAL);
    assert_string_equal(why,
                        "Invalid event script: the handler that begins with 'echo' has no valid filter before its "
                        "first '=': the event is one of member-join, "
                        "member-leave, member-failed, member-update, member-reap, user, user:NAME, query, "
                        "query:NAME and *");
    assert_int_equal(br_scripts_add(&scripts, "user:x, query=s", why), BRUIT_EINVAL); /* no trimming */
    assert_non_null(strstr(why, "Invalid event script: the handler that begins with 'user:x,' "));
    assert_int_equal(br_scripts_add(&scripts, "member-join,=s", why), BRUIT_EINVAL);
    assert_int_equal(br_scripts_add(&scripts, "users:x=s", why), BRUIT_EINVAL);
    br_scripts_release(&scripts);
}

/* A user writes the name of a flag as a key. For every flag, that works or the error names the right key. */
static void test_the_name_of_a_flag_leads_to_its_key(void **state)
{
    static const char *const rows[][2] = {
        {"node", "node_name"},
        {"join", "start_join"},
        {"encrypt", "encrypt_key"},
        {"iface", "interface"},
        {"snapshot", "snapshot_path"},
        {"syslog", "enable_syslog"},
        {"replay", "replay_on_join"},
        {"rejoin", "rejoin_after_leave"},
        {"retry_max", "retry_max_attempts"},
        {"tag", "tags"},
        {"-event-handler", "event_handlers"},
        {"nod_name", "node_name"},
        {"logLevel", "log_level"},
    };
    char json[64], advice[64];
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        (void)snprintf(json, sizeof json, "{\n`%s`: `x`}", rows[i][0]);
        (void)snprintf(advice, sizeof advice, "line 2: did you mean '%s'?", rows[i][1]);
        expect_error(json, advice);
    }
    expect_error("{`mdns`: {`interfac`: 1}}", "did you mean \"mdns\": {\"interface\": ...}?");
    expect_error("{`mdns_iface`: 1}", "did you mean \"mdns\": {\"interface\": ...}?");
    expect_error("{`config_dir`: `d`}", "-config-dir exists only as a flag");
    expect_error("{`Role`: `a`, `role`: `b`}", "'role' is there twice");
    assert_int_equal(check_file("{`label`: `prod`, `disable_compression`: true}"), 0);
    assert_string_equal(options.label, "prod");
    assert_true(options.disable_compression);
}

static void test_an_error_names_the_line_and_the_remedy(void **state)
{
    (void)state;
    expect_error("{`role`: `a`,\n}", "(line 2, column 1): remove the comma");
    expect_error("{\n# web\n}", "(line 2, column 1): remove the comment");
    expect_error("{`role`: `a`\n`node_name`: `b`}", "a comma is missing");
    expect_error("{'role': 'a'}", "plain double quotes");
    expect_error("{`role`: `C:\\data`}", "write a backslash as \\\\");
    expect_error("{\n`retry_interval`: 30}", "line 2: write a duration such as");
    expect_error("{\n`retry_interval`: `30`}", "line 2: for 'retry_interval', write a duration");
    expect_error("{`start_join`: [\n`a,]`,\n7]}", "line 3: write one value in double quotes");
    expect_error("{`tags`: {`profile`: `x`},\n`profile`: `x`}", "see 'profile' in line 2 of");
    expect_error("{\n\n`protocol`: 9}", "see 'protocol' in line 3 of");
    expect_error("{`event_handlers`: [`a`,\n`no=b`,\n`c`]}", "see 'event_handlers' in line 2 of");
    expect_error("{`node_name`: `a\\u0000b`}", "'node_name' has a zero byte");
}

static void expect_tag(const char *json, struct bruit_bytes value, const char *warning)
{
    struct br_tag_set set;
    assert_int_equal(check_file(json), 0);
    br_tag_set_read(&set, br_bytes(options.meta, options.meta_size));
    assert_int_equal(set.count, 1);
    assert_true(br_bytes_equal(set.tags[0].value, value));
    assert_true(warning == NULL ? last_note[0] == 0 : strstr(last_note, warning) != NULL);
}

static void test_takes_what_serf_takes(void **state)
{
    (void)state;
    expect_tag("{`tags`: {`a`: null}}", br_bytes_text(""), NULL);
    expect_tag("{`tags`: {`a`: `x\\u0000y`}}", br_bytes("x\0y", 3), NULL);
    expect_tag("{`tags`: {`a`: `K\xf6ln`}}", br_bytes_text("K\ufffdln"), "save the file as UTF-8");
    expect_tag("{`tags`: {`a`: `\\ud800\\ud83d\\ude00\\\\ud800`}}", br_bytes_text("\ufffd\U0001f600\\ud800"),
               "invalid");
    expect_tag("{`tags`: {`a`: `1`},\n`tags`: {`b`: `2`}}", br_bytes_text("2"), "repeats a key");
    expect_tag("{`tags`: {`a`: `1`}},\n`role`: `b`}", br_bytes_text("1"), "which is ignored");
    expect_tag("\ufeff{`tags`: {`a`: `1`}}\r\n", br_bytes_text("1"), NULL);
    assert_int_equal(check_file("{`retry_interval`: `-5s`, `retry_max_attempts`: 5000000000}"), 0);
    assert_int_equal(options.retry_interval, BRUIT_SECOND);
    assert_int_equal(options.retry_max, 5000000000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_later_sources_win_by_the_rule_of_their_kind),
        cmocka_unit_test(test_a_folder_gives_its_json_files_by_name),
        cmocka_unit_test(test_keys_without_effect_are_taken),
        cmocka_unit_test(test_mistakes_of_a_file_are_told_in_gos_words),
        cmocka_unit_test(test_hostile_files_are_bounded),
        cmocka_unit_test(test_a_pipe_is_read_as_a_file),
        cmocka_unit_test(test_handlers_are_written_in_serfs_grammar),
        cmocka_unit_test(test_the_name_of_a_flag_leads_to_its_key),
        cmocka_unit_test(test_an_error_names_the_line_and_the_remedy),
        cmocka_unit_test(test_takes_what_serf_takes),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
