/* What a mark covers; see target.h. */
#include "agent/maintenance/target.h"

#include "agent/core/gate.h"
#include "text/word.h"

#include <stdlib.h>
#include <strings.h>

/* A refusal names so many services. */
#define LAST_NAMES_MAX 3

bool br_marks_next(const struct bruit_engine *engine, const char *prefix, struct bruit_kv_entry *entry,
                   struct br_mark *out)
{
    while (bruit_kv_list(engine, br_bytes_string(prefix), entry->key, entry))
        if (br_mark_decode(entry->key, entry->value, out))
            return true;
    return false;
}

const char *br_target_flags(const struct br_mark *target, char out[BR_WHY_MAX])
{
    if (target->tag[0] != 0)
        (void)snprintf(out, BR_WHY_MAX, "-tag=%.400s", ESCAPED_TEXT(target->tag));
    else
        (void)snprintf(out, BR_WHY_MAX, "-node=%.200s%s%.200s", ESCAPED_TEXT(target->node),
                       target->id[0] != 0 ? " -service=" : "", ESCAPED_TEXT(target->id));
    return out;
}

bool br_target_has_node(const struct bruit_engine *engine, const struct br_mark *target,
                        const struct br_catalog_node *node)
{
    struct bruit_status_member member;
    struct bruit_bytes name = br_bytes_string(node->name);
    bool has_tags = target->tag[0] != 0 && !node->is_external && bruit_status_find(engine, name, &member) == 0;
    return br_mark_is_about(target, name, has_tags ? member.meta : br_bytes(NULL, 0));
}

/* ------------------------------------------------------------------ names that nobody has */

/* `nearest` may be NULL. An agent that may lack records says that instead. */
static const char *refuse_unknown(struct br_request *request, const char *what, const char *typed, const char *nearest,
                                  const char *command)
{
    const char *doubt = br_gate_why(request->agent, BRUIT_READ_SERVICES, BR_GATE_NO_NAME, BRUIT_READ_EMPTY);
    const char *start = br_rpc_error_text(BR_RPC_NOBODY_HAS);
    if (doubt != NULL)
        return doubt;
    if (nearest != NULL)
        return br_request_error(request, "%s%s '%s': did you mean '%s'?", start, what, ESCAPED_TEXT(typed),
                                ESCAPED_TEXT(nearest));
    return br_request_error(request, "%s%s '%s': see \"bruit %s\"", start, what, ESCAPED_TEXT(typed), command);
}

static const char *refuse_unknown_node(struct br_request *request, const struct br_catalog *catalog, const char *name)
{
    const char *nearest = NULL;
    unsigned best = br_word_reach(name);
    for (size_t i = 0; i < catalog->node_count; i++)
        if (br_word_is_nearer(name, catalog->nodes[i]->name, &best))
            nearest = catalog->nodes[i]->name;
    return refuse_unknown(request, "the name", name, nearest, "members");
}

/* People often type the name of the service for its ID. */
static const char *refuse_unknown_id(struct br_request *request, const struct br_catalog_node *node, const char *id)
{
    const char *nearest = NULL;
    unsigned best = br_word_reach(id);
    for (size_t i = 0; node != NULL && i < node->instance_count; i++)
        if (br_word_is_nearer(id, br_instance_id(node->instances[i]), &best) ||
            br_word_is_nearer(id, br_instance_name(node->instances[i]), &best))
            nearest = br_instance_id(node->instances[i]);
    return refuse_unknown(request, "a service on that node with the ID", id, nearest, "service show NAME");
}

