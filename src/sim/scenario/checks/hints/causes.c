/*
 * Causes: the status and the cause that `bruit members` and `bruit why` show are true.
 *
 * To a node that was in touch with it (truth.h), a process is *left* after a leave and *failed* after anything else. A
 * crash is known as such within seconds, unless "the network loses packets, or the watchers of a member end together
 * with it".
 *
 * Each failure has a cause from the table in docs/concepts/membership.md. What that row says must have happened to the
 * member since the observer last knew it to be well.
 */
#include "base/time.h"
#include "codec/addr.h"
#include "sim/scenario/checks/hints/ends.h"

#include <bruit/status.h>

#include <stdlib.h>
#include <string.h>

/* "After a crash, all this takes a few round trips": the end of the link, the examination, and that of a witness. */
#define ROUND_TRIPS 6
/* On top of them a watcher waits for ICMP and witnesses. It takes longer beside another fault, and so does gossip. */
#define WATCHER_WAITS BRUIT_SECOND
#define GOSSIP_WAITS (3 * BRUIT_SECOND)

/* What may have happened to a member. */
enum fact {
    ENDED = 1,        /* no process ran */
    STARTED = 2,      /* a new one began */
    HUNG = 4,         /* its process was paused, while its host ran */
    CUT_OFF = 8,      /* some node had no way to its host */
    PROXY_DEAD = 16,  /* which "looks like a crash and is none" */
    HALF_HEARD = 32,  /* a slow node, a proxy or a bad path may have let a part of the evidence through */
    UNWATCHED = 64,   /* probes alone may have found it */
    USURPED = 128,    /* another process has had its last address */
    ANYTHING = 255,   /* the observer has not known it to be well */
};

/* ------------------------------------------------------------------ what has happened */

/*
 * The state has two tables by observer and subject: the life that the observer knew at the last look or action, and
 * bits of enum fact. A node's entry for itself is the life of its last process.
 */
static int begin(struct br_run *run, void **state)
{
    if (run->truth == NULL)
        return 0;
    size_t pairs = (size_t)run->capacity * run->capacity;
    uint32_t *lives = *state = calloc(pairs, sizeof *lives + 1);
    if (lives == NULL)
        return BRUIT_ENOMEM;
    memset(lives + pairs, ANYTHING, pairs);
    return 0;
}

static uint32_t *life_of(const struct br_run *run, void *state, uint32_t observer, uint32_t subject)
{
    return (uint32_t *)state + (size_t)observer * run->capacity + subject;
}

static uint8_t *facts_of(const struct br_run *run, void *state, uint32_t observer, uint32_t subject)
{
    return (uint8_t *)life_of(run, state, run->capacity, 0) + (size_t)observer * run->capacity + subject;
}

#define PROMPT_ACK (100 * BRUIT_MILLISECOND)
#define REAP_INTERVAL (15 * BRUIT_SECOND)

/* The end of any process may begin a roll call, which dials those whose acks are late. That needs slow links. */
static bool may_have_called_roll(const struct br_run *run, bruit_time cut_at)
{
    for (uint32_t i = 0; i < run->count && br_truth_round_trip_now(run) > PROMPT_ACK; i++)
        if (run->nodes[i].last_stopped <= cut_at && cut_at - run->nodes[i].last_stopped < BR_TRUTH_STEADY)
            return true;
    return false;
}

/* A probe that has failed, or a link that was reset, opens a connection for a cut to fall into. */
static bool may_have_doubted(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_silence *silence = &br_truth_pair(run, observer, subject)->silence;
    return run->truth->has_resets || (silence->due != BRUIT_NEVER && may_have_called_roll(run, silence->since)) ||
           (silence->ended != BRUIT_NEVER && !br_truth_has_lasted(run, silence->ended, BR_TRUTH_STEADY));
}

