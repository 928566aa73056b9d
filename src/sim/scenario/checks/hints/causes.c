/*
 * The status and the cause that `bruit members` and `bruit why` show are true.
 *
 * Causes: what the cause of a failure says has lately happened to the member, and a crash is known as a crash. A member
 * is shown as left only after a leave or a force-leave.
 * Crashes: no process that runs is called crashed.
 * Departure: a member that was in touch with a process while that left does not report it as failed.
 */
#include "base/time.h"
#include "sim/scenario/truth.h"

#include <bruit/status.h>

#include <stdlib.h>

/* What may have happened to a member. */
enum fact {
    ENDED,      /* no process ran */
    STARTED,    /* a new one began */
    LEFT,       /* by itself, or by a force-leave */
    HUNG,       /* its process was paused */
    UNREACHED,  /* some node had no way to its host */
    HALF_HEARD, /* a slow node or a bad path may have let a part of the evidence through */
    FACTS,
};

struct history {
    bruit_time until[BR_TRUTH_NODES_MAX][FACTS]; /* until then, news of the fact may be on its way */
};

static bool is_judged(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return subject != BRUIT_SIM_NOBODY && observer != subject && !run->nodes[subject].is_odd &&
           !run->nodes[observer].is_odd && !run->is_forgeable;
}

/* ------------------------------------------------------------------ what has happened */

static int begin(struct br_run *run, void **state)
{
    if (run->truth == NULL)
        return 0;
    *state = calloc(1, sizeof(struct history));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static void note(const struct br_run *run, struct history *history, uint32_t node, enum fact fact, bool is_so)
{
    if (history != NULL && is_so)
        history->until[node][fact] = br_run_now(run) + run->truth->memory;
}

/* Any node may be the one that gives the verdict, so the paths and faults of all count. */
static void follow_facts(struct br_run *run, void *state)
{
    for (uint32_t node = 0; state != NULL && node < run->count; node++) {
        const struct br_truth_node *nodes = run->truth->nodes;
        note(run, state, node, ENDED, !br_truth_runs(run, node));
        note(run, state, node, LEFT, run->nodes[node].has_left || run->nodes[node].forced_out != 0);
        note(run, state, node, HUNG, nodes[node].paused_since != BRUIT_NEVER);
        for (uint32_t i = 0; i < run->count; i++) {
            enum bruit_sim_path path = i == node ? BRUIT_SIM_PATH_CLEAR : br_truth_pair(run, i, node)->path;
            note(run, state, node, UNREACHED, path == BRUIT_SIM_PATH_BLOCKED);
            note(run, state, node, HALF_HEARD,
                 path == BRUIT_SIM_PATH_IMPAIRED || br_run_now(run) < nodes[i].slow_until);
        }
    }
}

static void on_stop(struct br_run *run, void *state, uint32_t node)
{
    note(run, state, node, ENDED, true);
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    note(run, state, node, STARTED, bruit_sim_starts(run->sim, node) > 1);
}

/* ------------------------------------------------------------------ causes */

/* NULL if the history can give that cause, otherwise why not. */
static const char *refute(const struct br_run *run, const struct history *history, uint32_t observer, uint32_t subject,
                          enum bruit_cause cause)
{
    bool has[FACTS];
    for (size_t fact = 0; fact < FACTS; fact++)
        has[fact] = br_run_now(run) < history->until[subject][fact];
    const struct br_run_node *process = &run->nodes[subject];
    if (br_truth_saw_end(run, observer, subject) && !process->has_left && !process->has_announced)
        return cause == BRUIT_CAUSE_CRASHED ? NULL : "it has crashed";
    bool is_blurred = has[HALF_HEARD] || !run->truth->is_timely;
    switch (cause) {
    case BRUIT_CAUSE_CRASHED: return has[ENDED] || is_blurred ? NULL : "its process has not ended";
    case BRUIT_CAUSE_RESTARTED: return has[STARTED] || is_blurred ? NULL : "no other process has its name";
    case BRUIT_CAUSE_STALLED: return has[HUNG] || is_blurred ? NULL : "its process has not hung";
    case BRUIT_CAUSE_UNREACHABLE:
        return has[UNREACHED] || has[ENDED] || is_blurred ? NULL : "its host has accepted connections all the time";
    case BRUIT_CAUSE_SILENT: return has[UNREACHED] || has[ENDED] || is_blurred ? NULL : "all watch, and it is in reach";
    case BRUIT_CAUSE_NONE: break;
    }
    return "each failure has a cause";
}

/* Only the event shows the cause `restarted`, because the member has joined again by now. */
static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    const struct history *history = state;
    struct bruit_status_member member;
    if (history == NULL || bruit_status_event(event, &member) != 0)
        return;
    uint32_t about = bruit_sim_named(run->sim, member.name);
    if (!is_judged(run, node, about) ||
        !(event->changes == BRUIT_MEMBER_FAILED || event->changes == BRUIT_MEMBER_LEAVE))
        return;
    br_run_applies(run, &br_check_causes);
    follow_facts(run, state);
    if (event->changes == BRUIT_MEMBER_LEAVE && br_run_now(run) >= history->until[about][LEFT])
        br_run_find_hint(run, &br_check_causes, BR_OUTCOME_WRONG,
                         "n%u reports that n%u left, which that process never did", (unsigned)node, (unsigned)about);
    const char *objection =
        event->changes == BRUIT_MEMBER_FAILED ? refute(run, history, node, about, member.cause) : NULL;
    if (objection != NULL)
        br_run_find_hint(run, &br_check_causes, BR_OUTCOME_WRONG,
                         "n%u reports that n%u failed with the cause \"%s\", but %s", (unsigned)node, (unsigned)about,
                         bruit_cause_text(member.cause), objection);
}

