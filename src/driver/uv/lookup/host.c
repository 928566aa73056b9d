/* Hosts: from `NAME/host:port` to addresses; see lookup.h. */
#include "driver/uv/lookup.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/text.h"
#include "codec/addr.h"
#include "driver/uv/resolver.h"

#include <string.h>
#include <sys/socket.h>

/* ------------------------------------------------------------------ the text */

static const char *parse_port(uint16_t *out, const char *text)
{
    static const char *const wrong = "the port is not a number from 1 to 65535";
    unsigned long port = 0;
    size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > 5 || text[digits] != '\0')
        return wrong;
    for (size_t i = 0; i < digits; i++)
        port = port * 10 + (unsigned long)(text[i] - '0');
    if (port == 0 || port > UINT16_MAX)
        return wrong;
    *out = (uint16_t)port;
    return NULL;
}

const char *br_uv_range_split(const char *text, char first[BR_JOIN_NAME_SIZE_MAX + 1], uint16_t *last_port)
{
    uint16_t port;
    *last_port = 0;
    if (strlen(text) > BR_JOIN_NAME_SIZE_MAX)
        return "it is longer than 512 bytes";
    memcpy(first, text, strlen(text) + 1);
    char *colon = strrchr(first, ':');
    char *dash = colon == NULL ? NULL : colon + 1 + strspn(colon + 1, "0123456789");
    if (dash == NULL || *dash != '-' || dash == colon + 1 || strchr(colon, '/') != NULL)
        return NULL;
    *dash = 0;
    bool is_range = parse_port(&port, colon + 1) == NULL && parse_port(last_port, dash + 1) == NULL &&
                    port <= *last_port && *last_port - port < BRUIT_PORT_RANGE_MAX;
    return is_range ? NULL : "write a range of at most 256 ports, the lowest first, such as 7946-7953";
}

/* `text` begins with the colon. */
static const char *parse_ports(struct br_uv_target *out, const char *text)
{
    char first[BR_JOIN_NAME_SIZE_MAX + 1];
    const char *wrong = br_uv_range_split(text, first, &out->last_port);
    return wrong != NULL ? wrong : parse_port(&out->port, first + 1);
}

static const char *parse_bracketed(struct br_uv_target *out, const char *text)
{
    const char *end = strchr(text, ']');
    if (end == NULL)
        return "the bracket is not closed";
    out->host = br_bytes(text + 1, (size_t)(end - text - 1));
    if (end[1] == '\0')
        return NULL;
    return end[1] == ':' ? parse_ports(out, end + 1) : "what follows the bracket is no port";
}

static const char *parse_host(struct br_uv_target *out, const char *text)
{
    if (text[0] == '[')
        return parse_bracketed(out, text);
    const char *colon = strchr(text, ':');
    if (colon == NULL || strchr(colon + 1, ':') != NULL) {
        out->host = br_bytes_string(text); /* No port: a name, an IPv4 address, or IPv6 without brackets. */
        return NULL;
    }
    out->host = br_bytes(text, (size_t)(colon - text));
    return parse_ports(out, colon);
}

const char *br_uv_target_parse(struct br_uv_target *out, const char *text)
{
    *out = (struct br_uv_target){.name = {0}};
    const char *slash = strrchr(text, '/'); /* a name may have slashes, and a host has none */
    if (slash == text)
        return "the node name before the slash is empty";
    if (slash != NULL)
        out->name = br_bytes(text, (size_t)(slash - text));
    if (out->name.size > BRUIT_NAME_MAX)
        return "the node name before the slash is longer than 255 bytes";
    const char *wrong = parse_host(out, slash == NULL ? text : slash + 1);
    if (wrong == NULL && out->host.size == 0)
        wrong = "the host name is empty";
    return wrong;
}

/* ------------------------------------------------------------------ for a lookup */

static bool is_literal(struct bruit_addr *out, const struct br_uv_target *target, char host[BR_JOIN_NAME_SIZE_MAX + 1])
{
    BR_ASSERT(target->host.size <= BR_JOIN_NAME_SIZE_MAX);
    memcpy(host, target->host.data, target->host.size);
    host[target->host.size] = '\0';
    return br_addr_parse_ip(out, host) == 0;
}

bool br_uv_host_needs_resolver(const char *text)
{
    char host[BR_JOIN_NAME_SIZE_MAX + 1];
    struct br_uv_target target;
    struct bruit_addr addr;
    return br_uv_target_parse(&target, text) == NULL && !is_literal(&addr, &target, host);
}

size_t br_uv_literal_seeds(const char *const *names, size_t count, struct bruit_addr *out, size_t out_max)
{
    size_t found = 0;
    char first[BR_JOIN_NAME_SIZE_MAX + 1];
    for (size_t i = 0; i < count && found < out_max; i++)
        found += br_uv_range_split(names[i], first, &(uint16_t){0}) == NULL && !br_uv_host_needs_resolver(first) &&
                 bruit_uv_resolve(first, 1, &out[found], NULL, 0) == 0;
    return found;
}

/*
 * Reports anything but an absence as BR_NAME_FOUND, which ends the search. It asks for one family at a time: asked for
 * both, a resolver reports the empty answer for one and drops the failure of the other.
 */
