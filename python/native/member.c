/* A member on its own thread, and the queue of its news: events, log lines and the ends of requests. */
#include "bridge.h"
#include "records.h"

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

    uv_mutex_t lock; /* guards the fields below */
    struct br_blob news;
    size_t complete_size; /* of the news, without a record that is being written */
    uint64_t dropped_count;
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

static void on_event(struct bruit_thread *thread, void *context, const struct bruit_event *event)
{
    struct br_py_member *member = context;
    bool may_drop = event->type == BRUIT_EVENT_STATUS || event->type == BRUIT_EVENT_USER ||
                    event->type == BRUIT_EVENT_QUERY || event->type == BRUIT_EVENT_QUERY_RESPONSE ||
                    event->type == BRUIT_EVENT_DELEGATE_STATE;
    const struct bruit_engine *engine = bruit_uv_engine(thread->uv);
    may_drop |= event->type == BRUIT_EVENT_MEMBER && br_py_is_plain(engine);
    uv_mutex_lock(&member->lock);
    if (may_drop && member->news.size > NEWS_SIZE_MAX)
        member->dropped_count++;
    else
        br_py_pack_event(&member->news, engine, event);
    unlock_news(member);
}

static void on_trace(void *context, const struct bruit_trace_record *record)
{
    struct br_py_member *member = context;
    char line[1024];
    (void)bruit_trace_text(record, line, sizeof line); /* may be cut */
    uv_mutex_lock(&member->lock);
    if (member->news.size < NEWS_SIZE_MAX / 2) { /* log lines must not crowd out events */
        br_py_pack_head(&member->news, "log", 3);
        br_pack_uint(&member->news, NULL, (uint64_t)record->level);
        br_pack_string(&member->news, NULL, bruit_trace_name(record));
        br_pack_string(&member->news, NULL, line);
    }
    unlock_news(member);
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

int br_py_start(struct br_py_member **out, const struct bruit_config *config, const char *bind,
                const char *data_dir, int trace_level, int wakeup, char *why, size_t why_size)
{
    BR_ASSERT(wakeup >= 0);
    struct br_py_member *member = calloc(1, sizeof *member);
    if (member == NULL || uv_mutex_init(&member->lock) != 0) {
        free(member);
        return BRUIT_ENOMEM;
    }
    if (uv_mutex_init(&member->call_lock) != 0) {
        uv_mutex_destroy(&member->lock);
        free(member);
        return BRUIT_ENOMEM;
    }
    member->wakeup = wakeup;
    struct bruit_env env = {.context = member, .trace = on_trace, .trace_level = trace_level};
    struct bruit_thread_options options = {.bind = bind,
                                           .config = config,
                                           .env = &env,
                                           .on_event = on_event,
                                           .context = member,
                                           .data_dir = data_dir,
                                           .takes_large_values = true};
    int error = 0;
    if (config->key_count > 0) {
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
    uv_mutex_destroy(&member->call_lock);
    uv_mutex_destroy(&member->lock);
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

int br_py_call(struct br_py_member *member, struct br_py_call *call)
{
    return call_unless_stopped(member, br_py_execute, call);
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
};

static int keep_seeds(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct seeds *seeds = context;
    (void)engine, (void)now;
    return bruit_uv_keep_seeds(seeds->member->thread->uv, seeds->names, seeds->count, seeds->flags);
}

int br_py_keep_seeds(struct br_py_member *member, const char *const *names, size_t count, bool replay,
                     bool is_trusted)
{
    return call_unless_stopped(member, keep_seeds,
                               &(struct seeds){member, names, count, join_flags(replay, is_trusted)});
}
