/*
 * Accuracy (Chandra and Toueg 1996): a healthy node is not declared dead, during the fault of another too.
 *
 * No detector is accurate in every network. So a verdict is right while its subject is exposed (exposure.c), and at an
 * observer whose own path to the subject has a fault that nobody bridges.
 */
#include "sim/scenario/truth.h"

static bool is_owed(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return observer != subject && br_truth_is_sound(run, observer) && !br_truth_is_exposed(run, subject) &&
           !br_truth_is_blind(run, observer, subject);
}

static void on_told(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    (void)state;
    if (!(told->changes & BRUIT_CHANGE_FAILED) || told->about == BRUIT_SIM_NOBODY || !is_owed(run, node, told->about))
        return;
    bool has_announced = run->nodes[told->about].has_announced ||
                         (run->truth != NULL && run->truth->nodes[told->about].is_quiet_restart);
    br_run_find_hint(run, &br_check_accuracy, BR_OUTCOME_WRONG, "n%u was told that n%u failed, which %s",
                     (unsigned)node, (unsigned)told->about,
                     has_announced ? "announced its restart and was not late" : "runs, and which no majority has lost");
}

static void look(struct br_run *run, void *state)
{
    (void)state;
    for (uint32_t observer = 0; observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count && br_truth_is_sound(run, observer); subject++)
            if (is_owed(run, observer, subject) && bruit_sim_belief(run->sim, observer, subject) == BRUIT_ALIVE) {
                br_run_applies(run, &br_check_accuracy);
                return;
            }
}

const struct br_check br_check_accuracy = {
    .name = "accuracy",
    .sentence = "a member that runs is not declared dead, unless a majority has lost it",
    .on_told = on_told,
    .look = look,
};
