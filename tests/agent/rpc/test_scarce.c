/* The RPC server without descriptors, memory or places: it refuses a client, and serves the next one. */
#include "agent/rpc/lab.h"

#include "support/files.h"

/* ------------------------------------------------------------------ memory */

static unsigned failures; /* of making a client, to come */

int __real_uv_tcp_init(uv_loop_t *loop, uv_tcp_t *tcp);
int __wrap_uv_tcp_init(uv_loop_t *loop, uv_tcp_t *tcp);

int __wrap_uv_tcp_init(uv_loop_t *loop, uv_tcp_t *tcp)
{
    if (failures == 0)
        return __real_uv_tcp_init(loop, tcp);
    failures--;
    return UV_ENOMEM;
}

/* The allocation for one client fails. Its connection is closed, and the next client is served. */
static void test_server_recovers_from_a_failed_allocation(void **state)
{
    struct br_rpc_stats stats;
    (void)state;
    start("");
    failures = 1;
    struct client unlucky = open_client(0);
    expect_end(&unlucky);
    assert_int_equal(failures, 0);
    struct client next = open_client(0);
    handshake(&next);
    br_rpc_stats_get(f.rpc, &stats);
    assert_int_equal(stats.refused, 1);
    assert_int_equal(stats.clients, 1);
    close_client(&unlucky);
    close_client(&next);
}

/* ------------------------------------------------------------------ descriptors */

/*
 * The agent has as many files open as it may, and one of its threads got the descriptor that libuv puts aside for this.
 * Whoever connects is refused, all else goes on, and once there are descriptors again others are served.
 */
static void test_without_descriptors_clients_are_refused(void **state)
{
    struct test_files files;
    struct client refused[3];
    (void)state;
    start("");
    struct client old = open_client(0);
    handshake(&old);
    close(f.agent.loop.emfile_fd);
    f.agent.loop.emfile_fd = -1;
    test_files_take(&files, 64);
    test_files_give(&files, 3);
    for (int i = 0; i < 3; i++)
        refused[i] = open_client(0);
    alarm(60); /* else it would go on for ever */
    for (int i = 0; i < 3; i++)
        expect_end(&refused[i]);
    command(&old, "members", 1, NULL, NULL);
    receive(&old);
    expect_header(&old, 1, "");
    alarm(0);
    assert_int_equal(lines_with("Refused a client, as no more files may be open (ulimit -n): 2 so far"), 1);
    test_files_end(&files);
    struct client next = open_client(0);
    handshake(&next);
    for (int i = 0; i < 3; i++)
        close_client(&refused[i]);
    close_client(&old);
    close_client(&next);
}

/*
 * The agent may have few files open. Clients get half of them: the others are for gossip, handlers and the disk.
 */
static void test_clients_leave_descriptors_for_others(void **state)
{
    static struct client many[100];
    struct br_rpc_stats stats;
    struct rlimit before, limit;
    (void)state;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    limit = before;
    limit.rlim_cur = 100;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    start("");
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0); /* the test's clients are in the same process */
    for (unsigned i = 0; i < 100; i++) {
        many[i] = open_client(0);
        turn();
    }
    br_rpc_stats_get(f.rpc, &stats);
    assert_int_equal(stats.clients, 50);
    command(&many[50], "handshake", 7, "x", "y");
    expect_header(&many[50], 7,
                  "Too many clients: this agent serves 50 at once; close some, "
                  "or raise its limit of open files (ulimit -Hn)");
    expect_end(&many[50]);
    expect_end(&many[99]);
    for (unsigned i = 0; i < 100; i++)
        close_client(&many[i]);
}

/* ------------------------------------------------------------------ memory that clients take */

/*
 * Two hundred clients send a megabyte each of requests that never become whole. Somebody else asks for the members, and
 * is answered.
 */
static void test_requests_that_never_end_leave_memory_for_others(void **state)
{
    enum { MANY = 200 };
    static struct client many[MANY];
    uint8_t *large = calloc(1, 1u << 20);
    (void)state;
    start("");
    f.member_count = 3;
    memcpy(large, "\xdb\x00\x10\x00\x00", 5); /* a text of 1 MiB, a few bytes of which do not come */
    for (unsigned i = 0; i < MANY; i++) {
        many[i] = open_client(0);
        say(&many[i], br_bytes(large, 1u << 20));
        turn();
    }
    for (unsigned i = 1; i <= 100; i++) {
        struct client other = open_client(0);
        handshake(&other);
        command(&other, "members", i, NULL, NULL);
        receive(&other);
        expect_header(&other, i, "");
        close_client(&other);
    }
    for (unsigned i = 0; i < MANY; i++)
        close_client(&many[i]);
    free(large);
}

/* ------------------------------------------------------------------ queries */

/* One client starts 256 queries, as many as may run, with a long timeout. Another client can still ask. */
static void test_one_client_leaves_room_for_the_queries_of_others(void **state)
{
    (void)state;
    start("");
    struct client greedy = open_client(0), other = open_client(0);
    handshake(&greedy);
    handshake(&other);
    for (unsigned i = 1; i <= 256; i++)
        command(&greedy, "query", i, "Name", "up");
    receive(&greedy);
    assert_int_equal(f.query, 128);
    for (unsigned i = 1; i <= 256; i++)
        expect_header(&greedy, i,
                      i <= 128 ? ""
                               : "Too many queries: 128 of at most 256 are running, and one client may "
                                 "use half of the free places; wait, or use shorter timeouts");
    command(&other, "query", 1, "Name", "up");
    receive(&other);
    expect_header(&other, 1, "");
    close_client(&greedy);
    close_client(&other);
}

int __wrap_bruit_aggregate_survey(struct bruit_engine *engine, bruit_time now);

int __wrap_bruit_aggregate_survey(struct bruit_engine *engine, bruit_time now)
{
    (void)engine;
    (void)now;
    return BRUIT_ENOMEM;
}

/* The engine runs out of memory. The library would advise raising memory_max, which the agent does not have. */
static void test_lack_of_memory_gets_advice_for_operators(void **state)
{
    (void)state;
    start("");
    struct client client = open_client(0);
    handshake(&client);
    command(&client, "agg-checksum", 1, NULL, NULL);
    expect_header(&client, 1, "this agent is out of memory: allow it more (ulimit -v, its container)");
    close_client(&client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_one_client_leaves_room_for_the_queries_of_others, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_server_recovers_from_a_failed_allocation, setup, teardown),
        cmocka_unit_test_setup_teardown(test_clients_leave_descriptors_for_others, setup, teardown),
        cmocka_unit_test_setup_teardown(test_requests_that_never_end_leave_memory_for_others, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_without_descriptors_clients_are_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lack_of_memory_gets_advice_for_operators, setup, teardown),
    };
    return cmocka_run_group_tests_name("rpc_scarce", tests, NULL, NULL);
}
