/* The host's interfaces; see interfaces.h. */
#include "agent/dropin/interfaces.h"

#include "agent/config/network.h"
#include "driver/uv/sock.h"

#include <ifaddrs.h>
#include <stdlib.h>

/* The blocks of RFC 6890 that routers do not forward, and those that they forward only within a site. */
#define NOT_FORWARDED                                                                                \
    "0.0.0.0/8 127.0.0.0/8 169.254.0.0/16 192.0.0.0/24 192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 " \
    "240.0.0.0/4 ::/127 ::ffff:0:0/96 2001:db8::/32 2001:10::/28 fe80::/10"
#define RFC_1918 "10.0.0.0/8 172.16.0.0/12 192.168.0.0/16"
#define SPECIAL \
    RFC_1918 " 100.64.0.0/10 192.88.99.0/24 198.18.0.0/15 64:ff9b::/96 100::/64 2001::/23 2002::/16 fc00::/7"

/* Linux lists its routes in this file. Elsewhere no interface counts as the default one. */
static void find_default_interface(char out[IF_NAMESIZE])
{
    enum { NAME, DESTINATION, GATEWAY, FLAGS, REFERENCES, USES, METRIC, MASK, COLUMN_COUNT };
    char line[256];
    FILE *routes = fopen("/proc/net/route", "re");
    out[0] = 0;
    while (routes != NULL && out[0] == 0 && fgets(line, sizeof line, routes) != NULL) {
        char *columns[COLUMN_COUNT], *rest = line;
        for (size_t i = 0; i < COLUMN_COUNT; i++)
            columns[i] = strsep(&rest, "\t");
        if (columns[MASK] == NULL || strcmp(columns[DESTINATION], "00000000") != 0)
            continue;
        if (strcmp(columns[MASK], "00000000") == 0 && strcmp(columns[GATEWAY], "00000000") != 0)
            (void)snprintf(out, IF_NAMESIZE, "%s", columns[NAME]);
    }
    if (routes != NULL)
        (void)fclose(routes);
}

static bool read_interface(const struct ifaddrs *entry, struct br_interface *out)
{
    struct bruit_addr mask = {.size = 0};
    *out = (struct br_interface){.flags = entry->ifa_flags};
    if (entry->ifa_addr == NULL || !br_sockaddr_read(&out->addr, (const void *)entry->ifa_addr))
        return false;
    /* An alias such as eth0:1 belongs to its interface. */
    (void)snprintf(out->name, sizeof out->name, "%.*s", (int)strcspn(entry->ifa_name, ":"), entry->ifa_name);
    if (entry->ifa_netmask != NULL && br_sockaddr_read(&mask, (const void *)entry->ifa_netmask))
        for (size_t i = 0; i < mask.size; i++)
            out->prefix += (unsigned)__builtin_popcount(mask.ip[i]);
    return true;
}

int br_interfaces_read(struct br_interfaces *out, char why[BR_WHY_MAX])
{
    char default_name[IF_NAMESIZE];
    struct ifaddrs *list;
    size_t count = 0;
    *out = (struct br_interfaces){.items = NULL};
    if (getifaddrs(&list) != 0)
        return br_why_errno(why, "list", "the network interfaces");
    for (const struct ifaddrs *entry = list; entry != NULL; entry = entry->ifa_next)
        count++;
    out->items = calloc(count + 1, sizeof *out->items);
    find_default_interface(default_name);
    for (const struct ifaddrs *entry = list; entry != NULL && out->items != NULL; entry = entry->ifa_next) {
        struct br_interface found;
        if (!read_interface(entry, &found))
            continue;
        found.is_default = strcmp(found.name, default_name) == 0;
        size_t place = out->count; /* behind the last address of the same interface */
        while (place > 0 && strcmp(out->items[place - 1].name, found.name) != 0)
            place--;
        place = place == 0 ? out->count : place;
        memmove(out->items + place + 1, out->items + place, (out->count++ - place) * sizeof found);
        out->items[place] = found;
    }
    freeifaddrs(list);
    return out->items == NULL ? br_why(why, BRUIT_ENOMEM, "out of memory") : 0;
}

static bool is_in_any(const struct br_interface *interface, const char *networks)
{
    for (const char *at = networks; *at != 0; at += strspn(at, " ")) {
        size_t size = strcspn(at, " ");
        if (br_network_has(br_bytes(at, size), &interface->addr) == 1)
            return true;
        at += size;
    }
    return false;
}

int br_interface_has_flag(const struct br_interface *interface, const char *flag)
{
    static const struct {
        const char *name;
        unsigned bit;         /* of the interface, or 0 */
        const char *networks; /* of the address */
        bool is_negated;
    } flags[] = {
        {"up", IFF_UP, "", false},
        {"down", IFF_UP, "", true},
        {"broadcast", IFF_BROADCAST, "", false},
        {"multicast", IFF_MULTICAST, "", false},
        {"point-to-point", IFF_POINTOPOINT, "", false},
        {"loopback", IFF_LOOPBACK, "", false},
        {"forwardable", 0, NOT_FORWARDED, true},
        {"link-local unicast", 0, "169.254.0.0/16 fe80::/10", false},
        {"global unicast", 0, "127.0.0.0/8 169.254.0.0/16 ::/127 fe80::/10", true},
    };
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++)
        if (strcmp(flags[i].name, flag) == 0)
            return ((interface->flags & flags[i].bit) != 0 || is_in_any(interface, flags[i].networks)) !=
                   flags[i].is_negated;
    return BRUIT_EINVAL;
}

int br_interface_is_of_rfc(const struct br_interface *interface, const char *number)
{
    static const char *const rfcs[][2] = {
        {"1918", RFC_1918},        {"3927", "169.254.0.0/16"},          {"4193", "fc00::/7"},
        {"6598", "100.64.0.0/10"}, {"6890", SPECIAL " " NOT_FORWARDED},
    };
    /* Consul reads the RFC's 2001::/23 as a /16, so it takes many public addresses for private ones. */
    if (strcmp(number, "6890") == 0 && is_in_any(interface, "2001::/16"))
        return 1;
    for (size_t i = 0; i < sizeof rfcs / sizeof rfcs[0]; i++)
        if (strcmp(rfcs[i][0], number) == 0)
            return is_in_any(interface, rfcs[i][1]);
    return BRUIT_EINVAL;
}
