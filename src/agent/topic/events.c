/*
 * GET /v1/bruit/topic/PREFIX: messages and gaps as server-sent events, whose ID is the cursor.
 *
 * A reader is a cursor into the messages that the engine keeps. A large payload is written in pieces as the reader
 * takes them. The engine may drop the message meanwhile, so its readers share a copy. If that has had to go too,
 * the event that is half written ends as a gap.
 */
#include "agent/http/request.h"
#include "agent/topic/feature.h"

#include <inttypes.h>
#include <stdlib.h>

/* A multiple of 3, so that pieces of base64 join without padding. */
#define PIECE_SIZE 49152

/* Eight messages of the largest size. Beyond it the oldest copy goes, so stopped readers cannot fill the memory. */
#define COPIES_SIZE_MAX ((size_t)64 << 20)

#define ID_INTERVAL (5 * BRUIT_SECOND)

/* The payload of a message that is written in pieces. */
struct copy {
    struct br_list link;
    uint64_t cursor;
    size_t reader_count, size;
    uint8_t *data; /* NULL once it has gone */
};

struct readers {
    struct br_list streams;
    struct br_list copies; /* those with data, the oldest first */
    size_t copies_size;
    struct br_interests interests;
    uv_timer_t id_timer;
};

struct reader {
    struct br_interest interest;
    struct br_http_request *stream;
    struct bruit_topic_reader subscription; /* its cursor is before the message that is being written */
    uint64_t sent_id;                       /* the client's Last-Event-ID */
    uint64_t writing;                       /* the cursor of that message; 0: none */
    size_t offset;                          /* in its payload */
    struct copy *copy;                      /* of that payload, or NULL */
    bruit_time served_at;                   /* when it last took something */
    bool is_text;
};

static void empty_copy(struct readers *readers, struct copy *copy)
{
    readers->copies_size -= copy->size;
    br_list_remove(&copy->link);
    free(copy->data);
    copy->data = NULL;
    copy->size = 0;
}

/* Returns NULL without memory. */
static struct copy *share_copy(struct readers *readers, const struct bruit_topic_message *message)
{
    BR_LIST_EACH(link, &readers->copies) {
        struct copy *copy = BR_LIST_OF(link, struct copy, link);
        if (copy->cursor == message->cursor) {
            copy->reader_count++;
            return copy;
        }
    }
    size_t size = message->payload.size;
    while (readers->copies_size > 0 && readers->copies_size + size > COPIES_SIZE_MAX)
        empty_copy(readers, BR_LIST_OF(readers->copies.next, struct copy, link));
    struct copy *copy = malloc(sizeof *copy);
    uint8_t *data = copy == NULL ? NULL : malloc(size);
    if (data == NULL) {
        free(copy);
        return NULL;
    }
    memcpy(data, message->payload.data, size);
    *copy = (struct copy){.cursor = message->cursor, .reader_count = 1, .size = size, .data = data};
    br_list_push_back(&readers->copies, &copy->link);
    readers->copies_size += size;
    return copy;
}

static void release_copy(struct reader *reader)
{
    if (reader->copy != NULL && --reader->copy->reader_count == 0) {
        empty_copy(reader->stream->state, reader->copy);
        free(reader->copy);
    }
    reader->copy = NULL;
}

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
    reader->is_text = br_is_utf8(message->payload);
    reader->writing = message->cursor;
    reader->offset = 0;
    if (message->gap == BRUIT_GAP_NONE)
        br_blob_printf(out, ",\"Age\":%" PRIu64 ",\"Payload%s\":\"", message->age, reader->is_text ? "" : "_base64");
    else
        br_blob_printf(out, ",\"Lost\":%" PRIu64 ",\"Gap\":\"%s", message->lost, bruit_gap_text(message->gap));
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
    (reader->is_text ? br_json_text : br_json_base64)(&json, NULL,
                                                      br_bytes(payload.data + reader->offset, end - reader->offset));
    out->failed |= json.out.failed;
    if (!json.out.failed) /* without the quotes */
        br_blob_add(out, br_bytes(json.out.data + 1, json.out.size - 2));
    br_blob_release(&json.out);
    reader->offset = end;
}

static void end_event(struct br_blob *out, struct reader *reader)
{
    br_blob_printf(out, "\"}\nid: %" PRIu64 "\n\n", reader->writing);
    reader->subscription.cursor = reader->sent_id = reader->writing;
    reader->writing = 0;
    release_copy(reader);
}

/*
 * Turns the event that is half written into a gap: a client takes an event's last type, and joins its lines of data.
 * Neither line is JSON by itself, so a script that reads single lines cannot take the part for a whole message.
 */
static void end_event_as_gap(struct br_blob *out, struct reader *reader)
{
    br_blob_printf(out, "\",\nevent: gap\ndata: \"Lost\":1,\"Gap\":\"%s", bruit_gap_text(BRUIT_GAP_OVERRUN));
    end_event(out, reader);
}

/* Finds the payload of the message that is half written. */
static bool find_payload(const struct reader *reader, struct bruit_bytes *out)
{
    struct bruit_topic_message message = {.cursor = 0};
    uint64_t cursor = reader->writing - 1;
    if (reader->copy != NULL && reader->copy->data != NULL) {
        *out = br_bytes(reader->copy->data, reader->copy->size);
        return true;
    }
    bool has_message = bruit_topic_next(reader->stream->agent->engine, &cursor, br_bytes(NULL, 0), &message);
    *out = message.payload;
    return has_message && message.gap == BRUIT_GAP_NONE && cursor == reader->writing;
}

