/*
 * The endpoints below /v1/catalog and /v1/health: views of the catalogue.
 *
 * A view is rendered in steps from a snapshot. `begin` copies the pointers to its *items*, and is the only part that
 * may read the catalogue itself. `visit` then takes one item at a time, and writes it or selects rows from it. `end`
 * follows the last item. Last, the selected rows are written.
 */
#include "agent/consul/consul.h"

#include "agent/access/writable.h"
#include "agent/catalog/feature.h"
#include "agent/catalog/snapshot.h"
#include "agent/catalog/sorted.h"
#include "agent/consul/rank.h"
#include "agent/core/gate.h"
#include "agent/http/feature.h"
#include "agent/http/local.h"
#include "agent/http/target.h"
#include "text/spelling.h"

#include <stdlib.h>

#define MEMOIZED_ROWS_MIN 256
#define PREFETCH_COUNT ((size_t)16)

/* A step ends after so many items and rows, or so many bytes. It then has taken up to half a millisecond. */
#define STEP_COUNT_MAX 128
#define STEP_SIZE_MAX 32768

/* A view that is being rendered. */
struct view {
    struct br_http_request *request; /* of this step */
    struct br_catalog_snapshot snapshot;
    const char *doubt; /* why the catalogue may lack a service, or NULL */
    const struct br_field *schema;
    struct br_filter *filter;
    struct br_decoded_service *space;          /* of this step; `begin` has none */
    const struct br_catalog_instance *decoded; /* the item in `space`, or NULL */
    struct br_blob items; /* pointers to instances; a node's `own` is the node, and NULL is a mark for `visit` */
    struct br_blob rows;  /* of struct br_ranked_row, for views that are an array */
    size_t visited_count, written_count;
    unsigned pass_count; /* over the items */
    bool has_ended;
    bool only_passing;
    bool is_last_known; /* of new rows */
    bool has_found;     /* a healthy instance; in views without rows, any instance */
    struct {
        const char *name;
        const char **tags; /* sorted; the array is owned */
        size_t tag_count;
        bool is_wanted;
    } service; /* the one that catalog/services is visiting */
};

#define NO_CHECK UINT16_MAX

/* The service or node that a request names. A query's name that is too long for any service stays too long. */
#define SUBJECT_SIZE (BRUIT_SERVICE_ID_MAX + 2)
#define SUBJECT(request) read_subject(request, (char[SUBJECT_SIZE]){0})

static const char *read_subject(const struct br_http_request *request, char space[SUBJECT_SIZE])
{
    if (request->route->variant != BR_VIEW_NEAREST)
        return request->rest;
    (void)snprintf(space, SUBJECT_SIZE, "%.*s", (int)(strrchr(request->rest, '/') - request->rest), request->rest);
    return space;
}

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

static bool has_wanted_tags(const struct view *view, const struct br_catalog_instance *item)
{
    for (const char *tag = NULL; (tag = br_http_next_param(view->request, "tag", tag)) != NULL;)
        if (!br_instance_has_tag(item, tag))
            return false;
    return true;
}

static const struct bruit_service *decode_item(struct view *view, const struct br_catalog_instance *item)
{
    if (view->decoded == item)
        return &view->space->service;
    view->decoded = item;
    return br_instance_decode(item, view->space);
}

/* The row is valid until the step ends, or another item is decoded. */
static struct br_row make_row(struct view *view, const struct br_catalog_instance *item, uint16_t check,
                              bool is_last_known)
{
    struct br_row row = {.datacenter = view->snapshot.catalog->datacenter,
                         .node = br_catalog_node_in(&view->snapshot, item),
                         .writable = &view->request->writable_services,
                         .is_last_known = is_last_known};
    if (item != row.node->own) {
        row.instance = item;
        row.service = decode_item(view, item);
    }
    if (check != NO_CHECK)
        row.check = row.service != NULL ? &row.service->checks[check] : br_row_node_check(&row, check);
    return row;
}

