/*
 * The services that a client may write, as a list of its `service:` scopes: one C string after the other, and only "*"
 * for all. Unlike a token, the list outlasts a reload, and clients with equal lists can share a cached answer.
 */
#ifndef BR_AGENT_ACCESS_WRITABLE_H
#define BR_AGENT_ACCESS_WRITABLE_H

#include "agent/access/tokens.h"

/* Whether a scope such as "web" or "shop-*", which is not empty, covers the name. */
bool br_service_scope_covers(struct bruit_bytes scope, struct bruit_bytes name);

/* Fills the empty `list`. */
void br_writable_of_token(struct br_blob *list, const struct br_token *token);

/* Whether the list covers the service. Only "*" covers the empty name. */
bool br_writable_has(const struct br_blob *list, const char *service);

/* Keeps only the scopes that cover `service` in some spelling, since the catalogue ignores the case of names. */
void br_writable_narrow(struct br_blob *list, const char *service);

#endif
