/*
 * The declarations shared by the files of `bruit doctor`.
 *
 *     command.c   the order of the checks, and the checks of the agent and its member list
 *     recorded.c  fetches what the agent knows already; agent/doctor evaluates it
 *     paths.c     which members answer, and over which path: datagrams in both directions, gossip, relays, TCP
 *     survey.c    the answers of all members: their keys and their views
 *     tls.c       their answers about TLS: steps, authorities and certificates
 *     outgoing.c  the revocations, lifts and signed tokens that would end with an authority
 *     new_ca.c    the steps and commands of a change to the CA that the operator has named
 *     zones.c     the zones, and notes about them
 *     report.c    the output of checks and findings
 */
#ifndef BR_CLI_DOCTOR_CHECKS_H
#define BR_CLI_DOCTOR_CHECKS_H

#include "agent/doctor/diagnosis.h"
#include "cli/command.h"
#include "cli/reports.h"

struct br_new_ca {
    const char *path; /* of -new-ca, or NULL */
    uint8_t marks[BRUIT_TLS_AUTHORITIES_MAX][BRUIT_TLS_MARK_SIZE];
    size_t count;
    uint64_t valid_from; /* in seconds since 1970 */
    bruit_time lasts;
    int step;
    bool is_checked, is_held; /* `step` is known; it must wait */
};

struct br_doctor {
    struct br_cli *cli;
    struct br_session *session;
    struct br_members members;
    struct br_diagnosis *diagnosis; /* its peers borrow from `members` */
    bool is_bruit;                  /* a Serf agent supports fewer checks */
    bool is_encrypted;              /* with a gossip key */
    bool has_silent;                /* a member does not answer, so a survey of all would wait for its timeout */
    struct br_reports reports;      /* about TLS */
    bool *is_away;                  /* owned; for each member of `reports`: it is not alive, and may return */
    struct br_new_ca new_ca;
    char uplink[BRUIT_NAME_MAX + 1]; /* its name, or empty */
    unsigned tree_levels;            /* 0: there is no uplink tree */
    size_t indirect_count;           /* the silent members that are no fault, because they are reached through others */
};

/* The checks, and reading the member list again. They return false when the session fails. */
bool br_doctor_refresh_members(struct br_doctor *doctor);
bool br_doctor_check_history(struct br_doctor *doctor);
bool br_doctor_check_paths(struct br_doctor *doctor);
bool br_doctor_check_keys(struct br_doctor *doctor);
bool br_doctor_check_tls(struct br_doctor *doctor);

/* outgoing.c: the authorities in the chain of `in_use` stay. Returns false if the agent does not list its notes. */
bool br_doctor_diagnose_outgoing(struct br_doctor *doctor, const struct br_tls_report *in_use);
#define BR_DOCTOR_NOTES_UNKNOWN "the agent does not list its revocations to this token: do not go on yet"
#define BR_DOCTOR_TOKENS_UNKNOWN "the agent does not list its signed tokens to this token: do not go on yet"
/* Points to the warnings about what would end with an authority; or is empty. */
const char *br_doctor_outgoing_hint(const struct br_doctor *doctor);
/* Without -new-ca: is `bruit token sign` due? With it: how many tokens need that? Both -1 if the agent does not say. */
int br_doctor_diagnose_outgoing_tokens(struct br_doctor *doctor, const struct br_tls_report *in_use);
int br_doctor_count_unsigned_tokens(struct br_doctor *doctor);
/*
 * Warns of the tokens that only a dropped CA has signed. Returns whether a removal is among them, which a host that
 * lacks it can no longer learn.
 */
bool br_doctor_diagnose_dropped_tokens(struct br_doctor *doctor);

/* tls.c: NULL unless the member is alive and has TLS on. */
const struct br_tls_report *br_doctor_report_with_tls(const struct br_reports *reports, size_t index);

/* new_ca.c. Reading returns false after an error message. */
bool br_doctor_read_new_ca(struct br_doctor *doctor);
bool br_doctor_is_new_ca(const struct br_doctor *doctor, const uint8_t *authority);
/* The texts are empty, or say why a step that shuts members out must wait, and why new certificates must. */
void br_doctor_check_new_ca(struct br_doctor *doctor, const char *obstacle, const char *distrust);
void br_doctor_report_new_ca(struct br_doctor *doctor);

bool br_doctor_check_views(struct br_doctor *doctor);
bool br_doctor_check_store(struct br_doctor *doctor);

/* Prints the line of a finished check. Returns true, which the check can return. */
enum br_check { BR_CHECK_OK, BR_CHECK_WRONG, BR_CHECK_WAIT, BR_CHECK_SKIPPED };
bool br_doctor_report_check(struct br_doctor *doctor, const char *name, enum br_check result, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* Prints a note, and adds it to "notes". */
void br_doctor_report_note(struct br_doctor *doctor, const char *id, struct br_blob *who, const char *what);

/* paths.c: the note about the uplink tree, if there is one. */
void br_doctor_report_tree(struct br_doctor *doctor);

/* zones.c: writes "zones", and begins "notes". */
void br_doctor_report_zones(struct br_doctor *doctor);

/* Ends the list of checks, and writes the zones, and all findings with their meaning and advice. */
void br_doctor_report_findings(struct br_doctor *doctor);

#endif
