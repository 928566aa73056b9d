/*
 * Shares the controlling terminal between `service run` and its command (docs/internals/decisions/0125-terminal.md).
 *
 * The command has a process group of its own, and only one group can be in the foreground. The command needs that place
 * to read. The wrapper needs it to hold Ctrl-C back for the drain. So the wrapper lends the terminal while there is
 * nothing to drain, and later whenever the command uses it.
 *
 * Only the main thread calls these functions, with signals blocked. Without a terminal they do nothing.
 */
#ifndef BR_CLI_SERVICE_TERMINAL_H
#define BR_CLI_SERVICE_TERMINAL_H

#include "cli/clock.h"

#include <sys/types.h>

/* Call it before the fork. Without this call, the other functions act as without a terminal. */
void br_terminal_open(void);

/* In the new process: makes its process group or, without a terminal, its session. */
void br_terminal_enter(void);

/* In the wrapper, after the fork. */
void br_terminal_meet(pid_t command);

bool br_terminal_is_lent(void);

/* From now on Ctrl-C must drain, so the wrapper takes the terminal back whenever the command can spare it. */
void br_terminal_keep(void);

/* The terminal has sent SIGTSTP, SIGTTIN or SIGTTOU to the wrapper's group. */
void br_terminal_on_signal(int number);

/* A signal has suspended the command. The wrapper may follow it, unless it `is_stopping`, and returns after `fg`. */
void br_terminal_on_suspension(int number, bool is_stopping);

/* Acts on the signals that the command's group has got from the terminal. Returns whether Ctrl-C was among them. */
bool br_terminal_update(bool is_stopping);

/* br_terminal_update() is due when this descriptor (or -1) is readable, and at this time (or BRUIT_NEVER). */
int br_terminal_fd(void);
bruit_time br_terminal_deadline(void);

/* After the command's end: takes the terminal back for good. Returns as br_terminal_update(). */
bool br_terminal_close(void);

#endif
