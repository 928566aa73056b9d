/*
 * The sizes from which members divide the work of a partition among them
 * (docs/internals/decisions/0120-a-lost-zone.md).
 */
#ifndef BR_MEMBER_LARGE_CLUSTER_H
#define BR_MEMBER_LARGE_CLUSTER_H

#include "member/core.h"

#define BR_SMALL_CLUSTER_MAX 128
/* With fewer suspects, every watcher can afford to confirm its own, and each failure can travel in a datagram of
 * its own. */
#define BR_MASS_FAILURE_MIN 16

static inline bool br_is_large_cluster(const struct br_core *core)
{
    return br_view_live_count(&core->view) > BR_SMALL_CLUSTER_MAX;
}

/* Never true without link monitoring, so that such an engine behaves like memberlist. */
static inline bool br_is_mass_failure(const struct br_core *core)
{
    return core->view.state_count[BRUIT_SUSPECT] >= BR_MASS_FAILURE_MIN && br_is_large_cluster(core) &&
           br_core_watches(core);
}

#endif
