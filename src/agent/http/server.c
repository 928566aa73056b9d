/* The listener of the HTTP server, and the library's turns on the loop; see server.h. */
#include "agent/http/connection.h"

#include "agent/config/why.h"
#include "codec/addr.h"
#include "driver/uv/sock.h"

#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* Room in the library for connections beyond the limit, until they are closed. */
#define CONNECTIONS_SPARE (8u * BR_HTTP_SURPLUS_MAX)

static void on_library_timer(uv_timer_t *timer)
{
    br_http_schedule(timer->data);
}

static void run_library(struct br_http *http)
{
    unsigned long long delay_ms;
    BR_ASSERT(http->closing_handles == 0);
    http->turn_spent = 0;
    (void)uv_idle_stop(&http->library_turn);
    (void)br_mhd.run(http->daemon); /* fails only for a daemon with threads */
    if (http->closing_handles > 0)
        return;
    if (br_mhd.get_timeout(http->daemon, &delay_ms) != BR_MHD_YES)
        (void)uv_timer_stop(&http->library_timer);
    else if (delay_ms == 0)
        br_http_schedule(http);
    else
        (void)uv_timer_start(&http->library_timer, on_library_timer, delay_ms, 0);
}

static void on_library_turn(uv_idle_t *turn)
{
    run_library(turn->data);
}

static void on_library_readable(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    run_library(poll->data);
}

void br_http_schedule(struct br_http *http)
{
    if (http->closing_handles == 0)
        (void)uv_idle_start(&http->library_turn, on_library_turn);
}

static void on_accepted(void *server, int fd)
{
    struct br_http *http = server;
    union br_sockaddr unused = {.any.sa_family = AF_INET}; /* the connection asks the socket for its peer */
    if (fd >= 0 && http->library_count >= http->connections_max + CONNECTIONS_SPARE) {
        br_http_refuse_surplus(http, fd);
        (void)close(fd);
        fd = -1;
    }
    if (fd < 0 || br_mhd.add_connection(http->daemon, fd, &unused.any, sizeof unused.v4) != BR_MHD_YES)
        http->stats.refused++; /* the library has closed the socket */
    br_http_schedule(http);
}

/* RPC clients may take half of the descriptors. Gossip, checks and the disk need some of the others. */
static size_t connection_limit(void)
{
    struct rlimit files;
    bool is_few = getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur / 3 < BR_HTTP_CONNECTIONS_MAX;
    return is_few ? (size_t)files.rlim_cur / 3 : BR_HTTP_CONNECTIONS_MAX;
}

static bool start_library(struct br_http *http)
{
    /* clang-format off */
    http->daemon = br_mhd.start_daemon(
        BR_MHD_USE_EPOLL | BR_MHD_USE_NO_LISTEN_SOCKET | BR_MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL,
        br_http_on_request, http,
        BR_MHD_OPTION_NOTIFY_CONNECTION, br_http_on_connection, http,
        BR_MHD_OPTION_URI_LOG_CALLBACK, br_http_on_target, http,
        BR_MHD_OPTION_NOTIFY_COMPLETED, br_http_on_completed, http,
        BR_MHD_OPTION_CONNECTION_LIMIT, (unsigned)http->connections_max + CONNECTIONS_SPARE,
        BR_MHD_OPTION_CONNECTION_MEMORY_LIMIT, BR_HTTP_CONNECTION_MEMORY,
        BR_MHD_OPTION_CONNECTION_TIMEOUT, BR_HTTP_IDLE_SECONDS,
        BR_MHD_OPTION_END);
    /* clang-format on */
    const int *fd =
        http->daemon == NULL ? NULL : br_mhd.get_daemon_info(http->daemon, BR_MHD_DAEMON_INFO_EPOLL_FD);
    if (fd == NULL || uv_poll_init(http->library_turn.loop, &http->library_poll, *fd) != 0)
        return false;
    http->library_poll.data = http;
    return uv_poll_start(&http->library_poll, UV_READABLE, on_library_readable) == 0;
}

static int start_listeners(struct br_http *http, uv_loop_t *loop, char why[BR_WHY_MAX])
{
    char text[BRUIT_ADDR_TEXT_MAX];
    for (; http->listener_count < http->options.binds.count; http->listener_count++) {
        const struct bruit_addr *bind = &http->options.binds.items[http->listener_count];
        int fd = br_uv_listen(bind);
        int error = fd < 0 ? fd
                           : br_uv_listener_start(&http->listeners[http->listener_count], loop, fd,
                                                  on_accepted, http);
        br_addr_format(bind, text);
        if (error != 0)
            return br_why(why, BRUIT_EIO, "listen tcp %s: %s: give another -http-addr", text,
                          uv_strerror(error));
    }
    return 0;
}

