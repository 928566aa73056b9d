/* How a command ends at a signal, also as the first process of a container. */
#ifndef BR_CLI_ENDING_H
#define BR_CLI_ENDING_H

#include <signal.h>

/* Ends this process by a signal, also from its handler. As PID 1, returns the exit code that stands for it. */
int br_end_by_signal(int number);

/*
 * The kernel gives PID 1 only the signals that it handles. This lets SIGTERM, SIGINT and SIGHUP end it like any other
 * process. A command may still set handlers of its own afterwards.
 */
void br_end_at_signals_as_pid_1(void);

/* From now on this signal ends the program at once, with the exit code of the latest call. */
void br_exit_at_signal(int number, int code);

#endif
