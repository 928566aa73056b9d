/*
 * bruit revoke: marks the failed members that a CRL lists as left; see job.h.
 *
 * A CRL has no names, and often lists certificates that were merely renewed. No single member can judge, since it may
 * have seen only the old one, and a member that has left loses the keys that it owns. So all are asked.
 */
#include "cli/revoke/job.h"

#define WITNESS_TIME BRUIT_SECOND

enum verdict { SPARED, LISTED, SOME_ARE_SILENT };

static enum verdict judge_witnesses(const struct br_reports *reports)
{
    size_t witnesses = 0, accusers = 0;
    for (size_t i = 0; i < reports->members.count; i++) {
        const struct br_tls_report *report = br_reports_at(reports, i);
        if (report == NULL && br_member_is(&reports->members.items[i], "alive"))
            return SOME_ARE_SILENT;
        witnesses += report != NULL && report->seen.size > 0;
        accusers += report != NULL && report->flags & BR_REPORT_SAW_BANNED;
    }
    return accusers > 0 && accusers == witnesses ? LISTED : SPARED;
}

static enum verdict dismiss_if_listed(struct br_cli *cli, struct bruit_bytes member)
{
    struct br_reports reports = {.items = NULL};
    char name[BRUIT_NAME_MAX + 1];
    (void)snprintf(name, sizeof name, "%.*s", BR_PRINT_BYTES(member));
    int error = br_reports_gather(&reports, &cli->session, NULL, name, WITNESS_TIME);
    enum verdict verdict = error != 0 ? SOME_ARE_SILENT : judge_witnesses(&reports);
    br_reports_release(&reports);
    if (verdict != LISTED)
        return verdict;
    br_pack_map(&cli->request, NULL, 1);
    br_pack_string(&cli->request, "Node", name);
    /* The caller reads the list of members again, and tells who is still failed. */
    (void)br_session_request(&cli->session, "force-leave", &cli->request, NULL);
    return LISTED;
}

/* A silent member would cost its timeout for each name, and spare them all. */
bool br_revoke_dismiss_failed(struct br_revoke *job, const struct br_members *members)
{
    for (size_t i = 0; i < members->count; i++)
        if (br_member_is(&members->items[i], "failed") &&
            dismiss_if_listed(job->cli, members->items[i].name) == SOME_ARE_SILENT)
            break;
    return job->cli->session.state == BR_SESSION_OPEN;
}
