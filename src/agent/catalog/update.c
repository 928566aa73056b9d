/* Reads members and external nodes from the engine, and brings the catalogue up to date; see catalog.h. */
#include "agent/catalog/edit.h"

#include "agent/catalog/external.h"
#include "agent/catalog/sorted.h"
#include "base/check.h"

#include <stdio.h>

static bool find_listed_member(const struct bruit_engine *engine, struct bruit_bytes name,
                               struct bruit_status_member *out)
{
    return bruit_status_find(engine, name, out) == 0 && out->status != BRUIT_STATUS_LEFT;
}

static int order_id(const void *id, const void *instance)
{
    return strcmp(id, br_instance_id(instance));
}

const struct br_catalog_instance *br_catalog_find_instance(const struct br_catalog_node *node, const char *id)
{
    return node == NULL ? NULL : br_sorted_find(node->instances, node->instance_count, order_id, id, NULL);
}

/* ------------------------------------------------------------------ external nodes */

static bool update_external_service(struct br_catalog *catalog, const struct bruit_engine *engine,
                                    struct br_catalog_node *node, const char *id, struct br_external_space *space)
{
    size_t index;
    const struct bruit_service *record = br_external_show(engine, node->name, id, space);
    bool is_listed = br_sorted_find(node->instances, node->instance_count, order_id, id, &index) != NULL;
    if (record != NULL)
        return br_catalog_set_instance(catalog, engine, node, index, record);
    if (is_listed)
        br_catalog_remove_instance(catalog, node, index);
    return true;
}

/* Sets `out` if the node exists and no member hides it, and `is_new` if it was none before. Reads no services. */
static bool update_bare_external(struct br_catalog *catalog, struct bruit_engine *engine, const char *name,
                                 struct br_catalog_node **out, bool *is_new)
{
    struct br_external_space space;
    size_t index;
    struct br_catalog_node *node =
        br_sorted_find(catalog->nodes, catalog->node_count, br_catalog_order_node_in_any_case, name, &index);
    if (node != NULL && !node->is_external)
        return true;
    const struct bruit_service *record = br_external_show(engine, name, "", &space);
    name = record == NULL ? "" : br_tagged_address(record->addresses, record->address_count, BR_TAG_NODE_NAME);
    *is_new = node == NULL || strcmp(node->name, name) != 0;
    if (node != NULL && *is_new)
        br_catalog_remove_node(catalog, index);
    if (record == NULL || (*is_new && (node = br_catalog_add_node(catalog, index, br_bytes_string(name))) == NULL))
        return record == NULL;
    node->is_external = true;
    catalog->alloc = br_service_alloc(engine);
    if (!br_catalog_set_external(catalog, node, record)) {
        if (*is_new)
            br_catalog_remove_node(catalog, index);
        return false;
    }
    *out = node;
    return true;
}

/* Reads the node and its service `id`; "" is none and NULL is all. A member of this name, in any case, hides it. */
static bool update_external(struct br_catalog *catalog, struct bruit_engine *engine, const char *name, const char *id)
{
    struct br_external_space space;
    struct br_external_path path;
    struct br_catalog_node *node = NULL;
    bool is_new = false, is_complete = update_bare_external(catalog, engine, name, &node, &is_new);
    if (node == NULL)
        return is_complete;
    if (id != NULL && !is_new)
        return id[0] == 0 || update_external_service(catalog, engine, node, id, &space);
    for (size_t i = node->instance_count; i-- > 0;)
        if (br_external_read(engine, node->name, br_instance_id(node->instances[i]), &space) == NULL)
            br_catalog_remove_instance(catalog, node, i);
    const char *prefix = BR_EXTERNAL_KEY(node->name, NULL, NULL);
    for (struct bruit_kv_entry entry = {0}; br_external_next(engine, prefix, &entry, &path);)
        if (path.service[0] != 0 && path.check[0] == 0)
            is_complete &= update_external_service(catalog, engine, node, path.service, &space);
    return is_complete;
}

