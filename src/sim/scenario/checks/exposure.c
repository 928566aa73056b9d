/* Who may rightly be declared failed, and until when; a part of the truth (truth.h). */
#include "base/num.h"
#include "base/time.h"
#include "sim/scenario/checks/hints/ends.h"

#include <bruit/status.h>

/* "Timers that leave gossip no time for that fail healthy members." */
static bool has_time_to_refute(const struct br_run *run)
{
    const struct bruit_config *config = &run->weakest;
    return config->detector != BRUIT_DETECTOR_SWIM ||
           (config->gossip_interval > 0 &&
            br_num_suspicion_timeout(config->suspicion_mult, 1, config->probe_interval) >=
                5 * config->gossip_interval);
}

/* "So may a retransmit_mult of 1, with which a refutation can be sent only once." */
bool br_truth_do_refutations_arrive(const struct br_run *run)
{
    return run->weakest.retransmit_mult > 1 && has_time_to_refute(run);
}

/*
 * "A member that is itself too slow may miss the refutation." That excuses the verdicts and force-leaves that it
 * holds, and no others: its mere suspicions are refuted.
 */
bool br_truth_has_missed_refutation(const struct br_run *run, uint32_t accuser, uint32_t subject)
{
    return br_run_now(run) < run->truth->nodes[accuser].slow_until && !run->nodes[accuser].is_silenced &&
           (!br_truth_pair(run, accuser, subject)->lists || br_truth_is_forced_out(run, accuser, subject) ||
            !br_truth_do_refutations_arrive(run));
}

/* Among so few others, a miss is too rare to excuse. */
#define FEW_MEMBERS 3

static bool get_in_view(const struct br_run *run, uint32_t observer, uint32_t subject, struct bruit_member *out)
{
    bruit_node node = bruit_sim_find(run->sim, observer, subject);
    return bruit_member_get(bruit_sim_engine(run->sim, observer), node, out) == 0;
}

/* "Gossip may miss a member with the refutation." "One that does not watch asks nobody." All others must have it. */
bool br_truth_has_alone_missed_refutation(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct bruit_member failed, member;
    uint32_t informed = 0;
    if (run->truth->nodes[observer].watches || !get_in_view(run, observer, subject, &failed) ||
        failed.state != BRUIT_DEAD)
        return false;
    for (uint32_t i = 0; i < run->count; i++) {
        if (i == observer || !br_run_is_member(run, i))
            continue;
        if (!get_in_view(run, i, subject, &member) || member.incarnation <= failed.incarnation)
            return false;
        informed++;
    }
    return informed > FEW_MEMBERS;
}

/* "A broken line between two parts of the network fails nobody, as long as other members reach both." Two must. */
static bool is_bridged(const struct br_run *run, uint32_t a, uint32_t b)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    uint32_t bridges = 0;
    if (!nodes[a].watches || !nodes[b].watches || !nodes[a].is_sound || !br_truth_do_refutations_arrive(run))
        return false;
    for (uint32_t i = 0; i < run->count; i++) {
        if (i == a || i == b)
            continue;
        bridges += nodes[i].watches && br_run_is_member(run, i) && br_truth_known_since(run, a, i) != BRUIT_NEVER &&
                   br_truth_known_since(run, i, b) != BRUIT_NEVER;
    }
    return bridges >= 2;
}

/* Its proxy dies. "If a firewall rejects the member's own traffic just then, it takes the others for crashed." */
static bool is_shown_false_crash(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return run->nodes[observer].proxy_dead_until >= br_run_now(run) && run->truth->nodes[observer].has_proxy &&
           br_truth_pair(run, observer, subject)->path != BRUIT_SIM_PATH_CLEAR && has_firewall(run);
}

/* The verdict outlasts the fault of the proxy. */
bool br_truth_holds_false_crash(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct bruit_status_member member;
    if (run->nodes[observer].proxy_dead_until == 0 || !has_firewall(run))
        return false;
    return is_shown_false_crash(run, observer, subject) ||
           (bruit_status_find(bruit_sim_engine(run->sim, observer), bruit_sim_name(run->sim, subject), &member) == 0 &&
            member.status == BRUIT_STATUS_FAILED && member.cause == BRUIT_CAUSE_CRASHED);
}