/* Any node may be the one that gives the verdict, so the paths and faults of all count. */
static uint8_t present_facts(const struct br_run *run, uint32_t subject)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    unsigned facts = br_truth_runs(run, subject) ? 0 : ENDED;
    facts |= run->nodes[subject].proxy_dead_until >= br_run_now(run) ? PROXY_DEAD : 0;
    bool are_links_good = run->truth->is_lossless && br_truth_does_dial_end_in_time(run);
    facts |= nodes[subject].has_proxy || !are_links_good ? HALF_HEARD : 0;
    for (uint32_t i = 0; i < run->count; i++) {
        enum bruit_sim_path path = i == subject ? BRUIT_SIM_PATH_CLEAR : br_truth_pair(run, i, subject)->path;
        bool is_paused = nodes[i].paused_since != BRUIT_NEVER;
        if (!br_truth_runs(run, i))
            continue;
        struct bruit_addr addr = bruit_sim_addr(run->sim, i);
        facts |= i != subject && br_addr_equal(&addr, &nodes[subject].addr) ? USURPED : 0;
        facts |= i == subject && is_paused ? HUNG : 0;
        facts |= path == BRUIT_SIM_PATH_BLOCKED ? CUT_OFF : 0;
        /* "If a firewall rejects the member's own traffic just then, it takes the others for crashed". */
        if (path != BRUIT_SIM_PATH_CLEAR && run->nodes[i].proxy_dead_until >= br_run_now(run) && has_firewall(run))
            facts |= PROXY_DEAD;
        facts |= path == BRUIT_SIM_PATH_IMPAIRED || (!nodes[i].is_sound && !is_paused) ? HALF_HEARD : 0;
        facts |= path == BRUIT_SIM_PATH_BLOCKED && may_have_doubted(run, i, subject) ? HALF_HEARD : 0;
        facts |= nodes[i].watches ? 0 : UNWATCHED;
    }
    return (uint8_t)facts;
}

/* An event that has found no memory is told at the next reaping, however short the timers of the detector are. */
static bool may_have_untold_events(const struct br_run *run, uint32_t node)
{
    return br_truth_has_lacked_memory(run, node) &&
           br_run_now(run) < br_time_add(run->truth->nodes[node].slow_until, REAP_INTERVAL);
}

static void follow_facts(struct br_run *run, void *state)
{
    for (uint32_t subject = 0; state != NULL && subject < run->count; subject++) {
        uint8_t present = present_facts(run, subject);
        for (uint32_t observer = 0; observer < run->count; observer++) {
            if (br_truth_runs(run, observer))
                *life_of(run, state, observer, subject) = life_in_view(run, observer, subject);
            uint8_t *facts = facts_of(run, state, observer, subject);
            /* A verdict has the cause of its suspicion, which may outlast the fault. */
            bool is_well = br_run_is_member(run, subject) && br_truth_pair(run, observer, subject)->is_witness &&
                           bruit_sim_belief(run->sim, observer, subject) != BRUIT_SUSPECT &&
                           !may_have_untold_events(run, observer);
            *facts = (uint8_t)((is_well ? 0 : *facts) | present);
        }
    }
}

static void on_stop(struct br_run *run, void *state, uint32_t node)
{
    for (uint32_t i = 0; state != NULL && i < run->count; i++)
        *facts_of(run, state, i, node) |= ENDED;
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    for (uint32_t i = 0; state != NULL && i < run->count; i++) {
        *facts_of(run, state, i, node) |= STARTED;
        *facts_of(run, state, node, i) = ANYTHING;
    }
}

/* ------------------------------------------------------------------ the cause of a failure */

/*
 * "In a program that turns stream_pings off, a process that hangs is silent too." And "where a round trip takes more
 * than 0.2 s with the profile lan, a process that hangs may be silent instead of stalled".
 */
static bool can_probe_see_hang(const struct br_run *run)
{
    bruit_time left = br_time_since(run->limits.probe_timeout, run->weakest.probe_interval);
    return run->weakest.stream_pings && br_truth_round_trip_now(run) <= left / 5 * 2;
}

