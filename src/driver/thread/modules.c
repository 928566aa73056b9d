/* The settings and limits of the modules; see modules.h. */
#include "driver/thread/modules.h"

#include "base/check.h"
#include "base/phrases.h"
#include "driver/uv/kv_ack.h"
#include "driver/uv/memory.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define KV_BYTES_PER_KEY 64 /* as the agent's kv_memory */
/* Above this, memory_max could overflow. */
#define MEMORY_LIMIT_MAX (SIZE_MAX / 16)

/* ---- limits ---- */

static bool is_default_or_within(uint64_t limit, uint64_t lowest, uint64_t highest)
{
    return limit == 0 || (limit >= lowest && limit <= highest);
}

const char *br_thread_check_limits(const struct bruit_thread_options *options)
{
    if (!is_default_or_within(options->kv_memory, 64 << 10, MEMORY_LIMIT_MAX))
        return "kv_memory is a number of bytes: at least 65536, and no more than a process can address";
    if (br_uv_kv_ack(options->kv_ack) > 1)
        return BR_UV_KV_ACK_RANGE;
    if (!is_default_or_within(options->topic_memory, 64 << 10, MEMORY_LIMIT_MAX))
        return "topic_memory is a number of bytes: at least 65536, and no more than a process can address";
    if (!is_default_or_within(options->topic_keep, BRUIT_SECOND, 1800 * BRUIT_SECOND))
        return "topic_keep must be from 1 second to 30 minutes";
    if (options->topic_feeds > 1 << 20)
        return "topic_feeds must be at most 1048576";
    if (options->user_event_size_limit > BRUIT_USER_EVENT_SIZE_MAX)
        return "user_event_size_limit must be at most 9216 bytes";
    if (options->query_size_limit > UINT16_MAX || options->query_response_size_limit > UINT16_MAX)
        return "query_size_limit and query_response_size_limit must be at most 65535 bytes";
    return NULL;
}

void br_thread_fit_memory(struct bruit_config *config, const struct bruit_thread_options *options)
{
    BR_ASSERT(br_thread_check_limits(options) == NULL);
    br_uv_fit_memory(config, options->kv_memory, options->topic_memory, (uint32_t)options->topic_feeds);
}

/* ---- settings: each bruit_..._configure() fails only if its module is absent ---- */

static uint64_t limit_or(uint64_t limit, uint64_t standard)
{
    return limit != 0 ? limit : standard;
}

static bruit_time wait_or(bruit_time wait, bruit_time standard)
{
    return wait == 1 ? 0 : limit_or(wait, standard);
}

static void configure_status(struct bruit_engine *engine, const struct bruit_thread_options *options)
{
    struct bruit_status_options status;
    bruit_status_options_default(&status);
    status.cut_off_timeout = wait_or(options->cut_off_timeout, status.cut_off_timeout);
    status.reconnect_timeout = wait_or(options->reconnect_timeout, status.reconnect_timeout);
    (void)bruit_status_configure(engine, &status);
}

static void configure_state(struct bruit_engine *engine, const struct bruit_thread_options *options)
{
    struct bruit_kv_options state;
    bruit_kv_options_default(&state);
    state.holds_large_values = state.is_in_program = true;
    state.ack = br_uv_kv_ack(options->kv_ack);
    if (options->takes_large_values)
        state.value_max = BRUIT_KV_LARGE_VALUE_MAX;
    state.bytes_max = (size_t)limit_or(options->kv_memory, state.bytes_max);
    uint64_t keys_max = state.bytes_max / KV_BYTES_PER_KEY;
    state.keys_max = keys_max < UINT32_MAX ? (uint32_t)keys_max : UINT32_MAX;
    state.owner_grace = wait_or(options->owner_grace, state.owner_grace);
    (void)bruit_kv_configure(engine, &state);
}

