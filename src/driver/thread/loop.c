/* The loop of a member's thread; see loop.h. */
#include "driver/thread/loop.h"

#include "base/check.h"
#include "base/time.h"
#include "driver/thread/trace_copy.h"
#include "driver/uv/post.h"

#include <bruit/topic.h>

#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

/*
 * So many inputs between two turns show a burst. Its next inputs then wait for up to a millisecond, and share their
 * system calls. A request and its answer never wait, because they come one at a time.
 */
#define BURST_INPUTS 4
#define GATHER_MS 1

/* A busy machine delays a thread by some milliseconds. The engine's threshold for a stall is far above. */
#define LATE (10 * BRUIT_MILLISECOND)

/* An exit or a free waits about a second at most for the last messages: a callback may be stuck, or a link slow. */
#define EXIT_PAUSE_NS 200000
#define EXIT_PAUSES_MAX 5000

struct kept_record {
    struct br_list link;
    struct bruit_trace_record record;
    max_align_t fields[];
};

/* All hooks of bruit_env share the program's context, so relay_trace() has to find its loop here. */
static _Thread_local struct br_thread_loop *selected;

struct br_thread_loop *br_thread_loop_select(struct br_thread_loop *loop)
{
    struct br_thread_loop *previous = selected;
    selected = loop;
    return previous;
}

static void relay_trace(void *context, const struct bruit_trace_record *record)
{
    struct br_thread_loop *loop = selected;
    BR_ASSERT(loop != NULL);
    if (!loop->is_lent) {
        loop->trace(context, record);
        return;
    }
    struct kept_record *kept = malloc(sizeof *kept + br_trace_copy_size(record));
    if (kept == NULL)
        return;
    kept->record = br_trace_copy(record, kept->fields);
    br_list_init(&kept->link);
    br_list_push_back(&loop->records, &kept->link);
    loop->must_wake = true;
}

/* ---- the exit of the process ---- */

static atomic_uint unsent_loops; /* the loops with an input_count, plus those with a backlog_until */
static atomic_bool is_exiting;

/*
 * A publish returns before the member's thread has sent the message, so exit() must give that thread its turn, and
 * on a new topic the turns until a neighbour has asked for it. This takes no lock: the program may exit in a callback,
 * or in a signal handler that has interrupted a borrower.
 */
static void await_last_turns(void)
{
    unsigned stuck = 0;
    if (selected != NULL) /* we hold that loop's lock */
        stuck = (selected->input_count > 0 ? 1u : 0u) + (selected->backlog_until != 0 ? 1u : 0u);
    is_exiting = true;
    for (int i = 0; i < EXIT_PAUSES_MAX && unsent_loops > stuck; i++)
        (void)nanosleep(&(struct timespec){.tv_nsec = EXIT_PAUSE_NS}, NULL);
}

static void forget_parents_loops(void)
{
    unsent_loops = 0;
}

static void prepare_exit(void)
{
    if (pthread_atfork(NULL, NULL, forget_parents_loops) != 0 || atexit(await_last_turns) != 0)
        is_exiting = true; /* without memory for the handlers, no publish may return early */
}

static void delay_exit(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, prepare_exit); /* late, so that we run before the handlers of OpenSSL and the program */
    unsent_loops++;
}

/* Until when the member should run for its topic messages that have not left; 0: no longer. */
static bruit_time find_backlog_end(const struct br_thread_loop *loop)
{
    bruit_time until = loop->uv == NULL ? 0 : bruit_topic_backlog_deadline(bruit_uv_engine(loop->uv));
    return until != 0 && until > bruit_uv_now(loop->uv) ? until : 0;
}

static void watch_backlog(struct br_thread_loop *loop)
{
    bruit_time until = find_backlog_end(loop);
    if (until != 0 && loop->backlog_until == 0)
        delay_exit();
    else if (until == 0 && loop->backlog_until != 0)
        unsent_loops--;
    loop->backlog_until = until;
}

void br_thread_loop_await_backlog(struct br_thread_loop *loop)
{
    for (int i = 0; i < EXIT_PAUSES_MAX; i++) {
        br_thread_loop_borrow(loop);
        bruit_time until = find_backlog_end(loop);
        br_thread_loop_give_back(loop);
        if (until == 0)
            return;
        (void)nanosleep(&(struct timespec){.tv_nsec = EXIT_PAUSE_NS}, NULL);
    }
}

/* ---- start and end ---- */

void br_thread_loop_init(struct br_thread_loop *loop, struct bruit_env *env)
{
    *loop = (struct br_thread_loop){.trace = env->trace,
                                    .trace_context = env->context,
                                    .gate = PTHREAD_MUTEX_INITIALIZER,
                                    .lock = PTHREAD_MUTEX_INITIALIZER};
    br_list_init(&loop->records);
    br_list_init(&loop->finished);
    if (env->trace != NULL)
        env->trace = relay_trace;
}

