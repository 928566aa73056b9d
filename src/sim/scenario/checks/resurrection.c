/*
 * Resurrection: if an engine has declared a member dead or left, it considers it alive again only with a newer
 * incarnation, which only the member itself can create.
 *
 * "A member that has forgotten another altogether cannot tell old news of it from a join." Nothing is remembered for
 * ever.
 */
#include "sim/scenario/checks/pairs.h"

#include "engine/engine.h"

/* By observer and subject: the incarnation that died, and 1; 0: none. */
static int begin(struct br_run *run, void **state)
{
    *state = br_pairs_new(run, sizeof(uint64_t));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    for (uint32_t x = 0; x < run->capacity; x++) {
        uint64_t *died = br_pairs_find(state, node, x);
        if (died != NULL)
            *died = 0;
    }
}

static void on_told(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    if (told->about == BRUIT_SIM_NOBODY || run->nodes[told->about].is_odd ||
        run->nodes[told->about].has_moved)
        return;
    /* With heartbeats a verdict is one's own, and a heart that goes on is reason enough to change it. */
    if (bruit_sim_engine(run->sim, node)->core.config.detector == BRUIT_DETECTOR_HEARTBEAT)
        return;
    bool is_gone = told->changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT);
    uint64_t *died =
        is_gone ? br_pairs_make(state, node, told->about) : br_pairs_find(state, node, told->about);
    if (died == NULL)
        return;
    if (told->changes & BRUIT_CHANGE_JOINED && *died > 0)
        br_run_applies(run, &br_check_resurrection);
    /* Bits gather between two pulls, but the runner pulls after each input: one input, one change at most. */
    if (told->changes & BRUIT_CHANGE_JOINED && *died > 0 && told->member.incarnation < *died)
        br_run_find(run, &br_check_resurrection,
                    "n%u takes n%u for alive again with incarnation %u, dead was %u", (unsigned)node,
                    (unsigned)told->about, (unsigned)told->member.incarnation, (unsigned)(*died - 1));
    if (told->changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_FORGOTTEN))
        *died = 0;
    if (is_gone)
        *died = (uint64_t)told->member.incarnation + 1;
}

const struct br_check br_check_resurrection = {
    .name = "resurrection",
    .sentence = "the dead come back only with a newer incarnation",
    .begin = begin,
    .end = br_pairs_end,
    .on_start = on_start,
    .on_told = on_told,
};
