/*
 * The smallest size of each growing input: that of its first layout. A smaller `struct_size` was never initialised.
 * Each size follows from the last field and the widest type, so it holds on every machine. These lines never change.
 */
#ifndef BR_ABI_SIZES_H
#define BR_ABI_SIZES_H

#include <stddef.h>
#include <stdint.h>

#define BR_SIZE_UP_TO(type, last, widest)                                                                    \
    ((offsetof(struct bruit_##type, last) + sizeof((struct bruit_##type *)0)->last + _Alignof(widest) - 1) / \
     _Alignof(widest) * _Alignof(widest))

#define BR_SIZE_MIN_aggregate_options BR_SIZE_UP_TO(aggregate_options, epoch_round, uint64_t)
#define BR_SIZE_MIN_config BR_SIZE_UP_TO(config, has_store, uint64_t)
#define BR_SIZE_MIN_env BR_SIZE_UP_TO(env, trace_level, size_t)
#define BR_SIZE_MIN_event_options BR_SIZE_UP_TO(event_options, memory_max, size_t)
#define BR_SIZE_MIN_kv_options BR_SIZE_UP_TO(kv_options, entropy, uint64_t)
#define BR_SIZE_MIN_kv_write BR_SIZE_UP_TO(kv_write, ack_timeout, uint64_t)
#define BR_SIZE_MIN_query_options BR_SIZE_UP_TO(query_options, running_max, size_t)
#define BR_SIZE_MIN_query_params BR_SIZE_UP_TO(query_params, is_direct, uint64_t)
#define BR_SIZE_MIN_sim_node BR_SIZE_UP_TO(sim_node, cpu, uint64_t)
#define BR_SIZE_MIN_sim_rule BR_SIZE_UP_TO(sim_rule, mtu, uint64_t)
#define BR_SIZE_MIN_status_options BR_SIZE_UP_TO(status_options, leave_propagate_delay, uint64_t)
#define BR_SIZE_MIN_uv_options BR_SIZE_UP_TO(uv_options, one_by_one, size_t)

#endif
