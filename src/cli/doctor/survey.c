/* bruit doctor: compares the keys and the views of all members. */
#include "cli/doctor/checks.h"

/* Gossip needs time, so views must differ in this many surveys, a second apart. */
#define VIEW_SURVEYS 4

/* Keys are secrets, and people paste this report into tickets. */
#define KEY_CHARACTERS_SHOWN 4

/* An agent ends the connection after a command that it lacks. */
static int reconnect(struct br_doctor *doctor)
{
    br_session_close(doctor->session);
    int error = br_login_open(&doctor->cli->login, doctor->session, doctor->cli->rpc_addr, doctor->cli->deadline);
    doctor->session->on_record = br_session_ignore_record;
    return error;
}

/* Agents of Serf and of 0.7 compare no keys, but give them to every client. */
static int list_keys(struct br_session *session, struct br_reply *reply)
{
    /* The reply has a body even if some members failed. Any other error also fails the read. */
    (void)br_session_request(session, "list-keys", NULL, NULL);
    return br_session_read_reply(session, reply);
}

bool br_doctor_check_keys(struct br_doctor *doctor)
{
    struct br_reply reply;
    if (doctor->diagnosis->is_isolated)
        return br_doctor_report_check(doctor, "keys", BR_CHECK_SKIPPED, "no other member answers");
    if (doctor->is_encrypted && doctor->diagnosis->requires_tls)
        return br_doctor_report_check(doctor, "keys", BR_CHECK_SKIPPED, "the gossip key is not used");
    if (!doctor->is_encrypted || doctor->has_silent)
        return br_doctor_report_check(doctor, "keys", BR_CHECK_SKIPPED,
                                      doctor->has_silent           ? "not all members answer"
                                      : doctor->diagnosis->has_tls ? "TLS needs no gossip key"
                                                                   : "this cluster is not encrypted");
    bool is_listing = !doctor->is_bruit;
    int error = is_listing ? 0 : br_session_request(doctor->session, "compare-keys", NULL, &reply);
    if (br_session_refusal(doctor->session, error) == BR_RPC_UNSUPPORTED) {
        is_listing = true;
        error = reconnect(doctor);
    }
    if (error == BRUIT_EREMOTE && !is_listing)
        return br_doctor_report_check(doctor, "keys", BR_CHECK_SKIPPED, "%s", doctor->session->why);
    if (error != 0 || (is_listing && list_keys(doctor->session, &reply) != 0))
        return false;
    struct br_replies keys = is_listing ? br_reply_pairs(reply, "Keys") : br_reply_list(reply, "Keys");
    uint64_t answers = br_reply_uint(reply, "NumResp");
    for (size_t i = 0; i < keys.count; i++) {
        struct bruit_bytes start = is_listing ? keys.items[i].key : br_reply_text(keys.items[i], "Start");
        uint64_t holders = br_reply_uint(keys.items[i], is_listing ? NULL : "Members");
        start.size = start.size < KEY_CHARACTERS_SHOWN ? start.size : KEY_CHARACTERS_SHOWN;
        if (holders < answers)
            br_diagnosis_add(doctor->diagnosis, BR_FAULT_KEYS, "%.*s%s (%" PRIu64 " of %" PRIu64 " members)",
                             BR_PRINT_BYTES(start), start.size > 0 ? "..." : "a key", holders, answers);
    }
    if (doctor->diagnosis->findings[BR_FAULT_KEYS].count > 0)
        return br_doctor_report_check(doctor, "keys", BR_CHECK_WRONG, "not all members have the same");
    if (keys.count > 1)
        br_diagnosis_add(doctor->diagnosis, BR_FAULT_SPARE_KEYS, "%zu keys", keys.count);
    return br_doctor_report_check(doctor, "keys", BR_CHECK_OK, "all members that answer have the same");
}

/*
 * Counts the members that see another number of alive members than most do; in the last survey they become findings.
 * Views may differ in dead members, because a member that joined later never knew them.
 */
static size_t count_differing_views(struct br_doctor *doctor, struct br_reply survey, bool is_last)
{
    struct br_replies others = br_reply_list(survey, "Others");
    uint64_t usual = br_reply_uint(survey, "Alive");
    size_t count = 0;
    for (size_t i = 0; i < others.count; i++) {
        struct bruit_bytes name = br_reply_text(others.items[i], "Node");
        uint64_t alive = br_reply_uint(others.items[i], "Alive");
        if (br_reply_text(others.items[i], "View").size == 0 || alive == usual)
            continue;
        count++;
        if (is_last)
            br_diagnosis_add(doctor->diagnosis, BR_FAULT_VIEWS, "%.*s (%" PRIu64 " alive, not %" PRIu64 ")",
                             BR_PRINT_BYTES(name), alive, usual);
    }
    return count;
}

bool br_doctor_check_views(struct br_doctor *doctor)
{
    if (doctor->diagnosis->is_isolated)
        return br_doctor_report_check(doctor, "views", BR_CHECK_SKIPPED, "no other member answers");
    if (!doctor->is_bruit || doctor->has_silent)
        return br_doctor_report_check(doctor, "views", BR_CHECK_SKIPPED,
                                      doctor->has_silent ? "not all members answer"
                                                         : "only bruit agents can be asked whom they see");
    for (int round = 1; round <= VIEW_SURVEYS; round++) {
        struct br_reply survey;
        if (round > 1)
            br_clock_sleep(BRUIT_SECOND);
        if (br_session_request(doctor->session, "agg-checksum", NULL, &survey) != 0)
            return false;
        if (br_reply_uint(survey, "Answered") == 1)
            return br_doctor_report_check(doctor, "views", BR_CHECK_SKIPPED, "no other bruit agent answers");
        if (count_differing_views(doctor, survey, round == VIEW_SURVEYS) == 0)
            return br_doctor_report_check(doctor, "views", BR_CHECK_OK,
                                          "all bruit agents that answer see the same number of members alive");
    }
    return br_doctor_report_check(doctor, "views", BR_CHECK_WRONG,
                                  "not all bruit agents see the same number of members alive");
}
