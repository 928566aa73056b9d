/* The routes of /v1/bruit and of the page, as features. */
#ifndef BR_AGENT_API_FEATURE_H
#define BR_AGENT_API_FEATURE_H

#include "agent/core/agent.h"

extern const struct br_feature br_feature_api, br_feature_live;

#endif