static bool is_row_wanted(struct view *view, const struct br_catalog_instance *item, uint16_t check)
{
    for (const char *meta = NULL; (meta = br_http_next_param(view->request, "node-meta", meta)) != NULL;)
        if (!has_node_meta(br_catalog_node_in(&view->snapshot, item), meta))
            return false;
    if (view->filter == NULL)
        return true;
    struct br_row row = make_row(view, item, check, view->is_last_known);
    return br_filter_matches(view->filter, &row);
}

static void add_items(struct view *view, struct br_catalog_instance *const *items, size_t count)
{
    br_blob_add(&view->items, br_bytes(items, count * sizeof(void *)));
}

static void add_mark(struct view *view)
{
    add_items(view, (struct br_catalog_instance *[]){NULL}, 1);
}

/* Returns whether the row is wanted. */
static bool offer_row(struct view *view, const struct br_catalog_instance *item, uint16_t check)
{
    struct br_ranked_row ranked = {item, 0, (uint32_t)(view->rows.size / sizeof ranked), check, view->is_last_known};
    if (!is_row_wanted(view, item, check))
        return false;
    br_blob_add(&view->rows, br_bytes(&ranked, sizeof ranked));
    return true;
}

/* Whose credentials the row of an instance shows: nobody's, its service's, or also its node's. */
static uint8_t audience_of(const struct view *view, const struct br_catalog_node *node,
                           const struct br_catalog_instance *instance)
{
    const struct br_blob *writable = &view->request->writable_services;
    if (!node->is_external || !br_writable_has(writable, br_instance_name(instance)))
        return 0;
    return br_writable_has(writable, "") ? 2 : 1;
}

/*
 * Writing 10,000 instances takes a tenth of a second, and after a change all but one are as before. So the instances of
 * a large service keep their text. A small service is quick, and does not pay the memory.
 */
static void write_memoized_row(struct view *view, const struct br_catalog_instance *instance)
{
    struct br_json *json = &view->request->json;
    const struct br_field *schema = view->schema;
    const struct br_catalog_node *node = br_catalog_node_in(&view->snapshot, instance);
    uint64_t node_index = node->modify_index > node->checks_index ? node->modify_index : node->checks_index;
    struct br_catalog_memo *memo = br_instance_memo(instance);
    uint8_t audience = audience_of(view, node, instance);
    if (memo != NULL && memo->kind == schema && memo->node_index == node_index && memo->audience == audience) {
        br_json_printf(json, NULL, "{");
        br_blob_add(&json->out, br_bytes(memo->bytes + 1, memo->size - 1));
        return;
    }
    size_t start = json->out.size + (json->position == BR_JSON_AFTER_VALUE); /* behind the comma */
    struct br_row row = make_row(view, instance, NO_CHECK, false);
    br_row_write(json, NULL, schema, &row);
    /* Health is read most, so it keeps the place. */
    if (json->out.failed || (memo != NULL && memo->kind == br_schema_health_entry && schema != memo->kind))
        return;
    memo = malloc(sizeof *memo + json->out.size - start);
    if (memo == NULL)
        return;
    *memo = (struct br_catalog_memo){
        .kind = schema, .node_index = node_index, .size = json->out.size - start, .audience = audience};
    memcpy(memo->bytes, json->out.data + start, memo->size);
    br_instance_set_memo(instance, memo);
}

/* An answer without any service or check says that there is none, which a store that lacks room or news cannot know. */
static void refuse_denial(struct view *view)
{
    unsigned variant = view->request->route->variant;
    if (view->doubt != NULL && variant != BR_VIEW_NODES && variant != BR_VIEW_EMPTY)
        br_http_fail(view->request, 500, "No instance is known, but %s", BR_SPELLED(view->doubt));
}

static void end_selection(struct view *view)
{
    BR_ASSERT(view->request->json.depth == 0);
    if (view->request->route->variant == BR_VIEW_NEAREST) {
        br_rank_for_query(view->request, view->snapshot.catalog, SUBJECT(view->request), &view->rows);
    } else {
        br_rank_by_distance(view->request, (void *)view->rows.data, view->rows.size / sizeof(struct br_ranked_row));
        br_json_array(&view->request->json, NULL);
    }
    if (view->rows.size == 0)
        refuse_denial(view);
}

