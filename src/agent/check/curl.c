/* Loads libcurl; see curl.h. */
#include "agent/check/curl.h"

#include "text/why.h"

#ifdef BR_HAS_CURL

#include "agent/check/authorities.h"
#include "base/loader/library.h"

#define CURL_FILE BR_LIBRARY_FILE("curl", "4")

/* OpenSSL's SSL_OP_ constants; a build needs none of its headers. */
#define OPENSSL_LEGACY_SERVER_CONNECT (1u << 2)
#define OPENSSL_NO_RENEGOTIATION (1u << 30)

struct br_curl br_curl;

#ifdef BRUIT_STATIC
/* A system's own libcurl has the path of the CA bundle built in. Ours runs on any system. */
static CURL *init_with_system_file(void)
{
    CURL *easy = curl_easy_init();
    if (easy != NULL)
        (void)curl_easy_setopt(easy, CURLOPT_CAINFO, br_authorities_system_file());
    return easy;
}
#endif

int br_curl_load(char why[BR_WHY_MAX])
{
    static bool is_loaded;
    if (is_loaded)
        return 0;
    struct br_library library = BR_LIBRARY_OPEN(CURL_FILE);
#define BIND(name) BR_LIBRARY_BIND(library, br_curl.name, curl_##name)
    BR_CURL_FUNCTIONS(BIND)
    if (library.failed || br_curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return br_why(why, BRUIT_ENOSYS, "HTTP and gRPC checks need %s, or use a TCP, script or TTL check",
                      BR_LIBRARY_MISSING(CURL_FILE, "libcurl4"));
    /* libldap or libssh may bring OpenSSL along, although libcurl does not use it. */
    const char *tls = br_curl.version_info(CURLVERSION_NOW)->ssl_version;
    if (tls != NULL && strncmp(tls, "OpenSSL/", 8) == 0)
        BR_LIBRARY_BIND(library, br_curl.set_openssl_options, SSL_CTX_set_options) /* or the pointer stays NULL */
#ifdef BRUIT_STATIC
    br_curl.easy_init = init_with_system_file;
#endif
    is_loaded = true;
    return 0;
}

CURLcode br_curl_negotiate_like_go(CURL *easy, void *context, void *unused)
{
    (void)easy;
    (void)unused;
    (void)br_curl.set_openssl_options(context, OPENSSL_LEGACY_SERVER_CONNECT | OPENSSL_NO_RENEGOTIATION);
    return CURLE_OK;
}

#else

static int refuse_without_curl(const struct br_runner_config *config, char why[BR_WHY_MAX])
{
    return br_why(why, BRUIT_ENOSYS,
                  "this bruit was built without libcurl, which %s checks need: use a TCP, script or TTL check, or "
                  "a bruit that was built with libcurl4-openssl-dev",
                  config->kind == BR_RUNNER_HTTP  ? "HTTP"
                  : config->kind == BR_RUNNER_TCP ? "TLS"
                                                  : "gRPC");
}

const struct br_runner_methods br_runner_http = {.validate = refuse_without_curl};
const struct br_runner_methods br_runner_tls = {.validate = refuse_without_curl};
const struct br_runner_methods br_runner_grpc = {.validate = refuse_without_curl};

void br_transfers_reload(struct br_transfers *transfers)
{
    BR_ASSERT(transfers == NULL);
}

void br_transfers_close(struct br_transfers *transfers)
{
    BR_ASSERT(transfers == NULL);
}

#endif
