/*
 * What is said over a stream, whichever side dialled it (docs/spec/wire/memberlist.md section 5): a ping and its
 * ack, a module's message, or the whole state of one member for that of the other.
 */
#include "engine/stream.h"

#include "base/check.h"
#include "base/phrases.h"
#include "codec/addr.h"
#include "engine/engine.h"
#include "engine/veto.h"
#include "link/offer.h"

#include <bruit/tls.h>

/* ---- writing ---- */

/* Bulk data of modules is sent as it is: LZW is slower than a LAN, and makes random bytes a third longer. */
#define COMPRESSED_USER_MAX 8192

/* Has the stream no TLS, although our mode is at least `mode`? */
static bool is_plain_at(const struct bruit_engine *engine, const struct br_stream *stream, enum bruit_tls_mode mode)
{
    struct bruit_tls_status tls;
    bruit_tls_status_get(engine, &tls);
    return tls.mode >= mode && stream->reader.wire == &engine->wire;
}

/* In an answer, the offer says that we have notes. Only a peer that has made one itself gets it. */
static bool owes_offer(const struct bruit_engine *engine, const struct br_stream *stream)
{
    return (stream->purpose != BR_STREAM_THEIRS || (stream->has_offer && br_tls_has_notes(engine->tls))) &&
           is_plain_at(engine, stream, BRUIT_TLS_ACCEPT);
}

static int send_with_offer(struct bruit_engine *engine, struct br_stream *stream, const struct br_wire *wire,
                           struct bruit_bytes message)
{
    struct br_buffer copy = {0};
    int status = br_buffer_reserve(&copy, &engine->core.alloc, message.size + BR_TLS_OFFER_SIZE);
    if (status != 0)
        return status;
    memcpy(copy.data, message.data, message.size);
    size_t size = br_tls_offer_add(copy.data, message.size);
    status = br_frame_write(wire, &engine->scratch, br_bytes(copy.data, size), true, &stream->out);
    br_buffer_free(&copy, &engine->core.alloc);
    return status;
}

static int send_message(struct bruit_engine *engine, struct br_stream *stream, struct bruit_bytes message)
{
    bool dialled = stream->purpose != BR_STREAM_THEIRS;
    br_frame_free(&stream->out, &engine->core.alloc);
    stream->out = (struct br_frame){0};
    stream->out_sent = 0;
    struct br_wire wire = *stream->reader.wire;
    if (stream->purpose == BR_STREAM_USER && message.size > COMPRESSED_USER_MAX)
        wire.compression = false;
    if (owes_offer(engine, stream))
        return send_with_offer(engine, stream, &wire, message);
    return br_frame_write(&wire, &engine->scratch, message, dialled, &stream->out);
}

static int send_state(struct bruit_engine *engine, struct br_stream *stream, bool join)
{
    struct br_buffer buffer = {0};
    struct bruit_bytes message;
    bool dialled = stream->purpose != BR_STREAM_THEIRS;
    int status = engine->detector->write_state(engine, join, &buffer, &message);
    BR_ASSERT(stream->out.memory.data == NULL); /* it is what a stream says first */
    if (status == 0)
        engine->core.counters.local_state = message.size;
    if (status == 0 &&
        (owes_offer(engine, stream) || !br_frame_take(stream->reader.wire, &buffer, message, dialled, &stream->out)))
        status = send_message(engine, stream, message);
    br_buffer_free(&buffer, &engine->core.alloc);
    return status;
}

static int send_empty_state(struct bruit_engine *engine, struct br_stream *stream)
{
    uint8_t buffer[BR_EMPTY_STATE_SIZE_MAX];
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_look_write(engine, &w);
    return send_message(engine, stream, br_writer_bytes(&w));
}