static void write_row(struct view *view, const struct br_ranked_row *ranked)
{
    bool is_large = view->rows.size >= MEMOIZED_ROWS_MIN * sizeof *ranked;
    if (is_large && view->schema != br_schema_node && ranked->check == NO_CHECK && !ranked->is_last_known) {
        write_memoized_row(view, ranked->item);
        return;
    }
    struct br_row row = make_row(view, ranked->item, ranked->check, ranked->is_last_known);
    br_row_write(&view->request->json, NULL, view->schema, &row);
}

/* Of a view without rows. */
static void end_listing(struct view *view)
{
    if (!view->has_found)
        refuse_denial(view);
}

/* ------------------------------------------------------------------ the views */

/*
 * A mark ends each service. This cannot be sliced, and the lists lie all over the heap. So it asks for them early, and
 * the processor waits for many cache misses at once.
 */
static void begin_services(struct view *view, const struct br_catalog *catalog)
{
    size_t count = catalog->service_count;
    br_json_object(&view->request->json, NULL);
    for (size_t i = 0; i < catalog->node_count; i++)
        count += catalog->nodes[i]->instance_count;
    const struct br_catalog_instance **next = (void *)br_blob_reserve(&view->items, count * sizeof(void *));
    if (next == NULL)
        return;
    view->items.size = count * sizeof(void *);
    for (size_t i = 0; i < catalog->service_count; i++) {
        if (i + 2 * PREFETCH_COUNT < catalog->service_count) {
            __builtin_prefetch(&catalog->services[i + 2 * PREFETCH_COUNT]->instances);
            __builtin_prefetch(catalog->services[i + PREFETCH_COUNT]->instances);
        }
        for (size_t k = 0; k < catalog->services[i]->instance_count; k++)
            *next++ = catalog->services[i]->instances[k];
        *next++ = NULL;
    }
    BR_ASSERT((void *)next == view->items.data + view->items.size);
}

static int order_tag(const void *key, const void *tag)
{
    return strcmp(key, tag);
}

static void collect_tags(struct view *view, const struct br_catalog_instance *item)
{
    size_t count, place;
    if (view->service.name == NULL)
        view->service.name = br_instance_name(item);
    if (!is_row_wanted(view, item, NO_CHECK))
        return;
    view->service.is_wanted = view->has_found = true;
    for (const char *tag = br_instance_tags(item, &count); count-- > 0; tag = br_service_next_text(tag)) {
        if (br_sorted_find(view->service.tags, view->service.tag_count, order_tag, tag, &place) == NULL &&
            !br_sorted_insert(&view->service.tags, &view->service.tag_count, place, (void *)tag))
            view->request->json.out.failed = true;
    }
}

/* Writes each service that has wanted instances, with their different tags. */
static void visit_tags(struct view *view, const struct br_catalog_instance *item)
{
    struct br_json *json = &view->request->json;
    if (item != NULL) {
        collect_tags(view, item);
        return;
    }
    if (view->service.is_wanted) {
        br_json_array(json, view->service.name);
        for (size_t i = 0; i < view->service.tag_count; i++)
            br_json_string(json, NULL, view->service.tags[i]);
        br_json_close(json);
    }
    free((void *)view->service.tags);
    memset(&view->service, 0, sizeof view->service);
}

static void begin_service(struct view *view, const struct br_catalog *catalog)
{
    const struct br_catalog_service *service = br_catalog_find_service(catalog, SUBJECT(view->request));
    if (service != NULL)
        add_items(view, service->instances, service->instance_count);
}

static void begin_instances(struct view *view, const struct br_catalog *catalog)
{
    const char *peer = br_http_param(view->request, "peer"); /* names another cluster */
    if (peer == NULL || *peer == 0)
        begin_service(view, catalog);
}

static void visit_instance(struct view *view, const struct br_catalog_instance *item)
{
    enum bruit_health health = br_catalog_health_in(&view->snapshot, item, view->is_last_known);
    if ((!view->only_passing || health == BRUIT_HEALTH_PASSING) && has_wanted_tags(view, item) &&
        offer_row(view, item, NO_CHECK))
        view->has_found |= health != BRUIT_HEALTH_CRITICAL;
}

