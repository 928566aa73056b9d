/* What the files of detect/watch/ do for each other. watch.h explains the words in their identifiers. */
#ifndef BR_DETECT_WATCH_PARTS_H
#define BR_DETECT_WATCH_PARTS_H

#include "base/time.h"
#include "detect/watch/watch.h"
#include "member/large_cluster.h"
#include "member/ping.h"

/* A kernel reports a watch link as broken only after about this much silence. */
#define BR_LINK_NOTICE (900 * BRUIT_MILLISECOND)

/* ---- ring.c ---- */

static inline void br_watch_set_timer(struct br_watch *w, bruit_time *timer, bruit_time delay)
{
    *timer = br_time_add(w->core->now, delay);
    w->deadline = br_time_min(w->deadline, *timer);
}

/* A connection gets this long to open and to bring an ack. One that opens late gets longer (engine/stream.c). */
static inline bruit_time br_watch_dial_time(const struct br_watch *w)
{
    return br_time_max(3 * w->step, w->window / 4);
}

/* Was one of our links closed lately, and has none broken since? A crash closes links, and a firewall breaks them. */
static inline bool br_watch_has_seen_crash(const struct br_watch *w)
{
    return w->core->now < w->crash_until;
}

/* The number of a ping to this member; see BR_SEQ_WATCH_FRESH. */
static inline uint32_t br_watch_seq(const struct br_watch *w, uint32_t slot, bool is_fresh)
{
    return w->seq + slot + (is_fresh ? BR_SEQ_WATCH_FRESH : 0);
}

static inline uint32_t br_watch_slot_of(const struct br_watch *w, uint32_t seq)
{
    return (seq - w->seq) & ~(BR_SEQ_WATCH_FRESH | BR_SEQ_WATCH_RELAYED | BR_SEQ_WATCH_CONFIRM);
}

uint64_t br_watch_ring_place(const struct br_core *core, uint32_t slot);
/* Is `slot` ahead of us on the ring before `other`, which may be nobody? */
bool br_watch_is_nearer(const struct br_core *core, uint32_t slot, uint32_t other);
/* Drops the message if the queue is full. Confirmations and quorum checks repeat theirs at each step. */
void br_watch_send(struct br_watch *w, struct br_send send);
/* In a BR_SEND_WATCH_NOTE, `token` is this, `seq` the number, `about` the subject, and `silence_ms` for a report. */
static inline uint32_t br_note_token(enum br_note_kind kind, unsigned flag)
{
    return (uint32_t)kind | flag << 8;
}
/* These return false without room. */
bool br_watch_act(struct br_watch *w, struct br_watch_act act);
bool br_watch_dial(struct br_watch *w, uint32_t slot, uint32_t number);
/* Has this member been found crashed within the last window, and answered no ping that we have sent since? */
bool br_watch_has_just_crashed(const struct br_watch *w, uint32_t slot);
/* Pings crashed and unreachable members for a while, to notice when they are back. */
void br_watch_recall(struct br_watch *w);
/* A member that we have missed is back. Begins a sync with it, unless another has begun in the last second. */
void br_watch_sync_soon(struct br_watch *w, uint32_t slot);

/* ---- confirm.c ---- */

static inline uint32_t br_confirm_seq(const struct br_watch *w, const struct br_confirm *exam)
{
    uint32_t tag = exam->doubts_old_word ? exam->number << 24 & BR_SEQ_WATCH_CONFIRM : 0;
    return br_watch_seq(w, exam->slot, exam->doubts_old_word) + tag;
}

/* Begins to confirm the failure of a member. The window counts from `since`, which may be in the future. False: no
 * room. */
bool br_confirm_begin(struct br_watch *w, uint32_t slot, bruit_time since, uint32_t evidence, const char *why);
/* A sign of life ends the confirmation for this member, if there is one. It does not if the member may have
 * crashed after sending it. Returns whether one has ended. */
bool br_confirm_acked(struct br_watch *w, uint32_t slot, uint32_t seq, bool is_relayed);
void br_confirm_member_changed(struct br_watch *w, uint32_t slot);
/* Ends all confirmations. While link monitoring is on, those that follow a closed link go on, because declaring a
 * crash needs no majority. */
void br_confirm_abandon(struct br_watch *w);
void br_confirm_dial_ended(struct br_watch *w, uint32_t slot, uint32_t number, int error, bool was_open);
void br_confirm_ask(struct br_watch *w, uint32_t from, uint32_t subject, const struct br_note *note);
void br_confirm_report(struct br_watch *w, uint32_t from, uint32_t subject, const struct br_note *note);
/*
 * Runs the due steps of each confirmation of a suspected failure. Like each tick in this header, it returns when it
 * must be called next.
 */
bruit_time br_confirm_tick(struct br_watch *w);

/* ---- indirect_probes.c ---- */

/* Asks each indirect prober for its finding. It chooses them first if none were asked yet, or after a new quorum
 * check. */
void br_confirm_ask_probers(struct br_watch *w, struct br_confirm *exam);
void br_confirm_ask_relays(struct br_watch *w, struct br_confirm *exam);
void br_confirm_ask_uplinks(struct br_watch *w, const struct br_confirm *exam);
/* Have we asked the witnesses a step ago, and over a quarter have not reported? */
bool br_confirm_misses_probers(const struct br_confirm *exam);
void br_confirm_ask_seeds(struct br_watch *w, const struct br_confirm *exam);
void br_confirm_pass_suspicion_through(struct br_watch *w, const struct br_confirm *exam, uint32_t witness);

/* ---- evidence.c ---- */

