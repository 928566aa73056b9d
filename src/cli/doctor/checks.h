/*
 * The declarations shared by the files of `bruit doctor`.
 *
 *     command.c   the order of the checks, and the checks of the agent and its member list
 *     recorded.c  fetches what the agent knows already; agent/doctor evaluates it
 *     paths.c     which members answer, and over which path: datagrams in both directions, gossip, relays, TCP
 *     survey.c    the answers of all members: their keys and their views
 *     tls.c       their answers about TLS: steps, authorities and certificates
 *     outgoing.c  the revocations and lifts that would end with an authority
 *     report.c    the output of checks and findings
 */
#ifndef BR_CLI_DOCTOR_CHECKS_H
#define BR_CLI_DOCTOR_CHECKS_H

#include "agent/doctor/diagnosis.h"
#include "cli/command.h"
#include "cli/member.h"

struct br_doctor {
    struct br_cli *cli;
    struct br_session *session;
    struct br_members members;
    struct br_diagnosis *diagnosis; /* its peers borrow from `members` */
    bool is_bruit;                  /* a Serf agent supports fewer checks */
    bool is_encrypted;              /* with a gossip key */
    bool has_silent; /* a member does not answer, so a survey of all would wait for its timeout */
};

/* The checks, and reading the member list again. They return false when the session fails. */
bool br_doctor_refresh_members(struct br_doctor *doctor);
bool br_doctor_check_history(struct br_doctor *doctor);
bool br_doctor_check_paths(struct br_doctor *doctor);
bool br_doctor_check_keys(struct br_doctor *doctor);
bool br_doctor_check_tls(struct br_doctor *doctor);

/* outgoing.c: the authorities in the chain of `in_use` stay. Returns false if the agent does not list its notes. */
struct br_tls_report;
bool br_doctor_diagnose_outgoing(struct br_doctor *doctor, const struct br_tls_report *in_use);
/* Is `bruit token sign` due, or does the agent not say? */
bool br_doctor_has_unsigned_tokens(struct br_doctor *doctor, const struct br_tls_report *in_use);
/* Has only a dropped CA signed the removal of some token? A host that lacks that removal can no longer learn it. */
bool br_doctor_has_stranded_removals(struct br_doctor *doctor);
bool br_doctor_check_views(struct br_doctor *doctor);
bool br_doctor_check_store(struct br_doctor *doctor);

/* Prints the line of a finished check. Returns true, which the check can return. */
enum br_check { BR_CHECK_OK, BR_CHECK_WRONG, BR_CHECK_WAIT, BR_CHECK_SKIPPED };
bool br_doctor_report_check(struct br_doctor *doctor, const char *name, enum br_check result,
                            const char *format, ...) __attribute__((format(printf, 4, 5)));

/* Ends the list of checks, and writes all findings with their meaning and advice. */
void br_doctor_report_findings(struct br_doctor *doctor);

#endif
