/* Starts a command and stands in for it; see child.h. */
#include "cli/service/child.h"

#include "base/check.h"
#include "cli/clock.h"
#include "cli/ending.h"
#include "cli/service/notes.h"
#include "cli/service/signals.h"
#include "cli/service/systemd.h"
#include "cli/service/terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#if defined(__linux__)
#include <sys/prctl.h>
#elif defined(__FreeBSD__)
#include <sys/procctl.h>
#endif

/* `timeout` and others signal a process and then its group. The same stop within this time is no second one. */
#define ECHO_TIME (100 * BRUIT_MILLISECOND)

/* Enough for a launcher such as runuser to pass SIGTERM on, and over before a supervisor starts the next server. */
#define GUARD_GRACE_MS 200

/* The handler wakes br_child_wait() through this pipe. */
static int signal_pipe[2];
static int guard_fd = -1;    /* see start_guard() */
static atomic_int recipient; /* for kill(): 0, then the command, and after its end what it has left */
static atomic_int stop_count, stop_signal;
static atomic_bool has_seen_ctrl_c, has_pending_ctrl_z;
static bruit_time first_stop_at; /* written once, before stop_count tells of it */
static sigset_t stop_set, caught_set, ignored_set, original_mask;

/* Returns whether this stop is to be passed on at once. Only one thread takes signals, and one at a time. */
static bool count_stop(int number)
{
    static bruit_time stopped_at;
    bruit_time now = br_clock_now();
    if (number == atomic_load(&stop_signal) && now < stopped_at + ECHO_TIME)
        return false;
    stopped_at = now;
    if (atomic_load(&stop_count) == 0)
        first_stop_at = now;
    atomic_store(&stop_signal, number);
    return atomic_fetch_add(&stop_count, 1) > 0;
}

/*
 * Ctrl-C goes to the whole group, as it would without us: a shell acts on it only once its program has ended. So does
 * any later SIGINT, which may be the same one, repeated by `timeout`.
 */
static void pass_stop(int number)
{
    pid_t target = atomic_load(&recipient);
    if (number == SIGINT && atomic_load(&has_seen_ctrl_c))
        target = -abs(target);
    (void)kill(target, number);
    (void)kill(target, SIGCONT); /* a suspended process runs no handler */
}

static bool is_typed(const siginfo_t *info)
{
#if defined(SI_KERNEL)
    return info->si_code == SI_KERNEL;
#else
    return info->si_pid == 0;
#endif
}

/* Signals are passed on from here, because the main thread may wait for the network. */
static void on_signal(int number, siginfo_t *info, void *unused)
{
    int saved = errno;
    (void)unused;
    if (atomic_load(&recipient) == 0) /* abort() unblocks its signal, and kill() would take 0 for our own group */
        return;
    if (number == SIGINT && is_typed(info))
        atomic_store(&has_seen_ctrl_c, true);
    if (sigismember(&stop_set, number) == 1) {
        if (count_stop(number))
            pass_stop(number);
    } else if (number == SIGTSTP && is_typed(info)) {
        atomic_store(&has_pending_ctrl_z, sigismember(&ignored_set, SIGTSTP) == 0);
    } else if (number != SIGCHLD) {
        (void)kill(atomic_load(&recipient), number);
    }
    ssize_t size = write(signal_pipe[1], "", 1);
    (void)size; /* a full pipe wakes the reader anyway */
    errno = saved;
}

static bool open_pipe(int ends[2], int flags)
{
    if (pipe(ends) != 0)
        return false;
    for (int i = 0; i < 2; i++) {
        (void)fcntl(ends[i], F_SETFD, FD_CLOEXEC);
        (void)fcntl(ends[i], F_SETFL, flags);
    }
    return true;
}

void br_child_catch_signals(const sigset_t *stops)
{
    stop_set = *stops;
    br_signals_passed_on(&caught_set);
    (void)sigaddset(&caught_set, SIGCHLD);
    (void)sigemptyset(&ignored_set);
    struct sigaction old, action = {.sa_sigaction = on_signal, .sa_mask = caught_set, .sa_flags = SA_SIGINFO};
    (void)sigaddset(&action.sa_mask, SIGPIPE); /* a closed stderr must not end the wrapper */
    (void)sigprocmask(SIG_BLOCK, &action.sa_mask, &original_mask);
    for (int number = 1; number < NSIG; number++)
        if (sigismember(&caught_set, number) == 1 && sigaction(number, &action, &old) == 0 &&
            old.sa_handler == SIG_IGN && number != SIGCHLD && sigismember(stops, number) == 0)
            (void)sigaddset(&ignored_set, number);
    if (sigismember(&ignored_set, SIGHUP) == 1) /* Node.js, for one, undoes nohup, and would end at a logout */
        (void)signal(SIGHUP, SIG_IGN);
}

int br_child_early_stop(void)
{
    sigset_t pending;
    (void)sigpending(&pending);
    for (int number = NSIG - 1; number > 0; number--)
        if (sigismember(&stop_set, number) == 1 && sigismember(&pending, number) == 1)
            return number;
    return 0;
}