static void configure_messages(struct bruit_engine *engine, const struct bruit_thread_options *options)
{
    struct bruit_topic_options topics;
    bruit_topic_options_default(&topics);
    topics.keep_bytes = (size_t)limit_or(options->topic_memory, topics.keep_bytes);
    topics.keep_time = limit_or(options->topic_keep, topics.keep_time);
    topics.feeds_max = (uint32_t)limit_or(options->topic_feeds, topics.feeds_max);
    (void)bruit_topic_configure(engine, &topics);

    struct bruit_event_options events;
    bruit_event_options_default(&events);
    events.size_limit = (uint32_t)limit_or(options->user_event_size_limit, events.size_limit);
    (void)bruit_event_configure(engine, &events);

    struct bruit_query_options queries;
    bruit_query_options_default(&queries);
    queries.query_size_limit = (uint32_t)limit_or(options->query_size_limit, queries.query_size_limit);
    queries.response_size_limit = (uint32_t)limit_or(options->query_response_size_limit, queries.response_size_limit);
    (void)bruit_query_configure(engine, &queries);
}

void br_thread_configure_modules(struct bruit_engine *engine, const struct bruit_thread_options *options)
{
    BR_ASSERT(br_thread_check_limits(options) == NULL);
    struct bruit_aggregate_options aggregates;
    bruit_aggregate_options_default(&aggregates);
    aggregates.life = (uint32_t)time(NULL);
    (void)bruit_aggregate_configure(engine, &aggregates);
    configure_status(engine, options);
    configure_state(engine, options);
    configure_messages(engine, options);
    (void)bruit_owner_configure(engine, bruit_owner_site_of_tags, NULL); /* so that agents find the same owners */
}

/* ---- sentences, which may all be cut ---- */

static void add_advice(char *why, const char *advice)
{
    size_t size = strlen(why);
    (void)snprintf(why + size, BR_THREAD_WHY_MAX - size, "%s", advice);
}

/* A slow disk or a crowded key only delays a write of others. With these limits, keys stay missing. */
static const char *advice_for_limit(enum bruit_kv_limit limit)
{
    switch (limit) {
    case BRUIT_KV_LIMIT_MEMORY: /* the store does not tell which of the two it has reached */
        return "raise kv_memory to that of the other members, and memory_max if the program sets it, or delete keys";
    case BRUIT_KV_LIMIT_KEYS: return "raise kv_memory to that of the other members, or delete keys";
    case BRUIT_KV_LIMIT_WRITERS: return "it has too many writers; rewrite or delete the keys of those that are gone";
    default: return NULL;
    }
}

static void explain_wait(const struct bruit_engine *engine, char *why)
{
    char obstacle[BRUIT_KV_WHY_MAX] = "try again later";
    (void)bruit_kv_is_held_back(engine, obstacle, sizeof obstacle); /* else the text stays */
    if (bruit_kv_is_synced(engine) && !bruit_kv_can_answer(engine, bruit_text(""), true))
        (void)snprintf(why, BR_THREAD_WHY_MAX,
                       "another process has got this member's name, and all news with it: "
                       "start this one again under another name");
    else
        (void)snprintf(why, BR_THREAD_WHY_MAX, "this member has not got the cluster's state yet: %s", obstacle);
}

int br_thread_gate(const struct bruit_engine *engine, enum bruit_read read, struct bruit_bytes name, uint32_t flags,
                   char *why)
{
    struct bruit_kv_stat stat;
    int error = bruit_gate(engine, read, name, flags);
    if (error == 0)
        return 0;
    const char *advice = bruit_kv_stat(engine, &stat) == 0 ? advice_for_limit(stat.limit) : NULL;
    /* A program may wait without a limit, and the sync of such a member may never end. */
    if (error == BRUIT_EBUSY && read <= BRUIT_READ_SERVICES && advice != NULL)
        error = BRUIT_EFULL;
    else if (error == BRUIT_EBUSY && bruit_tls_standing(engine) != 0)
        error = bruit_tls_standing(engine);
    if (error == BRUIT_EBUSY)
        explain_wait(engine, why);
    else if (error == BRUIT_EFULL)
        (void)snprintf(why, BR_THREAD_WHY_MAX, "this member can hold only a part of the cluster's state: %s", advice);
    else if (error == BRUIT_EUNREACHABLE)
        (void)snprintf(why, BR_THREAD_WHY_MAX, "this member is cut off from most members");
    else
        (void)snprintf(why, BR_THREAD_WHY_MAX, "%s", bruit_strerror(error));
    return error;
}

