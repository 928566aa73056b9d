/*
 * Consul's watches. After a change, each watch reads its route of the HTTP API within the process, and gives a new
 * result to its handler. A watch runs one handler at a time; the changes of that time become one more run.
 * The watches take turns, and a large result takes many slices. So at most one result is unfinished.
 *
 * Every watch runs once at the start, when the agent is synced. A reload runs only new, changed and failed ones.
 * Consul runs all, and so gives an old event to its handler again.
 */
#include "agent/dropin/feature.h"

#include "agent/catalog/feature.h"
#include "agent/check/runner.h"
#include "agent/consul/draft.h"
#include "agent/consul/feature.h"
#include "agent/core/gate.h"
#include "agent/dropin/settings.h"
#include "agent/dropin/watch_input.h"
#include "agent/events/process.h"
#include "agent/http/local.h"
#include "text/word.h"

#include <inttypes.h>
#include <stdlib.h>

/* Joins the changes of a burst. */
#define WATCH_DELAY (20 * BRUIT_MILLISECOND)
#define WATCH_RETRY_DELAY BRUIT_SECOND

/* After so much work for watches, the agent serves DNS and probes for as long. */
#define WATCH_SLICE_TIME (2 * BRUIT_MILLISECOND)

struct consul_watch {
    const json_t *definition;
    struct br_source_mark mark;
    struct handler_run *run; /* or NULL */
    struct br_watch_memory memory;
    bool is_failing;
    bool has_handler_failed; /* in its last run */
};

struct handler_run {
    struct br_list link;
    struct br_agent *agent;
    struct consul_watch *watch; /* NULL if a reload has removed it */
    struct br_runner *request;  /* NULL for a script */
    struct br_process process;
    struct br_script_input input;
    json_t *definition;
};

struct watching {
    json_t *definitions;
    struct consul_watch *watches; /* one for each definition */
    struct br_list runs;
    struct br_runners *runners;
    struct br_catalog_watch catalog;
    size_t turn, due_count;      /* so many watches must be read, in a circle from this index on */
    struct br_local_query query; /* of the watch whose turn it is */
    uv_timer_t timer, retry_timer, slice_timer;
};

/* The state of the feature is a pointer, which stays NULL without watches. */
static struct watching **watching_of(const struct br_agent *agent)
{
    return br_feature_state(agent, &br_feature_watches);
}

static void check_watches(uv_timer_t *timer);

static void schedule_watches(struct br_agent *agent)
{
    struct watching *watching = *watching_of(agent);
    if (watching != NULL && agent->state < BR_AGENT_LEAVING)
        br_agent_ensure_timer(agent, &watching->timer, check_watches, WATCH_DELAY);
}

/* ------------------------------------------------------------------ handlers */

static void end_run(struct handler_run *run)
{
    if (run->watch != NULL) {
        run->watch->run = NULL;
        schedule_watches(run->agent);
    }
    br_list_remove(&run->link);
    br_runner_stop(run->request);
    br_blob_release(&run->process.output);
    br_blob_release(&run->input.variables);
    br_blob_release(&run->input.text);
    json_decref(run->definition);
    free(run);
}

static void note_handler_failure(const struct handler_run *run, const char *cause, struct bruit_bytes output)
{
    if (run->watch != NULL)
        run->watch->has_handler_failed = true;
    BR_LOG(run->agent, ERROR, "The handler of the watch in %s failed: %s%s", br_schema_text(run->definition, "place"),
           cause, BR_ESCAPED(output));
}

static void log_handler_output(const struct handler_run *run, struct bruit_bytes output)
{
    BR_LOG(run->agent, DEBUG, "Output of the handler of the watch in %s: %.*s",
           br_schema_text(run->definition, "place"), BR_PRINT_BYTES(output));
}

static void on_watch_script_done(struct br_process *process)
{
    char cause[80];
    log_handler_output(process->context, br_blob_bytes(&process->output));
    if (process->error != 0)
        (void)snprintf(cause, sizeof cause, "%s: ", uv_strerror(process->error));
    else
        (void)snprintf(cause, sizeof cause, process->signal != 0 ? "signal %d: " : "exit status %d: ",
                       process->signal != 0 ? process->signal : process->exit_status);
    if (process->error != 0 || process->signal != 0 || process->exit_status != 0)
        note_handler_failure(process->context, cause, br_blob_bytes(&process->output));
    end_run(process->context);
}

