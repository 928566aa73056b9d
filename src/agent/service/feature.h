/* This agent's services as a feature, and the commands that list services. */
#ifndef BR_AGENT_SERVICE_FEATURE_H
#define BR_AGENT_SERVICE_FEATURE_H

#include "agent/core/agent.h"
#include "agent/service/local.h"

extern const struct br_feature br_feature_services, br_feature_service_lists;

/* The local registry; never NULL. It sends its changes itself, so callers need no br_agent_kick(). */
struct br_local *br_agent_local(struct br_agent *agent);

#endif
