/* What operators are told of marks; see report.h. */
#include "agent/maintenance/report.h"

#include "agent/common/host.h"
#include "text/word.h"

#include <inttypes.h>

/* So many members, holds and old marks are named, and the others only counted. */
#define REPORTED_MAX 10

#define DAY_MS (UINT64_C(24) * 3600 * 1000)

void br_marks_write_list(struct br_agent *agent, struct br_blob *out)
{
    struct br_mark mark;
    size_t start = br_rpc_begin(out, "Marks"), count = 0;
    br_agent_set_wall_time(agent, br_agent_now(agent)); /* else an idle engine counts `ttl` from its last input */
    for (struct bruit_kv_entry entry = {0}; br_marks_next(agent->engine, BR_MARK_PREFIX, &entry, &mark); count++) {
        br_pack_map(out, NULL, 8);
        br_pack_string(out, "By", mark.by);
        br_pack_string(out, "ID", mark.id);
        br_pack_string(out, "Node", mark.node);
        br_pack_string(out, "Reason", mark.reason);
        br_pack_string(out, "Service", mark.service);
        br_pack_uint(out, "TTL", entry.lifetime == BRUIT_KV_EXPIRES ? entry.ttl : 0);
        br_pack_string(out, "Tag", mark.tag);
        br_pack_uint(out, "Time", mark.set_ms);
    }
    br_rpc_end_counted_array(out, start, count);
}

/* A Serf agent serves no services, so it has nothing to apply. */
static bool is_lagging(const struct bruit_engine *engine, const struct bruit_status_member *member)
{
    bruit_node node = bruit_member_find(engine, member->name);
    return member->status == BRUIT_STATUS_ALIVE && bruit_member_has_trait(engine, node, BRUIT_TRAIT_MORE_TRAITS) &&
           !bruit_member_has_trait(engine, node, BRUIT_TRAIT_MARKS);
}

void br_marks_write_lagging(const struct br_agent *agent, struct br_blob *out)
{
    struct bruit_status_member member;
    size_t start = br_rpc_begin(out, "Lagging"), count = 0;
    bool knows_traits = strcmp(agent->options.detector, "heartbeat") != 0; /* heartbeats carry none of these */
    for (size_t position = 0; knows_traits && bruit_status_next(agent->engine, &position, &member);)
        if (is_lagging(agent->engine, &member) && count++ < REPORTED_MAX)
            br_pack_text(out, NULL, member.name);
    br_rpc_end_array(out, start);
    br_pack_uint(out, "LaggingCount", count);
}

/* ------------------------------------------------------------------ what holds a target out */

struct holds {
    const struct bruit_engine *engine;
    const struct br_mark *target;
    struct br_blob *out;
    size_t count;
};

/* A macro, so that the sentences which are only counted cost nothing. */
#define ADD_HOLD(holds, ...)                                        \
    do {                                                            \
        char sentence[2 * BR_WHY_MAX];                              \
        if ((holds)->count++ < REPORTED_MAX) {                      \
            (void)snprintf(sentence, sizeof sentence, __VA_ARGS__); \
            br_pack_string((holds)->out, NULL, sentence);           \
        }                                                           \
    } while (0)

static bool overlaps_on(const struct holds *holds, const struct br_mark *mark, const struct br_catalog_node *node)
{
    if (node == NULL || !br_target_has_node(holds->engine, holds->target, node) ||
        !br_target_has_node(holds->engine, mark, node))
        return false;
    const struct br_catalog_instance *instance = br_catalog_find_instance(node, mark->id);
    return mark->id[0] == 0 || (instance != NULL && strcmp(br_instance_name(instance), mark->service) == 0 &&
                                (holds->target->id[0] == 0 || strcmp(holds->target->id, mark->id) == 0));
}

static bool overlaps(const struct holds *holds, const struct br_mark *mark, const struct br_catalog *catalog)
{
    const char *name = mark->node[0] != 0 ? mark->node : holds->target->node;
    if (holds->target->node[0] != 0 && !br_mark_is_about(holds->target, br_bytes_string(name), br_bytes(NULL, 0)))
        return false; /* spares the search */
    if (name[0] != 0)
        return overlaps_on(holds, mark, br_catalog_find_node(catalog, name));
    for (size_t i = 0; i < catalog->node_count; i++)
        if (overlaps_on(holds, mark, catalog->nodes[i]))
            return true;
    return false;
}