static void visit_healthy(struct view *view, const struct br_catalog_instance *item)
{
    if (br_catalog_health_in(&view->snapshot, item, view->is_last_known) != BRUIT_HEALTH_CRITICAL)
        visit_instance(view, item);
}

/* Only ?stale may see the last known state. Other clients get an error, and so keep their list. */
static bool allows_last_known(struct view *view, const char *service)
{
    uint32_t flags = BRUIT_READ_OUT_OF_REACH | (br_consul_allows_stale(view->request) ? BRUIT_READ_STALE : 0);
    if (bruit_gate(view->request->agent->engine, BRUIT_READ_SERVICES, BR_GATE_NO_NAME, flags) != BRUIT_EUNREACHABLE)
        return true;
    br_http_fail(view->request, 500,
                 "No cluster leader: this agent is cut off from all healthy instances of %s; ?stale gives their last "
                 "known state",
                 service);
    return false;
}

static void begin_health(struct view *view, const struct br_catalog *catalog)
{
    if (br_consul_read_flag(view->request, "passing", &view->only_passing))
        begin_instances(view, catalog);
}

/* Without a healthy row, a second pass tries the last known state. If that has none either, a third undoes it. */
static void end_health(struct view *view)
{
    if (!view->has_found && ++view->pass_count < 3) {
        view->is_last_known = !view->is_last_known;
        view->rows.size = view->visited_count = 0;
        view->has_ended = false;
    } else if (!view->is_last_known || allows_last_known(view, SUBJECT(view->request))) {
        end_selection(view);
    }
}

static void begin_nodes(struct view *view, const struct br_catalog *catalog)
{
    for (size_t i = 0; i < catalog->node_count; i++)
        add_items(view, &catalog->nodes[i]->own, 1);
}

static void visit_node(struct view *view, const struct br_catalog_instance *item)
{
    (void)offer_row(view, item, NO_CHECK); /* no node is an answer too */
}

static const struct br_catalog_node *find_node(const struct br_catalog *catalog, const char *name_or_id)
{
    const struct br_catalog_node *node = br_catalog_find_node(catalog, name_or_id);
    return node != NULL ? node : br_catalog_find_node_by_id(catalog, name_or_id);
}

static void begin_node(struct view *view, const struct br_catalog *catalog)
{
    const struct br_catalog_node *node = find_node(catalog, view->request->rest);
    struct br_json *json = &view->request->json;
    bool is_map = view->request->route->variant == BR_VIEW_NODE;
    if (node == NULL || node == catalog->self)
        view->doubt = NULL;
    if (node == NULL) {
        br_blob_text(&json->out, is_map ? "null" : "{\"Node\":null,\"Services\":null}");
        return;
    }
    struct br_row row = make_row(view, node->own, NO_CHECK, false);
    br_json_object(json, NULL);
    br_row_write(json, "Node", br_schema_node, &row);
    (is_map ? br_json_object : br_json_array)(json, "Services");
    add_items(view, node->instances, node->instance_count);
}

static void visit_node_service(struct view *view, const struct br_catalog_instance *item)
{
    struct br_row row = make_row(view, item, NO_CHECK, false);
    bool is_map = view->request->route->variant == BR_VIEW_NODE;
    if (!br_filter_matches(view->filter, &row))
        return;
    br_row_write(&view->request->json, is_map ? br_instance_id(item) : NULL, view->schema, &row);
    view->has_found = true;
}

/* A service of this node that has no healthy instance only because of a cut, or NULL. */
static const char *find_cut_service(const struct br_catalog_node *node)
{
    for (size_t i = 0; node->is_out_of_reach && i < node->instance_count; i++)
        if (br_catalog_is_cut_from(br_instance_service(node->instances[i])))
            return br_instance_name(node->instances[i]);
    return NULL;
}

/* Two marks enclose a node that is shown in its last known state. */
static void add_node_checks(struct view *view, const struct br_catalog_node *node, bool is_last_known)
{
    if (is_last_known)
        add_mark(view);
    add_items(view, &node->own, 1);
    add_items(view, node->instances, node->instance_count);
    if (is_last_known)
        add_mark(view);
}

