/* Reads external nodes (codec/catalog/external.h), for the agent's catalogue and for <bruit/service.h> alike. */
#ifndef BR_MODULE_SERVICE_EXTERNAL_H
#define BR_MODULE_SERVICE_EXTERNAL_H

#include "codec/catalog/mark.h"

struct br_external_space {
    struct br_decoded_service decoded;
    struct bruit_check checks[BRUIT_SERVICE_ITEMS_MAX];
    struct bruit_service_address addresses[BRUIT_SERVICE_ITEMS_MAX];
    struct br_mark_texts mark;
};

/*
 * Reads a service with its checks as they were registered, or the node if `id` is empty. The definitions of the checks
 * follow its tagged addresses. Returns NULL, or a result until the next write.
 */
const struct bruit_service *br_external_read(const struct bruit_engine *engine, const char *node, const char *id,
                                             struct br_external_space *space);

/* The same as readers see it: with the results of its checks, and with its mark. */
const struct bruit_service *br_external_show(const struct bruit_engine *engine, const char *node, const char *id,
                                             struct br_external_space *space);

/* Sets `node` and `service` to what a change of this key may change in br_external_show(). False: nothing. */
bool br_external_find_subject(struct bruit_bytes key, struct br_external_path *out);

#endif
