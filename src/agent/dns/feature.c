/* The option -dns-addr: answers DNS queries from the catalogue (docs/spec/wire/consul-dns.md). */
#include "agent/dns/feature.h"

#include "agent/catalog/feature.h"
#include "agent/config/listen.h"
#include "agent/dns/server.h"
#include "codec/addr.h"
#include "driver/uv/sock.h"
#include "module/kv_hidden.h"

#include <bruit/kv.h>

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_PORT 8600
/* Instances that take some 50 ms to read. */
#define LARGE_CATALOG_MIN 20000
/* One setting mends all such services, so a few examples will do. */
#define UNRESOLVED_SHOWN_MAX 10

struct dns {
    struct br_dns_server *servers[BR_LISTEN_ADDRS_MAX];
    size_t server_count; /* 0 without -dns-addr */
    struct br_dns_zone *zone;
    struct br_dns_recursors recursors;
    struct br_listen_addrs binds;
    struct br_dns_stats stats;
};

/* An address is one of this host's if a socket can be bound to it. */
static bool is_served_by(const struct bruit_addr *bind, struct bruit_addr addr)
{
    if (addr.port != bind->port)
        return false;
    if (!br_addr_is_unspecified(bind))
        return br_addr_same_host(&addr, bind);
    addr.port = 0;
    int fd = br_socket_open(&addr, SOCK_DGRAM);
    if (fd >= 0)
        (void)close(fd);
    return fd >= 0;
}

static bool is_own_address(const struct dns *dns, struct bruit_addr addr)
{
    for (size_t i = 0; i < dns->binds.count; i++)
        if (is_served_by(&dns->binds.items[i], addr))
            return true;
    return false;
}

/* Replaces the settings, unless the new ones are invalid. Agents may share a list of recursors that names them. */
static int load_zone(struct br_agent *agent, const struct br_options *options, char why[BR_WHY_MAX])
{
    struct dns *dns = br_feature_state(agent, &br_feature_dns);
    struct br_dns_zone zone;
    BR_ASSERT(dns->zone != NULL);
    int error = br_dns_zone_init(&zone, options, why);
    if (error != 0)
        return error;
    size_t count = 0;
    for (size_t i = 0; i < zone.recursor_count; i++) {
        if (is_own_address(dns, zone.recursors[i]))
            BR_LOG(agent, WARN, "Ignoring the recursor %s, which is this agent", options->recursors.items[i]);
        else
            zone.recursors[count++] = zone.recursors[i];
    }
    zone.recursor_count = count;
    if (dns->server_count > 0) /* the catalogue keeps its datacenter until the next start */
        memcpy(zone.datacenter, dns->zone->datacenter, sizeof zone.datacenter);
    br_dns_zone_fini(dns->zone);
    *dns->zone = zone;
    br_dns_recursors_set(&dns->recursors, zone.recursors, zone.recursor_count);
    return 0;
}

static const struct br_catalog *read_catalog(void *agent)
{
    return br_agent_catalog(agent);
}

static bool prepare_catalog(void *agent)
{
    return br_agent_prepare_catalog(agent);
}

static int listen_for_dns(struct br_agent *agent, struct dns *dns, struct bruit_addr bind)
{
    struct br_dns_server_options options = {
        .loop = &agent->loop,
        .bind = bind,
        .zone = dns->zone,
        .recursors = &dns->recursors,
        .stats = &dns->stats,
        .sources = &agent->access.sources,
        .catalog = read_catalog,
        .is_ready = prepare_catalog,
        .context = agent,
    };
    int error = bind.port != 0 ? br_dns_server_open(&dns->servers[dns->server_count], &options) : UV_EINVAL;
    dns->server_count += error == 0;
    if (error == 0)
        BR_LOG(agent, INFO, "Answering DNS queries on %s", BR_ADDR_TEXT(bind));
    else
        (void)snprintf(agent->why, BR_WHY_MAX, "cannot listen on %s: %s: %s", BR_ADDR_TEXT(bind), uv_strerror(error),
                       error == UV_EACCES ? "a port below 1024 needs CAP_NET_BIND_SERVICE; or use 8600"
                                          : "give -dns-addr an address of this host and a free port above 0");
    return br_uv_error(error);
}

static int open_dns(struct br_agent *agent)
{
    struct dns *dns = br_feature_state(agent, &br_feature_dns);
    const struct br_options *options = &agent->options;
    if (options->dns_addr == NULL || options->dns_addr[0] == 0)
        return 0;
    dns->zone = calloc(1, sizeof *dns->zone);
    if (dns->zone == NULL)
        return BRUIT_ENOMEM;
    int error = br_options_listen_addrs(options, options->dns_addr, DEFAULT_PORT, &dns->binds, agent->why);
    if (error == 0)
        error = load_zone(agent, options, agent->why);
    for (size_t i = 0; error == 0 && i < dns->binds.count; i++)
        error = listen_for_dns(agent, dns, dns->binds.items[i]);
    return error;
}

/*
 * All queries wait while the catalogue is built. So we build a large one before the first query, and spare the memory
 * of a small one until somebody asks. Before the sync it would cost several times as much.
 */
