/* Clients that send user events faster than gossip carries them. */
#include "agent/rpc/lab.h"

#include <sys/wait.h>

static size_t held;

size_t __wrap_bruit_event_held(const struct bruit_engine *engine);

size_t __wrap_bruit_event_held(const struct bruit_engine *engine)
{
    (void)engine;
    return held;
}

/* Sends an event that the engine holds, so that its answer is held back. */
static void send_held(struct client *client, uint64_t seq)
{
    held = 0;
    command(client, "event", seq, "Name", "e");
    expect_header(client, seq, "");
    held = 1;
    command(client, "event", seq + 1, "Name", "e");
    while (blocking_call() == NULL)
        turn();
}

/* The sender goes on when gossip has caught up, or after the broadcast timeout. The engine has its event by then. */
static void test_fast_sender_waits(void **state)
{
    (void)state;
    start("");
    struct client client = open_client(0);
    handshake(&client);
    send_held(&client, 1);
    held = 0;
    expect_header(&client, 2, "");
    send_held(&client, 3);
    f.now += f.agent.options.broadcast_timeout;
    expect_header(&client, 4, "");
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
        cmocka_unit_test_setup_teardown(test_fast_sender_waits, setup, teardown),
        cmocka_unit_test_setup_teardown(test_exit_status_of_a_child_survives_the_stop, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
