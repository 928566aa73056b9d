/* Consul's HTTP API as a feature. */
#ifndef BR_AGENT_CONSUL_FEATURE_H
#define BR_AGENT_CONSUL_FEATURE_H

#include "agent/core/agent.h"

extern const struct br_feature br_feature_consul;

#endif
