/*
 * Answers: no node says "there is none" about a service that is healthy. It may say "I do not know".
 *
 * A node *owes* a service once it has listed it as passing. The debt lasts while the service's process is not exposed
 * (truth.h), so also through an announced restart and through the faults of others. And it lasts while the node is in a
 * minority: it must then refuse the read, and a stale read must still show the instance. That needs both to watch,
 * because otherwise "probes find the lost members one after the other, so a member learns later that it is cut off".
 * A verdict can still come before the node knows of the cut, if the suspicion is older than the cut or if the lost
 * members hang. The debt rests for that time.
 * The debt for a tied service ends with its process, however that ends, but never earlier.
 *
 * A new process owes from its first instant what all nodes of the clusters that it may join owe: any synced member may
 * be its source. The manual's exception is an agent whose "seeds stay silent". So a process that is not synced owes
 * nothing once another has ended or has started alone, since that may have been its source. Nor does one that a fault
 * has made give up. Once it is synced, it owes what all the synced members that it lists do.
 *
 * In a run that is too large for a truth, any fault ends all debts, and a verdict ends those about its subject.
 */
#include "base/time.h"
#include "engine/engine.h"
#include "sim/scenario/checks/hints/offers.h"

#include <bruit/kv.h>
#include <bruit/status.h>

#include <stdlib.h>
#include <string.h>

struct debts {
    bool is_calm;             /* there is no fault now; only for a run without truth */
    bruit_time *suspected_at; /* like `owes`; 0: no suspicion since the subject was last alive. NULL without truth */
    bruit_time suspected_in_hang_at[BR_TRUTH_NODES_MAX]; /* by observer: its last suspicion while a member hung */
    bruit_time rewritten_at[BR_TRUTH_NODES_MAX]; /* by subject: when it must have restored its deleted records */
    bool owes[];              /* by observer, then by subject */
};

static bool *debts_of(const struct br_run *run, struct debts *debts, uint32_t observer)
{
    return debts->owes + (size_t)observer * run->capacity;
}

static bruit_time *suspicion_of(const struct br_run *run, const struct debts *debts, uint32_t observer,
                                uint32_t subject)
{
    return &debts->suspected_at[(size_t)observer * run->capacity + subject];
}

static int begin(struct br_run *run, void **state)
{
    if (!br_scenario_carries(run->scenario, &bruit_service_module))
        return 0;
    size_t pairs = (size_t)run->capacity * run->capacity;
    struct debts *debts = *state = calloc(1, sizeof(struct debts) + pairs * sizeof(bool));
    if (debts == NULL || run->capacity > BR_TRUTH_NODES_MAX)
        return debts == NULL ? BRUIT_ENOMEM : 0;
    debts->suspected_at = calloc(pairs, sizeof(bruit_time));
    return debts->suspected_at == NULL ? BRUIT_ENOMEM : 0;
}

static void end(void *state)
{
    if (state != NULL)
        free(((struct debts *)state)->suspected_at);
}

static bool is_sound(const struct br_run *run, const struct debts *debts, uint32_t node)
{
    if (run->truth != NULL)
        return run->truth->nodes[node].is_sound;
    return debts->is_calm && br_run_is_member(run, node) && !run->nodes[node].is_odd;
}

/* ------------------------------------------------------------------ debts end */

/* Members count differently after an earlier cut. A node believes the verdicts of a neighbour that has a majority. */
static bool has_neighbour_in_majority(const struct br_run *run, uint32_t observer)
{
    for (uint32_t i = 0; i < run->count; i++)
        if (br_truth_runs(run, i) && run->truth->nodes[i].standing == BR_STANDING_MAJORITY &&
            run->truth->nodes[i].side == run->truth->nodes[observer].side)
            return true;
    return false;
}

static bool is_behind_cut(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return run->truth != NULL && br_truth_is_cut_off(run, observer) && run->truth->nodes[observer].watches &&
           run->truth->nodes[subject].watches && !run->nodes[subject].is_odd &&
           br_truth_pair(run, observer, subject)->must_count && br_run_is_member(run, subject) &&
           br_truth_known_since(run, observer, subject) == BRUIT_NEVER &&
           br_truth_pair(run, observer, subject)->path != BRUIT_SIM_PATH_IMPAIRED &&
           !has_neighbour_in_majority(run, observer);
}

