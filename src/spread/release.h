/* Which members are of release 0.3 or later. They announce a life (codec/life.h); Serf and older releases do not. */
#ifndef BR_SPREAD_RELEASE_H
#define BR_SPREAD_RELEASE_H

#include "member/core.h"

static inline bool br_release_is_current(const struct br_core *core, uint32_t slot)
{
    return br_core_life(core, slot) != 0;
}

/* Does that hold for us, and for all live members but `older_max`? */
static inline bool br_release_are_current(const struct br_core *core, uint32_t older_max)
{
    return core->life != 0 && core->view.life_count + 1 + older_max >= br_view_live_count(&core->view);
}

static inline bool br_release_of_alive_is_current(const struct br_alive *alive)
{
    return alive->life & BR_TRAIT_LINKS;
}

#endif
