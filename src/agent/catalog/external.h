/*
 * The records of external nodes, which run no agent (docs/internals/decisions/0129-external-services.md).
 *
 * Each node, service and check is a key of its own without an owner, so writes at different agents add up:
 *
 *     PREFIX NODE//             the node          PREFIX NODE//CHECK           one of its checks
 *     PREFIX NODE/SERVICE/      a service         PREFIX NODE/SERVICE/CHECK    one of its checks
 *
 * NODE is the name in lower case, the others are IDs, and "%" and "/" in them are %25 and %2F. A value is the byte 1
 * and an encoded service (codec/service.h). Only the record of a service has an ID, and only that of a check has a
 * check. Readers pass over a record that is malformed or does not match its key.
 *
 * PREFIX NODE//bruit:maker has the byte 0, and then texts that each end with a zero: the service with which the node
 * was made, or none, and the `service:` scopes that its maker could write.
 */
#ifndef BR_AGENT_CATALOG_EXTERNAL_H
#define BR_AGENT_CATALOG_EXTERNAL_H

#include "agent/access/tokens.h"
#include "agent/catalog/catalog.h"
#include "codec/kv.h"

#include <bruit/kv.h>

/* The prefix has BR_RESERVED_KEY_PREFIX twice, or these would be the flags of a user's keys. */
#define BR_EXTERNAL_PREFIX BR_KV_EXTERNAL

static inline bool br_is_external_key(struct bruit_bytes key)
{
    return br_bytes_has_prefix(key, br_bytes_text(BR_EXTERNAL_PREFIX));
}

static inline bool br_external_exists(const struct bruit_engine *engine)
{
    return bruit_kv_list(engine, br_bytes_text(BR_EXTERNAL_PREFIX), br_bytes(NULL, 0), &(struct bruit_kv_entry){0});
}

/* A service with 255 checks stays below the 16 MiB that an instance can hold. */
#define BR_EXTERNAL_RECORD_MAX 64000

#define BR_TAG_NODE_NAME BR_TAG_RESERVED "node" /* as the client spelt it */
#define BR_TAG_NODE_ID BR_TAG_RESERVED "id"
#define BR_EXTERNAL_MAKER BR_TAG_RESERVED "maker"  /* in the place of the ID of a check */
#define BR_TAG_DEFINITION BR_TAG_RESERVED "check:" /* followed by the ID of a check; the address is JSON */

struct br_external_path {
    char node[BRUIT_NAME_MAX + 1], service[BRUIT_SERVICE_ID_MAX + 1], check[BRUIT_SERVICE_ID_MAX + 1];
};

/*
 * The key of a record as a C string; with `service` NULL, the prefix of all keys of the node. It lives until the end
 * of the enclosing block. A key that is too long is cut, but still exceeds BRUIT_KV_KEY_MAX.
 */
#define BR_EXTERNAL_KEY(node, service, check) br_external_key(node, service, check, (char[BRUIT_KV_KEY_MAX + 2]){0})
const char *br_external_key(const char *node, const char *service, const char *check, char out[BRUIT_KV_KEY_MAX + 2]);

/* Returns false unless br_external_key() makes exactly this key. */
bool br_external_parse_key(struct bruit_bytes key, struct br_external_path *out);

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

struct br_external_space {
    struct br_decoded_service decoded;
    struct bruit_check checks[BRUIT_SERVICE_ITEMS_MAX];
    struct bruit_service_address addresses[BRUIT_SERVICE_ITEMS_MAX];
};

/* Reads a service with its checks, or the node if `id` is empty. Returns NULL, or a result until the next write. */
const struct bruit_service *br_external_read(const struct bruit_engine *engine, const char *node, const char *id,
                                             struct br_external_space *space);

/* The JSON of the definition in the record of a check, or "". It points into `value`. */
const char *br_external_definition(struct bruit_bytes value);

/* Whether that definition has a target or an interval. Its client then expects consul-esm to run the check. */
bool br_external_asks_for_runs(struct bruit_bytes value);

/* Encodes the record `value`, which has a definition, with another one. */
void br_external_redefine(struct br_blob *out, struct bruit_bytes value, const char *definition);

/* The address with this tag, or "". */
const char *br_tagged_address(const struct bruit_service_address *addresses, size_t count, const char *tag);

#endif
