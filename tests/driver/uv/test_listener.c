/* The listener without any descriptor, not even a spare one, and when it is closed while connections wait. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "driver/uv/listener.h"
#include "driver/uv/sock.h"
#include "support/files.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static int accepted; /* connections */

static void on_accepted(void *owner, int fd)
{
    (void)owner;
    assert_true(fd >= 0);
    accepted++;
    close(fd);
}

static void on_time(uv_timer_t *timer)
{
    uv_stop(timer->loop);
}

/* Returns how often the loop turned. */
static unsigned run_for(uv_loop_t *loop, uint64_t ms)
{
    uv_timer_t timer;
    unsigned turns = 0;
    uv_timer_init(loop, &timer);
    uv_timer_start(&timer, on_time, ms, 0);
    while (uv_is_active((uv_handle_t *)&timer)) {
        uv_run(loop, UV_RUN_ONCE);
        turns++;
    }
    uv_close((uv_handle_t *)&timer, NULL);
    uv_run(loop, UV_RUN_NOWAIT);
    return turns;
}

/*
 * Other threads have taken every descriptor. A connection waits; meanwhile the loop goes on, and does not use a whole
 * core. Once there are descriptors, the connection is accepted.
 */
static void test_a_connection_waits_for_a_descriptor(void **state)
{
    (void)state;
    uv_loop_t loop;
    struct br_uv_listener listener;
    struct test_files files;
    union br_sockaddr address;
    socklen_t size = sizeof address;
    const struct bruit_addr any = {.ip = {127, 0, 0, 1}, .size = 4};
    assert_int_equal(uv_loop_init(&loop), 0);
    int fd = br_uv_listen(&any), peer = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(fd >= 0);
    assert_int_equal(getsockname(fd, &address.any, &size), 0);
    test_files_take(&files, 64);
    assert_int_equal(br_uv_listener_start(&listener, &loop, fd, on_accepted, &loop), 0);
    assert_int_equal(connect(peer, &address.any, size), 0);
    assert_in_range(run_for(&loop, 100), 1, 200);
    assert_int_equal(accepted, 0);
    test_files_end(&files);
    while (accepted == 0)
        uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(accepted, 1);
    br_uv_listener_close(&listener, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    close(peer);
}

static void close_at_once(void *owner, int fd)
{
    accepted++;
    close(fd);
    br_uv_listener_close(owner, NULL);
}

/* A program closes its member when it hears of the first of three connections. The others are not accepted any more. */
static void test_closes_while_connections_wait(void **state)
{
    (void)state;
    uv_loop_t loop;
    struct br_uv_listener listener;
    union br_sockaddr address;
    socklen_t size = sizeof address;
    const struct bruit_addr any = {.ip = {127, 0, 0, 1}, .size = 4};
    int peers[3];
    accepted = 0;
    assert_int_equal(uv_loop_init(&loop), 0);
    int fd = br_uv_listen(&any);
    assert_int_equal(getsockname(fd, &address.any, &size), 0);
    assert_int_equal(br_uv_listener_start(&listener, &loop, fd, close_at_once, &listener), 0);
    int spare = listener.spare;
    for (int i = 0; i < 3; i++) {
        peers[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(peers[i], &address.any, size), 0);
    }
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(accepted, 1);
    assert_int_equal(fcntl(fd, F_GETFD), -1);
    assert_int_equal(fcntl(spare, F_GETFD), -1);
    assert_int_equal(uv_loop_close(&loop), 0);
    for (int i = 0; i < 3; i++)
        close(peers[i]);
}

static int option_of(int fd, int level, int name)
{
    int value = 0;
    socklen_t size = sizeof value;
    assert_int_equal(getsockopt(fd, level, name, &value, &size), 0);
    return value;
}

/* The network of a client dies while it waits for events. Only probes can free its connection. */
static void test_accepted_connections_are_probed(void **state)
{
    (void)state;
    union br_sockaddr address;
    socklen_t size = sizeof address;
    int fd = br_uv_listen(&(struct bruit_addr){.ip = {127, 83, 8, 1}, .size = 4});
    int peer = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(fcntl(fd, F_SETFL, 0), 0);
    assert_int_equal(getsockname(fd, &address.any, &size), 0);
    assert_int_equal(connect(peer, &address.any, size), 0);
    int connection = accept(fd, NULL, NULL);
    assert_int_equal(option_of(connection, SOL_SOCKET, SO_KEEPALIVE), 1);
    assert_int_equal(option_of(connection, IPPROTO_TCP, TCP_KEEPIDLE), 15);
    assert_int_equal(option_of(connection, IPPROTO_TCP, TCP_KEEPINTVL), 15);
    close(connection);
    close(peer);
    close(fd);
}

static bool lacks_ipv6;
int __real_socket(int family, int type, int protocol);
int __wrap_socket(int family, int type, int protocol);

int __wrap_socket(int family, int type, int protocol)
{
    errno = EAFNOSUPPORT;
    return lacks_ipv6 && family == AF_INET6 ? -1 : __real_socket(family, type, protocol);
}

static void test_a_kernel_without_ipv6_gets_an_ipv4_socket(void **state)
{
    (void)state;
    lacks_ipv6 = true;
    int fd = br_socket_open(&(struct bruit_addr){.size = 4}, SOCK_STREAM);
    lacks_ipv6 = false;
    assert_int_equal(option_of(fd, SOL_SOCKET, SO_DOMAIN), AF_INET);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_connection_waits_for_a_descriptor),
        cmocka_unit_test(test_closes_while_connections_wait),
        cmocka_unit_test(test_accepted_connections_are_probed),
        cmocka_unit_test(test_a_kernel_without_ipv6_gets_an_ipv4_socket),
    };
    return cmocka_run_group_tests_name("listener", tests, NULL, NULL);
}
