/* The certificate of HTTPS over time: the agent takes renewed files by itself, and warns before an expiry. */
#ifndef BR_AGENT_HTTP_RENEWAL_H
#define BR_AGENT_HTTP_RENEWAL_H

#include "agent/core/agent.h"
#include "agent/http/tls.h"

extern const struct br_feature br_feature_https_renewal;

/* The credentials in force; NULL without -https-addr, and once the agent stops. */
struct br_tls *br_agent_https(const struct br_agent *agent);

/* Writes the map "https" of `stats`, if there is such a server. */
void br_https_write_stats(const struct br_agent *agent, struct br_blob *out);

#endif
