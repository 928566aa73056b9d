/*
 * Tells a reader who demands current data whether we have compared stores since a stall or a minority. Without such a
 * reader nothing is hurried: gossip and the usual comparisons bring the missed writes within seconds.
 */
#include "module/kv/core.h"
#include "module/kv_hidden.h"

void br_kv_sync_note_absence(struct br_kv *kv, bruit_node from)
{
    kv->sync.absent_at = br_time_max(br_kv_now(kv), 1);
    kv->sync.absent_from = from;
}

/* A peer from our own side of a partition has missed the same writes. Returns 0 if any peer will do. */
static bruit_node peer_to_ask(const struct br_kv *kv)
{
    bruit_node node = kv->sync.absent_from;
    return node != 0 && bruit_host_is_peer(kv->host, node) ? node : 0;
}

void br_kv_sync_review_absence(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    if (sync->absent_at != 0 && sync->began_at >= sync->absent_at && !br_kv_is_cut_off(bruit_host_engine(kv->host)) &&
        (peer_to_ask(kv) == 0 || peer_to_ask(kv) == sync->node))
        sync->absent_at = 0;
}

bool br_kv_make_up_for_absence(struct bruit_engine *engine, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return true;
    bruit_host_input(kv->host, now); /* the engine may notice its stall only now */
    /* In a minority there is nobody to ask yet. The caller decides whether it answers there. */
    if (kv->sync.absent_at == 0 || kv->options.sync_interval == 0 || br_kv_next_peer(kv, 0) == 0 ||
        br_kv_is_cut_off(engine))
        return true;
    br_kv_sync_soon(kv, peer_to_ask(kv), 0);
    return false;
}
