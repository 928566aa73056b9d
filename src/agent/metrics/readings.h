/* The counters of the engine and of the servers at one moment: the sources of table.def. */
#ifndef BR_AGENT_METRICS_READINGS_H
#define BR_AGENT_METRICS_READINGS_H

#include "agent/core/agent.h"
#include "agent/dns/server.h"
#include "agent/http/server.h"
#include "engine/counters.h"

struct br_readings {
    struct br_agent *agent;
    struct bruit_stats engine;
    const struct br_counters *counters;
    struct br_rpc_stats rpc;
    struct br_http_stats http;
    struct bruit_coord_stats coord;
    struct bruit_kv_stat kv;
    struct bruit_topic_stats topics;
    struct br_dns_stats dns;
    struct bruit_tls_status tls;
    uint64_t tls_seconds_left, https_seconds_left;
    uint32_t notes_percent;
    int standing; /* of bruit_tls_standing() */
    bool is_tls_due, is_https_due, has_journal_failed;
    bool has_coord, has_kv, has_dns, has_https; /* a part that is absent is zero */
};

/* The agent must be running. */
void br_readings_take(struct br_readings *out, struct br_agent *agent);

#endif
