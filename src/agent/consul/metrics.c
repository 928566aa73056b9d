/* /v1/agent/metrics: Serf's metrics of the last complete interval, under the names that Consul gives them. */
#include "agent/consul/consul.h"

#include "agent/metrics/feature.h"

#include <time.h>

static void write_metric(struct br_json *json, const struct br_metric *metric)
{
    char name[BR_METRICS_NAME_MAX];
    (void)snprintf(name, sizeof name, "consul%s", strchr(metric->name, '.')); /* in place of "serf-agent" */
    br_json_object(json, NULL);
    br_json_string(json, "Name", name);
    if (metric->kind == BR_METRIC_GAUGE) {
        br_json_double(json, "Value", metric->last);
    } else {
        br_json_uint(json, "Count", metric->count);
        br_json_double(json, "Rate", metric->sum / BR_METRICS_INTERVAL);
        br_json_double(json, "Sum", metric->sum);
        br_json_double(json, "Min", metric->min);
        br_json_double(json, "Max", metric->max);
        br_json_double(json, "Mean", metric->sum / (double)metric->count);
        br_json_double(json, "Stddev", br_metric_deviation(metric));
    }
    br_json_printf(json, "Labels", "{}");
    br_json_close(json);
}

static void write_metrics(struct br_json *json, const char *key, const struct br_metrics_interval *interval,
                          enum br_metric_kind kind)
{
    br_json_array(json, key);
    for (size_t i = 0; i < interval->count; i++)
        if (interval->metrics[i].kind == kind)
            write_metric(json, &interval->metrics[i]);
    br_json_close(json);
}

/* The newest interval that is over. An idle agent skips intervals; one that has just started has only the open one. */
static const struct br_metrics_interval *choose_interval(const struct br_metrics *metrics, int64_t now)
{
    const struct br_metrics_interval *chosen = &metrics->intervals[now / BR_METRICS_INTERVAL % BR_METRICS_INTERVALS];
    int64_t newest = 0;
    for (const struct br_metrics_interval *each = metrics->intervals; each < metrics->intervals + BR_METRICS_INTERVALS;
         each++) {
        if (each->start > newest && each->start + BR_METRICS_INTERVAL <= now) {
            newest = each->start;
            chosen = each;
        }
    }
    return chosen;
}

/* Prometheus asks for OpenMetrics or its own version of text/plain. Consul knows that one as 0.4.0. */
static bool wants_prometheus(const struct br_http_request *request)
{
    const char *format = br_http_param(request, "format"), *accept = br_http_header(request, "Accept");
    if (format != NULL && strcmp(format, "prometheus") == 0)
        return true;
    return accept != NULL && (strcasestr(accept, "application/openmetrics-text") != NULL ||
                              strstr(accept, "version=0.0.4") != NULL || strstr(accept, "version=0.4.0") != NULL);
}

void br_consul_get_metrics(struct br_http_request *request)
{
    struct br_json *json = &request->json;
    char text[40] = "";
    struct tm parts;
    if (wants_prometheus(request)) {
        br_serve_prometheus(request);
        return;
    }
    time_t now = time(NULL);
    const struct br_metrics_interval *interval = choose_interval(br_agent_metrics(request->agent), now);
    time_t start = interval->start != 0 ? (time_t)interval->start : now - now % BR_METRICS_INTERVAL;
    if (gmtime_r(&start, &parts) != NULL)
        (void)strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S +0000 UTC", &parts);
    br_json_object(json, NULL);
    br_json_string(json, "Timestamp", text);
    write_metrics(json, "Gauges", interval, BR_METRIC_GAUGE);
    br_json_printf(json, "Points", "[]");
    write_metrics(json, "Counters", interval, BR_METRIC_COUNTER);
    write_metrics(json, "Samples", interval, BR_METRIC_SAMPLE);
}
