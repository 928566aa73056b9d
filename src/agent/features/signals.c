/* SIGINT and SIGTERM end the agent, and SIGHUP reloads its configuration (docs/internals/wire/serf-agent.md section
 * 4). */
#include "agent/features/list.h"
#include "agent/features/reload.h"

#include <signal.h>

struct signals {
    struct br_reload reload;
    uv_signal_t interrupt, terminate, hangup;
    uv_timer_t restart_timer;
    bool has_requested_leave; /* the next signal stops the agent at once */
};

static void on_restart_told(uv_timer_t *timer)
{
    br_agent_stop(timer->data, 1);
}

/* An agent that stops without leaving is expected back, so its watchers must not take the stop for a crash. */
static void stop_for_restart(struct br_agent *agent, struct signals *signals)
{
    struct bruit_engine *engine = bruit_uv_engine(agent->uv);
    struct bruit_member self;
    if (bruit_announce_restart(engine, bruit_uv_now(agent->uv)) != 0 ||
        bruit_member_get(engine, bruit_member_self(engine), &self) != 0 ||
        bruit_member_succession(engine, self.node, self.life) == BRUIT_PROCESS_UNNUMBERED ||
        bruit_member_alive_count(engine) == 1) {
        br_agent_stop(agent, 1);
        return;
    }
    bruit_uv_kick(agent->uv);
    signals->has_requested_leave = true;
    br_agent_start_timer(agent, &signals->restart_timer, on_restart_told, BRUIT_RESTART_LEAD);
}

/* Reloads, leaves gracefully or stops, as the signal and the options say. -broadcast-timeout bounds a leave. */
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
            br_reload_start(agent);
    } else if (is_graceful && agent->state == BR_AGENT_RUNNING) {
        br_log_note(&agent->log, "Gracefully shutting down agent...");
        signals->has_requested_leave = true;
        int error = br_leave_start(agent);
        if (error != 0) {
            br_log_note(&agent->log, "Error: %s", br_agent_strerror(error));
            br_agent_stop(agent, 1);
        }
    } else if (agent->state == BR_AGENT_RUNNING) {
        stop_for_restart(agent, signals);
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
                                              .commands = br_reload_commands,
                                              .routes = br_reload_routes,
                                              .prepare = prepare_signals};
