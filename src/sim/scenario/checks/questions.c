/* Answers the questions that checks ask of the truth of a run; see truth.h. */
#include "base/num.h"
#include "base/time.h"
#include "sim/scenario/truth.h"

#include <bruit/kv.h>

/* An examination waits a quarter of the window for a connection, but "150 ms with -watch=fast". */
#define DIAL_TIME_FAST (150 * BRUIT_MILLISECOND)
/* "The window is at least six round trips." */
#define WINDOW_ROUND_TRIPS 6

bruit_time br_truth_touch_since(const struct br_run *run, uint32_t a, uint32_t b)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    return br_time_max(br_truth_pair(run, a, b)->clear_since,
                       br_time_max(nodes[a].sound_since, nodes[b].sound_since));
}

bruit_time br_truth_known_since(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    if (!pair->lists || pair->lists_old_address)
        return BRUIT_NEVER;
    return br_time_max(pair->lists_since, br_truth_touch_since(run, observer, subject));
}

bruit_time br_truth_at_peace_since(const struct br_run *run, uint32_t observer)
{
    bruit_time since = run->truth->nodes[observer].sound_since;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, observer, i);
        if (i != observer)
            since = br_time_max(since, pair->lists ? br_truth_known_since(run, observer, i) : pair->lists_since);
    }
    return since;
}

/* "If packet loss has just broken the links of a process, no kernel closes them, and its crash is silence". */
static bool was_link_closed(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    for (uint32_t i = 0; i < run->count; i++)
        if (br_truth_pair(run, i, subject)->was_linked &&
            (i == observer || br_truth_pair(run, i, observer)->path == BRUIT_SIM_PATH_CLEAR))
            return true;
    return false;
}

/* The first dials of a link get one second. On slower links a member may go without links for some more. */
static bool do_links_open_at_once(const struct br_run *run)
{
    return run->truth->is_lossless && br_truth_round_trip_max(run) < BRUIT_SECOND;
}

static bool has_two_probes_answered(const struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && br_truth_has_lasted(run, br_truth_known_since(run, node, i), br_truth_two_rounds(run)))
            return true;
    return false;
}

/* What every window must have grown to by now, even if its member has measured only the fastest links; or 0. */
static bruit_time grown_window(const struct br_run *run)
{
    const struct br_scenario *scenario = run->scenario;
    const struct bruit_config *config = &run->weakest;
    if (!run->truth->is_lossless || run->had_faster_links || br_truth_round_trip_max(run) >= config->probe_interval)
        return 0;
    for (uint32_t i = 0; i < run->count; i++)
        if (br_run_is_member(run, i) && !has_two_probes_answered(run, i))
            return 0;
    bruit_time trip =
        br_time_min(scenario->config.link.latency, scenario->has_across ? scenario->across.latency : BRUIT_NEVER);
    return br_time_min(br_time_mul(trip, 2 * WINDOW_ROUND_TRIPS),
                       br_num_suspicion_timeout(config->suspicion_mult, 1, config->probe_interval));
}

/* "If a round trip takes longer, the refusal comes too late, and every crash is silence." */
bool br_truth_does_dial_end_in_time(const struct br_run *run)
{
    bruit_time window = run->truth->window, round_trip = br_truth_round_trip_max(run);
    return round_trip < br_time_max(window / 4, br_time_min(window / 2, DIAL_TIME_FAST)) ||
           round_trip < grown_window(run) / 4;
}

/* The news of a crash is gossip, so it is not repeated when a cut ends. The cut may have ended all links already. */
bool br_truth_is_beyond_watchers(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    bool has_other_side = false;
    for (uint32_t i = 0; i < run->count; i++) {
        bool was_linked = br_truth_pair(run, i, subject)->was_linked;
        if (was_linked && nodes[i].side == nodes[observer].side)
            return false;
        has_other_side |= nodes[i].side != nodes[observer].side && (was_linked || br_run_is_member(run, i));
    }
    return has_other_side;
}

