/*
 * The agent's orderly stop, for a leave and for a restart (docs/operating/restart.md). The engine hands over what we
 * have accepted. This file begins that, and turns its result into the exit code and the answer to `leave`.
 * Between the engine's stop and its own end, the agent lingers for the clients that read its streams.
 */
#include "agent/features/list.h"

#include "agent/http/request.h"
#include "base/time.h"
#include "module/search.h"
#include "text/spelling.h"

#include <stdio.h>

/* Readers have the first time to catch up, and the second to take their gap. Together they stay below 3 s (H72). */
#define READERS_TIME (2700 * BRUIT_MILLISECOND)
#define GAP_TIME (200 * BRUIT_MILLISECOND)
#define READERS_POLL (10 * BRUIT_MILLISECOND)

struct stop {
    enum bruit_stop_kind kind;
    struct br_calls leave_calls;
    struct br_list leave_requests; /* over HTTP */
    uv_timer_t linger_timer;
    bruit_time ended_at; /* of the engine's stop */
    bruit_time late_at;  /* from then on, a reader that is behind gets a gap */
    bool is_failure;     /* nobody has asked for the stop: the agent cannot go on */
    bool has_ended;      /* the engine's stop has; the agent may still linger */
    bool awaits_readers; /* nothing else keeps the agent */
    bool is_cut_short;   /* a second signal has ended the hand-over */
};

int br_stop_begin(struct br_agent *agent, enum bruit_stop_kind kind)
{
    BR_ASSERT(agent->state < BR_AGENT_LEAVING);
    struct stop *stop = br_feature_state(agent, &br_feature_stop);
    if (kind == BRUIT_STOP_LEAVE)
        BR_LOG(agent, INFO, "requesting graceful leave from Serf");
    int error = bruit_stop(agent->engine, kind, agent->options.stop_timeout, agent->options.broadcast_timeout,
                           br_agent_now(agent));
    if (error != 0)
        return error;
    stop->kind = kind;
    br_agent_set_state(agent, BR_AGENT_LEAVING);
    br_systemd_stopping(agent);
    if (kind == BRUIT_STOP_LEAVE)
        BR_CALL_FEATURES(agent, leave, agent);
    br_agent_kick(agent);
    return 0;
}

/* The last line of the log has this, so it names our own trouble before it suspects the others. */
static const char *advice_on_remains(const struct br_agent *agent)
{
    const struct stop *stop = br_feature_state(agent, &br_feature_stop);
    enum br_reception reception = br_reception_of(agent->engine);
    if (reception == BR_RECEPTION_ADDRESS_GONE)
        return "No member could confirm it, because this host no longer has the advertised address: start the agent "
               "with the new one";
    if (reception == BR_RECEPTION_MOVING)
        return "No member could confirm it, because this agent has just moved, and the cluster still lists it at its "
               "old address: start the agent again";
    if (reception == BR_RECEPTION_NAME_HELD || reception == BR_RECEPTION_NAME_LOST)
        return "No member could confirm it, because the cluster lists this name at another address: if an agent runs "
               "there, stop it or choose another -node";
    if (stop->is_cut_short)
        return "A second signal has ended the hand-over: send only one, and wait";
    if (bruit_is_cut_off(agent->engine) && !br_options_has_data(&agent->options))
        return "This agent is cut off from the majority, which may have it all the same. It has no -data-dir, so "
               "repeat at another agent what is missing there";
    if (bruit_is_cut_off(agent->engine))
        return "This agent is cut off from the majority, which may have it all the same: mend the network, and start "
               "the agent again";
    return "The others may be down, full or out of reach: run `bruit doctor` there. If a slow network has used up "
           "-stop-timeout, raise that";
}

/* Returns whether something stays behind, and then has the sentence for it. */
static bool explain_remains(const struct br_agent *agent, char sentence[2 * BR_WHY_MAX])
{
    char what[BR_WHY_MAX];
    bool has_remains = bruit_stop_remains(agent->engine, what, sizeof what) > 0;
    (void)snprintf(sentence, 2 * BR_WHY_MAX,
                   "The agent has stopped before another member had all that it had accepted (%s). %s", what,
                   BR_SPELLED(advice_on_remains(agent)));
    return has_remains;
}

/* The HTTP server sends nothing once the agent ends, so these clients get their answer before it lingers. */
static void answer_leave_requests(const struct br_agent *agent, struct stop *stop)
{
    char sentence[2 * BR_WHY_MAX];
    BR_ASSERT(stop->has_ended);
    bool has_remains = explain_remains(agent, sentence);
    BR_LIST_EACH_SAFE(link, &stop->leave_requests) {
        struct br_http_request *request = BR_LIST_OF(link, struct br_http_request, link);
        if (has_remains)
            br_http_fail(request, 500, "%s", sentence);
        br_http_finish(request);
    }
}

/* Returns whether a reader is behind: see the hook of this name. */
static bool flush_readers(struct br_agent *agent, bool is_late)
{
    bool is_behind = false;
    for (size_t i = 0; i < agent->feature_count; i++)
        if (agent->features[i]->flush_readers != NULL)
            is_behind |= agent->features[i]->flush_readers(agent, is_late);
    return (agent->rpc != NULL && br_rpc_flush_readers(agent->rpc, is_late)) || is_behind;
}

