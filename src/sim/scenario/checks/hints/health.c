/*
 * The health of a service follows its process.
 *
 * Outage: once a node has failed a member that is gone (truth.h), and the grace is over, the service does not pass
 * there. If the process has ended, a critical service stays so, also for stale reads, until a new process has
 * published it. A tied service has no grace. A service that a cut has taken out of rotation does not pass again while
 * its member stays beyond that cut.
 * Renewal: a node that lists a running member and has the same records shows its service as passing. And a node that
 * starts while a member is away for a restart keeps that member's service in rotation if all the others do.
 */
#include "base/num.h"
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"
#include "sim/scenario/checks/hints/offers.h"
#include "sim/scenario/checks/values.h"

#include <bruit/kv.h>
#include <bruit/status.h>

#include <stdlib.h>

/* For the round trip that tells a node which process it is talking to, also if gossip has to bring that news. */
#define RENEWAL_MAX (5 * BRUIT_SECOND)
/* The wait for a member's records ends "after 3 s at the latest". */
#define RECORDS_WAIT_MAX (3 * BRUIT_SECOND)
#define JUST_PAUSED (30 * BRUIT_SECOND)

/* ------------------------------------------------------------------ outage */

/* By observer and subject. */
struct shown {
    bool was_critical;    /* the service of the ended process */
    bruit_time hidden_at; /* when its member was last out of reach beyond a cut; 0: never */
};

static int begin_outage(struct br_run *run, void **state)
{
    if (run->truth == NULL || !br_scenario_carries(run->scenario, &bruit_service_module))
        return 0;
    *state = calloc((size_t)run->capacity * run->capacity, sizeof(struct shown));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

/*
 * "By default the grace is as long as the shortest suspicion", which grows with the members that a node knows, or
 * "twice a -watch-window that you have set".
 */
static bruit_time grace_among(const struct br_run *run, const struct bruit_config *config, uint32_t members)
{
    if (run->scenario->timeouts.service_grace != BRUIT_SERVICE_GRACE_DEFAULT)
        return run->scenario->timeouts.service_grace;
    return br_time_max(br_num_suspicion_timeout(config->suspicion_mult, members, config->probe_interval),
                       2 * config->watch_window);
}

static bool shows_crash(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct bruit_status_member member;
    return br_truth_runs(run, observer) &&
           bruit_status_find(bruit_sim_engine(run->sim, observer), bruit_sim_name(run->sim, subject), &member) == 0 &&
           (member.cause == BRUIT_CAUSE_CRASHED || member.cause == BRUIT_CAUSE_RESTARTED);
}

/*
 * Only "after a crash, and after an announced restart that takes longer than the suspicion", do services keep their
 * state. "An agent with heartbeats or -watch=off gets no grace".
 */
static bruit_time grace_of(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    bool has_crashed = shows_crash(run, observer, subject);
    /* A node that shares the grace of another keeps the cause under which it has listed the subject before. */
    for (uint32_t other = 0; other < run->count && !br_truth_pair(run, observer, subject)->is_witness; other++)
        has_crashed |= shows_crash(run, other, subject);
    /* An observer that has not got to know the last process goes by the announcement of an earlier one. */
    const struct br_truth_node *truth = &run->truth->nodes[subject];
    bool has_announced = br_truth_pair(run, observer, subject)->is_witness
                             ? run->nodes[subject].has_announced && truth->watches
                             : run->nodes[subject].has_announced || truth->has_ever_announced;
    if (br_run_is_tied(run, subject) || !(has_crashed || has_announced))
        return 0;
    return grace_among(run, &run->limits, run->count);
}

/* The timers of a node that is slow, or whose clock stands, run late. One that is paused tells nobody of its grace. */
static bruit_time grace_shared_since(const struct br_run *run, uint32_t node, uint32_t subject)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    bool can_share = br_truth_runs(run, node) && truth->paused_since == BRUIT_NEVER;
    return br_time_max(br_truth_pair(run, node, subject)->lists_since, can_share ? truth->sound_since : 0);
}

/* Since when the observer has known another member without a break, or BRUIT_NEVER. */
static bruit_time in_company_since(const struct br_run *run, uint32_t observer)
{
    bruit_time since = BRUIT_NEVER;
    for (uint32_t other = 0; other < run->count; other++)
        if (other != observer)
            since = br_time_min(since, br_truth_known_since(run, observer, other));
    return since;
}