static int send_state_part(struct bruit_engine *engine, struct br_stream *stream, uint32_t sum_count,
                           struct bruit_bytes theirs)
{
    struct br_buffer buffer = {0};
    struct bruit_bytes message;
    int status = br_exchange_write_part(engine, sum_count, theirs, stream->index, &buffer, &message);
    if (status == 0)
        status = send_message(engine, stream, message);
    br_buffer_free(&buffer, &engine->core.alloc);
    return status;
}

/* Type byte, map of five keys, name, address, own name: 255 twice and some 60, rounded up. */
#define PING_SIZE_MAX 640

static int send_ping(struct bruit_engine *engine, struct br_stream *stream)
{
    const struct br_core *core = &engine->core;
    const struct br_fragment *self = br_core_fragment(core, core->self);
    uint8_t buffer[PING_SIZE_MAX];
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    if (!br_view_is_known(&core->view, stream->index))
        return BRUIT_ENOENT;
    struct bruit_bytes name = br_core_name(core, stream->index);
    br_ping_encode(&w, &(struct br_ping){.seq = stream->seq,
                                         .node = name,
                                         .source_addr = br_fragment_addr(self),
                                         .source_port = self->port,
                                         .source_node = br_fragment_name(self)});
    BR_ASSERT(!w.failed);
    return send_message(engine, stream, br_writer_bytes(&w));
}

/* A frame is written from one piece of memory, so the header and the message are copied into one first. */
static int send_user(struct bruit_engine *engine, struct br_stream *stream)
{
    struct bruit_bytes message = br_buf_bytes(stream->user);
    struct br_buffer buffer = {0};
    size_t size = BR_USER_HEADER_SIZE + message.size;
    int status = br_buffer_reserve(&buffer, &engine->core.alloc, size);
    if (status != 0)
        return status;
    struct br_writer w;
    br_writer_init(&w, buffer.data, size);
    br_user_header_encode(&w, &(struct br_user_header){.size = (uint32_t)message.size});
    br_write_bytes(&w, message);
    BR_ASSERT(!w.failed);
    status = send_message(engine, stream, br_writer_bytes(&w));
    br_buffer_free(&buffer, &engine->core.alloc);
    br_buf_drop(&engine->core.alloc, stream->user);
    stream->user = NULL;
    return status;
}

void br_stream_send_error(struct bruit_engine *engine, struct br_stream *stream, enum bruit_drop reason)
{
    BR_ASSERT(stream->purpose == BR_STREAM_THEIRS);
    br_stream_enter(engine, stream, BR_STREAM_ANSWERING);
    if (br_frame_write_error(stream->reader.wire, &engine->scratch, reason, &stream->out) != 0)
        br_stream_end(engine, stream, BRUIT_ENOMEM);
}

static void answer_with(struct bruit_engine *engine, struct br_stream *stream, const struct br_writer *w)
{
    BR_ASSERT(!w->failed);
    br_stream_enter(engine, stream, BR_STREAM_ANSWERING);
    if (send_message(engine, stream, br_writer_bytes(w)) != 0)
        br_stream_end(engine, stream, BRUIT_ENOMEM);
}

static void answer_with_error(struct bruit_engine *engine, struct br_stream *stream, struct bruit_bytes why)
{
    uint8_t buffer[BR_DATACENTER_WHY_MAX + 16]; /* no reason is longer */
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_err_encode(&w, &(struct br_err){.error = why});
    answer_with(engine, stream, &w);
}

void br_stream_refuse_plain(struct bruit_engine *engine, struct br_stream *stream)
{
    br_engine_drop(engine, &stream->peer, true, BRUIT_DROP_NOT_SEALED);
    answer_with_error(engine, stream, br_bytes_string("this member " BR_PHRASE_REQUIRES_TLS));
}

/*
 * The member has failed or moved while we dialled. Our state would not show whom it is meant for, so another cluster's
 * member at that address would merge it (identity/look.c).
 */
