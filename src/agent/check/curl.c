/* Loads libcurl; see curl.h. */
#include "agent/check/curl.h"

#include "text/why.h"

#ifdef BR_HAS_CURL

#include "agent/check/authorities.h"
#include "driver/disk/library.h"

/* OpenSSL's SSL_OP_ constants; a build needs none of its headers. */
#define OPENSSL_LEGACY_SERVER_CONNECT (1u << 2)
#define OPENSSL_NO_RENEGOTIATION (1u << 30)

struct br_curl br_curl;

#ifdef BRUIT_STATIC
uint64_t SSL_CTX_set_options(void *context, uint64_t options);

/* A system's own libcurl has the path of the CA bundle built in. Ours runs on any system. */
static CURL *init_with_system_file(void)
{
    CURL *easy = curl_easy_init();
    if (easy != NULL)
        (void)curl_easy_setopt(easy, CURLOPT_CAINFO, br_authorities_system_file());
    return easy;
}
#endif

/* Fills br_curl. Returns NULL, or what is wrong with the library. */
static const char *find_functions(void)
{
#ifdef BRUIT_STATIC
#define LINK(name) br_curl.name = curl_##name;
    BR_CURL_FUNCTIONS(LINK)
    br_curl.easy_init = init_with_system_file;
    br_curl.set_openssl_options = SSL_CTX_set_options;
    return NULL;
#else
#define ROW(name) {"curl_" #name, offsetof(struct br_curl, name)},
    static const struct br_library_function functions[] = {BR_CURL_FUNCTIONS(ROW){0}};
    void *library = dlopen("libcurl.so.4", RTLD_LAZY | RTLD_LOCAL);
    if (library == NULL)
        library = dlopen("libcurl-gnutls.so.4", RTLD_LAZY | RTLD_LOCAL);
    if (library == NULL)
        return "cannot be loaded";
    static const struct br_library_function openssl[] = {
        {"SSL_CTX_set_options", offsetof(struct br_curl, set_openssl_options)}, {0}};
    if (!br_library_resolve(library, functions, &br_curl))
        return "is older than 7.62";
    /* libldap or libssh may bring OpenSSL along, although libcurl does not use it. */
    const char *tls = br_curl.version_info(CURLVERSION_NOW)->ssl_version;
    if (tls != NULL && strncmp(tls, "OpenSSL/", 8) == 0)
        (void)br_library_resolve(library, openssl, &br_curl); /* else the pointer stays NULL */
    return NULL;
#endif
}

int br_curl_load(char why[BR_WHY_MAX])
{
    static bool is_loaded;
    if (is_loaded)
        return 0;
    const char *problem = find_functions();
    if (problem == NULL && br_curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        problem = "fails to start";
    is_loaded = problem == NULL;
    if (is_loaded)
        return 0;
    return br_why(why, BRUIT_ENOSYS,
                  "HTTP and gRPC checks need libcurl.so.4, which %s: install the package libcurl4, or use a TCP, "
                  "script or TTL check",
                  problem);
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
