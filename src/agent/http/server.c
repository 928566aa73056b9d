/* The listener of the HTTP server, and the library's turns on the loop; see server.h. */
#include "agent/http/connection.h"

#include "agent/files/shares.h"
#include "codec/addr.h"
#include "driver/uv/sock.h"
#include "text/why.h"

#include <limits.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

/*
 * Room in the library for connections beyond the limit, until they are closed. A turn accepts surplus_max. Those of
 * several turns must fit, or a flood of clients would push a probe out.
 */
#define CONNECTIONS_SPARE(http) (8 * (http)->surplus_max)

/*
 * While a TLS handshake waits for its peer, the library asks for turn after turn. After this many that nothing has
 * caused, it gets one a millisecond. New input still wakes it at once.
 */
#define QUIET_TURNS_MAX 16

/* A handshake with an RSA key of 4,096 bits takes 10 ms. Further connections wait in the kernel for the next turn. */
#define TLS_ACCEPTS_MAX 8

/* The kernel keeps a connection for this long before its first byte. */
#define SILENCE_SECONDS 3

static void on_library_turn(uv_idle_t *turn);
static void on_library_timer(uv_timer_t *timer);

/*
 * Beyond the limit, new connections push old ones out, also a probe that has not sent its request yet. So the kernel
 * is to keep each until it speaks, which costs us no file. And room.c then sees its first head.
 */
static void defer_silent_clients(const struct br_uv_listener *listener)
{
    (void)listener;
#ifdef TCP_DEFER_ACCEPT
    (void)setsockopt(listener->fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){SILENCE_SECONDS}, sizeof(int));
#endif
}

static unsigned long long delay_ms_of(const struct br_http_daemon *daemon)
{
    unsigned long long delay_ms;
    return br_mhd.get_timeout(daemon->handle, &delay_ms) == BR_MHD_YES ? delay_ms : ULLONG_MAX;
}

/* Runs a daemon that has work, since each run costs a system call. Returns the milliseconds until it has more. */
static unsigned long long run_daemon(struct br_http *http, struct br_http_daemon *daemon)
{
    if (daemon->handle == NULL || http->closing_handles > 0 || (daemon->count == 0 && !daemon->is_due))
        return ULLONG_MAX;
    unsigned long long delay_ms = daemon->is_due ? 0 : delay_ms_of(daemon);
    if (delay_ms > 0)
        return delay_ms;
    daemon->is_due = false;
    (void)br_mhd.run(daemon->handle); /* fails only for a daemon with threads */
    return delay_ms_of(daemon);
}

static unsigned long long run_daemons(struct br_http *http, bool is_tls)
{
    unsigned long long roomy_ms = run_daemon(http, BR_HTTP_DAEMON(http, is_tls, true));
    unsigned long long other_ms = run_daemon(http, BR_HTTP_DAEMON(http, is_tls, false));
    return roomy_ms < other_ms ? roomy_ms : other_ms;
}

static void run_library(struct br_http *http)
{
    BR_ASSERT(http->closing_handles == 0);
    http->turn_spent = 0;
    (void)uv_idle_stop(&http->library_turn);
    unsigned long long plain_ms = run_daemons(http, false), secure_ms = run_daemons(http, true);
    if (http->closing_handles > 0)
        return;
    http->turn_count++;
    if (br_http_shed_surplus(http))
        plain_ms = 0;
    if (br_http_free_spent_bodies(http))
        plain_ms = 0;
    if (secure_ms == 0 && http->greeting_count > 0 && ++http->quiet_turns > QUIET_TURNS_MAX)
        secure_ms = 1;
    unsigned long long delay_ms = plain_ms < secure_ms ? plain_ms : secure_ms;
    if (delay_ms == ULLONG_MAX)
        (void)uv_timer_stop(&http->library_timer);
    else if (delay_ms == 0)
        (void)uv_idle_start(&http->library_turn, on_library_turn);
    else
        (void)uv_timer_start(&http->library_timer, on_library_timer, delay_ms, 0);
}

