/* What the features `catalog` and `services` offer to later features, from their `open` hook to their `stop` hook. */
#ifndef BR_AGENT_FEATURES_CATALOG_H
#define BR_AGENT_FEATURES_CATALOG_H

#include "agent/catalog/catalog.h"
#include "agent/core/agent.h"
#include "agent/service/local.h"

/* The catalogue with all changes up to now; never NULL. The first call builds it, and later ones cost a few loads. */
const struct br_catalog *br_agent_catalog(struct br_agent *agent);

/* Reads all members again, after a change that caused no event. */
void br_agent_refresh_catalog(struct br_agent *agent);

struct br_catalog_watch {
    void (*changed)(struct br_agent *agent);
    struct br_catalog_watch *next; /* private */
};

/*
 * Subscribes until the agent stops. `changed` is called from the loop, once for all changes of one turn, and never
 * inside another call. Subscribing does not build the catalogue: nothing is reported before br_agent_catalog().
 */
void br_agent_watch_catalog(struct br_agent *agent, struct br_catalog_watch *watch);

/* The local registry; never NULL. It sends its changes itself, so callers need no br_agent_kick(). */
struct br_local *br_agent_local(struct br_agent *agent);

#endif
