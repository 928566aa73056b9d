/* Sending metrics; see sink.h. */
#include "agent/metrics/sink.h"

#include "base/check.h"
#include "codec/addr.h"
#include "driver/uv/lookup.h"
#include "driver/uv/sock.h"
#include "text/blob.h"
#include "text/why.h"

#include <bruit/error.h>

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

/* Further addresses of the name are ignored. */
#define ADDRS_MAX 32

enum state { CONNECTING, READY, WAITING };

struct br_sink {
    enum br_sink_kind kind;
    enum state state;
    struct br_log *log;
    uv_loop_t *loop;
    char host[258]; /* in brackets, as a seed may have them; empty: the loopback addresses */
    uint16_t port;
    union {
        uv_handle_t any;
        uv_stream_t stream;
        uv_udp_t udp;
        uv_tcp_t tcp;
    } socket;
    uv_timer_t timer; /* until what was gathered leaves, or the next attempt */
    struct br_uv_lookups *lookups; /* NULL unless the name is being looked up */
    uint64_t looked_up_ms;
    uv_connect_t connection;
    uv_write_t write;
    struct bruit_addr addrs[ADDRS_MAX];
    size_t addr_count, tried_count; /* the socket has the last address that was tried */
    struct br_blob waiting;         /* lines */
    struct br_blob writing;         /* those that the socket has */
    bool has_socket, is_writing, has_timer, is_closing;
};

static void begin(struct br_sink *sink);
static void on_flush(uv_timer_t *timer);
static void try_next_address(struct br_sink *sink);

static const char *name_of(const struct br_sink *sink)
{
    return sink->kind == BR_SINK_STATSD ? "statsd" : "statsite";
}

