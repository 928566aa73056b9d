/* The parameters of `bruit-sim spread`, shared by its two parts. */
#ifndef BR_SIM_COMMANDS_SPREAD_H
#define BR_SIM_COMMANDS_SPREAD_H

#include "sim/tool/command.h"

#include <bruit/engine.h>

#define BR_SPREAD_COMMAND "bruit-sim spread"

struct br_spread_question {
    struct br_numbers nodes, fanout, loss, dead; /* none empty */
    uint64_t trials;                             /* 0: as many as is usual */
    uint64_t seed;
    bool in_rounds;
    bool has_heartbeats; /* the news of a new member (sim/study/rumour.h), and not an event; then */
    enum bruit_heartbeat_mode modes[3]; /* in these ways */
    size_t mode_count;                  /* at least 1; without heartbeats 1 that means nothing */
    struct br_tool_output output;
};

/* Asks real engines (sim/study/rumour.h). Returns the exit code. */
int br_spread_on_engines(const struct br_spread_question *question);

#endif
