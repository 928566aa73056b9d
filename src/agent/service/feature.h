/* This agent's services as a feature, and the commands that list services. */
#ifndef BR_AGENT_SERVICE_FEATURE_H
#define BR_AGENT_SERVICE_FEATURE_H

#include "agent/core/agent.h"
#include "agent/service/local.h"

extern const struct br_feature br_feature_services, br_feature_service_lists;

/* The local registry; never NULL. It sends its changes itself, so callers need no br_agent_kick(). */
struct br_local *br_agent_local(struct br_agent *agent);

/* Writes the map "loopback_only" of `stats`: the address of each service whose wrapper has warned of that. */
void br_local_write_stats(const struct br_local *local, struct br_blob *out);

#endif
