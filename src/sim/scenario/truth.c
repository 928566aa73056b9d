/*
 * Keeps the truth of a run; see truth.h.
 *
 * An update goes from the machines to the paths, the sides, who counts for whom, and who is exposed
 * (checks/exposure.c). It reads one belief of the engines, whom they list: a member that a node has never met cannot
 * count for it.
 */
#include "sim/scenario/truth.h"

#include "base/bytes.h"
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"
#include "member/process.h"
#include "module/remembered.h"
#include "sim/world/process.h"

#include <bruit/kv.h>
#include <bruit/status.h>

#include <stdlib.h>

/* With loopback timers (profile local), one relay and 5 % loss, a false verdict in some hours of a node is chance. */
#define FAIR_LOSS 10000u
/* The watchers of a process that has ended have examined it by then. */
#define EXAMINATION (10 * BRUIT_SECOND)
/* "With heartbeats, a majority must instead outlast it by 15 to 30 s." */
#define OUTLASTING (30 * BRUIT_SECOND)
/* Among so few, each member watches all others. */
#define ALL_WATCH_ALL 5

/* ------------------------------------------------------------------ machines and paths */

static void note_doubt(const struct br_run *run, uint32_t node, uint32_t peer)
{
    if (run->truth->first_doubt.time == BRUIT_NEVER)
        run->truth->first_doubt = (struct br_doubt){br_run_now(run), node, peer};
}

/* A clock that was set back stands still until the time has caught up, and the engine's timers with it. */
static void read_clock(const struct br_run *run, uint32_t node)
{
    struct br_truth_node *truth = &run->truth->nodes[node];
    bruit_time clock = bruit_sim_clock(run->sim, node);
    if (br_run_now(run) == truth->clock_read_at)
        return;
    bruit_time gain = br_time_since(truth->clock + (br_run_now(run) - truth->clock_read_at), clock);
    for (uint32_t i = 0; i < run->count && truth->clock != 0; i++) /* a minority passes the age of its cut on */
        run->truth->nodes[i].cut_lead = br_time_add(run->truth->nodes[i].cut_lead, gain);
    truth->does_clock_stand = clock == truth->clock;
    truth->clock = clock;
    truth->clock_read_at = br_run_now(run);
}

/* A process that meets its own `memory_max` is no better off than one whose memory a fault takes. */
static bool is_short_of_memory(const struct br_run *run, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    uint64_t *seen = &run->truth->nodes[node].refused_allocations, before = *seen;
    *seen = engine == NULL ? 0 : engine->core.alloc.refused;
    return *seen > before;
}

static void update_machine(const struct br_run *run, uint32_t node)
{
    const struct br_run_node *process = &run->nodes[node];
    struct br_truth_node *truth = &run->truth->nodes[node];
    bruit_time now = br_run_now(run);
    bool is_paused = bruit_sim_condition(run->sim, node) == BRUIT_SIM_PAUSED;
    truth->is_sound = !is_short_of_memory(run, node) && br_truth_runs(run, node) &&
                      process->well_since != BRUIT_NEVER && !process->is_odd && !is_paused && !truth->does_clock_stand;
    truth->sound_since =
        truth->is_sound ? br_time_max(br_time_min(truth->sound_since, now), process->well_since) : BRUIT_NEVER;
    truth->paused_since = is_paused ? br_time_min(truth->paused_since, now) : BRUIT_NEVER;
    if (br_truth_runs(run, node) && !truth->is_sound && !is_paused) {
        truth->slow_until = now + run->truth->memory;
        note_doubt(run, node, node);
    } else if (process->is_odd) { /* its end is not judged either */
        note_doubt(run, node, node);
    }
    truth->has_ever_left |= process->has_left;
    truth->has_ever_announced |= process->has_announced;
}

static bool can_decrypt(const struct bruit_engine *reader, const struct bruit_engine *writer)
{
    struct bruit_bytes used = bruit_key_get(writer, 0);
    for (size_t i = 0; bruit_key_get(reader, i).size > 0; i++)
        if (br_bytes_equal(bruit_key_get(reader, i), used))
            return true;
    return used.size == 0 && bruit_key_get(reader, 0).size == 0;
}

