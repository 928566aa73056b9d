/* Answers what other modules, the program and the engine ask about a partition and about former members. */
#include "module/partition/lookup.h"

#include "base/check.h"
#include "module/partition/core.h"

/* ---- for other modules ---- */

bool br_status_has_said_goodbye(const struct bruit_engine *engine, struct bruit_bytes name, uint32_t life)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL || life == 0 ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    const struct br_roll_copy *copy = entry == BR_ROLL_NONE ? NULL : s->roll.entries[entry].copy;
    return copy != NULL && copy->is_life_over && copy->life == life;
}

bruit_time br_status_reconnect_timeout_of(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    return s == NULL ? 0 : br_status_shorten_timeout(s, entry == BR_ROLL_NONE ? 0 : br_timeout_tag_seconds(s, entry));
}

/* An announced restart ends like a crash, but the next process continues the run ID and keeps its values. */
uint32_t br_status_crash_timeout_s(const struct bruit_engine *engine, struct bruit_bytes name, uint32_t life,
                                   uint32_t unlisted)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL || life == 0 ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    const struct br_roll_entry *e = entry == BR_ROLL_NONE ? NULL : &s->roll.entries[entry];
    struct bruit_status_member member;
    if (e == NULL || life != (e->copy != NULL ? e->copy->life : br_host_life(s->host, e->node)))
        return unlisted;
    br_roll_describe(&s->roll, entry, &member);
    bool has_crashed = e->status >= BRUIT_STATUS_LEFT && member.cause == BRUIT_CAUSE_CRASHED && !e->has_announced;
    return has_crashed ? br_timeout_tag_seconds(s, entry) : 0;
}

bool br_status_is_leave_outdated(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    return entry != BR_ROLL_NONE && s->roll.entries[entry].status == BRUIT_STATUS_LEFT &&
           s->roll.entries[entry].is_superseded;
}

/* Such a member is not listed, but we know that it has left. */
static bool is_pruned(const struct br_status *s, struct bruit_bytes name)
{
    return name.size > 0 && s->pruned.count > 0 && br_intents_find(&s->pruned, name) != NULL;
}

bool br_status_is_pruned(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    return s != NULL && is_pruned(s, name);
}

bruit_node br_status_next_leaving(const struct bruit_engine *engine, uint32_t *position)
{
    const struct br_status *s = br_status_of(engine);
    while (s != NULL && s->roll.count[BRUIT_STATUS_LEAVING] > 0 && *position < s->roll.used) {
        const struct br_roll_entry *e = &s->roll.entries[(*position)++];
        if (e->used && e->status == BRUIT_STATUS_LEAVING && e->node != 0)
            return e->node;
    }
    return 0;
}

bool br_status_next_unreached(const struct bruit_engine *engine, uint32_t *position, struct bruit_status_member *out)
{
    const struct br_status *s = br_status_of(engine);
    if (s == NULL || (s->roll.count[BRUIT_STATUS_FAILED] == 0 && !s->reach.may_miss_live && !s->reach.is_minority))
        return false;
    while (*position < s->roll.used) {
        uint32_t entry = (*position)++;
        const struct br_roll_entry *e = &s->roll.entries[entry];
        bool has_failed = e->used && e->status == BRUIT_STATUS_FAILED;
        if (has_failed ? e->has_announced : br_reach_standing(s, entry) != BR_OUT_OF_REACH)
            continue;
        br_roll_describe(&s->roll, entry, out);
        bruit_time since = has_failed ? out->leave_time : bruit_host_now(s->host);
        bruit_time until = e->counts_until != 0 ? e->counts_until : br_time_add(since, s->options.cut_off_timeout);
        if (until > bruit_host_now(s->host) && !(has_failed && out->cause == BRUIT_CAUSE_CRASHED))
            return true;
    }
    return false;
}

bool br_status_is_never_cut_off(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    return s != NULL && s->options.cut_off_timeout == 0;
}

bool br_status_is_written_off(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    return entry != BR_ROLL_NONE && br_reach_is_written_off(s, entry);
}

bool br_remembered_has_just_missed(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    return s != NULL && s->reach.has_just_missed;
}

bool br_status_lists_disk(const struct bruit_engine *engine, uint32_t *hint)
{
    const struct br_status *s = br_status_of(engine);
    for (uint32_t i = 0; s != NULL && i < s->roll.used; i++) {
        uint32_t entry = (*hint + i) % s->roll.used;
        const struct br_roll_entry *e = &s->roll.entries[entry];
        if (e->status != BRUIT_STATUS_ALIVE && e->status != BRUIT_STATUS_FAILED)
            continue;
        if (e->copy != NULL ? e->copy->has_disk : bruit_member_has_trait(engine, e->node, BRUIT_TRAIT_DISK)) {
            *hint = entry;
            return true;
        }
    }
    return false;
}

