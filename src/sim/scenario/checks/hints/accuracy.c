/*
 * Accuracy (Chandra and Toueg 1996): a healthy node is not declared dead, during the faults of others too.
 *
 * No detector is accurate in every network, so a verdict is right while its subject is *exposed* (truth.h): it is not
 * sound, or a node that may speak for a majority has trouble to reach it, or a node that is too slow has failed it, or
 * one of these was so a suspicion ago. A minority exposes nobody while the cut lasts, and one that watches not at its
 * end either. Neither do a short pause or cut (silence.c), broken lines that two members bridge, or an announced
 * restart whose successor comes in time. An observer whose own path to the subject has a longer fault may believe what
 * it likes, unless two members bridge that fault.
 *
 * A run that is too large for a truth is judged only while nothing at all has been wrong for a long time.
 */
#include "base/time.h"
#include "engine/engine.h"
#include "sim/scenario/truth.h"

#include <bruit/status.h>

#include <stdlib.h>

struct arrivals {
    bruit_time known_since[BR_TRUTH_NODES_MAX]; /* all have known the present process of the node; or BRUIT_NEVER */
};

static int begin(struct br_run *run, void **state)
{
    struct arrivals *arrivals = *state = malloc(sizeof *arrivals);
    (void)run;
    for (size_t i = 0; arrivals != NULL && i < BR_TRUTH_NODES_MAX; i++)
        arrivals->known_since[i] = BRUIT_NEVER;
    return arrivals == NULL ? BRUIT_ENOMEM : 0;
}

/* Old news has expired by then, and the last accused member has refuted. */
static bruit_time memory_of_trouble(const struct br_run *run)
{
    return 2 * br_run_suspicion_max(run) + run->limits.gossip_to_the_dead + 2 * run->limits.push_pull_interval +
           30 * BRUIT_SECOND;
}

static bool is_long_calm(const struct br_run *run)
{
    bruit_time calm = br_time_max(br_run_calm_since(run), run->misunderstood);
    return br_truth_is_fair(run) && !run->has_short_window && br_truth_has_lasted(run, calm, memory_of_trouble(run));
}

static bool is_owed_without_truth(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    bruit_time started = br_time_max(run->nodes[observer].started, run->nodes[subject].started);
    return br_run_is_member(run, subject) && !run->nodes[subject].is_odd && !run->nodes[observer].is_odd &&
           br_truth_has_lasted(run, started, memory_of_trouble(run)) && is_long_calm(run);
}

/* An announcement goes only to listed addresses, so it misses a member that has moved and still waits for its name. */
static bool could_hear_of_end(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    bruit_time ended = run->nodes[subject].last_stopped;
    bool is_recent = !br_truth_runs(run, subject) ||
                     (ended != BRUIT_NEVER && ended >= run->nodes[observer].started &&
                      !br_truth_has_lasted(run, run->nodes[subject].started, BR_TRUTH_STEADY));
    for (uint32_t i = 0; i < run->count && is_recent; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, i, observer);
        if (i != observer && (i == subject || br_truth_runs(run, i)) && pair->lists && !pair->lists_old_address &&
            (pair->lists_since <= ended || !br_truth_runs(run, subject)))
            return true;
    }
    return !is_recent || !run->nodes[observer].has_moved;
}

static bool had_no_way_to(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return br_truth_was_silent(run, observer, subject, run->truth->memory) &&
           br_run_now(run) < br_truth_pair(run, observer, subject)->unbridged_until;
}

/* Whether nothing but its own restart has exposed the member lately. */
static bool has_only_restarted(const struct br_run *run, uint32_t node)
{
    const struct br_truth *truth = run->truth;
    bruit_time disturbed = br_time_max(br_run_calm_since(run), truth->nodes[node].accused_at);
    return br_run_is_member(run, node) && truth->nodes[node].is_sound && truth->is_lossless &&
           run->limits.detector == BRUIT_DETECTOR_SWIM && br_truth_do_refutations_arrive(run) &&
           (disturbed == 0 || br_truth_has_lasted(run, disturbed, truth->memory));
}

static bool does_know_process(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    const struct bruit_engine *own = bruit_sim_engine(run->sim, subject);
    struct bruit_member member, self;
    return br_truth_known_since(run, observer, subject) != BRUIT_NEVER &&
           bruit_member_get(engine, bruit_sim_find(run->sim, observer, subject), &member) == 0 &&
           bruit_member_get(own, bruit_member_self(own), &self) == 0 && member.state == BRUIT_ALIVE &&
           member.incarnation == self.incarnation && member.life == self.life;
}

