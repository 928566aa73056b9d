/*
 * Blocking work on a thread of its own, with its end reported on the loop.
 *
 * The driver avoids libuv's thread pool. Once that pool has started, libuv joins its threads at exit, also in a forked
 * child that has none of them, and the child crashes. The pool also makes the exit wait for a name server.
 */
#ifndef BR_UV_WORK_H
#define BR_UV_WORK_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <uv.h>

typedef void br_uv_work_fn(void *context);

struct br_uv_work {
    br_uv_work_fn *run, *done;
    void *context;
    uv_async_t finished;
    pthread_t thread;
    bool has_thread;
    atomic_int state;
};

/*
 * Calls `run` on a new thread, and then `done` on a later turn of the loop. `done` may free `work` or start it again.
 * At the limit of threads, `run` is called before this function returns.
 */
void br_uv_work_start(struct br_uv_work *work, uv_loop_t *loop, br_uv_work_fn *run, br_uv_work_fn *done,
                      void *context);

/*
 * Lets the loop end without waiting for `run`. `done` is still called, after this function has returned, but on either
 * thread. Does nothing if `run` has returned.
 */
void br_uv_work_abandon(struct br_uv_work *work);

#endif
