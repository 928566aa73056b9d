/* Writing JSON; see json.h. */
#include "text/json.h"

#include "base/check.h"
#include "text/value.h"

#include <inttypes.h>
#include <stdlib.h>

/* ------------------------------------------------------------------ strings */

static void write_escape(struct br_json *json, uint8_t c)
{
    char pair[3] = {'\\', (char)c, 0};
    switch (c) {
    case '"':
    case '\\': br_blob_text(&json->out, pair); break;
    case '\n': br_blob_text(&json->out, "\\n"); break;
    case '\r': br_blob_text(&json->out, "\\r"); break;
    case '\t': br_blob_text(&json->out, "\\t"); break;
    default: br_blob_printf(&json->out, "\\u%04x", c); break;
    }
}

/* The number of bytes at the start of `text` that are ASCII and need no escape. */
static size_t plain_size(struct bruit_bytes text)
{
    size_t size = 0;
    for (; size < text.size; size++) {
        uint8_t c = text.data[size];
        if (c < 0x20 || c >= 0x80 || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&')
            break;
    }
    return size;
}

static void write_string(struct br_json *json, struct bruit_bytes text)
{
    br_blob_text(&json->out, "\"");
    while (text.size > 0) {
        size_t plain = plain_size(text), size = plain > 0 ? plain : br_rune_size(text);
        if (size == 0)
            br_blob_text(&json->out, "\\ufffd");
        else if (size == 1 && plain == 0)
            write_escape(json, text.data[0]);
        else if (size == 3 && memcmp(text.data, "\xe2\x80\xa8", 3) == 0)
            br_blob_text(&json->out, "\\u2028");
        else if (size == 3 && memcmp(text.data, "\xe2\x80\xa9", 3) == 0)
            br_blob_text(&json->out, "\\u2029");
        else
            br_blob_add(&json->out, br_bytes(text.data, size));
        size += size == 0;
        text = br_bytes(text.data + size, text.size - size);
    }
    br_blob_text(&json->out, "\"");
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
    if (json->layout == BR_JSON_INDENTED)
        br_blob_printf(&json->out, "\n%*s", (int)(2 * json->depth), "");
}

/* Writes the comma and the white space before a member or an item. */
static void write_separator(struct br_json *json)
{
    bool has_comma = json->position == BR_JSON_AFTER_VALUE;
    const char *blank = has_comma && json->layout == BR_JSON_SPACED ? " " : "";
    br_blob_text(&json->out, has_comma ? "," : "");
    br_blob_text(&json->out, json->next_break != NULL ? json->next_break : blank);
    json->next_break = NULL;
    write_indented_line(json);
}

void br_json_key(struct br_json *json, struct bruit_bytes key)
{
    BR_ASSERT(json->depth > 0 && json->closers[json->depth - 1] == '}');
    BR_ASSERT(json->position != BR_JSON_AFTER_KEY);
    write_separator(json);
    write_string(json, key);
    br_blob_text(&json->out, json->layout == BR_JSON_COMPACT ? ":" : ": ");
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
    br_blob_add(&json->out, br_bytes(brackets, 1));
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
    br_blob_add(&json->out, br_bytes(&json->closers[json->depth], 1));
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
    BR_BLOB_FORMAT(&json->out, format);
}

void br_json_uint(struct br_json *json, const char *key, uint64_t number)
{
    br_json_printf(json, key, "%" PRIu64, number);
}

void br_json_bool(struct br_json *json, const char *key, bool value)
{
    br_json_printf(json, key, "%s", value ? "true" : "false");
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
