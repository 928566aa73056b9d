/* Metrics as features: their collection, and GET /metrics. */
#ifndef BR_AGENT_METRICS_FEATURE_H
#define BR_AGENT_METRICS_FEATURE_H

#include "agent/core/agent.h"
#include "agent/metrics/registry.h"
#include "agent/metrics/totals.h"

extern const struct br_feature br_feature_metrics, br_feature_prometheus;

/* Counts one occurrence in a COUNTED row of table.def. `name` is empty unless the row has a label without a text. */
void br_count(struct br_agent *agent, enum br_counted row, struct bruit_bytes name);

/* The same for a row of a histogram. */
void br_measure(struct br_agent *agent, enum br_counted row, struct bruit_bytes name, bruit_time duration);

/* The totals of /metrics, or NULL without HTTP; and Serf's metrics of the last minute. */
struct br_totals *br_agent_totals(const struct br_agent *agent);
const struct br_metrics *br_agent_metrics(struct br_agent *agent);

/* The handler of /metrics. */
struct br_http_request;
void br_serve_prometheus(struct br_http_request *request);

#endif
