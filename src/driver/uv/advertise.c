/* Choosing the address to advertise; see advertise.h. */
#include "driver/uv/advertise.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/text.h"
#include "codec/addr.h"
#include "driver/uv/sock.h"

#include <bruit/seeds.h>
#include <bruit/uv.h>

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>
#include <unistd.h>

struct network {
    uint8_t ip[16];
    uint8_t bits;
};

/* Special-purpose networks of RFC 6890 that may be forwarded: what its tables mark otherwise (loopback, link
 * local, documentation and so on) is left out here, which is what go-sockaddr's two lists come to. */
static const struct network private_v4[] = {
    {{10}, 8}, {{100, 64}, 10}, {{172, 16}, 12}, {{192, 88, 99}, 24}, {{192, 168}, 16}, {{198, 18}, 15},
};
static const struct network private_v6[] = {
    {{0x00, 0x64, 0xff, 0x9b}, 96}, {{0x01}, 64}, {{0x20, 0x01}, 16}, {{0x20, 0x02}, 16}, {{0xfc}, 7},
};
/* Of 2001::/16 these two are not forwarded: documentation and ORCHID. */
static const struct network blocked_v6[] = {
    {{0x20, 0x01, 0x0d, 0xb8}, 32},
    {{0x20, 0x01, 0x00, 0x10}, 28},
};

static bool is_in(const uint8_t *ip, const struct network *networks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        unsigned whole = networks[i].bits / 8u, rest = networks[i].bits % 8u;
        unsigned mask = (0xff00u >> rest) & 0xffu;
        if (memcmp(ip, networks[i].ip, whole) == 0 &&
            (rest == 0 || ((ip[whole] ^ networks[i].ip[whole]) & mask) == 0))
            return true;
    }
    return false;
}

#define IS_IN(ip, networks) is_in(ip, networks, sizeof(networks) / sizeof(networks)[0])

bool br_address_is_private(const struct bruit_addr *addr)
{
    if (addr->size == 4)
        return IS_IN(addr->ip, private_v4);
    return addr->size == 16 && IS_IN(addr->ip, private_v6) && !IS_IN(addr->ip, blocked_v6);
}

static bool is_better(const struct br_candidate *a, const struct br_candidate *b)
{
    if (a->is_default != b->is_default)
        return a->is_default;
    if (a->addr.size != b->addr.size)
        return a->addr.size < b->addr.size;
    if (a->prefix != b->prefix)
        return a->prefix < b->prefix;
    return a->interface < b->interface; /* Equal: the one that came first stays. */
}

const struct br_candidate *br_advertise_choose(const struct br_candidate *candidates, size_t count, bool ipv6)
{
    const struct br_candidate *best = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct br_candidate *candidate = &candidates[i];
        if (!br_address_is_private(&candidate->addr) || (candidate->addr.size == 16 && !ipv6))
            continue;
        if (best == NULL || is_better(candidate, best))
            best = candidate;
    }
    return best;
}

/* Loopback and link-local addresses. */
static const struct network unrouted_v4[] = {{{127}, 8}, {{169, 254}, 16}};
static const struct network unrouted_v6[] = {{{0}, 127}, {{0xfe, 0x80}, 10}};

const struct br_candidate *br_advertise_choose_public(const struct br_candidate *candidates, size_t count)
{
    const struct br_candidate *best = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct bruit_addr *addr = &candidates[i].addr;
        bool is_unrouted = addr->size == 4 ? IS_IN(addr->ip, unrouted_v4) : IS_IN(addr->ip, unrouted_v6);
        if (!is_unrouted && (best == NULL || is_better(&candidates[i], best)))
            best = &candidates[i];
    }
    return best;
}

/* ------------------------------------------------------------------ what this host has */

bool br_default_interface(FILE *routes, char *out, size_t size)
{
    char line[256], name[64];
    unsigned long destination, gateway, flags, mask;
    while (fgets(line, sizeof line, routes) != NULL) {
        /* Columns: interface, destination, gateway, flags, three counters, mask. Flag 2 is "via a
         * gateway". */
        if (sscanf(line, "%63s %lx %lx %lx %*u %*u %*u %lx", name, &destination, &gateway, &flags, &mask) !=
            5)
            continue;
        if (destination == 0 && mask == 0 && (flags & 2) != 0 && strlen(name) < size) {
            memcpy(out, name, strlen(name) + 1);
            return true;
        }
    }
    return false;
}

