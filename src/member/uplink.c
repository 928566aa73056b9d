/* Uplinks: see uplink.h. */
#include "member/uplink.h"

#include "base/check.h"
#include "base/time.h"
#include "member/core.h"
#include "member/pick.h"

/* A direct answer counts -1. So the score rises if more than a quarter of our peers are bridged. */
#define BRIDGED_WEIGHT 3
/* Five bridged peers in a row. With fewer, a full mesh that loses a tenth of its packets would take uplinks. */
#define SCORE_NEEDED (5 * BRIDGED_WEIGHT)
/* After a network has healed, we keep our uplink for so many probes. */
#define SCORE_MAX 30
/* Each probe asks the uplink and its spare, so the uplink has missed about so many probes when we replace it. */
#define MISSED_MAX 4

uint32_t br_uplink_of(const struct br_view *view)
{
    for (unsigned i = 0; i < BR_UPLINKS; i++)
        if (view->uplinks.slots[i] != 0 && br_view_is_live(view, view->uplinks.slots[i]))
            return view->uplinks.slots[i];
    return 0;
}

/* The same peer counts only once in a row, so one blocked pair gives nobody an uplink. */
void br_uplink_note_bridged(struct br_view *view, uint32_t slot)
{
    struct br_uplinks *u = &view->uplinks;
    BR_ASSERT(slot != 0);
    if (slot != u->last_bridged)
        u->score = (uint8_t)(u->score + BRIDGED_WEIGHT < SCORE_MAX ? u->score + BRIDGED_WEIGHT : SCORE_MAX);
    u->last_bridged = slot;
}

/* A stream that passes where a datagram did not is a sign of loss, which may also explain the bridged peers. */
void br_uplink_note_direct(struct br_core *core, bool is_by_stream)
{
    struct br_uplinks *u = &core->view.uplinks;
    u->score = (uint8_t)(is_by_stream ? u->score / 2 : u->score - (u->score > 0));
    if (u->score == 0 && u->compare_at != 0 && !u->is_tree)
        br_uplink_end(core);
}

void br_uplink_note_sparse(struct br_view *view)
{
    view->uplinks.score = SCORE_MAX;
}

void br_uplink_end(struct br_core *core)
{
    BR_TRACE(&core->tracer, uplink_ended, .name = br_core_name(core, core->self));
    core->view.uplinks = (struct br_uplinks){0};
}

bool br_uplink_reaches_few(const struct br_view *view)
{
    return view->uplinks.score >= SCORE_NEEDED;
}

bool br_uplink_is_needed(const struct br_view *view)
{
    return !view->uplinks.is_tree && (br_uplink_reaches_few(view) || view->uplinks.compare_at != 0);
}

void br_uplink_note_relay(struct br_core *core, uint32_t relay)
{
    struct br_uplinks *u = &core->view.uplinks;
    if (!br_uplink_is_needed(&core->view) || !br_view_is_listed(&core->view, relay) || !br_is_other_live(core, relay))
        return;
    if (u->compare_at == 0)
        u->compare_at = br_time_max(core->now, 1);
    if (relay != u->slots[0] && u->slots[0] != 0 && ++u->missed < MISSED_MAX) {
        u->slots[1] = relay;
        return;
    }
    if (relay != u->slots[0]) {
        BR_TRACE(&core->tracer, uplink, .name = br_core_name(core, relay));
        u->slots[1] = u->slots[1] == relay ? 0 : u->slots[1];
    }
    u->slots[0] = relay;
    u->missed = 0;
}

void br_uplink_drop(struct br_view *view, uint32_t slot)
{
    for (unsigned i = 0; i < BR_UPLINKS; i++)
        if (view->uplinks.slots[i] == slot)
            view->uplinks.slots[i] = 0;
}

bruit_time br_uplink_interval(const struct br_core *core)
{
    return br_time_max(core->config.probe_interval, BRUIT_SECOND);
}

bruit_time br_uplink_deadline(const struct br_view *view)
{
    return view->uplinks.compare_at == 0 ? BRUIT_NEVER : view->uplinks.compare_at;
}

/* The members of a hub seldom draw each other among their many sites. By taking turns, the sites connect them. */
uint32_t br_uplink_tick(struct br_core *core)
{
    struct br_uplinks *u = &core->view.uplinks;
    if (core->now < br_uplink_deadline(&core->view))
        return 0;
    u->compare_at = br_time_add(core->now, br_uplink_interval(core));
    if (u->is_tree)
        return br_uplink_of(&core->view);
    uint32_t slot = u->slots[u->turn++ % BR_UPLINKS];
    return slot != 0 && br_view_is_live(&core->view, slot) ? slot : br_uplink_of(&core->view);
}
