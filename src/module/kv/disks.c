/*
 * Counts the disks of the cluster. Those of failed members count too: a write must not pass for safe because the disks
 * are out of reach. The view forgets such a member with its traits after 30 s, so we keep its name for as long as the
 * status module lists it as failed.
 */
#include "base/check.h"
#include "module/kv/core.h"

#include <bruit/status.h>

static bool is_disk_absent(const struct br_kv *kv, struct bruit_bytes name)
{
    struct bruit_status_member member;
    return bruit_status_find(bruit_host_engine(kv->host), name, &member) == 0 &&
           member.status == BRUIT_STATUS_FAILED;
}

static void drop_absent_disk(struct br_kv *kv, uint32_t index)
{
    struct br_kv_disks *disks = &kv->disks;
    BR_ASSERT(index < disks->absent_count);
    br_buf_drop(kv->alloc, disks->absent[index]);
    disks->absent[index] = disks->absent[--disks->absent_count];
}

void br_kv_disks_fini(struct br_kv *kv)
{
    while (kv->disks.absent_count > 0)
        drop_absent_disk(kv, 0);
}

void br_kv_disks_on_member(struct br_kv *kv, bruit_node node, uint32_t changes)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct br_kv_disks *disks = &kv->disks;
    if (!(changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_FORGOTTEN)))
        return;
    struct bruit_bytes name = bruit_member_name(engine, node);
    for (uint32_t i = disks->absent_count; i-- > 0;)
        if (br_bytes_equal(br_buf_bytes(disks->absent[i]), name) ||
            !is_disk_absent(kv, br_buf_bytes(disks->absent[i])))
            drop_absent_disk(kv, i);
    if (!(changes & BRUIT_CHANGE_FORGOTTEN) || !bruit_member_has_trait(engine, node, BRUIT_TRAIT_DISK) ||
        !is_disk_absent(kv, name) || disks->absent_count == BRUIT_KV_ACK_MAX)
        return;
    struct br_buf *copy = br_buf_new(kv->alloc, name);
    if (copy != NULL) /* without memory, we forget the member with the view */
        disks->absent[disks->absent_count++] = copy;
}

bool br_kv_lacks_disk(const struct br_kv *kv, bruit_node node)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    return bruit_member_has_trait(engine, node, BRUIT_TRAIT_MORE_TRAITS) &&
           !bruit_member_has_trait(engine, node, BRUIT_TRAIT_DISK);
}

/* A member that has announced a restart is listed as alive until it fails, which takes longer than a write waits. */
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
