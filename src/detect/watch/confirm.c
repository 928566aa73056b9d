/*
 * Confirms that a member has failed: pings it at each step, dials it, and asks indirect probers to do the same. In
 * identifiers, such a confirmation is an *exam*, and an indirect prober is a *witness*.
 *
 * This file gathers the evidence, as watcher and as witness. indirect_probes.c asks the others, and evidence.c says
 * what the evidence proves. The watcher repeats its ask at each step, and a witness answers each one, so no single
 * loss matters.
 *
 * The close of a link can overtake the last datagrams of a process. So only an answer that was asked for after the
 * close outweighs it.
 */
#include "base/array.h"
#include "base/check.h"
#include "codec/addr.h"
#include "detect/watch/parts.h"

/* We ask for an ICMP error only in so many steps, because the member's kernel sends only about six at once. */
#define ICMP_TRIES 3
/* After a reset we dial again at once, so often. The listener of a dying process outlives its links by a moment,
 * and resets what it has accepted. */
#define REDIALS_MAX 4
/* If we have seen all of these, a listener that accepts but gives no ack is another process that has taken the
 * address. */
#define SIGNS_OF_A_CRASH (BRUIT_EVIDENCE_CLOSED | BRUIT_EVIDENCE_REFUSED | BRUIT_EVIDENCE_NO_PORT)
/* We gossip a suspicion only after so many steps. A healthy member has nearly always answered by then. */
#define STEPS_BEFORE_SUSPICION 4

static const char *finding_text(unsigned finding)
{
    static const char *const texts[] = {
        "no verdict", "nothing yet", "silence", "connection refused", "stalled: a connection opens, but no ack comes",
        "alive"};
    return finding < sizeof texts / sizeof texts[0] ? texts[finding] : texts[0];
}

static struct br_confirm *find_exam(const struct br_watch *w, uint32_t slot)
{
    for (uint32_t i = 0; i < w->exam_count && slot != 0; i++)
        if (w->exams[i].slot == slot)
            return &w->exams[i];
    return NULL;
}

static void note_evidence(const struct br_watch *w, struct br_confirm *exam, uint32_t bit)
{
    BR_ASSERT(bit != 0);
    BR_ASSERT(bit <= UINT8_MAX);
    if (!(exam->evidence & bit) && exam->is_ours)
        BR_TRACE(&w->core->tracer, evidence, .node = br_core_name(w->core, exam->slot),
                 .what = bruit_evidence_text(bit));
    exam->evidence |= (uint8_t)bit;
}

/* ---- as a witness ---- */

static enum br_prober_finding finding_of(const struct br_confirm *exam)
{
    if (exam->dial == BR_CONFIRM_OPEN)
        return BR_FOUND_NOTHING_YET;
    return exam->refused_at != 0 ? BR_FOUND_REFUSED : exam->has_dialled ? BR_FOUND_SILENT : BR_FOUND_NOTHING_YET;
}

static void send_report(struct br_watch *w, struct br_asker asker, uint32_t subject, enum br_prober_finding finding,
                        bruit_time silence)
{
    BR_ASSERT(finding != BR_FOUND_NO_REPORT);
    BR_ASSERT(subject != 0);
    br_watch_send(w, (struct br_send){.kind = BR_SEND_WATCH_NOTE,
                                      .slot = asker.slot,
                                      .about = subject,
                                      .seq = asker.number,
                                      .token = br_note_token(BR_NOTE_REPORT, finding),
                                      .silence_ms = (uint32_t)(silence / BRUIT_MILLISECOND)});
}

static void report_to_askers(struct br_watch *w, const struct br_confirm *exam, enum br_prober_finding finding)
{
    for (unsigned i = 0; i < exam->asker_count; i++)
        if (br_watch_takes_part(w, exam->askers[i].slot))
            send_report(w, exam->askers[i], exam->slot, finding, br_time_since(exam->silent_since, w->core->now));
}

