/*
 * The catalogue: all nodes, services and checks of the cluster, arranged for reading by HTTP, DNS and metrics.
 *
 * It is an index of what the status and service modules know. Readers use the structs directly, and change nothing.
 * Pointers are valid until the next update, so keep none across a return to the loop or a write, except with
 * snapshot.h. Texts are never NULL, and come from other members: escape them.
 *
 * An *index* identifies the state of one result, for blocking queries. All come from `counter`, and none is 0.
 */
#ifndef BR_AGENT_CATALOG_CATALOG_H
#define BR_AGENT_CATALOG_CATALOG_H

#include "agent/catalog/instance.h"
#include "agent/catalog/vanished.h"
#include "base/list.h"
#include "codec/catalog/mark.h"

#include <bruit/gate.h>
#include <bruit/service.h>

#define BR_CHECK_SERF "serfHealth"

/* Further tagged addresses. */
#define BR_TAG_SOCKET_PATH BR_TAG_RESERVED "socket_path"
#define BR_TAG_REGION BR_TAG_RESERVED "region"
#define BR_TAG_ZONE BR_TAG_RESERVED "zone"

/* A member that is alive or has failed, or an external node (external.h). Serf agents are nodes too. */
struct br_catalog_node {
    const char *name;
    char id[37];                           /* a UUID derived from the name, so all agents agree on it */
    char address[BR_NODE_ADDRESS_MAX + 1]; /* an IP address; that of an external node may be any text */
    struct bruit_addr addr;                /* of gossip; IPv4 has size 4, and other texts have size 0 */
    uint64_t zone;                         /* br_zone_id(); a change moves no index */
    bool is_external;                      /* it has no serfHealth, and may have a given ID */
    bool is_failed;                        /* serfHealth is critical */
    bool is_out_of_reach;                  /* only because this agent is cut off */
    bool follows_process;                  /* private: br_service_last_follows_process() of some instance */
    enum bruit_health health;              /* the worst of `checks` */
    enum bruit_health last_health;         /* the same, if it counts as alive when out of reach */
    const struct bruit_service_pair *meta;
    const struct bruit_check *checks;              /* serfHealth, and then the checks without a service */
    struct br_catalog_instance **instances;        /* sorted by ID */
    const struct bruit_service_address *addresses; /* of an external node */
    size_t address_count, meta_count, check_count, instance_count;
    uint64_t create_index;
    uint64_t modify_index;                 /* of address and meta */
    uint64_t checks_index;                 /* of `checks` */
    uint64_t catalog_index;                /* catalog/node/NAME */
    uint64_t health_index;                 /* health/node/NAME */
    struct br_catalog_instance *own;       /* holds `meta` and `checks`; its ID is empty */
    const struct br_catalog_node *earlier; /* private: valid only for snapshots from before the last change */
};

/* The instances whose names differ at most in case. There is at least one. */
struct br_catalog_service {
    const char *name;                       /* as the first instance spells it */
    struct br_catalog_instance **instances; /* sorted by node name, then ID */
    size_t instance_count;
    uint32_t health_counts[BRUIT_HEALTH_CRITICAL + 1]; /* of the instances, by their `health` */
    uint32_t ipv4_count, ipv6_count, host_count;       /* of those with such an address; see addresses.h */
    uint64_t catalog_index;                            /* catalog/service/NAME: definitions and nodes */
    uint64_t health_index;                             /* health/service/NAME, health/checks/NAME: also checks */
};

