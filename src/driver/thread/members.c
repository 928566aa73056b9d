/* The blocking calls about membership: join, wait, list, flush and leave. */
#include "base/check.h"
#include "base/time.h"
#include "driver/thread/call.h"

#include <stdio.h>
#include <stdlib.h>

/* The pause between attempts doubles from BR_JOIN_PAUSE_MIN to this. */
#define JOIN_PAUSE_MAX BRUIT_SECOND

/* ---- join ---- */

struct join {
    struct br_thread_call call;
    const char *address;
    struct attempt *attempt;
    char reason[BRUIT_KV_WHY_MAX];
    bool is_alone;
    bool has_failed;
    bool is_held_back; /* `reason` says why */
};

/* The driver cannot cancel an attempt, so an attempt may outlive its call. `join` is NULL then. */
struct attempt {
    struct join *join;
};

static int keep_seed(struct bruit_uv *uv, struct join *join)
{
    join->is_alone = bruit_member_alive_count(bruit_uv_engine(uv)) == 1;
    return bruit_uv_keep_seeds(uv, &join->address, 1, join->call.thread->join_flags);
}

static int note_failure(struct join *join, const struct bruit_uv_joined *joined)
{
    if (joined->count > 0)
        (void)snprintf(join->reason, sizeof join->reason, "%s", joined->results[0].text); /* may be cut */
    return joined->count > 0 && joined->results[0].error == BRUIT_EINVAL ? BRUIT_EINVAL : BRUIT_ETIMEOUT;
}

static void on_joined(struct bruit_uv *uv, void *context, const struct bruit_uv_joined *joined)
{
    struct attempt *attempt = context;
    struct join *join = attempt->join;
    if (join != NULL) {
        BR_ASSERT(join->attempt == attempt);
        br_thread_call_end(&join->call, joined->contacted > 0 ? keep_seed(uv, join) : note_failure(join, joined));
    }
    free(attempt);
}

static int start_attempt(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct join *join = context;
    (void)engine, (void)now;
    join->attempt = malloc(sizeof *join->attempt);
    if (join->attempt == NULL)
        return BRUIT_ENOMEM;
    join->attempt->join = join;
    const struct bruit_thread *thread = join->call.thread;
    int error = bruit_uv_join_names(thread->uv, &join->address, 1, thread->join_flags, on_joined, join->attempt);
    if (error == 0)
        return BR_THREAD_WAITS;
    free(join->attempt);
    (void)snprintf(join->reason, sizeof join->reason, "%s", bruit_strerror(error)); /* fits */
    return error;
}

static void abandon_attempt(void *context)
{
    struct join *join = context;
    join->attempt->join = NULL;
}

static int check_synced(void *context, struct bruit_engine *engine, const struct bruit_event *event)
{
    (void)context, (void)event;
    return bruit_kv_is_synced(engine) ? 0 : BR_THREAD_WAITS;
}

static void note_join_ended(struct bruit_thread *thread, struct bruit_engine *engine, bruit_time now)
{
    bruit_kv_join_ended(engine, now);
    if (thread->expects_join)
        (void)bruit_kv_expect_join(engine, false, now); /* or there is no store */
    thread->expects_join = false;
}

static int start_sync_wait(void *context, struct bruit_engine *engine, bruit_time now)
{
    note_join_ended(context, engine, now);
    return check_synced(context, engine, NULL);
}

/* The join has already succeeded, so a timeout of this wait is no error. */
static void await_sync(struct bruit_thread *thread, bruit_time timeout)
{
    struct br_thread_call call = {
        .start = start_sync_wait, .on_event = check_synced, .context = thread, .may_wait = true, .timeout = timeout};
    (void)br_thread_call_run(thread, &call);
}

/* Also a join that has failed may have shown that a cluster exists. */
static int conclude_join(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct join *join = context;
    if (join->has_failed)
        note_join_ended(join->call.thread, engine, now);
    join->is_held_back = bruit_kv_is_held_back(engine, join->reason, sizeof join->reason);
    return 0;
}

