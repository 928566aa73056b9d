/* MessagePack values in a blob; see pack.h. */
#include "text/pack.h"

#include "base/check.h"
#include "codec/msgpack.h"

/* The longest header or number: a type byte and 64 bits. */
#define HEADER_SIZE_MAX 9

#define FIXSTR 0xa0
#define FIXSTR_SIZE_MAX 31

/* Nearly all keys are a few letters. One pass over them is much faster than strlen() and memcpy(). */
static void pack_key(struct br_blob *out, const char *key)
{
    size_t size = 0;
    if (!out->failed && out->capacity - out->size > FIXSTR_SIZE_MAX) {
        uint8_t *place = out->data + out->size;
        for (; size < FIXSTR_SIZE_MAX && key[size] != 0; size++)
            place[1 + size] = (uint8_t)key[size];
        if (key[size] == 0) {
            place[0] = (uint8_t)(FIXSTR | size);
            out->size += 1 + size;
            return;
        }
    }
    struct br_writer w = br_blob_writer(out, HEADER_SIZE_MAX + strlen(key));
    br_mp_write_str8(&w, br_bytes_string(key));
    br_blob_written(out, &w);
}

/* Writes the key, and returns a writer with room for one value that has `size` bytes of content. */
static inline struct br_writer begin_value(struct br_blob *out, const char *key, size_t size)
{
    if (key != NULL)
        pack_key(out, key);
    return br_blob_writer(out, HEADER_SIZE_MAX + size);
}

void br_pack_map(struct br_blob *out, const char *key, size_t count)
{
    BR_ASSERT(count <= UINT32_MAX);
    struct br_writer w = begin_value(out, key, 0);
    br_mp_write_map(&w, (uint32_t)count);
    br_blob_written(out, &w);
}

void br_pack_array(struct br_blob *out, const char *key, size_t count)
{
    BR_ASSERT(count <= UINT32_MAX);
    struct br_writer w = begin_value(out, key, 0);
    br_mp_write_array(&w, (uint32_t)count);
    br_blob_written(out, &w);
}

void br_pack_nil(struct br_blob *out, const char *key)
{
    struct br_writer w = begin_value(out, key, 0);
    br_mp_write_nil(&w);
    br_blob_written(out, &w);
}

void br_pack_bool(struct br_blob *out, const char *key, bool value)
{
    struct br_writer w = begin_value(out, key, 0);
    br_mp_write_bool(&w, value);
    br_blob_written(out, &w);
}

void br_pack_uint(struct br_blob *out, const char *key, uint64_t value)
{
    struct br_writer w = begin_value(out, key, 0);
    br_mp_write_uint(&w, value);
    br_blob_written(out, &w);
}

void br_pack_int(struct br_blob *out, const char *key, int64_t value)
{
    struct br_writer w = begin_value(out, key, 0);
    br_mp_write_int(&w, value);
    br_blob_written(out, &w);
}

void br_pack_float(struct br_blob *out, const char *key, double value)
{
    struct br_writer w = begin_value(out, key, 0);
    br_mp_write_float(&w, value);
    br_blob_written(out, &w);
}

void br_pack_bin(struct br_blob *out, const char *key, struct bruit_bytes bytes)
{
    struct br_writer w = begin_value(out, key, bytes.size);
    br_mp_write_bin(&w, bytes);
    br_blob_written(out, &w);
}

void br_pack_text(struct br_blob *out, const char *key, struct bruit_bytes text)
{
    struct br_writer w = begin_value(out, key, text.size);
    br_mp_write_str8(&w, text);
    br_blob_written(out, &w);
}

void br_pack_string(struct br_blob *out, const char *key, const char *text)
{
    BR_ASSERT(text != NULL);
    br_pack_text(out, key, br_bytes_string(text));
}

void br_pack_strings(struct br_blob *out, const char *key, const char *const *texts, size_t count)
{
    br_pack_array(out, key, count);
    for (size_t i = 0; i < count; i++)
        br_pack_string(out, NULL, texts[i]);
}
