/*
 * Reaps child processes that the agent did not start. As PID 1 of a container it inherits the orphans of its
 * handlers, which would otherwise stay as zombies.
 */
#include "agent/features/list.h"

#include "agent/events/spawn.h"

#include <signal.h>
#include <sys/wait.h>

struct orphans {
    uv_signal_t child_signal;
    uv_timer_t timer;
};

/* Reaps zombies up to the first that is a handler. That one's SIGCHLD is still to come, and leads here again. */
static void reap_orphans(uv_timer_t *timer)
{
    pid_t pid;
    (void)timer;
    do {
        siginfo_t info = {.si_signo = 0};
        pid = waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 ? info.si_pid : 0;
    } while (pid != 0 && !br_spawn_is_awaited(pid) && waitpid(pid, NULL, WNOHANG) == pid);
}

/* Defers the reaping until spawn.c has handled the same signal. */
static void on_child_signal(uv_signal_t *handle, int number)
{
    struct orphans *orphans = br_feature_state(handle->data, &br_feature_orphans);
    BR_ASSERT(number == SIGCHLD);
    br_agent_ensure_timer(handle->data, &orphans->timer, reap_orphans, 0);
}

static int watch_child_exits(struct br_agent *agent)
{
    struct orphans *orphans = br_feature_state(agent, &br_feature_orphans);
    return br_agent_watch_signal(agent, &orphans->child_signal, on_child_signal, SIGCHLD);
}

const struct br_feature br_feature_orphans = {.state_size = sizeof(struct orphans), .open = watch_child_exits};
