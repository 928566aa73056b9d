/*
 * When an expiring or owned value may end, and when it must, by docs/concepts/state.md. keys.c asks both.
 *
 * An expiring one may end when its time is over. An owned one ends for good only when its owner leaves, is forgotten,
 * or starts again without an announced restart that has kept its disk. A node that takes the owner for failed "hides
 * the value 30 s after it has seen the owner fail", and shows it again when the owner is back.
 * A verdict of a minority is no failure, and a force-leave that the owner has refuted is no leave.
 */
#include "base/time.h"
#include "engine/engine.h"
#include "sim/scenario/checks/values.h"

#include <bruit/status.h>

/* owner_grace is 30 s from the verdict. The ledger notices a verdict up to a look late. */
#define OWNER_GRACE (30 * BRUIT_SECOND)
#define OWNER_GRACE_MIN (OWNER_GRACE - BRUIT_SECOND)
#define OWNER_GRACE_MAX (OWNER_GRACE + BRUIT_SECOND)
/* An owner says that it is synced in a comparison, and those are ten seconds apart. */
#define RETURN_MAX (OWNER_GRACE + 10 * BRUIT_SECOND)
/* A question through another member begins later, and has twice as many messages to lose. */
#define RELAY_MAX (20 * BRUIT_SECOND)
/* The wire and the disk have times in milliseconds. */
#define ROUNDING (10 * BRUIT_MILLISECOND)
/* A member that "was suspended or stalled counts them from when it woke". It surely notices a pause this long. */
#define SLEEP_MIN (5 * BRUIT_SECOND)
/* Seeds that could not be asked get their whole 30 s afterwards. */
#define SEED_WAIT (30 * BRUIT_SECOND)
/* A process reads the wall clock once a minute, by a clock that may be slow. */
#define WALL_READING_AGE_MAX (120 * BRUIT_SECOND)

/* ------------------------------------------------------------------ wrong clocks */

static bool may_hold_up(const struct br_run *run)
{
    return br_run_calm_since(run) == BRUIT_NEVER || !run->truth->is_fair || br_run_now(run) <= run->held_until;
}

/*
 * "A member whose clock runs fast, or jumps ahead, ends a value early." It passes that on to the others, so the clock
 * that has gained most since the last call counts for all. So does the one that has lost most, and "the time
 * that a value spends on its way to a member does not count".
 */
void br_follow_clocks(const struct br_run *run, struct ledger *ledger)
{
    bruit_time gain = 0, loss = ledger->holds_up ? br_run_now(run) - ledger->clocks_read_at : 0;
    for (uint32_t node = 0; node < run->count; node++) {
        bruit_time clock = bruit_sim_clock(run->sim, node);
        bruit_time right = br_time_add(ledger->clocks[node], br_run_now(run) - ledger->clocks_read_at);
        if (ledger->clocks[node] != 0 && br_run_has_module(run, node, &bruit_kv_module)) {
            gain = br_time_max(gain, br_time_since(right, clock));
            loss = br_time_max(loss, br_time_since(clock, right));
            if (clock < right)
                ledger->lagged_at[node] = br_run_now(run);
            ledger->lag[node] = br_time_add(ledger->lag[node], br_time_since(clock, right));
        }
        ledger->clocks[node] = clock;
    }
    ledger->clocks_read_at = br_run_now(run);
    ledger->holds_up = may_hold_up(run);
    for (uint32_t i = 0; i < ledger->count; i++) {
        ledger->values[i]->lead = br_time_add(ledger->values[i]->lead, gain);
        ledger->values[i]->lag = br_time_add(ledger->values[i]->lag, loss);
    }
    for (uint32_t owner = 0; owner < run->count; owner++)
        ledger->grace_lead[owner] = br_time_add(ledger->grace_lead[owner], gain);
}

/*
 * A wrong clock changes "when an expiring value ends on a member that has restarted", by as much as that member can be
 * wrong about its downtime. That is how far its error has changed since the reading by which it has dated the value.
 * Between two readings of the wall clock it goes by the monotonic one.
 */
