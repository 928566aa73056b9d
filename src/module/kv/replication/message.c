/* Finds peers, sends messages to them, and dispatches the messages that arrive. */
#include "base/check.h"
#include "module/kv/core.h"

#include <bruit/status.h>

/*
 * A broadcast lives for one to two of these; comparisons do the rest. A backlog could otherwise repeat a write minutes
 * after it was replaced, and a member that has just started empty would show it.
 */
#define BROADCAST_PERIOD (5 * BRUIT_SECOND)

bruit_node br_kv_self(const struct br_kv *kv)
{
    return bruit_member_self(bruit_host_engine(kv->host));
}

struct bruit_bytes br_kv_own_name(const struct br_kv *kv)
{
    return bruit_member_name(bruit_host_engine(kv->host), br_kv_self(kv));
}

bruit_node br_kv_peer(const struct br_kv *kv, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    bruit_node node = name.size == 0 ? 0 : bruit_member_find(engine, name);
    if (node == 0 || node == bruit_member_self(engine) || !bruit_host_is_peer(kv->host, node))
        return 0;
    return node;
}

bruit_node br_kv_next_peer(const struct br_kv *kv, bruit_node previous)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    bruit_node node = bruit_member_next(engine, previous);
    while (node != 0 && (node == bruit_member_self(engine) || !bruit_host_is_peer(kv->host, node)))
        node = bruit_member_next(engine, node);
    return node;
}

bruit_node br_kv_random_peer(struct br_kv *kv)
{
    bruit_node chosen = 0, uplink = bruit_host_uplink(kv->host);
    uint64_t count = 0;
    if (uplink != 0 && bruit_host_is_peer(kv->host, uplink))
        return uplink;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;)
        if (bruit_host_random_below(kv->host, ++count) == 0)
            chosen = node;
    return chosen;
}

bool br_kv_has_failed_member(const struct br_kv *kv, bruit_time since)
{
    struct bruit_status_member member;
    for (size_t position = 0; bruit_status_next(bruit_host_engine(kv->host), &position, &member);)
        if (member.status == BRUIT_STATUS_FAILED && member.leave_time >= since)
            return true;
    return false;
}

/* Without the status module there is no reconnect_timeout, so we use its default. */
bruit_time br_kv_forgetting_time(const struct br_kv *kv)
{
    bruit_time timeout = bruit_status_reconnect_timeout(bruit_host_engine(kv->host));
    return timeout != 0 ? timeout : BRUIT_SECOND * 24 * 3600;
}

/* For an unknown name, bruit_status_is_in_doubt() is true exactly while we are in a minority. No member has the
 * empty name. */
bool br_kv_is_in_minority(const struct br_kv *kv)
{
    return bruit_status_is_in_doubt(bruit_host_engine(kv->host), br_bytes_text(""));
}

bool br_kv_holds_large_values(const struct br_kv *kv, bruit_node peer)
{
    return bruit_member_has_trait(bruit_host_engine(kv->host), peer, BRUIT_TRAIT_LARGE_VALUES);
}

void br_kv_begin_session(struct br_kv *kv, struct br_writer *w, enum br_kv_kind kind, uint32_t id, uint8_t flags)
{
    BR_ASSERT(kind >= BR_KV_WANT);
    br_kv_write_head(w, BR_KV_MESSAGE, kind);
    br_kv_write_session(w, &(struct br_kv_session){.id = id, .flags = flags});
    br_write_short(w, br_kv_own_name(kv));
    if (flags & BR_KV_ANSWER)
        br_write_u32(w, kv->life);
}

void br_kv_begin_extension(struct br_writer *w, enum br_kv_extension extension, struct bruit_bytes name)
{
    br_kv_write_head(w, BR_KV_MESSAGE, BR_KV_EXTENSION);
    br_kv_write_session(w, &(struct br_kv_session){.flags = BR_KV_PUSH});
    br_write_short(w, name);
    br_write_u8(w, (uint8_t)extension);
}

void br_kv_write_clock(const struct br_kv *kv, struct br_writer *w)
{
    br_kv_write_number(w, br_kv_wall_ms(kv) / 1000);
}

void br_kv_read_clock(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    uint64_t seconds = br_kv_read_number(r, BR_KV_STAMP_MAX / BRUIT_SECOND);
    if (!r->failed)
        br_kv_health_on_clock(kv, from, seconds * 1000);
}

void br_kv_write_trailer(const struct br_kv *kv, struct br_writer *w)
{
    br_kv_write_clock(kv, w);
    br_write_u64(w, kv->store.context.archive.sum);
    if (kv->store.counter > 0)
        br_write_u64(w, kv->store.actor);
}

struct br_kv_trailer br_kv_read_trailer(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    br_kv_read_clock(kv, from, r);
    struct br_kv_trailer trailer = {.archive = br_read_u64(r)};
    if (!r->failed && br_reader_left(r) > 0)
        trailer.actor = br_read_u64(r);
    return trailer;
}

