/* bruit doctor: asks all members about their TLS, and says when to go on with a move to it or to a new authority. */
#include "cli/doctor/checks.h"

#include "agent/config/options.h"
#include "cli/reports.h"
#include "codec/tls/pattern.h"
#include "text/quote.h"

#include <stdlib.h>
#include <unistd.h>

#define SURVEY_TIME BRUIT_SECOND
#define SILENT_SURVEYS_MAX 2
/* After a change, a member replaces its links within 5 s. */
#define SETTLING_TIME (8 * BRUIT_SECOND)
#define SETTLING_PAUSE (200 * BRUIT_MILLISECOND)
/* A handshake takes a few round trips, and may wait for its turn. */
#define TRIAL_TIME (5 * BRUIT_SECOND)
#define TRIAL_PAUSE (50 * BRUIT_MILLISECOND)
/* Members count the time left of one certificate by their own clocks. Nothing special about an hour. */
#define CLOCKS_APART_SECONDS 3600

#define UNSYNCED "this agent is not synced with the cluster, and may not know all members"

struct tally {
    size_t modes[BRUIT_TLS_REQUIRE + 1];
    size_t alive, silent, settling;
    uint8_t lowest_mode;
    size_t away; /* members that are not alive, and may return */
    struct bruit_bytes first_away;
    bool may_lack_members;
    bool has_passed_trial;
};

static bool is_alive_at(const struct br_reports *reports, size_t index)
{
    return br_member_is(&reports->members.items[index], "alive");
}

const struct br_tls_report *br_doctor_report_with_tls(const struct br_reports *reports, size_t index)
{
    const struct br_tls_report *report = br_reports_at(reports, index);
    return report != NULL && report->mode != BRUIT_TLS_OFF && is_alive_at(reports, index) ? report : NULL;
}

static struct tally count_reports(const struct br_reports *reports)
{
    struct tally tally = {.lowest_mode = BRUIT_TLS_REQUIRE};
    for (size_t i = 0; i < reports->members.count; i++) {
        const struct br_tls_report *report = br_reports_at(reports, i);
        tally.alive += is_alive_at(reports, i);
        tally.silent += is_alive_at(reports, i) && report == NULL;
        if (report == NULL || !is_alive_at(reports, i))
            continue;
        tally.modes[report->mode]++;
        tally.settling += (report->flags & BR_REPORT_SETTLING) != 0;
        tally.lowest_mode = report->mode < tally.lowest_mode ? report->mode : tally.lowest_mode;
    }
    return tally;
}

static bool is_uniform(const struct tally *tally)
{
    return tally->modes[tally->lowest_mode] == tally->alive;
}

static bool survey_members(struct br_doctor *doctor, struct br_reports *reports, struct tally *tally)
{
    bruit_time deadline = br_clock_now() + SETTLING_TIME;
    bool may_lack_members;
    if (br_reports_may_lack_members(doctor->session, &may_lack_members) != 0)
        return false;
    for (int round = 1;; round++) {
        if (br_reports_gather(reports, doctor->session, NULL, "", SURVEY_TIME) != 0)
            return false;
        *tally = count_reports(reports);
        tally->may_lack_members = may_lack_members;
        if (tally->silent > 0 ? round >= SILENT_SURVEYS_MAX
                              : !is_uniform(tally) || tally->settling == 0 || br_clock_now() >= deadline)
            return true;
        br_clock_sleep(SETTLING_PAUSE);
    }
}

static bool is_name_revoked(struct br_replies notes, struct bruit_bytes name)
{
    for (size_t i = 0; i < notes.count; i++)
        if (br_reply_is(notes.items[i], "State", "revoked") &&
            br_tls_names_equal(br_reply_text(notes.items[i], "Name"), name))
            return true;
    return false;
}

/* A member that has left counts like one that has failed, because a service manager's stop is a leave. */
static bool count_away(struct br_doctor *doctor, const struct br_reports *reports, struct tally *tally)
{
    struct br_reply state;
    if ((doctor->is_away = calloc(reports->members.count + 1, sizeof(bool))) == NULL)
        return br_session_fail(doctor->session, BRUIT_ENOMEM, "out of memory") == 0;
    if (tally->alive == reports->members.count)
        return true;
    if (br_session_request(doctor->session, "tls-notes", NULL, &state) != 0)
        return false;
    struct br_replies notes = br_reply_list(state, "Notes");
    for (size_t i = 0; i < reports->members.count; i++) {
        doctor->is_away[i] = !is_alive_at(reports, i) && !is_name_revoked(notes, reports->members.items[i].name);
        if (doctor->is_away[i] && tally->away++ == 0)
            tally->first_away = reports->members.items[i].name;
    }
    return true;
}