const struct br_check br_check_causes = {
    .name = "causes",
    .sentence = "a member is shown as left or failed as it really ended, and with a cause that is true",
    .begin = begin,
    .on_start = on_start,
    .on_stop = on_stop,
    .on_act = follow_facts,
    .on_event = on_event,
    .look = follow_facts,
};

/* ------------------------------------------------------------------ crashes */

static void judge_crash(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    (void)state;
    if (!(told->changes & BRUIT_CHANGE_FAILED) || told->member.cause != BRUIT_CAUSE_CRASHED ||
        !is_judged(run, node, told->about))
        return;
    br_run_applies(run, &br_check_crashes);
    const struct br_run_node *process = &run->nodes[told->about];
    if (br_truth_runs(run, told->about) &&
        (process->last_stopped == BRUIT_NEVER || br_truth_has_lasted(run, process->started, br_run_detection_max(run))))
        br_run_find_hint(run, &br_check_crashes, BR_OUTCOME_WRONG, "n%u has called n%u crashed, which runs",
                         (unsigned)node, (unsigned)told->about);
}

const struct br_check br_check_crashes = {
    .name = "crashes",
    .sentence = "no process that runs is called crashed",
    .on_told = judge_crash,
};

/* ------------------------------------------------------------------ departure */

static void judge_departure(struct br_run *run, void *state, uint32_t node, uint32_t about, uint32_t change)
{
    (void)state;
    if (run->truth == NULL || !is_judged(run, node, about) || !run->nodes[about].has_left ||
        !br_truth_saw_end(run, node, about))
        return;
    br_run_applies(run, &br_check_departure);
    if (change == BRUIT_MEMBER_FAILED)
        br_run_find_hint(run, &br_check_departure, BR_OUTCOME_WRONG,
                         "n%u reports that n%u failed, although it saw it leave", (unsigned)node, (unsigned)about);
}

const struct br_check br_check_departure = {
    .name = "departure",
    .sentence = "who left gracefully is never failed",
    .on_status = judge_departure,
};
