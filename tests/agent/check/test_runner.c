/*
 * The schedule of checks, and checks that hang. tests/discovery has the results of each kind against real servers.
 *
 * This program replaces getaddrinfo, also for libcurl, so that no name server is asked.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/check/runner.h"
#include "agent/common/public_url.h"
#include "codec/addr.h"
#include "driver/uv/listener.h"
#include "driver/uv/sock.h"
#include "text/blob.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#define PATIENCE_S 120
#define MS BRUIT_MILLISECOND
#define RUN_UNTIL(condition) \
    while (!(condition))     \
    (void)uv_run(&loop, UV_RUN_ONCE)
#define ARGS(...)         \
    (const char *[])      \
    {                     \
        __VA_ARGS__, NULL \
    }

struct check {
    struct br_runner *runner;
    unsigned count;
    bool is_single; /* stops itself with the first result */
    enum br_runner_status status;
    char output[BR_RUNNER_OUTPUT_MAX + 1];
};

static uv_loop_t loop;
static uv_timer_t tick;
static struct br_runners *runners;
static int server; /* listens on 127.63.0.1, and never answers */
static char why[BR_WHY_MAX];
static atomic_uint hanging_count;
/* Lookups of this name hang. Each test has its own, because the threads of an earlier one may still begin. */
static const char *_Atomic hanging_name = "";

/* Each name but "unknown.test" has two addresses: one where nobody listens, and the server's. */
__attribute__((visibility("default"))) int getaddrinfo(const char *name, const char *port, const struct addrinfo *hints,
                                                       struct addrinfo **out)
{
    (void)hints;
    if (strcmp(name, "unknown.test") == 0)
        return EAI_NONAME;
    if (strcmp(name, hanging_name) == 0) {
        hanging_count++;
        while (strcmp(name, hanging_name) == 0)
            (void)usleep(5000);
        hanging_count--;
    }
    struct {
        struct addrinfo info;
        struct sockaddr_in addr;
    } *list = calloc(2, sizeof *list);
    for (unsigned i = 0; i < 2; i++) {
        list[i].addr = (struct sockaddr_in){.sin_family = AF_INET,
                                            .sin_port = htons(port != NULL ? (uint16_t)strtoul(port, NULL, 10) : 0),
                                            .sin_addr.s_addr = htonl(0x7f3f0002 - i)};
        list[i].info = (struct addrinfo){.ai_family = AF_INET,
                                         .ai_socktype = SOCK_STREAM,
                                         .ai_addrlen = sizeof list->addr,
                                         .ai_addr = (struct sockaddr *)&list[i].addr,
                                         .ai_next = i == 0 ? &list[1].info : NULL};
    }
    *out = &list->info;
    return 0;
}

__attribute__((visibility("default"))) void freeaddrinfo(struct addrinfo *list)
{
    free(list);
}

static void drop_connections(uv_timer_t *timer)
{
    (void)timer;
    for (int fd; (fd = accept(server, NULL, NULL)) >= 0;)
        (void)close(fd);
}

static int set_up(void **state)
{
    struct bruit_addr addr;
    (void)state;
    (void)alarm(PATIENCE_S);
    assert_int_equal(br_addr_parse_ip(&addr, "127.63.0.1"), 0);
    server = br_uv_listen(&addr);
    assert_int_equal(uv_loop_init(&loop), 0);
    (void)uv_timer_init(&loop, &tick);
    (void)uv_timer_start(&tick, drop_connections, 5, 5);
    runners = br_runners_new(&loop, "export PRELUDE=ran; ", 1);
    return server < 0;
}

/* The loop must end by itself and without handles, even while a lookup or check hangs. */
static int tear_down(void **state)
{
    (void)state;
    br_runners_close(runners);
    uv_close((uv_handle_t *)&tick, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)close(server);
    return uv_loop_close(&loop);
}

