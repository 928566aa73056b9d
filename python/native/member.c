/* A member on its own thread, and the queue of its news: events, log lines and the ends of requests. */
#include "operations.h"

#include "base/check.h"
#include "driver/thread/call.h"

#include <stdlib.h>
#include <unistd.h>

/* Above this size, the queue takes only news that Python waits for. The number of open requests bounds those. */
#define NEWS_SIZE_MAX (8 * 1024 * 1024)

struct br_py_member {
    uv_mutex_t call_lock;        /* held during a call and during the stop */
    struct bruit_thread *thread; /* NULL after the stop */
    struct bruit_cipher cipher;
    bool has_cipher;
    int wakeup;

    struct br_parking parking; /* under the lock of thread->lender */

    uv_mutex_t lock; /* guards the fields below */
    struct br_blob news;
    size_t complete_size; /* of the news, without a record that is being written */
    uint64_t dropped_count;
    bool has_tried_join;
};

/* ---- news ---- */

static void unlock_news(struct br_py_member *member)
{
    BR_ASSERT(member->news.size >= member->complete_size);
    if (member->news.failed) {
        member->news.failed = false;
        member->news.size = member->complete_size;
        member->dropped_count++;
    }
    bool is_first = member->complete_size == 0 && member->news.size > 0;
    member->complete_size = member->news.size;
    uv_mutex_unlock(&member->lock);
    if (is_first) {
        ssize_t size = write(member->wakeup, &(uint64_t){1}, sizeof(uint64_t));
        (void)size; /* a full descriptor is readable already */
    }
}

/* The caller holds the lock of the news. */
static void report_ready_readers(struct br_py_member *member)
{
    for (uint64_t ticket; (ticket = br_parking_next(&member->parking)) != 0;) {
        br_py_pack_head(&member->news, "ready", 1);
        br_pack_uint(&member->news, NULL, ticket);
    }
}

static void on_event(struct bruit_thread *thread, void *context, const struct bruit_event *event)
{
    struct br_py_member *member = context;
    bool may_drop = event->type == BRUIT_EVENT_STATUS || event->type == BRUIT_EVENT_USER ||
                    event->type == BRUIT_EVENT_QUERY || event->type == BRUIT_EVENT_QUERY_RESPONSE ||
                    event->type == BRUIT_EVENT_DELEGATE_STATE;
    struct bruit_engine *engine = bruit_uv_engine(thread->uv);
    may_drop |= event->type == BRUIT_EVENT_MEMBER && br_py_is_plain(engine);
    br_parking_follow(&member->parking, engine, event);
    uv_mutex_lock(&member->lock);
    report_ready_readers(member);
    if (may_drop && member->news.size > NEWS_SIZE_MAX)
        member->dropped_count++;
    else
        br_py_pack_event(&member->news, engine, event);
    unlock_news(member);
}

static void add_log_line(struct br_py_member *member, int level, const char *kind, const char *line)
{
    uv_mutex_lock(&member->lock);
    if (member->news.size < NEWS_SIZE_MAX / 2) { /* log lines must not crowd out events */
        br_py_pack_head(&member->news, "log", 3);
        br_pack_uint(&member->news, NULL, (uint64_t)level);
        br_pack_string(&member->news, NULL, kind);
        br_pack_string(&member->news, NULL, line);
    }
    unlock_news(member);
}

static void on_trace(void *context, const struct bruit_trace_record *record)
{
    char line[1024];
    (void)bruit_trace_text(record, line, sizeof line); /* may be cut */
    add_log_line(context, (int)record->level, bruit_trace_name(record), line);
}

uint64_t br_py_take_news(struct br_py_member *member, struct br_blob *out)
{
    BR_ASSERT(out->data == NULL);
    uv_mutex_lock(&member->lock);
    uint64_t dropped_count = member->dropped_count;
    *out = member->news;
    member->news = BR_BLOB_EMPTY;
    member->complete_size = 0;
    member->dropped_count = 0;
    uv_mutex_unlock(&member->lock);
    return dropped_count;
}

/* ---- start and stop ---- */

void br_py_config_memberlist(struct bruit_config *config)
{
    static const struct bruit_module *const modules[] = {&bruit_owner_module, &bruit_direct_module,
                                                         &bruit_delegate_module};
    bruit_config_memberlist(config);
    config->modules = modules;
    config->module_count = sizeof modules / sizeof modules[0];
}

