/* -http-addr: serves the routes of all features, and reads -http-token-file. */
#include "agent/http/feature.h"

#include "agent/config/json.h"
#include "agent/core/gate.h"
#include "agent/http/server.h"
#include "codec/addr.h"

#define HTTP_PORT 8500

struct http {
    struct br_http *server; /* or NULL */
};

int br_read_http_tokens(const char *path, struct br_blob *tokens, char why[BR_WHY_MAX])
{
    struct br_json_file file = {.root = NULL}; /* only its bounded reading is used */
    int error = br_json_file_read(&file, path, why);
    if (error == 0)
        error = br_http_tokens_parse(tokens, br_blob_bytes(&file.text), why);
    br_json_file_release(&file);
    return error == 0 ? 0 : br_why(why, error, "-http-token-file %s: %s", path, why);
}

static int open_http(struct br_agent *agent)
{
    struct http *http = br_feature_state(agent, &br_feature_http);
    const struct br_options *given = &agent->options;
    struct br_blob tokens = BR_BLOB_EMPTY;
    struct br_http_options options = {.hosts = given->http_allow_hosts.items,
                                      .host_count = given->http_allow_hosts.count,
                                      .agent = agent,
                                      .after_write = br_agent_kick};
    if (given->http_addr == NULL || given->http_addr[0] == 0)
        return 0;
    for (size_t i = 0; i < agent->feature_count; i++) {
        if (agent->features[i]->routes == NULL)
            continue;
        BR_ASSERT(options.group_count < BR_HTTP_GROUPS_MAX);
        options.groups[options.group_count++] =
            (struct br_http_group){agent->features[i]->routes, agent->feature_states[i]};
    }
    int error = br_options_listen_addrs(given, given->http_addr, HTTP_PORT, &options.binds, agent->why);
    if (error == 0 && given->http_token_file != NULL)
        error = br_read_http_tokens(given->http_token_file, &tokens, agent->why);
    if (error == 0)
        error = br_http_new(&http->server, &agent->loop, &options, agent->why);
    if (error == 0 && given->http_token_file != NULL)
        br_http_set_tokens(http->server, &tokens);
    br_blob_release(&tokens);
    return error;
}

struct br_http *br_agent_http(const struct br_agent *agent)
{
    return ((const struct http *)br_feature_state(agent, &br_feature_http))->server;
}

bool br_gate_http(struct br_http_request *request)
{
    if (br_agent_is_synced(request->agent))
        return true;
    if (br_http_postpone(request, BR_GATE_PATIENCE))
        return false;
    br_http_fail(request, 500, "No cluster leader: " BR_GATE_UNSYNCED); /* clients know Consul's words */
    br_http_add_header(request, "X-Consul-KnownLeader", "false");
    return false;
}

static void announce_http(struct br_agent *agent)
{
    char text[BRUIT_ADDR_TEXT_MAX];
    struct bruit_addr addr;
    bool is_local = true;
    for (size_t i = 0; br_agent_http(agent) != NULL && br_http_bound(br_agent_http(agent), i, &addr); i++) {
        br_addr_format(&addr, text);
        br_log_detail(&agent->log, "                  HTTP addr: '%s'", text);
        is_local &= br_http_is_loopback(&addr);
    }
    if (agent->options.http_token_file == NULL && !is_local)
        BR_LOG(agent, WARN, "HTTP serves only clients on loopback until you set -http-token-file");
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
                                           .stop = stop_http};
