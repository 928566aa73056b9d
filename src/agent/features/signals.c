/* SIGINT and SIGTERM end the agent, and SIGHUP reloads its configuration (docs/wire/serf-agent.md section 4). */
#include "agent/features/list.h"

#include <signal.h>

/* How long Serf waits for a leave that a signal has asked for. */
#define LEAVE_TIMEOUT (3 * BRUIT_SECOND)

struct signals {
    uv_signal_t interrupt, terminate, hangup;
    uv_timer_t leave_timer;
    bool has_requested_leave; /* the next signal stops the agent at once */
};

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

/* Reads the same command line and the same files again. After an error, nothing changes. */
static void reload_options(struct br_agent *agent)
{
    struct br_options fresh;
    char why[BR_WHY_MAX] = "";
    BR_ASSERT(agent->state < BR_AGENT_LEAVING);
    br_log_note(&agent->log, "Reloading configuration...");
    if (br_options_parse(&fresh, agent->argc, agent->argv, why) == BR_FLAGS_OK &&
        br_options_read(&fresh, br_agent_print_note, agent, why) == 0) {
        apply_reloaded_options(agent, &fresh);
    } else {
        br_log_note(&agent->log, "%s", why);
        br_log_note(&agent->log, "Failed to reload configs");
    }
    br_options_release(&fresh);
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
            br_log_note(&agent->log, "Error: %s", bruit_strerror(error));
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