static void end_exam(struct br_watch *w, struct br_confirm *exam, enum br_prober_finding finding)
{
    BR_ASSERT(exam->slot != 0);
    if (finding >= BR_FOUND_HELD)
        report_to_askers(w, exam, finding);
    if (exam->is_ours && br_view_is_live(&w->core->view, exam->slot))
        BR_TRACE(&w->core->tracer, examined, .node = br_core_name(w->core, exam->slot),
                 .took = br_time_since(exam->started, w->core->now), .outcome = finding_text(finding));
    exam->slot = 0;
}

bool br_confirm_acked(struct br_watch *w, uint32_t slot, uint32_t seq, bool is_relayed)
{
    struct br_confirm *exam = find_exam(w, slot);
    if (exam == NULL || (exam->doubts_old_word && seq != br_confirm_seq(w, exam)))
        return false;
    if (is_relayed && br_confirm_misses_probers(exam))
        br_quorum_check_own_paths(w);
    end_exam(w, exam, BR_FOUND_ALIVE);
    return true;
}

/* Gives the confirmation a new number, so that we ignore the connections and reports that are under way. */
static void renumber(struct br_watch *w, struct br_confirm *exam)
{
    w->last_number += w->last_number + 1 == BR_QUORUM_DIAL ? 2 : 1;
    exam->number = w->last_number;
    exam->dial = BR_CONFIRM_NO_DIAL;
}

/* A change of the member normally ends the confirmation. After a closed link, the change may be a refutation, or a
 * message from before the crash. So we start again, and keep only the close as evidence. */
void br_confirm_member_changed(struct br_watch *w, uint32_t slot)
{
    struct br_confirm *exam = find_exam(w, slot);
    if (exam == NULL)
        return;
    if (!(exam->evidence & BRUIT_EVIDENCE_CLOSED) || !br_watch_takes_part(w, slot)) {
        bool is_alive = br_view_is_live(&w->core->view, slot) && !exam->doubts_old_word;
        end_exam(w, exam, is_alive ? BR_FOUND_ALIVE : BR_FOUND_NO_REPORT);
        return;
    }
    bruit_time now = w->core->now;
    *exam = (struct br_confirm){.slot = slot,
                                .started = now,
                                .silent_since = now,
                                .ends = br_time_add(now, br_time_mul(br_confirm_window(w, slot), 3)),
                                .evidence = BRUIT_EVIDENCE_CLOSED,
                                .is_ours = true,
                                .doubts_old_word = true};
    renumber(w, exam);
    br_watch_set_timer(w, &exam->step_at, 0);
}

void br_watch_abandon_confirm(struct br_watch *w, uint32_t slot)
{
    BR_ASSERT(slot != 0);
    struct br_confirm *exam = find_exam(w, slot);
    if (exam != NULL)
        end_exam(w, exam, BR_FOUND_NO_REPORT);
}

void br_confirm_abandon(struct br_watch *w)
{
    for (uint32_t i = 0; i < w->exam_count; i++)
        if (w->exams[i].slot != 0 && !(br_watch_is_on(w) && w->exams[i].evidence & BRUIT_EVIDENCE_CLOSED))
            end_exam(w, &w->exams[i], BR_FOUND_NO_REPORT);
}

/* ---- gathering evidence ---- */

static void doubt_old_word(struct br_watch *w, struct br_confirm *exam)
{
    if (exam->doubts_old_word)
        return;
    exam->doubts_old_word = true;
    br_watch_ping_as(w, exam->slot, br_confirm_seq(w, exam));
}

static void dial_subject(struct br_watch *w, struct br_confirm *exam)
{
    BR_ASSERT(exam->slot != 0);
    if (exam->dial != BR_CONFIRM_NO_DIAL || !br_watch_dial(w, exam->slot, exam->number))
        return;
    exam->dial = BR_CONFIRM_DIALLING;
    exam->has_dialled = true;
    exam->dial_at = br_time_add(w->core->now, 3 * w->step);
}

