/*
 * The life of an HTTP connection and of its current request. wait.c and stream.c serve WAITING and STREAMING.
 *
 *     from                 to          when
 *     IDLE                 RECEIVING   the headers have come, and the request is admitted
 *     IDLE, RECEIVING      REFUSING    it is not; the body is discarded, since most clients read only after sending
 *     RECEIVING            HANDLING    the body is complete
 *     HANDLING             WAITING     the handler suspends the request
 *     WAITING              RECEIVING   the request was postponed, and its handler is called again
 *     HANDLING, WAITING    STREAMING   the feature begins a stream
 *     HANDLING, REFUSING   ANSWERING   the handler returns; the refused body has ended
 *     WAITING, STREAMING   ANSWERING   the feature or the timeout finishes the request
 *     any                  ABORTED     the client has gone, or reads a stream too slowly
 *     any                  IDLE        the library has completed the request
 */
#include "agent/http/connection.h"

#include "agent/files/shares.h"
#include "agent/http/input.h"
#include "agent/http/target.h"
#include "codec/addr.h"
#include "driver/uv/sock.h"

#include <stdlib.h>

/* A refused body is read up to this size, so that the client gets to see the refusal. */
#define DISCARDED_MAX ((size_t)16 << 20)
/* The same for a client that has the rights for its request, and has only sent too much. */
#define OVERSIZED_MAX ((size_t)1 << 30)

/* After this time in handlers, further requests wait for the next turn, so that the agent keeps answering probes. */
#define TURN_TIME_MAX (10 * BRUIT_MILLISECOND)

/* How long a request without a timeout, such as a query, stays open for a client that may have gone. */
#define DEPARTED_PATIENCE_MS 5000

/* The time for a TLS handshake and the first line of a request. Go's clients allow as much for the handshake. */
#define GREETING_MS 10000

/* A connection beyond the limit stays for this many turns of the library, in which a probe is read and answered. */
#define SURPLUS_TURNS 4

#define STREAMS_MAX 256
#define LINGER_MS 100 /* the time for the library to read the last bytes of a client */

#define TO(state) (1u << BR_HTTP_##state)

static const unsigned transitions[BR_HTTP_ABORTED + 1] = {
    [BR_HTTP_IDLE] = TO(RECEIVING) | TO(REFUSING),
    [BR_HTTP_RECEIVING] = TO(REFUSING) | TO(HANDLING),
    [BR_HTTP_REFUSING] = TO(ANSWERING),
    [BR_HTTP_HANDLING] = TO(WAITING) | TO(STREAMING) | TO(ANSWERING),
    [BR_HTTP_WAITING] = TO(RECEIVING) | TO(STREAMING) | TO(ANSWERING),
    [BR_HTTP_STREAMING] = TO(ANSWERING),
};

static bool is_open_ended(const struct br_http_connection *connection)
{
    return connection->state == BR_HTTP_WAITING || connection->state == BR_HTTP_STREAMING;
}

void br_http_set_state(struct br_http_connection *connection, enum br_http_state state)
{
    struct br_http_stats *stats = &connection->http->stats;
    BR_ASSERT(((transitions[connection->state] | TO(IDLE) | TO(ABORTED)) & 1u << state) != 0);
    if (is_open_ended(connection)) {
        br_list_remove(&connection->request.link);
        (void)uv_timer_stop(&connection->timer);
    }
    stats->waiting = stats->waiting + (state == BR_HTTP_WAITING) - (connection->state == BR_HTTP_WAITING);
    stats->streams = stats->streams + (state == BR_HTTP_STREAMING) - (connection->state == BR_HTTP_STREAMING);
    stats->refused += state == BR_HTTP_REFUSING;
    connection->state = state;
}

void br_http_park(struct br_http_connection *connection)
{
    if (connection->is_parked)
        return;
    connection->is_parked = true;
    br_mhd.suspend_connection(connection->handle);
}

void br_http_unpark(struct br_http_connection *connection)
{
    if (!connection->is_parked)
        return;
    connection->is_parked = false;
    br_mhd.resume_connection(connection->handle);
    br_http_schedule(connection->http);
}

void br_http_abort(struct br_http_connection *connection)
{
    br_http_set_state(connection, BR_HTTP_ABORTED);
    br_blob_release(&connection->backlog);
    (void)shutdown(connection->fd, SHUT_RDWR); /* wakes the library */
    br_http_unpark(connection);
}