/* No simulated proxy removes a label, so label_skip_inbound refuses all that has one. */
static bool refuses_by_settings(const struct bruit_engine *reader, const struct bruit_engine *writer)
{
    const struct bruit_config *own = &reader->core.config, *other = &writer->core.config;
    return own->detector != other->detector || !br_bytes_equal(own->label, other->label) ||
           (own->label_skip_inbound && other->label.size > 0) ||
           (own->verify_incoming && bruit_key_get(reader, 0).size > 0 && !other->verify_outgoing);
}

bool br_truth_are_parted_by_settings(const struct br_run *run, uint32_t a, uint32_t b)
{
    const struct bruit_engine *one = bruit_sim_engine(run->sim, a), *other = bruit_sim_engine(run->sim, b);
    return a != b && one != NULL && other != NULL &&
           (refuses_by_settings(one, other) || refuses_by_settings(other, one));
}

/* Other keys, labels or detectors part two members as well as a broken cable does. */
bool br_truth_understand_each_other(const struct br_run *run, uint32_t a, uint32_t b)
{
    const struct bruit_engine *one = bruit_sim_engine(run->sim, a), *other = bruit_sim_engine(run->sim, b);
    if (one == NULL || other == NULL)
        return true;
    return !br_truth_are_parted_by_settings(run, a, b) && can_decrypt(one, other) && can_decrypt(other, one);
}

/* The others look for a process that has ended at its last address. */
static bool is_gone_from_its_address(const struct br_run *run, uint32_t node)
{
    struct bruit_addr addr = bruit_sim_addr(run->sim, node);
    return !br_truth_runs(run, node) && bruit_sim_starts(run->sim, node) > 0 &&
           !br_addr_equal(&addr, &run->truth->nodes[node].addr);
}

static void update_path(const struct br_run *run, uint32_t a, uint32_t b)
{
    enum bruit_sim_path there = bruit_sim_path(run->sim, a, b, BRUIT_SIM_ALL);
    enum bruit_sim_path path = there == bruit_sim_path(run->sim, b, a, BRUIT_SIM_ALL) ? there : BRUIT_SIM_PATH_IMPAIRED;
    /* A fault on the way to a process that has ended hides the evidence of that. */
    int ends = br_truth_runs(run, a) + br_truth_runs(run, b), ends_needed = path == BRUIT_SIM_PATH_IMPAIRED ? 1 : 2;
    struct br_truth_pair *forth = br_truth_pair(run, a, b), *back = br_truth_pair(run, b, a);
    /* What a delay or a clog holds is on its way even after the end of that fault. */
    bool may_hold_packets = forth->path != BRUIT_SIM_PATH_CLEAR && br_run_now(run) + BRUIT_SECOND < run->held_until;
    if (path == BRUIT_SIM_PATH_CLEAR &&
        (may_hold_packets || !run->truth->is_fair || run->has_odd_network ||
         !br_truth_understand_each_other(run, a, b) || is_gone_from_its_address(run, a) ||
         is_gone_from_its_address(run, b)))
        path = BRUIT_SIM_PATH_IMPAIRED;
    if (path != BRUIT_SIM_PATH_BLOCKED && br_run_tls_path(run, a, b) != BRUIT_SIM_PATH_CLEAR)
        path = br_run_tls_path(run, a, b);
    if (path == BRUIT_SIM_PATH_IMPAIRED && ends >= ends_needed && run->truth->is_fair && !run->has_odd_network)
        note_doubt(run, b, a);
    forth->path = back->path = path;
    forth->clear_since = back->clear_since =
        path == BRUIT_SIM_PATH_CLEAR ? br_time_min(forth->clear_since, br_run_now(run)) : BRUIT_NEVER;
}

static void find_sides(const struct br_run *run)
{
    struct br_truth_node *nodes = run->truth->nodes;
    uint32_t queue[BR_TRUTH_NODES_MAX];
    for (uint32_t i = 0; i < run->count; i++)
        nodes[i].side = BRUIT_SIM_NOBODY;
    for (uint32_t first = 0; first < run->count; first++) {
        uint32_t count = 0;
        if (nodes[first].side != BRUIT_SIM_NOBODY || !br_truth_runs(run, first))
            continue;
        queue[count++] = nodes[first].side = first;
        for (uint32_t next = 0; next < count; next++)
            for (uint32_t i = first; i < run->count; i++)
                if (nodes[i].side == BRUIT_SIM_NOBODY && br_truth_runs(run, i) &&
                    br_truth_pair(run, queue[next], i)->path != BRUIT_SIM_PATH_BLOCKED) {
                    nodes[i].side = first;
                    queue[count++] = i;
                }
    }
}

