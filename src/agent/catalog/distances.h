/*
 * How far each zone is from this agent.
 *
 * Network coordinates need a minute to settle, so these are measured round trips: a few pings when a zone appears, and
 * later the probes that failure detection sends anyway. Probes alone would be too rare: among 1,000 members, a zone of
 * ten is probed once in 100 s.
 *
 * Zones within a margin of the nearest are equally near. Otherwise noise would choose among the availability zones of a
 * region, and one instance could get all requests.
 */
#ifndef BR_AGENT_CATALOG_DISTANCES_H
#define BR_AGENT_CATALOG_DISTANCES_H

#include "agent/catalog/catalog.h"

/* Start with all zero. */
struct br_distances {
    struct bruit_engine *engine;
    struct br_distance **zones; /* sorted by ID */
    size_t count;
    uint16_t last_ping;
};

/* A hash of the tag `zone` in a member's metadata, or 0 without that tag. */
uint64_t br_zone_id(struct bruit_bytes meta);

void br_distances_open(struct br_distances *distances, struct bruit_engine *engine);
void br_distances_clear(struct br_distances *distances);

/* Notes the zone of a live member. Returns whether br_distances_ping() has work. */
bool br_distances_meet(struct br_distances *distances, bruit_node node);

/* Pings the new zones. Returns whether another round must follow. */
bool br_distances_ping(struct br_distances *distances, bruit_time now);

/* BRUIT_NEVER for a zone that has not been measured, and if `distances` is NULL. */
bruit_time br_distance_to(const struct br_distances *distances, uint64_t zone);

/* Finds the nearest among some nodes. Start with BR_NEAREST(), offer all nodes, and then ask about each. */
struct br_nearest {
    const struct br_catalog *catalog;
    bruit_time distance; /* 0 for the agent's own zone; BRUIT_NEVER while no offered zone has been measured */
};
#define BR_NEAREST(of) ((struct br_nearest){.catalog = (of), .distance = BRUIT_NEVER})

void br_nearest_offer(struct br_nearest *nearest, const struct br_catalog_node *node);

/* The agent's own zone wins alone. Otherwise all zones count that are about as near as the nearest. */
bool br_nearest_has(const struct br_nearest *nearest, const struct br_catalog_node *node);

/* Moves the near instances to the front, and returns their count. */
uint32_t br_nearest_keep(const struct br_catalog *catalog, const struct br_catalog_instance **instances,
                         uint32_t count);

#endif
