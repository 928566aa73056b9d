/*
 * Which joins and failures a member reports after a process has ended.
 *
 * Revival: the process is not reported as joined again while none runs under its name.
 * Restarts: a restart that was not announced is one failure and one join. Without watching it may go unnoticed.
 */
#include "sim/scenario/truth.h"

#include <bruit/status.h>

#include <stdlib.h>

/* A refutation of the last moment may still be on its way. */
#define NEWS_IN_FLIGHT (5 * BRUIT_SECOND)

/* ------------------------------------------------------------------ revival */

/* A newcomer cannot tell stale gossip from a join. */
static bool has_outlived(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_run_node *process = &run->nodes[subject];
    return run->truth != NULL && br_run_is_member(run, observer) && run->nodes[observer].started < process->stopped &&
           br_truth_has_lasted(run, process->stopped, NEWS_IN_FLIGHT) && !process->is_odd && !run->is_forgeable;
}

static void judge_join(struct br_run *run, void *state, uint32_t node, uint32_t about, uint32_t change)
{
    (void)state;
    if (change == BRUIT_MEMBER_JOIN && has_outlived(run, node, about))
        br_run_find_hint(run, &br_check_revival, BR_OUTCOME_WRONG,
                         "n%u reports that n%u has joined, which ended %.1f s ago", (unsigned)node, (unsigned)about,
                         (double)(br_run_now(run) - run->nodes[about].stopped) / 1e9);
}

static void look_for_the_ended(struct br_run *run, void *state)
{
    (void)state;
    for (uint32_t subject = 0; run->truth != NULL && subject < run->count; subject++)
        for (uint32_t observer = 0; observer < run->count && !br_truth_runs(run, subject); observer++)
            if (has_outlived(run, observer, subject) && br_run_has_module(run, observer, &bruit_status_module))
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

static void note_end(struct br_run *run, void *state, uint32_t node)
{
    bool is_crash = !run->nodes[node].has_left && !run->nodes[node].has_announced && !run->is_forgeable;
    for (uint32_t i = 0; state != NULL && i < run->count; i++) {
        bool is_owed = is_crash && br_truth_pair(run, i, node)->is_witness && br_truth_runs(run, i) &&
                       br_run_has_module(run, i, &bruit_status_module);
        *restart_of(run, state, i, node) = (struct restart){.is_owed = is_owed};
        restart_of(run, state, node, i)->is_owed = false;
    }
}

static void count_change(struct br_run *run, void *state, uint32_t node, uint32_t about, uint32_t change)
{
    if (state == NULL)
        return;
    struct restart *restart = restart_of(run, state, node, about);
    restart->failures += change == BRUIT_MEMBER_FAILED;
    restart->joins += change == BRUIT_MEMBER_JOIN;
}

/* The count is final once the two have known each other for as long as a verdict can be on its way. */
static void look_at_restarts(struct br_run *run, void *state)
{
    for (uint32_t observer = 0; state != NULL && observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++) {
            struct restart *restart = restart_of(run, state, observer, subject);
            if (!restart->is_owed ||
                !br_truth_has_lasted(run, br_truth_met_since(run, observer, subject), run->truth->memory))
                continue;
            restart->is_owed = false;
            br_run_applies(run, &br_check_restarts);
            bool may_go_unnoticed = !run->truth->is_timely;
            if (restart->failures > 1 || restart->joins != restart->failures ||
                (restart->failures == 0 && !may_go_unnoticed))
                br_run_find_hint(run, &br_check_restarts, BR_OUTCOME_WRONG,
                                 "n%u has crashed once and is back; n%u has reported %u failures and %u joins",
                                 (unsigned)subject, (unsigned)observer, (unsigned)restart->failures,
                                 (unsigned)restart->joins);
        }
}

const struct br_check br_check_restarts = {
    .name = "restarts",
    .sentence = "a restart that was not announced is one failure and one join; with watch off, at most one",
    .begin = begin_restarts,
    .on_stop = note_end,
    .on_status = count_change,
    .look = look_at_restarts,
};
