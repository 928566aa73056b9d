/*
 * Writes as messages. A new write is sent to all members that carry the module. A member that learns something from
 * it forwards the received bytes. A write that does not fit into a datagram is only announced. A member that lacks it
 * requests it from the announcing member, receives it over a stream, and announces it in turn.
 *
 * Comparisons repair losses (sync.c). A gap in the writes of one actor triggers a comparison. Bursts take another
 * way (publish.c).
 *
 *     write      ack item [name, when ack is not 0]     name: the member that gets the acknowledgement
 *     announce   key dot size name                      name: the member to ask
 *     ack        ack dot status name                    name: the member that holds it
 */
#include "base/bytes.h"
#include "base/check.h"
#include "module/kv/core.h"
#include "module/kv/store/edit.h"

/* Type, version, kind, a number of ten bytes, and a name. */
#define HEAD_MAX 280

/* After this time, the next announcement of a value repeats its fetch. */
#define FETCH_AGAIN (2 * BRUIT_SECOND)

/* A site forwards values up to this size, and announces the others. */
#define SITE_VALUE_MAX 256

/* An item begins with its used size, because its buffer is reserved for the worst case. */
#define SIZE_SIZE 4

/* ------------------------------------------------------------------ items */

struct br_buf *br_kv_item_space(struct br_kv *kv, const struct br_kv_put *put)
{
    struct br_kv_write most = {.key = put->key,
                               .value = put->value,
                               .life = put->life,
                               .ttl_ms = put->ttl_ms,
                               .owner = put->owner,
                               .past_count = put->replaces_count + BR_KV_ATTRIBUTES_MAX};
    /* The past of the write holds at most the key's siblings, the dots that `put` names, and the siblings' pending
     * dots. */
    uint32_t slot = br_kv_store_find(&kv->store, put->key);
    uint32_t at = slot == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(&kv->store, slot);
    for (; at != BR_KV_NONE; at = br_kv_store_next(&kv->store, at)) {
        const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(&kv->store, at));
        most.past_count += 1 + (pending == NULL ? 0 : pending->count);
    }
    if (most.past_count > BR_KV_PAST_MAX)
        most.past_count = BR_KV_PAST_MAX;
    return br_buf_space(kv->alloc, SIZE_SIZE + br_kv_item_size_max(&most));
}

void br_kv_item_fill(struct br_buf *item, const struct br_kv_write *write)
{
    BR_ASSERT(item->holders == 1);
    struct br_writer w;
    br_writer_init(&w, item->data + SIZE_SIZE, item->size - SIZE_SIZE);
    br_kv_write_item(&w, write, true);
    BR_ASSERT(!w.failed);
    br_store_u32(item->data, (uint32_t)br_writer_size(&w));
}

struct bruit_bytes br_kv_item_bytes(const struct br_buf *item)
{
    return br_bytes(item->data + SIZE_SIZE, br_load_u32(item->data));
}

static bool read_item(struct bruit_bytes item, struct br_kv_write *write, struct br_kv_past *past)
{
    struct br_reader r;
    br_reader_init(&r, item);
    br_kv_read_item(&r, br_bytes(NULL, 0), write, past);
    return !r.failed;
}

/* ------------------------------------------------------------------ sending */

/* The message of a write, in the scratch; empty without memory. */
static struct bruit_bytes write_message(struct br_kv *kv, struct bruit_bytes item, uint64_t ack)
{
    struct br_writer w = br_kv_scratch_writer(kv, HEAD_MAX + item.size);
    br_kv_write_head(&w, BR_KV_MESSAGE, BR_KV_WRITE);
    br_kv_write_tell(&w, &(struct br_kv_tell){.ack = ack});
    br_write_bytes(&w, item);
    if (ack != 0)
        br_write_short(&w, br_kv_own_name(kv));
    return w.failed ? br_bytes(NULL, 0) : br_writer_bytes(&w);
}

static void broadcast_write(struct br_kv *kv, uint64_t counter, uint64_t identity, struct bruit_bytes message)
{
    bruit_handle handle = br_kv_broadcast(kv, message);
    if (handle == 0)
        return; /* no peer or no memory: a comparison spreads the write */
    br_told_add(&kv->gossip.sent, counter, identity, handle);
}

/* Is this a copy of one of our recent broadcasts? Then the engine sends ours less often. The identity of a write is
 * the hash of its bytes, and that of an announcement is its actor. */
static bool is_echo(struct br_kv *kv, uint64_t counter, uint64_t identity)
{
    return br_told_hear(&kv->gossip.sent, kv->host, counter, identity);
}

void br_kv_announce_write(struct br_kv *kv, struct br_kv_dot dot, struct bruit_bytes key, size_t size)
{
    BR_ASSERT(size <= BR_KV_VALUE_MAX);
    uint8_t bytes[HEAD_MAX + BR_KV_KEY_MAX + 64];
    struct br_writer w;
    size = size < BR_KV_SMALL_VALUE_MAX ? size : BR_KV_SMALL_VALUE_MAX; /* the reader rejects more */
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_write_head(&w, BR_KV_MESSAGE, BR_KV_ANNOUNCE);
    br_kv_write_announce(&w, &(struct br_kv_announce){.key = key, .dot = dot, .size = (uint32_t)size});
    br_write_short(&w, br_kv_own_name(kv));
    BR_ASSERT(!w.failed);
    broadcast_write(kv, dot.counter, dot.actor, br_writer_bytes(&w));
}