/* The records of a node that a member has forgotten "are deleted after a minute or more", even if the node runs. */
static bool is_given_up_on_its_side(const struct br_run *run, uint32_t subject)
{
    bruit_time kept = br_time_add(run->scenario->timeouts.reconnect, 60 * BRUIT_SECOND);
    for (uint32_t i = 0; i < run->count; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, i, subject);
        if (i == subject || !pair->is_erased || pair->lists || !br_truth_runs(run, i) ||
            run->truth->nodes[i].side != run->truth->nodes[subject].side)
            continue;
        if (br_truth_has_lasted(run, pair->lists_since, kept))
            return true;
    }
    return false;
}

/*
 * Whoever has heard of a force-leave and has lost its subject may delete the records "after a minute or more", and the
 * others on its side get that delete. A prune leaves nothing in the list that would show the force-leave.
 */
static bool is_forced_out_on_side(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    for (uint32_t i = 0; i < run->count && run->nodes[subject].forced_out != 0; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, i, subject);
        bool is_neighbour = i != subject && run->truth->nodes[i].side == run->truth->nodes[observer].side;
        if ((i == observer || (is_neighbour && !pair->lists)) &&
            (pair->is_erased || br_truth_is_forced_out(run, i, subject)))
            return true;
    }
    return false;
}

/* cut_off_timeout may end between the heal and the next attempt to meet. The check "minority" holds its length. */
static bool has_timed_out_after_heal(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    return engine != NULL && run->truth->nodes[observer].standing != BR_STANDING_MINORITY &&
           br_truth_known_since(run, observer, subject) == BRUIT_NEVER &&
           bruit_status_is_in_doubt(engine, br_bytes(NULL, 0)) && !bruit_is_cut_off(engine);
}

static bool does_debt_last(const struct br_run *run, const struct debts *debts, uint32_t observer, uint32_t subject)
{
    if (run->truth == NULL)
        return is_sound(run, debts, observer) && is_sound(run, debts, subject) && run->nodes[subject].forced_out == 0;
    const struct br_truth_node *truth = &run->truth->nodes[observer];
    if (!truth->is_sound && truth->paused_since == BRUIT_NEVER)
        return false;
    if (br_run_is_tied(run, subject) && !br_offer_is_established(run, subject))
        return false;
    /* A force-leave may wait out a cut on one side, and so arrive long after its subject was exposed. */
    if (is_forced_out_on_side(run, observer, subject) || br_run_now(run) < debts->rewritten_at[subject] ||
        br_truth_holds_false_crash(run, observer, subject) || has_timed_out_after_heal(run, observer, subject) ||
        br_truth_has_alone_missed_refutation(run, observer, subject))
        return false;
    return is_behind_cut(run, observer, subject) ||
           (!br_truth_is_exposed(run, subject) &&
            (observer == subject || br_truth_pair(run, observer, subject)->path == BRUIT_SIM_PATH_CLEAR ||
             !br_truth_was_silent(run, observer, subject, 1)));
}

static void follow_faults(struct br_run *run, void *state)
{
    struct debts *debts = state;
    if (debts == NULL)
        return;
    debts->is_calm = run->truth == NULL && run->has_fair_network && !run->is_forgeable &&
                     br_run_flaw_of_timers(run) == NULL && br_run_calm_since(run) < br_run_now(run) &&
                     run->misunderstood < br_run_now(run);
    /* The deletes come with the first comparison of stores, which follows the return. */
    for (uint32_t subject = 0; subject < run->count && run->truth != NULL; subject++)
        if (is_given_up_on_its_side(run, subject))
            debts->rewritten_at[subject] = br_run_now(run) + BR_TRUTH_STEADY;
    for (uint32_t observer = 0; observer < run->count; observer++) {
        bool *owes = debts_of(run, state, observer);
        for (uint32_t subject = 0; subject < run->count && br_truth_runs(run, observer); subject++)
            owes[subject] = owes[subject] && does_debt_last(run, state, observer, subject);
    }
}

