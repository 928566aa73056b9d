/* Why an instance is critical. Metrics and `bruit doctor` must not take a maintenance for a failure. */
#ifndef BR_AGENT_CATALOG_OUTAGE_H
#define BR_AGENT_CATALOG_OUTAGE_H

#include "agent/catalog/catalog.h"

/* The first that applies counts: a host that is switched off during its maintenance has not failed unexpectedly. */
enum br_outage { BR_OUTAGE_MAINTENANCE, BR_OUTAGE_MEMBER, BR_OUTAGE_CHECK, BR_OUTAGE_COUNT };

/* A mark and a local maintenance both show as such a check. */
static inline bool br_checks_have_maintenance(const struct bruit_check *checks, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (checks[i].health == BRUIT_HEALTH_CRITICAL && strcmp(checks[i].type, "maintenance") == 0)
            return true;
    return false;
}

/* The instance must be critical. */
static inline enum br_outage br_outage_of(const struct br_catalog_instance *instance)
{
    if (instance->is_drained || br_checks_have_maintenance(instance->node->checks, instance->node->check_count))
        return BR_OUTAGE_MAINTENANCE;
    return instance->node->is_failed ? BR_OUTAGE_MEMBER : BR_OUTAGE_CHECK;
}

/* The instances of a service that are in maintenance. Cost: a pass over all of them, if any is critical. */
static inline size_t br_count_in_maintenance(const struct br_catalog_service *service)
{
    size_t count = 0;
    for (size_t i = 0; i < service->instance_count && service->health_counts[BRUIT_HEALTH_CRITICAL] > 0; i++)
        count += service->instances[i]->health == BRUIT_HEALTH_CRITICAL &&
                 br_outage_of(service->instances[i]) == BR_OUTAGE_MAINTENANCE;
    return count;
}

#endif