static bool has_lost_addressee(const struct br_core *core, const struct br_stream *stream)
{
    if (stream->purpose != BR_STREAM_SYNC || stream->index == 0)
        return false;
    if (!br_view_is_listed(&core->view, stream->index) || !br_view_is_live(&core->view, stream->index))
        return true;
    struct bruit_addr addr = br_core_addr(core, stream->index);
    return !br_addr_equal(&addr, &stream->peer);
}

/*
 * With heartbeats only a join lists the members, and two sides that have forgotten each other gossip no more. So there
 * a reconnect is a join on the wire, as in Serf.
 */
static bool is_sent_as_join(const struct br_core *core, const struct br_stream *stream)
{
    return stream->purpose == BR_STREAM_JOIN ||
           (stream->reason == BR_SYNC_RECONNECT && core->config.detector == BRUIT_DETECTOR_HEARTBEAT);
}

int br_stream_send_request(struct bruit_engine *engine, struct br_stream *stream)
{
    BR_ASSERT(stream->purpose != BR_STREAM_THEIRS);
    BR_ASSERT_SLOW(stream->stage == BR_STREAM_ASKING);
    if (has_lost_addressee(&engine->core, stream))
        return BRUIT_EUNREACHABLE;
    if (stream->sum_count != 0)
        return send_state_part(engine, stream, stream->sum_count, br_buf_bytes(stream->sums));
    bool join = is_sent_as_join(&engine->core, stream);
    switch (stream->purpose) {
    case BR_STREAM_EXAM:
    case BR_STREAM_PING: return send_ping(engine, stream);
    case BR_STREAM_LOOK: return send_empty_state(engine, stream);
    case BR_STREAM_USER: return send_user(engine, stream);
    default: return br_stream_pause(engine, stream, NULL, join) ? 0 : send_state(engine, stream, join);
    }
}

/* ---- reading: pings and modules' messages ---- */

/* 0 if the view has the name at another address: that one is silent because the member has moved. */
static uint32_t find_pinger(const struct br_core *core, const struct br_ping *ping)
{
    uint32_t slot = br_view_find_text(&core->view, ping->source_node);
    struct br_alive source = {.addr = ping->source_addr, .port = ping->source_port};
    return slot != 0 && br_fragment_same_address(br_core_fragment(core, slot), &source) ? slot : 0;
}

static void answer_ping(struct bruit_engine *engine, struct br_stream *stream, const struct br_ping *ping)
{
    struct bruit_bytes name = br_core_name(&engine->core, engine->core.self);
    if ((ping->node.size > 0 && !br_bytes_equal(ping->node, name)) || br_search_is_shut_out(engine)) {
        br_stream_drop(engine, stream, BRUIT_DROP_NOT_FOR_US, BRUIT_EREFUSED);
        return;
    }
    br_path_doubt(&engine->path, find_pinger(&engine->core, ping));
    br_attempts_note_caller(engine, ping);
    uint8_t buffer[32];
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_ack_encode(&w, &(struct br_ack){.seq = ping->seq});
    answer_with(engine, stream, &w);
}

/* The scanner goes on where it stopped, so that a long map which comes byte by byte is read once and not each time. */
static bool is_map_complete(struct br_stream *stream, const struct br_frame_message *message)
{
    size_t size;
    return message->complete ||
           br_mp_scanner_feed(&stream->reader.scanner, message->body, &size) != BR_MP_MORE;
}

static void read_ping(struct bruit_engine *engine, struct br_stream *stream,
                      const struct br_frame_message *message)
{
    struct br_ping ping;
    if (!is_map_complete(stream, message))
        return;
    if (br_ping_decode(&ping, message->body) != 0)
        br_stream_drop(engine, stream, BRUIT_DROP_MALFORMED, BRUIT_EFORMAT);
    else
        answer_ping(engine, stream, &ping);
}

static void read_hello(struct bruit_engine *engine, struct br_stream *stream,
                       const struct br_frame_message *message)
{
    if (is_map_complete(stream, message))
        br_engine_take_hello(engine, stream, message->body);
}