/*
 * Only the probes find a cut "if the processes of the others hang, since their hosts accept connections". A verdict
 * from that time stands until the member that has woken hears of it.
 */
static bool counts_member_that_hangs(const struct br_run *run, uint32_t observer)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    for (uint32_t i = 0; i < run->count; i++)
        if (br_truth_pair(run, observer, i)->must_count && nodes[i].side == nodes[observer].side &&
            (nodes[i].paused_since != BRUIT_NEVER || br_truth_was_silent(run, i, i, BR_TRUTH_STEADY)))
            return true;
    return false;
}

/* Only the probes find a cut "if the others stand behind TCP proxies that go on accepting connections". */
static bool misses_loss_behind_proxy(const struct br_run *run, uint32_t observer)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    bool has_proxy = false, is_unsuspected = false;
    for (uint32_t i = 0; i < run->count; i++) {
        bool is_lost = br_truth_pair(run, observer, i)->may_count && nodes[i].side != nodes[observer].side;
        has_proxy |= is_lost && nodes[i].has_proxy;
        is_unsuspected |= is_lost && bruit_sim_belief(run->sim, observer, i) == BRUIT_ALIVE;
    }
    return has_proxy && is_unsuspected;
}

/* The check "accuracy" judges the verdict. */
static void on_told(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    if (state == NULL || told->about == BRUIT_SIM_NOBODY)
        return;
    if (run->truth != NULL && told->changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_CLEARED | BRUIT_CHANGE_SUSPECTED))
        *suspicion_of(run, state, node, told->about) = told->member.state == BRUIT_ALIVE ? 0 : br_run_now(run);
    if (run->truth != NULL && told->changes & BRUIT_CHANGE_SUSPECTED && counts_member_that_hangs(run, node))
        ((struct debts *)state)->suspected_in_hang_at[node] = br_run_now(run);
    if (run->truth != NULL || !(told->changes & BRUIT_CHANGE_FAILED))
        return;
    for (uint32_t observer = 0; observer < run->count; observer++)
        debts_of(run, state, observer)[told->about] = false;
}

static void release_unsynced(const struct br_run *run, void *state)
{
    for (uint32_t node = 0; node < run->count; node++)
        if (br_offers_are_read_by(run, node) && !bruit_service_is_synced(bruit_sim_engine(run->sim, node)))
            memset(debts_of(run, state, node), 0, run->capacity * sizeof(bool));
}

static void on_stop(struct br_run *run, void *state, uint32_t node)
{
    (void)node;
    if (state == NULL)
        return;
    follow_faults(run, state);
    release_unsynced(run, state);
}

/* ------------------------------------------------------------------ debts begin */

static bool is_handed_on(const struct br_run *run, uint32_t other, uint32_t subject)
{
    int belief = bruit_sim_belief(run->sim, other, subject);
    return belief == BRUIT_ALIVE || belief == BRUIT_SUSPECT;
}

/* Ends the debts of a new process that this possible source cannot pass on. */
static void narrow_debts(const struct br_run *run, void *state, uint32_t node, uint32_t source)
{
    bool *owes = debts_of(run, state, node), is_reader = br_offers_are_read_by(run, source);
    bool is_in_touch = run->truth == NULL || br_truth_touch_since(run, node, source) != BRUIT_NEVER;
    for (uint32_t subject = 0; subject < run->count; subject++)
        owes[subject] = owes[subject] && (is_behind_cut(run, node, subject) ||
                                          (is_handed_on(run, source, subject) &&
                                           (!is_reader || (is_in_touch && debts_of(run, state, source)[subject]))));
}