/* The library's own timeout starts again with each byte, so a slow sender could stay for ever. */
static void on_arrival_timeout(uv_timer_t *timer)
{
    struct br_http_connection *connection = timer->data;
    if (connection->state == BR_HTTP_RECEIVING || connection->state == BR_HTTP_REFUSING)
        br_http_refuse_directly(connection, 408, "The body did not end in time: check its length or its last chunk");
    br_http_abort(connection);
}

/* The library misses an end of input that arrives together with data. A shutdown makes it read again. */
static void on_linger_timeout(uv_timer_t *timer)
{
    (void)shutdown(((struct br_http_connection *)timer->data)->fd, SHUT_RD);
}

static void call_on_close(struct br_http_request *request)
{
    br_http_fn *on_close = request->on_close;
    request->on_close = NULL;
    if (on_close != NULL)
        on_close(request);
}

/* Frees the current request, and prepares for the next one. */
static void reset_request(struct br_http_connection *connection)
{
    BR_ASSERT(!connection->is_parked);
    br_http_set_state(connection, BR_HTTP_IDLE);
    call_on_close(&connection->request);
    br_blob_release(&connection->target);
    br_blob_release(&connection->key_filter);
    br_blob_release(&connection->request.writable_services);
    br_blob_release(&connection->body);
    br_blob_release(&connection->headers);
    br_blob_release(&connection->backlog);
    br_blob_release(&connection->request.json.out);
    br_blob_release(&connection->pretty.out);
    br_http_answer_release(connection->answer);
    connection->answer = NULL;
    connection->was_postponed = connection->is_stream = false;
    connection->retries_since = 0;
    connection->http->held -= connection->held;
    connection->held = connection->discarded = connection->backlog_sent = connection->static_body.size = 0;
    connection->request = (struct br_http_request){.agent = connection->http->options.agent,
                                                   .rest = "",
                                                   .status = 200,
                                                   .content_type = BR_HTTP_JSON,
                                                   .json.layout = BR_JSON_COMPACT};
    br_list_init(&connection->request.link);
    if (connection->has_departed)
        (void)uv_timer_start(&connection->timer, on_linger_timeout, LINGER_MS, 0);
    else
        (void)uv_timer_start(&connection->timer, on_arrival_timeout, BR_HTTP_IDLE_SECONDS * UINT64_C(1000), 0);
}

/* ------------------------------------------------------------------ connections */

/*
 * A client that sends no more may have gone, or may still read (RFC 9112, section 9.6). So a write gets its answer. A
 * read, which could wait for minutes, gets what is known now.
 */
static void shorten_wait(struct br_http_connection *connection)
{
    bool is_read = connection->request.method == BR_HTTP_GET || connection->request.method == BR_HTTP_HEAD;
    if (is_read && connection->state == BR_HTTP_STREAMING)
        br_http_abort(connection);
    else if ((is_read || connection->request.route->is_long_poll) && connection->on_timeout != NULL)
        (void)uv_timer_start(&connection->timer, br_http_on_timeout, 0, 0);
    else if (connection->on_timeout == NULL || connection->state == BR_HTTP_STREAMING)
        (void)uv_timer_start(&connection->timer, on_arrival_timeout, DEPARTED_PATIENCE_MS, 0);
}

/* The library does not watch a suspended connection. */
static void on_departure(uv_poll_t *poll, int status, int events)
{
    struct br_http_connection *connection = poll->data;
    (void)events;
    (void)uv_poll_stop(poll);
    connection->has_departed = true;
    if (status != 0)
        br_http_abort(connection);
    else if (is_open_ended(connection))
        shorten_wait(connection);
    else
        (void)uv_timer_start(&connection->timer, on_linger_timeout, LINGER_MS, 0);
}

static void enlist_connection(struct br_http *http, struct br_http_connection *connection)
{
    /* Other hosts cannot take the places that local services need for their heartbeats. */
    size_t reserved = br_addr_is_loopback(&connection->peer) ? 0 : http->connections_max / 4;
    connection->is_surplus =
        http->stats.connections >= http->connections_max - reserved || br_files_is_reserved(connection->fd);
    br_list_push_back(connection->is_surplus ? &http->surplus : &http->connections, &connection->link);
    connection->first_turn = http->turn_count;
    http->stats.connections += !connection->is_surplus;
    http->surplus_count += connection->is_surplus;
}

