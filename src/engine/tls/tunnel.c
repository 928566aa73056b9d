/*
 * A *tunnel*: TLS around the bytes of one stream or link. It stands between the driver and stream.c, and has the number
 * of its stream.
 *
 * The stream hears at once that the connection is open, since that is evidence for watching. Its first bytes wait until
 * the opening (opening.c) is through. A failed handshake ends it with BRUIT_EKEY, which is no evidence of a crash.
 */
#include "base/array.h"
#include "base/phrases.h"
#include "base/text.h"
#include "codec/addr.h"
#include "engine/tls/state.h"

#define TLS_HANDSHAKE_BYTE 0x16
#define TLS_RECORD_PLAIN 16384
/* What a peer may send before we know that it is a member, and before its turn has come. */
#define UNTRUSTED_SIZE_MAX 65536
#define WAITING_SIZE_MAX 16384
/* More would take the places of the streams that members open. */
#define WAITING_MAX 64
#define TURN_INTERVAL (5 * BRUIT_MILLISECOND)
#define ENDING_TIME BRUIT_SECOND

/* ---- the table ---- */

struct br_tunnel *br_tunnel_find(const struct br_tls *tls, uint32_t number)
{
    for (uint32_t i = 0; i < tls->tunnel_count; i++)
        if (tls->tunnels[i]->number == number)
            return tls->tunnels[i];
    return NULL;
}

static struct br_tunnel *new_tunnel(struct br_tls *tls, uint32_t number, const struct bruit_addr *addr, uint32_t slot)
{
    struct br_alloc *alloc = &tls->core->alloc;
    void *all = br_array_reserve(alloc, (void *)tls->tunnels, &tls->tunnel_capacity, tls->tunnel_count + 1,
                                 sizeof(struct br_tunnel *));
    if (all == NULL)
        return NULL;
    tls->tunnels = (struct br_tunnel **)all;
    struct br_buf *name = slot == 0 ? NULL : br_buf_new(alloc, br_core_name(tls->core, slot));
    struct br_tunnel *tunnel = slot != 0 && name == NULL ? NULL : br_alloc_new(alloc, sizeof *tunnel);
    if (tunnel == NULL) {
        br_buf_drop(alloc, name);
        return NULL;
    }
    *tunnel = (struct br_tunnel){.tls = tls, .number = number, .addr = *addr, .name = name, .epoch = tls->epoch};
    tunnel->deadline = tunnel->expires_at = BRUIT_NEVER;
    tunnel->first_arrivals = tls->arrivals;
    return tls->tunnels[tls->tunnel_count++] = tunnel;
}

static void clear_tunnel_bytes(struct br_tls *tls, struct br_tunnel_bytes *bytes)
{
    br_buffer_free(&bytes->memory, &tls->core->alloc);
    *bytes = (struct br_tunnel_bytes){0};
}

static int add_tunnel_bytes(struct br_tls *tls, struct br_tunnel_bytes *to, struct bruit_bytes bytes)
{
    size_t size = to->size + bytes.size;
    if (size > to->memory.capacity && br_buffer_reserve(&to->memory, &tls->core->alloc, size + to->size) != 0)
        return BRUIT_ENOMEM;
    if (bytes.size > 0)
        memcpy(to->memory.data + to->size, bytes.data, bytes.size);
    to->size = size;
    return 0;
}

static void free_tunnel(struct br_tunnel *tunnel)
{
    struct br_tls *tls = tunnel->tls;
    uint32_t place = 0;
    while (tls->tunnels[place] != tunnel)
        place++;
    memmove((void *)(tls->tunnels + place), (void *)(tls->tunnels + place + 1),
            (--tls->tunnel_count - place) * sizeof(struct br_tunnel *));
    if (tunnel->session != NULL)
        tls->provider->close(tunnel->session);
    br_wipe(tunnel->frame.memory.data, tunnel->frame.size);
    clear_tunnel_bytes(tls, &tunnel->frame);
    clear_tunnel_bytes(tls, &tunnel->out);
    clear_tunnel_bytes(tls, &tunnel->flying);
    clear_tunnel_bytes(tls, &tunnel->held);
    br_buf_drop(&tls->core->alloc, tunnel->name);
    br_buf_drop(&tls->core->alloc, tunnel->ledger);
    br_buf_drop(&tls->core->alloc, tunnel->token_sums);
    br_alloc_free(&tls->core->alloc, tunnel, sizeof *tunnel);
}

