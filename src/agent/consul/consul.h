/* Consul's HTTP API (docs/spec/wire/consul-http.md): its state and its handlers. feature.c has the
 * routes. */
#ifndef BR_AGENT_CONSUL_CONSUL_H
#define BR_AGENT_CONSUL_CONSUL_H

#include "agent/consul/filter.h"
#include "agent/consul/indexes.h"
#include "agent/core/agent.h"
#include "driver/readers/interest.h"
#include "agent/http/request.h"
#include "agent/service/local.h"

#include <bruit/gate.h>

/* How long a write waits for -data-dir before its client gets an error. */
#define BR_CONSUL_DISK_TIMEOUT (10 * BRUIT_SECOND)

/* What bruit lacks of Consul. refusal.c answers with the status 501 for these. */
enum br_consul_lack {
    BR_LACKS_LOCKS,
    BR_LACKS_CAS,
    BR_LACKS_TRANSACTIONS,
    BR_LACKS_PREPARED_QUERIES,
    BR_LACKS_MESH,
    BR_LACKS_ACLS,
    BR_LACKS_SERVERS,
    BR_LACKS_FEDERATION,
    BR_LACKS_CLEAN_KEYS, /* only recorded: the request is served */
    BR_LACK_COUNT
};

/* The `state` of all requests in this room. */
struct br_consul {
    struct br_local *(*get_local)(struct br_agent *agent);
    void (*sweep_at)(struct br_agent *agent, bruit_time time); /* requests a sweep at `time` or earlier */
    void (*sweep_soon)(struct br_agent *agent);
    struct br_results *results;                       /* query.c; NULL before the first query */
    struct br_interests key_results, catalog_results; /* query.c: those with waiters */
    struct br_interests hash_readers;                 /* local.c: `hash_queries` by service name */
    struct br_list hash_queries;                      /* local.c: blocking agent/service/ID */
    struct br_list local_writes;                      /* local.c: waiting for the disk */
    struct br_list kv_writes;                         /* kv.c: likewise */
    struct br_consul_events *events;                  /* events.c: the latest ones; NULL before the first */
    struct br_list event_queries, event_fires;        /* events.c */
    struct br_list snapshots, snapshot_requests;      /* snapshot.c */
    struct br_indexes indexes;
    bool has_leader; /* query.c: for headers, until `leader_until_ms` */
    uint64_t leader_until_ms;
    struct br_consul_refusals *refusals; /* refusal.c: one for each lack; NULL before the first; free() it */
};

/* ------------------------------------------------------------------ params.c */

/* Those that return a bool have written the error when they return false. */
bool br_consul_check_scope(struct br_http_request *request); /* see agent/http/scope.h */
bool br_consul_check_consistency(struct br_http_request *request);
bool br_consul_read_wait(struct br_http_request *request, bruit_time *out);
bool br_consul_read_flag(struct br_http_request *request, const char *name, bool *out); /* `?x` is true */
bool br_consul_begin_filter(struct br_http_request *request, const struct br_field *schema, struct br_filter **out);

/* Whether the client takes a last known state: by ?stale, or by ?max_stale until the partition is older. */
bool br_consul_allows_stale(const struct br_http_request *request);

/* Asks the gate with the client's ?stale. `found` is 0, or BRUIT_READ_EMPTY for keys. The read must have waited. */
bool br_consul_pass_gate(struct br_http_request *request, enum bruit_read read, struct bruit_bytes name,
                         uint32_t found);

/* Frees the filter. If it was exhausted, an error replaces the answer. */
void br_consul_end_filter(struct br_http_request *request, struct br_filter *filter);

/* ------------------------------------------------------------------ names.c */

/* For `names_stored` of a route: is the rest of the path the ID or name of a service or check of this agent? */
bool br_consul_names_local(const struct br_http_request *request);
bool br_consul_names_member(const struct br_http_request *request);

/* The same for a service or node of the cluster. An agent that is not synced cannot deny it. */
bool br_consul_names_catalogued(const struct br_http_request *request);

/* ------------------------------------------------------------------ query.c */

/* What a source remembers of one result. All zero at first. */
struct br_source_mark {
    uint64_t index; /* must change whenever the result may have changed */
    uint64_t cursor;
    /* Clients take a new index for news of other data, so it counts although the bytes are the same. */
    bool is_signal;
    bool drifts;           /* the result depends on distances, which have no index */
    bruit_time expires_at; /* when the result changes without an event, or 0 */
    /* The changes that can alter the result. All zero stands for every change of the catalogue. */
    struct br_source_subject {
        size_t size; /* so many bytes of the request's `rest` are a name or prefix */
        bool is_exact, is_key;
    } subject;
};

