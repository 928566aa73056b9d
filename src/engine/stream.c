/*
 * Streams: see stream.h. Here is the side that the driver sees: opening, chunks of bytes, closing, time. What the bytes
 * say is in stream_message.c.
 *
 * A stream is over as soon as its one message and its one answer are through, whichever side closes first. What is
 * wrong with a stream is never an error of ours: it is counted, and the stream is closed.
 */
#include "engine/stream.h"

#include "base/array.h"
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"

#include <bruit/tls.h>

/* ---- the table ---- */

struct br_stream *br_streams_find(const struct br_streams *streams, uint32_t number)
{
    for (uint32_t i = 0; i < streams->count && number != 0; i++)
        if (streams->items[i]->number == number)
            return streams->items[i];
    return NULL;
}

uint32_t br_streams_next_number(struct bruit_engine *engine)
{
    struct br_streams *streams = &engine->streams;
    do
        streams->last++;
    while (streams->last == 0 || br_streams_find(streams, streams->last) != NULL ||
           br_links_find_stream(&engine->links, streams->last) != NULL);
    return streams->last;
}

static struct br_stream *stream_new(struct bruit_engine *engine, const struct bruit_addr *peer,
                                    enum br_stream_purpose purpose)
{
    struct br_streams *streams = &engine->streams;
    struct br_stream **items =
        br_array_reserve(&engine->core.alloc, streams->items, &streams->capacity, streams->count + 1, sizeof *items);
    if (items == NULL)
        return NULL;
    streams->items = items;
    struct br_stream *stream = br_alloc_new(&engine->core.alloc, sizeof *stream);
    if (stream == NULL)
        return NULL;
    bool theirs = purpose == BR_STREAM_THEIRS;
    stream->peer = *peer;
    stream->number = br_streams_next_number(engine);
    stream->purpose = (uint8_t)purpose;
    stream->stage = theirs ? BR_STREAM_READING : BR_STREAM_OPENING;
    stream->connection = theirs ? BR_CONNECTION_IDLE : BR_CONNECTION_OWED;
    stream->began_at = stream->heard_at = engine->core.now;
    stream->deadline = br_time_add(engine->core.now, engine->core.config.stream_timeout);
    br_frame_reader_init(&stream->reader, &engine->wire, &engine->scratch, theirs);
    br_pushpull_reader_init(&stream->pushpull);
    br_versions_init(&stream->versions);
    streams->items[streams->count++] = stream;
    return stream;
}

static void stream_free(struct bruit_engine *engine, struct br_stream *stream)
{
    BR_ASSERT(engine->streams.count > 0);
    struct br_streams *streams = &engine->streams;
    struct br_alloc *alloc = &engine->core.alloc;
    uint32_t index = 0;
    while (streams->items[index] != stream)
        index++;
    streams->items[index] = streams->items[--streams->count];
    if (stream->is_syncing)
        streams->syncs--;
    if (stream->purpose == BR_STREAM_USER)
        streams->users--;
    br_buf_drop(alloc, stream->user);
    br_buf_drop(alloc, stream->sums);
    br_frame_reader_fini(&stream->reader);
    br_frame_free(&stream->out, alloc);
    br_buffer_free(&stream->in, alloc);
    br_alloc_free(alloc, stream, sizeof *stream);
}

void br_streams_fini(struct bruit_engine *engine)
{
    struct br_streams *streams = &engine->streams;
    while (streams->count > 0)
        stream_free(engine, streams->items[0]);
    br_alloc_free(&engine->core.alloc, streams->items, streams->capacity * sizeof(struct br_stream *));
}

/* ---- stages ---- */

void br_stream_enter(struct bruit_engine *engine, struct br_stream *stream, enum br_stream_stage stage)
{
    BR_ASSERT(stage > stream->stage);
    BR_ASSERT_SLOW(stage != BR_STREAM_CLOSED);
    stream->stage = (uint8_t)stage;
    if (stream->purpose != BR_STREAM_PING &&
        stream->purpose != BR_STREAM_EXAM) /* which keep their deadline */
        stream->deadline = br_time_add(engine->core.now, engine->core.config.stream_timeout);
}

