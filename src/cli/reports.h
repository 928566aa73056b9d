/* Asks all members about their TLS (codec/tls/report.h), for `bruit revoke` and `bruit doctor`. */
#ifndef BR_CLI_REPORTS_H
#define BR_CLI_REPORTS_H

#include "cli/member.h"
#include "codec/tls/report.h"

struct br_member_report {
    bool has_answered;
    struct br_tls_report report; /* points into `bytes` */
    uint8_t bytes[BR_REPORT_SIZE_MAX];
    size_t size;
};

/* Start with all zero. */
struct br_reports {
    struct br_members members;
    struct br_member_report *items; /* one for each of them */
};

/*
 * Reads the list of members, and asks them. One that is silent keeps its earlier report. `note` is an ID, a key or
 * NULL, and `name` may be empty. Returns 0, or an error of the session.
 */
int br_reports_gather(struct br_reports *reports, struct br_session *session, const uint8_t *note, const char *name,
                      bruit_time timeout);
void br_reports_release(struct br_reports *reports);

/* Only sends a question. br_cli_query_next() reads the answers. */
int br_reports_ask(struct br_session *session, const struct br_members *members, const char *question, size_t size,
                   bruit_time timeout);

/*
 * "All members" are those that the agent lists. One that no member has synced, or that has given up waiting for that,
 * may list only a few of them. Ask this before the members. Returns 0, or an error of the session.
 */
int br_reports_may_lack_members(struct br_session *session, bool *may_lack);

/* Returns NULL unless this member has answered. */
const struct br_tls_report *br_reports_find(const struct br_reports *reports, struct bruit_bytes name);

/* The same by its place in `members`. */
const struct br_tls_report *br_reports_at(const struct br_reports *reports, size_t index);

/* Whether the member that has sent `report` trusts the CA with this mark. */
bool br_report_trusts(const struct br_tls_report *report, const uint8_t *authority);

#endif
