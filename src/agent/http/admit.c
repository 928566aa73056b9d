/* What happens between the headers of a request and its handler: routing, rights and limits. */
#include "agent/http/connection.h"

#include "agent/access/writable.h"
#include "agent/http/input.h"
#include "agent/http/scope.h"
#include "agent/http/target.h"
#include "codec/addr.h"

#include <strings.h>

#define SURPLUS_TEXT                                                                                  \
    "Too many connections: this agent serves %zu at most, and keeps a quarter of them for loopback. " \
    "Close some, ask another agent, or raise its limit of open files (ulimit -Hn)"

#define PARAMS_MAX 64
#define SMALL_BODY_MAX 8192

/* In the order of the bits of enum br_http_method. */
static const char method_names[][7] = {"GET", "PUT", "POST", "DELETE", "HEAD"};
#define METHOD_COUNT (sizeof method_names / sizeof method_names[0])

static unsigned parse_method(const char *name)
{
    for (unsigned i = 0; i < METHOD_COUNT; i++)
        if (strcmp(name, method_names[i]) == 0)
            return 1u << i;
    return 0;
}

/* Nearly all routes and requests have it, and each request visits each route. */
static bool has_api_prefix(const char *path)
{
    return path[0] == '/' && path[1] == 'v' && path[2] == '1' && path[3] == '/';
}

/* How well a route's pattern matches: 0 not at all, else more for a longer prefix, and most for the whole path. */
static size_t match_path(const char *pattern, const char *path, bool is_api_path)
{
    size_t size = is_api_path && has_api_prefix(pattern) ? strlen("/v1/") : 0;
    while (pattern[size] == path[size] && path[size] != 0)
        size++;
    if (pattern[size] == 0 && size > 0 && pattern[size - 1] == '*') /* the path has a '*' in that place too */
        size--;
    return pattern[size] == '*' ? size + 1 : pattern[size] == path[size] ? SIZE_MAX : 0;
}

/*
 * Sets the request's route if there is one for its path and method, and `*of_path` if there is one for its path.
 * Returns all methods that the path has.
 */
static unsigned find_route(struct br_http_connection *connection, unsigned method, const struct br_http_route **of_path)
{
    const struct br_http_options *options = &connection->http->options;
    struct br_http_request *request = &connection->request;
    const char *path = (const char *)connection->target.data;
    unsigned methods = 0;
    size_t best = 1;
    bool is_api_path = has_api_prefix(path);
    BR_ASSERT(request->route == NULL);
    for (size_t i = 0; i < options->group_count; i++) {
        for (const struct br_http_route *route = options->groups[i].routes; route->path != NULL; route++) {
            size_t score = match_path(route->path, path, is_api_path);
            if (score < best)
                continue;
            if (score > best) {
                request->route = NULL;
                methods = 0;
            }
            best = score;
            methods |= route->methods;
            if (request->route != NULL && (route->methods & method) == 0)
                continue;
            *of_path = route;
            request->state = options->groups[i].state;
            request->rest = score == SIZE_MAX ? "" : path + score - 1;
            if ((route->methods & method) == 0)
                continue;
            request->route = route;
            request->method = (enum br_http_method)method;
        }
    }
    return methods;
}

/* Consul leads /v1/kv to /v1/kv/. A 404 would tell the client that there are no keys. */
static bool lacks_final_slash(const struct br_http_connection *connection)
{
    const struct br_http_options *options = &connection->http->options;
    const char *path = (const char *)connection->target.data;
    size_t size = strlen(path);
    bool has_children = false;
    for (size_t i = 0; i < options->group_count && has_api_prefix(path); i++) {
        for (const struct br_http_route *route = options->groups[i].routes; route->path != NULL; route++) {
            if (strcmp(route->path, path) == 0)
                return false;
            has_children |= strncmp(route->path, path, size) == 0 && strcmp(route->path + size, "/*") == 0 &&
                            !br_http_is_own_route(route);
        }
    }
    return has_children;
}

/* The key or topic of a request, as its handler will read it. */
static const char *name_for_rule(const struct br_http_request *request)
{
    const char *param = request->route->rule.name;
    return request->rest[0] != 0 || param == NULL ? request->rest : br_http_param(request, param);
}