int bruit_thread_join(struct bruit_thread *thread, const char *address, bruit_time timeout, char *why, size_t why_size)
{
    BR_ASSERT(address != NULL);
    struct join join = {.address = address};
    bruit_time deadline = br_time_add(uv_hrtime(), timeout);
    int error;
    (void)snprintf(join.reason, sizeof join.reason, "%s did not answer in time", address); /* may be cut */
    for (bruit_time pause = BR_JOIN_PAUSE_MIN;; pause = br_time_min(2 * pause, JOIN_PAUSE_MAX)) {
        join.call = (struct br_thread_call){.start = start_attempt,
                                            .on_end = abandon_attempt,
                                            .context = &join,
                                            .may_wait = true,
                                            .timeout = br_time_since(uv_hrtime(), deadline)};
        error = br_thread_call_run(thread, &join.call);
        bruit_time left = br_time_since(uv_hrtime(), deadline);
        if (error != BRUIT_ETIMEOUT || left == 0)
            break;
        uv_sleep((unsigned)(br_time_min(pause, left) / BRUIT_MILLISECOND) + 1);
    }
    if (error == 0)
        await_sync(thread, br_time_since(uv_hrtime(), deadline));
    join.has_failed = error != 0;
    if (error == 0 || error == BRUIT_ETIMEOUT)
        (void)bruit_thread_call(thread, conclude_join, &join); /* it fails only if the member has stopped */
    if (error == 0 && why != NULL)
        (void)snprintf(why, why_size, "%s",
                       join.is_held_back ? join.reason
                       : join.is_alone   ? "this member is alone: it reached only itself"
                                         : "");
    if (error != 0 && why != NULL)
        (void)snprintf(why, why_size, "%s",
                       error == BRUIT_ETIMEOUT || error == BRUIT_EINVAL ? join.reason : bruit_strerror(error));
    return error;
}

/* ---- join in the background ---- */

struct background_request {
    struct bruit_thread *thread;
    const char *const *seeds;
    bruit_thread_join_fn report;
    void *context;
    char *why;
};

static int start_background_join(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct background_request *r = context;
    size_t count = 0;
    (void)engine, (void)now;
    while (r->seeds[count] != NULL)
        count++;
    int error = br_background_join_start(&r->thread->background, r->seeds, count, r->thread->join_flags, r->report,
                                         r->context, r->why);
    if (error == 0) /* that join ends the expectation itself */
        r->thread->expects_join = false;
    return error;
}

int bruit_thread_join_in_background(struct bruit_thread *thread, const char *const *seeds, bruit_thread_join_fn report,
                                    void *context, char *why, size_t why_size)
{
    BR_ASSERT(seeds != NULL);
    struct background_request request = {thread, seeds, report, context, br_thread_why()};
    int error = bruit_thread_call(thread, start_background_join, &request);
    if (why != NULL)
        (void)snprintf(why, why_size, "%s", error == 0 ? "" : bruit_thread_strerror(error)); /* may be cut */
    return error;
}

/* ---- wait ---- */

static int check_state(void *why, struct bruit_engine *engine, const struct bruit_event *event)
{
    (void)event;
    int doubt = br_thread_gate(engine, BRUIT_READ_KEY, bruit_text(""), BRUIT_READ_EMPTY, why);
    return doubt == BRUIT_EBUSY ? BR_THREAD_WAITS : doubt;
}

static int start_state_wait(void *why, struct bruit_engine *engine, bruit_time now)
{
    (void)now;
    return check_state(why, engine, NULL);
}

int bruit_thread_wait_synced(struct bruit_thread *thread, bruit_time timeout)
{
    struct br_thread_call call = {.start = start_state_wait,
                                  .on_event = check_state,
                                  .context = br_thread_why(),
                                  .may_wait = true,
                                  .timeout = timeout};
    return br_thread_call_run(thread, &call);
}

static int check_count(void *count, struct bruit_engine *engine, const struct bruit_event *event)
{
    (void)event;
    return bruit_member_alive_count(engine) >= *(size_t *)count ? 0 : BR_THREAD_WAITS;
}

static int start_wait(void *count, struct bruit_engine *engine, bruit_time now)
{
    (void)now;
    return check_count(count, engine, NULL);
}

int bruit_thread_wait(struct bruit_thread *thread, size_t count, bruit_time timeout)
{
    struct br_thread_call call = {
        .start = start_wait, .on_event = check_count, .context = &count, .may_wait = true, .timeout = timeout};
    return br_thread_call_run(thread, &call);
}

/* ---- list ---- */

struct listing {
    bruit_thread_member_fn each;
    void *context;
};

static int list_members(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct listing *listing = context;
    struct bruit_member member;
    (void)now;
    for (bruit_node node = 0; listing->each != NULL && (node = bruit_member_next(engine, node)) != 0;)
        if (bruit_member_get(engine, node, &member) == 0 &&
            (member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT))
            listing->each(listing->context, &member);
    return (int)bruit_member_alive_count(engine);
}

int bruit_thread_members(struct bruit_thread *thread, bruit_thread_member_fn each, void *context)
{
    struct listing listing = {each, context}; /* `each` is a callback, and so belongs on the member's thread */
    return (each == NULL ? bruit_thread_inspect : bruit_thread_call)(thread, list_members, &listing);
}