/* Whether somebody on the observer's side can reach the subject's machine, with or without a process. */
bool br_truth_is_machine_in_reach(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    for (uint32_t i = 0; i < run->count; i++)
        if (nodes[i].side == nodes[observer].side &&
            (i == subject || br_truth_pair(run, i, subject)->path != BRUIT_SIM_PATH_BLOCKED))
            return true;
    return false;
}

/* ------------------------------------------------------------------ who counts for whom */

static bool is_in_touch(const struct br_run *run, uint32_t a, uint32_t b)
{
    return br_truth_touch_since(run, a, b) != BRUIT_NEVER;
}

static void update_witness(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    if (br_run_is_member(run, subject))
        pair->is_witness =
            br_truth_has_lasted(run, br_truth_known_since(run, observer, subject), BR_TRUTH_STEADY) &&
            br_truth_has_lasted(run, br_truth_known_since(run, subject, observer), BR_TRUTH_STEADY) &&
            !br_truth_is_exposed(run, subject);
    else if (br_truth_runs(run, subject))
        pair->is_witness &= is_in_touch(run, observer, subject);
    else if (!br_truth_has_lasted(run, run->nodes[subject].stopped, EXAMINATION))
        pair->is_witness &= run->truth->nodes[observer].is_sound && pair->path == BRUIT_SIM_PATH_CLEAR;
    else if (br_truth_saw_end(run, observer, subject))
        pair->may_count = false;
    if (!br_truth_runs(run, subject) && pair->lists &&
        !br_truth_has_lasted(run, run->nodes[subject].stopped, EXAMINATION))
        pair->was_beyond_watchers |= br_truth_is_beyond_watchers(run, observer, subject); /* the verdict is to come */
}

/* Long enough for the observer to have heard from more than half of the members since it lost the subject. */
static bool is_written_off(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_node *truth = &run->truth->nodes[observer];
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    bruit_time round = run->weakest.detector == BRUIT_DETECTOR_SWIM ? br_truth_two_rounds(run) : 0;
    if (run->limits.detector == BRUIT_DETECTOR_HEARTBEAT)
        round = br_time_max(round, OUTLASTING + BR_TRUTH_STEADY);
    return round > 0 && !pair->lists && truth->standing == BR_STANDING_MAJORITY &&
           br_truth_has_lasted(run, br_time_max(pair->lists_since, truth->standing_since), round);
}

/* What the node says now, or has said in a message that is still on its way. */
static bool may_speak_as_minority(const struct br_run *run, uint32_t node)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    return truth->standing != BR_STANDING_MAJORITY ||
           !br_truth_has_lasted(run, truth->standing_since, BRUIT_SECOND + br_truth_round_trip_max(run));
}

/* A node that has never known the subject, or has forgotten it, takes over what a minority that it meets knows. */
static void inherit_count(const struct br_run *run, uint32_t heir, uint32_t subject)
{
    struct br_truth_pair *pair = br_truth_pair(run, heir, subject);
    if (heir == subject || pair->lists ||
        (pair->lists_since != run->nodes[heir].started && !br_truth_is_past_retention(run, heir, subject)))
        return;
    for (uint32_t i = 0; i < run->count && !pair->may_count; i++)
        pair->may_count = i != subject && br_truth_pair(run, heir, i)->lists && br_truth_runs(run, i) &&
                          may_speak_as_minority(run, i) && br_truth_pair(run, i, subject)->may_count;
}

static bool lists_as_leaving(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct bruit_status_member member;
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    return engine != NULL && bruit_status_find(engine, bruit_sim_name(run->sim, subject), &member) == 0 &&
           (member.status == BRUIT_STATUS_LEAVING || member.status == BRUIT_STATUS_LEFT);
}

/* A member has ended for all who have heard of its force-leave, until they hear its refutation. */
bool br_truth_is_forced_out(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return run->nodes[subject].forced_out != 0 && lists_as_leaving(run, observer, subject);
}