bool br_http_lists_keys(const struct br_http_request *request)
{
    return br_http_param(request, "recurse") != NULL || br_http_param(request, "keys") != NULL;
}

static enum br_right right_for_rule(const struct br_http_request *request)
{
    enum br_right right = request->route->rule.right;
    return right == BR_BROWSE_KEYS && !br_http_lists_keys(request) ? BR_READ_KEY : right;
}

static struct br_http_attempt describe_attempt(const struct br_http_connection *connection)
{
    const struct br_http_request *request = &connection->request;
    return (struct br_http_attempt){.peer = connection->peer,
                                    .is_tls = connection->tls != NULL,
                                    .is_certified = connection->tls != NULL && br_tls_verifies_clients(connection->tls),
                                    .is_from_check = connection->is_from_check,
                                    .method = request->route != NULL ? request->method : 0,
                                    .is_public = request->route != NULL && request->route->is_public,
                                    .takes_any_type = request->route != NULL && request->route->takes_any_type,
                                    .right = request->route != NULL ? right_for_rule(request) : BR_WRITE_ALL,
                                    .name = request->route != NULL ? name_for_rule(request) : NULL,
                                    .host = br_http_header(request, "Host"),
                                    .origin = br_http_header(request, "Origin"),
                                    .fetch_site = br_http_header(request, "Sec-Fetch-Site"),
                                    .fetch_mode = br_http_header(request, "Sec-Fetch-Mode"),
                                    .user_agent = br_http_header(request, "User-Agent"),
                                    .language = br_http_header(request, "Accept-Language"),
                                    .content_type = br_http_header(request, "Content-Type"),
                                    .token_header = br_http_header(request, "X-Consul-Token"),
                                    .token_param = br_http_param(request, "token"),
                                    .authorization = br_http_header(request, "Authorization")};
}

/* Answers OPTIONS, or a method that the path does not have. */
static void answer_with_methods(struct br_http_request *request, const char *method, unsigned methods)
{
    struct br_blob names = BR_BLOB_EMPTY;
    for (unsigned i = 0; i < METHOD_COUNT; i++)
        if ((methods & 1u << i) != 0)
            br_blob_printf(&names, ",%s", method_names[i]);
    br_http_add_header(request, "Allow", "OPTIONS%s", br_blob_string(&names));
    br_blob_release(&names);
    if (strcmp(method, "OPTIONS") != 0)
        br_http_fail(request, 405, "method %.20s not allowed", method);
}

static void send_refusal(int fd, void *session, unsigned status, const char *text)
{
    char answer[512];
    int size = snprintf(answer, sizeof answer,
                        "HTTP/1.1 %u Refused\r\nConnection: close\r\nContent-Type: " BR_HTTP_TEXT
                        "\r\nContent-Length: %zu\r\n\r\n%.300s",
                        status, strnlen(text, 300), text);
    if (session != NULL)
        br_tls_send(session, br_bytes(answer, (size_t)size));
    else
        (void)send(fd, answer, (size_t)size, MSG_NOSIGNAL | MSG_DONTWAIT); /* the client may have gone */
    (void)shutdown(fd, SHUT_WR);
}

void br_http_refuse_directly(const struct br_http_connection *connection, unsigned status, const char *text)
{
    send_refusal(connection->fd, connection->session, status, text);
}

void br_http_refuse_surplus(const struct br_http *http, int fd)
{
    char text[200];
    (void)snprintf(text, sizeof text, SURPLUS_TEXT, http->connections_max);
    send_refusal(fd, NULL, 429, text);
}

static const char *advise_on_room(const struct br_http_connection *connection)
{
    return connection->head_max < BR_HTTP_HEAD_MAX ? ". A new connection for plain HTTP takes 64 KiB" : "";
}

/* If parameters fill its memory, libmicrohttpd 0.9.75 neither answers nor closes. So this answers before it. */
bool br_http_admit_target(const struct br_http_connection *connection, const char *target)
{
    char text[160];
    size_t size = 0, count = 1;
    for (; target[size] != 0; size++)
        count += target[size] == '&';
    if (size <= connection->head_max && count <= PARAMS_MAX)
        return true;
    (void)snprintf(text, sizeof text, "A URL may have %zu bytes and %d parameters%s", connection->head_max, PARAMS_MAX,
                   advise_on_room(connection));
    br_http_refuse_directly(connection, 414, text);
    connection->http->stats.refused++;
    return false;
}

