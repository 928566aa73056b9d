/*
 * Links for large messages. A member that expects more batches or large answers from a peer opens a link to it. While
 * a link is up, both sides use it for all that does not fit into a datagram; otherwise each such message takes a
 * stream. Small messages stay datagrams, so that acknowledgements do not wait behind a batch.
 *
 * We want such a link only until it is up, or has failed. The engine then closes it when it has been idle for a while,
 * and every question is repeated anyway. Only a flood keeps its links.
 */
#include "module/kv/replication/targets.h"

/* The longest delay of a question. Other messages from the peer's host may arrive without a pause, and would delay
 * it for ever. */
#define HOLD_MAX (30 * BRUIT_SECOND)

void br_kv_expect_large(struct br_kv *kv, bruit_node from, size_t last_size)
{
    if (last_size > bruit_host_message_room(kv->host) && !bruit_host_link_is_up(kv->host, from))
        (void)bruit_host_link_open(kv->host, from); /* refused: streams carry the answers */
}

bool br_kv_holds_question(struct br_kv *kv, bruit_node peer, bruit_time asked_at)
{
    if (br_time_since(asked_at, br_kv_now(kv)) >= HOLD_MAX || !br_host_is_receiving_slowly(kv->host, 0))
        return false;
    /* We open a link, because the engine ends a stream after stream_timeout, even while its bytes arrive. */
    br_kv_expect_large(kv, peer, SIZE_MAX);
    return br_host_is_receiving_slowly(kv->host, peer) || br_host_try_line(kv->host, peer, BR_LINE_IN) != 0;
}

/* A link or the result of its trial has come, for which a flood or a mirror may wait. */
static void on_kv_link_writable(void *self, bruit_node node)
{
    struct br_kv *kv = self;
    if (br_kv_target_find(kv, node) != NULL)
        kv->flood.due_at = br_kv_now(kv);
    kv->sync.resume_at = br_time_min(kv->sync.resume_at, kv->sync.mirror_count > 0 ? br_kv_now(kv) : BRUIT_NEVER);
}

static void on_kv_link_change(void *self, bruit_node node)
{
    on_kv_link_writable(self, node);
    if (!br_kv_flood_on_link(self, node))
        bruit_host_link_close(((struct br_kv *)self)->host, node);
}

static void on_kv_link_down(void *self, bruit_node node, int error)
{
    (void)error;
    on_kv_link_change(self, node);
}

static void on_kv_link_message(void *self, bruit_node from, struct bruit_bytes message)
{
    struct br_kv *kv = self;
    if (message.size > 0 && message.data[0] == BR_KV_MESSAGE)
        br_kv_dispatch(kv, from, message);
    else
        bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
}

void br_kv_link_hooks(struct bruit_hooks *hooks)
{
    hooks->link_message_max = BRUIT_STREAM_MESSAGE_MAX;
    hooks->on_link_message = on_kv_link_message;
    hooks->on_link_writable = on_kv_link_writable;
    hooks->on_link_up = on_kv_link_change;
    hooks->on_link_down = on_kv_link_down;
}