/* A join has succeeded. A dead host among its other targets would keep the program waiting for stream_timeout. */
static void hasten_join(struct bruit_engine *engine, uint32_t request)
{
    bruit_time until = br_time_add(engine->core.now, BR_SEED_PATIENCE);
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        struct br_stream *other = engine->streams.items[i];
        if (other->purpose == BR_STREAM_JOIN && other->request == request && other->stage == BR_STREAM_OPENING)
            other->deadline = br_time_min(other->deadline, until);
    }
}

/* Tells whoever wanted this stream of ours how it went. */
static void report(struct bruit_engine *engine, const struct br_stream *stream, int error,
                   struct bruit_bytes text)
{
    bool has_opened = br_connection_has_opened(stream->connection);
    if (stream->purpose == BR_STREAM_JOIN || stream->purpose == BR_STREAM_LOOK) {
        engine->search.is_shut_out |= br_datacenter_is_refusal(text);
        br_obstacles_note_contact(engine, stream, error, text);
        br_unheard_note_contact(engine, stream, error);
    }
    /* A seed that has restarted in another datacenter still answers probes, so only syncs ask it. */
    if (stream->purpose == BR_STREAM_SYNC && (error == 0 || br_datacenter_is_refusal(text)))
        br_obstacles_note_contact(engine, stream, error, text);
    if (stream->purpose == BR_STREAM_JOIN && error == 0)
        hasten_join(engine, stream->request);
    if (stream->purpose == BR_STREAM_JOIN)
        br_requests_joined(engine, stream->request, stream->index, error, text);
    if (stream->purpose == BR_STREAM_LOOK)
        br_look_ended(engine, stream, error, text);
    if (stream->purpose == BR_STREAM_PING)
        br_probe_stream_result(&engine->probe, stream->seq, error == 0, engine->core.now);
    if (stream->purpose == BR_STREAM_EXAM) {
        bool is_our_fault = error != 0 && has_opened && stream->spans_stall;
        br_watch_dial_ended(&engine->watch, stream->index, stream->seq, is_our_fault ? BRUIT_EIO : error,
                            has_opened && !is_our_fault);
        br_engine_watch_settle(engine);
    }
    if (stream->sender != NULL && stream->sender->hooks.on_delivered != NULL)
        stream->sender->hooks.on_delivered(stream->sender->state, stream->delivery,
                                           has_opened ? error : BRUIT_EUNREACHABLE);
    if (error == 0 && stream->purpose == BR_STREAM_PING) {
        br_path_doubt(&engine->path, stream->index);
        br_uplink_note_direct(&engine->core, true);
        br_life_reached(engine, stream->index);
    }
    if (error != 0 && stream->purpose == BR_STREAM_PING)
        BR_TRACE(&engine->core.tracer, stream_ping_failed, .addr = stream->peer,
                 .why = bruit_strerror(error));
    if (error == 0 && (stream->purpose == BR_STREAM_PING || stream->purpose == BR_STREAM_EXAM))
        br_carry_suspicion(engine, stream->index); /* it may have been away when we first tried */
    if (error == 0 && stream->reason == BR_SYNC_SUSPECT)
        br_carry_fetch_refutation(engine, stream->index);
    if (error != 0 && stream->purpose == BR_STREAM_SYNC && !has_opened) { /* an uplink must accept connections */
        br_tree_dial_failed(&engine->watch, stream->index);
        br_engine_watch_settle(engine);
    }
    if (error != 0 && stream->purpose == BR_STREAM_SYNC)
        BR_TRACE(&engine->core.tracer, sync_failed, .addr = stream->peer, .why = bruit_strerror(error));
}

void br_stream_end_with(struct bruit_engine *engine, struct br_stream *stream, int error,
                        struct bruit_bytes text)
{
    if (stream->stage == BR_STREAM_CLOSED)
        return;
    BR_ASSERT(stream->purpose != BR_STREAM_THEIRS || engine->streams.theirs > 0);
    stream->stage = BR_STREAM_CLOSED;
    stream->deadline = BRUIT_NEVER;
    if (stream->purpose == BR_STREAM_THEIRS)
        engine->streams.theirs--;
    report(engine, stream, error, text);
}

