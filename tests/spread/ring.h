/* The scene of the rule tests of spread/: one core, its members in the order of the ring, and what it has logged. */
#ifndef BR_TEST_SPREAD_RING_H
#define BR_TEST_SPREAD_RING_H

#include "spread/successors.h"
#include "support/core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define START (100 * S)

static struct test_core t;
static struct br_core *const core = &t.core;
static struct br_successors successors;
static uint32_t ring[2048]; /* slots: ours, our successor's, and so on */
static char logged[256];    /* the last line */
static unsigned logged_count;

static inline void note_line(void *context, const struct bruit_trace_record *record)
{
    (void)context;
    bruit_trace_text(record, logged, sizeof logged);
    logged_count++;
}

static inline uint64_t identity(uint32_t slot)
{
    return t.roster.records[core->view.record[slot]].identity;
}

static inline int compare_on_ring(const void *a, const void *b)
{
    uint64_t ours = identity(core->self);
    return identity(*(const uint32_t *)a) - ours < identity(*(const uint32_t *)b) - ours ? -1 : 1;
}

/* All members run this release. */
static inline void begin_ring(uint32_t members)
{
    test_core_init(&t, members, 1);
    core->now = START;
    core->life = BR_TRAIT_LINKS;
    core->config.early_sync_delay = 250 * MS;
    core->config.early_sync_budget = 65536;
    br_tracer_init(&core->tracer, note_line, NULL, BRUIT_TRACE_INFO);
    logged_count = 0;
    successors = (struct br_successors){.core = core};
    memset(ring, 0, sizeof ring);
    memcpy(ring, core->view.order, members * sizeof *ring);
    qsort(ring, members, sizeof *ring, compare_on_ring);
    for (uint32_t i = 1; i < members; i++)
        br_view_set_life(&core->view, ring[i], BR_TRAIT_LINKS);
}

static inline void make_serf(uint32_t place)
{
    br_view_set_life(&core->view, ring[place], 0);
}

static inline void believe(uint32_t place, enum bruit_state state)
{
    test_core_believe(&t, ring[place], state, 1);
}

static inline uint32_t place_of(uint32_t slot)
{
    uint32_t place = 0;
    while (ring[place] != slot)
        assert_true(++place < sizeof ring / sizeof *ring);
    return place;
}

#define TEST(function) cmocka_unit_test_teardown(function, end)

#endif