static void name_absent(const struct tally *tally, struct br_blob *out)
{
    br_quote_plain(out, tally->first_away);
    if (tally->away > 1)
        br_blob_printf(out, " and %zu more", tally->away - 1);
}

/* Writes who would miss the next step, of a move or of a change of authority, and what to do. Or it writes nothing. */
static void describe_absence(const struct br_doctor *doctor, const struct tally *tally, struct br_blob *out)
{
    if (doctor->diagnosis->findings[BR_FAULT_ALONE].count > 0) {
        br_blob_text(out, "this agent has not joined the others: do not go on yet");
    } else if (tally->may_lack_members) {
        br_blob_text(out, UNSYNCED ": do not go on yet");
    } else if (tally->away > 0) {
        name_absent(tally, out);
        br_blob_text(out, " would miss the step: do not go on yet. Start each member that has left or failed, or "
                          "remove it with `bruit force-leave -prune NAME`");
    }
}

/* A member that is down during a step misses it, and may not get back in. */
static void diagnose_steps(struct br_doctor *doctor, const struct br_reports *reports, const struct tally *tally)
{
    if (tally->modes[BRUIT_TLS_REQUIRE] + tally->silent == tally->alive)
        return;
    for (size_t i = 0; i < reports->members.count; i++) {
        const struct br_tls_report *report = br_reports_at(reports, i);
        if (!is_alive_at(reports, i) || (report != NULL && report->mode != tally->lowest_mode))
            continue;
        br_diagnosis_add(doctor->diagnosis, BR_FAULT_TLS_STEP, "%.*s (%s)",
                         BR_PRINT_BYTES(reports->members.items[i].name),
                         report == NULL ? "no answer: Serf?" : br_tls_mode_word(report->mode));
    }
}

/* A trial does not cover all pairs of a large cluster, and does not say which setting is wrong. */
static const char *find_obstacle(const struct br_diagnosis *diagnosis)
{
    if (diagnosis->findings[BR_FAULT_TLS_NAME].count > 0)
        return "their tls_name differs";
    if (diagnosis->findings[BR_FAULT_TLS_AUTHORITIES].count > 0)
        return "their authorities differ";
    return diagnosis->findings[BR_FAULT_TLS_EXPIRED].count > 0 ? "a certificate has expired" : NULL;
}

static size_t count_flag(const struct br_reports *reports, uint8_t flags)
{
    size_t count = 0;
    for (size_t i = 0; i < reports->members.count; i++) {
        const struct br_tls_report *report = br_doctor_report_with_tls(reports, i);
        count += report != NULL && (report->flags & flags) != 0;
    }
    return count;
}

/* A member without TLS would log each handshake, and one that is known to differ needs no proof. */
static bool is_trial_due(const struct br_doctor *doctor, const struct br_reports *reports, const struct tally *tally)
{
    const struct br_tls_report *own = br_reports_find(reports, doctor->diagnosis->self->name);
    return own != NULL && tally->modes[BRUIT_TLS_OFF] + tally->silent == 0 && is_uniform(tally) &&
           find_obstacle(doctor->diagnosis) == NULL &&
           (tally->lowest_mode != BRUIT_TLS_REQUIRE || own->authorities.size > BR_REPORT_AUTHORITY_SIZE);
}