static void ask_for_icmp(struct br_watch *w, const struct br_confirm *exam)
{
    if ((exam->evidence & (BRUIT_EVIDENCE_CLOSED | BRUIT_EVIDENCE_NO_PORT)) == BRUIT_EVIDENCE_CLOSED)
        br_watch_send(w, (struct br_send){.kind = BR_SEND_WATCH_PING,
                                          .slot = exam->slot,
                                          .seq = br_confirm_seq(w, exam),
                                          .wants_refusal = true});
}

/* Sends the first ping. The first connection follows a step later, because most members answer the ping before
 * that. */
static struct br_confirm *new_exam(struct br_watch *w, uint32_t slot, bool doubts_old_word)
{
    BR_ASSERT_SLOW(find_exam(w, slot) == NULL);
    struct br_confirm *exams =
        w->exam_count == BR_CONFIRMS_MAX
            ? NULL
            : br_array_reserve(&w->core->alloc, w->exams, &w->exam_capacity, w->exam_count + 1, sizeof *exams);
    if (exams == NULL) {
        br_core_drop(w->core, BRUIT_DROP_WATCH_FULL);
        return NULL;
    }
    w->exams = exams;
    struct br_confirm *exam = &exams[w->exam_count++];
    bruit_time now = w->core->now;
    *exam = (struct br_confirm){.slot = slot, .started = now, .silent_since = now, .doubts_old_word = doubts_old_word};
    renumber(w, exam);
    br_watch_set_timer(w, &exam->step_at, w->step);
    br_watch_ping_as(w, slot, br_confirm_seq(w, exam));
    return exam;
}

bool br_confirm_begin(struct br_watch *w, uint32_t slot, bruit_time since, uint32_t evidence, const char *why)
{
    BR_ASSERT(evidence == 0 || evidence == BRUIT_EVIDENCE_CLOSED);
    BR_ASSERT(br_watch_takes_part(w, slot));
    struct br_confirm *exam = find_exam(w, slot);
    bool is_new = exam == NULL;
    if (is_new && (exam = new_exam(w, slot, evidence != 0)) == NULL)
        return false;
    if (!exam->is_ours) {
        BR_TRACE(&w->core->tracer, examining, .node = br_core_name(w->core, slot), .why = why);
        exam->is_ours = true;
        exam->started = w->core->now; /* the window starts anew: as a witness we asked no relays */
        exam->silent_since = br_time_min(since, w->core->now);
        exam->lead = since - exam->silent_since;
        exam->ends = br_time_add(w->core->now + exam->lead, br_time_mul(br_confirm_window(w, slot), 3));
    }
    exam->lead = br_time_min(exam->lead, br_time_since(exam->silent_since, since));
    if (evidence != 0) {
        /* Pings, connections and reports from before the close may have met the process before it crashed. A new
         * number makes us ignore them. */
        if (exam->dial == BR_CONFIRM_OPEN || (!is_new && !(exam->evidence & evidence)))
            renumber(w, exam);
        doubt_old_word(w, exam);
        note_evidence(w, exam, evidence);
        ask_for_icmp(w, exam);
        dial_subject(w, exam);
    }
    return true;
}

/* ---- what comes back ---- */

void br_watch_no_port(struct br_watch *w, uint32_t seq)
{
    struct br_confirm *exam = find_exam(w, br_watch_slot_of(w, seq));
    if (exam == NULL)
        return;
    note_evidence(w, exam, BRUIT_EVIDENCE_NO_PORT);
    br_confirm_decide(w, exam);
}

void br_watch_dial_opened(struct br_watch *w, uint32_t slot, uint32_t number)
{
    struct br_confirm *exam = find_exam(w, slot);
    if (exam != NULL && exam->number == number)
        exam->dial = BR_CONFIRM_OPEN;
}

