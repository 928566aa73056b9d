/*
 * Lets a reader use one state of the catalogue over many turns of the loop, while updates go on.
 *
 * The reader opens a snapshot, and in the same turn copies the pointers to the instances that it needs; a node's `own`
 * stands for the node. The catalogue replaces instances instead of changing them, and keeps the replaced ones until all
 * earlier snapshots are closed. Only `health`, `last_health` and the node change in place, so the reader takes these
 * from the functions below. Services and the lists of instances are not kept.
 */
#ifndef BR_AGENT_CATALOG_SNAPSHOT_H
#define BR_AGENT_CATALOG_SNAPSHOT_H

#include "agent/catalog/catalog.h"

struct br_catalog_snapshot {
    struct br_list link; /* in the catalogue's `snapshots` */
    struct br_catalog *catalog;
    uint64_t index;
    bool is_lost; /* memory ran out, and the reader must not follow its pointers any more */
};

/* The snapshot must stay at its address, and be closed before the catalogue ends. */
void br_catalog_open_snapshot(const struct br_catalog *catalog, struct br_catalog_snapshot *snapshot);
void br_catalog_close_snapshot(struct br_catalog_snapshot *snapshot);

/* The node of an instance as it was, without its `instances`. Valid until the next update. */
const struct br_catalog_node *br_catalog_node_in(const struct br_catalog_snapshot *snapshot,
                                                 const struct br_catalog_instance *instance);
enum bruit_health br_catalog_health_in(const struct br_catalog_snapshot *snapshot,
                                       const struct br_catalog_instance *instance, bool is_last_known);

/* ------------------------------------------------------------------ for catalog.c */

/* Frees an instance or a node once no snapshot can show it. The other one is NULL. */
void br_catalog_retire(struct br_catalog *catalog, struct br_catalog_instance *instance, struct br_catalog_node *node);

/* Keeps a copy of the node for the open snapshots. A change of its modify_index or checks_index must follow. */
void br_catalog_preserve_node(struct br_catalog *catalog, struct br_catalog_node *node);

#endif
