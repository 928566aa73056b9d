/*
 * Settings with which no engine can keep the promises of the manual. The checks that rest on them do not judge such a
 * run, and the report says why. Only the scenario decides that, and never what an engine does.
 */
#include "base/bytes.h"
#include "base/num.h"
#include "sim/scenario/truth.h"

/* With a lower threshold of phi, healthy members fail. */
#define THRESHOLD_MIN 4000

bool br_run_do_streams_time_out(const struct br_run *run)
{
    return run->weakest.stream_timeout <= (run->scenario->has_tls ? 4 : 2) * br_truth_round_trip_max(run);
}

const char *br_run_obstacle(const struct br_run *run)
{
    const struct bruit_config *config = &run->weakest;
    if (config->members_max < run->capacity)
        return "\"members_max\" has no room for all nodes";
    if (config->memory_max < br_run_memory_at_rest(run->capacity))
        return "\"memory_max\" is below what a member may need at rest";
    if (config->delegate_max < run->limits.delegate_current || config->delegate_current < run->limits.delegate_min)
        return "the nodes have no version of the application protocol in common, so they refuse each other's syncs";
    if (br_run_do_streams_time_out(run))
        return "a sync takes two round trips, or four with TLS, and \"stream_timeout\" ends it before";
    return NULL;
}

static bool is_phi_too_eager(const struct br_run *run)
{
    const struct bruit_config *config = &run->weakest;
    return config->heartbeat.rule == BRUIT_HEARTBEAT_PHI && config->heartbeat.threshold < THRESHOLD_MIN;
}

/* `deviation_min` and `first_interval` must grow with the interval. */
static bool are_beats_too_rare(const struct br_run *run)
{
    const struct bruit_heartbeat_config *config = &run->weakest.heartbeat;
    bruit_time interval = run->limits.heartbeat.interval;
    return config->rule == BRUIT_HEARTBEAT_PHI && interval > BRUIT_SECOND &&
           (config->deviation_min < interval || config->first_interval < 2 * interval);
}

bool br_truth_do_refutations_arrive(const struct br_run *run)
{
    const struct bruit_config *config = &run->weakest;
    bool has_time = config->gossip_interval > 0 && br_truth_suspicion_min(run, 1) >= 5 * config->gossip_interval;
    return config->retransmit_mult > 1 && (has_time || config->detector != BRUIT_DETECTOR_SWIM);
}

/* Where a round trip takes longer than a probe, the suspicion must last that round trip more. */
static bool is_refutation_too_late(const struct br_run *run)
{
    const struct bruit_config *config = &run->weakest;
    bruit_time trip = br_truth_round_trip_max(run), probe = run->shortest_probe;
    if (run->limits.probe_interval == 0 || trip < probe)
        return false; /* every probe is answered, so there is nothing to refute */
    return !br_truth_do_refutations_arrive(run) ||
           br_num_suspicion_timeout(config->suspicion_mult, 1, probe) < trip + 5 * config->gossip_interval;
}

const char *br_run_flaw_of_timers(const struct br_run *run)
{
    bool do_some_beat = run->limits.detector == BRUIT_DETECTOR_HEARTBEAT;
    if (do_some_beat && are_beats_too_rare(run))
        return "\"heartbeat_deviation_min\" and \"heartbeat_first_interval\" have not grown with the interval";
    if (do_some_beat && is_phi_too_eager(run))
        return "\"heartbeat_threshold\" is below 4000";
    if (run->weakest.detector == BRUIT_DETECTOR_SWIM && is_refutation_too_late(run))
        return "a round trip takes longer than a probe, and gossip has no time to refute";
    return NULL;
}

/* Not all pairs, since the run is large: a node that seals with the key of the one before it is compared with that. */
static bool is_anybody_misunderstood(const struct br_run *run)
{
    uint32_t before = BRUIT_SIM_NOBODY;
    for (uint32_t node = 0; node < run->count; node++) {
        const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
        if (engine == NULL)
            continue;
        bool is_alike = before != BRUIT_SIM_NOBODY &&
                        br_bytes_equal(bruit_key_get(engine, 0), bruit_key_get(bruit_sim_engine(run->sim, before), 0));
        if (is_alike && !br_truth_understand_each_other(run, node, before))
            return true;
        for (uint32_t other = 0; other < run->count && !is_alike; other++)
            if (other != node && !br_truth_understand_each_other(run, node, other))
                return true;
        before = node;
    }
    return false;
}

void br_run_note_misunderstanding(struct br_run *run)
{
    if ((run->scenario->key_count > 0 || run->scenario->node_setting_count > 0) && is_anybody_misunderstood(run))
        run->misunderstood = br_run_now(run);
}
