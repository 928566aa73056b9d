/* Addresses of agents: what is wrong with one is said in the words that Serf's command line has for it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/session.h"

#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

static void expect(const char *address, const char *why)
{
    struct br_session session;
    assert_true(br_session_open_until(&session, address, NULL, BRUIT_NEVER) < 0);
    assert_string_equal(session.why, why);
    br_session_close(&session);
}

/* Each recorded with the real one. Nobody listens at port 1. */
static void test_bad_addresses_get_gos_errors(void **state)
{
    (void)state;
    expect("", "dial tcp: missing address");
    expect("127.0.0.1", "dial tcp: address 127.0.0.1: missing port in address");
    expect("[::1]", "dial tcp: address [::1]: missing port in address");
    expect("[::1:1", "dial tcp: address [::1:1: missing ']' in address");
    expect(":::", "dial tcp: address :::: too many colons in address");
    expect("::1:1", "dial tcp: address ::1:1: too many colons in address");
    expect("[::1]::1", "dial tcp: address [::1]::1: too many colons in address");
    expect("127.0.0.1:-1", "dial tcp: address -1: invalid port");
    expect("127.0.0.1:65536", "dial tcp: address 65536: invalid port");
    expect("127.0.0.1:http7", "dial tcp: address tcp/http7: unknown port");
    expect("127.0.0.1:", "dial tcp 127.0.0.1:0: connect: connection refused");
    expect(":1", "dial tcp :1: connect: connection refused");
    expect("127.0.0.1:1", "dial tcp 127.0.0.1:1: connect: connection refused");
}

/* A name of more than a thousand characters fits nowhere, and does no harm. */
static void test_an_endless_address_is_refused(void **state)
{
    char address[4096];
    struct br_session session;
    (void)state;
    memset(address, 'x', sizeof address);
    memcpy(address + sizeof address - 4, ":80", 4);
    assert_true(br_session_open_until(&session, address, NULL, BRUIT_NEVER) < 0);
    assert_non_null(strstr(session.why, "name too long"));
    br_session_close(&session);
    address[sizeof address - 1] = 0;
    memset(address, '7', sizeof address - 1);
    memcpy(address, "h:", 2);
    assert_true(br_session_open_until(&session, address, NULL, BRUIT_NEVER) < 0);
    assert_non_null(strstr(session.why, "invalid port"));
    br_session_close(&session);
}

/* Every wait for a reply times out at once. */
static int waits;

int __real_poll(struct pollfd *fds, nfds_t count, int timeout);
int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout);

int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout)
{
    if (fds[0].events != POLLIN || fds[1].fd >= 0)
        return __real_poll(fds, count, timeout);
    assert_in_range(timeout, 0, 10000);
    waits++;
    return 0;
}

/*
 * The agent is stopped, or its disk hangs: the kernel takes the connection, and nobody answers. A script that asks
 * every minute must not leave a process each time.
 */
static void test_handshake_with_a_stuck_agent_times_out(void **state)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    char address[32];
    (void)state;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
    assert_int_equal(listen(fd, 1), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", ntohs(at.sin_port));
    alarm(60); /* it would wait for ever */
    expect(address, "the agent accepted the connection but does not answer: it is suspended or blocked");
    alarm(0);
    assert_int_equal(waits, 1);
    close(fd);
}

/*
 * "bruit monitor | grep -m1 ..." in a service, where SIGPIPE is ignored: the command ends when grep has its line. It
 * must not say that the agent has crashed, so stdout has the error, as after a write.
 */
static void test_read_fails_when_stdout_has_no_reader(void **state)
{
    struct br_session session = {.state = BR_SESSION_OPEN, .deadline = BRUIT_NEVER, .watches_stdout = true};
    struct bruit_bytes object;
    int agent[2], pipes[2], output = dup(STDOUT_FILENO);
    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, agent), 0);
    assert_int_equal(pipe(pipes), 0);
    session.fd = agent[0];
    (void)signal(SIGPIPE, SIG_IGN);
    fflush(stdout);
    dup2(pipes[1], STDOUT_FILENO);
    close(pipes[0]);
    close(pipes[1]);
    int error = br_session_read(&session, &object);
    bool has_failed = ferror(stdout) != 0;
    clearerr(stdout);
    dup2(output, STDOUT_FILENO);
    close(output);
    assert_int_equal(error, BRUIT_ECLOSED);
    assert_true(has_failed);
    br_session_close(&session);
    close(agent[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bad_addresses_get_gos_errors),
        cmocka_unit_test(test_an_endless_address_is_refused),
        cmocka_unit_test(test_handshake_with_a_stuck_agent_times_out),
        cmocka_unit_test(test_read_fails_when_stdout_has_no_reader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
