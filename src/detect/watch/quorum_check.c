/*
 * The quorum check: pings all members, to learn whether we are on the larger side of a partition. In identifiers
 * it is the *roll call*, and the member that runs it is the *caller*. Members are *present* if they answer, and
 * otherwise *absent*. *Cut off* means in the minority.
 *
 *     IDLE -> ALL -> MAJORITY -> IDLE     we confirm the failures, with indirect probers among the present
 *                 -> IDLE, cut off        we accuse nobody; after a while the absent fail
 *
 * The answers may come from both sides of a partition that moves, so the majority may be false. That does little
 * harm, because a member that is told of an unreachable one checks that against its own suspicion
 * (engine/claim.c).
 *
 * Only an answer makes a member present, because a proxy accepts connections across a partition. One that refuses
 * has either ended, or a firewall stands between us. Our links tell which: crashes close them, and a firewall
 * closes none.
 *
 * One member calls for the majority: a member that hears a call defers to the caller. In a minority each member
 * calls for itself, because only its own evidence can show that it is cut off. In a small cluster it does so at
 * once, as the caller may be slow. minority.c has what follows once it is cut off.
 *
 * A large cluster cannot afford that (quorum_sample.c, quorum_count.c):
 *
 *     IDLE -> SAMPLE -> MAJORITY                      we confirm only the failures that follow us on the ring
 *                    -> ALL -> SHARE -> cut off       one member *leads* the call, and tells the present its count
 *     IDLE -> LISTEN -> CHECK -> cut off              they ping a few of the absent; in any doubt they go to ALL
 */
#include "base/array.h"
#include "base/check.h"
#include "detect/watch/quorum.h"
#include "member/process.h"
#include "member/reach.h"

#define ABSENT_MARK br_cause_make(BRUIT_CAUSE_NONE, BRUIT_EVIDENCE_ABSENT)

/*
 * We ping a silent member so often before it counts as absent. At 30 % loss, a running member misses all four pings
 * in one of fifteen checks.
 */
#define PASSES_MIN 4
/* Up to this many members, all may check at once: that costs each some 200 pings, and as many through relays. */
#define ALL_CALL_MAX 32
/* A leader needs fewer passes, because its sample has had four. So do the members that verify its count. */
#define PASSES_AGAIN 2
/* We send only so many pings at once, or their acks would overflow our socket's default buffer. */
#define CALL_BATCH 128
#define CALL_BATCH_PAUSE (10 * BRUIT_MILLISECOND)
/* A leader pings in smaller batches, because its lost pings would mislead its whole side. It sends 1,600 a second,
 * or enough for a pass in 0.64 s. */
#define LEADER_BATCH_MIN 16
#define LEADER_BATCHES_MAX 64
/*
 * If so many members answer only a repeated ping, the leader's host may limit its packets. The leader then slows to
 * 1,600 pings a second, or it would count running members as absent.
 */
#define LATE_ANSWERS_MAX 32

static bool is_calling(const struct br_watch *w)
{
    return w->roll.stage == BR_QUORUM_SAMPLE || w->roll.stage == BR_QUORUM_ALL || w->roll.stage == BR_QUORUM_CHECK;
}

static bool is_leading(const struct br_watch *w)
{
    return w->roll.is_leader && (w->roll.stage == BR_QUORUM_ALL || w->roll.stage == BR_QUORUM_SHARE);
}

static enum mark mark_of(const struct br_watch *w, uint32_t slot)
{
    return slot < w->roll.mark_capacity ? (enum mark)w->roll.marks[slot] : UNCALLED;
}

/*
 * Does the member count as absent? One that has announced a restart does not, while its host or a proxy responds:
 * restarts.c waits for it. In a sample it counts all the same, so that many refusals lead to a check of all
 * members. Only that check finds the indirect probers that still run.
 */
static bool is_silent(const struct br_watch *w, uint32_t slot)
{
    if (mark_of(w, slot) != REFUSED && mark_of(w, slot) != HELD)
        return mark_of(w, slot) >= CALLED && mark_of(w, slot) <= DIALLED;
    return w->roll.stage == BR_QUORUM_SAMPLE || !br_process_is_restarting(w->core, slot);
}

