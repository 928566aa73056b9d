/* A long answer of a command, written in slices between which the loop serves others (decision 0121). */
#ifndef BR_AGENT_RPC_SLICES_H
#define BR_AGENT_RPC_SLICES_H

#include "agent/rpc/call.h"

/* The first field of the command's own state, which comes from malloc(). The command sets the two functions. */
struct br_slices {
    /* Appends a small part to `out`, and returns true after the last. It keeps no pointer into the engine. */
    bool (*step)(struct br_slices *slices);
    void (*release)(struct br_slices *slices); /* frees all that the state holds, but not the state */
    struct br_blob out;
    struct br_caller *client;
};

/* At the start of a command that has slices. If too many wait, it postpones the command, which must return this. */
#define BR_SLICES_BUSY "too many long answers are under way"
bool br_slices_admit(struct br_request *request);

/*
 * At the end of a command that only RPC clients call, and that returns NULL: takes over `slices`, and has its steps
 * continue request->out. The request's arguments end with this call. The client's next commands wait for the answer.
 */
void br_request_write_in_slices(struct br_request *request, struct br_slices *slices);

/* The `cancel` of such a command. */
void br_slices_cancel(struct br_agent *agent, struct br_call *call);

#endif
