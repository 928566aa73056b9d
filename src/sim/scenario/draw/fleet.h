/*
 * The agents of one seed, as far as the draw can know them without running it: agents.c sets them up, and incidents.c
 * lets things happen to them. Times are in milliseconds.
 */
#ifndef BR_SIM_SCENARIO_DRAW_FLEET_H
#define BR_SIM_SCENARIO_DRAW_FLEET_H

#include "sim/scenario/draw/draw.h"

/* A set in a scenario has at most 12 items, and each host may need one. */
#define BR_FLEET_MAX 18

struct br_fleet {
    struct br_draw *draw;
    uint32_t now;
    uint32_t count;
    /* By place: the node that is there now, because a replaced host leaves its place to a new node. */
    uint32_t nodes[BR_FLEET_MAX];
    bool is_down[BR_FLEET_MAX];
    uint32_t next_node;
    uint32_t writes; /* so far; each has a value of its own */
};

/* Writes one incident, which begins at `now`. It moves `now` on, though not always to the end of the incident. */
void br_draw_incident(struct br_fleet *f);
/* All agents but one lose their disks while that one is away. */
void br_draw_loss_of_disks(struct br_fleet *f);
/* An agent returns without its disk, and reaches a seed and nobody else; perhaps only at the seed's public address. */
void br_draw_far_newcomer(struct br_fleet *f);
/* Lets the agent at `place` write a key of any lifetime, or publish, at `now`. */
void br_draw_write(struct br_fleet *f, uint32_t place);
void br_draw_messages(struct br_fleet *f, uint32_t place);
/* Ends all faults and the scenario. Most agents that are down come back. */
void br_draw_end(struct br_fleet *f);
/* Starts it again at `now`, usually with its disk and at its address. */
void br_draw_return(struct br_fleet *f, uint32_t place);

#endif
