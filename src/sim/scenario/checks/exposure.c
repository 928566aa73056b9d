/*
 * Who may rightly be declared failed, and until when; a part of the truth (truth.h).
 *
 * A node is *exposed* while it is down or slow, while it is paused for too long, and while a member that may speak for
 * a majority cannot reach it. That lasts for as long afterwards as a suspicion or a verdict can be on its way. The
 * faults of rule L4 in docs/spec/contract.md expose nobody.
 */
#include "base/time.h"
#include "sim/scenario/truth.h"

#define PAUSE_MAX (2900 * BRUIT_MILLISECOND)

/* How long a pause or a partition stays unreported. */
static bruit_time silence_max(const struct br_run *run)
{
    return run->truth->is_timely && !run->truth->has_resets ? PAUSE_MAX - 2 * br_truth_round_trip_max(run) : 0;
}

/* Whether two other members reach both ends of a partial partition. */
static bool is_bridged(const struct br_run *run, uint32_t a, uint32_t b)
{
    uint32_t bridges = 0;
    for (uint32_t i = 0; i < run->count && run->truth->is_timely && br_truth_pair(run, a, b)->lists; i++)
        bridges += i != a && i != b && br_run_is_member(run, i) && br_truth_known_since(run, a, i) != BRUIT_NEVER &&
                   br_truth_known_since(run, i, b) != BRUIT_NEVER;
    return bridges >= 2;
}

/* After which time the fault of their path lets the observer fail the subject; BRUIT_NEVER if it does not. */
static bruit_time blind_from(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    if (observer == subject || pair->path == BRUIT_SIM_PATH_CLEAR || is_bridged(run, observer, subject))
        return BRUIT_NEVER;
    return pair->path == BRUIT_SIM_PATH_BLOCKED ? pair->broken_since + silence_max(run) : 0;
}

bool br_truth_is_blind(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return run->truth != NULL && (br_run_now(run) < br_truth_pair(run, observer, subject)->blind_until ||
                                  br_run_now(run) >= blind_from(run, observer, subject));
}

/* After which time the accuser may make others believe that the subject has failed; BRUIT_NEVER if it may not. */
static bruit_time may_accuse_from(const struct br_run *run, uint32_t accuser, uint32_t subject)
{
    const struct br_truth_node *truth = &run->truth->nodes[accuser];
    const struct br_truth_pair *pair = br_truth_pair(run, accuser, subject);
    if (accuser == subject || !br_truth_runs(run, accuser) || run->nodes[accuser].is_silenced)
        return BRUIT_NEVER;
    bool may_miss_refutation = br_run_now(run) < truth->slow_until && (!pair->lists || !run->truth->is_timely);
    if (may_miss_refutation || pair->lists_old_address)
        return 0;
    /* A minority that watches knows of its partition before its first verdict, and keeps that to itself. */
    if (run->truth->is_timely && br_truth_is_cut_off(run, accuser) && pair->away_since != BRUIT_NEVER)
        return BRUIT_NEVER;
    return blind_from(run, accuser, subject);
}

static bruit_time successor_due(const struct br_run *run, uint32_t node)
{
    uint32_t members = 1;
    for (uint32_t i = 0; i < run->count; i++)
        members += br_truth_runs(run, i) && i != node;
    return br_time_add(run->nodes[node].stopped, br_truth_suspicion_min(run, members));
}

bool br_truth_is_in_quiet_restart(const struct br_run *run, uint32_t node)
{
    const struct br_run_node *process = &run->nodes[node];
    return process->has_announced && run->truth->is_timely && process->well_since != BRUIT_NEVER &&
           (br_truth_runs(run, node) || (process->has_ended_in_order && br_run_now(run) < successor_due(run, node)));
}

void br_truth_expose(const struct br_run *run, uint32_t node)
{
    run->truth->nodes[node].exposed_until = br_run_now(run) + run->truth->memory;
}

/* After which time the node's own state exposes it; BRUIT_NEVER if it does not. */
static bruit_time fails_from(const struct br_run *run, uint32_t node)
{
    const struct br_run_node *process = &run->nodes[node];
    const struct br_truth_node *truth = &run->truth->nodes[node];
    if (bruit_sim_starts(run->sim, node) == 0)
        return BRUIT_NEVER;
    if (br_truth_is_in_quiet_restart(run, node))
        return successor_due(run, node);
    if (!br_run_is_member(run, node) || process->is_odd ||
        (process->forced_out != 0 && process->forced_out >= br_run_now(run)))
        return 0;
    if (truth->paused_since != BRUIT_NEVER)
        return truth->paused_since + silence_max(run);
    return truth->is_sound ? BRUIT_NEVER : 0;
}

void br_truth_update_exposure(const struct br_run *run, uint32_t node)
{
    struct br_truth_node *truth = &run->truth->nodes[node];
    bruit_time now = br_run_now(run), from = fails_from(run, node);
    for (uint32_t i = 0; i < run->count; i++) {
        if (now >= blind_from(run, i, node))
            br_truth_pair(run, i, node)->blind_until = now + run->truth->memory;
        from = br_time_min(from, may_accuse_from(run, i, node));
    }
    if (now >= br_time_min(from, truth->exposed_from))
        br_truth_expose(run, node);
    truth->exposed_from = from;
}

/* A run without a truth knows only when the last fault ended. Old news has expired this long afterwards. */
static bool is_exposed_in_large_run(const struct br_run *run, uint32_t node)
{
    bruit_time memory = 2 * br_run_suspicion_max(run) + run->limits.gossip_to_the_dead +
                        2 * run->limits.push_pull_interval + 30 * BRUIT_SECOND;
    bruit_time since = br_time_max(br_time_max(br_run_calm_since(run), run->misunderstood), run->nodes[node].started);
    return !br_truth_has_lasted(run, since, memory) || !br_run_is_member(run, node) || run->nodes[node].is_odd ||
           run->has_short_window || !br_truth_is_fair(run);
}

bool br_truth_is_exposed(const struct br_run *run, uint32_t node)
{
    if (run->truth == NULL)
        return is_exposed_in_large_run(run, node);
    const struct br_truth_node *truth = &run->truth->nodes[node];
    return br_run_now(run) < truth->exposed_until || br_run_now(run) >= truth->exposed_from;
}
