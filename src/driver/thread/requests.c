/* The blocking calls to modules: user events, queries and replicated state. */
#include "base/check.h"
#include "base/time.h"
#include "driver/thread/call.h"

#include <stdio.h>

#define TIMEOUT_MAX (24 * 3600 * BRUIT_SECOND)

/* The module ends its request with an event. The timer of the call matters only if there is no memory for that. */
#define EVENT_GRACE (5 * BRUIT_SECOND)

/* For a module, 0 would mean its default. */
static bruit_time module_timeout(bruit_time timeout)
{
    return br_time_max(1, br_time_min(timeout, TIMEOUT_MAX));
}

/* ---- events and responses ---- */

/* Gossip takes some events every 5 s however busy it is, so only a crowd of senders waits this long. */
#define SEND_TIMEOUT (60 * BRUIT_SECOND)

struct message {
    struct bruit_thread *thread;
    const char *name;
    uint64_t handle;
    struct bruit_bytes payload;
    char *why;
};

static int send_event(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct message *message = context;
    int error = bruit_user_event(engine, bruit_text(message->name), message->payload, false, now);
    br_thread_explain_event(engine, bruit_text(message->name), message->payload, error, message->why);
    return error;
}

static int send_or_wait(void *context, struct bruit_engine *engine, bruit_time now)
{
    return bruit_event_held(engine) > 0 ? BR_THREAD_WAITS : send_event(context, engine, now);
}

/* The engine reports each held event when it sends it. */
static int send_when_released(void *context, struct bruit_engine *engine, const struct bruit_event *event)
{
    const struct message *message = context;
    if (event->type != BRUIT_EVENT_USER)
        return BR_THREAD_WAITS;
    return send_or_wait(context, engine, bruit_uv_now(message->thread->uv));
}

int bruit_thread_send(struct bruit_thread *thread, const char *name, struct bruit_bytes payload)
{
    BR_ASSERT(name != NULL);
    struct message message = {.thread = thread, .name = name, .payload = payload, .why = br_thread_why()};
    if (br_thread_is_current(thread))
        return bruit_thread_call(thread, send_event, &message);
    struct br_thread_call call = {.start = send_or_wait,
                                  .on_event = send_when_released,
                                  .context = &message,
                                  .may_wait = true,
                                  .timeout = SEND_TIMEOUT};
    return br_thread_call_run(thread, &call);
}

static int send_response(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct message *message = context;
    int error = bruit_query_respond(engine, message->handle, message->payload, now);
    br_thread_explain_response(engine, message->handle, message->payload, error, message->why);
    return error;
}

int bruit_thread_respond(struct bruit_thread *thread, uint64_t handle, struct bruit_bytes payload)
{
    struct message message = {.handle = handle, .payload = payload, .why = br_thread_why()};
    return bruit_thread_call(thread, send_response, &message);
}

/* ---- queries ---- */

struct query {
    struct bruit_query_params params;
    bruit_thread_answer_fn each;
    void *context;
    uint32_t request;
    int response_count;
    char *why;
};

static int start_query(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct query *query = context;
    int error = bruit_query_start(engine, &query->params, &query->request, now);
    br_thread_explain_query(engine, error, query->why);
    return error != 0 ? error : BR_THREAD_WAITS;
}

static int collect_response(void *context, struct bruit_engine *engine, const struct bruit_event *event)
{
    struct query *query = context;
    struct bruit_query_answer answer;
    (void)engine;
    if (event->request != query->request)
        return BR_THREAD_WAITS;
    if (event->type == BRUIT_EVENT_QUERY_RESPONSE && bruit_query_answer_read(event, &answer) == 0) {
        query->response_count++;
        if (query->each != NULL)
            query->each(query->context, &answer);
    }
    return event->type == BRUIT_EVENT_QUERY_DONE ? query->response_count : BR_THREAD_WAITS;
}

int bruit_thread_ask(struct bruit_thread *thread, const char *name, struct bruit_bytes payload, bruit_time timeout,
                     bruit_thread_answer_fn each, void *context)
{
    BR_ASSERT(name != NULL);
    struct query query = {.params = {.struct_size = sizeof query.params,
                                     .name = bruit_text(name),
                                     .payload = payload,
                                     .timeout = module_timeout(timeout),
                                     .until = BRUIT_QUERY_UNTIL_RESPONDED},
                          .each = each,
                          .context = context,
                          .why = br_thread_why()};
    struct br_thread_call call = {.start = start_query,
                                  .on_event = collect_response,
                                  .context = &query,
                                  .may_wait = true,
                                  .timeout = query.params.timeout + EVENT_GRACE};
    int result = br_thread_call_run(thread, &call);
    return result == BRUIT_ETIMEOUT ? query.response_count : result;
}

/* ---- replicated state ---- */

/* The module's limit for a plain write whose timeout is 0. */
#define PLAIN_TIMEOUT (5 * BRUIT_SECOND)

struct write {
    struct bruit_thread *thread;
    struct bruit_bytes key;
    const struct bruit_bytes *value; /* NULL: a delete */
    bool is_reset;                   /* `key` names a counter */
    struct bruit_kv_write how;
    bool may_wait;
    bruit_time began_at; /* 0: not yet */
    uint32_t request;    /* 0: the write has not been made */
    char *why;
};

