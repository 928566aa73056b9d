/* One query to one recursor; see exchange.h. */
#include "agent/dns/exchange.h"

#include "agent/dns/answer.h"
#include "agent/dns/stream.h"
#include "agent/files/shares.h"
#include "base/check.h"
#include "driver/uv/sock.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

struct br_dns_exchange {
    struct br_dns_exchange_options options;
    int fd;
    uv_poll_t poll;
    uv_timer_t timer;
    struct br_blob buffer; /* the rest of the query while it is sent, and then the response */
    uint8_t query[];
};

static void on_exchange_handle_closed(uv_handle_t *handle)
{
    struct br_dns_exchange *exchange = handle->data;
    if (handle->type == UV_POLL) {
        uv_close((uv_handle_t *)&exchange->timer, on_exchange_handle_closed);
        return;
    }
    br_blob_release(&exchange->buffer);
    free(exchange);
}

void br_dns_exchange_cancel(struct br_dns_exchange *exchange)
{
    BR_ASSERT(!uv_is_closing((uv_handle_t *)&exchange->poll));
    (void)uv_timer_stop(&exchange->timer);
    uv_close((uv_handle_t *)&exchange->poll, on_exchange_handle_closed);
    (void)close(exchange->fd);
}

static void finish_exchange(struct br_dns_exchange *exchange, bool has_response)
{
    br_dns_exchange_cancel(exchange);
    exchange->options.done(exchange->options.context,
                           br_bytes(exchange->buffer.data, has_response ? exchange->buffer.size : 0));
}

static enum br_dns_progress read_datagram(int fd, struct br_blob *in)
{
    uint8_t *room = br_blob_reserve(in, BR_DNS_MESSAGE_MAX);
    if (room == NULL)
        return BR_DNS_BROKEN;
    ssize_t size = read(fd, room, BR_DNS_MESSAGE_MAX);
    if (size < 0)
        return errno == EAGAIN ? BR_DNS_PARTIAL : BR_DNS_BROKEN;
    in->size = (size_t)size;
    return BR_DNS_COMPLETE;
}

static void on_recursor_readable(uv_poll_t *poll, int status, int events)
{
    struct br_dns_exchange *exchange = poll->data;
    struct br_blob *in = &exchange->buffer;
    (void)events;
    enum br_dns_progress progress = exchange->options.is_tcp ? br_dns_stream_read(exchange->fd, in, BR_DNS_MESSAGE_MAX)
                                                             : read_datagram(exchange->fd, in);
    if (progress == BR_DNS_COMPLETE && br_dns_is_response_to(br_blob_bytes(in), exchange->options.query))
        finish_exchange(exchange, true);
    else if (progress == BR_DNS_BROKEN || status < 0)
        finish_exchange(exchange, false);
    else if (progress == BR_DNS_COMPLETE)
        br_blob_release(in); /* the real response may follow a forged one */
}

static void on_recursor_writable(uv_poll_t *poll, int status, int events)
{
    struct br_dns_exchange *exchange = poll->data;
    (void)events;
    enum br_dns_progress progress = status < 0 ? BR_DNS_BROKEN : br_dns_stream_write(exchange->fd, &exchange->buffer);
    if (progress == BR_DNS_BROKEN)
        finish_exchange(exchange, false);
    else if (progress == BR_DNS_COMPLETE)
        (void)uv_poll_start(poll, UV_READABLE, on_recursor_readable);
}

static void on_recursor_timeout(uv_timer_t *timer)
{
    finish_exchange(timer->data, false);
}

struct br_dns_exchange *br_dns_exchange_start(uv_loop_t *loop, const struct br_dns_exchange_options *options)
{
    BR_ASSERT(options->query.size > BR_DNS_HEADER_SIZE);
    int fd = br_socket_connect(options->recursor, options->is_tcp ? SOCK_STREAM : SOCK_DGRAM);
    if (fd < 0)
        return NULL;
    struct br_dns_exchange *exchange =
        br_files_is_reserved(fd) ? NULL : calloc(1, sizeof *exchange + options->query.size);
    if (exchange == NULL || uv_random(NULL, NULL, exchange->query, 2, 0, NULL) != 0 ||
        uv_poll_init(loop, &exchange->poll, fd) != 0) {
        free(exchange);
        (void)close(fd);
        return NULL;
    }
    memcpy(exchange->query + 2, options->query.data + 2, options->query.size - 2);
    exchange->options = *options;
    exchange->options.query.data = exchange->query;
    exchange->fd = fd;
    (options->is_tcp ? br_dns_stream_frame : br_blob_add)(&exchange->buffer, exchange->options.query);
    (void)uv_timer_init(loop, &exchange->timer);
    exchange->poll.data = exchange->timer.data = exchange;
    (void)uv_timer_start(&exchange->timer, on_recursor_timeout, options->timeout_ms, 0);
    /* A datagram can leave at once. If that fails, the callback tries again, and reports the error. */
    if (!options->is_tcp && br_dns_stream_write(fd, &exchange->buffer) == BR_DNS_COMPLETE)
        (void)uv_poll_start(&exchange->poll, UV_READABLE, on_recursor_readable);
    else
        (void)uv_poll_start(&exchange->poll, UV_WRITABLE, on_recursor_writable);
    return exchange;
}