bool br_truth_saw_end(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_run_node *process = &run->nodes[subject];
    const struct br_truth_node *nodes = run->truth->nodes;
    if (br_run_is_member(run, subject) || !br_truth_pair(run, observer, subject)->is_witness)
        return false;
    bool is_orderly = br_truth_runs(run, subject) || process->has_ended_in_order;
    bool do_both_watch = nodes[observer].watches && nodes[subject].watches;
    if (process->has_left)
        return is_orderly;
    if (process->has_announced)
        return is_orderly && do_both_watch;
    return do_both_watch && !nodes[subject].has_proxy && nodes[subject].is_crash_alone &&
           !br_truth_pair(run, observer, subject)->was_beyond_watchers && nodes[subject].is_refusal_in_time &&
           (do_links_open_at_once(run) || was_link_closed(run, observer, subject));
}

bool br_truth_is_sure_of_end(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    return br_truth_saw_end(run, observer, subject) || (pair->is_witness && !pair->may_count);
}

bruit_time br_truth_gone_since(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_node *truth = &run->truth->nodes[observer];
    if (!br_truth_runs(run, subject))
        return run->nodes[subject].stopped;
    if (truth->standing != BR_STANDING_MAJORITY || run->nodes[subject].is_odd)
        return BRUIT_NEVER;
    return br_time_max(br_truth_pair(run, observer, subject)->away_since, truth->standing_since);
}

bool br_truth_is_past_retention(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    const struct br_timeouts *timeouts = &run->scenario->timeouts;
    bruit_time kept = run->nodes[subject].has_left ? timeouts->tombstone : timeouts->reconnect;
    return !pair->lists && br_truth_has_lasted(run, pair->lists_since, kept);
}

bool br_truth_is_cut_off(const struct br_run *run, uint32_t node)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    bruit_time timeout = run->scenario->timeouts.cut_off;
    bruit_time surely_lasts = timeout - timeout / 15; /* the timeout counts from a verdict, which may be an early one */
    return truth->standing == BR_STANDING_MINORITY &&
           !br_truth_has_lasted(run, br_time_min(truth->cut_since, truth->said_cut_at),
                                br_time_since(truth->cut_lead, surely_lasts));
}

/* An agent is synced "after 30 s, with a warning, if its seeds stay silent". Only a fault or an end silences them. */
bool br_run_has_given_up(const struct br_run *run, uint32_t node)
{
    struct bruit_kv_stat stat;
    return br_run_still_since(run) > run->nodes[node].started &&
           bruit_kv_stat(bruit_sim_engine(run->sim, node), &stat) == 0 && stat.has_given_up;
}

bool br_truth_is_exposed(const struct br_run *run, uint32_t node)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    return br_run_now(run) < truth->exposed_until || br_run_now(run) > truth->exposed_from;
}

/* Probes that have failed slow the next ones down, by up to awareness_max intervals. */
bruit_time br_truth_two_rounds(const struct br_run *run)
{
    return (2 * (bruit_time)run->count + run->limits.awareness_max) * run->limits.probe_interval;
}

static bruit_time trip_max(const struct bruit_sim_link *link)
{
    return link->latency + link->spread + link->jitter + (link->reorder > 0 ? link->reorder_delay : 0);
}

bruit_time br_truth_round_trip_max(const struct br_run *run)
{
    const struct br_scenario *scenario = run->scenario;
    return 2 * br_time_max(trip_max(&scenario->config.link), scenario->has_across ? trip_max(&scenario->across) : 0);
}

bruit_time br_truth_round_trip_now(const struct br_run *run)
{
    return br_time_max(br_truth_round_trip_max(run), 2 * br_time_max(trip_max(&run->link), trip_max(&run->across)));
}

bool br_truth_recovers_from_no_memory(const struct br_run *run, uint32_t node)
{
    return br_truth_has_lacked_memory(run, node) && run->truth->nodes[node].slow_until > br_run_now(run);
}

bool br_truth_is_first_key_late(const struct br_run *run)
{
    return run->tls != NULL && 5 * br_truth_round_trip_max(run) > run->truth->window;
}

bool br_truth_is_window_too_short(const struct br_run *run)
{
    return br_truth_round_trip_max(run) >= run->truth->window;
}