struct br_catalog {
    const char *datacenter;
    bool is_unsynced;                     /* anything may be missing */
    bool is_name_lost;                    /* anything may be outdated: the news goes to the holder of our name */
    const struct bruit_engine *engine;    /* for br_catalog_gate(); may be NULL */
    const struct br_catalog_node *self;   /* NULL once this agent has left */
    struct br_catalog_node **nodes;       /* sorted by name, without regard to case */
    struct br_catalog_service **services; /* likewise */
    size_t node_count, service_count, check_key_count;
    uint64_t *counter;            /* borrowed; at first `index`. Others may take numbers from it too */
    uint64_t index;               /* the newest of all */
    uint64_t nodes_index;         /* catalog/nodes */
    uint64_t services_index;      /* catalog/services; checks do not move it */
    uint64_t checks_index;        /* health/state/STATE */
    uint64_t absent_index;        /* any result about a service or node that does not exist */
    uint64_t external_index;      /* of all external nodes; 0 before the first */
    uint64_t kv_cursor;           /* private: the last change of keys that was read */
    struct br_vanished *vanished; /* borrowed; hears of each service that loses its last instance. May be NULL */
    const struct br_distances *distances; /* borrowed; may be NULL */
    /* Gets the name of each service and node whose index moves. May be NULL. */
    void (*touched)(struct br_catalog *catalog, const char *name);
    struct br_alloc *alloc;             /* private: the engine's, for the records */
    struct br_address_shard *addresses; /* private: addresses.c */
    char **check_keys;                  /* private: external.c */
    struct br_list snapshots, retired;  /* private: snapshot.c; the oldest first */
};

/* bruit_gate() for an answer from the catalogue. */
static inline int br_catalog_gate(const struct br_catalog *catalog, enum bruit_read read, uint32_t flags)
{
    return catalog->engine == NULL ? 0 : bruit_gate(catalog->engine, read, (struct bruit_bytes){0}, flags);
}

/* These ignore case, and return NULL for an unknown name. Cost: a binary search. */
const struct br_catalog_service *br_catalog_find_service(const struct br_catalog *catalog, const char *name);
const struct br_catalog_node *br_catalog_find_node(const struct br_catalog *catalog, const char *name);

/* The instance with exactly this ID, or NULL. `node` may be NULL. */
const struct br_catalog_instance *br_catalog_find_instance(const struct br_catalog_node *node, const char *id);

/* The place in `services` of the first one behind `name`, which need not exist. */
size_t br_catalog_service_after(const struct br_catalog *catalog, const char *name);

/* The same in `nodes`. */
size_t br_catalog_node_after(const struct br_catalog *catalog, const char *name);

/* serfHealth of a live node. */
extern const struct bruit_check br_catalog_alive_check;

/* Whether only a cut leaves the service without an instance that is passing or has a warning. */
bool br_catalog_is_cut_from(const struct br_catalog_service *service);

/* Finds a node by its ID. Cost: linear in the nodes, if `id` has the form of one. */
const struct br_catalog_node *br_catalog_find_node_by_id(const struct br_catalog *catalog, const char *id);

/* ------------------------------------------------------------------ for the owner of the catalogue */

/* Begins empty. `datacenter` is borrowed. */
void br_catalog_init(struct br_catalog *catalog, const char *datacenter, uint64_t first_index);

/* Gives `floor` to all that has a lower index. The counter must have reached it. */
void br_catalog_raise(struct br_catalog *catalog, uint64_t floor);

/* The catalogue holds memory of the engine that it has read, so one of these must precede the end of that engine. */
void br_catalog_clear(struct br_catalog *catalog);
void br_catalog_fini(struct br_catalog *catalog);

/* Reads one member again, or all if the name is empty. Returns false if memory ran out and something is outdated. */
bool br_catalog_update(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes member);

/*
 * The same for at most `count_max` services of one member, behind the ID `after`. That is empty at first, and becomes
 * the last ID that was read, or empty again at the end and after an error. Other updates may come between two calls.
 */
bool br_catalog_update_part(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes name,
                            char after[BRUIT_SERVICE_ID_MAX + 1], size_t count_max);

/* The same for one service. The `id` NULL is all, and "" is br_catalog_update_state() of this member. */
bool br_catalog_update_record(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes member,
                              const char *id);

/* Like br_catalog_update(), but it leaves the services whose records have changed to br_catalog_update_record(). */
bool br_catalog_update_state(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes member);

/* Reads the records of external nodes that have changed. After false, br_catalog_update() of all members mends it. */
bool br_catalog_update_external(struct br_catalog *catalog, struct bruit_engine *engine);

/*
 * For a first build in steps: makes br_catalog_update_external() read only later changes, and then reads at most
 * `count_max` records behind the key `after`. That key is empty at first, and again at the end.
 */
void br_catalog_skip_external(struct br_catalog *catalog, struct bruit_engine *engine);
bool br_catalog_add_external(struct br_catalog *catalog, struct bruit_engine *engine, char after[BR_KV_KEY_MAX + 1],
                             size_t count_max);

#endif