static void take_refusal(struct br_watch *w, struct br_confirm *exam)
{
    if (exam->refused_at != 0)
        return;
    exam->refused_at = br_time_max(w->core->now, 1);
    note_evidence(w, exam, BRUIT_EVIDENCE_REFUSED);
    report_to_askers(w, exam, BR_FOUND_REFUSED);
    if (exam->is_ours) {
        ask_for_icmp(w, exam);
        br_confirm_ask_probers(w, exam);
    }
}

void br_confirm_dial_ended(struct br_watch *w, uint32_t slot, uint32_t number, int error, bool was_open)
{
    BR_ASSERT(number != BR_QUORUM_DIAL);
    struct br_confirm *exam = find_exam(w, slot);
    if (exam == NULL || exam->number != number)
        return;
    exam->dial = BR_CONFIRM_NO_DIAL;
    if (error == 0 || (was_open && error != BRUIT_ERESET)) {
        end_exam(w, exam, error == 0 ? BR_FOUND_ALIVE : BR_FOUND_HELD);
        return;
    }
    if (error == BRUIT_EREFUSED)
        take_refusal(w, exam);
    else if (was_open && (exam->evidence & SIGNS_OF_A_CRASH) != SIGNS_OF_A_CRASH)
        exam->refused_at = 0;
    if (error == BRUIT_EIO || error == BRUIT_ENOMEM) /* our own trouble is no evidence */
        exam->has_dialled = false;
    if (error == BRUIT_ERESET && exam->redials < REDIALS_MAX) {
        exam->redials++;
        dial_subject(w, exam);
    }
    br_confirm_decide(w, exam);
}

/* Returns false if this watcher has asked us before, in the same confirmation. */
static bool add_asker(struct br_confirm *exam, struct br_asker asker)
{
    unsigned i = 0;
    while (i < exam->asker_count && exam->askers[i].slot != asker.slot)
        i++;
    if (i == BR_ASKERS_MAX)
        return false; /* no room: we report to this watcher only when it asks */
    bool is_new = i == exam->asker_count || exam->askers[i].number != asker.number;
    exam->askers[i] = asker;
    exam->asker_count = (uint8_t)(exam->asker_count + (i == exam->asker_count));
    return is_new;
}

/*
 * The asker has seen a sign of a crash. Our earlier pings and connections may have met the member before that, so
 * we void them with a new number, unless the close of our own link has done so. If we are a watcher too, we do it
 * only for an open connection. Otherwise two watchers that ask each other would renumber in turn for ever.
 */
static void take_sign_of_crash(struct br_watch *w, struct br_confirm *exam, bool is_new)
{
    bool is_outdated = is_new && (exam->dial == BR_CONFIRM_OPEN || (exam->steps > 0 && !exam->is_ours)) &&
                       !(exam->evidence & BRUIT_EVIDENCE_CLOSED);
    if (is_outdated)
        renumber(w, exam);
    doubt_old_word(w, exam);
    if (is_outdated || !exam->has_dialled)
        dial_subject(w, exam);
}

/*
 * Answers an ask about a member that we do not probe.
 *
 * If we list it as live, we report no finding. It may well take part in link monitoring, and a sync through a
 * member that drops traits has hidden that from us; "alive" would wrongly end the asker's confirmation.
 *
 * If we list it as failed, we report silence. The asker may have missed the failure, or come from the other side
 * of a partition, and have nobody else to ask. For a crash that was just found we report a refusal, which the
 * asker needs to declare a crash too.
 */
static void report_from_view(struct br_watch *w, struct br_asker asker, uint32_t subject)
{
    const struct br_view *view = &w->core->view;
    if (view->state[subject] == BRUIT_DEAD)
        send_report(w, asker, subject, br_watch_has_just_crashed(w, subject) ? BR_FOUND_REFUSED : BR_FOUND_SILENT,
                    br_time_max(w->window, br_time_since(view->since[subject], w->core->now)));
    else
        send_report(w, asker, subject, BR_FOUND_NOTHING_YET, 0);
}