void br_tunnels_fini(struct br_tls *tls)
{
    while (tls->tunnel_count > 0)
        free_tunnel(tls->tunnels[tls->tunnel_count - 1]);
    br_alloc_free(&tls->core->alloc, (void *)tls->tunnels, tls->tunnel_capacity * sizeof(struct br_tunnel *));
    br_buffer_free(&tls->plain, &tls->core->alloc);
    br_buffer_free(&tls->joined, &tls->core->alloc);
}

void br_tunnel_visit(struct br_tls *tls, uint32_t slot)
{
    struct bruit_addr to = br_core_addr(tls->core, slot);
    struct br_tunnel *tunnel = new_tunnel(tls, br_streams_next_number(tls->engine), &to, slot);
    if (tunnel == NULL) /* syncs repair it */
        return;
    tunnel->is_dialled = true;
    tunnel->deadline = br_time_add(tls->core->now, tls->core->config.stream_timeout);
}

bool br_tunnel_may_speak_for(const struct br_tls *tls, uint32_t number, struct bruit_bytes name)
{
    const struct br_tunnel *tunnel = br_tunnel_find(tls, number);
    return tunnel == NULL || br_bytes_equal(br_buf_bytes(tunnel->name), name);
}

/* ---- ends ---- */

static void end_tunnel(struct br_tunnel *tunnel)
{
    tunnel->stage = BR_TUNNEL_ENDING;
    tunnel->has_stream = tunnel->is_broken = false;
    tunnel->deadline = br_time_add(tunnel->tls->core->now, ENDING_TIME);
}

static void end_tunnel_and_stream(struct br_tunnel *tunnel, int error, const char *why)
{
    bool had_stream = tunnel->has_stream;
    end_tunnel(tunnel);
    if (had_stream)
        br_streams_closed(tunnel->tls->engine, tunnel->number, error, br_bytes_string(why));
}

static void remember_refusal(const struct br_tunnel *tunnel, const char *why)
{
    struct br_tls *tls = tunnel->tls;
    tls->refusal = why;
    tls->refusal_addr = tunnel->addr;
    tls->refused_at = tls->core->now;
}

/* A stranger must not fill the log, and one host that keeps trying must not keep the fault of another out of it. */
static bool take_log_turn(struct br_tls *tls, const struct bruit_addr *addr, const char *why)
{
    if (tls->core->now >= tls->quiet_until) {
        tls->quiet_until = br_time_add(tls->core->now, BRUIT_SECOND);
        tls->logged_count = 0;
    }
    for (uint32_t i = 0; i < tls->logged_count; i++)
        if (i + 1 == BR_TLS_LOGGED_MAX || (tls->logged[i].why == why && br_addr_same_host(&tls->logged[i].addr, addr)))
            return false;
    tls->logged[tls->logged_count++] = (struct br_logged_refusal){*addr, why};
    return true;
}

void br_tunnel_fail(struct br_tunnel *tunnel, int error, const char *why)
{
    struct br_tls *tls = tunnel->tls;
    char line[256];
    struct br_text text;
    if (tunnel->stage == BR_TUNNEL_ENDING)
        return;
    remember_refusal(tunnel, why);
    br_core_drop(tls->core, BRUIT_DROP_TLS_REFUSED);
    if (take_log_turn(tls, &tunnel->addr, why)) {
        br_text_init(&text, line, sizeof line);
        br_text_string(&text, "no connection with ");
        br_text_addr(&text, &tunnel->addr);
        br_text_string(&text, ": ");
        br_text_string(&text, why);
        (void)br_text_end(&text); /* may be cut */
        BR_TRACE(&tls->core->tracer, module_warning, .name = "tls", .text = br_bytes_string(line));
    }
    end_tunnel_and_stream(tunnel, error, why);
}