void br_stream_end(struct bruit_engine *engine, struct br_stream *stream, int error)
{
    br_stream_end_with(engine, stream, error, br_bytes(NULL, 0));
}

void br_stream_drop(struct bruit_engine *engine, struct br_stream *stream, enum bruit_drop reason, int error)
{
    br_engine_drop(engine, &stream->peer, true, reason);
    br_stream_end_with(engine, stream, error, br_bytes_string(bruit_drop_text(reason)));
}

/* ---- inputs ---- */

static bool does_link_owe_offer(const struct bruit_engine *engine, const struct br_link *link)
{
    struct bruit_tls_status tls;
    bruit_tls_status_get(engine, &tls);
    return tls.mode != BRUIT_TLS_OFF && link->wire == &engine->wire;
}

/*
 * An examination takes an open connection without an ack for a hang. But the ack needs two round trips, and five with
 * TLS, which a slow link does not manage in time. So the opening, and an answer in the handshake, each allow twice the
 * time that has passed since the dial.
 */
static void await_next_answer(const struct bruit_engine *engine, struct br_stream *stream)
{
    const struct br_core *core = &engine->core;
    bruit_time in_all = br_time_mul(br_time_since(stream->dialled_at, core->now), 3);
    bruit_time until = br_time_add(stream->dialled_at, br_time_min(in_all, core->config.stream_timeout));
    stream->deadline = br_time_max(stream->deadline, until);
}

/* A probe's end is fixed. The opening has taken a round trip, and silence shows a hang only if there is another. */
static bool has_time_for_answer(const struct bruit_engine *engine, const struct br_stream *stream)
{
    bruit_time round_trip = br_time_since(stream->dialled_at, engine->core.now);
    return br_time_since(engine->core.now, stream->deadline) > round_trip + round_trip / 4;
}

int bruit_stream_opened(struct bruit_engine *engine, uint32_t number, bruit_time now)
{
    br_engine_input(engine, now);
    if (engine->tls != NULL)
        br_tunnel_opened(engine->tls, number);
    struct br_link *link = br_links_find_stream(&engine->links, number);
    if (link != NULL)
        br_link_opened(&engine->links, link, does_link_owe_offer(engine, link));
    struct br_stream *stream = br_streams_find(&engine->streams, number);
    if (stream == NULL || stream->stage != BR_STREAM_OPENING ||
        !br_connection_hear(&stream->connection, BR_DRIVER_OPENED))
        return 0;
    engine->core.stats.streams_out++;
    if (stream->purpose == BR_STREAM_PING && !stream->spans_stall && has_time_for_answer(engine, stream))
        br_probe_stream_opened(&engine->probe, stream->seq);
    if (stream->purpose == BR_STREAM_EXAM && !stream->spans_stall) {
        br_watch_dial_opened(&engine->watch, stream->index, stream->seq);
        await_next_answer(engine, stream);
    }
    br_stream_enter(engine, stream, BR_STREAM_ASKING);
    int status = br_stream_send_request(engine, stream);
    if (status != 0)
        br_stream_end(engine, stream, status);
    return 0;
}

/* A whole chunk has passed. On a thin line a large message would otherwise time out, and be sent again. */
static void renew_for_chunk(const struct bruit_engine *engine, struct br_stream *stream)
{
    if (stream->purpose == BR_STREAM_USER || stream->purpose == BR_STREAM_THEIRS)
        stream->deadline = br_time_add(engine->core.now, engine->core.config.stream_timeout);
}

void br_streams_sent(struct bruit_engine *engine, uint32_t number)
{
    struct br_link *link = br_links_find_stream(&engine->links, number);
    if (link != NULL)
        br_link_sent(&engine->links, link);
    struct br_stream *stream = br_streams_find(&engine->streams, number);
    if (stream == NULL || !br_connection_hear(&stream->connection, BR_DRIVER_SENT))
        return;
    if (stream->out_sent < stream->out.bytes.size) {
        renew_for_chunk(engine, stream);
        return;
    }
    if (stream->stage == BR_STREAM_ASKING && stream->purpose == BR_STREAM_USER && stream->sender == NULL)
        br_stream_end(engine, stream, 0);
    if (stream->stage == BR_STREAM_ASKING)
        br_stream_enter(engine, stream, BR_STREAM_READING);
    if (stream->stage == BR_STREAM_ANSWERING)
        br_stream_end(engine, stream, 0);
}