static void read_user(struct bruit_engine *engine, struct br_stream *stream,
                      const struct br_frame_message *message)
{
    struct br_user_header header;
    size_t size;
    int status = br_user_header_decode(&header, message->body, &size);
    if (status == BR_MP_MORE || (status == 0 && message->body.size - size < header.size)) {
        if (message->complete)
            br_stream_drop(engine, stream, BRUIT_DROP_STREAM_TRUNCATED, BRUIT_EFORMAT);
        return;
    }
    if (status != 0) {
        br_stream_drop(engine, stream, BRUIT_DROP_MALFORMED, BRUIT_EFORMAT);
        return;
    }
    if (header.size > 0)
        br_hosts_user_message(engine, br_bytes(message->body.data + size, header.size), &stream->peer);
    br_stream_end(engine, stream, 0);
}

/* ---- reading: the whole state of a member, as a request or as the answer to ours ---- */

static int merge_state(struct bruit_engine *engine, struct br_stream *stream,
                       const struct br_their_state *state)
{
    bool is_our_join = stream->purpose == BR_STREAM_JOIN;
    if (state->heartbeats != NULL)
        return br_heartbeat_state_merge(engine, state->heartbeats, state->body, is_our_join);
    int status = br_exchange_merge(engine, &stream->peer, &stream->pushpull.header, state->body, &stream->versions,
                                   (enum br_stream_purpose)stream->purpose);
    if (status == 0 && stream->reason == BR_SYNC_LIST && stream->pushpull.header.nodes > 0)
        engine->join.requires_list = false;
    return status;
}

/* Warns at 60 % of a limit, as memberlist does: above the limit nobody can join any more. */
static void warn_if_large(struct bruit_engine *engine, const struct br_stream *stream, size_t size,
                          size_t limit)
{
    if (size > limit / 5 * 3)
        BR_TRACE(&engine->core.tracer, state_large, .size = size, .addr = stream->peer, .limit = limit);
}

static void report_versions(struct bruit_engine *engine, struct br_stream *stream, struct bruit_bytes body)
{
    char why[256];
    br_versions_explain(&engine->core, body, why, sizeof why);
    BR_TRACE(&engine->core.tracer, versions_differ, .addr = stream->peer, .why = br_bytes_string(why));
    if (stream->purpose != BR_STREAM_THEIRS)
        br_stream_end_with(engine, stream, BRUIT_EVERSION, br_bytes_string(why));
}

/* The program checks our own join even if the peer's answer lacks the join flag. */
static bool is_part_of_join(const struct br_stream *stream, const struct br_their_state *state)
{
    return state->join || stream->purpose == BR_STREAM_JOIN;
}

/* Asks the program about a join. After a refusal, reports it and returns true. */
static bool veto_join(struct bruit_engine *engine, struct br_stream *stream,
                      const struct br_their_state *state)
{
    const char *why = stream->refusal;
    if (why == NULL && engine->env.check_merge != NULL && is_part_of_join(stream, state))
        why = br_veto_state(&engine->core, &engine->env, state);
    if (why == NULL)
        return false;
    BR_TRACE(&engine->core.tracer, merge_refused, .addr = stream->peer, .why = why);
    br_core_drop(&engine->core, BRUIT_DROP_VETOED);
    if (stream->purpose != BR_STREAM_THEIRS)
        br_stream_end_with(engine, stream, BRUIT_EREFUSED, br_bytes_string(why));
    return true;
}

/* Whichever side dialled is told the reason. */
static void refuse_state(struct bruit_engine *engine, struct br_stream *stream, struct bruit_bytes why)
{
    br_core_drop(&engine->core, BRUIT_DROP_VETOED);
    if (stream->purpose == BR_STREAM_THEIRS)
        answer_with_error(engine, stream, why);
    else
        br_stream_end_with(engine, stream, BRUIT_EREFUSED, why);
}

