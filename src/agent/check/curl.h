/* libcurl, loaded at run time, so that only an agent with HTTP or gRPC checks needs it and pays its memory. */
#ifndef BR_AGENT_CHECK_CURL_H
#define BR_AGENT_CHECK_CURL_H

#include "agent/check/kind.h"

/* A build without libcurl's headers refuses these checks. */
#if __has_include(<curl/curl.h>)
#define BR_HAS_CURL

#define CURL_DISABLE_DEPRECATION /* libraries before 7.85 know only the old options for protocols */
#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>

/* The functions in use, without "curl_". */
/* clang-format off */
#define BR_CURL_FUNCTIONS(X)                                                                        \
    X(global_init) X(version_info) X(free) X(slist_append) X(slist_free_all)                        \
    X(url) X(url_set) X(url_get) X(url_dup) X(url_cleanup)                                          \
    X(easy_init) X(easy_setopt) X(easy_getinfo) X(easy_strerror) X(easy_cleanup) X(easy_perform)    \
    X(multi_init) X(multi_setopt) X(multi_add_handle) X(multi_remove_handle) X(multi_socket_action) \
    X(multi_assign) X(multi_info_read) X(multi_cleanup)
/* clang-format on */

struct br_curl {
#define BR_CURL_MEMBER(name) __typeof__(curl_##name) *(name);
    BR_CURL_FUNCTIONS(BR_CURL_MEMBER)
#undef BR_CURL_MEMBER
    uint64_t (*set_openssl_options)(void *context, uint64_t options); /* NULL if libcurl has another TLS library */
};

/* Valid after br_curl_load, until the process ends. */
extern struct br_curl br_curl;

/* Returns 0, or BRUIT_ENOSYS with a sentence in `why`. */
int br_curl_load(char why[BR_WHY_MAX]);

/*
 * For CURLOPT_SSL_CTX_FUNCTION, if there is `set_openssl_options`. OpenSSL 3 refuses a server without secure
 * renegotiation, such as many appliances. Go, and so Consul, accepts it, which is safe because it never renegotiates.
 */
CURLcode br_curl_negotiate_like_go(CURL *easy, void *context, void *unused);

#endif
#endif
