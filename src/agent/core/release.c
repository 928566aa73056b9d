/* Which trait proves which release; see release.h. */
#include "agent/core/release.h"

#include "base/check.h"

#include <string.h>

_Static_assert(BRUIT_VERSION_NUMBER < 9000, "give this release a trait and a branch, or no upgrade to it will show");

const char *br_release_of(const struct br_agent *agent, struct bruit_bytes name)
{
    BR_ASSERT(agent->engine != NULL);
    /* Heartbeats tell only that a member runs bruit. We know more of ourselves, but must not differ from our equals. */
    bool has_heartbeats = strcmp(agent->options.detector, "heartbeat") == 0;
    bruit_node node = bruit_member_find(agent->engine, name);
    if (!has_heartbeats && bruit_member_has_trait(agent->engine, node, BRUIT_TRAIT_COPIES))
        return "0.8+";
    enum bruit_trait proof = has_heartbeats ? BRUIT_TRAIT_MORE_TRAITS : BRUIT_TRAIT_TOPIC_DIGESTS;
    if (bruit_member_has_trait(agent->engine, node, proof))
        return "0.7+";
    return "unknown";
}
