/* Tells a graceful shutdown or a flush which members may run although we do not reach them. */
#include "base/check.h"
#include "module/partition/core.h"

void br_status_on_process(void *self, bruit_node node)
{
    struct br_status *s = self;
    uint32_t entry = br_roll_of_node(&s->roll, node);
    if (entry == BR_ROLL_NONE || br_status_is_self(s, entry))
        return;
    BR_ASSERT(s->roll.entries[entry].used);
    bool is_restarting = br_host_is_restarting(s->host, node);
    if (s->roll.entries[entry].has_announced != is_restarting)
        br_stored_note(s, entry);
    s->roll.entries[entry].has_announced = is_restarting;
    s->reach.may_miss_live |= is_restarting;
    br_reach_review_soon(s); /* a restart changes who counts */
}

/* A failed member may run behind a partition or a firewall, even if its failure no longer counts. */
void br_status_tell_stop(struct br_status *s, uint32_t entry)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    struct bruit_status_member member;
    BR_ASSERT(e->used);
    br_roll_describe(&s->roll, entry, &member);
    bool has_failed = member.status == BRUIT_STATUS_FAILED;
    /* A member that has missed a quorum check is out of reach before it fails. */
    if (!has_failed && !bruit_status_is_out_of_reach(s->roll.engine, member.name))
        return;
    bruit_time since = has_failed ? member.leave_time : bruit_host_now(s->host);
    if (s->reach.is_minority) /* a minority lists the others as failed long after the partition has begun */
        since = br_time_min(since, s->reach.since);
    bool has_ended = e->has_announced || (has_failed && member.cause == BRUIT_CAUSE_CRASHED);
    br_host_note_failed(s->host, member.name, &member.addr, has_ended ? BRUIT_NEVER : since);
}

/* We also report the remembered members that are not in the table yet, because the shutdown may end before they
 * are. */
void br_status_on_flush(void *self)
{
    struct br_status *s = self;
    struct br_remembered member;
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        if (s->roll.entries[entry].used)
            br_status_tell_stop(s, entry);
    for (size_t i = 0; br_rejoin_describe_unlisted(s, i, &member); i++)
        if (!member.fate.is_own && br_roll_find(&s->roll, member.name) == BR_ROLL_NONE)
            br_host_note_failed(s->host, member.name, &member.addr,
                                member.has_failed && member.fate.cause == BRUIT_CAUSE_CRASHED ? BRUIT_NEVER : 0);
}

void br_status_on_stop(void *self, enum bruit_stop_kind kind)
{
    (void)kind;
    br_status_on_flush(self);
}
