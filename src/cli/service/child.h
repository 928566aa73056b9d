/*
 * The command that `service run` starts, and the signals that are meant for it.
 *
 * The command gets a session of its own. Ctrl-C therefore reaches only the wrapper, which passes it on after the drain.
 * A thread of their own takes signals, so they neither interrupt a call to the agent nor wait for it.
 */
#ifndef BR_CLI_SERVICE_CHILD_H
#define BR_CLI_SERVICE_CHILD_H

#include "text/value.h"

#include <signal.h>

struct br_child {
    pid_t pid;
    bool has_ended;
    bool is_suspended; /* by SIGSTOP, or about to be by Ctrl-Z */
    int status;        /* of waitpid(), once it has ended */
};

/* Call it before anything that may take long: the kernel drops each signal for PID 1 that has no handler. */
void br_child_catch_signals(const sigset_t *stops);

/* Before the start: a stop signal that has come, or 0. */
int br_child_early_stop(void);

/* Whether there is such a program to start. Returns as br_child_start(), which may fail all the same. */
int br_child_find(const char *program, char why[BR_WHY_MAX]);

/* Starts `argv`, which is searched in PATH. Returns 0, or a shell's exit code (126, 127) with a sentence in `why`. */
int br_child_start(struct br_child *child, char *const *argv, char why[BR_WHY_MAX]);

/* Waits for a signal, for `deadline`, or for `fd` (-1: none), and updates `child`. Returns whether `fd` is readable. */
bool br_child_wait(struct br_child *child, int fd, bruit_time deadline);

/* Whether the user has typed Ctrl-Z since the last call, and a shell could continue us. */
bool br_child_take_ctrl_z(void);

/* After a stop, waits for what the command has left, such as the server behind `npm start`. Else lets it go. */
void br_child_finish(const struct br_child *child);

/* How often a stop signal has come up to this moment. Only the first is held back, and no other signal. */
int br_child_stop_count(void);

/* When the first of them came, or BRUIT_NEVER. */
bruit_time br_child_stopped_at(void);

/* Gives the command the signal that was held back, unless a second one has overtaken it. */
void br_child_pass_first_stop(const struct br_child *child);

/* Asks the kernel, so it knows of an end that br_child_wait() has not seen yet. */
bool br_child_runs(const struct br_child *child);

/* Says how the command ended. */
void br_child_describe_end(const struct br_child *child, char why[BR_WHY_MAX]);

/* Ends this process by the signal that ended the command. Otherwise, and as PID 1, returns the exit code. */
int br_child_imitate_end(const struct br_child *child);

#endif