static void count_listed(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    pair->may_count |= pair->lists && !br_truth_saw_end(run, observer, subject);
}

/*
 * A member "believes what those that it reaches know of the others: a verdict that they had a majority for, an end, or
 * a force-leave".
 */
static bool may_hear_of_loss(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    for (uint32_t i = 0; i < run->count; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, i, subject);
        if (i == observer || i == subject || run->truth->nodes[i].side != run->truth->nodes[observer].side ||
            pair->must_count)
            continue;
        if (pair->holds_verdict || (pair->was_in_touch && !br_run_is_member(run, subject)) ||
            br_truth_is_forced_out(run, i, subject))
            return true;
    }
    return false;
}

bool br_truth_holds_announcement(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    uint32_t slot = br_view_find_text(&engine->core.view, bruit_sim_name(run->sim, subject));
    return slot != 0 && br_process_is_restarting(&engine->core, slot);
}

static void update_pair(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    update_witness(run, observer, subject);
    pair->may_miss_restart &= !pair->is_witness;
    count_listed(run, observer, subject);
    if (is_written_off(run, observer, subject))
        pair->may_count = false;
    inherit_count(run, observer, subject);
    if (!br_run_is_member(run, subject)) {
        /* The connections of a process that has lost its address may still show its end. */
        pair->must_count = pair->must_count && !run->nodes[subject].is_odd &&
                           !br_truth_is_machine_in_reach(run, observer, subject) &&
                           !br_truth_is_forced_out(run, observer, subject) &&
                           !may_hear_of_loss(run, observer, subject);
    } else if (br_truth_known_since(run, observer, subject) != BRUIT_NEVER) {
        /* The observer may still find the crash of the process before, and so write the name off. */
        bool may_find_crash =
            pair->may_miss_restart && !br_truth_has_lasted(run, run->nodes[subject].started, BRUIT_SECOND);
        /* An announced restart does not count, and a successor that has not met the observer cannot end that. */
        bool lists_predecessor =
            !br_truth_pair(run, subject, observer)->lists && br_truth_holds_announcement(run, observer, subject);
        pair->must_count |= !may_find_crash && !lists_predecessor;
        pair->lost_at = br_run_now(run);
        pair->was_in_touch = true;
    } else if (pair->must_count) {
        pair->must_count = !br_truth_is_forced_out(run, observer, subject) && !may_hear_of_loss(run, observer, subject);
    }
}

/* An observer that has forgotten an end takes a minority's word that the subject is lost. */
static bool may_count_as_lost(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    return (pair->may_count || pair->lists) &&
           (!br_truth_saw_end(run, observer, subject) || br_truth_is_past_retention(run, observer, subject));
}

/* Neither a short pause is a cut, nor the moment that a new process needs to meet the others. */
static void update_wholeness(const struct br_run *run, uint32_t node)
{
    struct br_truth_node *truth = &run->truth->nodes[node];
    bool is_new = !br_truth_has_lasted(run, run->nodes[node].started, BRUIT_SECOND);
    uint32_t in = 1, out = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, node, i);
        bool is_met = pair->lists ? !pair->lists_old_address : is_new && pair->lists_since == run->nodes[node].started;
        if (i == node)
            continue;
        if (is_met && br_run_is_member(run, i) && br_truth_is_awake(run, i) && pair->path == BRUIT_SIM_PATH_CLEAR)
            in += (pair->lists || pair->may_count) && !br_truth_is_forced_out(run, node, i);
        else
            out += may_count_as_lost(run, node, i);
    }
    bool is_whole = truth->standing == BR_STANDING_MAJORITY || (br_truth_is_awake(run, node) && in > out);
    truth->whole_since = is_whole ? br_time_min(truth->whole_since, br_run_now(run)) : BRUIT_NEVER;
}

/* "A member that left, crashed or announced a restart does not count", until the word of its successor arrives. */
static bool awaits_successor(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    /* A successor that has yet to join has heard of no leave that it could refute. */
    bool has_left = run->truth->nodes[subject].has_ever_left && !br_truth_pair(run, subject, observer)->lists &&
                    lists_as_leaving(run, observer, subject);
    return has_left || (!br_truth_has_lasted(run, run->nodes[subject].started, BRUIT_SECOND) &&
                        br_truth_holds_announcement(run, observer, subject));
}

