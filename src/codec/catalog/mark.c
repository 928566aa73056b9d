/* The keys and values of marks; see mark.h. */
#include "codec/catalog/mark.h"

#define MARK_VERSION 1

static const char *mark_text(const char *text)
{
    return text != NULL ? text : "";
}

const char *br_mark_key(const struct br_mark *mark, char out[BR_KV_KEY_MAX + 2])
{
    bool is_of_tag = mark_text(mark->tag)[0] != 0;
    size_t size = br_key_append(out, 0, is_of_tag ? BR_MARK_TAGS : BR_MARK_NODES);
    if (!is_of_tag)
        size = br_key_append(out, br_key_append_part(out, size, mark_text(mark->node), true), "/");
    (void)br_key_append(out, size, is_of_tag ? mark->tag : mark_text(mark->id));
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
