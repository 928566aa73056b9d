/*
 * The functions of <bruit/heartbeat.h>: the items that we publish, and reading what is known of each member.
 */
#include "base/time.h"
#include "engine/heartbeat/core.h"

#include <bruit/heartbeat.h>

/*
 * We keep our own tombstones for this long. A peer that was away for longer is reset (member/items.h). Others drop them
 * when they learn our floor.
 */
#define TOMBSTONE_TIME (3600 * BRUIT_SECOND)

/* ---- our own state ---- */

static int change_item(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value,
                       uint32_t ttl, bool is_deleted)
{
    struct br_core *core = &engine->core;
    uint32_t *version = &core->pulse.version[core->self];
    struct br_items_owner *owner = br_items_owner(&core->items, core->self);
    if (owner == NULL)
        return BRUIT_ENOMEM;
    if (*version == UINT32_MAX)
        return BRUIT_EFULL;
    const struct br_heartbeat_item change = {
        .version = *version + 1, .ttl = ttl, .is_deleted = is_deleted, .key = key, .value = value};
    if (!br_items_may_change(owner, &change))
        return BRUIT_EFULL;
    int status = br_items_put(&core->items, owner, &change, core->now);
    if (status != 0)
        return status;
    (*version)++;
    br_digest_tell(&engine->digest, core->self);
    return 0;
}

int bruit_heartbeat_set(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value,
                        uint32_t ttl_seconds, bruit_time now)
{
    br_engine_input(engine, now);
    if (!br_heartbeat_is_on(engine))
        return BRUIT_ENOSYS;
    if (key.size == 0 || key.size > BRUIT_HEARTBEAT_KEY_MAX)
        return BRUIT_EINVAL;
    if (value.size > BRUIT_HEARTBEAT_VALUE_MAX)
        return BRUIT_ETOOBIG;
    if (engine->leave_stage != BR_LEAVE_NOT)
        return BRUIT_ECLOSED;
    return change_item(engine, key, value, ttl_seconds, false);
}

int bruit_heartbeat_delete(struct bruit_engine *engine, struct bruit_bytes key, bruit_time now)
{
    br_engine_input(engine, now);
    const struct br_items_owner *owner = br_items_find(&engine->core.items, engine->core.self);
    if (!br_heartbeat_is_on(engine))
        return BRUIT_ENOSYS;
    if (owner == NULL || br_items_get(owner, key, now) == NULL)
        return BRUIT_ENOENT;
    if (engine->leave_stage != BR_LEAVE_NOT)
        return BRUIT_ECLOSED;
    return change_item(engine, key, br_bytes(NULL, 0), 0, true);
}

/* Deletes one item that has expired, or drops one old tombstone. False: there is none, or no memory. */
static bool end_item(struct bruit_engine *engine, struct br_items_owner *owner)
{
    struct br_core *core = &engine->core;
    for (uint32_t i = 0; i < owner->count; i++) {
        const struct br_item *item = &owner->items[i];
        if (!item->is_deleted && item->until <= core->now)
            return change_item(engine, br_item_key(item), br_bytes(NULL, 0), 0, true) == 0;
        if (item->is_deleted && br_time_since(item->until, core->now) > TOMBSTONE_TIME) {
            br_items_raise_floor(&core->items, owner, item->version);
            return true;
        }
    }
    return false;
}

void br_heartbeat_end_items(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    struct br_items_owner *owner = br_items_find(&core->items, core->self);
    while (owner != NULL && !core->leaving && end_item(engine, owner))
        ; /* one at a time, since each changes the list */
}

/* ---- reading ---- */

uint64_t bruit_heartbeat_generation(const struct bruit_engine *engine)
{
    return br_heartbeat_is_on(engine) ? engine->core.incarnation : 0;
}

int bruit_heartbeat_get(const struct bruit_engine *engine, bruit_node node, struct bruit_heartbeat_info *out)
{
    const struct br_core *core = &engine->core;
    const struct br_heartbeat *hb = &engine->heartbeat;
    if (!br_heartbeat_is_on(engine))
        return BRUIT_ENOSYS;
    if (!br_view_is_known(&core->view, node))
        return BRUIT_ENOENT;
    *out = (struct bruit_heartbeat_info){.generation = core->view.incarnation[node],
                                         .heartbeat = core->pulse.heartbeat[node],
                                         .version = core->pulse.version[node],
                                         .limit = br_accrual_limit(&hb->pairs[node], &hb->rule)};
    if (node == core->self)
        return 0;
    double phi = 1000.0 * br_heartbeat_phi(hb, node);
    out->silence = br_heartbeat_silence(hb, node);
    out->phi_milli = phi < 1e6 ? (uint32_t)phi : 1000000;
    return 0;
}

static void show_item(struct bruit_heartbeat_item *out, const struct br_item *item, bruit_time now)
{
    *out = (struct bruit_heartbeat_item){.key = br_item_key(item),
                                         .value = br_item_value(item),
                                         .version = item->version,
                                         .ttl = item->until == BRUIT_NEVER ? BRUIT_NEVER : item->until - now};
}

int bruit_heartbeat_value(const struct bruit_engine *engine, bruit_node node, struct bruit_bytes key,
                          struct bruit_heartbeat_item *out)
{
    const struct br_core *core = &engine->core;
    const struct br_items_owner *owner = br_items_find(&core->items, node);
    const struct br_item *item = owner == NULL ? NULL : br_items_get(owner, key, core->now);
    if (!br_heartbeat_is_on(engine))
        return BRUIT_ENOSYS;
    if (item == NULL)
        return BRUIT_ENOENT;
    show_item(out, item, core->now);
    return 0;
}

bool bruit_heartbeat_next(const struct bruit_engine *engine, bruit_node node, uint32_t *at,
                          struct bruit_heartbeat_item *out)
{
    const struct br_items_owner *owner = br_items_find(&engine->core.items, node);
    for (uint32_t i = 0; owner != NULL && i < owner->count; i++) {
        const struct br_item *item = &owner->items[i];
        if (item->version <= *at || !br_item_is_live(item, engine->core.now))
            continue;
        *at = item->version;
        show_item(out, item, engine->core.now);
        return true;
    }
    return false;
}
