/* Requests to an agent's HTTP API, with the address, token and certificates of Consul's flags and variables. */
#include "cli/consul/invocation.h"

#include "agent/common/scope.h"
#include "agent/check/curl.h"
#include "agent/dropin/watch_config.h"
#include "agent/http/guard.h"
#include "cli/clock.h"
#include "cli/consul/proxy.h"
#include "cli/login.h"
#include "cli/print.h"
#include "codec/addr.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>

/* Above the largest listing of keys. */
#define REPLY_SIZE_MAX ((size_t)1 << 30)

/* The agent's budget for an address refills all the time, so short pauses lose none of the rate. */
#define REFUSAL_PAUSE (100 * BRUIT_MILLISECOND)
#define REFUSAL_PATIENCE (60 * BRUIT_SECOND)

/* The flag, or else the variable, or else NULL. */
static const char *flag_or_variable(const char *flag, const char *variable)
{
    return flag[0] != 0 ? flag : br_getenv_or(variable, NULL);
}

/* The agent refuses the parameter, so a command that is meant for another namespace or partition changes nothing. */
static void add_scope(struct br_invocation *call, const char *key, const char *name)
{
    if (!br_is_default_scope(name))
        br_invocation_param(call, key, name);
}

void br_invocation_begin(struct br_invocation *call, const char *path, const char *name)
{
    call->target.size = 0;
    br_blob_printf(&call->target, "/v1/%s", path);
    br_url_add_escaped(&call->target, name);
    br_invocation_param(call, "dc", call->datacenter);
    add_scope(call, "ns", flag_or_variable(call->namespace, "CONSUL_NAMESPACE"));
    add_scope(call, "partition", flag_or_variable(call->partition, "CONSUL_PARTITION"));
    br_invocation_param(call, "stale", call->stale ? "true" : "");
}

void br_invocation_param(struct br_invocation *call, const char *key, const char *value)
{
    if (value[0] == 0)
        return;
    br_blob_printf(&call->target, "%c%s=", strchr(br_blob_string(&call->target), '?') == NULL ? '?' : '&', key);
    br_url_add_escaped(&call->target, value);
}

/* jansson has no integers from 2^63 on, and the flags of Consul's semaphores are such. So they get quotes. */
json_t *br_invocation_parse(struct bruit_bytes text, char why[BR_WHY_MAX])
{
    struct br_blob quoted = BR_BLOB_EMPTY;
    json_error_t problem;
    bool is_in_text = false;
    size_t copied = 0;
    for (size_t at = 0, size; at < text.size; at += size) {
        is_in_text ^= text.data[at] == '"';
        size = is_in_text && text.data[at] == '\\' && at + 1 < text.size ? 2 : 1;
        while (!is_in_text && isdigit(text.data[at]) && at + size < text.size && isdigit(text.data[at + size]))
            size++;
        if (size >= 19 && at > 0 && (text.data[at - 1] == ':' || isspace(text.data[at - 1]))) {
            br_blob_add(&quoted, br_bytes(text.data + copied, at - copied));
            br_blob_printf(&quoted, "\"%.*s\"", (int)size, (const char *)text.data + at);
            copied = at + size;
        }
    }
    if (copied < text.size)
        br_blob_add(&quoted, br_bytes(text.data + copied, text.size - copied));
    const char *start = br_blob_string(&quoted);
    /* After a failed allocation jansson blames the text, so only errno tells. */
    errno = 0;
    json_t *value = json_loads(start, JSON_DECODE_ANY | JSON_ALLOW_NUL, &problem);
    if (value == NULL)
        (void)br_why(why, BRUIT_EINVAL, "%s", quoted.failed || errno == ENOMEM ? "out of memory" : problem.text);
    br_blob_release(&quoted);
    return value;
}