bool br_quorum_is_silent(const struct br_watch *w, uint32_t slot)
{
    return is_silent(w, slot);
}

bool br_quorum_includes(const struct br_watch *w, uint32_t slot)
{
    const struct br_view *view = &w->core->view;
    return slot < w->roll.mark_capacity && slot != w->core->self && br_view_is_listed(view, slot) &&
           br_view_is_live(view, slot);
}

bool br_quorum_wants_confirm(const struct br_watch *w, uint32_t slot)
{
    return w->roll.stage == BR_QUORUM_MAJORITY && mark_of(w, slot) != PASSED_OVER &&
           (is_silent(w, slot) || mark_of(w, slot) == ENDED);
}

void br_quorum_stop(struct br_watch *w)
{
    struct br_quorum_check *roll = &w->roll;
    br_alloc_free(&w->core->alloc, roll->marks, roll->mark_capacity);
    roll->marks = NULL;
    roll->mark_capacity = 0;
    roll->stage = BR_QUORUM_IDLE;
    roll->step_at = BRUIT_NEVER;
    roll->sparse_at = 0;
}

void br_quorum_abandon(struct br_watch *w)
{
    br_quorum_stop(w);
    if (br_quorum_is_cut_off(w) && br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_ABSENCE}))
        w->roll.fail_at = BRUIT_NEVER;
}

/* Others have brought us the refutation of a silent member. It counts as bridged until it answers us itself. */
void br_quorum_forget(struct br_watch *w, uint32_t slot)
{
    bool is_bridged = w->roll.stage == BR_QUORUM_ALL && is_silent(w, slot) && br_watch_takes_part(w, slot);
    if (slot < w->roll.mark_capacity)
        w->roll.marks[slot] = is_bridged ? BRIDGED : UNCALLED;
    if (is_bridged)
        br_watch_ping(w, slot);
}

/* A suspect that has just answered our check may be an indirect prober. On a slow network most members are
 * suspects most of the time, and we would find none. */
bool br_quorum_admits_prober(const struct br_watch *w, uint32_t slot)
{
    if (br_watch_is_absent(w, slot))
        return false;
    if (w->roll.stage == BR_QUORUM_MAJORITY && mark_of(w, slot) != UNCALLED)
        return mark_of(w, slot) == PRESENT;
    return w->core->view.state[slot] == BRUIT_ALIVE;
}

bool br_quorum_has_direct_answer(const struct br_watch *w, uint32_t slot)
{
    return mark_of(w, slot) == PRESENT;
}

bool br_quorum_has_stream_answer(const struct br_watch *w)
{
    return w->roll.marks != NULL && memchr(w->roll.marks, ANSWERS_BY_STREAM, w->roll.mark_capacity) != NULL;
}

/* ---- calling ---- */

static void begin_passes(struct br_watch *w, enum br_quorum_stage stage)
{
    BR_ASSERT(w->roll.marks != NULL);
    struct br_quorum_check *roll = &w->roll;
    roll->stage = (uint8_t)stage;
    roll->started = w->core->now;
    roll->passes = roll->cursor = roll->dial_cursor = 0;
    br_watch_set_timer(w, &roll->step_at, 0);
}

static bool may_all_call(const struct br_watch *w)
{
    return br_view_live_count(&w->core->view) <= ALL_CALL_MAX;
}

static void mark_all(struct br_watch *w, enum mark mark)
{
    for (uint32_t slot = 1; slot < w->roll.mark_capacity; slot++)
        if (br_quorum_includes(w, slot))
            w->roll.marks[slot] = (uint8_t)mark;
}

static void call_all(struct br_watch *w)
{
    mark_all(w, CALLED);
    begin_passes(w, BR_QUORUM_ALL);
}

static void tell_call(struct br_watch *w, uint32_t slot, bool is_minority)
{
    if (w->roll.stage == BR_QUORUM_ALL && !w->roll.is_follower && br_watch_takes_part(w, slot))
        br_watch_send(w, (struct br_send){.kind = BR_SEND_WATCH_NOTE,
                                          .slot = slot,
                                          .seq = is_leading(w) ? BR_CALL_SHARES : 0,
                                          .token = br_note_token(BR_NOTE_CALL, is_minority)});
}

