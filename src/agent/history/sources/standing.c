/* Reads the standing of an instance or a node; see standing.h. */
#include "agent/history/sources/standing.h"

#include "agent/catalog/external.h"
#include "codec/catalog/mark.h"
#include "codec/catalog/result.h"
#include "module/service/core.h"

/* Empty if the key has no value. */
static struct bruit_bytes value_in_view(const struct br_store_view *view, const char *key)
{
    struct bruit_kv_entry entry;
    if (br_bytes_equal(br_bytes_string(key), view->key))
        return view->value->value;
    return bruit_kv_get(view->engine, br_bytes_string(key), 0, &entry) == 0 ? entry.value : br_bytes(NULL, 0);
}

/*
 * Moves `key`, which is empty at first, to the next key below `prefix` that may have a value in the view. Returns false
 * at the end.
 */
static bool next_in_view(const struct br_store_view *view, const char *prefix, char key[BR_KV_KEY_MAX + 1])
{
    struct bruit_kv_entry entry;
    struct bruit_bytes after = br_bytes_string(key), next = br_bytes(NULL, 0);
    if (bruit_kv_list(view->engine, br_bytes_string(prefix), after, &entry))
        next = entry.key;
    if (br_bytes_has_prefix(view->key, br_bytes_string(prefix)) && br_bytes_compare(view->key, after) > 0 &&
        (next.size == 0 || br_bytes_compare(view->key, next) < 0))
        next = view->key;
    /* A key with a zero byte would bring us back to its start. No record has one. */
    if (next.size == 0 || memchr(next.data, 0, next.size) != NULL)
        return false;
    memcpy(key, next.data, next.size);
    key[next.size] = 0;
    return true;
}

static void read_member_record(struct br_standing *out, const struct br_store_view *view,
                               const struct br_subject *subject)
{
    struct bruit_service *service = &out->decoded.service;
    struct br_service_key key;
    struct bruit_bytes record = view->value->value;
    br_service_key_make(&key, br_bytes_string(subject->node), subject->id);
    if (!br_bytes_equal(br_service_key_bytes(&key), view->key))
        record =
            br_service_record(bruit_engine_module(view->engine, &bruit_service_module), br_service_key_bytes(&key));
    else if (record.size > BR_SERVICE_HEAD_SIZE && record.data[0] == BR_SERVICE_VERSION)
        record = br_bytes(record.data + BR_SERVICE_HEAD_SIZE, record.size - BR_SERVICE_HEAD_SIZE);
    else
        record = br_bytes(NULL, 0);
    bool has_record = br_service_decode(record, service, out->decoded.lists) && strcmp(service->id, subject->id) == 0;
    out->exists = has_record || subject->id[0] == 0;
    out->service = has_record ? service : NULL;
    out->checks = has_record ? service->checks : NULL;
    out->check_count = has_record ? service->check_count : 0;
}

static void read_external_checks(struct br_standing *out, const struct br_store_view *view,
                                 const struct br_subject *subject)
{
    const char *prefix = BR_EXTERNAL_KEY(subject->node, subject->id, "");
    char key[BR_KV_KEY_MAX + 1] = "", result_key[BR_KV_KEY_MAX + 2];
    struct br_external_check record;
    out->checks = out->external_checks;
    while (out->check_count < BRUIT_SERVICE_ITEMS_MAX && next_in_view(view, prefix, key)) {
        if (strcmp(key, prefix) == 0 || !br_external_decode_check(value_in_view(view, key), &record))
            continue;
        (void)br_key_append(result_key, br_key_append(result_key, 0, BR_RESULT_PREFIX), key + strlen(BR_KV_EXTERNAL));
        br_result_apply(value_in_view(view, result_key), &record);
        out->external_checks[out->check_count++] = record.check;
    }
}

/* Readers list an external service only while its node has a record too. */
static void read_external_records(struct br_standing *out, const struct br_store_view *view,
                                  const struct br_subject *subject)
{
    struct bruit_service *service = &out->decoded.service;
    if (!br_external_decode(value_in_view(view, BR_EXTERNAL_KEY(subject->node, "", "")), "", service,
                            out->decoded.lists))
        return;
    const char *spelling = br_tagged_address(service->addresses, service->address_count, BR_TAG_NODE_NAME);
    if (strcasecmp(spelling, subject->node) != 0 ||
        !br_external_decode(value_in_view(view, BR_EXTERNAL_KEY(subject->node, subject->id, "")), subject->id, service,
                            out->decoded.lists))
        return;
    out->exists = true;
    out->node = spelling;
    out->service = service;
    read_external_checks(out, view, subject);
}

static bool read_mark(const struct br_store_view *view, const char *key, struct br_mark *mark)
{
    return br_mark_decode(br_bytes_string(key), value_in_view(view, key), mark);
}

static bool is_marked(const struct br_standing *standing, const struct br_store_view *view,
                      const struct br_subject *subject)
{
    struct bruit_status_member member;
    struct br_mark mark;
    char key[BR_KV_KEY_MAX + 1] = "";
    const char *name = subject->id[0] != 0 ? standing->service->name : "";
    struct br_mark own = {.node = subject->node, .id = subject->id, .service = name};
    if (read_mark(view, BR_MARK_KEY(&own), &mark))
        return true;
    if (subject->id[0] != 0 || bruit_status_find(view->engine, br_bytes_string(subject->node), &member) != 0)
        return false;
    while (next_in_view(view, BR_MARK_TAGS, key))
        if (read_mark(view, key, &mark) && br_mark_is_about(&mark, member.name, member.meta))
            return true;
    return false;
}

void br_standing_read(struct br_standing *out, const struct br_store_view *view, const struct br_subject *subject)
{
    memset(out, 0, offsetof(struct br_standing, decoded));
    out->node = subject->node;
    if (subject->is_external)
        read_external_records(out, view, subject);
    else
        read_member_record(out, view, subject);
    out->worst = br_worst_check(out->checks, out->check_count, "", &out->maintenance);
    out->is_marked = out->exists && is_marked(out, view, subject);
}

const char *br_standing_health(const struct br_standing *standing)
{
    if (!standing->exists)
        return "";
    return br_health_word(standing->is_marked || standing->maintenance != NULL, standing->worst);
}
