/*
 * Job control through `service run`; see terminal.h.
 *
 * A terminal signals one process group, and tells nobody else. So a *listener* process in the command's group reports
 * those signals to the wrapper. It is no child of ours, because scripts find the command as the only one.
 */
#include "cli/service/terminal.h"

#include "cli/service/signals.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

/* Time for the command to begin its read, which Linux lets it finish in the background. If late, it asks again. */
#define LOAN_TIME (100 * BRUIT_MILLISECOND)

#define LISTENER_PATIENCE_MS 1000
#define ASKING_SIGNALS (1ULL << (SIGTTIN - 1) | 1ULL << (SIGTTOU - 1))
#define GENERATIONS_MAX 16

static struct {
    int fd;         /* -1 without a terminal */
    int reports[2]; /* the wrapper's end, and the listener's */
    pid_t command, listener;
    bool lends_at_start, is_kept;
    bruit_time reclaim_at;
    bruit_time ctrl_z_until; /* a handler of SIGTSTP may answer with SIGSTOP until then */
} terminal = {.fd = -1, .reports = {-1, -1}, .reclaim_at = BRUIT_NEVER};

/* All groups outside our PID namespace have the number 0. The empty read tells them apart. */
static bool is_in_foreground(void)
{
    return tcgetpgrp(terminal.fd) == getpgrp() && (read(terminal.fd, &(char){0}, 0) == 0 || errno != EIO);
}

bool br_terminal_is_lent(void)
{
    return terminal.fd >= 0 && tcgetpgrp(terminal.fd) == terminal.command;
}

/* A script that has started us with `&` or in a pipeline may use the terminal too, and a loan would suspend it. */
static bool runs_beside_script(void)
{
    struct stat out;
    return getpgrp() != getpid() &&
           (!isatty(STDIN_FILENO) || (fstat(STDOUT_FILENO, &out) == 0 && S_ISFIFO(out.st_mode)));
}

void br_terminal_open(void)
{
    terminal.fd = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (terminal.fd >= 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, terminal.reports) != 0) {
        (void)close(terminal.fd);
        terminal.fd = terminal.reports[0] = -1;
    }
    terminal.lends_at_start = getpgrp() != 0 && is_in_foreground() && !runs_beside_script();
}

static void report_signal(int number, siginfo_t *info, void *unused)
{
    (void)unused;
    if (br_signal_is_from_terminal(info))
        (void)send(terminal.reports[1], &(char){(char)number}, 1, 0);
}

