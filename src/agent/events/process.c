/*
 * One run of an event handler; see process.h.
 *
 *     state     the shell exits   the output ends   the time is over   abandoned, or not started
 *     RUNNING   EXITED            SILENT            KILLED             CLOSING
 *     SILENT    CLOSING                             KILLED             CLOSING
 *     EXITED                      CLOSING           CLOSING            CLOSING
 *     KILLED    CLOSING           KILLED                               CLOSING
 */
#include "agent/events/process.h"

#include "agent/config/script.h"
#include "base/check.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

enum trigger { SHELL_EXITED, OUTPUT_ENDED, TIMED_OUT, GIVEN_UP };

/* 0 marks what cannot happen. */
static const enum br_process_state transitions[BR_PROCESS_CLOSING + 1][GIVEN_UP + 1] = {
    [BR_PROCESS_RUNNING] = {BR_PROCESS_EXITED, BR_PROCESS_SILENT, BR_PROCESS_KILLED, BR_PROCESS_CLOSING},
    [BR_PROCESS_SILENT] = {BR_PROCESS_CLOSING, 0, BR_PROCESS_KILLED, BR_PROCESS_CLOSING},
    [BR_PROCESS_EXITED] = {0, BR_PROCESS_CLOSING, BR_PROCESS_CLOSING, BR_PROCESS_CLOSING},
    [BR_PROCESS_KILLED] = {BR_PROCESS_CLOSING, BR_PROCESS_KILLED, 0, BR_PROCESS_CLOSING},
};

/* Serf warns after a second. */
#define SLOW_MS 1000

#define ABANDON_MS 1000

/* A large read is followed by a pause, which limits the output to about 3 MB a second. */
#define READ_SIZE (65536 - BR_HANDLER_OUTPUT_MAX)
#define PAUSE_MS 20

static void resume_reading(uv_timer_t *timer);

/* Reports the end of the run once its last handle has closed. */
static void on_process_handle_closed(uv_handle_t *handle)
{
    struct br_process *process = handle->data;
    BR_ASSERT(process->closing_count > 0);
    if (--process->closing_count == 0 && process->state == BR_PROCESS_CLOSING)
        process->on_done(process);
}

/* Closes a handle, unless it was never opened or is already closing. */
static void close_process_handle(struct br_process *process, void *handle)
{
    if (uv_handle_get_data(handle) == NULL || uv_is_closing(handle))
        return;
    process->closing_count++;
    uv_close(handle, on_process_handle_closed);
}

/* Makes the transition for `trigger`, and closes the handles if the run has ended. */
static void advance_process(struct br_process *process, enum trigger trigger)
{
    BR_ASSERT(transitions[process->state][trigger] != 0);
    process->state = transitions[process->state][trigger];
    if (process->state != BR_PROCESS_CLOSING)
        return;
    close_process_handle(process, &process->input_pipe);
    close_process_handle(process, &process->output_pipe);
    close_process_handle(process, &process->limit_timer);
    close_process_handle(process, &process->pace_timer);
    br_spawn_forget(&process->shell);
}

static void on_shell_exit(struct br_spawned *shell, int status, int signal)
{
    struct br_process *process = BR_LIST_OF(shell, struct br_process, shell);
    process->exit_status = status;
    process->signal = signal;
    advance_process(process, SHELL_EXITED);
}

/* Lets libuv read directly behind the kept output. */
static void on_output_allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct br_process *process = handle->data;
    (void)suggested;
    *out = uv_buf_init((char *)br_blob_reserve(&process->output, READ_SIZE), READ_SIZE);
}

/* Keeps the end of the script's output, and pauses after a large read so that a script cannot occupy the loop. */
static void on_output(uv_stream_t *stream, ssize_t size, const uv_buf_t *buffer)
{
    struct br_process *process = stream->data;
    (void)buffer;
    if (size < 0) {
        (void)uv_read_stop(stream);
        advance_process(process, OUTPUT_ENDED);
        return;
    }
    process->output_total += (size_t)size;
    process->output.size += (size_t)size;
    size_t max = process->output_max != 0 ? process->output_max : BR_HANDLER_OUTPUT_MAX;
    if (process->output.size > max)
        br_blob_consume(&process->output, process->output.size - max);
    if (size >= READ_SIZE / 2) {
        (void)uv_read_stop(stream);
        (void)uv_timer_start(&process->pace_timer, resume_reading, PAUSE_MS, 0);
    }
}

/* Reads the script's output, at the start and after each pause. */
static void resume_reading(uv_timer_t *timer)
{
    struct br_process *process = timer->data;
    (void)uv_read_start((uv_stream_t *)&process->output_pipe, on_output_allocate, on_output);
}

