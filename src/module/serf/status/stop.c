/* Tells an orderly stop which members may run, or come back, although we do not reach them. */
#include "base/check.h"
#include "module/serf/status/core.h"

static bool is_away_for_restart(const struct br_roll_entry *e)
{
    return e->used && e->has_announced && (e->status == BRUIT_STATUS_ALIVE || e->status == BRUIT_STATUS_FAILED);
}

static bool is_anybody_away(const struct br_status *s)
{
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        if (is_away_for_restart(&s->roll.entries[entry]))
            return true;
    return false;
}

/* One time serves all members, because a time that is too early only makes a stop report more. */
void br_status_on_process(void *self, bruit_node node)
{
    struct br_status *s = self;
    uint32_t entry = br_roll_of_node(&s->roll, node);
    if (entry == BR_ROLL_NONE || br_status_is_self(s, entry))
        return;
    BR_ASSERT(s->roll.entries[entry].used);
    bool is_restarting = br_host_is_restarting(s->host, node);
    if (is_restarting && !is_anybody_away(s))
        s->away_since = bruit_host_now(s->host);
    if (s->roll.entries[entry].has_announced != is_restarting)
        br_stored_note(s, entry);
    s->roll.entries[entry].has_announced = is_restarting;
    s->reach.may_miss_live |= is_restarting;
    br_reach_review_soon(s); /* an answer may end a cut, and a restart changes who counts */
}

/* A failed member may run behind a cut or a firewall, even if its failure no longer counts towards a cut. */
void br_status_tell_stop(struct br_status *s, uint32_t entry)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    struct bruit_status_member member;
    BR_ASSERT(e->used);
    br_roll_describe(&s->roll, entry, &member);
    if (is_away_for_restart(e))
        br_host_note_away(s->host, s->away_since);
    if (member.status == BRUIT_STATUS_FAILED && (member.cause == BRUIT_CAUSE_CRASHED || e->has_announced))
        br_host_note_ended(s->host, member.name, &member.addr, member.leave_time);
    else if (member.status == BRUIT_STATUS_FAILED)
        br_host_note_unreached(s->host, member.leave_time);
    else if (bruit_status_is_out_of_reach(s->roll.engine, member.name)) /* it has missed a roll call */
        br_host_note_unreached(s->host, bruit_host_now(s->host));
}

/* Remembered members count before their listing too, because the stop may end first. */
void br_status_on_stop(void *self, enum bruit_stop_kind kind)
{
    struct br_status *s = self;
    struct br_remembered member;
    (void)kind;
    if (s->reach.is_minority) /* it fails the others long after it knows of the cut */
        br_host_note_unreached(s->host, s->reach.since);
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        if (s->roll.entries[entry].used)
            br_status_tell_stop(s, entry);
    for (size_t i = 0; br_rejoin_describe_unlisted(s, i, &member); i++)
        if (br_roll_find(&s->roll, member.name) == BR_ROLL_NONE)
            br_host_note_unreached(s->host, 0);
    br_missing_tell_stop(s);
}