/* A minority "does let a new process join under a failed member's name", and then reaches that member again. */
static bool is_name_on_side(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_node *nodes = run->truth->nodes;
    bool may_be_taken = run->nodes[subject].is_odd && br_truth_pair(run, observer, subject)->lists_old_address;
    for (uint32_t i = 0; i < run->count && may_be_taken; i++)
        if (nodes[i].side == nodes[observer].side &&
            br_bytes_equal(bruit_sim_name(run->sim, i), bruit_sim_name(run->sim, subject)))
            return true;
    return nodes[subject].side == nodes[observer].side;
}

/* A node may rightly know of a cut before the truth is sure of it. The check "majority" judges whether it is right. */
static void follow_word_of_cut(const struct br_run *run, uint32_t node)
{
    struct br_truth_node *truth = &run->truth->nodes[node];
    if (br_truth_runs(run, node) && bruit_is_cut_off(bruit_sim_engine(run->sim, node))) {
        struct bruit_reach reach;
        bruit_reach_get(bruit_sim_engine(run->sim, node), &reach);
        truth->said_cut_at = br_time_since(br_time_since(reach.since, truth->clock), truth->clock_read_at);
    } else if (truth->standing == BR_STANDING_MAJORITY || !br_truth_runs(run, node)) {
        truth->said_cut_at = BRUIT_NEVER;
    }
}

static void update_standing(const struct br_run *run, uint32_t node)
{
    struct br_truth_node *truth = &run->truth->nodes[node];
    uint32_t surely_in = 1, maybe_out = 0, maybe_in = 1, surely_out = 0, hanging = 0;
    truth->cut_since = BRUIT_NEVER;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, node, i);
        if (i == node)
            continue;
        if (br_run_is_member(run, i) && br_truth_known_since(run, node, i) != BRUIT_NEVER)
            surely_in += !br_truth_is_forced_out(run, node, i) && !awaits_successor(run, node, i);
        else
            maybe_out += may_count_as_lost(run, node, i);
        bool hangs = pair->must_count && run->truth->nodes[i].paused_since != BRUIT_NEVER;
        hanging += hangs && run->truth->nodes[i].side == truth->side;
        if (pair->lists && is_name_on_side(run, node, i) && !hangs) {
            maybe_in++;
        } else if (pair->must_count) {
            surely_out++;
            truth->cut_since = br_time_min(truth->cut_since, pair->lost_at);
        }
    }
    enum br_standing standing = surely_out >= maybe_in                       ? BR_STANDING_MINORITY
                                : truth->is_sound && surely_in > maybe_out ? BR_STANDING_MAJORITY
                                                                           : BR_STANDING_UNSURE;
    if (standing != truth->standing)
        truth->standing_since = br_run_now(run);
    truth->standing = standing;
    truth->cut_lead = standing == BR_STANDING_MAJORITY ? 0 : truth->cut_lead;
    truth->parted_since = surely_out - hanging >= maybe_in + hanging
                              ? br_time_max(br_time_min(truth->parted_since, br_run_now(run)), truth->standing_since)
                              : BRUIT_NEVER;
    update_wholeness(run, node);
    follow_word_of_cut(run, node);
    /* A node that may be in the majority may write off every member that it does not reach. */
    for (uint32_t i = 0; i < run->count && !br_truth_is_cut_off(run, node); i++)
        if (br_truth_known_since(run, node, i) == BRUIT_NEVER)
            br_truth_pair(run, node, i)->must_count = false;
}

/* It reads no clock: one that is then set back would stand still from this reading on. */
void br_truth_catch_up(struct br_run *run)
{
    if (run->truth == NULL)
        return;
    for (uint32_t a = 0; a < run->count; a++) {
        update_machine(run, a);
        for (uint32_t b = 0; b < a; b++)
            update_path(run, a, b);
    }
    find_sides(run);
    br_truth_follow_silences(run);
    for (uint32_t observer = 0; observer < run->count; observer++) {
        if (!br_truth_runs(run, observer))
            continue;
        for (uint32_t subject = 0; subject < run->count; subject++)
            if (subject != observer)
                update_pair(run, observer, subject);
        update_standing(run, observer);
    }
    for (uint32_t node = 0; node < run->count; node++)
        br_truth_update_exposure(run, node);
}

