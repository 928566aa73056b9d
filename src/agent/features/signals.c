/* SIGINT and SIGTERM end the agent, and SIGHUP reloads its configuration (docs/internals/wire/serf-agent.md section
 * 4). */
#include "agent/features/list.h"

#include <signal.h>
#include <stdlib.h>

/* How long Serf waits for a leave that a signal has asked for. */
#define LEAVE_TIMEOUT (3 * BRUIT_SECOND)

/* A reload, whose job reads the configuration files. */
struct reload {
    struct br_job job;
    struct br_agent *agent;
    struct br_options fresh;
    struct br_blob warnings; /* each ends with a zero byte */
    bool is_valid;
    bool must_repeat; /* another SIGHUP came meanwhile */
    char why[BR_WHY_MAX];
};

struct signals {
    uv_signal_t interrupt, terminate, hangup;
    uv_timer_t leave_timer;
    struct reload *reload;    /* or NULL */
    bool has_requested_leave; /* the next signal stops the agent at once */
};

static void reload_options(struct br_agent *agent);

/* Applies a reloaded configuration: the log level and the meaning of signals here, the rest in the features. */
static void apply_reloaded_options(struct br_agent *agent, struct br_options *fresh)
{
    char why[BR_WHY_MAX];
    int level = br_options_level(fresh, why);
    if (level < 0)
        br_log_note(&agent->log, "%s", why);
    else
        agent->log.level = level;
    agent->options.leave_on_terminate = fresh->leave_on_terminate;
    agent->options.skip_leave_on_interrupt = fresh->skip_leave_on_interrupt;
    BR_CALL_FEATURES(agent, reload, agent, fresh);
}

static void keep_warning(void *warnings, const char *sentence)
{
    br_blob_add(warnings, br_bytes(sentence, strlen(sentence) + 1));
}

/* Reads the same command line and the same files again, on the job's thread. */
static void read_fresh_options(void *context)
{
    struct reload *reload = context;
    reload->is_valid = br_options_parse(&reload->fresh, reload->agent->argc, reload->agent->argv,
                                        reload->why) == BR_FLAGS_OK &&
                       br_options_read(&reload->fresh, keep_warning, &reload->warnings, reload->why) == 0;
}

/* Ends a reload. After an error, nothing changes. */
static void on_options_read(void *context)
{
    struct reload *reload = context;
    struct br_agent *agent = reload->agent;
    struct signals *signals = br_feature_state(agent, &br_feature_signals);
    const char *warnings = (const char *)reload->warnings.data;
    for (size_t at = 0; at < reload->warnings.size; at += strlen(warnings + at) + 1)
        br_log_note(&agent->log, "%s", warnings + at);
    if (!reload->is_valid) {
        br_log_note(&agent->log, "%s", reload->why);
        br_log_note(&agent->log, "Failed to reload configs");
    } else if (agent->state < BR_AGENT_LEAVING) {
        apply_reloaded_options(agent, &reload->fresh);
    }
    signals->reload = NULL;
    if (reload->must_repeat && agent->state < BR_AGENT_LEAVING)
        reload_options(agent);
    br_options_release(&reload->fresh);
    br_blob_release(&reload->warnings);
    free(reload);
}

/* Starts a reload, or has the running one repeated. */
static void reload_options(struct br_agent *agent)
{
    struct signals *signals = br_feature_state(agent, &br_feature_signals);
    BR_ASSERT(agent->state < BR_AGENT_LEAVING);
    if (signals->reload != NULL) {
        signals->reload->must_repeat = true;
        return;
    }
    br_log_note(&agent->log, "Reloading configuration...");
    struct reload *reload = signals->reload = calloc(1, sizeof *reload);
    if (reload == NULL) {
        br_log_note(&agent->log, "Failed to reload configs: out of memory");
        return;
    }
    reload->agent = agent;
    reload->job = (struct br_job){.disk = &agent->disk,
                                  .name = "the configuration",
                                  .work = read_fresh_options,
                                  .done = on_options_read,
                                  .context = reload};
    br_job_start(&reload->job);
}

/* The leave after a signal takes too long: stops the agent with an error. */
static void on_leave_timeout(uv_timer_t *timer)
{
    br_agent_stop(timer->data, 1);
}

/* Reloads, leaves gracefully or stops, as the signal and the options say. */
static void on_signal(uv_signal_t *handle, int number)
{
    struct br_agent *agent = handle->data;
    struct signals *signals = br_feature_state(agent, &br_feature_signals);
    bool is_graceful =
        number == SIGINT ? !agent->options.skip_leave_on_interrupt : agent->options.leave_on_terminate;
    if (signals->has_requested_leave) {
        br_agent_stop(agent, 1);
        return;
    }
    if (number == SIGHUP)
        br_log_file_reopen(agent->log.file);
    br_log_note(&agent->log, "Caught signal: %s",
                number == SIGINT    ? "interrupt"
                : number == SIGTERM ? "terminated"
                                    : "hangup");
    if (number == SIGHUP) {
        if (agent->state < BR_AGENT_LEAVING)
            reload_options(agent);
    } else if (is_graceful && agent->state == BR_AGENT_RUNNING) {
        br_log_note(&agent->log, "Gracefully shutting down agent...");
        signals->has_requested_leave = true;
        br_agent_start_timer(agent, &signals->leave_timer, on_leave_timeout, LEAVE_TIMEOUT);
        int error = br_leave_start(agent);
        if (error != 0)
            br_log_note(&agent->log, "Error: %s", br_agent_strerror(error));
    } else {
        br_agent_stop(agent, 1);
    }
}

/* Catches the signals before the slow steps of the start. They are handled once the loop runs. */
static int prepare_signals(struct br_agent *agent, struct br_engine_setup *setup)
{
    struct signals *signals = br_feature_state(agent, &br_feature_signals);
    (void)setup;
    int error = br_agent_watch_signal(agent, &signals->interrupt, on_signal, SIGINT);
    if (error == 0)
        error = br_agent_watch_signal(agent, &signals->terminate, on_signal, SIGTERM);
    return error != 0 ? error : br_agent_watch_signal(agent, &signals->hangup, on_signal, SIGHUP);
}

const struct br_feature br_feature_signals = {.state_size = sizeof(struct signals),
                                              .prepare = prepare_signals};
