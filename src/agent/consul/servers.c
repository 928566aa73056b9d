/* The leader, the peers and the operator's views of them; see servers.h. `bruit agent` is its own leader. */
#include "agent/consul/servers.h"

#include "agent/catalog/feature.h"
#include "agent/core/gate.h"
#include "codec/addr.h"
#include "codec/serf.h"
#include "module/kv_hidden.h"
#include "module/partition/remembered.h"

#include <stdlib.h>

struct server {
    struct bruit_bytes name;
    char address[BRUIT_ADDR_TEXT_MAX]; /* with its ports.server */
    bool is_self, is_alive;
};

/* Sorted by name, so the leader is first. */
struct server_list {
    struct br_blob memory;
    const struct server *items;
    size_t count;
    uint64_t expected; /* the highest bootstrap_expect among them, or 0 */
};

uint16_t br_consul_server_port(const struct bruit_status_member *member)
{
    struct bruit_bytes value;
    char text[8] = "";
    uint64_t port;
    if (!br_serf_tags_find(member->meta, br_bytes_text("role"), &value) ||
        !br_bytes_equal(value, br_bytes_text("consul")))
        return 0;
    if (br_serf_tags_find(member->meta, br_bytes_text("port"), &value) ||
        br_serf_tags_find(member->meta, br_bytes_text(BR_SERVER_PORT_TAG), &value))
        (void)snprintf(text, sizeof text, "%.*s", BR_PRINT_BYTES(value));
    bool is_port = br_number_parse(text, &port) && port > 0 && port <= UINT16_MAX;
    return is_port ? (uint16_t)port : BR_SERVER_PORT_DEFAULT;
}

/* Returns 0 if the member has no such number. */
static uint64_t number_of_tag(const struct bruit_status_member *member, const char *tag)
{
    struct bruit_bytes value;
    char text[24] = "";
    uint64_t number;
    if (br_serf_tags_find(member->meta, br_bytes_string(tag), &value))
        (void)snprintf(text, sizeof text, "%.*s", BR_PRINT_BYTES(value));
    return br_number_parse(text, &number) ? number : 0;
}

/* The caller releases `memory`. The list is empty if that has run out. */
static struct server_list list_servers(const struct br_agent *agent, enum bruit_status status)
{
    struct br_blob memory = BR_BLOB_EMPTY;
    struct bruit_status_member member;
    uint64_t expected = 0;
    for (size_t at = 0; bruit_status_next(agent->engine, &at, &member);) {
        member.addr.port = br_consul_server_port(&member);
        if (member.status != status || member.addr.port == 0)
            continue;
        struct server server = {
            .name = member.name, .is_self = member.is_self, .is_alive = status == BRUIT_STATUS_ALIVE};
        uint64_t own = number_of_tag(&member, BR_SERVER_EXPECT_TAG);
        expected = own > expected ? own : expected;
        br_addr_format(&member.addr, server.address);
        br_blob_add(&memory, br_bytes(&server, sizeof server));
    }
    size_t count = memory.failed ? 0 : memory.size / sizeof(struct server);
    if (count > 0)
        qsort(memory.data, count, sizeof(struct server), br_compare_names);
    return (struct server_list){memory, (const void *)memory.data, count, expected};
}

static struct server_list list_shown_servers(const struct br_agent *agent, enum bruit_status status)
{
    return agent->options.consul != NULL ? list_servers(agent, status) : (struct server_list){.memory = BR_BLOB_EMPTY};
}

static size_t count_reached_servers(const struct bruit_engine *engine, size_t most)
{
    struct bruit_status_member member;
    size_t count = 0;
    for (size_t at = 0; count < most && bruit_status_next(engine, &at, &member);)
        count += member.status == BRUIT_STATUS_ALIVE && br_consul_server_port(&member) != 0 &&
                 !bruit_status_is_out_of_reach(engine, member.name);
    return count;
}

static bool is_in_minority_of_servers(const struct bruit_engine *engine)
{
    struct bruit_status_member member;
    size_t unreached = 0;
    for (uint32_t at = 0; br_status_next_unreached(engine, &at, &member);)
        unreached += br_consul_server_port(&member) != 0;
    if (unreached == 0)
        return bruit_is_cut_off(engine) && count_reached_servers(engine, 1) == 0;
    return count_reached_servers(engine, unreached + 1) <= unreached;
}