void br_truth_update(struct br_run *run)
{
    br_run_tls_review(run);
    if (run->truth == NULL)
        br_run_note_misunderstanding(run);
    for (uint32_t node = 0; run->truth != NULL && node < run->count; node++)
        read_clock(run, node);
    br_truth_catch_up(run);
}

/* ------------------------------------------------------------------ what the runner tells */

static void read_belief(const struct br_run *run, uint32_t node, uint32_t about)
{
    struct br_truth_pair *pair = br_truth_pair(run, node, about);
    struct bruit_member member;
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    bool lists = engine != NULL && bruit_member_get(engine, bruit_sim_find(run->sim, node, about), &member) == 0 &&
                 member.state <= BRUIT_SUSPECT;
    bool is_old = lists && !br_addr_equal(&member.addr, &run->truth->nodes[about].addr);
    if (lists != pair->lists || is_old != pair->lists_old_address)
        pair->lists_since = br_run_now(run);
    pair->lists = lists;
    pair->lists_old_address = is_old;
}

void br_truth_told(struct br_run *run, uint32_t node, uint32_t about, uint32_t changes)
{
    if (run->truth == NULL || about == BRUIT_SIM_NOBODY || about == node)
        return;
    read_belief(run, node, about);
    struct br_truth_pair *pair = br_truth_pair(run, node, about);
    pair->holds_verdict = !pair->lists && (changes & BRUIT_CHANGE_FAILED ? !pair->must_count : pair->holds_verdict);
    if (changes & BRUIT_CHANGE_JOINED && !pair->lists) /* it has come and gone at once */
        pair->lists_since = br_run_now(run);
    count_listed(run, node, about); /* it may have failed again by the next update */
    if (br_truth_has_missed_refutation(run, node, about)) {
        run->truth->nodes[about].accused_at = br_run_now(run);
        br_truth_expose(run, about);
    }
    for (uint32_t subject = 0; subject < run->count; subject++)
        inherit_count(run, node, subject);
    update_standing(run, node);
}

/* "A member that has forgotten another altogether cannot tell old news of it from a join." */
static bool may_have_forgotten(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return br_truth_pair(run, observer, subject)->is_erased &&
           br_truth_has_lasted(run, run->nodes[subject].stopped, run->weakest.gossip_to_the_dead);
}

void br_truth_status(struct br_run *run, uint32_t node, uint32_t about, uint32_t change)
{
    if (run->truth == NULL)
        return;
    struct br_truth_pair *pair = br_truth_pair(run, node, about);
    /* A minority may forget only the members that were pruned, unless it carries nothing but Serf's modules. */
    bool must_remember = run->truth->nodes[node].standing == BR_STANDING_MINORITY &&
                         run->nodes[about].forced_out == 0 && bruit_sim_engine(run->sim, node)->core.capabilities != 0;
    if (change == BRUIT_MEMBER_LEAVE || (change == BRUIT_MEMBER_REAP && !must_remember))
        pair->must_count = false;
    if (change == BRUIT_MEMBER_JOIN && may_have_forgotten(run, node, about))
        pair->is_witness = false;
    pair->is_erased = change == BRUIT_MEMBER_REAP;
}

/* No event tells that a node has heard of a force-leave. */
void br_truth_recount(struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; run->truth != NULL && i < run->count; i++)
        if (br_truth_is_forced_out(run, node, i)) {
            update_standing(run, node);
            return;
        }
}

/* A new process that only remembers the member writes it off with neither an event nor the status `leaving`. */
void br_truth_forced_out(struct br_run *run, uint32_t node, uint32_t about)
{
    if (run->truth != NULL && !br_truth_pair(run, node, about)->lists)
        br_truth_pair(run, node, about)->must_count = false;
}

void br_truth_preloaded(struct br_run *run)
{
    for (uint32_t node = 0; run->truth != NULL && node < run->count; node++)
        for (uint32_t about = 0; about < run->count; about++)
            if (about != node)
                read_belief(run, node, about);
    br_truth_update(run);
    for (uint32_t node = 0; run->truth != NULL && br_truth_is_first_key_late(run) && node < run->count; node++)
        br_truth_expose(run, node);
}

