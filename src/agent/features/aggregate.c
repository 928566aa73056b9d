/* Aggregates (<bruit/aggregate.h>) for RPC clients: docs/reference/rpc.md has the commands. */
#include "agent/core/gate.h"
#include "agent/features/list.h"

#include <math.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define TOP_MAX 1000
#define VALUES_MAX 100000 /* about 10 MB; clients can ask for further values by name */
#define SURVEY_CALLS_MAX 1024

/* No event tells the end of the first comparison, which takes one round trip. */
#define GATE_PAUSE (10 * BRUIT_MILLISECOND)

/*
 * Each change of the load costs every member about 170 bytes. So the load is published only when it differs by a
 * tenth, at most once a minute, and less often among more than 1,000 members: below 3 kB/s when all machines are busy.
 * It is always exact, because an estimate costs more than that even when nothing changes.
 */
#define LOAD_STEP 0.1
#define LOAD_INTERVAL_PER_MEMBER (60 * BRUIT_MILLISECOND)
#define LOAD_NAME br_bytes_text(BRUIT_AGGREGATE_LOAD)

struct aggregates {
    struct br_calls survey_calls;
    uv_timer_t load_timer, retry_timer;
    double published_load; /* negative: none yet */
};

struct aggregate_args {
    struct bruit_bytes name, text, what;
    struct bruit_bytes number; /* still encoded, because a missing number is not 0 */
    double argument;
    uint32_t count;
};

static const struct br_mp_field fields[] = {
    BR_RPC_FIELD(aggregate_args, argument, "Argument", F64, 0), BR_RPC_FIELD(aggregate_args, count, "Count", U32, 1),
    BR_RPC_FIELD(aggregate_args, name, "Name", TEXT, 2),        BR_RPC_FIELD(aggregate_args, number, "Number", RAW, 3),
    BR_RPC_FIELD(aggregate_args, text, "Text", TEXT, 4),        BR_RPC_FIELD(aggregate_args, what, "What", TEXT, 5),
};

static const char *const questions[] = {
    [BRUIT_AGGREGATE_COUNT] = "count",
    [BRUIT_AGGREGATE_SUM] = "sum",
    [BRUIT_AGGREGATE_MEAN] = "mean",
    [BRUIT_AGGREGATE_MIN] = "min",
    [BRUIT_AGGREGATE_MAX] = "max",
    [BRUIT_AGGREGATE_VARIANCE] = "variance",
    [BRUIT_AGGREGATE_QUANTILE] = "quantile",
    [BRUIT_AGGREGATE_DISTINCT] = "distinct",
    NULL,
};

/* The user's message for a result of the module; NULL for success. */
static const char *aggregate_error(int error)
{
    switch (error) {
    case 0: return NULL;
    case BRUIT_EINVAL:
        return "Names and texts must not be empty, numbers must be finite and at most 1e150, and quantiles from 0 to 1";
    case BRUIT_ETOOBIG: return "Names and texts have at most 64 bytes";
    case BRUIT_EFULL: return "16 names are published here already: withdraw one";
    case BRUIT_ENOENT:
        return "As far as this agent knows, nobody publishes a number of this name; or its estimate is not ready yet";
    default: return br_agent_strerror(error);
    }
}

/* Publishes the machine's load average of the last minute, per processor, if it has changed enough. */
static void on_load_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    struct aggregates *state = br_feature_state(agent, &br_feature_aggregate);
    uint64_t members = bruit_member_alive_count(agent->engine);
    long processors = sysconf(_SC_NPROCESSORS_ONLN);
    double load;
    br_agent_start_timer(agent, timer, on_load_timer, LOAD_INTERVAL_PER_MEMBER * (members > 1000 ? members : 1000));
    if (getloadavg(&load, 1) != 1)
        return;
    load /= (double)(processors > 0 ? processors : 1);
    load = (double)(uint64_t)(100 * load + 0.5) / 100; /* more digits would be noise */
    if (fabs(load - state->published_load) >= LOAD_STEP &&
        bruit_aggregate_publish_number(agent->engine, LOAD_NAME, load, br_agent_now(agent)) == 0)
        state->published_load = load;
    br_agent_kick(agent);
}

