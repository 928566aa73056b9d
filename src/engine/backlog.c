/* How far gossip is behind; see backlog.h. */
#include "engine/backlog.h"

#include "engine/engine.h"

bool br_engine_has_backlog(const struct bruit_engine *engine)
{
    return bruit_member_alive_count(engine) > 1 && br_broadcast_waits(&engine->broadcast) &&
           br_broadcast_has_untold(&engine->broadcast);
}