static void on_library_timer(uv_timer_t *timer)
{
    run_library(timer->data);
}

static void on_library_turn(uv_idle_t *turn)
{
    run_library(turn->data);
}

static void on_library_readable(uv_poll_t *poll, int status, int events)
{
    struct br_http *http = poll->data;
    (void)status;
    (void)events;
    BR_LIST_OF(poll, struct br_http_daemon, poll)->is_due = true;
    http->quiet_turns = 0;
    run_library(http);
}

static void schedule_turn(struct br_http *http)
{
    http->quiet_turns = 0;
    if (http->closing_handles == 0)
        (void)uv_idle_start(&http->library_turn, on_library_turn);
}

/* The timeout of a daemon does not show that one of its connections was resumed. */
void br_http_schedule(struct br_http *http)
{
    for (size_t i = 0; i < BR_HTTP_DAEMON_COUNT; i++)
        http->daemons[i].is_due |= http->daemons[i].count > 0;
    schedule_turn(http);
}

static void add_connection(struct br_http *http, bool is_tls, int fd)
{
    union br_sockaddr unused = {.any.sa_family = AF_INET}; /* the connection asks the socket for its peer */
    size_t served_max = br_files_is_reserved(fd) ? http->stats.connections : http->connections_max;
    if (fd >= 0 && http->library_count >= served_max + CONNECTIONS_SPARE(http)) {
        if (!is_tls)
            br_http_refuse_surplus(http, fd);
        (void)close(fd);
        fd = -1;
    }
    struct br_http_daemon *daemon = br_http_choose_daemon(http, fd, is_tls);
    daemon->is_due = true;
    if (fd < 0 || br_mhd.add_connection(daemon->handle, fd, &unused.any, sizeof unused.v4) != BR_MHD_YES)
        http->stats.refused++; /* the library has closed the socket */
    schedule_turn(http);
}

static void on_accepted(void *server, int fd)
{
    add_connection(server, false, fd);
}

void br_http_adopt(struct br_http *http, int fd)
{
    BR_ASSERT(http->options.adopts);
    add_connection(http, false, fd);
}

static void on_tls_accepted(void *server, int fd)
{
    add_connection(server, true, fd);
}

/* The library demands a source of certificates. GnuTLS asks it only for a session that br_tls_attach() has missed. */
static int offer_no_certificate(void)
{
    return -1;
}

static bool start_daemon(struct br_http *http, bool is_tls, bool is_roomy)
{
    struct br_http_daemon *daemon = BR_HTTP_DAEMON(http, is_tls, is_roomy);
    *daemon = (struct br_http_daemon){.http = http, .head_max = is_roomy ? BR_HTTP_HEAD_MAX : BR_HTTP_SHORT_HEAD_MAX};
    /* clang-format off */
    daemon->handle = br_mhd.start_daemon(
        BR_MHD_USE_EPOLL | BR_MHD_USE_NO_LISTEN_SOCKET | BR_MHD_ALLOW_SUSPEND_RESUME |
            (is_tls ? BR_MHD_USE_TLS | BR_MHD_USE_ERROR_LOG : 0),
        0, NULL, NULL, br_http_on_request, http,
        BR_MHD_OPTION_EXTERNAL_LOGGER, br_http_on_library_error, http,
        BR_MHD_OPTION_NOTIFY_CONNECTION, br_http_on_connection, daemon,
        BR_MHD_OPTION_URI_LOG_CALLBACK, br_http_on_target, http,
        BR_MHD_OPTION_NOTIFY_COMPLETED, br_http_on_completed, http,
        BR_MHD_OPTION_CONNECTION_LIMIT, (unsigned)(http->connections_max + CONNECTIONS_SPARE(http)),
        BR_MHD_OPTION_CONNECTION_MEMORY_LIMIT, BR_HTTP_CONNECTION_MEMORY(daemon->head_max),
        BR_MHD_OPTION_CONNECTION_TIMEOUT, BR_HTTP_IDLE_SECONDS,
        is_tls ? BR_MHD_OPTION_HTTPS_PRIORITIES : BR_MHD_OPTION_END,
        http->options.needs_tls13 ? BR_TLS_PRIORITIES ":-VERS-TLS1.2" : BR_TLS_PRIORITIES,
        BR_MHD_OPTION_HTTPS_CERT_CALLBACK, offer_no_certificate,
        BR_MHD_OPTION_END);
    /* clang-format on */
    const int *fd = daemon->handle == NULL ? NULL : br_mhd.get_daemon_info(daemon->handle, BR_MHD_DAEMON_INFO_EPOLL_FD);
    if (fd == NULL || uv_poll_init(http->library_turn.loop, &daemon->poll, *fd) != 0)
        return false;
    daemon->poll.data = http;
    return uv_poll_start(&daemon->poll, UV_READABLE, on_library_readable) == 0;
}