void br_confirm_ask(struct br_watch *w, uint32_t from, uint32_t subject, const struct br_note *note)
{
    BR_ASSERT(note->kind == BR_NOTE_ASK);
    const struct br_core *core = w->core;
    struct br_asker asker = {from, note->number};
    if (!br_watch_takes_part(w, subject)) {
        report_from_view(w, asker, subject);
        return;
    }
    struct br_confirm *exam = find_exam(w, subject);
    if (exam == NULL) {
        br_token_bucket_fill(&w->asks, core->now);
        if (w->asks.level <= 0)
            br_core_drop(w->core, BRUIT_DROP_WATCH_FULL);
        if (w->asks.level <= 0 || (exam = new_exam(w, subject, note->flag == 1)) == NULL)
            return;
        br_token_bucket_take(&w->asks, 1);
    }
    bool is_new = add_asker(exam, asker);
    exam->ends = br_time_max(exam->ends, br_time_add(core->now, br_watch_dial_time(w) + 2 * w->step));
    if (note->flag == 1)
        take_sign_of_crash(w, exam, is_new);
    send_report(w, asker, subject, finding_of(exam), br_time_since(exam->silent_since, core->now));
}

/*
 * The witness knows the member at another address. If it reaches the member there, and our address stays silent
 * for the window, we have missed a move. We declare the old process failed, and learn of the new one by a sync
 * with the witness.
 */
static void take_report_of_move(struct br_watch *w, const struct br_confirm *exam, uint32_t from, unsigned finding)
{
    BR_ASSERT(exam->slot != 0);
    bool were_we_stalled = br_time_since(exam->step_at, w->core->now) > w->step;
    if (finding != BR_FOUND_ALIVE || !exam->is_ours || exam->dial == BR_CONFIRM_OPEN || were_we_stalled ||
        br_time_since(exam->silent_since, w->core->now) < br_confirm_window(w, exam->slot))
        return;
    if (br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_MOVED, .slot = exam->slot}))
        (void)br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_SYNC, .slot = from});
}

/* Silence does not replace an earlier refusal of the same witness. report_from_view() reports a crash as a refusal
 * only for one window, and as silence afterwards. */
static void take_finding(const struct br_watch *w, struct br_watch_prober *witness, const struct br_note *note)
{
    if (witness->finding == note->flag || (witness->finding == BR_FOUND_REFUSED && note->flag == BR_FOUND_SILENT))
        return;
    if (note->flag != BR_FOUND_NOTHING_YET)
        BR_TRACE(&w->core->tracer, witness, .node = note->subject, .from = note->from,
                 .what = finding_text(note->flag));
    witness->finding = note->flag;
}

void br_confirm_report(struct br_watch *w, uint32_t from, uint32_t subject, const struct br_note *note)
{
    BR_ASSERT(note->kind == BR_NOTE_REPORT);
    struct br_confirm *exam = find_exam(w, subject);
    if (exam == NULL || exam->number != note->number || note->flag == BR_FOUND_NO_REPORT || note->flag > BR_FOUND_ALIVE)
        return;
    for (unsigned i = 0; i < exam->witness_count; i++) {
        struct br_watch_prober *witness = &exam->witnesses[i];
        if (witness->slot != from)
            continue;
        exam->is_slow |= !exam->has_report && br_time_since(witness->asked_at, w->core->now) > br_watch_dial_time(w);
        exam->has_report = true;
        struct bruit_addr ours = br_core_addr(w->core, subject);
        if (note->addr.size != 0 && !br_addr_equal(&ours, &note->addr)) {
            take_report_of_move(w, exam, from, note->flag);
            return;
        }
        take_finding(w, witness, note);
        witness->reported_at = w->core->now;
        witness->silence = note->silence_ms * BRUIT_MILLISECOND;
        if (note->flag < BR_FOUND_HELD) {
            br_confirm_decide(w, exam);
            return;
        }
        if (note->flag == BR_FOUND_ALIVE) {
            br_confirm_pass_suspicion_through(w, exam, from);
            br_uplink_note_bridged(&w->core->view, subject);
            br_uplink_note_relay(w->core, from);
        }
        /* Our askers want our own finding, so we do not pass that of a witness on to them. */
        exam->asker_count = 0;
        end_exam(w, exam, (enum br_prober_finding)note->flag);
        return;
    }
}

