/*
 * "Cut off" tells the truth.
 *
 * Majority: a node that is in touch with more than half of the members does not say that it is cut off. Members whose
 * end it saw do not count, nor do those that it lost while it was in the majority.
 * Minority: a node that has lost half of the members or more at once says so, for cut_off_timeout. A restart with
 * its disk does not make it notice that anew.
 */
#include "base/time.h"
#include "engine/engine.h"
#include "module/remembered.h"
#include "sim/scenario/truth.h"

#include <bruit/kv.h>
#include <bruit/status.h>

#include <stdlib.h>

#define SOON_AFTER (30 * BRUIT_SECOND)
#define LINKS_REOPEN (100 * BRUIT_MILLISECOND)
/* The manual promises no earlier notice for shorter timers. */
#define DEFAULT_WINDOW (2 * BRUIT_SECOND)

static const struct bruit_engine *judged_engine(const struct br_run *run, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    bool is_judged = br_run_is_member(run, node) && run->truth->nodes[node].is_sound &&
                     bruit_engine_module(engine, &bruit_status_module) != NULL;
    return is_judged ? engine : NULL;
}

/*
 * "A member knows that the cut has ended once it has heard from enough members, at the latest after two rounds of
 * probes."
 */
static bool may_be_recovering(const struct br_run *run, uint32_t node)
{
    bruit_time whole_since = run->truth->nodes[node].whole_since;
    return (whole_since > 0 || br_truth_is_first_key_late(run)) &&
           !br_truth_has_lasted(run, whole_since, br_truth_two_rounds(run));
}

/* A member that has just restarted presumes the others lost, and "tells newcomers that join it about them". */
static bool may_have_joined_a_restart(const struct br_run *run, uint32_t node)
{
    bruit_time first_answers = BRUIT_SECOND + 6 * br_truth_round_trip_max(run);
    if (br_remembered_has_any(bruit_sim_engine(run->sim, node)) ||
        br_truth_has_lasted(run, run->nodes[node].started, first_answers))
        return false;
    for (uint32_t other = 0; other < run->count; other++)
        if (br_truth_runs(run, other) && br_remembered_has_any(bruit_sim_engine(run->sim, other)) &&
            !br_truth_has_lasted(run, run->nodes[other].started, first_answers))
            return true;
    return false;
}

static void judge_majority(struct br_run *run, uint32_t node)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    const struct bruit_engine *engine = judged_engine(run, node);
    if (engine == NULL || truth->standing != BR_STANDING_MAJORITY || may_be_recovering(run, node) ||
        may_have_joined_a_restart(run, node))
        return;
    br_run_applies(run, &br_check_majority);
    if (!bruit_is_cut_off(engine))
        return;
    struct bruit_reach reach;
    bruit_reach_get(engine, &reach);
    br_run_find_hint(run, &br_check_majority, BR_OUTCOME_WRONG,
                "n%u says that it is cut off, with %u of %u members, but it is in the majority",
                (unsigned)node, (unsigned)reach.reached, (unsigned)reach.total);
}

/*
 * A restarted process whose first answer came from a minority was right to say that it is cut off, and the others
 * "count only once they have answered". A cut that begins in this time is still judged, by its event. Who meets them
 * later than a second after its start gets two rounds, but only if a look sees that, which may take another second. On
 * slow links, their answers also need their round trips.
 */
static bool may_await_first_answers(const struct br_run *run, uint32_t node)
{
    bruit_time since = run->truth->nodes[node].standing_since;
    return bruit_sim_starts(run->sim, node) > 1 && br_time_since(run->nodes[node].started, since) < 2 * BRUIT_SECOND &&
           !br_truth_has_lasted(run, since, BRUIT_SECOND + 2 * br_truth_round_trip_max(run));
}

static void look_at_majority(struct br_run *run, void *state)
{
    (void)state;
    for (uint32_t node = 0; run->truth != NULL && node < run->count; node++)
        if (!may_await_first_answers(run, node))
            judge_majority(run, node);
}