static void find_default_interface(char *out, size_t size)
{
    out[0] = '\0';
    FILE *routes = fopen("/proc/net/route", "r");
    if (routes == NULL)
        return; /* Not Linux, or hidden from us: no interface is preferred then. */
    if (!br_default_interface(routes, out, size))
        out[0] = '\0';
    (void)fclose(routes); /* Only read from. */
}

static uint8_t prefix_of(const struct sockaddr *mask, uint8_t size)
{
    BR_ASSERT(size == 4 || size == 16);
    uint8_t bits = 0;
    const uint8_t *bytes =
        size == 4 ? (const uint8_t *)&((const struct sockaddr_in *)(const void *)mask)->sin_addr
                  : (const uint8_t *)&((const struct sockaddr_in6 *)(const void *)mask)->sin6_addr;
    for (unsigned i = 0; i < size * 8u && (bytes[i / 8] >> (7 - i % 8) & 1) != 0; i++)
        bits++;
    return bits;
}

static bool read_candidate(struct br_candidate *out, const struct ifaddrs *at, const char *default_interface)
{
    union br_sockaddr address = {0};
    if (at->ifa_addr == NULL || at->ifa_netmask == NULL || (at->ifa_flags & IFF_UP) == 0)
        return false;
    if (at->ifa_addr->sa_family == AF_INET)
        memcpy(&address.v4, at->ifa_addr, sizeof address.v4);
    else if (at->ifa_addr->sa_family == AF_INET6)
        memcpy(&address.v6, at->ifa_addr, sizeof address.v6);
    if (!br_sockaddr_read(&out->addr, &address))
        return false;
    out->addr.scope = 0;
    out->prefix = prefix_of(at->ifa_netmask, out->addr.size);
    out->interface = if_nametoindex(at->ifa_name);
    out->is_loopback = (at->ifa_flags & IFF_LOOPBACK) != 0;
    (void)snprintf(out->name, sizeof out->name, "%s", at->ifa_name); /* fits */
    out->is_default = strcmp(at->ifa_name, default_interface) == 0;
    return true;
}

size_t br_candidates_list(struct br_candidate out[BR_CANDIDATES_MAX])
{
    struct ifaddrs *all;
    char default_interface[64];
    size_t count = 0;
    if (getifaddrs(&all) != 0)
        return 0;
    find_default_interface(default_interface, sizeof default_interface);
    for (const struct ifaddrs *at = all; at != NULL && count < BR_CANDIDATES_MAX; at = at->ifa_next) {
        if (read_candidate(&out[count], at, default_interface))
            count++;
    }
    freeifaddrs(all);
    return count;
}

static bool choose_among(struct bruit_addr *out, const struct br_candidate *candidates, size_t count, bool ipv6,
                         bool is_sealed)
{
    const struct br_candidate *best = br_advertise_choose(candidates, count, ipv6);
    if (best == NULL) /* the host may have IPv6 only */
        best = br_advertise_choose(candidates, count, true);
    if (best == NULL && is_sealed)
        best = br_advertise_choose_public(candidates, count);
    if (best == NULL)
        return false;
    *out = best->addr;
    return true;
}

/* To connect a datagram socket sends nothing, but makes the kernel choose a route and a source. */
const struct br_candidate *br_candidates_route(const struct br_candidate *candidates, size_t count,
                                               const struct bruit_addr *target)
{
    union br_sockaddr name = {0};
    socklen_t size = sizeof name;
    struct bruit_addr source;
    int fd = target->size == 0 ? -1 : br_socket_connect(target, SOCK_DGRAM);
    if (fd < 0)
        return NULL;
    bool is_known = getsockname(fd, &name.any, &size) == 0 && br_sockaddr_read(&source, &name);
    (void)close(fd); /* never used */
    return is_known ? br_candidates_find(candidates, count, &source) : NULL;
}

static bool leads_to_any(const struct br_candidate *candidates, size_t count, unsigned interface,
                         const struct bruit_addr *targets, size_t target_count)
{
    for (size_t i = 0; i < target_count; i++) {
        const struct br_candidate *route = br_candidates_route(candidates, count, &targets[i]);
        if (route != NULL && route->interface == interface)
            return true;
    }
    return false;
}

