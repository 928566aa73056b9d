/* TEMPORARY */
#ifndef BR_SPREAD_RELEASE_H
#define BR_SPREAD_RELEASE_H
#include "member/core.h"
static inline bool br_release_is_current(const struct br_core *core, uint32_t slot)
{
    return core->view.capabilities[slot] & 1;
}
static inline bool br_release_are_all_current(const struct br_core *core)
{
    return core->view.peer_count[0] == br_view_live_count(&core->view);
}
#endif
