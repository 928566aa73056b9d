/*
 * The disks and zones of the live members, for writes that wait for holders.
 *
 * A write wants fewer disks when members have failed, but never fewer zones: a partitioned zone would then acknowledge
 * its writes alone. Members without the tag count as no zone, because they may stand beside the writer.
 */
#ifndef BR_MODULE_KV_DISK_MEMBERS_H
#define BR_MODULE_KV_DISK_MEMBERS_H

#include <bruit/kv.h>

struct br_kv;

/* Does a copy at this live member count as one on a disk? Not once it has announced a restart. */
bool br_kv_counts_as_disk(const struct br_kv *kv, bruit_node node);
/* Counts the live members that have a disk and have not announced a restart, up to `most` > 0. Our own disk
 * counts. */
uint32_t br_kv_disks_count(const struct br_kv *kv, uint32_t most);

/* How safe a copy at this live member is. UNKNOWN: the member has not told us whether it has a disk. */
enum br_kv_safety { BR_KV_SAFETY_MEMORY, BR_KV_SAFETY_UNKNOWN, BR_KV_SAFETY_DISK };
enum br_kv_safety br_kv_safety_of(const struct br_kv *kv, bruit_node node);
/* Does a copy at this live member count for `ack_zones`? The member needs a zone in which no live member is safer. */
bool br_kv_counts_for_zone(const struct br_kv *kv, bruit_node node);

/* Different zones, up to the largest `ack_zones`. The names are valid until the next input. */
struct br_kv_zone_set {
    uint32_t count;
    struct bruit_bytes names[BRUIT_KV_ACK_MAX];
};

bool br_kv_zone_set_has(const struct br_kv_zone_set *set, struct bruit_bytes zone);
/* Ignores the empty name, which a member without the tag has. */
void br_kv_zone_set_add(struct br_kv_zone_set *set, struct bruit_bytes zone);

#endif
