/*
 * Who asked for a change? Only the agent that took the request knows its token and client. The command `history-token`
 * asks that agent (docs/spec/wire/serf.md, section 8.4).
 */
#ifndef BR_AGENT_HISTORY_ASK_H
#define BR_AGENT_HISTORY_ASK_H

#include "agent/core/agent.h"

extern const struct br_feature br_feature_history_ask;

#endif