static bool update_all_external(struct br_catalog *catalog, struct bruit_engine *engine)
{
    struct br_external_path path;
    bool is_complete = true;
    for (size_t i = catalog->node_count; i-- > 0;)
        if (catalog->nodes[i]->is_external)
            is_complete &= update_external(catalog, engine, catalog->nodes[i]->name, "");
    br_external_clear_checks(catalog);
    for (struct bruit_kv_entry entry = {0}; br_external_next(engine, BR_KV_EXTERNAL, &entry, &path);)
        if (path.check[0] != 0)
            is_complete &= br_external_index_check(catalog, engine, &path);
        else if (path.service[0] == 0)
            is_complete &= update_external(catalog, engine, path.node, NULL);
    return is_complete;
}

bool br_catalog_update_external(struct br_catalog *catalog, struct bruit_engine *engine)
{
    struct bruit_kv_change change = {.cursor = catalog->kv_cursor};
    struct br_external_path path;
    bool is_complete = true;
    while (bruit_kv_next_change(engine, change.cursor, br_bytes_text(BR_KV_CATALOG), &change)) {
        if (change.is_gap)
            is_complete &= update_all_external(catalog, engine);
        else if (br_external_find_subject(change.key, &path))
            is_complete &= br_external_index_check(catalog, engine, &path) &&
                           update_external(catalog, engine, path.node, path.service);
    }
    catalog->kv_cursor = change.cursor;
    return is_complete;
}

void br_catalog_skip_external(struct br_catalog *catalog, struct bruit_engine *engine)
{
    struct bruit_kv_change change;
    (void)bruit_kv_next_change(engine, 0, br_bytes(NULL, 0), &change); /* a gap, with the newest cursor */
    catalog->kv_cursor = change.cursor;
}

/* The walk comes to each service of the node by itself, so a node with thousands of them takes many steps. */
static bool add_external_record(struct br_catalog *catalog, struct bruit_engine *engine,
                                const struct br_external_path *path)
{
    struct br_external_space space;
    if (path->check[0] != 0)
        return br_external_index_check(catalog, engine, path);
    struct br_catalog_node *node =
        br_sorted_find(catalog->nodes, catalog->node_count, br_catalog_order_node_in_any_case, path->node, NULL);
    if (node == NULL && !update_bare_external(catalog, engine, path->node, &node, &(bool){false}))
        return false;
    return node == NULL || !node->is_external || path->service[0] == 0 ||
           update_external_service(catalog, engine, node, path->service, &space);
}

bool br_catalog_add_external(struct br_catalog *catalog, struct bruit_engine *engine, char after[BR_KV_KEY_MAX + 1],
                             size_t count_max)
{
    struct bruit_kv_entry entry = {.key = br_bytes_string(after)};
    struct br_external_path path;
    bool is_complete = true;
    BR_ASSERT(count_max > 0);
    for (; count_max > 0 && br_external_next(engine, BR_KV_EXTERNAL, &entry, &path); count_max--)
        is_complete &= add_external_record(catalog, engine, &path);
    (void)snprintf(after, BR_KV_KEY_MAX + 1, "%.*s", count_max > 0 ? 0 : (int)entry.key.size, entry.key.data);
    return is_complete;
}

/* ------------------------------------------------------------------ members */

/* An external node that the member has hidden takes its place. */
static bool remove_member_node(struct br_catalog *catalog, struct bruit_engine *engine, size_t index)
{
    char name[BRUIT_NAME_MAX + 1];
    (void)snprintf(name, sizeof name, "%s", catalog->nodes[index]->name);
    br_catalog_remove_node(catalog, index);
    return update_external(catalog, engine, name, NULL);
}

