/* Names failed members and critical instances for Prometheus; see outages.h. */
#include "agent/metrics/outages.h"

#include <bruit/status.h>

/* For each reason. So an agent adds at most 500 series with names, and a scrape some 50 kB. */
#define NAMED_MAX 100

static const char *const outage_reasons[BR_OUTAGE_COUNT] = {"maintenance", "member", "check"};

void br_outages_begin(struct br_outages *outages)
{
    outages->instances.out = &outages->instances_text;
    outages->maintenance.out = &outages->maintenance_text;
    br_prom_family(&outages->instances, "bruit_instance_critical",
                   "1 for each critical instance, up to 100 for each reason.");
    br_prom_family(&outages->maintenance, "bruit_service_maintenance_instances",
                   "Critical instances that are in maintenance, for the services that have any.");
}

void br_outages_add_service(struct br_outages *outages, const struct br_catalog_service *service)
{
    size_t counts[BR_OUTAGE_COUNT] = {0};
    for (size_t i = 0; i < service->instance_count && service->health_counts[BRUIT_HEALTH_CRITICAL] > 0; i++) {
        const struct br_catalog_instance *instance = service->instances[i];
        if (instance->health != BRUIT_HEALTH_CRITICAL)
            continue;
        enum br_outage reason = br_outage_of(instance);
        counts[reason]++;
        if (outages->named_counts[reason] == NAMED_MAX)
            continue;
        outages->named_counts[reason]++;
        br_prom_label(&outages->instances, "service", br_bytes_string(service->name));
        br_prom_label(&outages->instances, "member", br_bytes_string(instance->node->name));
        br_prom_label(&outages->instances, "id", br_bytes_string(br_instance_id(instance)));
        br_prom_sample(&outages->instances, "reason", outage_reasons[reason], 1);
    }
    if (counts[BR_OUTAGE_MAINTENANCE] > 0)
        br_prom_sample(&outages->maintenance, "service", service->name, counts[BR_OUTAGE_MAINTENANCE]);
}

static void write_failed_members(struct br_prom *prom, const struct br_catalog *catalog)
{
    size_t named_counts[2] = {0};
    br_prom_family(prom, "bruit_member_failed", "1 for each failed member, up to 100 in maintenance and 100 others.");
    for (size_t i = 0; i < catalog->node_count; i++) {
        const struct br_catalog_node *node = catalog->nodes[i];
        struct bruit_status_member member;
        /* The catalogue also doubts members that are out of reach, or have just returned. */
        if (!node->is_failed || bruit_status_find(catalog->engine, br_bytes_string(node->name), &member) != 0 ||
            member.status != BRUIT_STATUS_FAILED)
            continue;
        bool is_planned = br_checks_have_maintenance(node->checks, node->check_count);
        if (named_counts[is_planned]++ >= NAMED_MAX)
            continue;
        br_prom_label(prom, "member", br_bytes_string(node->name));
        br_prom_sample(prom, "maintenance", is_planned ? "true" : "false", 1);
    }
}

void br_outages_write(const struct br_outages *outages, const struct br_catalog *catalog, struct br_blob *out)
{
    br_blob_add(out, br_blob_bytes(&outages->maintenance_text));
    br_blob_add(out, br_blob_bytes(&outages->instances_text));
    out->failed |= outages->maintenance_text.failed || outages->instances_text.failed;
    write_failed_members(&(struct br_prom){.out = out}, catalog);
}

void br_outages_release(struct br_outages *outages)
{
    br_blob_release(&outages->instances_text);
    br_blob_release(&outages->maintenance_text);
}