static bool has_word_on(const struct br_run *run, uint32_t accuser, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, accuser, subject);
    return accuser != subject && br_truth_runs(run, accuser) && (pair->may_count || pair->lists) &&
           !run->nodes[accuser].is_silenced;
}

static bool is_in_distant_minority(const struct br_run *run, uint32_t accuser, uint32_t subject)
{
    const struct br_truth_node *truth = &run->truth->nodes[accuser];
    return truth->is_sound && truth->standing == BR_STANDING_MINORITY &&
           !br_truth_is_machine_in_reach(run, accuser, subject);
}

/*
 * After which time the accuser may fail the subject; BRUIT_NEVER if it may not. A minority reaches nobody whom it could
 * mislead.
 */
static bruit_time may_accuse_from(const struct br_run *run, uint32_t accuser, uint32_t subject)
{
    const struct br_truth_node *truth = &run->truth->nodes[accuser];
    const struct br_truth_pair *pair = br_truth_pair(run, accuser, subject);
    if (!has_word_on(run, accuser, subject))
        return BRUIT_NEVER;
    if (truth->paused_since != BRUIT_NEVER)
        return BRUIT_NEVER; /* see does_sleeper_accuse() */
    if (br_truth_has_missed_refutation(run, accuser, subject) || pair->lists_old_address ||
        is_shown_false_crash(run, accuser, subject))
        return 0;
    /* A pause may continue the silence of a cut that has ended. */
    if (pair->path == BRUIT_SIM_PATH_CLEAR && pair->silence.due < br_truth_pair(run, subject, subject)->silence.due)
        return pair->silence.due;
    if (pair->path == BRUIT_SIM_PATH_CLEAR || (pair->lists && is_bridged(run, accuser, subject)) ||
        is_in_distant_minority(run, accuser, subject))
        return BRUIT_NEVER;
    return truth->is_sound ? pair->silence.due : 0;
}

/* A paused node keeps what it was about to say, and says it when it wakes. */
static bool does_sleeper_accuse(const struct br_run *run, uint32_t accuser, uint32_t subject)
{
    const struct br_truth_node *of_subject = &run->truth->nodes[subject];
    struct br_truth_pair *pair = br_truth_pair(run, accuser, subject);
    bruit_time paused_since = run->truth->nodes[accuser].paused_since;
    if (paused_since == BRUIT_NEVER) {
        bool accuses = pair->accuses_on_waking && br_truth_runs(run, accuser);
        pair->accuses_on_waking = false;
        return accuses;
    }
    bool is_overdue = br_truth_pair(run, accuser, accuser)->silence.due <= br_run_now(run);
    pair->accuses_on_waking |=
        has_word_on(run, accuser, subject) &&
        (of_subject->exposed_until > paused_since || (of_subject->doubted_until > paused_since && is_overdue));
    return false;
}

/*
 * "Without watching, a minority gossips its verdicts. When the cut ends, the last of them may reach the majority, and
 * fail a member there until it refutes." One that watches may have gossiped suspicions before it knew of the cut.
 */
static bool does_accusation_arrive(const struct br_run *run, uint32_t accuser, uint32_t subject)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    struct br_truth_pair *pair = br_truth_pair(run, accuser, subject);
    bool did_accuse = pair->accuses_from_afar;
    pair->accuses_from_afar = false;
    if (pair->path != BRUIT_SIM_PATH_CLEAR && has_word_on(run, accuser, subject) &&
        is_in_distant_minority(run, accuser, subject))
        for (uint32_t i = 0; i < run->count; i++)
            pair->accuses_from_afar |=
                nodes[i].side == nodes[accuser].side && (!nodes[i].watches || !has_time_to_refute(run));
    return did_accuse && !pair->accuses_from_afar && br_truth_was_silent(run, accuser, subject, 1);
}

/*
 * The suspicion "is longer in a larger cluster", so the member that lists the fewest has the shortest. It also outlasts
 * a window that all have set.
 */
static bruit_time shortest_suspicion(const struct br_run *run, uint32_t node)
{
    const struct bruit_config *config = &run->weakest;
    size_t members = run->count;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct bruit_engine *engine = bruit_sim_engine(run->sim, i);
        if (i != node && engine != NULL && bruit_member_alive_count(engine) < members)
            members = bruit_member_alive_count(engine);
    }
    bruit_time shortest = br_num_suspicion_timeout(config->suspicion_mult, (uint32_t)members, config->probe_interval);
    return br_time_max(shortest, config->watch_window);
}