static void visit_checks(struct view *view, const struct br_catalog_instance *item)
{
    const char *state = view->request->route->variant == BR_VIEW_HEALTH_STATE ? view->request->rest : "any";
    if (item == NULL) {
        view->is_last_known = !view->is_last_known;
        return;
    }
    /* Monitors ask for the few checks that fail. A passing item has none, and need not be decoded. */
    enum bruit_health worst = br_catalog_health_in(&view->snapshot, item, false);
    if (worst == BRUIT_HEALTH_PASSING && strcmp(state, "any") != 0 && strcmp(state, "passing") != 0)
        return;
    for (uint16_t i = 0, count = decode_item(view, item)->check_count; i < count; i++)
        if (strcmp(state, "any") == 0 ||
            strcmp(state, bruit_health_text(make_row(view, item, i, view->is_last_known).check->health)) == 0)
            (void)offer_row(view, item, i); /* end_selection() counts them */
}

static void begin_node_checks(struct view *view, const struct br_catalog *catalog)
{
    const struct br_catalog_node *node = find_node(catalog, view->request->rest);
    if (node != NULL)
        add_node_checks(view, node, br_consul_allows_stale(view->request) && find_cut_service(node) != NULL);
}

/* Some load balancers take their healthy instances from the states "any" and "passing". */
static void begin_state(struct view *view, const struct br_catalog *catalog)
{
    const char *state = view->request->rest;
    bool heeds_cut =
        strcmp(state, "any") == 0 || strcmp(state, "passing") == 0 || br_consul_allows_stale(view->request);
    for (size_t i = 0; i < catalog->node_count; i++) {
        const char *service = heeds_cut ? find_cut_service(catalog->nodes[i]) : NULL;
        if (service != NULL && !allows_last_known(view, service))
            return;
        add_node_checks(view, catalog->nodes[i], service != NULL);
    }
}

static const struct {
    void (*begin)(struct view *view, const struct br_catalog *catalog);
    void (*visit)(struct view *view, const struct br_catalog_instance *item);
    void (*end)(struct view *view);
    const struct br_field *schema; /* of the rows that ?filter sees */
    const char *argument;          /* what the end of the path names */
} views[] = {
    [BR_VIEW_SERVICES] = {begin_services, visit_tags, end_listing, br_schema_catalog_entry, NULL},
    [BR_VIEW_SERVICE] = {begin_instances, visit_instance, end_selection, br_schema_catalog_entry, "service name"},
    [BR_VIEW_NODES] = {begin_nodes, visit_node, end_selection, br_schema_node, NULL},
    [BR_VIEW_NODE] = {begin_node, visit_node_service, end_listing, br_schema_service, "node name"},
    [BR_VIEW_NODE_SERVICES] = {begin_node, visit_node_service, end_listing, br_schema_service, "node name"},
    [BR_VIEW_HEALTH_SERVICE] = {begin_health, visit_instance, end_health, br_schema_health_entry, "service name"},
    [BR_VIEW_HEALTH_CHECKS] = {begin_service, visit_checks, end_selection, br_schema_check, "service name"},
    [BR_VIEW_HEALTH_NODE] = {begin_node_checks, visit_checks, end_selection, br_schema_check, "node name"},
    [BR_VIEW_HEALTH_STATE] = {begin_state, visit_checks, end_selection, br_schema_check, "check state"},
    [BR_VIEW_NEAREST] = {begin_health, visit_healthy, end_health, br_schema_health_entry, NULL},
    [BR_VIEW_EMPTY] = {NULL, NULL, end_selection, br_schema_health_entry, NULL},
};