/* ---- time ---- */

static void step_exam(struct br_watch *w, struct br_confirm *exam)
{
    BR_ASSERT(exam->step_at <= w->core->now);
    bruit_time now = w->core->now;
    bruit_time lateness = br_time_since(exam->step_at, now);
    br_confirm_drop_ended_probers(w, exam);
    if (lateness > w->step) /* we were stalled, and could hear no answer */
        exam->silent_since = br_time_min(now, br_time_add(exam->silent_since, lateness));
    else
        br_confirm_decide(w, exam);
    exam->step_at = br_time_add(now, w->step);
    exam->steps++;
    br_watch_ping_as(w, exam->slot, br_confirm_seq(w, exam));
    if (now >= exam->dial_at)
        dial_subject(w, exam);
    if (!exam->is_ours) {
        br_confirm_ask_uplinks(w, exam);
        return;
    }
    if (exam->steps < ICMP_TRIES)
        ask_for_icmp(w, exam);
    if (!br_confirm_may_skip_step(w, exam)) {
        br_confirm_ask_probers(w, exam);
        br_confirm_ask_relays(w, exam);
    }
    br_confirm_ask_seeds(w, exam);
    /*
     * We gossip a suspicion first. If any member reaches the suspect, it refutes before we declare it failed.
     * Every watcher does so, because in a partition one wave of gossip misses some members, and they would accept
     * the failure later.
     */
    if (br_core_watches_silence(w->core) && exam->steps >= STEPS_BEFORE_SUSPICION && exam->dial != BR_CONFIRM_OPEN &&
        br_confirm_count_probers(exam, BR_FOUND_SILENT, 0) > 0)
        (void)br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_SUSPECT, .slot = exam->slot});
    if (lateness <= w->step)
        br_confirm_review_majority(w, exam);
}

/* In a mass failure, only one member confirms the failure of a silent one: its nearest running predecessor on the
 * ring. */
static bool is_left_to_neighbour(const struct br_watch *w, const struct br_confirm *exam)
{
    return exam->is_ours && br_is_mass_failure(w->core) && !(exam->evidence & BRUIT_EVIDENCE_CLOSED) &&
           exam->slot != w->successors[0] && !br_quorum_wants_confirm(w, exam->slot);
}

bruit_time br_confirm_tick(struct br_watch *w)
{
    bruit_time next = BRUIT_NEVER;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < w->exam_count; i++) {
        struct br_confirm *exam = &w->exams[i];
        /* After a pause of this process, we extend a confirmation that follows a closed link. Nothing else
         * remembers the close, so the crash would be left to the probes. */
        if (exam->evidence & BRUIT_EVIDENCE_CLOSED && br_time_since(exam->step_at, w->core->now) > w->step)
            exam->ends = br_time_add(exam->ends, w->core->now - exam->step_at);
        if (exam->slot != 0 && (exam->ends <= w->core->now || is_left_to_neighbour(w, exam)))
            end_exam(w, exam, BR_FOUND_NO_REPORT);
        if (exam->slot != 0 && exam->step_at <= w->core->now)
            step_exam(w, exam);
    }
    for (uint32_t i = 0; i < w->exam_count; i++) {
        if (w->exams[i].slot == 0)
            continue;
        next = br_time_min(next, w->exams[i].step_at);
        w->exams[kept++] = w->exams[i];
    }
    w->exam_count = kept;
    if (kept == 0) {
        br_alloc_free(&w->core->alloc, w->exams, w->exam_capacity * sizeof *w->exams);
        w->exams = NULL;
        w->exam_capacity = 0;
    }
    return next;
}