/* Scripts wait until there is a leader or a peer, and then expect reads to work. */
static bool knows_servers(const struct br_agent *agent)
{
    return br_agent_is_synced(agent) &&
           bruit_gate(agent->engine, BRUIT_READ_MEMBERS, BR_GATE_NO_NAME, BRUIT_READ_EMPTY) == 0;
}

bool br_consul_has_leader(const struct br_agent *agent)
{
    return knows_servers(agent) && !is_in_minority_of_servers(agent->engine);
}

void br_consul_write_server_stats(struct br_json *json, const struct br_agent *agent)
{
    struct server_list servers = list_servers(agent, BRUIT_STATUS_ALIVE);
    bool has_leader = servers.count > 0 && br_consul_has_leader(agent),
         is_leader = has_leader && servers.items[0].is_self;
    br_json_object(json, "consul");
    if (agent->options.is_server) {
        br_json_string(json, "leader", is_leader ? "true" : "false");
        br_json_string(json, "leader_addr", has_leader ? servers.items[0].address : "");
    } else {
        br_json_printf(json, "known_servers", "\"%zu\"", servers.count);
    }
    br_json_string(json, "server", agent->options.is_server ? "true" : "false");
    br_json_close(json);
    if (agent->options.is_server)
        br_json_printf(json, "raft", "{\"num_peers\":\"%zu\",\"state\":\"%s\"}", servers.count - (servers.count > 0),
                       is_leader ? "Leader" : "Follower");
    br_blob_release(&servers.memory);
}

/* ------------------------------------------------------------------ requests in a minority */

bool br_consul_read_ack(struct br_http_request *request, uint32_t *ack)
{
    const char *text = br_http_param(request, "ack");
    *ack = text != NULL || br_kv_default_ack(request->agent->engine) == 1;
    if (text == NULL || strcmp(text, "1") == 0)
        return true;
    br_http_fail(request, 400, "Invalid value for ?ack: this route takes only 1, and \"bruit kv put\" more");
    return false;
}

bool br_consul_admit_consistent(struct br_http_request *request)
{
    if (br_http_param(request, "consistent") == NULL || br_consul_has_leader(request->agent))
        return true;
    const char *shut_out = br_gate_why_shut_out(request->agent);
    br_http_fail(request, 500, "No cluster leader: %s", /* clients know Consul's words */
                 shut_out != NULL ? shut_out
                                  : "this agent reaches no majority, so others may have newer data: check the "
                                    "network, or read without ?consistent");
    br_http_add_header(request, "X-Consul-KnownLeader", "false");
    return false;
}

bool br_consul_await_consistent(struct br_http_request *request)
{
    struct br_agent *agent = request->agent;
    if (br_http_param(request, "consistent") == NULL)
        return true;
    bool is_current = br_kv_make_up_for_absence(agent->engine, br_agent_now(agent));
    br_agent_kick(agent);
    if (!br_consul_admit_consistent(request))
        return false;
    if (!is_current && !br_http_retry_within(request, BR_GATE_PATIENCE))
        br_http_fail(request, 500,
                     "No cluster leader: this agent was paused or cut off, and has not caught up yet: "
                     "try again, or read without ?consistent");
    return is_current;
}

bool br_consul_require_majority(struct br_http_request *request)
{
    if (!is_in_minority_of_servers(request->agent->engine))
        return true;
    br_http_fail(request, 500, /* clients know Consul's words */
                 "No cluster leader: nothing was written, because this agent reaches no majority, and the other side "
                 "could write the same key. Check the network, or force-leave the members that are gone for good. With "
                 "?ack=1 a write needs no other member, and the setting kv_ack=1 (or BRUIT_KV_ACK=1) makes that the "
                 "default");
    return false;
}

/* ------------------------------------------------------------------ status */

/* Without a live server the agent still serves, so it names its own gossip address. */
static void write_peers(struct br_http_request *request, size_t count_max)
{
    struct server_list servers = list_shown_servers(request->agent, BRUIT_STATUS_ALIVE);
    for (size_t i = 0; i < servers.count && i < count_max; i++)
        br_json_string(&request->json, NULL, servers.items[i].address);
    if (servers.count == 0)
        br_json_string(&request->json, NULL, BR_ADDR_TEXT(br_agent_self(request->agent).addr));
    br_blob_release(&servers.memory);
}

void br_consul_get_leader(struct br_http_request *request)
{
    if (!br_consul_check_scope(request))
        return;
    if (br_consul_has_leader(request->agent))
        write_peers(request, 1);
    else
        br_json_string(&request->json, NULL, "");
}

