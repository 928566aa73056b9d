/* Parses the target of a request; see target.h. */
#include "agent/http/target.h"

#include "agent/http/connection.h"
#include "base/check.h"
#include "text/word.h"

#include <ctype.h>
#include <stdlib.h>

/* Their values are prose. A report or a maintenance that is refused for its text would leave a service in rotation. */
#define PROSE_PARAMS "note|reason"

/* Decodes `*text` up to one of `stops`, appends it as a C string, and advances `*text`. */
static bool decode_part(struct br_blob *target, const char **text, const char *stops, bool is_prose)
{
    bool is_query = target->size > 0;
    const char *at = *text, *end = at + strcspn(at, stops);
    uint8_t *out = br_blob_reserve(target, (size_t)(end - at) + 1);
    if (out == NULL)
        return false;
    for (; at < end; at++, out++) {
        *out = *at == '+' && is_query ? ' ' : (uint8_t)*at;
        if (*at != '%')
            continue;
        bool is_escape = isxdigit((uint8_t)at[1]) && isxdigit((uint8_t)at[2]);
        if (is_escape) {
            *out = (uint8_t)strtoul((char[]){at[1], at[2], 0}, NULL, 16);
            at += 2;
        }
        if (!is_prose && (!is_escape || *out == 0))
            return false;
        *out = *out == 0 ? ' ' : *out;
    }
    *out++ = 0;
    target->size = (size_t)(out - target->data);
    *text = end;
    return true;
}

bool br_http_target_parse(struct br_blob *target, const char *text)
{
    BR_ASSERT(target->size == 0);
    if (strncmp(text, "http://", 7) == 0) /* the absolute form, RFC 9112 section 3.2.2 */
        text += 7 + strcspn(text + 7, "/?");
    bool is_valid = decode_part(target, &text, "?", false);
    while (is_valid && *text++ != 0) {
        size_t name = target->size;
        is_valid = decode_part(target, &text, "=&", false);
        text += *text == '=';
        is_valid =
            is_valid && decode_part(target, &text, "&", br_word_is_one_of((char *)target->data + name, PROSE_PARAMS));
    }
    if (!is_valid)
        br_blob_release(target);
    return is_valid;
}

const char *br_http_target_next(const struct br_blob *target, const char **value)
{
    if (target->size == 0)
        return NULL;
    const char *path = (const char *)target->data, *previous = *value != NULL ? *value : path;
    BR_ASSERT(previous >= path && previous < path + target->size);
    const char *name = strchr(previous, 0) + 1;
    if (name == path + target->size)
        return NULL;
    *value = strchr(name, 0) + 1;
    return name;
}

const char *br_http_target_param(const struct br_blob *target, const char *name, const char *previous)
{
    const char *value = previous;
    for (const char *key; (key = br_http_target_next(target, &value)) != NULL;)
        if (strcmp(key, name) == 0)
            return value;
    return NULL;
}

void br_http_target_copy(const struct br_blob *target, const char *ignored, struct br_blob *out)
{
    const char *text = (const char *)target->data;
    for (size_t at = 0, size; at < target->size; at += size) {
        size = strlen(text + at) + 1;
        size += at == 0 ? 0 : strlen(text + at + size) + 1;
        if (at == 0 || !br_word_is_one_of(text + at, ignored))
            br_blob_add(out, br_bytes(text + at, size));
    }
}

/* 1 for the segment ".", 2 for "..", else 0. */
static size_t count_dots(const char *segment)
{
    size_t size = strcspn(segment, "/");
    return size <= 2 && strspn(segment, ".") == size ? size : 0;
}

bool br_http_has_unclean_path(const struct br_http_request *request)
{
    const char *path = (const char *)BR_HTTP_CONNECTION_OF(request)->target.data;
    for (const char *at = path; path[0] == '/' && (at = strchr(at, '/')) != NULL; at++)
        if (at[1] == '/' || count_dots(at + 1) > 0)
            return true;
    return false;
}

static void encode_part(struct br_blob *out, char separator, const char *text, size_t size)
{
    br_blob_printf(out, "%c", separator);
    for (size_t i = 0; i < size; i++)
        if (isalnum((uint8_t)text[i]) || strchr("-._~", text[i]) != NULL)
            br_blob_add(out, br_bytes(text + i, 1));
        else
            br_blob_printf(out, "%%%02X", (uint8_t)text[i]);
}

static void redirect(struct br_http_request *request, bool adds_slash)
{
    const struct br_blob *target = &BR_HTTP_CONNECTION_OF(request)->target;
    const char *path = (const char *)target->data, *at = path;
    struct br_blob url = BR_BLOB_EMPTY;
    BR_ASSERT(path[0] == '/');
    for (size_t size; *at != 0; at += size) {
        size = strcspn(++at, "/");
        if (count_dots(at) == 2)
            while (url.size > 0 && url.data[--url.size] != '/')
                continue;
        else if (size > 0 && count_dots(at) == 0)
            encode_part(&url, '/', at, size);
    }
    if (url.size == 0 || at[-1] == '/' || adds_slash)
        br_blob_text(&url, "/");
    for (size_t i = 0; ++at < path + target->size; i++, at += strlen(at))
        encode_part(&url, (char)(i == 0 ? '?' : i % 2 == 1 ? '=' : '&'), at, strlen(at));
    br_http_add_header(request, "Location", "%s", br_blob_string(&url));
    request->status = 301;
    br_http_static(request, BR_HTTP_TEXT, br_bytes_string("Moved Permanently"));
    br_blob_release(&url);
}

void br_http_redirect_to_clean_path(struct br_http_request *request)
{
    redirect(request, false);
}

void br_http_redirect_to_final_slash(struct br_http_request *request)
{
    redirect(request, true);
}
