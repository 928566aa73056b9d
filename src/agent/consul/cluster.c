/* The endpoints that describe the agent and its cluster: self, members, status, datacenters, coordinates. */
#include "agent/consul/consul.h"

#include "agent/config/tags.h"
#include "agent/core/gate.h"
#include "codec/addr.h"

/* Clients choose features by this version, so it names the API that the agent follows. */
#define API_VERSION "1.14.0+bruit"

/* Coordinates move with every probe. Their result counts as changed only after this time. */
#define COORDINATES_LIFETIME (5 * BRUIT_SECOND)

static void write_member(struct br_json *json, const char *key, const struct bruit_status_member *member)
{
    static const char versions[][12] = {"ProtocolMin", "ProtocolMax", "ProtocolCur",
                                        "DelegateMin", "DelegateMax", "DelegateCur"};
    char address[BRUIT_ADDR_TEXT_MAX];
    struct br_tag_set tags;
    br_addr_format_ip(&member->addr, address);
    br_tag_set_read(&tags, member->meta);
    br_json_object(json, key);
    br_json_text(json, "Name", member->name);
    br_json_string(json, "Addr", address);
    br_json_uint(json, "Port", member->addr.port);
    br_json_object(json, "Tags");
    for (size_t i = 0; i < tags.count; i++) {
        br_json_key(json, tags.tags[i].key);
        br_json_text(json, NULL, tags.tags[i].value);
    }
    br_json_close(json);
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

void br_consul_get_self(struct br_http_request *request)
{
    const struct br_consul *consul = request->state;
    const struct br_catalog *catalog = consul->get_catalog(request->agent);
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
    br_json_bool(json, "Server", false);
    br_json_string(json, "Version", API_VERSION);
    br_json_close(json);
    (void)bruit_coord_get(agent->engine, br_bytes_string(agent->options.name), &coordinate); /* else zeros */
    write_coordinate(json, &coordinate);
    for (size_t at = 0; bruit_status_next(agent->engine, &at, &member);)
        if (member.is_self)
            write_member(json, "Member", &member);
    br_json_printf(json, "Stats", "{\"serf_lan\":{\"members\":\"%zu\"}}", bruit_status_count(agent->engine));
    br_json_object(json, "Meta");
    for (size_t i = 0; i < node->meta_count; i++)
        br_json_string(json, node->meta[i].key, node->meta[i].value);
}

void br_consul_get_members(struct br_http_request *request)
{
    struct bruit_status_member member;
    bool is_wan;
    if (!br_consul_read_flag(request, "wan", &is_wan))
        return;
    if (is_wan) {
        br_json_printf(&request->json, NULL, "null");
        return;
    }
    br_json_array(&request->json, NULL);
    for (size_t at = 0; bruit_status_next(request->agent->engine, &at, &member);)
        write_member(&request->json, NULL, &member);
}

/* Each agent answers for itself, once it is synced. Scripts wait until the leader is not "". */
void br_consul_get_leader(struct br_http_request *request)
{
    char address[BRUIT_ADDR_TEXT_MAX];
    struct bruit_member self = br_agent_self(request->agent);
    br_addr_format(&self.addr, address);
    if (br_consul_check_scope(request))
        br_json_string(&request->json, NULL, br_agent_is_synced(request->agent) ? address : "");
}

void br_consul_get_peers(struct br_http_request *request)
{
    br_json_array(&request->json, NULL);
    if (br_agent_is_synced(request->agent))
        br_consul_get_leader(request);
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
        *mark = (struct br_source_mark){.index = br_consul_next_index(mark->index),
                                        .expires_at = now + COORDINATES_LIFETIME};
}

static void render_coordinates(struct br_http_request *request, struct br_source_mark *mark)
{
    struct bruit_status_member member;
    struct bruit_coordinate coordinate;
    BR_ASSERT(mark->index > 0);
    br_json_array(&request->json, NULL);
    for (size_t at = 0; bruit_status_next(request->agent->engine, &at, &member);) {
        if (member.status == BRUIT_STATUS_LEFT ||
            bruit_coord_get(request->agent->engine, member.name, &coordinate) != 0)
            continue;
        br_json_object(&request->json, NULL);
        br_json_text(&request->json, "Node", member.name);
        br_json_string(&request->json, "Segment", "");
        write_coordinate(&request->json, &coordinate);
        br_json_close(&request->json);
    }
}

void br_consul_get_coordinates(struct br_http_request *request)
{
    static const struct br_source source = {update_coordinates_mark, render_coordinates};
    if (br_gate_http(request))
        br_consul_query(request, &source);
}