static void refuse_datacenter(struct bruit_engine *engine, struct br_stream *stream, struct bruit_bytes why)
{
    BR_TRACE(&engine->core.tracer, datacenter_differs, .addr = stream->peer, .why = why);
    engine->search.is_shut_out = true;
    refuse_state(engine, stream, why);
}

static void refuse_namesake(struct bruit_engine *engine, struct br_stream *stream)
{
    static const char why[] = "two members have one name, and one is alone with its keys: give the other a new name";
    BR_TRACE(&engine->core.tracer, merge_refused, .addr = stream->peer, .why = why);
    refuse_state(engine, stream, br_bytes_string(why));
}

/* An empty state ends the sync without an error in the peer's log, and tells it nothing. */
static void refuse_misaddressed(struct bruit_engine *engine, struct br_stream *stream)
{
    br_engine_drop(engine, &stream->peer, true, BRUIT_DROP_NOT_FOR_US);
    br_stream_enter(engine, stream, BR_STREAM_ANSWERING);
    if (send_empty_state(engine, stream) != 0)
        br_stream_end(engine, stream, BRUIT_ENOMEM);
}

/* Deals with a state that is not to be merged, and returns true for it. */
static bool screen_state(struct bruit_engine *engine, struct br_stream *stream,
                         const struct br_their_state *state)
{
    char why[BR_DATACENTER_WHY_MAX];
    br_look_note_sender(engine, stream, state);
    if (stream->purpose == BR_STREAM_THEIRS && br_look_is_misaddressed(engine, stream, state))
        refuse_misaddressed(engine, stream);
    else if (!br_datacenter_admits(engine, state, why))
        refuse_datacenter(engine, stream, br_bytes_string(why));
    else if (!br_name_admits(engine, stream))
        refuse_namesake(engine, stream);
    else if (stream->purpose == BR_STREAM_LOOK)
        br_look_read(engine, stream, state);
    else
        return false;
    return true;
}

/* In a partial sync the answer follows the merge, so that it leaves out what the request has settled. */
static void exchange_part(struct bruit_engine *engine, struct br_stream *stream,
                          const struct br_their_state *state, struct bruit_bytes sums)
{
    int status = veto_join(engine, stream, state) ? BRUIT_EREFUSED : merge_state(engine, stream, state);
    if (status == 0 && stream->pushpull.header.nodes > 0)
        br_datacenter_adopt(engine, state);
    if (status == 0 && stream->purpose == BR_STREAM_THEIRS) {
        br_stream_enter(engine, stream, BR_STREAM_ANSWERING);
        status = send_state_part(engine, stream, (uint32_t)(sums.size / BR_SUM_SIZE), sums);
        if (status == 0)
            return;
    }
    if (status == 0 && stream->sums == NULL && sums.size == (size_t)stream->sum_count * BR_SUM_SIZE)
        br_exchange_follow_up(engine, stream->index, sums);
    if (status == 0 && engine->tls != NULL)
        br_tls_synced(engine->tls, &stream->peer, false, stream->has_offer);
    br_stream_end(engine, stream, status);
}

/*
 * When they dialled, our own state goes out before theirs is merged (section 5.2), so that both sides learn what the
 * other knew. When we did, theirs is the answer, and the stream has done what it was for.
 */
