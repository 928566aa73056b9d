/*
 * The key `watches` of Consul's files. A valid watch is a JSON object:
 *
 *     {"type": "service", "target": "/v1/health/service/web?passing", "place": "line 3 of 'a.hcl'", HANDLER}
 *
 * HANDLER is "command", a line for the shell; or "url", "method", "headers" (lines), "timeout" and "tls_skip_verify".
 */
#ifndef BR_AGENT_DROPIN_WATCH_CONFIG_H
#define BR_AGENT_DROPIN_WATCH_CONFIG_H

#include "agent/definition/schema.h"

#define BR_WATCHES_MAX 256

/* Appends the watches in `value`, one object or a list of them, to a list. The reader takes the first error. */
void br_watches_add(json_t *watches, struct br_schema_reader *reader, json_t *value);

/* Appends text as a part of a URL. Slashes stay. */
void br_url_add_escaped(struct br_blob *out, const char *text);

#endif
