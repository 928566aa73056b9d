/* Counts the disks and zones of the live members, for writes that wait for holders. */
#include "base/check.h"
#include "module/kv/core.h"
#include "module/kv_hidden.h"

/* A member whose traits Serf has dropped on the way counts as if it had a disk. */
static bool lacks_disk(const struct br_kv *kv, bruit_node node)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    return bruit_member_has_trait(engine, node, BRUIT_TRAIT_MORE_TRAITS) &&
           !bruit_member_has_trait(engine, node, BRUIT_TRAIT_DISK);
}

/* A member that has announced a restart is listed as alive while its process is down. A write that counted on its
 * disk would time out before the member is declared failed. */
bool br_kv_counts_as_disk(const struct br_kv *kv, bruit_node node)
{
    bool is_self = node == br_kv_self(kv);
    return !lacks_disk(kv, node) && (is_self || !br_host_is_restarting(kv->host, node));
}

uint32_t br_kv_disks_count(const struct br_kv *kv, uint32_t most)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    uint32_t count = bruit_member_has_trait(engine, bruit_member_self(engine), BRUIT_TRAIT_DISK);
    for (bruit_node node = 0; count < most && (node = br_kv_next_peer(kv, node)) != 0;)
        count += bruit_member_has_trait(engine, node, BRUIT_TRAIT_DISK) && br_kv_counts_as_disk(kv, node);
    return count;
}

enum br_kv_safety br_kv_safety_of(const struct br_kv *kv, bruit_node node)
{
    if (!br_kv_counts_as_disk(kv, node))
        return BR_KV_SAFETY_MEMORY;
    bool has_told = bruit_member_has_trait(bruit_host_engine(kv->host), node, BRUIT_TRAIT_DISK);
    return has_told ? BR_KV_SAFETY_DISK : BR_KV_SAFETY_UNKNOWN;
}

bool br_kv_counts_for_zone(const struct br_kv *kv, bruit_node node)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_bytes zone = bruit_member_zone(engine, node);
    enum br_kv_safety safety = br_kv_safety_of(kv, node);
    for (bruit_node peer = 0; safety != BR_KV_SAFETY_DISK && (peer = br_kv_next_peer(kv, peer)) != 0;)
        if (br_kv_safety_of(kv, peer) > safety && br_bytes_equal(bruit_member_zone(engine, peer), zone))
            return false;
    return zone.size > 0;
}

bool br_kv_zone_set_has(const struct br_kv_zone_set *set, struct bruit_bytes zone)
{
    for (uint32_t i = 0; i < set->count; i++)
        if (br_bytes_equal(set->names[i], zone))
            return true;
    return false;
}

void br_kv_zone_set_add(struct br_kv_zone_set *set, struct bruit_bytes zone)
{
    if (zone.size > 0 && set->count < BRUIT_KV_ACK_MAX && !br_kv_zone_set_has(set, zone))
        set->names[set->count++] = zone;
}

uint32_t br_kv_count_zones(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    struct br_kv_zone_set zones = {0};
    BR_ASSERT(kv != NULL);
    br_kv_zone_set_add(&zones, bruit_member_zone(engine, bruit_member_self(engine)));
    for (bruit_node peer = 0; (peer = br_kv_next_peer(kv, peer)) != 0;)
        br_kv_zone_set_add(&zones, bruit_member_zone(engine, peer));
    return zones.count;
}
