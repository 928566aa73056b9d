/* The option -discover: announces this agent by multicast DNS, and joins the agents that it finds there. */
#include "agent/features/list.h"

#include "agent/mdns/socket.h"
#include "codec/addr.h"

#include <net/if.h>
#include <unistd.h>

static void log_discovery_join(struct br_agent *agent, const struct br_join_result *result)
{
    if (result->error == NULL)
        br_log(&agent->log, BRUIT_TRACE_INFO, "agent.mdns", "Joined %u hosts", result->contacted);
    else
        br_log(&agent->log, BRUIT_TRACE_ERROR, "agent.mdns", "Failed to join: %s", result->error);
}

/* Joins the discovered addresses, in as many joins as their number needs. */
static void join_discovered(void *context, const struct bruit_addr *addrs, size_t count)
{
    struct br_agent *agent = context;
    char texts[BR_JOIN_NAMES_MAX][BRUIT_ADDR_TEXT_MAX];
    const char *names[BR_JOIN_NAMES_MAX];
    for (size_t i = 0; i < count && agent->state < BR_AGENT_LEAVING;) {
        struct br_join join = {.names = names, .replay = agent->options.replay, .done = log_discovery_join};
        for (; i < count && join.count < BR_JOIN_NAMES_MAX; join.count++) {
            br_addr_format(&addrs[i++], texts[join.count]);
            names[join.count] = texts[join.count];
        }
        br_join_start(agent, &join);
    }
}

/* Opens the multicast sockets on -mdns-iface or, as older Serf does, on -iface. */
static int open_discovery(struct br_agent *agent)
{
    const struct br_options *options = &agent->options;
    const char *interface = options->mdns_iface != NULL ? options->mdns_iface : options->iface;
    char host[BRUIT_NAME_MAX + 1] = "";
    if (options->discover == NULL)
        return 0;
    struct bruit_member self = br_agent_self(agent);
    struct br_mdns_options mdns = {
        .loop = &agent->loop,
        .log = &agent->log,
        .interface = interface != NULL ? if_nametoindex(interface) : 0,
        .no_ipv4 = options->mdns_disable_ipv4,
        .no_ipv6 = options->mdns_disable_ipv6,
        .found = join_discovered,
        .context = agent,
    };
    (void)gethostname(host, sizeof host - 1); /* without a host name, the node's name is used */
    int error =
        br_mdns_service_init(&mdns.service, options->discover, options->name, host, &self.addr, agent->why);
    return error != 0 ? error : br_mdns_new(br_feature_state(agent, &br_feature_discover), &mdns, agent->why);
}

static void stop_discovery(struct br_agent *agent)
{
    br_mdns_close(*(struct br_mdns **)br_feature_state(agent, &br_feature_discover));
}

const struct br_feature br_feature_discover = {
    .state_size = sizeof(struct br_mdns *),
    .open = open_discovery,
    .error_prefix = "Error starting mDNS listener: ",
    .stop = stop_discovery,
};
