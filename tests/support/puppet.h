/*
 * A puppet: a member of a world whose part in one module's protocol is played by the test. Its engine is real, and has
 * that module's capability, messages and channel. It talks with n0 alone.
 */
#ifndef BR_TEST_SUPPORT_PUPPET_H
#define BR_TEST_SUPPORT_PUPPET_H

#include "support/world.h"

/* Starts n0 with `module`, unless the test has done so, and `count` puppets that have a link with it. */
void puppets_start(struct world *w, const struct bruit_module *module, uint32_t count);
/* Sends one message on the link, and lets 5 ms pass, in which the answers come. */
void puppet_say(struct world *w, uint32_t node, struct bruit_bytes message);
/* The next message that has come from n0, valid until the next call; false if there is none. */
bool puppet_hear(const struct world *w, uint32_t node, struct bruit_bytes *message);
/* Stops and resumes reading, so that the link fills up. */
void puppet_pause(struct world *w, uint32_t node, bool is_paused);

#endif