static void build_catalog_if_synced(struct br_agent *agent)
{
    if (br_agent_dns_stats(agent) != NULL && bruit_kv_is_synced(agent->engine) &&
        br_kv_count_reserved(agent->engine) >= LARGE_CATALOG_MIN)
        (void)br_agent_prepare_catalog(agent);
}

static void on_dns_event(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_KV_SYNCED)
        build_catalog_if_synced(agent);
}

static void reload_dns(struct br_agent *agent, struct br_options *fresh)
{
    const struct dns *dns = br_feature_state(agent, &br_feature_dns);
    char why[BR_WHY_MAX];
    if (dns->server_count > 0 && load_zone(agent, fresh, why) != 0)
        br_reload_fail(agent, "The DNS settings stay as they were: %s", why);
}

static void stop_dns(struct br_agent *agent)
{
    struct dns *dns = br_feature_state(agent, &br_feature_dns);
    for (size_t i = 0; i < dns->server_count; i++)
        br_dns_server_close(dns->servers[i]);
    br_dns_recursors_set(&dns->recursors, NULL, 0);
    if (dns->zone != NULL)
        br_dns_zone_fini(dns->zone);
    free(dns->zone);
    *dns = (struct dns){0};
}

void br_agent_resume_dns(struct br_agent *agent)
{
    const struct dns *dns = br_feature_state(agent, &br_feature_dns);
    for (size_t i = 0; i < dns->server_count; i++)
        br_dns_server_resume(dns->servers[i]);
}

const struct br_dns_stats *br_agent_dns_stats(const struct br_agent *agent)
{
    const struct dns *dns = br_feature_state(agent, &br_feature_dns);
    return dns->server_count > 0 ? &dns->stats : NULL;
}

/* Returns the address of an instance that is a host name outside our domains, or NULL. */
static const char *find_foreign_host(const struct br_dns_zone *zone, const struct br_catalog_service *service)
{
    for (size_t i = 0; service->host_count > 0 && i < service->instance_count; i++) {
        const char *address = br_instance_address(service->instances[i]);
        address = address[0] != 0 ? address : service->instances[i]->node->address;
        struct bruit_addr ip;
        struct br_dns_name name;
        struct br_dns_subject subject;
        if (address[0] == 0 || br_addr_parse_ip(&ip, address) == 0 || !br_dns_host_parse(&name, address))
            continue;
        br_dns_zone_classify(zone, &name, BR_DNS_A, &subject);
        if (subject.kind == BR_DNS_OUTSIDE)
            return address;
    }
    return NULL;
}

/* A recursor may only be slow while its queries have not timed out. */
static void write_silent_recursors(struct br_agent *agent, const struct dns *dns, struct br_blob *out)
{
    const struct br_dns_recursor *silent[BR_DNS_RECURSORS_MAX];
    uint64_t now_ms = uv_now(&agent->loop);
    size_t count = 0;
    for (size_t i = 0; i < dns->recursors.count; i++) {
        silent[count] = &dns->recursors.items[i];
        count += br_dns_recursor_is_silent(silent[count], now_ms) &&
                 now_ms - silent[count]->unanswered_since_ms >= dns->zone->recursor_timeout_ms;
    }
    if (count > 0)
        br_pack_map(out, "silent_recursors", count);
    for (size_t i = 0; i < count; i++) {
        char text[80];
        (void)snprintf(text, sizeof text, "its last %" PRIu64 " queries, the first %" PRIu64 " s ago",
                       silent[i]->unanswered_count, (now_ms - silent[i]->unanswered_since_ms) / 1000);
        br_pack_string(out, BR_ADDR_TEXT(silent[i]->addr), text);
    }
}

void br_dns_write_stats(struct br_agent *agent, struct br_blob *out)
{
    const struct dns *dns = br_feature_state(agent, &br_feature_dns);
    const char *names[UNRESOLVED_SHOWN_MAX], *hosts[UNRESOLVED_SHOWN_MAX];
    size_t count = 0;
    write_silent_recursors(agent, dns, out);
    if (dns->server_count == 0 || dns->zone->recursor_count > 0 || !br_agent_prepare_catalog(agent))
        return;
    const struct br_catalog *catalog = br_agent_catalog(agent);
    for (size_t i = 0; i < catalog->service_count && count < UNRESOLVED_SHOWN_MAX; i++) {
        names[count] = catalog->services[i]->name;
        hosts[count] = find_foreign_host(dns->zone, catalog->services[i]);
        count += hosts[count] != NULL;
    }
    if (count > 0)
        br_pack_map(out, "no_recursor", count);
    for (size_t i = 0; i < count; i++)
        br_pack_string(out, names[i], hosts[i]);
}

const struct br_feature br_feature_dns = {
    .state_size = sizeof(struct dns),
    .open = open_dns,
    .error_prefix = "Error starting the DNS server: ",
    .start = build_catalog_if_synced,
    .engine_event = on_dns_event,
    .reload = reload_dns,
    .stop = stop_dns,
};
