/* Consul's HTTP API as a feature. */
#ifndef BR_AGENT_CONSUL_FEATURE_H
#define BR_AGENT_CONSUL_FEATURE_H

#include "agent/core/agent.h"

extern const struct br_feature br_feature_consul;

/* Writes the map "unsupported" of the command `stats`, once a client has asked for what only Consul has. */
void br_consul_write_stats(struct br_agent *agent, struct br_blob *out);

/* An index above all that the agent has given (indexes.h). */
uint64_t br_consul_next_index(struct br_agent *agent);

#endif
