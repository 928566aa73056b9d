/*
 * GET /v1/bruit/topic/PREFIX: messages and gaps as server-sent events, whose ID is the cursor.
 *
 * A reader is a cursor into the messages that the engine keeps. A large payload is written in pieces as the reader
 * takes them, so a slow reader holds one piece. If the engine drops a message that is half written, the stream ends
 * before the event is complete. The client then connects again with the last ID, and reads the gap.
 */
#include "agent/http/request.h"
#include "agent/topic/feature.h"

#include <inttypes.h>
#include <stdlib.h>

/* A multiple of 3, so that pieces of base64 join without padding. */
#define PIECE_SIZE 49152

#define ID_INTERVAL (5 * BRUIT_SECOND)

struct readers {
    struct br_list streams;
    struct br_interests interests;
    uv_timer_t id_timer;
};

struct reader {
    struct br_interest interest;
    struct br_http_request *stream;
    struct bruit_topic_reader subscription; /* its cursor is before the message that is being written */
    uint64_t sent_id; /* the client's Last-Event-ID */
    uint64_t writing; /* the cursor of that message; 0: none */
    size_t offset;    /* in its payload */
    bruit_time served_at; /* when it last took something */
    bool is_text;
};

/* Writes the event up to the opening quote of the payload, or for a gap up to its last field. */
static void begin_event(struct br_blob *out, struct reader *reader, const struct bruit_topic_message *message)
{
    struct br_json json = {.layout = BR_JSON_COMPACT};
    br_json_object(&json, NULL);
    br_json_bytes(&json, "Topic", message->topic);
    br_json_text(&json, "Publisher", message->publisher);
    br_json_printf(&json, "Feed", "\"%016" PRIx64 "\"", message->feed);
    br_json_uint(&json, "Number", message->number);
    br_blob_printf(out, "event: %s\ndata: %s", message->gap == BRUIT_GAP_NONE ? "message" : "gap",
                   br_blob_string(&json.out));
    reader->is_text = br_json_is_text(message->payload);
    reader->writing = message->cursor;
    reader->offset = 0;
    if (message->gap == BRUIT_GAP_NONE)
        br_blob_printf(out, ",\"Age\":%" PRIu64 ",\"Payload%s\":\"", message->age,
                       reader->is_text ? "" : "_base64");
    else
        br_blob_printf(out, ",\"Lost\":%" PRIu64 ",\"Gap\":\"%s", message->lost,
                       bruit_gap_text(message->gap));
    out->failed |= json.out.failed;
    br_blob_release(&json.out);
}

static void write_piece(struct br_blob *out, struct reader *reader, struct bruit_bytes payload)
{
    struct br_json json = {.layout = BR_JSON_COMPACT};
    size_t end = payload.size - reader->offset > PIECE_SIZE ? reader->offset + PIECE_SIZE : payload.size;
    while (reader->is_text && end < payload.size && (payload.data[end] & 0xc0) == 0x80)
        end--;
    if (end == reader->offset)
        return;
    (reader->is_text ? br_json_text : br_json_base64)(
        &json, NULL, br_bytes(payload.data + reader->offset, end - reader->offset));
    out->failed |= json.out.failed;
    if (!json.out.failed) /* without the quotes */
        br_blob_add(out, br_bytes(json.out.data + 1, json.out.size - 2));
    br_blob_release(&json.out);
    reader->offset = end;
}

