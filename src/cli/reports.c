/* The members' reports about their TLS; see reports.h. */
#include "cli/reports.h"

#include "base/check.h"
#include "cli/query.h"

#include <stdlib.h>

/* The agent queues 1,024 direct datagrams. In a larger cluster the question goes by gossip, which takes longer. */
#define DIRECT_MEMBERS_MAX 1000
#define GOSSIP_TIME (3 * BRUIT_SECOND)

static struct br_member_report *find_report(const struct br_reports *reports, struct bruit_bytes name)
{
    const struct br_member *member = reports->items == NULL ? NULL : br_members_find(&reports->members, name, NULL);
    return member == NULL ? NULL : &reports->items[member - reports->members.items];
}

const struct br_tls_report *br_reports_find(const struct br_reports *reports, struct bruit_bytes name)
{
    const struct br_member_report *item = find_report(reports, name);
    return item != NULL && item->has_answered ? &item->report : NULL;
}

const struct br_tls_report *br_reports_at(const struct br_reports *reports, size_t index)
{
    BR_ASSERT(index < reports->members.count);
    return reports->items[index].has_answered ? &reports->items[index].report : NULL;
}

static void keep_report(struct br_member_report *item, struct bruit_bytes bytes)
{
    if (item == NULL || bytes.size == 0)
        return;
    item->size = bytes.size < sizeof item->bytes ? bytes.size : sizeof item->bytes;
    memcpy(item->bytes, bytes.data, item->size);
    item->has_answered = br_tls_report_decode(&item->report, br_bytes(item->bytes, item->size)) == 0;
}

static int refresh_members(struct br_reports *reports, struct br_session *session)
{
    struct br_reports fresh = {.items = NULL};
    int error = br_members_fetch(session, &fresh.members);
    if (error == 0 && (fresh.items = calloc(fresh.members.count + 1, sizeof *fresh.items)) == NULL)
        error = br_session_fail(session, BRUIT_ENOMEM, "out of memory");
    if (fresh.items == NULL) {
        br_reports_release(&fresh);
        return error;
    }
    for (size_t i = 0; i < reports->members.count; i++)
        keep_report(find_report(&fresh, reports->members.items[i].name),
                    br_bytes(reports->items[i].bytes, reports->items[i].size));
    br_reports_release(reports);
    *reports = fresh;
    return 0;
}

int br_reports_ask(struct br_session *session, const struct br_members *members, const char *question, size_t size,
                   bruit_time timeout)
{
    bool is_direct = br_members_count(members, "alive") <= DIRECT_MEMBERS_MAX;
    return br_cli_query_send(session, &(struct br_cli_query){.name = BR_TLS_QUERY,
                                                             .payload = question,
                                                             .payload_size = size,
                                                             .timeout = timeout + (is_direct ? 0 : GOSSIP_TIME),
                                                             .is_direct = is_direct,
                                                             .until = "responded"});
}

int br_reports_gather(struct br_reports *reports, struct br_session *session, const uint8_t *note, const char *name,
                      bruit_time timeout)
{
    char question[BRUIT_TLS_MARK_SIZE + BRUIT_NAME_MAX + 1] = "";
    struct br_cli_answer answer;
    BR_ASSERT(strlen(name) <= BRUIT_NAME_MAX);
    int error = refresh_members(reports, session);
    if (error != 0)
        return error;
    if (note != NULL)
        memcpy(question, note, BRUIT_TLS_MARK_SIZE);
    memcpy(question + BRUIT_TLS_MARK_SIZE, name, strlen(name) + 1);
    error = br_reports_ask(session, &reports->members, question, BRUIT_TLS_MARK_SIZE + strlen(name), timeout);
    while (error == 0 && br_cli_query_next(session, &answer))
        keep_report(find_report(reports, answer.from), answer.payload);
    return error == 0 && session->state != BR_SESSION_OPEN ? BRUIT_EIO : error;
}

int br_reports_may_lack_members(struct br_session *session, bool *may_lack)
{
    struct br_reply reply;
    int error = br_session_request(session, "readiness", NULL, &reply);
    *may_lack = error != 0 || !br_reply_bool(reply, "Synced");
    if (*may_lack)
        return error;
    error = br_session_request(session, "kv-stat", NULL, &reply); /* a full store would hide this in `Caveat` */
    *may_lack = error != 0 || br_reply_is(reply, "seeds", "silent");
    return error;
}

void br_reports_release(struct br_reports *reports)
{
    br_members_release(&reports->members);
    free(reports->items);
    reports->items = NULL;
}

bool br_report_trusts(const struct br_tls_report *report, const uint8_t *authority)
{
    for (size_t at = 0; at < report->authorities.size; at += BR_REPORT_AUTHORITY_SIZE)
        if (memcmp(report->authorities.data + at, authority, BR_REPORT_AUTHORITY_SIZE) == 0)
            return true;
    return false;
}
