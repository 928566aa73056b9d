/*
 * bruit doctor, against an agent that a thread plays: what is recent counts and what is over does not.
 * Real troubles are in tests/interop/test_doctor.py.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/played.h"

#define NOW UINT64_C(1000000000000)
#define SECOND 1000

static void text(const char *text)
{
    br_pack_text(&server.replies, NULL, br_bytes_string(text));
}

static void pair(const char *key, const char *value)
{
    text(key);
    text(value);
}

static void number(const char *key, uint64_t value)
{
    text(key);
    br_pack_uint(&server.replies, NULL, value);
}

static void member(const char *name, uint8_t host, enum bruit_status status)
{
    struct bruit_status_member member = {.name = br_bytes_string(name),
                                         .addr = {.ip = {10, 0, 0, host}, .size = 4, .port = 7946},
                                         .status = status};
    br_rpc_write_member(&server.replies, &member);
}

/* "a", which is asked, and "b". */
static void members(enum bruit_status status_of_b)
{
    reply("");
    br_rpc_write_members(&server.replies, 2);
    member("a", 1, BRUIT_STATUS_ALIVE);
    member("b", 2, status_of_b);
}

static void stats(const char *version, const char *encrypted)
{
    reply("");
    br_pack_map(&server.replies, NULL, 3);
    text("agent");
    br_pack_map(&server.replies, NULL, 1);
    pair("name", "a");
    text("runtime");
    br_pack_map(&server.replies, NULL, 1);
    pair("version", version);
    text("serf");
    br_pack_map(&server.replies, NULL, 1);
    pair("encrypted", encrypted);
}

/* What the agent remembers: `count` lines follow. */
static void memory(size_t count)
{
    reply("");
    br_pack_map(&server.replies, NULL, 2);
    number("Now", NOW);
    text("Lines");
    br_pack_array(&server.replies, NULL, count);
}

static void line(const char *about, const char *kind, const char *what, uint64_t seconds_ago)
{
    br_pack_map(&server.replies, NULL, 4);
    pair("About", about);
    pair("Kind", kind);
    pair("Text", what);
    number("Time", NOW - seconds_ago * SECOND);
}

static void record(const struct bruit_query_answer *answer)
{
    br_rpc_write_header(&server.replies, server.seq, "");
    br_rpc_write_answer(&server.replies, answer);
}

/* Both answer the ping. */
static void pings(void)
{
    reply("");
    record(&(struct bruit_query_answer){.from = br_bytes_text("a"), .is_ack = true});
    record(&(struct bruit_query_answer){.from = br_bytes_text("b"), .is_ack = true});
    record(NULL);
}

/* Most see `most` alive, b sees `other`. */
static void views(uint32_t most, uint32_t other)
{
    reply("");
    br_pack_map(&server.replies, NULL, 2);
    number("Alive", most);
    text("Others");
    br_pack_array(&server.replies, NULL, 1);
    br_pack_map(&server.replies, NULL, 3);
    number("Alive", other);
    pair("Node", "b");
    pair("View", "60f0b8af8e70c115");
}

static int ask(void)
{
    return run(&br_command_doctor, true, 0, NULL);
}

static void expect_said(const char *part)
{
    if (strstr(output, part) == NULL)
        fail_msg("\"%s\" is not in:\n%s", part, output);
}

/* Troubles that are over, and a member that has another view of the dead, are none. */
static void test_what_is_over_is_no_finding(void **state)
{
    (void)state;
    members(BRUIT_STATUS_ALIVE);
    stats("bruit 0.1.0", "false");
    memory(5);
    line("b", "member_failed", "EventMemberFailed: b 10.0.0.2", 400);
    line("b", "conflict", "Conflicting address for b", 300);
    line("a", "packet_dropped", "the label of another cluster", 300);
    line("a", "stalled", "This process was stalled for 2 s", 200);
    line("a", "refuting", "Refuting a suspect message (from: b)", 100); /* for another reason, then */
    pings();
    views(2, 2);
    assert_int_equal(ask(), 0);
    expect_said("ok       agent    a at 10.0.0.1:7946, a bruit agent\n");
    expect_said("\n\nNo faults found, as far as this agent can tell.\n");
}

/* The most serious comes first, each once, whatever their number and order. */
static void test_what_is_recent_is_found(void **state)
{
    (void)state;
    members(BRUIT_STATUS_ALIVE);
    stats("bruit 0.1.0", "false");
    memory(5);
    line("a", "stream_dropped", "Closed a stream with 10.0.0.9:7946: no key", 100);
    line("a", "stalled", "This process was stalled for 2 s", 90);
    line("a", "refuting", "Refuting a suspect message (from: b)", 89);
    line("b", "conflict", "Conflicting address for b", 50);
    line("b", "conflict", "Conflicting address for b", 20);
    pings();
    views(2, 2);
    assert_int_equal(ask(), 2);
    expect_said(
        "\n3 findings, the most serious first:\n\nb (10.0.0.2:7946): two agents have this name\n  means  ");
    expect_said("\n\na (10.0.0.1:7946): its process stopped for so long");
    expect_said("\n\nClosed a stream with 10.0.0.9:7946: no key: this agent refuses");
}

/* An agent of Serf's is asked less, and its late acks belong to nobody. A key is told by its first characters. */
static void test_an_agent_of_serfs(void **state)
{
    (void)state;
    members(BRUIT_STATUS_ALIVE);
    stats("", "true");
    pings();
    record(&(struct bruit_query_answer){.from = br_bytes_text("b"), .is_ack = true});
    reply("");
    br_pack_map(&server.replies, NULL, 2);
    text("Keys");
    br_pack_map(&server.replies, NULL, 3);
    number("qBlAjOUBDKLgnvWaw9ifX/hZXQK1JOYb+K+olKldWU8=", 2);
    number("gXQJloeiZiH04s3XzAOz2s7bP7liJVsar9Azyr6DFTA=", 1);
    number("\x1b[2J", 1); /* what a member calls a key clears no terminal */
    number("NumResp", 2);
    assert_int_equal(ask(), 2);
    expect_said("a Serf agent: fewer checks\n");
    expect_said("skipped  memory ");
    expect_said("\n1 finding:\n\ngXQJ... (1 of 2 members),  [2J... (1 of 2 members): not every member has ");
    assert_null(strstr(output, "gXQJl"));
}

/* Who leaves has six seconds for it. */
static void test_who_leaves_and_does_not_go(void **state)
{
    (void)state;
    members(BRUIT_STATUS_LEAVING);
    stats("bruit 0.1.0", "false");
    for (int second = 0; second < 6; second++)
        members(BRUIT_STATUS_LEAVING);
    memory(0);
    pings();
    views(2, 2);
    assert_int_equal(ask(), 2);
    expect_said("\n1 finding:\n\nb (10.0.0.2:7946): it has been leaving for some time, but is not gone\n");
}

static void test_an_answer_that_is_none(void **state)
{
    (void)state;
    reply("");
    text("no list");
    assert_int_equal(ask(), 1);
    assert_string_equal(output, "Error asking the agent: the agent sent an invalid answer\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_is_over_is_no_finding, setup, teardown),
        cmocka_unit_test_setup_teardown(test_what_is_recent_is_found, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_agent_of_serfs, setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_leaves_and_does_not_go, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_answer_that_is_none, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