static struct br_py_member *new_member(int wakeup)
{
    struct br_py_member *member = malloc(sizeof *member);
    if (member == NULL)
        return NULL;
    *member = (struct br_py_member){
        .call_lock = PTHREAD_MUTEX_INITIALIZER, .wakeup = wakeup, .lock = PTHREAD_MUTEX_INITIALIZER};
    return member;
}

int br_py_start(struct br_py_member **out, const struct bruit_thread_options *given, int trace_level, int wakeup,
                char *why, size_t why_size)
{
    BR_ASSERT(wakeup >= 0);
    struct br_py_member *member = new_member(wakeup);
    if (member == NULL)
        return BRUIT_ENOMEM;
    struct bruit_env env = {.context = member, .trace = on_trace, .trace_level = trace_level};
    struct bruit_thread_options options = *given;
    options.env = &env;
    options.on_event = on_event;
    options.context = member;
    options.takes_large_values = true;
    int error = 0;
    if (options.config->key_count > 0) {
        error = bruit_cipher_openssl(&member->cipher);
        member->has_cipher = error == 0;
        env.cipher = &member->cipher;
    }
    if (error == BRUIT_ENOSYS)
        (void)snprintf(why, why_size, "%s", bruit_cipher_openssl_hint()); /* may be cut */
    if (error == 0)
        error = bruit_thread_start(&member->thread, &options, why, why_size);
    if (error == 0)
        *out = member;
    else
        br_py_free(member);
    return error;
}

void br_py_stop(struct br_py_member *member)
{
    uv_mutex_lock(&member->call_lock);
    bruit_thread_free(member->thread);
    member->thread = NULL;
    if (member->has_cipher)
        bruit_cipher_openssl_close(&member->cipher);
    member->has_cipher = false;
    uv_mutex_unlock(&member->call_lock);
}

void br_py_free(struct br_py_member *member)
{
    br_py_stop(member);
    br_blob_release(&member->news);
    br_parking_fini(&member->parking);
    free(member);
}

/* Python cannot hold this lock: a signal handler could run meanwhile, and wait for a thread that needs it. */
static int call_unless_stopped(struct br_py_member *member, bruit_thread_call_fn function, void *context)
{
    uv_mutex_lock(&member->call_lock);
    int error = member->thread == NULL ? BRUIT_ECLOSED : bruit_thread_call(member->thread, function, context);
    uv_mutex_unlock(&member->call_lock);
    return error;
}

/* Lets the calling thread use the engine until give_back(). NULL after the stop. */
static struct bruit_uv *borrow_driver(struct br_py_member *member)
{
    uv_mutex_lock(&member->call_lock);
    if (member->thread == NULL) {
        uv_mutex_unlock(&member->call_lock);
        return NULL;
    }
    br_thread_loop_borrow(&member->thread->lender);
    return member->thread->uv;
}

static void give_back(struct br_py_member *member)
{
    br_thread_loop_give_back(&member->thread->lender);
    uv_mutex_unlock(&member->call_lock);
}

int br_py_call(struct br_py_member *member, struct br_blob *out, const char *operation, const char *name,
               size_t name_size, const char *value, size_t value_size, uint64_t number, double real,
               const void *options)
{
    struct br_py_call call = {br_py_find_operation(operation),
                              out,
                              br_bytes(name, name_size),
                              br_bytes(value, value_size),
                              number,
                              real,
                              options};
    if (call.operation->access == BR_PY_INPUT)
        return call_unless_stopped(member, br_py_execute, &call);
    struct bruit_uv *uv = borrow_driver(member);
    if (uv == NULL)
        return BRUIT_ECLOSED;
    bruit_time now = bruit_uv_now(uv);
    bool is_input = call.operation->access == BR_PY_QUICK;
    if (is_input && br_thread_loop_is_late(&member->thread->lender, now)) { /* a burst must not overrun the watches */
        give_back(member);
        return call_unless_stopped(member, br_py_execute, &call);
    }
    int error = is_input && member->thread->has_left ? BRUIT_ECLOSED : br_py_execute(&call, bruit_uv_engine(uv), now);
    if (is_input)
        br_thread_loop_note_input(&member->thread->lender, now);
    give_back(member);
    return error;
}

