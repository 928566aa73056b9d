/* The entry points of <bruit/sim.h> that take growing structs; see abi/convert.h. */
#include "abi/convert.h"
#include "base/check.h"

#include <bruit/sim.h>

/* struct bruit_sim_config is a head, the configuration of the engines, and a tail. The last two grow. */
#define HEAD_SIZE offsetof(struct bruit_sim_config, engine)
#define TAIL_OFFSET (HEAD_SIZE + sizeof(struct bruit_config))

static size_t shared_tail_size(size_t sim_config_size, size_t config_size)
{
    BR_ASSERT(sim_config_size > HEAD_SIZE + config_size);
    return br_abi_min(sim_config_size - HEAD_SIZE - config_size, sizeof(struct bruit_sim_config) - TAIL_OFFSET);
}

static void import_sim_config(struct bruit_sim_config *native, const struct bruit_sim_config *config,
                              size_t sim_config_size, size_t config_size)
{
    const uint8_t *bytes = (const uint8_t *)config;
    bruit_sim_config_default(native);
    memcpy(native, bytes, HEAD_SIZE);
    br_abi_import(&native->engine, sizeof native->engine, bytes + HEAD_SIZE, BR_SIZE_MIN_config, config_size);
    memcpy((uint8_t *)native + TAIL_OFFSET, bytes + HEAD_SIZE + config_size,
           shared_tail_size(sim_config_size, config_size));
    bool is_valid = native->struct_size == sim_config_size && sim_config_size <= sizeof *native;
    native->struct_size = is_valid ? sizeof *native : 0;
}

void bruit_sim_config_default_sized(struct bruit_sim_config *config, size_t sim_config_size, size_t config_size)
{
    struct bruit_sim_config native;
    uint8_t *bytes = (uint8_t *)config;
    bruit_sim_config_default(&native);
    native.struct_size = sim_config_size;
    native.engine.struct_size = config_size;
    memset(bytes, 0, sim_config_size);
    memcpy(bytes, &native, HEAD_SIZE + br_abi_min(config_size, sizeof native.engine));
    memcpy(bytes + HEAD_SIZE + config_size, (uint8_t *)&native + TAIL_OFFSET,
           shared_tail_size(sim_config_size, config_size));
}

const char *bruit_sim_config_check_sized(const struct bruit_sim_config *config, size_t sim_config_size,
                                         size_t config_size)
{
    struct bruit_sim_config native;
    import_sim_config(&native, config, sim_config_size, config_size);
    return bruit_sim_config_check(&native);
}

uint64_t bruit_sim_memory_needed_sized(const struct bruit_sim_config *config, size_t sim_config_size,
                                       size_t config_size)
{
    struct bruit_sim_config native;
    import_sim_config(&native, config, sim_config_size, config_size);
    return bruit_sim_memory_needed(&native);
}

int bruit_sim_new_sized(struct bruit_sim **out, const struct bruit_sim_config *config, char *why, size_t why_size,
                        size_t sim_config_size, size_t config_size)
{
    struct bruit_sim_config native;
    import_sim_config(&native, config, sim_config_size, config_size);
    return bruit_sim_new(out, &native, why, why_size);
}

BR_ABI_DEFAULTS(sim_node_default, sim_node, node, (const struct bruit_sim *sim, struct bruit_sim_node *node),
                (sim, node))

BR_ABI_PUBLIC(int, sim_add, (struct bruit_sim * sim, const struct bruit_sim_node *options, uint32_t *node))
{
    struct bruit_sim_node native;
    bruit_sim_node_default(sim, &native);
    return bruit_sim_add(sim, BR_ABI_IMPORT(sim_node, &native, options), node);
}

BR_ABI_DEFAULTS(sim_rule_default, sim_rule, rule, (struct bruit_sim_rule * rule), (rule))

BR_ABI_PUBLIC(int, sim_rule_add, (struct bruit_sim * sim, const struct bruit_sim_rule *rule, uint32_t *id))
{
    struct bruit_sim_rule native;
    bruit_sim_rule_default(&native);
    return bruit_sim_rule_add(sim, BR_ABI_IMPORT(sim_rule, &native, rule), id);
}

BR_ABI_OUTPUT(bool, sim_next_event, sim_event, event, (struct bruit_sim * sim, struct bruit_sim_event *event),
              (sim, event))

BR_ABI_OUTPUT_VOID(sim_stats_get, sim_stats, out, (const struct bruit_sim *sim, struct bruit_sim_stats *out),
                   (sim, out))
