/*
 * Completeness (Chandra and Toueg 1996; SWIM, Das et al. 2002, section 3.1): all nodes detect a failed node.
 *
 * The rule applies when there has been no fault for so long that each member could probe the failed node, suspect it
 * for the longest time, and sync. Then no node may consider it alive or suspect. It must not become alive again
 * either, as long as it does not run.
 *
 * Before that, the time limits L1 to L3 and L5 of docs/spec/contract.md apply.
 */
#include "base/time.h"
#include "sim/scenario/truth.h"

/* A check looks once a second, so this stands for a few round trips. */
#define CRASH BRUIT_SECOND
#define DEAD_HOST (3700 * BRUIT_MILLISECOND)
#define PARTITION (5 * BRUIT_SECOND)

/*
 * Without a majority that gossips its verdicts, probes find the lost members one after the other. Each is probed up
 * to twice before the last, and each of those probes may have the worst local health.
 */
bruit_time br_run_lone_detection_max(const struct br_run *run)
{
    uint32_t running = 0, ended = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        running += br_truth_runs(run, i);
        ended += !br_truth_runs(run, i) && bruit_sim_starts(run->sim, i) > 0;
    }
    if (ended < running || run->weakest.detector == BRUIT_DETECTOR_HEARTBEAT)
        return br_run_detection_max(run);
    return br_run_detection_max(run) + 2 * (bruit_time)ended * run->limits.awareness_max * run->limits.probe_interval;
}

static void look_at(struct br_run *run, uint32_t node, bruit_time since)
{
    for (uint32_t x = 0; x < run->count; x++) {
        const struct br_run_node *gone = &run->nodes[x];
        if (x == node || gone->is_odd || gone->stopped == BRUIT_NEVER || gone->stopped > since)
            continue;
        br_run_applies(run, &br_check_completeness);
        int state = bruit_sim_belief(run->sim, node, x);
        if (state == BRUIT_ALIVE || state == BRUIT_SUSPECT) {
            br_run_find(run, &br_check_completeness,
                        "n%u still takes n%u for %s, which ended %.1f s ago; nothing was wrong for %.1f s",
                        (unsigned)node, (unsigned)x, state == BRUIT_ALIVE ? "alive" : "suspect",
                        (double)(br_run_now(run) - gone->stopped) / 1e9,
                        (double)(br_run_now(run) - br_run_calm_since(run)) / 1e9);
            return;
        }
    }
}

static bruit_time time_to_learn(const struct br_run *run, uint32_t observer, uint32_t subject, uint32_t members)
{
    bruit_time dead_host = members <= 3 ? PARTITION : DEAD_HOST;
    bool is_in_majority = run->truth->nodes[observer].standing == BR_STANDING_MAJORITY;
    if (run->truth->is_timely && br_truth_saw_end(run, observer, subject))
        return run->nodes[subject].has_announced ? br_truth_suspicion_min(run, run->count) + dead_host : CRASH;
    if (run->truth->is_timely && is_in_majority &&
        br_truth_pair(run, observer, subject)->path == BRUIT_SIM_PATH_BLOCKED)
        return br_truth_runs(run, subject) ? PARTITION : dead_host;
    return is_in_majority ? br_run_lone_detection_max(run) - 2 * run->limits.push_pull_interval : BRUIT_NEVER;
}

static void look_at_limits(struct br_run *run, uint32_t node)
{
    uint32_t members = 1;
    for (uint32_t x = 0; x < run->count; x++)
        members += x != node && br_truth_pair(run, node, x)->counts;
    for (uint32_t x = 0; x < run->count; x++) {
        const struct br_truth_pair *pair = br_truth_pair(run, node, x);
        bruit_time gone_since = br_truth_gone_since(run, node, x), limit = time_to_learn(run, node, x, members);
        bruit_time since = br_time_max(gone_since, run->truth->nodes[node].sound_since);
        if (run->nodes[x].is_odd || bruit_sim_starts(run->sim, x) == 0 || !br_truth_has_lasted(run, since, limit))
            continue;
        br_run_applies(run, &br_check_completeness);
        if (pair->lists && br_truth_has_lasted(run, pair->lists_since, limit))
            br_run_find_hint(run, &br_check_completeness, BR_OUTCOME_STUCK,
                             "n%u still lists n%u, which %s over %.1f s ago", (unsigned)node, (unsigned)x,
                             br_truth_runs(run, x) ? "fell silent" : "ended", (double)limit / 1e9);
    }
}

static void look(struct br_run *run, void *state)
{
    bruit_time now = br_run_now(run), limit = br_run_lone_detection_max(run), calm = br_run_calm_since(run);
    const struct bruit_config *config = &run->weakest;
    bool detects = config->probe_interval > 0 || config->detector == BRUIT_DETECTOR_HEARTBEAT;
    (void)state;
    for (uint32_t i = 0; i < run->count && run->truth != NULL && detects; i++)
        if (br_run_is_member(run, i))
            look_at_limits(run, i);
    if (!run->has_fair_network || !detects || calm == BRUIT_NEVER || now < limit || calm > now - limit)
        return;
    for (uint32_t i = 0; i < run->count; i++)
        if (br_run_is_member(run, i) && run->nodes[i].started <= now - limit)
            look_at(run, i, now - limit);
}

const struct br_check br_check_completeness = {
    .name = "completeness",
    .sentence = "who is gone is found out by everybody",
    .is_liveness = true,
    .look = look,
};
