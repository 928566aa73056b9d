/*
 * Finds a peer that answers. Peers that have died count as alive until the detector says otherwise, and a comparison
 * with one of them would wait for half a minute.
 *
 * A *ping* is a question for no branches with session 0. Every release answers it with a few bytes.
 *
 * A member of release 0.4 pings the owner of hidden ephemeral keys before it shows them again, directly or through
 * a third member, the *relay*. Each of the four relayed messages names the member at the far end, so the relay
 * stores nothing.
 */
#include "base/check.h"
#include "module/kv/core.h"

/* We ping so many peers at once. With two thirds of the peers dead, we then find none once in 650 searches. */
#define SEARCH_WIDTH 16

enum hop { HOP_ASKER_TO_RELAY, HOP_RELAY_TO_OWNER, HOP_OWNER_TO_RELAY, HOP_RELAY_TO_ASKER };

void br_kv_ping(struct br_kv *kv, bruit_node to)
{
    BR_ASSERT(to != 0);
    uint8_t bytes[BR_KV_BEGIN_MAX + 8];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_session(kv, &w, BR_KV_BRANCHES, 0, 0);
    br_write_u64(&w, 0); /* the salt */
    BR_ASSERT(!w.failed);
    (void)br_kv_send(kv, to, br_writer_bytes(&w)); /* lost: the peer counts as silent */
}

/* The last byte of the answer to a ping. */
enum {
    SETTLED = 1,
    UNCOMPARED = 2, /* settled, but not yet compared with the asker; an earlier SETTLED still holds */
};

/* Tells an `asker` of release 0.4 whether we have deleted the values of our earlier processes. Only then does it
 * show our hidden values again. Our store need not be complete for that. */
static uint8_t settlement_for(struct br_kv *kv, bruit_node asker)
{
    if (!br_kv_ephemeral_is_settled(kv) || br_kv_catchup_is_awaited(kv))
        return 0;
    return br_kv_catchup_has_caught_up_with(kv, asker) ? SETTLED : UNCOMPARED;
}

void br_kv_write_pong(struct br_kv *kv, struct br_writer *w, bruit_node asker)
{
    uint8_t flags = br_kv_catchup_pong_flags(kv);
    br_kv_begin_session(kv, w, BR_KV_LEAVES, 0, BR_KV_ANSWER | BR_KV_LAST | flags);
    br_write_u32(w, (uint32_t)bruit_member_alive_count(bruit_host_engine(kv->host)));
    br_write_u8(w, settlement_for(kv, asker));
}

static void send_hop(struct br_kv *kv, bruit_node to, enum hop hop, bool is_settled, struct bruit_bytes far_end)
{
    uint8_t bytes[BR_KV_BEGIN_MAX + 4 + BRUIT_NAME_MAX];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_extension(&w, BR_KV_RELAY, br_kv_own_name(kv));
    br_write_u8(&w, (uint8_t)hop);
    br_write_u8(&w, is_settled);
    br_write_short(&w, far_end);
    BR_ASSERT(!w.failed);
    (void)br_kv_send(kv, to, br_writer_bytes(&w)); /* lost: the asker asks again */
}

void br_kv_on_relay(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    uint8_t hop = br_read_u8(r);
    bool is_settled = br_read_u8(r) & 1;
    struct bruit_bytes name = br_read_short(r);
    if (hop > HOP_RELAY_TO_ASKER || name.size > BRUIT_NAME_MAX)
        br_reader_fail(r);
    if (r->failed)
        return;
    if (hop == HOP_RELAY_TO_OWNER) { /* we need not know the asker */
        send_hop(kv, from, HOP_OWNER_TO_RELAY, settlement_for(kv, from) == SETTLED, name);
        return;
    }
    bruit_node far_end = br_kv_peer(kv, name);
    if (far_end != 0 && hop != HOP_RELAY_TO_ASKER)
        send_hop(kv, far_end, (enum hop)(hop + 1), is_settled, bruit_member_name(bruit_host_engine(kv->host), from));
}

void br_kv_search_peer(struct br_kv *kv)
{
    bruit_node chosen[SEARCH_WIDTH];
    uint32_t count = br_kv_draw_from_zone(kv, 0, chosen, SEARCH_WIDTH);
    for (uint32_t i = 0; i < count; i++)
        br_kv_ping(kv, chosen[i]);
}

void br_kv_on_pong(struct br_kv *kv, bruit_node from, uint8_t flags, struct br_reader *r)
{
    uint32_t members = br_reader_left(r) >= 4 ? br_read_u32(r) : 0;
    if (br_kv_catchup_is_active(kv))
        br_kv_catchup_on_answer(kv, from, flags, members);
    else if (br_kv_sync_is_unanswered(kv) && from != kv->sync.node)
        br_kv_sync_with(kv, from);
    br_kv_loss_on_pong(kv, from);
}
