/* The entry points of the engine that take growing structs; see abi/convert.h. */
#include "abi/convert.h"

#include <bruit/heartbeat.h>
#include <bruit/module.h>

BR_ABI_DEFAULTS(config_lan, config, config, (struct bruit_config * config), (config))

BR_ABI_DEFAULTS(config_wan, config, config, (struct bruit_config * config), (config))

BR_ABI_DEFAULTS(config_local, config, config, (struct bruit_config * config), (config))

const char *bruit_config_check_sized(const struct bruit_config *config, size_t config_size)
{
    struct bruit_config native;
    br_abi_import_config(&native, config, config_size);
    return bruit_config_check(&native);
}

int bruit_engine_new_sized(struct bruit_engine **out, const struct bruit_config *config, const struct bruit_env *env,
                           bruit_time now, size_t config_size, size_t env_size)
{
    struct bruit_config native_config;
    struct bruit_env native_env;
    br_abi_import_config(&native_config, config, config_size);
    br_abi_import_env(&native_env, env, env_size);
    return bruit_engine_new(out, &native_config, &native_env, now);
}

BR_ABI_OUTPUT(bool, next_datagram, datagram, out,
              (struct bruit_engine * engine, uint8_t *buffer, size_t capacity, struct bruit_datagram *out,
               bruit_time now),
              (engine, buffer, capacity, out, now))

BR_ABI_OUTPUT(bool, next_stream_op, stream_op, out, (struct bruit_engine * engine, struct bruit_stream_op *out),
              (engine, out))

BR_ABI_OUTPUT(bool, next_event, event, out, (struct bruit_engine * engine, struct bruit_event *out), (engine, out))

BR_ABI_OUTPUT_VOID(stats_get, stats, out, (const struct bruit_engine *engine, struct bruit_stats *out), (engine, out))

BR_ABI_OUTPUT(int, heartbeat_get, heartbeat_info, out,
              (const struct bruit_engine *engine, bruit_node node, struct bruit_heartbeat_info *out),
              (engine, node, out))

BR_ABI_OUTPUT(int, heartbeat_value, heartbeat_item, out,
              (const struct bruit_engine *engine, bruit_node node, struct bruit_bytes key,
               struct bruit_heartbeat_item *out),
              (engine, node, key, out))

BR_ABI_OUTPUT(bool, heartbeat_next, heartbeat_item, out,
              (const struct bruit_engine *engine, bruit_node node, uint32_t *at, struct bruit_heartbeat_item *out),
              (engine, node, at, out))

BR_ABI_OUTPUT(int, member_get, member, out,
              (const struct bruit_engine *engine, bruit_node node, struct bruit_member *out), (engine, node, out))

BR_ABI_OUTPUT(bool, link_get, link, out, (const struct bruit_engine *engine, size_t index, struct bruit_link *out),
              (engine, index, out))

int bruit_host_emit_sized(struct bruit_host *host, const struct bruit_event *event, size_t event_size)
{
    struct bruit_event native = {0};
    memcpy(&native, event, br_abi_min(event_size, sizeof native));
    return bruit_host_emit(host, &native);
}
