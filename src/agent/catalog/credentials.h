/*
 * The credentials in the definition of an external check: its headers, its body, and the user, password and query of
 * its target. Only a client that may write the service gets them (docs/reference/tokens.md).
 */
#ifndef BR_AGENT_CATALOG_CREDENTIALS_H
#define BR_AGENT_CATALOG_CREDENTIALS_H

#include "text/blob.h"

/* A definition that has lost credentials has this field, so that nobody takes it for a whole copy. */
#define BR_CREDENTIALS_HIDDEN "CredentialsHidden"

struct json_t;

/* Removes them from a definition. Returns whether it had any. Without memory, more than the credentials is lost. */
bool br_credentials_hide(struct json_t *definition);

/* If `value` is the record of a check with credentials (external.h), writes it without them and returns true. */
bool br_credentials_hide_in_record(struct bruit_bytes value, struct br_blob *out);

#endif
