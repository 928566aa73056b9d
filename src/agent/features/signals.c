/* SIGINT and SIGTERM end the agent, and SIGHUP reloads its configuration (docs/spec/wire/serf-agent.md section
 * 4). */
#include "agent/features/list.h"
#include "agent/features/reload.h"

#include <signal.h>

struct signals {
    struct br_reload reload;
    uv_signal_t interrupt, terminate, hangup;
    bool has_requested_stop; /* the next SIGINT or SIGTERM stops the agent at once */
};

/* Reloads, leaves or stops for a restart, as the signal and the options say. Only a second one ends a stop. */
static void on_signal(uv_signal_t *handle, int number)
{
    struct br_agent *agent = handle->data;
    struct signals *signals = br_feature_state(agent, &br_feature_signals);
    bool is_graceful = number == SIGINT ? !agent->options.skip_leave_on_interrupt : agent->options.leave_on_terminate;
    if (signals->has_requested_stop && number != SIGHUP) {
        br_stop_at_once(agent);
        return;
    }
    if (number == SIGHUP)
        br_log_file_reopen(agent->log.file);
    br_log_step(&agent->log, "Caught signal: %s",
                number == SIGINT    ? "interrupt"
                : number == SIGTERM ? "terminated"
                                    : "hangup");
    if (number == SIGHUP) {
        if (agent->state < BR_AGENT_LEAVING)
            br_reload_start(agent, BR_RELOAD_ASKED);
        return;
    }
    signals->has_requested_stop = true;
    if (agent->state >= BR_AGENT_LEAVING) {
        br_log_step(&agent->log, "The agent is stopping already; a second signal ends it at once");
        return;
    }
    bool leaves = is_graceful && agent->state == BR_AGENT_RUNNING;
    if (leaves)
        br_log_step(&agent->log, "Gracefully shutting down agent...");
    int error = br_stop_begin(agent, leaves ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART);
    if (error != 0) {
        br_log_note(&agent->log, "Error: %s", br_agent_strerror(error));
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
                                              .commands = br_reload_commands,
                                              .routes = br_reload_routes,
                                              .prepare = prepare_signals,
                                              .fini = br_reload_fini};
