/* From when members divide the work of a partition (docs/internals/decisions/0120-a-lost-zone.md). */
#ifndef BR_MEMBER_LARGE_H
#define BR_MEMBER_LARGE_H

#include "member/core.h"

#define BR_SMALL_CLUSTER_MAX 128
/* With fewer suspects, all their watchers can afford to examine them, and each verdict can travel alone. */
#define BR_MASS_FAILURE_MIN 16

static inline bool br_is_large_cluster(const struct br_core *core)
{
    return br_view_live_count(&core->view) > BR_SMALL_CLUSTER_MAX;
}

/* An engine that does not watch does as memberlist does. */
static inline bool br_is_mass_failure(const struct br_core *core)
{
    return core->view.state_count[BRUIT_SUSPECT] >= BR_MASS_FAILURE_MIN && br_is_large_cluster(core) &&
           br_core_watches(core);
}

#endif
