/* The endpoints that describe the agent and its cluster: self, members, datacenters, coordinates. */
#include "agent/consul/consul.h"

#include "agent/catalog/feature.h"
#include "agent/config/tags.h"
#include "agent/consul/feature.h"
#include "agent/consul/servers.h"
#include "agent/http/feature.h"

#include <ctype.h>
#include <time.h>

/* Coordinates move with every probe. Their result counts as changed only after this time. */
#define COORDINATES_LIFETIME (5 * BRUIT_SECOND)

static void write_member(struct br_http_request *request, const char *key, const struct bruit_status_member *member)
{
    static const char versions[][12] = {"ProtocolMin", "ProtocolMax", "ProtocolCur",
                                        "DelegateMin", "DelegateMax", "DelegateCur"};
    char port[8];
    struct br_json *json = &request->json;
    struct br_tag_set tags;
    br_tag_set_read(&tags, member->meta);
    if (request->agent->options.consul != NULL && br_consul_server_port(member) != 0) {
        (void)snprintf(port, sizeof port, "%u", br_consul_server_port(member));
        br_tag_set_remove(&tags, br_bytes_text(BR_SERVER_PORT_TAG));
        (void)br_tag_set_put(&tags, br_bytes_text("port"), br_bytes_string(port)); /* metadata cannot fill the set */
    }
    br_json_object(json, key);
    br_json_text(json, "Name", member->name);
    br_json_string(json, "Addr", BR_IP_TEXT(member->addr));
    br_json_uint(json, "Port", member->addr.port);
    br_tag_set_write_json(json, "Tags", &tags);
    br_json_uint(json, "Status", member->status);
    for (size_t i = 0; i < sizeof versions / sizeof versions[0]; i++)
        br_json_uint(json, versions[i], member->versions[i]);
    br_json_close(json);
}

static void write_coordinate(struct br_json *json, const struct bruit_coordinate *coordinate)
{
    br_json_object(json, "Coord");
    br_json_array(json, "Vec");
    for (size_t i = 0; i < BRUIT_COORD_DIMENSIONS; i++)
        br_json_double(json, NULL, coordinate->vec[i]);
    br_json_close(json);
    br_json_double(json, "Error", coordinate->error);
    br_json_double(json, "Adjustment", coordinate->adjustment);
    br_json_double(json, "Height", coordinate->height);
    br_json_close(json);
}

/* Nomad warns at each look unless it learns that the mesh is off. Any token may read this, so it has no secrets. */
static void write_debug_config(struct br_json *json, const struct br_agent *agent)
{
    struct bruit_member self = br_agent_self(agent);
    br_json_object(json, "DebugConfig");
    br_json_string(json, "AdvertiseAddrLAN", BR_IP_TEXT(self.addr));
    br_json_bool(json, "ConnectEnabled", false);
    br_json_string(json, "Datacenter", agent->options.datacenter);
    br_json_printf(json, "GRPCPort", "-1");
    br_json_printf(json, "GRPCTLSPort", "-1");
    br_json_string(json, "NodeName", agent->options.name);
    br_json_printf(json, "SerfAdvertiseAddrLAN", "\"tcp://%s\"", BR_ADDR_TEXT(self.addr));
    br_json_bool(json, "ServerMode", agent->options.is_server);
    br_json_close(json);
}

/* What `consul info` prints; all values are texts. */
static void write_self_stats(struct br_json *json, const struct br_agent *agent)
{
    br_json_object(json, "Stats");
    br_consul_write_server_stats(json, agent);
    br_json_printf(json, "serf_lan", "{\"encrypted\":\"%s\",\"members\":\"%zu\"}",
                   br_options_is_encrypted(&agent->options) ? "true" : "false", bruit_status_count(agent->engine));
    br_json_close(json);
}

void br_consul_get_self(struct br_http_request *request)
{
    if (!br_agent_prepare_catalog(request->agent) && br_http_retry_soon(request))
        return;
    const struct br_consul *consul = request->state;
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    const struct bruit_service *node = br_local_service_at(consul->get_local(request->agent), 0);
    const struct br_agent *agent = request->agent;
    struct br_json *json = &request->json;
    struct bruit_coordinate coordinate = {.error = 0};
    struct bruit_status_member member;
    BR_ASSERT(node != NULL);
    br_json_object(json, NULL);
    br_json_object(json, "Config");
    br_json_string(json, "Datacenter", catalog->datacenter);
    br_json_string(json, "PrimaryDatacenter", catalog->datacenter);
    br_json_string(json, "NodeName", agent->options.name);
    br_json_string(json, "NodeID", catalog->self == NULL ? "" : catalog->self->id);
    br_json_string(json, "Revision", "bruit " BRUIT_VERSION_STRING);
    br_json_bool(json, "Server", agent->options.is_server);
    br_json_string(json, "Version", BR_CONSUL_API_VERSION);
    br_json_close(json);
    if (agent->options.consul != NULL)
        write_debug_config(json, agent);
    (void)bruit_coord_get(agent->engine, br_bytes_string(agent->options.name), &coordinate); /* else zeros */
    write_coordinate(json, &coordinate);
    for (size_t at = 0; bruit_status_next(agent->engine, &at, &member);)
        if (member.is_self)
            write_member(request, "Member", &member);
    write_self_stats(json, agent);
    br_json_object(json, "Meta");
    for (size_t i = 0; i < node->meta_count; i++)
        br_json_string(json, node->meta[i].key, node->meta[i].value);
}

