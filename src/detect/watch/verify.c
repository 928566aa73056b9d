/*
 * The whole-structure check of link monitoring: we monitor the right members, each confirmation and quorum check
 * has its timer, and members are marked absent only while we are in a minority. It holds between any two calls of
 * the engine.
 */
#include "base/check.h"
#include "detect/watch/parts.h"

static bool wants_watch_link(const struct br_watch *w, uint32_t slot)
{
    return br_links_find_want(w->links, slot, BR_LINK_WATCH) != NULL;
}

/* While the ring is settled, we want links with the next two members on it, and with no others. */
static void verify_watch_ring(const struct br_watch *w)
{
    const struct br_view *view = &w->core->view;
    if (w->relink_at != BRUIT_NEVER)
        return;
    for (uint32_t slot = 1; slot < view->used; slot++) {
        bool is_successor = slot == w->successors[0] || slot == w->successors[1];
        BR_ASSERT(is_successor || !wants_watch_link(w, slot));
        BR_ASSERT(!is_successor || br_watch_takes_part(w, slot));
        BR_ASSERT(is_successor || !br_watch_takes_part(w, slot) ||
                  !br_watch_is_nearer(w->core, slot, w->successors[1]));
    }
    BR_ASSERT(w->successors[1] == 0 || br_watch_is_nearer(w->core, w->successors[0], w->successors[1]));
    BR_ASSERT(w->successors[0] == 0 || wants_watch_link(w, w->successors[0]));
    BR_ASSERT(w->successors[1] == 0 || wants_watch_link(w, w->successors[1]) || w->second_at != BRUIT_NEVER);
    BR_ASSERT(w->successors[0] == 0 || w->core->config.watch != BRUIT_WATCH_FAST || w->beat_at != BRUIT_NEVER);
}

static void verify_exam(const struct br_watch *w, const struct br_confirm *exam)
{
    BR_ASSERT(exam->slot != w->core->self);
    BR_ASSERT(br_view_is_live(&w->core->view, exam->slot));
    BR_ASSERT(exam->number != BR_QUORUM_DIAL);
    BR_ASSERT(w->deadline <= exam->step_at);
    BR_ASSERT(exam->ends > exam->started);
    BR_ASSERT(exam->silent_since <= w->core->now);
    BR_ASSERT(exam->refused_at == 0 || exam->evidence & BRUIT_EVIDENCE_REFUSED);
    BR_ASSERT(exam->is_ours || exam->asked_at == 0);
    BR_ASSERT(exam->witness_count <= (exam->asked_at == 0 ? 0 : BR_PROBERS));
    BR_ASSERT(exam->asker_count <= BR_ASKERS_MAX);
    for (unsigned i = 0; i < exam->witness_count; i++) {
        BR_ASSERT(exam->witnesses[i].slot != exam->slot);
        BR_ASSERT(exam->witnesses[i].slot != w->core->self);
        BR_ASSERT(exam->witnesses[i].finding < BR_FOUND_HELD);
        for (unsigned j = 0; j < i; j++)
            BR_ASSERT(exam->witnesses[j].slot != exam->witnesses[i].slot);
    }
    for (unsigned i = 1; i < exam->asker_count; i++)
        BR_ASSERT(exam->askers[i - 1].slot != exam->askers[i].slot);
    for (const struct br_confirm *other = w->exams; other < exam; other++)
        BR_ASSERT(other->slot != exam->slot);
}

static void verify_roll_call(const struct br_watch *w)
{
    const struct br_quorum_check *roll = &w->roll;
    const struct br_view *view = &w->core->view;
    BR_ASSERT((roll->stage == BR_QUORUM_IDLE) == (roll->step_at == BRUIT_NEVER));
    BR_ASSERT((roll->stage == BR_QUORUM_IDLE) == (roll->marks == NULL));
    BR_ASSERT(roll->marks == NULL || roll->cursor <= roll->mark_capacity);
    BR_ASSERT(roll->stage != BR_QUORUM_MAJORITY || !br_quorum_is_cut_off(w));
    BR_ASSERT(!br_quorum_is_cut_off(w) || w->recall_at != BRUIT_NEVER);
    for (uint32_t place = 0; place < view->count && !br_quorum_is_cut_off(w); place++)
        BR_ASSERT(!br_view_is_live(view, view->order[place]) || !br_watch_is_absent(w, view->order[place]));
}

void br_watch_verify(const struct br_watch *w)
{
    const bruit_time timers[] = {w->relink_at,    w->second_at,    w->beat_at,       w->recall_at,
                                 w->roll.step_at, w->roll.fail_at, w->log.resend_at, w->tree.tick_at};
    uint32_t dials = 0;
    if (!br_watch_is_on(w))
        return;
    for (size_t i = 0; i < sizeof timers / sizeof timers[0]; i++)
        BR_ASSERT(w->deadline <= timers[i]);
    BR_ASSERT(br_ring_count(&w->acts) == 0);
    BR_ASSERT(br_ring_count(&w->log.entries) == 0 || w->log.resend_at != BRUIT_NEVER);
    verify_watch_ring(w);
    verify_roll_call(w);
    for (uint32_t i = 0; i < w->exam_count; i++) {
        if (w->exams[i].slot == 0)
            continue;
        verify_exam(w, &w->exams[i]);
        dials += w->exams[i].dial != BR_CONFIRM_NO_DIAL;
    }
    BR_ASSERT(dials <= w->dials);
    BR_ASSERT(w->dials <= BR_WATCH_DIALS_MAX);
}
