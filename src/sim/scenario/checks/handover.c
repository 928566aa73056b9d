/*
 * A value outlives the orderly stop of its writer, or the stop says that it could not hand it over. The same holds for
 * its last holder, whoever wrote it, and whatever that holder believes of the others. See docs/concepts/stopping.md.
 */
#include "base/time.h"
#include "sim/scenario/checks/values.h"

#include <bruit/status.h>

/* A stop need not report what "came more than a minute before" it. The ledger's times are up to a look late. */
#define RECENT (55 * BRUIT_SECOND)

/* A member measures that minute on its own clock. */
static bruit_time recent_until(const struct value *value)
{
    return value->written + br_time_since(value->lead, RECENT);
}

/* ------------------------------------------------------------------ the writer */

/* If "the stop says that it could not" hand over, that excuses no member with which it was in touch without a fault. */
static bool could_be_heir(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                          uint32_t holder, uint32_t node)
{
    const struct br_truth_pair *pair = br_truth_pair(run, node, holder);
    if (ledger->has_owned_up[holder])
        return pair->is_witness &&
               br_time_max(pair->clear_since, run->nodes[holder].well_since) <= value->written;
    const struct br_truth_pair *back = br_truth_pair(run, holder, node);
    if (br_time_min(pair->lists_since, back->lists_since) > ledger->stop_began[holder])
        return false; /* they have met during the stop, perhaps after the goodbye */
    return pair->is_witness || (back->lists && !back->lists_old_address);
}

static bool is_shown_by(const struct br_run *run, const struct value *value, uint32_t node)
{
    struct bruit_kv_entry entry;
    return has_store(run, node) &&
           bruit_kv_get(bruit_sim_engine(run->sim, node), key_of(value), 0, &entry) == 0;
}

/* Unlike is_shown_by(), also for a node that stops. */
static bool is_held_by(const struct br_run *run, const struct value *value, uint32_t node)
{
    struct bruit_kv_entry entry;
    return br_run_has_module(run, node, &bruit_kv_module) &&
           bruit_kv_get(bruit_sim_engine(run->sim, node), key_of(value), 0, &entry) == 0;
}

void br_note_heirs(const struct br_run *run, struct ledger *ledger, uint32_t node)
{
    const struct br_run_node *process = &run->nodes[node];
    for (uint32_t i = 0; i < ledger->count; i++) {
        struct value *value = ledger->values[i];
        bool is_handed_over = value->writer == node && value->writer_starts == bruit_sim_starts(run->sim, node) &&
                              process->has_ended_in_order;
        /* An heir that stops too has the same duty as the writer, and may say that it could not do it. */
        bool is_passed_on = value->writer_ended != BRUIT_NEVER && ledger->has_stopped[node] &&
                            ledger->has_owned_up[node] && value->copies[node].was_held_at_stop;
        if (!ledger->has_stopped[node] && is_held_by(run, value, node))
            value->crashed_at = br_run_now(run);
        if (is_handed_over)
            value->writer_ended = br_run_now(run);
        for (uint32_t other = 0; other < run->count; other++) {
            if (is_passed_on && other != node)
                value->copies[other].could_be_heir &= could_be_heir(run, ledger, value, node, other);
            if (!is_handed_over || other == node)
                continue;
            value->copies[other].could_be_heir = could_be_heir(run, ledger, value, node, other);
            /* The heir may begin its own stop before the next look. */
            value->copies[other].is_owed |= is_shown_by(run, value, other);
        }
    }
}

/* Whether the node could have taken the value from its writer at any time. */
static bool was_ready_for(const struct br_run *run, const struct value *value, uint32_t node)
{
    return value->copies[node].could_be_heir && has_store(run, node) &&
           run->truth->nodes[node].sound_since <= value->written;
}

void br_judge_handover(struct br_run *run, const struct ledger *ledger, struct value *value)
{
    uint32_t taker = BRUIT_SIM_NOBODY;
    if (!br_truth_has_lasted(run, value->writer_ended, IN_FLIGHT))
        return;
    for (uint32_t i = 0; i < run->count; i++)
        if (is_held_by(run, value, i) && !is_shown_by(run, value, i))
            return; /* an heir is still handing it over */
    value->writer_ended = BRUIT_NEVER;
    for (uint32_t i = 0; i < run->count; i++)
        taker = was_ready_for(run, value, i) ? i : taker;
    /* An heir may confirm the value and crash, all between two looks. */
    bool has_heir_crashed = value->crashed_at != 0 && value->crashed_at >= ledger->stop_began[value->writer];
    if (taker == BRUIT_SIM_NOBODY || value->may_end || value->was_hidden || has_heir_crashed)
        return;
    br_run_applies(run, &br_check_handover);
    for (uint32_t i = 0; i < run->count; i++)
        if (value->copies[i].is_owed && (i != value->writer || br_truth_runs(run, i)))
            return;
    find(run, &br_check_handover, value, taker, "ran on, but nobody has what a member accepted before its stop");
}

