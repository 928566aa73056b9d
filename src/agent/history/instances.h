/* The instances of a node, for an entry that is about all of them. */
#ifndef BR_AGENT_HISTORY_INSTANCES_H
#define BR_AGENT_HISTORY_INSTANCES_H

#include "agent/history/entry.h"

#include <bruit/engine.h>

/*
 * Sets the three fields for the instances of an entry whose `member` is a member or an external node. They lie in
 * `space`, which the caller releases. It reads only the store, so an observer of the engine may call it.
 */
void br_history_list_instances(const struct bruit_engine *engine, struct br_history_entry *entry,
                               struct br_blob *space);

/* The same for an external node, even if a member has its name. */
void br_history_list_external_instances(const struct bruit_engine *engine, struct br_history_entry *entry,
                                        struct br_blob *space);

#endif