/* What its predecessor owed behind a cut is on its disk, and a restart changes no answer. */
static void on_start(struct br_run *run, void *state, uint32_t node)
{
    if (state == NULL)
        return;
    bool *owes = debts_of(run, state, node), has_contact = br_run_has_contact(run, node), has_source = false;
    follow_faults(run, state);
    if (!has_contact)
        release_unsynced(run, state);
    if (run->truth != NULL)
        memset(suspicion_of(run, state, node, 0), 0, run->capacity * sizeof(bruit_time));
    for (uint32_t other = 0; other < run->count && has_contact && !has_source; other++)
        has_source = br_offers_are_read_by(run, other) && br_run_may_be_source(run, node, other);
    for (uint32_t subject = 0; subject < run->count; subject++)
        owes[subject] = subject != node && (is_behind_cut(run, node, subject) ? owes[subject] : has_source);
    for (uint32_t other = 0; other < run->count && has_source; other++)
        if (br_run_may_be_source(run, node, other))
            narrow_debts(run, state, node, other);
}

/* A newcomer that is no minority "does not know the node, and hides" its services, if its source has failed it. */
static bool is_yet_to_meet(const struct br_run *run, uint32_t node, uint32_t source, uint32_t subject)
{
    const bruit_time comparison = 100 * BRUIT_MILLISECOND; /* the source may have met it again meanwhile */
    const struct br_truth_pair *pair = br_truth_pair(run, source, subject);
    bool was_lost = !pair->lists || !br_truth_has_lasted(run, pair->lists_since, comparison);
    return run->truth->nodes[node].standing != BR_STANDING_MINORITY && was_lost &&
           bruit_sim_belief(run->sim, node, subject) < 0;
}

/*
 * One of the synced members that it lists has been its source, so it owes what all of them do. The records of a process
 * that has only just started may have reached the source after the comparison.
 */
static void inherit_debts(const struct br_run *run, void *state, uint32_t node)
{
    for (uint32_t subject = 0; subject < run->count && run->truth != NULL; subject++) {
        uint32_t sources = 0, debtors = 0;
        bool is_unmet = false;
        for (uint32_t other = 0; other < run->count; other++) {
            if (other == node || !br_offers_are_read_by(run, other) ||
                !bruit_service_is_synced(bruit_sim_engine(run->sim, other)) ||
                bruit_sim_belief(run->sim, node, other) < 0)
                continue;
            sources++;
            debtors += !br_run_has_given_up(run, other) && debts_of(run, state, other)[subject] &&
                       (other == subject || is_handed_on(run, other, subject)) &&
                       br_truth_touch_since(run, node, other) != BRUIT_NEVER;
            is_unmet |= is_yet_to_meet(run, node, other, subject);
        }
        debts_of(run, state, node)[subject] |= subject != node && sources > 0 && debtors == sources &&
                                               br_truth_has_lasted(run, run->nodes[subject].started, BR_TRUTH_STEADY) &&
                                               does_debt_last(run, state, node, subject);
        debts_of(run, state, node)[subject] &= !is_unmet;
    }
}

/* ------------------------------------------------------------------ asking */

/* By today's count: after a force-leave, the cut may date from a later loss than the one that began the minority. */
static bool is_before_cut(const struct br_run *run, uint32_t observer, bruit_time time)
{
    uint32_t counted = 1, reached = 1;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, observer, i);
        counted += i != observer && pair->must_count;
        reached += i != observer && pair->must_count && pair->lost_at >= time;
    }
    return time <= run->truth->nodes[observer].standing_since || 2 * reached > counted;
}

/*
 * "A suspicion from before the cut may end first. The suspect's services are then critical until the cut is known."
 * And with probes alone: "Until a member knows of the cut, or suspects enough members for one, it may report the
 * services of those that it has failed as critical."
 */
static bool may_verdict_outrun_cut(const struct br_run *run, const struct debts *debts, uint32_t observer,
                                   uint32_t subject)
{
    if (!is_behind_cut(run, observer, subject) || bruit_is_cut_off(bruit_sim_engine(run->sim, observer)))
        return false;
    bruit_time suspected_at = *suspicion_of(run, debts, observer, subject);
    /* While members hang, no roll call holds a suspicion back. A cut that then takes them away comes after it. */
    bool is_older = suspected_at <= debts->suspected_in_hang_at[observer] || is_before_cut(run, observer, suspected_at);
    return (suspected_at != 0 && is_older) || counts_member_that_hangs(run, observer) ||
           misses_loss_behind_proxy(run, observer);
}

static const char still_unknown[] = "is still unknown, but it runs and is reachable";

