/*
 * What `bruit members` shows about a process that has ended, to the nodes that were in touch with it (truth.h).
 *
 * Revival: it is not shown as alive again while no process runs under its name. But "after the network was split,
 * a member accepts anybody's word that those it has lost are alive".
 * Restarts: a restart that was not announced is one failure and one join. "Without watching, a restart that is over
 * before a verdict goes unnoticed." And "after a force-leave, the old process may be reported as left
 * instead of failed".
 */
#include "base/time.h"
#include "sim/scenario/checks/hints/ends.h"

#include <bruit/status.h>

#include <stdlib.h>

/* A refutation of the last moment may still be on its way. */
#define NEWS_IN_FLIGHT (5 * BRUIT_SECOND)

/* ------------------------------------------------------------------ revival */

static void judge_join(struct br_run *run, void *state, uint32_t node, uint32_t about, uint32_t change)
{
    (void)state;
    if (change == BRUIT_MEMBER_JOIN && is_witness_of_end(run, node, about) &&
        br_truth_is_sure_of_end(run, node, about) &&
        br_truth_has_lasted(run, run->nodes[about].stopped, NEWS_IN_FLIGHT))
        br_run_find_hint(run, &br_check_revival, BR_OUTCOME_WRONG,
                         "n%u reports that n%u has joined, although it saw it end %.1f s ago", (unsigned)node,
                         (unsigned)about, (double)(br_run_now(run) - run->nodes[about].stopped) / 1e9);
}

static void look_for_the_ended(struct br_run *run, void *state)
{
    (void)state;
    for (uint32_t subject = 0; run->truth != NULL && subject < run->count; subject++)
        for (uint32_t observer = 0; observer < run->count && !br_truth_runs(run, subject); observer++)
            if (br_run_is_member(run, observer) && is_witness_of_end(run, observer, subject) &&
                br_truth_is_sure_of_end(run, observer, subject) && !br_truth_pair(run, observer, subject)->lists &&
                br_run_has_module(run, observer, &bruit_status_module))
                br_run_applies(run, &br_check_revival);
}

const struct br_check br_check_revival = {
    .name = "revival",
    .sentence = "who saw a process end does not show it as alive again",
    .on_status = judge_join,
    .look = look_for_the_ended,
};

/* ------------------------------------------------------------------ restarts */

/* By observer and subject. */
struct restart {
    uint32_t failures, joins; /* since the subject's last crash */
    bool is_owed;
    bool is_watched; /* by the observer, when it crashed */
};

static int begin_restarts(struct br_run *run, void **state)
{
    if (run->truth == NULL)
        return 0;
    *state = calloc((size_t)run->capacity * run->capacity, sizeof(struct restart));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static struct restart *restart_of(const struct br_run *run, void *state, uint32_t observer, uint32_t subject)
{
    return (struct restart *)state + (size_t)observer * run->capacity + subject;
}

static void note_crash(struct br_run *run, void *state, uint32_t node)
{
    bool is_crash = !run->nodes[node].has_left && !run->nodes[node].has_announced;
    for (uint32_t i = 0; state != NULL && i < run->count; i++) {
        const struct br_truth_node *nodes = run->truth->nodes;
        bool is_owed = is_crash && br_truth_runs(run, i) && is_witness_of_end(run, i, node);
        *restart_of(run, state, i, node) =
            (struct restart){.is_owed = is_owed, .is_watched = nodes[i].watches && nodes[node].watches};
        restart_of(run, state, node, i)->is_owed = false;
    }
}

static void count_change(struct br_run *run, void *state, uint32_t node, uint32_t about, uint32_t change)
{
    if (state == NULL)
        return;
    struct restart *restart = restart_of(run, state, node, about);
    /* A force-leave ends the process with a leave; with only a reap if it prunes before the verdict, as in Serf. */
    bool is_removal = change == BRUIT_MEMBER_LEAVE || change == BRUIT_MEMBER_REAP;
    bool stands_for_failure = is_removal && run->nodes[about].forced_out != 0 && restart->failures == 0;
    restart->failures += change == BRUIT_MEMBER_FAILED || stands_for_failure;
    restart->joins += change == BRUIT_MEMBER_JOIN;
}

/* Whether no fault since the crash may have made another verdict about the subject. */
static bool is_undisturbed(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    bruit_time crashed = run->nodes[subject].last_stopped;
    return br_run_calm_since(run) <= crashed ||
           (run->nodes[observer].well_since <= crashed && run->nodes[subject].well_since <= crashed &&
            br_truth_pair(run, observer, subject)->clear_since <= crashed &&
            run->truth->nodes[subject].accused_at < crashed);
}

/* The count is final once the observer has known the successor for a while, and no fault may have added to it. */
static void look_at_restart(struct br_run *run, struct restart *restart, uint32_t observer, uint32_t subject)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    if (!restart->is_owed || bruit_engine_module(engine, &bruit_status_module) == NULL)
        return;
    restart->is_owed = is_undisturbed(run, observer, subject);
    if (!restart->is_owed ||
        !br_truth_has_lasted(run, br_time_max(br_truth_known_since(run, observer, subject),
                                              br_truth_known_since(run, subject, observer)),
                             run->truth->memory))
        return;
    restart->is_owed = false;
    br_run_applies(run, &br_check_restarts);
    uint32_t failures_min = restart->is_watched && run->truth->nodes[subject].watches;
    if (restart->failures < failures_min || restart->failures > 1 || restart->joins != restart->failures)
        br_run_find_hint(run, &br_check_restarts, BR_OUTCOME_WRONG,
                    "n%u has crashed once and is back; n%u has reported %u failures and %u joins",
                    (unsigned)subject, (unsigned)observer, (unsigned)restart->failures, (unsigned)restart->joins);
}

/* Within two rounds the observer has probed the successor, and so has had its own word. */
static void look_at_announcement(struct br_run *run, uint32_t observer, uint32_t subject)
{
    if (observer != subject && br_run_is_member(run, subject) && run->truth->is_lossless &&
        run->truth->nodes[observer].watches && run->truth->nodes[subject].watches &&
        run->weakest.probe_interval != 0 && br_truth_holds_announcement(run, observer, subject) &&
        br_truth_has_lasted(run, br_truth_known_since(run, observer, subject), br_truth_two_rounds(run)))
        br_run_find_hint(run, &br_check_restarts, BR_OUTCOME_WRONG,
                         "n%u still waits for the restart of n%u, which is long back", (unsigned)observer,
                         (unsigned)subject);
}

static void look_at_restarts(struct br_run *run, void *state)
{
    for (uint32_t observer = 0; state != NULL && observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count && br_run_is_member(run, observer); subject++) {
            look_at_restart(run, restart_of(run, state, observer, subject), observer, subject);
            look_at_announcement(run, observer, subject);
        }
}

const struct br_check br_check_restarts = {
    .name = "restarts",
    .sentence = "a restart that was not announced is one failure and one join; without watching, at most one",
    .begin = begin_restarts,
    .on_stop = note_crash,
    .on_status = count_change,
    .look = look_at_restarts,
};
