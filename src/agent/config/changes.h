/* Which changed settings a reload does not apply. */
#ifndef BR_AGENT_CONFIG_CHANGES_H
#define BR_AGENT_CONFIG_CHANGES_H

#include "agent/config/options.h"

/* The end of each warning about such a setting. */
#define BR_NEEDS_RESTART "takes effect only after a restart"

/* Whether a reload applies a new value of this key of the configuration. */
bool br_option_is_reloaded(const char *key);

/* Warns about each key that differs between the running agent and a reload, and that only a start applies. */
void br_options_note_restarts(const struct br_options *running, const struct br_options *fresh, br_options_note_fn note,
                              void *context);

/*
 * Whether a reload applies the fresh rpc_auth. It never changes whether RPC asks for a token: a file that is missing
 * for a moment must not open the agent.
 */
bool br_options_reload_rpc_auth(const struct br_options *running, const struct br_options *fresh);

/* The key of a new or changed security setting that needs a restart, or NULL. A reload with one must fail. */
const char *br_options_pending_guard(const struct br_options *running, const struct br_options *fresh);

#endif