/* Sets `out` if the member is a node, and `is_new` if it was none before. Reads no services. False: no memory. */
static bool update_bare_member(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes name,
                               struct br_catalog_node **out, bool *is_new)
{
    struct bruit_status_member member;
    char text[BRUIT_NAME_MAX + 1] = "";
    size_t index;
    if (name.size == 0 || name.size > BRUIT_NAME_MAX || memchr(name.data, 0, name.size) != NULL)
        return true; /* as a C string, the name would pass for that of another member */
    memcpy(text, name.data, name.size);
    struct br_catalog_node *node =
        br_sorted_find(catalog->nodes, catalog->node_count, br_catalog_order_node, text, &index);
    *is_new = node == NULL || node->is_external;
    if (!find_listed_member(engine, name, &member))
        return *is_new || remove_member_node(catalog, engine, index);
    const struct br_catalog_node *namesake = *is_new ? br_catalog_find_node(catalog, text) : NULL;
    if (namesake != NULL && namesake->is_external) {
        (void)br_sorted_find(catalog->nodes, catalog->node_count, br_catalog_order_node, namesake->name, &index);
        br_catalog_remove_node(catalog, index);
    }
    if (*is_new && (node = br_catalog_add_node(catalog, index, name)) == NULL)
        return false;
    catalog->alloc = br_service_alloc(engine);
    const struct bruit_instance *own = bruit_service_find(engine, name, "");
    if (!br_catalog_set_member(catalog, node, &member, bruit_service_presence(engine, name),
                               own != NULL ? own->service : NULL)) {
        if (node->own == NULL)
            br_catalog_remove_node(catalog, index);
        return false;
    }
    *out = node;
    return true;
}

bool br_catalog_update_part(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes name,
                            char after[BRUIT_SERVICE_ID_MAX + 1], size_t count_max)
{
    struct br_catalog_node *node = NULL;
    size_t index;
    BR_ASSERT(count_max > 0);
    bool is_new, is_complete = update_bare_member(catalog, engine, name, &node, &is_new);
    if (node == NULL) {
        after[0] = 0;
        return is_complete;
    }
    if (br_sorted_find(node->instances, node->instance_count, order_id, after, &index) != NULL)
        index++;
    if (after[0] == 0 && count_max == SIZE_MAX) /* all instances are read now, and set it again */
        node->follows_process = false;
    const struct bruit_instance *next = br_service_first_after(engine, name, after);
    for (after[0] = 0; next != NULL; next = bruit_service_next(engine, name, next)) {
        if (!br_catalog_set_instance(catalog, engine, node, index++, next->service))
            return false;
        if (--count_max == 0) {
            memcpy(after, next->service->id, strlen(next->service->id) + 1);
            return true;
        }
    }
    while (node->instance_count > index)
        br_catalog_remove_instance(catalog, node, node->instance_count - 1);
    return true;
}

static bool update_member(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes name)
{
    char after[BRUIT_SERVICE_ID_MAX + 1] = "";
    return br_catalog_update_part(catalog, engine, name, after, SIZE_MAX);
}

static bool update_members(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes member,
                           const char *id)
{
    struct bruit_status_member each;
    bool is_complete = true;
    if (member.size > 0)
        return br_catalog_update_record(catalog, engine, member, id);
    for (size_t i = catalog->node_count; i-- > 0;)
        if (!catalog->nodes[i]->is_external &&
            !find_listed_member(engine, br_bytes_string(catalog->nodes[i]->name), &each))
            is_complete &= remove_member_node(catalog, engine, i);
    for (size_t position = 0; bruit_status_next(engine, &position, &each);)
        is_complete &= br_catalog_update_record(catalog, engine, each.name, id);
    return is_complete;
}

bool br_catalog_update(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes member)
{
    return update_members(catalog, engine, member, NULL) && (member.size > 0 || update_all_external(catalog, engine));
}

bool br_catalog_update_state(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes member)
{
    return update_members(catalog, engine, member, "");
}

bool br_catalog_update_record(struct br_catalog *catalog, struct bruit_engine *engine, struct bruit_bytes member,
                              const char *id)
{
    struct br_catalog_node *node = NULL;
    size_t index;
    bool is_new = false, is_complete = update_bare_member(catalog, engine, member, &node, &is_new);
    /* The records of a member that was not listed are news, although the store has not changed. */
    if (node != NULL && (is_new || id == NULL || (id[0] == 0 && node->follows_process)))
        return update_member(catalog, engine, member);
    if (node == NULL || id[0] == 0)
        return is_complete;
    const struct bruit_instance *record = bruit_service_find(engine, member, id);
    bool is_listed = br_sorted_find(node->instances, node->instance_count, order_id, id, &index) != NULL;
    if (record != NULL)
        return br_catalog_set_instance(catalog, engine, node, index, record->service);
    if (is_listed)
        br_catalog_remove_instance(catalog, node, index);
    return true;
}