/* Every host with Docker has 172.17.0.1. So a local bridge without a seed is taken only if nothing else will do. */
static bool choose_here(struct bruit_addr *out, bool ipv6, bool is_sealed, const struct bruit_addr *seeds,
                        size_t seed_count)
{
    struct br_candidate candidates[BR_CANDIDATES_MAX];
    size_t count = br_candidates_list(candidates);
    if (!choose_among(out, candidates, count, ipv6, is_sealed))
        return false;
    for (struct bruit_addr next; choose_among(&next, candidates, count, ipv6, is_sealed);) {
        const struct br_candidate *best = br_candidates_find(candidates, count, &next);
        BR_ASSERT(best != NULL);
        if (best->is_default || !br_is_local_bridge(best->interface) ||
            leads_to_any(candidates, count, best->interface, seeds, seed_count)) {
            *out = next;
            break;
        }
        size_t index = (size_t)(best - candidates);
        memmove(&candidates[index], &candidates[index + 1], (--count - index) * sizeof *candidates);
    }
    return true;
}

/* Is `one` of these candidates the address that the setting `interface` binds: the first of its interface? */
static bool is_first_of_interface(const struct br_candidate *candidates, const struct br_candidate *one)
{
    for (const struct br_candidate *at = candidates; at < one; at++)
        if (strcmp(at->name, one->name) == 0 && br_advertise_choose_public(at, 1) != NULL)
            return false;
    return true;
}

void br_advertise_suggest_interface(const struct bruit_addr *seeds, size_t seed_count,
                                    char out[BR_INTERFACE_NAME_MAX])
{
    struct br_candidate candidates[BR_CANDIDATES_MAX];
    struct bruit_addr usual = {.size = 0};
    size_t count = br_candidates_list(candidates);
    (void)choose_among(&usual, candidates, count, false, false); /* without any choice, each interface is better */
    const struct br_candidate *chosen = br_candidates_find(candidates, count, &usual);
    out[0] = 0;
    if (chosen != NULL && leads_to_any(candidates, count, chosen->interface, seeds, seed_count))
        return;
    for (size_t i = 0; i < seed_count; i++) { /* a seed must go on listening at the address that the others have */
        const struct br_candidate *own = br_candidates_find(candidates, count, &seeds[i]);
        if (own != NULL && !own->is_loopback && !is_first_of_interface(candidates, own))
            return;
    }
    for (size_t i = 0; i < seed_count && out[0] == 0; i++) {
        const struct br_candidate *route = br_candidates_route(candidates, count, &seeds[i]);
        if (route != NULL && !route->is_loopback && br_advertise_choose_public(route, 1) != NULL &&
            is_first_of_interface(candidates, route))
            memcpy(out, route->name, sizeof route->name);
    }
}

/* ------------------------------------------------------------------ the rule */

static int refuse(int error, const char *sentence, char *why, size_t why_size)
{
    struct br_text t;
    br_text_init(&t, why, why == NULL ? 0 : why_size);
    br_text_string(&t, sentence);
    (void)br_text_end(&t); /* Cut is fine. */
    return error;
}

/* The 16 bytes in which Go keeps an IPv4 address that it parsed from text: ::ffff:a.b.c.d. */
static void map(struct bruit_addr *addr)
{
    struct bruit_addr plain = *addr;
    if (plain.size != 4)
        return;
    *addr = (struct bruit_addr){.ip = {[10] = 0xff, [11] = 0xff}, .size = 16, .port = plain.port};
    memcpy(addr->ip + 12, plain.ip, 4);
}

int bruit_uv_advertise(const struct bruit_addr *bind, const struct bruit_addr *advertise,
                       struct bruit_addr *out, char *why, size_t why_size)
{
    return br_advertise_find(bind, advertise, false, NULL, 0, out, why, why_size);
}

int br_advertise_find(const struct bruit_addr *bind, const struct bruit_addr *advertise, bool is_sealed,
                      const struct bruit_addr *seeds, size_t seed_count, struct bruit_addr *out, char *why,
                      size_t why_size)
{
    struct bruit_addr result;
    bool is_given = advertise != NULL && advertise->size != 0;
    if (is_given && br_addr_is_unspecified(advertise))
        return refuse(BRUIT_EINVAL,
                      "0.0.0.0 and :: cannot be advertised, since nobody could reach them: "
                      "advertise an address of this host that the other members can reach",
                      why, why_size);
    if (is_given || !br_addr_is_unspecified(bind)) {
        result = br_addr_unmapped(is_given ? advertise : bind);
    } else {
        if (!choose_here(&result, br_addr_unmapped(bind).size == 16, is_sealed, seeds, seed_count))
            return refuse(BRUIT_ENOENT,
                          "this host has no private address to advertise: "
                          "bind to, or advertise, one that the other members can reach. "
                          "With an encryption key or certificates, a public address is taken too",
                          why, why_size);
        map(&result);
    }
    result.port = advertise != NULL && advertise->port != 0 ? advertise->port : bind->port;
    result.scope = 0;
    *out = result;
    return 0;
}

