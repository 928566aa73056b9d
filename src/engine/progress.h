/* Lets the agent look at the failure detector: whether it makes progress, and our place in its uplink tree. */
#ifndef BR_ENGINE_PROGRESS_H
#define BR_ENGINE_PROGRESS_H

#include <bruit/engine.h>
#include <bruit/member.h>

/* When the next step of the failure detector is due, or BRUIT_NEVER. */
bruit_time br_detector_deadline(const struct bruit_engine *engine);

struct br_uplink_info {
    bruit_node uplink; /* 0 in a full mesh, and at the root of a tree */
    uint8_t depth;     /* in a tree: our hops to the root */
    uint8_t height;    /* and the most hops that any member has */
    bool has_tree;
    bool reaches_few;
};

struct br_uplink_info br_engine_uplink_info(const struct bruit_engine *engine);
/* Does this member not answer us directly, while a tree with a majority vouches for it? */
bool br_engine_is_indirect(const struct bruit_engine *engine, bruit_node node);

#endif
