/* User events, queries, and the streams and scripts that receive them, as features. */
#ifndef BR_AGENT_EVENTS_FEATURE_H
#define BR_AGENT_EVENTS_FEATURE_H

#include "agent/core/agent.h"

extern const struct br_feature br_feature_events, br_feature_query, br_feature_streams, br_feature_handlers;

/* Responds to a query of the cluster. Returns NULL, or Serf's error message in `why`. */
const char *br_respond_to_query(struct br_agent *agent, uint64_t handle, struct bruit_bytes payload,
                                char why[BR_WHY_MAX]);

/* Clamps a configured size limit to the range that the modules accept. */
static inline uint32_t br_clamp_size_limit(int64_t bytes)
{
    return bytes < 1 ? 1 : bytes > UINT16_MAX ? UINT16_MAX : (uint32_t)bytes;
}

#endif
