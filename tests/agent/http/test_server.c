/* The HTTP server with routes of its own: event streams, and its share of the loop. */
#include "agent/http/connection.h"

#include "codec/addr.h"
#include "driver/uv/sock.h"

#include <setjmp.h>
#include <signal.h>
#include <unistd.h>

#include <cmocka.h>

#define RUN_UNTIL(condition) \
    while (!(condition))     \
    (void)uv_run(&loop, UV_RUN_NOWAIT)

static uv_loop_t loop;
static struct br_http *http;
static struct br_list streams;
static unsigned closed_count, slow_count;

static void count_close(struct br_http_request *request)
{
    (void)request;
    closed_count++;
}

static void begin_stream(struct br_http_request *request)
{
    request->on_close = count_close;
    br_http_add_header(request, "X-Echo", "%s", request->rest);
    br_http_stream(request, &streams);
}

static void answer_slowly(struct br_http_request *request)
{
    (void)request;
    slow_count++;
    uv_sleep(11);
}

static void answer_later(struct br_http_request *request)
{
    br_http_suspend(request, &streams, 0, NULL);
}

static void ignore_write(struct br_agent *agent)
{
    (void)agent;
}

static int start_server(void **state)
{
    static const struct br_http_route routes[] = {
        {.path = "/events*", .handle = begin_stream, .methods = BR_HTTP_GET},
        {.path = "/slow", .handle = answer_slowly, .methods = BR_HTTP_GET | BR_HTTP_PUT},
        {.path = "/later", .handle = answer_later, .methods = BR_HTTP_GET | BR_HTTP_PUT},
        {0}};
    struct br_http_options options = {
        .groups = {{.routes = routes}}, .group_count = 1, .binds.count = 1, .after_write = ignore_write};
    char why[BR_WHY_MAX];
    (void)state;
    closed_count = 0;
    br_list_init(&streams);
    return br_addr_parse_ip(&options.binds.items[0], "127.0.0.1") || uv_loop_init(&loop) ||
           br_http_new(&http, &loop, &options, why);
}

static int stop_server(void **state)
{
    (void)state;
    br_http_close(http);
    return !br_list_is_empty(&streams) || uv_run(&loop, UV_RUN_DEFAULT) || uv_loop_close(&loop);
}

static int send_request(const char *line)
{
    union br_sockaddr name;
    struct bruit_addr addr;
    assert_true(br_http_bound(http, 0, &addr, &(bool){false}));
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, &name.any, br_sockaddr_write(&name, &addr, AF_INET)), 0);
    assert_true(dprintf(fd, "%s HTTP/1.1\r\nHost: localhost\r\n\r\n", line) > 0);
    return fd;
}

static bool has_received(int fd, const char *words)
{
    char text[1024] = "";
    return recv(fd, text, sizeof text - 1, MSG_PEEK | MSG_DONTWAIT) > 0 && strstr(text, words) != NULL;
}

static struct br_http_request *first_stream(void)
{
    return BR_LIST_OF(streams.next, struct br_http_request, link);
}

static void test_a_stream_rests_between_events_and_ends_after_the_last(void **state)
{
    (void)state;
    int fd = send_request("GET /eventsa%0D%0Ab");
    RUN_UNTIL(has_received(fd, "X-Echo: a  b\r\n"));
    br_http_send_event(first_stream(), "one", br_bytes_string("1"));
    RUN_UNTIL(has_received(fd, "event: one\ndata: 1\n\n"));
    RUN_UNTIL(uv_backend_timeout(&loop) > 1000); /* only the keep-alive comment is due */
    br_http_send_event(first_stream(), "two", br_bytes_string("2"));
    br_http_finish(first_stream());
    RUN_UNTIL(has_received(fd, "data: 2\n\n\r\n0\r\n\r\n") && closed_count == 1);
    (void)close(fd);
}

static void test_a_stream_that_nobody_reads_is_cut_off(void **state)
{
    static char data[65536];
    (void)state;
    memset(data, 'x', sizeof data);
    int fd = send_request("GET /events");
    RUN_UNTIL(!br_list_is_empty(&streams));
    for (int count = 0; !br_list_is_empty(&streams); count++) {
        assert_true(count < 1000); /* far more than backlog and kernel hold */
        br_http_send_event(first_stream(), "large", br_bytes(data, sizeof data));
        RUN_UNTIL(uv_backend_timeout(&loop) != 0);
    }
    RUN_UNTIL(closed_count == 1 && br_http_stats_get(http).connections == 0);
    (void)close(fd);
}

