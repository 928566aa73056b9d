/*
 * Successors on the ring: see successors.h.
 */
#include "spread/successors.h"

#include "base/check.h"
#include "member/process.h"

#include <string.h>

uint64_t br_successors_distance(const struct br_core *core, uint32_t slot)
{
    const struct br_record *records = core->roster->records;
    const struct br_view *view = &core->view;
    return records[view->record[slot]].identity - records[view->record[core->self]].identity;
}

static bool is_other_on_ring(const struct br_core *core, uint32_t slot)
{
    return slot != core->self && br_view_is_live(&core->view, slot) && !br_process_is_restarting(core, slot);
}

/* Puts `slot` in its place among the `nearest`, if it is one of them. */
static void offer(const struct br_core *core, uint32_t *nearest, uint32_t slot)
{
    BR_ASSERT_SLOW(is_other_on_ring(core, slot));
    for (unsigned i = 0; i < BR_SUCCESSORS_MAX; i++) {
        uint32_t held = nearest[i];
        if (held != 0 && br_successors_distance(core, held) <= br_successors_distance(core, slot))
            continue;
        nearest[i] = slot;
        if (held == 0)
            return;
        slot = held;
    }
}

bool br_successors_are_current(const struct br_successors *s)
{
    return s->checksum == s->core->view.checksum && s->restart_changes == s->core->view.restart_changes;
}

const uint32_t *br_successors_find(struct br_successors *s)
{
    const struct br_view *view = &s->core->view;
    if (br_successors_are_current(s))
        return s->nearest;
    s->checksum = view->checksum;
    s->restart_changes = view->restart_changes;
    s->capabilities = 0;
    memset(s->nearest, 0, sizeof s->nearest);
    for (uint32_t place = 0; place < view->count; place++) {
        uint32_t slot = view->order[place];
        if (is_other_on_ring(s->core, slot))
            offer(s->core, s->nearest, slot);
    }
    return s->nearest;
}

const uint32_t *br_successors_find_peers(struct br_successors *s, uint8_t capabilities)
{
    const struct br_view *view = &s->core->view;
    (void)br_successors_find(s); /* which notices that the view has changed */
    if (s->capabilities == capabilities)
        return s->peers;
    s->capabilities = capabilities;
    memset(s->peers, 0, sizeof s->peers);
    for (uint32_t place = 0; place < view->count; place++) {
        uint32_t slot = view->order[place];
        if (is_other_on_ring(s->core, slot) && view->capabilities[slot] & capabilities)
            offer(s->core, s->peers, slot);
    }
    return s->peers;
}

uint32_t br_successors_first(struct br_successors *s)
{
    return br_view_is_known(&s->core->view, s->core->self) ? br_successors_find(s)[0] : 0;
}

/*
 * Does this member tell its own successor? Without capabilities of our own we do not know who runs bruit, and assume
 * that everybody does.
 */
static bool tells_its_own(const struct br_core *core, uint32_t slot)
{
    return core->view.state[slot] == BRUIT_ALIVE &&
           (core->capabilities == 0 || core->view.capabilities[slot] != 0);
}

unsigned br_successors_count(const struct br_core *core, const uint32_t *nearest, unsigned least)
{
    unsigned count = 0;
    while (count < BR_SUCCESSORS_MAX && nearest[count] != 0 &&
           (count < least || !tells_its_own(core, nearest[count - 1])))
        count++;
    return count;
}

void br_successors_follow(struct br_successors *s, uint32_t slot, uint64_t checksum_before)
{
    const struct br_view *view = &s->core->view;
    if (s->checksum != checksum_before || slot == s->core->self)
        return;
    for (unsigned i = 0; i < BR_SUCCESSORS_MAX; i++)
        if (s->nearest[i] == slot)
            return; /* it may have died, or moved on the ring: the next search finds out */
    if (is_other_on_ring(s->core, slot))
        offer(s->core, s->nearest, slot);
    s->checksum = view->checksum;
    s->capabilities = 0;
}