bool br_kv_fits_datagram(const struct br_kv *kv, struct bruit_bytes item)
{
    return item.size + HEAD_MAX - BRUIT_NAME_MAX <= bruit_host_message_room(kv->host);
}

void br_kv_gossip_write(struct br_kv *kv, struct br_kv_dot dot, struct br_buf *item)
{
    BR_ASSERT(br_kv_is_exposed(kv, dot));
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    struct bruit_bytes bytes = br_kv_item_bytes(item);
    if (br_kv_fits_datagram(kv, bytes))
        broadcast_write(kv, dot.counter, br_kv_table_hash(&kv->store, bytes), write_message(kv, bytes, 0));
    else if (read_item(bytes, &write, past))
        br_kv_announce_write(kv, dot, write.key, write.value.size);
}

bool br_kv_item_is_huge(struct bruit_bytes item)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    return item.size > BR_KV_SMALL_VALUE_MAX && read_item(item, &write, past) &&
           write.value.size > BR_KV_SMALL_VALUE_MAX;
}

bool br_kv_item_suits(const struct br_kv *kv, struct bruit_bytes item, bruit_node peer)
{
    return !br_kv_item_is_huge(item) || br_kv_holds_large_values(kv, peer);
}

int br_kv_send_write(struct br_kv *kv, bruit_node to, struct br_buf *item, uint64_t ack)
{
    BR_ASSERT(ack != 0);
    if (!br_kv_item_suits(kv, br_kv_item_bytes(item), to))
        return BRUIT_ETOOBIG;
    struct bruit_bytes message = write_message(kv, br_kv_item_bytes(item), ack);
    return message.size == 0 ? BRUIT_ENOMEM : br_kv_send(kv, to, message);
}

/* ------------------------------------------------------------------ acknowledging */

void br_kv_send_ack(struct br_kv *kv, const struct bruit_addr *to, uint64_t ack, struct br_kv_dot dot, uint8_t status)
{
    uint8_t bytes[HEAD_MAX + 64];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_write_head(&w, BR_KV_MESSAGE, BR_KV_ACK);
    br_kv_write_ack(&w, &(struct br_kv_ack){.ack = ack, .dot = dot, .status = status});
    br_write_short(&w, br_kv_own_name(kv));
    BR_ASSERT(!w.failed);
    (void)br_kv_send_addr(kv, to, br_writer_bytes(&w)); /* if this is lost, the writer asks again */
}

void br_kv_on_ack(struct br_kv *kv, struct br_reader *r)
{
    struct br_kv_ack ack;
    br_kv_read_ack(r, &ack);
    bruit_node from = br_kv_peer(kv, br_read_short(r));
    if (r->failed || from == 0) {
        bruit_host_drop(kv->host, r->failed ? BRUIT_DROP_MALFORMED : BRUIT_DROP_KV_STRANGER);
        return;
    }
    if (ack.ack != BR_KV_COPY_ACK)
        br_kv_request_acked(kv, ack.ack, ack.dot, from, ack.status);
    else if (ack.status == 0)
        br_kv_on_copy_held(kv, from, ack.dot);
}

/*
 * `status` is the result of the merge. A refusal is sent at once. A member that shuts down refuses too: its copy
 * is about to go, and it flushes only the writes that it had when the shutdown began.
 */
static void ack_when_durable(struct br_kv *kv, bruit_node to, uint64_t ack, struct br_kv_dot dot, int status)
{
    struct bruit_member member;
    if (bruit_member_get(bruit_host_engine(kv->host), to, &member) != 0)
        return;
    if (status != 0 || kv->is_leaving)
        br_kv_send_ack(kv, &member.addr, ack, dot, 1);
    else if (br_ring_count(&kv->waits.ring) < BR_KV_WAITS_MAX / 2) /* the other half is for writes of ours */
        br_kv_wait(kv, &(struct br_kv_wait){.kind = BR_KV_WAIT_ACK, .ack = ack, .to = member.addr, .dot = dot});
}

/* ------------------------------------------------------------------ receiving */

static void note_gossiped_news(struct br_kv *kv, struct bruit_bytes item)
{
    (void)br_kv_count_load(kv, item); /* the load decides how we send our own writes */
    br_kv_loss_on_news(kv);
}

/* A site gossips mostly to its hub, from which the write has come. */
static bool is_announced_by_site(const struct br_kv *kv, const struct br_kv_write *write)
{
    return write->value.size > SITE_VALUE_MAX && bruit_host_uplink(kv->host) != 0;
}

