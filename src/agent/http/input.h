/*
 * What a route under /v1/bruit does not use is an error: a client would take 200 to mean that all its input has had an
 * effect. The server applies this to each such route, from `params` and `takes_body` in its row. Consul's routes ignore
 * what they do not know, because Consul's clients send parameters of many releases.
 */
#ifndef BR_AGENT_HTTP_INPUT_H
#define BR_AGENT_HTTP_INPUT_H

#include "agent/http/request.h"

/* Whether the route is under /v1/bruit. */
bool br_http_is_own_route(const struct br_http_route *route);

/* Whether the route's `params` have this name. */
bool br_http_route_takes(const struct br_http_route *route, const char *name);

/* For a request that has a route. Both return false after they have answered with 400. */
bool br_http_check_params(struct br_http_request *request);
bool br_http_check_body(struct br_http_request *request);

/*
 * In a handler: the name that the end of the path gives, or else the parameter `param`; NULL without either. Answers
 * with 400 if the two differ.
 */
const char *br_http_name(struct br_http_request *request, const char *param);

#endif
