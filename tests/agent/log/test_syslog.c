/* The log in syslog (docs/spec/wire/serf-agent.md section 3.6). A socket of the test stands in for the daemon. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/log/syslog.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static char folder[] = "/tmp/bruit-syslog-XXXXXX", path[64], why[BR_WHY_MAX];

/* A socket in the place of the system's: lines that pass the level arrive with the right number in front. */
static void test_syslog_gets_the_lines_that_pass_the_level(void **state)
{
    struct sockaddr_un addr = {.sun_family = AF_UNIX};
    struct br_syslog syslog;
    struct br_log log;
    char packet[512], expected[64];
    (void)state;
    assert_int_equal(br_syslog_open(&syslog, "nonsense", path, why), BRUIT_EINVAL);
    assert_int_equal(br_syslog_open(&syslog, "LOCAL0", path, why), BRUIT_EIO);
    assert_string_equal(why, "Unix syslog delivery error: start a syslog daemon, or do without -syslog");
    int fd = socket(AF_UNIX, SOCK_DGRAM, 0);
    assert_true(strlen(path) < sizeof addr.sun_path);
    memcpy(addr.sun_path, path, strlen(path) + 1);
    assert_int_equal(bind(fd, (struct sockaddr *)&addr, sizeof addr), 0);
    assert_int_equal(br_syslog_open(&syslog, "local3", path, why), 0);
    br_log_init(&log, open("/dev/null", 1), BRUIT_TRACE_INFO);
    log.sink = br_syslog_line;
    log.sink_context = &syslog;
    br_log(&log, BRUIT_TRACE_DEBUG, "agent", "not this");
    br_log(&log, BRUIT_TRACE_WARN, "agent", "but this");
    ssize_t size = recv(fd, packet, sizeof packet - 1, 0);
    assert_true(size > 0);
    packet[size] = 0;
    assert_memory_equal(packet, "<156>", 5); /* 19 * 8 + 4 */
    (void)snprintf(expected, sizeof expected, "serf[%ld]: agent: but this", (long)getpid());
    assert_non_null(strstr(packet, expected));
    assert_int_equal(close(fd), 0);
    br_log(&log, BRUIT_TRACE_WARN, "agent", "nobody is there");
    assert_int_equal(syslog.lost, 1);
    br_syslog_close(&syslog);
    (void)close(log.fd);
    br_log_fini(&log);
}

/* The daemon listens on a stream socket and hangs up once. Each message arrives as one line. */
static void test_a_stream_socket_gets_lines(void **state)
{
    struct sockaddr_un addr = {.sun_family = AF_UNIX};
    struct br_syslog syslog;
    struct br_log log;
    (void)state;
    (void)unlink(path);
    memcpy(addr.sun_path, path, sizeof path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&addr, sizeof addr), 0);
    assert_int_equal(listen(fd, 4), 0);
    assert_int_equal(br_syslog_open(&syslog, "daemon", path, why), 0);
    br_log_init(&log, -1, BRUIT_TRACE_INFO);
    log.sink = br_syslog_line;
    log.sink_context = &syslog;
    for (int i = 0; i < 2; i++) {
        char line[512] = "";
        br_log(&log, BRUIT_TRACE_WARN, "agent", "two\nlines");
        int daemon = accept(fd, NULL, NULL);
        assert_true(recv(daemon, line, sizeof line - 1, MSG_DONTWAIT) > 0);
        assert_string_equal(strchr(line, ']'), "]: agent: two lines\n");
        assert_int_equal(close(daemon), 0);
    }
    assert_int_equal(syslog.lost, 0);
    assert_int_equal(close(fd), 0);
    br_syslog_close(&syslog);
    br_log_fini(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_syslog_gets_the_lines_that_pass_the_level),
        cmocka_unit_test(test_a_stream_socket_gets_lines),
    };
    if (mkdtemp(folder) == NULL)
        return 1;
    (void)snprintf(path, sizeof path, "%s/log", folder);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    return unlink(path) | rmdir(folder) | failed;
}
