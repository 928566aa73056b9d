/*
 * The loop of a member's thread, which lends the engine to other threads while it sleeps.
 *
 * A call that is passed to the thread and back costs two switches of threads, and that is more than a message itself.
 * So the thread holds a lock while it works, and sleeps in poll() without it. Whoever takes the lock may read the
 * engine and make requests. Sockets and timers stay with the thread, which sends the output.
 */
#ifndef BR_PYTHON_LOOP_H
#define BR_PYTHON_LOOP_H

#include <bruit/uv.h>

#include <pthread.h>
#include <uv.h>

struct br_py_loop {
    pthread_mutex_t gate; /* held while waiting for `lock`, so that its holder cannot take it again first */
    pthread_mutex_t lock; /* guards the engine and the fields below */
    uint32_t input_count; /* by other threads, since the last turn */
    bool is_gathering;    /* the thread wakes up by itself within a millisecond */
};

#define BR_PY_LOOP_INITIALIZER                                               \
    {                                                                        \
        .gate = PTHREAD_MUTEX_INITIALIZER, .lock = PTHREAD_MUTEX_INITIALIZER \
    }

/* Runs `events` as uv_run() would. No other thread may take the lock once the driver has been told to close. */
void br_py_loop_run(struct br_py_loop *loop, uv_loop_t *events, struct bruit_uv *uv);

void br_py_loop_lock(struct br_py_loop *loop);
void br_py_loop_unlock(struct br_py_loop *loop);

/* Call it after a request, with the lock. Returns whether br_py_loop_wake() must follow. */
bool br_py_loop_note_input(struct br_py_loop *loop);
void br_py_loop_wake(struct bruit_uv *uv);

#endif
