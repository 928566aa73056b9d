/* What a stop may rely on in the members that are away for a restart: the writes that they showed, and their disks. */
#include "base/array.h"
#include "base/check.h"
#include "module/kv/core.h"

#include <bruit/status.h>

/* Members that get their signals at once begin to stop within this time. */
#define HANDOVER_TOGETHER BRUIT_SECOND

static void drop_stopper(struct br_kv *kv, struct br_kv_stopper *stopper)
{
    br_buf_drop(kv->alloc, stopper->name);
    *stopper = (struct br_kv_stopper){0};
}

void br_kv_stoppers_fini(struct br_kv *kv)
{
    struct br_kv_handover *h = &kv->handover;
    for (uint32_t i = 0; i < h->stopper_capacity; i++)
        drop_stopper(kv, &h->stoppers[i]);
    br_alloc_free(kv->alloc, h->stoppers, h->stopper_capacity * sizeof *h->stoppers);
}

/* A member that the view has forgotten may return as another node. */
void br_kv_forget_stopper(struct br_kv *kv, bruit_node node)
{
    struct br_kv_handover *h = &kv->handover;
    struct bruit_bytes name = bruit_member_name(bruit_host_engine(kv->host), node);
    for (uint32_t i = 0; i < h->stopper_capacity; i++)
        if (i == node || br_bytes_equal(br_buf_bytes(h->stoppers[i].name), name))
            drop_stopper(kv, &h->stoppers[i]);
}

/* No hook tells of a force-leave, or of the end of reconnect_timeout, once the view has forgotten the member. */
void br_kv_review_stoppers(struct br_kv *kv)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct br_kv_handover *h = &kv->handover;
    struct bruit_status_member member;
    if (bruit_status_count(engine) == 0) /* only the status module can report a force-leave */
        return;
    for (uint32_t i = 0; i < h->stopper_capacity; i++)
        if (h->stoppers[i].is_away &&
            (bruit_status_find(engine, br_buf_bytes(h->stoppers[i].name), &member) != 0 ||
             (member.status != BRUIT_STATUS_ALIVE && member.status != BRUIT_STATUS_FAILED)))
            drop_stopper(kv, &h->stoppers[i]);
}

struct br_kv_stopper *br_kv_note_stopper(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_handover *h = &kv->handover;
    struct br_kv_stopper *stoppers =
        br_array_reserve(kv->alloc, h->stoppers, &h->stopper_capacity, peer + 1, sizeof *stoppers);
    if (stoppers == NULL)
        return NULL;
    BR_ASSERT(peer < h->stopper_capacity);
    h->stoppers = stoppers;
    struct br_buf *name = br_buf_new(kv->alloc, bruit_member_name(bruit_host_engine(kv->host), peer));
    if (name == NULL)
        return NULL;
    br_buf_drop(kv->alloc, stoppers[peer].name);
    stoppers[peer].name = name;
    stoppers[peer].is_away = br_host_is_restarting(kv->host, peer);
    stoppers[peer].has_disk = bruit_member_has_trait(bruit_host_engine(kv->host), peer, BRUIT_TRAIT_DISK);
    return &stoppers[peer];
}

void br_kv_handover_on_process(struct br_kv *kv, bruit_node node)
{
    struct br_kv_handover *h = &kv->handover;
    struct bruit_member member;
    if (br_host_is_restarting(kv->host, node) && bruit_member_get(bruit_host_engine(kv->host), node, &member) == 0 &&
        !member.is_self && member.state != BRUIT_LEFT) {
        (void)br_kv_note_stopper(kv, node);
    } else if (node < h->stopper_capacity && h->stoppers[node].is_away) {
        drop_stopper(kv, &h->stoppers[node]);
        br_kv_handover_on_newcomer(kv); /* its successor may have another disk, or none */
    }
}

bool br_kv_is_disk_away(const struct br_kv_handover *h)
{
    for (uint32_t node = 0; node < h->stopper_capacity; node++)
        if (h->stoppers[node].is_away && h->stoppers[node].has_disk)
            return true;
    return false;
}

/*
 * Has no member that is away for a restart confirmed our newest write, nor had the time to get it?
 *
 * One without a disk keeps nothing. Its word still counts if members stop together, or if no disk is to return. That is
 * how a cluster is shut down, and nobody expects memory to outlast it.
 */
bool br_kv_may_absentees_lack_writes(const struct br_kv_handover *h, const struct bruit_handover *out)
{
    BR_ASSERT(h->is_on); /* `began_at` and `is_restart` belong to a stop */
    if (out->away_since == BRUIT_NEVER)
        return false;
    /* Members that restart together cannot wait for each other's announcements. */
    bool is_together = h->is_restart && br_time_since(out->away_since, h->began_at) <= HANDOVER_TOGETHER;
    bool needs_disk = !is_together && out->away_since < h->began_at && br_kv_is_disk_away(h);
    bool may_lack = h->unsettled_at > (is_together ? out->away_since : out->spread_until);
    for (uint32_t node = 0; node < h->stopper_capacity && may_lack; node++) {
        const struct br_kv_stopper *stopper = &h->stoppers[node];
        may_lack = !stopper->is_away || stopper->had_all_at <= h->unsettled_at || (needs_disk && !stopper->has_disk);
    }
    return may_lack;
}
