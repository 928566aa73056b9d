/*
 * Heartbeat gossip: the content of members, which each member alone may change. That is its identity (name, address,
 * versions, metadata) and its items (member/items.h).
 *
 * The owner numbers its changes of both with one version. So one number says how much a peer has, and only what is
 * above it is sent. claim.c decides whether an entry is newer than what we have.
 */
#include "engine/heartbeat/core.h"

/* The bytes of an entry besides identity and items. */
#define ITEMS_AROUND 40

/* ---- writing ---- */

static uint32_t identity_version(const struct bruit_engine *engine, uint32_t slot)
{
    const struct br_items_owner *owner = br_items_find(&engine->core.items, slot);
    if (slot == engine->core.self)
        return engine->identity_version;
    return owner == NULL ? engine->core.pulse.version[slot] : owner->identity_version;
}

/* Adds the items above `version`; all of them if the peer may hold items whose tombstones have been dropped. */
static void add_items(const struct bruit_engine *engine, struct br_heartbeat_entry *entry, uint32_t slot,
                      uint32_t version, uint32_t floor, size_t room, struct br_heartbeat_content *content)
{
    const struct br_items_owner *owner = br_items_find(&engine->core.items, slot);
    struct br_writer w;
    uint32_t last;
    bool whole;
    if (owner == NULL)
        return;
    bool resets = version < owner->floor && floor < owner->floor && version > 0;
    br_writer_init(&w, content->items, room < sizeof content->items ? room : sizeof content->items);
    entry->item_count = br_items_write(owner, resets ? 0 : version, &w, engine->core.now, &last, &whole);
    entry->items = br_writer_bytes(&w);
    entry->flags |= BR_HEARTBEAT_ITEMS | (resets ? BR_HEARTBEAT_RESET : 0);
    entry->floor = owner->floor;
    if (!whole)
        entry->version = last;
}

struct br_heartbeat_entry br_heartbeat_content_of(const struct bruit_engine *engine, uint32_t slot,
                                                  uint32_t version, uint32_t floor, size_t room,
                                                  struct br_heartbeat_content *content)
{
    const struct br_core *core = &engine->core;
    struct br_heartbeat_entry entry = br_digest_entry(core, slot);
    size_t used = ITEMS_AROUND;
    if (entry.version == 0)
        return entry; /* we have none of it ourselves */
    if (version < identity_version(engine, slot)) {
        entry.flags |= BR_HEARTBEAT_IDENTITY;
        entry.identity = br_fragment_alive(br_core_fragment(core, slot), 0);
        entry.identity.incarnation = identity_version(engine, slot);
        entry.identity.capabilities = core->view.capabilities[slot];
        used += br_core_fragment(core, slot)->size;
    }
    add_items(engine, &entry, slot, version, floor, room > used ? room - used : 0, content);
    return entry;
}

/* ---- reading ---- */

/* May the member have this address? A live one may only move when it was restarted. */
static bool may_stand(struct bruit_engine *engine, uint32_t slot, const struct br_alive *identity,
                      bool is_reborn)
{
    struct br_core *core = &engine->core;
    if (br_fragment_same_address(br_core_fragment(core, slot), identity))
        return true;
    if (core->view.state[slot] == BRUIT_DEAD || core->view.state[slot] == BRUIT_LEFT)
        return true;
    if (!is_reborn) /* if two members share the name, they find out themselves: may_outbid() */
        br_claim_conflict(engine, slot, identity);
    return is_reborn;
}

int br_heartbeat_take_identity(struct bruit_engine *engine, uint32_t slot,
                               const struct br_heartbeat_entry *entry)
{
    struct br_core *core = &engine->core;
    struct br_alive identity = entry->identity;
    if (!br_claim_is_fit(engine, &identity) ||
        !may_stand(engine, slot, &identity, core->pulse.version[slot] == 0))
        return 0;
    uint32_t record = br_roster_intern(core->roster, &identity);
    if (record == 0)
        return BRUIT_ENOMEM;
    bool is_same = br_bytes_equal(br_fragment_meta(br_core_fragment(core, slot)), identity.meta) &&
                   br_fragment_same_address(br_core_fragment(core, slot), &identity);
    br_view_identify(&core->view, slot, record);
    if (!is_same)
        br_hosts_changed(engine, slot, BRUIT_CHANGE_UPDATED);
    br_claim_own_capabilities(engine, slot, identity.capabilities);
    br_life_follow_version(engine, slot);
    return 0;
}

/* Adds encoded items and skips those that we have: 0, BRUIT_ENOMEM, or BRUIT_EFULL when there are too many. */
static int put_items(struct br_core *core, struct br_items_owner *owner, struct bruit_bytes left)
{
    struct br_heartbeat_item item;
    while (br_heartbeat_item_next(&left, &item)) {
        if (owner->count > 0 && item.version <= owner->items[owner->count - 1].version)
            continue;
        int status = br_items_put(&core->items, owner, &item, core->now);
        if (status != 0)
            return status;
    }
    return 0;
}

int br_heartbeat_take_items(struct bruit_engine *engine, uint32_t slot,
                            const struct br_heartbeat_entry *entry)
{
    struct br_core *core = &engine->core;
    struct br_items_owner *owner = br_items_owner(&core->items, slot);
    if (owner == NULL)
        return BRUIT_ENOMEM;
    if (entry->flags & BR_HEARTBEAT_IDENTITY)
        owner->identity_version = entry->identity.incarnation;
    else if (owner->identity_version == 0) /* its first items, after its identity */
        owner->identity_version = core->pulse.version[slot];
    if (entry->flags & BR_HEARTBEAT_RESET)
        br_items_reset(&core->items, owner);
    br_items_raise_floor(&core->items, owner, entry->floor);
    int status = put_items(core, owner, entry->items);
    if (status == BRUIT_EFULL)
        br_core_drop(core, BRUIT_DROP_HEARTBEAT_STATE);
    /*
     * Keep none rather than some: if one item were missing, nobody would ever notice. After a reset, our version no
     * longer says what we have. Otherwise what has found no memory is above it, and comes again.
     */
    if (status == BRUIT_EFULL || (status != 0 && entry->flags & BR_HEARTBEAT_RESET))
        br_heartbeat_forget_content(engine, slot);
    return status;
}

void br_heartbeat_forget_content(struct bruit_engine *engine, uint32_t slot)
{
    struct br_items_owner *owner = br_items_find(&engine->core.items, slot);
    if (owner != NULL)
        br_items_reset(&engine->core.items, owner);
    engine->core.pulse.version[slot] = 0;
}

int br_heartbeat_take_content(struct bruit_engine *engine, uint32_t slot,
                              const struct br_heartbeat_entry *entry)
{
    int status = 0;
    if (entry->flags & BR_HEARTBEAT_IDENTITY)
        status = br_heartbeat_take_identity(engine, slot, entry);
    if (status == 0 && entry->flags & BR_HEARTBEAT_ITEMS)
        status = br_heartbeat_take_items(engine, slot, entry);
    if (status != 0 && status != BRUIT_EFULL)
        return status;
    engine->core.pulse.version[slot] = status == 0 ? entry->version : 0;
    br_digest_tell(&engine->digest, slot);
    return 0;
}