void br_thread_loop_fini(struct br_thread_loop *loop)
{
    BR_ASSERT(br_list_is_empty(&loop->records));
    uv_mutex_destroy(&loop->gate);
    uv_mutex_destroy(&loop->lock);
}

static void take_lock(struct br_thread_loop *loop)
{
    uv_mutex_lock(&loop->gate);
    uv_mutex_lock(&loop->lock);
    uv_mutex_unlock(&loop->gate);
}

/* ---- borrowers ---- */

void br_thread_loop_borrow(struct br_thread_loop *loop)
{
    BR_ASSERT(selected != loop);
    take_lock(loop);
    loop->is_lent = true;
    loop->borrowers_own = br_thread_loop_select(loop);
}

void br_thread_loop_give_back(struct br_thread_loop *loop)
{
    BR_ASSERT(loop->is_lent);
    bool must_wake = loop->must_wake;
    loop->is_lent = loop->must_wake = false;
    selected = loop->borrowers_own;
    uv_mutex_unlock(&loop->lock);
    if (must_wake) /* only now, or the thread would wake up and wait for the lock */
        br_uv_post_wake(loop->uv);
}

static void ask_for_turn(struct br_thread_loop *loop, bruit_time now)
{
    loop->must_wake = true;
    loop->wakes_at = br_time_min(loop->wakes_at, now);
}

void br_thread_loop_note_input(struct br_thread_loop *loop, bruit_time now)
{
    BR_ASSERT(loop->is_lent);
    if (loop->input_count++ > 0)
        return;
    delay_exit();
    if (!loop->is_gathering)
        ask_for_turn(loop, now);
}

void br_thread_loop_note_wait(struct br_thread_loop *loop, bruit_time timeout, bruit_time now)
{
    BR_ASSERT(loop->is_lent);
    if (loop->input_count > 0 || br_time_add(now, timeout) < loop->wakes_at)
        ask_for_turn(loop, now);
}

bool br_thread_loop_is_late(const struct br_thread_loop *loop, bruit_time now)
{
    return is_exiting || br_time_since(loop->wakes_at, now) > LATE;
}

/* ---- the member's thread ---- */

void br_thread_loop_finish(struct br_thread_loop *loop, struct br_thread_waiter *waiter)
{
    BR_ASSERT(!loop->is_lent);
    br_list_init(&waiter->link);
    br_list_push_back(&loop->finished, &waiter->link);
}

static void follow_up_borrowers(struct br_thread_loop *loop, uv_loop_t *events)
{
    for (struct br_list *link; (link = br_list_pop_front(&loop->records)) != NULL;) {
        struct kept_record *kept = BR_LIST_OF(link, struct kept_record, link);
        loop->trace(loop->trace_context, &kept->record);
        free(kept);
    }
    if (loop->input_count > 0) {
        uv_update_time(events);
        bruit_uv_kick(loop->uv);
        watch_backlog(loop);
        unsent_loops--;
    }
    loop->is_gathering = loop->input_count >= BURST_INPUTS;
    loop->input_count = 0;
}

/* In milliseconds; -1: until a descriptor is ready. */
static int time_to_sleep(const struct br_thread_loop *loop, uv_loop_t *events)
{
#if UV_VERSION_HEX < 0x012d00 /* Older releases may sleep although the kernel does not know a new descriptor yet. */
    if (events->watcher_queue[0] != (void *)events->watcher_queue)
        return 0;
#endif
    uv_update_time(events);
    int timeout = uv_backend_timeout(events);
    int limit = loop->is_gathering ? GATHER_MS : -1;
    if (limit < 0 && loop->backlog_until != 0) /* or an exit would wait beyond that time */
        limit = (int)(br_time_since(bruit_uv_now(loop->uv), loop->backlog_until) / BRUIT_MILLISECOND) + 1;
    return limit >= 0 && (timeout < 0 || timeout > limit) ? limit : timeout;
}

void br_thread_loop_run(struct br_thread_loop *loop, uv_loop_t *events)
{
    struct pollfd backend = {.fd = uv_backend_fd(events), .events = POLLIN};
    selected = loop;
    for (bool is_alive = true; is_alive;) {
        take_lock(loop);
        follow_up_borrowers(loop, events);
        is_alive = uv_run(events, UV_RUN_NOWAIT) != 0;
        watch_backlog(loop);
        int timeout = time_to_sleep(loop, events);
        loop->wakes_at = BRUIT_NEVER;
        if (loop->uv != NULL && timeout >= 0)
            loop->wakes_at = bruit_uv_now(loop->uv) + (bruit_time)timeout * BRUIT_MILLISECOND;
        uv_mutex_unlock(&loop->lock);
        for (struct br_list *link; (link = br_list_pop_front(&loop->finished)) != NULL;)
            uv_sem_post(&BR_LIST_OF(link, struct br_thread_waiter, link)->done);
        if (is_alive && timeout != 0)
            (void)poll(&backend, 1, timeout); /* after an error the loop only turns once more */
    }
}