/* Has the members try handshakes with each other. Each "go on" rests on this. Returns false if the session fails. */
static bool run_trial(struct br_doctor *doctor, struct tally *tally)
{
    struct br_reports reports = {.items = NULL};
    struct br_reply stats;
    uint8_t mark[BRUIT_TLS_MARK_SIZE] = {0};
    bruit_time deadline = br_clock_now() + TRIAL_TIME;
    bool is_open;
    br_store_u64(mark + BR_TRIAL_ID_AT, (deadline ^ (uint64_t)getpid() << 40) | 1); /* it only has to be new */
    while ((is_open = br_reports_gather(&reports, doctor->session, mark, "", SURVEY_TIME) == 0) &&
           count_flag(&reports, BR_REPORT_TRIAL_PASSED | BR_REPORT_TRIAL_FAILED) <
               br_members_count(&reports.members, "alive") &&
           br_clock_now() < deadline)
        br_clock_sleep(TRIAL_PAUSE);
    tally->has_passed_trial = is_open;
    for (size_t i = 0; is_open && i < reports.members.count; i++) {
        const struct br_tls_report *report = br_reports_at(&reports, i);
        uint8_t flags = report != NULL ? report->flags : 0;
        if (!is_alive_at(&reports, i) || (flags & BR_REPORT_TRIAL_PASSED) != 0)
            continue;
        tally->has_passed_trial = false;
        br_diagnosis_add(doctor->diagnosis, BR_FAULT_TLS_TRIAL, "%.*s%s", BR_PRINT_BYTES(reports.members.items[i].name),
                         (flags & BR_REPORT_TRIAL_FAILED) != 0 ? "" : " (no result in time)");
    }
    br_reports_release(&reports);
    if (!is_open || tally->has_passed_trial)
        return is_open;
    if (br_session_request(doctor->session, "stats", NULL, &stats) != 0)
        return false;
    br_diagnose_refusal(doctor->diagnosis, stats);
    return true;
}

/* One member that returns at a lower step lets a revoked host in again. */
static void report_absent_modes(struct br_doctor *doctor, const struct tally *tally)
{
    struct br_blob who = BR_BLOB_EMPTY;
    name_absent(tally, &who);
    (void)br_doctor_report_check(doctor, "tls", BR_CHECK_OK,
                                 "all %zu live members require it, but %s cannot be asked: see that each member that "
                                 "has left or failed requires it before it returns",
                                 tally->alive, br_blob_string(&who));
    br_blob_release(&who);
}

static void report_steps(struct br_doctor *doctor, const struct tally *tally, const char *absence)
{
    const char *word = br_tls_mode_word(tally->lowest_mode), *obstacle = find_obstacle(doctor->diagnosis);
    if (!is_uniform(tally))
        (void)br_doctor_report_check(
            doctor, "tls", tally->lowest_mode == BRUIT_TLS_REQUIRE ? BR_CHECK_OK : BR_CHECK_WAIT,
            "%zu off, %zu accept, %zu send, %zu require, %zu unknown%s", tally->modes[BRUIT_TLS_OFF],
            tally->modes[BRUIT_TLS_ACCEPT], tally->modes[BRUIT_TLS_SEND], tally->modes[BRUIT_TLS_REQUIRE],
            tally->silent,
            tally->lowest_mode == BRUIT_TLS_REQUIRE ? "" : ": do not go on yet; not all members are at the same step");
    else if (tally->lowest_mode == BRUIT_TLS_REQUIRE && doctor->diagnosis->findings[BR_FAULT_TLS_EXPIRED].count > 0)
        (void)br_doctor_report_check(doctor, "tls", BR_CHECK_WRONG,
                                     "all %zu live members require it, but a certificate has expired", tally->alive);
    else if (tally->lowest_mode == BRUIT_TLS_REQUIRE && tally->away > 0 && !tally->may_lack_members)
        report_absent_modes(doctor, tally);
    else if (tally->lowest_mode == BRUIT_TLS_REQUIRE)
        (void)br_doctor_report_check(doctor, "tls", BR_CHECK_OK, "all %zu live members require it%s", tally->alive,
                                     tally->may_lack_members ? ", but " UNSYNCED : "");
    else if (obstacle != NULL)
        (void)br_doctor_report_check(doctor, "tls", BR_CHECK_WAIT,
                                     "all %zu live members are at %s, but %s: do not go on yet", tally->alive, word,
                                     obstacle);
    else if (absence[0] != 0)
        (void)br_doctor_report_check(doctor, "tls", BR_CHECK_WAIT, "all %zu live members are at %s, but %s",
                                     tally->alive, word, absence);
    else if (tally->settling > 0)
        (void)br_doctor_report_check(doctor, "tls", BR_CHECK_WAIT,
                                     "all %zu live members are at %s, but %zu still have old connections: do not go on "
                                     "yet",
                                     tally->alive, word, tally->settling);
    else if (!tally->has_passed_trial)
        (void)br_doctor_report_check(doctor, "tls", BR_CHECK_WAIT,
                                     "all %zu live members are at %s, but not all handshakes between them succeed: do "
                                     "not go on yet",
                                     tally->alive, word);
    else
        (void)br_doctor_report_check(doctor, "tls", BR_CHECK_OK, "all %zu members are at %s: go on with %s",
                                     tally->alive, word, br_tls_mode_word(tally->lowest_mode + 1));
}