void br_kv_write_context_head(const struct br_kv *kv, struct br_writer *w, struct br_kv_trailer question, uint8_t flags)
{
    br_write_u8(w, BR_KV_WITH_ARCHIVE);
    br_write_u64(w, kv->store.context.archive.sum);
    struct br_kv_heard heard = br_kv_fork_heard(kv, question.actor);
    if (heard.dot.counter > 0) {
        br_write_u8(w, BR_KV_WITH_HEARD);
        br_kv_write_dot(w, heard.dot);
        br_write_u64(w, heard.hlc);
    }
    if ((flags & BR_KV_WHO) && kv->store.counter > 0) {
        br_write_u8(w, BR_KV_WITH_ACTOR);
        br_write_u64(w, kv->store.actor);
    }
}

static bool take_context_tag(struct br_reader *r, uint8_t tag)
{
    return br_reader_left(r) > 0 && r->at[0] == tag && br_read_u8(r) == tag;
}

static uint64_t read_archive_sum(struct br_reader *r)
{
    if (!take_context_tag(r, BR_KV_WITH_ARCHIVE))
        br_reader_fail(r);
    return br_read_u64(r);
}

void br_kv_read_context_head(struct br_kv *kv, struct br_reader *r)
{
    struct br_kv_sync *sync = &kv->sync;
    sync->their_archive = read_archive_sum(r);
    sync->heard = (struct br_kv_heard){0};
    if (take_context_tag(r, BR_KV_WITH_HEARD)) {
        br_kv_read_dot(r, &sync->heard.dot);
        sync->heard.hlc = br_read_u64(r);
    }
    sync->heard_of_peer = br_kv_fork_heard(kv, take_context_tag(r, BR_KV_WITH_ACTOR) ? br_read_u64(r) : 0);
}

uint64_t br_kv_read_archive_of_head(struct br_reader *r)
{
    struct br_kv_dot heard;
    uint64_t sum = read_archive_sum(r);
    if (take_context_tag(r, BR_KV_WITH_HEARD)) {
        br_kv_read_dot(r, &heard);
        (void)br_read_u64(r);
    }
    return sum;
}

bruit_handle br_kv_broadcast(struct br_kv *kv, struct bruit_bytes message)
{
    bruit_handle handle = message.size == 0 ? 0 : bruit_host_broadcast(kv->host, message, 0);
    if (handle == 0)
        return 0;
    kv->bytes_out += message.size;
    kv->gossip.newest = handle;
    kv->gossip.expire_at = br_time_min(kv->gossip.expire_at, br_time_add(br_kv_now(kv), BROADCAST_PERIOD));
    return handle;
}

void br_kv_expire_broadcasts(struct br_kv *kv)
{
    struct br_kv_gossip *gossip = &kv->gossip;
    if (gossip->expire_at > br_kv_now(kv))
        return;
    br_host_cancel_broadcasts(kv->host, gossip->expiring);
    gossip->expiring = gossip->newest;
    gossip->expire_at =
        bruit_host_queued(kv->host, 0) == 0 ? BRUIT_NEVER : br_time_add(br_kv_now(kv), BROADCAST_PERIOD);
}

/*
 * The joining process would take these broadcasts for fresh writes, and keep ephemeral keys that were meant for
 * its predecessor (ephemeral.c). Its first comparison brings the writes anyway. If we return from a minority, we keep
 * the broadcasts, because the whole cluster has yet to hear them.
 */
void br_kv_drop_unheard_broadcasts(struct br_kv *kv)
{
    if (kv->sync.equal_at != 0 && bruit_member_alive_count(bruit_host_engine(kv->host)) == 2 &&
        !br_kv_is_in_minority(kv))
        br_host_cancel_broadcasts(kv->host, kv->gossip.newest);
}

int br_kv_send_addr(struct br_kv *kv, const struct bruit_addr *to, struct bruit_bytes message)
{
    BR_ASSERT(message.size > 0);
    BR_ASSERT(message.data[0] == BR_KV_MESSAGE);
    kv->bytes_out += message.size;
    if (message.size <= bruit_host_message_room(kv->host))
        return bruit_host_send(kv->host, to, message);
    return bruit_host_send_stream(kv->host, to, message);
}

int br_kv_send(struct br_kv *kv, bruit_node to, struct bruit_bytes message)
{
    struct bruit_member member;
    if (bruit_member_get(bruit_host_engine(kv->host), to, &member) != 0)
        return BRUIT_ENOENT;
    if (message.size > bruit_host_message_room(kv->host) && bruit_host_link_send(kv->host, to, message) == 0) {
        kv->bytes_out += message.size;
        return 0;
    }
    return br_kv_send_addr(kv, &member.addr, message);
}

