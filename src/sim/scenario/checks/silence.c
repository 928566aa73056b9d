/*
 * When a pause or a cut has lasted long enough to be taken for a failure; see truth.h.
 *
 * A shorter one excuses no verdict. Silences add up unless BR_TRUTH_STEADY lies between them. A path that is neither
 * clear nor blocked, and a node that has another fault besides its pause, are overdue at once.
 */
#include "base/num.h"
#include "base/time.h"
#include "sim/scenario/truth.h"

/* A host may pause for "the window and 0.9 s more, less two round trips". */
#define BEYOND_WINDOW (900 * BRUIT_MILLISECOND)
/* "Two silences of a link count as one if less than a second lies between them". */
#define LINK_TEST_INTERVAL BRUIT_SECOND

bool br_truth_was_silent(const struct br_run *run, uint32_t observer, uint32_t subject, bruit_time duration)
{
    const struct br_silence *silence = &br_truth_pair(run, observer, subject)->silence;
    return br_run_now(run) > silence->due ||
           (silence->overdue_at != BRUIT_NEVER && !br_truth_has_lasted(run, silence->overdue_at, duration));
}

bool br_truth_is_awake(const struct br_run *run, uint32_t node)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    return (truth->is_sound || truth->paused_since != BRUIT_NEVER) && !br_truth_was_silent(run, node, node, 1);
}

/* "It has less time if another member fails or pauses meanwhile, because a roll call waits only for the window." */
static bool may_roll_be_called(const struct br_run *run, uint32_t node)
{
    for (uint32_t other = 0; other < run->count; other++) {
        bruit_time ended = run->nodes[other].last_stopped;
        if (other == node)
            continue;
        if (ended != BRUIT_NEVER && !br_truth_has_lasted(run, ended, 2 * BR_TRUTH_STEADY))
            return true;
        for (uint32_t observer = 0; observer < run->count; observer++)
            if (observer != node && (br_truth_pair(run, observer, other)->silence.due != BRUIT_NEVER ||
                                     br_truth_was_silent(run, observer, other, BR_TRUTH_STEADY)))
                return true;
    }
    return false;
}

/* An examination or a suspicion may be under way when the silence begins. */
static bool may_be_examined(const struct br_run *run, uint32_t node)
{
    bool is_examined = !run->truth->is_lossless || run->truth->has_resets ||
                       !br_truth_has_lasted(run, run->nodes[node].started, BR_TRUTH_STEADY);
    for (uint32_t i = 0; i < run->count && !is_examined; i++)
        is_examined = br_truth_was_silent(run, i, node, BR_TRUTH_STEADY);
    return is_examined;
}

static bruit_time silence_max(const struct br_run *run, uint32_t node)
{
    const struct bruit_config *config = &run->weakest;
    if (config->detector == BRUIT_DETECTOR_HEARTBEAT)
        return config->heartbeat.interval;
    /* The suspicion of its predecessor may be about to end. */
    if (run->truth->nodes[node].is_quiet_restart &&
        !br_truth_has_lasted(run, run->nodes[node].started, BR_TRUTH_STEADY))
        return 0;
    /* "The shortest suspicion should last five rounds of gossip, so that a refutation arrives." */
    bruit_time suspicion = br_num_suspicion_timeout(config->suspicion_mult, 1, config->probe_interval);
    bool does_gossip = config->gossip_interval > 0 && config->retransmit_mult > 1;
    bruit_time by_probes = does_gossip ? br_time_since(5 * config->gossip_interval, suspicion) : 0;
    if (does_gossip && config->watch_window != 0)
        by_probes = br_time_max(by_probes, config->watch_window + config->probe_interval);
    bruit_time window = run->truth->window;
    if (may_be_examined(run, node))
        return br_time_min(by_probes, window) / 2;
    bruit_time beyond = window != BRUIT_NEVER && may_roll_be_called(run, node) ? 0 : BEYOND_WINDOW;
    bruit_time by_watching = br_time_since(2 * br_truth_round_trip_max(run), br_time_add(window, beyond));
    return br_time_min(br_time_min(by_probes, by_watching), run->truth->has_fast_watch ? window : BRUIT_NEVER);
}

/*
 * Without watching, a suspicion may be gossiped in vain while the path is blocked, and its subject never hears of it.
 * So only a cut that is too short to fail a probe is harmless. A paused process finds the suspicion in its socket.
 */
static bruit_time cut_max(const struct br_run *run)
{
    const struct bruit_config *config = &run->weakest;
    if (run->truth->do_all_watch || config->detector == BRUIT_DETECTOR_HEARTBEAT)
        return BRUIT_NEVER;
    return run->truth->is_lossless ? config->probe_timeout / 2 : 0;
}

static void follow_silence(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    struct br_silence *silence = &pair->silence;
    const struct br_run_node *process = &run->nodes[subject];
    bruit_time now = br_run_now(run);
    bool is_paused = run->truth->nodes[subject].paused_since != BRUIT_NEVER;
    bool is_silent = is_paused || pair->path != BRUIT_SIM_PATH_CLEAR;
    bool is_mixed = pair->path == BRUIT_SIM_PATH_IMPAIRED || (is_paused && (process->troubles > 1 || process->is_odd));
    if (is_silent && silence->due == BRUIT_NEVER) {
        bool is_sequel = silence->ended != BRUIT_NEVER && !br_truth_has_lasted(run, silence->ended, BR_TRUTH_STEADY);
        bruit_time gap = now - silence->ended;
        silence->since = !is_sequel ? now : silence->since + (gap < LINK_TEST_INTERVAL ? 0 : gap);
    }
    if (is_silent && now <= silence->due)
        silence->due = br_time_min(silence->due, silence->since + silence_max(run, subject));
    if (pair->path == BRUIT_SIM_PATH_BLOCKED)
        silence->due = br_time_min(silence->due, br_time_add(silence->since, cut_max(run)));
    if (is_mixed)
        silence->due = 0;
    if (is_mixed || now > silence->due)
        silence->overdue_at = now;
    if (!is_silent && silence->due != BRUIT_NEVER) {
        silence->ended = now;
        silence->due = BRUIT_NEVER;
    }
}

/* Unlike a silence on one path, this leaves the subject no way to refute a suspicion. */
static void follow_absence(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    bool is_paused = nodes[subject].paused_since != BRUIT_NEVER && run->nodes[subject].troubles <= 1;
    bool is_away = br_truth_runs(run, subject) && (is_paused || nodes[subject].side != nodes[observer].side);
    pair->away_since = is_away ? br_time_min(pair->away_since, br_run_now(run)) : BRUIT_NEVER;
}

void br_truth_follow_silences(const struct br_run *run)
{
    for (uint32_t observer = 0; observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++) {
            follow_silence(run, observer, subject);
            follow_absence(run, observer, subject);
        }
}
