/*
 * What must last needs a place (docs/spec/keys.md). An agent without a data directory refuses what a
 * restart would lose, unless its user has accepted that with -in-memory.
 */
#ifndef BR_AGENT_CORE_PLACE_H
#define BR_AGENT_CORE_PLACE_H

#include "agent/core/agent.h"

#define BR_PLACE_OR_IN_MEMORY "To accept the loss, start this agent with -in-memory or BRUIT_IN_MEMORY=1"

#define BR_PLACE_NO_DISK                                                                                     \
    "no member is known to have a disk, so restarts would lose the data. Start this agent, or another one, " \
    "with -data-dir=PATH. " BR_PLACE_OR_IN_MEMORY

/* May the agent take a service or check from a client that does not register it again after a restart? */
bool br_agent_takes_registrations(const struct br_agent *agent);

/*
 * May the agent write a key without TTL or owner? An agent that is not synced may not know the members with disks
 * yet, so a writer that gets false waits for the sync and asks again.
 */
bool br_agent_takes_lasting_keys(struct br_agent *agent);

/* Why it may not: the second half of a sentence. */
const char *br_agent_why_no_place(const struct br_agent *agent);

#endif
