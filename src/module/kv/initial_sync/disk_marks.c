/*
 * Two marks on the disk tell the next process how the initial sync went. A newcomer marks its disk as incomplete,
 * or after a restart it would pass for a member that has had all keys. The last member of a cluster marks its disk
 * as the last, so that its restart waits for no other member.
 */
#include "module/kv/initial_sync/state.h"

void br_kv_catchup_on_marked_disk(struct br_kv *kv)
{
    kv->catchup->was_incomplete = true;
}

/*
 * A store that began empty gets the mark before its first write. A store that began with keys and without the mark
 * has been complete once. It gets the mark only if it is a newcomer that has found a peer, or if a source has
 * failed.
 */
void br_kv_catchup_mark_disk(struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    if (!br_kv_catchup_is_active(kv))
        return;
    bool may_lack_keys = (c->is_ignorant && kv->is_started) || br_kv_next_peer(kv, 0) != 0;
    if ((br_kv_is_newcomer(kv) && may_lack_keys) || br_kv_doubt_flags(kv) & BR_KV_LOST_SOURCE)
        br_kv_disk_mark_incomplete(&kv->disk);
}

/* Before br_kv_start(), records may still be loading, so we leave the mark. The first comparison then removes it. */
void br_kv_unmark_if_complete(struct br_kv *kv)
{
    if (br_kv_catchup_is_active(kv) || kv->health.limit != BRUIT_KV_LIMIT_NONE || !kv->is_started)
        return;
    kv->catchup->was_incomplete = false;
    br_kv_disk_mark_complete(&kv->disk);
}

/*
 * Should the disk say that no other member is left? Not if we have neither looked for others nor met any: our disk
 * may be a copy from a running cluster. br_kv_catchup_deadline() polls this, because no hook reports every
 * force-leave.
 */
bool br_kv_should_be_marked_last(const struct br_kv *kv)
{
    if (kv->disk.state == BR_KV_DISK_NONE || kv->disk.is_marked || br_kv_knows_others(kv))
        return false;
    return kv->disk.is_last || (!br_kv_catchup_is_active(kv) && !kv->is_leaving &&
                                (kv->catchup->has_waited || kv->sync.met_at != 0) && !br_kv_has_failed_member(kv, 0));
}

void br_kv_review_last_mark(struct br_kv *kv)
{
    if (br_kv_should_be_marked_last(kv) == kv->disk.is_last)
        return;
    if (kv->disk.is_last && kv->catchup->search == BR_KV_SEARCH_NONE)
        kv->catchup->search = BR_KV_SEARCH_OVER; /* or the first member that joins makes us a newcomer */
    br_kv_start(kv);
    br_kv_disk_mark_last(&kv->disk, !kv->disk.is_last);
}
