/*
 * Members that are said to have left, but that the view still holds as alive.
 *
 * A live member refutes a leave intent with a join intent. Gossip may lose either, and a sync does not make up for it:
 * it does not name a pruned member, and Serf takes the time of the leave for that of its own join. So we tell the
 * member directly, until it refutes or ends. Its refutation also reaches Serf agents.
 *
 * Timer: every two broadcast timeouts, which is longer than a real leave takes, as long as there is such a member.
 */
#include "base/check.h"
#include "base/time.h"
#include "module/serf/status/core.h"

/* Sends a member the leave intent about itself, so that it refutes. It does so only if `time` is not before its
 * last join. This is no new intent, so our clock stays. */
static void tell_of_its_leave(struct br_status *s, const struct bruit_member *member, uint64_t time)
{
    uint8_t buffer[BR_STATUS_INTENT_SIZE_MAX];
    BR_ASSERT(!member->is_self);
    struct bruit_bytes message =
        br_status_encode_leave(buffer, (struct br_serf_leave){.ltime = time, .node = member->name});
    (void)bruit_host_send(s->host, &member->addr, message); /* there is a next time */
}

/* We repeat the intent with its original time, because the member may really be leaving. */
void br_stale_leave_member_joined(struct br_status *s, uint32_t entry)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    struct bruit_member member;
    BR_ASSERT(e->status == BRUIT_STATUS_LEAVING);
    if (bruit_member_get(s->roll.engine, e->node, &member) == 0 && !member.is_self)
        tell_of_its_leave(s, &member, e->status_time);
}

void br_stale_leave_review_later(struct br_status *s)
{
    if (s->remind_at == BRUIT_NEVER && br_status_leave_duration(s) != 0)
        s->remind_at = br_time_add(bruit_host_now(s->host), br_status_leave_duration(s));
}

void br_stale_leave_review(struct br_status *s)
{
    struct bruit_member member;
    for (bruit_node node = 0; (node = br_host_next_live(s->host, node, &member)) != 0;) {
        uint32_t entry = br_roll_of_node(&s->roll, node);
        const struct br_roll_entry *e = entry == BR_ROLL_NONE ? NULL : &s->roll.entries[entry];
        /* With `is_behind`, a member without an entry may only have lacked memory, and the reap timer adds it. */
        if (member.is_self || (e == NULL ? s->is_behind : e->status != BRUIT_STATUS_LEAVING))
            continue;
        if (e == NULL || br_time_since(e->leave_time, bruit_host_now(s->host)) >= br_status_leave_duration(s))
            tell_of_its_leave(s, &member, s->clock.time);
        br_stale_leave_review_later(s);
    }
}

/* We list the member again without waiting for its refutation, because a member without the status module sends
 * none. */
void br_stale_leave_member_answered(struct br_status *s, bruit_node node)
{
    struct bruit_member member;
    BR_ASSERT(br_roll_of_node(&s->roll, node) == BR_ROLL_NONE);
    if (s->is_behind || bruit_member_get(s->roll.engine, node, &member) != 0 || member.state > BRUIT_SUSPECT)
        return;
    tell_of_its_leave(s, &member, s->clock.time);
    br_status_add_member(s, node);
}
