/* MessagePack for RPC answers; see write.h. */
#include "agent/rpc/write.h"

#include "agent/config/tags.h"
#include "base/check.h"
#include "codec/addr.h"
#include "codec/msgpack.h"
#include "text/digits.h"

/* The longest head of an array or map, as text/pack.c reserves it. */
#define HEAD_MAX 9

static size_t count_values(const struct br_blob *out, size_t start)
{
    struct br_reader r;
    size_t count = 0;
    if (out->failed || start == out->size)
        return 0;
    for (br_reader_init(&r, br_bytes(out->data + start, out->size - start)); br_reader_left(&r) > 0; count++)
        br_mp_skip(&r);
    BR_ASSERT(!r.failed);
    return count;
}

/* Inserts the head of a map or an array before the `count` values from `start` on. */
static void wrap_values(struct br_blob *out, size_t start, size_t count, bool is_map)
{
    uint8_t head[HEAD_MAX];
    size_t end = out->size;
    BR_ASSERT(start <= end);
    if (br_blob_reserve(out, HEAD_MAX) == NULL)
        return;
    BR_ASSERT_SLOW(count == count_values(out, start));
    BR_ASSERT(!is_map || count % 2 == 0);
    if (is_map)
        br_pack_map(out, NULL, count / 2);
    else
        br_pack_array(out, NULL, count);
    size_t head_size = out->size - end;
    memcpy(head, out->data + end, head_size);
    memmove(out->data + start + head_size, out->data + start, end - start);
    memcpy(out->data + start, head, head_size);
}

void br_rpc_end_map(struct br_blob *out, size_t start)
{
    wrap_values(out, start, count_values(out, start), true);
}

void br_rpc_end_array(struct br_blob *out, size_t start)
{
    wrap_values(out, start, count_values(out, start), false);
}

void br_rpc_end_counted_array(struct br_blob *out, size_t start, size_t count)
{
    wrap_values(out, start, count, false);
}

size_t br_rpc_begin(struct br_blob *out, const char *key)
{
    br_pack_text(out, NULL, br_bytes_string(key));
    return out->size;
}

void br_rpc_write_bytes(struct br_blob *out, const char *key, struct bruit_bytes bytes)
{
    br_pack_bin(out, key, bytes.size == 0 ? br_bytes_text("") : bytes);
}

void br_rpc_write_decimal(struct br_blob *out, const char *key, uint64_t number)
{
    br_pack_text(out, key, BR_DECIMAL(number));
}

void br_rpc_write_hex(struct br_blob *out, const char *key, uint64_t number)
{
    br_pack_text(out, key, BR_HEX64(number));
}

void br_rpc_write_tags(struct br_blob *out, const char *key, struct bruit_bytes meta)
{
    struct br_tag_set set;
    br_tag_set_read(&set, meta);
    br_pack_map(out, key, set.count);
    for (size_t i = 0; i < set.count; i++) {
        br_pack_text(out, NULL, set.tags[i].key);
        br_pack_text(out, NULL, set.tags[i].value);
    }
}

void br_rpc_write_payload(struct br_blob *out, struct bruit_bytes payload)
{
    br_pack_bin(out, "Payload", payload.size == 0 ? br_bytes(NULL, 0) : payload);
}

void br_rpc_write_header(struct br_blob *out, uint64_t seq, const char *error)
{
    br_pack_map(out, NULL, 2);
    br_pack_string(out, "Error", error);
    br_pack_uint(out, "Seq", seq);
}

void br_rpc_write_member(struct br_blob *out, const struct bruit_status_member *member)
{
    br_pack_map(out, NULL, 11);
    /* Like Go's net.IP, a mapped IPv4 address keeps its 16 bytes. */
    br_rpc_write_bytes(out, "Addr", br_addr_ip(&member->addr));
    br_pack_uint(out, "DelegateCur", member->versions[5]);
    br_pack_uint(out, "DelegateMax", member->versions[4]);
    br_pack_uint(out, "DelegateMin", member->versions[3]);
    br_pack_text(out, "Name", member->name);
    br_pack_uint(out, "Port", member->addr.port);
    br_pack_uint(out, "ProtocolCur", member->versions[2]);
    br_pack_uint(out, "ProtocolMax", member->versions[1]);
    br_pack_uint(out, "ProtocolMin", member->versions[0]);
    br_pack_string(out, "Status", bruit_status_text(member->status));
    br_rpc_write_tags(out, "Tags", member->meta);
}
