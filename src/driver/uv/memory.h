/* The engine's memory_max for the limits that a user sets, in the agent and in the libraries. */
#ifndef BR_DRIVER_UV_MEMORY_H
#define BR_DRIVER_UV_MEMORY_H

#include "base/check.h"

#include <bruit/config.h>
#include <bruit/kv.h>
#include <bruit/topic.h>

/* A store of small keys takes 3.4 times its limit, and topics use at most a quarter of memory_max. */
#define BR_UV_MEMORY_PER_BYTE 4
#define BR_UV_MEMORY_PER_FEED 1024

static inline uint64_t br_uv_excess_of(uint64_t limit, uint64_t standard)
{
    BR_ASSERT(limit <= UINT64_MAX / 16); /* or the caller's sum could overflow */
    return limit > standard ? limit - standard : 0;
}

/*
 * Raises config->memory_max by what the limits need beyond their defaults, unless the program has changed it. Otherwise
 * the engine would run out of memory before a module reached its limit. A limit of 0 stands for its default.
 */
static inline void br_uv_fit_memory(struct bruit_config *config, uint64_t kv_memory, uint64_t topic_memory,
                                    uint32_t topic_feeds)
{
    struct bruit_config profile;
    struct bruit_kv_options state;
    struct bruit_topic_options topics;
    bruit_config_lan(&profile);
    bruit_kv_options_default(&state);
    bruit_topic_options_default(&topics);
    if (config->memory_max != profile.memory_max)
        return;
    uint64_t needed = profile.memory_max + BR_UV_MEMORY_PER_BYTE * br_uv_excess_of(kv_memory, state.bytes_max) +
                      BR_UV_MEMORY_PER_BYTE * br_uv_excess_of(topic_memory, topics.keep_bytes) +
                      BR_UV_MEMORY_PER_FEED * br_uv_excess_of(topic_feeds, topics.feeds_max);
    config->memory_max = needed < SIZE_MAX ? (size_t)needed : SIZE_MAX;
}

#endif
