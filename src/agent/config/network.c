/* See network.h. */
#include "agent/config/network.h"

#include "base/bytes.h"
#include "codec/network/ranges.h"

int br_network_has(struct bruit_bytes text, const struct bruit_addr *addr)
{
    struct bruit_cidr range;
    return br_range_parse(&range, text) != 0 ? BRUIT_EINVAL : br_ranges_have(&range, 1, addr);
}

bool br_network_is_loopback(const struct bruit_addr *addr)
{
    static const uint8_t loopback6[16] = {[15] = 1};
    struct bruit_addr plain = br_addr_unmapped(addr);
    struct bruit_bytes ip = br_addr_ip(&plain);
    return ip.size == 4 ? ip.data[0] == 127 : br_bytes_equal(ip, br_bytes(loopback6, sizeof loopback6));
}