static bruit_time downtime_error_max(const struct br_run *run, const struct ledger *ledger, uint32_t node,
                                     const struct value *value)
{
    const struct br_scenario *scenario = run->scenario;
    bruit_time read_at = br_time_since(WALL_READING_AGE_MAX, value->written), before_at = 0;
    bruit_time lag = ledger->lagged_at[node] >= read_at ? ledger->lag[node] : 0;
    int64_t before = 0, least = INT64_MAX, most = INT64_MIN;
    read_at = br_time_since(lag, read_at);
    for (uint32_t i = 0; i < scenario->statement_count; i++) {
        const struct br_statement *s = &scenario->statements[i];
        if (s->verb != BR_ACT_WALL || s->at > br_run_now(run) ||
            !br_scenario_has(scenario, &s->who, scenario->config.seed, node))
            continue;
        if (s->at > read_at) {
            least = s->jump < least ? s->jump : least;
            most = s->jump > most ? s->jump : most;
        } else if (s->at >= before_at) {
            before = s->jump;
            before_at = s->at;
        }
    }
    least = before < least ? before : least;
    most = before > most ? before : most;
    return br_time_add(lag, (bruit_time)most - (bruit_time)least);
}

static bruit_time grace_min(const struct ledger *ledger, uint32_t owner)
{
    return br_time_since(ledger->grace_lead[owner], OWNER_GRACE_MIN);
}

/* ------------------------------------------------------------------ values may end */

/* Whether the node has taken the owner for gone for so long: rightly, or while it may have been in the majority. */
static bool has_missed_for(const struct br_run *run, const struct ledger *ledger, uint32_t node, uint32_t owner,
                           bruit_time duration)
{
    const struct br_truth_pair *pair = br_truth_pair(run, node, owner);
    bool has_come_true = !br_run_is_member(run, owner) && node != owner && has_store(run, node) && !pair->lists;
    bruit_time since = ledger->gone_since[(size_t)node * run->capacity + owner];
    if (has_come_true)
        since = br_time_min(pair->lists_since, since == 0 ? BRUIT_NEVER : since);
    return br_truth_runs(run, node) && br_truth_has_lasted(run, since, duration);
}

/* A node that was already cut off when it heard of a force-leave cannot know of the refutation. */
static bool does_force_leave_stand(const struct br_run *run, const struct ledger *ledger, uint32_t node,
                                   uint32_t owner)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    bruit_time forced_out = run->nodes[owner].forced_out;
    bool was_cut_off =
        truth->standing == BR_STANDING_MINORITY && truth->standing_since <= ledger->heard_out_at[node][owner];
    return forced_out != 0 && (ledger->refuted_at[owner] <= forced_out || was_cut_off);
}

/*
 * A process with a rival "must then reach more than half of the *other* members". It counts itself if nobody remembers
 * the owner's address. A member that has restarted or was removed may not count on the clone's side.
 */
static bool may_win_name(const struct br_run *run, const struct ledger *ledger, uint32_t clone, uint32_t owner)
{
    bool knows_rival = false;
    uint32_t reached = 0, unreached = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        bool is_in_reach = run->truth->nodes[i].side == run->truth->nodes[clone].side ||
                           br_truth_pair(run, clone, i)->path != BRUIT_SIM_PATH_BLOCKED;
        if (i == owner && is_in_reach)
            return true;
        if (i == owner || i == clone || !br_run_is_member(run, i))
            continue;
        reached += is_in_reach;
        unreached += !is_in_reach && run->nodes[i].forced_out == 0 && bruit_sim_starts(run->sim, i) == 1;
        knows_rival |= is_in_reach && ledger->emptied_at[i] == 0;
    }
    return reached + !knows_rival > unreached;
}

/* A clone excuses nothing while the owner runs, and no process of its name could have won that. */
static bool may_lose_identity(const struct br_run *run, const struct ledger *ledger, uint32_t owner)
{
    if (!run->nodes[owner].is_only_copied || !br_run_is_member(run, owner))
        return run->nodes[owner].is_odd;
    /* A majority that has lost the owner gives its name away without a rival, also if it is cut itself just then. */
    if (run->truth->nodes[owner].parted_since != BRUIT_NEVER)
        return true;
    for (uint32_t i = 0; i < run->count; i++) {
        bool has_just_run = bruit_sim_starts(run->sim, i) > 0 && run->nodes[i].stopped >= ledger->looked_at;
        bool is_namesake = br_bytes_equal(bruit_sim_name(run->sim, i), bruit_sim_name(run->sim, owner));
        if (i != owner && is_namesake && has_just_run && may_win_name(run, ledger, i, owner))
            return true;
    }
    return false;
}

