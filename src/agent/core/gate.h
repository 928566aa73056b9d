/*
 * The engine's gate (<bruit/gate.h>) for the agent's requests: the waiting, and the sentences.
 *
 * A request that must wait is postponed: the server executes it again when features/readiness.c says so. After its
 * patience the request fails.
 */
#ifndef BR_AGENT_CORE_GATE_H
#define BR_AGENT_CORE_GATE_H

#include "agent/core/agent.h"

#include <bruit/gate.h>

/* Enough for a slow seed, and below the 5 s after which many clients give up. */
#define BR_GATE_PATIENCE (3 * BRUIT_SECOND)

#define BR_GATE_UNSYNCED                                                                                              \
    "this agent has not got the state of the cluster yet: \"bruit wait -synced\" waits for it, and \"bruit doctor\" " \
    "checks its seeds"

/* Why an answer that is given all the same may be short. */
#define BR_GATE_NO_ROOM                                                                                \
    "this agent has no room for the state of the cluster: ask another agent, or raise the limit that " \
    "\"bruit kv stat\" names"

#define BR_GATE_NO_NAME ((struct bruit_bytes){0})

/* Returns NULL if the read may be answered, or else a static sentence. */
const char *br_gate_why(const struct br_agent *agent, enum bruit_read read, struct bruit_bytes name, uint32_t flags);

/* The same for a command. If the read must wait, this also postpones the command, which may be executed again. */
const char *br_gate_read(struct br_request *request, enum bruit_read read, struct bruit_bytes name, uint32_t flags);

/* Why a key that this agent lacks may exist, or NULL. */
const char *br_gate_why_missing(const struct br_agent *agent);

/* Why a read that finds nothing fails at an agent that is shut out (BR_RPC_SHUT_OUT). NULL at any other agent. */
const char *br_gate_why_shut_out(const struct br_agent *agent);

/* Need no read of keys, services or members wait? */
bool br_agent_is_synced(const struct br_agent *agent);

/* Why the agent is not synced: BR_GATE_UNSYNCED, or `why` with what holds it back. */
const char *br_gate_why_unsynced(const struct br_agent *agent, char why[BR_WHY_MAX]);

/* For a command that needs a synced agent. Returns NULL, or postpones the command and returns its error. */
const char *br_gate_command(struct br_request *request, bruit_time patience);

#endif
