/* For the agent's history: what changes in the store, and which member has written it. */
#ifndef BR_MODULE_KV_OBSERVER_H
#define BR_MODULE_KV_OBSERVER_H

#include "codec/kv.h"

#include <bruit/kv.h>

/*
 * Sets the one observer of the store; NULL removes it. The engine must have the kv module.
 *
 * The observer hears when any key, also a reserved one, gains or loses a value, but not when the disk is loaded, or
 * when an ephemeral value is hidden or shown again. It is called inside an input of the engine, just before the store
 * changes. So it may read the engine, which still has the old value, and must give it no input. The bytes of the change
 * are valid during the call.
 */
void br_kv_observe(struct bruit_engine *engine, br_kv_observer_fn on_change, void *context);

/* br_kv_hash_writer() of the member that has written the value of an entry, or 0 if its write does not say. */
uint32_t br_kv_writer_of(const struct bruit_engine *engine, const struct bruit_kv_entry *entry);
/* Iterates over the writers of all values, with repeats and some former ones: start with *position 0, stop at 0. */
uint32_t br_kv_next_writer(const struct bruit_engine *engine, uint32_t *position);

#endif
