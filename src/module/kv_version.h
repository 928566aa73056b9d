/* For the agent, which answers every write with a version and has no use for the rest of an entry. */
#ifndef BR_MODULE_KV_VERSION_H
#define BR_MODULE_KV_VERSION_H

#include <bruit/kv.h>

/* The `version` that bruit_kv_get() would give, or 0 if the key has no value. */
uint64_t br_kv_shown_version(const struct bruit_engine *engine, struct bruit_bytes key);

#endif