/* ------------------------------------------------------------------ while the member runs */

/* An address may come back, as after the renewal of a lease. */
#define LOSS_PATIENCE (10 * BRUIT_SECOND)

_Static_assert(sizeof((struct br_address_watch *)0)->interface_name >= IF_NAMESIZE, "if_indextoname() needs that");

const struct br_candidate *br_candidates_find(const struct br_candidate *candidates, size_t count,
                                              const struct bruit_addr *addr)
{
    struct bruit_addr plain = br_addr_unmapped(addr);
    for (size_t i = 0; i < count; i++)
        if (br_bytes_equal(br_addr_ip(&candidates[i].addr), br_addr_ip(&plain)))
            return &candidates[i];
    return NULL;
}

void br_address_watch_init(struct br_address_watch *watch, const struct bruit_addr *bind,
                           const struct bruit_addr *advertised, bool is_given, bool is_sealed)
{
    struct br_candidate candidates[BR_CANDIDATES_MAX];
    const struct br_candidate *own =
        br_candidates_find(candidates, br_candidates_list(candidates), advertised);
    bool is_routed = own != NULL && br_advertise_choose_public(own, 1) != NULL;
    *watch = (struct br_address_watch){.bind = *bind,
                                       .advertised = *advertised,
                                       .interface = is_routed ? own->interface : 0,
                                       .is_chosen = !is_given && br_addr_is_unspecified(bind),
                                       .is_sealed = is_sealed};
    if (is_routed)
        (void)if_indextoname(own->interface, watch->interface_name); /* without a name, the index stays */
}

/* Would each live member still reach us on this interface? */
static bool serves_all_members(const struct bruit_engine *engine, const struct br_candidate *candidates, size_t count,
                               unsigned interface)
{
    struct bruit_member member;
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        if (bruit_member_get(engine, node, &member) == 0 && member.state <= BRUIT_SUSPECT &&
            br_candidates_find(candidates, count, &member.addr) == NULL &&
            !leads_to_any(candidates, count, interface, &member.addr, 1))
            return false;
    return true;
}

void br_address_watch_meet_seeds(struct br_address_watch *watch, struct bruit_engine *engine,
                                 const struct bruit_addr *seeds, size_t seed_count, bruit_time now)
{
    struct br_candidate candidates[BR_CANDIDATES_MAX];
    struct bruit_addr addr, bind = watch->bind;
    watch->has_met_seed = true;
    if (!watch->is_chosen ||
        br_advertise_find(&bind, NULL, watch->is_sealed, seeds, seed_count, &addr, NULL, 0) != 0 ||
        br_addr_same_host(&addr, &watch->advertised))
        return;
    size_t count = br_candidates_list(candidates);
    const struct br_candidate *bridge = br_candidates_find(candidates, count, &addr);
    addr.port = watch->advertised.port;
    if (bridge != NULL && br_is_local_bridge(bridge->interface) && !br_is_local_bridge(watch->interface) &&
        leads_to_any(candidates, count, bridge->interface, seeds, seed_count) &&
        serves_all_members(engine, candidates, count, bridge->interface) && bruit_set_address(engine, &addr, now) == 0)
        br_address_watch_init(watch, &bind, &addr, false, watch->is_sealed);
}

void br_address_watch_meet_peer(struct br_address_watch *watch, struct bruit_engine *engine,
                                const struct bruit_addr *peer, bruit_time now)
{
    struct br_candidate candidates[BR_CANDIDATES_MAX];
    if (watch->is_chosen && !watch->has_met_seed &&
        br_candidates_find(candidates, br_candidates_list(candidates), peer) == NULL)
        br_address_watch_meet_seeds(watch, engine, peer, 1, now);
}

