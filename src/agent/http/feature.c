/* -http-addr and -https-addr: serves the routes of all features. */
#include "agent/http/feature.h"

#include "agent/config/cautions.h"
#include "agent/core/gate.h"
#include "agent/http/server.h"
#include "codec/addr.h"
#include "text/spelling.h"

#define HTTP_PORT 8500
#define HTTPS_PORT 8501

struct http {
    struct br_http *server; /* or NULL */
};

static bool is_given(const char *addr)
{
    return addr != NULL && addr[0] != 0;
}

/* An expired or useless certificate must not keep the agent out of its cluster, so the start only warns of it. */
static int prepare_tls(struct br_agent *agent, struct br_http_options *options)
{
    const struct br_options *given = &agent->options;
    char why[BR_WHY_MAX];
    int error = br_options_listen_addrs(given, given->https_addr, HTTPS_PORT, &options->tls_binds, agent->why);
    if (error == 0)
        error = br_tls_load(&options->tls, given, &agent->options.files, agent->why);
    if (error == 0 && (br_tls_check_dates(options->tls, why) != 0 || br_tls_try_handshake(options->tls, why) != 0))
        BR_LOG(agent, WARN, "HTTPS clients will refuse this agent: %s", why);
    if (error == 0 && br_tls_check_crls(options->tls, why) != 0)
        BR_LOG(agent, WARN, "%s", why);
    return error;
}

static void log_failed_handshake(struct br_agent *agent, const struct bruit_addr *peer, const char *reason,
                                 bool is_repeat)
{
    br_log(&agent->log, is_repeat ? BRUIT_TRACE_DEBUG : BRUIT_TRACE_WARN, "agent",
           "The TLS handshake with %s failed: %s", BR_ADDR_TEXT(*peer), reason);
}

static int open_http(struct br_agent *agent)
{
    struct http *http = br_feature_state(agent, &br_feature_http);
    const struct br_options *given = &agent->options;
    struct br_http_options options = {.hosts = given->http_allow_hosts.items,
                                      .host_count = given->http_allow_hosts.count,
                                      .writers = given->http_writers.items,
                                      .writer_count = given->http_writers.count,
                                      .adopts = given->http_socket != NULL,
                                      .needs_tls13 = given->https_needs_tls13,
                                      .is_open = given->http_open,
                                      .access = &agent->access,
                                      .agent = agent,
                                      .after_write = br_agent_kick,
                                      .on_failed_handshake = log_failed_handshake};
    if (!is_given(given->http_addr) && !is_given(given->https_addr) && !options.adopts)
        return 0;
    for (size_t i = 0; i < agent->feature_count; i++) {
        if (agent->features[i]->routes == NULL)
            continue;
        BR_ASSERT(options.group_count < BR_HTTP_GROUPS_MAX);
        options.groups[options.group_count++] =
            (struct br_http_group){agent->features[i]->routes, agent->feature_states[i]};
    }
    int error = 0;
    if (is_given(given->http_addr))
        error = br_options_listen_addrs(given, given->http_addr, HTTP_PORT, &options.binds, agent->why);
    if (error == 0 && is_given(given->https_addr))
        error = prepare_tls(agent, &options);
    if (error == 0)
        error = br_http_new(&http->server, &agent->loop, &options, agent->why);
    return error;
}

struct br_http *br_agent_http(const struct br_agent *agent)
{
    return ((const struct http *)br_feature_state(agent, &br_feature_http))->server;
}

bool br_gate_http(struct br_http_request *request)
{
    return br_gate_http_read(request, BRUIT_READ_SERVICES, BR_GATE_NO_NAME);
}

/* The sync wakes the postponed requests. The first comparison of aggregates does not, so those poll. */
bool br_gate_http_read(struct br_http_request *request, enum bruit_read read, struct bruit_bytes name)
{
    if (bruit_gate(request->agent->engine, read, name, 0) != BRUIT_EBUSY)
        return true;
    if (br_agent_is_synced(request->agent) ? br_http_retry_within(request, BR_GATE_PATIENCE)
                                           : br_http_postpone(request, BR_GATE_PATIENCE))
        return false;
    char why[BR_WHY_MAX];
    /* Clients know Consul's words. */
    br_http_fail(request, 500, "No cluster leader: %s", BR_SPELLED(br_gate_why_unsynced(request->agent, why)));
    br_http_add_header(request, "X-Consul-KnownLeader", "false");
    return false;
}

/* Finds an address that other hosts reach, and where they need no certificate. */
static bool find_exposed_addr(const struct br_http *server, struct bruit_addr *addr)
{
    bool is_tls;
    for (size_t i = 0; server != NULL && br_http_bound(server, i, addr, &is_tls); i++)
        if (!br_addr_is_loopback(addr) && !(is_tls && br_http_verifies_clients(server)))
            return true;
    return false;
}

bool br_agent_is_http_open(const struct br_agent *agent, char addr_text[BRUIT_ADDR_TEXT_MAX])
{
    struct bruit_addr addr;
    if (!agent->options.http_open || agent->access.tokens.count > 0 || !find_exposed_addr(br_agent_http(agent), &addr))
        return false;
    br_addr_format(&addr, addr_text);
    return true;
}

bool br_agent_warn_of_open_http(struct br_agent *agent)
{
    char text[BRUIT_ADDR_TEXT_MAX];
    if (!br_agent_is_http_open(agent, text))
        return false;
    BR_LOG(agent, WARN, BR_OPEN_HTTP_WARNING, text);
    return true;
}

static void announce_http(struct br_agent *agent)
{
    struct bruit_addr addr;
    const struct br_http *server = br_agent_http(agent);
    bool is_tls;
    for (size_t i = 0; server != NULL && br_http_bound(server, i, &addr, &is_tls); i++)
        br_log_detail(&agent->log, "%22s addr: '%s'", is_tls ? "HTTPS" : "HTTP", BR_ADDR_TEXT(addr));
    if (!br_agent_warn_of_open_http(agent) && agent->access.tokens.count == 0 && find_exposed_addr(server, &addr))
        BR_LOG(agent, WARN, BR_CLOSED_HTTP_WARNING);
}

static bool flush_http_readers(struct br_agent *agent, bool is_late)
{
    return br_agent_http(agent) != NULL && br_http_flush_readers(br_agent_http(agent), is_late);
}

static void stop_http(struct br_agent *agent)
{
    struct http *http = br_feature_state(agent, &br_feature_http);
    if (http->server != NULL)
        br_http_close(http->server);
    http->server = NULL;
}

const struct br_feature br_feature_http = {.state_size = sizeof(struct http),
                                           .open = open_http,
                                           .error_prefix = "Error starting the HTTP server: ",
                                           .start = announce_http,
                                           .flush_readers = flush_http_readers,
                                           .stop = stop_http};