/* ---- stop ---- */

/* For each stage of the goodbye, as the agent's -broadcast-timeout. */
#define GOODBYE_TIMEOUT (5 * BRUIT_SECOND)

struct stopping {
    enum bruit_stop_kind kind;
    bruit_time limit;
    char remains[256];
};

static int start_stop(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct stopping *stopping = context;
    int error = bruit_stop(engine, stopping->kind, stopping->limit, GOODBYE_TIMEOUT, now);
    return error != 0 ? error : BR_THREAD_WAITS;
}

static int check_stopped(void *context, struct bruit_engine *engine, const struct bruit_event *event)
{
    struct stopping *stopping = context;
    if (event->type != BRUIT_EVENT_STOP_DONE)
        return BR_THREAD_WAITS;
    (void)bruit_stop_remains(engine, stopping->remains, sizeof stopping->remains);
    return event->error;
}

int bruit_thread_stop(struct bruit_thread *thread, enum bruit_stop_kind kind, bruit_time limit, char *why,
                      size_t why_size)
{
    struct stopping stopping = {.kind = kind, .limit = limit};
    struct br_thread_call call = {
        .start = start_stop, .on_event = check_stopped, .context = &stopping, .may_wait = true, .timeout = BRUIT_NEVER};
    int error = br_thread_call_run(thread, &call);
    if (why != NULL && error == BRUIT_EUNSENT)
        (void)snprintf(why, why_size, "%s (%s)", bruit_strerror(error), stopping.remains);
    else if (why != NULL)
        (void)snprintf(why, why_size, "%s", error == 0 ? "" : bruit_strerror(error));
    return error;
}

struct flushing {
    struct bruit_thread *thread;
    bruit_time timeout;
    uint32_t request;
    char remains[256];
};

static int start_flush(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct flushing *flushing = context;
    int error = bruit_flush(engine, flushing->timeout, &flushing->request, now);
    return error != 0 ? error : BR_THREAD_WAITS;
}

static int check_flushed(void *context, struct bruit_engine *engine, const struct bruit_event *event)
{
    struct flushing *flushing = context;
    (void)engine;
    if (event->type != BRUIT_EVENT_FLUSH_DONE || event->request < flushing->request)
        return BR_THREAD_WAITS;
    if (event->data.size > 0)
        (void)snprintf(flushing->remains, sizeof flushing->remains, "%.*s", (int)event->data.size, event->data.data);
    return event->error;
}

static void note_remains(void *context)
{
    struct flushing *flushing = context;
    if (flushing->remains[0] == '\0')
        (void)bruit_stop_remains(bruit_uv_engine(flushing->thread->uv), flushing->remains, sizeof flushing->remains);
}

/* Our timer runs so much longer than the engine's, whose result is exact. It fires only if the engine goes on for
 * another caller, who has more time. */
#define FLUSH_GRACE (20 * BRUIT_MILLISECOND)

int bruit_thread_flush(struct bruit_thread *thread, bruit_time timeout, char *why, size_t why_size)
{
    struct flushing flushing = {.thread = thread, .timeout = timeout};
    struct br_thread_call call = {.start = start_flush,
                                  .on_event = check_flushed,
                                  .on_end = note_remains,
                                  .context = &flushing,
                                  .may_wait = true,
                                  .timeout = br_time_add(timeout, FLUSH_GRACE)};
    int error = br_thread_call_run(thread, &call);
    error = error == BRUIT_ETIMEOUT ? BRUIT_EUNSENT : error;
    if (error == BRUIT_EUNSENT) /* the general sentence says that the member has stopped */
        br_thread_fail(error, "no other member has confirmed all that this member has accepted", flushing.remains);
    if (why != NULL)
        (void)snprintf(why, why_size, "%s", error == 0 ? "" : bruit_thread_strerror(error));
    return error;
}

static int start_leave(void *timeout, struct bruit_engine *engine, bruit_time now)
{
    int error = bruit_leave(engine, *(bruit_time *)timeout, now);
    return error != 0 ? error : BR_THREAD_WAITS;
}

static int check_left(void *context, struct bruit_engine *engine, const struct bruit_event *event)
{
    (void)context, (void)engine;
    return event->type == BRUIT_EVENT_LEAVE_DONE ? event->error : BR_THREAD_WAITS;
}

int bruit_thread_leave(struct bruit_thread *thread, bruit_time timeout)
{
    struct br_thread_call call = {
        .start = start_leave, .on_event = check_left, .context = &timeout, .may_wait = true, .timeout = BRUIT_NEVER};
    return br_thread_call_run(thread, &call);
}
