/* How far gossip is behind, for a host that can slow down the sources of broadcasts. */
#ifndef BR_ENGINE_BACKLOG_H
#define BR_ENGINE_BACKLOG_H

#include <bruit/engine.h>

/* Whether an intent, query or user event still waits for its first transmission, and can get one. */
bool br_engine_has_backlog(const struct bruit_engine *engine);

#endif