void br_kv_send_digest(struct br_kv *kv, bruit_node to, uint32_t id, uint8_t flags, struct br_kv_digest ours)
{
    uint8_t bytes[BR_KV_BEGIN_MAX + BR_KV_DIGEST_MAX];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_session(kv, &w, BR_KV_DIGEST, id, flags);
    br_kv_write_digest(&w, &ours);
    br_kv_write_trailer(kv, &w);
    BR_ASSERT(!w.failed);
    (void)br_kv_send(kv, to, br_writer_bytes(&w)); /* if this is lost, a later round or comparison follows */
}

/* The peer that a message names as its sender, or 0. On a link, no member can speak for another. */
static bruit_node read_sender(const struct br_kv *kv, bruit_node sender, struct br_reader *r)
{
    bruit_node named = br_kv_peer(kv, br_read_short(r));
    return sender == 0 || sender == named ? named : 0;
}

/*
 * We merge a flood's datagram from any listed member, even a failed one. An unknown sender may belong to another
 * cluster, of which a member had our address, and its writes must stay out of our store.
 */
static bool names_listed_member(const struct br_kv *kv, struct br_reader r)
{
    struct bruit_status_member member;
    return bruit_status_find(bruit_host_engine(kv->host), br_read_short(&r), &member) == 0;
}

/* An unknown name is no fault here: broadcasts may overtake the news of a join, and our own notices come back. */
static void on_extension(struct br_kv *kv, bruit_node sender, struct br_reader *r)
{
    struct br_kv_session session;
    br_kv_read_session(r, &session);
    struct br_reader at_name = *r;
    bruit_node from = read_sender(kv, sender, r);
    uint8_t extension = br_read_u8(r);
    bool is_like_gossip = sender == 0 && (extension == BR_KV_FLOOD || extension == BR_KV_FLOOD_DETOUR);
    switch (from != 0 || (is_like_gossip && names_listed_member(kv, at_name)) ? extension : 0) {
    case BR_KV_OFFER: br_kv_on_offer(kv, from, r); break;
    case BR_KV_PULL:
        if (br_kv_flush_lets_fetch(kv, from))
            br_kv_on_pull(kv, from, r);
        break;
    case BR_KV_BATCH: br_kv_on_batch(kv, from, r); break;
    case BR_KV_FLOOD: br_kv_on_flood(kv, from, sender != 0, 0, r); break;
    case BR_KV_FLOOD_DETOUR: br_kv_on_flood(kv, from, sender != 0, br_read_u64(r), r); break;
    case BR_KV_FLOOD_RECEIPT: br_kv_on_flood_receipt(kv, from, r); break;
    case BR_KV_COPIES: br_kv_on_copies(kv, from, r); break;
    case BR_KV_COPIES_HELD: br_kv_on_copies_held(kv, from, r); break;
    case BR_KV_FULL: br_kv_health_on_full(kv, from, r); break;
    case BR_KV_CLOCK: br_kv_health_on_clock_message(kv, from, r); break;
    default: break;
    }
    if (r->failed)
        bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
}

/* Dispatches the questions and answers of comparisons. `r` stands behind the kind. */
static void on_session(struct br_kv *kv, bruit_node sender, enum br_kv_kind kind, struct br_reader *r,
                       struct bruit_bytes message)
{
    struct br_kv_session session;
    br_kv_read_session(r, &session);
    bruit_node from = read_sender(kv, sender, r);
    if (r->failed || from == 0) {
        bruit_host_drop(kv->host, r->failed ? BRUIT_DROP_MALFORMED : BRUIT_DROP_KV_STRANGER);
        return;
    }
    if (session.flags & (BR_KV_ANSWER | BR_KV_PUSH))
        br_kv_sync_answer(kv, kind, &session, from, r);
    else
        br_kv_serve(kv, from, &session, message);
}

void br_kv_on_message(void *self, struct bruit_bytes message, struct bruit_bytes body, const struct bruit_addr *from)
{
    (void)body;
    (void)from; /* messages that need an answer name their sender */
    br_kv_dispatch(self, 0, message);
}

void br_kv_dispatch(struct br_kv *kv, bruit_node sender, struct bruit_bytes message)
{
    struct br_reader r;
    br_reader_init(&r, message);
    (void)br_read_u8(&r);
    enum br_kv_kind kind = br_kv_read_head(&r);
    kv->bytes_in += message.size;
    br_kv_start(kv);
    switch (kind) {
    case BR_KV_WRITE: br_kv_on_write(kv, &r, message); break;
    case BR_KV_ANNOUNCE: br_kv_on_announce(kv, &r); break;
    case BR_KV_EXTENSION: on_extension(kv, sender, &r); break;
    case BR_KV_ACK: br_kv_on_ack(kv, &r); break;
    default:
        if (r.failed)
            bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
        else
            on_session(kv, sender, kind, &r, message);
    }
}
