/* Under load or with zones, writes travel in batches along a spanning tree. replication/flood.c has the rules. */
#ifndef BR_MODULE_KV_FLOOD_H
#define BR_MODULE_KV_FLOOD_H

#include "base/table.h"
#include "codec/kv.h"

#include <bruit/module.h>

struct br_kv;

/* ---- spanning_tree.c ---- */

/* A parent and two children. */
#define BR_KV_TREE_DEGREE 3

/* A writer sends each byte to each other zone. If there are more, they are racks or hosts, and count as one zone. */
#define BR_KV_CONTACTS_MAX 15

/* The members of another zone that get our writes. In a zone of one, `spare` is `node`. */
struct br_kv_zone_contact {
    bruit_node node, spare;
};

/* Is this a peer that passes floods on? */
bool br_kv_is_in_flood(const struct br_kv *kv, bruit_node node);
/* Draws a member of our zone, and if that is ourselves, any peer. So about one member of a zone draws a far one. */
bruit_node br_kv_random_near_peer(struct br_kv *kv);
/* Do all peers take floods, and is there any? Cost: a pass over the members. */
bool br_kv_tree_spans_all(const struct br_kv *kv);
/* Writes one contact for each other zone, and returns their number: 0 if the cluster counts as one. Cost: the same. */
uint32_t br_kv_tree_contacts(const struct br_kv *kv, struct br_kv_zone_contact out[BR_KV_CONTACTS_MAX]);
/* Writes the neighbours of `node` in our zone, with 0 for one that it lacks. False without memory. Cost: the same. */
bool br_kv_tree_neighbours(struct br_kv *kv, bruit_node node, bruit_node out[BR_KV_TREE_DEGREE]);

/* ---- flood.c ---- */

struct br_kv_flood {
    struct br_kv_target *targets; /* owned; NULL while we neither write into a flood nor pass one on */
    uint32_t target_count;
    uint32_t contact_count;   /* br_kv_tree_contacts(), as of the last choice of targets */
    bruit_node detour;        /* this target sends our writes to its contacts too; or 0 */
    struct br_kv_dot *passed; /* owned; for each actor, the newest write that we have queued */
    uint32_t passed_capacity;
    struct br_table passed_by_actor;
    uint64_t last_actor; /* of the last write that has come */

    bruit_node stranded, stranded_by; /* a member, and the neighbour that cannot link to it; or 0 */
    bruit_node ahead;                 /* this neighbour has more for us; or 0 */
    bruit_time ahead_until;           /* when we give up on that, and compare with it */

    bool is_possible;     /* br_kv_tree_spans_all(), as of the last choice of targets */
    bruit_time choose_at; /* until when that choice holds */
    bruit_time sent_at;   /* the last round of batches */
    bruit_time due_at;    /* the next one */
    bruit_time end_at;
};

void br_kv_flood_init(struct br_kv *kv);
void br_kv_flood_fini(struct br_kv *kv);
void br_kv_flood_verify(const struct br_kv *kv);

/* False with heartbeats, beside members without links, and during a stop. Feeds then carry the bursts. */
bool br_kv_can_flood(struct br_kv *kv);
/* Does the cluster have zones, so that its members flood every write? */
bool br_kv_floods_by_zone(struct br_kv *kv);
/* Queues our exposed write. Returns false without memory. */
bool br_kv_flood_write(struct br_kv *kv, struct br_kv_dot dot, struct bruit_bytes item);
/* Has the present flood carried a write of this actor? */
bool br_kv_flood_has_actor(const struct br_kv *kv, uint64_t actor);

/* `adopted`: the actor whose writes we shall send like our own; or 0. With `from` 0 the sender is no live peer, and we
 * only merge: the batch may have the last write of a member that has crashed. */
void br_kv_on_flood(struct br_kv *kv, bruit_node from, bool is_on_link, uint64_t adopted, struct br_reader *r);
void br_kv_on_flood_receipt(struct br_kv *kv, bruit_node from, struct br_reader *r);
/* The link with `node` has come up or ended. Returns whether the flood wants it. */
bool br_kv_flood_on_link(struct br_kv *kv, bruit_node node);
/* A member has come, gone or restarted. */
void br_kv_flood_on_members(struct br_kv *kv);
bruit_time br_kv_flood_deadline(const struct br_kv *kv);
void br_kv_flood_tick(struct br_kv *kv);

#endif
