/*
 * The roll call: pings all members, to learn whether we are on the larger side of a partition.
 *
 *     IDLE -> [SAMPLE ->] ALL -> MAJORITY -> IDLE     we examine the absent, with witnesses among the present
 *                             -> IDLE, cut off        we accuse nobody; after a while the absent fail
 *
 * The answers may come from both sides of a partition that moves, so the majority may be false. That does little
 * harm, because the others check a verdict of silence against their own suspicion (engine/claim.c).
 *
 * Only an answer makes a member present, because a proxy accepts connections across a cut. One that refuses has either
 * ended, or a firewall stands between us. Our links tell which: crashes close them, and a firewall closes none.
 *
 * One member calls for the majority: whoever hears a call defers. In a minority each member calls for itself, because
 * only its own evidence can show that it is cut off. In a small cluster it does so at once, as the caller may be slow.
 * minority.c has what follows once it is cut off.
 */
#include "base/array.h"
#include "base/check.h"
#include "detect/watch/parts.h"
#include "member/pick.h"
#include "member/process.h"
#include "member/reach.h"

enum mark {
    UNCALLED, /* also a member that has joined or refuted since */
    CALLED,
    DIALLING,
    HELD,    /* a connection has opened, and brought no answer */
    DIALLED, /* none opens */
    REFUSED,
    ENDED, /* it refuses, and our links show that this is a crash */
    ANSWERS_BY_STREAM,
    BRIDGED, /* it answers through a relay, so it cannot be one, nor a witness */
    PRESENT,
};

#define ABSENT_MARK br_cause_make(BRUIT_CAUSE_NONE, BRUIT_EVIDENCE_ABSENT)

/* At 30 % loss, a member misses four pings once in fifteen calls. */
#define PASSES_MIN 4
/* Up to this many members, all may call at once: that costs each some 200 pings, and as many through relays. */
#define ALL_CALL_MAX 32
#define SAMPLE_FROM 128 /* members */
#define SAMPLE_ABSENT_MAX (BR_PICK_MAX / 8)
/* The acks of a batch fit into a socket's default buffer. */
#define CALL_BATCH 128
#define CALL_BATCH_PAUSE (10 * BRUIT_MILLISECOND)

static bool is_calling(const struct br_watch *w)
{
    return w->roll.stage == BR_ROLL_CALL_SAMPLE || w->roll.stage == BR_ROLL_CALL_ALL;
}

static enum mark mark_of(const struct br_watch *w, uint32_t slot)
{
    return slot < w->roll.mark_capacity ? (enum mark)w->roll.marks[slot] : UNCALLED;
}

/*
 * A member that has announced a restart is left to restarts.c while its host, or a proxy, responds. Refusals in a
 * sample lead to a call of all, because only that finds the living witnesses.
 */
static bool is_silent(const struct br_watch *w, uint32_t slot)
{
    if (mark_of(w, slot) != REFUSED && mark_of(w, slot) != HELD)
        return mark_of(w, slot) >= CALLED && mark_of(w, slot) <= DIALLED;
    return w->roll.stage == BR_ROLL_CALL_SAMPLE || !br_process_is_restarting(w->core, slot);
}

void br_roll_call_stop(struct br_watch *w)
{
    struct br_roll_call *roll = &w->roll;
    br_alloc_free(&w->core->alloc, roll->marks, roll->mark_capacity);
    roll->marks = NULL;
    roll->mark_capacity = 0;
    roll->stage = BR_ROLL_CALL_IDLE;
    roll->step_at = BRUIT_NEVER;
}

void br_roll_call_forget(struct br_watch *w, uint32_t slot)
{
    if (slot < w->roll.mark_capacity)
        w->roll.marks[slot] = UNCALLED;
}

/* On slow links most members are suspects most of the time. One that has just answered is a witness all the same. */
bool br_roll_call_admits_witness(const struct br_watch *w, uint32_t slot)
{
    if (br_watch_is_absent(w, slot))
        return false;
    if (w->roll.stage == BR_ROLL_CALL_MAJORITY && mark_of(w, slot) != UNCALLED)
        return mark_of(w, slot) == PRESENT;
    return w->core->view.state[slot] == BRUIT_ALIVE;
}

bool br_roll_call_has_direct_answer(const struct br_watch *w, uint32_t slot)
{
    return mark_of(w, slot) == PRESENT;
}

bool br_roll_call_has_stream_answer(const struct br_watch *w)
{
    return w->roll.marks != NULL && memchr(w->roll.marks, ANSWERS_BY_STREAM, w->roll.mark_capacity) != NULL;
}