/* Only a "force-leave of an owner whose values are hidden" deletes them. */
static bool is_given_up(const struct br_run *run, const struct ledger *ledger, const struct value *value)
{
    uint32_t owner = value->owner;
    const struct br_run_node *process = &run->nodes[owner];
    bruit_time grace = grace_min(ledger, owner);
    if (may_lose_identity(run, ledger, owner) ||
        (process->has_left && br_truth_has_lasted(run, process->stopped, grace)))
        return true;
    for (uint32_t i = 0; i < run->count; i++) {
        if (!has_store(run, i))
            continue;
        bruit_time timeout = reconnect_timeout_of(run, i);
        bool is_forced_out = value->was_hidden_when_forced_out && does_force_leave_stand(run, ledger, i, owner);
        bool has_left = br_run_has_module(run, i, &bruit_status_module) && (process->has_left || is_forced_out);
        if (has_missed_for(run, ledger, i, owner, has_left ? grace : timeout - timeout / 8))
            return true;
    }
    return false;
}

/*
 * A force-leave deletes hidden values "at once", also if the owner was back a moment ago. The copies are still those of
 * the last look, so a value that showed until the force-leave has no excuse.
 */
static bool is_forced_out_while_hidden(const struct br_run *run, const struct ledger *ledger, const struct value *value)
{
    bruit_time since = br_time_max(ledger->looked_at, 1);
    for (uint32_t i = 0; i < run->count && run->nodes[value->owner].forced_out >= since; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, i, value->owner);
        bool hides = value->copies[i].may_hide && value->copies[i].shown_since == BRUIT_NEVER;
        if (run->nodes[i].forced_other >= since && hides && (!pair->lists || pair->lists_since >= since) &&
            run->truth->nodes[i].standing != BR_STANDING_MINORITY)
            return true;
    }
    return false;
}

static bruit_time met_since(const struct br_run *run, uint32_t a, uint32_t b)
{
    return br_time_max(br_truth_known_since(run, a, b), br_truth_known_since(run, b, a));
}

/* Since when the node could ask the owner "through another member", whichever it draws, or BRUIT_NEVER. */
static bruit_time relayed_since(const struct br_run *run, uint32_t node, uint32_t owner)
{
    const struct br_truth_pair *pair = br_truth_pair(run, node, owner);
    bruit_time since = pair->lists_since;
    bool has_relay = false;
    if (!pair->lists || pair->lists_old_address || run->scenario->older_count > 0)
        return BRUIT_NEVER;
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && i != owner && has_store(run, i) && br_truth_pair(run, node, i)->lists) {
            since = br_time_max(since, br_time_max(met_since(run, node, i), met_since(run, i, owner)));
            has_relay = true;
        }
    return has_relay ? since : BRUIT_NEVER;
}

/*
 * "Without watching, a cut may end before a member knows of it." The grace of a verdict from that cut then begins anew
 * only "while its local health" is at its worst. Nothing may be hidden before the cut has ended.
 */
static bool has_missed_since_unknown_cut(const struct br_run *run, const struct ledger *ledger, uint32_t node,
                                         uint32_t owner, bruit_time duration)
{
    bruit_time verdict = br_truth_pair(run, node, owner)->lists_since;
    bruit_time gone_since = ledger->gone_since[(size_t)node * run->capacity + owner];
    bool counts_from_end_of_cut = ledger->cut_from_at[node][owner] >= verdict && gone_since != 0 &&
                                  gone_since <= br_time_add(ledger->cut_from_at[node][owner], BRUIT_SECOND);
    if (run->truth->nodes[node].watches || !counts_from_end_of_cut || !has_store(run, node))
        return false;
    bool has_known = ledger->rejoined_at[node] >= verdict || bruit_is_cut_off(bruit_sim_engine(run->sim, node));
    return !has_known && br_truth_has_lasted(run, br_time_max(verdict, ledger->guessed_cut_at[node]), duration);
}