int br_thread_read_counter(const struct bruit_engine *engine, struct bruit_bytes name, struct bruit_counter *out,
                           bruit_time now, char *why)
{
    int error = bruit_counter_get(engine, name, out, now);
    if (error == 0)
        return br_thread_gate(engine, BRUIT_READ_KEYS, bruit_text(""), out->entries == 0 ? BRUIT_READ_EMPTY : 0, why);
    br_thread_explain_counter(engine, error, why);
    return error;
}

int br_thread_check_service(struct bruit_engine *engine, const char *id)
{
    struct bruit_bytes self = bruit_member_name(engine, bruit_member_self(engine));
    return bruit_tls_is_revoked(engine) && bruit_service_find(engine, self, id) == NULL ? BRUIT_EREVOKED : 0;
}

void br_thread_explain_write(const struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value,
                             int error, char *why)
{
    if (error >= 0 || bruit_kv_safe_text(engine, error, why, BR_THREAD_WHY_MAX))
        return;
    if (bruit_kv_check(engine, key, value, why, BR_THREAD_WHY_MAX) != error)
        why[0] = '\0';
    else if (strstr(why, BR_PHRASE_STORE_FULL) != NULL)
        add_advice(why, ", or raise kv_memory on all members");
    else if (strstr(why, BR_PHRASE_VALUE_LIMIT) != NULL && value.size <= BRUIT_KV_LARGE_VALUE_MAX)
        add_advice(why, "; set takes_large_values for up to 512 KiB");
}

void br_thread_explain_counter(const struct bruit_engine *engine, int error, char *why)
{
    const char *sentence = bruit_counter_why(engine, error);
    if (sentence != NULL)
        (void)snprintf(why, BR_THREAD_WHY_MAX, "%s", sentence);
    else
        (void)bruit_kv_safe_text(engine, error, why, BR_THREAD_WHY_MAX); /* else bruit_strerror() says all */
}

void br_thread_explain_publish(int error, char *why)
{
    if (error == BRUIT_EBUSY)
        (void)snprintf(why, BR_THREAD_WHY_MAX,
                       "no room for another feed, of which each pair of publisher and topic takes one: use fewer "
                       "topics, or raise topic_feeds on all members");
    else if (error != 0)
        (void)snprintf(why, BR_THREAD_WHY_MAX, "%s", bruit_topic_strerror(error));
}

void br_thread_explain_event(const struct bruit_engine *engine, struct bruit_bytes name, struct bruit_bytes payload,
                             int error, char *why)
{
    if (error != BRUIT_ETOOBIG || bruit_user_event_check(engine, name, payload, why, BR_THREAD_WHY_MAX) != error)
        return;
    add_advice(why, name.size + payload.size < BRUIT_USER_EVENT_SIZE_MAX
                        ? ": publish it on a topic, or raise user_event_size_limit"
                        : ": publish it on a topic");
}

void br_thread_explain_query(const struct bruit_engine *engine, int error, char *why)
{
    if (error != 0)
        bruit_query_start_text(engine, error, why, BR_THREAD_WHY_MAX);
    if (error == BRUIT_ETOOBIG)
        add_advice(why, ": shorten it, or raise query_size_limit");
}

void br_thread_explain_response(const struct bruit_engine *engine, uint64_t handle, struct bruit_bytes payload,
                                int error, char *why)
{
    if (error != 0)
        bruit_query_respond_text(engine, handle, payload, error, why, BR_THREAD_WHY_MAX);
    if (error == BRUIT_ETOOBIG)
        add_advice(why, ": shorten it, or raise query_response_size_limit");
}