/* ---- calling ---- */

static bool fits_call(const void *context, uint32_t slot)
{
    const struct br_core *core = context;
    return slot != core->self && br_view_is_live(&core->view, slot);
}

static void begin_passes(struct br_watch *w, enum br_roll_call_stage stage)
{
    BR_ASSERT(w->roll.marks != NULL);
    struct br_roll_call *roll = &w->roll;
    roll->stage = (uint8_t)stage;
    roll->started = w->core->now;
    roll->passes = roll->cursor = roll->dial_cursor = 0;
    br_watch_set_timer(w, &roll->step_at, 0);
}

static bool may_all_call(const struct br_watch *w)
{
    return br_view_live_count(&w->core->view) <= ALL_CALL_MAX;
}

static void call_all(struct br_watch *w)
{
    const struct br_view *view = &w->core->view;
    for (uint32_t slot = 1; slot < w->roll.mark_capacity; slot++)
        if (br_view_is_listed(view, slot) && fits_call(w->core, slot))
            w->roll.marks[slot] = CALLED;
    begin_passes(w, BR_ROLL_CALL_ALL);
}

void br_roll_call_begin(struct br_watch *w, bool is_follower)
{
    struct br_roll_call *roll = &w->roll;
    struct br_core *core = w->core;
    is_follower |= br_roll_call_is_deferred(w) && may_all_call(w) && !br_roll_call_is_cut_off(w);
    if (roll->stage != BR_ROLL_CALL_IDLE || core->now < roll->rest_until ||
        (!is_follower && (br_roll_call_is_deferred(w) || br_roll_call_is_cut_off(w))))
        return;
    roll->marks = br_array_reserve(&core->alloc, NULL, &roll->mark_capacity, core->view.used, 1);
    if (roll->marks == NULL)
        return;
    roll->number += roll->number == UINT32_MAX ? 2 : 1;
    roll->is_follower = is_follower;
    if (is_follower || br_view_live_count(&core->view) <= SAMPLE_FROM) {
        call_all(w);
        return;
    }
    uint32_t slots[BR_PICK_MAX];
    uint32_t count = br_pick(&core->view, &w->rng, BR_PICK_MAX, fits_call, core, slots);
    for (uint32_t i = 0; i < count; i++)
        roll->marks[slots[i]] = CALLED;
    begin_passes(w, BR_ROLL_CALL_SAMPLE);
}

void br_roll_call_heard(struct br_watch *w, uint32_t caller, bool is_minority)
{
    BR_ASSERT(caller != w->core->self);
    struct br_roll_call *roll = &w->roll;
    const struct br_core *core = w->core;
    if (is_calling(w) && !roll->is_follower) {
        bool do_we_win = br_bytes_compare(br_core_name(core, core->self), br_core_name(core, caller)) < 0;
        if (roll->stage == BR_ROLL_CALL_ALL && (do_we_win || is_minority))
            return;
        if (roll->stage == BR_ROLL_CALL_ALL && may_all_call(w))
            roll->is_follower = true;
        else
            br_roll_call_stop(w);
    }
    if (!br_roll_call_is_deferred(w) || core->view.state[caller] == BRUIT_ALIVE)
        roll->caller = caller;
    roll->deferred_until = br_time_add(core->now, w->window + w->window / 2);
    if (is_minority && !br_roll_call_is_cut_off(w))
        br_roll_call_begin(w, true);
}

static void tell_call(struct br_watch *w, uint32_t slot, bool is_minority)
{
    if (w->roll.stage == BR_ROLL_CALL_ALL && !w->roll.is_follower && br_watch_takes_part(w, slot))
        br_watch_send(w, (struct br_send){.kind = BR_SEND_WATCH_NOTE,
                                          .slot = slot,
                                          .token = br_note_token(BR_NOTE_CALL, is_minority)});
}

/* Returns true at the end of the pass. A call that outlasts PASSES_MIN is in a minority, and tells the present. */
static bool ping_batch(struct br_watch *w)
{
    BR_ASSERT(is_calling(w));
    struct br_roll_call *roll = &w->roll;
    for (unsigned sent = 0; roll->cursor < roll->mark_capacity && sent < CALL_BATCH; roll->cursor++) {
        if (is_silent(w, roll->cursor)) {
            br_watch_ping(w, roll->cursor);
            if (roll->passes >= PASSES_MIN)
                br_roll_relays_call(w, roll->cursor);
            else
                tell_call(w, roll->cursor, false);
            sent++;
        } else if (roll->passes >= PASSES_MIN && roll->marks[roll->cursor] >= BRIDGED) {
            tell_call(w, roll->cursor, true);
            sent++;
        }
    }
    return roll->cursor == roll->mark_capacity;
}