bool br_tunnel_closed(struct br_tls *tls, uint32_t number, int error)
{
    struct br_tunnel *tunnel = br_tunnel_find(tls, number);
    if (tunnel == NULL)
        return false;
    bool is_cut_short = tunnel->stage != BR_TUNNEL_OPEN || tunnel->out.has_data || tunnel->flying.has_data;
    struct br_link *link = br_links_find_stream(&tls->engine->links, number);
    /* At `accept` we only visit, and a member at `off` is no fault: it is one step away. */
    if (tunnel->stage == BR_TUNNEL_HANDSHAKE && tunnel->is_dialled && error == 0 && tls->mode >= BRUIT_TLS_SEND)
        remember_refusal(tunnel, "it closes the connection without TLS: " BR_PHRASE_TLS_MODE " may be off");
    end_tunnel_and_stream(tunnel, error == 0 && is_cut_short && link == NULL ? BRUIT_ERESET : error,
                          tunnel->stage == BR_TUNNEL_HANDSHAKE ? "check that TLS is switched on there" : "");
    free_tunnel(tunnel);
    return true;
}

/* ---- writing ---- */

static int send_tunnel_bytes(void *owner, struct bruit_bytes bytes)
{
    struct br_tunnel *tunnel = owner;
    return add_tunnel_bytes(tunnel->tls, &tunnel->out, bytes);
}

/* The head shares a record with the body, so a batch of a link's frames costs one record for each 16 KiB. */
void br_tunnel_write(struct br_tunnel *tunnel, enum br_control_type type, struct bruit_bytes body)
{
    struct br_tls *tls = tunnel->tls;
    size_t first = body.size < TLS_RECORD_PLAIN - BR_CONTROL_HEAD ? body.size : TLS_RECORD_PLAIN - BR_CONTROL_HEAD;
    BR_ASSERT(body.size > 0 && body.size < 1u << 24);
    if (tunnel->is_broken || tunnel->stage == BR_TUNNEL_ENDING)
        return;
    size_t size = tunnel->out.size + body.size + body.size / 512 + 64;
    if (type == BR_CONTROL_TOKEN && size > tunnel->out.memory.capacity) /* thousands may follow */
        size += tunnel->out.size;
    tunnel->is_broken = br_buffer_reserve(&tls->joined, &tls->core->alloc, BR_CONTROL_HEAD + first) != 0 ||
                        br_buffer_reserve(&tunnel->out.memory, &tls->core->alloc, size) != 0;
    if (tunnel->is_broken)
        return;
    br_store_u32(tls->joined.data, (uint32_t)type << 24 | (uint32_t)body.size);
    memcpy(tls->joined.data + BR_CONTROL_HEAD, body.data, first);
    tunnel->is_broken =
        tls->provider->write(tunnel->session, br_bytes(tls->joined.data, BR_CONTROL_HEAD + first)) != 0 ||
        (first < body.size &&
         tls->provider->write(tunnel->session, br_bytes(body.data + first, body.size - first)) != 0);
    if (type == BR_CONTROL_UPDATE)
        br_wipe(tls->joined.data, BR_CONTROL_HEAD + first);
    tunnel->out.has_data |= type == BR_CONTROL_DATA;
}

/* Only links hear of news: a stream that is closed with unread bytes may lose what it has sent. */
static void tell_link_news(struct br_tunnel *tunnel)
{
    if (tunnel->is_link && tunnel->stage == BR_TUNNEL_OPEN && tunnel->told_version != tunnel->tls->version)
        br_opening_send_update(tunnel);
}

