/* Blocking calls to a member; see call.h. */
#include "driver/thread/call.h"

#include "base/check.h"
#include "base/time.h"

#include <stdio.h>

/* Borrowers may fill this part of the log in each period. */
#define LEAD_PARTS 32
#define LEAD_PERIOD (10 * BRUIT_MILLISECOND)
#define MESSAGE_OVERHEAD 128 /* roughly what the log adds to a message */

static _Thread_local const struct bruit_thread *current;

/* The result of this thread's last call, and what the member's thread has said about it. */
static _Thread_local struct {
    int result;
    char why[BR_THREAD_WHY_MAX];
} last_call;

void br_thread_main(void *context)
{
    struct bruit_thread *thread = context;
    current = thread;
    br_thread_loop_run(&thread->lender, &thread->loop);
    BR_ASSERT(!uv_loop_alive(&thread->loop));
}

bool br_thread_is_current(const struct bruit_thread *thread)
{
    return current == thread;
}

static void wake_caller(uv_handle_t *timer)
{
    struct br_thread_call *call = timer->data;
    br_thread_loop_finish(&call->thread->lender, &call->waiter);
}

void br_thread_call_end(struct br_thread_call *call, int result)
{
    BR_ASSERT(br_thread_is_current(call->thread));
    BR_ASSERT(call->result == BR_THREAD_WAITS);
    struct br_thread_call **link = &call->thread->waiting;
    while (*link != call)
        link = &(*link)->next;
    *link = call->next;
    call->result = result;
    if (call->on_end != NULL)
        call->on_end(call->context);
    uv_close((uv_handle_t *)&call->timer, wake_caller); /* libuv uses the caller's stack until then */
}

static void on_timeout(uv_timer_t *timer)
{
    br_thread_call_end(timer->data, BRUIT_ETIMEOUT);
}

static int start_call(struct br_thread_call *call, bruit_time now)
{
    return call->thread->has_left ? BRUIT_ECLOSED : call->start(call->context, bruit_uv_engine(call->thread->uv), now);
}

/* Returns whether the call waits. */
static bool start_or_wait(struct br_thread_call *call, bruit_time now)
{
    struct bruit_thread *thread = call->thread;
    call->result = start_call(call, now);
    if (!call->may_wait || call->result != BR_THREAD_WAITS)
        return false;
    struct br_thread_call **last = &thread->waiting; /* the call that has waited longest gets room first */
    while (*last != NULL)
        last = &(*last)->next;
    call->next = NULL;
    *last = call;
    /* Timers cannot fail. The timeout and libuv's clock are both rounded down, so add a millisecond for each. */
    uv_update_time(&thread->loop);
    (void)uv_timer_init(&thread->loop, &call->timer);
    call->timer.data = call;
    (void)uv_timer_start(&call->timer, on_timeout, call->timeout / BRUIT_MILLISECOND + 2, 0);
    return true;
}

static bool may_borrow(const struct br_thread_call *call)
{
    return call->access == BR_THREAD_READS || (call->access == BR_THREAD_PUBLISHES && !call->thread->has_input_hooks);
}

static void on_posted(struct bruit_uv *uv, void *context)
{
    struct br_thread_call *call = context;
    BR_ASSERT(uv != NULL); /* else bruit_thread_free() was called during this call */
    if (start_or_wait(call, bruit_uv_now(uv)))
        return;
    if (call->access != BR_THREAD_POSTS) /* a publisher may exit at once, so we wake it after this turn has sent */
        br_thread_loop_finish(&call->thread->lender, &call->waiter);
    else
        uv_sem_post(&call->waiter.done);
}

static int post_call(struct bruit_thread *thread, struct br_thread_call *call)
{
    int error = bruit_uv_post(thread->uv, on_posted, call);
    if (error != 0)
        return error;
    uv_sem_wait(&call->waiter.done);
    return call->result;
}

/*
 * Counts a publish. A borrower never sleeps, so its burst could push messages out of the log before the member's own
 * readers have run. Beyond a small lead, each publish therefore waits for a turn of the member's thread.
 */
