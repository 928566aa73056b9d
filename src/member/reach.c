/* Who counts when a member asks whether it is cut off; see reach.h. */
#include "member/reach.h"

#include "base/check.h"
#include "base/time.h"
#include "member/process.h"

enum br_standing br_standing_of(enum bruit_state state, uint8_t cause, bool is_settled)
{
    BR_ASSERT_SLOW(state <= BRUIT_LEFT);
    if (state <= BRUIT_SUSPECT)
        return br_cause_evidence(cause) & BRUIT_EVIDENCE_ABSENT ? BR_OUT_OF_REACH : BR_REACHED;
    bool has_ended = state == BRUIT_LEFT || br_cause_kind(cause) == BRUIT_CAUSE_CRASHED ||
                     br_cause_kind(cause) == BRUIT_CAUSE_RESTARTED ||
                     br_cause_evidence(cause) & BRUIT_EVIDENCE_REFUSED;
    return has_ended || is_settled ? BR_UNCOUNTED : BR_OUT_OF_REACH;
}

enum br_standing br_standing_in_view(const struct br_core *core, uint32_t slot, bruit_time memory)
{
    const struct br_view *view = &core->view;
    BR_ASSERT_SLOW(br_view_is_known(view, slot));
    return br_standing_of((enum bruit_state)view->state[slot], view->cause[slot],
                          br_process_is_restarting(core, slot) ||
                              br_time_since(view->since[slot], core->now) >= memory);
}

bool br_is_majority(uint32_t reached, uint32_t total)
{
    BR_ASSERT(reached <= total);
    return 2 * (uint64_t)reached > total;
}

bool br_view_is_outnumbered(const struct br_core *core)
{
    uint32_t reached = 0, total = 0;
    for (uint32_t place = 0; place < core->view.count; place++) {
        enum br_standing standing = br_standing_in_view(core, core->view.order[place], BRUIT_NEVER);
        reached += standing == BR_REACHED;
        total += standing != BR_UNCOUNTED;
    }
    return br_is_majority(total - reached, total);
}