/* A newcomer that has not seen the end may share the grace of the last one that has, and its time on the way. */
static bruit_time end_known_since(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    bruit_time since = br_time_max(pair->lists_since, run->truth->nodes[observer].sound_since);
    bruit_time travel = br_truth_round_trip_now(run);
    if (pair->is_witness || br_run_is_tied(run, subject))
        return since;
    /* A delay on the way from another member holds the rest of its grace up. */
    for (uint32_t other = 0; other < run->count; other++) {
        const struct br_truth_pair *path = br_truth_pair(run, observer, other);
        if (other != observer && br_truth_runs(run, other) && path->path == BRUIT_SIM_PATH_IMPAIRED)
            travel = br_time_max(travel, br_run_delay_max(run));
    }
    /* Its first company may have been another newcomer, so it is new until its store is synced. */
    bruit_time arrived_at = br_time_max(in_company_since(run, observer), run->nodes[observer].synced_at);
    bruit_time new_until = br_time_add(arrived_at, grace_of(run, observer, subject) + 2 * travel);
    for (uint32_t other = 0; other < run->count; other++) {
        const struct br_truth_pair *theirs = br_truth_pair(run, other, subject);
        if (other != observer && other != subject && !theirs->lists && theirs->lists_since <= new_until)
            since = br_time_max(since, br_time_add(grace_shared_since(run, other, subject), travel));
    }
    return since;
}

static void judge_outage(struct br_run *run, bool *was_critical, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    const struct bruit_instance *instance = br_offer_find(run, observer, subject);
    bruit_time known_since = end_known_since(run, observer, subject);
    bool is_due = !pair->lists && br_truth_has_lasted(run, known_since, grace_of(run, observer, subject));
    bool passes = instance != NULL && instance->health == BRUIT_HEALTH_PASSING;
    bool passes_stale = instance != NULL && instance->last_health == BRUIT_HEALTH_PASSING;
    if (is_due || *was_critical)
        br_run_applies(run, &br_check_outage);
    if (passes && is_due)
        br_run_find_hint(run, &br_check_outage, *was_critical ? BR_OUTCOME_WRONG : BR_OUTCOME_STUCK,
                       "at n%u the service of n%u passes, which is gone and is known to be", (unsigned)observer,
                       (unsigned)subject);
    else if (*was_critical && (passes || (passes_stale && br_truth_saw_end(run, observer, subject))))
        br_run_find_hint(run, &br_check_outage, BR_OUTCOME_WRONG,
                         "at n%u the service of n%u passes again%s, but its process has ended", (unsigned)observer,
                         (unsigned)subject, passes ? "" : " for stale reads");
    /* A record that is still on its way from a listed member was never critical. */
    bool is_awaited = instance == NULL && pair->lists && !*was_critical;
    *was_critical = br_truth_is_sure_of_end(run, observer, subject) && !passes_stale && !is_awaited;
}

/* After a verdict, a member that has slept "may bring old word of the lost ones". So this judges the time before. */
static void judge_hidden(struct br_run *run, bruit_time *hidden_at, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    struct bruit_bytes name = bruit_sim_name(run->sim, subject);
    if (!pair->lists || pair->away_since == BRUIT_NEVER || pair->clear_since != BRUIT_NEVER)
        return;
    const struct bruit_instance *instance = br_offer_find(run, observer, subject);
    bruit_time lost_since = br_time_max(br_time_max(pair->away_since, pair->lists_since), run->nodes[observer].started);
    if (instance == NULL || lost_since < run->held_until) /* a held packet may be an answer, or a new process */
        return;
    /* An answer to a roll call shows only at the end of that call, which takes up to a window. */
    if (instance->health == BRUIT_HEALTH_PASSING && br_time_add(lost_since, run->truth->window_max) < *hidden_at)
        br_run_find_hint(run, &br_check_outage, BR_OUTCOME_WRONG,
                         "at n%u the service of n%u passes again, which is still beyond the cut", (unsigned)observer,
                         (unsigned)subject);
    else if (bruit_is_cut_off(engine) && bruit_status_is_out_of_reach(engine, name))
        *hidden_at = br_run_now(run);
}

static void look_at_outages(struct br_run *run, void *state)
{
    for (uint32_t observer = 0; state != NULL && observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++) {
            struct shown *shown = (struct shown *)state + (size_t)observer * run->capacity + subject;
            shown->was_critical &= br_truth_pair(run, observer, subject)->is_witness && !br_truth_runs(run, subject);
            if (!br_offers_are_read_by(run, observer) || !run->truth->nodes[observer].is_sound ||
                run->nodes[subject].is_odd || bruit_sim_starts(run->sim, subject) == 0)
                continue;
            if (br_truth_gone_since(run, observer, subject) != BRUIT_NEVER)
                judge_outage(run, &shown->was_critical, observer, subject);
            judge_hidden(run, &shown->hidden_at, observer, subject);
        }
}

