/*
 * What the sources of the journal share. They keep no copy of the cluster: the store shows its observer the old and the
 * new value of each key.
 *
 *     feature.c    observes the store; keys
 *     gaps.c       starts, stalls and minorities; the first sync; when a change that comes late has happened
 *     returns.c    when the services of a member that was cut off have changed
 *     services.c   instances, nodes and marks, by comparing two results of standing.c
 *     requests.c   clients' requests, and which changes they have made
 *     security.c   tokens, gossip keys and revocations
 */
#ifndef BR_AGENT_HISTORY_SOURCES_STATE_H
#define BR_AGENT_HISTORY_SOURCES_STATE_H

#include "agent/history/entry.h"
#include "agent/history/sources/feature.h"
#include "codec/kv.h"

/* A partition began at most so long before we notice it. Without link monitoring, noticing takes tens of seconds. */
#define BR_NOTICE_MS 60000

struct br_gaps {
    bool is_syncing; /* the store has not compared with its cluster since the start */
    bool was_empty;  /* at the start; its first sync then gets one line */
    bool was_alone;  /* it was synced without a peer meanwhile */
    const char *why_stopped;
    uint64_t started_ms, met_ms; /* the agent; its first peer, or 0 */
    uint64_t synced_count;       /* changes that the sync has brought */
    uint64_t since_ms;           /* the start of the gaps since the last complete comparison; 0: unknown */
    bruit_time ended_at;         /* the end of the last gap, on the engine's clock */
    uint64_t minority_since_ms;  /* 0: the agent is not in a minority */
    uv_timer_t timer;            /* runs only during that sync, and only with a peer */
};

/* The request that is being executed, if it is one that the journal keeps. */
struct br_served {
    const struct br_request_kind *kind; /* NULL: there is none */
    struct br_history_entry entry;      /* as far as the request alone says */
    struct bruit_bytes definitions;     /* of a registration */
    bool is_route;
    bool is_noted; /* the entry is in the journal */
    char action[80], address[BRUIT_ADDR_TEXT_MAX];
};

/* Enough to tell what has changed. */
struct br_secrets_seen {
    uint64_t ring_digest, primary_digest;
    size_t key_count;
    struct br_sha256 rpc_auth;
    uint32_t note_arrival;
};

struct br_sources {
    struct br_agent *agent; /* NULL until the feature is open */
    struct br_gaps gaps;
    struct br_blob absences; /* of returns.c */
    struct br_served served;
    struct br_secrets_seen secrets;
};

static inline struct br_sources *br_sources_of(const struct br_agent *agent)
{
    return br_feature_state(agent, &br_feature_history_sources);
}

/* feature.c: completes the entry of a change in the store with its writer and its times, and adds it. */
void br_sources_add(struct br_sources *sources, const struct br_kv_observed *change, struct br_history_entry *entry);

/* gaps.c */
extern const struct bruit_module br_gaps_module;
void br_gaps_open(struct br_sources *sources);
void br_gaps_on_event(struct br_agent *agent, const struct bruit_event *event);
void br_gaps_stop(struct br_sources *sources);
/* Is the agent learning the state of its cluster for the first time? What it learns then has not just happened. */
bool br_gaps_is_first_sync(const struct br_sources *sources);
/* Counts a change for the line of the sync. Returns true if that line is all that the journal says of it. */
bool br_gaps_absorb(struct br_sources *sources, const struct br_kv_observed *change);
/* The start of a gap from which changes may still come, or 0. For changes that carry no time. */
uint64_t br_gaps_open_since_ms(const struct br_sources *sources);
/* The earliest time at which a change may have happened, or 0 if it has just happened. */
uint64_t br_gaps_earliest_ms(const struct br_sources *sources, const struct br_kv_observed *change, uint64_t now_ms);

/* returns.c */
void br_returns_on_event(struct br_sources *sources, const struct bruit_event *event);
/* The earliest time of a change whose record a member has written again at its return; else 0. */
uint64_t br_returns_earliest_ms(struct br_sources *sources, const struct br_kv_observed *change, uint64_t now_ms);

/* services.c: a record of a member, of an external node, or a mark. */
void br_sources_on_record(struct br_sources *sources, const struct br_kv_observed *change);

/* requests.c */
extern const struct br_audit br_sources_audit;
/* A write of our own has caused `change`. Gives it the token and the client of the present request, if there is one. */
void br_sources_credit(struct br_sources *sources, struct br_history_entry *change);

/* security.c */
void br_secrets_open(struct br_sources *sources);

#endif
