/* The HTTP server as a feature. */
#ifndef BR_AGENT_HTTP_FEATURE_H
#define BR_AGENT_HTTP_FEATURE_H

#include "agent/core/agent.h"
#include "agent/http/request.h"

#include <bruit/gate.h>

extern const struct br_feature br_feature_http;

/* The HTTP server; NULL without -http-addr and -https-addr, and once the agent stops. */
struct br_http *br_agent_http(const struct br_agent *agent);

/* Whether other hosts may write without a token or a certificate. If so, it gives one address for that. */
bool br_agent_is_http_open(const struct br_agent *agent, char addr_text[BRUIT_ADDR_TEXT_MAX]);
/* Logs that, and returns the same. */
bool br_agent_warn_of_open_http(struct br_agent *agent);

/* core/gate.h for a request without a body. Returns false if the request is postponed or has failed. */
bool br_gate_http(struct br_http_request *request);

/* The same for one read, which need not always wait for the sync. The caller asks the gate again with what it finds. */
bool br_gate_http_read(struct br_http_request *request, enum bruit_read read, struct bruit_bytes name);

#endif
