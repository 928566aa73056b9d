/* How many members of the cluster have a disk, for writes that wait for k holders. */
#ifndef BR_MODULE_KV_DISK_MEMBERS_H
#define BR_MODULE_KV_DISK_MEMBERS_H

#include <bruit/kv.h>

struct br_kv;

/* Members of older releases do not say whether they have a disk, and count as if they had one. */
bool br_kv_lacks_disk(const struct br_kv *kv, bruit_node node);
/* Does a copy at this live member count as one on a disk? Not once it has announced a restart. */
bool br_kv_counts_as_disk(const struct br_kv *kv, bruit_node node);
/* Counts the live members that have a disk and have not announced a restart, up to `most` > 0. Our own disk
 * counts. */
uint32_t br_kv_disks_count(const struct br_kv *kv, uint32_t most);

#endif
