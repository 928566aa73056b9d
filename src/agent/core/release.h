/* The release of a member, as far as its traits tell. No message carries a release number. */
#ifndef BR_AGENT_CORE_RELEASE_H
#define BR_AGENT_CORE_RELEASE_H

#include "agent/core/agent.h"

/* Returns a lower bound such as "0.8+", or "unknown": for Serf, and for a member whose traits have not reached us. */
const char *br_release_of(const struct br_agent *agent, struct bruit_bytes name);

#endif
