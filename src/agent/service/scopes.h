/*
 * Which changes of the local registry a token may make. A request names an ID and a scope names a service, so only the
 * registry can tell. Each function returns false with the refusal in `why`.
 *
 * An unknown ID and an invalid definition pass, so that the client gets the error that tells it what to do.
 */
#ifndef BR_AGENT_SERVICE_SCOPES_H
#define BR_AGENT_SERVICE_SCOPES_H

#include "agent/access/rights.h"

struct br_local;

/* The service with this ID, or the node if `id` is "". */
bool br_local_allows_service(const struct br_local *local, const struct br_token *token, const char *id,
                             char why[BR_WHY_MAX]);

bool br_local_allows_check(const struct br_local *local, const struct br_token *token, const char *id,
                           char why[BR_WHY_MAX]);

/* A registration: all that it defines, and all that it would replace. `key` and `body` are as in br_local_read(). */
bool br_local_allows_definitions(const struct br_local *local, const struct br_token *token, const char *key,
                                 struct bruit_bytes body, char why[BR_WHY_MAX]);

#endif
