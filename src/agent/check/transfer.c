/*
 * The requests of one run; see transfer.h. Each redirect is a request of its own: dial, request, response.
 *
 * libcurl gets a connected socket, and follows no redirect. Its releases differ in how they look names up, try
 * addresses and rewrite methods, and some stop the loop when a lookup is cancelled.
 */
#include "agent/check/transfer.h"

#ifdef BR_HAS_CURL

#include "agent/check/multi.h"
#include "agent/common/public_url.h"
#include "codec/addr.h"

#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* A longer body is not read to its end, so an endless one costs little. */
#define BODY_READ_MAX ((size_t)1024 * 1024)
#define HEAD_MAX 16384
#define REDIRECTS_MAX 10

/* The runner has the timeout. The longest time that libcurl accepts is 24 days. */
#define NO_TIMEOUT_S (20L * 24 * 3600)

static bool dial_origin(struct br_transfer *transfer);

static void end_request(struct br_transfer *transfer)
{
    if (transfer->easy != NULL) {
        (void)br_curl.multi_remove_handle(transfer->runner->runners->transfers->multi, transfer->easy);
        br_curl.easy_cleanup(transfer->easy);
    }
    if (transfer->fd >= 0)
        (void)close(transfer->fd);
    br_curl.slist_free_all(transfer->request_headers);
    br_curl.slist_free_all(transfer->connect_to);
    br_blob_release(&transfer->head);
    br_blob_release(&transfer->body);
    transfer->easy = NULL;
    transfer->fd = -1;
    transfer->request_headers = transfer->connect_to = NULL;
    transfer->code = 0;
    transfer->body_size = 0;
    transfer->error[0] = 0;
}

void br_transfer_cancel(struct br_runner *runner)
{
    struct br_transfer *transfer = runner->attempt;
    BR_ASSERT(transfer->runner == runner);
    runner->attempt = NULL;
    br_dial_cancel(transfer->dial);
    end_request(transfer);
    br_curl.url_cleanup(transfer->url);
    free(transfer);
}

static void finish_transfer(struct br_transfer *transfer, const char *error)
{
    transfer->kind->judge(transfer, error);
    BR_ASSERT(transfer->runner->state == BR_RUNNER_FINISHED);
    br_transfer_cancel(transfer->runner);
}

/* ------------------------------------------------------------------ the response */

static bool is_redirect(struct br_transfer *transfer)
{
    long code = transfer->code;
    const struct br_runner_config *config = &transfer->runner->config;
    return transfer->kind->follows_redirects && !config->disable_redirects && !config->is_guarded &&
           ((code >= 301 && code <= 303) || code == 307 || code == 308) &&
           br_transfer_head_line(transfer, "Location:").size > 0;
}

static size_t on_head_line(char *line, size_t one, size_t size, void *context)
{
    struct br_transfer *transfer = context;
    long code = 0;
    BR_ASSERT(one == 1);
    if (size > 5 && memcmp(line, "HTTP/", 5) == 0)
        transfer->head.size = 0;
    if (transfer->head.size + size <= HEAD_MAX)
        br_blob_add(&transfer->head, br_bytes(line, size));
    if (size == 0 || (line[0] != '\r' && line[0] != '\n'))
        return size;
    (void)br_curl.easy_getinfo(transfer->easy, CURLINFO_RESPONSE_CODE, &code);
    transfer->code = code >= 200 ? code : 0;
    return is_redirect(transfer) ? 0 : size; /* the body of a redirect is not awaited */
}

static size_t on_body_bytes(char *data, size_t one, size_t size, void *context)
{
    struct br_transfer *transfer = context;
    BR_ASSERT(one == 1);
    size_t room = transfer->runner->config.output_max - transfer->body.size;
    br_blob_add(&transfer->body, br_bytes(data, size < room ? size : room));
    transfer->body_size += size;
    return transfer->body_size > BODY_READ_MAX ? 0 : size;
}