int bruit_stream_sent(struct bruit_engine *engine, uint32_t number, bruit_time now)
{
    br_engine_input(engine, now);
    if (engine->tls == NULL || !br_tunnel_sent(engine->tls, number))
        br_streams_sent(engine, number);
    return 0;
}

/*
 * An honest peer sends its message as soon as the stream is open. One whose message is not complete after this time is
 * wasting ours, or has a very slow line.
 */
#define PATIENCE BRUIT_SECOND

/*
 * When there are as many streams as there may be, drops the one that has been waiting for its message for longest, if
 * it has had its time. Otherwise somebody who dials 13 times a second and sends nothing would keep everybody from
 * joining. A stream from a refused address goes first, and gets no time. False: none may be dropped.
 */
static bool make_stream_room(struct bruit_engine *engine)
{
    const struct br_core *core = &engine->core;
    struct br_stream *oldest = NULL;
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        struct br_stream *stream = engine->streams.items[i];
        if (stream->purpose == BR_STREAM_THEIRS && stream->stage == BR_STREAM_READING &&
            (oldest == NULL || stream->is_refused || (!oldest->is_refused && stream->deadline < oldest->deadline)))
            oldest = stream;
    }
    if (oldest == NULL || (!oldest->is_refused && br_time_add(oldest->deadline, PATIENCE) >
                                                      br_time_add(core->now, core->config.stream_timeout)))
        return false;
    br_stream_drop(engine, oldest, BRUIT_DROP_STREAMS_FULL, BRUIT_EFULL);
    return true;
}

int bruit_stream_accepted(struct bruit_engine *engine, const struct bruit_addr *from, uint32_t *number,
                          bruit_time now)
{
    br_engine_input(engine, now);
    bool is_admitted = BR_SOURCES_ADMIT(engine, from); /* a stranger must not push a member's stream out */
    if (engine->streams.theirs >= engine->core.config.streams_max && !(is_admitted && make_stream_room(engine))) {
        br_core_drop(&engine->core, BRUIT_DROP_STREAMS_FULL);
        return BRUIT_EFULL;
    }
    struct br_stream *stream = stream_new(engine, from, BR_STREAM_THEIRS);
    if (stream == NULL)
        return BRUIT_ENOMEM;
    engine->streams.theirs++;
    engine->watch.tree.accepted_at = engine->core.now;
    engine->core.stats.streams_in++;
    *number = stream->number;
    stream->is_refused = !is_admitted;
    return 0;
}

/* What has come is kept until the message is complete. The buffer grows by half, up to our bound. */
static int append(struct bruit_engine *engine, struct br_stream *stream, struct bruit_bytes bytes)
{
    size_t needed = stream->in_size + bytes.size;
    if (needed > BR_STREAM_SIZE_MAX)
        return BRUIT_ETOOBIG;
    if (needed > stream->in.capacity) {
        size_t wanted = needed + needed / 2;
        size_t expected = br_frame_expected(&stream->reader);
        if (expected >= needed && expected < wanted)
            wanted = expected;
        if (br_buffer_reserve(&stream->in, &engine->core.alloc, wanted) != 0)
            return BRUIT_ENOMEM;
    }
    if (bytes.size > 0)
        memcpy(stream->in.data + stream->in_size, bytes.data, bytes.size);
    stream->in_size = needed;
    return 0;
}

int bruit_recv_stream(struct bruit_engine *engine, uint32_t number, struct bruit_bytes bytes, bruit_time now)
{
    br_engine_input(engine, now);
    engine->core.stats.stream_bytes_in += bytes.size;
    if (engine->tls != NULL && br_tunnel_received(engine->tls, number, bytes))
        return 0;
    return br_streams_received(engine, number, bytes);
}

