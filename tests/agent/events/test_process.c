/* How a script starts: without a copy of the agent, and with nothing of the agent's signals, group or descriptors. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/events/process.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

static uv_loop_t loop;
static struct br_process process;
static unsigned forks, done_count;

static void on_done(struct br_process *ended)
{
    (void)ended;
    done_count++;
}

/* Returns the output. */
static const char *run(const char *command)
{
    br_blob_release(&process.output);
    process = (struct br_process){.command = command, .timeout = 20 * BRUIT_SECOND, .on_done = on_done};
    done_count = 0;
    br_process_start(&process, &loop, &(struct br_script_input){0});
    assert_int_equal(done_count, 0);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(done_count, 1);
    return br_blob_string(&process.output);
}

static void count_fork(void)
{
    forks++;
}

static void test_the_agent_does_not_fork(void **state)
{
    (void)state;
    assert_int_equal(pthread_atfork(count_fork, NULL, NULL), 0);
    assert_string_equal(run("echo out; echo error >&2; exit 7"), "out\nerror\n");
    assert_int_equal(process.exit_status, 7);
    assert_int_equal(process.signal + process.error, 0);
    assert_int_equal(forks, 0);
}

static void test_ignored_and_blocked_signals_are_not_inherited(void **state)
{
    sigset_t blocked, old;
    (void)state;
    (void)sigemptyset(&blocked);
    (void)sigaddset(&blocked, SIGUSR1);
    assert_int_equal(sigprocmask(SIG_BLOCK, &blocked, &old), 0);
    run("kill -PIPE $$");
    assert_int_equal(process.signal, SIGPIPE);
    run("kill -USR1 $$");
    assert_int_equal(process.signal, SIGUSR1);
    assert_int_equal(process.exit_status, 0);
    assert_string_equal(run("exec grep -c '^Sig\\(Ign\\|Blk\\):.0*$' /proc/self/status"), "2\n");
    assert_int_equal(sigprocmask(SIG_SETMASK, &old, NULL), 0);
}

static void test_a_script_leads_a_session_and_has_three_descriptors(void **state)
{
    char expected[64];
    int inheritable = open("/dev/null", O_RDONLY); /* NOLINT(android-cloexec-open) */
    (void)state;
    const char *output = run("cut -d' ' -f5,6 /proc/$$/stat; ls /proc/$$/fd; true");
    (void)snprintf(expected, sizeof expected, "%d %d\n0\n1\n2\n", process.shell.pid, process.shell.pid);
    assert_string_equal(output, expected);
    assert_int_equal(close(inheritable), 0);
}

static void test_a_failed_start_is_an_error_and_leaves_no_child(void **state)
{
    (void)state;
    if (getenv("BRUIT_TEST_EMULATED") != NULL)
        skip(); /* qemu turns vfork() into fork(), so posix_spawn() learns no error of exec() */
    size_t size = (size_t)4 << 20;
    char *command = calloc(size + 1, 1);
    run(memset(command, ' ', size));
    assert_int_equal(process.error, UV_E2BIG);
    assert_true(waitpid(-1, NULL, WNOHANG) == -1 && errno == ECHILD);
    free(command);
}

static int last_status;

static void note_status(struct br_spawned *spawned, int status, int signal)
{
    assert_false(br_spawn_is_awaited(spawned->pid));
    last_status = status + signal;
    done_count++;
}

/* All have ended before the loop turns, so their signals have merged. */
static void test_one_signal_reports_many_exits(void **state)
{
    struct br_spawned all[20] = {{0}};
    const struct br_spawn_options options = {"/bin/sh",  (char *[]){"sh", "-c", "exit 3", NULL}, NULL, {-1, 1, 2}, 3,
                                             note_status};
    sigset_t blocked, old;
    (void)state;
    (void)sigemptyset(&blocked);
    (void)sigaddset(&blocked, SIGCHLD);
    assert_int_equal(sigprocmask(SIG_BLOCK, &blocked, &old), 0);
    done_count = 0;
    for (size_t i = 0; i < 20; i++) {
        assert_int_equal(br_spawn(&all[i], &loop, &options), 0);
        assert_int_equal(waitid(P_PID, (id_t)all[i].pid, &(siginfo_t){0}, WEXITED | WNOWAIT), 0);
        assert_true(br_spawn_is_awaited(all[i].pid));
    }
    assert_int_equal(sigprocmask(SIG_SETMASK, &old, NULL), 0);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(done_count, 20);
    assert_int_equal(last_status, 3);
}

/* The program's descriptor 1 is set before its descriptor 3, which shall be our 1. */
static void test_descriptors_do_not_overwrite_each_other(void **state)
{
    struct br_spawned spawned = {0};
    int ends[2];
    (void)state;
    assert_int_equal(pipe(ends), 0);
    const struct br_spawn_options options = {
        "/bin/sh", (char *[]){"sh", "-c", "test /proc/self/fd/1 -ef /proc/self/fd/3", NULL},
        NULL,      {-1, ends[1], 2, 1},
        4,         note_status};
    assert_int_equal(br_spawn(&spawned, &loop, &options), 0);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(last_status, 1);
    assert_int_equal(close(ends[0]) + close(ends[1]), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_agent_does_not_fork),
        cmocka_unit_test(test_ignored_and_blocked_signals_are_not_inherited),
        cmocka_unit_test(test_a_script_leads_a_session_and_has_three_descriptors),
        cmocka_unit_test(test_a_failed_start_is_an_error_and_leaves_no_child),
        cmocka_unit_test(test_one_signal_reports_many_exits),
        cmocka_unit_test(test_descriptors_do_not_overwrite_each_other),
    };
    (void)signal(SIGPIPE, SIG_IGN); /* as the agent does */
    if (uv_loop_init(&loop) != 0)
        return 1;
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    br_blob_release(&process.output);
    return failures + (uv_loop_close(&loop) != 0);
}