/* Closes the script's standard input. An error does not count, because a script need not read its input. */
static void on_input_written(uv_write_t *write, int status)
{
    (void)status;
    close_process_handle(write->handle->data, write->handle);
}

/* Kills the script with its children. If the shell has exited and its pid is in use again, the group is not ours. */
static void on_time_limit(uv_timer_t *timer)
{
    struct br_process *process = timer->data;
    BR_ASSERT(process->shell.pid > 1);
    if (process->state != BR_PROCESS_EXITED || kill(process->shell.pid, 0) != 0)
        (void)kill(-process->shell.pid, SIGKILL);
    process->error = UV_ETIMEDOUT;
    advance_process(process, TIMED_OUT);
}

/* Warns about a script that has run for a second, and sets the timer for the rest of its time. */
static void on_slow_script(uv_timer_t *timer)
{
    struct br_process *process = timer->data;
    uint64_t timeout_ms = process->timeout / BRUIT_MILLISECOND;
    if (process->log != NULL)
        br_log(process->log, BRUIT_TRACE_WARN, "agent", "Script '%.*s' slow, execution exceeding 1s",
               BR_PRINT_BYTES(br_script_name(process->command)));
    if (timeout_ms > 0)
        (void)uv_timer_start(timer, on_time_limit, timeout_ms > SLOW_MS ? timeout_ms - SLOW_MS : 0, 0);
}

/* Creates a pipe and gives end `ours` (0 reads, 1 writes) to `handle`. Returns the other end, or libuv's error. */
static int open_pipe(uv_pipe_t *handle, int ours)
{
    uv_file ends[2];
    int error = uv_pipe(ends, 0, 0);
    if (error != 0)
        return error;
    (void)uv_pipe_open(handle, ends[ours]);
    return ends[1 - ours];
}

/* Starts `/bin/sh -c COMMAND` with pipes for its input and output. Returns 0 or libuv's error. */
static int spawn_shell(struct br_process *process, uv_loop_t *loop, const struct br_script_input *input)
{
    struct br_blob script = BR_BLOB_EMPTY;
    br_blob_printf(&script, "%s%s%c", process->prelude != NULL ? process->prelude : "", process->command, 0);
    int in = open_pipe(&process->input_pipe, 1), out = open_pipe(&process->output_pipe, 0);
    char **env = br_script_environment(input);
    const struct br_spawn_options options = {
        .path = "/bin/sh",
        .args = (char *[]){"/bin/sh", "-c", (char *)script.data, NULL},
        .env = env,
        .descriptors = {in, out, out},
        .descriptor_count = 3,
        .on_exit = on_shell_exit,
    };
    int error = in < 0 ? in : out < 0 ? out : env == NULL || script.failed ? UV_ENOMEM : 0;
    if (error == 0)
        error = br_spawn(&process->shell, loop, &options);
    free(env);
    br_blob_release(&script);
    for (size_t i = 0; i < 2; i++)
        if (options.descriptors[i] >= 0)
            (void)close(options.descriptors[i]);
    return error;
}

void br_process_start(struct br_process *process, uv_loop_t *loop, const struct br_script_input *input)
{
    uv_buf_t text = uv_buf_init((char *)input->text.data, (unsigned)input->text.size);
    BR_ASSERT(process->started == 0);
    process->started = uv_hrtime();
    (void)uv_pipe_init(loop, &process->input_pipe, 0);
    (void)uv_pipe_init(loop, &process->output_pipe, 0);
    (void)uv_timer_init(loop, &process->limit_timer);
    (void)uv_timer_init(loop, &process->pace_timer);
    process->input_pipe.data = process->output_pipe.data = process;
    process->limit_timer.data = process->pace_timer.data = process;
    process->error = spawn_shell(process, loop, input);
    if (process->error != 0) {
        advance_process(process, GIVEN_UP);
        return;
    }
    (void)uv_timer_start(&process->limit_timer, on_slow_script, SLOW_MS, 0);
    resume_reading(&process->pace_timer);
    if (text.len == 0 ||
        uv_write(&process->write, (uv_stream_t *)&process->input_pipe, &text, 1, on_input_written) != 0)
        close_process_handle(process, &process->input_pipe);
}

/* The stopping agent waits no longer for the script. */
static void on_abandon_timer(uv_timer_t *timer)
{
    struct br_process *process = timer->data;
    process->error = UV_ECANCELED;
    advance_process(process, GIVEN_UP);
}

void br_process_abandon(struct br_process *process)
{
    if (process->state != BR_PROCESS_CLOSING)
        (void)uv_timer_start(&process->limit_timer, on_abandon_timer, ABANDON_MS, 0);
}

void br_process_kill(struct br_process *process)
{
    if (process->state != BR_PROCESS_KILLED && process->state != BR_PROCESS_CLOSING)
        on_time_limit(&process->limit_timer);
    br_process_abandon(process);
}
