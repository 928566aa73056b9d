/*
 * Turns a seed into a scenario: a cluster, its network, and its faults. seed.c chooses one of eight kinds, each of
 * which has a file.
 *
 * The scenario meets the conditions of the checks (run.c): links lose at most a tenth outside of faults, Serf's
 * reconnect is present, and processes join a node when they start. Everything else is random.
 *
 * At most one argument of a call may draw a number. C leaves the order of arguments open, and gcc and clang differ in
 * it, so a seed would otherwise be another scenario on another machine.
 */
#ifndef BR_SIM_SCENARIO_DRAW_DRAW_H
#define BR_SIM_SCENARIO_DRAW_DRAW_H

#include "base/rng.h"
#include "sim/scenario/swarm/swarm.h"

#include <stdarg.h>
#include <stdio.h>

struct br_draw {
    struct br_rng rng;
    struct br_rng distance; /* a stream of its own for far clusters and silent seeds, which leaves the others alone */
    struct br_rng timeouts; /* the same for the timeouts of modules */
    bool has_only_agents;   /* isolations are longer, or the check "isolation" would judge too few seeds */
    bool is_beyond_mixed;   /* of the mixed seeds, half must have the agent's defaults */
    char *text;             /* borrowed; BR_SWARM_TEXT_MAX bytes */
    size_t size;
    uint32_t nodes;
    uint32_t zones;
    bool has_keys;
    bool has_events;  /* all modules */
    uint32_t timeout; /* of a probe, in ms: a network slower than that is not drawn */
};

/* The kinds of seeds. Each writes a whole scenario but for its line `seed`. */
void br_draw_agents(struct br_draw *d);
void br_draw_engines(struct br_draw *d);
void br_draw_graphs(struct br_draw *d);
void br_draw_hubs(struct br_draw *d);
void br_draw_tls(struct br_draw *d);
void br_draw_topics(struct br_draw *d);
void br_draw_two_clusters(struct br_draw *d);
void br_draw_zones(struct br_draw *d);

/* faults.c. These two write lines of settings. */
void br_draw_watch(struct br_draw *d);
void br_draw_network(struct br_draw *d);
/* This writes a set of nodes. */
void br_draw_nodes(struct br_draw *d);
/* These write what follows `at TIME`: any fault, or one of a process, of its speed, or of the network. */
void br_draw_fault(struct br_draw *d);
void br_draw_process(struct br_draw *d);
void br_draw_slowness(struct br_draw *d);
void br_draw_link(struct br_draw *d);

static inline uint32_t below(struct br_draw *d, uint32_t bound)
{
    return br_rng_below(&d->rng, bound);
}

static inline bool one_in(struct br_draw *d, uint32_t n)
{
    return below(d, n) == 0;
}

static inline uint32_t between(struct br_draw *d, uint32_t least, uint32_t most)
{
    return least + below(d, most - least + 1);
}

static inline uint32_t node(struct br_draw *d)
{
    return below(d, d->nodes);
}

static inline void say(struct br_draw *d, const char *format, ...) __attribute__((format(printf, 2, 3)));
static inline void say(struct br_draw *d, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(d->text + d->size, BR_SWARM_TEXT_MAX - d->size, format, arguments);
    va_end(arguments);
    if (size > 0 && (size_t)size < BR_SWARM_TEXT_MAX - d->size)
        d->size += (size_t)size;
    d->text[d->size] = 0;
}

#endif