/* ------------------------------------------------------------------ the last holder */

/* Whether another process has the value, or a disk that will be read again. */
static bool is_held_elsewhere(const struct br_run *run, const struct ledger *ledger, const struct value *value)
{
    for (uint32_t i = 0; i < run->count; i++) {
        bool is_back_soon = ledger->had_disk[i] && !run->nodes[i].has_left;
        if (ledger->has_stopped[i] ? is_back_soon && value->copies[i].was_held_at_stop : is_held_by(run, value, i))
            return true;
    }
    return false;
}

/* Whether the two have met, with a sync, while `teller` listed `other` as failed and perhaps running. */
static bool has_told(const struct br_run *run, uint32_t teller, uint32_t node, uint32_t other)
{
    struct bruit_status_member member;
    const struct br_truth_pair *there = br_truth_pair(run, node, teller), *back = br_truth_pair(run, teller, node);
    bruit_time met_at = br_time_max(there->lists_since, back->lists_since);
    return there->is_witness && back->is_witness && br_truth_runs(run, teller) &&
           br_time_add(br_truth_pair(run, teller, other)->lists_since, IN_FLIGHT) < met_at &&
           br_truth_has_lasted(run, met_at, IN_FLIGHT) &&
           bruit_status_find(bruit_sim_engine(run->sim, teller), bruit_sim_name(run->sim, other), &member) == 0 &&
           member.status == BRUIT_STATUS_FAILED && member.cause != BRUIT_CAUSE_CRASHED;
}

/* "Only a sync with a member of release 0.4 tells of it", so all must be of that release, which watches. */
static bool was_told(const struct br_run *run, uint32_t node, uint32_t other)
{
    bool is_told = false;
    for (uint32_t i = 0; i < run->count; i++) {
        if (bruit_sim_starts(run->sim, i) > 0 && !run->truth->nodes[i].watches)
            return false;
        is_told |= i != node && i != other && has_told(run, i, node, other);
    }
    return is_told;
}

/* The truth ceases to count for a node when its stop begins. Only the status module remembers across a restart. */
void br_note_running(const struct br_run *run, struct ledger *ledger, uint32_t node)
{
    bool remembers = br_run_has_module(run, node, &bruit_status_module);
    ledger->stop_began[node] = br_run_now(run);
    for (uint32_t other = 0; other < run->count; other++) {
        const struct br_truth_pair *pair = br_truth_pair(run, node, other);
        bruit_time *told_at = &ledger->told_at[node][other];
        if (remembers && other != node && !pair->lists && br_truth_runs(run, other) &&
            was_told(run, node, other))
            *told_at = br_run_now(run);
        ledger->must_know[node][other] =
            (pair->must_count && (remembers || pair->lost_at >= run->nodes[node].started)) ||
            *told_at > br_time_max(run->nodes[node].started, run->nodes[other].started);
    }
}

/* The ledger decides for a member that the node does not list, because the node may have forgotten that member. */
static bool knows_of(const struct br_run *run, const struct ledger *ledger, uint32_t node, uint32_t other)
{
    struct bruit_status_member member;
    if (bruit_status_find(bruit_sim_engine(run->sim, node), bruit_sim_name(run->sim, other), &member) != 0)
        return ledger->must_know[node][other] && run->nodes[other].forced_out == 0;
    return member.status == BRUIT_STATUS_ALIVE || member.status == BRUIT_STATUS_FAILED;
}

/* One that waits for its name runs "once its claim has reached this member". A second is enough for that. */
static bool is_known_at_its_address(const struct br_run *run, const struct ledger *ledger, uint32_t node,
                                    uint32_t other)
{
    bruit_time since = br_time_max(br_time_max(run->nodes[other].started, run->nodes[node].started),
                                   br_truth_pair(run, node, other)->clear_since);
    return !run->nodes[other].has_moved ||
           (br_truth_pair(run, other, node)->lists && br_time_since(since, ledger->stop_began[node]) >= BRUIT_SECOND);
}