/* Many members finish their samples together, and all would lead. So each first tells those who have answered it,
 * and most of them stop their own check at once. */
static void lead_call(struct br_watch *w)
{
    begin_passes(w, BR_QUORUM_ALL);
    w->roll.is_leader = true;
    w->roll.passes = PASSES_MIN - PASSES_AGAIN;
    for (uint32_t slot = 1; slot < w->roll.mark_capacity; slot++)
        if (w->roll.marks[slot] == PRESENT)
            tell_call(w, slot, false);
    mark_all(w, CALLED);
}

/* Returns false without memory, and if we leave silence to SWIM. */
static bool open_roll(struct br_watch *w, bool is_follower)
{
    struct br_quorum_check *roll = &w->roll;
    BR_ASSERT(roll->stage == BR_QUORUM_IDLE);
    if (!br_core_watches_silence(w->core))
        return false;
    roll->marks = br_array_reserve(&w->core->alloc, NULL, &roll->mark_capacity, w->core->view.used, 1);
    if (roll->marks == NULL)
        return false;
    roll->number += roll->number == UINT32_MAX ? 2 : 1;
    roll->is_follower = is_follower;
    roll->is_leader = false;
    roll->late_answers = 0;
    return true;
}

void br_quorum_begin(struct br_watch *w, bool is_follower)
{
    struct br_quorum_check *roll = &w->roll;
    struct br_core *core = w->core;
    is_follower |= br_quorum_is_deferred(w) && may_all_call(w) && !br_quorum_is_cut_off(w);
    if (roll->stage != BR_QUORUM_IDLE || core->now < roll->rest_until ||
        (!is_follower && (br_quorum_is_deferred(w) || br_quorum_is_cut_off(w))))
        return;
    if (!open_roll(w, is_follower))
        return;
    if (is_follower || !br_is_large_cluster(w->core)) {
        call_all(w);
        return;
    }
    begin_passes(w, BR_QUORUM_SAMPLE);
    br_quorum_sample_draw(w);
}

/* A leader finds only the members one relay from itself, so it would take a branch behind us for a minority. */
void br_quorum_check_own_paths(struct br_watch *w)
{
    if (!br_tree_is_possible(w) || w->roll.stage == BR_QUORUM_ALL || w->roll.stage == BR_QUORUM_MAJORITY)
        return;
    br_quorum_stop(w);
    br_quorum_begin(w, true);
}

/* At its lowest pace, a leader needs about a window for each 1,024 members. If we gave up sooner, our whole side would
 * ping everybody. */
static bruit_time patience_with_leader(const struct br_watch *w)
{
    return br_time_mul(w->window, 1 + br_view_live_count(&w->core->view) / (LEADER_BATCH_MIN * LEADER_BATCHES_MAX));
}

/* A leader has found no majority, and we wait for its count. We drop a majority of our own sample for that,
 * because a sample can be wrong by chance. */
static void await_count(struct br_watch *w)
{
    struct br_quorum_check *roll = &w->roll;
    if (roll->stage == BR_QUORUM_MAJORITY && !roll->is_follower && !roll->is_leader)
        br_quorum_stop(w);
    if (roll->stage != BR_QUORUM_IDLE || br_quorum_is_cut_off(w) || !open_roll(w, true))
        return;
    mark_all(w, AWAITED);
    begin_passes(w, BR_QUORUM_LISTEN);
    br_watch_set_timer(w, &roll->step_at, patience_with_leader(w));
}

void br_quorum_counted(struct br_watch *w, const struct br_note *note)
{
    BR_ASSERT(note->kind == BR_NOTE_COUNT);
    if (is_leading(w) && is_calling(w)) /* another leader has finished first */
        br_quorum_stop(w);
    await_count(w);
    if (w->roll.stage == BR_QUORUM_LISTEN && br_quorum_count_take(w, note))
        begin_passes(w, BR_QUORUM_CHECK);
}