/* Writes the next event, or a piece of it. Returns false if there is none, or if the stream has ended. */
static bool send_next(struct br_http_request *stream)
{
    struct reader *reader = stream->context;
    struct bruit_topic_message message;
    struct br_blob out = BR_BLOB_EMPTY;
    uint64_t before = reader->subscription.cursor, cursor = reader->writing - 1;
    bool has_message;
    if (reader->writing != 0) { /* A newer message must not take the place of the one that is half written. */
        has_message = bruit_topic_next(stream->agent->engine, &cursor, br_bytes(NULL, 0), &message);
    } else {
        has_message = bruit_topic_read(stream->agent->engine, &reader->subscription, &message,
                                       br_agent_now(stream->agent));
        cursor = reader->subscription.cursor;
        reader->subscription.cursor = before;
    }
    if (reader->writing != 0 &&
        (!has_message || message.gap != BRUIT_GAP_NONE || cursor != reader->writing)) {
        br_http_finish(stream);
        return false;
    }
    if (!has_message) {
        reader->subscription.cursor = cursor;
        br_interest_sleep(&reader->interest);
        return false;
    }
    if (reader->writing == 0)
        begin_event(&out, reader, &message);
    write_piece(&out, reader, message.payload);
    if (reader->offset == message.payload.size) {
        br_blob_printf(&out, "\"}\nid: %" PRIu64 "\n\n", cursor);
        reader->subscription.cursor = reader->sent_id = cursor;
        reader->writing = 0;
    }
    bool is_sent = !out.failed;
    if (is_sent)
        br_http_send_text(stream, br_blob_bytes(&out));
    else
        br_http_finish(stream);
    br_blob_release(&out);
    return is_sent;
}

static void serve_reader(struct br_http_request *stream);

/* An ID without an event. Otherwise the cursor of a quiet prefix would grow old, and show a gap at the next connect. */
static void on_id_timer(uv_timer_t *timer)
{
    struct readers *readers = br_feature_state(timer->data, &br_feature_topic_events);
    BR_LIST_EACH_SAFE(link, &readers->streams)
    {
        struct br_http_request *stream = BR_LIST_OF(link, struct br_http_request, link);
        struct reader *reader = stream->context;
        char line[32];
        serve_reader(stream); /* moves the cursor of a sleeping reader */
        if (reader->writing != 0 || reader->sent_id == reader->subscription.cursor ||
            !br_http_is_writable(stream))
            continue;
        reader->sent_id = reader->subscription.cursor;
        (void)snprintf(line, sizeof line, "id: %" PRIu64 "\n\n", reader->subscription.cursor);
        br_http_send_text(stream, br_bytes_string(line));
    }
}

/* After a batch, the next drain goes on. */
static void serve_reader(struct br_http_request *stream)
{
    struct readers *readers = stream->state;
    struct reader *reader = stream->context;
    br_interest_activate(&reader->interest);
    if (br_http_is_writable(stream))
        reader->served_at = br_agent_now(stream->agent);
    for (unsigned i = 0; i < BR_TOPIC_BATCH_MAX && br_http_is_writable(stream) && send_next(stream); i++)
        continue;
    if (reader->sent_id != reader->subscription.cursor)
        br_agent_ensure_timer(stream->agent, &readers->id_timer, on_id_timer, ID_INTERVAL);
}

static void serve_readers(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type != BRUIT_EVENT_TOPIC)
        return;
    struct readers *readers = br_feature_state(agent, &br_feature_topic_events);
    br_interests_follow_topics(&readers->interests, agent->engine);
    for (struct br_interest *interest; (interest = br_interests_next(&readers->interests)) != NULL;) {
        struct br_http_request *stream = BR_LIST_OF(interest, struct reader, interest)->stream;
        if (!br_list_is_empty(&stream->link)) /* else the stream has ended */
            serve_reader(stream);
    }
    if (!br_list_is_empty(&readers->streams))
        br_agent_ensure_timer(agent, &readers->id_timer, on_id_timer, ID_INTERVAL);
}

size_t br_topics_count_stopped_streams(const struct br_agent *agent, bruit_time patience)
{
    const struct readers *readers = br_feature_state(agent, &br_feature_topic_events);
    size_t count = 0;
    BR_LIST_EACH(link, &readers->streams)
    {
        const struct br_http_request *stream = BR_LIST_OF(link, const struct br_http_request, link);
        const struct reader *reader = stream->context;
        count += !br_http_is_writable(stream) && bruit_uv_now(agent->uv) - reader->served_at >= patience;
    }
    return count;
}