const char *br_invocation_number(const json_t *object, const char *key, char out[24])
{
    const json_t *value = json_object_get(object, key);
    if (json_is_string(value))
        return json_string_value(value);
    (void)snprintf(out, 24, "%lld", (long long)json_integer_value(value));
    return out;
}

#ifdef BR_HAS_CURL

#define SET_OPTION(option, value) (void)br_curl.easy_setopt(call->curl, CURLOPT_##option, value)

static size_t take_reply_bytes(char *data, size_t size, size_t count, void *reply)
{
    br_blob_add(reply, br_bytes(data, size * count));
    return ((struct br_blob *)reply)->failed || ((struct br_blob *)reply)->size > REPLY_SIZE_MAX ? 0 : size * count;
}

static size_t print_reply_bytes(char *data, size_t size, size_t count, void *reply)
{
    const struct br_invocation *call = BR_LIST_OF(reply, struct br_invocation, text);
    long status = 0;
    (void)br_curl.easy_getinfo(call->curl, CURLINFO_RESPONSE_CODE, &status);
    /* After a refusal of the token we may find another, and ask again. */
    bool is_early = status == 503 && memmem(data, size * count, BR_TOKEN_TOO_EARLY, strlen(BR_TOKEN_TOO_EARLY)) != NULL;
    if (status == 403 || is_early || (status != 200 && call->reply_file != NULL))
        return take_reply_bytes(data, size, count, reply);
    FILE *file = call->reply_file != NULL ? call->reply_file : stdout;
    if (call->reply_file != NULL)
        (void)fwrite(data, 1, size * count, file);
    else
        br_print_bytes(file, br_bytes(data, size * count));
    return fflush(file) == 0 && ferror(file) == 0 ? size * count : 0;
}

static size_t take_reply_header(char *line, size_t size, size_t count, void *context)
{
    struct br_invocation *call = context;
    char text[40];
    (void)snprintf(text, sizeof text, "%.*s", (int)(size * count), line);
    if (strncasecmp(text, "Location: /v1/", 14) == 0) { /* only on this agent, so the token goes nowhere else */
        call->target.size = 0;
        for (size_t at = 10; at < size * count && isgraph((uint8_t)line[at]); at++)
            br_blob_add(&call->target, br_bytes(line + at, 1));
    }
    if (strncasecmp(text, "X-Consul-Index: ", 16) == 0)
        (void)snprintf(call->index, sizeof call->index, "%.*s", (int)strspn(text + 16, "0123456789"), text + 16);
    if (strncasecmp(text, "X-Bruit-Page: ", 14) == 0)
        (void)snprintf(call->page, sizeof call->page, "%.4s", text + 14);
    if (strncasecmp(text, "X-Bruit-Caveat: ", 16) == 0)
        (void)snprintf(call->caveat, sizeof call->caveat, "%.*s", (int)strcspn(text + 16, "\r\n"), text + 16);
    if (strncasecmp(text, "X-Bruit-Hidden: ", 16) == 0)
        call->hidden = strtoull(text + 16, NULL, 10);
    call->is_filtered |= strncasecmp(text, "X-Consul-Results-Filtered-By-ACLs: true", 39) == 0;
    return size * count;
}