static void on_watch_request_done(void *run, enum br_runner_status status, struct bruit_bytes output)
{
    log_handler_output(run, output);
    if (status != BR_RUNNER_PASSING)
        note_handler_failure(run, "", output);
    end_run(run);
}

/* A request is the first run of an HTTP check. Returns its list of headers, which the caller frees, or NULL. */
static const char **describe_request(const json_t *definition, const char *index_header, struct br_runner_config *out)
{
    const json_t *lines = json_object_get(definition, "headers");
    const char **headers = calloc(json_array_size(lines) + 3, sizeof *headers);
    *out = (struct br_runner_config){.kind = BR_RUNNER_HTTP,
                                     .interval = 3600 * BRUIT_SECOND,
                                     .timeout = br_schema_duration(definition, "timeout"),
                                     .target = br_schema_text(definition, "url"),
                                     .method = br_schema_text(definition, "method"),
                                     .headers = headers,
                                     .tls_skip_verify = br_schema_has(definition, "tls_skip_verify")};
    if (headers == NULL)
        return NULL;
    headers[0] = "Content-Type: " BR_HTTP_JSON;
    headers[1] = index_header;
    for (size_t i = 0; i < json_array_size(lines); i++)
        headers[i + 2] = json_string_value(json_array_get(lines, i));
    return headers;
}

static void start_watch_request(struct watching *watching, struct handler_run *run)
{
    char index_header[48], why[BR_WHY_MAX] = "out of memory";
    struct br_runner_config config;
    (void)snprintf(index_header, sizeof index_header, "X-Consul-Index: %" PRIu64, run->watch->mark.index);
    const char **headers = describe_request(run->definition, index_header, &config);
    config.body = br_blob_string(&run->input.text);
    config.borrows_body = config.must_deliver_body = true;
    if (watching->runners == NULL)
        watching->runners = br_runners_new(&run->agent->loop, "", uv_hrtime());
    if (headers != NULL && watching->runners != NULL &&
        br_runner_start(&run->request, watching->runners, &config, on_watch_request_done, run, why) == 0)
        br_runner_report_within(run->request, 0);
    else
        on_watch_request_done(run, BR_RUNNER_CRITICAL, br_bytes_string(why));
    free(headers);
}

/* Takes over `input`. Returns false without memory. */
static bool start_handler(struct br_agent *agent, struct consul_watch *watch, struct br_blob input)
{
    struct handler_run *run = input.failed ? NULL : malloc(sizeof *run);
    if (run == NULL) {
        br_blob_release(&input);
        return false;
    }
    *run = (struct handler_run){
        .agent = agent, .watch = watch, .input.text = input, .definition = json_incref((json_t *)watch->definition)};
    watch->run = run;
    br_list_push_back(&(*watching_of(agent))->runs, &run->link);
    if (br_schema_has(run->definition, "url")) {
        start_watch_request(*watching_of(agent), run);
        return true;
    }
    br_blob_printf(&run->input.variables, "CONSUL_INDEX=%" PRIu64 "%c", watch->mark.index, 0);
    run->process = (struct br_process){.prelude = agent->shell_prelude,
                                       .command = br_schema_text(run->definition, "command"),
                                       .timeout = agent->options.handler_timeout,
                                       .on_done = on_watch_script_done,
                                       .context = run};
    br_process_start(&run->process, &agent->loop, &run->input);
    return true;
}

/* ------------------------------------------------------------------ results */

static bool has_watch_type(const struct consul_watch *watch, const char *types)
{
    return br_word_is_one_of(br_schema_text(watch->definition, "type"), types);
}

/* Like br_watch_take_answer(), but moves the body. To hash and copy a large list again would hold the loop. */
static bool take_list(struct br_watch_memory *memory, uint64_t hash, struct br_blob *body, struct br_blob *input)
{
    if (hash == memory->hash)
        return false;
    memory->hash = hash;
    *input = *body;
    *body = BR_BLOB_EMPTY;
    br_blob_text(input, "\n");
    return true;
}

/* Runs the handler if the answer is news. Returns false without memory. */
static bool take_result(struct br_agent *agent, struct consul_watch *watch, unsigned status, struct br_blob *body)
{
    struct br_blob input = BR_BLOB_EMPTY;
    struct br_watch_memory memory = watch->memory;
    if (has_watch_type(watch, "event")) /* the list of events sets no mark */
        watch->mark.index = br_consul_next_index(agent);
    if (status == 404)
        br_blob_release(body);
    bool is_news = body->size == 0 || has_watch_type(watch, "event|key")
                       ? br_watch_take_answer(watch->definition, &memory, br_blob_bytes(body), &input)
                       : take_list(&memory, (*watching_of(agent))->query.draft.hash | 1, body, &input);
    if (is_news) {
        watch->has_handler_failed = false;
        if (!start_handler(agent, watch, input))
            return false;
    }
    watch->memory = memory;
    return true;
}

