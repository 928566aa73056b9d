/*
 * Collects metrics from the engine's events and counters, for statsd, statsite and SIGUSR1 (agent/metrics/).
 *
 * Counters are read when the loop wakes for another reason in a new interval of ten seconds, so metrics never wake an
 * idle agent. Their increase belongs to the previous interval.
 */
#include "agent/metrics/feature.h"

#include "agent/metrics/readings.h"
#include "agent/metrics/sink.h"
#include "base/siphash.h"
#include "text/why.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* Serf's numbers: a member that returns this soon after its failure flaps; queues are sampled this often. */
#define FLAP_TIME (60 * BRUIT_SECOND)
#define QUEUE_INTERVAL_S 30

/* Number of recent failures that are kept to detect flaps. */
#define FAILURES_MAX 64

#define NO_NAME br_bytes(NULL, 0)

/* How a SHARED row of table.def becomes a metric of Serf's kinds. */
enum sharing {
    SHARE_SUM,   /* a counter that gets the increase as one value */
    SHARE_STEPS, /* a counter that gets a 1 for each step of the increase */
    SHARE_GAUGE,
    SHARE_SAMPLE,   /* once in QUEUE_INTERVAL_S */
    SHARE_KV_FAULT, /* a gauge, as often, if replicated state is in use */
};

enum {
    SHARED_COUNT = 0
#define SHARED(label, text, value, how, key) +1 /* NOLINT(bugprone-macro-parentheses): a term of a sum */
#include "agent/metrics/table.def"
};

struct metrics {
    struct br_metrics registry;
    uv_signal_t dump_signal;
    struct br_saver dump; /* stderr may be a file */
    uv_check_t wakeup;
    uint64_t interval;               /* its number, by the loop's clock */
    int64_t read_at, queues_read_at; /* seconds since 1970 */
    uint64_t previous[SHARED_COUNT], previous_drops[BRUIT_DROP_COUNT];
    struct failure {
        uint64_t name_hash;
        bruit_time flap_until;
    } failures[FAILURES_MAX]; /* a ring */
    size_t failure_count;
};

static const char *const counted_keys[BR_COUNTED_COUNT] = {
#define COUNTED(id, label, text, key) key,
#include "agent/metrics/table.def"
};

/* statsd gets a named event twice: under its key, and under key and name. */
void br_count(struct br_agent *agent, enum br_counted row, struct bruit_bytes name)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    const char *key = counted_keys[row];
    if (key != NULL)
        br_metrics_add(&metrics->registry, time(NULL), BR_METRIC_COUNTER, key, NO_NAME, 1, 1);
    if (key != NULL && name.size > 0)
        br_metrics_add(&metrics->registry, time(NULL), BR_METRIC_COUNTER, key, name, 1, 1);
    br_totals_add(br_agent_totals(agent), row, name, 0);
}

/* Counts a member event. A join soon after the same member's failure also counts as a flap. */
static void count_member_event(struct br_agent *agent, uint32_t change, struct bruit_bytes name, bruit_time now)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    uint64_t hash = br_siphash13((const uint8_t[16]){0}, name);
    bool is_flap = false;
    if (change == BRUIT_MEMBER_JOIN) {
        br_count(agent, BR_COUNTED_MEMBER_JOIN, NO_NAME);
        for (size_t i = 0; i < FAILURES_MAX; i++)
            is_flap |= metrics->failures[i].name_hash == hash && now < metrics->failures[i].flap_until;
        if (is_flap)
            br_count(agent, BR_COUNTED_MEMBER_FLAP, NO_NAME);
    } else if (change == BRUIT_MEMBER_FAILED) {
        br_count(agent, BR_COUNTED_MEMBER_FAILED, NO_NAME);
        metrics->failures[metrics->failure_count++ % FAILURES_MAX] = (struct failure){hash, now + FLAP_TIME};
    } else if (change != BRUIT_MEMBER_REAP) {
        br_count(agent, change == BRUIT_MEMBER_LEAVE ? BR_COUNTED_MEMBER_LEAVE : BR_COUNTED_MEMBER_UPDATE, NO_NAME);
    }
}

