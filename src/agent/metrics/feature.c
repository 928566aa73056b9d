/*
 * Collects metrics from the engine's events and counters, for statsd, statsite and SIGUSR1 (agent/metrics/).
 *
 * Counters are read when the loop wakes for another reason in a new interval of ten seconds, so metrics never wake an
 * idle agent. Their increase belongs to the previous interval.
 */
#include "agent/metrics/feature.h"

#include "agent/config/why.h"
#include "agent/metrics/registry.h"
#include "agent/metrics/sink.h"
#include "base/siphash.h"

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

struct counters {
    struct bruit_stats engine;
    struct bruit_coord_stats coord;
    struct br_rpc_stats rpc;
};

struct metrics {
    struct br_metrics registry;
    uv_signal_t dump_signal;
    struct br_saver dump; /* stderr may be a file */
    uv_check_t wakeup;
    uint64_t interval;               /* its number, by the loop's clock */
    int64_t read_at, queues_read_at; /* seconds since 1970 */
    struct counters previous;
    struct failure {
        uint64_t name_hash;
        bruit_time flap_until;
    } failures[FAILURES_MAX]; /* a ring */
    size_t failure_count;
};

/* statsd gets a named event twice: under its key, and under key and name. */
static void increment_counter(struct br_agent *agent, const char *key, struct bruit_bytes name)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    br_metrics_add(&metrics->registry, time(NULL), BR_METRIC_COUNTER, key, NO_NAME, 1, 1);
    if (name.size > 0)
        br_metrics_add(&metrics->registry, time(NULL), BR_METRIC_COUNTER, key, name, 1, 1);
    br_count_total(agent, key, name, 0);
}

/* Counts a member event. A join soon after the same member's failure also counts as a flap. */
static void count_member_event(struct br_agent *agent, uint32_t change, struct bruit_bytes name,
                               bruit_time now)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    uint64_t hash = br_siphash13((const uint8_t[16]){0}, name);
    bool is_flap = false;
    if (change == BRUIT_MEMBER_JOIN) {
        increment_counter(agent, "serf.member.join", NO_NAME);
        for (size_t i = 0; i < FAILURES_MAX; i++)
            is_flap |= metrics->failures[i].name_hash == hash && now < metrics->failures[i].flap_until;
        if (is_flap)
            increment_counter(agent, "serf.member.flap", NO_NAME);
    } else if (change == BRUIT_MEMBER_FAILED) {
        increment_counter(agent, "serf.member.failed", NO_NAME);
        metrics->failures[metrics->failure_count++ % FAILURES_MAX] = (struct failure){hash, now + FLAP_TIME};
    } else if (change != BRUIT_MEMBER_REAP) {
        increment_counter(agent, change == BRUIT_MEMBER_LEAVE ? "serf.member.left" : "serf.member.update",
                          NO_NAME);
    }
}

/* Counts an event of the engine under Serf's keys. User events and queries also count by name. */
static void count_engine_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_status_member member;
    struct bruit_user_event user;
    struct bruit_query query;
    if (bruit_status_event(event, &member) == 0) {
        count_member_event(agent, event->changes, member.name, br_agent_now(agent));
    } else if (bruit_event_read(event, &user) == 0) {
        increment_counter(agent, "serf.events", user.name);
    } else if (bruit_query_read(event, &query) == 0) {
        increment_counter(agent, "serf.queries", query.name);
    } else if (event->type == BRUIT_EVENT_QUERY_ACK) {
        increment_counter(agent, "serf.query_acks", NO_NAME);
    } else if (event->type == BRUIT_EVENT_QUERY_RESPONSE) {
        increment_counter(agent, "serf.query_responses", NO_NAME);
    }
}

void br_measure_duration(struct br_agent *agent, const char *key, struct bruit_bytes name, uint64_t ns)
{
    struct metrics *metrics = br_feature_state(agent, &br_feature_metrics);
    br_metrics_add(&metrics->registry, time(NULL), BR_METRIC_SAMPLE, key, name, (double)ns / 1e6, 1);
    size_t word = 0; /* the arguments and variables of a handler's command may be secrets */
    while (word < name.size && name.data[word] > ' ' && name.data[word] != '=')
        word++;
    br_count_total(agent, key, br_bytes(name.data, word), ns);
}

/* Records one value for the previous interval. A counter that has not grown is left out. */
static void record_value(struct metrics *metrics, enum br_metric_kind kind, const char *key, uint64_t value)
{
    if (value > 0 || kind != BR_METRIC_COUNTER)
        br_metrics_add(&metrics->registry, metrics->read_at, kind, key, NO_NAME, (double)value, 1);
}

/* Records `count` increments of a counter for the previous interval. */
static void record_increments(struct metrics *metrics, const char *key, const char *name, uint64_t count)
{
    br_metrics_add(&metrics->registry, metrics->read_at, BR_METRIC_COUNTER, key, br_bytes_string(name), 1,
                   count);
}

