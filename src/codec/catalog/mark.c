/* The keys and values of marks; see mark.h. */
#include "codec/catalog/mark.h"

#include "codec/serf.h"

#define MARK_VERSION 1

static const char *mark_text(const char *text)
{
    return text != NULL ? text : "";
}

const char *br_mark_key(const struct br_mark *mark, char out[BR_KV_KEY_MAX + 2])
{
    if (mark_text(mark->tag)[0] == 0)
        return br_external_key_below(BR_MARK_NODES, mark_text(mark->node), mark_text(mark->id),
                                     mark_text(mark->service), out);
    (void)br_key_append(out, br_key_append(out, 0, BR_MARK_TAGS), mark->tag);
    return out;
}

void br_mark_encode(struct br_writer *w, const struct br_mark *mark)
{
    const char *const texts[] = {mark->node, mark->id, mark->service, mark->tag, mark->by, mark->reason};
    br_write_u8(w, MARK_VERSION);
    br_write_u64(w, mark->set_ms);
    br_write_u64(w, mark->until_ms);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        br_write_bytes(w, br_bytes(mark_text(texts[i]), strlen(mark_text(texts[i])) + 1));
}

static const char *read_mark_text(struct br_reader *r, size_t size_max)
{
    struct bruit_bytes rest = br_reader_rest(r);
    const uint8_t *end = memchr(rest.data, 0, rest.size <= size_max ? rest.size : size_max + 1);
    if (end != NULL)
        return (const char *)br_read_bytes(r, (size_t)(end - rest.data) + 1).data;
    br_reader_fail(r);
    return "";
}

bool br_mark_decode(struct bruit_bytes key, struct bruit_bytes value, struct br_mark *out)
{
    struct br_reader r;
    br_reader_init(&r, value);
    uint8_t version = br_read_u8(&r);
    out->set_ms = br_read_u64(&r);
    out->until_ms = br_read_u64(&r);
    out->node = read_mark_text(&r, BRUIT_NAME_MAX);
    out->id = read_mark_text(&r, BRUIT_SERVICE_ID_MAX);
    out->service = read_mark_text(&r, BRUIT_SERVICE_ID_MAX);
    out->tag = read_mark_text(&r, BR_KV_KEY_MAX);
    out->by = read_mark_text(&r, BRUIT_NAME_MAX);
    out->reason = read_mark_text(&r, BR_MARK_REASON_MAX);
    bool has_one_target = out->node[0] != 0 ? out->tag[0] == 0 : strchr(out->tag, '=') != NULL && out->id[0] == 0;
    return !r.failed && version == MARK_VERSION && has_one_target && (out->id[0] == 0) == (out->service[0] == 0) &&
           key.size <= BR_KV_KEY_MAX && br_bytes_equal(key, br_bytes_string(BR_MARK_KEY(out)));
}

bool br_mark_parse_key(struct bruit_bytes key, struct br_mark_target *out)
{
    out->path.node[0] = out->path.service[0] = out->tag[0] = 0;
    if (key.size > BR_KV_KEY_MAX || !br_bytes_has_prefix(key, br_bytes_text(BR_MARK_TAGS)))
        return br_external_parse_key_below(BR_MARK_NODES, key, &out->path);
    size_t size = key.size - strlen(BR_MARK_TAGS);
    memcpy(out->tag, key.data + strlen(BR_MARK_TAGS), size);
    out->tag[size] = 0;
    return size > 0 && strlen(out->tag) == size;
}

bool br_mark_is_about(const struct br_mark *mark, struct bruit_bytes node, struct bruit_bytes meta)
{
    struct bruit_bytes wanted = br_bytes_string(mark_text(mark->tag));
    struct br_serf_tags tags;
    struct br_serf_tag tag;
    if (wanted.size == 0)
        return br_is_same_node(br_bytes_string(mark_text(mark->node)), node);
    for (br_serf_tags_open(&tags, meta); meta.size > 0 && br_serf_tags_next(&tags, &tag);)
        if (wanted.size == tag.key.size + 1 + tag.value.size && br_bytes_has_prefix(wanted, tag.key) &&
            wanted.data[tag.key.size] == '=' &&
            br_bytes_equal(br_bytes(wanted.data + tag.key.size + 1, tag.value.size), tag.value))
            return true;
    return false;
}

/* `texts` end with NULL. */
static const char *join_mark_texts(char *out, size_t capacity, const char *const *texts)
{
    struct br_writer w;
    br_writer_init(&w, (uint8_t *)out, capacity);
    for (; *texts != NULL; texts++)
        br_write_bytes(&w, br_bytes_string(*texts));
    br_write_u8(&w, 0);
    BR_ASSERT(!w.failed);
    return out;
}

void br_mark_apply(const struct br_mark *mark, struct br_mark_texts *texts, struct bruit_check *checks, uint16_t *count)
{
    bool is_of_node = mark->id[0] == 0;
    const char *const id[] = {is_of_node ? BR_CHECK_NODE_MAINTENANCE : BR_CHECK_SERVICE_MAINTENANCE, mark->id, NULL};
    const char *const output[] = {BR_MARK_OUTPUT, mark->by, mark->tag[0] != 0 ? BR_MARK_OUTPUT_TAG : "", mark->tag,
                                  NULL};
    uint16_t index = 0;
    (void)join_mark_texts(texts->id, sizeof texts->id, id);
    /* The longest list could not be encoded again, once the agent has added serfHealth to it. */
    *count = *count < BRUIT_SERVICE_ITEMS_MAX - 2 ? *count : BRUIT_SERVICE_ITEMS_MAX - 2;
    while (index < *count && strcmp(checks[index].id, texts->id) != 0)
        index++;
    if (index == *count)
        ++*count;
    else if (checks[index].health == BRUIT_HEALTH_CRITICAL)
        return;
    checks[index] = (struct bruit_check){.id = texts->id,
                                         .name = is_of_node ? "Node Maintenance Mode" : "Service Maintenance Mode",
                                         .type = "maintenance",
                                         .interval = "",
                                         .timeout = "",
                                         .notes = mark->reason[0] != 0 ? mark->reason : "No reason was given",
                                         .output = join_mark_texts(texts->output, sizeof texts->output, output),
                                         .health = BRUIT_HEALTH_CRITICAL};
}