static void retry_watches(struct br_agent *agent)
{
    if (agent->state < BR_AGENT_LEAVING)
        br_agent_ensure_timer(agent, &(*watching_of(agent))->retry_timer, check_watches, WATCH_RETRY_DELAY);
}

/* Returns false if the watch needs another slice. Its mark moves only at the end, since a reload discards the draft. */
static bool check_watch(struct br_agent *agent, struct consul_watch *watch)
{
    struct br_local_query *query = &(*watching_of(agent))->query;
    struct br_blob body = BR_BLOB_EMPTY;
    if (!has_watch_type(watch, "event|key|keyprefix") && !br_agent_prepare_catalog(agent))
        return false;
    if (query->draft.work == NULL)
        query->mark = watch->mark;
    unsigned status = br_http_get_local(agent, br_schema_text(watch->definition, "target"), query, &body);
    if (status == 202) {
        br_blob_release(&body);
        return false;
    }
    br_draft_discard(&query->draft); /* the route may have refused a later slice */
    watch->mark = query->mark;
    bool is_done = status == 304 || ((status == 200 || status == 404) && take_result(agent, watch, status, &body));
    if (!is_done && !watch->is_failing)
        BR_LOG(agent, WARN, "The watch in %s waits: %s", br_schema_text(watch->definition, "place"),
               BR_ESCAPED(br_blob_bytes(&body)));
    if (!is_done)
        watch->mark = (struct br_source_mark){.index = 0};
    watch->is_failing = !is_done;
    br_blob_release(&body);
    if (!is_done || watch->mark.expires_at != 0)
        retry_watches(agent);
    return true;
}

static void end_watch_turns(struct watching *watching)
{
    br_draft_discard(&watching->query.draft);
    watching->turn = watching->due_count = 0;
}

static void serve_due_watches(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    struct watching *watching = *watching_of(agent);
    bruit_time deadline = uv_hrtime() + WATCH_SLICE_TIME;
    if (agent->state != BR_AGENT_RUNNING || !br_agent_is_synced(agent)) {
        end_watch_turns(watching);
        retry_watches(agent);
    }
    for (; watching->due_count > 0 && uv_hrtime() < deadline; watching->due_count--) {
        struct consul_watch *watch = &watching->watches[watching->turn];
        if (watch->run == NULL && !check_watch(agent, watch))
            break;
        watching->turn = (watching->turn + 1) % json_array_size(watching->definitions);
    }
    uv_update_time(&agent->loop);
    if (watching->due_count > 0)
        br_agent_start_timer(agent, timer, serve_due_watches, WATCH_SLICE_TIME);
    else
        end_watch_turns(watching);
}

/* An unfinished result may lack the change, so its watch gets a second turn. */
static void check_watches(uv_timer_t *timer)
{
    struct watching *watching = *watching_of(timer->data);
    watching->due_count = json_array_size(watching->definitions) + (watching->query.draft.work != NULL);
    br_agent_ensure_timer(timer->data, &watching->slice_timer, serve_due_watches, 0);
}

static void on_watched_event(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_KV_CHANGED)
        schedule_watches(agent);
}

static void on_watched_delivery(struct br_agent *agent, const struct br_event *event)
{
    (void)event;
    schedule_watches(agent);
}

/* ------------------------------------------------------------------ the feature */

int br_watches_validate(const struct br_options *options, char why[BR_WHY_MAX])
{
    const json_t *definitions = br_setting(options->consul, "watches");
    int error = 0;
    for (size_t i = 0; error == 0 && i < json_array_size(definitions); i++) {
        const json_t *definition = json_array_get(definitions, i);
        struct br_runner_config config;
        if (!br_schema_has(definition, "url"))
            continue;
        const char **headers = describe_request(definition, "X-Consul-Index: 1", &config);
        error = headers == NULL ? br_why(why, BRUIT_ENOMEM, "out of memory") : br_runner_validate(&config, why);
        if (error != 0)
            (void)br_why(why, error, "Invalid watch in %s: %s", br_schema_text(definition, "place"), why);
        free(headers);
    }
    return error;
}