static void count_failure(struct br_agent *agent, enum bruit_cause cause)
{
    static const enum br_counted rows[] = {
        [BRUIT_CAUSE_NONE] = BR_COUNTED_FAILED_SILENT,     [BRUIT_CAUSE_SILENT] = BR_COUNTED_FAILED_SILENT,
        [BRUIT_CAUSE_CRASHED] = BR_COUNTED_FAILED_CRASHED, [BRUIT_CAUSE_UNREACHABLE] = BR_COUNTED_FAILED_UNREACHABLE,
        [BRUIT_CAUSE_STALLED] = BR_COUNTED_FAILED_STALLED, [BRUIT_CAUSE_RESTARTED] = BR_COUNTED_FAILED_RESTARTED};
    BR_ASSERT(cause <= BRUIT_CAUSE_RESTARTED);
    br_count(agent, rows[cause], NO_NAME);
}

/* Counts an event of the engine. User events and queries also count by name. */
static void count_engine_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_status_member member;
    struct bruit_user_event user;
    struct bruit_query query;
    if (bruit_status_event(event, &member) == 0) {
        count_member_event(agent, event->changes, member.name, br_agent_now(agent));
        if (event->changes == BRUIT_MEMBER_FAILED)
            count_failure(agent, member.cause);
    } else if (bruit_event_read(event, &user) == 0) {
        br_count(agent, BR_COUNTED_EVENT, user.name);
    } else if (bruit_query_read(event, &query) == 0) {
        br_count(agent, BR_COUNTED_QUERY, query.name);
    } else if (event->type == BRUIT_EVENT_QUERY_ACK) {
        br_count(agent, BR_COUNTED_QUERY_ACK, NO_NAME);
    } else if (event->type == BRUIT_EVENT_QUERY_RESPONSE) {
        br_count(agent, BR_COUNTED_QUERY_RESPONSE, NO_NAME);
    }
}

void br_measure(struct br_agent *agent, enum br_counted row, struct bruit_bytes name, bruit_time duration)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    if (counted_keys[row] != NULL)
        br_metrics_add(&metrics->registry, time(NULL), BR_METRIC_SAMPLE, counted_keys[row], name,
                       (double)duration / 1e6, 1);
    br_totals_add(br_agent_totals(agent), row, name, duration);
}

/* Records one SHARED row for the previous interval. A counter that has not grown is left out. */
static void share_value(struct metrics *metrics, const struct br_readings *r, size_t row, uint64_t value,
                        enum sharing how, const char *key)
{
    struct br_metrics *registry = &metrics->registry;
    uint64_t increase = value - metrics->previous[row];
    int64_t at = metrics->read_at;
    bool is_due = at == metrics->queues_read_at, uses_kv = r->kv.actors > 0 || r->kv.is_incomplete;
    metrics->previous[row] = value;
    if (how == SHARE_SUM)
        br_metrics_add(registry, at, BR_METRIC_COUNTER, key, NO_NAME, (double)increase, increase > 0);
    else if (how == SHARE_STEPS)
        br_metrics_add(registry, at, BR_METRIC_COUNTER, key, NO_NAME, 1, increase);
    else if (how == SHARE_SAMPLE && is_due)
        br_metrics_add(registry, at, BR_METRIC_SAMPLE, key, NO_NAME, (double)value, 1);
    else if (how == SHARE_GAUGE || (how == SHARE_KV_FAULT && is_due && uses_kv))
        br_metrics_add(registry, at, BR_METRIC_GAUGE, key, NO_NAME, (double)value, 1);
}

/* Records the SHARED rows and the drops. The rows of an absent part are zero, and so record nothing. */
static void read_counters(struct br_agent *agent, struct metrics *metrics)
{
    struct br_readings readings, *r = &readings;
    size_t row = 0;
    br_readings_take(r, agent);
    if (metrics->read_at - metrics->queues_read_at >= QUEUE_INTERVAL_S)
        metrics->queues_read_at = metrics->read_at;
#define SHARED(label, text, value, how, key) share_value(metrics, r, row++, value, SHARE_##how, key);
#include "agent/metrics/table.def"
    BR_ASSERT(row == SHARED_COUNT);
    for (enum bruit_drop drop = 0; drop < BRUIT_DROP_COUNT; drop++) {
        br_metrics_add(&metrics->registry, metrics->read_at, BR_METRIC_COUNTER, "bruit.dropped",
                       br_bytes_string(bruit_drop_name(drop)), 1,
                       r->engine.drops[drop] - metrics->previous_drops[drop]);
        metrics->previous_drops[drop] = r->engine.drops[drop];
    }
}

