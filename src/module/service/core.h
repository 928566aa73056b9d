/*
 * The state of the service module (docs/internals/decisions/0014-services.md). Each service is one record in replicated
 * state:
 *
 *     key     BR_KV_RESERVED, u8 size of the member's name, that name, the service's ID
 *     value   u8 version (1), u64 seal, the service (codec/service.h), u32 life of the member
 *
 * The seal is the hash of the key XOR the writer's actor. So a record that another member copies or restores is void.
 *
 *     own.c        our services, and the repair of our records
 *     read.c       the services of all members, and which of them changed
 *     names.c      the index of services by name, and which names changed
 *     marks.c      the marks of maintenance that apply to a node or an instance
 *     external.c   the services of external nodes, which are ordinary keys
 *     presence.c   whether the services of a member count: failures, restarts, and partitions
 *     partition.c  when a partition begins and ends, and whom it hides
 *     tied.c       services that end with the process of their member
 *     module.c     hooks, and the removal of records whose member is gone
 *     verify.c     the whole-structure check
 *
 * In identifiers, a *cut* is a partition, a *life* is a run ID, and a *tied* service is bound to its member's
 * process.
 */
#ifndef BR_MODULE_SERVICE_CORE_H
#define BR_MODULE_SERVICE_CORE_H

#include "base/buf.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/time.h"
#include "codec/service.h"
#include "module/host.h"
#include "module/kv/reserved.h"
#include "module/service_cursor.h"
#include "module/service_external.h"
#include "module/service_marks.h"

#include <bruit/status.h>

#define BR_SERVICE_VERSION 1

/* With more changed members than this, the program is told to read all. */
#define BR_SERVICE_CHANGES_MAX 64

/* A copy of a key, which stays valid while the store changes. */
struct br_service_key {
    size_t size;
    uint8_t bytes[BR_KV_KEY_MAX];
};

/* With the ID of a tied service, the ID of the check that says that its process has ended. */
#define BR_SERVICE_ENDED_PREFIX "_process:"

/* Allocated by the first read. */
struct br_service_reader {
    struct br_service_key key;
    struct bruit_instance instance;
    struct bruit_service service;
    const uint8_t *encoded;             /* `service` in the store; NULL if we have added a check to it */
    struct br_external_space *external; /* owned; allocated for the first external instance */
    enum bruit_health member_health, member_last_health;
    void *lists; /* owned; of `service` */
    size_t lists_size;
    char ended_id[sizeof BR_SERVICE_ENDED_PREFIX + BRUIT_SERVICE_ID_MAX];
    bool has_skipped;                                   /* a record, for lack of memory */
    struct br_buf *changed[BR_SERVICE_CHANGES_MAX];     /* owned; names of members */
    struct br_buf *changed_ids[BR_SERVICE_CHANGES_MAX]; /* owned; for each of them, or NULL for "any" */
    uint32_t changed_count;
    struct br_buf *taken; /* owned; the name that the program holds */
    struct br_buf *taken_ids;
};

/* A member that is away, or that is back and whose records cannot be trusted yet. */
struct br_absence {
    struct br_buf *name;    /* owned */
    bruit_time grace_until; /* 0: its services have turned critical; BRUIT_NEVER: it is back in time */
    bruit_time sweep_from;  /* a sweep may delete its records from then on; BRUIT_NEVER: no sweep has seen it yet */
    bruit_time timeout;     /* our reconnect_timeout for the member, which may be unlisted by the first sweep */
    uint32_t life;          /* the run ID of the process that has ended; 0: unknown */
};

