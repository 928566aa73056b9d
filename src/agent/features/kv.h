/* What the commands that write keys (kv_write.c) need of the feature that opens and reads the store (kv.c). */
#ifndef BR_AGENT_FEATURES_KV_H
#define BR_AGENT_FEATURES_KV_H

#include "agent/features/list.h"

/* The values of "Lifetime", in the order of enum bruit_kv_lifetime. NULL ends them. */
extern const char *const br_kv_lifetime_words[];

/* The error for a key that this agent lacks: why the key may exist, or BR_RPC_NO_SUCH_KEY. */
const char *br_agent_explain_missing_key(const struct br_agent *agent);

#endif
