/*
 * A member says that it is cut off if it has no majority, and only then.
 *
 * Majority: a node that is in touch with more than half of the members does not say so. Members whose end it saw do not
 * count, nor do those that it has failed while it was in the majority.
 * Minority: a node that has lost half of the members or more at once says so, for cut_off_timeout.
 */
#include "base/time.h"
#include "sim/scenario/truth.h"

#include <bruit/status.h>

/* Rule L3 of docs/spec/contract.md. */
#define PARTITION (5 * BRUIT_SECOND)

static bool is_judged(const struct br_run *run, uint32_t node)
{
    return run->truth != NULL && br_run_is_member(run, node) && run->truth->nodes[node].is_sound &&
           br_run_has_module(run, node, &bruit_status_module);
}

/* A newcomer also counts those that its peers have lost (rule M12). The truth counts only those that it has met. */
static bool has_only_peers_without_majority(const struct br_run *run, uint32_t node)
{
    bool has_peer = false;
    for (uint32_t i = 0; i < run->count; i++) {
        if (i == node || !br_run_is_member(run, i) || !br_truth_pair(run, node, i)->lists)
            continue;
        if (run->truth->nodes[i].standing == BR_STANDING_MAJORITY)
            return false;
        has_peer = true;
    }
    return has_peer;
}

/* After a partition, a member knows that it has a majority again once enough others have answered its probes. */
static void judge_majority(struct br_run *run, uint32_t node)
{
    if (!is_judged(run, node) || has_only_peers_without_majority(run, node))
        return;
    const struct br_truth_node *truth = &run->truth->nodes[node];
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    bool was_always_whole = truth->standing_since == 0 && !br_truth_is_exposed(run, node);
    if (truth->standing != BR_STANDING_MAJORITY || !run->truth->is_fair ||
        !(was_always_whole || br_truth_has_lasted(run, truth->standing_since, br_truth_two_rounds(run))))
        return;
    br_run_applies(run, &br_check_majority);
    if (!bruit_is_cut_off(engine))
        return;
    struct bruit_reach reach;
    bruit_reach_get(engine, &reach);
    br_run_find_hint(run, &br_check_majority, BR_OUTCOME_WRONG,
                     "n%u says that it is cut off, with %u of %u members, but it is in the majority", (unsigned)node,
                     (unsigned)reach.reached, (unsigned)reach.total);
}

static void look_at_majority(struct br_run *run, void *state)
{
    (void)state;
    for (uint32_t node = 0; node < run->count; node++)
        judge_majority(run, node);
}

/* A doubt of some milliseconds fails requests too, and no look would see it. */
static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    (void)state;
    if (event->type == BRUIT_EVENT_CUT_OFF)
        judge_majority(run, node);
}

const struct br_check br_check_majority = {
    .name = "majority",
    .sentence = "a member of the majority does not say that it is in the minority",
    .on_event = on_event,
    .look = look_at_majority,
};

/* The hosts of members that hang accept connections, so only probes find them, one after the other. */
static bruit_time time_to_notice(const struct br_run *run, uint32_t node)
{
    bool is_partition = run->truth->is_timely;
    for (uint32_t i = 0; i < run->count; i++)
        is_partition &= run->truth->nodes[i].paused_since == BRUIT_NEVER ||
                        br_truth_pair(run, node, i)->path == BRUIT_SIM_PATH_BLOCKED;
    bruit_time slowest_probe = (run->limits.awareness_max + 1) * run->limits.probe_interval;
    return is_partition ? PARTITION : br_run_detection_max(run) + 3 * (bruit_time)run->count * slowest_probe;
}

static void look_at_minority(struct br_run *run, void *state)
{
    bool detects = run->weakest.probe_interval > 0 || run->weakest.detector == BRUIT_DETECTOR_HEARTBEAT;
    (void)state;
    for (uint32_t node = 0; node < run->count && detects; node++) {
        if (!is_judged(run, node) || !br_truth_is_cut_off(run, node))
            continue;
        bruit_time since = br_time_max(run->truth->nodes[node].standing_since, run->truth->nodes[node].sound_since);
        if (!br_truth_has_lasted(run, since, time_to_notice(run, node)))
            continue;
        br_run_applies(run, &br_check_minority);
        if (!bruit_is_cut_off(bruit_sim_engine(run->sim, node)))
            br_run_find_hint(run, &br_check_minority, BR_OUTCOME_STUCK,
                             "n%u has been without a majority since %.1f s, and does not say that it is cut off",
                             (unsigned)node, (double)since / 1e9);
    }
}

const struct br_check br_check_minority = {
    .name = "minority",
    .sentence = "a member that reaches no more than half of the members knows that it is in the minority",
    .is_liveness = true,
    .look = look_at_minority,
};
