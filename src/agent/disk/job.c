/*
 * Work outside the loop; see job.h.
 *
 *     from                to        when
 *     IDLE                WORKING   br_job_start
 *     WORKING             OVERDUE   BR_JOB_PATIENCE_MS have passed
 *     WORKING, OVERDUE    CLOSING   `work` has returned
 *     CLOSING             IDLE      both handles are closed; then `done` is called
 */
#include "agent/disk/job.h"

#include "base/check.h"

static void run_work(void *argument)
{
    struct br_job *job = argument;
    job->work(job->context);
    (void)uv_async_send(&job->finished);
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct br_job *job = handle->data;
    BR_ASSERT(job->state == BR_JOB_CLOSING);
    if (handle->type == UV_TIMER) {
        uv_close((uv_handle_t *)&job->finished, on_handle_closed);
        return;
    }
    job->state = BR_JOB_IDLE;
    job->disk->vital_count -= !job->is_expendable;
    job->done(job->context);
}

static void on_finished(uv_async_t *async)
{
    struct br_job *job = async->data;
    BR_ASSERT(job->state == BR_JOB_WORKING || job->state == BR_JOB_OVERDUE);
    if (job->has_thread)
        (void)uv_thread_join(&job->thread);
    if (job->state == BR_JOB_OVERDUE)
        br_log(job->disk->log, BRUIT_TRACE_INFO, "agent", "The disk of %s responds again", job->name);
    job->state = BR_JOB_CLOSING;
    uv_close((uv_handle_t *)&job->timer, on_handle_closed);
}

static void on_overdue(uv_timer_t *timer)
{
    struct br_job *job = timer->data;
    if (job->state == BR_JOB_WORKING)
        br_log(job->disk->log, BRUIT_TRACE_WARN, "agent", "The disk of %s has not responded for %d s", job->name,
               BR_JOB_PATIENCE_MS / 1000);
    job->state = BR_JOB_OVERDUE;
    job->disk->on_overdue(job->disk);
}

void br_job_start(struct br_job *job)
{
    BR_ASSERT(job->state == BR_JOB_IDLE);
    if (job->disk == NULL) {
        job->work(job->context);
        job->done(job->context);
        return;
    }
    job->state = BR_JOB_WORKING;
    job->disk->vital_count += !job->is_expendable;
    /* These calls cannot fail: they allocate nothing, and the loop already has its wakeup descriptor. */
    (void)uv_async_init(job->disk->loop, &job->finished, on_finished);
    (void)uv_timer_init(job->disk->loop, &job->timer);
    (void)uv_timer_start(&job->timer, on_overdue, BR_JOB_PATIENCE_MS, 1000);
    job->finished.data = job->timer.data = job;
    job->has_thread = uv_thread_create(&job->thread, run_work, job) == 0;
    if (!job->has_thread)
        run_work(job); /* at the limit of threads, a possible stall is better than a lost file */
}