struct bruit_bytes br_transfer_head_line(struct br_transfer *transfer, const char *prefix)
{
    const char *line = br_blob_string(&transfer->head);
    while (strncasecmp(line, prefix, strlen(prefix)) != 0) {
        line = strchr(line, '\n');
        if (line == NULL)
            return br_bytes_text("");
        line++;
    }
    line += strlen(prefix);
    line += strspn(line, " ");
    size_t size = strcspn(line, "\r\n");
    while (size > 0 && line[size - 1] == ' ')
        size--;
    return br_bytes(line, size);
}

/* Moves the transfer to the URL of Location. Returns false with a sentence in `why`. */
static bool take_redirect(struct br_transfer *transfer, char why[BR_WHY_MAX])
{
    struct br_blob copy = BR_BLOB_EMPTY;
    struct br_url_origin previous = transfer->origin;
    CURLU *url = br_curl.url_dup(transfer->url);
    br_blob_add(&copy, br_transfer_head_line(transfer, "Location:"));
    const char *location = br_blob_string(&copy);
    size_t scheme_size = strcspn(location, ":/?#");
    why[0] = 0;
    transfer->is_method_dropped |= transfer->code <= 303;
    if (++transfer->redirect_count > REDIRECTS_MAX)
        (void)snprintf(why, BR_WHY_MAX, "stopped after %d redirects", REDIRECTS_MAX);
    else if (location[scheme_size] == ':' && !br_url_is_http(location))
        (void)snprintf(why, BR_WHY_MAX, "a redirect to the protocol \"%.*s\" is not followed", (int)scheme_size,
                       location);
    else if (url == NULL || copy.failed || !br_url_set(url, location, &transfer->origin))
        (void)snprintf(why, BR_WHY_MAX, "the Location of a redirect is not a valid URL");
    else if (br_url_same_origin(&previous, &transfer->origin))
        br_url_copy_login(url, transfer->url);
    else if (transfer->runner->config.must_deliver_body && !transfer->is_method_dropped)
        (void)snprintf(why, BR_WHY_MAX, "the body follows no redirect to another origin: write the URL '%s' itself",
                       BR_PUBLIC_URL(location));
    br_blob_release(&copy);
    br_curl.url_cleanup(transfer->url);
    transfer->url = url;
    return why[0] == 0;
}

static void on_request_done(void *context, CURLcode result)
{
    struct br_transfer *transfer = context;
    char why[BR_WHY_MAX];
    if (!is_redirect(transfer)) {
        /* libcurl's own sentence may quote the answer, or a host that is really the user of a malformed URL. */
        bool may_quote = transfer->error[0] != 0 && !transfer->runner->config.is_guarded;
        const char *error = may_quote ? transfer->error : br_curl.easy_strerror(result);
        transfer->runner->is_answered = true;
        finish_transfer(transfer, result == CURLE_OK ? NULL : error);
        return;
    }
    bool is_taken = take_redirect(transfer, why);
    end_request(transfer);
    if (!is_taken || !dial_origin(transfer))
        finish_transfer(transfer, is_taken ? "out of memory" : why);
}

/* ------------------------------------------------------------------ the request */

static void append_line(struct br_transfer *transfer, struct curl_slist **list, const char *line)
{
    struct curl_slist *longer = br_curl.slist_append(*list, line);
    if (longer != NULL)
        *list = longer;
    else
        transfer->failed = true;
}

/* Whether a header line, which libcurl may have with ';' for ':', has this name. */
static bool has_name(const char *line, const char *name)
{
    size_t size = strcspn(name, ":");
    return strcspn(line, ":;") == size && strncasecmp(line, name, size) == 0;
}

void br_transfer_default_header(struct br_transfer *transfer, const char *line)
{
    for (const struct curl_slist *at = transfer->request_headers; at != NULL; at = at->next)
        if (has_name(at->data, line))
            return;
    append_line(transfer, &transfer->request_headers, line);
}