int br_streams_received(struct bruit_engine *engine, uint32_t number, struct bruit_bytes bytes)
{
    struct br_link *link = br_links_find_stream(&engine->links, number);
    if (link != NULL)
        br_link_received(&engine->links, link, bytes);
    struct br_stream *stream = br_streams_find(&engine->streams, number);
    if (stream == NULL || stream->pause != BR_PAUSE_NONE ||
        (stream->stage != BR_STREAM_READING && stream->stage != BR_STREAM_ASKING))
        return 0; /* bytes after the message mean nothing */
    if (stream->sender != NULL && bytes.size > 0) { /* memberlist answers a user message only to refuse it */
        br_stream_end(engine, stream, BRUIT_ERESET);
        return 0;
    }
    if (stream->is_refused) { /* not before it speaks: it would fail to write, and miss the reason */
        br_stream_send_error(engine, stream, br_sources_reason(engine));
        return 0;
    }
    stream->heard_at = engine->core.now;
    if (stream->in_size == 0)
        stream->began_at = engine->core.now;
    if (stream->in_size % BR_STREAM_CHUNK + bytes.size >= BR_STREAM_CHUNK)
        renew_for_chunk(engine, stream);
    int status = append(engine, stream, bytes);
    if (status == BRUIT_ETOOBIG)
        br_stream_drop(engine, stream, BRUIT_DROP_STREAM_TOO_BIG, status);
    else if (status != 0)
        br_stream_end(engine, stream, status);
    else
        br_stream_receive(engine, stream);
    return status == BRUIT_ENOMEM ? status : 0;
}

int bruit_stream_closed(struct bruit_engine *engine, uint32_t number, int error, bruit_time now)
{
    br_engine_input(engine, now);
    if (engine->tls == NULL || !br_tunnel_closed(engine->tls, number, error))
        br_streams_closed(engine, number, error, br_bytes(NULL, 0));
    return 0;
}

/* A peer that closes before its message is complete is counted, unless it sent nothing at all (section 5.1). */
void br_streams_closed(struct bruit_engine *engine, uint32_t number, int error, struct bruit_bytes text)
{
    struct br_link *link = br_links_find_stream(&engine->links, number);
    if (link != NULL)
        br_link_closed(&engine->links, link, error);
    struct br_stream *stream = br_streams_find(&engine->streams, number);
    if (stream == NULL)
        return;
    (void)br_connection_hear(&stream->connection, BR_DRIVER_CLOSED);
    bool is_by_peer = error == 0 || error == BRUIT_ERESET;
    if (is_by_peer && stream->pause == BR_PAUSE_BEFORE_MERGE && stream->purpose != BR_STREAM_THEIRS)
        return; /* the peer closes behind its answer, which the module has yet to accept */
    if (stream->stage == BR_STREAM_READING && stream->purpose == BR_STREAM_THEIRS && stream->in_size > 0)
        br_core_drop(&engine->core, BRUIT_DROP_STREAM_TRUNCATED);
    bool is_delivered = stream->sender != NULL && br_connection_has_opened(stream->connection) &&
                        stream->out_sent == stream->out.bytes.size;
    br_stream_end_with(engine, stream, error == 0 && !is_delivered ? BRUIT_ERESET : error, text);
    stream_free(engine, stream);
}

/* ---- ours ---- */

int br_stream_sync(struct bruit_engine *engine, const struct bruit_addr *to)
{
    struct bruit_addr plain = br_addr_unmapped(to);
    struct br_stream *stream = stream_new(engine, &plain, BR_STREAM_SYNC);
    if (stream == NULL)
        return BRUIT_ENOMEM;
    stream->reason = BR_SYNC_RECONNECT;
    return 0;
}

int br_stream_sync_for(struct bruit_engine *engine, uint32_t slot, enum br_sync_reason reason)
{
    struct bruit_addr to = br_core_addr(&engine->core, slot);
    struct br_stream *stream = stream_new(engine, &to, BR_STREAM_SYNC);
    if (stream == NULL)
        return BRUIT_ENOMEM;
    stream->index = br_view_is_live(&engine->core.view, slot) ? slot : 0;
    stream->reason = (uint8_t)reason;
    return 0;
}

int br_stream_sync_with(struct bruit_engine *engine, uint32_t slot)
{
    return br_stream_sync_for(engine, slot, BR_SYNC_ORDINARY);
}