struct br_services {
    struct bruit_host *host;
    struct br_alloc *alloc;
    struct br_kv *kv;
    struct br_service_listener listener;
    struct br_buf **own; /* owned; the values that our records should have, sorted by ID */
    uint32_t own_count, own_capacity;
    struct br_service_reader *reader; /* owned, or NULL */
    struct br_service_names *names;   /* owned, or NULL */
    struct br_absence *absences;      /* owned; sorted by name */
    uint32_t absence_count, absence_capacity;
    bruit_time grace;     /* of bruit_service_set_grace() */
    bruit_time cut_since; /* the beginning of the partition; BRUIT_NEVER: there is none */
    bruit_time cut_until; /* its end; BRUIT_NEVER while bruit_is_cut_off() */
    bruit_time repair_at, repair_allowed_at, sweep_at, review_at;
    bruit_time hold_until; /* of bruit_service_hold(), or 0 */
    uint32_t write_count;  /* may wrap */
    uint8_t catalog_keys;  /* for br_service_catalog_keys() */
    bool has_met_capitals; /* in the name of some member */
    bool is_leaving;
    bool is_ending;         /* our process stops, so it takes no tied services */
    bool is_unannounced;    /* we wrote while no peer could hear it */
    bool is_unhealthy;      /* a check in the member's own record does not pass */
    bool is_withdrawn;      /* the store has no room for that record, so we publish no service */
    bool is_writing;        /* the change that the store reports is our own */
    bool is_tracking;       /* `changed` is complete; otherwise any member may have changed */
    bool is_tracking_names; /* the same for the changed names of `names` */
    bool must_notify;       /* the next change emits an event */
};

static inline struct bruit_bytes br_service_key_bytes(const struct br_service_key *key)
{
    return br_bytes(key->bytes, key->size);
}

static inline struct bruit_bytes br_service_own_name(const struct br_services *services)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    return bruit_member_name(engine, bruit_member_self(engine));
}

/* Copies a node's name as a C string. Returns false if it would pass for another name. */
static inline bool br_service_name_text(struct bruit_bytes name, char out[BRUIT_NAME_MAX + 1])
{
    if (name.size > BRUIT_NAME_MAX)
        return false;
    if (name.size > 0)
        memcpy(out, name.data, name.size);
    out[name.size] = 0;
    return strlen(out) == name.size;
}

void br_service_key_make(struct br_service_key *key, struct bruit_bytes member, const char *id);

/* Returns the member of a reserved key, and sets `id`. Both are empty if the key is malformed. */
struct bruit_bytes br_service_key_split(struct bruit_bytes key, struct bruit_bytes *id);

/* Moves `key` to the next record of `member` (empty: of any). Start with key->size 0. Returns false at the end. */
bool br_service_key_next(const struct br_services *services, struct bruit_bytes member, struct br_service_key *key);

/* The same for the stems of external nodes, and then for those records. */
bool br_service_key_or_stem_next(struct br_services *services, struct bruit_bytes node, struct br_service_key *key);

/* The encoded service in the newest value of a key whose seal is valid; empty if there is none. A value with the
 * member's present run ID is preferred. */
struct bruit_bytes br_service_record(const struct br_services *services, struct bruit_bytes key);
/* Does a record of the member have several values? Then a new run ID may change which one is read. */
bool br_service_has_concurrent(const struct br_services *services, struct bruit_bytes name);

/* False while another process holds our name, or may hold it. Writes then fail, and the repair of our records
 * waits. */
bool br_service_may_write(const struct br_services *services);

/* Deletes a record, if it exists. Returns whether it is gone. */
bool br_service_delete(struct br_services *services, struct bruit_bytes key);

/* We have taken over the run ID of our predecessor. Our records must be written again with it. */
void br_service_follow_own_life(struct br_services *services);

/* Makes the records under our name equal to `own`: now, or soon. */
void br_service_repair(struct br_services *services);
void br_service_repair_soon(struct br_services *services);

/* Anything about the member may have changed; or only one record. */
void br_service_note_change(struct br_services *services, struct bruit_bytes member);
void br_service_note_record(struct br_services *services, struct bruit_bytes member, struct bruit_bytes id);
void br_service_note_all_changed(struct br_services *services);
/* The same for an external node. With an empty `service`, any of its services may have changed. */
void br_service_note_external(struct br_services *services, const struct br_external_path *path);