struct head_survey {
    unsigned host_count;
    const char *length; /* the first Content-Length, or NULL */
    bool has_other_length, has_encoding, has_blank_in_name;
};

/* Also cuts the blanks off the end of a value, which are no part of it (RFC 9110, section 5.5). */
static int survey_header(void *context, int kind, const char *name, char *value)
{
    struct head_survey *survey = context;
    (void)kind;
    for (size_t size = value == NULL ? 0 : strlen(value); size > 0 && strchr(" \t", value[size - 1]) != NULL;)
        value[--size] = 0;
    survey->host_count += strcasecmp(name, "Host") == 0;
    survey->has_encoding |= strcasecmp(name, "Transfer-Encoding") == 0;
    survey->has_blank_in_name |= strpbrk(name, " \t") != NULL;
    if (value != NULL && strcasecmp(name, "Content-Length") == 0) {
        survey->has_other_length |= survey->length != NULL && strcmp(survey->length, value) != 0;
        survey->length = value;
    }
    return BR_MHD_YES;
}

/* A proxy could read such a request differently (RFC 9112, sections 3.2, 5.1, 6.3). libmicrohttpd 0.9.75 takes it. */
static const char *find_ambiguity(const struct br_http_connection *connection, const char *version)
{
    struct head_survey survey = {.length = NULL};
    (void)br_mhd.get_connection_values(connection->handle, BR_MHD_HEADER_KIND, survey_header, &survey);
    if (survey.has_blank_in_name)
        return "The name of a header must have no blank";
    if (survey.host_count > 1 || (survey.host_count == 0 && strcmp(version, "HTTP/1.0") != 0))
        return "A request needs exactly one Host header";
    if (survey.has_other_length || (survey.length != NULL && survey.has_encoding))
        return "Send either one Content-Length or Transfer-Encoding";
    return NULL;
}

