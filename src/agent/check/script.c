/* Script checks: exit status 0 is passing, 1 is a warning, and all else is critical. */
#include "agent/check/kind.h"

#include "agent/events/process.h"
#include "text/why.h"

#include <stdlib.h>

struct script_attempt {
    struct br_runner *runner; /* NULL after a timeout or a stop */
    struct br_process process;
    struct br_blob command;
};

static int validate_script(const struct br_runner_config *config, char why[BR_WHY_MAX])
{
    if (config->args[0] != NULL && config->args[0][0] != 0)
        return 0;
    return br_why(why, BRUIT_EINVAL, "args names no program: write it like [\"/usr/local/bin/check\", \"-q\"]");
}

/* Appends the end of the script's output, where the error usually is. */
static void add_script_output(struct br_runner *runner, struct br_blob *output)
{
    if (runner->output.size > 0 && output->size > 0)
        br_blob_text(&runner->output, "\n\n");
    size_t max = runner->config.output_max, room = runner->output.size < max ? max - runner->output.size : 0;
    if (output->size > room)
        br_blob_consume(output, output->size - room);
    br_blob_add(&runner->output, br_blob_bytes(output));
}

static void judge_script(struct br_runner *runner, struct br_process *process)
{
    if (process->error != 0)
        br_runner_finish(runner, BR_RUNNER_CRITICAL, "Cannot start /bin/sh for the script: %s",
                         uv_strerror(process->error));
    else if (process->signal != 0)
        br_runner_finish(runner, BR_RUNNER_CRITICAL, "The script was ended by signal %d", process->signal);
    else if (process->exit_status == 0)
        br_runner_finish(runner, BR_RUNNER_PASSING, "%s", "");
    else
        br_runner_finish(runner, process->exit_status == 1 ? BR_RUNNER_WARNING : BR_RUNNER_CRITICAL, "%s", "");
    add_script_output(runner, &process->output);
}

static void on_script_done(struct br_process *process)
{
    struct script_attempt *attempt = process->context;
    if (attempt->runner != NULL) {
        attempt->runner->attempt = NULL;
        judge_script(attempt->runner, process);
    }
    br_blob_release(&process->output);
    br_blob_release(&attempt->command);
    free(attempt);
}

/* The shell only runs the prelude. The quotes keep it from interpreting the arguments. */
static void write_exec_command(struct br_blob *command, const char *const *args)
{
    br_blob_text(command, "exec");
    for (; *args != NULL; args++) {
        br_blob_text(command, " '");
        for (const char *at = *args; *at != 0; at++)
            br_blob_add(command, *at == '\'' ? br_bytes_text("'\\''") : br_bytes(at, 1));
        br_blob_text(command, "'");
    }
}

static bool begin_script(struct br_runner *runner)
{
    static const struct br_script_input no_input;
    struct br_blob command = BR_BLOB_EMPTY;
    write_exec_command(&command, runner->config.args);
    const char *text = br_blob_string(&command);
    struct script_attempt *attempt = command.failed ? NULL : malloc(sizeof *attempt);
    if (attempt == NULL) {
        br_blob_release(&command);
        return false;
    }
    *attempt = (struct script_attempt){
        .runner = runner,
        .command = command,
        .process = {.prelude = runner->runners->shell_prelude,
                    .command = text,
                    .output_max = runner->config.output_max,
                    .on_done = on_script_done,
                    .context = attempt},
    };
    runner->attempt = attempt;
    br_process_start(&attempt->process, runner->runners->loop, &no_input);
    return true;
}

static void cancel_script(struct br_runner *runner)
{
    struct script_attempt *attempt = runner->attempt;
    BR_ASSERT(attempt->runner == runner);
    attempt->runner = NULL;
    runner->attempt = NULL;
    br_process_kill(&attempt->process);
}

static void time_out_script(struct br_runner *runner, const char *timeout)
{
    struct script_attempt *attempt = runner->attempt;
    br_runner_finish(runner, BR_RUNNER_CRITICAL, "Timed out (%s) running check", timeout);
    add_script_output(runner, &attempt->process.output);
    cancel_script(runner);
}

const struct br_runner_methods br_runner_script = {validate_script, begin_script, time_out_script, cancel_script};
