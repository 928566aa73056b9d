/* Asks the program whether members may be in its cluster: env.check_member and env.check_merge. */
#ifndef BR_ENGINE_VETO_H
#define BR_ENGINE_VETO_H

#include "engine/engine.h"

/* Each returns NULL, or the program's reason for a refusal. The first needs a hook and a valid address. */
const char *br_veto_member(const struct bruit_engine *engine, const struct br_alive *identity);

/* Shows each member of a complete state to `judge->check_merge`, until that refuses one. */
const char *br_veto_state(const struct br_core *core, const struct bruit_env *judge,
                          const struct br_their_state *state);

#endif