/* NULL if the answers are right, otherwise a sentence with the observer and the subject. */
static const char *find_fault(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    char name[BRUIT_NAME_MAX + 1];
    struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    int count = bruit_service_count(engine, br_offer_name(run, subject, name), BRUIT_HEALTH_PASSING);
    const struct bruit_instance *stale = br_offer_find(run, observer, subject);
    /* A process at a new address has to wait until the cluster has failed and forgotten the old one. */
    bruit_time doubt_max = br_run_detection_max(run) + run->limits.gossip_to_the_dead;
    if (count == 0)
        return is_behind_cut(run, observer, subject) ? "has no instance, but it is only out of reach"
                                                     : "has no instance, but it runs and is reachable";
    if (count == BRUIT_EUNREACHABLE && (stale == NULL || stale->last_health != BRUIT_HEALTH_PASSING))
        return "is out of reach, and a stale read does not show it as passing";
    if (count == BRUIT_EBUSY && br_run_now(run) > br_time_add(br_run_still_since(run), doubt_max))
        return still_unknown;
    return NULL;
}

static void ask(struct br_run *run, void *state, uint32_t observer, uint32_t subject)
{
    bool *owes = &debts_of(run, state, observer)[subject];
    const struct bruit_instance *instance = br_offer_find(run, observer, subject);
    if (*owes && observer != subject) /* its own service says nothing about gossip */
        br_run_applies(run, &br_check_answers);
    if (instance != NULL && instance->health == BRUIT_HEALTH_PASSING &&
        bruit_service_is_synced(bruit_sim_engine(run->sim, observer))) {
        /* One that has slept through a leave shows the record of that life, whose delete may still come. */
        bool is_outdated = run->truth != NULL && run->truth->nodes[subject].has_ever_left &&
                           br_truth_pair(run, observer, subject)->may_miss_restart;
        /* Without a truth only the verdict ends a debt, and the grace after it must not begin a new one. */
        is_outdated |= run->truth == NULL && bruit_sim_belief(run->sim, observer, subject) != BRUIT_ALIVE;
        *owes = (*owes || (br_offer_is_established(run, subject) && !is_outdated)) &&
                does_debt_last(run, state, observer, subject);
        return;
    }
    const char *fault =
        *owes && !may_verdict_outrun_cut(run, state, observer, subject) ? find_fault(run, observer, subject) : NULL;
    if (fault == NULL)
        return;
    br_run_find_hint(run, &br_check_answers, fault == still_unknown ? BR_OUTCOME_STUCK : BR_OUTCOME_WRONG,
                   "n%u answers that the service of n%u %s", (unsigned)observer, (unsigned)subject, fault);
    *owes = false;
}

static void ask_node(struct br_run *run, void *state, uint32_t observer)
{
    if (!br_offers_are_read_by(run, observer) || !is_sound(run, state, observer))
        return;
    for (uint32_t subject = 0; subject < run->count; subject++)
        ask(run, state, observer, subject);
}

/* A look each second would miss the wrong answers that begin at a sync or a verdict, and last milliseconds. */
static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    if (state == NULL || (event->type != BRUIT_EVENT_KV_SYNCED && event->type != BRUIT_EVENT_CUT_OFF))
        return;
    follow_faults(run, state);
    if (event->type == BRUIT_EVENT_KV_SYNCED && !br_run_has_given_up(run, node))
        inherit_debts(run, state, node);
    if (event->type == BRUIT_EVENT_KV_SYNCED && br_run_has_given_up(run, node))
        memset(debts_of(run, state, node), 0, run->capacity * sizeof(bool));
    ask_node(run, state, node);
}

static void look(struct br_run *run, void *state)
{
    follow_faults(run, state);
    for (uint32_t node = 0; state != NULL && node < run->count; node++)
        ask_node(run, state, node);
}

const struct br_check br_check_answers = {
    .name = "answers",
    .sentence = "a healthy service is never answered with an empty list, unless the majority has lost it",
    .begin = begin,
    .end = end,
    .on_start = on_start,
    .on_stop = on_stop,
    .on_told = on_told,
    .on_act = follow_faults,
    .on_event = on_event,
    .look = look,
};
