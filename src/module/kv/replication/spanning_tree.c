/*
 * The tree along which floods travel. Each member computes it from its member list, so it costs no message.
 *
 * It is a digital search tree over the hashes of the names. The member with the lowest hash is the root. The lowest bit
 * of the hash divides the others between two subtrees, in which the same rule applies with the next bit. So the depth
 * is about log2 n, no member sends a write more than twice (its own: three times), and a member that comes or goes
 * moves only the members on one path.
 *
 * Each zone has a tree of its own, and the members without the tag are one more zone. A writer finds its contacts in
 * the other zones by rendezvous hashing, so that the writers share the members of a zone, and seldom change.
 */
#include "base/check.h"
#include "module/kv/core.h"

struct tree_place {
    uint64_t hash;
    bruit_node node;
};

bool br_kv_tree_spans_all(const struct br_kv *kv)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    bruit_node first = br_kv_next_peer(kv, 0);
    for (bruit_node node = first; node != 0; node = br_kv_next_peer(kv, node))
        if (!bruit_host_can_link(kv->host, node) || !bruit_member_has_trait(engine, node, BRUIT_TRAIT_FLOODS))
            return false;
    return first != 0;
}

/* A member that has announced its restart is listed as live, but has no process that could pass anything on. */
bool br_kv_is_in_flood(const struct br_kv *kv, bruit_node node)
{
    return bruit_host_is_staying(kv->host, node) &&
           bruit_member_has_trait(bruit_host_engine(kv->host), node, BRUIT_TRAIT_FLOODS);
}

bruit_node br_kv_random_near_peer(struct br_kv *kv)
{
    bruit_node chosen = 0;
    uint64_t count = 1;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;)
        if (br_kv_share_zone(kv, br_kv_self(kv), node) && bruit_host_random_below(kv->host, ++count) == 0)
            chosen = node;
    return chosen != 0 ? chosen : br_kv_random_peer(kv);
}

/* The two members of a zone that rank highest for us. */
struct zone_ranking {
    struct bruit_bytes name;
    struct tree_place first, second;
};

static void rank_in_zone(struct zone_ranking *zone, struct tree_place place)
{
    if (place.hash >= zone->first.hash) {
        zone->second = zone->first;
        zone->first = place;
    } else if (place.hash >= zone->second.hash) {
        zone->second = place;
    }
}

uint32_t br_kv_tree_contacts(const struct br_kv *kv, struct br_kv_zone_contact out[BR_KV_CONTACTS_MAX])
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct zone_ranking zones[BR_KV_CONTACTS_MAX];
    uint64_t factor = br_kv_hash(br_kv_own_name(kv)) | 1;
    uint32_t count = 0;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
        if (!bruit_member_has_trait(engine, node, BRUIT_TRAIT_ZONES)) /* heartbeats or Serf have dropped it */
            return 0;
        if (!br_kv_is_in_flood(kv, node) || br_kv_share_zone(kv, br_kv_self(kv), node))
            continue;
        struct bruit_bytes name = bruit_member_zone(engine, node);
        uint32_t at = 0;
        while (at < count && !br_bytes_equal(zones[at].name, name))
            at++;
        if (at == BR_KV_CONTACTS_MAX)
            return 0;
        if (at == count)
            zones[count++] = (struct zone_ranking){.name = name};
        rank_in_zone(&zones[at], (struct tree_place){br_kv_hash(bruit_member_name(engine, node)) * factor, node});
        bruit_node first = zones[at].first.node, second = zones[at].second.node;
        out[at] = (struct br_kv_zone_contact){first, second != 0 ? second : first};
    }
    return count;
}

static size_t list_tree_places(const struct br_kv *kv, struct tree_place *places, size_t capacity)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    size_t count = 0;
    places[count++] = (struct tree_place){br_kv_hash(br_kv_own_name(kv)), bruit_member_self(engine)};
    for (bruit_node node = 0; count < capacity && (node = br_kv_next_peer(kv, node)) != 0;)
        if (br_kv_is_in_flood(kv, node) && (kv->flood.contact_count == 0 || br_kv_share_zone(kv, br_kv_self(kv), node)))
            places[count++] = (struct tree_place){br_kv_hash(bruit_member_name(engine, node)), node};
    return count;
}

/* The member with the lowest hash among those whose bits in `mask` are `bits`, apart from `above`; or 0. */
static bruit_node root_of_subtree(const struct tree_place *places, size_t count, bruit_node above, uint64_t mask,
                                  uint64_t bits)
{
    const struct tree_place *root = NULL;
    for (const struct tree_place *place = places; place < places + count; place++)
        if (place->node != above && (place->hash & mask) == bits && (root == NULL || place->hash < root->hash))
            root = place;
    return root == NULL ? 0 : root->node;
}

bool br_kv_tree_neighbours(struct br_kv *kv, bruit_node node, bruit_node out[BR_KV_TREE_DEGREE])
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    size_t capacity = bruit_member_alive_count(engine) + 1;
    struct tree_place *places = br_alloc_array(kv->alloc, capacity, sizeof *places);
    BR_ASSERT(node != 0);
    out[0] = out[1] = out[2] = 0;
    if (places == NULL)
        return false;
    size_t count = list_tree_places(kv, places, capacity);
    uint64_t hash = br_kv_hash(bruit_member_name(engine, node)), bit = 1;
    for (bruit_node root; (root = root_of_subtree(places, count, 0, 0, 0)) != node && root != 0; bit <<= 1) {
        size_t kept = 0;
        for (size_t i = 0; i < count; i++)
            if (places[i].node != root && ((places[i].hash ^ hash) & bit) == 0)
                places[kept++] = places[i];
        count = kept;
        out[0] = root;
    }
    out[1] = root_of_subtree(places, count, node, bit, 0);
    out[2] = root_of_subtree(places, count, node, bit, bit);
    br_alloc_free(kv->alloc, places, capacity * sizeof *places);
    return true;
}