/* A cut of some milliseconds fails requests too, and no look would see it. */
static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    (void)state;
    if (run->truth == NULL || event->type != BRUIT_EVENT_CUT_OFF)
        return;
    br_truth_recount(run, node);
    judge_majority(run, node);
}

const struct br_check br_check_majority = {
    .name = "majority",
    .sentence = "a member of the majority is not cut off",
    .on_event = on_event,
    .look = look_at_majority,
};

/* By node. */
struct past {
    bruit_time healed_at;   /* the last of its lines, before a cut took its majority; 0: none was ever broken */
    bruit_time linkless_at; /* when its links last could not open before such a cut */
    uint32_t looks_in_cut;  /* the last ones in a row at which it was cut off, and had failed the lost members */
    bool resumes_cut;       /* its last process ended like that */
};

static int begin_minority(struct br_run *run, void **state)
{
    *state = calloc(run->capacity, sizeof(struct past));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static void note_healing(const struct br_run *run, uint32_t node, bruit_time *healed_at)
{
    for (uint32_t i = 0; i < run->count && run->truth->nodes[node].parted_since == BRUIT_NEVER; i++) {
        bruit_time clear_since = i == node ? 0 : br_truth_pair(run, node, i)->clear_since;
        *healed_at = br_time_max(*healed_at, br_time_min(clear_since, br_run_now(run)));
    }
}

/* Those that list a member at its old address refuse its links. */
static bool waits_for_name(const struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && br_truth_known_since(run, node, i) != BRUIT_NEVER &&
            br_truth_pair(run, i, node)->lists_old_address)
            return true;
    return false;
}

static bool reaches_nobody_that_it_watches(const struct br_run *run, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    for (size_t i = 0; i < 2; i++) {
        uint32_t slot = engine == NULL ? 0 : engine->watch.successors[i];
        uint32_t other = slot == 0 ? BRUIT_SIM_NOBODY : bruit_sim_named(run->sim, br_core_name(&engine->core, slot));
        if (other == BRUIT_SIM_NOBODY || br_truth_pair(run, node, other)->clear_since != BRUIT_NEVER)
            return false;
    }
    return true;
}

static void note_lack_of_links(const struct br_run *run, uint32_t node, bruit_time *linkless_at)
{
    if (run->truth->nodes[node].parted_since == BRUIT_NEVER &&
        (waits_for_name(run, node) || reaches_nobody_that_it_watches(run, node)))
        *linkless_at = br_run_now(run);
}

/* "Among more than 32 members if one on its own side is slow, because the others wait for its roll call." */
static bool has_slow_neighbour(const struct br_run *run, uint32_t node)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    for (uint32_t i = 0; i < run->count && run->count > 32; i++)
        if (i != node && nodes[i].side == nodes[node].side && nodes[i].slow_until > br_run_now(run))
            return true;
    return false;
}

/*
 * A proxy does that for a member that is lost, and so does the kernel of a process that hangs. One that has died on
 * this side has ended the links, which makes a firewall's refusals look like crashes.
 */
static bool accepts_connections(const struct br_run *run, uint32_t node, uint32_t other)
{
    const struct br_truth_node *truth = &run->truth->nodes[other];
    if (truth->side != run->truth->nodes[node].side)
        return truth->has_proxy;
    return truth->paused_since != BRUIT_NEVER || run->nodes[other].proxy_dead_until != 0;
}

static bool is_cut_as_it_wakes(const struct br_truth_node *truth)
{
    return truth->sound_since < truth->cut_since && truth->cut_since - truth->sound_since < LINKS_REOPEN;
}

/* The other side cannot know of a process that has only begun to watch behind the cut. */
static bool has_watched_since(const struct br_run *run, uint32_t node, bruit_time cut_since)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    return truth->watches && (!truth->has_run_unwatched || run->nodes[node].started < cut_since);
}

/*
 * "A minority knows within 5 s that it is cut off, or within 6 s if there was another cut in the last 30 s." That is
 * for the default window. Probes have to fail one member after the other, also "if the others stand behind TCP proxies
 * that go on accepting connections, or do not watch, or if the network loses packets", and "in the first 5 s of a
 * process, or within 0.1 s after it wakes. At a new address, these 5 s begin when the member has its name."
 * "The same goes for a member whose lines to both members that it watches were broken already."
 * "It holds too if the processes of the others hang." If a cut follows the hang, the 5 s begin with the cut.
 */
