/* How a command ends at a signal; see ending.h. */
#include "cli/ending.h"

#include <sys/resource.h>
#include <unistd.h>

int br_end_by_signal(int number)
{
    sigset_t only;
    /* NOLINTNEXTLINE(bugprone-signal-handler): setrlimit() is a plain system call, so a handler may use it. */
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0}); /* a wrapper's core would replace that of its command */
    (void)signal(number, SIG_DFL);
    (void)sigemptyset(&only);
    (void)sigaddset(&only, number);
    (void)sigprocmask(SIG_UNBLOCK, &only, NULL);
    (void)kill(getpid(), number);
    return 128 + number;
}

static void end_like_any_process(int number)
{
    _exit(br_end_by_signal(number));
}

void br_end_at_signals_as_pid_1(void)
{
    static const int signals[] = {SIGTERM, SIGINT, SIGHUP};
    for (size_t i = 0; getpid() == 1 && i < sizeof signals / sizeof signals[0]; i++)
        if (signal(signals[i], end_like_any_process) == SIG_IGN)
            (void)signal(signals[i], SIG_IGN);
}

static volatile sig_atomic_t signal_exit_code;

static void exit_at_once(int number)
{
    (void)number;
    _exit((int)signal_exit_code);
}

void br_exit_at_signal(int number, int code)
{
    signal_exit_code = code;
    (void)signal(number, exit_at_once);
}
