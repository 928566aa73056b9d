/*
 * Events: a program that follows only the events learns of every join.
 *
 * The check keeps two member lists for each node, as a load balancer would: one from BRUIT_EVENT_MEMBER and one from
 * BRUIT_EVENT_STATUS. No update may be about a member that is missing from its list. And on a node that has been
 * healthy for a while, each list contains every live member of the table that it follows.
 */
#include "sim/scenario/run.h"

#include <bruit/status.h>

#include <stdlib.h>
#include <string.h>

enum list { MEMBER_LIST = 1, STATUS_LIST = 2 };

/* The status module repeats events that found no memory every 15 s. */
#define RETRY_MAX (60 * BRUIT_SECOND)

/* By observer and subject: bits of enum list. */
static int begin(struct br_run *run, void **state)
{
    *state = calloc(run->capacity, run->capacity);
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static uint8_t *lists_of(const struct br_run *run, void *state, uint32_t node)
{
    return (uint8_t *)state + (size_t)node * run->capacity;
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    bool is_preloaded = run->scenario->begin == BR_BEGIN_KNOWN && node < run->scenario->config.nodes &&
                        bruit_sim_starts(run->sim, node) == 1;
    memset(lists_of(run, state, node), 0, run->capacity);
    if (is_preloaded) /* with the first nodes only: the join of a replacement is news */
        memset(lists_of(run, state, node), MEMBER_LIST | STATUS_LIST, run->scenario->config.nodes);
}

static void expect_listed(struct br_run *run, void *state, uint32_t node, uint32_t about, enum list list)
{
    uint8_t *lists = &lists_of(run, state, node)[about];
    if (!(*lists & list))
        br_run_find(run, &br_check_events, "n%u has n%u as a live member, but no %s event told of its join",
                    (unsigned)node, (unsigned)about, list == MEMBER_LIST ? "member" : "status");
    *lists |= (uint8_t)list; /* one finding is enough */
}

static void on_told(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    if (told->about == BRUIT_SIM_NOBODY)
        return;
    uint8_t *lists = &lists_of(run, state, node)[told->about];
    if (told->member.state >= BRUIT_DEAD)
        *lists &= (uint8_t)~MEMBER_LIST;
    else if (told->changes & BRUIT_CHANGE_JOINED)
        *lists |= MEMBER_LIST;
    else
        expect_listed(run, state, node, told->about, MEMBER_LIST);
}

static void on_status(struct br_run *run, void *state, uint32_t node, uint32_t about, uint32_t change)
{
    uint8_t *lists = &lists_of(run, state, node)[about];
    if (change == BRUIT_MEMBER_JOIN)
        *lists |= STATUS_LIST;
    else if (change == BRUIT_MEMBER_UPDATE)
        expect_listed(run, state, node, about, STATUS_LIST);
    else
        *lists &= (uint8_t)~STATUS_LIST;
}

/* One node a second, in turn. */
static void look(struct br_run *run, void *state)
{
    bruit_time now = br_run_now(run);
    uint32_t node = (uint32_t)(now / BRUIT_SECOND % run->count);
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    if (engine == NULL || now < RETRY_MAX || run->nodes[node].well_since > now - RETRY_MAX)
        return;
    if (bruit_member_alive_count(engine) > 1)
        br_run_applies(run, &br_check_events);
    for (uint32_t about = 0; about < run->count; about++) {
        struct bruit_status_member member;
        if (lists_of(run, state, node)[about] == (MEMBER_LIST | STATUS_LIST) || run->nodes[about].is_odd)
            continue;
        int belief = bruit_sim_belief(run->sim, node, about);
        if (belief == BRUIT_ALIVE || belief == BRUIT_SUSPECT)
            expect_listed(run, state, node, about, MEMBER_LIST);
        if (bruit_status_find(engine, bruit_sim_name(run->sim, about), &member) == 0 &&
            member.status == BRUIT_STATUS_ALIVE)
            expect_listed(run, state, node, about, STATUS_LIST);
    }
}

const struct br_check br_check_events = {
    .name = "events",
    .sentence = "events tell every join",
    .begin = begin,
    .on_start = on_start,
    .on_told = on_told,
    .on_status = on_status,
    .look = look,
};
