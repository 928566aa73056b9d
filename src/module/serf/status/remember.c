/* Puts members of an earlier life on the roll as failed: the engine never hears of those that died before it. */
#include "base/bytes.h"
#include "base/time.h"
#include "module/serf/status/core.h"

int bruit_status_remember(struct bruit_engine *engine, struct bruit_bytes name, const struct bruit_addr *addr,
                          bruit_time age, bruit_time now)
{
    struct br_status *s = br_status_of(engine);
    if (s == NULL)
        return br_module_missing(engine, &bruit_status_module);
    bruit_host_input(s->host, now);
    if (name.size == 0 || name.size > BRUIT_NAME_MAX || (addr->size != 4 && addr->size != 16))
        return BRUIT_EINVAL;
    const struct br_intent *intent = br_intents_find(&s->intents, name);
    if (br_roll_find(&s->roll, name) != BR_ROLL_NONE || bruit_member_find(engine, name) != 0 ||
        (intent != NULL && intent->is_leave))
        return BRUIT_ECHANGED;
    if (br_roll_kept(&s->roll) >= bruit_host_config(s->host)->members_max)
        return BRUIT_EFULL;
    struct bruit_member member = br_host_self(s->host); /* for the versions */
    member.name = name;
    member.addr = *addr;
    member.meta = br_bytes_text("\xff\x80"); /* no tags */
    uint32_t entry = br_roll_add_forgotten(&s->roll, &member);
    if (entry == BR_ROLL_NONE)
        return BRUIT_ENOMEM;
    br_roll_set_status(&s->roll, entry, BRUIT_STATUS_FAILED);
    s->roll.entries[entry].leave_time = br_time_max(br_time_since(age, bruit_host_now(s->host)), 1);
    br_reach_review_soon(s);
    br_status_arm_timers(s);
    return 0;
}
