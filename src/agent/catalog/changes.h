/*
 * The records that have changed in the store, and that a catalogue has not read yet.
 *
 * bruit_service_next_change() says only "all" when a partition begins or many members change at once. With this list,
 * the catalogue then has to look at each member, but not at each record.
 */
#ifndef BR_AGENT_CATALOG_CHANGES_H
#define BR_AGENT_CATALOG_CHANGES_H

#include "agent/catalog/catalog.h"
#include "text/blob.h"

struct br_catalog_changes {
    struct br_catalog *catalog;
    struct bruit_engine *engine; /* NULL once it is freed */
    struct br_blob records;      /* for each, the member's name and the ID as C strings */
    size_t last_offset;
};

/*
 * Begins to collect changes; `changes` must stay at its address. If the engine is freed first, that empties the
 * catalogue, which must then have no snapshot.
 */
void br_catalog_changes_init(struct br_catalog_changes *changes, struct br_catalog *catalog,
                             struct bruit_engine *engine);
void br_catalog_changes_fini(struct br_catalog_changes *changes); /* all zero is fine */

/*
 * Brings the catalogue up to date with the service module. The owner must call this after each
 * BRUIT_EVENT_SERVICE_CHANGED, or the list grows without a bound. Returns false if memory ran out.
 */
bool br_catalog_apply_changes(struct br_catalog_changes *changes);

#endif
