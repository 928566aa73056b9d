/* The loop of a member's thread; see loop.h. */
#include "loop.h"

#include "driver/uv/post.h"

#include <poll.h>

/*
 * So many inputs between two turns show a burst. Its next inputs then wait for up to a millisecond, and share their
 * system calls. A request and its answer never wait, because they come one at a time.
 */
#define BURST_INPUTS 4
#define GATHER_MS 1

void br_py_loop_lock(struct br_py_loop *loop)
{
    uv_mutex_lock(&loop->gate);
    uv_mutex_lock(&loop->lock);
    uv_mutex_unlock(&loop->gate);
}

void br_py_loop_unlock(struct br_py_loop *loop)
{
    uv_mutex_unlock(&loop->lock);
}

bool br_py_loop_note_input(struct br_py_loop *loop)
{
    return loop->input_count++ == 0 && !loop->is_gathering;
}

void br_py_loop_wake(struct bruit_uv *uv)
{
    br_uv_post_wake(uv);
}

/* In milliseconds; -1: until a descriptor is ready. */
static int time_to_sleep(const struct br_py_loop *loop, uv_loop_t *events)
{
#if UV_VERSION_HEX < \
    0x012d00 /* Older releases may sleep although the kernel does not know a new descriptor yet. */
    if (events->watcher_queue[0] != (void *)events->watcher_queue)
        return 0;
#endif
    uv_update_time(events);
    int timeout = uv_backend_timeout(events);
    return loop->is_gathering && (timeout < 0 || timeout > GATHER_MS) ? GATHER_MS : timeout;
}

void br_py_loop_run(struct br_py_loop *loop, uv_loop_t *events, struct bruit_uv *uv)
{
    struct pollfd backend = {.fd = uv_backend_fd(events), .events = POLLIN};
    for (bool is_alive = true; is_alive;) {
        br_py_loop_lock(loop);
        if (loop->input_count > 0)
            bruit_uv_kick(uv);
        loop->is_gathering = loop->input_count >= BURST_INPUTS;
        loop->input_count = 0;
        is_alive = uv_run(events, UV_RUN_NOWAIT) != 0;
        int timeout = time_to_sleep(loop, events);
        br_py_loop_unlock(loop);
        if (is_alive && timeout != 0)
            (void)poll(&backend, 1, timeout); /* after an error the loop only turns once more */
    }
}
