/* The option -event-handler: connects the scripts of agent/events/handler.h with events, queries and metrics. */
#include "agent/events/feature.h"

#include "agent/events/handler.h"
#include "agent/metrics/feature.h"
#include "module/host.h"

/* Sends a script's output as the response to its query. Only the first response to a query succeeds. */
static void respond_with_output(void *context, uint64_t query, struct bruit_bytes name, struct bruit_bytes output)
{
    struct br_agent *agent = context;
    char why[BR_WHY_MAX];
    if (agent->state != BR_AGENT_STOPPED && br_respond_to_query(agent, query, output, why) != NULL)
        BR_LOG(agent, WARN, "Failed to respond to query 'query: %s': %s", BR_ESCAPED(name), why);
    br_agent_kick(agent);
}

/* Records how long a script ran, under Serf's metric. */
static void measure_script(void *agent, struct bruit_bytes name, uint64_t ns)
{
    br_measure(agent, BR_COUNTED_HANDLER, name, ns);
}

/* The handlers take part in an orderly stop as a module, so that it waits for their answers to queries. */
struct answering {
    struct bruit_host *host;
    const struct br_handlers *handlers;
};

static void hand_over_answers(void *self, struct bruit_handover *out)
{
    const struct answering *answering = self;
    const struct br_handlers *handlers = answering->handlers;
    if (handlers == NULL || handlers->queries_deadline <= bruit_host_now(answering->host))
        return;
    out->what = "queries that a handler has not answered";
    out->count = out->progress = handlers->queries;
    out->is_waiting = out->count > 0;
    bruit_host_note_held(answering->host, out->count, out->what);
    if (br_host_lacks_only_seeds(answering->host)) /* these are our own queries, which no seed needs */
        out->count = 0;
}

static int init_answering(void *self, struct bruit_host *host)
{
    ((struct answering *)self)->host = host;
    return bruit_host_hooks(
        host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks), .hand_over = hand_over_answers});
}

static const struct bruit_module answering_module = {.struct_size = sizeof answering_module,
                                                     .name = "handlers",
                                                     .state_size = sizeof(struct answering),
                                                     .init = init_answering};

/* Creates a queue for each configured handler. */
static int open_handlers(struct br_agent *agent)
{
    struct br_handlers *handlers = br_feature_state(agent, &br_feature_handlers);
    *handlers = (struct br_handlers){.loop = &agent->loop, .log = &agent->log, .context = agent};
    ((struct answering *)bruit_engine_module(agent->engine, &answering_module))->handlers = handlers;
    handlers->prelude = agent->shell_prelude;
    handlers->timeout = agent->options.handler_timeout;
    handlers->respond = respond_with_output;
    handlers->measure = measure_script;
    return br_handlers_set(handlers, &agent->options.scripts);
}

/* Replaces the handlers with those of the reloaded configuration. */
static void reload_handlers(struct br_agent *agent, struct br_options *fresh)
{
    if (br_handlers_set(br_feature_state(agent, &br_feature_handlers), &fresh->scripts) != 0)
        br_reload_fail(agent, "The event handlers stay as they were: out of memory");
}

/* Queues an event for the scripts, with our current tags for their environment. */
static void deliver_to_handlers(struct br_agent *agent, const struct br_event *event)
{
    struct bruit_member self = br_agent_self(agent);
    if (event->query != NULL && bruit_is_stopping(agent->engine)) /* or the stop might never see an end of them */
        return;
    br_handlers_deliver(br_feature_state(agent, &br_feature_handlers), &self, event);
}

static void stop_handlers(struct br_agent *agent)
{
    br_handlers_close(br_feature_state(agent, &br_feature_handlers));
}

const struct br_feature br_feature_handlers = {
    .state_size = sizeof(struct br_handlers),
    .module = &answering_module,
    .open = open_handlers,
    .deliver = deliver_to_handlers,
    .reload = reload_handlers,
    .stop = stop_handlers,
};
