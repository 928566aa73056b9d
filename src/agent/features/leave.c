/* The ways out of the cluster: our graceful leave, `force-leave` of another member, and a lost name conflict. */
#include "agent/features/list.h"

#include "agent/http/request.h"

struct leave {
    struct br_calls leave_calls, force_leave_calls;
    uv_timer_t linger_timer;
};

struct force_leave_args {
    struct bruit_bytes node;
    bool prune;
};

static const struct br_mp_field force_leave_fields[] = {
    BR_RPC_FIELD(force_leave_args, node, "Node", TEXT, 0),
    BR_RPC_FIELD(force_leave_args, prune, "Prune", FLAG, 1),
};

int br_leave_start(struct br_agent *agent)
{
    BR_ASSERT(agent->state < BR_AGENT_LEAVING);
    BR_LOG(agent, INFO, "requesting graceful leave from Serf");
    int error = bruit_leave(agent->engine, agent->options.broadcast_timeout, br_agent_now(agent));
    if (error != 0)
        return error;
    br_agent_set_state(agent, BR_AGENT_LEAVING);
    BR_CALL_FEATURES(agent, leave, agent);
    br_agent_kick(agent);
    return 0;
}

/* `leave`: answers when the leave has spread. As in Serf, the agent also stops after an error. */
static const char *execute_leave(struct br_request *request)
{
    struct leave *leave = request->state;
    int error = request->agent->state == BR_AGENT_LEAVING ? BRUIT_EBUSY : br_leave_start(request->agent);
    struct br_call *call = br_call_open(request, &leave->leave_calls, BR_CALL_BLOCKING, 0);
    if (error != 0) {
        br_call_finish(call, error == BRUIT_EBUSY ? "Leave already in progress" : br_agent_strerror(error),
                       NULL);
        br_agent_stop(request->agent, 0);
    }
    return NULL;
}

/* `force-leave`: declares another member left, and answers when that has been broadcast. */
static const char *execute_force_leave(struct br_request *request)
{
    const struct force_leave_args *args = request->args;
    struct br_agent *agent = request->agent;
    struct leave *leave = request->state;
    uint32_t id;
    BR_LOG(agent, INFO, "Force leaving node%s: %s", args->prune ? " (with prune)" : "",
           BR_ESCAPED(args->node));
    int error = bruit_force_leave(agent->engine, args->node, args->prune, &id, br_agent_now(agent));
    if (error != 0)
        return br_agent_strerror(error);
    br_call_open(request, &leave->force_leave_calls, BR_CALL_BLOCKING, id);
    return NULL;
}

/* Our leave has had its time to spread: answers the client that asked for it, and stops the agent. */
static void on_linger_timer(uv_timer_t *timer)
{
    struct leave *leave = br_feature_state(timer->data, &br_feature_leave);
    br_agent_set_state(timer->data, BR_AGENT_LEFT);
    br_call_finish(leave->leave_calls.first, NULL, NULL);
    br_agent_stop(timer->data, 0);
}

/* Handles the end of a leave, of a force-leave, and of a name conflict. */
static void on_leave_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct leave *leave = br_feature_state(agent, &br_feature_leave);
    struct bruit_status_options status;
    if (event->type == BRUIT_EVENT_LEAVE_DONE) {
        if (event->error != 0)
            br_log(&agent->log, BRUIT_TRACE_WARN, "serf", "timeout while waiting for graceful leave");
        /* The agent lingers, so that probes that are under way still get their ack. */
        bruit_status_options_default(&status);
        br_agent_start_timer(agent, &leave->linger_timer, on_linger_timer, status.leave_propagate_delay);
    } else if (event->type == BRUIT_EVENT_FORCE_LEAVE) {
        br_call_finish(br_calls_find(&leave->force_leave_calls, NULL, event->request),
                       event->error == 0 ? NULL : "timed out broadcasting node removal", NULL);
    } else if (event->type == BRUIT_EVENT_NAME_LOST) {
        br_log_note(&agent->log,
                    "Another address has the name '%s', and the member there lives: choose another -node, "
                    "or stop that member",
                    agent->options.name);
        br_agent_stop(agent, 1); /* a leave would remove the member that keeps the name */
    }
}

/* Lets the cluster vote on name conflicts, unless the options forbid it. */
static int configure_name_conflicts(struct br_agent *agent)
{
    return bruit_conflict_resolve(agent->engine, !agent->options.disable_name_resolution);
}

static const struct br_rpc_command commands[] = {
    {"leave", execute_leave, BR_RPC_NO_BODY},
    {"force-leave", execute_force_leave, BR_RPC_BODY(force_leave_fields)},
    {0},
};

static void handle_leave(struct br_http_request *request)
{
    int error = request->agent->state >= BR_AGENT_LEAVING ? 0 : br_leave_start(request->agent);
    if (error != 0)
        br_http_fail(request, 500, "%s", br_agent_strerror(error));
}

static const struct br_http_route routes[] = {
    {.path = "/v1/agent/leave", .handle = handle_leave, .methods = BR_HTTP_PUT}, {0}};

const struct br_feature br_feature_leave = {
    .state_size = sizeof(struct leave),
    .module = &bruit_conflict_module,
    .commands = commands,
    .routes = routes,
    .open = configure_name_conflicts,
    .engine_event = on_leave_event,
};
