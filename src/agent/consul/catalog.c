/* The endpoints below /v1/catalog and /v1/health: views of the catalogue. */
#include "agent/consul/consul.h"

#include "agent/core/gate.h"
#include "agent/http/feature.h"
#include "agent/http/local.h"
#include "agent/http/target.h"

#include <stdlib.h>

#define MEMOIZED_ROWS_MIN 256

/* A view that is being rendered. */
struct view {
    struct br_http_request *request;
    const struct br_catalog *catalog;
    const struct br_field *schema;
    struct br_filter *filter;
    bool only_passing;
    bool is_last_known;  /* of new rows */
    struct br_blob rows; /* of struct ranked_row, for views that are an array */
};

struct ranked_row {
    struct br_row row;
    bruit_time distance;
    size_t position;
};

/* ------------------------------------------------------------------ selecting rows */

/* `wanted` is KEY:VALUE, or KEY for an empty value. */
static bool has_node_meta(const struct br_catalog_node *node, const char *wanted)
{
    size_t size = strcspn(wanted, ":");
    for (size_t i = 0; i < node->meta_count; i++)
        if (br_bytes_equal(br_bytes_string(node->meta[i].key), br_bytes(wanted, size)))
            return strcmp(node->meta[i].value, wanted + size + (wanted[size] == ':')) == 0;
    return false;
}

static bool is_row_wanted(const struct view *view, const struct br_row *row)
{
    for (const char *meta = NULL; (meta = br_http_next_param(view->request, "node-meta", meta)) != NULL;)
        if (!has_node_meta(row->node, meta))
            return false;
    return br_filter_matches(view->filter, row);
}

static bool has_wanted_tags(const struct view *view, const struct bruit_service *service)
{
    for (const char *tag = NULL; (tag = br_http_next_param(view->request, "tag", tag)) != NULL;)
        if (!br_service_has_tag(service, tag))
            return false;
    return true;
}

static struct br_row node_row(const struct view *view, const struct br_catalog_node *node)
{
    return (struct br_row){
        .datacenter = view->catalog->datacenter, .node = node, .is_last_known = view->is_last_known};
}

static struct br_row instance_row(const struct view *view, const struct br_catalog_instance *instance)
{
    struct br_row row = node_row(view, instance->node);
    row.instance = instance;
    row.service = &instance->service;
    return row;
}

static void offer_row(struct view *view, struct br_row row)
{
    struct ranked_row ranked = {.row = row, .position = view->rows.size};
    if (is_row_wanted(view, &row))
        br_blob_add(&view->rows, br_bytes(&ranked, sizeof ranked));
}

/* Offers the checks of the row's service, or of its node if it has no service. */
static void offer_checks(struct view *view, struct br_row row, const char *state)
{
    size_t count = row.service != NULL ? row.service->check_count : row.node->check_count;
    for (size_t i = 0; i < count; i++) {
        row.check = row.service != NULL ? &row.service->checks[i] : br_row_node_check(&row, i);
        if (strcmp(state, "any") == 0 || strcmp(state, bruit_health_text(row.check->health)) == 0)
            offer_row(view, row);
    }
}

static void offer_all_checks(struct view *view, const struct br_catalog_node *node, const char *state)
{
    offer_checks(view, node_row(view, node), state);
    for (size_t i = 0; i < node->instance_count; i++)
        offer_checks(view, instance_row(view, node->instances[i]), state);
}

