/* The list of all features, and those whose subject has no room: one file each. The others are in ROOM/feature.h. */
#ifndef BR_AGENT_FEATURES_LIST_H
#define BR_AGENT_FEATURES_LIST_H

#include "agent/core/agent.h"
#include "driver/uv/lookup.h"

extern const struct br_feature br_feature_aggregate, br_feature_coordinates, br_feature_discover, br_feature_heartbeat,
    br_feature_join, br_feature_keyring, br_feature_kv, br_feature_kv_writes, br_feature_leave, br_feature_members,
    br_feature_memory, br_feature_orphans, br_feature_owner, br_feature_queue_depth, br_feature_signals,
    br_feature_snapshot, br_feature_stats, br_feature_store, br_feature_tags, br_feature_why;

/* All features, in the order in which their hooks are called. Ends with NULL. */
extern const struct br_feature *const br_features[];

struct br_join_result {
    uint64_t id;        /* from the br_join */
    uint32_t contacted; /* addresses that answered */
    const char *error;  /* Serf's message if none did, else NULL */
    bool has_joined;    /* another member answered, and not only this agent itself */
    bool has_failures;  /* some address did not answer */
    const char *reason; /* without has_joined: why not, in one line */
};

struct br_join {
    const char *const *names; /* borrowed for br_join_start() */
    size_t count;
    bool replay; /* deliver the past user events that the cluster remembers */
    void (*done)(struct br_agent *agent, const struct br_join_result *result);
    uint64_t id;        /* the caller's */
    bool is_retried;    /* the caller tries again after a failure */
    bool is_probe;      /* `bruit doctor` only tests TCP, so a failure is not remembered */
    bool is_trusted;    /* the names are from our own options, so they may be files and commands */
    bool expects_names; /* NAME/address is joined only if the member of that name answers */
};

/* join.c: starts a join and logs it. `done` follows unless the agent stops; after an early error, within this call. */
void br_join_start(struct br_agent *agent, const struct br_join *join);

/* join.c: writes the map "join" of `stats`, if this agent is alone because its latest join failed. */
void br_join_write_stats(const struct br_agent *agent, struct br_blob *out);

/*
 * join.c: the delay before the next attempt of a repeated join. `*waited` sums the delays, and starts at 0. Attempts
 * come after 1, 2, 4, ... seconds until -retry-interval has passed, and from then on once in each interval.
 */
bruit_time br_join_retry_delay(const struct br_agent *agent, bruit_time *waited);

extern const struct br_feature br_feature_auto_reload;
extern const struct br_feature br_feature_maintenance;
extern const struct br_feature br_feature_counters;
extern const struct br_feature br_feature_tokens;
extern const struct br_feature br_feature_unapplied;

/* stop.c: begins an orderly stop, at whose end the agent exits. Returns 0 or the engine's error. */
extern const struct br_feature br_feature_stop;
int br_stop_begin(struct br_agent *agent, enum bruit_stop_kind kind);
/* Ends the agent now, and says what a stop that is under way leaves behind. */
void br_stop_at_once(struct br_agent *agent);

/* snapshot.c: the remembered members; NULL without -snapshot and -data-dir. */
extern const struct br_feature br_feature_rejoin;
struct br_snapshot *br_agent_snapshot(const struct br_agent *agent);

/* readiness.c: the options through which an agent may find its cluster. Once all are dropped, it expects no join. */
extern const struct br_feature br_feature_readiness, br_feature_early_join;
enum br_lead { BR_LEAD_JOIN = 1, BR_LEAD_RETRY_JOIN = 2, BR_LEAD_DISCOVER = 4 };
void br_readiness_drop_lead(struct br_agent *agent, enum br_lead lead);
/* Whether this agent has never been ready, reaches no majority, and has a seed that refuses it or gets no lookup. */
bool br_readiness_is_shut_out(struct br_agent *agent);
/* Whether this agent is synced only because it has given up on its seeds, and still lists no other member. */
bool br_readiness_has_met_nobody(const struct br_agent *agent);

/* systemd.c: the first join is over, or there is nobody to join. `join_failure` is its reason, or NULL. */
extern const struct br_feature br_feature_systemd;
/* Does a service manager listen? Tells it that an orderly stop has begun, and how long that may take. */
bool br_systemd_is_manager(const struct br_agent *agent);
void br_systemd_stopping(struct br_agent *agent);
void br_systemd_ready(struct br_agent *agent, const char *join_failure);
/* Tells it that a reload has begun, and that it has ended with any result. */
void br_systemd_reloading(struct br_agent *agent);
void br_systemd_reloaded(struct br_agent *agent);

#endif
