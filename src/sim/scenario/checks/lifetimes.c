/*
 * When an expiring or owned value may end, and when it must, by docs/concepts/state.md. keys.c asks both.
 *
 * An expiring one may end when its time is over. An owned one "ends 30 s after that member has failed or left, and as
 * soon as the member starts again", unless the restart was announced and kept its disk. A verdict of a minority is no
 * failure.
 */
#include "base/time.h"
#include "sim/scenario/checks/values.h"

#include <bruit/status.h>

/* owner_grace is 30 s from the verdict. The ledger notices a verdict up to a look late, and clocks drift. */
#define OWNER_GRACE_MIN (25 * BRUIT_SECOND)
#define OWNER_GRACE_MAX (40 * BRUIT_SECOND)
/* A member that "was suspended or stalled counts them from when it woke". It surely notices a pause this long. */
#define SLEEP_MIN (5 * BRUIT_SECOND)
/* If the first member in turn does not remove the value, any other does so within three periods of grace. */
#define LAST_RESORT (100 * BRUIT_SECOND)
/* A member keeps a value "if it has lost more members within 45 s of the owner than it still has". */
#define LOST_TOGETHER_MIN (40 * BRUIT_SECOND)
#define LOST_TOGETHER_MAX (50 * BRUIT_SECOND)
/* An owner that has announced a restart is dialled "every 30 s". */
#define REDIAL_MAX (45 * BRUIT_SECOND)

/* ------------------------------------------------------------------ values may end */

/* Whether the member has failed or left some 30 s ago: really, or in the eyes of a node that may be in the majority. */
static bool is_owner_gone(const struct br_run *run, const struct ledger *ledger, uint32_t owner)
{
    if (run->nodes[owner].is_odd ||
        (!br_run_is_member(run, owner) && br_truth_has_lasted(run, run->nodes[owner].stopped, OWNER_GRACE_MIN)))
        return true;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, i, owner);
        bool has_come_true = !br_run_is_member(run, owner) && i != owner && has_store(run, i) && !pair->lists;
        bruit_time since =
            has_come_true ? pair->lists_since : ledger->gone_since[(size_t)i * run->capacity + owner];
        if (br_truth_has_lasted(run, since, ledger->has_wrong_clock ? 0 : OWNER_GRACE_MIN))
            return true;
    }
    return false;
}

/* Whether the observer has lost `other` within `span` of `owner`. */
static bool were_lost_together(const struct br_run *run, uint32_t observer, uint32_t owner, uint32_t other,
                               bruit_time span)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, other);
    bruit_time time = br_truth_pair(run, observer, owner)->lists_since;
    return other != observer && !pair->lists && br_time_since(pair->lists_since, time) <= span &&
           br_time_since(time, pair->lists_since) <= span;
}

/* Whether it has lost a process that runs on behind a cut, and that it has not seen crash. */
static bool runs_behind_cut(const struct br_run *run, uint32_t observer, uint32_t other)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, other);
    return br_run_is_member(run, other) && run->truth->nodes[other].side != run->truth->nodes[observer].side &&
           pair->lists_since > br_time_max(run->nodes[observer].started, run->nodes[other].started);
}

/* Whoever counts for the observer: more members run behind a cut than on its side, and it lost them with the owner. */
static bool is_outnumbered(const struct br_run *run, uint32_t observer, uint32_t owner)
{
    uint32_t kept = 0, lost = 0;
    bool has_silent = false;
    if (!runs_behind_cut(run, observer, owner))
        return false;
    for (uint32_t i = 0; i < run->count; i++) {
        bool is_lost =
            were_lost_together(run, observer, owner, i, LOST_TOGETHER_MIN) && runs_behind_cut(run, observer, i);
        kept += i == observer || br_truth_pair(run, observer, i)->lists;
        lost += is_lost;
        has_silent |= is_lost && bruit_sim_starts(run->sim, i) == 1;
    }
    return has_silent && lost > kept;
}

/* Whether a member has announced a restart, and was back behind a cut before the observer could be refused. */
static bool is_back_behind_cut(const struct br_run *run, const struct ledger *ledger, uint32_t observer,
                               uint32_t other)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, other);
    bruit_time started = run->nodes[other].started;
    return br_run_is_member(run, other) && ledger->keeps_its_values[other] && !pair->is_witness &&
           run->truth->nodes[other].side != run->truth->nodes[observer].side &&
           pair->lists_since > run->nodes[observer].started &&
           br_time_since(pair->lists_since, started) <= OWNER_GRACE_MIN &&
           br_time_since(started, pair->lists_since) <= OWNER_GRACE_MIN;
}

/* Whether the observer would be no majority if those counted that have restarted behind a cut with the owner. */
static bool is_matched_by_restarts(const struct br_run *run, const struct ledger *ledger, uint32_t observer,
                                   uint32_t owner)
{
    uint32_t kept = 0, back = 0;
    if (!is_back_behind_cut(run, ledger, observer, owner))
        return false;
    for (uint32_t i = 0; i < run->count; i++) {
        kept += i == observer || br_truth_pair(run, observer, i)->lists;
        back += were_lost_together(run, observer, owner, i, LOST_TOGETHER_MIN) &&
                is_back_behind_cut(run, ledger, observer, i);
    }
    return back >= kept;
}

