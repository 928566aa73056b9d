/*
 * When an expiring or owned value may end, and when it must. keys.c keeps the ledger, and asks here.
 *
 * An expiring value may end when its time is over. For an owned value there are two questions:
 *
 * - May a store drop it? Only for a cause of invariant 5 in docs/spec/contract.md that the run truly has.
 * - Should a member show it? That is a hint, which must be right for one fault in a calm cluster, and after the faults.
 */
#include "base/time.h"
#include "module/kv/core.h"
#include "sim/scenario/checks/values.h"

#define OWNER_GRACE (30 * BRUIT_SECOND)
/* The ledger notices a verdict up to a look late. */
#define OWNER_GRACE_MAX (OWNER_GRACE + BRUIT_SECOND)
/* The wire and the disk have times in milliseconds. */
#define ROUNDING (10 * BRUIT_MILLISECOND)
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
 * that a value spends on its way to a member does not count": in any fault, and while its writer is revoked.
 */
void br_follow_clocks(const struct br_run *run, struct ledger *ledger)
{
    bruit_time elapsed = br_run_now(run) - ledger->clocks_read_at, gain = 0, loss = ledger->holds_up ? elapsed : 0;
    for (uint32_t node = 0; node < run->count; node++) {
        bruit_time clock = bruit_sim_clock(run->sim, node);
        bruit_time right = br_time_add(ledger->clocks[node], elapsed);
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
        struct value *value = ledger->values[i];
        value->lead = br_time_add(value->lead, gain);
        value->lag = br_time_add(value->lag, run->nodes[value->writer].is_banned ? br_time_max(loss, elapsed) : loss);
    }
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

void br_follow_downtime(const struct br_run *run, struct ledger *ledger, uint32_t node)
{
    for (uint32_t i = 0; i < ledger->count; i++) {
        bruit_time error = downtime_error_max(run, ledger, node, ledger->values[i]);
        ledger->values[i]->lead = br_time_add(ledger->values[i]->lead, error);
        ledger->values[i]->lag = br_time_add(ledger->values[i]->lag, error);
    }
}

/* ------------------------------------------------------------------ values may end */

bool br_hides_value(const struct br_run *run, const struct value *value, uint32_t node)
{
    if (lifetime_of(value) != BRUIT_KV_OWNED || !br_run_has_module(run, node, &bruit_kv_module))
        return false;
    const struct br_kv_store *store = &br_kv_of(bruit_sim_engine(run->sim, node))->store;
    uint32_t key = br_kv_store_find(store, key_of(value));
    uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(store, key);
    while (at != BR_KV_NONE && br_kv_store_sibling(store, at)->life != BR_KV_OWNED)
        at = br_kv_store_next(store, at);
    return at != BR_KV_NONE && br_kv_store_sibling(store, at)->is_expired;
}

/* Is the node in steady touch with the process that the value was written for, or with one that continues it? */
static bool meets_owner(const struct br_run *run, const struct value *value, uint32_t node)
{
    if (value->may_be_outlived || run->nodes[value->owner].is_odd || !br_run_is_member(run, value->owner))
        return false;
    return node == value->owner ||
           br_truth_has_lasted(run, br_truth_known_since(run, node, value->owner), BR_TRUTH_STEADY);
}

static bool is_name_forced_out(const struct br_run *run, const struct value *value)
{
    for (uint32_t i = 0; i < run->count; i++)
        if (run->nodes[i].forced_out >= br_time_max(value->written, 1) &&
            br_bytes_equal(bruit_sim_name(run->sim, i), bruit_sim_name(run->sim, value->owner)))
            return true;
    return false;
}

static bool is_missed_for_timeout(const struct br_run *run, const struct value *value)
{
    for (uint32_t node = 0; node < run->count; node++)
        if (br_run_has_module(run, node, &bruit_kv_module) &&
            br_truth_has_lasted(run, br_time_max(value->written, value->copies[node].met_owner_at),
                                br_time_since(value->lead, reconnect_timeout_of(run, node))))
            return true;
    return false;
}

/*
 * No scenario fills a quarter of a store, so room is no cause. Invariant 5 does not hold beside stores that do not
 * filter, or for an owner without a run ID: there, another process of the owner's name deletes too (E23, E26).
 */
static bool has_cause_for_delete(const struct br_run *run, const struct ledger *ledger, const struct value *value)
{
    const struct br_run_node *owner = &run->nodes[value->owner];
    bool cannot_filter = ledger->has_store_without_filter || ledger->has_run_unwatched[value->owner];
    bool has_said_goodbye = owner->has_left && value->owner_replaced == BRUIT_NEVER;
    bool is_unidentified = owner->is_odd && !owner->is_only_copied;
    return has_said_goodbye || is_name_forced_out(run, value) || is_missed_for_timeout(run, value) || is_unidentified ||
           (cannot_filter && (value->may_be_outlived || owner->is_odd));
}

void br_follow_end(const struct br_run *run, struct ledger *ledger, struct value *value)
{
    /* "Each member measures these times on its own monotonic clock." */
    if (lifetime_of(value) == BRUIT_KV_EXPIRES)
        value->may_end |= br_time_add(br_run_now(run) + ROUNDING, value->lead) >= value->written + value->put->time;
    if (lifetime_of(value) != BRUIT_KV_OWNED)
        return;
    for (uint32_t node = 0; node < run->count; node++) {
        if (!br_run_has_module(run, node, &bruit_kv_module))
            continue;
        const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
        bool has_trait = bruit_member_has_trait(engine, bruit_member_self(engine), BRUIT_TRAIT_FILTERING);
        ledger->has_store_without_filter |= !has_trait;
        value->was_hidden |= value->may_be_outlived || br_hides_value(run, value, node);
        if (meets_owner(run, value, node))
            value->copies[node].met_owner_at = br_run_now(run);
    }
    value->may_end |= has_cause_for_delete(run, ledger, value);
}

/* ------------------------------------------------------------------ values must show, and must end */

bool br_must_show(const struct br_run *run, const struct value *value, uint32_t node)
{
    bruit_time met_at = value->copies[node].met_owner_at;
    return !value->may_be_outlived && !run->nodes[value->owner].is_odd && met_at >= run->nodes[node].started &&
           met_at != 0 && !br_truth_has_lasted(run, met_at, br_time_since(value->lead, OWNER_GRACE));
}

/* A write that gossip has missed is fetched from a peer's log, which keeps it for 4 s with the ttl that it had. */
static bruit_time way_max(const struct br_run *run)
{
    return 4 * BRUIT_SECOND + IN_FLIGHT + 4 * br_truth_round_trip_max(run);
}

/* Without a run ID or the filter, the successor deletes the value when it is synced and in a majority. */
static bool knows_of_successor(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                               uint32_t node)
{
    const struct br_truth_node *owner = &run->truth->nodes[value->owner];
    bruit_time met_since = node == value->owner ? owner->sound_since : br_truth_known_since(run, node, value->owner);
    bruit_time since = br_time_max(value->owner_replaced, met_since);
    if (!has_store(run, value->owner) || run->nodes[value->owner].is_odd)
        return false;
    if (!ledger->has_store_without_filter && !ledger->has_run_unwatched[value->owner])
        return br_truth_has_lasted(run, since, 2 * BR_TRUTH_STEADY);
    since = br_time_max(since, br_time_max(owner->standing_since, ledger->unsynced_at[value->owner]));
    since = br_time_max(since, br_time_max(value->copies[node].shown_since, br_truth_at_peace_since(run, node)));
    return owner->standing == BR_STANDING_MAJORITY && br_truth_has_lasted(run, since, REPAIR_MAX);
}

const char *br_find_overstay(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                             uint32_t node, bruit_time shown_since)
{
    bruit_time sound_since = run->truth->nodes[node].sound_since;
    if (lifetime_of(value) == BRUIT_KV_EXPIRES) {
        shown_since = br_time_max(shown_since, sound_since);
        bruit_time born =
            br_time_min(br_time_add(shown_since, IN_FLIGHT), br_time_add(value->written + way_max(run), value->lag));
        bool is_over = shown_since != BRUIT_NEVER && br_truth_has_lasted(run, born, value->put->time);
        return is_over ? "shows a value after its time" : NULL;
    }
    const struct br_truth_pair *pair = br_truth_pair(run, node, value->owner);
    bruit_time awake_since = br_time_max(sound_since, br_time_add(ledger->unsynced_at[node], BRUIT_SECOND));
    if (node != value->owner && !pair->lists && !run->nodes[value->owner].is_odd &&
        br_truth_has_lasted(run, br_time_max(pair->lists_since, awake_since), OWNER_GRACE_MAX))
        return br_truth_runs(run, value->owner) ? "shows a value long after its owner has failed"
                                                : "shows a value long after its owner has ended";
    return knows_of_successor(run, ledger, value, node) ? "shows a value of an earlier life of its owner" : NULL;
}

const struct br_check br_check_lifetimes = {
    .name = "lifetimes",
    .sentence = "a key expires in time; an ephemeral key shows while its owner runs, and no belief deletes it",
    .is_liveness = true,
};
