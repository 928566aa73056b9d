/*
 * The command `topic-subscribe`: a stream of the messages and gaps under a prefix.
 *
 * A subscriber is a cursor into the messages that the engine keeps, and gets a record only when it has read the last.
 * So a slow one holds one record, and reads a gap when the engine has dropped what it has not read.
 */
#include "agent/topic/feature.h"

#include <stdlib.h>

/* Subscribers that are level with each other share the record of a message of this size. */
#define SHARED_SIZE_MIN 65536

struct subscribers {
    struct br_calls streams; /* `value` points to a struct bruit_topic_reader */
    uv_timer_t timer;
    struct br_record shared; /* during one round */
    uint64_t shared_cursor;
};

struct subscribe_args {
    struct bruit_bytes prefix;
    uint64_t cursor;
    bool is_replay, is_exact, is_newest;
};

static const struct br_mp_field subscribe_fields[] = {
    BR_RPC_FIELD(subscribe_args, prefix, "Prefix", TEXT, 0),
    BR_RPC_FIELD(subscribe_args, cursor, "Cursor", U64, 1),
    BR_RPC_FIELD(subscribe_args, is_replay, "Replay", FLAG, 2),
    BR_RPC_FIELD(subscribe_args, is_exact, "Exact", FLAG, 3),
    BR_RPC_FIELD(subscribe_args, is_newest, "Newest", FLAG, 4),
};

static struct bruit_topic_reader *reader_of(const struct br_call *stream)
{
    return (struct bruit_topic_reader *)(uintptr_t)stream->value; /* NOLINT(performance-no-int-to-ptr) */
}

static void free_subscription(struct br_agent *agent, struct br_call *stream)
{
    (void)agent;
    free(reader_of(stream));
}

static void write_message(struct br_blob *out, const struct bruit_topic_message *message)
{
    br_pack_map(out, NULL, 9);
    br_pack_uint(out, "Age", message->age);
    br_pack_uint(out, "Cursor", message->cursor);
    br_rpc_write_hex(out, "Feed", message->feed);
    br_pack_string(out, "Gap", bruit_gap_text(message->gap));
    br_pack_uint(out, "Lost", message->lost);
    br_pack_uint(out, "Number", message->number);
    br_rpc_write_bytes(out, "Payload", message->payload);
    br_pack_text(out, "Publisher", message->publisher);
    br_rpc_write_bytes(out, "Topic", message->topic);
}

static void send_message(struct subscribers *subscribers, struct br_call *stream,
                         const struct bruit_topic_message *message)
{
    if (message->payload.size < SHARED_SIZE_MIN) {
        struct br_blob body = BR_BLOB_EMPTY;
        write_message(&body, message);
        br_call_send(stream, &body);
        br_blob_release(&body);
        return;
    }
    if (subscribers->shared_cursor != message->cursor) {
        br_record_release(&subscribers->shared);
        write_message(&subscribers->shared.body, message);
        subscribers->shared_cursor = message->cursor;
    }
    br_call_send_shared(stream, &subscribers->shared);
}

static void on_subscribers_timer(uv_timer_t *timer);

static void serve_subscribers(struct br_agent *agent, struct subscribers *subscribers)
{
    struct bruit_topic_message message;
    bruit_time now = br_agent_now(agent);
    for (struct br_call *stream = subscribers->streams.first; stream != NULL; stream = stream->next)
        for (unsigned sent = 1;
             br_call_is_writable(stream) && bruit_topic_read(agent->engine, reader_of(stream), &message, now);
             sent++) {
            send_message(subscribers, stream, &message);
            if (sent < BR_TOPIC_BATCH_MAX)
                continue;
            br_agent_ensure_timer(agent, &subscribers->timer, on_subscribers_timer, BRUIT_MILLISECOND);
            break;
        }
    br_record_release(&subscribers->shared);
    subscribers->shared_cursor = 0;
}

static void on_subscribers_timer(uv_timer_t *timer)
{
    serve_subscribers(timer->data, br_feature_state(timer->data, &br_feature_subscribers));
}

static void resume_subscribers(struct br_agent *agent, struct br_call *stream)
{
    struct subscribers *subscribers = br_feature_state(agent, &br_feature_subscribers);
    (void)stream;
    br_agent_ensure_timer(agent, &subscribers->timer, on_subscribers_timer, 0);
}

static void on_topic_event(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_TOPIC)
        serve_subscribers(agent, br_feature_state(agent, &br_feature_subscribers));
}

const char *br_topics_subscribe(struct br_agent *agent, struct bruit_topic_reader *reader,
                                struct bruit_bytes name, uint32_t flags, uint64_t cursor)
{
    if (cursor != 0)
        flags = (flags & BRUIT_TOPIC_EXACT) | BRUIT_TOPIC_REPLAY;
    if (name.size > BRUIT_TOPIC_NAME_MAX)
        return "No topic has such a long name: the limit is 255 bytes";
    if (flags & BRUIT_TOPIC_EXACT && name.size == 0)
        return "An exact subscription needs the name of a topic";
    if (bruit_topic_subscribe(agent->engine, reader, name, flags, br_agent_now(agent)) != 0)
        return "A subscription begins either with a replay or with the newest message: choose one";
    if (cursor != 0)
        reader->cursor = cursor;
    return NULL;
}

/* `topic-subscribe`: {Prefix, Cursor, Replay, Exact, Newest} -> records, until the connection ends. */
static const char *execute_subscribe(struct br_request *request)
{
    struct subscribers *subscribers = request->state;
    const struct subscribe_args *args = request->args;
    struct bruit_topic_reader reader;
    uint32_t flags = args->is_exact * BRUIT_TOPIC_EXACT | args->is_replay * BRUIT_TOPIC_REPLAY |
                     args->is_newest * BRUIT_TOPIC_NEWEST;
    const char *error = br_topics_subscribe(request->agent, &reader, args->prefix, flags, args->cursor);
    if (error != NULL)
        return error;
    if (br_calls_count(&subscribers->streams, request->client) >= BR_RPC_STREAMS_MAX)
        return br_request_error(request, "One connection has at most %d subscriptions", BR_RPC_STREAMS_MAX);
    struct bruit_topic_reader *kept = malloc(sizeof reader);
    if (kept == NULL)
        return br_agent_strerror(BRUIT_ENOMEM);
    struct br_call *stream = br_call_open_filtered(request, &subscribers->streams, args->prefix);
    if (stream == NULL) {
        free(kept);
        return NULL;
    }
    *kept = reader;
    stream->value = (uintptr_t)kept;
    resume_subscribers(request->agent, stream);
    return NULL;
}

static const struct br_rpc_command commands[] = {
    {"topic-subscribe", execute_subscribe, BR_RPC_BODY(subscribe_fields), .rule = {BR_READ_TOPIC, "Prefix"},
     .cancel = free_subscription, .resume = resume_subscribers},
    {0},
};

const struct br_feature br_feature_subscribers = {
    .state_size = sizeof(struct subscribers), .commands = commands, .engine_event = on_topic_event};
