/* Accepts TCP connections: see listener.h. */
#include "driver/uv/listener.h"

#include "base/check.h"
#include "base/list.h"
#include "driver/uv/sock.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Connections that may wait. The kernel lowers this to its own limit (net.core.somaxconn), which Go uses too. */
#define BACKLOG 65535

/* Connections accepted in one turn of the loop. */
#define ACCEPTS_MAX 128

int br_uv_listen(const struct bruit_addr *bind_addr)
{
    int fd = br_socket_open(bind_addr, SOCK_STREAM);
    if (fd < 0)
        return fd;
    br_socket_keep_alive(fd);
    if (listen(fd, BACKLOG) == 0)
        return fd;
    int error = -errno;
    (void)close(fd);
    return error;
}

/* ------------------------------------------------------------------ the spare descriptor */

static void keep_spare(struct br_uv_listener *listener)
{
    if (listener->spare < 0)
        listener->spare = open("/dev/null", O_RDONLY | O_CLOEXEC);
}

static void give_up_spare(struct br_uv_listener *listener)
{
    if (listener->spare >= 0)
        (void)close(listener->spare); /* Nothing was written to it. */
    listener->spare = -1;
}

/* Takes one connection with the spare descriptor and closes it. Returns 0 or an errno. */
static int refuse_one(struct br_uv_listener *listener)
{
    give_up_spare(listener);
    int fd = accept(listener->fd, NULL, NULL);
    int error = fd >= 0 ? 0 : errno;
    if (fd >= 0)
        (void)close(fd);
    keep_spare(listener);
    return error;
}

/* ------------------------------------------------------------------ accepting */

/* The kernel reports connections that are left over again in the next turn. */
static void on_waiting(uv_poll_t *poll, int status, int events)
{
    struct br_uv_listener *listener = BR_LIST_OF(poll, struct br_uv_listener, poll);
    (void)status; /* A listening socket has no errors of its own. */
    (void)events;
    keep_spare(listener);
    for (int i = 0; i < listener->accepts_max && listener->fd >= 0; i++) {
        int fd = br_socket_accept(listener->fd);
        int error = fd >= 0 ? 0 : errno;
        if (error == EMFILE || error == ENFILE)
            error = refuse_one(listener);
        if (error == EAGAIN)
            return;
        /* The connection may still wait. Without a pause the loop would use a whole core. */
        if (error != 0) {
            uv_sleep(1);
            return;
        }
        listener->accepted(poll->data, fd);
    }
}

int br_uv_listener_start(struct br_uv_listener *listener, uv_loop_t *loop, int fd, br_uv_accepted_fn accepted,
                         void *owner)
{
    BR_ASSERT(fd >= 0);
    BR_ASSERT(accepted != NULL);
    *listener =
        (struct br_uv_listener){.fd = fd, .spare = -1, .accepts_max = ACCEPTS_MAX, .accepted = accepted};
    int status = uv_poll_init(loop, &listener->poll, fd);
    if (status != 0) {
        (void)close(fd);
        listener->fd = -1;
        return status;
    }
    listener->poll.data = owner;
    keep_spare(listener);
    return uv_poll_start(&listener->poll, UV_READABLE, on_waiting); /* Cannot fail for a new one. */
}

void br_uv_listener_close(struct br_uv_listener *listener, uv_close_cb on_closed)
{
    BR_ASSERT(listener->fd >= 0);
    uv_close((uv_handle_t *)&listener->poll, on_closed);
    (void)close(listener->fd); /* Nothing was written to it. */
    listener->fd = -1;
    give_up_spare(listener);
}
