/* Writing JSON; see json.h. */
#include "text/json.h"

#include "base/check.h"
#include "text/digits.h"
#include "text/value.h"

#include <stdlib.h>

/* As br_blob_reserve(), but without a call while there is room. */
static inline uint8_t *room_for(struct br_json *json, size_t size)
{
    struct br_blob *out = &json->out;
    return !out->failed && size < out->capacity - out->size ? out->data + out->size : br_blob_reserve(out, size);
}

static inline void write_byte(struct br_json *json, char byte)
{
    uint8_t *place = room_for(json, 1);
    if (place == NULL)
        return;
    *place = (uint8_t)byte;
    json->out.size++;
}

/* ------------------------------------------------------------------ strings */

static void write_escape(struct br_json *json, uint8_t c)
{
    char pair[3] = {'\\', (char)c, 0};
    const char code[] = {'\\', 'u', '0', '0', "0123456789abcdef"[c >> 4], "0123456789abcdef"[c & 15]};
    switch (c) {
    case '"':
    case '\\': br_blob_text(&json->out, pair); break;
    case '\n': br_blob_text(&json->out, "\\n"); break;
    case '\r': br_blob_text(&json->out, "\\r"); break;
    case '\t': br_blob_text(&json->out, "\\t"); break;
    default: br_blob_add(&json->out, br_bytes(code, sizeof code)); break;
    }
}

/* Whether a byte is ASCII and needs no escape. */
#define IS_PLAIN(c) ((c) >= 0x20 && (c) < 0x80 && (c) != '"' && (c) != '\\' && (c) != '<' && (c) != '>' && (c) != '&')
#define FOUR(c) IS_PLAIN(c), IS_PLAIN((c) + 1), IS_PLAIN((c) + 2), IS_PLAIN((c) + 3)
#define SIXTEEN(c) FOUR(c), FOUR((c) + 4), FOUR((c) + 8), FOUR((c) + 12)
static const bool is_plain[256] = {SIXTEEN(0x00), SIXTEEN(0x10), SIXTEEN(0x20), SIXTEEN(0x30),
                                   SIXTEEN(0x40), SIXTEEN(0x50), SIXTEEN(0x60), SIXTEEN(0x70)};

/* Copies the plain bytes at the start of `text`, and returns their number. Most are too few to pay for a memcpy(). */
static inline size_t write_plain(struct br_json *json, struct bruit_bytes text)
{
    uint8_t *place = room_for(json, text.size);
    size_t size = 0;
    if (place == NULL)
        return text.size;
    for (; size < text.size && is_plain[text.data[size]]; size++)
        place[size] = text.data[size];
    json->out.size += size;
    return size;
}

/* Writes the first character of `text`, which is not plain. Returns the number of its bytes. */
static size_t write_other(struct br_json *json, struct bruit_bytes text)
{
    size_t size = br_rune_size(text);
    if (size == 0)
        br_blob_text(&json->out, "\\ufffd");
    else if (size == 1)
        write_escape(json, text.data[0]);
    else if (size == 3 && memcmp(text.data, "\xe2\x80\xa8", 3) == 0)
        br_blob_text(&json->out, "\\u2028");
    else if (size == 3 && memcmp(text.data, "\xe2\x80\xa9", 3) == 0)
        br_blob_text(&json->out, "\\u2029");
    else
        br_blob_add(&json->out, br_bytes(text.data, size));
    return size + (size == 0);
}

static void write_string(struct br_json *json, struct bruit_bytes text)
{
    write_byte(json, '"');
    for (size_t at = write_plain(json, text); at < text.size;) {
        at += write_other(json, br_bytes(text.data + at, text.size - at));
        at += write_plain(json, br_bytes(text.data + at, text.size - at));
    }
    write_byte(json, '"');
}

static void write_base64(struct br_json *json, struct bruit_bytes bytes)
{
    size_t size = 4 * ((bytes.size + 2) / 3);
    uint8_t *place = br_blob_reserve(&json->out, size + 3);
    if (place == NULL)
        return; /* the blob has failed */
    place[0] = '"';
    br_base64_encode(bytes, (char *)place + 1);
    place[size + 1] = '"';
    json->out.size += size + 2;
}

/* ------------------------------------------------------------------ structure */

static void write_indented_line(struct br_json *json)
{
    if (json->layout != BR_JSON_INDENTED)
        return;
    write_byte(json, '\n');
    for (unsigned i = 0; i < 2 * json->depth; i++)
        write_byte(json, ' ');
}

