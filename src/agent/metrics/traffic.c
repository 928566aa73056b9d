/* Bytes sent by zone; see traffic.h. */
#include "agent/metrics/traffic.h"

#include "agent/catalog/sorted.h"
#include "base/check.h"
#include "codec/addr.h"
#include "codec/serf.h"
#include "engine/meter.h"

#include <stdlib.h>

struct br_destination {
    struct bruit_addr addr;
    uint64_t *bytes; /* the counter of its zone, or NULL */
};

static int order_host(const void *addr, const void *item)
{
    return br_bytes_compare(br_addr_ip(addr), br_addr_ip(&((const struct br_destination *)item)->addr));
}

static int order_address(const void *addr, const void *item)
{
    const struct bruit_addr *a = addr, *b = &((const struct br_destination *)item)->addr;
    int sign = order_host(addr, item);
    return sign != 0 ? sign : a->port - b->port;
}

/* A member dials from any port, so then its host must do. */
static void count_sent(void *context, const struct bruit_addr *to, size_t size)
{
    struct br_traffic *traffic = context;
    struct bruit_addr addr = br_addr_unmapped(to);
    const struct br_destination *found = br_sorted_find(traffic->members, traffic->count, order_address, &addr, NULL);
    if (found == NULL)
        found = br_sorted_find(traffic->members, traffic->count, order_host, &addr, NULL);
    *(found != NULL && found->bytes != NULL ? found->bytes : &traffic->zoneless_bytes) += size;
}

/* Without memory, the member's bytes count for no zone. */
static void place_member(struct br_traffic *traffic, const struct bruit_status_member *member)
{
    struct bruit_addr addr = br_addr_unmapped(&member->addr);
    struct bruit_bytes zone;
    size_t index;
    bool has_zone = br_serf_tags_find(member->meta, br_bytes_text("zone"), &zone) && zone.size > 0;
    struct br_destination *place = br_sorted_find(traffic->members, traffic->count, order_address, &addr, &index);
    if (place != NULL && member->status != BRUIT_STATUS_ALIVE)
        return; /* a live member may have taken the address over */
    if (place == NULL && (!has_zone || (place = malloc(sizeof *place)) == NULL ||
                          !br_sorted_insert(&traffic->members, &traffic->count, index, place))) {
        free(place);
        return;
    }
    place->addr = addr;
    place->bytes = has_zone ? br_totals_counter(traffic->totals, BR_COUNTED_ZONE_BYTES, zone) : NULL;
}

static void place_all_members(struct br_traffic *traffic, const struct bruit_engine *engine)
{
    struct bruit_status_member member;
    br_traffic_clear(traffic);
    for (size_t position = 0; bruit_status_next(engine, &position, &member);)
        place_member(traffic, &member);
}

void br_traffic_open(struct br_traffic *traffic, struct bruit_engine *engine, struct br_totals *totals)
{
    BR_ASSERT(totals != NULL);
    traffic->totals = totals;
    place_all_members(traffic, engine);
    br_engine_meter(engine)->traffic = traffic;
    br_engine_meter(engine)->on_sent = count_sent;
}

void br_traffic_clear(struct br_traffic *traffic)
{
    while (traffic->count > 0)
        free(traffic->members[--traffic->count]);
    free(traffic->members);
    traffic->members = NULL;
}

void br_traffic_update(struct br_traffic *traffic, const struct bruit_engine *engine,
                       const struct bruit_status_member *member)
{
    place_member(traffic, member);
    if (traffic->count > 2 * bruit_status_count(engine)) /* most addresses have been given up */
        place_all_members(traffic, engine);
}
