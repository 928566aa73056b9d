/* The members among which bruit_owner_find_among() chooses. The agent lists their shares. */
#ifndef BR_MODULE_OWNER_FILTER_H
#define BR_MODULE_OWNER_FILTER_H

#include <bruit/owner.h>

struct br_owner_filter {
    const struct bruit_engine *engine;
    const struct bruit_owner_tag *tags;
    size_t count;
};

/* Is this a member with all the tags? A missing tag is not the same as an empty one. */
bool br_owner_filter_admits(const struct br_owner_filter *filter, bruit_node node);

/* As bruit_owner_find(), but only among the members that `admits` takes. It gets the engine, and may only read it. */
int br_owner_find_if(struct bruit_engine *engine, struct bruit_bytes key,
                     bool (*admits)(const void *engine, bruit_node node), bruit_node *owners, size_t count);

/* Do we list this member as leaving? It then owns keys only if no other member can. */
bool br_owner_is_leaving(const struct bruit_engine *engine, bruit_node node);

/* bruit_view_checksum(), which here also covers who is leaving, so that equal checksums mean equal owners. */
uint64_t br_owner_view_checksum(const struct bruit_engine *engine);

#endif
