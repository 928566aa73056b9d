/* What the feature `catalog` offers to later features, from its `open` hook to its `stop` hook. */
#ifndef BR_AGENT_CATALOG_FEATURE_H
#define BR_AGENT_CATALOG_FEATURE_H

#include "agent/catalog/catalog.h"
#include "agent/core/agent.h"

extern const struct br_feature br_feature_catalog;

/* The catalogue with all changes up to now; never NULL. The first call builds it, and later ones cost a few loads. */
const struct br_catalog *br_agent_catalog(struct br_agent *agent);

/*
 * Returns whether the catalogue is built, and otherwise has it built in slices. A reader that can wait asks this first,
 * because br_agent_catalog() would build the rest in one piece.
 */
bool br_agent_prepare_catalog(struct br_agent *agent);

/* The same for a command. After false it returns any error, and is executed again when the catalogue is built. */
bool br_catalog_gate_command(struct br_request *request);

/* As of the last br_agent_catalog(). Some of them may be back. */
const struct br_vanished *br_agent_vanished_services(struct br_agent *agent);

/* The measured round trip to a member's zone: 0 for the agent's own zone, or BRUIT_NEVER. */
bruit_time br_agent_zone_round_trip(struct br_agent *agent, struct bruit_bytes name);

/* Reads the state of all members again, after a change that caused no event. */
void br_agent_refresh_catalog(struct br_agent *agent);

struct br_catalog_watch {
    void (*changed)(struct br_agent *agent);
    /* Optional. Names each service and node before `changed`, during the update: it must not read the catalogue. */
    void (*touched)(struct br_catalog_watch *watch, const char *name);
    struct br_catalog_watch *next; /* private */
};

/*
 * Subscribes until the agent stops. `changed` is called from the loop, once for all changes of one turn, and never
 * inside another call. Subscribing does not build the catalogue: nothing is reported before br_agent_catalog().
 */
void br_agent_watch_catalog(struct br_agent *agent, struct br_catalog_watch *watch);

/* br_catalog_raise(), if the catalogue has been begun. */
void br_agent_raise_catalog(struct br_agent *agent, uint64_t floor);

#endif
