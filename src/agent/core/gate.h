/*
 * Keeps reads from telling "I do not know yet" as "there is nothing".
 *
 * Until the agent is synced, a request that needs the state of the cluster is postponed: the server executes it again
 * when features/readiness.c says so. After its patience the request fails.
 */
#ifndef BR_AGENT_CORE_GATE_H
#define BR_AGENT_CORE_GATE_H

#include "agent/core/agent.h"

#include <bruit/tls.h>

/* Enough for a slow seed, and below the 5 s after which many clients give up. */
#define BR_GATE_PATIENCE (3 * BRUIT_SECOND)

#define BR_GATE_UNSYNCED                                                                                              \
    "this agent has not got the state of the cluster yet: \"bruit wait -synced\" waits for it, and \"bruit doctor\" " \
    "checks its seeds"

/* Why a read that finds no instance fails. One that finds some succeeds, or a full cluster would serve nobody. */
#define BR_GATE_TOO_SMALL                                                                                             \
    "this agent may lack that service, because it has no room for the state of the cluster: ask another agent, or "   \
    "raise the limit that \"bruit kv stat\" names"

/* Why an answer that is given all the same may be short. */
#define BR_GATE_NO_ROOM                                                                                               \
    "this agent has no room for the state of the cluster: ask another agent, or raise the limit that "                \
    "\"bruit kv stat\" names"

/* Why a read that finds nothing fails at an agent that is shut out (BR_RPC_SHUT_OUT). NULL at any other agent. */
const char *br_gate_why_shut_out(const struct br_agent *agent);

bool br_agent_is_synced(const struct br_agent *agent);

/* Why the agent is not synced: BR_GATE_UNSYNCED, or `why` with what holds it back. */
const char *br_gate_why_unsynced(const struct br_agent *agent, char why[BR_WHY_MAX]);

/* Returns NULL if the command may go on. Otherwise the command returns this error, and may be executed again. */
const char *br_gate_command(struct br_request *request, bruit_time patience);

#endif