const char *br_target_resolve(struct br_request *request, struct br_mark *target)
{
    const struct bruit_engine *engine = request->agent->engine;
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    if (target->tag[0] != 0) {
        for (size_t i = 0; i < catalog->node_count; i++)
            if (br_target_has_node(engine, target, catalog->nodes[i]))
                return NULL;
        return refuse_unknown(request, "the tag", target->tag, NULL, "members");
    }
    /* The catalogue lacks a member that has left. A mark keeps it out of rotation when it returns. */
    const struct br_catalog_node *node = br_catalog_find_node(catalog, target->node);
    if (node == NULL && bruit_status_find(engine, br_bytes_string(target->node), &(struct bruit_status_member){0}) != 0)
        return refuse_unknown_node(request, catalog, target->node);
    const struct br_catalog_instance *instance = br_catalog_find_instance(node, target->id);
    if (target->id[0] != 0 && instance == NULL)
        return refuse_unknown_id(request, node, target->id);
    target->node = node != NULL ? node->name : target->node;
    target->service = instance != NULL ? br_instance_name(instance) : "";
    return NULL;
}

/* ------------------------------------------------------------------ the last healthy instance */

static int compare_by_service(const void *a, const void *b)
{
    const struct br_catalog_service *first = br_instance_service(*(const struct br_catalog_instance *const *)a),
                                    *second = br_instance_service(*(const struct br_catalog_instance *const *)b);
    return first == second ? 0 : strcasecmp(first->name, second->name);
}

/* Appends a pointer to each instance of the target that is healthy, or was so before this agent lost touch with it. */
static void collect_healthy(struct br_agent *agent, const struct br_mark *target, struct br_blob *out)
{
    const struct br_catalog *catalog = br_agent_catalog(agent);
    for (size_t i = 0; i < catalog->node_count; i++) {
        const struct br_catalog_node *node = catalog->nodes[i];
        if (node->instance_count == 0 || !br_target_has_node(agent->engine, target, node))
            continue;
        for (size_t j = 0; j < node->instance_count; j++)
            if (node->instances[j]->last_health != BRUIT_HEALTH_CRITICAL &&
                (target->id[0] == 0 || strcmp(target->id, br_instance_id(node->instances[j])) == 0))
                br_blob_add(out, br_bytes(&node->instances[j], sizeof(void *)));
    }
}

/*
 * Do these `count` instances of one service include its last healthy one? A client that asks for ?passing takes no
 * instance with a warning, so such an instance does not stand in for one that passes.
 */
static bool are_last(const struct br_catalog_instance *const *instances, size_t count)
{
    uint32_t staying[BRUIT_HEALTH_CRITICAL + 1];
    bool takes_passing = false;
    memcpy(staying, br_instance_service(instances[0])->health_counts, sizeof staying);
    for (size_t i = 0; i < count; i++) {
        staying[instances[i]->health]--;
        takes_passing |= instances[i]->last_health == BRUIT_HEALTH_PASSING;
    }
    return staying[BRUIT_HEALTH_PASSING] == 0 && (takes_passing || staying[BRUIT_HEALTH_WARNING] == 0);
}

const char *br_target_spare_last(struct br_request *request, const struct br_mark *target)
{
    struct br_blob healthy = BR_BLOB_EMPTY, names = BR_BLOB_EMPTY;
    size_t last_count = 0;
    collect_healthy(request->agent, target, &healthy);
    const struct br_catalog_instance **instances = (void *)healthy.data;
    size_t count = healthy.size / sizeof(void *);
    if (count > 0)
        qsort((void *)instances, count, sizeof(void *), compare_by_service);
    for (size_t first = 0, end = 0; first < count; first = end) {
        const struct br_catalog_service *service = br_instance_service(instances[first]);
        while (end < count && br_instance_service(instances[end]) == service)
            end++;
        if (are_last(instances + first, end - first) && last_count++ < LAST_NAMES_MAX)
            br_blob_printf(&names, "%s'%.100s'", last_count > 1 ? ", " : "", ESCAPED_TEXT(service->name));
    }
    br_word_count_rest(&names, last_count, LAST_NAMES_MAX);
    const char *refusal = healthy.failed ? br_agent_strerror(BRUIT_ENOMEM) : NULL;
    if (last_count > 0)
        refusal = br_request_error(request, "%s%s: start another first, or add -force",
                                   br_rpc_error_text(BR_RPC_LAST_INSTANCE), br_blob_string(&names));
    br_blob_release(&healthy);
    br_blob_release(&names);
    return refusal;
}