/* ---- whom the members admit ---- */

static bool trusts_all_of(const struct br_tls_report *report, const struct br_tls_report *other)
{
    for (size_t at = 0; at < other->authorities.size; at += BR_REPORT_AUTHORITY_SIZE)
        if (!br_report_trusts(report, other->authorities.data + at))
            return false;
    return true;
}

static void diagnose_differences(struct br_doctor *doctor, const struct br_reports *reports)
{
    const struct br_tls_report *own = br_reports_find(reports, doctor->diagnosis->self->name);
    for (size_t i = 0; own != NULL && i < reports->members.count; i++) {
        const struct br_tls_report *report = br_doctor_report_with_tls(reports, i);
        struct bruit_bytes name = reports->members.items[i].name;
        if (report == NULL)
            continue;
        if (!trusts_all_of(report, own) || !trusts_all_of(own, report))
            br_diagnosis_add(doctor->diagnosis, BR_FAULT_TLS_AUTHORITIES, "%.*s", BR_PRINT_BYTES(name));
        if (!br_tls_pattern_covers(report->pattern, own->pattern) ||
            !br_tls_pattern_covers(own->pattern, report->pattern))
            br_diagnosis_add(doctor->diagnosis, BR_FAULT_TLS_NAME, "%.*s (%.*s)", BR_PRINT_BYTES(name),
                             BR_PRINT_BYTES(report->pattern));
    }
}

/*
 * Writes how many certificates are below each authority of `own`, and sets its `in_chain` to those that have any.
 * Returns the same bits for those that have all.
 */
static uint16_t count_issued(const struct br_reports *reports, struct br_tls_report *own, struct br_blob *out)
{
    uint16_t common = 0;
    own->in_chain = 0;
    for (size_t place = 0; place < own->authorities.size / BR_REPORT_AUTHORITY_SIZE; place++) {
        const uint8_t *authority = own->authorities.data + place * BR_REPORT_AUTHORITY_SIZE;
        size_t count = 0, all = 0;
        for (size_t i = 0; i < reports->members.count; i++) {
            const struct br_tls_report *report = br_doctor_report_with_tls(reports, i);
            all += report != NULL;
            count += report != NULL && br_tls_report_has_in_chain(report, authority);
        }
        br_blob_printf(out, "%s%zu from no. %zu", place == 0 ? "" : ", ", count, place + 1);
        own->in_chain |= (uint16_t)((unsigned)(count > 0) << place);
        common |= (uint16_t)((unsigned)(count == all) << place);
    }
    return common;
}

#define NOT_YET ": do not go on yet"
#define OTHER_AUTHORITIES "not all members trust the same authorities" NOT_YET

/* Why a step that shuts members out must wait; or empty. No trial runs while the authorities differ. */
static const char *find_trust_obstacle(const struct br_doctor *doctor, const struct tally *tally, const char *absence)
{
    const struct br_doctor_finding *findings = doctor->diagnosis->findings;
    const struct br_tls_report *own = br_reports_find(&doctor->reports, doctor->diagnosis->self->name);
    bool needs_trial =
        findings[BR_FAULT_TLS_AUTHORITIES].count == 0 && own->authorities.size > BR_REPORT_AUTHORITY_SIZE;
    return absence[0] != 0                            ? absence
           : tally->silent > 0                        ? "a live member does not answer" NOT_YET
           : !is_uniform(tally)                       ? "the members' tls_mode differs" NOT_YET
           : findings[BR_FAULT_TLS_NAME].count > 0    ? "the members' tls_name differs" NOT_YET
           : findings[BR_FAULT_TLS_EXPIRED].count > 0 ? "a certificate has expired" NOT_YET
           : tally->settling > 0                      ? "some members still have old connections" NOT_YET
           : needs_trial && !tally->has_passed_trial  ? "not all handshakes between members succeed" NOT_YET
                                                      : "";
}

