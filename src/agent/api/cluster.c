/* Members, distances and the diagnosis as JSON; see cluster.h. */
#include "agent/api/cluster.h"

#include "agent/catalog/feature.h"
#include "agent/core/release.h"
#include "agent/doctor/diagnosis.h"
#include "codec/addr.h"
#include "member/cause.h"
#include "text/spelling.h"
#include "text/weight.h"

#include <stdlib.h>

/* So many nodes with a few services each take some 50 microseconds. */
#define STEP_NODE_COUNT 32
#define FOUND_INSTANCES_MAX 1000

/* The health of an instance or a node by its own checks alone. */
static const char *own_health_of(const struct bruit_check *checks, size_t count)
{
    const struct bruit_check *maintenance, *worst = br_worst_check(checks, count, BR_CHECK_SERF, &maintenance);
    return br_health_word(maintenance != NULL, worst);
}

static void write_instance_fields(struct br_json *json, const struct br_catalog_instance *instance)
{
    struct br_decoded_service space;
    const char *own = bruit_health_text(instance->own_health);
    if (instance->own_health == BRUIT_HEALTH_CRITICAL) {
        const struct bruit_service *service = br_instance_decode(instance, &space);
        own = own_health_of(service->checks, service->check_count);
    }
    br_json_string(json, "ID", br_instance_id(instance));
    br_json_string(json, "Name", br_instance_name(instance));
    br_json_string(json, "Health", bruit_health_text(instance->health));
    if (instance->own_health != BRUIT_HEALTH_PASSING)
        br_json_string(json, "OwnHealth", own);
}

/* NULL has none. */
static void write_node_services(struct br_json *json, const struct br_catalog_node *node)
{
    if (node != NULL && node->health != BRUIT_HEALTH_PASSING)
        br_json_string(json, "OwnHealth", own_health_of(node->checks, node->check_count));
    br_json_array(json, "Services");
    for (size_t i = 0; node != NULL && i < node->instance_count; i++) {
        br_json_object(json, NULL);
        write_instance_fields(json, node->instances[i]);
        br_json_close(json);
    }
    br_json_close(json);
}

static void write_member_services(struct br_json *json, const struct br_catalog *catalog, struct bruit_bytes name)
{
    char text[BRUIT_NAME_MAX + 1];
    (void)snprintf(text, sizeof text, "%.*s", BR_PRINT_BYTES(name));
    const struct br_catalog_node *node = catalog == NULL ? NULL : br_catalog_find_node(catalog, text);
    bool is_same = node != NULL && !node->is_external && strcmp(node->name, text) == 0; /* the catalogue ignores case */
    write_node_services(json, is_same ? node : NULL);
}

static void write_member_state(struct br_json *json, const struct br_agent *agent,
                               const struct bruit_status_member *entry)
{
    struct bruit_member member;
    struct br_tag_set tags;
    if (bruit_member_get(agent->engine, bruit_member_find(agent->engine, entry->name), &member) != 0)
        member = (struct bruit_member){.state = BRUIT_DEAD, .since = entry->leave_time};
    bool is_suspect = entry->status == BRUIT_STATUS_ALIVE && member.state == BRUIT_SUSPECT;
    bruit_time now = br_agent_now(agent), age = now > member.since ? now - member.since : 0;
    br_json_string(json, "Status", is_suspect ? "suspect" : bruit_status_text(entry->status));
    if (entry->status == BRUIT_STATUS_FAILED && entry->cause != BRUIT_CAUSE_NONE) {
        char text[BR_EVIDENCE_TEXT_MAX];
        br_json_string(json, "Cause", bruit_cause_text(entry->cause));
        br_json_string(json, "Evidence", br_evidence_format(entry->cause, entry->evidence, text));
    }
    br_json_uint(json, "Since", br_wall_ms() - age / BRUIT_MILLISECOND);
    br_json_uint(json, "Incarnation", member.incarnation);
    br_json_string(json, "Addr", BR_ADDR_TEXT(entry->addr));
    br_tag_set_read(&tags, entry->meta);
    br_tag_set_write_json(json, "Tags", &tags);
}

void br_api_write_member(struct br_json *json, const struct br_agent *agent, const struct br_catalog *catalog,
                         struct bruit_bytes name)
{
    struct bruit_status_member entry;
    BR_ASSERT(agent->engine != NULL);
    br_json_object(json, NULL);
    br_json_text(json, "Name", name);
    if (bruit_status_find(agent->engine, name, &entry) == 0) {
        write_member_state(json, agent, &entry);
        write_member_services(json, catalog, name);
    } else {
        br_json_string(json, "Status", "none");
    }
    br_json_close(json);
}