/* Runs in each turn of the loop, and reads the counters in the first turn of a new interval. */
static void on_loop_wakeup(uv_check_t *handle)
{
    struct metrics *metrics = br_feature_state(handle->data, &br_feature_metrics);
    uint64_t interval = uv_now(handle->loop) / 1000 / BR_METRICS_INTERVAL;
    if (interval == metrics->interval)
        return;
    metrics->interval = interval;
    read_counters(handle->data, metrics);
    metrics->read_at = time(NULL);
}

const struct br_metrics *br_agent_metrics(struct br_agent *agent)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    on_loop_wakeup(&metrics->wakeup);
    return &metrics->registry;
}

/* A full pipe loses the rest of the dump, because its reader may never come. */
static int write_dump(const char *name, struct bruit_bytes text, char why[BR_WHY_MAX])
{
    struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
    ssize_t written;
    while (text.size > 0 && poll(&out, 1, 0) == 1 &&
           (written = write(out.fd, text.data, text.size < PIPE_BUF ? text.size : PIPE_BUF)) > 0)
        text = br_bytes(text.data + written, text.size - (size_t)written);
    return text.size == 0 ? 0
                          : br_why(why, BRUIT_EIO, "%zu bytes of metrics were lost: nobody reads %s", text.size, name);
}

static void on_dump_written(void *agent, const char *failure)
{
    if (failure != NULL)
        BR_LOG((struct br_agent *)agent, WARN, "%s", failure);
}

/* SIGUSR1: prints the recent metrics to stderr. */
static void on_dump_signal(uv_signal_t *handle, int number)
{
    struct br_agent *agent = handle->data;
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    struct br_blob text = BR_BLOB_EMPTY;
    BR_ASSERT(number == SIGUSR1);
    br_metrics_dump(br_agent_metrics(agent), time(NULL), &text);
    br_saver_save(&metrics->dump, (struct br_save){&agent->disk, "stderr", text, write_dump, on_dump_written, agent});
}

/* Connects to statsd or statsite, if the options give its address. */
static int open_sink(struct br_agent *agent, struct br_metrics *registry, enum br_sink_kind kind, const char *addr)
{
    char why[BR_WHY_MAX] = "";
    if (addr == NULL)
        return 0;
    (void)gethostname(registry->host, sizeof registry->host - 1); /* keys may do without it */
    int error = br_sink_new(&registry->sinks[kind], kind, addr, &agent->loop, &agent->log, why);
    if (error != 0)
        (void)snprintf(agent->why, BR_WHY_MAX, "%s sink. Got: %.900s", kind == BR_SINK_STATSD ? "statsd" : "statsite",
                       why);
    return error;
}

/* Sets up the registry, SIGUSR1 and the sinks. */
static int prepare_metrics(struct br_agent *agent, struct br_engine_setup *setup)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    (void)setup;
    br_metrics_init(&metrics->registry);
    metrics->interval = uv_now(&agent->loop) / 1000 / BR_METRICS_INTERVAL;
    metrics->read_at = time(NULL);
    (void)uv_check_init(&agent->loop, &metrics->wakeup);
    metrics->wakeup.data = agent;
    (void)uv_check_start(&metrics->wakeup, on_loop_wakeup);
    int error = br_agent_watch_signal(agent, &metrics->dump_signal, on_dump_signal, SIGUSR1);
    if (error == 0)
        error = open_sink(agent, &metrics->registry, BR_SINK_STATSITE, agent->options.statsite_addr);
    return error != 0 ? error : open_sink(agent, &metrics->registry, BR_SINK_STATSD, agent->options.statsd_addr);
}

/* Closes the sinks, and ignores SIGUSR1 from now on: its default action would change the exit status. */
static void stop_metrics(struct br_agent *agent)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    for (size_t i = 0; i < 2; i++) {
        br_sink_close(metrics->registry.sinks[i]);
        metrics->registry.sinks[i] = NULL;
    }
    if (metrics->dump_signal.data != NULL)
        (void)uv_signal_stop(&metrics->dump_signal);
    (void)signal(SIGUSR1, SIG_IGN);
}

static void fini_metrics(struct br_agent *agent)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    br_metrics_fini(&metrics->registry);
}

const struct br_feature br_feature_metrics = {
    .state_size = sizeof(struct metrics),
    .prepare = prepare_metrics,
    .error_prefix = "Failed to start ",
    .engine_event = count_engine_event,
    .stop = stop_metrics,
    .fini = fini_metrics,
};