/* A force-leave ends the doubt of a minority, whose count may have run since its verdict. */
static bool has_forced_out_for(const struct br_run *run, uint32_t node, uint32_t owner, bruit_time duration)
{
    const struct br_truth_pair *pair = br_truth_pair(run, node, owner);
    return run->nodes[owner].forced_out != 0 && has_store(run, node) && node != owner && !pair->lists &&
           (pair->is_erased || br_truth_is_forced_out(run, node, owner)) &&
           br_truth_has_lasted(run, pair->lists_since, duration);
}

/* A process that has not shown the value yet may get it hidden, from its disk or from a peer. */
void br_follow_hiding(const struct br_run *run, const struct ledger *ledger, struct value *value)
{
    for (uint32_t node = 0; node < run->count && lifetime_of(value) == BRUIT_KV_OWNED; node++) {
        struct copy *copy = &value->copies[node];
        bruit_time grace = grace_min(ledger, value->owner);
        bool hides = (has_missed_for(run, ledger, node, value->owner, grace) ||
                      has_missed_since_unknown_cut(run, ledger, node, value->owner, grace) ||
                      has_forced_out_for(run, node, value->owner, grace)) &&
                     br_truth_has_lasted(run, ledger->emptied_at[node], grace);
        /* It shows "30 s after the owner has said that it is synced", which it says only to a node it lists. */
        bruit_time wait = copy->has_shown ? RETURN_MAX : REPAIR_MAX + RETURN_MAX;
        bool is_back = br_truth_has_lasted(run, met_since(run, node, value->owner), wait) ||
                       br_truth_has_lasted(run, relayed_since(run, node, value->owner), wait + RELAY_MAX);
        value->was_hidden |= hides;
        copy->may_hide |= hides || (value->was_hidden && !copy->has_shown && node != value->owner);
        /* The owner must also have "no such value left to remove". */
        bruit_time busy_at = br_time_max(ledger->unsynced_at[value->owner], ledger->outwaits_rival_at[value->owner]);
        copy->may_hide &= !(is_back && br_truth_has_lasted(run, busy_at, RETURN_MAX));
    }
    if (run->nodes[value->owner].forced_out >= br_time_max(ledger->looked_at, 1))
        value->was_hidden_when_forced_out |= value->was_hidden;
}

static bool is_missed(const struct br_run *run, const struct ledger *ledger, uint32_t subject)
{
    for (uint32_t observer = 0; observer < run->count; observer++) {
        bruit_time since = ledger->gone_since[(size_t)observer * run->capacity + subject];
        if (since != 0 && since != BRUIT_NEVER)
            return true;
    }
    return !br_run_is_member(run, subject);
}

/* One that has left counts for an observer that has missed its goodbye. */
static bool may_count_for(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    struct bruit_status_member member;
    return !run->nodes[subject].has_left ||
           (br_run_has_module(run, observer, &bruit_status_module) &&
            bruit_status_find(engine, bruit_sim_name(run->sim, subject), &member) == 0 &&
            member.status == BRUIT_STATUS_FAILED);
}

/*
 * A new process removes old values "only when it knows that the name is its own". It hears of its old address for as
 * long as a member that it reaches lists it there.
 */
static bool is_sure_of_name(const struct br_run *run, uint32_t owner)
{
    uint32_t reached = 0, others = 0;
    for (uint32_t i = 0; i < run->count && run->nodes[owner].has_moved; i++) {
        bool is_in_reach = run->truth->nodes[i].side == run->truth->nodes[owner].side;
        if (is_in_reach && br_truth_pair(run, i, owner)->lists_old_address)
            return false;
        others += i != owner && may_count_for(run, owner, i);
        reached += i != owner && br_run_is_member(run, i) && br_truth_pair(run, owner, i)->lists;
    }
    return run->truth->nodes[owner].standing == BR_STANDING_MAJORITY && (others == 0 || 2 * reached > others);
}

/*
 * For that it "must be synced", and it "does not give up after 30 s while a seed refuses it". A store that stays
 * unsynced without such a reason has no excuse.
 */
static void follow_holding_back(const struct br_run *run, struct ledger *ledger, uint32_t owner)
{
    if (!has_store(run, owner) || bruit_kv_is_synced(bruit_sim_engine(run->sim, owner)))
        return;
    if (bruit_kv_is_held_back(bruit_sim_engine(run->sim, owner), NULL, 0))
        ledger->held_until[owner] = br_run_now(run) + SEED_WAIT;
    if (br_run_now(run) < ledger->held_until[owner])
        ledger->name_unsure_at[owner] = br_run_now(run);
}