void br_tunnel_open(struct br_tunnel *tunnel)
{
    tunnel->stage = BR_TUNNEL_OPEN;
    br_report_note_peer(tunnel);
    br_report_note_admission(tunnel);
    if (tunnel->held.size > 0)
        br_tunnel_write(tunnel, BR_CONTROL_DATA, br_bytes(tunnel->held.memory.data, tunnel->held.size));
    clear_tunnel_bytes(tunnel->tls, &tunnel->held);
    tunnel->tls->renew_at = br_time_min(tunnel->tls->renew_at, br_time_max(tunnel->expires_at, tunnel->tls->core->now));
    if (!tunnel->has_stream)
        end_tunnel(tunnel);
}

/* ---- reading ---- */

static bool read_frame_head_byte(struct br_tunnel *tunnel, uint8_t byte)
{
    tunnel->head[tunnel->head_size++] = byte;
    if (tunnel->head_size < BR_CONTROL_HEAD)
        return true;
    tunnel->frame_left = br_load_u32(tunnel->head) & 0xffffffu;
    if (tunnel->head[0] == BR_CONTROL_DATA)
        return tunnel->stage == BR_TUNNEL_OPEN && tunnel->frame_left > 0;
    if (tunnel->head[0] == BR_CONTROL_TOKEN && tunnel->stage >= BR_TUNNEL_UPDATE)
        return tunnel->frame_left > 0 && tunnel->frame_left <= BR_ORDER_NOTE_SIZE_MAX;
    if (tunnel->head[0] == BR_CONTROL_PROOF)
        return tunnel->frame_left > 0 && tunnel->frame_left <= BR_PROOF_SIZE_MAX;
    bool may_be_large = tunnel->head[0] == BR_CONTROL_UPDATE && tunnel->stage >= BR_TUNNEL_UPDATE;
    return tunnel->frame_left > 0 && tunnel->frame_left <= (may_be_large ? BR_UPDATE_SIZE_MAX : BR_CONTROL_SIZE_MAX);
}

static void read_tunnel_frames(struct br_tunnel *tunnel, struct bruit_bytes plain)
{
    struct br_tls *tls = tunnel->tls;
    struct br_reader r;
    for (br_reader_init(&r, plain); br_reader_left(&r) > 0 && tunnel->stage != BR_TUNNEL_ENDING;) {
        if (tunnel->head_size < BR_CONTROL_HEAD) {
            if (!read_frame_head_byte(tunnel, br_read_u8(&r)))
                br_opening_refuse(tunnel, BR_REFUSAL_OTHER);
            continue;
        }
        size_t left = br_reader_left(&r);
        struct bruit_bytes piece = br_read_bytes(&r, left < tunnel->frame_left ? left : tunnel->frame_left);
        tunnel->frame_left -= (uint32_t)piece.size;
        if (tunnel->frame_left == 0)
            tunnel->head_size = 0;
        if (tunnel->head[0] == BR_CONTROL_DATA) {
            (void)br_streams_received(tls->engine, tunnel->number, piece); /* it closes what it cannot take */
        } else if (add_tunnel_bytes(tls, &tunnel->frame, piece) != 0) {
            end_tunnel_and_stream(tunnel, BRUIT_ENOMEM, "");
        } else if (tunnel->frame_left == 0) {
            br_opening_take(tunnel, tunnel->head[0], br_bytes(tunnel->frame.memory.data, tunnel->frame.size));
            br_wipe(tunnel->frame.memory.data, tunnel->frame.size);
            clear_tunnel_bytes(tls, &tunnel->frame);
        }
    }
}

