/*
 * The schedule of a check; see runner.h. One timer serves all states.
 *
 *     from       to         when
 *     WAITING    RUNNING    the interval is over
 *     WAITING    QUEUED     the same, but a guarded run gets no slot
 *     QUEUED     RUNNING    it has got one
 *     RUNNING    RUNNING    a slice of the timeout is over
 *     RUNNING    FINISHED   the attempt has a result, or the timeout is over
 *     FINISHED   WAITING    the result is reported, from the timer, so that the caller may stop any runner
 *     RUNNING    ABANDONED  a guarded runner is stopped in a lookup. It keeps its slot, and is freed after the lookup
 */
#include "agent/check/kind.h"

#include "agent/check/guard.h"
#include "agent/check/slots.h"
#include "agent/common/public_url.h"
#include "agent/common/text.h"
#include "base/time.h"
#include "text/why.h"

#include <stdlib.h>

/* Consul's defaults. */
#define TIMEOUT (10 * BRUIT_SECOND)
#define SCRIPT_TIMEOUT (30 * BRUIT_SECOND)

/* A slot should be free again soon, whatever a client has registered. */
#define GUARDED_TIMEOUT_MAX (30 * BRUIT_SECOND)

/* A new service is critical until its first result, so it must not wait for a long interval. */
#define FIRST_DELAY_MAX BRUIT_SECOND

/* Runs start at multiples of this time. With many checks, several then share one wake-up and warm caches. */
#define START_GRID_MS 50

/* The timeout passes in slices, of this length at most. A slice that ends late shows that this process was paused. */
#define SLICE_MAX (250 * BRUIT_MILLISECOND)
/* Under a CPU quota each slice may be late, and a hung service must still fail. */
#define LATE_SLICES_MAX 4

/* The shortest pause between two runs in a hurry. */
#define HURRY_PAUSE_MIN (25 * BRUIT_MILLISECOND)

#define METHODS_ROW(id, type, ...) [BR_RUNNER_##id] = &br_runner_##type,
static const struct br_runner_methods *const methods[] = {BR_CHECK_RUNNERS(METHODS_ROW)};

static const struct br_runner_methods *methods_of(const struct br_runner_config *config)
{
    return config->kind == BR_RUNNER_TCP && config->use_tls ? &br_runner_tls : methods[config->kind];
}

static void on_runner_timer(uv_timer_t *timer);

static void enter_state(struct br_runner *runner, enum br_runner_state state, bruit_time duration)
{
    uint64_t ms = duration / BRUIT_MILLISECOND + (duration % BRUIT_MILLISECOND != 0);
    if (state == BR_RUNNER_WAITING && ms >= UINT64_C(10) * START_GRID_MS) {
        ms += START_GRID_MS / 2;
        ms -= (uv_now(runner->timer.loop) + ms) % START_GRID_MS;
    }
    runner->state = state;
    (void)uv_timer_start(&runner->timer, on_runner_timer, ms, 0);
}

static bruit_time slice_of(const struct br_runner *runner)
{
    return br_time_min(runner->config.timeout / 4 + BRUIT_MILLISECOND, SLICE_MAX);
}

static void begin_slice(struct br_runner *runner)
{
    runner->slice_at_ms = uv_now(runner->runners->loop);
    enter_state(runner, BR_RUNNER_RUNNING, br_time_min(slice_of(runner), runner->time_left));
}

static void pass_slot_on(struct br_runner *runner)
{
    br_slot_release(runner);
    for (struct br_runner *next; (next = br_slot_grant(runner->runners)) != NULL;)
        enter_state(next, BR_RUNNER_QUEUED, 0);
}

static void free_runner(struct br_runner *runner)
{
    if (runner->attempt != NULL)
        methods_of(&runner->config)->cancel(runner);
    pass_slot_on(runner);
    br_list_remove(&runner->link);
    br_blob_release(&runner->output);
    uv_close((uv_handle_t *)&runner->timer, br_runner_free_handle_data);
}

static bool is_slot_in_lookup(const struct br_runner *runner)
{
    return runner->has_slot && runner->is_resolving;
}

