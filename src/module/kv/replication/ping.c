/*
 * Finds a peer that answers. Peers that have died count as alive until the detector says otherwise, and a comparison
 * with one of them would wait for half a minute.
 *
 * A *ping* is a question for no branches with session 0. A peer answers it with a few bytes.
 */
#include "base/check.h"
#include "module/kv/core.h"

/* We ping so many peers at once. With two thirds of the peers dead, we then find none once in 650 searches. */
#define SEARCH_WIDTH 16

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

void br_kv_write_pong(struct br_kv *kv, struct br_writer *w)
{
    uint8_t flags = br_kv_catchup_pong_flags(kv);
    br_kv_begin_session(kv, w, BR_KV_LEAVES, 0, BR_KV_ANSWER | BR_KV_LAST | flags);
    br_write_u32(w, (uint32_t)bruit_member_alive_count(bruit_host_engine(kv->host)));
    br_kv_catchup_write_vouched(kv, w);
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
    uint32_t members = br_read_u32(r);
    if (r->failed) {
        bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
        return;
    }
    br_kv_health_on_peer(kv, from, !(flags & BR_KV_UNSYNCED));
    if (br_kv_catchup_is_active(kv))
        br_kv_catchup_on_answer(kv, from, flags, members);
    else if (br_kv_sync_is_unanswered(kv) && from != kv->sync.node)
        br_kv_sync_with(kv, from);
    while (br_kv_catchup_is_active(kv) && br_reader_left(r) > 0 && !r->failed) {
        bruit_node node = br_kv_peer(kv, br_read_short(r));
        uint8_t doubt = br_read_u8(r);
        if (node != 0 && !r->failed)
            br_kv_catchup_on_vouched(kv, from, node, doubt);
    }
    br_kv_loss_on_pong(kv, from);
}
