/* Clients that send user events faster than gossip carries them. */
#include "agent/rpc/lab.h"

#include <sys/wait.h>

static bool has_backlog;

bool __wrap_br_engine_has_backlog(const struct bruit_engine *engine);

bool __wrap_br_engine_has_backlog(const struct bruit_engine *engine)
{
    (void)engine;
    return has_backlog;
}

/* Sends events during a backlog, up to the one whose answer is held back. */
static void send_burst(struct client *client)
{
    has_backlog = true;
    for (uint64_t seq = 1; seq <= 128; seq++)
        command(client, "event", seq, "Name", "e");
    for (uint64_t seq = 1; seq < 128; seq++)
        expect_header(client, seq, "");
    assert_non_null(blocking_call());
}

/* The sender goes on when gossip has caught up, and gets an error when it has not within the broadcast timeout. */
static void test_fast_sender_waits_and_learns_of_overload(void **state)
{
    (void)state;
    start("");
    struct client client = open_client(0);
    handshake(&client);
    send_burst(&client);
    has_backlog = false;
    expect_header(&client, 128, "");
    send_burst(&client);
    f.now += f.agent.options.broadcast_timeout;
    expect_header(&client, 128,
                  "The event is queued, but members may miss it: gossip cannot keep up; send fewer events");
    close_client(&client);
}

/* A handler ends after the stop. If SIGCHLD were ignored by then, the kernel would discard its exit status. */
static void test_exit_status_of_a_child_survives_the_stop(void **state)
{
    int status = 0;
    (void)state;
    start("");
    br_agent_stop(&f.agent, 0);
    turn();
    pid_t child = fork();
    if (child == 0)
        _exit(3);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WEXITSTATUS(status), 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_fast_sender_waits_and_learns_of_overload, setup, teardown),
        cmocka_unit_test_setup_teardown(test_exit_status_of_a_child_survives_the_stop, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
