/*
 * Tells a reader who demands current data whether we have compared stores since a stall or a minority. Without such a
 * reader nothing is hurried: gossip and the usual comparisons bring the missed writes within seconds.
 */
#include "module/kv/core.h"
#include "module/kv_hidden.h"

void br_kv_sync_note_absence(struct br_kv *kv)
{
    kv->sync.absent_at = br_time_max(br_kv_now(kv), 1);
}

/* Any peer will do: after a minority the schedule meets those that have returned before it draws one of our side. */
void br_kv_sync_review_absence(struct br_kv *kv)
{
    if (kv->sync.began_at >= kv->sync.absent_at && !br_kv_is_cut_off(bruit_host_engine(kv->host)))
        kv->sync.absent_at = 0;
}

bool br_kv_make_up_for_absence(struct bruit_engine *engine, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return true;
    bruit_host_input(kv->host, now); /* the engine may notice its stall only now */
    /*
     * The caller decides whether it answers in a minority, and may see the majority return a tick before we do. So
     * there too we need a comparison since the last change of the members.
     */
    bool has_compared_in_minority = br_kv_is_cut_off(engine) && kv->sync.fresh_since >= kv->sync.absent_at;
    if (kv->sync.absent_at == 0 || kv->options.sync_interval == 0 || br_kv_next_peer(kv, 0) == 0 ||
        has_compared_in_minority)
        return true;
    if (kv->sync.state == BR_KV_SYNC_IDLE)
        br_kv_sync_soon(kv, 0, 0);
    return false;
}