static void feed_tunnel(struct br_tunnel *tunnel, struct bruit_bytes bytes)
{
    struct br_tls *tls = tunnel->tls;
    const struct bruit_tls_provider *provider = tls->provider;
    if (tunnel->session == NULL) {
        tunnel->stage = BR_TUNNEL_HANDSHAKE;
        tunnel->session = provider->open(provider->context, tunnel->is_dialled, send_tunnel_bytes, tunnel);
    }
    size_t wanted = bytes.size < BR_STREAM_CHUNK ? bytes.size + 1 : BR_STREAM_CHUNK;
    if (tunnel->session == NULL || br_buffer_reserve(&tls->plain, &tls->core->alloc, wanted) != 0)
        end_tunnel_and_stream(tunnel, BRUIT_ENOMEM, "");
    tunnel->untrusted_size += tunnel->stage <= BR_TUNNEL_HELLO ? bytes.size : 0;
    for (int size = 1; size > 0 && tunnel->stage != BR_TUNNEL_ENDING;) {
        size = provider->read(tunnel->session, &bytes, tls->plain.data, tls->plain.capacity);
        if (size < 0)
            br_tunnel_fail(tunnel, BRUIT_EKEY, provider->failure(tunnel->session));
        else if (tunnel->stage == BR_TUNNEL_HANDSHAKE && provider->peer(tunnel->session, &tunnel->peer))
            br_opening_begin(tunnel);
        if (size > 0)
            read_tunnel_frames(tunnel, br_bytes(tls->plain.data, (size_t)size));
    }
    if (tunnel->stage <= BR_TUNNEL_HELLO && tunnel->untrusted_size > UNTRUSTED_SIZE_MAX)
        br_tunnel_fail(tunnel, BRUIT_EKEY, "its handshake is too long");
}

/* Handshakes block the loop, and anybody can demand them. The hosts of members have a budget of their own. */
static bool take_handshake_turn(struct br_tls *tls, const struct bruit_addr *from, bool may_be_member)
{
    const struct br_core *core = tls->core;
    struct br_token_bucket *bucket = &tls->strangers;
    br_token_bucket_fill(&tls->strangers, core->now);
    br_token_bucket_fill(&tls->members, core->now);
    for (uint32_t place = 0; may_be_member && bucket->level <= 0 && tls->members.level > 0 && place < core->view.count;
         place++) {
        struct bruit_addr addr = br_core_addr(core, core->view.order[place]);
        if (br_addr_same_host(&addr, from))
            bucket = &tls->members;
    }
    if (bucket->level <= 0)
        return false;
    br_token_bucket_take(bucket, 1);
    return true;
}

static struct br_tunnel *accept_tunnel(struct br_tls *tls, struct br_stream *stream)
{
    uint32_t waiting = 0;
    for (uint32_t i = 0; i < tls->tunnel_count; i++)
        waiting += tls->tunnels[i]->stage == BR_TUNNEL_WAITING;
    bool has_turn = take_handshake_turn(tls, &stream->peer, true);
    struct br_tunnel *tunnel =
        has_turn || waiting < WAITING_MAX ? new_tunnel(tls, stream->number, &stream->peer, 0) : NULL;
    if (tunnel == NULL) {
        br_stream_drop(tls->engine, stream, BRUIT_DROP_STREAMS_FULL, BRUIT_EFULL);
        return NULL;
    }
    stream->reader.wire = &tls->wire;
    tunnel->connection = BR_CONNECTION_IDLE;
    tunnel->has_stream = true;
    tunnel->stage = has_turn ? BR_TUNNEL_HANDSHAKE : BR_TUNNEL_WAITING;
    if (!has_turn && tls->turn_at == BRUIT_NEVER)
        tls->turn_at = br_time_add(tls->core->now, TURN_INTERVAL);
    return tunnel;
}