/* The context has the name of the last node, because nodes come and go between two steps. */
static bool write_next_external_nodes(struct br_http_request *request)
{
    struct br_json *json = &request->json;
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    size_t first = br_catalog_node_after(catalog, request->context), end = first + STEP_NODE_COUNT;
    for (size_t i = first; i < end && i < catalog->node_count; i++) {
        const struct br_catalog_node *node = catalog->nodes[i];
        if (!node->is_external)
            continue;
        br_json_object(json, NULL);
        br_json_string(json, "Name", node->name);
        br_json_string(json, "Addr", node->address);
        write_node_services(json, node);
        br_json_close(json);
    }
    if (end < catalog->node_count)
        (void)snprintf(request->context, BRUIT_NAME_MAX + 1, "%s", catalog->nodes[end - 1]->name);
    return end >= catalog->node_count;
}

static bool has_word(const struct br_catalog_instance *instance, const struct bruit_service *service,
                     const char *endpoint, const char *word)
{
    const char *texts[] = {service->id, service->name, endpoint, instance->node->name,
                           bruit_health_text(instance->health)};
    bool is_found = false;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        is_found |= strcasestr(texts[i], word) != NULL;
    for (size_t i = 0; i < service->tag_count; i++)
        is_found |= strcasestr(service->tags[i], word) != NULL;
    return is_found;
}

/* Returns whether the instance has all words of the request. */
static bool write_instance_if_found(struct br_http_request *request, const struct br_catalog_instance *instance)
{
    struct br_json *json = &request->json;
    struct br_decoded_service space;
    const struct bruit_service *service = br_instance_decode(instance, &space);
    const char *host = service->address[0] != 0 ? service->address : instance->node->address;
    char endpoint[BR_NODE_ADDRESS_MAX + sizeof "[]:65535"];
    (void)snprintf(endpoint, sizeof endpoint, strchr(host, ':') ? "[%.255s]:%u" : "%.255s:%u", host, service->port);
    for (const char *word = NULL; (word = br_http_next_param(request, "word", word)) != NULL;)
        if (!has_word(instance, service, endpoint, word))
            return false;
    br_json_object(json, NULL);
    write_instance_fields(json, instance);
    br_json_string(json, "Node", instance->node->name);
    br_json_string(json, "Addr", endpoint);
    br_json_array(json, "Tags");
    for (size_t i = 0; i < service->tag_count; i++)
        br_json_string(json, NULL, service->tags[i]);
    br_json_close(json);
    br_json_close(json);
    return true;
}

/* Searches one node. The context is as above, and the position counts what was found. */
static bool write_next_found_instances(struct br_http_request *request)
{
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    size_t next = br_catalog_node_after(catalog, request->context);
    if (next == catalog->node_count)
        return true;
    const struct br_catalog_node *node = catalog->nodes[next];
    for (size_t i = 0; i < node->instance_count && request->position < FOUND_INSTANCES_MAX; i++)
        request->position += write_instance_if_found(request, node->instances[i]);
    (void)snprintf(request->context, BRUIT_NAME_MAX + 1, "%s", node->name);
    return request->position == FOUND_INSTANCES_MAX;
}

static void free_last_name(struct br_http_request *request)
{
    free(request->context);
}

static void walk_nodes(struct br_http_request *request, bool (*step)(struct br_http_request *request))
{
    request->context = calloc(1, BRUIT_NAME_MAX + 1);
    request->on_close = free_last_name;
    if (request->context == NULL) {
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
        return;
    }
    br_json_array(&request->json, NULL);
    br_http_write_in_slices(request, step);
}

void br_api_write_external_nodes(struct br_http_request *request)
{
    walk_nodes(request, write_next_external_nodes);
}

void br_api_write_found_instances(struct br_http_request *request)
{
    walk_nodes(request, write_next_found_instances);
}

void br_api_serve_distances(struct br_http_request *request)
{
    const struct bruit_engine *engine = request->agent->engine;
    struct bruit_coordinate own, other;
    struct bruit_status_member member;
    bool has_own = bruit_coord_get(engine, br_agent_self(request->agent).name, &own) == 0;
    br_json_object(&request->json, NULL);
    for (size_t at = 0; has_own && bruit_status_next(engine, &at, &member);) {
        if (member.is_self || bruit_coord_get(engine, member.name, &other) != 0)
            continue;
        br_json_key(&request->json, member.name);
        br_json_printf(&request->json, NULL, "%.3f", (double)bruit_coord_distance(&own, &other) / 1e6);
    }
}

