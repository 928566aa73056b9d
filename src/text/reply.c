/* The values in an agent's reply; see reply.h. */
#include "text/reply.h"

#include "base/check.h"

#include <stdlib.h>

/* Limits the memory for one list to some 200 MB. The longest real list has all values of all members. */
#define ITEMS_MAX (1u << 22)

struct br_decoded_list {
    struct br_decoded_list *next;
    struct br_reply items[];
};

void br_decoder_release(struct br_decoder *decoder)
{
    while (decoder->lists != NULL) {
        struct br_decoded_list *list = decoder->lists;
        decoder->lists = list->next;
        free(list);
    }
}

struct br_reply br_reply_field(struct br_reply reply, const char *key)
{
    BR_ASSERT(reply.decoder != NULL);
    if (key == NULL || reply.encoded.size == 0)
        return reply;
    enum br_mp_type type = br_reply_type(reply, NULL);
    reply.decoder->is_invalid |= type != BR_MP_MAP && type != BR_MP_NIL;
    (void)br_mp_find(reply.encoded, br_bytes_string(key), &reply.encoded); /* empty if it is missing */
    return reply;
}

enum br_mp_type br_reply_type(struct br_reply reply, const char *key)
{
    struct br_reader r;
    br_reader_init(&r, br_reply_field(reply, key).encoded);
    return br_mp_peek(&r);
}

/* Returns a reader for the field. A missing field reads as nil, which is the zero of every type. */
static struct br_reader field_reader(struct br_reply reply, const char *key)
{
    struct br_reader r;
    struct bruit_bytes encoded = br_reply_field(reply, key).encoded;
    br_reader_init(&r, encoded.size > 0 ? encoded : br_bytes_text("\xc0"));
    return r;
}

struct bruit_bytes br_reply_text(struct br_reply reply, const char *key)
{
    struct br_reader r = field_reader(reply, key);
    struct bruit_bytes text = br_mp_read_bytes(&r);
    reply.decoder->is_invalid |= r.failed;
    return text;
}

uint64_t br_reply_uint(struct br_reply reply, const char *key)
{
    struct br_reader r = field_reader(reply, key);
    uint64_t number = br_mp_read_uint(&r, UINT64_MAX);
    reply.decoder->is_invalid |= r.failed;
    return number;
}

int64_t br_reply_int(struct br_reply reply, const char *key)
{
    struct br_reader r = field_reader(reply, key);
    int64_t number = br_mp_read_int(&r, INT64_MIN, INT64_MAX);
    reply.decoder->is_invalid |= r.failed;
    return number;
}

double br_reply_double(struct br_reply reply, const char *key)
{
    struct br_reader r = field_reader(reply, key);
    double number = br_mp_read_float(&r);
    reply.decoder->is_invalid |= r.failed;
    return number;
}

bool br_reply_bool(struct br_reply reply, const char *key)
{
    struct br_reader r = field_reader(reply, key);
    bool value = br_mp_read_bool(&r);
    reply.decoder->is_invalid |= r.failed;
    return value;
}

bool br_reply_is(struct br_reply reply, const char *key, const char *text)
{
    return br_bytes_equal(br_reply_text(reply, key), br_bytes_string(text));
}

/* Splits the array or map at the reader into its values. The decoder owns the result. */
static struct br_replies split_container(struct br_decoder *decoder, struct br_reader r, bool is_map)
{
    uint32_t count = is_map ? br_mp_read_map(&r) : br_mp_read_array(&r);
    struct br_decoded_list *list = count > ITEMS_MAX ? NULL : calloc(1, sizeof *list + count * sizeof list->items[0]);
    if (list == NULL) {
        decoder->is_invalid = true;
        return (struct br_replies){.count = 0};
    }
    list->next = decoder->lists;
    decoder->lists = list;
    for (uint32_t i = 0; i < count; i++) {
        list->items[i].decoder = decoder;
        if (is_map)
            list->items[i].key = br_mp_read_bytes(&r);
        list->items[i].encoded = br_mp_read_raw(&r);
    }
    decoder->is_invalid |= r.failed;
    return (struct br_replies){list->items, r.failed ? 0 : count};
}

struct br_replies br_reply_list(struct br_reply reply, const char *key)
{
    struct br_reader r;
    br_reader_init(&r, br_reply_field(reply, key).encoded);
    return split_container(reply.decoder, r, false);
}

struct br_replies br_reply_pairs(struct br_reply reply, const char *key)
{
    return split_container(reply.decoder, field_reader(reply, key), true);
}

static int compare_keys(const void *a, const void *b)
{
    const struct br_reply *x = a, *y = b;
    int order = br_bytes_compare(x->key, y->key);
    return order != 0 ? order : br_bytes_compare(x->second_key, y->second_key);
}

struct br_replies br_replies_sort(struct br_replies list, const char *key, const char *second_key)
{
    BR_ASSERT(key != NULL || second_key == NULL);
    for (size_t i = 0; i < list.count && key != NULL; i++) {
        list.items[i].key = br_reply_text(list.items[i], key);
        if (second_key != NULL)
            list.items[i].second_key = br_reply_text(list.items[i], second_key);
    }
    if (list.count > 1)
        qsort(list.items, list.count, sizeof list.items[0], compare_keys);
    return list;
}

struct br_replies br_reply_optional_list(struct br_reply reply, const char *key)
{
    return br_reply_type(reply, key) == BR_MP_INVALID ? (struct br_replies){.count = 0} : br_reply_list(reply, key);
}
