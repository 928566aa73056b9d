/* Counts the bytes that the engine sends, by the zone of the member at their address. */
#ifndef BR_AGENT_METRICS_TRAFFIC_H
#define BR_AGENT_METRICS_TRAFFIC_H

#include "agent/metrics/totals.h"

#include <bruit/status.h>

/* Start with all zero. */
struct br_traffic {
    struct br_totals *totals;        /* borrowed */
    struct br_destination **members; /* those with a zone, sorted by address */
    size_t count;
    uint64_t zoneless_bytes;
};

void br_traffic_open(struct br_traffic *traffic, struct bruit_engine *engine, struct br_totals *totals);
void br_traffic_clear(struct br_traffic *traffic);

/* Follows a member that has joined, moved or changed its tags. */
void br_traffic_update(struct br_traffic *traffic, const struct bruit_engine *engine,
                       const struct bruit_status_member *member);

#endif
