/*
 * A rehearsal of a restart: loads a member's disk into a new engine, and compares that store with the running one. So
 * each test with a disk finds a record that was forgotten, also if it restarts nobody. world.h does this at each end of
 * an engine.
 */
#ifndef BR_TEST_SUPPORT_REHEARSAL_H
#define BR_TEST_SUPPORT_REHEARSAL_H

#include "support/world.h"

/* NULL, or a sentence that says what a restart would lose. A disk that is busy or has failed promises nothing. */
const char *rehearse_restart(const struct world_node *node);

#endif