bool br_http_shed_surplus(struct br_http *http)
{
    for (; http->surplus_count > http->surplus_max; http->surplus_count--) {
        struct br_http_connection *oldest = BR_LIST_OF(http->surplus.next, struct br_http_connection, link);
        if (http->turn_count - oldest->first_turn < SURPLUS_TURNS)
            return true;
        br_list_remove(&oldest->link);
        if (oldest->state != BR_HTTP_ANSWERING && oldest->tls == NULL)
            br_http_refuse_surplus(http, oldest->fd);
        br_http_abort(oldest);
    }
    return false;
}

/* Gives an HTTPS connection the newest credentials. Without them its handshake fails. */
static void begin_greeting(struct br_http_connection *connection)
{
    void *const *session = br_mhd.get_connection_info(connection->handle, BR_MHD_CONNECTION_INFO_GNUTLS_SESSION);
    if (session == NULL || *session == NULL)
        return;
    connection->session = *session;
    connection->tls = br_tls_attach(connection->http->options.tls, *session);
    br_http_observe_handshake(connection);
    connection->is_greeting = true;
    connection->http->greeting_count++;
    (void)uv_timer_start(&connection->timer, on_arrival_timeout, connection->tls != NULL ? GREETING_MS : 0, 0);
}

static void end_greeting(struct br_http_connection *connection)
{
    connection->http->greeting_count -= connection->is_greeting;
    connection->is_greeting = false;
}

static struct br_http_connection *open_connection(struct br_http *http, struct MHD_Connection *handle, size_t head_max)
{
    union br_sockaddr name = {.any.sa_family = AF_UNSPEC};
    int fd = *(const int *)br_mhd.get_connection_info(handle, BR_MHD_CONNECTION_INFO_CONNECTION_FD);
    struct br_http_connection *connection = calloc(1, sizeof *connection);
    if (connection == NULL || uv_poll_init(http->library_timer.loop, &connection->departure_poll, fd) != 0) {
        free(connection);
        return NULL;
    }
    connection->http = http;
    connection->handle = handle;
    connection->fd = fd;
    connection->head_max = head_max;
    (void)getpeername(fd, &name.any, &(socklen_t){sizeof name});
    (void)br_sockaddr_read(&connection->peer, &name); /* an empty address is not loopback */
    if (name.any.sa_family == AF_UNIX)
        connection->peer = (struct bruit_addr){.ip = {127, 0, 0, 1}, .size = 4};
    (void)uv_timer_init(http->library_timer.loop, &connection->timer);
    connection->timer.data = connection->departure_poll.data = connection;
    (void)uv_poll_start(&connection->departure_poll, UV_DISCONNECT, on_departure);
    reset_request(connection);
    begin_greeting(connection);
    enlist_connection(http, connection);
    return connection;
}

static void on_connection_handle_closed(uv_handle_t *handle)
{
    struct br_http_connection *connection = handle->data;
    handle->data = NULL;
    if (connection->timer.data != NULL || connection->departure_poll.data != NULL)
        return;
    br_tls_release(connection->tls); /* the library has freed the session by now */
    free(connection);
}

/* The library calls this after it has taken a socket, and before it closes it. */
void br_http_on_connection(void *daemon, struct MHD_Connection *handle, void **context, int event)
{
    struct br_http_connection *connection = *context;
    struct br_http_daemon *holder = daemon;
    struct br_http *http = holder->http;
    size_t step = event == BR_MHD_CONNECTION_NOTIFY_STARTED ? 1 : (size_t)-1;
    http->library_count += step;
    holder->count += step;
    if (event == BR_MHD_CONNECTION_NOTIFY_STARTED) {
        *context = open_connection(http, handle, holder->head_max);
    } else if (connection != NULL) {
        end_greeting(connection);
        reset_request(connection);
        http->stats.connections -= !connection->is_surplus;
        http->surplus_count -= connection->is_surplus && !br_list_is_empty(&connection->link);
        br_list_remove(&connection->link);
        uv_close((uv_handle_t *)&connection->departure_poll, on_connection_handle_closed);
        uv_close((uv_handle_t *)&connection->timer, on_connection_handle_closed);
    }
}

