/*
 * Finds the marks of maintenance that apply to a node or an instance, and the members that a changed mark concerns.
 *
 * Each reader applies marks by itself, so a mark holds whatever its member does. We keep no copy of them: a reader asks
 * the store, unless br_service_catalog_keys() says that it has no mark of that kind.
 */
#include "codec/serf.h"
#include "module/service/core.h"

uint8_t br_service_catalog_keys(struct br_services *services)
{
    static const char *const prefixes[] = {BR_MARK_NODES, BR_MARK_TAGS, BR_KV_EXTERNAL}; /* as the bits */
    if (BR_LIKELY(!(services->catalog_keys & BR_KEYS_CHANGED)))
        return services->catalog_keys;
    services->catalog_keys = 0;
    for (unsigned i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (br_kv_next_shown(services->kv, br_bytes_string(prefixes[i]), br_bytes(NULL, 0)).size > 0)
            services->catalog_keys |= (uint8_t)(1u << i);
    return services->catalog_keys;
}

static bool read_mark_at(const struct br_services *services, struct bruit_bytes key, struct br_mark *out)
{
    struct bruit_bytes value = br_kv_shown_value(services->kv, key);
    return value.size > 0 && br_mark_decode(key, value, out);
}

static bool read_tag_mark(const struct br_services *services, const struct br_serf_tag *tag, struct br_mark *out)
{
    uint8_t key[BR_KV_KEY_MAX];
    struct br_writer w;
    br_writer_init(&w, key, sizeof key);
    br_write_bytes(&w, br_bytes_text(BR_MARK_TAGS));
    br_write_bytes(&w, tag->key);
    br_write_u8(&w, '=');
    br_write_bytes(&w, tag->value);
    return !w.failed && read_mark_at(services, br_writer_bytes(&w), out);
}

bool br_service_find_mark(struct br_services *services, struct bruit_bytes node, struct bruit_bytes meta,
                          const struct bruit_service *service, struct br_mark *out)
{
    char name[BRUIT_NAME_MAX + 1], key[BR_KV_KEY_MAX + 2];
    struct br_mark own = {.node = name, .id = service->id, .service = service->id[0] != 0 ? service->name : ""};
    struct br_serf_tags tags;
    struct br_serf_tag tag;
    uint8_t kinds = br_service_catalog_keys(services);
    if (kinds & BR_KEYS_NODE_MARKS && br_service_name_text(node, name) &&
        read_mark_at(services, br_bytes_string(br_mark_key(&own, key)), out))
        return true;
    if (service->id[0] != 0 || meta.size == 0 || !(kinds & BR_KEYS_TAG_MARKS))
        return false;
    for (br_serf_tags_open(&tags, meta); br_serf_tags_next(&tags, &tag);)
        if (read_tag_mark(services, &tag, out))
            return true;
    return false;
}

/* The key has a node's name in lower case, so we go through all members. Marks change rarely. */
void br_service_follow_mark(struct br_services *services, struct bruit_bytes key)
{
    struct br_mark_target target;
    struct bruit_status_member member;
    if (!br_mark_parse_key(key, &target))
        return;
    struct br_mark mark = {.node = target.path.node, .tag = target.tag};
    for (size_t position = 0; bruit_status_next(bruit_host_engine(services->host), &position, &member);)
        if (br_mark_is_about(&mark, member.name, member.meta))
            br_service_note_record(services, member.name, br_bytes_string(target.path.service));
}