void br_quorum_heard(struct br_watch *w, uint32_t caller, bool is_minority, bool will_share)
{
    BR_ASSERT(caller != w->core->self);
    struct br_quorum_check *roll = &w->roll;
    const struct br_core *core = w->core;
    if (is_calling(w) && !roll->is_follower) {
        bool do_we_win = br_bytes_compare(br_core_name(core, core->self), br_core_name(core, caller)) < 0;
        /* A leader that has finished its first pass does not give way. That pass is slow, and the other member
         * would have to repeat it. */
        bool is_ahead = is_leading(w) && roll->passes > PASSES_MIN - PASSES_AGAIN;
        if (roll->stage == BR_QUORUM_ALL && (do_we_win || is_ahead || is_minority))
            return;
        if (roll->stage == BR_QUORUM_ALL && may_all_call(w))
            roll->is_follower = true;
        else
            br_quorum_stop(w);
    }
    if (!br_quorum_is_deferred(w) || core->view.state[caller] == BRUIT_ALIVE)
        roll->caller = caller;
    roll->deferred_until = br_time_add(core->now, patience_with_leader(w) + w->window / 2);
    if (is_minority && will_share)
        await_count(w);
    else if (is_minority && !br_quorum_is_cut_off(w))
        br_quorum_begin(w, true);
}

static uint32_t batch_size(const struct br_watch *w)
{
    uint32_t share = br_view_live_count(&w->core->view) / LEADER_BATCHES_MAX;
    if (w->roll.late_answers >= LATE_ANSWERS_MAX)
        share = 0;
    return !is_leading(w) || share > CALL_BATCH ? CALL_BATCH : share > LEADER_BATCH_MIN ? share : LEADER_BATCH_MIN;
}

/* Returns true at the end of the pass. A check that goes on after PASSES_MIN has found no majority, and says so to
 * those who answer. */
static bool ping_batch(struct br_watch *w)
{
    BR_ASSERT(is_calling(w));
    struct br_quorum_check *roll = &w->roll;
    for (unsigned sent = 0; roll->cursor < roll->mark_capacity && sent < batch_size(w); roll->cursor++) {
        if (is_silent(w, roll->cursor) && roll->marks[roll->cursor] != PASSED_OVER) {
            br_watch_ping(w, roll->cursor);
            if (roll->passes >= PASSES_MIN)
                br_quorum_relays_call(w, roll->cursor);
            else if (!is_leading(w)) /* A leader tells only those who answer. */
                tell_call(w, roll->cursor, false);
            sent++;
        } else if (roll->passes >= PASSES_MIN && roll->marks[roll->cursor] >= BRIDGED) {
            tell_call(w, roll->cursor, true);
            sent++;
        }
    }
    return roll->cursor == roll->mark_capacity;
}

/*
 * We dial only members that have ignored our pings, which are cheaper. With a growing sample or as a leader, we
 * need more passes to ping them all.
 */
static bool may_dial(const struct br_watch *w)
{
    bool pings_all_at_once = w->roll.stage == BR_QUORUM_ALL && !is_leading(w);
    return is_calling(w) && w->roll.passes >= (pings_all_at_once ? 1 : PASSES_MIN - 1);
}

/*
 * We use only half of the connections, or our confirmations would get none. A refusal comes quickly, and makes room
 * for the next dial.
 */
static void dial_silent(struct br_watch *w)
{
    BR_ASSERT(is_calling(w));
    struct br_quorum_check *roll = &w->roll;
    for (; roll->dial_cursor < roll->mark_capacity; roll->dial_cursor++) {
        if (roll->marks[roll->dial_cursor] != CALLED && roll->marks[roll->dial_cursor] != DIALLED)
            continue;
        if (w->dials >= BR_WATCH_DIALS_MAX / 2 || !br_watch_dial(w, roll->dial_cursor, BR_QUORUM_DIAL))
            return;
        roll->marks[roll->dial_cursor] = DIALLING;
    }
}

void br_quorum_ack(struct br_watch *w, uint32_t slot, bool is_relayed)
{
    if (w->roll.stage == BR_QUORUM_CHECK && is_silent(w, slot)) /* the leader's count does not hold for us */
        call_all(w);
    if (is_leading(w) && is_silent(w, slot) && w->roll.passes < PASSES_MIN)
        tell_call(w, slot, false);
    if (is_leading(w) && is_silent(w, slot) && w->roll.passes > PASSES_MIN - PASSES_AGAIN && slot < w->roll.cursor)
        w->roll.late_answers++;
    if (is_relayed && is_calling(w) && is_silent(w, slot))
        br_quorum_relays_found(w);
    if (mark_of(w, slot) != UNCALLED)
        w->roll.marks[slot] = is_relayed && mark_of(w, slot) != PRESENT ? BRIDGED : PRESENT;
    else if (br_watch_is_absent(w, slot) && br_view_is_live(&w->core->view, slot))
        br_quorum_begin(w, true);
}