void br_transfer_set_body(struct br_transfer *transfer, struct bruit_bytes body)
{
    BR_TRANSFER_SET(transfer, POSTFIELDSIZE, (long)body.size);
    BR_TRANSFER_SET(transfer, COPYPOSTFIELDS, body.data);
    br_transfer_default_header(transfer, "Content-Type:");
    br_transfer_default_header(transfer, "Expect:");
}

bool br_transfer_is_at_own_origin(const struct br_transfer *transfer)
{
    return br_url_same_origin(&transfer->first_origin, &transfer->origin);
}

/* Any header may hold a secret, such as X-Api-Key, so none follows a redirect to another origin. */
static void add_own_header(struct br_transfer *transfer, const char *line)
{
    size_t size = strcspn(line, ":");
    bool is_empty = line[size + 1 + strspn(line + size + 1, " \t")] == 0;
    if (!br_transfer_is_at_own_origin(transfer) || (has_name(line, "Host") && is_empty))
        return;
    if (has_name(line, "Content-Length") && transfer->is_method_dropped)
        return;
    struct br_blob sent = BR_BLOB_EMPTY; /* libcurl drops "Name:", and sends "Name;" as an empty header */
    br_blob_printf(&sent, "%.*s%s", (int)size, line, is_empty ? ";" : line + size);
    append_line(transfer, &transfer->request_headers, br_blob_string(&sent));
    transfer->failed |= sent.failed;
    br_blob_release(&sent);
}

/* libcurl takes the TLS name from the URL. So the URL gets that name, and Host keeps the old one. */
static void set_url(struct br_transfer *transfer)
{
    const struct br_url_origin *origin = &transfer->origin;
    const char *name = transfer->runner->config.tls_server_name;
    char *text = NULL, line[300];
    CURLU *url = br_curl.url_dup(transfer->url);
    if (url != NULL && origin->is_https && name[0] != 0) {
        (void)snprintf(line, sizeof line, origin->port == 443 ? "Host: %s" : "Host: %s:%u", origin->host, origin->port);
        br_transfer_default_header(transfer, line);
        transfer->failed |= br_curl.url_set(url, CURLUPART_HOST, name, 0) != CURLUE_OK;
    }
    transfer->failed |= url == NULL || br_curl.url_get(url, CURLUPART_URL, &text, 0) != CURLUE_OK;
    BR_TRANSFER_SET(transfer, URL, text);
    br_curl.free(text);
    br_curl.url_cleanup(url);
}

static curl_socket_t hand_over_socket(void *context, curlsocktype purpose, struct curl_sockaddr *addr)
{
    struct br_transfer *transfer = context;
    int fd = transfer->fd;
    (void)purpose;
    (void)addr;
    transfer->fd = -1;
    return fd >= 0 ? fd : CURL_SOCKET_BAD;
}

static int say_connected(void *context, curl_socket_t fd, curlsocktype purpose)
{
    (void)context;
    (void)fd;
    (void)purpose;
    return CURL_SOCKOPT_ALREADY_CONNECTED;
}

/* With the address of the socket, libcurl has no name to look up. */
static void set_socket(struct br_transfer *transfer, const struct bruit_addr *addr)
{
    char line[2 + BRUIT_ADDR_TEXT_MAX] = "::";
    (void)br_addr_format(addr, line + 2);
    append_line(transfer, &transfer->connect_to, line);
    BR_TRANSFER_SET(transfer, CONNECT_TO, transfer->connect_to);
    BR_TRANSFER_SET(transfer, OPENSOCKETFUNCTION, hand_over_socket);
    BR_TRANSFER_SET(transfer, SOCKOPTFUNCTION, say_connected);
}

