/*
 * Whether we are cut off: struct bruit_reach in <bruit/status.h> has the rule.
 *
 * Timer: the next review. A change of members asks for one at once, so a list of verdicts costs one pass over the roll.
 */
#include "base/time.h"
#include "member/reach.h"
#include "module/serf/status/core.h"

static enum br_standing standing_of(const struct br_status *s, const struct bruit_status_member *member)
{
    enum bruit_state state = member->status == BRUIT_STATUS_ALIVE    ? BRUIT_ALIVE
                             : member->status == BRUIT_STATUS_FAILED ? BRUIT_DEAD
                                                                     : BRUIT_LEFT;
    return br_standing_of(state, br_cause_make(member->cause, member->evidence),
                          br_time_since(member->leave_time, bruit_host_now(s->host)),
                          s->options.cut_off_timeout);
}

/* Returns when the first failure stops counting. */
static bruit_time count_reach(const struct br_status *s, struct bruit_reach *out)
{
    bruit_time first = BRUIT_NEVER;
    *out = (struct bruit_reach){0};
    for (uint32_t entry = 0; entry < s->roll.used; entry++) {
        struct bruit_status_member member;
        if (!s->roll.entries[entry].used)
            continue;
        br_roll_describe(&s->roll, entry, &member);
        enum br_standing standing = standing_of(s, &member);
        out->reached += standing == BR_REACHED;
        out->total += standing != BR_UNCOUNTED;
        if (standing == BR_OUT_OF_REACH && member.status == BRUIT_STATUS_FAILED)
            first = br_time_min(first, br_time_add(member.leave_time, s->options.cut_off_timeout));
    }
    return first;
}

void br_reach_review_soon(struct br_status *s)
{
    const uint32_t *count = s->roll.count;
    if (s->reach.is_minority || s->reach.may_have_absent ||
        count[BRUIT_STATUS_FAILED] > count[BRUIT_STATUS_ALIVE])
        s->reach.review_at = 0;
}

static void set_cut_off(struct br_status *s, bool is_cut_off, const struct bruit_reach *count)
{
    if (is_cut_off == s->reach.is_cut_off)
        return;
    s->reach.is_cut_off = is_cut_off;
    if (is_cut_off)
        BR_TRACE(s->tracer, cut_off, .reached = count->reached, .total = count->total);
    else
        BR_TRACE(s->tracer, cut_ended,
                 .why = s->reach.is_minority ? "it has lasted too long" : "it reaches half of the members");
    struct bruit_event event = {.type = BRUIT_EVENT_CUT_OFF, .changes = is_cut_off};
    if (br_host_conclude(s->host, &event) != 0)
        BR_TRACE(s->tracer, event_lost, .name = br_host_self(s->host).name);
    br_host_tell_modules(s->host, bruit_member_self(s->roll.engine), BRUIT_CHANGE_EVIDENCE);
}

void br_reach_review(struct br_status *s)
{
    struct br_reach *reach = &s->reach;
    struct bruit_reach count;
    bruit_time now = bruit_host_now(s->host);
    bruit_time first_expiry = count_reach(s, &count);
    bool is_minority = br_is_minority(count.reached, count.total) && !s->leaving;
    if (is_minority && !reach->is_minority)
        reach->since = now;
    reach->is_minority = is_minority;
    reach->may_have_absent &= count.reached < s->roll.count[BRUIT_STATUS_ALIVE];
    bruit_time end = br_time_add(reach->since, s->options.cut_off_timeout);
    bool is_cut_off = is_minority && now < end;
    reach->review_at = is_minority ? br_time_min(first_expiry, is_cut_off ? end : BRUIT_NEVER) : BRUIT_NEVER;
    set_cut_off(s, is_cut_off, &count);
}

void bruit_reach_get(const struct bruit_engine *engine, struct bruit_reach *out)
{
    const struct br_status *s = br_status_of(engine);
    *out = (struct bruit_reach){0};
    if (s == NULL)
        return;
    (void)count_reach(s, out);
    out->is_cut_off = s->reach.is_cut_off;
    out->since = out->is_cut_off ? s->reach.since : 0;
}

bool bruit_is_cut_off(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    return s != NULL && s->reach.is_cut_off;
}

bool bruit_status_is_out_of_reach(const struct bruit_engine *engine, struct bruit_bytes name)
{
    struct bruit_status_member member;
    return bruit_status_find(engine, name, &member) == 0 &&
           standing_of(br_status_of(engine), &member) == BR_OUT_OF_REACH;
}