/* Stops the automatic load once a client has published or withdrawn that name itself. */
static void yield_load_to_client(struct aggregates *state, struct bruit_bytes name)
{
    if (br_bytes_equal(name, LOAD_NAME))
        (void)uv_timer_stop(&state->load_timer);
}

/* Decodes a request's number. A missing or invalid one becomes NaN, which the module refuses. */
static double decode_number(struct bruit_bytes encoded)
{
    struct br_reader r;
    br_reader_init(&r, encoded);
    double number = br_mp_peek(&r) == BR_MP_NIL ? NAN : br_mp_read_float(&r);
    return r.failed ? NAN : number;
}

/* `agg-publish`: publishes this agent's number or text under a name. */
static const char *execute_agg_publish(struct br_request *request)
{
    const struct aggregate_args *args = request->args;
    struct bruit_engine *engine = request->agent->engine;
    bruit_time now = br_agent_now(request->agent);
    int error = args->text.size > 0
                    ? bruit_aggregate_publish_text(engine, args->name, args->text, now)
                    : bruit_aggregate_publish_number(engine, args->name, decode_number(args->number), now);
    if (error == 0)
        yield_load_to_client(request->state, args->name);
    return aggregate_error(error);
}

/* `agg-withdraw`: removes this agent's value of a name. */
static const char *execute_agg_withdraw(struct br_request *request)
{
    const struct aggregate_args *args = request->args;
    if (bruit_aggregate_withdraw(request->agent->engine, args->name, br_agent_now(request->agent)) != 0)
        return "This agent does not publish this name";
    yield_load_to_client(request->state, args->name);
    return NULL;
}

static void on_gate_timer(uv_timer_t *timer)
{
    br_rpc_resume_postponed(((struct br_agent *)timer->data)->rpc);
}

/* Returns NULL if an answer from so many values may be given. */
static const char *gate_aggregate(struct br_request *request, size_t value_count)
{
    struct aggregates *state = request->state;
    const char *doubt =
        br_gate_read(request, BRUIT_READ_AGGREGATE, BR_GATE_NO_NAME, value_count == 0 ? BRUIT_READ_EMPTY : 0);
    if (request->is_postponed)
        br_agent_ensure_timer(request->agent, &state->retry_timer, on_gate_timer, GATE_PAUSE);
    return doubt;
}

/* Whether members that the agent cannot reach may have values. The gate then refuses an empty answer. */
static bool is_partial_at(const struct br_agent *agent)
{
    return bruit_gate(agent->engine, BRUIT_READ_AGGREGATE, BR_GATE_NO_NAME, BRUIT_READ_EMPTY) != 0;
}

/* Writes an aggregate with its age and error, and with a top list unless `items` is NULL. */
static void write_aggregate(struct br_request *request, const struct bruit_aggregate_answer *answer,
                            const struct bruit_aggregate_item *items, size_t count)
{
    struct br_blob *out = request->out;
    bool is_partial = is_partial_at(request->agent);
    BR_ASSERT(count <= TOP_MAX);
    br_pack_map(out, NULL, 6u + (items != NULL) + is_partial);
    br_pack_uint(out, "Age", answer->age);
    br_pack_float(out, "Error", answer->error);
    br_pack_bool(out, "Exact", answer->is_exact);
    if (items != NULL)
        br_pack_array(out, "Items", count);
    for (size_t i = 0; i < count; i++) {
        br_pack_map(out, NULL, 5);
        br_pack_float(out, "Count", items[i].count);
        br_pack_float(out, "Error", items[i].error);
        br_pack_text(out, "Node", items[i].node);
        br_pack_float(out, "Number", items[i].number);
        br_pack_text(out, "Text", items[i].text);
    }
    br_pack_uint(out, "Members", answer->members);
    br_pack_uint(out, "Nodes", answer->nodes);
    if (is_partial)
        br_pack_bool(out, "Partial", true);
    br_pack_float(out, "Value", answer->value);
}