/* Without -new-ca, nothing says which of several authorities is the new one. */
static void check_several_authorities(struct br_doctor *doctor, struct br_tls_report in_use, const char *obstacle)
{
    struct br_blob issued = BR_BLOB_EMPTY;
    uint16_t common = count_issued(&doctor->reports, &in_use, &issued);
    int needs_signing = br_doctor_diagnose_outgoing_tokens(doctor, &in_use);
    bool has_notes = br_doctor_diagnose_outgoing(doctor, &in_use);
    const char *cause = common == 0         ? "do not go on yet; not all certificates are from the same CA"
                        : obstacle[0] != 0  ? obstacle
                        : !has_notes        ? BR_DOCTOR_NOTES_UNKNOWN
                        : needs_signing < 0 ? BR_DOCTOR_TOKENS_UNKNOWN
                        : needs_signing > 0 ? "do not go on yet"
                                            : NULL;
    (void)br_doctor_report_check(doctor, "trust", cause != NULL ? BR_CHECK_WAIT : BR_CHECK_OK,
                                 "all trust the same %zu authorities, as clients of HTTPS must before a member's "
                                 "certificate changes; certificates: %s: %s%s%s",
                                 in_use.authorities.size / BR_REPORT_AUTHORITY_SIZE, br_blob_string(&issued),
                                 cause != NULL               ? cause
                                 : common != in_use.in_chain ? "go on, but drop only those with 0"
                                                             : "go on",
                                 needs_signing > 0 ? "; the tokens need \"bruit token sign\" with the new CA" : "",
                                 br_doctor_outgoing_hint(doctor));
    br_blob_release(&issued);
}

static void check_authorities(struct br_doctor *doctor, const struct tally *tally, const char *absence,
                              bool has_stranded_removal)
{
    const struct br_tls_report *own = br_reports_find(&doctor->reports, doctor->diagnosis->self->name);
    bool is_different = doctor->diagnosis->findings[BR_FAULT_TLS_AUTHORITIES].count > 0;
    if (own == NULL)
        return;
    const char *obstacle = find_trust_obstacle(doctor, tally, absence);
    if (doctor->new_ca.path != NULL)
        br_doctor_check_new_ca(doctor, obstacle, is_different ? OTHER_AUTHORITIES : "");
    else if (is_different)
        (void)br_doctor_report_check(doctor, "trust", BR_CHECK_WAIT, OTHER_AUTHORITIES);
    else if (has_stranded_removal)
        (void)br_doctor_report_check(doctor, "trust", BR_CHECK_WAIT,
                                     "a dropped CA has removed tokens, which other hosts may still take: give its "
                                     "certificate to \"bruit token sign\"");
    else if (own->authorities.size > BR_REPORT_AUTHORITY_SIZE)
        check_several_authorities(doctor, *own, obstacle);
}

/* ---- certificates ---- */

struct key_holder {
    const uint8_t *key;
    struct bruit_bytes name;
};

static int compare_holders(const void *a, const void *b)
{
    const struct key_holder *one = a, *other = b;
    int order = memcmp(one->key, other->key, BRUIT_TLS_MARK_SIZE);
    return order != 0 ? order : br_bytes_compare(one->name, other->name);
}

/* Returns false without memory. */
static bool diagnose_certificates(struct br_doctor *doctor, const struct br_reports *reports)
{
    struct key_holder *holders = calloc(reports->members.count + 1, sizeof *holders);
    size_t count = 0;
    if (holders == NULL)
        return false;
    for (size_t i = 0; i < reports->members.count; i++) {
        const struct br_tls_report *report = br_doctor_report_with_tls(reports, i);
        struct bruit_bytes name = reports->members.items[i].name;
        if (report == NULL)
            continue;
        holders[count++] = (struct key_holder){report->key, name};
        if (!br_bytes_equal(name, doctor->diagnosis->self->name)) /* `stats` has told of that */
            br_diagnose_expiry(doctor->diagnosis, name, report->seconds_left, report->notice_seconds);
    }
    qsort(holders, count, sizeof *holders, compare_holders);
    for (size_t i = 0; i < count; i++)
        if ((i > 0 && memcmp(holders[i].key, holders[i - 1].key, BRUIT_TLS_MARK_SIZE) == 0) ||
            (i + 1 < count && memcmp(holders[i].key, holders[i + 1].key, BRUIT_TLS_MARK_SIZE) == 0))
            br_diagnosis_add(doctor->diagnosis, BR_FAULT_TLS_SHARED, "%.*s", BR_PRINT_BYTES(holders[i].name));
    free(holders);
    return true;
}