static void begin_run(struct br_runner *runner)
{
    bool has_memory = !runner->config.is_guarded || runner->has_slot || br_slot_request(runner);
    if (runner->group != NULL && !runner->has_slot) {
        runner->state = BR_RUNNER_QUEUED;
        return;
    }
    uv_update_time(runner->runners->loop);
    runner->started_at_ms = uv_now(runner->runners->loop);
    runner->time_left = runner->config.timeout;
    runner->late_slices = 0;
    runner->is_answered = false;
    begin_slice(runner);
    if (!has_memory || (runner->attempt == NULL && !methods_of(&runner->config)->begin(runner)))
        br_runner_finish(runner, BR_RUNNER_CRITICAL, "The agent has no memory to run the check");
}

/* After a pause, timers fire before sockets are read. The answer may wait there, so that slice does not count. */
static void end_slice(struct br_runner *runner)
{
    bruit_time spent = (uv_now(runner->runners->loop) - runner->slice_at_ms) * BRUIT_MILLISECOND;
    BR_ASSERT(runner->attempt != NULL);
    if (spent <= 2 * slice_of(runner) || ++runner->late_slices > LATE_SLICES_MAX)
        runner->time_left = br_time_since(spent, runner->time_left);
    if (is_slot_in_lookup(runner))
        runner->time_left = br_time_max(runner->time_left, slice_of(runner));
    if (runner->time_left > 0) {
        begin_slice(runner);
        return;
    }
    methods_of(&runner->config)->time_out(runner, BR_DURATION_TEXT(runner->config.timeout));
    BR_ASSERT(runner->state == BR_RUNNER_FINISHED);
}

/*
 * Returns the time from the start of the last run to that of the next. Each check draws its place in the interval once,
 * and returns to it after a late or hurried run. Otherwise checks that began together, or that a stall of the agent has
 * gathered, would hit their servers in waves.
 */
static bruit_time advance_turn(struct br_runner *runner)
{
    bruit_time interval = runner->config.interval, started_at = runner->started_at_ms * BRUIT_MILLISECOND;
    bruit_time served_until = br_time_add(started_at, interval / 20); /* the grid may start a run before its turn */
    if (runner->turn_at == 0)
        runner->turn_at = br_time_add(uv_now(runner->runners->loop) * BRUIT_MILLISECOND,
                                      br_rng_time_below(&runner->runners->rng, interval));
    if (runner->turn_at <= served_until)
        runner->turn_at = br_time_add(served_until, interval - (served_until - runner->turn_at) % interval);
    return runner->turn_at - started_at;
}

static void report_result(struct br_runner *runner)
{
    struct br_runners *runners = runner->runners;
    bruit_time period = advance_turn(runner);
    pass_slot_on(runner);
    runner->successes = runner->status == BR_RUNNER_CRITICAL ? 0 : runner->successes + 1;
    if (runner->status == BR_RUNNER_PASSING && runner->successes >= runner->successes_wanted)
        runner->hurried_at_ms = 0;
    if (runner->hurried_at_ms != 0) {
        bruit_time hurried = (uv_now(runners->loop) - runner->hurried_at_ms) * BRUIT_MILLISECOND;
        period = br_time_min(period, br_time_max(hurried / 8, HURRY_PAUSE_MIN));
    }
    bruit_time spent = (uv_now(runners->loop) - runner->started_at_ms) * BRUIT_MILLISECOND;
    enter_state(runner, BR_RUNNER_WAITING, br_time_max(br_time_since(spent, period), BRUIT_MILLISECOND));

    struct br_blob output = runner->output;
    runner->output = BR_BLOB_EMPTY;
    if (output.size > runner->config.output_max)
        output.size = runner->config.output_max;
    runner->on_result(runner->context, runner->status, br_blob_bytes(&output));
    br_blob_release(&output);
}

static void on_runner_timer(uv_timer_t *timer)
{
    struct br_runner *runner = timer->data;
    switch (runner->state) {
    case BR_RUNNER_WAITING:
    case BR_RUNNER_QUEUED: begin_run(runner); break;
    case BR_RUNNER_RUNNING: end_slice(runner); break;
    case BR_RUNNER_FINISHED: report_result(runner); break;
    case BR_RUNNER_ABANDONED: br_runner_stop(runner); break;
    }
}

void br_runner_finish(struct br_runner *runner, enum br_runner_status status, const char *format, ...)
{
    BR_ASSERT(runner->state == BR_RUNNER_RUNNING);
    runner->status = status;
    BR_BLOB_FORMAT(&runner->output, format);
    enter_state(runner, BR_RUNNER_FINISHED, 0);
}

