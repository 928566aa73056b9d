/*
 * The metrics that name what is down: failed members and critical instances.
 *
 * Every agent reports the whole cluster, so the number of series is limited. Each reason has a limit of its own, or a
 * zone in maintenance would hide the one instance that has failed. The first ones by name are taken, so that all agents
 * name the same.
 */
#ifndef BR_AGENT_METRICS_OUTAGES_H
#define BR_AGENT_METRICS_OUTAGES_H

#include "agent/catalog/outage.h"
#include "agent/metrics/prometheus.h"

/* The samples of one scrape. A family must not be interrupted, so each has a buffer. */
struct br_outages {
    struct br_blob instances_text, maintenance_text;
    struct br_prom instances, maintenance;
    size_t named_counts[BR_OUTAGE_COUNT];
};

/* `outages` is all zero, and must not move afterwards. */
void br_outages_begin(struct br_outages *outages);
void br_outages_add_service(struct br_outages *outages, const struct br_catalog_service *service);
/* Writes the families of the services that were added, and that of the members. */
void br_outages_write(const struct br_outages *outages, const struct br_catalog *catalog, struct br_blob *out);
void br_outages_release(struct br_outages *outages);

#endif