int br_sink_new(struct br_sink **out, enum br_sink_kind kind, const char *addr, uv_loop_t *loop,
                struct br_log *log, char why[BR_WHY_MAX])
{
    char host[256];
    uint16_t port = 0;
    struct br_sink *sink = calloc(1, sizeof *sink);
    if (sink == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    sink->kind = kind;
    sink->log = log;
    sink->loop = loop;
    int error = br_endpoint_parse(addr, host, &port, why);
    if (error == 0)
        error = uv_timer_init(loop, &sink->timer);
    if (error != 0) {
        free(sink);
        return error;
    }
    sink->has_timer = true;
    sink->timer.data = sink;
    if (host[0] != 0)
        (void)snprintf(sink->host, sizeof sink->host, "[%s]", host);
    sink->port = port != 0 ? port : BR_SINK_PORT;
    begin(sink);
    *out = sink;
    return 0;
}

/* ------------------------------------------------------------------ the end */

static void forget_lookup(struct br_sink *sink)
{
    br_uv_lookups_free(sink->lookups);
    sink->lookups = NULL;
}

static void free_if_closed(struct br_sink *sink)
{
    if (!sink->is_closing || sink->has_timer || sink->has_socket || sink->is_writing)
        return;
    br_blob_release(&sink->waiting);
    br_blob_release(&sink->writing);
    free(sink);
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct br_sink *sink = handle->data;
    sink->has_timer = false;
    free_if_closed(sink);
}

static void on_socket_closed(uv_handle_t *handle)
{
    struct br_sink *sink = handle->data;
    sink->has_socket = false;
    if (sink->state == CONNECTING && !sink->is_closing)
        try_next_address(sink);
    free_if_closed(sink);
}

static void close_socket(struct br_sink *sink)
{
    if (sink->has_socket && !uv_is_closing(&sink->socket.any))
        uv_close(&sink->socket.any, on_socket_closed);
}

void br_sink_close(struct br_sink *sink)
{
    if (sink == NULL)
        return;
    if (sink->state == READY)
        on_flush(&sink->timer);
    sink->is_closing = true;
    forget_lookup(sink);
    close_socket(sink);
    uv_close((uv_handle_t *)&sink->timer, on_timer_closed);
}

/* ------------------------------------------------------------------ getting there */

static void on_retry(uv_timer_t *timer)
{
    struct br_sink *sink = timer->data;
    if (sink->has_socket) /* its end is on its way */
        (void)uv_timer_start(timer, on_retry, BR_SINK_FLUSH_MS, 0);
    else
        begin(sink);
}

/* What was gathered meanwhile is lost: it is out of date when there is a connection again. */
static void lost(struct br_sink *sink, const char *what, const char *reason)
{
    if (sink->is_closing || sink->state == WAITING)
        return;
    br_log(sink->log, BRUIT_TRACE_ERROR, "agent", "Error %s %s! Err: %s", what, name_of(sink), reason);
    sink->state = WAITING;
    forget_lookup(sink);
    br_blob_release(&sink->waiting);
    close_socket(sink);
    (void)uv_timer_start(&sink->timer, on_retry, BR_SINK_RETRY_MS, 0);
}

/* Goes on with the next address of the name, as soon as the socket is closed. */
static void reconnect(struct br_sink *sink)
{
    (void)uv_timer_stop(&sink->timer);
    sink->state = CONNECTING;
    close_socket(sink);
}

static void address_failed(struct br_sink *sink, int error)
{
    if (sink->tried_count == sink->addr_count || !sink->has_socket)
        lost(sink, "connecting to", uv_strerror(error));
    else
        reconnect(sink);
}

static void on_connect_timeout(uv_timer_t *timer)
{
    address_failed(timer->data, UV_ETIMEDOUT);
}

static void ready(struct br_sink *sink)
{
    (void)uv_timer_stop(&sink->timer);
    sink->state = READY;
    if (sink->waiting.size > 0)
        (void)uv_timer_start(&sink->timer, on_flush, BR_SINK_FLUSH_MS, 0);
}

/* Whoever collects metrics says nothing: this only learns of the end. */
static void on_room(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    static char nowhere[256];
    (void)handle;
    (void)suggested;
    *out = uv_buf_init(nowhere, sizeof nowhere);
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buffer)
{
    (void)buffer;
    if (size < 0)
        lost(stream->data, "reading from", uv_strerror((int)size));
}

static void on_connected(uv_connect_t *connection, int error)
{
    struct br_sink *sink = connection->data;
    if (error != 0)
        address_failed(sink, error);
    else if (!sink->is_closing && uv_read_start(&sink->socket.stream, on_room, on_read) == 0)
        ready(sink);
}

static int open_socket(struct br_sink *sink, const struct sockaddr *addr)
{
    bool is_udp = sink->kind == BR_SINK_STATSD;
    int error = is_udp ? uv_udp_init(sink->loop, &sink->socket.udp) : uv_tcp_init(sink->loop, &sink->socket.tcp);
    if (error != 0)
        return error;
    sink->has_socket = true;
    sink->socket.any.data = sink;
    if (is_udp) {
        error = uv_udp_connect(&sink->socket.udp, addr);
        if (error == 0)
            ready(sink);
        return error;
    }
    sink->connection.data = sink;
    error = uv_tcp_connect(&sink->connection, &sink->socket.tcp, addr, on_connected);
    uv_os_fd_t fd;
    if (uv_fileno(&sink->socket.any, &fd) == 0)
        br_socket_keep_alive(fd);
    if (sink->tried_count < sink->addr_count)
        (void)uv_timer_start(&sink->timer, on_connect_timeout, BR_SINK_RETRY_MS, 0);
    return error;
}

static void try_next_address(struct br_sink *sink)
{
    union br_sockaddr address;
    BR_ASSERT(sink->tried_count < sink->addr_count);
    (void)br_sockaddr_write(&address, &sink->addrs[sink->tried_count++], AF_UNSPEC); /* fits its own family */
    int error = open_socket(sink, &address.any);
    if (error != 0)
        address_failed(sink, error);
}

/* Has the name left the address in use? A failed lookup says nothing of that, so metrics outlast an outage of DNS. */
static bool has_moved(const struct br_sink *sink)
{
    bool has_address = false;
    for (size_t i = 0; i < sink->lookups->count; i++) {
        const struct br_uv_lookup *found = &sink->lookups->items[i];
        has_address |= found->count > 0 && !found->is_unanswered;
        for (size_t k = 0; k < found->count; k++)
            if (br_addr_equal(&found->addrs[k], &sink->addrs[sink->tried_count - 1]))
                return false;
    }
    return has_address;
}

static void take_addresses(struct br_sink *sink)
{
    sink->addr_count = sink->tried_count = 0;
    for (size_t i = 0; i < sink->lookups->count; i++)
        for (size_t k = 0; k < sink->lookups->items[i].count && sink->addr_count < ADDRS_MAX; k++)
            sink->addrs[sink->addr_count++] = sink->lookups->items[i].addrs[k];
}

static void on_looked_up(void *context)
{
    struct br_sink *sink = context;
    if (sink->has_socket && (sink->state != READY || !has_moved(sink))) {
        forget_lookup(sink);
        return;
    }
    take_addresses(sink);
    if (sink->addr_count == 0) {
        lost(sink, "connecting to", sink->lookups->items[0].reason);
        return;
    }
    forget_lookup(sink);
    if (sink->has_socket)
        reconnect(sink);
    else
        try_next_address(sink);
}

static void look_up(struct br_sink *sink)
{
    static const char *const loopback[] = {"::1", "127.0.0.1"};
    const char *host = sink->host;
    BR_ASSERT(sink->lookups == NULL);
    sink->looked_up_ms = uv_now(sink->loop);
    sink->lookups = host[0] != 0 ? br_uv_lookups_new(&host, 1, sink->port) : br_uv_lookups_new(loopback, 2, sink->port);
    if (sink->lookups == NULL)
        lost(sink, "connecting to", "out of memory");
    else if (!br_uv_lookups_start(sink->lookups, sink->loop, on_looked_up, sink))
        on_looked_up(sink);
}

static void begin(struct br_sink *sink)
{
    BR_ASSERT(!sink->has_socket);
    sink->state = CONNECTING;
    look_up(sink);
}

/* ------------------------------------------------------------------ lines */

static void send_datagram(struct br_sink *sink)
{
    BR_ASSERT(sink->waiting.size <= BR_SINK_DATAGRAM_MAX);
    uv_buf_t buffer = uv_buf_init((char *)sink->waiting.data, (unsigned)sink->waiting.size);
    int size = uv_udp_try_send(&sink->socket.udp, &buffer, 1, NULL);
    if (size == UV_ECONNREFUSED && sink->addr_count > 1) {
        /* The daemon may listen on another address, or start later: try them in a circle. */
        sink->tried_count %= sink->addr_count;
        reconnect(sink);
        return;
    }
    if (size == UV_ECONNREFUSED) /* that was the answer to an earlier datagram, and the daemon may run by now */
        size = uv_udp_try_send(&sink->socket.udp, &buffer, 1, NULL);
    br_blob_release(&sink->waiting);
    if (size < 0 && size != UV_EAGAIN && size != UV_ECONNREFUSED)
        lost(sink, "flushing to", uv_strerror(size));
}

static void on_written(uv_write_t *write, int error)
{
    struct br_sink *sink = write->data;
    sink->is_writing = false;
    br_blob_release(&sink->writing);
    if (error != 0 && error != UV_ECANCELED) /* we cancel a write by closing the socket */
        lost(sink, "writing to", uv_strerror(error));
    else if (sink->waiting.size > 0 && sink->state == READY && !sink->is_closing)
        (void)uv_timer_start(&sink->timer, on_flush, BR_SINK_FLUSH_MS, 0);
    free_if_closed(sink);
}

static void write_stream(struct br_sink *sink)
{
    BR_ASSERT(sink->state == READY);
    if (sink->is_writing)
        return;
    sink->writing = sink->waiting;
    sink->waiting = BR_BLOB_EMPTY;
    sink->write.data = sink;
    uv_buf_t buffer = uv_buf_init((char *)sink->writing.data, (unsigned)sink->writing.size);
    int error = uv_write(&sink->write, &sink->socket.stream, &buffer, 1, on_written);
    sink->is_writing = error == 0;
    if (error == 0)
        return;
    br_blob_release(&sink->writing);
    lost(sink, "writing to", uv_strerror(error));
}

static void on_flush(uv_timer_t *timer)
{
    struct br_sink *sink = timer->data;
    if (sink->state != READY || sink->waiting.size == 0)
        return;
    if (sink->kind == BR_SINK_STATSD)
        send_datagram(sink);
    else
        write_stream(sink);
    /* No error tells us that the name has moved: the old address may be silent, or another program's. */
    if (sink->state == READY && sink->lookups == NULL && uv_now(sink->loop) - sink->looked_up_ms >= BR_SINK_RETRY_MS)
        look_up(sink);
}

static bool has_room(const struct br_sink *sink, size_t size)
{
    size_t max = sink->kind == BR_SINK_STATSD ? BR_SINK_DATAGRAM_MAX : BR_SINK_WAITING_MAX;
    return sink->waiting.size + size <= max;
}

/* These separate the parts of a line. */
static void write_name(char *out, size_t room, const char *name)
{
    size_t i = 0;
    for (; name[i] != 0 && i + 1 < room; i++)
        out[i] = strchr(":|@", name[i]) != NULL ? '_' : name[i];
    out[i] = 0;
}

void br_sink_add(struct br_sink *sink, enum br_metric_kind kind, const char *name, double value)
{
    static const char *const types[] = {"g", "c", "ms"};
    char line[BR_METRICS_NAME_MAX + 400], cleaned[BR_METRICS_NAME_MAX];
    if (sink->is_closing || sink->state == WAITING)
        return;
    write_name(cleaned, sizeof cleaned, name);
    int size = snprintf(line, sizeof line, "%s:%f|%s\n", cleaned, value, types[kind]);
    if (size < 0 || (size_t)size >= sizeof line)
        return;
    if (!has_room(sink, (size_t)size))
        on_flush(&sink->timer);
    if (!has_room(sink, (size_t)size) || sink->state == WAITING)
        return;
    br_blob_add(&sink->waiting, br_bytes(line, (size_t)size));
    if (sink->state == READY && !sink->is_writing && !uv_is_active((uv_handle_t *)&sink->timer))
        (void)uv_timer_start(&sink->timer, on_flush, BR_SINK_FLUSH_MS, 0);
}