void br_py_remains(struct br_py_member *member, char *text, size_t size)
{
    BR_ASSERT(size > 0);
    struct bruit_uv *uv = borrow_driver(member);
    text[0] = '\0';
    if (uv == NULL)
        return;
    (void)bruit_stop_remains(bruit_uv_engine(uv), text, size); /* the text has the counts */
    give_back(member);
}

/* ---- TLS ---- */

int br_py_tls_configure(struct br_py_member *member, const struct bruit_thread_tls *tls, char *why, size_t why_size)
{
    uv_mutex_lock(&member->call_lock);
    int error = member->thread == NULL ? BRUIT_ECLOSED : bruit_thread_tls_configure(member->thread, tls);
    uv_mutex_unlock(&member->call_lock);
    (void)snprintf(why, why_size, "%s", bruit_thread_strerror(error)); /* may be cut */
    return error;
}

int br_py_tls_status(struct br_py_member *member, struct bruit_thread_tls_status *out)
{
    uv_mutex_lock(&member->call_lock);
    int error = member->thread == NULL ? BRUIT_ECLOSED : bruit_thread_tls_status_get(member->thread, out);
    uv_mutex_unlock(&member->call_lock);
    return error;
}

/* ---- topics ---- */

int br_py_publish(struct br_py_member *member, const char *topic, size_t topic_size, const char *payload,
                  size_t payload_size)
{
    struct bruit_uv *uv = borrow_driver(member);
    if (uv == NULL)
        return BRUIT_ECLOSED;
    bruit_time now = bruit_uv_now(uv);
    int error =
        bruit_topic_publish(bruit_uv_engine(uv), br_bytes(topic, topic_size), br_bytes(payload, payload_size), now);
    br_thread_loop_note_input(&member->thread->lender, now);
    give_back(member);
    return error;
}

/* ---- counters ---- */

struct br_py_sum br_py_add(struct br_py_member *member, const char *name, size_t name_size, int64_t amount,
                           uint64_t ttl)
{
    struct bruit_counter counter = {0};
    uv_mutex_lock(&member->call_lock);
    int error = member->thread == NULL
                    ? BRUIT_ECLOSED
                    : bruit_thread_counter_add(member->thread, br_bytes(name, name_size), amount, ttl, &counter);
    uv_mutex_unlock(&member->call_lock);
    return (struct br_py_sum){counter.count, error, error == 0 ? "" : bruit_thread_strerror(error)};
}

/* ---- readers that wait ---- */

static void unpark_reader(struct br_py_reader *reader)
{
    uint64_t cursor = reader->parked == NULL ? 0 : br_unpark(reader->parked);
    reader->parked = NULL;
    if (reader->place.cursor < cursor)
        reader->place.cursor = cursor;
}

int br_py_read(struct br_py_member *member, struct br_py_reader *reader, bool may_park, struct br_blob *page)
{
    struct bruit_topic_reader *place = &reader->place;
    struct bruit_uv *uv = borrow_driver(member);
    if (uv == NULL)
        return BRUIT_ECLOSED;
    unpark_reader(reader);
    int result = br_py_pack_messages(page, bruit_uv_engine(uv), place, bruit_uv_now(uv));
    if (result == 0 && may_park) {
        reader->parked =
            br_park(&member->parking, bruit_uv_engine(uv), BR_PARK_TOPIC, br_bytes(place->name, place->name_size),
                    (place->flags & BRUIT_TOPIC_EXACT) == 0, place->cursor, reader->ticket);
        result = reader->parked == NULL ? BRUIT_ENOMEM : 0;
    }
    give_back(member);
    return result;
}

int br_py_park(struct br_py_member *member, struct br_py_reader *reader, enum br_park_subject subject, const char *name,
               size_t name_size)
{
    BR_ASSERT(reader->parked == NULL);
    struct bruit_uv *uv = borrow_driver(member);
    if (uv == NULL)
        return BRUIT_ECLOSED;
    reader->parked = br_park(&member->parking, bruit_uv_engine(uv), subject, br_bytes(name, name_size),
                             subject == BR_PARK_KEY, 0, reader->ticket);
    uv_mutex_lock(&member->lock);
    report_ready_readers(member);
    unlock_news(member);
    give_back(member);
    return reader->parked == NULL ? BRUIT_ENOMEM : 0;
}