static const char *with_port(const char *prefix)
{
    static char text[100];
    union br_sockaddr addr = {0};
    assert_int_equal(getsockname(server, &addr.any, &(socklen_t){sizeof addr}), 0);
    (void)snprintf(text, sizeof text, "%s:%u", prefix, ntohs(addr.v4.sin_port));
    return text;
}

static void take_result(void *context, enum br_runner_status status, struct bruit_bytes output)
{
    struct check *check = context;
    if (check->is_single)
        br_runner_stop(check->runner);
    assert_true(output.size <= BR_RUNNER_OUTPUT_MAX);
    (void)snprintf(check->output, sizeof check->output, "%.*s", BR_PRINT_BYTES(output));
    check->status = status;
    check->count++;
}

static void start_check(struct check *check, struct br_runner_config config)
{
    config.interval = config.interval != 0 ? config.interval : 10 * MS;
    assert_int_equal(br_runner_start(&check->runner, runners, &config, take_result, check, why), 0);
}

static void start_target(struct check *check, enum br_runner_kind kind, const char *host, bruit_time timeout)
{
    start_check(check, (struct br_runner_config){.kind = kind, .target = with_port(host), .timeout = timeout});
}

static void expect_result(struct br_runner_config config, enum br_runner_status status, const char *part)
{
    struct check check = {.is_single = true};
    start_check(&check, config);
    RUN_UNTIL(check.count > 0);
    if (check.status != status || strstr(check.output, part) == NULL)
        fail_msg("status %d, output '%s'", check.status, check.output);
}
#define EXPECT(status, part, type, ...) \
    expect_result((struct br_runner_config){.kind = BR_RUNNER_##type, __VA_ARGS__}, BR_RUNNER_##status, part)

static void test_tcp_tries_each_address_of_a_name(void **state)
{
    (void)state;
    EXPECT(PASSING, ": Success", TCP, .target = with_port("two.test"));
    EXPECT(CRITICAL, "connect: connection refused", TCP, .target = with_port("127.63.0.2"));
    EXPECT(CRITICAL, "lookup: ", TCP, .target = with_port("unknown.test"));
}

/* With a full queue the first address drops further attempts, like a dead host. The second one hangs up. */
static void test_http_tries_the_next_address_beside_a_silent_one(void **state)
{
    struct bruit_addr addr;
    union br_sockaddr name;
    (void)state;
    assert_int_equal(br_addr_parse(&addr, with_port("127.63.0.2"), 0), 0);
    int full = socket(AF_INET, SOCK_STREAM, 0), filler = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = br_sockaddr_write(&name, &addr, AF_INET);
    assert_int_equal(bind(full, &name.any, size), 0);
    assert_int_equal(listen(full, 0), 0);
    assert_int_equal(connect(filler, &name.any, size), 0);
    struct check check = {.is_single = true};
    start_target(&check, BR_RUNNER_HTTP, "http://two.test", 30 * BRUIT_SECOND);
    RUN_UNTIL(check.count > 0);
    assert_null(strstr(check.output, "timed out"));
    (void)close(full);
    (void)close(filler);
}

static void test_urls_that_go_accepts_are_valid(void **state)
{
    (void)state;
    for (const char *const *url = ARGS("http://:8080/", "http://a.test/a b?c d", "http://u:p@ss@a.test/\xc3\xa4");
         *url != NULL; url++)
        assert_int_equal(br_runner_validate(&(struct br_runner_config){.kind = BR_RUNNER_HTTP, .target = *url}, why),
                         0);
}

static void test_failed_requests_name_the_reason_but_no_password(void **state)
{
    (void)state;
    EXPECT(CRITICAL, "HTTP GET http://127.63.0.2:", HTTP, .target = with_port("http://me:secret@127.63.0.2"));
    char slashed[128];
    (void)snprintf(slashed, sizeof slashed, "%s/secret@db/health", with_port("http://127.63.0.2"));
    EXPECT(CRITICAL, "HTTP GET http://...@db/health: ", HTTP, .target = slashed);
    EXPECT(CRITICAL, ": connection refused", GRPC, .target = with_port("127.63.0.2"));
    EXPECT(CRITICAL, "resolve", HTTP, .target = with_port("http://unknown.test"));
}

/* The name looks like any other, and only the resolver says that it means this host. */
static void test_the_guard_judges_the_addresses_of_a_name(void **state)
{
    (void)state;
    EXPECT(PASSING, "Success", TCP, .target = with_port("db.test"));
    EXPECT(CRITICAL, "may not connect", TCP, .target = with_port("db.test"), .is_guarded = true);
    EXPECT(CRITICAL, "may not connect", HTTP, .target = with_port("http://db.test"), .is_guarded = true);
}

static void test_only_the_public_part_of_a_url_is_shown(void **state)
{
    static const char *const cases[][2] = {
        {"http://h:80/a?key=secret#secret", "http://h:80/a"},
        {"https://me:s@cret@[::1]?secret", "https://[::1]"},
        {"http://[::1]/a@b?secret@", "http://[::1]/a@b"},
        {"http://h:80/?mail=me@h&key=secret", "http://h:80/"},
        {"http://me:12/34@h/a?secret", "http://...@h/a"},
        {"http://me:12?34@h", "http://..."},
        {"http://me:se#c=ret@h", "http://..."},
        {"http:/me:secret@h", "...@h"},
        {"me:secret@h:80/?to=http://secret", "h:80/"},
        {"", ""},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_string_equal(BR_PUBLIC_URL(cases[i][0]), cases[i][1]);
    for (enum br_runner_kind kind = 0; kind < BR_RUNNER_KIND_COUNT; kind++) {
        for (const char *const *url = ARGS("h/?secret", "http://h:x?secret", "me:secret@h:80"); *url != NULL; url++) {
            assert_int_equal(br_runner_validate(&(struct br_runner_config){.kind = kind, .target = *url}, why),
                             BRUIT_EINVAL);
            assert_null(strstr(why, "secret"));
        }
    }
}

static void test_an_answer_shows_no_value_of_the_query(void **state)
{
    struct br_blob text = BR_BLOB_EMPTY;
    (void)state;
    br_blob_text(&text, "GET /p4ssw0rd: {\"key\": \"p4ssw0rd\", \"full\": 1} %3Fkey%3Dp4ssw0rd /a?b=c Why?");
    br_url_drop_quoted_queries(&text, strlen("GET /p4ssw0rd"), "http://h/p4ssw0rd?full=1&key=p4ssw0rd#end");
    assert_string_equal(br_blob_string(&text),
                        "GET /p4ssw0rd: {\"key\": \"********\", \"full\": 1} %3Fkey%3D******** /a Why?");
    br_blob_release(&text);
}

static void test_script_gets_its_arguments_unchanged(void **state)
{
    (void)state;
    EXPECT(PASSING, "<a b><it's><$HOME;*><>", SCRIPT, .args = ARGS("printf", "<%s>", "a b", "it's", "$HOME;*", ""));
    EXPECT(WARNING, "ran", SCRIPT, .args = ARGS("sh", "-c", "cat; echo $PRELUDE; exit 1"));
    EXPECT(CRITICAL, "/no/such/program", SCRIPT, .args = ARGS("/no/such/program"));
    EXPECT(CRITICAL, "signal 9", SCRIPT, .args = ARGS("sh", "-c", "kill -9 $$"));
    EXPECT(PASSING, "\n9999\n", SCRIPT, .args = ARGS("seq", "9999"));
}

/* The script and its child inherit a pipe, which ends when both are dead. */
static void test_stop_kills_a_script_with_its_children(void **state)
{
    struct check check = {0};
    char command[128], byte;
    int ends[2];
    (void)state;
    assert_int_equal(pipe2(ends, O_NONBLOCK), 0);
    (void)snprintf(command, sizeof command, "exec 9>/proc/%d/fd/%d; sleep 200 & echo >&9; wait", (int)getpid(),
                   ends[1]); /* a script inherits no descriptor */
    start_check(&check, (struct br_runner_config){.kind = BR_RUNNER_SCRIPT, .args = ARGS("sh", "-c", command)});
    RUN_UNTIL(read(ends[0], &byte, 1) == 1);
    (void)close(ends[1]);
    br_runner_stop(check.runner);
    RUN_UNTIL(read(ends[0], &byte, 1) == 0);
    (void)close(ends[0]);
    assert_int_equal(check.count, 0);
}

static void test_first_run_comes_soon_and_later_ones_keep_the_interval(void **state)
{
    struct check rare = {0}, frequent = {0};
    (void)state;
    uint64_t start_ms = uv_now(&loop);
    struct br_runner_config config = {.kind = BR_RUNNER_TCP, .target = with_port("127.63.0.1"), .interval = 100 * MS};
    start_check(&frequent, config);
    config.interval = 86400 * BRUIT_SECOND;
    start_check(&rare, config);
    RUN_UNTIL(rare.count > 0 && frequent.count >= 5);
    assert_true(frequent.count <= 2 + (uv_now(&loop) - start_ms) / 95);
    assert_int_equal(rare.count, 1);
}

static void count_due_timer(uv_handle_t *handle, void *hours)
{
    if (handle->type == UV_TIMER && handle != (uv_handle_t *)&tick && uv_is_active(handle))
        ((unsigned *)hours)[uv_timer_get_due_in((uv_timer_t *)handle) / 3600000 % 4]++;
}

static void test_checks_that_start_together_spread_over_their_interval(void **state)
{
    static struct check checks[100];
    unsigned hours[4] = {0};
    (void)state;
    for (size_t i = 0; i < 100; i++)
        start_check(&checks[i], (struct br_runner_config){.kind = BR_RUNNER_TCP,
                                                          .target = with_port("127.63.0.1"),
                                                          .interval = BRUIT_SECOND * 4 * 3600});
    for (size_t i = 0; i < 100; i++)
        RUN_UNTIL(checks[i].count > 0);
    uv_walk(&loop, count_due_timer, hours);
    for (size_t i = 0; i < 4; i++)
        assert_in_range(hours[i], 12, 38);
}

static void test_invalid_checks_are_refused_with_a_reason(void **state)
{
    const struct {
        const char *reason;
        struct br_runner_config config;
    } cases[] = {
        {"not a URL", {.kind = BR_RUNNER_HTTP, .target = "file:///no/such/file"}},
        {"not a URL", {.kind = BR_RUNNER_HTTP, .target = "a.test:80/health"}},
        {"not a URL", {.kind = BR_RUNNER_HTTP, .target = "http://a.test:99999/"}},
        {"method", {.kind = BR_RUNNER_HTTP, .target = "http://a.test", .method = "GET /other"}},
        {"header 'A'", {.kind = BR_RUNNER_HTTP, .target = "http://a.test", .headers = ARGS("A: b\r\nC: d")}},
        {"tls_server_name", {.kind = BR_RUNNER_HTTP, .target = "https://a.test", .tls_server_name = "b:443"}},
        {"host with a port", {.kind = BR_RUNNER_TCP, .target = "a.test"}},
        {"host with a port", {.kind = BR_RUNNER_TCP, .target = "tcp://a.test:80"}},
        {"host with a port", {.kind = BR_RUNNER_GRPC, .target = "a.test/service"}},
        {"no program", {.kind = BR_RUNNER_SCRIPT}},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(br_runner_validate(&cases[i].config, why), BRUIT_EINVAL);
        assert_non_null(strstr(why, cases[i].reason));
    }
}

/* The name server is down, comes back, and is down again when the loop closes. */
static void test_hanging_lookups_take_one_thread_each_and_delay_nothing(void **state)
{
    struct check tcp = {0}, http = {0}, stopped = {0};
    (void)state;
    hanging_name = "hang.test";
    start_target(&tcp, BR_RUNNER_TCP, "hang.test", 50 * MS);
    start_target(&http, BR_RUNNER_HTTP, "http://hang.test", 50 * MS);
    start_target(&stopped, BR_RUNNER_GRPC, "hang.test", 50 * MS);
    RUN_UNTIL(hanging_count >= 3);
    tcp.count = http.count = 0;
    RUN_UNTIL(tcp.count >= 3 && http.count >= 3);
    assert_int_equal(hanging_count, 3);
    assert_non_null(strstr(tcp.output, "the name lookup timed out after 50ms"));
    assert_non_null(strstr(http.output, "the name lookup timed out after 50ms"));
    br_runner_stop(stopped.runner);
    EXPECT(PASSING, "Success", TCP, .target = with_port("two.test"));

    struct check many[30] = {0}; /* libcurl 8.20 would have 20 threads for them */
    for (size_t i = 0; i < 30; i++)
        start_target(&many[i], BR_RUNNER_HTTP, "http://hang.test", 50 * MS);
    RUN_UNTIL(hanging_count >= 33);
    for (size_t i = 0; i < 30; i++)
        br_runner_stop(many[i].runner);

    hanging_name = "";
    RUN_UNTIL(hanging_count == 0 && tcp.status == BR_RUNNER_PASSING && strstr(http.output, "lookup") == NULL);
    hanging_name = "hang.test";
    RUN_UNTIL(hanging_count >= 2);
}

static void test_guarded_lookups_keep_their_slots_also_after_a_stop(void **state)
{
    static struct check many[8], other;
    struct br_runner_config config = {.kind = BR_RUNNER_HTTP, .target = "http://slot.test", .is_guarded = true};
    struct rlimit files;
    (void)state;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){8 * 32, files.rlim_max}), 0);
    hanging_name = "slot.test";
    config.timeout = MS;
    for (size_t i = 0; i < 8; i++)
        start_check(&many[i], config);
    RUN_UNTIL(hanging_count >= 4);
    for (size_t i = 0; i < 8; i++) {
        br_runner_stop(many[i].runner);
        start_check(&many[i], config);
    }
    config.target = "http://unknown.test:12/34@db"; /* libcurl takes the user for the host */
    config.timeout = 3600 * BRUIT_SECOND;
    config.group = 1;
    start_check(&other, config);
    assert_true(br_runner_period(other.runner) == 30 * BRUIT_SECOND + 10 * MS);
    RUN_UNTIL(other.count >= 5);
    assert_int_equal(hanging_count, 4);
    assert_null(strstr(other.output, "unknown.test"));
    hanging_name = "";
    for (size_t i = 0; i < 8; i++)
        RUN_UNTIL(many[i].count > 0 && hanging_count == 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_tcp_tries_each_address_of_a_name),
        TEST(test_http_tries_the_next_address_beside_a_silent_one),
        TEST(test_urls_that_go_accepts_are_valid),
        TEST(test_failed_requests_name_the_reason_but_no_password),
        TEST(test_the_guard_judges_the_addresses_of_a_name),
        TEST(test_only_the_public_part_of_a_url_is_shown),
        TEST(test_an_answer_shows_no_value_of_the_query),
        TEST(test_script_gets_its_arguments_unchanged),
        TEST(test_stop_kills_a_script_with_its_children),
        TEST(test_first_run_comes_soon_and_later_ones_keep_the_interval),
        TEST(test_checks_that_start_together_spread_over_their_interval),
        TEST(test_invalid_checks_are_refused_with_a_reason),
        TEST(test_guarded_lookups_keep_their_slots_also_after_a_stop),
        TEST(test_hanging_lookups_take_one_thread_each_and_delay_nothing),
    };
    (void)signal(SIGPIPE, SIG_IGN); /* as the agent does */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