static void drop_watches(struct watching *watching)
{
    end_watch_turns(watching);
    for (size_t i = 0; i < json_array_size(watching->definitions); i++)
        if (watching->watches[i].run != NULL)
            watching->watches[i].run->watch = NULL;
    json_decref(watching->definitions);
    free(watching->watches);
    watching->definitions = NULL;
    watching->watches = NULL;
}

/* A watch stays the same when it moves to another line or file. */
static bool is_same_watch(const json_t *a, const json_t *b)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)a, key, value) {
        if (strcmp(key, "place") != 0 && !json_equal(value, json_object_get(b, key)))
            return false;
    }
    return json_object_size(a) == json_object_size(b);
}

/* Lets `watch` go on where an equal one from before the reload is. Each of those is taken only once. */
static void continue_watch(struct watching *watching, struct consul_watch *watch)
{
    for (size_t i = 0; i < json_array_size(watching->definitions); i++) {
        struct consul_watch *old = &watching->watches[i];
        /* An operator mends a script, and reloads. Only an event must not come twice. */
        bool is_retried = old->has_handler_failed && strcmp(br_schema_text(old->definition, "type"), "event") != 0;
        if (old->definition == NULL || is_retried || !is_same_watch(old->definition, watch->definition))
            continue;
        old->definition = watch->definition;
        *watch = *old;
        *old = (struct consul_watch){.definition = NULL};
        if (watch->run != NULL)
            watch->run->watch = watch;
        return;
    }
}

/* A handler that still runs must end before it gets the next result, or its old one could be the last. */
static void adopt_run(struct watching *watching, struct consul_watch *watch)
{
    static const char *const keys[] = {"target", "command", "url"};
    BR_LIST_EACH(link, &watching->runs) {
        struct handler_run *run = BR_LIST_OF(link, struct handler_run, link);
        bool is_same = run->watch == NULL && watch->run == NULL;
        for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
            is_same &=
                strcmp(br_schema_text(run->definition, keys[i]), br_schema_text(watch->definition, keys[i])) == 0;
        if (is_same) {
            run->watch = watch;
            watch->run = run;
        }
    }
}

static int load_watches(struct br_agent *agent, const struct br_options *options, char *why)
{
    struct watching **place = watching_of(agent);
    json_t *definitions = br_setting(options->consul, "watches");
    int error = br_watches_validate(options, why);
    if (error != 0 || (*place == NULL && json_array_size(definitions) == 0))
        return error;
    if (*place == NULL && (*place = calloc(1, sizeof **place)) != NULL) {
        br_list_init(&(*place)->runs);
        (*place)->catalog.changed = schedule_watches;
        br_agent_watch_catalog(agent, &(*place)->catalog);
    }
    struct consul_watch *watches = *place == NULL ? NULL : calloc(json_array_size(definitions) + 1, sizeof *watches);
    if (watches == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    for (size_t i = 0; i < json_array_size(definitions); i++) {
        watches[i].definition = json_array_get(definitions, i);
        continue_watch(*place, &watches[i]);
    }
    drop_watches(*place);
    for (size_t i = 0; i < json_array_size(definitions); i++)
        adopt_run(*place, &watches[i]);
    (*place)->watches = watches;
    (*place)->definitions = json_incref(definitions);
    br_runners_reload((*place)->runners);
    schedule_watches(agent);
    return 0;
}

static int open_watches(struct br_agent *agent)
{
    return agent->options.consul == NULL ? 0 : load_watches(agent, &agent->options, agent->why);
}

static void reload_watches(struct br_agent *agent, struct br_options *fresh)
{
    char why[BR_WHY_MAX];
    if (fresh->consul != NULL && load_watches(agent, fresh, why) != 0)
        br_reload_fail(agent, "The watches stay as they were: %s", why);
}

static void stop_watches(struct br_agent *agent)
{
    struct watching *watching = *watching_of(agent);
    if (watching == NULL)
        return;
    drop_watches(watching);
    BR_LIST_EACH_SAFE(link, &watching->runs) {
        struct handler_run *run = BR_LIST_OF(link, struct handler_run, link);
        if (run->request != NULL)
            end_run(run);
        else
            br_process_abandon(&run->process);
    }
    br_runners_close(watching->runners);
}

static void free_watches(struct br_agent *agent)
{
    free(*watching_of(agent));
}

const struct br_feature br_feature_watches = {
    .state_size = sizeof(struct watching *),
    .open = open_watches,
    .error_prefix = "",
    .engine_event = on_watched_event,
    .deliver = on_watched_delivery,
    .reload = reload_watches,
    .stop = stop_watches,
    .fini = free_watches,
};