/* libcurl finds a certificate in a folder only under its hash. Go reads every file, so we gather them into one. */
static void set_certificates(struct br_invocation *call)
{
    const char *ca_file = flag_or_variable(call->ca_file, "CONSUL_CACERT");
    const char *ca_path = flag_or_variable(call->ca_path, "CONSUL_CAPATH");
    long verifies = !br_word_is_one_of(br_getenv_or("CONSUL_HTTP_SSL_VERIFY", ""), BR_GO_FALSE);
    if (ca_file == NULL && ca_path == NULL) {
        br_authorities_apply(&call->authorities, call->curl);
    } else {
        bool is_gathered = ca_path != NULL && br_authorities_read_folder(&call->authorities, ca_file, ca_path);
        SET_OPTION(CAINFO, is_gathered ? call->authorities.path : br_authorities_decode(&call->authorities, ca_file));
        SET_OPTION(CAPATH, is_gathered ? NULL : ca_path);
    }
    SET_OPTION(SSLCERT, br_authorities_decode(&call->certificate_copy,
                                              flag_or_variable(call->client_cert, "CONSUL_CLIENT_CERT")));
    SET_OPTION(SSLKEY, br_authorities_decode(&call->key_copy, flag_or_variable(call->client_key, "CONSUL_CLIENT_KEY")));
    if (br_curl.set_openssl_options != NULL)
        SET_OPTION(SSL_CTX_FUNCTION, br_curl_negotiate_like_go);
    SET_OPTION(SSL_VERIFYPEER, verifies);
    SET_OPTION(SSL_VERIFYHOST, 2 * verifies);
}

/* Keeps libcurl from reading the variables itself. Returns false with a sentence in call->why. */
static bool set_proxy(struct br_invocation *call, const char *host, bool is_tls)
{
    struct br_proxy proxy;
    bool is_allowed = br_proxy_choose(&proxy, host, is_tls);
    SET_OPTION(PROXY, br_blob_string(&proxy.url));
    SET_OPTION(PROXYPORT, proxy.default_port);
    SET_OPTION(NOPROXY, "");
    call->target.failed |= proxy.url.failed;
    br_blob_release(&proxy.url);
    if (!is_allowed)
        (void)br_why(call->why, BRUIT_EINVAL,
                     "a CGI script cannot trust HTTP_PROXY: unset it, or put the agent's host into NO_PROXY");
    return is_allowed;
}

/*
 * Writes the URL, and sets the way to the agent. With a name for TLS, the URL has that name, and `route` leads it to
 * the agent's address. Returns false, with a sentence in call->why, before it has written anything.
 */
static bool write_url(struct br_invocation *call, struct br_blob *url, struct br_blob *route)
{
    const char *address = flag_or_variable(call->http_addr, "CONSUL_HTTP_ADDR");
    const char *name = flag_or_variable(call->tls_server_name, "CONSUL_TLS_SERVER_NAME");
    address = address == NULL ? "127.0.0.1:8500" : address;
    bool is_unix = strncmp(address, "unix://", 7) == 0;
    bool is_tls = strncmp(address, "https://", 8) == 0 ||
                  (!is_unix && br_word_is_one_of(br_getenv_or("CONSUL_HTTP_SSL", ""), BR_GO_TRUE));
    const char *host = is_unix ? "localhost" : strstr(address, "://") != NULL ? strstr(address, "://") + 3 : address;
    int size = (int)strlen(host) - (host[0] != 0 && host[strlen(host) - 1] == '/');
    if (host != address && !is_unix && strncmp(address, "http://", 7) != 0 && strncmp(address, "https://", 8) != 0) {
        (void)br_why(call->why, BRUIT_EINVAL, "Unknown protocol scheme: write http://, https:// or unix://");
        return false;
    }
    SET_OPTION(UNIX_SOCKET_PATH, is_unix ? address + 7 : NULL);
    if (!set_proxy(call, host, is_tls))
        return false;
    if (is_tls)
        set_certificates(call);
    br_blob_printf(url, "%s://", is_tls ? "https" : "http");
    if (is_tls && name != NULL) {
        int prefix_at = (int)strcspn(host, "/"); /* a proxy may serve the API below a path */
        br_blob_printf(route, "::%.*s", prefix_at, host);
        br_blob_printf(url, "%s%.*s", name, size - prefix_at, host + prefix_at);
    } else {
        br_blob_printf(url, "%s%.*s", host[0] == ':' ? "127.0.0.1" : "", size, host);
    }
    br_blob_add(url, br_blob_bytes(&call->target));
    return true;
}

