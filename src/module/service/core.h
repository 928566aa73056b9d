/*
 * The state of the service module (docs/internals/decisions/0014-services.md). Each service is one record in replicated
 * state:
 *
 *     key     BR_KV_RESERVED, u8 size of the member's name, that name, the service's ID
 *     value   u8 version (1), u64 seal, the service (codec/service.h), u32 life of the member
 *
 * The seal is the hash of the key XOR the writer's actor. So a record that another member copies or restores is void.
 *
 *     own.c      our services, and the repair of our records
 *     read.c     the services of all members, and which of them changed
 *     presence.c whether the services of a member count: failures, restarts, and cuts
 *     unheard.c  the members that a cut has hidden, until each has answered
 *     absences.c the table that presence.c keeps
 *     renewal.c  which records of a member an earlier process has written
 *     cut.c      when a cut begins and ends, and whom it hides
 *     grace.c    tells newcomers whose services are in their grace, and whose are critical
 *     tied.c     services that end with the process of their member
 *     module.c   hooks, and the removal of records whose member is gone
 *     verify.c   the whole-structure check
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
#include "module/remembered.h"

#include <bruit/status.h>

#define BR_SERVICE_VERSION 1
#define BR_SERVICE_HEAD_SIZE 9

/* With more changed members than this, the program is told to read all. */
#define BR_SERVICE_CHANGES_MAX 64

/* A comparison begins within a second of a member's return. This bounds the wait if it fails, or if there are none. */
#define BR_SERVICE_STALE_MAX (3 * BRUIT_SECOND)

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
    enum bruit_health member_health, member_last_health;
    void *lists; /* owned; of `service` */
    size_t lists_size;
    char ended_id[sizeof BR_SERVICE_ENDED_PREFIX + BRUIT_SERVICE_ID_MAX];
    bool has_skipped; /* a record, for lack of memory */
    struct br_buf *changed[BR_SERVICE_CHANGES_MAX];     /* owned; names of members */
    struct br_buf *changed_ids[BR_SERVICE_CHANGES_MAX]; /* owned; for each of them, or NULL for "any" */
    uint32_t changed_count;
    struct br_buf *taken; /* owned; the name that the program holds */
    struct br_buf *taken_ids;
};

/* presence.c has the transitions. Only a sweep ends the last two. */
enum br_absence_phase {
    BR_ABSENCE_GRACE,
    BR_ABSENCE_RETURNED,
    BR_ABSENCE_RENEWING,
    BR_ABSENCE_UNHEARD,
    BR_ABSENCE_STALE,
    BR_ABSENCE_DOWN,
    BR_ABSENCE_UNKNOWN,
    BR_ABSENCE_UNREACHED
};

/* What we knew of a member's process when it failed. That tells its records from those of a successor. */
struct br_ended_process {
    uint64_t horizon; /* records that name no life are old up to this stamp, until the phase's `until` */
    uint32_t life;    /* 0: unknown */
};

struct br_absence {
    struct br_buf *name; /* owned */
    bruit_time until;    /* the end of the phase, or BRUIT_NEVER */
    bruit_time life_due; /* while RENEWING: when we stop waiting to learn its life; BRUIT_NEVER once we know it */
    struct br_ended_process ended;
    bruit_time witnessed_at; /* when witnesses confirmed its failure; 0 if they have not */
    bruit_time orphan_since; /* when a sweep first found that its records may go; 0 if the last one has not */
    bruit_time record_at;    /* when a record of the member last came during this absence, or 0 */
    bruit_time outlived_at;  /* when a record showed that it has run after the end that we know, or 0 */
    bool has_crashed;
    bool is_belief;        /* only our own side of a cut has taken it for failed */
    bool is_adopted;       /* in GRACE only by the word of a peer */
    bool is_cause_awaited; /* while DOWN: its services would have got a grace, had the verdict named a crash */
    uint8_t phase;       /* enum br_absence_phase */
    bool was_out_of_reach; /* during the present cut, and it has not returned since */
    bool is_back_from_cut; /* from RENEWING to STALE: a cut had hidden it, so we saw no end of its services */
};