/* ------------------------------------------------------------------ starting and stopping */

/* A copy of the configuration, with an empty text or list for each NULL. */
static struct br_runner_config with_defaults(const struct br_runner_config *given)
{
    static const char *const empty[] = {NULL};
    struct br_runner_config config = *given;
    if (config.timeout == 0)
        config.timeout = config.kind == BR_RUNNER_SCRIPT ? SCRIPT_TIMEOUT : TIMEOUT;
    if (config.is_guarded)
        config.timeout = br_time_min(config.timeout, GUARDED_TIMEOUT_MAX);
    if (config.output_max == 0)
        config.output_max = BR_RUNNER_OUTPUT_MAX;
    config.target = config.target != NULL ? config.target : "";
    config.method = config.method != NULL && config.method[0] != 0 ? config.method : "GET";
    config.body = config.body != NULL ? config.body : "";
    config.tls_server_name = config.tls_server_name != NULL ? config.tls_server_name : "";
    config.args = config.args != NULL ? config.args : empty;
    config.headers = config.headers != NULL ? config.headers : empty;
    return config;
}

int br_runner_validate(const struct br_runner_config *config, char why[BR_WHY_MAX])
{
    BR_ASSERT(config->kind < BR_RUNNER_KIND_COUNT);
    struct br_runner_config complete = with_defaults(config);
    if (!config->is_guarded)
        return methods_of(config)->validate(&complete, why);
    /* The whole cluster reads the sentence, and those of the kinds quote what may be a credential. */
    const char *malformed = config->kind == BR_RUNNER_HTTP
                                ? "The target is not a URL like http://db/health, or a header's name is not one word"
                                : "The target is not a host with a port, like db:5432";
    const char *barred = br_guard_bars_request(&complete);
    int error = barred != NULL ? BRUIT_EINVAL : methods_of(config)->validate(&complete, why);
    if (error == BRUIT_EINVAL)
        return br_why(why, error, "%s", barred != NULL ? barred : malformed);
    return error;
}

/* The space behind a runner: the pointers of its lists, and then all texts. */
struct config_space {
    const char **pointers;
    char *texts;
};

static const char *copy_config_text(struct config_space *space, const char *text)
{
    char *copy = space->texts;
    space->texts = stpcpy(copy, text) + 1;
    return copy;
}

static const char *const *copy_config_list(struct config_space *space, const char *const *list)
{
    const char **copy = space->pointers;
    while (*list != NULL)
        *space->pointers++ = copy_config_text(space, *list++);
    *space->pointers++ = NULL;
    return copy;
}

/* Adds the sizes of the list's texts to `size`. Returns the number of pointers, with the final NULL. */
static size_t measure_list(const char *const *list, size_t *size)
{
    size_t count = 0;
    while (list[count] != NULL)
        *size += strlen(list[count++]) + 1;
    return count + 1;
}

static struct br_runner *allocate_runner(struct br_runner_config config)
{
    size_t size = 0;
    size_t count = measure_list(config.args, &size);
    count += measure_list(config.headers, &size);
    const char *own_body = config.borrows_body ? NULL : config.body;
    (void)measure_list((const char *[]){config.target, config.method, config.tls_server_name, own_body, NULL}, &size);
    struct br_runner *runner = calloc(1, sizeof *runner + count * sizeof(char *) + size);
    if (runner == NULL)
        return NULL;
    struct config_space space = {.pointers = (const char **)(runner + 1)};
    space.texts = (char *)(space.pointers + count);
    config.args = copy_config_list(&space, config.args);
    config.headers = copy_config_list(&space, config.headers);
    config.target = copy_config_text(&space, config.target);
    config.method = copy_config_text(&space, config.method);
    if (own_body != NULL)
        config.body = copy_config_text(&space, own_body);
    config.tls_server_name = copy_config_text(&space, config.tls_server_name);
    BR_ASSERT(space.texts == (char *)space.pointers + size);
    runner->config = config;
    return runner;
}