/* libcurl has no code for an alert of the server, so only its sentence shows one. */
static const char *advice_for(CURLcode result, const char *problem)
{
    if (result == CURLE_COULDNT_CONNECT)
        return ": is an agent running there? CONSUL_HTTP_ADDR names another";
    if (result == CURLE_PEER_FAILED_VERIFICATION)
        return ": CONSUL_CACERT names the agent's authority, and CONSUL_TLS_SERVER_NAME the name in its certificate";
    if (strcasestr(problem, "alert") != NULL &&
        (strcasestr(problem, "certificate") != NULL || strcasestr(problem, " ca") != NULL))
        return ": the agent wants a client certificate of its authority, in CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY";
    return result == CURLE_SSL_CONNECT_ERROR ? ": if this port speaks plain HTTP, write http://" : "";
}

/* Returns the status, or 0 with a sentence in call->why. */
static long perform_request(struct br_invocation *call, const char *method, const char *secret)
{
    char problem[CURL_ERROR_SIZE] = "";
    struct br_blob url = BR_BLOB_EMPTY, route = BR_BLOB_EMPTY, token = BR_BLOB_EMPTY;
    long status = 0;
    if (!write_url(call, &url, &route))
        return 0;
    secret += strncmp(secret, "\xef\xbb\xbf", 3) == 0 ? 3 : 0; /* a byte order mark, from $(cat FILE) */
    secret += strspn(secret, " \t\r\n");
    br_blob_printf(&token, "X-Consul-Token: %.*s", (int)strcspn(secret, "\r\n"), secret);
    struct curl_slist expect = {"Expect:", NULL}, type = {"Content-Type: application/octet-stream", &expect};
    struct curl_slist headers = {(char *)br_blob_string(&token), &type};
    struct curl_slist routes = {(char *)br_blob_string(&route), NULL};
    SET_OPTION(URL, br_blob_string(&url));
    SET_OPTION(PATH_AS_IS, 1L);
    SET_OPTION(CONNECT_TO, route.size > 0 ? &routes : NULL);
    SET_OPTION(CONNECTTIMEOUT, 30L);
    SET_OPTION(LOW_SPEED_LIMIT, 1L);
    SET_OPTION(LOW_SPEED_TIME, call->silence_seconds_max);
    SET_OPTION(HTTPHEADER, &headers);
    SET_OPTION(USERAGENT, "bruit"); /* without one, an agent of 0.7 never says "try again" */
    SET_OPTION(USERPWD, flag_or_variable("", "CONSUL_HTTP_AUTH"));
    SET_OPTION(POSTFIELDS, br_blob_string(&call->body));
    SET_OPTION(POSTFIELDSIZE, (long)call->body.size);
    if (strcmp(method, "GET") == 0)
        SET_OPTION(HTTPGET, 1L);
    SET_OPTION(CUSTOMREQUEST, method);
    SET_OPTION(WRITEFUNCTION, call->prints_reply ? print_reply_bytes : take_reply_bytes);
    SET_OPTION(WRITEDATA, &call->text);
    SET_OPTION(HEADERFUNCTION, take_reply_header);
    SET_OPTION(HEADERDATA, call);
    SET_OPTION(ERRORBUFFER, problem);
    bool has_memory = !url.failed && !route.failed && !token.failed && !call->target.failed && !call->body.failed;
    CURLcode result = has_memory ? br_curl.easy_perform(call->curl) : CURLE_OUT_OF_MEMORY;
    SET_OPTION(ERRORBUFFER, NULL);
    if (result == CURLE_OK)
        (void)br_curl.easy_getinfo(call->curl, CURLINFO_RESPONSE_CODE, &status);
    else if (result == CURLE_OUT_OF_MEMORY || call->text.failed)
        (void)br_why(call->why, BRUIT_ENOMEM, "out of memory");
    else
        (void)br_why(call->why, BRUIT_EIO, "%s %.300s: %s%s", method, br_blob_string(&url),
                     problem[0] != 0 ? problem : br_curl.easy_strerror(result), advice_for(result, problem));
    br_blob_release(&url);
    br_blob_release(&route);
    br_blob_release(&token);
    return status;
}

