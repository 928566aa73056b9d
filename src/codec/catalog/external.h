/*
 * The records of external nodes, which run no agent (docs/internals/decisions/0129-external-services.md).
 *
 * Each node, service and check is a key of its own without an owner, so writes at different agents add up:
 *
 *     PREFIX NODE//             the node          PREFIX NODE//CHECK           one of its checks
 *     PREFIX NODE/SERVICE/      a service         PREFIX NODE/SERVICE/CHECK    one of its checks
 *
 * PREFIX is BR_KV_EXTERNAL. `.consul-flags/KEY` holds the flags of KEY. No user's key begins with that prefix, so
 * doubling it avoids a clash.
 *
 * NODE is the name in lower case, the others are IDs, and "%" and "/" in them are %25 and %2F. A value is the byte 1
 * and an encoded service (codec/service.h). Only the record of a service has an ID, and only that of a check has a
 * check. Readers pass over a record that is malformed or does not match its key.
 *
 * PREFIX NODE//bruit:maker has the byte 0, and then texts that each end with a zero: the service with which the node
 * was made, or none, and the `service:` scopes that its maker could write.
 */
#ifndef BR_CODEC_CATALOG_EXTERNAL_H
#define BR_CODEC_CATALOG_EXTERNAL_H

#include "codec/kv.h"
#include "codec/service.h"

#define BR_EXTERNAL_VERSION 1

/* A service with 255 checks stays below the 16 MiB that an instance can hold. */
#define BR_EXTERNAL_RECORD_MAX 64000
#define BR_NODE_ADDRESS_MAX 255

/* Fields that the record of a service has no place for travel as tagged addresses, which every release passes on. */
#define BR_TAG_RESERVED "bruit:"
#define BR_TAG_NODE_NAME BR_TAG_RESERVED "node" /* as the client spelt it */
#define BR_TAG_NODE_ID BR_TAG_RESERVED "id"
#define BR_EXTERNAL_MAKER BR_TAG_RESERVED "maker"  /* in the place of the ID of a check */
#define BR_TAG_DEFINITION BR_TAG_RESERVED "check:" /* followed by the ID of a check; the address is JSON */

static inline bool br_is_external_key(struct bruit_bytes key)
{
    return br_bytes_has_prefix(key, br_bytes_text(BR_KV_EXTERNAL));
}

/* ------------------------------------------------------------------ keys */

/*
 * Appends a text to the C string `key`, which has `size` bytes, and returns the new size. A key that is too long is
 * cut, but still exceeds BR_KV_KEY_MAX.
 */
size_t br_key_append(char key[BR_KV_KEY_MAX + 2], size_t size, const char *text);

struct br_external_path {
    char node[BRUIT_NAME_MAX + 1], service[BRUIT_SERVICE_ID_MAX + 1], check[BRUIT_SERVICE_ID_MAX + 1];
};

/*
 * The key of a record as a C string; with `service` NULL, the prefix of all keys of the node. It lives until the end
 * of the enclosing block. A key that is too long is cut, but still exceeds BR_KV_KEY_MAX.
 */
#define BR_EXTERNAL_KEY(node, service, check) br_external_key(node, service, check, (char[BR_KV_KEY_MAX + 2]){0})
const char *br_external_key(const char *node, const char *service, const char *check, char out[BR_KV_KEY_MAX + 2]);

/* Returns false unless br_external_key() makes exactly this key. */
bool br_external_parse_key(struct bruit_bytes key, struct br_external_path *out);

/* The same two for keys of this shape below another prefix. */
const char *br_external_key_below(const char *prefix, const char *node, const char *service, const char *check,
                                  char out[BR_KV_KEY_MAX + 2]);
bool br_external_parse_key_below(const char *prefix, struct bruit_bytes key, struct br_external_path *out);

/* ------------------------------------------------------------------ values */

/* The record of a service, or of a node if `id` is empty. `lists` is as in br_service_decode(). */
bool br_external_decode(struct bruit_bytes value, const char *id, struct bruit_service *out, void *lists);

struct br_external_check {
    struct bruit_check check;
    struct bruit_service_address definition; /* its tag and address are empty if the record has none */
};

/* The record of a check. `out` points into `value`. */
bool br_external_decode_check(struct bruit_bytes value, struct br_external_check *out);

/* The JSON of the definition in the record of a check, or "". It points into `value`. */
const char *br_external_definition(struct bruit_bytes value);

/* Are these the names of one node? The case of ASCII letters does not matter. */
bool br_is_same_node(struct bruit_bytes a, struct bruit_bytes b);

/* The address with this tag, or "". */
const char *br_tagged_address(const struct bruit_service_address *addresses, size_t count, const char *tag);

#endif