/* Suspicions and verdicts about the old process have ended when all know the new one, and gossip has run out. */
static bool has_outlived_restart(const struct br_run *run, const struct arrivals *arrivals, uint32_t node)
{
    bruit_time since = arrivals->known_since[node];
    return since >= run->nodes[node].started && has_only_restarted(run, node) &&
           br_truth_has_lasted(run, since, BR_TRUTH_STEADY + 25 * run->limits.gossip_interval);
}

static void follow_arrival(const struct br_run *run, struct arrivals *arrivals, uint32_t node)
{
    bruit_time *since = &arrivals->known_since[node];
    if (has_outlived_restart(run, arrivals, node))
        return; /* a suspicion from now on is a new one, and must be refuted */
    bool is_known = br_truth_is_exposed(run, node) && has_only_restarted(run, node);
    for (uint32_t i = 0; i < run->count && is_known; i++)
        is_known = i == node || !br_truth_runs(run, i) || does_know_process(run, i, node);
    if (!is_known)
        *since = BRUIT_NEVER;
    else if (*since == BRUIT_NEVER || *since < run->nodes[node].started)
        *since = br_run_now(run);
}

static bool is_owed(const struct br_run *run, const struct arrivals *arrivals, uint32_t observer, uint32_t subject)
{
    return observer != subject && run->truth->nodes[observer].is_sound &&
           (!br_truth_is_exposed(run, subject) || has_outlived_restart(run, arrivals, subject)) &&
           !had_no_way_to(run, observer, subject) &&
           could_hear_of_end(run, observer, subject);
}

/* "Any other restart is a failure and a join", however late the observer hears of it. causes.c judges the cause. */
static bool is_news_of_restart(const struct br_run *run, uint32_t observer, const struct br_told_change *told)
{
    return run->truth != NULL && br_truth_pair(run, observer, told->about)->may_miss_restart &&
           (told->member.state <= BRUIT_SUSPECT || told->member.cause == BRUIT_CAUSE_RESTARTED);
}

/* A paused process reads true verdicts from its socket when it wakes, also about a successor that it has not met. */
static bool is_news_from_pause(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return run->truth != NULL && br_truth_pair(run, observer, subject)->may_miss_restart &&
           br_truth_was_silent(run, observer, observer, BRUIT_SECOND);
}

/* "If a round trip takes longer, the refusal comes too late", so a minority takes an announced restart for lost. */
static bool is_refusal_late(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    return run->nodes[subject].has_announced && !br_truth_runs(run, subject) && bruit_is_cut_off(engine) &&
           br_truth_round_trip_max(run) > engine->watch.window_min / 4;
}

static void on_told(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    if (!(told->changes & BRUIT_CHANGE_FAILED) || told->about == BRUIT_SIM_NOBODY ||
        !(run->truth != NULL ? is_owed(run, state, node, told->about)
                             : is_owed_without_truth(run, node, told->about)) ||
        is_news_of_restart(run, node, told) || is_news_from_pause(run, node, told->about) ||
        (run->truth != NULL &&
         (is_refusal_late(run, node, told->about) || br_truth_has_alone_missed_refutation(run, node, told->about))))
        return;
    bool has_announced = run->nodes[told->about].has_announced ||
                         (run->truth != NULL && run->truth->nodes[told->about].is_quiet_restart);
    br_run_find_hint(run, &br_check_accuracy, BR_OUTCOME_WRONG, "n%u was told that n%u failed, which %s",
                     (unsigned)node, (unsigned)told->about,
                     has_announced ? "announced its restart and was not late" : "runs, and which no majority has lost");
}

static void look(struct br_run *run, void *state)
{
    for (uint32_t node = 0; run->truth != NULL && node < run->count; node++)
        follow_arrival(run, state, node);
    if (run->truth == NULL && is_long_calm(run))
        br_run_applies(run, &br_check_accuracy);
    for (uint32_t observer = 0; run->truth != NULL && observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++)
            if (br_truth_pair(run, observer, subject)->lists && is_owed(run, state, observer, subject)) {
                br_run_applies(run, &br_check_accuracy);
                return;
            }
}

const struct br_check br_check_accuracy = {
    .name = "accuracy",
    .sentence = "a member that runs is not declared dead, unless a majority has lost it",
    .begin = begin,
    .on_told = on_told,
    .look = look,
};