void br_quorum_dial_ended(struct br_watch *w, uint32_t slot, int error, bool was_open)
{
    if (mark_of(w, slot) == DIALLING)
        w->roll.marks[slot] = error == 0                ? ANSWERS_BY_STREAM
                              : was_open                ? HELD
                              : error == BRUIT_EREFUSED ? REFUSED
                                                        : DIALLED;
    if (may_dial(w))
        dial_silent(w);
}

/* ---- counting ---- */

static void explain_refusals(struct br_watch *w)
{
    struct br_quorum_check *roll = &w->roll;
    BR_ASSERT(is_calling(w));
    if (roll->stage != BR_QUORUM_ALL || !br_watch_has_seen_crash(w))
        return;
    for (uint32_t slot = 1; slot < roll->mark_capacity; slot++)
        if (roll->marks[slot] == REFUSED && !br_watch_is_absent(w, slot))
            roll->marks[slot] = ENDED;
}

/*
 * A failed member still counts as out of reach if it failed within three windows, or if we failed it as a
 * minority. That ends when a majority has answered since. Otherwise a minority would fail the others until it
 * looked like the majority.
 */
static enum br_standing standing_in_call(const struct br_watch *w, uint32_t slot)
{
    const struct br_view *view = &w->core->view;
    bool is_live = br_view_is_live(view, slot);
    bool is_old =
        !is_live && (br_minority_is_settled(w, slot) ||
                     (br_time_since(view->since[slot], w->core->now) >= 3 * w->window && !br_watch_is_absent(w, slot)));
    bool is_settled = br_process_is_restarting(w->core, slot) || mark_of(w, slot) == ENDED || is_old;
    uint8_t cause = !is_live ? view->cause[slot] : is_silent(w, slot) ? ABSENT_MARK : 0;
    enum br_standing standing = br_standing_of((enum bruit_state)view->state[slot], cause, is_settled);
    return standing == BR_OUT_OF_REACH && br_minority_is_dismissed(w, slot) ? BR_UNCOUNTED : standing;
}

static void count_roll(const struct br_watch *w, uint32_t *present, uint32_t *total)
{
    const struct br_view *view = &w->core->view;
    *present = *total = 0;
    for (uint32_t place = 0; place < view->count; place++) {
        enum br_standing standing = standing_in_call(w, view->order[place]);
        *present += standing == BR_REACHED;
        *total += standing != BR_UNCOUNTED;
    }
}

uint32_t br_watch_next_absence(struct br_watch *w, uint32_t previous)
{
    struct br_view *view = &w->core->view;
    for (uint32_t slot = previous + 1; slot < view->used; slot++) {
        if (!br_view_is_listed(view, slot) || !br_view_is_live(view, slot) ||
            br_watch_is_absent(w, slot) == (br_quorum_is_cut_off(w) && is_silent(w, slot)))
            continue;
        view->cause[slot] ^= ABSENT_MARK;
        /* Finding a majority clears the absence of all members. A silent one must still answer before it counts as
         * back. */
        view->has_answered[slot] &= !is_silent(w, slot);
        return slot;
    }
    if (w->roll.stage == BR_QUORUM_IDLE)
        br_quorum_stop(w);
    return 0;
}

/* The longest time beyond the window that a confirmation would have granted one of the absent members. */
static bruit_time longest_extra_wait(const struct br_watch *w)
{
    bruit_time longest = br_confirm_longest_lead(w);
    for (uint32_t slot = 1; slot < w->roll.mark_capacity; slot++)
        if (is_silent(w, slot) && br_watch_takes_part(w, slot))
            longest = br_time_max(longest, br_confirm_window(w, slot) - w->window);
    return longest;
}

