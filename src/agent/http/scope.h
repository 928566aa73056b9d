/* Refuses requests that are meant for another datacenter, namespace or partition. */
#ifndef BR_AGENT_HTTP_SCOPE_H
#define BR_AGENT_HTTP_SCOPE_H

#include "agent/http/request.h"

/*
 * Looks at the parameters and headers with which Consul's clients name those. Returns false after it has answered with
 * an error. The server does this for each write; a handler that reads may do it too.
 */
bool br_http_check_scope(struct br_http_request *request);

#endif