/* Half of the connections stay free for examinations. Refusals come quickly, so each makes room for the next. */
static void dial_silent(struct br_watch *w)
{
    BR_ASSERT(is_calling(w));
    struct br_roll_call *roll = &w->roll;
    for (; roll->dial_cursor < roll->mark_capacity; roll->dial_cursor++) {
        if (roll->marks[roll->dial_cursor] != CALLED && roll->marks[roll->dial_cursor] != DIALLED)
            continue;
        if (w->dials >= BR_WATCH_DIALS_MAX / 2 || !br_watch_dial(w, roll->dial_cursor, BR_ROLL_CALL_DIAL))
            return;
        roll->marks[roll->dial_cursor] = DIALLING;
    }
}

void br_roll_call_ack(struct br_watch *w, uint32_t slot, bool is_relayed)
{
    if (is_relayed && is_calling(w) && is_silent(w, slot))
        br_roll_relays_found(w);
    if (mark_of(w, slot) != UNCALLED)
        w->roll.marks[slot] = is_relayed && mark_of(w, slot) != PRESENT ? BRIDGED : PRESENT;
    else if (br_watch_is_absent(w, slot) && br_view_is_live(&w->core->view, slot))
        br_roll_call_begin(w, true);
}

void br_roll_call_dial_ended(struct br_watch *w, uint32_t slot, int error, bool was_open)
{
    if (mark_of(w, slot) == DIALLING)
        w->roll.marks[slot] = error == 0                ? ANSWERS_BY_STREAM
                              : was_open                ? HELD
                              : error == BRUIT_EREFUSED ? REFUSED
                                                        : DIALLED;
    if (is_calling(w) && w->roll.passes > 0)
        dial_silent(w);
}

/* ---- counting ---- */

static void explain_refusals(struct br_watch *w)
{
    struct br_roll_call *roll = &w->roll;
    BR_ASSERT(is_calling(w));
    if (roll->stage != BR_ROLL_CALL_ALL || !br_watch_has_seen_crash(w))
        return;
    for (uint32_t slot = 1; slot < roll->mark_capacity; slot++)
        if (roll->marks[slot] == REFUSED && !br_watch_is_absent(w, slot))
            roll->marks[slot] = ENDED;
}

/*
 * Members that were lost in this incident, or that we have failed as a minority, count until a majority has answered
 * since. Otherwise a minority would shrink the cluster until it is none.
 */
static enum br_standing standing_in_call(const struct br_watch *w, uint32_t slot)
{
    const struct br_view *view = &w->core->view;
    bool is_live = br_view_is_live(view, slot);
    bool is_old = !is_live && (br_minority_is_settled(w, slot) ||
                               (br_time_since(view->since[slot], w->core->now) >= 3 * w->window &&
                                !br_watch_is_absent(w, slot)));
    bool is_settled = br_process_is_restarting(w->core, slot) || mark_of(w, slot) == ENDED ||
                      (!is_live && w->roll.stage != BR_ROLL_CALL_ALL) || is_old;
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
            br_watch_is_absent(w, slot) == (br_roll_call_is_cut_off(w) && is_silent(w, slot)))
            continue;
        view->cause[slot] ^= ABSENT_MARK;
        view->has_answered[slot] &= !is_silent(w, slot); /* a majority ends its absence too, but not its silence */
        return slot;
    }
    if (w->roll.stage == BR_ROLL_CALL_IDLE)
        br_roll_call_stop(w);
    return 0;
}

/* How much longer the examination of some absent member would have waited. */
static bruit_time longest_extra_wait(const struct br_watch *w)
{
    bruit_time longest = br_exams_longest_lead(w);
    for (uint32_t slot = 1; slot < w->roll.mark_capacity; slot++)
        if (is_silent(w, slot) && br_watch_takes_part(w, slot))
            longest = br_time_max(longest, br_exam_window(w, slot) - w->window);
    return longest;
}

static void become_cut_off(struct br_watch *w, bruit_time fail_after)
{
    BR_ASSERT(w->roll.stage == BR_ROLL_CALL_ALL);
    struct br_roll_call *roll = &w->roll;
    if (!br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_ABSENCE}))
        return;
    if (!br_roll_call_is_cut_off(w))
        br_watch_set_timer(w, &roll->fail_at, br_time_max(fail_after, longest_extra_wait(w)));
    roll->stage = BR_ROLL_CALL_IDLE; /* the marks stay until the view has them */
    roll->step_at = BRUIT_NEVER;
    roll->rest_until = br_time_add(w->core->now, w->window / 2);
    br_exams_abandon(w);
    br_watch_recall(w);
}

