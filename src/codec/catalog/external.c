/* The keys and values of external nodes; see external.h. */
#include "codec/catalog/external.h"

size_t br_key_append(char key[BR_KV_KEY_MAX + 2], size_t size, const char *text)
{
    size_t count = strlen(text), room = BR_KV_KEY_MAX + 1 - size;
    BR_ASSERT(size <= BR_KV_KEY_MAX + 1);
    count = count < room ? count : room;
    memcpy(key + size, text, count);
    key[size + count] = 0;
    return size + count;
}

static uint8_t node_byte(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte - 'A' + 'a') : byte;
}

bool br_is_same_node(struct bruit_bytes a, struct bruit_bytes b)
{
    size_t i = 0;
    while (a.size == b.size && i < a.size && node_byte(a.data[i]) == node_byte(b.data[i]))
        i++;
    return a.size == b.size && i == a.size;
}

/* A *part* is escaped, and that of a node is in lower case. */
static size_t append_key_part(char key[BR_KV_KEY_MAX + 2], size_t size, const char *text, bool is_node)
{
    for (; *text != 0 && size <= BR_KV_KEY_MAX; text++) {
        if (*text == '/' || *text == '%')
            size = br_key_append(key, size, *text == '/' ? "%2F" : "%25");
        else
            key[size++] = (char)(is_node ? node_byte((uint8_t)*text) : (uint8_t)*text);
    }
    key[size] = 0;
    return size;
}

/* Unescapes one part, and skips its slash. It reports no error, so rebuild the key and compare. */
static void read_key_part(struct br_reader *r, char *out, size_t capacity)
{
    size_t size = 0;
    for (uint8_t byte; (byte = br_read_u8(r)) != 0 && byte != '/' && size < capacity - 1;) {
        bool is_slash = byte == '%' && br_bytes_equal(br_read_bytes(r, 2), br_bytes_text("2F"));
        out[size++] = (char)(is_slash ? '/' : byte);
    }
    out[size] = 0;
}

const char *br_external_key_below(const char *prefix, const char *node, const char *service, const char *check,
                                  char out[BR_KV_KEY_MAX + 2])
{
    const char *const parts[] = {node, service, check};
    size_t size = br_key_append(out, 0, prefix);
    BR_ASSERT(node != NULL);
    for (size_t i = 0; i < 3 && parts[i] != NULL; i++)
        size = br_key_append(out, append_key_part(out, size, parts[i], i == 0), i < 2 ? "/" : "");
    return out;
}

const char *br_external_key(const char *node, const char *service, const char *check, char out[BR_KV_KEY_MAX + 2])
{
    return br_external_key_below(BR_KV_EXTERNAL, node, service, check, out);
}

bool br_external_parse_key_below(const char *prefix, struct bruit_bytes key, struct br_external_path *out)
{
    struct br_reader r;
    char again[BR_KV_KEY_MAX + 2];
    br_reader_init(&r, key);
    if (!br_bytes_equal(br_read_bytes(&r, strlen(prefix)), br_bytes_string(prefix)))
        return false;
    read_key_part(&r, out->node, sizeof out->node);
    read_key_part(&r, out->service, sizeof out->service);
    read_key_part(&r, out->check, sizeof out->check);
    return out->node[0] != 0 &&
           br_bytes_equal(key,
                          br_bytes_string(br_external_key_below(prefix, out->node, out->service, out->check, again)));
}

bool br_external_parse_key(struct bruit_bytes key, struct br_external_path *out)
{
    return br_external_parse_key_below(BR_KV_EXTERNAL, key, out);
}

static bool decode_external_record(struct bruit_bytes value, struct bruit_service *out, void *lists)
{
    struct br_reader r;
    br_reader_init(&r, value);
    return value.size <= BR_EXTERNAL_RECORD_MAX && br_read_u8(&r) == BR_EXTERNAL_VERSION &&
           br_service_decode(br_reader_rest(&r), out, lists);
}

bool br_external_decode(struct bruit_bytes value, const char *id, struct bruit_service *out, void *lists)
{
    return decode_external_record(value, out, lists) && strcmp(out->id, id) == 0 && out->check_count == 0;
}

bool br_external_decode_check(struct bruit_bytes value, struct br_external_check *out)
{
    struct bruit_service record;
    _Alignas(void *) uint8_t lists[16 * sizeof *out]; /* room for what a later release may add */
    if (!decode_external_record(value, &record, NULL) || record.id[0] != 0 || record.check_count != 1 ||
        br_service_lists_size(&record) > sizeof lists || !decode_external_record(value, &record, lists))
        return false;
    out->check = record.checks[0];
    out->definition = record.address_count > 0 ? record.addresses[0] : (struct bruit_service_address){"", "", 0};
    return true;
}

const char *br_external_definition(struct bruit_bytes value)
{
    struct br_external_check record;
    return br_external_decode_check(value, &record) ? record.definition.address : "";
}

const char *br_tagged_address(const struct bruit_service_address *addresses, size_t count, const char *tag)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(addresses[i].tag, tag) == 0)
            return addresses[i].address;
    return "";
}
