/* URLs as others may read them, in a log or in the catalogue: without user, password, query and fragment. */
#ifndef BR_AGENT_COMMON_PUBLIC_URL_H
#define BR_AGENT_COMMON_PUBLIC_URL_H

#include "text/blob.h"

/* Appends the public part of `url`, which need not be valid or have a scheme. */
void br_url_write_public(struct br_blob *out, const char *url);

/* The same for a sentence: a C string that may be cut, and lives until the end of the enclosing block. */
#define BR_PUBLIC_URL_MAX 201
#define BR_PUBLIC_URL(url) br_url_public(url, (char[BR_PUBLIC_URL_MAX]){0})
const char *br_url_public(const char *url, char out[BR_PUBLIC_URL_MAX]);

/*
 * Removes query strings from what a server has answered to a request for `url`, because error pages and redirects
 * quote the request. In the answer, which begins at `from`, it also masks the longer values of the URL's parameters.
 * If `url` has no query, the text stays as it is.
 */
void br_url_drop_quoted_queries(struct br_blob *text, size_t from, const char *url);

#endif
