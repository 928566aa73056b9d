/*
 * Sockets that the child of a fork closes. Its copies would keep the port taken and the links open after the parent
 * has crashed, so the others would not see the crash.
 *
 * This is only for members with a thread of their own, which the child lacks. A program with its own loop may take the
 * driver into the child, with uv_loop_fork().
 */
#ifndef BR_DRIVER_UV_FORK_H
#define BR_DRIVER_UV_FORK_H

#include <stdbool.h>

struct bruit_uv;

/* An entry of the process's list. All zero: not listed. */
struct br_fork_socket {
    struct br_fork_socket *next, **place;
    int fd;
    bool is_listed; /* unlike the links, other threads never write it */
};

/* Lists the driver's two bound sockets, and has it list its streams. Call it before the loop runs. */
void br_uv_close_in_forks(struct bruit_uv *uv);

void br_fork_socket_add(struct br_fork_socket *entry, int fd);

/* Must come before the close, after which the number may be another's. Does nothing if it is not listed. */
void br_fork_socket_remove(struct br_fork_socket *entry);

#endif
