/*
 * Incarnations never decrease (SWIM section 4.2). The incarnation of a member that one engine knows only increases,
 * until the engine forgets the member. And no engine accepts an incarnation that the member never had.
 *
 * If a name returns at another address, memberlist's rules start again (docs/spec/wire/memberlist.md 6.3, step 5),
 * so such names are excluded. The second rule requires that messages cannot be forged: no corruption, or encryption.
 *
 * Nor does a member refute without end, as it would if another ignored each refutation and asked for the next.
 */
#include "engine/engine.h"
#include "sim/scenario/run.h"

#include <stdlib.h>

#define LOOK_EVERY 5 /* looks */
/* Larger clusters are examined in turns, so that a look costs O(n). */
#define OBSERVERS_MAX 200
/* Suspicions come at the pace of probes. Only a loop of round trips makes a member refute this often in a second. */
#define REFUTATIONS_MAX 20
#define REFUTATIONS_MIN 1000 /* in all, before that pace is judged */

struct seen {
    uint32_t looks;
    uint32_t next_observer;
    uint32_t numbers[]; /* by observer and subject; 0: unknown */
};

static int begin(struct br_run *run, void **state)
{
    *state = calloc(1, sizeof(struct seen) + (size_t)run->capacity * run->capacity * sizeof(uint32_t));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    struct seen *seen = state;
    for (uint32_t x = 0; x < run->capacity; x++)
        seen->numbers[(size_t)node * run->capacity + x] = 0;
}

static void judge(struct br_run *run, struct seen *seen, uint32_t node, uint32_t about, uint32_t incarnation)
{
    uint32_t *last = &seen->numbers[(size_t)node * run->capacity + about];
    if (run->nodes[about].is_odd || run->nodes[about].has_moved)
        return;
    if (*last > 1 && node != about) /* a first incarnation has no way back */
        br_run_applies(run, &br_check_incarnations);
    if (incarnation < *last)
        br_run_find(run, &br_check_incarnations, "to n%u, the incarnation of n%u went back from %u to %u",
                    (unsigned)node, (unsigned)about, (unsigned)*last, (unsigned)incarnation);
    uint32_t own = run->nodes[about].incarnation;
    if (incarnation > own) /* the member may have raised it since */
        own = br_run_incarnation(run, about);
    if (!run->is_forgeable && incarnation > own)
        br_run_find(run, &br_check_incarnations,
                    "n%u believes incarnation %u of n%u, which never went beyond %u", (unsigned)node,
                    (unsigned)incarnation, (unsigned)about, (unsigned)own);
    *last = incarnation;
}

static void on_told(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    struct seen *seen = state;
    if (told->about == BRUIT_SIM_NOBODY)
        return;
    if (told->changes & BRUIT_CHANGE_FORGOTTEN)
        seen->numbers[(size_t)node * run->capacity + told->about] = 0;
    else
        judge(run, seen, node, told->about, told->member.incarnation);
}

static void judge_refutations(struct br_run *run, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    uint64_t seconds = (br_run_now(run) - run->nodes[node].started) / BRUIT_SECOND;
    if (engine == NULL || run->is_forgeable || bruit_sim_starts(run->sim, node) > 1)
        return;
    uint32_t first = br_process_first_incarnation(engine->core.config.wall_clock);
    uint32_t refutations = engine->core.incarnation > first ? engine->core.incarnation - first : 0;
    if (refutations >= REFUTATIONS_MIN && refutations >= seconds * REFUTATIONS_MAX)
        br_run_find(run, &br_check_incarnations, "n%u refutes without end", (unsigned)node);
}

static void look_at(struct br_run *run, struct seen *seen, uint32_t node)
{
    judge_refutations(run, node);
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_member member;
    for (bruit_node n = 0; engine != NULL && (n = bruit_member_next(engine, n)) != 0;) {
        uint32_t about = bruit_member_get(engine, n, &member) == 0 ? bruit_sim_named(run->sim, member.name)
                                                                   : BRUIT_SIM_NOBODY;
        if (about != BRUIT_SIM_NOBODY)
            judge(run, seen, node, about, member.incarnation);
    }
}

static void look(struct br_run *run, void *state)
{
    struct seen *seen = state;
    if (seen->looks++ % LOOK_EVERY != 0)
        return;
    for (uint32_t i = 0; i < run->count && i < OBSERVERS_MAX; i++)
        look_at(run, seen, seen->next_observer++ % run->count);
}

const struct br_check br_check_incarnations = {
    .name = "incarnations",
    .sentence = "incarnations never go back, and nobody invents one",
    .begin = begin,
    .on_start = on_start,
    .on_told = on_told,
    .look = look,
};
