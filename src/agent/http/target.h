/*
 * The target of a request: its path and its query parameters, percent-decoded.
 *
 * libmicrohttpd decodes them too, but it cuts a path at %00, so that a request could reach another key than it names.
 */
#ifndef BR_AGENT_HTTP_TARGET_H
#define BR_AGENT_HTTP_TARGET_H

#include "text/blob.h"

/*
 * Fills the empty `target` with C strings: the path, then the name and value of each parameter. Returns false for an
 * invalid escape or %00, unless it is in the value of `note` or `reason`, and without memory.
 */
bool br_http_target_parse(struct br_blob *target, const char *text);

/* The name of the parameter after the one with `*value`, which is NULL at first. Sets `*value`. NULL after the last. */
const char *br_http_target_next(const struct br_blob *target, const char **value);

/* The first value of the parameter after `previous`, which is NULL or an earlier result. NULL if there is none. */
const char *br_http_target_param(const struct br_blob *target, const char *name, const char *previous);

/* Appends the target without the `ignored` parameters, which are written as "a|b". */
void br_http_target_copy(const struct br_blob *target, const char *ignored, struct br_blob *out);

struct br_http_request;

/* Whether the path has a doubled slash, or a segment "." or "..". Consul redirects such a request. */
bool br_http_has_unclean_path(const struct br_http_request *request);

/* Answers with 301 and the cleaned path, which keeps a final slash and the parameters. */
void br_http_redirect_to_clean_path(struct br_http_request *request);

/* The same, and adds a final slash. */
void br_http_redirect_to_final_slash(struct br_http_request *request);

#endif
