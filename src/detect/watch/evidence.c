/*
 * Decides whether the evidence suffices to declare a member failed. confirm.c gathers it in a confirmation, an *exam*
 * in identifiers, with the help of indirect probers, the *witnesses*.
 *
 *     an ack to anybody                                      alive: nothing is told
 *     a connection stays open for anybody, without an ack    stalled: SWIM decides
 *     FIN, a refusal and ICMP; a witness is refused too      crashed
 *     the same without ICMP, for 200 ms at most witnesses    crashed
 *     either, and the witnesses are absent or miss its host  crashed
 *     silence or refusals for the window, at most witnesses  unreachable, if we are in the majority
 *
 * No single signal proves a crash: a REJECT rule gives a refusal and ICMP, and a proxy that dies gives FIN and a
 * refusal.
 */
#include "base/check.h"
#include "detect/watch/parts.h"

#define WITHOUT_ICMP (200 * BRUIT_MILLISECOND)
/* We declare a silent member failed only after so many steps, so that relays can try it and it can refute. Every
 * window has at least so many. */
#define STEPS_MIN 6

/* ---- times ---- */

bruit_time br_confirm_window(const struct br_watch *w, uint32_t slot)
{
    return br_watch_window_for(w, br_patience_of(w->core, slot));
}

/* Silence during a quorum check counts towards the window, but a confirmation takes some time of its own. Without
 * a witness it takes a whole window, because we may be the slow member. */
bruit_time br_confirm_window_end(const struct br_watch *w, const struct br_confirm *exam)
{
    bruit_time least = exam->witness_count == 0 ? w->window : br_time_max(w->window / 4, STEPS_MIN * w->step);
    if (br_watch_has_seen_crash(w)) /* the witnesses need the time for a slow refusal; see br_watch_dial() */
        least = br_time_max(least, w->window / 2 + 3 * w->step);
    return br_time_max(br_time_add(exam->silent_since, br_confirm_window(w, exam->slot) + exam->lead),
                       br_time_add(exam->started, least));
}

static bool has_signs_of_crash(const struct br_confirm *exam)
{
    return exam->evidence & BRUIT_EVIDENCE_CLOSED && exam->refused_at != 0;
}

static bruit_time crash_time_without_icmp(const struct br_confirm *exam)
{
    return br_time_add(br_time_max(exam->refused_at, exam->silent_since), WITHOUT_ICMP);
}

/* With signs of a crash the relays are due earlier. A proxy that has died gives the same signs, to the witnesses
 * too. Only a relay with another path can then show that the member behind it runs. */
bruit_time br_confirm_relays_due(const struct br_watch *w, const struct br_confirm *exam)
{
    bruit_time end = br_confirm_window_end(w, exam);
    return has_signs_of_crash(exam) ? br_time_min(end, br_time_since(w->step, crash_time_without_icmp(exam))) : end;
}

bruit_time br_confirm_longest_lead(const struct br_watch *w)
{
    bruit_time longest = 0;
    for (uint32_t i = 0; i < w->exam_count; i++)
        if (w->exams[i].slot != 0)
            longest = br_time_max(longest, w->exams[i].lead);
    return longest;
}

bruit_time br_confirm_reports_due(const struct br_watch *w)
{
    return br_time_since(br_time_max(w->window / 4, 3 * w->step), w->core->now);
}

/* ---- judging ---- */

unsigned br_confirm_count_probers(const struct br_confirm *exam, enum br_prober_finding finding, bruit_time silence)
{
    unsigned count = 0;
    for (unsigned i = 0; i < exam->witness_count; i++)
        count += exam->witnesses[i].finding >= finding && exam->witnesses[i].silence >= silence;
    return count;
}

/* The witnesses that have reported at or after `since`, and then found at least `finding` for at least `silence`. */
static unsigned count_recent(const struct br_confirm *exam, bruit_time since, enum br_prober_finding finding,
                             bruit_time silence)
{
    unsigned count = 0;
    for (unsigned i = 0; i < exam->witness_count; i++)
        count += exam->witnesses[i].reported_at >= since && exam->witnesses[i].finding >= finding &&
                 exam->witnesses[i].silence >= silence;
    return count;
}

/* We keep the last witness, because without any our own evidence would suffice to declare the member failed. */
void br_confirm_drop_ended_probers(const struct br_watch *w, struct br_confirm *exam)
{
    for (unsigned i = exam->witness_count; i-- > 0 && exam->witness_count > 1;)
        if (!br_watch_takes_part(w, exam->witnesses[i].slot) && exam->witnesses[i].finding < BR_FOUND_REFUSED)
            exam->witnesses[i] = exam->witnesses[--exam->witness_count];
}

static bool do_most_confirm(const struct br_confirm *exam, enum br_prober_finding finding, bruit_time silence)
{
    return exam->witness_count == 0 || 2 * br_confirm_count_probers(exam, finding, silence) > exam->witness_count;
}