/* Answers the client that has asked for the leave, and ends the agent: with `exit_code`, if nothing stays behind. */
static void end_agent(struct br_agent *agent, int exit_code)
{
    struct stop *stop = br_feature_state(agent, &br_feature_stop);
    char sentence[2 * BR_WHY_MAX];
    bool has_remains = explain_remains(agent, sentence);
    (void)flush_readers(agent, true); /* they get what the kernel takes */
    if (has_remains)
        br_log_note(&agent->log, "%s", sentence);
    if (has_remains || agent->state == BR_AGENT_LEFT)
        br_call_finish(stop->leave_calls.first, has_remains ? sentence : NULL, NULL);
    br_agent_stop(agent, has_remains ? BR_EXIT_UNSENT : exit_code);
}

void br_stop_at_once(struct br_agent *agent)
{
    struct stop *stop = br_feature_state(agent, &br_feature_stop);
    if (agent->state == BR_AGENT_STOPPED)
        return;
    if (stop->awaits_readers) {
        stop->late_at = br_time_min(stop->late_at, br_agent_now(agent));
        return;
    }
    stop->is_cut_short = !stop->has_ended;
    bruit_stop_hurry(agent->engine, br_agent_now(agent));
    br_agent_kick(agent); /* the first datagrams of the goodbye or the announcement still get out */
    if (agent->state != BR_AGENT_STOPPED)
        end_agent(agent, 1);
}

/* It is a restart, because a supervisor will try one, and because a leave would take services and a name away. */
static void stop_for_failure(struct br_agent *agent)
{
    struct stop *stop = br_feature_state(agent, &br_feature_stop);
    stop->is_failure = true;
    (void)br_stop_begin(agent, BRUIT_STOP_RESTART); /* after an error, the caller ends the agent at once */
}

static void linger(struct br_agent *agent);

static void on_linger_timer(uv_timer_t *timer)
{
    linger(timer->data);
}

/* After a leave the agent also lingers so that probes that are under way still get their ack. */
static void linger(struct br_agent *agent)
{
    struct stop *stop = br_feature_state(agent, &br_feature_stop);
    struct bruit_status_options status;
    bruit_status_options_default(&status);
    bruit_time now = br_agent_now(agent);
    bool is_leave = stop->kind == BRUIT_STOP_LEAVE;
    bool is_behind = flush_readers(agent, now >= stop->late_at) && now < stop->late_at + GAP_TIME;
    stop->awaits_readers = !is_leave || now >= stop->ended_at + status.leave_propagate_delay;
    if (is_behind || !stop->awaits_readers) {
        br_agent_start_timer(agent, &stop->linger_timer, on_linger_timer, READERS_POLL);
        return;
    }
    if (is_leave)
        br_agent_set_state(agent, BR_AGENT_LEFT);
    /* Serf ends a restart with 1, which systemd would take for a failure at every `systemctl restart`. */
    end_agent(agent, is_leave || (br_systemd_is_manager(agent) && !stop->is_failure) ? 0 : 1);
}

static void on_stop_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct stop *stop = br_feature_state(agent, &br_feature_stop);
    if (event->type != BRUIT_EVENT_STOP_DONE)
        return;
    if (stop->kind == BRUIT_STOP_LEAVE && event->error == BRUIT_ETIMEOUT)
        br_log(&agent->log, BRUIT_TRACE_WARN, "serf", "timeout while waiting for graceful leave");
    stop->has_ended = true;
    stop->ended_at = br_agent_now(agent);
    stop->late_at = stop->ended_at + READERS_TIME;
    answer_leave_requests(agent, stop);
    linger(agent);
}

/* `leave`: answers when the leave has spread. As in Serf, an error stops the agent too, but never amid a stop. */
static const char *execute_leave(struct br_request *request)
{
    struct stop *stop = request->state;
    struct br_agent *agent = request->agent;
    int error = agent->state == BR_AGENT_LEAVING ? BRUIT_EBUSY : br_stop_begin(agent, BRUIT_STOP_LEAVE);
    if (error == BRUIT_EBUSY && stop->kind == BRUIT_STOP_RESTART)
        return "This agent is stopping for a restart: ask its successor to leave";
    if (error == BRUIT_EBUSY)
        return "Leave already in progress";
    struct br_call *call = br_call_open(request, &stop->leave_calls, BR_CALL_BLOCKING, 0);
    if (error != 0) {
        br_call_finish(call, br_agent_strerror(error), NULL);
        br_agent_stop(agent, 0);
    }
    return NULL;
}

static const struct br_rpc_command commands[] = {{"leave", execute_leave, BR_RPC_NO_BODY}, {0}};

/* PUT /v1/agent/leave: answers when the leave has spread, as Consul does. */
static void handle_leave(struct br_http_request *request)
{
    struct br_agent *agent = request->agent;
    struct stop *stop = br_feature_state(agent, &br_feature_stop);
    int error = agent->state >= BR_AGENT_LEAVING ? 0 : br_stop_begin(agent, BRUIT_STOP_LEAVE);
    if (error != 0)
        br_http_fail(request, 500, "%s", br_agent_strerror(error));
    else if (stop->kind == BRUIT_STOP_RESTART)
        br_http_fail(request, 503, "This agent is stopping for a restart: ask its successor to leave");
    else
        br_http_suspend(request, &stop->leave_requests, 0, NULL); /* the engine has the limit */
    if (stop->has_ended)
        answer_leave_requests(agent, stop);
}

static int open_stop(struct br_agent *agent)
{
    struct stop *stop = br_feature_state(agent, &br_feature_stop);
    br_list_init(&stop->leave_requests);
    return 0;
}

static const struct br_http_route routes[] = {
    {.path = "/v1/agent/leave", .handle = handle_leave, .methods = BR_HTTP_PUT}, {0}};

const struct br_feature br_feature_stop = {
    .state_size = sizeof(struct stop),
    .commands = commands,
    .routes = routes,
    .open = open_stop,
    .give_up = stop_for_failure,
    .engine_event = on_stop_event,
};
