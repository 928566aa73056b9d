/*
 * Chooses how our write reaches the others: by gossip while that has room, else by a flood or, failing that, a feed.
 * Gossip is blind to zones, so a cluster that has several floods every write.
 */
#include "base/check.h"
#include "module/kv/core.h"

/* Of one writer, gossip carries 32 small writes at once and 200 a second, or 4 large ones at once and 25 a second. */
#define PACE_WINDOW (160 * BRUIT_MILLISECOND)
#define SMALL_COST (5 * BRUIT_MILLISECOND)
#define LARGE_COST (40 * BRUIT_MILLISECOND)
/* Of all writers together it carries 250 writes or 50 kB a second, because it sends each byte several times. */
#define SHARED_COST (4 * BRUIT_MILLISECOND)
#define SHARED_BYTE_COST (20 * BRUIT_MICROSECOND)

/* A leaky bucket. A burst begins when it overflows, and lasts until it is empty. */
static bool count_write(struct br_kv_pace *pace, bruit_time cost, bruit_time now)
{
    bruit_time level = br_time_since(now, pace->busy_until);
    pace->is_burst = level + cost > PACE_WINDOW || (pace->is_burst && level > 0);
    pace->busy_until = br_time_add(now, br_time_min(level + cost, PACE_WINDOW));
    return pace->is_burst;
}

bool br_kv_count_load(struct br_kv *kv, struct bruit_bytes item)
{
    bruit_time cost = br_time_max(SHARED_COST, item.size * SHARED_BYTE_COST);
    return br_kv_fits_datagram(kv, item) && count_write(&kv->paces.shared, cost, br_kv_now(kv));
}

void br_kv_publish(struct br_kv *kv, struct br_kv_dot dot, struct br_buf *item)
{
    BR_ASSERT(br_kv_is_exposed(kv, dot));
    struct bruit_bytes bytes = br_kv_item_bytes(item);
    /*
     * We treat a huge value as a burst. Peers fetch all announced values at once, so on a slow line several huge
     * ones would time out together.
     */
    bool is_burst = br_kv_item_is_huge(bytes) ||
                    (br_kv_fits_datagram(kv, bytes) ? count_write(&kv->paces.small, SMALL_COST, br_kv_now(kv))
                                                    : count_write(&kv->paces.large, LARGE_COST, br_kv_now(kv)));
    bool wants_flood = br_kv_count_load(kv, bytes) || is_burst || br_kv_floods_by_zone(kv);
    kv->paces.was_gossiped = br_kv_copies_carry_alone(kv, dot);
    if (kv->paces.was_gossiped) /* by the holder, so the write crosses the thin line once */
        return;
    if (wants_flood && br_kv_can_flood(kv) && br_kv_flood_write(kv, dot, bytes))
        return;
    bool is_logged = br_kv_log_append(kv, dot, bytes); /* gossiped writes too, so that a feed has no gaps */
    if (!is_logged && br_kv_next_peer(kv, 0) == 0)
        return;
    br_kv_loss_on_publish(kv, dot);
    kv->paces.was_gossiped = !is_burst || !is_logged || !br_kv_feed_write(kv, dot, item);
    if (kv->paces.was_gossiped)
        br_kv_gossip_write(kv, dot, item);
}
