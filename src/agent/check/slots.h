/*
 * Limits the guarded runs under way, so that silent targets cannot use up the agent's files and threads.
 *
 * A *group* of checks gets one more slot only while it holds fewer than are free (the dynamic threshold of Choudhury
 * and Hahne). So one group takes half of the slots, two take a third each, and some stay free for the next.
 */
#ifndef BR_AGENT_CHECK_SLOTS_H
#define BR_AGENT_CHECK_SLOTS_H

#include "agent/check/kind.h"

/* A lookup takes so many files too: two ends of a socket, and the resolver's. */
#define BR_SLOT_FILES 3

/* Sets `has_slot`, or queues the runner. Returns false without memory. */
bool br_slot_request(struct br_runner *runner);

/* Gives up the runner's slot, or its place in the queue, if it has either. */
void br_slot_release(struct br_runner *runner);

/* Gives a slot to a queued runner and returns it, or NULL. Call it after each release, until it returns NULL. */
struct br_runner *br_slot_grant(struct br_runners *runners);

#endif