/* The checks that do not depend on the route. */
static bool admit_head(struct br_http_connection *connection, const char *version)
{
    const char *ambiguity = find_ambiguity(connection, version);
    struct br_http_request *request = &connection->request;
    const size_t *size = br_mhd.get_connection_info(connection->handle, BR_MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    if (connection->http->closing_handles > 0)
        br_http_fail(request, BR_HTTP_SHUTDOWN.status, "%s", BR_HTTP_SHUTDOWN.reason);
    else if (connection->tls != NULL && !br_tls_has_same_clients(connection->tls, connection->http->options.tls))
        br_http_fail(request, 503, "The authorities for client certificates have changed: connect again");
    else if (size != NULL && *size > connection->head_max)
        br_http_fail(request, 431,
                     "The URL and the headers may have %zu bytes in all: shorten them, or clear cookies%s",
                     connection->head_max, advise_on_room(connection));
    else if (ambiguity != NULL)
        br_http_fail(request, 400, "%s", ambiguity);
    else if (connection->target.size == 0)
        br_http_fail(request, 400,
                     "Invalid URL: %% needs two hexadecimal digits other than 00; write %% itself as %%25");
    else
        return true;
    br_http_add_header(request, "Connection", "close");
    return false;
}

/*
 * Probes use the public routes, which never wait. A supervisor restarts an agent that refuses its probe, and the same
 * clients would then fill the next one.
 */
static bool admit_surplus(struct br_http_connection *connection, const struct br_http_attempt *attempt)
{
    br_http_add_header(&connection->request, "Connection", "close");
    if (!attempt->is_public)
        br_http_fail(&connection->request, 429, SURPLUS_TEXT, connection->http->connections_max);
    return attempt->is_public;
}

/* Keys, topics, IDs and names may contain "//", and must stay within reach. */
static bool ends_in_literal_name(const struct br_http_request *request, const struct br_http_route *route)
{
    return strcmp(route->path, "/v1/kv/*") == 0 || br_http_is_own_route(route) ||
           (strncmp(route->path, "/v1/agent/", 10) == 0 && request->rest[0] != '/') ||
           (route->names_stored != NULL && route->names_stored(request));
}

/* The web page and "bruit consul" first ask without a token, which is not worth a line. */
static void log_unknown_token(const struct br_http_connection *connection, const struct br_http_attempt *attempt)
{
    bool has_token = attempt->token_header != NULL || attempt->token_param != NULL || attempt->authorization != NULL;
    if (has_token && br_http_guard_token(&connection->http->guard, attempt) == NULL)
        br_access_log_stranger(connection->http->options.access, "HTTP",
                               BR_ADDR_TEXT(br_http_peer(&connection->request)));
}

static bool admit_list(struct br_http_connection *connection, const struct br_http_attempt *attempt)
{
    const struct br_token *token = br_http_guard_token(&connection->http->guard, attempt);
    struct bruit_bytes prefix = br_bytes_string(attempt->name);
    BR_ASSERT(connection->key_filter.size == 0);
    if (br_token_allows(token, BR_READ_KEY, prefix, (char[BR_WHY_MAX]){0}))
        return true;
    br_token_keys_within(token, prefix, &connection->key_filter);
    BR_ASSERT(connection->key_filter.failed || connection->key_filter.size > 0);
    if (connection->key_filter.failed)
        br_http_fail(&connection->request, 503, "This agent is out of memory");
    return !connection->key_filter.failed;
}

struct bruit_bytes br_http_key_filter(const struct br_http_request *request)
{
    return br_blob_bytes(&BR_HTTP_CONNECTION_OF(request)->key_filter);
}

bool br_http_admit(struct br_http_connection *connection, const char *method, const char *version)
{
    struct br_http_request *request = &connection->request;
    struct br_http_guard *guard = &connection->http->guard;
    BR_ASSERT(connection->state == BR_HTTP_IDLE);
    connection->is_from_check |= br_http_header(request, BR_HTTP_CHECK_HEADER) != NULL;
    if (!admit_head(connection, version))
        return false;
    const struct br_http_route *of_path = NULL;
    unsigned methods = find_route(connection, parse_method(method), &of_path);
    struct br_http_attempt attempt = describe_attempt(connection);
    if (connection->is_surplus && !admit_surplus(connection, &attempt))
        return false;
    struct br_http_refusal refusal = br_http_guard_check(guard, &attempt);
    if (refusal.status != 0)
        attempt.method = 0; /* or a foreign page could use up the writes of local services */
    if (!br_http_guard_charge(guard, &attempt, uv_now(connection->timer.loop) * BRUIT_MILLISECOND)) {
        br_http_add_header(request, "Retry-After", "1");
        br_http_fail(request, 429, "Too many requests: one address may make %d reads or %d writes a second",
                     BR_HTTP_RATE, BR_HTTP_RATE / BR_HTTP_WRITE_COST);
    } else if (refusal.lacks_right) {
        br_http_deny(request, refusal.reason);
    } else if (refusal.status == 503) {
        br_http_add_header(request, "Retry-After", "1");
        br_http_fail(request, refusal.status, "%s", refusal.reason);
    } else if (refusal.status != 0) {
        log_unknown_token(connection, &attempt);
        br_http_fail(request, refusal.status, "%s", refusal.reason);
    } else if (br_http_has_unclean_path(request) && (of_path == NULL || !ends_in_literal_name(request, of_path))) {
        br_http_redirect_to_clean_path(request);
    } else if (request->route == NULL && lacks_final_slash(connection)) {
        br_http_redirect_to_final_slash(request);
    } else if (methods == 0) {
        br_http_fail(request, 404,
                     "Invalid URL path: this agent has no such endpoint; those of the API begin with /v1/");
    } else if (request->route == NULL) {
        answer_with_methods(request, method, methods);
    } else if (request->method != BR_HTTP_GET && request->method != BR_HTTP_HEAD) {
        return br_http_check_scope(request) && br_http_check_params(request); /* here, so that no route can forget */
    } else if (br_http_check_params(request)) {
        if (attempt.right == BR_READ_SERVICES && br_http_guard_takes_writes(guard, &attempt.peer))
            br_writable_of_token(&request->writable_services, refusal.token);
        return attempt.right != BR_BROWSE_KEYS || admit_list(connection, &attempt);
    }
    return false;
}

/* Small bodies always pass: heartbeats and the probes of load balancers must not fail because of slow readers. */
static bool admit_to_memory(struct br_http_connection *connection, uint64_t size)
{
    if (size <= SMALL_BODY_MAX || connection->http->held <= BR_HTTP_HELD_MAX)
        return true;
    connection->http->stats.short_at_ms = uv_now(connection->timer.loop);
    br_http_fail(&connection->request, 503, "This agent holds %zu MiB for slow clients: try again later",
                 BR_HTTP_HELD_MAX >> 20);
    return false;
}

bool br_http_admit_body(struct br_http_connection *connection, uint64_t size)
{
    const struct br_http_route *route = connection->request.route;
    size_t limit = route != NULL && route->body_max != 0 ? route->body_max : BR_HTTP_BODY_MAX;
    if (size <= limit - connection->body.size)
        return admit_to_memory(connection, connection->body.size + size);
    br_http_fail(&connection->request, 413, "Request body too large: the limit is %zu bytes", limit);
    return false;
}

struct bruit_addr br_http_peer(const struct br_http_request *request)
{
    return br_addr_unmapped(&BR_HTTP_CONNECTION_OF(request)->peer);
}

const struct br_token *br_http_token(const struct br_http_request *request)
{
    const struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    if (connection->http == NULL) /* the agent asks itself */
        return &br_token_unasked;
    struct br_http_attempt attempt = describe_attempt(connection);
    const struct br_token *token = br_http_guard_token(&connection->http->guard, &attempt);
    BR_ASSERT(token != NULL); /* a reload ends the requests of a removed token */
    return token;
}

void br_http_deny(struct br_http_request *request, const char *why)
{
    char route[80];
    (void)snprintf(route, sizeof route, "%s %s", method_names[__builtin_ctz(request->method)], request->route->path);
    br_access_log_refusal(BR_HTTP_CONNECTION_OF(request)->http->options.access, route,
                          BR_ADDR_TEXT(br_http_peer(request)), why);
    br_http_fail(request, 403, "%s", why);
}

bool br_http_is_trusted(const struct br_http_request *request)
{
    const struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    struct br_http_attempt attempt = describe_attempt(connection);
    return br_http_guard_trusts(&connection->http->guard, &attempt);
}

bool br_http_takes_writes(const struct br_http_request *request)
{
    const struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    return br_http_guard_takes_writes(&connection->http->guard, &connection->peer);
}

void br_http_limit_answer(struct br_http_request *request)
{
    bool is_read = request->method == BR_HTTP_GET || request->method == BR_HTTP_HEAD;
    /* The request has been served by now, and 503 would promise that it has changed nothing. */
    if (!admit_to_memory(BR_HTTP_CONNECTION_OF(request), request->json.out.size) && !is_read)
        br_http_fail(request, 500, "The request has taken effect, but slow clients hold the memory for its answer");
}

/* The answer that the request waits for has the credentials of the services that its token could write at first. */
static struct br_http_refusal readmit_writer(const struct br_http_request *request, struct br_http_refusal refusal)
{
    const struct br_blob *writable = &request->writable_services;
    struct bruit_bytes scope;
    for (size_t at = 0; at < writable->size && refusal.status == 0; at += scope.size + 1) {
        scope = br_bytes_string((const char *)writable->data + at);
        if (!br_token_allows(refusal.token, BR_WRITE_SERVICE, scope, (char[BR_WHY_MAX]){0}))
            return (struct br_http_refusal){.status = 503,
                                            .reason = "The scopes of this token have changed: ask again"};
    }
    return refusal;
}

struct br_http_refusal br_http_readmit(struct br_http_connection *connection)
{
    if (connection->state != BR_HTTP_RECEIVING && connection->state != BR_HTTP_WAITING &&
        connection->state != BR_HTTP_STREAMING)
        return (struct br_http_refusal){.status = 0};
    struct br_http_attempt attempt = describe_attempt(connection);
    struct br_http_refusal refusal = {.status = 0};
    if (attempt.right == BR_BROWSE_KEYS) /* the token must still read all that the answer will show */
        attempt.right = BR_READ_KEY;
    if (connection->key_filter.size == 0)
        return readmit_writer(&connection->request, br_http_guard_check(&connection->http->guard, &attempt));
    for (size_t at = 0; at < connection->key_filter.size && refusal.status == 0; at += strlen(attempt.name) + 1) {
        attempt.name = (const char *)connection->key_filter.data + at;
        refusal = br_http_guard_check(&connection->http->guard, &attempt);
    }
    return refusal;
}
