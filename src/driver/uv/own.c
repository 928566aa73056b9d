/* See own.h. */
#include "driver/uv/own.h"

#include "codec/addr.h"
#include "codec/network/ranges.h"
#include "driver/uv/sock.h"

#include <ifaddrs.h>
#include <stdlib.h>
#include <time.h>

/* If the kernel does not answer, the host has no public address until the next second. */
static void list_own_addrs(struct br_own_addrs *own)
{
    struct ifaddrs *all;
    own->count = 0;
    if (getifaddrs(&all) != 0)
        return;
    for (const struct ifaddrs *at = all; at != NULL && own->count < BR_OWN_ADDRS_MAX; at = at->ifa_next) {
        struct bruit_addr *addr = &own->items[own->count];
        if (at->ifa_addr != NULL && br_sockaddr_read(addr, (const void *)at->ifa_addr) && !br_ranges_is_private(addr))
            own->count++;
    }
    freeifaddrs(all);
}

bool br_own_addrs_have(void *context, const struct bruit_addr *addr)
{
    struct br_own_addrs *own = context;
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_MONOTONIC, &now); /* this clock always exists */
    if (own->listed_in != (int64_t)now.tv_sec + 1)
        list_own_addrs(own);
    own->listed_in = (int64_t)now.tv_sec + 1;
    for (size_t i = 0; i < own->count; i++)
        if (br_addr_same_host(&own->items[i], addr))
            return true;
    return false;
}

struct bruit_sources br_own_sources(struct br_own_addrs *own, const char *open_to, bool expects_tls)
{
    return (struct bruit_sources){.open_to = open_to,
                                  .variable = getenv(BRUIT_OPEN_TO_VARIABLE),
                                  .is_own = br_own_addrs_have,
                                  .context = own,
                                  .expects_tls = expects_tls};
}