bool br_tunnel_received(struct br_tls *tls, uint32_t number, struct bruit_bytes bytes)
{
    struct br_tunnel *tunnel = br_tunnel_find(tls, number);
    struct br_stream *stream = tunnel != NULL ? NULL : br_streams_find(&tls->engine->streams, number);
    bool is_first = stream != NULL && stream->purpose == BR_STREAM_THEIRS && stream->stage == BR_STREAM_READING &&
                    stream->in_size == 0 && bytes.size > 0;
    if (is_first && tls->mode != BRUIT_TLS_OFF && bytes.data[0] == TLS_HANDSHAKE_BYTE) {
        tunnel = accept_tunnel(tls, stream);
    } else if (tunnel == NULL) {
        if (is_first && tls->mode == BRUIT_TLS_REQUIRE)
            br_stream_refuse_plain(tls->engine, stream);
        return tls->mode == BRUIT_TLS_REQUIRE;
    }
    if (tunnel == NULL || tunnel->stage == BR_TUNNEL_ENDING || tunnel->stage == BR_TUNNEL_DIALLING)
        return true;
    if (tunnel->stage == BR_TUNNEL_HANDSHAKE && bytes.size > 0)
        br_streams_note_handshake(tls->engine, number);
    if (tunnel->stage != BR_TUNNEL_WAITING)
        feed_tunnel(tunnel, bytes);
    else if (tunnel->held.size + bytes.size > WAITING_SIZE_MAX || add_tunnel_bytes(tls, &tunnel->held, bytes) != 0)
        end_tunnel_and_stream(tunnel, BRUIT_EFULL, "");
    return true;
}

void br_tunnel_opened(struct br_tls *tls, uint32_t number)
{
    struct br_tunnel *tunnel = br_tunnel_find(tls, number);
    if (tunnel == NULL || tunnel->stage != BR_TUNNEL_DIALLING ||
        !br_connection_hear(&tunnel->connection, BR_DRIVER_OPENED))
        return;
    tls->core->stats.streams_out += !tunnel->has_stream;
    feed_tunnel(tunnel, br_bytes(NULL, 0));
}

bool br_tunnel_sent(struct br_tls *tls, uint32_t number)
{
    struct br_tunnel *tunnel = br_tunnel_find(tls, number);
    if (tunnel == NULL || !br_connection_hear(&tunnel->connection, BR_DRIVER_SENT) ||
        tunnel->flown < tunnel->flying.size)
        return tunnel != NULL;
    bool had_data = tunnel->flying.has_data;
    clear_tunnel_bytes(tls, &tunnel->flying);
    if (had_data && tunnel->has_stream)
        br_streams_sent(tls->engine, number);
    return true;
}

void br_tunnels_tick(struct br_tls *tls)
{
    tls->turn_at = BRUIT_NEVER;
    for (uint32_t i = 0; i < tls->tunnel_count; i++) {
        struct br_tunnel *tunnel = tls->tunnels[i];
        if (tunnel->is_broken) {
            end_tunnel_and_stream(tunnel, BRUIT_ENOMEM, "");
        } else if (tunnel->deadline <= tls->core->now) { /* nothing more is sent */
            end_tunnel(tunnel);
            tunnel->out.size = tunnel->flying.size = 0;
            (void)br_connection_hear(&tunnel->connection, BR_DRIVER_SENT); /* or the CLOSE would wait for that */
        } else if (tunnel->stage == BR_TUNNEL_WAITING && take_handshake_turn(tls, &tunnel->addr, false)) {
            struct br_tunnel_bytes held = tunnel->held;
            tunnel->held = (struct br_tunnel_bytes){0};
            feed_tunnel(tunnel, br_bytes(held.memory.data, held.size));
            clear_tunnel_bytes(tls, &held);
        } else if (tunnel->stage == BR_TUNNEL_WAITING) {
            tls->turn_at = br_time_add(tls->core->now, TURN_INTERVAL);
        }
    }
}

/* ---- what the driver is told ---- */