static bool has_crashed(const struct br_watch *w, const struct br_confirm *exam)
{
    if (!has_signs_of_crash(exam))
        return false;
    bool has_icmp = exam->evidence & BRUIT_EVIDENCE_NO_PORT;
    if (!has_icmp && (w->core->config.watch == BRUIT_WATCH_CRASHES || w->core->now < crash_time_without_icmp(exam)))
        return false;
    bool is_confirmed = has_icmp ? br_confirm_count_probers(exam, BR_FOUND_REFUSED, 0) > 0
                                 : do_most_confirm(exam, BR_FOUND_REFUSED, WITHOUT_ICMP / 4);
    /* We wait only a quarter of the window for the witnesses. One that cannot reach the host finds silence, which
     * does not disprove the crash: a firewall would not have closed our link. */
    return is_confirmed || exam->witness_count == 0 || br_time_since(exam->asked_at, w->core->now) >= w->window / 4;
}

/* If all of five random members answer, we are hardly in a minority. Only reports from `since` on count, because a
 * partition may have begun after the earlier ones. */
static bool have_all_reported(const struct br_watch *w, const struct br_confirm *exam, bruit_time since)
{
    uint32_t others = br_view_live_count(&w->core->view) - 2;
    unsigned count = count_recent(exam, since, BR_FOUND_NOTHING_YET, 0);
    return count > 0 && count >= (others < BR_PROBERS ? others : BR_PROBERS);
}

/* The member that runs the quorum check confirms all failures but its own. */
static bool is_left_to_caller(const struct br_watch *w, const struct br_confirm *exam)
{
    return br_quorum_is_deferred(w) && w->roll.caller != exam->slot;
}

bool br_confirm_may_skip_step(const struct br_watch *w, const struct br_confirm *exam)
{
    if (!br_is_mass_failure(w->core) || exam->evidence & BRUIT_EVIDENCE_CLOSED)
        return false;
    if (w->roll.stage != BR_QUORUM_MAJORITY)
        return is_left_to_caller(w, exam);
    return exam->steps % 2 == 0 && w->core->now < br_confirm_window_end(w, exam);
}

static bool is_in_majority(const struct br_watch *w, const struct br_confirm *exam, bruit_time since)
{
    if (br_quorum_is_cut_off(w) || w->roll.sparse_at != 0)
        return false;
    /* The majority may come from a partition that heals just now, so the subject gets another step to answer. */
    if (w->roll.stage == BR_QUORUM_MAJORITY)
        return exam->roll == w->roll.number && br_time_since(exam->asked_at, w->core->now) >= w->step;
    return w->roll.stage == BR_QUORUM_IDLE && !is_left_to_caller(w, exam) && have_all_reported(w, exam, since);
}

/*
 * Only reports from after the window count, because we may have fallen into a minority since the earlier ones.
 *
 * If the network is too slow even for the longest window, silence proves nothing, and SWIM decides. Probes seldom
 * measure such a round trip, because they time out first. So a late first report (`is_slow`) counts as a sign of
 * it too.
 */
static bool is_unreachable(const struct br_watch *w, const struct br_confirm *exam)
{
    if (!br_core_watches_silence(w->core) || exam->is_slow || br_watch_round_trip(w) > br_watch_dial_time(w))
        return false;
    bruit_time since = br_time_max(br_confirm_window_end(w, exam), br_confirm_reports_due(w));
    unsigned confirming = count_recent(exam, since, BR_FOUND_SILENT, w->window / 4);
    return exam->has_dialled && w->core->now >= since && is_in_majority(w, exam, since) &&
           (exam->witness_count == 0 ? !br_quorum_has_stream_answer(w) : 2 * confirming > exam->witness_count);
}

void br_confirm_decide(struct br_watch *w, struct br_confirm *exam)
{
    BR_ASSERT(exam->slot != 0);
    bool were_we_stalled = br_time_since(exam->step_at, w->core->now) > w->step; /* see step_exam() */
    if (!exam->is_ours || exam->asked_at == 0 || exam->dial == BR_CONFIRM_OPEN || were_we_stalled)
        return;
    bool is_crash = has_crashed(w, exam);
    if (!is_crash && !is_unreachable(w, exam))
        return;
    bool is_alone = br_confirm_count_probers(exam, is_crash ? BR_FOUND_REFUSED : BR_FOUND_SILENT, 0) == 0;
    bool is_belief = !is_crash && br_watch_is_minority(w); /* our witnesses share our side of the partition */
    uint32_t evidence = exam->evidence | (is_alone || is_belief ? 0 : BRUIT_EVIDENCE_WITNESSED);
    uint8_t cause = br_cause_make(is_crash ? BRUIT_CAUSE_CRASHED : BRUIT_CAUSE_UNREACHABLE, evidence);
    (void)br_watch_act(w, (struct br_watch_act){
                              .kind = BR_WATCH_DECLARE, .slot = exam->slot, .cause = cause, .is_private = is_belief});
}

void br_confirm_review_majority(struct br_watch *w, const struct br_confirm *exam)
{
    BR_ASSERT(exam->is_ours);
    bool lacks_witnesses = br_time_since(exam->asked_at, w->core->now) >= w->window / 4 &&
                           !have_all_reported(w, exam, br_confirm_reports_due(w));
    /* In a mass failure we always check. That also finds the failed members behind the subject on the ring, whose
     * watchers may all have failed too. */
    if (exam->dial != BR_CONFIRM_OPEN && (lacks_witnesses || br_is_mass_failure(w->core)))
        br_quorum_begin(w, false);
}