/* An engine still believes in a link that a firewall has forgotten. */
static bool has_watch_link(const struct br_run *run, uint32_t node, const struct bruit_engine *engine, uint32_t peer)
{
    uint32_t slot = engine == NULL ? 0 : bruit_member_find(engine, bruit_sim_name(run->sim, peer));
    const struct br_link *link = slot == 0 ? NULL : br_links_find_up(&engine->links, slot, BR_LINK_WATCH);
    return link != NULL && !br_sim_is_stream_forgotten(run->sim, node, link->number);
}

/* A watcher that ends within a second of a crash may take its evidence along. */
static void note_links(const struct br_run *run, uint32_t node, const struct bruit_engine *engine)
{
    for (uint32_t i = 0; i < run->count; i++) {
        br_truth_pair(run, i, node)->was_linked = i != node && has_watch_link(run, node, engine, i) &&
                                                  has_watch_link(run, i, bruit_sim_engine(run->sim, i), node);
        br_truth_pair(run, node, i)->was_linked &= br_truth_has_lasted(run, run->nodes[i].stopped, BRUIT_SECOND);
    }
}

void br_truth_stopped(struct br_run *run, uint32_t node, const struct bruit_engine *engine)
{
    if (run->truth == NULL)
        return;
    struct br_truth_node *nodes = run->truth->nodes;
    note_links(run, node, engine);
    nodes[node].is_refusal_in_time = br_truth_does_dial_end_in_time(run);
    br_truth_update(run);
    for (uint32_t i = 0; i < run->count; i++)
        br_truth_pair(run, i, node)->was_beyond_watchers = br_truth_is_beyond_watchers(run, i, node);
    nodes[node].is_crash_alone = true;
    for (uint32_t i = 0; i < run->count && run->count > ALL_WATCH_ALL; i++)
        if (i != node && bruit_sim_starts(run->sim, i) > 0 && run->nodes[i].last_stopped != BRUIT_NEVER &&
            !br_truth_has_lasted(run, run->nodes[i].last_stopped, EXAMINATION))
            nodes[i].is_crash_alone = nodes[node].is_crash_alone = false;
}

/* Of a crash that is being examined: "A watcher that is revoked at that moment has ended too." */
void br_truth_revoked(struct br_run *run)
{
    for (uint32_t i = 0; run->truth != NULL && i < run->count; i++)
        if (!br_truth_runs(run, i) && !br_truth_has_lasted(run, run->nodes[i].stopped, BRUIT_SECOND))
            run->truth->nodes[i].is_crash_alone = false;
}

/* The runner has not yet forgotten how the process before this one ended. */
void br_truth_started(struct br_run *run, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    if (run->truth == NULL) {
        run->has_short_window |=
            br_watch_is_on(&engine->watch) && br_truth_round_trip_max(run) >= engine->watch.window_min;
        return;
    }
    struct br_truth_node *truth = &run->truth->nodes[node];
    struct bruit_addr addr = bruit_sim_addr(run->sim, node);
    bool has_status = bruit_engine_module(engine, &bruit_status_module) != NULL;
    bool remembers = has_status ? br_remembered_has_any(engine) : bruit_sim_disk_count(run->sim, node) > 0;
    bool has_stored_state =
        bruit_engine_module(engine, &bruit_kv_module) != NULL && bruit_sim_disk_count(run->sim, node) > 0;
    bool can_return = br_addr_equal(&addr, &truth->addr) && (remembers || br_run_has_anybody_to_join(run, node));
    truth->is_quiet_restart = br_truth_is_in_quiet_restart(run, node) && can_return;
    bool has_new_life = !truth->is_quiet_restart && bruit_sim_starts(run->sim, node) > 1;
    if (has_new_life)
        br_truth_expose(run, node);
    truth->addr = addr;
    truth->watches = br_watch_is_on(&engine->watch);
    if (truth->watches) {
        run->truth->window = br_time_min(run->truth->window, engine->watch.window_min);
        run->truth->window_max = br_time_max(run->truth->window_max, engine->watch.window_min);
    }
    if (br_truth_is_window_too_short(run))
        run->truth->is_fair = run->truth->is_lossless = false;
    truth->has_run_unwatched |= !truth->watches;
    run->truth->do_all_watch &= truth->watches;
    run->truth->has_fast_watch |= engine->core.config.watch == BRUIT_WATCH_FAST;
    /* A disk keeps a cut whose end its process had not noticed yet. */
    bool may_be_cut_off = truth->whole_since != 0 &&
                          br_time_since(truth->whole_since, run->nodes[node].last_stopped) < br_truth_two_rounds(run);
    truth->whole_since = remembers && may_be_cut_off ? BRUIT_NEVER : 0;
    truth->sound_since = BRUIT_NEVER;
    truth->standing = BR_STANDING_UNSURE;
    for (uint32_t i = 0; i < run->count; i++) {
        struct br_truth_pair *of_it = br_truth_pair(run, i, node), *own = br_truth_pair(run, node, i);
        /* "If the new process has no disk, a member that has missed the announcement can report a failure." */
        of_it->may_miss_restart |= has_new_life || (truth->is_quiet_restart && !has_stored_state &&
                                                    !br_truth_has_announcement_reached(run, i, node));
        of_it->is_witness = own->is_witness = own->lists = own->lists_old_address = false;
        if (of_it->lists)
            read_belief(run, i, node);
        own->lists_since = br_run_now(run);
        own->holds_verdict &= remembers;
        own->must_count &= remembers && own->path == BRUIT_SIM_PATH_BLOCKED;
    }
}