/* names.c. A record has changed; with an empty `id` anything about the member, and with an empty `member` anything. */
void br_service_names_note(struct br_services *services, struct bruit_bytes member, struct bruit_bytes id);
void br_service_names_note_external(struct br_services *services, const struct br_external_path *path);
/* Builds the index, or reads the changes into it. Call it before a lookup. */
void br_service_names_update(struct br_services *services);
/* As br_service_key_or_stem_next(), but passes over records that the index knows to have another name. */
bool br_service_key_next_named(struct br_services *services, struct bruit_bytes name, struct br_service_key *key);
void br_service_names_drop(struct br_services *services);
size_t br_service_names_verify(const struct br_services *services);

/* marks.c. Which kinds of keys the store has, so that a cluster without them looks none up. */
enum { BR_KEYS_NODE_MARKS = 1, BR_KEYS_TAG_MARKS = 2, BR_KEYS_EXTERNAL = 4, BR_KEYS_CHANGED = 8 };
uint8_t br_service_catalog_keys(struct br_services *services);
/* Notes the change of each member that this key is a mark of. */
void br_service_follow_mark(struct br_services *services, struct bruit_bytes key);

/* external.c, which explains stems. Returns false if no key can be that long. */
bool br_service_stem_make(struct br_service_key *stem, const char *node, const char *id);
/* As br_service_key_next(). */
bool br_service_stem_next(struct br_services *services, struct bruit_bytes node, struct br_service_key *stem);
/* The name of the service. Empty for a node, and if the record is malformed or gone. */
struct bruit_bytes br_service_external_name(const struct br_services *services, struct bruit_bytes stem);
/* Is there a member of exactly this name that has not left? */
bool br_service_is_listed(const struct br_services *services, struct bruit_bytes name);
bool br_service_has_external_node(const struct bruit_engine *engine, struct bruit_bytes node);
/* Makes the reader's instance from the stem in its `key`. Returns false if that shows none. */
bool br_service_read_external(struct br_services *services);

/* presence.c: what the hooks report, and its timer `review_at`. */
void br_service_follow_member(struct br_services *services, bruit_node node, uint32_t changes);
void br_service_follow_dismissal(void *self, struct bruit_bytes name); /* for br_host_set_on_dismissal() */
void br_service_follow_process(struct br_services *services, struct bruit_bytes name);
void br_service_review_presence(struct br_services *services);

struct br_absence *br_service_find_absence(const struct br_services *services, struct bruit_bytes name);
/* Finds one, or adds one without a grace. NULL without memory: the member's status alone then decides. */
struct br_absence *br_service_note_absence(struct br_services *services, struct bruit_bytes name);

/* Whether the services of a member count. Do not call it for a member that has left. */
enum bruit_presence br_service_presence(const struct br_services *services, const struct bruit_status_member *member);

/* partition.c */
bool br_service_partition_hides(const struct br_services *services, const struct bruit_status_member *member);
void br_service_follow_partition(struct br_services *services);
/* Ends the healing time of a partition early when all members are in reach, and none has failed. */
void br_service_follow_return(struct br_services *services);
/* Ends a partition whose time is over. */
void br_service_review_partition(struct br_services *services);

/* tied.c */
bool br_service_is_tied(struct bruit_bytes record);
bool br_service_has_tied(const struct br_services *services, struct bruit_bytes name);

/* Gives the reader's tied service a critical check if its process has ended. Its lists have room for one. */
void br_service_judge_tie(struct br_services *services, struct bruit_bytes name);

/* own.c: removes our tied services, because our process is about to end. */
void br_service_end_own_process(struct br_services *services);

void br_service_absences_fini(struct br_services *services);
void br_service_own_fini(struct br_services *services);
void br_service_reader_fini(struct br_services *services);

/* verify.c: asserts, and returns how many items it has visited. */
size_t br_services_verify(const struct br_services *services);

#endif