/* `agg-ask`: answers with the sum, mean or another aggregate of the cluster's values of a name. */
static const char *execute_agg_ask(struct br_request *request)
{
    const struct aggregate_args *args = request->args;
    struct bruit_aggregate_answer answer;
    int what = br_rpc_find_word(questions, args->what);
    if (what < 0)
        return "This is not a question. Use count, sum, mean, min, max, variance, quantile, distinct";
    int error = bruit_aggregate_ask(request->agent->engine, args->name, (enum bruit_aggregate_what)what, args->argument,
                                    &answer, br_agent_now(request->agent));
    const char *doubt = error == BRUIT_EINVAL ? NULL : gate_aggregate(request, error == 0 ? answer.nodes : 0);
    if (error == 0 && doubt == NULL)
        write_aggregate(request, &answer, NULL, 0);
    return doubt != NULL ? doubt : aggregate_error(error);
}

/* `agg-top`: lists the largest numbers, or the most frequent texts, of a name. */
static const char *execute_agg_top(struct br_request *request)
{
    const struct aggregate_args *args = request->args;
    struct bruit_aggregate_item items[TOP_MAX];
    struct bruit_aggregate_answer answer;
    size_t count = args->count;
    if (count == 0 || count > TOP_MAX)
        return "A top list has 1 to 1000 lines";
    int error =
        bruit_aggregate_top(request->agent->engine, args->name, items, &count, &answer, br_agent_now(request->agent));
    const char *doubt = gate_aggregate(request, count);
    if (error == 0 && doubt == NULL)
        write_aggregate(request, &answer, items, count);
    return doubt != NULL ? doubt : aggregate_error(error);
}

/* Moves `cursor` to the next value of `name`, or of any name if that is empty. Returns false at the end. */
static bool next_value_of(const struct bruit_engine *engine, struct bruit_bytes name, uint64_t *cursor,
                          struct bruit_aggregate_value *out)
{
    while (bruit_aggregate_next(engine, cursor, out))
        if (name.size == 0 || br_bytes_equal(out->name, name))
            return true;
    return false;
}

/* `agg-list`: lists the single values that this agent knows. */
static const char *execute_agg_list(struct br_request *request)
{
    const struct aggregate_args *args = request->args;
    const struct bruit_engine *engine = request->agent->engine;
    struct br_blob *out = request->out;
    struct bruit_aggregate_value value;
    size_t count = 0;
    for (uint64_t cursor = 0; count <= VALUES_MAX && next_value_of(engine, args->name, &cursor, &value);)
        count++;
    const char *doubt = gate_aggregate(request, count);
    if (doubt != NULL)
        return doubt;
    bool is_partial = is_partial_at(request->agent);
    br_pack_map(out, NULL, 2u + is_partial);
    br_pack_bool(out, "More", count > VALUES_MAX);
    if (is_partial)
        br_pack_bool(out, "Partial", true);
    br_pack_array(out, "Values", count > VALUES_MAX ? VALUES_MAX : count);
    for (uint64_t i = 0, cursor = 0; i < VALUES_MAX && next_value_of(engine, args->name, &cursor, &value); i++) {
        br_pack_map(out, NULL, 5);
        br_pack_bool(out, "Exact", value.is_exact);
        br_pack_text(out, "Name", value.name);
        br_pack_text(out, "Node", bruit_member_name(engine, value.node));
        br_pack_float(out, "Number", value.number);
        br_pack_text(out, "Text", value.text);
    }
    return NULL;
}

/* `agg-size`: answers with the number of members, and of those that take part in aggregates. */
static const char *execute_agg_size(struct br_request *request)
{
    uint32_t members = 0, peers = 0;
    int error = bruit_aggregate_size(request->agent->engine, &members, &peers);
    const char *doubt = gate_aggregate(request, members);
    if (doubt != NULL)
        return doubt;
    bool is_partial = is_partial_at(request->agent);
    br_pack_map(request->out, NULL, 2u + is_partial);
    br_pack_uint(request->out, "Members", members);
    if (is_partial)
        br_pack_bool(request->out, "Partial", true);
    br_pack_uint(request->out, "Peers", peers);
    return aggregate_error(error);
}

/* `agg-checksum`: asks all peers for the checksum of their view. A request during a survey shares its result. */
static const char *execute_agg_checksum(struct br_request *request)
{
    struct aggregates *state = request->state;
    if (state->survey_calls.count == SURVEY_CALLS_MAX)
        return br_request_error(request, "At most %d requests can wait for a checksum", SURVEY_CALLS_MAX);
    int error = bruit_aggregate_survey(request->agent->engine, br_agent_now(request->agent));
    if (error != 0 && error != BRUIT_EBUSY)
        return aggregate_error(error);
    br_call_open(request, &state->survey_calls, BR_CALL_CONCURRENT, 0);
    return NULL;
}

