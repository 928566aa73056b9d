/*
 * A TCP listener that keeps working without memory or descriptors. It accepts each connection at once, and passes it on
 * or refuses it.
 *
 * libuv's own listener accepts no other connection until the program has taken the last one. Without descriptors, libuv
 * 1.44 refuses connections with a spare descriptor. If another thread takes that one first, libuv calls accept() again
 * and again, and the loop does nothing else until some descriptor is closed.
 */
#ifndef BR_UV_LISTENER_H
#define BR_UV_LISTENER_H

#include <bruit/types.h>

#include <uv.h>

/* `fd` is a new connection, owned by the callee, or -1 when one was refused because there was no descriptor. */
typedef void (*br_uv_accepted_fn)(void *owner, int fd);

struct br_uv_listener {
    uv_poll_t poll; /* `data` is the owner; NULL when it was never started */
    int fd;         /* -1: closed */
    int spare;      /* a descriptor to close when there are no others; -1: there is none */
    int accepts_max; /* in one turn of the loop; the owner may lower it after the start */
    br_uv_accepted_fn accepted;
};

/* Returns a listening socket or a negative errno, which is also libuv's error. */
int br_uv_listen(const struct bruit_addr *bind);

/*
 * Takes over `fd` in any case. Returns 0, or libuv's error, and then there is no handle to close. `accepted` may close
 * the listener.
 */
int br_uv_listener_start(struct br_uv_listener *listener, uv_loop_t *loop, int fd, br_uv_accepted_fn accepted,
                         void *owner);

void br_uv_listener_close(struct br_uv_listener *listener, uv_close_cb on_closed);

#endif