const struct br_check br_check_outage = {
    .name = "outage",
    .sentence = "the service of a member that is gone turns critical, and stays so if it has ended",
    .begin = begin_outage,
    .look = look_at_outages,
};

/* ------------------------------------------------------------------ renewal */

struct renewals {
    bruit_time synced_at[BR_TRUTH_NODES_MAX]; /* when a process last said so; one that starts alone never does */
    /* By observer and subject: since when the observer has had all that it needs and shows the service as critical. */
    bruit_time late_since[];
};

static int begin_renewal(struct br_run *run, void **state)
{
    if (run->truth == NULL || !br_scenario_carries(run->scenario, &bruit_service_module))
        return 0;
    *state = calloc(1, sizeof(struct renewals) + (size_t)run->capacity * run->capacity * sizeof(bruit_time));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static void note_sync(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    struct renewals *renewals = state;
    if (renewals != NULL && event->type == BRUIT_EVENT_KV_SYNCED)
        renewals->synced_at[node] = br_run_now(run);
}

static uint64_t root_of(const struct br_run *run, uint32_t node)
{
    struct bruit_kv_stat stat;
    return bruit_kv_stat(bruit_sim_engine(run->sim, node), &stat) == 0 ? stat.root : 0;
}

static bool has_all_it_needs(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct bruit_member member;
    struct bruit_addr addr = bruit_sim_addr(run->sim, subject);
    struct bruit_status_member listed;
    if (run->nodes[subject].forced_out != 0 &&
        bruit_status_find(bruit_sim_engine(run->sim, observer), bruit_sim_name(run->sim, subject), &listed) != 0)
        return false; /* it is pruned here, and has yet to refute that */
    return bruit_member_get(bruit_sim_engine(run->sim, observer), bruit_sim_find(run->sim, observer, subject),
                            &member) == 0 &&
           br_addr_equal(&member.addr, &addr) && br_offer_passes(run, subject, subject) &&
           root_of(run, observer) == root_of(run, subject) && bruit_kv_is_synced(bruit_sim_engine(run->sim, observer));
}

/*
 * "Each reader applies its own grace". A newcomer knows no members that have failed before, so its may be shorter.
 * "It ends early if the member is forgotten", which each reader does at a tick of its own.
 */
static bool is_own_grace_over(const struct br_run *run, uint32_t observer, const struct br_truth_pair *keeper)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    bruit_time grace = grace_among(run, &engine->core.config, (uint32_t)bruit_member_count(engine));
    grace = br_time_min(grace, reconnect_timeout_of(run, observer));
    return !keeper->lists && br_truth_has_lasted(run, keeper->lists_since, grace);
}

/* "A reader that has been paused in the 30 s before its verdict passes a grace on to newcomers only less" its pause. */
static bool passes_on_less(const struct br_run *run, uint32_t keeper, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, keeper, subject);
    bruit_time woke_at = br_truth_pair(run, keeper, keeper)->silence.ended;
    return !pair->lists && woke_at <= pair->lists_since && pair->lists_since - woke_at < JUST_PAUSED;
}

/*
 * Whether the observer has started during the subject's restart, among nodes that all let its service pass, and has the
 * same records as one of them. Older releases neither pass a grace on nor take one over.
 */
static bool is_kept_by_the_others(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    uint32_t keepers = 0;
    if (br_truth_runs(run, subject) || !run->nodes[subject].has_announced || !run->truth->is_lossless ||
        run->nodes[subject].forced_out > run->nodes[subject].stopped ||
        !br_offers_are_read_by(run, observer) || run->nodes[observer].started < run->nodes[subject].stopped ||
        !bruit_service_is_synced(bruit_sim_engine(run->sim, observer)) ||
        br_scenario_release(run->scenario, observer) != BR_RELEASE_CURRENT)
        return false;
    /* While an agent is cut off, "a list of all instances has the others as critical". */
    if (bruit_is_cut_off(bruit_sim_engine(run->sim, observer)))
        return false;
    /* Only a member that slept or was cut off keeps a service this long, and the newcomer may know better. */
    if (br_truth_has_lasted(run, run->nodes[subject].stopped, 2 * run->truth->memory))
        return false;
    /* Later it may have seen the failure itself, and earlier than the others, so that its grace ends first. */
    const struct bruit_config *config = &bruit_sim_engine(run->sim, observer)->core.config;
    bruit_time suspicion = config->suspicion_mult * config->probe_interval, ended = run->nodes[observer].last_stopped;
    if (br_truth_has_lasted(run, run->nodes[observer].started, suspicion))
        return false;
    if (ended != BRUIT_NEVER && ended > br_time_add(run->nodes[subject].stopped, suspicion)) /* or its predecessor */
        return false;
    for (uint32_t other = 0; other < run->count; other++) {
        if (other == observer || !br_truth_runs(run, other))
            continue;
        if (!br_offers_are_read_by(run, other) || run->nodes[other].is_odd ||
            br_truth_known_since(run, observer, other) == BRUIT_NEVER || !br_offer_passes(run, other, subject) ||
            br_truth_touch_since(run, observer, other) > run->nodes[observer].started + BRUIT_SECOND ||
            is_own_grace_over(run, observer, br_truth_pair(run, other, subject)) || passes_on_less(run, other, subject))
            return false;
        keepers += br_scenario_release(run->scenario, other) == BR_RELEASE_CURRENT &&
                   root_of(run, other) == root_of(run, observer);
    }
    return keepers > 0;
}