/* The best address of our family on the first interface, or else on that of the default route. */
static bool choose_on(struct bruit_addr *out, const struct br_address_watch *watch,
                      const struct br_candidate *candidates, size_t count, bool is_first)
{
    struct br_candidate eligible[BR_CANDIDATES_MAX];
    size_t eligible_count = 0;
    uint8_t size = br_addr_unmapped(&watch->advertised).size;
    for (size_t i = 0; i < count && eligible_count < BR_CANDIDATES_MAX; i++) {
        const struct br_candidate *at = &candidates[i];
        if (at->addr.size == size && (is_first ? at->interface == watch->interface : at->is_default))
            eligible[eligible_count++] = *at;
    }
    return choose_among(out, eligible, eligible_count, true, watch->is_sealed);
}

/*
 * The others are known to reach the interface on which we started, so we use it whenever it has an address. Of the
 * rest, only that of the default route is likely to lead to them: a bridge of containers does not.
 */
static enum br_address_news choose_again(struct br_address_watch *watch, const struct br_candidate *candidates,
                                         size_t count, bool is_overdue, struct bruit_addr *out)
{
    const struct br_candidate *own = br_candidates_find(candidates, count, &watch->advertised);
    if (own != NULL && own->interface == watch->interface)
        return BR_ADDRESS_SAME;
    bool is_found = choose_on(out, watch, candidates, count, true) ||
                    (is_overdue && choose_on(out, watch, candidates, count, false));
    if (!is_found || br_candidates_find(candidates, count, out) == own)
        return BR_ADDRESS_SAME;
    map(out);
    out->port = watch->advertised.port;
    watch->advertised = *out;
    watch->gone_since = 0;
    return BR_ADDRESS_MOVED;
}

enum br_address_news br_address_watch_compare(struct br_address_watch *watch, const struct br_candidate *candidates,
                                              size_t count, bruit_time now, struct bruit_addr *out)
{
    BR_ASSERT(watch->interface != 0);
    bool is_present = br_candidates_find(candidates, count, &watch->advertised) != NULL;
    watch->gone_since = is_present ? 0 : watch->gone_since == 0 ? now : watch->gone_since;
    bool is_overdue = !is_present && now - watch->gone_since >= LOSS_PATIENCE;
    if (watch->is_chosen)
        return choose_again(watch, candidates, count, is_overdue, out);
    watch->is_lost &= !is_present;
    if (!is_overdue || watch->is_lost)
        return BR_ADDRESS_SAME;
    /* An interface without any address is only down, and a restart would not help. */
    for (size_t i = 0; i < count; i++) {
        const struct br_candidate *other = &candidates[i];
        if (other->interface != watch->interface || br_advertise_choose_public(other, 1) == NULL ||
            other->addr.size != br_addr_unmapped(&watch->advertised).size)
            continue;
        *out = other->addr;
        out->port = watch->advertised.port;
        watch->is_lost = true;
        return BR_ADDRESS_LOST;
    }
    return BR_ADDRESS_SAME;
}

/* The list of addresses also lacks those of an interface that is down, and is empty if descriptors have run out. */
static bool is_bind_refused(struct bruit_addr addr)
{
    addr = br_addr_unmapped(&addr);
    addr.port = 0;
    int fd = br_socket_open(&addr, SOCK_DGRAM);
    if (fd >= 0)
        (void)close(fd); /* never used */
    return fd == -EADDRNOTAVAIL;
}

void br_address_watch_check(struct br_address_watch *watch, struct bruit_engine *engine, bruit_time now)
{
    struct br_candidate candidates[BR_CANDIDATES_MAX];
    struct bruit_addr old = watch->advertised, addr;
    br_address_watch_diagnose(watch, engine);
    if (watch->interface == 0)
        return;
    unsigned interface = if_nametoindex(watch->interface_name); /* a tunnel that is made anew has another index */
    if (interface != 0)
        watch->interface = interface;
    size_t count = br_candidates_list(candidates);
    enum br_address_news news = br_address_watch_compare(watch, candidates, count, now, &addr);
    if (news == BR_ADDRESS_MOVED && bruit_set_address(engine, &addr, now) == 0) {
        watch->is_gone = false;
        return;
    }
    watch->advertised = old; /* the engine refuses a move during a stop, or without memory; a later check tries again */
    bool is_gone = br_candidates_find(candidates, count, &old) == NULL && (watch->is_lost || is_bind_refused(old));
    if (is_gone != watch->is_gone)
        bruit_address_present(engine, !is_gone, now);
    watch->is_gone = is_gone;
    if (news == BR_ADDRESS_LOST)
        bruit_address_lost(engine, &addr, now);
}
