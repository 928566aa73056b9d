/* See network.h. */
#include "agent/config/network.h"

#include "codec/network/ranges.h"

int br_network_has(struct bruit_bytes text, const struct bruit_addr *addr)
{
    struct bruit_cidr range;
    return br_range_parse(&range, text) != 0 ? BRUIT_EINVAL : br_ranges_have(&range, 1, addr);
}