static enum br_name_status find_doubt(void *context, const char *absolute)
{
    (void)context;
    bool is_absent = br_uv_name_look_up(absolute, AF_INET, NULL, NULL) == BR_NAME_ABSENT &&
                     br_uv_name_look_up(absolute, AF_INET6, NULL, NULL) == BR_NAME_ABSENT;
    return is_absent ? BR_NAME_ABSENT : BR_NAME_FOUND;
}

struct host_lookup {
    struct br_uv_lookup *lookup;
    uint16_t port;
    bool has_ipv4;
};

static void add_found(void *context, struct bruit_addr addr)
{
    struct host_lookup *host = context;
    host->has_ipv4 |= addr.size == 4;
    br_uv_lookup_add(host->lookup, addr, host->port);
}

/* "Does not exist" lets an empty member found a cluster, so no failed query may hide behind it (J14 to J17). */
static void add_host_addresses(struct br_uv_lookup *lookup, const struct br_uv_target *target)
{
    char host[BR_JOIN_NAME_SIZE_MAX + 1];
    struct bruit_addr addr;
    struct host_lookup found = {.lookup = lookup, .port = target->port};
    if (is_literal(&addr, target, host)) {
        br_uv_lookup_add(lookup, addr, target->port);
        return;
    }
    enum br_name_status status = br_uv_name_look_up(host, AF_UNSPEC, add_found, &found);
    if (status == BR_NAME_ABSENT && br_uv_name_search(host, find_doubt, NULL) != BR_NAME_ABSENT)
        status = BR_NAME_FAILED;
    if (status != BR_NAME_FOUND) {
        lookup->is_unanswered |= status != BR_NAME_ABSENT;
        br_uv_lookup_fail(lookup, BRUIT_ENOENT, "lookup ", target->host, br_name_failure_text(status));
        return;
    }
    /* The addresses of one family hide the failure of the other. Many name servers fail for IPv6 alone, so only a name
     * that seems to lack IPv4 addresses is asked again. An address with a zone is no name. */
    if (!found.has_ipv4 && strchr(host, ':') == NULL)
        lookup->is_unanswered |= br_uv_name_look_up(host, AF_INET, NULL, NULL) != BR_NAME_ABSENT;
}

void br_uv_host_resolve(struct br_uv_lookup *lookup, const struct br_uv_target *target)
{
    size_t begin = lookup->count;
    add_host_addresses(lookup, target);
    size_t end = lookup->count;
    uint16_t last = target->port != 0 ? target->last_port : lookup->list->default_last_port;
    if (last == 0 || begin == end)
        return;
    uint16_t first = lookup->addrs[begin].port;
    for (uint32_t port = first + 1u; port <= last; port++) /* the low ports first, since workers take those */
        for (size_t i = begin; i < end; i++)
            br_uv_lookup_add(lookup, lookup->addrs[i], (uint16_t)port);
    if (lookup->first_port == 0 || first < lookup->first_port)
        lookup->first_port = first;
    if (last > lookup->last_port)
        lookup->last_port = last;
}

/* ------------------------------------------------------------------ at once */

static void say(char *why, size_t why_size, const char *name, const char *reason)
{
    struct br_text t;
    br_text_init(&t, why, why_size);
    br_text_string(&t, "cannot resolve \"");
    br_text_escaped(&t, br_bytes_string(name));
    br_text_string(&t, "\": ");
    br_text_string(&t, reason);
    (void)br_text_end(&t); /* Cut is fine. */
}

/* Keeps the first IPv4 address, or else the first. */
static void keep_best(void *context, struct bruit_addr addr)
{
    struct bruit_addr *best = context;
    if (best->size == 0 || (best->size != 4 && addr.size == 4))
        *best = addr;
}

static int ask_resolver(struct bruit_addr *out, const char *name, const char *host, char *why, size_t why_size)
{
    *out = (struct bruit_addr){0};
    enum br_name_status status = br_uv_name_look_up(host, AF_UNSPEC, keep_best, out);
    if (out->size != 0)
        return 0;
    say(why, why_size, name, br_name_failure_text(status));
    return BRUIT_ENOENT;
}

int bruit_uv_resolve(const char *name, uint16_t default_port, struct bruit_addr *out, char *why, size_t why_size)
{
    char host[BR_JOIN_NAME_SIZE_MAX + 1];
    struct br_uv_target target;
    struct bruit_addr addr;
    if (why == NULL)
        why_size = 0;
    const char *wrong = "it is longer than 512 bytes";
    if (strlen(name) <= BR_JOIN_NAME_SIZE_MAX)
        wrong = br_uv_target_parse(&target, name);
    if (wrong == NULL && target.last_port != 0)
        wrong = "write one port, or none";
    if (wrong != NULL) {
        say(why, why_size, name, wrong);
        return BRUIT_EINVAL;
    }
    if (!is_literal(&addr, &target, host)) {
        int error = ask_resolver(&addr, name, host, why, why_size);
        if (error != 0)
            return error;
    }
    addr.port = target.port != 0 ? target.port : default_port;
    *out = addr;
    return 0;
}