static int start_write(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct write *write = context;
    uint32_t *request = write->may_wait ? &write->request : NULL;
    write->began_at = write->began_at != 0 ? write->began_at : now;
    write->how.waited = br_time_since(write->began_at, now);
    int error = write->is_reset        ? bruit_counter_reset(engine, write->key, &write->how, request, now)
                : write->value == NULL ? bruit_kv_delete(engine, write->key, &write->how, request, now)
                                       : bruit_kv_put(engine, write->key, *write->value, &write->how, request, now);
    if (write->is_reset)
        br_thread_explain_counter(engine, error, write->why);
    else
        br_thread_explain_write(engine, write->key, write->value == NULL ? bruit_text("") : *write->value, error,
                                write->why);
    return error == BRUIT_KV_AGAIN || (error == 0 && write->request != 0) ? BR_THREAD_WAITS : error;
}

static int follow_write(void *context, struct bruit_engine *engine, const struct bruit_event *event)
{
    const struct write *write = context;
    struct bruit_kv_done done;
    if (write->request == 0 && event->type == BRUIT_EVENT_KV_AGAIN)
        return start_write(context, engine, bruit_uv_now(write->thread->uv));
    if (bruit_kv_done_read(event, &done) != 0 || done.request != write->request)
        return BR_THREAD_WAITS;
    if (done.error == BRUIT_ETIMEOUT && done.is_plain != 0)
        (void)bruit_kv_safe_text(engine, done.error, write->why, BR_THREAD_WHY_MAX);
    return done.error;
}

/* A callback cannot wait. Its write is the engine's own, unless it asks for other members, which is refused. */
static int run_write(struct bruit_thread *thread, struct bruit_bytes key, const struct bruit_bytes *value,
                     bool is_reset, uint32_t ack, uint32_t ack_zones, bruit_time timeout)
{
    bool may_wait = ack > 1 || ack_zones > 0 || !br_thread_is_current(thread);
    struct write write = {.thread = thread,
                          .key = key,
                          .value = value,
                          .is_reset = is_reset,
                          .how = {.struct_size = sizeof write.how,
                                  .ack = ack,
                                  .ack_zones = ack_zones,
                                  .ack_timeout = module_timeout(timeout),
                                  .policy = may_wait ? BRUIT_KV_SAFE : BRUIT_KV_AT_ONCE},
                          .may_wait = may_wait,
                          .why = br_thread_why()};
    struct br_thread_call call = {.start = start_write,
                                  .on_event = follow_write,
                                  .context = &write,
                                  .may_wait = may_wait,
                                  .timeout = br_time_max(write.how.ack_timeout, PLAIN_TIMEOUT) + EVENT_GRACE};
    return br_thread_call_run(thread, &call);
}

int bruit_thread_put(struct bruit_thread *thread, struct bruit_bytes key, struct bruit_bytes value, uint32_t ack,
                     bruit_time timeout)
{
    return run_write(thread, key, &value, false, ack, 0, timeout);
}

int bruit_thread_delete(struct bruit_thread *thread, struct bruit_bytes key, uint32_t ack, bruit_time timeout)
{
    return run_write(thread, key, NULL, false, ack, 0, timeout);
}

int bruit_thread_put_zones(struct bruit_thread *thread, struct bruit_bytes key, struct bruit_bytes value, uint32_t ack,
                           uint32_t ack_zones, bruit_time timeout)
{
    return run_write(thread, key, &value, false, ack, ack_zones, timeout);
}

int bruit_thread_delete_zones(struct bruit_thread *thread, struct bruit_bytes key, uint32_t ack, uint32_t ack_zones,
                              bruit_time timeout)
{
    return run_write(thread, key, NULL, false, ack, ack_zones, timeout);
}

int bruit_thread_counter_reset(struct bruit_thread *thread, struct bruit_bytes name, uint32_t ack, bruit_time timeout)
{
    return run_write(thread, name, NULL, true, ack, 0, timeout);
}

struct read {
    struct bruit_bytes key;
    void *buffer;
    size_t capacity;
    char *why;
};

static int copy_value(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct read *read = context;
    struct bruit_kv_entry entry;
    (void)now;
    int error = bruit_kv_get(engine, read->key, 0, &entry);
    uint32_t found = error == BRUIT_ENOENT ? BRUIT_READ_EMPTY : 0;
    int doubt = br_thread_gate(engine, BRUIT_READ_KEY, read->key, found, read->why);
    if (doubt != 0)
        return doubt;
    if (error == BRUIT_ETOOBIG)
        (void)snprintf(read->why, BR_THREAD_WHY_MAX, "the value has more than 64 KiB: set takes_large_values");
    if (error != 0)
        return error;
    size_t size = entry.value.size < read->capacity ? entry.value.size : read->capacity;
    if (size > 0)
        memcpy(read->buffer, entry.value.data, size);
    return (int)entry.value.size;
}

int bruit_thread_get(struct bruit_thread *thread, struct bruit_bytes key, void *buffer, size_t capacity)
{
    BR_ASSERT(buffer != NULL || capacity == 0);
    struct read read = {key, buffer, capacity, br_thread_why()};
    struct br_thread_call call = {.start = copy_value, .context = &read, .access = BR_THREAD_READS};
    return br_thread_call_run(thread, &call);
}