int br_stream_partial(struct bruit_engine *engine, uint32_t slot, uint32_t sum_count,
                      struct bruit_bytes theirs)
{
    struct bruit_addr to = br_core_addr(&engine->core, slot);
    struct br_buf *sums = theirs.size == 0 ? NULL : br_buf_new(&engine->core.alloc, theirs);
    struct br_stream *stream =
        theirs.size > 0 && sums == NULL ? NULL : stream_new(engine, &to, BR_STREAM_SYNC);
    if (stream == NULL) {
        br_buf_drop(&engine->core.alloc, sums);
        return BRUIT_ENOMEM;
    }
    stream->sums = sums;
    stream->sum_count = sum_count;
    stream->index = slot;
    return 0;
}

int br_stream_join(struct bruit_engine *engine, const struct bruit_addr *to, uint32_t request, uint32_t index)
{
    BR_ASSERT_SLOW(request != 0);
    struct bruit_addr plain = br_addr_unmapped(to);
    struct br_stream *stream = stream_new(engine, &plain, BR_STREAM_JOIN);
    if (stream == NULL)
        return BRUIT_ENOMEM;
    stream->request = request;
    stream->index = index;
    if (!br_join_find(&engine->join, request)->is_attempt) /* an attempt asks no seed */
        br_unheard_note(engine, &plain, BR_SEED_ASKED);
    return 0;
}

int br_stream_look(struct bruit_engine *engine, const struct bruit_addr *to, const struct br_look *look)
{
    struct bruit_addr plain = br_addr_unmapped(to);
    struct br_stream *stream = stream_new(engine, &plain, BR_STREAM_LOOK);
    if (stream == NULL)
        return BRUIT_ENOMEM;
    stream->look = *look;
    return 0;
}

static int open_ping(struct bruit_engine *engine, enum br_stream_purpose purpose, uint32_t slot, uint32_t seq,
                     bruit_time until)
{
    struct bruit_addr to = br_core_addr(&engine->core, slot);
    struct br_stream *stream = stream_new(engine, &to, purpose);
    if (stream == NULL)
        return BRUIT_ENOMEM;
    stream->seq = seq;
    stream->index = slot;
    stream->deadline = until;
    stream->dialled_at = engine->core.now;
    return 0;
}

int br_stream_ping(struct bruit_engine *engine, uint32_t slot, uint32_t seq, bruit_time until)
{
    return open_ping(engine, BR_STREAM_PING, slot, seq, until);
}

int br_stream_examine(struct bruit_engine *engine, uint32_t slot, uint32_t number, bruit_time until)
{
    return open_ping(engine, BR_STREAM_EXAM, slot, number, until);
}

/*
 * A peer that accepts streams and does not read them must not use up those that modules may have, until they time out.
 */
static bool may_send(const struct br_streams *streams, const struct bruit_addr *to)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < streams->count; i++)
        count += streams->items[i]->purpose == BR_STREAM_USER && br_addr_equal(&streams->items[i]->peer, to);
    return streams->users < BRUIT_MODULE_STREAMS_MAX && count < BRUIT_PEER_STREAMS_MAX;
}

int br_stream_user(struct bruit_engine *engine, const struct bruit_addr *to, struct bruit_bytes message)
{
    return br_stream_deliver(engine, to, message, NULL, 0);
}

int br_stream_deliver(struct bruit_engine *engine, const struct bruit_addr *to, struct bruit_bytes message,
                      const struct bruit_host *sender, uint64_t number)
{
    struct bruit_addr plain = br_addr_unmapped(to);
    if (!may_send(&engine->streams, &plain))
        return BRUIT_EFULL;
    struct br_buf *copy = br_buf_new(&engine->core.alloc, message);
    struct br_stream *stream = copy == NULL ? NULL : stream_new(engine, &plain, BR_STREAM_USER);
    if (stream == NULL) {
        br_buf_drop(&engine->core.alloc, copy);
        return BRUIT_ENOMEM;
    }
    stream->user = copy;
    stream->sender = sender;
    stream->delivery = number;
    engine->streams.users++;
    return 0;
}

/* ---- time ---- */

bruit_time br_streams_deadline(const struct bruit_engine *engine)
{
    bruit_time next = BRUIT_NEVER;
    for (uint32_t i = 0; i < engine->streams.count; i++)
        next = br_time_min(next, engine->streams.items[i]->deadline);
    return next;
}