static void become_cut_off(struct br_watch *w, bruit_time fail_after)
{
    BR_ASSERT(w->roll.marks != NULL);
    struct br_quorum_check *roll = &w->roll;
    if (!br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_ABSENCE}))
        return;
    if (!br_quorum_is_cut_off(w))
        br_watch_set_timer(w, &roll->fail_at, br_time_max(fail_after, longest_extra_wait(w)));
    roll->stage = BR_QUORUM_IDLE; /* br_watch_next_absence() still needs the marks, and frees them */
    roll->step_at = BRUIT_NEVER;
    roll->rest_until = br_time_add(w->core->now, w->window / 2);
    br_confirm_abandon(w);
    br_watch_recall(w);
}

static void become_majority(struct br_watch *w)
{
    BR_ASSERT(w->roll.marks != NULL);
    if (br_quorum_is_cut_off(w) && !br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_ABSENCE}))
        return;
    w->roll.fail_at = BRUIT_NEVER;
    w->roll.stage = BR_QUORUM_MAJORITY;
    w->roll.cursor = w->roll.is_follower ? w->roll.mark_capacity : 0;
}

static bool is_call_over(const struct br_watch *w)
{
    const struct br_quorum_check *roll = &w->roll;
    /* A leader has spent the first steps of the window on its sample. */
    bruit_time least = is_leading(w) ? br_time_since(PASSES_MIN * w->step, w->window) : w->window;
    return roll->passes >= PASSES_MIN + (unsigned)is_leading(w) &&
           br_time_since(roll->started, w->core->now) >= least && w->core->now >= roll->open_until;
}

static void conclude_call(struct br_watch *w, bool is_over)
{
    uint32_t present, total;
    count_roll(w, &present, &total);
    bool is_majority = br_is_majority(present, total);
    if (!is_majority && !is_over)
        return;
    if (!is_majority && is_leading(w) && w->roll.stage == BR_QUORUM_ALL) {
        w->roll.stage = BR_QUORUM_SHARE;
        return;
    }
    BR_TRACE(&w->core->tracer, roll_call, .present = present, .total = total);
    if (!is_majority)
        become_cut_off(w, br_minority_absence_time(w, present, total));
    else if (w->roll.stage == BR_QUORUM_CHECK) /* our view differs from the leader's */
        call_all(w);
    else
        become_majority(w);
}

static void end_sample_pass(struct br_watch *w)
{
    enum br_sample result = br_quorum_sample_judge(w);
    if (result == BR_SAMPLE_MAJORITY) {
        br_quorum_sample_keep_own(w);
        become_majority(w);
    } else if (w->roll.passes >= PASSES_MIN) {
        lead_call(w);
    } else if (result == BR_SAMPLE_UNCLEAR) {
        br_quorum_sample_draw(w);
    }
}

static void end_pass(struct br_watch *w)
{
    const struct br_quorum_check *roll = &w->roll;
    if (roll->stage == BR_QUORUM_SAMPLE) {
        end_sample_pass(w);
    } else if (roll->stage == BR_QUORUM_CHECK) {
        if (roll->passes >= PASSES_AGAIN && br_time_since(roll->started, w->core->now) >= br_watch_answer_time(w))
            conclude_call(w, true);
    } else if (roll->passes >= PASSES_MIN) {
        explain_refusals(w);
        conclude_call(w, is_call_over(w));
    }
}

static void share_count(struct br_watch *w)
{
    if (br_quorum_count_send(w, batch_size(w)))
        w->roll.step_at = br_time_add(w->core->now, CALL_BATCH_PAUSE);
    else
        conclude_call(w, true);
}

/* All windows count from the start of the check. So the absent are declared failed together, and travel as one
 * list. */
static void examine_absent(struct br_watch *w)
{
    BR_ASSERT(w->roll.stage == BR_QUORUM_MAJORITY);
    struct br_quorum_check *roll = &w->roll;
    for (; roll->cursor < roll->mark_capacity; roll->cursor++) {
        uint32_t slot = roll->cursor;
        if (!br_quorum_wants_confirm(w, slot) || !br_watch_takes_part(w, slot))
            continue;
        if (w->exam_count >= BR_CONFIRMS_MAX / 2 ||
            !br_confirm_begin(w, slot, roll->started, 0, "it is absent from the roll call"))
            return;
    }
    bool is_examining = false;
    for (uint32_t i = 0; i < w->exam_count; i++)
        is_examining |=
            w->exams[i].slot != 0 && w->exams[i].is_ours && w->exams[i].started <= roll->started + w->window;
    if (br_time_since(roll->started, w->core->now) > (is_examining ? 4 * w->window : w->window + w->window / 2))
        br_quorum_stop(w);
}