static void exchange_state(struct bruit_engine *engine, struct br_stream *stream,
                           const struct br_their_state *state)
{
    bool is_ours = stream->purpose != BR_STREAM_THEIRS;
    if (screen_state(engine, stream, state) || br_stream_pause(engine, stream, state, is_part_of_join(stream, state)))
        return;
    warn_if_large(engine, stream, stream->reader.frame_size, BR_FRAME_SIZE_MAX);
    warn_if_large(engine, stream, state->body.size, BR_STREAM_SIZE_MAX);
    warn_if_large(engine, stream, stream->pushpull.header.user_state_size, BR_PUSHPULL_STATE_MAX);
    engine->core.counters.remote_state = state->body.size;
    struct bruit_bytes sums = state->heartbeats != NULL ? br_bytes(NULL, 0) : br_exchange_sums(state->body);
    if (sums.size > 0) {
        exchange_part(engine, stream, state, sums);
        return;
    }
    if (!is_ours) {
        if (state->join && stream->pushpull.header.nodes <= 1 && !stream->own.is_listed)
            br_unjoined_found_cluster(engine);
        br_stream_enter(engine, stream, BR_STREAM_ANSWERING);
        int status = send_state(engine, stream, state->join);
        if (status != 0) {
            br_stream_end(engine, stream, status);
            return;
        }
    }
    if (veto_join(engine, stream, state))
        return;
    engine->stop.answerer = stream->reason == BR_SYNC_HEIR ? stream->index : 0;
    int status = merge_state(engine, stream, state);
    engine->stop.answerer = 0;
    if (status != 0)
        BR_TRACE(&engine->core.tracer, merge_refused, .addr = stream->peer, .why = bruit_strerror(status));
    if (status == BRUIT_EVERSION)
        report_versions(engine, stream, state->body);
    bool has_members = state->heartbeats != NULL || stream->pushpull.header.nodes > 0;
    if (status == 0 && has_members)
        br_datacenter_adopt(engine, state);
    if (status == 0 && has_members && is_ours)
        br_name_answered(engine, &stream->peer, &stream->own);
    if (status == 0 && is_ours && engine->tls != NULL)
        br_tls_synced(engine->tls, &stream->peer, stream->purpose == BR_STREAM_JOIN, stream->has_offer);
    if (is_ours)
        br_stream_end(engine, stream, status);
}

/*
 * Reads the pieces that have come, and notes the versions of the members in them: true when the message is complete.
 * One that is malformed or cut off is dropped.
 */
static bool is_pushpull_complete(struct bruit_engine *engine, struct br_stream *stream,
                                 const struct br_frame_message *message)
{
    BR_ASSERT(stream->parsed <= message->body.size);
    for (;;) {
        struct br_entry entry;
        struct bruit_bytes state;
        size_t consumed;
        struct bruit_bytes unread =
            br_bytes(message->body.data + stream->parsed, message->body.size - stream->parsed);
        int step = br_pushpull_read(&stream->pushpull, unread, &consumed, &entry, &state);
        if (step < 0 || (step == BR_PUSHPULL_NEED_MORE && message->complete)) {
            br_stream_drop(engine, stream, step < 0 ? BRUIT_DROP_MALFORMED : BRUIT_DROP_STREAM_TRUNCATED,
                           BRUIT_EFORMAT);
            return false;
        }
        if (step == BR_PUSHPULL_NEED_MORE || step == BR_PUSHPULL_DONE)
            return step == BR_PUSHPULL_DONE;
        if (step == BR_PUSHPULL_ENTRY) {
            br_versions_add(&stream->versions, entry.alive.vsn, entry.state == BR_ENTRY_ALIVE);
            br_name_note_entry(engine, &stream->own, &entry);
        }
        stream->parsed += consumed;
    }
}

/* Peers may run BR_STREAM_SYNCS_MAX exchanges at once; a stream counts as soon as its message is known to be one. */
static bool may_sync(struct bruit_engine *engine, struct br_stream *stream)
{
    if (stream->purpose != BR_STREAM_THEIRS || stream->is_syncing)
        return true;
    if (engine->streams.syncs >= BR_STREAM_SYNCS_MAX) {
        br_stream_drop(engine, stream, BRUIT_DROP_SYNCS_FULL, BRUIT_EFULL);
        return false;
    }
    stream->is_syncing = true;
    engine->streams.syncs++;
    return true;
}