/* The peer may give up waiting for our request or get no time to answer it, and a cut may have come meanwhile. */
void br_streams_note_stall(struct bruit_engine *engine)
{
    for (uint32_t i = 0; i < engine->streams.count; i++)
        engine->streams.items[i]->spans_stall |= engine->streams.items[i]->stage == BR_STREAM_OPENING;
}

void br_streams_note_handshake(struct bruit_engine *engine, uint32_t number)
{
    struct br_stream *stream = br_streams_find(&engine->streams, number);
    if (stream != NULL && stream->purpose == BR_STREAM_PING)
        br_probe_stream_answers(&engine->probe, stream->seq);
    if (stream != NULL && stream->purpose == BR_STREAM_EXAM)
        await_next_answer(engine, stream);
}

void br_streams_tick(struct bruit_engine *engine)
{
    for (uint32_t i = 0; i < engine->streams.count; i++)
        if (engine->streams.items[i]->deadline <= engine->core.now)
            br_stream_end(engine, engine->streams.items[i], BRUIT_ETIMEOUT);
}

/* ---- outputs ---- */

static bool take_op(struct bruit_engine *engine, struct br_stream *stream, struct bruit_stream_op *out)
{
    *out = (struct bruit_stream_op){.stream = stream->number, .to = stream->peer};
    if (stream->stage == BR_STREAM_CLOSED) {
        bool is_told = br_connection_tell(&stream->connection, BRUIT_STREAM_CLOSE, out);
        stream_free(engine, stream);
        return is_told;
    }
    if (stream->connection == BR_CONNECTION_OWED)
        return br_connection_tell(&stream->connection, BRUIT_STREAM_OPEN, out);
    size_t left = stream->out.bytes.size - stream->out_sent;
    if (stream->connection != BR_CONNECTION_IDLE || left == 0)
        return false;
    out->bytes = br_bytes(stream->out.bytes.data + stream->out_sent, left < BR_STREAM_CHUNK ? left : BR_STREAM_CHUNK);
    stream->out_sent += out->bytes.size;
    return br_connection_tell(&stream->connection, BRUIT_STREAM_SEND, out);
}

/* A probe whose ping was not answered in time also pings over a stream. */
static void open_probe_stream(struct bruit_engine *engine)
{
    uint32_t seq;
    uint32_t slot;
    bruit_time until;
    if (br_probe_next_stream(&engine->probe, &seq, &slot, &until) &&
        br_stream_ping(engine, slot, seq, until) != 0)
        br_probe_stream_result(&engine->probe, seq, false, engine->core.now);
}

bool bruit_next_stream_op(struct bruit_engine *engine, struct bruit_stream_op *out)
{
    engine->misuse.duties |= BR_DUTY_STREAMS;
    if (engine->tls == NULL ? !br_streams_next_op(engine, out) : !br_tunnels_next_op(engine->tls, out))
        return false;
    engine->core.stats.stream_bytes_out += out->bytes.size;
    br_meter_note_stream_op(engine, out);
    return true;
}

static bool next_owed_op(struct bruit_engine *engine, struct bruit_stream_op *out)
{
    open_probe_stream(engine);
    br_carry_open_streams(engine);
    for (uint32_t i = 0; i < engine->streams.count;) {
        uint32_t before = engine->streams.count;
        if (take_op(engine, engine->streams.items[i], out))
            return true;
        if (engine->streams.count == before)
            i++;
    }
    return engine->links.may_owe && br_links_next_op(&engine->links, out);
}

/* Every dial of a stream or link passes here. One that the rule of sources forbids ends as if there were no route. */
bool br_streams_next_op(struct bruit_engine *engine, struct bruit_stream_op *out)
{
    while (next_owed_op(engine, out)) {
        if (out->type != BRUIT_STREAM_OPEN || BR_SOURCES_ADMIT(engine, &out->to))
            return true;
        br_streams_closed(engine, out->stream, BRUIT_EUNREACHABLE,
                          br_bytes_string(bruit_drop_text(br_sources_reason(engine))));
    }
    return false;
}