/* Whether `other` has run throughout the stop of `node`, which knew of it and had no proof that it was gone. */
static bool has_stayed(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                       uint32_t node, uint32_t other)
{
    const struct br_truth_pair *pair = br_truth_pair(run, node, other);
    const struct br_run_node *process = &run->nodes[other];
    if (!has_store(run, other) || process->is_odd || process->has_announced ||
        process->started > ledger->stop_began[node] || !knows_of(run, ledger, node, other) ||
        !is_known_at_its_address(run, ledger, node, other))
        return false;
    /*
     * "It came more than a minute before the stop, and before the first such failure." However late that failure is,
     * "nothing that came after the cut had begun" has spread.
     */
    if (recent_until(value) < (pair->lists ? ledger->stop_began[node] : pair->lists_since) &&
        value->written < pair->away_since)
        return false;
    /* After the end of an earlier process, it is "down only if its address refuses a connection during this stop". */
    return process->last_stopped == BRUIT_NEVER || !ledger->has_rejections ||
           pair->clear_since <= ledger->stop_began[node];
}

/* Among members without a disk, a restart "reports only the writes that none of them had". */
static bool was_with_absentee(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                              uint32_t node)
{
    for (uint32_t i = 0; i < run->count && !run->nodes[node].has_left; i++)
        if (i != node && ledger->has_stopped[i] && run->nodes[i].has_announced && value->copies[i].was_held_at_stop)
            return true;
    return false;
}

/* "A member that has announced a restart will be back. So even while it is down, a stop reports what it has missed." */
static bool will_miss(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                      uint32_t node, uint32_t other)
{
    const struct br_run_node *process = &run->nodes[other];
    if (!process->has_announced || !process->has_ended_in_order || process->is_odd ||
        !run->truth->nodes[other].watches || !run->truth->nodes[node].watches || !knows_of(run, ledger, node, other))
        return false;
    /* The announcement must have reached the process that stops now. */
    if (br_time_max(ledger->clear_at_stop[other][node], run->nodes[node].started) > ledger->stop_began[other])
        return false;
    if (ledger->had_disk[other])
        return recent_until(value) > ledger->stop_began[other];
    /* It returns empty, so a leave takes writes of any age from it. A restart may be the end of a shutdown. */
    if (run->nodes[node].has_left && process->last_stopped < ledger->stop_began[node])
        return true;
    return value->written > process->last_stopped && !was_with_absentee(run, ledger, value, node);
}

static void judge_last_holder(struct br_run *run, const struct ledger *ledger, struct value *value, uint32_t node)
{
    value->copies[node].was_held_at_stop = is_held_by(run, value, node);
    if (!value->copies[node].was_held_at_stop)
        return;
    value->is_reported |= bruit_stop_remains(bruit_sim_engine(run->sim, node), NULL, 0) > 0;
    if (value->may_end || value->was_hidden || value->is_overwritten || run->nodes[node].is_odd ||
        value->crashed_at >= ledger->stop_began[node] || is_held_elsewhere(run, ledger, value))
        return;
    for (uint32_t other = 0; other < run->count; other++)
        if (other != node &&
            (has_stayed(run, ledger, value, node, other) || will_miss(run, ledger, value, node, other))) {
            br_run_applies(run, &br_check_handover);
            if (!value->is_reported)
                find(run, &br_check_handover, value, node, "was the last to hold a value, and has stopped in silence");
            return;
        }
}

void br_judge_stop(struct br_run *run, struct ledger *ledger, uint32_t node, int error)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    ledger->has_owned_up[node] = error != 0;
    ledger->has_stopped[node] = true;
    ledger->had_disk[node] = bruit_member_has_trait(engine, bruit_member_self(engine), BRUIT_TRAIT_DISK);
    for (uint32_t other = 0; other < run->count; other++)
        ledger->clear_at_stop[node][other] = br_truth_pair(run, other, node)->clear_since;
    for (uint32_t i = 0; i < ledger->count; i++)
        judge_last_holder(run, ledger, ledger->values[i], node);
}

const struct br_check br_check_handover = {
    .name = "handover",
    .sentence = "a value outlives the orderly stops of its writer and of its last holder",
};