void br_http_cancel(struct br_http_connection *connection, struct br_http_refusal refusal)
{
    if (connection->state == BR_HTTP_WAITING || connection->state == BR_HTTP_RECEIVING)
        br_http_fail(&connection->request, refusal.status, "%s", refusal.reason);
    if (connection->state == BR_HTTP_RECEIVING)
        br_http_set_state(connection, BR_HTTP_REFUSING);
    br_http_finish(&connection->request);
    call_on_close(&connection->request);
}

/* The handler of such a request has run, and only the confirmation is missing. */
static bool is_waiting_write(const struct br_http_connection *connection)
{
    return connection->state == BR_HTTP_WAITING && connection->request.method != BR_HTTP_GET &&
           connection->request.method != BR_HTTP_HEAD;
}

void br_http_cancel_at_end(struct br_http_connection *connection)
{
    static const struct br_http_refusal unconfirmed = {
        .status = 500,
        .reason = "The agent is shutting down, and cannot confirm this request: it may have taken effect"};
    br_http_cancel(connection, is_waiting_write(connection) ? unconfirmed : BR_HTTP_SHUTDOWN);
}

void br_http_expel(struct br_http_connection *connection)
{
    if (connection->state != BR_HTTP_ANSWERING && !is_waiting_write(connection))
        br_http_abort(connection);
}

/* ------------------------------------------------------------------ requests */

