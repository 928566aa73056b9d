/* What the features that read the store (kv.c) and write to it (kv_write.c) offer to others. */
#ifndef BR_AGENT_FEATURES_KV_H
#define BR_AGENT_FEATURES_KV_H

#include "agent/features/list.h"

/* The values of "Lifetime", in the order of enum bruit_kv_lifetime. NULL ends them. */
extern const char *const br_kv_lifetime_words[];

/* The error for a key that this agent lacks: why the key may exist, or BR_RPC_NO_SUCH_KEY. */
const char *br_agent_explain_missing_key(const struct br_agent *agent);

/*
 * kv_write.c, for the command of another feature: puts a key below BR_KV_LIVE as `kv-put` would, or deletes it if
 * `value` is empty. A `ttl` of 0 is none. The command returns the result, and is answered or postponed as `kv-put` is.
 * It needs the `cancel` hook below, and must keep no state of its own for the client.
 */
const char *br_request_write_live(struct br_request *request, struct bruit_bytes key, struct bruit_bytes value,
                                  bruit_time ttl, bruit_time timeout);

/*
 * The same for adding *amount to a counter, or with NULL for its reset. `how` has the TTL and what to wait for. The
 * answer has "Count" and "TTL" in the place of "Version".
 */
const char *br_request_write_counter(struct br_request *request, struct bruit_bytes name, const int64_t *amount,
                                     const struct bruit_kv_write *how);
/* Why the last call of <bruit/counter.h> has failed, or NULL if a key would have failed too. */
const char *br_request_explain_counter(struct br_request *request, int error);

/* Frees the module's place for a write whose client has gone. The write itself stays. */
void br_agent_cancel_write(struct br_agent *agent, struct br_call *call);

#endif