/*
 * After `kill -9` of the wrapper the command gets SIGTERM, so that a launcher can end a server in another session.
 *
 * Linux forgets PR_SET_PDEATHSIG when a process gains rights or changes its user. So the wrapper holds both ends of an
 * unused pipe, the `lifeline`. Whichever end its death closes first, the kernel signals the owner of the other one.
 */
static void end_with_parent(pid_t parent, const int lifeline[2])
{
    (void)lifeline;
#if defined(__linux__)
    for (int i = 0; i < 2; i++) {
        (void)fcntl(lifeline[i], F_SETOWN, getpid());
        (void)fcntl(lifeline[i], F_SETSIG, SIGTERM);
        (void)fcntl(lifeline[i], F_SETFL, O_ASYNC);
    }
#elif defined(__FreeBSD__)
    (void)procctl(P_PID, 0, PROC_PDEATHSIG_CTL, &(int){SIGTERM});
#endif
    if (getppid() != parent)
        _exit(1);
}

/*
 * A server that hangs would outlive that SIGTERM, and keep its port. So a guard process kills the command's group if
 * the wrapper dies without a word. It is no child of ours, because scripts find the command as the only one.
 */
static void start_guard(pid_t group)
{
    int ends[2];
    if (getpid() == 1 || !open_pipe(ends, 0)) /* the end of PID 1 kills all processes */
        return;
    pid_t middle = fork();
    if (middle == 0) {
        /* We wait for this. A guard that still had our connection would keep the service's ID from the next run. */
        for (int fd = 0; fd <= ends[1] || fd < FD_SETSIZE; fd++)
            if (fd != ends[0])
                (void)close(fd);
        if (setsid() > 0 && fork() == 0 && read(ends[0], &(char){0}, 1) == 0) {
            br_unit_unlink_relay();
            (void)poll(NULL, 0, GUARD_GRACE_MS);
            (void)kill(-group, SIGKILL);
        }
        _exit(0);
    }
    if (middle > 0)
        (void)waitpid(middle, NULL, 0);
    (void)close(ends[0]);
    guard_fd = ends[1];
}

/* Runs in the new process. If the command cannot start, `report` gets the errno. */
_Noreturn static void become_command(char *const *argv, pid_t parent, int report, const int lifeline[2])
{
    for (int number = 1; number < NSIG; number++)
        if (sigismember(&caught_set, number) == 1)
            (void)signal(number, sigismember(&ignored_set, number) == 1 ? SIG_IGN : SIG_DFL);
    end_with_parent(parent, lifeline);
    br_unit_inherit(parent);
    (void)sigprocmask(SIG_SETMASK, &original_mask, NULL);
    (void)execvp(argv[0], argv);
    ssize_t size = write(report, &(int){errno}, sizeof(int));
    (void)size; /* the exit code tells too */
    _exit(127);
}

static int refuse_start(const char *program, int error, char *why)
{
    (void)snprintf(why, BR_WHY_MAX, "Cannot start '%.300s': %s", program, strerror(error));
    return error == ENOENT ? 127 : 126;
}

/* Returns 0, or the errno that execve() would give. */
static int judge_program(const char *path)
{
    struct stat file;
    if (stat(path, &file) != 0)
        return errno;
    return S_ISREG(file.st_mode) && (file.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH)) != 0 ? 0 : EACCES;
}

int br_child_find(const char *program, char why[BR_WHY_MAX])
{
    char standard[256] = "";
    (void)confstr(_CS_PATH, standard, sizeof standard); /* where execvp() searches without PATH */
    const char *folders = getenv("PATH") != NULL ? getenv("PATH") : standard;
    bool is_path = program[0] == 0 || strchr(program, '/') != NULL; /* an empty name would find the folders */
    int error = is_path ? judge_program(program) : ENOENT;
    while (!is_path && error != 0 && folders != NULL) {
        char path[PATH_MAX];
        int size = (int)strcspn(folders, ":");
        (void)snprintf(path, sizeof path, "%.*s%s%s", size, folders, size > 0 ? "/" : "", program);
        int result = judge_program(path);
        if (result == 0 || result == EACCES)
            error = result;
        folders = folders[size] == 0 ? NULL : folders + size + 1;
    }
    return error == 0 ? 0 : refuse_start(program, error, why);
}

/* The main thread may wait for the agent. Signals must not wait with it, and the kernel would merge them. */
static void *take_signals(void *unused)
{
    (void)pthread_sigmask(SIG_UNBLOCK, &caught_set, NULL);
    while (pause() != 0)
        continue;
    return unused;
}

