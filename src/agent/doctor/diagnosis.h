/*
 * The faults of a cluster, and the rules that find them in the RPC answers of one agent.
 *
 * Nothing here sends a packet. The agent uses these rules alone, for /v1/bruit/doctor. `bruit doctor` also tests the
 * network (cli/doctor).
 */
#ifndef BR_AGENT_DOCTOR_DIAGNOSIS_H
#define BR_AGENT_DOCTOR_DIAGNOSIS_H

#include "base/check.h"
#include "base/expiry.h"
#include "text/json.h"
#include "text/reply.h"

/* In the order of the report: the most serious first. */
enum br_fault {
    BR_FAULT_TLS_EXPIRED,
    BR_FAULT_TLS_MODE,
    BR_FAULT_TLS_SHUT_OUT,
    BR_FAULT_OWN_KEY,
    BR_FAULT_NAT,
    BR_FAULT_ADVERTISE,
    BR_FAULT_ALONE,
    BR_FAULT_OWN_ADDRESS,
    BR_FAULT_CUT_OFF,
    BR_FAULT_MINORITY,
    BR_FAULT_NO_UDP_HERE,
    BR_FAULT_ADDRESS,
    BR_FAULT_NO_UDP,
    BR_FAULT_NO_TREE,
    BR_FAULT_SILENT,
    BR_FAULT_NO_PATH,
    BR_FAULT_ONE_WAY_OUT,
    BR_FAULT_ONE_WAY_IN,
    BR_FAULT_NO_LINK,
    BR_FAULT_MTU,
    BR_FAULT_NAMES,
    BR_FAULT_DISK,
    BR_FAULT_RELOAD,
    BR_FAULT_TLS_FILES,
    BR_FAULT_HTTPS_EXPIRED,
    BR_FAULT_HTTPS_CRL,
    BR_FAULT_STORE_FULL,
    BR_FAULT_UNPUBLISHED,
    BR_FAULT_STORE_BEHIND,
    BR_FAULT_FEEDS_FULL,
    BR_FAULT_TOPIC_LAG,
    BR_FAULT_CLOCK,
    BR_FAULT_FORK,
    BR_FAULT_UNSYNCED,
    BR_FAULT_HELD_BACK,
    BR_FAULT_STARVED,
    BR_FAULT_KEYS,
    BR_FAULT_VIEWS,
    BR_FAULT_STRANGERS,
    BR_FAULT_LEAVING,
    BR_FAULT_FAILED,
    BR_FAULT_FLAPPING,
    BR_FAULT_TLS_EXPIRING,
    BR_FAULT_HTTPS_EXPIRING,
    BR_FAULT_STORE_FILLING,
    BR_FAULT_JOURNAL,
    BR_FAULT_TLS_OUTDATED,
    BR_FAULT_TLS_TRIAL,
    BR_FAULT_TLS_REFUSAL,
    BR_FAULT_TLS_STEP,
    BR_FAULT_TLS_NAME,
    BR_FAULT_TLS_AUTHORITIES,
    BR_FAULT_TLS_OUTGOING,
    BR_FAULT_TLS_RETURNING,
    BR_FAULT_TLS_SHARED,
    BR_FAULT_TLS_UNSTORED,
    BR_FAULT_TLS_FULL,
    BR_FAULT_TLS_TAMPERED,
    BR_FAULT_LINK_STALLED,
    BR_FAULT_DIALS_OUT,
    BR_FAULT_TOPIC_MEMORY,
    BR_FAULT_STOPPED_READER,
    BR_FAULT_HTTP_MEMORY,
    BR_FAULT_SUSPENDED,
    BR_FAULT_TOKENS_UNTRUSTED,
    BR_FAULT_TOKENS_OUTGOING,
    BR_FAULT_SERVICE_DOWN,
    BR_FAULT_LOOPBACK_ONLY,
    BR_FAULT_NO_RECURSOR,
    BR_FAULT_SILENT_RECURSOR,
    BR_FAULT_SPARE_KEYS,
    BR_FAULT_UNSUPPORTED,
    BR_FAULT_PUBLIC_SOURCE,
    BR_FAULT_OPEN_RPC,
    BR_FAULT_OPEN_HTTP,
    BR_FAULT_PLACEHOLDER,
    BR_FAULT_OLD_MARK,
    BR_FAULT_UNAPPLIED,
    BR_FAULT_NO_EFFECT,
    BR_FAULT_UNRUN_CHECK,
    BR_FAULT_WEIGHT,
    BR_FAULT_COUNT
};

struct br_fault_text {
    const char *id;   /* for scripts */
    const char *what; /* follows the names of the affected members */
    const char *means, *advice;
};
extern const struct br_fault_text br_faults[BR_FAULT_COUNT];

