/* The DNS server as a feature. */
#ifndef BR_AGENT_DNS_FEATURE_H
#define BR_AGENT_DNS_FEATURE_H

#include "agent/core/agent.h"

extern const struct br_feature br_feature_dns;

/* The counters of the DNS server; NULL without -dns-addr. */
const struct br_dns_stats *br_agent_dns_stats(const struct br_agent *agent);

/*
 * Writes two maps of `stats`. "no_recursor" has some services whose host name we cannot resolve, each with that name.
 * "silent_recursors" has the address of each, with what it has left unanswered.
 */
void br_dns_write_stats(struct br_agent *agent, struct br_blob *out);

/* br_dns_server_resume() for each server. */
void br_agent_resume_dns(struct br_agent *agent);

#endif
