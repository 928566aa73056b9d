/* The URLs of a check. libcurl parses them, once they are freed of what only Go's parser accepts. */
#ifndef BR_AGENT_CHECK_URL_H
#define BR_AGENT_CHECK_URL_H

#include "agent/check/curl.h"

#ifdef BR_HAS_CURL

/* Scheme, host and port. */
struct br_url_origin {
    bool is_https;
    char host[256]; /* in ASCII; IPv6 with brackets */
    uint16_t port;
};

/* Whether the text begins with http:// or https://. */
bool br_url_is_http(const char *text);

/* Sets `url` to `text`, which may be relative to the URL that it holds. Returns false if that is invalid. */
bool br_url_set(CURLU *url, const char *text, struct br_url_origin *origin);

bool br_url_same_origin(const struct br_url_origin *a, const struct br_url_origin *b);

/* Gives `to` the user and password of `from`, unless it has its own. */
void br_url_copy_login(CURLU *to, CURLU *from);

#endif
#endif
