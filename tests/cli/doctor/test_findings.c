/*
 * bruit doctor, against a mock agent: recent faults are findings, and old ones are not.
 * Real faults are in tests/interop/test_doctor.py.
 */
#include "agent/core/caveat.h"
#include "cli/mock_agent.h"

#define NOW UINT64_C(1000000000000)
#define SECOND 1000

static void text(const char *text)
{
    br_pack_text(&server.replies, NULL, br_bytes_string(text));
}

/* The checks wait between their attempts. Only the clock advances, which is all that the mock agent needs. */
static struct timespec clock_time = {.tv_sec = 1000};

int __wrap_nanosleep(const struct timespec *time, struct timespec *left);
int __wrap_nanosleep(const struct timespec *time, struct timespec *left)
{
    long nanoseconds = clock_time.tv_nsec + time->tv_nsec;
    (void)left;
    clock_time.tv_sec += time->tv_sec + nanoseconds / 1000000000;
    clock_time.tv_nsec = nanoseconds % 1000000000;
    return 0;
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *time);
int __wrap_clock_gettime(clockid_t clock, struct timespec *time)
{
    (void)clock;
    *time = clock_time;
    return 0;
}

static void member(const char *name, uint8_t host, const char *status)
{
    br_pack_map(&server.replies, NULL, 4);
    br_pack_bin(&server.replies, "Addr", br_bytes((uint8_t[]){10, 0, 0, host}, 4));
    pair("Name", name);
    number("Port", 7946);
    pair("Status", status);
}