void br_consul_get_version(struct br_http_request *request)
{
    br_json_object(&request->json, NULL);
    br_json_string(&request->json, "SHA", "bruit " BRUIT_VERSION_STRING);
    br_json_string(&request->json, "HumanVersion", BR_CONSUL_API_VERSION);
    br_json_string(&request->json, "FIPS", "");
}

/* A part of Consul's fields: those that libuv knows without waiting for a disk. */
void br_consul_get_host(struct br_http_request *request)
{
    struct br_json *json = &request->json;
    char name[UV_MAXHOSTNAMESIZE] = "";
    uv_utsname_t system = {.sysname = ""};
    double uptime = 0;
    (void)uv_os_gethostname(name, &(size_t){sizeof name}); /* what fails stays empty */
    (void)uv_os_uname(&system);
    (void)uv_uptime(&uptime);
    for (char *at = system.sysname; *at != 0; at++)
        *at = (char)tolower((unsigned char)*at);
    br_json_object(json, NULL);
    br_json_object(json, "Memory");
    br_json_uint(json, "total", uv_get_total_memory());
    br_json_uint(json, "available", uv_get_free_memory());
    br_json_close(json);
    br_json_object(json, "Host");
    br_json_string(json, "hostname", name);
    br_json_uint(json, "uptime", (uint64_t)uptime);
    br_json_string(json, "os", system.sysname);
    br_json_string(json, "kernelVersion", system.release);
    br_json_string(json, "kernelArch", system.machine);
    br_json_close(json);
    br_json_uint(json, "CollectionTime", (uint64_t)time(NULL) * BRUIT_SECOND);
    br_json_printf(json, "Errors", "null");
}

static bool write_next_agent_member(struct br_http_request *request)
{
    struct bruit_status_member member;
    if (!bruit_status_next(request->agent->engine, &request->position, &member))
        return true;
    write_member(request, NULL, &member);
    return false;
}

void br_consul_get_members(struct br_http_request *request)
{
    bool is_wan;
    if (!br_consul_read_flag(request, "wan", &is_wan))
        return;
    if (is_wan && br_http_param(request, "wan")[0] != 0) { /* Consul takes an empty value for none */
        br_json_printf(&request->json, NULL, "null");
        return;
    }
    br_json_array(&request->json, NULL);
    br_http_write_in_slices(request, write_next_agent_member);
}

void br_consul_get_datacenters(struct br_http_request *request)
{
    br_json_array(&request->json, NULL);
    br_json_string(&request->json, NULL, request->agent->options.datacenter);
}

static void update_coordinates_mark(const struct br_http_request *request, struct br_source_mark *mark)
{
    bruit_time now = br_agent_now(request->agent);
    if (now >= mark->expires_at)
        *mark = (struct br_source_mark){.index = br_consul_next_index(request->agent),
                                        .expires_at = now + COORDINATES_LIFETIME};
}

static void render_coordinates(struct br_http_request *request, struct br_source_mark *mark)
{
    struct bruit_status_member member;
    struct bruit_coordinate coordinate;
    bool is_of_one = request->route->variant == BR_COORDINATES_OF_NODE;
    BR_ASSERT(mark->index > 0);
    br_json_array(&request->json, NULL);
    for (size_t at = 0; bruit_status_next(request->agent->engine, &at, &member);) {
        if (member.status == BRUIT_STATUS_LEFT ||
            (is_of_one && !br_bytes_equal(member.name, br_bytes_string(request->rest))) ||
            bruit_coord_get(request->agent->engine, member.name, &coordinate) != 0)
            continue;
        br_json_object(&request->json, NULL);
        br_json_text(&request->json, "Node", member.name);
        br_json_string(&request->json, "Segment", "");
        write_coordinate(&request->json, &coordinate);
        br_json_close(&request->json);
    }
    if (is_of_one && request->json.position == BR_JSON_AT_START)
        br_http_fail(request, 404, "No coordinate is known for the node %.255s", request->rest);
}

/* Consul lists its servers here. Each agent is its own. */
void br_consul_get_datacenter_coordinates(struct br_http_request *request)
{
    const struct br_options *options = &request->agent->options;
    struct br_json *json = &request->json;
    struct bruit_coordinate coordinate = {.error = 0};
    (void)bruit_coord_get(request->agent->engine, br_bytes_string(options->name), &coordinate); /* else zeros */
    br_json_array(json, NULL);
    br_json_object(json, NULL);
    br_json_string(json, "Datacenter", options->datacenter);
    br_json_string(json, "AreaID", "wan");
    br_json_array(json, "Coordinates");
    br_json_object(json, NULL);
    br_json_string(json, "Node", options->name);
    br_json_string(json, "Segment", "");
    write_coordinate(json, &coordinate);
}

void br_consul_get_coordinates(struct br_http_request *request)
{
    static const struct br_source source = {.update_mark = update_coordinates_mark, .render = render_coordinates};
    if (br_gate_http(request))
        br_consul_query(request, &source);
}
