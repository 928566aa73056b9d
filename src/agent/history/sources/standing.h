/*
 * The standing of an instance or a node: its record, its checks and its marks, as the store has them before a change or
 * will have them after it. An instance's standing leaves out its node, so that a host with twenty instances makes one
 * entry.
 */
#ifndef BR_AGENT_HISTORY_SOURCES_STANDING_H
#define BR_AGENT_HISTORY_SOURCES_STANDING_H

#include "agent/catalog/instance.h"
#include "codec/kv.h"

struct br_subject {
    const char *node, *id; /* `id` is empty for the node itself */
    bool is_external;
};

/* The store with one key as `value` says. */
struct br_store_view {
    const struct bruit_engine *engine;
    struct bruit_bytes key;
    const struct br_kv_winner *value;
};

/* It has 45 kB, so do not initialise it. Its texts are valid as long as those of the store and the view. */
struct br_standing {
    bool exists;
    const char *node;                    /* as readers spell it */
    const struct bruit_service *service; /* NULL unless it exists, and for a member without a record of its own */
    const struct bruit_check *checks;
    size_t check_count;
    const struct bruit_check *maintenance; /* the local one, or NULL */
    const struct bruit_check *worst;       /* of the others; NULL without any */
    bool is_marked;

    struct br_decoded_service decoded;
    struct bruit_check external_checks[BRUIT_SERVICE_ITEMS_MAX];
};

void br_standing_read(struct br_standing *out, const struct br_store_view *view, const struct br_subject *subject);

/* "passing", "warning", "critical" or "maintenance"; "" if it does not exist. */
const char *br_standing_health(const struct br_standing *standing);

#endif