/* For how many seconds some member needs this authority. */
static uint32_t longest_need(const struct br_reports *reports, const uint8_t *authority)
{
    uint32_t longest = 0;
    for (size_t i = 0; i < reports->members.count; i++) {
        const struct br_tls_report *report = br_doctor_report_with_tls(reports, i);
        if (report != NULL && report->seconds_left > longest && br_tls_report_has_in_chain(report, authority))
            longest = report->seconds_left;
    }
    return longest;
}

/* A member's own expiry does not show that its copy of the authority of others ends before their certificates do. */
static void diagnose_outdated_copies(struct br_doctor *doctor, const struct br_reports *reports)
{
    const struct br_tls_report *own = br_reports_find(reports, doctor->diagnosis->self->name);
    for (size_t place = 0; own != NULL && place < own->authorities.size / BR_REPORT_AUTHORITY_SIZE; place++) {
        const uint8_t *authority = own->authorities.data + place * BR_REPORT_AUTHORITY_SIZE;
        uint32_t need = longest_need(reports, authority);
        for (size_t i = 0; i < reports->members.count; i++) {
            const struct br_tls_report *report = br_doctor_report_with_tls(reports, i);
            uint32_t left = report != NULL ? br_tls_report_expiry_of(report, authority) : UINT32_MAX;
            if (left < BR_EXPIRY_NOTICE_SECONDS_MAX && left + CLOCKS_APART_SECONDS < need)
                br_diagnosis_add(doctor->diagnosis, BR_FAULT_TLS_OUTDATED, "%.*s (authority no. %zu)",
                                 BR_PRINT_BYTES(reports->members.items[i].name), place + 1);
        }
    }
}

/* The test of TCP may have been the agent's first connection since the others began to refuse it. */
static bool check_isolated_agent(struct br_doctor *doctor)
{
    struct br_reply stats;
    if (br_session_request(doctor->session, "stats", NULL, &stats) != 0)
        return false;
    br_diagnose_refusal(doctor->diagnosis, stats);
    return br_doctor_report_check(doctor, "tls", BR_CHECK_SKIPPED, "no other member answers");
}

/* An agent without TLS asks nobody, because Serf agents would log the question. */
bool br_doctor_check_tls(struct br_doctor *doctor)
{
    struct br_reports *reports = &doctor->reports;
    struct br_blob absence = BR_BLOB_EMPTY;
    struct tally tally;
    if (!doctor->diagnosis->has_tls)
        return true;
    bool has_stranded_removal = br_doctor_diagnose_dropped_tokens(doctor);
    bool is_isolated =
        doctor->diagnosis->is_isolated && doctor->members.count - br_members_count(&doctor->members, "left") > 1;
    if (is_isolated && !check_isolated_agent(doctor))
        return false;
    if (is_isolated && doctor->new_ca.path == NULL) /* an expired CA isolates every agent */
        return true;
    bool is_done = survey_members(doctor, reports, &tally) && count_away(doctor, reports, &tally);
    if (is_done) {
        describe_absence(doctor, &tally, &absence);
        is_done = (diagnose_certificates(doctor, reports) && !absence.failed) ||
                  br_session_fail(doctor->session, BRUIT_ENOMEM, "out of memory") == 0;
    }
    if (is_done) {
        diagnose_differences(doctor, reports);
        diagnose_outdated_copies(doctor, reports);
        diagnose_steps(doctor, reports, &tally);
        is_done = !is_trial_due(doctor, reports, &tally) || run_trial(doctor, &tally);
    }
    if (is_done && !is_isolated)
        report_steps(doctor, &tally, br_blob_string(&absence));
    if (is_done)
        check_authorities(doctor, &tally, br_blob_string(&absence), has_stranded_removal);
    br_blob_release(&absence);
    return is_done;
}