/* "If the new process comes within the suspicion, the others notice no change." */
static void follow_suspicion(const struct br_run *run, uint32_t node)
{
    struct br_truth_node *truth = &run->truth->nodes[node];
    if (run->nodes[node].has_announced)
        truth->suspicion = br_time_min(truth->suspicion, shortest_suspicion(run, node));
    else
        truth->suspicion = BRUIT_NEVER;
}

/* Each member measures a suspicion on its own clock. */
void br_truth_clock_jumped(struct br_run *run, bruit_time ahead)
{
    for (uint32_t i = 0; run->truth != NULL && i < run->count; i++)
        if (run->truth->nodes[i].suspicion != BRUIT_NEVER)
            run->truth->nodes[i].suspicion = br_time_since(ahead, run->truth->nodes[i].suspicion);
}

bool br_truth_has_announcement_reached(const struct br_run *run, uint32_t observer, uint32_t node)
{
    bruit_time announced = br_time_since(BRUIT_RESTART_LEAD, run->nodes[node].stopped);
    const struct br_truth_pair *pair = br_truth_pair(run, node, observer);
    return observer != node && pair->lists && !pair->lists_old_address &&
           br_time_max(pair->clear_since, run->truth->nodes[observer].sound_since) <= announced;
}

/* "An announcement that reaches nobody who watches may have no effect", because only witnesses repeat it. */
static bool was_announcement_heard(const struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; i < run->count; i++)
        if (run->truth->nodes[i].watches && br_truth_has_announcement_reached(run, i, node))
            return true;
    return false;
}

bool br_truth_is_in_quiet_restart(const struct br_run *run, uint32_t node)
{
    const struct br_run_node *process = &run->nodes[node];
    const struct br_truth_node *truth = &run->truth->nodes[node];
    if (!process->has_announced || !truth->watches || process->well_since == BRUIT_NEVER)
        return false;
    return br_truth_runs(run, node) || (process->has_ended_in_order && was_announcement_heard(run, node) &&
                                        !br_truth_has_lasted(run, process->stopped, truth->suspicion));
}

void br_truth_expose(const struct br_run *run, uint32_t node)
{
    struct br_truth_node *truth = &run->truth->nodes[node];
    truth->exposed_until = truth->doubted_until = br_run_now(run) + run->truth->memory;
}

/* A silence may end just before an update, so its memory begins a little later. */
static void follow_bridges(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    bool is_silent = pair->silence.due != BRUIT_NEVER || br_truth_was_silent(run, observer, subject, 1);
    if (is_silent && !(pair->lists && is_bridged(run, observer, subject)))
        pair->unbridged_until = br_run_now(run) + BRUIT_SECOND + run->truth->memory;
}

void br_truth_update_exposure(const struct br_run *run, uint32_t node)
{
    struct br_truth_node *truth = &run->truth->nodes[node];
    bruit_time now = br_run_now(run), from = BRUIT_NEVER;
    follow_suspicion(run, node);
    bool is_well = br_truth_is_awake(run, node) && br_run_is_member(run, node);
    bool is_exposed = !is_well && bruit_sim_starts(run->sim, node) > 0 && !br_truth_is_in_quiet_restart(run, node);
    is_exposed = is_exposed || (run->nodes[node].forced_out != 0 && run->nodes[node].forced_out >= now);
    if (is_exposed || now > truth->exposed_from)
        br_truth_expose(run, node);
    for (uint32_t i = 0; i < run->count; i++) {
        follow_bridges(run, i, node);
        bool accuses = does_sleeper_accuse(run, i, node);
        accuses |= does_accusation_arrive(run, i, node);
        from = br_time_min(from, accuses ? 0 : may_accuse_from(run, i, node));
    }
    if (from != BRUIT_NEVER)
        truth->accused_at = now;
    truth->exposed_from = from = br_time_min(from, br_truth_pair(run, node, node)->silence.due);
    if (!br_truth_runs(run, node) && br_truth_is_in_quiet_restart(run, node)) /* which may end between two updates */
        truth->exposed_from = br_time_min(from, run->nodes[node].stopped + truth->suspicion);
    if (from != BRUIT_NEVER)
        truth->doubted_until = now + run->truth->memory;
    if (from == 0 || now > from)
        br_truth_expose(run, node);
}