/* "The services of a new node wait in the same way at an agent that gets their records before the node's join." */
static bool may_await_records(const struct br_run *run, const struct renewals *renewals, uint32_t observer,
                              uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    return pair->lists && pair->lists_since > renewals->synced_at[observer] &&
           !br_truth_has_lasted(run, pair->lists_since, RECORDS_WAIT_MAX);
}

static void judge_newcomer(struct br_run *run, bruit_time *late_since, uint32_t observer, uint32_t subject)
{
    br_run_applies(run, &br_check_renewal);
    if (br_offer_passes(run, observer, subject))
        *late_since = 0;
    else if (*late_since == 0)
        *late_since = br_run_now(run);
    else if (br_truth_has_lasted(run, *late_since, BRUIT_SECOND))
        br_run_find_hint(run, &br_check_renewal, BR_OUTCOME_WRONG,
                       "n%u has started while n%u restarts, and alone denies its service", (unsigned)observer,
                       (unsigned)subject);
}

/* Behind a broken line, the first process of a member is owed too: no record of it can be that of an earlier one. */
static bruit_time listed_since(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    const struct br_truth_node *nodes = run->truth->nodes;
    bruit_time since = br_truth_known_since(run, observer, subject);
    if (since != BRUIT_NEVER || !pair->lists || nodes[observer].side != nodes[subject].side ||
        bruit_sim_starts(run->sim, subject) > 1 || br_run_is_tied(run, subject) || pair->lists_old_address ||
        nodes[observer].standing != BR_STANDING_MAJORITY || nodes[subject].standing != BR_STANDING_MAJORITY)
        return since;
    bruit_time in_majority_since = br_time_max(nodes[observer].standing_since, nodes[subject].standing_since);
    return br_time_max(br_time_max(pair->lists_since, in_majority_since),
                       br_time_max(nodes[observer].sound_since, nodes[subject].sound_since));
}

static void judge_renewal(struct br_run *run, struct renewals *renewals, uint32_t observer, uint32_t subject)
{
    bruit_time since = listed_since(run, observer, subject);
    bruit_time *late_since = &renewals->late_since[(size_t)observer * run->capacity + subject];
    if (is_kept_by_the_others(run, observer, subject) && !may_await_records(run, renewals, observer, subject)) {
        judge_newcomer(run, late_since, observer, subject);
        return;
    }
    bool is_owed = observer != subject && br_offers_are_read_by(run, observer) &&
                   br_offers_are_read_by(run, subject) && since != BRUIT_NEVER;
    bruit_time limit = RENEWAL_MAX + 2 * run->limits.probe_interval;
    if (is_owed && br_truth_has_lasted(run, since, limit))
        br_run_applies(run, &br_check_renewal);
    if (!is_owed || br_offer_passes(run, observer, subject) || !has_all_it_needs(run, observer, subject)) {
        *late_since = 0;
    } else if (*late_since == 0 || *late_since < since) {
        *late_since = br_run_now(run);
    } else if (br_truth_has_lasted(run, *late_since, limit)) {
        br_run_find_hint(run, &br_check_renewal, BR_OUTCOME_STUCK,
                    "n%u lists n%u and has had its records for %.0f s, but its healthy service does not pass there",
                    (unsigned)observer, (unsigned)subject, (double)(br_run_now(run) - *late_since) / 1e9);
        *late_since = 0;
    }
}

static void look_at_renewals(struct br_run *run, void *state)
{
    for (uint32_t observer = 0; state != NULL && observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++)
            judge_renewal(run, state, observer, subject);
}

const struct br_check br_check_renewal = {
    .name = "renewal",
    .sentence = "the service of a member that is back passes within seconds",
    .is_liveness = true,
    .begin = begin_renewal,
    .on_event = note_sync,
    .look = look_at_renewals,
};