static int start_listeners(struct br_http *http, bool is_tls, char why[BR_WHY_MAX])
{
    const struct br_listen_addrs *binds = is_tls ? &http->options.tls_binds : &http->options.binds;
    for (size_t i = 0; i < binds->count; i++, http->listener_count++) {
        struct br_uv_listener *listener = &http->listeners[http->listener_count];
        int fd = br_uv_listen(&binds->items[i]);
        int error = fd < 0 ? fd
                           : br_uv_listener_start(listener, http->library_turn.loop, fd,
                                                  is_tls ? on_tls_accepted : on_accepted, http);
        if (error != 0)
            return br_why(why, BRUIT_EIO, "listen tcp %s: %s: give another -http%s-addr", BR_ADDR_TEXT(binds->items[i]),
                          uv_strerror(error), is_tls ? "s" : "");
        listener->accepts_max = is_tls ? TLS_ACCEPTS_MAX : (int)http->surplus_max;
        defer_silent_clients(listener);
    }
    if ((binds->count > 0 || (!is_tls && http->options.adopts)) &&
        !(start_daemon(http, is_tls, false) && start_daemon(http, is_tls, true)))
        return br_why(why, BRUIT_EIO, "libmicrohttpd did not start: it needs epoll, memory and open files (ulimit -n)");
    return 0;
}

int br_http_new(struct br_http **out, uv_loop_t *loop, const struct br_http_options *options, char why[BR_WHY_MAX])
{
    BR_ASSERT(options->group_count <= BR_HTTP_GROUPS_MAX);
    BR_ASSERT((options->tls != NULL) == (options->tls_binds.count > 0));
    size_t listener_count = options->binds.count + options->tls_binds.count;
    struct br_http *http = calloc(1, sizeof *http + listener_count * sizeof http->listeners[0]);
    int error = http == NULL ? BRUIT_ENOMEM : br_mhd_load(why);
    if (error != 0) {
        br_tls_release(options->tls);
        free(http);
        return error;
    }
    http->options = *options;
    http->guard.access = options->access;
    http->guard.is_open = options->is_open;
    http->guard.hosts = options->hosts;
    http->guard.host_count = options->host_count;
    http->guard.writers = options->writers;
    http->guard.writer_count = options->writer_count;
    http->connections_max = br_files_share(BR_FILES_HTTP, BR_HTTP_CONNECTIONS_MAX);
    http->surplus_max = br_files_share(BR_FILES_HTTP_SURPLUS, BR_HTTP_SURPLUS_MAX);
    br_list_init(&http->connections);
    br_list_init(&http->surplus);
    br_list_init(&http->postponed);
    br_list_init(&http->sliced);
    (void)uv_timer_init(loop, &http->library_timer);
    (void)uv_idle_init(loop, &http->library_turn);
    http->library_timer.data = http->library_turn.data = http;
    error = start_listeners(http, false, why);
    if (error == 0)
        error = start_listeners(http, true, why);
    if (error != 0) {
        br_http_close(http);
        return error;
    }
    *out = http;
    return 0;
}