/* The operator may have chosen this state, or it is over, so the agent counts as healthy. */
static inline bool br_fault_is_warning(int fault)
{
    return fault >= BR_FAULT_FLAPPING;
}

/* A member, and what the checks have learnt about it. */
struct br_doctor_peer {
    struct bruit_bytes name, status; /* borrowed */
    char address[BRUIT_ADDR_TEXT_MAX];
    char cause[160]; /* of its failure, with the evidence; or empty */
    uint64_t faults; /* one bit for each fault that was reported for it */
    uint8_t paths;   /* over which it has answered; see cli/doctor/paths.c */
    bool was_tcp_tried;
    bool is_indirect;       /* it does not answer the agent itself, but an uplink tree vouches for it */
    unsigned changed_ports; /* how often lately its pings came from another port than it advertises */
    bool has_failed, has_returned, has_flapped; /* in the last minutes */
    bool has_conflict;                          /* about its name, which has not changed hands since */
};

/* Start with all zero. */
struct br_diagnosis {
    struct br_doctor_peer *peers; /* owned, sorted by name */
    size_t peer_count;
    struct br_doctor_peer *self; /* the asked agent */
    bool is_isolated;            /* no other member answers */
    bool is_only_member;         /* no other counts as out of reach, so its network explains no failure */
    bool has_unreadable_input;   /* the agent recently got messages that none of its keys opens */
    bool has_tls;                /* between members, at any step */
    bool requires_tls;           /* so the gossip key is not used */
    bool is_revoked;             /* the agent says so of itself */
    char tls_caller[160];        /* the latest recorded line about TLS at a port without it; or empty */
    struct br_doctor_finding {
        struct br_blob subjects; /* the first few affected members, keys or messages */
        struct br_blob details;  /* lines about single subjects, each with its newline */
        unsigned count;
    } findings[BR_FAULT_COUNT];
};

void br_diagnosis_release(struct br_diagnosis *diagnosis);

/* Replaces the peers, and takes over the array. The caller then sets `self`. */
void br_diagnosis_set_peers(struct br_diagnosis *diagnosis, struct br_doctor_peer *peers, size_t count);

/* Returns NULL if the agent does not list this member. */
struct br_doctor_peer *br_diagnosis_find_peer(const struct br_diagnosis *diagnosis, struct bruit_bytes name);

bool br_doctor_peer_is(const struct br_doctor_peer *peer, const char *status);

/* Looks at the tag "weight" of a live member. Serf and release 0.7 let any text be set. */
void br_diagnose_weight(struct br_diagnosis *diagnosis, struct bruit_bytes member, struct bruit_bytes weight);

/* Record that a fault affects a formatted subject, or a member. A member counts once for each fault. */
void br_diagnosis_add(struct br_diagnosis *diagnosis, enum br_fault fault, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void br_diagnosis_add_peer(struct br_diagnosis *diagnosis, enum br_fault fault, struct br_doctor_peer *peer);

/* The number of different faults found so far, without warnings. */
unsigned br_diagnosis_count(const struct br_diagnosis *diagnosis);

/* These evaluate the answers to `stats` (the first five), to `why` for all members, and to `kv-stat`. */
void br_diagnose_join(struct br_diagnosis *diagnosis, struct br_reply stats);
void br_diagnose_network(struct br_diagnosis *diagnosis, struct br_reply stats);
void br_diagnose_setup(struct br_diagnosis *diagnosis, struct br_reply stats);
void br_diagnose_topics(struct br_diagnosis *diagnosis, struct br_reply stats);
void br_diagnose_tls(struct br_diagnosis *diagnosis, struct br_reply stats);
void br_diagnose_history(struct br_diagnosis *diagnosis, struct br_reply why);
void br_diagnose_store(struct br_diagnosis *diagnosis, struct br_reply stat);
/* Evaluates the answer to `service-list`. */
void br_diagnose_services(struct br_diagnosis *diagnosis, struct br_reply list);
/* The part of br_diagnose_tls() about the latest refusal. It replaces the result of an earlier call. */
void br_diagnose_refusal(struct br_diagnosis *diagnosis, struct br_reply stats);
/* Judges the time until the certificate of another member expires. `notice_seconds` is 0 if it has not told that. */
void br_diagnose_expiry(struct br_diagnosis *diagnosis, struct bruit_bytes name, uint64_t seconds_left,
                        uint64_t notice_seconds);
/* Does this answer to `kv-stat` show a store that is fetching keys? A full store is behind too, but for good. */
bool br_store_is_fetching(struct br_reply stat);

/* Replaces symptoms by their cause, completes the subjects, and writes "healthy" and "findings". Call it once. */
void br_diagnosis_conclude(struct br_diagnosis *diagnosis, struct br_json *json);

#endif