void br_consul_get_peers(struct br_http_request *request)
{
    br_json_array(&request->json, NULL);
    if (knows_servers(request->agent) && br_consul_check_scope(request))
        write_peers(request, SIZE_MAX);
}

/* ------------------------------------------------------------------ operator */

/* Returns false if the request has been answered, or comes again. */
static bool admit_operator_read(struct br_http_request *request, size_t server_count)
{
    if (server_count == 0)
        br_consul_refuse(request, BR_LACKS_SERVERS);
    else if (!(br_consul_allows_stale(request) ? knows_servers : br_consul_has_leader)(request->agent))
        br_http_fail(request, 500, "No cluster leader: \"bruit doctor\" says what this agent waits for");
    else if (br_consul_check_scope(request))
        return br_agent_prepare_catalog(request->agent) || !br_http_retry_soon(request);
    return false;
}

/* Opens the object of a server, and writes the fields that both views have. */
static void begin_server(struct br_http_request *request, const struct server_list *servers, size_t index,
                         const char *name_key)
{
    BR_ASSERT(index < servers->count);
    const struct server *server = &servers->items[index];
    char name[BRUIT_NAME_MAX + 1];
    (void)snprintf(name, sizeof name, "%.*s", BR_PRINT_BYTES(server->name));
    const struct br_catalog_node *node = br_catalog_find_node(br_agent_catalog(request->agent), name);
    br_json_object(&request->json, NULL);
    br_json_string(&request->json, "ID", node == NULL ? "" : node->id);
    br_json_text(&request->json, name_key, server->name);
    br_json_string(&request->json, "Address", server->address);
    br_json_bool(&request->json, "Leader", index == 0 && server->is_alive && br_consul_has_leader(request->agent));
    br_json_bool(&request->json, "Voter", true);
}

/* There is no Raft, so versions, terms and indexes are constants for the programs that read them. */
void br_consul_get_raft_configuration(struct br_http_request *request)
{
    struct br_json *json = &request->json;
    struct server_list servers = list_shown_servers(request->agent, BRUIT_STATUS_ALIVE);
    if (admit_operator_read(request, servers.count)) {
        br_json_object(json, NULL);
        br_json_uint(json, "Index", 1);
        br_json_array(json, "Servers");
        for (size_t i = 0; i < servers.count; i++) {
            begin_server(request, &servers, i, "Node");
            br_json_string(json, "ProtocolVersion", "3");
            br_json_close(json);
        }
    }
    br_blob_release(&servers.memory);
}

static void write_health_of_servers(struct br_http_request *request, const struct server_list *servers)
{
    struct br_json *json = &request->json;
    for (size_t i = 0; i < servers->count; i++) {
        begin_server(request, servers, i, "Name");
        br_json_string(json, "SerfStatus", servers->items[i].is_alive ? "alive" : "failed");
        br_json_string(json, "Version", BR_CONSUL_API_VERSION);
        br_json_string(json, "LastContact", "0s");
        br_json_uint(json, "LastTerm", 1);
        br_json_uint(json, "LastIndex", 1);
        br_json_bool(json, "Healthy", servers->items[i].is_alive);
        br_json_string(json, "StableSince", "1970-01-01T00:00:00Z");
        br_json_close(json);
    }
}

/*
 * A failed server stays listed for days, so it counts only until others have taken its place. Rolling restarts wait
 * for FailureTolerance: how many live servers a quorum of the listed ones could spare.
 */
void br_consul_get_autopilot_health(struct br_http_request *request)
{
    struct br_json *json = &request->json;
    struct server_list live = list_shown_servers(request->agent, BRUIT_STATUS_ALIVE);
    struct server_list failed = list_shown_servers(request->agent, BRUIT_STATUS_FAILED);
    if (live.count > 0 && live.count >= live.expected)
        failed.count = 0;
    size_t quorum = (live.count + failed.count) / 2 + 1;
    if (admit_operator_read(request, live.count + failed.count)) {
        request->status = failed.count == 0 ? 200 : 429;
        br_json_object(json, NULL);
        br_json_bool(json, "Healthy", failed.count == 0);
        br_json_uint(json, "FailureTolerance", live.count > quorum ? live.count - quorum : 0);
        br_json_array(json, "Servers");
        write_health_of_servers(request, &live);
        write_health_of_servers(request, &failed);
    }
    br_blob_release(&live.memory);
    br_blob_release(&failed.memory);
}