void br_http_review_requests(struct br_http *http)
{
    BR_LIST_EACH(link, &http->connections) {
        struct br_http_connection *connection = BR_LIST_OF(link, struct br_http_connection, link);
        struct br_http_refusal refusal = br_http_readmit(connection);
        if (refusal.status != 0)
            br_http_cancel(connection, refusal);
    }
}

void br_http_set_tls(struct br_http *http, struct br_tls *tls)
{
    BR_ASSERT(http->options.tls != NULL);
    br_tls_release(http->options.tls);
    http->options.tls = tls;
    BR_LIST_EACH(link, &http->connections) {
        struct br_http_connection *connection = BR_LIST_OF(link, struct br_http_connection, link);
        if (connection->tls != NULL && !br_tls_has_same_clients(connection->tls, tls))
            br_http_expel(connection);
    }
}

struct br_tls *br_http_tls(const struct br_http *http)
{
    return http->options.tls;
}

bool br_http_verifies_clients(const struct br_http *http)
{
    return http->options.tls != NULL && br_tls_verifies_clients(http->options.tls);
}

static void stop_daemon(struct br_http_daemon *daemon)
{
    if (daemon->handle == NULL)
        return;
    for (int turn = 0; turn < 3; turn++) /* resume, send the headers, send the body */
        (void)br_mhd.run(daemon->handle);
    br_mhd.stop_daemon(daemon->handle);
}

/* Stops the library only here, because br_http_close() may be called from one of its callbacks. */
static void on_server_handle_closed(uv_handle_t *handle)
{
    struct br_http *http = handle->data;
    if (http->closing_handles > 1) {
        http->closing_handles--;
        return;
    }
    for (size_t i = 0; i < BR_HTTP_DAEMON_COUNT; i++)
        stop_daemon(&http->daemons[i]);
    while (br_http_free_spent_bodies(http))
        continue;
    br_tls_release(http->options.tls);
    BR_ASSERT(http->stats.connections == 0);
    BR_ASSERT(http->held == 0);
    free(http);
}

void br_http_close(struct br_http *http)
{
    uv_handle_t *handles[2 + BR_HTTP_DAEMON_COUNT] = {(uv_handle_t *)&http->library_timer,
                                                      (uv_handle_t *)&http->library_turn};
    for (size_t i = 0; i < BR_HTTP_DAEMON_COUNT; i++)
        handles[2 + i] = (uv_handle_t *)&http->daemons[i].poll;
    BR_ASSERT(http->closing_handles == 0);
    for (; http->closing_handles < http->listener_count; http->closing_handles++)
        br_uv_listener_close(&http->listeners[http->closing_handles], on_server_handle_closed);
    for (size_t i = 0; i < sizeof handles / sizeof handles[0]; i++) {
        if (handles[i]->data == NULL)
            continue;
        http->closing_handles++;
        uv_close(handles[i], on_server_handle_closed);
    }
    BR_LIST_EACH(link, &http->connections) {
        br_http_cancel_at_end(BR_LIST_OF(link, struct br_http_connection, link));
    }
}

bool br_http_bound(const struct br_http *http, size_t index, struct bruit_addr *out, bool *is_tls)
{
    union br_sockaddr name = {.any.sa_family = AF_UNSPEC};
    struct bruit_addr bound;
    if (index >= http->listener_count)
        return false;
    size_t plain_count = http->options.binds.count;
    *is_tls = index >= plain_count;
    *out = br_addr_unmapped(*is_tls ? &http->options.tls_binds.items[index - plain_count]
                                    : &http->options.binds.items[index]); /* the socket calls 0.0.0.0 "::" */
    if (getsockname(http->listeners[index].fd, &name.any, &(socklen_t){sizeof name}) == 0 &&
        br_sockaddr_read(&bound, &name))
        out->port = bound.port;
    return true;
}

struct br_http_stats br_http_stats_get(const struct br_http *http)
{
    return http->stats;
}