/* NULL if these facts can give that cause, otherwise why not. */
static const char *refute(const struct br_run *run, enum bruit_cause cause, uint8_t facts)
{
    if (cause != BRUIT_CAUSE_SILENT && run->truth->window == BRUIT_NEVER)
        return "nobody watches";
    switch (cause) {
    case BRUIT_CAUSE_CRASHED: return facts & (ENDED | PROXY_DEAD) ? NULL : "its process has not ended";
    case BRUIT_CAUSE_RESTARTED: return facts & STARTED ? NULL : "no other process has its name";
    case BRUIT_CAUSE_STALLED:
        /*
         * "An address that another process has taken looks like a hung process from outside", and "so does a cut that
         * begins between the opening of a connection and its answer". Only an earlier doubt opens one.
         */
        return facts & (HUNG | HALF_HEARD | USURPED) || (facts & CUT_OFF && facts & STARTED)
                   ? NULL
                   : "its process has not hung";
    case BRUIT_CAUSE_UNREACHABLE:
        return facts & (CUT_OFF | ENDED | HALF_HEARD) ? NULL : "its host has accepted connections all the time";
    case BRUIT_CAUSE_SILENT:
        return facts == HUNG && can_probe_see_hang(run) ? "it hangs, and all watch" : NULL;
    case BRUIT_CAUSE_NONE: break;
    }
    return "each failure has a cause";
}

static void judge_cause(struct br_run *run, void *state, uint32_t observer, uint32_t subject,
                        enum bruit_cause cause)
{
    if (subject == BRUIT_SIM_NOBODY || !is_judged(run, observer, subject) ||
        *facts_of(run, state, observer, subject) == ANYTHING)
        return;
    br_run_applies(run, &br_check_causes);
    const char *objection = refute(run, cause, *facts_of(run, state, observer, subject));
    if (objection != NULL)
        br_run_find_hint(run, &br_check_causes, BR_OUTCOME_WRONG,
                         "n%u reports that n%u failed with the cause \"%s\", but %s", (unsigned)observer,
                         (unsigned)subject, bruit_cause_text(cause), objection);
}

static void on_told(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    if (told->changes & BRUIT_CHANGE_FAILED && told->member.state == BRUIT_DEAD)
        judge_cause(run, state, node, told->about, told->member.cause);
}

/* Only the event shows the cause `restarted`, because the member has joined again by now. */
static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    struct bruit_status_member member;
    if (bruit_status_event(event, &member) == 0 && event->changes == BRUIT_MEMBER_FAILED)
        judge_cause(run, state, node, bruit_sim_named(run->sim, member.name), member.cause);
}

/* ------------------------------------------------------------------ how a process has ended */

/* Without rounds of gossip, news travels only with probes. */
static bool does_gossip_reach_all(const struct br_run *run)
{
    return run->truth->is_lossless && run->weakest.gossip_interval > 0;
}

static bool were_several_out_of_reach(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    bruit_time ended = run->nodes[subject].stopped;
    uint32_t out_of_reach = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, observer, i);
        if (i != observer && i != subject)
            out_of_reach += (pair->lists ? br_truth_known_since(run, observer, i) : pair->lists_since) > ended;
    }
    return out_of_reach >= 2;
}

/*
 * Gossip can miss somebody "if packets are lost, if a round tells fewer than two members, or if several members are out
 * of reach". The goodbye then comes later, as the answer to a suspicion.
 */
static bool must_hear_goodbye_at_once(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return does_gossip_reach_all(run) && run->weakest.gossip_nodes >= 2 && run->weakest.retransmit_mult >= 2 &&
           !were_several_out_of_reach(run, observer, subject);
}