/* Another port than the default of HTTP or HTTPS may be a tunnel to another host. */
static bool is_agent_on_this_host(const struct br_invocation *call)
{
    struct bruit_addr addr;
    const char *address = flag_or_variable(call->http_addr, "CONSUL_HTTP_ADDR");
    if (address == NULL || strncmp(address, "unix://", 7) == 0)
        return true;
    const char *host = strstr(address, "://") != NULL ? strstr(address, "://") + 3 : address;
    char text[BRUIT_ADDR_TEXT_MAX];
    (void)snprintf(text, sizeof text, "%.*s", (int)strcspn(host, "/"), host);
    if (br_word_is_one_of(text, "localhost:8500|localhost:8501"))
        return true;
    return br_addr_parse(&addr, text, 0) == 0 && br_addr_is_loopback(&addr) && (addr.port == 8500 || addr.port == 8501);
}

static bool wants_other_token(struct br_invocation *call, long status)
{
    const char *start = status == 403 ? BR_HTTP_SEND_TOKEN : status == 503 ? BR_TOKEN_TOO_EARLY : NULL;
    return start != NULL && strncmp(br_blob_string(&call->text), start, strlen(start)) == 0;
}

/* Offers the tokens of a file until the agent knows one, and releases them. */
static long perform_with_each_token(struct br_invocation *call, const char *method, struct br_tokens *tokens)
{
    long status = 0;
    if (br_login_next_token(tokens, NULL) == NULL)
        (void)br_why(call->why, BRUIT_EINVAL, "the token file " BR_ONLY_HASHES);
    for (const struct br_token *token = NULL; (token = br_login_next_token(tokens, token)) != NULL;) {
        (void)snprintf(call->found_token, sizeof call->found_token, "%.*s", BR_PRINT_BYTES(token->secret));
        call->text.size = 0;
        status = perform_request(call, method, call->found_token);
        if (!wants_other_token(call, status))
            break;
    }
    br_tokens_release(tokens);
    return status;
}

/*
 * Consul takes any file, also an empty one, so a mistake counts only once the agent refuses the first line. A pipe
 * is empty at the second request, which then repeats the last token.
 */
static long perform_with_token_file(struct br_invocation *call, const char *method, const char *path)
{
    char mistake[BR_WHY_MAX] = "";
    struct br_json_file file = {.root = NULL};
    struct br_tokens tokens = {.count = 0};
    long status = 0;
    if (br_json_file_read(&file, path, call->why) == 0)
        status =
            br_tokens_parse(&tokens, br_blob_bytes(&file.text), false, mistake) == 0
                ? perform_with_each_token(call, method, &tokens)
                : perform_request(call, method, file.text.size > 0 ? br_blob_string(&file.text) : call->found_token);
    if (wants_other_token(call, status))
        br_blob_printf(&call->text, "; see the token file %s%s%s", path, mistake[0] != 0 ? ": " : "", mistake);
    br_json_file_release(&file);
    return status;
}

/* The agent may be a real Consul, so bruit's own files are read only once it has asked for a token in bruit's words. */
static long perform_with_our_tokens(struct br_invocation *call, const char *method)
{
    struct br_tokens tokens = {.count = 0};
    const char *path = flag_or_variable("", BR_TOKEN_FILE_VARIABLE);
    long status = perform_request(call, method, call->found_token);
    if (!wants_other_token(call, status) || (path == NULL && !is_agent_on_this_host(call)))
        return status;
    int error = path != NULL ? br_tokens_read(&tokens, path, false, "$" BR_TOKEN_FILE_VARIABLE, call->why)
                             : br_tokens_read(&tokens, BR_LOCAL_TOKEN_FILE, false,
                                              "the agent asks for a token, but this command cannot use", call->why);
    if (error != 0)
        return path != NULL || error == BRUIT_EINVAL ? 0 : status;
    return perform_with_each_token(call, method, &tokens);
}