int br_child_start(struct br_child *child, char *const *argv, char why[BR_WHY_MAX])
{
    int report[2], lifeline[2], error = 0;
    pid_t parent = getpid();
    BR_ASSERT(argv[0] != NULL);
    BR_ASSERT(sigismember(&caught_set, SIGCHLD) == 1);
    if (!open_pipe(signal_pipe, O_NONBLOCK) || !open_pipe(report, 0) || !open_pipe(lifeline, 0))
        return refuse_start(argv[0], errno, why);
    *child = (struct br_child){.pid = br_terminal_fork()};
    if (child->pid == 0)
        become_command(argv, parent, report[1], lifeline);
    if (child->pid < 0)
        error = errno;
    (void)close(report[1]);
    bool has_failed = child->pid < 0 || read(report[0], &error, sizeof error) > 0;
    (void)close(report[0]);
    if (has_failed)
        br_terminal_close();
    if (has_failed && error == ENOENT && br_child_find(argv[0], why) == 0) {
        (void)snprintf(why, BR_WHY_MAX, "Cannot start '%.300s': its interpreter is missing; see its first line",
                       argv[0]);
        return 127;
    }
    if (has_failed)
        return refuse_start(argv[0], error, why);
    start_guard(child->pid);
#if defined(__linux__)
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1); /* or we could not wait for a server whose launcher has ended */
#endif
    atomic_store(&recipient, child->pid);
    pthread_t thread;
    if (pthread_create(&thread, NULL, take_signals, NULL) != 0) /* a call that a signal breaks is repeated */
        (void)pthread_sigmask(SIG_UNBLOCK, &caught_set, NULL);
    return 0;
}

static bool has_died_of_stop(const struct br_child *child)
{
    return WIFSIGNALED(child->status) && WTERMSIG(child->status) == atomic_load(&stop_signal);
}

/*
 * Also collects orphans. What the command leaves would keep the port. A launcher that a -stop-signal has killed has not
 * passed it on, so we do. SIGINT is no use for that, because a shell starts background jobs with SIGINT ignored.
 */
static void collect_children(struct br_child *child)
{
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED)) > 0;) {
        if (pid != child->pid)
            continue;
        child->is_suspended = WIFSTOPPED(status);
        if (WIFSTOPPED(status) || WIFCONTINUED(status))
            continue;
        child->has_ended = true;
        child->status = status;
        atomic_store(&recipient, getpid() == 1 ? -1 : -pid); /* the end of PID 1 kills the whole container */
        int stop = atomic_load(&stop_signal);
        pass_stop(has_died_of_stop(child) && stop != SIGINT ? stop : SIGTERM);
    }
}

bool br_child_wait(struct br_child *child, int fd, bruit_time deadline)
{
    struct pollfd ready[] = {{.fd = fd, .events = POLLIN}, {.fd = signal_pipe[0], .events = POLLIN}};
    BR_ASSERT(!child->has_ended);
    int count = poll(ready, 2, br_clock_poll_timeout(deadline));
    for (char bytes[64]; read(signal_pipe[0], bytes, sizeof bytes) > 0;)
        continue;
    collect_children(child);
    return count > 0 && ready[0].revents != 0;
}

bool br_child_take_ctrl_z(void)
{
    return atomic_exchange(&has_pending_ctrl_z, false) && br_terminal_has_job_control();
}

void br_child_finish(const struct br_child *child)
{
    BR_ASSERT(child->has_ended);
    br_terminal_close();
    pid_t rest = atomic_load(&recipient);
    /* Only in these two places does our end kill the server behind a launcher. Elsewhere a wait would gain nothing. */
    bool ends_rest = getpid() == 1 || (br_unit_is_main_process() && has_died_of_stop(child));
    if (ends_rest && atomic_load(&stop_count) > 0 && waitpid(rest, NULL, WNOHANG) >= 0) {
        br_note("the command has ended; waiting for the processes that it has started");
        while (waitpid(rest, NULL, 0) > 0 || errno == EINTR)
            continue;
    }
    ssize_t size = write(guard_fd, "", 1); /* the workers of a crashed server may finish their requests */
    (void)size;                            /* there is no guard */
}

int br_child_stop_count(void)
{
    return atomic_load(&stop_count);
}

bruit_time br_child_stopped_at(void)
{
    return atomic_load(&stop_count) == 0 ? BRUIT_NEVER : first_stop_at;
}

void br_child_pass_first_stop(const struct br_child *child)
{
    BR_ASSERT(!child->has_ended);
    if (atomic_load(&stop_count) == 1)
        pass_stop(atomic_load(&stop_signal));
}

bool br_child_runs(const struct br_child *child)
{
    siginfo_t end = {.si_pid = 0};
    return child->pid > 0 && waitid(P_PID, (id_t)child->pid, &end, WEXITED | WNOHANG | WNOWAIT) == 0 && end.si_pid == 0;
}

void br_child_describe_end(const struct br_child *child, char why[BR_WHY_MAX])
{
    BR_ASSERT(child->has_ended);
    if (WIFSIGNALED(child->status))
        (void)snprintf(why, BR_WHY_MAX, "The command was ended by signal %d", WTERMSIG(child->status));
    else
        (void)snprintf(why, BR_WHY_MAX, "The command has exited with code %d", WEXITSTATUS(child->status));
}

int br_child_imitate_end(const struct br_child *child)
{
    BR_ASSERT(child->has_ended);
    return WIFSIGNALED(child->status) ? br_end_by_signal(WTERMSIG(child->status)) : WEXITSTATUS(child->status);
}