static void read_pushpull(struct bruit_engine *engine, struct br_stream *stream,
                          const struct br_frame_message *message)
{
    if (!may_sync(engine, stream) || !is_pushpull_complete(engine, stream, message))
        return;
    struct br_their_state state = {.body = message->body, .join = stream->pushpull.header.join};
    exchange_state(engine, stream, &state);
}

static void read_heartbeat_state(struct bruit_engine *engine, struct br_stream *stream,
                                 const struct br_frame_message *message)
{
    struct br_heartbeat_header header;
    size_t head = 0;
    int step = br_heartbeat_state_decode(&header, message->body, &head);
    if (step < 0) {
        br_stream_drop(engine, stream, BRUIT_DROP_MALFORMED, BRUIT_EFORMAT);
        return;
    }
    struct bruit_bytes rest = br_bytes(message->body.data + head, message->body.size - head);
    if (step == BR_MP_MORE || rest.size < (uint64_t)header.blocks_size + header.document_size) {
        if (message->complete)
            br_stream_drop(engine, stream, BRUIT_DROP_STREAM_TRUNCATED, BRUIT_EFORMAT);
        return;
    }
    if (!may_sync(engine, stream))
        return;
    struct br_their_state state = {.body = rest, .heartbeats = &header, .join = header.join};
    exchange_state(engine, stream, &state);
}

/* The peer uses the other detector. Whichever side dialled is told the reason. */
static void refuse_detector(struct bruit_engine *engine, struct br_stream *stream)
{
    br_engine_other_detector(engine, &stream->peer, true);
    if (stream->purpose != BR_STREAM_THEIRS) {
        br_stream_end_with(engine, stream, BRUIT_EFORMAT,
                           br_bytes_string(bruit_drop_text(BRUIT_DROP_OTHER_DETECTOR)));
        return;
    }
    br_stream_send_error(engine, stream, BRUIT_DROP_OTHER_DETECTOR);
}

/* ---- reading: answers to ours ---- */

static void read_error(struct bruit_engine *engine, struct br_stream *stream,
                       const struct br_frame_message *message)
{
    struct br_err err;
    if (!is_map_complete(stream, message))
        return;
    if (br_err_decode(&err, message->body) != 0)
        err.error = br_bytes(NULL, 0);
    br_stream_end_with(engine, stream, BRUIT_EREMOTE, err.error);
}

static void read_ack(struct bruit_engine *engine, struct br_stream *stream,
                     const struct br_frame_message *message)
{
    BR_ASSERT_SLOW(stream->purpose == BR_STREAM_PING || stream->purpose == BR_STREAM_EXAM);
    struct br_ack ack;
    if (!is_map_complete(stream, message))
        return;
    bool fits = br_ack_decode(&ack, message->body) == 0 && ack.seq == stream->seq;
    br_stream_end(engine, stream, fits ? 0 : BRUIT_EFORMAT);
}

/* May a message of this type come over this stream? */
static bool is_expected(const struct br_stream *stream, uint8_t type)
{
    switch (stream->purpose) {
    case BR_STREAM_THEIRS:
        return type == BR_LINK || type == BR_PING || type == BR_PUSHPULL || type == BR_USER ||
               type == BR_HEARTBEAT;
    case BR_STREAM_EXAM:
    case BR_STREAM_PING: return type == BR_ACK || type == BR_ERR;
    default: return type == BR_PUSHPULL || type == BR_ERR || type == BR_HEARTBEAT;
    }
}

/*
 * Refuses a peer that we could not dial in turn: it would pass for a member, and hear of nothing. True also while too
 * little has come to tell.
 */
