/*
 * Names that two processes may hold, one on each side of a cut.
 *
 * A replacement that takes the name of a member out of reach can turn a minority into a majority (reach.c). That side
 * then serves as usual, because the member has most likely died. But it may not delete what the name owns.
 *
 * A name is *contested* while it has a rival, and we would have no majority with that rival as one more member out of
 * reach. Each member that has seen the name move knows this, and its syncs tell it (unreached.c). So the knowledge
 * outlasts the replacement, which may restart or leave.
 */
#include "base/check.h"
#include "codec/addr.h"
#include "member/reach.h"
#include "module/hearsay.h"
#include "module/serf/status/core.h"

bool br_contested_is_silent(const struct br_status *s, uint32_t entry)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    struct bruit_status_member member;
    if (!e->used || e->status != BRUIT_STATUS_FAILED || !e->is_settled)
        return false;
    br_roll_describe(&s->roll, entry, &member);
    return br_standing_of(BRUIT_DEAD, br_cause_make(member.cause, member.evidence), e->has_announced) ==
           BR_OUT_OF_REACH;
}

/*
 * Both sides could find a majority by counting their own holder of the name. So a tally proves nothing here, and a
 * silent member that has once counted does so until it is removed.
 */
bool br_contested_could_rival_win(const struct br_status *s, uint32_t *silent_count)
{
    struct br_count count = br_reach_count(s);
    uint32_t total = count.total;
    for (uint32_t entry = 0; entry < s->roll.used && total < s->reach.total_max; entry++)
        total += br_contested_is_silent(s, entry);
    *silent_count = total - count.total;
    return total > count.reached && !br_is_majority(count.reached, total + 1);
}

static bool could_rival_win(const struct br_status *s)
{
    uint32_t silent_count;
    return br_contested_could_rival_win(s, &silent_count);
}

bool br_contested_is_own_name(const struct br_status *s)
{
    return br_host_rival_heard_at(s->host) != 0 && could_rival_win(s);
}

bool br_status_is_name_contested(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL || !s->reach.has_rivals ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    return entry != BR_ROLL_NONE && s->roll.entries[entry].has_rival && could_rival_win(s);
}

void br_contested_note_rival(struct br_status *s, uint32_t entry)
{
    BR_ASSERT(s->roll.entries[entry].used);
    s->roll.entries[entry].has_rival = s->reach.has_rivals = true;
    br_status_arm_timers(s); /* for br_contested_review() */
}

/* Unless the roll has a copy, the view has just overwritten the old address. */
void br_contested_member_returns(struct br_status *s, uint32_t entry, const struct bruit_addr *addr)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    BR_ASSERT(e->used);
    if (e->status != BRUIT_STATUS_FAILED || e->is_settled)
        return;
    bool displaces = br_host_is_join_displacing(s->host);
    if (e->copy != NULL) {
        struct bruit_addr before = br_addr_unmapped(&e->copy->addr), after = br_addr_unmapped(addr);
        displaces = !br_addr_equal(&before, &after) &&
                    bruit_status_is_out_of_reach(s->roll.engine, br_roll_name(&s->roll, entry));
    }
    if (displaces)
        br_contested_note_rival(s, entry);
}

void br_contested_review(struct br_status *s)
{
    if (!s->reach.has_rivals || could_rival_win(s))
        return;
    s->reach.has_rivals = false;
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        s->roll.entries[entry].has_rival = false;
}
