/*
 * What a disk says of catching up. A newcomer marks it as incomplete, so that a restart does not make it the equal of a
 * member that has had the whole state. The last member marks it as the last, so that its restart waits for nobody.
 */
#include "module/kv/replication/catchup.h"

/*
 * A store that began empty has the mark before its first write, whatever its seeds do. One that began with keys and
 * without the mark has been complete, and lacks something only if it has company, or has lost a source.
 */
void br_kv_catchup_mark_disk(struct br_kv *kv)
{
    const struct br_kv_catchup *c = &kv->catchup;
    if (!c->is_active)
        return;
    bool may_lack_keys = (c->is_ignorant && kv->is_started) || br_kv_next_peer(kv, 0) != 0;
    if ((br_kv_is_newcomer(kv) && may_lack_keys) || br_kv_doubt_flags(kv) & BR_KV_LOST_SOURCE)
        br_kv_disk_mark_incomplete(&kv->disk);
}

/* Before the start, not all records may be loaded. The first comparison then takes the mark away. */
void br_kv_unmark_if_complete(struct br_kv *kv)
{
    if (kv->catchup.is_active || kv->health.limit != BRUIT_KV_LIMIT_NONE || !kv->is_started)
        return;
    kv->catchup.was_incomplete = false;
    br_kv_disk_mark_complete(&kv->disk);
}

/*
 * Should the disk say that no other member is left? A member that has neither looked for others nor met any proves
 * nothing: its disk may be a copy. No hook tells us of each force-leave, so the deadline asks this.
 */
bool br_kv_should_be_marked_last(const struct br_kv *kv)
{
    if (kv->disk.state == BR_KV_DISK_NONE || kv->disk.is_marked || br_kv_knows_others(kv))
        return false;
    return kv->disk.is_last || (!kv->catchup.is_active && !kv->is_leaving &&
                                (kv->catchup.has_waited || kv->sync.met_at != 0) && !br_kv_has_failed_member(kv, 0));
}

void br_kv_review_last_mark(struct br_kv *kv)
{
    if (br_kv_should_be_marked_last(kv) == kv->disk.is_last)
        return;
    kv->catchup.has_members |= kv->disk.is_last; /* its first company must not make it a newcomer */
    br_kv_start(kv);
    br_kv_disk_mark_last(&kv->disk, !kv->disk.is_last);
}