static bool must_have_noticed(const struct br_run *run, uint32_t node, bruit_time since, const struct past *past)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    bruit_time linked_from = br_time_max(run->nodes[node].started, past->linkless_at);
    bool is_watched = run->truth->is_lossless && !has_slow_neighbour(run, node) &&
                      !br_truth_recovers_from_no_memory(run, node) &&
                      br_time_since(linked_from, truth->cut_since) >= BR_TRUTH_STEADY && !is_cut_as_it_wakes(truth);
    for (uint32_t i = 0; i < run->count; i++)
        if (i == node || br_truth_pair(run, node, i)->must_count)
            is_watched &= has_watched_since(run, i, truth->cut_since) && !accepts_connections(run, node, i);
    bool is_repeated = past->healed_at != 0 && br_time_since(past->healed_at, truth->parted_since) < SOON_AFTER;
    bruit_time window = br_time_max(bruit_sim_engine(run->sim, node)->watch.window, DEFAULT_WINDOW);
    bruit_time soon = 2 * window + (is_repeated ? 2 : 1) * br_time_max(run->limits.probe_interval, BRUIT_SECOND);
    bruit_time late = br_run_detection_max(run) +
                      3 * (bruit_time)run->count * (run->limits.awareness_max + 1) * run->limits.probe_interval;
    if (!is_watched)
        return br_truth_has_lasted(run, since, late);
    return br_truth_has_lasted(run, br_time_max(since, truth->parted_since), soon) ||
           br_truth_has_lasted(run, since, br_time_max(soon, late));
}

/*
 * A cut that moves "has to be noticed anew". A member that wakes in a minority "may bring old word of the lost ones",
 * which misleads only "without watching". A member has returned when its path is clear and it is listed again.
 */
static bruit_time last_return(const struct br_run *run, uint32_t node)
{
    bruit_time last = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        bruit_time sound_since = run->truth->nodes[i].sound_since;
        bool has_woken = sound_since != BRUIT_NEVER && sound_since > run->nodes[i].started &&
                         !run->truth->nodes[node].watches;
        const struct br_truth_pair *pair = br_truth_pair(run, node, i);
        if (i == node || pair->clear_since == BRUIT_NEVER)
            continue;
        bruit_time returned = br_time_max(pair->clear_since, pair->lists ? pair->lists_since : 0);
        last = br_time_max(br_time_max(last, has_woken ? sound_since : 0), returned);
    }
    return last;
}

static bool lists_as_alive_or_failed(const struct br_run *run, uint32_t node, uint32_t about)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_status_member member;
    return engine != NULL && bruit_status_find(engine, bruit_sim_name(run->sim, about), &member) == 0 &&
           (member.status == BRUIT_STATUS_ALIVE || member.status == BRUIT_STATUS_FAILED);
}

/* A force-leave that the node has heard of shrinks its total. That can end a cut, so a further loss is noticed anew. */
static bruit_time last_removal(const struct br_run *run, uint32_t node)
{
    bruit_time last = 0;
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && run->nodes[i].forced_out > last && !br_truth_pair(run, node, i)->must_count &&
            !lists_as_alive_or_failed(run, node, i))
            last = run->nodes[i].forced_out;
    return last;
}

static void note_end_of_cut(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    (void)run;
    if (event->type == BRUIT_EVENT_CUT_OFF)
        ((struct past *)state)[node].looks_in_cut = 0;
}

/* Three looks leave the disk time to take the verdicts. */
static void note_start(struct br_run *run, void *state, uint32_t node)
{
    struct past *past = (struct past *)state + node;
    (void)run;
    past->resumes_cut = past->looks_in_cut > 2;
    past->looks_in_cut = 0;
}