static void test_streams_are_limited_and_departures_noticed(void **state)
{
    int fds[257];
    (void)state;
    for (int i = 0; i < 257; i++) {
        fds[i] = send_request("GET /events");
        RUN_UNTIL(has_received(fds[i], i < 256 ? "200 OK" : "at most 256 event streams"));
    }
    (void)close(fds[0]);
    RUN_UNTIL(br_http_stats_get(http).streams == 255);
    for (int i = 1; i < 257; i++)
        (void)close(fds[i]);
}

static void test_slow_handlers_leave_turns_to_the_loop(void **state)
{
    int fds[10];
    (void)state;
    for (int i = 0; i < 10; i++)
        fds[i] = send_request("GET /slow");
    RUN_UNTIL(slow_count > 0);
    assert_true(slow_count <= 2);
    for (int i = 0; i < 10; i++) {
        RUN_UNTIL(has_received(fds[i], "200 OK"));
        (void)close(fds[i]);
    }
}

/* A busy machine cannot reach the rate in real time, so the test spends the budget itself. */
static void test_a_small_read_passes_the_limits_of_rate_and_memory(void **state)
{
    (void)state;
    http->guard.peers[0] = (struct br_http_peer){.budget = {.rate = 0}};
    assert_true(br_http_bound(http, 0, &http->guard.peers[0].addr, &(bool){false}));
    http->held += BR_HTTP_HELD_MAX + 1;
    int writer = send_request("PUT /slow"), reader = send_request("GET /slow");
    RUN_UNTIL(has_received(writer, "429 Too") && has_received(writer, "2000 writes a second"));
    RUN_UNTIL(has_received(reader, "HTTP/1.1"));
    assert_true(has_received(reader, "200 OK"));
    http->held -= BR_HTTP_HELD_MAX + 1;
    (void)close(writer);
    (void)close(reader);
}

static void expect_no_memory_after_a_wait(const char *request, const char *answer)
{
    int fd = send_request(request);
    RUN_UNTIL(!br_list_is_empty(&streams));
    http->held += BR_HTTP_HELD_MAX + 1;
    br_blob_printf(&first_stream()->json.out, "%8193s", "0");
    br_http_finish(first_stream());
    RUN_UNTIL(has_received(fd, answer));
    http->held -= BR_HTTP_HELD_MAX + 1;
    (void)close(fd);
}

static void test_the_limit_of_memory_applies_after_a_wait(void **state)
{
    (void)state;
    expect_no_memory_after_a_wait("GET /later", "128 MiB for slow clients");
    expect_no_memory_after_a_wait("PUT /later", "500 Internal");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start_server, stop_server)

static int (*library_run)(struct MHD_Daemon *daemon);
static unsigned roomy_runs;

static int count_run(struct MHD_Daemon *daemon)
{
    roomy_runs += daemon == BR_HTTP_DAEMON(http, false, true)->handle;
    return library_run(daemon);
}

/* A reader has a roomy connection, and a blocking query an ordinary one. Each run of a daemon is a system call. */
static void test_a_request_runs_only_its_own_daemon(void **state)
{
    (void)state;
    int idle = send_request("GET /none");
    RUN_UNTIL(has_received(idle, " 404 ") && uv_backend_timeout(&loop) > 1000);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    assert_int_equal(BR_HTTP_DAEMON(http, false, true)->count, 1);
    library_run = br_mhd.run;
    br_mhd.run = count_run;
    int busy = send_request("GET /none?index=1");
    RUN_UNTIL(has_received(busy, " 404 "));
    br_mhd.run = library_run;
    assert_int_equal(roomy_runs, 0);
    (void)close(idle);
    (void)close(busy);
}

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(test_a_stream_rests_between_events_and_ends_after_the_last),
                                       TEST(test_a_stream_that_nobody_reads_is_cut_off),
                                       TEST(test_streams_are_limited_and_departures_noticed),
                                       TEST(test_a_small_read_passes_the_limits_of_rate_and_memory),
                                       TEST(test_the_limit_of_memory_applies_after_a_wait),
                                       TEST(test_a_request_runs_only_its_own_daemon),
                                       TEST(test_slow_handlers_leave_turns_to_the_loop)};
    (void)signal(SIGPIPE, SIG_IGN);
    (void)alarm(120); /* ends a wait for something that never comes */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