static void become_majority(struct br_watch *w)
{
    BR_ASSERT(is_calling(w));
    if (br_roll_call_is_cut_off(w) && !br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_ABSENCE}))
        return;
    w->roll.fail_at = BRUIT_NEVER;
    w->roll.stage = BR_ROLL_CALL_MAJORITY;
    w->roll.cursor = w->roll.is_follower ? w->roll.mark_capacity : 0;
}

static bool is_call_over(const struct br_watch *w)
{
    const struct br_roll_call *roll = &w->roll;
    return roll->passes >= PASSES_MIN && br_time_since(roll->started, w->core->now) >= w->window &&
           w->core->now >= roll->open_until;
}

static void end_pass(struct br_watch *w)
{
    struct br_roll_call *roll = &w->roll;
    uint32_t present, total;
    explain_refusals(w);
    count_roll(w, &present, &total);
    bool is_sample = roll->stage == BR_ROLL_CALL_SAMPLE;
    bool is_majority = is_sample ? total - present < SAMPLE_ABSENT_MAX : br_is_majority(present, total);
    bool is_over = is_call_over(w);
    if (!is_sample && (is_majority || is_over))
        BR_TRACE(&w->core->tracer, roll_call, .present = present, .total = total);
    if (is_majority)
        become_majority(w);
    else if (is_sample)
        call_all(w);
    else if (is_over)
        become_cut_off(w, br_minority_absence_time(w, present, total));
}

/* The absent have been silent since the call began, so all reach their verdicts together, as one list. */
static void examine_absent(struct br_watch *w)
{
    BR_ASSERT(w->roll.stage == BR_ROLL_CALL_MAJORITY);
    struct br_roll_call *roll = &w->roll;
    for (; roll->cursor < roll->mark_capacity; roll->cursor++) {
        uint32_t slot = roll->cursor;
        if ((!is_silent(w, slot) && mark_of(w, slot) != ENDED) || !br_watch_takes_part(w, slot))
            continue;
        if (w->exam_count >= BR_EXAMS_MAX / 2 ||
            !br_exam_begin(w, slot, roll->started, 0, "it is absent from the roll call"))
            return;
    }
    bool is_examining = false;
    for (uint32_t i = 0; i < w->exam_count; i++)
        is_examining |=
            w->exams[i].slot != 0 && w->exams[i].is_ours && w->exams[i].started <= roll->started + w->window;
    if (br_time_since(roll->started, w->core->now) >
        (is_examining ? 4 * w->window : w->window + w->window / 2))
        br_roll_call_stop(w);
}

static void step_call(struct br_watch *w)
{
    BR_ASSERT(w->roll.stage != BR_ROLL_CALL_IDLE);
    struct br_roll_call *roll = &w->roll;
    bruit_time lateness = br_time_since(roll->step_at, w->core->now);
    roll->step_at = br_time_add(w->core->now, w->step);
    if (is_calling(w) && lateness > w->step) /* we were stalled, and could hear no answer */
        roll->started = br_time_add(roll->started, lateness);
    else if (is_calling(w) && roll->cursor == 0 && roll->passes >= PASSES_MIN)
        end_pass(w);
    if (roll->stage == BR_ROLL_CALL_MAJORITY)
        examine_absent(w);
    if (!is_calling(w))
        return;
    if (roll->passes > 0) {
        roll->dial_cursor %= roll->mark_capacity;
        dial_silent(w);
    }
    if (roll->cursor == 0 && roll->passes >= PASSES_MIN)
        br_roll_relays_begin_pass(w, roll->passes - PASSES_MIN);
    if (ping_batch(w)) {
        roll->cursor = 0;
        roll->passes++;
        roll->step_at = br_time_add(w->core->now, w->step);
    } else {
        roll->step_at = br_time_add(w->core->now, CALL_BATCH_PAUSE);
    }
}

bruit_time br_roll_call_tick(struct br_watch *w)
{
    struct br_roll_call *roll = &w->roll;
    /* This comes first: a call that ends now would tell its absences when the cut seems over, and so clear them. */
    if (roll->fail_at <= w->core->now)
        br_minority_fail_absent(w);
    if (roll->step_at <= w->core->now)
        step_call(w);
    return br_time_min(roll->step_at, roll->fail_at);
}
