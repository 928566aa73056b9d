/* Decoding RPC requests; see request.h. */
#include "agent/rpc/request.h"

#include "base/check.h"
#include "text/spelling.h"

#include <stdarg.h>
#include <stdio.h>

void br_rpc_decoder_init(struct br_rpc_decoder *decoder, const struct br_rpc_table *table)
{
    BR_ASSERT(table->count <= BR_RPC_GROUPS_MAX);
    *decoder = (struct br_rpc_decoder){.table = table};
    br_mp_scanner_init(&decoder->scanner);
}

/* Sets the decoder's command and group. A busy client repeats one command, so the previous one is tried first. */
static void select_command(struct br_rpc_decoder *decoder, struct bruit_bytes name)
{
    if (decoder->command != NULL && br_bytes_equal(name, br_bytes_string(decoder->command->name)))
        return;
    for (size_t i = 0; i < decoder->table->count; i++) {
        decoder->group = i;
        for (decoder->command = decoder->table->groups[i].commands; decoder->command->name != NULL; decoder->command++)
            if (br_bytes_equal(name, br_bytes_string(decoder->command->name)))
                return;
    }
    decoder->command = NULL;
    (void)snprintf(decoder->unknown_name, sizeof decoder->unknown_name, "%.*s", (int)name.size,
                   name.size == 0 ? "" : (const char *)name.data);
}

/* Decodes {Command, Seq}. Go also accepts a struct as an array of its fields. */
static bool decode_header(struct br_rpc_decoder *decoder, struct bruit_bytes object)
{
    struct br_reader r;
    br_reader_init(&r, object);
    bool is_array = br_mp_peek(&r) == BR_MP_ARRAY;
    uint32_t count = is_array ? br_mp_read_array(&r) : br_mp_read_map(&r);
    for (uint32_t i = 0; i < count && !r.failed; i++) {
        struct bruit_bytes key = is_array ? br_bytes_text("") : br_mp_read_bytes(&r);
        if (is_array ? i == 0 : br_bytes_equal(key, br_bytes_text("Command")))
            select_command(decoder, br_mp_read_bytes(&r));
        else if (is_array ? i == 1 : br_bytes_equal(key, br_bytes_text("Seq")))
            decoder->seq = br_mp_read_uint(&r, UINT64_MAX);
        else
            br_mp_skip(&r);
    }
    return !r.failed;
}

/* Copies the next value for a field of `kind`. Bytes that came as an array of numbers become binary data. */
static void convert_value(struct br_blob *out, struct br_reader *r, uint8_t kind)
{
    enum br_mp_type type = br_mp_peek(r);
    struct br_reader ahead = *r;
    if (kind == BR_MP_BYTES && type == BR_MP_ARRAY) {
        struct br_blob bytes = BR_BLOB_EMPTY;
        for (uint32_t left = br_mp_read_array(r); left > 0 && !r->failed; left--)
            br_blob_add(&bytes, br_bytes(&(uint8_t){(uint8_t)br_mp_read_uint(r, UINT8_MAX)}, 1));
        br_pack_bin(out, NULL, br_blob_bytes(&bytes));
        out->failed |= bytes.failed;
        br_blob_release(&bytes);
    } else if ((kind == BR_MP_LIST && type == BR_MP_MAP && br_mp_read_map(&ahead) == 0) ||
               (kind == BR_MP_PAIRS && type == BR_MP_ARRAY && br_mp_read_array(&ahead) == 0)) {
        br_mp_skip(r);
        br_pack_nil(out, NULL); /* some languages do not tell an empty list from an empty map */
    } else {
        br_blob_add(out, br_mp_read_raw(r));
    }
}

/* Rewrites a body whose fields have forms that Go accepts and codec/msgpack.h does not. Returns false if invalid. */
static bool convert_body(struct br_blob *out, const struct br_rpc_command *command, struct bruit_bytes object)
{
    struct br_reader r;
    br_reader_init(&r, object);
    bool is_array = br_mp_peek(&r) == BR_MP_ARRAY;
    uint32_t count = is_array ? br_mp_read_array(&r) : br_mp_read_map(&r);
    (is_array ? br_pack_array : br_pack_map)(out, NULL, count);
    for (uint32_t i = 0; i < count && !r.failed; i++) {
        struct bruit_bytes key = is_array ? br_bytes_text("") : br_mp_read_bytes(&r);
        uint8_t kind = BR_MP_RAW;
        for (const struct br_mp_field *field = command->fields; field < command->fields + command->field_count; field++)
            if (is_array ? field->position == i : br_bytes_equal(key, br_bytes(field->key, field->key_size)))
                kind = field->kind;
        if (!is_array)
            br_pack_text(out, NULL, key);
        convert_value(out, &r, kind);
    }
    return !r.failed && !out->failed;
}