/* A flag overrides a variable, and a file overrides a token of the same rank. */
static long perform_with_token(struct br_invocation *call, const char *method)
{
    const char *token = flag_or_variable(call->token, "CONSUL_HTTP_TOKEN");
    const char *path = flag_or_variable(call->token_file, "CONSUL_HTTP_TOKEN_FILE");
    if (path != NULL && (call->token_file[0] != 0 || call->token[0] == 0))
        return perform_with_token_file(call, method, path);
    return token != NULL ? perform_request(call, method, token) : perform_with_our_tokens(call, method);
}

static long send_request(struct br_invocation *call, const char *method)
{
    if (call->curl == NULL && br_curl_load(call->why) == 0)
        call->curl = br_curl.easy_init();
    if (call->curl != NULL)
        return perform_with_token(call, method);
    (void)br_why(call->why, BRUIT_ENOSYS, "this command needs libcurl.so.4: install the package libcurl4");
    return 0;
}

#else

static long send_request(struct br_invocation *call, const char *method)
{
    (void)method;
    (void)br_why(call->why, BRUIT_ENOSYS, "this command needs libcurl, and this bruit was built without it");
    return 0;
}

#endif

/* A request that got 429 had no effect, so it can be repeated. */
static long send_patiently(struct br_invocation *call, const char *method)
{
    for (bruit_time until = br_clock_now() + REFUSAL_PATIENCE;; br_clock_sleep(REFUSAL_PAUSE)) {
        call->text.size = 0;
        call->index[0] = call->page[0] = call->caveat[0] = 0;
        call->hidden = 0;
        long status = send_request(call, method);
        if (status != 429 || !call->waits_at_429 || br_clock_now() >= until)
            return status;
    }
}

bool br_invocation_try(struct br_invocation *call, const char *method)
{
    long status = call->http_status = send_patiently(call, method);
    if (status == 301 && strcmp(method, "GET") == 0) /* the target is now the cleaned path */
        status = call->http_status = send_patiently(call, method);
    bool is_done = status == 200 || (status == 404 && call->allows_404);
    json_decref(call->reply);
    call->reply = NULL;
    call->body.size = 0;
    if (status == 200 && strcmp(method, "GET") == 0 && !call->prints_reply)
        is_done = (call->reply = br_invocation_parse(br_blob_bytes(&call->text), call->why)) != NULL;
    else if (status == 200)
        call->reply = br_invocation_parse(br_blob_bytes(&call->text), call->why); /* most writes have no answer */
    if (!is_done && status != 0)
        (void)br_why(call->why, BRUIT_EIO, "Unexpected response code: %ld (%.700s)%s", status,
                     br_blob_string(&call->text),
                     status == 403 ? ": this command sends the token in CONSUL_HTTP_TOKEN" : "");
    return is_done;
}

bool br_invocation_send(struct br_invocation *call, const char *method, const char *format, ...)
{
    struct br_blob message = BR_BLOB_EMPTY;
    bool is_done = br_invocation_try(call, method);
    BR_BLOB_FORMAT(&message, format);
    if (!is_done)
        (void)br_invocation_fail("%s: %s", br_blob_string(&message), call->why);
    br_blob_release(&message);
    return is_done;
}

void br_invocation_close(struct br_invocation *call)
{
#ifdef BR_HAS_CURL
    if (call->curl != NULL)
        br_curl.easy_cleanup(call->curl);
    br_authorities_forget(&call->authorities);
    br_authorities_forget(&call->certificate_copy);
    br_authorities_forget(&call->key_copy);
#endif
    json_decref(call->reply);
    br_blob_release(&call->target);
    br_blob_release(&call->body);
    br_blob_release(&call->text);
}