static uint64_t index_of_view(const struct br_catalog *catalog, unsigned view, const char *name)
{
    const struct br_catalog_service *service = br_catalog_find_service(catalog, name);
    const struct br_catalog_node *node = find_node(catalog, name);
    switch (view) {
    case BR_VIEW_SERVICES: /* ?node-meta and ?filter also look at the nodes */
        return catalog->services_index > catalog->nodes_index ? catalog->services_index : catalog->nodes_index;
    case BR_VIEW_SERVICE: return service == NULL ? catalog->absent_index : service->catalog_index;
    case BR_VIEW_NODES: return catalog->nodes_index;
    case BR_VIEW_NODE:
    case BR_VIEW_NODE_SERVICES: return node == NULL ? catalog->absent_index : node->catalog_index;
    case BR_VIEW_NEAREST:
    case BR_VIEW_HEALTH_SERVICE:
    case BR_VIEW_HEALTH_CHECKS: return service == NULL ? catalog->absent_index : service->health_index;
    case BR_VIEW_HEALTH_NODE: return node == NULL ? catalog->absent_index : node->health_index;
    case BR_VIEW_HEALTH_STATE: return catalog->checks_index;
    default: return 1;
    }
}

/* The catalogue reports names, so a view of a node by its ID follows every change. */
static bool is_about_one_name(unsigned view, const char *name)
{
    if (view == BR_VIEW_NODE || view == BR_VIEW_NODE_SERVICES || view == BR_VIEW_HEALTH_NODE)
        return strlen(name) != sizeof((struct br_catalog_node *)NULL)->id - 1;
    return view != BR_VIEW_SERVICES && view != BR_VIEW_NODES && view != BR_VIEW_HEALTH_STATE;
}

static void update_view_mark(const struct br_http_request *request, struct br_source_mark *mark)
{
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    /* Gateways such as APISIX read all instances again when the index of the plain list of services moves. */
    mark->is_signal = request->route->variant == BR_VIEW_SERVICES && br_http_param(request, "filter") == NULL &&
                      br_http_param(request, "node-meta") == NULL;
    mark->drifts = request->route->variant == BR_VIEW_NEAREST;
    mark->index =
        mark->is_signal ? catalog->services_index : index_of_view(catalog, request->route->variant, SUBJECT(request));
    if (is_about_one_name(request->route->variant, request->rest))
        mark->subject = (struct br_source_subject){.size = strlen(SUBJECT(request)), .is_exact = true};
    BR_ASSERT(mark->index > 0);
}

/* Returns false after it has answered that the agent lacks instances. */
static bool admit_view(struct br_http_request *request)
{
    if (request->route->variant == BR_VIEW_NODES || request->route->variant == BR_VIEW_EMPTY)
        return true;
    return br_consul_pass_gate(request, BRUIT_READ_SERVICES, BR_GATE_NO_NAME, 0);
}

/* Returns NULL without memory. The request may have an error afterwards. */
static struct view *open_view(struct br_http_request *request)
{
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    struct view *view = malloc(sizeof *view);
    if (view == NULL)
        return NULL;
    *view = (struct view){.request = request,
                          .doubt = br_gate_why(request->agent, BRUIT_READ_SERVICES, BR_GATE_NO_NAME, BRUIT_READ_EMPTY),
                          .schema = views[request->route->variant].schema};
    br_catalog_open_snapshot(catalog, &view->snapshot);
    if (admit_view(request) && br_consul_begin_filter(request, view->schema, &view->filter) &&
        views[request->route->variant].begin != NULL)
        views[request->route->variant].begin(view, catalog);
    return view;
}

static void free_view(void *work)
{
    struct view *view = work;
    br_catalog_close_snapshot(&view->snapshot);
    br_filter_free(view->filter);
    br_blob_release(&view->items);
    br_blob_release(&view->rows);
    free((void *)view->service.tags);
    free(view);
}

/* Instances and their nodes lie all over the heap, and most visits read little else. A mark has no node. */
static inline
    __attribute__((always_inline)) /* or GCC drops the call, which seems to have no effect */
    void
    prefetch_items(const struct br_catalog_instance *const *next, size_t count)
{
    if (count <= 2 * PREFETCH_COUNT)
        return;
    __builtin_prefetch(next[2 * PREFETCH_COUNT]);
    if (next[PREFETCH_COUNT] == NULL)
        return;
    __builtin_prefetch(&next[PREFETCH_COUNT]->checks_index);
    __builtin_prefetch(&next[PREFETCH_COUNT]->node->modify_index);
    __builtin_prefetch(&next[PREFETCH_COUNT]->node->health);
}