static void set_tls_options(struct br_transfer *transfer)
{
    struct br_runners *runners = transfer->runner->runners;
    if (br_curl.set_openssl_options != NULL)
        BR_TRANSFER_SET(transfer, SSL_CTX_FUNCTION, br_curl_negotiate_like_go);
    /* A resumed session shows no certificate, so an expired one would go unnoticed. */
    BR_TRANSFER_SET(transfer, SSL_SESSIONID_CACHE, 0L);
    if (transfer->runner->config.tls_skip_verify) {
        BR_TRANSFER_SET(transfer, SSL_VERIFYPEER, 0L);
        BR_TRANSFER_SET(transfer, SSL_VERIFYHOST, 0L);
    } else {
        br_authorities_apply(&runners->transfers->authorities, transfer->easy);
    }
}

static void set_common_options(struct br_transfer *transfer)
{
    static const struct {
        CURLoption option;
        long value;
    } numbers[] = {
        {CURLOPT_PROTOCOLS, CURLPROTO_HTTP | CURLPROTO_HTTPS},
        {CURLOPT_NOSIGNAL, 1},
        {CURLOPT_CONNECTTIMEOUT, NO_TIMEOUT_S},
        /* A check tests what a new client would get. */
        {CURLOPT_FRESH_CONNECT, 1},
        {CURLOPT_FORBID_REUSE, 1},
        {CURLOPT_DNS_CACHE_TIMEOUT, 0},
    };
    static const CURLoption contexts[] = {CURLOPT_PRIVATE, CURLOPT_OPENSOCKETDATA, CURLOPT_HEADERDATA,
                                          CURLOPT_WRITEDATA};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        transfer->failed |= br_curl.easy_setopt(transfer->easy, numbers[i].option, numbers[i].value) != CURLE_OK;
    for (size_t i = 0; i < sizeof contexts / sizeof contexts[0]; i++)
        transfer->failed |= br_curl.easy_setopt(transfer->easy, contexts[i], transfer) != CURLE_OK;
    BR_TRANSFER_SET(transfer, HEADERFUNCTION, on_head_line);
    BR_TRANSFER_SET(transfer, WRITEFUNCTION, on_body_bytes);
    BR_TRANSFER_SET(transfer, ERRORBUFFER, transfer->error);
    BR_TRANSFER_SET(transfer, USERAGENT, "Consul Health Check");  /* access logs are filtered by this text */
    (void)br_curl.easy_setopt(transfer->easy, CURLOPT_PROXY, ""); /* fails in a libcurl without proxies */
}

/* Without `addr`, libcurl connects by itself. Returns false without memory. */
static bool start_request(struct br_transfer *transfer, const struct bruit_addr *addr)
{
    struct br_runner *runner = transfer->runner;
    BR_ASSERT(transfer->easy == NULL);
    transfer->easy = br_curl.easy_init();
    if (transfer->easy == NULL)
        return false;
    set_common_options(transfer);
    for (const char *const *line = runner->config.headers; *line != NULL; line++)
        add_own_header(transfer, *line);
    set_url(transfer);
    if (addr != NULL)
        set_socket(transfer, addr);
    if (transfer->origin.is_https)
        set_tls_options(transfer);
    transfer->kind->prepare(transfer);
    BR_TRANSFER_SET(transfer, HTTPHEADER, transfer->request_headers);
    return !transfer->failed && br_curl.multi_add_handle(runner->runners->transfers->multi, transfer->easy) == CURLM_OK;
}

/* ------------------------------------------------------------------ the run */

static void on_dialed(void *context, const struct br_dial_result *result)
{
    struct br_transfer *transfer = context;
    char error[400];
    transfer->dial = NULL;
    transfer->fd = result->fd;
    transfer->runner->is_answered = result->is_refused;
    if (transfer->runner->state != BR_RUNNER_RUNNING) {
        br_transfer_cancel(transfer->runner);
    } else if (result->is_lookup_failure) {
        const char *host = transfer->runner->config.is_guarded ? "name" : transfer->origin.host;
        (void)snprintf(error, sizeof error, "Could not resolve host %s: %s", host, result->reason);
        finish_transfer(transfer, error);
    } else if (result->fd < 0 || !start_request(transfer, &result->addr)) {
        finish_transfer(transfer, result->fd < 0 ? result->reason : "out of memory");
    }
}

