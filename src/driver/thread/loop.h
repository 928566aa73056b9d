/*
 * The loop of a member's thread, which lends the engine to other threads while it sleeps.
 *
 * A call that is passed to the thread and back costs two switches of threads, and that is more than a message itself.
 * So the thread holds a lock while it works, and sleeps in poll() without it. A borrower takes that lock, and may then
 * read the engine, make requests and start a timer. The member's thread sends the output, and gives the program its
 * events and trace records.
 */
#ifndef BR_DRIVER_THREAD_LOOP_H
#define BR_DRIVER_THREAD_LOOP_H

#include "base/list.h"

#include <bruit/uv.h>

#include <pthread.h>
#include <uv.h>

/* A thread that waits for the member's thread. */
struct br_thread_waiter {
    struct br_list link;
    uv_sem_t done;
};

struct br_thread_loop {
    struct bruit_uv *uv; /* the owner sets it before the thread starts, and to NULL when the driver closes */
    void (*trace)(void *context, const struct bruit_trace_record *record); /* the program's */
    void *trace_context;
    struct br_list finished; /* waiters that wake at the end of this turn; only for the member's thread */

    pthread_mutex_t gate;     /* held while waiting for `lock`, so that its holder cannot take it again first */
    pthread_mutex_t lock;     /* guards the engine, libuv's loop and the fields below */
    bruit_time wakes_at;      /* when the member's thread takes its next turn, at the latest */
    uint32_t input_count;     /* by borrowers, since the last turn */
    bruit_time backlog_until; /* exit() waits so long for topic messages that have not left; or 0 */
    bool is_gathering;        /* the last turn has found a burst */
    bool is_lent;
    bool must_wake;                       /* when the borrower gives the engine back */
    struct br_thread_loop *borrowers_own; /* the borrower may be in a callback of another member */
    struct br_list records;               /* of the trace, which borrowers have caused */
};

/* Replaces env->trace, so that the program never gets a record on a borrower's thread. */
void br_thread_loop_init(struct br_thread_loop *loop, struct bruit_env *env);
void br_thread_loop_fini(struct br_thread_loop *loop);

/*
 * Says whose engine the calling thread uses from now on, and returns the previous loop; both may be NULL. Only the
 * start needs this, while the member has no thread yet.
 */
struct br_thread_loop *br_thread_loop_select(struct br_thread_loop *loop);

/* Runs the libuv loop `events` to its end. No thread may borrow the engine while the driver closes. */
void br_thread_loop_run(struct br_thread_loop *loop, uv_loop_t *events);

/* On the member's thread: posts waiter->done after this turn. Woken earlier, its next call would wait for the lock. */
void br_thread_loop_finish(struct br_thread_loop *loop, struct br_thread_waiter *waiter);

/* For all threads but the member's. */
void br_thread_loop_borrow(struct br_thread_loop *loop);
void br_thread_loop_give_back(struct br_thread_loop *loop);

/* Before the driver closes: waits a second at most until neighbours have taken the member's topic messages. */
void br_thread_loop_await_backlog(struct br_thread_loop *loop);

/* The borrower has made a request, whose output the member's thread must send. */
void br_thread_loop_note_input(struct br_thread_loop *loop, bruit_time now);

/* The borrower has started a timer for `timeout`, and will sleep. That also ends its burst. */
void br_thread_loop_note_wait(struct br_thread_loop *loop, bruit_time timeout, bruit_time now);

/*
 * Whether a borrower's input would come too late: the process exits, or the member's thread is so far behind that the
 * input may make the engine handle a stall, which calls hooks.
 */
bool br_thread_loop_is_late(const struct br_thread_loop *loop, bruit_time now);

#endif