/* A member that does not watch only gossips its goodbye. If that has reached nobody, nobody can answer a suspicion. */
static bool has_goodbye_gone_astray(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    for (uint32_t i = 0; i < run->count; i++) {
        struct bruit_status_member member;
        if (i != subject && br_truth_runs(run, i) &&
            bruit_status_find(bruit_sim_engine(run->sim, i), bruit_sim_name(run->sim, subject), &member) == 0 &&
            member.status == BRUIT_STATUS_LEFT)
            return false;
    }
    return !run->truth->nodes[subject].watches && were_several_out_of_reach(run, observer, subject);
}

/* A process that falls silent just after its start may not have refuted the leave of an earlier life yet. */
static bool has_fallen_silent_early(const struct br_run *run, uint32_t node, uint32_t about)
{
    bruit_time silent_since =
        br_truth_runs(run, about) ? br_truth_pair(run, node, about)->away_since : run->nodes[about].stopped;
    silent_since = br_time_min(silent_since, run->truth->nodes[about].paused_since);
    return br_time_since(run->nodes[about].started, silent_since) < GOSSIP_WAITS;
}

/*
 * The leave of an earlier life is no excuse at a node that knows the present one, if all tell lives apart. It must have
 * known it before: the news of a successor may bring the event of that leave, just ahead of the join.
 */
static bool knows_life_that_stays(const struct br_run *run, void *state, uint32_t node, uint32_t about)
{
    uint32_t life = *life_of(run, state, about, about);
    return !run->nodes[about].has_left && life != 0 && *life_of(run, state, node, about) == life &&
           life_in_view(run, node, about) == life && !(present_facts(run, about) & UNWATCHED) &&
           !run->truth->nodes[about].has_run_unwatched && !has_fallen_silent_early(run, node, about);
}

/* An event that found no memory is told later. If the member is back by then, its join follows. */
static bool lists_as_left(const struct br_run *run, uint32_t node, uint32_t about)
{
    struct bruit_status_member member;
    return bruit_status_find(bruit_sim_engine(run->sim, node), bruit_sim_name(run->sim, about), &member) != 0 ||
           member.status >= BRUIT_STATUS_LEFT;
}

static void judge_change(struct br_run *run, void *state, uint32_t node, uint32_t about, uint32_t change)
{
    if (!is_judged(run, node, about))
        return;
    if (change == BRUIT_MEMBER_LEAVE && run->nodes[about].forced_out == 0 &&
        (!run->truth->nodes[about].has_ever_left ||
         (knows_life_that_stays(run, state, node, about) && lists_as_left(run, node, about))))
        br_run_find_hint(run, &br_check_causes, BR_OUTCOME_WRONG,
                         "n%u reports that n%u left, which that process never did", (unsigned)node, (unsigned)about);
    if (change == BRUIT_MEMBER_FAILED && run->nodes[about].has_left && !br_truth_runs(run, about) &&
        br_truth_saw_end(run, node, about) && !has_goodbye_gone_astray(run, node, about))
        br_run_find_hint(run, &br_check_causes, BR_OUTCOME_WRONG,
                         "n%u reports that n%u failed, although it saw it leave", (unsigned)node, (unsigned)about);
}

static bruit_time time_to_learn(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    bool is_watcher = br_truth_pair(run, observer, subject)->was_linked && !run->nodes[subject].has_left;
    bool is_calm = br_run_calm_since(run) <= run->nodes[subject].stopped;
    bruit_time waits = is_watcher && is_calm ? WATCHER_WAITS : GOSSIP_WAITS;
    /* "If no witness answers, the watcher waits a quarter of the window." */
    for (uint32_t i = 0; i < run->count && run->truth->window_max / 2 > waits; i++)
        if (i != subject && (!is_calm || !br_truth_runs(run, i) || br_truth_pair(run, observer, i)->lists_old_address))
            waits = run->truth->window_max / 2;
    return ROUND_TRIPS * br_truth_round_trip_max(run) + waits;
}