/* The driver writes from the tunnel's buffer `flying`, so new bytes wait in its buffer `out` until that write ends. */
static bool take_tunnel_op(struct br_tunnel *tunnel, struct bruit_stream_op *out)
{
    *out = (struct bruit_stream_op){.stream = tunnel->number, .to = tunnel->addr};
    if (tunnel->connection == BR_CONNECTION_OWED && tunnel->stage != BR_TUNNEL_ENDING)
        return br_connection_tell(&tunnel->connection, BRUIT_STREAM_OPEN, out);
    tell_link_news(tunnel);
    if (tunnel->connection == BR_CONNECTION_SENDING)
        return false;
    if (tunnel->flying.size == 0 && tunnel->out.size > 0) {
        clear_tunnel_bytes(tunnel->tls, &tunnel->flying);
        tunnel->flying = tunnel->out;
        tunnel->out = (struct br_tunnel_bytes){0};
        tunnel->flown = 0;
    }
    if (tunnel->flying.size > 0) {
        size_t left = tunnel->flying.size - tunnel->flown;
        out->bytes =
            br_bytes(tunnel->flying.memory.data + tunnel->flown, left < BR_STREAM_CHUNK ? left : BR_STREAM_CHUNK);
        out->is_link = tunnel->is_link;
        out->is_watched = tunnel->is_watched;
        tunnel->flown += out->bytes.size;
        return br_connection_tell(&tunnel->connection, BRUIT_STREAM_SEND, out);
    }
    if (tunnel->stage != BR_TUNNEL_ENDING)
        return false;
    bool is_told = br_connection_tell(&tunnel->connection, BRUIT_STREAM_CLOSE, out);
    free_tunnel(tunnel);
    return is_told;
}

/* Without memory for its tunnel a stream is never opened, and times out. It must not go out unprotected. */
static bool dial_tunnel(struct br_tls *tls, const struct bruit_stream_op *op)
{
    struct br_link *link = br_links_find_stream(&tls->engine->links, op->stream);
    struct br_stream *stream = br_streams_find(&tls->engine->streams, op->stream);
    bool has_slot = link == NULL && (stream->purpose == BR_STREAM_PING || stream->purpose == BR_STREAM_EXAM);
    uint32_t slot = link != NULL ? link->slot : has_slot ? stream->index : 0;
    struct br_tunnel *tunnel =
        new_tunnel(tls, op->stream, &op->to, br_view_is_known(&tls->core->view, slot) ? slot : 0);
    if (tunnel == NULL) {
        (void)br_connection_hear(link != NULL ? &link->connection : &stream->connection, BR_DRIVER_CLOSED);
        return false;
    }
    tunnel->connection = BR_CONNECTION_DIALLING; /* the caller passes the OPEN on */
    tunnel->is_dialled = tunnel->has_stream = true;
    *(link != NULL ? &link->wire : &stream->reader.wire) = &tls->wire;
    return true;
}

static void take_stream_op(struct br_tunnel *tunnel, const struct bruit_stream_op *op)
{
    if (op->type == BRUIT_STREAM_CLOSE) {
        end_tunnel(tunnel);
        return;
    }
    tunnel->is_link = op->is_link;
    tunnel->is_watched = op->is_watched;
    tell_link_news(tunnel);
    if (tunnel->stage == BR_TUNNEL_OPEN)
        br_tunnel_write(tunnel, BR_CONTROL_DATA, op->bytes);
    else if (add_tunnel_bytes(tunnel->tls, &tunnel->held, op->bytes) != 0)
        tunnel->is_broken = true;
}

bool br_tunnels_next_op(struct br_tls *tls, struct bruit_stream_op *out)
{
    while (br_streams_next_op(tls->engine, out)) {
        struct br_tunnel *tunnel = br_tunnel_find(tls, out->stream);
        if (tunnel == NULL && (out->type != BRUIT_STREAM_OPEN || tls->mode < BRUIT_TLS_SEND || dial_tunnel(tls, out)))
            return true;
        if (tunnel == NULL)
            continue;
        take_stream_op(tunnel, out);
        if (take_tunnel_op(tunnel, out))
            return true;
    }
    for (uint32_t i = tls->tunnel_count; i > 0; i--)
        if (take_tunnel_op(tls->tunnels[i - 1], out))
            return true;
    return false;
}
