/*
 * The sample with which a quorum check (quorum_check.c) begins in a large cluster
 * (docs/internals/decisions/0120-a-lost-zone.md).
 *
 * It is the stretch of the ring ahead of us, and doubles with each pass until the result is clear. Places on the ring
 * are hashes of names, so they do not follow zones. The same pings show which absent members directly follow us.
 */
#include "base/check.h"
#include "detect/watch/quorum.h"

#define FIRST_SAMPLE 32 /* members, on average */

void br_quorum_sample_draw(struct br_watch *w)
{
    struct br_quorum_check *roll = &w->roll;
    const struct br_core *core = w->core;
    BR_ASSERT(roll->stage == BR_QUORUM_SAMPLE);
    uint64_t live = br_view_live_count(&core->view), wanted = (uint64_t)FIRST_SAMPLE << roll->passes;
    uint64_t stretch = wanted >= live ? UINT64_MAX : UINT64_MAX / live * wanted;
    uint64_t self = br_watch_ring_place(core, core->self);
    for (uint32_t slot = 1; slot < roll->mark_capacity; slot++)
        if (roll->marks[slot] == UNCALLED && br_quorum_includes(w, slot) &&
            br_watch_ring_place(core, slot) - self <= stretch)
            roll->marks[slot] = CALLED;
}

/* We trust a lead of 2.5 standard deviations: 24 of 32, or 79 of 128. A smaller one may be chance. */
enum br_sample br_quorum_sample_judge(const struct br_watch *w)
{
    int64_t present = 0, absent = 0;
    BR_ASSERT(w->roll.stage == BR_QUORUM_SAMPLE);
    for (uint32_t slot = 1; slot < w->roll.mark_capacity; slot++) {
        present += w->roll.marks[slot] >= ANSWERS_BY_STREAM;
        absent += br_quorum_is_silent(w, slot);
    }
    int64_t lead = present - absent;
    if (4 * lead * lead <= 25 * (present + absent))
        return BR_SAMPLE_UNCLEAR;
    return lead > 0 ? BR_SAMPLE_MAJORITY : BR_SAMPLE_MINORITY;
}

void br_quorum_sample_keep_own(struct br_watch *w)
{
    struct br_quorum_check *roll = &w->roll;
    uint32_t neighbour = 0;
    BR_ASSERT(roll->stage == BR_QUORUM_SAMPLE);
    for (uint32_t slot = 1; slot < roll->mark_capacity; slot++)
        if (roll->marks[slot] == PRESENT && br_watch_takes_part(w, slot) &&
            br_watch_is_nearer(w->core, slot, neighbour))
            neighbour = slot;
    for (uint32_t slot = 1; slot < roll->mark_capacity; slot++)
        if (br_quorum_is_silent(w, slot) && br_quorum_includes(w, slot) &&
            !br_watch_is_nearer(w->core, slot, neighbour))
            roll->marks[slot] = PASSED_OVER;
}
