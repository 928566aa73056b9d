/* bruit doctor: checks the key-value store, which also compares the wall clocks of the members. */
#include "cli/doctor/checks.h"

#define HOUR_SECONDS UINT64_C(3600)
#define DAY_SECONDS (24 * HOUR_SECONDS)

/* Adds findings for stores that refuse writes: the agent's own, and that of another member. */
static void find_full_stores(struct br_doctor *doctor, struct br_reply stat)
{
    struct bruit_bytes own_limit = br_reply_text(stat, "limit");
    struct bruit_bytes member = br_reply_text(stat, "full_member"), limit = br_reply_text(stat, "full_limit");
    if (own_limit.size > 0)
        br_doctor_add_finding(doctor, BR_FAULT_STORE_FULL, "%.*s (%.*s)",
                              BR_PRINT_BYTES(doctor->self->member->name), BR_PRINT_BYTES(own_limit));
    else if (br_reply_is(stat, "complete", "no")) /* older agents do not name the limit */
        br_doctor_add_peer_finding(doctor, BR_FAULT_STORE_FULL, doctor->self);
    if (member.size > 0)
        br_doctor_add_finding(doctor, BR_FAULT_STORE_FULL, "%.*s (%.*s)", BR_PRINT_BYTES(member),
                              BR_PRINT_BYTES(limit));
}

/* Adds a finding for a member whose clock is far from the agent's. Nobody knows which of the two is right. */
static void find_wrong_clock(struct br_doctor *doctor, struct br_reply stat)
{
    struct bruit_bytes member = br_reply_text(stat, "clock_member");
    uint64_t seconds = br_reply_uint(stat, "clock_seconds");
    bool in_days = seconds >= 2 * DAY_SECONDS;
    if (member.size > 0)
        br_doctor_add_finding(doctor, BR_FAULT_CLOCK, "%.*s (%.0f %s %s this agent)", BR_PRINT_BYTES(member),
                              (double)seconds / (double)(in_days ? DAY_SECONDS : HOUR_SECONDS),
                              in_days ? "days" : "h",
                              br_reply_is(stat, "clock_direction", "ahead") ? "ahead of" : "behind");
}

bool br_doctor_check_store(struct br_doctor *doctor)
{
    struct br_reply stat;
    unsigned faults_before = br_doctor_count_faults(doctor);
    BR_ASSERT(doctor->self != NULL);
    if (!doctor->is_bruit)
        return br_doctor_report_check(doctor, "store", BR_CHECK_SKIPPED,
                                      "Serf agents have no key-value store");
    int error = br_session_request(doctor->session, "kv-stat", NULL, &stat);
    if (error != 0)
        return error == BRUIT_EREMOTE &&
               br_doctor_report_check(doctor, "store", BR_CHECK_SKIPPED, "%s", doctor->session->why);
    if (br_reply_is(stat, "store", "failed"))
        br_doctor_add_peer_finding(doctor, BR_FAULT_DISK, doctor->self);
    find_full_stores(doctor, stat);
    find_wrong_clock(doctor, stat);
    if (br_doctor_count_faults(doctor) > faults_before)
        return br_doctor_report_check(doctor, "store", BR_CHECK_WRONG,
                                      "a disk, a limit or a clock needs attention");
    return br_doctor_report_check(doctor, "store", BR_CHECK_OK,
                                  "no disk error, full store or wrong clock is known");
}