struct br_services {
    struct bruit_host *host;
    struct br_alloc *alloc;
    struct br_kv *kv;
    struct br_buf **own; /* owned; the values that our records should have, sorted by ID */
    uint32_t own_count, own_capacity;
    struct br_service_reader *reader; /* owned, or NULL */
    struct br_absence *absences;      /* owned; sorted by name */
    uint32_t absence_count, absence_capacity;
    bruit_time met_at;      /* of our first sync with another member, or BRUIT_NEVER */
    bruit_time woke_at, slept; /* the end of our last stall, and its length (grace.c) */
    bruit_time cut_since;   /* BRUIT_NEVER: we are not cut off */
    bruit_time cut_until;   /* BRUIT_NEVER while the status module says that we are */
    bruit_time repair_at, repair_allowed_at, sweep_at, review_at;
    bruit_time ask_at;      /* no member is asked for its life before this */
    bruit_time stale_since; /* no STALE absence began earlier; BRUIT_NEVER: there is none */
    bruit_time hold_until; /* of bruit_service_hold(), or 0 */
    uint32_t write_count;  /* may wrap */
    bool awaits_sync;      /* a RENEWING absence waits for our first records, so a review must follow them */
    bool is_leaving;
    bool is_ending;        /* our process stops, so it takes no tied services */
    bool is_unannounced;   /* we wrote while no peer could hear it */
    bool is_unhealthy;     /* a check in the member's own record does not pass */
    bool is_withdrawn;     /* that record does not fit either, so our services stay unpublished */
    bool is_writing;       /* the change that the store reports is our own */
    bool is_tracking;      /* `changed` is complete; otherwise any member may have changed */
    bool must_notify;      /* the next change emits an event */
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

void br_service_key_make(struct br_service_key *key, struct bruit_bytes member, const char *id);

/* Returns the member of a reserved key, and sets `id`. Both are empty if the key is malformed. */
struct bruit_bytes br_service_key_split(struct bruit_bytes key, struct bruit_bytes *id);

/* Moves `key` to the next record of `member` (empty: of any). Start with key->size 0. Returns false at the end. */
bool br_service_key_next(const struct br_services *services, struct bruit_bytes member,
                         struct br_service_key *key);

/* The encoded service in the newest sealed value of a key, preferably of the member's life; empty if there is none. */
struct bruit_bytes br_service_record(const struct br_services *services, struct bruit_bytes key);
/* Whether a key of the member has several values, so that its life may decide which one is read. */
bool br_service_has_concurrent(const struct br_services *services, struct bruit_bytes name);

/* False while our name is another's, or may be. Writes then fail, and the repair that they ask for waits. */
bool br_service_may_write(const struct br_services *services);

/* Deletes a record, if it exists. Returns whether it is gone. */
bool br_service_delete(struct br_services *services, struct bruit_bytes key);

/* We have taken over the life of our predecessor, which our records must name. */
void br_service_follow_own_life(struct br_services *services);

/* Makes the records under our name equal to `own`: now, or soon. */
void br_service_repair(struct br_services *services);
void br_service_repair_soon(struct br_services *services);

/* Anything about the member may have changed; or only one record. */
void br_service_note_change(struct br_services *services, struct bruit_bytes member);
void br_service_note_record(struct br_services *services, struct bruit_bytes member, struct bruit_bytes id);
void br_service_note_all_changed(struct br_services *services);

/* presence.c: what the hooks report, and its timer `review_at`. */
void br_service_follow_member(struct br_services *services, bruit_node node, uint32_t changes);
bool br_service_is_minority(const struct br_services *services); /* unheard.c; also after cut_off_timeout */
void br_service_follow_dismissal(void *self, struct bruit_bytes name); /* for br_host_set_on_dismissal() */
void br_service_follow_answer(void *self, bruit_node node); /* unheard.c; for br_host_set_on_reached() */
void br_service_follow_process(struct br_services *services, bruit_node node);
void br_service_follow_record(struct br_services *services, struct bruit_bytes name);
void br_service_review_presence(struct br_services *services);
bruit_time br_service_review_deadline(const struct br_services *services);

/* The member has not left. */
enum bruit_presence br_service_presence(const struct br_services *services,
                                        const struct bruit_status_member *member);

/* Whether the member's process has crashed, and we know of no other yet. Only for a member that is present. */
bool br_service_is_between_processes(const struct br_services *services, struct bruit_bytes name);

/* A peer keeps the services of this failed member for the time `left`. */
void br_service_adopt_grace(struct br_services *services, const struct br_remembered *member, bruit_time left,
                            struct br_ended_process ended);

/* A peer shows the services of this member as critical since that process has ended. */
void br_service_adopt_outage(struct br_services *services, struct bruit_bytes name, struct br_ended_process ended);

/* Whether we can tell a newcomer the same. */
bool br_service_knows_outage(const struct br_services *services, const struct br_absence *absence);

/* grace.c: hooks of the module. */
int br_service_export_graces(void *self, struct bruit_document *document, const char *key, bool join);
void br_service_merge_graces(void *self, const struct bruit_document *document, bool join, bool active);
void br_service_note_stall(struct br_services *services, bruit_time gap);

/* tied.c */
bool br_service_is_tied(struct bruit_bytes record);
bool br_service_has_tied(const struct br_services *services, struct bruit_bytes name);

/* Gives the reader's tied service a critical check if its process has ended. Its lists have room for one. */
void br_service_judge_tie(struct br_services *services, struct bruit_bytes name);

/* own.c: removes our tied services, because our process is about to end. */
void br_service_end_own_process(struct br_services *services);

/* For a sweep: whether the records of a failed or unknown member may go. An unknown one's time begins now. */
bool br_service_is_given_up(struct br_services *services, struct bruit_bytes name, enum bruit_status status);
/* A record has come of a member that has failed or left, or that we do not list. */
void br_service_spare_later_process(struct br_services *services, struct bruit_bytes name);
/* Notes what a sweep has found. Returns for how long sweeps have found this member's records to be orphans. */
bruit_time br_service_note_orphan(struct br_services *services, struct bruit_bytes name, bool is_orphan);
void br_service_prune_absences(struct br_services *services);

void br_service_absences_fini(struct br_services *services);
void br_service_own_fini(struct br_services *services);
void br_service_reader_fini(struct br_services *services);

/* verify.c: asserts, and returns how many items it has visited. */
size_t br_services_verify(const struct br_services *services);

#endif