static void free_reader(struct br_http_request *stream)
{
    stream->on_drained = NULL;
    br_interest_remove(&((struct reader *)stream->context)->interest);
    free(stream->context);
}

/* Returns false after an error. */
static bool read_switch(struct br_http_request *request, const char *name, uint32_t flag, uint32_t *flags)
{
    const char *value = br_http_param(request, name);
    if (value != NULL && value[0] != 0 && !br_word_is_one_of(value, "true|false|1|0"))
        br_http_fail(request, 400, "The parameter '%s' must be true or false", name);
    else if (value != NULL && !br_word_is_one_of(value, "false|0"))
        *flags |= flag;
    return request->status == 200;
}

/* A browser sends Last-Event-ID with the URL of its first request, so the header wins. Returns false after an error. */
static bool subscribe_client(struct br_http_request *request, struct bruit_topic_reader *out)
{
    const char *id = br_http_header(request, "Last-Event-ID"), *error = NULL;
    uint32_t flags = 0;
    if (id == NULL || id[0] == 0)
        id = br_http_param(request, "cursor");
    if (!read_switch(request, "replay", BRUIT_TOPIC_REPLAY, &flags) ||
        !read_switch(request, "exact", BRUIT_TOPIC_EXACT, &flags) ||
        !read_switch(request, "newest", BRUIT_TOPIC_NEWEST, &flags))
        return false;
    if (id != NULL && (id[0] == 0 || strlen(id) > 19 || id[strspn(id, "0123456789")] != 0))
        error = "Last-Event-ID and 'cursor' must be the ID of an event of this stream";
    else
        error = br_topics_subscribe(request->agent, out, br_bytes_string(request->rest),
                                    id != NULL && !(flags & BRUIT_TOPIC_NEWEST) ? flags | BRUIT_TOPIC_REPLAY
                                                                                : flags,
                                    id == NULL ? 0 : strtoull(id, NULL, 10));
    if (error != NULL)
        br_http_fail(request, 400, "%s", error);
    return error == NULL;
}

static void serve_events(struct br_http_request *request)
{
    struct readers *readers = request->state;
    struct bruit_topic_reader subscription;
    char ready[64];
    if (!subscribe_client(request, &subscription))
        return;
    struct reader *reader = malloc(sizeof *reader);
    if (reader == NULL) {
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
        return;
    }
    /* The ID 0 would hide a restart, and all that is dropped before the client is back. So find the first message. */
    if (subscription.cursor == 0) {
        struct bruit_topic_reader trial = subscription;
        bool has_message = bruit_topic_read(request->agent->engine, &trial, &(struct bruit_topic_message){0}, 0);
        subscription.cursor = trial.cursor - has_message;
    }
    *reader = (struct reader){.stream = request, .subscription = subscription, .sent_id = subscription.cursor};
    request->context = reader;
    request->on_close = free_reader;
    if (!br_topics_add_interest(&readers->interests, &reader->interest, &reader->subscription)) {
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
        return;
    }
    br_interest_make_due(&reader->interest);
    request->on_drained = serve_reader;
    br_http_stream(request, &readers->streams);
    (void)snprintf(ready, sizeof ready, "event: ready\ndata: {}\nid: %" PRIu64 "\n\n", reader->sent_id);
    br_http_send_text(request, br_bytes_string(ready));
}

static int prepare_readers(struct br_agent *agent, struct br_engine_setup *setup)
{
    (void)setup;
    br_list_init(&((struct readers *)br_feature_state(agent, &br_feature_topic_events))->streams);
    return 0;
}

static const struct br_http_route routes[] = {
    {.path = "/v1/bruit/topic/*", .handle = serve_events, .methods = BR_HTTP_GET, .rule.right = BR_READ_TOPIC},
    {0}};

const struct br_feature br_feature_topic_events = {.state_size = sizeof(struct readers),
                                                   .routes = routes,
                                                   .prepare = prepare_readers,
                                                   .engine_event = serve_readers};
