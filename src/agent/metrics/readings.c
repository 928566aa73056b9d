/* Reads the sources of metrics; see readings.h. */
#include "agent/metrics/readings.h"

#include "agent/dns/feature.h"
#include "agent/history/journal.h"
#include "agent/http/feature.h"
#include "agent/http/renewal.h"
#include "agent/trust/feature.h"
#include "engine/tls/view.h"

static void read_certificates(struct br_readings *out, const struct br_agent *agent)
{
    const struct br_tls *https = br_agent_https(agent);
    bruit_tls_status_get(agent->engine, &out->tls);
    if (out->tls.mode != BRUIT_TLS_OFF) {
        out->tls_seconds_left = br_trust_seconds_left(agent);
        out->is_tls_due = br_trust_is_due(agent);
        out->notes_percent = br_tls_notes_percent(agent->engine);
        out->standing = bruit_tls_standing(agent->engine);
    }
    out->has_https = https != NULL;
    if (https != NULL) {
        out->https_seconds_left = br_expiry_seconds_left(br_tls_expiry(https), time(NULL));
        out->is_https_due = br_expiry_is_due(br_tls_expiry(https), time(NULL));
    }
}

void br_readings_take(struct br_readings *out, struct br_agent *agent)
{
    const struct br_dns_stats *dns = br_agent_dns_stats(agent);
    BR_ASSERT(agent->rpc != NULL);
    *out = (struct br_readings){.agent = agent, .counters = br_engine_counters(agent->engine)};
    bruit_stats_get(agent->engine, &out->engine);
    br_rpc_stats_get(agent->rpc, &out->rpc);
    out->has_coord = bruit_coord_stats(agent->engine, &out->coord) == 0;
    out->has_kv = bruit_kv_stat(agent->engine, &out->kv) == 0;
    (void)bruit_topic_stats_get(agent->engine, &out->topics); /* zero without the module */
    read_certificates(out, agent);
    out->has_journal_failed = br_history_disk_error(agent)[0] != 0;
    out->has_dns = dns != NULL;
    if (dns != NULL)
        out->dns = *dns;
    if (br_agent_http(agent) != NULL)
        out->http = br_http_stats_get(br_agent_http(agent));
}