int br_http_new(struct br_http **out, uv_loop_t *loop, const struct br_http_options *options,
                char why[BR_WHY_MAX])
{
    BR_ASSERT(options->group_count <= BR_HTTP_GROUPS_MAX);
    struct br_http *http = calloc(1, sizeof *http);
    if (http == NULL)
        return BRUIT_ENOMEM;
    http->options = *options;
    int error = br_mhd_load(why);
    if (error != 0) {
        free(http);
        return error;
    }
    http->guard.hosts = options->hosts;
    http->guard.host_count = options->host_count;
    http->connections_max = connection_limit();
    br_list_init(&http->connections);
    br_list_init(&http->surplus);
    br_list_init(&http->postponed);
    (void)uv_timer_init(loop, &http->library_timer);
    (void)uv_idle_init(loop, &http->library_turn);
    http->library_timer.data = http->library_turn.data = http;
    error = start_listeners(http, loop, why);
    if (error == 0 && !start_library(http))
        error = br_why(why, BRUIT_EIO,
                       "libmicrohttpd did not start: it needs epoll, memory and open files (ulimit -n)");
    if (error != 0) {
        br_http_close(http);
        return error;
    }
    *out = http;
    return 0;
}

void br_http_set_tokens(struct br_http *http, struct br_blob *tokens)
{
    BR_ASSERT(tokens->size > 0);
    br_blob_release(&http->guard.tokens);
    http->guard.tokens = *tokens;
    *tokens = BR_BLOB_EMPTY;
    BR_LIST_EACH(link, &http->connections)
    {
        struct br_http_connection *connection = BR_LIST_OF(link, struct br_http_connection, link);
        struct br_http_refusal refusal = br_http_readmit(connection);
        if (refusal.status != 0)
            br_http_cancel(connection, refusal);
    }
}

/* Stops the library only here, because br_http_close() may be called from one of its callbacks. */
static void on_server_handle_closed(uv_handle_t *handle)
{
    struct br_http *http = handle->data;
    if (http->closing_handles > 1) {
        http->closing_handles--;
        return;
    }
    if (http->daemon != NULL) {
        for (int turn = 0; turn < 3; turn++) /* resume, send the headers, send the body */
            (void)br_mhd.run(http->daemon);
        br_mhd.stop_daemon(http->daemon);
    }
    BR_ASSERT(http->stats.connections == 0);
    BR_ASSERT(http->held == 0);
    br_blob_release(&http->guard.tokens);
    free(http);
}

void br_http_close(struct br_http *http)
{
    uv_handle_t *handles[] = {(uv_handle_t *)&http->library_poll, (uv_handle_t *)&http->library_timer,
                              (uv_handle_t *)&http->library_turn};
    BR_ASSERT(http->closing_handles == 0);
    for (; http->closing_handles < http->listener_count; http->closing_handles++)
        br_uv_listener_close(&http->listeners[http->closing_handles], on_server_handle_closed);
    for (size_t i = 0; i < sizeof handles / sizeof handles[0]; i++) {
        if (handles[i]->data == NULL)
            continue;
        http->closing_handles++;
        uv_close(handles[i], on_server_handle_closed);
    }
    BR_LIST_EACH(link, &http->connections)
    {
        br_http_cancel(BR_LIST_OF(link, struct br_http_connection, link), BR_HTTP_SHUTDOWN);
    }
}

bool br_http_bound(const struct br_http *http, size_t index, struct bruit_addr *out)
{
    union br_sockaddr name = {.any.sa_family = AF_UNSPEC};
    struct bruit_addr bound;
    if (index >= http->listener_count)
        return false;
    *out = br_addr_unmapped(&http->options.binds.items[index]); /* the socket calls 0.0.0.0 "::" */
    if (getsockname(http->listeners[index].fd, &name.any, &(socklen_t){sizeof name}) == 0 &&
        br_sockaddr_read(&bound, &name))
        out->port = bound.port;
    return true;
}

struct br_http_stats br_http_stats_get(const struct br_http *http)
{
    return http->stats;
}