static int compare_rows(const void *left, const void *right)
{
    const struct ranked_row *a = left, *b = right;
    if (a->distance != b->distance)
        return a->distance < b->distance ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

/* Applies ?near. The named node comes first, and nodes without a coordinate come last. */
static void sort_by_distance(const struct br_http_request *request, struct ranked_row *rows, size_t count)
{
    const char *near = br_http_param(request, "near");
    struct bruit_coordinate origin, other;
    if (near == NULL || count < 2)
        return;
    near = strcmp(near, "_agent") == 0 ? request->agent->options.name : near;
    bool has_origin = bruit_coord_get(request->agent->engine, br_bytes_string(near), &origin) == 0;
    for (size_t i = 0; i < count; i++) {
        const char *name = rows[i].row.node->name;
        bool is_known =
            has_origin && bruit_coord_get(request->agent->engine, br_bytes_string(name), &other) == 0;
        if (strcmp(name, near) != 0)
            rows[i].distance = is_known ? bruit_coord_distance(&origin, &other) : BRUIT_NEVER;
    }
    qsort(rows, count, sizeof *rows, compare_rows);
}

/*
 * Writing 10,000 instances takes a tenth of a second, and after a change all but one are as before. So the instances of
 * a large service keep their text. A small service is quick, and does not pay the memory.
 */
static void write_memoized_row(struct br_json *json, const struct br_field *schema, const struct br_row *row)
{
    struct br_catalog_instance *instance = (struct br_catalog_instance *)row->instance;
    const struct br_catalog_node *node = row->node;
    uint64_t node_index = node->modify_index > node->checks_index ? node->modify_index : node->checks_index;
    struct br_catalog_memo *memo = instance->memo;
    if (memo != NULL && memo->kind == schema && memo->node_index == node_index) {
        br_json_printf(json, NULL, "{");
        br_blob_add(&json->out, br_bytes(memo->bytes + 1, memo->size - 1));
        return;
    }
    size_t start = json->out.size + (json->position == BR_JSON_AFTER_VALUE); /* behind the comma */
    br_row_write(json, NULL, schema, row);
    /* Health is read most, so it keeps the place. */
    if (json->out.failed || (memo != NULL && memo->kind == br_schema_health_entry && schema != memo->kind))
        return;
    free(memo);
    memo = instance->memo = malloc(sizeof *memo + json->out.size - start);
    if (memo == NULL)
        return;
    *memo = (struct br_catalog_memo){schema, node_index, json->out.size - start};
    memcpy(memo->bytes, json->out.data + start, memo->size);
}

/* An answer without any service or check says that there is none, which a store that lacks room or news cannot know. */
static void refuse_denial(struct view *view)
{
    unsigned variant = view->request->route->variant;
    const char *doubt = view->catalog->is_too_small ? BR_GATE_TOO_SMALL : view->catalog->why_shut_out;
    if (doubt != NULL && variant != BR_VIEW_NODES && variant != BR_VIEW_EMPTY)
        br_http_fail(view->request, 500, "No instance is known, but %s", doubt);
}

static void write_rows(struct view *view)
{
    struct br_json *json = &view->request->json;
    struct ranked_row *rows = (void *)view->rows.data;
    size_t count = view->rows.size / sizeof *rows;
    BR_ASSERT(json->depth == 0);
    sort_by_distance(view->request, rows, count);
    br_json_array(json, NULL);
    for (size_t i = 0; i < count; i++) {
        const struct br_row *row = &rows[i].row;
        if (count >= MEMOIZED_ROWS_MIN && row->instance != NULL && row->check == NULL && !row->is_last_known)
            write_memoized_row(json, view->schema, row);
        else
            br_row_write(json, NULL, view->schema, row);
    }
    json->out.failed |= view->rows.failed;
    br_blob_release(&view->rows);
    if (count == 0)
        refuse_denial(view);
}

/* ------------------------------------------------------------------ the views */

static int compare_tags(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

/* Writes a service with the different tags of its wanted instances, and returns whether it has any. */
static bool write_service_tags(struct view *view, const struct br_catalog_service *service)
{
    struct br_json *json = &view->request->json;
    struct br_blob pointers = BR_BLOB_EMPTY;
    bool is_wanted = false;
    for (size_t i = 0; i < service->instance_count; i++) {
        struct br_row row = instance_row(view, service->instances[i]);
        if (!is_row_wanted(view, &row))
            continue;
        is_wanted = true;
        br_blob_add(&pointers, br_bytes(row.service->tags, row.service->tag_count * sizeof(char *)));
    }
    if (!is_wanted)
        return false;
    const char **tags = (void *)pointers.data;
    size_t count = pointers.size / sizeof *tags;
    if (count > 1)
        qsort(tags, count, sizeof *tags, compare_tags);
    br_json_array(json, service->name);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || strcmp(tags[i - 1], tags[i]) != 0)
            br_json_string(json, NULL, tags[i]);
    br_json_close(json);
    json->out.failed |= pointers.failed;
    br_blob_release(&pointers);
    return true;
}

static void write_services(struct view *view)
{
    bool has_any = false;
    br_json_object(&view->request->json, NULL);
    for (size_t i = 0; i < view->catalog->service_count; i++)
        has_any |= write_service_tags(view, view->catalog->services[i]);
    if (!has_any)
        refuse_denial(view);
}

/* Returns whether one of the rows is healthy. */
static bool offer_instances(struct view *view)
{
    const struct br_catalog_service *service = br_catalog_find_service(view->catalog, view->request->rest);
    bool has_healthy = false;
    view->rows.size = 0;
    const char *peer = br_http_param(view->request, "peer"); /* names another cluster */
    for (size_t i = 0; service != NULL && (peer == NULL || *peer == 0) && i < service->instance_count; i++) {
        const struct br_catalog_instance *instance = service->instances[i];
        enum bruit_health health = view->is_last_known ? instance->last_health : instance->health;
        size_t size = view->rows.size;
        if ((!view->only_passing || health == BRUIT_HEALTH_PASSING) &&
            has_wanted_tags(view, &instance->service))
            offer_row(view, instance_row(view, instance));
        has_healthy |= view->rows.size > size && health != BRUIT_HEALTH_CRITICAL;
    }
    return has_healthy;
}

static void write_instances(struct view *view)
{
    (void)offer_instances(view); /* definitions do not depend on health */
    write_rows(view);
}

static bool is_stale_read(const struct view *view)
{
    return br_http_param(view->request, "stale") != NULL;
}

/* Only ?stale may see the last known state. Other clients get an error, and so keep their list. */
static bool allows_last_known(struct view *view, const char *service)
{
    if (is_stale_read(view))
        return true;
    br_blob_release(&view->rows);
    br_http_fail(
        view->request, 500,
        "No cluster leader: this agent is cut off from all healthy instances of %s; ?stale gives their last "
        "known state",
        service);
    return false;
}

static void write_health_of_instances(struct view *view)
{
    if (!br_consul_read_flag(view->request, "passing", &view->only_passing))
        return;
    if (!offer_instances(view)) {
        view->is_last_known = true;
        view->is_last_known = offer_instances(view);
        if (!view->is_last_known)
            (void)offer_instances(view); /* none is healthy either way */
    }
    if (!view->is_last_known || allows_last_known(view, view->request->rest))
        write_rows(view);
}

static void write_nodes(struct view *view)
{
    for (size_t i = 0; i < view->catalog->node_count; i++)
        offer_row(view, node_row(view, view->catalog->nodes[i]));
    write_rows(view);
}

static const struct br_catalog_node *find_node(const struct br_catalog *catalog, const char *name_or_id)
{
    const struct br_catalog_node *node = br_catalog_find_node(catalog, name_or_id);
    return node != NULL ? node : br_catalog_find_node_by_id(catalog, name_or_id);
}

static void write_node(struct view *view)
{
    const struct br_catalog_node *node = find_node(view->catalog, view->request->rest);
    struct br_json *json = &view->request->json;
    struct br_row row = node_row(view, node);
    bool is_map = view->request->route->variant == BR_VIEW_NODE, has_any = false;
    if (node == NULL) {
        br_blob_text(&json->out, is_map ? "null" : "{\"Node\":null,\"Services\":null}");
        return;
    }
    br_json_object(json, NULL);
    br_row_write(json, "Node", br_schema_node, &row);
    (is_map ? br_json_object : br_json_array)(json, "Services");
    for (size_t i = 0; i < node->instance_count; i++) {
        row = instance_row(view, node->instances[i]);
        if (!br_filter_matches(view->filter, &row))
            continue;
        br_row_write(json, is_map ? row.service->id : NULL, view->schema, &row);
        has_any = true;
    }
    if (!has_any && node != view->catalog->self)
        refuse_denial(view);
}

static void write_service_checks(struct view *view)
{
    const struct br_catalog_service *service = br_catalog_find_service(view->catalog, view->request->rest);
    for (size_t i = 0; service != NULL && i < service->instance_count; i++)
        offer_checks(view, instance_row(view, service->instances[i]), "any");
    write_rows(view);
}

/* A service of this node that has no healthy instance only because of a cut, or NULL. */
static const char *find_cut_service(const struct br_catalog *catalog, const struct br_catalog_node *node)
{
    for (size_t i = 0; node->is_out_of_reach && i < node->instance_count; i++)
        if (br_catalog_is_cut_from(br_catalog_find_service(catalog, node->instances[i]->service.name)))
            return node->instances[i]->service.name;
    return NULL;
}

static void write_node_checks(struct view *view)
{
    const struct br_catalog_node *node = find_node(view->catalog, view->request->rest);
    view->is_last_known = node != NULL && is_stale_read(view) && find_cut_service(view->catalog, node) != NULL;
    if (node != NULL)
        offer_all_checks(view, node, "any");
    write_rows(view);
}

/* Some load balancers take their healthy instances from the states "any" and "passing". */
static void write_checks_in_state(struct view *view)
{
    const char *state = view->request->rest;
    bool heeds_cut = strcmp(state, "any") == 0 || strcmp(state, "passing") == 0 || is_stale_read(view);
    for (size_t i = 0; i < view->catalog->node_count; i++) {
        const char *service = heeds_cut ? find_cut_service(view->catalog, view->catalog->nodes[i]) : NULL;
        view->is_last_known = service != NULL;
        if (service != NULL && !allows_last_known(view, service))
            return;
        offer_all_checks(view, view->catalog->nodes[i], state);
    }
    write_rows(view);
}

static const struct {
    void (*write)(struct view *view);
    const struct br_field *schema; /* of the rows that ?filter sees */
    const char *argument;          /* what the end of the path names */
} views[] = {
    [BR_VIEW_SERVICES] = {write_services, br_schema_catalog_entry, NULL},
    [BR_VIEW_SERVICE] = {write_instances, br_schema_catalog_entry, "service name"},
    [BR_VIEW_NODES] = {write_nodes, br_schema_node, NULL},
    [BR_VIEW_NODE] = {write_node, br_schema_service, "node name"},
    [BR_VIEW_NODE_SERVICES] = {write_node, br_schema_service, "node name"},
    [BR_VIEW_HEALTH_SERVICE] = {write_health_of_instances, br_schema_health_entry, "service name"},
    [BR_VIEW_HEALTH_CHECKS] = {write_service_checks, br_schema_check, "service name"},
    [BR_VIEW_HEALTH_NODE] = {write_node_checks, br_schema_check, "node name"},
    [BR_VIEW_HEALTH_STATE] = {write_checks_in_state, br_schema_check, "check state"},
    [BR_VIEW_EMPTY] = {write_rows, br_schema_health_entry, NULL},
};

static uint64_t index_of_view(const struct br_catalog *catalog, unsigned view, const char *name)
{
    const struct br_catalog_service *service = br_catalog_find_service(catalog, name);
    const struct br_catalog_node *node = find_node(catalog, name);
    switch (view) {
    case BR_VIEW_SERVICES: /* ?node-meta and ?filter also look at the nodes */
        return catalog->services_index > catalog->nodes_index ? catalog->services_index
                                                              : catalog->nodes_index;
    case BR_VIEW_SERVICE: return service == NULL ? catalog->absent_index : service->catalog_index;
    case BR_VIEW_NODES: return catalog->nodes_index;
    case BR_VIEW_NODE:
    case BR_VIEW_NODE_SERVICES: return node == NULL ? catalog->absent_index : node->catalog_index;
    case BR_VIEW_HEALTH_SERVICE:
    case BR_VIEW_HEALTH_CHECKS: return service == NULL ? catalog->absent_index : service->health_index;
    case BR_VIEW_HEALTH_NODE: return node == NULL ? catalog->absent_index : node->health_index;
    case BR_VIEW_HEALTH_STATE: return catalog->checks_index;
    default: return 1;
    }
}

static void update_view_mark(const struct br_http_request *request, struct br_source_mark *mark)
{
    const struct br_consul *consul = request->state;
    const struct br_catalog *catalog = consul->get_catalog(request->agent);
    /* Gateways such as APISIX read all instances again when the index of the plain list of services moves. */
    mark->is_signal = request->route->variant == BR_VIEW_SERVICES &&
                      br_http_param(request, "filter") == NULL && br_http_param(request, "node-meta") == NULL;
    mark->index = mark->is_signal ? catalog->services_index
                                  : index_of_view(catalog, request->route->variant, request->rest);
    BR_ASSERT(mark->index > 0);
}

static void render_view(struct br_http_request *request, struct br_source_mark *mark)
{
    const struct br_consul *consul = request->state;
    struct view view = {.request = request,
                        .catalog = consul->get_catalog(request->agent),
                        .schema = views[request->route->variant].schema};
    (void)mark;
    if (!br_consul_begin_filter(request, view.schema, &view.filter))
        return;
    views[request->route->variant].write(&view);
    BR_ASSERT(view.rows.data == NULL);
    br_consul_end_filter(request, view.filter);
}

/* The server has let such a path pass while the agent was not synced. A watch of the agent follows no redirect. */
static bool is_misspelt(const struct br_http_request *request)
{
    return br_http_has_unclean_path(request) && !br_http_is_local(request) && !br_consul_names_catalogued(request);
}

void br_consul_get_view(struct br_http_request *request)
{
    static const struct br_source source = {update_view_mark, render_view};
    BR_ASSERT(request->route->variant <= BR_VIEW_EMPTY);
    const char *argument = views[request->route->variant].argument;
    if (argument != NULL && request->rest[0] == 0) {
        br_http_fail(request, 400, "Missing %s", argument);
        return;
    }
    if (request->route->variant != BR_VIEW_EMPTY && !br_gate_http(request))
        return;
    if (is_misspelt(request))
        br_http_redirect_to_clean_path(request);
    else
        br_consul_query(request, &source);
}
