/* See network.h. */
#include "agent/config/network.h"

#include "text/blob.h"

#include <stdio.h>
#include <stdlib.h>

int br_network_has(struct bruit_bytes text, const struct bruit_addr *addr)
{
    char ip[BRUIT_ADDR_TEXT_MAX + 5], *end = NULL;
    struct bruit_addr network;
    (void)snprintf(ip, sizeof ip, "%.*s", BR_PRINT_BYTES(text));
    char *slash = strchr(ip, '/');
    if (slash != NULL)
        *slash = 0;
    if (br_addr_parse_ip(&network, ip) != 0)
        return BRUIT_EINVAL;
    unsigned long bits = slash == NULL ? 8u * network.size : strtoul(slash + 1, &end, 10);
    if (bits > 8ul * network.size || (slash != NULL && (end == slash + 1 || *end != 0)))
        return BRUIT_EINVAL;
    if (network.size != addr->size)
        return 0;
    for (unsigned i = 0; i < bits; i++)
        if (((network.ip[i / 8] ^ addr->ip[i / 8]) & 0x80u >> i % 8) != 0)
            return 0;
    return 1;
}

bool br_network_is_loopback(const struct bruit_addr *addr)
{
    static const uint8_t loopback6[16] = {[15] = 1};
    struct bruit_addr plain = br_addr_unmapped(addr);
    struct bruit_bytes ip = br_addr_ip(&plain);
    return ip.size == 4 ? ip.data[0] == 127 : br_bytes_equal(ip, br_bytes(loopback6, sizeof loopback6));
}