/*
 * Begins an uplink tree if at most half of the members answer us directly, and another answers through others. Two
 * members that no relay connects share no neighbour, so one of them finds this. The end of a partition looks the same
 * for a moment. So we first ping one bridged member again, and meanwhile declare nobody failed.
 */
static void review_sparseness(struct br_watch *w)
{
    struct br_quorum_check *roll = &w->roll;
    uint32_t called = 1, direct = 1, bridged = 0;
    for (uint32_t slot = 1; slot < roll->mark_capacity; slot++) {
        called += roll->marks[slot] != UNCALLED;
        direct += roll->marks[slot] == PRESENT || roll->marks[slot] == ANSWERS_BY_STREAM;
        if (roll->marks[slot] == BRIDGED && (bridged == 0 || slot == roll->bridged))
            bridged = slot;
    }
    /* In a large cluster only a gateway may find this, and between two equal sides it reaches just over half. */
    bool may_be_gateway = br_is_large_cluster(w->core) && roll->is_follower;
    bool reaches_enough = may_be_gateway ? 4 * direct > 3 * called : 2 * direct > called;
    if (bridged == 0 || reaches_enough || !br_tree_is_possible(w)) {
        roll->sparse_at = 0;
        return;
    }
    br_watch_ping(w, bridged);
    if (roll->sparse_at == 0 || bridged != roll->bridged)
        roll->sparse_at = w->core->now + 2 * w->step + br_watch_answer_time(w);
    roll->bridged = bridged;
    if (w->core->now >= roll->sparse_at) {
        br_uplink_note_sparse(&w->core->view);
        br_tree_begin(w);
    }
}

static void step_call(struct br_watch *w)
{
    BR_ASSERT(w->roll.stage != BR_QUORUM_IDLE);
    struct br_quorum_check *roll = &w->roll;
    bruit_time lateness = br_time_since(roll->step_at, w->core->now);
    roll->step_at = br_time_add(w->core->now, w->step);
    if (is_calling(w) && lateness > w->step) /* we were stalled, and could hear no answer */
        roll->started = br_time_add(roll->started, lateness);
    else if (is_calling(w) && roll->cursor == 0 && roll->passes > 0)
        end_pass(w);
    if (roll->stage == BR_QUORUM_ALL || roll->stage == BR_QUORUM_MAJORITY)
        review_sparseness(w);
    if (roll->stage == BR_QUORUM_LISTEN) /* no count has come */
        call_all(w);
    if (roll->stage == BR_QUORUM_SHARE)
        share_count(w);
    if (roll->stage == BR_QUORUM_MAJORITY)
        examine_absent(w);
    if (!is_calling(w))
        return;
    if (may_dial(w)) {
        roll->dial_cursor %= roll->mark_capacity;
        dial_silent(w);
    }
    if (roll->cursor == 0 && roll->passes >= PASSES_MIN)
        br_quorum_relays_begin_pass(w, roll->passes - PASSES_MIN);
    if (ping_batch(w)) {
        roll->cursor = 0;
        roll->passes++;
        roll->step_at = br_time_add(w->core->now, w->step);
    } else {
        roll->step_at = br_time_add(w->core->now, CALL_BATCH_PAUSE);
    }
}

bruit_time br_quorum_tick(struct br_watch *w)
{
    struct br_quorum_check *roll = &w->roll;
    /* The absent must fail before the step. If a check ended first, we would reset `fail_at` before the engine
     * reads its result, and br_watch_next_absence() would clear all absences. */
    if (roll->fail_at <= w->core->now)
        br_minority_fail_absent(w);
    if (roll->step_at <= w->core->now)
        step_call(w);
    return br_time_min(roll->step_at, roll->fail_at);
}
