/* The topic module in the agent: its options, and the commands and routes that publish and list. */
#include "agent/topic/feature.h"

#include "agent/api/command.h"
#include "agent/config/cgroup.h"

#include <stdlib.h>

/* Bytes of the messages that wait for back-pressure to end. Each client has at most one. */
#define HELD_MAX ((size_t)64 << 20)

/* In a container, kept messages take at most this part of its memory. */
#define CONTAINER_SHARE 16

struct topics {
    struct br_calls publishers; /* in their order; `value` points to a struct held_message */
    size_t held;
};

struct held_message {
    size_t topic_size, payload_size;
    uint8_t bytes[];
};

/* ---- publishing ---- */

struct publish_args {
    struct bruit_bytes topic, payload;
};

static const struct br_mp_field publish_fields[] = {
    BR_RPC_FIELD(publish_args, topic, "Topic", TEXT, 0),
    BR_RPC_FIELD(publish_args, payload, "Payload", BYTES, 1),
};

static const char *explain_refusal(int error)
{
    if (error == BRUIT_EINVAL)
        return br_rpc_error_text(BR_RPC_INVALID_TOPIC);
    if (error == BRUIT_EBUSY)
        return "This agent has no room for another feed: use fewer topics, or raise -topic-feeds";
    if (error == BRUIT_ENOMEM || error == BRUIT_ECLOSED)
        return br_agent_strerror(error);
    return error == 0 ? NULL : bruit_topic_strerror(error);
}

static struct held_message *held_by(const struct br_call *call)
{
    return (struct held_message *)(uintptr_t)call->value; /* NOLINT(performance-no-int-to-ptr) */
}

static void release_held(struct br_agent *agent, struct br_call *call)
{
    struct topics *topics = br_feature_state(agent, &br_feature_topics);
    topics->held -= held_by(call)->payload_size;
    free(held_by(call));
}

static const char *hold_message(struct br_request *request)
{
    struct topics *topics = request->state;
    const struct publish_args *args = request->args;
    if (args->topic.size == 0 || args->topic.size > BRUIT_TOPIC_NAME_MAX)
        return explain_refusal(BRUIT_EINVAL);
    if (topics->held + args->payload.size > HELD_MAX)
        return "64 MiB of messages wait for the other members: nothing was published, try again";
    struct held_message *held = malloc(sizeof *held + args->topic.size + args->payload.size);
    struct br_call *call = held == NULL ? NULL : br_call_open(request, &topics->publishers, BR_CALL_BLOCKING, 0);
    if (call == NULL) {
        free(held);
        return br_agent_strerror(BRUIT_ENOMEM);
    }
    struct br_writer w;
    *held = (struct held_message){args->topic.size, args->payload.size};
    br_writer_init(&w, held->bytes, held->topic_size + held->payload_size);
    br_write_bytes(&w, args->topic);
    br_write_bytes(&w, args->payload);
    call->value = (uintptr_t)held;
    topics->held += held->payload_size;
    return NULL;
}

/* `topic-publish`: {Topic, Payload} -> nothing. Under back-pressure the answer comes later. */
static const char *execute_publish(struct br_request *request)
{
    const struct topics *topics = request->state;
    const struct publish_args *args = request->args;
    int error = topics->publishers.count > 0 ? BRUIT_EFULL
                                             : bruit_topic_publish(request->agent->engine, args->topic, args->payload,
                                                                   br_agent_now(request->agent));
    return error == BRUIT_EFULL ? hold_message(request) : explain_refusal(error);
}

static void publish_held(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type != BRUIT_EVENT_TOPIC_WRITABLE)
        return;
    struct topics *topics = br_feature_state(agent, &br_feature_topics);
    for (struct br_call *call; (call = topics->publishers.first) != NULL;) {
        const struct held_message *held = held_by(call);
        int error =
            bruit_topic_publish(agent->engine, br_bytes(held->bytes, held->topic_size),
                                br_bytes(held->bytes + held->topic_size, held->payload_size), br_agent_now(agent));
        if (error == BRUIT_EFULL)
            return;
        release_held(agent, call);
        br_call_finish(call, explain_refusal(error), NULL);
    }
}

/* ---- lists ---- */

struct list_args {
    struct bruit_bytes prefix;
    bool has_feeds;
};

static const struct br_mp_field list_fields[] = {
    BR_RPC_FIELD(list_args, prefix, "Prefix", TEXT, 0),
    BR_RPC_FIELD(list_args, has_feeds, "Feeds", FLAG, 1),
};

static void write_topic(struct br_blob *out, const struct bruit_topic_info *topic)
{
    br_pack_map(out, NULL, 11);
    br_pack_uint(out, "Behind", topic->behind);
    br_pack_float(out, "ByteRate", topic->byte_rate);
    br_pack_uint(out, "Bytes", topic->bytes);
    br_pack_uint(out, "Idle", topic->idle);
    br_pack_uint(out, "Kept", topic->kept);
    br_pack_uint(out, "Lag", topic->lag);
    br_pack_uint(out, "Lost", topic->lost);
    br_pack_uint(out, "Messages", topic->messages);
    br_pack_uint(out, "Publishers", topic->publishers);
    br_pack_float(out, "Rate", topic->rate);
    br_rpc_write_bytes(out, "Topic", topic->name);
}