#define INCREASE(field) (now.field - metrics->previous.field)

/* Records the faults of replicated state as 0 or 1, if it is in use. */
static void read_kv_faults(const struct br_agent *agent, struct metrics *metrics)
{
    struct bruit_kv_stat kv;
    if (bruit_kv_stat(agent->engine, &kv) != 0 || (kv.actors == 0 && !kv.is_incomplete))
        return;
    record_value(metrics, BR_METRIC_GAUGE, "bruit.kv.behind", kv.sync == BRUIT_KV_BEHIND);
    record_value(metrics, BR_METRIC_GAUGE, "bruit.kv.full", kv.is_incomplete);
    record_value(metrics, BR_METRIC_GAUGE, "bruit.kv.disk_failed", kv.is_failed);
}

/* Records how much the counters of the engine and of the RPC server have grown, and samples the queues. */
static void read_counters(struct br_agent *agent, struct metrics *metrics)
{
    struct counters now = metrics->previous;
    BR_ASSERT(agent->rpc != NULL);
    bruit_stats_get(agent->engine, &now.engine);
    (void)bruit_coord_stats(agent->engine, &now.coord);
    br_rpc_stats_get(agent->rpc, &now.rpc);
    record_value(metrics, BR_METRIC_COUNTER, "memberlist.udp.sent", INCREASE(engine.bytes_out));
    record_value(metrics, BR_METRIC_COUNTER, "memberlist.udp.received", INCREASE(engine.bytes_in));
    record_value(metrics, BR_METRIC_COUNTER, "memberlist.tcp.sent", INCREASE(engine.stream_bytes_out));
    record_increments(metrics, "memberlist.tcp.accept", "", INCREASE(engine.streams_in));
    record_increments(metrics, "memberlist.tcp.connect", "", INCREASE(engine.streams_out));
    for (enum bruit_drop drop = 0; drop < BRUIT_DROP_COUNT; drop++)
        record_increments(metrics, "bruit.dropped", bruit_drop_name(drop), INCREASE(engine.drops[drop]));
    record_value(metrics, BR_METRIC_GAUGE, "memberlist.health.score", now.engine.health);
    record_increments(metrics, "serf.coordinate.rejected", "", INCREASE(coord.rejected));
    record_increments(metrics, "serf.coordinate.zero-rtt", "", INCREASE(coord.zero_rtt));
    record_increments(metrics, "agent.ipc.accept", "", INCREASE(rpc.accepted));
    record_increments(metrics, "agent.ipc.command", "", INCREASE(rpc.commands));
    metrics->previous = now;
    if (metrics->read_at - metrics->queues_read_at < QUEUE_INTERVAL_S)
        return;
    metrics->queues_read_at = metrics->read_at;
    read_kv_faults(agent, metrics);
    record_value(metrics, BR_METRIC_SAMPLE, "serf.queue.Intent", bruit_status_queued(agent->engine));
    record_value(metrics, BR_METRIC_SAMPLE, "serf.queue.Event", bruit_event_queued(agent->engine));
    record_value(metrics, BR_METRIC_SAMPLE, "serf.queue.Query", bruit_query_queued(agent->engine));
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

/* A full pipe loses the rest of the dump, because its reader may never come. */
static int write_dump(const char *name, struct bruit_bytes text, char why[BR_WHY_MAX])
{
    struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
    ssize_t written;
    while (text.size > 0 && poll(&out, 1, 0) == 1 &&
           (written = write(out.fd, text.data, text.size < PIPE_BUF ? text.size : PIPE_BUF)) > 0)
        text = br_bytes(text.data + written, text.size - (size_t)written);
    return text.size == 0
               ? 0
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
    on_loop_wakeup(&metrics->wakeup);
    br_metrics_dump(&metrics->registry, time(NULL), &text);
    br_saver_save(&metrics->dump,
                  (struct br_save){&agent->disk, "stderr", text, write_dump, on_dump_written, agent});
}

/* Connects to statsd or statsite, if the options give its address. */
static int open_sink(struct br_agent *agent, struct br_metrics *registry, enum br_sink_kind kind,
                     const char *addr)
{
    char why[BR_WHY_MAX] = "";
    if (addr == NULL)
        return 0;
    (void)gethostname(registry->host, sizeof registry->host - 1); /* keys may do without it */
    int error = br_sink_new(&registry->sinks[kind], kind, addr, &agent->loop, &agent->log, why);
    if (error != 0)
        (void)snprintf(agent->why, BR_WHY_MAX, "%s sink. Got: %.900s",
                       kind == BR_SINK_STATSD ? "statsd" : "statsite", why);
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
    return error != 0 ? error
                      : open_sink(agent, &metrics->registry, BR_SINK_STATSD, agent->options.statsd_addr);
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
