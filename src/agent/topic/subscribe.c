/*
 * The command `topic-subscribe`: a stream of the messages and gaps under a prefix.
 *
 * A subscriber is a cursor into the messages that the engine keeps, and gets a record only when it has read the last.
 * So a slow one holds one record, and reads a gap when the engine has dropped what it has not read.
 */
#include "agent/topic/feature.h"

/* Subscribers that are level with each other share the record of a message of this size. */
#define SHARED_SIZE_MIN 65536

struct subscribers {
    struct br_calls streams; /* `value` is the cursor */
    uv_timer_t timer;
    struct br_record shared; /* during one round */
    uint64_t shared_cursor;
};

struct subscribe_args {
    struct bruit_bytes prefix;
    uint64_t cursor;
    bool is_replay;
};

static const struct br_mp_field subscribe_fields[] = {
    BR_RPC_FIELD(subscribe_args, prefix, "Prefix", TEXT, 0),
    BR_RPC_FIELD(subscribe_args, cursor, "Cursor", U64, 1),
    BR_RPC_FIELD(subscribe_args, is_replay, "Replay", FLAG, 2),
};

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
    for (struct br_call *stream = subscribers->streams.first; stream != NULL; stream = stream->next)
        for (unsigned sent = 1;
             br_call_is_writable(stream) &&
             bruit_topic_next(agent->engine, &stream->value, br_blob_bytes(&stream->filter), &message);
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

/* `topic-subscribe`: {Prefix, Cursor, Replay} -> records, until the connection ends. A cursor wins over Replay. */
static const char *execute_subscribe(struct br_request *request)
{
    struct subscribers *subscribers = request->state;
    const struct subscribe_args *args = request->args;
    if (args->prefix.size > BRUIT_TOPIC_NAME_MAX)
        return br_request_error(request, "No topic has such a long name: the limit is %d bytes",
                                BRUIT_TOPIC_NAME_MAX);
    if (br_calls_count(&subscribers->streams, request->client) >= BR_RPC_STREAMS_MAX)
        return br_request_error(request, "One connection has at most %d subscriptions", BR_RPC_STREAMS_MAX);
    struct br_call *stream = br_call_open_filtered(request, &subscribers->streams, args->prefix);
    if (stream == NULL)
        return NULL;
    stream->value =
        args->cursor != 0 || args->is_replay ? args->cursor : bruit_topic_newest(request->agent->engine);
    resume_subscribers(request->agent, stream);
    return NULL;
}

static const struct br_rpc_command commands[] = {
    {"topic-subscribe", execute_subscribe, BR_RPC_BODY(subscribe_fields), .resume = resume_subscribers}, {0}};

const struct br_feature br_feature_subscribers = {
    .state_size = sizeof(struct subscribers), .commands = commands, .engine_event = on_topic_event};