/* The data behind a kind of blocking query. */
struct br_source {
    void (*update_mark)(const struct br_http_request *request, struct br_source_mark *mark);
    void (*render)(struct br_http_request *request, struct br_source_mark *mark);
    /*
     * In the place of `render`: appends a small part of the answer, and returns true after the last part or an error.
     * `*work` is NULL in the first step, and each step may get another of its requests. The answer shows the state at
     * the first step, or at a later step that updates `mark`.
     */
    bool (*step)(struct br_http_request *request, struct br_source_mark *mark, void **work);
    void (*free_work)(void *work);
};

/* Adds the headers without which Consul's clients refuse the answer to a read. */
void br_consul_add_read_headers(struct br_http_request *request, uint64_t index);

/* Answers a read with its index, at once or when its result changes. */
void br_consul_query(struct br_http_request *request, const struct br_source *source);

/* Whether a change has made results due, so that br_consul_sweep() must follow. */
bool br_consul_must_sweep(const struct br_consul *consul);

/* Answers the waiting queries whose results have changed. Returns true if its time ran out and work remains. */
bool br_consul_sweep(struct br_consul *consul);

void br_consul_free_results(struct br_consul *consul);

/* ------------------------------------------------------------------ handlers, with the variants of their routes */

/* catalog.c */
enum br_consul_view {
    BR_VIEW_SERVICES,
    BR_VIEW_SERVICE,
    BR_VIEW_NODES,
    BR_VIEW_NODE,
    BR_VIEW_NODE_SERVICES,
    BR_VIEW_HEALTH_SERVICE,
    BR_VIEW_HEALTH_CHECKS,
    BR_VIEW_HEALTH_NODE,
    BR_VIEW_HEALTH_STATE,
    BR_VIEW_NEAREST,
    BR_VIEW_EMPTY,
};
br_http_fn br_consul_get_view, br_consul_execute_query;

/* cluster.c */
br_http_fn br_consul_get_self, br_consul_get_members, br_consul_get_leader, br_consul_get_peers,
    br_consul_get_datacenters, br_consul_get_version, br_consul_get_host, br_consul_get_datacenter_coordinates;
enum br_consul_coordinates { BR_COORDINATES_OF_ALL, BR_COORDINATES_OF_NODE };
br_http_fn br_consul_get_coordinates;

/* local.c */
enum br_consul_lookup { BR_LOOKUP_BY_ID, BR_LOOKUP_BY_NAME };
enum br_consul_change {
    BR_REGISTER_SERVICE,
    BR_DEREGISTER_SERVICE,
    BR_REGISTER_CHECK,
    BR_DEREGISTER_CHECK,
    BR_MAINTAIN_SERVICE,
    BR_MAINTAIN_NODE,
};
br_http_fn br_consul_get_local_services, br_consul_get_local_checks, br_consul_get_local_service,
    br_consul_get_local_health, br_consul_change_local, br_consul_update_check;
br_http_fn br_consul_report_check; /* its variant is an enum bruit_health */
void br_consul_wake_hash_queries(struct br_consul *consul);

/* external.c; its variant is BR_REGISTER_SERVICE or BR_DEREGISTER_SERVICE */
br_http_fn br_consul_change_external;

/* kv.c */
br_http_fn br_consul_get_kv, br_consul_write_kv;

/* Makes the `changes` of registration.h, and answers once they are saved. `may_miss`: the store may lack some keys. */
void br_consul_write_records(struct br_http_request *request, json_t *changes, bool may_miss);

/* Answers a finished write. Returns true if it has more keys to delete, and br_consul_resume_deletes() must follow. */
bool br_consul_on_kv_done(struct br_consul *consul, const struct bruit_kv_done *done);
void br_consul_resume_deletes(struct br_consul *consul);

/* events.c */
br_http_fn br_consul_fire_event, br_consul_list_events;
void br_consul_on_user_event(struct br_consul *consul, struct br_agent *agent, const struct bruit_user_event *user);
void br_consul_free_events(struct br_consul *consul);

/* snapshot.c */
br_http_fn br_consul_serve_snapshot;
bool br_consul_receive_snapshot(struct br_http_request *request, struct bruit_bytes piece);
void br_consul_stop_snapshots(struct br_consul *consul);

/* operator.c and metrics.c */
enum br_consul_key_operation { BR_LIST_KEYS, BR_INSTALL_KEY, BR_USE_KEY, BR_REMOVE_KEY };
br_http_fn br_consul_join, br_consul_force_leave, br_consul_monitor, br_consul_operate_keyring, br_consul_get_metrics;

/* refusal.c: status 501. br_consul_refuse_route() takes the reason from its route. */
void br_consul_refuse(struct br_http_request *request, enum br_consul_lack lack);
br_http_fn br_consul_refuse_route;

/* Tells the log and the doctor if the key has a path that Consul would clean. Returns whether it has. */
bool br_consul_note_unclean_key(struct br_http_request *request);

/* Writes the map "unsupported" of the command `stats`, once a request was refused in this way. */
void br_consul_write_refusals(const struct br_consul *consul, bruit_time now, struct br_blob *out);

#endif