static bool may_overrun_readers(struct bruit_thread *thread, size_t size, bruit_time now)
{
    if (br_time_since(thread->lead_since, now) > LEAD_PERIOD) {
        thread->lead_since = now;
        thread->lead_bytes = 0;
    }
    thread->lead_bytes += size + MESSAGE_OVERHEAD;
    return thread->lead_bytes > bruit_topic_keep_bytes(bruit_uv_engine(thread->uv)) / LEAD_PARTS;
}

static int borrow_for_call(struct bruit_thread *thread, struct br_thread_call *call)
{
    struct br_thread_loop *lender = &thread->lender;
    br_thread_loop_borrow(lender);
    bruit_time now = bruit_uv_now(thread->uv);
    if (call->access == BR_THREAD_PUBLISHES) {
        if (may_overrun_readers(thread, call->size, now) || br_thread_loop_is_late(lender, now)) {
            br_thread_loop_give_back(lender);
            return post_call(thread, call);
        }
        br_thread_loop_note_input(lender, now);
    }
    bool waits = start_or_wait(call, now);
    if (waits)
        br_thread_loop_note_wait(lender, call->timeout, now);
    br_thread_loop_give_back(lender);
    if (waits)
        uv_sem_wait(&call->waiter.done);
    return call->result;
}

static int pass_call(struct bruit_thread *thread, struct br_thread_call *call)
{
    if (br_thread_is_current(thread))
        return call->may_wait ? BRUIT_EBUSY : start_call(call, bruit_uv_now(thread->uv));
    if (uv_sem_init(&call->waiter.done, 0) != 0)
        return BRUIT_ENOMEM;
    int result = may_borrow(call) ? borrow_for_call(thread, call) : post_call(thread, call);
    uv_sem_destroy(&call->waiter.done);
    return result;
}

int br_thread_call_run(struct bruit_thread *thread, struct br_thread_call *call)
{
    BR_ASSERT(call->start != NULL);
    call->thread = thread;
    last_call.why[0] = '\0';
    last_call.result = pass_call(thread, call);
    return last_call.result;
}

char *br_thread_why(void)
{
    return last_call.why;
}

void br_thread_fail(int error, const char *sentence, const char *detail)
{
    last_call.result = error;
    (void)snprintf(last_call.why, sizeof last_call.why, "%s%s%s", sentence, detail[0] != '\0' ? ": " : "", detail);
}

const char *bruit_thread_strerror(int code)
{
    return code < 0 && code == last_call.result && last_call.why[0] != '\0' ? last_call.why : bruit_strerror(code);
}

int bruit_thread_call(struct bruit_thread *thread, bruit_thread_call_fn fn, void *context)
{
    return br_thread_call_run(thread, &(struct br_thread_call){.start = fn, .context = context});
}

/* A read may allocate an index, and the program's allocator must not run on two threads. */
int bruit_thread_inspect(struct bruit_thread *thread, bruit_thread_call_fn fn, void *context)
{
    enum br_thread_access access = thread->has_input_hooks ? BR_THREAD_POSTS : BR_THREAD_READS;
    return br_thread_call_run(thread, &(struct br_thread_call){.start = fn, .context = context, .access = access});
}

void br_thread_on_event(struct bruit_uv *uv, void *context, const struct bruit_event *event)
{
    struct bruit_thread *thread = context;
    if (thread->on_event != NULL)
        thread->on_event(thread, thread->context, event);
    thread->has_left |= event->type == BRUIT_EVENT_LEAVE_DONE;
    for (struct br_thread_call *call = thread->waiting, *next; call != NULL; call = next) {
        next = call->next;
        int result =
            call->on_event == NULL ? BR_THREAD_WAITS : call->on_event(call->context, bruit_uv_engine(uv), event);
        if (result != BR_THREAD_WAITS)
            br_thread_call_end(call, result);
        else if (thread->has_left)
            br_thread_call_end(call, BRUIT_ECLOSED);
    }
}