/* Our addresses have no zone, so libcurl connects to one such as [fe80::1%25eth0]. That needs no lookup. */
static bool has_zone(const struct br_transfer *transfer)
{
    return strncasecmp(transfer->origin.host, "[fe80:", 6) == 0 && transfer->runner->config.tls_server_name[0] == 0;
}

/* A redirect to tls_server_name means the server that was asked by that name. Returns false without memory. */
static bool dial_origin(struct br_transfer *transfer)
{
    char bare[sizeof transfer->origin.host];
    const char *host = transfer->origin.host;
    if (has_zone(transfer) && !transfer->runner->config.is_guarded)
        return start_request(transfer, NULL);
    if (strcasecmp(host, transfer->runner->config.tls_server_name) == 0)
        host = transfer->first_origin.host;
    host += host[0] == '[';
    (void)snprintf(bare, sizeof bare, "%.*s", (int)strcspn(host, "]"), host);
    transfer->dial = br_dial_start(transfer->runner, bare, transfer->origin.port, on_dialed, transfer);
    return transfer->dial != NULL;
}

bool br_transfer_begin(struct br_runner *runner, const char *url, const struct br_transfer_kind *kind)
{
    struct br_runners *runners = runner->runners;
    BR_ASSERT(runner->attempt == NULL);
    if (runners->transfers == NULL)
        runners->transfers = br_transfers_open(runners->loop, on_request_done);
    struct br_transfer *transfer = runners->transfers != NULL ? malloc(sizeof *transfer) : NULL;
    if (transfer == NULL)
        return false;
    *transfer = (struct br_transfer){.runner = runner, .kind = kind, .url = br_curl.url(), .fd = -1};
    runner->attempt = transfer;
    bool is_parsed = transfer->url != NULL && br_url_set(transfer->url, url, &transfer->origin);
    transfer->first_origin = transfer->origin;
    if (is_parsed && dial_origin(transfer))
        return true;
    br_transfer_cancel(runner);
    return false;
}

void br_transfer_time_out(struct br_runner *runner, const char *timeout)
{
    struct br_transfer *transfer = runner->attempt;
    bool is_resolving = br_dial_is_resolving(transfer->dial);
    char error[80];
    (void)snprintf(error, sizeof error, "%stimed out after %s", is_resolving ? "the name lookup " : "", timeout);
    runner->is_answered = transfer->code != 0;
    transfer->kind->judge(transfer, error);
    if (!is_resolving)
        br_transfer_cancel(runner);
}

int br_transfer_validate(const struct br_runner_config *config, const char *url, char why[BR_WHY_MAX])
{
    int error = br_curl_load(why);
    if (error != 0)
        return error;
    const char *name = config->tls_server_name;
    struct br_url_origin origin;
    CURLU *parts = br_curl.url();
    const char *shown = BR_PUBLIC_URL(url); /* the sentence may become a check's output */
    error = BRUIT_EINVAL;
    if (!br_url_is_http(url))
        (void)snprintf(why, BR_WHY_MAX,
                       "'%s' is not a URL with http:// or https://: write it like http://localhost:8080/health", shown);
    else if (parts == NULL || !br_url_set(parts, url, &origin))
        (void)snprintf(why, BR_WHY_MAX,
                       "'%s' is not a URL: check its host and port, and percent-encode special characters", shown);
    else if (name[0] != 0 && (strlen(name) > 253 || strpbrk(name, ":/@?# ") != NULL ||
                              br_curl.url_set(parts, CURLUPART_HOST, name, 0) != CURLUE_OK))
        (void)snprintf(why, BR_WHY_MAX, "tls_server_name '%.200s' is not a host name", name);
    else
        error = 0;
    br_curl.url_cleanup(parts);
    return error;
}

#endif
