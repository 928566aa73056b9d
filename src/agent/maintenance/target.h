/*
 * What a mark of maintenance covers in the catalogue, and whether it may be set (codec/catalog/mark.h has the mark).
 *
 * A *target* is a struct br_mark of which only `node`, `id` and `tag` count. Its texts are never NULL.
 */
#ifndef BR_AGENT_MAINTENANCE_TARGET_H
#define BR_AGENT_MAINTENANCE_TARGET_H

#include "agent/catalog/feature.h"
#include "codec/catalog/mark.h"

#define ESCAPED_TEXT(text) BR_ESCAPED(br_bytes_string(text))

/* Moves `entry`, which is zero at first, to the next valid mark below `prefix`. `out` lives until the next write. */
bool br_marks_next(const struct bruit_engine *engine, const char *prefix, struct bruit_kv_entry *entry,
                   struct br_mark *out);

/* The flags of `bruit maintenance` that name the target, for a person. They live until the end of the block. */
#define BR_TARGET_FLAGS(target) br_target_flags(target, (char[BR_WHY_MAX]){0})
const char *br_target_flags(const struct br_mark *target, char out[BR_WHY_MAX]);

/* Whether the target is this node, one of its services, or one of its tags. */
bool br_target_has_node(const struct bruit_engine *engine, const struct br_mark *target,
                        const struct br_catalog_node *node);

/*
 * Gives `target` the node's name as the catalogue spells it, and the name of its service. They live as long as the
 * catalogue's texts. Returns NULL, or the refusal of a target that nobody has, which leaves it as it was.
 */
const char *br_target_resolve(struct br_request *request, struct br_mark *target);

/* Returns NULL, or the refusal of a mark that would leave a service without a healthy instance. */
const char *br_target_spare_last(struct br_request *request, const struct br_mark *target);

#endif