int br_runner_start(struct br_runner **out, struct br_runners *runners, const struct br_runner_config *config,
                    br_runner_fn *on_result, void *context, char why[BR_WHY_MAX])
{
    BR_ASSERT(config->interval > 0);
    *out = NULL;
    int error = br_runner_validate(config, why);
    if (error != 0)
        return error;
    struct br_runner *runner = allocate_runner(with_defaults(config));
    if (runner == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    runner->runners = runners;
    runner->on_result = on_result;
    runner->context = context;
    br_list_push_back(&runners->list, &runner->link);
    (void)uv_timer_init(runners->loop, &runner->timer);
    runner->timer.data = runner;
    bruit_time delay_max = config->starts_late ? config->interval : br_time_min(config->interval, FIRST_DELAY_MAX);
    enter_state(runner, BR_RUNNER_WAITING, br_rng_time_below(&runners->rng, delay_max));
    *out = runner;
    return 0;
}

bruit_time br_runner_period(const struct br_runner *runner)
{
    return br_time_add(runner->config.interval, runner->config.timeout);
}

bruit_time br_runner_age(const struct br_runner *runner)
{
    return br_time_since(runner->started_at_ms * BRUIT_MILLISECOND, uv_hrtime());
}

bool br_runner_was_answered(const struct br_runner *runner)
{
    return runner->is_answered;
}

void br_runner_report_within(struct br_runner *runner, bruit_time time)
{
    bruit_time delay = br_time_since(runner->config.timeout, time);
    if (runner->state == BR_RUNNER_WAITING && delay < uv_timer_get_due_in(&runner->timer) * BRUIT_MILLISECOND)
        enter_state(runner, BR_RUNNER_WAITING, delay);
}

void br_runner_hurry(struct br_runner *runner, uint32_t successes)
{
    runner->successes_wanted = successes > 0 ? successes : 1;
    runner->hurried_at_ms = uv_now(runner->runners->loop);
    if (runner->state == BR_RUNNER_WAITING)
        enter_state(runner, BR_RUNNER_WAITING, 0);
}

void br_runner_stop(struct br_runner *runner)
{
    if (runner != NULL && is_slot_in_lookup(runner))
        enter_state(runner, BR_RUNNER_ABANDONED, SLICE_MAX);
    else if (runner != NULL)
        free_runner(runner);
}

struct br_runners *br_runners_new(uv_loop_t *loop, const char *shell_prelude, uint64_t seed)
{
    struct br_runners *runners = malloc(sizeof *runners);
    if (runners == NULL)
        return NULL;
    *runners = (struct br_runners){.loop = loop, .shell_prelude = shell_prelude};
    br_rng_init(&runners->rng, seed, "checks");
    br_list_init(&runners->list);
    br_list_init(&runners->groups);
    return runners;
}

void br_runners_reload(struct br_runners *runners)
{
    if (runners != NULL)
        br_transfers_reload(runners->transfers);
}

void br_runners_close(struct br_runners *runners)
{
    if (runners == NULL)
        return;
    BR_LIST_EACH_SAFE(link, &runners->list)
        free_runner(BR_LIST_OF(link, struct br_runner, link));
    br_transfers_close(runners->transfers);
    free(runners);
}

/* ------------------------------------------------------------------ what the kinds share */

int br_runner_parse_endpoint(struct bruit_bytes text, char host[256], uint16_t *port, char why[BR_WHY_MAX])
{
    char copy[300];
    *port = 0;
    (void)snprintf(copy, sizeof copy, "%.*s", BR_PRINT_BYTES(text));
    if (text.size >= sizeof copy || strpbrk(copy, "/@?# ") != NULL || br_endpoint_parse(copy, host, port, why) != 0 ||
        *port == 0)
        return br_why(why, BRUIT_EINVAL,
                      "'%s%.100s' is not a host with a port: write it like localhost:8080 or [::1]:8080",
                      strchr(copy, '@') != NULL ? "...@" : "", BR_PUBLIC_URL(copy));
    if (host[0] == 0)
        memcpy(host, "localhost", sizeof "localhost");
    return 0;
}

uv_poll_t *br_runner_poll_new(uv_loop_t *loop, int fd, void *data)
{
    uv_poll_t *poll = malloc(sizeof *poll);
    if (poll == NULL || uv_poll_init(loop, poll, fd) != 0) {
        free(poll);
        return NULL;
    }
    poll->data = data;
    return poll;
}

void br_runner_poll_free(uv_poll_t *poll)
{
    poll->data = poll;
    uv_close((uv_handle_t *)poll, br_runner_free_handle_data);
}

void br_runner_free_handle_data(uv_handle_t *handle)
{
    free(handle->data);
}