/* A force-leave is refuted when most nodes have the owner as alive, and one of them had it as gone by that leave. */
static void follow_force_leave(const struct br_run *run, struct ledger *ledger, uint32_t owner)
{
    bruit_time forced_out = run->nodes[owner].forced_out;
    uint32_t alive_count = 0;
    bool has_witness = false;
    if (forced_out == 0 || ledger->refuted_at[owner] > forced_out)
        return;
    for (uint32_t i = 0; i < run->count; i++) {
        struct bruit_status_member member;
        bruit_time *heard_at = &ledger->heard_out_at[i][owner];
        if (!br_run_is_member(run, i) ||
            bruit_status_find(bruit_sim_engine(run->sim, i), bruit_sim_name(run->sim, owner), &member) != 0)
            continue;
        if ((member.status == BRUIT_STATUS_LEFT || member.status == BRUIT_STATUS_LEAVING) && *heard_at < forced_out)
            *heard_at = br_run_now(run);
        alive_count += member.status == BRUIT_STATUS_ALIVE;
        has_witness |= member.status == BRUIT_STATUS_ALIVE && *heard_at >= forced_out;
    }
    if (has_witness && 2 * alive_count > run->count)
        ledger->refuted_at[owner] = br_run_now(run);
}

/* Until a majority has answered, "the 30 s also begin anew while its local health" is at its worst. */
static bool guesses_cut(const struct br_run *run, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_stats stats;
    bool has_doubt = false;
    if (!br_truth_runs(run, node))
        return false;
    bruit_stats_get(engine, &stats);
    for (uint32_t owner = 0; stats.health > 0 && stats.health + 1 >= run->limits.awareness_max && owner < run->count;
         owner++)
        has_doubt |= owner != node && !br_truth_pair(run, node, owner)->lists &&
                     bruit_status_is_in_doubt(engine, bruit_sim_name(run->sim, owner));
    return has_doubt;
}

static void note_unlisted(const struct br_run *run, struct ledger *ledger, uint32_t node)
{
    struct bruit_status_member member;
    struct bruit_kv_stat stat;
    if (has_store(run, node) && bruit_kv_stat(bruit_sim_engine(run->sim, node), &stat) == 0 && stat.has_given_up)
        ledger->given_up_at[node] = br_run_now(run);
    for (uint32_t i = 0; i < run->count && has_store(run, node); i++)
        if (i != node && !br_truth_pair(run, node, i)->lists &&
            bruit_status_find(bruit_sim_engine(run->sim, node), bruit_sim_name(run->sim, i), &member) != 0)
            ledger->unlisted_at[node][i] = br_run_now(run);
}

/* The truth does not follow the view of a node that stops, which may still see an end, and counts until it is down. */
static bool misses_in_its_stop(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    struct bruit_member member;
    if (!br_run_is_member(run, subject))
        return true;
    return bruit_member_get(engine, bruit_member_find(engine, bruit_sim_name(run->sim, subject)), &member) == 0 &&
           member.state != BRUIT_ALIVE && member.state != BRUIT_SUSPECT && !bruit_is_cut_off(engine);
}

void br_follow_health(const struct br_run *run, struct ledger *ledger, uint32_t node)
{
    if (guesses_cut(run, node))
        ledger->guessed_cut_at[node] = br_run_now(run);
}