/* ------------------------------------------------------------------ birth and end */

bool br_truth_is_fair(const struct br_run *run)
{
    uint32_t loss_max = br_truth_do_refutations_arrive(run) ? FAIR_LOSS : 0;
    return run->has_fair_network && !run->is_forgeable && br_scenario_loss(run->scenario) <= loss_max &&
           br_run_flaw_of_timers(run) == NULL;
}

static void read_scenario(const struct br_run *run)
{
    const struct br_scenario *scenario = run->scenario;
    struct br_truth *truth = run->truth;
    truth->is_fair = br_truth_is_fair(run);
    truth->is_lossless = truth->is_fair && br_scenario_loss(scenario) == 0;
    /* A probe with the worst local health, the longest suspicion, and the gossip of the verdict. */
    truth->memory = (run->limits.awareness_max + 1) * run->limits.probe_interval + br_run_suspicion_max(run) +
                    25 * run->limits.gossip_interval;
    if (run->limits.detector == BRUIT_DETECTOR_HEARTBEAT)
        truth->memory = br_run_detection_max(run);
    for (uint32_t i = 0; i < scenario->statement_count; i++) {
        const struct br_statement *s = &scenario->statements[i];
        truth->has_resets |= s->rule.refuse || s->verb == BR_ACT_FLUSH || s->verb == BR_ACT_PROXY;
        for (uint32_t node = 0; node < run->capacity && s->verb == BR_ACT_PROXY; node++)
            truth->nodes[node].has_proxy |= br_scenario_has(scenario, &s->who, scenario->config.seed, node);
    }
}

int br_truth_begin(struct br_run *run)
{
    size_t count = run->capacity;
    if (count > BR_TRUTH_NODES_MAX)
        return 0;
    struct br_truth *truth = run->truth = calloc(1, sizeof *truth);
    if (truth == NULL || (truth->nodes = calloc(count, sizeof *truth->nodes)) == NULL ||
        (truth->pairs = calloc(count * count, sizeof *truth->pairs)) == NULL)
        return BRUIT_ENOMEM;
    for (struct br_truth_node *node = truth->nodes; node < truth->nodes + count; node++)
        node->sound_since = node->paused_since = node->exposed_from = node->said_cut_at = BRUIT_NEVER;
    for (size_t i = 0; i < count * count; i++) {
        truth->pairs[i].away_since = BRUIT_NEVER;
        truth->pairs[i].silence =
            (struct br_silence){.due = BRUIT_NEVER, .overdue_at = BRUIT_NEVER, .ended = BRUIT_NEVER};
    }
    truth->window = BRUIT_NEVER;
    truth->do_all_watch = true;
    truth->first_doubt.time = BRUIT_NEVER;
    read_scenario(run);
    return 0;
}

void br_truth_end(struct br_run *run)
{
    if (run->truth == NULL)
        return;
    free(run->truth->nodes);
    free(run->truth->pairs);
    free(run->truth);
    run->truth = NULL;
}
