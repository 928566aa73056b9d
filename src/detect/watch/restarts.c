/*
 * Waits for the members that have announced a restart.
 *
 * Such a member has ended its links, so nobody monitors it. Probes take one member at a time, and would need minutes
 * if most of the cluster stops for good. So each member that has heard the announcement waits as long as it would for
 * a dead host. It then suspects the member, and gives the successor the shortest suspicion to refute that.
 * A suspicion from the announcement on would not do: Serf agents would confirm it, and fail a restart after 4 s.
 *
 * Timer: the end of the first wait. All waits are equally long, so they are a queue.
 */
#include "base/check.h"
#include "detect/watch/parts.h"
#include "member/process.h"

#define WAITS_KEPT 4

struct restart_wait {
    bruit_time until;
    uint32_t slot;
    uint32_t incarnation; /* a process that is still stopping refutes the suspicion, and so begins another wait */
};

void br_restarts_init(struct br_watch *w)
{
    /* The bye on a link and the announcement itself may begin one wait each. */
    uint64_t most = 2 * (uint64_t)w->core->config.members_max;
    br_ring_init(&w->restarts, &w->core->alloc, sizeof(struct restart_wait),
                 most < UINT32_MAX ? (uint32_t)most : UINT32_MAX);
}

static bool is_still_awaited(const struct br_watch *w, const struct restart_wait *wait)
{
    const struct br_view *view = &w->core->view;
    return br_view_is_listed(view, wait->slot) && br_view_is_live(view, wait->slot) &&
           view->incarnation[wait->slot] == wait->incarnation && br_process_is_restarting(w->core, wait->slot);
}

void br_restarts_member_changed(struct br_watch *w, uint32_t slot)
{
    BR_ASSERT(slot != w->core->self);
    struct restart_wait wait = {.slot = slot, .incarnation = w->core->view.incarnation[slot]};
    if (!is_still_awaited(w, &wait))
        return;
    const struct restart_wait *other;
    for (uint32_t i = 0; (other = br_ring_at(&w->restarts, i)) != NULL; i++)
        if (other->slot == slot && other->incarnation == wait.incarnation)
            return;
    struct restart_wait *place = br_ring_push(&w->restarts);
    if (place == NULL) /* without memory, we leave the member to the probes */
        return;
    *place = wait;
    br_watch_set_timer(w, &place->until, w->window_min + BR_LINK_NOTICE);
}

/* Returns false without room. */
static bool give_up_waiting(struct br_watch *w, uint32_t slot)
{
    if (!br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_OVERDUE, .slot = slot}))
        return false;
    BR_TRACE(&w->core->tracer, examining, .node = br_core_name(w->core, slot),
             .why = "it is not back from the restart that it has announced");
    return true;
}

bruit_time br_restarts_tick(struct br_watch *w)
{
    const struct restart_wait *wait;
    while ((wait = br_ring_front(&w->restarts)) != NULL && wait->until <= w->core->now) {
        if (is_still_awaited(w, wait) && !give_up_waiting(w, wait->slot))
            return br_time_add(w->core->now, w->step);
        br_ring_pop(&w->restarts);
        br_ring_trim(&w->restarts, WAITS_KEPT);
    }
    return wait == NULL ? BRUIT_NEVER : wait->until;
}
