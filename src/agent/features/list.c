/*
 * The list of features; see list.h.
 *
 * Their order matters in several places. It is the order of the engine's modules. `events` delivers its last events
 * before `streams` and `handlers` stop. `store` loads into a configured `kv`, before `services` writes. `join` comes
 * last, because its start may stop the agent. `http` ends all requests before the features that hold them stop.
 */
#include "agent/features/list.h"

#include "agent/api/feature.h"
#include "agent/catalog/feature.h"
#include "agent/consul/feature.h"
#include "agent/dns/feature.h"
#include "agent/dropin/feature.h"
#include "agent/events/feature.h"
#include "agent/history/ask.h"
#include "agent/history/journal.h"
#include "agent/history/sources/feature.h"
#include "agent/external/feature.h"
#include "agent/http/feature.h"
#include "agent/http/renewal.h"
#include "agent/metrics/feature.h"
#include "agent/service/feature.h"
#include "agent/topic/feature.h"
#include "agent/trust/feature.h"

/* clang-format off */
const struct br_feature *const br_features[] = {
    &br_feature_signals,
    &br_feature_http,
    &br_feature_https_renewal,
    &br_feature_metrics,
    &br_feature_members,
    &br_feature_events,
    &br_feature_query,
    &br_feature_leave,
    &br_feature_stop,
    &br_feature_coordinates,
    &br_feature_keyring,
    &br_feature_tags,
    &br_feature_streams,
    &br_feature_handlers,
    &br_feature_orphans,
    &br_feature_stats,
    &br_feature_queue_depth,
    &br_feature_heartbeat,
    &br_feature_snapshot,
    &br_feature_rejoin,
    &br_feature_readiness, /* expects the joins before they start */
    &br_feature_aggregate,
    &br_feature_kv,
    &br_feature_kv_writes,
    &br_feature_counters,
    &br_feature_store,
    &br_feature_history, /* in the data directory, which `store` has locked */
    &br_feature_history_command,
    &br_feature_history_ask,
    &br_feature_history_members,
    &br_feature_history_evidence,
    &br_feature_trust,  /* after the stored revocations */
    &br_feature_tokens,
    &br_feature_history_sources,
    &br_feature_memory, /* lowers the limits of the loaded store */
    &br_feature_owner,
    &br_feature_catalog,
    &br_feature_early_join, /* after the store is loaded, and before the first service is put */
    &br_feature_services,
    &br_feature_service_lists,
    &br_feature_maintenance,
    &br_feature_external_checks,
    &br_feature_consul,
    &br_feature_topics,
    &br_feature_subscribers,
    &br_feature_topic_events,
    &br_feature_direct,
    &br_feature_why,
    &br_feature_dns,
    &br_feature_api,
    &br_feature_live,
    &br_feature_prometheus,
    &br_feature_discover,
    &br_feature_dropin,
    &br_feature_http_socket,
    &br_feature_watches,
    &br_feature_auto_reload,
    &br_feature_unapplied,
    &br_feature_systemd,
    &br_feature_join,
    NULL,
};
/* clang-format on */
