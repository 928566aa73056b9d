/*
 * A mark of maintenance: any agent writes it, and each reader applies it (module/service/marks.c). It is an ordinary
 * key without an owner, and expires with that key.
 *
 *     BR_MARK_PREFIX node/NODE//            all services of a member or an external node
 *     BR_MARK_PREFIX node/NODE/ID/SERVICE   one instance, while it has that name
 *     BR_MARK_PREFIX tag/KEY=VALUE          all members with this tag
 *
 *     value   u8 version (1), u64 set_ms, u64 until_ms, and these texts, each with a zero byte behind it:
 *             node, id, service, tag, by, reason
 *
 * The parts of a node's keys are written as in external.h, so the case of NODE does not matter. Further bytes of a
 * value are ignored, so that a later release can add fields.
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
 * The key of a mark as a C string. Without `service`, it is the prefix of all marks of that ID. It lives until the end
 * of the enclosing block. A key that is too long is cut, but still exceeds BRUIT_KV_KEY_MAX.
 */
#define BR_MARK_KEY(...) br_mark_key((__VA_ARGS__), (char[BR_KV_KEY_MAX + 2]){0})
const char *br_mark_key(const struct br_mark *mark, char out[BR_KV_KEY_MAX + 2]);

/* Enough for the value of each mark that br_mark_decode() takes. */
#define BR_MARK_SIZE_MAX (32 + 2 * BRUIT_NAME_MAX + 2 * BRUIT_SERVICE_ID_MAX + BR_KV_KEY_MAX + BR_MARK_REASON_MAX)
void br_mark_encode(struct br_writer *w, const struct br_mark *mark);

/* Returns false if the value is malformed, exceeds a limit, or belongs to another key. `out` points into `value`. */
bool br_mark_decode(struct bruit_bytes key, struct bruit_bytes value, struct br_mark *out);

/* What the key of a mark names. The node is in lower case. */
struct br_mark_target {
    struct br_external_path path; /* `service` is the ID, and `check` the name */
    char tag[BR_KV_KEY_MAX];
};

/* Returns false unless br_mark_key() makes exactly this key. */
bool br_mark_parse_key(struct bruit_bytes key, struct br_mark_target *out);

/* Does the mark name this node or one of its tags? `meta` has a member's tags, and is empty for an external node. */
bool br_mark_is_about(const struct br_mark *mark, struct bruit_bytes node, struct bruit_bytes meta);

/* ------------------------------------------------------------------ what readers show */

#define BR_MARK_OUTPUT "Marked by "
#define BR_MARK_OUTPUT_TAG " for the tag "

struct br_mark_texts {
    char id[sizeof BR_CHECK_SERVICE_MAINTENANCE + BRUIT_SERVICE_ID_MAX];
    char output[sizeof BR_MARK_OUTPUT BR_MARK_OUTPUT_TAG + BRUIT_NAME_MAX + BR_KV_KEY_MAX];
};

/*
 * Adds the critical check of a decoded mark to `checks`, which have room for one more. It points into the mark and into
 * `texts`. IDs must be unique, so the check of local maintenance stays in its place.
 */
void br_mark_apply(const struct br_mark *mark, struct br_mark_texts *texts, struct bruit_check *checks,
                   uint16_t *count);

/* Tells a check of br_mark_apply() from one of local maintenance, which has no output. */
static inline bool br_is_check_of_mark(const struct bruit_check *check)
{
    return (strcmp(check->id, BR_CHECK_NODE_MAINTENANCE) == 0 ||
            br_bytes_has_prefix(br_bytes_string(check->id), br_bytes_text(BR_CHECK_SERVICE_MAINTENANCE))) &&
           br_bytes_has_prefix(br_bytes_string(check->output), br_bytes_text(BR_MARK_OUTPUT));
}

#endif