/* NULL if the status is right, otherwise what really happened. */
static const char *contradict(const struct br_run *run, uint32_t observer, uint32_t subject,
                              const struct bruit_status_member *member)
{
    const struct br_run_node *process = &run->nodes[subject];
    bool is_seen = br_truth_saw_end(run, observer, subject) && does_gossip_reach_all(run) &&
                   br_truth_has_lasted(run, process->stopped, time_to_learn(run, observer, subject));
    if (process->has_left) {
        bool is_due = is_seen && must_hear_goodbye_at_once(run, observer, subject);
        return is_due && member->status != BRUIT_STATUS_LEFT ? "left" : NULL;
    }
    if (member->status == BRUIT_STATUS_LEFT)
        return process->forced_out != 0 ? NULL : "ended without a leave";
    if (process->has_announced || !is_seen)
        return NULL;
    return member->status != BRUIT_STATUS_FAILED || member->cause != BRUIT_CAUSE_CRASHED ? "crashed" : NULL;
}

/*
 * Nobody is in touch with a process that hangs, so its end has no witness, and a verdict of silence may come first. But
 * a watcher whose link the kernel has closed must not go on listing it as alive.
 */
static bool overlooks_closed_link(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    if (!is_judged(run, observer, subject) || br_truth_runs(run, subject))
        return false;
    const struct br_run_node *process = &run->nodes[subject];
    const struct br_truth_node *watcher = &run->truth->nodes[observer], *ended = &run->truth->nodes[subject];
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    bool is_crash = !process->has_left && !process->has_announced;
    bool is_visible = pair->was_linked && !ended->has_proxy && ended->is_crash_alone && ended->is_refusal_in_time &&
                      run->truth->is_lossless && watcher->sound_since <= process->stopped &&
                      br_time_add(pair->clear_since, BR_TRUTH_STEADY) <= process->stopped;
    return is_crash && is_visible && pair->lists && pair->lists_since <= process->stopped &&
           br_truth_has_lasted(run, process->stopped, time_to_learn(run, observer, subject));
}

static void look_at_causes(struct br_run *run, void *state)
{
    follow_facts(run, state);
    for (uint32_t observer = 0; run->truth != NULL && observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count && br_run_is_member(run, observer); subject++) {
            struct bruit_status_member member;
            if (overlooks_closed_link(run, observer, subject))
                br_run_find_hint(run, &br_check_causes, BR_OUTCOME_WRONG,
                                 "n%u still lists n%u, whose crash closed their link %.1f s ago", (unsigned)observer,
                                 (unsigned)subject, (double)(br_run_now(run) - run->nodes[subject].stopped) / 1e9);
            if (!is_witness_of_end(run, observer, subject) ||
                bruit_status_find(bruit_sim_engine(run->sim, observer), bruit_sim_name(run->sim, subject),
                                  &member) != 0)
                continue;
            br_run_applies(run, &br_check_causes);
            const char *truth = contradict(run, observer, subject, &member);
            if (truth != NULL)
                br_run_find_hint(run, &br_check_causes, BR_OUTCOME_WRONG,
                                 "n%u shows n%u as %s%s%s, but it %s %.1f s ago", (unsigned)observer, (unsigned)subject,
                                 bruit_status_text(member.status), member.cause == BRUIT_CAUSE_NONE ? "" : ", ",
                                 bruit_cause_text(member.cause), truth,
                                 (double)(br_run_now(run) - run->nodes[subject].stopped) / 1e9);
        }
}

const struct br_check br_check_causes = {
    .name = "causes",
    .sentence = "a member is shown as left or failed as it really ended, and with a cause that is true",
    .begin = begin,
    .on_start = on_start,
    .on_stop = on_stop,
    .on_act = follow_facts,
    .on_told = on_told,
    .on_event = on_event,
    .on_status = judge_change,
    .look = look_at_causes,
};