/* Sends and releases `out`. Returns false if the stream has ended for lack of memory. */
static bool send_output(struct br_http_request *stream, struct br_blob *out)
{
    bool is_sent = !out->failed;
    if (is_sent)
        br_http_send_text(stream, br_blob_bytes(out));
    else
        br_http_break_stream(stream);
    br_blob_release(out);
    return is_sent;
}

/* Writes the next event, or a piece of it. Returns false if there is none, or if the stream has ended. */
static bool send_next(struct br_http_request *stream)
{
    struct reader *reader = stream->context;
    struct bruit_topic_message message;
    struct br_blob out = BR_BLOB_EMPTY;
    if (reader->writing == 0) {
        uint64_t before = reader->subscription.cursor;
        if (!bruit_topic_read(stream->agent->engine, &reader->subscription, &message, br_agent_now(stream->agent))) {
            br_interest_sleep(&reader->interest);
            return false;
        }
        reader->subscription.cursor = before;
        begin_event(&out, reader, &message);
        reader->copy = message.payload.size > PIECE_SIZE ? share_copy(stream->state, &message) : NULL;
    } else if (!find_payload(reader, &message.payload)) {
        end_event_as_gap(&out, reader);
        return send_output(stream, &out);
    }
    write_piece(&out, reader, message.payload);
    if (reader->offset == message.payload.size)
        end_event(&out, reader);
    return send_output(stream, &out);
}

static void serve_reader(struct br_http_request *stream);

/* An ID without an event. Otherwise the cursor of a quiet prefix would grow old, and show a gap at the next connect. */
static void on_id_timer(uv_timer_t *timer)
{
    struct readers *readers = br_feature_state(timer->data, &br_feature_topic_events);
    BR_LIST_EACH_SAFE(link, &readers->streams) {
        struct br_http_request *stream = BR_LIST_OF(link, struct br_http_request, link);
        struct reader *reader = stream->context;
        char line[32];
        serve_reader(stream); /* moves the cursor of a sleeping reader */
        if (reader->writing != 0 || reader->sent_id == reader->subscription.cursor || !br_http_is_writable(stream))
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

/* The gap has the ID of the last message before it, because the client has had none of the later ones. */
static void end_stream_with_gap(struct br_http_request *stream)
{
    struct reader *reader = stream->context;
    struct br_blob out = BR_BLOB_EMPTY;
    if (reader->writing != 0)
        end_event_as_gap(&out, reader);
    struct bruit_topic_reader trial = reader->subscription;
    if (bruit_topic_read(stream->agent->engine, &trial, &(struct bruit_topic_message){0}, 0)) {
        begin_event(&out, reader, &(struct bruit_topic_message){.cursor = reader->sent_id, .gap = BRUIT_GAP_OVERRUN});
        end_event(&out, reader);
    }
    if (send_output(stream, &out))
        br_http_finish(stream);
}

static bool flush_topic_streams(struct br_agent *agent, bool is_late)
{
    struct readers *readers = br_feature_state(agent, &br_feature_topic_events);
    serve_readers(agent, &(struct bruit_event){.type = BRUIT_EVENT_TOPIC});
    BR_LIST_EACH_SAFE(link, &readers->streams) {
        struct br_http_request *stream = BR_LIST_OF(link, struct br_http_request, link);
        if (is_late && !((struct reader *)stream->context)->interest.is_asleep)
            end_stream_with_gap(stream);
    }
    return false; /* the HTTP server knows who is behind */
}

size_t br_topics_count_stopped_streams(const struct br_agent *agent, bruit_time patience)
{
    const struct readers *readers = br_feature_state(agent, &br_feature_topic_events);
    size_t count = 0;
    BR_LIST_EACH(link, &readers->streams) {
        const struct br_http_request *stream = BR_LIST_OF(link, const struct br_http_request, link);
        const struct reader *reader = stream->context;
        count += !br_http_is_writable(stream) && bruit_uv_now(agent->uv) - reader->served_at >= patience;
    }
    return count;
}

static void free_reader(struct br_http_request *stream)
{
    stream->on_drained = NULL;
    release_copy(stream->context);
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
                                    id != NULL && !(flags & BRUIT_TOPIC_NEWEST) ? flags | BRUIT_TOPIC_REPLAY : flags,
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
    struct readers *readers = br_feature_state(agent, &br_feature_topic_events);
    (void)setup;
    br_list_init(&readers->streams);
    br_list_init(&readers->copies);
    return 0;
}

static const struct br_http_route routes[] = {
    {.path = "/v1/bruit/topic/*",
     .handle = serve_events,
     .methods = BR_HTTP_GET,
     .rule.right = BR_READ_TOPIC,
     .params = "exact|newest|replay|cursor"},
    {0},
};

const struct br_feature br_feature_topic_events = {.state_size = sizeof(struct readers),
                                                   .routes = routes,
                                                   .prepare = prepare_readers,
                                                   .engine_event = serve_readers,
                                                   .flush_readers = flush_topic_streams};