/* Visits one item, or writes one row. Returns false if nothing is left. */
static bool advance_view(struct view *view)
{
    const struct br_catalog_instance *const *items = (void *)view->items.data;
    const struct br_ranked_row *rows = (void *)view->rows.data;
    unsigned variant = view->request->route->variant;
    if (view->visited_count < view->items.size / sizeof(void *)) {
        prefetch_items(items + view->visited_count, view->items.size / sizeof(void *) - view->visited_count);
        views[variant].visit(view, items[view->visited_count++]);
    } else if (!view->has_ended) {
        view->has_ended = true;
        views[variant].end(view);
    } else if (view->written_count < view->rows.size / sizeof *rows) {
        write_row(view, &rows[view->written_count++]);
    } else {
        return false;
    }
    return true;
}

/* Returns false if more steps must follow. */
static bool take_step(struct view *view)
{
    const struct br_http_request *request = view->request;
    size_t size_max = request->json.out.size + STEP_SIZE_MAX;
    for (unsigned count = 1; request->status == 200 && advance_view(view); count++)
        if (request->status == 200 && (count >= STEP_COUNT_MAX || request->json.out.size >= size_max))
            return false;
    return true;
}

static bool step_view(struct br_http_request *request, struct br_source_mark *mark, void **work)
{
    (void)mark;
    struct br_decoded_service space;
    struct view *view = *work = *work != NULL ? *work : open_view(request);
    if (view == NULL || view->snapshot.is_lost) {
        request->json.out.failed = true;
        return true;
    }
    view->request = request;
    view->space = &space;
    bool is_complete = take_step(view);
    view->space = NULL;
    view->decoded = NULL;
    if (!is_complete)
        return false;
    request->json.out.failed |= view->items.failed || view->rows.failed;
    br_consul_end_filter(request, view->filter);
    view->filter = NULL;
    return true;
}

/* The server has let such a path pass while the agent was not synced. A watch of the agent follows no redirect. */
static bool is_misspelt(const struct br_http_request *request)
{
    return br_http_has_unclean_path(request) && !br_http_is_local(request) && !br_consul_names_catalogued(request);
}

/* Drops the scopes that cannot change this view, so that clients with different tokens still share its answer. */
static void narrow_writable_services(struct br_http_request *request)
{
    unsigned variant = request->route->variant;
    if (variant == BR_VIEW_HEALTH_SERVICE || variant == BR_VIEW_HEALTH_CHECKS || variant == BR_VIEW_NEAREST)
        br_writable_narrow(&request->writable_services, SUBJECT(request));
    else if (variant != BR_VIEW_HEALTH_NODE && variant != BR_VIEW_HEALTH_STATE)
        request->writable_services.size = 0;
}

void br_consul_get_view(struct br_http_request *request)
{
    static const struct br_source source = {.update_mark = update_view_mark, .step = step_view, .free_work = free_view};
    BR_ASSERT(request->route->variant <= BR_VIEW_EMPTY);
    const char *argument = views[request->route->variant].argument;
    if (argument != NULL && request->rest[0] == 0) {
        br_http_fail(request, 400, "Missing %s", argument);
        return;
    }
    if (request->route->variant != BR_VIEW_EMPTY && !br_gate_http(request))
        return;
    if (!admit_view(request) || (!br_agent_prepare_catalog(request->agent) && br_http_retry_soon(request)))
        return;
    narrow_writable_services(request);
    if (is_misspelt(request))
        br_http_redirect_to_clean_path(request);
    else
        br_consul_query(request, &source);
}

void br_consul_execute_query(struct br_http_request *request)
{
    const char *verb = strrchr(request->rest, '/');
    const char *text = br_http_param(request, "connect");
    bool wants_mesh = false;
    if (text != NULL && text[0] != 0 && !br_consul_read_flag(request, "connect", &wants_mesh))
        return;
    if (wants_mesh)
        br_consul_refuse(request, BR_LACKS_MESH);
    else if (verb != NULL && strcmp(verb, "/execute") == 0)
        br_consul_get_view(request);
    else
        br_consul_refuse(request, BR_LACKS_PREPARED_QUERIES);
}