void br_kv_forward_write(struct br_kv *kv, const struct br_kv_write *write, struct bruit_bytes item)
{
    note_gossiped_news(kv, item);
    if (br_kv_fits_datagram(kv, item) && !is_announced_by_site(kv, write))
        broadcast_write(kv, write->dot.counter, br_kv_table_hash(&kv->store, item), write_message(kv, item, 0));
    else
        br_kv_announce_write(kv, write->dot, write->key, write->value.size);
}

void br_kv_on_write(struct br_kv *kv, struct br_reader *r, struct bruit_bytes message)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    struct br_kv_merged merged;
    struct br_kv_tell tell;
    bruit_node from = 0;
    br_kv_read_tell(r, &tell);
    const uint8_t *item = r->at;
    br_kv_read_item(r, br_bytes(NULL, 0), &write, past);
    struct bruit_bytes plain = br_bytes(item, (size_t)(r->at - item));
    if (tell.ack != 0)
        from = br_kv_peer(kv, br_read_short(r));
    if (r->failed || br_reader_left(r) != 0) {
        bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
        return;
    }
    if (tell.ack != 0 &&
        from == 0) { /* the writer may be of another cluster, whose member had our address, so we merge nothing */
        bruit_host_drop(kv->host, BRUIT_DROP_KV_STRANGER);
        return;
    }
    uint64_t identity = br_kv_table_hash(&kv->store, plain);
    br_kv_loss_on_echo(kv, write.dot, false);
    if (tell.ack == 0 && is_echo(kv, write.dot.counter, identity))
        return;
    int status = br_kv_apply_write(kv, &write, &merged);
    bool is_in_burst = br_kv_is_following(kv, write.dot.actor); /* the feed fills gaps and reaches the others */
    if (merged.has_gap && !is_in_burst)
        br_kv_sync_gap(kv, 0, write.dot);
    if (tell.ack != 0)
        ack_when_durable(kv, from, tell.ack, write.dot, status);
    bool comes_in_batch =
        tell.ack != 0 && (is_in_burst || br_kv_flood_has_actor(kv, write.dot.actor) || br_kv_floods_by_zone(kv));
    if (status != 0 || !merged.is_news || comes_in_batch)
        return;
    if (tell.ack != 0 || is_announced_by_site(kv, &write)) {
        br_kv_forward_write(kv, &write, plain);
        return;
    }
    note_gossiped_news(kv, plain);
    broadcast_write(kv, write.dot.counter, identity, message); /* the bytes as they came; best effort */
}

/* ------------------------------------------------------------------ large values */

/* Returns whether the write was fetched recently, and otherwise notes that it is fetched now. */
static bool is_fetched(struct br_kv *kv, struct br_kv_dot dot)
{
    bruit_time now = br_kv_now(kv);
    for (uint32_t i = 0; i < BR_KV_FETCHES_MAX; i++) {
        struct br_kv_fetch *fetch = &kv->gossip.fetches[i];
        if (!br_kv_dot_equal(fetch->dot, dot))
            continue;
        bool is_recent = now < br_time_add(fetch->at, FETCH_AGAIN);
        if (!is_recent)
            fetch->at = now;
        return is_recent;
    }
    kv->gossip.fetches[kv->gossip.fetch_next] = (struct br_kv_fetch){.dot = dot, .at = now};
    kv->gossip.fetch_next = (kv->gossip.fetch_next + 1) % BR_KV_FETCHES_MAX;
    return false;
}

static void fetch_key(struct br_kv *kv, bruit_node from, struct bruit_bytes key)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    uint8_t bytes[HEAD_MAX + BR_KV_KEY_MAX + 64 + 20 * BR_KV_SIBLINGS_MAX];
    struct br_writer w;
    uint32_t count = br_kv_store_dots(&kv->store, key, dots);
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_session(kv, &w, BR_KV_WANT, 0, 0);
    br_kv_write_want(&w, &(struct br_kv_want){.key = key, .dots = dots, .dot_count = count});
    BR_ASSERT(!w.failed);
    (void)br_kv_send(kv, from, br_writer_bytes(&w)); /* lost: the next announcement repeats it */
}

/* No announcement may follow, so we do not wait for the result of a trial. */
static bool is_line_busy(struct br_kv *kv, bruit_node from)
{
    return br_kv_holds_question(kv, from, br_kv_now(kv)) &&
           (br_host_is_receiving_slowly(kv->host, from) || br_host_is_line_thin(kv->host, from, BR_LINE_IN));
}

void br_kv_on_announce(struct br_kv *kv, struct br_reader *r)
{
    struct br_kv_announce a;
    br_kv_read_announce(r, &a);
    bruit_node from = br_kv_peer(kv, br_read_short(r));
    if (r->failed || br_reader_left(r) != 0) {
        bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
        return;
    }
    br_kv_health_on_dot(kv, a.dot);
    br_kv_loss_on_echo(kv, a.dot, false);
    if (br_kv_context_covers(&kv->store.context, a.dot))
        (void)is_echo(kv, a.dot.counter, a.dot.actor); /* only for its effect on our broadcast */
    else if (from != 0 && !is_line_busy(kv, from) && !is_fetched(kv, a.dot))
        fetch_key(kv, from, a.key);
}
