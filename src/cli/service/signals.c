/* The sets of signals of `service run`; see signals.h. */
#include "cli/service/signals.h"

#include "agent/check/pid.h"
#include "text/why.h"

#include <strings.h>

/* Docker and systemd count as glibc does. musl, which the static program has, begins one later. */
#ifdef __linux__
#define FIRST_REAL_TIME_SIGNAL 34
#else
#define FIRST_REAL_TIME_SIGNAL SIGRTMIN
#endif

void br_signals_passed_on(sigset_t *set)
{
    static const int own[] = {SIGKILL, SIGSTOP, SIGCHLD, SIGPIPE, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS};
    (void)sigfillset(set);
    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++)
        (void)sigdelset(set, own[i]);
}

/* Takes the forms of Docker's STOPSIGNAL: QUIT, SIGQUIT, 3, SIGRTMIN+3. Returns 0 for an unknown name. */
static int64_t parse_signal(const char *text)
{
    static const char *const names[NSIG] = {
        [SIGHUP] = "HUP",   [SIGINT] = "INT",   [SIGQUIT] = "QUIT", [SIGABRT] = "ABRT",
        [SIGUSR1] = "USR1", [SIGUSR2] = "USR2", [SIGALRM] = "ALRM", [SIGTERM] = "TERM",
        [SIGTSTP] = "TSTP", [SIGTTIN] = "TTIN", [SIGTTOU] = "TTOU", [SIGWINCH] = "WINCH",
#if defined(SIGPWR)
        [SIGPWR] = "PWR",
#endif
    };
    const char *name = strncasecmp(text, "SIG", 3) == 0 ? text + 3 : text;
    for (int number = 1; number < NSIG; number++)
        if (names[number] != NULL && strcasecmp(name, names[number]) == 0)
            return number;
#if defined(SIGRTMIN)
    if (strncasecmp(name, "RTMIN+", 6) == 0 && br_pid_parse(name + 6) > 0)
        return (int64_t)FIRST_REAL_TIME_SIGNAL + br_pid_parse(name + 6);
#endif
    return br_pid_parse(text);
}

int br_signals_read_stops(sigset_t *set, const struct br_values *names, char why[BR_WHY_MAX])
{
    sigset_t allowed;
    br_signals_passed_on(&allowed);
    (void)sigemptyset(set);
    (void)sigaddset(set, SIGTERM);
    (void)sigaddset(set, SIGINT);
    for (size_t i = 0; i < names->count; i++) {
        int64_t number = parse_signal(names->items[i]);
        if (number == 0 || number >= NSIG || sigismember(&allowed, (int)number) != 1)
            return br_why(why, BRUIT_EINVAL,
                          "Invalid -stop-signal '%.100s': give the name or number of a signal that can wait for the "
                          "drain, such as QUIT, WINCH, HUP or USR1. For several, repeat the flag.",
                          names->items[i]);
        (void)sigaddset(set, (int)number);
    }
    return 0;
}
