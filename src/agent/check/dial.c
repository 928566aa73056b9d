/* Connections of checks; see dial.h. */
#include "agent/check/dial.h"

#include "agent/check/guard.h"
#include "agent/check/lookup.h"
#include "agent/check/slots.h"
#include "codec/addr.h"
#include "driver/uv/sock.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* The next address is tried beside one that has been silent for this long (RFC 8305, section 5). */
#define NEXT_ADDRESS_MS 250

struct br_dial {
    struct br_runner *runner;
    br_dial_fn *done;
    void *context;
    uint16_t port;
    uv_poll_t *lookup; /* NULL once the addresses are known */
    struct br_lookup_result found;
    uv_poll_t *connections[BR_LOOKUP_ADDRS_MAX]; /* by address; NULL: not tried yet, or failed */
    unsigned tried_count, failed_count;
    int error;          /* libuv's, of the last failure */
    const char *barred; /* why the guard has barred an address, or NULL */
    bool is_refused;
    uv_timer_t next_timer;
};

static void connect_next_address(uv_timer_t *timer);

static int socket_of(const uv_poll_t *poll)
{
    int fd = -1;
    (void)uv_fileno((const uv_handle_t *)poll, &fd);
    BR_ASSERT(fd >= 0);
    return fd;
}

/* Takes over `fd`, which may be a negative errno. Returns NULL after a failure, and sets `error`. */
static uv_poll_t *watch_socket(struct br_dial *dial, int fd, int events, uv_poll_cb callback)
{
    uv_poll_t *poll = fd < 0 ? NULL : br_runner_poll_new(dial->next_timer.loop, fd, dial);
    if (poll != NULL) {
        (void)uv_poll_start(poll, events, callback);
        return poll;
    }
    dial->error = fd < 0 ? fd : UV_ENOMEM;
    if (fd >= 0)
        (void)close(fd);
    return NULL;
}

static void close_socket(uv_poll_t **poll)
{
    if (*poll == NULL)
        return;
    int fd = socket_of(*poll);
    br_runner_poll_free(*poll);
    (void)close(fd);
    *poll = NULL;
}

void br_dial_cancel(struct br_dial *dial)
{
    if (dial == NULL)
        return;
    close_socket(&dial->lookup);
    dial->runner->is_resolving = false;
    for (unsigned i = 0; i < dial->tried_count; i++)
        close_socket(&dial->connections[i]);
    uv_close((uv_handle_t *)&dial->next_timer, br_runner_free_handle_data);
}

static void finish_dial(struct br_dial *dial, struct br_dial_result result)
{
    br_dial_cancel(dial); /* the memory stays until a later turn */
    dial->done(dial->context, &result);
}

static void fail_dial(struct br_dial *dial, const char *reason)
{
    finish_dial(dial, (struct br_dial_result){.fd = -1,
                                              .is_lookup_failure = dial->tried_count == 0,
                                              .is_refused = dial->is_refused,
                                              .reason = reason});
}

static void on_connect_result(uv_poll_t *poll, int status, int events)
{
    struct br_dial *dial = poll->data;
    int fd = socket_of(poll), error = -status;
    unsigned index = 0;
    (void)events;
    while (dial->connections[index] != poll)
        index++;
    (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    if (error == 0)
        error = br_socket_refuse_self(fd);
    if (error == 0) {
        br_runner_poll_free(poll);
        dial->connections[index] = NULL;
        finish_dial(dial, (struct br_dial_result){.fd = fd, .addr = dial->found.addrs[index]});
        return;
    }
    dial->is_refused |= error == ECONNREFUSED && !br_socket_was_rejected(fd);
    close_socket(&dial->connections[index]);
    dial->error = -error;
    dial->failed_count++;
    connect_next_address(&dial->next_timer);
}

/* A name may have many silent addresses, and a slot has few files. */
static void make_room_in_slot(struct br_dial *dial)
{
    for (unsigned i = 0; dial->tried_count - dial->failed_count >= BR_SLOT_FILES; i++) {
        dial->failed_count += dial->connections[i] != NULL;
        close_socket(&dial->connections[i]);
    }
}

static void connect_next_address(uv_timer_t *timer)
{
    struct br_dial *dial = timer->data;
    const struct br_runner_config *config = &dial->runner->config;
    BR_ASSERT(dial->found.count <= BR_LOOKUP_ADDRS_MAX);
    while (dial->tried_count < dial->found.count) {
        if (config->is_guarded)
            make_room_in_slot(dial);
        unsigned index = dial->tried_count++;
        dial->found.addrs[index].port = dial->port;
        const struct bruit_addr *addr = &dial->found.addrs[index];
        const char *barred = config->is_guarded ? br_guard_bars(addr, &config->advertised) : NULL;
        if (barred != NULL)
            dial->barred = barred;
        else
            dial->connections[index] =
                watch_socket(dial, br_socket_connect(addr, SOCK_STREAM), UV_WRITABLE, on_connect_result);
        if (dial->connections[index] != NULL) {
            (void)uv_timer_start(timer, connect_next_address, NEXT_ADDRESS_MS, 0);
            return;
        }
        dial->failed_count++;
    }
    if (dial->failed_count == dial->found.count)
        fail_dial(dial, dial->error == 0 && dial->barred != NULL ? dial->barred : uv_strerror(dial->error));
}

static void on_lookup_result(uv_poll_t *poll, int status, int events)
{
    struct br_dial *dial = poll->data;
    struct br_lookup_result *found = &dial->found;
    (void)status;
    (void)events;
    ssize_t size = recv(socket_of(poll), found, sizeof *found, 0);
    if (size < 0 && errno == EAGAIN)
        return;
    close_socket(&dial->lookup);
    dial->runner->is_resolving = false;
    if (size != (ssize_t)sizeof *found || found->count == 0 || dial->runner->state != BR_RUNNER_RUNNING)
        fail_dial(dial, gai_strerror(found->error != 0 ? found->error : EAI_FAIL));
    else
        connect_next_address(&dial->next_timer);
}

/* Localhost names mean loopback, so we do not ask the resolver (RFC 6761, section 6.3). */
static bool is_localhost(const char *host)
{
    const char *dot = strrchr(host, '.');
    return strcasecmp(dot != NULL ? dot + 1 : host, "localhost") == 0;
}

struct br_dial *br_dial_start(struct br_runner *runner, const char *host, uint16_t port, br_dial_fn *done,
                              void *context)
{
    struct br_dial *dial = malloc(sizeof *dial);
    if (dial == NULL)
        return NULL;
    *dial = (struct br_dial){.runner = runner, .done = done, .context = context, .port = port};
    (void)uv_timer_init(runner->runners->loop, &dial->next_timer);
    dial->next_timer.data = dial;
    if (br_addr_parse_ip(&dial->found.addrs[0], host) == 0)
        dial->found.count = 1;
    else if (is_localhost(host)) /* IPv4 comes last, because its error says more on a host without IPv6 */
        dial->found = (struct br_lookup_result){
            .count = 2, .addrs = {{.size = 16, .ip = {[15] = 1}}, {.size = 4, .ip = {127, 0, 0, 1}}}};
    else
        dial->lookup = watch_socket(dial, br_lookup_start(host), UV_READABLE, on_lookup_result);
    runner->is_resolving = dial->lookup != NULL;
    if (dial->lookup == NULL)
        (void)uv_timer_start(&dial->next_timer, connect_next_address, 0, 0);
    return dial;
}

bool br_dial_is_resolving(const struct br_dial *dial)
{
    return dial != NULL && dial->lookup != NULL;
}
