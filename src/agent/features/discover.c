/* The option -discover: announces this agent by multicast DNS, and joins the agents that it finds there. */
#include "agent/features/list.h"

#include "agent/mdns/socket.h"
#include "codec/addr.h"

#include <bruit/sources.h>

#include <net/if.h>
#include <unistd.h>

struct discovery {
    struct br_mdns *mdns;
    struct br_blob found; /* all discovered addresses so far, as an array of struct bruit_addr */
    uv_timer_t retry_timer;
    bruit_time retry_waited;
};

static void on_discovery_retry_timer(uv_timer_t *timer);

/* Logs a join, and schedules another after a failure, because discovery reports each address only once. */
static void on_discovery_join_done(struct br_agent *agent, const struct br_join_result *result)
{
    struct discovery *discovery = br_feature_state(agent, &br_feature_discover);
    if (result->error == NULL)
        br_log(&agent->log, BRUIT_TRACE_INFO, "agent.mdns", "Joined %u hosts", result->contacted);
    else
        br_log(&agent->log, BRUIT_TRACE_ERROR, "agent.mdns", "Failed to join: %s", result->error);
    if (!result->has_joined)
        br_agent_ensure_timer(agent, &discovery->retry_timer, on_discovery_retry_timer,
                              br_join_retry_delay(agent, &discovery->retry_waited));
}

/* Joins the discovered addresses, in as many joins as their number needs. */
static void join_discovered(struct br_agent *agent, const struct bruit_addr *addrs, size_t count)
{
    char texts[BR_JOIN_NAMES_MAX][BRUIT_ADDR_TEXT_MAX];
    const char *names[BR_JOIN_NAMES_MAX];
    for (size_t i = 0; i < count && agent->state < BR_AGENT_LEAVING;) {
        struct br_join join = {
            .names = names, .replay = agent->options.replay, .done = on_discovery_join_done, .is_retried = true};
        for (; i < count && join.count < BR_JOIN_NAMES_MAX; join.count++) {
            br_addr_format(&addrs[i++], texts[join.count]);
            names[join.count] = texts[join.count];
        }
        br_join_start(agent, &join);
    }
}

/* Joins all discovered addresses again if this agent is still alone. */
static void on_discovery_retry_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    const struct discovery *discovery = br_feature_state(agent, &br_feature_discover);
    BR_ASSERT(discovery->found.size % sizeof(struct bruit_addr) == 0);
    if (bruit_member_alive_count(agent->engine) <= 1)
        join_discovered(agent, (const void *)discovery->found.data, discovery->found.size / sizeof(struct bruit_addr));
}

/* Joins newly discovered addresses, and remembers them for retries. */
static void on_agents_found(void *agent, const struct bruit_addr *addrs, size_t count)
{
    struct discovery *discovery = br_feature_state(agent, &br_feature_discover);
    br_blob_add(&discovery->found, br_bytes(addrs, count * sizeof *addrs));
    join_discovered(agent, addrs, count);
}

/* Discovery has the secret of gossip: with one, a stranger who learns our address still cannot join. */
static bool admits_mdns_source(void *agent, const struct bruit_addr *source)
{
    return bruit_sources_admit(((struct br_agent *)agent)->engine, source);
}

/* Opens the multicast sockets on -mdns-iface or, as older Serf does, on -iface. */
static int open_discovery(struct br_agent *agent)
{
    struct discovery *discovery = br_feature_state(agent, &br_feature_discover);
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
        .admits = admits_mdns_source,
        .found = on_agents_found,
        .context = agent,
    };
    (void)gethostname(host, sizeof host - 1); /* without a host name, the node's name is used */
    int error = br_mdns_service_init(&mdns.service, options->discover, options->name, host, &self.addr, agent->why);
    return error != 0 ? error : br_mdns_new(&discovery->mdns, &mdns, agent->why);
}

static void stop_discovery(struct br_agent *agent)
{
    struct discovery *discovery = br_feature_state(agent, &br_feature_discover);
    br_mdns_close(discovery->mdns);
    br_blob_release(&discovery->found);
}

const struct br_feature br_feature_discover = {
    .state_size = sizeof(struct discovery),
    .open = open_discovery,
    .error_prefix = "Error starting mDNS listener: ",
    .stop = stop_discovery,
};
