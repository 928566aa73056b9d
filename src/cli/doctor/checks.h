/*
 * The declarations shared by the files of `bruit doctor`.
 *
 *     command.c   the order of the checks, and the checks of the agent and its member list
 *     history.c   what the agent recorded in the last minutes (agent/log/recorder.h)
 *     paths.c     which members answer, and over which path: datagrams in both directions, gossip, relays, TCP
 *     survey.c    the answers of all members: their keys and their views
 *     store.c     the agent's key-value store: its disk, its limits, and the clocks of the members
 *     faults.c    all possible faults, with their meaning and what to do
 *     report.c    the output of checks and findings
 */
#ifndef BR_CLI_DOCTOR_CHECKS_H
#define BR_CLI_DOCTOR_CHECKS_H

#include "cli/command.h"
#include "cli/member.h"

/* In the order of the report: the most serious first. */
enum br_fault {
    BR_FAULT_OWN_KEY,
    BR_FAULT_ALONE,
    BR_FAULT_OWN_ADDRESS,
    BR_FAULT_CUT_OFF,
    BR_FAULT_NO_UDP_HERE,
    BR_FAULT_ADDRESS,
    BR_FAULT_NO_UDP,
    BR_FAULT_SILENT,
    BR_FAULT_ONE_WAY_OUT,
    BR_FAULT_ONE_WAY_IN,
    BR_FAULT_NAMES,
    BR_FAULT_DISK,
    BR_FAULT_STORE_FULL,
    BR_FAULT_CLOCK,
    BR_FAULT_STARVED,
    BR_FAULT_KEYS,
    BR_FAULT_VIEWS,
    BR_FAULT_STRANGERS,
    BR_FAULT_LEAVING,
    BR_FAULT_FAILED,
    BR_FAULT_COUNT
};

struct br_fault_text {
    const char *id;   /* for scripts */
    const char *what; /* follows the names of the affected members */
    const char *means, *advice;
};
extern const struct br_fault_text br_faults[BR_FAULT_COUNT];

/* What the checks have learnt about one member. */
struct br_doctor_peer {
    const struct br_member *member;
    uint32_t faults; /* one bit for each fault that was reported for it */
    uint8_t paths;   /* over which it has answered; see paths.c */
    bool was_tcp_tried;
    bool has_failed, has_returned; /* in the last minutes */
};

struct br_doctor {
    struct br_cli *cli;
    struct br_session *session;
    struct br_members members;
    struct br_doctor_peer *peers; /* one for each of `members` */
    struct br_doctor_peer *self;  /* the asked agent */
    bool is_bruit;                /* a Serf agent supports fewer checks */
    bool is_encrypted;
    bool is_isolated;          /* no other member answers */
    bool has_unreadable_input; /* the agent recently got messages that none of its keys opens */
    bool has_silent;           /* a member does not answer, so a survey of all would wait for its timeout */
    struct br_doctor_finding {
        struct br_blob subjects; /* the first few affected members, keys or messages */
        unsigned count;
    } findings[BR_FAULT_COUNT];
};

/* The checks, and reading the member list again. They return false when the session fails. */
bool br_doctor_refresh_members(struct br_doctor *doctor);
bool br_doctor_check_history(struct br_doctor *doctor);
bool br_doctor_check_paths(struct br_doctor *doctor);
bool br_doctor_check_keys(struct br_doctor *doctor);
bool br_doctor_check_views(struct br_doctor *doctor);
bool br_doctor_check_store(struct br_doctor *doctor);

/* Returns NULL if the agent does not list this member. */
struct br_doctor_peer *br_doctor_find_peer(const struct br_doctor *doctor, struct bruit_bytes name);

/* Record that a fault affects a formatted subject, or a member. A member counts once for each fault. */
void br_doctor_add_finding(struct br_doctor *doctor, enum br_fault fault, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void br_doctor_add_peer_finding(struct br_doctor *doctor, enum br_fault fault, struct br_doctor_peer *peer);

/* The number of different faults found so far. */
unsigned br_doctor_count_faults(const struct br_doctor *doctor);

/* Prints the line of a finished check. Returns true, which the check can return. */
enum br_check { BR_CHECK_OK, BR_CHECK_WRONG, BR_CHECK_SKIPPED };
bool br_doctor_report_check(struct br_doctor *doctor, const char *name, enum br_check result,
                            const char *format, ...) __attribute__((format(printf, 4, 5)));

/* Ends the list of checks, and writes all findings with their meaning and advice. */
void br_doctor_report_findings(struct br_doctor *doctor);

#endif