/* Decodes a body into the zeroed request->args. It checks lists and maps, so commands can walk them unchecked. */
static bool decode_body(const struct br_rpc_command *command, struct bruit_bytes object, struct br_request *request)
{
    struct br_reader r;
    struct br_mp_list list;
    br_reader_init(&r, object);
    br_mp_read_fields(&r, command->fields, command->field_count, request->args);
    if (r.failed && convert_body(&request->converted, command, object)) {
        br_reader_init(&r, br_blob_bytes(&request->converted));
        br_mp_read_struct(&r, command->fields, command->field_count, request->args);
    }
    for (size_t i = 0; i < command->field_count && !r.failed; i++) {
        const struct br_mp_field *field = &command->fields[i];
        BR_ASSERT(field->offset + sizeof list <= sizeof request->args_storage);
        if (field->kind != BR_MP_LIST && field->kind != BR_MP_PAIRS)
            continue;
        memcpy(&list, (uint8_t *)request->args + field->offset, sizeof list);
        for (br_reader_init(&r, list.items); br_reader_left(&r) > 0;)
            (void)br_mp_read_bytes(&r);
    }
    if (r.failed)
        br_blob_release(&request->converted);
    return !r.failed;
}

int br_rpc_decode(struct br_rpc_decoder *decoder, struct bruit_bytes unread, size_t *consumed, struct br_request *out)
{
    *consumed = 0;
    out->converted = BR_BLOB_EMPTY;
    out->args = memset(out->args_storage, 0, sizeof out->args_storage);
    do {
        size_t size;
        if (unread.size == 0)
            return BR_MP_MORE;
        int result = br_mp_scanner_feed(&decoder->scanner, unread, &size);
        size_t limit =
            BR_RPC_OBJECT_MAX + (decoder->expects_body && decoder->is_trusted ? decoder->command->body_max : 0);
        if (result != 0)
            return result == BR_MP_MORE && unread.size >= limit ? BRUIT_ETOOBIG : result;
        BR_ASSERT(size <= unread.size);
        struct bruit_bytes object = br_bytes(unread.data, size);
        unread = br_bytes(unread.data + size, unread.size - size);
        *consumed += size;
        br_mp_scanner_init(&decoder->scanner);
        if (!(decoder->expects_body ? decode_body(decoder->command, object, out) : decode_header(decoder, object)))
            return BRUIT_EFORMAT;
        out->command = decoder->command;
        /* Before the handshake, other commands are refused at their header: the body may never come. */
        decoder->expects_body = !decoder->expects_body && out->command != NULL && out->command->fields != NULL &&
                                (decoder->has_handshake || strcmp(out->command->name, "handshake") == 0);
    } while (decoder->expects_body);
    out->seq = decoder->seq;
    out->group = decoder->group;
    out->state = decoder->table->groups[decoder->group].state;
    return 0;
}

static const struct br_mp_field *find_field(const struct br_rpc_command *command, const char *key)
{
    for (size_t i = 0; i < command->field_count; i++)
        if (br_bytes_equal(br_bytes(command->fields[i].key, command->fields[i].key_size), br_bytes_string(key)))
            return &command->fields[i];
    return NULL;
}

const void *br_request_field(const struct br_request *request, const char *key)
{
    const struct br_mp_field *field = find_field(request->command, key);
    return field != NULL ? (const uint8_t *)request->args + field->offset : NULL;
}

struct bruit_bytes br_request_name(const struct br_request *request)
{
    const struct br_rpc_command *command = request->command;
    struct bruit_bytes name = br_bytes(NULL, 0);
    if (command->rule.name == NULL)
        return name;
    const struct br_mp_field *field = find_field(command, command->rule.name);
    BR_ASSERT(field != NULL);
    BR_ASSERT(field->kind == BR_MP_BYTES || field->kind == BR_MP_TEXT);
    memcpy(&name, (const uint8_t *)request->args + field->offset, sizeof name);
    return name;
}

bool br_rpc_next_text(struct br_mp_list *list, struct bruit_bytes *text)
{
    return br_rpc_next_pair(list, text, NULL);
}

bool br_rpc_next_pair(struct br_mp_list *pairs, struct bruit_bytes *key, struct bruit_bytes *value)
{
    struct br_reader r;
    if (pairs->count == 0)
        return false;
    br_reader_init(&r, pairs->items);
    *key = br_mp_read_bytes(&r);
    if (value != NULL)
        *value = br_mp_read_bytes(&r);
    BR_ASSERT(!r.failed); /* decode_body() has checked the list */
    *pairs = (struct br_mp_list){.items = br_reader_rest(&r), .count = pairs->count - 1};
    return true;
}

int br_rpc_find_word(const char *const *words, struct bruit_bytes word)
{
    for (int i = 0; words[i] != NULL; i++)
        if (br_bytes_equal(word, br_bytes_string(words[i])))
            return i;
    return -1;
}

const char *br_request_error(struct br_request *request, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(request->why, sizeof request->why, BR_SPELLED(format), arguments);
    va_end(arguments);
    return request->why;
}