/* Whether the observer cannot rule out one of these. A refusal rules out that an owner has restarted. */
static bool may_be_outnumbered(const struct br_run *run, uint32_t observer, uint32_t owner)
{
    uint32_t kept = 0, silent = 0, announced = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        kept += i == observer || (br_truth_pair(run, observer, i)->lists && br_run_is_member(run, i));
        if (bruit_sim_starts(run->sim, i) == 0 || !were_lost_together(run, observer, owner, i, LOST_TOGETHER_MAX))
            continue;
        silent += !br_truth_saw_end(run, observer, i);
        announced += br_truth_saw_end(run, observer, i) && run->nodes[i].has_announced;
    }
    bool is_refused = br_truth_has_lasted(run, br_truth_pair(run, observer, owner)->clear_since, REDIAL_MAX);
    return (silent > 0 && silent + announced > kept) ||
           (run->nodes[owner].has_announced && !is_refused && silent + announced >= kept);
}

void br_follow_verdicts(const struct br_run *run, struct ledger *ledger)
{
    for (uint32_t observer = 0; observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++) {
            const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
            bruit_time *since = &ledger->gone_since[(size_t)observer * run->capacity + subject];
            bool is_minority = run->truth->nodes[observer].standing == BR_STANDING_MINORITY;
            bool is_asleep = run->limits.stall_guard &&
                             br_truth_has_lasted(run, run->truth->nodes[observer].paused_since, SLEEP_MIN);
            bool is_gone = observer != subject && has_store(run, observer) && !pair->lists && !is_asleep &&
                           !(is_minority && pair->must_count) &&
                           (ledger->has_rejections || !(is_outnumbered(run, observer, subject) ||
                                                        is_matched_by_restarts(run, ledger, observer, subject)));
            *since = is_gone ? br_time_min(*since == 0 ? BRUIT_NEVER : *since, br_run_now(run)) : BRUIT_NEVER;
        }
}

bool br_may_have_ended(const struct br_run *run, const struct ledger *ledger, const struct value *value)
{
    switch (lifetime_of(value)) {
    case BRUIT_KV_PERMANENT: return false;
    case BRUIT_KV_OWNED: return is_owner_gone(run, ledger, value->owner);
    case BRUIT_KV_EXPIRES: break;
    }
    /* "Each member measures on its own clock." */
    return ledger->has_wrong_clock || br_run_now(run) + IN_FLIGHT >= value->written + value->put->time;
}

/* ------------------------------------------------------------------ values must end */

/* Since when the node has known that the owner has ended, and has had the right to act on it; or BRUIT_NEVER. */
static bruit_time knows_of_end_since(const struct br_run *run, uint32_t node, uint32_t owner)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    const struct br_truth_pair *pair = br_truth_pair(run, node, owner);
    if (br_truth_runs(run, owner) || pair->lists)
        return BRUIT_NEVER;
    bool has_seen_crash = br_truth_saw_end(run, node, owner) && !run->nodes[owner].has_announced;
    bool is_sure = truth->standing == BR_STANDING_MAJORITY && !may_be_outnumbered(run, node, owner);
    bruit_time since = is_sure ? truth->standing_since : BRUIT_NEVER;
    return br_time_max(br_time_max(pair->lists_since, truth->sound_since), has_seen_crash ? 0 : since);
}

/*
 * The values of an owner that the node does not list at all end "only when its own store is complete and it has had
 * another member for 30 s, which it checks every 30 s".
 */
static bruit_time may_end_since(const struct br_run *run, const struct value *value, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_status_member owner;
    struct bruit_kv_stat stat;
    bruit_time company_since = BRUIT_NEVER;
    if (bruit_status_find(engine, bruit_sim_name(run->sim, value->owner), &owner) == 0)
        return 0;
    if (!bruit_kv_is_synced(engine) || bruit_kv_stat(engine, &stat) != 0 || stat.has_given_up)
        return BRUIT_NEVER;
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && has_store(run, i))
            company_since = br_time_min(company_since, br_truth_known_since(run, node, i));
    return br_time_add(company_since, OWNER_GRACE_MIN);
}

/* NULL if the node may still show the value, otherwise why it must not. */
const char *br_find_overstay(const struct br_run *run, const struct value *value, uint32_t node)
{
    bruit_time shown_since = br_time_max(value->copies[node].shown_since, run->truth->nodes[node].sound_since);
    bruit_time peace_since = br_time_max(shown_since, br_truth_at_peace_since(run, node));
    if (lifetime_of(value) == BRUIT_KV_EXPIRES)
        return br_truth_has_lasted(run, shown_since, value->put->time + IN_FLIGHT) ? "shows a value after its time"
                                                                                   : NULL;
    bruit_time known_since =
        br_time_max(br_time_max(shown_since, knows_of_end_since(run, node, value->owner)),
                    may_end_since(run, value, node));
    bruit_time grace = peace_since <= known_since ? OWNER_GRACE_MAX : LAST_RESORT + OWNER_GRACE_MAX;
    if (br_truth_has_lasted(run, known_since, grace) && br_truth_has_lasted(run, peace_since, OWNER_GRACE_MAX))
        return "shows a value long after its owner has ended";
    bruit_time met_since = node == value->owner ? 0 : br_truth_known_since(run, node, value->owner);
    if (has_store(run, value->owner) &&
        br_truth_has_lasted(run, br_time_max(value->owner_replaced, br_time_max(met_since, peace_since)), REPAIR_MAX))
        return "shows a value of an earlier life of its owner";
    return NULL;
}

const struct br_check br_check_lifetimes = {
    .name = "lifetimes",
    .sentence = "expiring and owned values end",
    .is_liveness = true,
};
