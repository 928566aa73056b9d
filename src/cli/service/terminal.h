/*
 * The /dev/tty of the command of `service run` (docs/internals/decisions/0125-terminal.md).
 *
 * The wrapper stays in the foreground of the user's terminal, so that Ctrl-C drains. The command has another session,
 * whose controlling terminal is a pseudo-terminal, and a thread copies between the two. The command's stdin, stdout and
 * stderr do not pass through that thread.
 *
 * Only the main thread calls these functions, with signals blocked.
 */
#ifndef BR_CLI_SERVICE_TERMINAL_H
#define BR_CLI_SERVICE_TERMINAL_H

#include <stdbool.h>
#include <sys/types.h>

/* As fork(), but the child leads a process group in a new session, with a terminal if it is a shell's job. */
pid_t br_terminal_fork(void);

/* Whether a shell could continue the wrapper after a suspension. */
bool br_terminal_has_job_control(void);

/* For Ctrl-Z: suspends the command's group and the wrapper. Returns once the shell has continued them. */
void br_terminal_suspend(pid_t command);

/* After the command's end: shows its last output, and takes the terminal from its workers without a SIGHUP. */
void br_terminal_close(void);

#endif
