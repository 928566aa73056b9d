/*
 * Work on a thread; see work.h.
 *
 *     from        to          when
 *     RUNNING     FINISHED    `run` has returned; the loop joins the thread, closes the handle and calls `done`
 *     RUNNING     ABANDONED   br_uv_work_abandon
 *     ABANDONED   HALF_GONE   `run` has returned or the handle is closed; the second of these calls `done`
 */
#include "driver/uv/work.h"

#include "base/check.h"

enum { RUNNING, FINISHED, ABANDONED, HALF_GONE };

static bool leave_running(struct br_uv_work *work, int state)
{
    int expected = RUNNING;
    return atomic_compare_exchange_strong(&work->state, &expected, state);
}

static void release_abandoned(struct br_uv_work *work)
{
    if (atomic_exchange(&work->state, HALF_GONE) == HALF_GONE)
        work->done(work->context);
}

static void *run_work(void *argument)
{
    struct br_uv_work *work = argument;
    work->run(work->context);
    if (leave_running(work, FINISHED))
        (void)uv_async_send(&work->finished);
    else
        release_abandoned(work);
    return NULL;
}

static void on_work_closed(uv_handle_t *handle)
{
    struct br_uv_work *work = handle->data;
    if (work->state == FINISHED)
        work->done(work->context);
    else
        release_abandoned(work);
}

static void on_work_finished(uv_async_t *async)
{
    struct br_uv_work *work = async->data;
    BR_ASSERT(work->state == FINISHED);
    if (work->has_thread)
        (void)pthread_join(work->thread, NULL);
    uv_close((uv_handle_t *)async, on_work_closed);
}

void br_uv_work_start(struct br_uv_work *work, uv_loop_t *loop, br_uv_work_fn *run, br_uv_work_fn *done,
                      void *context)
{
    *work = (struct br_uv_work){.run = run, .done = done, .context = context, .state = RUNNING};
    /* Cannot fail: it allocates nothing, and each loop has its wakeup descriptor from the start. */
    (void)uv_async_init(loop, &work->finished, on_work_finished);
    work->finished.data = work;
    work->has_thread = pthread_create(&work->thread, NULL, run_work, work) == 0;
    if (!work->has_thread)
        (void)run_work(work);
}

void br_uv_work_abandon(struct br_uv_work *work)
{
    if (!leave_running(work, ABANDONED))
        return;
    BR_ASSERT(work->has_thread);
    (void)pthread_detach(work->thread);
    uv_close((uv_handle_t *)&work->finished, on_work_closed);
}