static bool screen_offer(struct bruit_engine *engine, struct br_stream *stream, const struct br_frame_message *message)
{
    if (stream->purpose != BR_STREAM_THEIRS || !is_plain_at(engine, stream, BRUIT_TLS_SEND))
        return false;
    enum br_tls_offer offer = br_tls_offer_find(message->type, message->body);
    if (offer == BR_TLS_OFFER_MISSING || (offer == BR_TLS_OFFER_MORE && message->complete))
        br_stream_refuse_plain(engine, stream);
    return offer != BR_TLS_OFFER_MADE;
}

static void read_message(struct bruit_engine *engine, struct br_stream *stream,
                         const struct br_frame_message *message)
{
    if (!is_expected(stream, message->type)) {
        br_stream_drop(engine, stream, BRUIT_DROP_UNKNOWN_TYPE, BRUIT_EFORMAT);
        return;
    }
    if (BR_UNLIKELY(engine->detector->is_foreign(message->type))) {
        refuse_detector(engine, stream);
        return;
    }
    if (screen_offer(engine, stream, message))
        return;
    bool is_state = message->type == BR_PUSHPULL || message->type == BR_HEARTBEAT;
    if (is_state && is_plain_at(engine, stream, BRUIT_TLS_ACCEPT))
        stream->has_offer = br_tls_offer_find(message->type, message->body) == BR_TLS_OFFER_MADE;
    switch (message->type) {
    case BR_HEARTBEAT: read_heartbeat_state(engine, stream, message); break;
    case BR_LINK: read_hello(engine, stream, message); break;
    case BR_PING: read_ping(engine, stream, message); break;
    case BR_ACK: read_ack(engine, stream, message); break;
    case BR_ERR: read_error(engine, stream, message); break;
    case BR_USER: read_user(engine, stream, message); break;
    default: read_pushpull(engine, stream, message); break;
    }
}

/* Section 5.1: some refusals are answered, so that an operator on the other side can read why. */
static void refuse_stream(struct bruit_engine *engine, struct br_stream *stream)
{
    enum bruit_drop reason = stream->reader.drop;
    if (!stream->reader.answer || stream->purpose != BR_STREAM_THEIRS) {
        bool is_about_keys = reason == BRUIT_DROP_UNDECRYPTABLE || reason == BRUIT_DROP_NOT_SEALED ||
                             reason == BRUIT_DROP_SEALED_WITHOUT_KEYS;
        br_stream_drop(engine, stream, reason, is_about_keys ? BRUIT_EKEY : BRUIT_EFORMAT);
        return;
    }
    br_engine_drop(engine, &stream->peer, true, reason);
    br_stream_send_error(engine, stream, reason);
}

/*
 * The message has been dealt with. A peer that does not read our answer makes us keep the answer until the timeout; it
 * must not make us keep its message as well, which may have been expanded to a thousand times what it sent.
 */
static void free_received(struct bruit_engine *engine, struct br_stream *stream)
{
    br_frame_reader_fini(&stream->reader);
    br_buffer_free(&stream->in, &engine->core.alloc);
    stream->in_size = 0;
}

void br_stream_receive(struct bruit_engine *engine, struct br_stream *stream)
{
    BR_ASSERT_SLOW(stream->stage == BR_STREAM_ASKING || stream->stage == BR_STREAM_READING);
    struct br_frame_message message;
    switch (br_frame_read(&stream->reader, br_bytes(stream->in.data, stream->in_size), &message)) {
    case BR_FRAME_MORE: break;
    case BR_FRAME_MESSAGE: read_message(engine, stream, &message); break;
    case BR_FRAME_REFUSED: refuse_stream(engine, stream); break;
    default: br_stream_end(engine, stream, BRUIT_ENOMEM); break;
    }
    /* An answer that could not be written has ended the stream. Otherwise the peer would wait for its timeout. */
    BR_ASSERT_SLOW(stream->stage != BR_STREAM_ANSWERING || stream->out.bytes.size > 0);
    if (stream->stage == BR_STREAM_ANSWERING || stream->stage == BR_STREAM_CLOSED)
        free_received(engine, stream);
}
