/*
 * A *doubt* is a sign of a store that we could not compare with. It keeps a store that catches up from founding the
 * cluster (catchup.c). There are two kinds:
 *
 *     sign                                                     whose doubt      shared by peers that are
 *     a member that may have keys which we lack has failed     any store's      catching up
 *     a seed has not answered                                  a newcomer's     newcomers
 *
 * A store with its own keys and members on its disk is no newcomer, so a cluster restarts without all of its seeds.
 * Nor is the store of a member that has seen all others leave.
 * A store tells its peers only its own doubts, or two of them would keep each other waiting for ever. No doubt lasts
 * longer than reconnect_timeout, or beyond the force-leave of its member.
 */
#include "base/array.h"
#include "base/check.h"
#include "codec/addr.h"
#include "module/kv/initial_sync/state.h"
#include "module/search.h"

#include <bruit/status.h>

/* The mark on the disk is not enough. A disk that also lists members has met them since it was
 * marked. */
bool br_kv_is_last_member(const struct br_kv *kv)
{
    return kv->disk.is_last && !kv->disk.is_marked && kv->catchup->search == BR_KV_SEARCH_NONE;
}

/* A disk that names no members may be a copy, or that of a member that has left, so its keys may be outdated. The
 * exception is the disk of the cluster's last member. */
bool br_kv_is_newcomer(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    bool is_disk_doubtful = kv->is_loaded && (c->search == BR_KV_SEARCH_NONE || c->was_incomplete);
    return !br_kv_is_last_member(kv) &&
           (c->is_ignorant || (is_disk_doubtful && !bruit_host_config(kv->host)->start_empty));
}

/* A store that has keys, and that the program has never waited for, has no doubts: it has served as a cluster of
 * its own before this join. */
bool br_kv_can_doubt(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    return br_kv_catchup_is_active(kv) && (c->phase != BR_KV_PHASE_BACKGROUND || c->is_ignorant) &&
           br_time_since(c->begun_at, br_kv_now(kv)) < br_kv_forgetting_time(kv);
}

/* We keep every name, because the return or force-leave of one member says nothing about the keys of another. */
void br_kv_doubt_note_lost(struct br_kv *kv, bruit_node node)
{
    struct br_kv_catchup *c = kv->catchup;
    struct bruit_bytes name = bruit_member_name(bruit_host_engine(kv->host), node);
    size_t size = sizeof(struct br_buf *);
    for (size_t i = 0; i < c->lost_count; i++)
        if (br_bytes_equal(br_buf_bytes(c->lost[i]), name))
            return;
    struct br_buf *copy = br_buf_new(kv->alloc, name);
    struct br_buf **more =
        copy == NULL ? NULL : br_array_reserve(kv->alloc, c->lost, &c->lost_capacity, c->lost_count + 1, size);
    if (more == NULL) {
        br_buf_drop(kv->alloc, copy);
        c->has_lost_unnamed = true;
        return;
    }
    c->lost = more;
    c->lost[c->lost_count++] = copy;
}

void br_kv_doubt_fini(struct br_kv *kv)
{
    struct br_kv_catchup *c = kv->catchup;
    for (size_t i = 0; i < c->lost_count; i++)
        br_buf_drop(kv->alloc, c->lost[i]);
    br_alloc_free(kv->alloc, c->lost, c->lost_capacity * sizeof(struct br_buf *));
    c->lost = NULL;
    c->lost_count = c->lost_capacity = 0;
}

/* The mark on a disk does not say whose keys were missing, so each failed member counts then. */
static bool has_lost_source(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    struct bruit_status_member lost;
    BR_ASSERT(br_kv_catchup_is_active(kv));
    if (c->was_incomplete || c->has_lost_unnamed)
        return br_kv_has_failed_member(kv, 0);
    for (size_t i = 0; i < c->lost_count; i++)
        if (bruit_status_find(bruit_host_engine(kv->host), br_buf_bytes(c->lost[i]), &lost) == 0 &&
            lost.status == BRUIT_STATUS_FAILED)
            return true;
    return false;
}

static bool has_member_left_at(const struct bruit_engine *engine, const struct bruit_addr *addr)
{
    struct bruit_status_member member;
    for (size_t position = 0; bruit_status_next(engine, &position, &member);)
        if (member.status == BRUIT_STATUS_LEFT && member.addr.port == addr->port &&
            br_addr_same_host(&member.addr, addr))
            return true;
    return false;
}

/* Is there a seed that has not answered? One that is down, and that the program no longer asks, does not count for
 * an empty store that has met nobody: that program has decided to begin alone. */
static bool has_unheard_seed(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    bool may_begin_alone =
        c->is_ignorant && !br_kv_catchup_has_given_up(kv) && bruit_member_alive_count(bruit_host_engine(kv->host)) == 1;
    return br_host_unheard(kv->host, has_member_left_at) >= (may_begin_alone ? BR_UNHEARD_SILENT : BR_UNHEARD_DOWN);
}

uint8_t br_kv_doubt_flags(const struct br_kv *kv)
{
    if (br_kv_health_has_lost_keys(kv) || (br_kv_can_doubt(kv) && has_lost_source(kv)))
        return BR_KV_IN_DOUBT | BR_KV_LOST_SOURCE;
    if (kv->catchup->needs_server) /* or its clients would found the cluster, and be its complete stores */
        return BR_KV_IN_DOUBT;
    return br_kv_can_doubt(kv) && br_kv_is_newcomer(kv) && has_unheard_seed(kv) ? BR_KV_IN_DOUBT : 0;
}

bool br_kv_shares_doubt(const struct br_kv *kv, uint8_t flags)
{
    return (flags & BR_KV_IN_DOUBT) && br_kv_can_doubt(kv) && ((flags & BR_KV_LOST_SOURCE) || br_kv_is_newcomer(kv));
}
