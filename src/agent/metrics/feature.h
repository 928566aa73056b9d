/* Metrics as features: their collection, and GET /metrics. */
#ifndef BR_AGENT_METRICS_FEATURE_H
#define BR_AGENT_METRICS_FEATURE_H

#include "agent/core/agent.h"

extern const struct br_feature br_feature_metrics, br_feature_prometheus;

/* Records a duration under a key in Serf's form, followed by `name` unless that is empty. */
void br_measure_duration(struct br_agent *agent, const char *key, struct bruit_bytes name, uint64_t ns);

/* Counts one occurrence under a key of totals.c. Only histograms use `duration`. */
void br_count_total(struct br_agent *agent, const char *key, struct bruit_bytes name, bruit_time duration);

#endif
