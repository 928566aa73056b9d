/*
 * Finds a peer that answers. Peers that have died count as alive until the detector says otherwise, and a comparison
 * with one of them would wait for half a minute.
 *
 * A *ping* is a question for no branches with session 0. Every release answers it with a few bytes.
 */
#include "base/check.h"
#include "module/kv/core.h"

/* With two thirds of the peers dead, all of so many pings go to the dead once in 650 searches. */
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

void br_kv_search_peer(struct br_kv *kv)
{
    bruit_node chosen[SEARCH_WIDTH];
    uint64_t count = 0;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
        if (node == kv->sync.node)
            continue;
        uint64_t place = count < SEARCH_WIDTH ? count : bruit_host_random_below(kv->host, count + 1);
        count++;
        if (place < SEARCH_WIDTH)
            chosen[place] = node;
    }
    for (uint64_t i = 0; i < count && i < SEARCH_WIDTH; i++)
        br_kv_ping(kv, chosen[i]);
}

void br_kv_on_pong(struct br_kv *kv, bruit_node from, uint8_t flags, uint32_t members)
{
    br_kv_owners_on_pong(kv, from, flags);
    if (kv->catchup.is_active)
        br_kv_catchup_on_answer(kv, from, flags, members);
    else if (br_kv_sync_is_unanswered(kv) && from != kv->sync.node)
        br_kv_sync_with(kv, from);
    br_kv_silence_on_pong(kv, from);
}
