/*
 * A mark of maintenance: any agent writes it, and each reader applies it (module/service/marks.c). It is an ordinary
 * key without an owner, and expires with that key.
 *
 *     BR_MARK_PREFIX node/NODE/      all services of a member or an external node
 *     BR_MARK_PREFIX node/NODE/ID    one instance, while it has the name `service`
 *     BR_MARK_PREFIX tag/KEY=VALUE   all members with this tag
 *
 *     value   u8 version (1), u64 set_ms, u64 until_ms, and these texts, each with a zero byte behind it:
 *             node, id, service, tag, by, reason
 *
 * NODE is written as in external.h, so its case does not matter. Further bytes are ignored, so that a later release can
 * add fields.
 */
#ifndef BR_CODEC_CATALOG_MARK_H
#define BR_CODEC_CATALOG_MARK_H

#include "codec/catalog/external.h"

#define BR_MARK_PREFIX BR_KV_LIVE "marks/"
#define BR_MARK_NODES BR_MARK_PREFIX "node/"
#define BR_MARK_TAGS BR_MARK_PREFIX "tag/"

/* The IDs of Consul's checks of maintenance. */
#define BR_CHECK_NODE_MAINTENANCE "_node_maintenance"
#define BR_CHECK_SERVICE_MAINTENANCE "_service_maintenance:" /* followed by the ID of the service */

#define BR_MARK_REASON_MAX 1024

/* A writer may pass NULL for ""; a reader never gets NULL. */
struct br_mark {
    const char *node;    /* as the catalogue spells it; empty with a tag */
    const char *id;      /* empty for a whole node, and with a tag */
    const char *service; /* the name of the instance; empty exactly if `id` is */
    const char *tag;     /* KEY=VALUE, or empty */
    const char *by;      /* the member that has set it */
    const char *reason;
    uint64_t set_ms;   /* since 1970, on that member's clock */
    uint64_t until_ms; /* likewise, or 0. Only for display: the key's ttl ends the mark */
};

static inline bool br_is_mark_key(struct bruit_bytes key)
{
    return br_bytes_has_prefix(key, br_bytes_text(BR_MARK_PREFIX));
}

/*
 * The key of a mark as a C string, from its `node`, `id` and `tag`. It lives until the end of the enclosing block. A
 * key that is too long is cut, but still exceeds BRUIT_KV_KEY_MAX.
 */
#define BR_MARK_KEY(...) br_mark_key((__VA_ARGS__), (char[BR_KV_KEY_MAX + 2]){0})
const char *br_mark_key(const struct br_mark *mark, char out[BR_KV_KEY_MAX + 2]);

/* Enough for the value of each mark that br_mark_decode() takes. */
#define BR_MARK_SIZE_MAX (32 + 2 * BRUIT_NAME_MAX + 2 * BRUIT_SERVICE_ID_MAX + BR_KV_KEY_MAX + BR_MARK_REASON_MAX)
void br_mark_encode(struct br_writer *w, const struct br_mark *mark);

/* Returns false if the value is malformed, exceeds a limit, or belongs to another key. `out` points into `value`. */
bool br_mark_decode(struct bruit_bytes key, struct bruit_bytes value, struct br_mark *out);

#endif
