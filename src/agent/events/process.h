/*
 * One run of a handler or check: a shell in a process group of its own, with its input, its output and a time limit.
 *
 * Nothing here blocks the loop. The output is read at a limited rate, and only its end is kept.
 */
#ifndef BR_AGENT_EVENTS_PROCESS_H
#define BR_AGENT_EVENTS_PROCESS_H

#include "agent/events/script_input.h"
#include "agent/events/spawn.h"
#include "agent/log/console.h"

#include <uv.h>

/* Bytes at the end of a script's output that are kept, as in Serf. */
#define BR_HANDLER_OUTPUT_MAX 8192

/* process.c has the table of transitions. */
enum br_process_state {
    BR_PROCESS_RUNNING,
    BR_PROCESS_SILENT,  /* the output has ended, but the shell has not exited */
    BR_PROCESS_EXITED,  /* the shell has exited, but a child keeps the output open */
    BR_PROCESS_KILLED,  /* the time is over; the exit must still be collected, or a zombie would stay */
    BR_PROCESS_CLOSING, /* `on_done` follows when the handles are closed */
};

struct br_process {
    /* The caller sets these, and zeroes the rest. */
    struct br_log *log;  /* for the warning about a slow script, or NULL */
    const char *prelude; /* shell commands that precede the command, or NULL */
    const char *command;
    bruit_time timeout; /* 0: none */
    size_t output_max;  /* 0: BR_HANDLER_OUTPUT_MAX */
    void (*on_done)(struct br_process *process);
    void *context;

    /* The result, for `on_done`. */
    int error; /* libuv's: of the start; UV_ETIMEDOUT if killed; UV_ECANCELED if abandoned */
    int exit_status, signal;
    uint64_t started;      /* uv_hrtime() */
    uint64_t output_total; /* bytes */
    struct br_blob output; /* the end of stdout and stderr; the caller releases it */

    enum br_process_state state;
    unsigned closing_count; /* handles */
    struct br_spawned shell;
    uv_pipe_t input_pipe, output_pipe;
    uv_timer_t limit_timer, pace_timer;
    uv_write_t write;
};

/* Starts the command. `on_done` follows on a later turn of the loop, also after a failure. It borrows `input`. */
void br_process_start(struct br_process *process, uv_loop_t *loop, const struct br_script_input *input);

/* Waits one more second for the end, and then leaves the process running. For an agent that stops. */
void br_process_abandon(struct br_process *process);

/* Kills the process with its children, and waits a second at most for its end. */
void br_process_kill(struct br_process *process);

#endif
