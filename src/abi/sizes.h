/*
 * The sizes that growing structs had in release 0.1, whose programs do not pass them. Each size follows from the last
 * field and the widest type of that release, so it holds on every machine. These lines never change.
 */
#ifndef BR_ABI_SIZES_H
#define BR_ABI_SIZES_H

#include <stddef.h>
#include <stdint.h>

#define BR_SIZE_UP_TO(type, last, widest)                                                                    \
    ((offsetof(struct bruit_##type, last) + sizeof((struct bruit_##type *)0)->last + _Alignof(widest) - 1) / \
     _Alignof(widest) * _Alignof(widest))

#define BR_SIZE_0_1_aggregate_answer BR_SIZE_UP_TO(aggregate_answer, is_exact, uint64_t)
#define BR_SIZE_0_1_aggregate_options BR_SIZE_UP_TO(aggregate_options, epoch_round, uint64_t)
#define BR_SIZE_0_1_aggregate_stats BR_SIZE_UP_TO(aggregate_stats, memory, uint64_t)
#define BR_SIZE_0_1_aggregate_value BR_SIZE_UP_TO(aggregate_value, is_exact, uint64_t)
#define BR_SIZE_0_1_aggregate_view BR_SIZE_UP_TO(aggregate_view, alive, uint64_t)
#define BR_SIZE_0_1_aggregate_views BR_SIZE_UP_TO(aggregate_views, agreeing, uint64_t)
#define BR_SIZE_0_1_config BR_SIZE_UP_TO(config, has_store, uint64_t)
#define BR_SIZE_0_1_coord_stats BR_SIZE_UP_TO(coord_stats, resets, uint64_t)
#define BR_SIZE_0_1_datagram BR_SIZE_UP_TO(datagram, token, uint64_t)
#define BR_SIZE_0_1_env BR_SIZE_UP_TO(env, trace_level, size_t)
#define BR_SIZE_0_1_event BR_SIZE_UP_TO(event, data, size_t)
#define BR_SIZE_0_1_event_options BR_SIZE_UP_TO(event_options, memory_max, size_t)
#define BR_SIZE_0_1_heartbeat_info BR_SIZE_UP_TO(heartbeat_info, phi_milli, uint64_t)
#define BR_SIZE_0_1_heartbeat_item BR_SIZE_UP_TO(heartbeat_item, ttl, uint64_t)
#define BR_SIZE_0_1_kv_change BR_SIZE_UP_TO(kv_change, key, uint64_t)
#define BR_SIZE_0_1_kv_done BR_SIZE_UP_TO(kv_done, error, uint32_t)
#define BR_SIZE_0_1_kv_entry BR_SIZE_UP_TO(kv_entry, is_durable, uint64_t)
#define BR_SIZE_0_1_kv_options BR_SIZE_UP_TO(kv_options, entropy, uint64_t)
#define BR_SIZE_0_1_kv_stat BR_SIZE_UP_TO(kv_stat, requests, uint64_t)
#define BR_SIZE_0_1_kv_write BR_SIZE_UP_TO(kv_write, ack_timeout, uint64_t)
#define BR_SIZE_0_1_member BR_SIZE_UP_TO(member, is_self, uint64_t)
#define BR_SIZE_0_1_owner_info BR_SIZE_UP_TO(owner_info, share, uint64_t)
#define BR_SIZE_0_1_query BR_SIZE_UP_TO(query, payload, uint64_t)
#define BR_SIZE_0_1_query_answer BR_SIZE_UP_TO(query_answer, is_ack, size_t)
#define BR_SIZE_0_1_query_done BR_SIZE_UP_TO(query_done, is_early, uint32_t)
#define BR_SIZE_0_1_query_options BR_SIZE_UP_TO(query_options, running_max, size_t)
#define BR_SIZE_0_1_query_params BR_SIZE_UP_TO(query_params, is_direct, uint64_t)
#define BR_SIZE_0_1_sim_event BR_SIZE_UP_TO(sim_event, contacted, uint64_t)
#define BR_SIZE_0_1_sim_node BR_SIZE_UP_TO(sim_node, cpu, uint64_t)
#define BR_SIZE_0_1_sim_rule BR_SIZE_UP_TO(sim_rule, mtu, uint64_t)
#define BR_SIZE_0_1_sim_stats BR_SIZE_UP_TO(sim_stats, short_of_memory, uint64_t)
#define BR_SIZE_0_1_stats BR_SIZE_UP_TO(stats, drops, uint64_t)
#define BR_SIZE_0_1_status_counts BR_SIZE_UP_TO(status_counts, left, uint64_t)
#define BR_SIZE_0_1_status_info BR_SIZE_UP_TO(status_info, leave_time, uint64_t)
#define BR_SIZE_0_1_status_member BR_SIZE_UP_TO(status_member, is_self, uint64_t)
#define BR_SIZE_0_1_status_options BR_SIZE_UP_TO(status_options, leave_propagate_delay, uint64_t)
#define BR_SIZE_0_1_stream_op BR_SIZE_UP_TO(stream_op, bytes, size_t)
#define BR_SIZE_0_1_user_event BR_SIZE_UP_TO(user_event, is_replayed, uint64_t)
#define BR_SIZE_0_1_uv_options BR_SIZE_UP_TO(uv_options, one_by_one, size_t)
#define BR_SIZE_0_1_uv_stats BR_SIZE_UP_TO(uv_stats, store_failed, uint64_t)
#define BR_SIZE_0_1_wire_message BR_SIZE_UP_TO(wire_message, wants_nack, size_t)
#define BR_SIZE_0_1_wire_serf BR_SIZE_UP_TO(wire_serf, text, uint64_t)

/* This struct has a growing one in its middle. */
#define BR_SIZE_0_1_sim_config \
    (BR_SIZE_UP_TO(sim_config, private_rosters, uint64_t) - sizeof(struct bruit_config) + BR_SIZE_0_1_config)

#endif
