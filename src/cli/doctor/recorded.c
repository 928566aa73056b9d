/* bruit doctor: the checks of what the agent knows already: its journal and its key-value store. */
#include "agent/core/caveat.h"
#include "cli/doctor/checks.h"

bool br_doctor_check_history(struct br_doctor *doctor)
{
    struct br_reply reply;
    unsigned faults_before = br_diagnosis_count(doctor->diagnosis);
    if (!doctor->is_bruit)
        return br_doctor_report_check(doctor, "history", BR_CHECK_SKIPPED,
                                      "Serf agents do not record name conflicts, strangers and stalls");
    if (br_session_call_text(doctor->session, "why", "Name", "") != 0 ||
        br_session_read_reply(doctor->session, &reply) != 0)
        return false;
    br_diagnose_history(doctor->diagnosis, reply);
    if (br_diagnosis_count(doctor->diagnosis) > faults_before)
        return br_doctor_report_check(doctor, "history", BR_CHECK_WRONG, "there were problems in the last minutes");
    return br_doctor_report_check(doctor, "history", BR_CHECK_OK,
                                  "no name conflict in the last minute, no strangers or stalls in two");
}

/* Members that have served without their last seed need a moment after its start to find that they lack nothing. */
static int ask_for_store(struct br_doctor *doctor, struct br_reply *stat)
{
    for (bruit_time begun = br_clock_now();; br_clock_sleep(BR_CAVEAT_PAUSE)) {
        int error = br_session_request(doctor->session, "kv-stat", NULL, stat);
        if (error != 0 || !br_reply_is(*stat, "seeds", "silent") ||
            !br_caveat_may_end(BR_CAVEAT_SEEDS_SILENT, br_clock_now() - begun))
            return error;
    }
}

/* The question makes the agent build its catalogue, so only an agent that has services gets it. */
static bool check_services(struct br_doctor *doctor, struct br_reply stat)
{
    struct br_reply list;
    bool has_services = br_reply_uint(stat, "service_keys") > 0 || br_reply_is(stat, "external", "yes");
    if (!has_services || br_reply_is(stat, "synced", "no"))
        return true;
    int error = br_session_request(doctor->session, "service-list", NULL, &list);
    if (error == 0)
        br_diagnose_services(doctor->diagnosis, list);
    return error == 0 || error == BRUIT_EREMOTE;
}

bool br_doctor_check_store(struct br_doctor *doctor)
{
    struct br_reply stat;
    unsigned faults_before = br_diagnosis_count(doctor->diagnosis);
    if (!doctor->is_bruit)
        return br_doctor_report_check(doctor, "store", BR_CHECK_SKIPPED, "Serf agents have no key-value store");
    int error = ask_for_store(doctor, &stat);
    if (error != 0)
        return error == BRUIT_EREMOTE &&
               br_doctor_report_check(doctor, "store", BR_CHECK_SKIPPED, "%s", doctor->session->why);
    br_diagnose_store(doctor->diagnosis, stat);
    if (!check_services(doctor, stat))
        return false;
    if (br_diagnosis_count(doctor->diagnosis) > faults_before)
        return br_doctor_report_check(doctor, "store", BR_CHECK_WRONG,
                                      "a disk, a limit, a clock or the sync needs attention");
    return br_doctor_report_check(doctor, "store", BR_CHECK_OK, "no disk error, full store or wrong clock is known");
}
