/* Reads a route of the agent within the process, without a server, a connection or a token. */
#ifndef BR_AGENT_HTTP_LOCAL_H
#define BR_AGENT_HTTP_LOCAL_H

#include "agent/http/request.h"

/*
 * Calls the handler of a GET for `target`, which has a path and parameters. The request has the `context`,
 * and its handler must answer at once. Returns the status; the caller releases `body`.
 */
unsigned br_http_get_local(struct br_agent *agent, const char *target, void *context, struct br_blob *body);

/* Whether the request is from that function. */
bool br_http_is_local(const struct br_http_request *request);

#endif
