/* The options of the socket to an agent. Errors of addresses are in test_session.c. */
#include "cli/mock_agent.h"

#include "cli/dial.h"

#include <netinet/tcp.h>

static int socket_option(int fd, int level, int name)
{
    int value = 0;
    assert_int_equal(getsockopt(fd, level, name, &value, &(socklen_t){sizeof value}), 0);
    return value;
}

static void test_keepalive_finds_a_dead_network_within_a_minute(void **state)
{
    char why[BR_WHY_MAX];
    (void)state;
    int fd = br_dial(getenv("SERF_RPC_ADDR"), BRUIT_NEVER, why);
    assert_true(socket_option(fd, SOL_SOCKET, SO_KEEPALIVE));
    int probing = socket_option(fd, IPPROTO_TCP, TCP_KEEPINTVL) * socket_option(fd, IPPROTO_TCP, TCP_KEEPCNT);
    assert_in_range(socket_option(fd, IPPROTO_TCP, TCP_KEEPIDLE) + probing, 15, 60);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_keepalive_finds_a_dead_network_within_a_minute, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