/* The asked agent "a", and "b". */
static void members(const char *status_of_b)
{
    reply("");
    br_pack_map(&server.replies, NULL, 1);
    br_pack_array(&server.replies, "Members", 2);
    member("a", 1, "alive");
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

/* An empty name ends the query. */
static void ack(const char *from)
{
    record_header(server.seq, "");
    br_pack_map(&server.replies, NULL, 2);
    pair("From", from);
    pair("Type", from[0] != 0 ? "ack" : "done");
}

/* Both answer the ping. */
static void pings(void)
{
    reply("");
    ack("a");
    ack("b");
    ack("");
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

/* `count` fields follow. */
static void store(size_t count)
{
    reply("");
    br_pack_map(&server.replies, NULL, count);
}

static int run_doctor(void)
{
    return run_with_agent(&br_command_doctor, WORDS(NULL));
}

/* Troubles that are over, and a member that has another view of the dead, are none. */
static void test_old_faults_are_no_findings(void **state)
{
    (void)state;
    members("alive");
    stats("bruit 0.7.0", "false");
    memory(5);
    line("b", "member_failed", "EventMemberFailed: b 10.0.0.2", 400);
    line("b", "conflict", "Conflicting address for b", 300);
    line("a", "packet_dropped", "the label of another cluster", 300);
    line("a", "stalled", "This process was stalled for 2 s", 200);
    line("a", "refuting", "Refuting a suspect message (from: b)", 100); /* for another reason, then */
    line("a", "stalled", "This process was stalled for 2 s", 90);
    line("a", "refuting", "Refuting an alive message (from: a)", 89); /* It has restarted. */
    pings();
    views(2, 2);
    store(0);
    assert_int_equal(run_doctor(), 0);
    assert_contains(output, "ok       agent    a at 10.0.0.1:7946, a bruit agent\n");
    assert_contains(output, "\n\nNo faults found, as far as this agent can tell.\n");
}

/* a and b have restarted at new addresses. Each conflicted with its former self until the cluster gave it the name. */
static void test_a_name_that_has_moved_is_no_conflict(void **state)
{
    (void)state;
    members("alive");
    stats("bruit 0.7.0", "false");
    memory(6);
    line("a", "conflict", "Conflicting address for a", 50);
    line("a", "name_free", "The cluster lists the name a at our address now", 42);
    line("b", "conflict", "Conflicting address for b", 20);
    line("b", "member_failed", "EventMemberFailed: b 10.0.0.9", 14);
    line("b", "member_join", "EventMemberJoin: b 10.0.0.2", 13);
    /* An old claim names the address that a has taken over. */
    line("b", "conflict", "Conflicting address for b. Mine: 10.0.0.2:7946 Theirs: 10.0.0.1:7946", 12);
    pings();
    views(2, 2);
    store(0);
    assert_int_equal(run_doctor(), 0);
}

/* Others dial a restarting agent in vain, and invite it as soon as it is back. Later invitations have another cause. */
static void test_an_invitation_right_after_a_restart_is_no_finding(void **state)
{
    (void)state;
    members("alive");
    stats("bruit 0.7.0", "false");
    memory(2);
    line("a", "refuting", "Refuting an alive message (from: a)", 50);
    line("a", "link_invited", "b could not dial this member, which has dialled it instead", 49);
    pings();
    views(2, 2);
    store(0);
    assert_int_equal(run_doctor(), 0);
    assert_contains(output, "No faults found");
    assert_null(strstr(output, "dialled instead"));
}

static void test_a_later_invitation_is_a_warning(void **state)
{
    (void)state;
    members("alive");
    stats("bruit 0.7.0", "false");
    memory(2);
    line("a", "refuting", "Refuting an alive message (from: a)", 50);
    line("a", "link_invited", "b could not dial this member, which has dialled it instead", 40);
    pings();
    views(2, 2);
    store(0);
    assert_int_equal(run_doctor(), 0);
    assert_contains(output, "dialled instead");
}

/* Doctor prints each finding once, the most serious first. */
static void test_recent_faults_are_findings(void **state)
{
    (void)state;
    members("alive");
    stats("bruit 0.7.0", "false");
    memory(6);
    line("a", "stream_dropped", "Closed a stream with 10.0.0.9:7946: no key", 100);
    line("a", "stalled", "This process was stalled for 2 s", 90);
    line("a", "refuting", "Refuting a suspect message (from: b)", 89);
    line("b", "conflict", "Conflicting address for b", 50);
    line("b", "member_join", "EventMemberJoin: b 10.0.0.2", 40);
    line("b", "conflict", "Conflicting address for b", 20);
    pings();
    views(2, 2);
    store(0);
    assert_int_equal(run_doctor(), 2);
    assert_contains(output,
                    "\n3 findings, the most serious first:\n\nb (10.0.0.2:7946): two agents have this name\n  means  ");
    assert_contains(output, "\n\na (10.0.0.1:7946): its process stopped for a while");
    assert_contains(output, "\n\nClosed a stream with 10.0.0.9:7946: no key: this agent refuses");
}

/* Late acks of a Serf agent are ignored. Only the first characters of a key are shown. */
static void test_serf_agent_gets_fewer_checks(void **state)
{
    (void)state;
    members("alive");
    stats("", "true");
    pings();
    ack("b");
    reply("");
    br_pack_map(&server.replies, NULL, 2);
    text("Keys");
    br_pack_map(&server.replies, NULL, 3);
    number("qBlAjOUBDKLgnvWaw9ifX/hZXQK1JOYb+K+olKldWU8=", 2);
    number("gXQJloeiZiH04s3XzAOz2s7bP7liJVsar9Azyr6DFTA=", 1);
    number("\x1b[2J", 1); /* what a member calls a key clears no terminal */
    number("NumResp", 2);
    assert_int_equal(run_doctor(), 2);
    assert_contains(output, "a Serf agent: fewer checks\n");
    assert_contains(output, "skipped  history ");
    assert_contains(output,
                    "\n1 finding:\n\ngXQJ... (1 of 2 members),  [2J... (1 of 2 members): not every member has ");
    assert_null(strstr(output, "gXQJl"));
}

static void test_spare_keys_and_flaps_are_warnings(void **state)
{
    (void)state;
    members("alive");
    stats("bruit 0.7.0", "true");
    memory(4);
    line("b", "member_failed", "EventMemberFailed: b 10.0.0.2", 90);
    line("b", "member_join", "EventMemberJoin: b 10.0.0.2", 80);
    line("b", "member_failed", "EventMemberFailed: b 10.0.0.2", 30);
    line("b", "member_join", "EventMemberJoin: b 10.0.0.2", 20);
    pings();
    reply("");
    br_pack_map(&server.replies, NULL, 2);
    br_pack_array(&server.replies, "Keys", 2);
    for (int i = 0; i < 2; i++) {
        br_pack_map(&server.replies, NULL, 1);
        number("Members", 2);
    }
    number("NumResp", 2);
    views(2, 2);
    store(0);
    assert_int_equal(run_doctor(), 0);
    assert_contains(output, "\nWarning: b (10.0.0.2:7946): it failed, returned and failed again");
    assert_contains(output, "\nWarning: 2 keys: more than one key is installed\n");
    assert_contains(output, "\n2 warnings:\n");
    assert_null(strstr(output, "No faults found"));
}

/* A member has six seconds to finish its leave. */
static void test_unfinished_leave_is_a_finding(void **state)
{
    (void)state;
    members("leaving");
    stats("bruit 0.7.0", "false");
    for (int second = 0; second < 6; second++)
        members("leaving");
    memory(0);
    pings();
    views(2, 2);
    store(0);
    assert_int_equal(run_doctor(), 2);
    assert_contains(output, "\n1 finding:\n\nb (10.0.0.2:7946): it has been leaving for some time, but is not gone\n");
}

static void test_invalid_reply_is_an_error(void **state)
{
    (void)state;
    reply("");
    text("no list");
    assert_int_equal(run_doctor(), 1);
    assert_string_equal(output, "Error asking the agent: the agent sent an invalid list of members\n");
}

static void test_disk_limits_and_clocks_are_findings(void **state)
{
    (void)state;
    members("alive");
    stats("bruit 0.7.0", "false");
    memory(0);
    pings();
    views(2, 2);
    store(7);
    pair("store", "failed");
    pair("limit", "memory");
    pair("full_member", "b");
    pair("full_limit", "keys");
    pair("clock_member", "b");
    pair("clock_direction", "ahead");
    number("clock_seconds", UINT64_C(730) * 86400);
    assert_int_equal(run_doctor(), 2);
    assert_contains(output, "a (10.0.0.1:7946): its disk refuses writes");
    assert_contains(output, "a (memory), b (keys): its key-value store is full or cannot write");
    assert_contains(output, "b (730 days ahead of this agent): the clocks differ");
}

static void test_a_full_store_tells_of_the_hidden_keys_of_failed_members(void **state)
{
    (void)state;
    members("alive");
    stats("bruit 0.7.0", "false");
    memory(0);
    pings();
    views(2, 2);
    store(4);
    number("percent_used", 99);
    number("failed_keys", 8);
    number("failed_bytes", 24000);
    pair("failed_owner", "web-7");
    assert_int_equal(run_doctor(), 0);
    assert_contains(output, "hidden keys of failed members take 24000 bytes in 8 keys");
    assert_contains(output, "`bruit force-leave` for each member, such as web-7");
}

/* Its join has succeeded, so no finding says that it is alone. */
static void test_an_incomplete_store_without_peers_is_a_finding(void **state)
{
    (void)state;
    members("alive");
    stats("bruit 0.7.0", "false");
    memory(0);
    pings();
    views(2, 2);
    for (bruit_time waited = 0; waited <= BR_CAVEAT_SEED_PATIENCE; waited += BR_CAVEAT_PAUSE) { /* it asks again */
        store(2);
        pair("seeds", "silent");
        number("peers", 0);
    }
    assert_int_equal(run_doctor(), 2);
    assert_contains(output, "no member with the whole state has synced it");
}

static int run_doctor_at_generation(const char *generation)
{
    members("left");
    reply("");
    br_pack_map(&server.replies, NULL, 3);
    text("agent");
    br_pack_map(&server.replies, NULL, 1);
    pair("name", "a");
    text("runtime");
    br_pack_map(&server.replies, NULL, 1);
    pair("version", "bruit 0.7.0");
    text("tls");
    br_pack_map(&server.replies, NULL, 3);
    pair("expires_in_seconds", "9999999");
    pair("key_generation", generation);
    pair("mode", "require");
    memory(0);
    pings();
    reply(""); /* readiness */
    br_pack_map(&server.replies, NULL, 1);
    br_pack_bool(&server.replies, "Synced", true);
    store(0);
    for (int survey = 0; survey < 2; survey++) { /* which nobody answers */
        members("left");
        reply("");
        ack("");
    }
    reply(""); /* tls-notes, to see whether the member that has left is revoked */
    br_pack_map(&server.replies, NULL, 1);
    text("Notes");
    br_pack_array(&server.replies, NULL, 0);
    store(0);
    return run_doctor();
}

static void test_the_last_honest_key_generation_is_no_finding(void **state)
{
    (void)state;
    assert_int_equal(run_doctor_at_generation("2147483647"), 0);
    assert_null(strstr(output, "tampered"));
}

static void test_a_higher_key_generation_is_a_warning(void **state)
{
    (void)state;
    assert_int_equal(run_doctor_at_generation("2147483648"), 0);
    assert_contains(output, "a (10.0.0.1:7946): a member has tampered with the generation");
}

/* The first agent of a cluster is healthy, but checks that need a second member must not say "ok". */
static void test_checks_without_another_member_are_skipped(void **state)
{
    (void)state;
    members("left");
    stats("bruit 0.7.0", "true");
    memory(0);
    pings();
    store(0);
    assert_int_equal(run_doctor(), 0);
    assert_contains(output, "skipped  answers  no other member is alive\nskipped  keys ");
    assert_contains(output, "But it is alone");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_old_faults_are_no_findings, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_name_that_has_moved_is_no_conflict, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_invitation_right_after_a_restart_is_no_finding, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_later_invitation_is_a_warning, setup, teardown),
        cmocka_unit_test_setup_teardown(test_recent_faults_are_findings, setup, teardown),
        cmocka_unit_test_setup_teardown(test_serf_agent_gets_fewer_checks, setup, teardown),
        cmocka_unit_test_setup_teardown(test_spare_keys_and_flaps_are_warnings, setup, teardown),
        cmocka_unit_test_setup_teardown(test_unfinished_leave_is_a_finding, setup, teardown),
        cmocka_unit_test_setup_teardown(test_invalid_reply_is_an_error, setup, teardown),
        cmocka_unit_test_setup_teardown(test_disk_limits_and_clocks_are_findings, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_incomplete_store_without_peers_is_a_finding, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_full_store_tells_of_the_hidden_keys_of_failed_members, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_last_honest_key_generation_is_no_finding, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_higher_key_generation_is_a_warning, setup, teardown),
        cmocka_unit_test_setup_teardown(test_checks_without_another_member_are_skipped, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
