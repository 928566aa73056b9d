/* What the agent reads from the records of external nodes. codec/catalog/external.h has their format. */
#ifndef BR_AGENT_CATALOG_EXTERNAL_H
#define BR_AGENT_CATALOG_EXTERNAL_H

#include "agent/access/tokens.h"
#include "agent/catalog/catalog.h"
#include "module/service_external.h"

#include <bruit/kv.h>

static inline bool br_external_exists(const struct bruit_engine *engine)
{
    return bruit_kv_list(engine, br_bytes_text(BR_KV_EXTERNAL), br_bytes(NULL, 0), &(struct bruit_kv_entry){0});
}

/* Moves `entry`, which is zero at first, to the next such key below `prefix`. No write may come between two calls. */
bool br_external_next(const struct bruit_engine *engine, const char *prefix, struct bruit_kv_entry *entry,
                      struct br_external_path *path);

/* The store finds a check only by its service. This keeps a key in our index of checks current. False: no memory. */
bool br_external_index_check(struct br_catalog *catalog, const struct bruit_engine *engine,
                             const struct br_external_path *path);
void br_external_clear_checks(struct br_catalog *catalog);
/* The check's service, "" for the node, or NULL. Concurrent writes may give it several, which `n` counts from 0. */
const char *br_external_find_check(const struct br_catalog *catalog, const char *node, const char *check, size_t n,
                                   struct br_external_path *space);

void br_external_encode(struct br_blob *out, const struct bruit_service *record);

/* Encodes the record `value`, which has a definition, with another one. */
void br_external_redefine(struct br_blob *out, struct bruit_bytes value, const char *definition);

#endif
