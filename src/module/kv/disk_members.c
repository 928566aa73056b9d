/* Counts the live members with a disk, for writes that wait for k holders. */
#include "module/kv/core.h"

bool br_kv_lacks_disk(const struct br_kv *kv, bruit_node node)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    return bruit_member_has_trait(engine, node, BRUIT_TRAIT_MORE_TRAITS) &&
           !bruit_member_has_trait(engine, node, BRUIT_TRAIT_DISK);
}

/* A member that has announced a restart is listed as alive while its process is down. A write that counted on its
 * disk would time out before the member is declared failed. */
bool br_kv_counts_as_disk(const struct br_kv *kv, bruit_node node)
{
    bool is_self = node == bruit_member_self(bruit_host_engine(kv->host));
    return !br_kv_lacks_disk(kv, node) && (is_self || !br_host_is_restarting(kv->host, node));
}

uint32_t br_kv_disks_count(const struct br_kv *kv, uint32_t most)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    uint32_t count = bruit_member_has_trait(engine, bruit_member_self(engine), BRUIT_TRAIT_DISK);
    for (bruit_node node = 0; count < most && (node = br_kv_next_peer(kv, node)) != 0;)
        count += bruit_member_has_trait(engine, node, BRUIT_TRAIT_DISK) && br_kv_counts_as_disk(kv, node);
    return count;
}
