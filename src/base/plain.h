/* Tells a cluster of plain memberlist programs from one that speaks Serf's protocol. */
#ifndef BR_BASE_PLAIN_H
#define BR_BASE_PLAIN_H

#include <bruit/config.h>

/* In a plain cluster, a user message that no module claims is the program's. Serf would take it for one of its own. */
static inline bool br_is_plain_cluster(const struct bruit_config *config)
{
    return config->detector == BRUIT_DETECTOR_SWIM && (config->delegate_min != 2 || config->delegate_max != 5);
}

#endif
