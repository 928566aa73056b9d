/* What the journal learns from the store, from clients' requests, and about the agent's own gaps. */
#ifndef BR_AGENT_HISTORY_SOURCES_FEATURE_H
#define BR_AGENT_HISTORY_SOURCES_FEATURE_H

#include "agent/core/agent.h"

/* It must open after the store and the revocations are loaded, and before the first write. */
extern const struct br_feature br_feature_history_sources;

/* The features that change the agent's secrets call these afterwards. Each journals what differs, if anything does. */
void br_history_note_token_file(struct br_agent *agent, const struct br_tokens *old);
void br_history_note_rpc_auth(struct br_agent *agent, const char *rpc_auth);
/* `old` is a copy of agent->access from before. */
void br_history_note_signed_tokens(struct br_agent *agent, const struct br_access *old);
void br_history_note_revocations(struct br_agent *agent);
void br_history_note_gossip_keys(struct br_agent *agent);

#endif
