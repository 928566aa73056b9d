/*
 * Reads from Serf's tags whether a member may be an owner, and its weight and zone (<bruit/owner.h>). The member
 * itself chooses these bytes.
 */
#include "module/owner_filter.h"

#include "base/bytes.h"
#include "codec/serf.h"

#include <bruit/status.h>

bool br_owner_is_leaving(const struct bruit_engine *engine, bruit_node node)
{
    struct bruit_status_info info;
    return bruit_status_get(engine, node, &info) == 0 && info.status == BRUIT_STATUS_LEAVING;
}

bool br_owner_filter_admits(const struct br_owner_filter *filter, bruit_node node)
{
    struct bruit_member member;
    struct bruit_bytes value;
    bool is_admitted = bruit_member_get(filter->engine, node, &member) == 0;
    for (size_t i = 0; is_admitted && i < filter->count; i++)
        is_admitted =
            br_serf_tags_find(member.meta, filter->tags[i].key, &value) && br_bytes_equal(value, filter->tags[i].value);
    return is_admitted;
}

/* Digits alone; a number that does not fit is the greatest. Anything else: what the caller has. */
static uint32_t parse_weight(struct bruit_bytes text, uint32_t otherwise)
{
    uint32_t weight = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return otherwise;
        weight = weight > BRUIT_OWNER_WEIGHT_MAX ? weight : weight * 10 + (uint32_t)(text.data[i] - '0');
    }
    return text.size == 0 ? otherwise : weight;
}

void bruit_owner_site_of_tags(void *context, const struct bruit_member *member, struct bruit_owner_site *site)
{
    struct bruit_bytes weight;
    (void)context;
    if (br_serf_tags_find(member->meta, br_bytes_text("weight"), &weight))
        site->weight = parse_weight(weight, site->weight);
    (void)br_serf_tags_find(member->meta, br_bytes_text("zone"), &site->zone); /* else it stays empty */
}