/* ---- for the program ---- */

void bruit_reach_get(const struct bruit_engine *engine, struct bruit_reach *out)
{
    const struct br_status *s = br_status_of(engine);
    *out = (struct bruit_reach){0};
    if (s == NULL)
        return;
    struct br_count count = br_reach_count(s);
    out->reached = count.reached;
    out->total = count.total - count.written_off;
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
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    return entry != BR_ROLL_NONE && br_reach_standing(s, entry) == BR_OUT_OF_REACH;
}

/* A member is also in doubt while its failure counts and no indirect prober has confirmed it. With probes alone,
 * an isolated member fails the others one by one, and does not yet know at the first that it is a minority. */
bool bruit_status_is_in_doubt(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    struct bruit_status_member member;
    if (s == NULL)
        return false;
    if (bruit_status_find(engine, name, &member) != 0)
        return !is_pruned(s, name) && (s->reach.is_minority || br_rejoin_seeks_former_self(s, name));
    if (member.status != BRUIT_STATUS_FAILED || member.cause == BRUIT_CAUSE_CRASHED)
        return false;
    bool has_acks = bruit_host_config(s->host)->detector == BRUIT_DETECTOR_SWIM;
    if (s->reach.is_minority || !has_acks || member.evidence & BRUIT_EVIDENCE_WITNESSED)
        return s->reach.is_minority;
    return bruit_status_is_out_of_reach(engine, name);
}

/* ---- for the engine ---- */

/* Without room the member is forgotten altogether, as in Serf. */
void br_reach_note_pruned(struct br_status *s, uint32_t entry)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    struct bruit_member member = {.incarnation = e->copy == NULL ? 0 : e->copy->incarnation};
    BR_ASSERT(e->used);
    if (e->copy != NULL || bruit_member_get(s->roll.engine, e->node, &member) == 0)
        (void)br_intents_put(&s->pruned, br_roll_name(&s->roll, entry), true, member.incarnation,
                             bruit_host_now(s->host));
    br_status_arm_timers(s);
}

bool br_reach_recall(const void *self, struct bruit_bytes name, struct br_former *out)
{
    const struct br_status *s = self;
    const struct br_intent *pruned = s->pruned.count == 0 ? NULL : br_intents_find(&s->pruned, name);
    if (pruned != NULL && br_roll_find(&s->roll, name) == BR_ROLL_NONE) {
        *out = (struct br_former){.incarnation = (uint32_t)pruned->time};
        return true;
    }
    uint32_t entry = br_roll_kept(&s->roll) == 0 ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    if (entry == BR_ROLL_NONE || !br_roll_is_kept(&s->roll, entry))
        return false;
    const struct br_roll_copy *copy = s->roll.entries[entry].copy;
    struct bruit_status_member member;
    br_roll_describe(&s->roll, entry, &member);
    /* In a large cluster a failure may still count when the view forgets the member. If indirect probers have
     * confirmed it, a majority has declared it, so we do not assume that the member runs behind a partition. */
    bool may_run = br_reach_standing(s, entry) != BR_UNCOUNTED && !(member.evidence & BRUIT_EVIDENCE_WITNESSED);
    *out = (struct br_former){copy->incarnation, copy->life, may_run};
    return true;
}

static bool keeper_is_dismissed(const void *self, bruit_node node)
{
    const struct br_status *s = self;
    uint32_t entry = br_roll_of_node(&s->roll, node);
    if (entry == BR_ROLL_NONE)
        return is_pruned(s, bruit_member_name(s->roll.engine, node));
    return s->roll.entries[entry].status == BRUIT_STATUS_LEAVING || s->roll.entries[entry].status == BRUIT_STATUS_LEFT;
}

static bool keeper_is_settled(const void *self, bruit_node node)
{
    const struct br_status *s = self;
    uint32_t entry = br_roll_of_node(&s->roll, node);
    return entry == BR_ROLL_NONE || br_reach_standing(s, entry) == BR_UNCOUNTED || br_reach_is_written_off(s, entry);
}

static bool keeper_is_minority(const void *self)
{
    const struct br_status *s = self;
    return s->reach.is_cut_off;
}

const struct br_count_keeper br_reach_keeper = {keeper_is_dismissed, keeper_is_settled, keeper_is_minority};
