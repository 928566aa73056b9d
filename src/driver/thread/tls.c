/* The functions of <bruit/thread.h> for TLS, and the timer that follows the files; see tls.h. */
#include "driver/thread/tls.h"

#include "base/check.h"
#include "driver/thread/call.h"
#include "driver/uv/work.h"

#include <stdlib.h>

_Static_assert(BRUIT_THREAD_TLS_WHY_MAX <= BR_THREAD_WHY_MAX, "a sentence fits into br_thread_why()");

/* A look on a thread of its own: a file system that hangs must stop neither the member nor its end. */
struct br_thread_reading {
    struct br_uv_work work;
    struct br_member_look *look;
    struct bruit_thread *thread; /* NULL once the member has closed */
};

/* ---- following the files ---- */

static void read_files(void *context)
{
    br_member_look_read(((struct br_thread_reading *)context)->look);
}

static void on_files_read(void *context)
{
    struct br_thread_reading *reading = context;
    struct bruit_thread *thread = reading->thread;
    if (thread != NULL) {
        thread->tls.reading = NULL;
        br_member_trust_follow(&thread->tls.trust, reading->look, bruit_uv_engine(thread->uv),
                               bruit_uv_now(thread->uv));
        bruit_uv_kick(thread->uv);
    } else {
        br_member_look_free(reading->look);
    }
    free(reading);
}

static void on_look_timer(uv_timer_t *timer)
{
    struct bruit_thread *thread = timer->data;
    if (thread->tls.reading != NULL || thread->has_left)
        return;
    struct br_thread_reading *reading = calloc(1, sizeof *reading);
    if (reading == NULL || (reading->look = br_member_look_again(&thread->tls.trust)) == NULL) {
        free(reading);
        return;
    }
    reading->thread = thread;
    thread->tls.reading = reading;
    br_uv_work_start(&reading->work, &thread->loop, read_files, on_files_read, reading);
}

/* Without TLS the member does not wake for it. Timers cannot fail. */
static void set_look_timer(struct bruit_thread *thread)
{
    if (thread->tls.trust.in_force == NULL)
        (void)uv_timer_stop(&thread->tls.timer);
    else
        (void)uv_timer_start(&thread->tls.timer, on_look_timer, BR_TRUST_LOOK_INTERVAL_MS, BR_TRUST_LOOK_INTERVAL_MS);
}

void br_thread_tls_start(struct bruit_thread *thread)
{
    (void)uv_timer_init(&thread->loop, &thread->tls.timer);
    thread->tls.timer.data = thread;
    set_look_timer(thread);
}

void br_thread_tls_close(struct bruit_thread *thread)
{
    struct br_thread_reading *reading = thread->tls.reading;
    uv_close((uv_handle_t *)&thread->tls.timer, NULL);
    if (reading == NULL)
        return;
    reading->thread = NULL;
    br_uv_work_abandon(&reading->work);
}

/* ---- settings ---- */

static void log_trust(void *context, int level, const char *line)
{
    struct bruit_thread *thread = context;
    struct br_tracer *tracer = &thread->tls.tracer;
    tracer->now = bruit_uv_now(thread->uv);
    if (level == BRUIT_TRACE_ERROR)
        BR_TRACE(tracer, module_error, .name = "tls", .text = bruit_text(line));
    else if (level == BRUIT_TRACE_WARN)
        BR_TRACE(tracer, module_warning, .name = "tls", .text = bruit_text(line));
    else
        BR_TRACE(tracer, module_info, .name = "tls", .text = bruit_text(line));
}

/* *out is NULL without settings. */
static int look_at(const struct bruit_thread_tls *settings, struct br_member_look **out)
{
    *out = settings != NULL ? br_member_look_new(settings) : NULL;
    if (*out != NULL)
        br_member_look_read(*out);
    return settings != NULL && *out == NULL ? BRUIT_ENOMEM : 0;
}

int br_thread_tls_open(struct bruit_thread *thread, const struct bruit_thread_tls *settings,
                       const struct bruit_config *config, const struct bruit_env *env,
                       char why[BRUIT_THREAD_TLS_WHY_MAX])
{
    struct br_member_look *look;
    thread->tls.trust =
        (struct br_member_trust){.log = log_trust, .context = thread, .has_gossip_key = config->key_count > 0};
    br_tracer_init(&thread->tls.tracer, env->trace, env->context, env->trace_level);
    (void)snprintf(why, BRUIT_THREAD_TLS_WHY_MAX, "out of memory");
    int error = look_at(settings, &look);
    if (look == NULL)
        return error;
    return br_member_trust_change(&thread->tls.trust, look, bruit_uv_engine(thread->uv), bruit_uv_now(thread->uv), why);
}

struct tls_request {
    struct bruit_thread *thread;
    struct br_member_look *look;
    struct bruit_bytes note;
    struct bruit_thread_tls_status *status;
    char *why;
};

static int change_settings(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct tls_request *request = context;
    int error = br_member_trust_change(&request->thread->tls.trust, request->look, engine, now, request->why);
    request->look = NULL;
    set_look_timer(request->thread);
    return error;
}

int bruit_thread_tls_configure(struct bruit_thread *thread, const struct bruit_thread_tls *tls)
{
    struct tls_request request = {.thread = thread, .why = br_thread_why()};
    int error = look_at(tls, &request.look);
    if (error == 0)
        error = bruit_thread_call(thread, change_settings, &request);
    br_member_look_free(request.look);
    return error;
}

/* ---- status and notes ---- */

static int get_status(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct tls_request *request = context;
    (void)now;
    br_member_trust_status(&request->thread->tls.trust, engine, request->status);
    return 0;
}

int bruit_thread_tls_status_get_sized(struct bruit_thread *thread, struct bruit_thread_tls_status *out, size_t size)
{
    struct bruit_thread_tls_status status = {.refusal = ""};
    int error = bruit_thread_call(thread, get_status, &(struct tls_request){.thread = thread, .status = &status});
    memset(out, 0, size);
    memcpy(out, &status, size < sizeof status ? size : sizeof status);
    return error;
}

static int add_note(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct tls_request *request = context;
    int error = bruit_tls_add_note(engine, request->note, now);
    if (error != 0)
        (void)snprintf(request->why, BR_THREAD_WHY_MAX, "%s", br_member_trust_explain_note(error));
    return error;
}

int bruit_thread_tls_add_note(struct bruit_thread *thread, struct bruit_bytes note)
{
    return bruit_thread_call(thread, add_note, &(struct tls_request){.note = note, .why = br_thread_why()});
}
