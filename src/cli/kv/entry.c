/* Entries of replicated state; see entry.h. */
#include "cli/kv/entry.h"

#include "agent/common/text.h"
#include "text/date.h"

/* Bytes of a value that a line of text shows. JSON has all of it. */
#define SHOWN_MAX 200

static const struct br_mp_field fields[] = {
    BR_MP_FIELD(struct br_kv_entry, actor, "Actor", BR_MP_U64, 0, 0),
    BR_MP_FIELD(struct br_kv_entry, count, "Count", BR_MP_U32, 1, 0),
    BR_MP_FIELD(struct br_kv_entry, counter, "Counter", BR_MP_U64, 2, 0),
    BR_MP_FIELD(struct br_kv_entry, key, "Key", BR_MP_BYTES, 3, 0),
    BR_MP_FIELD(struct br_kv_entry, lifetime, "Lifetime", BR_MP_BYTES, 4, 0),
    BR_MP_FIELD(struct br_kv_entry, owner, "Owner", BR_MP_BYTES, 5, 0),
    BR_MP_FIELD(struct br_kv_entry, size, "Size", BR_MP_U64, 6, 0),
    BR_MP_FIELD(struct br_kv_entry, stamp, "Stamp", BR_MP_U64, 7, 0),
    BR_MP_FIELD(struct br_kv_entry, ttl, "TTL", BR_MP_U64, 8, 0),
    BR_MP_FIELD(struct br_kv_entry, value, "Value", BR_MP_BYTES, 9, 0),
    BR_MP_FIELD(struct br_kv_entry, version, "Version", BR_MP_U64, 10, 0),
    BR_MP_FIELD(struct br_kv_entry, writer, "WriterName", BR_MP_BYTES, 11, 0),
};

struct br_kv_entry br_kv_entry_decode(struct br_reply item)
{
    struct br_kv_entry entry;
    BR_ASSERT(item.decoder != NULL);
    item.decoder->is_invalid |= br_mp_decode(item.encoded, fields, sizeof fields / sizeof fields[0], &entry) != 0;
    return entry;
}

static bool has_lifetime(const struct br_kv_entry *entry, const char *name)
{
    return br_bytes_equal(entry->lifetime, br_bytes_string(name));
}

void br_kv_quote_key(struct br_blob *out, struct bruit_bytes key)
{
    bool is_plain = br_is_utf8(key);
    for (size_t i = 0; i < key.size && is_plain; i++) {
        bool is_control = key.data[i] == 0x7f || (key.data[i] == 0xc2 && key.data[i + 1] < 0xa0); /* U+0080 on */
        is_plain = key.data[i] > ' ' && key.data[i] != '"' && !is_control;
    }
    if (is_plain)
        br_blob_add(out, key);
    else
        br_quote(out, key);
}

void br_kv_quote_value(struct br_blob *out, struct bruit_bytes value)
{
    br_quote(out, br_bytes(value.data, value.size > SHOWN_MAX ? SHOWN_MAX : value.size));
    if (value.size > SHOWN_MAX)
        br_blob_printf(out, "... (%zu bytes)", value.size);
}

void br_kv_entry_write_value(struct br_blob *out, const struct br_kv_entry *entry)
{
    br_blob_text(out, "  ");
    br_kv_quote_value(out, entry->value);
    if (entry->count > 1)
        br_blob_printf(out, "  one of %u values", entry->count);
}

void br_kv_entry_write_lifetime(struct br_blob *out, const struct br_kv_entry *entry)
{
    if (has_lifetime(entry, "expires")) {
        br_blob_printf(out, "  expires in %s", BR_DURATION_TEXT(entry->ttl - entry->ttl % BRUIT_MILLISECOND));
    } else if (has_lifetime(entry, "owned")) {
        br_blob_text(out, "  dies with ");
        br_kv_quote_key(out, entry->owner);
    }
}

const char *br_kv_format_stamp(uint64_t stamp, char out[BR_KV_STAMP_TEXT_MAX])
{
    const char *text = BR_UTC_TEXT("%Y-%m-%dT%H:%M:%S", stamp / BRUIT_SECOND);
    (void)snprintf(out, BR_KV_STAMP_TEXT_MAX, "%s.%03uZ", text, (unsigned)(stamp % BRUIT_SECOND / BRUIT_MILLISECOND));
    return out;
}

void br_kv_entry_write_json(struct br_json *json, const struct br_kv_entry *entry, bool has_value)
{
    char stamp[BR_KV_STAMP_TEXT_MAX];
    br_json_bytes(json, "key", entry->key);
    if (has_value)
        br_json_bytes(json, "value", entry->value);
    br_json_uint(json, "size", entry->size);
    br_json_printf(json, "version", BR_KV_JSON_HEX, entry->version);
    br_json_uint(json, "values", entry->count);
    br_json_string(json, "written", br_kv_format_stamp(entry->stamp, stamp));
    if (entry->writer.size > 0)
        br_json_bytes(json, "writer", entry->writer);
    br_json_printf(json, "actor", BR_KV_JSON_HEX, entry->actor);
    br_json_uint(json, "counter", entry->counter);
    br_json_text(json, "lifetime", entry->lifetime.size == 0 ? br_bytes_text("permanent") : entry->lifetime);
    if (has_lifetime(entry, "expires"))
        br_json_printf(json, "ttl_seconds", "%.3f", br_clock_seconds(entry->ttl));
    if (has_lifetime(entry, "owned"))
        br_json_bytes(json, "owner", entry->owner);
}