/* Writes the result of a survey: the most common view, and the members that differ or did not answer. */
static void write_survey(struct br_blob *out, const struct bruit_engine *engine,
                         const struct bruit_aggregate_views *views)
{
    struct bruit_aggregate_view view;
    uint32_t alive = 0;
    for (uint64_t cursor = 0; alive == 0 && bruit_aggregate_next_view(engine, &cursor, &view);)
        alive = view.has_answered && view.checksum == views->checksum ? view.alive : 0;
    br_pack_map(out, NULL, 7);
    br_pack_uint(out, "Agreeing", views->agreeing);
    br_pack_uint(out, "Alive", alive);
    br_pack_uint(out, "Answered", views->answered);
    br_pack_uint(out, "Asked", views->asked);
    br_pack_uint(out, "Different", views->different);
    size_t others = br_rpc_begin(out, "Others");
    for (uint64_t cursor = 0; bruit_aggregate_next_view(engine, &cursor, &view);) {
        if (view.has_answered && view.checksum == views->checksum)
            continue;
        br_pack_map(out, NULL, 3);
        br_pack_uint(out, "Alive", view.alive);
        br_pack_text(out, "Node", bruit_member_name(engine, view.node));
        if (view.has_answered)
            br_rpc_write_hex(out, "View", view.checksum);
        else
            br_pack_string(out, "View", "");
    }
    br_rpc_end_array(out, others);
    br_rpc_write_hex(out, "View", views->checksum);
}

/* Answers all `agg-checksum` requests when the survey has ended. */
static void on_survey_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct aggregates *state = br_feature_state(agent, &br_feature_aggregate);
    struct bruit_aggregate_views views;
    if (event->type != BRUIT_EVENT_AGGREGATE_VIEWS || bruit_aggregate_views(agent->engine, &views) != 0)
        return;
    while (state->survey_calls.first != NULL) {
        struct br_blob body = BR_BLOB_EMPTY;
        write_survey(&body, agent->engine, &views);
        br_call_finish(state->survey_calls.first, NULL, &body);
    }
}

/* Configures the module and starts to publish the load. The wall clock tells this start from earlier ones. */
static int open_aggregates(struct br_agent *agent)
{
    struct aggregates *state = br_feature_state(agent, &br_feature_aggregate);
    struct bruit_aggregate_options options;
    bruit_aggregate_options_default(&options);
    options.life = (uint32_t)time(NULL);
    state->published_load = -1;
    br_agent_start_timer(agent, &state->load_timer, on_load_timer, 0);
    int error = bruit_aggregate_configure(agent->engine, &options);
    return error != 0 ? error
                      : bruit_aggregate_set_mode(agent->engine, LOAD_NAME, BRUIT_AGGREGATE_EXACT, br_agent_now(agent));
}

static const struct br_rpc_command commands[] = {
    {"agg-ask", execute_agg_ask, BR_RPC_BODY(fields), .rule = {.right = BR_READ_ALL}},
    {"agg-checksum", execute_agg_checksum, BR_RPC_NO_BODY, .rule = {.right = BR_READ_ALL}},
    {"agg-list", execute_agg_list, BR_RPC_BODY(fields), .rule = {.right = BR_READ_ALL}},
    {"agg-publish", execute_agg_publish, BR_RPC_BODY(fields)},
    {"agg-size", execute_agg_size, BR_RPC_NO_BODY, .rule = {.right = BR_READ_ALL}},
    {"agg-top", execute_agg_top, BR_RPC_BODY(fields), .rule = {.right = BR_READ_ALL}},
    {"agg-withdraw", execute_agg_withdraw, BR_RPC_BODY(fields)},
    {0},
};

const struct br_feature br_feature_aggregate = {
    .state_size = sizeof(struct aggregates),
    .module = &bruit_aggregate_module,
    .commands = commands,
    .open = open_aggregates,
    .engine_event = on_survey_event,
};