/* For how long this member may be silent, and when that time is over in a confirmation. */
bruit_time br_confirm_window(const struct br_watch *w, uint32_t slot);
bruit_time br_confirm_window_end(const struct br_watch *w, const struct br_confirm *exam);
/* When the relays must have been asked, because the member may be declared failed from then on. */
bruit_time br_confirm_relays_due(const struct br_watch *w, const struct br_confirm *exam);
bruit_time br_confirm_longest_lead(const struct br_watch *w);
/* An indirect prober that has left or failed can confirm nothing, and must not count against those that do. */
void br_confirm_drop_ended_probers(const struct br_watch *w, struct br_confirm *exam);
/* An indirect prober that has not reported since this time is missing. */
bruit_time br_confirm_reports_due(const struct br_watch *w);
/* The indirect probers that have found at least `finding`, for at least `silence`. */
unsigned br_confirm_count_probers(const struct br_confirm *exam, enum br_prober_finding finding, bruit_time silence);
/* May this step leave out the indirect probers and relays? In a mass failure we ask none while we defer to another
 * member's quorum check. After our own, we ask at every second step until the window ends. */
bool br_confirm_may_skip_step(const struct br_watch *w, const struct br_confirm *exam);
/* Declares the member crashed or unreachable, if the evidence suffices. */
void br_confirm_decide(struct br_watch *w, struct br_confirm *exam);
/* Begins a quorum check if indirect probers are missing, because only a majority may declare a silent member
 * failed. */
void br_confirm_review_majority(struct br_watch *w, const struct br_confirm *exam);

/* ---- quorum_check.c ---- */

/* Connections of a quorum check have this number, which no confirmation has. */
#define BR_QUORUM_DIAL 0

static inline bool br_quorum_is_cut_off(const struct br_watch *w)
{
    return w->roll.fail_at != BRUIT_NEVER;
}
/* Do we leave the quorum check to another member? Not once that member is suspect: one that can send but not
 * receive also begins a check, and would keep everybody waiting. */
static inline bool br_quorum_is_deferred(const struct br_watch *w)
{
    return w->core->now < w->roll.deferred_until && w->core->view.state[w->roll.caller] == BRUIT_ALIVE;
}
/* Begins a quorum check, unless we or another member are running one. */
void br_quorum_begin(struct br_watch *w, bool is_follower);
/* Begins our own quorum check of all members, even if a leader runs one for our side. We may be the side's gateway. */
void br_quorum_check_own_paths(struct br_watch *w);
void br_quorum_heard(struct br_watch *w, uint32_t caller, bool is_minority, bool will_share);
void br_quorum_counted(struct br_watch *w, const struct br_note *note);
/* Has our quorum check found a majority without this member, and is it up to us to confirm its failure? */
bool br_quorum_wants_confirm(const struct br_watch *w, uint32_t slot);
void br_quorum_ack(struct br_watch *w, uint32_t slot, bool is_relayed);
void br_quorum_dial_ended(struct br_watch *w, uint32_t slot, int error, bool was_open);
void br_quorum_forget(struct br_watch *w, uint32_t slot);
/* May this member be an indirect prober, as far as the quorum check knows? */
bool br_quorum_admits_prober(const struct br_watch *w, uint32_t slot);
bool br_quorum_has_direct_answer(const struct br_watch *w, uint32_t slot);
/* Has a member answered the check only over TCP? Then we may be receiving no datagrams, and so no reports of
 * indirect probers. */
bool br_quorum_has_stream_answer(const struct br_watch *w);
void br_quorum_stop(struct br_watch *w);
/* Stops the quorum check, and clears the mark "absent" that the last check has left on members. */
void br_quorum_abandon(struct br_watch *w);
bruit_time br_quorum_tick(struct br_watch *w);

/* ---- quorum_count.c ---- */

void br_quorum_count_write(const struct br_watch *w, const struct br_note *note, struct br_writer *writer, size_t room);

/* ---- quorum_relays.c ---- */

/* `number` counts the passes of this quorum check that use relays, from 0. */
void br_quorum_relays_begin_pass(struct br_watch *w, uint32_t number);
/* Pings this silent member through the next relay, if it is its turn. */
void br_quorum_relays_call(struct br_watch *w, uint32_t slot);
/* A relay has reached a silent member. The next round may reach more, so the quorum check waits for it. */
void br_quorum_relays_found(struct br_watch *w);

/* ---- minority.c ---- */

/* How long after a quorum check without a majority we list the members that did not answer as failed. */
bruit_time br_minority_absence_time(const struct br_watch *w, uint32_t present, uint32_t total);
void br_minority_fail_absent(struct br_watch *w);
/* Has force-leave taken this silent member out of the count? The status module knows. */
bool br_minority_is_dismissed(const struct br_watch *w, uint32_t slot);
/* Has a majority answered since this member failed? */
bool br_minority_is_settled(const struct br_watch *w, uint32_t slot);

/* ---- restarts.c ---- */

void br_restarts_init(struct br_watch *w);
void br_restarts_member_changed(struct br_watch *w, uint32_t slot);
bruit_time br_restarts_tick(struct br_watch *w);

/* ---- failure_log.c ---- */

void br_failures_init(struct br_watch *w);
void br_failures_fini(struct br_watch *w);
/* The successors may have changed. */
void br_failures_retarget(struct br_watch *w);
void br_failures_received(struct br_watch *w, uint32_t from, uint32_t number);
bool br_failures_next_send(struct br_watch *w, struct br_send *out);
void br_failures_write(struct br_watch *w, uint32_t first, struct br_writer *writer, size_t room);
bruit_time br_failures_tick(struct br_watch *w);

#endif