void br_api_serve_releases(struct br_http_request *request)
{
    struct bruit_status_member member;
    br_json_object(&request->json, NULL);
    for (size_t at = 0; bruit_status_next(request->agent->engine, &at, &member);) {
        br_json_key(&request->json, member.name);
        br_json_string(&request->json, NULL, br_release_of(request->agent, member.name));
    }
}

/* Returns false without memory. */
static bool list_peers(struct br_diagnosis *diagnosis, const struct br_agent *agent)
{
    struct bruit_status_member member;
    size_t count = 0, capacity = bruit_status_count(agent->engine);
    struct br_doctor_peer *peers = calloc(capacity + 1, sizeof *peers);
    for (size_t at = 0; peers != NULL && bruit_status_next(agent->engine, &at, &member); count++) {
        BR_ASSERT(count < capacity);
        peers[count].name = member.name;
        peers[count].status = br_bytes_string(bruit_status_text(member.status));
        br_addr_format(&member.addr, peers[count].address);
        struct bruit_bytes weight;
        if (member.status == BRUIT_STATUS_ALIVE &&
            br_serf_tags_find(member.meta, br_bytes_text(BR_WEIGHT_TAG), &weight))
            br_diagnose_weight(diagnosis, member.name, weight);
    }
    br_diagnosis_set_peers(diagnosis, peers, count);
    diagnosis->self = br_diagnosis_find_peer(diagnosis, br_agent_self(agent).name);
    diagnosis->is_isolated = bruit_member_alive_count(agent->engine) <= 1;
    return diagnosis->self != NULL;
}

static void diagnose_failures(struct br_diagnosis *diagnosis)
{
    for (size_t i = 0; i < diagnosis->peer_count; i++)
        if (br_doctor_peer_is(&diagnosis->peers[i], "failed"))
            br_diagnosis_add_peer(diagnosis, BR_FAULT_FAILED, &diagnosis->peers[i]);
    if (diagnosis->is_isolated && !diagnosis->is_only_member && diagnosis->findings[BR_FAULT_FAILED].count > 1)
        br_diagnosis_add_peer(diagnosis, BR_FAULT_CUT_OFF, diagnosis->self);
}

/* Applies a rule to the answer of a command. Returns false without memory. */
static bool diagnose_answer(struct br_diagnosis *diagnosis, struct br_agent *agent, const char *command,
                            void (*rule)(struct br_diagnosis *, struct br_reply))
{
    struct br_blob answer = BR_BLOB_EMPTY;
    struct br_decoder decoder = {.lists = NULL};
    char why[BR_WHY_MAX];
    bool has_answer = br_api_execute(agent, command, br_bytes(NULL, 0), &answer, why);
    if (has_answer)
        rule(diagnosis, (struct br_reply){.decoder = &decoder, .encoded = br_blob_bytes(&answer)});
    br_decoder_release(&decoder);
    br_blob_release(&answer);
    return has_answer && !decoder.is_invalid;
}

static void diagnose_stats(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    br_diagnose_join(diagnosis, stats);
    br_diagnose_network(diagnosis, stats);
    br_diagnose_setup(diagnosis, stats);
    br_diagnose_topics(diagnosis, stats);
    br_diagnose_tls(diagnosis, stats);
}

void br_api_serve_doctor(struct br_http_request *request)
{
    struct br_diagnosis diagnosis = {.peers = NULL};
    struct br_agent *agent = request->agent;
    if (!br_agent_prepare_catalog(agent) && br_http_retry_soon(request))
        return; /* `stats` cannot wait for the catalogue over HTTP */
    if (list_peers(&diagnosis, agent) && diagnose_answer(&diagnosis, agent, "stats", diagnose_stats) &&
        diagnose_answer(&diagnosis, agent, "why", br_diagnose_history) &&
        diagnose_answer(&diagnosis, agent, "kv-stat", br_diagnose_store)) {
        (void)diagnose_answer(&diagnosis, agent, "service-list", br_diagnose_services); /* refused while in doubt */
        diagnose_failures(&diagnosis);
        br_json_object(&request->json, NULL);
        br_diagnosis_conclude(&diagnosis, &request->json);
        br_spell(&request->json.out);
    } else {
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
    }
    br_diagnosis_release(&diagnosis);
}
