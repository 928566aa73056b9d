/* The routes of /v1/bruit and of the page, as features. */
#ifndef BR_AGENT_API_FEATURE_H
#define BR_AGENT_API_FEATURE_H

#include "agent/core/agent.h"

extern const struct br_feature br_feature_api, br_feature_live;

/* Sends a new line of `why` to the clients of /v1/bruit/stream. */
void br_api_publish_why(struct br_agent *agent, uint64_t time_ms, struct bruit_bytes member, const char *kind,
                        struct bruit_bytes text);

#endif