/* The members that the node takes for reached, although they have been beyond the cut since its start. */
static uint32_t count_unheard(const struct br_run *run, uint32_t node, const struct bruit_engine *engine)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        struct bruit_status_member member;
        struct bruit_bytes name = bruit_sim_name(run->sim, i);
        bool is_lost = run->truth->nodes[i].side != run->truth->nodes[node].side &&
                       br_truth_pair(run, node, i)->away_since <= run->nodes[node].started;
        count += is_lost && bruit_status_find(engine, name, &member) == 0 && member.status == BRUIT_STATUS_ALIVE &&
                 !bruit_status_is_out_of_reach(engine, name);
    }
    return count;
}

/* "The restart does not change whether it is cut off." Lost members "count only once they have answered". */
static void judge_restart_in_cut(struct br_run *run, uint32_t node, struct past *past)
{
    const struct bruit_engine *engine = judged_engine(run, node);
    struct bruit_reach reach;
    struct bruit_status_counts counts;
    if (engine == NULL)
        return;
    bruit_reach_get(engine, &reach);
    bruit_status_counts(engine, &counts);
    bool has_failed_the_lost = reach.is_cut_off && 2 * (counts.members - counts.failed - counts.left) <= reach.total;
    past->looks_in_cut = has_failed_the_lost ? past->looks_in_cut + 1 : 0;
    past->resumes_cut &= br_remembered_has_any(engine) && run->truth->nodes[node].watches &&
                         !br_truth_has_lasted(run, run->nodes[node].started, BR_TRUTH_STEADY);
    bool answers_as_majority =
        !reach.is_cut_off && bruit_engine_module(engine, &bruit_kv_module) != NULL && bruit_kv_is_synced(engine);
    uint32_t unheard = past->resumes_cut && answers_as_majority ? count_unheard(run, node, engine) : 0;
    if (unheard > 0 && 2 * reach.reached <= reach.total + 2 * unheard)
        br_run_find_hint(run, &br_check_minority, BR_OUTCOME_STUCK,
                         "n%u has restarted in a cut, and takes %u lost members for reached", (unsigned)node,
                         (unsigned)unheard);
}

/* A minority "keeps them in its list, even beyond reconnect_timeout", and so does one that is yet to notice the cut. */
static void judge_memory_of_the_lost(struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; i < run->count && judged_engine(run, node) != NULL; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, node, i);
        if (pair->must_count && pair->is_erased && !pair->lists)
            br_run_find_hint(run, &br_check_minority, BR_OUTCOME_STUCK,
                             "n%u has no majority, and has forgotten n%u beyond the cut", (unsigned)node, (unsigned)i);
    }
}

static void look_at_minority(struct br_run *run, void *state)
{
    const struct bruit_config *config = &run->weakest;
    struct past *pasts = state;
    if (run->truth == NULL || (config->probe_interval == 0 && config->detector == BRUIT_DETECTOR_SWIM))
        return;
    for (uint32_t node = 0; node < run->count; node++) {
        const struct br_truth_node *truth = &run->truth->nodes[node];
        const struct bruit_engine *engine = judged_engine(run, node);
        bruit_time since = br_time_max(br_time_max(truth->standing_since, truth->sound_since), last_return(run, node));
        since = br_time_max(since, last_removal(run, node));
        since = br_time_max(since, run->held_until); /* a held packet may be an answer from beyond the cut */
        note_healing(run, node, &pasts[node].healed_at);
        note_lack_of_links(run, node, &pasts[node].linkless_at);
        judge_restart_in_cut(run, node, &pasts[node]);
        judge_memory_of_the_lost(run, node);
        if (engine == NULL || !br_truth_is_cut_off(run, node) || !must_have_noticed(run, node, since, &pasts[node]))
            continue;
        br_run_applies(run, &br_check_minority);
        if (!bruit_is_cut_off(engine))
            br_run_find_hint(run, &br_check_minority, BR_OUTCOME_STUCK,
                        "n%u has been without a majority since %.1f s, and does not say that it is cut off",
                        (unsigned)node, (double)since / 1e9);
    }
}

const struct br_check br_check_minority = {
    .name = "minority",
    .sentence = "a member that reaches no more than half of the members knows that it is cut off",
    .is_liveness = true,
    .begin = begin_minority,
    .on_start = note_start,
    .on_event = note_end_of_cut,
    .look = look_at_minority,
};