int br_py_unpark(struct br_py_member *member, struct br_py_reader *reader)
{
    if (borrow_driver(member) == NULL)
        return BRUIT_ECLOSED;
    unpark_reader(reader);
    give_back(member);
    return 0;
}

/* ---- joins: bruit_thread_join() would block, and asyncio could not cancel it ---- */

struct join {
    struct br_py_member *member;
    const char *name; /* valid only during start_join() */
    uint32_t flags;
    uint32_t ticket;
};

static void on_joined(struct bruit_uv *uv, void *context, const struct bruit_uv_joined *joined)
{
    struct join *join = context;
    struct br_blob *news = &join->member->news;
    struct bruit_uv_join_result first = {.error = BRUIT_ENOMEM, .text = "out of memory"};
    (void)uv;
    if (joined->count > 0)
        first = joined->results[0];
    uv_mutex_lock(&join->member->lock);
    br_py_pack_head(news, "joined", 3);
    br_pack_uint(news, NULL, join->ticket);
    br_pack_uint(news, NULL, joined->contacted > 0 ? 0 : (uint64_t)-first.error);
    br_pack_string(news, NULL, first.text);
    unlock_news(join->member);
    free(join);
}

static int start_join(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct join *join = context;
    (void)engine, (void)now;
    return bruit_uv_join_names(join->member->thread->uv, &join->name, 1, join->flags, on_joined, join);
}

static uint32_t join_flags(bool replay, bool is_trusted)
{
    return (replay ? 0 : BRUIT_JOIN_IGNORE_OLD) | (is_trusted ? BRUIT_UV_TRUSTED : 0);
}

int br_py_join(struct br_py_member *member, const char *name, bool replay, bool is_trusted, uint32_t ticket)
{
    struct join *join = malloc(sizeof *join);
    if (join == NULL)
        return BRUIT_ENOMEM;
    *join = (struct join){member, name, join_flags(replay, is_trusted), ticket};
    int error = call_unless_stopped(member, start_join, join);
    if (error != 0)
        free(join);
    return error;
}

struct seeds {
    struct br_py_member *member;
    const char *const *names;
    size_t count;
    uint32_t flags;
    char *why;
};

static int keep_seeds(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct seeds *seeds = context;
    (void)engine, (void)now;
    return bruit_uv_keep_seeds(seeds->member->thread->uv, seeds->names, seeds->count, seeds->flags);
}

int br_py_keep_seeds(struct br_py_member *member, const char *const *names, size_t count, bool replay, bool is_trusted)
{
    return call_unless_stopped(member, keep_seeds,
                               &(struct seeds){member, names, count, join_flags(replay, is_trusted), NULL});
}

bool br_py_has_tried_join(struct br_py_member *member)
{
    uv_mutex_lock(&member->lock);
    bool has_tried = member->has_tried_join;
    uv_mutex_unlock(&member->lock);
    return has_tried;
}

static void note_join_result(void *context, int error, const char *why)
{
    struct br_py_member *member = context;
    uv_mutex_lock(&member->lock);
    member->has_tried_join = true;
    uv_mutex_unlock(&member->lock);
    char line[BR_THREAD_WHY_MAX + 32];
    (void)snprintf(line, sizeof line, "Cannot join yet, and keeps trying: %s", why); /* may be cut */
    if (error != 0)
        add_log_line(member, BRUIT_TRACE_WARN, "join_failed", line);
}

static int start_background_join(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct seeds *seeds = context;
    (void)engine, (void)now;
    return br_background_join_start(&seeds->member->thread->background, seeds->names, seeds->count, seeds->flags,
                                    note_join_result, seeds->member, seeds->why);
}

int br_py_join_in_background(struct br_py_member *member, const char *const *names, size_t count, char *why,
                             size_t why_size)
{
    char reason[BR_THREAD_WHY_MAX] = "";
    int error = call_unless_stopped(member, start_background_join,
                                    &(struct seeds){member, names, count, join_flags(false, true), reason});
    (void)snprintf(why, why_size, "%s", reason); /* may be cut */
    return error;
}