_Noreturn static void become_listener(pid_t wrapper_group)
{
    static const int reported[] = {SIGINT, SIGTSTP, SIGTTIN, SIGTTOU};
    struct sigaction action = {.sa_sigaction = report_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
    for (int fd = 0; fd < terminal.reports[1] || fd < FD_SETSIZE; fd++)
        if (fd != terminal.reports[1] && fd != terminal.fd)
            (void)close(fd);
    (void)send(terminal.reports[1], &(pid_t){getpid()}, sizeof(pid_t), 0);
    (void)sigemptyset(&action.sa_mask);
    for (size_t i = 0; i < sizeof reported / sizeof reported[0]; i++) {
        (void)sigaddset(&action.sa_mask, reported[i]);
        (void)sigaction(reported[i], &action, NULL);
    }
    (void)sigprocmask(SIG_UNBLOCK, &action.sa_mask, NULL);
    (void)recv(terminal.reports[1], &(char){0}, 1, 0);
    if (tcgetpgrp(terminal.fd) == getpgrp()) /* the wrapper was killed */
        (void)tcsetpgrp(terminal.fd, wrapper_group);
    _exit(0);
}

void br_terminal_enter(void)
{
    pid_t wrapper_group = getpgrp();
    if (terminal.fd < 0) {
        (void)setsid();
        return;
    }
    (void)setpgid(0, 0);
    pid_t middle = fork();
    if (middle == 0 && fork() == 0)
        become_listener(wrapper_group);
    if (middle == 0)
        _exit(0);
    if (middle > 0)
        (void)waitpid(middle, NULL, 0);
    (void)close(terminal.reports[0]);
    (void)close(terminal.reports[1]);
    if (terminal.lends_at_start)
        (void)tcsetpgrp(terminal.fd, getpid());
}

void br_terminal_meet(pid_t command)
{
    terminal.command = command;
    if (terminal.fd < 0)
        return;
    (void)close(terminal.reports[1]);
    (void)recv(terminal.reports[0], &terminal.listener, sizeof(pid_t), MSG_WAITALL); /* it stays 0 without one */
}

static void lend_terminal(void)
{
    if (getpgrp() == 0) /* we could not name that group to take the terminal back */
        (void)setpgid(0, 0);
    (void)tcsetpgrp(terminal.fd, terminal.command);
    terminal.reclaim_at = terminal.is_kept ? br_clock_now() + LOAN_TIME : BRUIT_NEVER;
}

/* Returns false if the file is missing or too long. */
static bool read_process_file(long pid, const char *name, char *text, size_t size)
{
    char path[80];
    (void)snprintf(path, sizeof path, "/proc/%ld/task/%ld/%s", pid, pid, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t count = read(fd, text, size);
    (void)close(fd);
    if (count < 0 || (size_t)count == size)
        return false;
    text[count] = 0;
    return true;
}

/* Would SIGTTIN and SIGTTOU suspend this process and its descendants? They then ask for the terminal unawares. */
static bool can_ask_for_terminal(long pid, int depth_left)
{
    static const char *const masks[] = {"\nSigBlk:", "\nSigIgn:", "\nSigCgt:"};
    char text[4096], *at = text;
    if (depth_left == 0 || !read_process_file(pid, "status", text, sizeof text))
        return false;
    for (size_t i = 0; i < sizeof masks / sizeof masks[0]; i++) {
        const char *line = strstr(text, masks[i]);
        if (line == NULL || (strtoull(line + strlen(masks[i]), NULL, 16) & ASKING_SIGNALS) != 0)
            return false;
    }
    if (!read_process_file(pid, "children", text, sizeof text))
        return false;
    for (long child; (child = strtol(at, &at, 10)) > 0;)
        if (!can_ask_for_terminal(child, depth_left - 1))
            return false;
    return true;
}

/* Without echo the command asks for a passphrase or edits a line. OpenSSL, for one, then fails in the background. */
static void reclaim_terminal(void)
{
    struct termios modes;
    if (br_terminal_is_lent() && tcgetattr(terminal.fd, &modes) == 0 &&
        ((modes.c_lflag & ECHO) != 0 || can_ask_for_terminal(terminal.command, GENERATIONS_MAX)))
        (void)tcsetpgrp(terminal.fd, getpgrp());
    terminal.reclaim_at = br_terminal_is_lent() ? br_clock_now() + LOAN_TIME : BRUIT_NEVER;
}

void br_terminal_keep(void)
{
    if (terminal.fd >= 0 && !terminal.is_kept)
        reclaim_terminal();
    terminal.is_kept = true;
}

/* `target` is this process, or 0 for its group. Returns after SIGCONT. */
static void suspend(pid_t target, int number)
{
    struct sigaction old;
    sigset_t only;
    (void)sigemptyset(&only);
    (void)sigaddset(&only, number);
    (void)sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, &old);
    (void)pthread_sigmask(SIG_UNBLOCK, &only, NULL);
    (void)kill(target, number);
    (void)pthread_sigmask(SIG_BLOCK, &only, NULL);
    (void)sigaction(number, &old, NULL);
}

/* The kernel does not suspend an orphaned process group, because no shell could continue it. A child tries that out. */
static bool has_job_control(void)
{
    int status = 0;
    pid_t probe = getpid() == 1 ? -1 : fork();
    if (probe == 0) {
        suspend(getpid(), SIGTSTP);
        _exit(0);
    }
    if (probe < 0 || waitpid(probe, &status, WUNTRACED) < 0 || !WIFSTOPPED(status))
        return false;
    (void)kill(probe, SIGKILL);
    (void)waitpid(probe, NULL, 0);
    return true;
}

void br_terminal_on_signal(int number)
{
    if (terminal.fd < 0)
        return;
    if (number != SIGTSTP && br_terminal_is_lent()) { /* a pager in our pipeline wants the terminal */
        (void)tcsetpgrp(terminal.fd, getpgrp());
        (void)kill(0, SIGCONT);
    } else if (number == SIGTSTP && has_job_control()) {
        terminal.ctrl_z_until = br_clock_now() + BRUIT_SECOND;
        (void)kill(-terminal.command, SIGTSTP);
    }
}

void br_terminal_on_suspension(int number, bool is_stopping)
{
    if (terminal.fd < 0 || (number == SIGSTOP && br_clock_now() >= terminal.ctrl_z_until))
        return;
    bool asks = number == SIGTTIN || number == SIGTTOU, was_lent = br_terminal_is_lent();
    if (!asks) {
        suspend(was_lent && getpid() != 1 ? 0 : getpid(), SIGTSTP); /* during a loan, Ctrl-Z has missed our group */
    } else if (!was_lent && !is_in_foreground()) {
        if (is_stopping) /* the drain must end, and the stop signal then wakes the command */
            return;
        if (has_job_control())
            suspend(0, number);
        else if (setsid() < 0) /* this orphans the command's group too, so its read fails as it would without us */
            br_clock_sleep(LOAN_TIME);
    }
    if ((asks || was_lent) && is_in_foreground())
        lend_terminal();
    (void)kill(-terminal.command, SIGCONT);
}

bool br_terminal_update(bool is_stopping)
{
    char numbers[256];
    ssize_t count = terminal.reports[0] < 0 ? -1 : recv(terminal.reports[0], numbers, sizeof numbers, MSG_DONTWAIT);
    bool has_ctrl_c = false;
    int request = 0;
    for (ssize_t i = 0; i < count; i++) {
        if (numbers[i] == SIGINT)
            has_ctrl_c = true;
        else if (numbers[i] == SIGTSTP)
            terminal.ctrl_z_until = br_clock_now() + BRUIT_SECOND;
        else
            request = (unsigned char)numbers[i];
    }
    if (count == 0) {
        (void)close(terminal.reports[0]);
        terminal.reports[0] = -1;
    }
    if (request != 0) /* it may have suspended only a worker, of which waitpid() tells us nothing */
        br_terminal_on_suspension(request, is_stopping);
    if (terminal.reclaim_at <= br_clock_now())
        reclaim_terminal();
    return has_ctrl_c;
}

int br_terminal_fd(void)
{
    return terminal.reports[0];
}

bruit_time br_terminal_deadline(void)
{
    return terminal.reclaim_at;
}

bool br_terminal_close(void)
{
    bool has_ctrl_c = false;
    if (terminal.fd < 0)
        return false;
    pid_t holder = tcgetpgrp(terminal.fd); /* the command may have passed it on to a group that has ended */
    if (holder > 1 && (holder == terminal.command || (kill(-holder, 0) != 0 && errno == ESRCH)))
        (void)tcsetpgrp(terminal.fd, getpgrp());
    (void)close(terminal.fd);
    terminal.fd = -1;
    struct pollfd report = {.fd = terminal.reports[0], .events = POLLIN};
    (void)shutdown(report.fd, SHUT_WR); /* Ctrl-C may have ended the command before the listener could report it */
    while (terminal.reports[0] >= 0 && poll(&report, 1, LISTENER_PATIENCE_MS) > 0)
        has_ctrl_c |= br_terminal_update(true);
    if (terminal.reports[0] < 0 && terminal.listener > 0) /* PID 1 has inherited it */
        (void)waitpid(terminal.listener, NULL, 0);
    return has_ctrl_c;
}