/* Writes the comma and the white space before a member or an item. */
static void write_separator(struct br_json *json)
{
    bool has_comma = json->position == BR_JSON_AFTER_VALUE;
    if (has_comma)
        write_byte(json, ',');
    if (json->next_break != NULL)
        br_blob_text(&json->out, json->next_break);
    else if (has_comma && json->layout == BR_JSON_SPACED)
        write_byte(json, ' ');
    json->next_break = NULL;
    write_indented_line(json);
}

void br_json_key(struct br_json *json, struct bruit_bytes key)
{
    BR_ASSERT(json->depth > 0 && json->closers[json->depth - 1] == '}');
    BR_ASSERT(json->position != BR_JSON_AFTER_KEY);
    write_separator(json);
    write_string(json, key);
    write_byte(json, ':');
    if (json->layout != BR_JSON_COMPACT)
        write_byte(json, ' ');
    json->position = BR_JSON_AFTER_KEY;
}

static void begin_value(struct br_json *json, const char *key)
{
    if (key != NULL)
        br_json_key(json, br_bytes_string(key));
    if (json->depth > 0 && json->position != BR_JSON_AFTER_KEY) {
        BR_ASSERT(json->closers[json->depth - 1] == ']');
        write_separator(json);
    }
    json->position = BR_JSON_AFTER_VALUE;
}

static void open_level(struct br_json *json, const char *key, const char *brackets)
{
    BR_ASSERT(json->depth < BR_JSON_DEPTH_MAX);
    begin_value(json, key);
    write_byte(json, brackets[0]);
    json->closers[json->depth++] = brackets[1];
    json->position = BR_JSON_AT_START;
}

void br_json_object(struct br_json *json, const char *key)
{
    open_level(json, key, "{}");
}

void br_json_array(struct br_json *json, const char *key)
{
    open_level(json, key, "[]");
}

void br_json_close(struct br_json *json)
{
    BR_ASSERT(json->depth > 0);
    json->depth--;
    if (json->position == BR_JSON_AFTER_VALUE)
        write_indented_line(json);
    write_byte(json, json->closers[json->depth]);
    json->position = BR_JSON_AFTER_VALUE;
}

void br_json_close_all(struct br_json *json)
{
    while (json->depth > 0)
        br_json_close(json);
}

/* ------------------------------------------------------------------ values */

void br_json_text(struct br_json *json, const char *key, struct bruit_bytes text)
{
    begin_value(json, key);
    write_string(json, text);
}

void br_json_string(struct br_json *json, const char *key, const char *text)
{
    br_json_text(json, key, br_bytes_string(text));
}

void br_json_bytes(struct br_json *json, const char *key, struct bruit_bytes bytes)
{
    char base64_key[64];
    BR_ASSERT(key != NULL);
    if (br_is_utf8(bytes)) {
        br_json_text(json, key, bytes);
        return;
    }
    (void)snprintf(base64_key, sizeof base64_key, "%s_base64", key);
    br_json_base64(json, base64_key, bytes);
}

void br_json_base64(struct br_json *json, const char *key, struct bruit_bytes bytes)
{
    begin_value(json, key);
    write_base64(json, bytes);
}

void br_json_printf(struct br_json *json, const char *key, const char *format, ...)
{
    begin_value(json, key);
    if (strchr(format, '%') == NULL) /* such as "null", which each row of some lists has */
        br_blob_text(&json->out, format);
    else
        BR_BLOB_FORMAT(&json->out, format);
}

void br_json_uint(struct br_json *json, const char *key, uint64_t number)
{
    begin_value(json, key);
    (void)write_plain(json, BR_DECIMAL(number));
}

void br_json_int(struct br_json *json, const char *key, int64_t number)
{
    br_json_printf(json, key, "%lld", (long long)number);
}

void br_json_bool(struct br_json *json, const char *key, bool value)
{
    begin_value(json, key);
    (void)write_plain(json, value ? br_bytes_text("true") : br_bytes_text("false"));
}

void br_json_double(struct br_json *json, const char *key, double number)
{
    char text[32];
    for (int digits = 15; digits <= 17; digits++) { /* 17 are always enough */
        (void)snprintf(text, sizeof text, "%.*g", digits, number);
        if (strtod(text, NULL) == number)
            break;
    }
    br_json_printf(json, key, "%s", text);
}