static void write_feed(struct br_blob *out, const struct bruit_engine *engine, const struct bruit_topic_feed *feed)
{
    br_pack_map(out, NULL, 11);
    br_pack_uint(out, "Behind", feed->behind);
    br_pack_uint(out, "Children", feed->children);
    br_rpc_write_hex(out, "Feed", feed->id);
    br_pack_uint(out, "Head", feed->head);
    br_pack_uint(out, "Idle", feed->idle);
    br_pack_uint(out, "Lag", feed->lag);
    br_pack_text(out, "Parent", bruit_member_name(engine, feed->parent));
    br_pack_text(out, "Publisher", feed->publisher);
    br_pack_float(out, "Rate", feed->rate);
    br_pack_string(out, "State", feed->is_refused ? "refused" : feed->is_ended ? "ended" : "open");
    br_rpc_write_bytes(out, "Topic", feed->topic);
}

/* `topic-list`: {Prefix, Feeds} -> {Feeds, Topics}. Feeds is empty unless it was asked for. */
static const char *execute_list(struct br_request *request)
{
    const struct bruit_engine *engine = request->agent->engine;
    const struct list_args *args = request->args;
    struct bruit_topic_info topic;
    struct bruit_topic_feed feed;
    br_pack_map(request->out, NULL, 2);
    size_t start = br_rpc_begin(request->out, "Feeds");
    for (size_t i = 0; args->has_feeds && bruit_topic_feed_get(engine, i, &feed); i++)
        if (br_bytes_has_prefix(feed.topic, args->prefix))
            write_feed(request->out, engine, &feed);
    br_rpc_end_array(request->out, start);
    start = br_rpc_begin(request->out, "Topics");
    for (size_t i = 0; bruit_topic_get(engine, i, &topic); i++)
        if (br_bytes_has_prefix(topic.name, args->prefix))
            write_topic(request->out, &topic);
    br_rpc_end_array(request->out, start);
    return NULL;
}

/* ---- HTTP ---- */

static void serve_publish(struct br_http_request *request)
{
    static const struct br_api_field fields[] = {
        {"name", "Topic", BR_API_NAME, NULL}, {NULL, "Payload", BR_API_BODY, NULL}, {0}};
    static const struct br_api_command command = {.name = "topic-publish", .error_status = 503, .fields = fields};
    br_api_serve_command(request, &command);
}

static void serve_list(struct br_http_request *request)
{
    static const struct br_api_field fields[] = {
        {"prefix", "Prefix", BR_API_TEXT, ""}, {"feeds", "Feeds", BR_API_FLAG, "false"}, {0}};
    static const struct br_api_command command = {.name = "topic-list", .error_status = 400, .fields = fields};
    br_api_serve_command(request, &command);
}

/* ---- the feature ---- */

static int configure_topics(struct br_agent *agent)
{
    const struct br_options *given = &agent->options;
    struct bruit_topic_options options;
    bruit_topic_options_default(&options);
    options.keep_time = given->topic_keep;
    options.feeds_max = (uint32_t)given->topic_feeds;
    uint64_t share = br_cgroup_memory_limit("/sys/fs/cgroup", "/proc/self/cgroup") / CONTAINER_SHARE;
    if (given->topic_memory_bytes != 0)
        options.keep_bytes = given->topic_memory_bytes < SIZE_MAX ? (size_t)given->topic_memory_bytes : SIZE_MAX;
    else if (share >= 65536 && share < options.keep_bytes)
        options.keep_bytes = (size_t)share;
    return bruit_topic_configure(agent->engine, &options);
}

static const struct br_rpc_command commands[] = {
    {"topic-publish", execute_publish, BR_RPC_BODY(publish_fields), .rule = {BR_WRITE_TOPIC, "Topic"},
     .cancel = release_held, .is_batched = true, .body_max = BRUIT_TOPIC_MESSAGE_MAX},
    {"topic-list", execute_list, BR_RPC_BODY(list_fields), .rule = {BR_READ_TOPIC, "Prefix"}},
    {0},
};

static const struct br_http_route routes[] = {
    {.path = "/v1/bruit/topic/*",
     .handle = serve_publish,
     .methods = BR_HTTP_PUT | BR_HTTP_POST,
     .body_max = BRUIT_TOPIC_MESSAGE_MAX,
     .rule = {BR_WRITE_TOPIC, "name"},
     .params = "name",
     .takes_body = true},
    {.path = "/v1/bruit/topics",
     .handle = serve_list,
     .methods = BR_HTTP_GET,
     .rule = {BR_READ_TOPIC, "prefix"},
     .params = "prefix|feeds"},
    {0},
};

const struct br_feature br_feature_topics = {
    .state_size = sizeof(struct topics),
    .module = &bruit_topic_module,
    .commands = commands,
    .routes = routes,
    .open = configure_topics,
    .engine_event = publish_held,
};