void br_follow_verdicts(const struct br_run *run, struct ledger *ledger)
{
    for (uint32_t node = 0; node < run->count; node++) {
        br_follow_health(run, ledger, node);
        note_unlisted(run, ledger, node);
        follow_holding_back(run, ledger, node);
    }
    for (uint32_t owner = 0; owner < run->count; owner++)
        follow_force_leave(run, ledger, owner);
    for (uint32_t owner = 0; owner < run->count; owner++)
        if (!is_sure_of_name(run, owner))
            ledger->name_unsure_at[owner] = br_run_now(run);
    for (uint32_t observer = 0; observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++) {
            const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
            bruit_time *since = &ledger->gone_since[(size_t)observer * run->capacity + subject];
            bruit_time *stored = &ledger->stored_since[(size_t)observer * run->capacity + subject];
            if (!br_run_is_member(run, observer) && *since != 0) {
                if (br_truth_runs(run, observer) && observer != subject && misses_in_its_stop(run, observer, subject))
                    *since = br_time_min(*since, br_run_now(run));
                continue;
            }
            /* "Without the status module a member does not know that it is cut off" */
            bool is_minority = run->truth->nodes[observer].standing == BR_STANDING_MINORITY &&
                               br_run_has_module(run, observer, &bruit_status_module);
            bool is_asleep = br_truth_has_lasted(run, run->truth->nodes[observer].paused_since, SLEEP_MIN) &&
                             bruit_sim_engine(run->sim, observer)->core.config.stall_guard &&
                             bruit_sim_engine(run->sim, observer)->stall_threshold != BRUIT_NEVER;
            if (is_asleep && *since != BRUIT_NEVER)
                *stored = *since;
            if (is_minority && pair->must_count)
                ledger->cut_from_at[observer][subject] = br_run_now(run);
            bool is_gone = observer != subject && has_store(run, observer) && !pair->lists && !is_asleep &&
                           !(is_minority && pair->must_count);
            *since = is_gone ? br_time_min(*since == 0 ? BRUIT_NEVER : *since, br_run_now(run)) : BRUIT_NEVER;
            *stored = is_asleep ? *stored : BRUIT_NEVER;
        }
    for (uint32_t owner = 0; owner < run->count; owner++)
        if (!is_missed(run, ledger, owner))
            ledger->grace_lead[owner] = 0;
}

/*
 * "A restart goes on counting", but "the time in which the member was down does not count". Without a disk the grace
 * begins anew, and only the age of a hidden value can come back, from "the member that sent it".
 */
void br_follow_start(const struct br_run *run, struct ledger *ledger, uint32_t node, bool has_disk)
{
    bruit_time downtime = br_time_since(run->nodes[node].last_stopped, br_run_now(run));
    bruit_time *since = &ledger->gone_since[(size_t)node * run->capacity];
    bruit_time *stored = &ledger->stored_since[(size_t)node * run->capacity];
    bruit_time uncounted = downtime - downtime % BRUIT_SECOND; /* so the end of the grace still falls on a look */
    for (uint32_t subject = 0; subject < run->count; subject++) {
        if (since[subject] != 0)
            since[subject] = br_time_add(br_time_min(since[subject], stored[subject]), uncounted);
        stored[subject] = BRUIT_NEVER;
    }
    if (!has_disk)
        ledger->emptied_at[node] = br_run_now(run);
    for (uint32_t i = 0; i < ledger->count && has_disk; i++) {
        bruit_time error = downtime_error_max(run, ledger, node, ledger->values[i]);
        ledger->values[i]->lead = br_time_add(ledger->values[i]->lead, error);
        ledger->values[i]->lag = br_time_add(ledger->values[i]->lag, error);
    }
}

bool br_may_have_ended(const struct br_run *run, const struct ledger *ledger, const struct value *value)
{
    switch (lifetime_of(value)) {
    case BRUIT_KV_PERMANENT: return false;
    case BRUIT_KV_OWNED:
        return is_given_up(run, ledger, value) || is_forced_out_while_hidden(run, ledger, value);
    case BRUIT_KV_EXPIRES: break;
    }
    /* "Each member measures these times on its own monotonic clock." */
    return br_time_add(br_run_now(run) + ROUNDING, value->lead) >= value->written + value->put->time;
}

/* ------------------------------------------------------------------ values must end */

/*
 * Since when the node has known that the owner is gone, and has had the right to act on it; or BRUIT_NEVER. After a
 * cut "it counts the 30 s from when it knows that it is back in a majority". The check "majority" bounds that.
 */
static bruit_time knows_of_end_since(const struct br_run *run, const struct ledger *ledger, uint32_t node,
                                     uint32_t owner)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    const struct br_truth_pair *pair = br_truth_pair(run, node, owner);
    bruit_time gone_since = br_truth_gone_since(run, node, owner);
    if (gone_since == BRUIT_NEVER || pair->lists)
        return BRUIT_NEVER;
    bool has_seen_crash = br_truth_saw_end(run, node, owner) && !run->nodes[owner].has_announced;
    bool is_sure = truth->standing == BR_STANDING_MAJORITY;
    bruit_time rejoined_at = br_time_max(ledger->rejoined_at[node], ledger->guessed_cut_at[node]);
    bruit_time since = is_sure ? br_time_max(truth->standing_since, rejoined_at) : BRUIT_NEVER;
    if (br_truth_runs(run, owner)) /* it may have been heard until then, without being listed */
        since = br_time_max(since, gone_since);
    return br_time_max(br_time_max(pair->lists_since, truth->sound_since), has_seen_crash ? 0 : since);
}

