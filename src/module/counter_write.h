/* For the agent, whose clients wait for an add as for a write. */
#ifndef BR_MODULE_COUNTER_WRITE_H
#define BR_MODULE_COUNTER_WRITE_H

#include <bruit/counter.h>

/* As bruit_counter_add(), but an input that writes the entry at once. `how` and `request` are those of a reset. */
int br_counter_add_awaited(struct bruit_engine *engine, struct bruit_bytes name, int64_t amount, bruit_time ttl,
                           const struct bruit_kv_write *how, uint32_t *request, struct bruit_counter *out,
                           bruit_time now);

#endif