void *br_http_on_target(void *server, const char *target, struct MHD_Connection *handle)
{
    struct br_http_connection *connection =
        *(void *const *)br_mhd.get_connection_info(handle, BR_MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    ((struct br_http *)server)->stats.requests++;
    if (connection != NULL && connection->is_greeting) {
        end_greeting(connection);
        (void)uv_timer_start(&connection->timer, on_arrival_timeout, BR_HTTP_IDLE_SECONDS * UINT64_C(1000), 0);
    }
    if (connection != NULL && target != NULL && !br_http_admit_target(connection, target)) {
        br_http_abort(connection);
    } else if (connection != NULL && target != NULL) {
        br_blob_release(&connection->target);
        (void)br_http_target_parse(&connection->target, target); /* br_http_admit() refuses an empty target */
        /* We read no cookies. libmicrohttpd 0.9 copies the first such header, which would halve its room. */
        (void)br_mhd.set_connection_value(handle, BR_MHD_HEADER_KIND, "Cookie", "");
    }
    return connection;
}

/* The library answers only after the body, or closes without reading it, which makes the client's sending fail. */
static void answer_before_body(struct br_http_connection *connection)
{
    br_http_refuse_directly(connection, connection->request.status, br_blob_string(&connection->request.json.out));
    connection->is_answered = true;
}

/* What has come of a refused body is freed at once, or it would make the agent refuse the other bodies too. */
static void refuse_body(struct br_http_connection *connection)
{
    br_http_set_state(connection, BR_HTTP_REFUSING);
    connection->discarded += connection->body.size;
    connection->http->held -= connection->held;
    connection->held = 0;
    br_blob_release(&connection->body);
}

static int receive_headers(struct br_http_connection *connection, const char *method, const char *version)
{
    const char *length = br_http_header(&connection->request, "Content-Length");
    uint64_t size = length == NULL ? 0 : strtoull(length, NULL, 10);
    bool waits = br_http_header(&connection->request, "Expect") != NULL;
    connection->has_rights = br_http_admit(connection, method, version);
    bool is_admitted = connection->has_rights && br_http_admit_body(connection, size);
    br_http_set_state(connection, is_admitted ? BR_HTTP_RECEIVING : BR_HTTP_REFUSING);
    if (is_admitted || (size <= DISCARDED_MAX && !waits))
        return BR_MHD_YES;
    if (connection->has_rights && !waits && size <= OVERSIZED_MAX) {
        answer_before_body(connection);
        return BR_MHD_YES;
    }
    br_http_set_state(connection, BR_HTTP_ANSWERING);
    return br_http_queue_answer(connection);
}

/* If it returns false, the answer is written. */
static bool keep_body(struct br_http_connection *connection, struct bruit_bytes piece)
{
    if (!br_http_admit_body(connection, piece.size))
        return false;
    if (connection->request.route->take_body != NULL)
        return connection->request.route->take_body(&connection->request, piece);
    br_blob_add(&connection->body, piece);
    connection->held += piece.size;
    connection->http->held += piece.size;
    return true;
}

static int receive_body(struct br_http_connection *connection, struct bruit_bytes piece)
{
    if (connection->state == BR_HTTP_RECEIVING && !keep_body(connection, piece))
        refuse_body(connection);
    /* A body without a length may never end. */
    if (connection->state == BR_HTTP_REFUSING && !connection->is_answered &&
        connection->body.size + connection->discarded + piece.size > BR_HTTP_BODY_MAX &&
        br_http_header(&connection->request, "Content-Length") == NULL)
        answer_before_body(connection);
    if (connection->state != BR_HTTP_RECEIVING)
        connection->discarded += piece.size;
    size_t discarded_max = connection->has_rights ? OVERSIZED_MAX : DISCARDED_MAX;
    return connection->body.failed || connection->discarded > discarded_max ? BR_MHD_NO : BR_MHD_YES;
}

static void handle_request(struct br_http_connection *connection)
{
    struct br_http_request *request = &connection->request;
    const struct br_access *access = connection->http->options.access;
    bool is_audited =
        request->method != BR_HTTP_GET && request->method != BR_HTTP_HEAD && access != NULL && access->audit != NULL;
    if (is_audited)
        access->audit->begin_route(request);
    request->route->handle(request);
    if (is_audited)
        access->audit->end(request->agent, request->status < 300 && !br_http_is_postponed(connection));
}

static void call_handler(struct br_http_connection *connection)
{
    struct br_http_request *request = &connection->request;
    struct br_http *http = connection->http;
    br_http_set_state(connection, BR_HTTP_HANDLING);
    (void)uv_timer_stop(&connection->timer);
    request->body = connection->body.size == 0 ? br_bytes_string("") : br_blob_bytes(&connection->body);
    bruit_time start = uv_hrtime();
    if (br_http_check_body(request))
        handle_request(connection);
    http->turn_spent += uv_hrtime() - start;
    request->body = br_bytes_string("");
    if (connection->state != BR_HTTP_WAITING) /* a postponed request comes to its handler again */
        br_blob_release(&connection->body);
    if (request->method != BR_HTTP_GET && request->method != BR_HTTP_HEAD)
        http->options.after_write(http->options.agent);
    if (http->closing_handles > 0)
        br_http_cancel_at_end(connection);
    if (connection->has_departed && is_open_ended(connection))
        shorten_wait(connection);
    if (connection->state == BR_HTTP_STREAMING && http->stats.streams > STREAMS_MAX) {
        br_http_fail(request, 429, "This agent serves at most %d event streams: close some", STREAMS_MAX);
        br_http_finish(request);
    }
}

/* The library calls this after the headers, for each piece of the body, after the body, and after a suspension. */
int br_http_on_request(void *server, struct MHD_Connection *handle, const char *path, const char *method,
                       const char *version, const char *data, size_t *size, void **context)
{
    struct br_http_connection *connection = *context;
    struct bruit_bytes piece = br_bytes(data, *size);
    (void)path;
    if (connection == NULL)
        return BR_MHD_NO;
    BR_ASSERT(connection->http == server && connection->handle == handle);
    if (connection->state == BR_HTTP_IDLE)
        return receive_headers(connection, method, version);
    *size = 0;
    if (piece.size > 0)
        return receive_body(connection, piece);
    if (connection->is_answered)
        return BR_MHD_NO;
    if (connection->state == BR_HTTP_RECEIVING && connection->http->turn_spent > TURN_TIME_MAX) {
        br_http_park(connection);
        br_http_unpark(connection); /* takes effect in the next turn */
        return BR_MHD_YES;
    }
    if (connection->state == BR_HTTP_RECEIVING)
        call_handler(connection);
    if (connection->state == BR_HTTP_HANDLING || connection->state == BR_HTTP_REFUSING)
        br_http_set_state(connection, BR_HTTP_ANSWERING);
    if (connection->state != BR_HTTP_WAITING)
        return connection->state == BR_HTTP_ABORTED ? BR_MHD_NO : br_http_queue_answer(connection);
    br_http_park(connection);
    return BR_MHD_YES;
}

void br_http_on_completed(void *server, struct MHD_Connection *handle, void **context, int reason)
{
    (void)server;
    (void)handle;
    (void)reason;
    if (*context != NULL)
        reset_request(*context);
}

void br_http_finish(struct br_http_request *request)
{
    struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    if (!is_open_ended(connection))
        return;
    br_http_set_state(connection, BR_HTTP_ANSWERING);
    br_http_unpark(connection);
}