/*
 * The values of an owner that the node does not list at all end "only when its own store is complete and it has had
 * another member for 30 s". A new process "counts only once it lists the owner again".
 */
static bruit_time may_end_since(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                                uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_status_member owner;
    struct bruit_kv_stat stat;
    bruit_time company_since = BRUIT_NEVER;
    if (bruit_status_find(engine, bruit_sim_name(run->sim, value->owner), &owner) == 0)
        return br_time_add(ledger->unlisted_at[node][value->owner], BRUIT_SECOND); /* the next look */
    if (!bruit_kv_is_synced(engine) || bruit_kv_stat(engine, &stat) != 0 || stat.has_given_up)
        return BRUIT_NEVER;
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && has_store(run, i))
            company_since = br_time_min(company_since, br_truth_known_since(run, node, i));
    return br_time_max(br_time_add(company_since, OWNER_GRACE), br_time_add(ledger->given_up_at[node], BRUIT_SECOND));
}

/* A write that gossip has missed is fetched from a peer's log, which keeps it for 4 s with the ttl that it had. */
static bruit_time way_max(const struct br_run *run)
{
    return 4 * BRUIT_SECOND + IN_FLIGHT + 4 * br_truth_round_trip_max(run);
}

/* NULL if the node may still show the value, otherwise why it must not. */
const char *br_find_overstay(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                             uint32_t node, bruit_time shown_since)
{
    shown_since = br_time_max(shown_since, run->truth->nodes[node].sound_since);
    bruit_time peace_since = br_time_max(shown_since, br_truth_at_peace_since(run, node));
    if (lifetime_of(value) == BRUIT_KV_EXPIRES) {
        bruit_time born = br_time_min(br_time_add(shown_since, IN_FLIGHT),
                                      br_time_add(value->written + way_max(run), value->lag));
        bool is_over = shown_since != BRUIT_NEVER && br_truth_has_lasted(run, born, value->put->time);
        return is_over ? "shows a value after its time" : NULL;
    }
    bruit_time known_since =
        br_time_max(br_time_max(shown_since, knows_of_end_since(run, ledger, node, value->owner)),
                    may_end_since(run, ledger, value, node));
    if (br_truth_has_lasted(run, known_since, OWNER_GRACE_MAX) &&
        br_truth_has_lasted(run, peace_since, OWNER_GRACE_MAX))
        return br_truth_runs(run, value->owner) ? "shows a value long after its owner has failed"
                                                : "shows a value long after its owner has ended";
    bruit_time met_since = node == value->owner ? 0
                                                : br_time_max(br_truth_known_since(run, node, value->owner),
                                                              ledger->name_unsure_at[value->owner]);
    if (has_store(run, value->owner) &&
        br_truth_has_lasted(run, br_time_max(value->owner_replaced, br_time_max(met_since, peace_since)), REPAIR_MAX))
        return "shows a value of an earlier life of its owner";
    return NULL;
}

/*
 * A member that has not hidden the value of a replaced owner may show it until the repair. One that has waits until the
 * owner "has no such value left to remove". An owner "that does not watch does not wait for the removal".
 */
bool br_must_stay_hidden(const struct br_run *run, const struct value *value, uint32_t node)
{
    return value->copies[node].has_hidden && br_truth_has_lasted(run, value->owner_replaced, IN_FLIGHT) &&
           br_truth_pair(run, node, value->owner)->path == BRUIT_SIM_PATH_CLEAR && /* else it cannot know */
           has_store(run, value->owner) && run->truth->nodes[value->owner].watches &&
           br_scenario_release(run->scenario, value->owner) == BR_RELEASE_CURRENT &&
           br_scenario_release(run->scenario, node) == BR_RELEASE_CURRENT;
}

const struct br_check br_check_lifetimes = {
    .name = "lifetimes",
    .sentence = "expiring and owned values end",
    .is_liveness = true,
};
