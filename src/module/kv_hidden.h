/* For the agent, which must not pass over values that do not show: their owner is away, or they found no room. */
#ifndef BR_MODULE_KV_HIDDEN_H
#define BR_MODULE_KV_HIDDEN_H

#include <bruit/kv.h>

/* Has the key a value that shows, or that may show again? */
bool br_kv_is_deletable(const struct bruit_engine *engine, struct bruit_bytes key);
/* The first such key that begins with `prefix` and is greater than `after`, until the next input. Empty: none. */
struct bruit_bytes br_kv_next_deletable(const struct bruit_engine *engine, struct bruit_bytes prefix,
                                        struct bruit_bytes after);
/* The number of hidden values of other owners. Cost: a walk over all values, if any is owned. */
uint64_t br_kv_count_hidden(const struct bruit_engine *engine);
/* Has the store had no room for a write of others, which it still lacks? */
bool br_kv_is_too_small(const struct bruit_engine *engine);

#endif