/* `id` is that of the checks' service, or empty. The check of a mark is told with that mark. */
static void add_critical_checks(struct holds *holds, const struct br_catalog_node *host, const char *id,
                                const struct bruit_check *checks, size_t count)
{
    const char *node = host->name;
    for (size_t i = 0; i < count; i++) {
        if (checks[i].health != BRUIT_HEALTH_CRITICAL || br_is_check_of_mark(&checks[i]))
            continue;
        if (strcmp(checks[i].type, "maintenance") == 0 && !host->is_external)
            ADD_HOLD(holds, "%.200s has its own maintenance: run \"bruit maintenance -disable%s%.200s\" there",
                     ESCAPED_TEXT(node), id[0] != 0 ? " -service=" : "", ESCAPED_TEXT(id));
        else if (strcmp(checks[i].id, BR_CHECK_SERF) == 0)
            ADD_HOLD(holds, "%.200s has failed, or is out of reach", ESCAPED_TEXT(node));
        else
            ADD_HOLD(holds, "the check %.200s on %.200s is critical", ESCAPED_TEXT(checks[i].id), ESCAPED_TEXT(node));
    }
}

static void add_checks_of_node(struct holds *holds, const struct br_catalog_node *node)
{
    struct br_decoded_service space;
    add_critical_checks(holds, node, "", node->checks, node->check_count);
    for (size_t i = 0; i < node->instance_count; i++) {
        const struct br_catalog_instance *instance = node->instances[i];
        if (instance->own_health != BRUIT_HEALTH_CRITICAL ||
            (holds->target->id[0] != 0 && strcmp(holds->target->id, br_instance_id(instance)) != 0))
            continue;
        const struct bruit_service *service = br_instance_decode(instance, &space);
        add_critical_checks(holds, node, service->id, service->checks, service->check_count);
    }
}

void br_marks_write_holds(struct br_agent *agent, const struct br_mark *target, struct br_blob *out)
{
    const struct br_catalog *catalog = br_agent_catalog(agent);
    struct holds holds = {.engine = agent->engine, .target = target, .out = out};
    struct br_mark mark;
    size_t start = br_rpc_begin(out, "Holds");
    for (struct bruit_kv_entry entry = {0}; br_marks_next(agent->engine, BR_MARK_PREFIX, &entry, &mark);)
        if (overlaps(&holds, &mark, catalog))
            ADD_HOLD(&holds, "%.200s has set a mark, which \"bruit maintenance -disable %s\" ends",
                     ESCAPED_TEXT(mark.by), BR_TARGET_FLAGS(&mark));
    size_t mark_count = holds.count;
    for (size_t i = 0; i < catalog->node_count; i++)
        if (br_target_has_node(agent->engine, target, catalog->nodes[i]))
            add_checks_of_node(&holds, catalog->nodes[i]);
    br_rpc_end_array(out, start);
    br_pack_uint(out, "HoldCount", holds.count);
    br_pack_uint(out, "MarkCount", mark_count);
}

/* ------------------------------------------------------------------ for the doctor */

void br_marks_write_stats(const struct br_agent *agent, struct br_blob *out)
{
    struct br_blob names = BR_BLOB_EMPTY;
    struct br_mark mark;
    uint64_t now_ms = br_wall_ms();
    size_t count = 0;
    for (struct bruit_kv_entry entry = {0}; br_marks_next(agent->engine, BR_MARK_PREFIX, &entry, &mark);)
        if (mark.set_ms < now_ms && now_ms - mark.set_ms > DAY_MS && count++ < REPORTED_MAX)
            br_blob_printf(&names, "%s%s (%" PRIu64 " h)", count > 1 ? ", " : "", BR_TARGET_FLAGS(&mark),
                           (now_ms - mark.set_ms) / (DAY_MS / 24));
    br_word_count_rest(&names, count, REPORTED_MAX);
    if (count > 0) {
        br_pack_map(out, "marks", 1);
        br_pack_text(out, "old", br_blob_bytes(&names));
    }
    br_blob_release(&names);
}
