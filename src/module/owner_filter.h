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

#endif
