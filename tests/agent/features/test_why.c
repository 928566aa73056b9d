/* The evidence in the journal: what is kept, whom that is about, and what makes room; and the command `why`. */
#include "agent/rpc/lab.h"

#include "base/trace.h"

#include <bruit/bruit.h>

static int setup_agent(void **state)
{
    setup(state);
    start("");
    return 0;
}

/* As an engine hands it over, with the log as context. */
static struct br_tracer tracer_of_log(void)
{
    struct br_tracer tracer;
    br_tracer_init(&tracer, br_log_trace, &f.agent.log, BRUIT_TRACE_DEBUG);
    return tracer;
}

static void accuse(const struct br_tracer *tracer, const char *node, const char *from)
{
    BR_TRACE(tracer, suspected, .node = br_bytes_string(node), .from = br_bytes_string(from),
             .incarnation = 3);
}

static void expect_text(struct br_reader *r, const char *text)
{
    struct bruit_bytes got = br_mp_read_bytes(r);
    if (!br_bytes_equal(got, br_bytes_string(text)))
        fail_msg("\"%.*s\" instead of \"%s\"", (int)got.size, (const char *)got.data, text);
}

static void expect_line(struct br_reader *r, const char *about, const char *kind, const char *text)
{
    assert_int_equal(br_mp_read_map(r), 4);
    expect_text(r, "About");
    expect_text(r, about);
    expect_text(r, "Kind");
    expect_text(r, kind);
    expect_text(r, "Text");
    expect_text(r, text);
    expect_text(r, "Time");
    assert_true(br_mp_read_uint(r, UINT64_MAX) > UINT64_C(1700000000000));
}

/* The answer to "why `name`", up to the first of `count` lines. */
static void ask(struct client *client, const char *name, uint32_t forgotten, uint32_t count,
                struct br_reader *r)
{
    command(client, "why", 7, "Name", name);
    receive(client);
    expect_header(client, 7, "");
    br_reader_init(r, br_blob_bytes(&client->got));
    assert_int_equal(br_mp_read_map(r), 6);
    expect_text(r, "Forgotten");
    assert_int_equal(br_mp_read_uint(r, UINT64_MAX), forgotten);
    expect_text(r, "Lines");
    assert_int_equal(br_mp_read_array(r), count);
}

static void expect_status(struct client *client, struct br_reader *r, const char *status)
{
    expect_text(r, "Now");
    assert_true(br_mp_read_uint(r, UINT64_MAX) > UINT64_C(1700000000000));
    expect_text(r, "Majority");
    assert_true(br_mp_read_bool(r));
    expect_text(r, "OnlyMember");
    assert_true(br_mp_read_bool(r));
    expect_text(r, "Status");
    expect_text(r, status);
    assert_false(r->failed);
    client->got.size = 0;
}

/* A member's story has what was said of it and nothing else; ours has what we did; "" is everybody's. */
static void test_lines_are_selected_by_member(void **state)
{
    struct br_tracer tracer = tracer_of_log();
    struct br_reader r;
    (void)state;
    struct client client = open_client(0);
    handshake(&client);
    accuse(&tracer, "rb", "rc");
    BR_TRACE(&tracer, syncing, .name = br_bytes_text("rb")); /* periodic: not kept */
    accuse(&tracer, "rc", "rb");
    BR_TRACE(&tracer, stalled, .gap = 2 * BRUIT_SECOND);
    ask(&client, "rb", 0, 1, &r);
    expect_line(&r, "rb", "suspected", "rb is suspected by rc (incarnation 3)");
    expect_status(&client, &r, "");
    ask(&client, "ra", 0, 1, &r);
    expect_line(&r, "ra", "stalled", "This process was stalled for 2 s: pending deadlines get it back");
    expect_status(&client, &r, "alive");
    ask(&client, "", 0, 3, &r);
    close_client(&client);
}

/* A name that would break a line of the log is found all the same. */
static void test_odd_names_are_found(void **state)
{
    struct br_tracer tracer = tracer_of_log();
    struct br_reader r;
    (void)state;
    struct client client = open_client(0);
    handshake(&client);
    accuse(&tracer, "two\nlines", "ra");
    ask(&client, "two\nlines", 0, 1, &r);
    expect_line(&r, "two\\nlines", "suspected", "two\\nlines is suspected by ra (incarnation 3)");
    close_client(&client);
}

/* Somebody of another cluster knocks every second: once a minute is enough. A late ack is nobody's fault. */
static void test_refused_senders_are_recorded_once(void **state)
{
    struct br_tracer tracer = tracer_of_log();
    struct bruit_addr from = {.ip = {10, 0, 0, 9}, .size = 4, .port = 7946};
    struct br_reader r;
    (void)state;
    struct client client = open_client(0);
    handshake(&client);
    for (int i = 0; i < 3; i++) {
        BR_TRACE(&tracer, packet_dropped, .from = from, .reason = bruit_drop_text(BRUIT_DROP_LABEL_WRONG));
        BR_TRACE(&tracer, packet_dropped, .from = from, .reason = bruit_drop_text(BRUIT_DROP_UNKNOWN_ACK));
    }
    BR_TRACE(&tracer, stream_dropped, .from = from, .reason = bruit_drop_text(BRUIT_DROP_NOT_SEALED));
    ask(&client, "", 0, 2, &r);
    expect_line(&r, "ra", "packet_dropped",
                "Dropped a packet, or a part of it, from 10.0.0.9:7946: the label of another cluster");
    expect_line(&r, "ra", "stream_dropped",
                "Closed a stream with 10.0.0.9:7946: not encrypted, but encryption is required here");
    expect_status(&client, &r, "");
    close_client(&client);
}

static void test_oldest_lines_are_dropped(void **state)
{
    struct br_tracer tracer = tracer_of_log();
    struct br_reader r;
    (void)state;
    struct client client = open_client(0);
    handshake(&client);
    accuse(&tracer, "first", "ra");
    for (int i = 0; i < 4000; i++)
        accuse(&tracer, "rb", "ra");
    command(&client, "why", 7, "Name", "first");
    receive(&client);
    expect_header(&client, 7, "");
    br_reader_init(&r, br_blob_bytes(&client.got));
    assert_int_equal(br_mp_read_map(&r), 6);
    expect_text(&r, "Forgotten");
    assert_in_range(br_mp_read_uint(&r, UINT64_MAX), 1, 2000);
    expect_text(&r, "Lines");
    assert_int_equal(br_mp_read_array(&r), 0);
    close_client(&client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_lines_are_selected_by_member, setup_agent, teardown),
        cmocka_unit_test_setup_teardown(test_odd_names_are_found, setup_agent, teardown),
        cmocka_unit_test_setup_teardown(test_refused_senders_are_recorded_once, setup_agent, teardown),
        cmocka_unit_test_setup_teardown(test_oldest_lines_are_dropped, setup_agent, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
